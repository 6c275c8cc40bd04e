//! Faults that let a node shut down by itself. Once it is gone, the end of the fault starts it.

use super::{FaultType, Feature, Hunted, Mechanism, Request};
use crate::cluster::{
    ActiveFault, Cluster, Effect, NodeState, Origin, STOP_WITHIN_MS, Skip, Stage, Step, Turn,
    action_on, step_evidence,
};
use crate::fault::Need;
use crate::settings::Change;
use serde_json::Value;
use targets_core::environment::FaultFacts;
use targets_core::environment::FaultKind;
use targets_core::links::NodeId;

const fn shutdown(name: &'static str, feature: Feature, about: &'static str) -> FaultType {
    FaultType {
        needs: &[Need::Process],
        feature: Some(feature),
        observed_by: "the exit of the process",
        undone_by: "the node is started again and reports that it is ready",
        ..FaultType::with_mechanism(
            name,
            about,
            Mechanism::BuiltIn(|it| Box::new(Shutdown::new(&it))),
        )
    }
}

pub(crate) const STOP: FaultType = FaultType {
    hunted: Hunted::Never,
    ..shutdown("stop", Feature::GracefulStop, "Shuts a node down gracefully and restarts it later.")
};

pub const RESTART: FaultType = shutdown(
    "restart",
    Feature::GracefulStop,
    "Shuts a node down gracefully and restarts it at once.",
);

pub const UPGRADE: FaultType = shutdown(
    "upgrade",
    Feature::Upgrade,
    "Restarts the nodes one at a time with another version or setting.",
);

pub(super) const DELETE: FaultType = FaultType {
    needs: &[],
    hunted: Hunted::Never,
    undone_by: "its controller replaces the pod, which becomes ready",
    ..shutdown("delete", Feature::Deletion, "Deletes a pod and waits for its replacement.")
};

struct Shutdown {
    fault: &'static FaultType,
    node: NodeId,
    /// Of an upgrade: `NAME VALUE`, or nothing for the next version.
    argument: String,
    change: Option<Change>,
    /// Whether another fault keeps the node stopped, and will start it.
    is_offline: bool,
}

impl Cluster<'_> {
    /// Only then is an offline upgrade safe: a system need not support one after a crash.
    pub(crate) fn is_stopped_gracefully(&self, node: NodeId) -> bool {
        let NodeState::Dead { by: Some(id) } = self.state(node) else {
            return self.is_outside(node);
        };
        self.find(id).is_some_and(|it| it.name == STOP.name && it.outcome == Some(Step::Installed))
    }
}

impl ActiveFault for Shutdown {
    fn apply(&mut self, cluster: &mut Cluster, id: u32, seen: Value) -> Result<(), Skip> {
        let Self { fault, node, .. } = *self;
        let text = match self.argument.as_str() {
            "" => format!("{} {node}", fault.name),
            setting => format!("{} {node} with {setting}", RESTART.name),
        };
        let settings = &cluster.settings;
        let change =
            (*fault == UPGRADE).then(|| settings.check(settings.resolve(node, &self.argument)?));
        let mut action = action_on(FaultKind::Other, &[node]);
        (action.stops_nodes, action.is_gradual) = (true, true);
        action.setting = change.iter().flatten().next().map(|it| settings.describe(*it));
        cluster.announce(id, &text, &action, step_evidence(&text, seen));
        self.change = change.transpose().map_err(|it| Skip::without_reason(it.to_string()))?;
        if self.change.is_some() && cluster.is_stopped_gracefully(node) {
            self.is_offline = true;
            cluster[id].pace_itself(Turn::Shutdown, Effect::Command);
            return self.change_setting(cluster).map_err(Skip::without_reason);
        }
        if !cluster.has_room_to_stop(node) {
            return Err(Skip::without_reason("more nodes would be down than max-down allows"));
        }
        let asked = match cluster.state(node) {
            NodeState::Up if *fault == DELETE => cluster.environment.begin_delete(node),
            // A simulated node has nothing to do before it ends.
            NodeState::Up if !cluster.environment.is_in_real_time() => Ok(()),
            NodeState::Up => cluster.environment.begin_stop(node),
            _ => return Err(Skip::without_reason(format!("{node} does not run"))),
        };
        asked.map_err(|error| Skip::without_reason(error.to_string()))?;
        // Other faults leave such a node alone.
        cluster.set_state(node, NodeState::Starting { by: Some(id) });
        cluster[id].pace_itself(Turn::Shutdown, Effect::ShuttingDown(node));
        if fault.is_rolling() {
            cluster.end_fault(id);
        }
        Ok(())
    }

    fn observe(&mut self, cluster: &mut Cluster, id: u32) -> Result<(), Skip> {
        let node = self.node;
        if self.is_offline {
            cluster.report_result(id, Ok(format!("the next start of {node} has the new value")));
            cluster.finish(id, Step::Healed, "the change is not undone".to_owned(), Value::Null);
            return Ok(());
        }
        if let Some(text) = cluster.environment.take_delete_refusal(node) {
            let has_died = cluster.state(node).is_dead();
            let state = if has_died { NodeState::Dead { by: None } } else { NodeState::Up };
            cluster.set_state(node, state);
            let is_optional = cluster[id].origin == Origin::DrawnStep;
            let seen = FaultFacts { left_out: is_optional, ..FaultFacts::default() }.to_evidence();
            return Err(Skip { text, seen });
        }
        let Some(mut ended) = self.await_exit(cluster, id) else { return Ok(()) };
        cluster.gone(node, Some(id));
        if let Err(why) = self.change_setting(cluster) {
            ended = ended.and(Err(why));
        }
        (cluster[id].stage, cluster[id].turn) = (Stage::Holding, None);
        cluster[id].effects = vec![Effect::KeepsAway(vec![node])];
        cluster.report_result(id, ended.map(|how| format!("{node} has shut down: {how}")));
        Ok(())
    }
}

impl Shutdown {
    fn new(Request { fault, nodes, pattern, .. }: &Request<'_>) -> Self {
        let argument = (*pattern).to_owned();
        Self { fault, node: nodes[0], argument, change: None, is_offline: false }
    }

    fn change_setting(&self, cluster: &mut Cluster) -> Result<(), String> {
        let Some(change) = self.change else { return Ok(()) };
        // Another scenario may have changed other nodes while this one shut down.
        let change = cluster.settings.check(change).map_err(|error| error.to_string())?;
        cluster.change_setting(change).map_err(|error| error.to_string())
    }

    /// How the node has ended, or why that was not graceful; nothing while it may still run.
    fn await_exit(&self, cluster: &mut Cluster, id: u32) -> Option<Result<String, String>> {
        let (node, mut within_ms) = (self.node, STOP_WITHIN_MS);
        if let Some(death) = cluster.environment.has_stopped(node) {
            return Some(Ok(death.to_string()));
        }
        // The kubelet kills a pod itself, after a grace period of the pod's own.
        if *self.fault == DELETE && cluster.lost.is_none() {
            within_ms += cluster.options.serving_deadline.as_millis() as u64;
        }
        let is_simulated = !cluster.environment.is_in_real_time();
        let is_due = is_simulated || cluster.now_ms > cluster[id].start_ms + within_ms;
        is_due.then(|| match cluster.environment.kill(node) {
            Err(error) => Err(error.to_string()),
            Ok(_) if is_simulated => Ok("stopped".to_owned()),
            Ok(_) => Err(format!(
                "{node} was killed, because it did not shut down within {} s",
                within_ms / 1000
            )),
        })
    }
}
