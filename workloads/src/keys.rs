//! Keys that are used for a while each.
//!
//! ```text
//!   time ------------------------------------------------------------>
//!   slot 0   key 0: 172 operations | key 3: 240 operations   | key 4
//!   slot 1   key 1: 158 operations | key 2: 231 operations        | key 5
//! ```
//!
//! * **A few keys at a time.** Operations meet on a key only if several threads use it at once; so
//!   every operation picks one of a few active keys, about five threads to each.
//! * **A bounded number of operations per key.** Most histories are decided key by key, at a cost
//!   that grows fast with the operations on a key. A key is used up and a fresh one takes its
//!   place; keys count up from zero and none is used again.
//! * **Keys that are written once.** A register forgets a lost write at its next one, so some keys
//!   get no other.

use crate::distribution::KeyDistribution;
use crate::workload::{Settings, SettingsError};
use rustc_hash::FxHashMap;
use targets_core::seed::Stream;

/// The operations between the first keys that are written once. The gap grows by one for each key,
/// so their number and the time to read them grow with the square root of a run's length.
const WRITE_ONCE_GAP: u32 = 6;

/// How keys are used.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeyUse {
    /// How many keys are in use at once; at least one.
    pub active: u32,
    /// The fewest operations on a key before it is used up; at least one.
    pub ops_min: u32,
    /// The most operations on a key.
    pub ops_max: u32,
}

impl KeyUse {
    /// As a run asks for it.
    pub fn of(settings: &Settings) -> Self {
        Self {
            active: settings.keys_active.unwrap_or((settings.threads / 5).max(2)),
            ops_min: settings.ops_per_key_min,
            ops_max: settings.ops_per_key_max,
        }
    }
}

/// The keys in use, and what a generator remembers of each.
#[derive(Clone, Debug)]
pub struct Keys<T> {
    usage: KeyUse,
    slots: Vec<Slot<T>>,
    distribution: KeyDistribution,
    /// Where a key is in use. Looked up, never iterated.
    slot_of: FxHashMap<i64, usize>,
    key_next: i64,
    /// The operations until the next key that is written once, and the current gap.
    write_once: Option<(u32, u32)>,
}

/// A key in use.
#[derive(Clone, Debug)]
struct Slot<T> {
    key: i64,
    ops_left: u32,
    memory: T,
}

impl<T: Default> Keys<T> {
    /// The first keys. How long each of them lasts is drawn from the stream.
    ///
    /// # Panics
    /// When no key or no operation is asked for, or an empty range.
    pub fn new(usage: KeyUse, stream: &mut Stream) -> Self {
        assert!(usage.active > 0, "at least one key is in use");
        assert!(usage.ops_min > 0, "a key is used at least once");
        assert!(usage.ops_min <= usage.ops_max, "a range runs upwards");
        let mut keys = Self {
            usage,
            distribution: KeyDistribution::Uniform { keys: usage.active },
            slots: Vec::new(),
            slot_of: FxHashMap::default(),
            key_next: 0,
            write_once: None,
        };
        for index in 0..usage.active as usize {
            let slot = keys.fresh(index, stream);
            keys.slots.push(slot);
        }
        keys
    }

    pub(crate) fn with_distribution(self, settings: &Settings) -> Result<Self, SettingsError> {
        Ok(Self { distribution: KeyDistribution::of(settings, self.usage.active)?, ..self })
    }

    /// A user who makes keys last longer than by default may have a system with only those keys.
    pub(crate) fn with_write_once_keys(self, settings: &Settings) -> Self {
        let has_many_keys = self.usage.ops_min <= Settings::default().ops_per_key_max;
        let is_wanted = settings.keeps_evidence() && has_many_keys;
        Self { write_once: is_wanted.then_some((0, WRITE_ONCE_GAP)), ..self }
    }

    /// To be called for each operation. If it returns a key, the operation is its only write.
    pub(crate) fn next_write_once_key(&mut self) -> Option<i64> {
        let (remaining, gap) = self.write_once.as_mut()?;
        if *remaining > 0 {
            *remaining -= 1;
            return None;
        }
        (*remaining, *gap) = (*gap, *gap + 1);
        self.key_next += 1;
        Some(self.key_next - 1)
    }

    /// A fresh key for this slot.
    fn fresh(&mut self, index: usize, stream: &mut Stream) -> Slot<T> {
        let key = self.key_next;
        self.key_next += 1;
        self.slot_of.insert(key, index);
        let ops_left = stream.between(self.usage.ops_min.into(), self.usage.ops_max.into());
        let ops_left = u32::try_from(ops_left).expect("drawn between two u32");
        Slot { key, ops_left, memory: T::default() }
    }

    /// Does something on one of the keys, which is used once more by that.
    pub fn with_any<R>(
        &mut self,
        stream: &mut Stream,
        work: impl FnOnce(i64, &mut T, &mut Stream) -> R,
    ) -> R {
        let index = self.distribution.draw(stream);
        let slot = &mut self.slots[index];
        let result = work(slot.key, &mut slot.memory, stream);
        slot.ops_left -= 1;
        if slot.ops_left == 0 {
            self.slot_of.remove(&slot.key);
            self.slots[index] = self.fresh(index, stream);
        }
        result
    }

    /// Replaces a key before it is used up.
    pub(crate) fn retire(&mut self, key: i64, stream: &mut Stream) {
        if let Some(index) = self.slot_of.remove(&key) {
            self.slots[index] = self.fresh(index, stream);
        }
    }

    /// What is remembered of a key; nothing if it is not in use any more.
    pub fn memory_of(&mut self, key: i64) -> Option<&mut T> {
        let index = *self.slot_of.get(&key)?;
        Some(&mut self.slots[index].memory)
    }
}
