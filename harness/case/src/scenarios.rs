//! The scenarios of a run: the one of `--scenario`, and the schedules of faults with targets.

use super::TestCase;
use harness_config::CaseSpec;
use harness_config::branch::{Branch, LaterFaults};
use harness_config::exit::Failure;
use harness_config::toml_error::Location;
use nemesis::fault::Need;
use nemesis::registry::{FaultSelection, FaultType};
use nemesis::scenario::{Audit, Roster, Scenario, schedule};
use std::path::Path;
use targets_core::environment::Capabilities;
use targets_core::user_input::read_settings_file_up_to;

const FILE_BYTES_MAX: u64 = 100 << 10;

impl TestCase {
    /// Validation has refused bad ones.
    pub fn scenarios(&self) -> Vec<Scenario> {
        self.parse_scenarios().unwrap_or_default()
    }

    fn parse_scenarios(&self) -> Result<Vec<Scenario>, Failure> {
        let mut scenarios = self.initial_scenarios()?;
        for branch in &self.spec.branch {
            scenarios.extend(self.steps_of(branch)?);
        }
        scenarios.extend(self.steps_between_views()?);
        Ok(scenarios)
    }

    pub fn steps_of(&self, branch: &Branch) -> Result<Option<Scenario>, Failure> {
        let LaterFaults::Steps(text) = &branch.faults else { return Ok(None) };
        parse("--branch", text, &self.roster()).map(Some)
    }

    /// The same case until the time of this branch, which it then takes.
    pub fn branched(&self, branch: Branch) -> Self {
        let mut case = self.clone();
        case.spec.seed = Some(self.seed.0);
        // Later branches are a part of the faults that are kept.
        case.spec.branch.retain(|it| it.at_ms < branch.at_ms || branch.faults == LaterFaults::Kept);
        case.spec.branch.push(branch);
        case
    }

    /// Whether a branch takes away faults that were requested.
    pub fn drops_faults(&self) -> bool {
        self.spec.branch.iter().any(|it| it.faults != LaterFaults::Kept)
    }

    /// Those that the run begins with.
    pub fn initial_scenarios(&self) -> Result<Vec<Scenario>, Failure> {
        let roster = self.roster();
        let time_ms = self.spec.time.as_millis() as u64;
        let scheduled =
            schedule(&self.spec.faults, &roster, time_ms, self.plan_options(), self.seed);
        let mut scenarios = scheduled.map_err(Failure::Usage)?;
        let written = self.spec.scenario.as_deref().map(|text| parse("--scenario", text, &roster));
        scenarios.extend(written.transpose()?);
        Ok(scenarios)
    }

    /// Refuses scenarios that this run cannot follow.
    pub(super) fn check_scenarios(
        &self,
        supported: &Capabilities,
        selection: &FaultSelection,
    ) -> Result<(), Failure> {
        let scenarios = self.parse_scenarios()?;
        let refusal = scenarios.iter().find_map(|it| self.refusal_of(it, supported, selection));
        refusal.map_or(Ok(()), |why| Err(Failure::Usage(why)))
    }

    /// Only for new runs, since stored ones may have such steps.
    pub(super) fn check_steps_can_begin(&self) -> Result<(), Failure> {
        let (scenarios, roster) = (self.scenarios(), self.roster());
        scenarios.iter().find_map(|it| it.impossible_step(&roster)).map_or(Ok(()), |(step, why)| {
            Err(Failure::Usage(format!("the step `{step}` can never begin: {why}")))
        })
    }

    pub(super) fn refusal_of(
        &self,
        scenario: &Scenario,
        supported: &Capabilities,
        selection: &FaultSelection,
    ) -> Option<String> {
        Some(if self.is_exec() && scenario.has_end() {
            "`end` is not supported here: the run ends with its command".to_owned()
        } else if self.is_exec() && scenario.awaits_recovery() {
            "`wait for recovery` needs a workload, because it watches its operations".to_owned()
        } else if let Some(why) = scenario
            .audits()
            .find_map(|(step, audit)| Some(format!("`{step}` needs {}", self.lacks_for(audit)?)))
        {
            why
        } else if let Some((step, why)) = scenario.unsupported_step(supported) {
            self.refuse_step(step, &why)
        } else if let Some(step) = scenario.excluded_step(selection, &self.roster()) {
            format!("the step `{step}` injects a fault that --faults excludes")
        } else if let Some(step) =
            scenario.step_that_needs_leader().filter(|_| !self.finds_leader())
        {
            let name = self.target.name;
            format!(
                "`{step}` needs the leader of {name}, which is not known\n\
                 see [leader] in docs/reference/system-file.md"
            )
        } else if u128::from(scenario.shortest_ms()) >= self.spec.time.as_millis() {
            format!(
                "the scenario takes at least {} s: increase --time",
                scenario.shortest_ms() as f64 / 1e3
            )
        } else {
            return None;
        })
    }

    /// What this case lacks for an audit step, apart from its faults.
    pub fn lacks_for(&self, audit: Audit) -> Option<&'static str> {
        match audit {
            _ if self.workload.runs_test_commands => {
                Some("Tribunal's own clients, not test commands")
            }
            Audit::Quorum { .. } if self.roster().candidates.len() < 3 => {
                Some("at least 3 members")
            }
            Audit::Quorum { .. } if !self.claims_majority() => {
                Some("the claim that a majority serves: set majority = true in [checks]")
            }
            Audit::Restart if !self.checks().enforces("durability") => {
                Some("a system that claims durability")
            }
            _ => None,
        }
    }

    /// Refuses the first step against whose fault there is a reason.
    pub fn check_steps(
        &self,
        why_not: impl Fn(&FaultType) -> Option<String>,
    ) -> Result<(), String> {
        self.scenarios().iter().flat_map(Scenario::faults).try_for_each(|(step, fault)| {
            why_not(fault).map_or(Ok(()), |why| Err(self.refuse_step(step, &why)))
        })
    }

    pub fn refuse_step(&self, step: &str, why: &str) -> String {
        format!("`{step}` is not supported with --on {}: {why}", self.environment)
    }

    /// Why its environment never supports a fault for this kind of system.
    pub fn why_never(&self, fault: &FaultType) -> Option<String> {
        crate::backends::why_never(
            self.environment.backend,
            fault,
            self.target.system.is_a_program(),
        )
        .or_else(|| {
            fault.is_power_failure().then(|| fault.missing(&self.environment.capabilities()))?
        })
    }

    /// Whether a fault of the run may need this primitive.
    pub fn needs(&self, need: Need) -> bool {
        self.faults.iter().any(|entry| entry.needs.contains(&need))
            || self.scenarios().iter().any(|scenario| scenario.needs(need))
            || self.opening().iter().any(|planned| planned.does.needs().contains(&need))
            || self.is_exec()
            || need == Need::Disk && (self.spec.events || self.spec.crash_states.is_some())
    }

    /// Whether the events of the nodes are recorded, or a step waits for one.
    pub fn watches_events(&self) -> bool {
        self.spec.events || self.is_exec() || self.scenarios().iter().any(Scenario::has_events)
    }
}

/// Replaces the value of `--scenario` by its steps on one line, which is how a run stores them.
pub(super) fn inline(
    spec: &mut CaseSpec,
    roster: &Roster,
    host_names: impl FnOnce() -> Result<Vec<String>, Failure>,
) -> Result<(), Failure> {
    let (origin, text) = match spec.scenario.as_deref() {
        None => return Ok(()),
        Some(path) if is_path(path) => (path, read(path)?),
        Some(text) => ("--scenario", text.to_owned()),
    };
    // Stored steps never name a host, so a stored run does not need its inventory.
    let scenario = parse(origin, &text, roster).or_else(|_| {
        let mut roster = roster.clone();
        roster.hosts = host_names()?;
        parse(origin, &text, &roster)
    })?;
    // The last semicolon keeps a single word from being taken for a file.
    let end = if scenario.lines().concat().contains(' ') { "" } else { ";" };
    spec.scenario = Some(scenario.lines().join("; ") + end);
    Ok(())
}

fn parse(origin: &str, text: &str, roster: &Roster) -> Result<Scenario, Failure> {
    Scenario::parse(text, roster).map_err(|error| {
        let Location { line, column, excerpt, .. } = Location::of(text, error.span.clone());
        let message = harness_config::toml_error::shorten(&error.message);
        Failure::Usage(format!(
            "{origin}: line {line}, column {column}\n{excerpt}\n{message}\n\
             see docs/reference/scenarios.md"
        ))
    })
}

/// Whether a value names a file. A step of one word has neither a dot nor a slash.
pub(super) fn is_path(value: &str) -> bool {
    Path::new(value).is_file() || value.contains(['.', '/']) && !value.contains(char::is_whitespace)
}

/// The text of a scenario's file. It becomes an argument of other processes, which limits its size.
fn read(path: &str) -> Result<String, Failure> {
    read_settings_file_up_to(path, FILE_BYTES_MAX)
        .map_err(|error| Failure::Usage(format!("--scenario {path} cannot be read: {error}")))
}
