//! The sentences that say which nodes a write has reached, and what the reader had of it.

use super::super::steps::file_name;
use super::super::writes::MissedWrite;
use super::{Importance, Narrator, is_in_file, list};
use checkers_core::value_path::trace::{Action, TraceEvent};
use checkers_core::words::seconds;
use rustc_hash::FxHashMap;
use std::collections::BTreeSet;

impl Narrator<'_, '_> {
    /// Of the nodes that store other values. If none does, of those that get some from their peers.
    pub(super) fn tell_unreached_nodes(&mut self) -> BTreeSet<usize> {
        let count = self.run.nodes.len();
        let nodes_where = |is_wanted: &dyn Fn(&TraceEvent) -> bool| {
            let events =
                self.run.trace.events.iter().filter(|it| it.node < count && !it.markers.is_empty());
            BTreeSet::from_iter(events.filter(|it| is_wanted(it)).map(|it| it.node))
        };
        let mut nodes = nodes_where(&is_in_file);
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
            let sentence = format!("It was not seen to reach {names}{}", self.undelivered(&nodes));
            self.say(Importance::Background, sentence);
        }
        nodes
    }

    /// TCP sends a packet again after a partition, when its receiver may no longer want it.
    fn tell_unstored(&mut self, storing: &BTreeSet<usize>) {
        let events = &self.journey.events;
        let holders =
            BTreeSet::from_iter(events.iter().filter(|it| is_in_file(it)).map(|it| it.node));
        let (nodes, times_ns): (Vec<_>, Vec<_>) = storing
            .difference(&holders)
            .filter_map(|it| Some((*it, self.journey.first_seen_on(*it)?)))
            .unzip();
        if let Some(first_ns) = times_ns.into_iter().min().filter(|_| !holders.is_empty()) {
            let (names, delay) = (self.names(nodes, "and"), self.lateness(first_ns));
            let sentence = format!("It reached {names}{delay}, but was not seen in a file there");
            self.say(Importance::Background, sentence);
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
        sent.map_or_default(|[from, to]| {
            format!(" (the packet from {from} to {to} had not arrived)")
        })
    }

    /// Once every copy is gone, it does not matter which node was asked.
    pub(super) fn tell_read(&mut self, remains: bool, unreached: &BTreeSet<usize>) {
        let MissedWrite { read, reader, writer, until_ns, .. } = *self.missed;
        let mut copies = self.journey.copies_at(until_ns);
        let Some((read, node)) = read.zip(reader) else {
            let when = if read.is_some() { "when a read missed it" } else { "at the end" };
            if !copies.is_empty() {
                let sentence = format!("It was still {} {when}", self.describe(&copies));
                self.say(Importance::Background, sentence);
            }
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
        let importance =
            if self.focus.is_some() { Importance::Background } else { Importance::Circumstance };
        self.say(importance, format!("{name} answered the read{detail}"));
        self.focus.get_or_insert((vec![node], until_ns));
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
