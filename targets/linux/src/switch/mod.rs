//! The switch: one thread between the packet sockets of all endpoints.
//!
//! ```text
//!   Wire (packet sockets) --recv--> Fabric --send--> Wire
//!                                     ^
//!   Switch::set -- matrix, ack -------+       one message sets all links at once
//! ```
//!
//! [`fabric`] decides, this file does the I/O, and a [`Wire`] says which sockets there are: cables
//! of our own, or taps on somebody else's bridge ([`taps`]). What
//! waits in a cable's socket when the links are set is judged by the new setting: when
//! [`Switch::set`] returns, no packet passes under the old one any more.

pub mod attachment;
mod fabric;
mod offload;
pub(crate) mod packet;

pub mod table;
pub mod taps;
mod tcp;
mod wire;

pub use attachment::Directory;
pub(crate) use wire::{Cables, Wire};

use crate::sys::{self, BURST_MAX, Burst};
use checkers_core::value_path::trace::Trace;
use fabric::{Counters, Fabric, Offered};
use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, ppoll};

use crate::sys::monotonic_ns;
use nix::sys::time::{TimeSpec, TimeValLike};
use offload::Offload;
use std::io::{Read, Write};
use std::os::fd::AsFd;
use std::os::unix::net::UnixStream;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, Sender, SyncSender, channel, sync_channel};
use std::thread::JoinHandle;
use std::time::Instant;
use targets_core::connections::{
    Call, ConnectionFault, Decision, Hits, InterceptionState, Interceptor,
};
use targets_core::environment::{Crossing, EnvironmentError, LinkCounters};
use targets_core::events::EventHub;
use targets_core::links::{Endpoint, LinkMatrix};
use targets_core::markers::{PacketMarkers, Passage};
use targets_core::seed::Seed;
use targets_core::traffic::TrafficWatch;

/// The largest packet: 64 KiB of segments with their headers.
const PACKET_BYTES_MAX: usize = 68 << 10;
/// How often the kernel is asked whether an input's buffer overflowed.
const OVERFLOWS_EVERY_NS: u64 = 10_000_000;
/// How far the kernel may put off a wake-up to save power. Its default of 50 µs would show in
/// delays.
const TIMER_SLACK_NS: u64 = 1;

/// Further packets of held replies are dropped, and TCP sends them again.
const HELD_PACKETS_MAX: usize = 1024;

/// A socket's buffer holds fewer bursts than this.
const BUFFERED_BURSTS_MAX: usize = 1024;

/// Why the switch has not obeyed.
#[derive(Debug, thiserror::Error)]
pub enum SwitchError {
    /// Its thread has panicked.
    #[error("the packet switch has died")]
    Died,
    /// The kernel refused its part.
    #[error("{0}")]
    Refused(String),
}

impl From<SwitchError> for EnvironmentError {
    fn from(error: SwitchError) -> Self {
        Self::Failed { what: "intercepting connections".to_owned(), reason: error.to_string() }
    }
}

enum Order {
    Intercept(u32, ConnectionFault),
    Release(u32, Sender<Hits>),
    Inspect(u32, Sender<InterceptionState>),
    Set(LinkMatrix),
    Learn(Directory),
    TakeCrossings(Sender<Vec<Crossing>>),
    Watch(Arc<EventHub>),
    Offload,
    TraceMarkers,
    ReadTrace(Sender<Trace>),
}

struct Command {
    order: Order,
    done: SyncSender<Result<(), String>>,
}

/// A running switch. Dropping it stops it.
#[derive(Debug)]
pub struct Switch {
    commands: Option<Sender<Command>>,
    /// Wakes the thread; closing it ends the thread.
    wake: Option<UnixStream>,
    thread: Option<JoinHandle<()>>,
    counters: Arc<[Counters]>,
    overflows: Arc<AtomicU64>,
    ports: usize,
}

impl Switch {
    /// Starts a switch between these endpoints, all links clear.
    pub fn start(wire: Box<dyn Wire>, nodes: u8, seed: Seed) -> std::io::Result<Self> {
        let fabric = Fabric::new(nodes, seed);
        let (wake, woken) = UnixStream::pair()?;
        wake.set_nonblocking(true)?;
        woken.set_nonblocking(true)?;
        let (commands, receiver) = channel();
        let counters = fabric.counters();
        let overflows = Arc::new(AtomicU64::new(0));
        let ports = fabric.ports();
        let rim = Rim {
            wire,
            fabric,
            commands: receiver,
            woken,
            offload: None,
            traffic: None,
            markers: None,
            matrix: LinkMatrix::clear(nodes),
            interceptor: Interceptor::default(),
            held: Vec::new(),
            started_ns: monotonic_ns(),
            overflows: Arc::clone(&overflows),
        };
        let thread =
            std::thread::Builder::new().name("switch".to_owned()).spawn(move || rim.serve())?;
        Ok(Self {
            commands: Some(commands),
            wake: Some(wake),
            thread: Some(thread),
            counters,
            overflows,
            ports,
        })
    }

    /// Sets all links at once. Returns when it is done.
    pub(crate) fn set(&self, matrix: &LinkMatrix) -> Result<(), SwitchError> {
        self.order(Order::Set(matrix.clone()))
    }

    pub(crate) fn intercept(&self, id: u32, fault: &ConnectionFault) -> Result<(), SwitchError> {
        self.order(Order::Intercept(id, fault.clone()))
    }

    pub(crate) fn release(&self, id: u32) -> Result<Hits, SwitchError> {
        let (sender, hits) = channel();
        self.order(Order::Release(id, sender))?;
        hits.recv().map_err(|_| SwitchError::Died)
    }

    pub(crate) fn interception_state(&self, id: u32) -> Option<InterceptionState> {
        let (sender, state) = channel();
        self.order(Order::Inspect(id, sender)).ok()?;
        state.recv().ok()
    }

    /// Tells it who has which address now. Returns when it is done.
    pub fn learn(&self, directory: Directory) -> Result<(), SwitchError> {
        self.order(Order::Learn(directory))
    }

    /// The packets that have bypassed a cut since the last call.
    pub(crate) fn take_crossings(&self) -> Result<Vec<Crossing>, SwitchError> {
        let (sender, crossings) = channel();
        self.order(Order::TakeCrossings(sender))?;
        crossings.recv().map_err(|_| SwitchError::Died)
    }

    /// Reports the events of the traffic between nodes from now on.
    pub(crate) fn watch_events(&self, hub: Arc<EventHub>) {
        // The next fault reports a switch that has died.
        let _ = self.order(Order::Watch(hub));
    }

    /// See [`offload`]. After an error, the switch goes on carrying every link.
    pub(crate) fn offload_clear_links(&self) -> Result<(), SwitchError> {
        self.order(Order::Offload)
    }

    pub(crate) fn trace_markers(&self) -> Result<(), SwitchError> {
        self.order(Order::TraceMarkers)
    }

    pub(crate) fn marker_trace(&self) -> Option<Trace> {
        let (sender, trace) = channel();
        self.order(Order::ReadTrace(sender)).ok()?;
        trace.recv().ok()
    }

    fn order(&self, order: Order) -> Result<(), SwitchError> {
        let (done, acknowledged) = sync_channel(1);
        let command = Command { order, done };
        let commands = self.commands.as_ref().ok_or(SwitchError::Died)?;
        commands.send(command).map_err(|_| SwitchError::Died)?;
        // A full pipe means that the thread has been woken already.
        let _ = self.wake.as_ref().ok_or(SwitchError::Died)?.write(&[1]);
        acknowledged.recv().map_err(|_| SwitchError::Died)?.map_err(SwitchError::Refused)
    }

    /// What a link has handled, by positions.
    pub(crate) fn counters(&self, from: usize, to: usize) -> LinkCounters {
        self.counters[from * self.ports + to].read()
    }

    /// The packets other than probes that a link has been given.
    pub(crate) fn traffic(&self, from: usize, to: usize) -> u64 {
        self.counters[from * self.ports + to].traffic.load(Ordering::Relaxed)
    }

    /// Packets that nobody asked to drop: the machine was too busy for the switch to keep up.
    pub(crate) fn overflows(&self) -> u64 {
        self.overflows.load(Ordering::Relaxed)
    }
}

impl Drop for Switch {
    fn drop(&mut self) {
        self.commands = None;
        self.wake = None;
        if let Some(thread) = self.thread.take() {
            // A panic has been reported by its own message; there is nothing left to stop.
            let _ = thread.join();
        }
    }
}

/// The thread's side.
struct Rim {
    wire: Box<dyn Wire>,
    fabric: Fabric,
    commands: Receiver<Command>,
    woken: UnixStream,
    offload: Option<Offload>,
    traffic: Option<TrafficWatch>,
    markers: Option<PacketMarkers>,
    matrix: LinkMatrix,
    interceptor: Interceptor,
    /// Packets of held replies, each with its fault and its link.
    held: Vec<(u32, (usize, usize), Vec<u8>)>,
    started_ns: u64,
    overflows: Arc<AtomicU64>,
}

impl Rim {
    fn serve(mut self) {
        let _ = nix::sys::prctl::set_timerslack(TIMER_SLACK_NS);
        let mut burst = Burst::new(PACKET_BYTES_MAX);
        let mut asked_ns = 0;
        loop {
            let ready = self.wait();
            if ready[0] && !self.obey(&mut burst) {
                return;
            }
            self.deliver_due();
            for (input, _) in ready[1..].iter().enumerate().filter(|(_, is_ready)| **is_ready) {
                // An order may have taken it away meanwhile.
                if input < self.wire.inputs().len() {
                    self.forward(input, &mut burst);
                    self.deliver_due();
                } else {
                    self.read_tap(&mut burst);
                }
            }
            let now_ns = self.now_ns();
            if now_ns >= asked_ns + OVERFLOWS_EVERY_NS {
                asked_ns = now_ns;
                self.count_overflows();
            }
        }
    }

    /// Waits for a command, a packet, or the time of the next delivery; says what is ready.
    fn wait(&self) -> Vec<bool> {
        let descriptors =
            std::iter::once(self.woken.as_fd()).chain(self.wire.inputs().iter().map(AsFd::as_fd));
        let tap = self.offload.as_ref().and_then(Offload::tap);
        let mut polled: Vec<PollFd<'_>> =
            descriptors.chain(tap).map(|fd| PollFd::new(fd, PollFlags::POLLIN)).collect();
        let timeout = self.fabric.next_due_ns().map(|at_ns| {
            TimeSpec::nanoseconds(
                at_ns.saturating_sub(self.now_ns()).try_into().unwrap_or(i64::MAX),
            )
        });
        match ppoll(&mut polled, timeout, None) {
            Ok(_) | Err(Errno::EINTR) => {}
            Err(errno) => panic!("the switch's ppoll has valid arguments: {errno}"),
        }
        polled.iter().map(|fd| fd.any().unwrap_or(false)).collect()
    }

    /// Does what was asked; says whether to go on.
    fn obey(&mut self, burst: &mut Burst) -> bool {
        let mut bytes = [0; 64];
        if let Ok(0) = self.woken.read(&mut bytes) {
            return false;
        }
        while let Ok(command) = self.commands.try_recv() {
            let result = match command.order {
                Order::Set(matrix) => self.set(&matrix, burst),
                Order::Intercept(id, fault) => {
                    self.interceptor.begin(id, fault);
                    self.set(&self.matrix.clone(), burst)
                }
                Order::Release(id, hits) => {
                    let mut ended = self.interceptor.end(id, self.now_ns());
                    let times = ended.calls.iter_mut().flat_map(Call::times_mut);
                    times.for_each(|time| *time += self.started_ns);
                    let _ = hits.send(ended);
                    for (_, link, packet) in
                        Vec::from_iter(self.held.extract_if(.., |it| it.0 == id))
                    {
                        self.inject(link, &packet);
                    }
                    self.set(&self.matrix.clone(), burst)
                }
                Order::Inspect(id, state) => {
                    let mut current = self.interceptor.state(id);
                    current.first_hit_ns = current.first_hit_ns.map(|it| it + self.started_ns);
                    let _ = state.send(current);
                    Ok(())
                }
                Order::Offload => self.begin_offload(burst),
                Order::TraceMarkers => {
                    self.markers = Some(PacketMarkers::default());
                    self.set(&self.matrix.clone(), burst)
                }
                Order::ReadTrace(sender) => {
                    self.markers.iter().for_each(|it| _ = sender.send(it.trace.clone()));
                    Ok(())
                }
                Order::Learn(directory) => self.wire.learn(directory),
                Order::TakeCrossings(sender) => {
                    let _ = sender.send(self.wire.take_crossings());
                    Ok(())
                }
                Order::Watch(hub) => {
                    self.traffic = Some(TrafficWatch::new(hub, self.fabric.ports() - 1));
                    Ok(())
                }
            };
            let _ = command.done.send(result);
        }
        true
    }

    fn begin_offload(&mut self, burst: &mut Burst) -> Result<(), String> {
        let Some(hub) = self.wire.hub() else { return Ok(()) };
        let installed = Offload::install(hub, self.fabric.ports(), self.traffic.is_some());
        self.offload = Some(installed.map_err(|error| error.to_string())?);
        self.set(&self.matrix.clone(), burst).inspect_err(|_| self.offload = None)
    }

    fn set(&mut self, matrix: &LinkMatrix, burst: &mut Burst) -> Result<(), String> {
        // The kernel may forward clear links, but not those of the interceptor or the markers.
        let mut carried = matrix.clone();
        self.interceptor.links().for_each(|(from, to)| carried.link_mut(from, to).hold = true);
        for from in matrix.endpoints().filter(|_| self.markers.is_some()) {
            matrix
                .endpoints()
                .filter(|to| *to != from)
                .for_each(|to| carried.link_mut(from, to).hold = true);
        }
        if let Some(offload) = &mut self.offload {
            offload.withdraw(&carried).map_err(|error| error.to_string())?;
        }
        if self.wire.prepare(&carried)? {
            for input in 0..self.wire.inputs().len() {
                for _ in 0..BUFFERED_BURSTS_MAX {
                    self.forward(input, burst);
                    if burst.packets().count() < BURST_MAX {
                        break;
                    }
                }
            }
        }
        self.fabric.set(matrix, self.now_ns());
        self.matrix.clone_from(matrix);
        // What was under way on healed links goes out before the caller learns of it.
        self.deliver_due();
        self.wire.adopt(&carried);
        let Some(offload) = &mut self.offload else { return Ok(()) };
        offload.extend(&carried).map_err(|error| error.to_string())
    }

    fn read_tap(&mut self, burst: &mut Burst) {
        let Some(tap) = self.offload.as_ref().and_then(Offload::tap) else { return };
        burst.receive(tap);
        let (now_ns, ports) = (self.now_ns(), self.fabric.ports());
        for packet in burst.packets().flatten() {
            let Some(ethernet) = packet::Ethernet::of(packet) else { continue };
            let ends =
                [ethernet.source, ethernet.destination].map(|it| packet::position(it, ports));
            if let [Some(from), Some(to)] = ends {
                self.observe_traffic((from, to), now_ns, packet);
            }
        }
    }

    fn observe_traffic(&mut self, link: (usize, usize), now_ns: u64, packet: &[u8]) {
        let Some(traffic) = &mut self.traffic else { return };
        let length = packet::payload(packet).map_or(0, <[u8]>::len);
        traffic.observe(link, now_ns, packet::opened_port(packet), length);
    }

    /// Takes a burst from one input: then the others, the clock and commands have their turn.
    fn forward(&mut self, input: usize, burst: &mut Burst) {
        burst.receive(self.wire.inputs()[input].as_fd());
        let now_ns = self.now_ns();
        let mut at_once: Vec<((usize, usize), &[u8])> = Vec::with_capacity(BURST_MAX);
        for packet in burst.packets() {
            let Some(packet) = packet else {
                self.overflowed(1);
                continue;
            };
            for link in self.wire.way(input, packet).into_iter().flatten() {
                if self.passes_at_once(link, now_ns, packet) {
                    at_once.push((link, packet));
                }
            }
        }
        // One call for each link that something goes over. Its packets keep their order.
        while let Some((link, _)) = at_once.first().copied() {
            let (mut packets, mut count) = ([&[][..]; BURST_MAX], 0);
            at_once.retain(|(other, packet)| {
                if *other == link {
                    packets[count] = packet;
                    count += 1;
                }
                *other != link
            });
            self.overflowed(self.wire.send(link, &packets[..count]));
        }
    }

    /// Lets a packet enter a link. Unless it passes at once, it is dropped or kept for later.
    fn passes_at_once(&mut self, link: (usize, usize), now_ns: u64, packet: &[u8]) -> bool {
        if !self.offload.as_ref().is_some_and(|it| it.is_tapped(packet)) {
            self.observe_traffic(link, now_ns, packet);
        }
        self.trace(Passage::Entry, link, packet);
        if !self.interceptor.is_idle() && self.intercepts(link, now_ns, packet) {
            return false;
        }
        let passes = self.fabric.offer(link.0, link.1, now_ns, packet) == Offered::AtOnce;
        if passes {
            self.trace(Passage::Exit, link, packet);
        }
        passes
    }

    fn trace(&mut self, passage: Passage, link: (usize, usize), packet: &[u8]) {
        let Some(markers) = &mut self.markers else { return };
        let time_ns = crate::disk::recording_time_ns(Instant::now());
        match tcp::TcpPacket::parse(packet) {
            Some(parsed) => markers.observe_segment(passage, link, time_ns, &parsed.segment),
            None => markers.observe_datagram(passage, link, time_ns, packet),
        }
    }

    /// Whether a fault of its connection takes this packet.
    fn intercepts(&mut self, (from, to): (usize, usize), now_ns: u64, packet: &[u8]) -> bool {
        let Some(parsed) = tcp::TcpPacket::parse(packet) else { return false };
        let link = [from, to].map(|it| Endpoint::at(it, self.matrix.nodes().into())).into();
        match self.interceptor.inspect(link, parsed.segment, now_ns) {
            Decision::Pass => return false,
            Decision::Reset => {
                self.inject((from, to), &parsed.reset(false));
                self.inject((to, from), &parsed.reset(true));
            }
            Decision::Hold(id) if self.held.len() < HELD_PACKETS_MAX => {
                self.held.push((id, (from, to), packet.to_vec()));
            }
            Decision::Respond { response, is_from_server } => {
                let (server, caller) = if is_from_server { (from, to) } else { (to, from) };
                self.inject((caller, server), &parsed.reset(is_from_server));
                self.inject(
                    (server, caller),
                    &parsed.last_data(!is_from_server, &response.bytes()),
                );
            }
            Decision::Hold(_) | Decision::Drop => {}
        }
        true
    }

    /// Sends a packet over a link, with whatever faults that has.
    fn inject(&mut self, (from, to): (usize, usize), packet: &[u8]) {
        if self.fabric.offer(from, to, self.now_ns(), packet) == Offered::AtOnce {
            self.trace(Passage::Exit, (from, to), packet);
            self.overflowed(self.wire.send((from, to), &[packet]));
        }
    }

    fn count_overflows(&self) {
        for input in self.wire.inputs() {
            self.overflowed(sys::packets_overflowed(input.as_fd()));
        }
    }

    fn deliver_due(&mut self) {
        let now_ns = self.now_ns();
        while let Some((to, packet, from)) = self.fabric.take_due(now_ns) {
            self.trace(Passage::Exit, (from, to), &packet);
            self.overflowed(self.wire.send((from, to), &[&packet]));
        }
    }

    fn overflowed(&self, packets: u32) {
        if packets > 0 {
            self.overflows.fetch_add(u64::from(packets), Ordering::Relaxed);
        }
    }

    fn now_ns(&self) -> u64 {
        monotonic_ns() - self.started_ns
    }
}
