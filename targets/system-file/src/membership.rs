//! `[membership]`: the commands that remove a node from the cluster and add it again.

use super::steps::Timeout;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::num::NonZeroU8;
use targets_clients::description::Command;
use targets_clients::roles::Topology;
use targets_core::links::NodeId;
use targets_core::member_commands::{self, COMMAND_PREFIX, CONFIRMATION_PREFIX};

/// How a node leaves and joins. Both commands run on another member, and must be idempotent.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
#[non_exhaustive]
pub struct Membership {
    /// Succeeds once the node is not a member.
    pub leave: Command,
    /// Succeeds once the stopped node may start as a member.
    pub join: Command,
    /// Completes a join once the node runs, as the promotion of a learner does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub joined: Option<Command>,
    /// How many members start. With it, the cluster can grow and shrink.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub initial: Option<NonZeroU8>,
    /// Prints the name or the IP address of each member, as the node that it runs on knows them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub list: Option<Command>,
    /// A regular expression that matches the entry of one member in that output.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) list_entry: Option<String>,
    /// The start command of a node that has joined, if it differs.
    pub start: Option<Command>,
    /// Additional environment variables of such a node.
    #[serde(default)]
    pub environment: BTreeMap<String, String>,
    /// Whether a node that has left keeps its data.
    #[serde(default)]
    pub keep_data: bool,
    /// The role of the members; by default the nodes that serve clients.
    pub on: Option<String>,
    /// How long one attempt of a command may take.
    pub timeout: Option<Timeout>,
}

/// What the engine asks of the commands.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum MemberStep {
    Leave,
    Join,
    Confirm,
}

impl Membership {
    /// The name under which [`Operator::run_fault`](super::Operator::run_fault) removes this node.
    /// Its undo adds the node again.
    pub fn command_name(node: NodeId) -> String {
        member_commands::command_name(node)
    }

    /// The step and the node that a name of [`member_commands`] stands for.
    pub(super) fn step_of(name: &str, is_undo: bool) -> Option<(MemberStep, NodeId)> {
        let (step, number) = match name.strip_prefix(COMMAND_PREFIX) {
            Some(number) => (if is_undo { MemberStep::Join } else { MemberStep::Leave }, number),
            None => (MemberStep::Confirm, name.strip_prefix(CONFIRMATION_PREFIX)?),
        };
        Some((step, NodeId(number.parse().ok()?)))
    }

    /// The nodes that may leave.
    pub fn members(&self, topology: &Topology) -> Vec<NodeId> {
        let mut members = topology.select(self.on.as_deref());
        members.retain(|node| !topology.spared().contains(node));
        members
    }

    /// The command of a step, with `{via:PATTERN}` bound to the node of this name.
    pub(super) fn command(&self, step: MemberStep, via: &str) -> Option<Command> {
        let bind = |text: &String| text.replace("{via:", &format!("{{nodes.{via}:"));
        let command = match step {
            MemberStep::Leave => &self.leave,
            MemberStep::Join => &self.join,
            MemberStep::Confirm => self.joined.as_ref()?,
        };
        Some(match command {
            Command::Text(text) => Command::Text(bind(text)),
            Command::Words(words) => Command::Words(words.iter().map(bind).collect()),
        })
    }
}
