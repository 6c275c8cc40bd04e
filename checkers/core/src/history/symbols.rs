//! Names stored once: functions, nodes, errors, keys, and values too large for a row.
//!
//! ```text
//!   texts   readwriten1"x 0 0 y"          one after another in one string
//!   ends    4   9    11 20                 symbol n ends where entry n says
//!   slots   -- (hash, 2) -- (hash, 1) ...  open addressing, at most two thirds full
//! ```
//!
//! A history of transactions has a name for nearly every event, so a name must cost little: no
//! allocation of its own, and growing the table does not look at the texts again, because each slot
//! keeps the hash.

use rustc_hash::FxHasher;
use std::hash::Hasher as _;
use std::num::NonZeroU32;

/// A name that is stored once per history.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Symbol(NonZeroU32);

impl Symbol {
    /// Its place among the symbols of its table, in the order in which they were first met.
    #[inline]
    pub fn place(self) -> usize {
        self.0.get() as usize - 1
    }
}

/// The table of names. Symbols count from one in the order in which they were first met.
#[derive(Clone, Debug, Default)]
pub struct Symbols {
    texts: String,
    ends: Vec<usize>,
    /// A power of two of them, or none.
    slots: Vec<Slot>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Slot {
    hash: u32,
    symbol: Option<Symbol>,
}

const SLOTS_MIN: usize = 64;

impl Symbols {
    /// The symbol of a text, made on first sight.
    ///
    /// # Panics
    /// When four thousand million different names were met.
    pub fn intern(&mut self, text: &str) -> Symbol {
        match self.seek(text.as_bytes()) {
            Ok(symbol) => symbol,
            Err(free) => self.add(free, text),
        }
    }

    /// The symbol of what should be text; nothing if it is not UTF-8. What is equal to a text that
    /// was met needs no look at its characters.
    pub(super) fn intern_bytes(&mut self, bytes: &[u8]) -> Option<Symbol> {
        match self.seek(bytes) {
            Ok(symbol) => Some(symbol),
            Err(free) => Some(self.add(free, std::str::from_utf8(bytes).ok()?)),
        }
    }

    /// The symbol of a text, or its hash and the slot where it belongs.
    fn seek(&mut self, text: &[u8]) -> Result<Symbol, (u32, usize)> {
        if self.slots.len() * 2 <= self.ends.len() * 3 {
            self.grow();
        }
        let hash = hash(text);
        self.find(hash, text).map_err(|at| (hash, at))
    }

    fn add(&mut self, (hash, at): (u32, usize), text: &str) -> Symbol {
        self.texts.push_str(text);
        self.ends.push(self.texts.len());
        let id = u32::try_from(self.ends.len()).ok().and_then(NonZeroU32::new);
        let symbol = Symbol(id.expect("fewer than 2^32 names, and at least one"));
        self.slots[at] = Slot { hash, symbol: Some(symbol) };
        symbol
    }

    /// The symbol of this text, or the slot where it belongs. The table is not full.
    fn find(&self, hash: u32, text: &[u8]) -> Result<Symbol, usize> {
        let mask = self.slots.len() - 1;
        let mut at = hash as usize & mask;
        loop {
            let slot = self.slots[at];
            match slot.symbol {
                None => return Err(at),
                Some(symbol) if slot.hash == hash && self.text(symbol).as_bytes() == text => {
                    return Ok(symbol);
                }
                Some(_) => at = (at + 1) & mask,
            }
        }
    }

    /// Loads the slots of another table's names, so that their cache misses overlap.
    pub(super) fn prefetch(&self, names: &Self) {
        let Some(mask) = self.slots.len().checked_sub(1) else { return };
        let slots = names.slots.iter().map(|name| self.slots[name.hash as usize & mask].hash);
        std::hint::black_box(slots.fold(0, |all, hash| all ^ hash));
    }

    /// Loads the texts at these places into the processor's cache, and overwrites the places. No
    /// branch depends on a text, so the cache misses overlap.
    pub fn prefetch_texts(&self, places: &mut [usize]) {
        places.iter_mut().for_each(|place| *place = self.ends.get(*place).map_or(0, |end| *end));
        let last_byte = |end: &usize| self.texts.as_bytes().get(end.wrapping_sub(1)).copied();
        std::hint::black_box(places.iter().filter_map(last_byte).fold(0, |all, byte| all ^ byte));
    }

    /// Forgets every name, and keeps the memory.
    pub(super) fn clear(&mut self) {
        self.texts.clear();
        self.ends.clear();
        self.slots.fill(Slot::default());
    }

    fn grow(&mut self) {
        let slots = (self.slots.len() * 2).max(SLOTS_MIN);
        let old = std::mem::replace(&mut self.slots, vec![Slot::default(); slots]);
        for slot in old.into_iter().filter(|slot| slot.symbol.is_some()) {
            let mut at = slot.hash as usize & (slots - 1);
            while self.slots[at].symbol.is_some() {
                at = (at + 1) & (slots - 1);
            }
            self.slots[at] = slot;
        }
    }

    /// The symbol of a number's JSON text, without an allocation when it was met before.
    pub fn intern_int(&mut self, number: i64) -> Symbol {
        self.intern(itoa::Buffer::new().format(number))
    }

    /// The symbol of a text, if it was met.
    pub fn get(&self, text: &str) -> Option<Symbol> {
        let text = text.as_bytes();
        if self.slots.is_empty() { None } else { self.find(hash(text), text).ok() }
    }

    /// The text of a symbol of this table.
    #[inline]
    pub fn text(&self, symbol: Symbol) -> &str {
        self.text_at(symbol.place())
    }

    /// Keeps the first `len` symbols. The table is rebuilt, so it does not depend on the others.
    #[cold]
    pub(super) fn truncate(&mut self, len: usize) {
        let all = std::mem::take(self);
        for place in 0..len {
            self.intern(all.text_at(place));
        }
    }

    /// How many there are.
    pub(super) fn len(&self) -> usize {
        self.ends.len()
    }

    /// The text at a place.
    #[inline]
    pub fn text_at(&self, place: usize) -> &str {
        let start = if place == 0 { 0 } else { self.ends[place - 1] };
        &self.texts[start..self.ends[place]]
    }
}

fn hash(text: &[u8]) -> u32 {
    let mut hasher = FxHasher::default();
    hasher.write(text);
    let hash = hasher.finish();
    (hash ^ (hash >> 32)) as u32
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_has_one_symbol_however_many_there_are() {
        let mut symbols = Symbols::default();
        assert_eq!(symbols.get(""), None);
        let names: Vec<String> = (0..5000).map(|n| format!("{n}")).chain([String::new()]).collect();
        let first: Vec<Symbol> = names.iter().map(|name| symbols.intern(name)).collect();
        let again: Vec<Symbol> = names.iter().map(|name| symbols.intern(name)).collect();
        assert_eq!(first, again);
        assert!(first.is_sorted());
        for (name, symbol) in names.iter().zip(first) {
            assert_eq!(symbols.text(symbol), name);
            assert_eq!(symbols.get(name), Some(symbol));
        }
        assert_eq!(symbols.get("5000"), None);
    }
}
