//! Operations that a file says in one piece, as an invocation and a completion each.
//!
//! ```text
//!   with a start and an end        {"process":0,"f":"write","value":1,"start":10,"end":20}
//!                                  {"ClientId":0,"Input":{...},"Call":10,"Output":{...},"Return":20}
//!   completions only               {:process 0, :type :ok, :f :txn, :value [[:append :x 1]]}
//! ```
//!
//! Intervals are closed, as Porcupine's are: what ends when another begins is concurrent with it,
//! since clocks are coarse. Only a client's own operations follow on each other, and where two
//! clients do so at the same time, no order of events says just that, and one of the two orders is
//! given up: the later operation gets a process of its own. So does one that begins before the
//! client's last one ended. A client that lost track of an operation goes on as another process.
//! The history remembers the client of each such process.
//!
//! An operation of which only the completion is known began at some time since the completion
//! before it of its process: nothing else is claimed of it.

use super::draft::{At, Draft, Extra, NEVER_NS};
use super::rules::Rules;
use crate::history::edn::{Fallible, Fault, Place};
use crate::history::{Event, EventType, NilAnswer, Process, Shape, Symbol};
use crate::nearly_sorted::NearlySorted;
use rustc_hash::{FxHashMap, FxHashSet};
use std::collections::VecDeque;

/// A time in 10^-9 of whatever unit the file has.
pub(super) type Moment = i128;

pub(super) const UNIT: Moment = 1_000_000_000;

/// One operation, or an event that stands for itself.
#[derive(Debug)]
pub(super) struct Piece {
    pub(super) place: Place,
    pub(super) kind: EventType,
    /// Its client, if it has one.
    pub(super) process: Option<Process>,
    pub(super) f: Option<Symbol>,
    pub(super) key: Option<Symbol>,
    pub(super) node: Option<Symbol>,
    pub(super) error: Option<Symbol>,
    /// What was asked, as JSON text.
    pub(super) argument: Box<str>,
    /// What came back, as JSON text.
    pub(super) result: Box<str>,
    /// As in [`Extra::others`].
    pub(super) other_fields: Box<[(String, Option<String>)]>,
    /// What a nil result means, if the file says so.
    pub(super) nil: Option<NilAnswer>,
    /// Whether it is marked as a final read.
    pub(super) is_final: bool,
    /// When it began and ended; for completions only, the time of the completion.
    pub(super) start: Option<Moment>,
    pub(super) end: Option<Moment>,
}

/// Half of a piece.
#[derive(Clone, Copy, Debug)]
struct Half {
    piece: usize,
    process: Process,
    completes: bool,
    time_ns: Option<u64>,
}

/// The events of all pieces of a file, in order.
#[derive(Debug, Default)]
pub(super) struct Pieces {
    pieces: Vec<Piece>,
    halves: VecDeque<Half>,
}

impl Pieces {
    pub(super) fn push(&mut self, piece: Piece) {
        self.pieces.push(piece);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.pieces.is_empty()
    }

    /// The next event, once everything was pushed and put in order.
    pub(super) fn next_event(
        &mut self,
        draft: &mut Draft,
        rules: &mut Rules,
    ) -> Fallible<Option<Event>> {
        let Some(Half { piece, process, completes, time_ns }) = self.halves.pop_front() else {
            return Ok(None);
        };
        let piece = &mut self.pieces[piece];
        let place = piece.place;
        draft.begin(place);
        let text = if completes { &piece.result } else { &piece.argument };
        draft.value_text.clear();
        draft.value_text.push_str(text);
        draft.value = At { is: Shape::of(text), place };
        let kind = if completes { piece.kind } else { EventType::Invoke };
        draft.kind = Some(At { is: kind, place });
        draft.process = Some(At { is: process, place });
        draft.time_ns = time_ns.map(|is| At { is, place });
        (draft.f, draft.key, draft.node) = (piece.f, piece.key, piece.node);
        draft.error = piece.error.filter(|_| completes);
        (draft.nil, draft.is_final) = (piece.nil, piece.is_final);
        if !piece.other_fields.is_empty() {
            let others = std::mem::take(&mut piece.other_fields).into();
            draft.extra = Some(Box::new(Extra { others, ..Extra::default() }));
        }
        if let Some(client) = piece.process.filter(|client| *client != process) {
            rules.clients.insert(process, client);
        }
        rules.admit(draft).map(Some)
    }

    /// Puts operations in order that have a start and an end.
    pub(super) fn order_by_time(&mut self, rules: &mut Rules) -> Fallible<()> {
        let scale = Scale::of(&self.pieces)?;
        let mut times: Vec<(Moment, bool, usize)> = Vec::with_capacity(self.pieces.len() * 2);
        for (number, piece) in self.pieces.iter().enumerate() {
            let start = piece.start.unwrap_or_default();
            times.push((start, false, number));
            match piece.end {
                Some(end) if end < start => {
                    let problem = "expected an operation that ends after it began";
                    return Err(Fault::wrong(piece.place, problem));
                }
                Some(end) => times.push((end, true, number)),
                None => {}
            }
        }
        times.sort_nearly_sorted();
        let mut clients = Clients::default();
        for instant in times.chunk_by(|a, b| a.0 == b.0) {
            let time_ns = Some(scale.time_ns(instant[0].0));
            let (calls, returns) = instant.split_at(instant.partition_point(|half| !half.1));
            self.instant(calls, returns, time_ns, &mut clients, rules)?;
        }
        rules.overlapping = clients.overlapping;
        Ok(())
    }

    /// Everything that happened at one time: calls come before returns, except where a client
    /// returned from one operation and called the next.
    fn instant(
        &mut self,
        calls: &[(Moment, bool, usize)],
        returns: &[(Moment, bool, usize)],
        time_ns: Option<u64>,
        clients: &mut Clients,
        rules: &mut Rules,
    ) -> Fallible<()> {
        let mut follower: Option<Process> = None;
        let mut followers = Vec::new();
        for &(.., number) in calls {
            let Piece { process, place, kind, end, .. } = self.pieces[number];
            let too_many = || Fault::wrong(place, "expected fewer than 2^31 processes");
            let process = match process {
                Some(client) => Some(clients.process(client, rules).ok_or_else(too_many)?),
                None => None,
            };
            // Whoever follows on itself may do so more than once.
            let follows =
                followers.last().filter(|last: &&(Process, usize)| Some(last.0) == process);
            let open = || clients.open.get(&process?).copied();
            let busy = follows.map(|last| last.1).or_else(open);
            let ends_now = |open: usize| {
                let Piece { kind, end, .. } = self.pieces[open];
                end == Some(calls[0].0) && kind != EventType::Info
            };
            if let (Some(process), Some(open)) = (process, busy)
                && ends_now(open)
                && *follower.get_or_insert(process) == process
            {
                followers.push((process, number));
                continue;
            }
            let process = match process {
                Some(process) if busy.is_none() => {
                    clients.open.insert(process, number);
                    process
                }
                process => {
                    clients.overlapping += usize::from(process.is_some());
                    rules.names.fresh().ok_or_else(too_many)?
                }
            };
            clients.of.insert(number, process);
            if kind == EventType::Info || end.is_none() {
                clients.lose(self.pieces[number].process, process);
            }
            self.halves.push_back(Half { piece: number, process, completes: false, time_ns });
        }
        let mut returned = FxHashSet::default();
        for (process, number) in followers {
            if let Some(open) = clients.open.insert(process, number) {
                clients.of.remove(&open);
                returned.insert(open);
                self.halves.push_back(Half { piece: open, process, completes: true, time_ns });
            }
            clients.of.insert(number, process);
            let Piece { process: client, kind, end, .. } = self.pieces[number];
            if kind == EventType::Info || end.is_none() {
                clients.lose(client, process);
            }
            self.halves.push_back(Half { piece: number, process, completes: false, time_ns });
        }
        for &(.., number) in returns.iter().filter(|half| !returned.contains(&half.2)) {
            let Some(process) = clients.of.remove(&number) else { continue };
            if clients.open.get(&process) == Some(&number) {
                clients.open.remove(&process);
            }
            self.halves.push_back(Half { piece: number, process, completes: true, time_ns });
        }
        Ok(())
    }

    /// Puts completions in the order of the file, and before each an invocation as early as it can
    /// have been.
    pub(super) fn order_by_file(&mut self, rules: &mut Rules) -> Fallible<()> {
        let mut next: FxHashMap<Process, usize> = FxHashMap::default();
        let mut following = vec![None; self.pieces.len()];
        let mut processes = Vec::with_capacity(self.pieces.len());
        for (number, piece) in self.pieces.iter().enumerate() {
            let process = match piece.process {
                Some(process) => process,
                None => rules.names.fresh().ok_or_else(|| {
                    Fault::wrong(piece.place, "expected fewer than 2^31 processes")
                })?,
            };
            processes.push(process);
            let first = match next.insert(process, number) {
                _ if process == Process::NEMESIS => false,
                Some(before) => {
                    following[before] = Some(number);
                    false
                }
                None => true,
            };
            if first {
                let half = Half { piece: number, process, completes: false, time_ns: None };
                self.halves.push_back(half);
            }
        }
        for (number, piece) in self.pieces.iter().enumerate() {
            let process = processes[number];
            let time_ns = piece.end.and_then(|end| u64::try_from(end / UNIT).ok());
            self.halves.push_back(Half { piece: number, process, completes: true, time_ns });
            if let Some(piece) = following[number] {
                self.halves.push_back(Half { piece, process, completes: false, time_ns });
            }
        }
        rules.without_invocation = self.pieces.len();
        Ok(())
    }
}

/// What the clients are doing.
#[derive(Debug, Default)]
struct Clients {
    /// The open operation of each client of the file.
    open: FxHashMap<Process, usize>,
    /// The process of each open operation.
    of: FxHashMap<usize, Process>,
    /// What clients are called that lost track of an operation; nothing until they act again.
    later: FxHashMap<Process, Option<Process>>,
    overlapping: usize,
}

impl Clients {
    /// Who this client of the file is by now; nothing if there are too many processes.
    fn process(&mut self, client: Process, rules: &mut Rules) -> Option<Process> {
        let Some(later) = self.later.get_mut(&client) else { return Some(client) };
        if later.is_none() {
            *later = Some(rules.names.fresh()?);
        }
        *later
    }

    /// The client will never know what became of the operation that this process has open.
    fn lose(&mut self, client: Option<Process>, process: Process) {
        if let Some(client) = client {
            self.open.remove(&process);
            self.later.insert(client, None);
        }
    }
}

/// What a moment is in nanoseconds. Whole numbers are; with fractions they are seconds, counted
/// from the first.
#[derive(Clone, Copy, Debug)]
struct Scale {
    first: Moment,
    fractions: bool,
}

impl Scale {
    fn of(pieces: &[Piece]) -> Fallible<Self> {
        let moments = || pieces.iter().flat_map(|piece| [piece.start, piece.end]).flatten();
        let fractions = moments().any(|moment| moment % UNIT != 0);
        let first = if fractions { moments().min().unwrap_or_default() } else { 0 };
        let scale = Self { first, fractions };
        let fits = |moment: Moment| (0..=Moment::from(NEVER_NS)).contains(&scale.distance(moment));
        let bad = pieces.iter().find(|piece| {
            [piece.start, piece.end].into_iter().flatten().any(|moment| !fits(moment))
        });
        match bad {
            Some(piece) => {
                let problem =
                    "expected a start and an end in nanoseconds, or in seconds with fractions";
                Err(Fault::wrong(piece.place, problem))
            }
            None => Ok(scale),
        }
    }

    fn distance(self, moment: Moment) -> Moment {
        (moment - self.first) / if self.fractions { 1 } else { UNIT }
    }

    fn time_ns(self, moment: Moment) -> u64 {
        u64::try_from(self.distance(moment)).unwrap_or(NEVER_NS)
    }
}

/// The moment that a number says: up to nine digits of its fraction count.
pub(super) fn moment(text: &str) -> Option<Moment> {
    let digits = text.strip_prefix('-').unwrap_or(text);
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, "0"));
    let plain = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    if !plain(whole) || !plain(fraction) || whole.len() > 20 {
        return None;
    }
    let fraction = &fraction[..fraction.len().min(9)];
    let scale = 10i128.pow(9 - fraction.len() as u32);
    let moment = whole.parse::<i128>().ok()? * UNIT + fraction.parse::<i128>().ok()? * scale;
    Some(if digits.len() < text.len() { -moment } else { moment })
}
