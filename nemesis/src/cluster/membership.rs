//! Which nodes belong to the cluster, and with which settings they start.

use super::{Cluster, Effect, Happened, Injection, NodeState, Stage};
use crate::roster::Roster;
use crate::settings::{Change, ClusterSettings};
use targets_core::environment::EnvironmentError;
use targets_core::environment::NodeStatus;
use targets_core::links::NodeId;
use targets_core::node_settings::{OUTSIDERS, encode_nodes};

/// An attempt is the last one if it begins after so long without other faults.
const PATIENCE_MS: u64 = 30_000;

/// How long a command is repeated before random faults pause for it.
const CALM_AFTER_MS: u64 = 3000;

/// How long the request of a failed command may still arrive after the last fault.
const SETTLE_MS: u64 = 1000;

/// Lets membership changes happen one at a time. It outlasts each of them.
#[derive(Clone, Copy, Default)]
pub(crate) struct MembershipGuard {
    /// The fault whose turn it is. It stays set if that is given up.
    pub(crate) changing: Option<u32>,
    /// The node that is leaving or joining, and so may exit, with its fault.
    pub(crate) outside: Option<(NodeId, u32)>,
    /// The last time at which another fault was active.
    pub(crate) disturbed_ms: u64,
    /// When a command last failed, as long as its request could overtake the opposite command.
    pub(crate) unsettled_since_ms: Option<u64>,
    /// Whether another fault of the run destroys data, and so relies on all other replicas.
    pub(crate) needs_all_replicas: bool,
}

impl Injection {
    pub(crate) fn is_retrying(&self) -> bool {
        self.effects.iter().any(|it| matches!(it, Effect::Retrying { .. }))
    }
}

impl Cluster<'_> {
    /// Its spare members have not been started.
    pub(crate) fn set_roster(&mut self, roster: Roster) {
        self.settings = ClusterSettings::new(&roster);
        let spares = self.settings.outsiders().to_vec();
        spares.iter().for_each(|node| self.set_state(*node, NodeState::Outside));
        self.nodes.iter_mut().for_each(|node| node.known_outsiders.clone_from(&spares));
        (self.roster, self.whole_roster) = (roster.without(&spares), roster);
    }

    /// Whether it can grow and shrink. Otherwise, a removed node only counts as down.
    pub(crate) fn is_resizable(&self) -> bool {
        self.roster.spare_members.is_some()
    }

    pub(crate) fn is_outside(&self, node: NodeId) -> bool {
        self.state(node) == NodeState::Outside
    }

    /// Makes faults, quorums, clients and checks follow a change of the members.
    pub(crate) fn set_member(&mut self, node: NodeId, is_member: bool) {
        self[node].has_left |= !is_member && !self.settings.outsiders().contains(&node);
        self.settings.set_member(node, is_member);
        self.roster = self.whole_roster.without(self.settings.outsiders());
        let status = if is_member { NodeStatus::JoinedCluster } else { NodeStatus::LeftCluster };
        self.report(Happened::Status { node, status });
    }

    /// Whether a node was removed with data that only a procedure can take to another version.
    pub(crate) fn keeps_data_to_migrate(&self, node: NodeId) -> bool {
        self.roster.members_keep_data
            && self[node].has_left
            && self.whole_roster.needs_procedure("upgrade")
    }

    /// Updates `{members:PATTERN}` for the next start of a node.
    pub(super) fn pass_on_members(&mut self, node: NodeId) -> Result<(), EnvironmentError> {
        let outsiders = self.settings.outsiders().to_vec();
        if self[node].known_outsiders != outsiders {
            self.environment.change_setting(node, OUTSIDERS, &encode_nodes(&outsiders))?;
            self[node].known_outsiders = outsiders;
        }
        Ok(())
    }

    /// Gives a stopped node another value for its later starts.
    pub(crate) fn change_setting(&mut self, change: Change) -> Result<(), EnvironmentError> {
        let setting = self.settings.describe(change);
        match self.roster.settings.is_empty() {
            _ if setting.from == setting.to => {}
            true => self.environment.upgrade(change.node)?,
            false => self.environment.change_setting(change.node, &setting.name, &setting.to)?,
        }
        self.settings.apply(change);
        Ok(())
    }

    /// Whether random faults should pause. Many systems refuse maintenance while they are
    /// unhealthy, so it would otherwise happen only after the last fault.
    pub(crate) fn awaits_calm(&self) -> bool {
        let is_stuck = |it: &Effect| match it {
            Effect::Retrying { since_ms } => self.now_ms > since_ms + CALM_AFTER_MS,
            _ => false,
        };
        self.active.iter().flat_map(|it| &it.effects).any(is_stuck)
    }

    /// When to give up a command that has been repeated since this time.
    pub(crate) fn give_up_ms(&self, since_ms: u64) -> u64 {
        let patience_ms = PATIENCE_MS.max(self.options.serving_deadline.as_millis() as u64);
        since_ms.max(self.membership.disturbed_ms) + patience_ms
    }

    /// Leaves a node that has exited outside the cluster to its removal, which starts it again.
    pub(super) fn leave_to_removal(&mut self, node: NodeId) -> bool {
        let Some((_, id)) = self.membership.outside.filter(|it| it.0 == node) else { return false };
        let is_of_removal =
            self.deadly_disk(node).is_none() || self.state(node).owner() == Some(id);
        if is_of_removal {
            self.gone(node, Some(id));
        }
        is_of_removal
    }

    pub(super) fn update_membership_guard(&mut self) {
        if self.roster.members.is_empty() && self.roster.retried_commands.is_empty() {
            return;
        }
        let disturbs = |it: &Injection| {
            let is_acting = it.has(&Effect::Command) && !it.is_retrying();
            it.stage == Stage::Holding || is_acting && it.stop_ms > self.now_ms
        };
        // The faults of a procedure last until its next step has succeeded.
        let mut faults = self.active.iter().filter(|it| !self.is_in_procedure(it));
        if faults.any(disturbs) || self.healing.is_none() && !self.strays().is_empty() {
            self.membership.disturbed_ms = self.now_ms;
        }
        let MembershipGuard { unsettled_since_ms, disturbed_ms, .. } = &mut self.membership;
        unsettled_since_ms.take_if(|ms| self.now_ms >= (*ms).max(*disturbed_ms) + SETTLE_MS);
    }
}
