//! The clauses that say what became of the copies of a write.

use super::super::copies::{Crash, file_change, files_with};
use super::super::steps::{describe_loss, file_name};
use super::super::writes::MissedWrite;
use super::{Narrator, list};
use checkers_core::value_path::trace::{Action, FileChange, Loss, TraceEvent};
use rustc_hash::FxHashSet;
use std::collections::BTreeSet;

/// Rounded up, because sentences give upper bounds.
fn duration(ns: u64) -> String {
    match ns.div_ceil(1_000_000) {
        ms @ ..1000 => format!("{} ms", ms.max(1)),
        ms => format!("{:.1} s", ms.div_ceil(100) as f64 / 10.0),
    }
}

impl Narrator<'_> {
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
    pub(super) fn tell_fate(&mut self) -> bool {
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
        self.tell_power_failures_beside(node);
        let is_gone = left.keys().all(|it| it.0 != node);
        if is_gone && self.has_successor_on(node) {
            self.clauses.push(format!("a later write replaced it on {}", self.run.name(node)));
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
            self.tell_last_loss(last_position, left.is_empty());
        }
        !left.is_empty()
    }

    /// A node that has kept the write may give it up to peers that have lost it.
    fn tell_power_failures_beside(&mut self, node: usize) {
        let left = self.journey.copies_at(self.missed.until_ns);
        let has_lost_it = |other: &usize| {
            let events = self.journey.events.iter().filter(|it| it.node == *other);
            *other != node
                && left.keys().all(|it| it.0 != *other)
                && matches!(
                    events.rev().find_map(|it| file_change(it)),
                    Some(FileChange::Lost(Loss::Power | Loss::NameWithPower))
                )
        };
        let names = self.names((0..self.run.nodes.len()).filter(has_lost_it), "and");
        if !names.is_empty() {
            self.clauses.push(format!("{names} lost every known copy there with the power"));
        }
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
            self.clauses
                .push(format!("{name} {removal}, and no synced copy was seen there after that"));
            self.focus.get_or_insert((node, events[position].time_ns));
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
        self.clauses.extend(was_interrupted.then(|| {
            format!(
                "{name} had gone down earlier between a write to {file} and its sync, and wrote on \
             without truncating it"
            )
        }));
    }

    /// The node had a copy when it crashed, but may not use the file that was left.
    fn tell_restart(&mut self, position: usize, crash: &Crash) {
        let (event, mut copies) =
            (self.journey.events[position], self.journey.copies_at(crash.time_ns));
        copies.retain(|(node, _), _| *node == crash.node);
        self.tell_interrupted_write(event);
        let files = list(copies.values().map(|it| file_name(it.path)).collect(), "and");
        let name = self.run.name(crash.node);
        let removal = match &event.action {
            Action::File { path, change: FileChange::Lost(loss), .. } if loss.is_by_node() => {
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
        // A power failure takes several files at once.
        let files = self.journey.events.iter().filter_map(|it| match &it.action {
            Action::File {
                path,
                change: FileChange::Lost(Loss::Power | Loss::NameWithPower),
                ..
            } if (it.node, it.time_ns) == (event.node, event.time_ns) => Some(file_name(path)),
            _ => None,
        });
        let files = Vec::from_iter(BTreeSet::from_iter(files));
        let (name, file) = (self.run.name(event.node), file_name(path));
        let copy =
            if is_last_anywhere { "its last known copy" } else { "its last known copy there" };
        let delay = match event.time_ns.checked_sub(self.missed.confirmed_ns) {
            Some(ns) if self.focus.is_none() => format!(" within {}", duration(ns)),
            _ => String::new(),
        };
        let successor =
            self.focus.is_none().then(|| self.describe_successor(event, *inode)).flatten();
        self.focus.get_or_insert((event.node, event.time_ns));
        let clause = match loss {
            Loss::Power | Loss::NameWithPower if files.len() > 1 => {
                let copies = copy.replace("copy", "copies");
                format!(
                    "{name} lost power{delay}, which removed {copies}, in {}",
                    list(files, "and")
                )
            }
            Loss::Power => format!("{name} lost power{delay}, which removed {copy} from {file}"),
            Loss::NameWithPower => {
                format!("{name} lost power{delay}, which removed the whole file {file} with {copy}")
            }
            _ => format!("{copy} was removed when {name} {}", describe_loss(*loss, path)),
        };
        self.clauses.push(clause);
        if loss.is_by_node() {
            self.clauses.extend(successor);
            if let Some(crash) = self.journey.next_crash(event.node, event.time_ns) {
                self.tell_crash(crash, event.time_ns);
            }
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
            "it was then not seen in {}, which had {kept} of the {} removed values",
            file_name(path),
            wanted.len()
        ))
    }
}
