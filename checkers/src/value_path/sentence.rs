//! Sums a path up. Each clause states recorded facts, and none claims to be the cause.

mod fate;

use super::TracedRun;
use super::copies::{Copies, Journey, file_change};
use super::steps::file_name;
use super::writes::MissedWrite;
use checkers_core::history::fault_action::FaultKind;
use checkers_core::value_path::trace::{Action, TraceEvent};
use checkers_core::words::seconds;
use rustc_hash::FxHashMap;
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

/// `a`, `a and b`, `a, b, c and 2 more`.
fn list(mut items: Vec<String>, conjunction: &str) -> String {
    if items.len() > NAMED_MAX + 1 {
        let more = items.drain(NAMED_MAX..).count();
        items.push(format!("{more} more"));
    }
    let last = items.pop().unwrap_or_default();
    if items.is_empty() { last } else { format!("{} {conjunction} {last}", items.join(", ")) }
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
                && fault.ended.is_none_or(|it| it.time_ns >= self.missed.invoked_ns)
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
        self.tell_unstored(&nodes);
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

    /// TCP sends a packet again after a partition, when its receiver may no longer want it.
    fn tell_unstored(&mut self, storing: &BTreeSet<usize>) {
        let events = &self.journey.events;
        let holders = BTreeSet::from_iter(
            events.iter().filter(|it| file_change(it).is_some()).map(|it| it.node),
        );
        let (nodes, times_ns): (Vec<_>, Vec<_>) = storing
            .difference(&holders)
            .filter_map(|it| Some((*it, self.journey.first_seen_on(*it)?)))
            .unzip();
        if let Some(first_ns) = times_ns.into_iter().min().filter(|_| !holders.is_empty()) {
            let (names, delay) = (self.names(nodes, "and"), self.lateness(first_ns));
            self.clauses
                .push(format!("it reached {names}{delay}, and was not seen in a file there"));
        }
    }

    fn lateness(&self, time_ns: u64) -> String {
        match time_ns.saturating_sub(self.missed.confirmed_ns) / 1_000_000 {
            0 => String::new(),
            ms => format!(" only {} or more later", seconds(ms * 1_000_000)),
        }
    }

    fn undelivered(&self, receivers: &BTreeSet<usize>) -> String {
        let sent = self.journey.events.iter().find_map(|it| match it.action {
            Action::Sent { to } if receivers.contains(&to) => {
                Some([it.node, to].map(|it| self.run.name(it)))
            }
            _ => None,
        });
        sent.map(|[from, to]| format!(" (the packet from {from} to {to} had not arrived)"))
            .unwrap_or_default()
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
            Some(ns) if ns < read.invoke_ns => match self.lateness(ns) {
                late if late.is_empty() => {
                    " without it, although it had reached that node".to_owned()
                }
                late => format!(" without it, and it had reached that node{late}"),
            },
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
