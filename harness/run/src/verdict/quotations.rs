//! Takes the secrets out of what a judgement quotes from its history.

use checkers_core::history::{History, Symbol, Value};
use checkers_core::verdict::{Evidence, Judgement, Verdict};
use serde::Deserialize;
use serde_json::Value as Json;
use std::collections::HashSet;
use targets_core::secrets::QuotationMask;

/// Masks the sentences and the evidence of a judgement of this history. Its verdict stays.
pub(crate) fn mask_judgement(judgement: Judgement, history: &History) -> Judgement {
    let operations = match &judgement.verdict {
        Verdict::Valid => return judgement,
        Verdict::Unknown { .. } => &[][..],
        Verdict::Invalid { evidence } => evidence.ops(),
    };
    let indices =
        operations.iter().flat_map(|it| it.complete_index.into_iter().chain([it.invoke_index]));
    let quoted = indices.filter_map(|index| match history.events().get(index)?.value {
        Value::Interned(symbol) => Some(history.text(symbol)),
        _ => None,
    });
    // A sentence may quote the error of an operation that its evidence does not list.
    let errors = HashSet::<Symbol>::from_iter(history.events().iter().filter_map(|it| it.error));
    let mask = QuotationMask::new(quoted.chain(errors.into_iter().map(|it| history.text(it))));
    let verdict = match judgement.verdict {
        Verdict::Valid => Verdict::Valid,
        Verdict::Unknown { reasons, why } => Verdict::Unknown { reasons, why: mask.apply(&why) },
        Verdict::Invalid { evidence } => {
            Verdict::Invalid { evidence: Box::new(mask_evidence(*evidence, &mask)) }
        }
    };
    Judgement { verdict, ..judgement }
}

fn mask_evidence(mut evidence: Evidence, mask: &QuotationMask) -> Evidence {
    let mut json = serde_json::json!(evidence);
    let mut pointers = Vec::new();
    find_strings(&json, "", &mut pointers);
    for pointer in pointers {
        let text = json.pointer(&pointer).and_then(Json::as_str).unwrap_or_default();
        let masked = mask.apply(text);
        if masked != text {
            let mut changed = json.clone();
            changed.pointer_mut(&pointer).into_iter().for_each(|it| *it = masked.as_str().into());
            // A secret may equal the name of a variant, which has to stay.
            if let Ok(with_mask) = Evidence::deserialize(&changed) {
                json = changed;
                evidence = with_mask;
            }
        }
    }
    evidence
}

fn find_strings(value: &Json, pointer: &str, found: &mut Vec<String>) {
    let mut descend = |name: &dyn std::fmt::Display, part| {
        find_strings(part, &format!("{pointer}/{name}"), found);
    };
    match value {
        Json::Array(items) => items.iter().enumerate().for_each(|(at, item)| descend(&at, item)),
        Json::Object(fields) => fields.iter().for_each(|(name, field)| descend(name, field)),
        Json::String(_) => found.push(pointer.to_owned()),
        Json::Null | Json::Bool(_) | Json::Number(_) => {}
    }
}
