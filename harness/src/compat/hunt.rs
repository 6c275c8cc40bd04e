//! The released interface of hunts, in which a case is a command line.

use crate::exit::Failure;
use crate::hunt::{HuntNews, HuntProgress, HuntResult, HuntSpec, search, swarm};
use attempt::TriedCase;

pub mod attempt {
    //! One case of a hunt: from its words to what came of it.

    pub use crate::run::executor::outcome::{CaseOutcome, TriedCase, Violation};
    // Former names, for programs that were written with them.
    #[doc(no_inline)]
    pub use self::{CaseOutcome as Outcome, TriedCase as Tried};

    use crate::case::{Case, from_words};
    use crate::exit::Failure;
    use crate::run::executor::in_process;

    /// Tries a case. Nothing comes back if `stop` ended it early.
    pub fn attempt(
        words: &[String],
        stop: &dyn Fn() -> bool,
    ) -> Result<Option<TriedCase>, Failure> {
        in_process::simulate(&Case::of(from_words(words)?)?.to_case(), stop)
    }
}

/// Tries the case of some words. Nothing comes back if it was stopped.
pub type Attempt<'a> =
    dyn Fn(&[String], &dyn Fn() -> bool) -> Result<Option<TriedCase>, Failure> + Sync + 'a;

/// Hunts from where an earlier hunt got, and lets `attempt` try each case.
pub fn hunt(
    spec: &HuntSpec,
    from: HuntProgress,
    attempt: &Attempt<'_>,
    observe: &mut dyn FnMut(HuntNews<'_>) -> Result<(), Failure>,
    cancelled: &(dyn Fn() -> bool + Sync),
) -> Result<HuntResult, Failure> {
    let by_words = |seed, stop: &dyn Fn() -> bool| {
        attempt(&swarm::words(spec.target, spec.bug, &spec.pinned, seed), stop)
    };
    search(spec, from, &by_words, observe, cancelled)
}
