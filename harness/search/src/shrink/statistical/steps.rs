//! The passes that make the steps of a scenario few and simple. None of them adds a fault.

use super::reliability::{MEASURED_RUNS, SCREENED_RUNS};
use super::{Mode, Shrinker};
use crate::analysis::recipe::Recipe;
use crate::analysis::symptom::Cause;
use crate::findings::rate::Rate;
use crate::shrink::ddmin;
use checkers_core::sorting::SharedSort;
use harness_config::branch::{Branch, LaterFaults};
use harness_run::verdict::injected::TimedStep;
use nemesis::registry::Feature;
use nemesis::scenario::step::{Action, StepKind, Target, implicit_target};
use std::cmp::Reverse;

/// So many faults near the evidence are tried alone.
const SUSPECTS_MAX: usize = 6;

/// An event is needed if so many runs pass that have its fault at a fixed time instead.
const RUNS_WITHOUT_EVENT: usize = 4;

impl Shrinker<'_> {
    /// Drops the faults after the one that decides. A simulated run stays the same until then, so
    /// this works even if no scenario repeats its timing.
    pub(super) fn keep_prefix(&mut self) {
        let (case, mut too_few) = (self.original.case.clone(), 0);
        // Even if no candidate fails in time, the result is then a run that is known to replay.
        if !self.original.replays()
            && let Some((_, failing)) =
                self.run_all(1, Mode::UntilFailure, |_, _| Some(case.clone())).1.pop()
        {
            self.adopt(&self.recipe.clone(), Some(failing), Rate::default());
        }
        // A run that stopped at its violation mostly needs its last fault.
        let mut count = self.recipe.steps.len().saturating_sub(1);
        while count > too_few
            && self.recipe.steps[count..].iter().all(|it| it.kind.action().is_some())
        {
            let at_ms = self.recipe.steps[count].start_ms;
            let prefix = case.branched(Branch { at_ms, seed: None, faults: LaterFaults::Dropped });
            match self.run_all(1, Mode::UntilFailure, |_, _| Some(prefix.clone())).1.pop() {
                Some((_, failing)) => {
                    self.recipe.steps.truncate(count);
                    self.original.evidence_ms.clone_from(&failing.1.evidence_ms);
                    self.adopt(&self.recipe.clone(), Some(failing), Rate::default());
                }
                None => too_few = count,
            }
            count = too_few.midpoint(self.recipe.steps.len());
        }
    }

    /// Finds a first scenario that fails. Most violations come right after their cause, so the
    /// faults near the evidence are tried before the whole case.
    pub(super) fn reproduce(&mut self) {
        if !self.recipe.is_simulated() {
            self.trials.reserved_runs = MEASURED_RUNS as u32;
        }
        let evidence_ms =
            self.original.evidence_ms.iter().max().filter(|_| self.symptom.crash.is_none());
        let (whole, steps) = (self.recipe.clone(), self.recipe.uninterrupted_steps(evidence_ms));
        let compact = Recipe { is_compact: true, ..whole.clone() };
        let guesses = likely_causes(&steps, &self.original.evidence_ms);
        let mut guesses = Vec::from_iter(guesses.iter().map(|it| compact.with_steps(it)));
        // A bug may also need the state that a longer run builds up, or a particular node.
        let mut others = vec![whole.clone(), Recipe { is_relative: false, ..whole.clone() }];
        others.extend(
            guesses.get(1).into_iter().chain([&whole]).flat_map(|it| self.likelier_variants(it)),
        );
        let aimed = guesses.iter().map(|it| self.aimed_errors(it)).find(|it| !it.is_empty());
        guesses.splice(1..1, aimed.unwrap_or_default());
        if self.adopt_first(&guesses, 1).is_none() {
            self.adopt_first(&others, 2);
        }
        if !self.is_reproduced
            && !self.trials.was_cut_short
            && !self.trials.is_over()
            && !whole.is_simulated()
        {
            // Its likelier variants have passed too, so the search can use the time better.
            let runs = self.passed.get(&whole.identity()).copied().unwrap_or(0);
            self.adopt(&whole, None, Rate { failed: 0, runs });
        }
    }

    /// Faults make a run longer, so a bug that only needs time would be attributed to them. This
    /// tries a run without faults, twice as long as the best one.
    pub(super) fn remove_all_steps(&mut self) {
        // These hardly occur without a fault, and real runs are slow.
        let needs_faults = self.symptom.is_of_lost_writes()
            || self.symptom.is_outage()
            || self.recipe.steps.iter().any(TimedStep::is_at_startup);
        let main_ms = (2 * self.best_main_ms).next_multiple_of(1000);
        let mut control = Recipe { is_compact: false, main_ms, ..self.recipe.with_steps(&[]) };
        // Bursts come only with faults.
        control.options.spec.idle_rate.take_if(|_| !self.runner.has_shared_nodes());
        if !needs_faults {
            self.adopt_first(&[control], 2);
        }
    }

    pub(super) fn remove_steps(&mut self) {
        let steps = if self.is_reproduced { self.recipe.steps.clone() } else { Vec::new() };
        ddmin::minimize(&steps, |removals| {
            let mut candidates = Vec::from_iter(
                (0..removals.count()).map(|it| (it, self.recipe.with_steps(&removals.without(it)))),
            );
            // A run without faults has been tried, and no node starts without a fault.
            candidates.retain(|it| !it.1.steps.iter().all(TimedStep::is_at_startup));
            // Only the removal of a single fault decides that it is needed.
            let is_single =
                candidates.iter().all(|it| it.1.steps.len() + 1 >= self.recipe.steps.len());
            // A simulation repeats its requests, so a fault may be needed only for the time that it
            // takes. Its removal then fails only if the others stay at their original times.
            if is_single && self.recipe.is_simulated() {
                let unmoved =
                    |(number, it)| (number, Recipe { is_compact: false, shift_ms: 0, ..it });
                candidates.extend(candidates.clone().into_iter().map(unmoved));
            }
            let (numbers, candidates): (Vec<_>, Vec<_>) = candidates.into_iter().unzip();
            self.adopt_first(&candidates, 1 + usize::from(is_single)).map(|it| numbers[it])
        });
        self.needs_more_time = self.trials.was_cut_short;
    }

    /// Leaves out each function of the workload that the failure does not need.
    pub(super) fn remove_functions(&mut self) {
        if !self.is_reproduced || !self.best.case.may_omit_functions() {
            return;
        }
        let prefix = format!("{}=", workloads::catalogue::WorkloadOption::WITHOUT.name);
        for function in self.best.case.workload.functions {
            let mut omitted = self.best.case.settings().unserved;
            if omitted.contains(function) || self.trials.is_over() {
                continue;
            }
            omitted.push(function);
            let mut candidate = self.recipe.clone();
            candidate.options.spec.options.retain(|it| !it.starts_with(&prefix));
            candidate.options.spec.options.push(format!("{prefix}{}", omitted.join(",")));
            if candidate.spec().is_ok() {
                self.adopt_if_reliable(&candidate, 2);
            }
        }
    }

    /// Shorter waits, faults at any time instead of at events, and fewer stalls of threads.
    pub(super) fn simplify_steps(&mut self) {
        if !self.is_reproduced || self.recipe.steps.is_empty() {
            return;
        }
        self.adopt_first(&[Recipe { is_compact: true, ..self.recipe.clone() }], 2);
        for position in 0..self.recipe.steps.len() {
            if let Some(candidate) = without_event(&self.recipe, position) {
                self.adopt_if_reliable(&candidate, 2);
            }
            while self.adopt_first(&with_fewer_stalls(&self.recipe, position), 4).is_some() {}
        }
        if self.recipe.is_simulated() {
            self.adopt_first(&[Recipe { ends_at_once: true, ..self.recipe.clone() }], 1);
        }
    }

    /// Finds the steps that fail only at their events. Those tell the finding from other bugs with
    /// the same evidence, which a message of the system does by itself.
    pub(super) fn find_needed_events(&mut self) {
        if self.rate.failed == 0 || self.symptom.has_message() || self.recipe.is_rewound() {
            return;
        }
        let mut recipe = self.best_recipe();
        for position in 0..recipe.steps.len() {
            let Some(event) = Cause::of(&recipe.steps[position]).event_name() else { continue };
            let is_needed = match without_event(&recipe, position) {
                Some(timed) => self.always_passes(&timed),
                None => recipe.steps[position].is_at_startup(),
            };
            if is_needed && !recipe.needed_events.contains(&event) {
                recipe.needed_events.push(event);
            }
        }
        self.needs_more_time |= self.trials.was_cut_short;
        if !recipe.needed_events.is_empty() {
            self.adopt_recipe(&recipe, None, self.rate);
        }
    }

    fn always_passes(&mut self, recipe: &Recipe) -> bool {
        let tries = Vec::from_iter((0..RUNS_WITHOUT_EVENT).map(|number| recipe.in_try(number)));
        let (runs, failures) = self.run_recipes(&tries, Mode::UntilFailure);
        runs == tries.len() && failures.is_empty()
    }

    /// A crash state has at most two faults already. They become steps if those fail as well, which
    /// they cannot at the first start, or if only one of many equal events has that state.
    pub(super) fn turn_into_steps(&mut self) {
        let mut live = Recipe { is_compact: true, ends_at_once: true, ..self.recipe.clone() };
        live.options.spec.crash_states = None;
        let candidates = without_event(&live, 0)
            .into_iter()
            .chain([live.clone(), Recipe { ends_at_once: false, ..live }]);
        for candidate in candidates.filter(|it| it.options.spec.nodes == 1) {
            if self.adopt_if_reliable(&candidate, SCREENED_RUNS) {
                return;
            }
        }
    }
}

/// The same with the fault of this position at its time, on the nodes that it had.
fn without_event(recipe: &Recipe, position: usize) -> Option<Recipe> {
    let mut changed = recipe.clone();
    let step = changed.steps.get_mut(position)?;
    let at_event = step.kind.event_step().filter(|it| !it.while_starting)?;
    let target = match &at_event.action {
        Action::Named(fault, _) if at_event.action.is_cluster_wide() => {
            implicit_target(fault, &recipe.roster)
        }
        _ if step.victims.iter().eq(&step.leader) && recipe.is_relative => Target::Leader,
        _ => Target::Nodes(step.victims.iter().copied().collect()),
    };
    let (action, length_ms) = match &at_event.action {
        // Each is a part of the fault that it replaces, or the same value of `--faults`.
        Action::FailOperation => (Action::Kill, at_event.length_ms),
        Action::Hold => (Action::Pause, Some(at_event.hold_ms)),
        action => (action.clone(), at_event.length_ms),
    };
    (step.fault, step.waited_ms) = (action.name().to_owned(), 0);
    step.kind = StepKind::Inject { action, target, length_ms };
    (step.kind.is_valid(&recipe.roster) && changed.is_permitted()).then_some(changed)
}

/// A fault of threads is a series of stalls of about 50 ms each.
fn with_fewer_stalls(recipe: &Recipe, position: usize) -> Vec<Recipe> {
    let shortened = |divisor: u64| {
        let mut changed = recipe.clone();
        let step = &mut changed.steps[position];
        step.kind.action().filter(|it| it.0.uses(Feature::Threads))?;
        let length_ms = (step.kind.length_ms()? / divisor).max(50);
        step.kind.set_length_ms(length_ms);
        step.healed_ms = step.start_ms + length_ms;
        Some(changed)
    };
    [8, 2].into_iter().filter_map(shortened).collect()
}

/// No fault, the single faults next to the evidence, and ever more of the last ones before it.
fn likely_causes(steps: &[TimedStep], evidence_ms: &[u64]) -> Vec<Vec<TimedStep>> {
    let end =
        steps.partition_point(|it| evidence_ms.iter().max().is_none_or(|ms| it.start_ms <= *ms));
    let distance = |step: &TimedStep| {
        let to =
            |ms: &u64| step.start_ms.saturating_sub(*ms).max(ms.saturating_sub(step.healed_ms));
        evidence_ms.iter().map(to).min()
    };
    let mut suspects = Vec::from_iter(0..steps.len());
    // Of the faults that were in force, the latest is the likeliest.
    suspects.shared_sort_by_key(|at| (distance(&steps[*at]), Reverse(*at)));
    suspects.truncate(SUSPECTS_MAX);
    let singles = suspects.into_iter().map(|at| at..at + 1);
    let lengths = std::iter::successors(Some(2), |it| Some(2 * it)).take_while(|it| it / 2 < end);
    let ranges = singles
        .chain(lengths.map(|it| end.saturating_sub(it)..end))
        .chain(std::iter::once(0..steps.len()));
    let guesses = ranges.filter(|it| !it.is_empty()).map(|range| {
        // A fault during startup needs the crash before it.
        let crash = steps[..range.start].iter().rfind(|it| !it.is_at_startup());
        crash
            .filter(|_| steps[range.start].is_at_startup())
            .into_iter()
            .chain(&steps[range])
            .cloned()
            .collect()
    });
    [Vec::new()].into_iter().chain(guesses).collect()
}
