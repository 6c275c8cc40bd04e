//! Leases: how a leader reads without asking anybody.
//!
//! ```text
//!   leader     sent |------ lease: 60 % ------|
//!   acceptor      heard |-------------- grant: 3 election timeouts --------------|
//!   next leader            promised, is told what is left of it |---- waits -----|  first choice
//! ```
//!
//! Whoever answers a leader's message grants it a time, by its own clock. A later leader may be
//! elected within that time, but nothing is chosen in its ballot before the time is over: every
//! acceptor says with its promise what is left of its grant, and the majority that promised has a
//! node in common with the majority that granted. So a leader that a majority answered a short
//! while ago knows everything that was chosen, and answers reads from its own state. This is the
//! master lease of *Paxos Made Live*, section 5.2, with a wait in place of a refusal.
//!
//! The grant outlives elections on purpose: a leader that stumbles for a moment goes on reading.
//!
//! **Clocks.** A leader's clock that is slow by a quarter of the world's rate makes 80 of 60; an
//! acceptor's that is fast by a quarter makes 80 of 100. So the lease ends first as long as rates
//! stay within a quarter. A clock that jumps breaks it.
//!
//! **Restarts.** When it last answered is not on an acceptor's disk, so a restarted node assumes
//! that it was just before.

use super::message::Stamp;
use super::places::Place;
use super::step::Step;
use super::{Bug, MS, MultiPaxos, Reads, Role};
use crate::parts::lease::lease_ns;

/// How long an acceptor's grant lasts, in election timeouts.
pub(super) const GRANT_TIMEOUTS: u64 = 3;

impl MultiPaxos {
    /// How long an earlier leader may still rely on this node.
    pub(super) fn lease_left_ns(&self, now_ns: u64) -> u64 {
        let ends_ns = self.granted_ns.map_or(0, |granted| granted + self.grant_ns());
        ends_ns.saturating_sub(now_ns)
    }

    /// Begins phase 2, which the leases of earlier leaders have held up.
    pub(super) fn on_leases_timer(&mut self, step: &mut Step<'_>) {
        self.replicate_to_all(step);
        self.choose(step);
    }

    /// How long a lease lasts: no time at all if reads do not need it.
    pub(super) fn lease_ns(&self) -> u64 {
        lease_ns(self.grant_ns())
    }

    /// Whether this node leads and may answer a read from its own state.
    pub(super) fn may_read(&self, step: &mut Step<'_>) -> bool {
        let Role::Leading(leadership) = &self.role else { return false };
        if self.config.reads == Reads::Log {
            return false;
        }
        if self.chosen < leadership.settled && !self.has(Bug::ReadsTooEarly) {
            step.reached(Place::ReadBeforeSettled);
            return false;
        }
        let sent = |stamp: Stamp| stamp.sent_ns;
        let since = leadership.majority(Some(step.now_ns), |peer| peer.answered.map(sent));
        let holds = since.is_some_and(|since| step.now_ns < since + self.lease_ns());
        step.reached(if holds { Place::LeaseRead } else { Place::LeaseExpired });
        holds
    }

    fn grant_ns(&self) -> u64 {
        match self.config.reads {
            Reads::Log => 0,
            Reads::Lease => GRANT_TIMEOUTS * self.config.election_timeout_ms * MS,
        }
    }
}
