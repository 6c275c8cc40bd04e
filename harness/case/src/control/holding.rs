//! What the supervisor of `tribunal up` does instead of running a command.

use super::{Node, Socket, variables};
use checkers_core::service::test_command::CommandEnd;
use harness_config::terminal::output::{say, say_verbatim};
use serde_json::json;
use std::io;

/// Announces the cluster. With `as_json` it returns when standard input closes, and else never.
pub(super) async fn hold_cluster(
    socket: &Socket,
    nodes: &[Node],
    as_json: bool,
) -> io::Result<CommandEnd> {
    std::fs::write(socket.marker_of_up(), "")?;
    if !as_json {
        let width = nodes.iter().map(|node| node.name.len()).max().unwrap_or(0);
        for node in nodes {
            let address = node.port.map_or("(no port)".to_owned(), |_| node.address());
            say(&format!("  {:width$}  {address}", node.name));
        }
        say("\nThe cluster is up. Inject faults with `tribunal do`, and press Ctrl-C to end it.");
        return std::future::pending().await;
    }
    let mut variables = variables::of_nodes(nodes);
    variables.insert(super::VARIABLE.to_owned(), socket.0.to_string_lossy().into_owned());
    let document = json!({
        "nodes": Vec::from_iter(nodes.iter().map(Node::describe)),
        "environment": variables,
        "report": socket.directory().with_file_name("report.html").to_string_lossy(),
    });
    say_verbatim(&document.to_string());
    // The runtime would wait for a blocking task of its own when the run ends first.
    let (sender, closed) = tokio::sync::oneshot::channel();
    targets_core::threads::spawn("input", move || {
        let _ = sender.send(io::copy(&mut io::stdin(), &mut io::sink()));
    });
    let _ = closed.await;
    Ok(CommandEnd::Succeeded)
}
