//! The order in which the lines before had their fields.
//!
//! ```text
//!   {"time": 12, "type": "ok", ...       what stands between two values: `, "type": `
//! ```
//!
//! A file is written by one program, so what followed on a field once follows on it again. One
//! comparison then goes over the comma, the name, the colon and the spaces. Some fields are absent
//! now and then: two successors of each are remembered.

/// A field, or what else may come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(super) enum Field {
    Index,
    Time,
    Process,
    Type,
    F,
    Key,
    Value,
    Node,
    Error,
    /// The end of the event.
    End,
    /// One that means nothing here.
    Other,
}

impl Field {
    const COUNT: usize = Self::Other as usize + 1;

    /// Its bit among those that were met.
    #[inline(always)]
    pub(super) fn bit(self) -> u16 {
        1 << self as u8
    }
}

/// The text before a field's value, and the field.
#[derive(Clone, Copy, Debug)]
struct Step {
    text: u128,
    /// The bits of `text` that count.
    mask: u128,
    length: usize,
    field: Field,
}

/// What was met, by the field that came before. An event begins behind [`Field::End`].
#[derive(Clone, Copy, Debug)]
pub(in crate::history) struct Order([[Step; 2]; Field::COUNT]);

impl Default for Order {
    fn default() -> Self {
        // No text is all ones: this is met nowhere.
        let nothing = Step { text: u128::MAX, mask: u128::MAX, length: 0, field: Field::Other };
        Self([[nothing; 2]; Field::COUNT])
    }
}

impl Order {
    /// The next field and the length of the text before its value, if it is as it was.
    #[inline(always)]
    pub(super) fn next(&self, last: Field, bytes: &[u8], at: usize) -> Option<(Field, usize)> {
        let here = u128::from_le_bytes(*bytes.get(at..)?.first_chunk()?);
        let [latest, earlier] = &self.0[last as usize];
        if (here ^ latest.text) & latest.mask == 0 {
            return Some((latest.field, latest.length));
        }
        ((here ^ earlier.text) & earlier.mask == 0).then_some((earlier.field, earlier.length))
    }

    /// Remembers that this field came behind that one, with this text before its value.
    pub(super) fn learn(&mut self, last: Field, field: Field, text: &[u8]) {
        let length = text.len();
        if field == Field::Other || length > 16 {
            return;
        }
        let mut word = [0; 16];
        word[..length].copy_from_slice(text);
        let mask = u128::MAX >> (128 - 8 * length);
        let steps = &mut self.0[last as usize];
        steps[1] = steps[0];
        steps[0] = Step { text: u128::from_le_bytes(word), mask, length, field };
    }
}
