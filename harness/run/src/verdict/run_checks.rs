//! The checks that every run gets besides its consistency model: what each needs to know of the
//! run, and what becomes of its finding when it is relaxed.

use crate::case::TestCase;
use crate::config::checks::Checks;
use crate::store::scripted::ScriptedOp;
use crate::verdict::recovery::stopped_by_damage;
use checkers::crashes::{self, DiskFault};
use checkers::final_state::{DataModel, FinalState, Requirements, WriteOrder};
use checkers::history::History;
use checkers::verdict::{Judgement, Verdict};
use checkers::{integrity, progress};
use nemesis::fault::Fault;
use nemesis::plan::PlannedFault;
use workloads::read_back;

/// The consistency models under which no read may be stale.
pub const CURRENT_READS: [&str; 3] = ["linearizable", "strict-serializable", "strong-serializable"];

/// The consistency models of registers that promise one order of all writes.
const TOTAL_ORDER: [&str; 3] = ["linearizable", "sequential", "convergence"];

/// What a run without a rate is expected to attempt.
const UNLIMITED_RATE_PER_S: u32 = 1000;

/// A judgement for each check that applies to the run's workload.
pub(crate) fn judge(
    case: &TestCase,
    plan: &[PlannedFault],
    script: Option<&[ScriptedOp]>,
    checks: &Checks,
    history: &History,
) -> Vec<Judgement> {
    let (target, workload) = (case.target.name, case.workload);
    let plan = &[plan, &crate::verdict::injected::unplanned(history)].concat();
    let mut judgements = Vec::new();
    let state =
        requirements_after(case, plan, checks, history).map(|it| FinalState::of(history, it));
    if let Some(state) = &state {
        judgements.extend([state.durability(target, history), state.convergence(target, history)]);
    }
    if let Some(config) = case.system.configuration {
        let has_verify = !config.description.cluster.verify.is_empty();
        judgements.extend(checkers::service::verify::check(target, history, has_verify));
    }
    judgements.extend(checkers::service::exploration::check(target, history));
    judgements.push(crashes::check(target, history, &disk_faults(plan, &case.node_names())));
    // Test commands return no values, and run for as long as they like.
    if !workloads::catalogue::runs_test_commands(workload) {
        let deadline =
            checks.recover_within.filter(|_| stopped_by_damage(case, history).is_empty());
        let recovery_ms = deadline.map(|time| time.as_millis() as u64);
        judgements.push(integrity::check(history));
        let planned = script.map_or_else(|| planned_operations(case), |ops| ops.len() as u64);
        let is_custom = workloads::user_operations::are_used_by(workload);
        let check = if is_custom { progress::check_with_conflicts } else { progress::check };
        judgements.push(check(target, history, workload.looks, planned, recovery_ms));
    }
    let recovery = crate::verdict::recovery::expectation(case, history);
    judgements.extend(recovery.iter().map(|it| it.check(target, history, state.as_ref())));
    judgements.extend(crate::verdict::recovery::judge_majority(case, history));
    let excused = stopped_by_damage(case, history);
    judgements.extend(checkers::audit::check(target, history, &excused, recovery.as_ref()));
    for judgement in judgements.iter_mut().filter(|one| !checks.enforces(&one.checker)) {
        relax(judgement);
    }
    judgements
}

/// Under a model that only promises convergence, withdraws the violations that a backlog explains.
pub(crate) fn excuse_backlog(
    judgements: &mut [Judgement],
    case: &TestCase,
    plan: &[PlannedFault],
    checks: &Checks,
    history: &History,
) {
    if [workloads::eventual::EVENTUAL, "convergence"].contains(&case.claim)
        && judgements.iter().any(|one| matches!(one.verdict, Verdict::Invalid { .. }))
        && let Some(requirements) = requirements_after(case, plan, checks, history)
    {
        let state = FinalState::of(history, requirements);
        judgements.iter_mut().for_each(|judgement| state.excuse_backlog(judgement));
    }
}

/// What the final state of a run must be like; nothing if its workload has none to read back.
pub fn requirements(
    case: &TestCase,
    plan: &[PlannedFault],
    checks: &Checks,
) -> Option<Requirements> {
    let model = read_back::data_model(case.workload.interface)
        .filter(|_| !case.workload.uses_revisions())?;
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
    requirements.excused_nodes = stopped_by_damage(case, history);
    requirements.rejoin_ms = recovery.map_or(0, |expected| expected.deadline.as_millis() as u64);
    Some(requirements)
}

fn planned_operations(case: &TestCase) -> u64 {
    let rate_per_s = case.settings().rate_per_s.unwrap_or(UNLIMITED_RATE_PER_S);
    u64::from(rate_per_s) * case.spec.time.as_millis() as u64 / 1000
}

#[doc(hidden)]
pub fn disk_faults(plan: &[PlannedFault], names: &[String]) -> Vec<DiskFault> {
    let mut faults = Vec::new();
    for planned in plan {
        let (nodes, destroys_data) = match &planned.does {
            Fault::Wipe { on } => (on, true),
            Fault::Disks { on, disk, .. } => (on, disk.lies || disk.corrupt_ppm > 0),
            _ => continue,
        };
        let fault = if destroys_data { DiskFault::lasting } else { DiskFault::transient };
        let names = nodes.iter().filter_map(|node| names.get(usize::from(node.0)));
        faults.extend(names.map(|name| fault(planned.id, name.clone())));
    }
    faults
}

/// The figure that holds the finding of a check that is turned off.
pub(crate) const NOT_ENFORCED: &str = "(not enforced)";

/// Keeps the finding as a figure, and lets the row pass.
fn relax(judgement: &mut Judgement) {
    let finding = match std::mem::replace(&mut judgement.verdict, Verdict::Valid) {
        Verdict::Valid => "nothing found".to_owned(),
        Verdict::Unknown { why } => why,
        Verdict::Invalid { evidence } => evidence.sentence().to_owned(),
    };
    judgement.figures = vec![(NOT_ENFORCED.to_owned(), finding)];
}
