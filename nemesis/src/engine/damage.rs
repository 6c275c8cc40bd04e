//! Bit flips and truncation: a kill, during which one of the node's files is damaged.
//!
//! A node is right to exit when it finds the damage. Its file is then restored, unless it has
//! changed it. If it keeps exiting it stays down: an older copy of its data could lack votes and
//! writes that it has acknowledged since, and so make a correct system fail.

use super::at_event::step_evidence;
use super::nodes::{NodeState, Taken};
use super::{Engine, Stage, Step};
use crate::fault::{Fault, Victims};
use crate::plan::PlannedFault;
use serde_json::{Value, json};
use targets::environment::{Environment, Reason};
use targets::events::{FileDamage, mask_path};
use targets::links::NodeId;

/// After so many exits, a damaged node is not started again.
const EXITS_MAX: u8 = 3;

pub(super) fn refusal(node: NodeId) -> String {
    format!("{node} refuses to run with its damaged files")
}

impl<E: Environment> Engine<E> {
    pub(super) fn is_beyond_repair(&self, node: NodeId) -> bool {
        self.exits_after_damage[usize::from(node.0)] >= Some(EXITS_MAX)
    }

    pub(super) fn repair_after_exit(&mut self, node: NodeId) {
        let has_other_cause = self.deadly_disk(node).is_some();
        if let Some(exits) = &mut self.exits_after_damage[usize::from(node.0)] {
            *exits = exits.saturating_add(u8::from(!has_other_cause));
            self.environment.restore_file(node);
        }
    }

    /// A node may find the damage only after it has begun to serve, which ended its fault.
    pub(super) fn restart_damaged(&mut self) {
        for node in self.all_nodes() {
            if matches!(self.exits_after_damage[usize::from(node.0)], Some(1..EXITS_MAX))
                && self.state(node) == (NodeState::Dead { by: None })
                && self.healing.is_none()
            {
                // The heal reports a node that cannot be started.
                let _ = self.start(&[node]);
            }
        }
    }

    /// `pattern` says which files may be damaged.
    pub(super) fn begin_damage(
        &mut self,
        (id, stop_ms): (u32, u64),
        name: &str,
        node: NodeId,
        (damage, pattern): (FileDamage, &str),
        seen: Value,
    ) {
        let does = Fault::Kill { on: Victims::Nodes(vec![node]) };
        let planned =
            PlannedFault { id, start_ms: self.now_ms, stop_ms, fault: name.to_owned(), does };
        if self.is_beyond_repair(node) {
            let text = format!("{name} {node}");
            self.report_step(&planned, Step::Asked, text.clone(), step_evidence(&text, seen));
            let seen = json!({ "left_out": true, "reason": Reason::DamagedNodeDown });
            return self.report_step(&planned, Step::Skipped, refusal(node), seen);
        }
        let seed = self.stream.draw();
        let damaged = match self.take_by_kill(id, node) {
            Taken::Confirmed(_) => self
                .environment
                .damage_file(node, damage, pattern, seed)
                .map_err(|it| it.to_string()),
            Taken::Unconfirmed(why, _) | Taken::Skipped(why) => Err(why),
        };
        let file = damaged.as_ref().map(|(path, _)| format!(" in {}", mask_path(path)));
        let text = format!("{name} {node}{}", file.unwrap_or_default());
        let mut seen = step_evidence(&text, seen);
        // As after a wipe, the node has lost data and may refuse to start.
        seen["does"] = json!(Fault::Wipe { on: vec![node] });
        self.report_step(&planned, Step::Asked, text, seen);
        self.activate(planned, Stage::Holding);
        match damaged {
            Ok((path, offset)) => {
                self.exits_after_damage[usize::from(node.0)] = Some(0);
                let text = format!("{path} of {node} is damaged at byte {offset}");
                self.report_effect(id, true, text, json!({ "path": path, "offset": offset }));
            }
            Err(why) => self.report_effect(id, false, why, Value::Null),
        }
    }
}
