//! Everything in a system file that may change data which its run does not own.

use super::SystemFile;
use crate::steps::{ClusterSteps, LeaderProbe, Step, shown};
use crate::{Effects, FaultCommand};
use targets_clients::description::Ready;
use targets_clients::drivers::Unconfined;
use targets_clients::drivers::unconfined::has_safe_method;
use targets_clients::user_workload::UserOperation;
use targets_core::interfaces::Interface;
use targets_core::secrets::mask;

impl SystemFile {
    /// Its steps, readiness checks and faults. Every table is named here, so that a new one does
    /// not compile until it has been considered.
    pub fn unconfined_steps(&self) -> Vec<Unconfined> {
        let Self {
            system,
            roles,
            faults,
            // These are in `placed_steps`.
            cluster: _,
            leader: _,
            effects: _,
            // These are in `unconfined_operations`.
            client: _,
            workload: _,
            // Validation refuses it for a cluster that outlives the run.
            membership: _,
            // These send nothing.
            test: _,
            checks: _,
            vary: _,
            mounts: _,
        } = self;
        let mut found = Vec::new();
        for (path, step) in self.placed_steps().into_iter().filter(|(_, step)| !step.safe) {
            let path = Vec::from_iter(path.iter().map(String::as_str));
            let kind = match &step.request {
                Some(_) if step.request_lines().all(|it| has_safe_method(it)) => continue,
                Some(_) => "request",
                None => "command",
            };
            let mut unconfined =
                Unconfined::in_table(&path, format!("the {kind} `{}`", mask(&shown(&step))));
            if !["leader", "effects"].contains(&path[path.len() - 1]) {
                let key = if step.run.is_some() { "run" } else { "request" };
                unconfined.remedy = format!("write the step as {{ {key} = \"...\", safe = true }}");
            }
            found.push(unconfined);
        }
        let of_roles =
            roles.iter().map(|(name, role)| (vec!["roles", name.as_str(), "ready"], &role.ready));
        for (path, ready) in of_roles.chain([(vec!["system", "ready"], &system.ready)]) {
            if let Some(Ready::Request(request)) = ready
                && !has_safe_method(request)
            {
                let remedy = "move it to `ready` in [cluster], with safe = true".to_owned();
                found.push(Unconfined {
                    remedy,
                    ..Unconfined::in_table(&path, format!("the request `{}`", mask(request)))
                });
            }
        }
        let unmarked = faults.iter().filter(|(_, FaultCommand { safe, .. })| !safe);
        found.extend(
            unmarked.map(|(name, _)| {
                Unconfined::in_table(&["faults", name], format!("the fault {name}"))
            }),
        );
        found
    }

    /// What its clients send. `is_sent` says which operations of `[workload]` the run draws.
    pub fn unconfined_operations(&self, is_sent: &dyn Fn(&str) -> bool) -> Vec<Unconfined> {
        let Ok(driver) = self.driver() else { return Vec::new() };
        let mut found = Vec::new();
        // The operations of [workload] say all that such a client does.
        let is_described = self.workload.is_some() && driver.starts_processes();
        if !self.client.safe && !is_described {
            found = driver
                .unconfined_writes(&self.client, self.interface().unwrap_or(Interface::Commands));
        }
        let Some(workload) = &self.workload else { return found };
        for (name, operation) in &workload.operations {
            let is_final = workload.is_final(operation);
            if !(is_sent(name) || is_final) || self.is_confined(operation) {
                continue;
            }
            let what = match &operation.send {
                Some(send) => format!("the operation {name} (`{}`)", mask(send)),
                None => format!("the operation {name}"),
            };
            let mut unconfined = Unconfined::in_table(&["workload", "operations", name], what);
            if !is_final {
                unconfined.remedy += &format!("; to leave it out: --set without={name}");
            }
            found.push(unconfined);
        }
        found
    }

    fn is_confined(&self, operation: &UserOperation) -> bool {
        let is_key_from_pool = self.workload.iter().any(|it| it.pools.contains_key("key"));
        let has_fresh_key = operation.keyed && !is_key_from_pool;
        let requests = operation.http_operation().filter(|_| self.has_http_client());
        let by_default = match requests {
            Some(requests) => requests.is_confined(has_fresh_key),
            None => operation.read_only,
        };
        operation.safe.unwrap_or(by_default)
    }

    /// The commands of the steps that a run cannot do without: their paths in the file, and the
    /// nodes that they name.
    pub fn required_commands(&self) -> Vec<(Vec<String>, Option<String>)> {
        let is_required = |(path, step): &(Vec<String>, Step)| {
            step.runs_on_node() && path.get(1).is_none_or(|it| it != "version")
        };
        let with_nodes = |(path, step): (Vec<String>, Step)| {
            let is_on_all =
                path[0] == "leader" || path.get(1).is_some_and(|it| it == "after-start");
            (path, step.on.or_else(|| is_on_all.then(|| "all".to_owned())))
        };
        self.placed_steps().into_iter().filter(is_required).map(with_nodes).collect()
    }

    /// Every step that runs on a cluster which Tribunal has not started, with its path in the file.
    fn placed_steps(&self) -> Vec<(Vec<String>, Step)> {
        let ClusterSteps {
            after_start,
            setup,
            ready,
            verify,
            assert,
            teardown,
            version,
            prepare: _,
            reuse_setup: _,
        } = &self.cluster;
        let lists = [
            ("after-start", after_start),
            ("setup", setup),
            ("ready", ready),
            ("verify", verify),
            ("teardown", teardown),
            ("version", version),
        ];
        let lists = lists.into_iter().map(|(key, steps)| (vec!["cluster", key], steps));
        let named =
            assert.iter().map(|(name, steps)| (vec!["cluster", "assert", name.as_str()], steps));
        let pending = self.effects.iter().map(|it| (vec!["effects", "pending"], &it.pending));
        let mut placed = Vec::new();
        for (keys, steps) in lists.chain(named).chain(pending) {
            for (position, step) in steps.iter().enumerate() {
                let path = keys.iter().map(ToString::to_string).chain([position.to_string()]);
                placed.push((path.collect(), step.clone()));
            }
        }
        placed.extend(
            self.leader
                .as_ref()
                .and_then(LeaderProbe::step)
                .map(|it| (vec!["leader".to_owned()], it)),
        );
        placed.extend(
            self.effects.as_ref().map(Effects::step).map(|it| (vec!["effects".to_owned()], it)),
        );
        placed
    }
}
