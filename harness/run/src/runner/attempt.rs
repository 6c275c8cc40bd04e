//! The main phase of one attempt of `tribunal exec --explore`: runs the test under the fault of the
//! scenario, heals it, and checks the invariants and then the recovery.
//!
//! The invariants come first, because a test often deletes the data of its previous run. If the
//! command announces the body of its test, the fault begins after the fixtures, and the teardown
//! waits for the checks.

use super::attempt_checks::{AttemptChecks, Invariants, POLL};
use super::attempt_outcome::{own_calls, request_times, test_outcome};
use super::loopback_servers;
use super::nemesis_thread::NemesisThread;
use super::test_command::TestCommand;
use crate::verdict::recovery::CONFIRMED_AFTER;
use checkers_core::service::exploration::{AttemptResult, HOLD, TestEnd};
use checkers_core::service::test_command::CommandEnd;
use harness_case::TestCase;
use harness_case::control::BodyOrder;
use harness_config::values::Baseline;
use nemesis::engine::ClusterStatus;
use nemesis::scenario::Scenario;
use std::cell::{Cell, OnceCell};
use std::io;
use std::sync::LazyLock;
use std::time::{Duration, Instant};
use targets_core::connections::Call;
use targets_core::inspection::Evaluation;
use tokio::time::sleep;

pub(super) struct Attempt<'a> {
    pub(super) case: &'a TestCase,
    pub(super) nemesis: &'a NemesisThread,
    pub(super) checks: AttemptChecks<'a>,
    pub(super) fixtures: Cell<Option<FixtureWork>>,
}

/// What the fixtures did between the first two runs of the body.
#[derive(Clone, Copy, Default)]
pub(super) struct FixtureWork {
    pub(super) messages: u64,
    /// Known only for a baseline.
    pub(super) has_removed_effects: bool,
}

/// The run of the test during which the fault is active.
pub(super) struct FaultedRun {
    end: CommandEnd,
    ended: Instant,
    hit: Option<Hit>,
}

#[derive(Clone, Copy, Default)]
struct Hit {
    /// On the machine's monotonic clock.
    time_ns: Option<u64>,
    /// When a held reply was delivered, because its caller had not given up.
    released: Option<Instant>,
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
        let FaultedRun { end, ended, hit } = self.run_under_fault(command, fault).await?;
        let was_hit = hit.is_some();
        result.command_ms = (ended - began).as_millis() as u64;
        result.was_aborted = !matches!(end, CommandEnd::Succeeded);
        result.was_hit = (!is_baseline).then_some(was_hit);
        result.recover_within_ms = Some(self.recovery_deadline().as_millis() as u64);
        result.body.has_ended = command.is_waiting();
        *calls = self.nemesis.take_calls().await;
        let calls = calls.as_deref().unwrap_or_default();
        result.accepted_writes = accepted_writes(calls);
        let Hit { time_ns, released } = hit.unwrap_or_default();
        let announced = (&command.failure, &command.stack[..]);
        result.test = test_outcome(&end, announced, calls, time_ns);
        if is_baseline && end == CommandEnd::Succeeded {
            let times_ns = request_times(calls);
            result.calling_sites = command.find_sites(&times_ns, case.spec.op_timeout).await?;
        }
        result.test.has_awaited_reply =
            !result.was_aborted && released.is_some_and(|it| it < ended);
        result.is_hang_forbidden =
            was_hit && result.test.end == TestEnd::Hung && self.has_to_recover();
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

        let mut invariants = self.await_due_invariants(command, result).await;
        if let Err(why) = self.check_recovery(command, calls, result, &mut invariants).await? {
            return Ok(CommandEnd::NotRun(why.to_string()));
        }
        Invariants(*evaluation, result.effects) = invariants;
        Ok(CommandEnd::Succeeded)
    }

    pub(super) fn baseline(&self) -> &Baseline {
        static EMPTY: LazyLock<Baseline> = LazyLock::new(Baseline::default);
        self.case.spec.baseline.as_ref().unwrap_or(&EMPTY)
    }

    pub(super) fn is_baseline(&self) -> bool {
        self.case.scenarios().iter().all(|it| it.fault_names().is_empty())
    }

    /// Forgets what the fixtures have done, and returns the fault that it has begun.
    async fn begin_body(&mut self) -> Option<u32> {
        self.checks.list_before_body().await;
        self.checks.list_pending_work().await;
        self.nemesis.restart_call_count().await;
        self.inject_fault().await
    }

    pub(super) async fn inject_fault(&self) -> Option<u32> {
        let mut fault = None;
        for scenario in self.case.scenarios().into_iter().filter(|it| !it.fault_names().is_empty())
        {
            fault = self.nemesis.take_steps(scenario).await.1.interceptions.into_keys().next_back();
        }
        fault
    }

    /// The baseline's effects are due if the test has passed, or the service has accepted all that
    /// it accepted then. They are awaited too if the test went on and failed later, but then only
    /// the user can tell whether it knew of the error.
    async fn await_due_invariants(
        &self,
        command: &mut TestCommand<'_>,
        result: &AttemptResult,
    ) -> Invariants {
        let baseline = self.baseline();
        let is_accepted = (1..=result.accepted_writes).contains(&baseline.accepted_writes);
        let is_acknowledged = !result.was_aborted || is_accepted;
        // A teardown may have removed them, unless the test still waits.
        let is_due = result.was_hit == Some(true)
            && (is_acknowledged || result.test.went_on)
            && result.body.has_begun == result.body.has_ended;
        let has_ended_early = result.test.last_line.is_some_and(|it| it <= baseline.last_line);
        let expected = match is_due {
            true if has_ended_early && !is_acknowledged => baseline.effects_until_line,
            true => baseline.effects,
            false => 0,
        };
        let mut invariants = self.checks.await_invariants(command, expected).await;
        for effects in invariants.1.iter_mut().flatten().filter(|_| !is_acknowledged) {
            if effects.is_short() {
                effects.doubt.get_or_insert_with(|| result.test.doubt_about_loss());
            }
        }
        invariants
    }

    /// Runs a started command up to the moment of the checks.
    pub(super) async fn run_test(
        &self,
        command: &mut TestCommand<'_>,
        limit: Duration,
    ) -> io::Result<CommandEnd> {
        let last_line = Some(self.baseline().last_line);
        let last_line = last_line.filter(|line| *line > 0 && self.is_baseline());
        match self.case.awaits_test_body() {
            true => command.run_body(limit, last_line, &self.baseline().calling_sites).await,
            false => command.finish(limit).await,
        }
    }

    pub(super) async fn run_under_fault(
        &self,
        command: &mut TestCommand<'_>,
        fault: Option<u32>,
    ) -> io::Result<FaultedRun> {
        let spec = &self.case.spec;
        let hold = spec.fault_length.unwrap_or(HOLD);
        // The fault is over after one call or one hold, so the rest of this time follows healing.
        let is_patient = fault.is_some() && self.has_to_recover() && !self.baseline().has_hung;
        let patience = if is_patient { self.recovery_deadline() } else { Duration::ZERO };
        let ended = OnceCell::new();
        let run = async {
            let end = self.run_test(command, spec.op_timeout + hold + patience).await;
            (end, *ended.get_or_init(Instant::now))
        };
        let watch = async {
            // A background call that the baseline has just seen may be later this time.
            let is_overdue = || ended.get().is_some_and(|it| it.elapsed() > 2 * spec.settle);
            self.await_hit(fault?, hold, is_overdue).await
        };
        let ((end, ended), hit) = tokio::join!(run, watch);
        if fault.is_none() && matches!(end, Ok(CommandEnd::Succeeded)) {
            sleep(spec.settle).await;
        }
        Ok(FaultedRun { end: end?, ended, hit })
    }

    /// A reply is held until its caller gives up, or for `hold`.
    async fn await_hit(
        &self,
        id: u32,
        hold: Duration,
        is_overdue: impl Fn() -> bool,
    ) -> Option<Hit> {
        let (mut hit, mut held_since) = (Hit::default(), None);
        while let Some(state) = self.status().await.interceptions.remove(&id) {
            hit.time_ns = state.first_hit_ns;
            if state.first_caller.is_none() {
                if is_overdue() {
                    return None;
                }
            } else if !state.is_holding {
                break;
            } else if held_since.get_or_insert_with(Instant::now).elapsed() >= hold {
                hit.released = Some(Instant::now());
                self.take_steps(&format!("heal fault {id}")).await;
            }
            sleep(POLL).await;
        }
        Some(hit)
    }

    fn has_to_recover(&self) -> bool {
        self.case.checks().enforces(checkers::recovery::CHECKER)
    }

    pub(super) fn recovery_deadline(&self) -> Duration {
        self.case.checks().recover_within.unwrap_or(CONFIRMED_AFTER)
    }

    /// Also undoes the faults of a test that failed before its own `heal`.
    pub(super) async fn heal_all(&self) {
        for id in self.status().await.faults.into_keys() {
            self.take_steps(&format!("heal fault {id}")).await;
        }
        self.take_steps("heal").await;
    }

    async fn status(&self) -> ClusterStatus {
        self.nemesis.take_steps(Scenario::default()).await.1
    }

    /// A step that fails is in the history, where the checks see it.
    pub(super) async fn take_steps(&self, text: &str) {
        let steps = Scenario::parse(text, &self.case.roster()).unwrap_or_default();
        let _ = self.nemesis.take_steps(steps).await;
    }
}

/// How many writing calls the test has made; zero unless the service has accepted each.
fn accepted_writes(calls: &[Call]) -> u64 {
    own_calls(calls)
        .map(|it| (it.accepted_writes == it.writes).then_some(it.writes))
        .sum::<Option<u64>>()
        .unwrap_or(0)
}
