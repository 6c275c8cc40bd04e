//! Changes recorded operations, to check them under another meaning or apart from the others.

use super::assumptions::OtherField;
use super::jsonl::Reading;
use super::pairing::Operation;
use super::rename::IGNORED;
use super::{Event, EventType, History, Process, Value};
use rustc_hash::FxHashMap;

#[doc(hidden)]
impl History {
    /// Changes the invocation of an operation, and its completion if it has one.
    pub fn edit_operation(&mut self, op: Operation, mut edit: impl FnMut(&mut Event)) {
        for index in [op.invoke_index()].into_iter().chain(op.complete_index()) {
            edit(&mut self.events[index]);
        }
        self.paired.take();
    }

    /// Turns an operation into notes, which are not checked.
    pub fn ignore_operation(&mut self, op: Operation) {
        let f = self.symbols.intern(IGNORED);
        self.edit_operation(op, |event| {
            let (process, kind) = (Process::NEMESIS, EventType::Info);
            *event = Event { f, process, kind, key: None, value: Value::Nil, ..*event };
        });
    }

    /// Says that the nil results of these completions were found, whatever the semantics.
    pub fn mark_nil_as_found(&mut self, completions: impl IntoIterator<Item = usize>) {
        self.nils.extend(completions.into_iter().map(|index| index as u32));
        self.nils.sort_unstable();
    }

    /// Replaces the events by `first`, followed by those of `source` at these indices.
    /// The symbols have to extend those of `source`.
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
            (first.len() + indices.iter().take_while(|index| **index < from as usize).count())
                as u32
        });
        self.paired.take();
        self.model.take();
    }
}

impl Reading {
    /// Puts the events into the order of their recorded times, instead of that of the file. Each
    /// process keeps its own order. Returns how many were out of order.
    pub fn sort_by_recorded_times(&mut self) -> usize {
        let raised = std::mem::take(&mut self.history.assumptions.raised_times);
        if raised.is_empty() {
            return 0;
        }
        let mut source = self.history.clone();
        raised.iter().for_each(|&(index, time_ns)| source.events[index].time_ns = time_ns);
        let mut latest = FxHashMap::default();
        for event in &mut source.events {
            let of_process = latest.entry(event.process).or_insert(0);
            event.time_ns = event.time_ns.max(*of_process);
            *of_process = event.time_ns;
        }
        let mut order = Vec::from_iter(0..source.len());
        order.sort_by_key(|index| source.events[*index].time_ns);
        self.history.replace_events(&[], &source, &order);
        self.lines = order.iter().map(|index| self.line(*index) as u32).collect();
        let fields = order.iter().enumerate().flat_map(|(index, old)| {
            source.assumptions.fields_of(*old).iter().map(move |it| OtherField { index, ..*it })
        });
        self.history.assumptions.other_fields = fields.collect();
        raised.len()
    }
}
