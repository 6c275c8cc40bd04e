//! Which node a thread asks.
//!
//! ```text
//!   fixed        process p asks node p mod n, always
//!   round-robin  thread t asks node t mod n, then the next one, and so on
//!   random       all alike
//!   weighted     by a weight per node
//!   leader       whoever is believed to lead; random while nobody is
//!   mixed        half of the processes fixed, half to the leader
//!   by-key       key k asks node k mod n, whoever wants it
//!   least-open   whoever has the fewest operations under way
//! ```
//!
//! *Mixed* is the default. Only the leader is asked: a deposed leader that still answers, or a
//! follower that answers reads from its own state, is never caught. Everybody is asked all the
//! time: the processes whose node is cut off wait for time-outs, and little is acknowledged.
//!
//! Pure: the runner says who leads, from the hints in answers, with [`NodeChoice::set_leader`].

use crate::generator::ThreadId;
use checkers_core::history::Op;
use targets_bundled::catalogue::Interface;
use targets_core::links::NodeId;
use targets_core::seed::Stream;

/// How nodes are chosen.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Balancing {
    /// By who asks, whatever is asked for.
    Policy(Policy),
    /// Each key has its node. A transaction goes where its first key is; what has no key, anywhere.
    ByKey,
    /// Whoever has the fewest operations under way.
    LeastOpen,
}

impl std::str::FromStr for Balancing {
    type Err = ChoiceError;

    fn from_str(text: &str) -> Result<Self, ChoiceError> {
        match text {
            "by-key" => Ok(Self::ByKey),
            "least-open" => Ok(Self::LeastOpen),
            _ => text.parse().map(Self::Policy),
        }
    }
}

/// How nodes are chosen by who asks.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub enum Policy {
    /// Every process keeps its node.
    Fixed,
    /// Every thread asks one node after the other.
    RoundRobin,
    /// Every node alike.
    Random,
    /// By weight: one number per node, in order of the nodes; not all zero.
    Weighted(Vec<u32>),
    /// Whoever is believed to lead; any node while nobody is.
    Leader,
    /// Half of the processes keep their node, half follow the leader.
    #[default]
    Mixed,
}

impl std::str::FromStr for Policy {
    type Err = ChoiceError;

    /// The names above; `weighted:3,1,1` gives a weight to each node.
    fn from_str(text: &str) -> Result<Self, ChoiceError> {
        let unknown = || ChoiceError::Unknown { text: text.to_owned() };
        match text {
            "fixed" => Ok(Self::Fixed),
            "round-robin" => Ok(Self::RoundRobin),
            "random" => Ok(Self::Random),
            "leader" => Ok(Self::Leader),
            "mixed" => Ok(Self::Mixed),
            _ => {
                let weights = text.strip_prefix("weighted:").ok_or_else(unknown)?;
                let weights = weights.split(',').map(|weight| weight.trim().parse());
                weights.collect::<Result<_, _>>().map(Self::Weighted).map_err(|_| unknown())
            }
        }
    }
}

/// A policy that cannot be followed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ChoiceError {
    /// No policy is called that.
    #[error(
        "unknown node selection `{text}`: use fixed, round-robin, random, leader, mixed, by-key, \
         least-open, or weights as in weighted:3,1,1"
    )]
    Unknown {
        /// What was given.
        text: String,
    },
    /// There is nobody to ask.
    #[error("no nodes to choose from: specify at least one")]
    NoNodes,
    /// The weights do not fit the nodes.
    #[error("{weights} weights for {nodes} nodes: specify one per node")]
    WeightsPerNode {
        /// How many were given.
        weights: usize,
        /// How many are needed.
        nodes: u8,
    },
    /// No node can be chosen.
    #[error("all node weights are zero: at least one must be positive")]
    NoWeight,
}

/// Chooses a node for every operation.
#[derive(Clone, Debug)]
pub struct NodeChoice {
    balancing: Balancing,
    nodes: u8,
    leader: Option<NodeId>,
    stream: Stream,
    /// By thread: how many nodes it went on, for round robin.
    steps: Vec<u32>,
    /// By thread: whom it has asked and not heard from.
    asked: Vec<Option<NodeId>>,
}

impl NodeChoice {
    /// A choice among so many nodes by who asks.
    ///
    /// # Errors
    /// When the policy and the nodes do not fit.
    pub fn new(policy: Policy, nodes: u8, stream: Stream) -> Result<Self, ChoiceError> {
        Self::balanced(Balancing::Policy(policy), nodes, stream)
    }

    /// A choice among so many nodes.
    ///
    /// # Errors
    /// When they cannot be chosen among in this way.
    pub fn balanced(balancing: Balancing, nodes: u8, stream: Stream) -> Result<Self, ChoiceError> {
        if nodes == 0 {
            return Err(ChoiceError::NoNodes);
        }
        if let Balancing::Policy(Policy::Weighted(weights)) = &balancing {
            if weights.len() != usize::from(nodes) {
                return Err(ChoiceError::WeightsPerNode { weights: weights.len(), nodes });
            }
            if weights.iter().all(|weight| *weight == 0) {
                return Err(ChoiceError::NoWeight);
            }
        }
        let (leader, steps, asked) = (None, Vec::new(), Vec::new());
        Ok(Self { balancing, nodes, leader, stream, steps, asked })
    }

    /// The node that this thread asks for this operation, acting under this process number.
    pub fn choose_for(&mut self, thread: ThreadId, process: u32, op: &Op) -> NodeId {
        let node = match self.balancing {
            Balancing::Policy(_) => self.choose(thread, process),
            Balancing::ByKey => self.node_of_key(op),
            Balancing::LeastOpen => self.least_open(),
        };
        let thread = thread as usize;
        if self.asked.len() <= thread {
            self.asked.resize(thread + 1, None);
        }
        self.asked[thread] = Some(node);
        node
    }

    /// The operation of this thread is over.
    pub fn completed(&mut self, thread: ThreadId) {
        if let Some(asked) = self.asked.get_mut(thread as usize) {
            *asked = None;
        }
    }

    fn node_of_key(&mut self, op: &Op) -> NodeId {
        let first = || Interface::Txn.keys(None, &op.value.to_json()).first().copied();
        match op.key.or_else(first) {
            Some(key) => self.wrap(key.rem_euclid(self.nodes.into()) as u32),
            None => self.any(),
        }
    }

    /// Of several nodes that have as little to do, any.
    fn least_open(&mut self) -> NodeId {
        let mut open = vec![0_u32; self.nodes.into()];
        for node in self.asked.iter().flatten() {
            open[usize::from(node.0)] += 1;
        }
        let least = open.iter().min().copied();
        let nodes: Vec<NodeId> = (0..self.nodes)
            .map(NodeId)
            .filter(|node| Some(open[usize::from(node.0)]) == least)
            .collect();
        self.stream.pick(&nodes).copied().expect("there is a node")
    }

    /// Who is believed to lead, if anybody. A node that does not exist is nobody: hints come from
    /// the system on trial.
    pub fn set_leader(&mut self, leader: Option<NodeId>) {
        self.leader = leader.filter(|node| node.0 < self.nodes);
    }

    /// The node that this thread asks now, acting under this process number, whatever it wants.
    pub fn choose(&mut self, thread: ThreadId, process: u32) -> NodeId {
        let Balancing::Policy(policy) = &self.balancing else { return self.any() };
        match policy {
            Policy::Fixed => self.wrap(process),
            Policy::RoundRobin => {
                let step = self.step(thread);
                self.wrap(thread.wrapping_add(step))
            }
            Policy::Random => self.any(),
            Policy::Weighted(weights) => weighted(weights, &mut self.stream),
            Policy::Leader => self.leader_or_any(),
            // The even ones count on their own: even numbers modulo an even number of nodes would
            // leave out every second node.
            Policy::Mixed if process.is_multiple_of(2) => self.wrap(process / 2),
            Policy::Mixed => self.leader_or_any(),
        }
    }

    fn wrap(&self, number: u32) -> NodeId {
        let node = number % u32::from(self.nodes);
        NodeId(u8::try_from(node).expect("a remainder below the number of nodes"))
    }

    fn any(&mut self) -> NodeId {
        let node = self.stream.below(u64::from(self.nodes));
        NodeId(u8::try_from(node).expect("a draw below the number of nodes"))
    }

    fn leader_or_any(&mut self) -> NodeId {
        match self.leader {
            Some(leader) => leader,
            None => self.any(),
        }
    }

    /// How many operations this thread began before this one.
    fn step(&mut self, thread: ThreadId) -> u32 {
        let thread = thread as usize;
        if self.steps.len() <= thread {
            self.steps.resize(thread + 1, 0);
        }
        let step = self.steps[thread];
        self.steps[thread] = step.wrapping_add(1);
        step
    }
}

/// A node drawn by weight. The weights are not all zero.
fn weighted(weights: &[u32], stream: &mut Stream) -> NodeId {
    let total: u64 = weights.iter().map(|weight| u64::from(*weight)).sum();
    let mut point = stream.below(total);
    for (node, weight) in (0..=u8::MAX).zip(weights) {
        let weight = u64::from(*weight);
        if point < weight {
            return NodeId(node);
        }
        point -= weight;
    }
    unreachable!("the point lies below the sum of the weights");
}

#[cfg(test)]
mod tests {
    use super::{Balancing, NodeChoice};
    use checkers_core::history::{Datum, Op};
    use targets_core::seed::Seed;

    fn choice(way: &str) -> NodeChoice {
        let balancing: Balancing = way.parse().expect("there is such a way");
        NodeChoice::balanced(balancing, 3, Seed(1).stream("choice")).expect("there are nodes")
    }

    fn op(key: Option<i64>, value: &str) -> Op {
        Op { f: "read", key, value: Datum::from_json_text(value) }
    }

    #[test]
    fn a_key_has_its_node_whoever_wants_it() {
        let mut choice = choice("by-key");
        let mut asked = |thread, key, value| choice.choose_for(thread, thread, &op(key, value)).0;
        let nodes = [0, 1, 2].map(|thread| asked(thread, Some(7), "null"));
        assert_eq!(nodes, [1, 1, 1]);
        assert_eq!(asked(0, None, r#"[["append", 5, 1], ["r", 1, null]]"#), 2);
        assert!(asked(0, None, "null") < 3, "what has no key can go anywhere");
    }

    #[test]
    fn whoever_has_the_fewest_operations_under_way_gets_the_next_one() {
        let mut choice = choice("least-open");
        let write = op(Some(1), "1");
        let mut nodes: Vec<u8> = (0..6).map(|one| choice.choose_for(one, one, &write).0).collect();
        let slow = nodes[0];
        choice.completed(1);
        choice.completed(2);
        let next = [6, 7].map(|thread| choice.choose_for(thread, thread, &write).0);
        let mut free = [nodes[1], nodes[2]];
        free.sort_unstable();
        let mut taken = next;
        taken.sort_unstable();
        assert!(taken == free, "{slow} has two under way: {nodes:?}, then {next:?}");
        nodes[..3].sort_unstable();
        assert_eq!(nodes[..3], [0, 1, 2]);
    }
}
