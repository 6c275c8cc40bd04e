//! Checks each key as a register.

use super::accesses::{Access, Part, project};
use super::numbering::Numbering;
use super::requests::Requests;
use super::{Claims, WRONG_SCAN, absences, scans};
use crate::consistency::{self, Consistency};
use checkers_core::budget::Budget;
use checkers_core::evidence_ops::evidence_at;
use checkers_core::history::{EventType, History};
use checkers_core::ranges::{DELETE, FUNCTIONS};
use checkers_core::verdict::{Evidence, Judgement, OrderEvidence, Verdict};
use checkers_linearizable::{Object, Semantics};
use serde_json::{Value, json};

/// Judges each key by the claimed consistency model.
pub(super) fn check(
    claims: &Claims<'_>,
    history: &History,
    Requests { keys, numbering, .. }: &Requests,
    budget: &Budget<'_>,
) -> Judgement {
    let judgement = |verdict, figures| Judgement {
        checker: claims.model.to_owned(),
        figures,
        ..claims.judgement(verdict)
    };
    let check_all = |with_scans: bool| {
        let mut verdict = Verdict::Valid;
        for (key, accesses) in keys {
            let accesses =
                Vec::from_iter(accesses.iter().filter(|it| with_scans || !it.is_of_scan));
            verdict =
                verdict.merge(check_key(claims, (history, numbering), *key, &accesses, budget));
            if matches!(verdict, Verdict::Invalid { .. })
                || verdict != Verdict::Valid && budget.stopped()
            {
                break;
            }
        }
        verdict
    };
    let figures = vec![("keys".to_owned(), keys.len().to_string())];
    let mut violated = Vec::new();
    let mut verdict = check_all(true);
    // A counterexample without scans is the simpler one.
    if matches!(verdict, Verdict::Invalid { .. }) {
        match check_all(false) {
            without_scans @ Verdict::Invalid { .. } => verdict = without_scans,
            _ if scans::are_to_blame(history, keys) => violated.push(WRONG_SCAN.to_owned()),
            _ => {}
        }
    }
    Judgement { violated, ..judgement(verdict, figures) }
}

fn check_key(
    claims: &Claims<'_>,
    (history, numbering): (&History, &Numbering),
    key: i64,
    accesses: &[&Access],
    budget: &Budget<'_>,
) -> Verdict {
    let judge = |model, causes: &[Value]| {
        check_register(model, (history, numbering), accesses, causes, budget)
    };
    let key = numbering.recorded_key(key);
    let mut verdict = match Consistency::from_name(claims.model) {
        None => judge(None, &[]),
        weaker => absences::search(history, accesses, budget, &|causes| judge(weaker, causes)),
    };
    match &mut verdict {
        Verdict::Valid => {}
        Verdict::Unknown { why, .. } => why.insert_str(0, &format!("key {key}: ")),
        Verdict::Invalid { evidence } => {
            if let Evidence::Order(evidence) = &mut **evidence {
                evidence.key = Some(key.to_string());
            }
        }
    }
    verdict
}

/// `causes` has the value that each read of the absent key counts as. By default that is nil.
fn check_register(
    weaker: Option<Consistency>,
    (history, numbering): (&History, &Numbering),
    accesses: &[&Access],
    causes: &[Value],
    budget: &Budget<'_>,
) -> Verdict {
    let mut causes = causes.iter().cloned();
    let recorded = |value: Option<Option<i64>>| numbering.recorded_value(value.flatten());
    let to_part = |access: &&Access| {
        let (f, result) = match (access.reads, access.writes) {
            _ if access.outcome == EventType::Fail => return None,
            (Some(None), None) => ("read", causes.next().unwrap_or_default()),
            (None, Some(None)) if weaker.is_some() => ("write", access.unique_value()?),
            (None, value) => ("write", recorded(value)),
            (value, None) => ("read", recorded(value)),
            // A compare-and-set that creates its key is also a read of the absent key.
            (Some(None), to) if access.outcome == EventType::Ok => {
                ("cas", json!([causes.next().unwrap_or_default(), recorded(to)]))
            }
            (from, to) => ("cas", json!([recorded(from), recorded(to)])),
        };
        let argument = if f == "read" { Value::Null } else { result.clone() };
        Some(Part { op: access.op, f, argument, result })
    };
    let parts = Vec::from_iter(accesses.iter().filter_map(to_part));
    if parts.iter().all(|it| it.f == "write" || it.op.outcome(history) != EventType::Ok) {
        return Verdict::Valid;
    }
    let ((register, indexes), semantics) = (project(history, &parts), &Semantics::STRICT);
    let mut judgement = match weaker {
        Some(model) => consistency::check("", &register, model, semantics, budget),
        None => checkers_linearizable::check("", &register, Object::CasRegister, semantics, budget),
    };
    if let Verdict::Invalid { evidence } = &mut judgement.verdict
        && let Evidence::Order(evidence) = &mut **evidence
    {
        restore_operations(evidence, history, &indexes);
    }
    judgement.verdict
}

/// Lets the evidence refer to the operations that were recorded.
fn restore_operations(evidence: &mut OrderEvidence, history: &History, indexes: &[usize]) {
    for op in &mut evidence.ops {
        let Some(whole) = evidence_at(history, vec![indexes[op.invoke_index]]).pop() else {
            continue;
        };
        (op.invoke_index, op.complete_index) = (whole.invoke_index, whole.complete_index);
        if FUNCTIONS.contains(&&*whole.f) {
            let origin = if whole.f == DELETE { DELETE } else { &whole.text };
            (op.text, op.f) = (format!("{} ({origin})", op.text), whole.f);
        }
    }
}
