//! A failing case of a hunt, and the run that shows it.

use super::observation::Observation;
use super::recipe::{Rate, Recipe};
use super::runner::RUNS;
use super::symptom::{Cause, Symptom, includes_all};
use crate::run::executor::outcome::CaseOutcome;
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::fs;
use std::path::{Component, Path, PathBuf};

/// The check of a case in which a bundled system or the harness panicked.
pub(crate) const PANIC: &str = "panic";

/// How the subdirectory of a hunt that was set aside begins.
pub(super) const EARLIER: &str = "before-";

const EXPLAINED_FAULTS_MAX: usize = 3;

const SIMILAR_RUNS_MAX: usize = 5;

/// So many further cases of a crash that rarely reproduces are minimized.
const RETRIES_MAX: usize = 3;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Finding {
    pub(crate) number: usize,
    #[serde(flatten)]
    pub(crate) symptom: Symptom,
    pub(crate) sentence: String,
    pub(crate) found_after_ms: u64,
    /// The failing cases that it explains.
    pub(crate) cases: u64,
    /// A run that shows it, see [`Self::run_path`].
    pub(crate) run: Option<String>,
    /// The runs of cases that are counted with it, and may still be a different bug.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) similar_runs: Vec<String>,
    /// The name of the entry of `--known` that explains it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) known: Option<String>,
    /// Whether its case has passed without the causes of the findings that it resembles.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_attributed: bool,
    pub(crate) scenario: Vec<String>,
    pub(crate) faults: usize,
    pub(crate) causes: Vec<Cause>,
    /// Lines that say what its power failures left on the disks.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) crash_states: Vec<String>,
    /// The command that runs the scenario, without `--scenario`.
    pub(crate) command: Vec<String>,
    pub(crate) rate: Rate,
    pub(crate) is_minimized: bool,
    /// How many of its other cases were minimized too.
    pub(crate) retries: usize,
    /// Its run was simulated, and a replay of it was identical.
    pub(crate) replays: bool,
    /// The operations of its run, once the shrinker has written them down.
    pub(crate) operations: Option<usize>,
    /// The number, the seed and the command line of the case that found it.
    pub(crate) index: u64,
    pub(crate) seed: u64,
    pub(crate) words: Vec<String>,
    /// The first check that failed in that case, its claim, and the size of its evidence.
    pub(crate) checker: String,
    pub(crate) claim: String,
    pub(crate) evidence_ops: usize,
    pub(crate) harness_panicked: bool,
    /// Why its run could not be stored.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) damage: Vec<String>,
}

impl Finding {
    /// Nothing if the case of this system has not failed.
    pub(crate) fn of_outcome(outcome: &CaseOutcome, system: &str) -> Option<Self> {
        let mut new = Self { number: 1, cases: 1, ..Self::default() };
        match outcome.clone() {
            CaseOutcome::Violation(it) => {
                (new.checker, new.claim, new.sentence) = (it.checker, it.claim, it.sentence);
                new.evidence_ops = it.evidence_ops;
            }
            CaseOutcome::Panicked(panic) => {
                new.harness_panicked = !panic.is_of(system);
                let who = if new.harness_panicked { "the harness" } else { system };
                (new.checker, new.claim) = (PANIC.to_owned(), format!("{who} does not panic"));
                new.sentence = format!("{who} panicked at {}: {}", panic.place, panic.message);
            }
            _ => return None,
        }
        new.symptom.check.clone_from(&new.checker);
        Some(new)
    }

    /// That of a failing case, whose run stays in `directory`.
    pub(crate) fn new(observed: &mut Observation, directory: &Path) -> Option<Self> {
        let case = &observed.case;
        let mut new = Self::of_outcome(&observed.tried.outcome, case.target.name)?;
        (new.seed, new.words, new.faults) = (case.seed.0, case.portable_words(), case.plan.len());
        new.replays = observed.replays();
        if observed.run.is_some() {
            new.improve(&observed.recipe(), Some(observed), Rate::default(), directory);
        }
        Some(new)
    }

    /// One for each symptom of a case. They share its run.
    pub(super) fn all_of(observed: &mut Observation, directory: &Path) -> Vec<Self> {
        if observed.run.is_none() {
            return Vec::from_iter(Self::new(observed, directory));
        }
        let findings = observed.violations().into_iter().filter_map(|violation| {
            observed.focus_on(&violation.symptom);
            Self::new(observed, directory)
        });
        findings.collect()
    }

    pub(super) fn runs(&self) -> impl Iterator<Item = &String> {
        self.run.iter().chain(&self.similar_runs)
    }

    /// The directory of its run. That of a bundled simulation is in the hunt's store.
    pub(crate) fn run_path(&self, directory: &Path) -> Option<PathBuf> {
        let run = self.run.as_deref()?;
        if !self.is_run_in_store() {
            return Some(directory.join(run));
        }
        let hunt = directory.parent().filter(|_| is_set_aside(directory)).unwrap_or(directory);
        Some(match hunt.parent().filter(|parent| parent.ends_with("hunts")) {
            Some(hunts) => hunts.with_file_name(run),
            None => hunt.join("../..").join(run),
        })
    }

    pub(super) fn is_run_in_store(&self) -> bool {
        self.run.as_deref().is_some_and(|run| store_of(run).is_none() && stays_below(run))
    }

    /// Takes a better scenario, and gives the run that it no longer needs.
    pub(crate) fn improve(
        &mut self,
        recipe: &Recipe,
        observed: Option<&mut Observation>,
        rate: Rate,
        directory: &Path,
    ) -> Option<String> {
        (self.scenario, self.faults, self.rate) = (recipe.lines(), recipe.faults(), rate);
        self.causes = recipe.steps.iter().map(Cause::of).collect();
        self.command = recipe.command().unwrap_or_default();
        let observed = observed?;
        // Of many faults, the last need not be the ones that matter.
        let lines = observed
            .crash_states
            .explanation
            .iter()
            .filter(|_| self.faults <= EXPLAINED_FAULTS_MAX);
        self.crash_states = lines.cloned().collect();
        self.operations = observed.case.operations.as_ref().map(Vec::len);
        (self.symptom, self.sentence) = observed.violation.clone()?;
        self.replays = observed.replays();
        std::mem::replace(&mut self.run, observed.keep(directory))
    }

    /// Whether it waits to be minimized.
    pub(super) fn is_pending(&self) -> bool {
        !self.is_minimized && self.known.is_none()
    }

    /// Whether enough is known to compare it with other findings.
    pub(super) fn is_identified(&self) -> bool {
        self.symptom.crash.is_some() || self.is_minimized || self.is_attributed
    }

    /// Whether it is a crash whose scenario fails in less than a quarter of its runs.
    fn is_unreliable(&self) -> bool {
        self.is_minimized && self.symptom.has_message() && 4 * self.rate.failed < self.rate.runs
    }

    /// Whether another case with its message may give a better scenario.
    pub(super) fn wants_another_case(&self) -> bool {
        self.is_unreliable() && self.retries < RETRIES_MAX
    }

    /// Sorts it before the findings that it may explain, and those that reproduce worse.
    pub(super) fn generality(&self) -> impl Ord + use<> {
        let unreliability = self.is_unreliable().then_some(Reverse(self.rate.failed));
        (!self.is_minimized, unreliability, if self.is_minimized { self.causes.len() } else { 0 })
    }

    /// Whether the other one has the same message, or else all the faults that this one needs.
    pub(super) fn may_explain(&self, other: &Self) -> bool {
        self.symptom.is_like(&other.symptom)
            && (self.symptom.crash.is_some()
                || self.is_minimized && includes_all(&other.causes, &self.causes))
    }

    pub(super) fn is_same_as(&self, other: &Self) -> bool {
        self.known == other.known
            && !(self.wants_another_case() && other.is_pending())
            && (self.known.is_some() || other.is_identified() && self.may_explain(other))
    }

    /// Counts the cases of another finding. Only an equal message makes its runs redundant.
    pub(super) fn absorb(&mut self, other: &Self) {
        self.cases += other.cases;
        self.retries += other.retries + usize::from(other.is_minimized);
        if self.symptom.crash.is_none() || self.symptom != other.symptom {
            self.similar_runs.extend(other.runs().cloned());
            self.similar_runs.truncate(SIMILAR_RUNS_MAX);
        }
    }

    /// The name of its scenario's file.
    pub(crate) fn file(&self) -> String {
        format!("finding-{}.txt", self.number)
    }
}

/// Whether a hunt was moved here, one level further from the runs in its store.
pub(super) fn is_set_aside(directory: &Path) -> bool {
    let number = directory.file_name().and_then(|name| name.to_str()?.strip_prefix(EARLIER));
    number.is_some_and(|number| number.parse::<u64>().is_ok())
}

/// Whether a path stays below the directory that it is joined to.
pub(super) fn stays_below(path: &str) -> bool {
    Path::new(path).components().all(|it| matches!(it, Component::Normal(_)))
}

/// The directory below `runs` that holds a run; nothing for a path that leads elsewhere.
pub(crate) fn store_of(run: &str) -> Option<PathBuf> {
    let name = run.strip_prefix(RUNS)?.strip_prefix('/')?.split('/').next()?;
    (!name.is_empty() && !name.starts_with('.')).then(|| Path::new(RUNS).join(name))
}

pub(crate) fn remove_run(directory: &Path, run: &str) {
    // What stays is removed when the hunt is resumed.
    let _ = store_of(run).map(|store| fs::remove_dir_all(directory.join(store)));
}
