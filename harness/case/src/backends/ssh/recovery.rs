//! Coming back to the hosts of a run that has not seen them healed: after the run, or by
//! `tribunal heal`.

use crate::backends::guard::Finding;
use crate::backends::health::HealthCheck;
use crate::store::RunDir;
use nemesis::ledger::Mode;
use serde::{Deserialize, Serialize};
use std::net::Ipv4Addr;
use std::time::{Duration, Instant};
use targets::environments::ssh::{self as hosts, Grants, Host, HostSettings, PowerSwitch, Wanted};
use targets::links::NodeId;
use targets::threads;

/// In a run's directory for as long as its hosts are not known to be healed.
pub(super) const FILE: &str = "hosts.json";

/// How long the agent of a killed run may hold its host, and a service may take to come back.
const LOCK_FREE_WITHIN: Duration = Duration::from_secs(15);
const UP_WITHIN: Duration = Duration::from_secs(10);
const LOOK_EVERY: Duration = Duration::from_millis(300);

/// All that it takes to reach them again, whatever has become of the inventory.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Visited {
    pub(super) hosts: Vec<VisitedHost>,
    pub(super) health: Option<HealthCheck>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct VisitedHost {
    name: String,
    address: Ipv4Addr,
    port: u16,
    settings: HostSettings,
}

/// Undoes what the run has left on its hosts, and sees whether their services are up.
pub(crate) fn recover(run: &RunDir, mode: Mode) -> Vec<Finding> {
    let Ok(text) = std::fs::read(run.file(FILE)) else { return Vec::new() };
    let visited: Visited = match serde_json::from_slice(&text) {
        Ok(visited) => visited,
        Err(error) => return vec![(FILE.to_owned(), Err(error.to_string()))],
    };
    let mut findings = threads::at_once(visited.hosts.iter().zip(0..).collect(), |(host, node)| {
        let marker = PowerSwitch::marker(run.path(), NodeId(node));
        let state = host.recover(mode, host.settings.power.as_ref().filter(|_| marker.exists()));
        if mode == Mode::Undo && state.is_ok() {
            let _ = std::fs::remove_file(marker);
        }
        (host.name.clone(), state)
    });
    findings.extend(visited.health.map(|check| {
        let passed = check.pass_within(UP_WITHIN).map(|()| "passed".to_owned());
        ("abort-unless".to_owned(), passed.map_err(|error| error.to_string()))
    }));
    if mode == Mode::Undo && findings.iter().all(|(_, state)| state.is_ok()) {
        forget(run);
    }
    findings
}

pub(super) fn forget(run: &RunDir) {
    // If it stays, the next `heal` looks once more.
    let _ = std::fs::remove_file(run.file(FILE));
}

impl VisitedHost {
    pub(super) fn of(host: &Host) -> Self {
        Self {
            name: host.name.clone(),
            address: host.address,
            port: host.port,
            settings: host.settings().clone(),
        }
    }

    /// A new agent removes the files of earlier ones by itself. There is a switch if the run has
    /// cut the host's power, and has not seen it return.
    fn recover(&self, mode: Mode, switch: Option<&PowerSwitch>) -> Result<String, String> {
        let host = match (switch, mode) {
            (Some(it), Mode::Undo) => it.turn_on(|| self.reach()).map_err(|it| it.to_string())?,
            (Some(it), _) => {
                self.reach().map_err(|_| format!("is OFF; `{}` restores it", it.on))?
            }
            (None, _) => self.reach().map_err(|why| format!("cannot be reached: {why}"))?,
        };
        let Some(service) = &self.settings.service else {
            return Ok(if switch.is_some() { "powered on" } else { "nothing left over" }.to_owned());
        };
        let down = |why: &str| {
            format!(
                "{} is DOWN: {}",
                service.process,
                why.trim_start_matches(&format!("{}: ", self.name))
            )
        };
        if mode == Mode::Undo {
            let recover = if switch.is_some() { Host::recover_after_reboot } else { Host::recover };
            recover(&host, service).map_err(|why| down(&why))?;
        }
        let began = Instant::now();
        loop {
            let why = match host.survey(service) {
                Ok(survey) if survey.is_paused => "it is paused".to_owned(),
                Ok(survey) if survey.accepts => return Ok(format!("{} is up", service.process)),
                Ok(_) => format!("it does not accept connections on port {}", self.port),
                Err(why) => why,
            };
            if began.elapsed() > UP_WITHIN {
                return Err(down(&why));
            }
            std::thread::sleep(LOOK_EVERY);
        }
    }

    fn reach(&self) -> Result<Host, String> {
        let (name, address, port) = (self.name.clone(), Some(self.address), self.port);
        let (wanted, began) = (
            Wanted { name, address, port, grants: Grants::NONE, never: Vec::new() },
            Instant::now(),
        );
        loop {
            match hosts::connect(&wanted, &self.settings) {
                Err(hosts::ReachError::InUse(_)) if began.elapsed() < LOCK_FREE_WITHIN => {
                    std::thread::sleep(LOOK_EVERY);
                }
                result => return result.map_err(|error| error.to_string()),
            }
        }
    }
}
