//! Whether a few operations have an order: depth-first, remembering what was tried.

use super::super::engine::NEVER;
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
    let required = (0..).zip(slots).filter(|(_, slot)| slot.ret != NEVER);
    let required = required.fold(0_u64, |all, (at, _)| all | 1 << at);
    let (mut moves, mut after) = (Vec::new(), Vec::new());
    while let Some((placed, state)) = stack.pop() {
        if placed & required == required {
            return (Some(true), seen.len() as u64);
        }
        if seen.len() >= CONFIGURATIONS_MAX {
            return (None, seen.len() as u64);
        }
        if !seen.insert((placed, state)) {
            continue;
        }
        orders::list_moves(slots, (placed, state), step, &mut after, &mut moves);
        // An indeterminate operation that changes nothing is better kept for later.
        let useful = moves.iter().filter(|(op, next)| *next != state || slots[*op].ret != NEVER);
        stack.extend(useful.rev().map(|(op, next)| (placed | 1 << op, *next)));
    }
    (Some(false), seen.len() as u64)
}
