//! The faults of the released catalogue as entries of the registry, and their newer names.

use super::{DefaultTarget, FaultType, Hunted, Mechanism};
use crate::catalogue::{Class, Entry, Kind, Who};
use crate::fault::MemberPlay;

/// Other accepted names of groups.
pub(super) const ALIASES: &[(&str, &str)] =
    &[("sluggish", "pace"), ("isolate", "partition"), ("cut", "partition"), ("power-off", "power")];

pub(super) fn fault_type(entry: &'static Entry) -> FaultType {
    let class = entry.class;
    FaultType {
        class: class.name(),
        observed_by: class.observed(),
        undone_by: class.undo(),
        needs: entry.needs,
        min_nodes: entry.min_nodes,
        includes: included_faults(entry.kind),
        // Few systems claim to survive a monotonic clock that jumps, or bits that flip behind the
        // checksum of TCP.
        hunted: match class {
            _ if entry.mixed => Hunted::Always,
            _ if entry.only_by_name || !entry.bounded_clocks() => Hunted::Never,
            Class::Corrupt => Hunted::Bundled,
            _ => Hunted::Disposable,
        },
        weight: match class {
            Class::Partition | Class::Kill | Class::Power | Class::Script => 5,
            Class::Pause => 3,
            _ => 1,
        },
        is_script: matches!(class, Class::Script | Class::Rejoin | Class::Members),
        may_need_repair: matches!(class, Class::Corrupt | Class::Disk | Class::Wipe)
            && !matches!(entry.kind, Kind::DiskSlow(_)),
        default_target: |roster| DefaultTarget::All(roster.victims()),
        ..FaultType::with_mechanism(entry.name, entry.about, Mechanism::Planned(entry))
    }
}

fn included_faults(kind: Kind) -> &'static [&'static str] {
    match kind {
        Kind::Storm => &["kill-one", "kill-leader", "kill-minority", "partition-halves"],
        Kind::Rejoin => &["kill-one", "kill-leader"],
        Kind::Deposed | Kind::Members(MemberPlay::Minority) => &["partition-leader"],
        Kind::Power(Who::Leader) => &["kill-leader"],
        Kind::Power(Who::All) => &["kill-all"],
        Kind::Power(_) | Kind::DiskErrors | Kind::DiskFull => &["kill-one"],
        Kind::DiskCorrupt | Kind::DiskLies | Kind::Wipe => &["kill-one", "kill-minority"],
        _ => &[],
    }
}
