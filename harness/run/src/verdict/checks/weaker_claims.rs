//! Names the strongest claim that a history keeps, beside the one that it violates. Transactions
//! have that in their evidence.

use super::{Run, WithBudget, judge_model};
use crate::verdict::claims::RunClaims;
use checkers_core::budget::Budget;
use checkers_core::verdict::{Verdict, decisive};
use workloads::eventual::EVENTUAL;

/// The answer is only a hint, so a hard search is given up early.
const CONFIGURATIONS_MAX: u64 = 1_000_000;

/// Nothing if the interface has no other claim.
pub(super) fn strongest_that_held(run: &Run<'_>, with_budget: WithBudget<'_>) -> Option<String> {
    let RunClaims { workload, claim, .. } = *run.claims;
    let mut candidates = harness_config::claim::alternatives(workload.interface, claim);
    // For scans, only the checks of the final state decide these.
    candidates.retain(|it| !workload.has_scans || ![EVENTUAL, "convergence"].contains(it));
    candidates.first()?;
    let with_small_budget: WithBudget<'_> = &|check| {
        with_budget(&|budget| check(&Budget { configurations_max: CONFIGURATIONS_MAX, ..*budget }))
    };
    let (mut held, mut undecided) = ("none", Vec::new());
    for claim in candidates {
        let claims = RunClaims { claim, ..*run.claims };
        match decisive(&judge_model(run.history, &claims, "", None, with_small_budget))?.verdict {
            Verdict::Valid => {
                held = claim;
                break;
            }
            Verdict::Unknown { .. } => undecided.push(claim),
            Verdict::Invalid { .. } => {}
        }
    }
    Some(match undecided.first() {
        Some(stronger) => format!("{held} ({stronger} could not be decided)"),
        None => held.to_owned(),
    })
}
