//! The passes for a failure that a list of calls reproduces, one call at a time.

use super::reliability::MEASURED_RUNS;
use super::{Mode, Shrinker};
use crate::analysis::call_list::CallList;
use crate::findings::rate::Rate;
use crate::shrink::ddmin;
use checkers_core::views::Summary;
use harness_config::checks::CheckSetting;
use nemesis::registry::Verb;
use std::time::Duration;
use workloads::call_list::Entry;

/// A hasty candidate waits for its views so many times as long as the original ever needed.
const WAIT_FACTOR: u64 = 2;
const WAIT_MS_MIN: u64 = 300;

/// A failure that depends on chance, as on a generated id, may need several tries.
const FIRST_TRIES: usize = 2;

impl Shrinker<'_> {
    /// Says whether it has found a list that fails.
    pub(super) fn reproduce_with_calls(&mut self) -> bool {
        let lists = if self.recipe.is_rewound() { Vec::new() } else { self.original.call_lists() };
        let tries = Vec::from_iter(lists.iter().cycle().take(FIRST_TRIES * lists.len()).cloned());
        let hasty = self.first_failing(&tries, true);
        hasty
            .or_else(|| self.first_failing(&lists[lists.len().saturating_sub(2)..], false))
            .is_some()
    }

    /// Nearly all the time of a failing run is its wait for the answers to agree. So the list is
    /// minimized with short waits, and only again with the full ones if the result needs those.
    pub(super) fn minimize_calls(&mut self) {
        let whole = self.recipe.clone();
        self.trials.reserved_runs = MEASURED_RUNS as u32;
        for is_hasty in [true, false] {
            self.recipe = whole.clone();
            self.remove_calls(is_hasty);
            self.weaken_power_failures(is_hasty);
            self.recipe.has_minimal_calls = !self.trials.was_cut_short && !self.trials.is_over();
            self.needs_more_time = !self.recipe.has_minimal_calls;
            (self.trials.reserved_runs, self.rate) = (0, Rate::default());
            // The search can go on without its operation while the rate is measured.
            self.adopt(&self.recipe.clone(), None, self.rate);
            if self.measure_calls() || self.trials.is_over() {
                return;
            }
        }
        self.adopt(&whole, None, self.rate);
    }

    /// Says whether the list has failed.
    fn measure_calls(&mut self) -> bool {
        let recipe = self.recipe.clone();
        let (rate, mut failures) = self.measure_batch(&recipe, 0, MEASURED_RUNS);
        let failing = failures.pop().map(|it| it.1);
        self.rate = rate;
        self.needs_more_time |= rate.runs == 0;
        // Without time for a rate, the list is still more useful than the random calls.
        let is_kept = failing.is_some() || rate.runs == 0;
        if is_kept {
            self.adopt_recipe(&recipe, failing, rate);
        }
        is_kept
    }

    fn remove_calls(&mut self, is_hasty: bool) {
        let Some(calls) = self.recipe.calls.clone() else { return };
        // Its ends run side by side, whereas halving it takes one run after another.
        let starts = (1..6).filter_map(|power| calls.entries.len().checked_sub(1 << power));
        let ends =
            starts.filter(|it| *it > 0).map(|it| calls.with_entries(calls.entries[it..].to_vec()));
        self.first_failing(&Vec::from_iter(ends), is_hasty);
        let Some(calls) = self.recipe.calls.clone() else { return };
        ddmin::minimize(&calls.entries, |removals| {
            let lists = (0..removals.count()).map(|it| calls.with_entries(removals.without(it)));
            self.first_failing(&Vec::from_iter(lists), is_hasty)
        });
    }

    /// A finding that a kill shows too gets that weaker cause.
    fn weaken_power_failures(&mut self, is_hasty: bool) {
        let Some(calls) = self.recipe.calls.clone() else { return };
        let mut weaker = calls.clone();
        for entry in weaker.entries.iter_mut().chain(&mut weaker.ending) {
            if let Entry::Step(text) = entry
                && let Some(target) = text.strip_prefix(Verb::POWER_OFF.word)
            {
                *text = format!("{}{target}", Verb::KILL.word);
            }
        }
        let may_kill = self
            .recipe
            .admission
            .profile
            .as_ref()
            .is_none_or(|it| it.allows_step(Verb::KILL.on_one));
        if weaker != calls && may_kill && !self.runner.has_shared_nodes() {
            self.first_failing(&[weaker], is_hasty);
        }
    }

    /// Goes on with the first list that fails, and gives its position. The finding does not get it
    /// yet, since a system that is only slow fails a hasty run too.
    fn first_failing(&mut self, lists: &[CallList], is_hasty: bool) -> Option<usize> {
        let (case, base) = (self.original.case.clone(), self.recipe.clone());
        let summary = self.original.history.as_ref().and_then(Summary::of);
        let wait = Duration::from_millis(
            summary.map_or(0, |it| WAIT_FACTOR * it.longest_wait_ms).max(WAIT_MS_MIN),
        );
        let candidate = |_: &_, number: u64| {
            let mut recipe = base.with_calls(lists[number as usize].clone(), &case);
            if is_hasty {
                let spec = &mut recipe.options.spec;
                spec.checks
                    .push(CheckSetting::ConvergeWithin(wait.min(case.checks().converge_within)));
                spec.settle = spec.settle.min(wait);
            }
            recipe.spec().ok()
        };
        let (number, _) =
            self.run_all(lists.len() as u64, Mode::UntilFailure, candidate).1.pop()?;
        self.recipe = base.with_calls(lists[number as usize].clone(), &case);
        Some(number as usize)
    }
}
