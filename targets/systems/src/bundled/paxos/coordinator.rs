//! The coordinator: takes clients' requests through their rounds, one a key at a time.
//!
//! Any node coordinates. Two that work on the same key shut each other out again and again, so
//! whoever lost a round rests for a time that is drawn, from a range that doubles.

use super::change::Change;
use super::message::{Ballot, Body, PaxosMessage, RoundMessage};
use super::places::Place;
use super::round::{Asked, Decision, Found, Phase, Round};
use super::{
    AskedFirst, Bug, DOUBLINGS_MAX, KEYS_MAX, MS, Paxos, PaxosTimer, REQUESTS_MAX, REST_NS_MIN,
    Step,
};
use crate::parts::quorum::majority;
use std::collections::{BTreeSet, VecDeque};
use targets_core::interfaces::{Reply, Request};
use targets_core::links::NodeId;
use targets_core::protocol::RequestId;

impl Paxos {
    pub(super) fn on_request(&mut self, step: &mut Step<'_>, id: RequestId, request: &Request) {
        let Some((key, change)) = Change::of(request) else {
            step.reply(id, Reply::Refused("this system does not serve that".into()));
            return;
        };
        let is_full = self.acceptors.len() >= KEYS_MAX && !self.acceptors.contains_key(&key);
        if is_full || self.requests >= REQUESTS_MAX {
            step.reply(id, Reply::Refused("overloaded".into()));
            return;
        }
        self.requests += 1;
        let asked = Asked { id, change, since_ns: step.now_ns, proposed_in: Vec::new() };
        match self.rounds.get_mut(&key) {
            Some(round) => round.waiting.push_back(asked),
            None => self.take_up(step, key, asked, VecDeque::new()),
        }
    }

    fn take_up(&mut self, step: &mut Step<'_>, key: i64, request: Asked, waiting: VecDeque<Asked>) {
        let round = Round {
            request,
            waiting,
            ballot: Ballot::default(),
            phase: Phase::Resting,
            agreed: BTreeSet::new(),
            refused: BTreeSet::new(),
            asked: 0,
            tries: 0,
        };
        self.rounds.insert(key, round);
        self.begin(step, key);
    }

    /// Begins the next round of a key.
    fn begin(&mut self, step: &mut Step<'_>, key: i64) {
        let ballot = self.next_ballot(key);
        let Some(round) = self.rounds.get_mut(&key) else { return };
        let wait_ns = (self.config.retry_after_ms * MS) << round.tries.min(DOUBLINGS_MAX);
        round.ballot = ballot;
        round.tries += 1;
        let body = if round.only_looks() { Body::Look } else { Body::Prepare };
        round.enter(Phase::Preparing(Found::default()));
        step.set_timer(PaxosTimer::Round(key), wait_ns);
        self.ask_acceptors(step, RoundMessage { key, ballot, body });
    }

    /// A ballot that nobody has used: not even this node before it was restarted.
    fn next_ballot(&mut self, key: i64) -> Ballot {
        if self.has(Bug::BallotStartsAgain)
            && let Some(acceptor) = self.acceptors.get(&key)
            && let Some(ballot) = acceptor.last_before_restart(self.me)
        {
            return ballot;
        }
        self.counter += 1;
        Ballot { counter: self.counter, node: self.me, life: self.life }
    }

    /// Asks the acceptors for an answer to a round. This node's own comes last: the others need not
    /// wait for its disk.
    fn ask_acceptors(&mut self, step: &mut Step<'_>, message: RoundMessage) {
        let own = usize::from(self.standing.votes());
        let mut others: Vec<NodeId> = self.others().collect();
        let Some(round) = self.rounds.get_mut(&message.key) else { return };
        if round.tries == 1 && self.config.asked_first == AskedFirst::Majority {
            let count = others.len();
            others.rotate_left(step.between(0, count as u64) as usize);
            others.truncate(majority(self.config.nodes.len()) - own);
        }
        round.asked = others.len() + own;
        for node in others {
            step.send(node, PaxosMessage::Round(message.clone()));
        }
        if let Some(answer) = self.serve(step, message) {
            self.on_answer(step, self.me, answer);
        }
    }

    /// A node answers to a round.
    pub(super) fn on_answer(&mut self, step: &mut Step<'_>, from: NodeId, answer: RoundMessage) {
        let RoundMessage { key, ballot, body } = answer;
        let majority = self.majority();
        let any_promise = self.has(Bug::StalePromise) && matches!(body, Body::Promise { .. });
        if let Body::Refused { promised } = body {
            self.hear_of(promised);
        }
        let Some(round) = self.rounds.get_mut(&key) else { return };
        if ballot != round.ballot {
            step.reached(Place::AnswerToOldRound);
            if !any_promise {
                return;
            }
        }
        match (&mut round.phase, body) {
            (Phase::Preparing(found), Body::Promise { accepted, chosen }) => {
                if round.agreed.insert(from) {
                    found.add(accepted, chosen);
                }
                if round.agreed.len() >= majority {
                    self.propose(step, key);
                }
            }
            (Phase::Accepting(_), Body::Accepted) => {
                round.agreed.insert(from);
                if round.agreed.len() >= majority {
                    self.choose(step, key);
                }
            }
            (Phase::Preparing(_) | Phase::Accepting(_), Body::Refused { .. }) => {
                round.refused.insert(from);
                if round.refused.len() + majority > round.asked {
                    rest(step, key, round);
                }
            }
            _ => {}
        }
    }

    /// A majority has promised: the request is answered, or proposes what the key is to hold. One
    /// that had only looked asks for promises first.
    fn propose(&mut self, step: &mut Step<'_>, key: i64) {
        let bug = self.config.bug;
        let Some(round) = self.rounds.get_mut(&key) else { return };
        let Phase::Preparing(found) = &mut round.phase else { return };
        let (found, ballot) = (std::mem::take(found), round.ballot);
        match round.request.decide(step, ballot, found, bug) {
            Decision::Answer(answer) => self.finish(step, key, answer),
            Decision::Propose(..) if round.only_looks() => self.begin(step, key),
            Decision::Propose(proposal, answer) => {
                if !round.request.proposed_in.contains(&ballot) {
                    step.reached(Place::ValueWrittenBack);
                }
                round.enter(Phase::Accepting(answer));
                let body = Body::Accept(proposal);
                self.ask_acceptors(step, RoundMessage { key, ballot, body });
            }
        }
    }

    /// A majority has accepted what the round proposed.
    fn choose(&mut self, step: &mut Step<'_>, key: i64) {
        let Some(round) = self.rounds.get_mut(&key) else { return };
        let ballot = round.ballot;
        let phase = std::mem::replace(&mut round.phase, Phase::Resting);
        let Phase::Accepting(answer) = phase else { return };
        self.learn(key, ballot);
        let body = Body::Chosen;
        self.tell_others(step, &PaxosMessage::Round(RoundMessage { key, ballot, body }));
        self.finish(step, key, answer);
    }

    /// Answers the request and takes up the next one that still waits for the key.
    fn finish(&mut self, step: &mut Step<'_>, key: i64, answer: Reply) {
        let Some(Round { request, mut waiting, .. }) = self.rounds.remove(&key) else { return };
        step.cancel_timer(PaxosTimer::Round(key));
        step.reply(request.id, answer);
        self.requests -= 1;
        while let Some(next) = waiting.pop_front() {
            if !next.is_late(step.now_ns) {
                self.take_up(step, key, next, waiting);
                return;
            }
            let answer = next.given_up(step);
            step.reply(next.id, answer);
            self.requests -= 1;
        }
    }

    /// A round had no majority in time, or its rest is over.
    pub(super) fn on_round_timer(&mut self, step: &mut Step<'_>, key: i64) {
        let Some(round) = self.rounds.get(&key) else { return };
        if !matches!(round.phase, Phase::Resting) {
            step.reached(Place::NoMajority);
        }
        if round.request.is_late(step.now_ns) {
            let answer = round.request.given_up(step);
            self.finish(step, key, answer);
        } else {
            self.begin(step, key);
        }
    }
}

/// Later rounds shut this one out. The next one begins after a time that is drawn, so that two
/// coordinators do not go on shutting each other out.
fn rest(step: &mut Step<'_>, key: i64, round: &mut Round) {
    step.reached(match round.phase {
        Phase::Accepting(_) => Place::DuelLostAccepting,
        _ => Place::DuelLostPreparing,
    });
    round.enter(Phase::Resting);
    let longest_ns = REST_NS_MIN << round.tries.min(DOUBLINGS_MAX);
    step.set_timer(PaxosTimer::Round(key), step.between(0, longest_ns));
}
