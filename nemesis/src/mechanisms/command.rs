//! Faults that are a user's commands. They run beside the engine, which polls for their ends.
//!
//! ```text
//!   asked --run--> installed, or indeterminate if it fails --undo--> healed, or heal-failed
//! ```

use crate::cluster::{
    ActiveFault, Cluster, Effect, NodeState, Skip, Stage, Step, Turn, action_on, step_evidence,
};
use crate::ledger::{Undo, UndoCommand};
use serde_json::Value;
use std::sync::mpsc::{Receiver, TryRecvError};
use targets_core::environment::FaultKind;
use targets_core::links::NodeId;

/// How often an undo is tried, and the pause in between.
const UNDO_TRIES: u32 = 3;
const RETRY_MS: u64 = 1000;

/// How long the next step waits for a command that is repeated. It may be the step that restores
/// the quorum.
pub(crate) const STEP_WAITS_MS: u64 = 10_000;

pub(crate) type CommandResult = Receiver<Result<String, String>>;

pub(crate) struct Command {
    node: NodeId,
    /// The command, or after that its undo.
    running: Option<CommandResult>,
    undo_tries: u32,
    retry_ms: u64,
}

impl Command {
    pub(crate) fn new(node: NodeId) -> Box<Self> {
        Box::new(Self { node, running: None, undo_tries: 0, retry_ms: 0 })
    }

    fn retry_if_due(&mut self, cluster: &Cluster, id: u32) {
        let runner = cluster.runner.as_ref().filter(|_| cluster.now_ms >= self.retry_ms);
        self.running = runner.map(|it| it.start(&cluster[id].name, self.node, false));
    }

    fn conclude_run(&mut self, cluster: &mut Cluster, id: u32, mut result: Result<String, String>) {
        let (node, now_ms) = (self.node, cluster.now_ms);
        if result.is_err()
            && cluster.roster.retried_commands.contains(&cluster[id].name)
            && self.retry_ms < cluster.give_up_ms(cluster[id].start_ms)
        {
            self.retry_ms = now_ms + RETRY_MS;
            if !cluster[id].is_retrying() {
                cluster[id].effects.push(Effect::Retrying { since_ms: now_ms });
                cluster[id].awaited_until_ms = now_ms + STEP_WAITS_MS;
            }
            return;
        }
        // Otherwise, a later power failure would blame the system for what the command has left.
        if cluster[id].has(&Effect::OfflineCommand(node))
            && let Err(error) = cluster.environment.release_files(node)
        {
            result = Err(error.to_string());
        }
        cluster[id].effects = vec![Effect::Command];
        cluster.report_result(id, result.map(|it| format!("it succeeded on {node}: {it}")));
    }

    fn undo_if_due(&mut self, cluster: &mut Cluster, id: u32) {
        let name = &cluster[id].name;
        let Some(runner) = cluster.runner.as_ref().filter(|it| it.has_undo(name)) else {
            return cluster.finish(id, Step::Healed, "it has no undo".to_owned(), Value::Null);
        };
        // Another fault may have the node, which has to run for this.
        let patience_ms = cluster.options.serving_deadline.as_millis() as u64;
        let is_away = cluster.state(self.node) != NodeState::Up;
        let due_ms = cluster[id].stop_ms + if is_away { patience_ms } else { 0 };
        if cluster.now_ms >= due_ms.max(self.retry_ms) {
            self.running = Some(runner.start(name, self.node, true));
            self.undo_tries += 1;
        }
    }
}

impl Cluster<'_> {
    /// Whether nothing is about to start a stopped node.
    fn is_kept_stopped(&self, node: NodeId) -> bool {
        let NodeState::Dead { by: Some(id) } = self.state(node) else {
            return self.is_outside(node);
        };
        self.find(id).is_some_and(|it| it.stage == Stage::Holding)
    }
}

impl ActiveFault for Command {
    fn apply(&mut self, cluster: &mut Cluster, id: u32, seen: Value) -> Result<(), Skip> {
        let (name, node) = (cluster[id].name.clone(), self.node);
        let (text, mut action) =
            (format!("{name} on {node}"), action_on(FaultKind::Other, &[node]));
        action.is_gradual = true;
        cluster[id].pace_itself(Turn::Command, Effect::Command);
        cluster.announce(id, &text, &action, step_evidence(&text, seen));
        if cluster.roster.offline_commands.contains(&name) {
            if !cluster.is_kept_stopped(node) {
                return Err(Skip::without_reason(format!("{node} is not stopped")));
            }
            let released = cluster.environment.release_files(node);
            released.map_err(|error| Skip::without_reason(error.to_string()))?;
            cluster[id].effects.push(Effect::OfflineCommand(node));
        }
        let Some(runner) = &cluster.runner else {
            return Err(Skip::without_reason("commands cannot run here"));
        };
        let lasting = runner
            .lasting_undo(&name, node)
            .map(|(container, words)| UndoCommand::InContainer { container, words });
        let vanishes = Undo::Vanishes { with: "its node".to_owned() };
        let entry = cluster.ledger.before_command(id, &text, vanishes, lasting)?;
        self.running = Some(runner.start(&name, node, false));
        cluster[id].entries.push(entry);
        Ok(())
    }

    fn observe(&mut self, cluster: &mut Cluster, id: u32) -> Result<(), Skip> {
        let Some(running) = &self.running else {
            match cluster[id].outcome {
                Some(_) => self.undo_if_due(cluster, id),
                None => self.retry_if_due(cluster, id),
            }
            return Ok(());
        };
        let (Some(result), node) = (poll(running), self.node) else { return Ok(()) };
        self.running = None;
        match (self.undo_tries, result) {
            (0, result) => self.conclude_run(cluster, id, result),
            (_, Ok(_)) => {
                let text = format!("its undo succeeded on {node}");
                cluster.finish(id, Step::Healed, text, Value::Null);
            }
            (UNDO_TRIES, Err(why)) => cluster.finish(id, Step::HealFailed, why, Value::Null),
            (_, Err(_)) => self.retry_ms = cluster.now_ms + RETRY_MS,
        }
        Ok(())
    }
}

pub(crate) fn poll(result: &CommandResult) -> Option<Result<String, String>> {
    match result.try_recv() {
        Ok(result) => Some(result),
        Err(TryRecvError::Empty) => None,
        Err(TryRecvError::Disconnected) => Some(Err("its thread has died".to_owned())),
    }
}
