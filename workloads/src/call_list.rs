//! A list of calls that takes the place of a workload's generator: the minimized form of a finding.
//!
//! ```text
//!   n1: set "SET a 1"        a call: its node, its operation, and its argument as JSON
//!   n2: commit key 3 [1,2]   the same with a key
//!   n1?: del "DEL b"         a call that the system may reject
//!   view get "GET a"         a view with this read
//!   kill n1                  a step of a scenario, which is healed at once
//! ```

use checkers_core::history::{Datum, Op};
use targets_core::links::NodeId;

/// The option of a workload that holds the list, with one entry in each line.
pub const OPTION: &str = "calls";

/// The list is an argument of a process, and Linux limits each of those to 128 KiB.
pub const BYTES_MAX: usize = 48 << 10;

const VIEW: &str = "view ";

#[derive(Clone, Debug, PartialEq)]
pub enum Entry {
    /// If its node refuses it, it goes to the others in turn, since a new cluster may have another
    /// leader. It may fail on all of them if it was rejected when the list was recorded.
    Call {
        node: NodeId,
        op: Op,
        may_fail: bool,
    },
    /// It is compared with the previous view, unless a call has changed data in between.
    View(Vec<Op>),
    Step(String),
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CallListError {
    #[error("line {line}: {name:?} is not an operation of [workload] that this run may send")]
    UnknownOperation { line: usize, name: String },
    #[error("line {line}: {name:?} is not a node that clients connect to")]
    UnknownNode { line: usize, name: String },
    #[error("line {line}: the argument is not JSON")]
    Argument { line: usize },
}

/// `operations` are the names that the workload has, and `nodes` those of the nodes in order.
pub fn parse(
    text: &str,
    operations: &[&'static str],
    nodes: &[String],
) -> Result<Vec<Entry>, CallListError> {
    let lines = (1..).zip(text.lines().map(str::trim)).filter(|(_, text)| !text.is_empty());
    let entry = |(line, text): (usize, &str)| {
        let first_word = text.split(' ').next().unwrap_or_default();
        if let Some(read) = text.strip_prefix(VIEW) {
            return Ok(Entry::View(vec![parse_op(line, read, operations)?]));
        }
        let Some(name) = first_word.strip_suffix(':') else { return Ok(Entry::Step(text.into())) };
        let may_fail = name.ends_with('?');
        let name = name.strip_suffix('?').unwrap_or(name);
        let node = nodes.iter().position(|it| it == name);
        let node = node.ok_or_else(|| CallListError::UnknownNode { line, name: name.into() })?;
        let op = parse_op(line, &text[first_word.len()..], operations)?;
        Ok(Entry::Call { node: NodeId(node as u8), op, may_fail })
    };
    lines.map(entry).collect()
}

fn parse_op(line: usize, text: &str, operations: &[&'static str]) -> Result<Op, CallListError> {
    let (name, rest) = split_word(text);
    let f = operations.iter().find(|it| **it == name);
    let f = f.ok_or_else(|| CallListError::UnknownOperation { line, name: name.into() })?;
    let (key, argument) = match rest.strip_prefix("key ").map(split_word) {
        Some((key, rest)) => {
            (Some(key.parse().map_err(|_| CallListError::Argument { line })?), rest)
        }
        None => (None, rest),
    };
    let value = if argument.is_empty() { Ok(().into()) } else { serde_json::from_str(argument) };
    Ok(Op { f, key, value: Datum::from_json(value.map_err(|_| CallListError::Argument { line })?) })
}

fn split_word(text: &str) -> (&str, &str) {
    let text = text.trim();
    text.split_once(' ').map_or((text, ""), |(word, rest)| (word, rest.trim()))
}

/// The inverse of [`parse`]. A view is written with its last read.
pub fn print(entries: &[Entry], nodes: &[String]) -> String {
    let of_op = |op: &Op| {
        let key = op.key.map_or_default(|key| format!(" key {key}"));
        let argument = (op.value != Datum::Nil).then(|| format!(" {}", op.value.to_json()));
        format!("{}{key}{}", op.f, argument.unwrap_or_default())
    };
    let line = |entry: &Entry| match entry {
        Entry::Call { node, op, may_fail } => {
            let mark = if *may_fail { "?" } else { "" };
            format!("{}{mark}: {}", nodes[usize::from(node.0)], of_op(op))
        }
        Entry::View(reads) => format!("{VIEW}{}", reads.last().map_or_default(of_op)),
        Entry::Step(text) => text.clone(),
    };
    Vec::from_iter(entries.iter().map(line)).join("\n")
}

#[cfg(test)]
mod tests {
    use super::{parse, print};
    use targets_core::seed::Seed;

    fn normalized(text: &str) -> Result<String, String> {
        let nodes = ["primary".to_owned(), "replica".to_owned()];
        let entries = parse(text, &["set", "get"], &nodes).map_err(|error| error.to_string())?;
        Ok(print(&entries, &nodes))
    }

    #[test]
    fn a_list_is_printed_as_it_was_written() {
        let text = "replica: set \"SET a \\\"b\\n\\\"\"\nprimary: set key 3 [1,2]\nprimary?: get\n\
                    view get {\"id\":1}\nkill primary";
        assert_eq!(normalized(text).as_deref(), Ok(text));
        assert_eq!(normalized(&text.replace('\n', " \r\n\r\n")).as_deref(), Ok(text));
    }

    #[test]
    fn a_mistake_is_named_with_its_line() {
        for (text, cause) in [
            ("\nn3: set 1", "line 2: \"n3\" is not a node"),
            ("view del", "line 1: \"del\" is not an operation"),
            ("primary: set SET a", "line 1: the argument is not JSON"),
        ] {
            assert!(normalized(text).unwrap_err().starts_with(cause), "{text}");
        }
    }

    #[test]
    fn whatever_is_accepted_can_be_printed_and_read_again() {
        let mut stream = Seed(1).stream("lists");
        let pieces = ["primary:", "view ", " ", "set", "key ", "1", "\n", "\"é\"", ":", "[", "]"];
        for _ in 0..5000 {
            let length = stream.below(9);
            let text = String::from_iter((0..length).map(|_| *stream.pick(&pieces).unwrap()));
            if let Ok(printed) = normalized(&text) {
                assert_eq!(normalized(&printed).as_ref(), Ok(&printed), "{text:?}");
            }
        }
    }
}
