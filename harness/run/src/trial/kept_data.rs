//! Keeps the data directories of a finding's run as evidence.

use crate::cluster;
use crate::shortcuts::Shortcuts;
use checkers_core::verdict::Verdict;
use harness_case::TestCase;
use harness_store::RunDir;
use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use targets_core::environment::Environment;
use targets_core::links::NodeId;
use targets_core::persistence::DiskRequest;

/// The disk space of all nodes together.
const BYTES_MAX: u64 = 64 << 20;
/// So much is counted for each name, which bounds their number.
const BYTES_PER_ENTRY: u64 = 4096;

/// The data of a run that waits for its verdict. It is removed with this, unless it is kept.
pub(super) struct PendingData<'a> {
    case: &'a TestCase,
    run: &'a RunDir,
    is_kept: bool,
}

fn may_be_evidence(case: &TestCase) -> bool {
    let shortcuts = Shortcuts::of_this_process();
    !shortcuts.is_verdict_only && (case.spec.mark_values || shortcuts.defers_report)
}

/// Copies the data that is not in the run's directory: that of volumes and simulated disks. Most
/// runs pass, so only those with markers pay for it.
pub(super) fn export(case: &TestCase, run: &RunDir, environment: &mut dyn Environment) {
    let Ok(nodes) = std::path::absolute(run.file("nodes")) else { return };
    if case.spec.mark_values {
        for node in (0..environment.nodes()).map(NodeId) {
            let path = nodes.join(node.to_string()).join("data");
            let _ = environment.ask_disks(node, DiskRequest::ExportIfSmall(path.into(), BYTES_MAX));
        }
    }
}

impl<'a> PendingData<'a> {
    pub(super) fn start(case: &'a TestCase, run: &'a RunDir) -> Self {
        Self { case, run, is_kept: false }
    }

    /// Keeps the data of a violation if it may, and gives a note that says what it has done.
    pub(super) fn finish(mut self, verdict: &Verdict) -> Option<String> {
        let is_wanted = matches!(verdict, Verdict::Invalid { .. }) && may_be_evidence(self.case);
        (is_wanted && !self.case.spec.keep_data).then_some(())?;
        let (mut kept, mut left) = (Vec::new(), BYTES_MAX);
        let directories = cluster::data_directories(self.case, self.run);
        (!directories.is_empty() || self.case.spec.mark_values).then_some(())?;
        for directory in directories {
            match remove_special_files(&directory).ok().and_then(|bytes| left.checked_sub(bytes)) {
                Some(rest) => {
                    left = rest;
                    kept.extend(
                        directory.strip_prefix(self.run.path()).map(|it| it.display().to_string()),
                    );
                }
                None => _ = fs::remove_dir_all(directory),
            }
        }
        self.is_kept = true;
        let kept = if kept.is_empty() { "none".to_owned() } else { kept.join(", ") };
        Some(format!("data kept in the run's directory, up to {} MiB: {kept}", BYTES_MAX >> 20))
    }
}

impl Drop for PendingData<'_> {
    fn drop(&mut self) {
        if !self.is_kept {
            cluster::remove_data(self.case, self.run);
        }
    }
}

/// An upload of artifacts would follow a link out of the run, or block at a pipe. Gives the disk
/// space of what is left.
fn remove_special_files(directory: &Path) -> io::Result<u64> {
    let (mut paths, mut bytes): (Vec<PathBuf>, _) = (vec![directory.to_owned()], 0);
    while let Some(path) = paths.pop().filter(|_| bytes <= BYTES_MAX) {
        let status = fs::symlink_metadata(&path)?;
        bytes += BYTES_PER_ENTRY.max(status.blocks() * 512);
        if status.is_dir() {
            fs::read_dir(path)?.try_for_each(|entry| entry.map(|it| paths.push(it.path())))?;
        } else if !status.is_file() {
            fs::remove_file(path)?;
        }
    }
    Ok(bytes)
}
