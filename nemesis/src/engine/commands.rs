//! Faults that are a user's commands. They run beside the engine, which polls for their ends.
//!
//! ```text
//!   asked --run--> installed, or indeterminate if it fails --undo--> healed, or heal-failed
//! ```

use super::at_event::step_evidence;
use super::nodes::NodeState;
use super::{Engine, Happened, Step, action};
use crate::ledger::{EntryId, Undo, UndoCommand};
use serde_json::Value;
use std::sync::mpsc::{Receiver, TryRecvError};
use std::sync::{Mutex, PoisonError};
use targets::environment::Environment;
use targets::links::NodeId;

/// How often an undo is tried, and the pause in between.
const UNDO_TRIES: u32 = 3;
const RETRY_MS: u64 = 1000;

/// Runs the commands of a system's file.
pub trait CommandRunner: Send + Sync {
    /// Starts the command of a fault on a node, or its undo. The result is the end of its output,
    /// or why it failed.
    fn start(&self, fault: &str, node: NodeId, is_undo: bool) -> Receiver<Result<String, String>>;

    /// Whether the fault has an undo.
    fn has_undo(&self, fault: &str) -> bool;

    /// The container and the words of that undo, if the node outlives the run.
    fn lasting_undo(&self, fault: &str, node: NodeId) -> Option<(String, Vec<String>)>;

    /// Starts the commands of an invariant.
    fn query(
        &self,
        _query: targets::inspection::Query,
    ) -> Option<Receiver<Vec<targets::inspection::CommandResult>>> {
        None
    }
}

#[derive(Debug)]
pub(super) struct ActiveCommand {
    pub(super) id: u32,
    name: String,
    node: NodeId,
    /// When it is undone.
    pub(super) stop_ms: u64,
    state: State,
    tries: u32,
    retry_ms: u64,
    entry: EntryId,
}

/// The mutex keeps the released engine `Sync`.
pub(super) type CommandResult = Mutex<Receiver<Result<String, String>>>;

#[derive(Debug)]
enum State {
    Running(CommandResult),
    Holding,
    Undoing(CommandResult),
}

impl ActiveCommand {
    pub(super) fn is_running(&self) -> bool {
        matches!(self.state, State::Running(_))
    }
}

impl<E: Environment> Engine<E> {
    pub(super) fn begin_command(
        &mut self,
        (id, stop_ms): (u32, u64),
        name: &str,
        node: NodeId,
        seen: Value,
    ) {
        let text = format!("{name} on {node}");
        let mut seen = step_evidence(&text, seen);
        action::record(&action::of_command(node), &mut seen);
        self.report_command(id, name, Step::Asked, text.clone(), seen);
        let Some(runner) = &self.runner else {
            return self.report_command(
                id,
                name,
                Step::Skipped,
                "commands cannot run here".to_owned(),
                Value::Null,
            );
        };
        let lasting = runner
            .lasting_undo(name, node)
            .map(|(container, words)| UndoCommand { container, words });
        let vanishes = Undo::Vanishes { with: "its node".to_owned() };
        match self.ledger.before_command(id, &text, vanishes, lasting) {
            Ok(entry) => {
                let (name, state) =
                    (name.to_owned(), State::Running(runner.start(name, node, false).into()));
                self.commands.push(ActiveCommand {
                    id,
                    name,
                    node,
                    stop_ms,
                    state,
                    tries: 0,
                    retry_ms: 0,
                    entry,
                });
            }
            Err(error) => self.report_command(
                id,
                name,
                Step::Skipped,
                format!("not tried: {error}"),
                Value::Null,
            ),
        }
    }

    pub(super) fn progress_commands(&mut self) {
        let mut commands = std::mem::take(&mut self.commands);
        commands.retain_mut(|command| self.progress_command(command));
        self.commands = commands;
    }

    /// Says whether there is more to do for it.
    fn progress_command(&mut self, command: &mut ActiveCommand) -> bool {
        let ActiveCommand { id, node, .. } = *command;
        let name = command.name.clone();
        let Some(runner) = &self.runner else { return false };
        let (step, text) = match &command.state {
            State::Running(result) => {
                let Some(result) = poll(result) else { return true };
                command.state = State::Holding;
                match result {
                    Ok(output) => (Step::Installed, format!("it succeeded on {node}: {output}")),
                    Err(why) => (Step::Indeterminate, why),
                }
            }
            State::Holding if !runner.has_undo(&name) => {
                (Step::Healed, "it has no undo".to_owned())
            }
            State::Holding => {
                // Another fault may have the node, which has to run for this.
                let patience_ms = self.options.serving_deadline.as_millis() as u64;
                let is_away = self.state(node) != NodeState::Up;
                let due_ms = command.stop_ms + if is_away { patience_ms } else { 0 };
                if self.now_ms >= due_ms.max(command.retry_ms) {
                    command.state = State::Undoing(runner.start(&name, node, true).into());
                    command.tries += 1;
                }
                return true;
            }
            State::Undoing(result) => match poll(result) {
                None => return true,
                Some(Ok(_)) => (Step::Healed, format!("its undo succeeded on {node}")),
                Some(Err(why)) if command.tries == UNDO_TRIES => (Step::HealFailed, why),
                Some(Err(_)) => {
                    (command.state, command.retry_ms) = (State::Holding, self.now_ms + RETRY_MS);
                    return true;
                }
            },
        };
        if step == Step::Healed {
            // Not written, it is only undone once more.
            let _ = self.ledger.undone(command.entry);
        }
        self.report_command(id, &name, step, text, Value::Null);
        !matches!(step, Step::Healed | Step::HealFailed)
    }

    pub(super) fn report_command(
        &mut self,
        id: u32,
        name: &str,
        step: Step,
        text: String,
        seen: Value,
    ) {
        self.stirred = true;
        self.report(Happened::Fault { id, name: name.to_owned(), step, text, seen });
    }
}

pub(super) fn poll(result: &CommandResult) -> Option<Result<String, String>> {
    match result.lock().unwrap_or_else(PoisonError::into_inner).try_recv() {
        Ok(result) => Some(result),
        Err(TryRecvError::Empty) => None,
        Err(TryRecvError::Disconnected) => Some(Err("its thread has died".to_owned())),
    }
}
