//! Which systems of a user can run in the simulator, and how their nodes start there.

use super::SystemConfig;
use super::simulated_clients::{CLIENTS_FLAG, ClientSettings, SETTINGS_FILE, server_addresses};
use super::start::STDIO_NODE_FLAG;
use std::collections::BTreeMap;
use std::error::Error;
use std::io;
use targets_clients::description::{Speaks, Start};
use targets_clients::maelstrom;
use targets_clients::seat::Seat;
use targets_clients::template::escape_foreign_braces;
use targets_clients::workload::Workload;
use targets_core::environment::Capabilities;
use targets_core::links::LinkMatrix;
use targets_core::node_settings::NodeSettings;
use targets_core::simulation::Simulation;
use targets_core::system::SimulationSpec;
use targets_linux::namespace::address;
use targets_virtual_time::servers::{self, Launcher, Launches, Lines, ServerWorld, Transport};
use targets_virtual_time::virtual_time::{ASSERTIONS, DATA_DIRECTORY, Launch, ProcessSpec};

/// Any other variable of the user's shell would make a replay depend on that shell.
const INHERITED: [&str; 2] = ["HOME", "PATH"];

const FIXED: [(&str, &str); 6] = [
    ("ANTITHESIS_OUTPUT_DIR", ASSERTIONS.0),
    ("ANTITHESIS_SDK_LOCAL_OUTPUT", ASSERTIONS.1[0]),
    ("LANG", "C.UTF-8"),
    // A cache that one run writes would change what the next one does.
    ("PYTHONDONTWRITEBYTECODE", "1"),
    ("TMPDIR", "/dev/shm"),
    ("TZ", "UTC"),
];

impl SystemConfig {
    /// What keeps this system out of the simulator, if anything does.
    pub fn why_not_simulated(&self) -> Option<&'static str> {
        let (file, system) = (&self.description, &self.description.system);
        let is_maelstrom = system.speaks == Some(Speaks::Maelstrom);
        let has_steps =
            file.has_commands() || file.leader.is_some() || file.cluster.all().next().is_some();
        let has_image = system.image.is_some() || file.roles.values().any(|it| it.image.is_some());
        let reasons = [
            (file.runs_already(), "its nodes are running already"),
            (
                file.faults.values().any(|it| it.is_offline() || it.uses_shared_directory()),
                "commands on stopped nodes and {shared} are not supported",
            ),
            (has_image, "`image` is not supported"),
            (file.client.has("commands"), "test commands are not supported"),
            (
                is_maelstrom && system.serves.as_deref() == Some("kafka"),
                "offset commits are not supported",
            ),
            (
                is_maelstrom && (!file.roles.is_empty() || file.workload.is_some()),
                "it has roles or its own workload",
            ),
            (file.has_role_after_setup(), "`after = \"setup\"` is not supported in the simulator"),
            (
                is_maelstrom && has_steps,
                "[cluster], [leader] and [faults] are not supported for Maelstrom nodes",
            ),
        ];
        reasons.into_iter().find_map(|(applies, why)| applies.then_some(why))
    }

    /// The faults that the simulator supports for a user's system.
    pub fn simulated_capabilities(&self) -> Capabilities {
        servers::capabilities()
    }

    /// The variables that simulated nodes get from this process.
    pub fn inherited_variables() -> BTreeMap<String, String> {
        let value = |name: &&str| Some(((*name).to_owned(), std::env::var(name).ok()?));
        INHERITED.iter().filter_map(value).collect()
    }

    pub(super) fn simulate(
        &self,
        spec: &SimulationSpec,
    ) -> Result<Box<dyn Simulation>, Box<dyn Error>> {
        let system = &self.description.system;
        self.why_not_simulated().map_or(Ok(()), Err)?;
        let lines = match system.speaks {
            Some(Speaks::Maelstrom) => {
                let workload = Workload::named(system.serves.as_deref());
                let (workload, _) = workload.ok_or("unknown workload")?;
                Some(maelstrom::simulated_lines(system, workload, spec))
            }
            None => None,
        };
        let launches = self.launches(spec, lines)?;
        Ok(Box::new(ServerWorld::new(launches, spec)))
    }

    fn launches(
        &self,
        spec: &SimulationSpec,
        lines: Option<Lines>,
    ) -> Result<Launches, Box<dyn Error>> {
        let (file, topology) = (&self.description, self.description.topology(spec.nodes));
        let labels = topology.labels();
        let names = labels.iter().map(|label| label.name.clone()).chain(["clients".to_owned()]);
        let hosts: Vec<_> =
            LinkMatrix::clear(spec.nodes).endpoints().map(address).zip(names).collect();
        let base = |at: usize, logs_stdout| Launch {
            sync_us: spec.calm.sync_us,
            address: lines.is_none().then_some(hosts[at].0),
            hosts: hosts.clone(),
            logs_stdout,
            ..Launch::default()
        };
        let bases = Vec::from_iter((0..labels.len()).map(|me| base(me, lines.is_none())));
        let launcher = Box::new(NodeLauncher { config: self.clone(), bases });
        let nodes = (0..labels.len()).map(|me| launcher.launch(me, &NodeSettings::new()));
        let nodes = nodes.collect::<Result<Vec<_>, _>>()?;
        let (mut start_order, spares) = (topology.start_order(), file.spare_members(&topology));
        start_order.iter_mut().for_each(|group| group.retain(|it| !spares.contains(it)));
        if let Some(lines) = lines {
            return Ok(Launches {
                nodes,
                launcher,
                start_order,
                transport: Transport::Lines(lines),
                leader_log: None,
            });
        }
        let settings = ClientSettings::new(self, self.folder.canonicalize()?, spec);
        let mut variables = fixed_variables();
        let value = |name: String| Some((name.clone(), std::env::var(name).ok()?));
        variables.extend(self.variables().into_iter().filter_map(value));
        let words = vec!["/proc/self/exe".to_owned(), CLIENTS_FLAG.to_owned()];
        let clients = Launch {
            processes: vec![self.process(words, &variables)?],
            files: vec![(SETTINGS_FILE.to_owned(), serde_json::to_string(&settings)?)],
            ..base(nodes.len(), false)
        };
        let probe = file.leader.clone().unwrap_or_default();
        let pattern = probe.log.map(|pattern| regex::Regex::new(&pattern)).transpose()?;
        let leader_log = pattern.map(|pattern| (pattern, topology.select(probe.on.as_deref())));
        Ok(Launches {
            nodes,
            launcher,
            start_order,
            transport: Transport::Tcp(clients),
            leader_log,
        })
    }

    /// A node with one process for each of `starts`, which may name a user.
    fn launch(
        &self,
        seat: Seat<'_>,
        starts: &[(Start, Option<&str>)],
        base: &Launch,
    ) -> Result<Launch, Box<dyn Error>> {
        let (seat, mut launch) = (Seat { data: DATA_DIRECTORY, ..seat }, base.clone());
        for (start, user) in starts {
            let mut variables = fixed_variables();
            let user = user.filter(|it| !it.is_empty() && nix::unistd::geteuid().is_root());
            let account = user.map(targets_clients::launch::find_account).transpose()?;
            let user = account.as_ref().map(|it| (it.uid, it.gid));
            variables.extend(
                account.map(|it| ("HOME".into(), it.home.unwrap_or(DATA_DIRECTORY.into()))),
            );
            for (name, value) in &start.environment {
                variables.insert(name.clone(), seat.fill(value)?);
            }
            let words = seat.fill_words(&start.start.words()?)?;
            words.first().ok_or("no start command: set `start`")?;
            launch.processes.push(ProcessSpec { user, ..self.process(words, &variables)? });
        }
        for (name, template) in &self.files {
            launch.files.push((seat.file(name), seat.fill(&escape_foreign_braces(template))?));
        }
        Ok(launch)
    }

    fn process(
        &self,
        words: Vec<String>,
        variables: &BTreeMap<String, String>,
    ) -> io::Result<ProcessSpec> {
        Ok(ProcessSpec {
            words,
            user: None,
            directory: self.folder.canonicalize()?.to_string_lossy().into_owned(),
            environment: variables.iter().map(|(name, value)| format!("{name}={value}")).collect(),
        })
    }
}

#[derive(Debug)]
struct NodeLauncher {
    config: SystemConfig,
    /// Each node without its processes and files.
    bases: Vec<Launch>,
}

impl Launcher for NodeLauncher {
    fn launch(&self, me: usize, settings: &NodeSettings) -> Result<Launch, Box<dyn Error>> {
        let (config, count) = (self.config.of_node(settings), self.bases.len() as u8);
        let (file, topology) = (&config.description, config.description.topology(count));
        let (labels, addresses) = (topology.labels(), server_addresses(count));
        let non_members = &file.non_members_at_start(&topology, settings);
        let (node, seat) = (
            &topology.nodes()[me],
            Seat { labels: &labels, non_members, ..Seat::new(me, &addresses) },
        );
        let roles = file
            .roles_on(node)
            .map(|(_, role)| (file.start_of(role, settings), role.user.as_deref()));
        let mut launch = config.launch(seat, &Vec::from_iter(roles), &self.bases[me])?;
        if file.uses_stdio(&node.role) {
            let wrapper = ["/proc/self/exe", STDIO_NODE_FLAG].map(String::from);
            launch.processes[0].words.splice(..0, wrapper);
        }
        Ok(launch)
    }
}

fn fixed_variables() -> BTreeMap<String, String> {
    let mut variables = SystemConfig::inherited_variables();
    variables.extend(FIXED.map(|(name, value)| (name.to_owned(), value.to_owned())));
    variables
}
