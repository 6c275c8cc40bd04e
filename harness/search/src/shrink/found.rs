//! A failing case, as both shrinkers keep it. Pure.

use super::done::{Done, done, in_order_of};
use super::{Standing, edit};
use crate::analysis::observation::Observation;
use checkers::signature::Anomaly;
use checkers_core::verdict::{Judgement, Verdict};
use harness_case::{RunPart, ScriptedOp, TestCase};

/// A case that breaks the claim.
#[derive(Debug)]
pub struct Found {
    /// The case. If its operations are scripted, they are what clients did.
    pub case: TestCase,
    /// How the claim is broken.
    pub judgement: Judgement,
    /// The worst anomaly of that check. Damage must not shrink to something milder.
    worst: Anomaly,
    /// What clients did, with how it went.
    pub(super) done: Vec<Done>,
    /// How much virtual time went by.
    pub(super) simulated_ns: u64,
}

impl Found {
    pub(super) fn of(observed: &Observation, check: Option<&str>) -> Option<Self> {
        let mut wanted =
            observed.judgements.iter().filter(|it| check.is_none_or(|check| it.checker == check));
        let (judgement, evidence) = wanted.find_map(|it| match &it.verdict {
            Verdict::Invalid { evidence } => Some((it.clone(), evidence)),
            _ => None,
        })?;
        let named: Vec<usize> = evidence.ops().iter().map(|op| op.invoke_index).collect();
        let mut case = observed.case.clone();
        let mut done = done(observed.history.as_ref()?, case.spec.clients, &named);
        if let Some(script) = &mut case.operations {
            done = in_order_of(script, done);
            *script = done.iter().map(|done| done.op.clone()).collect();
            edit::fit(&mut case);
        }
        let worst =
            observed.violations_of(&judgement).iter().map(|it| it.0.signature.anomaly).min()?;
        Some(Self { case, judgement, worst, done, simulated_ns: observed.tried.simulated_ns })
    }

    /// The failure of a candidate that repeats exactly, if it is of the same kind as this one.
    pub(super) fn repeated_in(&self, observed: &Observation) -> Option<Self> {
        let found = Self::of(observed, Some(&self.judgement.checker))?;
        let script = observed.case.operations.as_ref();
        let has_whole_script = script.is_none_or(|it| it.len() == found.done.len());
        (has_whole_script && (found.worst.is_damage() || !self.worst.is_damage())).then_some(found)
    }

    /// How far a shrink is, if this is its best case after so many runs.
    pub(super) fn standing(&self, runs: u64, faults: usize) -> Standing {
        Standing {
            runs,
            operations: self.done.len(),
            faults,
            nodes: self.case.spec.nodes,
            clients: self.case.spec.clients,
            simulated_ns: self.simulated_ns,
        }
    }

    /// What clients did.
    pub(super) fn operations(&self) -> Vec<ScriptedOp> {
        self.done.iter().map(|done| done.op.clone()).collect()
    }
}

/// When the evidence is complete, in nanoseconds since the main phase began; nothing if some of it
/// lies in the final reads.
pub(super) fn evidence_ends_ns(found: &Found) -> Option<u64> {
    let evidence = || found.done.iter().filter(|done| done.evidence);
    if evidence().any(|done| done.op.part == RunPart::FinalReads) {
        return None;
    }
    // Of what nobody knows, only the effect matters, and that somebody else has seen.
    let end_ns = |done: &Done| done.end_ns.filter(|_| done.ok).unwrap_or(done.op.at_ns);
    evidence().map(end_ns).max()
}
