//! Runs candidates until one of them still fails, within a budget.
//!
//! ```text
//!   candidates   c0 c1 c2 ...              what is left of the case after a removal
//!   attempts     0: as it is               1, 2, ...: with slightly different timing
//!   order        c0/0 c1/0 c2/0 ... c0/1 c1/1 c2/1 ...      the first one that fails wins
//! ```
//!
//! A removal shifts what happens afterwards, so one valid run of a candidate says little. Which
//! attempt wins depends on their order alone, so a simulated run shrinks alike on every machine,
//! unless the budget is a time.

use super::done::{Done, done, in_order_of};
use super::{ShrinkBudget, Standing, edit};
use crate::analysis::causes::Causes;
use crate::analysis::observation::Observation;
use crate::analysis::recipe::{Identity, Recipe};
use crate::analysis::symptom::{CRASHES, Symptom};
use crate::execution::capacity::Purpose;
use crate::execution::pool::Pool;
use crate::execution::runner::{AttemptError, Runner};
use crate::findings::rate::Rate;
use checkers::signature::Anomaly;
use checkers_core::verdict::{Judgement, Verdict};
use harness_case::{RunPart, ScriptedOp, TestCase};
use harness_config::checks::CheckSetting;
use nemesis::scenario::Scenario;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};
use targets_core::seed::{Seed, Stream};

/// So much virtual time is spent on the attempts at one candidate, in nanoseconds.
const ATTEMPTS_NS: u64 = 200_000_000_000;
/// But so many attempts at least,
const ATTEMPTS_MIN: u64 = 6;
/// and at most.
const ATTEMPTS_MAX: u64 = 40;

/// A case keeps its seed, unless it is still too large to read at this effort.
const RESEEDING_EFFORT: u64 = 4;

/// What is kept of the budget for the last pass, which makes the result easy to read.
const RESERVE_PERCENT: u32 = 5;

/// How long a real candidate waits for writes that no node has.
const QUICK_DEADLINE: Duration = Duration::from_secs(5);

/// Operations are moved by at most one of these, in milliseconds.
const JITTERS_MS: [u64; 4] = [2, 10, 50, 200];

/// Seeds are drawn below this: short ones are easier to say.
const SEEDS: u64 = 1_000_000_000;

/// A case that breaks the claim.
#[derive(Debug)]
pub struct Found {
    /// The case. If its operations are scripted, they are what clients did.
    pub case: TestCase,
    /// How the claim is broken.
    pub judgement: Judgement,
    /// The worst anomaly of that check. Damage must not shrink to something milder.
    worst: Anomaly,
    /// What clients did, with how it went.
    pub(super) done: Vec<Done>,
    /// How much virtual time went by.
    pub(super) simulated_ns: u64,
}

impl Found {
    fn of(observed: &Observation, check: Option<&str>) -> Option<Self> {
        let mut wanted =
            observed.judgements.iter().filter(|it| check.is_none_or(|check| it.checker == check));
        let (judgement, evidence) = wanted.find_map(|it| match &it.verdict {
            Verdict::Invalid { evidence } => Some((it.clone(), evidence)),
            _ => None,
        })?;
        let named: Vec<usize> = evidence.ops().iter().map(|op| op.invoke_index).collect();
        let mut case = observed.case.clone();
        let mut done = done(observed.history.as_ref()?, case.spec.clients, &named);
        if let Some(script) = &mut case.operations {
            done = in_order_of(script, done);
            *script = done.iter().map(|done| done.op.clone()).collect();
            edit::fit(&mut case);
        }
        let worst =
            observed.violations_of(&judgement).iter().map(|it| it.0.signature.anomaly).min()?;
        Some(Self { case, judgement, worst, done, simulated_ns: observed.tried.simulated_ns })
    }

    /// What clients did.
    pub(super) fn operations(&self) -> Vec<ScriptedOp> {
        self.done.iter().map(|done| done.op.clone()).collect()
    }
}

/// Hears of each better case: its faults, a run of it that failed, and its rate as far as known.
type Improved<'a> = dyn FnMut(&Recipe, Option<&mut Observation>, Rate) + 'a;

pub struct Listener<'a> {
    pub improved: &'a mut Improved<'a>,
    pub progress: &'a mut dyn FnMut(&Standing),
}

/// What runs of candidates are for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Mode {
    /// A run that fails ends those after it.
    UntilFailure,
    Screen,
    Measure,
}

/// A run of a candidate that has failed like the original.
pub(super) type Failing = (Found, Observation);

pub struct Shrinker<'a> {
    pub(super) runner: &'a Runner<'a>,
    pub(super) listener: Listener<'a>,
    pub(super) original: Observation,
    pub(super) symptom: Symptom,
    /// The effects in the last failing run.
    pub(super) caused_by: Causes,
    /// The smallest failing case so far.
    pub(super) best: Found,
    /// Its faults as steps, for a run of processes.
    pub(crate) recipe: Recipe,
    pub(super) changes: Vec<String>,
    /// How much harder than at first candidates are tried.
    pub(super) effort: u64,
    /// The part of the budget that is kept for the last pass.
    pub(super) reserve_percent: u32,
    /// The runs for which time is kept, so that a result has a rate.
    pub(super) reserved_runs: u32,
    /// How often the scenarios of candidates have passed.
    pub(super) passed: BTreeMap<Identity, usize>,
    /// That of the best case.
    pub(super) rate: Rate,
    /// The scenarios that have shown the symptom, in order, each with its rate as far as known.
    pub(super) adopted: Vec<(Recipe, Rate)>,
    /// How often the best case takes its steps, which it may need in order to fail.
    pub(super) best_rounds: usize,
    /// The length of the main phase of its failing run.
    pub(super) best_main_ms: u64,
    /// Whether time ran out before its faults were minimal and had a rate.
    pub(crate) needs_more_time: bool,
    /// Hears of each symptom of a candidate that the original is not minimized for.
    pub(crate) on_other_symptom: &'a (dyn Fn(&mut Observation, &Symptom) + Sync),
    /// Whether time ran out during some candidates.
    pub(super) was_cut_short: bool,
    /// Whether a scenario has failed like the original.
    pub(super) is_reproduced: bool,
    budget: ShrinkBudget,
    began: Instant,
    /// How often candidates were offered, which names the random streams.
    rounds: u64,
    runs: u64,
}

impl<'a> Shrinker<'a> {
    /// Nothing if the run has not failed this check, or any check if none is named.
    pub fn new(
        runner: &'a Runner<'a>,
        mut original: Observation,
        check: Option<&str>,
        budget: ShrinkBudget,
        listener: Listener<'a>,
    ) -> Option<Self> {
        let is_in_memory = original.case.runs_in_memory();
        let symptom = original.violation.clone()?.0;
        if !is_in_memory {
            original.focus_on(&symptom);
        }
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
        let has_several = !is_in_memory && original.violations.len() > 1;
        Some(Self {
            best: Found::of(&original, check.or(has_several.then_some(&symptom.check)))?,
            caused_by: original.caused_by().unwrap_or_default(),
            symptom,
            recipe,
            reserved_runs: 0,
            passed: BTreeMap::new(),
            rate: Rate::default(),
            needs_more_time: false,
            adopted: Vec::new(),
            best_rounds: 1,
            best_main_ms: original.main_ms,
            on_other_symptom: &|_, _| {},
            was_cut_short: false,
            is_reproduced: false,
            reserve_percent: if is_in_memory { RESERVE_PERCENT } else { 0 },
            runs: u64::from(is_in_memory),
            runner,
            listener,
            original,
            changes: Vec::new(),
            effort: 1,
            budget,
            began: Instant::now(),
            rounds: 0,
        })
    }

    fn runs_left(&self) -> u64 {
        let reserve = self.budget.runs_max / 100 * u64::from(self.reserve_percent);
        (self.budget.runs_max - reserve).saturating_sub(self.runs)
    }

    pub(super) fn out_of_time(&self) -> impl Fn() -> bool + Sync + use<'a> {
        let time = self.budget.time.map(|time| time / 100 * (100 - self.reserve_percent));
        let (runner, began) = (self.runner, self.began);
        let until_deadline = runner.deadline.map(|it| it.saturating_duration_since(began));
        let reserve = began.elapsed().div_f64(self.runs.max(1) as f64) * self.reserved_runs;
        let time = time.into_iter().chain(until_deadline).min().map(|it| it - reserve.min(it / 3));
        move || runner.is_stopped() || time.is_some_and(|time| began.elapsed() >= time)
    }

    pub(super) fn is_over(&self) -> bool {
        self.runs_left() == 0 || self.out_of_time()()
    }

    /// Runs the numbered candidates side by side. Gives how many have ended, and those that failed.
    pub(super) fn run_all(
        &mut self,
        count: u64,
        mode: Mode,
        candidate: impl Fn(&Found, u64) -> Option<TestCase> + Sync,
    ) -> (usize, Vec<(u64, Failing)>) {
        let (runner, best, symptom, is_late) =
            (self.runner, &self.best, &self.symptom, self.out_of_time());
        // Most of a real run that has lost writes is the wait for them. Only a rate needs it.
        let is_quick =
            mode != Mode::Measure && !best.case.is_simulated() && symptom.is_of_lost_writes();
        let on_other_symptom = self.on_other_symptom;
        let failing = |mut observed: Observation| {
            let mut check = None;
            if !observed.case.runs_in_memory() {
                let symptoms = observed.symptoms();
                // A shortened wait or a script may cause what a whole run would not have.
                let is_whole_run = !is_quick && observed.case.operations.is_none();
                for other in symptoms
                    .iter()
                    .filter(|it| {
                        !symptom.covers(it) && !symptom.is_repeated_by(it) && !it.is_ambiguous()
                    })
                    .filter(|it| is_whole_run || it.crash.is_some())
                {
                    on_other_symptom(&mut observed, other);
                }
                observed.focus_on(symptom).then_some(())?;
                check = observed
                    .violation
                    .as_ref()
                    .filter(|_| symptoms.len() > 1)
                    .map(|it| it.0.check.clone());
            }
            let case = &observed.case;
            // Real timing decides which check notices a lost write. Otherwise it must be the same.
            let is_exact = case.runs_in_memory() || case.operations.is_some();
            let found = Found::of(
                &observed,
                is_exact.then_some(&*best.judgement.checker).or(check.as_deref()),
            )?;
            let is_whole = case.operations.as_ref().is_none_or(|it| it.len() == found.done.len());
            let is_like = !is_exact || found.worst.is_damage() || !best.worst.is_damage();
            (is_whole && is_like).then_some((found, observed))
        };
        let work = |number, is_obsolete: &dyn Fn() -> bool| {
            let Some(mut case) = candidate(best, number) else { return Some(None) };
            case.spec
                .checks
                .extend(is_quick.then_some(CheckSetting::ConvergeWithin(QUICK_DEADLINE)));
            match runner.repeat(&case, &|| is_obsolete() || is_late()) {
                Err(AttemptError::Interrupted) if is_obsolete() || is_late() => None,
                // It may have been stopped between a panic and its exit, which is no new symptom.
                Ok(_) if is_obsolete() => None,
                // The replay that confirms it may have been cut short.
                Ok(observed) if case.is_simulated() && !observed.replays() && is_late() => None,
                observed => Some(observed.ok().and_then(failing)),
            }
        };
        let pool = Pool {
            capacity: &runner.capacity,
            purpose: Purpose::Repetition,
            jobs: 0..count.min(self.runs_left()),
            is_ordered: mode == Mode::UntilFailure,
            is_last: &|failed: &Option<Failing>| mode == Mode::UntilFailure && failed.is_some(),
            is_stopped: &is_late,
        };
        let (mut ended, mut failures) = (0, Vec::new());
        let mut record = |number, failed: Option<Failing>| {
            ended += 1;
            failures.extend(failed.map(|failed| (number, failed)));
        };
        let late = pool.run(work, &mut record);
        late.into_iter().for_each(|(number, failed)| record(number, failed));
        self.runs += ended as u64;
        self.was_cut_short |= (ended as u64) < count && is_late();
        self.report_progress();
        (ended, failures)
    }

    /// Makes a failing run the best one.
    pub(super) fn adopt(&mut self, recipe: &Recipe, failing: Option<Failing>, rate: Rate) {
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

    /// Tries edits of a simulated case, several times each. The first that fails becomes the best,
    /// and its number is given. `candidate` gives nothing if there is no such case.
    pub(super) fn first(
        &mut self,
        count: usize,
        candidate: impl Fn(&Found, usize) -> Option<TestCase> + Sync,
    ) -> Option<usize> {
        if self.is_over() {
            return None;
        }
        self.rounds += 1;
        let (round, count, is_in_memory) =
            (self.rounds, count as u64, self.best.case.runs_in_memory());
        let seed = Seed(self.original.case.seed.stream("shrink").draw());
        let affordable =
            (ATTEMPTS_NS / self.best.simulated_ns.max(1)).clamp(ATTEMPTS_MIN, ATTEMPTS_MAX);
        let reseeds = is_in_memory && self.effort >= RESEEDING_EFFORT;
        let attempts = if is_in_memory {
            (affordable * self.effort).div_ceil(RESEEDING_EFFORT)
        } else {
            self.effort
        };
        let attempt = |best: &Found, index: u64| {
            let (number, attempt) = (index % count, index / count);
            let mut case = candidate(best, number as usize)?;
            case.origin = Some("a candidate of the shrinker".to_owned());
            let mut stream = seed.stream(&format!("attempt {round} {number} {attempt}"));
            if attempt > 0 && reseeds {
                edit::set_seed(&mut case, Seed(stream.below(SEEDS)));
            }
            if attempt > 0 && (attempt.is_multiple_of(2) || !reseeds) {
                jitter(&mut case, &mut stream);
            }
            // `replay` would refuse a result whose scenario outlasts it.
            let fits = |it: &Scenario| Duration::from_millis(it.shortest_ms()) < case.spec.time;
            (case.spec.scenario.is_none() || case.scenarios().iter().all(fits)).then_some(case)
        };
        let (index, failing) =
            self.run_all(count * attempts, Mode::UntilFailure, attempt).1.pop()?;
        self.adopt(&self.recipe.clone(), Some(failing), self.rate);
        Some((index % count) as usize)
    }

    /// Tries candidates that are given as a list.
    pub(super) fn first_of(&mut self, candidates: &[TestCase]) -> Option<usize> {
        self.first(candidates.len(), |_, number| Some(candidates[number].clone()))
    }

    pub(super) fn report_progress(&mut self) -> Standing {
        let Found { case, done, simulated_ns, .. } = &self.best;
        let faults = if case.runs_in_memory() {
            case.plan.len() + case.scenarios().iter().flat_map(Scenario::fault_names).count()
        } else {
            self.recipe.faults()
        };
        let standing = Standing {
            runs: self.runs,
            operations: done.len(),
            faults,
            nodes: case.spec.nodes,
            clients: case.spec.clients,
            simulated_ns: *simulated_ns,
        };
        (self.listener.progress)(&standing);
        standing
    }
}

/// Changes the delays a little, and moves faults and scripted operations.
fn jitter(case: &mut TestCase, stream: &mut Stream) {
    case.spec.link_delay.1 += stream.below(50) as u32;
    case.spec.sync_delay.1 += stream.below(50) as u32;
    let shift_ms = stream.below(100);
    for planned in &mut case.plan {
        planned.start_ms += shift_ms;
        planned.stop_ms += shift_ms;
    }
    let Some(operations) = &mut case.operations else { return };
    let ms = stream.pick(&JITTERS_MS).copied().expect("there are some");
    for op in operations.iter_mut() {
        let moved = stream.below(2 * ms * edit::MS + 1);
        op.at_ns = (op.at_ns + moved).saturating_sub(ms * edit::MS);
    }
    edit::fit(case);
}

/// When the evidence is complete, in nanoseconds since the main phase began; nothing if some of it
/// lies in the final reads.
pub(super) fn evidence_ends_ns(found: &Found) -> Option<u64> {
    let evidence = || found.done.iter().filter(|done| done.evidence);
    if evidence().any(|done| done.op.part == RunPart::FinalReads) {
        return None;
    }
    // Of what nobody knows, only the effect matters, and that somebody else has seen.
    let end_ns = |done: &Done| done.end_ns.filter(|_| done.ok).unwrap_or(done.op.at_ns);
    evidence().map(end_ns).max()
}
