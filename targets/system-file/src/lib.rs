//! Systems of somebody's own, described by a file instead of written for this program.
//!
//! ```text
//!   file          the whole file                     description   its parts
//!   clients       a driver for each client protocol, and the table of them
//!   roles         the kinds of nodes                 steps         set-up, leader probe, faults
//!   operator      runs those steps                   leader        follows who leads
//!   saving        what they save
//!   supervisor    several processes on one node
//!   launch        a node's command                   start         when a node is ready
//!   template      places that are filled in          seat          what they stand for at a node
//!   answer        what answers mean                  diagnosis     why an answer is none, for `try`
//!   shape         what an operation can return       exact_json    JSON without rounding
//!   settings      the values of `[vary]`             simulation    its start in the simulator
//!   greeting      the first requests                 simulated_clients   its clients there
//!   membership    leaving and joining                node_counts   `nodes` as a list
//!   effects       the table `[effects]`              queries       listings and invariants
//!   per_node      versions and settings that differ between nodes
//!   assertions    what the Antithesis SDKs report from nodes and test commands
//!   versions      asks the nodes for their versions  test_commands runs them in containers
//!   maelstrom     nodes that speak Maelstrom's protocol; workload: what these serve
//! ```
//!
//! To everybody else such a system is a [`System`] like the bundled ones: its nodes live where
//! theirs do, and the same faults, workloads and checkers meet it.

#![allow(missing_docs, reason = "for items that are not public API")]

pub mod assertions;
mod conditions;
mod effects;
mod file;
pub mod greeting;
mod leader;
mod member_commands;
mod member_state;
mod membership;
mod node_counts;
mod node_probe;
mod operator;
mod pages;
mod per_node;
mod queries;
mod saving;
mod service_assertions;
mod settings;
mod simulated_clients;
mod simulation;
mod start;
mod steps;
mod supervisor;
mod test_commands;
mod versions;

pub use conditions::{is_operational_error, names_failed_assertion};
pub use effects::Effects;
pub use file::SystemFile;
pub use leader::LeaderWatch;
pub use membership::Membership;
pub use node_probe::NodeProbe;
pub use operator::{Operator, StepError};
pub use pages::PARTIAL_LISTING;
pub use simulated_clients::{CLIENTS_FLAG, serve_clients};
pub use start::{STDIO_NODE_FLAG, become_stdio_node};
pub use steps::{ClusterSteps, FaultCommand, LeaderProbe, Step, Timeout};
pub use test_commands::CommandClient;

use per_node::StartTemplate;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use targets_clients::description::{Ready, Speaks};
use targets_clients::drivers::{ConfigError, Connection, SqlForms, StorableHeaders};
use targets_clients::roles::{Topology, TopologyNode};
use targets_clients::user_workload::UserOperation;
use targets_core::address_book::AddressBook;
use targets_core::client::AnyClient;
use targets_core::interfaces::Interface;
use targets_core::markers::MarkingClient;
use targets_core::node::{NodeConfig, NodeError};
use targets_core::node_settings::{NodeSettings, SETTINGS_VARIABLE};
use targets_core::remote_client::Language;
use targets_core::simulation::Simulation;
use targets_core::system::{ClientSeat, Draw, Setup, SetupError, SimulationSpec, System};
use targets_core::{saved_values, secrets};

/// The protocol that a node's file names if its system is one of these: all that there is to know
/// stands in the file.
pub const PROTOCOL: &str = "own";

/// What nodes and clients are told.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct SystemConfig {
    /// The folder of the description: relative paths begin there.
    pub folder: PathBuf,
    /// What stands in it.
    pub description: SystemFile,
    /// The headers of the readiness request, since a node's description has none.
    #[serde(default, skip_serializing_if = "StorableHeaders::is_empty")]
    ready_headers: StorableHeaders,
    /// The templates of `{file:PATH}`, since a node may not have the description's directory.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    files: BTreeMap<String, String>,
    /// The range of the sizes that clients pad values to, in bytes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    value_size: Option<(u32, u32)>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    marks_values: bool,
    #[serde(default, skip_serializing_if = "SqlForms::is_plain")]
    sql: SqlForms,
    /// The value of `nodes`, if it is a list.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    node_counts: Vec<u8>,
    /// The description and the templates as they are written, if they have settings that vary.
    #[serde(skip)]
    written: Option<Box<(SystemFile, BTreeMap<String, String>)>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    start_template: Option<Box<StartTemplate>>,
    /// Whether this is a stored copy that lacks headers or keys, because they may be secrets.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_redacted: bool,
}

impl SystemConfig {
    /// What a description in this folder says, with what follows from it.
    pub fn new(folder: PathBuf, mut description: SystemFile) -> Self {
        let written = (!description.vary.is_empty())
            .then(|| Box::new((description.clone(), BTreeMap::new())));
        if written.is_some() {
            description = description.with_settings(&BTreeMap::new());
        }
        // Keys in a store that others use say whose they are. Other clients' keys always do.
        let client = &description.client;
        let has_own_keys = client.has("key-prefix") || client.requests().next().is_some();
        if description.runs_already() && client.has("etcd") && !has_own_keys {
            description.client.set("key-prefix", "tribunal/".into());
        }
        if let Ok(driver) = description.driver() {
            driver.expand(&mut description.system, &mut description.client);
        }
        Self {
            folder,
            description,
            ready_headers: StorableHeaders::new(),
            files: BTreeMap::new(),
            value_size: None,
            marks_values: false,
            sql: SqlForms::default(),
            node_counts: Vec::new(),
            is_redacted: false,
            start_template: written
                .as_ref()
                .and_then(|it| StartTemplate::new(it, &BTreeMap::new())),
            written,
        }
    }

    /// Reads its JSON. Callers share this one copy of the large deserializer.
    pub fn from_json(json: &Value) -> Result<Self, serde_json::Error> {
        Self::deserialize(json)
    }

    /// The same with these values of `[vary]` in place of the defaults.
    pub fn with_settings(&self, chosen: &BTreeMap<String, String>) -> Self {
        let Some((description, files)) = self.written.as_deref() else { return self.clone() };
        let fill = |(path, text): (&String, &String)| {
            (path.clone(), description.fill_settings(text, chosen))
        };
        Self {
            files: files.iter().map(fill).collect(),
            value_size: self.value_size,
            marks_values: self.marks_values,
            sql: self.sql.clone(),
            node_counts: self.node_counts.clone(),
            is_redacted: self.is_redacted,
            written: self.written.clone(),
            start_template: self.written.as_ref().and_then(|it| StartTemplate::new(it, chosen)),
            ..Self::new(self.folder.clone(), description.with_settings(chosen))
        }
    }

    /// The range of the sizes that clients pad values to, unless `[client]` decides.
    pub fn value_size(&self) -> Option<(u32, u32)> {
        self.value_size
    }

    /// Whether its clients write marked values.
    pub fn marks_values(&self) -> bool {
        self.marks_values
    }

    /// The same with or without marked values; nothing if that changes nothing or is not supported.
    pub fn with_markers(&self, marks_values: bool) -> Option<Self> {
        (marks_values != self.marks_values).then_some(())?;
        let (interface, driver) =
            (self.description.interface().ok()?, self.description.driver().ok()?);
        targets_clients::drivers::Encoding::check_longer_values(interface, driver).ok()?;
        Some(Self { marks_values, ..self.clone() })
    }

    /// The same with another [`Self::value_size`].
    ///
    /// # Errors
    /// Its clients cannot pad values, or not to that size.
    pub fn with_value_size(&self, value_size: Option<(u32, u32)>) -> Result<Self, ConfigError> {
        if let Some((min, max)) = value_size {
            let file = &self.description;
            targets_clients::drivers::Encoding::check_padding(
                &file.client,
                file.interface()?,
                file.driver()?,
            )?;
            if min.max(max) as usize > targets_clients::drivers::VALUE_BYTES_MAX {
                return Err(format!(
                    "the limit is {} bytes",
                    targets_clients::drivers::VALUE_BYTES_MAX
                )
                .into());
            }
        }
        Ok(Self { value_size, ..self.clone() })
    }

    /// The same with this value of [`SqlForms::OPTION`]; nothing if that changes nothing.
    ///
    /// # Errors
    /// It names an unknown form.
    pub fn with_sql(&self, forms: Option<&str>) -> Result<Option<Self>, ConfigError> {
        let sql = forms.map(SqlForms::parse).transpose()?.unwrap_or_default();
        Ok((sql != self.sql).then(|| Self { sql, ..self.clone() }))
    }

    /// Sets the number of nodes of a role, under every setting of `[vary]`.
    pub fn set_role_count(&mut self, role: &str, count: u8) {
        let written = self.written.as_mut().map(|written| &mut written.0);
        let template = self.start_template.as_mut().map(|template| &mut template.file);
        for file in written.into_iter().chain(template).chain([&mut self.description]) {
            file.roles.entry(role.to_owned()).and_modify(|role| role.count = Some(count));
        }
    }

    /// Reads the templates that the description and its templates name with `{file:PATH}`.
    ///
    /// # Errors
    /// One is unreadable, too large, or has an unknown placeholder.
    pub fn read_files(&mut self) -> Result<(), ConfigError> {
        let named = |text: &str| {
            targets_clients::seat::files_in(text).map(str::to_owned).collect::<Vec<_>>()
        };
        let mut paths = named(&serde_json::to_string(&self.description).unwrap_or_default());
        for (.., variant) in self.variants() {
            paths.extend(named(&serde_json::to_string(&variant.description).unwrap_or_default()));
        }
        while let Some(path) = paths.pop() {
            if self.files.contains_key(&path) {
                continue;
            }
            let text = targets_core::user_input::read_settings_file(self.folder.join(&path))
                .map_err(|error| format!("{{file:{path}}} cannot be read: {error}"))?;
            let text = text.replace("\r\n", "\n");
            self.written.iter_mut().for_each(|it| drop(it.1.insert(path.clone(), text.clone())));
            let text = self.description.fill_settings(&text, &BTreeMap::new());
            self.description.check_template(&path, &text)?;
            paths.extend(named(&text));
            self.files.insert(path, text);
        }
        if let Some(written) = &self.written {
            self.start_template = StartTemplate::new(written, &BTreeMap::new());
        }
        Ok(())
    }

    /// For each node, the port that accepts connections once it is ready; 0 if it has none.
    pub fn ready_ports(&self, topology: &Topology) -> Vec<u16> {
        start::ready_ports(&self.description, topology)
    }

    /// The port of a node that its users connect to, if the file names one. `nodes` are the
    /// addresses of all.
    pub fn service_port(&self, node: usize, nodes: &[std::net::SocketAddr]) -> Option<u16> {
        start::service_port(&self.description, targets_clients::seat::Seat::new(node, nodes))
    }

    /// A checksum of the description and its templates.
    pub fn fingerprint(&self) -> u32 {
        crc32fast::hash(&[self.texts().as_bytes(), self.node_counts()].concat())
    }

    /// Every text that may name an environment variable.
    fn texts(&self) -> String {
        serde_json::to_string(&(&self.description, &self.files)).unwrap_or_default()
    }

    /// The secrets in the parts of the description that are not stored.
    fn literal_secrets(&self) -> Vec<String> {
        let mut found = self.description.whole_client().literal_secrets();
        let of_leader = self.description.leader.iter().flat_map(|probe| &probe.client);
        found.extend(of_leader.flat_map(targets_clients::drivers::ClientConfig::literal_secrets));
        let operations = self.description.steps().filter_map(|step| step.operation());
        found.extend(operations.flat_map(|it| it.literal_secrets()));
        found
    }

    /// Looks for mistakes that can be seen without starting anything.
    ///
    /// # Errors
    /// The first one, with what to do.
    pub fn check(&self) -> Result<(), ConfigError> {
        if let Some(written) = &self.written {
            written.0.check_settings(&serde_json::to_string(written).unwrap_or_default())?;
        }
        self.description.check()?;
        self.check_node_counts()?;
        self.check_per_node_settings()?;
        let driver = self.description.driver()?;
        let addresses = driver.addresses(&self.description.direct_client());
        addresses.iter().try_for_each(|address| driver.check_address(address))
    }

    /// The port that shows whether a node is ready, if the description says one.
    pub fn port(&self) -> Option<u16> {
        start::port(&self.description)
    }

    /// The port that clients use. It is 7000, the default port of nodes, for `{port}`.
    pub fn client_port(&self) -> Option<u16> {
        start::client_port(&self.description)
    }

    /// The environment variables that the description names.
    pub fn variables(&self) -> Vec<String> {
        let text = self.texts();
        let mut names: Vec<String> = secrets::variables_in(&text).map(str::to_owned).collect();
        names.sort();
        names.dedup();
        names
    }
}

/// A system that a file describes.
#[derive(Debug)]
pub struct ExternalSystem(SystemConfig);

impl ExternalSystem {
    /// The system of a configuration that passed [`SystemConfig::check`]. From now on, this process
    /// masks the values of its `{env:NAME}` placeholders, the credentials of its clients, and those
    /// in the environment that its nodes and commands inherit.
    pub fn new(config: SystemConfig) -> Self {
        secrets::register_named_in(&config.texts());
        secrets::register_literals(config.literal_secrets());
        secrets::register_inherited();
        Self(config)
    }

    /// Its configuration, secrets included.
    pub fn config(&self) -> &SystemConfig {
        &self.0
    }
}

/// Becomes a node of such a system. Comes back only if that fails.
///
/// # Errors
/// Why not.
pub fn run(file: &Path, config: &NodeConfig) -> Result<(), NodeError> {
    let read = SystemConfig::from_json(&config.options);
    let refuse = |error: serde_json::Error| NodeError::Config {
        path: file.to_owned(),
        reason: error.to_string(),
    };
    let settings = std::env::var(SETTINGS_VARIABLE).ok().map(|it| serde_json::from_str(&it));
    let settings: NodeSettings = settings.transpose().map_err(refuse)?.unwrap_or_default();
    for (name, value) in &settings {
        if let Some(name) = name.strip_prefix(saved_values::SETTING_PREFIX) {
            saved_values::save(name, value);
        }
    }
    let configuration = read.map_err(refuse)?.of_node(&settings);
    let system = &configuration.description.system;
    Err(match system.speaks {
        Some(Speaks::Maelstrom) => targets_clients::maelstrom::become_node(
            file,
            config,
            system,
            (&configuration.folder, &configuration.files),
        ),
        None => start::become_node(file, config, &configuration, &settings),
    })
}

impl System for ExternalSystem {
    fn survives(&self) -> &'static [&'static str] {
        &[]
    }

    fn configure(&self, _: &Setup<'_>) -> Result<Value, SetupError> {
        // Nothing that is stored may hold a secret.
        let mut configuration = self.0.clone();
        configuration.description.client = self.0.description.client.redacted();
        if let Some(LeaderProbe { client: Some(client), .. }) =
            &mut configuration.description.leader
        {
            *client = client.redacted();
        }
        if let Some(workload) = &mut configuration.description.workload
            && self.0.description.has_http_client()
        {
            workload.operations.values_mut().for_each(UserOperation::redact);
        }
        let SystemFile { cluster, effects, .. } = &mut configuration.description;
        let of_effects = effects.iter_mut().flat_map(|it| &mut it.pending);
        cluster.all_mut().chain(of_effects).for_each(Step::redact);
        configuration.is_redacted |= configuration.description != self.0.description;
        let SystemFile { system, roles, .. } = &self.0.description;
        let mut ready = roles.values().map(|role| &role.ready).chain([&system.ready]);
        let mut steps = self.0.description.steps();
        if ready.any(|it| matches!(it, Some(Ready::Request(_))))
            || steps.any(|it| it.request.is_some())
        {
            configuration
                .ready_headers
                .extend(targets_clients::drivers::storable_headers(&self.0.description.client));
        }
        Ok(serde_json::to_value(configuration).expect("a description holds nothing but data"))
    }

    fn election_ms(&self, _: &Value) -> u64 {
        0
    }

    fn draw(&self, _: &Draw<'_>) -> Vec<(&'static str, String)> {
        Vec::new()
    }

    fn relies_on_clocks(&self, _: &dyn Fn(&str) -> Option<String>) -> bool {
        false
    }

    fn changes_members(&self) -> bool {
        false
    }

    fn language(&self, _: Interface) -> Box<dyn Language> {
        unreachable!("clients of such a system speak its own language")
    }

    fn run(&self, file: &Path, config: NodeConfig) -> Result<(), NodeError> {
        run(file, &config)
    }

    fn simulate(&self, spec: SimulationSpec) -> Result<Box<dyn Simulation>, serde_json::Error> {
        self.0.simulate(&spec).map_err(serde::de::Error::custom)
    }

    fn is_a_program(&self) -> bool {
        true
    }

    fn beside(&self, book: AddressBook) -> Option<Box<dyn FnOnce() + Send>> {
        self.0.description.system.speaks.map(|Speaks::Maelstrom| {
            Box::new(move || targets_clients::maelstrom::serve_beside(&book))
                as Box<dyn FnOnce() + Send>
        })
    }

    fn has(&self, f: &str) -> bool {
        self.0.description.has(f)
    }

    fn followers(
        &self,
        seat: &ClientSeat<'_>,
        book: &AddressBook,
        count: u32,
    ) -> Result<Vec<AnyClient>, String> {
        let ClientSeat { interface, options, log, tap, .. } = *seat;
        let SystemConfig { folder, description, .. } = &self.0;
        let (system, client) = (&description.system, &description.whole_client());
        let mut connection = Connection::new(folder, system, client, interface, book);
        connection.options = options;
        connection.log = log;
        connection.tap = tap;
        connection.count = count;
        connection.value_size = self.0.value_size;
        connection.compares_views = description.compares_views();
        connection.sql = Some(&self.0.sql);
        connection.connect_commands = Some(test_commands::connect);
        let clients = description.driver().and_then(|driver| driver.connect(&connection));
        let clients = clients.map_err(|error| error.to_string())?;
        let mark = |client| {
            if self.0.marks_values { Box::new(MarkingClient(client)) as AnyClient } else { client }
        };
        Ok(clients.into_iter().map(mark).collect())
    }
}

#[cfg(test)]
mod driver_tests;
