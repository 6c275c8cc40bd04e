//! Carries a TCP connection over a Unix socket, so that it ends for the client as the server has
//! ended it. A client may treat a reset differently from the end of the stream.
//!
//! Requests are sent as they are. Replies are sent in frames, each after its length. An empty frame
//! is an orderly close, and any other end of the replies is a reset.

use super::Connection;
use std::io;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;

const LENGTH_BYTES: usize = size_of::<u16>();
const FRAME_BYTES_MAX: usize = 16 * 1024;

/// The end of the tunnel at which the client has connected.
pub(super) async fn serve_client(mut client: TcpStream, tunnel: Connection) -> io::Result<()> {
    client.set_nodelay(true)?;
    let (from_client, mut to_client) = client.split();
    let (mut from_tunnel, to_tunnel) = tokio::io::split(tunnel.0);
    let requests = async {
        // The replies may still be on their way, and tell how the connection has ended.
        let _ = copy_and_close(from_client, to_tunnel).await;
        Ok(())
    };
    let replies = async {
        let mut frame = Vec::new();
        while let length @ 1.. = from_tunnel.read_u16().await? {
            frame.resize(length.into(), 0);
            from_tunnel.read_exact(&mut frame).await?;
            to_client.write_all(&frame).await?;
        }
        to_client.shutdown().await
    };
    tokio::try_join!(requests, replies).map(drop).or_else(|_| client.set_zero_linger())
}

impl Connection {
    /// Makes this connection the end of a tunnel, which leads to the server at this address.
    pub async fn forward_to(self, address: SocketAddr) -> io::Result<()> {
        let mut server = TcpStream::connect(address).await?;
        server.set_nodelay(true)?;
        let (mut from_server, to_server) = server.split();
        let (from_tunnel, mut to_tunnel) = tokio::io::split(self.0);
        let has_request_failed = AtomicBool::new(false);
        let requests = async {
            // A server may reply and close before it has read the whole request.
            let result = copy_and_close(from_tunnel, to_server).await;
            has_request_failed.store(result.is_err(), Ordering::Relaxed);
            Ok(())
        };
        let replies = async {
            let mut frame = vec![0; LENGTH_BYTES + FRAME_BYTES_MAX];
            while let length @ 1.. = from_server.read(&mut frame[LENGTH_BYTES..]).await? {
                frame[..LENGTH_BYTES].copy_from_slice(&(length as u16).to_be_bytes());
                to_tunnel.write_all(&frame[..LENGTH_BYTES + length]).await?;
            }
            // The kernel reports a reset only once, and may have reported it to the writer.
            if has_request_failed.load(Ordering::Relaxed) {
                return Err(io::Error::from(io::ErrorKind::ConnectionReset));
            }
            to_tunnel.write_u16(0).await
        };
        tokio::try_join!(requests, replies).map(drop)
    }
}

async fn copy_and_close(
    mut from: impl AsyncRead + Unpin,
    mut to: impl AsyncWrite + Unpin,
) -> io::Result<()> {
    let copied = tokio::io::copy(&mut from, &mut to).await;
    // This fails only if the connection has ended, which its reader is told.
    let _ = to.shutdown().await;
    copied.map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::Ipv4Addr;
    use tokio::io::BufReader;
    use tokio::net::{TcpListener, UnixStream};

    /// Returns the client's and the server's end of a connection through a tunnel.
    async fn connect_through_tunnel() -> (TcpStream, TcpStream) {
        let listen = || TcpListener::bind((Ipv4Addr::LOCALHOST, 0));
        let (published, server) = (listen().await.unwrap(), listen().await.unwrap());
        let client = TcpStream::connect(published.local_addr().unwrap()).await.unwrap();
        let [near, far] =
            <[_; 2]>::from(UnixStream::pair().unwrap()).map(|it| Connection(BufReader::new(it)));
        tokio::spawn(serve_client(published.accept().await.unwrap().0, near));
        tokio::spawn(far.forward_to(server.local_addr().unwrap()));
        (client, server.accept().await.unwrap().0)
    }

    #[tokio::test]
    async fn a_connection_ends_as_the_server_has_ended_it() {
        let reply = Vec::from_iter((0..3 * FRAME_BYTES_MAX).map(|it| (it % 251) as u8));
        for (closes_first, resets) in [(false, false), (false, true), (true, false), (true, true)] {
            let (mut client, mut server) = connect_through_tunnel().await;
            if closes_first {
                client.shutdown().await.unwrap();
                assert_eq!(server.read(&mut [0]).await.unwrap(), 0);
            }
            let mut received = vec![0; reply.len()];
            tokio::try_join!(server.write_all(&reply), client.read_exact(&mut received)).unwrap();
            assert_eq!(received, reply);
            if resets {
                server.set_zero_linger().unwrap();
            }
            drop(server);
            let end = client.read(&mut [0]).await.map_err(|it| it.kind());
            let expected = if resets { Err(io::ErrorKind::ConnectionReset) } else { Ok(0) };
            assert_eq!(end, expected, "the client closes first: {closes_first}");
        }
    }

    #[tokio::test]
    async fn a_reply_arrives_although_the_server_has_not_read_the_whole_request() {
        for _ in 0..20 {
            let (mut client, mut server) = connect_through_tunnel().await;
            tokio::spawn(async move {
                server.read_u8().await.unwrap();
                server.write_all(b"too large").await.unwrap();
            });
            let upload = tokio::io::copy(&mut tokio::io::repeat(0), &mut client).await;
            assert!(upload.is_err());
            let mut reply = [0; 9];
            client.read_exact(&mut reply).await.unwrap();
            assert_eq!(&reply, b"too large");
        }
    }
}
