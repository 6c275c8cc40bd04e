//! The file in which a run records what it has tested.

use crate::RunDir;
use reports::tested::Tested;

const FILE: &str = "tested.json";

/// Runs of versions before 0.3.0 have none.
pub fn read(run: &RunDir) -> Option<Tested> {
    serde_json::from_slice(&std::fs::read(run.file(FILE)).ok()?).ok()
}

/// Only pages depend on the file, so it is not synced, and an error does not end the run.
pub fn update(run: &RunDir, change: impl FnOnce(&mut Tested)) {
    let mut tested = read(run).unwrap_or_default();
    change(&mut tested);
    if let Ok(json) = serde_json::to_vec_pretty(&tested) {
        let _ = std::fs::write(run.file(FILE), json);
    }
}
