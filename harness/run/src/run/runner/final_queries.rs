//! After the final reads: lists the effects until the backlog is gone, then repeats `verify` until
//! it holds. Pure; a driver runs the commands.

use super::first_queries::{FirstQueries, VERIFY};
use super::recorder::Recorder;
use crate::case::TestCase;
use checkers::history::History;
use checkers::service::effects::Submissions;
use checkers::service::listing::{Listing, numbers_in};
use std::collections::BTreeSet;
use std::time::Duration;
use targets::external::Effects;
use targets::inspection::{CommandResult, Evaluation, Query};
use targets::secrets::mask;

const PAUSE: Duration = Duration::from_millis(500);
/// A shrinking backlog, or values that working workers have passed over, are awaited for so many
/// times `converge-within`.
const BACKLOG_FACTOR: u32 = 60;
/// The same for values that stay in a broker whose workers may have stopped for good.
const REDELIVERY_FACTOR: u32 = 10;
/// The longest pause between two restarts of the workers, in the same unit.
const RESTART_FACTOR_MAX: u32 = 4;
const UNREQUESTED_MAX: usize = 10;

#[derive(Debug, Default)]
pub(super) struct FinalQueries {
    first: FirstQueries,
    /// Until the listing is recorded.
    effects: Option<(Submissions, &'static Effects)>,
    /// The results of `pending` for the next listing. They come first, so that a value that is
    /// delivered in between is in one of the two.
    pending: Option<Vec<CommandResult>>,
    has_verify: bool,
    patience: Duration,
    /// A complete listing must stay the same for so long, since a redelivery may be pending.
    quiet: Duration,
    /// When the current query first ended.
    first_ns: Option<u64>,
    /// Whether missing effects are awaited even after another violation.
    awaits_losses: bool,
    /// The length of the longest listing, and when it last grew or a value left the broker.
    longest: Option<(usize, u64)>,
    last_pending: BTreeSet<i64>,
    restarts: WorkerRestarts,
    /// Why the listing is repeated, for the progress line.
    pub(super) waits_for: Option<&'static str>,
}

/// Some brokers redeliver a message only once the worker that it was assigned to is gone, or only
/// when a worker starts. If the reply with that message was lost, nothing else would free it.
#[derive(Debug, Default)]
struct WorkerRestarts {
    is_allowed: bool,
    is_due: bool,
    /// How long the listing had stalled at the last one. The pauses grow, so that a slow job can
    /// finish.
    last: Duration,
    /// The length of the listing at the first restart.
    first_length: Option<usize>,
}

impl WorkerRestarts {
    /// How long the listing has to stall until the next one.
    fn next(&self, patience: Duration) -> Duration {
        let pause = self.last.clamp(patience, patience.saturating_mul(RESTART_FACTOR_MAX));
        self.last.saturating_add(pause)
    }
}

impl FinalQueries {
    pub(super) fn new(case: &TestCase, history: &History, first: FirstQueries) -> Self {
        let Some(file) = case.system.configuration.map(|it| &it.description) else {
            return Self::default();
        };
        let checks = case.checks();
        let effects = file.effects.as_ref().filter(|_| !case.is_exec());
        Self {
            first,
            effects: effects.map(|it| (Submissions::of(history), it)),
            has_verify: !file.cluster.verify.is_empty(),
            restarts: WorkerRestarts {
                is_allowed: case.has_replaceable_workers()
                    && history.symbols.get("fault").is_some(),
                ..WorkerRestarts::default()
            },
            awaits_losses: case.audits_after_violation(),
            patience: checks.converge_within,
            quiet: checks.duplicates_within.unwrap_or(checks.converge_within),
            ..Self::default()
        }
    }

    /// The next query, and the pause before it.
    pub(super) fn next(&self) -> Option<(Duration, Query)> {
        let query = match &self.effects {
            Some((_, effects)) if effects.has_pending() && self.pending.is_none() => Query::Pending,
            Some(_) => Query::Effects,
            None => self.has_verify.then_some(VERIFY)?,
        };
        let is_repeated = self.first_ns.is_some() && self.pending.is_none();
        Some((if is_repeated { PAUSE } else { Duration::ZERO }, query))
    }

    /// Takes the results of that query, and records them if they are final.
    pub(super) fn observe(
        &mut self,
        results: &[CommandResult],
        now_ns: u64,
        recorder: &mut Recorder,
    ) {
        if matches!(self.next(), Some((_, Query::Pending))) {
            self.pending = Some(results.to_vec());
            return;
        }
        let waited = Duration::from_nanos(now_ns - *self.first_ns.get_or_insert(now_ns));
        let Some((submissions, effects)) = &self.effects else {
            let mut evaluation = Evaluation::new(None, now_ns, results);
            if self.first.explains(results) {
                evaluation.blame_command();
            }
            if evaluation.failure.is_none() || waited >= self.patience {
                recorder.record(now_ns, &evaluation);
                self.has_verify = false;
            }
            return;
        };
        let mut listing = self.read_listing(results, submissions, effects);
        if let Some(pending) = self.pending.take() {
            let values = pending.iter().flat_map(|it| numbers_in(&it.output));
            listing.pending = values.filter(|value| submissions.contains(*value)).collect();
            listing.error = listing.error.or(Evaluation::new(None, now_ns, &pending).failure);
        }
        if listing.error.is_none() {
            let (count, since_ns) = self.longest.unwrap_or((0, now_ns));
            let has_moved =
                listing.count() > count || !self.last_pending.is_subset(&listing.pending);
            self.longest =
                Some((count.max(listing.count()), if has_moved { now_ns } else { since_ns }));
            if has_moved {
                self.restarts.last = Duration::ZERO;
            }
            self.last_pending.clone_from(&listing.pending);
        }
        let stalled =
            self.longest.map_or(waited, |(_, since_ns)| Duration::from_nanos(now_ns - since_ns));
        listing.stalled_ms = (stalled >= self.patience).then_some(stalled.as_millis() as u64);
        let comparison = submissions.compare(&listing);
        let may_be_lost = self.awaits_losses && !comparison.is_complete();
        let (wait, waits_for) = match listing.error {
            None if comparison.has_final_violation() && !may_be_lost => (Duration::ZERO, None),
            None if comparison.is_complete() => (self.quiet, Some("awaiting late effects")),
            None if comparison.awaits_redelivery() => {
                let is_working = comparison.has_stranded_values();
                let factor = if is_working { BACKLOG_FACTOR } else { REDELIVERY_FACTOR };
                (self.patience.saturating_mul(factor), Some("awaiting redelivery"))
            }
            _ => (self.patience.max(self.quiet), Some("awaiting effects")),
        };
        self.waits_for = waits_for;
        if stalled >= wait || waited >= self.patience.max(self.quiet).saturating_mul(BACKLOG_FACTOR)
        {
            let gained = self.restarts.first_length.map(|it| listing.count().saturating_sub(it));
            listing.after_restart = gained.filter(|count| *count > 0);
            recorder.record(now_ns, &listing);
            (self.effects, self.first_ns, self.waits_for) = (None, None, None);
        } else if self.restarts.is_allowed
            && comparison.has_stranded_values()
            && stalled >= self.restarts.next(self.patience)
        {
            self.restarts.first_length.get_or_insert(listing.count());
            (self.restarts.is_due, self.restarts.last) = (true, stalled);
        }
    }

    /// Whether the workers should be restarted now.
    pub(super) fn take_restart(&mut self) -> bool {
        std::mem::take(&mut self.restarts.is_due)
    }

    fn read_listing(
        &self,
        results: &[CommandResult],
        submissions: &Submissions,
        effects: &Effects,
    ) -> Listing {
        let (mut listing, mut foreign) = (Listing::default(), BTreeSet::new());
        (listing.expect, listing.is_separate) = (effects.expect.clone(), effects.is_separate());
        listing.error = Evaluation::new(None, 0, results).failure;
        for result in results.iter().filter(|it| it.error.is_none()) {
            foreign.extend(listing.add_output_except(
                &result.output,
                |value| submissions.contains(value),
                |line| self.first.is_usual(line),
            ));
        }
        if self.first.is_exclusive {
            listing.lacks_baseline = self.first.values.is_none();
            foreign.retain(|it| self.first.values.iter().all(|earlier| !earlier.contains(it)));
            let shown = |value: &i64| mask(&value.to_string()).into_owned();
            listing.unrequested = foreign.iter().take(UNREQUESTED_MAX).map(shown).collect();
        }
        listing
    }
}
