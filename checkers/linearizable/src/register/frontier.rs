//! Breadth-first over the events: every configuration that a prefix can end in, with the dominated
//! ones left out. An empty set refutes, and says at which event.
//!
//! ```text
//!   event     invoke a   invoke b   return a            return b
//!   set       {s0}   ->  {s0}   ->  {s1, s2}  ->  ...   {}: nothing explains b
//! ```
//!
//! Only open operations need bits, so a configuration is a state and two masks:
//! * *settled*: nothing is owed to the operation any more. An optional one is settled from the
//!   start.
//! * *spent*: it can produce its value no more.
//!
//! A write may be settled and not spent: it can stand where nobody sees it, and it is still there
//! for whoever needs its value. A configuration with the same state, at least as much settled and
//! at most as much spent can do whatever the other can: it *dominates* it.
//!
//! Why the set is complete. Lowe's just-in-time order is enough: operations are placed only when
//! one returns that is not settled, in a sequence that ends with that one. On top of this:
//! * **Reads at once**: a read changes nothing, so it is settled as soon as the state fits. So is
//!   a write of the value that is there already.
//! * **Hidden writes**: an open write can stand right before any blind write that is placed. So
//!   placing one settles all open ones, and two blind writes with nobody between who sees the first
//!   are never tried: without the first the configuration dominates.
//! * **A settled write that returns** is dropped, or it is placed where it is seen, behind whatever
//!   sequence: both are kept.
//! * **Twins**: of operations with the same effect the one with the earliest return is placed, and
//!   an optional one only if there is no other: their names can be exchanged in any order.
//!
//! Shortcut: at most 128 operations can be open at once, optional ones counted for ever.

pub(super) mod beam;

use super::super::engine::Limits;
use super::op::{Effect, KeyOp, NEVER, ValueId};
use super::view::View;
use rustc_hash::{FxBuildHasher, FxHashSet};
use std::hash::BuildHasher;

/// Bits for operations, by slot.
type Mask = u128;

/// How many operations can be open at once.
const SLOTS: usize = Mask::BITS as usize;

/// In sets above this size a configuration is compared with so many others only.
const COMPARED_MAX: usize = 256;

/// The stop flag is looked at once in so many configurations.
const STOP_STRIDE: u64 = 1024;

/// What a set of configurations came to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum End {
    /// There is an order.
    Alive,
    /// There is none, not even of the operations up to this event.
    Dead {
        /// Whose return nothing explains.
        event: u32,
    },
    /// The limits did not suffice.
    Spent,
    /// Too much is open at once.
    Wide,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Config {
    state: ValueId,
    settled: Mask,
    spent: Mask,
}

impl Config {
    fn dominates(&self, other: &Self) -> bool {
        self.settled & other.settled == other.settled && self.spent & other.spent == self.spent
    }
}

/// A configuration inside a sequence that is placed at one return.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Step {
    config: Config,
    /// It ends with a blind write that nobody has seen yet.
    unseen: bool,
}

/// The open operations, by value and kind.
struct Open {
    reads: Vec<Mask>,
    misses: Vec<Mask>,
    writes: Vec<Mask>,
    cas_from: Vec<Mask>,
    all_misses: Mask,
    all_writes: Mask,
    free: Mask,
    effect: [Effect; SLOTS],
    ret: [u32; SLOTS],
    /// For each write and cas, those with the same effect that are placed before it.
    earlier_twins: [Mask; SLOTS],
}

/// A run over the events that can be interrupted and go on.
pub(super) struct Frontier {
    ops: Vec<KeyOp>,
    /// Event and operation, in order.
    events: Vec<(u32, u32)>,
    /// The next of them.
    cursor: usize,
    /// The slot of every open operation.
    slots: Vec<u8>,
    open: Open,
    configs: Vec<Config>,
    next: Vec<Config>,
    order: Vec<(u64, usize)>,
    steps: Vec<Step>,
    seen: FxHashSet<Step>,
    /// How many configurations were looked at.
    pub(super) configurations: u64,
}

impl Frontier {
    /// Before the first event, in any of these states.
    pub(super) fn new(view: View) -> Self {
        let View { ops, values, starts } = view;
        let mut events: Vec<(u32, u32)> = Vec::with_capacity(ops.len() * 2);
        for (at, op) in (0..).zip(&ops) {
            events.push((op.invoke, at));
            if op.ret != NEVER {
                events.push((op.ret, at));
            }
        }
        events.sort_unstable();
        Self {
            events,
            cursor: 0,
            slots: vec![0; ops.len()],
            ops,
            open: Open::new(values),
            configs: starts.iter().map(|&state| Config { state, settled: 0, spent: 0 }).collect(),
            next: Vec::new(),
            order: Vec::new(),
            steps: Vec::new(),
            seen: FxHashSet::default(),
            configurations: 0,
        }
    }

    /// How many events it has passed.
    pub(super) fn passed(&self) -> usize {
        self.cursor
    }

    /// Goes on until it is decided or the limits, which count from the start, are spent.
    pub(super) fn run(&mut self, limits: &Limits<'_>) -> End {
        loop {
            if let Some(end) = self.pass_event(limits) {
                return end;
            }
        }
    }

    /// Passes the next event, unless the limits or the slots do not suffice.
    fn pass_event(&mut self, limits: &Limits<'_>) -> Option<End> {
        let Some(&(event, at)) = self.events.get(self.cursor) else { return Some(End::Alive) };
        let op = self.ops[at as usize];
        if event == op.invoke {
            let Some(slot) = self.open.invoke(&op) else { return Some(End::Wide) };
            self.slots[at as usize] = slot;
            self.settle_new(slot, &op);
        } else if !self.complete(self.slots[at as usize], limits) {
            return Some(End::Spent);
        }
        self.cursor += 1;
        (event != op.invoke && self.configs.is_empty()).then_some(End::Dead { event })
    }

    /// An operation was invoked that may be settled by what the state is already.
    fn settle_new(&mut self, slot: u8, op: &KeyOp) {
        let bit = 1 << slot;
        for config in &mut self.configs {
            let fits = match op.effect {
                Effect::Read(value) | Effect::Write(value) => value == config.state,
                Effect::Miss(value) => value != config.state,
                Effect::Cas(..) => false,
            };
            if fits || op.ret == NEVER {
                config.settled |= bit;
            }
        }
    }

    /// An operation returns; false if the limits are spent.
    fn complete(&mut self, slot: u8, limits: &Limits<'_>) -> bool {
        let bit: Mask = 1 << slot;
        let is_write = matches!(self.open.effect[slot as usize], Effect::Write(_));
        let trivial =
            |config: &Config| config.settled & bit != 0 && (!is_write || config.spent & bit != 0);
        let dirty = !self.configs.iter().all(trivial);
        if dirty {
            self.next.clear();
            self.seen.clear();
            for at in 0..self.configs.len() {
                let config = self.configs[at];
                if config.settled & bit != 0 {
                    self.next.push(config);
                }
                if !trivial(&config) && !self.sequences(config, slot, limits) {
                    return false;
                }
            }
        }
        for config in if dirty { &mut self.next } else { &mut self.configs } {
            config.settled &= !bit;
            config.spent &= !bit;
        }
        self.open.complete(slot);
        if dirty {
            prune(&self.next, &mut self.order, &mut self.configs);
        }
        true
    }

    /// Adds what every sequence of open operations leads to that ends with this one; false if the
    /// limits are spent.
    fn sequences(&mut self, from: Config, slot: u8, limits: &Limits<'_>) -> bool {
        let bit: Mask = 1 << slot;
        let target = self.open.effect[slot as usize];
        self.steps.clear();
        self.steps.push(Step { config: from, unseen: false });
        while let Some(step) = self.steps.pop() {
            self.configurations += 1;
            let spent = self.configurations >= limits.configurations_max;
            let held = size_of::<Step>() * 2 * (self.seen.capacity() + self.next.capacity());
            if spent || held as u64 > limits.bytes_max {
                return false;
            }
            if self.configurations.is_multiple_of(STOP_STRIDE) && limits.stopped() {
                return false;
            }
            let Step { config, unseen } = step;
            // A write of the value that is there already counts, too: others can hide before it.
            let writes = if unseen { 0 } else { self.open.all_writes };
            let moves = (self.open.cas_from[config.state as usize] | writes) & !config.spent;
            for chosen in bits(moves) {
                if self.open.earlier_twins[chosen as usize] & moves != 0 {
                    continue;
                }
                let after = self.open.place(config, chosen);
                let seen_by = after.settled & !config.settled & !self.open.all_writes;
                let unseen = writes & 1 << chosen != 0 && seen_by == 0;
                self.reach(Step { config: after, unseen }, bit, target);
            }
        }
        true
    }

    /// A sequence leads here: is it at its end?
    fn reach(&mut self, step: Step, bit: Mask, target: Effect) {
        let Step { config, .. } = step;
        let (ends, complete) = match target {
            Effect::Read(_) | Effect::Miss(_) => {
                let settled = config.settled & bit != 0;
                (settled, settled)
            }
            Effect::Cas(..) => (config.spent & bit != 0, config.spent & bit != 0),
            // Seen, or of no effect because its value is there already; then it may still be
            // placed later in the sequence.
            Effect::Write(value) => (config.spent & bit != 0, config.state == value),
        };
        // Only a cas can follow a write that nobody has seen.
        let has_cas = self.open.cas_from[config.state as usize] & !config.spent != 0;
        let ends = ends || step.unseen && !has_cas;
        if ends && !complete || !self.seen.insert(step) {
            return;
        }
        if complete {
            self.next.push(config);
        }
        if !ends {
            self.steps.push(step);
        }
    }
}

impl Open {
    fn new(values: usize) -> Self {
        Self {
            reads: vec![0; values],
            misses: vec![0; values],
            writes: vec![0; values],
            cas_from: vec![0; values],
            all_misses: 0,
            all_writes: 0,
            free: Mask::MAX,
            effect: [Effect::Read(0); SLOTS],
            ret: [0; SLOTS],
            earlier_twins: [0; SLOTS],
        }
    }

    fn invoke(&mut self, op: &KeyOp) -> Option<u8> {
        if self.free == 0 {
            return None;
        }
        let slot = self.free.trailing_zeros() as usize;
        self.occupy(slot, op);
        Some(slot as u8)
    }

    fn occupy(&mut self, slot: usize, op: &KeyOp) {
        self.free &= !(1 << slot);
        self.effect[slot] = op.effect;
        self.ret[slot] = op.ret;
        self.earlier_twins[slot] = 0;
        for twin in self.twins(slot) {
            // A slot number breaks the tie of the optional ones.
            match (self.ret[twin], twin) < (op.ret, slot) {
                true => self.earlier_twins[slot] |= 1 << twin,
                false => self.earlier_twins[twin] |= 1 << slot,
            }
        }
        self.flip(slot);
    }

    fn complete(&mut self, slot: u8) {
        self.flip(slot as usize);
        for twin in self.twins(slot as usize) {
            self.earlier_twins[twin] &= !(1 << slot);
        }
        self.free |= 1 << slot;
    }

    fn flip(&mut self, slot: usize) {
        let bit = 1 << slot;
        match self.effect[slot] {
            Effect::Read(value) => self.reads[value as usize] ^= bit,
            Effect::Cas(from, _) => self.cas_from[from as usize] ^= bit,
            Effect::Write(value) => {
                self.writes[value as usize] ^= bit;
                self.all_writes ^= bit;
            }
            Effect::Miss(value) => {
                self.misses[value as usize] ^= bit;
                self.all_misses ^= bit;
            }
        }
    }

    /// The open operations with the effect of this write or cas.
    fn twins(&self, slot: usize) -> impl Iterator<Item = usize> + use<> {
        let twins = match self.effect[slot] {
            Effect::Write(value) => self.writes[value as usize],
            cas @ Effect::Cas(from, _) => bits(self.cas_from[from as usize])
                .filter(|&other| self.effect[other as usize] == cas)
                .fold(0, |mask, other| mask | 1 << other),
            Effect::Read(_) | Effect::Miss(_) => 0,
        };
        bits(twins).map(usize::from)
    }

    fn place(&self, mut config: Config, slot: u8) -> Config {
        let effect = self.effect[slot as usize];
        let state = effect.produces().expect("only what produces a value is placed");
        config.spent |= 1 << slot;
        config.settled |= 1 << slot;
        if matches!(effect, Effect::Write(_)) {
            config.settled |= self.all_writes;
        }
        config.state = state;
        config.settled |= self.reads[state as usize]
            | self.writes[state as usize]
            | (self.all_misses & !self.misses[state as usize]);
        config
    }
}

fn bits(mut mask: Mask) -> impl Iterator<Item = u8> {
    std::iter::from_fn(move || {
        let slot = (mask != 0).then(|| mask.trailing_zeros() as u8)?;
        mask &= mask - 1;
        Some(slot)
    })
}

/// Fills `kept` with the configurations that no other dominates. `order` is scratch space.
fn prune(configs: &[Config], order: &mut Vec<(u64, usize)>, kept: &mut Vec<Config>) {
    // A configuration has a lower rank than those that it dominates, and the hash puts equal ones
    // next to each other.
    let key = |config: &Config| {
        let rank = config.spent.count_ones() + config.settled.count_zeros();
        let hash = FxBuildHasher.hash_one(config) as u16;
        u64::from(config.state) << 32 | u64::from(rank) << 16 | u64::from(hash)
    };
    order.clear();
    order.extend(configs.iter().map(key).zip(0..));
    order.sort_unstable_by_key(|it| it.0);
    kept.clear();
    for &(_, at) in &*order {
        let config = configs[at];
        let same_state = kept.iter().rev().take_while(|c| c.state == config.state);
        if !same_state.take(COMPARED_MAX).any(|other| other.dominates(&config)) {
            kept.push(config);
        }
    }
}
