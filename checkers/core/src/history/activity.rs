//! Whether a history tests anything, decided event by event.
//!
//! Reads of an object that nobody managed to change fit every model, so they prove nothing.

use super::{Event, EventType, Process, Symbols, Value};

/// Why a history without an acknowledged operation is not valid.
pub(crate) const NO_ANSWER: &str = "vacuous: nothing was acknowledged, so nothing was tested";

/// Why a history without an effective write is not valid.
pub const NO_WRITE: &str = "vacuous: no write succeeded, so nothing was tested";

/// Functions that put nothing into an object.
const OBSERVERS: [&str; 10] =
    ["read", "get", "read-final", "contains", "count", "dequeue", "pop", "poll", "drain", "learn"];

/// Answers that an untouched object gives, as JSON text.
const BLANK: [&str; 4] = ["\"\"", "[]", "{}", "false"];

/// What the events so far have shown.
#[derive(Clone, Copy, Debug, Default)]
pub struct Activity {
    answered: bool,
    write_acknowledged: bool,
    /// Writes that were invoked and have not failed.
    possible_writes: usize,
    /// Whether a read returned something that an untouched object does not hold.
    saw_a_value: bool,
}

impl Activity {
    /// Takes the next event into account.
    #[inline]
    pub fn observe(&mut self, event: &Event, symbols: &Symbols) {
        if self.write_acknowledged || event.process == Process::NEMESIS {
            return;
        }
        let text = match event.value {
            Value::Interned(symbol) => symbols.text(symbol),
            _ => "",
        };
        let f = symbols.text(event.f);
        let writes = !OBSERVERS.contains(&f) && !is_read_only_transaction(text);
        self.answered |= event.kind == EventType::Ok;
        match (event.kind, writes) {
            (EventType::Invoke, true) => self.possible_writes += 1,
            // Without its value, a transaction that failed may be one that only read.
            (EventType::Fail, true) if f != "txn" || !text.is_empty() => {
                self.possible_writes = self.possible_writes.saturating_sub(1);
            }
            (EventType::Ok, true) => self.write_acknowledged = true,
            (EventType::Ok, false) => {
                let blank =
                    matches!(event.value, Value::Nil | Value::Int(0)) || BLANK.contains(&text);
                self.saw_a_value |= !blank;
            }
            _ => {}
        }
    }

    /// Whether no later event can make the history vacuous.
    pub fn is_settled(&self) -> bool {
        self.write_acknowledged
    }

    /// Why the events so far test nothing, if they do not.
    pub fn why_vacuous(&self) -> Option<&'static str> {
        let written = self.write_acknowledged || self.possible_writes > 0 && self.saw_a_value;
        match (self.answered, written) {
            (false, _) => Some(NO_ANSWER),
            (true, false) => Some(NO_WRITE),
            (true, true) => None,
        }
    }
}

fn is_read_only_transaction(json: &str) -> bool {
    json.starts_with("[[\"r\",") && !json.contains("[\"w\",")
}

#[cfg(test)]
mod tests {
    use super::{NO_ANSWER, NO_WRITE};
    use crate::history::import::{self, Format, ImportOptions};
    use crate::vacuity::untested;

    #[test]
    fn reads_test_nothing_unless_a_write_took_effect() {
        for (write, read, expected) in [
            (":fail :write 4", ":fail :read nil", Some(NO_ANSWER)),
            (":fail :write 4", ":ok :read nil", Some(NO_WRITE)),
            (":fail :cas [1 2]", ":ok :read 1", Some(NO_WRITE)),
            (":info :write 4", ":ok :read nil", Some(NO_WRITE)),
            (":info :add 4", ":ok :read []", Some(NO_WRITE)),
            (":fail :enqueue 4", ":ok :dequeue nil", Some(NO_WRITE)),
            (":fail :txn [[:w 1 1]]", ":ok :txn [[:r 1 nil]]", Some(NO_WRITE)),
            (":info :write 4", ":ok :read 4", None),
            (":ok :write 4", ":ok :read nil", None),
        ] {
            let lines = [write, read].into_iter().enumerate().map(|(process, end)| {
                let (_, asked) = end.split_once(' ').unwrap();
                format!("{process} :invoke {asked}\n{process} {end}\n")
            });
            let text: String = lines.collect();
            let options = ImportOptions::default();
            let reading = import::read(text.as_bytes(), "h", Format::JepsenLog, options).unwrap();
            assert_eq!(untested(&reading.history).as_deref(), expected, "{text}");
        }
    }
}
