//! What a run cannot conclude if a procedure or an upgrade has stayed incomplete.

use super::{Run, WithBudget, data};
use crate::verdict::recovery::interrupted_procedure;
use checkers_core::history::History;
use checkers_core::reason::Reason;
use checkers_core::verdict::{Judgement, Verdict};
use harness_config::terminal::screen::harmless_sentence;

/// The system is not to blame for what follows a procedure that has stopped halfway.
pub(super) fn doubt_after_interruption(
    run: &Run<'_>,
    results: &mut Vec<Judgement>,
    with_budget: WithBudget<'_>,
) {
    let procedure = run.case.and_then(|it| interrupted_procedure(it, run.history));
    let Some((fault, at)) = procedure.and_then(|it| Some((it, it.applied?))) else { return };
    let later = Vec::from_iter(results.extract_if(.., |result| match &result.verdict {
        // Each crash is a violation by itself, and the first may have stopped the procedure.
        Verdict::Invalid { evidence } if result.checker == "crashes" => {
            evidence.span_ns().is_none_or(|it| it.0 > at.time_ns)
        }
        Verdict::Invalid { evidence } => evidence.span_ns().is_none_or(|it| it.1 > at.time_ns),
        _ => false,
    }));
    // A counterexample need not be the earliest, and each prefix of a linearizable history is
    // linearizable.
    let is_linearizability = |it: &Judgement| {
        it.checker == "linearizable" && matches!(it.verdict, Verdict::Invalid { .. })
    };
    if later.iter().any(is_linearizability) {
        let mut prefix = History::new();
        prefix.symbols = run.history.symbols.clone();
        run.history.events()[..at.index].iter().for_each(|event| _ = prefix.push(*event));
        let earlier = Run::new(&prefix, run.claims, run.case, run.settings.clone());
        results.extend(
            data::judge_workload(&earlier, with_budget).into_iter().filter(is_linearizability),
        );
    }
    let why = harmless_sentence(&format!(
        "{} did not finish, so later violations do not count: {}",
        fault.name, fault.result
    ));
    let why = why + " (see commands.log; with `retry = true`, a command is repeated)";
    results.insert(
        0,
        doubt("procedures", "each procedure finishes", why).with_reason(Reason::CommandFailed),
    );
}

/// An upgrade of a spare node tests nothing until that node joins.
pub(super) fn doubt_about_unused_upgrades(run: &Run<'_>) -> Option<Judgement> {
    let model = run.history.model();
    let upgrades = model.observed_faults().filter(|it| it.name == "upgrade");
    let are_unused = upgrades.map(|upgrade| {
        let mut outside = model.outsiders_at(upgrade.began.index);
        outside.retain(|node| {
            !model.memberships.iter().any(|it| it.0 > upgrade.began && it.1 == **node)
        });
        upgrade.action.iter().flat_map(|it| &it.nodes).any(|it| outside.contains(&it))
    });
    let why = "only nodes outside the cluster were upgraded, and none of them joined".to_owned();
    are_unused
        .min()?
        .then(|| doubt("upgrades", "an upgraded node starts", why).with_reason(Reason::NotInjected))
}

fn doubt(checker: &str, claim: &str, why: String) -> Judgement {
    let (checker, claim) = (checker.to_owned(), claim.to_owned());
    Judgement { checker, claim, verdict: Verdict::Unknown { why }, figures: Vec::new() }
}
