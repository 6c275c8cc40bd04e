//! Checks a key-value store whose changes have revisions, and the watches that report them.
//!
//! Revisions give the order of changes, so no search is needed.
//!
//! ```text
//!   operations   the history, parsed            changes     what happened at each revision
//!   events       what watches delivered         real_time   revisions never go back
//!   leases       none expires early
//! ```

mod changes;
mod events;
mod leases;
mod operations;
mod real_time;
mod subscriptions;
#[cfg(test)]
mod tests;

use crate::evidence_ops::evidence_at;
use crate::history::History;
use crate::reason::Reason;
use crate::verdict::{Evidence, Judgement, OrderEvidence, Verdict};
use changes::Changes;
use operations::{Action, Operation};
use std::collections::{BTreeMap, BTreeSet};

/// The name of this check.
pub const CHECKER: &str = "watch";
/// Stores a value, and returns the revision of that change.
pub const PUT: &str = "put";
/// Returns `[revision, value]`: the key's value, and a revision at which it had that value.
pub const GET: &str = "get";
/// Returns the key's next events from a revision on, each as `[revision, value]`.
pub const WATCH: &str = "watch";
/// Removes a key, and returns the revision of that change, or nil if the key was absent.
pub const DELETE: &str = "delete";
/// Returns the current revision of a store whose keys share one sequence of revisions.
pub const REVISION: &str = "revision";
/// Discards the events before a revision.
pub const COMPACT: &str = "compact";
/// Creates a lease of so many seconds, and returns its id.
pub const GRANT: &str = "grant";
/// Renews a lease, and returns its length in seconds, or 0 if it no longer exists.
pub const KEEP_ALIVE: &str = "keep-alive";
/// Every function.
pub const FUNCTIONS: &[&str] = &[PUT, GET, WATCH, DELETE, REVISION, COMPACT, GRANT, KEEP_ALIVE];
/// The functions that change nothing.
pub const READS: &[&str] = &[GET, WATCH, REVISION];

/// The first anomaly of each kind: its invocations and its sentence.
#[derive(Default)]
struct Anomalies(BTreeMap<&'static str, (Vec<usize>, String)>);

impl Anomalies {
    fn add(
        &mut self,
        kind: &'static str,
        operations: &[&Operation<'_>],
        details: impl std::fmt::Display,
    ) {
        let invocations = operations.iter().map(|it| it.invoked);
        self.0.entry(kind).or_insert_with(|| (invocations.collect(), format!("{kind}: {details}")));
    }

    /// The earliest comes first, since it may have caused the others.
    fn into_evidence(self, history: &History) -> Vec<(String, OrderEvidence)> {
        let mut all = Vec::from_iter(self.0);
        all.sort_by_key(|(_, (invocations, _))| invocations.iter().max().copied());
        let evidence = |(at, text)| OrderEvidence::of(None, evidence_at(history, at), text);
        all.into_iter().map(|(kind, found)| (kind.to_owned(), evidence(found))).collect()
    }
}

/// Checks a history. Unless reads are current, they may return an older revision.
pub fn check(claim: &str, history: &History, reads_are_current: bool) -> Judgement {
    let judge = |verdict, figures| Judgement::new(CHECKER, claim, verdict, figures);
    if let Some(why) = operations::find_malformed(history) {
        return judge(Verdict::unknown(Reason::Undecided, why), Vec::new());
    }
    let operations = operations::parse(history);
    let verdict = match find(history, &operations, reads_are_current).into_iter().next() {
        Some((_, first)) => Verdict::Invalid { evidence: Box::new(Evidence::Order(first)) },
        None => Verdict::unless(events::why_incomplete(history, &operations)),
    };
    let watches = || operations.iter().filter(|it| matches!(it.action, Action::Watch { .. }));
    let compacted = watches().filter(|it| it.is_compacted()).count();
    let figures = [
        ("events", watches().map(|it| it.changes.len()).sum()),
        ("keys watched", BTreeSet::from_iter(watches().map(|it| it.key)).len()),
        ("compacted watches", compacted),
        ("cancelled or broken watches", watches().filter(|it| !it.is_ok()).count() - compacted),
    ];
    let figures = figures.map(|(name, count)| (name.to_owned(), count.to_string())).into();
    judge(verdict, figures)
}

/// Evidence for each kind of anomaly, of which [`check`] reports the first.
pub fn each(history: &History, reads_are_current: bool) -> Vec<OrderEvidence> {
    by_kind(history, reads_are_current).into_iter().map(|(_, evidence)| evidence).collect()
}

/// The same with the name of each kind.
pub fn by_kind(history: &History, reads_are_current: bool) -> Vec<(String, OrderEvidence)> {
    find(history, &operations::parse(history), reads_are_current)
}

fn find(
    history: &History,
    operations: &[Operation<'_>],
    reads_are_current: bool,
) -> Vec<(String, OrderEvidence)> {
    let mut found = Anomalies::default();
    real_time::check(operations, reads_are_current, &mut found);
    let changes = Changes::collect(operations, &mut found);
    // Without one order of changes, nearly every other rule fails as well.
    if !found.0.is_empty() {
        return found.into_evidence(history).into_iter().take(1).collect();
    }
    changes.check_reads(operations, &mut found);
    changes.check_empty_deletes(operations, &mut found);
    events::check(operations, &changes, &mut found);
    leases::check(history, operations, &mut found);
    found.into_evidence(history)
}
