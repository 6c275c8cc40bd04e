//! The checks of what nodes report and how their processes end.

use super::{Check, Run};
use crate::verdict::claims::served_functions;
use crate::verdict::run_checks::disk_faults;
use checkers_core::verdict::Judgement;

pub(super) struct Elections;

impl Check for Elections {
    const NAME: &str = "elections";
    const ABOUT: &str = "each term has at most one leader, for systems that report their leaders; also \
        measures the time without a leader";
    const NEEDS: &[&str] = &["leader"];

    fn judge(run: &Run<'_>) -> Option<Judgement> {
        targets_systems::catalogue::target(run.claims.target).filter(|target| target.elects)?;
        let (functions, reads) = (served_functions(run.claims), run.claims.workload.looks);
        let changes = Vec::from_iter(functions.iter().copied().filter(|f| !reads.contains(f)));
        let changes = if changes.is_empty() { &functions } else { &changes };
        checkers::elections::check(run.claims.target, run.history, changes)
    }
}

pub(super) struct Assertions;

impl Check for Assertions {
    const NAME: &str = "assertions";
    const ABOUT: &str =
        "no Antithesis SDK assertion fails in a node, and no Maelstrom client check fails";
    const NEEDS: &[&str] = &["assertion", "evidence-complete"];

    fn judge(run: &Run<'_>) -> Option<Judgement> {
        checkers_core::assertions::check(run.claims.target, run.history)
    }
}

pub(super) struct Crashes;

impl Check for Crashes {
    const NAME: &str = "crashes";
    const ABOUT: &str = "no node crashes without an injected fault, fails to restart, or logs a configured \
        pattern";
    const NEEDS: &[&str] =
        &["fault", "died", "evidence-complete", "panic", "reached", "supervised"];

    fn judge(run: &Run<'_>) -> Option<Judgement> {
        let disk_faults = disk_faults(&run.case?.plan, run.history, &run.case?.node_names());
        Some(checkers_core::crashes::check(run.claims.target, run.history, &disk_faults))
    }
}
