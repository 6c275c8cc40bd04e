//! The passes that only simulated programs get: for a prefix of their faults, and for stalls.

use super::search::{Mode, Shrinker};
use crate::config::branch::{Branch, LaterFaults};
use crate::search::rate::Rate;
use nemesis::registry::{self, Feature};

/// About as long as one stall.
const STALLS_MS_MIN: u64 = 50;

/// A shorter fault stalls other calls, so it needs several tries.
const STALL_TRIES: usize = 4;

impl Shrinker<'_> {
    /// Drops the faults after the one that decides. The run stays the same until then, so this
    /// works even if no scenario repeats its timing.
    pub(super) fn keep_prefix(&mut self) {
        let (case, mut too_few) = (self.original.case.clone(), 0);
        // A run that stopped at its violation mostly needs its last fault.
        let mut count = self.recipe.steps.len().saturating_sub(1);
        while count > too_few
            && self.recipe.steps[count..]
                .iter()
                .all(|it| !["assert", "audit"].contains(&&*it.fault))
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

    /// Shortens each fault that stalls threads, so that few stalls are left.
    pub(super) fn reduce_stalls(&mut self) {
        for position in 0..self.recipe.steps.len() {
            let fault = registry::find(&self.recipe.steps[position].fault);
            while fault.is_some_and(|it| it.feature == Some(Feature::Threads))
                && let Some(length_ms) =
                    self.recipe.steps[position].length_ms.filter(|ms| *ms > STALLS_MS_MIN)
            {
                let candidates = [8, 2].map(|divisor| {
                    let (mut recipe, ms) =
                        (self.recipe.clone(), STALLS_MS_MIN.max(length_ms / divisor));
                    let step = &mut recipe.steps[position];
                    (step.length_ms, step.healed_ms) = (Some(ms), step.start_ms + ms);
                    recipe
                });
                if !self.adopt_first(&candidates, STALL_TRIES) {
                    break;
                }
            }
        }
    }
}
