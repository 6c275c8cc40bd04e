//! Where and when a violation happened, and which faults are candidates for its cause.
//!
//! The operation that exposes a violation often comes long after the damage: a write is lost in a
//! power failure, and a final read shows it. So the focus is the fault, where there is one.

use crate::cluster::{Cluster, Injected};
use checkers_core::sorting::SharedSort;
use checkers_core::verdict::{Evidence, EvidenceOp};

/// Faults that are listed beside the active ones.
const RELATED_MAX: usize = 3;

/// How a fault lies to the operations of a counterexample.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Relation {
    Active,
    /// After the first operation, and before the one that exposes the violation.
    Between,
    /// The last one before all of them.
    Earlier,
}

#[derive(Debug)]
pub(crate) struct Focus<'a> {
    /// The operation that exposes the violation.
    pub(crate) offending: &'a EvidenceOp,
    /// The acknowledged write that is lost, if the counterexample has one.
    pub(crate) lost: Option<&'a EvidenceOp>,
    /// The moment that the diagram shows.
    pub(crate) moment_ns: u64,
    /// The likeliest cause first.
    pub(crate) faults: Vec<(Relation, &'a Injected<'a>)>,
}

impl<'a> Focus<'a> {
    /// Nothing if the evidence has no operation.
    pub(crate) fn of(
        evidence: &'a Evidence,
        cluster: &'a Cluster<'a>,
        lost_writes: &[usize],
    ) -> Option<Self> {
        let (ops, offending) = operations(evidence)?;
        let is_lost = |op: &&EvidenceOp| {
            op.complete_index.is_some_and(|index| lost_writes.binary_search(&index).is_ok())
        };
        let lost = ops.iter().copied().find(is_lost);
        let anchor = lost.unwrap_or(offending);
        let node = anchor.node.as_deref().and_then(|name| cluster.position(name));
        let spares_node =
            |fault: &Injected<'_>| node.is_none_or(|it| !fault.effects.targets.contains(&it));

        let (start_ns, end_ns) = (anchor.invoke_ns, end_of(anchor));
        let faults = cluster.faults.iter();
        let mut active: Vec<_> =
            faults.clone().filter(|it| it.overlaps(start_ns, end_ns)).collect();
        // Of several crashes of a node, the last one has left the state that it starts from.
        active.shared_sort_by_key(|fault| {
            (spares_node(fault), is_note(anchor).then_some(std::cmp::Reverse(fault.fault.id)))
        });
        let first_ns = ops.iter().map(|op| op.invoke_ns).min().unwrap_or(start_ns);
        let last_ns = end_of(offending).max(end_ns);
        let mut between: Vec<_> = faults
            .clone()
            .filter(|it| it.overlaps(first_ns, last_ns) && !it.overlaps(start_ns, end_ns))
            .collect();
        // The fault that lost a write follows it closely; other faults are nearest to the anchor.
        between.shared_sort_by_key(|it| {
            (it.start_ns.abs_diff(start_ns)).min(it.end_ns.abs_diff(start_ns))
        });
        between.truncate(RELATED_MAX);

        let moment_ns = match (active.first(), between.first()) {
            (Some(fault), _) => end_ns.min(fault.end_ns),
            (None, Some(fault)) if fault.start_ns > end_ns => fault.start_ns,
            (None, Some(fault)) => fault.start_ns.midpoint(fault.end_ns),
            (None, None) => end_ns,
        };
        let has_none = active.is_empty() && between.is_empty();
        let earlier = faults.filter(|it| has_none && it.end_ns < start_ns);
        let faults = (active.into_iter().map(|it| (Relation::Active, it)))
            .chain(between.into_iter().map(|it| (Relation::Between, it)))
            .chain(earlier.max_by_key(|it| it.end_ns).map(|it| (Relation::Earlier, it)));
        Some(Self { offending, lost, moment_ns, faults: faults.collect() })
    }

    /// The operation whose node is to blame.
    pub(crate) fn anchor(&self) -> &'a EvidenceOp {
        self.lost.unwrap_or(self.offending)
    }
}

pub(crate) fn end_of(op: &EvidenceOp) -> u64 {
    op.complete_ns.unwrap_or(op.invoke_ns).max(op.invoke_ns)
}

/// Whether this stands for an event of a node, such as a crash, and not for a client's operation.
pub(crate) fn is_note(op: &EvidenceOp) -> bool {
    op.complete_index == Some(op.invoke_index)
}

/// The operations of the first violation, and the one that exposes it.
pub(crate) fn operations(evidence: &Evidence) -> Option<(Vec<&EvidenceOp>, &EvidenceOp)> {
    let all = evidence.ops();
    let (ops, marked): (Vec<&EvidenceOp>, _) = match evidence {
        Evidence::Order(_) if all.first().is_some_and(is_note) => (vec![&all[0]], None),
        Evidence::Order(order) => {
            let illegal = order.steps.iter().find(|step| step.after.is_none());
            (all.iter().collect(), illegal.and_then(|step| all.get(step.op)))
        }
        Evidence::Silence(_) => (all.iter().collect(), all.iter().find(|op| op.outcome != "ok")),
        Evidence::Anomalies(anomalies) => {
            let first = anomalies.found.first().into_iter().flat_map(|found| &found.ops);
            (first.filter_map(|at| all.get(*at)).collect(), None)
        }
    };
    // An operation without a result has exposed nothing, unless the violation is an outage.
    let is_outage = matches!(evidence, Evidence::Silence(_));
    let marked = marked.filter(|op| is_outage || op.outcome != "info");
    let last = || ops.iter().copied().max_by_key(|op| (op.outcome != "info", op.invoke_index));
    let offending = marked.or_else(last)?;
    Some((ops, offending))
}
