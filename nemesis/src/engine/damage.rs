//! Bit flips and truncation: a kill, during which one of the node's files is damaged.

use super::at_event::step_evidence;
use super::nodes::Taken;
use super::{Engine, Stage, Step};
use crate::fault::{Fault, Victims};
use crate::plan::PlannedFault;
use serde_json::{Value, json};
use targets::environment::Environment;
use targets::events::{FileDamage, mask_path};
use targets::links::NodeId;

impl<E: Environment> Engine<E> {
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
        match (damaged, self.index_of(id)) {
            (Ok((path, offset)), Some(index)) => {
                self.active[index].damaged = Some(node);
                let text = format!("{path} of {node} is damaged at byte {offset}");
                self.report_effect(id, true, text, json!({ "path": path, "offset": offset }));
            }
            (damaged, _) => {
                self.report_effect(id, false, damaged.err().unwrap_or_default(), Value::Null);
            }
        }
    }
}
