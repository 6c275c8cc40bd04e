//! The gate between a case and a cluster that outlives its run, and the grants of its environment.
//!
//! Every command that reaches a cluster passes [`TestCase::admit`] first. Whatever may write has to
//! be confined to the run's fresh keys, or be marked as safe by the user.

use super::{TestCase, last_value, stands_for};
use crate::backends::Grants;
use crate::control::UP_COMMAND;
use harness_config::exit::Failure;
use harness_config::system_file::excerpt_of_key;
use harness_config::terminal::screen::harmless_sentence;
use harness_config::terminal::shell;
use nemesis::catalogue::Entry;
use nemesis::scenario::Scenario;
use std::path::Path;
use targets_clients::drivers::Unconfined;
use targets_clients::user_workload::{OPERATIONS_OPTION, POOLS_OPTION};
use workloads::catalogue::WorkloadOption;
use workloads::submissions::FIRST_VALUE;

/// A refusal shows so many places, and counts the others.
const SHOWN_MAX: usize = 10;

/// The faults of a case, by whether its environment has them.
pub struct Availability {
    pub offered: Vec<&'static Entry>,
    pub missing: Vec<&'static Entry>,
}

impl TestCase {
    /// Whether its cluster was there before the run, and stays afterwards.
    pub fn outlives_run(&self) -> bool {
        self.spec.running_project
            || self.system.configuration.is_some_and(|it| it.description.runs_already())
    }

    /// Refuses a case that could change what it does not own. It sends nothing.
    pub fn admit(&self) -> Result<(), Failure> {
        self.admit_test_command()?;
        let Some(config) = self.system.configuration.filter(|_| self.outlives_run()) else {
            return Ok(());
        };
        // These would replace what is examined here.
        let replaces = |option: &&String| {
            let name = option.split('=').next().unwrap_or_default();
            [OPERATIONS_OPTION, POOLS_OPTION, FIRST_VALUE].contains(&name)
        };
        if let Some(option) =
            self.spec.options.iter().find(replaces).filter(|_| !config.description.client.safe)
        {
            let name = option.split('=').next().unwrap_or_default();
            return Err(Failure::Usage(format!(
                "--set {name} could reach data that the run does not own, and the cluster outlives \
                 the run\nif it may: set safe = true in [client]"
            )));
        }
        let mut found = config.description.unconfined_steps();
        // A test command takes the place of the workload, and only built-in reads probe the nodes.
        if !self.is_exec() || config.description.driver().is_ok_and(|it| !it.starts_processes()) {
            found.extend(
                config.description.unconfined_operations(&|name| self.sends_operation(name)),
            );
        }
        if found.is_empty() {
            return Ok(());
        }
        let describe = |Unconfined { path, what, remedy }: &Unconfined| {
            let (place, what) = (self.place_in_file(path), harmless_sentence(what));
            format!("{place}{what} may change data that the run does not own\nif it may: {remedy}")
        };
        let mut parts = Vec::from_iter(found.iter().take(SHOWN_MAX).map(describe));
        parts.extend(
            (found.len() > SHOWN_MAX).then(|| format!("and {} more", found.len() - SHOWN_MAX)),
        );
        Err(Failure::Usage(format!(
            "{}\n\nthe cluster outlives the run, so nothing was sent to it; see docs/guides/staging.md",
            parts.join("\n\n")
        )))
    }

    /// Nothing is known about the command of `tribunal exec`, so the user has to mark it.
    fn admit_test_command(&self) -> Result<(), Failure> {
        let has_command = self.is_exec() && self.spec.command != UP_COMMAND;
        match (has_command, self.spec.safe) {
            (true, false) if self.outlives_run() => Err(Failure::Usage(
                "the command may change data that the run does not own, and the cluster outlives \
                 the run\nif it may: add --safe"
                    .to_owned(),
            )),
            (false, true) => Err(Failure::Usage(
                "--safe applies only to the command of tribunal exec; mark anything else with \
                 safe = true in the system file"
                    .to_owned(),
            )),
            _ => Ok(()),
        }
    }

    /// Whether the run may call this operation of `[workload]`.
    fn sends_operation(&self, name: &str) -> bool {
        let omitted =
            last_value(&self.workload_options, WorkloadOption::WITHOUT.name).unwrap_or_default();
        let is_omitted = omitted.split(',').any(|it| it == name) && !self.has_listed_calls();
        !self.is_exec() && !is_omitted
    }

    fn place_in_file(&self, path: &[String]) -> String {
        let file = self.system.argument;
        format!("{file}: {}", excerpt_of_key(Path::new(file), path))
    }

    fn grants(&self) -> Result<Grants, Failure> {
        self.environment.backend.grants(self.environment.argument(), self.system)
    }

    /// Refuses the commands of the system's file if the environment would not run them.
    pub(crate) fn check_command_grants(&self) -> Result<(), Failure> {
        let Some(config) = self.system.configuration.filter(|_| self.outlives_run()) else {
            return Ok(());
        };
        let file = &config.description;
        let in_steps = Vec::from_iter(
            self.scenarios().iter().flat_map(Scenario::fault_names).map(String::from),
        );
        let is_named = |name: &str| {
            self.spec.faults.iter().chain(&in_steps).any(|it| it.split('@').next() == Some(name))
        };
        let named_faults = file.faults.iter().filter(|(name, _)| is_named(name));
        let of_faults = named_faults
            .map(|(name, fault)| (vec!["faults".to_owned(), name.clone()], fault.on.clone()));
        let (without_commands, labels) = (self.grants()?.without_commands, self.roster().labels);
        for (path, on) in file.required_commands().into_iter().chain(of_faults) {
            let runs_on = |node: usize| match on.as_deref() {
                None => node == 0,
                Some(name) => name == "all" || labels.get(node).is_some_and(|it| it.matches(name)),
            };
            let mut reasons =
                without_commands.iter().enumerate().filter(|(node, _)| runs_on(*node));
            if let Some(why) = reasons.find_map(|(_, why)| why.as_ref()) {
                let place = self.place_in_file(&path);
                return Err(Failure::SetUp(format!("{place}this command cannot run: {why}")));
            }
        }
        Ok(())
    }

    /// Applies the grants of the environment as a run does, without a connection to it.
    pub fn check_grants(&self) -> Result<Availability, Failure> {
        self.check_command_grants()?;
        let Grants { capabilities, refusal, .. } = self.grants()?;
        let why_not = |fault: &Entry| fault.missing(&capabilities).or_else(|| refusal(fault));
        self.check_steps(|fault| why_not(fault.entry()?)).map_err(Failure::SetUp)?;
        let scenarios = self.scenarios();
        if let Some((step, why)) =
            scenarios.iter().find_map(|it| it.unsupported_step(&capabilities))
        {
            return Err(Failure::SetUp(self.refuse_step(step, &why)));
        }
        self.available_faults(&why_not)
    }

    /// Refuses the case if it names faults that it cannot have, or would be left without any.
    pub fn available_faults(
        &self,
        why_not: &dyn Fn(&Entry) -> Option<String>,
    ) -> Result<Availability, Failure> {
        let is_supported = |entry: &Entry| why_not(entry).is_none();
        let (offered, missing): (Vec<_>, Vec<_>) =
            self.faults.iter().copied().partition(|it| is_supported(it));
        let claims = self.missing_claims(is_supported);
        // Even `mixed` claims some fault: without any, a pass would say nothing about faults.
        let is_none_left = offered.is_empty() && !missing.is_empty();
        if !is_none_left && claims.is_empty() || self.spec.allow_missing_faults {
            return Ok(Availability { offered, missing });
        }
        let on = match self.environment.to_string().as_str() {
            "local" | "sim" => String::new(),
            environment => format!(" --on {}", shell::quoted(environment)),
        };
        let hint = format!(
            "to continue without them: --allow-missing-faults\nto see what is missing: tribunal doctor{on}"
        );
        let is_claimed =
            |entry: &&Entry| is_none_left || claims.iter().any(|name| stands_for(name, entry));
        let mut reasons: Vec<String> = Vec::new();
        for reason in missing.iter().copied().filter(is_claimed).filter_map(why_not) {
            reasons.extend((!reasons.contains(&reason)).then_some(reason));
        }
        let why = reasons.join("\n");
        Err(match is_none_left {
            true => Failure::Nothing(format!(
                "none of the requested faults is available: {why}\n{hint}"
            )),
            false => Failure::SetUp(format!(
                "--faults {} is not available: {why}\n{hint}",
                claims.join(",")
            )),
        })
    }
}
