//! A marked value is an integer of 16 digits that can be recognized among other bytes.
//!
//! ```text
//!   8641 0007 000012 CC     a prefix, the end of the key, the value, and two check digits
//! ```
//!
//! It has no leading zero and is below 2^53, so it survives a system that parses it as a number.

use crate::ranges::{BATCH, SCAN};
use crate::watch::{GET, PUT};
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The length of a marker as text.
pub const DIGITS: usize = 16;
const PREFIX: i64 = 8641;
const PREFIX_TEXT: &[u8] = b"8641";
const KEYS: i64 = 10_000;
const VALUES: i64 = 1_000_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Marker(i64);

impl Marker {
    /// Nothing for a value that does not fit, which is then written as it is.
    pub fn new(key: i64, value: i64) -> Option<Self> {
        (0..VALUES).contains(&value).then(|| {
            let body = (PREFIX * KEYS + key.rem_euclid(KEYS)) * VALUES + value;
            Self(body * 100 + body % 97)
        })
    }

    pub fn from_number(number: i64) -> Option<Self> {
        let body = number / 100;
        Self::new(body / VALUES, body % VALUES).filter(|it| it.0 == number)
    }

    pub fn number(self) -> i64 {
        self.0
    }

    pub fn value(self) -> i64 {
        self.0 / 100 % VALUES
    }

    /// All that these bytes hold as text, in order.
    pub fn find_in(bytes: &[u8]) -> Vec<Self> {
        let parse_at = |start: usize| {
            let mut digits = bytes.get(start..start + DIGITS)?.iter();
            let number = digits.try_fold(0, |number, digit| {
                digit.is_ascii_digit().then(|| number * 10 + i64::from(digit - b'0'))
            });
            Self::from_number(number?)
        };
        memchr::memmem::find_iter(bytes, PREFIX_TEXT).filter_map(parse_at).collect()
    }
}

/// The digits at the start of these bytes that may be the end of a marker.
pub fn leading_digits(bytes: &[u8]) -> &[u8] {
    &bytes[..bytes.iter().take(DIGITS - 1).take_while(|it| it.is_ascii_digit()).count()]
}

/// The digits at their end that may be the start of one.
pub fn trailing_digits(bytes: &[u8]) -> &[u8] {
    let count = bytes.iter().rev().take(DIGITS - 1).take_while(|it| it.is_ascii_digit()).count();
    &bytes[bytes.len() - count..]
}

/// The values in the argument of an operation, each with its key. A compare-and-set has the value
/// that it expects before the one that it writes.
pub fn values_in_argument<'a>(
    f: &str,
    key: i64,
    argument: &'a mut Value,
) -> Vec<(i64, &'a mut Value)> {
    match (f, argument) {
        ("write" | "add" | "enqueue" | "append" | PUT, value @ Value::Number(_)) => {
            vec![(key, value)]
        }
        ("cas", Value::Array(pair)) => pair.iter_mut().map(|it| (key, it)).collect(),
        (BATCH, Value::Array(entries)) => {
            entries.iter_mut().filter_map(|it| it[0].as_i64().zip(it.get_mut(1))).collect()
        }
        _ => Vec::new(),
    }
}

/// The keys and values that a successful operation has found; nothing if it does not read.
pub fn values_in_result(f: &str, key: i64, result: &Value) -> Option<Vec<(i64, i64)>> {
    let elements = result.as_array().map_or(std::slice::from_ref(result), Vec::as_slice).iter();
    let with_key = |value: &Value| Some((key, value.as_i64()?));
    Some(match f {
        "read" | "dequeue" | "drain" => elements.filter_map(with_key).collect(),
        "cas" => Vec::from_iter(with_key(&result[0])),
        GET => Vec::from_iter(with_key(&result[1])),
        "poll" => elements.filter_map(|it| with_key(&it[1])).collect(),
        SCAN => elements.filter_map(|it| it[0].as_i64().zip(it[1].as_i64())).collect(),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::{DIGITS, Marker};
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn a_marker_is_found_among_any_bytes_unless_a_digit_has_changed(
            key: i64, value in 0..1_000_000_i64, noise: Vec<u8>, position in 0..DIGITS,
        ) {
            let marker = Marker::new(key, value).unwrap();
            prop_assert!(marker.value() == value && marker.number() < 1 << 53);
            let mut text = marker.number().to_string().into_bytes();
            let among = [&noise[..], b"00", &text, b"7", &noise].concat();
            prop_assert_eq!(Marker::find_in(&among), [marker]);
            text[position] ^= 1;
            prop_assert_eq!(Marker::find_in(&text), []);
        }
    }
}
