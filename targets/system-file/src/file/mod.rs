//! A system's whole file, and what follows from it. Its client driver answers whatever depends on
//! the protocol.

mod saved_values;
mod start_order;
mod unconfined;
mod validation;
mod workload;

use super::effects::Effects;
use super::membership::Membership;
use super::steps::{ClusterSteps, FaultCommand, LeaderProbe, Step};
use checkers_core::service::effects::SUBMIT;
use checkers_core::{ranges, watch};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;
use targets_clients::description::Start;
use targets_clients::drivers::{ClientConfig, ClientDriver, ConfigError};
use targets_clients::roles::{Proxy, Role, Topology};
use targets_clients::user_workload::{self, UserWorkload};
use targets_core::interfaces::Interface;
use targets_core::node_settings::{NodeSettings, REJOINED, UPGRADED};
use targets_core::static_names::static_name;
use targets_core::user_input::unknown_name;
use targets_kubernetes::PodSelector;
use targets_ssh::Running;
use validation::Validation;

/// Answers of servers that do not know what will become of a request (RFC 9110, section 15.6).
const UNSURE: [u16; 4] = [500, 502, 503, 504];

/// The contents of a `tribunal.toml`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
#[non_exhaustive]
pub struct SystemFile {
    /// How it starts.
    pub system: Start,
    /// Its kinds of processes, if it has several or names them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub roles: BTreeMap<String, Role>,
    /// Set-up, readiness and teardown of the whole cluster.
    #[serde(default, skip_serializing_if = "ClusterSteps::is_empty")]
    pub cluster: ClusterSteps,
    /// How its leader is found, unless its client can tell.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leader: Option<LeaderProbe>,
    /// Faults that are commands.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub faults: BTreeMap<String, FaultCommand>,
    /// How a node leaves the cluster and joins it again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub membership: Option<Membership>,
    /// How clients reach it; empty if its nodes speak a protocol that says how.
    #[serde(default)]
    #[schemars(with = "Value")]
    pub client: ClientConfig,
    /// Operations and a checker of the user's own, in place of a bundled workload.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub workload: Option<UserWorkload>,
    /// How to list what the `submit` operations have caused.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub effects: Option<Effects>,
    /// Flags of `tribunal run`, unless the command line says something else.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub test: BTreeMap<String, Value>,
    /// Values of `tribunal run --check`, unless the command line says something else.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub checks: BTreeMap<String, Value>,
    /// The values of each {vary:NAME}.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[serde(deserialize_with = "super::settings::lists_or_tables")]
    #[schemars(with = "BTreeMap<String, Value>")]
    pub vary: BTreeMap<String, Vec<Value>>,
    /// The storage of a Compose project that a run starts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) mounts: Option<Mounts>,
}

/// The storage of a Compose project that a run starts.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Mounts {
    /// The mounts, volumes, networks and ports that are not private to a run.
    #[serde(default)]
    shared: Vec<String>,
    /// The mounts hold no data, so the system starts empty.
    #[serde(default, rename = "no-data")]
    no_data: bool,
}

impl SystemFile {
    /// A file with only these two tables.
    pub fn new(system: Start, client: ClientConfig) -> Self {
        Self {
            system,
            roles: BTreeMap::new(),
            cluster: ClusterSteps::default(),
            leader: None,
            faults: BTreeMap::new(),
            membership: None,
            client,
            workload: None,
            effects: None,
            test: BTreeMap::new(),
            checks: BTreeMap::new(),
            vary: BTreeMap::new(),
            mounts: None,
        }
    }

    /// The driver of its clients.
    ///
    /// # Errors
    /// It selects none, or several.
    pub fn driver(&self) -> Result<&'static dyn ClientDriver, ConfigError> {
        targets_clients::drivers::select(&self.system, &self.client)
    }

    /// Its nodes. `count` is their number if the file names neither roles nor services.
    pub fn topology(&self, count: u8) -> Topology {
        Topology::new(&self.system, &self.roles, self.proxy().as_ref(), count)
    }

    /// Whether the file names its nodes, which fixes their number.
    pub fn names_nodes(&self) -> bool {
        !self.roles.is_empty() || !self.system.services.is_empty()
    }

    /// Whether it gets the defaults of a service: it lists effects, has a mock, or has no leader
    /// and a role that only other nodes call.
    pub fn is_service(&self) -> bool {
        let is_backend = |role: &Role| role.with.is_none() && !role.serves_clients();
        self.effects.is_some()
            || self.roles.values().any(|role| role.mock)
            || self.roles.values().any(is_backend) && !self.finds_leader()
    }

    /// The bind mounts and volumes of its Compose project that get no private copy.
    pub fn shared_mounts(&self) -> &[String] {
        self.mounts.as_ref().map_or(&[], |mounts| &mounts.shared)
    }

    /// Whether the user declares that its mounts hold only programs and settings.
    pub fn mounts_have_no_data(&self) -> bool {
        self.mounts.as_ref().is_some_and(|mounts| mounts.no_data)
    }

    /// Whether a run can know the leader.
    pub fn finds_leader(&self) -> bool {
        let client_finds = self.driver().is_ok_and(|it| it.finds_leader(&self.client));
        // Behind a load balancer, a client does not know which node has answered. The pods of a
        // Service can be asked directly.
        self.leader.is_some()
            || client_finds && (self.runs_in_pods() || self.load_balancer().is_none())
    }

    /// Whether steps or clients set something up once, which the nodes then have to keep.
    pub fn has_setup(&self) -> bool {
        !self.cluster.setup.is_empty() || self.driver().is_ok_and(ClientDriver::creates_schema)
    }

    fn runs_in_pods(&self) -> bool {
        let mut runs = self.roles.values().flat_map(|role| &role.runs).chain(&self.system.runs);
        runs.any(|runs| PodSelector::parse(runs).is_some())
    }

    /// Whether it is a service that runs on hosts already.
    pub fn runs_already(&self) -> bool {
        self.system.runs.is_some() || self.roles.values().any(|role| role.runs.is_some())
    }

    /// The service of a role, if that runs already. Its `restart` is empty for the default.
    pub fn service_of(&self, role: &Role) -> Option<Running> {
        let Start { runs, restart, .. } = role.over(&self.system, false);
        Some(Running { process: runs?, restart: restart.unwrap_or_default() })
    }

    /// The host that the clients of such a service connect to in place of its nodes, if there is
    /// one.
    pub fn load_balancer(&self) -> Option<String> {
        let (_, address, host) = self.client_host().filter(|_| self.runs_already())?;
        let name = address[host].split(':').next()?.to_owned();
        (!name.contains('{') && self.proxy().is_none()).then_some(name)
    }

    /// Whether a fault of `[faults]` has a command that undoes it.
    pub fn has_undo(&self, fault: &str) -> bool {
        self.faults.get(fault).is_some_and(|fault| fault.undo.is_some())
    }

    /// Every step that needs running nodes.
    pub(super) fn steps(&self) -> impl Iterator<Item = Step> {
        self.cluster
            .all()
            .cloned()
            .chain(self.cluster.version.iter().filter(|it| it.request.is_some()).cloned())
            .chain(self.leader.iter().filter_map(LeaderProbe::step))
            .chain(self.effects.iter().map(Effects::step))
            .chain(self.effects.iter().flat_map(|it| it.pending.clone()))
    }

    /// Only `tribunal exec` can do without a client.
    ///
    /// # Errors
    /// The file has none.
    pub fn require_client(&self) -> Result<(), ConfigError> {
        if self.driver()?.name() == targets_clients::drivers::NO_CLIENT {
            Err(targets_clients::drivers::missing_client())
        } else {
            Ok(())
        }
    }

    /// How often an indeterminate request of this operation is sent again.
    pub fn retries(&self, f: &str) -> u8 {
        let own = self.workload.as_ref().and_then(|it| it.operations.get(f)?.retry);
        // A repeated put would be a second change, which a watch rightly reports.
        let is_watched = self.workload.is_none() && watch::FUNCTIONS.contains(&f);
        own.unwrap_or_else(|| if is_watched { 0 } else { self.client.retries(f) })
    }

    /// Whether it has commands that run on nodes, beside those that start them.
    pub fn has_commands(&self) -> bool {
        let mut steps = self.steps();
        !self.faults.is_empty()
            || self.membership.is_some()
            || steps.any(|step| step.runs_on_node())
    }

    /// The ports that the requests of its steps name, as in `GET :8008/primary`.
    pub fn request_ports(&self) -> Vec<u16> {
        let steps = self.steps();
        let port = |request: &String| request.split_once(" :")?.1.split('/').next()?.parse().ok();
        steps.flat_map(|step| Vec::from_iter(step.request_lines().filter_map(port))).collect()
    }

    /// How a process of this role starts, given what has happened to its node.
    pub(super) fn start_of(&self, role: &Role, settings: &NodeSettings) -> Start {
        let mut start = role.over(&self.system, settings.contains_key(UPGRADED));
        if let Some(membership) = self.membership.clone()
            && settings.contains_key(REJOINED)
            && role.with.is_none()
        {
            start.start = membership.start.unwrap_or(start.start);
            start.environment.extend(membership.environment);
        }
        start
    }

    /// The image of a role, or else that of `[system]`.
    pub fn image_of(&self, role: &Role, is_upgraded: bool) -> Option<String> {
        role.over(&self.system, is_upgraded).image
    }

    /// `[client]` as its driver gets it, with the requests of `[workload]`.
    pub fn whole_client(&self) -> ClientConfig {
        let mut client = self.direct_client();
        for (name, operation) in self.expanded_workload().into_iter().flat_map(|it| it.operations) {
            if let Some(request) = operation.http_operation() {
                client.default_operation(static_name(&name), request);
            }
        }
        client
    }

    /// The same file with the client of `[leader]`, if it has one.
    pub(super) fn with_leader_client(&self) -> Self {
        let mut file = Self { client: self.direct_client(), ..self.clone() };
        if let Some(client) = self.leader.as_ref().and_then(|probe| probe.client.clone()) {
            (file.client, file.system.serves) = (client, None);
            if let Ok(driver) = file.driver() {
                driver.expand(&mut file.system, &mut file.client);
            }
        }
        file
    }

    /// `[client]` with `{ip}` in place of the name of a proxy, which is a node like any other.
    pub(super) fn direct_client(&self) -> ClientConfig {
        let mut client = self.client.clone();
        if let (Some(Proxy { port, .. }), Some((key, address, host))) =
            (self.proxy(), self.client_host())
        {
            let direct = if port.is_some() { "{ip}:{port}" } else { "{ip}" };
            client.set(key, [&address[..host.start], direct, &address[host.end..]].concat().into());
        }
        if let (Some(name), Some((key, address, host))) = (self.load_balancer(), self.client_host())
        {
            client.set(
                key,
                [&address[..host.start], "{ip}", &address[host.start + name.len()..]]
                    .concat()
                    .into(),
            );
        }
        client
    }

    fn proxy(&self) -> Option<Proxy> {
        let (_, address, host) = self.client_host()?;
        let (name, port) = match address[host.clone()].split_once(':') {
            Some((name, port)) => (name, Some(port.parse().ok()?)),
            None => (&address[host], None),
        };
        let is_name = name.starts_with(|c: char| c.is_ascii_alphabetic()) && !name.contains('{');
        // Any service of a Compose file can be one.
        let is_node = self.system.compose.is_some()
            || Topology::new(&self.system, &self.roles, None, 0)
                .labels()
                .iter()
                .any(|it| it.matches(name));
        (is_name && is_node).then(|| Proxy { name: name.to_owned(), port })
    }

    /// The key and the text of the clients' address, and where its host and port are.
    fn client_host(&self) -> Option<(&'static str, String, std::ops::Range<usize>)> {
        let key = self.driver().ok().filter(|driver| !driver.starts_processes())?.name();
        let address: String = self.client.get(key)?;
        let start = address.find("://").map_or(0, |at| at + "://".len());
        let end = address[start..].find(['/', '?']).map_or(address.len(), |at| start + at);
        let start = address[start..end].rfind('@').map_or(start, |at| start + at + 1);
        Some((key, address, start..end))
    }

    /// What clients can ask of it.
    ///
    /// # Errors
    /// Nothing that there is a workload for.
    pub fn interface(&self) -> Result<Interface, ConfigError> {
        match self.workload {
            Some(_) => Ok(Interface::Commands),
            None if self.effects.is_some() => Ok(Interface::Commands),
            None => self.driver()?.interface(&self.system, &self.client),
        }
    }

    /// Whether it can be asked for this function.
    pub fn has(&self, f: &str) -> bool {
        match &self.workload {
            Some(workload) => {
                f == user_workload::ANY_OPERATION || workload.operations.contains_key(f)
            }
            None if self.effects.is_some() || f == SUBMIT => self.effects.is_some() && f == SUBMIT,
            None if ranges::FUNCTIONS.contains(&f) => self.driver().is_ok_and(|it| {
                (it.supports_ranges() || f == watch::DELETE && it.supports_watches())
                    && it.has(&self.client, f)
            }),
            None if watch::FUNCTIONS.contains(&f) => {
                self.driver().is_ok_and(|it| it.supports_watches() && it.has(&self.client, f))
            }
            None => self.driver().is_ok_and(|driver| driver.has(&self.client, f)),
        }
    }

    /// The consistency model that it promises, if it says one or its protocol does.
    pub fn promise(&self) -> Option<&str> {
        self.system.claims.as_deref().or(self.default_claim())
    }

    /// The consistency model of its protocol.
    pub fn default_claim(&self) -> Option<&'static str> {
        // An isolation level says nothing about the user's own operations.
        self.driver().ok().filter(|_| self.workload.is_none())?.claim(&self.system, &self.client)
    }

    /// Whether the file itself names a delete, a scan or a batch, and not only for its watches.
    fn declares_ranges(&self, listed: &[String]) -> bool {
        let is_listed = |f: &str| listed.iter().any(|it| it == f);
        let is_declared = |f: &&str| {
            self.has(f)
                && (self.client.request(f).is_some() || is_listed(f) && !is_listed(watch::WATCH))
        };
        self.interface().is_ok_and(|it| it == Interface::Kv)
            && ranges::FUNCTIONS.iter().any(is_declared)
    }

    /// Flags of `tribunal run` that follow from what it serves, unless others are given.
    pub fn flags(&self) -> Vec<(&'static str, &'static str)> {
        let flags = self.driver().map(|driver| driver.flags(&self.system, &self.client));
        let mut flags = flags.unwrap_or_default();
        let listed: Vec<String> = self.client.get("functions").unwrap_or_default();
        if self.workload.is_none()
            && self.has(watch::WATCH)
            && !listed.is_empty()
            && listed.iter().all(|f| watch::FUNCTIONS.contains(&f.as_str()))
        {
            flags.push(("workload", watch::WATCH));
        } else if self.declares_ranges(&listed) {
            flags.push(("workload", ranges::CHECKER));
        }
        if self.promise() == Some("eventual") {
            // Many tell each other only every few seconds. Maelstrom waits as long.
            flags.push(("settle", "10s"));
        }
        if self.is_service() {
            flags.push(("faults", "default"));
        }
        if self.effects.is_some() {
            // Half of what a small service handles, which leaves room for retries and backlogs.
            flags.push(("rate", "25"));
        } else if self.runs_in_pods() {
            // Operations pass through the API server, which faults and the whole cluster need too.
            flags.push(("rate", "100"));
        }
        flags
    }

    /// Looks for mistakes that can be seen in the file alone.
    ///
    /// # Errors
    /// The first one, with what to do.
    pub fn check(&self) -> Result<(), ConfigError> {
        Validation::new(self).check()?;
        self.check_saved_values()?;
        let driver = self.driver()?;
        self.client.check_keys(driver)?;
        if driver.name() == targets_clients::drivers::STDIO
            && (self.system.compose.is_some() || self.runs_already())
        {
            return Err("[client] stdio needs nodes that Tribunal starts, with `start`".into());
        }
        driver.check(&self.system, &self.client)?;
        if self.workload.is_none()
            && self.has(watch::WATCH)
            && self.has(watch::GRANT) != self.has(watch::KEEP_ALIVE)
        {
            return Err("[client] functions: grant and keep-alive need each other".into());
        }
        self.check_workload(driver)?;
        targets_clients::drivers::Encoding::of(&self.client).check(self.interface()?, driver)
    }

    /// Validates the placeholders of a configuration file that it names.
    pub(super) fn check_template(&self, path: &str, text: &str) -> Result<(), ConfigError> {
        Validation::new(self).check_template(path, text)
    }

    /// What is allowed and most likely wrong.
    pub fn doubts(&self) -> Vec<String> {
        let unsure = self.client.requests().flat_map(|(f, request)| {
            let rules = request.fail.rules().unwrap_or_default();
            rules.into_iter().filter_map(move |rule| Some((f, rule.status?)))
        });
        let unsure = unsure.filter(|(f, status)| *f != "read" && UNSURE.contains(status));
        // A released file may list these, so they are not refused.
        let listed: Vec<String> = self.client.get("functions").unwrap_or_default();
        let known = targets_clients::drivers::operation_names()
            .iter()
            .chain(&["vote", "decide", "outcome"])
            .chain(watch::FUNCTIONS);
        let known: Vec<String> = known.map(|name| (*name).to_owned()).collect();
        let unknown = listed.iter().filter(|name| !known.contains(name) && self.workload.is_none());
        let unknown = unknown
            .map(|name| format!("[client] functions: {}", unknown_name("function", name, &known)));
        unsure
            .map(|(f, status)| {
                format!(
                    "[client.{f}] fail lists {status}: the operation may still take effect after \
                     this status, which would cause false positives; remove it, so that the \
                     outcome is indeterminate"
                )
            })
            .chain(unknown)
            .collect()
    }
}
