//! Faults that damage a file of a node.

use super::{FaultType, Feature, Hunted, Mechanism};
use crate::fault::Need;
use targets::events::FileDamage;

const fn damage(name: &'static str, damage: FileDamage, about: &'static str) -> FaultType {
    FaultType {
        needs: &[Need::Process, Need::Disk],
        feature: Some(Feature::Files),
        // The damaged node has to be a minority.
        min_nodes: 3,
        includes: &["kill-one"],
        hunted: Hunted::Never,
        may_need_repair: true,
        observed_by: "the path and the offset of the damage",
        undone_by: "the node is restarted; if it refuses to start, the file is restored",
        ..FaultType::with_mechanism(name, about, Mechanism::Damage(damage))
    }
}

pub(super) const FLIP_BIT: FaultType = damage(
    "flip-bit",
    FileDamage::FlipBit,
    "Kills a node, always the same one, and flips a bit in one of its files. Opt-in.",
);

pub(super) const TRUNCATE: FaultType = damage(
    "truncate",
    FileDamage::Truncate,
    "Kills a node, always the same one, and truncates one of its files. Opt-in.",
);

pub(super) const LOST_WRITE: FaultType = damage(
    "lost-write",
    FileDamage::LostWrite,
    "Kills a node, always the same one, and reverts a recent write to one of its files. Opt-in.",
);

pub(super) const MISDIRECTED_WRITE: FaultType = damage(
    "misdirected-write",
    FileDamage::MisdirectedWrite,
    "Kills a node, always the same one, and copies a chunk of its files to another place. Opt-in.",
);
