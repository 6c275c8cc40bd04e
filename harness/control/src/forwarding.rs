//! Ports on the loopback interface that lead to nodes, through the controller and its faults.

use super::{Node, Request, Socket};
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use std::io;
use std::net::Ipv4Addr;
use std::os::fd::AsFd;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::io::AsyncWriteExt;
use tokio::net::{TcpListener, TcpStream, UnixStream};
use tokio::time::sleep;

#[derive(Debug, thiserror::Error)]
pub(super) enum ForwardError {
    #[error("{0} has `publish`, but no `port` to forward it to")]
    NoPort(String),
    #[error("cannot listen on 127.0.0.1:{port} for {node}: {source}{}", advice(.source))]
    Listen { node: String, port: u16, source: io::Error },
}

fn advice(error: &io::Error) -> &'static str {
    match error.kind() {
        io::ErrorKind::AddrInUse => "; stop what uses that port, or change `publish`",
        _ => "",
    }
}

/// Forwards the published ports. With `forwards_all`, every other node with a port gets a free one,
/// and these become the nodes' addresses.
pub(super) async fn start(
    nodes: &mut [Node],
    socket: &Socket,
    forwards_all: bool,
) -> Result<(), ForwardError> {
    for (index, node) in nodes.iter_mut().enumerate() {
        let port = match (node.publish, node.port) {
            (Some(_), None) => return Err(ForwardError::NoPort(node.name.clone())),
            (Some(port), _) => port,
            (None, Some(_)) if forwards_all => 0,
            (None, _) => continue,
        };
        let failure = |source| ForwardError::Listen { node: node.name.clone(), port, source };
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await.map_err(failure)?;
        let address = listener.local_addr().map_err(failure)?;
        if forwards_all {
            (node.host, node.port) = (address.ip(), Some(address.port()));
        }
        tokio::spawn(forward(listener, socket.clone(), Request::Forward(index)));
    }
    Ok(())
}

/// Continues each connection on the socket, after this request.
pub(super) async fn forward(
    listener: TcpListener,
    socket: Socket,
    request: impl serde::Serialize + Clone + Send + Sync + 'static,
) {
    loop {
        let Ok((mut stream, _)) = listener.accept().await else {
            sleep(Duration::from_millis(20)).await;
            continue;
        };
        let (socket, request) = (socket.clone(), request.clone());
        tokio::spawn(async move {
            stream.set_nodelay(true)?;
            // Nothing has been read yet, so the buffer is empty.
            let mut relay = socket.open(&request).await?.0.into_inner();
            // A client may treat a reset differently from the end of the stream.
            copy_until_closed(&mut stream, &mut relay).await.or_else(|_| stream.set_zero_linger())
        });
    }
}

/// Fails if the connection to the server has failed.
///
/// A Unix socket cannot pass on a reset. However, the relay closes only its own direction when the
/// server does so, and both directions when the connection fails.
async fn copy_until_closed(client: &mut TcpStream, relay: &mut UnixStream) -> io::Result<()> {
    let (mut from_client, mut to_client) = client.split();
    let (mut from_relay, mut to_relay) = relay.split();
    let has_client_closed = AtomicBool::new(false);
    let requests = async {
        tokio::io::copy(&mut from_client, &mut to_relay).await?;
        has_client_closed.store(true, Ordering::Relaxed);
        to_relay.shutdown().await
    };
    let replies = async {
        tokio::io::copy(&mut from_relay, &mut to_client).await?;
        if !has_client_closed.load(Ordering::Relaxed) && has_hung_up(from_relay.as_ref())? {
            return Err(io::ErrorKind::ConnectionReset.into());
        }
        to_client.shutdown().await
    };
    tokio::try_join!(requests, replies).map(drop)
}

/// Whether both directions of the socket are closed.
fn has_hung_up(socket: &UnixStream) -> io::Result<bool> {
    // Without requested events, only a hang-up or an error is reported.
    let mut sockets = [PollFd::new(socket.as_fd(), PollFlags::empty())];
    Ok(poll(&mut sockets, PollTimeout::ZERO)? > 0)
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::AsyncReadExt;

    #[derive(Clone, Copy, Debug)]
    enum Ending {
        ServerCloses,
        ClientClosesFirst,
        ServerResets,
    }

    /// What a client reads through both forwarding steps, and the error that ends it.
    async fn read_through_forwarding(ending: Ending) -> (Vec<u8>, Option<io::ErrorKind>) {
        let listen = || TcpListener::bind((Ipv4Addr::LOCALHOST, 0));
        let (published, server) = (listen().await.unwrap(), listen().await.unwrap());
        let mut client = TcpStream::connect(published.local_addr().unwrap()).await.unwrap();
        let mut upstream = TcpStream::connect(server.local_addr().unwrap()).await.unwrap();
        let mut served = server.accept().await.unwrap().0;

        let directory = tempfile::tempdir().unwrap();
        let socket = Socket(directory.path().join("control"));
        let controller = socket.listen().unwrap();
        tokio::spawn(forward(published, socket, ()));
        let accepted = controller.accept().await.unwrap().0;
        let mut connection = crate::Connection(tokio::io::BufReader::new(accepted));
        connection.receive::<()>().await.unwrap();
        tokio::spawn(async move {
            tokio::io::copy_bidirectional(&mut connection.0, &mut upstream).await
        });

        served.write_all(b"reply").await.unwrap();
        let mut received = vec![0; 5];
        client.read_exact(&mut received).await.unwrap();
        match ending {
            Ending::ServerCloses => {}
            Ending::ClientClosesFirst => {
                client.shutdown().await.unwrap();
                assert_eq!(served.read(&mut [0]).await.unwrap(), 0);
            }
            Ending::ServerResets => served.set_zero_linger().unwrap(),
        }
        drop(served);
        let error = client.read_to_end(&mut received).await.err();
        (received, error.map(|it| it.kind()))
    }

    #[tokio::test]
    async fn a_forwarded_connection_ends_as_the_server_has_ended_it() {
        for (ending, error) in [
            (Ending::ServerCloses, None),
            (Ending::ClientClosesFirst, None),
            (Ending::ServerResets, Some(io::ErrorKind::ConnectionReset)),
        ] {
            let expected = (b"reply".to_vec(), error);
            assert_eq!(read_through_forwarding(ending).await, expected, "{ending:?}");
        }
    }
}
