//! What each side of a partition still did for its clients. A system cannot both answer everybody
//! and be consistent while links are cut: this says which of the two it gave up, and by how much.
//!
//! ```text
//!   cut n1 | n2 n3, for 5.0 s
//!     n1       reads 12 of 30    changes 0 of 18    reads up to 1.8 s old
//!     n2 n3    reads 58 of 60    changes 35 of 40   nothing old was read
//! ```

use crate::happenings::{Effect, Happenings};
use crate::operations::{Operation, Operations, Outcome};
use crate::text;
use checkers_core::history::{Symbol, Value};
use rustc_hash::FxHashMap;

/// Rows of the table. Of many partitions the first ones tell what the others would.
const ROWS_MAX: usize = 24;

/// Functions that change nothing.
const LOOKS: [&str; 4] = ["read", "poll", "learn", "outcome"];

/// One side of one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Side {
    /// The number of the fault, as elsewhere on the page.
    pub(crate) fault: u32,
    pub(crate) nodes: String,
    pub(crate) time: String,
    pub(crate) looks: String,
    pub(crate) changes: String,
    pub(crate) stale: String,
}

/// All sides, and how many more there were.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Sides {
    pub(crate) rows: Vec<Side>,
    pub(crate) omitted: usize,
}

impl Sides {
    pub(crate) fn of(operations: &Operations<'_>, happenings: &Happenings) -> Self {
        let cuts = happenings.faults.iter().filter(|fault| fault.effect == Effect::Installed);
        let cuts: Vec<_> = cuts.filter_map(|fault| Some((fault, fault.sides()?))).collect();
        if cuts.is_empty() {
            return Self::default();
        }
        let registers = Registers::of(operations);
        let mut found = Self::default();
        for (fault, sides) in cuts {
            let Some(window) = fault.window(operations.end_ns) else { continue };
            for nodes in sides {
                if found.rows.len() == ROWS_MAX {
                    found.omitted += 1;
                    continue;
                }
                found.rows.push(side(operations, &registers, fault.id, window, &nodes));
            }
        }
        found
    }
}

fn side(
    operations: &Operations<'_>,
    registers: &Registers,
    fault: u32,
    (start_ns, end_ns): (u64, u64),
    nodes: &[String],
) -> Side {
    let symbols = &operations.history.symbols;
    let known: Vec<Symbol> = nodes.iter().filter_map(|node| symbols.get(node)).collect();
    let looks: Vec<Symbol> = LOOKS.iter().filter_map(|f| symbols.get(f)).collect();
    // Of each kind: answered, and asked.
    let mut counts = [[0_u64; 2]; 2];
    let (mut looked, mut stale_ns) = (false, 0);
    let first = operations.rows.partition_point(|row| row.invoke_ns < start_ns);
    for row in operations.rows[first..].iter().take_while(|row| row.invoke_ns < end_ns) {
        let invocation = operations.invocation(row);
        if !invocation.node.is_some_and(|node| known.contains(&node)) {
            continue;
        }
        let [answered, asked] = &mut counts[usize::from(!looks.contains(&invocation.f))];
        *asked += 1;
        *answered += u64::from(row.outcome == Outcome::Ok || operations.is_refusal(row));
        if let Some(old_ns) = registers.age(operations, row) {
            looked = true;
            stale_ns = stale_ns.max(old_ns);
        }
    }
    let of = |[answered, asked]: [u64; 2]| match asked {
        0 => "–".to_owned(),
        _ => format!("{} of {}", text::count(answered), text::count(asked)),
    };
    Side {
        fault,
        nodes: nodes.join(" "),
        time: text::duration(end_ns - start_ns),
        looks: of(counts[0]),
        changes: of(counts[1]),
        stale: match (looked, stale_ns) {
            (false, _) => "–".to_owned(),
            (true, 0) => "none".to_owned(),
            (true, ns) => format!("up to {}", text::duration(ns)),
        },
    }
}

/// A value that a register got, and when at the latest.
#[derive(Clone, Copy, Debug)]
struct Write {
    invoke_ns: u64,
    /// Never, if nobody knows.
    complete_ns: u64,
}

/// What was written to registers, each value once.
#[derive(Debug, Default)]
struct Registers {
    read: Option<Symbol>,
    values: FxHashMap<(Symbol, i64), Write>,
    /// By register, in order of invocation, each with the earliest completion from there on.
    writes: FxHashMap<Symbol, Vec<Write>>,
}

impl Registers {
    fn of(operations: &Operations<'_>) -> Self {
        let symbols = &operations.history.symbols;
        let mut found = Self { read: symbols.get("read"), ..Self::default() };
        let (write, cas) = (symbols.get("write"), symbols.get("cas"));
        for row in operations.rows.iter().filter(|row| row.outcome != Outcome::Fail) {
            let invocation = operations.invocation(row);
            let value = match (Some(invocation.f), invocation.value) {
                (f, Value::Int(value)) if f == write => value,
                (f, Value::Pair(_, to)) if f == cas => to.into(),
                _ => continue,
            };
            let Some(key) = invocation.key else { continue };
            let complete_ns = if row.outcome == Outcome::Ok { row.complete_ns } else { u64::MAX };
            let write = Write { invoke_ns: row.invoke_ns, complete_ns };
            found.values.insert((key, value), write);
            found.writes.entry(key).or_default().push(write);
        }
        for writes in found.writes.values_mut() {
            let mut earliest = u64::MAX;
            for write in writes.iter_mut().rev() {
                earliest = earliest.min(write.complete_ns);
                write.complete_ns = earliest;
            }
        }
        found
    }

    /// For how long what a read has found had been replaced when it began; nothing if the operation
    /// is no read of a register that anybody wrote.
    fn age(&self, operations: &Operations<'_>, row: &Operation) -> Option<u64> {
        let invocation = operations.invocation(row);
        if row.outcome != Outcome::Ok || Some(invocation.f) != self.read {
            return None;
        }
        let key = invocation.key?;
        let writes = self.writes.get(&key)?;
        let written_ns = match operations.result(row)? {
            // Before everything.
            Value::Nil => None,
            Value::Int(value) => Some(self.values.get(&(key, value))?.complete_ns),
            _ => return None,
        };
        let later =
            written_ns.map_or(0, |ns| writes.partition_point(|write| write.invoke_ns <= ns));
        let replaced_ns = writes.get(later).map_or(u64::MAX, |write| write.complete_ns);
        Some(row.invoke_ns.saturating_sub(replaced_ns))
    }
}
