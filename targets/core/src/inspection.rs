//! Commands of a system file that read the state of a running cluster.

pub use checkers_core::service::AuditStep;
pub use checkers_core::service::verify::{CommandResult, Evaluation};

use crate::links::NodeId;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::sync::mpsc::Receiver;

/// So much of the end of a command's output is kept, in every environment.
pub const OUTPUT_BYTES_MAX: usize = 4 << 20;

/// Which commands to run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Query {
    /// That of `[effects]`.
    Effects,
    /// Those of an invariant.
    Invariant {
        /// A key of `[cluster.assert]`; nothing for `verify`.
        name: Option<String>,
        /// Overrides their `on`.
        nodes: Option<Vec<NodeId>>,
    },
    /// That of `pending` in `[effects]`.
    Pending,
    /// Those of `verify`, and `list` on each member.
    FinalInvariants,
}

/// Starts the commands of a query in the background.
pub type StartQuery = Arc<dyn Fn(Query) -> Receiver<Vec<CommandResult>> + Send + Sync>;
