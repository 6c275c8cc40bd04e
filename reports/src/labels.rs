//! Evidence with what only the history knows: the node of each operation, the meaning of a lock's
//! numbers, and the part of a long list in which an element is missing.

use crate::leases;
use crate::operations::{Operation, Operations};
use checkers_core::history::Datum;
use checkers_core::verdict::{Evidence, EvidenceOp};

/// Elements that are shown on each side of a missing one.
const NEIGHBOURS: usize = 2;

pub(crate) fn with_labels(
    checker: &str,
    evidence: &Evidence,
    operations: &Operations<'_>,
) -> Evidence {
    let mut evidence = evidence.clone();
    let ops: &mut [EvidenceOp] = match &mut evidence {
        Evidence::Order(it) => &mut it.ops,
        Evidence::Silence(it) => &mut it.ops,
        Evidence::Anomalies(it) => &mut it.ops,
    };
    let history = operations.history;
    let row_of = |op: &EvidenceOp| Some(operations.rows[operations.at_event(op.invoke_index)?]);
    let argument = |row: &Operation| history.datum(operations.invocation(row).value);
    let added = ops.iter().filter(|op| ["add", "broadcast"].contains(&&*op.f)).find_map(row_of);
    for op in ops {
        let Some(row) = row_of(op) else { continue };
        let node = operations.invocation(&row).node.map(|node| history.text(node).to_owned());
        op.node = op.node.take().or(node);
        let result = operations.result(&row).map(|value| history.datum(value));
        let label = match (added.as_ref().map(argument), &result) {
            _ if checker == leases::CHECKER => lock_label(&op.f, &argument(&row), result.as_ref()),
            (Some(Datum::Int(added)), Some(Datum::Json(read))) if op.f == "read" => {
                read_without(added, read)
            }
            _ => None,
        };
        if let Some(label) = label {
            op.text = label;
        }
    }
    evidence
}

/// `write 18 with token 154`
fn lock_label(f: &str, argument: &Datum, result: Option<&Datum>) -> Option<String> {
    Some(match (f, argument, result) {
        ("acquire", _, Some(Datum::Pair(token, 0) | Datum::Int(token))) => {
            format!("acquire -> token {token}")
        }
        ("acquire", _, Some(Datum::Pair(token, ms))) => {
            format!("acquire -> token {token}, lease {ms} ms")
        }
        ("write", Datum::Pair(token, value), _) => format!("write {value} with token {token}"),
        ("renew" | "release", Datum::Int(token), _) => format!("{f} token {token}"),
        _ => return None,
    })
}

/// `read -> [… 61 62 64 65 …] without 63`, for a list that is too long to show.
fn read_without(missing: i64, read: &serde_json::Value) -> Option<String> {
    let elements = read.as_array()?.iter().map(serde_json::Value::as_i64);
    let mut elements: Vec<i64> = elements.collect::<Option<_>>()?;
    elements.sort_unstable();
    let at = elements.binary_search(&missing).err().filter(|_| elements.len() > 4 * NEIGHBOURS)?;
    let (from, to) = (at.saturating_sub(NEIGHBOURS), elements.len().min(at + NEIGHBOURS));
    let mut words: Vec<String> = elements[from..to].iter().map(i64::to_string).collect();
    words.splice(..0, (from > 0).then(|| "…".to_owned()));
    words.extend((to < elements.len()).then(|| "…".to_owned()));
    Some(format!("read -> [{}] without {missing}", words.join(" ")))
}

#[cfg(test)]
mod tests {
    use super::read_without;

    #[test]
    fn a_long_read_is_shown_where_the_element_is_missing() {
        let read = serde_json::json!([9, 1, 2, 3, 4, 6, 7, 8, 10]);
        assert_eq!(read_without(5, &read).unwrap(), "read -> [… 3 4 6 7 …] without 5");
        assert_eq!(read_without(11, &read).unwrap(), "read -> [… 9 10] without 11");
        assert_eq!(read_without(4, &read), None);
    }
}
