//! The main phase of one attempt of `tribunal exec --explore`: runs the command under the fault of
//! the scenario, heals it, checks the invariants, and runs the command again until it passes.
//!
//! The invariants come first, because a test often deletes the data of its previous run.

use super::driver::RunClock;
use super::final_queries::PAUSE;
use super::first_queries::{FirstQueries, VERIFY};
use super::nemesis_thread::NemesisThread;
use super::session::TestCommand;
use crate::verdict::recovery::CONFIRMED_AFTER;
use checkers_core::service::exploration::{AttemptResult, NewEffects, Recovery};
use checkers_core::service::test_command::CommandEnd;
use harness_case::TestCase;
use harness_config::values::AttemptMode;
use nemesis::engine::ClusterStatus;
use nemesis::scenario::Scenario;
use std::cell::OnceCell;
use std::io;
use std::sync::mpsc::TryRecvError;
use std::time::{Duration, Instant};
use targets::external::{PARTIAL_LISTING, is_operational_error};
use targets_core::connections::Call;
use targets_core::inspection::{CommandResult, Evaluation, Query, StartQuery};
use targets_core::links::{Endpoint, NodeId};
use targets_core::secrets::mask;
use tokio::time::sleep;

const POLL: Duration = Duration::from_millis(10);
/// The default of `--fault-length`, which exceeds the usual timeouts of a call.
const HOLD: Duration = Duration::from_secs(15);
/// After a restart of the service, the command is repeated for so long.
const AFTER_RESTART: Duration = Duration::from_secs(5);
const RERUN_PAUSE_MAX: Duration = Duration::from_secs(5);

pub(super) struct Attempt<'a> {
    pub(super) case: &'a TestCase,
    pub(super) nemesis: &'a NemesisThread,
    pub(super) queries: Option<&'a StartQuery>,
    pub(super) first: &'a FirstQueries,
    pub(super) clock: RunClock,
}

/// What an attempt adds to the history.
#[derive(Default)]
pub(super) struct AttemptRecords {
    pub(super) result: AttemptResult,
    pub(super) evaluation: Option<Evaluation>,
    pub(super) calls: Option<Vec<Call>>,
}

/// The results of `verify` and of the listing, as far as the system has them.
struct Invariants(Option<Evaluation>, Option<Result<NewEffects, String>>);

impl Invariants {
    fn has_duplicate(&self) -> bool {
        self.1.iter().flatten().any(|it| it.duplicate.is_some())
    }

    fn are_violated(&self) -> bool {
        self.has_duplicate() || self.0.iter().any(Evaluation::is_violation)
    }

    fn hold(&self) -> bool {
        self.are_final() && !self.has_duplicate()
    }

    /// Whether waiting cannot improve them.
    fn are_final(&self) -> bool {
        self.1.iter().all(Result::is_ok) && self.0.iter().all(|it| it.failure.is_none())
    }
}

impl Attempt<'_> {
    pub(super) async fn run(
        &self,
        command: &mut TestCommand<'_>,
        AttemptRecords { result, evaluation, calls }: &mut AttemptRecords,
    ) -> io::Result<CommandEnd> {
        let (checks, mode) = (self.case.checks(), self.case.spec.attempt);
        let is_baseline = self.case.scenarios().iter().all(|it| it.fault_names().is_empty());
        let (end, length, was_hit) = self.run_under_fault(command).await?;
        result.command_ms = length.as_millis() as u64;
        result.was_aborted = !matches!(end, CommandEnd::Succeeded);
        result.was_hit = (!is_baseline).then_some(was_hit);
        result.recover_within_ms = Some(self.recovery_deadline().as_millis() as u64);
        *calls = self.nemesis.take_calls().await;
        let failure =
            |how: &str| CommandEnd::NotRun(format!("without any fault, the command {how}"));
        match end {
            CommandEnd::NotRun(_) => return Ok(end),
            CommandEnd::Failed(how) if is_baseline => return Ok(failure(&how)),
            CommandEnd::Interrupted if is_baseline => return Ok(failure("did not end in time")),
            _ => {}
        }
        self.heal_all().await;
        if was_hit {
            sleep(checks.duplicates_within.unwrap_or_default()).await;
        }

        let mut invariants = self.await_invariants().await;
        if mode != Some(AttemptMode::Once) && !invariants.are_violated() {
            let recovery = match is_baseline {
                true => self.rerun_for(command, Duration::ZERO).await?,
                false => self.await_recovery(command, calls.as_deref().unwrap_or_default()).await?,
            };
            result.recovery = Some(recovery);
            if recovery == Recovery::Passed && mode == Some(AttemptMode::Recheck) {
                // A background job of the second run must not first show in a later attempt.
                if is_baseline {
                    sleep(self.case.spec.settle).await;
                }
                let again = self.await_invariants().await;
                result.is_repeatable = again.hold();
                if !is_baseline && !again.hold() {
                    invariants = again;
                }
            }
        }
        Invariants(*evaluation, result.effects) = invariants;
        Ok(CommandEnd::Succeeded)
    }

    /// Returns how the command ended, how long it took, and whether the fault met its call.
    async fn run_under_fault(
        &self,
        command: &mut TestCommand<'_>,
    ) -> io::Result<(CommandEnd, Duration, bool)> {
        let spec = &self.case.spec;
        let hold = spec.fault_length.unwrap_or(HOLD);
        // The engine takes the scenario's step before it answers.
        let fault = self.status().await.interceptions.into_keys().next();
        let (began, ended) = (Instant::now(), OnceCell::new());
        let run = async {
            let end = command.run(spec.op_timeout + hold).await;
            (end, *ended.get_or_init(Instant::now))
        };
        let watch = async {
            let Some(id) = fault else { return false };
            // A background call that the baseline has just seen may be later this time.
            let is_overdue = || ended.get().is_some_and(|it| it.elapsed() > 2 * spec.settle);
            self.await_hit(id, hold, is_overdue).await
        };
        let ((end, ended), was_hit) = tokio::join!(run, watch);
        if fault.is_none() && matches!(end, Ok(CommandEnd::Succeeded)) {
            sleep(spec.settle).await;
        }
        Ok((end?, ended - began, was_hit))
    }

    /// Returns whether the fault has hit. A reply is held until its caller gives up, or for `hold`.
    async fn await_hit(&self, id: u32, hold: Duration, is_overdue: impl Fn() -> bool) -> bool {
        let mut hit = None;
        while let Some(state) = self.status().await.interceptions.remove(&id) {
            if state.first_caller.is_none() {
                if is_overdue() {
                    return false;
                }
            } else if !state.is_holding {
                break;
            } else if hit.get_or_insert_with(Instant::now).elapsed() >= hold {
                self.take_steps(&format!("heal fault {id}")).await;
            }
            sleep(POLL).await;
        }
        true
    }

    fn recovery_deadline(&self) -> Duration {
        self.case.checks().recover_within.unwrap_or(CONFIRMED_AFTER)
    }

    /// The whole deadline is awaited at once, since another cluster may not get stuck again.
    async fn await_recovery(
        &self,
        command: &mut TestCommand<'_>,
        calls: &[Call],
    ) -> io::Result<Recovery> {
        let recovery = self.rerun_for(command, self.recovery_deadline()).await?;
        if recovery == Recovery::Passed {
            return Ok(recovery);
        } else if self.case.spec.attempt == Some(AttemptMode::Confirm) {
            return Ok(Recovery::Stuck);
        }
        // A node that calls no other is a store, which a restart might empty.
        let is_caller = |node: &NodeId| calls.iter().any(|it| it.caller == Endpoint::Node(*node));
        let callers = self.case.roster().victims().into_iter().filter(is_caller);
        let callers = Vec::from_iter(callers.map(|node| node.to_string())).join(" ");
        if callers.is_empty() {
            return Ok(recovery);
        }
        self.take_steps(&format!("kill {callers}; heal")).await;
        Ok(match self.rerun_for(command, AFTER_RESTART).await? {
            Recovery::KeptFailing => recovery,
            Recovery::Passed | Recovery::Stuck => Recovery::Stuck,
        })
    }

    /// Repeats the command until it passes. Its last run begins after this time.
    async fn rerun_for(
        &self,
        command: &mut TestCommand<'_>,
        time: Duration,
    ) -> io::Result<Recovery> {
        let began = Instant::now();
        loop {
            let is_last = began.elapsed() >= time;
            // The machine may have become busier since the baseline, so each run gets longer.
            let end = command.run(self.case.spec.op_timeout + began.elapsed().min(time)).await?;
            self.heal_all().await;
            match end {
                CommandEnd::Succeeded => return Ok(Recovery::Passed),
                _ if is_last => return Ok(Recovery::KeptFailing),
                _ => sleep((began.elapsed() / 2).min(RERUN_PAUSE_MAX)).await,
            }
        }
    }

    async fn await_invariants(&self) -> Invariants {
        let deadline = Instant::now() + self.case.checks().converge_within;
        let file = self.case.system.configuration.map(|it| &it.description);
        loop {
            let mut found = Invariants(None, None);
            if file.is_some_and(|it| !it.cluster.verify.is_empty()) {
                found.0 = Some(self.first.evaluate(&self.query(VERIFY).await, self.clock.now_ns()));
            }
            if let Some(effects) = self.case.checked_effects() {
                let listing = self.query(Query::Effects).await;
                found.1 =
                    Some(compare_listings(&self.first.listing, &listing, effects.is_separate()));
            }
            if found.are_final() || Instant::now() >= deadline {
                return found;
            }
            sleep(PAUSE).await;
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

    /// Also undoes the faults of a test that failed before its own `heal`.
    async fn heal_all(&self) {
        for id in self.status().await.faults.into_keys() {
            self.take_steps(&format!("heal fault {id}")).await;
        }
        self.take_steps("heal").await;
    }

    async fn status(&self) -> ClusterStatus {
        self.nemesis.take_steps(Scenario::default()).await.1
    }

    /// A step that fails is in the history, where the checks see it.
    async fn take_steps(&self, text: &str) {
        let steps = Scenario::parse(text, &self.case.roster()).unwrap_or_default();
        let _ = self.nemesis.take_steps(steps).await;
    }
}

/// Nodes that share a store list the same values, so each of them is compared by itself.
fn compare_listings(
    before: &[CommandResult],
    after: &[CommandResult],
    is_separate: bool,
) -> Result<NewEffects, String> {
    let mut lines = after.iter().flat_map(|it| it.output.lines());
    let error = lines.find(|line| *line == PARTIAL_LISTING || is_operational_error(line));
    let error = error.map(checkers_core::service::output_excerpt);
    if let Some(why) = Evaluation::new(None, 0, after).failure.or(error) {
        return Err(why);
    }
    let [before, after] = [before, after].map(|it| Vec::from_iter(it.iter().map(|it| &*it.output)));
    let nodes = if is_separate { after.len() } else { 1 };
    let (mut before, mut all) = (before.chunks(nodes), NewEffects::default());
    for after in after.chunks(nodes) {
        let new = NewEffects::between(before.next().unwrap_or_default(), after);
        let NewEffects { count, duplicate } = new.map_err(|error| error.to_string())?;
        all.count += count;
        all.duplicate = all.duplicate.or(duplicate.map(|(it, count)| (mask(&it).into(), count)));
    }
    Ok(all)
}
