//! A look at a service that changes nothing, and the recovery of one that an earlier run has left.

use super::discovery::{self, accepts, describe, state_of};
use super::records::{Pending, Records};
use super::selector::Selector;
use super::words::{Answer, Order, Service, Survey};
use crate::{Host, Running};

/// So many processes and connections are listed.
const PROCESSES_MAX: usize = 8;
const CONNECTIONS_MAX: usize = 20_000;

impl Host {
    /// Looks at the service. `running` applies unless the host's settings name another.
    ///
    /// # Errors
    /// It does not run, is ambiguous, or is outside the host's policy.
    pub fn survey(&self, running: &Running) -> Result<Survey, String> {
        match self.line.ask(Order::Survey(Box::new(self.service(running))))? {
            Answer::Survey(survey) => {
                let _ = self.ports.set(survey.ports.clone());
                Ok(survey)
            }
            _ => Err(format!("{}: unexpected response from its agent", self.name)),
        }
    }

    /// Undoes what an earlier run has done to the service and could not undo.
    ///
    /// # Errors
    /// The command that failed again.
    pub fn recover(&self, running: &Running) -> Result<(), String> {
        self.line.ask(Order::Recover(Box::new(self.service(running)))).map(drop)
    }

    /// The same after a power failure, which has stopped the service too.
    pub fn recover_after_reboot(&self, running: &Running) -> Result<(), String> {
        let service = Service { has_rebooted: true, ..self.service(running) };
        self.line.ask(Order::Recover(Box::new(service))).map(drop)
    }
}

/// `ports_of` gives the ports on which processes listen.
pub(super) fn survey(
    service: &Service,
    ports_of: impl FnOnce(&[i32]) -> Result<Vec<u16>, String>,
) -> Result<Survey, String> {
    let selector = Selector::parse(&service.running.process)?;
    let pids = selector.processes().map_err(|error| error.to_string())?;
    let mut ports = service.ports.clone();
    if ports.is_empty() {
        ports = ports_of(&pids)?;
        ports.extend(selector.published_ports().map_err(|error| error.to_string())?);
    }
    // A container has a table of its own.
    let mut sockets = discovery::sockets("self");
    sockets.extend(pids.first().map_or_default(|pid| discovery::sockets(&pid.to_string())));
    let is_container = matches!(selector, Selector::Container(_));
    sockets.retain(|it| {
        let port = it.local.port();
        !it.listens && (is_container || port == service.address.port() || ports.contains(&port))
    });
    let mut processes: Vec<String> =
        pids.iter().take(PROCESSES_MAX).map(|pid| describe(*pid)).collect();
    processes.extend(
        (pids.len() > PROCESSES_MAX).then(|| format!("{} more", pids.len() - PROCESSES_MAX)),
    );
    Ok(Survey {
        processes,
        is_paused: pids.iter().any(|pid| state_of(*pid) == Some('T')),
        accepts: accepts(service.address),
        connections: sockets
            .iter()
            .take(CONNECTIONS_MAX)
            .map(|it| (it.local.port(), it.remote))
            .collect(),
        ports,
        restart: selector.restart(&service.running.restart).unwrap_or_default(),
        dependents: super::units::dependents(&selector, &pids)
            .map_err(|error| error.to_string())?,
        logs: super::logs::source(service, &pids),
    })
}

/// Undoes what the record holds for this service.
pub(super) fn recover(service: &Service, records: &Records) -> Result<(), String> {
    let recorded = records.pending()?.filter(|it| it.service == service.running.process);
    let of_reboot = service.has_rebooted.then(|| Pending::of(service));
    let Some(mut pending) = recorded.or(of_reboot) else { return Ok(()) };
    pending.is_stopped |= service.has_rebooted;
    // The ids may be other processes' by now.
    pending.stopping.clear();
    let undone = pending.undo(&service.running);
    let stored = records.store(&pending).map(|()| records.forget_reboot());
    undone.and(stored.map_err(String::from))
}
