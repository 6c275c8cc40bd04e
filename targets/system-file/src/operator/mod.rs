//! Runs the commands and requests of a system's file on the nodes of a running cluster: set-up,
//! readiness, teardown, leader probes and faults.

mod lifecycle;
mod requests;

use super::SystemConfig;
use super::conditions::{StepFailure, inequality};
use super::member_state::MemberState;
use super::membership::Membership;
use super::saving;
use super::steps::{Step, Timeout, shown};
use lifecycle::BackgroundJobs;
use parking_lot::Mutex;
use requests::{Requests, save_values};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::Write;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use std::time::Instant;
use targets_clients::description::Command;
use targets_clients::drivers::Page;
use targets_clients::roles::Topology;
use targets_clients::seat::Seat;
use targets_core::address_book::AddressBook;
use targets_core::links::NodeId;
use targets_core::saved_values;
use targets_core::secrets::mask_quoted;
use targets_linux::cluster::{ClientsNetwork, NodeCommand, NodeShell, RealCluster, log};

const LOGGED_BYTES_MAX: usize = 64 << 10;
const NO_SHELL: &str = "this environment cannot run commands on nodes";

/// The rest of such an output is as secret as what it saves, as when it has a key in two encodings.
const WITHHELD: &str = "(the output is withheld, because the step saves values)";

/// A step that did not succeed. Secrets are masked.
#[derive(Clone, Debug, thiserror::Error)]
#[error("`{step}` on {node}: {why}")]
#[non_exhaustive]
pub struct StepError {
    /// The command or the request, as the file has it.
    pub step: String,
    /// Where it ran.
    pub node: NodeId,
    /// `exit code 1`, `status 503`.
    pub why: String,
    /// The end of what it printed, or the body.
    pub output: String,
}

/// Acts on a cluster as its file says.
#[derive(Debug)]
pub struct Operator {
    pub(super) config: SystemConfig,
    pub(super) topology: Topology,
    pub(super) book: AddressBook,
    pub(super) network: ClientsNetwork,
    shells: Vec<Option<Arc<dyn NodeShell>>>,
    /// Nothing in a simulation, where the nodes have the programs of the controller.
    controller: Option<Arc<dyn NodeShell>>,
    log: PathBuf,
    pub(super) members: Mutex<MemberState>,
    /// The contents of `{shared}`, if the nodes have copies.
    shared_archive: Mutex<String>,
    background: Mutex<BackgroundJobs>,
}

impl Operator {
    /// An operator of a cluster whose nodes have been started. Commands are recorded in `log`.
    pub fn new(config: SystemConfig, cluster: &RealCluster, log: &Path) -> Self {
        let operator = Self::with_shells(config, cluster.address_book(), cluster.shells(), log);
        let network = cluster.clients_network();
        Self { controller: Some(network.shell()), network, ..operator }
    }

    /// The same for a process that is in the clients' network already.
    pub(super) fn with_shells(
        config: SystemConfig,
        book: AddressBook,
        shells: Vec<Option<Arc<dyn NodeShell>>>,
        log: &Path,
    ) -> Self {
        let topology = config.description.topology(book.nodes() as u8);
        let mut members = MemberState::default();
        members.outside.extend(config.description.spare_members(&topology));
        let (members, shared_archive) = (members.into(), Mutex::default());
        let (network, log) = (ClientsNetwork::OWN, log.into());
        saved_values::clear();
        Self {
            config,
            topology,
            book,
            network,
            shells,
            controller: None,
            log,
            members,
            shared_archive,
            background: Mutex::default(),
        }
    }

    /// Runs the `prepare` steps of a node that has not started yet.
    ///
    /// # Errors
    /// The first step that fails or is `interrupted`.
    pub fn prepare(&self, node: NodeId, interrupted: &dyn Fn() -> bool) -> Result<(), StepError> {
        self.preparation(node)
            .try_for_each(|step| self.run_logged(step, node, interrupted).map(drop))
    }

    /// A hash of all that those steps are given, except the path of `{data}`; nothing if the node
    /// has none.
    pub fn preparation_key(&self, node: NodeId) -> Option<u64> {
        self.preparation(node).next()?;
        let (nodes, mut hasher) = (self.addresses_at(node), DefaultHasher::new());
        (node.0, nodes.len()).hash(&mut hasher);
        for command in self.preparation(node).flat_map(|step| &step.run) {
            let command = self.expand(command, Seat::new(node.0.into(), &nodes), Duration::ZERO);
            command.map(|it| (it.words, it.environment)).hash(&mut hasher);
        }
        Some(hasher.finish())
    }

    fn preparation(&self, node: NodeId) -> impl Iterator<Item = &Step> {
        let steps = self.config.description.cluster.prepare.iter();
        steps.filter(move |step| self.topology.select(step.on.as_deref()).contains(&node))
    }

    /// Runs every teardown step, and gives those that failed.
    pub fn tear_down(&self) -> Vec<StepError> {
        let steps = self.on_their_nodes(&self.config.description.cluster.teardown);
        steps.filter_map(|(step, node)| self.run_logged(step, node, &|| false).err()).collect()
    }

    /// Runs the command of a fault, or its undo, and gives the output.
    ///
    /// # Errors
    /// It failed, or took too long.
    pub fn run_fault(&self, name: &str, node: NodeId, is_undo: bool) -> Result<String, StepError> {
        if let Some(membership) = &self.config.description.membership
            && let Some(change) = Membership::step_of(name, is_undo)
        {
            return self.change_member(membership, change, node);
        }
        let fault = &self.config.description.faults[name];
        let run = if is_undo { fault.undo.clone() } else { Some(fault.run.clone()) };
        let step =
            Step { run, timeout: fault.timeout, is_offline: fault.is_offline(), ..Step::default() };
        let promise = |undo: &Command| {
            let (me, nodes) = (usize::from(node.0), self.addresses_at(node));
            let shared = self.shells[me].as_ref().map(|it| it.shared_directory());
            let seat = Seat { shared: shared.as_deref(), ..Seat::new(me, &nodes) };
            let words = seat.fill_words(&undo.words()?).map_err(|it| it.to_string())?;
            let promised = if is_undo { Vec::new() } else { words };
            self.shells[me].iter().try_for_each(|shell| shell.promise_undo(name, promised.clone()))
        };
        let keep_promise = || {
            let failed = |why| StepError { step: shown(&step), node, why, output: String::new() };
            fault.undo.iter().try_for_each(promise).map_err(failed)
        };
        if !is_undo {
            keep_promise()?;
        }
        let output = match fault.uses_shared_directory() {
            true => self.run_with_shared_directory(&step, node)?,
            false => self.run_logged(&step, node, &|| false)?,
        };
        if is_undo {
            keep_promise()?;
        }
        Ok(output)
    }

    /// Commands that use `{shared}` take turns, because some nodes have only a copy of it.
    fn run_with_shared_directory(&self, step: &Step, node: NodeId) -> Result<String, StepError> {
        let mut archive = self.shared_archive.lock();
        let failed = |why| StepError { step: shown(step), node, why, output: String::new() };
        let shell = self.shells[usize::from(node.0)].as_ref().ok_or(failed(NO_SHELL.to_owned()))?;
        shell.import_shared(&archive).map_err(failed)?;
        let output = self.run_logged(step, node, &|| false)?;
        *archive = shell.export_shared().map_err(failed)?;
        Ok(output)
    }

    /// As [`Self::run_fault`], with only the last line of the output.
    ///
    /// # Errors
    /// Why it failed, with that line.
    pub fn run_fault_briefly(
        &self,
        name: &str,
        node: NodeId,
        is_undo: bool,
    ) -> Result<String, String> {
        let last_line = |output: &str| {
            format!("{:.200}", output.trim_end().lines().last().unwrap_or("no output"))
        };
        match self.run_fault(name, node, is_undo) {
            Ok(output) => Ok(last_line(&output)),
            Err(error) => Err(format!("{} on {node}: {}", error.why, last_line(&error.output))),
        }
    }

    /// The addresses of all nodes, for a command on this one.
    pub(super) fn addresses_at(&self, node: NodeId) -> Vec<SocketAddr> {
        let shell = self.shells[usize::from(node.0)].as_ref();
        shell.and_then(|shell| shell.addresses()).unwrap_or_else(|| self.book.all())
    }

    /// The container and the words of a fault's undo, if the node outlives the run. Secrets stay
    /// placeholders.
    pub fn lasting_undo(&self, name: &str, node: NodeId) -> Option<(String, Vec<String>)> {
        let container = self.shells[usize::from(node.0)].as_ref()?.lasting_container()?;
        let words = self.config.description.faults[name].undo.as_ref()?.words().ok()?;
        let kept: Vec<String> = words.iter().map(|word| word.replace("{env:", "{{env:")).collect();
        Some((container, Seat::new(usize::from(node.0), &self.book.all()).fill_words(&kept).ok()?))
    }

    pub(super) fn on_their_nodes<'a>(
        &'a self,
        steps: &'a [Step],
    ) -> impl Iterator<Item = (&'a Step, NodeId)> {
        steps.iter().flat_map(|step| {
            let (mut selected, outsiders) =
                (self.topology.select(step.on.as_deref()), self.outsiders());
            if selected.iter().any(|it| !outsiders.contains(it)) {
                selected.retain(|it| !outsiders.contains(it));
            } else if !selected.is_empty() {
                // An invariant must not pass without having run, so a member stands in.
                let absent = self.config.description.non_members(&self.topology, &outsiders);
                let mut nodes = self.topology.select(Some("all")).into_iter();
                selected = nodes.find(|it| !absent.contains(it)).map_or(selected, |it| vec![it]);
            }
            let nodes = match selected {
                servers if step.on.is_none() => vec![servers.first().copied().unwrap_or_default()],
                nodes => nodes,
            };
            nodes.into_iter().map(move |node| (step, node))
        })
    }

    pub(super) fn run_logged(
        &self,
        step: &Step,
        node: NodeId,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<String, StepError> {
        self.logged(step, node, self.run(step, node, Timeout::or_default(step.timeout), cancelled))
    }

    pub(super) fn logged(
        &self,
        step: &Step,
        node: NodeId,
        result: Result<String, StepError>,
    ) -> Result<String, StepError> {
        let (end, output) =
            result.as_ref().map_or_else(|it| (&*it.why, &it.output), |it| ("succeeded", it));
        let output =
            &output[output.floor_char_boundary(output.len().saturating_sub(LOGGED_BYTES_MAX))..];
        let _ = writeln!(log::open(&self.log), "== {node}: {}: {end}\n{output}", shown(step));
        result
    }

    /// Runs a step once, and gives its output.
    pub(super) fn run(
        &self,
        step: &Step,
        node: NodeId,
        timeout: Duration,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<String, StepError> {
        self.run_for(step, node, node, timeout, cancelled)
    }

    /// The `contains` of a step with its placeholders expanded.
    pub(super) fn expected_text(&self, step: &Step, node: NodeId) -> Option<String> {
        let wanted = step.contains.as_ref()?;
        let (nodes, data) = self.addresses_and_data(step, node);
        let seat = Seat { data: &data, ..Seat::new(node.0.into(), &nodes) };
        seat.fill(wanted).ok()
    }

    fn addresses_and_data(&self, step: &Step, node: NodeId) -> (Vec<SocketAddr>, String) {
        let nodes = if step.runs_on_node() { self.addresses_at(node) } else { self.book.all() };
        let shell = self.shells[usize::from(node.0)].as_ref();
        (nodes, shell.map_or_default(|shell| shell.data_directory()))
    }

    /// The same with the placeholders of `subject`, except for `{data}`.
    pub(super) fn run_for(
        &self,
        step: &Step,
        node: NodeId,
        subject: NodeId,
        timeout: Duration,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<String, StepError> {
        let (result, mut page) = self.run_unmasked(step, (node, subject), timeout, cancelled);
        // A step that fails may have printed its secret all the same.
        let has_value = || step.all_saves().any(|(_, source)| saving::find(source, &page).is_ok());
        if result.is_ok() && step.saves_values() || has_value() {
            page.text = WITHHELD.to_owned();
        }
        masked_result(step, node, result, &page.text)
    }

    /// The caller has to mask what it stores or shows.
    pub(super) fn run_unmasked(
        &self,
        step: &Step,
        (node, subject): (NodeId, NodeId),
        timeout: Duration,
        cancelled: &dyn Fn() -> bool,
    ) -> (Result<(), StepFailure>, Page) {
        let (me, (nodes, data)) = (usize::from(node.0), self.addresses_and_data(step, node));
        let non_members = &self.config.description.non_members(&self.topology, &self.outsiders());
        let shared = self.shells[me].as_ref().map(|it| it.shared_directory());
        let (data, shared) = (&*data, shared.as_deref());
        let seat = Seat { data, non_members, shared, ..Seat::new(subject.0.into(), &nodes) };
        let mut output = Page::default();
        let mut attempt = || {
            let mut needed = step.needed_values().into_iter();
            if let Some(name) = needed.find(|name| saved_values::get(name).is_none()) {
                return Err(StepFailure::Unusable(format!("no step has saved {name} yet")));
            }
            let operation = step.operation();
            let saves = match (&step.run, &operation) {
                (Some(command), _) => {
                    let controller = self.controller.as_ref().filter(|_| step.is_on_controller);
                    let shell = controller
                        .or(self.shells[me].as_ref())
                        .ok_or_else(|| StepFailure::unusable(NO_SHELL))?;
                    let command =
                        &self.expand(command, seat, timeout).map_err(StepFailure::Unusable)?;
                    let (result, printed) = match step.is_offline {
                        true => shell.run_offline(command, cancelled),
                        false => shell.run(command, cancelled),
                    };
                    output.text = printed;
                    let user = self.topology.nodes()[me].role.user.as_deref();
                    if let Some(user) = user.filter(|_| step.is_offline && !data.is_empty()) {
                        // Only root can, and only its commands leave files of another user.
                        let words = ["chown", "-hRP", "--", user, data].map(String::from).into();
                        let _ =
                            shell.run_offline(&NodeCommand { words, ..command.clone() }, cancelled);
                    }
                    result?;
                    &step.saves
                }
                (None, Some(operation)) => {
                    let request = Requests {
                        operator: self,
                        node,
                        seat,
                        deadline: Instant::now() + timeout,
                        cancelled,
                    };
                    &request.send_all(operation, &mut output)?.saves
                }
                (None, None) => {
                    return Err(StepFailure::unusable("a step needs either run or request"));
                }
            };
            let fill = |text: &str| seat.fill(text).map_err(StepFailure::unusable);
            if let Some(wanted) = &step.equals {
                inequality(&fill(wanted)?, &output.text).map_or(Ok(()), Err)?;
            }
            let wanted = fill(step.contains.as_deref().unwrap_or_default())?;
            if !output.text.contains(&wanted) {
                return Err(StepFailure::MissingText(wanted));
            }
            save_values(saves, node, &output)
        };
        (attempt(), output)
    }

    fn expand(
        &self,
        command: &Command,
        seat: Seat<'_>,
        timeout: Duration,
    ) -> Result<NodeCommand, String> {
        let start =
            self.topology.nodes()[seat.me].role.over(&self.config.description.system, false);
        let variable = |(name, value): (String, String)| Ok((name, seat.fill(&value)?));
        let filled = || -> Result<_, targets_clients::template::UnknownPlace> {
            let environment =
                start.environment.into_iter().map(variable).collect::<Result<_, _>>()?;
            Ok((seat.fill_words(&command.words().unwrap_or_default())?, environment))
        };
        let (words, environment) = filled().map_err(|error| error.to_string())?;
        Ok(NodeCommand { words, environment, directory: self.config.folder.clone(), timeout })
    }
}

/// The end of a step as it may be stored and shown.
pub(super) fn masked_result(
    step: &Step,
    node: NodeId,
    result: Result<(), StepFailure>,
    output: &str,
) -> Result<String, StepError> {
    let output = mask_quoted(output);
    match result {
        Ok(()) => Ok(output),
        Err(why) => {
            Err(StepError { step: shown(step), node, why: mask_quoted(&why.to_string()), output })
        }
    }
}
