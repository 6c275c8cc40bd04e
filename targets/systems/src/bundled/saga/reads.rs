//! A read of all balances. Every node says what its accounts hold, each at its own time.

use super::{Message, RETRY_NS, Saga, Surroundings};
use std::collections::{BTreeMap, BTreeSet};
use targets_core::interfaces::{Reply, Value};
use targets_core::links::NodeId;
use targets_core::protocol::RequestId;

/// How long a read waits for the last answer.
const PATIENCE_NS: u64 = 2_000_000_000;

/// A read that a client waits for.
#[derive(Clone, Debug)]
pub(super) struct Read {
    client: RequestId,
    since_ns: u64,
    asked_ns: u64,
    missing: BTreeSet<NodeId>,
    balances: BTreeMap<i64, i64>,
}

impl Saga {
    pub(super) fn begin_read(&mut self, step: &mut Surroundings<'_>, client: RequestId) {
        // No answer to a former life of this node has the same number.
        let round = step.entropy;
        let missing: BTreeSet<NodeId> = (0..self.config.nodes).map(NodeId).collect();
        for node in missing.clone() {
            self.send(step, node, Message::Ask { round });
        }
        let (now_ns, balances) = (step.now_ns, BTreeMap::new());
        let read = Read { client, since_ns: now_ns, asked_ns: now_ns, missing, balances };
        self.reads.insert(round, read);
    }

    pub(super) fn on_balances(
        &mut self,
        step: &mut Surroundings<'_>,
        from: NodeId,
        round: u64,
        balances: Vec<(i64, i64)>,
    ) {
        let Some(read) = self.reads.get_mut(&round) else { return };
        read.balances.extend(balances);
        read.missing.remove(&from);
        if read.missing.is_empty()
            && let Some(read) = self.reads.remove(&round)
        {
            let balances = read.balances.into_iter();
            let named = balances.map(|(account, held)| (account.to_string(), Value::Int(held)));
            step.reply(read.client, Reply::Value(Value::Map(named.collect())));
        }
    }

    /// Asks again whoever has not answered, and gives up after a while.
    pub(super) fn ask_again(&mut self, step: &mut Surroundings<'_>) {
        let now_ns = step.now_ns;
        let late = self.reads.extract_if(|_, read| now_ns >= read.since_ns + PATIENCE_NS);
        for (_, read) in late {
            step.reply(read.client, Reply::Refused("not every node answers".into()));
        }
        let mut missing = Vec::new();
        for (round, read) in self.reads.iter_mut() {
            if now_ns >= read.asked_ns + RETRY_NS {
                read.asked_ns = now_ns;
                missing.extend(read.missing.iter().map(|node| (*round, *node)));
            }
        }
        for (round, node) in missing {
            self.send(step, node, Message::Ask { round });
        }
    }
}
