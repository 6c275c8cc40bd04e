//! What `max-down` does to a plan. A run applies the limit as it goes, because it cannot know in
//! advance how long a node takes to return.

use nemesis::fault::{Fault, Victims};
use nemesis::plan::PlannedFault;

pub(super) fn rule(limit: u8) -> String {
    format!(
        "  max-down = {limit}: a fault that would leave more nodes stopped or paused is delayed, \
         replaced or skipped"
    )
}

/// Marks a fault that cannot be injected as planned.
pub(super) fn remark(fault: &PlannedFault, plan: &[PlannedFault], limit: u8) -> Option<String> {
    let (stops, limit) = (nodes_stopped(&fault.does), usize::from(limit));
    if stops > limit {
        return Some(" (exceeds max-down)".to_owned());
    }
    let is_active = |other: &&PlannedFault| {
        (other.start_ms, other.id) < (fault.start_ms, fault.id)
            && fault.start_ms < other.stop_ms
            && (1..=limit).contains(&nodes_stopped(&other.does))
    };
    let active = Vec::from_iter(plan.iter().filter(is_active));
    let down: usize = active.iter().map(|other| nodes_stopped(&other.does)).sum();
    (stops > 0 && down + stops > limit).then(|| {
        let ids = Vec::from_iter(active.iter().map(|other| format!("#{}", other.id)));
        format!(" (exceeds max-down during {})", ids.join(", "))
    })
}

fn nodes_stopped(fault: &Fault) -> usize {
    match fault {
        Fault::Kill { on } | Fault::Pause { on } | Fault::Power { on, .. } => match on {
            Victims::Nodes(nodes) => nodes.len(),
            Victims::Leader => 1,
        },
        Fault::Wipe { on } => on.len(),
        _ => 0,
    }
}

#[cfg(test)]
mod tests {
    use super::{Fault, PlannedFault, Victims, remark};
    use targets_core::links::NodeId;

    #[test]
    fn a_fault_is_marked_if_it_would_stop_too_many_nodes() {
        let kill = |count| Fault::Kill { on: Victims::Nodes((0..count).map(NodeId).collect()) };
        let pause = || Fault::Pause { on: Victims::Leader };
        let plan = [(1, 0, kill(1)), (2, 500, pause()), (3, 2000, kill(3)), (4, 2500, pause())];
        let plan = plan.map(|(id, start_ms, does)| PlannedFault {
            id,
            start_ms,
            stop_ms: start_ms + 1000,
            fault: String::new(),
            does,
        });
        let remarks =
            |limit| plan.each_ref().map(|it| remark(it, &plan, limit).unwrap_or_default());
        assert_eq!(remarks(1), ["", " (exceeds max-down during #1)", " (exceeds max-down)", ""]);
        assert_eq!(remarks(3), ["", "", "", " (exceeds max-down during #3)"]);
    }
}
