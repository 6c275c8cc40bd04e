//! `tribunal try`: a system of somebody's own is started, asked a few things on every node, and
//! stopped, so that a mistake in its description shows here and not as a verdict.

mod determinism;
mod findings;
mod queries;
mod talk;

use crate::cli::TryArgs;
use harness_case::backends::{Nodes, Selection, Site};
use harness_case::{CaseDraft, TestCase, settings_of};
use harness_config::PartialSpec;
use harness_config::exit::{Ending, Failure, conclude};
use harness_config::system_file::{self, SystemUnderTest};
use harness_config::terminal::activity::Activity;
use harness_config::terminal::screen::say;
use harness_run::cluster::{self, Cluster};
use harness_run::cluster_steps::ClusterSteps;
use harness_run::needs;
use harness_run::runner::interrupt::Interrupts;
use harness_store::RunDir;
use harness_store::log_excerpts::log_end;
use std::cell::Cell;
use std::net::SocketAddr;
use std::path::Path;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::{Duration, Instant};
use talk::Talk;
use targets_core::environment::{Environment as _, NodeEvent, NodeNews};
use targets_core::links::NodeId;
use targets_linux::cluster::{ClientsNetwork, Deployment, RealCluster};
use targets_system_file::SystemFile;

/// When somebody who waits is told why. By then the log of a node says what it listens on.
const WAITS_IN_SILENCE: Duration = Duration::from_secs(6);

/// How long after it serves a program may end that has gone to the background.
const GOES_WITHIN: Duration = Duration::from_secs(1);

/// How long a client waits for an answer, unless the description says.
const OP_TIMEOUT: Duration = Duration::from_secs(2);

/// Tries a description.
pub(super) fn try_system(args: &TryArgs) -> ExitCode {
    Interrupts::hold_back();
    let tried = match prepare(args, args.on.clone()) {
        Ok(tried) => tried,
        Err(failure) => return conclude(Err(failure)),
    };
    if tried.spec.environment.is_simulated() {
        tried.run.remove_if_unused();
        let _activity = Activity::begin(tried.spec.spec.progress, "comparing two simulated runs");
        return conclude(determinism::compare_two_runs(tried.spec.system, args.seed));
    }
    if args.seed.is_some() {
        tried.run.remove_if_unused();
        return conclude(Err(Failure::Usage("--seed applies only with --on sim".to_owned())));
    }
    tried.spec.launch(&tried.run, |site| {
        let _activity = Activity::begin(tried.spec.spec.progress, "waiting for the nodes");
        let mut ending = talk(&tried, site);
        if let Err(Failure::SetUp(why)) = &mut ending
            && tried.run.file("nodes").exists()
        {
            *why += &match harness_run::trial::keep_logs(&tried.spec, &tried.run) {
                Ok(directory) => format!("\nthe logs are in {}", directory.display()),
                Err(error) => format!("\nthe logs could not be kept: {error}"),
            };
        }
        tried.run.remove_if_unused();
        ending
    })
}

/// What is tried.
struct Tried {
    spec: TestCase,
    run: RunDir,
    /// How the file says that it is asked.
    asks: SystemFile,
}

fn prepare(args: &TryArgs, environment: Option<Selection>) -> Result<Tried, Failure> {
    let file = args.file.display().to_string();
    let config = system_file::load(Path::new(&file))?;
    for doubt in config.description.doubts() {
        say(&format!("NOTE: {doubt}"));
    }
    let asks = config.description.clone();
    let system = SystemUnderTest::described(&file, config)?;
    // The other settings belong to the workload of the description, and this is no run of it.
    let PartialSpec { nodes, services, compose, running_project, op_timeout, on, .. } =
        settings_of(system)?;
    let given = PartialSpec {
        nodes,
        services,
        compose,
        running_project,
        on: environment.map(|it| it.to_string()).or(on),
        op_timeout: op_timeout.or(Some(OP_TIMEOUT)),
        faults: Some(vec!["none".to_owned()]),
        store: Some(std::env::temp_dir().join(format!("tribunal-try-{}", nix::unistd::getuid()))),
        ..PartialSpec::default()
    };
    let spec = CaseDraft { system, spec: given.complete() }.resolve()?;
    needs::check_installed(spec.system, &spec.environment)?;
    Ok(Tried { run: spec.run_dir()?, spec, asks })
}

fn talk(tried: &Tried, site: &Site) -> Result<Ending, Failure> {
    let Tried { spec: case, run, asks } = tried;
    let Nodes::Real { deployment, tag } = &site.nodes else {
        return Err(Failure::Internal("`tribunal try` requires real processes".to_owned()));
    };
    if let Some(why) = harness_run::verdict::user_model::failure_to_start(case) {
        return Err(Failure::SetUp(why));
    }
    let plural = if case.spec.nodes == 1 { "" } else { "s" };
    say(&format!("starting {} node{plural} of {}", case.spec.nodes, case.target.name));
    let begun = Instant::now();
    let explained = Cell::new(false);
    let explain = || {
        if begun.elapsed() > WAITS_IN_SILENCE && !explained.replace(true) {
            explain_wait(case, run);
        }
        talk::is_interrupted()
    };
    let (Cluster { mut environment, addresses, network, .. }, steps) =
        cluster::start(case, run, &**deployment, tag, &|_| false, &explain)?;
    if talk::is_interrupted() {
        return Ok(Ending::Interrupted);
    }
    say(&format!("all nodes are ready after {:.1} s", begun.elapsed().as_secs_f64()));
    let clients = Clients { case, asks, deployment: &**deployment, addresses, run, network };
    let ending = examine(&clients, &mut environment, steps.as_ref());
    for failed in steps.iter().flat_map(ClusterSteps::tear_down) {
        say(&format!("WARNING: {failed}"));
    }
    // What an interrupted conversation has found says nothing about the system.
    if talk::is_interrupted() { Ok(Ending::Interrupted) } else { ending }
}

/// Asks every node, and then measures a failover.
fn examine(
    clients: &Clients<'_>,
    environment: &mut RealCluster,
    steps: Option<&ClusterSteps>,
) -> Result<Ending, Failure> {
    let Clients { case, run, .. } = *clients;
    let ready = Instant::now();
    let mut findings = clients.talk(Talk::all_nodes)?;
    std::thread::sleep(GOES_WITHIN.saturating_sub(ready.elapsed()));
    for NodeNews { node, what } in environment.news() {
        if let NodeEvent::Died(death) = what {
            let cause = format!(
                "the started process exited ({death}): a node must stay in the foreground, or \
                 faults will miss it"
            );
            findings.add(node, cause, Some(cluster::log_of(run, node)));
        }
    }
    if !findings.is_empty() {
        return Err(Failure::SetUp(format!("{findings}\nsee docs/guides/describe-a-cluster.md")));
    }
    steps
        .iter()
        .try_for_each(|steps| queries::try_queries(case, clients.deployment, &steps.queries()))?;
    let leader =
        steps.map(|steps| steps.await_leader(&talk::is_interrupted)).transpose()?.flatten();
    say(&leader.map_or("\nno leader is known: leader faults need [leader]".to_owned(), |it| {
        format!("\nthe leader is {it}")
    }));
    let candidates = case.roster().candidates;
    if let [first, _, ..] = candidates[..] {
        let victim = leader.unwrap_or(first);
        environment.kill(victim).map_err(|error| Failure::SetUp(error.to_string()))?;
        clients.talk(|talk| talk.failover(victim))?;
        // Teardown steps may need it.
        let _ = environment.start(victim);
    }
    if talk::is_interrupted() {
        return Ok(Ending::Interrupted);
    }
    let file = harness_config::terminal::shell::quoted(&case.spec.target);
    say(&format!("\nthe responses match the system file. To test it: tribunal run {file}"));
    Ok(Ending::Valid)
}

/// What is known of nodes that are not ready yet.
fn explain_wait(case: &TestCase, run: &RunDir) {
    say("the nodes are not ready yet; waiting up to one minute in total");
    for node in (0..case.spec.nodes).map(NodeId) {
        if let Some(end) = log_end(&cluster::log_of(run, node)) {
            say(&format!("{node}: {end}"));
        }
    }
}

/// Where clients are, and what they need to know.
struct Clients<'a> {
    case: &'a TestCase,
    asks: &'a SystemFile,
    deployment: &'a dyn Deployment,
    addresses: Arc<[SocketAddr]>,
    run: &'a RunDir,
    network: ClientsNetwork,
}

impl<'a> Clients<'a> {
    /// Lets a client talk in the network of clients, which only a thread of its own can enter.
    fn talk<T: Send>(&self, about: impl FnOnce(Talk<'a>) -> T + Send) -> Result<T, Failure> {
        let Self { case, asks, deployment, addresses, run, network } = self;
        std::thread::scope(|scope| {
            let talk = scope.spawn(|| {
                network.enter().map_err(|error| Failure::SetUp(error.to_string()))?;
                Ok(about(Talk::begin(case, asks, *deployment, addresses, run)?))
            });
            talk.join().unwrap_or_else(|_| Err(Failure::Internal("the client panicked".into())))
        })
    }
}
