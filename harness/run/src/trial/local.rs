//! A trial on real processes of this machine.

use super::late_notes;
use super::victim_probes::VictimProbes;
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
use std::time::Duration;
use targets_core::environment::Environment;
use targets_core::remote_client::ClientOptions;
use targets_core::system::ClientSeat;
use targets_linux::cluster::{ClientsNetwork, Deployment, recording_time_ns};

/// How long an undone fault may take to be seen undone, and a node to serve again. On an idle
/// machine both take milliseconds; on a busy one a shorter wait would call what is healed broken.
const HEALED_WITHIN: Duration = Duration::from_secs(20);

/// So many operations have to succeed between faults, or those of a quarter second at a low rate.
const WORK_MAX: u64 = 50;

/// Brings the cluster up, carries the run out, and takes the cluster down again. Also gives the
/// warnings that the history does not show, and the trace of markers. The data stays.
pub(super) fn take_place(
    case: &TestCase,
    run: &RunDir,
    site: &Site,
    deployment: &dyn Deployment,
    tag: &str,
    of_setup: &reports::Warnings,
    interrupts: &Interrupts,
) -> Result<(Recorded, reports::Warnings, Option<Trace>), Failure> {
    let starting = Activity::begin(case.spec.progress, "starting the cluster");
    let guard = site.guard.as_deref();
    let history = super::create_history(run)?;
    let ledger = Ledger::open(&run.file("faults.jsonl"))
        .map_err(|error| Failure::SetUp(error.to_string()))?;
    let scenarios = case.scenarios();
    let watches_files =
        case.spec.events || case.spec.mark_values || case.spec.crash_states.is_some();
    let needs = |need: Need| {
        case.plan.iter().any(|planned| planned.does.needs().contains(&need))
            || scenarios.iter().any(|scenario| scenario.needs(need))
            // A command may ask for any step.
            || case.is_exec()
            || need == Need::Disk && watches_files
    };
    let has_disks = needs(Need::Disk);
    let interrupted = || interrupts.interrupted();
    let assertions = super::assertions::start(case, run)?;
    let search = LogSearch::start(run.file("nodes"), case.spec.nodes, &case.checks());
    let started = cluster::start_with(case, run, deployment, tag, &needs, &interrupted);
    let (Cluster { mut environment, addresses, network, news }, steps) = started?;
    let children = cluster::watch_children(case, &mut environment)?;
    let events = environment.events();
    let why_not_traced = events.as_ref().and_then(|_| environment.check_code(None).err());
    let session = case.is_exec().then(|| Session {
        case,
        site,
        run,
        book: environment.address_book(),
        network: &network,
    });
    let balanced = guard.and_then(Guard::balanced_addresses);
    let book = balanced.clone().map_or_else(|| environment.address_book(), Into::into);
    let probes = VictimProbes::new(case, guard, deployment, &environment, run.file("clients.log"));
    let addresses = balanced.unwrap_or(addresses);
    let stream = case.seed.stream("nemesis engine");
    let serving_deadline = HEALED_WITHIN + deployment.restart_delay();
    let options = EngineOptions { serving_deadline, ..EngineOptions::default() };
    let mut engine = Engine::new(environment, case.plan.clone(), ledger, stream, options)
        .map_err(|error| Failure::SetUp(error.to_string()))?;
    let mut roster = case.roster();
    // The traffic of an existing service passes through the switch only during a fault.
    roster.counts_calls &= !deployment.outlives_run();
    guard.iter().for_each(|guard| guard.limit(&mut roster));
    let scenarios = if case.awaits_test_body() { Vec::new() } else { case.initial_scenarios()? };
    engine.follow(scenarios, roster, steps.as_ref().map(ClusterSteps::command_runner));
    engine.hear(news);
    if case.is_exec() {
        engine.accept_requests();
    }
    // The times of scripted operations fit the plan as it is.
    if case.operations.is_none() {
        engine.adapt(adaptation(case, site, has_disks));
    }

    let (sender, reports) = tokio::sync::mpsc::unbounded_channel();
    let watcher = probes.clone();
    let fault_marker = case.spec.coverage.then(|| run.file(code_coverage::FAULT_MARKER));
    let report = move |report: NemesisReport| {
        watcher.iter().for_each(|probes| probes.observe(&report.note));
        if let (Some(marker), Note::Fault(_)) = (&fault_marker, &report.note) {
            // Without it, the report only takes more code for ordinary.
            let _ = std::fs::write(marker, "");
        }
        // Without a driver there is nobody to tell.
        let _ = sender.send(report);
    };
    let nemesis = NemesisThread::spawn_with_logs(
        engine,
        report,
        Some(run.file("nodes")),
        Some(interrupts.clone()),
    )
    .map_err(|error| Failure::SetUp(format!("the nemesis thread cannot start: {error}")))?;
    let options = ClientOptions { op_timeout: case.spec.op_timeout, ..Default::default() };
    let log = run.file("clients.log");
    let seat = ClientSeat {
        interface: case.workload.interface,
        addresses: &addresses,
        options,
        log: &log,
        tap: None,
    };
    let (interface, has_earlier_data) = (seat.interface, deployment.may_hold_earlier_data());
    let new_clients = || {
        let clients = case.target.system.followers(&seat, &book, case.spec.clients)?;
        Ok(cluster::on_fresh_keys_if(has_earlier_data, clients, interface))
    };
    let clients =
        if case.is_exec() { Vec::new() } else { new_clients().map_err(Failure::SetUp)? };
    let conductor = RealRun {
        case,
        scheduler: Scheduler::for_case(case)?,
        clients,
        // A bundled system may recognize repeated requests by the numbers of its clients.
        new_clients: case.target.system.is_a_program().then_some(&new_clients),
        children: children.clone(),
        recorder: Recorder::new(history, case.spec.nodes)
            .masked(HistoryMask::of(case))
            .watched(Watch::with_crashes(case, &case.plan)),
        reports,
        nemesis: &nemesis,
        interrupts,
        progress: Progress::new(case.spec.progress),
        queries: steps.as_ref().map(ClusterSteps::queries),
        is_fresh_cluster: !deployment.outlives_run(),
        may_hold_earlier_data: deployment.may_hold_earlier_data(),
        session,
    };
    let aborted = interrupts.clone();
    let health = guard.and_then(|guard| guard.watch_health(move |why| aborted.abort(why)));
    let recorded = in_network(&network, || {
        if case.target.system.is_a_program() {
            greeting::greet(case, &addresses, &log, &interrupted)?;
        }
        steps.iter().try_for_each(|steps| steps.await_leader(&interrupted).map(drop))?;
        steps.iter().for_each(|it| super::tested::record_versions(case, run, it, &interrupted));
        drop(starting);
        let (clock, origin_unix_us) = (RunClock::start(), jiff::Timestamp::now().as_microsecond());
        let first_key = if deployment.may_hold_earlier_data() { *FIRST_KEY } else { 0 };
        // Without it, the report only lacks the times of log lines.
        let _ = StoredContext { origin_unix_us, first_key }.write(run);
        Ok((conductor.conduct_on(clock)?, clock))
    });
    let stopping = Activity::begin(case.spec.progress, "collecting logs and cleaning up");
    drop(health);
    let shared_socket = shared_socket(case, run);
    let children = children.map_or_default(|watch| watch.take_exits());
    let mut environment: Option<Box<dyn Environment>> = nemesis.join();
    let mut warnings = reports::Warnings::default();
    let mut seen = super::events::EventsFile::new(of_setup, site, events.as_deref());
    warnings.note(
        Reason::EnvironmentLimit,
        shared_socket.as_deref().map(super::events::describe_shared_socket),
    );
    seen.shared_socket = shared_socket;
    if let Some(why) = why_not_traced {
        seen.supported_faults.retain(|name| name != SLOW_CODE.name);
        seen.unsupported_faults.insert(SLOW_CODE.name.to_owned(), why.to_string());
    }
    let stored = environment.as_mut().map(|it| disks::store_power_failures(case, run, it));
    warnings
        .warn(Reason::NotSaved, stored.and_then(Result::err).map(|failure| failure.to_string()));
    let mut trace = None;
    let recorded = recorded.and_then(|(mut recorded, clock)| {
        let origin_ns = recording_time_ns(clock.origin());
        trace = environment.as_mut().and_then(|it| collect_trace(case, it, origin_ns, u64::MAX));
        if let (Some(environment), Some(_), true) =
            (&mut environment, case.spec.crash_states, recorded.final_reads)
        {
            let new_client = &|| Ok(case.target.system.followers(&seat, &book, 1)?.remove(0));
            in_network(&network, || {
                let runtime = &crate::runner::event_loop()?;
                let _inside = runtime.enter();
                let mut node = RealNodes {
                    environment,
                    client: None,
                    new_client,
                    runtime,
                    clock,
                    logs: run.file("nodes"),
                };
                let progress = &mut Progress::new(case.spec.progress);
                disks::check_crash_states(
                    case,
                    Some(run),
                    &mut recorded,
                    &mut trace,
                    &mut node,
                    &interrupted,
                    progress,
                )
            })?;
        }
        Ok(recorded)
    });
    warnings.warn(Reason::CleanupFailed, steps.into_iter().flat_map(|steps| steps.tear_down()));
    seen.satisfied_assertions
        .extend(assertions.iter().flat_map(targets_system_file::assertions::Assertions::satisfied));
    // A run that watches no events has the file only if its repetitions must take turns.
    let takes_turns = seen.is_exclusive || seen.shared_socket.is_some();
    let written = if events.is_some() || takes_turns { seen.write(run) } else { Ok(()) };
    warnings.warn(Reason::NotSaved, written.err().map(|failure| failure.to_string()));
    let mut recorded = recorded?;
    super::assertions::record(assertions, run, &mut recorded);
    environment.iter_mut().for_each(|it| super::kept_data::export(case, run, it));
    drop(environment);
    code_coverage::report(run, &mut warnings);
    late_notes::append_from_logs(search, &children, run, &mut recorded);
    late_notes::append_shortage(run, &mut recorded);
    super::warnings::add_unjudged_child_exits(&mut warnings, &children);
    warnings.not_tested(Reason::AbsoluteDeadlines, super::warnings::untranslated_deadlines());
    if let Some(doubts) = probes.map(|probes| probes.doubts(&recorded.history)) {
        // A test often heals before a probe can time out, and has seen the effect itself.
        if !case.is_exec() || deployment.outlives_run() {
            warnings.not_tested(Reason::EffectUnverified, doubts.unverified);
        }
        let notes: Vec<Note> = doubts.refutations.into_iter().map(Note::Fault).collect();
        late_notes::append(run, &mut recorded, &notes, Note::to_event);
    }
    stopping.update("checking the history".to_owned());
    super::user_checker::record(case, run, &mut recorded, &|| interrupts.impatient());
    late_notes::complete_evidence(case, run, &mut recorded);
    let left = ledger::replay(&run.file("faults.jsonl"), Mode::Check);
    recorded.healed &= left.is_ok_and(|replay| !replay.leaves_faults());
    cluster::remove_configuration(case, run);
    Ok((recorded, warnings, trace))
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

fn adaptation(case: &TestCase, site: &Site, has_disks: bool) -> Adaptation {
    let (args, mut adaptation) = (&case.spec, Adaptation::default());
    adaptation.offered.clone_from(&case.faults);
    adaptation.offered.retain(|entry| site.why_not(entry).is_none());
    adaptation.requested.clone_from(&args.faults);
    adaptation.main_phase_ms = args.time.as_millis() as u64;
    adaptation.has_fixed_rhythm =
        args.fault_interval.or(args.fault_length).is_some() || case.is_exec();
    let is_paced = args.fault_interval.is_none()
        && !case.is_exec()
        && !case.workload.properties().runs_test_commands;
    if is_paced {
        let rate = args.idle_rate.or(Some(case.rate_per_s()).filter(|rate| *rate > 0));
        adaptation.work_between_faults =
            Some(rate.map_or(WORK_MAX, |rate| (u64::from(rate) / 4).clamp(1, WORK_MAX)));
    }
    adaptation.opening_ms = case.opening_ms();
    // The first election and the first clients write files after the nodes are ready.
    adaptation.syncs_at_start =
        case.has_durable_setup() && has_disks && (args.opening || !case.is_service());
    adaptation
}

/// To be called while the nodes still run.
fn shared_socket(case: &TestCase, run: &RunDir) -> Option<String> {
    let is_local = case.environment.backend.uses_local_programs();
    (is_local && case.target.system.is_a_program()).then_some(())?;
    let own = run.path().canonicalize().ok()?;
    let is_outside =
        |file: &std::path::PathBuf| file.canonicalize().is_ok_and(|it| !it.starts_with(&own));
    let file = targets_linux::connected_socket_files().into_iter().find(is_outside)?;
    Some(harness_config::terminal::screen::harmless(&file.display().to_string()))
}
