//! A protocol on trial in the simulated world: clients, every kind of fault, and the checker.

use checkers_core::budget::Budget;
use checkers_core::history::{Datum, Event, EventType, History, Op, Outcome, Process};
use checkers_core::verdict::Verdict;
use checkers_linearizable::{Object, Semantics, check};
use std::time::Duration;
use targets_core::environment::{Clock, Disk, Environment, MemberChange, Strobe};
use targets_core::links::{Endpoint, Link, LinkMatrix, NodeId};
use targets_core::seed::{Seed, Stream};
use targets_core::service::Service;
use targets_core::sim::{Advanced, Calm, World, WorldSpec};

const MS: u64 = 1_000_000;
pub(crate) const NODES: u8 = 5;
const CLIENTS: u32 = 12;
const KEYS: u64 = 4;

/// Looks at a world.
pub(crate) type Watch<P> = Box<dyn FnMut(&World<P>)>;

/// A run: the world, what clients do in it, what goes wrong, and what clients saw.
pub(crate) struct Trial<P: Service> {
    pub(crate) world: World<P>,
    stream: Stream,
    history: History,
    /// The operation of every client that waits for an answer, and its process.
    open: Vec<Option<(Op, Process)>>,
    processes: u32,
    next_value: i64,
    oks: usize,
    faults: &'static [&'static str],
    leads: fn(&P) -> bool,
    /// Looks at the world every few milliseconds.
    pub(crate) watch: Watch<P>,
}

impl<P: Service + Send> Trial<P> {
    pub(crate) fn new(
        seed: u64,
        config: P::Config,
        leads: fn(&P) -> bool,
        (faults, link_delay_us): (&'static [&'static str], (u32, u32)),
    ) -> Self {
        // Slow disks write many records at once, which a crash can tear.
        let sync_us = if seed.is_multiple_of(3) { (3_000, 15_000) } else { (300, 1500) };
        let mut world = World::new(WorldSpec {
            nodes: NODES,
            clients: CLIENTS,
            config,
            seed: Seed(seed),
            calm: Calm { sync_us, link_delay_us, ..Calm::default() },
            op_timeout: Duration::from_millis(400),
        });
        for node in nodes() {
            world.start(node).unwrap();
        }
        Self {
            world,
            stream: Seed(seed).stream("trial"),
            history: History::new(),
            open: vec![None; CLIENTS as usize],
            processes: CLIENTS,
            next_value: 1,
            oks: 0,
            faults,
            leads,
            watch: Box::new(|_| {}),
        }
    }

    /// Faults come and go; then everything is mended, and every key is read from who leads.
    pub(crate) fn run(mut self, main_ms: u64) -> (History, usize, World<P>) {
        while self.world.now_ns() < main_ms * MS {
            let holds_ms = self.stream.between(300, 900);
            self.inject();
            self.pass(holds_ms);
            let rests_ms = self.stream.between(50, 400);
            self.heal();
            self.pass(rests_ms);
        }
        self.pass(3000);
        for key in 0..KEYS as i64 {
            let op = Op { f: "read", key: Some(key), value: Datum::Nil };
            while self.open[0].is_some() {
                self.pass(500);
            }
            let leader = self.leader().unwrap();
            self.invoke(0, leader, op);
            self.wait(self.world.now_ns() + 500 * MS);
        }
        (self.history, self.oks, self.world)
    }

    fn leader(&self) -> Option<NodeId> {
        nodes().find(|node| self.world.protocol(*node).is_some_and(self.leads))
    }

    fn pass(&mut self, ms: u64) {
        let until_ns = self.world.now_ns() + ms * MS;
        while self.world.now_ns() < until_ns {
            (self.watch)(&self.world);
            let client = self.stream.below(u64::from(CLIENTS)) as u32;
            if self.open[client as usize].is_none() {
                let node = NodeId(self.stream.below(u64::from(NODES)) as u8);
                let op = self.operation();
                self.invoke(client, node, op);
            }
            let gap_ns = self.stream.between(1, 5 * MS);
            self.wait(until_ns.min(self.world.now_ns() + gap_ns));
        }
    }

    fn operation(&mut self) -> Op {
        let key = Some(self.stream.below(KEYS) as i64);
        let value = self.next_value;
        self.next_value += 1;
        match self.stream.below(5) {
            0 | 1 => Op { f: "read", key, value: Datum::Nil },
            2 | 3 => Op { f: "write", key, value: Datum::Int(value) },
            _ => {
                let from = self.stream.between(1, value as u64) as i64;
                Op { f: "cas", key, value: Datum::Pair(from, value) }
            }
        }
    }

    fn invoke(&mut self, client: u32, node: NodeId, op: Op) {
        let known = self.open[client as usize].take().map(|(_, process)| process);
        assert!(known.is_none(), "client {client} is idle");
        let process = Process::client(self.processes);
        self.processes += 1;
        self.world.invoke(client, node, &op);
        self.record(process, EventType::Invoke, &op, &op.value);
        self.open[client as usize] = Some((op, process));
    }

    fn wait(&mut self, until_ns: u64) {
        loop {
            match self.world.advance(until_ns) {
                Advanced::Time => return,
                Advanced::News => drop(self.world.news()),
                Advanced::Completed(completion) => {
                    let open = self.open[completion.client as usize].take();
                    let (op, process) = open.expect("only who asked is answered");
                    let (event_type, value) = match completion.outcome {
                        Outcome::Ok(value) => (EventType::Ok, value),
                        Outcome::Fail(_) => (EventType::Fail, op.value.clone()),
                        Outcome::Info(_) => (EventType::Info, op.value.clone()),
                    };
                    self.oks += usize::from(event_type == EventType::Ok);
                    self.record(process, event_type, &op, &value);
                }
            }
        }
    }

    fn record(&mut self, process: Process, kind: EventType, op: &Op, value: &Datum) {
        let key = op.key.map(|key| self.history.symbols.intern(&key.to_string()));
        let event = Event {
            time_ns: self.world.now_ns(),
            value: self.history.compact(value),
            process,
            kind,
            f: self.history.symbols.intern(op.f),
            key,
            node: None,
            error: None,
        };
        self.history.push(event);
    }

    fn inject(&mut self) {
        let fault = *self.stream.pick(self.faults).unwrap();
        let mut matrix = LinkMatrix::clear(NODES);
        let victim = NodeId(self.stream.below(u64::from(NODES)) as u8);
        let leader = self.leader().unwrap_or(victim);
        let mut order: Vec<NodeId> = nodes().collect();
        self.stream.shuffle(&mut order);
        let some = self.stream.between(1, 2) as usize;
        match fault {
            "halves" => {
                let pairs =
                    order[..some].iter().flat_map(|a| order[some..].iter().map(move |b| (a, b)));
                for (a, b) in pairs {
                    *matrix.link_mut(Endpoint::Node(*a), Endpoint::Node(*b)) = Link::CUT;
                    *matrix.link_mut(Endpoint::Node(*b), Endpoint::Node(*a)) = Link::CUT;
                }
            }
            "cut-leader" => {
                for other in nodes().filter(|node| *node != leader) {
                    *matrix.link_mut(Endpoint::Node(leader), Endpoint::Node(other)) = Link::CUT;
                    *matrix.link_mut(Endpoint::Node(other), Endpoint::Node(leader)) = Link::CUT;
                }
            }
            "one-way" => {
                for to in nodes() {
                    *matrix.link_mut(Endpoint::Node(victim), Endpoint::Node(to)) = Link::CUT;
                }
            }
            "bad links" => {
                let link = Link {
                    delay_us: 3000,
                    jitter_us: 20_000,
                    loss_ppm: 50_000,
                    duplicate_ppm: 100_000,
                    reorder_ppm: 100_000,
                    corrupt_ppm: 20_000,
                    ..Link::default()
                };
                for (a, b) in matrix
                    .endpoints()
                    .flat_map(|a| matrix.endpoints().map(move |b| (a, b)))
                    .collect::<Vec<_>>()
                {
                    *matrix.link_mut(a, b) = link;
                }
            }
            "hold" => {
                for to in nodes() {
                    matrix.link_mut(Endpoint::Node(victim), Endpoint::Node(to)).hold = true;
                }
            }
            _ => self.inject_into_nodes(fault, &order, (victim, leader)),
        }
        self.world.set_links(&matrix).unwrap();
    }

    fn inject_into_nodes(
        &mut self,
        fault: &str,
        order: &[NodeId],
        (victim, leader): (NodeId, NodeId),
    ) {
        match fault {
            "kill" => drop(self.world.kill(victim)),
            "kill-leader" => drop(self.world.kill(leader)),
            "wipe" => self.wipe(),
            "wipe-and-kill-leader" => {
                self.wipe();
                drop(self.world.kill(leader));
            }
            "kill-all" => nodes().for_each(|node| drop(self.world.kill(node))),
            "pause" => drop(self.world.pause(victim)),
            "pace" => self.world.set_pace(victim, 2000).unwrap(),
            "members" => {
                let change = match self.stream.below(2) {
                    0 => MemberChange::Add(victim),
                    _ => MemberChange::Remove(victim),
                };
                self.world.change_members(order[0], change).unwrap();
            }
            "clocks" => {
                for node in &order[..3] {
                    let clock = Clock {
                        offset_ms: self.stream.between(0, 2000) as i64 - 1000,
                        rate_ppm: self.stream.between(0, 1_000_000) as i32 - 500_000,
                        strobe: Some(Strobe { period_ms: 100, ahead_ms: 200 }),
                    };
                    self.world.set_clock(*node, &clock).unwrap();
                }
            }
            "disks" => {
                let [a, b] = [order[0], order[1]];
                let slow = Disk { sync_delay_us: 30_000, ..Disk::default() };
                let bad = Disk { write_error_ppm: 50_000, corrupt_ppm: 10_000, ..Disk::default() };
                self.world.set_disk(a, &slow).unwrap();
                self.world.set_disk(b, &bad).unwrap();
            }
            _ => {}
        }
    }

    /// Two nodes lose their disks and return: always the same minority, so that the others can tell
    /// what they have lost.
    fn wipe(&mut self) {
        for node in [NodeId(3), NodeId(4)] {
            let _ = self.world.kill(node);
            self.world.wipe(node).unwrap();
            self.world.start(node).unwrap();
        }
    }

    fn heal(&mut self) {
        self.world.set_links(&LinkMatrix::clear(NODES)).unwrap();
        for node in nodes() {
            self.world.set_disk(node, &Disk::default()).unwrap();
            self.world.set_clock(node, &Clock::default()).unwrap();
            self.world.set_pace(node, 0).unwrap();
            // Whoever was not paused says so, as does whoever runs.
            let _ = self.world.resume(node);
            let _ = self.world.start(node);
        }
    }
}

fn nodes() -> impl Iterator<Item = NodeId> {
    (0..NODES).map(NodeId)
}

pub(crate) fn judge(history: &History) -> Verdict {
    let budget = Budget { configurations_max: 20_000_000, ..Budget::default() };
    check("linearizable", history, Object::CasRegister, &Semantics::STRICT, &budget).verdict
}
