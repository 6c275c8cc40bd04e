//! Reads that are recorded as failures because their key does not exist, as Maelstrom does.

use super::{Event, EventType, History, NilAnswer, Symbols, Value};
use rustc_hash::FxHashMap;

const READS: [&str; 2] = ["read", "get"];

/// Whether a name, in lower case and without punctuation, is that of an absent key.
pub(super) fn names_absent_key(name: &str) -> bool {
    let name = name.strip_prefix("err").unwrap_or(name);
    matches!(name, "nokey" | "notfound" | "keynotfound" | "nosuchkey" | "keydoesnotexist")
}

/// Only the error's name counts: `[:node-not-found "not found"]` says nothing about the key.
fn reports_absent_key(error: &str) -> bool {
    let is_name = |phrase: &str| {
        let letters = phrase.chars().filter(char::is_ascii_alphabetic);
        names_absent_key(&letters.collect::<String>().to_ascii_lowercase())
    };
    let mut phrases = error
        .split(['[', ']', '{', '}', '"', ',', ':'])
        .map(str::trim)
        .filter(|phrase| phrase.contains(char::is_alphabetic));
    if error.starts_with('{') {
        return phrases
            .any(|phrase| phrase.to_ascii_lowercase().contains("key") && is_name(phrase));
    }
    phrases.next().is_some_and(|name| is_name(name) || name.split(' ').next().is_some_and(is_name))
}

/// Whether this event fails a read because its key does not exist.
#[inline]
pub fn is_absent_read(event: &Event, symbols: &Symbols) -> bool {
    event.kind == EventType::Fail
        && READS.contains(&symbols.text(event.f))
        && event.error.is_some_and(|error| reports_absent_key(symbols.text(error)))
}

impl History {
    /// Turns the reads that failed on an absent key into nil reads, and returns their number. The
    /// semantics decide whether such a read constrains anything.
    pub fn treat_absent_reads_as_nil(&mut self) -> usize {
        let reads = self.absent_reads();
        for &index in &reads {
            (self.events[index].kind, self.events[index].value) = (EventType::Ok, Value::Nil);
            self.nil_exceptions.push((index as u32, NilAnswer::Unknown));
        }
        if !reads.is_empty() {
            self.nil_exceptions.sort_by_key(|(index, _)| *index);
            self.paired.take();
        }
        reads.len()
    }

    /// The completion of a read that reports a key absent after an acknowledged write, if no later
    /// read of that key succeeds.
    pub fn vanished_key(&self) -> Option<usize> {
        let absent = Some(self.absent_reads()).filter(|reads| !reads.is_empty())?;
        let (mut written, mut vanished) = (FxHashMap::default(), FxHashMap::default());
        for op in self.operations() {
            let Some(end) = op.complete_index() else { continue };
            let key = self.events[op.invoke_index()].key;
            let was_written = written.get(&key).is_some_and(|at| *at < op.invoke_index());
            match (op.outcome, self.text(op.f)) {
                (EventType::Ok, "read" | "read-final") => _ = vanished.remove(&key),
                (EventType::Ok, _) => _ = written.entry(key).or_insert(end),
                _ if was_written && absent.binary_search(&end).is_ok() => {
                    vanished.insert(key, end);
                }
                _ => {}
            }
        }
        vanished.into_values().min()
    }

    /// Their completions, in ascending order.
    fn absent_reads(&self) -> Vec<usize> {
        let reads = READS.map(|f| self.symbols.get(f));
        let mut by_error = FxHashMap::default();
        let mut found: Vec<usize> = self
            .operations()
            .iter()
            .filter(|op| op.outcome == EventType::Fail && reads.contains(&Some(op.f)))
            .filter_map(|op| op.complete_index())
            .filter(|index| {
                let event = &self.events[*index];
                *by_error.entry(event.error).or_insert_with(|| is_absent_read(event, &self.symbols))
            })
            .collect();
        found.sort_unstable();
        found
    }
}

#[cfg(test)]
mod tests {
    use super::reports_absent_key;

    #[test]
    fn only_the_name_of_an_error_reports_an_absent_key() {
        for (error, expected) in [
            (r#"["key-does-not-exist","not found"]"#, true),
            ("[:key-does-not-exist nil]", true),
            (r#"[20,"key does not exist"]"#, true),
            (r#"{"code":20,"name":"key-does-not-exist"}"#, true),
            ("ErrNoKey", true),
            ("Key not found: 7", true),
            (r#"["node-not-found","not found"]"#, false),
            (r#"{"name":"node-not-found","text":"not found"}"#, false),
            ("leader not found", false),
            ("", false),
        ] {
            assert_eq!(reports_absent_key(error), expected, "{error}");
        }
    }
}
