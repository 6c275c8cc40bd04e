//! The settings of a case. A new setting is one field here, and one line of [`CaseSpec::flags`].

use super::branch::Branch;
use super::checks::{self, CheckSetting};
use super::values::{
    AttemptMode, Baseline, Fabric, StopOn, clients, count_range, duration, mix, node_count,
    size_range, us_range, warning_code,
};
use crate::exit::Failure;
use crate::terminal::Progress;
use checkers_core::reason::Reason;
use clap::{Args, FromArgMatches};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::LazyLock;
use std::time::Duration;
use targets_core::persistence::DiskModel;

pub(super) const DEFAULT_STORE: &str = "store";

/// Declares [`CaseSpec`] and [`PartialSpec`] from one list of settings.
macro_rules! settings {
    ($($(#[$attribute:meta])* $name:ident: $type:ty,)*) => {
        /// Every setting of a case. Child processes and `run.json` get it as JSON.
        #[derive(Clone, Debug, PartialEq, Args, Serialize, Deserialize)]
        #[serde(default)]
        #[doc(hidden)] pub struct CaseSpec {
            $($(#[$attribute])* pub $name: $type,)*
        }

        /// The settings of one source: a command line, a test of a suite, or a system file.
        #[derive(Clone, Debug, Default, PartialEq)]
        #[doc(hidden)] pub struct PartialSpec {
            $(pub $name: Option<$type>,)*
        }

        impl PartialSpec {
            /// The settings of `spec` whose field names are selected.
            pub fn select(spec: CaseSpec, is_selected: impl Fn(&str) -> bool) -> Self {
                Self { $($name: is_selected(stringify!($name)).then_some(spec.$name),)* }
            }

            /// The field names of the settings that it has.
            pub fn names(&self) -> Vec<&'static str> {
                let names = [$(self.$name.as_ref().map(|_| stringify!($name)),)*];
                names.into_iter().flatten().collect()
            }

            fn or(self, lower: Self) -> Self {
                Self { $($name: self.$name.or(lower.$name),)* }
            }

            fn or_complete(self, lower: CaseSpec) -> CaseSpec {
                CaseSpec { $($name: self.$name.unwrap_or(lower.$name),)* }
            }
        }
    };
}

settings! {
    /// The system under test: a bundled system (tribunal list targets) or a system file
    #[arg(default_value = "tribunal.toml")]
    target: String,
    /// Treat the target as an Antithesis test directory: a Compose file whose services have test
    /// commands
    #[arg(long, help_heading = "Cluster")]
    antithesis: bool,
    /// Workload to run (tribunal list workloads); "all" runs every compatible workload in turn
    /// [default: the most thorough one for the target]
    #[arg(short, long, default_value = "auto", hide_default_value = true)]
    #[arg(help_heading = "Workload")]
    workload: String,
    /// Use services of this Compose file as the nodes; select them with --nodes a,b,c
    #[arg(long, value_name = "FILE", value_hint = clap::ValueHint::FilePath)]
    #[arg(help_heading = "Cluster")]
    compose: Option<PathBuf>,
    /// Use the running Compose project, with its data, instead of starting a private copy
    #[arg(long, help_heading = "Cluster")]
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    running_project: bool,
    /// Environment of the nodes; remote ones take an argument, as in ssh:INVENTORY or k8s:FILE
    #[arg(long, default_value = "local")]
    #[arg(help_heading = "Cluster", value_name = "ENVIRONMENT")]
    on: String,
    /// Comma-separated faults or fault groups to inject, or "none"; "default,-power" excludes a
    /// group (tribunal list faults)
    #[arg(short, long, default_value = "mixed", value_delimiter = ',')]
    #[arg(help_heading = "Faults", alias = "nemesis", allow_hyphen_values = true)]
    faults: Vec<String>,
    /// Inject scripted faults instead of random ones: steps such as "isolate the leader; wait for a
    /// new leader; heal", or a file that contains them
    #[arg(long, value_name = "STEPS|FILE", overrides_with = "scenario", help_heading = "Faults")]
    scenario: Option<String>,
    /// Begin with a power failure of all nodes, and then isolate and pause the leader or else each
    /// node, as far as the system and the other faults allow
    #[arg(long, help_heading = "Faults")]
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    opening: bool,
    /// What survives a power failure: ext4, posix or bytes, each harsher than the one before
    /// [default: ext4]
    #[arg(long, value_name = "MODEL", help_heading = "Faults")]
    disk_model: Option<DiskModel>,
    /// Record a run without faults, then check the recovery from up to this many states that a
    /// power failure could have left; for a cluster, only during its first start
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=10_000_000))]
    #[arg(value_name = "N", help_heading = "Faults")]
    crash_states: Option<u32>,
    /// Skip requested faults that are unavailable on this machine instead of failing
    #[arg(long, help_heading = "Faults")]
    allow_missing_faults: bool,
    /// Seed for all random choices [default: random]
    #[arg(long)]
    seed: Option<u64>,
    /// Duration of the workload and fault injection, such as 60s or 5m
    #[arg(long, default_value = "30s", value_parser = duration, value_name = "DURATION")]
    #[arg(help_heading = "Workload", alias = "time-limit")]
    time: Duration,
    /// Number of nodes, or the names of the --compose services [default: as in the system file; 5
    /// for a bundled system]
    #[arg(hide_default_value = true)]
    #[arg(long, default_value = "5", value_parser = node_count, value_name = "NUMBER|A,B,...")]
    #[arg(help_heading = "Cluster", alias = "node-count")]
    nodes: u8,
    /// The names in `--nodes`, or those that the environment gives its nodes.
    #[arg(skip)]
    services: Vec<String>,
    /// The command of `tribunal exec`, which takes the place of the workload.
    #[arg(skip)]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    command: Vec<String>,
    /// Allow the command to run against a cluster that outlives the run, whatever it writes
    #[arg(long, hide = true, help_heading = "Cluster")]
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    safe: bool,
    /// With this, the command may fail under the scenario, as in `tribunal exec --explore`.
    #[arg(skip)]
    #[serde(skip_serializing_if = "Option::is_none")]
    attempt: Option<AttemptMode>,
    /// The attempts that earlier releases have stored have none.
    #[arg(skip)]
    #[serde(skip_serializing_if = "Option::is_none")]
    baseline: Option<Baseline>,

    /// Total number of concurrent clients
    #[arg(long, default_value_t = 10, value_parser = clients)]
    #[arg(help_heading = "Workload", alias = "concurrency", value_name = "N")]
    clients: u32,
    /// Multiply the clients by the number of nodes, as `--concurrency 2n` does
    #[arg(long, hide = true)]
    clients_per_node: bool,
    /// Target operations per second across all clients; 0 for unlimited [default: 3000; 100 in
    /// simulation]
    #[arg(long, help_heading = "Workload")]
    rate: Option<u32>,
    /// Reduce the load to this many operations per second between faults; --rate then applies in
    /// bursts around them
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..))]
    #[arg(help_heading = "Workload", value_name = "RATE")]
    idle_rate: Option<u32>,
    /// Number of keys in use at a time [default: a fifth of the clients, at least 2]
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    #[arg(help_heading = "Workload", alias = "key-count", value_name = "N")]
    keys: Option<u32>,
    /// Number of operations on a key before it is replaced by a new one
    #[arg(long, default_value = "150..250", value_parser = count_range, value_name = "MIN..MAX")]
    #[arg(help_heading = "Workload")]
    ops_per_key: (u32, u32),
    /// Relative weights of reads, writes and compare-and-sets
    #[arg(long, default_value = "2,1,1", value_parser = mix, value_name = "READ,WRITE,CAS")]
    #[arg(help_heading = "Workload")]
    mix: (u32, u32, u32),
    /// Pad written values to this many bytes, at most 524288, so that the system's files grow
    #[arg(long, value_parser = size_range, value_name = "BYTES|MIN..MAX")]
    #[arg(help_heading = "Workload")]
    value_size: Option<(u32, u32)>,
    /// Enable this planted bug in the target (tribunal show TARGET)
    #[arg(long, help_heading = "Cluster")]
    bug: Option<String>,
    /// Check against this consistency model instead of the one that the target claims (tribunal
    /// list consistency)
    #[arg(long, value_name = "MODEL")]
    #[arg(help_heading = "Checking", aliases = ["consistency", "consistency-models"])]
    claim: Option<String>,
    /// Set a target or workload option; may be repeated (tribunal show NAME)
    #[arg(long = "set", value_name = "NAME=VALUE")]
    options: Vec<String>,
    /// The values of the system file's `[vary]` settings.
    #[arg(skip)]
    vary: BTreeMap<String, String>,
    /// Which node each request is sent to
    #[arg(
        long,
        default_value = "mixed",
        value_name = "POLICY",
        help = "Which node each request is sent to: mixed, fixed, round-robin, random, leader, \
                by-key, least-open, or weighted:3,1,1,...",
        help_heading = "Workload"
    )]
    ask: String,
    /// Client timeout for each operation
    #[arg(long, default_value = "1s", value_parser = duration, value_name = "DURATION")]
    #[arg(help_heading = "Workload")]
    op_timeout: Duration,
    /// Mean interval between faults of one class [default: depends on the class]
    #[arg(long, value_parser = duration, value_name = "DURATION")]
    #[arg(help_heading = "Faults", alias = "nemesis-interval")]
    fault_interval: Option<Duration>,
    /// Mean duration of a fault [default: depends on the class]
    #[arg(long, value_parser = duration, value_name = "DURATION", help_heading = "Faults")]
    fault_length: Option<Duration>,
    /// Recovery time between the last fault and the final reads
    #[arg(long, default_value = "2s", value_parser = duration, value_name = "DURATION")]
    #[arg(help_heading = "Faults")]
    settle: Duration,
    /// How nodes are connected
    #[arg(long, value_enum, default_value_t = Fabric::Auto, help_heading = "Cluster")]
    fabric: Fabric,
    /// One-way network latency in simulation
    #[arg(long, default_value = "100us..400us", value_parser = us_range, value_name = "MIN..MAX")]
    #[arg(help_heading = "Simulation")]
    link_delay: (u32, u32),
    /// Disk sync latency in simulation
    #[arg(long, default_value = "300us..1500us", value_parser = us_range, value_name = "MIN..MAX")]
    #[arg(help_heading = "Simulation")]
    sync_delay: (u32, u32),
    /// From this time on, follow another seed, and with STEPS or "none" other faults; may be
    /// repeated
    #[arg(long, value_name = "TIME:SEED[:STEPS]", help_heading = "Simulation")]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    branch: Vec<Branch>,
    /// Configure a built-in check; may be repeated
    #[arg(long = "check", value_name = "KEY=VALUE", long_help = checks::help())]
    #[arg(help_heading = "Checking")]
    checks: Vec<CheckSetting>,
    /// Exit with code 2 if a valid run has warnings, such as dropped or shortened faults
    #[arg(long, help_heading = "Checking")]
    deny_warnings: bool,
    /// Let --deny-warnings pass the warnings with these codes, separated by commas
    #[arg(long, value_delimiter = ',', value_parser = warning_code, value_name = "CODES")]
    #[arg(help_heading = "Checking")]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    accept_warnings: Vec<Reason>,
    /// Time limit for the checkers
    #[arg(long, default_value = "5m", value_parser = duration, value_name = "DURATION")]
    #[arg(help_heading = "Checking")]
    check_budget: Duration,
    /// Stop the workload early on this condition, then heal the faults and check the whole history
    #[arg(long, value_enum, value_name = "CONDITION", help_heading = "Checking")]
    stop_on: Option<StopOn>,
    /// Restart a node that crashes and continue, even with --stop-on; the run is still invalid
    #[arg(long, help_heading = "Checking")]
    restart_crashed: bool,
    /// Record which code of local native programs runs, and write it as LCOV
    #[arg(long, help_heading = "Output")]
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    coverage: bool,
    /// Write values as 16-digit markers, and show the path of a lost one through files and packets
    #[arg(long, help_heading = "Output")]
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    mark_values: bool,
    /// Keep the nodes' data directories in the run directory
    #[arg(long, help_heading = "Output")]
    keep_data: bool,
    /// Directory of stored runs
    #[arg(long, default_value = DEFAULT_STORE, env = "TRIBUNAL_STORE", value_name = "DIR")]
    #[arg(help_heading = "Output")]
    store: PathBuf,
    /// How to show progress on standard error
    #[arg(long, value_enum, default_value_t = Progress::Auto, help_heading = "Output")]
    progress: Progress,
    /// Print one JSON document instead of text
    #[arg(long, help_heading = "Output")]
    json: bool,
    /// Record the events that a scenario can wait for in events.json
    #[arg(long, help_heading = "Output")]
    events: bool,
}

impl Default for CaseSpec {
    fn default() -> Self {
        static DEFAULTS: LazyLock<CaseSpec> = LazyLock::new(|| {
            let matches =
                CaseSpec::augment_args(clap::Command::new("run")).get_matches_from(["run"]);
            CaseSpec::from_arg_matches(&matches).expect("every flag is optional")
        });
        DEFAULTS.clone()
    }
}

impl CaseSpec {
    /// The same case without the settings that no history depends on.
    pub fn portable(&self) -> Self {
        let Self { check_budget, coverage, deny_warnings, keep_data, progress, json, .. } =
            Self::default();
        let store = DEFAULT_STORE.into();
        Self {
            check_budget,
            coverage,
            deny_warnings,
            accept_warnings: Vec::new(),
            keep_data,
            store,
            progress,
            json,
            ..self.clone()
        }
    }

    /// Refuses `--compose` without the names of services, and names without it.
    pub fn check_services(&self) -> Result<(), Failure> {
        match (&self.compose, self.services.is_empty()) {
            (Some(file), true) => Err(Failure::Usage(format!(
                "--compose {}: specify which services are the nodes, such as --nodes a,b,c",
                file.display()
            ))),
            (None, false) => Err(Failure::Usage(format!(
                "--nodes {}: service names require --compose FILE",
                self.services.join(",")
            ))),
            _ => Ok(()),
        }
    }

    /// Moves the options that also have a flag to that setting, if the workload knows them.
    pub fn take_flags_from_options(
        &mut self,
        is_known: impl Fn(&str) -> bool,
    ) -> Result<(), Failure> {
        let settings = std::mem::take(&mut self.options);
        for setting in settings {
            let refuse = |error: String| Failure::Usage(format!("--set {setting}: {error}"));
            match setting.split_once('=').filter(|(name, _)| is_known(name)) {
                Some(("keys", value)) => self.keys = Some(count_range(value).map_err(refuse)?.0),
                Some(("ops-per-key", value)) => {
                    self.ops_per_key = count_range(value).map_err(refuse)?;
                }
                Some(("mix", value)) => self.mix = mix(value).map_err(refuse)?,
                _ => self.options.push(setting),
            }
        }
        Ok(())
    }
}

impl PartialSpec {
    /// These settings, and those of `lower` that they do not override. Options, checks and `[vary]`
    /// settings are overridden one by one.
    pub fn over(mut self, mut lower: Self) -> Self {
        if let (Some(own), Some(others)) = (&mut self.options, &mut lower.options) {
            others.retain(|other| {
                own.iter().all(|it| it.split('=').next() != other.split('=').next())
            });
            own.splice(0..0, others.drain(..));
        }
        if let (Some(own), Some(others)) = (&mut self.checks, &mut lower.checks) {
            own.splice(0..0, others.drain(..));
        }
        if let (Some(own), Some(others)) = (&mut self.accept_warnings, &mut lower.accept_warnings) {
            own.splice(0..0, others.drain(..));
        }
        if let (Some(own), Some(others)) = (&mut self.branch, &mut lower.branch) {
            own.splice(0..0, others.drain(..));
        }
        if let Some(others) = &mut lower.vary {
            others.extend(self.vary.take().into_iter().flatten());
        }
        self.or(lower)
    }

    /// The case with these settings, and the default of every other one.
    pub fn complete(self) -> CaseSpec {
        self.or_complete(CaseSpec::default())
    }
}

impl From<CaseSpec> for PartialSpec {
    fn from(spec: CaseSpec) -> Self {
        Self::select(spec, |_| true)
    }
}
