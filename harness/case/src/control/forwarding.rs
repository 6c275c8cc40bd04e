//! Ports on the loopback interface that lead to nodes, through the controller and its faults.

use super::{Node, Request, Socket, tunnel};
use std::io;
use std::net::Ipv4Addr;
use std::time::Duration;
use tokio::net::TcpListener;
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
        let Ok((stream, _)) = listener.accept().await else {
            sleep(Duration::from_millis(20)).await;
            continue;
        };
        let (socket, request) = (socket.clone(), request.clone());
        tokio::spawn(
            async move { tunnel::serve_client(stream, socket.open(&request).await?).await },
        );
    }
}
