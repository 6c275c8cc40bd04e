//! A case before validation, and the checks that depend on its environment.

use super::TestCase;
use crate::backends::Selection;
use crate::backends::docker::antithesis;
use harness_config::CaseSpec;
use harness_config::exit::Failure;
use harness_config::system_file::SystemUnderTest;
use std::path::Path;
use targets_system_file::SystemConfig;

/// Settings that have not been validated yet, with the system that they name.
#[derive(Clone, Debug)]
pub struct CaseDraft {
    pub system: SystemUnderTest,
    pub spec: CaseSpec,
}

impl CaseDraft {
    pub fn environment(&self) -> Result<Selection, Failure> {
        let on = &self.spec.on;
        on.parse().map_err(|error| Failure::Usage(format!("--on {on}: {error}")))
    }

    /// The system that the flags name.
    pub fn system_of(spec: &CaseSpec) -> Result<SystemUnderTest, Failure> {
        if !spec.antithesis {
            return SystemUnderTest::find(&spec.target);
        }
        if targets_bundled::catalogue::target(&spec.target).is_some() {
            let what = format!("{0} is a bundled system: for a directory, use ./{0}", spec.target);
            return Err(Failure::Usage(format!("--antithesis: {what}")));
        }
        SystemUnderTest::described(&spec.target, antithesis::load(Path::new(&spec.target))?)
    }

    /// Validates the case, and draws its plan, and its seed if it has none. Nothing is started.
    pub fn resolve(self) -> Result<TestCase, Failure> {
        self.resolve_unplanned()?.planned()
    }

    /// The same for a caller that chooses the faults of the plan.
    pub fn resolve_unplanned(self) -> Result<TestCase, Failure> {
        let (Self { system, spec }, environment) = self.configure()?;
        let system = system.with_settings(&spec.vary)?;
        check_nodes(system, &spec)?;
        let simulated = system.configuration.filter(|_| environment.is_simulated());
        let capabilities = simulated
            .map_or_else(|| environment.capabilities(), SystemConfig::simulated_capabilities);
        let case = TestCase::validate(Self { system, spec }, &capabilities)?;
        case.admit()?;
        case.check_steps_can_begin()?;
        if environment.is_simulated()
            && !system.target.system.is_a_program()
            && !case.checks().log_patterns.is_empty()
        {
            return Err(Failure::Usage(
                "--check log-pattern: simulated logs are not searched for a bundled system"
                    .to_owned(),
            ));
        }
        if case.spec.restart_crashed && case.runs_in_memory() {
            let text = "--restart-crashed is not supported for a simulated bundled system";
            return Err(Failure::Usage(text.to_owned()));
        }
        if let Some(why) =
            case.spec.coverage.then(|| case.why_never(&nemesis::registry::SLOW_CODE)).flatten()
        {
            return Err(Failure::Usage(format!("--coverage is not supported: {why}")));
        }
        case.check_steps(|fault| case.why_never(fault)).map_err(Failure::Usage)?;
        Ok(case)
    }

    /// Lets the backend accept the system and the flags, and set what it decides.
    pub fn configure(self) -> Result<(Self, Selection), Failure> {
        let environment = self.environment()?.or_implied_by(&self.spec);
        let Self { system, mut spec } = self;
        if !environment.backend.names_nodes() {
            spec.check_services()?;
        }
        system.argument.clone_into(&mut spec.target);
        spec.on = environment.to_string();
        let system = environment.backend.complete_system(environment.argument(), system)?;
        environment.configure(system, &mut spec)?;
        environment.refuse_foreign_flags(&spec)?;
        harness_config::jepsen_values::resolve_concurrency(&mut spec)?;
        Ok((Self { system, spec }, environment))
    }
}

/// Refuses other nodes than the roles of a description make.
fn check_nodes(system: SystemUnderTest, spec: &CaseSpec) -> Result<(), Failure> {
    let Some(file) = system.configuration.map(|config| &config.description) else { return Ok(()) };
    let topology = file.topology(spec.nodes);
    let is_fixed = !file.roles.is_empty() || topology.nodes().iter().any(|node| node.is_proxy);
    let names: Vec<String> = topology.labels().into_iter().map(|label| label.name).collect();
    let is_same = names.len() == usize::from(spec.nodes)
        && (spec.services.is_empty() || spec.services == names || file.runs_already());
    if is_fixed && !is_same {
        let (file, names) = (system.argument, names.join(", "));
        return Err(Failure::Usage(format!(
            "{file} has the nodes {names}: change `count` of a role, not --nodes"
        )));
    }
    Ok(())
}
