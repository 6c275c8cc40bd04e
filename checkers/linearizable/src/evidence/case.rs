//! A set of operations that contradict each other.

use super::super::numbers::StateId;

/// The state that the object is in at first.
pub(super) const INITIAL: StateId = 0;

/// An operation of the evidence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in super::super) struct Piece {
    /// Its position in the part.
    pub(super) at: usize,
    /// When it returned, as far as that counts here; `NEVER` if it may have happened or not.
    pub(super) ret: u32,
}

/// A set of operations and the states from which no order of them exists.
#[derive(Clone, Debug)]
pub(super) struct Case {
    /// In order of invocation.
    pub(super) pieces: Vec<Piece>,
    /// The states that it may begin in.
    pub(super) initials: Vec<StateId>,
    /// The event behind which it begins; nothing for the start of the history.
    pub(super) since: Option<u32>,
    /// What the model's procedure says of it.
    pub(super) sentence: Option<String>,
}
