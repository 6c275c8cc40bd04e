//! Whether a random fault can take effect now, and what can take its place.

use super::Schedule;
use crate::catalogue::Entry;
use crate::cluster::Cluster;
use crate::engine::timetable::is_replaceable;
use crate::fault::Fault;
use crate::mechanisms::catalogued::{ELECTION_PATIENCE_MS, would_not_be_felt, would_stop};
use targets_core::environment::Reason;
use targets_core::links::Endpoint;

/// How often the nodes of each candidate are drawn.
const DRAWS: usize = 4;

/// Why a fault would have no effect now.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Obstacle {
    #[error("no leader was known")]
    NoLeader,
    #[error("more nodes would be down than max-down allows")]
    NoRoom,
    #[error("more nodes would be down than max-down allows")]
    ExceedsLimit,
    #[error("other faults had stopped its nodes or cut its links")]
    Hidden,
    #[error("its links carried no traffic")]
    NoTraffic,
}

/// How long a fault waits for an obstacle to go away.
pub(super) struct Patience {
    pub(super) before_replacing_ms: u64,
    pub(super) before_giving_up_ms: u64,
}

impl Obstacle {
    pub(super) fn reason(self) -> Reason {
        match self {
            Self::NoLeader => Reason::NoLeader,
            Self::NoRoom | Self::ExceedsLimit => Reason::MaxDown,
            Self::Hidden => Reason::NoTarget,
            Self::NoTraffic => Reason::NoTraffic,
        }
    }

    pub(super) fn patience(self, schedule: &Schedule) -> Patience {
        let (before_replacing_ms, before_giving_up_ms) = match self {
            // Faults of the leader find the most bugs, so an election is worth waiting for.
            Self::NoLeader if schedule.has_seen_leader => (4000, ELECTION_PATIENCE_MS),
            Self::NoLeader => (500, 5000),
            Self::NoRoom | Self::Hidden => (500, 30_000),
            Self::ExceedsLimit | Self::NoTraffic => (0, 0),
        };
        Patience { before_replacing_ms, before_giving_up_ms }
    }
}

impl Schedule {
    pub(super) fn obstacle(
        &self,
        cluster: &Cluster,
        entry: &Entry,
        fault: &Fault,
    ) -> Option<Obstacle> {
        let nodes = cluster.environment.nodes();
        let fault = match cluster.running_leader() {
            Some((leader, _)) => fault.aimed_at(leader, nodes),
            None if !fault.needs_leader() => fault.clone(),
            // A bundled system may report its first leader only after a fault of a random node.
            None if !cluster.roster.is_users_system && self.is_named(entry) => return None,
            None => return Some(Obstacle::NoLeader),
        };
        let stops = would_stop(cluster, &fault);
        if !cluster.has_room_for(stops) {
            let never_fits = cluster.roster.max_down.is_some_and(|limit| stops > limit.into());
            return Some(if never_fits { Obstacle::ExceedsLimit } else { Obstacle::NoRoom });
        }
        if would_not_be_felt(cluster, &fault) {
            return Some(Obstacle::Hidden);
        }
        let layer = cluster.spare_clients(fault.layer(nodes)?)?;
        let links = cluster.visible_links(&layer);
        let is_idle = |link: &(Endpoint, Endpoint)| {
            self.idle_links.contains(link) || !cluster.may_carry_traffic(link.0, link.1)
        };
        if links.is_empty() {
            return Some(Obstacle::Hidden);
        }
        links.iter().all(is_idle).then_some(Obstacle::NoTraffic)
    }

    /// The same fault on other nodes, or else another of its class, that can take effect now.
    pub(super) fn replacement(
        &self,
        cluster: &mut Cluster,
        entry: &'static Entry,
    ) -> Option<(&'static Entry, Fault)> {
        if !is_replaceable(entry) {
            return None;
        }
        let mut others = self.settings.offered.clone();
        others.retain(|other| other.class == entry.class && !self.is_named(entry));
        cluster.stream.shuffle(&mut others);
        let victims = cluster.roster.victims();
        let candidates = [entry].into_iter().chain(others);
        let mut draws = candidates
            .filter(|candidate| victims.len() >= candidate.min_nodes.into())
            .flat_map(|candidate| [candidate; DRAWS]);
        draws.find_map(|candidate| {
            let fault = candidate.draw(&victims, &mut cluster.stream);
            self.obstacle(cluster, candidate, &fault).is_none().then_some((candidate, fault))
        })
    }
}
