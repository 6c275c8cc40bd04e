//! Bit flips and truncation: a kill, during which one of the node's files is damaged.
//!
//! A node is right to exit when it finds the damage. Its file is then restored, unless it has
//! changed it. If it keeps exiting it stays down: an older copy of its data could lack votes and
//! writes that it has acknowledged since, and so make a correct system fail.

use super::{Create, FaultType, Feature, Hunted, Mechanism, Request};
use crate::cluster::{
    ActiveFault, Cluster, Effect, Skip, Taken, action_on, refusal, step_evidence,
};
use crate::fault::{Fault, Need};
use serde_json::{Value, json};
use targets_core::environment::{FaultKind, Reason};
use targets_core::events::{FileDamage, mask_path};
use targets_core::links::NodeId;

const fn damage(name: &'static str, create: Create, about: &'static str) -> FaultType {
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
        ..FaultType::with_mechanism(name, about, Mechanism::BuiltIn(create))
    }
}

pub(super) const FLIP_BIT: FaultType = damage(
    "flip-bit",
    |request| Damage::new(&request, FileDamage::FlipBit),
    "Kills a node, always the same one, and flips a bit in one of its files. Opt-in.",
);

pub(super) const TRUNCATE: FaultType = damage(
    "truncate",
    |request| Damage::new(&request, FileDamage::Truncate),
    "Kills a node, always the same one, and truncates one of its files. Opt-in.",
);

pub(super) const LOST_WRITE: FaultType = damage(
    "lost-write",
    |request| Damage::new(&request, FileDamage::LostWrite),
    "Kills a node, always the same one, and reverts a recent write to one of its files. Opt-in.",
);

pub(super) const MISDIRECTED_WRITE: FaultType = damage(
    "misdirected-write",
    |request| Damage::new(&request, FileDamage::MisdirectedWrite),
    "Kills a node, always the same one, and copies a chunk of its files to another place. Opt-in.",
);

struct Damage {
    node: NodeId,
    damage: FileDamage,
    pattern: String,
}

impl Damage {
    fn new(request: &Request<'_>, damage: FileDamage) -> Box<Self> {
        Box::new(Self { node: request.nodes[0], damage, pattern: request.pattern.to_owned() })
    }
}

impl ActiveFault for Damage {
    fn apply(&mut self, cluster: &mut Cluster, id: u32, seen: Value) -> Result<(), Skip> {
        let node = self.node;
        let mut text = format!("{} {node}", cluster[id].name);
        let mut action = action_on(FaultKind::Disk, &[node]);
        action.stops_nodes = true;
        if cluster.is_beyond_repair(node) {
            cluster.announce(id, &text, &action, step_evidence(&text, seen));
            return Err(Skip::left_out(Reason::DamagedNodeDown, refusal(node)));
        }
        let seed = cluster.stream.draw();
        let damaged = match cluster.take_by_kill(id, node) {
            Taken::Confirmed(_) => cluster
                .environment
                .damage_file(node, self.damage, &self.pattern, seed)
                .map_err(|it| it.to_string()),
            Taken::Unconfirmed(why, _) | Taken::Skipped(why) => Err(why),
        };
        text.extend(damaged.iter().map(|(path, _)| format!(" in {}", mask_path(path))));
        let mut seen = step_evidence(&text, seen);
        // The released format of histories has no other way to say that the node has lost data.
        seen["does"] = json!(Fault::Wipe { on: vec![node] });
        cluster.announce(id, &text, &action, seen);
        cluster[id].effects.push(Effect::KeepsAway(vec![node]));
        match damaged {
            Ok((path, offset)) => {
                cluster[node].exits_after_damage = Some(0);
                let text = format!("{path} of {node} is damaged at byte {offset}");
                cluster.report_effect(id, true, text, json!({ "path": path, "offset": offset }));
            }
            Err(why) => cluster.report_result(id, Err(why)),
        }
        Ok(())
    }
}
