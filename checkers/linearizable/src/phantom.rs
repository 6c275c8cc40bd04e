//! Values out of nowhere, in O(n log n): somebody finds what nobody can have brought by then.
//!
//! ```text
//!   write 1   |----                     in time: it began before the read returned
//!   read  1        |--|
//!   read  2             |--|            a phantom: every write of 2 begins later, or there is none
//!   write 2                  |--|
//! ```
//!
//! Whoever takes a value out of a container takes it away, so that two takes need two puts. Values
//! may repeat; that is what this check is for, since the engines for unique values see the same.

use checkers_core::nearly_sorted::NearlySorted;

/// What an operation does with a value, and when that is certain or possible.
#[derive(Clone, Copy, Debug)]
pub(super) struct Touch {
    /// The value's number.
    pub(super) value: u32,
    /// The position of the operation.
    pub(super) op: u32,
    /// Who brings it may do so from its invocation on; who finds it has found it by its return.
    pub(super) event: u32,
    pub(super) brings: bool,
}

/// The first operation that found what cannot have been there. `there` says for each value how
/// often it is there at first.
pub(super) fn first(touches: &mut [Touch], there: &mut [u32], takes_away: bool) -> Option<u32> {
    touches.sort_nearly_sorted_by_key(|touch| touch.event);
    let phantom = touches.iter().find(|touch| {
        let there = &mut there[touch.value as usize];
        match (touch.brings, *there) {
            (true, _) => *there += 1,
            (false, 0) => return true,
            (false, _) => *there -= u32::from(takes_away),
        }
        false
    });
    phantom.map(|touch| touch.op)
}
