//! Repeats a finding until it occurs, or has passed as often as its rate requires.

use super::current_baseline::{NoBaseline, renew_baseline};
use super::finding::Finding;
use super::known::{KnownFinding, Listed};
use super::rate::{CHANCE_MAX, PASSES_MIN, Rate};
use crate::analysis::observation::{Observation, PRESUMED_ERROR};
use crate::analysis::symptom::{Cause, Symptom};
use crate::execution::capacity::Purpose;
use crate::execution::pool::Pool;
use crate::execution::runner::{AttemptError, Runner};
use harness_case::CaseDraft;
use harness_config::exit::{Ending, Failure};
use harness_config::terminal::screen::harmless_sentence;
use harness_config::terminal::shell;
use harness_run::executor::outcome::CaseOutcome;
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Answer {
    Fixed,
    Undecided,
    StillOccurs,
}

impl Answer {
    pub fn words(self) -> &'static str {
        match self {
            Self::Fixed => "fixed",
            Self::Undecided => "unknown",
            Self::StillOccurs => "still occurs",
        }
    }
}

/// The result for one entry.
#[derive(Debug, Serialize, Deserialize)]
pub struct Verification {
    pub name: String,
    pub title: String,
    pub answer: Answer,
    pub why: String,
    /// Of the runs that either passed or had the bug.
    pub rate: Rate,
    #[serde(default)]
    pub runs: RunCounts,
    /// If it is fixed, the most that an unfixed system has as its chance to get that answer.
    pub chance: Option<f64>,
    /// The report of the run that `why` is about, or the command that repeats it.
    pub report: Option<String>,
    pub command: Option<String>,
}

/// Every run that has ended, by its result.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct RunCounts {
    passed: usize,
    inconclusive: usize,
    not_completed: usize,
    other_failure: usize,
    occurred: usize,
    /// Those of `passed` that had only other findings, which were known before.
    with_known_findings: usize,
}

impl RunCounts {
    /// Over all runs, so that those without a result lower it.
    pub fn rate(&self) -> Rate {
        Rate { failed: self.occurred, runs: self.by_result().iter().map(|it| it.0).sum() }
    }

    fn add(&mut self, (result, _, observed): &Attempt) {
        let has_failed = observed.as_ref().is_some_and(Observation::has_failed);
        self.with_known_findings += usize::from(*result == RunResult::Passed && has_failed);
        *match result {
            RunResult::Passed => &mut self.passed,
            RunResult::Inconclusive => &mut self.inconclusive,
            RunResult::NotCompleted => &mut self.not_completed,
            RunResult::DifferentFailure => &mut self.other_failure,
            RunResult::Occurred => &mut self.occurred,
        } += 1;
    }

    fn by_result(&self) -> [(usize, &'static str); 6] {
        [
            (self.occurred, "had the finding"),
            (self.passed.saturating_sub(self.with_known_findings), "passed"),
            (self.with_known_findings, "had only another known finding"),
            (self.other_failure, "had a different failure"),
            (self.inconclusive, "had an unknown verdict"),
            (self.not_completed, "could not be completed"),
        ]
    }
}

impl std::fmt::Display for RunCounts {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let parts = self.by_result().into_iter().filter(|(count, _)| *count > 0);
        let parts = Vec::from_iter(parts.map(|(count, what)| format!("{count} {what}")));
        out.write_str(&if parts.is_empty() { "none".to_owned() } else { parts.join(", ") })
    }
}

/// What one run says. Of several, the greatest is reported.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum RunResult {
    Passed,
    Inconclusive,
    /// It has no verdict, as when the system does not start.
    NotCompleted,
    DifferentFailure,
    Occurred,
}

const UNCOUNTED_EFFECTS: &str = "without a fault, the test no longer has a fixed number of \
    effects, so a lost one would go unnoticed; explore it again";

type Attempt = (RunResult, String, Option<Observation>);

pub struct Verifier<'a> {
    pub runner: &'a Runner<'a>,
    /// Failures that do not count as different ones.
    pub known: &'a [KnownFinding],
    /// So many runs are done whatever they show, to measure a rate.
    pub measured_runs: Option<usize>,
    /// Whether another scenario has the rate of the finding, so that this one needs none.
    pub is_further_case: bool,
    /// The flags that override settings of the finding.
    pub changes: &'a [String],
}

impl Verifier<'_> {
    /// The runs that it takes unless the finding occurs.
    pub fn planned_runs(&self, entry: &KnownFinding) -> usize {
        self.measured_runs.or(entry.rate.passes_needed()).unwrap_or(PASSES_MIN)
    }

    /// `progress` hears how many runs have ended, and how many are planned.
    pub fn verify(
        &self,
        entry: &KnownFinding,
        draft: &CaseDraft,
        progress: &mut (dyn FnMut(usize, usize) + Send),
    ) -> Result<Verification, Failure> {
        let (runner, mut listed) = (self.runner, Listed::new(entry.clone()));
        let (mut draft, mut counts) = (draft.clone(), RunCounts::default());
        if let Err(why) = renew_baseline(&mut draft, runner) {
            return self.conclude_without_baseline(listed, why);
        }
        let mut presumed_errors = 0;
        let mut worst: Attempt = (RunResult::Passed, String::new(), None);
        let planned = self.planned_runs(entry);
        while !runner.is_stopped() {
            let left = match self.measured_runs {
                Some(runs) if listed.runs < runs => runs - listed.runs,
                None if counts.occurred == 0 && listed.needs_another_run() => {
                    planned - listed.passes
                }
                _ => break,
            };
            // The first run shows whether the system starts, and whether its nodes are shared.
            let (first, count) = (listed.runs as u64, left.min(4 * listed.runs + 1) as u64);
            let pool = Pool {
                capacity: &runner.capacity,
                purpose: Purpose::Case,
                jobs: first..first + count,
                is_ordered: false,
                is_last: &|it: &Attempt| {
                    it.0 == RunResult::Occurred && self.measured_runs.is_none()
                },
                is_stopped: &|| runner.is_stopped(),
            };
            pool.run(
                |number, stop| self.attempt(entry, draft.clone(), number, stop),
                |_, attempt| {
                    listed.runs += 1;
                    listed.passes += usize::from(attempt.0 == RunResult::Passed);
                    counts.add(&attempt);
                    if let (RunResult::Passed, _, Some(observed)) = &attempt
                        && let Some(baseline) = &draft.spec.baseline
                    {
                        presumed_errors +=
                            usize::from(observed.has_presumed_error(baseline.effects));
                    }
                    progress(listed.runs, planned);
                    if attempt.0 > worst.0 {
                        worst = attempt;
                    }
                },
            );
            if let (0, (RunResult::NotCompleted, why, _)) = (first, &worst) {
                return Err(Failure::SetUp(why.clone()));
            } else if listed.runs as u64 == first {
                break;
            }
        }
        let mut verification = conclude(self, &listed, counts, worst);
        if verification.answer == Answer::Fixed && presumed_errors > 0 {
            verification.why += &format!(
                ". Not tested: lost writes in {presumed_errors} of them, where {PRESUMED_ERROR}"
            );
        }
        Ok(verification)
    }

    /// The run that shows why an explored test has no baseline is then the only one that counts.
    fn conclude_without_baseline(
        &self,
        mut listed: Listed,
        why: NoBaseline,
    ) -> Result<Verification, Failure> {
        let mut counts = RunCounts::default();
        let attempt = match why {
            NoBaseline::Failed(observed) => {
                let (result, why) = self.classify(&listed.entry, &observed);
                (result.max(RunResult::Inconclusive), harmless_sentence(&why), Some(*observed))
            }
            NoBaseline::UncountedEffects => {
                (RunResult::Inconclusive, UNCOUNTED_EFFECTS.to_owned(), None)
            }
            NoBaseline::NotCompleted(AttemptError::Interrupted) => {
                let no_run = (RunResult::Passed, String::new(), None);
                return Ok(conclude(self, &listed, counts, no_run));
            }
            NoBaseline::NotCompleted(error) => return Err(Failure::SetUp(error.to_string())),
        };
        listed.runs = 1;
        counts.add(&attempt);
        Ok(conclude(self, &listed, counts, attempt))
    }

    /// Nothing if the run was stopped.
    fn attempt(
        &self,
        entry: &KnownFinding,
        mut draft: CaseDraft,
        number: u64,
        stop: &dyn Fn() -> bool,
    ) -> Option<Attempt> {
        // The stored seed fails again only on the same build, and would bias a rate.
        draft.spec.seed.take_if(|_| number > 0 || self.measured_runs.is_some());
        let case = draft.resolve().map_err(AttemptError::Broken);
        match case.and_then(|case| self.runner.repeat(&case, stop)) {
            Ok(observed) => {
                if observed.has_stayed_down() && self.runner.has_shared_nodes() {
                    let why = "the service has not recovered from its faults, so it gets no more";
                    self.runner.halt(Ending::Unknown, why.to_owned());
                }
                let (result, why) = self.classify(entry, &observed);
                Some((result, harmless_sentence(&why), Some(observed)))
            }
            Err(AttemptError::Interrupted) => None,
            Err(error) => Some((RunResult::NotCompleted, error.to_string(), None)),
        }
    }

    fn classify(&self, entry: &KnownFinding, observed: &Observation) -> (RunResult, String) {
        let doubt = entry.why_inconclusive(observed);
        if let Some(symptom) = entry.occurs_in(observed) {
            let own = observed.violations.iter().find(|it| it.symptom == symptom);
            return (
                RunResult::Occurred,
                own.map(|it| it.sentence.clone()).or(doubt).unwrap_or_default(),
            );
        }
        let causes = Vec::from_iter(observed.steps.iter().map(Cause::of));
        for violation in &observed.violations {
            let is_known = |symptom: &Symptom| {
                let (caused_by, causes) = (Some(violation.caused_by.clone()), causes.clone());
                let other =
                    Finding { symptom: symptom.clone(), caused_by, causes, ..Finding::default() };
                self.known.iter().any(|it| it.excuses(&other))
                    || entry.found_with.iter().any(|it| it.covers(&symptom.signature()))
            };
            // The rate of a loss counts only proven losses, so its bound holds without this one.
            let is_known_unless_own = |[stale, lost]: [Symptom; 2]| {
                is_known(&stale) && (is_known(&lost) || entry.has_symptom(&lost))
            };
            if !is_known(&violation.symptom)
                && !violation.symptom.interpretations().is_some_and(is_known_unless_own)
            {
                let title = violation.symptom.signature().describe();
                return (RunResult::DifferentFailure, format!("{title}: {}", violation.sentence));
            }
        }
        let has_panicked = matches!(observed.tried.outcome, CaseOutcome::Panicked(_));
        match doubt {
            None => (RunResult::Passed, String::new()),
            Some(why) if has_panicked || observed.has_stayed_down() => {
                (RunResult::DifferentFailure, why)
            }
            Some(why) => (RunResult::Inconclusive, why),
        }
    }
}

fn conclude(
    &Verifier { is_further_case, changes, .. }: &Verifier<'_>,
    listed: &Listed,
    counts: RunCounts,
    (result, detail, observed): Attempt,
) -> Verification {
    let (Listed { entry, runs, passes, .. }, failed) = (listed, counts.occurred);
    let needed = entry.rate.passes_needed().or(is_further_case.then_some(PASSES_MIN));
    let (answer, why) = match (result, needed) {
        (RunResult::Occurred, _) => {
            (Answer::StillOccurs, format!("in {failed} of {runs} runs: {detail}"))
        }
        (RunResult::DifferentFailure, _) => {
            (Answer::Undecided, format!("a different failure occurred. {detail}"))
        }
        (RunResult::NotCompleted, _) => (
            Answer::Undecided,
            format!("a run could not be completed: {}", harmless_sentence(&detail)),
        ),
        (RunResult::Inconclusive, _) if 2 * passes < *runs => (
            Answer::Undecided,
            format!("{} of {runs} runs had an unknown verdict: {detail}", runs - passes),
        ),
        _ if entry.rate.failed > 0 && !entry.has_rate_for(changes) => {
            let changes = if changes.is_empty() { "those in its file" } else { &changes.join(" ") };
            let why = format!(
                "{passes} runs passed, but its rate was measured with other settings than {changes}; on \
                 the unfixed system, repeat this command with --measure 50"
            );
            (Answer::Undecided, harmless_sentence(&why))
        }
        _ if listed.has_passed_enough() => {
            let why = format!(
                "{passes} runs passed; an unfixed system gets this answer with a chance of at most {} %",
                100.0 * CHANCE_MAX
            );
            (Answer::Fixed, why)
        }
        _ if is_further_case && *passes >= PASSES_MIN => (
            Answer::Fixed,
            format!("{passes} runs of this further case passed; it has no rate of its own"),
        ),
        (_, Some(needed)) => (
            Answer::Undecided,
            format!("it was stopped after {passes} of the {needed} passing runs that it needs"),
        ),
        (_, None) => (
            Answer::Undecided,
            format!(
                "{passes} runs passed, but it has no measured rate; on the unfixed system, run `tribunal verify` with --measure 50"
            ),
        ),
    };
    let mut observed = observed.filter(|_| answer != Answer::Fixed);
    let report = observed
        .as_mut()
        .and_then(|it| it.keep("".as_ref()))
        .map(|run| format!("{run}/report.html"));
    Verification {
        name: harmless_sentence(&entry.name),
        title: harmless_sentence(
            &entry.title.clone().unwrap_or_else(|| entry.symptom().signature().describe()),
        ),
        answer,
        why,
        rate: Rate { failed, runs: failed + passes },
        chance: (answer == Answer::Fixed && !is_further_case).then_some(CHANCE_MAX),
        runs: counts,
        command: observed
            .filter(|_| report.is_none())
            .map(|it| shell::command(&it.case.portable_words())),
        report,
    }
}
