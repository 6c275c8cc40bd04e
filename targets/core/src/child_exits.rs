//! How the processes ended that a node has started. Its own exit status does not show that.

use crate::links::NodeId;
use checkers_core::history::model::Exit;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;

/// So many crashes of a node's children are kept, and as many other exits.
const EXITS_MAX: usize = 4096;

/// The end of a descendant of a node's process.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChildExit {
    /// The file name of its executable.
    pub program: String,
    /// [`Exit::Unknown`] if the kernel has not kept its status.
    pub exit: Exit,
    /// By the clock that stamps the node's log.
    pub unix_us: i64,
    /// Its command, if that is one of the [`PermanentChildren`].
    #[serde(default)]
    pub permanent_command: Option<CommandHash>,
    /// Whether that command was never seen with a socket of its own.
    #[serde(default)]
    pub is_helper: bool,
}

impl ChildExit {
    /// When it ended, given the time of the run and the date at one later moment.
    pub fn time_in_run_ns(&self, now_ns: u64, now_unix_us: i64) -> u64 {
        let age_us = u64::try_from(now_unix_us.saturating_sub(self.unix_us)).unwrap_or(0);
        now_ns.saturating_sub(age_us.saturating_mul(1000))
    }
}

/// A hash of the command line with which a child has executed a program, or the port it serves.
pub type CommandHash = u64;

/// Tells a node's permanent children, such as a server under a loop in its start script, from
/// helpers, whose error codes are ordinary results. A command is permanent if it was running when
/// the node first became ready, and has never exited with code 0.
#[derive(Debug, Default)]
pub struct PermanentChildren {
    commands: BTreeSet<CommandHash>,
    has_served: bool,
}

impl PermanentChildren {
    /// A child is running this command.
    pub fn add_running(&mut self, command: CommandHash) {
        if !self.has_served {
            self.commands.insert(command);
        }
    }

    /// The node has become ready.
    pub fn node_serves(&mut self) {
        self.has_served = true;
    }

    /// Returns the command of the child that has ended, if it was a permanent one.
    pub fn add_exit(&mut self, command: Option<CommandHash>, exit: Exit) -> Option<CommandHash> {
        let command = command?;
        if !self.has_served || exit == Exit::Code(0) {
            self.commands.remove(&command);
        }
        self.commands.get(&command).copied()
    }
}

/// Decodes a status of wait(2). A code stays a code, since the children of a shell are seen too.
pub fn decode_wait_status(status: i32) -> Exit {
    let status = ExitStatus::from_raw(status);
    status.signal().map(Exit::Signal).or(status.code().map(Exit::Code)).unwrap_or(Exit::Unknown)
}

/// The first and the last exits of each node's children, except the successful ones.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ChildExits {
    by_node: BTreeMap<(NodeId, bool), VecDeque<ChildExit>>,
    /// The error exits of permanent children, which a run takes while it goes on.
    permanent_errors: VecDeque<(NodeId, ChildExit)>,
}

impl ChildExits {
    /// Crashes are kept apart, so that ordinary failures cannot crowd them out.
    pub fn add(&mut self, node: NodeId, child: ChildExit) {
        if child.exit == Exit::Code(0) {
            return;
        }
        // The signals of program errors are judged for every child.
        let is_error = child.exit != Exit::Unknown && !child.exit.is_program_error();
        if child.permanent_command.is_some() && is_error {
            if self.permanent_errors.len() == EXITS_MAX {
                self.permanent_errors.remove(EXITS_MAX / 2);
            }
            self.permanent_errors.push_back((node, child.clone()));
        }
        let exits = self.by_node.entry((node, child.exit.is_program_error())).or_default();
        if exits.len() == EXITS_MAX {
            exits.remove(EXITS_MAX / 2);
        }
        exits.push_back(child);
    }

    /// The error exits of permanent children since the last call.
    pub fn take_permanent_errors(&mut self) -> Vec<(NodeId, ChildExit)> {
        std::mem::take(&mut self.permanent_errors).into()
    }

    /// Each exit with its node.
    pub fn iter(&self) -> impl Iterator<Item = (NodeId, &ChildExit)> {
        self.by_node.iter().flat_map(|((node, _), exits)| exits.iter().map(|exit| (*node, exit)))
    }
}

#[cfg(test)]
mod tests {
    use super::{Exit, PermanentChildren};

    #[test]
    fn only_a_command_that_ran_from_the_start_and_never_succeeded_is_permanent() {
        let [server, setup, poller, later] = [1, 2, 3, 4];
        let mut children = PermanentChildren::default();
        [server, setup, poller].into_iter().for_each(|it| children.add_running(it));
        assert_eq!(children.add_exit(Some(setup), Exit::Code(1)), None);
        children.node_serves();
        children.add_running(later);
        assert_eq!(children.add_exit(Some(poller), Exit::Code(0)), None);
        let failures = [Some(server), Some(setup), Some(poller), Some(later), None];
        let permanent = failures.map(|command| children.add_exit(command, Exit::Code(1)));
        assert_eq!(permanent, [Some(server), None, None, None, None]);
    }
}
