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

#[doc(hidden)]
pub const SLOW_CODE: FaultType = FaultType {
    feature: Some(Feature::Code),
    // A hunt of native programs adds it.
    hunted: Hunted::Never,
    observed_by: "the number of calls that it has delayed",
    undone_by: "the tracer releases every thread, and detaches",
    ..FaultType::with_mechanism(
        "slow-code",
        "Delays each call of a frequent function by 20 to 500 ms: causes a backlog in one process.",
        Mechanism::SlowCode,
    )
};

#[doc(hidden)]
pub const CALL_DELAY_MS_MAX: u64 = 500;

/// The delay of each call, if no step gives one.
#[doc(hidden)]
pub fn draw_call_delay_ms(stream: &mut targets::seed::Stream) -> u64 {
    stream.spread(20, CALL_DELAY_MS_MAX)
}
