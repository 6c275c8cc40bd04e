//! The passes that make the faults of processes few, and likely to cause the failure again.
//!
//! ```text
//!   guess the faults near the evidence --> remove faults --> shorten waits --> drop events
//!        --> the weakest variant that fails every time --> its rate, in fresh runs
//! ```
//!
//! Real runs fail only sometimes, so a candidate is tried more than once, and a short one takes its
//! steps three times in each run. Every candidate that is kept has failed. For simulated programs,
//! each try keeps the seed and delays the steps a little.

use super::ddmin;
use super::recoveries::simple_recoveries;
use super::search::{Failing, Mode, Shrinker};
use crate::search::rate::Rate;
use crate::search::recipe::Recipe;
use crate::search::symptom::Cause;
use crate::verdict::injected::{TimedStep, split_survivors};
use checkers::sorting::SharedSort;
use nemesis::engine::FiredTrigger;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use targets::events::EventCount;

/// The runs from which the rate is stated.
const MEASURED_RUNS: usize = 10;

/// A variant is taken if so many of them fail.
const RELIABLE_RUNS: usize = 9;

/// Variants rarely help a crash or a chain of faults, so they are tried only below this rate.
const USEFUL_RUNS: usize = 5;

/// Before that it has to fail in every run of these batches.
const SCREENING_BATCHES: [usize; 2] = [2, 3];

/// With so many faults, all single removals of a real run are tried at once.
const SCREENED_FAULTS: RangeInclusive<usize> = 4..=12;

/// If no guess fails, the whole case is repeated so often.
const WHOLE_TRIES: usize = 4;

/// Each variant of a chain gets so many runs before faults are removed from it.
const STABILIZING_RUNS: usize = 3;

/// A crash at a random time is tried at so many frequent events.
const AIMS: usize = 3;

/// During a long hold, background work may save what a short one would lose.
const SHORT_HOLD_MS: u64 = 10;
const LONG_HOLD_MS: u64 = 100;

/// The rate of a crash state comes from so many recordings, of at least so many states each.
const REPEATED_RECORDINGS: usize = 3;
const REPEATED_STATES_MIN: u32 = 500;

const ROUNDS_MAX: usize = 3;

/// Each further try of a simulated run is so much later: a prime, to fall between periodic events.
const SHIFT_MS: u64 = 37;

/// A simulated fault that was still in force when its run stopped lasts at least so long.
const INTERRUPTED_MS_MIN: u64 = 5000;

/// So many faults near the evidence are guessed to be the cause, the nearest also with the fault
/// before them.
const GUESSES: usize = 12;
const NEAREST: usize = 3;

/// The lengths of the chains that are guessed, which end with the last fault before the evidence.
const CHAIN_LENGTHS: [usize; 4] = [2, 3, 5, 8];

impl Shrinker<'_> {
    pub(super) fn minimize_steps(&mut self) {
        if self.recipe.is_rewound() {
            self.turn_into_steps();
            self.needs_more_time = self.out_of_time()();
            return;
        }
        self.reserved_runs = if self.recipe.is_simulated() { 0 } else { MEASURED_RUNS as u32 + 2 };
        if self.recipe.is_simulated() {
            self.keep_prefix();
        }
        let mut whole = self.steadier_variants(&self.recipe);
        let has_steadier_variants = whole.len() > 1;
        // A bug may also be one of a particular node.
        whole.push(Recipe { equal_nodes: None, ..self.recipe.clone() });
        self.extend_interrupted_faults();
        let is_reproduced =
            self.replace_chain() || self.guess() || self.adopt_first(&whole, WHOLE_TRIES);
        let needs_faults = is_reproduced && !self.remove_all_faults();
        if needs_faults {
            self.stabilize();
            self.remove_faults();
        }
        self.needs_more_time = self.out_of_time()();
        if needs_faults {
            if !self.recipe.is_compact {
                self.adopt_first(&[Recipe { is_compact: true, ..self.recipe.clone() }], 2);
            }
            self.drop_events();
            self.reduce_stalls();
        }
        // A simulated run need not be made reliable: it replays.
        if self.recipe.is_simulated() {
            self.adopt_first(&[Recipe { ends_at_once: true, ..self.recipe.clone() }], 1);
            return;
        }
        if is_reproduced && (self.symptom.crash.is_some() || self.recipe.steps.len() > 2) {
            self.measure();
        }
        // Its steadier variants have passed already, so the search can use the time better.
        if !is_reproduced && has_steadier_variants && self.symptom.has_message() && !self.is_over()
        {
            self.adopt(&whole[0], None, Rate { failed: 0, runs: WHOLE_TRIES });
        } else if self.rate.failed < USEFUL_RUNS {
            self.make_reliable();
        }
        if self.rate.runs == 0 {
            self.measure();
        }
        self.reserved_runs = 0;
        self.needs_more_time |= self.rate.runs == 0 && self.out_of_time()();
    }

    /// A simulated run stops right at its violation, which leaves a fault just long enough for
    /// those very requests. Each removal before it shifts them, so no removal would fail again.
    fn extend_interrupted_faults(&mut self) {
        let is_wanted = self.recipe.is_simulated() && self.symptom.crash.is_none();
        let Some(evidence_ms) = self.original.evidence_ms.iter().max().filter(|_| is_wanted) else {
            return;
        };
        for step in &mut self.recipe.steps {
            if step.start_ms <= *evidence_ms
                && step.healed_ms >= self.recipe.main_ms
                && let Some(length_ms) = &mut step.length_ms
            {
                let more_ms = INTERRUPTED_MS_MIN.saturating_sub(*length_ms);
                *length_ms += more_ms;
                step.healed_ms += more_ms;
            }
        }
    }

    fn measure(&mut self) {
        self.reserved_runs = 0;
        let recipe = Recipe { rounds: self.best_rounds, ..self.recipe.clone() };
        let (rate, observed) = self.count(&recipe, MEASURED_RUNS, Mode::Measure);
        if rate.runs > 0 {
            self.adopt(&recipe, observed, rate);
        }
    }

    /// A changed program has other schedules, so verifying a fix needs the rate over seeds.
    pub(super) fn measure_other_seeds(&mut self) {
        let recipe = Recipe { rounds: self.best_rounds, ..self.recipe.clone() };
        let count = if recipe.is_rewound() { REPEATED_RECORDINGS } else { MEASURED_RUNS };
        let (runs, failures) = self.run_all(count as u64, Mode::Measure, |best, number| {
            let mut other = recipe.clone();
            other.options.spec.seed = Some(best.case.seed.0.wrapping_add(number + 1));
            other.spec().ok()
        });
        if runs > 0 {
            self.adopt(&recipe, None, Rate { failed: failures.len(), runs });
        }
    }

    /// A crash state has at most two faults already. They become steps if those fail as well, which
    /// they cannot at the first start, or if only one of many equal events has that state.
    fn turn_into_steps(&mut self) {
        let mut live = Recipe { is_compact: true, ends_at_once: true, ..self.recipe.clone() };
        live.options.spec.crash_states = None;
        let mut anytime = live.clone();
        anytime.steps.iter_mut().for_each(|step| _ = without_event(step));
        let mut candidates = vec![anytime, live.clone(), Recipe { ends_at_once: false, ..live }];
        candidates.retain(|it| it.options.spec.nodes == 1);
        if self.recipe.is_simulated() {
            self.adopt_first(&candidates, 1);
            return;
        }
        for candidate in candidates {
            if self.count(&candidate, 2, Mode::Screen).0.failed == 2
                && let (rate, observed) = self.count(&candidate, MEASURED_RUNS, Mode::Measure)
                && rate.failed >= RELIABLE_RUNS
            {
                self.adopt(&candidate, observed, rate);
                self.recipe = candidate;
                return;
            }
        }
        // Another recording has its states in another order.
        let mut rewound = self.recipe.clone();
        rewound
            .options
            .spec
            .crash_states
            .iter_mut()
            .for_each(|it| *it = (*it).max(REPEATED_STATES_MIN));
        let (rate, _) = self.count(&rewound, REPEATED_RECORDINGS, Mode::Measure);
        self.adopt(&rewound, None, rate);
    }

    fn run_recipes(&mut self, recipes: &[Recipe], mode: Mode) -> (usize, Vec<(u64, Failing)>) {
        // A measurement may use the time that was kept for it.
        let reserved_runs = self.reserved_runs;
        self.reserved_runs = if mode == Mode::Measure { 0 } else { reserved_runs };
        let result = self
            .run_all(recipes.len() as u64, mode, |_, number| recipes[number as usize].spec().ok());
        self.reserved_runs = reserved_runs;
        result
    }

    /// Adopts the first candidate that fails in one of so many tries, and gives its position.
    fn first_failing(&mut self, candidates: &[Recipe], tries: usize) -> Option<usize> {
        // One failing run is enough in simulation, where more tries stand in for the rounds.
        let tries = if self.recipe.is_simulated() { tries * ROUNDS_MAX } else { tries };
        let (mut planned, mut positions, mut recipes) =
            (self.passed.clone(), Vec::new(), Vec::new());
        for number in 0..tries {
            for (position, candidate) in candidates.iter().enumerate() {
                // Guesses and removals often arrive at the same candidate.
                let earlier_tries = planned.entry(identity(candidate)).or_default();
                if *earlier_tries <= number {
                    *earlier_tries += 1;
                    positions.push(position);
                    recipes.push(match number == 0 && self.symptom.crash.is_some() {
                        true => candidate.clone(),
                        false => with_most_rounds(shifted(candidate, number)),
                    });
                }
            }
        }
        let failure = self.run_recipes(&recipes, Mode::UntilFailure).1.pop();
        for position in &positions[..failure.as_ref().map_or(positions.len(), |it| it.0 as usize)] {
            *self.passed.entry(identity(&candidates[*position])).or_default() += 1;
        }
        let (number, failing) = failure?;
        let recipe = &recipes[number as usize];
        self.adopt(recipe, Some(failing), Rate::default());
        self.recipe = Recipe { rounds: 1, ..recipe.clone() };
        Some(positions[number as usize])
    }

    pub(super) fn adopt_first(&mut self, candidates: &[Recipe], tries: usize) -> bool {
        self.first_failing(candidates, tries).is_some()
    }

    fn with_steps(&self, steps: Vec<TimedStep>) -> Recipe {
        Recipe { steps, ..self.recipe.clone() }
    }

    /// The time of the original's crash, if it has one, and the faults until then.
    fn steps_before_crash(&self) -> (Option<&u64>, &[TimedStep]) {
        let crashed_ms = self.original.evidence_ms.first().filter(|_| self.symptom.crash.is_some());
        let steps = &self.recipe.steps;
        (
            crashed_ms,
            &steps[..steps.partition_point(|it| crashed_ms.is_none_or(|ms| it.start_ms <= *ms))],
        )
    }

    /// Tries [`simple_recoveries`]. Only a message can show that they fail for the same reason.
    fn replace_chain(&mut self) -> bool {
        let is_allowed = self.symptom.has_message() && !self.runner.has_shared_nodes();
        let Some(nodes) = self.recipe.equal_nodes.as_ref().filter(|_| is_allowed) else {
            return false;
        };
        let mut base = self.recipe.clone();
        base.use_steady_load();
        let scenarios =
            simple_recoveries(self.steps_before_crash().1, nodes.len(), self.profile.as_ref())
                .into_iter();
        let candidates = scenarios.map(|steps| Recipe { steps, is_compact: true, ..base.clone() });
        self.adopt_first(&Vec::from_iter(candidates), 2)
    }

    /// Most violations come right before or after their cause, which saves most of a bisection.
    fn guess(&mut self) -> bool {
        let (crashed_ms, steps) = self.steps_before_crash();
        let guesses = likely_causes(steps, &self.original.evidence_ms).into_iter();
        let guesses: Vec<Recipe> = guesses.map(|steps| self.with_steps(steps)).collect();
        // A crash may have hit a narrow window by luck, and then fails again only if it is aimed.
        let mut aimed = guesses.iter().flat_map(|it| &it.steps).map(|it| self.aimed_at_files(it));
        let aimed = aimed.find(|recipes| !recipes.is_empty()).into_iter().flatten();
        let (mut candidates, nearest) = (guesses.clone(), guesses.len().min(1 + NEAREST));
        let chains = likely_chains(steps, &self.original.evidence_ms)
            .into_iter()
            .map(|it| self.with_steps(it));
        candidates.splice(nearest..nearest, aimed.map(|it| Recipe { ends_at_once: true, ..it }));
        // A crash follows its cause at once, whereas a wrong value may be read much later.
        let at = if crashed_ms.is_some() {
            nearest.min(2)
        } else {
            nearest + candidates.len() - guesses.len()
        };
        candidates.splice(at..at, chains);
        candidates
            .splice(1..1, whole_outages(steps).into_iter().map(|it| self.with_steps(vec![it])));
        let compact = candidates.into_iter().map(|recipe| Recipe { is_compact: true, ..recipe });
        // A bug may also need the state that only a longer run builds up.
        self.adopt_first(&compact.collect::<Vec<_>>(), 1)
            || self.adopt_first(&guesses[..guesses.len().min(NEAREST)], 1)
    }

    /// Takes the variant of a chain that fails most often. From a case that rarely fails, no fault
    /// can be removed, since its candidates pass by chance.
    fn stabilize(&mut self) {
        let variants = self.steadier_variants(&self.recipe);
        if variants.len() == 1 || self.recipe.steps.len() <= 2 {
            return;
        }
        let batch =
            Vec::from_iter(variants.iter().flat_map(|it| vec![it.clone(); STABILIZING_RUNS]));
        let mut failures = BTreeMap::<usize, Vec<Failing>>::new();
        for (number, failing) in self.run_recipes(&batch, Mode::Screen).1 {
            failures.entry(number as usize / STABILIZING_RUNS).or_default().push(failing);
        }
        if let Some((position, mut runs)) = failures.into_iter().max_by_key(|it| it.1.len()) {
            self.recipe = variants[position].clone();
            self.adopt(&variants[position], runs.pop(), Rate::default());
        }
    }

    /// A recipe, and for a real run with bursts, variants that depend less on timing: under a
    /// steady load, and also with fixed times in place of the events that it would wait for.
    fn steadier_variants(&self, recipe: &Recipe) -> Vec<Recipe> {
        let (mut variants, mut steady) = (vec![recipe.clone()], recipe.clone());

        if recipe.is_simulated() || self.runner.has_shared_nodes() || !steady.use_steady_load() {
            return variants;
        }

        variants.push(steady.clone());
        if steady.steps.iter_mut().filter_map(without_event).count() > 0 {
            variants.push(steady);
        }
        variants
    }

    fn remove_faults(&mut self) {
        if !self.recipe.is_simulated() {
            self.remove_chunks(|faults, _| faults > *SCREENED_FAULTS.end());
            while SCREENED_FAULTS.contains(&self.recipe.steps.len())
                && self.remove_needless_faults()
            {}
        }
        let is_screened =
            !self.recipe.is_simulated() && self.recipe.steps.len() >= *SCREENED_FAULTS.start();
        self.remove_chunks(|_, is_single| is_single || !is_screened);
        // A simulation repeats its requests, so a fault may be needed only for the time that it
        // takes. Its removal then fails only if the others stay at their original times.
        if self.recipe.is_simulated() && self.recipe.is_compact {
            let (faults, shift_ms) = (self.recipe.steps.len(), self.recipe.shift_ms);
            (self.recipe.is_compact, self.recipe.shift_ms) = (false, 0);
            self.remove_chunks(|_, is_single| is_single);
            if self.recipe.steps.len() == faults {
                (self.recipe.is_compact, self.recipe.shift_ms) = (true, shift_ms);
            }
        }
    }

    /// Tries each single removal side by side, and then together those that still fail. That takes
    /// fewer rounds than a bisection, and real runs are slow. Says whether any has failed.
    fn remove_needless_faults(&mut self) -> bool {
        let whole = self.recipe.clone();
        let without = |positions: &[usize]| {
            let steps = whole.steps.iter().enumerate().filter(|it| !positions.contains(&it.0));
            Recipe { steps: steps.map(|it| it.1.clone()).collect(), ..whole.clone() }
        };
        let singles = Vec::from_iter((0..whole.steps.len()).map(|position| without(&[position])));
        let failures = self.run_recipes(&singles, Mode::Screen).1;
        let needless = Vec::from_iter(failures.iter().map(|it| it.0 as usize));
        let Some((_, failing)) = failures.into_iter().next() else {
            singles.iter().for_each(|it| *self.passed.entry(identity(it)).or_default() += 1);
            return false;
        };
        self.recipe = singles[needless[0]].clone();
        self.adopt(&singles[needless[0]], Some(failing), Rate::default());
        let together = (2..=needless.len()).rev().map(|count| without(&needless[..count]));
        self.adopt_first(&Vec::from_iter(together), 1);
        true
    }

    /// `is_wanted` gets the number of faults left, and whether a round removes single ones.
    fn remove_chunks(&mut self, is_wanted: impl Fn(usize, bool) -> bool) {
        ddmin::minimize(&self.recipe.steps.clone(), |removals| {
            // The guesses have tried a run without faults, and no node starts without a fault.
            let candidates = (0..removals.count()).map(|number| (number, removals.without(number)));
            let candidates =
                candidates.filter(|(_, steps)| !steps.iter().all(TimedStep::is_at_startup));
            let (numbers, candidates): (Vec<_>, Vec<_>) =
                candidates.map(|(number, steps)| (number, self.with_steps(steps))).unzip();
            // Only the removal of a single fault decides that it is needed.
            let is_single =
                candidates.iter().all(|it| it.steps.len() + 1 >= self.recipe.steps.len());
            is_wanted(self.recipe.steps.len(), is_single).then_some(())?;
            self.first_failing(&candidates, 1 + usize::from(is_single))
                .map(|position| numbers[position])
        });
    }

    /// Replaces a fault at an event by one at any time, if that fails as well.
    fn drop_events(&mut self) {
        for position in 0..self.recipe.steps.len() {
            let mut candidate = self.recipe.clone();
            if without_event(&mut candidate.steps[position]).is_some()
                && let (Rate { failed: 2, .. }, observed) = self.count(&candidate, 2, Mode::Screen)
            {
                self.adopt(&candidate, observed, Rate::default());
                self.recipe = candidate;
            }
        }
    }

    /// Runs a recipe so often, and gives a run that failed.
    fn count(&mut self, recipe: &Recipe, runs: usize, mode: Mode) -> (Rate, Option<Failing>) {
        let recipes: Vec<Recipe> = (0..runs).map(|number| shifted(recipe, number)).collect();
        let (runs, failures) = self.run_recipes(&recipes, mode);
        (
            Rate { failed: failures.len(), runs },
            failures.into_iter().min_by_key(|it| it.0).map(|it| it.1),
        )
    }

    /// The stated rate comes from runs that had no part in choosing the variant.
    fn make_reliable(&mut self) {
        let [first_batch, second_batch] = SCREENING_BATCHES;
        let (mut likeliest, mut measured) =
            ((0, with_most_rounds(self.recipe.clone())), Some(self.rate).filter(|it| it.runs > 0));
        for variants in self.variants() {
            let batch: Vec<Recipe> =
                variants.iter().flat_map(|it| vec![it.clone(); first_batch]).collect();
            let mut failures = vec![0; variants.len()];
            for (position, _) in self.run_recipes(&batch, Mode::Screen).1 {
                failures[position as usize / first_batch] += 1;
            }
            for (variant, mut failed) in variants.into_iter().zip(failures) {
                if failed == first_batch {
                    failed += self.count(&variant, second_batch, Mode::Screen).0.failed;
                }
                if failed == first_batch + second_batch {
                    let (rate, observed) = self.count(&variant, MEASURED_RUNS, Mode::Measure);
                    if measured.is_none_or(|best| rate.failed > best.failed) {
                        self.adopt(&variant, observed, rate);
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
        if measured.is_none_or(|rate| rate.failed + 1 < RELIABLE_RUNS) && !self.is_over() {
            let (rate, observed) = self.count(&repeated, MEASURED_RUNS, Mode::Measure);
            if measured.is_none_or(|best| rate.failed > best.failed) {
                self.adopt(&repeated, observed, rate);
            }
        }
    }

    /// In groups, from the smallest to those that are most likely to fail.
    fn variants(&self) -> [Vec<Recipe>; 3] {
        let mut few_clients = self.recipe.clone();
        few_clients.options.spec.clients = 2;
        let few_clients = (self.recipe.options.spec.clients > 2).then_some(few_clients);
        let at_once = |recipe| Recipe { ends_at_once: true, ..recipe };
        let mut stronger: Vec<Recipe> =
            [self.recipe.clone()].into_iter().chain(self.aimed()).map(at_once).collect();
        // Nodes that others use get no more load than was asked for.
        if !self.runner.has_shared_nodes() {
            stronger
                .extend([self.recipe.clone().stronger(), at_once(self.recipe.clone().stronger())]);
        }
        let repeated = [&self.recipe].into_iter().chain(&stronger).cloned().map(with_most_rounds);
        let repeated = repeated.filter(|it| it.faults() > self.recipe.faults()).collect();
        [few_clients.into_iter().chain([self.recipe.clone()]).collect(), stronger, repeated]
    }

    /// The variants of a single crash at another moment.
    fn aimed(&self) -> Vec<Recipe> {
        let [step] = &self.recipe.steps[..] else { return Vec::new() };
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
        let mut events: Vec<_> = self
            .original
            .events
            .events
            .iter()
            .filter(|it| it.event.can_fail() && !it.while_starting)
            .collect();
        events.shared_sort_by_key(|count| Reverse(count.times));
        let aim = |count: &EventCount, hold_ms| {
            let trigger = Some(FiredTrigger::new(count.event.clone(), hold_ms, action.clone()));
            self.with_steps(vec![TimedStep { trigger, ..step.clone() }])
        };
        let brief = events.iter().take(AIMS).map(|count| aim(count, SHORT_HOLD_MS));
        brief.chain(events.first().map(|count| aim(count, LONG_HOLD_MS))).collect()
    }
}

/// What tells candidates apart.
fn identity(recipe: &Recipe) -> (Vec<String>, Option<u32>) {
    (recipe.lines(), recipe.options.spec.idle_rate)
}

/// The recipe in the try of this number.
fn shifted(recipe: &Recipe, number: usize) -> Recipe {
    let later_ms = if recipe.is_simulated() { number as u64 * SHIFT_MS } else { 0 };
    Recipe { shift_ms: recipe.shift_ms + later_ms, ..recipe.clone() }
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
    let (action, keeping) = split_survivors(&trigger.action);
    let (verb, fault) = match action.trim_end_matches(" all") {
        "fail" => ("kill", "kill"),
        "hold" => ("pause", "pause"),
        verb => (verb, step.fault.as_str()),
    };
    (step.words.0, step.fault) = (format!("{verb} {}{keeping}", trigger.victim), fault.to_owned());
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
    // Of the faults that were in force, the latest is the likeliest.
    order.shared_sort_by_key(|position| (distance(&steps[*position]), Reverse(*position)));
    order.truncate(GUESSES);
    let (nearest, others) = order.split_at(NEAREST.min(order.len()));
    // A fault during start-up needs the crash before it.
    let is_at_startup = |at: &usize| steps[*at].is_at_startup();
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

/// Ever more of the faults that came last before the evidence, and then all faults.
fn likely_chains(steps: &[TimedStep], evidence_ms: &[u64]) -> Vec<Vec<TimedStep>> {
    let end =
        steps.partition_point(|it| evidence_ms.iter().max().is_none_or(|ms| it.start_ms <= *ms));
    let chains = CHAIN_LENGTHS.map(|length| &steps[end.saturating_sub(length)..end]);
    let chains = chains.into_iter().filter(|it| it.first().is_some_and(|it| !it.is_at_startup()));
    chains.chain([steps]).map(<[_]>::to_vec).collect()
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
