//! A linearization: an order of the operations that explains every result, and the check of one,
//! which does not know how it was found.

use super::engine::{Found, Outcome};
use super::model::{Model, Part, Timed};
use super::numbers;
use super::rounds::Rounds;
use rustc_hash::FxHashSet;

/// The order of one part.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartOrder {
    /// The key as JSON text, when there is one.
    pub key: Option<String>,
    /// Indices of invocations, one behind the other. Indeterminate operations that are left out
    /// did not happen.
    pub invokes: Vec<usize>,
}

/// Orders of all parts of a history.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Linearization {
    /// In order of the part's first operation.
    pub parts: Vec<PartOrder>,
}

/// The orders of all parts, by part.
///
/// # Errors
/// When one of them has none.
pub(super) fn orders(rounds: Rounds) -> Result<Vec<Vec<u32>>, String> {
    let order = |found: Found| match (found.outcome, found.order) {
        (Outcome::Legal, Some(order)) => Ok(order),
        _ => Err("budget exceeded before a linearization was found".to_owned()),
    };
    rounds.found.into_iter().map(order).collect()
}

/// An order of positions as one of invocations, if it is a linearization.
pub(super) fn verified<M: Model>(
    model: &M,
    part: &Part<M::Op>,
    order: &[u32],
) -> Result<PartOrder, String> {
    verify(model, part, order)
        .map_err(|why| format!("the order found is not a linearization: {why}"))?;
    let invokes = order.iter().map(|&at| part.ops[at as usize].invoke as usize).collect();
    Ok(PartOrder { key: part.name.clone(), invokes })
}

/// Checks an order of positions: everything that certainly happened stands in it once, real time is
/// respected, and the model allows every step. An error says which step is wrong.
///
/// # Errors
/// When it is no linearization.
pub fn verify<M: Model>(model: &M, part: &Part<M::Op>, order: &[u32]) -> Result<(), String> {
    let misplaced = misplaced(&numbers::times(part), order);
    let mut states = vec![model.initial()];
    for (step, &position) in order.iter().enumerate() {
        if let Some((at, why)) = &misplaced
            && *at == step
        {
            return Err(why.clone());
        }
        let op = &part.ops[position as usize].op;
        let mut next = Vec::new();
        for state in &states {
            model.step(state, op, &mut next);
        }
        // Of several ways to the same state one is enough; they would double at every step.
        if next.len() > 1 {
            let mut seen = FxHashSet::default();
            next.retain(|state| seen.insert(state.clone()));
        }
        if next.is_empty() {
            return Err(format!("step {step}: {} is impossible there", model.op_text(op)));
        }
        states = next;
    }
    misplaced.map_or(Ok(()), |(_, why)| Err(why))
}

/// The first step that is none, or comes too late, and why; behind the last one, what is missing.
fn misplaced(ops: &[Timed<()>], order: &[u32]) -> Option<(usize, String)> {
    let mut placed = vec![false; ops.len()];
    let mut latest_invoke = 0;
    for (step, &position) in order.iter().enumerate() {
        let Some(timed) = ops.get(position as usize) else {
            return Some((step, format!("step {step}: there is no operation {position}")));
        };
        if std::mem::replace(&mut placed[position as usize], true) {
            return Some((step, format!("step {step}: operation {position} appears twice")));
        }
        latest_invoke = latest_invoke.max(timed.invoke);
        if timed.ret < latest_invoke {
            return Some((
                step,
                format!("step {step}: operation {position} completed before an earlier step began"),
            ));
        }
    }
    let missing = (0..ops.len()).find(|&at| !placed[at] && !ops[at].is_optional())?;
    Some((order.len(), format!("operation {missing} is missing")))
}
