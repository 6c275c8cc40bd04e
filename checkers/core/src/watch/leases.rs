//! A lease that was always renewed in time does not expire.

use super::Anomalies;
use super::operations::{Action, Operation};
use crate::history::History;
use crate::history::fault_action::FaultKind;
use crate::words;
use std::collections::{BTreeMap, BTreeSet};

/// What a client may rely on of each second of a lease, since clocks drift.
const RELIABLE_NS: u64 = 900_000_000;

pub(super) fn check(history: &History, operations: &[Operation<'_>], found: &mut Anomalies) {
    let first_clock_fault = history.model().faults.iter().find_map(|fault| {
        (fault.action.as_ref()?.kind == FaultKind::Clock).then_some(fault.began.index)
    });
    let (mut seen, mut live) = (BTreeSet::new(), BTreeMap::<i64, (u64, &Operation<'_>)>::new());
    for operation in
        operations.iter().filter(|it| first_clock_fault.is_none_or(|at| it.completed < at))
    {
        let Action::Lease { id, seconds } = operation.action else { continue };
        // After a late renewal, a revocation may already be on its way.
        let renewal = live.remove(&id).filter(|(until_ns, _)| operation.end_ns < *until_ns);
        let is_grant = seen.insert(id);
        if seconds > 0 && (is_grant || renewal.is_some()) {
            let length_ns = seconds.cast_unsigned().saturating_mul(RELIABLE_NS);
            live.insert(id, (operation.start_ns.saturating_add(length_ns), operation));
        } else if let Some((_, renewal)) = renewal {
            let after = words::seconds(operation.end_ns.saturating_sub(renewal.start_ns));
            found.add(
                "lease expired early",
                &[renewal, operation],
                format!("lease {id} was gone {after} after it was granted or renewed"),
            );
        }
    }
}
