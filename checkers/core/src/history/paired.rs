//! What one look at every event gives: the operations, where the nemesis speaks, and whether
//! answers left something open.
//!
//! A long history does not fit into the processor's cache, so who wants to know something of its
//! events should not have to look at all of them again. Whoever reads a file looks at each event
//! anyway, and notes it then.

use super::pairing::{Misfit, NONE, Operation, Processes, Step};
use super::quote::quote;
use super::{Event, EventType, History, Process, Symbol, Symbols, Value};
use std::sync::OnceLock;

/// What is known of the events so far.
#[derive(Clone, Debug, Default)]
pub(super) struct Paired {
    operations: Vec<Operation>,
    notes: Vec<u32>,
    /// The `ok` events, also of the nemesis, whose value is nil or left out, by index.
    nil_answers: Vec<u32>,
}

#[inline]
fn is_nil_answer(event: &Event) -> bool {
    event.kind == EventType::Ok && event.value == Value::Nil
}

impl Paired {
    #[inline(always)]
    fn take(&mut self, index: usize, event: &Event, step: Step) {
        let index = u32::try_from(index).expect("a history has fewer than 2^32 events");
        if is_nil_answer(event) {
            self.nil_answers.push(index);
        }
        match step {
            Step::Note => self.notes.push(index),
            Step::Invoked => {
                assert_ne!(index, NONE, "a history has fewer than 2^32 - 1 events");
                let (outcome, f) = (EventType::Info, event.f);
                self.operations.push(Operation { invoke: index, complete: NONE, outcome, f });
            }
            Step::Completed { invoked } => {
                let operation = &mut self.operations[invoked];
                (operation.complete, operation.outcome) = (index, event.kind);
            }
        }
    }
}

#[doc(hidden)]
impl History {
    /// The operations of the clients, in order of invocation.
    pub fn operations(&self) -> &[Operation] {
        &self.paired().operations
    }

    /// Where the nemesis speaks, by index.
    pub fn notes(&self) -> &[u32] {
        &self.paired().notes
    }

    /// The answers of this function that have no value, and do not say in so many words that it is
    /// nil, by index.
    pub fn silent_answers(&self, f: Symbol) -> impl Iterator<Item = usize> {
        let answers = self.paired().nil_answers.iter().map(|&index| index as usize);
        answers.filter(move |&index| self.events[index].f == f && !self.says_nil(index))
    }

    fn paired(&self) -> &Paired {
        self.paired.get_or_init(|| {
            let (mut processes, mut paired) = (Processes::default(), Paired::default());
            paired.operations.reserve(self.len() / 2 + 1);
            // The operation of an invocation, by counting: invocations are numbered as they come.
            for (index, event) in self.events().iter().enumerate() {
                let step = processes.follow(index, event, paired.operations.len());
                paired.take(index, event, step);
            }
            paired
        })
    }

    /// The events were read, and this is what was noted of them.
    pub(super) fn take_noted(&mut self, reader: &mut Reader) {
        self.paired = reader.paired.take().map_or_default(OnceLock::from);
    }

    /// Looks for nil answers again after values were changed.
    pub(super) fn find_nil_answers(&mut self) {
        if let Some(paired) = self.paired.get_mut() {
            let events = (0..).zip(&self.events);
            let nil = events.filter(|(_, event)| is_nil_answer(event));
            paired.nil_answers = nil.map(|(index, _)| index).collect();
        }
    }
}

/// The rules of the processes for whoever reads events, with a note of what they are if a history
/// is made of them.
#[derive(Debug, Default)]
pub(super) struct Reader {
    processes: Processes,
    paired: Option<Paired>,
}

impl Reader {
    /// Notes what it reads from now on.
    pub(super) fn note(&mut self) {
        self.paired = Some(Paired::default());
    }

    /// Takes the next event, whose index this is.
    #[inline(always)]
    pub(super) fn step(&mut self, event: &Event, index: usize) -> Result<(), Misfit> {
        let Some(paired) = &mut self.paired else {
            return self.processes.step(event, index).map(drop);
        };
        let step = self.processes.step(event, paired.operations.len())?;
        paired.take(index, event, step);
        Ok(())
    }

    pub(super) fn is_in(&self, process: Process, f: Symbol) -> bool {
        self.processes.open_function(process) == Some(f)
    }

    /// What was expected of this process, with the function of its invocation if that differs.
    pub(super) fn expectation(
        &self,
        misfit: Misfit,
        process: Process,
        symbols: &Symbols,
    ) -> String {
        match (misfit, self.processes.open_function(process)) {
            (Misfit::OtherFunction, Some(f)) => format!("{misfit} ({})", quote(symbols.text(f))),
            _ => misfit.to_string(),
        }
    }

    pub(super) fn is_gone(&self, process: Process) -> bool {
        self.processes.is_gone(process)
    }
}
