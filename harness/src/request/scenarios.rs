//! The scenarios of a run: the one of `--scenario`, and the schedules of faults with targets.

use super::Request;
use crate::cli::{On, RunArgs};
use crate::exit::Failure;
use crate::toml_error::Location;
use crate::{extra_options, scenario_option};
use nemesis::fault::Need;
use nemesis::scenario::{Roster, Scenario, schedule};
use targets::environment::Capabilities;

impl Request {
    /// Validation has refused bad ones.
    pub(crate) fn scenarios(&self) -> Vec<Scenario> {
        self.parse_scenarios().unwrap_or_default()
    }

    fn parse_scenarios(&self) -> Result<Vec<Scenario>, Failure> {
        let (roster, time_ms) = (self.roster(), self.args.time.as_millis() as u64);
        let scheduled =
            schedule(&self.args.faults, &roster, time_ms, self.plan_options(), self.seed);
        let mut scenarios = scheduled.map_err(Failure::Usage)?;
        let written =
            scenario_option::get(&self.args).map(|text| parse("--scenario", text, &roster));
        scenarios.extend(written.transpose()?);
        Ok(scenarios)
    }

    /// Refuses scenarios that this run cannot follow.
    pub(super) fn check_scenarios(&self, supported: &Capabilities) -> Result<(), Failure> {
        let scenarios = self.parse_scenarios()?;
        if self.args.on == On::Sim
            && !self.target.system.is_a_program()
            && (self.watches_events() || scenarios.iter().any(Scenario::has_end))
        {
            return Err(Failure::Usage(
                "events and `end` need real nodes for a bundled system: use --on local".into(),
            ));
        }
        for scenario in scenarios {
            let refusal = if let Some(why) = scenario.missing(supported) {
                format!("a fault is not supported in this environment: {why}")
            } else if let Some(step) =
                scenario.step_that_needs_leader().filter(|_| !self.finds_leader())
            {
                let name = self.target.name;
                format!(
                    "`{step}` needs the leader of {name}, which is not known\nsee [leader] in docs/system-file.md"
                )
            } else if u128::from(scenario.shortest_ms()) >= self.args.time.as_millis() {
                format!(
                    "the scenario takes at least {} s: increase --time",
                    scenario.shortest_ms() as f64 / 1e3
                )
            } else {
                continue;
            };
            return Err(Failure::Usage(refusal));
        }
        Ok(())
    }

    /// Whether a fault of the run may need this primitive.
    pub(crate) fn needs(&self, need: Need) -> bool {
        self.faults.iter().any(|entry| entry.needs.contains(&need))
            || self.scenarios().iter().any(|scenario| scenario.needs(need))
            || need == Need::Disk && extra_options::records_events(&self.args)
    }

    /// Whether the events of the nodes are recorded, or a step waits for one.
    pub(crate) fn watches_events(&self) -> bool {
        extra_options::records_events(&self.args)
            || self.scenarios().iter().any(Scenario::has_events)
    }
}

/// Replaces the value of `--scenario` by its steps on one line, which is how a run stores them.
pub(super) fn inline(args: &mut RunArgs, roster: &Roster) -> Result<(), Failure> {
    let scenario = match scenario_option::get(args) {
        None => return Ok(()),
        Some(path) if scenario_option::is_path(path) => {
            parse(path, &scenario_option::read(path)?, roster)?
        }
        Some(text) => parse("--scenario", text, roster)?,
    };
    // The last semicolon keeps a single word from being taken for a file.
    let end = if scenario.lines().concat().contains(' ') { "" } else { ";" };
    scenario_option::set(args, &(scenario.lines().join("; ") + end));
    Ok(())
}

fn parse(origin: &str, text: &str, roster: &Roster) -> Result<Scenario, Failure> {
    Scenario::parse(text, roster).map_err(|error| {
        let Location { line, column, excerpt, .. } = Location::of(text, error.span.clone());
        let message = crate::toml_error::shorten(&error.message);
        Failure::Usage(format!(
            "{origin}: line {line}, column {column}\n{excerpt}\n{message}\nsee docs/scenarios.md"
        ))
    })
}
