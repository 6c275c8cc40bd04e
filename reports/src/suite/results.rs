//! A suite together with the warnings of its tests: what every output is made from.

use super::{Outcome, SuiteFacts, TestDetails, TestFacts};
use crate::Warnings;
use checkers_core::sorting::SharedSort;
use serde::Deserialize;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// A suite that has ended. It succeeds [`SuiteFacts`], which cannot grow.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct SuiteResults {
    /// The suite and its tests.
    pub facts: SuiteFacts,
    /// The warnings of each test, by [`TestFacts::number`].
    pub warnings: BTreeMap<usize, Warnings>,
    /// The details of each test, by the same number.
    pub details: BTreeMap<usize, TestDetails>,
}

/// One warning or note, with all tests that have it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct SharedWarning<'a> {
    /// As in [`Warnings::labelled`].
    pub label: &'static str,
    /// What it says.
    pub text: &'a str,
    /// The names of the tests.
    pub tests: Vec<&'a str>,
}

/// So many tests are named beside a warning; the others are counted.
const TESTS_NAMED_MAX: usize = 5;

impl From<SuiteFacts> for SuiteResults {
    fn from(facts: SuiteFacts) -> Self {
        Self { facts, warnings: BTreeMap::new(), details: BTreeMap::new() }
    }
}

impl SuiteResults {
    /// Reads the document of `results.json`, in which each test has its own warnings.
    ///
    /// # Errors
    /// The document has another shape.
    pub fn from_json(document: &Value) -> Result<Self, serde_json::Error> {
        let mut results = Self::from(SuiteFacts::deserialize(document)?);
        let tests = document["tests"].as_array().into_iter().flatten();
        for (test, stored) in results.facts.tests.iter().zip(tests) {
            results.warnings.insert(test.number, Warnings::deserialize(stored)?);
            let mut details = TestDetails::deserialize(stored)?;
            details.started_at.get_or_insert_with(|| results.facts.started_at.clone());
            results.details.insert(test.number, details);
        }
        Ok(results)
    }

    /// The document of `results.json`.
    ///
    /// # Errors
    /// As [`serde_json::to_value`].
    pub fn to_json(&self) -> Result<Value, serde_json::Error> {
        let mut document = serde_json::to_value(&self.facts)?;
        for (at, test) in self.facts.tests.iter().enumerate() {
            let warnings = serde_json::to_value(self.warnings.get(&test.number))?;
            for part in [warnings, serde_json::to_value(self.details.get(&test.number))?] {
                let Value::Object(fields) = part else { continue };
                for (name, value) in fields {
                    document["tests"][at][name] = value;
                }
            }
        }
        Ok(document)
    }

    /// As [`SuiteFacts::remember`], but a result counts only for the suite that produced it.
    pub fn remember(&mut self, mut last: Self) {
        let earlier = BTreeSet::from_iter(last.facts.tests.iter().map(|it| last.identity(it)));
        for test in &self.facts.tests {
            let is_kept = earlier.contains(&self.identity(test));
            self.details.entry(test.number).or_default().is_kept = is_kept;
        }
        last.facts.tests = last.new_results().cloned().collect();
        self.facts.remember(last.facts);
    }

    /// What tells one execution of a test from another.
    fn identity(&self, test: &TestFacts) -> (String, Option<String>, String) {
        let started_at = self.details.get(&test.number).and_then(|it| it.started_at.clone());
        (test.name.clone(), started_at, format!("{:.9}", test.seconds))
    }

    /// The tests whose results are not kept from an earlier suite.
    pub(super) fn new_results(&self) -> impl Iterator<Item = &TestFacts> {
        let is_kept =
            |test: &TestFacts| self.details.get(&test.number).is_some_and(|it| it.is_kept);
        self.facts.tests.iter().filter(move |test| !is_kept(test))
    }

    /// The warnings and notes of a test, each with its label.
    pub fn labelled(&self, test: &TestFacts) -> Vec<(&'static str, &str)> {
        self.warnings.get(&test.number).into_iter().flat_map(Warnings::labelled).collect()
    }

    /// Fails every test that passed with a warning.
    pub fn deny_warnings(&mut self) {
        for test in &mut self.facts.tests {
            if let Some(warnings) = self.warnings.get(&test.number) {
                test.deny(warnings);
            }
        }
    }

    /// `1 failed, 14 passed; 3 with warnings`.
    pub fn counts(&self) -> String {
        let is_warned = |test: &&TestFacts| {
            self.warnings.get(&test.number).is_some_and(|of_test| !of_test.warnings.is_empty())
        };
        match self.facts.tests.iter().filter(is_warned).count() {
            0 => self.facts.counts(),
            warned => format!("{}; {warned} with warnings", self.facts.counts()),
        }
    }

    /// Each distinct text once, warnings before notes: a limit of the machine affects most tests.
    pub fn shared_warnings(&self) -> Vec<SharedWarning<'_>> {
        let mut shared: Vec<SharedWarning<'_>> = Vec::new();
        let mut positions = BTreeMap::new();
        for test in &self.facts.tests {
            for (label, text) in self.labelled(test) {
                let at = *positions.entry((label, text)).or_insert(shared.len());
                if at == shared.len() {
                    shared.push(SharedWarning { label, text, tests: Vec::new() });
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
        self.label == crate::warnings::WARNING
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
    pub fn deny(&mut self, warnings: &Warnings) {
        if self.outcome == Outcome::Passed && !warnings.warnings.is_empty() {
            self.outcome = Outcome::Failed;
            let denied = Vec::from_iter(warnings.warnings.iter().map(|it| warnings.with_code(it)));
            self.why = Some(format!("--deny-warnings: {}", denied.join("; ")));
        }
    }
}
