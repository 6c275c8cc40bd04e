//! What a node asks groups for until it is answered. Everything that is asked so may be asked
//! again.

use super::command::{Command, Outcome, TxnId};
use super::message::Message;
use super::shard::STAY;
use super::{Place, ShardedKv, Surroundings, TICK_NS};
use targets_core::interfaces::Reply;

/// Something that a group is asked for.
#[derive(Clone, Debug)]
pub(super) struct Errand {
    group: u8,
    command: Command,
    purpose: Purpose,
    asked_ns: u64,
}

/// What the answer is for.
#[derive(Clone, Debug)]
pub(super) enum Purpose {
    /// A group's part of a transaction that this node coordinates.
    Prepare(TxnId),
    /// What becomes of such a transaction.
    Decide(TxnId),
    /// A group lets its keys go.
    Finish(TxnId),
    /// What has become of a transaction that locks keys of this group.
    Doubt(TxnId, u8),
    /// Another group gets slots of this one, under the numbers of this move.
    Take(u8, Vec<(u8, u64)>),
    /// Nothing depends on it.
    Nothing,
}

impl ShardedKv {
    pub(super) fn send_out(
        &mut self,
        step: &mut Surroundings<'_>,
        group: u8,
        command: Command,
        purpose: Purpose,
    ) {
        let number = self.next_number();
        let asked_ns = step.now_ns;
        self.errands.insert(number, Errand { group, command, purpose, asked_ns });
        self.ask(step, number);
    }

    /// The same, but it is asked for a moment later.
    pub(super) fn send_out_later(&mut self, now_ns: u64, group: u8, command: Command) {
        let number = self.next_number();
        let errand = Errand { group, command, purpose: Purpose::Nothing, asked_ns: now_ns };
        self.errands.insert(number, errand);
    }

    fn ask(&mut self, step: &mut Surroundings<'_>, number: u64) {
        let Some(errand) = self.errands.get_mut(&number) else { return };
        errand.asked_ns = step.now_ns;
        let (group, command) = (errand.group, errand.command.clone());
        let own = self.members.get(&group).and_then(super::groups::Member::leader);
        let members = self.config.members(group);
        // If nobody knows who leads, one of the members does, and tells.
        let guess = members[(number % members.len() as u64) as usize];
        let leader = own.or_else(|| self.leaders.get(&group).copied()).unwrap_or(guess);
        self.send(step, leader, Message::Ask { number, group, command });
    }

    /// Whether somebody is on the way for this.
    pub(super) fn is_under_way(&self, is_meant: impl Fn(&Purpose) -> bool) -> bool {
        self.errands.values().any(|errand| is_meant(&errand.purpose))
    }

    /// Gives up what is no longer wanted.
    pub(super) fn call_back(&mut self, is_meant: impl Fn(&Purpose) -> bool) {
        self.errands.retain(|_, errand| !is_meant(&errand.purpose));
    }

    pub(super) fn on_told(&mut self, step: &mut Surroundings<'_>, number: u64, outcome: Outcome) {
        let Some(errand) = self.errands.get(&number) else { return };
        match &outcome {
            // Whoever was asked does not lead. The next tick asks again.
            Outcome::Reply(Reply::Elsewhere(node)) => {
                self.leaders.insert(errand.group, *node);
                return;
            }
            Outcome::Reply(Reply::Refused(why)) if why == "not the leader" => {
                self.leaders.remove(&errand.group);
                return;
            }
            _ => {}
        }
        let is_answer = match errand.purpose {
            // Whatever is no yes ends the transaction, and nothing depends on the last one.
            Purpose::Prepare(_) | Purpose::Nothing => outcome != Outcome::Reply(Reply::Unknown),
            Purpose::Decide(_) | Purpose::Doubt(..) => matches!(outcome, Outcome::Decided(_)),
            Purpose::Finish(_) | Purpose::Take(..) => outcome == Outcome::Reply(Reply::Done),
        };
        if !is_answer {
            return;
        }
        let Some(Errand { group, purpose, .. }) = self.errands.remove(&number) else { return };
        match purpose {
            Purpose::Prepare(txn) => self.on_prepared(step, txn, group, outcome),
            Purpose::Decide(txn) => self.on_decided(step, txn, outcome == Outcome::Decided(true)),
            Purpose::Finish(txn) => self.on_finished(step, txn, group),
            Purpose::Doubt(txn, own) => {
                let commit = outcome == Outcome::Decided(true);
                self.send_out(step, own, Command::Finish { txn, commit }, Purpose::Nothing);
            }
            Purpose::Take(own, slots) => self.on_taken(step, own, slots),
            Purpose::Nothing if outcome == Outcome::Reply(Reply::Refused(STAY.into())) => {
                step.reached(Place::MoveRefused);
            }
            Purpose::Nothing => {}
        }
    }

    pub(super) fn ask_again(&mut self, step: &mut Surroundings<'_>) {
        let is_due = |errand: &Errand| step.now_ns >= errand.asked_ns + 3 * TICK_NS;
        let due = self.errands.iter().filter(|(_, errand)| is_due(errand));
        for number in due.map(|(number, _)| *number).collect::<Vec<_>>() {
            self.ask(step, number);
        }
    }
}
