//! Each node's version, settings and membership, and the changes that the system's file allows.
//! The parser, the engine and the hunts all apply these rules. Not public API.

use crate::roster::Roster;
use std::collections::BTreeMap;
use targets_core::environment::SettingChange;
use targets_core::links::NodeId;
use targets_core::node_settings::{PerNodeSetting, Rollback};
use targets_core::seed::Stream;
use targets_core::user_input::unknown_name;

/// One in so many random changes is not an upgrade, while both kinds are possible.
const DETOUR_ODDS: u64 = 4;

/// A member leaves only a cluster of so many, in which the others are a majority even if it exits
/// before its removal is complete. Random changes also keep so many.
pub(crate) const MEMBERS_MIN: u8 = 3;

#[derive(Clone, Debug, Default)]
pub struct ClusterSettings {
    settings: Vec<PerNodeSetting>,
    /// The position of each value that is not the initial one, by setting and node.
    changed: BTreeMap<(usize, NodeId), usize>,
    /// The nodes that can be members.
    eligible: Vec<NodeId>,
    outsiders: Vec<NodeId>,
}

/// A new value for one node. Settings and values are given by their positions.
#[derive(Clone, Copy, Debug)]
pub struct Change {
    pub(crate) node: NodeId,
    setting: usize,
    value: usize,
}

#[derive(Debug, thiserror::Error)]
pub enum ChangeError {
    #[error("{0}")]
    UnknownName(String),
    #[error("only nodes with a `path` in [vary], or a role that has `upgrade`, can be upgraded")]
    NoPath,
    #[error("restart has no parameters, and [vary] has no setting with `path` or `per-node`")]
    NoSettings,
    #[error("the start of {0} does not use {{vary:{1}}}")]
    Unused(NodeId, String),
    #[error("{0} has {1}, which is not next to {2} in the path")]
    SkipsVersion(NodeId, String, String),
    #[error("the system's file allows no rollback: see `rollback` in [vary]")]
    NoRollback,
    #[error("`rollback` is \"while-mixed\", and no node has {0} any more")]
    NotMixed(String),
    #[error("{0} is not a member of the cluster")]
    NotMember(NodeId),
    #[error("{0} is not a spare or decommissioned node")]
    NotOutside(NodeId),
    #[error("a node can leave only a cluster of at least {MEMBERS_MIN} members")]
    TooFewMembers,
}

impl ClusterSettings {
    /// At the start of a run.
    pub fn new(roster: &Roster) -> Self {
        let mut settings = roster.settings.clone();
        if settings.is_empty() && !roster.upgradable.is_empty() {
            settings.push(PerNodeSetting {
                name: "version".to_owned(),
                values: vec!["old".to_owned(), "new".to_owned()],
                initial: 0,
                path: Some(Rollback::Never),
                nodes: roster.upgradable.clone(),
            });
        }
        let outsiders = roster.spare_members.clone().unwrap_or_default();
        Self { settings, changed: BTreeMap::new(), eligible: roster.members.clone(), outsiders }
    }

    /// The nodes that have left the cluster, or have not joined it yet.
    pub fn outsiders(&self) -> &[NodeId] {
        &self.outsiders
    }

    fn members(&self) -> Vec<NodeId> {
        self.eligible.iter().copied().filter(|it| !self.outsiders.contains(it)).collect()
    }

    pub fn may_lose_member(&self) -> bool {
        self.members().len() >= MEMBERS_MIN.into()
    }

    /// The nodes that a random change may add, or else remove.
    pub fn movable_nodes(&self, joins: bool) -> Vec<NodeId> {
        let removable = Some(self.members()).filter(|it| it.len() > MEMBERS_MIN.into());
        if joins { self.outsiders.clone() } else { removable.unwrap_or_default() }
    }

    /// The state after these nodes have joined or left in turn.
    pub fn after_moving(&self, nodes: &[NodeId], joins: bool) -> Result<Self, ChangeError> {
        let mut next = self.clone();
        for &node in nodes {
            match joins {
                true if !next.outsiders.contains(&node) => {
                    return Err(ChangeError::NotOutside(node));
                }
                true => next.changes_to_join(node).into_iter().for_each(|it| next.apply(it)),
                false if !next.members().contains(&node) => {
                    return Err(ChangeError::NotMember(node));
                }
                false if !next.may_lose_member() => return Err(ChangeError::TooFewMembers),
                false => {}
            }
            next.set_member(node, joins);
        }
        Ok(next)
    }

    pub(crate) fn set_member(&mut self, node: NodeId, is_member: bool) {
        self.outsiders.retain(|it| *it != node);
        self.outsiders.extend((!is_member).then_some(node));
        self.outsiders.sort_unstable();
    }

    /// A node joins with the oldest version of the members, or with the one after it.
    pub(crate) fn changes_to_join(&self, node: NodeId) -> Vec<Change> {
        let change = |(setting, it): (usize, &PerNodeSetting)| {
            it.path.filter(|_| it.nodes.contains(&node))?;
            let oldest = self.values(setting).filter(|it| it.0 != node).map(|it| it.1).min()?;
            let value = self.value(setting, node).clamp(oldest, oldest + 1);
            (value != self.value(setting, node)).then_some(Change { node, setting, value })
        };
        self.settings.iter().enumerate().filter_map(change).collect()
    }

    fn value(&self, setting: usize, node: NodeId) -> usize {
        self.changed.get(&(setting, node)).copied().unwrap_or(self.settings[setting].initial)
    }

    /// Of the nodes in the cluster.
    fn values(&self, setting: usize) -> impl Iterator<Item = (NodeId, usize)> + Clone {
        let nodes = self.settings[setting].nodes.iter().filter(|it| !self.outsiders.contains(it));
        nodes.map(move |node| (*node, self.value(setting, *node)))
    }

    /// What a step asks of a node: `NAME VALUE`, or nothing for its next version.
    pub(crate) fn resolve(&self, node: NodeId, argument: &str) -> Result<Change, ChangeError> {
        let Some((name, value)) = argument.split_once(' ') else {
            let has_path = |it: &PerNodeSetting| it.path.is_some() && it.nodes.contains(&node);
            let setting = self.settings.iter().position(has_path).ok_or(ChangeError::NoPath)?;
            let last = self.settings[setting].values.len() - 1;
            return Ok(Change { node, setting, value: last.min(self.value(setting, node) + 1) });
        };
        let find = |kind: &str, word: &str, known: &[String]| {
            let position = known.iter().position(|it| it == word);
            position.ok_or_else(|| ChangeError::UnknownName(unknown_name(kind, word, known)))
        };
        if self.settings.is_empty() {
            return Err(ChangeError::NoSettings);
        }
        let names = Vec::from_iter(self.settings.iter().map(|it| it.name.clone()));
        let setting = find("per-node setting of [vary]", name, &names)?;
        if !self.settings[setting].nodes.contains(&node) {
            return Err(ChangeError::Unused(node, name.to_owned()));
        }
        Ok(Change { node, setting, value: find(name, value, &self.settings[setting].values)? })
    }

    /// A cluster has at most two versions at once, which are neighbors in the path.
    pub(crate) fn check(&self, change: Change) -> Result<Change, ChangeError> {
        let Change { node, setting, value } = change;
        let PerNodeSetting { values, path: Some(rollback), .. } = &self.settings[setting] else {
            return Ok(change);
        };
        if let Some((other, far)) = self.values(setting).find(|it| it.1.abs_diff(value) > 1) {
            return Err(ChangeError::SkipsVersion(
                other,
                values[far].clone(),
                values[value].clone(),
            ));
        }
        match rollback {
            _ if value >= self.value(setting, node) => Ok(change),
            Rollback::Never => Err(ChangeError::NoRollback),
            Rollback::WhileMixed if self.values(setting).all(|it| it.1 != value) => {
                Err(ChangeError::NotMixed(values[value].clone()))
            }
            _ => Ok(change),
        }
    }

    pub(crate) fn apply(&mut self, change: Change) {
        self.changed.insert((change.setting, change.node), change.value);
    }

    /// The settings after a step has restarted these nodes in turn.
    pub fn after(&self, nodes: &[NodeId], argument: &str) -> Result<Self, ChangeError> {
        nodes.iter().try_fold(self.clone(), |mut next, node| {
            next.apply(next.check(next.resolve(*node, argument)?)?);
            Ok(next)
        })
    }

    /// Whether one node alone keeps an upgrade incomplete. Its removal would complete that.
    pub fn has_last_old_node(&self) -> bool {
        (0..self.settings.len()).any(|setting| {
            let values = self.values(setting).map(|it| it.1);
            let newest = values.clone().max();
            self.settings[setting].path.is_some_and(|it| it != Rollback::Always)
                && values.filter(|it| Some(*it) < newest).count() == 1
        })
    }

    /// Whether this node has another version than in `earlier`.
    pub(crate) fn has_other_version(&self, earlier: &Self, node: NodeId) -> bool {
        let mut paths = (0..self.settings.len()).filter(|it| self.settings[*it].path.is_some());
        paths.any(|it| self.value(it, node) != earlier.value(it, node))
    }

    /// How many changes take each node to its last version, and change its other settings once.
    pub fn remaining_changes(&self) -> usize {
        let of_setting = |(setting, it): (usize, &PerNodeSetting)| match it.path {
            Some(_) => self.values(setting).map(|(_, value)| it.values.len() - 1 - value).sum(),
            None => self.values(setting).filter(|(_, value)| *value == it.initial).count(),
        };
        self.settings.iter().enumerate().map(of_setting).sum()
    }

    /// A random change that is allowed. Most bring the cluster closer to its last version.
    pub fn draw(&self, stream: &mut Stream, allows_detours: bool) -> Option<Change> {
        let (mut forward, mut detours) = (Vec::new(), Vec::new());
        for (setting, it) in self.settings.iter().enumerate() {
            for (node, current) in self.values(setting) {
                for value in (0..it.values.len()).filter(|value| *value != current) {
                    let is_forward = it.path.map_or(current == it.initial, |_| value > current);
                    let kind = if is_forward { &mut forward } else { &mut detours };
                    kind.extend(self.check(Change { node, setting, value }));
                }
            }
        }
        let is_detour = allows_detours
            && !detours.is_empty()
            && (forward.is_empty() || stream.below(DETOUR_ODDS) == 0);
        stream.pick(if is_detour { &detours } else { &forward }).copied()
    }

    /// The inverse of [`Self::resolve`]. An upgrade names no version, so that its finding can be
    /// verified with a fixed one.
    pub(crate) fn argument(&self, change: Change) -> String {
        let SettingChange { name, to, .. } = self.describe(change);
        let next = self.resolve(change.node, "");
        let is_next = next.is_ok_and(|it| (it.setting, it.value) == (change.setting, change.value));
        if is_next { String::new() } else { format!("{name} {to}") }
    }

    pub(crate) fn describe(&self, Change { node, setting, value }: Change) -> SettingChange {
        let PerNodeSetting { name, values, nodes, .. } = &self.settings[setting];
        SettingChange {
            name: name.clone(),
            from: values[self.value(setting, node)].clone(),
            to: values[value].clone(),
            used_by: nodes.iter().map(NodeId::to_string).collect(),
        }
    }
}
