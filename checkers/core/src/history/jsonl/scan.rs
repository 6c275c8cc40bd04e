//! Eight bytes of text at once, as one number: what is looked for lies in a register, and short
//! names and numbers need no loop.
//!
//! ```text
//!   "time":12...    word  e m i t    the first byte is the lowest
//! ```
//!
//! Each test sets the highest bit of every byte that fits. A subtraction may borrow from the byte
//! above, so that only the lowest of these bits is certain; no more than that is ever asked for.

const EACH: u64 = 0x0101_0101_0101_0101;
const HIGH: u64 = 0x80 * EACH;

/// By number of digits, up to eight.
pub(super) const POWERS: [u64; 9] =
    [1, 10, 100, 1_000, 10_000, 100_000, 1_000_000, 10_000_000, 100_000_000];

/// The eight bytes from here on, with zeros behind the end.
#[inline(always)]
pub(super) fn word(bytes: &[u8], at: usize) -> u64 {
    let rest = bytes.get(at..).unwrap_or_default();
    match rest.first_chunk() {
        Some(eight) => u64::from_le_bytes(*eight),
        None => end(rest),
    }
}

#[cold]
fn end(rest: &[u8]) -> u64 {
    let mut eight = [0; 8];
    eight[..rest.len()].copy_from_slice(rest);
    u64::from_le_bytes(eight)
}

/// A text of at most eight bytes, to be compared in one step.
#[derive(Clone, Copy, Debug)]
pub(super) struct Word {
    text: u64,
    unused_bits: u32,
    pub(super) length: usize,
}

impl Word {
    pub(super) const fn new(text: &[u8]) -> Self {
        let (mut word, mut at) = (0, text.len());
        while at > 0 {
            at -= 1;
            word = word << 8 | text[at] as u64;
        }
        Self { text: word, unused_bits: 64 - 8 * text.len() as u32, length: text.len() }
    }

    /// Whether these bytes begin with this text.
    #[inline(always)]
    pub(super) fn begins(self, word: u64) -> bool {
        (word ^ self.text) << self.unused_bits == 0
    }
}

/// How many of these bytes come before the first that ends a string or needs a closer look: a
/// quotation mark, a backslash, a control character.
#[inline(always)]
pub(super) fn plain(word: u64) -> usize {
    let zero = |word: u64| word.wrapping_sub(EACH) & !word;
    let quote = zero(word ^ (EACH * b'"' as u64));
    let backslash = zero(word ^ (EACH * b'\\' as u64));
    let control = word.wrapping_sub(EACH * 0x20) & !word;
    ((quote | backslash | control) & HIGH).trailing_zeros() as usize / 8
}

/// The number that the leading digits make, and how many they are.
#[inline(always)]
pub(super) fn digits(word: u64) -> (u64, usize) {
    let values = word ^ (EACH * b'0' as u64);
    let others = (values.wrapping_add(0x76 * EACH) | values) & HIGH;
    let count = others.trailing_zeros() as usize / 8;
    if count == 0 {
        return (0, 0);
    }
    // Leading zeros instead of what follows; then neighbours are put together three times.
    let one = values << (64 - 8 * count);
    let two = (one * 10 + (one >> 8)) & 0x00ff_00ff_00ff_00ff;
    let four = (two * 100 + (two >> 16)) & 0x0000_ffff_0000_ffff;
    let eight = (four * 10_000 + (four >> 32)) & 0xffff_ffff;
    (eight, count)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn digits_are_counted_and_read_up_to_the_first_other_byte() {
        for (text, expected) in [
            ("", (0, 0)),
            ("x1234567", (0, 0)),
            ("7", (7, 1)),
            ("1234,678", (1234, 4)),
            ("00990/11", (990, 5)),
            ("98765432", (98_765_432, 8)),
            ("1234567:", (1_234_567, 7)),
            ("12\u{ff}34", (12, 2)),
        ] {
            assert_eq!(digits(word(text.as_bytes(), 0)), expected, "{text}");
        }
    }

    #[test]
    fn every_byte_of_a_string_is_plain_or_not_wherever_it_stands() {
        for byte in 0..=u8::MAX {
            let special = byte < 0x20 || byte == b'"' || byte == b'\\';
            for at in 0..8 {
                let mut text = *b"!]#\x7f\xff\xa2\xdc ";
                text[at] = byte;
                let expected = if special { at } else { 8 };
                assert_eq!(plain(word(&text, 0)), expected, "{byte} at {at}");
                let digit = byte.is_ascii_digit();
                let mut text = *b"13579024";
                text[at] = byte;
                let expected = if digit { 8 } else { at };
                assert_eq!(digits(word(&text, 0)).1, expected, "{byte} at {at}");
            }
        }
    }

    #[test]
    fn a_text_begins_with_its_beginning_only() {
        let word = word(b"time\":12", 0);
        for (text, expected) in
            [("t", true), ("time\":", true), ("time\":12", true), ("type\":", false), ("x", false)]
        {
            assert_eq!(Word::new(text.as_bytes()).begins(word), expected, "{text}");
        }
    }
}
