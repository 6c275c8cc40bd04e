//! Breaks any simulated system from the outside, from its first kill on.
//!
//! A second instance of the system, the shadow, gets a copy of the updates, with some left out or
//! repeated. Requests then go to it, so the sabotage needs no knowledge of what they mean.

use checkers_core::client_error::ErrorCode;
use checkers_core::history::trace::Trace;
use checkers_core::history::{Datum, Op, Outcome};
use serde_json::{Value, json};
use std::cell::Cell;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;
use targets_bundled::catalogue::{Interface, Target};
use targets_core::environment::{
    Capabilities, Environment, EnvironmentError, LinkCounters, LinkSeen, NodeNews, ProcessSeen,
};
use targets_core::links::{Endpoint, LinkMatrix, NodeId};
use targets_core::node::{NodeConfig, NodeError};
use targets_core::remote_client::Language;
use targets_core::sim::{Advanced, Completion, Simulation};
use targets_core::system::{Draw, Setup, SetupError, SimulationSpec, System};
use workloads::catalogue::Workload;

/// The shadow misses or repeats the updates among so many first operations.
const AFFECTED_OPERATIONS: usize = 40;

/// So many successes give some function a baseline on every node.
const COMPARABLE_OPERATIONS: usize = 100;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Sabotage {
    None,
    /// The node that was killed refuses every request.
    StopsServing,
    /// The same, for a node that was still starting during the baseline.
    StartsLateAndStops,
    /// Every request is refused while that node is down.
    NeedsEveryNode,
    /// Every node refuses the function that was the last to have its first success.
    RefusesOneFunction,
    /// That node refuses updates, and serves reads.
    BecomesReadOnly,
    /// That node refuses every second request.
    FailsHalf,
    /// Every node reports a mismatch for each compare-and-set.
    Mismatches,
    /// Every node refuses the updates of every second key.
    RefusesSomeKeys,
    /// That node answers reads from its first state.
    Freezes,
    /// Early updates are gone.
    Forgets,
    /// Early updates are there twice.
    Repeats,
    /// The subscriptions that were open deliver nothing more.
    StopsDelivering,
}

thread_local! {
    static REQUESTS_SINCE_STRIKE: Cell<Option<usize>> = const { Cell::new(None) };
}

/// Whether the last run gave its sabotage something to break. A very short one may have no update
/// before the `probes` at its end, which follow the final reads and are not part of the history.
pub(super) fn take_has_struck(probes: usize) -> bool {
    REQUESTS_SINCE_STRIKE.take().is_some_and(|requests| requests >= probes)
}

impl Sabotage {
    pub(super) const ALL: [Self; 13] = [
        Self::None,
        Self::StopsServing,
        Self::StartsLateAndStops,
        Self::NeedsEveryNode,
        Self::RefusesOneFunction,
        Self::BecomesReadOnly,
        Self::FailsHalf,
        Self::Mismatches,
        Self::RefusesSomeKeys,
        Self::Freezes,
        Self::Forgets,
        Self::Repeats,
        Self::StopsDelivering,
    ];

    /// Whether it breaks what the workload checks.
    pub(super) fn applies_to(self, target: &Target, workload: &Workload) -> bool {
        use Interface::{Bank, Consensus, Counter, Ids, Kv, Lock, Log, Queue, Set};
        match self {
            Self::None | Self::StopsServing => true,
            // The others have too few reads to show that it has started.
            Self::StartsLateAndStops => workload.name == "register",
            Self::NeedsEveryNode => target.system.majority_serves(),
            // A lock may refuse anything but a read.
            Self::RefusesOneFunction => workload.interface != Lock,
            Self::BecomesReadOnly => !matches!(workload.interface, Lock | Ids),
            // The others have too few successes of one function on every node, or refuse by design.
            Self::FailsHalf => {
                matches!(workload.interface, Counter | Ids | Kv | Log | Set)
                    && !workload.has_subscriptions
            }
            Self::Mismatches => workload.name == "register",
            // The others have no keys, or their probes come from the workload.
            Self::RefusesSomeKeys => {
                matches!(workload.interface, Consensus | Counter | Kv | Log | Queue | Set)
                    && !workload.has_subscriptions
            }
            // A queue is drained, and a generator of ids has no reads.
            Self::Freezes => !matches!(workload.interface, Ids | Queue),
            // Locks expire, and ids may be unique without any state.
            Self::Forgets => !matches!(workload.interface, Lock | Ids),
            // The other updates are idempotent.
            Self::Repeats => {
                matches!(workload.interface, Bank | Counter | Log | Queue)
                    || workload.name == "list-append"
            }
            Self::StopsDelivering => workload.has_subscriptions,
        }
    }

    pub(super) fn around(
        self,
        target: &'static Target,
        workload: &'static Workload,
    ) -> &'static Target {
        let system =
            Box::leak(Box::new(Sabotaged { sabotage: self, system: target.system, workload }));
        Box::leak(Box::new(Target { system, ..*target }))
    }
}

/// Implements methods by calling those of a field.
macro_rules! forward {
    ($field:ident: $(
        fn $name:ident($receiver:ty $(, $argument:ident: $type:ty)*) -> $result:ty;
    )*) => {
        $(fn $name(self: $receiver $(, $argument: $type)*) -> $result {
            self.$field.$name($($argument),*)
        })*
    };
}

#[derive(Clone, Copy, Debug)]
struct Sabotaged {
    sabotage: Sabotage,
    system: &'static dyn System,
    workload: &'static Workload,
}

impl System for Sabotaged {
    forward! { system:
        fn survives(&Self) -> &'static [&'static str];
        fn configure(&Self, setup: &Setup<'_>) -> Result<Value, SetupError>;
        fn election_ms(&Self, config: &Value) -> u64;
        fn majority_serves(&Self) -> bool;
        fn draw(&Self, draw: &Draw<'_>) -> Vec<(&'static str, String)>;
        fn relies_on_clocks(&Self, option: &dyn Fn(&str) -> Option<String>) -> bool;
        fn changes_members(&Self) -> bool;
        fn language(&Self, interface: Interface) -> Box<dyn Language>;
        fn run(&Self, file: &std::path::Path, config: NodeConfig) -> Result<(), NodeError>;
    }

    fn has(&self, f: &str) -> bool {
        !(self.workload.has_subscriptions || self.workload.has_scans)
            || !self.workload.does_without(f)
    }

    fn simulate(&self, spec: SimulationSpec) -> Result<Box<dyn Simulation>, serde_json::Error> {
        let mut shadow = self.system.simulate(spec.clone())?;
        (0..spec.nodes).for_each(|node| _ = shadow.start(NodeId(node)).unwrap());
        while shadow.advance(3_000_000_000) != Advanced::Time {
            shadow.news();
        }
        let world = self.system.simulate(spec)?;
        Ok(Box::new(World { of: *self, world, shadow, state: State::default() }))
    }
}

struct World {
    of: Sabotaged,
    world: Box<dyn Simulation>,
    shadow: Box<dyn Simulation>,
    state: State,
}

#[derive(Default)]
struct State {
    victim: Option<NodeId>,
    is_victim_down: bool,
    has_started: bool,
    operations: usize,
    requests_to_victim: usize,
    /// How many operations have succeeded before the kill.
    baseline: usize,
    /// The functions in the order of their first success, and the first key that was updated.
    functions: Vec<&'static str>,
    first_key: Option<i64>,
    /// For each kind of update, and each node: its successes and its attempts before the kill.
    updaters: BTreeMap<&'static str, BTreeMap<NodeId, (u32, u32)>>,
    running: BTreeMap<u32, (NodeId, Op)>,
    answered: VecDeque<Completion>,
    /// No bundled system has revisions, so these are the changes of the system and of its shadow.
    changes: [Vec<Op>; 2],
    /// By client: the poll that continues a subscription from before the kill.
    subscriptions: BTreeMap<u32, Op>,
}

/// Each key has its own sequence, so a put that follows a forgotten one reuses a revision. With a
/// shared sequence it might not, and the history could then be that of a correct store.
fn answer_with_revisions(changes: &mut Vec<Op>, op: &Op) -> Option<Outcome> {
    let of_key = (1_i64..).zip(changes.iter().filter(|put| put.key == op.key));
    let events = of_key.map(|(revision, put)| (revision, put.value.to_json()));
    Some(Outcome::Ok(Datum::from_json(match (op.f, &op.value) {
        ("get", _) => json!(events.last().unwrap_or_default()),
        ("watch", Datum::Int(from)) => json!(Vec::from_iter(events.filter(|it| it.0 >= *from))),
        ("put", _) => {
            let revision = events.count() + 1;
            changes.push(op.clone());
            json!(revision)
        }
        _ => return None,
    })))
}

impl World {
    fn is_update(&self, op: &Op) -> bool {
        let steps = op.value.to_string();
        !self.of.workload.looks.contains(&op.f)
            || steps.contains("append")
            || steps.contains("\"w\"")
    }

    fn ask_shadow(&mut self, client: u32, node: NodeId, op: &Op) -> Outcome {
        if let Some(outcome) = answer_with_revisions(&mut self.state.changes[1], op) {
            return outcome;
        }
        self.shadow.invoke(client, node, op);
        loop {
            match self.shadow.advance(u64::MAX) {
                Advanced::Completed(completion) => return completion.outcome,
                _ => drop(self.shadow.news()),
            }
        }
    }

    /// The answer to a request that does not reach the correct system.
    fn intercept(&mut self, client: u32, node: NodeId, op: &Op) -> Option<Outcome> {
        let refusal = Outcome::Fail("unavailable".into());
        if self.of.sabotage == Sabotage::StartsLateAndStops && node == NodeId(2) {
            // The baseline only reads, so the first update comes after it.
            self.state.has_started |= self.is_update(op);
            return (!self.state.has_started || self.state.victim.is_some()).then_some(refusal);
        }
        let is_victim = self.state.victim? == node;
        self.state.requests_to_victim += usize::from(is_victim);
        match self.of.sabotage {
            Sabotage::FailsHalf if is_victim => {
                self.state.requests_to_victim.is_multiple_of(2).then_some(refusal)
            }
            Sabotage::Mismatches if op.f == "cas" => Some(Outcome::Fail("mismatch".into())),
            Sabotage::StopsServing if is_victim => Some(refusal),
            Sabotage::NeedsEveryNode if self.state.is_victim_down => Some(refusal),
            Sabotage::RefusesOneFunction if self.state.functions.last() == Some(&op.f) => {
                Some(refusal)
            }
            Sabotage::BecomesReadOnly if is_victim && self.is_update(op) => Some(refusal),
            Sabotage::RefusesSomeKeys if self.is_update(op) => {
                (op.key? % 2 == self.state.first_key? % 2).then_some(refusal)
            }
            Sabotage::Freezes if is_victim && !self.is_update(op) => {
                Some(self.ask_shadow(client, node, op))
            }
            Sabotage::Forgets | Sabotage::Repeats => Some(self.ask_shadow(client, node, op)),
            Sabotage::StopsDelivering if self.state.subscriptions.get(&client) == Some(op) => {
                Some(Outcome::Ok(Datum::from_json(json!([]))))
            }
            _ => None,
        }
    }

    /// Contention is no refusal, so such an attempt does not count.
    fn count_early_update(&mut self, node: NodeId, op: &Op, outcome: &Outcome) {
        use ErrorCode::{Conflict, Mismatch};
        let is_contended = matches!(outcome, Outcome::Fail(error)
            if matches!(ErrorCode::of(error), Conflict | Mismatch));
        let is_update = self.is_update(op) && self.of.workload.functions.contains(&op.f);
        if self.state.victim.is_none() && is_update && !is_contended {
            let (successes, attempts) =
                self.state.updaters.entry(op.f).or_default().entry(node).or_default();
            *successes += u32::from(matches!(outcome, Outcome::Ok(_)));
            *attempts += 1;
        }
    }

    /// A node that has refused more than a quarter of its attempts may be a shard or a standby.
    fn has_every_node_served_an_update(&self) -> bool {
        let serves = |(successes, attempts): &&(u32, u32)| 4 * successes >= 3 * attempts;
        let mut servers = self.state.updaters.values().map(|it| it.values().filter(serves).count());
        self.state.victim.is_some() && servers.any(|it| it == usize::from(self.world.nodes()))
    }

    /// Sees an operation that the correct system has acknowledged.
    fn observe(&mut self, client: u32, node: NodeId, op: &Op, result: &Datum) {
        // In the shadow, this dequeue could take the element that the sabotage has left over.
        if op.f == "dequeue" && *result == Datum::Nil {
            return;
        }
        // A forgotten enqueue may be delivered before the kill, so a queue forgets its dequeues.
        let is_update = match (self.of.workload.interface, self.of.sabotage) {
            (Interface::Queue, Sabotage::Forgets) => op.f == "dequeue",
            (Interface::Queue, _) => op.f == "enqueue",
            _ => self.is_update(op),
        };
        self.state.operations += 1;
        self.state.baseline += usize::from(self.state.victim.is_none());
        if self.state.victim.is_none() && self.of.workload.functions.contains(&op.f) {
            if !self.state.functions.contains(&op.f) {
                self.state.functions.push(op.f);
            }
            if is_update {
                self.state.first_key = self.state.first_key.or(op.key);
            }
        }
        let is_affected = is_update && self.state.operations <= AFFECTED_OPERATIONS;
        let (copies, strikes) = match self.of.sabotage {
            // Without any vote the shadow commits, which only an abort contradicts.
            Sabotage::Forgets | Sabotage::Freezes
                if self.of.workload.interface == Interface::Commit =>
            {
                (0, result.to_string().contains("abort"))
            }
            Sabotage::Forgets => (usize::from(!is_affected), is_affected),
            Sabotage::Repeats => (1 + usize::from(is_affected), is_affected),
            // A read shows what was written under a lock, and not who holds it.
            Sabotage::Freezes if self.of.workload.interface == Interface::Lock => {
                (0, op.f == "write")
            }
            Sabotage::Freezes => (0, self.is_update(op)),
            Sabotage::StopsDelivering => {
                let is_watched = self.state.subscriptions.values().any(|it| it.key == op.key);
                (0, self.state.victim.is_some() && op.f == "put" && is_watched)
            }
            Sabotage::RefusesOneFunction => (0, !self.state.functions.is_empty()),
            // A thin baseline is not compared, and the run says so.
            Sabotage::FailsHalf => (0, self.state.baseline >= COMPARABLE_OPERATIONS),
            Sabotage::Mismatches => (0, self.state.functions.contains(&"cas")),
            Sabotage::RefusesSomeKeys => (0, self.state.first_key.is_some()),
            // Otherwise another node takes its place, as a standby would.
            Sabotage::BecomesReadOnly => (0, self.has_every_node_served_an_update()),
            _ => (0, true),
        };
        REQUESTS_SINCE_STRIKE.set(REQUESTS_SINCE_STRIKE.get().or(strikes.then_some(0)));
        (0..copies).for_each(|_| drop(self.ask_shadow(client, node, op)));
        if op.f == "watch" && self.state.victim.is_none() {
            let next =
                result.to_json().as_array().unwrap().last().map(|it| it[0].as_i64().unwrap() + 1);
            let value = next.map_or(op.value.clone(), Datum::Int);
            self.state.subscriptions.insert(client, Op { value, ..op.clone() });
        }
    }
}

impl Simulation for World {
    forward! { world:
        fn now_ns(&Self) -> u64;
        fn places(&Self) -> Vec<(String, u64)>;
        fn keep_trace(&mut Self, window_ns: (u64, u64)) -> ();
        fn take_trace(&mut Self) -> Option<Trace>;
    }

    fn invoke(&mut self, client: u32, node: NodeId, op: &Op) {
        REQUESTS_SINCE_STRIKE.set(REQUESTS_SINCE_STRIKE.get().map(|requests| requests + 1));
        let outcome = self.intercept(client, node, op).or_else(|| {
            self.state.running.insert(client, (node, op.clone()));
            answer_with_revisions(&mut self.state.changes[0], op)
        });
        match outcome {
            Some(outcome) => self.state.answered.push_back(Completion { client, outcome }),
            None => self.world.invoke(client, node, op),
        }
    }

    fn advance(&mut self, until_ns: u64) -> Advanced {
        let answered = self.state.answered.pop_front();
        let advanced = answered.map_or_else(|| self.world.advance(until_ns), Advanced::Completed);
        if let Advanced::Completed(Completion { client, outcome }) = &advanced
            && let Some((node, op)) = self.state.running.remove(client)
        {
            self.count_early_update(node, &op, outcome);
            if let Outcome::Ok(result) = outcome {
                self.observe(*client, node, &op, result);
            }
        }
        advanced
    }
}

impl Environment for World {
    forward! { world:
        fn nodes(&Self) -> u8;
        fn capabilities(&Self) -> Capabilities;
        fn is_in_real_time(&Self) -> bool;
        fn pause(&mut Self, node: NodeId) -> Result<ProcessSeen, EnvironmentError>;
        fn resume(&mut Self, node: NodeId) -> Result<ProcessSeen, EnvironmentError>;
        fn set_links(&mut Self, matrix: &LinkMatrix) -> Result<(), EnvironmentError>;
        fn probe_links(&mut Self, count: u32, wait: Duration)
            -> Result<Vec<LinkSeen>, EnvironmentError>;
        fn link_counters(&Self, from: Endpoint, to: Endpoint) -> LinkCounters;
        fn news(&mut Self) -> Vec<NodeNews>;
    }

    fn start(&mut self, node: NodeId) -> Result<ProcessSeen, EnvironmentError> {
        self.state.is_victim_down = false;
        self.world.start(node)
    }

    fn kill(&mut self, node: NodeId) -> Result<ProcessSeen, EnvironmentError> {
        (self.state.victim, self.state.is_victim_down) = (Some(node), true);
        self.world.kill(node)
    }
}
