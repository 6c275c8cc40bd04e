//! Runs the test of an attempt again, to check that it recovers from the fault. Each repetition
//! keeps less than the one before it: all fixtures, those that outlive a test, the process, and at
//! last only the servers' data. A baseline finds out which of them work without a fault.

use super::attempt::{Attempt, FixtureWork};
use super::attempt_checks::Invariants;
use super::attempt_outcome::{follows_answer, own_calls, shown_stack};
use super::test_command::TestCommand;
use checkers_core::service::exploration::{AttemptResult, HOLD, Recovery, SameFixtures, TestBody};
use checkers_core::service::test_command::CommandEnd;
use harness_case::control::BodyOrder;
use harness_config::checks::FIXTURE_RECOVERY;
use harness_config::values::AttemptMode;
use std::io;
use std::time::{Duration, Instant};
use targets_core::connections::Call;
use targets_core::links::{Endpoint, NodeId};
use tokio::time::sleep;

/// After a restart of the service, the command is repeated for so long.
const AFTER_RESTART: Duration = Duration::from_secs(5);
const RERUN_PAUSE_MAX: Duration = Duration::from_secs(5);
/// A pool may need one failure to notice a dead connection.
const TRIES_IN_PROCESS: usize = 2;

/// Why the repetitions of a test do not show whether the application recovers.
#[derive(Clone, Copy, Debug, thiserror::Error)]
pub(super) enum Undecided {
    #[error(
        "an invariant failed after a second run of the test, but its fixtures made other calls \
         than without the fault, and may have left data; use new ids"
    )]
    UnusualFixtures,
    #[error(
        "the test passed again only in a new process, because its fixtures kept failing; its \
         output shows whether they or the application are stuck"
    )]
    StuckFixtures,
    #[error(
        "the test hung or ended its process when it was repeated with the same fixtures; if one of \
         them holds the application, that did not recover"
    )]
    LostProcess,
    #[error(
        "the test passed again only in a new process, but recovered from the same fault there; \
         either the test is flaky, or the application gets stuck only at times"
    )]
    MayBeFlaky,
}

impl Attempt<'_> {
    /// Replaces the invariants if they no longer hold after the repetition.
    pub(super) async fn check_recovery(
        &self,
        command: &mut TestCommand<'_>,
        calls: &[Call],
        result: &mut AttemptResult,
        invariants: &mut Invariants,
    ) -> io::Result<Result<(), Undecided>> {
        let mode = self.case.spec.attempt;
        if mode == Some(AttemptMode::Once) || invariants.are_violated() {
            return Ok(Ok(()));
        } else if self.is_baseline() {
            return self.try_repetitions(command, result).await.map(Ok);
        }
        let (began, failed_line) = (Instant::now(), command.failure.failed_line);
        let mut needs_recheck = mode == Some(AttemptMode::Recheck);
        if self.keeps_all_fixtures(command) {
            let outcome = self.await_recovery_of_fixtures(command, result.test.hit_line).await?;
            result.body.same_fixtures = Some(outcome);
            result.body.has_lost_process = !command.is_waiting();
            result.body.needed_new_fixtures = outcome == SameFixtures::Stuck;
            if result.body.has_lost_process {
                result.test.stack = shown_stack(&command.stack);
                return Ok(Err(Undecided::LostProcess));
            }
            // The check precedes the teardown, which may remove a duplicate.
            if outcome == SameFixtures::Passed && needs_recheck {
                let again = self.checks.await_invariants(command, 0).await;
                result.is_repeatable = again.hold();
                if !again.hold() {
                    (result.recovery, *invariants) = (Some(Recovery::Passed), again);
                    return Ok(Ok(()));
                }
            }
            // What an undecided repetition has left would look like a duplicate.
            needs_recheck &= outcome == SameFixtures::Stuck;
        }
        // Even after a pass, a leak may keep the fixtures from being created again.
        let recovery = self.await_recovery(command, calls, &mut result.body, began, failed_line);
        let recovery = match recovery.await? {
            Ok(recovery) => *result.recovery.insert(recovery),
            Err(why) => return Ok(Err(why)),
        };
        // What a failed teardown has left would look like a duplicate.
        if recovery == Recovery::Passed && needs_recheck && !command.had_failed_teardown {
            let mut again = self.checks.await_invariants(command, 0).await;
            if again.are_violated() && self.is_teardown_suspect() {
                again = self.check_after_working_teardown(command).await?;
                if !again.hold() {
                    result.body.has_suspect_fixtures = true;
                    return Ok(Err(Undecided::UnusualFixtures));
                }
            }
            result.is_repeatable = again.hold();
            if !again.hold() {
                *invariants = again;
            }
        }
        Ok(Ok(()))
    }

    fn keeps_all_fixtures(&self, command: &TestCommand<'_>) -> bool {
        command.can_repeat_body()
            && self.baseline().keeps_all_fixtures
            && self.case.checks().enforces(FIXTURE_RECOVERY)
    }

    /// Repeats only the body, until it passes or the deadline is over. A body that reaches its
    /// servers and fails may have met the data of its first run, which waiting does not remove.
    async fn await_recovery_of_fixtures(
        &self,
        command: &mut TestCommand<'_>,
        hit_line: Option<u32>,
    ) -> io::Result<SameFixtures> {
        let (began, deadline) = (Instant::now(), self.recovery_deadline());
        let (mut failures, mut failures_after_answer) = (0, 0);
        loop {
            let is_last = began.elapsed() >= deadline && failures > 0;
            self.nemesis.restart_call_count().await;
            let limit = self.case.spec.op_timeout + deadline;
            if self.repeat_body(command, BodyOrder::RepeatBody, limit).await? {
                return Ok(SameFixtures::Passed);
            }
            let calls = self.nemesis.take_calls().await.unwrap_or_default();
            let is_answered = follows_answer(&command.failure, &calls, hit_line);
            failures += 1;
            failures_after_answer += usize::from(is_answered);
            if is_last || failures_after_answer == TRIES_IN_PROCESS || !command.is_waiting() {
                return Ok(if is_answered { SameFixtures::Undecided } else { SameFixtures::Stuck });
            }
            sleep((began.elapsed() / 2).min(RERUN_PAUSE_MAX)).await;
        }
    }

    /// The control for a flaky test, which may fail throughout one process: whether the same fault
    /// also breaks a process in which the test has passed.
    async fn gets_stuck_again(&self, command: &mut TestCommand<'_>) -> io::Result<bool> {
        let limit = self.case.spec.op_timeout;
        if command.run_fixtures(BodyOrder::Repeat, limit).await?.is_some() {
            return Ok(false);
        }
        self.run_under_fault(command, self.inject_fault().await).await?;
        self.heal_all().await;
        let orders = [BodyOrder::Repeat; TRIES_IN_PROCESS];
        for order in orders.into_iter().chain([BodyOrder::RepeatWithNewFixtures]) {
            if self.repeat_body(command, order, limit).await? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// A teardown that swallows its error still makes other calls than it does without a fault.
    fn is_teardown_suspect(&self) -> bool {
        let usual = self.baseline().fixture_messages;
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
        self.fixtures.set(Some(FixtureWork {
            messages: own_calls(&calls).map(|it| it.count + it.replies.len() as u64).sum(),
            has_removed_effects: self.is_baseline() && self.checks.are_effects_removed().await,
        }));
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
        if self.keeps_all_fixtures(command) {
            if !self.repeat_body(command, BodyOrder::RepeatBody, limit).await? {
                // Its leftovers would spoil the other repetitions, so the next baseline tries them.
                result.body.same_fixtures = Some(SameFixtures::Undecided);
                return Ok(());
            }
            result.body.same_fixtures = Some(SameFixtures::Passed);
            // An id from a fixture is used twice, so a violation is usual, and is not awaited.
            sleep(self.case.spec.settle).await;
            result.is_repeatable = self.checks.check_invariants(command, 0).await.hold();
        }
        if command.is_waiting() {
            self.nemesis.restart_call_count().await;
        }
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
        order: BodyOrder<'_>,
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
        order: BodyOrder<'_>,
        limit: Duration,
    ) -> io::Result<CommandEnd> {
        if self.case.awaits_test_body() {
            let end = command.run_fixtures(order, limit).await?;
            if self.fixtures.get().is_none() && order != BodyOrder::RepeatBody {
                self.note_fixture_work().await;
            }
            if let Some(end) = end {
                return Ok(end);
            }
        }
        self.run_test(command, limit).await
    }

    /// The whole deadline is awaited at once, since another cluster may not get stuck again.
    async fn await_recovery(
        &self,
        command: &mut TestCommand<'_>,
        calls: &[Call],
        body: &mut TestBody,
        began: Instant,
        failed_line: Option<u32>,
    ) -> io::Result<Result<Recovery, Undecided>> {
        let (deadline, mut is_process_stuck) = (self.recovery_deadline(), false);
        let repeats = self.baseline().repeats_body;
        if command.is_waiting() {
            self.nemesis.restart_call_count().await;
        }
        while repeats && command.can_repeat_body() && !is_process_stuck {
            let (is_last, limit) =
                (began.elapsed() >= deadline, self.case.spec.op_timeout + deadline);
            // A fixture may hold a dead connection for good. Unless that is declared, new fixtures
            // come last, because a slow recovery would seem to need them.
            let may_renew = is_last || !self.case.checks().enforces(FIXTURE_RECOVERY);
            let renewal = may_renew.then_some(BodyOrder::RepeatWithNewFixtures);
            for order in [BodyOrder::Repeat; TRIES_IN_PROCESS].into_iter().chain(renewal) {
                body.needed_new_fixtures |= order != BodyOrder::Repeat;
                body.has_repeated = self.repeat_body(command, order, limit).await?;
                if body.has_repeated {
                    return Ok(Ok(Recovery::Passed));
                }
            }
            is_process_stuck = is_last || !command.is_waiting() && began.elapsed() >= limit;
            sleep((began.elapsed() / 2).min(RERUN_PAUSE_MAX)).await;
        }
        let has_failed_fixtures = command.has_failed_fixtures;
        let recovery = self.rerun_for(command, deadline.saturating_sub(began.elapsed())).await?;
        Ok(Ok(match recovery {
            Recovery::Passed if !is_process_stuck => recovery,
            Recovery::Passed if has_failed_fixtures => {
                body.has_suspect_fixtures = true;
                return Ok(Err(Undecided::StuckFixtures));
            }
            Recovery::Passed => {
                body.is_broken_by_abort = !self.survives_abort(command, failed_line).await?;
                body.may_be_flaky =
                    !body.is_broken_by_abort && !self.gets_stuck_again(command).await?;
                if body.may_be_flaky {
                    return Ok(Err(Undecided::MayBeFlaky));
                }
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
}
