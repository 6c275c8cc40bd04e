//! Recognizes repetitions of a call, such as polls, without knowing its protocol. Pure.
//!
//! A fingerprint covers the words of a message. Ids, times and amounts differ between repetitions,
//! so everything that contains a digit is left out. In an encrypted request, or one of an unknown
//! binary protocol, any byte may select the operation, so all of them count.

use super::binary_requests::BinaryRequest;
use super::requests::{
    REQUEST_BYTES_MAX, UNNAMED, executed_statement, has_statement_text, only_prepares_statement,
};
use std::hash::{DefaultHasher, Hash, Hasher};

const TLS_DATA: &[u8] = b"\x17\x03";
/// Binary values often contain shorter runs of letters by chance.
const LETTERS_IN_BINARY_MIN: usize = 4;
/// So many printable bytes in a row are a text, such as a statement, whose short words count too.
const TEXT_IN_BINARY_MIN: usize = 12;

/// Follows the calls of one connection.
#[derive(Debug, Default)]
pub(super) struct Fingerprints {
    /// Of the latest request.
    pub(super) request: u64,
    /// The same without the request before it.
    content: u64,
    has_prepared_statement: bool,
    /// Whether the latest request is compared by its bytes.
    pub(super) is_unreadable: bool,
}

impl Fingerprints {
    pub(super) fn begin_request(&mut self, name: &str, data: &[u8]) {
        if let Some(texts) = BinaryRequest::parse(data).map(BinaryRequest::into_texts) {
            let is_unreadable = texts.is_none();
            let content = match texts {
                Some(texts) => hash((name, Vec::from_iter(texts.into_iter().flat_map(words)))),
                None => hash(data),
            };
            *self =
                Self { request: content, content, has_prepared_statement: false, is_unreadable };
            return;
        }
        let words = words(data);
        // Some drivers prepare a statement anew, under another number, for each execution.
        let statement = executed_statement(data).filter(|_| !self.has_prepared_statement);
        let is_binary = || {
            data.iter().any(|it| it.is_ascii_control() && !it.is_ascii_whitespace())
                || str::from_utf8(data).is_err_and(|it| it.error_len().is_some())
        };
        self.is_unreadable =
            name == UNNAMED && (words.is_empty() || is_binary() && !has_statement_text(data));
        let content = match self.is_unreadable {
            true => hash(data),
            false => hash((name, &words, statement, (name == UNNAMED).then_some(data.len()))),
        };
        // A lone word, such as COMMIT, also gets its meaning from the request before it.
        let continues = self.has_prepared_statement || words.len() == 1 && statement.is_none();
        self.request = hash((content, continues.then_some(self.content)));
        (self.content, self.has_prepared_statement) = (content, only_prepares_statement(data));
    }

    /// The number of values distinguishes an empty poll from one that returns a job.
    pub(super) fn of_reply(&self, data: &[u8]) -> u64 {
        // Binary values cannot be counted, but they take space.
        let is_binary = data.starts_with(TLS_DATA) || data.contains(&0);
        let values = if is_binary { data.len() } else { tokens(data).count() };
        hash((self.request, words(data), values))
    }
}

fn tokens(data: &[u8]) -> impl Iterator<Item = &[u8]> {
    let readable = if data.starts_with(TLS_DATA) { 0 } else { data.len().min(REQUEST_BYTES_MAX) };
    let is_binary = data[..readable].contains(&0);
    let is_separator = |it: &u8| !it.is_ascii_alphanumeric() && !b"_-+/".contains(it);
    let texts = data[..readable].split(|it| !it.is_ascii_graphic() && !it.is_ascii_whitespace());
    texts.flat_map(move |text| {
        let may_be_chance = is_binary && text.len() < TEXT_IN_BINARY_MIN;
        let length_min = if may_be_chance { LETTERS_IN_BINARY_MIN } else { 1 };
        text.split(is_separator).filter(move |it| it.len() >= length_min)
    })
}

fn words(data: &[u8]) -> Vec<&[u8]> {
    tokens(data).filter(|it| !it.iter().any(u8::is_ascii_digit)).collect()
}

fn hash(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use super::{Fingerprints, UNNAMED};

    #[test]
    fn a_numbered_poll_is_a_repetition_but_another_command_is_not() {
        let mongodb = |id: &[u8], operator: &[u8]| {
            let parts: [&[u8]; 7] = [
                b"\xff\0\0\0",
                id,
                b"\0\0\0\0\xdd\x07\0\0\0\0\0\0\0\x15\0\0\0\x02update\0\x04\0\0\0job\0\0\
                  \x01\xd4\0\0\0updates\0\xc8\0\0\0\x03",
                operator,
                b"\0\x0e\0\0\0\x10due\0",
                id,
                b"\0",
            ];
            parts.concat()
        };
        let kafka = |key, id| {
            [&[0, 0, 0, 21, 0, key, 0, 4, 0, 0, 0, id][..], b"\0\x03app\0\x06orders"].concat()
        };
        for (requests, is_repetition) in [
            ([mongodb(b"abcd", b"$set"), mongodb(b"wxyz", b"$set")], true),
            ([mongodb(b"abcd", b"$set"), mongodb(b"abcd", b"$inc")], false),
            ([kafka(1, 7), kafka(1, 8)], true),
            ([kafka(1, 7), kafka(8, 7)], false),
            ([kafka(0, 7), kafka(0, 8)], false),
        ] {
            let [first, second] = requests.each_ref().map(|data| {
                let mut connection = Fingerprints::default();
                connection.begin_request(&super::super::requests::name(data), data);
                connection.request
            });
            assert_eq!(first == second, is_repetition, "{}", requests[1].escape_ascii());
        }
    }

    #[test]
    fn only_text_may_differ_in_a_repetition() {
        for (requests, is_repetition) in [
            ([&b"\x01\0orders\0paid"[..], b"\x02\0orders\0paid"], false),
            ([b"\x91\xa6orders", b"\x92\xa6orders"], false),
            ([b"\x01\0orders\0paid", b"\x01\0orders\0paid"], true),
            ([b"Q\0\0\0\x14DELETE FROM job\0", b"Q\0\0\0\x14DELETE FROM log\0"], false),
            ([b"touch job 17\r\n", b"touch job 18\r\n"], true),
            (
                [b"Q\0\0\0\x20WITH due AS (SELECT 17)\0", b"Q\0\0\0\x20WITH due AS (SELECT 18)\0"],
                true,
            ),
        ] {
            let [first, second] = requests.map(|data| {
                let mut connection = Fingerprints::default();
                connection.begin_request(UNNAMED, data);
                connection.request
            });
            assert_eq!(first == second, is_repetition, "{}", requests[0].escape_ascii());
        }
    }
}
