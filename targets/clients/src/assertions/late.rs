//! Findings of clients that are not the result of an operation. They wait in a file beside the
//! clients' log until the run ends.

use checkers_core::assertions::Finding;
use std::fs::OpenOptions;
use std::io::Write;
use std::path::{Path, PathBuf};

fn path(clients_log: &Path) -> PathBuf {
    clients_log.with_extension("findings")
}

/// Keeps a finding for the verdict.
pub fn report(clients_log: &Path, finding: &Finding) {
    let line = serde_json::to_string(finding).expect("a finding holds nothing but data") + "\n";
    let file = OpenOptions::new().create(true).append(true).open(path(clients_log));
    if let Err(error) = file.and_then(|mut file| file.write_all(line.as_bytes())) {
        // The history is on the same disk, and a run that cannot write it does not pass.
        eprintln!("tribunal: this finding cannot be stored ({error}): {line}");
    }
}

/// Removes and returns what was reported.
pub fn take(clients_log: &Path) -> Vec<Finding> {
    let text = std::fs::read_to_string(path(clients_log)).unwrap_or_default();
    let _ = std::fs::remove_file(path(clients_log));
    let torn = |_| Finding::unchecked("the clients", "a finding was not stored completely");
    text.lines().map(|line| serde_json::from_str(line).unwrap_or_else(torn)).collect()
}
