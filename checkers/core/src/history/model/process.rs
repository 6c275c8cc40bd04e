//! The end of a process that no fault has ended.

use super::{Death, Moment};

#[derive(Clone, Debug)]
pub struct ProcessExit {
    pub at: Moment,
    pub node: String,
    pub death: Death,
    /// When the node next reported anything, such as being ready.
    pub back: Option<Moment>,
}
