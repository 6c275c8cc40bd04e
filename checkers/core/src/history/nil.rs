//! What a nil answer means. That differs between formats, so exports state it in `nil-means`.

use super::{EventType, History, Value};

/// The meaning of an `ok` whose value is nil.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum NilAnswer {
    /// Nothing is there: `"value":null` in our own lines, or `Exists: false`.
    Found,
    /// The result was not recorded: no `value` in our own lines.
    #[default]
    Unknown,
    /// The nil of other tools: an empty collection, as Go writes it, but no evidence about a
    /// single value.
    Empty,
}

impl NilAnswer {
    /// The word in the field `nil-means`.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Found => "found",
            Self::Unknown => "unknown",
            Self::Empty => "empty",
        }
    }

    /// The meaning that this JSON string names.
    pub(super) fn from_json(text: &str) -> Option<Self> {
        let word = text.strip_prefix('"')?.strip_suffix('"')?;
        [Self::Found, Self::Unknown, Self::Empty].into_iter().find(|one| one.as_str() == word)
    }
}

/// What the field `nil-means` must hold.
pub(super) const EXPECTED: &str = "expected nil-means to be found, unknown or empty";

#[doc(hidden)]
impl History {
    /// What this event means by nil, if it is an `ok` whose value is nil.
    pub fn nil_answer(&self, index: usize) -> Option<NilAnswer> {
        let event = &self.events[index];
        if event.kind != EventType::Ok || event.value != Value::Nil {
            return None;
        }
        let exception = self.nil_exceptions.binary_search_by_key(&index, |(at, _)| *at as usize);
        Some(match exception {
            _ if self.says_nil(index) => NilAnswer::Found,
            Ok(at) => self.nil_exceptions[at].1,
            Err(_) => self.usual_nil,
        })
    }

    /// Whether this event is nil in place of an empty collection.
    pub fn is_empty_answer(&self, index: usize) -> bool {
        self.nil_answer(index).is_some_and(|meaning| meaning != NilAnswer::Unknown)
    }

    /// Whether some answer is [`NilAnswer::Found`].
    pub fn has_found_nil(&self) -> bool {
        !self.nils.is_empty()
    }

    /// Turns the nil answers of a function that have this meaning into [`NilAnswer::Found`], and
    /// returns how many there were.
    pub fn treat_nil_as_found(&mut self, f: &str, meaning: NilAnswer) -> usize {
        let Some(f) = self.symbols.get(f) else { return 0 };
        let answers = self.silent_answers(f).filter(|at| self.nil_answer(*at) == Some(meaning));
        let answers: Vec<u32> = answers.map(|index| index as u32).collect();
        self.nils.extend(&answers);
        self.nils.sort_unstable();
        answers.len()
    }

    /// A run's clients leave out the nil that they found. Its phases tell its history from others.
    pub fn restore_nil_reads_of_a_run(&mut self) {
        if self.symbols.get("phase").is_some() && !self.model().phases.is_empty() {
            for f in ["read", "get"] {
                self.treat_nil_as_found(f, NilAnswer::Unknown);
            }
        }
    }

    /// Records the meaning of the nil answer that was pushed last.
    pub(super) fn note_nil(&mut self, meaning: NilAnswer) {
        let index = (self.events.len() - 1) as u32;
        match meaning {
            NilAnswer::Found => self.nils.push(index),
            _ if meaning == self.usual_nil => {}
            _ => self.nil_exceptions.push((index, meaning)),
        }
    }
}
