//! Transactions over several groups: this node asks them to prepare, lets the anchor decide, and
//! tells them the end.

use super::command::{Command, Outcome, TxnId};
use super::errands::Purpose;
use super::{MS, Place, ShardedKv, Surroundings, shard, slot_of};
use std::collections::BTreeSet;
use targets_core::interfaces::txn::Micro;
use targets_core::interfaces::{Reply, Value};
use targets_core::protocol::RequestId;
use targets_core::vec_map::VecMap;

/// How long a coordinator waits for a group, and a group for a coordinator.
const PATIENCE_NS: u64 = 500 * MS;

/// A transaction that this node coordinates.
#[derive(Clone, Debug)]
pub(super) struct Txn {
    /// Who waits for it; nobody when it is answered.
    client: Option<RequestId>,
    /// For each step its group.
    steps: Vec<(u8, Micro)>,
    /// What the groups have read, in the order of their steps.
    found: VecMap<u8, Vec<Value>>,
    /// The groups that have to let their keys go; nothing as long as the end is open.
    missing: Option<BTreeSet<u8>>,
    is_deciding: bool,
    since_ns: u64,
}

impl Txn {
    fn groups(&self) -> BTreeSet<u8> {
        self.steps.iter().map(|(group, _)| *group).collect()
    }

    /// The group that knows the end.
    fn anchor(&self) -> u8 {
        self.steps.first().map_or(0, |(group, _)| *group)
    }

    /// What the client is shown: the groups' answers in the order of the steps.
    fn result(&mut self) -> Value {
        let mut found: VecMap<u8, _> = VecMap::new();
        for (group, values) in std::mem::take(&mut self.found) {
            found.insert(group, values.into_iter());
        }
        let next = |(group, _): &(u8, Micro)| found.get_mut(group)?.next();
        Value::List(self.steps.iter().filter_map(next).collect())
    }
}

impl ShardedKv {
    pub(super) fn begin(&mut self, step: &mut Surroundings<'_>, id: RequestId, steps: Vec<Micro>) {
        let txn = TxnId { node: self.me, number: self.next_number() };
        let group_of = |step: &Micro| self.slots[slot_of(step.key())].group;
        let steps: Vec<_> = steps.into_iter().map(|step| (group_of(&step), step)).collect();
        let (found, missing, is_deciding) = (VecMap::new(), None, false);
        let since_ns = step.now_ns;
        let begun = Txn { client: Some(id), steps, found, missing, is_deciding, since_ns };
        let (groups, anchor) = (begun.groups(), begun.anchor());
        for group in groups {
            let own = begun.steps.iter().filter(|(of, _)| *of == group).map(|(_, step)| *step);
            let prepare = Command::Prepare { txn, anchor, steps: own.collect() };
            self.send_out(step, group, prepare, Purpose::Prepare(txn));
        }
        self.txns.insert(txn, begun);
    }

    pub(super) fn on_prepared(
        &mut self,
        step: &mut Surroundings<'_>,
        txn: TxnId,
        group: u8,
        outcome: Outcome,
    ) {
        let Some(open) = self.txns.get_mut(&txn).filter(|open| open.missing.is_none()) else {
            return;
        };
        let why = match outcome {
            Outcome::Reply(Reply::Value(Value::List(found))) => {
                open.found.insert(group, found);
                if open.found.len() == open.groups().len() {
                    open.is_deciding = true;
                    let anchor = open.anchor();
                    let decide = Command::Decide { txn, commit: true };
                    self.send_out(step, anchor, decide, Purpose::Decide(txn));
                }
                return;
            }
            Outcome::Reply(Reply::Refused(why)) => {
                if why == shard::LOCKED {
                    step.reached(Place::KeyWasLocked);
                }
                why
            }
            Outcome::Moved(slot, news) => {
                step.reached(Place::KeyHasMoved);
                self.learn(usize::from(slot), news);
                "moved".into()
            }
            Outcome::Reply(_) | Outcome::Decided(_) => "a group does not know".into(),
        };
        self.end(step, txn, false, Reply::Refused(why));
    }

    pub(super) fn on_decided(&mut self, step: &mut Surroundings<'_>, txn: TxnId, commit: bool) {
        let Some(open) = self.txns.get_mut(&txn) else { return };
        let reply = if commit {
            step.reached(Place::CommittedByAll);
            Reply::Value(open.result())
        } else {
            Reply::Refused("aborted".into())
        };
        self.end(step, txn, commit, reply);
    }

    /// Tells the client and the groups. Only the anchor may have said that it is committed.
    fn end(&mut self, step: &mut Surroundings<'_>, txn: TxnId, commit: bool, reply: Reply) {
        let Some(open) = self.txns.get_mut(&txn) else { return };
        let groups = open.groups();
        open.missing = Some(groups.clone());
        if let Some(client) = open.client.take() {
            step.reply(client, reply);
        }
        self.call_back(|purpose| matches!(purpose, Purpose::Prepare(one) if *one == txn));
        for group in groups {
            self.send_out(step, group, Command::Finish { txn, commit }, Purpose::Finish(txn));
        }
    }

    pub(super) fn on_finished(&mut self, step: &mut Surroundings<'_>, txn: TxnId, group: u8) {
        let Some(open) = self.txns.get_mut(&txn) else { return };
        let Some(missing) = &mut open.missing else { return };
        missing.remove(&group);
        if missing.is_empty() {
            let anchor = open.anchor();
            self.txns.remove(&txn);
            self.send_out(step, anchor, Command::Forget(txn), Purpose::Nothing);
        }
    }

    /// Aborts what is not prepared in time, and tells clients that nobody knows what the anchor
    /// decides.
    pub(super) fn watch_transactions(&mut self, step: &mut Surroundings<'_>) {
        let is_late = |open: &Txn| step.now_ns >= open.since_ns + PATIENCE_NS;
        let late = self.txns.iter().filter(|(_, open)| open.client.is_some() && is_late(open));
        for txn in late.map(|(txn, _)| *txn).collect::<Vec<_>>() {
            let Some(open) = self.txns.get_mut(&txn) else { continue };
            if !open.is_deciding {
                self.end(step, txn, false, Reply::Refused("a group does not answer".into()));
            } else if let Some(client) = open.client.take() {
                step.reply(client, Reply::Unknown);
            }
        }
    }

    /// Asks the anchors for transactions that have locked keys of a group for too long.
    pub(super) fn resolve_doubts(&mut self, step: &mut Surroundings<'_>) {
        let mut locking = VecMap::new();
        for group in self.led() {
            for (txn, prepared) in self.members[&group].shard().prepared() {
                locking.insert((group, *txn), prepared.anchor);
            }
        }
        self.doubts.retain(|doubt, _| locking.contains_key(doubt));
        for ((group, txn), anchor) in locking {
            let since_ns = *self.doubts.entry((group, txn)).or_insert(step.now_ns);
            let is_this =
                |purpose: &Purpose| matches!(purpose, Purpose::Doubt(one, _) if *one == txn);
            if step.now_ns >= since_ns + 2 * PATIENCE_NS && !self.is_under_way(is_this) {
                step.reached(Place::AnchorAsked);
                let decide = Command::Decide { txn, commit: false };
                self.send_out(step, anchor, decide, Purpose::Doubt(txn, group));
            }
        }
    }
}
