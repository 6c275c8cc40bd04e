//! The bytes of a connection. What comes in is bounded: a server that sends without end must not
//! take this machine's memory.

use super::super::login_refused;
use super::super::tls::Tls;
use super::super::transport::{Transport, secure};
use checkers_core::client_error::TOO_LONG;
use std::io;
use std::net::IpAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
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

/// `ReadyForQuery`: its kind, its length and its status.
const READY_IN_TRANSACTION: &[u8] = b"Z\0\0\0\x05T";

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

/// What a session shares with its stream.
#[derive(Clone, Debug)]
pub(super) struct Reception(Arc<Counters>);

#[derive(Debug)]
struct Counters {
    /// How much the server may still send.
    bytes_left: AtomicUsize,
    last_bytes: AtomicU64,
}

impl Reception {
    /// Another operation begins.
    pub(super) fn renew(&self) {
        self.0.bytes_left.store(ANSWER_BYTES_MAX, Ordering::Relaxed);
    }

    /// Whether the server ended its last response by saying that a transaction is open. The driver
    /// does not expose that.
    pub(super) fn is_in_transaction(&self) -> bool {
        self.0.last_bytes.load(Ordering::Relaxed).to_be_bytes().ends_with(READY_IN_TRANSACTION)
    }

    fn add(&self, bytes: &[u8]) -> io::Result<()> {
        let Counters { bytes_left, last_bytes } = &*self.0;
        let left = bytes_left.load(Ordering::Relaxed).checked_sub(bytes.len());
        let left = left.ok_or_else(|| io::Error::other(TOO_LONG))?;
        bytes_left.store(left, Ordering::Relaxed);
        let end = &bytes[bytes.len().saturating_sub(size_of::<u64>())..];
        let earlier = last_bytes.load(Ordering::Relaxed);
        let last = end.iter().fold(earlier, |last, byte| last << 8 | u64::from(*byte));
        last_bytes.store(last, Ordering::Relaxed);
        Ok(())
    }
}

/// A connection that ends when its server sends too much.
#[derive(Debug)]
pub(super) struct Stream {
    socket: Transport,
    reception: Reception,
    is_new: bool,
}

impl Stream {
    pub(super) fn new(socket: Transport) -> (Self, Reception) {
        let counters = Counters { bytes_left: ANSWER_BYTES_MAX.into(), last_bytes: 0.into() };
        let reception = Reception(Arc::new(counters));
        (Self { socket, reception: reception.clone(), is_new: true }, reception)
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
        Poll::Ready(self.reception.add(read))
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
