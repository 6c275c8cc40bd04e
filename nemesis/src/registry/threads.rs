//! Faults of single threads.

use super::{FaultType, Feature, Hunted, Mechanism};

pub(super) const STALL_THREADS: FaultType = FaultType {
    feature: Some(Feature::Threads),
    // A hunt of simulated programs adds it.
    hunted: Hunted::Never,
    observed_by: "the threads and system calls that it has held back",
    undone_by: "every thread runs again",
    ..FaultType::with_mechanism(
        "stall-threads",
        "Holds one thread at a time at a system call, for up to 3 s: exposes races.",
        Mechanism::Stalls,
    )
};
