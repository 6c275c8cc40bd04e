//! The checks of what a system answers and stores.

use super::weaker_claims::strongest_that_held;
use super::{Basis, Finding, Run, WithBudget, doubt, judge_model};
use crate::verdict::claims::{RunClaims, with_article};
use crate::verdict::records::ModelResult;
use checkers::final_state::FinalState;
use checkers::invariants::DeliveryClaim;
use checkers_core::history::History;
use checkers_core::history::fault_action::FaultKind;
use checkers_core::reason::Reason;
use checkers_core::service::{Record, verify};
use checkers_core::verdict::{Judgement, Verdict};
use workloads::eventual::EVENTUAL;

/// The figure of `durability` in a run whose writes never had to be on a disk.
pub(crate) const SYNCING: &str = "syncing";

/// The results of the workload's own checkers.
pub(super) fn judge_workload(run: &Run<'_>, with_budget: WithBudget<'_>) -> Vec<Finding> {
    let own = run.claims.workload.own_checks.iter();
    let own = own.map(|check| (with_budget(&|budget| check(run.history, budget)), Basis::Records));
    let declared = run.case.and_then(|it| it.system.configuration?.description.workload.as_ref());
    if run.claims.workload.has_user_operations && declared.is_some_and(|it| it.checker.is_missing())
    {
        return own.collect();
    }
    let may_lag = [EVENTUAL, "convergence"].contains(&run.claims.claim)
        || DeliveryClaim::from_name(run.claims.claim).is_some();
    let state = run.final_state.as_ref().filter(|_| run.is_stored && may_lag);
    let backlog = state.and_then(FinalState::describe_backlog);
    let claim = describe_claim(run);
    let results = judge_model(run.history, run.claims, &claim, backlog.as_deref(), with_budget);
    let first_violation =
        results.iter().position(|it| matches!(it.verdict, Verdict::Invalid { .. }));
    let findings = results.into_iter().enumerate().map(|(position, result)| {
        let names_weaker_claim = run.is_stored && Some(position) == first_violation;
        let strongest_held =
            names_weaker_claim.then(|| strongest_that_held(run, with_budget)).flatten();
        (Judgement { strongest_held, ..result }, run.basis_of_workload())
    });
    own.chain(findings).collect()
}

fn describe_claim(run: &Run<'_>) -> String {
    let RunClaims { target, claim, workload, .. } = *run.claims;
    // With `--claim`, it is the user who makes the promise.
    let claims =
        if run.case.is_some_and(|it| it.spec.claim.is_some()) { "is checked as" } else { "claims" };
    match workload.claim {
        Some(sentence) => sentence.replace("{target}", target),
        None => format!("{target} {claims} {} {}", with_article(claim), workload.interface.name()),
    }
}

pub(super) fn model_program(run: &Run<'_>) -> Option<Finding> {
    run.case?.modelled_workload()?;
    let result = ModelResult::all_in(run.history).last().map(|(_, it)| (it.0, Basis::Answers));
    let why = "the run ended before its model ran";
    result.or_else(|| Some(doubt("model-program", Reason::IncompleteRun, why.to_owned())))
}

pub(super) fn views(run: &Run<'_>) -> Option<Finding> {
    let result = || checkers_core::views::check(run.claims.target, run.history);
    run.case?.compares_views().then(|| (result(), Basis::Answers))
}

pub(super) fn durability(run: &Run<'_>) -> Option<Finding> {
    let mut result = run.final_state.as_ref()?.durability(run.claims.target, run.history);
    if run.case.is_some_and(|case| !has_tested_syncing(case, run.history)) {
        result.figures.push((SYNCING.to_owned(), "not tested".to_owned()));
    }
    Some((result, Basis::Answers))
}

/// A killed process keeps its unsynced writes in the page cache. A simulated protocol has none.
fn has_tested_syncing(case: &harness_case::TestCase, history: &History) -> bool {
    let mut actions = history.model().observed_faults().filter_map(|it| it.action.as_ref());
    case.runs_in_memory()
        || case.spec.crash_states.is_some()
        || actions.any(|action| action.kind == FaultKind::Power)
}

pub(super) fn convergence(run: &Run<'_>) -> Option<Finding> {
    let Some(state) = &run.final_state else {
        let missing = crate::verdict::recovery::judge_roll_call(run.case?, run.history);
        return missing.filter(|it| it.checker == "convergence").map(|it| (it, Basis::Outage));
    };
    Some((state.convergence(run.claims.target, run.history), Basis::Answers))
}

pub(super) fn verify(run: &Run<'_>) -> Option<Finding> {
    let commands = &run.case?.system.configuration?.description.cluster.verify;
    let has_lists = crate::verdict::recovery::compares_member_lists(run.case?, run.history);
    verify::check(run.claims.target, run.history, !commands.is_empty() || has_lists)
        .map(|it| (it, Basis::Records))
}

pub(super) fn effects(run: &Run<'_>) -> Option<Finding> {
    // In other runs, the workload checks the effects.
    run.of_exploration(checkers_core::service::effects::CHECKER)
}

pub(super) fn integrity(run: &Run<'_>) -> Option<Finding> {
    (!run.case?.workload.runs_test_commands)
        .then(|| (checkers_core::integrity::check(run.history), Basis::Answers))
}
