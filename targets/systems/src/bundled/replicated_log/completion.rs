//! What the leader of the coordinator's partition does by itself: it writes the markers of decided
//! transactions, aborts those that take too long, and expels members that do not poll.
//!
//! None of this is remembered on disk. The next leader begins again from the coordinator's state,
//! and it does no harm if a former one is still at it.

use super::command::{COORDINATOR, Command, TxnId};
use super::coordinator::Coordinator;
use super::producer::{Asker, Producers};
use super::{Place, Round};

/// The work of a coordinator that leads.
#[derive(Clone, Debug, Default)]
pub(super) struct Completion {
    /// The transactions whose markers were sent, and how many of those have no answer yet.
    marking: Vec<(TxnId, usize)>,
    /// Up to which index the coordinator's log was done when markers were last sent.
    marked: u64,
    /// When the coordinator's state was last swept, and up to which index its log was done then.
    swept: Option<(u64, u64)>,
}

impl Completion {
    /// Sends the markers of transactions that were decided since the last call.
    pub(super) fn send_markers(
        &mut self,
        (coordinator, done): (&Coordinator, u64),
        producers: &mut Producers,
    ) {
        if std::mem::replace(&mut self.marked, done) == done {
            return;
        }
        for pending in &coordinator.pending {
            let (txn, Some(commits)) = (pending.txn, pending.commits) else { continue };
            if self.marking.iter().any(|(known, _)| *known == txn) {
                continue;
            }
            self.marking.push((txn, pending.partitions.len()));
            for partition in &pending.partitions {
                let marker = Command::Marker { txn, commits };
                producers.submit(*partition, Asker::Completion(txn), marker);
            }
            if pending.partitions.is_empty() {
                producers.submit(COORDINATOR, Asker::Completion(txn), Command::Forget(txn));
            }
        }
    }

    /// A marker of this transaction was written or, after all of them, it was forgotten.
    pub(super) fn on_applied(&mut self, producers: &mut Producers, txn: TxnId) {
        let Some(at) = self.marking.iter().position(|(known, _)| *known == txn) else { return };
        let Some(left) = self.marking[at].1.checked_sub(1) else {
            self.marking.swap_remove(at);
            return;
        };
        self.marking[at].1 = left;
        if left == 0 {
            producers.submit(COORDINATOR, Asker::Completion(txn), Command::Forget(txn));
        }
    }

    /// Once in each timeout, ends whatever has not moved since the last time. The log of the
    /// coordinator is done up to the index `done`.
    pub(super) fn sweep(
        &mut self,
        round: &mut Round<'_, '_>,
        (coordinator, done): (&Coordinator, u64),
        producers: &mut Producers,
        timeout_ns: u64,
    ) {
        let now_ns = round.step.now_ns;
        let (then_ns, done_then) = *self.swept.get_or_insert((now_ns, done));
        if now_ns.saturating_sub(then_ns) < timeout_ns || producers.is_full() {
            return;
        }
        self.swept = Some((now_ns, done));
        for pending in &coordinator.pending {
            if pending.commits.is_none() && pending.begun <= done_then {
                round.reached(Place::TransactionTimedOut);
                producers.submit(COORDINATOR, Asker::Nobody, Command::Abort(pending.txn));
            }
        }
        for member in coordinator.members.iter().filter(|member| member.polled <= done_then) {
            round.reached(Place::MemberExpelled);
            producers.submit(COORDINATOR, Asker::Nobody, Command::Expel(member.id));
        }
    }
}
