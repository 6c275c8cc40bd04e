//! Merges the sources of settings. The command line or a suite overrides `[test]`, which overrides
//! what the rest of the system's file implies.

use super::{CaseDraft, scenarios};
use crate::backends::{Selection, all_backends};
use harness_config::PartialSpec;
use harness_config::exit::Failure;
use harness_config::system_file::{SystemUnderTest, excerpt};
use harness_config::terminal::suggest;
use serde_json::Value;
use std::path::Path;
use targets_system_file::SystemConfig;
use workloads::added;

impl CaseDraft {
    /// The case of what follows `tribunal run`.
    pub fn parse(words: impl IntoIterator<Item = impl AsRef<str>>) -> Result<Self, Failure> {
        Self::load(PartialSpec::parse(words)?)
    }

    /// The case of these settings, with the system that they name.
    pub fn load(given: PartialSpec) -> Result<Self, Failure> {
        Self::merge(Self::system_of(&given.clone().complete())?, given)
    }

    pub fn merge(system: SystemUnderTest, mut given: PartialSpec) -> Result<Self, Failure> {
        take_defaults_of_program(&mut given);
        let timing = (given.fault_interval.flatten(), given.fault_length.flatten());
        let (mut of_file, names_faults) = (settings_of(system)?, given.faults.is_some());
        if names_faults || given.crash_states.flatten().is_some() {
            of_file.scenario = None;
        }
        // The file's opening belongs to the file's faults.
        if names_faults || given.scenario.clone().flatten().is_some() {
            of_file.opening = None;
        }
        let mut spec = overlay(given, of_file, system).complete();
        // The default of a protocol must not be refused like a fault that the user has named.
        let is_useless_default = spec.nodes == 1
            && spec.faults == ["partition"]
            && system.configuration.is_some_and(|it| !it.description.test.contains_key("faults"));
        if !names_faults
            && (spec.scenario.is_some() || spec.crash_states.is_some() || is_useless_default)
        {
            spec.faults = vec!["none".to_owned()];
        }
        // The file's timing belongs to the faults that were overridden.
        if spec.faults == ["none"] {
            (spec.fault_interval, spec.fault_length) = timing;
        }
        Ok(Self { system, spec })
    }
}

/// The checks and faults of a test in Rust must not be lost to the defaults of a system's file.
pub fn take_defaults_of_program(given: &mut PartialSpec) {
    if given.workload.is_none() {
        given.workload = added::default().map(|it| it.name.to_owned());
    }
    if given.faults.is_none() && given.scenario.is_none() && given.crash_states.is_none() {
        let name = given.workload.as_deref().filter(|it| !["all", "auto"].contains(it));
        let test = name.or(added::default().map(|it| it.name)).and_then(added::find);
        given.faults = test
            .map(|it| Vec::from_iter(it.default_faults.iter().map(ToString::to_string)))
            .filter(|it| !it.is_empty());
    }
}

/// `default` among the upper faults stands for the lower ones.
fn overlay(mut upper: PartialSpec, lower: PartialSpec, system: SystemUnderTest) -> PartialSpec {
    if let (Some(faults), Some(defaults)) = (&mut upper.faults, &lower.faults)
        && let Some(config) = system.configuration
    {
        *faults = nemesis::registry::expand_default(faults, defaults, &config.description.faults);
    }
    upper.over(lower)
}

/// The settings in a system's file.
pub fn settings_of(system: SystemUnderTest) -> Result<PartialSpec, Failure> {
    let Some(config) = system.configuration else { return Ok(PartialSpec::default()) };
    let merged = test_table(config, system.argument)
        .and_then(|it| Ok(overlay(it, implied(config)?, system)));
    merged.map_err(|failure| Failure::Usage(format!("{}: {failure}", system.argument)))
}

fn test_table(config: &SystemConfig, file: &str) -> Result<PartialSpec, Failure> {
    let (parser, mut words) = (PartialSpec::parser(), Vec::new());
    for (name, value) in &config.description.test {
        let flag = parser.get_arguments().find(|flag| flag.get_long() == Some(name));
        match (flag.map(|flag| flag.get_action().takes_values()), value) {
            (None, _) if name != "dry-run" => {
                let flags = parser.get_arguments().filter_map(clap::Arg::get_long);
                let what = suggest::unknown("flag", name, flags, "tribunal run --help");
                let place = excerpt(Path::new(file), name);
                return Err(Failure::Usage(format!("{place}[test] {what}")));
            }
            (None | Some(false), _) if texts(value) == ["true"] => words.push(format!("--{name}")),
            (Some(false), _) if texts(value) == ["false"] => {}
            (_, Value::Array(codes)) if name == "accept-warnings" && codes.is_empty() => {}
            (_, Value::Array(steps)) if name == "scenario" => {
                let steps: Vec<String> = steps.iter().flat_map(texts).collect();
                words.push(format!("--scenario={}", steps.join("\n")));
            }
            _ => words.extend(texts(value).iter().map(|text| format!("--{name}={text}"))),
        }
    }
    let mut settings =
        PartialSpec::parse(words).map_err(|why| Failure::Usage(format!("[test] {why}")))?;
    settings.antithesis = None;
    if let Some(Some(steps)) = &mut settings.scenario {
        let path = config.folder.join(&*steps);
        if scenarios::is_path(steps) || path.is_file() {
            *steps = path.to_string_lossy().into_owned();
        }
    }
    if let Some(on) = &mut settings.on {
        let refuse = |error| Failure::Usage(format!("[test] on: {error}"));
        *on = on.parse::<Selection>().map_err(refuse)?.rebased(&config.folder).to_string();
    }
    Ok(settings)
}

/// What the other tables of the file imply: its nodes, its client's defaults, and its checks.
fn implied(config: &SystemConfig) -> Result<PartialSpec, Failure> {
    let (file, start) = (&config.description, &config.description.system);
    let names: Vec<_> = file.topology(start.nodes).labels().into_iter().map(|it| it.name).collect();
    let nodes = match start.compose {
        Some(_) => names.join(","),
        None if file.names_nodes() => names.len().to_string(),
        None => start.nodes.to_string(),
    };
    let timeout = file.client.timeout.as_deref().map(|timeout| ("op-timeout", timeout));
    let mut flags = file.flags();
    flags.retain(|(name, _)| timeout.is_none_or(|it| it.0 != *name));
    let flags = flags.into_iter().chain(timeout).chain([("nodes", nodes.as_str())]);
    let mut settings = PartialSpec::parse(flags.map(|(name, value)| format!("--{name}={value}")))?;
    settings.compose = start.compose.as_ref().map(|compose| Some(config.folder.join(compose)));
    if start.image.is_some() || file.roles.values().any(|role| role.image.is_some()) {
        settings.on = all_backends().find(|it| it.uses_images()).map(|it| it.name().to_owned());
    }
    for (key, value) in &file.checks {
        let items = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
        for text in items.iter().flat_map(texts) {
            let refuse = |error| Failure::Usage(format!("[checks] {key}: {error}"));
            let setting = format!("{key}={text}").parse().map_err(refuse)?;
            settings.checks.get_or_insert_default().push(setting);
        }
    }
    Ok(settings)
}

/// A value as a flag takes it; a table is a flag for each of its pairs.
fn texts(value: &Value) -> Vec<String> {
    let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    match value {
        Value::Array(values) => vec![values.iter().map(text).collect::<Vec<_>>().join(",")],
        Value::Object(pairs) => {
            pairs.iter().map(|(name, value)| format!("{name}={}", text(value))).collect()
        }
        value => vec![text(value)],
    }
}

#[cfg(test)]
mod tests {
    use crate::CaseDraft;
    use std::time::Duration;

    const SYSTEM: &str = "[system]\nname = 'raft'\nstart = './kv'\nnodes = 3\n\
                          [client]\nprogram = './client'\n\
                          [test]\ntime = '7s'\nclients = 4\nkeep-data = true\n\
                          events = true\ndeny-warnings = true\n\
                          on = 'ssh:hosts.toml'\nset = { a = 1, b = 2 }\n";

    #[test]
    fn the_command_line_overrides_the_description_which_overrides_the_defaults() {
        let directory = tempfile::tempdir().unwrap();
        let (file, hosts) = (directory.path().join("kv.toml"), directory.path().join("hosts.toml"));
        std::fs::write(&file, SYSTEM).unwrap();
        std::fs::write(&hosts, "").unwrap();
        let parse = |flags: &'static str| {
            CaseDraft::parse([file.to_str().unwrap()].into_iter().chain(flags.split(' '))).unwrap()
        };

        // Ten is the default, and overrides the description all the same.
        let CaseDraft { spec, system } = parse("--clients 10 --set a=9 --json");
        assert_eq!((spec.nodes, spec.clients, spec.time), (3, 10, Duration::from_secs(7)));
        assert!(
            spec.events
                && spec.deny_warnings
                && spec.keep_data
                && spec.json
                && !spec.allow_missing_faults
        );
        assert_eq!(spec.options, ["b=2", "a=9"]);
        assert_eq!(spec.on, format!("ssh:{}", hosts.display()));
        assert!(system.target.system.is_a_program());

        assert_eq!(parse("--on local").spec.on, "local");
    }

    #[test]
    fn a_file_can_list_cluster_sizes() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("kv.toml");
        let parse = |nodes: &str| {
            let text = format!(
                "[client]\nprogram = './client'\n[vary]\na = [1, 2]\n[system]\nname = 'kv'\n\
                 start = './kv {{vary:a}} {{nodes.n2:{{ip}}}}'\nnodes = {nodes}"
            );
            std::fs::write(&file, text).unwrap();
            CaseDraft::parse([file.to_str().unwrap(), "--set=vary.a=2"])
        };
        let mut draft = parse("[3, 5]").unwrap();
        assert_eq!(draft.spec.nodes, 3);
        draft.spec.nodes = 5;
        let case = draft.resolve().unwrap();
        assert_eq!((case.node_names().len(), case.system.node_counts()), (5, vec![3, 5]));
        assert!(parse("3").unwrap().system.node_counts().is_empty());
        for (nodes, message) in [
            ("[]", "empty"),
            ("['3']", "such as [3, 5]"),
            ("[3, 3]", "distinct"),
            ("[3, 33]", "1 to 32"),
            ("[3, 1]", "with nodes = 1"),
            ("[3, 5]\n[roles.n2]", "with roles"),
        ] {
            let error = parse(nodes).unwrap_err().to_string();
            assert!(error.contains(message), "{error}");
        }
    }
}
