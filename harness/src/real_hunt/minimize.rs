//! Makes a failing run on real nodes small and likely to fail again.
//!
//! ```text
//!   guess the faults near the evidence --> remove faults --> shorten waits --> drop events
//!        --> the weakest variant that fails every time --> its rate, in fresh runs
//! ```
//!
//! Real runs fail only sometimes, so a candidate is tried more than once, and a short one takes its
//! steps three times in each run. Every candidate that is kept has failed. For simulated programs,
//! each try is another seed, and the last step lowers the load instead.

use super::attempt::{AttemptError, Observed, Runner};
use super::capacity::Purpose;
use super::recipe::Recipe;
use super::symptom::{Cause, Symptom};
use crate::config::{CaseSpec, checks};
use crate::search::shrink::ddmin;
use crate::verdict::injected::TimedStep;
use nemesis::engine::FiredTrigger;
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::sync::atomic::{AtomicUsize, Ordering};
use targets::events::EventCount;

/// The runs from which the rate is stated.
const MEASURED_RUNS: usize = 10;

/// A variant is taken if so many of them fail.
const RELIABLE_RUNS: usize = 9;

/// Before that it has to fail in every run of these batches.
const SCREENING_BATCHES: [usize; 2] = [2, 3];

/// A crash at a random time is tried at so many frequent events.
const AIMS: usize = 3;

/// During a long hold, background work may save what a short one would lose.
const SHORT_HOLD_MS: u64 = 10;
const LONG_HOLD_MS: u64 = 100;

/// How long a candidate waits for writes that no node has.
const QUICK_DEADLINE: std::time::Duration = std::time::Duration::from_secs(5);

const ROUNDS_MAX: usize = 3;

/// The rates that are tried for a simulated run, in operations a second.
const LIGHT_RATES: [u32; 4] = [2, 5, 10, 25];

/// So many faults near the evidence are guessed to be the cause, the nearest also with the fault
/// before them.
const GUESSES: usize = 12;
const NEAREST: usize = 3;

/// How often a scenario has failed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Rate {
    pub(crate) failed: usize,
    pub(crate) runs: usize,
}

/// Hears of each better scenario, with a run of it that failed and its rate, as far as known.
pub(crate) type Improved<'a> = dyn FnMut(&Recipe, Option<Observed>, Rate) + 'a;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Mode {
    /// A run that fails ends those after it.
    UntilFailure,
    Screen,
    Measure,
}

struct Search<'a> {
    runner: &'a Runner<'a>,
    symptom: &'a Symptom,
    events: &'a [EventCount],
    best: Recipe,
    improved: &'a mut Improved<'a>,
}

/// Minimizes an invalid run until that is done or the runner is stopped, and says whether it is
/// done.
pub(crate) fn minimize<'a>(
    runner: &'a Runner<'a>,
    original: &'a Observed,
    improved: &'a mut Improved<'a>,
) -> bool {
    let Some((symptom, _)) = &original.violation else { return true };
    let best = original.recipe();
    let mut search = Search { runner, symptom, events: &original.events.events, best, improved };
    if search.guess(&original.evidence_ms) || search.adopt_first(&[search.best.clone()], 4) {
        search.remove_faults();
        if !search.best.is_compact {
            search.adopt_first(&[Recipe { is_compact: true, ..search.best.clone() }], 2);
        }
        search.drop_events();
    }
    match search.best.is_simulated() {
        true => search.lighten(),
        false => search.make_reliable(),
    }
    !runner.is_stopped()
}

impl Search<'_> {
    /// Runs the recipes side by side, and gives each run that has a verdict.
    fn run_all(&self, recipes: &[Recipe], mode: Mode) -> Vec<(usize, Option<Observed>)> {
        // Most of a run that has lost writes is the wait for them. The rate is measured with it.
        let is_quick =
            mode != Mode::Measure && !self.best.is_simulated() && self.symptom.is_of_lost_writes();
        let (runner, symptom, first_failed) =
            (self.runner, self.symptom, &AtomicUsize::new(usize::MAX));
        std::thread::scope(|scope| {
            let mut threads = Vec::new();
            for (position, recipe) in recipes.iter().enumerate() {
                let stop = move || {
                    runner.is_stopped()
                        || mode == Mode::UntilFailure
                            && first_failed.load(Ordering::Relaxed) < position
                };
                let mut recipe = recipe.clone();
                let deadline =
                    is_quick.then_some(checks::CheckSetting::ConvergeWithin(QUICK_DEADLINE));
                recipe.options.spec.checks.extend(deadline);
                let Ok(spec) = recipe.spec() else { continue };
                let Some(slot) = runner.capacity.acquire(Purpose::Repetition, &stop) else { break };
                threads.push(scope.spawn(move || {
                    let (_slot, observed) = (slot, runner.repeat(&spec, &stop));
                    if matches!(observed, Err(AttemptError::Interrupted)) {
                        return None;
                    }
                    let is_like = |(seen, _): &(Symptom, String)| {
                        seen.is_like(symptom) && !(is_quick && seen.may_be_lag())
                    };
                    let failed =
                        observed.ok().filter(|it| it.violation.as_ref().is_some_and(is_like));
                    if failed.is_some() {
                        first_failed.fetch_min(position, Ordering::Relaxed);
                    }
                    Some((position, failed))
                }));
            }
            threads.into_iter().filter_map(|thread| thread.join().ok().flatten()).collect()
        })
    }

    /// Adopts the first candidate that fails in one of so many tries, and gives its position.
    fn first_failing(&mut self, candidates: &[Recipe], tries: usize) -> Option<usize> {
        let repeated: Vec<Recipe> = candidates.iter().cloned().map(with_most_rounds).collect();
        // One failing seed is enough for a simulated run, and more tries stand in for the rounds.
        let tries = if self.best.is_simulated() { tries * ROUNDS_MAX } else { tries };
        let (position, observed) = (0..tries).find_map(|_| {
            let mut runs = self.run_all(&repeated, Mode::UntilFailure).into_iter();
            runs.find_map(|(position, failed)| Some((position, failed?)))
        })?;
        (self.improved)(&repeated[position], Some(observed), Rate::default());
        self.best = candidates[position].clone();
        Some(position)
    }

    fn adopt_first(&mut self, candidates: &[Recipe], tries: usize) -> bool {
        self.first_failing(candidates, tries).is_some()
    }

    fn with_steps(&self, steps: Vec<TimedStep>) -> Recipe {
        Recipe { steps, ..self.best.clone() }
    }

    /// Most violations come right before or after their cause, which saves most of a bisection.
    fn guess(&mut self, evidence_ms: &[u64]) -> bool {
        let guesses = likely_causes(&self.best.steps, evidence_ms).into_iter();
        let guesses: Vec<Recipe> = guesses.map(|steps| self.with_steps(steps)).collect();
        // A crash may have hit a narrow window by luck, and then fails again only if it is aimed.
        let steps = guesses.iter().flat_map(|recipe| &recipe.steps);
        let aimed = steps.map(|step| self.aimed_at_files(step)).find(|it| !it.is_empty());
        let aimed = aimed.into_iter().flatten().map(|it| Recipe { ends_at_once: true, ..it });
        let (nearest, others) = guesses.split_at(guesses.len().min(1 + NEAREST));
        let (calm, singles) = nearest.split_at(1);
        let outages =
            whole_outages(&self.best.steps).into_iter().map(|it| self.with_steps(vec![it]));
        let candidates = calm.iter().cloned().chain(outages).chain(singles.iter().cloned());
        let candidates = candidates.chain(aimed).chain(others.iter().cloned());
        let compact = candidates.map(|recipe| Recipe { is_compact: true, ..recipe });
        // A bug may also need the state that only a longer run builds up.
        self.adopt_first(&compact.collect::<Vec<_>>(), 1)
            || self.adopt_first(&guesses[..guesses.len().min(NEAREST)], 1)
    }

    fn remove_faults(&mut self) {
        ddmin::minimize(&self.best.steps.clone(), |removals| {
            // The guesses have tried a run without faults.
            let candidates = (0..removals.count()).map(|number| removals.without(number));
            let candidates = candidates.filter(|steps| !steps.is_empty());
            let candidates: Vec<Recipe> = candidates.map(|steps| self.with_steps(steps)).collect();
            self.first_failing(&candidates, 2)
        });
    }

    /// Replaces a fault at an event by one at any time, if that fails as well.
    fn drop_events(&mut self) {
        for position in 0..self.best.steps.len() {
            let mut candidate = self.best.clone();
            if without_event(&mut candidate.steps[position]).is_some()
                && let (Rate { failed: 2, .. }, observed) = self.count(&candidate, 2, Mode::Screen)
            {
                (self.improved)(&candidate, observed, Rate::default());
                self.best = candidate;
            }
        }
    }

    /// Runs a recipe so often, and gives a run that failed.
    fn count(&self, recipe: &Recipe, runs: usize, mode: Mode) -> (Rate, Option<Observed>) {
        let runs = self.run_all(&vec![recipe.clone(); runs], mode);
        let rate =
            Rate { failed: runs.iter().filter(|run| run.1.is_some()).count(), runs: runs.len() };
        (rate, runs.into_iter().find_map(|run| run.1))
    }

    /// The stated rate comes from runs that had no part in choosing the variant.
    fn make_reliable(&mut self) {
        let [first_batch, second_batch] = SCREENING_BATCHES;
        let (mut likeliest, mut measured) =
            ((0, with_most_rounds(self.best.clone())), None::<Rate>);
        for variants in self.variants() {
            let batch: Vec<Recipe> =
                variants.iter().flat_map(|it| vec![it.clone(); first_batch]).collect();
            let mut failures = vec![0; variants.len()];
            for (position, failed) in self.run_all(&batch, Mode::Screen) {
                failures[position / first_batch] += usize::from(failed.is_some());
            }
            for (variant, mut failed) in variants.into_iter().zip(failures) {
                if failed == first_batch {
                    failed += self.count(&variant, second_batch, Mode::Screen).0.failed;
                }
                if failed == first_batch + second_batch {
                    let (rate, observed) = self.count(&variant, MEASURED_RUNS, Mode::Measure);
                    if measured.is_none_or(|best| rate.failed > best.failed) {
                        (self.improved)(&variant, observed, rate);
                        measured = Some(rate);
                    }
                    if rate.failed >= RELIABLE_RUNS {
                        return;
                    }
                }
                if failed >= likeliest.0.max(1) {
                    likeliest = (failed, variant);
                }
            }
        }
        // More rounds can only make the likeliest variant fail more often.
        let repeated = with_most_rounds(likeliest.1);
        if measured.is_none_or(|rate| rate.failed + 1 < RELIABLE_RUNS) && !self.runner.is_stopped()
        {
            let (rate, observed) = self.count(&repeated, MEASURED_RUNS, Mode::Measure);
            if measured.is_none_or(|best| rate.failed > best.failed) {
                (self.improved)(&repeated, observed, rate);
            }
        }
    }

    /// Lowers the load of a simulated run, which needs no rate of reproduction: it replays.
    fn lighten(&mut self) {
        self.adopt_first(&[Recipe { ends_at_once: true, ..self.best.clone() }], 1);
        let with = |best: &Recipe, change: &dyn Fn(&mut CaseSpec)| {
            let mut recipe = best.clone();
            change(&mut recipe.options.spec);
            recipe
        };
        let rate = self.best.options.spec.rate.filter(|rate| *rate > 0).unwrap_or(u32::MAX);
        let rates = LIGHT_RATES.into_iter().filter(|light| *light < rate);
        let slower = rates.map(|rate| with(&self.best, &|args| args.rate = Some(rate)));
        self.adopt_first(&Vec::from_iter(slower), 2);
        let fewer = (1..self.best.options.spec.clients.min(4))
            .map(|clients| with(&self.best, &|args| args.clients = clients));
        self.adopt_first(&Vec::from_iter(fewer), 1);
    }

    /// In groups, from the smallest to those that are most likely to fail.
    fn variants(&self) -> [Vec<Recipe>; 3] {
        let mut few_clients = self.best.clone();
        few_clients.options.spec.clients = 2;
        let few_clients = (self.best.options.spec.clients > 2).then_some(few_clients);
        let at_once = |recipe| Recipe { ends_at_once: true, ..recipe };
        let mut stronger: Vec<Recipe> =
            [self.best.clone()].into_iter().chain(self.aimed()).map(at_once).collect();
        // Nodes that others use get no more load than was asked for.
        if !self.runner.has_shared_nodes() {
            stronger.extend([self.best.clone().stronger(), at_once(self.best.clone().stronger())]);
        }
        let repeated = [&self.best].into_iter().chain(&stronger).cloned().map(with_most_rounds);
        let repeated = repeated.filter(|it| it.faults() > self.best.faults()).collect();
        [few_clients.into_iter().chain([self.best.clone()]).collect(), stronger, repeated]
    }

    /// The variants of a single crash at another moment.
    fn aimed(&self) -> Vec<Recipe> {
        let [step] = &self.best.steps[..] else { return Vec::new() };
        let mut brief = step.clone();
        match brief.trigger.as_mut().filter(|it| it.event.is_of_file()) {
            None => self.aimed_at_files(step),
            Some(trigger) if trigger.action == "hold" || trigger.hold_ms <= SHORT_HOLD_MS => {
                Vec::new()
            }
            Some(trigger) => {
                trigger.hold_ms = SHORT_HOLD_MS;
                vec![self.with_steps(vec![brief])]
            }
        }
    }

    /// A crash alone, moved before each of the most frequent file operations.
    fn aimed_at_files(&self, step: &TimedStep) -> Vec<Recipe> {
        let verb = match Cause::of(step).class.as_str() {
            // At an event it would become `kill all`, which the hunt may have excluded.
            _ if step.fault == "kill-majority" => return Vec::new(),
            "kill" => "kill",
            "power" => "power-off",
            _ => return Vec::new(),
        };
        let action = format!("{verb}{}", if step.hits_most { " all" } else { "" });
        let mut events: Vec<_> =
            self.events.iter().filter(|it| it.event.can_fail() && !it.while_starting).collect();
        events.sort_by_key(|count| Reverse(count.times));
        let aim = |count: &EventCount, hold_ms| {
            let trigger = Some(FiredTrigger::new(count.event.clone(), hold_ms, action.clone()));
            self.with_steps(vec![TimedStep { trigger, ..step.clone() }])
        };
        let brief = events.iter().take(AIMS).map(|count| aim(count, SHORT_HOLD_MS));
        brief.chain(events.first().map(|count| aim(count, LONG_HOLD_MS))).collect()
    }
}

fn with_most_rounds(recipe: Recipe) -> Recipe {
    Recipe {
        rounds: if recipe.steps.len() <= 2 && !recipe.is_simulated() { ROUNDS_MAX } else { 1 },
        ..recipe
    }
}

/// Turns a step into the same action without its event.
fn without_event(step: &mut TimedStep) -> Option<()> {
    let trigger = step.trigger.take_if(|it| !it.while_starting)?;
    let (verb, fault) = match trigger.action.trim_end_matches(" all") {
        "fail" => ("kill", "kill"),
        "hold" => ("pause", "pause"),
        verb => (verb, step.fault.as_str()),
    };
    (step.words.0, step.fault) = (format!("{verb} {}", trigger.victim), fault.to_owned());
    step.length_ms = step.length_ms.or(Some(trigger.hold_ms));
    Some(())
}

/// One crash of all nodes for each class, at any time. Its event may have needed an earlier fault,
/// and the writes that it loses are near every fault.
fn whole_outages(steps: &[TimedStep]) -> Vec<TimedStep> {
    let first_of = |class: &str| {
        let is_meant = |step: &&TimedStep| {
            let is_of_all = step.trigger.as_ref().map_or(step.hits_most, |it| it.victim == "all");
            is_of_all && Cause::of(step).class == class
        };
        let mut step = steps.iter().find(is_meant)?.clone();
        without_event(&mut step);
        Some(step)
    };
    ["power", "kill"].into_iter().filter_map(first_of).collect()
}

/// No fault, then single faults and pairs, those next to the evidence first.
fn likely_causes(steps: &[TimedStep], evidence_ms: &[u64]) -> Vec<Vec<TimedStep>> {
    let distance = |step: &TimedStep| {
        let to =
            |ms: &u64| step.start_ms.saturating_sub(*ms).max(ms.saturating_sub(step.healed_ms));
        evidence_ms.iter().map(to).min()
    };
    let mut order: Vec<usize> = (0..steps.len()).collect();
    order.sort_by_key(|position| distance(&steps[*position]));
    order.truncate(GUESSES);
    let (nearest, others) = order.split_at(NEAREST.min(order.len()));
    // A fault during start-up needs the crash before it.
    let is_at_startup =
        |at: &usize| steps[*at].trigger.as_ref().is_some_and(|it| it.while_starting);
    let alone = |at: &usize| {
        let crash = (0..=*at).rev().find(|before| !is_at_startup(before)).filter(|it| it != at);
        crash.into_iter().chain([*at]).collect::<Vec<_>>()
    };
    let pairs =
        nearest.iter().filter(|at| **at > 0 && !is_at_startup(at)).map(|at| vec![at - 1, *at]);
    let guesses = nearest.iter().map(alone).chain(others.iter().map(alone)).chain(pairs);
    let guesses = [Vec::new()].into_iter().chain(guesses);
    guesses.map(|guess| guess.iter().map(|at| steps[*at].clone()).collect()).collect()
}

#[cfg(test)]
mod tests {
    use super::{TimedStep, likely_causes};

    #[test]
    fn the_faults_next_to_the_evidence_are_tried_first() {
        let step = |s: u64| TimedStep {
            start_ms: s * 1000,
            healed_ms: s * 1000 + 500,
            ..TimedStep::default()
        };
        let guesses = likely_causes(&[1, 3, 5, 7, 9].map(step), &[6990, 30_000]);
        let starts = |steps: &Vec<TimedStep>| steps.iter().map(|it| it.start_ms / 1000).collect();
        let guesses: Vec<Vec<u64>> = guesses.iter().map(starts).collect();
        assert_eq!(guesses, [&[][..], &[7], &[5], &[9], &[3], &[1], &[5, 7], &[3, 5], &[7, 9]]);
    }
}
