//! A lock violation as a picture: one row for each holder, with its lease and its writes, to scale.
//!
//! ```text
//!   token 7, process 2   [=== held ====]  lease ends           x write 20
//!   token 8, process 5                     [== held ==|] release
//! ```

use crate::focus::end_of;
use crate::operations::{Operation, Operations, Outcome};
use crate::text;
use checkers_core::history::Datum;
use checkers_core::verdict::OrderEvidence;

/// The checker whose evidence is drawn so.
pub(crate) const CHECKER: &str = "fenced-locks";

const HOLDERS_MAX: usize = 8;
const WRITES_MAX: usize = 40;

/// One grant of the lock.
#[derive(Debug)]
struct Hold {
    token: i64,
    who: String,
    granted_ns: u64,
    /// Zero if the lock has no lease.
    lease_ns: u64,
    /// A lease counts from the request that obtained or renewed it.
    leased_at_ns: u64,
    released_ns: Option<u64>,
    /// When each completed, and whether it is part of the evidence.
    writes: Vec<(u64, bool)>,
    is_evidence: bool,
}

impl Hold {
    fn expires_ns(&self) -> Option<u64> {
        (self.lease_ns > 0).then(|| self.leased_at_ns.saturating_add(self.lease_ns))
    }
}

#[derive(Clone, Debug)]
pub(crate) struct HolderRow {
    /// `token 7, process 2 on n1: granted at ...`
    pub(crate) label: String,
    pub(crate) x: String,
    pub(crate) held_width: String,
    pub(crate) lease_width: Option<String>,
    pub(crate) writes: Vec<(String, bool)>,
    pub(crate) is_evidence: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct Leases {
    pub(crate) rows: Vec<HolderRow>,
    pub(crate) start: String,
    pub(crate) end: String,
    pub(crate) omitted: usize,
}

impl Leases {
    /// Nothing if no grant of the history belongs to the evidence.
    pub(crate) fn of(evidence: &OrderEvidence, operations: &Operations<'_>) -> Option<Self> {
        let last_ns = evidence.ops.iter().map(end_of).max()?;
        let mut holds = holds(evidence, operations, last_ns);
        holds.drain(..holds.iter().position(|hold| hold.is_evidence)?);
        let all = holds.len();
        let mut room = HOLDERS_MAX.saturating_sub(holds.iter().filter(|it| it.is_evidence).count());
        holds.retain(|hold| hold.is_evidence || room.checked_sub(1).map(|it| room = it).is_some());
        holds.truncate(HOLDERS_MAX);

        let start_ns = holds.iter().map(|hold| hold.granted_ns).min()?;
        // Leases are cut off at the right: one of a minute would squeeze the rest into a line.
        let span_ns = (last_ns.saturating_sub(start_ns) / 10).saturating_mul(13).max(1_000);
        let share = |ns: u64| ns.saturating_sub(start_ns).min(span_ns) as f64 / span_ns as f64;
        let percent = |ns| format!("{:.2}%", share(ns) * 100.0);
        let width = |from, to| format!("{:.2}%", ((share(to) - share(from)) * 100.0).max(0.3));
        let rows = holds.iter().map(|hold| {
            let until_ns = hold.released_ns.into_iter().chain(hold.expires_ns()).min();
            HolderRow {
                label: label(hold),
                x: percent(hold.granted_ns),
                held_width: width(hold.granted_ns, until_ns.unwrap_or(u64::MAX)),
                lease_width: hold.expires_ns().map(|ns| width(hold.granted_ns, ns)),
                writes: hold.writes.iter().map(|(ns, is_it)| (percent(*ns), *is_it)).collect(),
                is_evidence: hold.is_evidence,
            }
        });
        Some(Self {
            rows: rows.collect(),
            start: text::moment(start_ns),
            end: text::moment(start_ns.saturating_add(span_ns)),
            omitted: all - holds.len(),
        })
    }
}

/// The grants of the evidence's lock up to this time, and what became of them.
fn holds(evidence: &OrderEvidence, operations: &Operations<'_>, last_ns: u64) -> Vec<Hold> {
    let history = operations.history;
    let key = evidence.key.as_deref().and_then(|key| history.symbols.get(key));
    let mut holds: Vec<Hold> = Vec::new();
    for row in operations.rows.iter().filter(|row| operations.invocation(row).key == key) {
        let is_evidence = evidence.ops.iter().any(|op| op.invoke_index == row.invoke as usize);
        let (invocation, is_ok) = (operations.invocation(row), row.outcome == Outcome::Ok);
        let f = history.text(invocation.f);
        if f == "acquire" || f == "lock" {
            let grant = operations.result(row).and_then(|it| token(&history.datum(it)));
            let grant = grant.filter(|_| row.invoke_ns <= last_ns);
            holds.extend(grant.map(|grant| granted(operations, row, grant, is_evidence)));
            continue;
        }
        let named = token(&history.datum(invocation.value)).map(|(token, _)| token);
        // A holder that is slower than so many grants is not drawn.
        let mut recent = holds.iter_mut().rev().take(4096);
        let Some(hold) = recent.find(|hold| Some(hold.token) == named) else { continue };
        hold.is_evidence |= is_evidence;
        match f {
            "renew" if is_ok => hold.leased_at_ns = row.invoke_ns,
            "release" | "unlock" => _ = hold.released_ns.get_or_insert(row.invoke_ns),
            "write" if is_evidence || is_ok && hold.writes.len() < WRITES_MAX => {
                hold.writes.push((row.complete_ns, is_evidence));
            }
            _ => {}
        }
    }
    holds
}

/// The token of a value, and the number that follows it.
fn token(value: &Datum) -> Option<(i64, i64)> {
    match value {
        Datum::Int(token) => Some((*token, 0)),
        Datum::Pair(token, second) => Some((*token, *second)),
        Datum::Json(json) => Some((json["token"].as_i64().or(json["fence"].as_i64())?, 0)),
        Datum::Nil => None,
    }
}

fn granted(
    operations: &Operations<'_>,
    row: &Operation,
    (token, lease_ms): (i64, i64),
    is_evidence: bool,
) -> Hold {
    let node = operations.invocation(row).node.map(|node| operations.history.text(node));
    let node = node.map_or_default(|node| format!(" on {}", text::bounded(node, 40)));
    Hold {
        token,
        who: format!("process {}{node}", row.process),
        granted_ns: row.complete_ns,
        lease_ns: u64::try_from(lease_ms).unwrap_or(0).saturating_mul(1_000_000),
        leased_at_ns: row.invoke_ns,
        released_ns: None,
        writes: Vec::new(),
        is_evidence,
    }
}

fn label(hold: &Hold) -> String {
    let lease = hold.expires_ns().map(|ns| format!(", lease until {}", text::moment(ns)));
    let release = hold.released_ns.map(|ns| format!("released at {}", text::moment(ns)));
    format!(
        "token {}, {}: granted at {}{}, {}",
        hold.token,
        hold.who,
        text::moment(hold.granted_ns),
        lease.unwrap_or_default(),
        release.as_deref().unwrap_or("never released")
    )
}
