//! The names of a block, with the short ones that came last at hand.
//!
//! Nearly every name is one of a few short words: functions, nodes, keys. They are found by one
//! comparison of numbers, without a look at the table of all names.

use super::fast::Names;
use crate::history::{Symbol, Symbols};

/// A power of two.
const PLACES: usize = 64;

/// Names, and where the last short ones are.
#[derive(Debug)]
pub(super) struct Recent {
    pub(super) names: Symbols,
    places: [(Short, Option<Symbol>); PLACES],
}

/// A text of one to eight bytes: all of its bytes, some of them twice, and their number.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Short {
    bytes: u64,
    length: u32,
}

impl Default for Recent {
    fn default() -> Self {
        Self { names: Symbols::default(), places: [Default::default(); PLACES] }
    }
}

impl Recent {
    pub(super) fn clear(&mut self) {
        self.names.clear();
        self.places.fill(Default::default());
    }
}

impl Short {
    #[inline(always)]
    fn of(text: &[u8]) -> Option<Self> {
        let length = text.len();
        let bytes = match text {
            [] => return None,
            [first, .., last] if length < 4 => {
                u64::from(*first) | u64::from(text[1]) << 8 | u64::from(*last) << 16
            }
            [only] => u64::from(*only),
            _ if length <= 8 => {
                let [first, last] = [text.first_chunk()?, text.last_chunk()?];
                u64::from(u32::from_le_bytes(*first)) | u64::from(u32::from_le_bytes(*last)) << 32
            }
            _ => return None,
        };
        Some(Self { bytes, length: length as u32 })
    }

    #[inline(always)]
    fn place(self) -> usize {
        // The golden ratio spreads what differs in a few bits only.
        (self.bytes.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32) as usize % PLACES
    }
}

impl Names for Recent {
    #[inline(always)]
    fn symbol(&mut self, name: &[u8]) -> Option<Symbol> {
        let Some(short) = Short::of(name) else { return self.names.intern_bytes(name) };
        let (known, symbol) = &mut self.places[short.place()];
        if *known != short || symbol.is_none() {
            (*known, *symbol) = (short, Some(self.names.intern_bytes(name)?));
        }
        *symbol
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_has_the_symbol_that_the_table_gives_it() {
        let (mut recent, mut table) = (Recent::default(), Symbols::default());
        let letters = ["a", "aa", "ab", "ba", "aba", "abb", "aaaa", "aaaaa", "aaaaaaaa"];
        let mut names: Vec<String> = letters.map(str::to_owned).into();
        names.extend((0..300).map(|number| number.to_string()));
        names.extend(["", "aaaaaaaaa", "ключ"].map(str::to_owned));
        for name in names.iter().chain(names.iter().rev()).chain(&names) {
            assert_eq!(recent.symbol(name.as_bytes()), Some(table.intern(name)), "{name}");
        }
        assert_eq!(recent.symbol(b"\xff"), None);
    }
}
