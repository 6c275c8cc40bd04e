//! A TCP connection to a node, with or without TLS.

use super::tls::Tls;
use checkers_core::client_error::NOT_TRUSTED;
use std::fmt::Debug;
use std::net::{IpAddr, SocketAddr};
use targets_core::unconnected::unconnected;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout_at};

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
        Some(tls) => Ok(Box::new(
            tls.wrap(stream, ip)
                .await
                .map_err(|error| certificate_rejection(&error).unwrap_or(NOT_TRUSTED))?,
        )),
    }
}

/// The error for a TLS alert with which a server rejects a client (RFC 8446, section 6.2). In TLS
/// 1.3 it arrives after the handshake, through libraries that keep only OpenSSL's text.
pub(super) fn certificate_rejection(error: &dyn std::error::Error) -> Option<&'static str> {
    let text = error.to_string();
    let Some((_, rest)) = text.split_once("SSL alert number ") else {
        return certificate_rejection(error.source()?);
    };
    match rest.split(|c: char| !c.is_ascii_digit()).next()?.parse().ok()? {
        42 | 43 | 46 => Some("no login: the client certificate is missing or not accepted"),
        44 => Some("no login: the client certificate is revoked"),
        45 => Some("no login: the client certificate has expired"),
        48 => Some("no login: the server does not trust the CA of the client certificate"),
        116_u8 => Some("no login: the server requires `certificate` and `key` in [client]"),
        _ => None,
    }
}
