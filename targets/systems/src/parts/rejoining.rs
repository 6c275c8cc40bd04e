//! A node that is to be a member again.
//!
//! ```text
//!   is sent what it misses --> is close: is waited for --> has everything: the observer lets it in
//! ```
//!
//! Whoever comes first waits for it as for a member before it asks the observer, and until it hears
//! of another view. So a node never becomes a member that lacks something committed.

use super::observer::View;
use targets_core::links::NodeId;

/// A node that is to be a member again.
#[derive(Clone, Copy, Debug)]
pub struct Rejoining {
    /// Who it is.
    pub node: NodeId,
    stored: Option<u64>,
    is_waited_for: bool,
    /// Whether the observer was asked to let it in. It has to be waited for until another view.
    is_announced: bool,
}

impl Rejoining {
    /// Whom to help from now on: one node at a time, which is there and no member.
    pub fn choose(current: Option<Self>, members: &[NodeId], alive: &[NodeId]) -> Option<Self> {
        let is_kept = |newcomer: &Self| newcomer.is_announced || alive.contains(&newcomer.node);
        current.filter(is_kept).or_else(|| {
            let node = *alive.iter().find(|node| !members.contains(node))?;
            Some(Self { node, stored: None, is_waited_for: false, is_announced: false })
        })
    }

    /// It has said that it has everything up to here.
    pub fn has(&mut self, index: u64) {
        self.stored = self.stored.max(Some(index));
    }

    /// Up to where it has everything; nothing if nobody waits for it.
    pub fn holds_back(&self) -> Option<u64> {
        self.is_waited_for.then(|| self.stored.unwrap_or(0))
    }

    /// Waits for it if it lacks no more than `near`, and says whether the observer should let it
    /// in: it has everything that is committed.
    pub fn is_ready(&mut self, last: u64, committed: u64, near: u64) -> bool {
        let Some(stored) = self.stored else { return false };
        self.is_waited_for |= stored + near >= last;
        self.is_announced |= self.is_waited_for && stored >= committed;
        self.is_announced
    }

    /// Whether it is a member from now on.
    pub fn joins(&self, view: &View) -> bool {
        view.members.contains(&self.node)
    }
}
