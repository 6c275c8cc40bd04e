//! The same short cut for EDN: a map on one line, or an operation of a log.
//!
//! ```text
//!   {:process 3, :type :ok, :f :txn, :value [[:append 7 1] [:r 7 nil]], :time 123456}
//!   3   :ok   :cas   [1 2]
//! ```
//!
//! Values are integers, keywords, plain strings, `nil`, booleans, and vectors of these. Everything
//! else, and every mistake, is left to the strict reader.

use super::{Cursor, DEPTH_MAX, Field, NOTHING_YET, Names, Order, Plain};
use crate::history::jsonl::LINE_BYTES_MAX;
use crate::history::{EventType, NOTHING, Process, Shape, Value};

/// The JSON text of an event of this length is within the strict reader's limit.
const EVENT_BYTES_MAX: usize = LINE_BYTES_MAX / 2;

/// The bytes of a plain keyword.
static IN_KEYWORD: [bool; 256] = {
    let (mut table, mut byte) = ([false; 256], 0_u8);
    while byte.is_ascii() {
        table[byte as usize] =
            byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_' | b'?' | b'.' | b'/');
        byte += 1;
    }
    table
};

/// After so many events in a row that are not plain, only one in so many is tried.
const MISSES_MAX: usize = 16;

/// Reads the plain maps of a file, and costs little where there are none.
#[derive(Debug, Default)]
pub(in crate::history) struct Maps {
    order: Order,
    misses: usize,
}

impl Maps {
    /// The event whose opening brace is the first of these bytes, if all of it is there and plain.
    /// If its value is [`Shape::Text`], then `json` holds that text.
    #[inline]
    pub(in crate::history) fn event(
        &mut self,
        text: &[u8],
        names: &mut impl Names,
        json: &mut Vec<u8>,
    ) -> Option<Plain> {
        let is_tried = self.misses < MISSES_MAX || self.misses.is_multiple_of(MISSES_MAX);
        let plain = if is_tried { event(text, &mut self.order, names, json) } else { None };
        self.misses = if plain.is_some() { 0 } else { self.misses + 1 };
        plain
    }
}

fn event(
    text: &[u8],
    order: &mut Order,
    names: &mut impl Names,
    json: &mut Vec<u8>,
) -> Option<Plain> {
    let mut cursor = Cursor::over_edn(text);
    let (mut f, mut key, mut node, mut error) = (None, None, None, None);
    let mut plain = NOTHING_YET;
    let starts = &mut plain.starts;
    let (mut last, mut seen) = (Field::End, 0);
    json.clear();
    loop {
        let field = cursor.field(order, last, Cursor::next_edn_field)?;
        if seen & field.bit() != 0 {
            return None;
        }
        seen |= field.bit();
        last = field;
        let start = cursor.at as u32;
        match field {
            Field::Index => (starts.index, plain.index) = (start, Some(cursor.unsigned()?)),
            Field::Time => (starts.time, plain.time_ns) = (start, Some(cursor.unsigned()?)),
            Field::Process => {
                (starts.process, plain.process) = (start, Some(cursor.edn_process()?));
            }
            Field::Type => (starts.kind, plain.kind) = (start, Some(cursor.edn_kind()?)),
            Field::Value | Field::Key | Field::Node | Field::Error if cursor.has(b"nil") => {}
            Field::Value => (starts.value, plain.value) = (start, cursor.edn_value(json)?),
            // The strict reader numbers symbols in the order of the fields, and this one as below.
            Field::F if key.or(node).or(error).is_none() => f = Some(cursor.edn_name()?),
            Field::Key if node.or(error).is_none() => key = Some(cursor.key()?),
            Field::Node if error.is_none() => node = Some(cursor.edn_name()?),
            Field::F | Field::Key | Field::Node => return None,
            Field::Error => error = Some(cursor.edn_name()?),
            Field::Other => return None,
            Field::End => break,
        }
    }
    let mut symbol = |name: Option<&[u8]>| match name {
        Some(name) => names.symbol(name).map(Some),
        None => Some(None),
    };
    (plain.f, plain.key) = (symbol(f)?, symbol(key)?);
    (plain.node, plain.error) = (symbol(node)?, symbol(error)?);
    plain.length = cursor.at as u32;
    Some(plain)
}

/// As [`Maps::event`], for a line of a log: a process, a type, an f and a value, without an error.
pub(in crate::history) fn logged(
    text: &[u8],
    names: &mut impl Names,
    json: &mut Vec<u8>,
) -> Option<Plain> {
    let (mut cursor, mut plain) = (Cursor::over_edn(text), NOTHING_YET);
    json.clear();
    plain.process = Some(cursor.edn_process()?);
    cursor.blanks()?;
    (plain.starts.kind, plain.kind) = (cursor.at as u32, Some(cursor.edn_kind()?));
    cursor.blanks()?;
    let f = cursor.keyword()?;
    cursor.blanks()?;
    plain.starts.value = cursor.at as u32;
    plain.value = match cursor.peek()? {
        // It may be an error.
        b':' => return None,
        b'n' => cursor.skip(b"nil").map(|()| NOTHING)?,
        b'0'..=b'9' => Shape::Small(Value::Int(cursor.unsigned()?.cast_signed())),
        _ => cursor.edn_value(json)?,
    };
    if cursor.at < text.len() {
        return None;
    }
    plain.f = Some(names.symbol(f)?);
    Some(plain)
}

// A method may stop inside of a token, as in `12N` or `nilly`. The next step then fails, because it
// requires a blank or a closing bracket.
impl<'a> Cursor<'a> {
    #[inline(always)]
    fn over_edn(text: &'a [u8]) -> Self {
        Self { bytes: &text[..text.len().min(EVENT_BYTES_MAX)], at: 0, canonical: true }
    }

    /// At least one, and no line break.
    #[inline(always)]
    fn blanks(&mut self) -> Option<()> {
        let start = self.at;
        while matches!(self.peek(), Some(b' ' | b',' | b'\t')) {
            self.at += 1;
        }
        (self.at > start).then_some(())
    }

    /// Without its colon.
    #[inline(always)]
    fn keyword(&mut self) -> Option<&'a [u8]> {
        self.skip(b":")?;
        let rest = &self.bytes[self.at..];
        let length = rest.iter().position(|&byte| !IN_KEYWORD[usize::from(byte)])?;
        self.at += length;
        (length > 0).then(|| &rest[..length])
    }

    /// Goes to the next value, or over the end of the event.
    fn next_edn_field(&mut self, first: bool) -> Option<Field> {
        if first {
            self.skip(b"{")?;
        } else if self.has(b"}") {
            return Some(Field::End);
        } else {
            self.blanks()?;
        }
        let field = match self.keyword()? {
            b"index" => Field::Index,
            b"time" => Field::Time,
            b"process" => Field::Process,
            b"type" => Field::Type,
            b"f" => Field::F,
            b"key" => Field::Key,
            b"value" => Field::Value,
            b"node" => Field::Node,
            b"error" => Field::Error,
            _ => Field::Other,
        };
        self.blanks().map(|()| field)
    }

    #[inline(always)]
    fn edn_process(&mut self) -> Option<Process> {
        if self.has(b":nemesis") { Some(Process::NEMESIS) } else { self.process() }
    }

    #[inline(always)]
    fn edn_kind(&mut self) -> Option<EventType> {
        if self.has(b":invoke") {
            Some(EventType::Invoke)
        } else if self.has(b":ok") {
            Some(EventType::Ok)
        } else if self.has(b":fail") {
            Some(EventType::Fail)
        } else {
            self.has(b":info").then_some(EventType::Info)
        }
    }

    #[inline(always)]
    fn edn_name(&mut self) -> Option<&'a [u8]> {
        if self.peek()? == b':' { self.keyword() } else { self.string() }
    }

    /// A value other than `nil`.
    #[inline(always)]
    fn edn_value(&mut self, json: &mut Vec<u8>) -> Option<Shape> {
        let start = self.at;
        match self.peek()? {
            b'-' | b'0'..=b'9' => return Some(Shape::Small(Value::Int(self.integer()?))),
            b'[' if let Some(pair) = self.aside(Self::edn_pair) => return Some(Shape::Small(pair)),
            _ => self.at = start,
        }
        self.aside(|cursor| cursor.translate(DEPTH_MAX, json)).map(|()| Shape::Text)
    }

    fn edn_pair(&mut self) -> Option<Value> {
        self.skip(b"[")?;
        let from = i32::try_from(self.integer()?).ok()?;
        self.blanks()?;
        let to = i32::try_from(self.integer()?).ok()?;
        self.skip(b"]").map(|()| Value::Pair(from, to))
    }

    /// Appends the canonical JSON text of a value.
    fn translate(&mut self, depth: usize, json: &mut Vec<u8>) -> Option<()> {
        match self.peek()? {
            b'[' if depth > 0 => {
                self.at += 1;
                json.push(b'[');
                let first = self.at;
                while !self.has(b"]") {
                    if self.at > first {
                        self.blanks()?;
                        json.push(b',');
                    }
                    self.translate(depth - 1, json)?;
                }
                json.push(b']');
            }
            b':' => {
                json.push(b'"');
                json.extend_from_slice(self.keyword()?);
                json.push(b'"');
            }
            b'n' if self.has(b"nil") => json.extend_from_slice(b"null"),
            b't' if self.has(b"true") => json.extend_from_slice(b"true"),
            b'f' if self.has(b"false") => json.extend_from_slice(b"false"),
            // Plain strings and integers are spelled as in JSON.
            _ => json.extend_from_slice(self.key()?),
        }
        Some(())
    }
}
