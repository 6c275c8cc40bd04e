//! What a run would touch on the hosts, and what an administrator installs to allow only that.

use super::connect::{assigned, attach, dependents_notice};
use super::running_service;
use crate::backends::Preview;
use crate::backends::guard::Guard;
use harness_config::exit::Failure;
use harness_config::system_file::SystemUnderTest;
use harness_config::terminal::screen::harmless_sentence;
use std::collections::BTreeSet;
use targets_ssh::{Grants, Host, HostSettings, HostSpec, POLICY_FLAG, Policy, Running};

/// Connects to the hosts only if they have an existing service.
pub(super) fn of_run(argument: &str, system: SystemUnderTest) -> Result<Preview, Failure> {
    let inventory = assigned(argument, system)?;
    let max_down = inventory.max_down;
    let Some(running) = running_service(system) else {
        return Ok(Preview { max_down, ..Preview::default() });
    };
    // With the checks of a run, so that no password is sent to an address of another machine.
    let (guard, notes) = attach(inventory, system, "dry-run")?;
    let lines = [describe_service(&guard.hosts.hosts, &running)?, notes].concat();
    Ok(Preview {
        text: Some(lines.join("\n")),
        max_down,
        service_addresses: guard.service_addresses(),
    })
}

/// The processes, ports and commands of a service on each host.
fn describe_service(hosts: &[Host], running: &Running) -> Result<Vec<String>, Failure> {
    let mut lines = Vec::new();
    for host in hosts {
        let survey = host.survey(running).map_err(|why| Failure::SetUp(harmless_sentence(&why)))?;
        let dependents = dependents_notice(host, &survey);
        let ports: Vec<String> = survey.ports.iter().map(u16::to_string).collect();
        let or = |text: String, otherwise: &str| {
            if text.is_empty() { otherwise.to_owned() } else { text }
        };
        lines.push(format!("{} ({})", host.name, host.address));
        for (what, text) in [
            ("processes", survey.processes.join("; ")),
            ("ports", or(ports.join(", "), "not visible without the \"links\" grant")),
            ("faults", or(fault_names(host.grants, host.settings()).join(", "), "none granted")),
            ("restart", survey.restart),
            ("logs", or(survey.logs.unwrap_or_default(), "none")),
        ] {
            lines.push(format!("  {what:<9}  {}", harmless_sentence(&text)));
        }
        lines.extend(host.settings().power.iter().map(|it| format!("  power-off  {}", it.off)));
        lines.extend(dependents.map(|text| format!("  {text}")));
    }
    Ok(lines)
}

fn fault_names(grants: Grants, settings: &HostSettings) -> Vec<String> {
    let Grants { kill, pause, clock, links } = grants;
    let all = [
        (kill, "kill"),
        (pause, "pause"),
        (clock, "clock"),
        (links, "links"),
        (settings.may_corrupt, "corrupt"),
    ];
    all.into_iter().filter(|(is_granted, _)| *is_granted).map(|(_, name)| name.to_owned()).collect()
}

/// The sudoers lines and the policies for hosts that have an `agent`, each once.
pub(super) fn installation(wanted: &[HostSpec]) -> Vec<String> {
    let ports_of = |host: &HostSpec| [host.port].into_iter().chain(host.settings.ports.clone());
    let with_service = wanted.iter().filter(|host| host.settings.service.is_some());
    let ports: BTreeSet<u16> = with_service.flat_map(ports_of).collect();
    let mut texts: Vec<(Vec<&str>, String)> = Vec::new();
    for host in wanted {
        let settings = &host.settings;
        let Some((agent, path)) = &settings.agent else { continue };
        let mut policy = Policy::default();
        let service = settings.service.clone();
        (policy.runs, policy.restart) =
            service.map_or(("unit:NAME".to_owned(), String::new()), |it| (it.process, it.restart));
        policy.ports = ports
            .iter()
            .chain(&settings.ports)
            .copied()
            .collect::<BTreeSet<_>>()
            .into_iter()
            .collect();
        (policy.faults, policy.logs) = (fault_names(host.grants, settings), settings.logs.clone());
        let user = targets_ssh::login_of(&host.name, settings).unwrap_or_else(|| "USER".to_owned());
        let text = format!(
            "# install -D -o root -m 755 tribunal {agent}\n\n\
             # /etc/sudoers.d/tribunal\n\
             {user} ALL=(root) NOPASSWD: {agent} {POLICY_FLAG} {path}\n\n\
             # {path}\n{}",
            policy.to_toml()
        );
        match texts.iter_mut().find(|(_, known)| *known == text) {
            Some((names, _)) => names.push(&host.name),
            None => texts.push((vec![&host.name], text)),
        }
    }
    texts
        .into_iter()
        .map(|(names, text)| format!("# As root on {}:\n{text}", names.join(", ")))
        .collect()
}
