//! The policy of an installed agent. That agent runs as root for a user who is not, so it trusts
//! nothing that the controller says: it touches one service, on the ports and with the faults that
//! a file of root's lists, and runs no command of the controller's.

use super::selector::{self, Selector};
use super::words::{Part, Service};
use crate::{Grants, Running};
use serde::{Deserialize, Serialize};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

const FAULTS: [&str; 5] = ["kill", "pause", "clock", "links", "corrupt"];

/// What an installed agent may do on its host.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Policy {
    /// The service, as `runs` of a system's file names it.
    pub runs: String,
    /// The command that starts it, in place of the one of a system's file.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub restart: String,
    /// The ports whose packets faults may touch: those of all nodes.
    pub ports: Vec<u16>,
    /// As in an inventory.
    pub faults: Vec<String>,
    /// The path of its log, or a command that prints it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub logs: Option<String>,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum PolicyError {
    #[error("the policy {}: {why}", path.display())]
    Unreadable { path: PathBuf, why: String },
    #[error("{} is writable by users other than root", .0.display())]
    Unprotected(PathBuf),
    #[error("the host's policy does not allow {0}")]
    Forbidden(String),
}

impl Policy {
    /// The text of its file.
    pub fn to_toml(&self) -> String {
        toml::to_string(self).unwrap_or_default()
    }

    pub(super) fn read(path: &Path) -> Result<Self, PolicyError> {
        let unreadable = |why: &dyn ToString| PolicyError::Unreadable {
            path: path.into(),
            why: why.to_string(),
        };
        // Keepers are started from the program's path.
        for file in [path.canonicalize(), std::env::current_exe()] {
            check_protected(&file.map_err(|error| unreadable(&error))?)?;
        }
        let text = targets_core::user_input::read_settings_file(path)
            .map_err(|error| unreadable(&error))?;
        let policy: Self = toml::from_str(&text).map_err(|error| unreadable(&error.message()))?;
        if let Some(unknown) = policy.faults.iter().find(|it| !FAULTS.contains(&it.as_str())) {
            return Err(unreadable(&format!("{unknown:?} is not one of {}", FAULTS.join(", "))));
        }
        selector::check(&policy.running()).map_err(|why| unreadable(&why))?;
        Ok(policy)
    }

    pub(super) fn grants(&self) -> Grants {
        let [kill, pause, clock, links, _] = FAULTS.map(|fault| self.allows(fault));
        Grants { kill, pause, clock, links }
    }

    fn allows(&self, fault: &str) -> bool {
        self.faults.iter().any(|it| it == fault)
    }

    fn running(&self) -> Running {
        Running { process: self.runs.clone(), restart: self.restart.clone() }
    }

    /// Refuses another service or port, and replaces every command by the policy's.
    pub(super) fn restrict_service(&self, service: &mut Service) -> Result<(), PolicyError> {
        if Selector::parse(&service.running.process) != Selector::parse(&self.runs) {
            return Err(PolicyError::Forbidden(format!(
                "{:?}, only {:?}",
                service.running.process, self.runs
            )));
        }
        self.check_ports(service.ports.iter().copied().chain([service.address.port()]))?;
        if service.ports.is_empty() {
            service.ports.clone_from(&self.ports);
        }
        (service.running, service.logs) = (self.running(), self.logs.clone());
        service.may_corrupt &= self.allows("corrupt");
        service.has_rebooted &= self.allows("kill");
        service.may_run_commands = false;
        Ok(())
    }

    pub(super) fn restrict(&self, part: &mut Part) -> Result<(), PolicyError> {
        let service = part.running.as_mut();
        self.restrict_service(
            service.ok_or(PolicyError::Forbidden("starting a node".to_owned()))?,
        )?;
        self.check_ports(part.nodes.iter().map(|(_, port)| *port).chain(part.ports.concat()))?;
        match part.grants.and(self.grants()) == part.grants {
            true => Ok(()),
            false => Err(PolicyError::Forbidden(format!(
                "all faults of the inventory, only {:?}",
                self.faults
            ))),
        }
    }

    pub(super) fn check_ports(
        &self,
        ports: impl IntoIterator<Item = u16>,
    ) -> Result<(), PolicyError> {
        match ports.into_iter().find(|port| !self.ports.contains(port)) {
            Some(port) => {
                Err(PolicyError::Forbidden(format!("port {port}, only {:?}", self.ports)))
            }
            None => Ok(()),
        }
    }
}

fn check_protected(file: &Path) -> Result<(), PolicyError> {
    const STICKY: u32 = 0o1000;
    let is_protected = |path: &&Path| {
        let is_safe = |it: std::fs::Metadata| {
            it.uid() == 0 && (it.mode() & 0o022 == 0 || it.is_dir() && it.mode() & STICKY != 0)
        };
        path.metadata().is_ok_and(is_safe)
    };
    file.ancestors()
        .find(|path| !is_protected(path))
        .map_or(Ok(()), |it| Err(PolicyError::Unprotected(it.into())))
}
