//! A finding: a signature, the least that provokes it, and a run that shows it. The journal stores
//! this type. Its file ([`super::known`]) and its pages ([`crate::output`]) are views of it.

pub use crate::analysis::symptom::PANIC;

use super::rate::Rate;
use crate::analysis::causes::Causes;
use crate::analysis::observation::Observation;
use crate::analysis::recipe::{Recipe, without_flags};
use crate::analysis::symptom::{Cause, Symptom, can_trigger};
use crate::execution::runner::RUNS;
use checkers::signature::{Anomaly, Signature};
use checkers_core::views::{self, Difference};
use harness_run::executor::outcome::CaseOutcome;
use nemesis::scenario::Scenario;
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::fs;
use std::path::{Component, Path, PathBuf};

/// How the subdirectory of a hunt that was set aside begins.
pub(crate) const EARLIER: &str = "before-";

const EXPLAINED_FAULTS_MAX: usize = 3;

const SIMILAR_RUNS_MAX: usize = 5;

/// So many further cases of a finding that rarely reproduces are minimized.
const RETRIES_MAX: usize = 3;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Finding {
    pub number: usize,
    #[serde(flatten)]
    pub symptom: Symptom,
    pub sentence: String,
    pub found_after_ms: u64,
    /// The failing cases that it explains.
    pub cases: u64,
    /// A run that shows it, see [`Self::run_path`].
    pub run: Option<String>,
    /// The runs of cases that are counted with it, and may still be a different bug.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub similar_runs: Vec<String>,
    /// The run of its case, for as long as it is unfinished.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub original_run: Option<String>,
    /// A repetition with `--mark-values`, unless that is `run` itself.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub marked_run: Option<String>,
    /// What became of the missing write in that repetition.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub value_path: Option<String>,
    /// The event that best separates the failing runs of its scenario from the passing ones.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub run_contrast: Option<String>,
    /// The name of the entry of `--known` that explains it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub known: Option<String>,
    /// Whether its case has passed without the faults of the released entries that it resembles.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_attributed: bool,
    /// Whether it came before any finding that it could have been compared with.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub awaits_comparison: bool,
    pub scenario: Vec<String>,
    pub faults: usize,
    /// How often its scenario injects them, so that it fails more reliably.
    pub rounds: usize,
    /// Nothing in the journals of earlier releases, and for a case that ran in memory.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub caused_by: Option<Causes>,
    /// The events of its scenario without which it has not failed.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub needed_events: Vec<String>,
    /// Its calls, if it has a list of them in place of random ones, as their user would write them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub calls: Vec<String>,
    /// The operation of the last one that changes data, once the list is minimal.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub needed_operation: Option<String>,
    /// The operations and the faults that its minimal list needs to prepare the failure, in order.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub minimal_operations: Vec<String>,
    /// The operations of `[workload]` that its run has sent.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub sent_operations: BTreeSet<String>,
    /// The file operations that the faults of its run have hit without waiting for them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub hit_events: Vec<String>,
    /// Those, the events of its scenario, and the neighbors of both.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub nearby_events: BTreeSet<String>,
    /// The faults of its scenario.
    pub causes: Vec<Cause>,
    /// The classes of the faults of the cases that are counted with it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub faults_of_cases: Vec<Cause>,
    /// Lines that say what its power failures left on the disks.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub crash_states: Vec<String>,
    /// The command that runs the scenario, without `--scenario`.
    pub command: Vec<String>,
    pub rate: Rate,
    /// Of a rare failure without faults.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub running_ms_per_failure: Option<u64>,
    pub is_minimized: bool,
    /// How many of its other cases were minimized too.
    pub retries: usize,
    /// Its run was simulated, and a replay of it was identical.
    pub replays: bool,
    /// The operations of its run, once the shrinker has written them down.
    pub operations: Option<usize>,
    /// The number, the seed and the command line of the case that found it.
    pub index: u64,
    pub seed: u64,
    pub words: Vec<String>,
    /// The row of the grammar that the case was drawn from.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub row: Option<String>,
    /// The first check that failed in that case, its claim, and the size of its evidence.
    pub checker: String,
    pub claim: String,
    pub evidence_ops: usize,
    pub harness_panicked: bool,
    /// Why its run could not be stored.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub damage: Vec<String>,
}

/// The step that identifies the finding of an exploration, without the parts that depend on timing:
/// whether a lost reply waits for a pipeline, and the length of the delay that looks for pipelines.
pub(super) fn explored_step(scenario: &[String]) -> String {
    let text = scenario.join("; ");
    let steps = text.split("; ").map(|step| match step.split_once(" by ") {
        Some((link, _length)) if link.starts_with("delay ") => link,
        _ => step.trim_end_matches(nemesis::scenario::AFTER_PIPELINE),
    });
    Vec::from_iter(steps).join("; ")
}

impl Finding {
    /// Nothing if the case of this system has not failed.
    pub fn of_outcome(outcome: &CaseOutcome, system: &str) -> Option<Self> {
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
                let message = targets_core::events::mask_line(&panic.message);
                new.symptom.signature = Some(Signature {
                    exit: Some(PANIC.to_owned()),
                    frames: vec![panic.place],
                    ..Signature::new(Anomaly::Crash, Some(&message))
                });
            }
            _ => return None,
        }
        new.symptom.check.clone_from(&new.checker);
        Some(new)
    }

    /// That of a failing case, whose run stays in `directory`.
    pub fn new(observed: &mut Observation, directory: &Path) -> Option<Self> {
        let case = &observed.case;
        let mut new = Self::of_outcome(&observed.tried.outcome, case.target.name)?;
        (new.seed, new.words, new.faults) = (case.seed.0, case.portable_words(), case.plan.len());
        (new.replays, new.row) = (observed.replays(), observed.row.map(String::from));
        if observed.case.is_exec() {
            new.describe_attempt(observed, directory)?;
        } else if observed.run.is_some() || !observed.case.runs_in_memory() {
            new.improve(&observed.recipe(), Some(observed), Rate::default(), directory);
        } else if let Some((symptom, sentence)) = observed.violation.clone() {
            (new.symptom, new.sentence) = (symptom, sentence);
        }
        Some(new)
    }

    /// An attempt of an exploration has only one step, so there is nothing to minimize.
    fn describe_attempt(&mut self, observed: &mut Observation, directory: &Path) -> Option<()> {
        let (case, roster) = (&observed.case, observed.case.roster());
        let steps = case.scenarios().into_iter().flat_map(Scenario::into_steps);
        self.causes = steps.filter_map(|step| Cause::expected_of(&step, &roster)).collect();
        (self.scenario, self.faults) =
            (Vec::from_iter(case.spec.scenario.clone()), self.causes.len());
        self.command = without_flags(self.words.clone(), ["--scenario", "--seed"]);
        (self.is_minimized, self.caused_by) = (true, observed.caused_by());
        (self.symptom, self.sentence) = observed.violation.clone()?;
        self.run = observed.keep(directory);
        Some(())
    }

    /// The test command, if it is a finding of an exploration.
    pub(crate) fn test(&self) -> &[String] {
        self.command.splitn(2, |word| word == "--").nth(1).unwrap_or_default()
    }

    /// `lost-3fa2c1`. The findings of different tests need different files.
    pub(crate) fn identifier(&self, system: &str) -> String {
        self.symptom.identifier(&[&[system.to_owned()], self.test()].concat().join(" "))
    }

    /// One for each symptom of a case. They share its run.
    pub(crate) fn all_of(observed: &mut Observation, directory: &Path) -> Vec<Self> {
        if observed.run.is_none() {
            return Vec::from_iter(Self::new(observed, directory));
        }
        let findings = observed.symptoms().into_iter().filter_map(|symptom| {
            observed.focus_on(&symptom);
            Self::new(observed, directory)
        });
        findings.collect()
    }

    /// The run of its case, if it is unfinished and another run shows it by now.
    pub(crate) fn replaced_original_run(&self) -> Option<&String> {
        self.original_run.as_ref().filter(|it| Some(*it) != self.run.as_ref())
    }

    pub(crate) fn runs(&self) -> impl Iterator<Item = &String> {
        let original = self.replaced_original_run();
        self.run.iter().chain(original).chain(&self.similar_runs).chain(&self.marked_run)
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

    pub(crate) fn is_run_in_store(&self) -> bool {
        self.run.as_deref().is_some_and(|run| store_of(run).is_none() && stays_below(run))
    }

    /// Takes a better scenario, and gives the run that it no longer needs.
    pub fn improve(
        &mut self,
        recipe: &Recipe,
        observed: Option<&mut Observation>,
        rate: Rate,
        directory: &Path,
    ) -> Option<String> {
        self.causes = recipe.causes();
        (self.scenario, self.faults, self.rate) = (recipe.lines(), self.causes.len(), rate);
        let listed = recipe.calls.as_ref().and_then(|calls| Some((calls, recipe.spec().ok()?)));
        self.calls = listed.as_ref().map_or_default(|(calls, case)| calls.describe(case));
        let minimal = listed.as_ref().filter(|_| recipe.has_minimal_calls);
        self.minimal_operations = minimal.map_or_default(|(calls, _)| calls.names());
        self.needed_operation =
            minimal.and_then(|(calls, case)| Some(calls.last_change(case)?.f.to_owned()));
        (self.rounds, self.running_ms_per_failure) = (recipe.rounds, recipe.running_ms_per_failure);
        self.command = recipe.command().unwrap_or_default();
        self.needed_events.clone_from(&recipe.needed_events);
        self.nearby_events.clear();
        let replaced = observed.and_then(|it| self.adopt_run(recipe, it, directory));
        if self.causes.is_empty() && rate.failed > 0 {
            self.caused_by.iter_mut().for_each(Causes::forget_slowness);
        }
        replaced
    }

    /// Takes a run that shows it more clearly, and keeps the former one as a similar run.
    pub(crate) fn replace_run(&mut self, failed: &mut Observation, directory: &Path) {
        let former = self.improve(&failed.recipe(), Some(failed), Rate::default(), directory);
        self.similar_runs.extend(former);
    }

    fn adopt_run(
        &mut self,
        recipe: &Recipe,
        observed: &mut Observation,
        directory: &Path,
    ) -> Option<String> {
        let hits = observed.events.hits.iter();
        self.hit_events = hits.map(|it| it.event.in_step(it.while_starting)).collect();
        // Of many faults, the last need not be the ones that matter.
        let lines = observed
            .crash_states
            .explanation
            .iter()
            .filter(|_| recipe.faults() <= EXPLAINED_FAULTS_MAX);
        self.crash_states = lines.cloned().collect();
        self.sent_operations = observed.sent_operations();
        self.operations = observed.case.operations.as_ref().map(Vec::len);
        (self.symptom, self.sentence) = observed.violation.clone()?;
        (self.replays, self.caused_by) = (observed.replays(), observed.caused_by());
        std::mem::replace(&mut self.run, observed.keep(directory))
    }

    /// Whether it waits to be minimized.
    pub(crate) fn is_pending(&self) -> bool {
        !self.is_minimized && self.known.is_none()
    }

    /// Whether its causes are only those that its run had, of which it may need few.
    pub(crate) fn is_unfinished(&self) -> bool {
        let is_proven = self.is_minimized && (self.rate.failed > 0 || self.replays);
        self.caused_by.is_some() && self.test().is_empty() && !is_proven
    }

    /// Its faults without their events, if those only make its scenario more reliable.
    pub(crate) fn causes_at_any_time(&self) -> Option<Vec<Cause>> {
        let has_optional_events = self.caused_by.is_some()
            && self.needed_events.is_empty()
            && self.causes.iter().any(|it| it.event.is_some());
        let at_any_time = self.causes.iter().map(|it| Cause { event: None, ..it.clone() });
        has_optional_events.then(|| at_any_time.collect())
    }

    pub(crate) fn may_need(&self, operation: &String) -> bool {
        let needed = self.needed_operation.as_ref();
        needed.map_or_else(|| self.sent_operations.contains(operation), |it| it == operation)
    }

    /// An operation that changes one answer as a whole usually changes fields of others too.
    fn includes_field_of(&self, other: &Self) -> bool {
        let [own, of_other] = [self, other].map(|it| it.symptom.signature());
        self.needed_operation.is_some()
            && [self, other].iter().all(|it| it.symptom.check == views::CHECKER)
            && own.anomaly == of_other.anomaly
            && own.name.as_deref() == of_other.name.as_deref().and_then(Difference::without_field)
    }

    /// Whether both are reduced to the same operations, and differ only in what shows that.
    pub(crate) fn is_other_evidence_of(&self, other: &Self) -> bool {
        !self.minimal_operations.is_empty()
            && self.minimal_operations == other.minimal_operations
            && self.symptom.anomaly() == other.symptom.anomaly()
            && self.symptom.check == other.symptom.check
            && self.symptom.crash.is_none()
            && !other.accounts_for(self)
    }

    /// The field in which its views differ.
    pub(crate) fn field(&self) -> Option<String> {
        let kind =
            self.symptom.signature().name.filter(|_| self.symptom.check == views::CHECKER)?;
        Difference::field_of(&kind).map(String::from)
    }

    fn has_fault_near(&self, event: &String) -> bool {
        self.nearby_events.contains(event)
            || self.causes.iter().any(|it| it.event_name().as_ref() == Some(event))
    }

    /// Whether enough is known to compare it with the entries of earlier releases.
    pub(crate) fn is_identified(&self) -> bool {
        self.symptom.has_message() || self.is_minimized || self.is_attributed
    }

    /// Whether its scenario has not failed again, or for a crash in under a quarter of its runs.
    fn is_unreliable(&self) -> bool {
        self.is_minimized
            && !self.replays
            && (self.symptom.has_message() || self.rate.failed == 0)
            && 4 * self.rate.failed < self.rate.runs
    }

    /// Whether another of its cases may give a better scenario.
    pub(crate) fn wants_another_case(&self) -> bool {
        self.is_unreliable() && self.retries < RETRIES_MAX
    }

    /// Sorts it before the findings that it may explain, and those that reproduce worse.
    pub(crate) fn generality(&self) -> impl Ord + use<> {
        let unreliability = self.is_unreliable().then_some(Reverse(self.rate.failed));
        let size = self.is_minimized.then(|| (self.specificity(), self.causes.len()));
        (!self.is_minimized, unreliability, size)
    }

    /// It is no greater than that of any finding that this one accounts for.
    pub(crate) fn specificity(&self) -> usize {
        self.caused_by.as_ref().map_or(self.causes.len(), Causes::strength)
            + self.needed_events.len()
            + usize::from(self.needed_operation.is_some())
            + usize::from(self.field().is_some())
            + self.symptom.signature.as_ref().map_or(0, |it| it.lines.len())
    }

    /// The one rule for grouping and suppressing: the other has its signature, all its causes, and
    /// faults at the events and calls of the operation that it needs. In an exploration, the cause
    /// is the step.
    pub(crate) fn accounts_for(&self, other: &Self) -> bool {
        (self.symptom.covers(&other.symptom) || self.includes_field_of(other))
            && self.needed_events.iter().all(|event| other.has_fault_near(event))
            && self.needed_operation.iter().all(|operation| other.may_need(operation))
            && match (&self.caused_by, &other.caused_by) {
                _ if !other.test().is_empty() => {
                    explored_step(&self.scenario) == explored_step(&other.scenario)
                }
                (Some(needed), Some(observed)) => observed.includes(needed),
                // The journal of an earlier release has only faults.
                (None, _) => can_trigger(&self.causes, &other.symptom, &other.causes),
                (Some(_), None) => false,
            }
    }

    /// The same as a stale read and as a loss, if its evidence fits both.
    pub(crate) fn interpretations(&self) -> Option<[Self; 2]> {
        Some(self.symptom.interpretations()?.map(|symptom| Self { symptom, ..self.clone() }))
    }

    /// Whether the other one is only counted, because minimizing it would give nothing better.
    pub(crate) fn is_same_as(&self, other: &Self) -> bool {
        let is_as_useful = (self.is_minimized || self.symptom.has_message())
            && (self.rate.failed > 0 || other.rate.failed == 0)
            && self.symptom.is_ambiguous() == other.symptom.is_ambiguous()
            && !other.awaits_comparison
            && !(self.wants_another_case() && other.is_pending());
        self.known == other.known
            && (self.known.is_some() || is_as_useful && self.accounts_for(other))
    }

    /// Counts the cases of another finding. Only an equal message makes its runs redundant.
    pub(crate) fn absorb(&mut self, other: &Self) {
        self.cases += other.cases;
        self.retries += other.retries + usize::from(other.is_minimized);
        for fault in other.causes.iter().chain(&other.faults_of_cases) {
            let class = Cause { event: None, ..fault.clone() };
            if self.accounts_for(other) && !self.faults_of_cases.contains(&class) {
                self.faults_of_cases.push(class);
            }
        }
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
pub(crate) fn is_set_aside(directory: &Path) -> bool {
    let number = directory.file_name().and_then(|name| name.to_str()?.strip_prefix(EARLIER));
    number.is_some_and(|number| number.parse::<u64>().is_ok())
}

/// Whether a path stays below the directory that it is joined to.
pub(crate) fn stays_below(path: &str) -> bool {
    Path::new(path).components().all(|it| matches!(it, Component::Normal(_)))
}

/// The directory below `runs` that holds a run; nothing for a path that leads elsewhere.
pub(crate) fn store_of(run: &str) -> Option<PathBuf> {
    let name = run.strip_prefix(RUNS)?.strip_prefix('/')?.split('/').next()?;
    (!name.is_empty() && !name.starts_with('.')).then(|| Path::new(RUNS).join(name))
}

pub fn remove_run(directory: &Path, run: &str) {
    // What stays is removed when the hunt is resumed.
    let _ = store_of(run).map(|store| fs::remove_dir_all(directory.join(store)));
}

#[cfg(test)]
mod tests {
    use super::{CaseOutcome, Finding};
    use harness_run::panics::Panicked;

    #[test]
    fn a_panic_is_a_finding_of_its_own_kind() {
        let own = "targets/systems/src/bundled/raft/log.rs:9";
        for (place, is_of_harness) in [(own, false), ("harness/src/x.rs:1", true)] {
            let panicked = Panicked { message: "index 7".to_owned(), place: place.to_owned() };
            let finding = Finding::of_outcome(&CaseOutcome::Panicked(panicked), "raft").unwrap();
            assert_eq!((&*finding.checker, finding.harness_panicked), ("panic", is_of_harness));
            assert!(finding.sentence.contains(place), "{}", finding.sentence);
        }
    }
}
