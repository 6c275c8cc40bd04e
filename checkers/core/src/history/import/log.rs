//! Operations as a Jepsen test prints them, a line each: among the lines of its log, or alone in
//! its `history.txt`.
//!
//! ```text
//!   INFO  jepsen.util - 0   :invoke :cas    [1 2]
//!   INFO  jepsen.util - 0   :info   :cas    :timed-out
//!   INFO [2026-11-21 10:00:00,123] jepsen worker 3 - jepsen.util 3  :ok  :read  nil
//!   2026-11-21 10:00:00,123{GMT}  INFO  [jepsen worker 3] jepsen.print: 3  :ok  :read  nil
//!   {"message":"3\t:ok\t:read\tnil","logger_name":"jepsen.util", ...}
//!   3  :ok  :read  nil
//!   process, type, f, value, and sometimes an error, up to the end of the line
//! ```
//!
//! Some versions put the message on the line below the logger's name. Other loggers' lines, and
//! lines of this one that begin with no process, are no operations. An operation that did not
//! succeed and has a keyword for a value has an error instead of a value. Times are not read: the
//! clock of a log is a wall clock. Colours of a terminal are passed over.

use super::draft::{At, Draft};
use super::maps::{kind, process, word};
use super::rules::Rules;
use crate::history::edn::{Dialect, Fallible, Fault, Forms, Place, Token};
use crate::history::jsonl::{LINE_BYTES_MAX, fast};
use crate::history::{Event, EventType, NOTHING, Process, Shape};
use serde::Deserialize;
use std::borrow::Cow;
use std::io::{BufRead, Cursor};

/// Who logs operations: Jepsen before 0.3.12, and since.
const LOGGERS: [&[u8]; 2] = [b"jepsen.util", b"jepsen.print"];

/// What the lines are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Lines {
    /// The first is still to come.
    Unseen,
    /// Of all kinds, operations among them.
    Log {
        /// Whether the line before ends with the name of a logger of operations.
        named: bool,
    },
    /// Operations only; an error may go on over several lines.
    Operations,
}

#[derive(Debug)]
pub(super) struct LogEvents<R> {
    reader: R,
    line: Vec<u8>,
    number: usize,
    lines: Lines,
    forms: Forms<Cursor<Vec<u8>>>,
    draft: Draft,
    /// The value of the last plain operation.
    value_json: Vec<u8>,
    /// Turns the short cut off, to compare it with the strict reader.
    #[cfg(test)]
    pub(super) is_strict: bool,
    pub(super) rules: Rules,
}

impl<R: BufRead> LogEvents<R> {
    pub(super) fn new(reader: R, rules: Rules) -> Self {
        let forms = Forms::new(Cursor::new(Vec::new()), Dialect::Edn);
        let (line, draft) = (Vec::new(), Draft::new());
        Self {
            reader,
            line,
            number: 0,
            lines: Lines::Unseen,
            forms,
            draft,
            value_json: Vec::new(),
            #[cfg(test)]
            is_strict: false,
            rules,
        }
    }

    pub(super) fn next_event(&mut self) -> Fallible<Option<Event>> {
        while self.next_line()? {
            let Some(start) = self.operation()? else { continue };
            let place = Place { line: self.number, column: start + 1 };
            self.draft.begin(place);
            if self.plain_event(start).is_some() {
                return self.rules.admit(&self.draft).map(Some);
            }
            let text = self.forms.restart(place);
            text.set_position(0);
            text.get_mut().clear();
            text.get_mut().extend_from_slice(&self.line[start..]);
            return self.event(place).map(Some);
        }
        if self.rules.count() == 0 {
            let problem = "expected operations logged by jepsen.util or jepsen.print, found none";
            return Err(Fault::wrong(Place { line: 1, column: 1 }, problem));
        }
        Ok(None)
    }

    fn next_line(&mut self) -> Fallible<bool> {
        self.line.clear();
        let length = std::io::Read::take(&mut self.reader, LINE_BYTES_MAX as u64 + 1)
            .read_until(b'\n', &mut self.line)
            .map_err(|error| Box::new(Fault::Io(error)))?;
        self.number += 1;
        if length > LINE_BYTES_MAX {
            let place = Place { line: self.number, column: 1 };
            let problem = format!("expected a line of at most {LINE_BYTES_MAX} bytes");
            return Err(Fault::wrong(place, problem));
        }
        if let Cow::Owned(plain) = without_colours(&self.line) {
            self.line = plain;
        }
        // An operation ends with its line, and so does the message that it breaks off there.
        self.line.truncate(self.line.trim_ascii_end().len());
        Ok(length > 0)
    }

    /// Where the operation of this line begins, if it has one.
    fn operation(&mut self) -> Fallible<Option<usize>> {
        if self.line.is_empty() {
            return Ok(None);
        }
        if self.lines == Lines::Unseen {
            let alone = begins(&self.line);
            self.lines = if alone { Lines::Operations } else { Lines::Log { named: false } };
        }
        let named = match self.lines {
            Lines::Operations if begins(&self.line) => return Ok(Some(0)),
            // An exception's message has line breaks.
            Lines::Operations if self.draft.error.is_some() => return Ok(None),
            Lines::Unseen | Lines::Operations => {
                let problem = "expected a process, a type, an f and a value, separated by tabs";
                return Err(Fault::wrong(Place { line: self.number, column: 1 }, problem));
            }
            Lines::Log { named } => named,
        };
        if self.line.starts_with(b"{")
            && let Some(message) = structured(&self.line)
        {
            self.line = message;
            return Ok(begins(&self.line).then_some(0));
        }
        self.lines = Lines::Log { named: LOGGERS.iter().any(|name| self.line.ends_with(name)) };
        if named && begins(&self.line) {
            return Ok(Some(0));
        }
        Ok(message(&self.line).filter(|&start| begins(&self.line[start..])))
    }

    /// Takes an operation that is written plainly, from this byte of the line on.
    fn plain_event(&mut self, start: usize) -> Option<()> {
        #[cfg(test)]
        if self.is_strict {
            return None;
        }
        let Self { line, draft, value_json, rules, .. } = self;
        let event = fast::edn::logged(&line[start..], &mut rules.symbols, value_json)?;
        draft.take(&event, value_json, &mut rules.names).map(drop)
    }

    fn event(&mut self, place: Place) -> Fallible<Event> {
        let Self { forms, draft, rules, .. } = self;
        let token = forms.next()?;
        let process = process(forms, token, &mut rules.names)?;
        draft.process = Some(At { is: process, place });
        let token = forms.next()?;
        let kind = At { place: forms.place(), is: kind(forms, token)? };
        draft.kind = Some(kind);
        let token = forms.next()?;
        draft.f = Some(rules.symbols.intern(word(forms, token, "expected an f")?));
        let f_end = forms.end_bytes();
        let failed = matches!(kind.is, EventType::Fail | EventType::Info);
        match result(forms, draft, rules, &self.line, failed) {
            // A nemesis says what it wants, such as an object that has no spelling in EDN.
            Err(fault) if process == Process::NEMESIS && matches!(*fault, Fault::Wrong { .. }) => {
                let text = String::from_utf8_lossy(self.line[f_end..].trim_ascii());
                draft.value_text = serde_json::Value::from(text).to_string();
                draft.value = At { is: Shape::Text, place };
            }
            result => result?,
        }
        rules.admit(draft)
    }
}

/// What stands behind the f: a value and an error, or one of them.
fn result(
    forms: &mut Forms<Cursor<Vec<u8>>>,
    draft: &mut Draft,
    rules: &mut Rules,
    line: &[u8],
    failed: bool,
) -> Fallible<()> {
    let token = forms.next()?;
    let place = forms.place();
    if failed && token == Token::Keyword {
        draft.error = Some(rules.symbols.intern(forms.name(token)?));
        draft.value = At { is: NOTHING, place };
        return Ok(());
    }
    draft.value = At { is: forms.shape(token, &mut draft.value_text)?, place };
    let rest = String::from_utf8_lossy(&line[forms.end_bytes()..]);
    let error = rest.trim();
    if !error.is_empty() {
        draft.error = Some(rules.symbols.intern(error.trim_start_matches(':')));
    }
    Ok(())
}

/// Whether some line here was logged by one who logs operations.
pub(super) fn names_a_logger(text: &[u8]) -> bool {
    LOGGERS.iter().any(|name| text.windows(name.len()).any(|part| part == *name))
}

/// A line without the colours of the terminal that it was copied from: an escape, `[`, numbers and
/// `m`.
pub(super) fn without_colours(line: &[u8]) -> Cow<'_, [u8]> {
    const ESCAPE: u8 = 0x1b;
    if memchr::memchr(ESCAPE, line).is_none() {
        return Cow::Borrowed(line);
    }
    let mut plain = Vec::with_capacity(line.len());
    let mut parts = line.split(|byte| *byte == ESCAPE);
    plain.extend_from_slice(parts.next().unwrap_or_default());
    for part in parts {
        let numbers = part.iter().skip(1).take_while(|byte| b"0123456789;".contains(byte)).count();
        match part.split_at_checked(numbers + 2) {
            Some(([b'[', .., b'm'], rest)) => plain.extend_from_slice(rest),
            _ => {
                plain.push(ESCAPE);
                plain.extend_from_slice(part);
            }
        }
    }
    Cow::Owned(plain)
}

/// What is behind white space, of which web pages make hard spaces.
fn trim_start(mut text: &[u8]) -> &[u8] {
    loop {
        text = text.trim_ascii_start();
        match text.strip_prefix("\u{a0}".as_bytes()) {
            Some(rest) => text = rest,
            None => return text,
        }
    }
}

/// Where the message begins in a line of a logger of operations.
fn message(line: &[u8]) -> Option<usize> {
    let behind = |name: &&[u8]| {
        let at = memchr::memchr_iter(name[0], line).find(|&at| line[at..].starts_with(name))?;
        Some(at + name.len())
    };
    let rest = &line[LOGGERS.iter().find_map(behind)?..];
    let rest = trim_start(rest.strip_prefix(b":").unwrap_or(rest));
    let rest = trim_start(rest.strip_prefix(b"-").unwrap_or(rest));
    Some(line.len() - rest.len())
}

/// Whether an operation begins here: a process, white space, and a type.
pub(super) fn begins(text: &[u8]) -> bool {
    let Some(end) = text.iter().position(u8::is_ascii_whitespace) else { return false };
    let (process, rest) = (&text[..end], text[end..].trim_ascii_start());
    // An indented line continues an error.
    if process.is_empty() {
        return false;
    }
    if process.iter().all(u8::is_ascii_digit) || process == b":nemesis" {
        return rest.starts_with(b":");
    }
    // A map of EDN has a type in its first line, too.
    if process.iter().any(|byte| b"{}[]()\"#;,".contains(byte)) {
        return false;
    }
    let kinds: [&[u8]; 4] = [b":invoke", b":ok", b":fail", b":info"];
    let end = rest.iter().position(u8::is_ascii_whitespace).unwrap_or(rest.len());
    kinds.contains(&&rest[..end])
}

/// The message of an operation in a log whose lines are JSON.
fn structured(line: &[u8]) -> Option<Vec<u8>> {
    #[derive(Deserialize)]
    struct Line<'a> {
        #[serde(borrow)]
        message: Cow<'a, str>,
        #[serde(borrow)]
        logger_name: Cow<'a, str>,
    }
    let Line { message, logger_name } = serde_json::from_slice(line).ok()?;
    LOGGERS.contains(&logger_name.as_bytes()).then(|| message.trim_end().as_bytes().to_vec())
}
