//! Asks hosts what runs have left on them, undoes it, and checks their services.

use crate::backends::guard::Finding;
use harness_config::terminal::output::tell;
use harness_config::terminal::screen::harmless;
use nemesis::ledger::Mode;
use std::collections::BTreeSet;

use std::path::PathBuf;
use std::time::{Duration, Instant};
use targets_core::threads;
use targets_ssh::{Host, HostSpec, Leftovers, ReachError, Running};

/// How long the agent of a killed run may hold its host, and a service may take to come back.
const LOCK_FREE_WITHIN: Duration = Duration::from_secs(15);
const UP_WITHIN: Duration = Duration::from_secs(10);
const LOOK_EVERY: Duration = Duration::from_millis(300);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Caller {
    /// The run that has used the hosts. An agent that still holds one is its own.
    Run,
    /// `tribunal heal`. A run that holds one host may be rebooting another, so none is changed.
    Heal,
}

pub(super) struct HostToHeal {
    pub(super) wanted: HostSpec,

    /// The file of a run that has cut the host's power, and has not seen it return.
    pub(super) power_marker: Option<PathBuf>,
}

/// A host that no run holds, with its records.
type Connection = Result<(Host, Leftovers), ReachError>;

pub(super) fn heal_hosts(hosts: &[HostToHeal], mode: Mode, caller: Caller) -> Vec<Finding> {
    let mut connections = connect_when_free(hosts);
    let names = hosts.iter().map(|host| host.wanted.name.clone());
    if caller == Caller::Heal && connections.iter().any(is_in_use) {
        let skipped = |connection: &Connection| match connection {
            Ok(_) => Err("not checked: a run is active on another host".to_owned()),
            Err(error) => Err(format!("not checked: {error}")),
        };
        return names.zip(connections.iter().map(skipped)).collect();
    }
    let powered_off: BTreeSet<String> =
        connections.iter().flatten().flat_map(|(_, it)| it.powered_off_peers.clone()).collect();
    let states = threads::at_once(hosts.iter().zip(&mut connections).collect(), |(host, it)| {
        host.heal(it, powered_off.contains(&host.wanted.name), mode)
    });
    if mode == Mode::Undo {
        forget_power_failures(&connections);
    }
    names.zip(states).collect()
}

fn is_in_use(connection: &Connection) -> bool {
    matches!(connection, Err(ReachError::InUse(_)))
}

/// Releases all hosts between attempts, because a run that is starting may be waiting for one.
fn connect_when_free(hosts: &[HostToHeal]) -> Vec<Connection> {
    let began = Instant::now();
    loop {
        let connections = threads::at_once(hosts.iter().collect(), HostToHeal::connect);
        let held = connections.iter().position(is_in_use);
        let Some(held) = held.filter(|_| began.elapsed() < LOCK_FREE_WITHIN) else {
            return connections;
        };
        drop(connections);
        tell(&format!("waiting for a run to release {}", harmless(&hosts[held].wanted.name)));
        std::thread::sleep(LOOK_EVERY);
    }
}

/// Without this, a later `heal` would start a host that somebody else has turned off.
fn forget_power_failures(connections: &[Connection]) {
    let reached = || connections.iter().flatten();
    for (host, leftovers) in reached() {
        for (peer, _) in reached().filter(|it| leftovers.powered_off_peers.contains(&it.0.name)) {
            if let Err(why) = host.record_power_restored(&peer.name) {
                tell(&format!("warning: {}", harmless(&why)));
            }
        }
    }
}

impl HostToHeal {
    fn connect(&self) -> Connection {
        // The host's records may name another service.
        let mut wanted = self.wanted.clone();
        wanted.settings.service = None;
        let host = targets_ssh::connect(&wanted)?;
        let leftovers = host.leftovers()?;
        Ok((host, leftovers))
    }

    fn heal(
        &self,
        connection: &mut Connection,
        is_off_by_peer_record: bool,
        mode: Mode,
    ) -> Result<String, String> {
        let (name, mut done) = (&self.wanted.name, Vec::new());
        if let (Err(ReachError::Failed(why)), Some(switch)) =
            (&*connection, &self.wanted.settings.power)
        {
            let on = &switch.on;
            if !is_off_by_peer_record && self.power_marker.is_none() {
                return Err(format!("cannot be reached: {why}; if it is off, `{on}` restores it"));
            } else if mode == Mode::Check {
                return Err(format!("is OFF; `{on}` restores it"));
            }
            tell(&format!("powering on {}, and waiting for its boot", harmless(name)));
            let booted = switch.turn_on(|| self.connect().map_err(|error| error.to_string()));
            *connection = Ok(booted.map_err(|error| error.to_string())?);
            done.push("powered on".to_owned());
        }
        let (host, leftovers) =
            connection.as_mut().map_err(|error| format!("cannot be reached: {error}"))?;
        let faults = leftovers.faults.join(", ");
        match mode {
            Mode::Undo => host.remove_files_of_runs()?,
            Mode::Check if faults.is_empty() => {}
            Mode::Check => return Err(format!("not undone: {faults}")),
        }
        done.push(match faults.is_empty() {
            true => format!("no fault is recorded in {}", leftovers.directory),
            false => format!("undone: {faults}"),
        });
        done.extend(self.restore_services(host, leftovers, mode)?);
        if let (Some(marker), Mode::Undo) = (&self.power_marker, mode) {
            let _ = std::fs::remove_file(marker);
        }
        Ok(done.join("; "))
    }

    /// Restores the service that the host has recorded, and that of the run if it is known.
    fn restore_services(
        &self,
        host: &mut Host,
        leftovers: &Leftovers,
        mode: Mode,
    ) -> Result<Vec<String>, String> {
        let (of_run, mut states) = (self.wanted.settings.service.as_ref(), Vec::new());
        let is_other = |it: &&Running| of_run.is_none_or(|known| known.process != it.process);
        if let Some(recorded) = leftovers.service.as_ref().filter(is_other) {
            let original = (host.address, host.port);
            (host.address, host.port) = match leftovers.address {
                Some(address) => (address.ip(), address.port()),
                _ => (host.address, self.wanted.settings.ports.first().copied().unwrap_or(0)),
            };
            states.push(restore_service(host, recorded, false, mode)?);
            (host.address, host.port) = original;
        }
        if let Some(service) = of_run {
            states.push(restore_service(host, service, self.power_marker.is_some(), mode)?);
        }
        Ok(states)
    }
}

/// The agent starts the service only if a run has stopped it.
fn restore_service(
    host: &Host,
    service: &Running,
    has_rebooted: bool,
    mode: Mode,
) -> Result<String, String> {
    let recover = if has_rebooted { Host::recover_after_reboot } else { Host::recover };
    let restored = match mode {
        Mode::Check => await_service(host, service),
        // The second call clears the record of a service that was slow to start.
        Mode::Undo => recover(host, service)
            .and_then(|()| await_service(host, service))
            .and_then(|()| host.recover(service)),
    };
    let (name, prefix) = (&service.process, format!("{}: ", host.name));
    match restored {
        Ok(()) => Ok(format!("{name} is up")),
        Err(why) => Err(format!("{name} is DOWN: {}", why.trim_start_matches(&prefix))),
    }
}

fn await_service(host: &Host, service: &Running) -> Result<(), String> {
    let began = Instant::now();
    loop {
        let why = match host.survey(service) {
            Ok(survey) if survey.is_paused => "it is paused".to_owned(),
            Ok(survey) if survey.accepts => return Ok(()),
            Ok(_) => format!("it does not accept connections on port {}", host.port),
            Err(why) => why,
        };
        if began.elapsed() > UP_WITHIN {
            return Err(why);
        }
        std::thread::sleep(LOOK_EVERY);
    }
}
