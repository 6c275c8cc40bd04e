//! How the processes ended that a node has started. Its own exit status does not show that.

use crate::links::NodeId;
use checkers_core::history::model::Exit;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, VecDeque};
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
    /// See [`PermanentChildren::is_helper`].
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

/// What a process has done with sockets. A later variant implies more of a server.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum SocketUse {
    #[default]
    None,
    Connects,
    /// It is a worker that its server has forked.
    SharesListener,
    Listens,
}

/// Tells a node's permanent children, such as a server under a loop in its start script, from
/// commands whose error codes are ordinary results. A command is permanent if it was running when
/// the node first became ready, and either listens or has never exited with code 0.
#[derive(Debug, Default)]
pub struct PermanentChildren {
    /// With the most that any life of each has shown, since a server may fail before it listens.
    commands: BTreeMap<CommandHash, SocketUse>,
    has_served: bool,
}

impl PermanentChildren {
    /// A child is running this command.
    pub fn add_running(&mut self, command: CommandHash) {
        if !self.has_served {
            self.commands.entry(command).or_default();
        }
    }

    /// A child with this command has used sockets.
    pub fn add_socket_use(&mut self, command: CommandHash, sockets: SocketUse) {
        self.commands.entry(command).and_modify(|most| *most = sockets.max(*most));
    }

    /// The node has become ready.
    pub fn node_serves(&mut self) {
        self.has_served = true;
    }

    /// Returns the command of the child that has ended, if it was a permanent one.
    pub fn add_exit(&mut self, command: Option<CommandHash>, exit: Exit) -> Option<CommandHash> {
        let command = command?;
        let listens = *self.commands.get(&command)? == SocketUse::Listens;
        if !self.has_served || exit == Exit::Code(0) && !listens {
            self.commands.remove(&command);
            return None;
        }
        Some(command)
    }

    /// Whether a command only works beside its node's program, as a loop that polls does. That
    /// program is what listens, or else the only process of the node with sockets.
    pub fn is_helper(&self, command: CommandHash, others_have_sockets: impl Fn() -> bool) -> bool {
        match self.commands.get(&command).copied().unwrap_or_default() {
            SocketUse::None => true,
            SocketUse::Connects => others_have_sockets(),
            SocketUse::SharesListener | SocketUse::Listens => false,
        }
    }
}

/// Decodes a status of wait(2). A code stays a code, since the children of a shell are seen too.
pub fn decode_wait_status(status: i32) -> Exit {
    let status = ExitStatus::from_raw(status);
    status.signal().map(Exit::Signal).or(status.code().map(Exit::Code)).unwrap_or(Exit::Unknown)
}

/// The first and the last exits of each node's children. Of the successful ones, it keeps only
/// those of servers.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ChildExits {
    by_node: BTreeMap<(NodeId, bool), VecDeque<ChildExit>>,
    /// The error exits of permanent children, which a run takes while it goes on.
    permanent_errors: VecDeque<(NodeId, ChildExit)>,
}

impl ChildExits {
    /// Crashes are kept apart, so that ordinary failures cannot crowd them out.
    pub fn add(&mut self, node: NodeId, child: ChildExit) {
        if child.exit == Exit::Code(0) && child.permanent_command.is_none() {
            return;
        }
        // The signals of program errors are judged for every child.
        let is_error =
            !matches!(child.exit, Exit::Unknown | Exit::Code(0)) && !child.exit.is_program_error();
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
    use super::{Exit, PermanentChildren, SocketUse};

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

    #[test]
    fn a_client_is_a_helper_beside_another_program_and_a_server_never_is() {
        for (sockets, is_helper, outlasts_success) in [
            (SocketUse::None, [true, true], false),
            (SocketUse::Connects, [false, true], false),
            (SocketUse::SharesListener, [false, false], false),
            (SocketUse::Listens, [false, false], true),
        ] {
            let mut children = PermanentChildren::default();
            children.add_running(1);
            children.node_serves();
            children.add_socket_use(1, sockets);
            // In a later life, it fails before it opens any.
            children.add_socket_use(1, SocketUse::None);
            assert_eq!([false, true].map(|others| children.is_helper(1, || others)), is_helper);
            assert_eq!(children.add_exit(Some(1), Exit::Code(0)).is_some(), outlasts_success);
        }
    }
}
