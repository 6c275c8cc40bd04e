//! After the final reads: lists the effects until the backlog is gone, then repeats `verify` until
//! it holds. Pure; a driver runs the commands.

use super::first_queries::{FirstQueries, VERIFY};
use super::recorder::Recorder;
use checkers_core::history::History;
use checkers_core::service::effects::Submissions;
use checkers_core::service::listing::{Listing, numbers_in};
use harness_case::TestCase;
use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;
use targets_core::inspection::{CommandResult, Evaluation, Query};
use targets_core::secrets::{QuotationMask, mask};
use targets_system_file::Effects;

pub(super) const PAUSE: Duration = Duration::from_millis(500);
/// A shrinking backlog, or values that working workers have passed over, are awaited for so many
/// times `converge-within`.
const BACKLOG_FACTOR: u32 = 60;
/// The same for values that stay in a broker whose workers may have stopped for good.
pub(super) const REDELIVERY_FACTOR: u32 = 10;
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
    compares_members: bool,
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
    /// The triggers that this run may use. They take turns.
    triggers: VecDeque<RedeliveryTrigger>,
    /// The values that the broker held when the workers were first restarted.
    pending_at_restart: Option<BTreeSet<i64>>,
    /// Why the listing is repeated, for the progress line.
    pub(super) waits_for: Option<&'static str>,
}

/// An ordinary event of production, without which some brokers never redeliver a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RedeliveryTrigger {
    /// More requests, for a broker that looks for abandoned messages while it handles others.
    Load(Duration),
    /// For a broker that keeps a message assigned to a worker for as long as that is alive.
    RestartWorkers,
}

impl FinalQueries {
    pub(super) fn new(case: &TestCase, history: &History, first: FirstQueries) -> Self {
        let Some(file) = case.system.configuration.map(|it| &it.description) else {
            return Self::default();
        };
        let checks = case.checks();
        let effects = case.checked_effects();
        let load = RedeliveryTrigger::Load(checks.converge_within.min(case.spec.time));
        let restart = case.has_replaceable_workers().then_some(RedeliveryTrigger::RestartWorkers);
        let may_trigger = first.is_fresh_cluster && !history.model().faults.is_empty();
        let compares_members = crate::verdict::recovery::compares_member_lists(case, history);
        Self {
            first,
            effects: effects.map(|it| (Submissions::of(history), it)),
            has_verify: !file.cluster.verify.is_empty() || compares_members,
            compares_members,
            triggers: [load].into_iter().chain(restart).filter(|_| may_trigger).collect(),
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
            None if self.compares_members => self.has_verify.then_some(Query::FinalInvariants)?,
            None => self.has_verify.then_some(VERIFY)?,
        };
        let is_repeated = self.first_ns.is_some() && self.pending.is_none();
        Some((if is_repeated { PAUSE } else { Duration::ZERO }, query))
    }

    /// Takes the results of that query, and records them if they are final. Returns what has to
    /// happen before the next query.
    pub(super) fn observe(
        &mut self,
        results: &[CommandResult],
        now_ns: u64,
        recorder: &mut Recorder,
    ) -> Option<RedeliveryTrigger> {
        if matches!(self.next(), Some((_, Query::Pending))) {
            self.pending = Some(results.to_vec());
            return None;
        }
        let waited = Duration::from_nanos(now_ns - *self.first_ns.get_or_insert(now_ns));
        let Some((submissions, effects)) = &self.effects else {
            let evaluation = self.first.evaluate(results, now_ns);
            if evaluation.failure.is_none() || waited >= self.patience {
                recorder.record(now_ns, &evaluation);
                self.has_verify = false;
            }
            return None;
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
                let is_working = comparison.has_skipped_values();
                let factor = if is_working { BACKLOG_FACTOR } else { REDELIVERY_FACTOR };
                (self.patience.saturating_mul(factor), Some("awaiting redelivery"))
            }
            _ => (self.patience.max(self.quiet), Some("awaiting effects")),
        };
        self.waits_for = waits_for;
        if stalled >= wait || waited >= self.patience.max(self.quiet).saturating_mul(BACKLOG_FACTOR)
        {
            let redelivered = |it: &BTreeSet<i64>| it.difference(&listing.pending).count();
            listing.after_restart = self.pending_at_restart.as_ref().map(redelivered);
            recorder.record(now_ns, &listing);
            (self.effects, self.first_ns, self.waits_for) = (None, None, None);
        } else if comparison.has_skipped_values() && stalled >= self.patience {
            let trigger = *self.triggers.front()?;
            self.triggers.rotate_left(1);
            self.longest.iter_mut().for_each(|(_, since_ns)| *since_ns = now_ns);
            if trigger == RedeliveryTrigger::RestartWorkers {
                self.pending_at_restart.get_or_insert(listing.pending);
            }
            return Some(trigger);
        }
        None
    }

    /// Takes the values that were submitted since the listings began.
    pub(super) fn update_submissions(&mut self, history: &History) {
        self.effects.iter_mut().for_each(|(it, _)| *it = Submissions::of(history));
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
        for quoted in listing.error.iter_mut().chain(&mut listing.other_text) {
            *quoted = QuotationMask::new(results.iter().map(|it| it.output.as_str())).apply(quoted);
        }
        if self.first.is_exclusive {
            listing.lacks_baseline =
                self.first.values.is_none() || self.first.may_hold_earlier_data;
            foreign.retain(|it| self.first.values.iter().all(|earlier| !earlier.contains(it)));
            let shown = |value: &i64| mask(&value.to_string()).into_owned();
            listing.unrequested = foreign.iter().take(UNREQUESTED_MAX).map(shown).collect();
        }
        listing
    }
}
