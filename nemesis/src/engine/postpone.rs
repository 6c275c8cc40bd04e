//! In a plan that does not adapt, a fault waits for the previous victim of its class to return.
//!
//! A plan assumes that a node is back as soon as its fault ends. A real server may take many
//! seconds, and the next kill of "one node" would then take a majority down.

use super::{Engine, Stage};
use crate::catalogue::{self, Class};
use crate::plan::PlannedFault;
use targets::environment::Environment;

/// By how much the faults of a class are moved each time that one of them cannot begin.
const POSTPONE_MS: u64 = 500;

fn class_of(planned: &PlannedFault) -> Option<Class> {
    catalogue::fault(&planned.fault).map(|entry| entry.class)
}

impl<E: Environment> Engine<E> {
    /// Whether a fault of this class has ended, and one of its nodes is not back yet.
    pub(super) fn awaits_victim_of(&self, class: Class) -> bool {
        self.active.iter().any(|active| {
            matches!(active.stage, Stage::Undoing { .. } | Stage::Failed)
                && class_of(&active.planned) == Some(class)
                && !self.owned_by(active.planned.id).is_empty()
        })
    }

    /// Moves the waiting faults of a class whose next one is due while a victim is still away.
    /// Those that would then end after the plan does are dropped.
    pub(super) fn postpone_for_victims(&mut self) {
        let is_due = |planned: &&PlannedFault| planned.start_ms <= self.now_ms;
        // Simulated nodes restart at once, and stored runs of them must replay.
        if self.waiting.front().filter(is_due).is_none() || !self.environment.is_in_real_time() {
            return;
        }
        let due = self.waiting.iter().take_while(is_due).filter_map(class_of);
        let blocked: Vec<Class> = due.filter(|class| self.awaits_victim_of(*class)).collect();
        if blocked.is_empty() {
            return;
        }
        let end_ms = self.plan_end_ms;
        self.waiting.retain_mut(|planned| {
            if class_of(planned).is_some_and(|class| blocked.contains(&class)) {
                planned.start_ms += POSTPONE_MS;
                planned.stop_ms += POSTPONE_MS;
            }
            planned.stop_ms <= end_ms
        });
        self.waiting.make_contiguous().sort_by_key(|planned| (planned.start_ms, planned.id));
    }
}
