//! How a client writes the integers of a workload: keys with a prefix, values as strings. Pure.
//!
//! ```text
//!   12  -->  v12_kqzhd...   padded to `value-size` with letters that follow from the number
//!   12  -->  000...0012     an integer with `--value-size`, which a parser of integers accepts too
//! ```
//!
//! Only an undamaged string is read back as its number, so a change anywhere in it is found.

use super::{ClientConfig, ClientDriver, ConfigError, Connection, Key};
use crate::template;
use checkers_core::ranges::{BATCH, SCAN};
use checkers_core::watch;
use serde::Deserialize;
use serde_json::Value;
use std::borrow::Cow;
use targets_core::interfaces::Interface;
use targets_core::seed::Seed;

/// The largest size of a value, in bytes: half of the longest response of most clients.
pub const VALUE_BYTES_MAX: usize = 512 << 10;

pub(super) const KEY_PREFIX: Key = Key::new::<String>("key-prefix");
pub(super) const VALUES: Key = Key::new::<Values>("values");
pub(super) const VALUE_SIZE: Key = Key::new::<usize>("value-size");

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Values {
    Integers,
    Strings,
}

#[derive(Clone, Debug, Default)]
pub struct Encoding {
    prefix: Option<String>,
    are_strings: bool,
    /// The range of the lengths that values are padded to; nothing if they stay plain integers.
    sizes: Option<(usize, usize)>,
}

fn has_values(interface: Interface) -> bool {
    matches!(interface, Interface::Kv | Interface::Set | Interface::Queue | Interface::Log)
}

/// Whether a request body has a value as a number in JSON, which allows no leading zeros.
fn has_json_number(body: &str) -> bool {
    let is_json_with = |value: &str| {
        let filled = template::fill(body, &[], &|name, _| {
            Some(if ["value", "from", "to"].contains(&name) { value } else { "1" }.to_owned())
        });
        let json = filled.ok().and_then(|text| serde_json::from_str(&text).ok());
        matches!(json, Some(Value::Object(_) | Value::Array(_)))
    };
    is_json_with("1") && !is_json_with("01")
}

impl Encoding {
    pub fn of(client: &ClientConfig) -> Self {
        let are_strings = client.get("values") == Some(Values::Strings);
        let size = client.get("value-size").or(are_strings.then_some(0));
        Self {
            prefix: client.get("key-prefix"),
            are_strings: size.is_some(),
            sizes: size.zip(size),
        }
    }

    /// The encoding of a run, whose `--value-size` overrides the file's.
    pub(super) fn of_run(connection: &Connection<'_>) -> Self {
        let of_file = Self::of(connection.client);
        let sizes = connection.value_size.map(|(min, max)| (min as usize, max as usize));
        Self { sizes: sizes.or(of_file.sizes), ..of_file }
    }

    /// Refuses clients whose values cannot be longer than the workload's.
    pub fn check_longer_values(
        interface: Interface,
        driver: &dyn ClientDriver,
    ) -> Result<(), ConfigError> {
        let name = driver.name();
        let is_bundled = super::BUNDLED.iter().any(|bundled| bundled.name() == name);
        if !is_bundled || driver.keys().iter().all(|key| key.name() != VALUE_SIZE.name()) {
            return Err(format!("the {name} client does not store values as text").into());
        }
        if !has_values(interface) {
            return Err("only the values of kv, set, queue and log can be padded".into());
        }
        Ok(())
    }

    /// Refuses `--value-size` for clients that cannot pad their values.
    pub fn check_padding(
        client: &ClientConfig,
        interface: Interface,
        driver: &dyn ClientDriver,
    ) -> Result<(), ConfigError> {
        Self::check_longer_values(interface, driver)?;
        // These have keys where the others have values, and the list of a batch quotes its own.
        let mut requests = client.requests().filter(|(f, _)| ![SCAN, BATCH].contains(f));
        match requests.find(|(_, it)| it.body.as_deref().is_some_and(has_json_number)) {
            Some((f, _)) => Err(format!("[client.{f}] sends the value as a JSON number").into()),
            None => Ok(()),
        }
    }

    pub fn check(
        &self,
        interface: Interface,
        driver: &dyn ClientDriver,
    ) -> Result<(), ConfigError> {
        let has_values = has_values(interface);
        let has_keys = has_values
            || matches!(interface, Interface::Counter | Interface::Lock | Interface::Consensus)
            || driver.name() == "redis";
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_.:/".contains(c);
        let wrong = match self {
            Self { sizes: Some(_), .. } if !has_values => {
                "values and value-size apply only to kv, set, queue and log"
            }
            Self { sizes: Some((_, size)), .. } if *size > VALUE_BYTES_MAX => {
                "value-size is at most 524288 bytes"
            }
            Self { prefix: Some(_), .. } if !has_keys => {
                "key-prefix applies only to single-key operations"
            }
            Self { prefix: Some(prefix), .. } if !prefix.chars().all(is_plain) => {
                "key-prefix may contain only letters, digits and - _ . : /"
            }
            _ => return Ok(()),
        };
        Err(format!("[client] {wrong}").into())
    }

    /// The prefix of keys: the user's, or else the client's own.
    pub(super) fn prefix<'a>(&'a self, default: &'a str) -> &'a str {
        self.prefix.as_deref().unwrap_or(default)
    }

    pub(super) fn key_json(&self, key: i64) -> Value {
        self.prefix.as_ref().map_or(key.into(), |prefix| format!("{prefix}{key}").into())
    }

    /// The length that a value is padded to. It depends only on the number, so that a server can
    /// compare values. Each power of two in the range is equally likely.
    fn size(&self, number: i64) -> Option<usize> {
        let (min, max) = self.sizes?;
        if min >= max {
            return Some(min);
        }
        let mut stream = Seed(number.cast_unsigned()).stream("value size");
        let mut between =
            |low: usize, high: usize| low + stream.below((high - low) as u64 + 1) as usize;
        let power = between(min.max(1).ilog2() as usize, max.ilog2() as usize);
        Some(between(min.max(1 << power), max.min((2 << power) - 1)))
    }

    pub(super) fn value(&self, number: i64) -> String {
        let Some(size) = self.size(number) else { return number.to_string() };
        if !self.are_strings {
            let mut text = number.to_string();
            text.insert_str(usize::from(number < 0), &"0".repeat(size.saturating_sub(text.len())));
            return text;
        }
        let mut text = format!("v{number}_");
        let mut state = number.cast_unsigned();
        while text.len() < size {
            // Knuth's generator for MMIX, so that a server cannot compress the padding away.
            state = state
                .wrapping_mul(6_364_136_223_846_793_005)
                .wrapping_add(1_442_695_040_888_963_407);
            text.push(char::from(b'a' + ((state >> 33) % 26) as u8));
        }
        text
    }

    /// The argument of an operation, with strings in place of the values that it stores.
    pub(super) fn argument(&self, f: &str, argument: Value) -> Value {
        let key = |key: &Value| key.as_i64().map_or(key.clone(), |key| self.key_json(key));
        match argument {
            _ if self.sizes.is_none() && self.prefix.is_none() => argument,
            Value::Array(bounds) if f == SCAN => bounds.iter().map(key).collect(),
            Value::Array(entries) if f == BATCH => entries
                .iter()
                .map(|it| vec![key(&it[0]), self.argument("write", it[1].clone())])
                .collect(),
            // The argument of a poll is an offset.
            _ if self.sizes.is_none() || f == "poll" => argument,
            _ if f != watch::PUT && watch::FUNCTIONS.contains(&f) => argument,
            Value::Array(parts) => parts.into_iter().map(|part| self.argument(f, part)).collect(),
            other => other.as_i64().map_or(other, |number| self.value(number).into()),
        }
    }

    /// A response with numbers in place of the strings that are whole.
    pub(crate) fn decode<'a>(&self, text: &'a str) -> Cow<'a, str> {
        if self.sizes.is_none() {
            return text.into();
        }
        let is_of_value = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-' || byte == b'_';
        let (mut decoded, mut rest) = (String::new(), text);
        while !rest.is_empty() {
            let length = rest.bytes().position(|it| !is_of_value(it)).unwrap_or(rest.len());
            let (word, tail) = rest.split_at(length);
            let gap = tail.bytes().position(is_of_value).unwrap_or(tail.len());
            decoded += self.decode_word(word).as_deref().unwrap_or(word);
            decoded += &tail[..gap];
            rest = &tail[gap..];
        }
        decoded.into()
    }

    /// The same for each string of a result.
    pub(super) fn decode_json(&self, result: &mut Value) {
        match result {
            _ if self.sizes.is_none() => {}
            Value::String(text) => *text = self.decode(text).into_owned(),
            Value::Array(parts) => parts.iter_mut().for_each(|part| self.decode_json(part)),
            _ => {}
        }
    }

    /// Makes the entries of a scan pairs, whose keys have no prefix.
    pub(super) fn decode_entries(&self, result: &mut Value) {
        for entry in result.as_array_mut().into_iter().flatten() {
            if let Some((key, value)) = entry.get("key").zip(entry.get("value")) {
                *entry = vec![key.clone(), value.clone()].into();
            }
            if let Some(Value::String(key)) = entry.get_mut(0)
                && let Some(number) = key.strip_prefix(self.prefix(""))
            {
                *key = number.to_owned();
            }
        }
    }

    /// What replaces a word of a response, if anything does.
    fn decode_word(&self, word: &str) -> Option<String> {
        let digits =
            if self.are_strings { word.strip_prefix('v')?.split_once('_')?.0 } else { word };
        // Parsing is slow for thousands of zeros. One stays, in case it is the number.
        let padding = digits.bytes().take_while(|it| *it == b'0').count().saturating_sub(1);
        if let Some(number) =
            digits[padding..].parse().ok().filter(|number| self.value(*number) == word)
        {
            return Some(number.to_string());
        }
        // A wrong number of zeros would still parse, and they would fill the evidence.
        let (sign, unsigned) = word.split_at(usize::from(word.starts_with('-')));
        let rest = unsigned.trim_start_matches('0');
        let zeros = unsigned.len() - rest.len();
        (zeros > 0 && word != "0").then(|| format!("{sign}<{zeros} zeros>{rest}"))
    }
}

#[cfg(test)]
mod tests {
    use super::Encoding;
    use proptest::prelude::{any, proptest};

    fn zeros(min: usize, max: usize) -> Encoding {
        Encoding { sizes: Some((min, max)), ..Encoding::default() }
    }

    #[test]
    fn sizes_cover_every_power_of_two_of_their_range() {
        let sizes = Vec::from_iter((0..200).map(|number| zeros(20, 100_000).value(number).len()));
        assert!(sizes.iter().all(|size| (20..=100_000).contains(size)));
        assert!((4..=16).all(|power| sizes.iter().any(|size| size.ilog2() == power)));
        assert_eq!((zeros(2, 2).value(123), zeros(4, 4).value(-7)), ("123".into(), "-007".into()));
    }

    #[test]
    fn only_a_bare_value_in_a_json_document_is_a_json_number() {
        for body in [r#"{"k":{key},"v":{value}}"#, "[{from},{to}]"] {
            assert!(super::has_json_number(body), "{body}");
        }
        for body in ["{value}", "v={to}", r#"{"k":{key},"v":"{value}"}"#] {
            assert!(!super::has_json_number(body), "{body}");
        }
    }

    proptest! {
        #[test]
        fn an_integer_reads_back_with_all_of_its_zeros_or_none(number in any::<i64>()) {
            let (encoding, plain) = (zeros(30, 9000), number.to_string());
            let value = encoding.value(number);
            assert_eq!(value.parse(), Ok(number));
            assert_eq!(encoding.decode(&format!("[{value},{plain}]")), format!("[{plain},{plain}]"));
            for damage in ["", "00", " ", "+", "\0"] {
                let damaged = value.replacen('0', damage, 1);
                assert!(encoding.decode(&damaged).trim().parse::<i64>().is_err(), "{damage:?}");
            }
        }

        #[test]
        fn a_value_reads_back_unless_any_byte_of_it_changed(
            number in any::<i64>(), size in 40..90_usize, at in any::<usize>(),
        ) {
            let encoding = Encoding { prefix: None, are_strings: true, sizes: Some((size, size)) };
            let value = encoding.value(number);
            assert_eq!(value.len(), size);
            assert_eq!(encoding.decode(&format!("[\"{value}\",é]")), format!("[\"{number}\",é]"));
            let mut damaged = value.clone().into_bytes();
            damaged[at % size] ^= 1;
            for damaged in [&String::from_utf8_lossy(&damaged), &value[..size - 1]] {
                assert!(encoding.decode(damaged).parse::<i64>().is_err(), "{damaged}");
            }
        }
    }
}
