//! Mistakes in the roles, steps and placeholders of a system's file.

use super::SystemFile;
use crate::FaultCommand;
use crate::effects::Effects;
use crate::membership::{MemberStep, Membership};
use crate::saving;
use crate::steps::{ClusterSteps, LeaderProbe, RequestLine, Step};
use checkers_core::service::effects::SUBMIT;
use serde_json::Value;
use std::net::{Ipv4Addr, SocketAddr};
use targets_clients::description::{Command, Ready, Start, without_password};
use targets_clients::drivers::ConfigError;
use targets_clients::drivers::Operation;
use targets_clients::roles::Role;
use targets_clients::seat::Seat;
use targets_clients::template::NODES_MAX;
use targets_clients::template::{self, UnknownPlace, escape_foreign_braces};
use targets_core::node_names::{self, NodeLabel};

/// Words of scenarios, which a role cannot be called.
const RESERVED: [&str; 12] =
    ["a", "all", "an", "any", "as", "clients", "follower", "for", "leader", "on", "one", "the"];

pub(super) struct Validation<'a> {
    file: &'a SystemFile,
    labels: Vec<NodeLabel>,
    addresses: Vec<SocketAddr>,
}

impl<'a> Validation<'a> {
    pub(super) fn new(file: &'a SystemFile) -> Self {
        let labels = file.topology(file.system.nodes.max(1)).labels();
        let addresses = vec![SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0)); labels.len().max(1)];
        Self { file, labels, addresses }
    }

    pub(super) fn check(&self) -> Result<(), ConfigError> {
        let SystemFile { system, roles, cluster, leader, faults, .. } = self.file;
        check_nesting(&serde_json::to_value(&self.file.client).unwrap_or_default())
            .map_err(|error| error.within("[client]"))?;
        system.check_name().map_err(|error| ConfigError::from(error).within("[system]"))?;
        if roles.is_empty() {
            self.check_process(system)?;
        } else {
            self.check_roles()?;
        }
        if cluster.reuse_setup && cluster.setup.is_empty() {
            return Err("[cluster] reuse-setup needs `setup`".into());
        }
        for step in &cluster.prepare {
            self.check_step(step)?;
            let words = step.run.as_ref().ok_or("[cluster] prepare needs `run`")?.words()?;
            if words.iter().any(|word| word.contains("{file:")) {
                return Err("[cluster] prepare runs before {file:PATH} is written".into());
            }
        }
        cluster.all().chain(&cluster.version).try_for_each(|step| self.check_step(step))?;
        check_lifecycle_keys(cluster)?;
        cluster.assert.keys().try_for_each(|name| check_name("[cluster.assert]", name))?;
        self.check_effects()?;
        let mut invariants = cluster.assert.values().flatten().chain(&cluster.verify);
        invariants.try_for_each(refuse_shell_operators)?;
        leader.iter().try_for_each(|probe| self.check_leader(probe))?;
        if let Some(membership) = &self.file.membership {
            self.check_membership(membership).map_err(|error| error.within("[membership]"))?;
        }
        for (name, fault) in faults {
            check_name("[faults]", name)?;
            self.check_fault(fault).map_err(|error| format!("[faults.{name}] {error}"))?;
        }
        Ok(())
    }

    fn check_fault(&self, fault: &FaultCommand) -> Result<(), ConfigError> {
        let FaultCommand { run, undo, steps, when, retry, timeout, .. } = fault;
        let needs_own_nodes =
            steps.is_some() || fault.is_offline() || fault.uses_shared_directory();
        let mistake = if steps.is_some() != run.is_missing() {
            "needs either `run` or `steps`"
        } else if steps.is_some()
            && (undo.is_some() || when.is_some() || *retry || timeout.is_some())
        {
            "is a procedure: `undo`, `when`, `retry` and `timeout` belong to its commands"
        } else if fault.is_offline() && undo.is_some() {
            "runs on a stopped node, so it cannot have an `undo`"
        } else if needs_own_nodes
            && (self.file.system.compose.is_some() || self.file.runs_already())
        {
            "`steps`, `when` and {shared} are not supported with `compose` or `runs`"
        } else {
            let seat = Seat { shared: Some(""), ..self.seat() };
            let mut commands = steps.is_none().then_some(run).into_iter().chain(undo);
            return commands.try_for_each(|it| Ok(seat.fill_words(&it.words()?).map(drop)?));
        };
        Err(mistake.into())
    }

    /// Validates the placeholders of a configuration file.
    pub(super) fn check_template(&self, path: &str, text: &str) -> Result<(), ConfigError> {
        if targets_core::saved_values::names_in(text).next().is_some() {
            return Err(format!("{path}: a configuration file cannot use {{saved:NAME}}; pass it in `start` or `environment`").into());
        }
        self.seat().fill(&escape_foreign_braces(text)).map(drop).map_err(|mut error| {
            path.clone_into(&mut error.text);
            error.into()
        })
    }

    fn seat(&self) -> Seat<'_> {
        Seat { labels: &self.labels, is_draft: true, ..Seat::new(0, &self.addresses) }
    }

    fn check_effects(&self) -> Result<(), ConfigError> {
        let SystemFile { client, effects, workload, .. } = self.file;
        let has_request = client.request(SUBMIT).is_some();
        let mistake = match effects {
            None if has_request => "[client.submit] needs [effects], which lists what took effect",
            None => return Ok(()),
            Some(_) if workload.is_some() => "[effects] cannot be combined with [workload]",
            // Without any client, the file is for a test command.
            Some(_)
                if !has_request
                    && !client.has("program")
                    && !client.has(targets_clients::drivers::STDIO)
                    && self.file.require_client().is_ok() =>
            {
                "[effects] needs [client.submit], or a client program"
            }
            Some(effects) => {
                return self.check_listing(effects).map_err(|it| it.within("[effects]"));
            }
        };
        Err(mistake.into())
    }

    fn check_listing(&self, effects: &Effects) -> Result<(), ConfigError> {
        let listing = effects.step();
        for step in effects.pending.iter().chain([&listing]) {
            self.check_step(step)?;
            refuse_shell_operators(step)?;
        }
        let mut pointers = effects.pointer.iter().chain(&effects.next);
        if let Some(pointer) = pointers.find(|it| !it.starts_with('/')) {
            return Err(format!("{pointer:?}: expected a JSON Pointer, such as /data/*/id").into());
        }
        match effects.next.is_some() && listing.request.is_none() {
            true => Err("`next` needs `request`".into()),
            false => Ok(()),
        }
    }

    fn check_roles(&self) -> Result<(), ConfigError> {
        let SystemFile { system, roles, .. } = self.file;
        if system.speaks.is_some() {
            return Err("[roles] is not supported together with `speaks`".into());
        }
        let runs = |role: &Role| role.with.is_none() && role.over(system, false).runs.is_some();
        if self.file.runs_already() && !roles.values().all(runs) {
            return Err(
                "if one role has `runs`, all roles need it, and none may have `with`".into()
            );
        }
        for (name, role) in roles {
            check_name("[roles]", name)?;
            self.check_role(role).map_err(|error| error.within(&format!("[roles.{name}]")))?;
        }
        let names: Vec<&String> = self.labels.iter().map(|label| &label.name).collect();
        if let Some(twice) = (1..names.len()).find(|at| names[..*at].contains(&names[*at])) {
            return Err(format!("two nodes are named {}", names[twice]).into());
        }
        if names.len() > NODES_MAX {
            let hint = match system.compose {
                Some(_) => "remove a role, whose service then runs without faults",
                None => "use `with` to put several processes on one node",
            };
            return Err(format!(
                "the roles define {} nodes, but the limit is {NODES_MAX}; {hint}",
                names.len()
            )
            .into());
        }
        let topology = self.file.topology(1);
        if topology.start_order().concat().len() < names.len() {
            return Err("the roles wait for each other: `after` has a cycle".into());
        }
        let has_server = self.file.roles.values().any(Role::serves_clients)
            || self.file.load_balancer().is_some();
        if topology.client_nodes() == 0 || !has_server && self.file.require_client().is_ok() {
            return Err("every role has clients = false, so there is nothing to test".into());
        }
        match self.file.setup_lacks_its_nodes(&topology) {
            true => Err("[cluster] setup cannot run on a node that starts after it".into()),
            false => Ok(()),
        }
    }

    fn check_role(&self, role: &Role) -> Result<(), ConfigError> {
        let SystemFile { system, roles, .. } = self.file;
        if role.count == Some(0) {
            return Err("count must be at least 1".into());
        }
        let hosts = roles.iter().filter(|(_, role)| role.with.is_none());
        let known: Vec<String> = hosts.map(|(name, _)| name.clone()).collect();
        let is_role =
            |it: &&String| *it != super::start_order::SETUP || self.file.cluster.setup.is_empty();
        if let Some(name) =
            role.with.iter().chain(role.after.iter().filter(is_role)).find(|it| !known.contains(it))
        {
            return Err(ConfigError::UnknownName { kind: "role", name: name.clone(), known });
        }
        let has_lifecycle = !role.after.is_empty() || role.supervised.is_some() || role.mock;
        if has_lifecycle && (role.with.is_some() || self.file.runs_already()) {
            return Err("after, supervised and mock do not apply to `with` or `runs`".into());
        }
        if role.with.is_some() {
            let Role { count, image, clients, faults, port, .. } = role;
            if count.is_some() || image.is_some() || clients.or(*faults).is_some() || port.is_some()
            {
                return Err(
                    "count, image, port, clients and faults belong to the role that `with` names"
                        .into(),
                );
            }
        }
        if system.compose.is_some() {
            let mut allowed = Role::default();
            Role {
                count: allowed.count,
                port: allowed.port,
                ready: allowed.ready,
                clients: allowed.clients,
                faults: allowed.faults,
                supervised: allowed.supervised,
                mock: allowed.mock,
                publish: allowed.publish,
                ..
            } = role.clone();
            if *role != allowed {
                return Err("the Compose file defines how a service starts: only count, port, \
                            ready, clients, faults, supervised, mock and publish apply"
                    .into());
            }
            let services = self.labels.iter().map(|label| label.name.clone()).collect();
            return self.check_process(&Start { services, ..role.over(system, false) });
        }
        let Start { start, image, runs, .. } = role.over(system, false);
        if start.is_missing() && image.is_none() && runs.is_none() {
            return Err("needs start, image or runs".into());
        }
        [false, true].into_iter().try_for_each(|it| self.check_process(&role.over(system, it)))
    }

    fn check_membership(&self, membership: &Membership) -> Result<(), ConfigError> {
        let SystemFile { system, roles, .. } = self.file;
        if system.compose.is_some() || system.speaks.is_some() || self.file.runs_already() {
            return Err("it is not supported with `compose`, `runs` or `speaks`".into());
        }
        self.check_selector(membership.on.as_deref())?;
        for step in [MemberStep::Leave, MemberStep::Join, MemberStep::Confirm] {
            let command = membership.command(step, &self.labels[0].name);
            command.iter().try_for_each(|it| self.check_command(it))?;
        }
        membership.list.iter().try_for_each(|list| self.check_command(list))?;
        if let Some(pattern) = membership.entry_pattern() {
            pattern.map_err(|error| format!("list-entry: {error}"))?;
            membership.list.as_ref().ok_or("`list-entry` needs `list`")?;
        }
        let topology = self.file.topology(system.nodes.max(1));
        for member in membership.members(&topology) {
            let node = &topology.nodes()[usize::from(member.0)];
            let is_shared = roles.values().any(|it| it.with.as_ref() == Some(&node.label.role));
            if is_shared && !membership.keep_data {
                return Err("another role shares the data of a member: set keep-data".into());
            }
            let upgrades = node.role.upgrade.as_ref().is_some_and(|it| !it.start.is_missing());
            if upgrades && membership.start.is_some() {
                return Err("`start` would undo `upgrade.start`: use `environment`".into());
            }
            membership.start.iter().try_for_each(|start| self.check_command(start))?;
            let rejoined = [(targets_core::node_settings::REJOINED.to_owned(), String::new())];
            self.check_process(&self.file.start_of(&node.role, &rejoined.into()))?;
        }
        Ok(())
    }

    fn check_process(&self, start: &Start) -> Result<(), ConfigError> {
        start.check()?;
        check_selector(start)?;
        if !start.start.is_missing() {
            self.check_command(&start.start)?;
        }
        if let Some(Ready::Request(request)) = &start.ready {
            check_request("ready", request)?;
        }
        start.environment.values().try_for_each(|value| Ok(self.seat().fill(value).map(drop)?))
    }

    fn check_command(&self, command: &Command) -> Result<(), ConfigError> {
        Ok(self.seat().fill_words(&command.words()?).map(drop)?)
    }

    fn check_step(&self, step: &Step) -> Result<(), ConfigError> {
        match (&step.run, &step.request) {
            (Some(command), None) => self.check_command(command)?,
            (None, Some(_)) => {}
            _ => return Err("a step needs either run or request".into()),
        }
        let has_responses = step.ok.is_some() || step.again.is_some() || step.done.is_some();
        match step.operation() {
            Some(operation) => self.check_requests_of_step(&operation)?,
            None if step.body.is_some() || !step.headers.is_empty() => {
                return Err("`body` and `headers` need `request`".into());
            }
            None if has_responses || !step.then.is_empty() => {
                return Err("`ok`, `again`, `done` and `then` need `request`".into());
            }
            None => {}
        }
        for (name, source) in step.all_saves() {
            source
                .check_with(saving::PLACEHOLDERS)
                .map_err(|error| format!("saves.{name}: {error}"))?;
        }
        if step.contains.is_some() && step.equals.is_some() {
            return Err("a step takes either contains or equals".into());
        }
        step.contains
            .iter()
            .chain(&step.equals)
            .try_for_each(|it| self.seat().fill(it).map(drop))?;
        self.check_selector(step.on.as_deref())
    }

    fn check_requests_of_step(&self, operation: &Operation) -> Result<(), ConfigError> {
        for it in operation.sequence() {
            check_request("request", &self.seat().fill(&it.request.send)?)?;
            for text in it.request.body.iter().chain(it.headers.values()) {
                self.seat().fill(text)?;
            }
        }
        operation.check_as_step()
    }

    fn check_leader(&self, probe: &LeaderProbe) -> Result<(), ConfigError> {
        match (probe.step(), &probe.log, &probe.client) {
            (Some(step), None, None) if probe.run.is_none() || probe.program.is_none() => {
                return self.check_step(&step);
            }
            (None, Some(pattern), None) => {
                regex::bytes::Regex::new(pattern)
                    .map_err(|error| format!("[leader] log: {error}"))?;
            }
            (None, None, Some(_)) => {
                let file = self.file.with_leader_client();
                file.client.check_keys(file.driver()?)?;
                if !file.driver()?.finds_leader(&file.client) {
                    return Err("[leader] client: this client type cannot detect the leader".into());
                }
            }
            _ => {
                return Err(
                    "[leader] needs exactly one of run, program, request, log and client".into()
                );
            }
        }
        self.check_selector(probe.on.as_deref())
    }

    fn check_selector(&self, name: Option<&str>) -> Result<(), ConfigError> {
        let mut known = node_names::selectors(&self.labels);
        known.push("all".to_owned());
        match name.map(str::to_owned).filter(|name| !known.contains(name)) {
            Some(name) => Err(ConfigError::UnknownName { kind: "node or role", name, known }),
            None => Ok(()),
        }
    }
}

/// Only the steps that bring a cluster into service are retried and save values for others.
fn check_lifecycle_keys(cluster: &ClusterSteps) -> Result<(), ConfigError> {
    let ClusterSteps { prepare, setup, after_start, ready, verify, teardown, version, .. } =
        cluster;
    let others = || {
        [prepare, verify, teardown, version].into_iter().chain(cluster.assert.values()).flatten()
    };
    if others().any(|step| step.saves_for_other_steps() || step.retry.is_some()) {
        return Err(
            "`retry`, and `saves` without `then`, apply only to setup, after-start and ready"
                .into(),
        );
    }
    let later_setup = setup.iter().skip_while(|step| step.before_ready);
    match later_setup.chain(after_start).chain(ready).chain(others()).any(|it| it.before_ready) {
        true => Err("`before-ready` applies only to the first steps of setup".into()),
        false => Ok(()),
    }
}

/// Applies the limits on placeholders to texts that a driver expands only once the nodes run.
fn check_nesting(value: &Value) -> Result<(), ConfigError> {
    match value {
        Value::String(text) => template::fill(text, &[], &|_, _| Some(String::new()))
            .map(drop)
            .map_err(|error| UnknownPlace { text: without_password(text), ..error }.into()),
        Value::Array(items) => items.iter().try_for_each(check_nesting),
        Value::Object(members) => members.values().try_for_each(check_nesting),
        _ => Ok(()),
    }
}

impl SystemFile {
    /// The most nodes of a run.
    pub const NODES_MAX: usize = NODES_MAX;

    pub fn is_valid_role_name(name: &str) -> bool {
        check_name("", name).is_ok()
    }
}

/// Names become host names, directories and words of scenarios.
fn check_name(table: &str, name: &str) -> Result<(), ConfigError> {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
    let is_name = name.starts_with(|c: char| c.is_ascii_alphabetic()) && name.chars().all(is_plain);
    if !is_name || name.len() > 50 {
        return Err(format!(
            "{table} {name:?}: expected a letter, then up to 49 letters, digits, '-', '_' or '.'"
        )
        .into());
    }
    match RESERVED.contains(&name) {
        true => {
            Err(format!("{table} {name:?} is a reserved word in scenarios; choose another name")
                .into())
        }
        false => Ok(()),
    }
}

fn check_request(key: &str, request: &str) -> Result<(), ConfigError> {
    let hint = "expected a request such as GET /health or GET :8008/health";
    RequestLine::parse(request)
        .map(drop)
        .ok_or_else(|| format!("{key} = {request:?}: {hint}").into())
}

/// As an argument, the `| grep` of a check would be ignored, and the check could never fail.
fn refuse_shell_operators(step: &Step) -> Result<(), ConfigError> {
    let Some(command @ Command::Text(text)) = &step.run else { return Ok(()) };
    let words = command.words().unwrap_or_default();
    let is_unquoted = |operator: &&str| {
        words.iter().any(|it| it == operator) && text.split_whitespace().any(|it| it == *operator)
    };
    ["|", "||", "&&", ";", "<", ">"].into_iter().find(is_unquoted).map_or(Ok(()), |operator| {
        Err(format!("no shell interprets the `{operator}` of `{text}`: use sh -c '...'").into())
    })
}

/// Checks `runs` and `restart`, whose syntax belongs to their environments.
fn check_selector(start: &Start) -> Result<(), String> {
    let Some(runs) = &start.runs else { return Ok(()) };
    match (targets_kubernetes::PodSelector::parse(runs), start.restart.clone()) {
        (Some(_), Some(_)) => Err("pods are restarted by Kubernetes: remove restart".into()),
        (Some(pods), None) => pods.map(drop),
        (None, restart) => targets_ssh::check_service(&targets_ssh::Running {
            process: runs.clone(),
            restart: restart.unwrap_or_default(),
        }),
    }
}
