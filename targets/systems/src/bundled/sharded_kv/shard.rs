//! What the log of a group drives: the keys of its slots, who has locked them, and what is on its
//! way to other groups.

use super::command::{Command, Outcome, Slot, TxnId};
use super::{Bug, SLOTS, slot_of};
use crate::bundled::raft::{Asked, RaftConfig, Replicated};
use crate::machine::{StateMachine, Store};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, VecDeque};
use targets_core::interfaces::kv::KvRequest;
use targets_core::interfaces::txn::{Micro, TxnRequest};
use targets_core::interfaces::{Reply, Request};
use targets_core::vec_map::VecMap;

/// A group remembers so many transactions that are over, in case a late message begins one again.
const OVER_MAX: usize = 4096;

/// Why slots are not given away while one of their keys is locked.
pub(super) const STAY: &str = "they have to stay";

/// How the log of a group is set up.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShardConfig {
    /// The log.
    pub log: RaftConfig,
    /// The group.
    pub group: u8,
    /// Whose the slots are at first.
    pub slots: Vec<Slot>,
    /// The planted mistake, if any.
    pub bug: Option<Bug>,
}

impl AsRef<RaftConfig> for ShardConfig {
    fn as_ref(&self) -> &RaftConfig {
        &self.log
    }
}

/// What a transaction has locked.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Prepared {
    /// The group that knows what becomes of it.
    pub anchor: u8,
    keys: Vec<i64>,
    /// What the keys hold if it is committed.
    after: Store,
}

/// Slots that another group is to have.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Leaving {
    /// The group.
    pub to: u8,
    /// The slots, with the number of this move.
    pub slots: Vec<(u8, u64)>,
    /// What they hold.
    pub data: Store,
}

/// The data of a group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShardState {
    slots: Vec<Slot>,
    store: Store,
    prepared: VecMap<TxnId, Prepared>,
    decided: BTreeMap<TxnId, bool>,
    over: VecDeque<TxnId>,
    leaving: Vec<Leaving>,
}

/// The state machine of a group.
#[derive(Clone, Debug)]
pub struct Shard {
    group: u8,
    bug: Option<Bug>,
    state: ShardState,
}

/// The keys that a request names; nothing if this system does not serve it.
pub(super) fn keys(request: &Request) -> Option<Vec<i64>> {
    match request {
        Request::Kv(
            KvRequest::Read { key } | KvRequest::Write { key, .. } | KvRequest::Cas { key, .. },
        ) => Some(vec![*key]),
        Request::Txn(TxnRequest(steps)) => Some(steps.iter().map(|step| step.key()).collect()),
        _ => None,
    }
}

fn refused(why: &'static str) -> Outcome {
    Outcome::Reply(Reply::Refused(why.into()))
}

/// Why a request for a locked key is refused.
pub(super) const LOCKED: &str = "locked";

impl Shard {
    /// Where the slots are, as far as this group knows.
    pub(super) fn slots(&self) -> &[Slot] {
        &self.state.slots
    }

    /// What is on its way to other groups.
    pub(super) fn leaving(&self) -> &[Leaving] {
        &self.state.leaving
    }

    /// Transactions that keep keys locked.
    pub(super) fn prepared(&self) -> &VecMap<TxnId, Prepared> {
        &self.state.prepared
    }

    /// What some slots hold.
    pub(super) fn copy(&self, slots: &[u8]) -> Store {
        self.state.store.clone().split_off(|key| slots.contains(&(slot_of(key) as u8)))
    }

    /// Why these keys cannot be used here and now; nothing if they can.
    fn hindrance(&self, keys: &[i64], asks_whose: bool) -> Option<Outcome> {
        let away = keys.iter().map(|key| slot_of(*key)).find(|slot| !self.has_slot(*slot));
        if let Some(slot) = away.filter(|_| asks_whose) {
            return Some(Outcome::Moved(slot as u8, self.state.slots[slot]));
        }
        let mut locked = self.state.prepared.values().flat_map(|prepared| &prepared.keys);
        locked.any(|key| keys.contains(key)).then(|| refused(LOCKED))
    }

    fn has_slot(&self, slot: usize) -> bool {
        self.state.slots[slot].group == self.group
    }

    fn prepare(&mut self, txn: TxnId, anchor: u8, steps: &[Micro]) -> Outcome {
        if self.state.over.contains(&txn) || self.state.prepared.contains_key(&txn) {
            return refused("that was asked before");
        }
        let keys: Vec<i64> = steps.iter().map(|step| step.key()).collect();
        if let Some(hindrance) = self.hindrance(&keys, true) {
            return hindrance;
        }
        let mut after = self.state.store.part(keys.iter().copied());
        let reply = after.apply(&Request::Txn(TxnRequest(steps.to_vec())));
        self.state.prepared.insert(txn, Prepared { anchor, keys, after });
        Outcome::Reply(reply)
    }

    fn finish(&mut self, txn: TxnId, commit: bool) {
        let prepared = self.state.prepared.remove(&txn);
        if let Some(Prepared { after, .. }) = prepared.filter(|_| commit) {
            self.state.store.absorb(after);
        }
        if !self.state.over.contains(&txn) {
            self.state.over.push_back(txn);
            if self.state.over.len() > OVER_MAX {
                self.state.over.pop_front();
            }
        }
    }

    fn give(&mut self, slots: &[u8], to: u8, copied: Option<&Store>) -> Outcome {
        let is_leaving = |key: i64| slots.contains(&(slot_of(key) as u8));
        let mut locked = self.state.prepared.values().flat_map(|prepared| &prepared.keys);
        let are_here = slots.iter().all(|slot| self.has_slot(usize::from(*slot)));
        if !are_here {
            return refused("they are not here");
        }
        if locked.any(|key| is_leaving(*key)) {
            return refused(STAY);
        }
        let data = self.state.store.split_off(is_leaving);
        let mut moving = Vec::new();
        for slot in slots {
            let here = &mut self.state.slots[usize::from(*slot)];
            *here = Slot { group: to, moves: here.moves + 1 };
            moving.push((*slot, here.moves));
        }
        let data = copied.cloned().unwrap_or(data);
        self.state.leaving.push(Leaving { to, slots: moving, data });
        Outcome::Reply(Reply::Done)
    }

    fn take(&mut self, slots: &[(u8, u64)], data: &Store) {
        let is_new = |(slot, moves): &(u8, u64)| {
            let known = self.state.slots[usize::from(*slot)];
            known.moves < *moves || known.moves == *moves && self.bug == Some(Bug::MovesIntoItself)
        };
        if slots.iter().all(is_new) {
            for (slot, moves) in slots {
                self.state.slots[usize::from(*slot)] = Slot { group: self.group, moves: *moves };
            }
            self.state.store.absorb(data.clone());
        }
    }

    fn given(&mut self, slots: &[(u8, u64)], back: bool) {
        let Some(at) = self.state.leaving.iter().position(|leaving| leaving.slots == slots) else {
            return;
        };
        let leaving = self.state.leaving.remove(at);
        if back {
            for (slot, moves) in slots {
                let here = Slot { group: self.group, moves: moves + 1 };
                self.state.slots[usize::from(*slot)] = here;
            }
            self.state.store.absorb(leaving.data);
        } else if self.bug == Some(Bug::MovesIntoItself) {
            let is_gone = |key| slots.iter().any(|(slot, _)| usize::from(*slot) == slot_of(key));
            self.state.store.split_off(is_gone);
        }
    }
}

impl Replicated for Shard {
    type Config = ShardConfig;
    type Request = Command;
    type Response = Outcome;
    type Query = Request;
    type Command = Command;
    type State = ShardState;

    fn new(config: &ShardConfig) -> Self {
        let state = ShardState { slots: config.slots.clone(), ..ShardState::default() };
        debug_assert_eq!(state.slots.len(), SLOTS, "every slot is somebody's");
        Self { group: config.group, bug: config.bug, state }
    }

    fn sort(command: Command) -> Asked<Request, Command> {
        match command {
            Command::Run(request) if request.only_looks() => Asked::Look(request),
            command => Asked::Write(command),
        }
    }

    fn apply(&mut self, _: u64, command: &Command) -> Outcome {
        match command {
            Command::Run(request) => {
                let hindrance = keys(request).and_then(|keys| self.hindrance(&keys, true));
                return hindrance
                    .unwrap_or_else(|| Outcome::Reply(self.state.store.apply(request)));
            }
            Command::Prepare { txn, anchor, steps } => return self.prepare(*txn, *anchor, steps),
            Command::Decide { txn, commit } => {
                return Outcome::Decided(*self.state.decided.entry(*txn).or_insert(*commit));
            }
            Command::Give { slots, to, copied } => return self.give(slots, *to, copied.as_ref()),
            Command::Finish { txn, commit } => self.finish(*txn, *commit),
            Command::Forget(txn) => _ = self.state.decided.remove(txn),
            Command::Take { slots, data } => self.take(slots, data),
            Command::Given { slots, back } => self.given(slots, *back),
        }
        Outcome::Reply(Reply::Done)
    }

    fn look(&self, request: &Request) -> Outcome {
        let asks_whose = self.bug != Some(Bug::AnswersAfterSplit);
        let hindrance = keys(request).and_then(|keys| self.hindrance(&keys, asks_whose));
        hindrance.unwrap_or_else(|| Outcome::Reply(self.state.store.look(request)))
    }

    fn decide_early(&self, command: Command) -> Result<Command, Outcome> {
        Ok(command)
    }

    fn size(&self) -> usize {
        let leaving = self.state.leaving.iter().map(|leaving| StateMachine::size(&leaving.data));
        StateMachine::size(&self.state.store) + leaving.sum::<usize>() + self.state.over.len()
    }

    fn dump(&self, _: u64) -> ShardState {
        self.state.clone()
    }

    fn restore(&mut self, state: ShardState) -> u64 {
        self.state = state;
        0
    }
}
