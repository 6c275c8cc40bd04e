//! Checks that every `{saved:NAME}` of a file has a step that saves it in time.

use super::SystemFile;
use super::start_order::SETUP;
use crate::steps::{ClusterSteps, Step, shown};
use serde::Serialize;
use std::collections::BTreeSet;
use targets_clients::drivers::ConfigError;
use targets_clients::roles::Role;
use targets_core::saved_values::names_in;
use targets_core::user_input::unknown_name;

fn names_used_by(part: &impl Serialize) -> Vec<String> {
    let text = serde_json::to_string(part).unwrap_or_default();
    names_in(&text).map(str::to_owned).collect()
}

impl SystemFile {
    /// The names that the processes of this role are started with.
    pub fn saved_values_at_start(&self, role: &Role) -> Vec<String> {
        names_used_by(&[false, true].map(|is_upgraded| role.over(&self.system, is_upgraded)))
    }

    pub(super) fn check_saved_values(&self) -> Result<(), ConfigError> {
        let ClusterSteps { prepare, setup, after_start, ready, reuse_setup, .. } = &self.cluster;
        let saving = || setup.iter().chain(after_start).chain(ready);
        let known = Vec::from_iter(
            saving().flat_map(|step| step.all_saves().map(|(name, _)| name.clone())),
        );
        let ClusterSteps { verify, assert, teardown, version, .. } = &self.cluster;
        let later = [verify, teardown, version].into_iter().chain(assert.values()).flatten();
        let (client, cluster) = Default::default();
        let rest = Self { client, cluster, workload: None, ..self.clone() };
        let generated =
            self.expanded_workload().map(|it| (it.option(), it.checker, it.model, it.pools));
        let used = [
            names_used_by(&(rest, generated, prepare)),
            saving().chain(later).flat_map(Step::needed_values).collect(),
            self.whole_client().values_needed_from_steps(),
        ]
        .concat();
        match used.iter().find(|name| !known.contains(name)) {
            Some(name) if known.is_empty() => {
                return Err(format!(
                    "nothing saves {{saved:{name}}}: add `saves` to a step of [cluster]"
                )
                .into());
            }
            Some(name) => return Err(unknown_name("saved value", name, &known).into()),
            None => {}
        }
        if *reuse_setup && setup.iter().any(Step::saves_values) {
            return Err("[cluster] reuse-setup would skip the steps that save values".into());
        }
        let of_setup =
            |name: &String| setup.iter().any(|step| step.all_saves().any(|it| it.0 == name));
        let is_early = |role: &Role| {
            let waits = self.has_role_after_setup() && role.after.iter().any(|it| it == SETUP);
            self.saved_values_at_start(role).iter().any(|name| !waits || !of_setup(name))
        };
        if !names_used_by(&(prepare, &self.system)).is_empty() || self.roles.values().any(is_early)
        {
            return Err(
                "a node can start with {saved:NAME} only if `setup` saves it, and its role \
                        has after = \"setup\""
                    .into(),
            );
        }
        check_order(&mut [setup, after_start]).and_then(|saved| check_rest(ready, saved))
    }
}

fn missing_value(step: &Step, saved: &BTreeSet<String>) -> Option<String> {
    step.needed_values().into_iter().find(|name| !saved.contains(name))
}

fn cycle(step: &Step, name: &str) -> ConfigError {
    let step = shown(step);
    format!("the steps wait for each other: `{step}` needs {{saved:{name}}}, which is saved only after it").into()
}

/// Lets lists of steps run side by side, and returns what they save.
fn check_order(lists: &mut [&[Step]]) -> Result<BTreeSet<String>, ConfigError> {
    let mut saved = BTreeSet::new();
    let can_go_on = |list: &[Step], saved: &BTreeSet<String>| {
        list.first().is_some_and(|step| missing_value(step, saved).is_none())
    };
    while let Some(list) = lists.iter_mut().find(|list| can_go_on(list, &saved)) {
        saved.extend(list[0].all_saves().map(|(name, _)| name.clone()));
        *list = &list[1..];
    }
    for step in lists.iter().filter_map(|list| list.first()) {
        missing_value(step, &saved).map_or(Ok(()), |name| Err(cycle(step, &name)))?;
    }
    Ok(saved)
}

fn check_rest(steps: &[Step], mut saved: BTreeSet<String>) -> Result<(), ConfigError> {
    for step in steps {
        missing_value(step, &saved).map_or(Ok(()), |name| Err(cycle(step, &name)))?;
        saved.extend(step.all_saves().map(|(name, _)| name.clone()));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::SystemFile;
    use serde_json::{Value, json};

    fn error(cluster: &Value, start: &str) -> String {
        let read = json!({"send": "GET /{key}", "headers": {"Token": "{saved:token}"}});
        let file: SystemFile = serde_json::from_value(json!({
            "system": {"name": "kv", "start": start},
            "cluster": cluster,
            "client": {"http": "http://{ip}:80", "read": read, "write": {"send": "PUT /{key}"}},
        }))
        .unwrap();
        file.check().err().map_or_default(|error| error.to_string())
    }

    fn step(uses: &str, saves: &str) -> Value {
        json!({"run": format!("./admin {uses}"), "saves": {saves: "{body}"}})
    }

    #[test]
    fn a_value_has_to_be_saved_before_it_is_needed() {
        let (key, token) = (step("", "key"), step("{saved:id}", "token"));
        let alternating = json!({"setup": [key, token], "after-start": step("{saved:key}", "id")});
        assert_eq!(error(&alternating, "./kv"), "");
        let poll = json!({"send": "GET /jobs/{saved:job}"});
        let audit = json!({"request": "POST /audit", "saves": {"job": "{body}"}, "then": poll});
        assert_eq!(error(&json!({"setup": step("", "token"), "verify": audit}), "./kv"), "");
        let circular = json!({"setup": [token, key], "after-start": step("{saved:key}", "id")});
        for (cluster, start, expected) in [
            (&circular, "./kv", "wait for each other: `./admin {saved:id}`"),
            (&json!({"setup": step("{saved:token}", "token")}), "./kv", "wait for each other"),
            (&json!({}), "./kv", "nothing saves {saved:token}"),
            (&json!({"setup": step("", "tokne")}), "./kv", "did you mean \"tokne\""),
            (&alternating, "./kv {saved:key}", "after = \"setup\""),
            (&json!({"prepare": step("", "token")}), "./kv", "apply only to"),
        ] {
            let error = error(cluster, start);
            assert!(error.contains(expected), "{cluster}: {error}");
        }
    }
}
