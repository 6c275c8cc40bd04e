//! Simulates and shrinks a test in this process.

use checkers_core::verdict::Verdict;
use harness_case::backends::Selection;
use harness_case::{CaseDraft, TestCase};
use harness_config::PartialSpec;
use harness_config::exit::Failure;
use harness_run::trial::simulated::{StoredTrial, keep};
use harness_run::verdict::fault_coverage::unplanned;
use harness_search::shrink::{ShrinkBudget, shrink_in_memory};
use std::fmt;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// A run that was checked and stored. It prints as its verdict, its seed and its report.
#[derive(Debug)]
#[must_use = "a violation is no error: call `assert_valid`"]
pub struct TestRun {
    case: TestCase,
    verdict: Verdict,
    directory: PathBuf,
}

pub(super) fn simulate(test: &str, arguments: &str) -> Result<TestRun, Failure> {
    let refuse = |why: &str| Failure::Usage(format!("{arguments}: {why}"));
    let words = shlex::split(arguments).ok_or_else(|| refuse("a quote is not closed"))?;
    let mut given = PartialSpec::parse(words)?;
    if given.workload.replace(test.to_owned()).is_some() {
        return Err(refuse("remove --workload, which `Test::new` has chosen"));
    }
    given.on.get_or_insert(Selection::simulator().to_string());
    let draft = CaseDraft::load(given)?;
    if !draft.environment()?.is_simulated()
        || draft.system.configuration.is_some()
        || draft.spec.deny_warnings
    {
        return Err(refuse("real nodes, system files and --deny-warnings need `Test::main`"));
    }
    let case = draft.resolve()?;
    if let Some(fault) = case.missing_claims(|_| true).first() {
        return Err(refuse(&format!("{fault} needs more --nodes")));
    }
    if let Some(fault) = unplanned(&case.spec.faults, &case.faults, &case.plan).first() {
        return Err(refuse(&format!("--time has no room for {}", fault.name)));
    }
    TestRun::store(case, "run by a test", false)
}

impl TestRun {
    /// The worst result of all checks.
    pub fn verdict(&self) -> &Verdict {
        &self.verdict
    }

    /// Where its history, verdict and report are.
    pub fn directory(&self) -> &Path {
        &self.directory
    }

    /// Its HTML report.
    pub fn report(&self) -> PathBuf {
        self.directory.join("report.html")
    }

    /// Fails the calling test unless the run is valid.
    ///
    /// # Panics
    /// If the verdict is `invalid` or `unknown`.
    #[track_caller]
    pub fn assert_valid(&self) {
        assert!(self.verdict == Verdict::Valid, "{self}");
    }

    /// Searches for the smallest run that fails the same check, and stores it.
    ///
    /// # Errors
    /// This run is not invalid, or the result cannot be stored.
    pub fn shrink(&self, time_limit: Duration) -> Result<Self, Failure> {
        let budget = ShrinkBudget::within(time_limit);
        let shrunk = shrink_in_memory(self.case.clone(), None, budget, &|| false, &mut |_| {})?;
        Self::store(shrunk.best.case, "shrunk by a test", true)
    }

    fn store(case: TestCase, origin: &str, has_trace: bool) -> Result<Self, Failure> {
        let StoredTrial { run, sentence, mut failures, .. } =
            keep(&case, &case.spec.store, origin, has_trace, None)?;
        match failures.pop() {
            // A full disk must not hide a violation.
            Some(failure) if sentence.verdict == Verdict::Valid => Err(failure),
            _ => Ok(Self { case, verdict: sentence.verdict, directory: run.path().to_owned() }),
        }
    }
}

impl fmt::Display for TestRun {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.verdict {
            Verdict::Valid => write!(f, "valid"),
            Verdict::Unknown { why, .. } => write!(f, "unknown: {why}"),
            Verdict::Invalid { evidence } => write!(f, "invalid: {}", evidence.sentence()),
        }?;
        write!(f, "\nseed: {}\nreport: {}", self.case.seed.0, self.report().display())
    }
}
