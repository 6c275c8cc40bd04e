//! What the checks of the final state and of crashes need to know about a run.

use crate::verdict::recovery::excused_nodes;
use checkers::final_state::{DataModel, Requirements, WriteOrder};
use checkers_core::crashes::DiskFault;
use checkers_core::history::History;
use checkers_core::history::fault_action::FaultKind;
use harness_case::TestCase;
use harness_config::checks::Checks;
use nemesis::fault::Fault;
use nemesis::plan::PlannedFault;

/// The consistency models under which no read may be stale.
pub const CURRENT_READS: [&str; 3] = ["linearizable", "strict-serializable", "strong-serializable"];

/// Whether a check of this claim may relate operations only because one process has sent them.
pub(crate) fn may_rely_on_sessions(claim: &str) -> bool {
    !CURRENT_READS.contains(&claim)
}

/// The consistency models of registers that promise one order of all writes.
const TOTAL_ORDER: [&str; 3] = ["linearizable", "sequential", "convergence"];

/// What the final state of a run must be like; nothing if its workload has none to read back.
pub fn requirements(
    case: &TestCase,
    plan: &[PlannedFault],
    checks: &Checks,
) -> Option<Requirements> {
    let model = case.workload.data_model?;
    let skews_clocks = |planned: &PlannedFault| {
        matches!(planned.does, Fault::Clocks { .. } | Fault::WallClocks { .. })
    };
    let mut requirements = Requirements::new(model);
    requirements.write_order = match model {
        DataModel::Register if TOTAL_ORDER.contains(&case.claim) => WriteOrder::RealTime,
        DataModel::Register if plan.iter().any(skews_clocks) => WriteOrder::Arbitrary,
        DataModel::Register => WriteOrder::PerNode,
        _ => WriteOrder::RealTime,
    };
    requirements.reads_are_current = CURRENT_READS.contains(&case.claim);
    requirements.deadline_ms = checks.converge_within.as_millis() as u64;
    requirements.timeout_ms = case.spec.op_timeout.as_millis() as u64 * 9 / 10;
    requirements.nodes = case.node_names();
    requirements.nodes.truncate(case.client_nodes().into());
    requirements.awaits_durability = checks.enforces("durability");
    requirements.awaits_convergence = checks.enforces("convergence");
    Some(requirements)
}

/// The same after the faults of a history, which decide whether every node has to rejoin.
pub(crate) fn requirements_after(
    case: &TestCase,
    plan: &[PlannedFault],
    checks: &Checks,
    history: &History,
) -> Option<Requirements> {
    let mut requirements = requirements(case, plan, checks)?;
    let recovery = crate::verdict::recovery::expectation(case, history).filter(|it| it.is_binding);
    let mut faults = history.model().faults.iter();
    let skew = faults.find(|it| it.action.as_ref().is_some_and(|it| it.kind == FaultKind::Clock));
    if let Some(skew) = skew.filter(|_| requirements.write_order != WriteOrder::RealTime) {
        requirements.write_order = WriteOrder::PerNodeBefore(skew.began.index);
    }
    requirements.excused_nodes = excused_nodes(case, history);
    requirements.rejoin_ms = recovery.map_or(0, |expected| expected.deadline.as_millis() as u64);
    Some(requirements)
}

/// Those of a plan, and those that scenarios have injected.
pub fn disk_faults(plan: &[PlannedFault], history: &History, names: &[String]) -> Vec<DiskFault> {
    let mut faults = Vec::new();
    for planned in plan.iter().chain(&super::injected::unplanned(history)) {
        let (nodes, fault): (_, fn(u32, String) -> DiskFault) = match &planned.does {
            Fault::Wipe { on } => (on, DiskFault::lasting),
            Fault::Disks { on, disk, .. } if disk.lies || disk.corrupt_ppm > 0 => {
                (on, DiskFault::lasting)
            }
            Fault::Disks { on, disk, .. }
                if disk.sync_delay_us > 0 && disk.write_error_ppm == 0 && !disk.is_full =>
            {
                (on, DiskFault::delay)
            }
            Fault::Disks { on, .. } => (on, DiskFault::transient),
            _ => continue,
        };
        let names = nodes.iter().filter_map(|node| names.get(usize::from(node.0)));
        faults.extend(names.map(|name| fault(planned.id, name.clone())));
    }
    faults
}
