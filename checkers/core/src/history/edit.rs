//! Changes recorded operations, to check them under another meaning. Events keep their indices.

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
}
