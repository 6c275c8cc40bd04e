//! The bytes of a connection. What comes in is bounded: a server that sends without end must not
//! take this machine's memory.

use super::super::login_refused;
use super::super::tls::Tls;
use super::super::transport::{Transport, secure};
use std::io;
use std::net::IpAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, ReadBuf};
use tokio::net::TcpStream;

/// How much a server may send in one operation.
const ANSWER_BYTES_MAX: usize = 16 << 20;

/// The kinds of messages with which a server may begin: an error, a notice, a question for the
/// password, or a word on the version.
const BEGINNINGS: [u8; 4] = *b"ENRv";

/// What is said of a server that begins with something else.
pub(super) const NO_POSTGRES: &str = "the server does not speak the PostgreSQL protocol";

/// `SSLRequest`: its length, and its code in place of a protocol version.
const SSL_REQUEST: [u8; 8] = [0, 0, 0, 8, 0x04, 0xd2, 0x16, 0x2f];

/// Switches a new connection to TLS, if the system uses it. It never falls back to plain text.
pub(super) async fn negotiate(
    mut socket: TcpStream,
    ip: IpAddr,
    tls: Option<&Tls>,
) -> Result<Transport, String> {
    if tls.is_some() {
        socket.write_all(&SSL_REQUEST).await.map_err(|error| error.to_string())?;
        match socket.read_u8().await.map_err(|error| error.to_string())? {
            b'S' => {}
            b'N' => return Err(login_refused("the server does not offer TLS")),
            _ => return Err("the server rejects the connection before TLS".to_owned()),
        }
    }
    Ok(secure(socket, ip, tls).await?)
}

/// How much a server may still send.
#[derive(Clone, Debug)]
pub(super) struct Ration(Arc<AtomicUsize>);

impl Ration {
    /// Another operation begins.
    pub(super) fn renew(&self) {
        self.0.store(ANSWER_BYTES_MAX, Ordering::Relaxed);
    }
}

/// A connection that ends when its server sends too much.
#[derive(Debug)]
pub(super) struct Stream {
    socket: Transport,
    ration: Ration,
    is_new: bool,
}

impl Stream {
    pub(super) fn new(socket: Transport) -> (Self, Ration) {
        let ration = Ration(Arc::new(AtomicUsize::new(ANSWER_BYTES_MAX)));
        (Self { socket, ration: ration.clone(), is_new: true }, ration)
    }
}

impl AsyncRead for Stream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        std::task::ready!(Pin::new(&mut self.socket).poll_read(context, buffer))?;
        let read = &buffer.filled()[before..];
        if self.is_new && !read.is_empty() {
            self.is_new = false;
            if !BEGINNINGS.contains(&read[0]) {
                return Poll::Ready(Err(io::Error::other(NO_POSTGRES)));
            }
        }
        let left = self.ration.0.load(Ordering::Relaxed).checked_sub(read.len());
        let left = left.ok_or_else(|| io::Error::other("the response is too long"))?;
        self.ration.0.store(left, Ordering::Relaxed);
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Stream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.socket).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_shutdown(context)
    }
}
