//! Phase 2: what a leader proposes, who accepted it, and when it is chosen.
//!
//! ```text
//!    chosen, applied        open: who accepted it, who asked for it
//!   |.............. chosen| 1110  1010  1110  1000 | next request
//!                              ^ not chosen: nothing behind it is applied yet
//! ```
//!
//! Slots are proposed without waiting for one another, as many in a message as there are. Every
//! acceptor answers for the slots that it was sent, whatever became of those before. It also says
//! up to where nothing is missing. If that falls short of what it was sent, messages were lost, or
//! it has just returned: the leader goes back to the first slot that is missing.

use super::message::{Accepted, Body, Command, Record, Slot, Stamp};
use super::places::Place;
use super::step::Step;
use super::{
    ACCEPT_BYTES_MAX, ACCEPT_COMMANDS_MAX, IN_FLIGHT_MAX, MARK_EVERY_SLOTS, MS, MultiPaxos,
    OPEN_BYTES_MAX, OPEN_SLOTS_MAX, Role, Timer,
};
use crate::parts::quorum;
use std::collections::VecDeque;
use targets_core::links::NodeId;
use targets_core::protocol::RequestId;

/// A leader's own state; it dies with the leadership.
#[derive(Clone, Debug)]
pub(super) struct Leadership {
    /// Once this slot is chosen, everything that earlier leaders chose is known.
    pub(super) settled: Slot,
    /// Before this time an earlier leader may answer reads: nothing new may be chosen.
    pub(super) leases_end_ns: u64,
    /// The proposals behind what is known to be chosen, slot by slot.
    pub(super) open: VecDeque<Open>,
    /// How large their commands are.
    open_bytes: usize,
    pub(super) peers: Vec<Peer>,
    /// The sequence of the last message sent.
    sequence: u64,
}

/// A proposal that is not known to be chosen.
#[derive(Clone, Copy, Debug)]
pub(super) struct Open {
    /// One bit for each node.
    accepted_by: u64,
    bytes: usize,
    pub(super) asked_by: Option<RequestId>,
}

/// How far another node is.
#[derive(Clone, Debug)]
pub(super) struct Peer {
    pub(super) node: NodeId,
    /// The first slot that it was not sent yet.
    pub(super) next: Slot,
    /// Up to here nothing is missing.
    held: Slot,
    /// The sequences of messages with commands that are unanswered, oldest first.
    in_flight: VecDeque<u64>,
    /// The latest of the leader's messages that it answered.
    pub(super) answered: Option<Stamp>,
    /// When the leader last heard from it; at first, when it began to lead.
    heard_ns: u64,
    /// What answers to messages up to this sequence say of missing slots is old news.
    went_back_at: u64,
    /// Where the snapshot ends that it was sent last, and when that was, until it has it.
    pub(super) installing: Option<(Slot, u64)>,
}

impl Leadership {
    pub(super) fn new(
        others: impl Iterator<Item = NodeId>,
        chosen: Slot,
        settled: Slot,
        leases_end_ns: u64,
        step: &Step<'_>,
    ) -> Self {
        let peer = |node| Peer {
            node,
            next: chosen + 1,
            held: 0,
            in_flight: VecDeque::new(),
            answered: None,
            heard_ns: step.now_ns,
            went_back_at: 0,
            installing: None,
        };
        let peers = others.map(peer).collect();
        let open = VecDeque::new();
        Self { settled, leases_end_ns, open, open_bytes: 0, peers, sequence: 0 }
    }

    /// Whether too much is open to propose more.
    pub(super) fn is_full(&self) -> bool {
        self.open.len() >= OPEN_SLOTS_MAX || self.open_bytes >= OPEN_BYTES_MAX
    }

    /// Drops what a node had accepted and granted before it lost its disk.
    pub(super) fn discount(&mut self, node: NodeId, chosen: Slot) {
        self.open.iter_mut().for_each(|open| open.accepted_by &= !bit(node));
        let latest = self.sequence;
        for peer in self.peers.iter_mut().filter(|peer| peer.node == node) {
            (peer.held, peer.answered, peer.installing) = (0, None, None);
            peer.go_back(chosen + 1, latest);
        }
    }

    /// The mark of the next message.
    pub(super) fn stamp(&mut self, now_ns: u64) -> Stamp {
        self.sequence += 1;
        Stamp { sequence: self.sequence, sent_ns: now_ns }
    }

    /// The largest value that a majority has reached, the leader with its own value included.
    pub(super) fn majority<T: Ord + Copy>(&self, mine: T, of: impl Fn(&Peer) -> T) -> T {
        quorum::reached(mine, self.peers.iter().map(of))
    }
}

impl Peer {
    /// Takes note of an answer, which may be late.
    fn heard(&mut self, stamp: Stamp, now_ns: u64) {
        self.heard_ns = now_ns;
        if self.answered.is_none_or(|latest| latest.sequence < stamp.sequence) {
            self.answered = Some(stamp);
        }
        while self.in_flight.front().is_some_and(|sequence| *sequence <= stamp.sequence) {
            self.in_flight.pop_front();
        }
    }

    /// Sends everything from a slot on once more.
    fn go_back(&mut self, next: Slot, latest: u64) {
        self.next = next;
        self.went_back_at = latest;
        self.in_flight.clear();
    }
}

impl MultiPaxos {
    /// Proposes a command for the next slot; whoever asked is answered when it is applied.
    pub(super) fn propose(
        &mut self,
        step: &mut Step<'_>,
        command: Command,
        asked_by: Option<RequestId>,
    ) {
        self.open(step, command, asked_by);
        self.replicate_to_all(step);
        step.flush();
        self.choose(step);
    }

    /// Gives the next slot to a command, and accepts it as the first to do so.
    pub(super) fn open(
        &mut self,
        step: &mut Step<'_>,
        command: Command,
        asked_by: Option<RequestId>,
    ) {
        let (accepted_by, bytes) = (bit(self.me), command.bytes_max());
        let Role::Leading(leadership) = &mut self.role else { return };
        leadership.open.push_back(Open { accepted_by, bytes, asked_by });
        leadership.open_bytes += bytes;
        let slot = self.chosen + leadership.open.len() as u64;
        self.accept(step, slot, Accepted { ballot: self.promised, command });
    }

    /// Takes a command for a slot, in place of what was accepted for it in lower ballots.
    pub(super) fn accept(&mut self, step: &mut Step<'_>, slot: Slot, accepted: Accepted) {
        if self.chosen >= self.marked + MARK_EVERY_SLOTS {
            self.marked = self.chosen;
            step.save(Record::Chosen(self.chosen));
        }
        step.save(Record::Accepted(slot, accepted.clone()));
        self.log.put(slot, accepted);
    }

    pub(super) fn replicate_to_all(&mut self, step: &mut Step<'_>) {
        for at in 0..self.config.nodes.len() - 1 {
            self.replicate(step, at);
        }
    }

    /// Sends a node what it was not sent yet, as far as its flow allows.
    fn replicate(&mut self, step: &mut Step<'_>, at: usize) {
        let Role::Leading(leadership) = &self.role else { return };
        if step.now_ns < leadership.leases_end_ns {
            return;
        }
        let last = self.chosen + leadership.open.len() as u64;
        while let Role::Leading(leadership) = &self.role {
            let peer = &leadership.peers[at];
            let full = peer.in_flight.len() >= IN_FLIGHT_MAX || peer.installing.is_some();
            if peer.next > last || full {
                return;
            }
            if peer.next <= self.log.base() {
                self.send_snapshot(step, at);
                return;
            }
            let commands = self.batch(peer.next, last);
            self.send_accept(step, at, commands);
        }
    }

    /// The commands of one message: at least one, at most what the bounds allow.
    fn batch(&self, first: Slot, last: Slot) -> Vec<Command> {
        let command = |slot| self.log.get(slot).map(|accepted| &accepted.command);
        let mut bytes = 0;
        let fits = |command: &&Command| {
            let before = bytes;
            bytes += command.bytes_max();
            before == 0 || bytes <= ACCEPT_BYTES_MAX
        };
        let slots = (first..=last).take(ACCEPT_COMMANDS_MAX);
        let commands = slots.map(|slot| command(slot).unwrap_or(&Command::Noop));
        commands.take_while(fits).cloned().collect()
    }

    /// Sends commands for the slots behind those that the peer was sent so far; none make a sign of
    /// life.
    fn send_accept(&mut self, step: &mut Step<'_>, at: usize, commands: Vec<Command>) {
        let Role::Leading(leadership) = &mut self.role else { return };
        let stamp = leadership.stamp(step.now_ns);
        let peer = &mut leadership.peers[at];
        let (node, first, chosen) = (peer.node, peer.next, self.chosen);
        if !commands.is_empty() {
            peer.next += commands.len() as u64;
            peer.in_flight.push_back(stamp.sequence);
        }
        step.send_early(node, self.promised, Body::Accept { stamp, first, commands, chosen });
    }

    pub(super) fn on_heartbeat_timer(&mut self, step: &mut Step<'_>) {
        if !self.is_member() {
            self.ask_again(step);
            return;
        }
        match self.role {
            Role::Leading(_) => {
                if self.majority_is_silent(step.now_ns) {
                    step.reached(Place::MajorityWasSilent);
                    self.become_follower(step, None);
                    return;
                }
                self.replicate_to_all(step);
                self.heartbeat(step);
            }
            Role::Polling(_) | Role::Preparing(_) => self.solicit(step),
            Role::Follower => return,
        }
        step.set_timer(Timer::Heartbeat, self.config.heartbeat_ms * MS);
    }

    /// Asks every peer for a sign of life. The answer also says what it lacks.
    pub(super) fn heartbeat(&mut self, step: &mut Step<'_>) {
        for at in 0..self.config.nodes.len() - 1 {
            self.resend_snapshot_if_due(step, at);
            self.send_accept(step, at, Vec::new());
        }
    }

    /// A leader whom a majority has not answered for an election timeout is probably alone, and its
    /// clients had better ask elsewhere. One that reads by lease stays as long as the lease may.
    fn majority_is_silent(&self, now_ns: u64) -> bool {
        let Role::Leading(leadership) = &self.role else { return false };
        let patience_ns = self.lease_ns().max(self.config.election_timeout_ms * MS);
        now_ns >= leadership.majority(now_ns, |peer| peer.heard_ns) + patience_ns
    }

    pub(super) fn on_accepted(
        &mut self,
        step: &mut Step<'_>,
        from: NodeId,
        stamp: Stamp,
        (first, last, held): (Slot, Slot, Slot),
    ) {
        let Role::Leading(leadership) = &mut self.role else { return };
        let Leadership { open, peers, sequence, .. } = &mut **leadership;
        let Some(at) = peers.iter().position(|peer| peer.node == from) else { return };
        let peer = &mut peers[at];
        peer.heard(stamp, step.now_ns);
        // What is chosen already needs nobody's acceptance any more.
        let behind = |slot: Slot| slot.saturating_sub(self.chosen + 1) as usize;
        let mut count = |from_slot: Slot, to: Slot| {
            let end = to.saturating_sub(self.chosen) as usize;
            let end = end.min(open.len());
            let slots = behind(from_slot).min(end)..end;
            open.range_mut(slots).for_each(|open| open.accepted_by |= bit(from));
        };
        count(first, last);
        count(peer.held + 1, held);
        peer.held = peer.held.max(held);
        peer.next = peer.next.max(peer.held + 1);
        if peer.installing.is_some_and(|(up_to, _)| up_to <= held) {
            peer.installing = None;
        }
        let lacks = held < last.max(first - 1) && held + 1 < peer.next;
        if lacks && stamp.sequence > peer.went_back_at && peer.installing.is_none() {
            step.reached(Place::WentBack);
            peer.go_back(held + 1, *sequence);
        }
        self.replicate(step, at);
        self.choose(step);
    }

    /// Applies, in order, what a majority has accepted.
    pub(super) fn choose(&mut self, step: &mut Step<'_>) {
        let majority = self.majority() as u32;
        while let Role::Leading(leadership) = &mut self.role
            && leadership.open.front().is_some_and(|o| o.accepted_by.count_ones() >= majority)
            && step.now_ns >= leadership.leases_end_ns
        {
            let Some(Open { bytes, asked_by, .. }) = leadership.open.pop_front() else { break };
            leadership.open_bytes -= bytes;
            let reply = self.apply_next();
            if let Some(id) = asked_by {
                step.reply(id, reply);
            }
        }
        self.compact_if_due(step);
    }
}

/// A node as one of the bits of a number.
fn bit(node: NodeId) -> u64 {
    1 << node.0
}
