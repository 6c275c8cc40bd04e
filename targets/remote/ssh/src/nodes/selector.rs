//! The value of `runs`: which processes of a host are the service, and what starts it by default.
//!
//! ```text
//!   etcd      unit:etcd      pid-file:/run/etcd.pid      port:2379      container:etcd
//! ```

use super::command::{run_script, sudo};
use super::discovery::{self, DiscoveryError};
use super::port_owner;
use crate::Running;
use std::collections::BTreeSet;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Selector {
    Name(String),
    Unit(String),
    PidFile(String),
    Port(u16),
    Container(String),
}

/// Validates `runs` and `restart`, which is empty if a file has none.
///
/// # Errors
/// What is expected instead.
pub fn check(running: &Running) -> Result<(), String> {
    Selector::parse(&running.process)?.restart(&running.restart).map(drop).ok_or_else(|| {
        "a service needs restart = \"...\", the command that starts it after a kill, unless runs is \
         \"unit:NAME\" or \"container:NAME\""
            .to_owned()
    })
}

impl Selector {
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        // These become words of scripts.
        let is_plain = |name: &str| {
            name.starts_with(|c: char| c.is_ascii_alphanumeric())
                && name.chars().all(|c| c.is_ascii_alphanumeric() || "-_.@:".contains(c))
        };
        let selector = match text.split_once(':') {
            Some(("unit", name)) => {
                let unit = format!("{}.service", name.trim_end_matches(".service"));
                is_plain(name).then_some(Self::Unit(unit))
            }
            Some(("container", name)) => is_plain(name).then(|| Self::Container(name.to_owned())),
            Some(("pid-file", path)) => {
                path.starts_with('/').then(|| Self::PidFile(path.to_owned()))
            }
            Some(("port", port)) => port.parse().ok().map(Self::Port),
            _ => (!text.is_empty()).then(|| Self::Name(text.to_owned())),
        };
        selector.ok_or_else(|| {
            format!("runs = {text:?}: expected a process name, unit:NAME, pid-file:/PATH, port:NUMBER or container:NAME")
        })
    }

    /// The script that starts the service: the given one, or else that of its kind.
    pub(super) fn restart(&self, given: &str) -> Option<String> {
        let sudo = sudo();
        match self {
            _ if !given.is_empty() => Some(given.to_owned()),
            // Several kills in a row exceed systemd's limit on starts.
            Self::Unit(unit) => Some(format!(
                "{sudo}systemctl reset-failed {unit}; {sudo}systemctl start --no-block {unit}"
            )),
            Self::Container(name) => {
                Some(format!("docker start {name} || {sudo}docker start {name}"))
            }
            Self::Name(_) | Self::PidFile(_) | Self::Port(_) => None,
        }
    }

    /// The ports of the host that lead to the service's container.
    pub(super) fn published_ports(&self) -> Result<BTreeSet<u16>, DiscoveryError> {
        let Self::Container(name) = self else { return Ok(BTreeSet::new()) };
        let list = format!("docker container port {name}");
        // Each line is like `2379/tcp -> 0.0.0.0:12379`.
        let lines = run_script(&list).or_else(|_| run_script(&format!("{}{list}", sudo())))?;
        Ok(lines.lines().filter_map(|line| line.rsplit(':').next()?.parse().ok()).collect())
    }

    /// The service's processes, oldest first.
    pub(super) fn processes(&self) -> Result<Vec<i32>, DiscoveryError> {
        let stopped = |what: String| DiscoveryError::Stopped(what);
        let pids = match self {
            Self::Name(name) => discovery::processes(name)?,
            Self::Unit(unit) => {
                let group = run_script(&format!("systemctl show --value -p ControlGroup {unit}"))?;
                let pids = discovery::in_control_group(group.trim());
                Some(pids)
                    .filter(|it| !it.is_empty())
                    .ok_or_else(|| stopped(format!("the unit {unit}")))?
            }
            Self::PidFile(path) => {
                let root = discovery::of_pid_file(path)
                    .ok_or_else(|| stopped(format!("the process of {path}")))?;
                discovery::with_descendants(&[root])
            }
            Self::Port(port) => discovery::with_descendants(&port_owner::listening_on(*port)?),
            Self::Container(name) => {
                let inspect = format!("docker container inspect -f '{{{{.State.Pid}}}}' {name}");
                let pid = run_script(&inspect)
                    .or_else(|_| run_script(&format!("{}{inspect}", sudo())))?;
                let root = pid.trim().parse().ok().filter(|pid| discovery::is_alive(*pid));
                discovery::with_descendants(&[
                    root.ok_or_else(|| stopped(format!("the container {name}")))?
                ])
            }
        };
        let ours: BTreeSet<i32> = discovery::ancestors(std::process::id().cast_signed()).collect();
        match pids
            .iter()
            .any(|pid| *pid == 1 || ours.contains(pid) || *pid == std::process::id().cast_signed())
        {
            true => Err(DiscoveryError::OwnLogin),
            false => Ok(pids),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{DiscoveryError, Selector};
    use std::io::{BufRead, BufReader};
    use std::process::{Command, Stdio};

    #[test]
    fn names_that_become_words_of_a_script_are_plain() {
        assert_eq!(Selector::parse("unit:db@1"), Ok(Selector::Unit("db@1.service".to_owned())));
        for wrong in
            ["", "unit:", "unit:a;reboot", "unit:--all", "container:$(x)", "port:x", "pid-file:a"]
        {
            assert!(Selector::parse(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn a_pid_file_selects_a_process_tree_unless_it_is_stale_or_our_own() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let selector = Selector::PidFile(file.path().display().to_string());
        let mut command = Command::new("sh");
        command.args(["-c", "(echo ready; read line); true"]);
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        BufReader::new(child.stdout.take().unwrap()).read_line(&mut String::new()).unwrap();
        std::fs::write(&file, format!("{}\n/var/lib/db\n", child.id())).unwrap();
        assert_eq!(selector.processes().unwrap().len(), 2);
        // The id has been given to another process since the file was written.
        file.as_file().set_modified(std::time::UNIX_EPOCH).unwrap();
        assert!(matches!(selector.processes(), Err(DiscoveryError::Stopped(_))));
        std::fs::write(&file, std::process::id().to_string()).unwrap();
        assert_eq!(selector.processes(), Err(DiscoveryError::OwnLogin));
        child.wait().unwrap();
    }
}
