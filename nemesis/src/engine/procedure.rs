//! A fault that is a user's list of steps. Once begun, it takes them all, even during the final
//! heal, because a half-finished procedure may leave a node that cannot work.

use super::scenarios::Progress;
use crate::cluster::{ActiveFault, Cluster, Effect, Skip, Step, Turn, UNTIL_HEALED_MS, action_on};
use crate::scenario::StepKind;
use serde_json::Value;
use targets_core::environment::FaultKind;
use targets_core::links::NodeId;

pub(super) struct Procedure {
    node: NodeId,
    progress: Progress,
    /// The least time from the start of one step to that of the next, and when that is due.
    interval_ms: u64,
    due_ms: u64,
}

impl Procedure {
    pub(super) fn new(node: NodeId) -> Box<Self> {
        Box::new(Self { node, progress: Progress::default(), interval_ms: 0, due_ms: 0 })
    }

    /// Says whether all steps are done.
    fn take_steps(&mut self, cluster: &mut Cluster, id: u32) -> Result<bool, String> {
        let is_queued = cluster.active.iter().any(|it| it.id < id && it.has(&Effect::Procedure));
        while let Some(step) = self.progress.step().cloned() {
            if is_queued || cluster.now_ms < self.due_ms.min(cluster[id].stop_ms) {
                self.progress.begin_again(cluster.now_ms);
                return Ok(false);
            }
            // After a failure on one node, the step must not go on to the next.
            let result = match cluster[id].failed_part {
                None => self.progress.take_step(cluster, &step.kind),
                Some(_) => Ok(false),
            };
            let result = cluster[id].failed_part.take().map_or(result, Err);
            if !result.map_err(|why| format!("it was interrupted at `{}`: {why}", step.text))? {
                return Ok(false);
            }
            self.progress.finish_step(cluster.now_ms);
            self.due_ms += self.interval_ms;
        }
        Ok(true)
    }
}

impl ActiveFault for Procedure {
    fn apply(&mut self, cluster: &mut Cluster, id: u32, seen: Value) -> Result<(), Skip> {
        let (name, mut action) =
            (cluster[id].name.clone(), action_on(FaultKind::Other, &[self.node]));
        action.is_gradual = true;
        cluster[id].pace_itself(Turn::Command, Effect::Procedure);
        cluster.announce_step(id, &format!("{name} on {}", self.node), &action, seen);
        let steps =
            cluster.whole_roster.procedure(&name, self.node).map_err(Skip::without_reason)?;
        if cluster[id].stop_ms != UNTIL_HEALED_MS {
            // The next steps of the scenario then fall between these.
            self.interval_ms = (cluster[id].stop_ms - cluster.now_ms) / steps.steps.len() as u64;
            cluster[id].awaited_until_ms = 0;
        }
        (self.progress, self.due_ms) = (Progress::new(steps, cluster.now_ms), cluster.now_ms);
        self.progress.procedure = Some(id);
        Ok(())
    }

    fn observe(&mut self, cluster: &mut Cluster, id: u32) -> Result<(), Skip> {
        if cluster[id].outcome.is_none() {
            match self.take_steps(cluster, id) {
                Ok(false) => return Ok(()),
                end => {
                    cluster.report_result(id, end.map(|_| "all its steps have succeeded".into()));
                }
            }
        }
        if self.progress.take_step(cluster, &StepKind::Heal) == Ok(true) {
            cluster.finish(id, Step::Healed, "its faults have ended".to_owned(), Value::Null);
        }
        Ok(())
    }
}
