//! Shrinking: from a failing run to one that a person can read.
//!
//! ```text
//!   case that breaks a claim --> take something away --> play --> does it break the same claim?
//!            ^                                                        |            |
//!            '------------------------- yes: go on with this one -----'            no: try another
//! ```
//!
//! [`stages`] lists the passes, and [`oracle`] judges their candidates. [`steps`] edits the faults
//! of processes as a scenario. Where runs repeat exactly, [`passes`] removes single operations,
//! and in memory it edits faults of any origin as a [`timeline`].

mod aiming;
mod ddmin;
mod done;
mod edit;
mod oracle;
mod passes;
mod reliability;
mod search;
mod stages;
mod steps;
mod strength;
mod timeline;

pub(crate) use search::Found;
pub use search::{Listener, Shrinker};

use crate::analysis::observation::Observation;
use crate::execution::runner::Runner;
use harness_case::TestCase;
use harness_config::exit::Failure;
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

/// Shrinks a simulated case for as long as it fails this check, or the first one that it fails.
/// [`Failure::Nothing`] means that it does not fail.
pub fn shrink_in_memory(
    case: TestCase,
    check: Option<&str>,
    budget: ShrinkBudget,
    cancelled: &(dyn Fn() -> bool + Sync),
    progress: &mut dyn FnMut(&Standing),
) -> Result<Shrunk, Failure> {
    let threads = Some(rayon::current_num_threads());
    let runner = Runner::new(case.spec.store.clone(), &case.environment, threads, cancelled);
    let listener = Listener { improved: &mut |_, _, _| {}, progress };
    let original = Observation::simulate(case, cancelled)?;
    let mut shrinker = original
        .and_then(|it| Shrinker::new(&runner, it, check, budget, listener))
        .ok_or_else(|| {
            Failure::Nothing("nothing to shrink: a replay does not have the violation".to_owned())
        })?;
    let before = shrinker.report_progress();
    shrinker.run();
    let after = shrinker.report_progress();
    Ok(Shrunk { best: shrinker.best, before, after, changes: shrinker.changes })
}
