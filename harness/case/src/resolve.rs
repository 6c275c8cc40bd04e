//! Validates the settings of a case, and resolves its names. Nothing starts before that.

use super::{CaseDraft, TestCase, nodes, scenarios};
use crate::backends::{Selection, why_never};
use checkers::invariants::DeliveryClaim;
use checkers::liveness;
use checkers_core::service::effects::SUBMIT;
use checkers_core::watch;
use harness_config::checks::{Checks, ChecksError};
use harness_config::exit::Failure;
use harness_config::system_file::SystemUnderTest;
use harness_config::terminal::suggest;
use harness_config::{CaseSpec, claim};
use nemesis::catalogue::Entry;
use nemesis::plan::{PlanOptions, PlannedFault, plan_among};
use nemesis::registry;
use nemesis::scenario::is_scheduled_as_scenario;
use std::time::Duration;
use targets_bundled::catalogue::{Interface, PlantedBug, Target};
use targets_clients::user_workload::{OPERATIONS_OPTION, POOLS_OPTION};
use targets_core::environment::Capabilities;
use targets_core::seed::Seed;
use targets_core::system::{Setup, SetupError};
use workloads::catalogue as work;
use workloads::catalogue::WorkloadOption;
use workloads::catalogue::{Phases, Settings, Weights, Workload};
use workloads::choice::{Balancing, NodeChoice};
use workloads::eventual::EVENTUAL;
use workloads::user_operations::UserOperations;

/// The faults of a run whose flags and file name none.
const DEFAULT_FAULTS: &str = "mixed";

impl TestCase {
    /// Validates a case for an environment that supports these primitives. It has no plan yet.
    pub fn validate(draft: CaseDraft, supported: &Capabilities) -> Result<Self, Failure> {
        let environment = draft.environment()?;
        let CaseDraft { system, mut spec } = draft;
        let system = system.with_value_size(spec.value_size)?.with_sql(&spec.options)?;
        let system = system.with_markers(spec.mark_values)?;
        let target = system.target;
        let is_exec = !spec.command.is_empty();
        if let Some(config) = system.configuration.filter(|_| !is_exec) {
            let hint = "without a client, use your own tests: tribunal exec -- COMMAND";
            let refuse = |error| Failure::Usage(format!("{}: {error}\n{hint}", system.argument));
            config.description.require_client().map_err(refuse)?;
        }
        let workload = match spec.workload.as_str() {
            _ if is_exec => &super::service::EXEC,
            DEFAULT_WORKLOAD => default_workload(target)?,
            name => workload(name)?,
        };
        let claim =
            target.claims.iter().find(|(interface, _)| is_exec || *interface == workload.interface);
        let Some((interface, claim)) = claim else {
            return Err(Failure::Usage(format!(
                "workload {} needs the interface {}, which {} does not support; it supports {}\n\
                 see: tribunal show {}",
                workload.name,
                workload.interface.name(),
                target.name,
                fitting(target),
                target.name
            )));
        };
        if let Some(f) = work::lacks(target, workload) {
            let text = format!("workload {} needs {f}, which", workload.name);
            return Err(Failure::Usage(format!("{text} {} does not support", spec.target)));
        }
        let bug = spec.bug.as_deref().map(|name| bug(target, name)).transpose()?;
        spec.take_flags_from_options(|name| workload.has(name))?;
        let (options, mut workload_options) = options(target, workload, &spec)?;
        if let Some(file) = system.configuration.map(|it| &it.description).filter(|_| !is_exec)
            && let Some(own) = file.expanded_workload()
        {
            let pools = serde_json::json!(own.pools).to_string();
            let pools = file.has_operation_templates().then_some((POOLS_OPTION, pools));
            // The options that were given come later, and so take precedence.
            workload_options
                .splice(0..0, pools.into_iter().chain([(OPERATIONS_OPTION, own.option())]));
        }
        let config = config(target, *interface, spec.nodes, bug, &options)?;
        let claim = match &spec.claim {
            _ if is_exec => claim::known(workload.interface, None).map_err(Failure::Usage)?,
            Some(name) => claim::known(workload.interface, Some(name)).map_err(Failure::Usage)?,
            None => claim_with(target, workload.interface, &options).unwrap_or(claim),
        };
        let roster = nodes::roster(nodes::description(target, &config).as_ref(), &spec);
        let hosts = || environment.backend.host_names(environment.argument(), system);
        scenarios::inline(&mut spec, &roster, hosts)?;
        let refuse = |error: &dyn std::fmt::Display, on: &str| {
            Failure::Usage(format!("--faults {}{on}: {error}", spec.faults.join(",")))
        };
        let defaults = default_faults(system, &environment);
        let values = registry::expand_default(&spec.faults, &defaults, &roster.commands);
        let selection = roster.select_faults(&values).map_err(|error| refuse(&error, ""))?;
        let faults = selection
            .planned(
                roster.without_spare_members().victims().len() as u8,
                &offered(supported, target),
            )
            .map_err(|error| refuse(&error, &format!(" with --on {environment}")))?;
        spec.faults = selection.values();
        if spec.time.is_zero() {
            return Err(Failure::Usage("--time must be greater than 0s".into()));
        }
        if spec.op_timeout.is_zero() {
            return Err(Failure::Usage("--op-timeout must be greater than 0s".into()));
        }
        if spec.store.to_str().is_none() {
            let store = spec.store.display();
            return Err(Failure::Usage(format!("--store {store}: the path is not UTF-8")));
        }
        // The options of a user's system are those of its clients.
        of_services(&spec, if system.configuration.is_some() { &[] } else { &options })?;
        of_another_workload(&spec, workload)?;
        let seed = Seed(*spec.seed.get_or_insert_with(random_seed));
        let mut case = Self {
            spec,
            seed,
            target,
            claim,
            bug,
            options,
            config,
            workload,
            workload_options,
            faults,
            system,
            environment,
            plan: Vec::new(),
            operations: None,
            origin: None,
        };
        // Whatever these refuse must be refused before anything is started.
        case.parse_checks().map_err(|error| Failure::Usage(error.to_string()))?;
        case.check_user_calls()?;
        case.check_scenarios(&offered(supported, target), &selection)?;
        case.check_disk_settings(supported)?;
        case.choice()?;
        case.phases()?;
        if let Ok(operations) = UserOperations::of(&case.settings()) {
            case.workload = operations.describe(workload);
        }
        Ok(case)
    }

    /// Its `[workload]`, if that is in use and has a model program.
    pub fn modelled_workload(&self) -> Option<&targets_clients::user_workload::UserWorkload> {
        let declared = self.system.configuration?.description.workload.as_ref();
        declared.filter(|it| !it.model.is_missing() && self.workload.has_user_operations)
    }

    /// Whether hunts and minimization may leave out functions. A user's checker may need them all.
    pub fn may_omit_functions(&self) -> bool {
        let is_only_modelled = self.modelled_workload().is_some_and(|it| it.checker.is_missing());
        self.workload.has(WorkloadOption::WITHOUT.name)
            && (is_only_modelled || self.compares_views() || !self.workload.has_user_operations)
    }

    /// What the workload is asked for.
    pub fn settings(&self) -> Settings {
        let omitted = last_value(&self.workload_options, WorkloadOption::WITHOUT.name);
        let is_omitted =
            |f: &str| omitted.as_ref().is_some_and(|all| all.split(',').any(|it| it == f));
        // A compaction discards the history of every user of a store.
        let is_global = |f: &str| {
            f == watch::COMPACT
                && self.workload.interface != Interface::Commands
                && self.outlives_run()
        };
        let has = |f: &str| self.target.system.has(f) && !is_omitted(f) && !is_global(f);
        let audit = self
            .checks()
            .enforces(checkers::audit::CHECKER)
            .then(|| (Settings::AUDIT, String::new()));
        let idempotent = (audit.is_some() && self.retry_limits().contains_key(SUBMIT))
            .then(|| (workloads::submissions::IDEMPOTENT, String::new()));
        Settings {
            threads: self.spec.clients,
            rate_per_s: (self.rate_per_s() > 0).then(|| self.rate_per_s()),
            main_phase_ms: self.spec.time.as_millis() as u64,
            keys_active: self.spec.keys,
            ops_per_key_min: self.spec.ops_per_key.0,
            ops_per_key_max: self.spec.ops_per_key.1,
            weights: Weights {
                read: self.spec.mix.0,
                write: self.spec.mix.1,
                cas: self.spec.mix.2,
            },
            nodes: self.client_nodes(),
            options: self
                .workload_options
                .iter()
                .cloned()
                .chain(audit)
                .chain(idempotent)
                .chain(self.range_options())
                .collect(),
            unserved: self.workload.functions.iter().copied().filter(|f| !has(f)).collect(),
            eventual: self.claim == EVENTUAL,
            ..Settings::default()
        }
    }

    /// What a workload with scans has to know of the run.
    fn range_options(&self) -> impl Iterator<Item = (&'static str, String)> {
        let of_file = || self.system.configuration?.description.client.get::<u32>("value-size");
        let options = self.workload.has_scans.then(|| {
            let size = self.spec.value_size.map(|(_, most)| most).or_else(of_file).unwrap_or(1);
            [
                (Settings::VALUE_BYTES_MAX, size.max(1).to_string()),
                (
                    checkers_core::ranges::ATOMIC_SCANS,
                    self.checks().claims_atomic_scans.to_string(),
                ),
            ]
        });
        options.into_iter().flatten()
    }

    /// The checks of the run besides its consistency model. Validation has refused bad settings.
    pub fn checks(&self) -> Checks {
        self.parse_checks().unwrap_or_default()
    }

    /// Whether a connected majority has to serve.
    pub fn claims_majority(&self) -> bool {
        self.checks().claims_majority.unwrap_or_else(|| self.target.system.majority_serves())
    }

    fn parse_checks(&self) -> Result<Checks, ChecksError> {
        let is_durable = self.target.system.is_durable(&|name| last_value(&self.options, name));
        let may_lose = DeliveryClaim::from_name(self.claim).is_some_and(DeliveryClaim::allows_loss);
        Checks::new(&self.spec.checks, is_durable && !may_lose)
    }

    /// The workload's generators.
    pub fn phases(&self) -> Result<Phases, Failure> {
        let settings = self.settings();
        self.workload.phases(&settings, self.seed).map_err(|e| Failure::Usage(e.to_string()))
    }

    /// The faults of the run, as drawn from the seed, among those that the environment offers.
    /// They follow the opening, if there is one.
    pub fn draw_plan(&self, offered: &[&'static Entry]) -> Result<Vec<PlannedFault>, Failure> {
        let mut plan = self.opening();
        let (first_id, opening_ms) = (plan.len() as u32, plan.last().map_or(0, |it| it.stop_ms));
        let random =
            self.draw_random_plan(offered, self.spec.time.as_millis() as u64 - opening_ms)?;
        plan.extend(random.into_iter().map(|planned| PlannedFault {
            id: first_id + planned.id,
            start_ms: opening_ms + planned.start_ms,
            stop_ms: opening_ms + planned.stop_ms,
            ..planned
        }));
        Ok(plan)
    }

    /// As [`Self::draw_plan`], without an opening and for a main phase of this length.
    pub fn draw_random_plan(
        &self,
        offered: &[&'static Entry],
        main_phase_ms: u64,
    ) -> Result<Vec<PlannedFault>, Failure> {
        let names: Vec<String> = offered.iter().map(|entry| entry.name.to_owned()).collect();
        let victims = self.roster().without_spare_members().victims();
        let mut stream = self.seed.stream("fault plan");
        let mut draw = |names: &[String]| {
            plan_among(names, &victims, main_phase_ms, self.plan_options(), &mut stream)
                .map_err(|error| Failure::Usage(format!("--time and --faults: {error}")))
        };
        let mut plan = draw(&names)?;
        // A simulation is not extended, so a named fault takes a window from a group in its class.
        let is_named = |name: &str| self.spec.faults.iter().any(|value| value == name);
        for entry in offered.iter().filter(|entry| self.is_simulated() && is_named(entry.name)) {
            let is_spare = |name: &str| {
                !is_named(name)
                    && offered.iter().any(|it| it.name == name && it.class == entry.class)
            };
            if plan.iter().all(|planned| planned.fault != entry.name)
                && let Some(spare) = plan.iter_mut().rfind(|planned| is_spare(&planned.fault))
                && let Some(drawn) = draw(&[entry.name.to_owned()])?.pop()
            {
                (spare.fault, spare.does) = (drawn.fault, drawn.does);
            }
        }
        // A service is seldom replicated, so each outage stops all of it.
        if self.system.configuration.is_some_and(|it| it.description.is_service())
            && self.spec.fault_interval.is_none()
            && self.missing_claims(|_| false).is_empty()
            && is_named(DEFAULT_FAULTS)
        {
            nemesis::plan::keep_outages_apart(&mut plan);
        }
        Ok(plan)
    }

    pub(super) fn plan_options(&self) -> PlanOptions {
        let ms = |duration: Duration| duration.as_millis() as u64;
        PlanOptions {
            interval_ms: self.spec.fault_interval.map(ms),
            length_ms: self.spec.fault_length.map(ms),
        }
    }

    /// What `--faults` names and a run would not have if only these faults could be had. `mixed`
    /// and `all` stand for whatever there is, so nothing of them can be missing.
    pub fn missing_claims(&self, can_be_had: impl Fn(&Entry) -> bool) -> Vec<&str> {
        let claims = self.spec.faults.iter().map(String::as_str);
        let roster = self.roster();
        let claims = claims.filter(|name| !["mixed", "all", "none"].contains(name));
        let claims = claims
            .filter(|name| !name.starts_with('-') && !is_scheduled_as_scenario(name, &roster));
        let is_there = |name: &str| {
            self.faults.iter().any(|entry| stands_for(name, entry) && can_be_had(entry))
        };
        claims.filter(|name| !is_there(name)).collect()
    }

    /// Who asks which node.
    pub fn choice(&self) -> Result<NodeChoice, Failure> {
        let stream = self.seed.stream("node choice");
        NodeChoice::balanced(balancing(&self.spec.ask)?, self.client_nodes(), stream)
            .map_err(|error| Failure::Usage(format!("--ask {}: {error}", self.spec.ask)))
    }

    /// `raft-register`.
    pub fn name(&self) -> String {
        format!("{}-{}", self.target.name, self.workload.name)
    }

    /// Operations a second that are attempted over all clients; zero is as many as possible. The
    /// simulated world has all the time in the world: fewer operations make a minute of it cheaper.
    pub fn rate_per_s(&self) -> u32 {
        self.spec.rate.unwrap_or(if self.is_simulated() { 100 } else { 3000 })
    }

    /// Within what time a healed cluster of the simulated world must answer, in milliseconds.
    /// Nothing if it was set up so slowly that a few elections, or the messages of one, may take
    /// longer.
    pub fn answers_within_ms(&self) -> Option<u64> {
        let bound_ms = liveness::LIVENESS_BOUND_MS;
        let (link_us, sync_us) = (self.spec.link_delay.1, self.spec.sync_delay.1);
        let round_ms = (2 * u64::from(link_us) + u64::from(sync_us)) / 1000;
        let election_ms = self.target.system.election_ms(&self.config);
        let quick = 6 * election_ms <= bound_ms && 4 * round_ms <= election_ms;
        (self.is_simulated() && quick).then_some(bound_ms)
    }
}

/// A service also gets lost and late replies, where the environment supports them.
fn default_faults(system: SystemUnderTest, environment: &Selection) -> Vec<String> {
    let service = system.configuration.map(|it| &it.description).filter(|it| it.is_service());
    let of_replies = service.into_iter().flat_map(|file| {
        registry::service_faults(!file.topology(file.system.nodes).mocks().is_empty())
    });
    let supported = of_replies.filter(|it| why_never(environment.backend, it, true).is_none());
    [DEFAULT_FAULTS].into_iter().chain(supported.map(|it| it.name)).map(String::from).collect()
}

/// Whether a name after `--faults` is this fault or a group with it.
pub fn stands_for(name: &str, fault: &Entry) -> bool {
    registry::members(name).any(|member| member.name == fault.name)
}

/// Services are set up by their compose file, and not by the run.
fn of_services(spec: &CaseSpec, options: &[(&'static str, String)]) -> Result<(), Failure> {
    let set = options.first().map(|(name, _)| format!("--set {name}"));
    let bug = spec.bug.as_ref().map(|name| format!("--bug {name}"));
    match set.or(bug).filter(|_| spec.compose.is_some()) {
        Some(flag) => Err(Failure::Usage(format!(
            "{flag} has no effect on Compose services: pass it to `tribunal member` in the Compose \
             file"
        ))),
        None => Ok(()),
    }
}

/// Flags that a workload has no use for are refused, too.
fn of_another_workload(spec: &CaseSpec, workload: &Workload) -> Result<(), Failure> {
    let common = Settings::default();
    let (per_key, weights) = ((common.ops_per_key_min, common.ops_per_key_max), common.weights);
    let given = [
        ("keys", spec.keys.is_some()),
        ("ops-per-key", spec.ops_per_key != per_key),
        ("mix", spec.mix != (weights.read, weights.write, weights.cas)),
    ];
    match given.iter().find(|(flag, given)| *given && !workload.has(flag)) {
        Some((flag, _)) => Err(Failure::Usage(format!(
            "--{flag} does not apply to the workload {0}\nsee: tribunal show {0}",
            workload.name
        ))),
        None => Ok(()),
    }
}

/// What faults a run can have: what this machine grants is found out later.
fn offered(supported: &Capabilities, target: &Target) -> Capabilities {
    let offered = supported.clone();
    if target.system.changes_members() {
        return offered;
    }
    let members = Err(format!("{} does not support membership changes", target.name));
    Capabilities { members, ..offered }
}

/// The workload of this name.
pub fn workload(name: &str) -> Result<&'static Workload, Failure> {
    work::workload(name).ok_or_else(|| {
        let known = work::all().map(|workload| workload.name);
        Failure::Usage(suggest::unknown("workload", name, known, "tribunal list workloads"))
    })
}

/// What `--workload` is if nothing is said.
const DEFAULT_WORKLOAD: &str = "auto";

/// The workload that shows most of a target.
fn default_workload(target: &'static Target) -> Result<&'static Workload, Failure> {
    let first = workloads::added::default().or(work::that_fit(target).into_iter().next());
    first
        .ok_or_else(|| Failure::Internal(format!("no workload is compatible with {}", target.name)))
}

/// The names of the workloads that a target can be asked.
fn fitting(target: &Target) -> String {
    let names: Vec<&str> = work::that_fit(target).iter().map(|workload| workload.name).collect();
    names.join(", ")
}

/// How the nodes are set up.
fn config(
    target: &'static Target,
    interface: Interface,
    nodes: u8,
    bug: Option<&PlantedBug>,
    options: &[(&'static str, String)],
) -> Result<serde_json::Value, Failure> {
    let setup = Setup { nodes, bug: bug.map(|bug| bug.name), options, interface };
    target.system.configure(&setup).map_err(|error| {
        let list = format!("tribunal show {}", target.name);
        Failure::Usage(match &error {
            SetupError::Choice { name, value, known } => {
                suggest::unknown(&format!("value of {name}"), value, known.iter().copied(), &list)
            }
            SetupError::Value { .. } => format!("{error}\nsee: {list}"),
        })
    })
}

/// What a target claims when these options are set, if that depends on them.
fn claim_with(target: &Target, interface: Interface, options: &Options) -> Option<&'static str> {
    target.system.claim(interface, &|name| last_value(options, name))
}

/// The value of an option. If it was set several times, the last one counts.
pub fn last_value(options: &[(&str, String)], name: &str) -> Option<String> {
    options.iter().rfind(|(option, _)| *option == name).map(|(_, value)| value.clone())
}

/// The planted bug of this name.
pub fn bug(target: &'static Target, name: &str) -> Result<&'static PlantedBug, Failure> {
    target.bugs.iter().find(|bug| bug.name == name).ok_or_else(|| {
        let known = target.bugs.iter().map(|bug| bug.name);
        let list = format!("tribunal show {}", target.name);
        Failure::Usage(suggest::unknown("planted bug", name, known, &list))
    })
}

/// Options that were set, by name.
type Options = Vec<(&'static str, String)>;

/// The options that were set: those of the target, and those of the workload. Their values may
/// still be refused.
fn options(
    target: &'static Target,
    workload: &'static Workload,
    spec: &CaseSpec,
) -> Result<(Options, Options), Failure> {
    let list = format!("tribunal show {}, tribunal show {}", target.name, workload.name);
    let (mut of_target, mut of_workload) = (Vec::new(), Vec::new());
    for setting in &spec.options {
        let Some((name, value)) = setting.split_once('=') else {
            let hint = "expected NAME=VALUE, such as reads=lease";
            return Err(Failure::Usage(format!("--set {setting}: {hint}\nsee: {list}")));
        };
        let targets = target.options.iter().map(|option| option.name);
        let workloads = workload.options.iter().map(|option| option.name);
        if let Some(known) = targets.clone().find(|known| *known == name) {
            of_target.push((known, value.to_owned()));
        } else if let Some(known) = workloads.clone().find(|known| *known == name) {
            of_workload.push((known, value.to_owned()));
        } else {
            let known = targets.chain(workloads);
            let kind = "target or workload option";
            return Err(Failure::Usage(suggest::unknown(kind, name, known, &list)));
        }
    }
    Ok((of_target, of_workload))
}

/// Which node a client asks.
fn balancing(text: &str) -> Result<Balancing, Failure> {
    text.parse().map_err(|error| {
        let known = [
            "mixed",
            "fixed",
            "round-robin",
            "random",
            "leader",
            "by-key",
            "least-open",
            "weighted:",
        ];
        let list = format!("tribunal run --help ({error})");
        Failure::Usage(suggest::unknown("node selection policy", text, known, &list))
    })
}

/// Any seed will do, but a short one is easier to say.
pub fn random_seed() -> u64 {
    let nanos = jiff::Timestamp::now().as_nanosecond();
    let mixed = (nanos as u64) ^ (u64::from(std::process::id()) << 32);
    Seed(mixed).stream("a seed that nobody gave").below(1_000_000_000)
}
