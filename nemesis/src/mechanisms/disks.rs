//! Faults of disks that also end the processes of their nodes.

use crate::cluster::{
    ActiveFault, Cluster, Effect, NodeState, Observation, Skip, Stage, Taken, Turn, action_on,
};
use crate::fault::{Crash, Fault};
use crate::machine::Machine;
use serde_json::{Value, json};
use targets_core::environment::{Disk, FaultKind};
use targets_core::links::NodeId;

/// Nodes with unreadable records are started again so often while that lasts.
const REVIVALS: u64 = 2;

/// How long a node with unreadable records is left dead.
const REVIVE_MS: u64 = 300;

/// Disks that fail after a crash of their nodes, or before one.
pub(super) struct CrashingDisks {
    machines: Vec<(NodeId, Machine)>,
    crash: Crash,
    text: String,
    /// When its nodes are started again although it holds, the latest first.
    revivals_ms: Vec<u64>,
}

impl CrashingDisks {
    pub(super) fn new(machines: Vec<(NodeId, Machine)>, crash: Crash, text: String) -> Self {
        Self { machines, crash, text, revivals_ms: Vec::new() }
    }
}

impl ActiveFault for CrashingDisks {
    fn apply(&mut self, cluster: &mut Cluster, id: u32, _: Value) -> Result<(), Skip> {
        if self.crash != Crash::First {
            return set_machines(cluster, id, &self.machines, &self.text);
        }
        if !cluster.install_machines(id, self.machines.clone(), &self.text)? {
            return Ok(());
        }
        self.revivals_ms = (1..=REVIVALS).rev().map(|it| cluster.now_ms + it * REVIVE_MS).collect();
        cluster[id].turn = Some(Turn::Revival);
        let taken = self.machines.iter().map(|(node, _)| (*node, cluster.take_by_kill(id, *node)));
        let (taken, words) = (Vec::from_iter(taken), format!("{}; set; ", self.text));
        if taken.iter().any(|(_, taken)| !matches!(taken, Taken::Skipped(_))) {
            return cluster.report_taken(id, taken, &words);
        }
        // Whoever is dead already finds its records unreadable all the same.
        cluster.report_result(id, Ok(format!("{words}all dead already")));
        Ok(())
    }

    /// Starts nodes again whose records are unreadable: they must refuse, and not make things up.
    fn observe(&mut self, cluster: &mut Cluster, id: u32) -> Result<(), Skip> {
        if self.revivals_ms.pop_if(|ms| *ms <= cluster.now_ms).is_some() {
            for node in cluster.owned_by(id) {
                if cluster.state(node).is_dead() {
                    // One that cannot be started now is started at the end.
                    let _ = cluster.start(&[node]);
                }
            }
        }
        Ok(())
    }

    fn undo(&mut self, cluster: &mut Cluster, id: u32) -> Result<Option<Observation>, Skip> {
        self.revivals_ms.clear();
        for (node, _) in self.machines.drain(..).filter(|_| self.crash == Crash::Last) {
            // Whoever is dead already has crashed.
            let _ = cluster.take_dead(id, node, |it, node| it.power_off(node, None));
        }
        Ok(None)
    }

    fn wake_ms(&self, _: &Cluster, _: u32) -> Option<u64> {
        self.revivals_ms.last().copied()
    }
}

/// Installs a fault that does nothing but set machines.
pub(super) fn set_machines(
    cluster: &mut Cluster,
    id: u32,
    machines: &[(NodeId, Machine)],
    text: &str,
) -> Result<(), Skip> {
    if cluster.install_machines(id, machines.to_vec(), text)? {
        let mut seen = json!({ "machines": machines });
        let mut text = format!("{text}; set");
        for (node, _) in machines.iter().filter(|(_, machine)| machine.step_us > 0) {
            if let Some(share) = cluster.environment.cpu_share(*node) {
                text += &format!("; {node} could run for {:.0} % of the time", share * 100.0);
                seen["cpu_share"][node.to_string()] = share.into();
            }
        }
        cluster.report_effect(id, true, text, seen);
    }
    Ok(())
}

/// An I/O error for a file operation. The step that holds the operation makes it fail.
pub(crate) struct FailedOperation {
    pub(crate) node: NodeId,
    /// The event, as the step names it.
    pub(crate) when: String,
}

impl ActiveFault for FailedOperation {
    fn apply(&mut self, cluster: &mut Cluster, id: u32, mut seen: Value) -> Result<(), Skip> {
        let (node, disk) = (self.node, Disk::default());
        // The released format of histories has no other way to say that the node may exit.
        seen["does"] = json!(Fault::Disks { on: vec![node], disk, crash: Crash::Never });
        let text = format!("I/O error on {node} {}", self.when);
        cluster.announce(id, &text, &action_on(FaultKind::Disk, &[node]), seen);
        cluster[id].effects = vec![Effect::FaultyDisk(node), Effect::FailedOperation(node)];
        Ok(())
    }

    /// Many servers refuse writes after an I/O error until they are restarted.
    fn undo(&mut self, cluster: &mut Cluster, id: u32) -> Result<Option<Observation>, Skip> {
        if cluster[id].stage == Stage::Holding {
            // One that is still starting may exit only when this fault is gone.
            if matches!(cluster.state(self.node), NodeState::Starting { .. }) {
                cluster.set_state(self.node, NodeState::Up);
            }
            let _ = cluster.take_by_kill(id, self.node);
        }
        Ok(None)
    }
}
