//! The execution of a trial on real nodes. [`RealTrial::execute`] lists its stages.

use super::events::EventsFile;
use super::victim_probes::VictimProbes;
use super::{Execution, assertions, late_notes, warnings};
use crate::cluster::{self, Cluster};
use crate::cluster_steps::ClusterSteps;
use crate::masking::HistoryMask;
use crate::runner::crash_states::RealNodes;
use crate::runner::driver::{NemesisReport, RunClock};
use crate::runner::interrupt::Interrupts;
use crate::runner::nemesis_thread::NemesisThread;
use crate::runner::recorder::Recorder;
use crate::runner::scheduler::Scheduler;
use crate::runner::session::Session;
use crate::runner::{RealRun, Recorded, disks};
use crate::test_data::FIRST_KEY;
use crate::value_paths::collect_trace;
use crate::verdict::log_search::LogSearch;
use crate::verdict::report_page::StoredContext;
use crate::verdict::watch::Watch;
use crate::{code_coverage, greeting};
use checkers_core::history::notes::Note;
use checkers_core::reason::Reason;
use checkers_core::value_path::trace::Trace;
use harness_case::TestCase;
use harness_case::backends::Site;
use harness_case::backends::guard::Guard;
use harness_config::exit::Failure;
use harness_config::terminal::activity::Activity;
use harness_config::terminal::progress::Progress;
use harness_store::RunDir;
use nemesis::engine::{Adaptation, Engine, EngineOptions};
use nemesis::fault::Need;
use nemesis::ledger::{self, Ledger, Mode};
use nemesis::registry::SLOW_CODE;
use reports::Warnings;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use targets_core::address_book::AddressBook;
use targets_core::child_exits::ChildExits;
use targets_core::client::AnyClient;
use targets_core::environment::{Environment, NodeNews};
use targets_core::events::EventHub;
use targets_core::remote_client::ClientOptions;
use targets_core::system::ClientSeat;
use targets_linux::child_watch::ChildWatch;
use targets_linux::cluster::{ClientsNetwork, Deployment, RealCluster, recording_time_ns};
use targets_system_file::assertions::Assertions;
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};

/// How long an undone fault may take to be seen undone, and a node to serve again. On an idle
/// machine both take milliseconds; on a busy one a shorter wait would call what is healed broken.
const HEALED_WITHIN: Duration = Duration::from_secs(20);

/// So many operations have to succeed between faults, or those of a quarter second at a low rate.
const WORK_MAX: u64 = 50;

/// What every stage needs.
#[derive(Clone, Copy)]
pub(super) struct RealTrial<'a> {
    pub(super) case: &'a TestCase,
    pub(super) run: &'a RunDir,
    pub(super) site: &'a Site,
    pub(super) deployment: &'a dyn Deployment,
    /// The guard rails of a cluster that outlives the run.
    pub(super) guard: Option<&'a (dyn Guard + 'static)>,
    pub(super) interrupts: &'a Interrupts,
}

/// The ways into a cluster that remain while the nemesis owns its environment.
struct Access {
    network: ClientsNetwork,
    /// Where the nodes are now, since they may move when they restart.
    nodes: AddressBook,
    /// The same for clients, who may have to go through a load balancer.
    servers: AddressBook,
    /// Where clients connect first.
    first_servers: Arc<[SocketAddr]>,
    clients_log: PathBuf,
    steps: Option<ClusterSteps>,
}

/// What watches the nodes from outside during the run.
struct Observers {
    children: Option<ChildWatch>,
    events: Option<Arc<EventHub>>,
    /// Why `slow-code` is not possible, if events are watched.
    why_not_traced: Option<String>,
    probes: Option<Arc<VictimProbes>>,
}

struct Nemesis {
    thread: NemesisThread,
    reports: UnboundedReceiver<NemesisReport>,
}

impl RealTrial<'_> {
    /// Brings the cluster up, carries the run out, and takes the cluster down. Its data stays.
    pub(super) fn execute(
        self,
        tag: &str,
        setup_warnings: &Warnings,
    ) -> Result<Execution, Failure> {
        let Self { case, run, .. } = self;
        let starting = Activity::begin(case.spec.progress, "starting the cluster");
        let recorder = self.start_recorder()?;
        let ledger = Ledger::open(&run.file("faults.jsonl")).map_err(setup_failure)?;
        let assertions = assertions::start(case, run)?;
        let log_search = LogSearch::start(run.file("nodes"), case.spec.nodes, &case.checks());
        let (mut environment, mut access, news) = self.start_cluster(tag)?;
        let mut observers = self.start_observers(&mut environment)?;
        let Nemesis { thread, reports } =
            self.start_nemesis(environment, ledger, news, &access, &observers)?;

        // From here on, a failure must not skip the teardown.
        let recorded = self.run_workload(recorder, &thread, reports, &access, &observers, starting);

        let stopping = Activity::begin(case.spec.progress, "collecting logs and cleaning up");
        let mut warnings = Warnings::default();
        let mut events = self.describe_events(&observers, setup_warnings, &mut warnings);
        let child_exits = observers.children.take().map_or_default(|watch| watch.take_exits());
        let mut environment = thread.join();
        let examined = self.examine_disks(&mut environment, recorded, &access, &mut warnings);
        warnings.warn(
            Reason::CleanupFailed,
            access.steps.take().into_iter().flat_map(|it| it.tear_down()),
        );
        events.satisfied_assertions.extend(assertions.iter().flat_map(Assertions::satisfied));
        self.store_events(&events, &observers, &mut warnings);

        let (mut recorded, markers) = examined?;
        assertions::record(assertions, run, &mut recorded);
        self.stop_cluster(environment);
        self.read_output(log_search, &child_exits, &mut recorded, &mut warnings);
        self.finish_probes(observers.probes, &mut recorded, &mut warnings);

        stopping.update("checking the history".to_owned());
        self.complete_history(&mut recorded);
        cluster::remove_configuration(case, run);
        Ok(Execution { recorded, warnings, markers, programs: None })
    }

    fn start_recorder(self) -> Result<Recorder, Failure> {
        let recorder = Recorder::new(super::create_history(self.run)?, self.case.spec.nodes);
        let watch = Watch::with_crashes(self.case, &self.case.plan);
        Ok(recorder.masked(HistoryMask::of(self.case)).watched(watch))
    }

    /// Whether nodes need disks that can fail, or clocks that can skew. Both slow them down.
    fn needs(self, need: Need) -> bool {
        let spec = &self.case.spec;
        let watches_files = spec.events || spec.mark_values || spec.crash_states.is_some();
        self.case.plan.iter().any(|planned| planned.does.needs().contains(&need))
            || self.case.scenarios().iter().any(|scenario| scenario.needs(need))
            // A command may ask for any step.
            || self.case.is_exec()
            || need == Need::Disk && watches_files
    }

    /// Also returns what the nodes have said while they started.
    fn start_cluster(self, tag: &str) -> Result<(RealCluster, Access, Vec<NodeNews>), Failure> {
        let interrupted = || self.interrupts.interrupted();
        let needs = |need| self.needs(need);
        let (Cluster { environment, addresses, network, news }, steps) =
            cluster::start(self.case, self.run, self.deployment, tag, &needs, &interrupted)?;
        let nodes = environment.address_book();
        let balanced = self.guard.and_then(Guard::balanced_addresses);
        let access = Access {
            network,
            servers: balanced.clone().map_or_else(|| nodes.clone(), Into::into),
            nodes,
            first_servers: balanced.unwrap_or(addresses),
            clients_log: self.run.file("clients.log"),
            steps,
        };
        Ok((environment, access, news))
    }

    fn start_observers(self, environment: &mut RealCluster) -> Result<Observers, Failure> {
        let children = cluster::watch_children(self.case, environment)?;
        let events = environment.events();
        let why_not_traced = events.as_ref().and_then(|_| environment.check_code(None).err());
        let log = self.run.file("clients.log");
        let probes = VictimProbes::new(self.case, self.guard, self.deployment, environment, log);
        Ok(Observers {
            children,
            events,
            why_not_traced: why_not_traced.map(|it| it.to_string()),
            probes,
        })
    }

    /// Hands the environment to the nemesis, which injects nothing until the main phase begins.
    fn start_nemesis(
        self,
        environment: RealCluster,
        ledger: Ledger,
        news: Vec<NodeNews>,
        access: &Access,
        observers: &Observers,
    ) -> Result<Nemesis, Failure> {
        let mut engine = self.build_engine(environment, ledger, access)?;
        engine.hear(news);
        if self.case.is_exec() {
            engine.accept_requests();
        }
        // The times of scripted operations fit the plan as it is.
        if self.case.operations.is_none() {
            engine.adapt(adaptation(self.case, self.site));
        }

        let (sender, reports) = unbounded_channel();
        let probes = observers.probes.clone();
        let fault_marker =
            self.case.spec.coverage.then(|| self.run.file(code_coverage::FAULT_MARKER));
        let report = move |report: NemesisReport| {
            if let Some(probes) = &probes {
                probes.observe(&report.note);
            }
            if let (Some(marker), Note::Fault(_)) = (&fault_marker, &report.note) {
                // Without it, the report only takes more code for ordinary.
                let _ = std::fs::write(marker, "");
            }
            // Without a driver there is nobody to tell.
            let _ = sender.send(report);
        };
        let logs = Some(self.run.file("nodes"));
        let thread = NemesisThread::spawn(engine, report, logs, Some(self.interrupts.clone()))
            .map_err(|error| Failure::SetUp(format!("the nemesis thread cannot start: {error}")))?;
        Ok(Nemesis { thread, reports })
    }

    fn build_engine(
        self,
        environment: RealCluster,
        ledger: Ledger,
        access: &Access,
    ) -> Result<Engine<RealCluster>, Failure> {
        let Self { case, deployment, .. } = self;
        let stream = case.seed.stream("nemesis engine");
        let serving_deadline = HEALED_WITHIN + deployment.restart_delay();
        let options = EngineOptions { serving_deadline, ..EngineOptions::default() };
        let mut engine = Engine::new(environment, case.plan.clone(), ledger, stream, options)
            .map_err(setup_failure)?;

        let mut roster = case.roster();
        // The traffic of an existing service passes through the switch only during a fault.
        roster.counts_calls &= !deployment.outlives_run();
        if let Some(guard) = self.guard {
            guard.limit(&mut roster);
        }
        let scenarios =
            if case.awaits_test_body() { Vec::new() } else { case.initial_scenarios()? };
        engine.follow(scenarios, roster, access.steps.as_ref().map(ClusterSteps::command_runner));
        Ok(engine)
    }

    /// Runs all phases of the workload, or the command of `exec`. `starting` ends when they begin.
    fn run_workload(
        self,
        recorder: Recorder,
        nemesis: &NemesisThread,
        reports: UnboundedReceiver<NemesisReport>,
        access: &Access,
        observers: &Observers,
        starting: Activity,
    ) -> Result<(Recorded, RunClock), Failure> {
        let Self { case, run, site, interrupts, .. } = self;
        let may_hold_earlier_data = self.deployment.may_hold_earlier_data();
        let new_clients = || {
            let clients = access.connect(case, case.spec.clients)?;
            Ok(cluster::on_fresh_keys(clients, case.workload.interface, may_hold_earlier_data))
        };
        let network = &access.network;
        let session = case.is_exec().then(|| Session {
            case,
            site,
            run,
            book: access.nodes.clone(),
            network,
        });
        let conductor = RealRun {
            case,
            clients: if case.is_exec() {
                Vec::new()
            } else {
                new_clients().map_err(Failure::SetUp)?
            },
            scheduler: Scheduler::for_case(case)?,
            // A bundled system may recognize repeated requests by the numbers of its clients.
            new_clients: case.target.system.is_a_program().then_some(&new_clients),
            children: observers.children.clone(),
            recorder,
            reports,
            nemesis,
            interrupts,
            progress: Progress::new(case.spec.progress),
            queries: access.steps.as_ref().map(ClusterSteps::queries),
            is_fresh_cluster: !self.deployment.outlives_run(),
            may_hold_earlier_data,
            session,
        };

        let aborted = interrupts.clone();
        let _health_watch =
            self.guard.and_then(|it| it.watch_health(move |why| aborted.abort(why)));
        in_network(network, || {
            access.await_service(case, run, &|| interrupts.interrupted())?;
            drop(starting);
            let clock = RunClock::start();
            let origin_unix_us = jiff::Timestamp::now().as_microsecond();
            let first_key = if may_hold_earlier_data { *FIRST_KEY } else { 0 };
            // Without it, the report only lacks the times of log lines.
            let _ = StoredContext { origin_unix_us, first_key }.write(run);
            Ok((conductor.conduct_on(clock)?, clock))
        })
    }

    /// What a hunt learns from this run. To be called while the nodes still run.
    fn describe_events(
        self,
        observers: &Observers,
        setup_warnings: &Warnings,
        warnings: &mut Warnings,
    ) -> EventsFile {
        let mut events = EventsFile::new(setup_warnings, self.site, observers.events.as_deref());
        events.shared_socket = shared_socket(self.case, self.run);
        let note = events.shared_socket.as_deref().map(super::events::describe_shared_socket);
        warnings.note(Reason::EnvironmentLimit, note);
        if let Some(why) = &observers.why_not_traced {
            events.supported_faults.retain(|name| name != SLOW_CODE.name);
            events.unsupported_faults.insert(SLOW_CODE.name.to_owned(), why.clone());
        }
        events
    }

    fn store_events(self, events: &EventsFile, observers: &Observers, warnings: &mut Warnings) {
        // A run that watches no events has the file only if its repetitions must take turns.
        let takes_turns = events.is_exclusive || events.shared_socket.is_some();
        if observers.events.is_some() || takes_turns {
            warnings.warn(Reason::NotSaved, events.write(self.run).err().map(|it| it.to_string()));
        }
    }

    /// Stores what power failures have lost, collects the trace of markers, and checks crash
    /// states. There is no environment if the nemesis has panicked.
    fn examine_disks(
        self,
        environment: &mut Option<Box<dyn Environment>>,
        recorded: Result<(Recorded, RunClock), Failure>,
        access: &Access,
        warnings: &mut Warnings,
    ) -> Result<(Recorded, Option<Trace>), Failure> {
        let Self { case, run, interrupts, .. } = self;
        let Some(environment) = environment else { return Ok((recorded?.0, None)) };
        let stored = disks::store_power_failures(case, run, environment);
        warnings.warn(Reason::NotSaved, stored.err().map(|failure| failure.to_string()));

        let (mut recorded, clock) = recorded?;
        let mut markers =
            collect_trace(case, environment, recording_time_ns(clock.origin()), u64::MAX);
        if case.spec.crash_states.is_some() && recorded.final_reads {
            in_network(&access.network, || {
                let runtime = &crate::runner::event_loop()?;
                let _inside = runtime.enter();
                let new_client = &|| Ok(access.connect(case, 1)?.remove(0));
                let logs = run.file("nodes");
                let mut nodes =
                    RealNodes { environment, client: None, new_client, runtime, clock, logs };
                disks::check_crash_states(
                    case,
                    Some(run),
                    &mut recorded,
                    &mut markers,
                    &mut nodes,
                    &|| interrupts.interrupted(),
                    &mut Progress::new(case.spec.progress),
                )
            })?;
        }
        Ok((recorded, markers))
    }

    /// The nodes end when their environment is dropped.
    fn stop_cluster(self, environment: Option<Box<dyn Environment>>) {
        if let Some(mut environment) = environment {
            super::kept_data::export(self.case, self.run, &mut environment);
        }
    }

    /// Records what the nodes have left behind: their logs, coverage and children's ends.
    fn read_output(
        self,
        log_search: LogSearch,
        child_exits: &ChildExits,
        recorded: &mut Recorded,
        warnings: &mut Warnings,
    ) {
        code_coverage::report(self.run, warnings);
        late_notes::append_from_logs(log_search, child_exits, self.run, recorded);
        late_notes::append_shortage(self.run, recorded);
        warnings::add_unjudged_child_exits(warnings, child_exits);
        warnings.not_tested(Reason::AbsoluteDeadlines, warnings::untranslated_deadlines());
    }

    /// Withdraws the faults whose victims kept answering.
    fn finish_probes(
        self,
        probes: Option<Arc<VictimProbes>>,
        recorded: &mut Recorded,
        warnings: &mut Warnings,
    ) {
        let Some(probes) = probes else { return };
        let doubts = probes.doubts(&recorded.history);
        // A test often heals before a probe can time out, and has seen the effect itself.
        if !self.case.is_exec() || self.deployment.outlives_run() {
            warnings.not_tested(Reason::EffectUnverified, doubts.unverified);
        }
        let notes = Vec::from_iter(doubts.refutations.into_iter().map(Note::Fault));
        late_notes::append(self.run, recorded, &notes, Note::to_event);
    }

    fn complete_history(self, recorded: &mut Recorded) {
        super::user_checker::record(self.case, self.run, recorded, &|| self.interrupts.impatient());
        late_notes::complete_evidence(self.case, self.run, recorded);
        let replay = ledger::replay(&self.run.file("faults.jsonl"), Mode::Check);
        recorded.healed &= replay.is_ok_and(|it| !it.leaves_faults());
    }
}

impl Access {
    /// Creates clients that follow the nodes when they move.
    fn connect(&self, case: &TestCase, count: u32) -> Result<Vec<AnyClient>, String> {
        let seat = ClientSeat {
            interface: case.workload.interface,
            addresses: &self.first_servers,
            options: ClientOptions { op_timeout: case.spec.op_timeout, ..Default::default() },
            log: &self.clients_log,
            tap: None,
        };
        case.target.system.followers(&seat, &self.servers, count)
    }

    /// Waits until a user's system answers its client and has a leader, and asks for its versions.
    fn await_service(
        &self,
        case: &TestCase,
        run: &RunDir,
        interrupted: &dyn Fn() -> bool,
    ) -> Result<(), Failure> {
        if case.target.system.is_a_program() {
            greeting::greet(case, &self.first_servers, &self.clients_log, interrupted)?;
        }
        if let Some(steps) = &self.steps {
            steps.await_leader(interrupted)?;
            super::tested::record_versions(case, run, steps, interrupted);
        }
        Ok(())
    }
}

fn setup_failure(error: impl std::fmt::Display) -> Failure {
    Failure::SetUp(error.to_string())
}

/// Does this on a thread of its own, which lives in the clients' network namespace.
fn in_network<T: Send>(
    network: &ClientsNetwork,
    work: impl FnOnce() -> Result<T, Failure> + Send,
) -> Result<T, Failure> {
    std::thread::scope(|scope| {
        let driver = std::thread::Builder::new().name("driver".into()).spawn_scoped(scope, || {
            network.enter().map_err(|error| Failure::SetUp(error.to_string()))?;
            work()
        });
        let driver = driver
            .map_err(|error| Failure::SetUp(format!("the driver thread cannot start: {error}")))?;
        driver.join().unwrap_or_else(|_| Err(Failure::Internal("the driver panicked".into())))
    })
}

fn adaptation(case: &TestCase, site: &Site) -> Adaptation {
    let (args, mut adaptation) = (&case.spec, Adaptation::default());
    adaptation.offered.clone_from(&case.faults);
    adaptation.offered.retain(|entry| site.why_not(entry).is_none());
    adaptation.requested.clone_from(&args.faults);
    adaptation.main_phase_ms = args.time.as_millis() as u64;
    adaptation.has_fixed_rhythm =
        args.fault_interval.or(args.fault_length).is_some() || case.is_exec();
    let is_paced =
        args.fault_interval.is_none() && !case.is_exec() && !case.workload.runs_test_commands;
    if is_paced {
        let rate = args.idle_rate.or(Some(case.rate_per_s()).filter(|rate| *rate > 0));
        adaptation.work_between_faults =
            Some(rate.map_or(WORK_MAX, |rate| (u64::from(rate) / 4).clamp(1, WORK_MAX)));
    }
    adaptation.opening_ms = case.opening_ms();
    adaptation
}

/// To be called while the nodes still run.
fn shared_socket(case: &TestCase, run: &RunDir) -> Option<String> {
    let is_local = case.environment.backend.uses_local_programs();
    (is_local && case.target.system.is_a_program()).then_some(())?;
    let own = run.path().canonicalize().ok()?;
    let is_outside = |file: &PathBuf| file.canonicalize().is_ok_and(|it| !it.starts_with(&own));
    let file = targets_linux::connected_socket_files().into_iter().find(is_outside)?;
    Some(harness_config::terminal::screen::harmless(&file.display().to_string()))
}
