//! The world's side of the clients' process: operations, readiness, set-up and commands.

use super::ServerWorld;
use super::messages::{Notice, Order, json_line};
use crate::virtual_time::{Action, ProcessSpec};
use checkers_core::history::{Op, Outcome};
use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use targets_core::environment::Death;
use targets_core::environment::{Environment, NodeEvent};
use targets_core::inspection::{CommandResult, Query, StartQuery};
use targets_core::links::NodeId;
use targets_core::simulation::{Completion, FaultCommands, Simulation};
use targets_core::vec_map::VecMap;

/// As on real nodes.
const READY_WITHIN_NS: u64 = 60_000_000_000;

const NOT_READY: &str =
    "it is not ready after 60s; it must listen on {ip}, and `ready` can name the port";
const NO_ANSWER: &str = "it did not answer `init` within 60s";

/// How often a set-up looks whether the user has interrupted it.
const LOOK_EVERY_NS: u64 = 2_000_000;

type FaultResult = Sender<Result<String, String>>;
type QueryRequest = (Query, Sender<Vec<CommandResult>>);
type FaultRequest = (String, NodeId, bool, FaultResult);

#[derive(Debug)]
pub(super) struct Clients {
    /// The node that each busy client has asked.
    asked: VecMap<u32, NodeId>,
    is_set_up: bool,
    fault_requests: (Sender<FaultRequest>, Receiver<FaultRequest>),
    fault_results: VecMap<u64, FaultResult>,
    last_fault: u64,
    query_requests: (Sender<QueryRequest>, Receiver<QueryRequest>),
    query_results: VecMap<u64, Sender<Vec<CommandResult>>>,
}

impl Clients {
    pub(super) fn new() -> Self {
        let (asked, is_set_up, fault_results, last_fault) = Default::default();
        Self {
            asked,
            is_set_up,
            fault_requests: channel(),
            fault_results,
            last_fault,
            query_requests: channel(),
            query_results: VecMap::new(),
        }
    }

    pub(super) fn fault_commands(&self) -> FaultCommands {
        let requests = self.fault_requests.0.clone();
        Arc::new(move |name, node, is_undo| {
            let (result, receiver) = channel();
            // Without a world the result's sender is dropped, which the engine reports.
            let _ = requests.send((name.to_owned(), node, is_undo, result));
            receiver
        })
    }

    pub(super) fn queries(&self) -> StartQuery {
        let requests = self.query_requests.0.clone();
        Arc::new(move |query| {
            let (results, receiver) = channel();
            let _ = requests.send((query, results));
            receiver
        })
    }

    pub(super) fn waiting_for(&self, node: NodeId) -> Vec<u32> {
        self.asked.iter().filter(|(_, asked)| **asked == node).map(|(client, _)| *client).collect()
    }

    /// Ends everything that waits for the clients, after the world has failed.
    pub(super) fn abandon(&mut self, completed: &mut VecDeque<Completion>) {
        let unknown = |client| Completion { client, outcome: Outcome::Info("abandoned".into()) };
        completed.extend(std::mem::take(&mut self.asked).keys().copied().map(unknown));
        self.fault_results.clear();
        self.query_results.clear();
    }
}

impl ServerWorld {
    pub(super) fn order(&mut self, order: &Order) {
        if self.exchanges_lines() {
            return;
        }
        let at = self.clients_at();
        self.hosts[at].stdin.extend(json_line(order));
        self.wake_now(at);
    }

    /// Starts everything, and waits until the cluster is set up. Its news stay for the engine.
    pub(super) fn bring_up(&mut self, follows_leader: bool, stop: &dyn Fn() -> bool) {
        let nodes = self.clients_at();
        if let super::Transport::Tcp(clients) = &self.launches.transport {
            self.launch(nodes, clients.clone());
        }
        let not_ready = if self.exchanges_lines() { NO_ANSWER } else { NOT_READY };
        let (mut groups, mut started) = (self.launches.start_order.clone().into_iter(), Vec::new());
        let mut has_ordered = false;
        while !(self.clients.is_set_up || self.has_failed() || stop()) {
            if started.iter().all(|at: &usize| self.hosts[*at].is_ready) {
                for node in groups.next().unwrap_or_default() {
                    self.start(node).expect("it does not run yet");
                    started.push(node.0.into());
                }
            }
            self.advance(self.now_ns + LOOK_EVERY_NS);
            let dead = self
                .hosts
                .iter()
                .enumerate()
                .find_map(|(at, it)| Some((at, it.end.as_ref()?.to_string())));
            let mut order = self.launches.start_order.iter().flatten().map(|it| usize::from(it.0));
            let silent = order.find(|at| !self.hosts[*at].is_ready);
            let late = silent.filter(|_| self.now_ns > READY_WITHIN_NS);
            if let Some((at, how)) = dead.or(late.map(|at| (at, not_ready.to_owned()))) {
                let (name, tail) = (self.name_of(at), self.output.log_tail(at));
                self.fail(format!(
                    "{name} did not start in the simulator: {how}{tail}\nto compare with a real \
                     run: --on local"
                ));
            } else if silent.is_none() && !std::mem::replace(&mut has_ordered, true) {
                self.order(&Order::SetUp { follows_leader });
                self.clients.is_set_up = self.exchanges_lines();
            }
        }
    }

    pub(super) fn send_operation(&mut self, client: u32, node: NodeId, op: &Op) {
        self.clients.asked.insert(client, node);
        if self.has_failed() {
            return self.clients.abandon(&mut self.completed);
        }
        let key = op.key.map_or_default(|key| format!(" key {key}"));
        self.trace_client(client, node, true, format_args!("{}{key} {}", op.f, op.value));
        if self.exchanges_lines() {
            return self.send_request(client, node, op);
        }
        let (f, key, value) = (op.f.to_owned(), op.key, op.value.to_json());
        self.order(&Order::Invoke { client, node, f, key, value });
    }

    pub(super) fn start_fault_commands(&mut self) {
        while let Ok((query, results)) = self.clients.query_requests.1.try_recv() {
            self.clients.last_fault += 1;
            let id = self.clients.last_fault;
            if !self.has_failed() {
                self.clients.query_results.insert(id, results);
                self.order(&Order::Query { id, query });
            }
        }
        while let Ok((name, node, is_undo, result)) = self.clients.fault_requests.1.try_recv() {
            self.clients.last_fault += 1;
            let id = self.clients.last_fault;
            if !self.has_failed() {
                self.clients.fault_results.insert(id, result);
                self.order(&Order::RunFault { id, name, node, is_undo });
            }
        }
    }

    pub(super) fn hear_clients(&mut self, stdout: &[u8], end: Option<Death>) {
        let at = self.clients_at();
        let lines = self.hosts[at].whole_lines(stdout);
        for line in lines.split_inclusive(|byte| *byte == b'\n') {
            match serde_json::from_slice(line) {
                Ok(notice) => self.hear(notice),
                Err(error) => self.fail(format!("the simulated clients wrote no JSON: {error}")),
            }
        }
        if let Some(how) = end {
            let tail = self.output.log_tail(at);
            self.fail(format!("the simulated clients have ended with {how}{tail}"));
        }
    }

    fn hear(&mut self, notice: Notice) {
        match notice {
            Notice::Ready { node, start } => {
                if self.hosts[usize::from(node.0)].starts == start {
                    self.note_ready(node);
                }
            }
            Notice::SetUp(Ok(())) => (self.clients.is_set_up, self.has_news) = (true, true),
            Notice::SetUp(Err(why)) => {
                let tail = self.output.log_tail(self.clients_at());
                self.fail(format!("{why}{tail}\nto compare with a real run: --on local"));
            }
            Notice::Completed { client, outcome } => self.complete(client, outcome.into()),
            Notice::FaultEnded { id, result } => {
                self.has_news = true;
                // Nobody waits for it if the run is over.
                let _ = self.clients.fault_results.remove(&id).map(|it| it.send(result));
            }
            Notice::QueryEnded { id, results } => {
                self.has_news = true;
                let _ = self.clients.query_results.remove(&id).map(|it| it.send(results));
            }
            Notice::Announce { node, note } => self.tell(node.0.into(), NodeEvent::Note(note)),
            Notice::Token(token) => targets_core::secrets::register_token(&token),
            Notice::SavedValue(value) => targets_core::saved_values::register(&value),
            Notice::Run { id, node, words, environment, directory } => {
                let at = usize::from(node.0);
                let mut all = self.launches.nodes[at].processes[0].environment.clone();
                all.retain(|it| {
                    environment.iter().all(|(name, _)| it.split('=').next() != Some(name))
                });
                all.extend(environment.iter().map(|(name, value)| format!("{name}={value}")));
                let directory = directory.to_string_lossy().into_owned();
                let process = ProcessSpec { words, directory, environment: all, user: None };
                self.hosts[at].actions.push(Action::Run { id, process });
                self.wake_now(at);
            }
            Notice::Cancel { id, node } => {
                self.hosts[usize::from(node.0)].actions.push(Action::Cancel { id });
                self.wake_now(node.0.into());
            }
        }
    }

    pub(super) fn note_ready(&mut self, node: NodeId) {
        let host = &mut self.hosts[usize::from(node.0)];
        if host.is_running() && !std::mem::replace(&mut host.is_ready, true) {
            host.permanent_children.node_serves();
            self.hub().into_iter().for_each(|hub| hub.node_is_ready(node));
            self.trace_node(node, format_args!("ready"));
            self.tell(node.0.into(), NodeEvent::Serving);
        }
    }

    pub(super) fn complete(&mut self, client: u32, outcome: Outcome) {
        let Some(node) = self.clients.asked.remove(&client) else { return };
        match &outcome {
            Outcome::Ok(it) => self.trace_client(client, node, false, format_args!("ok {it}")),
            Outcome::Fail(why) | Outcome::Info(why) => {
                let why = targets_core::secrets::mask_error(why);
                self.trace_client(client, node, false, format_args!("error: {why}"));
            }
        }
        self.completed.push_back(Completion { client, outcome });
    }

    /// A client's bytes may hold its password, so a trace has its operations instead.
    fn trace_client(
        &mut self,
        client: u32,
        node: NodeId,
        is_request: bool,
        text: std::fmt::Arguments<'_>,
    ) {
        let Some(tracer) = self.tracer.as_mut().filter(|it| it.is_open(self.now_ns)) else {
            return;
        };
        let (client, node) = (format!("client {client}"), node.to_string());
        tracer.exchanged(
            self.now_ns,
            if is_request { (client, node) } else { (node, client) },
            &text,
        );
    }
}
