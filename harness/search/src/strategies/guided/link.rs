//! The faults of a guided case, in a form that can be mutated and stored. Pure.
//!
//! Times are percentages of the failover time, so a stored chain fits another machine or build.

use nemesis::scenario::Roster;
use serde::{Deserialize, Serialize};

pub(super) const LINKS_MAX: usize = 10;
pub(super) const CHAINS_MAX: usize = 24;
pub(super) const PERCENT_MAX: u64 = 1500;

/// Faults that follow each other without a heal between them.
pub(super) type Chain = Vec<Link>;

/// One fault of a chain.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Link {
    pub(super) start: Start,
    /// From `start` until the fault. A file operation is held meanwhile.
    pub(super) delay: u64,
    /// The word of its step.
    pub(super) fault: String,
    pub(super) target: Target,
    pub(super) length: u64,
}

impl Link {
    /// Whether it waits for its event while the previous fault lasts, however infrequent that is.
    pub(super) fn waits_during_outage(&self) -> bool {
        self.event().is_some() && matches!(self.target, Target::Another | Target::LastCandidate)
    }

    /// The name of the event that it waits for.
    pub(super) fn event(&self) -> Option<&String> {
        match &self.start {
            Start::Event { name, .. } => Some(name),
            _ => None,
        }
    }
}

/// What a fault waits for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Start {
    /// The beginning of the previous fault.
    Overlap,
    /// The end of the previous fault.
    Recovery,
    NewLeader,
    /// An event by its name in the coverage, after so many like it.
    Event {
        name: String,
        skipped: u8,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Target {
    Any,
    Leader,
    Follower,
    OldLeader,
    Another,
    Same,
    Minority,
    LeadersMinority,
    Followers,
    Others,
    All,
    /// One fixed node, so that a link can refer to it after faults on other nodes.
    LastCandidate,
}

impl Target {
    pub(super) fn words(self, roster: &Roster) -> &str {
        match self {
            Self::Any => "any",
            Self::Leader => "the leader",
            Self::Follower => "a follower",
            Self::OldLeader => "the old leader",
            Self::Another => "another node",
            Self::Same => "the same nodes",
            Self::Minority => "a minority",
            Self::LeadersMinority => "the leader's minority",
            Self::Followers => "the followers",
            Self::Others => "the others",
            Self::All => "all",
            Self::LastCandidate => {
                let node = roster.victims().into_iter().rfind(|it| roster.candidates.contains(it));
                node.map_or("any", |it| &roster.labels[usize::from(it.0)].name)
            }
        }
    }

    pub(super) fn is_majority(self) -> bool {
        matches!(self, Self::Followers | Self::Others | Self::All)
    }

    /// The nearest target that is one node.
    pub(super) fn single(self) -> Self {
        match self {
            Self::LeadersMinority => Self::Leader,
            Self::Minority | Self::Followers => Self::Follower,
            Self::Others => Self::Another,
            Self::Same | Self::All => Self::Any,
            one => one,
        }
    }

    /// The nearest target that does not depend on the leader.
    pub(super) fn without_leader(self) -> Self {
        match self {
            Self::Leader | Self::Follower | Self::OldLeader => Self::Another,
            Self::LeadersMinority => Self::Minority,
            Self::Followers => Self::Others,
            other => other,
        }
    }
}

/// About how long a chain takes until its last fault ends.
pub(super) fn span(chain: &[Link]) -> u64 {
    let (mut began, mut previous_length, mut end) = (0, 0, 0);
    for link in chain {
        began += link.delay
            + match link.start {
                Start::Recovery => previous_length,
                Start::NewLeader => 100,
                Start::Overlap | Start::Event { .. } => 0,
            };
        (previous_length, end) = (link.length, end.max(began + link.length));
    }
    end
}
