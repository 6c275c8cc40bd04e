//! What a suite says across its tests: their warnings, and which results are new.

use super::{Outcome, SuiteFacts, TestFacts};
use crate::StatementKind;
use checkers_core::sorting::SharedSort;
use std::collections::{BTreeMap, BTreeSet};

/// One warning or note, with all tests that have it.
#[derive(Clone, Debug, PartialEq, Eq)]

pub struct SharedWarning<'a> {
    pub kind: StatementKind,
    /// What it says.
    pub text: &'a str,
    /// The names of the tests.
    pub tests: Vec<&'a str>,
}

/// So many tests are named beside a warning; the others are counted.
const TESTS_NAMED_MAX: usize = 5;

impl SuiteFacts {
    /// Adds the last suite in the same directory to the trend. A result counts only for the suite
    /// that produced it.
    pub fn remember(&mut self, mut last: Self) {
        let earlier = BTreeSet::from_iter(last.tests.iter().map(TestFacts::identity));
        for test in &mut self.tests {
            test.details.is_kept = earlier.contains(&test.identity());
        }
        last.tests.retain(|test| !test.details.is_kept);
        self.add_to_trend(last);
    }

    /// The tests whose results are not kept from an earlier suite.
    pub(super) fn new_results(&self) -> impl Iterator<Item = &TestFacts> {
        self.tests.iter().filter(|test| !test.details.is_kept)
    }

    /// Fails every test that passed with a warning.
    pub fn deny_warnings(&mut self) {
        self.tests.iter_mut().for_each(TestFacts::deny_warnings);
    }

    /// `1 failed, 14 passed; 3 with warnings`.
    pub fn counts(&self) -> String {
        match self.tests.iter().filter(|test| test.warnings.has_unaccepted()).count() {
            0 => self.count_outcomes(),
            warned => format!("{}; {warned} with warnings", self.count_outcomes()),
        }
    }

    /// Each distinct text once, warnings before notes: a limit of the machine affects most tests.
    pub fn shared_warnings(&self) -> Vec<SharedWarning<'_>> {
        let mut shared: Vec<SharedWarning<'_>> = Vec::new();
        let mut positions = BTreeMap::new();
        for test in &self.tests {
            for statement in test.warnings.all() {
                let (kind, text) = (statement.kind, statement.text.as_str());
                let at = *positions.entry((kind, text)).or_insert(shared.len());
                if at == shared.len() {
                    shared.push(SharedWarning { kind, text, tests: Vec::new() });
                }
                shared[at].tests.push(&test.name);
            }
        }
        shared.shared_sort_by_key(|one| !one.is_warning());
        shared
    }
}

impl SharedWarning<'_> {
    /// Whether `--deny-warnings` fails on it.
    pub fn is_warning(&self) -> bool {
        self.kind == StatementKind::Warning
    }

    /// `a, b, c, d, e and 7 more`.
    pub fn test_names(&self) -> String {
        let (named, others) = self.tests.split_at(self.tests.len().min(TESTS_NAMED_MAX));
        match others.len() {
            0 => named.join(", "),
            more => format!("{} and {more} more", named.join(", ")),
        }
    }
}

impl TestFacts {
    /// Fails this test if it passed with a warning.
    pub fn deny_warnings(&mut self) {
        if self.outcome == Outcome::Passed && self.warnings.has_unaccepted() {
            self.outcome = Outcome::Failed;
            self.why = Some(format!("--deny-warnings: {}", self.warnings.unaccepted().join("; ")));
        }
    }

    pub(super) fn labelled_statements(&self) -> Vec<(&'static str, &str)> {
        self.warnings.all().iter().map(|it| (it.kind.label(), it.text.as_str())).collect()
    }

    /// What tells one execution of a test from another.
    fn identity(&self) -> (String, Option<String>, String) {
        (self.name.clone(), self.details.started_at.clone(), format!("{:.9}", self.seconds))
    }
}
