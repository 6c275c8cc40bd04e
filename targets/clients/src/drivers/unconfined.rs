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

/// The placeholders of a text whose values change from one request to the next, in order.
fn drawn_placeholders(text: &str, fresh: &[String]) -> Vec<String> {
    let text = text.replace("{{", "");
    let names = text.split('{').skip(1).filter_map(|it| Some(it.split_once('}')?.0));
    let is_fixed = |it: &String| it.starts_with("{env:") || it.starts_with("{saved:");
    names
        .map(|name| format!("{{{name}}}"))
        .filter(|it| fresh.contains(it) || !is_fixed(it))
        .collect()
}

/// Whether `{key}` is all that the address of a request draws. Anything else that a user's workload
/// draws may name what exists already, as in `PUT /orders/{order}/owner/{key}`.
fn is_addressed_by_key_alone(request: &str) -> bool {
    let drawn = drawn_placeholders(request, &[]);
    !drawn.is_empty() && drawn.iter().all(|it| it == "{key}")
}

/// Whether a request of a bundled workload names what it acts on by a `fresh` placeholder. The body
/// counts only for `POST`: the other methods act on what their address names (RFC 9110, 9.3).
fn is_addressed_by(fresh: &[String], request: &str, body: Option<&str>) -> bool {
    let has_fresh =
        |text: &str| drawn_placeholders(text, fresh).iter().any(|it| fresh.contains(it));
    let (path, query) = request.split_once('?').unwrap_or((request, ""));
    match drawn_placeholders(path, fresh).first() {
        Some(outermost) => fresh.contains(outermost),
        None => has_fresh(query) || request.starts_with("POST ") && body.is_some_and(has_fresh),
    }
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

impl Operation {
    /// Whether the requests of a user's operation write only to the run's fresh keys, if at all.
    pub fn is_confined(&self, has_fresh_key: bool) -> bool {
        self.sequence().enumerate().all(|(position, it)| {
            let send = &it.request.send;
            // A search may be a POST, but no other method that writes is read-only.
            let always_writes = matches!(send.split(' ').next(), Some("PUT" | "PATCH" | "DELETE"));
            let only_reads =
                it.read_only && !always_writes || position > 0 && has_safe_method(send);
            it.safe || only_reads || has_fresh_key && is_addressed_by_key_alone(send)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::{is_addressed_by, is_addressed_by_key_alone};

    #[test]
    fn a_fresh_key_confines_a_request_only_if_it_names_the_resource() {
        let body = Some(r#"{"key": "{key}", "value": {value}}"#);
        // The request, and whether it is confined in a bundled workload and in a user's.
        for (request, expected) in [
            ("PUT /tenants/{saved:tenant}/kv/{key}", [true, true]),
            ("DELETE /kv?key={key}", [true, true]),
            ("PUT /kv/{key}/{value}", [true, false]),
            ("POST /put", [true, false]),
            ("PUT /flags", [false, false]),
            ("PUT /orders/{value}/owner/{key}", [false, false]),
            ("DELETE /orders/{{key}", [false, false]),
        ] {
            let in_bundled = is_addressed_by(&["{key}".to_owned()], request, body);
            assert_eq!([in_bundled, is_addressed_by_key_alone(request)], expected, "{request}");
        }
    }
}
