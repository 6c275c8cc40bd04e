//! What an attempt to connect that failed is called in a history, for every kind of client.

use std::io;
use std::time::Duration;

/// A node that is down refuses in microseconds. Whoever asked it again at once would take the
/// processor from the nodes that live: of etcd's clients without a rate, nine of ten asked the
/// dead.
const REST: Duration = Duration::from_millis(50);

/// Why there is no connection. Nothing was sent. The answer takes a moment if the other end
/// refuses.
pub async fn unconnected(error: io::Error) -> &'static str {
    crate::shortage::note(&error, "connecting a client");
    match error.kind() {
        io::ErrorKind::ConnectionRefused => {
            tokio::time::sleep(REST).await;
            "connection refused"
        }
        io::ErrorKind::TimedOut => "connecting timed out",
        _ => "no connection",
    }
}
