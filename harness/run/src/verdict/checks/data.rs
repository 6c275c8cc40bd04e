//! The checks of what a system answers and stores.

use super::{Check, Run, WithBudget};
use crate::verdict::claims::{RunClaims, with_article};
use crate::verdict::records::ModelResult;
use checkers::ranges;
use checkers_core::history::History;
use checkers_core::ranges::ATOMIC_SCANS;
use checkers_core::reason::Reason;
use checkers_core::service::{Record, verify};
use checkers_core::verdict::Judgement;
use targets_systems::catalogue::Interface;
use workloads::catalogue::runs_test_commands;
use workloads::eventual::{EVENTUAL, questions_left};

/// The results of the workload's own checkers.
pub(super) fn judge_workload(run: &Run<'_>, with_budget: WithBudget<'_>) -> Vec<Judgement> {
    let claim = describe_claim(run);
    let own =
        workloads::added::find(run.claims.workload.name).into_iter().flat_map(|it| &it.checkers);
    let own = own.map(|check| with_budget(&|budget| check(run.history, budget)));
    let declared = run.case.and_then(|it| it.system.configuration?.description.workload.as_ref());
    if workloads::user_operations::are_used_by(run.claims.workload)
        && declared.is_some_and(|it| it.checker.is_missing())
    {
        return own.collect();
    }
    let may_lag = run.tolerates_backlog && [EVENTUAL, "convergence"].contains(&run.claims.claim);
    let conclude = |mut result| {
        if let Some(state) =
            run.final_state.as_ref().filter(|_| may_lag && !run.claims.workload.uses_ranges())
        {
            state.excuse_backlog(&mut result);
        }
        // The requests of a test command are not recorded.
        if run.claims.workload.functions.is_empty() { result } else { run.of_answers(result) }
    };
    own.chain(judge_model(run.history, run.claims, &claim, with_budget).into_iter().map(conclude))
        .collect()
}

fn describe_claim(run: &Run<'_>) -> String {
    let RunClaims { target, claim, workload, .. } = *run.claims;
    // With `--claim`, it is the user who makes the promise.
    let claims =
        if run.case.is_some_and(|it| it.spec.claim.is_some()) { "is checked as" } else { "claims" };
    match workload.interface {
        Interface::Commands if workloads::user_operations::are_used_by(workload) => {
            format!("{target} passes its own checker")
        }
        Interface::Commands if workloads::submissions::are_used_by(workload) => {
            format!("the requests to {target} have the expected effects")
        }
        Interface::Commands => format!("{target} passes its own test commands"),
        interface => format!("{target} {claims} {} {}", with_article(claim), interface.name()),
    }
}

/// Needs nothing but the history. `sentence` is the claim in words.
pub(crate) fn judge_model(
    history: &History,
    claims: &RunClaims<'_>,
    sentence: &str,
    give_budget: WithBudget<'_>,
) -> Vec<Judgement> {
    if claims.workload.uses_ranges() {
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

pub(super) struct Model;

impl Check for Model {
    const NAME: &str = ModelResult::NAME;
    const ABOUT: &str =
        "the operations of `[workload]` are linearizable with respect to its `model`";
    const NEEDS: &[&str] = &[ModelResult::NAME];

    fn judge(run: &Run<'_>) -> Option<Judgement> {
        run.case?.modelled_workload()?;
        let missing =
            || Self::doubt(Reason::IncompleteRun, "the run ended before its model ran".into());
        Some(
            ModelResult::all_in(run.history)
                .last()
                .map_or_else(missing, |(_, it)| run.of_answers(it.0)),
        )
    }
}

pub(super) struct Durability;

impl Check for Durability {
    const NAME: &str = "durability";
    const ABOUT: &str = "every acknowledged write appears in the final reads, regardless of the consistency \
        model";
    const NEEDS: &[&str] = &["phase"];

    fn judge(run: &Run<'_>) -> Option<Judgement> {
        Some(run.of_answers(run.final_state.as_ref()?.durability(run.claims.target, run.history)))
    }
}

pub(super) struct Convergence;

impl Check for Convergence {
    const NAME: &str = "convergence";
    const ABOUT: &str = "after the faults are healed, all nodes that serve reads agree; as a consistency \
        model for registers, they must also agree on a write that no later write has \
        overwritten";
    const NEEDS: &[&str] = &["phase", "roll-call"];

    fn judge(run: &Run<'_>) -> Option<Judgement> {
        Some(run.of_answers(run.final_state.as_ref()?.convergence(run.claims.target, run.history)))
    }
}

pub(super) struct Verify;

impl Check for Verify {
    const NAME: &str = "verify";
    const ABOUT: &str = "the commands of `verify` and of `assert` steps succeed";
    const NEEDS: &[&str] = &["invariant"];

    fn judge(run: &Run<'_>) -> Option<Judgement> {
        let commands = &run.case?.system.configuration?.description.cluster.verify;
        let has_lists = crate::verdict::recovery::compares_member_lists(run.case?, run.history);
        verify::check(run.claims.target, run.history, !commands.is_empty() || has_lists)
    }
}

pub(super) struct Exploration;

impl Check for Exploration {
    const NAME: &str = "effects";
    const ABOUT: &str =
        "requests to a service take effect as often as guaranteed, and in order if asked";

    fn judge(run: &Run<'_>) -> Option<Judgement> {
        // In other runs, the workload checks the effects.
        run.of_exploration(Self::NAME)
    }
}

pub(super) struct Integrity;

impl Check for Integrity {
    const NAME: &str = "integrity";
    const ABOUT: &str = "every successful response has a readable value";

    fn judge(run: &Run<'_>) -> Option<Judgement> {
        (!runs_test_commands(run.case?.workload))
            .then(|| run.of_answers(checkers_core::integrity::check(run.history)))
    }
}
