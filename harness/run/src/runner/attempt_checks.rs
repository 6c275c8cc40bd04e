//! The checks of one attempt of an exploration: its invariants, and its listing of effects.

use super::driver::RunClock;
use super::final_queries::{PAUSE, REDELIVERY_FACTOR};
use super::first_queries::{FirstQueries, VERIFY};
use super::test_command::TestCommand;
use checkers_core::service::exploration::NewEffects;
use checkers_core::service::listing::Guarantee;
use harness_case::TestCase;
use std::sync::mpsc::TryRecvError;
use std::time::{Duration, Instant};
use targets_core::inspection::{CommandResult, Evaluation, Query, StartQuery};
use targets_core::secrets::mask;
use targets_system_file::{Effects, PARTIAL_LISTING, is_operational_error};
use tokio::time::sleep;

pub(super) const POLL: Duration = Duration::from_millis(10);
const STILL_PENDING: &str = "`pending` still lists work; increase converge-within";

/// The results of the invariants and of the listing, as far as the test has them.
pub(super) struct Invariants(
    pub(super) Option<Evaluation>,
    pub(super) Option<Result<NewEffects, String>>,
);

impl Invariants {
    pub(super) fn are_violated(&self) -> bool {
        self.1.iter().flatten().any(|it| it.violation().is_some())
            || self.0.iter().any(Evaluation::is_violation)
    }

    pub(super) fn hold(&self) -> bool {
        self.are_final() && !self.are_violated()
    }

    /// Whether waiting cannot improve them.
    fn are_final(&self) -> bool {
        self.1.iter().all(|it| it.as_ref().is_ok_and(|it| !it.is_short()))
            && self.0.iter().all(|it| it.failure.is_none())
    }
}

pub(super) struct AttemptChecks<'a> {
    case: &'a TestCase,
    queries: Option<&'a StartQuery>,
    first: &'a FirstQueries,
    clock: RunClock,
    /// The listing and the pending work before the test.
    before: [Vec<CommandResult>; 2],
}

impl<'a> AttemptChecks<'a> {
    pub(super) fn new(
        case: &'a TestCase,
        queries: Option<&'a StartQuery>,
        first: &'a FirstQueries,
        clock: RunClock,
    ) -> Self {
        Self { case, queries, first, clock, before: [first.listing.clone(), Vec::new()] }
    }

    /// What the fixtures have stored is no effect of the test.
    pub(super) async fn list_before_body(&mut self) {
        if self.case.checked_effects().is_some() {
            self.before[0] = self.query(Query::Effects).await;
        }
    }

    pub(super) async fn are_effects_removed(&self) -> bool {
        let Some(effects) = self.case.checked_effects() else { return false };
        self.list_effects(effects, 0).await.is_ok_and(|it| it.count == 0)
    }

    /// Headers and the work of other origin are not awaited.
    pub(super) async fn list_pending_work(&mut self) {
        self.before[1] = self.pending_work().await;
    }

    /// Repeats them until they hold and so many effects are listed, or the time is up.
    pub(super) async fn await_invariants(
        &self,
        command: &mut TestCommand<'_>,
        expected: u64,
    ) -> Invariants {
        let (began, patience) = (Instant::now(), self.case.checks().converge_within);
        loop {
            let found = self.check_invariants(command, expected).await;
            let is_pending =
                found.1.iter().flatten().any(|it| it.doubt.as_deref() == Some(STILL_PENDING));
            let factor = if is_pending { REDELIVERY_FACTOR } else { 1 };
            if found.are_final() || began.elapsed() >= patience.saturating_mul(factor) {
                return found;
            }
            sleep(PAUSE).await;
        }
    }

    pub(super) async fn check_invariants(
        &self,
        command: &mut TestCommand<'_>,
        expected: u64,
    ) -> Invariants {
        let has_verify = self
            .case
            .system
            .configuration
            .is_some_and(|it| !it.description.cluster.verify.is_empty());
        let mut results = if has_verify { self.query(VERIFY).await } else { Vec::new() };
        results.extend(command.check_invariant(self.case.spec.op_timeout).await);
        let evaluate = || self.first.evaluate(&results, self.clock.now_ns());
        let mut found = Invariants((has_verify || !results.is_empty()).then(evaluate), None);
        if let Some(effects) = self.case.checked_effects() {
            found.1 = Some(self.list_effects(effects, expected).await);
        }
        found
    }

    async fn list_effects(&self, effects: &Effects, expected: u64) -> Result<NewEffects, String> {
        // First, so that work that is finished in between is in one of the two.
        let pending = self.pending_work().await;
        let listing = self.query(Query::Effects).await;
        let mut new = compare_listings(&self.before[0], &listing, effects.is_separate())?;
        new.duplicate.take_if(|_| Guarantee::AtLeastOnce.is_sole_count(&effects.expect));
        if !effects.expect.contains(&Guarantee::InOrder) {
            new.order.clear();
        }
        if !Guarantee::AtMostOnce.is_sole_count(&effects.expect) {
            new.expected = expected;
        }
        if new.is_short() && pending != self.before[1] {
            new.doubt = Some(STILL_PENDING.to_owned());
        }
        Ok(new)
    }

    async fn pending_work(&self) -> Vec<CommandResult> {
        match self.case.checked_effects().is_some_and(Effects::has_pending) {
            true => self.query(Query::Pending).await,
            false => Vec::new(),
        }
    }

    async fn query(&self, query: Query) -> Vec<CommandResult> {
        let Some(running) = self.queries.map(|start| start(query)) else { return Vec::new() };
        loop {
            match running.try_recv() {
                Err(TryRecvError::Empty) => sleep(POLL).await,
                results => return results.unwrap_or_default(),
            }
        }
    }
}

/// Nodes that share a store list the same values, so each of them is compared by itself.
fn compare_listings(
    before: &[CommandResult],
    after: &[CommandResult],
    is_separate: bool,
) -> Result<NewEffects, String> {
    let mut lines = after.iter().flat_map(|it| it.output.lines());
    let error = lines.clone().find(|line| is_operational_error(line));
    let error = error.map(|line| checkers_core::service::output_excerpt(&mask(line)));
    if let Some(why) = Evaluation::new(None, 0, after).failure.or(error) {
        return Err(why);
    }
    let doubt = lines.find(|line| *line == PARTIAL_LISTING).map(String::from);
    let values = |it: &CommandResult| it.output.replace(PARTIAL_LISTING, "");
    let texts = [before, after].map(|it| Vec::from_iter(it.iter().map(values)));
    let [before, after] = texts.each_ref().map(|it| Vec::from_iter(it.iter().map(String::as_str)));
    let nodes = if is_separate { after.len() } else { 1 };
    let (mut before, mut all) =
        (before.chunks(nodes), NewEffects { doubt, ..NewEffects::default() });
    for after in after.chunks(nodes) {
        let new = NewEffects::between(before.next().unwrap_or_default(), after);
        let NewEffects { count, duplicate, order, .. } = new.map_err(|error| error.to_string())?;
        all.count += count;
        all.order.extend(order);
        all.duplicate = all.duplicate.or(duplicate.map(|(it, count)| (mask(&it).into(), count)));
    }
    Ok(all)
}
