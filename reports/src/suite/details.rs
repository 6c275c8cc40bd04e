//! What is known of a test beyond its result: its date, what it tested, and its findings.

use crate::leads::LeadRow;
use crate::tested::Tested;
use serde::{Deserialize, Serialize};

/// Further fields of a test in `results.json`.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct TestDetails {
    pub started_at: Option<String>,
    /// Whether an earlier suite in the same directory has produced this result, and counted it.
    pub is_kept: bool,
    pub tested: Option<Tested>,
    /// The number of cases, if it is a hunt.
    pub cases: Option<u64>,
    pub findings: Vec<TestFinding>,
    /// Whether its directory is missing, as when only `results.json` was restored.
    #[serde(skip)]
    pub lacks_files: bool,
}

/// A finding of a hunt, or one that a verification could not call fixed.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct TestFinding {
    pub title: String,
    pub state: String,
    pub sentence: String,
    #[serde(default)]
    pub leads: Vec<LeadRow>,
    pub command: String,
    /// Relative to the directory of the test.
    pub report: Option<String>,
}
