//! The nemesis thread: follows the plan on the real clock, and reports to the driver.
//!
//! Primitives of an environment block for a few milliseconds (a probe round, a wait for a death),
//! which must not delay clients: so they run here. Orders come in through a channel, reports go out
//! through another; the history stays the driver's.

use super::driver::NemesisReport;
use super::interrupt::Interrupts;
use super::phase_driver::Overtime;
use crate::verdict::node_logs;
use checkers_core::history::fault_facts::Delay;
use checkers_core::history::notes::{FaultNote, FaultStep, Note};
use checkers_core::service::AuditStep;
use nemesis::engine::{self, ClusterStatus, Engine, Happened, ServiceReport, WorkerActivity};
use nemesis::scenario::Scenario;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, mpsc};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};
use targets_core::connections::Call;
use targets_core::environment::FaultFacts;
use targets_core::environment::{Environment, EnvironmentError};
use targets_core::inspection::Evaluation;

use tokio::sync::oneshot;

/// The plan and the nodes are looked at this often, unless the engine is idle.
const POLL: Duration = Duration::from_millis(3);

/// How often a thread that waits for news, which unpark it, looks for nodes that have exited.
pub(crate) const EXIT_POLL: Duration = Duration::from_millis(30);

/// The last output of so many deaths is awaited: a node that cannot start dies ten times a second.
const DEATHS_AWAITED_MAX: u32 = 20;

/// How long the last output of a dead node is given to reach its log.
const LOG_DELAY: Duration = Duration::from_millis(50);

/// A fault whose end the environment delays by more than this is reported as late.
const SLOW_UNDO: Duration = Duration::from_secs(2);

/// What the driver wants.
enum Order {
    SyncDisks(oneshot::Sender<Result<(), EnvironmentError>>),
    /// The main phase begins.
    Start(Instant),
    NoteStop,
    ResumeRequests,
    /// Undo everything and say whether that worked.
    Heal(oneshot::Sender<bool>),
    /// Take these steps, and say how that went.
    Steps(Scenario, oneshot::Sender<(Result<(), String>, ClusterStatus)>),
    Evaluations(oneshot::Sender<Records>),
    ReplaceWorkers,
    RestartCallCount(oneshot::Sender<()>),
    WorkerActivity(oneshot::Sender<WorkerActivity>),
    Calls(oneshot::Sender<Option<Vec<Call>>>),
}

/// What the engine has gathered for the history, beside its notes.
type Records = (Vec<Evaluation>, Vec<AuditStep>, Option<Vec<Call>>);

/// What the driver and the nemesis tell each other all the time.
#[derive(Debug, Default)]
struct Signals {
    is_ended: AtomicBool,
    is_near_fault: AtomicBool,
    has_untried_faults: AtomicBool,
    awaits_service: AtomicBool,
    has_unfinished_step: AtomicBool,
    is_quiet: AtomicBool,
    service: Mutex<Option<ServiceReport>>,
}

/// The driver's end of the nemesis thread.
#[derive(Debug)]
pub struct NemesisThread {
    orders: mpsc::Sender<Order>,
    thread: JoinHandle<Box<dyn Environment>>,
    signals: Arc<Signals>,
}

impl NemesisThread {
    /// Starts the thread. Nothing goes wrong before [`NemesisThread::start`].
    /// A death is reported with the end of the node's log in `logs`, and a breach of the engine's
    /// limits aborts the run.
    pub(crate) fn spawn<E: Environment + 'static>(
        engine: Engine<E>,
        report: impl Fn(NemesisReport) + Send + 'static,
        logs: Option<PathBuf>,
        interrupts: Option<Interrupts>,
    ) -> std::io::Result<Self> {
        let (orders, inbox) = mpsc::channel();
        let signals = Arc::new(Signals::default());
        let shared = Arc::clone(&signals);
        let thread = std::thread::Builder::new().name("nemesis".into()).spawn(
            move || -> Box<dyn Environment> {
                Box::new(follow(
                    engine,
                    &inbox,
                    &report,
                    logs.as_deref(),
                    interrupts.as_ref(),
                    &shared,
                ))
            },
        )?;
        Ok(Self { orders, thread, signals })
    }

    /// Whether a scenario has ended the main phase.
    pub(super) fn is_ended(&self) -> bool {
        self.signals.is_ended.load(Ordering::Relaxed)
    }

    /// See [`Engine::is_near_fault`].
    pub(super) fn is_near_fault(&self) -> bool {
        self.signals.is_near_fault.load(Ordering::Relaxed)
    }

    pub(super) fn needs_overtime(&self, overtime: Overtime) -> bool {
        let signal = match overtime {
            Overtime::UnfinishedStep => &self.signals.has_unfinished_step,
            Overtime::UntriedFaults => &self.signals.has_untried_faults,
        };
        signal.load(Ordering::Relaxed)
    }

    /// See [`Engine::awaits_service`].
    pub(super) fn awaits_service(&self) -> bool {
        self.signals.awaits_service.load(Ordering::Relaxed)
    }

    /// See [`Engine::is_quiet`].
    pub(super) fn is_quiet(&self) -> bool {
        self.signals.is_quiet.load(Ordering::Relaxed)
    }

    pub(super) fn report_service(&self, report: ServiceReport) {
        let previous = self.signals.service.lock().replace(report);
        if previous.is_none_or(|it| it.served_ms != report.served_ms) {
            self.thread.thread().unpark();
        }
    }

    pub(super) async fn sync_disks(&self) -> Result<(), EnvironmentError> {
        // A thread that is gone has panicked; joining it says so.
        self.ask(Order::SyncDisks).await.unwrap_or(Ok(()))
    }

    /// The main phase begins now.
    pub fn start(&self) {
        // A thread that is gone has panicked; joining it says so.
        let _ = self.orders.send(Order::Start(Instant::now()));
        self.thread.thread().unpark();
    }

    /// See [`Engine::note_stop`].
    pub(super) fn note_stop(&self) {
        let _ = self.orders.send(Order::NoteStop);
    }

    /// See [`Engine::resume_requests`].
    pub(super) fn resume_requests(&self) {
        let _ = self.orders.send(Order::ResumeRequests);
    }

    /// See [`Engine::replace_workers`].
    pub(super) fn replace_workers(&self) {
        let _ = self.orders.send(Order::ReplaceWorkers);
    }

    pub(super) async fn take_worker_activity(&self) -> WorkerActivity {
        self.ask(Order::WorkerActivity).await.unwrap_or_default()
    }

    /// Undoes every fault; true if nothing of them can be left behind.
    pub async fn heal(&self) -> bool {
        self.ask(Order::Heal).await.unwrap_or(false)
    }

    /// See [`Engine::request`].
    pub(crate) async fn take_steps(&self, steps: Scenario) -> (Result<(), String>, ClusterStatus) {
        let taken = self.ask(|answer| Order::Steps(steps, answer)).await;
        taken.unwrap_or_else(|| (Err("the run has ended".to_owned()), ClusterStatus::default()))
    }

    /// See [`Engine::take_evaluations`], [`Engine::take_audits`] and [`Engine::take_calls`].
    pub(super) async fn take_evaluations(&self) -> Records {
        self.ask(Order::Evaluations).await.unwrap_or_default()
    }

    pub(super) async fn restart_call_count(&self) {
        self.ask(Order::RestartCallCount).await;
    }

    /// Ends the count of calls before the main phase ends, and returns them.
    pub(super) async fn take_calls(&self) -> Option<Vec<Call>> {
        self.ask(Order::Calls).await.flatten()
    }

    async fn ask<T>(&self, order: impl FnOnce(oneshot::Sender<T>) -> Order) -> Option<T> {
        let (sender, answer) = oneshot::channel();
        let _ = self.orders.send(order(sender));
        self.thread.thread().unpark();
        answer.await.ok()
    }

    /// Ends the thread and gives the environment back, or nothing if the thread panicked.
    pub fn join(self) -> Option<Box<dyn Environment>> {
        drop(self.orders);
        self.thread.thread().unpark();
        self.thread.join().ok()
    }
}

/// A heal that is going on.
struct Heal {
    answer: oneshot::Sender<bool>,
    failed: bool,
}

fn follow<E: Environment>(
    mut engine: Engine<E>,
    orders: &mpsc::Receiver<Order>,
    report: &dyn Fn(NemesisReport),
    logs: Option<&Path>,
    interrupts: Option<&Interrupts>,
    signals: &Signals,
) -> E {
    let (mut deaths, mut leader) = (0, None);
    let mut crash_logs = node_logs::CrashLogs::default();
    let mut main_start: Option<Instant> = None;
    let mut heal: Option<Heal> = None;
    let mut is_abandoned = false;
    let (mut requests, mut last_request) = (BTreeMap::new(), 0);
    let mut blocked = [Duration::ZERO; 2];
    loop {
        let idle = match main_start {
            Some(start) => engine.idle_until().saturating_sub(start.elapsed()),
            None => EXIT_POLL,
        };
        // Orders and the news of nodes end the wait.
        std::thread::park_timeout(idle.clamp(POLL, EXIT_POLL));
        match orders.try_recv() {
            Ok(Order::SyncDisks(answer)) => {
                let _ = answer.send(super::disks::sync_all(engine.environment_mut()));
            }
            Ok(Order::Start(at)) => main_start = Some(at),
            Ok(Order::NoteStop) => engine.note_stop(),
            Ok(Order::ResumeRequests) => engine.resume_requests(),
            Ok(Order::Heal(answer)) => {
                main_start.get_or_insert_with(Instant::now);
                engine.begin_heal();
                heal = Some(Heal { answer, failed: false });
            }
            Ok(Order::Steps(steps, answer)) => {
                last_request += 1;
                engine.request(last_request, steps);
                requests.insert(last_request, answer);
            }
            Ok(Order::Evaluations(answer)) => {
                drop(answer.send((
                    engine.take_evaluations(),
                    engine.take_audits(),
                    engine.take_calls(),
                )));
            }
            Ok(Order::RestartCallCount(answer)) => {
                engine.restart_counting_calls();
                let _ = answer.send(());
            }
            Ok(Order::Calls(answer)) => {
                engine.end_counting_calls();
                let _ = answer.send(engine.take_calls());
            }
            Ok(Order::ReplaceWorkers) => engine.replace_workers(),
            Ok(Order::WorkerActivity(answer)) => drop(answer.send(engine.take_worker_activity())),
            Err(mpsc::TryRecvError::Empty) => {}
            // The driver has failed, as when a generator panics. Its faults must not outlive it.
            Err(mpsc::TryRecvError::Disconnected)
                if main_start.is_some() && heal.is_none() && !engine.is_healed() =>
            {
                if !std::mem::replace(&mut is_abandoned, true) {
                    engine.begin_heal();
                }
            }
            Err(mpsc::TryRecvError::Disconnected) => return engine.into_environment(),
        }
        // After the main phase too: nodes go on having news.
        let Some(start) = main_start else {
            continue;
        };
        if let Some(report) = *signals.service.lock() {
            engine.report_service(report);
        }
        let polled = Instant::now();
        let reported = engine.poll(polled - start);
        blocked = [blocked[1], polled.elapsed()];
        signals.is_near_fault.store(engine.is_near_fault(), Ordering::Relaxed);
        for mut happened in reported {
            mark_late_end(&mut happened, blocked);
            // The leader of a user's system is confirmed several times a second.
            if let Happened::Leader { node, term } = happened
                && leader.replace((node, term)) == Some((node, term))
            {
                continue;
            }
            if let (Happened::Died { node, death }, Some(logs)) = (&mut happened, logs) {
                deaths += 1;
                if deaths <= DEATHS_AWAITED_MAX || engine.restarts_crashed() {
                    std::thread::sleep(LOG_DELAY);
                }
                death.log = match engine.restarts_crashed() {
                    true => crash_logs.read(logs, *node),
                    false => node_logs::last_lines(logs, *node),
                };
            }
            if let Some(heal) = &mut heal {
                heal.failed |= may_remain(&happened);
            }
            report(translate(happened));
        }
        for (number, result) in engine.take_finished_requests() {
            let _ = requests.remove(&number).map(|answer| answer.send((result, engine.status())));
        }
        for (signal, overtime) in [
            (&signals.has_unfinished_step, Overtime::UnfinishedStep),
            (&signals.has_untried_faults, Overtime::UntriedFaults),
        ] {
            signal.store(overtime.is_needed_by(&engine), Ordering::Relaxed);
        }
        signals.awaits_service.store(engine.awaits_service(), Ordering::Relaxed);
        signals.is_quiet.store(engine.is_quiet(), Ordering::Relaxed);
        signals.is_ended.store(engine.is_ended(), Ordering::Relaxed);
        if let (Some(interrupts), Some(why)) = (interrupts, engine.breach()) {
            interrupts.abort(&why);
        }
        if engine.is_healed()
            && let Some(Heal { answer, failed }) = heal.take()
        {
            let _ = answer.send(!failed);
        }
    }
}

/// The engine has no clock, so it cannot see how long the previous poll and this one have blocked.
fn mark_late_end(happened: &mut Happened, [before, now]: [Duration; 2]) {
    if let Happened::Fault { step: engine::Step::Healed, seen, .. } = happened
        && before + now > SLOW_UNDO
    {
        let late_ms = Some((before + now).as_millis() as u64);
        let waited_for = Some(if before > now { Delay::EarlierStep } else { Delay::Undo });
        FaultFacts { late_ms, waited_for, ..FaultFacts::default() }.add_to(seen);
    }
}

/// Whether something of a fault may be left behind. Links are not: what they do ends with whoever
/// does it, and the ledger knows of those that would outlive the run. On a machine that is busy
/// enough nobody sees in time that a link is healed.
fn may_remain(what: &Happened) -> bool {
    let Happened::Fault { step: engine::Step::HealFailed, seen, .. } = what else { return false };
    let all_serve = FaultFacts::of(seen).not_serving.is_some_and(|nodes| nodes.is_empty());
    !all_serve || seen["links"].is_null()
}

/// What the nemesis saw, as the history says it.
pub fn translate(happened: Happened) -> NemesisReport {
    match happened {
        Happened::Fault { id, name, step, text, seen } => {
            let step = match step {
                engine::Step::Asked => FaultStep::Asked,
                engine::Step::Installed => FaultStep::Installed,
                engine::Step::Skipped => FaultStep::Skipped,
                engine::Step::Indeterminate => FaultStep::Indeterminate,
                engine::Step::Healed => FaultStep::Healed,
                engine::Step::HealFailed => FaultStep::HealFailed,
            };
            let mut note = FaultNote { id, fault: name, step, text, seen };
            FaultFacts { reason: note.reason(), ..FaultFacts::default() }.add_to(&mut note.seen);
            NemesisReport { note: Note::Fault(note), leader: None }
        }
        Happened::Leader { node, term } => NemesisReport {
            note: Note::Leader { node: node.to_string(), term },
            leader: Some(node),
        },
        Happened::Died { node, death } => {
            NemesisReport { note: Note::Died { node: node.to_string(), death }, leader: None }
        }
        Happened::Status { node, status } => {
            NemesisReport { note: Note::Status { node: node.to_string(), status }, leader: None }
        }
        Happened::Reached { node, place } => {
            NemesisReport { note: Note::Reached { node: node.to_string(), place }, leader: None }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Duration, mark_late_end, may_remain};
    use nemesis::engine::{Happened, Step};
    use serde_json::{Value, json};

    fn ended(step: Step, seen: Value) -> Happened {
        Happened::Fault { id: 1, name: "slow-node".into(), step, text: String::new(), seen }
    }

    #[test]
    fn a_fault_that_ends_late_says_why() {
        for (seconds, seen) in [
            ([0, 1], Value::Null),
            ([5, 0], json!({ "late_ms": 5000, "waited_for": "an earlier step" })),
            ([0, 3], json!({ "late_ms": 3000, "waited_for": "its undo" })),
        ] {
            let mut healed = ended(Step::Healed, Value::Null);
            mark_late_end(&mut healed, seconds.map(Duration::from_secs));
            assert_eq!(healed, ended(Step::Healed, seen));
        }
    }

    #[test]
    fn only_what_outlives_the_run_may_remain() {
        let links = json!({ "silent_links": 3 });
        let of = |links: &Value, nodes: &[&str]| json!({ "links": links, "not_serving": nodes });
        assert!(!may_remain(&ended(Step::HealFailed, of(&links, &[]))));
        assert!(may_remain(&ended(Step::HealFailed, of(&links, &["n2"]))));
        assert!(may_remain(&ended(Step::HealFailed, of(&Value::Null, &[]))));
        assert!(!may_remain(&ended(Step::Healed, of(&Value::Null, &[]))));
    }
}
