//! Carries out the actions of a [script](crate::script).

use super::members::Changes;
use crate::cluster::{
    ActiveFault, Answer, Cluster, Effect, NodeState, Observation, RETRY_MS, Remains, Skip, Stage,
    Taken, Turn,
};
use crate::fault::Fault;
use crate::script::{Action, Script, View, deposed, members, rejoin, storm};
use serde_json::Value;
use targets_core::environment::Reason;
use targets_core::links::NodeId;

pub(super) struct Scripted {
    script: Script,
    changes: Changes,
    has_set_links: bool,
    /// When a node that did not start is tried again.
    retry_ms: u64,
}

impl ActiveFault for Scripted {
    fn apply(&mut self, cluster: &mut Cluster, id: u32, _: Value) -> Result<(), Skip> {
        cluster[id].turn = Some(Turn::Script);
        self.update_entry(cluster, id);
        Ok(())
    }

    fn observe(&mut self, cluster: &mut Cluster, id: u32) -> Result<(), Skip> {
        let is_in_window = cluster.now_ms < cluster[id].stop_ms || self.asks_nobody();
        if cluster[id].stage != Stage::Holding || !is_in_window {
            return Ok(());
        }
        let actions = self.script.step(&View {
            now_ms: cluster.now_ms,
            leader: cluster.running_leader(),
            elected: &cluster.leaders.elected,
            answers: &std::mem::take(&mut self.changes.answers),
            up: &Vec::from_iter(cluster.all_nodes().map(|it| cluster.state(it) == NodeState::Up)),
        });
        if !actions.is_empty() {
            self.perform(cluster, id, actions)?;
        }
        // A script starts what it kills at once, so a node of its own that is dead did not come up.
        if cluster.now_ms >= self.retry_ms {
            let mut dead = cluster.owned_by(id);
            dead.retain(|node| cluster.state(*node).is_dead());
            // Tried again later, and at the end of the script with a report.
            let _ = self.start(cluster, &dead);
        }
        Ok(())
    }

    fn undo(&mut self, cluster: &mut Cluster, id: u32) -> Result<Option<Observation>, Skip> {
        if self.script.summary().is_none() && cluster.owned_by(id).is_empty() {
            return Err(Skip::new(Reason::NoLeader, "no leader with enough followers"));
        }
        Ok(None)
    }

    fn observe_undo(&mut self, cluster: &mut Cluster, id: u32) -> Remains {
        let reason = self.changes.add_again(cluster, id);
        let left = self.changes.away.iter().map(|node| format!("{node} is not known to vote"));
        Remains { left: left.collect(), reason }
    }

    fn conclude(&mut self, cluster: &mut Cluster, id: u32) -> Option<String> {
        self.changes.report_late(cluster, id);
        self.script.summary()
    }

    fn hear_answer(&mut self, cluster: &mut Cluster, id: u32, answer: &Answer) -> bool {
        let was_awaited = self.changes.answered(cluster, id, answer);
        self.update_entry(cluster, id);
        was_awaited
    }

    fn wake_ms(&self, cluster: &Cluster, id: u32) -> Option<u64> {
        if cluster[id].stage == Stage::Undoing {
            return self.changes.wake_ms();
        }
        // A time that has passed means that the script waits for something to change.
        let script_ms = Some(self.script.wake_ms()).filter(|ms| *ms > cluster.now_ms);
        let retry_ms = cluster.has_dead(id).then_some(self.retry_ms.max(cluster.now_ms + 1));
        script_ms.into_iter().chain(retry_ms).min()
    }
}

impl Scripted {
    pub(super) fn of(fault: &Fault) -> Option<Self> {
        let script = match *fault {
            Fault::Rejoin { seed } => Script::Rejoin(rejoin::Rejoin::new(seed)),
            Fault::ElectionStorm { seed } => Script::Storm(storm::Storm::new(seed)),
            Fault::DeposedLeaders { seed } => Script::Deposed(deposed::Deposed::new(seed)),
            Fault::Members { play, seed } => Script::Members(members::Members::new(play, seed)),
            _ => return None,
        };
        Some(Self { script, changes: Changes::default(), has_set_links: false, retry_ms: 0 })
    }

    /// Whether it is to change members and has not found anybody yet whom it could ask.
    fn asks_nobody(&self) -> bool {
        matches!(self.script, Script::Members(_)) && self.changes.is_idle()
    }

    fn update_entry(&self, cluster: &mut Cluster, id: u32) {
        cluster[id].needs_overtime = self.asks_nobody() || self.changes.awaits_first_answer();
        cluster[id].effects =
            Vec::from_iter(self.changes.away.first().map(|_| Effect::FewerVoters));
    }

    fn perform(
        &mut self,
        cluster: &mut Cluster,
        id: u32,
        actions: Vec<Action>,
    ) -> Result<(), Skip> {
        let mut failures = Vec::new();
        let (mut layered, mut killed) = (false, None);
        let mut victims: Vec<NodeId> = actions.iter().filter_map(Action::victim).collect();
        let mut dead: Vec<NodeId> = Vec::new();
        for action in actions {
            cluster.outbox.is_stirred = true;
            match action {
                Action::Links(layer) => {
                    layered |= layer.is_some();
                    self.has_set_links = true;
                    failures.extend(cluster.set_layer(id, layer).err().map(|it| it.to_string()));
                }
                Action::Kill(node) => {
                    cluster.announce_kills(&std::mem::take(&mut victims), |it, nodes| {
                        it.about_to_kill(nodes);
                    });
                    match cluster.take_by_kill(id, node) {
                        Taken::Unconfirmed(reason, _) => failures.push(reason),
                        Taken::Confirmed(seen) => killed = Some((node, seen)),
                        Taken::Skipped(_) => {}
                    }
                }
                Action::Ask(via, change) => {
                    failures.extend(self.changes.ask(cluster, id, via, change).err());
                }
                Action::Start(node) => {
                    if cluster.state(node) == (NodeState::Dead { by: Some(id) }) {
                        dead.push(node);
                    }
                }
            }
        }
        failures.extend(self.start(cluster, &dead));
        self.update_entry(cluster, id);
        if cluster[id].outcome.is_some() {
            return Ok(());
        }
        if !failures.is_empty() {
            cluster.report_effect(id, false, failures.join(", "), Value::Null);
        } else if layered {
            // A script is in effect when its first change of the links is seen to be.
            cluster.look_for_effect(id, String::new());
        } else if let Some((node, seen)) = killed.filter(|_| !self.has_set_links) {
            // One that leaves the links alone is in effect when it has killed somebody.
            cluster.report_taken(id, vec![(node, Taken::Confirmed(seen))], "")?;
        }
        Ok(())
    }

    fn start(&mut self, cluster: &mut Cluster, dead: &[NodeId]) -> Vec<String> {
        if dead.is_empty() {
            return Vec::new();
        }
        self.retry_ms = cluster.now_ms + RETRY_MS;
        cluster.start(dead)
    }
}
