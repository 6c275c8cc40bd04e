//! What the recorded values suggest about the order of the operations.

use super::adapter::Op;
use crate::frontier::Hint;
use crate::model::{Part, Timed};
use checkers_core::history::History;
use rustc_hash::FxHashMap;
use serde_json::Value;

/// A revision is looked for in so many fields of so many results.
const DETECTION_FIELDS_MAX: usize = 32;
const DETECTION_SAMPLE: usize = 100;

/// One for each operation, or none if the plain search needs no help. `order` points to the
/// revision in a result; by default, that is any integer field that follows real time.
pub(super) fn of(part: &Part<Op>, history: &History, order: Option<&str>) -> Vec<Hint> {
    let value_at = |index: u32| history.datum(history.events()[index as usize].value).to_json();
    let detected = order.is_none().then(|| detect_order(part, &value_at)).flatten();
    let order = order.or(detected.as_deref());
    if order.is_none() && !part.ops.iter().any(Timed::is_optional) {
        return Vec::new();
    }
    // A scalar that only one argument has identifies that operation in a result.
    let mut sources = FxHashMap::default();
    for (position, timed) in part.ops.iter().enumerate() {
        for_each_scalar(&mut value_at(timed.invoke), &mut |scalar| {
            let source = timed.is_optional().then_some(position);
            sources.entry(scalar.take()).and_modify(|it| *it = None).or_insert(source);
        });
    }
    let mut hints = vec![Hint::default(); part.ops.len()];
    for (position, timed) in part.ops.iter().enumerate().filter(|(_, it)| !it.is_optional()) {
        let mut result = value_at(timed.ret);
        let revision = order.and_then(|it| result.pointer_mut(it)).map(Value::take);
        hints[position].revision = revision.as_ref().and_then(integer);
        for_each_scalar(&mut result, &mut |scalar| {
            if let Some(&Some(source)) = sources.get(scalar)
                && part.ops[source].invoke < timed.ret
            {
                hints[source].seen_during.get_or_insert(timed.invoke..=timed.ret);
            }
        });
    }
    hints
}

/// Gateways of gRPC write integers as text.
fn integer(value: &Value) -> Option<i64> {
    value.as_i64().or_else(|| value.as_str()?.parse().ok())
}

fn detect_order(part: &Part<Op>, value_at: &dyn Fn(u32) -> Value) -> Option<String> {
    let completed = || part.ops.iter().filter(|it| !it.is_optional()).take(DETECTION_SAMPLE);
    let mut fields = vec![(String::new(), value_at(completed().next()?.ret))];
    for _ in 0..DETECTION_FIELDS_MAX {
        match fields.pop()? {
            (pointer, Value::Object(members)) => {
                fields.extend(
                    members.into_iter().map(|(name, it)| (format!("{pointer}/{name}"), it)),
                );
            }
            (pointer, _) if pointer.is_empty() => {}
            (pointer, _) => {
                let revision = |timed: &Timed<Op>| {
                    Some((integer(value_at(timed.ret).pointer(&pointer)?)?, timed.time()))
                };
                let Some(all) = completed().map(revision).collect::<Option<Vec<_>>>() else {
                    continue;
                };
                let is_monotonic =
                    all.iter().all(|a| all.iter().all(|b| a.1.ret > b.1.invoke || a.0 <= b.0));
                if is_monotonic && all.iter().any(|it| it.0 != all[0].0) {
                    return Some(pointer);
                }
            }
        }
    }
    None
}

pub(super) fn for_each_scalar(value: &mut Value, visit: &mut dyn FnMut(&mut Value)) {
    match value {
        Value::Null => {}
        Value::Array(parts) => parts.iter_mut().for_each(|it| for_each_scalar(it, visit)),
        Value::Object(parts) => parts.values_mut().for_each(|it| for_each_scalar(it, visit)),
        scalar => visit(scalar),
    }
}
