//! Gives the functions of another tool's history the names that a model knows.

use super::{EventType, History, Process, Value};
use rustc_hash::FxHashMap;

impl History {
    /// Renames functions, all at once, and returns how many operations each pair matched. Without
    /// a new name the operations become notes, which are not checked. Every event keeps its index.
    pub fn rename_functions(&mut self, names: &[(&str, Option<&str>)]) -> Vec<usize> {
        let mut counts = vec![0; names.len()];
        let mut rules = FxHashMap::default();
        for (rule, (from, to)) in names.iter().enumerate() {
            if let Some(from) = self.symbols.get(from) {
                rules.entry(from).or_insert((rule, to.map(|to| self.symbols.intern(to))));
            }
        }
        if rules.is_empty() {
            return counts;
        }
        for event in self.events.iter_mut().filter(|event| event.process != Process::NEMESIS) {
            let Some(&(rule, to)) = rules.get(&event.f) else { continue };
            counts[rule] += usize::from(event.kind == EventType::Invoke);
            event.f = to.unwrap_or_else(|| self.symbols.intern(IGNORED));
            if to.is_none() {
                (event.process, event.kind) = (Process::NEMESIS, EventType::Info);
                (event.key, event.value) = (None, Value::Nil);
            }
        }
        self.paired.take();
        counts
    }
}

/// The `f` of the notes that replace an ignored operation.
pub const IGNORED: &str = "ignored-operation";
