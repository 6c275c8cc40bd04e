//! A run: from a cluster that serves to a recorded history.
//!
//! ```text
//!   phase        clients                       faults
//!   preparation  what has to be there, if any  none
//!   baseline     one request to every node     none
//!   main         the workload's generator      the plan, as drawn from the seed
//!   heal         idle, or waiting to recover   every fault undone, and seen to be
//!   settle       idle, or waiting to converge  none
//!   final-reads  every key on every node       none
//!   probes       what worked before the faults none
//!   done
//! ```
//!
//! Two threads share the work: the *driver* asks clients and records, the *nemesis* acts on the
//! environment. They talk through channels, and only the driver writes to the history. When the
//! user ends a run early, or a violation does (`--stop-on violation`), the main phase ends, the
//! faults are undone, and there are no final reads.

mod attempt;
mod branches;
mod calls;
pub(crate) mod crash_states;
pub(crate) mod disks;
pub mod driver;
mod every_node;
mod final_queries;
mod first_queries;
pub mod interrupt;
pub mod nemesis_thread;
mod outage_watch;
mod probes;
pub mod recorder;
mod recovery_wait;
mod retries;
mod roll_call;
mod round;
pub mod scheduler;
pub mod script;
mod servers;
mod service_watch;
pub(crate) mod session;
pub mod simulated;
mod test_turns;

#[doc(hidden)]
pub use disks::doubt as doubt_about_disks;

use crate::case::TestCase;
use crate::exit::Failure;
use crate::terminal::progress::Progress;
use attempt::{Attempt, AttemptRecords};
use checkers::crashes;
use checkers::history::History;
use checkers::history::notes::{Note, Phase};
use checkers::linearizable::Violation;
use driver::{Driver, RunClock};
use every_node::EveryNode;
use final_queries::{FinalQueries, RedeliveryTrigger};
use first_queries::FirstQueries;
use interrupt::Interrupts;
use nemesis_thread::NemesisThread;
use outage_watch::OutageWatch;
use probes::{ProbeStep, Prober};
use recorder::Recorder;
use recovery_wait::RecoveryWait;
use roll_call::RollCaller;
use scheduler::Scheduler;
use service_watch::{AUDIT_OVERTIME, ServiceWatch};
use std::io;
use std::sync::mpsc::TryRecvError;
use std::time::Duration;
use targets::client::Client;
use targets::inspection::{CommandResult, StartQuery};
use tokio::sync::mpsc::UnboundedReceiver;

/// How much longer the main phase may last for kinds of faults that have not had their turn.
const OVERTIME_MAX: Duration = Duration::from_secs(30);

/// What a run leaves for the checkers.
#[derive(Debug)]
pub struct Recorded {
    /// Everything that happened.
    pub history: History,
    /// Whether the history's file is complete.
    pub file: io::Result<()>,
    /// Whether every key was read once more.
    pub final_reads: bool,
    /// Whether the user ended the run early.
    pub interrupted: bool,
    /// Whether every fault is undone.
    pub healed: bool,
    /// What ended the run early, if that was asked for (`--stop-on violation`).
    pub violation: Option<Violation>,
}

/// What the driver thread needs.
#[doc(hidden)]
pub struct RealRun<'a, C> {
    pub case: &'a TestCase,
    pub scheduler: Scheduler,
    pub clients: Vec<C>,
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
        Ok(event_loop()?.block_on(self.phases(clock)))
    }

    async fn phases(self, clock: RunClock) -> Recorded {
        let Self { case, mut scheduler, clients, recorder, reports, nemesis, interrupts, .. } =
            self;
        let mut progress = self.progress;
        let stop = interrupts.stop();
        let mut driver = Driver::new(clock, clients, recorder, reports, stop);
        driver.retries = retries::Retries::of(case);
        let args = &case.spec;
        let length = Some(args.time);

        let mut first_queries = FirstQueries::new(case, self.is_fresh_cluster);
        first_queries.may_hold_earlier_data = self.may_hold_earlier_data;
        while let (Some(query), Some(start)) = (first_queries.next(), &self.queries) {
            progress.phase("preparation", clock.now_ns());
            let observe =
                |recorder: &Recorder, now_ns| progress.tick(now_ns, None, recorder.counts());
            let results = await_results(start(query), &mut driver, (clock, interrupts), observe);
            let Some(results) = results.await else { break };
            first_queries.observe(&results);
        }
        if scheduler.is_prepared() {
            progress.phase("preparation", clock.now_ns());
            let observe =
                |recorder: &Recorder, now_ns| progress.tick(now_ns, None, recorder.counts());
            driver.run(&mut scheduler, observe).await;
            scheduler.begin_main();
        }
        progress.phase("baseline", clock.now_ns());
        driver.call_roll(RollCaller::baseline(case, clock.now_ns()), &mut scheduler).await;
        case.supervised(&Default::default())
            .iter()
            .for_each(|it| driver.recorder.record(clock.now_ns(), it));
        driver.note(&Note::Phase(Phase::Main));
        progress.phase("main", clock.now_ns());
        nemesis.start();
        let main_ns = clock.now_ns();
        if let Some(session) = self.session {
            // The terminal belongs to the user's command.
            progress.finish();
            let (queries, mut records) = (self.queries.as_ref(), None::<AttemptRecords>);
            let attempt = Attempt { case, nemesis, queries, first: &first_queries, clock };
            let served =
                session.serve(nemesis, clock, interrupts, async |command| match args.attempt {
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

        let (mut outages, mut service) = (OutageWatch::default(), ServiceWatch::new(case));
        let mut observe = |recorder: &Recorder, now_ns| {
            nemesis.set_outage(outages.observe(recorder.counts(), now_ns));
            if nemesis.is_auditing() {
                nemesis.report_service(service.report(recorder.history(), main_ns));
            }
            progress.tick(now_ns, length, recorder.counts());
        };
        let follow_faults = |scheduler: &mut Scheduler| {
            scheduler.throttle(args.idle_rate.filter(|_| !nemesis.is_near_fault()));
            if nemesis.is_quiet() {
                scheduler.pause(clock.now_ns());
            }
            nemesis.is_ended()
        };
        driver.run_until(&mut scheduler, &mut observe, follow_faults).await;
        if nemesis.is_in_overtime() && scheduler.extend_main(0, AUDIT_OVERTIME) {
            let is_done = |it: &mut Scheduler| follow_faults(it) || !nemesis.is_in_overtime();
            driver.run_until(&mut scheduler, &mut observe, is_done).await;
        }
        scheduler.throttle(None);
        if nemesis.needs_more_time() && scheduler.extend_main(0, OVERTIME_MAX) {
            driver.run_until(&mut scheduler, observe, |_| !nemesis.needs_more_time()).await;
        }

        if let Some(end_ms) = case.script_ends_ms().filter(|_| !driver.is_over()) {
            while (clock.now_ns() - main_ns) / 1_000_000 < end_ms
                && !nemesis.is_ended()
                && !interrupts.interrupted()
            {
                driver.wait_for(rest(Duration::from_millis(10), interrupts)).await;
            }
        }

        // An interrupted run says where it was interrupted by the phase that it did not get to.
        if !interrupts.interrupted() {
            driver.note(&Note::Phase(Phase::Heal));
        }
        progress.phase("heal", clock.now_ns());
        if scheduler.is_stopped() {
            nemesis.note_stop();
        }
        let healed = driver.wait_for(nemesis.heal()).await;
        let (evaluations, audits, calls) = driver.wait_for(nemesis.take_evaluations()).await;
        calls::record(case, calls, clock.now_ns(), &mut driver.recorder);
        audits.iter().for_each(|audit| driver.recorder.record(clock.now_ns(), audit));
        for mut evaluation in evaluations {
            evaluation.time_ns += main_ns;
            driver.recorder.record(clock.now_ns(), &evaluation);
        }

        if case.audits_after_violation() {
            driver.recorder.stop_only_at_crash();
            scheduler.set_stopped(driver.is_over() || interrupts.interrupted());
        }
        progress.phase("recovery", clock.now_ns());
        let roll_call = RollCaller::after_heal(case, driver.history(), clock.now_ns());
        let wait = RecoveryWait::after_heal(case, driver.history());
        let observe = |recorder: &Recorder, now_ns| progress.tick(now_ns, None, recorder.counts());
        driver.await_recovery(wait, &mut scheduler, observe).await;
        driver.call_roll(roll_call, &mut scheduler).await;

        // After a violation nothing that comes would change the verdict.
        let over = driver.is_over();
        let mut complete = false;
        let mut rounds = EveryNode::new(case, driver.history());
        if !interrupts.interrupted() && !over {
            driver.note(&Note::Phase(Phase::Settle));
            progress.phase("settle", clock.now_ns());
            // An attempt has settled and run its queries already.
            if args.attempt.is_none() {
                driver.wait_for(rest(args.settle, interrupts)).await;
            }
            watch_for_repeated_exits(&mut driver, clock, interrupts).await;
            if rounds.waits_while_settling() {
                let observe =
                    |recorder: &Recorder, now_ns| progress.tick(now_ns, None, recorder.counts());
                driver.read_every_node(&mut rounds, &mut scheduler, false, observe).await;
            }
        }
        if !interrupts.interrupted() && !over {
            driver.note(&Note::Phase(Phase::FinalReads));
            progress.phase("final reads", clock.now_ns());
            scheduler.begin_final_reads();
            let mut observe =
                |recorder: &Recorder, now_ns| progress.tick(now_ns, None, recorder.counts());
            driver.run(&mut scheduler, &mut observe).await;
            driver.read_every_node(&mut rounds, &mut scheduler, true, &mut observe).await;
            if let (Some(start), None) = (&self.queries, args.attempt) {
                let queries = FinalQueries::new(case, driver.history(), first_queries);
                let (cluster, clients) = ((start, nemesis), (&mut driver, &mut scheduler));
                run_final_queries(queries, cluster, clients, (clock, interrupts), &mut progress)
                    .await;
            }
            if let Some(prober) = Prober::new(case, driver.history(), rounds.state()) {
                progress.phase("probes", clock.now_ns());
                run_probes(prober, nemesis, (&mut driver, &mut scheduler), clock, &mut progress)
                    .await;
            }
            watch_for_repeated_exits(&mut driver, clock, interrupts).await;
            complete = !interrupts.interrupted();
        }
        // Without this note the history itself says that its run was cut short.
        if complete {
            driver.note(&Note::Phase(Phase::Done));
        }
        progress.finish();
        let mut recorder = driver.finish();
        let violation = recorder.take_violation();
        let (history, file) = recorder.finish();
        let interrupted = interrupts.interrupted();
        Recorded { history, file, final_reads: complete, interrupted, healed, violation }
    }
}

async fn run_probes<C: Client>(
    mut prober: Prober,
    nemesis: &NemesisThread,
    (driver, scheduler): (&mut Driver<C>, &mut Scheduler),
    clock: RunClock,
    progress: &mut Progress,
) {
    let mut observe = |recorder: &Recorder, now_ns| progress.tick(now_ns, None, recorder.counts());
    while let Some(step) = prober.next(clock.now_ns(), scheduler) {
        match step {
            ProbeStep::Operate => driver.run(scheduler, &mut observe).await,
            ProbeStep::ObserveWorkers => {
                driver.run(scheduler, &mut observe).await;
                let activity = driver.wait_for(nemesis.take_worker_activity()).await;
                prober.workers.observe(&activity, clock.now_ns());
            }
            ProbeStep::RestartWorkers => nemesis.replace_workers(),
        }
    }
    prober.finish(scheduler).iter().for_each(|it| driver.recorder.record(clock.now_ns(), it));
}

async fn watch_for_repeated_exits<C: Client>(
    driver: &mut Driver<C>,
    clock: RunClock,
    interrupts: &Interrupts,
) {
    while let Some(ns) = crashes::watched_until_ns(driver.history()).checked_sub(clock.now_ns())
        && !interrupts.interrupted()
    {
        driver.wait_for(rest(Duration::from_nanos(ns), interrupts)).await;
    }
}

async fn run_final_queries<C: Client>(
    mut queries: FinalQueries,
    (start, nemesis): (&StartQuery, &NemesisThread),
    (driver, scheduler): (&mut Driver<C>, &mut Scheduler),
    (clock, interrupts): (RunClock, &Interrupts),
    progress: &mut Progress,
) {
    let mut shown = None;
    while let Some((pause, query)) = queries.next() {
        driver.wait_for(rest(pause, interrupts)).await;
        if let Some(wait) = queries.waits_for.filter(|it| shown.replace(*it) != Some(*it)) {
            progress.phase(wait, clock.now_ns());
        }
        let mut observe =
            |recorder: &Recorder, now_ns| progress.tick(now_ns, None, recorder.counts());
        let results = await_results(start(query), driver, (clock, interrupts), &mut observe);
        let Some(results) = results.await else { return };
        match queries.observe(&results, clock.now_ns(), &mut driver.recorder) {
            Some(RedeliveryTrigger::RestartWorkers) => nemesis.replace_workers(),
            Some(RedeliveryTrigger::Load(length)) if scheduler.resume_main(length) => {
                driver.run(scheduler, observe).await;
                queries.update_submissions(driver.history());
            }
            _ => {}
        }
    }
}

/// Nothing if the run is interrupted.
async fn await_results<C: Client>(
    running: std::sync::mpsc::Receiver<Vec<CommandResult>>,
    driver: &mut Driver<C>,
    (clock, interrupts): (RunClock, &Interrupts),
    mut observe: impl FnMut(&Recorder, u64),
) -> Option<Vec<CommandResult>> {
    loop {
        observe(&driver.recorder, clock.now_ns());
        match running.try_recv() {
            _ if interrupts.interrupted() => return None,
            Err(TryRecvError::Empty) => {
                driver.wait_for(rest(Duration::from_millis(10), interrupts)).await;
            }
            results => return Some(results.unwrap_or_default()),
        }
    }
}

/// Runs clients on the calling thread.
pub fn event_loop() -> Result<tokio::runtime::Runtime, Failure> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime
        .map_err(|error| Failure::SetUp(format!("cannot create the driver's event loop: {error}")))
}

/// Waits, unless the user wants the run to end.
async fn rest(length: Duration, interrupts: &Interrupts) {
    let mut stop = interrupts.stop();
    tokio::select! {
        () = tokio::time::sleep(length) => {}
        _ = stop.wait_for(|stop| *stop) => {}
    }
}
