//! The parts of the guided strategy that an ablation can disable: `--strategy guided,-feedback`.

use clap::ValueEnum;

#[derive(Clone, Copy, ValueEnum)]
pub(super) enum Idea {
    /// No case has one, but released command lines may name it.
    Branches,
    /// A light load with bursts, instead of a steady heavy one.
    Bursts,
    /// More than one fault between two heals.
    Chains,
    /// Faults at events.
    Events,
    /// Heavy contention, and disks that hang.
    Extremes,
    /// The corpus and its mutations.
    Feedback,
    /// Chains from patterns, beside random ones.
    Patterns,
    /// One fault that hits each kind of request in turn.
    Sweeps,
}

/// By default, all are enabled.
#[derive(Clone, Copy, Default)]
pub(super) struct Ideas {
    disabled: u8,
}

impl Ideas {
    pub(super) fn has(self, idea: Idea) -> bool {
        self.disabled & (1 << idea as u8) == 0
    }

    /// Returns false for an unknown name.
    pub(super) fn disable(&mut self, name: &str) -> bool {
        Idea::from_str(name, false).map(|idea| self.disabled |= 1 << idea as u8).is_ok()
    }
}
