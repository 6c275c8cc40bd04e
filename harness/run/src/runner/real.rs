//! Drives the phases of a run on real nodes.

use super::attempt::{Attempt, AttemptRecords};
use super::attempt_checks::AttemptChecks;
use super::driver::{self, Driver, RunClock};
use super::first_queries::FirstQueries;
use super::interrupt::Interrupts;
use super::nemesis_thread::NemesisThread;
use super::phase_driver::{Overtime, PhaseDriver};
use super::phases::run_phases;
use super::recorder::Recorder;
use super::retries::Retries;
use super::scheduler::Scheduler;
use super::service_watch::ServiceWatch;
use super::{Recorded, calls, session};
use harness_case::TestCase;
use harness_config::exit::Failure;
use harness_config::terminal::progress::Progress;
use nemesis::engine::WorkerActivity;
use nemesis::scenario::Scenario;
use std::sync::mpsc::TryRecvError;
use std::time::Duration;
use targets_core::child_exits::ChildExit;
use targets_core::client::Client;
use targets_core::environment::EnvironmentError;
use targets_core::inspection::{CommandResult, Query, StartQuery};
use targets_core::links::NodeId;
use targets_linux::child_watch::ChildWatch;
use tokio::sync::mpsc::UnboundedReceiver;

/// How often another thread is asked whether it has finished.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

type NewClients<'a, C> = dyn Fn() -> Result<Vec<C>, String> + Sync + 'a;

/// What the driver thread needs.
pub struct RealRun<'a, C> {
    pub case: &'a TestCase,
    pub scheduler: Scheduler,
    pub clients: Vec<C>,
    /// Creates as many again, without connections.
    pub new_clients: Option<&'a NewClients<'a, C>>,
    pub children: Option<ChildWatch>,
    pub recorder: Recorder,
    pub reports: UnboundedReceiver<driver::NemesisReport>,
    pub nemesis: &'a NemesisThread,
    pub interrupts: &'a Interrupts,
    pub progress: Progress,
    pub queries: Option<StartQuery>,
    /// Whether the run has started the cluster, so that nobody else uses it.
    pub is_fresh_cluster: bool,
    pub may_hold_earlier_data: bool,
    /// Takes the place of the workload in `tribunal exec`.
    pub session: Option<session::Session<'a>>,
}

impl<C: Client> RealRun<'_, C> {
    /// Carries out the whole run on the calling thread, whose network the clients use.
    pub fn conduct_on(self, clock: RunClock) -> Result<Recorded, Failure> {
        let Self { case, scheduler, nemesis, interrupts, progress, queries, session, .. } = self;
        let mut driver =
            Driver::new(clock, self.clients, self.recorder, self.reports, interrupts.stop());
        driver.retries = Retries::of(case);
        let mut real = RealDriver {
            case,
            driver,
            scheduler,
            nemesis,
            interrupts,
            progress,
            queries,
            session,
            clock,
            main_ns: 0,
            new_clients: self.new_clients,
            children: self.children,
            service: ServiceWatch::new(case),
            is_healed: false,
        };
        let first = FirstQueries::new(case, self.is_fresh_cluster, self.may_hold_earlier_data);
        event_loop()?.block_on(async {
            let final_reads = run_phases(case, &mut real, first).await;
            real.progress.finish();
            let mut recorder = real.driver.finish();
            let violation = recorder.take_violation();
            let (history, file) = recorder.finish();
            let (interrupted, healed) = (interrupts.interrupted(), real.is_healed);
            Ok(Recorded { history, file, final_reads, interrupted, healed, violation })
        })
    }
}

struct RealDriver<'a, C> {
    case: &'a TestCase,
    driver: Driver<C>,
    scheduler: Scheduler,
    nemesis: &'a NemesisThread,
    interrupts: &'a Interrupts,
    progress: Progress,
    queries: Option<StartQuery>,
    session: Option<session::Session<'a>>,
    clock: RunClock,
    /// When the main phase began.
    main_ns: u64,
    new_clients: Option<&'a NewClients<'a, C>>,
    children: Option<ChildWatch>,
    service: ServiceWatch,
    is_healed: bool,
}

impl<C: Client> PhaseDriver for RealDriver<'_, C> {
    fn now_ns(&self) -> u64 {
        self.clock.now_ns()
    }

    fn parts(&mut self) -> (&mut Scheduler, &mut Recorder) {
        self.driver.update_routing(&mut self.scheduler);
        (&mut self.scheduler, &mut self.driver.recorder)
    }

    fn is_stopped(&self) -> bool {
        self.interrupts.interrupted()
    }

    fn show_progress(&mut self, activity: &'static str) {
        self.progress.phase(activity, self.clock.now_ns());
    }

    async fn operate(&mut self) {
        let observe =
            |recorder: &Recorder, now_ns| self.progress.tick(now_ns, None, recorder.counts());
        self.driver.run(&mut self.scheduler, observe).await;
    }

    async fn wait(&mut self, length: Duration) {
        let mut stop = self.interrupts.stop();
        let _ = self.driver.wait_for(tokio::time::timeout(length, stop.wait_for(|it| *it))).await;
    }

    async fn query(&mut self, query: Query) -> Option<Vec<CommandResult>> {
        let running = self.queries.as_ref()?(query);
        loop {
            self.progress.tick(self.clock.now_ns(), None, self.driver.recorder.counts());
            match running.try_recv() {
                _ if self.is_stopped() => return None,
                Err(TryRecvError::Empty) => self.wait(POLL_INTERVAL).await,
                results => return Some(results.unwrap_or_default()),
            }
        }
    }

    async fn sync_disks(&mut self) -> Result<(), EnvironmentError> {
        self.nemesis.sync_disks().await
    }

    async fn start_faults(&mut self, first: &FirstQueries) {
        let Self { case, nemesis, interrupts, clock, ref mut driver, .. } = *self;
        nemesis.start();
        self.main_ns = clock.now_ns();
        let Some(session) = self.session.take() else { return };
        // The terminal belongs to the user's command.
        self.progress.finish();
        let (queries, mut records) = (self.queries.as_ref(), None::<AttemptRecords>);
        let checks = AttemptChecks::new(case, queries, first, clock);
        let mut attempt = Attempt { case, nemesis, checks, fixtures: None.into() };
        let served =
            session.serve(nemesis, clock, interrupts, async |command| match case.spec.attempt {
                Some(_) => attempt.run(command, records.get_or_insert_default()).await,
                None => command.run(Duration::MAX).await,
            });
        let result = driver.wait_for(served).await;
        driver.recorder.record(clock.now_ns(), &result);
        if let Some(AttemptRecords { result, evaluation, calls }) = records {
            calls::record(case, calls, clock.now_ns(), &mut driver.recorder);
            evaluation.iter().for_each(|it| driver.recorder.record(clock.now_ns(), it));
            driver.recorder.record(clock.now_ns(), &result);
        }
    }

    async fn operate_under_faults(&mut self, overtime: Option<Overtime>) {
        let Self { case, nemesis, clock, main_ns, .. } = *self;
        let observe = |recorder: &Recorder, now_ns| {
            if nemesis.awaits_service() {
                nemesis.report_service(self.service.report(recorder.history(), main_ns));
            }
            self.progress.tick(now_ns, Some(case.spec.time), recorder.counts());
        };
        let idle_rate = case.spec.idle_rate.filter(|_| overtime != Some(Overtime::UntriedFaults));
        let is_ended = |scheduler: &mut Scheduler| {
            scheduler.throttle(idle_rate.filter(|_| !nemesis.is_near_fault()));
            if nemesis.is_quiet() {
                scheduler.pause(clock.now_ns());
            }
            nemesis.is_ended() || overtime.is_some_and(|it| !nemesis.needs_overtime(it))
        };
        self.driver.run_until(&mut self.scheduler, observe, is_ended).await;
    }

    fn needs_overtime(&self, overtime: Overtime) -> bool {
        self.nemesis.needs_overtime(overtime)
    }

    async fn wait_for_faults(&mut self, until_ms: u64) {
        while (self.now_ns() - self.main_ns) / 1_000_000 < until_ms
            && !self.nemesis.is_ended()
            && !self.is_stopped()
        {
            self.wait(POLL_INTERVAL).await;
        }
    }

    async fn heal(&mut self) {
        let Self { case, nemesis, clock, main_ns, ref mut driver, .. } = *self;
        if self.scheduler.is_stopped() {
            nemesis.note_stop();
        }
        self.is_healed = driver.wait_for(nemesis.heal()).await;
        let (evaluations, audits, calls) = driver.wait_for(nemesis.take_evaluations()).await;
        calls::record(case, calls, clock.now_ns(), &mut driver.recorder);
        audits.iter().for_each(|audit| driver.recorder.record(clock.now_ns(), audit));
        for mut evaluation in evaluations {
            evaluation.time_ns += main_ns;
            driver.recorder.record(clock.now_ns(), &evaluation);
        }
    }

    async fn take_steps(&mut self, steps: Scenario) -> Result<(), String> {
        self.is_healed = false;
        self.nemesis.resume_requests();
        let mut stop = self.interrupts.stop();
        let taken = async {
            tokio::select! {
                (result, _) = self.nemesis.take_steps(steps) => result,
                Ok(_) = stop.wait_for(|it| *it) => Err("the run was stopped".to_owned()),
            }
        };
        self.driver.wait_for(taken).await
    }

    fn replace_workers(&mut self) {
        self.nemesis.replace_workers();
    }

    fn replace_clients(&mut self, first: u32) {
        // The same settings have worked once. Should they fail now, the old clients still probe.
        if let Some(Ok(clients)) = self.new_clients.map(|create| create()) {
            self.driver.replace_clients(first as usize, clients);
        }
    }

    fn take_child_errors(&mut self) -> Vec<(u64, NodeId, ChildExit)> {
        let errors = self.children.iter().flat_map(ChildWatch::take_permanent_errors);
        let (now_ns, now_us) = (self.now_ns(), jiff::Timestamp::now().as_microsecond());
        errors.map(|(node, exit)| (exit.time_in_run_ns(now_ns, now_us), node, exit)).collect()
    }

    async fn take_worker_activity(&mut self) -> WorkerActivity {
        self.driver.wait_for(self.nemesis.take_worker_activity()).await
    }
}

/// Runs clients on the calling thread.
pub fn event_loop() -> Result<tokio::runtime::Runtime, Failure> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime
        .map_err(|error| Failure::SetUp(format!("cannot create the driver's event loop: {error}")))
}
