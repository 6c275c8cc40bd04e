//! What a system's file adds to a running cluster: set-up and teardown, the search for its leader,
//! and faults that are commands.

use crate::prepared_data::CacheEntry;
use crate::shortcuts::Shortcuts;
use harness_case::TestCase;
use harness_config::exit::Failure;
use harness_config::terminal::screen::{harmless, harmless_lines, harmless_sentence};
use harness_store::RunDir;
use nemesis::engine::CommandRunner;
use std::panic::AssertUnwindSafe;
use std::path::Path;
use std::sync::mpsc::{Receiver, channel};
use std::sync::{Arc, Weak};
use targets_core::address_book::AddressBook;
use targets_core::client::AnyClient;
use targets_core::environment::Environment;
use targets_core::inspection::{CommandResult, Query, StartQuery};
use targets_core::links::NodeId;
use targets_core::remote_client::ClientOptions;
use targets_core::system::ClientSeat;
use targets_core::{saved_values, threads};
use targets_linux::cluster::RealCluster;
use targets_linux::cluster::output::StartObserver;
use targets_system_file::{LeaderWatch, Operator, StepError, SystemFile};

/// So many lines of a step's output are shown.
const OUTPUT_LINES: usize = 12;

/// The steps of a user's system, for as long as its cluster runs.
#[derive(Debug)]
pub struct ClusterSteps {
    file: SystemFile,
    operator: Arc<Operator>,
    leader: LeaderWatch,
    book: AddressBook,
}

impl ClusterSteps {
    /// To be called before the nodes start, whose logs may name the leader. Nothing for a bundled
    /// system.
    pub(crate) fn new(case: &TestCase, run: &RunDir, cluster: &RealCluster) -> Option<Self> {
        let mut config = case.description()?;
        if let Some(whole) = case.system.configuration {
            // The stored description lacks literal secrets.
            config.description.client.restore_login(&whole.description.client);
            config.description.cluster.clone_from(&whole.description.cluster);
            config.description.effects.clone_from(&whole.description.effects);
        }
        let file = config.description.clone();
        let operator = Arc::new(Operator::new(config, cluster, &run.file("commands.log")));
        let leader = LeaderWatch::new(&operator, cluster.announcer(), &run.file("nodes"));
        cluster.observe_starts(Box::new(AfterStart(AssertUnwindSafe(Arc::downgrade(&operator)))));
        Some(Self { file, operator, leader, book: cluster.address_book() })
    }

    /// To be called right before the nodes start.
    pub(crate) fn begin_early_setup(&self) {
        self.operator.begin_early_setup();
    }

    /// Adds the steps that keep failing to the reason why a node is not ready.
    pub(crate) fn explain_unready_node(&self, failure: Failure) -> Failure {
        let Failure::SetUp(mut why) = failure else { return failure };
        for error in self.operator.failing_steps(false) {
            why += &format!("\na [cluster] step has not succeeded: {}", with_output(&error));
        }
        Failure::SetUp(why)
    }

    /// Gives a node that starts after the setup the saved values that it needs.
    pub(crate) fn pass_saved_values(
        &self,
        node: NodeId,
        cluster: &mut RealCluster,
    ) -> Result<(), Failure> {
        let topology = self.file.topology(cluster.nodes());
        for name in self.file.saved_values_at_start(&topology.nodes()[usize::from(node.0)].role) {
            let setting = format!("{}{name}", saved_values::SETTING_PREFIX);
            let value = saved_values::get(&name).unwrap_or_default();
            cluster.change_setting(node, &setting, &value).map_err(|error| {
                Failure::SetUp(format!("cannot pass {{saved:{name}}} to {node}: {error}"))
            })?;
        }
        Ok(())
    }

    /// Fills the data directory of a local node before its disk is mounted, so that all of it is
    /// durable, whether it comes from the steps or from the cache.
    pub(crate) fn prepare(
        &self,
        node: NodeId,
        data: &Path,
        interrupted: &dyn Fn() -> bool,
    ) -> Result<(), Failure> {
        let Some(key) = self.operator.preparation_key(node) else { return Ok(()) };
        let entry =
            Shortcuts::of_this_process().data_cache.map(|cache| CacheEntry::new(cache, key));
        let failed = |error| Failure::SetUp(format!("cannot prepare {}: {error}", data.display()));
        if let Some(entry) = entry.as_ref().filter(|entry| entry.exists()) {
            return entry.restore(&[data.into()]).map_err(failed);
        }
        std::fs::create_dir_all(data).map_err(failed)?;
        match self.operator.prepare(node, interrupted) {
            // Without an entry, the next run only takes longer.
            Ok(()) => entry.iter().for_each(|entry| drop(entry.store(&[data.into()], false))),
            Err(_) if interrupted() => {}
            Err(error) => {
                return Err(Failure::SetUp(format!(
                    "[cluster] prepare failed: {}",
                    with_output(&error)
                )));
            }
        }
        Ok(())
    }

    /// Sets the cluster up, starts the nodes that need that, waits until it is ready, and begins to
    /// look for its leader.
    pub(crate) fn set_up(
        &self,
        case: &TestCase,
        run: &RunDir,
        interrupted: &dyn Fn() -> bool,
        is_restored: bool,
        start_late_nodes: impl FnOnce() -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        let result = if is_restored { Ok(()) } else { self.operator.run_setup_steps(interrupted) };
        if result.is_ok() {
            start_late_nodes().inspect_err(|_| drop(self.tear_down()))?;
        }
        if let Err(error) = result.and_then(|()| self.operator.await_readiness(interrupted))
            && !interrupted()
        {
            self.operator.cancel_steps();
            let left: String = self.tear_down().iter().flat_map(|it| ["\n", it]).collect();
            return Err(Failure::SetUp(format!(
                "a [cluster] step failed: {}{left}",
                with_output(&error)
            )));
        }
        if !self.file.finds_leader() {
            return Ok(());
        }
        self.leader.probe(&self.operator, &|| self.new_client(case, run)).map_err(Failure::SetUp)
    }

    /// A client that reaches the nodes past any load balancer.
    fn new_client(&self, case: &TestCase, run: &RunDir) -> Result<AnyClient, String> {
        let (addresses, log) = (self.book.all().into(), run.file("clients.log"));
        let (interface, options) = (case.client_interface(), ClientOptions::default());
        let seat = ClientSeat { interface, addresses: &addresses, options, log: &log, tap: None };
        case.target.system.followers(&seat, &self.book, 1)?.pop().ok_or("no client".to_owned())
    }

    /// [`Operator::version_of`] each node.
    pub(crate) fn versions(
        &self,
        case: &TestCase,
        run: &RunDir,
        interrupted: &dyn Fn() -> bool,
    ) -> Vec<Option<Result<String, String>>> {
        let ask =
            |node| self.operator.version_of(node, &|| self.new_client(case, run), interrupted);
        (0..case.spec.nodes).map(NodeId).take_while(|_| !interrupted()).map(ask).collect()
    }

    /// Waits for a leader, if there is a way to find one.
    pub fn await_leader(&self, interrupted: &dyn Fn() -> bool) -> Result<Option<NodeId>, Failure> {
        self.leader
            .await_first(&self.file, interrupted)
            .map_err(|why| Failure::SetUp(harmless_lines(&why)))
    }

    /// Runs the teardown steps. Says which failed, and which step of a restart never succeeded.
    pub fn tear_down(&self) -> Vec<String> {
        let overdue =
            self.operator.failing_steps(true).into_iter().map(|it| ("an after-start", it));
        self.operator.cancel_steps();
        let failed = self.operator.tear_down().into_iter().map(|it| ("a teardown", it));
        let describe = |(kind, error)| format!("{kind} step failed: {}", with_output(&error));
        overdue.chain(failed).map(describe).collect()
    }

    /// What runs listings and invariants.
    pub fn queries(&self) -> StartQuery {
        let operator = Arc::clone(&self.operator);
        Arc::new(move |query| start_query(&operator, query))
    }

    /// What runs the faults that are commands.
    pub(crate) fn command_runner(&self) -> Box<dyn CommandRunner> {
        Box::new(Commands { file: self.file.clone(), operator: Arc::clone(&self.operator) })
    }
}

impl Drop for ClusterSteps {
    fn drop(&mut self) {
        self.operator.cancel_steps();
    }
}

/// The cluster owns it, and may outlive its steps.
#[derive(Debug)]
struct AfterStart(AssertUnwindSafe<Weak<Operator>>);

impl StartObserver for AfterStart {
    fn node_started(&self, node: NodeId) {
        self.0.upgrade().iter().for_each(|operator| operator.begin_after_start(node));
    }
}

fn start_query(operator: &Arc<Operator>, query: Query) -> Receiver<Vec<CommandResult>> {
    let (operator, (sender, results)) = (Arc::clone(operator), channel());
    threads::spawn("query", move || sender.send(operator.query(&query, &|| false)));
    results
}

fn with_output(error: &StepError) -> String {
    let lines: Vec<&str> = error.output.trim_end().lines().collect();
    let last = lines[lines.len().saturating_sub(OUTPUT_LINES)..].iter();
    last.fold(harmless_sentence(&error.to_string()), |text, line| {
        format!("{text}\n  | {}", harmless_sentence(line))
    })
}

struct Commands {
    file: SystemFile,
    operator: Arc<Operator>,
}

impl CommandRunner for Commands {
    fn start(&self, fault: &str, node: NodeId, is_undo: bool) -> Receiver<Result<String, String>> {
        let (operator, fault, (sender, result)) =
            (Arc::clone(&self.operator), fault.to_owned(), channel());
        threads::spawn("fault", move || {
            let result = operator.run_fault_briefly(&fault, node, is_undo);
            sender.send(result.map(|it| harmless(&it)).map_err(|it| harmless_sentence(&it)))
        });
        result
    }

    fn query(&self, query: Query) -> Option<Receiver<Vec<CommandResult>>> {
        Some(start_query(&self.operator, query))
    }

    fn has_undo(&self, fault: &str) -> bool {
        self.file.has_undo(fault)
    }

    fn lasting_undo(&self, fault: &str, node: NodeId) -> Option<(String, Vec<String>)> {
        self.operator.lasting_undo(fault, node)
    }
}
