//! What a report can show beyond the history: the run's logs, its nodes and its real keys.

/// Optional inputs of [`crate::html_with_context`]. Whatever is missing is left out of the page.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct RunContext {
    /// The names of all nodes, including those that no client uses.
    pub nodes: Vec<String>,
    /// Their hosts, programs and versions.
    pub tested_nodes: Vec<crate::tested::TestedNode>,
    /// What a key is called in the system under test, with `{key}` for its number.
    pub key_pattern: Option<String>,
    /// The number that the history's key 0 has in the system under test.
    pub first_key: i64,
    /// The completion events of acknowledged writes that are missing from the final reads.
    pub lost_writes: Vec<usize>,
    /// Lines that say what the last power failures left on the disks.
    pub crash_states: Vec<String>,
    /// The result of `tribunal explain`.
    pub explanation: Option<crate::explanation::Explanation>,
    /// What the markers of `--mark-values` have shown.
    pub value_paths: checkers_core::value_path::ValuePaths,
    /// A short command that runs it again, for the first screen.
    pub replay_command: Option<String>,
    /// An excerpt of each log.
    pub logs: Vec<LogExcerpt>,
    /// Whether the page is stored in the run's directory, beside [`crate::STYLESHEET_NAME`]. Only
    /// then does it link to other files.
    pub is_in_run_directory: bool,
}

impl RunContext {
    /// The name in the system under test of a key of the history, if that is another one.
    pub(crate) fn real_key(&self, key: &str) -> Option<String> {
        let number = key.parse::<i64>().ok()?.checked_add(self.first_key)?.to_string();
        let name = self.key_pattern.as_deref().unwrap_or("{key}").replace("{key}", &number);
        (name != key).then_some(name)
    }
}

/// The part of one log that a report shows.
#[derive(Clone, Debug)]
pub struct LogExcerpt {
    pub(crate) source: String,
    pub(crate) path: String,
    pub(crate) lines: Vec<Line>,
    pub(crate) total_lines: u64,
    pub(crate) has_gap: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Line {
    pub(crate) number: u64,
    pub(crate) time_ns: Option<i64>,
    pub(crate) text: String,
}
