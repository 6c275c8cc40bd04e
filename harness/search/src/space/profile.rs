//! What calibration finds out about a system, and the faults that follow from it. Pure.

use harness_case::TestCase;
use harness_case::backends::not_injected;
use harness_config::exit::Failure;
use harness_run::trial::events::EventsFile;
use nemesis::fault::Need;
pub(crate) use nemesis::registry::DEFAULT as DEFAULT_FAULTS;
use nemesis::registry::{self, FaultSelection, FaultType, Feature, Hunted, VERBS, Verb};
use nemesis::scenario::step::Action;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use targets_core::events::Event;

/// No election is assumed to be quicker.
const FAILOVER_MS_MIN: u64 = 500;

/// The same for chains of faults, which also wait for conditions.
const ELECTION_MS_MIN: u64 = 300;

/// Until the failover time is measured, a case waits so long for a new leader.
pub(crate) const FAILOVER_MS_MAX: u64 = 45_000;

const WARM_UP_MS: u64 = 1000;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Profile {
    /// The faults that cases may have.
    pub faults: Vec<String>,
    /// The faults that each value of `--faults` stands for, except `default`.
    pub(crate) requested: BTreeMap<String, Vec<String>>,
    #[serde(default)]
    pub(crate) selection: FaultSelection,
    /// About faults that were left out, because the environment does not support them.
    pub(crate) warnings: Vec<String>,
    /// The nodes that get faults.
    pub victims: usize,
    pub(crate) has_leader: bool,
    pub(crate) is_exclusive: bool,
    /// How long clients work before the first fault.
    pub(crate) warm_up_ms: u64,
    /// How long a killed node takes to be ready.
    pub(crate) startup_ms: u64,
    /// How long the cluster takes to replace its leader, or to accept writes after a restart.
    pub failover_ms: u64,
    /// The largest padded value that the system has accepted.
    #[serde(default)]
    pub(crate) value_bytes_max: Option<u32>,
    /// The smallest size of values with which a run has not passed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) refused_value_bytes: Option<u32>,
    /// From a run with markers, the weakest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) weak_moments: Vec<checkers_core::value_path::WeakMoment>,
    /// The measured failover time, which may be less than `failover_ms`.
    #[serde(default)]
    pub(crate) election_ms: Option<u64>,
    /// In a run without faults.
    #[serde(default)]
    pub(crate) slowest_operation_ms: Option<u64>,
    /// A frequent function of each kind of goroutine or thread, with the role that calls it.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) functions: BTreeMap<String, String>,
    /// The steps that a hunt has to try before it can pass, without their lengths.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) opening: Vec<String>,
    /// Whether the system's file gives some setting several values.
    #[serde(default)]
    pub(crate) has_varied_settings: bool,
    /// Whether only the first run of the calibration has ended, so that its times are defaults.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_estimate: bool,
}

/// Refuses the `--faults` of a hunt that a run of this case would refuse.
pub(crate) fn validate_faults(case: &TestCase, asked: &[String]) -> Result<(), Failure> {
    let refuse = |error| Failure::Usage(format!("--faults {}: {error}", asked.join(",")));
    let (selection, mut draft) =
        (case.roster().select_faults(asked).map_err(refuse)?, case.draft());
    (draft.spec.faults, draft.spec.scenario) = (selection.values_with_default(&[]), None);
    draft.spec.crash_states = None;
    // A hunt damages files in steps, and decides after calibration whether it can.
    draft.spec.faults.retain(|name| !is_damage(name));
    if draft.spec.faults.iter().any(|name| !name.starts_with('-')) {
        draft.resolve()?;
    }
    Ok(())
}

pub(crate) fn is_damage(name: &str) -> bool {
    registry::find(name).is_some_and(FaultType::damages_files)
}

impl Profile {
    /// From a run without faults. `asked` are the values of `--faults`.
    pub(crate) fn new(
        case: &TestCase,
        asked: &[String],
        seen: &EventsFile,
        has_leader: bool,
    ) -> Result<Self, Failure> {
        let roster = case.roster();
        let victims = roster.without_spare_members().victims().len();
        let selection = roster.select_faults(asked).map_err(|it| Failure::Usage(it.to_string()))?;
        let fits = |fault: &FaultType| {
            usize::from(fault.min_nodes) <= victims
                && (has_leader || !fault.needs_leader())
                && (!fault.needs.contains(&Need::Members) || case.target.system.changes_members())
                && (fault.feature != Some(Feature::Upgrade) || !roster.upgradable.is_empty())
                && (fault.feature != Some(Feature::Membership)
                    || roster.members.len() >= fault.min_nodes.into())
                && (!fault.resizes_cluster() || roster.spare_members.is_some())
                && !selection.excludes(fault.name)
        };
        let system = match (seen.is_existing_service, roster.is_users_system) {
            (true, _) => Hunted::Always,
            (false, true) => Hunted::Disposable,
            (false, false) => Hunted::Bundled,
        };
        let is_for_services = |fault: &FaultType| {
            let defaults = registry::service_faults(!roster.mocks.is_empty()).map(|it| it.name);
            defaults.chain(["reset-connections"]).any(|name| name == fault.name)
        };
        let is_claimed = |it: &FaultType| {
            system == Hunted::Bundled && case.target.system.survives().contains(&it.name)
                || system == Hunted::Disposable
                    && (matches!(it.feature, Some(Feature::Threads | Feature::Code))
                        || case.may_repeat_calls() && is_for_services(it))
                    && case.why_never(it).is_none()
        };
        let (mut faults, mut requested) = (Vec::<String>::new(), BTreeMap::new());
        let mut dropped = BTreeMap::<&str, Vec<&str>>::new();
        for name in selection.requested() {
            let is_default = name == DEFAULT_FAULTS;
            let is_command = !is_default && roster.commands.contains_key(name);
            let is_meant = |it: &FaultType| {
                !is_command && it.belongs_to(name)
                    || is_default
                        && (it.hunted >= system || is_claimed(it))
                        && !roster.needs_procedure(it.name)
            };
            let (mut names, mut why) = (
                Vec::new(),
                "the exclusions, the number of nodes or an unknown leader leave no fault",
            );
            if name.contains('@') || is_command {
                names.push(name.as_str());
            }
            for fault in registry::all().iter().filter(|it| is_meant(it) && fits(it)) {
                // Few environments have these, so their absence is no fault of the set-up.
                let is_optional = fault.feature.is_some() || fault.needs.contains(&Need::Pace);
                if seen.supported_faults.iter().any(|it| it == fault.name) {
                    names.push(fault.name);
                } else if !(is_default && is_optional) {
                    let reason = seen.unsupported_faults.get(fault.name);
                    why = reason.map_or("the nodes do not support it", String::as_str);
                    dropped.entry(why).or_default().push(fault.name);
                }
            }
            if is_default && !seen.is_existing_service {
                let commands = roster.commands.keys().map(String::as_str);
                names.extend(
                    commands.filter(|it| !selection.excludes(it) && !roster.needs_procedure(it)),
                );
            }
            if names.is_empty() && !case.spec.allow_missing_faults {
                return Err(Failure::SetUp(format!(
                    "--faults {name}: not supported with --on {} and {victims} nodes: {why}\nsee: \
                     tribunal list faults, tribunal doctor",
                    case.environment
                )));
            }
            let names: Vec<String> = names.into_iter().map(String::from).collect();
            if !is_default && !names.is_empty() {
                requested.insert(name.clone(), names.clone());
            }
            faults.extend(names);
        }
        faults.sort();
        faults.dedup();
        let (is_exclusive, failover_ms) = (seen.is_exclusive, 4 * FAILOVER_MS_MIN);
        Ok(Self {
            faults,
            requested,
            warnings: dropped.iter().map(|(why, names)| not_injected(why, names)).collect(),
            selection,
            victims,
            has_leader,
            is_exclusive,
            warm_up_ms: WARM_UP_MS,
            startup_ms: 1000,
            value_bytes_max: None,
            refused_value_bytes: None,
            weak_moments: Vec::new(),
            election_ms: None,
            slowest_operation_ms: None,
            functions: BTreeMap::new(),
            opening: Vec::new(),
            is_estimate: false,
            has_varied_settings: case.system.configuration.is_some_and(|it| {
                it.description.initial_settings().values().any(|values| values.len() > 1)
            }),
            failover_ms,
        })
    }

    /// The values of `--faults` that none of these faults stands for.
    pub(crate) fn untested(&self, observed: &BTreeMap<String, u64>) -> Vec<&str> {
        let is_tested =
            |names| observed.keys().any(|it| registry::counts_for(it, names, &self.faults));
        let untested = self.requested.iter().filter(|(_, names)| !is_tested(names));
        untested.map(|(value, _)| value.as_str()).collect()
    }

    pub(crate) fn allows(&self, name: &str) -> bool {
        self.faults.iter().any(|it| it == name)
    }

    /// The values of `--faults` that no ordinary step of their class tests, with their faults.
    pub(crate) fn needing_a_plan(&self) -> impl Iterator<Item = (&String, &Vec<String>)> {
        self.requested.iter().filter(|(value, names)| {
            let verb = registry::verb(registry::class_of(&names[0]));
            verb.is_some_and(|verb| {
                self.verbs().all(|it| it != verb)
                    || !registry::counts_for(verb.name, names, &self.faults)
            }) || value.contains('@') && self.faults.len() > 1
        })
    }

    /// Whether steps may use a verb as this fault: its class is requested, and it is not excluded.
    pub(crate) fn allows_step(&self, fault: &str) -> bool {
        let class = registry::class_of(fault);
        !self.selection.excludes(fault)
            && (self.allows(fault) || self.faults.iter().any(|it| registry::class_of(it) == class))
    }

    /// Whether such faults may add up to most nodes; nothing if they stop no node.
    /// `--faults kill-one` suits a system that keeps its data only in the memory of its replicas.
    pub(crate) fn allows_on_majority(&self, fault: &str) -> Option<bool> {
        let verb = registry::verb(registry::class_of(fault));
        let restarts = |it: &FaultType| it.is_shutdown() || !it.includes.is_empty();
        let widest = match verb {
            Some(&Verb::PAUSE) => return Some(self.allows("pause-majority")),
            Some(Verb { on_all: Some(all), .. }) => all,
            _ if verb.is_some_and(|it| it.crashes)
                || registry::find(fault).is_some_and(restarts) =>
            {
                "kill-all"
            }
            _ => return None,
        };
        Some(self.allows(widest) && !self.selection.excludes("kill-majority"))
    }

    pub(crate) fn set_failover_ms(&mut self, measured_ms: u64) {
        self.failover_ms = measured_ms.max(FAILOVER_MS_MIN);
        self.election_ms = Some(measured_ms);
    }

    pub(crate) fn measured_failover_ms(&self) -> u64 {
        self.election_ms.unwrap_or(self.failover_ms).max(ELECTION_MS_MIN)
    }

    /// How long the system takes to acknowledge its first write.
    pub(crate) fn first_write_ms(&self) -> u64 {
        self.warm_up_ms.saturating_sub(WARM_UP_MS)
    }

    /// The verbs that need no event. To pause the only node would test nothing.
    pub(crate) fn verbs(&self) -> impl Iterator<Item = &'static Verb> {
        VERBS.iter().filter(|it| !it.needs_file_event && (self.victims > 1 || **it != Verb::PAUSE))
    }

    /// Whether an action makes sense at an event.
    pub(crate) fn supports_at(
        &self,
        event: &Event,
        while_starting: bool,
        action: &Action,
        hits_all: bool,
    ) -> bool {
        // A node that is not ready has no traffic to lose.
        let suits_phase =
            !while_starting || !hits_all && action.as_verb().is_some_and(|it| it.crashes);
        // A simulated system may report elections, although steps cannot refer to its leader.
        suits_phase
            && (*event != Event::Election || self.has_leader)
            && match action {
                Action::Hold => event.is_of_file(),
                Action::FailOperation => event.can_fail(),
                _ => true,
            }
    }

    /// The basic actions that a hunt can try at an event, and whether each hits all nodes.
    pub(crate) fn actions_at(&self, event: &Event, while_starting: bool) -> Vec<(Action, bool)> {
        let pause = if event.is_of_file() { Action::Hold } else { Action::Pause };
        let mut actions = Vec::new();
        for action in [
            Action::Kill,
            Action::Isolate(None),
            pause,
            Action::PowerOff(None),
            Action::FailOperation,
        ] {
            let Some(verb) = action.as_verb() else { continue };
            let on_one = if *verb == Verb::FAIL {
                self.allows(verb.on_one)
            } else {
                self.allows_step(verb.on_one)
            };
            let on_all = verb.on_all.is_some_and(|it| self.allows(it));
            for (hits_all, is_allowed) in [(false, on_one), (true, on_all)] {
                let has_nodes = self.victims > 1 || verb.crashes && !hits_all;
                if is_allowed
                    && has_nodes
                    && self.supports_at(event, while_starting, &action, hits_all)
                {
                    actions.push((action.clone(), hits_all));
                }
            }
        }
        actions
    }
}
