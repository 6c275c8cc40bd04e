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
}

/// Decodes a status of wait(2). A code stays a code, since the children of a shell are seen too.
pub fn decode_wait_status(status: i32) -> Exit {
    let status = ExitStatus::from_raw(status);
    status.signal().map(Exit::Signal).or(status.code().map(Exit::Code)).unwrap_or(Exit::Unknown)
}

/// The first and the last exits of each node's children, except the successful ones.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ChildExits(BTreeMap<(NodeId, bool), VecDeque<ChildExit>>);

impl ChildExits {
    /// Crashes are kept apart, so that ordinary failures cannot crowd them out.
    pub fn add(&mut self, node: NodeId, child: ChildExit) {
        if child.exit == Exit::Code(0) {
            return;
        }
        let exits = self.0.entry((node, child.exit.is_program_error())).or_default();
        if exits.len() == EXITS_MAX {
            exits.remove(EXITS_MAX / 2);
        }
        exits.push_back(child);
    }

    /// Each exit with its node.
    pub fn iter(&self) -> impl Iterator<Item = (NodeId, &ChildExit)> {
        self.0.iter().flat_map(|((node, _), exits)| exits.iter().map(|exit| (*node, exit)))
    }
}
