//! A list of calls that takes the place of a case's workload and faults. Pure.

use checkers_core::history::Op;
use harness_case::{CaseDraft, TestCase};
use workloads::call_list::{self, Entry};
use workloads::catalogue::WorkloadOption;
use workloads::user_operations::UserOperations;
use workloads::user_operations::rounds::{ACROSS, ROUNDS};

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct CallList {
    /// What minimization may remove.
    pub(crate) entries: Vec<Entry>,
    /// The views that show the failure, and what comes between them.
    pub(crate) ending: Vec<Entry>,
}

impl CallList {
    /// That of `--set calls`.
    pub(crate) fn of_case(case: &TestCase) -> Option<Self> {
        let mut entries = case.listed_calls()?;
        let first_view = entries.iter().position(|it| matches!(it, Entry::View(_)));
        Some(Self { ending: entries.split_off(first_view.unwrap_or(entries.len())), entries })
    }

    pub(crate) fn all(&self) -> impl DoubleEndedIterator<Item = &Entry> {
        self.entries.iter().chain(&self.ending)
    }

    pub(crate) fn with_entries(&self, entries: Vec<Entry>) -> Self {
        Self { entries, ending: self.ending.clone() }
    }

    fn text(&self, case: &TestCase) -> String {
        call_list::print(&Vec::from_iter(self.all().cloned()), &case.node_names())
    }

    /// Lets a draft of this case send these calls.
    pub(crate) fn apply(&self, draft: &mut CaseDraft, case: &TestCase) {
        let replaced = [call_list::OPTION, ROUNDS, ACROSS, WorkloadOption::WITHOUT.name];
        let options = &mut draft.spec.options;
        options.retain(|it| !replaced.contains(&it.split('=').next().unwrap_or_default()));
        options.push(format!("{}={}", call_list::OPTION, self.text(case)));
    }

    /// The operation of its last call that changes data. The others usually only prepare for it.
    pub(crate) fn last_change(&self, case: &TestCase) -> Option<&Op> {
        let operations = UserOperations::of(&case.settings()).ok()?;
        self.all().rev().find_map(|entry| match entry {
            Entry::Call { op, .. } if operations.get(op.f)?.changes_data() => Some(op),
            _ => None,
        })
    }

    /// The operations and faults that cause its failure. Without a view, the last call shows it.
    pub(crate) fn names(&self) -> Vec<String> {
        let name = |entry: &Entry| match entry {
            Entry::Call { op, .. } => Some(op.f.to_owned()),
            Entry::Step(text) => Some(text.clone()),
            Entry::View(_) => None,
        };
        let mut names = Vec::from_iter(self.all().filter_map(name));
        names.truncate(names.len().saturating_sub(self.ending.is_empty().into()));
        names
    }

    /// Its entries as their user would write them.
    pub(crate) fn describe(&self, case: &TestCase) -> Vec<String> {
        let file = case.system.configuration.map(|it| &it.description);
        let call = |op: &Op| {
            let text = file.map(|it| it.describe_call(op.f, &op.value.to_json()));
            text.unwrap_or_default() + &op.key.map_or_default(|it| format!("  # key {it}"))
        };
        let line = |entry: &Entry| match entry {
            Entry::Call { op, may_fail: false, .. } => call(op),
            Entry::Call { op, may_fail: true, .. } => call(op) + "  # may fail",
            Entry::View(reads) => {
                format!("{}  # compared", String::from_iter(reads.iter().map(call)))
            }
            Entry::Step(text) => format!("{text}; heal"),
        };
        self.all().map(|entry| targets_core::secrets::mask(&line(entry)).to_string()).collect()
    }

    /// Drops its oldest entries, if it has more than these or does not fit into a command line.
    pub(super) fn with_latest(mut self, count: usize, case: &TestCase) -> Self {
        self.entries.drain(..self.entries.len().saturating_sub(count));
        while !self.entries.is_empty() && self.text(case).len() > call_list::BYTES_MAX {
            self.entries.drain(..self.entries.len().div_ceil(8));
        }
        self
    }
}
