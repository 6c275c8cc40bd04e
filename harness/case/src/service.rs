//! What a case has if it tests a service: retries, or a command in place of its workload.

use super::TestCase;
use crate::backends::{Nodes, Site, missing_feature};
use checkers_core::service::calls::Calls;
use checkers_core::service::listing::Guarantee;
use checkers_core::service::supervision::Supervised;
use checkers_core::service::test_command;
use harness_config::checks::{CheckSetting, FIRST_START, SPARE_SETUP};
use nemesis::registry::FaultType;
use nemesis::scenario::{Roster, Scenario};
use std::collections::BTreeMap;
use std::time::Duration;
use targets_bundled::catalogue::Interface;
use targets_system_file::Effects;
use workloads::catalogue::{Phases, Workload};
use workloads::generator::from_fn;
use workloads::question::Question;

/// The workload of `tribunal exec`, in which Tribunal's own clients do nothing.
pub(super) const EXEC: Workload = Workload {
    about: "your own test command",
    checkers: &[test_command::CHECKER],
    questions: |_| vec![Question::Own(test_command::check)],
    claim: Some("{target} passes its own test commands"),
    runs_test_commands: true,
    ..Workload::new("exec", Interface::Commands, |_, seed| {
        let nothing = || from_fn(seed.stream("exec"), |_| None);
        Ok(Phases::new(nothing(), nothing()))
    })
};

impl TestCase {
    pub fn is_exec(&self) -> bool {
        !self.spec.command.is_empty()
    }

    /// Whether its command needs fixed ports of the host, so that two such runs cannot overlap. A
    /// local command has a loopback interface of its own.
    pub fn publishes_on_host(&self) -> bool {
        let mut roles =
            self.system.configuration.iter().flat_map(|it| it.description.roles.values());
        self.is_exec()
            && !self.environment.backend.uses_local_programs()
            && roles.any(|it| it.publish.is_some())
    }

    /// The `[effects]` that this run lists. Without a baseline, a test command can be checked only
    /// for duplicates.
    pub fn checked_effects(&self) -> Option<&'static Effects> {
        let effects = self.system.configuration?.description.effects.as_ref()?;
        let allows_duplicates = Guarantee::AtLeastOnce.is_sole_count(&effects.expect);
        let is_explored =
            self.spec.baseline.is_some() || self.spec.attempt.is_some() && !allows_duplicates;
        (!self.is_exec() || is_explored).then_some(effects)
    }

    /// Whether its scenario begins only when the command announces the body of its test.
    pub fn awaits_test_body(&self) -> bool {
        self.spec.baseline.as_ref().is_some_and(|it| it.has_body)
    }

    /// What the system's own client can ask, even if a command replaces the workload.
    pub fn client_interface(&self) -> Interface {
        self.target
            .claims
            .first()
            .filter(|_| self.is_exec())
            .map_or(self.workload.interface, |claim| claim.0)
    }

    /// How often each function is retried, if at all.
    pub fn retry_limits(&self) -> BTreeMap<&'static str, u8> {
        let Some(config) = self.system.configuration else { return BTreeMap::new() };
        let limits = self.workload.functions.iter().map(|f| (*f, config.description.retries(f)));
        // The read of a built-in workload is never indeterminate, so it would never be retried.
        let is_read = |f| f == "read" && self.workload.interface != Interface::Commands;
        // A repeated delete or batch could undo the writes that came in between.
        let is_of_ranges =
            |f| self.workload.has_scans && checkers_core::ranges::FUNCTIONS.contains(&f);
        limits
            .filter(|(f, _)| !is_of_ranges(*f))
            .filter(|(f, limit)| *limit > 0 && !is_read(*f) && self.unsafe_retry() != Some(f))
            .collect()
    }

    /// The function that is not retried despite `retry`. A correct register applies a repeated
    /// write twice, and another write may come in between.
    pub fn unsafe_retry(&self) -> Option<&'static str> {
        let file = &self.system.configuration?.description;
        let is_register = matches!(self.workload.interface, Interface::Kv | Interface::Lock);
        let write = self.workload.functions.iter().copied().find(|f| is_register && *f == "write");
        write.filter(|f| file.retries(f) > 0 && !file.client.has_idempotency_key(f))
    }

    /// Whether its system file describes a service, or it runs a test command.
    pub fn is_service(&self) -> bool {
        self.is_exec() || self.system.configuration.is_some_and(|it| it.description.is_service())
    }

    /// Whether a lost reply can make a client or a node send its request again.
    pub fn may_repeat_calls(&self) -> bool {
        self.is_service()
            || !self.retry_limits().is_empty()
            || self.client_nodes() < self.spec.nodes
    }

    /// What the crash check has to know of the nodes that rely on a supervisor, if there are any.
    pub fn supervised(&self, calls: &Calls) -> Option<Supervised> {
        self.system.configuration?;
        let Roster { supervised, labels, .. } = self.roster();
        let supervised = supervised.iter().map(|it| &labels[usize::from(it.0)]);
        let nodes = Vec::from_iter(supervised.clone().map(|it| it.name.clone()));
        let dependencies = supervised.filter_map(|worker| {
            let roles = calls.dependencies_of(&worker.role);
            let others = labels.iter().filter(|it| roles.contains(it.role.as_str()));
            let others = Vec::from_iter(others.map(|it| it.name.clone()));
            (!others.is_empty()).then(|| (worker.name.clone(), others))
        });
        (!nodes.is_empty()).then(|| Supervised { nodes, dependencies: dependencies.collect() })
    }

    /// Whether it has supervised nodes that may be restarted gracefully.
    pub fn has_replaceable_workers(&self) -> bool {
        let roster = self.roster();
        roster.victims().iter().any(|node| roster.supervised.contains(node))
            && roster.select_faults(&self.spec.faults).is_ok_and(|it| !it.excludes("restart"))
    }

    /// Whether power failures spare what the nodes wrote before the workload began.
    pub fn has_durable_setup(&self) -> bool {
        let is_default = (self.is_service() || self.spec.opening && !self.runs_in_memory())
            && !self.spec.checks.contains(&CheckSetting::Enable(FIRST_START.to_owned()));
        self.spec.checks.iter().rev().find_map(|it| it.switch(SPARE_SETUP)).unwrap_or(is_default)
    }

    /// Whether it spends real time on the default wait for duplicates.
    pub fn awaits_late_duplicates(&self) -> bool {
        self.workload.submits_values
            && !self.is_simulated()
            && self.checks().duplicates_within.is_none()
    }

    /// That wait is several times as long as a hunt's case.
    pub fn shorten_wait_for_duplicates(&mut self) {
        if self.awaits_late_duplicates() {
            self.spec.checks.push(CheckSetting::DuplicatesWithin(Duration::from_secs(1)));
        }
    }

    /// Parses the steps of `tribunal do`, and holds them to the same guard rails as a scenario.
    pub fn parse_requested_steps(
        &self,
        text: &str,
        roster: &Roster,
        site: &Site,
    ) -> Result<Scenario, String> {
        if text.is_empty() {
            return Ok(Scenario::default());
        }
        let mut roster = roster.clone();
        roster.hosts = site.guard.as_ref().map_or_default(|guard| guard.host_names());
        let steps =
            Scenario::parse(text, &roster).map_err(|error| format!("`{text:.200}`: {error}"))?;
        let selection = roster.select_faults(&self.spec.faults).map_err(|it| it.to_string())?;
        let why_not = |fault: &FaultType| {
            let Nodes::Real { deployment, .. } = &site.nodes else { return None };
            self.why_never(fault)
                .or_else(|| site.why_not(fault.entry()?))
                .or_else(|| missing_feature(&**deployment, fault))
        };
        let forbidden =
            steps.faults().find_map(|(step, fault)| Some(self.refuse_step(step, &why_not(fault)?)));
        forbidden
            .or_else(|| self.refusal_of(&steps, &site.capabilities, &selection))
            .map_or(Ok(steps), Err)
    }
}
