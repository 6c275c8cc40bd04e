//! Whether a few operations have an order: depth-first, remembering what was tried.

use super::super::numbers::StateId;
use super::orders::{self, Slot, Step};
use rustc_hash::FxHashSet;

/// Configurations that are looked at.
const CONFIGURATIONS_MAX: usize = 20_000;

/// Decides, and says at what cost; nothing if there are too many operations or it costs too much.
pub(super) fn has_order(
    slots: &[Slot],
    initials: &[StateId],
    step: &mut Step<'_>,
) -> (Option<bool>, u64) {
    if slots.len() > orders::OPS_MAX {
        return (None, 0);
    }
    let mut seen: FxHashSet<(u64, StateId)> = FxHashSet::default();
    let mut stack: Vec<(u64, StateId)> = initials.iter().map(|state| (0, *state)).collect();
    while let Some((placed, state)) = stack.pop() {
        if orders::is_complete(slots, placed) {
            return (Some(true), seen.len() as u64);
        }
        if seen.len() >= CONFIGURATIONS_MAX {
            return (None, seen.len() as u64);
        }
        if !seen.insert((placed, state)) {
            continue;
        }
        let moves = orders::moves(slots, placed, state, step);
        stack.extend(moves.into_iter().rev().map(|(op, state)| (placed | 1 << op, state)));
    }
    (Some(false), seen.len() as u64)
}
