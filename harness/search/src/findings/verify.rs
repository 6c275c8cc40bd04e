//! Repeats a finding until it occurs, or has passed as often as its rate requires.

use super::finding::Finding;
use super::known::{KnownFinding, Listed};
use super::rate::{PASSES_MIN, Rate};
use crate::analysis::observation::Observation;
use crate::analysis::symptom::Cause;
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
            Self::Undecided => "undecided",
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
    /// If it is fixed, the probability that an unfixed system would have passed as often.
    pub chance: Option<f64>,
    /// The report of the run that `why` is about, or the command that repeats it.
    pub report: Option<String>,
    pub command: Option<String>,
}

/// What one run says. Of several, the greatest is reported.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum RunResult {
    Passed,
    Inconclusive,
    DifferentFailure,
    Occurred,
}

type Attempt = (RunResult, String, Option<Observation>);

pub struct Verifier<'a> {
    pub runner: &'a Runner<'a>,
    /// Failures that do not count as different ones.
    pub known: &'a [KnownFinding],
    /// So many runs are done whatever they show, to measure a rate.
    pub measured_runs: Option<usize>,
    /// Whether another scenario has the rate of the finding, so that this one needs none.
    pub is_further_case: bool,
}

impl Verifier<'_> {
    /// `progress` hears how many runs have ended, and how many are planned.
    pub fn verify(
        &self,
        entry: &KnownFinding,
        draft: &CaseDraft,
        progress: &mut (dyn FnMut(usize, usize) + Send),
    ) -> Result<Verification, Failure> {
        let (runner, mut listed, mut failed) = (self.runner, Listed::new(entry.clone()), 0);
        let mut worst: Attempt = (RunResult::Passed, String::new(), None);
        let planned = self.measured_runs.or(entry.rate.passes_needed()).unwrap_or(PASSES_MIN);
        while !runner.is_stopped() {
            let left = match self.measured_runs {
                Some(runs) if listed.runs < runs => runs - listed.runs,
                None if failed == 0 && listed.needs_another_run() => planned - listed.passes,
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
                    failed += usize::from(attempt.0 == RunResult::Occurred);
                    progress(listed.runs, planned);
                    if attempt.0 > worst.0 {
                        worst = attempt;
                    }
                },
            );
            if let (0, (RunResult::Inconclusive, why, None)) = (first, &worst) {
                return Err(Failure::SetUp(why.clone()));
            } else if listed.runs as u64 == first {
                break;
            }
        }
        Ok(conclude(&listed, self.is_further_case, failed, worst))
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
            Err(error) => Some((RunResult::Inconclusive, error.to_string(), None)),
        }
    }

    fn classify(&self, entry: &KnownFinding, observed: &Observation) -> (RunResult, String) {
        let outcome = match &observed.tried.outcome {
            CaseOutcome::Valid => observed
                .missed_faults
                .as_deref()
                .unwrap_or("not all of its faults took effect")
                .to_owned(),
            CaseOutcome::Vacuous(why) | CaseOutcome::Unknown(why) => why.clone(),
            CaseOutcome::Violation(it) => format!("a known finding ended the run: {}", it.sentence),
            CaseOutcome::Panicked(it) => format!("panicked at {}: {}", it.place, it.message),
        };
        if let Some(symptom) = entry.occurs_in(observed) {
            let own = observed.violations.iter().find(|it| it.symptom == symptom);
            return (RunResult::Occurred, own.map_or(outcome, |it| it.sentence.clone()));
        }
        let causes = Vec::from_iter(observed.steps.iter().map(Cause::of));
        for violation in &observed.violations {
            let other = Finding {
                symptom: violation.symptom.clone(),
                causes: causes.clone(),
                ..Finding::default()
            };
            if !self.known.iter().any(|it| it.excuses(&other)) {
                let title = other.symptom.signature().describe();
                return (RunResult::DifferentFailure, format!("{title}: {}", violation.sentence));
            }
        }
        let has_panicked = matches!(observed.tried.outcome, CaseOutcome::Panicked(_));
        let result = match entry.has_passed_in(observed) {
            true => RunResult::Passed,
            false if has_panicked || observed.has_stayed_down() => RunResult::DifferentFailure,
            false => RunResult::Inconclusive,
        };
        (result, outcome)
    }
}

fn conclude(
    listed: &Listed,
    is_further_case: bool,
    failed: usize,
    (result, detail, observed): Attempt,
) -> Verification {
    let Listed { entry, runs, passes } = listed;
    let chance = entry.rate.chance_of_passing(*passes);
    let needed = entry.rate.passes_needed().or(is_further_case.then_some(PASSES_MIN));
    let (answer, why) = match (result, needed) {
        (RunResult::Occurred, _) => {
            (Answer::StillOccurs, format!("in {failed} of {runs} runs: {detail}"))
        }
        (RunResult::DifferentFailure, _) => {
            (Answer::Undecided, format!("a different failure occurred. {detail}"))
        }
        _ if listed.has_passed_enough() => {
            let percent = (chance * 1e4).ceil().max(1.0) / 100.0;
            (
                Answer::Fixed,
                format!(
                    "{passes} runs passed; an unfixed system would do that with a chance of at most {percent} %"
                ),
            )
        }
        _ if is_further_case && *passes >= PASSES_MIN => (
            Answer::Fixed,
            format!("{passes} runs of this further case passed; it has no rate of its own"),
        ),
        (RunResult::Inconclusive, _) if 2 * passes < *runs => {
            (Answer::Undecided, format!("{} of {runs} runs had no result: {detail}", runs - passes))
        }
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
        chance: (answer == Answer::Fixed && !is_further_case).then_some(chance),
        command: observed
            .filter(|_| report.is_none())
            .map(|it| shell::command(&it.case.portable_words())),
        report,
    }
}
