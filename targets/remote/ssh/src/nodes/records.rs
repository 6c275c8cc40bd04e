//! What a host records before each fault, so that it can be healed without any file of the run.
//!
//! ```text
//!   pending/host-NAME          the faults of its service, and how to undo them
//!   pending/host-NAME.reboot   the service to start if the host loses its power during a run
//!   pending/host-NAME.peers    the other hosts whose power a run has cut, which cannot be asked
//! ```

use super::power::BOOT_ID;
use super::words::{Answer, Leftovers, Order, Service, write_line};
use crate::{Host, Running};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io;
use std::net::SocketAddr;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

const REBOOT: &str = "reboot";
const PEERS: &str = "peers";

/// What has to be undone.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Pending {
    /// The value of `runs`.
    pub(super) service: String,
    #[serde(default)]
    pub(super) restart: String,
    /// Where the service accepts connections.
    #[serde(default)]
    pub(super) address: Option<SocketAddr>,
    pub(super) is_paused: bool,
    pub(super) is_stopped: bool,
    /// The processes that were told to end.
    pub(super) stopping: Vec<i32>,
    /// The systemd units that stop with the service.
    #[serde(default)]
    pub(super) dependents: BTreeSet<String>,
    /// The undo of each fault that is a command.
    pub(super) commands: BTreeMap<String, Vec<String>>,
}

impl Pending {
    /// A service without faults.
    pub(super) fn of(service: &Service) -> Self {
        let Running { process, restart } = service.running.clone();
        Self { service: process, restart, address: Some(service.address), ..Self::default() }
    }

    pub(super) fn running(&self) -> Running {
        Running { process: self.service.clone(), restart: self.restart.clone() }
    }

    pub(super) fn fault_names(&self) -> Vec<String> {
        let signals = [(self.is_stopped, "stop"), (self.is_paused, "pause")].into_iter();
        let signals = signals.filter(|it| it.0).map(|it| format!("{} of {}", it.1, self.service));
        let units = self.dependents.iter().map(|unit| format!("stop of {unit}"));
        signals.chain(self.commands.keys().cloned()).chain(units).collect()
    }

    pub(super) fn is_empty(&self) -> bool {
        !self.is_paused
            && !self.is_stopped
            && self.commands.is_empty()
            && self.dependents.is_empty()
    }
}

#[derive(Debug, thiserror::Error)]
pub(super) enum RecordError {
    #[error("cannot read the record of faults {}: {}", .0.display(), .1)]
    Unreadable(PathBuf, io::Error),
    #[error("cannot record the fault in {}: {}", .0.display(), .1)]
    Unwritable(PathBuf, io::Error),
    #[error(
        "an earlier run has not undone its faults ({faults}): run `tribunal heal` with the same \
         --on, or undo them yourself and delete {} on the host",
        path.display()
    )]
    Unhealed { faults: String, path: PathBuf },
}

impl From<RecordError> for String {
    fn from(error: RecordError) -> Self {
        error.to_string()
    }
}

impl Host {
    /// Reads the host's records. A run that arrives from now on waits for this agent to end.
    pub fn leftovers(&self) -> Result<Leftovers, String> {
        match self.line.ask(Order::ListLeftovers)? {
            Answer::Leftovers(leftovers) => Ok(leftovers),
            _ => Err(format!("{}: unexpected response from its agent", self.name)),
        }
    }

    /// Removes the files of nodes that earlier runs have started.
    pub fn remove_files_of_runs(&self) -> Result<(), String> {
        self.line.ask(Order::RemoveFilesOfRuns).map(drop)
    }

    pub fn record_power_restored(&self, peer: &str) -> Result<(), String> {
        self.line.ask(Order::RecordPeerPower { peer: peer.to_owned(), is_off: false }).map(drop)
    }
}

/// The records of one host, by the path of the first.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Records(pub(super) PathBuf);

impl Records {
    pub(super) fn leftovers(&self) -> Result<Leftovers, RecordError> {
        let pending = self.pending()?;
        Ok(Leftovers {
            directory: self.0.parent().unwrap_or(&self.0).display().to_string(),
            service: pending.as_ref().map(Pending::running),
            address: pending.as_ref().and_then(|it| it.address),
            faults: pending.iter().flat_map(Pending::fault_names).collect(),
            powered_off_peers: read(&self.0.with_added_extension(PEERS))?.unwrap_or_default(),
        })
    }

    /// What has to be undone, including the stop of the service by a power failure.
    pub(super) fn pending(&self) -> Result<Option<Pending>, RecordError> {
        let recorded = read::<Pending>(&self.0)?;
        Ok(match read::<(String, Pending)>(&self.0.with_added_extension(REBOOT))? {
            Some((boot, service)) if boot != boot_id() => {
                Some(Pending { is_stopped: true, ..recorded.unwrap_or(service) })
            }
            _ => recorded,
        })
    }

    /// It does not sync, which would also save writes that a later power failure should lose.
    pub(super) fn store(&self, pending: &Pending) -> Result<(), RecordError> {
        replace(&self.0, Some(pending).filter(|it| !it.is_empty()))
    }

    /// Refuses a run that would overwrite the only record of a fault. The run has seen its own
    /// service serving, so a kill or a pause of that service is over.
    pub(super) fn require_healed(&self, service: &Service) -> Result<(), RecordError> {
        let Some(mut pending) = read::<Pending>(&self.0)? else { return Ok(()) };
        if pending.service == service.running.process {
            (pending.is_paused, pending.is_stopped) = (false, false);
        }
        if pending.is_empty() {
            return Ok(());
        }
        Err(RecordError::Unhealed {
            faults: pending.fault_names().join(", "),
            path: self.0.clone(),
        })
    }

    /// This record has to survive a power failure, so it is synced long before one.
    pub(super) fn expect_reboot(&self, service: &Service) -> Result<(), RecordError> {
        let path = self.0.with_added_extension(REBOOT);
        replace(&path, Some(&(boot_id(), Pending::of(service))))?;
        let synced = path.ancestors().take(3).try_for_each(|it| File::open(it)?.sync_all());
        synced.map_err(|error| RecordError::Unwritable(path, error))
    }

    pub(super) fn forget_reboot(&self) {
        remove(&self.0.with_added_extension(REBOOT));
    }

    pub(super) fn set_peer_power(&self, peer: String, is_off: bool) -> Result<(), RecordError> {
        let path = self.0.with_added_extension(PEERS);
        let mut peers: BTreeSet<String> = read(&path)?.unwrap_or_default();
        peers.remove(&peer);
        peers.extend(is_off.then_some(peer));
        replace(&path, Some(&peers).filter(|it| !it.is_empty()))
    }

    pub(super) fn forget_peers(&self) {
        remove(&self.0.with_added_extension(PEERS));
    }
}

fn boot_id() -> String {
    fs::read_to_string(BOOT_ID).unwrap_or_default()
}

fn read<T: DeserializeOwned>(path: &Path) -> Result<Option<T>, RecordError> {
    let parsed = match fs::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        // A power failure can leave an unsynced file without its contents.
        Ok(text) if text.iter().all(|byte| *byte == 0) => Ok(None),
        text => text.and_then(|text| Ok(Some(serde_json::from_slice(&text)?))),
    };
    parsed.map_err(|error| RecordError::Unreadable(path.to_owned(), error))
}

fn replace(path: &Path, contents: Option<&impl Serialize>) -> Result<(), RecordError> {
    let Some(contents) = contents else {
        remove(path);
        return Ok(());
    };
    let (new, mut options) = (path.with_added_extension("new"), File::options());
    options.write(true).create(true).truncate(true).mode(0o600);
    let write = || {
        fs::create_dir_all(path.parent().unwrap_or(path))?;
        write_line(options.open(&new)?, contents)?;
        fs::rename(&new, path)
    };
    // A host that shares this home directory may just have removed the empty directory.
    write().or_else(|_| write()).map_err(|error| RecordError::Unwritable(path.to_owned(), error))
}

fn remove(path: &Path) {
    // The directory goes with its last record.
    let _ = fs::remove_file(path).and_then(|()| fs::remove_dir(path.parent().unwrap_or(path)));
}

#[cfg(test)]
mod tests {
    use super::{Pending, REBOOT, RecordError, Records, Running, Service, replace};

    fn service(name: &str) -> Service {
        Service {
            running: Running { process: name.to_owned(), restart: "start".to_owned() },
            address: ([127, 0, 0, 1], 0).into(),
            ports: Vec::new(),
            logs: None,
            may_corrupt: false,
            may_run_commands: false,
            has_rebooted: false,
        }
    }

    #[test]
    fn a_run_cannot_overwrite_the_record_of_a_fault_that_may_be_in_effect() {
        let directory = tempfile::tempdir().unwrap();
        let records = Records(directory.path().join("pending/host"));
        let mut pending = Pending { is_stopped: true, ..Pending::of(&service("db")) };
        records.store(&pending).unwrap();
        assert!(records.require_healed(&service("db")).is_ok());
        assert!(records.require_healed(&service("cache")).is_err());
        pending.commands.insert("throttle".to_owned(), vec!["true".to_owned()]);
        records.store(&pending).unwrap();
        let error = records.require_healed(&service("db")).unwrap_err().to_string();
        assert!(error.contains("(throttle)"), "{error}");
        std::fs::write(&records.0, "{").unwrap();
        assert!(matches!(records.leftovers(), Err(RecordError::Unreadable(..))));
    }

    #[test]
    fn a_run_that_may_cut_the_power_has_stopped_the_service_only_after_a_reboot() {
        let directory = tempfile::tempdir().unwrap();
        let (records, service) = (Records(directory.path().join("pending/host")), service("db"));
        records.expect_reboot(&service).unwrap();
        assert_eq!(records.pending().unwrap(), None);
        let earlier = ("another boot", Pending::of(&service));
        replace(&records.0.with_added_extension(REBOOT), Some(&earlier)).unwrap();
        assert!(records.pending().unwrap().unwrap().is_stopped);
    }
}
