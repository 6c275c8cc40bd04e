//! What every protocol says about its messages, and how repetitions are recognized.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::ops::RangeInclusive;

/// So much of a request is searched and compared.
pub(super) const TEXT_BYTES_MAX: usize = 4096;
const NAME_CHARS_MAX: usize = 100;
/// The name of a call whose protocol is unknown or encrypted.
pub const UNNAMED: &str = "a request";
/// Binary values often contain shorter runs of letters by chance.
const LETTERS_IN_BINARY_MIN: usize = 4;
/// So many printable bytes in a row are a text, such as a statement, whose short words count too.
const TEXT_IN_BINARY_MIN: usize = 12;

/// Each call consumes at least one byte of `data`, and adds the messages that this completes.
pub(super) trait Framer: Send + Sync {
    fn read_caller(&mut self, data: &mut &[u8], events: &mut Vec<Event>) -> Framing;

    fn read_server(&mut self, data: &mut &[u8], events: &mut Vec<Event>) -> Framing;

    fn begin_observation(&mut self) {}
}

pub(super) type Framing<T = ()> = Result<T, Unreadable>;

/// The data is malformed or too large, or the connection has switched to another protocol.
#[derive(Debug)]
pub(super) struct Unreadable;

pub(super) enum Detection {
    Yes(Box<dyn Framer>),
    TooShort,
    No,
}

pub(super) const ANY: RangeInclusive<u8> = 0..=255;
pub(super) const ZERO: RangeInclusive<u8> = 0..=0;

impl Detection {
    /// Whether the data begins with bytes of these ranges.
    pub(super) fn by_prefix<F: Framer + 'static>(
        data: &[u8],
        prefix: impl IntoIterator<Item = RangeInclusive<u8>>,
        create: impl FnOnce() -> F,
    ) -> Self {
        for (at, range) in prefix.into_iter().enumerate() {
            match data.get(at) {
                None => return Self::TooShort,
                Some(byte) if !range.contains(byte) => return Self::No,
                Some(_) => {}
            }
        }
        Self::Yes(Box::new(create()))
    }

    pub(super) fn or(self, other: Self) -> Self {
        if let Self::No = self { other } else { self }
    }
}

pub(super) fn literal(bytes: &[u8]) -> impl Iterator<Item = RangeInclusive<u8>> {
    bytes.iter().map(|it| *it..=*it)
}

/// A reply has the number of its request.
#[derive(Debug, PartialEq)]
pub(crate) enum Event {
    Request(u64, Request),
    Reply(u64, Outcome),
    /// The server has no open transaction after this request. It precedes the reply.
    NoTransaction(u64),
    /// A delivery that the server sends by itself, which counts as a reply.
    Push(Request),
}

/// This tells an empty poll from one that returns a job.
#[derive(Clone, Copy, Debug, PartialEq, Hash)]
pub(crate) enum Outcome {
    Empty,
    Data,
    Error,
    /// An HTTP status, and the number of digits of the body's length.
    Status(u16, usize),
    /// For a reply that is not read.
    Size(usize),
}

#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) enum Class {
    #[default]
    Call,
    /// It only logs in, negotiates or keeps the connection alive.
    Handshake,
    /// The first statement of a transaction. Losing it fails the transaction before its commit.
    Opening,
    /// Any other statement before the commit, whose faults would have the same result.
    InTransaction,
    /// It begins or abandons a transaction, or commits an empty one.
    Boundary,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Request {
    pub(crate) name: String,
    /// What version 0.2 called it, which the steps of stored findings use.
    pub(crate) former_name: Option<&'static str>,
    pub(crate) class: Class,
    /// Its beginning, for `matching`.
    pub(crate) text: Vec<u8>,
    /// Those of its SQL statements.
    pub(super) verbs: Vec<String>,
    /// Equal for repetitions.
    pub(crate) fingerprint: u64,
    /// Whether that covers all its bytes, since any of them may select the operation.
    pub(crate) is_unreadable: bool,
    /// Whether its protocol calls it a read.
    pub(crate) is_read: bool,
    /// Whether it may change data all the same, as a `SELECT` of a function does.
    pub(crate) may_write: bool,
    /// The beginning of the queued commands that it executes.
    pub(super) queued_text: Vec<u8>,
    /// Of an HTTP request: its stream, which is 0 in HTTP/1.
    pub(crate) http_stream: Option<u32>,
}

impl Request {
    /// Ids, times and amounts differ between repetitions, so its words with digits do not count.
    pub(super) fn new(name: &str, text: &[u8]) -> Self {
        let name =
            String::from_iter(name.chars().filter(|it| !it.is_control()).take(NAME_CHARS_MAX));
        let text = text[..text.len().min(TEXT_BYTES_MAX)].to_vec();
        Self { fingerprint: hash((&name, words(&text))), name, text, ..Self::default() }
    }

    pub(super) fn unreadable(name: &str, text: &[u8]) -> Self {
        Self { fingerprint: hash(text), is_unreadable: true, ..Self::new(name, text) }
    }

    pub(super) fn handshake_if(self, is_handshake: bool) -> Self {
        if is_handshake { Self { class: Class::Handshake, ..self } } else { self }
    }

    /// Digests of the words that mix letters and digits, such as the hash of a script. Only a
    /// second run can tell them from random ids. The words themselves may be secret.
    pub(crate) fn tokens(&self) -> impl Iterator<Item = u32> {
        let words = [&self.text, &self.queued_text].into_iter().flat_map(|it| all_words(it));
        let is_mixed = |word: &&[u8]| {
            word.iter().any(u8::is_ascii_digit) && word.iter().any(u8::is_ascii_alphabetic)
        };
        words.filter(is_mixed).map(|word| crc32fast::hash(word) >> 8)
    }

    /// Whether it contains a text, in any case. A verb of SQL has to be that of a statement.
    pub(crate) fn matches(&self, text: &str) -> bool {
        if !self.verbs.is_empty() && SQL_VERBS.iter().any(|it| it.eq_ignore_ascii_case(text)) {
            return self.verbs.iter().any(|it| it.eq_ignore_ascii_case(text));
        }
        text.is_empty() || contains(&self.text, text.as_bytes())
    }
}

/// The statements that version 0.2 named.
pub(super) const SQL_VERBS: [&str; 7] =
    ["COMMIT", "ROLLBACK", "BEGIN", "INSERT", "UPDATE", "DELETE", "SELECT"];

pub(super) fn contains(bytes: &[u8], part: &[u8]) -> bool {
    bytes.windows(part.len()).any(|it| it.eq_ignore_ascii_case(part))
}

/// Appends as much as [`TEXT_BYTES_MAX`] allows.
pub(super) fn extend_text(text: &mut Vec<u8>, more: &[u8]) {
    text.extend_from_slice(&more[..more.len().min(TEXT_BYTES_MAX.saturating_sub(text.len()))]);
}

fn all_words(data: &[u8]) -> impl Iterator<Item = &[u8]> {
    let is_binary = data.contains(&0);
    let is_separator = |it: &u8| !it.is_ascii_alphanumeric() && !b"_-+/".contains(it);
    let texts = data.split(|it| !it.is_ascii_graphic() && !it.is_ascii_whitespace());
    texts.flat_map(move |text| {
        let may_be_chance = is_binary && text.len() < TEXT_IN_BINARY_MIN;
        let length_min = if may_be_chance { LETTERS_IN_BINARY_MIN } else { 1 };
        text.split(is_separator).filter(move |it| it.len() >= length_min)
    })
}

pub(super) fn words(data: &[u8]) -> Vec<&[u8]> {
    all_words(data)
        .filter_map(|it| if it.iter().any(u8::is_ascii_digit) { label_of(it) } else { Some(it) })
        .collect()
}

/// `order` for the id `order-17`. A random id seldom begins like that.
fn label_of(id: &[u8]) -> Option<&[u8]> {
    let label = id.split(|it| b"_-/".contains(it)).next()?;
    let is_word = label.len() > 2 && label.iter().all(u8::is_ascii_lowercase);
    (is_word && !label.iter().all(u8::is_ascii_hexdigit)).then_some(label)
}

pub(crate) fn hash(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}
