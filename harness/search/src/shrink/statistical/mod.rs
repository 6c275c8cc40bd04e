//! Shrinks a run of processes to a scenario. Such a run fails only sometimes, so candidates are
//! repeated, and the result has a rate. Each run takes seconds, so there are only the passes that
//! remove most, and each of them runs once.

mod aiming;
mod calls;
mod oracle;
mod reliability;
mod steps;
mod strength;

use super::exact::{Candidate, ExactShrinker, Oracle};
use super::found::Found;
use super::trials::{Mode, StopReasons, Trial, Trials};
use super::{ShrinkBudget, Standing};
use crate::analysis::causes::Causes;
use crate::analysis::observation::Observation;
use crate::analysis::recipe::{Identity, Recipe};
use crate::analysis::symptom::{CRASHES, Symptom};
use crate::execution::runner::{AttemptError, Runner};
use crate::findings::rate::Rate;
use harness_case::TestCase;
use harness_config::checks::CheckSetting;
use harness_run::executor::outcome::CaseOutcome;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// How long a real candidate waits for writes that no node has.
const QUICK_DEADLINE: Duration = Duration::from_secs(5);

/// Hears of each better case: its faults, a run of it that failed, and its rate as far as known.
type Improved<'a> = dyn FnMut(&Recipe, Option<&mut Observation>, Rate) + 'a;

pub struct Listener<'a> {
    pub improved: &'a mut Improved<'a>,
    pub progress: &'a mut dyn FnMut(&Standing),
}

/// A run of a candidate that has failed like the original.
type Failing = (Found, Observation);

/// Whether a run has failed, and the names of its events.
type RunEvents = (bool, BTreeSet<String>);

pub struct Shrinker<'a> {
    runner: &'a Runner<'a>,
    trials: Trials<'a>,
    listener: Listener<'a>,
    original: Observation,
    symptom: Symptom,
    /// The effects in the last failing run.
    caused_by: Causes,
    /// The smallest failing case so far.
    best: Found,
    /// Its faults as steps.
    pub(crate) recipe: Recipe,
    /// How often the scenarios of candidates have passed.
    passed: BTreeMap<Identity, usize>,
    /// That of the best case.
    rate: Rate,
    /// The scenarios that have shown the symptom, in order, each with its rate as far as known.
    adopted: Vec<(Recipe, Rate)>,
    /// How often the best case takes its steps, which it may need in order to fail.
    best_rounds: usize,
    /// The length of the main phase of its failing run.
    best_main_ms: u64,
    /// Whether time ran out before its faults were minimal and had a rate.
    pub(crate) needs_more_time: bool,
    /// Hears of each symptom of a candidate that the original is not minimized for.
    pub(crate) on_other_symptom: &'a (dyn Fn(&mut Observation, &Symptom) + Sync),
    /// Whether a scenario has failed like the original.
    is_reproduced: bool,
    /// The events of the runs that have measured a rate: of the last batch, and of each scenario.
    last_batch: Vec<RunEvents>,
    measured: BTreeMap<Identity, Vec<RunEvents>>,
}

impl<'a> Shrinker<'a> {
    /// Nothing if the run has not failed.
    pub fn new(
        runner: &'a Runner<'a>,
        mut original: Observation,
        budget: ShrinkBudget,
        listener: Listener<'a>,
    ) -> Option<Self> {
        let symptom = original.violation.clone()?.0;
        original.focus_on(&symptom);
        let mut recipe = original.recipe();
        // A node that cannot start would make each repetition wait for its timeouts.
        recipe.options.spec.restart_crashed |=
            symptom.check == CRASHES && !original.case.is_simulated() && !runner.has_shared_nodes();
        // Only final reads show a loss, and without the audit a stopped run has none.
        if symptom.anomaly().is_damage()
            && !original.case.checks().enforces(checkers::audit::CHECKER)
        {
            recipe.options.spec.stop_on = None;
        }
        Some(Self {
            best: Found::of(&original, (original.violations.len() > 1).then_some(&symptom.check))?,
            caused_by: original.caused_by().unwrap_or_default(),
            symptom,
            recipe,
            passed: BTreeMap::new(),
            rate: Rate::default(),
            needs_more_time: false,
            adopted: Vec::new(),
            best_rounds: 1,
            best_main_ms: original.main_ms,
            on_other_symptom: &|_, _| {},
            is_reproduced: false,
            last_batch: Vec::new(),
            measured: BTreeMap::new(),
            runner,
            trials: Trials::new(runner, budget),
            listener,
            original,
        })
    }

    /// Runs the passes that the case allows, and says whether they have all finished.
    pub fn run(&mut self) -> bool {
        let passes: &[fn(&mut Self)] = if self.reproduce_with_calls() {
            &[Self::minimize_calls, Self::extend_measurement]
        } else if self.recipe.is_rewound() {
            &[
                Self::turn_into_steps,
                Self::weaken_steps,
                Self::measure_rate,
                Self::find_needed_events,
                Self::extend_measurement,
            ]
        } else if self.best.case.is_simulated() {
            &[
                Self::keep_prefix,
                Self::reproduce,
                Self::remove_steps,
                Self::simplify_steps,
                Self::weaken_steps,
                Self::remove_functions,
                Self::measure_rate,
                Self::find_needed_events,
                Self::extend_measurement,
                Self::reduce_requests,
            ]
        } else {
            &[
                Self::reproduce,
                Self::remove_all_steps,
                Self::make_reliable_first,
                Self::remove_steps,
                Self::simplify_steps,
                Self::weaken_steps,
                Self::remove_functions,
                Self::measure_rate,
                Self::make_reliable,
                Self::lengthen_run_without_faults,
                Self::return_to_reliable,
                Self::crash_nodes_in_turn,
                Self::find_needed_events,
                Self::extend_measurement,
            ]
        };
        passes.iter().for_each(|pass| pass(self));
        !self.trials.is_over() && !self.needs_more_time
    }

    /// What separates the failing runs of the best scenario from its passing ones. The lines of a
    /// crash would only repeat the finding.
    pub(crate) fn contrast_of_runs(&self) -> Option<String> {
        let runs = self.measured.get(&self.best_recipe().identity());
        checkers::contrast::of_runs(runs.filter(|_| self.symptom.crash.is_none())?)
    }

    /// A simulated program repeats exactly, so its single operations can be removed too.
    fn reduce_requests(&mut self) {
        let seed = self.original.case.seed;
        ExactShrinker::new(self, seed).reduce_requests();
    }

    /// Runs the numbered candidates side by side. Gives how many have ended, and those that failed.
    fn run_all(
        &mut self,
        count: u64,
        mode: Mode,
        candidate: impl Fn(&Found, u64) -> Option<TestCase> + Sync,
    ) -> (usize, Vec<(u64, Failing)>) {
        let (best, symptom) = (&self.best, &self.symptom);
        // Most of a real run that has lost writes is the wait for them. Only a rate needs it.
        let is_quick =
            mode != Mode::Measure && !best.case.is_simulated() && symptom.is_of_lost_writes();
        let (runner, on_other_symptom) = (self.runner, self.on_other_symptom);
        let judge = Judge { runner, best, symptom, on_other_symptom, events: Mutex::default() };
        let result = self.trials.run_all(count, mode, |number, stop| {
            candidate(best, number).map_or(Trial::Passed, |case| judge.run(&case, is_quick, stop))
        });
        self.last_batch = judge.events.into_inner();
        (self.listener.progress)(&self.best.standing(self.trials.runs, self.recipe.faults()));
        result
    }

    /// Makes a failing run the best one.
    fn adopt(&mut self, recipe: &Recipe, failing: Option<Failing>, rate: Rate) {
        let (found, mut observed) = failing.unzip();
        (self.rate, self.best_rounds) = (rate, recipe.rounds);
        self.best_main_ms = observed.as_ref().map_or(self.best_main_ms, |it| it.main_ms);
        // If a candidate has shown that a stale read was a loss, later ones have to show that too.
        if let Some((symptom, _)) = observed.as_ref().and_then(|it| it.violation.clone()) {
            if !symptom.is_repeated_by(&self.symptom) {
                self.adopted.clear();
            }
            self.symptom = symptom;
        }
        if !self.best.case.is_simulated() {
            self.adopted.retain(|it| it.0.identity() != recipe.identity());
            self.adopted.push((recipe.clone(), rate));
        }
        if let Some(caused_by) = observed.as_ref().and_then(Observation::caused_by) {
            self.caused_by = caused_by;
        }
        (self.listener.improved)(recipe, observed.as_mut(), rate);
        found.into_iter().for_each(|found| self.best = found);
    }
}

impl Oracle for Shrinker<'_> {
    fn best(&self) -> &Found {
        &self.best
    }

    fn is_over(&self) -> bool {
        self.trials.is_over()
    }

    fn adopt_first_failing(&mut self, count: u64, candidate: &Candidate<'_>) -> Option<u64> {
        let (number, failing) = self.run_all(count, Mode::UntilFailure, candidate).1.pop()?;
        self.adopt(&self.recipe.clone(), Some(failing), self.rate);
        Some(number)
    }
}

/// Decides whether one run of a candidate fails like the best case.
struct Judge<'a> {
    runner: &'a Runner<'a>,
    best: &'a Found,
    symptom: &'a Symptom,
    on_other_symptom: &'a (dyn Fn(&mut Observation, &Symptom) + Sync),
    events: Mutex<Vec<RunEvents>>,
}

impl Judge<'_> {
    fn run(&self, case: &TestCase, is_quick: bool, stop: &StopReasons<'_>) -> Trial<Failing> {
        let mut timed = case.clone();
        timed.spec.checks.extend(is_quick.then_some(CheckSetting::ConvergeWithin(QUICK_DEADLINE)));
        match self.runner.repeat(&timed, &|| stop.any_holds()) {
            Err(AttemptError::Interrupted) if stop.any_holds() => Trial::Abandoned,
            // It may have been stopped between a panic and its exit, which is no new symptom.
            Ok(_) if (stop.is_obsolete)() => Trial::Abandoned,
            // The replay that confirms it may have been cut short.
            Ok(observed) if case.is_simulated() && !observed.replays() && (stop.is_late)() => {
                Trial::Abandoned
            }
            // Nodes that disagree may only lag, so the short deadline would accuse them wrongly.
            Ok(observed) if is_quick && observed.has_disagreeing_nodes() => {
                drop(observed);
                self.run(case, false, stop)
            }
            Ok(observed) => {
                let events = observed.events.events.iter().map(|it| it.event.to_string()).collect();
                let has_passed = observed.tried.outcome == CaseOutcome::Valid;
                let failing = self.failure_in(observed, is_quick);
                let mut all = self.events.lock();
                all.extend((has_passed || failing.is_some()).then_some((!has_passed, events)));
                failing.into()
            }
            Err(_) => Trial::Passed,
        }
    }

    fn failure_in(&self, mut observed: Observation, is_quick: bool) -> Option<Failing> {
        let (symptom, symptoms) = (self.symptom, observed.symptoms());
        let is_scripted = observed.case.operations.is_some();
        let is_other = |it: &&Symptom| {
            !symptom.covers(it) && !symptom.is_repeated_by(it) && !it.is_ambiguous()
        };
        // A shortened wait or a script may cause what a whole run would not have.
        let is_whole_run = !is_quick && !is_scripted && !observed.case.has_listed_calls();
        for other in
            symptoms.iter().filter(is_other).filter(|it| is_whole_run || it.crash.is_some())
        {
            (self.on_other_symptom)(&mut observed, other);
        }
        observed.focus_on(symptom).then_some(())?;
        // Real timing decides which check notices a lost write. In a script it must be the same.
        let found = if is_scripted {
            self.best.repeated_in(&observed)
        } else {
            let violation = observed.violation.as_ref().filter(|_| symptoms.len() > 1);
            Found::of(&observed, violation.map(|it| &*it.0.check))
        };
        Some((found?, observed))
    }
}
