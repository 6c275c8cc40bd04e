//! The main phase of one attempt of `tribunal exec --explore`: runs the test under the fault of the
//! scenario, heals it, checks the invariants, and runs the test again until it passes.
//!
//! The invariants come first, because a test often deletes the data of its previous run. If the
//! command announces the body of its test, the fault begins after the fixtures, and the teardown
//! waits for the checks.

use super::attempt_checks::{AttemptChecks, Invariants, POLL};
use super::loopback_servers;
use super::nemesis_thread::NemesisThread;
use super::test_command::TestCommand;
use crate::verdict::recovery::CONFIRMED_AFTER;
use checkers_core::service::exploration::{AttemptResult, HOLD, Recovery, TestBody};
use checkers_core::service::test_command::CommandEnd;
use harness_case::TestCase;
use harness_config::checks::FIXTURE_RECOVERY;
use harness_config::values::AttemptMode;
use harness_control::BodyOrder;
use nemesis::engine::ClusterStatus;
use nemesis::scenario::Scenario;
use std::cell::{Cell, OnceCell};
use std::io;
use std::time::{Duration, Instant};
use targets_core::connections::Call;
use targets_core::inspection::Evaluation;
use targets_core::links::{Endpoint, NodeId};
use tokio::time::sleep;

/// After a restart of the service, the command is repeated for so long.
const AFTER_RESTART: Duration = Duration::from_secs(5);
const RERUN_PAUSE_MAX: Duration = Duration::from_secs(5);
const UNUSUAL_FIXTURES: &str = "an invariant failed after a second run of the test, but its \
    fixtures made other calls than without the fault, and may have left data; use new ids";
const STUCK_FIXTURES: &str = "the test passed again only in a new process, because its fixtures \
    kept failing; its output shows whether they or the application are stuck";

pub(super) struct Attempt<'a> {
    pub(super) case: &'a TestCase,
    pub(super) nemesis: &'a NemesisThread,
    pub(super) checks: AttemptChecks<'a>,
    pub(super) fixtures: Cell<Option<FixtureWork>>,
}

/// What the fixtures did between the first two runs of the body.
#[derive(Clone, Copy, Default)]
pub(super) struct FixtureWork {
    messages: u64,
    /// Known only for a baseline.
    has_removed_effects: bool,
}

/// What an attempt adds to the history.
#[derive(Default)]
pub(super) struct AttemptRecords {
    pub(super) result: AttemptResult,
    pub(super) evaluation: Option<Evaluation>,
    pub(super) calls: Option<Vec<Call>>,
}

impl Attempt<'_> {
    pub(super) async fn run(
        &mut self,
        command: &mut TestCommand<'_>,
        records: &mut AttemptRecords,
    ) -> io::Result<CommandEnd> {
        let end = self.run_and_check(command, records).await?;
        // The teardown may have to remove things outside the cluster.
        command.finish(self.case.spec.op_timeout).await?;
        let fixtures = self.fixtures.get().unwrap_or_default();
        records.result.body.is_tidy = fixtures.has_removed_effects;
        records.result.body.fixture_messages = fixtures.messages;
        records.result.body.is_one_of_several = command.has_further_bodies;
        Ok(end)
    }

    async fn run_and_check(
        &mut self,
        command: &mut TestCommand<'_>,
        AttemptRecords { result, evaluation, calls }: &mut AttemptRecords,
    ) -> io::Result<CommandEnd> {
        let (case, began) = (self.case, Instant::now());
        let is_baseline = self.is_baseline();
        let failure =
            |how: &str| CommandEnd::NotRun(format!("without any fault, the command {how}"));
        self.checks.list_pending_work().await;
        // The engine takes the scenario's step before it answers.
        let mut fault = self.status().await.interceptions.into_keys().next();
        command.start().await?;
        if case.awaits_test_body() {
            match command.run_fixtures(BodyOrder::Continue, case.spec.op_timeout).await? {
                None => (fault, result.body.has_begun) = (self.begin_body().await, true),
                Some(_) if is_baseline && !command.is_waiting() => {}
                Some(_) => return Ok(failure("did not reach the body of its test")),
            }
        }
        let (end, ended, was_hit) = self.run_under_fault(command, fault).await?;
        result.command_ms = (ended - began).as_millis() as u64;
        result.was_aborted = !matches!(end, CommandEnd::Succeeded);
        result.was_hit = (!is_baseline).then_some(was_hit);
        result.recover_within_ms = Some(self.recovery_deadline().as_millis() as u64);
        result.body.has_ended = command.is_waiting();
        *calls = self.nemesis.take_calls().await;
        let calls = calls.as_deref().unwrap_or_default();
        result.accepted_writes = accepted_writes(calls);
        match end {
            CommandEnd::NotRun(_) => return Ok(end),
            CommandEnd::Failed(how) if is_baseline => {
                let is_excused =
                    command.finish(case.spec.op_timeout).await? == CommandEnd::Succeeded;
                return Ok(failure(if is_excused {
                    "skipped its test or let it fail"
                } else {
                    &how
                }));
            }
            CommandEnd::Interrupted if is_baseline => return Ok(failure("did not end in time")),
            _ => {}
        }
        if is_baseline && case.environment.backend.uses_local_programs() {
            result.other_servers = loopback_servers::contacted(case);
        }
        self.heal_all().await;
        if was_hit {
            sleep(case.checks().duplicates_within.unwrap_or_default()).await;
        }

        let mut invariants =
            self.checks.await_invariants(command, self.expected_effects(result)).await;
        let reruns = case.spec.attempt != Some(AttemptMode::Once) && !invariants.are_violated();
        if reruns && result.body.has_ended {
            self.nemesis.restart_call_count().await;
        }
        if reruns && is_baseline {
            self.try_repetitions(command, result).await?;
        } else if reruns {
            let Some(recovery) = self.await_recovery(command, calls, &mut result.body).await?
            else {
                result.body.has_suspect_fixtures = true;
                return Ok(CommandEnd::NotRun(STUCK_FIXTURES.to_owned()));
            };
            result.recovery = Some(recovery);
            // What a failed teardown has left would look like a duplicate of the service.
            let rechecks =
                case.spec.attempt == Some(AttemptMode::Recheck) && !command.had_failed_teardown;
            if recovery == Recovery::Passed && rechecks {
                let mut again = self.checks.await_invariants(command, 0).await;
                if again.are_violated() && self.is_teardown_suspect() {
                    again = self.check_after_working_teardown(command).await?;
                    if !again.hold() {
                        result.body.has_suspect_fixtures = true;
                        return Ok(CommandEnd::NotRun(UNUSUAL_FIXTURES.to_owned()));
                    }
                }
                result.is_repeatable = again.hold();
                if !again.hold() {
                    invariants = again;
                }
            }
        }
        Invariants(*evaluation, result.effects) = invariants;
        Ok(CommandEnd::Succeeded)
    }

    fn is_baseline(&self) -> bool {
        self.case.scenarios().iter().all(|it| it.fault_names().is_empty())
    }

    /// A teardown that swallows its error still makes other calls than it does without a fault.
    fn is_teardown_suspect(&self) -> bool {
        let usual = self.case.spec.baseline.unwrap_or_default().fixture_messages;
        usual > 0 && self.fixtures.get().is_none_or(|it| it.messages != usual)
    }

    /// The first repetition replaces broken connections, so the teardown before the second works.
    async fn check_after_working_teardown(
        &self,
        command: &mut TestCommand<'_>,
    ) -> io::Result<Invariants> {
        for order in [BodyOrder::RepeatWithNewFixtures, BodyOrder::Repeat] {
            if !self.repeat_body(command, order, self.case.spec.op_timeout).await? {
                self.rerun_for(command, Duration::ZERO).await?;
            }
        }
        Ok(self.checks.await_invariants(command, 0).await)
    }

    async fn note_fixture_work(&self) {
        let calls = self.nemesis.take_calls().await.unwrap_or_default();
        let own = calls.iter().filter(|it| it.caller == Endpoint::Clients);
        self.fixtures.set(Some(FixtureWork {
            messages: own.map(|it| it.count + it.replies.len() as u64).sum(),
            has_removed_effects: self.is_baseline() && self.checks.are_effects_removed().await,
        }));
    }

    /// Forgets what the fixtures have done, and returns the fault that it has begun.
    async fn begin_body(&mut self) -> Option<u32> {
        self.checks.list_before_body().await;
        self.checks.list_pending_work().await;
        self.nemesis.restart_call_count().await;
        let mut fault = None;
        for scenario in self.case.scenarios().into_iter().filter(|it| !it.fault_names().is_empty())
        {
            fault = self.nemesis.take_steps(scenario).await.1.interceptions.into_keys().next_back();
        }
        fault
    }

    /// The baseline's effects are due if the test has passed, or the service has accepted all that
    /// it accepted then. A teardown may have removed them, unless the test still waits.
    fn expected_effects(&self, result: &AttemptResult) -> u64 {
        let baseline = self.case.spec.baseline.unwrap_or_default();
        let is_accepted = (1..=result.accepted_writes).contains(&baseline.accepted_writes);
        let is_due = result.was_hit == Some(true)
            && (!result.was_aborted || is_accepted)
            && result.body.has_begun == result.body.has_ended;
        if is_due { baseline.effects } else { 0 }
    }

    /// Finds out in which ways the test passes again without a fault.
    async fn try_repetitions(
        &self,
        command: &mut TestCommand<'_>,
        result: &mut AttemptResult,
    ) -> io::Result<()> {
        let limit = 5 * Duration::from_millis(result.command_ms) + HOLD;
        let recheck = async |command: &mut TestCommand<'_>| {
            // A background job of the second run must not first show in a later attempt.
            sleep(self.case.spec.settle).await;
            self.checks.await_invariants(command, 0).await.hold()
        };
        result.is_repeatable = true;
        for order in [BodyOrder::Repeat, BodyOrder::RepeatWithNewFixtures] {
            result.body.has_repeated = self.repeat_body(command, order, limit).await?;
            result.body.needed_new_fixtures |= !result.body.has_repeated;
            if result.body.has_repeated && result.is_repeatable {
                result.is_repeatable = recheck(command).await;
            }
        }
        result.recovery = Some(Recovery::Passed);
        if !result.body.has_repeated {
            result.recovery = Some(self.rerun_for(command, Duration::ZERO).await?);
            result.is_repeatable =
                result.recovery == Some(Recovery::Passed) && recheck(command).await;
        }
        Ok(())
    }

    /// Returns whether the body has passed in the same process.
    async fn repeat_body(
        &self,
        command: &mut TestCommand<'_>,
        order: BodyOrder,
        limit: Duration,
    ) -> io::Result<bool> {
        if !command.can_repeat_body() {
            return Ok(false);
        }
        let end = self.run_again(command, order, limit).await?;
        self.heal_all().await;
        Ok(end == CommandEnd::Succeeded && command.is_waiting())
    }

    async fn run_again(
        &self,
        command: &mut TestCommand<'_>,
        order: BodyOrder,
        limit: Duration,
    ) -> io::Result<CommandEnd> {
        if self.case.awaits_test_body() {
            let end = command.run_fixtures(order, limit).await?;
            if self.fixtures.get().is_none() {
                self.note_fixture_work().await;
            }
            if let Some(end) = end {
                return Ok(end);
            }
        }
        self.run_test(command, limit).await
    }

    /// Runs a started command up to the moment of the checks.
    async fn run_test(
        &self,
        command: &mut TestCommand<'_>,
        limit: Duration,
    ) -> io::Result<CommandEnd> {
        match self.case.awaits_test_body() {
            true => command.run_body(limit).await,
            false => command.finish(limit).await,
        }
    }

    /// Returns how and when the test ended, and whether the fault met its call.
    async fn run_under_fault(
        &self,
        command: &mut TestCommand<'_>,
        fault: Option<u32>,
    ) -> io::Result<(CommandEnd, Instant, bool)> {
        let spec = &self.case.spec;
        let hold = spec.fault_length.unwrap_or(HOLD);
        let ended = OnceCell::new();
        let run = async {
            let end = self.run_test(command, spec.op_timeout + hold).await;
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
        Ok((end?, ended, was_hit))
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
    /// Nothing if only the fixtures are known to be stuck.
    async fn await_recovery(
        &self,
        command: &mut TestCommand<'_>,
        calls: &[Call],
        body: &mut TestBody,
    ) -> io::Result<Option<Recovery>> {
        let (began, deadline) = (Instant::now(), self.recovery_deadline());
        let repeats = self.case.spec.baseline.is_some_and(|it| it.repeats_body);
        let (mut is_process_stuck, failed_line) = (false, command.failed_line);
        while repeats && command.can_repeat_body() && !is_process_stuck {
            let (is_last, limit) =
                (began.elapsed() >= deadline, self.case.spec.op_timeout + deadline);
            // A pool may need one failure to notice a dead connection, and a fixture may hold one
            // for good. Unless that is declared, new fixtures come last, because a slow recovery
            // would seem to need them.
            let may_renew = is_last || !self.case.checks().enforces(FIXTURE_RECOVERY);
            let renewal = may_renew.then_some(BodyOrder::RepeatWithNewFixtures);
            for order in [BodyOrder::Repeat; 2].into_iter().chain(renewal) {
                body.needed_new_fixtures |= order != BodyOrder::Repeat;
                body.has_repeated = self.repeat_body(command, order, limit).await?;
                if body.has_repeated {
                    return Ok(Some(Recovery::Passed));
                }
            }
            is_process_stuck = is_last || !command.is_waiting() && began.elapsed() >= limit;
            sleep((began.elapsed() / 2).min(RERUN_PAUSE_MAX)).await;
        }
        let has_failed_fixtures = command.has_failed_fixtures;
        let recovery = self.rerun_for(command, deadline.saturating_sub(began.elapsed())).await?;
        Ok(Some(match recovery {
            Recovery::Passed if !is_process_stuck => recovery,
            Recovery::Passed if has_failed_fixtures => return Ok(None),
            Recovery::Passed => {
                body.is_broken_by_abort = !self.survives_abort(command, failed_line).await?;
                if body.is_broken_by_abort { Recovery::KeptFailing } else { Recovery::Stuck }
            }
            _ if self.case.spec.attempt == Some(AttemptMode::Confirm) => Recovery::Stuck,
            _ => self.rerun_after_restart(command, calls).await?,
        }))
    }

    /// The service was stuck if a test that kept failing passes after its restart.
    async fn rerun_after_restart(
        &self,
        command: &mut TestCommand<'_>,
        calls: &[Call],
    ) -> io::Result<Recovery> {
        // A node that calls no other is a store, which a restart might empty.
        let is_caller = |node: &NodeId| calls.iter().any(|it| it.caller == Endpoint::Node(*node));
        let callers = self.case.roster().victims().into_iter().filter(is_caller);
        let callers = Vec::from_iter(callers.map(|node| node.to_string())).join(" ");
        if callers.is_empty() {
            return Ok(Recovery::KeptFailing);
        }
        self.take_steps(&format!("kill {callers}; heal")).await;
        Ok(match self.rerun_for(command, AFTER_RESTART).await? {
            Recovery::KeptFailing => Recovery::KeptFailing,
            Recovery::Passed | Recovery::Stuck => Recovery::Stuck,
        })
    }

    /// The control for a stuck process: whether the test passes again after it has failed at the
    /// same line without a fault. If not, it may have left the harmful state itself.
    async fn survives_abort(
        &self,
        command: &mut TestCommand<'_>,
        line: Option<u32>,
    ) -> io::Result<bool> {
        let Some(line) = line else { return Ok(true) };
        let limit = self.case.spec.op_timeout + self.recovery_deadline();
        self.repeat_body(command, BodyOrder::AbortAt(line), limit).await?;
        self.repeat_body(command, BodyOrder::RepeatWithNewFixtures, limit).await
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
            let limit = self.case.spec.op_timeout + began.elapsed().min(time);
            command.finish(limit).await?;
            command.start().await?;
            let end = self.run_again(command, BodyOrder::Continue, limit).await?;
            self.heal_all().await;
            match end {
                CommandEnd::Succeeded => return Ok(Recovery::Passed),
                _ if is_last => return Ok(Recovery::KeptFailing),
                _ => sleep((began.elapsed() / 2).min(RERUN_PAUSE_MAX)).await,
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

/// How many writing calls the test has made; zero unless the service has accepted each.
fn accepted_writes(calls: &[Call]) -> u64 {
    let own = calls.iter().filter(|it| it.caller == Endpoint::Clients);
    own.map(|it| (it.accepted_writes == it.writes).then_some(it.writes))
        .sum::<Option<u64>>()
        .unwrap_or(0)
}
