//! The hosts of somebody's staging cluster, and what may be done to them.
//!
//! `--on ssh:db1,db2,db3` names hosts as `~/.ssh/config` does. Then only the run's own processes
//! are killed, paused and given other clocks. A file says more:
//!
//! ```toml
//! hosts = ["db1", "db2", "db3"]
//! faults = ["kill", "pause", "clock", "links"]   # nothing that is not said here
//! never-touch = ["10.0.0.7"]                     # packets from and to these always pass
//! window = "20:00-06:00"                         # no run begins at another time
//! port = 7000
//!
//! [host.db3]
//! address = "10.0.1.3"                           # where the other hosts reach it
//! faults = ["pause"]
//! ```

use super::ansible;
use crate::backends::health::HealthCheck;
use harness_config::exit::Failure;
use jiff::civil::Time;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::Path;
use targets_core::user_input::read_settings_file;
use targets_linux::cluster::NODE_PORT;
use targets_ssh::{DEFAULT_POLICY, Grants, HostSettings, HostSpec, PowerSwitch};

/// How many hosts a run can have.
const HOSTS_MAX: usize = checkers_core::CLUSTER_NODES_MAX as usize;

const DEFAULT_BOOT_TIMEOUT: &str = "5m";

/// What an inventory says.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Inventory {
    /// The hosts, each with what may be done to it.
    pub hosts: Vec<HostSpec>,
    /// From when until when runs may begin, on the clock of this machine.
    window: Option<(Time, Time)>,
    /// The role of each host, if it says one.
    pub(super) roles: Vec<Option<String>>,
    pub(super) health: Option<HealthCheck>,
    pub(super) max_down: Option<u8>,
    /// Whether somebody has written its grants down. Only then do they cover an existing service.
    pub(super) has_grants: bool,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
struct File {
    #[serde(default)]
    hosts: Vec<String>,
    ansible: Option<String>,
    group: Option<String>,
    transport: Option<Vec<String>>,
    agent: Option<String>,
    policy: Option<String>,
    #[serde(default)]
    ports: Vec<u16>,
    logs: Option<String>,
    abort_unless: Option<String>,
    max_down: Option<u8>,
    #[serde(default)]
    faults: Vec<Grant>,
    power_off: Option<String>,
    power_on: Option<String>,
    boot_timeout: Option<String>,
    other_binary: Option<String>,
    #[serde(default)]
    never_touch: Vec<IpAddr>,
    window: Option<String>,
    port: Option<u16>,
    #[serde(default)]
    host: BTreeMap<String, One>,
}

/// What differs at one host.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
struct One {
    address: Option<IpAddr>,
    port: Option<u16>,
    faults: Option<Vec<Grant>>,
    role: Option<String>,
    ports: Option<Vec<u16>>,
    power_off: Option<String>,
    power_on: Option<String>,
    logs: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Grant {
    Kill,
    Pause,
    Clock,
    Links,
    Corrupt,
    Commands,
    Power,
}

#[derive(Debug, thiserror::Error)]
enum PowerSettingError {
    #[error("the grant \"power\" needs the command `{0}`")]
    NoCommand(&'static str),
    #[error("`{0}` would affect the same machine for every host: use {{host}}, or set it per host")]
    SameMachine(&'static str),
    #[error("the grant \"power\" also needs the grant \"kill\"")]
    NoKill,
    #[error("boot-timeout: {0}")]
    Timeout(String),
}

impl File {
    fn power_switch(
        &self,
        name: &str,
        own: &One,
        directory: &Path,
    ) -> Result<Option<PowerSwitch>, PowerSettingError> {
        let faults = own.faults.as_ref().unwrap_or(&self.faults);
        if !faults.contains(&Grant::Power) {
            return Ok(None);
        } else if !faults.contains(&Grant::Kill) {
            return Err(PowerSettingError::NoKill);
        }
        let command = |key, own: &Option<String>, common: &Option<String>| {
            let script = own.as_ref().or(common.as_ref()).filter(|it| !it.trim().is_empty());
            let script = script.ok_or(PowerSettingError::NoCommand(key))?;
            if own.is_none() && self.hosts.len() != 1 && !script.contains("{host}") {
                return Err(PowerSettingError::SameMachine(key));
            }
            Ok(script.replace("{host}", &harness_config::terminal::shell::quoted(name)))
        };
        let timeout = self.boot_timeout.as_deref().unwrap_or(DEFAULT_BOOT_TIMEOUT);
        Ok(Some(PowerSwitch {
            off: command("power-off", &own.power_off, &self.power_off)?,
            on: command("power-on", &own.power_on, &self.power_on)?,
            directory: directory.to_owned(),
            timeout: harness_config::values::duration(timeout)
                .map_err(PowerSettingError::Timeout)?,
        }))
    }
}

fn grants(given: &[Grant]) -> Grants {
    let has = |grant| given.contains(&grant);
    Grants {
        kill: has(Grant::Kill),
        pause: has(Grant::Pause),
        clock: has(Grant::Clock),
        links: has(Grant::Links),
    }
}

impl Inventory {
    /// Whether what stands behind `--on ssh:` is a file, and not a list of hosts.
    fn is_file(text: &str) -> bool {
        text.ends_with(".toml") || text.contains('/')
    }

    /// Whether any host has that grant. Unlike [`Self::find`], this never runs Ansible.
    pub(super) fn grants_power(argument: &str) -> bool {
        let text = Self::is_file(argument).then(|| read_settings_file(argument).ok()).flatten();
        let file = text.and_then(|it| toml::from_str::<File>(&it).ok());
        file.is_some_and(|file| {
            let of_hosts = file.host.values().flat_map(|it| &it.faults);
            of_hosts.chain([&file.faults]).any(|it| it.contains(&Grant::Power))
        })
    }

    /// Hosts with their options of `ssh`, on which a run may touch only what it starts itself.
    fn of_names(hosts: &[(String, Vec<String>)]) -> Self {
        let wanted = |(name, ssh_options): &(String, Vec<String>)| HostSpec {
            name: name.trim().to_owned(),
            address: None,
            port: NODE_PORT,
            grants: Grants::PROCESSES,
            never: Vec::new(),
            settings: HostSettings { ssh_options: ssh_options.clone(), ..HostSettings::default() },
        };
        Self {
            hosts: hosts.iter().map(wanted).collect(),
            window: None,

            roles: vec![None; hosts.len()],
            health: None,
            max_down: None,
            has_grants: false,
        }
    }

    /// What stands behind `--on ssh:`: names with commas, or a file.
    ///
    /// # Errors
    /// No hosts, or a file that says something else.
    pub fn find(text: &str) -> Result<Self, Failure> {
        let usage = |why: String| Failure::Usage(format!("--on ssh:{text}: {why}"));
        let inventory = match text {
            "" => {
                let hint =
                    "specify the hosts: --on ssh:HOST,HOST,... with names from ~/.ssh/config";
                return Err(Failure::Usage(format!("{hint}, or --on ssh:INVENTORY.toml")));
            }
            file if [".ini", ".yml", ".yaml"].iter().any(|end| file.ends_with(end)) => {
                let hosts = ansible::hosts(Path::new(file), "all");
                Self::of_names(&hosts.map_err(|error| usage(error.to_string()))?)
            }
            file if Self::is_file(file) => {
                let text = read_settings_file(file).map_err(|error| usage(error.to_string()))?;
                let file = std::path::absolute(file).map_err(|error| usage(error.to_string()))?;
                Self::read(&text, file.parent().unwrap_or(&file)).map_err(usage)?
            }
            names => Self::of_names(
                &names.split(',').map(|name| (name.to_owned(), Vec::new())).collect::<Vec<_>>(),
            ),
        };
        inventory.check().map_err(usage)?;
        Ok(inventory)
    }

    /// Paths begin at `directory`.
    fn read(text: &str, directory: &Path) -> Result<Self, String> {
        let file: File = toml::from_str(text)
            .map_err(|error| harness_config::toml_error::describe(text, &error))?;
        let hosts = match (&file.ansible, file.hosts.is_empty()) {
            (None, _) => file.hosts.iter().map(|name| (name.clone(), Vec::new())).collect(),
            (Some(ansible), true) => {
                let hosts = ansible::hosts(
                    &directory.join(ansible),
                    file.group.as_deref().unwrap_or("all"),
                );
                hosts.map_err(|error| error.to_string())?
            }
            (Some(_), false) => return Err("hosts and ansible are mutually exclusive".to_owned()),
        };
        let names: Vec<String> = hosts.iter().map(|(name, _)| name.clone()).collect();
        if let Some(stranger) = file.host.keys().find(|name| !names.contains(name)) {
            return Err(format!("[host.{stranger}] is not one of the hosts: {}", names.join(", ")));
        }
        if file.transport.as_ref().is_some_and(Vec::is_empty) {
            return Err(r#"transport needs a command, such as ["docker", "exec", "-i", "{host}"]"#
                .to_owned());
        }
        let mut inventory = Self {
            window: file.window.as_deref().map(window).transpose()?,
            health: file
                .abort_unless
                .clone()
                .map(|it| HealthCheck::new(it, directory))
                .transpose()?,
            max_down: file.max_down,
            has_grants: true,
            ..Self::of_names(&hosts)
        };
        let (common, policy) = (One::default(), file.policy.as_deref().unwrap_or(DEFAULT_POLICY));
        for (at, name) in names.iter().enumerate() {
            let wanted = &mut inventory.hosts[at];
            let own = file.host.get(name).unwrap_or(&common);
            let faults = own.faults.as_ref().unwrap_or(&file.faults);
            (wanted.address, wanted.grants) = (own.address, grants(faults));
            wanted.port = own.port.or(file.port).unwrap_or(NODE_PORT);
            wanted.never.clone_from(&file.never_touch);
            let settings = &mut wanted.settings;
            settings.transport.clone_from(&file.transport);
            settings.agent = file.agent.clone().map(|agent| (agent, policy.to_owned()));
            settings.ports.clone_from(own.ports.as_ref().unwrap_or(&file.ports));
            settings.logs = own.logs.clone().or(file.logs.clone());
            settings.may_corrupt = faults.contains(&Grant::Corrupt);
            settings.may_run_commands = faults.contains(&Grant::Commands);
            settings.power =
                file.power_switch(name, own, directory).map_err(|it| it.to_string())?;
            settings.other_binary = file
                .other_binary
                .as_ref()
                .map(|path| (directory.join(path), harness_store::build_id::VERSION.to_owned()));
            inventory.roles[at].clone_from(&own.role);
        }
        Ok(inventory)
    }

    /// Puts the hosts into this order.
    pub(super) fn reorder(&mut self, order: &[usize]) {
        self.hosts = order.iter().map(|at| self.hosts[*at].clone()).collect();

        self.roles = order.iter().map(|at| self.roles[*at].clone()).collect();
    }

    fn check(&self) -> Result<(), String> {
        let names: Vec<&String> = self.hosts.iter().map(|host| &host.name).collect();
        if names.is_empty() || names.len() > HOSTS_MAX {
            return Err(format!("{} hosts, but a run needs 1 to {HOSTS_MAX}", names.len()));
        }
        if names.iter().any(|name| name.is_empty()) {
            return Err("a host name is empty".to_owned());
        }
        let twice = names.iter().enumerate().find(|(at, name)| names[..*at].contains(name));
        twice.map_or(Ok(()), |(_, name)| Err(format!("{name} is listed twice")))
    }

    /// Whether a run may begin now.
    ///
    /// # Errors
    /// The window is closed.
    pub fn is_open_now(&self) -> Result<(), Failure> {
        let now = jiff::ZonedDateTime::now().time();
        let Some((from, until)) = self.window.filter(|window| !is_within(now, *window)) else {
            return Ok(());
        };
        let now = now.strftime("%H:%M");
        let (from, until) = (from.strftime("%H:%M"), until.strftime("%H:%M"));
        Err(Failure::SetUp(format!(
            "the inventory allows runs to start from {from} to {until}, but it is {now}"
        )))
    }
}

/// Reads `20:00-06:00`.
fn window(text: &str) -> Result<(Time, Time), String> {
    let hint = || format!("window = {text:?}: expected two times, such as \"20:00-06:00\"");
    let (from, until) = text.split_once('-').ok_or_else(hint)?;
    let time = |text: &str| Time::strptime("%H:%M", text.trim()).map_err(|_| hint());
    Ok((time(from)?, time(until)?))
}

/// A window may go over midnight.
fn is_within(now: Time, (from, until): (Time, Time)) -> bool {
    match from <= until {
        true => from <= now && now < until,
        false => from <= now || now < until,
    }
}

#[cfg(test)]
mod tests {
    use super::{Inventory, is_within, window};

    #[test]
    fn an_inventory_grants_what_it_says_and_nothing_else() {
        let text = "hosts = ['a', 'b']\nfaults = ['pause', 'links']\nnever-touch = ['10.0.0.7']\n\
                    [host.b]\naddress = '10.0.0.2'\nfaults = []\n";
        let inventory = Inventory::read(text, ".".as_ref()).unwrap();
        let [a, b] = &inventory.hosts[..] else { panic!("{inventory:?}") };
        assert!(a.grants.pause && a.grants.links && !a.grants.kill && !a.grants.clock);
        assert_eq!(b.grants, targets_ssh::Grants::NONE);
        assert_eq!(b.address.unwrap().to_string(), "10.0.0.2");
        assert_eq!(a.never.len(), 1);
        let wrong = |text: &str| Inventory::read(text, ".".as_ref()).unwrap_err();
        assert!(wrong("hosts = ['a']\n[host.c]\n").contains("[host.c] is not one of the hosts: a"));
        assert!(wrong("hosts = ['a']\nfaults = ['burn']\n").contains("unknown variant `burn`"));
        assert!(wrong("hosts = ['a']\nwindow = 'night'\n").contains("\"20:00-06:00\""));
    }

    #[test]
    fn power_needs_its_grant_and_a_pair_of_commands_for_each_host() {
        let read =
            |rest: &str| Inventory::read(&format!("hosts = ['a', 'b;c']\n{rest}"), ".".as_ref());
        let commands = "power-off = 'stop {host}'\npower-on = 'start {host}'";
        assert_eq!(read(commands).unwrap().hosts[0].settings.power, None);
        let granted = format!("faults = ['kill', 'power']\n{commands}");
        assert_eq!(
            read(&granted).unwrap().hosts[1].settings.power.as_ref().unwrap().off,
            "stop 'b;c'"
        );
        for (from, to, error) in [
            ("'kill', ", "", "also needs the grant"),
            ("stop {host}", "stop a", "the same machine"),
            ("power-on", "# ", "needs the command `power-on`"),
        ] {
            assert!(read(&granted.replace(from, to)).unwrap_err().contains(error), "{error}");
        }
    }

    #[test]
    fn a_window_may_go_over_midnight() {
        let at = |time: &str| window(&format!("{time}-00:00")).unwrap().0;
        let night = window("20:00-06:00").unwrap();
        let open = ["20:00", "23:59", "00:00", "05:59"].map(|time| is_within(at(time), night));
        assert_eq!(open, [true; 4]);
        let closed = ["06:00", "12:00", "19:59"].map(|time| is_within(at(time), night));
        assert_eq!(closed, [false; 3]);
    }

    #[test]
    fn hosts_are_named_once() {
        let wrong = |text: &str| Inventory::find(text).unwrap_err().to_string();
        assert!(wrong("a,b,a").contains("a is listed twice"));
        assert!(wrong("a,,b").contains("a host name is empty"));
        assert!(wrong("").contains("specify the hosts"));
        assert_eq!(Inventory::find("a,b").unwrap().hosts.len(), 2);
    }
}
