//! General patterns of faults, from which a corpus starts. Times are percentages of a failover.

use super::link::Start::{self, NewLeader, Overlap, Recovery};
use super::link::Target::{
    self, All, Another, Follower, Followers, Leader, LeadersMinority, Minority, OldLeader, Others,
    Same,
};
use Effect::{Crash, Outage};

/// What a pattern needs of a fault.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Effect {
    /// The other nodes hear nothing from its target.
    Outage,
    /// Its target restarts.
    Crash,
}

pub(super) type Range = (u64, u64);

pub(super) const AT_ONCE: Range = (0, 0);
pub(super) const BRIEF: Range = (1, 30);
pub(super) const PARTIAL: Range = (30, 110);
pub(super) const FAILOVER: Range = (120, 230);
const LONG: Range = (200, 350);
const VARIED: Range = (10, 200);

/// Each fault has a start, a delay, an effect, a target and a length.
pub(super) type Pattern = &'static [(Start, Range, Effect, Target, Range)];

/// A deposed leader returns.
pub(super) const FAILING_LEADER: Pattern = &[(Overlap, AT_ONCE, Outage, Leader, FAILOVER)];

/// A node catches up from running peers, or from peers that have only what they stored.
pub(super) const CATCH_UPS: &[Pattern] = &[
    &[(Overlap, AT_ONCE, Crash, Target::Any, LONG)],
    &[(Overlap, AT_ONCE, Crash, Follower, LONG), (Overlap, (120, 190), Crash, Others, BRIEF)],
    LIVE_CATCH_UP,
];

/// The node keeps its memory and its clients.
pub(super) const LIVE_CATCH_UP: Pattern =
    &[(Overlap, AT_ONCE, Outage, Follower, LONG), (Overlap, (120, 190), Crash, Others, BRIEF)];

#[rustfmt::skip]
pub(super) const PATTERNS: &[Pattern] = &[
    FAILING_LEADER,
    // Each leader is deposed before it has caught the others up.
    &[
        (Overlap, AT_ONCE, Outage, LeadersMinority, FAILOVER),
        (NewLeader, BRIEF, Outage, Leader, FAILOVER),
        (NewLeader, BRIEF, Outage, Leader, FAILOVER),
    ],
    // The old leader restarts, and has to take over again.
    &[
        (Overlap, AT_ONCE, Outage, Leader, FAILOVER),
        (NewLeader, PARTIAL, Crash, OldLeader, BRIEF),
        (Recovery, BRIEF, Outage, Leader, FAILOVER),
    ],
    // The quorum is swapped: a minority falls behind, and returns as the leader goes.
    &[
        (Overlap, AT_ONCE, Outage, Minority, VARIED),
        (Recovery, AT_ONCE, Outage, LeadersMinority, FAILOVER),
    ],
    // The same, and the only node in both quorums restarts.
    &[
        (Overlap, AT_ONCE, Outage, Minority, FAILOVER),
        (Overlap, PARTIAL, Crash, Another, VARIED),
        (Overlap, AT_ONCE, Outage, Others, LONG),
    ],
    // A node catches up from peers that have only what they stored.
    &[
        (Overlap, AT_ONCE, Outage, Follower, LONG),
        (Overlap, FAILOVER, Crash, Others, BRIEF),
    ],
    // A node crashes while it catches up, and is then needed for a quorum.
    &[
        (Overlap, AT_ONCE, Outage, Minority, VARIED),
        (Recovery, BRIEF, Crash, Same, BRIEF),
        (Overlap, AT_ONCE, Outage, Leader, FAILOVER),
    ],
    // The voters restart during an election.
    &[
        (Overlap, AT_ONCE, Outage, Leader, FAILOVER),
        (Overlap, PARTIAL, Crash, Others, BRIEF),
    ],
    // The leader loses its quorum, and then crashes with entries that nobody else has.
    &[
        (Overlap, AT_ONCE, Outage, Followers, PARTIAL),
        (Overlap, BRIEF, Crash, Others, VARIED),
    ],
    // All nodes crash, and return at different times.
    &[
        (Overlap, AT_ONCE, Crash, Leader, VARIED),
        (Overlap, AT_ONCE, Crash, Another, VARIED),
        (Overlap, AT_ONCE, Crash, Others, VARIED),
    ],
    &[(Overlap, AT_ONCE, Crash, All, BRIEF)],
];
