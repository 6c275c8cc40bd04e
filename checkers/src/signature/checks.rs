//! The signatures of each check.

use super::{Anomaly, Signature, values};
use crate::final_state::DataModel;
use crate::ranges::WRONG_SCAN;
use checkers_core::history::History;
use checkers_core::service::exploration::AttemptResult;
use checkers_core::service::{Record, effects, verify};
use checkers_core::verdict::{
    AnomalyEvidence, Evidence, EvidenceOp, Judgement, OrderEvidence, Verdict,
};
use checkers_core::{assertions, ranges, views, watch};

/// Classes of isolation anomalies, the worst first. Others, such as a wrong read of a transaction's
/// own write, are worse still.
const ISOLATION_CLASSES: [&str; 6] = ["G0", "G1", "G-single", "lost-update", "G-nonadjacent", "G"];

/// One way in which a run has failed.
#[derive(Clone, Debug)]
pub struct Violation {
    pub check: String,
    pub signature: Signature,
    pub sentence: String,
    pub ops: Vec<EvidenceOp>,
}

impl Violation {
    pub fn new(check: &str, signature: Signature, evidence: OrderEvidence) -> Self {
        Self { check: check.to_owned(), signature, sentence: evidence.sentence, ops: evidence.ops }
    }

    /// Whether the other violation of the same run only follows from this one, which is no milder.
    pub fn explains(&self, other: &Self, history: &History) -> bool {
        let shares_evidence = || {
            self.ops
                .iter()
                .any(|one| other.ops.iter().any(|it| it.invoke_index == one.invoke_index))
        };
        let key_of = |op: &EvidenceOp| history.events().get(op.invoke_index).map(|it| it.key);
        match (self.signature.anomaly, other.signature.anomaly) {
            _ if self.signature.covers(&other.signature) => true,
            (Anomaly::Lost, _) if other.signature.may_be_lost => true,
            // Registers are independent, but a replica that stays behind is stale for any of them.
            (cause, Anomaly::Stale) if cause.is_damage() && cause != Anomaly::Diverged => {
                self.ops.iter().any(|one| other.ops.iter().any(|it| key_of(it) == key_of(one)))
            }
            // Damaged data contradicts any consistency model, in whatever way it is read.
            (cause, Anomaly::Isolation | Anomaly::Stale | Anomaly::Inconsistent)
                if cause.is_damage() =>
            {
                true
            }
            (Anomaly::Lost, Anomaly::Diverged) => true,
            (Anomaly::NeverWritten, Anomaly::Lost | Anomaly::Diverged) => shares_evidence(),
            (_, Anomaly::Stale | Anomaly::Inconsistent) => {
                self.check != other.check && shares_evidence()
            }
            _ => false,
        }
    }
}

/// The violations of one check, of which its judgement shows only the first. Crashes need the logs
/// of the nodes, so they get only their anomaly here.
pub fn violations(
    judgement: &Judgement,
    history: &History,
    model: Option<DataModel>,
    reads_are_current: bool,
) -> Vec<Violation> {
    let Verdict::Invalid { evidence } = &judgement.verdict else { return Vec::new() };
    let (check, anomaly) = (judgement.checker.as_str(), Anomaly::of_check(&judgement.checker));
    let whole = || OrderEvidence::of(None, evidence.ops().to_vec(), evidence.sentence().to_owned());
    let with_whole = |signature| Violation::new(check, signature, whole());
    if check == views::CHECKER {
        return vec![with_whole(signature_of_views(history))];
    }
    let is_of_registers = model == Some(DataModel::Register) && anomaly == Anomaly::Inconsistent;
    let named = match (check, &**evidence) {
        (_, Evidence::Anomalies(found)) => isolation_anomalies(found),
        (watch::CHECKER, _) => watch::by_kind(history, reads_are_current),
        (effects::CHECKER, _) if let Some((_, attempt)) = AttemptResult::all_in(history).last() => {
            let violation = attempt.effects.and_then(|it| it.ok()?.violation());
            Vec::from_iter(violation.map(|(kind, _)| (kind.to_owned(), whole())))
        }
        (effects::CHECKER, _) => effects::by_kind(history),
        (verify::CHECKER, _) => verify::by_name(history),
        ("assertions", _) => assertions::by_message(history),
        // The message is all that a user's checker says about the kind of violation.
        ("custom", _) => vec![(evidence.sentence().to_owned(), whole())],
        _ if is_of_registers && check != ranges::CHECKER => judgement
            .violated
            .iter()
            .filter(|it| *it == WRONG_SCAN)
            .map(|it| (it.to_owned(), whole()))
            .collect(),
        _ => judgement.violated.iter().map(|name| (name.to_owned(), whole())).collect(),
    };
    let mut all =
        Vec::from_iter(named.into_iter().map(|(name, evidence)| {
            Violation::new(check, named_signature(anomaly, &name), evidence)
        }));
    if all.is_empty() {
        let stale = is_of_registers.then(|| values::stale_read(history, evidence)).flatten();
        let needs_name = matches!(anomaly, Anomaly::Inconsistent | Anomaly::Invariant);
        all.push(with_whole(stale.unwrap_or(Signature::new(anomaly, needs_name.then_some(check)))));
    }
    // The smallest counterexample need not be the worst, so all reads are searched.
    // The check of deliveries has done that, and may allow duplicates.
    if let Some(model) = model.filter(|_| anomaly == Anomaly::Inconsistent && check != "delivery") {
        let reads = values::impossible_reads(history, model).into_iter();
        all.splice(
            0..0,
            reads.map(|(kind, it)| Violation::new(check, Signature::new(kind, None), it)),
        );
    }
    all
}

fn signature_of_views(history: &History) -> Signature {
    match views::Summary::of(history).and_then(views::Summary::into_difference) {
        Some(it) if it.transition.is_some() => {
            Signature::new(Anomaly::Changed, it.kind().as_deref())
        }
        Some(it) => Signature::new(Anomaly::Diverged, it.kind().as_deref()),
        None => Signature::new(Anomaly::Outage, None),
    }
}

/// Checks have their own names for damaged data, which is the same under every workload.
fn named_signature(of_check: Anomaly, name: &str) -> Signature {
    let damage = match name {
        _ if matches!(of_check, Anomaly::Invariant | Anomaly::Assertion) => None,
        "lost" | "lost-write" => Some(Anomaly::Lost),
        "duplicated" | "duplicate" | "duplicate-elements" => Some(Anomaly::Duplicated),
        "phantom" | "unexpected" | "garbage-read" => Some(Anomaly::NeverWritten),
        "rejected" => Some(Anomaly::FailedWriteApplied),
        _ => None,
    };
    damage.map_or(Signature::new(of_check, Some(name)), |it| Signature::new(it, None))
}

/// Damaged data, and the worst other anomaly: a bug that permits one class permits the milder ones.
fn isolation_anomalies(evidence: &AnomalyEvidence) -> Vec<(String, OrderEvidence)> {
    let is_damage = |name: &&String| named_signature(Anomaly::Isolation, name).anomaly.is_damage();
    let worst = evidence.types.iter().filter(|it| !is_damage(it)).min_by_key(|name| {
        let class = ISOLATION_CLASSES.iter().position(|class| name.starts_with(class));
        (name.ends_with("-realtime"), name.ends_with("-process"), class, *name)
    });
    let describe = |name: &String| {
        let found = evidence.found.iter().find(|it| it.name == *name);
        let sentence = found.map_or(&evidence.sentence, |it| &it.sentence).clone();
        (name.clone(), OrderEvidence::of(None, evidence.ops.clone(), sentence))
    };
    evidence.types.iter().filter(is_damage).chain(worst).map(describe).collect()
}
