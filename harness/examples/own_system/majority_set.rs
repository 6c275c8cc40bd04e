//! Sets that any node serves and no leader guards: what a majority has on disk is there.
//!
//! ```text
//!   client -> node --merge--> everybody       have these, too: what is added, or all that I know
//!                  <--holds-- a majority      ... on disk, and everything else that I have
//!   client <- node                            a read goes on until a majority holds nothing else
//! ```
//!
//! Two reads must not see two additions in different orders. A majority that holds exactly what one
//! read gives, and one that holds exactly what another gives, have a node in common, whose set only
//! grows: so one of the two answers contains the other (lattice agreement: Faleiro and others,
//! "Generalized Lattice Agreement", PODC 2012).

use std::collections::{BTreeMap, BTreeSet};
use tribunal::protocol::serde::{Deserialize, Serialize};
use tribunal::protocol::set::SetRequest;
use tribunal::protocol::{
    Breaks, Bundled, Context, Effect, Input, Interface, Of, PlantedBug, Protocol, Reply, Request,
    RequestId, Serves, Setup, SetupError, TargetOption, Value,
};
use tribunal::{NodeId, Target};

/// What people are told of it.
pub(crate) const TARGET: Target = Target {
    name: "majority-set",
    about: "Sets on a majority of the nodes, without a leader.",
    claims: &[(Interface::Set, "linearizable")],
    options: &[TargetOption {
        name: "patience",
        takes: "milliseconds",
        default: "2000",
        about: "How long a node waits for a majority before it gives a request up.",
    }],
    bugs: &[PlantedBug {
        name: "reads-from-one",
        breaks: Breaks::Safety,
        about: "A node answers reads from its own elements, without asking anybody.",
        exposed_by: "--faults partition --time 20s",
        seen_in: "etcd answered reads without asking a quorum: coreos/etcd issue 741, 2014",
    }],
    places: &[],
    breaks_claim: None,
    elects: false,
    system: &Of::<MajoritySet>::SYSTEM,
};

/// How every node is set up.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(crate = "tribunal::protocol::serde")]
pub(crate) struct Config {
    nodes: u8,
    patience_ms: u64,
    reads_from_one: bool,
}

/// What nodes say to one another. `op` is one random number for each request.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(crate = "tribunal::protocol::serde")]
pub(crate) enum Message {
    Merge { op: u64, round: u32, key: i64, elements: BTreeSet<i64> },
    Holds { op: u64, round: u32, elements: BTreeSet<i64> },
}

/// A request that waits for a majority.
#[derive(Debug)]
struct Open {
    id: RequestId,
    key: i64,
    is_read: bool,
    round: u32,
    /// What everybody is asked to have.
    asked: BTreeSet<i64>,
    /// Who has it.
    heard: BTreeSet<NodeId>,
    /// All that they have.
    held: BTreeSet<i64>,
}

/// A node.
#[derive(Debug)]
pub(crate) struct MajoritySet {
    me: NodeId,
    config: Config,
    sets: BTreeMap<i64, BTreeSet<i64>>,
    open: BTreeMap<u64, Open>,
}

impl Bundled for MajoritySet {
    fn configure(setup: &Setup<'_>) -> Result<Config, SetupError> {
        Ok(Config {
            nodes: setup.nodes,
            patience_ms: setup.number("patience", 2000)?,
            reads_from_one: setup.bug == Some("reads-from-one"),
        })
    }

    /// Nobody has to be replaced: every node can serve.
    fn election_ms(_config: &Config) -> u64 {
        0
    }
}

impl Serves for MajoritySet {}

impl Protocol for MajoritySet {
    type Message = Message;
    type Record = (i64, BTreeSet<i64>);
    type Request = Request;
    type Response = Reply;
    type Timer = u64;
    type Config = Config;

    fn recover(me: NodeId, config: Config, records: Vec<Self::Record>) -> Self {
        let mut sets: BTreeMap<i64, BTreeSet<i64>> = BTreeMap::new();
        for (key, elements) in records {
            sets.entry(key).or_default().extend(elements);
        }
        Self { me, config, sets, open: BTreeMap::new() }
    }

    fn step(&mut self, context: Context, input: Input<Self>, effects: &mut Vec<Effect<Self>>) {
        match input {
            Input::Start => {}
            Input::Request { id, request: Request::Set(request) } => {
                self.begin(context.entropy, id, request, effects);
            }
            Input::Request { id, .. } => {
                let response = Reply::Refused("only sets are served".into());
                effects.push(Effect::Reply { id, response });
            }
            Input::Message { from, message } => self.hear(from, message, effects),
            Input::Timer(op) => {
                if let Some(open) = self.open.remove(&op) {
                    effects.push(Effect::Reply { id: open.id, response: Reply::Unknown });
                }
            }
        }
    }
}

impl MajoritySet {
    fn begin(
        &mut self,
        op: u64,
        id: RequestId,
        request: SetRequest,
        effects: &mut Vec<Effect<Self>>,
    ) {
        let (key, is_read, asked) = match request {
            SetRequest::Add { key, element } => (key, false, BTreeSet::from([element])),
            SetRequest::Read { key } => {
                (key, true, self.sets.get(&key).cloned().unwrap_or_default())
            }
        };
        if is_read && self.config.reads_from_one {
            effects.push(Effect::Reply { id, response: list(asked) });
            return;
        }
        let (round, heard, held) = (0, BTreeSet::new(), BTreeSet::new());
        self.open.insert(op, Open { id, key, is_read, round, asked, heard, held });
        let after_ns = self.config.patience_ms * 1_000_000;
        effects.push(Effect::SetTimer { timer: op, after_ns });
        self.ask_everybody(op, effects);
    }

    fn ask_everybody(&mut self, op: u64, effects: &mut Vec<Effect<Self>>) {
        let Some(open) = self.open.get(&op) else { return };
        let (round, key, elements) = (open.round, open.key, open.asked.clone());
        let message = Message::Merge { op, round, key, elements };
        for to in (0..self.config.nodes).map(NodeId).filter(|node| *node != self.me) {
            effects.push(Effect::Send { to, message: message.clone() });
        }
        self.hear(self.me, message, effects);
    }

    fn hear(&mut self, from: NodeId, message: Message, effects: &mut Vec<Effect<Self>>) {
        match message {
            Message::Merge { op, round, key, elements } => {
                let known = self.sets.entry(key).or_default();
                let news: BTreeSet<i64> = elements.difference(known).copied().collect();
                known.extend(&news);
                let message = Message::Holds { op, round, elements: known.clone() };
                if !news.is_empty() {
                    // What follows waits until it is on disk.
                    effects.push(Effect::Persist { records: vec![(key, news)], durable: true });
                }
                if from == self.me {
                    self.hear(from, message, effects);
                } else {
                    effects.push(Effect::Send { to: from, message });
                }
            }
            Message::Holds { op, round, elements } => {
                self.count(op, from, round, elements, effects);
            }
        }
    }

    fn count(
        &mut self,
        op: u64,
        from: NodeId,
        round: u32,
        elements: BTreeSet<i64>,
        effects: &mut Vec<Effect<Self>>,
    ) {
        let Some(open) = self.open.get_mut(&op).filter(|open| open.round == round) else { return };
        open.heard.insert(from);
        open.held.extend(elements);
        if open.heard.len() <= usize::from(self.config.nodes) / 2 {
            return;
        }
        if open.is_read && open.held != open.asked {
            open.round += 1;
            open.asked = std::mem::take(&mut open.held);
            open.heard.clear();
            self.ask_everybody(op, effects);
            return;
        }
        let Some(open) = self.open.remove(&op) else { return };
        effects.push(Effect::CancelTimer(op));
        let response = if open.is_read { list(open.asked) } else { Reply::Done };
        effects.push(Effect::Reply { id: open.id, response });
    }
}

fn list(elements: BTreeSet<i64>) -> Reply {
    Reply::Value(Value::List(elements.into_iter().map(Value::Int).collect()))
}
