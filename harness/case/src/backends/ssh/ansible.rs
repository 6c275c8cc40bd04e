//! The hosts of an Ansible inventory, as `ansible-inventory --list` gives them.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::path::Path;
use std::process::{Command, Stdio};

/// The variables that stand for one option of `ssh`, after `ansible_` or `ansible_ssh_`.
const OPTIONS: [(&str, &str); 4] = [
    ("host", "HostName"),
    ("port", "Port"),
    ("user", "User"),
    ("private_key_file", "IdentityFile"),
];

/// The variables that hold arguments of `ssh`, after `ansible_`.
const ARGUMENTS: [&str; 2] = ["ssh_common_args", "ssh_extra_args"];

/// Precedes an expanded value in the output of `ansible`, whose layout depends on its settings.
const VALUE_MARKER: &str = "tribunal-value:";

#[derive(Debug, thiserror::Error)]
pub(super) enum AnsibleError {
    #[error("ansible-inventory cannot be run: {0}; install ansible-core")]
    Missing(#[from] std::io::Error),
    #[error("ansible-inventory failed: {0}")]
    Failed(String),
    #[error("the Ansible inventory has no host in the group {0}")]
    EmptyGroup(String),
    #[error("Ansible cannot expand the template in {variable} of {host}: {template}")]
    Template { host: String, variable: String, template: String },
}

/// The hosts of a group, each with the options of `ssh` that its variables stand for.
pub(super) fn hosts(file: &Path, group: &str) -> Result<Vec<(String, Vec<String>)>, AnsibleError> {
    let mut command = Command::new("ansible-inventory");
    // By default, a file that it cannot read is an empty inventory.
    command.env("ANSIBLE_INVENTORY_UNPARSED_FAILED", "true").stdin(Stdio::null());
    let output = command.arg("--list").arg("--inventory").arg(file).output()?;
    let listed = serde_json::from_slice(&output.stdout).ok().filter(|_| output.status.success());
    let complaint = || {
        String::from_utf8_lossy(&output.stderr).trim().lines().last().unwrap_or_default().to_owned()
    };
    let mut listed: Value = listed.ok_or_else(|| AnsibleError::Failed(complaint()))?;
    for (host, _) in of_group(&listed, group) {
        expand_templates(file, &host, &mut listed["_meta"]["hostvars"][&host])?;
    }
    let hosts = of_group(&listed, group);
    Some(hosts)
        .filter(|hosts| !hosts.is_empty())
        .ok_or_else(|| AnsibleError::EmptyGroup(group.to_owned()))
}

/// `ansible-inventory` prints templates as they are written.
fn expand_templates(file: &Path, host: &str, variables: &mut Value) -> Result<(), AnsibleError> {
    let of_options = OPTIONS
        .iter()
        .flat_map(|(name, _)| [format!("ansible_{name}"), format!("ansible_ssh_{name}")]);
    for variable in of_options.chain(ARGUMENTS.map(|name| format!("ansible_{name}"))) {
        let text = variables[&variable].as_str();
        let Some(template) = text.filter(|it| it.contains("{{") || it.contains("{%")) else {
            continue;
        };
        let Some(value) = expand(file, host, &variable)? else {
            let (host, template) = (host.to_owned(), template.to_owned());
            return Err(AnsibleError::Template { host, variable, template });
        };
        variables[variable] = value.into();
    }
    Ok(())
}

/// Lets Ansible print a variable of a host. Its module `debug` makes no connection.
fn expand(file: &Path, host: &str, variable: &str) -> Result<Option<String>, AnsibleError> {
    let value = format!("hostvars[inventory_hostname].{variable}");
    let arguments =
        json!({ "msg": format!("{VALUE_MARKER}{{{{ {value} | string | b64encode }}}}.") });
    let mut command = Command::new("ansible");
    command.args(["--module-name", "debug", "--args", &arguments.to_string()]);
    let output =
        command.arg("--inventory").arg(file).args(["--", host]).stdin(Stdio::null()).output()?;
    let printed = String::from_utf8_lossy(&output.stdout);
    let encoded = printed.split_once(VALUE_MARKER).and_then(|(_, rest)| rest.split_once('.'));
    let bytes = encoded.and_then(|(encoded, _)| STANDARD.decode(encoded).ok());
    let value = bytes.and_then(|bytes| String::from_utf8(bytes).ok());
    Ok(value.filter(|it| output.status.success() && !it.contains("{{")))
}

fn of_group(listed: &Value, group: &str) -> Vec<(String, Vec<String>)> {
    let names = |group: &str, key: &str| {
        let names = listed[group][key].as_array().into_iter().flatten();
        names.filter_map(|name| Some(name.as_str()?.to_owned())).collect::<Vec<_>>()
    };
    let (mut groups, mut seen, mut hosts) =
        (vec![group.to_owned()], BTreeSet::new(), BTreeSet::new());
    while let Some(group) = groups.pop() {
        if seen.insert(group.clone()) {
            hosts.extend(names(&group, "hosts"));
            groups.extend(names(&group, "children"));
        }
    }
    hosts
        .into_iter()
        .map(|name| (name.clone(), ssh_options(&listed["_meta"]["hostvars"][&name])))
        .collect()
}

fn ssh_options(variables: &Value) -> Vec<String> {
    let text = |name: &str| match &variables[format!("ansible_{name}")] {
        Value::String(text) => Some(text.clone()),
        number => number.as_u64().map(|number| number.to_string()),
    };
    let mut options = Vec::new();
    for (variable, option) in OPTIONS {
        let value = text(variable).or_else(|| text(&format!("ssh_{variable}")));
        options.extend(value.map(|value| format!("-o{option}=\"{value}\"")));
    }
    let more = ARGUMENTS.into_iter().filter_map(text);
    options.extend(more.filter_map(|words| shlex::split(&words)).flatten());
    options
}

#[cfg(test)]
mod tests {
    use super::of_group;
    use serde_json::json;

    #[test]
    fn a_group_has_the_hosts_of_its_children_with_their_variables() {
        let listed = json!({
            "_meta": { "hostvars": { "b": { "ansible_port": 2222, "ansible_ssh_common_args": "-J 'a b'" } } },
            "all": { "children": ["db", "web"] },
            "db": { "hosts": ["a"], "children": ["replicas", "db"] },
            "replicas": { "hosts": ["b", "a"] },
            "web": { "hosts": ["c"] },
        });
        let hosts = of_group(&listed, "db");
        assert_eq!(hosts.iter().map(|(name, _)| name.as_str()).collect::<Vec<_>>(), ["a", "b"]);
        assert_eq!(hosts[1].1, ["-oPort=\"2222\"", "-J", "a b"]);
        assert_eq!(of_group(&listed, "all").len(), 3);
    }
}
