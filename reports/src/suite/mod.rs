//! A suite of runs on one page, and as the files that a CI server reads.
//!
//! ```text
//!   SuiteFacts ---> index.html    for people: the failures first, each row opens its report
//!                |--> junit.xml     for the server's own list of tests
//!                |--> summary.md    for the page of the job
//!                '--> annotations   for the page of a change, where GitHub runs the suite
//! ```
//!
//! All texts are data, and may come from a system on trial: each file escapes them in its own way.

mod annotations;
mod details;
mod grid;
mod page;
mod results;
mod summary;
mod trend;

pub use annotations::annotations;
pub use details::{TestDetails, TestFinding};
pub use page::STYLE;
pub use results::SharedWarning;
pub use trend::Earlier;

use checkers_core::sorting::SharedSort;
use serde::{Deserialize, Serialize};

/// A suite that has ended.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SuiteFacts {
    /// The version of this description.
    pub format: u32,
    /// The suite's file.
    pub suite: String,
    /// The profile that was asked for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub profile: Option<String>,
    /// Which part of the tests this is: `2/5`. Nothing if it is all of them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shard: Option<String>,
    /// A checksum of the tests that its shards divide among themselves.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub selection: Option<u32>,
    /// When it began, in UTC: `2026-12-18T05:44:36Z`.
    pub started_at: String,
    /// How long it took.
    pub seconds: f64,
    /// The version of this program.
    pub version: String,
    /// The commit, the job and the machine, as far as they are known.
    pub origin: Vec<(String, String)>,
    /// The tests, in the order of the file.
    pub tests: Vec<TestFacts>,
    /// What earlier suites found whose results were written to the same place, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub earlier: Vec<Earlier>,
}

/// How a test of a suite ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    /// As expected.
    Passed,
    /// Not as expected.
    Failed,
    /// Not as expected, which this test may.
    Allowed,
    /// It could not be run, or control over it was lost.
    Error,
    /// It has no result: the suite has ended before it, or is still running.
    Skipped,
}

/// One test of a suite.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct TestFacts {
    /// Its place in the suite's file, from one; its runs are in a folder of that name.
    #[serde(default)]
    pub number: usize,
    /// Its name.
    pub name: String,
    /// How it ended.
    pub outcome: Outcome,
    /// The verdict that was expected.
    pub expected: String,
    /// The verdict, if there is one.
    pub verdict: Option<String>,
    /// Why, in a sentence: what breaks the claim, or what went wrong.
    pub why: Option<String>,
    /// How long it took, with every attempt.
    pub seconds: f64,
    /// Why it was tried again, for each attempt before the last one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub retried: Vec<String>,
    /// The command that repeats it.
    pub repeat_command: String,
    /// The run's report, relative to the suite's folder.
    pub report: Option<String>,
    /// Why its verdict is unknown.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub reasons: Vec<checkers_core::reason::Reason>,
    #[serde(flatten)]
    pub warnings: crate::Warnings,
    #[serde(flatten)]
    pub details: TestDetails,
}

impl Outcome {
    /// Every outcome, the worst first.
    pub const ALL: [Self; 5] =
        [Self::Failed, Self::Error, Self::Allowed, Self::Skipped, Self::Passed];

    /// The word for people.
    pub fn word(self) -> &'static str {
        match self {
            Self::Passed => "passed",
            Self::Failed => "failed",
            Self::Allowed => "allowed to fail",
            Self::Error => "error",
            Self::Skipped => "not run",
        }
    }

    /// The sign that stands for it where there is no room for a word.
    pub(crate) fn sign(self) -> &'static str {
        match self {
            Self::Passed => "✓",
            Self::Failed => "✕",
            Self::Error => "!",
            Self::Allowed => "~",
            Self::Skipped => "–",
        }
    }

    /// The class of its cell.
    pub(crate) fn class(self) -> &'static str {
        match self {
            Self::Passed => "passed",
            Self::Failed => "failed",
            Self::Error => "error",
            Self::Allowed | Self::Skipped => "soft",
        }
    }
}

/// `2 failed, 1 error, 14 passed`.
fn counts(outcomes: &[Outcome]) -> String {
    let kinds = Outcome::ALL.iter().filter_map(|kind| {
        let count = outcomes.iter().filter(|outcome| *outcome == kind).count();
        (count > 0).then(|| format!("{count} {}", kind.word()))
    });
    let kinds = kinds.collect::<Vec<_>>().join(", ");
    if kinds.is_empty() { "no tests".to_owned() } else { kinds }
}

impl SuiteFacts {
    /// How many tests ended so.
    pub fn count(&self, outcome: Outcome) -> usize {
        self.tests.iter().filter(|test| test.outcome == outcome).count()
    }

    /// Whether nothing is there to complain about.
    pub fn is_green(&self) -> bool {
        self.tests.iter().all(|test| matches!(test.outcome, Outcome::Passed | Outcome::Allowed))
    }

    /// `2 failed, 1 error, 14 passed`.
    fn count_outcomes(&self) -> String {
        counts(&self.tests.iter().map(|test| test.outcome).collect::<Vec<_>>())
    }

    /// The tests, those that failed first.
    pub(crate) fn worst_first(&self) -> Vec<&TestFacts> {
        let mut tests: Vec<&TestFacts> = self.tests.iter().collect();
        tests.shared_sort_by_key(|test| Outcome::ALL.iter().position(|one| *one == test.outcome));
        tests
    }
}

impl TestFacts {
    /// The directory of its runs, relative to the suite's.
    pub fn directory(&self) -> String {
        format!("runs/{:04}", self.number)
    }

    /// The output of a run that ended without a verdict, relative to the suite's directory.
    fn error_log(&self) -> Option<String> {
        (self.outcome == Outcome::Error).then(|| format!("{}/log.txt", self.directory()))
    }

    pub(crate) fn time(&self) -> String {
        format!("{:.1} s", self.seconds)
    }

    /// `expected invalid, was valid`, if the verdict is not the expected one.
    pub(crate) fn mismatch(&self) -> Option<String> {
        let verdict = self.verdict.as_ref().filter(|verdict| **verdict != self.expected)?;
        Some(format!("expected {}, was {verdict}", self.expected))
    }

    /// What [`Self::why`] says beyond the mismatch.
    pub(crate) fn detail(&self) -> Option<&str> {
        let why = self.why.as_deref()?;
        let rest = self.mismatch().and_then(|mismatch| why.strip_prefix(&mismatch));
        rest.map_or(Some(why), |rest| rest.strip_prefix(": "))
    }

    /// Why the test ended as it did. A violation or an unknown verdict explains itself only where
    /// a valid run was expected.
    pub fn reason(&self) -> Option<String> {
        match (self.mismatch(), &self.why) {
            (Some(mismatch), None) => Some(mismatch),
            (Some(mismatch), Some(why))
                if self.expected != "valid" && !why.starts_with(&mismatch) =>
            {
                Some(format!("{mismatch}: {why}"))
            }
            (_, why) => why.clone(),
        }
    }

    /// `at the 2nd attempt`, if there was more than one.
    pub fn attempt(&self) -> Option<String> {
        let number = self.retried.len() + 1;
        let ending = match (number % 10, number % 100) {
            (1, rest) if rest != 11 => "st",
            (2, rest) if rest != 12 => "nd",
            (3, rest) if rest != 13 => "rd",
            _ => "th",
        };
        (number > 1).then(|| format!("at the {number}{ending} attempt"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    pub(in crate::suite) fn suite(name: &str, outcome: Outcome) -> SuiteFacts {
        let test = |name: &str, outcome| TestFacts {
            number: 1,
            name: name.to_owned(),
            outcome,
            expected: "valid".to_owned(),
            verdict: Some("invalid".to_owned()),
            why: Some("read <b>1</b> | after 2".to_owned()),
            seconds: 1.25,
            retried: Vec::new(),
            repeat_command: "tribunal run raft --set 'a|b'".to_owned(),
            report: Some("runs/raft-register/x/report.html".to_owned()),
            reasons: Vec::new(),
            warnings: Default::default(),
            details: Default::default(),
        };
        SuiteFacts {
            format: 1,
            suite: "suite.toml".to_owned(),
            profile: None,
            shard: None,
            selection: None,
            started_at: "2026-12-18T05:44:36Z".to_owned(),
            seconds: 36.185_656,
            version: "0.1.0".to_owned(),
            origin: vec![("commit".to_owned(), "0123".to_owned())],
            tests: vec![test("first", Outcome::Passed), test(name, outcome)],
            earlier: Vec::new(),
        }
    }

    #[test]
    fn what_failed_comes_first_and_opens_its_report() {
        let page = suite("second", Outcome::Failed).index().unwrap();
        assert!(page.find("second").unwrap() < page.find("first").unwrap());
        assert!(page.contains("href=\"runs/raft-register/x/report.html\""));
        assert!(page.contains("1 failed, 1 passed"));
    }

    #[test]
    fn the_page_shows_what_earlier_suites_found_and_forgets_the_oldest() {
        let mut now = suite("second", Outcome::Passed);
        for outcome in [Outcome::Failed, Outcome::Passed].into_iter().cycle().take(40) {
            let mut next = suite("second", outcome);
            next.add_to_trend(now);
            now = next;
        }
        assert_eq!(now.earlier.len(), 30);
        let page = now.index().unwrap();
        assert_eq!(page.matches("commit 0123: 1 failed, 1 passed</title>").count(), 15);
        assert_eq!(page.matches("commit 0123: 2 passed</title>").count(), 16);
    }

    #[test]
    fn text_stays_text_in_every_file() {
        let hostile = "<script>alert(1)</script> [x](http://h) @all \u{1b}[2J | a\nb";
        let suite = suite(hostile, Outcome::Failed);
        for text in [suite.index().unwrap(), suite.junit().unwrap(), suite.markdown()] {
            assert!(!text.contains("<script>"), "{text}");
        }
        let summary = suite.markdown();
        assert!(!summary.contains("](http") && !summary.contains("@all"), "{summary}");
        assert_eq!(summary.lines().count(), 5, "{summary}");
        assert!(!suite.junit().unwrap().contains('\u{1b}'));
        assert!(!suite.index().unwrap().contains('\u{1b}'));
    }

    #[test]
    fn junit_counts_what_its_readers_count() {
        let text = suite("second", Outcome::Error).junit().unwrap();
        assert!(text.contains("tests=\"2\" failures=\"0\" errors=\"1\" skipped=\"0\""), "{text}");
        assert!(text.contains("<error message=\"read "), "{text}");
        assert!(text.contains("type=\"error\">read "), "GitLab shows only the body: {text}");
    }
}
