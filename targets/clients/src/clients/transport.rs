//! A TCP connection to a node, with or without TLS.

use super::tls::Tls;
use crate::unconnected::unconnected;
use std::fmt::Debug;
use std::net::{IpAddr, SocketAddr};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout_at};

/// What is said of a node whose certificate is not the one that was expected.
pub const NOT_TRUSTED: &str =
    "TLS handshake failed: check that the certificate is signed by ca and valid for this name";

pub(super) trait Io: AsyncRead + AsyncWrite + Debug + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Debug + Send + Unpin> Io for T {}

/// The bytes to and from a node.
pub(super) type Transport = Box<dyn Io>;

/// A connection on which nothing was sent yet.
pub(super) async fn connect(
    address: SocketAddr,
    until: Instant,
) -> Result<TcpStream, &'static str> {
    let stream = timeout_at(until, TcpStream::connect(address)).await;
    let stream = match stream.map_err(|_| "connecting timed out")? {
        Ok(stream) => stream,
        Err(error) => return Err(unconnected(error).await),
    };
    let _ = stream.set_nodelay(true);
    Ok(stream)
}

/// Performs the TLS handshake, if the system uses TLS.
pub(super) async fn secure(
    stream: TcpStream,
    ip: IpAddr,
    tls: Option<&Tls>,
) -> Result<Transport, &'static str> {
    match tls {
        None => Ok(Box::new(stream)),
        Some(tls) => Ok(Box::new(tls.wrap(stream, ip).await.map_err(|_| NOT_TRUSTED)?)),
    }
}
