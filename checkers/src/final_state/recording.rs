//! From events to the writes and final reads of each key.

use super::model::{Contents, DataModel, Effect, Write};
use super::{FAILURES_MAX, FinalState, Key, NodeState, Observation, Replica};
use crate::progress::has_write_step;
use checkers_core::history::notes::Phase;
use checkers_core::history::{Datum, Event, EventType, History, Process};
use checkers_core::ranges::RangeRequest;
use serde_json::Value as Json;

/// An operation that has completed.
struct Completed<'a> {
    history: &'a History,
    invoke_index: usize,
    invoke: &'a Event,
    complete_index: usize,
    complete: &'a Event,
    node: usize,
}

impl Completed<'_> {
    fn is_ok(&self) -> bool {
        self.complete.kind == EventType::Ok
    }

    fn argument(&self) -> Datum {
        self.history.datum(self.invoke.value)
    }

    fn result(&self) -> Datum {
        self.history.datum(self.complete.value)
    }

    fn write(&self, effect: Effect) -> Write {
        let ok_index = self.is_ok().then_some(self.complete_index);
        Write { effect, invoke_index: self.invoke_index, ok_index, node: self.node }
    }
}

impl FinalState {
    /// Takes in the events that were added to the history since the last call.
    pub fn update(&mut self, history: &History) {
        let events = history.events();
        for (index, event) in events.iter().enumerate().skip(self.cursor) {
            if event.process == Process::NEMESIS {
                self.record_note(history, index, event);
            } else if event.kind == EventType::Invoke {
                self.open.insert(event.process, index);
                if self.is_final(index) {
                    self.first_read_ns.get_or_insert(event.time_ns);
                }
            } else if let Some(invoke_index) = self.open.remove(&event.process) {
                let invoke = &events[invoke_index];
                let node = self.node_number(history, invoke);
                let (complete_index, complete) = (index, event);
                let op =
                    Completed { history, invoke_index, invoke, complete_index, complete, node };
                self.record_operation(&op);
            }
        }
        self.cursor = events.len();
    }

    fn is_final(&self, invoke_index: usize) -> bool {
        self.final_from.is_some_and(|from| invoke_index >= from)
    }

    fn record_note(&mut self, history: &History, index: usize, event: &Event) {
        let model = history.model();
        self.has_had_faults = model.first_fault().is_some_and(|at| at.index <= index);
        if let Some(phase @ (Phase::Settle | Phase::FinalReads)) = model.phase_at(index) {
            self.final_from.get_or_insert(index);
            if phase == Phase::FinalReads {
                self.final_phase_ns.get_or_insert(event.time_ns);
            }
        }
    }

    fn node_number(&mut self, history: &History, event: &Event) -> usize {
        *self.node_numbers.entry(event.node).or_insert_with(|| {
            let name = event.node.map_or("an unnamed node", |node| history.text(node));
            self.nodes.iter().position(|node| node.name == name).unwrap_or_else(|| {
                self.nodes.push(NodeState { name: name.to_owned(), ..NodeState::default() });
                self.nodes.len() - 1
            })
        })
    }

    fn record_operation(&mut self, op: &Completed<'_>) {
        let model = self.requirements.model;
        if model == DataModel::Transactions {
            return self.record_transaction(op);
        }
        if model == DataModel::Register
            && op.complete.kind != EventType::Fail
            && let Some(request) = RangeRequest::of_event(op.history, op.invoke)
        {
            for (key, value) in request.changes() {
                let write = op.write(value.map_or(Effect::Delete, Effect::Set));
                self.keys.entry(Some(key)).or_default().writes.all.push(write);
            }
            return;
        }
        let Ok(key) = op.invoke.key.map(|key| op.history.text(key).parse()).transpose() else {
            return;
        };
        let f = op.history.text(op.invoke.f);
        if matches!(f, "read" | "learn" | "poll" | "dequeue") {
            self.record_node(op);
            return self.record_read(op, key);
        }
        if op.complete.kind != EventType::Fail
            && let Some(effect) = effect(model, f, op)
        {
            self.keys.entry(key).or_default().writes.all.push(op.write(effect));
        }
    }

    fn record_transaction(&mut self, op: &Completed<'_>) {
        let is_read_only = !has_write_step(op.history, op.invoke.value);
        if is_read_only {
            self.record_node(op);
        }
        let is_final_read = is_read_only && self.is_final(op.invoke_index);
        if !is_final_read && (is_read_only || op.complete.kind == EventType::Fail) {
            return;
        }
        let steps = if is_final_read && op.is_ok() { op.result() } else { op.argument() };
        let Datum::Json(steps) = steps else { return };
        for step in steps.as_array().into_iter().flatten() {
            let Some(key) = step[1].as_i64().map(Some) else { continue };
            let effect = match (step[0].as_str(), step[2].as_i64()) {
                (Some("append"), Some(element)) => Effect::Insert(element),
                (Some("w"), Some(value)) => Effect::Set(value),
                _ if is_final_read => {
                    let found = || Contents::of_json(DataModel::Transactions, &step[2]);
                    self.observe(op, key, op.is_ok().then(found));
                    continue;
                }
                _ => continue,
            };
            self.keys.entry(key).or_default().writes.all.push(op.write(effect));
        }
    }

    /// Notes what a read says about whether its node serves reads.
    fn record_node(&mut self, op: &Completed<'_>) {
        let is_final = self.is_final(op.invoke_index);
        let is_late = is_final && self.overdue_ns().is_some_and(|ns| op.invoke.time_ns >= ns);
        let node = &mut self.nodes[op.node];
        let now_ns = op.complete.time_ns;
        if !is_final {
            // Runs of earlier releases have no baseline.
            node.has_served_at_start |= op.is_ok() && !self.has_had_faults && !self.has_baseline;
        } else if !op.is_ok() {
            let waited_ms = now_ns.saturating_sub(op.invoke.time_ns) / 1_000_000;
            node.times_out = waited_ms >= self.requirements.timeout_ms;
            node.last_error = op.complete.error;
            let read = (op.invoke_index, op.invoke.time_ns);
            node.failed_reads.get_or_insert([read; 2])[1] = read;
        } else if !std::mem::replace(&mut node.has_answered, true) {
            // A node that rejoins after the deadline needs time to catch up.
            if is_late && node.failed_reads.is_some() && self.requirements.rejoin_ms > 0 {
                self.last_arrival_ns = Some(now_ns);
            }
            // It was still starting: what it refused until now says nothing about the keys.
            let replicas = self.keys.values_mut().filter_map(|key| key.replicas.get_mut(op.node));
            replicas.for_each(|replica| replica.failures = 0);
        }
    }

    fn record_read(&mut self, op: &Completed<'_>, key: Key) {
        let (model, is_final) = (self.requirements.model, self.is_final(op.invoke_index));
        if model == DataModel::Queue {
            let writes = &mut self.keys.entry(key).or_default().writes;
            match (op.complete.kind, op.result()) {
                (EventType::Ok, Datum::Int(value)) => _ = writes.dequeued.insert(value),
                (EventType::Ok, Datum::Nil) => writes.is_drained |= is_final,
                (EventType::Info, _) if !writes.is_drained => writes.unknown_dequeues += 1,
                _ => {}
            }
        }
        if model == DataModel::Bank && op.is_ok() && !self.has_begun_to_write(op) {
            let writes = &mut self.keys.entry(key).or_default().writes;
            writes.initial.get_or_insert_with(|| Contents::of(model, &op.result()));
        }
        if !is_final {
            return;
        }
        if model != DataModel::Log || !op.is_ok() {
            return self.observe(op, key, op.is_ok().then(|| Contents::of(model, &op.result())));
        }
        if let Some(entries) = self.continue_log(op, key) {
            self.observe(op, key, Some(Contents::elements(model, entries)));
        }
    }

    /// Whether any transfer was invoked before this read completed.
    fn has_begun_to_write(&self, op: &Completed<'_>) -> bool {
        let is_write = |index: &usize| op.history.events()[*index].f != op.invoke.f;
        self.written().next().is_some() || self.open.values().any(is_write)
    }

    /// Adds a poll to the entries that were read from one node; returns all of them at the end.
    fn continue_log(&mut self, op: &Completed<'_>, key: Key) -> Option<Vec<i64>> {
        let Datum::Int(from) = op.argument() else { return None };
        let partial = &mut self.replica(key, op.node).partial;
        let (mut entries, mut next) = match partial.take() {
            _ if from == 0 => (Vec::new(), 0),
            earlier => earlier.filter(|(_, next)| *next == from)?,
        };
        let result = op.result().to_json();
        let polled = result.as_array().map_or(&[][..], Vec::as_slice);
        if polled.is_empty() {
            return Some(entries);
        }
        for entry in polled {
            next = entry[0].as_i64()?.saturating_add(1);
            entries.push(entry[1].as_i64()?);
        }
        *partial = Some((entries, next));
        None
    }

    /// Keeps what a final read found, or counts its failure.
    fn observe(&mut self, op: &Completed<'_>, key: Key, found: Option<Contents>) {
        if let Some(contents) = &found {
            self.note_arrivals(key, op.node, contents, op.complete.time_ns);
        }
        let replica = self.replica(key, op.node);
        if let Some(contents) = found {
            let (invoke_index, invoke_ns) = (op.invoke_index, op.invoke.time_ns);
            replica.last_read = Some(Observation { contents, invoke_index, invoke_ns });
            replica.failures = 0;
            return;
        }
        replica.failures = replica.failures.saturating_add(1);
        // A deposed primary answers with stale data until it learns that it should refuse.
        if replica.failures >= FAILURES_MAX {
            replica.last_read = None;
        }
    }

    fn replica(&mut self, key: Key, node: usize) -> &mut Replica {
        let replicas = &mut self.keys.entry(key).or_default().replicas;
        if replicas.len() <= node {
            replicas.resize_with(node + 1, Replica::default);
        }
        &mut replicas[node]
    }
}

/// What an operation writes, if it does.
fn effect(model: DataModel, f: &str, op: &Completed<'_>) -> Option<Effect> {
    use DataModel as M;
    Some(match (model, f, op.argument()) {
        (M::Register, "write", Datum::Int(value)) => Effect::Set(value),
        (M::Register, "cas", Datum::Pair(from, to)) => Effect::Swap { from, to },
        (M::GuardedRegister, "write", Datum::Pair(_, value)) => Effect::Set(value),
        (M::Decision, "propose", Datum::Int(proposed)) => match op.result() {
            Datum::Int(decided) if op.is_ok() => Effect::Set(decided),
            _ => Effect::Set(proposed),
        },
        (M::Set, "add" | "broadcast", Datum::Int(element))
        | (M::Log, "append", Datum::Int(element))
        | (M::Queue, "enqueue", Datum::Int(element)) => Effect::Insert(element),
        (M::Counter, "add", Datum::Int(amount)) => Effect::Add(amount),
        (M::Bank, "transfer", Datum::Json(transfer)) => {
            let field = |name| transfer.get(name).and_then(Json::as_i64);
            Effect::Transfer { from: field("from")?, to: field("to")?, amount: field("amount")? }
        }
        _ => return None,
    })
}
