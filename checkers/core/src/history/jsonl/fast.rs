//! The short cut: an event as a JSON object in its plainest spelling, read in one pass over its
//! bytes.
//!
//! ```text
//!   {"index":12,"time":123456,"process":3,"type":"invoke","f":"write","key":7,"value":1}
//!   {"process": 3, "type": "ok", "f": "read", "value": null, "time": 123456}
//! ```
//!
//! The fields may stand in any order, and spaces behind a colon or a comma. Whatever is written
//! otherwise, be it an escape, a fraction or a mistake, is none of this file's business: it answers
//! `None`, and the strict readers take the event from its first byte and find the reason. So
//! nothing here reports an error, and what is taken here gives exactly what the strict readers
//! would give (property tests hold them against each other).

pub(in crate::history) mod edn;

use super::order::{Field, Order};
use super::scan::{self, Word};
use crate::history::{EventType, NOTHING, Process, Shape, Symbol, Symbols, Value};

/// Deeper values go the long way, which has its own bound.
const DEPTH_MAX: usize = 32;

/// So many digits always fit an `i64`.
const DIGITS_MAX: usize = 18;

/// What an event says. Its names are symbols; its value is one if that was asked for.
#[derive(Clone, Copy, Debug)]
pub(in crate::history) struct Plain {
    pub(in crate::history) index: Option<u64>,
    pub(in crate::history) time_ns: Option<u64>,
    pub(in crate::history) process: Option<Process>,
    pub(in crate::history) kind: Option<EventType>,
    pub(in crate::history) f: Option<Symbol>,
    pub(in crate::history) key: Option<Symbol>,
    pub(in crate::history) node: Option<Symbol>,
    pub(in crate::history) error: Option<Symbol>,
    pub(in crate::history) value: Shape,
    pub(in crate::history) starts: Starts,
    /// Up to the closing brace, and with it.
    pub(in crate::history) length: u32,
}

/// Where fields begin, in bytes from the opening brace; zero for those that are absent.
#[derive(Clone, Copy, Debug, Default)]
pub(in crate::history) struct Starts {
    pub(in crate::history) index: u32,
    pub(in crate::history) time: u32,
    pub(in crate::history) process: u32,
    pub(in crate::history) kind: u32,
    pub(in crate::history) value: u32,
    pub(in crate::history) value_end: u32,
}

impl Plain {
    /// Whether there is a value, and it is null.
    pub(in crate::history) fn says_nil(&self) -> bool {
        self.starts.value != 0 && self.starts.value == self.starts.value_end
    }

    /// The value as it stands in the event's text.
    pub(in crate::history) fn value_text<'a>(&self, text: &'a [u8]) -> &'a [u8] {
        &text[self.starts.value as usize..self.starts.value_end as usize]
    }
}

/// How a value has to be written to be taken, and what becomes of it if it is too large for a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::history) enum Values {
    /// The canonical form, so that equal values are equal texts, as a symbol.
    Interned,
    /// The canonical form, left where it is.
    Canonical,
    /// Any JSON, left where it is, for whoever takes it apart.
    Any,
    /// The event is EDN, and its value is translated: see [`edn`].
    Edn,
}

/// Who gives names their symbols.
pub(in crate::history) trait Names {
    /// The symbol of what should be text; nothing if it is not UTF-8.
    fn symbol(&mut self, name: &[u8]) -> Option<Symbol>;
}

impl Names for Symbols {
    #[inline]
    fn symbol(&mut self, name: &[u8]) -> Option<Symbol> {
        self.intern_bytes(name)
    }
}

/// The event whose opening brace is the first of these bytes, if all of it is there and plain.
#[inline]
pub(in crate::history) fn event(
    text: &[u8],
    values: Values,
    order: &mut Order,
    names: &mut impl Names,
) -> Option<Plain> {
    let Fields { f, key, node, error, mut plain } = fields(text, values, order)?;
    // The order of the strict reader, so that the symbols get the same numbers.
    if values == Values::Interned && plain.value == Shape::Text {
        let value = names.symbol(plain.value_text(text))?;
        plain.value = Shape::Small(Value::Interned(value));
    }
    let mut symbol = |name: Option<&[u8]>| match name {
        Some(name) => names.symbol(name).map(Some),
        None => Some(None),
    };
    plain.f = symbol(f)?;
    plain.key = symbol(key)?;
    plain.node = symbol(node)?;
    plain.error = symbol(error)?;
    Some(plain)
}

/// An event whose names are still text, which may be no UTF-8.
struct Fields<'a> {
    f: Option<&'a [u8]>,
    /// The canonical JSON text.
    key: Option<&'a [u8]>,
    node: Option<&'a [u8]>,
    error: Option<&'a [u8]>,
    plain: Plain,
}

/// The names of the fields, with the quotation mark behind them.
const NAMES: [(Word, Field); 9] = [
    (Word::new(b"index\""), Field::Index),
    (Word::new(b"time\""), Field::Time),
    (Word::new(b"process\""), Field::Process),
    (Word::new(b"type\""), Field::Type),
    (Word::new(b"f\""), Field::F),
    (Word::new(b"key\""), Field::Key),
    (Word::new(b"value\""), Field::Value),
    (Word::new(b"node\""), Field::Node),
    (Word::new(b"error\""), Field::Error),
];

/// The types by four bits of their third byte, which tell them apart. Which one it is cannot be
/// foreseen, so there is nothing to decide before the comparison.
static KINDS: [(Word, EventType); 16] = {
    let mut kinds = [(Word::new(b"invoke\""), EventType::Invoke); 16];
    kinds[b'"' as usize >> 3 & 15] = (Word::new(b"ok\""), EventType::Ok);
    kinds[b'i' as usize >> 3 & 15] = (Word::new(b"fail\""), EventType::Fail);
    kinds[b'f' as usize >> 3 & 15] = (Word::new(b"info\""), EventType::Info);
    kinds
};

const NOTHING_YET: Plain = Plain {
    index: None,
    time_ns: None,
    process: None,
    kind: None,
    f: None,
    key: None,
    node: None,
    error: None,
    value: NOTHING,
    starts: Starts { index: 0, time: 0, process: 0, kind: 0, value: 0, value_end: 0 },
    length: 0,
};

#[inline(always)]
fn fields<'a>(bytes: &'a [u8], values: Values, order: &mut Order) -> Option<Fields<'a>> {
    let mut cursor = Cursor { bytes, at: 0, canonical: values != Values::Any };
    let (mut f, mut key, mut node, mut error) = (None, None, None, None);
    let mut plain = NOTHING_YET;
    let starts = &mut plain.starts;
    let (mut last, mut seen) = (Field::End, 0);
    loop {
        let field = cursor.field(order, last, Cursor::next_field)?;
        // A field that comes again is for the strict reader, and so is any that a row lacks.
        if seen & field.bit() != 0 {
            return None;
        }
        seen |= field.bit();
        last = field;
        let start = cursor.at as u32;
        match field {
            Field::Index => {
                starts.index = start;
                plain.index = Some(cursor.unsigned()?);
            }
            Field::Time => {
                starts.time = start;
                plain.time_ns = Some(cursor.unsigned()?);
            }
            Field::Process => {
                starts.process = start;
                plain.process = Some(cursor.process()?);
            }
            Field::Type => {
                starts.kind = start;
                plain.kind = Some(cursor.kind()?);
            }
            Field::F => f = Some(cursor.string()?),
            Field::Key => key = if cursor.has(b"null") { None } else { Some(cursor.key()?) },
            Field::Value => {
                (starts.value, starts.value_end) = (start, start);
                if !cursor.has(b"null") {
                    plain.value = cursor.value()?;
                    starts.value_end = cursor.at as u32;
                }
            }
            Field::Node => node = if cursor.has(b"null") { None } else { Some(cursor.string()?) },
            Field::Error => {
                error = if cursor.has(b"null") { None } else { Some(cursor.string()?) };
            }
            Field::Other => return None,
            Field::End => break,
        }
    }
    // The places above are right if this one is.
    plain.length = u32::try_from(cursor.at).ok()?;
    Some(Fields { f, key, node, error, plain })
}

#[derive(Clone, Copy)]
struct Cursor<'a> {
    bytes: &'a [u8],
    at: usize,
    /// Whether a value has to be.
    canonical: bool,
}

impl<'a> Cursor<'a> {
    /// Takes a step with a copy. A cursor whose address is given to nobody stays in registers.
    #[inline(always)]
    fn aside<T>(&mut self, step: impl FnOnce(&mut Self) -> T) -> T {
        let mut copy = *self;
        let result = step(&mut copy);
        self.at = copy.at;
        result
    }

    #[inline(always)]
    fn peek(&self) -> Option<u8> {
        self.bytes.get(self.at).copied()
    }

    /// The next eight bytes, with zeros behind the end.
    #[inline(always)]
    fn word(&self) -> u64 {
        scan::word(self.bytes, self.at)
    }

    #[inline(always)]
    fn has<const N: usize>(&mut self, text: &[u8; N]) -> bool {
        let here = self.bytes.get(self.at..self.at + N) == Some(text.as_slice());
        self.at += if here { N } else { 0 };
        here
    }

    #[inline(always)]
    fn skip<const N: usize>(&mut self, text: &[u8; N]) -> Option<()> {
        self.has(text).then_some(())
    }

    #[inline(always)]
    fn spaces(&mut self) {
        while self.peek() == Some(b' ') {
            self.at += 1;
        }
    }

    #[inline(always)]
    fn comma(&mut self) -> Option<()> {
        self.skip(b",")?;
        self.spaces();
        Some(())
    }

    /// Enters the field behind `last`: as in the events before, or else by `search`.
    #[inline(always)]
    fn field(
        &mut self,
        order: &mut Order,
        last: Field,
        search: impl FnOnce(&mut Self, bool) -> Option<Field>,
    ) -> Option<Field> {
        if let Some((field, length)) = order.next(last, self.bytes, self.at) {
            self.at += length;
            return Some(field);
        }
        let from = self.at;
        let field = self.aside(|cursor| search(cursor, last == Field::End))?;
        order.learn(last, field, &self.bytes[from..self.at]);
        Some(field)
    }

    /// Goes from behind a value to the next one, or over the end of the event. Any other field
    /// is entered at its name.
    fn next_field(&mut self, first: bool) -> Option<Field> {
        if first {
            self.skip(b"{")?;
        } else if self.has(b"}") {
            return Some(Field::End);
        } else {
            self.comma()?;
        }
        self.skip(b"\"")?;
        let word = self.word();
        let Some((name, field)) = NAMES.iter().find(|(name, _)| name.begins(word)) else {
            return Some(Field::Other);
        };
        self.at += name.length;
        self.skip(b":")?;
        self.spaces();
        Some(*field)
    }

    /// As JSON has them: no sign, no leading zero.
    #[inline(always)]
    fn unsigned(&mut self) -> Option<u64> {
        let start = self.at;
        let (mut number, mut digits) = scan::digits(self.word());
        self.at += digits;
        while digits == 8 {
            let more;
            (more, digits) = scan::digits(self.word());
            self.at += digits;
            if self.at - start > DIGITS_MAX {
                return None;
            }
            number = number * scan::POWERS[digits] + more;
        }
        let length = self.at - start;
        (length == 1 || length > 1 && self.bytes[start] != b'0').then_some(number)
    }

    #[inline(always)]
    fn integer(&mut self) -> Option<i64> {
        let negative = self.has(b"-");
        let number = self.unsigned()?.cast_signed();
        // A fraction goes on here, and `-0` is a number of its own to a JSON reader.
        if matches!(self.peek()?, b'.' | b'e' | b'E') || negative && number == 0 {
            return None;
        }
        Some(if negative { -number } else { number })
    }

    #[inline(always)]
    fn process(&mut self) -> Option<Process> {
        if self.peek()? == b'"' {
            return self.skip(b"\"nemesis\"").map(|()| Process::NEMESIS);
        }
        let number = i32::try_from(self.unsigned()?).ok()?;
        Some(Process::client(number.unsigned_abs()))
    }

    #[inline(always)]
    fn kind(&mut self) -> Option<EventType> {
        self.skip(b"\"")?;
        let word = self.word();
        let (text, kind) = KINDS[(word >> 19) as usize & 15];
        self.at += text.length;
        text.begins(word).then_some(kind)
    }

    /// The inside of a string that needs no escape.
    #[inline(always)]
    fn string(&mut self) -> Option<&'a [u8]> {
        self.skip(b"\"")?;
        self.inside()
    }

    /// The same behind its first quotation mark.
    #[inline(always)]
    fn inside(&mut self) -> Option<&'a [u8]> {
        let start = self.at;
        loop {
            let plain = scan::plain(self.word());
            self.at += plain;
            if plain < 8 {
                break;
            }
        }
        let end = self.at;
        self.skip(b"\"")?;
        Some(&self.bytes[start..end])
    }

    #[inline(always)]
    fn key(&mut self) -> Option<&'a [u8]> {
        let start = self.at;
        if self.peek()? == b'"' {
            self.string()?;
        } else {
            self.integer()?;
        }
        Some(&self.bytes[start..self.at])
    }

    #[inline(always)]
    fn value(&mut self) -> Option<Shape> {
        let start = self.at;
        match self.peek()? {
            b'-' | b'0'..=b'9' => {
                return self.integer().map(|number| Shape::Small(Value::Int(number)));
            }
            b'[' => {
                if let Some((from, to)) = self.aside(Self::pair) {
                    return Some(Shape::Small(Value::Pair(from, to)));
                }
                self.at = start;
            }
            _ => {}
        }
        self.aside(|cursor| cursor.json(DEPTH_MAX))?;
        Some(Shape::Text)
    }

    fn pair(&mut self) -> Option<(i32, i32)> {
        self.skip(b"[")?;
        let from = i32::try_from(self.integer()?).ok()?;
        self.comma()?;
        let to = i32::try_from(self.integer()?).ok()?;
        self.skip(b"]")?;
        Some((from, to))
    }

    /// Goes over JSON. What has to be canonical may hold arrays, plain strings, integers and words,
    /// with no space between them. Objects are not among it, since their keys have to be sorted,
    /// and fractions never are, since one number has many spellings.
    fn json(&mut self, depth: usize) -> Option<()> {
        match self.peek()? {
            b'"' => self.string().map(drop),
            b'[' if depth > 0 => self.array(depth),
            b'{' if depth > 0 && !self.canonical => self.object(depth),
            b't' => self.skip(b"true"),
            b'f' => self.skip(b"false"),
            b'n' => self.skip(b"null"),
            _ => self.integer().map(drop),
        }
    }

    /// Most of a transaction is nested lists, so these take no call and the cursor stays in
    /// registers.
    fn array(&mut self, depth: usize) -> Option<()> {
        let (mut cursor, mut open) = (*self, 0);
        loop {
            match cursor.peek()? {
                b'[' if open < depth => {
                    cursor.at += 1;
                    if !cursor.has(b"]") {
                        open += 1;
                        continue;
                    }
                }
                b'0'..=b'9' => _ = cursor.integer()?,
                b'"' => _ = cursor.string()?,
                _ => cursor.aside(|cursor| cursor.json(depth - open))?,
            }
            while open > 0 && cursor.has(b"]") {
                open -= 1;
            }
            if open == 0 {
                self.at = cursor.at;
                return Some(());
            }
            cursor.separator(b",")?;
        }
    }

    fn object(&mut self, depth: usize) -> Option<()> {
        self.at += 1;
        if self.has(b"}") {
            return Some(());
        }
        loop {
            self.string()?;
            self.separator(b":")?;
            self.json(depth - 1)?;
            if self.has(b"}") {
                return Some(());
            }
            self.separator(b",")?;
        }
    }

    #[inline(always)]
    fn separator(&mut self, sign: &[u8; 1]) -> Option<()> {
        self.skip(sign)?;
        if !self.canonical {
            self.spaces();
        }
        Some(())
    }
}
