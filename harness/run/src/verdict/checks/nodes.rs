//! The checks of what nodes report and how their processes end.

use super::{Basis, Finding, Run};
use crate::verdict::claims::served_functions;
use crate::verdict::run_checks::disk_faults;

pub(super) fn elections(run: &Run<'_>) -> Option<Finding> {
    targets_bundled::catalogue::target(run.claims.target).filter(|target| target.elects)?;
    let (functions, reads) = (served_functions(run.claims), run.claims.workload.looks);
    let changes = Vec::from_iter(functions.iter().copied().filter(|f| !reads.contains(f)));
    let changes = if changes.is_empty() { &functions } else { &changes };
    checkers::elections::check(run.claims.target, run.history, changes)
        .map(|it| (it, Basis::Records))
}

pub(super) fn assertions(run: &Run<'_>) -> Option<Finding> {
    checkers_core::assertions::check(run.claims.target, run.history).map(|it| (it, Basis::Records))
}

pub(super) fn crashes(run: &Run<'_>) -> Option<Finding> {
    let disk_faults = disk_faults(&run.case?.plan, run.history, &run.case?.node_names());
    Some((
        checkers_core::crashes::check(run.claims.target, run.history, &disk_faults),
        Basis::Records,
    ))
}
