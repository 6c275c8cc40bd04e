//! Sums a path up. Each clause states recorded facts, and none claims to be the cause.

use super::TracedRun;
use super::copies::{Copies, Crash, Journey};
use super::steps::{describe_loss, file_name};
use super::writes::MissedWrite;
use checkers_core::history::fault_action::FaultKind;
use checkers_core::value_path::trace::{Action, FileChange, Loss, TraceEvent};
use rustc_hash::{FxHashMap, FxHashSet};
use std::collections::{BTreeMap, BTreeSet};

/// A clause names so many files or nodes.
const NAMED_MAX: usize = 3;

pub(super) struct Summary {
    pub(super) sentence: String,
    /// Where and when the write was lost or missed.
    pub(super) node: Option<usize>,
    pub(super) moment_ns: u64,
}

struct Narrator<'a> {
    run: &'a TracedRun<'a>,
    missed: &'a MissedWrite<'a>,
    journey: &'a Journey<'a>,
    clauses: Vec<String>,
    /// The node and the time of the first clause that says how the write went missing.
    focus: Option<(usize, u64)>,
}

pub(super) fn summarize(
    run: &TracedRun<'_>,
    missed: &MissedWrite<'_>,
    journey: &Journey<'_>,
) -> Summary {
    let mut narrator = Narrator { run, missed, journey, clauses: Vec::new(), focus: None };
    if journey.events.is_empty() {
        narrator.clauses.push("The write was not seen in any file or packet".to_owned());
    } else {
        narrator.tell_acknowledgement();
        let unreached = narrator.tell_unreached_nodes();
        let remains = narrator.tell_fate();
        narrator.tell_read(remains, &unreached);
    }
    Summary {
        sentence: narrator.clauses.join("; "),
        node: narrator.focus.map(|it| it.0),
        moment_ns: narrator.focus.map_or(missed.confirmed_ns, |it| it.1),
    }
}

fn file_change(event: &TraceEvent) -> Option<&FileChange> {
    if let Action::File { change, .. } = &event.action { Some(change) } else { None }
}

/// `a`, `a and b`, `a, b, c and 2 more`.
fn list(mut items: Vec<String>, conjunction: &str) -> String {
    if items.len() > NAMED_MAX + 1 {
        let more = items.drain(NAMED_MAX..).count();
        items.push(format!("{more} more"));
    }
    let last = items.pop().unwrap_or_default();
    if items.is_empty() { last } else { format!("{} {conjunction} {last}", items.join(", ")) }
}

/// Rounded up, because sentences give upper bounds.
fn duration(ns: u64) -> String {
    match ns.div_ceil(1_000_000) {
        ms @ ..1000 => format!("{} ms", ms.max(1)),
        ms => format!("{:.1} s", ms.div_ceil(100) as f64 / 10.0),
    }
}

impl Narrator<'_> {
    fn names(&self, nodes: impl IntoIterator<Item = usize>, conjunction: &str) -> String {
        list(nodes.into_iter().map(|it| self.run.name(it).to_owned()).collect(), conjunction)
    }

    /// `synced in wal on n1 and n2, and unsynced in db on n1`.
    fn describe(&self, copies: &Copies<'_>) -> String {
        let mut groups = BTreeMap::<_, Vec<usize>>::new();
        copies.iter().for_each(|((node, _), it)| {
            groups.entry((!it.is_synced, it.path)).or_default().push(*node);
        });
        let parts = groups.into_iter().map(|((is_unsynced, path), nodes)| {
            let state = if is_unsynced { "unsynced" } else { "synced" };
            format!("{state} in {} on {}", file_name(path), self.names(nodes, "and"))
        });
        list(parts.collect(), "and")
    }

    fn tell_acknowledgement(&mut self) {
        let MissedWrite { confirmed_ns, is_acknowledged, writer, .. } = *self.missed;
        let subject = match (is_acknowledged, writer) {
            (true, Some(node)) => format!("Acknowledged by {}", self.run.name(node)),
            (true, None) => "Acknowledged".to_owned(),
            (false, _) => "Returned by a read".to_owned(),
        };
        let copies = self.journey.copies_at(confirmed_ns);
        let state = match self.journey.events.iter().find(|it| file_change(it).is_some()) {
            _ if !copies.is_empty() => format!(" when it was seen {}", self.describe(&copies)),
            Some(first) if first.time_ns <= confirmed_ns => String::new(),
            Some(_) => " before it was seen in any file".to_owned(),
            None => {
                let mut in_files =
                    self.run.trace.events.iter().filter(|it| file_change(it).is_some());
                String::from(match in_files.all(|it| it.markers.is_empty()) {
                    true => ", and like all values of this run not seen in any file",
                    false => ", but not seen in any file, though other values were",
                })
            }
        };
        // A disk that ignores syncs explains an unsynced copy.
        let fault = copies
            .iter()
            .filter(|it| !it.1.is_synced)
            .find_map(|((node, _), _)| self.disk_fault(*node));
        self.clauses.push(subject + &state + &fault.unwrap_or_default());
    }

    fn disk_fault(&self, node: usize) -> Option<String> {
        let fault = self.run.history.model().observed_faults().find(|fault| {
            let mut actions = fault.action.iter().filter(|it| it.kind == FaultKind::Disk);
            actions.any(|it| it.nodes.iter().any(|it| it == self.run.name(node)))
                && fault.began.time_ns <= self.missed.confirmed_ns
                && fault.ended.is_none_or(|it| it.time_ns >= self.missed.write.invoke_ns)
        })?;
        Some(format!(", during the fault {}", fault.name))
    }

    /// Of the nodes that store other values. If none does, of those that get some from their peers.
    fn tell_unreached_nodes(&mut self) -> BTreeSet<usize> {
        let count = self.run.nodes.len();
        let nodes_where = |is_wanted: &dyn Fn(&TraceEvent) -> bool| {
            let events =
                self.run.trace.events.iter().filter(|it| it.node < count && !it.markers.is_empty());
            BTreeSet::from_iter(events.filter(|it| is_wanted(it)).map(|it| it.node))
        };
        let mut nodes = nodes_where(&|it| file_change(it).is_some());
        if nodes.is_empty() {
            nodes =
                nodes_where(&|it| matches!(it.action, Action::Delivered { from } if from < count));
        }
        nodes.retain(|it| {
            self.journey.first_seen_on(*it).is_none() && Some(*it) != self.missed.writer
        });
        if nodes.iter().any(|it| Some(*it) != self.missed.reader) {
            let names = self.names(nodes.iter().copied(), "or");
            self.clauses
                .push(format!("it was not seen to reach {names}{}", self.undelivered(&nodes)));
        }
        nodes
    }

    fn undelivered(&self, receivers: &BTreeSet<usize>) -> String {
        let sent = self.journey.events.iter().find_map(|it| match it.action {
            Action::Sent { to } if receivers.contains(&to) => {
                Some([it.node, to].map(|it| self.run.name(it)))
            }
            _ => None,
        });
        sent.map(|[from, to]| format!(" (the packet from {from} to {to} was not delivered)"))
            .unwrap_or_default()
    }

    fn tell_crash(&mut self, crash: &Crash, since_ns: u64) {
        let delay =
            crash.time_ns.checked_sub(since_ns).map(|it| format!(" within {}", duration(it)));
        self.clauses.push(format!(
            "{} {}{}",
            self.run.name(crash.node),
            crash.verb,
            delay.unwrap_or_default()
        ));
    }

    /// What became of it on the node that had it longest. Says whether that node may still have it.
    fn tell_fate(&mut self) -> bool {
        let journey = self.journey;
        let MissedWrite { confirmed_ns, until_ns, reader, .. } = *self.missed;
        let left = journey.copies_at(until_ns);
        let in_files =
            || journey.events.iter().enumerate().filter(|it| file_change(it.1).is_some());
        let of_reader = in_files().rfind(|it| Some(it.1.node) == reader && !left.is_empty());
        let Some((last_position, last)) = of_reader.or(in_files().next_back()) else {
            let has_had_it =
                |it: &&Crash| journey.first_seen_on(it.node).is_some_and(|ns| ns <= it.time_ns);
            let Some(crash) = journey.crashes.iter().find(has_had_it) else { return true };
            self.tell_crash(crash, confirmed_ns);
            self.focus = Some((crash.node, crash.time_ns));
            return (0..self.run.nodes.len())
                .any(|it| it != crash.node && journey.first_seen_on(it).is_some());
        };
        let node = last.node;
        let is_gone = left.keys().all(|it| it.0 != node);
        let until_ns = if is_gone { last.time_ns } else { until_ns };
        // Its last change before that: a new copy, or the removal of another one.
        let previous = in_files().rfind(|(position, it)| {
            let is_change =
                matches!(file_change(it), Some(FileChange::Written | FileChange::Lost(_)));
            it.node == node && is_change && !(is_gone && *position == last_position)
        });
        if let Some((position, event)) = previous
            && let Some(crash) =
                journey.next_crash(node, event.time_ns).filter(|it| it.time_ns < until_ns)
        {
            self.tell_restart(position, crash);
        }
        if is_gone {
            self.tell_last_loss(last_position, left.is_empty());
        }
        !left.is_empty()
    }

    /// The node had a copy when it crashed, but may not use the file that was left.
    fn tell_restart(&mut self, position: usize, crash: &Crash) {
        let (event, mut copies) =
            (self.journey.events[position], self.journey.copies_at(crash.time_ns));
        copies.retain(|(node, _), _| *node == crash.node);
        let files = list(copies.values().map(|it| file_name(it.path)).collect(), "and");
        let name = self.run.name(crash.node);
        let removal = match &event.action {
            Action::File { path, change: FileChange::Lost(loss), .. }
                if event.time_ns < crash.time_ns =>
            {
                format!("{}, and ", describe_loss(*loss, path))
            }
            _ => String::new(),
        };
        self.clauses.push(format!(
            "{name} {removal}{} while it was seen only in {files} there",
            crash.verb
        ));
        self.focus = Some((crash.node, crash.time_ns));
    }

    fn tell_last_loss(&mut self, position: usize, is_last_anywhere: bool) {
        let event = self.journey.events[position];
        let Action::File { inode, path, change: FileChange::Lost(loss) } = &event.action else {
            return;
        };
        let (name, file) = (self.run.name(event.node), file_name(path));
        let copy =
            if is_last_anywhere { "its last known copy" } else { "its last known copy there" };
        let delay = match event.time_ns.checked_sub(self.missed.confirmed_ns) {
            Some(ns) if self.focus.is_none() => format!(" within {}", duration(ns)),
            _ => String::new(),
        };
        self.focus.get_or_insert((event.node, event.time_ns));
        let clause = match loss {
            Loss::Power => format!("{name} lost power{delay}, which removed {copy} from {file}"),
            Loss::NameWithPower => {
                format!("{name} lost power{delay}, which removed the whole file {file} with {copy}")
            }
            _ => format!("{copy} was removed when {name} {}", describe_loss(*loss, path)),
        };
        self.clauses.push(clause);
        if matches!(loss, Loss::Overwritten | Loss::Truncated | Loss::Unlinked | Loss::Replaced) {
            self.clauses.extend(self.describe_successor(event, *inode));
            if let Some(crash) = self.journey.next_crash(event.node, event.time_ns) {
                self.tell_crash(crash, event.time_ns);
            }
        }
    }

    /// The file that has kept most of the other values that were removed with this one.
    fn describe_successor(&self, removal: &TraceEvent, removed: u64) -> Option<String> {
        let (wanted, mut files) = (FxHashSet::from_iter(&removal.markers), BTreeMap::new());
        let earlier = self.run.trace.events.iter().take_while(|it| !std::ptr::eq(*it, removal));
        for event in earlier.filter(|it| it.node == removal.node) {
            let Action::File { inode, path, change } = &event.action else { continue };
            let (name, kept) = files.entry(*inode).or_insert((path, FxHashSet::default()));
            *name = path;
            for marker in event.markers.iter().filter(|it| wanted.contains(it)) {
                _ = if let FileChange::Lost(_) = change {
                    kept.remove(marker)
                } else {
                    kept.insert(marker)
                };
            }
        }
        files.remove(&removed);
        let (path, kept) =
            files.values().max_by_key(|it| it.1.len()).filter(|it| !it.1.is_empty())?;
        Some(format!(
            "it was then not seen in {}, which had {} of the {} removed values",
            file_name(path),
            kept.len(),
            wanted.len()
        ))
    }

    /// Once every copy is gone, it does not matter which node was asked.
    fn tell_read(&mut self, remains: bool, unreached: &BTreeSet<usize>) {
        let MissedWrite { read, reader, writer, until_ns, .. } = *self.missed;
        let mut copies = self.journey.copies_at(until_ns);
        let Some((read, node)) = read.zip(reader) else {
            let when = if read.is_some() { "when a read missed it" } else { "at the end" };
            self.clauses.extend(
                (!copies.is_empty())
                    .then(|| format!("it was still {} {when}", self.describe(&copies))),
            );
            return;
        };
        if !remains && !unreached.contains(&node) {
            return;
        }
        let (name, at_start) = (self.run.name(node), self.journey.copies_at(read.invoke_ns));
        copies.retain(|file, _| file.0 == node && at_start.contains_key(file));
        let files = list(copies.values().map(|it| file_name(it.path)).collect(), "and");
        let detail = match self.journey.first_seen_on(node) {
            _ if !copies.is_empty() => format!(" without it, although it was in {files} there"),
            Some(ns) if ns < read.invoke_ns => {
                " without it, although it had reached that node".to_owned()
            }
            Some(_) => ", and was first seen to have this write during that read".to_owned(),
            None if writer == reader => " without it".to_owned(),
            None => {
                let verb = if self.are_arrivals_visible(node) {
                    "had not received"
                } else {
                    "was not seen to receive"
                };
                format!(", but {verb} this write{}", self.undelivered(&[node].into()))
            }
        };
        self.clauses.push(format!("{name} answered the read{detail}"));
        self.focus.get_or_insert((node, until_ns));
    }

    /// Whether every value that a node has returned was seen to reach it before, some from a peer.
    fn are_arrivals_visible(&self, node: usize) -> bool {
        let (run, mut arrivals) = (self.run, FxHashMap::default());
        let is_arrival =
            |it: &&TraceEvent| it.node == node && matches!(it.action, Action::Delivered { .. });
        for event in run.trace.events.iter().filter(is_arrival).rev() {
            arrivals.extend(event.markers.iter().map(|it| (*it, event)));
        }
        let reads = run
            .history
            .operations()
            .iter()
            .filter(|it| run.node_at(it.invoke_index()) == Some(node));
        let mut has_one_from_peer = false;
        reads.filter_map(|it| run.found_by(*it)).all(|(markers, returned_ns)| {
            markers.iter().all(|marker| {
                let arrival = arrivals.get(marker).filter(|it| it.time_ns <= returned_ns);
                has_one_from_peer |= arrival.is_some_and(|it| !run.is_from_client(it));
                arrival.is_some()
            })
        }) && has_one_from_peer
    }
}
