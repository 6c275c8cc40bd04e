//! The checks of what a system answers and stores.

use super::{CheckResult, Run, WithBudget};
use crate::verdict::claims::{RunClaims, with_article};
use crate::verdict::records::ModelResult;
use checkers::invariants::DeliveryClaim;
use checkers::ranges;
use checkers_core::history::History;
use checkers_core::history::fault_action::FaultKind;
use checkers_core::ranges::ATOMIC_SCANS;
use checkers_core::reason::Reason;
use checkers_core::service::{Record, verify};
use checkers_core::verdict::{HELD_FIGURE, Judgement, Verdict};
use workloads::eventual::{EVENTUAL, questions_left};

/// The figure of `durability` in a run whose writes never had to be on a disk.
pub(crate) const SYNCING: &str = "syncing";

/// The results of the workload's own checkers, with their names.
pub(super) fn judge_workload(
    run: &Run<'_>,
    with_budget: WithBudget<'_>,
) -> Vec<(String, CheckResult)> {
    let (claim, properties) = (describe_claim(run), run.claims.workload.properties());
    let own =
        workloads::added::find(run.claims.workload.name).into_iter().flat_map(|it| &it.checkers);
    let own = own.map(|check| with_budget(&|budget| check(run.history, budget)));
    let own = own.map(|result| (result.checker.clone(), result.into()));
    let declared = run.case.and_then(|it| it.system.configuration?.description.workload.as_ref());
    if properties.has_user_operations && declared.is_some_and(|it| it.checker.is_missing()) {
        return own.collect();
    }
    let may_lag = [EVENTUAL, "convergence"].contains(&run.claims.claim)
        || DeliveryClaim::from_name(run.claims.claim).is_some();
    let mut results = judge_model(run.history, run.claims, &claim, with_budget);
    if run.is_stored {
        if let Some(state) = run.final_state.as_ref().filter(|_| may_lag && !properties.has_scans) {
            results.iter_mut().for_each(|result| state.excuse_backlog(result));
        }
        let is_violated =
            |result: &&mut Judgement| matches!(result.verdict, Verdict::Invalid { .. });
        if let Some(violated) = results.iter_mut().find(is_violated) {
            let held =
                super::weaker_claims::strongest_that_held(run, with_budget, |claims, budget| {
                    judge_model(run.history, claims, "", budget)
                });
            violated.figures.extend(held.map(|claim| (HELD_FIGURE.to_owned(), claim)));
        }
    }
    let conclude = |result: Judgement| {
        // The requests of a test command are not recorded.
        let (name, has_requests) =
            (result.checker.clone(), !run.claims.workload.functions.is_empty());
        (name, if has_requests { run.of_answers(result) } else { result.into() })
    };
    own.chain(results.into_iter().map(conclude)).collect()
}

fn describe_claim(run: &Run<'_>) -> String {
    let RunClaims { target, claim, workload, .. } = *run.claims;
    // With `--claim`, it is the user who makes the promise.
    let claims =
        if run.case.is_some_and(|it| it.spec.claim.is_some()) { "is checked as" } else { "claims" };
    match workload.properties().claim {
        Some(sentence) => sentence.replace("{target}", target),
        None => format!("{target} {claims} {} {}", with_article(claim), workload.interface.name()),
    }
}

/// Needs nothing but the history. `sentence` is the claim in words.
pub(crate) fn judge_model(
    history: &History,
    claims: &RunClaims<'_>,
    sentence: &str,
    give_budget: WithBudget<'_>,
) -> Vec<Judgement> {
    if claims.workload.properties().has_scans {
        let has_atomic_scans = claims.settings.option(ATOMIC_SCANS) == Some("true");
        let claims = &ranges::Claims { sentence, model: claims.claim, has_atomic_scans };
        return ranges::check(claims, history, give_budget);
    }
    let mut questions = (claims.workload.questions)(claims.settings);
    if claims.claim == EVENTUAL {
        questions = questions_left(questions);
    }
    let judge = |question: &workloads::question::Question| {
        let mut judgement =
            give_budget(&|budget| question.judge(sentence, claims.claim, history, budget));
        if [EVENTUAL, "convergence"].contains(&claims.claim) || !question.holds_of_the_whole() {
            checkers::final_state::excuse_interruption(&mut judgement, history);
        }
        judgement
    };
    questions.iter().map(judge).collect()
}

pub(super) fn model_program(run: &Run<'_>) -> Option<CheckResult> {
    run.case?.modelled_workload()?;
    let missing =
        || CheckResult::doubt(Reason::IncompleteRun, "the run ended before its model ran".into());
    Some(
        ModelResult::all_in(run.history)
            .last()
            .map_or_else(missing, |(_, it)| run.of_answers(it.0)),
    )
}

pub(super) fn views(run: &Run<'_>) -> Option<CheckResult> {
    let result = || checkers_core::views::check(run.claims.target, run.history);
    run.case?.compares_views().then(|| run.of_answers(result()))
}

pub(super) fn durability(run: &Run<'_>) -> Option<CheckResult> {
    let mut result = run.final_state.as_ref()?.durability(run.claims.target, run.history);
    if run.case.is_some_and(|case| !has_tested_syncing(case, run.history)) {
        result.figures.push((SYNCING.to_owned(), "not tested".to_owned()));
    }
    Some(run.of_answers(result))
}

/// A killed process keeps its unsynced writes in the page cache. A simulated protocol has none.
fn has_tested_syncing(case: &harness_case::TestCase, history: &History) -> bool {
    let mut actions = history.model().observed_faults().filter_map(|it| it.action.as_ref());
    case.runs_in_memory()
        || case.spec.crash_states.is_some()
        || actions.any(|action| action.kind == FaultKind::Power)
}

pub(super) fn convergence(run: &Run<'_>) -> Option<CheckResult> {
    let Some(state) = &run.final_state else {
        let missing = crate::verdict::recovery::judge_roll_call(run.case?, run.history);
        return missing.filter(|it| it.checker == "convergence").map(|it| run.of_outages(it));
    };
    Some(run.of_answers(state.convergence(run.claims.target, run.history)))
}

pub(super) fn verify(run: &Run<'_>) -> Option<CheckResult> {
    let commands = &run.case?.system.configuration?.description.cluster.verify;
    let has_lists = crate::verdict::recovery::compares_member_lists(run.case?, run.history);
    verify::check(run.claims.target, run.history, !commands.is_empty() || has_lists).map(Into::into)
}

pub(super) fn effects(run: &Run<'_>) -> Option<CheckResult> {
    // In other runs, the workload checks the effects.
    run.of_exploration(checkers_core::service::effects::CHECKER)
}

pub(super) fn integrity(run: &Run<'_>) -> Option<CheckResult> {
    (!run.case?.workload.properties().runs_test_commands)
        .then(|| run.of_answers(checkers_core::integrity::check(run.history)))
}
