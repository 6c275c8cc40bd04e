//! Follows the value of a service's violation through its attempts, its faults and all logs.

use crate::cluster::Cluster;
use crate::focus::{self, end_of};
use crate::logs::{LogRow, LogView, signed};
use crate::text;
use crate::unique_value::{OPERATIONS_MAX, UniqueValue};
use checkers_core::history::History;
use checkers_core::service::Attempt;
use checkers_core::verdict::{Evidence, EvidenceOp};

const LINES_MAX: usize = 40;
const FAULTS_MAX: usize = 6;
/// The time of a hit is only known relative to the report of its fault's end.
const HIT_ERROR_NS: u64 = 10_000_000;

#[derive(Debug)]
pub(crate) struct Trail {
    pub(crate) values: String,
    /// By time.
    pub(crate) rows: Vec<LogRow>,
    /// How many log lines have one of the values, and how many of them are shown.
    pub(crate) lines: (usize, usize),
}

impl Trail {
    pub(crate) fn of(
        checker: &str,
        evidence: &Evidence,
        history: &History,
        cluster: &Cluster<'_>,
        logs: &LogView,
    ) -> Option<Self> {
        let values =
            Some(UniqueValue::all_of(checker, evidence, history)).filter(|it| !it.is_empty())?;
        let lines = logs.rows.iter().filter(|row| {
            row.class == "line" && values.iter().any(|it| it.is_in(&row.text, row.time_ns))
        });
        let mut rows = Vec::from_iter(lines.clone().take(LINES_MAX).cloned());
        let (lines, mut retried) = ((lines.count(), rows.len()), Attempt::by_operation(history));
        let mut events = Vec::new();
        for op in evidence.ops().iter().take(OPERATIONS_MAX) {
            let attempts =
                retried.remove(&op.invoke_index).unwrap_or_else(|| vec![only_attempt(op)]);
            events.extend(
                (1..).zip(&attempts).flat_map(|(number, it)| attempt_events(op, number, it)),
            );
        }
        // A worker may handle the value long after it was acknowledged.
        let (start_ns, end_ns) = evidence.span_ns()?;
        let logged_ns = rows.iter().filter_map(|row| u64::try_from(row.time_ns?).ok()).max();
        events.extend(fault_events(
            evidence,
            cluster,
            start_ns,
            end_ns.max(logged_ns.unwrap_or(0)),
        ));
        rows.extend(events.into_iter().map(|(time_ns, class, text)| LogRow {
            id: logs.row_at(time_ns),
            time_ns: Some(signed(time_ns)),
            source: class.to_owned(),
            number: 0,
            text: text::plain(&text),
            class,
        }));
        rows.sort_by_key(|row| row.time_ns.unwrap_or(i64::MAX));
        Some(Self {
            values: Vec::from_iter(values.into_iter().map(|it| it.digits)).join(", "),
            rows,
            lines,
        })
    }
}

/// A time, a class of rows, and a text.
type Event = (u64, &'static str, String);

fn only_attempt(op: &EvidenceOp) -> Attempt {
    let mut attempt = Attempt::default();
    (attempt.node, attempt.outcome) = (op.node.clone().unwrap_or_default(), op.outcome.clone());
    (attempt.error, attempt.start_ns, attempt.end_ns) = (op.note.clone(), op.invoke_ns, end_of(op));
    attempt
}

fn attempt_events(op: &EvidenceOp, number: u32, attempt: &Attempt) -> [Event; 2] {
    let result = match (attempt.outcome.as_str(), attempt.error.as_deref().unwrap_or("no response"))
    {
        ("ok", _) => "is acknowledged".to_owned(),
        ("fail", why) => format!("fails: {why}"),
        (_, why) => format!("is indeterminate: {why}"),
    };
    let request = op.text.split(" ->").next().unwrap_or_default();
    [
        (
            attempt.start_ns,
            "client",
            format!("attempt {number}: {request} is sent to {}", attempt.node),
        ),
        (attempt.end_ns, "client", format!("attempt {number} {result}")),
    ]
}

/// The faults of a span, and the next one if none was active while the operation ran.
fn fault_events(
    evidence: &Evidence,
    cluster: &Cluster<'_>,
    start_ns: u64,
    end_ns: u64,
) -> Vec<Event> {
    let anchor = focus::operations(evidence).map(|(_, op)| op);
    let was_calm = anchor
        .is_some_and(|op| !cluster.faults.iter().any(|it| it.overlaps(op.invoke_ns, end_of(op))));
    let next = cluster.faults.iter().find(|it| was_calm && it.start_ns > end_ns);
    let mut events = Vec::new();
    for it in cluster
        .faults
        .iter()
        .filter(|it| it.overlaps(start_ns, end_ns))
        .chain(next)
        .take(FAULTS_MAX)
    {
        events.push((it.start_ns, "fault", it.describe()));
        let hits =
            it.fault.hits.iter().filter(|(ns, _)| (start_ns..end_ns + HIT_ERROR_NS).contains(ns));
        events.extend(hits.take(FAULTS_MAX).map(|(ns, text)| (*ns, "fault", text.clone())));
        events.extend(
            (it.end_ns < end_ns)
                .then(|| (it.end_ns, "fault", format!("fault {} is healed", it.fault.id))),
        );
    }
    events
}
