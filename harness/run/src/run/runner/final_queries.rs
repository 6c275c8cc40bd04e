//! After the final reads: lists the effects until the backlog is gone, then repeats `verify` until
//! it holds. Pure; a driver runs the commands.

use super::recorder::Recorder;
use crate::case::TestCase;
use checkers::history::History;
use checkers::service::effects::Submissions;
use checkers::service::listing::{Guarantee, Listing};
use std::time::Duration;
use targets::inspection::{CommandResult, Evaluation, Query};

const PAUSE: Duration = Duration::from_millis(500);
/// A shrinking backlog is awaited for so many times `converge-within`.
const BACKLOG_FACTOR: u32 = 60;

#[derive(Debug, Default)]
pub(super) struct FinalQueries {
    /// Until the listing is recorded.
    effects: Option<(Submissions, Vec<Guarantee>)>,
    has_verify: bool,
    patience: Duration,
    /// A complete listing must stay the same for so long, since a redelivery may be pending.
    quiet: Duration,
    /// When the current query first ended.
    first_ns: Option<u64>,
    /// Whether missing effects are awaited even after another violation.
    awaits_losses: bool,
    /// The longest listing, and when it was first seen.
    longest: Option<(usize, u64)>,
}

impl FinalQueries {
    pub(super) fn new(case: &TestCase, history: &History) -> Self {
        let Some(file) = case.system.configuration.map(|it| &it.description) else {
            return Self::default();
        };
        let checks = case.checks();
        let effects = file.effects.as_ref().filter(|_| !case.is_exec());
        Self {
            effects: effects.map(|it| (Submissions::of(history), it.expect.clone())),
            has_verify: !file.cluster.verify.is_empty(),
            awaits_losses: case.audits_after_violation(),
            patience: checks.converge_within,
            quiet: checks.duplicates_within.unwrap_or(checks.converge_within),
            ..Self::default()
        }
    }

    /// The next query, and the pause before it.
    pub(super) fn next(&self) -> Option<(Duration, Query)> {
        let verify = self.has_verify.then_some(Query::Invariant { name: None, nodes: None });
        let query = self.effects.as_ref().map(|_| Query::Effects).or(verify)?;
        Some((self.first_ns.map_or(Duration::ZERO, |_| PAUSE), query))
    }

    /// Takes the results of that query, and records them if they are final.
    pub(super) fn observe(
        &mut self,
        results: &[CommandResult],
        now_ns: u64,
        recorder: &mut Recorder,
    ) {
        let waited = Duration::from_nanos(now_ns - *self.first_ns.get_or_insert(now_ns));
        let Some((submissions, expect)) = &self.effects else {
            let evaluation = Evaluation::new(None, now_ns, results);
            if evaluation.failure.is_none() || waited >= self.patience {
                recorder.record(now_ns, &evaluation);
                self.has_verify = false;
            }
            return;
        };
        let mut listing = Listing::default();
        listing.expect.clone_from(expect);
        listing.error = Evaluation::new(None, now_ns, results).failure;
        for result in results.iter().filter(|it| it.error.is_none()) {
            listing.add_output(&result.output, |value| submissions.contains(value));
        }
        if listing.error.is_none() && self.longest.is_none_or(|(count, _)| listing.count() > count)
        {
            self.longest = Some((listing.count(), now_ns));
        }
        let stalled =
            self.longest.map_or(waited, |(_, since_ns)| Duration::from_nanos(now_ns - since_ns));
        listing.stalled_ms = (stalled >= self.patience).then_some(stalled.as_millis() as u64);
        let comparison = submissions.compare(&listing);
        let may_be_lost = self.awaits_losses && !comparison.is_complete();
        let wait = match listing.error {
            None if comparison.has_final_violation() && !may_be_lost => Duration::ZERO,
            None if comparison.is_complete() => self.quiet,
            _ => self.patience.max(self.quiet),
        };
        if stalled >= wait || waited >= self.patience.max(wait).saturating_mul(BACKLOG_FACTOR) {
            recorder.record(now_ns, &listing);
            (self.effects, self.first_ns) = (None, None);
        }
    }
}
