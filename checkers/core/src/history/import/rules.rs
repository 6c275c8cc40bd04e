//! The rules that turn what an event of others says into a row: the same as for our own lines, and
//! one way to understand what is left out.
//!
//! | left out | understood as |
//! |---|---|
//! | `time`, or Jepsen's -1 | one nanosecond later than the event before |
//! | `index` | the position; one that is given must rise, gaps are fine (a filtered history) |
//! | `process`, in all events | new clients; a completion is of the one open operation of its f |
//! | `f`, where the value is a list of operations | `txn` |
//! | the end of an operation: the greatest time there is | nobody knows whether it happened |
//!
//! A drain may log the dequeues that it is made of under its own process. They get a process of
//! their own, and the drain has no values then: they were dequeued.
//!
//! A time that is earlier than one before it is raised, up to [`DISORDER_NS_MAX`]: Jepsen's clients
//! read the clock and only then stand in line for the history, so that real files have such pairs,
//! a millisecond apart or as long as a pause of the virtual machine. Further back is an error: two
//! runs in one file.

use super::draft::{At, Draft, NEVER_NS};
use super::names::Names;
use super::{Fallible, ImportOptions, Remark};
use crate::history::assumptions::Assumptions;
use crate::history::edn::{Fault, Place};
use crate::history::fields::FieldPolicy;
use crate::history::jsonl::known::Known;
use crate::history::paired;
use crate::history::pairing::Misfit;
use crate::history::quote::quote;
use crate::history::{Event, EventType, NOTHING, Process, Shape, Symbol, Symbols, Value};
use rustc_hash::FxHashMap;

/// The most by which a time may be earlier than one before it, in nanoseconds.
const DISORDER_NS_MAX: u64 = 10_000_000_000;

/// What the events so far demand of the next.
#[derive(Debug)]
pub(super) struct Rules {
    pub(super) symbols: Symbols,
    pub(super) names: Names,
    options: ImportOptions,
    pub(super) fields: FieldPolicy,
    pub(super) assumptions: Assumptions,
    pub(super) processes: paired::Reader,
    /// Events so far.
    count: usize,
    /// Where the last one stands.
    line: usize,
    time_ns: u64,
    index: Option<u64>,
    naming: Option<Naming>,
    untimed: usize,
    raised: usize,
    raised_most_ns: u64,
    without_f: usize,
    final_from: Option<u32>,
    never_returned: usize,
    /// Operations that began before the last one of their client had ended.
    pub(super) overlapping: usize,
    /// Operations of which only the completion is known.
    pub(super) without_invocation: usize,
    /// The recorded client of each process that was made to pair its events.
    pub(super) clients: FxHashMap<Process, Process>,
    /// The processes of the dequeues that drains logged, by the process of the drain.
    drains: FxHashMap<Process, Process>,
}

impl Rules {
    pub(super) fn new(options: ImportOptions) -> Self {
        Self {
            symbols: Symbols::default(),
            names: Names::default(),
            options,
            fields: FieldPolicy::default(),
            assumptions: Assumptions::default(),
            processes: paired::Reader::default(),
            count: 0,
            line: 0,
            time_ns: 0,
            index: None,
            naming: None,
            untimed: 0,
            raised: 0,
            raised_most_ns: 0,
            without_f: 0,
            final_from: None,
            never_returned: 0,
            overlapping: 0,
            without_invocation: 0,
            clients: FxHashMap::default(),
            drains: FxHashMap::default(),
        }
    }

    pub(super) fn count(&self) -> usize {
        self.count
    }

    /// The first event that is marked as part of a final read.
    pub(super) fn final_from(&self) -> Option<u32> {
        self.final_from
    }

    pub(super) fn line(&self) -> usize {
        self.line
    }

    pub(super) fn remarks(&self) -> Vec<Remark> {
        let mut remarks = Vec::new();
        // An invocation that the file does not have has no time either.
        if let events @ 1.. = self.untimed.saturating_sub(self.without_invocation) {
            remarks.push(Remark::Untimed { events });
        }
        if self.raised > 0 {
            let (events, most_ns) = (self.raised, self.raised_most_ns);
            remarks.push(Remark::TimeRaised { events, most_ns });
        }
        if matches!(self.naming, Some(Naming::Ours(_))) {
            remarks.push(Remark::NoProcess);
        }
        if self.without_f > 0 {
            // Both halves of an operation come from one event where there are no invocations.
            let halves = if self.without_invocation > 0 { 2 } else { 1 };
            remarks.push(Remark::NoFunction { events: self.without_f / halves });
        }
        if !self.names.said().is_empty() {
            remarks.push(Remark::Names { processes: self.names.said().to_owned() });
        }
        if self.never_returned > 0 {
            remarks.push(Remark::NeverReturned { events: self.never_returned });
        }
        if self.overlapping > 0 {
            remarks.push(Remark::Overlapping { operations: self.overlapping });
        }
        if self.without_invocation > 0 {
            remarks.push(Remark::NoInvocation);
        }
        remarks
    }

    /// The event of this draft, if it can follow on those before.
    pub(super) fn admit(&mut self, draft: &Draft) -> Fallible<Event> {
        let Some(At { is: kind, place }) = draft.kind else {
            return Err(Fault::wrong(draft.place, "expected an event with a type, found none"));
        };
        self.follow(draft)?;
        let time_ns = self.time(draft)?;
        let f = self.function(draft, kind)?;
        let process = self.process(draft, kind, f)?;
        let (mut key, value) = self.key_and_value(draft, kind, process)?;
        if let Some(outer) = key.filter(|_| self.options.independent || draft.is_independent) {
            key = Some(self.assumptions.nest_key(outer, draft.key, &mut self.symbols));
        }
        let Draft { node, error, .. } = *draft;
        let mut event = Event { time_ns, value, process, f, key, node, error, kind };
        if time_ns == NEVER_NS && kind != EventType::Invoke {
            (event.time_ns, event.kind, event.value) = (self.time_ns, EventType::Info, Value::Nil);
            self.never_returned += 1;
        }
        if let Err(misfit) = self.processes.step(&event, self.count) {
            self.of_drain(&mut event, misfit)
                .map_err(|misfit| self.misfit(misfit, &event, place))?;
        } else if !self.drains.is_empty() && kind == EventType::Ok {
            self.end_of_drain(&mut event);
        }
        if process != Process::NEMESIS {
            let Self { assumptions, fields, symbols, count, .. } = self;
            for field in draft.other_fields() {
                assumptions.note_other_field((*count, &event), field, fields, symbols);
            }
        }
        self.time_ns = event.time_ns;
        if draft.is_final && self.final_from.is_none() {
            self.final_from = u32::try_from(self.count).ok();
        }
        self.count += 1;
        self.line = draft.place.line;
        Ok(event)
    }

    /// Appends the events of lines that were read ahead, up to one that needs a closer look; gives
    /// how many these are.
    pub(super) fn admit_known(&mut self, lines: &mut Known<'_>, events: &mut Vec<Event>) -> usize {
        let rises = match (self.index, lines.index) {
            (Some(before), Some(index)) => before < index,
            _ => true,
        };
        if !rises || !self.drains.is_empty() || matches!(self.naming, Some(Naming::Ours(_))) {
            return 0;
        }
        let first = self.count;
        events.reserve(lines.len());
        for at in 0..lines.len() {
            let mut event = lines.event(at, &mut self.symbols);
            let back_ns = match lines.timed {
                true => self.time_ns.saturating_sub(event.time_ns),
                false => 0,
            };
            if let Some(number) = event.process.number() {
                let Some(process) = self.names.number(number) else { break };
                event.process = process;
                self.naming.get_or_insert(Naming::Theirs);
            }
            if !lines.timed {
                event.time_ns = if self.count == 0 { 0 } else { self.time_ns.saturating_add(1) };
            } else if back_ns > 0 {
                event.time_ns = self.time_ns;
            }
            if back_ns > DISORDER_NS_MAX || self.processes.step(&event, self.count).is_err() {
                break;
            }
            self.untimed += usize::from(!lines.timed);
            if back_ns > 0 {
                self.note_raised_time(back_ns);
            }
            self.time_ns = event.time_ns;
            self.count += 1;
            events.push(event);
        }
        let taken = self.count - first;
        if let (Some(index), 1..) = (lines.index, taken) {
            self.index = Some(index + taken as u64 - 1);
            self.assumptions.has_indices = true;
        }
        taken
    }

    fn misfit(&self, misfit: Misfit, event: &Event, place: Place) -> Box<Fault> {
        let found = match misfit {
            Misfit::OtherFunction => quote(self.symbols.text(event.f)),
            _ => event.kind.as_str().to_owned(),
        };
        let expected = self.processes.expectation(misfit, event.process, &self.symbols);
        Fault::wrong(place, format!("{expected}, found {found} of process {}", event.process))
    }

    /// What is wrong with a completion that nothing was before.
    pub(super) fn nothing_open(&self, draft: &Draft) -> Box<Fault> {
        let place = draft.kind.map_or(draft.place, |kind| kind.place);
        let kind = draft.kind.map_or("a completion", |kind| kind.is.as_str());
        let process = draft.process.map_or(String::new(), |at| format!(" of process {}", at.is));
        Fault::wrong(place, format!("{}, found {kind}{process}", Misfit::NothingOpen))
    }

    /// A dequeue that does not fit into its process may be part of a drain.
    fn of_drain(&mut self, event: &mut Event, misfit: Misfit) -> Result<(), Misfit> {
        let drain = event.process;
        let draining = self.symbols.get("drain").is_some_and(|f| self.processes.is_in(drain, f));
        if !draining || self.symbols.text(event.f) != "dequeue" {
            return Err(misfit);
        }
        let known = self.drains.get(&drain).copied();
        event.process = match known.filter(|&process| !self.processes.is_gone(process)) {
            Some(process) => process,
            None => self.names.aside().ok_or(misfit)?,
        };
        self.processes.step(event, self.count)?;
        self.drains.insert(drain, event.process);
        Ok(())
    }

    /// A drain that logged its dequeues has taken nothing besides.
    fn end_of_drain(&mut self, event: &mut Event) {
        if self.symbols.text(event.f) == "drain" && self.drains.remove(&event.process).is_some() {
            event.value = Value::Interned(self.symbols.intern("[]"));
        }
    }

    fn follow(&mut self, draft: &Draft) -> Fallible<()> {
        let Some(At { is: index, place }) = draft.index else { return Ok(()) };
        if let Some(before) = self.index.filter(|&before| before >= index) {
            let problem = format!("expected an index above {before}, found {index}");
            return Err(Fault::wrong(place, problem));
        }
        self.index = Some(index);
        self.assumptions.has_indices = true;
        Ok(())
    }

    fn time(&mut self, draft: &Draft) -> Fallible<u64> {
        let Some(At { is: time_ns, place }) = draft.time_ns else {
            self.untimed += 1;
            return Ok(if self.count == 0 { 0 } else { self.time_ns.saturating_add(1) });
        };
        if time_ns >= NEVER_NS {
            return match draft.kind {
                Some(At { is: EventType::Invoke, .. }) | None => {
                    let problem = format!(
                        "expected a time below {NEVER_NS}, which is reserved for operations that \
                         never returned"
                    );
                    Err(Fault::wrong(place, problem))
                }
                Some(_) => Ok(NEVER_NS),
            };
        }
        let Some(back_ns) = self.time_ns.checked_sub(time_ns).filter(|&back_ns| back_ns > 0) else {
            return Ok(time_ns);
        };
        if back_ns > DISORDER_NS_MAX && !self.fields.is_sorted_later {
            let (seconds, least) = (DISORDER_NS_MAX / 1_000_000_000, self.time_ns);
            let problem = format!(
                "expected a time at most {seconds} s before {least}, the latest so far, \
                 found {time_ns}; if the times order the events, pass --event-order time"
            );
            return Err(Fault::wrong(place, problem));
        }
        self.note_raised_time(back_ns);
        Ok(self.time_ns)
    }

    fn note_raised_time(&mut self, back_ns: u64) {
        self.raised += 1;
        self.raised_most_ns = self.raised_most_ns.max(back_ns);
        if self.fields.is_accounted_later {
            self.assumptions.raised_times.push((self.count, self.time_ns - back_ns));
        }
    }

    fn function(&mut self, draft: &Draft, kind: EventType) -> Fallible<Symbol> {
        if let Some(f) = draft.f {
            return Ok(f);
        }
        let transaction = match draft.value.is {
            Shape::Text => draft.value_text.starts_with('['),
            shape => shape == NOTHING && kind != EventType::Invoke,
        };
        if !transaction {
            let problem =
                "expected an event with an f or a transaction as its value, found neither";
            return Err(Fault::wrong(draft.place, problem));
        }
        self.without_f += 1;
        Ok(self.symbols.intern("txn"))
    }

    fn process(&mut self, draft: &Draft, kind: EventType, f: Symbol) -> Fallible<Process> {
        match (draft.process, &mut self.naming) {
            (Some(At { is: Process::NEMESIS, .. }), _) => Ok(Process::NEMESIS),
            (Some(At { is: process, .. }), naming @ (None | Some(Naming::Theirs))) => {
                *naming = Some(Naming::Theirs);
                Ok(process)
            }
            (Some(At { is: process, place }), Some(Naming::Ours(_))) => {
                let problem =
                    format!("expected no process, as in the preceding events, found {process}");
                Err(Fault::wrong(place, problem))
            }
            (None, Some(Naming::Theirs)) => {
                let problem = "expected a process, as in the preceding events, found none";
                Err(Fault::wrong(draft.place, problem))
            }
            (None, naming) => {
                let naming = naming.get_or_insert_with(|| Naming::Ours(Clients::default()));
                let Naming::Ours(clients) = naming else {
                    unreachable!("processes that have names were dealt with above")
                };
                clients.process(kind, f).map_err(|problem| Fault::wrong(draft.place, problem))
            }
        }
    }

    fn key_and_value(
        &mut self,
        draft: &Draft,
        kind: EventType,
        process: Process,
    ) -> Fallible<(Option<Symbol>, Value)> {
        let text = draft.value_text.as_str();
        if !(self.options.independent || draft.is_independent) || process == Process::NEMESIS {
            let value = self.symbols.value(draft.value.is, text);
            return Ok((draft.key, value));
        }
        match draft.value.is {
            Shape::Small(Value::Pair(key, value)) => {
                Ok((Some(self.symbols.intern_int(key.into())), Value::Int(value.into())))
            }
            // What is not known of an operation is not known of its value either.
            NOTHING if kind != EventType::Invoke => Ok((draft.key, Value::Nil)),
            Shape::Text if let Some((key, value)) = halves(text) => {
                let key = self.symbols.intern(key);
                Ok((Some(key), self.symbols.value(Shape::of(value), value)))
            }
            shape => {
                let found = match shape {
                    Shape::Small(value) => self.symbols.datum(value).to_string(),
                    Shape::Text => quote(text),
                };
                let problem = format!("expected a pair of a key and a value, found {found}");
                Err(Fault::wrong(draft.value.place, problem))
            }
        }
    }
}

impl Symbols {
    /// The value of this shape, whose JSON text this is if the shape is too large for a row.
    fn value(&mut self, shape: Shape, text: &str) -> Value {
        match shape {
            Shape::Small(value) => value,
            Shape::Text => Value::Interned(self.intern(text)),
        }
    }
}

/// The two elements of an array of two in canonical JSON text.
fn halves(array: &str) -> Option<(&str, &str)> {
    let inside = array.strip_prefix('[')?.strip_suffix(']')?;
    let (mut depth, mut quoted, mut escaped) = (0usize, false, false);
    let (mut comma, mut commas) = (None, 0usize);
    for (at, byte) in inside.bytes().enumerate() {
        match byte {
            _ if escaped => escaped = false,
            b'\\' => escaped = true,
            b'"' => quoted = !quoted,
            _ if quoted => {}
            b'[' | b'{' => depth += 1,
            b']' | b'}' => depth -= 1,
            b',' if depth == 0 => (comma, commas) = (Some(at), commas + 1),
            _ => {}
        }
    }
    comma.filter(|_| commas == 1).map(|at| (&inside[..at], &inside[at + 1..]))
}

/// Who names the processes.
#[derive(Debug)]
enum Naming {
    Theirs,
    Ours(Clients),
}

/// Clients for a file that names none.
#[derive(Debug, Default)]
struct Clients {
    free: Vec<u32>,
    made: u32,
    open: FxHashMap<Symbol, Vec<u32>>,
}

impl Clients {
    fn process(&mut self, kind: EventType, f: Symbol) -> Result<Process, &'static str> {
        let open = self.open.entry(f).or_default();
        if kind == EventType::Invoke {
            let client = self.free.pop().unwrap_or(self.made);
            self.made = self.made.max(client + 1);
            open.push(client);
            return Ok(Process::client(client));
        }
        let &[client] = open.as_slice() else {
            return Err(if open.is_empty() {
                "expected an invoke, since no operation with this f is open"
            } else {
                "expected a process, since several operations with this f are open"
            });
        };
        open.clear();
        if kind != EventType::Info {
            self.free.push(client);
        }
        Ok(Process::client(client))
    }
}

#[cfg(test)]
mod tests {
    use super::halves;

    #[test]
    fn an_array_of_two_has_halves() {
        assert_eq!(halves(r#"["a,]\"",[1,2]]"#), Some((r#""a,]\"""#, "[1,2]")));
        assert_eq!(halves(r#"[{"a":[1,2]},null]"#), Some((r#"{"a":[1,2]}"#, "null")));
        for other in ["[1,2,3]", "[1]", "[]", "{\"a\":1}", "7"] {
            assert_eq!(halves(other), None, "{other}");
        }
    }
}
