//! The lives of the values of queues: what `total-queue`, `fifo-order` and `delivery` look at.
//!
//! | operation | argument | answer |
//! |---|---|---|
//! | `enqueue` | the value, not nil | not looked at |
//! | `dequeue` | not looked at | the value; nil: the queue was empty |
//! | `drain` | not looked at | all values that it took, in that order |
//!
//! A key names a queue. A drain is as many dequeues; Jepsen's `expand-queue-drain-ops` throws when
//! one crashed, here it took what it says, and perhaps more. A dequeue that nobody saw the result
//! of took one value or none, and nobody knows which.
//!
//! What is common to all queues is complained of here: each value is taken as often as it was put
//! in, and not before.

use super::Complaints;
use super::reading::{Dense, Done, Doubts, Names, operations};
use super::shape::Item;
use super::subject::show;
use checkers_core::client_error::{ClientError, ErrorCode};

use checkers_core::history::pairing::Operation;
use checkers_core::history::{EventType, History, Symbol, Value};
use checkers_core::nearly_sorted::NearlySorted;
use rustc_hash::{FxHashMap, FxHashSet};
use std::collections::BTreeMap;

/// So many operations of one value are shown.
const SHOWN_MAX: usize = 4;

/// A value was put in, perhaps.
#[derive(Clone, Copy, Debug)]
pub(super) struct Put {
    value: u32,
    pub(super) op: Operation,
    pub(super) outcome: EventType,
}

/// A value was taken out.
#[derive(Clone, Copy, Debug)]
pub(super) struct Take {
    value: u32,
    pub(super) op: Operation,
    /// Its place among the values that the same drain took, or its offset in a log.
    pub(super) place: i64,
}

/// What the history does with its queues.
#[derive(Debug, Default)]
pub(super) struct Queues<'h> {
    names: Dense<Option<Symbol>>,
    values: Names<'h>,
    /// By value, then in order of invocation.
    puts: Vec<Put>,
    takes: Vec<Take>,
    pub(super) queues: FxHashMap<Option<Symbol>, Queue>,
    pub(super) are_logs: bool,
    /// The values that the logs hold at their end.
    surviving: FxHashSet<u32>,
}

/// What is known of a queue beside its values.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Queue {
    /// Dequeues of unknown result.
    pub(super) unknown_takes: u64,
    /// Drains of unknown result: nobody knows how much they took.
    pub(super) unknown_drains: u64,
    /// Failed dequeues that may have received a message, which then came back later.
    pub(super) unacknowledged_takes: usize,
    /// The last operation that found it empty.
    pub(super) emptied: Option<Operation>,
}

impl Queue {
    /// How many values its operations with an unknown result may have taken.
    pub(super) fn unknown_consumption(self) -> usize {
        if self.unknown_drains > 0 { usize::MAX } else { self.unknown_takes as usize }
    }
}

/// What the final polls have shown of a log.
#[derive(Default)]
struct FinalLog {
    /// The latest value at each offset.
    entries: BTreeMap<i64, u32>,
    /// Polls have led from its start to this offset.
    read_until: i64,
    /// Where its last poll has found its end.
    end: Option<i64>,
}

/// What was done with one value.
#[derive(Clone, Copy, Debug)]
pub(super) struct Life<'a> {
    number: usize,
    pub(super) queue: Option<Symbol>,
    pub(super) puts: &'a [Put],
    pub(super) takes: &'a [Take],
}

impl Life<'_> {
    /// Certainly put in so often.
    pub(super) fn acknowledged(&self) -> usize {
        self.puts.iter().filter(|put| put.outcome == EventType::Ok).count()
    }

    /// Put in at most so often.
    fn attempted(&self) -> usize {
        self.puts.iter().filter(|put| put.outcome != EventType::Fail).count()
    }

    /// Acknowledged, and not seen again, so often.
    pub(super) fn missing(&self) -> usize {
        self.acknowledged().saturating_sub(self.takes.len())
    }

    fn shown(&self) -> Vec<Operation> {
        let puts = self.puts.iter().map(|put| put.op).take(SHOWN_MAX);
        puts.chain(self.takes.iter().map(|take| take.op).take(SHOWN_MAX)).collect()
    }
}

impl<'h> Queues<'h> {
    /// Reads them; what cannot be read goes to the doubts.
    pub(super) fn read(history: &'h History, doubts: &mut Doubts) -> Self {
        let mut queues = Self::default();
        let f = ["enqueue", "dequeue", "drain"].map(|name| history.symbols.get(name));
        for done in operations(history) {
            match f.iter().position(|f| *f == Some(done.invoke.f)) {
                Some(0) => queues.enqueue(history, &done, doubts),
                Some(1) => queues.dequeue(history, &done),
                Some(_) => queues.drain(history, &done, doubts),
                None => {}
            }
        }
        queues.sorted()
    }

    /// Reads logs as queues in which a value is taken once for each offset at which it is polled. A
    /// log is found empty by polls from the index `final_from` on that lead from its start to its
    /// end.
    pub(super) fn read_logs(history: &'h History, final_from: usize, doubts: &mut Doubts) -> Self {
        let mut logs = Self { are_logs: true, ..Self::default() };
        let (mut seen, mut finals) = (FxHashSet::default(), FxHashMap::<_, FinalLog>::default());
        let [append, poll] = ["append", "poll"].map(|name| history.symbols.get(name));
        for done in operations(history) {
            if Some(done.invoke.f) == append {
                logs.enqueue(history, &done, doubts);
            }
            let Some(answer) = done.answer().filter(|_| Some(done.invoke.f) == poll) else {
                continue;
            };
            let Some(entries) = log_entries(history, answer) else {
                doubts.misfit(
                    history,
                    done.last_index(),
                    "a list of ascending offsets with values",
                );
                continue;
            };
            let (log, last) =
                (logs.names.number(done.key()), finals.entry(done.key()).or_default());
            let is_final = done.op.invoke_index() >= final_from;
            let from = Item::of(history, done.invoke.value).int();
            last.end = from.filter(|from| entries.is_empty() && *from <= last.read_until);
            if is_final && from.is_some_and(|from| from <= last.read_until) {
                match entries.last() {
                    Some((at, _)) => last.read_until = at.saturating_add(1).max(last.read_until),
                    None => logs.queue(&done).emptied = Some(done.op),
                }
            }
            for (place, item) in entries {
                let value = logs.values.number(log as u32, item);
                last.entries.extend(is_final.then_some((place, value)));
                if seen.insert((value, place)) {
                    logs.takes.push(Take { value, op: done.op, place });
                }
            }
        }
        for FinalLog { entries, end, .. } in finals.into_values() {
            // A run reads every node, and another check compares them.
            let end = end.filter(|_| final_from == 0).unwrap_or(i64::MAX);
            logs.surviving.extend(entries.range(..end).map(|(_, value)| value));
        }
        logs.sorted()
    }

    fn sorted(mut self) -> Self {
        self.puts.sort_nearly_sorted_by_key(|put| put.value);
        self.takes.sort_nearly_sorted_by_key(|take| take.value);
        self
    }

    fn enqueue(&mut self, history: &'h History, done: &Done<'_>, doubts: &mut Doubts) {
        if done.argument() == Value::Nil {
            return doubts.misfit(history, done.op.invoke_index(), "a value to enqueue");
        }
        let value = self.value(history, done, done.argument());
        self.puts.push(Put { value, op: done.op, outcome: done.outcome() });
    }

    fn dequeue(&mut self, history: &'h History, done: &Done<'_>) {
        match (done.outcome(), done.answer()) {
            (_, Some(Value::Nil)) => self.queue(done).emptied = Some(done.op),
            (_, Some(value)) => {
                let value = self.value(history, done, value);
                self.takes.push(Take { value, op: done.op, place: 0 });
            }
            (EventType::Fail, _) => {
                let error = done.complete.and_then(|event| event.error);
                let error = ClientError::parse(error.map_or("", |error| history.text(error)));
                if error.code == ErrorCode::Empty {
                    self.queue(done).emptied = Some(done.op);
                } else if error.may_have_received() {
                    self.queue(done).unacknowledged_takes += 1;
                }
            }
            _ => self.queue(done).unknown_takes += 1,
        }
    }

    fn drain(&mut self, history: &'h History, done: &Done<'_>, doubts: &mut Doubts) {
        let value = match done.complete {
            Some(event) if event.kind != EventType::Fail => event.value,
            _ => Value::Nil,
        };
        let items = Item::of(history, value).items();
        let listed = value == Value::Nil || items.is_some();
        if !listed {
            doubts.misfit(history, done.last_index(), "a list of the dequeued values");
        }
        let queue = self.names.number(done.key()) as u32;
        for (place, item) in (0..).zip(items.into_iter().flatten()) {
            let value = self.values.number(queue, item);
            self.takes.push(Take { value, op: done.op, place });
        }
        match done.outcome() {
            EventType::Ok if listed => self.queue(done).emptied = Some(done.op),
            EventType::Fail => {}
            _ => self.queue(done).unknown_drains += 1,
        }
    }

    fn value(&mut self, history: &'h History, done: &Done<'_>, value: Value) -> u32 {
        let queue = self.names.number(done.key()) as u32;
        self.values.number(queue, Item::of(history, value))
    }

    fn queue(&mut self, done: &Done<'_>) -> &mut Queue {
        self.queues.entry(done.key()).or_default()
    }

    /// How often a value is missing. A log that was read to its end has to hold it still.
    pub(super) fn missing(&self, life: &Life<'_>) -> usize {
        let emptied = self.queues.get(&life.queue).and_then(|it| it.emptied);
        let was_polled_before =
            |end: Operation| life.takes.iter().any(|it| ended(it.op) < end.invoke_index());
        let is_gone = self.are_logs
            && !self.surviving.contains(&(life.number as u32))
            && emptied.is_some_and(was_polled_before);
        if is_gone { life.acknowledged() } else { life.missing() }
    }

    /// How many values there are.
    pub(super) fn len(&self) -> usize {
        self.values.len()
    }

    /// How many values certainly came in, and how many were taken out.
    pub(super) fn counts(&self) -> (usize, usize) {
        let put = self.puts.iter().filter(|put| put.outcome == EventType::Ok).count();
        (put, self.takes.len())
    }

    /// What was done with each value.
    pub(super) fn lives(&self) -> impl Iterator<Item = Life<'_>> {
        let (mut puts, mut takes) = (&self.puts[..], &self.takes[..]);
        (0..self.len()).map(move |number| {
            let put = puts.iter().take_while(|put| put.value as usize == number).count();
            let take = takes.iter().take_while(|take| take.value as usize == number).count();
            let life = Life {
                number,
                queue: self.names.thing(self.values.name(number).0 as usize),
                puts: &puts[..put],
                takes: &takes[..take],
            };
            (puts, takes) = (&puts[put..], &takes[take..]);
            life
        })
    }

    /// The value for a reader.
    pub(super) fn show(&self, life: &Life<'_>) -> String {
        show(self.values.name(life.number).1)
    }

    /// Complains of values that nobody put in, and of those that were taken too often.
    pub(super) fn complain(&self, history: &History, complaints: &mut Complaints<'_>) {
        self.complain_of_unexpected(history, complaints);
        self.complain_of_duplicates(history, complaints);
    }

    pub(super) fn complain_of_unexpected(
        &self,
        history: &History,
        complaints: &mut Complaints<'_>,
    ) {
        let [put_name, was_put, was_taken] = self.verbs();
        for life in self.lives() {
            let Some(first) = life.takes.iter().map(|take| ended(take.op)).min() else { continue };
            let why = match life.puts.iter().find(|put| put.outcome != EventType::Fail) {
                None if life.puts.is_empty() => format!(", but never {was_put}"),
                None => format!(", although its {put_name} failed"),
                Some(put) if first < put.op.invoke_index() => format!(" before it was {was_put}"),
                Some(_) => continue,
            };
            complaints.add("unexpected", key(history, life.queue), life.shown(), || {
                format!("{} was {was_taken}{why}", self.show(&life))
            });
        }
    }

    pub(super) fn complain_of_duplicates(
        &self,
        history: &History,
        complaints: &mut Complaints<'_>,
    ) {
        let [_, was_put, was_taken] = self.verbs();
        for life in self.lives().filter(|life| life.takes.len() > 1) {
            let attempted = life.attempted();
            for times in attempted.max(1) + 1..=life.takes.len() {
                complaints.add("duplicated", key(history, life.queue), life.shown(), || {
                    format!(
                        "{} was {was_taken} more often than it was {was_put}: {times} times \
                         versus {attempted}",
                        self.show(&life)
                    )
                });
            }
        }
    }

    fn verbs(&self) -> [&'static str; 3] {
        match self.are_logs {
            true => ["append", "appended", "found in the log"],
            false => ["enqueue", "enqueued", "dequeued"],
        }
    }

    /// How many of the values that were taken had come in by an enqueue of unknown result.
    pub(super) fn recovered(&self) -> usize {
        let seen = |life: &Life<'_>| life.takes.len().min(life.attempted());
        self.lives().map(|life| seen(&life).saturating_sub(life.acknowledged())).sum()
    }
}

/// The offsets and the values that a poll has returned.
fn log_entries(history: &History, answer: Value) -> Option<Vec<(i64, Item<'_>)>> {
    if answer == Value::Nil {
        return Some(Vec::new());
    }
    let entries = Item::of(history, answer).items()?.map(|entry| {
        let mut parts = entry.items()?;
        Some((parts.next()?.int()?, parts.next()?))
    });
    entries.collect::<Option<Vec<_>>>().filter(|all| all.is_sorted_by(|one, next| one.0 < next.0))
}

/// The index of the event that ends an operation; that of one that never ends is beyond all.
pub(super) fn ended(op: Operation) -> usize {
    op.complete_index().unwrap_or(usize::MAX)
}

/// The queue's name for the evidence.
pub(super) fn key(history: &History, queue: Option<Symbol>) -> Option<String> {
    queue.map(|queue| history.text(queue).to_owned())
}
