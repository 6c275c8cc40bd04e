//! The independent dimensions of a case, and how their values are drawn. Pure.

use crate::strategies::swarm::weighted;
use std::any::TypeId;
use std::collections::BTreeMap;
use targets_core::seed::Stream;

pub(super) trait Dimension: Copy + 'static {
    /// Each value with its weight. One without a weight is costly, and is drawn only by the rows
    /// that name it or are uniform, so that it cannot use up the time of the others.
    const VALUES: &[(u64, Self)];
}

macro_rules! dimensions {
    ($($(#[$about:meta])* $name:ident {
        $($(#[$doc:meta])* $value:ident = $weight:literal,)*
    })*) => {$(
        $(#[$about])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub(super) enum $name {
            $($(#[$doc])* $value,)*
        }

        impl Dimension for $name {
            const VALUES: &[(u64, Self)] = &[$(($weight, Self::$value),)*];
        }
    )*};
}

dimensions! {
    /// What a fault waits for, before its delay.
    Trigger {
        /// The beginning of the previous fault.
        Overlap = 8,
        /// The end of the previous fault, minus the delay.
        Handover = 1,
        /// The end of the previous fault.
        Recovery = 5,
        NewLeader = 2,
        /// An event of ordinary requests.
        FrequentEvent = 2,
        /// Any other event, for as long as the previous fault lasts.
        RareEvent = 0,
        /// A frequent file event since an election or the like, while the scenario goes on.
        EventInContext = 1,
        /// A rare event, while the scenario goes on.
        BackgroundEvent = 1,
    }
    /// The nodes of a fault, or those whose events count.
    Victim {
        Leader = 8,
        Any = 2,
        Follower = 2,
        OldLeader = 1,
        Another = 2,
        Same = 2,
        Minority = 1,
        LeadersMinority = 1,
        Followers = 1,
        Others = 2,
        All = 1,
        /// One node for the whole case, to which a fault can return after faults on others.
        Marked = 0,
    }
    /// The kind of a fault's action.
    Effect {
        /// The other nodes hear nothing from the victim.
        Outage = 8,
        Crash = 2,
        /// A power failure that keeps some of what was not synced.
        TornCrash = 0,
        /// A file operation hangs, while the node's timers run.
        Stall = 1,
        /// A file operation fails. A node that survives runs for the length of the fault.
        Error = 1,
        /// A fault of some links, or of one direction.
        Link = 1,
        /// Any fault of the registry, or a command.
        Named = 8,
        /// One of those that leaves every node running and reachable.
        Degradation = 0,
        /// One of those that hits each kind of request or system call in turn.
        Interception = 0,
        /// One kind of goroutine or thread falls behind, so that its queue fills up.
        Slowdown = 0,
    }
    /// The length of a fault, or the delay before it. A file operation is held for the delay.
    Span {
        Instant = 0,
        Brief = 1,
        /// Up to about a failover.
        Partial = 1,
        /// Enough for a failover.
        Failover = 3,
        /// Enough to fall behind after a failover.
        Long = 0,
        /// Enough for a restart, a failover and a few seconds of requests.
        Seconds = 0,
        /// Beyond the usual timeouts of sessions and leases.
        Timeout = 0,
        /// Until a failover after the end of all earlier faults.
        Outlasting = 0,
        /// Until the end of all later faults, up to the next heal.
        Throughout = 0,
    }
    /// What follows a group of faults.
    Aftermath {
        /// A heal, and requests to a cluster that serves.
        Rest = 8,
        /// A heal, and the next fault at once.
        NoRest = 1,
        /// The leader fails, so a node that has recovered is needed for a quorum.
        LeaderFails = 2,
        /// The last victim starts again from what it has stored.
        VictimRestarts = 1,
        /// The clients stop with the last fault, so that nothing overwrites what it has lost.
        ClientsStop = 1,
    }
    #[derive(serde::Serialize, serde::Deserialize)]
    Load {
        /// Requests take most of the CPU time, so there are few except around the faults.
        Bursts = 7,
        Steady = 1,
        Heavy = 0,
    }
    #[derive(serde::Serialize, serde::Deserialize)]
    Data {
        /// Clients contend for a few keys.
        Hot = 3,
        /// The whole load goes through the locks and queues of one key.
        OneKey = 0,
        /// A lost write is seldom overwritten.
        Wide = 2,
        /// Keys are retired after a few operations, so many requests are the first on theirs.
        ShortLived = 1,
        /// Many keys and large values, for flushes, compactions and new log files.
        Bulk = 0,
        /// Many short-lived keys, so that old files hold values that nothing overwrites.
        Growing = 0,
    }
    /// The last step.
    Ending {
        Plain = 4,
        QuorumAudit = 1,
        RestartAudit = 1,
        QuietAudit = 0,
    }
}

/// Draws the values of one case.
pub(super) struct Picker {
    pub(super) stream: Stream,
    is_uniform: bool,
    /// For each dimension, a bit for each value that the case may have. Features hide each other,
    /// so no case has all of them (Groce et al., Swarm Testing, ISSTA 2012).
    enabled: BTreeMap<TypeId, u64>,
}

impl Picker {
    pub(super) fn new(stream: Stream, is_uniform: bool) -> Self {
        Self { stream, is_uniform, enabled: BTreeMap::new() }
    }

    /// One of the values that a row gives, or any if it leaves a hole.
    pub(super) fn fill<D: Dimension>(&mut self, given: &[D]) -> D {
        let Self { stream, is_uniform, enabled } = self;
        if let Some(value) = stream.pick(given) {
            return *value;
        }
        let bits = enabled.entry(TypeId::of::<D>()).or_default();
        loop {
            let values = D::VALUES.iter().enumerate().filter(|(at, _)| *bits >> at & 1 == 1);
            let values =
                Vec::from_iter(values.map(|(_, it)| (if *is_uniform { 1 } else { it.0 }, it.1)));
            if values.iter().any(|it| it.0 > 0) {
                return weighted(stream, &values);
            }
            *bits = stream.draw() | stream.draw();
        }
    }

    pub(super) fn one_in(&mut self, count: u64) -> bool {
        self.stream.below(count) == 0
    }
}
