//! What earlier suites of the same folder found, beside what this one did.

use super::{Outcome, SuiteFacts};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Suites that are remembered.
const SUITES_MAX: usize = 30;

/// Results of tests that are remembered over all suites: a long suite remembers fewer of them.
const RESULTS_MAX: usize = 20_000;

/// The picture's sizes.
const BAR_WIDTH: usize = 12;
const BAR_STEP: usize = 15;
const HEIGHT: usize = 56;

/// A suite that ended before this one.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Earlier {
    /// When it began.
    pub started_at: String,
    /// The commit, if it is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub commit: Option<String>,
    /// How long it took.
    pub seconds: f64,
    /// How each test ended, by name.
    pub tests: BTreeMap<String, Outcome>,
}

impl SuiteFacts {
    /// Remembers the suite whose results lie where these will, and what that one remembered.
    pub(super) fn add_to_trend(&mut self, mut last: Self) {
        let tests = last.tests.iter().map(|test| (test.name.clone(), test.outcome)).collect();
        let earlier = Earlier {
            started_at: last.started_at.clone(),
            commit: last.commit().map(str::to_owned),
            seconds: last.seconds,
            tests,
        };
        last.earlier.push(earlier);
        let mut results = 0;
        let fits = last.earlier.iter().rev().take(SUITES_MAX).take_while(|earlier| {
            results += earlier.tests.len();
            results <= RESULTS_MAX
        });
        let first = last.earlier.len() - fits.count();
        self.earlier = last.earlier.split_off(first);
    }

    /// The commit that it has tested, if that is known.
    pub fn commit(&self) -> Option<&str> {
        self.origin.iter().find(|(name, _)| name == "commit").map(|(_, commit)| commit.as_str())
    }
}

/// A suite as a column: from the top what failed, could not be held, may fail, and passed.
pub(super) struct Column {
    pub(super) x: usize,
    pub(super) title: String,
    pub(super) parts: Vec<Part>,
}

/// A part of a column or a row of marks.
pub(super) struct Part {
    pub(super) class: &'static str,
    pub(super) y: String,
    pub(super) height: String,
}

/// The picture over all suites, the newest at the right.
pub(super) struct Trend {
    pub(super) columns: Vec<Column>,
    pub(super) width: usize,
    pub(super) height: usize,
    pub(super) bar: usize,
}

impl Trend {
    /// Nothing if there is nothing to compare with. `now` has the outcomes that are new.
    pub(super) fn of(suite: &SuiteFacts, now: Vec<Outcome>) -> Option<Self> {
        if suite.earlier.is_empty() {
            return None;
        }
        let earlier = suite.earlier.iter().map(|earlier| {
            let outcomes = earlier.tests.values().copied().collect::<Vec<_>>();
            (&earlier.started_at, earlier.commit.as_deref(), outcomes)
        });
        let all = earlier.chain([(&suite.started_at, suite.commit(), now)]);
        let columns: Vec<Column> = all
            .enumerate()
            .map(|(at, (started_at, commit, outcomes))| {
                let commit = commit.map_or(String::new(), |commit| {
                    format!(", commit {}", commit.chars().take(12).collect::<String>())
                });
                let counts = super::counts(&outcomes);
                Column {
                    x: at * BAR_STEP,
                    title: format!("{started_at}{commit}: {counts}"),
                    parts: parts(&outcomes),
                }
            })
            .collect();
        Some(Self { width: columns.len() * BAR_STEP, height: HEIGHT, bar: BAR_WIDTH, columns })
    }
}

fn parts(outcomes: &[Outcome]) -> Vec<Part> {
    let height = |count: usize| (HEIGHT * count) as f64 / outcomes.len().max(1) as f64;
    let mut y = 0.0;
    let mut parts = Vec::new();
    for outcome in Outcome::ALL {
        let height = height(outcomes.iter().filter(|other| **other == outcome).count());
        if height > 0.0 {
            // A single failure among thousands has to be seen.
            let shown = height.max(1.5);
            parts.push(Part {
                class: outcome.class(),
                y: format!("{y:.1}"),
                height: format!("{shown:.1}"),
            });
        }
        y += height;
    }
    // What is drawn last lies above: the worst.
    parts.reverse();
    parts
}
