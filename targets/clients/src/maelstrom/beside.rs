//! Where Maelstrom's services live: beside the clients, with a connection to every node. So no
//! fault of a node or between nodes meets them, as in Maelstrom.

use super::services::Services;
use super::{LINE_BYTES_MAX, SERVICES};
use futures_util::StreamExt;
use serde_json::{Value, json};
use std::cell::RefCell;
use std::io;
use std::rc::Rc;
use std::time::Duration;
use targets_core::address_book::AddressBook;
use targets_core::links::NodeId;
use targets_core::seed::Seed;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio::task::LocalSet;
use tokio_util::codec::{FramedRead, LinesCodec};

/// The pause before a node that could not be reached is tried again.
const RECONNECT_AFTER: Duration = Duration::from_millis(10);

/// Serves all nodes for as long as the process lives.
pub fn serve(book: &AddressBook) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    // Without one, nodes that call a service say in their logs that nobody answers.
    let Ok(runtime) = runtime else { return };
    let services = Rc::new(RefCell::new(Services::new(Seed(0))));
    let local = LocalSet::new();
    for node in (0..book.nodes()).map(|node| NodeId(node as u8)) {
        let (book, services) = (book.clone(), Rc::clone(&services));
        local.spawn_local(async move {
            loop {
                // A node that is gone comes back.
                let _ = attend(&book, node, &services).await;
                tokio::time::sleep(RECONNECT_AFTER).await;
            }
        });
    }
    runtime.block_on(local);
}

/// Answers one node until the connection breaks.
async fn attend(book: &AddressBook, node: NodeId, services: &RefCell<Services>) -> io::Result<()> {
    let address = book.find(node).ok_or(io::ErrorKind::NotFound)?;
    let stream = TcpStream::connect(address).await?;
    stream.set_nodelay(true)?;
    let (reading, mut writing) = stream.into_split();
    writing.write_all(format!("{}\n", json!({"src": SERVICES})).as_bytes()).await?;
    let mut lines = FramedRead::new(reading, LinesCodec::new_with_max_length(LINE_BYTES_MAX));
    while let Some(line) = lines.next().await {
        let message: Value = serde_json::from_str(&line.map_err(io::Error::other)?)?;
        let answer = services.borrow_mut().respond_to(&message);
        writing.write_all(format!("{answer}\n").as_bytes()).await?;
    }
    Ok(())
}
