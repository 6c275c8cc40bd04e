//! What the coordinator knows: how each transaction stands, who is in the consumer group, and how
//! far the group has come. It is made of the log of one partition, so it outlives its leader.
//!
//! ```text
//!   Begin --> open --Commit--> decided --the leader has sent every marker: Forget--> gone
//!                  --Abort--->
//! ```
//!
//! Each change of members begins a new generation, with other assignments. A transaction that
//! polled in an earlier one is aborted, because another member may have the same records by now.

use super::Bug;
use super::command::{Applied, Number, Positions, TxnId};

/// A transaction whose markers are not all written.
#[derive(Clone, Debug)]
pub(super) struct Pending {
    pub(super) txn: TxnId,
    pub(super) partitions: Vec<Number>,
    /// Nothing while it is open.
    pub(super) commits: Option<bool>,
    /// The index of the batch that began it.
    pub(super) begun: u64,
}

/// A member of the group.
#[derive(Clone, Copy, Debug)]
pub(super) struct Member {
    pub(super) id: u64,
    /// The index of the batch in which it polled last.
    pub(super) polled: u64,
}

/// The state of the coordinator. Every copy comes to the same.
#[derive(Clone, Debug)]
pub(super) struct Coordinator {
    pub(super) pending: Vec<Pending>,
    /// In the order in which they joined.
    pub(super) members: Vec<Member>,
    generation: u64,
    /// By partition: the offset up to which the group has consumed.
    offsets: Vec<u64>,
}

impl Coordinator {
    pub(super) fn new(partitions: Number) -> Self {
        let offsets = vec![0; partitions.into()];
        Self { pending: Vec::new(), members: Vec::new(), generation: 0, offsets }
    }

    pub(super) fn begin(&mut self, index: u64, txn: TxnId, partitions: Vec<Number>) {
        self.pending.push(Pending { txn, partitions, commits: None, begun: index });
    }

    /// What a member is to consume. Whoever is no member joins.
    pub(super) fn assignment(&mut self, index: u64, id: u64) -> Positions {
        let seat = self.members.iter().position(|member| member.id == id).unwrap_or_else(|| {
            self.generation += 1;
            self.members.push(Member { id, polled: index });
            self.members.len() - 1
        });
        self.members[seat].polled = index;
        let all = (0..).zip(self.offsets.iter().copied());
        let offsets = all.skip(seat).step_by(self.members.len()).collect();
        Positions { generation: self.generation, offsets }
    }

    pub(super) fn expel(&mut self, id: u64) {
        if let Some(seat) = self.members.iter().position(|member| member.id == id) {
            self.members.remove(seat);
            self.generation += 1;
        }
    }

    pub(super) fn commit(
        &mut self,
        txn: TxnId,
        consumed: Option<&Positions>,
        bug: Option<Bug>,
    ) -> Applied {
        let is_zombie = consumed.is_some_and(|consumed| consumed.generation != self.generation);
        let commits = !is_zombie || bug == Some(Bug::ZombieCommits);
        let applied = match (self.decide(txn, commits), commits) {
            (false, _) => Applied::TimedOut,
            (true, false) => Applied::Fenced,
            (true, true) => Applied::Done,
        };
        if let Some(consumed) = consumed
            && (applied == Applied::Done || bug == Some(Bug::AbortKeepsPosition))
        {
            for (partition, offset) in &consumed.offsets {
                let known = &mut self.offsets[usize::from(*partition)];
                *known = (*offset).max(*known);
            }
        }
        applied
    }

    /// Decides a transaction if it is open, and says whether it was.
    pub(super) fn decide(&mut self, txn: TxnId, commits: bool) -> bool {
        let is_open = |pending: &&mut Pending| pending.txn == txn && pending.commits.is_none();
        let Some(open) = self.pending.iter_mut().find(is_open) else { return false };
        open.commits = Some(commits);
        true
    }

    pub(super) fn forget(&mut self, txn: TxnId) {
        self.pending.retain(|pending| pending.txn != txn);
    }
}
