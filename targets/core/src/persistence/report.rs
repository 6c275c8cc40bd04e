//! Explains a crash state: what was not synced, what survived, and where that can happen.

use super::DiskModel;
use super::pending::Rule;
use super::states::StateSpace;
use super::survivors::Survivors;
use super::update::Fate;
use checkers_core::sorting::SharedSort;
use serde::{Deserialize, Serialize};

/// So many updates are listed: those around a change of fate, and the last ones.
const LINES_MAX: usize = 24;

/// What one power failure did to one disk. Its paths come from the system under test.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct CrashReport {
    /// The updates that were not synced, numbered, each with its fate.
    pub updates: Vec<String>,
    /// The same as a scenario states it.
    pub survivors: Survivors,
    /// The first model that allows this state.
    pub model: DiskModel,
    /// What has to happen for it, as a clause.
    pub assumption: String,
}

impl StateSpace<'_> {
    pub fn report(&self, fates: &[Fate]) -> CrashReport {
        let survivors = Survivors::of_fates(fates);
        let (model, assumption) = match (survivors.required_model(), self.broken_ext4_rule(fates)) {
            (DiskModel::Bytes, _) => (DiskModel::Bytes, "a write is torn inside a sector"),
            (DiskModel::Posix, _) => (DiskModel::Posix, "a write is torn between two sectors"),
            (DiskModel::Ext4, Some(rule)) => (DiskModel::Posix, rule),
            (DiskModel::Ext4, None) => (DiskModel::Ext4, self.ext4_assumption(fates)),
        };
        CrashReport { updates: self.lines(fates), survivors, model, assumption: assumption.into() }
    }

    fn broken_ext4_rule(&self, fates: &[Fate]) -> Option<&'static str> {
        let is_lost = |position: usize| fates[position] == Fate::Lost;
        let broken = self.edges.iter().filter(|edge| !is_lost(edge.0) && is_lost(edge.1));
        let lost_durable =
            (0..fates.len()).find(|it| is_lost(*it) && self.entries[*it].is_durable_on_ext4);
        Some(match broken.map(|edge| edge.2).max_by_key(|rule| *rule as u8) {
            Some(Rule::DataBeforeSize) => "a file's size reaches the disk before its data",
            Some(Rule::DataBeforeRename) => "a rename reaches the disk before the file's data",
            Some(_) if lost_durable.is_none() => "metadata changes reach the disk out of order",
            _ if self.entries[lost_durable?].update.is_journaled() => {
                "a sync does not commit the metadata of other files and directories"
            }
            _ => "a file's metadata reaches the disk before its data",
        })
    }

    fn ext4_assumption(&self, fates: &[Fate]) -> &'static str {
        let mut updates = self.entries.iter().zip(fates);
        if updates.any(|(entry, fate)| entry.is_dropped && *fate == Fate::Lost) {
            return "a failed fsync drops the dirty pages";
        }
        match fates.iter().position(|fate| *fate == Fate::Lost) {
            None => "the process stops at this point, and nothing that it has written is lost",
            Some(first) if fates[first..].contains(&Fate::Kept) => {
                "unsynced updates reach the disk out of order"
            }
            Some(0) => "unsynced updates are lost",
            Some(_) => "only the earlier unsynced updates reach the disk",
        }
    }

    fn lines(&self, fates: &[Fate]) -> Vec<String> {
        let is_inside_run = |at: usize| {
            at > 0 && fates[at - 1] == fates[at] && fates.get(at + 1) == Some(&fates[at])
        };
        let mut shown = Vec::from_iter((0..fates.len()).rev());
        shown.shared_sort_by_key(|position| is_inside_run(*position));
        shown.truncate(LINES_MAX);
        shown.sort_unstable();
        let (mut lines, mut next) = (Vec::new(), 0);
        for position in shown {
            lines.extend((position > next).then(|| format!("     ({} more)", position - next)));
            next = position + 1;
            let (fate, part) = match &fates[position] {
                Fate::Lost => ("lost", String::new()),
                Fate::Kept => ("kept", String::new()),
                Fate::Torn(bytes) => ("torn", format!(" (bytes {bytes:?} of the block survive)")),
            };
            lines.push(format!("{next:>4} {fate}  {}{part}", self.entries[position].update));
        }
        lines
    }
}
