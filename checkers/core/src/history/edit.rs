//! Changes recorded operations, to check them under another meaning or apart from the others.

use super::pairing::Operation;
use super::rename::IGNORED;
use super::{Event, EventType, History, Process, Value};

impl History {
    /// Changes the invocation of an operation, and its completion if it has one.
    #[doc(hidden)]
    pub fn edit_operation(&mut self, op: Operation, mut edit: impl FnMut(&mut Event)) {
        for index in [op.invoke_index()].into_iter().chain(op.complete_index()) {
            edit(&mut self.events[index]);
        }
        self.paired.take();
    }

    /// Turns an operation into notes, which are not checked.
    #[doc(hidden)]
    pub fn ignore_operation(&mut self, op: Operation) {
        let f = self.symbols.intern(IGNORED);
        self.edit_operation(op, |event| {
            let (process, kind) = (Process::NEMESIS, EventType::Info);
            *event = Event { f, process, kind, key: None, value: Value::Nil, ..*event };
        });
    }

    /// Says that the nil results of these completions were found, whatever the semantics.
    #[doc(hidden)]
    pub fn mark_nil_as_found(&mut self, completions: impl IntoIterator<Item = usize>) {
        self.nils.extend(completions.into_iter().map(|index| index as u32));
        self.nils.sort_unstable();
    }

    /// Replaces the events by `first`, followed by those of `source` at these ascending indices.
    /// The symbols have to extend those of `source`.
    #[doc(hidden)]
    pub fn replace_events(&mut self, first: &[Event], source: &Self, indices: &[usize]) {
        self.events.clear();
        self.events.extend(first);
        self.nils.clear();
        self.nil_exceptions.clear();
        for &index in indices {
            let event = source.events[index];
            self.events.push(event);
            if let Some(meaning) = source.nil_answer(index) {
                self.note_nil(meaning);
            }
        }
        self.final_from = source.final_from.map(|from| {
            (first.len() + indices.partition_point(|index| *index < from as usize)) as u32
        });
        self.paired.take();
        self.model.take();
    }
}
