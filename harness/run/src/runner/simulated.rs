//! The second driver: the same scheduler, the same faults and the same recorder, stepped in virtual
//! time.
//!
//! ```text
//!   scheduler --Invoke--> World --Completed--> scheduler, recorder
//!   plan -----> Engine ---primitives--> World --News--> Engine --Happened--> recorder
//! ```
//!
//! The phases are those of [`super`], in the same order. Nothing waits for anything real: time
//! jumps to whatever happens next. Run time is zero when the main phase begins, and the world has
//! lived for a moment by then: its nodes had to start and elect a leader.

use super::branches::Branches;
use super::crash_states::SimulatedNodes;
use super::driver::NemesisReport;
use super::first_queries::FirstQueries;
use super::nemesis_thread::translate;
use super::phase_driver::{Overtime, PhaseDriver};
use super::phases::run_phases;
use super::recorder::Recorder;
use super::retries::Retries;
use super::scheduler::{NextStep, Scheduler};
use super::servers::{SimulatedCommands, server_options};
use super::service_watch::ServiceWatch;
use super::{Recorded, disks};
use crate::verdict::node_logs;
use crate::verdict::watch::Watch;
use checkers_core::history::Op;
use checkers_core::history::notes::{FaultStep, Note};
use checkers_core::history::trace::Trace;
use futures_util::FutureExt;
use harness_case::TestCase;
use harness_config::exit::Failure;
use harness_config::terminal::progress::Progress;
use harness_config::terminal::screen::harmless_lines;
use harness_store::RunDir;
use nemesis::engine::{Engine, EngineOptions, Happened, WorkerActivity};
use nemesis::ledger::Ledger;
use nemesis::scenario::Scenario;
use std::cell::OnceCell;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::mpsc::TryRecvError;
use std::time::Duration;
use targets_core::environment::EnvironmentError;
use targets_core::environment::{NodeEvent, NodeNews};
use targets_core::events::EventHub;
use targets_core::inspection::{CommandResult, Query};
use targets_core::links::NodeId;
use targets_core::protocol;
use targets_core::sim::{Advanced, Calm, Completion, ProgramOutput, Simulation};
use targets_core::sys::with_block_cache;
use targets_core::system::SimulationSpec;

const MS: u64 = 1_000_000;

/// How long the nodes may take to serve and to elect somebody before the run begins regardless.
const LEADER_WITHIN_NS: u64 = 10_000 * MS;

/// How long a server may take to be ready after a restart, as on real nodes.
const SERVING_WITHIN: Duration = Duration::from_secs(20);

/// What a simulated run leaves.
#[derive(Debug)]
pub struct Simulated {
    /// What every run leaves.
    pub recorded: Recorded,
    /// What went on inside, if that was asked for.
    pub trace: Option<Trace>,
    /// How often each place of the protocol was reached, in order of names.
    pub places: Vec<(String, u64)>,
    /// How much virtual time went by.
    pub simulated_ns: u64,
}

/// Plays a case on the calling thread. `stop` is asked now and then and ends the run early;
/// `trace_ns` is the window that a trace is kept of.
pub fn play(
    case: &TestCase,
    recorder: Recorder,
    trace_ns: Option<(u64, u64)>,
    stop: &dyn Fn() -> bool,
    progress: &mut Progress,
) -> Result<Simulated, Failure> {
    let inspection = Inspection { trace_ns, ..Inspection::default() };
    play_with_programs(case, recorder, &inspection, stop, progress).map(|(simulated, _)| simulated)
}

/// What is wanted of a simulated run beside its history.
#[derive(Default)]
pub struct Inspection<'a> {
    /// The window that a trace is kept of.
    pub trace_ns: Option<(u64, u64)>,
    /// The run's time at which everything stops as it is.
    pub until_ns: Option<u64>,
    /// Where crash states and their images are stored.
    pub run: Option<&'a RunDir>,
    /// Gets the events of the nodes, if they were watched.
    pub events: Option<&'a OnceCell<Arc<EventHub>>>,
    /// Gets the world at the end of the run, if that holds external programs.
    pub last_look: Option<&'a LastLook<'a>>,
}

/// Sees a world whose nodes are still there, and what they have written.
pub(crate) type LastLook<'a> = dyn Fn(&mut dyn Simulation, &Programs) -> Result<(), Failure> + 'a;

/// What external programs leave of a simulated run.
#[derive(Debug)]
pub struct Programs {
    pub(crate) output: ProgramOutput,
    /// The world's time when the run began.
    pub(crate) start_ns: u64,
    /// The length of the history, to which checks may add notes afterwards.
    pub(crate) history_length: usize,
    /// Whether the run has reached [`Inspection::until_ns`].
    pub(crate) has_halted: bool,
    pub(crate) markers: Option<checkers_core::value_path::trace::Trace>,
}

impl Programs {
    /// How the run has differed from one on real nodes.
    pub fn differences(&self) -> String {
        let refusals = Vec::from_iter(self.output.refusals.iter().map(String::as_str)).join(", ");
        let refusals = (!refusals.is_empty()).then(|| format!("\nrefused or ignored: {refusals}"));
        format!(
            "simulated nodes get no shell variable but PATH and HOME; see `environment`{}",
            refusals.unwrap_or_default()
        )
    }
}

/// As [`play`], with what the nodes leave if they are external programs.
pub fn play_with_programs(
    case: &TestCase,
    recorder: Recorder,
    inspection: &Inspection<'_>,
    stop: &dyn Fn() -> bool,
    progress: &mut Progress,
) -> Result<(Simulated, Option<Programs>), Failure> {
    with_block_cache(|| simulate(case, recorder, inspection, stop, progress))
}

fn simulate(
    case: &TestCase,
    recorder: Recorder,
    inspection: &Inspection<'_>,
    stop: &dyn Fn() -> bool,
    progress: &mut Progress,
) -> Result<(Simulated, Option<Programs>), Failure> {
    let args = &case.spec;
    let calm = Calm { link_delay_us: args.link_delay, sync_us: args.sync_delay, ..Calm::default() };
    let spec = SimulationSpec {
        nodes: args.nodes,
        clients: args.clients,
        interface: case.workload.interface,
        config: case.config.clone(),
        seed: case.seed,
        calm,
        op_timeout: args.op_timeout,
    };
    let world = case.target.system.simulate(spec);
    let is_program = case.target.system.is_a_program();
    let failure = if is_program { Failure::SetUp } else { Failure::Internal };
    let mut world = world.map_err(|error| failure(error.to_string()))?;
    if is_program {
        disks::configure(case, inspection.run, &mut world)?;
    } else if case.watches_events() {
        world.watch_events();
    }
    if args.mark_values {
        world.trace_packets();
    }
    if case.roster().counts_calls {
        case.roster().observe_calls(&mut world);
    }
    let (news, commands) = match world.servers() {
        Some(servers) => {
            progress.phase("set-up", 0);
            servers.set_up(server_options(case), stop);
            let file = case.description().map(|config| config.description.clone());
            (
                Vec::new(),
                file.map(|file| SimulatedCommands {
                    file,
                    start: servers.fault_commands(),
                    queries: servers.queries(),
                }),
            )
        }
        None => (bring_up(&mut *world, case.target.elects)?, None),
    };
    let start_ns = world.now_ns();
    let stream = case.seed.stream("nemesis engine");
    let ledger = Ledger::in_memory();
    let calm_delay = Duration::from_micros(args.link_delay.1.into());
    let mut options = EngineOptions { calm_delay, ..EngineOptions::default() };
    if is_program {
        options.serving_deadline = SERVING_WITHIN;
    }
    let mut engine = Engine::new(world, case.plan.clone(), ledger, stream, options)
        .map_err(|error| Failure::Internal(error.to_string()))?;
    engine.follow(case.initial_scenarios()?, case.roster(), commands.map(|it| Box::new(it) as _));
    engine.hear(news);
    let scheduler = Scheduler::for_case(case)?;
    let mut stage = Stage {
        wake_ms: engine.wake_ms(),
        engine,
        main_ns: u64::MAX,

        scheduler,
        recorder: recorder.watched(match is_program {
            true => Watch::with_crashes(case, &case.plan),
            false => Watch::for_case(case),
        }),
        until_ns: u64::MAX,
        crash_logs: node_logs::CrashLogs::default(),
        idle_rate: args.idle_rate,
        leader: None,
        start_ns,
        running: vec![None; args.clients as usize],
        retries: Retries::of(case),
        paused: BTreeSet::new(),
        case,
        inspection,
        service: ServiceWatch::new(case),
        overtime: None,
        branches: Branches::of(case)?,
        healed: true,
        // A turn of a protocol takes microseconds, and one of a program far longer.
        turns_between_looks: if is_program { 1 } else { 1024 },
        stop,
        progress,
    };
    let phases = run_phases(case, &mut stage, FirstQueries::new(case, true, false));
    let final_reads = phases.now_or_never().expect("nothing waits for real time");
    let (start_ns, has_halted) = (stage.start_ns, stage.is_halted());
    let (mut simulated, mut world) = stage.finish(final_reads);
    if let (Some(wanted), Some(hub)) = (inspection.events, world.events()) {
        wanted.get_or_init(|| hub);
    }
    let mut markers = crate::value_paths::collect_trace(case, &mut world, start_ns, u64::MAX);
    if final_reads && args.crash_states.is_some() {
        let (mut node, recorded) =
            (SimulatedNodes { world: &mut world, start_ns }, &mut simulated.recorded);
        disks::check_crash_states(
            case,
            inspection.run,
            recorded,
            &mut markers,
            &mut node,
            stop,
            progress,
        )?;
    }
    simulated.trace = world.take_trace().map(|trace| since_start(trace, start_ns));
    let Some(output) = world.take_program_output() else { return Ok((simulated, None)) };
    let history_length = simulated.recorded.history.len();
    let programs = Programs { output, start_ns, history_length, has_halted, markers };
    let mut failure = programs.output.failure.clone();
    if let Some(last_look) = inspection.last_look {
        inspection
            .run
            .filter(|_| failure.is_none())
            .map_or(Ok(()), |run| disks::store_power_failures(case, run, &mut world))?;
        last_look(&mut *world, &programs)?;
        failure = failure.or(world.take_program_output().and_then(|output| output.failure));
    }
    match failure {
        Some(why) => {
            let logs = inspection.run.map(|run| format!("\nlogs: {}", run.file("nodes").display()));
            let text = format!("{why}\n{}{}", programs.differences(), logs.unwrap_or_default());
            Err(Failure::SetUp(harmless_lines(&text)))
        }
        None => Ok((simulated, Some(programs))),
    }
}

/// Starts every node and waits until all serve and, where they elect, one leads, as real clusters
/// are waited for. A cluster with a planted bug may never get there; that is for the run to show.
fn bring_up(world: &mut dyn Simulation, elects: bool) -> Result<Vec<NodeNews>, Failure> {
    for node in (0..world.nodes()).map(NodeId) {
        world.start(node).map_err(|error| Failure::Internal(error.to_string()))?;
    }
    let mut serving = vec![false; usize::from(world.nodes())];
    let (mut leading, mut heard) = (!elects, Vec::new());
    while !(leading && serving.iter().all(|serves| *serves)) {
        if world.advance(LEADER_WITHIN_NS) == Advanced::Time {
            break;
        }
        for news in world.news() {
            match &news.what {
                NodeEvent::Serving => serving[usize::from(news.node.0)] = true,
                NodeEvent::Note(protocol::Note::Leading { .. }) => leading = true,
                _ => {}
            }
            heard.push(news);
        }
    }
    Ok(heard)
}

/// A run in progress.
struct Stage<'a> {
    case: &'a TestCase,
    inspection: &'a Inspection<'a>,
    engine: Engine<Box<dyn Simulation>>,
    /// When the engine wants to be polled. That changes far less often than it is needed.
    wake_ms: Option<u64>,
    scheduler: Scheduler,
    recorder: Recorder,
    /// The world's time when the run began.
    start_ns: u64,
    /// The run's time when the main phase began, by which faults are planned.
    main_ns: u64,

    /// By thread: what it is doing, and whom it asked first.
    running: Vec<Option<(Op, NodeId)>>,
    retries: Retries,
    /// When each thread that pauses before a retry sends it.
    paused: BTreeSet<(u64, u32)>,
    service: ServiceWatch,
    /// Why the main phase goes on after its time.
    overtime: Option<Overtime>,
    branches: Branches,
    healed: bool,
    /// The run's time at which everything stops as it is.
    until_ns: u64,
    crash_logs: node_logs::CrashLogs,
    idle_rate: Option<u32>,
    /// The leader of programs, which is confirmed with every probe, and its term.
    leader: Option<(NodeId, u64)>,
    /// How often the user and the progress line are looked at; a power of two.
    turns_between_looks: u32,
    stop: &'a dyn Fn() -> bool,
    progress: &'a mut Progress,
}

impl PhaseDriver for Stage<'_> {
    fn now_ns(&self) -> u64 {
        self.engine.environment().now_ns() - self.start_ns
    }

    fn parts(&mut self) -> (&mut Scheduler, &mut Recorder) {
        (&mut self.scheduler, &mut self.recorder)
    }

    fn is_stopped(&self) -> bool {
        (self.stop)() || self.engine.environment().has_failed() || self.is_halted()
    }

    fn show_progress(&mut self, activity: &'static str) {
        self.progress.phase(activity, self.now_ns());
    }

    async fn operate(&mut self) {
        self.run_clients(None);
    }

    async fn wait(&mut self, length: Duration) {
        let until_ns = self.now_ns() + length.as_nanos() as u64;
        while self.now_ns() < until_ns && !self.is_stopped() {
            self.advance(until_ns);
        }
    }

    async fn query(&mut self, query: Query) -> Option<Vec<CommandResult>> {
        let running = self.engine.environment_mut().servers()?.queries()?(query);
        loop {
            match running.try_recv() {
                _ if self.is_stopped() => return None,
                Err(TryRecvError::Empty) => self.advance(self.now_ns() + 100 * MS),
                results => return Some(results.unwrap_or_default()),
            }
        }
    }

    fn end_baseline(&mut self) {
        if self.recorder.history().is_empty() {
            self.start_ns += self.now_ns();
        }
        self.main_ns = self.now_ns();
        self.until_ns = self.inspection.until_ns.unwrap_or(u64::MAX);
        if let Some((from_ns, to_ns)) = self.inspection.trace_ns {
            let window_ns = (self.start_ns + from_ns, self.start_ns.saturating_add(to_ns));
            self.engine.environment_mut().keep_trace(window_ns);
        }
    }

    async fn sync_disks(&mut self) -> Result<(), EnvironmentError> {
        disks::sync_all(self.engine.environment_mut())
    }

    async fn start_faults(&mut self, _: &FirstQueries) {
        self.poll();
    }

    async fn operate_under_faults(&mut self, overtime: Option<Overtime>) {
        self.overtime = overtime;
        self.run_clients(Some(self.case.spec.time));
    }

    fn needs_overtime(&self, overtime: Overtime) -> bool {
        overtime.is_needed_by(&self.engine)
    }

    async fn wait_for_faults(&mut self, until_ms: u64) {
        while self.now_ns() < until_ms * MS && !self.is_stopped() && !self.engine.is_ended() {
            self.advance(until_ms * MS);
        }
    }

    async fn heal(&mut self) {
        if self.is_halted() {
            return;
        }
        // A fault that could not be undone at its end has one more chance now.
        self.healed = true;
        self.branches.end_steps(&mut self.engine);
        if self.scheduler.is_stopped() {
            self.engine.note_stop();
        }
        self.engine.begin_heal();
        self.poll();
        while !self.engine.is_healed() && !self.is_halted() {
            self.advance(u64::MAX);
        }
        super::calls::record(
            self.case,
            self.engine.take_calls(),
            self.now_ns(),
            &mut self.recorder,
        );
    }

    async fn take_steps(&mut self, steps: Scenario) -> Result<(), String> {
        self.engine.resume_requests();
        self.engine.request(0, steps);
        while !self.is_stopped() {
            self.poll();
            if let Some((_, result)) = self.engine.take_finished_requests().pop() {
                return result;
            }
            self.advance(self.now_ns() + 10 * MS);
        }
        Err("the run was stopped".to_owned())
    }

    fn replace_workers(&mut self) {
        // The engine knows the time only from its last poll.
        self.poll();
        self.engine.replace_workers();
        self.poll();
    }

    fn replace_clients(&mut self, first: u32) {
        if let Some(servers) = self.engine.environment_mut().servers() {
            servers.replace_clients(first);
        }
    }

    fn take_child_errors(&mut self) -> Vec<(u64, NodeId, targets_core::child_exits::ChildExit)> {
        let (now_ns, world) = (self.now_ns(), self.engine.environment_mut());
        let now_us = ProgramOutput::unix_us(world.now_ns());
        let errors =
            world.servers().map(targets_core::sim::SimulatedServers::take_permanent_errors);
        errors
            .into_iter()
            .flatten()
            .map(|(node, exit)| (exit.time_in_run_ns(now_ns, now_us), node, exit))
            .collect()
    }

    async fn take_worker_activity(&mut self) -> WorkerActivity {
        self.engine.take_worker_activity()
    }
}

impl Stage<'_> {
    fn is_halted(&self) -> bool {
        self.until_ns < u64::MAX && self.now_ns() >= self.until_ns
    }

    /// Lets clients work until the scheduler has nothing more for them.
    fn run_clients(&mut self, length: Option<Duration>) {
        for turn in 0_u32.. {
            if turn & (self.turns_between_looks - 1) == 0 {
                if self.is_halted() {
                    return;
                }
                if self.is_stopped() {
                    self.scheduler.stop();
                }
                self.progress.tick(self.now_ns(), length, self.recorder.counts());
            }
            if self.recorder.is_over() {
                self.scheduler.stop();
            }
            let now_ns = self.now_ns();
            self.scheduler.throttle(
                self.idle_rate.filter(|_| length.is_some() && !self.engine.is_near_fault()),
            );
            if self.engine.is_quiet() {
                self.scheduler.pause(now_ns);
            }
            let is_ended = length.is_some()
                && (self.engine.is_ended()
                    || self.overtime.is_some_and(|it| !self.needs_overtime(it)));
            match if is_ended { self.scheduler.done() } else { self.scheduler.next(now_ns) } {
                NextStep::Done => return,
                NextStep::Invoke { thread, process, node, op } => {
                    if self.scheduler.may_retry() {
                        self.retries.begin(thread, &op, now_ns, &self.recorder);
                    }
                    if !self.scheduler.is_probing() {
                        self.recorder.invoke(now_ns, process, node, &op);
                    }
                    self.engine.environment_mut().invoke(thread, node, &op);
                    self.running[thread as usize] = Some((op, node));
                }
                NextStep::Wait { until_ns } => self.advance(until_ns.unwrap_or(u64::MAX)),
            }
        }
    }

    /// Lets time pass until something happens, at most until then.
    fn advance(&mut self, until_ns: u64) {
        let wake_ns =
            self.wake_ms.map_or(u64::MAX, |ms| self.main_ns.saturating_add(ms.saturating_mul(MS)));
        let retry_ns = self.paused.first().map_or(u64::MAX, |(due_ns, _)| *due_ns);
        let until_ns = until_ns.min(wake_ns).min(retry_ns).min(self.until_ns);
        let world_ns = self.start_ns.saturating_add(until_ns);
        match self.engine.environment_mut().advance(world_ns) {
            Advanced::Completed(completion) => self.complete(completion),
            // A poll would take the first step of a scenario.
            Advanced::News if self.main_ns == u64::MAX => {
                let news = self.engine.environment_mut().news();
                self.engine.hear(news);
            }
            Advanced::News => self.poll(),
            Advanced::Time if until_ns == wake_ns => self.poll(),
            Advanced::Time => {}
        }
        while let Some(&(due_ns, thread)) = self.paused.first()
            && due_ns <= self.now_ns()
        {
            self.paused.pop_first();
            let (op, node) = self.running[thread as usize].as_ref().expect("it has an operation");
            self.engine.environment_mut().invoke(thread, *node, op);
        }
    }

    fn complete(&mut self, completion: Completion) {
        let Completion { client, mut outcome } = completion;
        let running = self.running[client as usize].take();
        let (op, node) = running.expect("what completes was invoked");
        let now_ns = self.now_ns();
        let next = self.retries.next_node((client, node), &mut outcome, now_ns, &mut self.recorder);
        if let Some((node, pause)) = next.filter(|_| !self.scheduler.is_stopped()) {
            self.paused.insert((now_ns + pause.as_nanos() as u64, client));
            self.running[client as usize] = Some((op, node));
            return;
        }
        let process = self.scheduler.complete(now_ns, client, &op, &outcome);
        if !self.scheduler.is_probing() {
            self.recorder.complete(now_ns, process, node, &op, &outcome);
        }
    }

    /// Lets the faults act on what has happened.
    fn poll(&mut self) {
        let now_ns = self.now_ns();
        let main_ns = now_ns.saturating_sub(self.main_ns);
        if now_ns >= self.main_ns {
            self.branches.take_due(main_ns / MS, &mut self.engine);
        }
        if self.engine.awaits_service() {
            self.engine.report_service(self.service.report(self.recorder.history(), self.main_ns));
        }
        for mut happened in self.engine.poll(Duration::from_nanos(main_ns)) {
            match (&mut happened, self.engine.environment_mut().servers()) {
                (&mut Happened::Leader { node, term }, Some(_))
                    if self.leader.replace((node, term)) == Some((node, term)) =>
                {
                    continue;
                }
                (Happened::Died { node, death }, Some(servers)) => {
                    death.log = self.crash_logs.read_text(servers.log(*node), *node);
                }
                _ => {}
            }
            let NemesisReport { note, leader } = translate(happened);
            if let Note::Fault(fault) = &note {
                self.healed &= fault.step != FaultStep::HealFailed;
            }
            self.recorder.note(now_ns, &note);
            self.scheduler.routing.observe(&note);
            if leader.is_some() {
                self.scheduler.set_leader(leader);
            }
        }
        for mut evaluation in self.engine.take_evaluations() {
            evaluation.time_ns = evaluation.time_ns.saturating_add(self.main_ns);
            self.recorder.record(now_ns, &evaluation);
        }
        self.engine.take_audits().iter().for_each(|audit| self.recorder.record(now_ns, audit));
        self.wake_ms = self.branches.wake_ms(&self.engine);
    }

    fn finish(mut self, final_reads: bool) -> (Simulated, Box<dyn Simulation>) {
        self.progress.finish();
        let simulated_ns = self.engine.environment().now_ns();
        let world = self.engine.into_environment();
        let violation = self.recorder.take_violation();
        let (history, file) = self.recorder.finish();
        let interrupted = !final_reads && violation.is_none();
        let healed = self.healed;
        let recorded = Recorded { history, file, final_reads, interrupted, healed, violation };
        (Simulated { recorded, trace: None, places: world.places(), simulated_ns }, world)
    }
}

/// A trace in the run's own time.
fn since_start(mut trace: Trace, start_ns: u64) -> Trace {
    let shift = |ns: u64| ns.saturating_sub(start_ns);
    trace.window_ns = (shift(trace.window_ns.0), shift(trace.window_ns.1));
    for event in &mut trace.events {
        event.time_ns = shift(event.time_ns);
    }
    trace
}
