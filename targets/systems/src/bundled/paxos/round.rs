//! A request on its way through its rounds, and what a majority's promises make of it.
//!
//! ```text
//!   Prepare --> promises --> Found --decide--> Answer                  nothing has to be settled
//!      ^                                  '--> Propose --> accepted by a majority --> answer
//!      '------ refused, or no majority in time: again, in a later round
//! ```
//!
//! **A round that was lost may win yet.** Some acceptor may hold what it proposed, and a later
//! round of anybody may adopt that. So a request remembers the rounds in which it proposed a change
//! of its own, and looks for them among those that led to the value that it finds now:
//!
//! | what is found | what the request does |
//! |---|---|
//! | one of its rounds | its change took effect: it answers so, once the value is settled |
//! | none, and all rounds since its first are there | it did not: it tries again |
//! | none, but there were more than are remembered | nobody can tell: it answers `Unknown` |
//!
//! Two proposals of one request never take effect both: the later one was made on a value that the
//! earlier one had not led to, and every value that is chosen descends from one line.

use super::change::{Change, Effected};
use super::message::{Accepted, Ballot, Proposal};
use super::places::Place;
use super::{Bug, MS, PAST_MAX, PATIENCE_MS, Step};
use std::collections::{BTreeSet, VecDeque};
use targets_core::interfaces::Reply;
use targets_core::links::NodeId;
use targets_core::protocol::RequestId;

/// A client's request.
#[derive(Clone, Debug)]
pub(super) struct Asked {
    pub(super) id: RequestId,
    pub(super) change: Change,
    /// When it came.
    pub(super) since_ns: u64,
    /// The rounds in which it proposed a change of its own, oldest first.
    pub(super) proposed_in: Vec<Ballot>,
}

/// The round of a key that a coordinator works on, and who waits for the next one.
#[derive(Clone, Debug)]
pub(super) struct Round {
    pub(super) request: Asked,
    pub(super) waiting: VecDeque<Asked>,
    pub(super) ballot: Ballot,
    pub(super) phase: Phase,
    /// Who agreed to what the phase asks.
    pub(super) agreed: BTreeSet<NodeId>,
    /// Who refused.
    pub(super) refused: BTreeSet<NodeId>,
    /// How many acceptors were asked.
    pub(super) asked: usize,
    /// How many rounds the request has begun.
    pub(super) tries: u32,
}

/// How far a round is.
#[derive(Clone, Debug)]
pub(super) enum Phase {
    /// It was lost, and the next one begins later.
    Resting,
    /// It asks for promises.
    Preparing(Found),
    /// It asks for its proposal to be accepted; then this is the answer.
    Accepting(Reply),
}

/// What those who promised have accepted.
#[derive(Clone, Debug, Default)]
pub(super) struct Found {
    newest: Option<Accepted>,
    /// The earliest round that one of them accepted last.
    earliest: Option<Ballot>,
    /// Somebody knows that the newest is chosen.
    chosen: bool,
}

/// What a request does next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Decision {
    /// It is answered.
    Answer(Reply),
    /// It is answered when a majority has accepted this.
    Propose(Proposal, Reply),
}

/// What became of a change that a request has proposed before.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fate {
    NoEffect,
    TookEffect,
    Unknown,
}

impl Found {
    /// Takes in one more promise.
    pub(super) fn add(&mut self, accepted: Option<Accepted>, chosen: bool) {
        let ballot = accepted.as_ref().map_or_else(Ballot::default, |accepted| accepted.ballot);
        let newest = self.newest_in();
        self.earliest = Some(self.earliest.map_or(ballot, |earliest| earliest.min(ballot)));
        if ballot > newest {
            self.newest = accepted;
            self.chosen = chosen;
        } else if ballot == newest {
            self.chosen |= chosen;
        }
    }

    fn newest_in(&self) -> Ballot {
        self.newest.as_ref().map_or_else(Ballot::default, |accepted| accepted.ballot)
    }

    /// Whether the newest value is chosen for certain: all who promised have it, and they are a
    /// majority; or somebody was told.
    pub(super) fn is_settled(&self) -> bool {
        self.chosen || self.earliest == Some(self.newest_in())
    }
}

impl Round {
    /// Whether this round asks for no promises: a read's first one.
    pub(super) fn only_looks(&self) -> bool {
        self.request.change == Change::Look && self.tries <= 1
    }

    /// Goes on to a phase in which nobody has answered yet.
    pub(super) fn enter(&mut self, phase: Phase) {
        self.phase = phase;
        self.agreed.clear();
        self.refused.clear();
    }
}

impl Asked {
    /// Whether it has taken so long that it is given up.
    pub(super) fn is_late(&self, now_ns: u64) -> bool {
        now_ns.saturating_sub(self.since_ns) >= PATIENCE_MS * MS
    }

    /// The answer when it is given up.
    pub(super) fn given_up(&self, step: &mut Step<'_>) -> Reply {
        if self.proposed_in.is_empty() {
            step.reached(Place::RequestRefused);
            Reply::Refused("no majority in time".into())
        } else {
            step.reached(Place::RequestLeftUnknown);
            Reply::Unknown
        }
    }

    /// What to do now that a majority has promised to serve no round before `ballot`.
    pub(super) fn decide(
        &mut self,
        step: &mut Step<'_>,
        ballot: Ballot,
        found: Found,
        bug: Option<Bug>,
    ) -> Decision {
        let is_settled = found.is_settled();
        let newest = found.newest.map_or_default(|accepted| accepted.proposal);
        let held = match (bug, self.change) {
            (Some(Bug::OwnValueFirst), Change::Decide(_)) => None,
            _ => newest.value,
        };
        let fate = if self.change.is_idempotent() { Fate::NoEffect } else { self.fate(&newest) };
        let effected = match fate {
            Fate::NoEffect => self.change.apply(held),
            Fate::TookEffect => {
                step.reached(Place::LostRoundTookEffect);
                Effected::Keep(Reply::Done)
            }
            Fate::Unknown => {
                step.reached(Place::LostRoundForgotten);
                return Decision::Answer(Reply::Unknown);
            }
        };
        match effected {
            Effected::Set(value, answer) => {
                if !self.proposed_in.is_empty() {
                    step.reached(Place::LostRoundRepeated);
                }
                self.proposed_in.push(ballot);
                Decision::Propose(newest.changed(value, ballot), answer)
            }
            Effected::Keep(answer) => {
                // An earlier proposal of its own that had no effect may have one yet, unless this
                // round is accepted.
                let is_over = self.change.is_idempotent()
                    || self.proposed_in.is_empty()
                    || fate == Fate::TookEffect;
                let at_once = match (bug, self.change) {
                    (Some(Bug::ReadIgnoresMinority), Change::Look) => true,
                    (Some(Bug::FailedCasLeavesNoBallot), Change::Cas { .. }) => true,
                    _ => is_settled && is_over,
                };
                if at_once { Decision::Answer(answer) } else { Decision::Propose(newest, answer) }
            }
        }
    }

    fn fate(&self, newest: &Proposal) -> Fate {
        let Some(first) = self.proposed_in.first() else { return Fate::NoEffect };
        let remembers_all = newest.past.len() < PAST_MAX || newest.past[0] < *first;
        if self.proposed_in.iter().any(|round| newest.past.contains(round)) {
            Fate::TookEffect
        } else if remembers_all {
            Fate::NoEffect
        } else {
            Fate::Unknown
        }
    }
}

impl Proposal {
    /// Another value, which a change in this round makes of it.
    fn changed(mut self, value: i64, ballot: Ballot) -> Self {
        if self.past.len() >= PAST_MAX {
            self.past.remove(0);
        }
        self.past.push(ballot);
        Self { value: Some(value), past: self.past }
    }
}
