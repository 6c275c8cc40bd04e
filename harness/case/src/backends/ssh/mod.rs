//! `--on ssh:HOSTS`: hosts that are reached by SSH, and `tribunal inventory`, which examines them.

mod ansible;
mod connect;
mod guard;
mod healing;
pub mod inventory;
mod preview;
mod recovery;
mod unused_grants;

use super::grants::Grants;
use super::guard::Finding;
use super::{Backend, Launch, Preparation, Preview};
use connect::{connect, reach};
use harness_config::CaseSpec;
use harness_config::exit::{Ending, Failure};
use harness_config::system_file::SystemUnderTest;
use harness_config::terminal::activity::Activity;
use harness_config::terminal::screen::{harmless, harmless_sentence, listing, say};
use harness_store::RunDir;
use inventory::Inventory;
use nemesis::ledger::Mode;
use std::path::Path;
use targets_core::environment::Capabilities;
use targets_ssh::Running;

/// How far the clocks of hosts may be apart before that is said.
const CLOCKS_APART_MAX_MS: u64 = 1000;

pub(super) struct Ssh;

impl Backend for Ssh {
    fn name(&self) -> &'static str {
        "ssh"
    }

    fn about(&self) -> &'static str {
        "Processes on remote hosts: ssh:HOST,HOST,... (names from ~/.ssh/config) or \
         ssh:INVENTORY.toml"
    }

    fn capabilities(&self) -> Capabilities {
        targets_ssh::supported()
    }

    fn lacks_power(&self, argument: Option<&str>) -> Option<&'static str> {
        (!argument.is_some_and(Inventory::grants_power)).then_some(targets_ssh::NO_POWER)
    }

    fn prepare(&self, launch: &Launch<'_>) -> Result<Preparation, Failure> {
        let _activity = Activity::begin(launch.spec.progress, "preparing the hosts");
        // No fault has begun, and an agent ends with its connection.
        let run = launch.run;
        super::signals::exit_at_signal(|| connect(launch), || run.remove_if_unused())
            .map(Preparation::from)
    }

    fn diagnose(&self, argument: Option<&str>) -> Result<Ending, Failure> {
        let hint = "to check hosts: tribunal inventory HOST,HOST,...";
        let hosts = argument.ok_or_else(|| Failure::Usage(hint.to_owned()))?;
        inventory(hosts, false, None)
    }

    fn host_names(
        &self,
        argument: Option<&str>,
        system: SystemUnderTest,
    ) -> Result<Vec<String>, Failure> {
        let inventory = connect::assigned(argument.unwrap_or_default(), system)?;
        Ok(inventory.hosts.into_iter().map(|host| host.name).collect())
    }

    fn grants(&self, argument: Option<&str>, system: SystemUnderTest) -> Result<Grants, Failure> {
        let Inventory { hosts, .. } = connect::assigned(argument.unwrap_or_default(), system)?;
        let common = hosts.iter().map(|host| host.grants).reduce(targets_ssh::Grants::and);
        let has_power = hosts.iter().all(|it| it.settings.power.is_some());
        let capabilities =
            targets_ssh::granted(common.unwrap_or(targets_ssh::Grants::NONE), has_power);
        if running_service(system).is_none() {
            return Ok(Grants { capabilities, ..Grants::default() });
        }
        let without_commands = hosts.iter().map(|host| match host.settings.agent {
            Some(_) => {
                Some(format!("{} has an installed agent, which runs no commands", host.name))
            }
            None => (!host.settings.may_run_commands).then(|| {
                format!("{} needs the grant \"commands\" in `faults` of the inventory", host.name)
            }),
        });
        let may_corrupt = hosts.iter().all(|it| it.settings.may_corrupt);
        let refusal = Box::new(move |fault: &_| guard::refusal(fault, may_corrupt));
        Ok(Grants { capabilities, refusal, without_commands: without_commands.collect() })
    }

    fn preview(&self, argument: Option<&str>, system: SystemUnderTest) -> Result<Preview, Failure> {
        preview::of_run(argument.unwrap_or_default(), system)
    }

    fn takes_argument(&self) -> bool {
        true
    }

    fn rebase_argument(&self, argument: &str, directory: &Path) -> String {
        super::rebase_file(argument, directory)
    }

    fn recovery_file(&self) -> Option<&'static str> {
        Some(recovery::FILE)
    }

    fn heal(&self, argument: Option<&str>, mode: Mode) -> Result<Vec<Finding>, Failure> {
        Ok(recovery::heal_inventory(Inventory::find(argument.unwrap_or_default())?, mode))
    }

    fn argument_name(&self) -> Option<&'static str> {
        Some("INVENTORY")
    }

    fn recover(&self, run: &RunDir, mode: Mode) -> Vec<Finding> {
        recovery::recover(run, mode, healing::Caller::Heal)
    }

    fn flags(&self) -> &'static [&'static str] {
        &["keep-data"]
    }

    fn configure(
        &self,
        argument: Option<&str>,
        system: SystemUnderTest,
        spec: &mut CaseSpec,
    ) -> Result<(), Failure> {
        if running_service(system).is_some_and(|it| is_in_pods(&it)) {
            refuse_running_service(system)?;
        }
        // Each host is a node.
        spec.nodes = Inventory::find(argument.unwrap_or_default())?.hosts.len() as u8;
        Ok(())
    }
}

/// The service that a description names, if it runs on hosts already.
pub(crate) fn running_service(system: SystemUnderTest) -> Option<Running> {
    let file = &system.configuration?.description;
    file.service_of(&file.topology(1).nodes().first()?.role)
}

fn is_in_pods(service: &Running) -> bool {
    targets_kubernetes::PodSelector::parse(&service.process).is_some()
}

/// For other backends, which cannot reach such a service.
pub(super) fn refuse_running_service(system: SystemUnderTest) -> Result<(), Failure> {
    match running_service(system) {
        None => Ok(()),
        Some(service) if is_in_pods(&service) => Err(Failure::Usage(format!(
            "{} runs in Kubernetes: specify its namespace with --on k8s:CONTEXT/NAMESPACE",
            system.target.name
        ))),
        Some(_) => Err(Failure::Usage(format!(
            "{} is an existing service: specify its hosts with --on ssh:HOST,HOST,...",
            system.target.name
        ))),
    }
}

/// Says of every host whether a run could take place there. Ends with code 2 if not.
pub fn inventory(
    hosts: &str,
    is_dry_run: bool,
    system: Option<SystemUnderTest>,
) -> Result<Ending, Failure> {
    let inventory = match system {
        Some(system) => connect::assigned(hosts, system)?,
        None => Inventory::find(hosts)?,
    };
    for text in preview::installation(&inventory.hosts) {
        say(&text);
    }
    if is_dry_run {
        let steps = inventory.hosts.iter().map(|wanted| {
            let settings = &wanted.settings;
            let mut steps = targets_ssh::steps(wanted);
            if let Some((agent, _)) = &settings.agent {
                steps.splice(1..3, [format!("start {agent} as root, within its policy")]);
            }
            steps.extend(settings.power.iter().map(|power| {
                format!("cut its power with `{}`, and restore it with `{}`", power.off, power.on)
            }));
            format!("{}\n  {}", wanted.name, steps.join("\n  "))
        });
        say(&steps.collect::<Vec<_>>().join("\n\n"));
        return Ok(Ending::Valid);
    }
    let mut is_missing = false;
    let mut rows = Vec::new();
    for (name, host) in reach(&inventory) {
        let host = match host {
            Ok(host) => host,
            Err(why) => {
                is_missing = true;
                rows.push([name.to_owned(), "REFUSED".to_owned(), harmless_sentence(&why)]);
                continue;
            }
        };
        let facts = &host.ready.facts;
        let apart_ms = facts.clock_ahead_ms;
        let clock = match apart_ms.unsigned_abs() {
            0..=CLOCKS_APART_MAX_MS => "clock in sync".to_owned(),
            _ => format!("CLOCK SKEW of {apart_ms} ms"),
        };
        let lacks = |what: &str, is_granted: bool, why: &Option<String>| match (is_granted, why) {
            (false, _) => format!("{what} not granted"),
            (true, None) => format!("{what} works"),
            (true, Some(why)) => format!("{what} REFUSED: {}", harmless(why)),
        };
        let state = [
            format!("{}, kernel {}", harmless(&facts.user), harmless(&facts.kernel)),
            clock,
            format!("{} MB free", facts.free_bytes >> 20),
            lacks("clocks", host.grants.clock, &host.ready.lacks_clocks),
            lacks("links", host.grants.links, &host.ready.lacks_links),
        ];
        is_missing |= host.grants.links && host.ready.lacks_links.is_some();
        rows.push([name.to_owned(), host.address.to_string(), state.join("; ")]);
    }
    say(&listing(["host", "address", "state"], &rows));
    Ok(if is_missing { Ending::Unknown } else { Ending::Valid })
}
