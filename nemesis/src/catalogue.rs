//! The faults that can be asked for: names, groups and needs. How their parameters are drawn is in
//! `draw`.
//!
//! A name is one fault. A *class* is what alternates start and stop on its own: faults of a class
//! never overlap each other, classes do. Every class is also a group that can be asked for by name,
//! and so are `links`, `mixed` and `all`.
//!
//! `mixed`, the default, is chosen so that a cluster of five makes progress most of the time: it
//! never takes a majority on purpose. `all` does. Groups hold what the environment offers: `all`
//! holds clocks, disks, paces and changes of members only where those can be had. `mixed` is the
//! same everywhere. A fault that nothing survives is in no group: it must be asked for by name.

use crate::fault::{MemberPlay, Need, missing};
use targets_core::environment::Capabilities;

/// What alternates start and stop on its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Class {
    /// Links between nodes are cut.
    Partition,
    /// Links between the clients and nodes are cut.
    Clients,
    /// Nodes are killed and started again.
    Kill,
    /// Nodes are paused and go on.
    Pause,
    /// Links delay.
    Slow,
    /// Links lose, duplicate and reorder.
    Lossy,
    /// Links hold back, then deliver.
    Jam,
    /// Links flip bits.
    Corrupt,
    /// Links have little bandwidth.
    Narrow,
    /// Several steps that react to who leads.
    Script,
    /// Nodes' clocks go wrong.
    Clock,
    /// Nodes' disks fail.
    Disk,
    /// Nodes are slow to do anything.
    Pace,
    /// Who votes changes.
    Members,
    /// Answers to clients get lost, and requests do not.
    Answers,
    /// Links pass a few more packets, and then none.
    Countdown,
    /// Followers restart, and the leader goes as they join.
    Rejoin,
    /// Nodes lose their disks and return under their names.
    Wipe,
    /// Nodes lose what they had not synced.
    Power,
}

impl Class {
    /// Its name, which is also that of the group of its faults.
    pub fn name(self) -> &'static str {
        match self {
            Self::Partition => "partition",
            Self::Clients => "clients",
            Self::Kill => "kill",
            Self::Pause => "pause",
            Self::Slow => "slow",
            Self::Lossy => "lossy",
            Self::Jam => "jam",
            Self::Corrupt => "corrupt",
            Self::Narrow => "narrow",
            Self::Script => "script",
            Self::Clock => "clock",
            Self::Disk => "disk",
            Self::Pace => "pace",
            Self::Members => "membership",
            Self::Answers => "answers",
            Self::Countdown => "countdown",
            Self::Rejoin => "rejoin",
            Self::Wipe => "wipe",
            Self::Power => "power",
        }
    }

    /// How it is undone when all goes well, and what happens when nobody is left to do so.
    pub fn undo(self) -> &'static str {
        match self {
            Self::Kill | Self::Rejoin | Self::Power => {
                "the nodes are restarted and report that they are ready"
            }
            Self::Wipe => "the nodes are restarted; their data is permanently lost",
            Self::Pause => {
                "the nodes are resumed; if the controller dies, the kernel or the ledger resumes \
                 them"
            }
            Self::Script => "its links are restored and the nodes it killed are restarted",
            Self::Clock => "the clocks follow real time again, which is verified",
            Self::Disk => {
                "the disks are restored, and nodes that crashed because of them are restarted"
            }
            Self::Pace => "the nodes return to full speed",
            Self::Members => {
                "every removed node is re-added until the cluster reports it as a voter"
            }
            _ => {
                "its rules are removed from the links; if the controller dies, the links are \
                 destroyed"
            }
        }
    }

    /// How it is seen to be in effect.
    pub fn observed(self) -> &'static str {
        match self {
            Self::Answers => "probes on all directed links: those to the clients are dropped",
            Self::Countdown => "probes shortly afterwards: the links drop them",
            Self::Rejoin | Self::Wipe | Self::Power => "the kernel reports the processes dead",
            Self::Partition | Self::Clients => {
                "probes on all directed links: cut links drop them, the others deliver them"
            }
            Self::Kill => "the kernel reports the process dead",
            Self::Pause => "the kernel reports the process stopped",
            Self::Slow => "the one-way delay of probes",
            Self::Lossy => "packet counters, and enough probes to make an undetected loss unlikely",
            Self::Jam => "no probes arrive while packets are held",
            Self::Corrupt => "counters of corrupted packets while probes are sent",
            Self::Narrow => "counters of delayed packets while a burst of probes is sent",
            Self::Script => {
                "probes after its first link change, and process states from the kernel"
            }
            Self::Clock => "clock readings before, after, and again shortly afterwards",
            Self::Disk => "the environment's confirmation, and node crashes",
            Self::Pace => {
                "the environment's confirmation only: step duration is not otherwise observable"
            }
            Self::Members => "the cluster's responses to the requested membership changes",
        }
    }

    /// Mean lengths of the pause between two windows and of a window, in milliseconds.
    pub(crate) fn rhythm_ms(self) -> (u64, u64) {
        match self {
            Self::Partition | Self::Clients | Self::Kill | Self::Power | Self::Pause => {
                (4000, 2000)
            }
            Self::Answers | Self::Countdown => (3000, 1500),
            // A node that returns with nothing needs time to be told what it missed.
            Self::Wipe => (5000, 1500),
            Self::Rejoin => (1500, 8000),
            Self::Slow | Self::Lossy | Self::Corrupt | Self::Narrow | Self::Pace => (3500, 2500),
            Self::Clock => (2500, 3500),
            Self::Disk => (4000, 2500),
            // Several changes, each of which may have to wait for a leader.
            Self::Members => (2500, 5000),
            // A jam that lasts is a partition.
            Self::Jam => (3500, 1200),
            // A script needs seconds for one round, and many rounds.
            Self::Script => (1500, 12_000),
        }
    }
}

/// A fault that can be asked for.
#[derive(Clone, Copy, Debug)]
pub struct Entry {
    /// Its name.
    pub name: &'static str,
    /// What it does, in a sentence.
    pub about: &'static str,
    /// What it alternates with.
    pub class: Class,
    /// What it needs of the environment.
    pub needs: &'static [Need],
    /// The fewest nodes that it makes sense with.
    pub min_nodes: u8,
    /// Whether it is part of `mixed`.
    pub mixed: bool,
    /// Whether it is part of no group, because nothing survives it.
    pub only_by_name: bool,
    pub(crate) kind: Kind,
}

impl Entry {
    /// Why the environment cannot do it; nothing if it can.
    pub fn missing(&self, capabilities: &Capabilities) -> Option<String> {
        missing(self.needs, &capabilities.for_fault(self.class == Class::Power))
    }

    /// Whether clocks keep what leases assume of them while it lasts: no jumps, and no rate more
    /// than a fifth off.
    pub fn bounded_clocks(&self) -> bool {
        !matches!(self.kind, Kind::ClockOffset | Kind::ClockStrobe)
    }

    /// Whether it needs to know the leader: to aim at it, or as a script that reacts to elections.
    pub fn needs_leader(&self) -> bool {
        self.aims_at_leader() || matches!(self.kind, Kind::Storm | Kind::Deposed | Kind::Rejoin)
    }

    /// Whether it goes for whoever leads.
    pub fn aims_at_leader(&self) -> bool {
        match self.kind {
            Kind::Leader | Kind::LeaderOneWay => true,
            Kind::Kill(who) | Kind::Power(who) | Kind::Pause(who) => who == Who::Leader,
            Kind::Links(_, whose) | Kind::Sluggish(whose) | Kind::Answers(whose) => {
                whose == Whose::Leader
            }
            _ => false,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Who {
    One,
    Minority,
    Majority,
    All,
    Leader,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Whose {
    Node,
    Leader,
    All,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Trouble {
    Slow,
    Lossy,
    Jam,
    Corrupt,
    Narrow,
    Countdown,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Halves,
    OneNode,
    Ring,
    Bridge,
    Third,
    Leader,
    OneWay,
    LeaderOneWay,
    ClientsCut,
    Kill(Who),
    Power(Who),
    Pause(Who),
    Links(Trouble, Whose),
    Storm,
    Deposed,
    ClockRate(Whose),
    ClockOffset,
    ClockStrobe,
    ClockStep(Whose),
    DiskSlow(Whose),
    DiskErrors,
    DiskFull,
    DiskCorrupt,
    DiskLies,
    Sluggish(Whose),
    Members(MemberPlay),
    Answers(Whose),
    Rejoin,
    Wipe,
}

const fn entry(name: &'static str, class: Class, kind: Kind, about: &'static str) -> Entry {
    let needs: &'static [Need] = match kind {
        Kind::Kill(_) | Kind::Rejoin | Kind::Wipe => &[Need::Process],
        Kind::Power(_) => &[Need::Process, Need::Disk],
        Kind::Pause(_) => &[Need::Pause],
        Kind::Storm => &[Need::Process, Need::Links],
        Kind::ClockRate(_) | Kind::ClockOffset | Kind::ClockStrobe | Kind::ClockStep(_) => {
            &[Need::Clock]
        }
        Kind::DiskSlow(_)
        | Kind::DiskErrors
        | Kind::DiskFull
        | Kind::DiskCorrupt
        | Kind::DiskLies => &[Need::Disk, Need::Process],
        Kind::Sluggish(_) => &[Need::Pace],
        Kind::Members(MemberPlay::Minority) => &[Need::Members, Need::Links],
        Kind::Members(_) => &[Need::Members],
        _ => &[Need::Links],
    };
    let (min_nodes, mixed, only_by_name) = (1, false, false);
    Entry { name, about, class, needs, min_nodes, mixed, only_by_name, kind }
}

const fn mixed(entry: Entry) -> Entry {
    Entry { mixed: true, ..entry }
}

const fn from(min_nodes: u8, entry: Entry) -> Entry {
    Entry { min_nodes, ..entry }
}

const fn only_by_name(entry: Entry) -> Entry {
    Entry { only_by_name: true, ..entry }
}

/// Every fault, by class.
#[rustfmt::skip]
pub const FAULTS: &[Entry] = &[
    mixed(from(2, entry("partition-halves", Class::Partition, Kind::Halves,
        "Partitions the nodes into two random halves."))),
    mixed(from(2, entry("partition-node", Class::Partition, Kind::OneNode,
        "Isolates a random node from the others."))),
    mixed(from(3, entry("partition-ring", Class::Partition, Kind::Ring,
        "Every node sees a majority, but no two nodes see the same one."))),
    mixed(from(3, entry("partition-bridge", Class::Partition, Kind::Bridge,
        "Partitions the nodes into two sides, with one bridge node connected to both."))),
    mixed(from(3, entry("partition-third", Class::Partition, Kind::Third,
        "Isolates a random third of the nodes, always a minority."))),
    mixed(from(2, entry("partition-leader", Class::Partition, Kind::Leader,
        "Isolates the leader from the other nodes, but not from the clients."))),
    mixed(from(2, entry("partition-one-way", Class::Partition, Kind::OneWay,
        "Drops all inbound or all outbound traffic of a random node."))),
    from(2, entry("partition-leader-one-way", Class::Partition, Kind::LeaderOneWay,
        "Drops all traffic from other nodes to the leader, or from the leader to them.")),
    entry("clients-cut", Class::Clients, Kind::ClientsCut,
        "Partitions a random node from the clients."),
    mixed(entry("kill-one", Class::Kill, Kind::Kill(Who::One),
        "Kills a random node and restarts it later.")),
    mixed(from(3, entry("kill-minority", Class::Kill, Kind::Kill(Who::Minority),
        "Kills the largest minority and restarts it later."))),
    entry("kill-majority", Class::Kill, Kind::Kill(Who::Majority),
        "Kills a majority simultaneously and restarts it later."),
    entry("kill-all", Class::Kill, Kind::Kill(Who::All),
        "Kills all nodes simultaneously and restarts them later."),
    mixed(entry("kill-leader", Class::Kill, Kind::Kill(Who::Leader),
        "Kills the leader and restarts it later.")),
    mixed(entry("pause-one", Class::Pause, Kind::Pause(Who::One),
        "Pauses a random node and resumes it later.")),
    from(3, entry("pause-minority", Class::Pause, Kind::Pause(Who::Minority),
        "Pauses the largest minority and resumes it later.")),
    entry("pause-majority", Class::Pause, Kind::Pause(Who::Majority),
        "Pauses a majority and resumes it later."),
    mixed(entry("pause-leader", Class::Pause, Kind::Pause(Who::Leader),
        "Pauses the leader, which resumes later still believing it is the leader.")),
    mixed(entry("slow-node", Class::Slow, Kind::Links(Trouble::Slow, Whose::Node),
        "Adds latency to all links of a random node.")),
    mixed(entry("slow-leader", Class::Slow, Kind::Links(Trouble::Slow, Whose::Leader),
        "Adds latency to all links of the leader.")),
    entry("slow-all", Class::Slow, Kind::Links(Trouble::Slow, Whose::All),
        "Adds latency to every link."),
    mixed(entry("lossy-node", Class::Lossy, Kind::Links(Trouble::Lossy, Whose::Node),
        "Drops, duplicates and reorders packets on all links of a random node.")),
    entry("lossy-leader", Class::Lossy, Kind::Links(Trouble::Lossy, Whose::Leader),
        "Drops, duplicates and reorders packets on all links of the leader."),
    mixed(entry("lossy-all", Class::Lossy, Kind::Links(Trouble::Lossy, Whose::All),
        "Drops, duplicates and reorders a few packets on every link.")),
    entry("jam-node", Class::Jam, Kind::Links(Trouble::Jam, Whose::Node),
        "Holds packets to and from a random node, then delivers them in a burst."),
    entry("jam-leader", Class::Jam, Kind::Links(Trouble::Jam, Whose::Leader),
        "Holds packets to and from the leader, then delivers them in a burst."),
    entry("corrupt-node", Class::Corrupt, Kind::Links(Trouble::Corrupt, Whose::Node),
        "Flips bits in packets to and from a random node, undetected by network checksums."),
    entry("corrupt-all", Class::Corrupt, Kind::Links(Trouble::Corrupt, Whose::All),
        "Flips bits in a few packets on every link, undetected by network checksums."),
    entry("narrow-node", Class::Narrow, Kind::Links(Trouble::Narrow, Whose::Node),
        "Limits the bandwidth of all links of a random node."),
    entry("narrow-leader", Class::Narrow, Kind::Links(Trouble::Narrow, Whose::Leader),
        "Limits the bandwidth of all links of the leader."),
    from(3, entry("election-storm", Class::Script, Kind::Storm,
        "Kills leaders and immediately restarts the nodes that voted for the successor: exposes \
         votes that are not persisted.")),
    from(3, entry("deposed-leaders", Class::Script, Kind::Deposed,
        "Isolates successive leaders before they replicate, then reconnects the earlier ones: \
         exposes entries of old terms committed by counting replicas (Raft paper, figure 8).")),
    entry("clock-rate-one", Class::Clock, Kind::ClockRate(Whose::Node),
        "Clock drift: a random node's clock runs up to 20% fast or slow. Leases must tolerate \
         this."),
    entry("clock-rate-all", Class::Clock, Kind::ClockRate(Whose::All),
        "Clock drift: every clock runs at a different rate, up to 20% fast or slow."),
    entry("clock-offset", Class::Clock, Kind::ClockOffset,
        "Clock skew: a random node's clock jumps 50 ms to 5 s ahead, and back when the fault ends. \
         Breaks leases."),
    entry("clock-strobe", Class::Clock, Kind::ClockStrobe,
        "A random node's clock repeatedly jumps forward and back. Breaks leases."),
    entry("clock-step", Class::Clock, Kind::ClockStep(Whose::Node),
        "Steps a random node's wall clock 50 ms to 5 s forward or back until the fault ends; its \
         monotonic clock is unaffected. Exposes code that measures durations with the wall clock."),
    entry("clock-step-all", Class::Clock, Kind::ClockStep(Whose::All),
        "Steps every wall clock forward or back by a different amount until the fault ends."),
    entry("disk-slow", Class::Disk, Kind::DiskSlow(Whose::Node),
        "Adds 5 to 50 ms to every sync on a random node's disk."),
    entry("disk-slow-all", Class::Disk, Kind::DiskSlow(Whose::All),
        "Adds 5 to 50 ms to every sync on every disk."),
    entry("disk-errors", Class::Disk, Kind::DiskErrors,
        "Writes on a random node fail intermittently, and the node exits."),
    entry("disk-full", Class::Disk, Kind::DiskFull,
        "A random node's disk is full, and the node exits."),
    from(3, entry("disk-corrupt", Class::Disk, Kind::DiskCorrupt,
        "Kills the largest minority; on restart, some of its records are unreadable until the \
         fault ends.")),
    only_by_name(from(3, entry("disk-lies", Class::Disk, Kind::DiskLies,
        "The largest minority's disks acknowledge syncs without persisting, then those nodes \
         crash. Opt-in: it loses acknowledged data."))),
    entry("sluggish-node", Class::Pace, Kind::Sluggish(Whose::Node),
        "A random node takes 2 to 20 ms for every step."),
    entry("sluggish-leader", Class::Pace, Kind::Sluggish(Whose::Leader),
        "The leader takes 2 to 20 ms for every step."),
    from(3, entry("members", Class::Members, Kind::Members(MemberPlay::Calm),
        "Removes one or two nodes in sequence, then adds them back.")),
    from(3, entry("members-churn", Class::Members, Kind::Members(MemberPlay::Churn),
        "Requests several membership changes at once: exposes overlapping changes.")),
    from(3, entry("members-minority", Class::Members, Kind::Members(MemberPlay::Minority),
        "Isolates the leader and requests removal of the nodes it cannot reach: exposes a change \
         that does not wait for the previous one (Raft thesis, chapter 4; raft-dev, July 2015).")),
    entry("answers-node", Class::Answers, Kind::Answers(Whose::Node),
        "A random node receives client requests, but its responses are dropped, possibly after a \
         few more packets."),
    entry("answers-leader", Class::Answers, Kind::Answers(Whose::Leader),
        "The leader receives client requests, but its responses are dropped, possibly after a few \
         more packets."),
    entry("answers-all", Class::Answers, Kind::Answers(Whose::All),
        "Every node receives client requests, but all responses are dropped, possibly after a few \
         more packets."),
    from(2, entry("countdown-node", Class::Countdown, Kind::Links(Trouble::Countdown, Whose::Node),
        "Each link of a random node delivers a few more packets, then drops the rest.")),
    from(2, entry("countdown-leader", Class::Countdown, Kind::Links(Trouble::Countdown, Whose::Leader),
        "Each link of the leader delivers a few more packets, then drops the rest.")),
    from(3, entry("rejoin", Class::Rejoin, Kind::Rejoin,
        "Restarts a follower and kills the leader while the follower rejoins.")),
    entry("power-one", Class::Power, Kind::Power(Who::One),
        "Power failure on a random node: unsynced writes are lost or torn."),
    entry("power-leader", Class::Power, Kind::Power(Who::Leader),
        "Power failure on the leader: unsynced writes are lost or torn."),
    entry("power-all", Class::Power, Kind::Power(Who::All),
        "Power failure on all nodes at once: exposes writes acknowledged before they were synced."),
    only_by_name(from(3, entry("wipe", Class::Wipe, Kind::Wipe,
        "Nodes, always from the same minority, restart with empty disks and the same identity. \
         Opt-in: few systems tolerate this."))),
];

/// A name that stands for several faults.
#[derive(Clone, Copy, Debug)]
pub struct Group {
    /// Its name.
    pub name: &'static str,
    /// What it stands for.
    pub about: &'static str,
}

/// Every group.
#[rustfmt::skip]
pub const GROUPS: &[Group] = &[
    Group { name: "mixed", about: "The default: a five-node cluster makes progress most of the \
         time." },
    Group { name: "all", about: "All available faults, including majority faults and scripts, \
         except power failures, shutdowns and opt-in faults." },
    Group { name: "links", about: "slow, lossy, hold-packets, corrupt and low-bandwidth." },
    Group { name: "partition", about: "All partitions between nodes." },
    Group { name: "clients", about: "Partitions between the clients and nodes." },
    Group { name: "kill", about: "All kills." },
    Group { name: "pause", about: "All pauses." },
    Group { name: "slow", about: "All latency faults." },
    Group { name: "lossy", about: "All packet loss faults." },
    Group { name: "jam", about: "All faults that hold packets." },
    Group { name: "corrupt", about: "All bit flips." },
    Group { name: "narrow", about: "All bandwidth limits." },
    Group { name: "script", about: "election-storm and deposed-leaders." },
    Group { name: "clock", about: "All clock skew and drift faults." },
    Group { name: "power", about: "All power failures." },
    Group { name: "disk", about: "All survivable disk faults." },
    Group { name: "pace", about: "All node slowdowns." },
    Group { name: "answers", about: "All faults that drop responses to clients." },
    Group { name: "countdown", about: "All partitions that begin after a few more packets." },
    Group { name: "membership", about: "All membership changes." },
];

/// The fault of this name.
pub fn fault(name: &str) -> Option<&'static Entry> {
    FAULTS.iter().find(|entry| entry.name == name)
}

/// The faults that a group stands for.
pub fn members(group: &str) -> Vec<&'static Entry> {
    FAULTS.iter().filter(|entry| is_member(entry, group)).collect()
}

/// Whether a group stands for this fault.
pub(crate) fn is_member(entry: &Entry, group: &str) -> bool {
    let links = [Class::Slow, Class::Lossy, Class::Jam, Class::Corrupt, Class::Narrow];
    !entry.only_by_name
        && match group {
            "all" => entry.class != Class::Power,
            "mixed" => entry.mixed,
            "links" => links.contains(&entry.class),
            class => entry.class.name() == class,
        }
}

/// Every name that may be asked for, for a nearest match.
pub fn names() -> impl Iterator<Item = &'static str> {
    FAULTS.iter().map(|entry| entry.name).chain(GROUPS.iter().map(|group| group.name))
}
