//! `[roles.NAME]`: the kinds of processes of a system, and the nodes that follow from them.

use super::description::OneOrSeveral;
use super::description::{Command, Ready, Start};
use checkers_core::sorting::SharedSort;
use schemars::JsonSchema;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;
use targets_core::links::NodeId;
use targets_core::node_names::NodeLabel;

/// One kind of process. What it leaves out is taken from `[system]`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
#[non_exhaustive]
pub struct Role {
    /// How many nodes have it; one by default.
    pub count: Option<u8>,
    /// The role on whose nodes this process runs, in place of nodes of its own.
    pub with: Option<String>,
    /// Its command.
    #[serde(skip_serializing_if = "Command::is_missing")]
    pub start: Command,
    /// Its image, if nodes are containers.
    pub image: Option<String>,
    /// Whether `start` is given to the image's entry point as its arguments.
    pub entrypoint: bool,
    /// The user that it runs as, if Tribunal runs as root.
    pub user: Option<String>,
    /// Environment variables, beside those of `[system]`.
    pub environment: BTreeMap<String, String>,
    /// What `{port}` stands for.
    pub port: Option<u16>,
    /// How it shows that it is ready.
    pub ready: Option<Ready>,
    /// Whether it speaks the clients' protocol; true by default.
    pub clients: Option<bool>,
    /// Whether faults may choose its nodes; true by default.
    pub faults: Option<bool>,
    /// The roles that are ready before its first start, and `setup` for `[cluster] setup`.
    #[serde(deserialize_with = "one_or_several", skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "OneOrSeveral<String>")]
    pub after: Vec<String>,
    /// Whether it is restarted when it exits, and may exit during faults; by default a worker is.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub supervised: Option<bool>,
    /// Whether it stands in for somebody else's service: its calls get faults, and it gets none.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub mock: bool,
    /// Under `up` and `exec`, the port on the loopback interface that leads to its first node.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub publish: Option<u16>,
    /// Its service, if that runs on hosts already.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub runs: Option<String>,
    /// The command that starts that service.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub restart: Option<String>,
    /// What the step `upgrade` replaces.
    pub upgrade: Option<Upgrade>,
}

pub fn one_or_several<'de, D, T>(deserializer: D) -> Result<Vec<T>, D::Error>
where
    D: Deserializer<'de>,
    T: DeserializeOwned,
{
    let value = Value::deserialize(deserializer)?;
    let list = if value.is_array() { value } else { Value::Array(vec![value]) };
    Vec::deserialize(&list).map_err(serde::de::Error::custom)
}

/// The second version of a role.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct Upgrade {
    /// Its command, if that changes.
    #[serde(skip_serializing_if = "Command::is_missing")]
    pub start: Command,
    /// Its image, if that changes.
    pub image: Option<String>,
}

impl Role {
    pub fn serves_clients(&self) -> bool {
        self.clients.unwrap_or(self.with.is_none() && !self.mock)
    }

    /// Whether nothing suggests that it serves anyone, or stores anything.
    fn is_worker(&self) -> bool {
        let words = self.start.words().unwrap_or_default();
        let stores = words.iter().chain(self.environment.values()).any(|it| it.contains("{data}"));
        let listens = self.serves_clients() || self.port.is_some() || self.ready.is_some();
        !(self.start.is_missing() || self.mock || listens || stores)
    }

    /// `[system]` as it applies to a process of this role.
    pub fn over(&self, system: &Start, is_upgraded: bool) -> Start {
        let upgrade = self.upgrade.clone().filter(|_| is_upgraded).unwrap_or_default();
        let mut commands = [&upgrade.start, &self.start, &system.start].into_iter();
        let mut environment = system.environment.clone();
        environment.extend(self.environment.clone());
        Start {
            start: commands.find(|command| !command.is_missing()).cloned().unwrap_or_default(),
            image: upgrade.image.or(self.image.clone()).or(system.image.clone()),
            ready: self.ready.clone().or(system.ready.clone().filter(|_| self.serves_clients())),
            environment,
            runs: self.runs.clone().or(system.runs.clone()),
            restart: self
                .restart
                .clone()
                .or(system.restart.clone().filter(|_| self.runs.is_none())),
            ..system.clone()
        }
    }
}

/// One node of a system.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct TopologyNode {
    /// What it is called.
    pub label: NodeLabel,
    /// Its role; the default one in a system without roles.
    pub role: Role,
    /// Whether clients go through it to the other nodes.
    pub is_proxy: bool,
}

/// The nodes of a system. Those that clients connect to come first.
#[derive(Clone, Debug, PartialEq)]
pub struct Topology {
    nodes: Vec<TopologyNode>,
}

/// The node or role that the clients' address names in place of `{ip}`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Proxy {
    pub name: String,
    pub port: Option<u16>,
}

impl Topology {
    /// The nodes that `on` names; by default the servers.
    pub fn select(&self, on: Option<&str>) -> Vec<NodeId> {
        match on {
            None => self.servers(),
            Some("all") => (0..self.nodes().len() as u8).map(NodeId).collect(),
            Some(name) => NodeId::select(&self.labels(), name),
        }
    }

    /// `count` is the number of nodes of a system that has neither roles nor services.
    pub fn new(
        system: &Start,
        roles: &BTreeMap<String, Role>,
        proxy: Option<&Proxy>,
        count: u8,
    ) -> Self {
        let node = |label, role| TopologyNode { label, role, is_proxy: false };
        let services = system.services.iter().cloned().enumerate();
        let mut labels: Vec<_> = services.map(|(at, name)| NodeLabel::new(at, name)).collect();
        if labels.is_empty() && roles.is_empty() {
            labels.extend((0..usize::from(count)).map(NodeLabel::numbered));
        }
        let mut nodes: Vec<_> = labels.into_iter().map(|it| node(it, Role::default())).collect();
        for (name, role) in roles.iter().filter(|(_, role)| role.with.is_none()) {
            let count = usize::from(role.count.unwrap_or(1));
            nodes.extend((1..=count).map(|number| {
                let numbered = if count == 1 { name.clone() } else { format!("{name}-{number}") };
                let label = NodeLabel::in_role(numbered, name.clone(), number, role.port);
                node(label, role.clone())
            }));
        }
        if let Some(Proxy { name, port }) = proxy {
            if !nodes.iter().any(|node| node.label.matches(name)) {
                let role = Role { faults: Some(false), ..Role::default() };
                nodes.push(node(NodeLabel::new(0, name.clone()), role));
            }
            for node in
                nodes.iter_mut().filter(|it| it.role.serves_clients() || it.label.matches(name))
            {
                node.is_proxy = node.label.matches(name);
                node.label.port = if node.is_proxy {
                    port.or(node.label.port)
                } else {
                    node.label.port.or(*port)
                };
            }
        }
        // An application that runs in the process of its test has only stores.
        if !nodes.iter().any(|it| it.role.serves_clients()) {
            let stores = nodes.iter_mut().filter(|it| it.role.port.is_some() && !it.role.mock);
            stores.for_each(|it| it.role.clients = Some(true));
        }
        nodes.shared_sort_by_key(|node| (!node.is_proxy, !node.role.serves_clients()));
        Self { nodes }
    }

    /// All nodes, by their numbers.
    pub fn nodes(&self) -> &[TopologyNode] {
        &self.nodes
    }

    /// What they are called.
    pub fn labels(&self) -> Vec<NodeLabel> {
        self.nodes.iter().map(|node| node.label.clone()).collect()
    }

    /// How many of the first nodes clients connect to.
    pub fn client_nodes(&self) -> u8 {
        let proxies = self.matching(|node| node.is_proxy).len();
        (if proxies > 0 { proxies } else { self.servers().len() }) as u8
    }

    /// The nodes that speak the clients' protocol themselves.
    pub fn servers(&self) -> Vec<NodeId> {
        self.matching(|node| node.role.serves_clients() && !node.is_proxy)
    }

    /// The nodes that faults never choose.
    pub fn spared(&self) -> Vec<NodeId> {
        self.matching(|node| node.role.faults == Some(false) || node.role.mock)
    }

    /// The spared nodes whose calls get faults.
    pub fn mocks(&self) -> Vec<NodeId> {
        self.matching(|node| node.role.mock && node.role.faults != Some(false))
    }

    /// The nodes that are restarted when they exit.
    pub fn supervised(&self) -> Vec<NodeId> {
        let is_awaited =
            |role: &String| self.nodes.iter().any(|node| node.role.after.contains(role));
        self.matching(|TopologyNode { role, label, .. }| {
            role.supervised.unwrap_or_else(|| role.is_worker() && !is_awaited(&label.role))
        })
    }

    /// The groups of nodes that start one after the other. Nodes that wait for each other are in
    /// none.
    pub fn start_order(&self) -> Vec<Vec<NodeId>> {
        let (mut groups, mut waiting) = (Vec::new(), self.matching(|_| true));
        let node = |id: &NodeId| &self.nodes[usize::from(id.0)];
        loop {
            let awaited = Vec::from_iter(waiting.iter().map(|id| &node(id).label.role));
            let is_free =
                |id: &mut NodeId| !node(id).role.after.iter().any(|it| awaited.contains(&it));
            match Vec::from_iter(waiting.extract_if(.., is_free)) {
                group if group.is_empty() => return groups,
                group => groups.push(group),
            }
        }
    }

    /// The nodes that have a second version.
    pub fn upgradable(&self) -> Vec<NodeId> {
        self.matching(|node| node.role.upgrade.is_some())
    }

    fn matching(&self, is_wanted: impl Fn(&TopologyNode) -> bool) -> Vec<NodeId> {
        let numbered = (0..=u8::MAX).map(NodeId).zip(&self.nodes);
        numbered.filter(|(_, node)| is_wanted(node)).map(|(id, _)| id).collect()
    }
}
