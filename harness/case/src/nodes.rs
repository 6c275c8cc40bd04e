//! The nodes of a run: their names, and what their roles allow.

use super::TestCase;
use harness_config::CaseSpec;
use nemesis::scenario::Roster;
use serde::Deserialize;
use serde_json::Value;
use targets_bundled::catalogue::Target;
use targets_core::links::NodeId;
use targets_core::node_names::{self, NodeLabel};
use targets_system_file::{SystemConfig, SystemFile};

impl TestCase {
    /// The description of a user's system, without its secrets.
    pub fn description(&self) -> Option<SystemConfig> {
        description(self.target, &self.config)
    }

    /// What faults and scenarios can refer to.
    pub fn roster(&self) -> Roster {
        let mut roster = roster(self.description().as_ref(), &self.spec);

        roster.counts_calls = self.system.configuration.is_some() && self.is_service();
        roster
    }

    /// How many of the first nodes clients connect to.
    pub fn client_nodes(&self) -> u8 {
        let nodes = self.spec.nodes;
        self.description()
            .map_or(nodes, |it| it.description.topology(nodes).client_nodes().min(nodes))
    }

    /// The same without the spare nodes.
    pub fn initial_client_nodes(&self) -> u8 {
        self.spare_members().iter().fold(self.client_nodes(), |count, spare| count.min(spare.0))
    }

    /// The nodes that do not start with the cluster.
    pub fn spare_members(&self) -> Vec<NodeId> {
        let file = self.system.configuration.map(|it| &it.description);
        file.map_or_default(|it| it.spare_members(&it.topology(self.spec.nodes)))
    }

    /// The names of all nodes.
    pub fn node_names(&self) -> Vec<String> {
        self.roster().labels.into_iter().map(|label| label.name).collect()
    }

    /// Makes this process display nodes by the user's names, if they have any.
    pub fn install_node_names(&self) {
        let labels = self.roster().labels;
        if labels.iter().enumerate().any(|(at, label)| *label != NodeLabel::numbered(at)) {
            node_names::install(labels);
        }
    }

    /// Whether the run can know the leader.
    pub fn finds_leader(&self) -> bool {
        self.description().map_or(self.target.elects, |config| config.description.finds_leader())
    }
}

pub(super) fn description(target: &Target, config: &Value) -> Option<SystemConfig> {
    target.system.is_a_program().then(|| SystemConfig::deserialize(config).ok())?
}

pub(super) fn roster(config: Option<&SystemConfig>, spec: &CaseSpec) -> Roster {
    let file = config.map(|config| &config.description);
    let topology = file.map(|file| file.topology(spec.nodes));
    // The command line may name other services than the file does.
    let names = &spec.services;
    // Pods keep their own names, and the roles of the file.
    let are_pods = file.is_some_and(SystemFile::runs_already);
    let is_of_file = |labels: &Vec<NodeLabel>| {
        names.is_empty() || are_pods || labels.iter().map(|label| &label.name).eq(names)
    };
    let mut roster = match topology.filter(|topology| is_of_file(&topology.labels())) {
        Some(topology) => {
            let mut roster = Roster::new(topology.labels());
            roster
                .labels
                .iter_mut()
                .zip(names)
                .for_each(|(label, name)| label.name.clone_from(name));
            let leading = file.and_then(|file| file.leader.as_ref()?.on.as_ref());
            roster.candidates =
                leading.map_or_else(|| topology.servers(), |it| NodeId::select(&roster.labels, it));
            roster.client_nodes = spec.command.is_empty().then(|| topology.client_nodes());
            (roster.spared, roster.upgradable) = (topology.spared(), topology.upgradable());
            roster.settings = config.map_or_default(|it| it.per_node_settings(spec.nodes));
            roster.upgradable.extend(roster.settings.iter().flat_map(|it| &it.nodes));
            roster.upgradable.sort_unstable();
            roster.upgradable.dedup();
            (roster.mocks, roster.supervised) = (topology.mocks(), topology.supervised());
            if let Some(membership) = file.and_then(|file| file.membership.as_ref()) {
                roster.members = membership.members(&topology);
                roster.members_keep_data = membership.keep_data;
                roster.spare_members =
                    membership.initial.and(file).map(|it| it.spare_members(&topology));
                roster.confirms_joins = membership.joined.is_some() || membership.list.is_some();
            }
            roster
        }
        None if spec.services.is_empty() => {
            Roster::new((0..spec.nodes.into()).map(NodeLabel::numbered).collect())
        }
        None => Roster::new(
            spec.services
                .iter()
                .cloned()
                .enumerate()
                .map(|(at, it)| NodeLabel::new(at, it))
                .collect(),
        ),
    };
    roster.is_users_system = file.is_some();
    let checks = harness_config::checks::Checks::new(&spec.checks, true);
    roster.stops_on_skew = checks.is_ok_and(|it| it.stops_on_skew);
    roster.restarts_crashed = spec.restart_crashed || roster.stops_on_skew;

    roster.has_single_channel = file.is_some_and(|file| file.system.speaks.is_some());
    if let Some(SystemFile { system, cluster, .. }) = file {
        roster.monitors.clone_from(&system.monitors);
        let unnamed = (!cluster.verify.is_empty()).then(String::new);
        roster.invariants = cluster.assert.keys().cloned().chain(unnamed).collect();
    }
    for (name, fault) in file.iter().flat_map(|file| &file.faults) {
        roster.commands.insert(name.clone(), fault.on.clone());
        roster.procedures.extend(fault.steps.clone().map(|steps| (name.clone(), steps)));
        roster.offline_commands.extend(fault.is_offline().then(|| name.clone()));
        roster.retried_commands.extend(fault.retry.then(|| name.clone()));
    }
    roster
}
