//! Finds what a client may write outside of the fresh keys of its run.

use super::config::ClientConfig;
use super::request::Operation;
use targets_core::interfaces::Interface;

/// The functions that change nothing.
const READS: [&str; 4] = ["read", "scan", "poll", "learn"];

/// Something in a system file that may write, is not confined to the run's own data, and is not
/// marked as safe.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unconfined {
    /// The keys and positions that lead to it in the file.
    pub path: Vec<String>,
    /// What it is, such as "the request `POST /reset`".
    pub what: String,
    /// What would allow it.
    pub remedy: String,
}

impl Unconfined {
    /// One that `safe = true` in its own table allows.
    pub fn in_table(path: &[&str], what: String) -> Self {
        let names = path.iter().filter(|it| it.parse::<usize>().is_err());
        let table = Vec::from_iter(names.copied()).join(".");
        let path = path.iter().map(ToString::to_string).collect();
        Self { path, what, remedy: format!("set safe = true in [{table}]") }
    }

    /// One below `[client]` that only the mark of the whole client allows.
    pub(super) fn of_client(keys: &[&str], what: String) -> Self {
        let path = ["client"].iter().chain(keys).map(ToString::to_string).collect();
        Self { path, ..Self::in_table(&["client"], what) }
    }
}

/// Whether the method of a request line is safe (RFC 9110, section 9.2.1).
pub fn has_safe_method(request: &str) -> bool {
    matches!(request.split(' ').next(), Some("GET" | "HEAD" | "OPTIONS"))
}

/// Whether a request names what it acts on by one of these placeholders. One in its query or its
/// body counts only if its path draws nothing else, as that of `DELETE /orders/{value}` does.
pub fn is_addressed_by(placeholders: &[String], request: &str, body: Option<&str>) -> bool {
    let has_one = |text: &str| {
        let text = text.replace("{{", "");
        placeholders.iter().any(|placeholder| text.contains(placeholder))
    };
    let (path, query) = request.split_once('?').unwrap_or((request, ""));
    let is_fixed =
        path.split('{').skip(1).all(|it| it.starts_with("env:") || it.starts_with("saved:"));
    has_one(path) || is_fixed && (has_one(query) || body.is_some_and(has_one))
}

/// The placeholders of a function that hold the run's fresh keys or values.
fn fresh_placeholders(interface: Interface, function: &str) -> &'static [&'static str] {
    match (interface, function) {
        (Interface::Bank, _) => &[],
        (_, "txn" | "batch" | "broadcast" | "submit") => &["{value}"],
        (_, "scan") => &["{from}", "{to}", "{last}"],
        _ => &["{key}"],
    }
}

/// The requests of the operation tables.
pub(super) fn of_requests(client: &ClientConfig, interface: Interface) -> Vec<Unconfined> {
    let of_table = |(function, operation): (&&str, &Operation)| {
        let fresh = fresh_placeholders(interface, function);
        of_sequence(function, operation, fresh, READS.contains(function))
    };
    client.operations().iter().flat_map(of_table).collect()
}

/// The requests of one table. `is_read` says that it is not meant to change anything; otherwise
/// even a first `GET` is.
pub(super) fn of_sequence(
    table: &str,
    operation: &Operation,
    fresh: &[&str],
    is_read: bool,
) -> Vec<Unconfined> {
    let mut fresh = Vec::from_iter(fresh.iter().map(ToString::to_string));
    let (mut found, mut may_have_written) = (Vec::new(), false);
    for (position, it) in operation.sequence().enumerate() {
        let (send, body) = (&it.request.send, it.request.body.as_deref());
        let only_reads = it.read_only || has_safe_method(send) && (is_read || may_have_written);
        may_have_written |= !only_reads;
        if is_addressed_by(&fresh, send, body) {
            // Such as the receipt of a message from the run's own queue.
            fresh.extend(it.saves.keys().map(|name| format!("{{saved:{name}}}")));
        } else if !only_reads && !it.safe && !operation.safe {
            let what = format!("the request `{}`", targets_core::secrets::mask(send));
            let mut unconfined = Unconfined::in_table(&["client", table], what);
            unconfined.path.extend(
                position
                    .checked_sub(1)
                    .into_iter()
                    .flat_map(|it| ["then".to_owned(), it.to_string()]),
            );
            found.push(unconfined);
        }
    }
    found
}
