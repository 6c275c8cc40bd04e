//! The sentences that say what became of the copies of a write.

use super::super::copies::{Crash, file_change, files_with};
use super::super::steps::{describe_loss, file_name};
use super::super::writes::MissedWrite;
use super::{Importance, Narrator, duration, list};
use checkers_core::value_path::trace::{Action, FileChange, Loss, TraceEvent};
use rustc_hash::FxHashSet;
use std::collections::BTreeSet;

/// `n1 and n2 were killed`
fn conjugate(verb: &str, nodes: &[usize]) -> String {
    if nodes.len() > 1 { verb.replacen("was ", "were ", 1) } else { verb.to_owned() }
}

impl Narrator<'_, '_> {
    /// Names every node that had the write and went down in the same way, and gives those nodes.
    fn tell_crash(&mut self, crash: &Crash, since_ns: u64) -> Vec<usize> {
        let alike = (0..self.run.nodes.len()).filter_map(|node| match node == crash.node {
            true => Some(crash),
            false => self
                .journey
                .next_crash(
                    node,
                    self.journey.first_seen_on(node)?.max(since_ns.min(crash.time_ns)),
                )
                .filter(|it| it.verb == crash.verb),
        });
        let (nodes, times_ns): (Vec<_>, Vec<_>) = alike.map(|it| (it.node, it.time_ns)).unzip();
        let delay = times_ns.into_iter().max().and_then(|it| it.checked_sub(since_ns));
        let delay = delay.map_or_default(|it| format!(" within {}", duration(it)));
        let (names, verb) = (self.names(nodes.clone(), "and"), conjugate(crash.verb, &nodes));
        self.say(Importance::Circumstance, format!("{names} {verb}{delay}"));
        self.names_fault = true;
        nodes
    }

    /// What became of it on the node that had it longest. Says whether that node may still have it.
    pub(super) fn tell_fate(&mut self) -> bool {
        let journey = self.journey;
        let MissedWrite { confirmed_ns, until_ns, reader, .. } = *self.missed;
        let left = journey.copies_at(until_ns);
        let in_files =
            || journey.events.iter().enumerate().filter(|it| file_change(it.1).is_some());
        let of_reader = in_files().rfind(|it| Some(it.1.node) == reader && !left.is_empty());
        let Some((last_position, last)) = of_reader.or(in_files().next_back()) else {
            // Its packets may hide it, but the node that has acknowledged it had it.
            let has_had_it = |it: &&Crash| {
                Some(it.node) == self.missed.writer && it.time_ns >= confirmed_ns
                    || journey.first_seen_on(it.node).is_some_and(|ns| ns <= it.time_ns)
            };
            let Some(crash) = journey.crashes.iter().find(has_had_it) else { return true };
            let crashed = self.tell_crash(crash, confirmed_ns);
            let has_survivor = (0..self.run.nodes.len())
                .any(|it| !crashed.contains(&it) && journey.first_seen_on(it).is_some());
            self.focus = Some((crashed, crash.time_ns));
            self.name_usual_write(crash);
            return has_survivor;
        };
        let node = last.node;
        let is_gone = left.keys().all(|it| it.0 != node);
        let powerless = self.nodes_that_lost_it_with_the_power();
        if !powerless.is_empty() && !powerless.contains(&node) {
            // A node that has kept the write may give it up to peers that have lost it.
            let names = self.names(powerless.clone(), "and");
            let sentence = format!("{names} lost every known copy there with the power");
            self.say(Importance::Circumstance, sentence);
        }
        if is_gone && self.has_successor_on(node) {
            let sentence = format!("A later write replaced it on {}", self.run.name(node));
            self.say(Importance::Circumstance, sentence);
            return true;
        }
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
            self.tell_removal_of_synced_copy(last_position);
            self.tell_last_loss(last_position, &powerless, left.is_empty());
            self.name_first_copy(last);
        }
        !left.is_empty()
    }

    /// The last copy may be one that no recovery reads, such as a backup. So the operation that has
    /// removed the first one counts too, or else its write.
    fn name_first_copy(&mut self, last: &TraceEvent) -> Option<()> {
        let inode_of = |event: &TraceEvent| match event.action {
            Action::File { inode, .. } if event.node == last.node => Some(inode),
            _ => None,
        };
        let mut events = self.journey.events.iter().copied();
        let written = events
            .find(|it| inode_of(it).is_some() && file_change(it) == Some(&FileChange::Written))
            .filter(|it| inode_of(it) != inode_of(last) && !self.decisive.is_empty())?;
        let removal = events.filter(|it| inode_of(it) == inode_of(written)).find(
            |it| matches!(file_change(it), Some(FileChange::Lost(loss)) if loss.is_by_node()),
        );
        self.decisive.push(removal.unwrap_or(written));
        Some(())
    }

    /// The write has not come to the code that stores the others, whose stack shows where that is.
    fn name_usual_write(&mut self, crash: &Crash) {
        let usual = self.run.trace.events.iter().rfind(|it| {
            (it.node, file_change(it)) == (crash.node, Some(&FileChange::Written))
                && it.time_ns <= crash.time_ns
                && !it.markers.is_empty()
        });
        self.usual_write = usual.filter(|_| self.decisive.is_empty());
    }

    fn nodes_that_lost_it_with_the_power(&self) -> Vec<usize> {
        let left = self.journey.copies_at(self.missed.until_ns);
        let has_lost_it = |node: &usize| {
            let events = self.journey.events.iter().filter(|it| it.node == *node);
            left.keys().all(|it| it.0 != *node)
                && matches!(
                    events.rev().find_map(|it| file_change(it)),
                    Some(FileChange::Lost(Loss::Power | Loss::NameWithPower))
                )
        };
        (0..self.run.nodes.len()).filter(has_lost_it).collect()
    }

    fn has_successor_on(&self, node: usize) -> bool {
        let wanted = FxHashSet::from_iter(self.missed.successors.iter().map(|it| &it.0));
        let events =
            self.run.trace.events.iter().take_while(|it| it.time_ns <= self.missed.until_ns);
        self.journey.ends_with_removal()
            && files_with(&wanted, events.filter(|it| it.node == node)).values().any(|it| it.1 > 0)
    }

    /// A fault can take a value that was synced, if the node has written it anew.
    fn tell_removal_of_synced_copy(&mut self, last_position: usize) -> Option<()> {
        let (events, node) = (&self.journey.events, self.journey.events[last_position].node);
        let is_synced = |count| {
            self.journey.copies_after(count).iter().any(|((at, _), it)| *at == node && it.is_synced)
        };
        let is_loss = |it: &&TraceEvent| {
            it.node == node
                && matches!(file_change(it), Some(FileChange::Lost(loss)) if loss.is_by_node())
        };
        let position =
            events[..=last_position].iter().rposition(is_loss).filter(|it| *it < last_position)?;
        let Action::File { path, change: FileChange::Lost(loss), .. } = &events[position].action
        else {
            return None;
        };
        (is_synced(position) && !is_synced(position + 1) && !is_synced(last_position)).then(|| {
            let (name, removal) = (self.run.name(node), describe_loss(*loss, path));
            let sentence = format!("{name} {removal}, which left no synced copy there");
            self.say(Importance::Essential, sentence);
            self.decisive.push(events[position]);
            self.focus.get_or_insert((vec![node], events[position].time_ns));
        })
    }

    /// A record that follows an incomplete one is in its file, but a recovery may not get to it.
    fn tell_interrupted_write(&mut self, written: &TraceEvent) {
        let Action::File { inode, path, change: FileChange::Written } = &written.action else {
            return;
        };
        let is_of_file = |it: &&TraceEvent| {
            it.node == written.node
                && it.time_ns <= written.time_ns
                && matches!(&it.action, Action::File { inode: other, .. } if other == inode)
                && !matches!(file_change(it), Some(FileChange::Survived))
        };
        let is_reset = |it: &TraceEvent| {
            matches!(file_change(it), Some(FileChange::Created | FileChange::Lost(Loss::Truncated)))
        };
        let earlier =
            self.run.trace.events.iter().rev().filter(is_of_file).take_while(|it| !is_reset(it));
        let was_interrupted =
            self.journey.earlier_crashes.iter().filter(|it| it.node == written.node).any(|crash| {
                let last = earlier.clone().find(|it| it.time_ns <= crash.time_ns);
                matches!(
                    last.and_then(file_change),
                    Some(FileChange::Written | FileChange::Lost(Loss::Power))
                )
            });
        let (name, file) = (self.run.name(written.node), file_name(path));
        if was_interrupted {
            let sentence = format!(
                "{name} had gone down between an earlier write to {file} and its sync, and wrote on \
                 without truncating it"
            );
            self.say(Importance::Essential, sentence);
        }
    }

    /// What a node had last removed before it went down, and the files that still had the write.
    fn state_at_crash(&self, crash: &Crash) -> (String, String) {
        let mut copies = self.journey.copies_at(crash.time_ns);
        copies.retain(|(node, _), _| *node == crash.node);
        let last_change = self.journey.events.iter().rfind(|it| {
            let is_change =
                matches!(file_change(it), Some(FileChange::Written | FileChange::Lost(_)));
            is_change && it.node == crash.node && it.time_ns <= crash.time_ns
        });
        let removal = match last_change.map(|it| &it.action) {
            Some(Action::File { path, change: FileChange::Lost(loss), .. })
                if loss.is_by_node() =>
            {
                format!("{}, and ", describe_loss(*loss, path))
            }
            _ => String::new(),
        };
        (removal, list(copies.values().map(|it| file_name(it.path)).collect(), "and"))
    }

    /// The nodes had a copy when they crashed, but may not use the file that was left.
    fn tell_restart(&mut self, position: usize, crash: &Crash) {
        let event = self.journey.events[position];
        self.tell_interrupted_write(event);
        let state = self.state_at_crash(crash);
        let alike = self.journey.crashes.iter().filter(|it| it.verb == crash.verb);
        let alike = alike.filter(|it| self.state_at_crash(it) == state).map(|it| it.node);
        let nodes = Vec::from_iter(BTreeSet::from_iter(alike));
        let (names, verb) = (self.names(nodes.clone(), "and"), conjugate(crash.verb, &nodes));
        let (removal, files) = state;
        let sentence = match files.is_empty() {
            true => format!("{names} {removal}{verb}"),
            false => format!("{names} {removal}{verb} while it was seen only in {files}"),
        };
        self.say(Importance::Essential, sentence);
        self.decisive.extend((!removal.is_empty()).then_some(event));
        (self.focus, self.names_fault) = (Some((nodes, crash.time_ns)), true);
    }

    fn tell_last_loss(&mut self, position: usize, powerless: &[usize], is_last_anywhere: bool) {
        let event = self.journey.events[position];
        let Action::File { inode, path, change: FileChange::Lost(loss) } = &event.action else {
            return;
        };
        if powerless.contains(&event.node) {
            return self.tell_power_failure(event, powerless, is_last_anywhere);
        }
        let (name, removal) = (self.run.name(event.node), describe_loss(*loss, path));
        let there = if is_last_anywhere { "" } else { " there" };
        let successor =
            self.focus.is_none().then(|| self.describe_successor(event, *inode)).flatten();
        self.focus.get_or_insert((vec![event.node], event.time_ns));
        let sentence = format!("{name} {removal}, which removed its last known copy{there}");
        self.say(Importance::Essential, sentence);
        if loss.is_by_node() {
            self.decisive.push(event);
            self.sentences.extend(successor.map(|it| (Importance::Circumstance, it)));
            if let Some(crash) = self.journey.next_crash(event.node, event.time_ns) {
                self.tell_crash(crash, event.time_ns);
            }
        }
    }

    /// A power failure takes several files at once, and may take several nodes.
    fn tell_power_failure(&mut self, last: &TraceEvent, nodes: &[usize], is_last_anywhere: bool) {
        let losses = self.journey.events.iter().filter(|it| nodes.contains(&it.node));
        let files_with = |wanted: Loss| {
            let files = losses.clone().filter_map(|it| match &it.action {
                Action::File { path, change: FileChange::Lost(loss), .. } if *loss == wanted => {
                    Some(file_name(path))
                }
                _ => None,
            });
            Some(list(Vec::from_iter(BTreeSet::from_iter(files)), "and"))
                .filter(|it| !it.is_empty())
        };
        let of_data = files_with(Loss::Power).map(|it| format!("unsynced data of {it}"));
        let of_names =
            files_with(Loss::NameWithPower).map(|it| format!("the unsynced name of {it}"));
        let files = list(of_data.into_iter().chain(of_names).collect(), "and");
        let delay = match last.time_ns.checked_sub(self.missed.confirmed_ns) {
            Some(ns) if self.focus.is_none() => format!(" within {}", duration(ns)),
            _ => String::new(),
        };
        let (names, there) =
            (self.names(nodes.to_vec(), "and"), if is_last_anywhere { "" } else { " there" });
        let sentence =
            format!("{names} lost power{delay}, and its last known copy{there} went with {files}");
        self.say(Importance::Essential, sentence);
        self.focus.get_or_insert((nodes.to_vec(), last.time_ns));
        self.names_fault = true;
        if let Action::File { inode, change: FileChange::Lost(Loss::NameWithPower), .. } =
            last.action
        {
            let naming = self.run.trace.events.iter().rfind(|it| {
                (it.node == last.node && it.time_ns < last.time_ns)
                    && matches!(&it.action, Action::File { inode: named, change, .. }
                        if *named == inode
                            && matches!(change, FileChange::Created | FileChange::Renamed { .. }))
            });
            self.decisive.extend(naming);
        }
    }

    /// The file that has kept most of the other values that were removed with this one.
    fn describe_successor(&self, removal: &TraceEvent, removed: u64) -> Option<String> {
        let wanted = FxHashSet::from_iter(&removal.markers);
        let earlier = self.run.trace.events.iter().take_while(|it| !std::ptr::eq(*it, removal));
        let mut files = files_with(&wanted, earlier.filter(|it| it.node == removal.node));
        files.remove(&removed);
        let (path, kept) = files.values().max_by_key(|it| it.1).filter(|it| it.1 > 0)?;
        Some(format!(
            "It was then not seen in {}, which had {kept} of the {} removed values",
            file_name(path),
            wanted.len()
        ))
    }
}
