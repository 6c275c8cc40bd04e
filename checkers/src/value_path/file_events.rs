//! The file operations of a trace as candidates for a contrast.

use super::TracedRun;
use super::steps::file_name;
use checkers_core::value_path::trace::{Action, FileChange, Loss, TraceEvent};
use rustc_hash::FxHashSet;

#[derive(Debug)]
pub struct FileEvent<'a> {
    pub event: &'a TraceEvent,
    /// `rename data.tmp to data.log`
    pub kind: String,
    pub is_sync: bool,
    /// Whether a marker was ever seen in its file.
    pub concerns_values: bool,
}

impl<'a> TracedRun<'a> {
    /// Nothing if the trace is incomplete. `mask` gives the pattern of a path.
    pub fn file_events(&self, mask: &dyn Fn(&str) -> String) -> Vec<FileEvent<'a>> {
        let events = self.trace.events.iter().filter(|_| self.trace.truncated_ns.is_none());
        let of_files = events.filter_map(|event| match &event.action {
            Action::File { inode, path, change } => Some((event, *inode, path, change)),
            _ => None,
        });
        let marked = of_files.clone().filter(|it| !it.0.markers.is_empty());
        let marked = FxHashSet::from_iter(marked.map(|it| (it.0.node, it.1)));
        let name = |path: &str| file_name(&mask(path));
        let candidates = of_files.filter_map(|(event, inode, path, change)| {
            let kind = match change {
                FileChange::Created => format!("create {}", name(path)),
                FileChange::Synced => format!("sync {}", name(path)),
                FileChange::Renamed { from } => format!("rename {} to {}", name(from), name(path)),
                FileChange::Lost(Loss::Truncated) => format!("truncate {}", name(path)),
                FileChange::Lost(Loss::Unlinked) => format!("unlink {}", name(path)),
                _ => return None,
            };
            let is_sync = *change == FileChange::Synced;
            Some(FileEvent {
                event,
                kind,
                is_sync,
                concerns_values: marked.contains(&(event.node, inode)),
            })
        });
        candidates.collect()
    }
}
