//! The clients of simulated servers. This executable is started once more, as a traced program, so
//! the clients, set-up steps and leader probes of real runs work unchanged in virtual time.

use super::greeting::await_answers;
use super::leader::LeaderWatch;
use super::operator::Operator;
use super::start::await_ready;
use super::{ExternalSystem, SystemConfig};
use checkers_core::history::{Datum, Op};
use futures_util::stream::{FuturesUnordered, StreamExt};
use parking_lot::{Mutex, MutexGuard};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::error::Error;
use std::io::{self, Write};
use std::net::SocketAddr;
use std::os::fd::AsFd;
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::ExitStatus;
use std::sync::Arc;
use std::sync::atomic::{AtomicI32, AtomicU64, Ordering::Relaxed};
use std::sync::mpsc::{Sender, channel};
use std::time::Duration;
use targets_core::address_book::AddressBook;
use targets_core::client::Client;
use targets_core::interfaces::Interface;
use targets_core::links::{Endpoint, NodeId};
use targets_core::remote_client::ClientOptions;
use targets_core::system::{ClientSeat, SimulationSpec, System};
use targets_core::{node_names, threads};
use targets_linux::cluster::CommandError;
use targets_linux::cluster::{NODE_PORT, NodeCommand, NodeShell};
use targets_linux::namespace::address;
use targets_virtual_time::servers::messages::{Notice, Order, json_line};
use targets_virtual_time::virtual_time::DATA_DIRECTORY;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::net::unix::pipe;

/// The only argument with which this executable is the clients of a simulation.
pub const CLIENTS_FLAG: &str = "--sim-clients";

/// In the memory of the clients' machine, since it holds secrets.
pub(super) const SETTINGS_FILE: &str = "/dev/shm/clients.json";

/// The simulator collects it.
const LOG: &str = "/dev/stderr";

/// Probes are a large part of a light load, so they slow down unless the run depends on them.
const IDLE_PROBE_FACTOR: u32 = 10;

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct ClientSettings {
    config: SystemConfig,
    interface: usize,
    nodes: u8,
    clients: u32,
    op_timeout: Duration,
}

impl ClientSettings {
    pub(super) fn new(config: &SystemConfig, folder: PathBuf, spec: &SimulationSpec) -> Self {
        let SimulationSpec { nodes, clients, op_timeout, .. } = *spec;
        let interface = Interface::ALL.iter().position(|it| *it == spec.interface);
        let mut config = SystemConfig { folder, ..config.clone() };
        config
            .ready_headers
            .extend(targets_clients::drivers::storable_headers(&config.description.client));
        Self { config, interface: interface.expect("it lists all"), nodes, clients, op_timeout }
    }
}

/// The same as those of local nodes.
pub(super) fn server_addresses(nodes: u8) -> Vec<SocketAddr> {
    (0..nodes).map(|node| (address(Endpoint::Node(NodeId(node))), NODE_PORT).into()).collect()
}

fn notify(notice: &Notice) {
    // A single write, so that a login adds no system call to the schedule.
    let tokens = targets_core::secrets::take_new_tokens().into_iter().map(Notice::Token);
    let saved = targets_core::saved_values::take_new().into_iter().map(Notice::SavedValue);
    let lines =
        Vec::from_iter(tokens.chain(saved).flat_map(|it| json_line(&it)).chain(json_line(notice)));
    io::stdout().write_all(&lines).expect("the simulator takes every write");
}

/// Commands that the world runs on nodes: how each has ended and its output go to these senders.
#[derive(Debug, Default)]
struct Commands {
    last_id: AtomicU64,
    waiting: Mutex<BTreeMap<u64, Sender<(ExitStatus, String)>>>,
}

impl Commands {
    fn waiting(&self) -> MutexGuard<'_, BTreeMap<u64, Sender<(ExitStatus, String)>>> {
        self.waiting.lock()
    }
}

#[derive(Debug)]
struct SimulatedShell(NodeId, Arc<Commands>);

impl NodeShell for SimulatedShell {
    fn run(
        &self,
        command: &NodeCommand,
        _: &dyn Fn() -> bool,
    ) -> (Result<(), CommandError>, String) {
        let NodeCommand { words, environment, directory, timeout } = command.clone();
        if words.is_empty() {
            return (Err(CommandError::not_run("no command given")), String::new());
        }
        let (id, node, (sender, end)) = (self.1.last_id.fetch_add(1, Relaxed), self.0, channel());
        self.1.waiting().insert(id, sender);
        notify(&Notice::Run { id, node, words, environment, directory });
        match end.recv_timeout(timeout) {
            Ok((status, output)) => (CommandError::check(status), output),
            Err(_) => {
                notify(&Notice::Cancel { id, node });
                (Err(CommandError::TimedOut(timeout)), String::new())
            }
        }
    }

    fn data_directory(&self) -> String {
        DATA_DIRECTORY.to_owned()
    }
}

struct Cluster {
    system: ExternalSystem,
    interface: Interface,
    addresses: Arc<[SocketAddr]>,
    options: ClientOptions,
    operator: Arc<Operator>,
    leader: LeaderWatch,
    commands: Arc<Commands>,
    /// For each node, the start whose readiness is awaited; 0 if none is.
    starts: Vec<AtomicI32>,
}

/// Serves the orders on standard input, until that ends.
///
/// # Errors
/// The clients cannot be created, or the simulator did not start this process.
pub fn serve_clients() -> Result<(), Box<dyn Error>> {
    // Through a `Value`, whose deserializer of a system file is compiled anyway.
    let json: serde_json::Value = serde_json::from_slice(&std::fs::read(SETTINGS_FILE)?)?;
    let settings = ClientSettings::deserialize(&json)?;
    let ClientSettings { config, interface, nodes, clients, op_timeout } = settings;
    node_names::install(config.description.topology(nodes).labels());
    let (addresses, commands) = (Arc::from(server_addresses(nodes)), Arc::<Commands>::default());
    let shell = |node| Some(Arc::new(SimulatedShell(NodeId(node), Arc::clone(&commands))) as _);
    let (book, shells) =
        (AddressBook::from(Arc::clone(&addresses)), (0..nodes).map(shell).collect());
    let operator = Arc::new(Operator::with_shells(config.clone(), book, shells, Path::new(LOG)));
    let cluster = Arc::new(Cluster {
        system: ExternalSystem::new(config),
        interface: Interface::ALL[interface],
        addresses,
        options: ClientOptions { op_timeout, ..ClientOptions::default() },
        leader: LeaderWatch::announcing(nodes.into(), |node, note| {
            notify(&Notice::Announce { node, note });
        }),
        operator,
        commands,
        starts: (0..nodes).map(|_| AtomicI32::new(0)).collect(),
    });
    tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?
        .block_on(cluster.serve(clients))
}

impl Cluster {
    fn seat(&self) -> ClientSeat<'_> {
        let Self { interface, addresses, options, .. } = self;
        ClientSeat {
            interface: *interface,
            addresses,
            options: *options,
            log: Path::new(LOG),
            tap: None,
        }
    }

    async fn serve(self: Arc<Self>, count: u32) -> Result<(), Box<dyn Error>> {
        let new_clients = || {
            let clients = self.system.followers(&self.seat(), &self.operator.book, count)?;
            Ok::<_, String>(Vec::from_iter(clients.into_iter().map(Some)))
        };
        let mut idle = new_clients()?;
        let stdin = pipe::Receiver::from_owned_fd(io::stdin().as_fd().try_clone_to_owned()?)?;
        let (mut orders, mut busy) = (BufReader::new(stdin).lines(), FuturesUnordered::new());
        let mut functions = BTreeMap::<String, &'static str>::new();
        let mut is_first_start = true;
        // The first clients were created before the steps that save their credentials.
        let client = &self.system.config().description.client;
        let mut lacks_saved_values = !client.values_needed_from_steps().is_empty();
        loop {
            let line = tokio::select! {
                biased;
                Some((number, client)) = busy.next() => {
                    idle[number] = Some(client);
                    continue;
                }
                line = orders.next_line() => line?,
            };
            let Some(line) = line else { return Ok(()) };
            match serde_json::from_str(&line)? {
                Order::Invoke { client: number, node, f, key, value } => {
                    if std::mem::take(&mut lacks_saved_values) {
                        idle = new_clients()?;
                    }
                    let f = *functions.entry(f).or_insert_with_key(|name| name.clone().leak());
                    let mut client = idle[number as usize].take().ok_or("a client is busy")?;
                    busy.push(async move {
                        let op = Op { f, key, value: Datum::from_json(value) };
                        let outcome = client.invoke(node, &op).await.into();
                        notify(&Notice::Completed { client: number, outcome });
                        (number as usize, client)
                    });
                }
                Order::ReplaceClients { first } => {
                    idle.truncate(first as usize);
                    idle.extend(new_clients()?.into_iter().skip(first as usize));
                }
                Order::AwaitReady { node, start } => {
                    self.starts[usize::from(node.0)].store(start.unwrap_or(0), Relaxed);
                    if let Some(start) = start {
                        if std::mem::take(&mut is_first_start) {
                            self.operator.begin_early_setup();
                        }
                        self.operator.begin_after_start(node);
                        self.in_thread(move |cluster| cluster.report_readiness(node, start));
                    }
                }
                Order::SetUp { follows_leader } => {
                    self.in_thread(move |it| notify(&Notice::SetUp(it.set_up(follows_leader))));
                }
                Order::RunFault { id, name, node, is_undo } => self.in_thread(move |cluster| {
                    let result = cluster.operator.run_fault_briefly(&name, node, is_undo);
                    notify(&Notice::FaultEnded { id, result });
                }),
                Order::Query { id, query } => self.in_thread(move |cluster| {
                    notify(&Notice::QueryEnded {
                        id,
                        results: cluster.operator.query(&query, &|| false),
                    });
                }),
                Order::CommandEnded { id, status, output } => {
                    // Nobody waits for one that has timed out.
                    let _ = self
                        .commands
                        .waiting()
                        .remove(&id)
                        .map(|it| it.send((ExitStatus::from_raw(status), output)));
                }
                Order::LoggedLeading(node) => self.leader.note_logged(node),
            }
        }
    }

    fn in_thread(self: &Arc<Self>, work: impl FnOnce(&Self) + Send + 'static) {
        let cluster = Arc::clone(self);
        threads::spawn("clients", move || work(&cluster));
    }

    fn report_readiness(&self, node: NodeId, start: i32) {
        let is_awaited = || self.starts[usize::from(node.0)].load(Relaxed) == start;
        match await_ready(self.system.config(), &self.addresses, node, &is_awaited) {
            Ok(()) => notify(&Notice::Ready { node, start }),
            Err(why) => notify(&Notice::SetUp(Err(why))),
        }
    }

    fn set_up(&self, follows_leader: bool) -> Result<(), String> {
        let (file, seat) = (&self.system.config().description, self.seat());
        self.operator
            .set_up(&|| false)
            .map_err(|error| format!("a [cluster] step failed: {error}"))?;
        if file.finds_leader() {
            let seat = ClientSeat { options: ClientOptions::default(), ..seat };
            let client = || self.system.clients(&seat, 1)?.pop().ok_or("no client".to_owned());
            self.leader.probe(&self.operator, &client)?;
        }
        let asked = self.operator.topology.client_nodes().min(self.addresses.len() as u8);
        let asked = self.operator.outsiders().first().map_or(asked, |it| asked.min(it.0));
        if let Some(silence) = await_answers(&self.system, seat, asked)? {
            return Err(format!("{}: {}", silence.summary(), silence.why));
        }
        self.leader.await_first(file, &|| false)?;
        if !follows_leader {
            self.leader.slow_down(IDLE_PROBE_FACTOR);
        }
        Ok(())
    }
}
