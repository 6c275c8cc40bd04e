//! Histories in the formats of others.
//!
//! | format | what |
//! |---|---|
//! | `Jsonl` | our own lines, see [`super::jsonl`] |
//! | `Edn` | Jepsen's and Maelstrom's `history.edn`, Knossos' files, Porcupine's key-value logs |
//! | `Json` | elle-cli's: an array of maps, or one map after another; Porcupine's operations |
//! | `JepsenLog` | Jepsen's `history.txt` and logs: `INFO  jepsen.util - 0  :invoke  :read  nil` |
//!
//! ```text
//!   maps (EDN, JSON) --+  operations in one piece --> an invocation and a completion
//!                      +--> draft of an event --> rules --> Event
//!   lines of a log   --+                            \ ReadError { file, line, column, problem }
//! ```
//!
//! The rules are those of our own lines. What the files of others leave out is understood in one
//! way only, and said in a [`Remark`].

mod calls;
mod detect;
mod draft;
mod interval;
mod line_numbers;
mod log;
mod maps;
mod names;
mod pieces;
#[cfg(test)]
mod plain_edn_tests;
mod rules;
#[cfg(test)]
mod tests;

pub use super::outcome::{is_acknowledgement, is_metadata};
pub use super::outcome::{is_owner, reports_absence};
pub use super::remark::Remark;
pub use detect::detect;

use super::edn::{Dialect, Fallible};
use super::jsonl::ahead::Ahead;
use super::jsonl::fast::Values;
use super::jsonl::{self, ReadError, Reading, Torn};
use super::{Event, EventType, History, NilAnswer, Symbols, Value, paired};
use crate::history::assumptions::Assumptions;
use crate::history::fields::FieldPolicy;
use line_numbers::LineNumbers;
use log::LogEvents;
use maps::MapEvents;
use rules::Rules;
use std::io::BufRead;

/// How a history is written down.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    /// Our own lines.
    Jsonl,
    /// A vector, a list or a stream of EDN maps.
    Edn,
    /// An array or a stream of JSON maps.
    Json,
    /// Lines that a Jepsen test logged, or its `history.txt`.
    JepsenLog,
}

/// What differs between files of one format, and is never guessed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ImportOptions {
    /// Whether a value is a pair of a key and the value proper (Jepsen's `independent`).
    pub independent: bool,
}

/// Reads a history; `name` is the file's name for errors.
///
/// # Errors
/// When the reader fails, or at the first place that is no event or cannot follow what came before.
pub fn read(
    reader: impl BufRead,
    name: &str,
    format: Format,
    options: ImportOptions,
) -> Result<Reading, ReadError> {
    read_with_fields(reader, name, format, options, &FieldPolicy::default())
}

/// The same with another policy for the fields of `Input` and `Output`.
///
/// # Errors
/// Those of [`read`].
pub fn read_with_fields(
    reader: impl BufRead,
    name: &str,
    format: Format,
    options: ImportOptions,
    fields: &FieldPolicy,
) -> Result<Reading, ReadError> {
    let reader = match format {
        Format::Jsonl => Ahead::new(reader, Values::Interned, true),
        Format::Json => Ahead::new(reader, Values::Canonical, !options.independent),
        Format::Edn if !options.independent => Ahead::new(reader, Values::Edn, true),
        Format::Edn | Format::JepsenLog => Ahead::alone(reader),
    };
    read_all(Events::over(reader, name, format, options).with_fields(fields), format)
}

fn read_all(mut events: Events<impl BufRead>, format: Format) -> Result<Reading, ReadError> {
    events.processes().note();
    let (mut history, mut lines) = (History::new(), LineNumbers::default());
    if format != Format::Jsonl {
        history.usual_nil = NilAnswer::Empty;
    }
    loop {
        events.take_known(&mut history, &mut lines);
        let Some((_, event)) = events.next_event()? else { break };
        history.events.push(event);
        if event.kind == EventType::Ok && event.value == Value::Nil {
            history.note_nil(events.nil_answer());
        }
        if let Some(rules) = events.rules() {
            lines.append(rules.line(), 1);
        }
    }
    let (torn, remarks) = (events.torn(), events.remarks());
    history.final_from = match &events.source {
        Source::Jsonl(events) => events.final_from(),
        Source::Maps(_) | Source::Log(_) => events.rules().and_then(Rules::final_from),
    };
    history.assumptions = events.assumptions();
    history.clients = events.rules().map_or_default(|rules| rules.clients.clone());
    history.take_noted(events.processes());
    history.symbols = events.into_symbols();
    Ok(Reading { history, torn, remarks, lines: lines.listed })
}

/// The events of a file one after another, for whoever judges while reading: what was given is not
/// kept, only the names are.
#[derive(Debug)]
pub struct Events<R> {
    source: Source<R>,
    name: String,
    ended: bool,
}

#[derive(Debug)]
enum Source<R> {
    Jsonl(Box<jsonl::Events<R>>),
    Maps(Box<MapEvents<R>>),
    Log(Box<LogEvents<Ahead<R>>>),
}

impl<R: BufRead> Events<R> {
    /// The events behind this reader; `name` is the file's name for errors.
    pub fn new(reader: R, name: &str, format: Format, options: ImportOptions) -> Self {
        Self::over(Ahead::alone(reader), name, format, options)
    }

    fn over(reader: Ahead<R>, name: &str, format: Format, options: ImportOptions) -> Self {
        let rules = Rules::new(options);
        let source = match format {
            Format::Jsonl => {
                let events = jsonl::Events::over(reader, name);
                Source::Jsonl(Box::new(events))
            }
            Format::Edn => Source::Maps(Box::new(MapEvents::new(reader, Dialect::Edn, rules))),
            Format::Json => Source::Maps(Box::new(MapEvents::new(reader, Dialect::Json, rules))),
            Format::JepsenLog => Source::Log(Box::new(LogEvents::new(reader, rules))),
        };
        Self { source, name: name.to_owned(), ended: false }
    }

    #[must_use]
    pub fn with_fields(mut self, fields: &FieldPolicy) -> Self {
        match &mut self.source {
            Source::Jsonl(events) => events.set_field_policy(fields),
            Source::Maps(events) => events.set_field_policy(fields),
            Source::Log(_) => {}
        }
        self
    }

    pub fn assumptions(&self) -> Assumptions {
        match &self.source {
            Source::Jsonl(events) => events.assumptions().clone(),
            Source::Maps(events) => events.rules.assumptions.clone(),
            Source::Log(_) => Assumptions::default(),
        }
    }

    /// The next event and its index; nothing at the end of the file, and after an error.
    ///
    /// # Errors
    /// Those of [`read`].
    pub fn next_event(&mut self) -> Result<Option<(usize, Event)>, ReadError> {
        if self.ended {
            return Ok(None);
        }
        let next = match &mut self.source {
            Source::Jsonl(events) => return events.next_event(),
            Source::Maps(events) => events.next_event(),
            Source::Log(events) => events.next_event(),
        };
        self.ended = !matches!(next, Ok(Some(_)));
        let next = next.map_err(|fault| fault.of_file(&self.name))?;
        Ok(next.map(|event| (self.rules().map_or(0, Rules::count) - 1, event)))
    }

    /// Appends the events that are known already, as far as they follow the rules, and the lines of
    /// those that are not ours.
    fn take_known(&mut self, history: &mut History, lines: &mut LineNumbers) {
        match &mut self.source {
            Source::Jsonl(events) => events.take_known(history),
            Source::Maps(events) => events.take_known(&mut history.events, lines),
            Source::Log(_) => {}
        }
    }

    fn processes(&mut self) -> &mut paired::Reader {
        match &mut self.source {
            Source::Jsonl(events) => events.processes(),
            Source::Maps(events) => &mut events.rules.processes,
            Source::Log(events) => &mut events.rules.processes,
        }
    }

    /// Whether the last event said in so many words that its value is nil.
    pub fn says_nil(&self) -> bool {
        self.nil_answer() == NilAnswer::Found
    }

    /// What the last event means by nil, if that is its value.
    pub fn nil_answer(&self) -> NilAnswer {
        match &self.source {
            Source::Jsonl(events) => events.nil_answer(),
            Source::Maps(events) => events.nil_answer(),
            Source::Log(_) => NilAnswer::Empty,
        }
    }

    /// The names that the events so far have in common.
    pub fn symbols(&self) -> &Symbols {
        match &self.source {
            Source::Jsonl(events) => events.symbols(),
            Source::Maps(events) => &events.rules.symbols,
            Source::Log(events) => &events.rules.symbols,
        }
    }

    /// What was dropped at the end, once the end was reached. Only our own lines are written while
    /// a run goes on; a file of others that ends too early is an error.
    pub fn torn(&self) -> Option<Torn> {
        match &self.source {
            Source::Jsonl(events) => events.torn(),
            Source::Maps(_) | Source::Log(_) => None,
        }
    }

    /// What the file left open so far, and how it was understood.
    pub fn remarks(&self) -> Vec<Remark> {
        self.rules().map_or_else(Vec::new, Rules::remarks)
    }

    fn rules(&self) -> Option<&Rules> {
        match &self.source {
            Source::Jsonl(_) => None,
            Source::Maps(events) => Some(&events.rules),
            Source::Log(events) => Some(&events.rules),
        }
    }

    fn into_symbols(self) -> Symbols {
        match self.source {
            Source::Jsonl(events) => events.into_symbols(),
            Source::Maps(events) => events.rules.symbols,
            Source::Log(events) => events.rules.symbols,
        }
    }
}
