//! What is done to the packets of one host, by a process that has the rights for it.
//!
//! ```text
//!   from another host of the run  --in-->   table: SSH passes, the rest of the run's ports
//!   to the clients                --out-->    |
//!                                             v
//!                                   queue --- late, lost, or at once ---> on its way
//! ```
//!
//! In a Kubernetes pod, a Service hides the server's address from the client, but not the client's
//! from the server. So the server's end of a connection decides about both directions. A cut is
//! applied at both ends, so that it also holds while one pod has no agent.
//!
//! The table holds nothing while nothing is wrong. It belongs to this process, and the kernel
//! passes the queue over when nobody listens, so that both end with it: packets go as before. The
//! process ends when its input does.

use super::crossings::{Owner, Passage, PassedFlows, Port, exclusive_protocols, owners};
use super::discovery::{listening_ports, sockets};
use super::link_table::{LinkTable, QUEUE};
use super::words::{Counted, Links, Part, say, write_line};
use nfq::{Message, Queue, Verdict};
use nix::poll::{PollFd, PollFlags, ppoll};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::collections::{BTreeSet, BinaryHeap};
use std::io::{self, BufRead, BufReader};
use std::net::{IpAddr, Ipv4Addr};
use std::os::fd::AsFd;
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};
use targets_core::environment::LinkCounters;
use targets_core::links::Link;
use targets_core::links::course::{Course, Fate};
use targets_linux::interfaces::interfaces;
use targets_linux::ip_packet::{Flow, IpPacket, TCP, UDP};
use targets_linux::relays::{Call, CallWatch, Scope, SharedHost};
use targets_linux::sys::monotonic_ns;

const PACKETS_MAX: u32 = 1 << 16;

/// How long it may be before packets are looked after, while links are touched, and otherwise.
const BUSY: Duration = Duration::from_micros(200);
const IDLE: Duration = Duration::from_millis(50);

/// In a pod, the helper's CPU time comes out of the workload's share.
const BUSY_IN_POD: Duration = Duration::from_millis(1);

/// A packet for an unknown address has the host's addresses read again, but no more often.
const ADDRESSES_FRESH_FOR: Duration = Duration::from_millis(20);

/// What the process is told.
#[derive(Debug, Serialize, Deserialize)]
enum Order {
    Guard(Box<Part>),
    /// `pids` are the node's processes.
    Set {
        at_ns: u64,
        links: Links,
        pids: Vec<i32>,
    },
    Count,
    Ports(Vec<i32>),
    TakePassedFlows,
    TakeCalls,
    Owners {
        ports: Vec<Port>,
        pids: Vec<i32>,
    },
}

/// The agent's end of it.
#[derive(Debug)]
pub(super) struct Helper {
    child: Child,
    orders: ChildStdin,
    answers: BufReader<ChildStdout>,
}

impl Helper {
    /// Starts it: as this user if that is root, and otherwise by `sudo`, which must not ask.
    pub(super) fn start() -> Result<Self, String> {
        let program = std::env::current_exe().map_err(|error| error.to_string())?;
        let mut command = match nix::unistd::geteuid().is_root() {
            true => Command::new(&program),
            false => {
                let mut command = Command::new("sudo");
                command.arg("-n").arg(&program);
                command
            }
        };
        command.args(["host", "--packets"]).stdin(Stdio::piped()).stdout(Stdio::piped());
        let failed = |error: io::Error| format!("link faults need root or `sudo -n`: {error}");
        let mut child = command.stderr(Stdio::piped()).spawn().map_err(failed)?;
        let streams = child.stdin.take().zip(child.stdout.take()).ok_or("it has no pipes")?;
        let mut helper = Self { child, orders: streams.0, answers: BufReader::new(streams.1) };
        match helper.answer() {
            Ok(()) => Ok(helper),
            Err(why) => {
                let _ = helper.child.kill();
                let mut complaint = String::new();
                if let Some(mut stderr) = helper.child.stderr.take() {
                    let _ = io::Read::read_to_string(&mut stderr, &mut complaint);
                }
                let complaint = complaint.lines().next().unwrap_or_default();
                let why = if complaint.is_empty() { &why } else { complaint };
                Err(format!("link faults need root or `sudo -n`: {why}"))
            }
        }
    }

    /// Says whose packets may be touched.
    pub(super) fn guard(&mut self, part: &Part) -> Result<(), String> {
        self.ask(&Order::Guard(Box::new(part.clone())))
    }

    pub(super) fn set(&mut self, at_ns: u64, links: Links, pids: Vec<i32>) -> Result<(), String> {
        self.ask(&Order::Set { at_ns, links, pids })
    }

    pub(super) fn count(&mut self) -> Result<Vec<Counted>, String> {
        self.ask(&Order::Count)
    }

    /// The ports on which these processes listen, which only root sees of another user's.
    pub(super) fn ports(&mut self, pids: &[i32]) -> Result<Vec<u16>, String> {
        self.ask(&Order::Ports(pids.to_vec()))
    }

    pub(super) fn take_passed_flows(&mut self) -> Result<Vec<(Passage, Flow)>, String> {
        self.ask(&Order::TakePassedFlows)
    }

    pub(super) fn take_calls(&mut self) -> Result<Vec<Call>, String> {
        self.ask(&Order::TakeCalls)
    }

    pub(super) fn owners(
        &mut self,
        ports: Vec<Port>,
        pids: Vec<i32>,
    ) -> Result<Vec<Owner>, String> {
        self.ask(&Order::Owners { ports, pids })
    }

    fn ask<T: DeserializeOwned>(&mut self, order: &Order) -> Result<T, String> {
        write_line(&self.orders, order).map_err(|error| error.to_string())?;
        self.answer()
    }

    fn answer<T: DeserializeOwned>(&mut self) -> Result<T, String> {
        let mut line = String::new();
        let read = self.answers.read_line(&mut line).map_err(|error| error.to_string())?;
        if read == 0 {
            return Err("the packet helper has exited".to_owned());
        }
        serde_json::from_slice(line.as_bytes()).map_err(|error| error.to_string())?
    }
}

impl Drop for Helper {
    fn drop(&mut self) {
        // Its rules go with it. One that was started by sudo ends with its input.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Touches packets as it is told, until its input ends.
///
/// # Errors
/// What the kernel does not grant.
pub fn serve() -> Result<(), String> {
    let packets = Packets::open();
    say(&packets.as_ref().map(drop));
    let mut packets = packets?;
    let mut input = BufReader::new(io::stdin());
    loop {
        packets.look_after();
        let wait = match packets.is_busy() {
            true if packets.part.as_ref().is_some_and(|part| part.pod.is_some()) => BUSY_IN_POD,
            true => BUSY,
            false => IDLE,
        };
        if input.buffer().is_empty() && !is_ready(wait) {
            continue;
        }
        let mut line = String::new();
        if !matches!(input.read_line(&mut line), Ok(1..)) {
            return Ok(());
        }
        let counted = |way: &Way| Counted { all: way.counters, of_service: way.of_service };
        match serde_json::from_slice(line.as_bytes()) {
            Ok(Order::Guard(part)) => say(&packets.guard(*part)),
            Ok(Order::Set { at_ns, links, pids }) => say(&packets.set(at_ns, links, &pids)),
            Ok(Order::Count) => succeed(Vec::from_iter(packets.ways.iter().map(counted))),
            Ok(Order::Ports(pids)) => succeed(listening_ports(&pids)),
            Ok(Order::TakePassedFlows) => succeed(packets.passed_flows.take()),
            Ok(Order::TakeCalls) => succeed(packets.calls.as_ref().map_or_default(CallWatch::take)),
            Ok(Order::Owners { ports, pids }) => succeed(owners(&ports, &pids)),
            Err(error) => say(&Err::<(), _>(error.to_string())),
        }
    }
}

fn succeed(answer: impl Serialize) {
    say(&Ok::<_, String>(answer));
}

/// The TCP ports on which any container of this pod listens.
fn ports_of_pod() -> Vec<u16> {
    let listeners = sockets("self").into_iter().filter(|it| it.is_tcp && it.listens);
    listeners.map(|socket| socket.local.port()).collect()
}

fn is_ready(wait: Duration) -> bool {
    let input = io::stdin();
    let mut fds = [PollFd::new(input.as_fd(), PollFlags::POLLIN)];
    let timeout = nix::sys::time::TimeSpec::from_duration(wait);
    // A wait of less than a millisecond needs the call that counts in nanoseconds.
    ppoll(&mut fds, Some(timeout), None).unwrap_or(0) > 0
}

/// One directed link that ends or begins here.
struct Way {
    link: Link,
    course: Course,
    counters: LinkCounters,
    /// The packets that were not probes, since the link was last changed.
    of_service: u64,
    held: Vec<Message>,
}

/// A packet that goes on later. Ordered by time, then by arrival.
struct Flight {
    at_ns: u64,
    arrival: u64,
    way: usize,
    message: Message,
}

impl PartialEq for Flight {
    fn eq(&self, other: &Self) -> bool {
        (self.at_ns, self.arrival) == (other.at_ns, other.arrival)
    }
}

impl Eq for Flight {}

impl PartialOrd for Flight {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Flight {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        (self.at_ns, self.arrival).cmp(&(other.at_ns, other.arrival))
    }
}

struct Packets {
    table: Option<LinkTable>,
    queue: Queue,
    part: Option<Part>,
    /// Where the node listens. Other programs' packets are never touched.
    service_ports: BTreeSet<u16>,
    /// The other IP protocols that only the node uses.
    service_protocols: BTreeSet<u8>,
    /// Looks for new ports of a pod. The kernel walks the whole machine's connection table for
    /// that, which must delay neither packets nor the nemesis.
    port_scan: Option<JoinHandle<Vec<u16>>>,
    /// From everybody, by position, and to the clients; of a pod, then to every node.
    ways: Vec<Way>,
    /// The addresses of each node.
    addresses: Vec<Vec<IpAddr>>,
    /// Those of this host with its broadcast addresses, and when they were read.
    own_addresses: Option<(BTreeSet<IpAddr>, Instant)>,
    passed_flows: PassedFlows,
    /// Present while any two nodes are separated.
    calls: Option<CallWatch>,
    flights: BinaryHeap<Reverse<Flight>>,
    arrivals: u64,
}

impl Packets {
    /// Tries table and queue: a host that has none of them says so before the run.
    fn open() -> Result<Self, String> {
        LinkTable::create(0).map_err(|error| error.to_string())?;
        let mut queue = Queue::open().map_err(|error| format!("a packet queue: {error}"))?;
        let set_up = |queue: &mut Queue| -> io::Result<()> {
            queue.bind(QUEUE)?;
            queue.set_queue_max_len(QUEUE, PACKETS_MAX)?;
            // Packets that do not fit pass: a busy host is no fault.
            queue.set_fail_open(QUEUE, true)
        };
        set_up(&mut queue).map_err(|error| format!("a packet queue: {error}"))?;
        queue.set_nonblocking(true);
        let (ways, flights) = (Vec::new(), BinaryHeap::new());
        Ok(Self {
            table: None,
            queue,
            part: None,
            service_ports: BTreeSet::new(),
            service_protocols: BTreeSet::new(),
            port_scan: None,
            ways,
            addresses: Vec::new(),
            own_addresses: None,
            passed_flows: PassedFlows::default(),
            calls: None,
            flights,
            arrivals: 0,
        })
    }

    /// Makes the table. What is not of the run, and SSH, never comes into the queue.
    fn guard(&mut self, part: Part) -> Result<(), String> {
        let others = part.nodes.iter().map(|(address, _)| *address).chain(part.clients);
        for address in others {
            if part.never.contains(&address) {
                return Err(format!("{address} is on the list of protected addresses"));
            }
        }
        self.service_ports =
            part.ports.get(usize::from(part.node.0)).into_iter().flatten().copied().collect();
        if part.pod.is_some() {
            self.service_ports.extend(ports_of_pod());
        }
        self.table = Some(LinkTable::create(part.ssh_port).map_err(|error| error.to_string())?);
        let me = part.node;
        let way = |name: String| Way {
            link: Link::default(),
            course: Course::new(part.seed.stream(&name)),
            counters: LinkCounters::default(),
            of_service: 0,
            held: Vec::new(),
        };
        let from = (1..=part.nodes.len()).map(|n| format!("n{n}")).chain(["clients".to_owned()]);
        let from = from.map(|from| way(format!("link {from}>{me}")));
        let to = (1..=part.nodes.len()).filter(|_| part.pod.is_some());
        let to = to.map(|number| way(format!("link {me}>n{number}")));
        self.ways = from.chain([way(format!("link {me}>clients"))]).chain(to).collect();
        self.part = Some(part);
        Ok(())
    }

    fn is_busy(&self) -> bool {
        !self.flights.is_empty() || self.ways.iter().any(|way| !way.link.is_clear())
    }

    /// Changes all links at this moment.
    fn set(&mut self, at_ns: u64, links: Links, pids: &[i32]) -> Result<(), String> {
        let part = self.part.as_ref().ok_or("the packet helper has not been configured")?;
        // A moment that is far away would be a mistake.
        let left =
            Duration::from_nanos(at_ns.saturating_sub(monotonic_ns())).min(Duration::from_secs(1));
        let to_clients = links.to_clients;
        let is_touched = |at: usize| {
            [&links.from, &links.to]
                .iter()
                .any(|it| it.get(at).is_some_and(|link| !link.is_clear()))
        };
        let peers = links.addresses.iter().enumerate().filter(|(at, _)| is_touched(*at));
        let peers = peers.flat_map(|(_, addresses)| addresses).filter(|it| !it.is_unspecified());
        let mut senders = BTreeSet::from_iter(peers.copied());
        let receivers = match part.pod {
            Some(_) => senders.clone(),
            None => BTreeSet::from_iter(part.clients.filter(|_| !to_clients.is_clear())),
        };
        senders.extend(part.clients.filter(|_| is_touched(part.nodes.len())));
        self.addresses = links.addresses;
        let known_sources = links.reported_addresses.map(BTreeSet::from_iter);
        let asked: Vec<Link> = links.from.into_iter().chain([to_clients]).chain(links.to).collect();
        if asked.len() != self.ways.len() || self.addresses.len() > part.nodes.len() {
            return Err(format!("got {} links, expected {}", asked.len(), self.ways.len()));
        }
        std::thread::sleep(left);
        self.table
            .iter()
            .try_for_each(|it| it.fill(&senders, &receivers, known_sources.as_ref()))
            .map_err(|error| error.to_string())?;
        // A restart may have given it other ports. While it is down, the last ones stay.
        let are_listed = part.running.as_ref().is_some_and(|service| !service.ports.is_empty());
        if !are_listed && asked.iter().any(|link| !link.is_clear()) {
            if part.pod.is_none() {
                self.service_ports.extend(listening_ports(pids));
                self.service_protocols = exclusive_protocols(pids);
            } else if self.port_scan.is_none() {
                self.port_scan = std::thread::Builder::new().spawn(ports_of_pod).ok();
            }
        }
        let now_ns = monotonic_ns();
        let mut flights = std::mem::take(&mut self.flights).into_vec();
        for (at, (way, link)) in self.ways.iter_mut().zip(asked).enumerate() {
            if way.link == link {
                continue;
            }
            (way.link, way.of_service) = (link, 0);
            // What is under way takes no longer than the new link would let it take.
            let latest_ns = now_ns + (u64::from(link.delay_us) + u64::from(link.jitter_us)) * 1000;
            way.course.shorten(latest_ns, now_ns);
            for Reverse(flight) in flights.iter_mut().filter(|flight| flight.0.way == at) {
                flight.at_ns = flight.at_ns.min(latest_ns);
            }
            if !link.hold {
                let held = way.held.drain(..).zip(0..);
                let held = held.map(|(message, arrival)| Flight {
                    at_ns: now_ns,
                    arrival,
                    way: at,
                    message,
                });
                flights.extend(held.map(Reverse));
            }
        }
        self.flights = flights.into();
        self.look_after();
        self.watch_calls(links.separates_nodes)
    }

    fn watch_calls(&mut self, is_wanted: bool) -> Result<(), String> {
        self.calls.take_if(|_| !is_wanted);
        let Some(part) = self.part.as_ref().filter(|_| is_wanted && self.calls.is_none()) else {
            return Ok(());
        };
        let shared_host = part.pod.is_none().then(|| {
            let mut own_ports = self.service_ports.clone();
            own_ports.insert(part.nodes[usize::from(part.node.0)].1);
            let of_peers = part.ports.iter().flatten().chain(part.nodes.iter().map(|it| &it.1));
            let ports_of_all_nodes = of_peers.chain(&own_ports).copied().collect();
            SharedHost { own_ports, ports_of_all_nodes }
        });
        let scope =
            Scope { peers: self.addresses.iter().flatten().copied().collect(), shared_host };
        let watch =
            CallWatch::start(scope).map_err(|it| format!("cannot watch for relays: {it}"))?;
        self.calls = Some(watch);
        Ok(())
    }

    /// Decides about what has come, and lets go what is due.
    fn look_after(&mut self) {
        if let Some(scan) = self.port_scan.take_if(|scan| scan.is_finished()) {
            self.service_ports.extend(scan.join().unwrap_or_default());
        }
        while let Ok(message) = self.queue.recv() {
            self.take(message);
        }
        let now_ns = monotonic_ns();
        while self.flights.peek().is_some_and(|flight| flight.0.at_ns <= now_ns) {
            let Some(Reverse(flight)) = self.flights.pop() else { return };
            let way = &mut self.ways[flight.way];
            if way.link.hold && !way.link.drop {
                way.held.push(flight.message);
                continue;
            }
            let passes = !way.link.drop;
            self.decide(flight.way, flight.message, passes);
        }
    }

    fn take(&mut self, mut message: Message) {
        let Some((at, is_probe)) = self.way_of(&message) else {
            message.set_verdict(Verdict::Accept);
            let _ = self.queue.verdict(message);
            return;
        };
        let now_ns = monotonic_ns();
        let way = &mut self.ways[at];
        way.of_service += u64::from(!is_probe);
        let length = message.get_payload().len();
        let Fate::Goes { first, overtakes, .. } = way.course.admit(&way.link, now_ns, length)
        else {
            self.decide(at, message, false);
            return;
        };
        way.counters.mangled += u64::from(overtakes);
        if let Some(entropy) = first.flip
            && flip(message.get_payload_mut(), entropy)
        {
            way.counters.mangled += 1;
        }
        if first.at_ns <= now_ns && !way.link.hold {
            self.decide(at, message, true);
            return;
        }
        way.counters.delayed += 1;
        self.arrivals += 1;
        let (at_ns, arrival) = (first.at_ns, self.arrivals);
        self.flights.push(Reverse(Flight { at_ns, arrival, way: at, message }));
    }

    fn decide(&mut self, way: usize, mut message: Message, passes: bool) {
        let counters = &mut self.ways[way].counters;
        *(if passes { &mut counters.passed } else { &mut counters.dropped }) += 1;
        message.set_verdict(if passes { Verdict::Accept } else { Verdict::Drop });
        // A packet that the kernel has forgotten needs no verdict.
        let _ = self.queue.verdict(message);
    }

    /// The link of a packet, and whether it is a probe; nothing for one that is not the run's.
    fn way_of(&mut self, message: &Message) -> Option<(usize, bool)> {
        let packet =
            IpPacket::parse(message.get_payload()).filter(|it| !it.is_neighbour_discovery())?;
        if i32::from(message.get_hook()) == libc::NF_INET_LOCAL_OUT {
            self.passed_flows.record(Passage::Sent, &packet);
            return None;
        }
        let is_pod = self.part.as_ref()?.pod.is_some();
        if is_pod { self.way_in_pod(&packet) } else { self.way_on_host(&packet) }
    }

    fn node_of(&self, address: IpAddr) -> Option<usize> {
        self.addresses.iter().position(|it| it.contains(&address))
    }

    /// Whether an address leads to this host. A router also sees the packets of others.
    fn is_own(&mut self, address: IpAddr) -> bool {
        let is_settled = |(known, read): &(BTreeSet<IpAddr>, Instant)| {
            known.contains(&address) || read.elapsed() < ADDRESSES_FRESH_FOR
        };
        if address.is_multicast() || address.is_loopback() || address == Ipv4Addr::BROADCAST {
            return true;
        }
        if !self.own_addresses.as_ref().is_some_and(is_settled) {
            let all = interfaces()
                .into_iter()
                .flatten()
                .flat_map(|it| [it.addresses, it.broadcast_addresses]);
            self.own_addresses = Some((all.flatten().collect(), Instant::now()));
        }
        self.own_addresses.as_ref().is_some_and(|(known, _)| known.contains(&address))
    }

    fn way_on_host(&mut self, packet: &IpPacket<'_>) -> Option<(usize, bool)> {
        let Flow { protocol, from, to } = packet.ends();
        let Part { nodes, node, clients, .. } = self.part.as_ref()?;
        let (nodes, me) = (nodes.len(), usize::from(node.0));
        let peer = self.node_of(from.ip()).filter(|it| *it != me);
        let (way, theirs, ours) = match peer {
            Some(peer) => (peer, from, to),
            None if *clients == Some(from.ip()) => (nodes, from, to),
            None if *clients == Some(to.ip()) => (nodes + 1, to, from),
            None => return None,
        };
        if !self.is_own(ours.ip()) {
            return None;
        }
        let part = self.part.as_ref()?;
        let own_port = part.nodes[me].1;
        let is_probe = protocol == UDP && Some(ours.port()) == own_port.checked_add(1);
        // A connection belongs to the service at the end that listens. The peers of a node that the
        // run has started were not surveyed, and are taken to listen where it does.
        let is_of_peer = |peer: usize| {
            theirs.port() == part.nodes[peer].1
                || part.ports.get(peer).is_some_and(|ports| ports.contains(&theirs.port()))
                || part.running.is_none() && self.service_ports.contains(&theirs.port())
        };
        let is_of_service = match packet.flow() {
            Some(_) => {
                ours.port() == own_port
                    || self.service_ports.contains(&ours.port())
                    || peer.is_some_and(is_of_peer)
            }
            None => self.service_protocols.contains(&protocol),
        };
        let is_protected = [from, to].iter().any(|it| part.never.contains(&it.ip()));
        if (is_probe || is_of_service) && !is_protected {
            return Some((way, is_probe));
        }
        if let Some(peer) = peer.filter(|it| self.ways[*it].link.drop && !is_probe) {
            self.passed_flows.record(Passage::Received(peer), packet);
        }
        None
    }

    /// A pod has its network to itself, so a cut takes every packet.
    fn way_in_pod(&self, packet: &IpPacket<'_>) -> Option<(usize, bool)> {
        let part = self.part.as_ref()?;
        let me = usize::from(part.node.0);
        let sender = self.node_of(packet.source).filter(|it| *it != me);
        let way = match sender {
            Some(peer) => peer,
            None => {
                part.nodes.len() + 2 + self.node_of(packet.destination).filter(|it| *it != me)?
            }
        };
        let is_cut = self.ways.get(way)?.link.drop;
        let Some(flow) = packet.flow() else { return is_cut.then_some((way, false)) };
        let ours = if sender.is_some() { flow.to } else { flow.from };
        let is_decided_here = match flow.protocol {
            TCP => self.service_ports.contains(&ours.port()),
            _ => sender.is_some(),
        };
        let is_probe =
            flow.protocol == UDP && Some(flow.to.port()) == part.nodes[me].1.checked_add(1);
        // A probe has to show that the receiver's end holds.
        (is_decided_here || is_cut && !is_probe).then_some((way, is_probe))
    }
}

/// Flips a bit of the payload and sets the checksum right, so that nobody notices it on the way;
/// says whether there was one.
fn flip(packet: &mut [u8], entropy: u64) -> bool {
    let Some((bit, word, checksum)) = places(packet, entropy) else { return false };
    let read = |packet: &[u8]| {
        u32::from(packet[word]) << 8 | u32::from(packet.get(word + 1).copied().unwrap_or(0))
    };
    let before = read(packet);
    packet[bit / 8] ^= 1 << (bit % 8);
    let after = read(packet);
    let old = u32::from(u16::from_be_bytes([packet[checksum], packet[checksum + 1]]));
    // RFC 1624: the new sum follows from the old one and the change.
    let mut sum = (!old & 0xffff) + (!before & 0xffff) + after;
    while sum > 0xffff {
        sum = (sum & 0xffff) + (sum >> 16);
    }
    packet[checksum..checksum + 2].copy_from_slice(&(!sum as u16).to_be_bytes());
    true
}

/// The bit of the payload that is drawn, where the sixteen bits begin that are summed up with it,
/// and where the checksum stands.
fn places(packet: &[u8], entropy: u64) -> Option<(usize, usize, usize)> {
    let parsed = IpPacket::parse(packet)?;
    let payload = parsed.payload().filter(|it| !it.is_empty())?.len();
    let transport = packet.len() - parsed.transport.len();
    let checksum = transport + if parsed.protocol == TCP { 16 } else { 6 };
    let bit = (packet.len() - payload) * 8 + (entropy % (payload as u64 * 8)) as usize;
    let at = bit / 8;
    Some((bit, at - (at - transport) % 2, checksum))
}

#[cfg(test)]
mod tests {
    use super::flip;
    use proptest::prelude::*;

    fn sum(packet: &[u8]) -> u16 {
        let words = packet[20..].chunks(2);
        let words =
            words.map(|pair| u32::from(pair[0]) << 8 | u32::from(*pair.get(1).unwrap_or(&0)));
        let sum: u32 = words.sum();
        let sum = (sum & 0xffff) + (sum >> 16);
        !((sum & 0xffff) + (sum >> 16)) as u16
    }

    proptest! {
        #[test]
        fn a_flipped_bit_leaves_the_checksum_right(
            payload in prop::collection::vec(any::<u8>(), 1..60), entropy: u64,
        ) {
            let mut packet = vec![0; 28];
            (packet[0], packet[9]) = (0x45, 17);
            packet.extend(&payload);
            let right = sum(&packet);
            packet[26..28].copy_from_slice(&right.to_be_bytes());
            let before = packet.clone();
            prop_assert!(flip(&mut packet, entropy));
            prop_assert!([0, 0xffff].contains(&sum(&packet)));
            let differing: u32 =
                before[28..].iter().zip(&packet[28..]).map(|(a, b)| (a ^ b).count_ones()).sum();
            prop_assert_eq!(differing, 1);
        }

        #[test]
        fn hostile_packets_are_never_read_beyond_their_end(
            mut packet in prop::collection::vec(any::<u8>(), 0..70), entropy: u64,
        ) {
            flip(&mut packet, entropy);
        }
    }
}
