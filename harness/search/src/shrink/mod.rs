//! Shrinking: from a failing run to one that a person can read.
//!
//! ```text
//!   case that breaks a claim --> take something away --> play --> does it break the same claim?
//!            ^                                                        |            |
//!            '------------------------- yes: go on with this one -----'            no: try another
//! ```
//!
//! [`exact`] shrinks a case that repeats exactly, down to single operations. [`statistical`]
//! shrinks a run of processes to a scenario with a rate. Both remove items with [`ddmin`], and run
//! their candidates through [`trials`].

mod ddmin;
mod done;
mod edit;
mod exact;
mod found;
mod statistical;
mod timeline;
mod trials;

pub use exact::shrink_in_memory;
pub(crate) use found::Found;
pub use statistical::{Listener, Shrinker};

use std::time::Duration;

/// How much may be tried.
#[derive(Clone, Copy, Debug)]
pub struct ShrinkBudget {
    /// Runs.
    pub runs_max: u64,
    /// Wall time; nothing for a result that is the same on every machine.
    pub time: Option<Duration>,
}

impl ShrinkBudget {
    /// As many runs as fit into this time.
    pub fn within(time: Duration) -> Self {
        Self { runs_max: u64::MAX, time: Some(time) }
    }

    /// So many runs, however long they take.
    pub fn runs(runs_max: u64) -> Self {
        Self { runs_max, time: None }
    }
}

/// How far a shrink is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Standing {
    /// Runs that were played.
    pub runs: u64,
    /// Operations of the smallest case so far.
    pub operations: usize,
    /// Its faults.
    pub faults: usize,
    /// Its nodes.
    pub nodes: u8,
    /// Its clients.
    pub clients: u32,
    /// How long it takes, in nanoseconds of virtual time.
    pub simulated_ns: u64,
}

/// The smallest case that was found.
pub struct Shrunk {
    pub best: Found,
    pub before: Standing,
    pub after: Standing,
    /// What was removed, in words, in order.
    pub changes: Vec<String>,
}
