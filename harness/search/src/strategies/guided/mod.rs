//! The guided strategy: short cases with chains of faults, and a corpus of the novel ones.
//!
//! ```text
//!   patterns --> generate --chains--> steps --+--> case --features--> corpus
//!                   ^                  load --'                         |
//!                   '------------------------ mutation -----------------'
//! ```

mod aim;
mod audits;
pub(crate) mod corpus;
mod generate;
mod ideas;
mod link;
mod load;
mod patterns;
mod quorum_swap;
mod steps;
#[cfg(test)]
mod tests;

use super::draw::Focus;
use super::events::Events;
use super::{Knowledge, Measure, Strategy};
use crate::case::{CaseDraft, TestCase};
use crate::config::PartialSpec;
use crate::exit::Failure;
use crate::search::admission::Admission;
use crate::search::observation::Observation;
use crate::search::profile::Profile;
use crate::search::symptom::Cause;
use aim::is_rare;
use checkers::sorting::SharedSort;
use corpus::{Corpus, EVENTS_MAX, Input, Load};
use generate::Generator;
use ideas::{Idea, Ideas};
use link::Chain;
use patterns::{CATCH_UPS, LIVE_CATCH_UP};
use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};
use steps::Writer;
use targets::seed::Seed;

/// The share of a cluster's cases in which a node has much to catch up on.
const CATCH_UP_PERCENT: u64 = 22;

/// If clients hold subscriptions, the share of those cases in which they outlast the catch-up.
const SUBSCRIBED_PERCENT: u64 = 75;

/// The share of its other cases that swap the quorum at a file event.
const QUORUM_SWAP_PERCENT: u64 = 21;

/// The share of the rest that aim at rare events, and of the others, that of mutations.
const AIMED_PERCENT: u64 = 25;
const MUTATED_PERCENT: u64 = 40;

/// The share of those others that also wait for infrequent file events.
const BACKGROUND_PERCENT: u64 = 25;

/// After so many cases, one in so many is long and heavy. It can cost as much as 20 others.
const HEAVY_EVERY: u64 = 60;

/// More cases than this are never under way; an interrupted one is not observed.
const PENDING_MAX: usize = 1024;

/// What `--time` leaves beyond the steps. It ends a case whose steps wait for a leader in vain.
const SPARE_MS: u64 = 10_000;

pub(super) struct Guided {
    pub(super) events: Events,
    ideas: Ideas,
    has_subscriptions: bool,
    /// The inputs of the cases that are under way.
    pending: Mutex<VecDeque<(Seed, Input)>>,
}

pub(super) fn create(
    base: &CaseDraft,
    case: &TestCase,
    given: &PartialSpec,
) -> Result<Option<Box<dyn Strategy>>, Failure> {
    Ok(Some(Box::new(Guided::new(base, case, given)?)))
}

impl Guided {
    pub(super) fn new(
        base: &CaseDraft,
        case: &TestCase,
        given: &PartialSpec,
    ) -> Result<Self, Failure> {
        Ok(Self {
            events: Events::new(base, case, given)?,
            ideas: Ideas::default(),
            has_subscriptions: case.workload.functions.contains(&checkers::watch::WATCH),
            pending: Mutex::default(),
        })
    }

    fn pending(&self) -> MutexGuard<'_, VecDeque<(Seed, Input)>> {
        self.pending.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// A new input, or a mutation of one in the corpus, and faults that only this case gets.
    fn input(&self, generator: &mut Generator<'_>, corpus: &mut Corpus) -> (Input, Chain) {
        let load = std::array::from_fn(|_| generator.stream.draw() as u32);
        if self.ideas.has(Idea::Events)
            && let Some(input) = self.aimed_input(generator, corpus, load)
        {
            if input.keeps_subscriptions || input.swaps_quorum() {
                return (input, Chain::new());
            }
            let crashes = generator.recovery_crashes(input.is_catch_up);
            return (input, crashes);
        }
        // A small corpus says little about what is rare.
        let is_mutated = generator.chance(MUTATED_PERCENT.min(2 * corpus.entries.len() as u64));
        let parent = is_mutated.then(|| corpus.choose(&mut generator.stream, |_| true)).flatten();
        let mut input = parent.map_or_else(
            || Input::new(load, Vec::new()),
            |it| Input::new(it.input.load, it.input.chains),
        );
        if let Some(other) = generator.stream.pick(&corpus.entries).filter(|_| is_mutated) {
            (0..generator.stream.between(2, 8))
                .for_each(|_| generator.mutate(&mut input, &other.input));
        }
        generator.drop_tried_events(&mut input.chains);
        let failover_ms = load::failover_ms(input.load, generator.profile);
        let budget_ms = match self.events.template.run_time {
            Some(time) => time.as_millis() as u64,
            None => generator.stream.spread(2000, 6000).max(3 * failover_ms),
        };
        generator.fit(&mut input.chains, (100 * budget_ms).div_ceil(failover_ms));
        if self.ideas.has(Idea::Events) && generator.chance(BACKGROUND_PERCENT) {
            input.prepend(generator.background_links(Vec::new(), |_| true));
            return (input, generator.recovery_crashes(false));
        }
        (input, Chain::new())
    }

    /// For a share of the cases, an input that is meant to cause rare events.
    fn aimed_input(
        &self,
        generator: &mut Generator<'_>,
        corpus: &mut Corpus,
        load: Load,
    ) -> Option<Input> {
        let has_files = generator.coverage.events.values().any(|it| it.event.is_of_file());
        // Its length follows from the events of the recovery, not from `--run-time`.
        let may_lag = generator.profile.victims > 1 && self.events.template.run_time.is_none();
        if has_files && may_lag && generator.chance(CATCH_UP_PERCENT) {
            let keeps_subscriptions =
                self.has_subscriptions && generator.chance(SUBSCRIBED_PERCENT);
            let patterns = if keeps_subscriptions { &[LIVE_CATCH_UP] } else { CATCH_UPS };
            let chains = generator.catch_up_chains(patterns)?;
            return Some(Input { load, chains, is_catch_up: true, keeps_subscriptions });
        }
        let has_minority = generator.profile.victims > 2;
        if has_files && may_lag && has_minority && generator.chance(QUORUM_SWAP_PERCENT) {
            return generator.quorum_swap(corpus, load);
        }
        generator.chance(AIMED_PERCENT).then(|| generator.aim_at_rare_events(corpus))?
    }

    /// Nothing if the hunt's faults leave no valid scenario of the input.
    fn case(
        &self,
        seed: Seed,
        knowledge: &mut Knowledge,
        known: &[Cause],
    ) -> Result<Option<TestCase>, Failure> {
        let Knowledge { profile: Some(profile), coverage, corpus, pursued_events, .. } = knowledge
        else {
            return Ok(None);
        };
        let (template, ideas, mut stream) =
            (&self.events.template, self.ideas, seed.stream("chains"));
        let avoided = if stream.below(10) == 0 { &[] } else { known };
        let generator = &mut Generator { stream, profile, coverage, avoided, ideas };
        let (input, crashes) = match generator.pursue(corpus, pursued_events) {
            Some(input) => (input, Chain::new()),
            None => self.input(generator, corpus),
        };
        let loaded = load::apply(&input, template, profile, ideas)?;
        let (roster, has_files) = (&loaded.roster(), !loaded.runs_in_memory());
        let failover_ms = load::failover_ms(input.load, profile);
        let stream = seed.stream("steps");
        let mut writer =
            Writer { stream, profile, coverage, avoided, roster, has_files, failover_ms };
        let mut steps = writer.write(&crashes, &input.chains);
        writer.add_audits(&mut steps, &loaded, template.run_time.is_none(), seed.stream("audits"));
        if steps.certain_faults == 0 {
            return Ok(None);
        }
        let mut draft = loaded.draft();
        draft.spec.seed = Some(seed.0);
        template.set_steps(&mut draft, &steps.lines.join("; "), 2 * steps.expected_ms + SPARE_MS);
        // A step may not suit this cluster, for example if it is from another version's corpus.
        let Ok(case) = template.admission.admit(draft) else {
            return Ok(None);
        };
        let mut pending = self.pending();
        pending.push_front((seed, input));
        pending.truncate(PENDING_MAX);
        Ok(Some(case))
    }
}

impl Strategy for Guided {
    fn calibrate(&self, measure: &Measure<'_>) -> Result<Option<Profile>, Failure> {
        self.events.calibrate(measure)
    }

    fn propose(
        &self,
        seed: Seed,
        knowledge: &mut Knowledge,
        known: &[Cause],
    ) -> Result<TestCase, Failure> {
        if self.ideas.has(Idea::Sweeps)
            && let Some(case) =
                super::sweeps::propose(&self.events.template, seed, knowledge, known)
        {
            return Ok(case);
        }
        let profile = knowledge.profile.as_ref().expect("calibration comes first");
        let (coverage, turn) = (&mut knowledge.coverage, seed.stream("turn").below(HEAVY_EVERY));
        // Chains take the quorum away on purpose, which a service with other users must be spared.
        // They also choose their own targets.
        let needs_plain_case = profile.is_exclusive
            || profile.needing_a_plan().any(|(it, _)| !coverage.drawn_faults.contains_key(it))
            || turn % 3 == 0 && profile.faults.iter().any(|name| name.contains('@'));
        if turn == 1 && coverage.cases >= HEAVY_EVERY && !needs_plain_case {
            return self.events.template.draw(seed, profile, coverage, known, Focus::LongOutages);
        }
        if !needs_plain_case
            && self.ideas.has(Idea::Extremes)
            && let Some(case) =
                super::extremes::propose(&self.events.template, seed, knowledge, known)
        {
            return Ok(case);
        }
        let guided = if needs_plain_case { None } else { self.case(seed, knowledge, known)? };
        guided.map_or_else(|| self.events.propose(seed, knowledge, known), Ok)
    }

    fn observe(&self, seen: &Observation, knowledge: &mut Knowledge) {
        self.events.observe(seen, knowledge);
        let mut pending = self.pending();
        let position = pending.iter().position(|(seed, _)| *seed == seen.case.seed);
        let Some((_, input)) = position.and_then(|at| pending.remove(at)) else { return };
        // Mutations of a failing case would mostly find its bug again.
        if !self.ideas.has(Idea::Feedback) || seen.has_failed() || seen.has_stayed_down() {
            return;
        }
        let features = &seen.features;
        if knowledge.corpus.count(features) {
            let coverage = &knowledge.coverage;
            let mut events = Vec::from_iter(
                seen.events.events.iter().map(|it| it.event.in_step(it.while_starting)),
            );
            events.retain(|name| coverage.events.contains_key(name));
            events.shared_sort_by_key(|name| {
                let stats = &coverage.events[name];
                (!(stats.event.is_of_file() && is_rare(coverage, name)), stats.cases)
            });
            events.truncate(EVENTS_MAX);
            knowledge.corpus.add(input, features, events);
        }
    }

    fn keeps_corpus(&self) -> bool {
        true
    }

    fn disable(&mut self, idea: &str) -> bool {
        self.ideas.disable(idea)
    }

    fn admission(&self) -> Admission {
        self.events.admission()
    }

    fn overridden_settings(&self) -> &'static [&'static str] {
        self.events.overridden_settings()
    }
}
