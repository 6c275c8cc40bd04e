//! Keys that stand in the values, as Jepsen's `independent` and Maelstrom's `lin-kv` write them.
//!
//! ```text
//!   write [7 1]    read [7 nil] -> [7 1]    cas [7 [1 2]]        of key 7: write 1, read -> 1, cas [1 2]
//!   write 1        cas [1 2]                                     no keys: a cas has a pair of its own
//! ```
//!
//! A history is of this kind if every invocation has a pair for its value, and one of them can be
//! nothing else: a read that is asked for a key and nil, or a cas from and to a pair's half.

use super::{Datum, Event, EventType, History, NilAnswer, Process, Symbol, Symbols, Value};
use rustc_hash::FxHashMap;

/// A value as a key and the value proper.
type Halves = Option<(Symbol, Value)>;

/// Whether an invocation asks for a key and nothing else: `[7 nil]`.
pub fn asks_for_a_key(event: &Event, symbols: &Symbols) -> bool {
    let Value::Interned(symbol) = event.value else { return false };
    event.kind == EventType::Invoke
        && event.key.is_none()
        && event.process != Process::NEMESIS
        && symbols.text(symbol).ends_with(",null]")
        && pair(symbols, event.value).is_some_and(|[key, _]| !key.is_null())
}

fn pair(symbols: &Symbols, value: Value) -> Option<[serde_json::Value; 2]> {
    match symbols.datum(value) {
        Datum::Pair(key, value) => Some([key.into(), value.into()]),
        Datum::Json(json) => match *json {
            serde_json::Value::Array(pair) => pair.try_into().ok(),
            _ => None,
        },
        Datum::Nil | Datum::Int(_) => None,
    }
}

/// Takes values apart, each text once.
#[derive(Default)]
struct Splitter {
    known: FxHashMap<Value, Halves>,
}

impl Splitter {
    fn halves(&mut self, symbols: &mut Symbols, value: Value) -> Halves {
        if let Value::Pair(key, value) = value {
            return Some((symbols.intern_int(key.into()), Value::Int(value.into())));
        }
        *self.known.entry(value).or_insert_with(|| {
            let [key, value] = pair(symbols, value).filter(|[key, _]| !key.is_null())?;
            let key = symbols.intern(&key.to_string());
            Some((key, symbols.compact(&Datum::from_json(value))))
        })
    }
}

impl History {
    /// Moves the keys out of the values, if every value has one; else nothing changes. Gives
    /// whether it did.
    pub fn take_keys_out_of_values(&mut self) -> bool {
        if !self.has_keys_in_values() {
            return false;
        }
        self.split_values();
        true
    }

    /// Moves the keys out of the values if no event has a key and every invocation has a pair, for
    /// a caller who knows that the pairs hold keys. Returns whether it did.
    pub fn take_declared_keys_out_of_values(&mut self) -> bool {
        let fits = |event: &Event| {
            let is_asked = event.kind == EventType::Invoke;
            event.key.is_none() && (!is_asked || pair(&self.symbols, event.value).is_some())
        };
        let all_fit =
            self.events.iter().all(|event| event.process == Process::NEMESIS || fits(event));
        if all_fit {
            self.split_values();
        }
        all_fit
    }

    fn split_values(&mut self) {
        let mut splitter = Splitter::default();
        self.assumptions.has_independent_keys = true;
        for (index, event) in (0..).zip(&mut self.events) {
            if event.process == Process::NEMESIS {
                continue;
            }
            let halves = splitter.halves(&mut self.symbols, event.value);
            // What is not known of an operation is not known of its value either.
            let (key, value) = halves.map_or((None, Value::Nil), |(key, value)| (Some(key), value));
            (event.key, event.value) = (key, value);
            // The nil of `[key nil]` is that of other tools, whatever the format of the file.
            let is_nil_answer = key.is_some() && value == Value::Nil && event.kind == EventType::Ok;
            if is_nil_answer && self.usual_nil != NilAnswer::Empty {
                self.nil_exceptions.push((index, NilAnswer::Empty));
            }
        }
        self.nil_exceptions.sort_by_key(|(index, _)| *index);
        self.find_nil_answers();
    }

    fn has_keys_in_values(&self) -> bool {
        let cas = self.symbols.get("cas");
        let mut certain = false;
        let mut pairs: FxHashMap<Value, bool> = FxHashMap::default();
        for event in &self.events {
            if event.process == Process::NEMESIS {
                continue;
            }
            let is_cas = Some(event.f) == cas;
            let is_pair = match event.value {
                Value::Pair(..) => !is_cas,
                Value::Nil | Value::Int(_) => false,
                value => *pairs.entry(value).or_insert_with(|| {
                    pair(&self.symbols, value)
                        .is_some_and(|[key, value]| !key.is_null() && (!is_cas || value.is_array()))
                }),
            };
            let silent = event.kind != EventType::Invoke && event.value == Value::Nil;
            let failed = matches!(event.kind, EventType::Fail | EventType::Info);
            if event.key.is_some() || !is_pair && !silent && !failed {
                return false;
            }
            certain = certain
                || event.kind == EventType::Invoke
                    && (is_cas || asks_for_a_key(event, &self.symbols));
        }
        certain
    }
}

#[cfg(test)]
mod tests {
    use super::super::import::{self, Format, ImportOptions};

    /// Whether keys were found, and the history as our own lines.
    fn split(ops: &[(&str, &str, &str)]) -> (bool, String) {
        let lines = ops.iter().flat_map(|(f, asked, answered)| {
            [("invoke", asked), ("ok", answered)].map(|(kind, value)| {
                format!("{{:process 0 :type :{kind} :f :{f} :value {value}}}\n")
            })
        });
        let text: String = lines.collect();
        let options = ImportOptions::default();
        let reading = import::read(text.as_bytes(), "test", Format::Edn, options);
        let mut history = reading.expect("a history").history;
        let found = history.take_keys_out_of_values();
        let shown = history.events().iter().map(|event| {
            let key = event.key.map_or("-", |key| history.text(key));
            format!("{key}={} ", history.datum(event.value))
        });
        (found, shown.collect())
    }

    #[test]
    fn keys_stand_in_the_values_if_all_of_them_are_pairs_and_one_can_be_nothing_else() {
        let read = ("read", "[3 nil]", "[3 8]");
        let keyed = split(&[("write", "[3 8]", "[3 8]"), read, ("cas", "[\"x\" [1 2]]", "nil")]);
        assert_eq!(keyed, (true, "3=8 3=8 3=nil 3=8 \"x\"=[1 2] -=nil ".to_owned()));
        for plain in [
            [("cas", "[1 2]", "[1 2]"), ("cas", "[2 3]", "[2 3]")],
            [("write", "[3 8]", "[3 8]"), ("read", "nil", "[3 8]")],
            [("write", "8", "8"), read],
            [("cas", "[1 2]", "[1 2]"), read],
        ] {
            assert!(!split(&plain).0, "{plain:?}");
        }
    }
}
