//! Checks a history against the consistency model that is claimed for it.

use super::WithBudget;
use crate::verdict::claims::RunClaims;
use checkers::final_state::may_be_lag;
use checkers::ranges;
use checkers_core::history::History;
use checkers_core::ranges::ATOMIC_SCANS;
use checkers_core::reason::Reason;
use checkers_core::verdict::{Judgement, Verdict};
use workloads::eventual::{EVENTUAL, questions_left};

/// Needs nothing but the history. `sentence` is the claim in words, and `backlog` says that writes
/// were still arriving during the final reads.
pub(crate) fn judge_model(
    history: &History,
    claims: &RunClaims<'_>,
    sentence: &str,
    backlog: Option<&str>,
    give_budget: WithBudget<'_>,
) -> Vec<Judgement> {
    if claims.workload.has_scans {
        let has_atomic_scans = claims.settings.option(ATOMIC_SCANS) == Some("true");
        let claims = &ranges::Claims { sentence, model: claims.claim, has_atomic_scans };
        return ranges::check(claims, history, give_budget);
    }
    let mut questions = (claims.workload.questions)(claims.settings);
    if claims.claim == EVENTUAL {
        questions = questions_left(questions);
    }
    let judge = |question: &workloads::question::Question| {
        let found = give_budget(&|budget| question.judge(sentence, claims.claim, history, budget));
        if !may_be_lag(&found) {
            return found;
        }
        // Without final reads, the last ones may have been stale, and no fault was healed before.
        let needs_final_reads =
            [EVENTUAL, "convergence"].contains(&claims.claim) || !question.holds_of_the_whole();
        let verdict = match (checkers_core::stats::interrupted(history), backlog) {
            (Some(why), _) if needs_final_reads => Verdict::unknown(Reason::IncompleteRun, why),
            (_, Some(why)) => Verdict::unknown(Reason::ReplicationLag, why),
            _ => return found,
        };
        Judgement::new(found.checker, found.claim, verdict, found.figures)
    };
    questions.iter().map(judge).collect()
}
