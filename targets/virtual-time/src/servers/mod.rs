//! A world of unmodified programs. Each node is a machine that runs in virtual time, and one more
//! machine runs the clients of TCP servers. It has the simulator's links and traces.
//!
//! ```text
//!   runner --invoke--> Order --> clients' machine --Segment--> links --> node's machine
//!          <--Completion-- Notice --'                                      '--> log, events
//! ```
//!
//! ```text
//!   host          stepping a machine, and what it reports     tcp          delivery over links
//!   clients       talking to the clients' process             messages     what is said there
//!   environment   the world as faults see it                  traffic      traces of segments
//!   connections   resets and held replies                     stalls       held-back threads
//!   lines         nodes without sockets, and their clients    refusals     crashes that they cause
//! ```

mod clients;
mod connections;
mod environment;
mod host;
mod lines;
pub mod messages;
mod refusals;
mod stalls;
mod tcp;
mod traffic;

pub use environment::capabilities;
pub use lines::{Destination, LINE_BYTES_MAX, LineProtocol, Lines};

use crate::virtual_time::{Action, Content, CorePin, Launch, Machine};
use checkers_core::history::Op;
use checkers_core::history::trace::Trace;
use clients::Clients;
use host::Host;
use std::collections::VecDeque;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};
use targets_core::environment::{NodeEvent, NodeNews};
use targets_core::events::EventHub;
use targets_core::links::NodeId;
use targets_core::markers::Passage;
use targets_core::node_settings::NodeSettings;
use targets_core::seed::Seed;
use targets_core::sim::network::Network;
use targets_core::sim::queue::{Due, Queue, What};
use targets_core::sim::tracing::Tracer;
use targets_core::sim::{Advanced, Completion, ProgramOutput, Simulation};
use targets_core::simulation::{FaultCommands, ServerOptions, SimulatedServers};
use targets_core::system::SimulationSpec;
use targets_core::traffic::TrafficWatch;
use targets_core::vec_map::VecMap;
use tcp::{Moment, Tcp};

/// How nodes and clients talk.
#[derive(Debug)]
pub enum Transport {
    /// Through sockets, with this process for the clients.
    Tcp(Launch),
    /// Through standard input and output.
    Lines(Lines),
}

/// Says how a node starts after its settings have changed.
pub trait Launcher: std::fmt::Debug + Send {
    fn launch(
        &self,
        node: usize,
        settings: &NodeSettings,
    ) -> Result<Launch, Box<dyn std::error::Error>>;
}

/// How the processes of a world start.
#[derive(Debug)]
pub struct Launches {
    /// The next start of each node.
    pub nodes: Vec<Launch>,
    pub launcher: Box<dyn Launcher>,
    /// Each group is ready before the next one starts.
    pub start_order: Vec<Vec<NodeId>>,
    pub transport: Transport,
    /// The line with which these nodes say that they lead.
    pub leader_log: Option<(regex::Regex, Vec<NodeId>)>,
}

#[derive(Debug)]
pub struct ServerWorld {
    seed: Seed,
    launches: Launches,
    boot_ms: (u32, u32),
    now_ns: u64,
    queue: Queue,
    tcp: Tcp,
    connections: connections::Connections,
    stalls: VecMap<u32, stalls::StallFault>,
    /// The nodes, and behind them the clients.
    hosts: Vec<Host>,
    clients: Clients,
    completed: VecDeque<Completion>,
    news: Vec<NodeNews>,
    has_news: bool,
    events: Option<(Arc<EventHub>, TrafficWatch)>,
    /// Stands for time zero, since the hub counts in instants.
    origin: Instant,
    tracer: Option<Tracer>,
    output: ProgramOutput,
    _core: Option<CorePin>,
}

impl ServerWorld {
    /// Nothing runs yet.
    pub fn new(launches: Launches, spec: &SimulationSpec) -> Self {
        let hosts = usize::from(spec.nodes) + 1;
        let (queue, completed, news, has_news, events, tracer) = Default::default();
        Self {
            seed: spec.seed,
            launches,
            boot_ms: spec.calm.boot_ms,
            now_ns: 0,
            queue,
            tcp: Tcp::new(Network::new(spec.nodes, spec.calm.link_delay_us, spec.seed)),
            hosts: (0..hosts).map(|_| Host::default()).collect(),
            connections: connections::Connections::default(),
            stalls: VecMap::new(),
            clients: Clients::new(),
            completed,
            news,
            has_news,
            events,
            origin: Instant::now(),
            tracer,
            output: ProgramOutput::new(hosts),
            _core: CorePin::take(),
        }
    }

    /// The position of the clients' host, which is also the number of nodes.
    fn clients_at(&self) -> usize {
        self.hosts.len() - 1
    }

    fn exchanges_lines(&self) -> bool {
        matches!(self.launches.transport, Transport::Lines(_))
    }

    fn hub(&self) -> Option<&Arc<EventHub>> {
        let (hub, _) = self.events.as_ref()?;
        hub.set_virtual_time(self.origin + Duration::from_nanos(self.now_ns));
        Some(hub)
    }

    fn tell(&mut self, at: usize, what: NodeEvent) {
        self.has_news = true;
        self.news.push(NodeNews { node: NodeId(at as u8), what });
    }

    fn fail(&mut self, why: String) {
        self.output.failure.get_or_insert(why);
        self.clients.abandon(&mut self.completed);
        self.has_news = true;
    }

    fn with_tcp<T>(&mut self, act: impl FnOnce(&mut Tcp, &mut Moment<'_>) -> T) -> T {
        let (now_ns, nodes) = (self.now_ns, self.clients_at());
        let mut tracer = self.tracer.as_mut().filter(|tracer| tracer.is_open(now_ns));
        let mut observe = |transmission: tcp::Transmission<'_>| {
            tracer.iter_mut().for_each(|it| traffic::trace(it, now_ns, nodes, &transmission));
        };
        act(&mut self.tcp, &mut Moment { now_ns, queue: &mut self.queue, observe: &mut observe })
    }

    fn trace_node(&mut self, node: NodeId, text: std::fmt::Arguments<'_>) {
        self.tracer.iter_mut().for_each(|tracer| tracer.node(self.now_ns, node, text));
    }

    fn handle(&mut self, Due { ticket, what, .. }: Due) {
        match what {
            What::Arrival { flight } => {
                let arrived = self.with_tcp(|tcp, moment| tcp.arrive(moment, flight, ticket));
                let Some(((from, to), segments)) = arrived else { return };
                for segment in segments {
                    self.trace_markers(Passage::Exit, (from, to), &segment);
                    if let Content::Line(line) = &segment.content {
                        self.deliver_line(to, line);
                    } else {
                        self.hosts[to].segments.push(segment);
                        self.wake_now(to);
                    }
                }
            }
            What::Retransmission => self.with_tcp(|tcp, moment| tcp.retransmit(moment, ticket)),
            What::Timers { node } => self.wake(node.into(), ticket),
            What::Done { node } => self.publish_until(node.into(), self.now_ns),
            What::Patience { caller } => self.give_up(caller, ticket),
            What::Held { .. } => unreachable!("servers plan no such thing"),
        }
    }
}

impl Simulation for ServerWorld {
    fn now_ns(&self) -> u64 {
        self.now_ns
    }

    fn advance(&mut self, until_ns: u64) -> Advanced {
        self.release_operations();
        self.check_stuck_restarts();
        self.start_fault_commands();
        loop {
            if let Some(completion) = self.completed.pop_front() {
                return Advanced::Completed(completion);
            }
            if std::mem::take(&mut self.has_news) {
                return Advanced::News;
            }
            match self.queue.next(until_ns) {
                Some(due) => {
                    self.now_ns = self.now_ns.max(due.at_ns);
                    self.handle(due);
                }
                None if until_ns == u64::MAX => self.fail("the simulated clients hang".to_owned()),
                None => {
                    self.now_ns = self.now_ns.max(until_ns);
                    return Advanced::Time;
                }
            }
        }
    }

    fn invoke(&mut self, client: u32, node: NodeId, op: &Op) {
        self.send_operation(client, node, op);
    }

    fn reseed(&mut self, seed: Seed) {
        self.seed = seed;
        self.tcp.network.reseed(seed);
        let mut stream = seed.stream("hosts");
        self.hosts.iter_mut().for_each(|host| host.actions.push(Action::Reseed(stream.draw())));
    }

    fn places(&self) -> Vec<(String, u64)> {
        Vec::new()
    }

    fn keep_trace(&mut self, window_ns: (u64, u64)) {
        self.tracer = Some(Tracer::new(window_ns, self.clients_at() as u8));
    }

    fn take_trace(&mut self) -> Option<Trace> {
        self.tracer.as_mut().map(Tracer::take)
    }

    fn has_failed(&self) -> bool {
        self.output.failure.is_some()
    }

    fn take_program_output(&mut self) -> Option<ProgramOutput> {
        let mut output = std::mem::replace(&mut self.output, ProgramOutput::new(self.hosts.len()));
        output.clients_log = output.logs.pop().unwrap_or_default();
        Some(output)
    }

    fn export_files(&mut self, node: NodeId, directory: &Path) {
        self.act(node.0.into(), Action::Export(directory.into()));
    }

    fn detach(&mut self, node: NodeId) -> Vec<(u32, String)> {
        self.act(node.0.into(), Action::Detach);
        self.hosts[usize::from(node.0)].machine.iter().flat_map(Machine::processes).collect()
    }

    fn servers(&mut self) -> Option<&mut dyn SimulatedServers> {
        Some(self)
    }
}

impl SimulatedServers for ServerWorld {
    fn set_up(&mut self, options: ServerOptions, stop: &dyn Fn() -> bool) {
        self.events = options.watches_events.then(|| {
            let hub = Arc::new(EventHub::default());
            (Arc::clone(&hub), TrafficWatch::new(hub, self.clients_at()))
        });
        self.bring_up(options.follows_leader, stop);
    }

    fn fault_commands(&self) -> FaultCommands {
        self.clients.fault_commands()
    }

    fn queries(&self) -> Option<targets_core::inspection::StartQuery> {
        Some(self.clients.queries())
    }

    fn take_permanent_errors(&mut self) -> Vec<(NodeId, targets_core::child_exits::ChildExit)> {
        self.output.child_exits.take_permanent_errors()
    }

    fn replace_clients(&mut self, first: u32) {
        self.order(&messages::Order::ReplaceClients { first });
    }

    fn log(&self, node: NodeId) -> &str {
        &self.output.logs[usize::from(node.0)]
    }
}
