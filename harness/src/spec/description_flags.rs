//! The flags that a system's description sets: its nodes, its time-out, and its `[test]` table.

use super::RunOptions;
use crate::cli::RunArgs;
use crate::command_line::{self, Given};
use crate::exit::Failure;
use crate::{checks, scenario_option, suggest};
use clap::{ArgAction, Args, FromArgMatches};
use serde_json::Value;
use std::path::Path;
use targets::external::SystemConfig;
use targets::external::description::Start;
use targets::external::user_workload::OPERATIONS_OPTION;

impl RunOptions {
    /// Sets what the description says and the command line does not.
    pub(crate) fn apply_description(&mut self, given: &Given) -> Result<(), Failure> {
        match given {
            Given::All => Ok(()),
            Given::Only(ids) => {
                let is_wanted = |id: &str| !ids.iter().any(|given| given == id);
                self.apply_flags(is_wanted)?;
                // A scenario takes the place of the faults, unless the command line names those.
                if is_wanted("faults") {
                    self.drop_default_partition();
                    self.apply_scenario();
                }
                Ok(())
            }
        }
    }

    /// The default of a protocol must not be refused like a fault that the user has named.
    fn drop_default_partition(&mut self) {
        let is_default = |it: &SystemConfig| !it.description.test.contains_key("faults");
        if self.args.nodes == 1
            && self.args.faults == ["partition"]
            && self.system.configuration.is_some_and(is_default)
        {
            self.args.faults = vec!["none".to_owned()];
        }
    }

    fn apply_scenario(&mut self) {
        let of_file = self.system.configuration.and_then(|config| {
            let steps = match config.description.test.get(scenario_option::FLAG)? {
                Value::Array(steps) => steps.iter().flat_map(texts).collect::<Vec<_>>().join("\n"),
                one => texts(one).concat(),
            };
            let file = config.folder.join(&steps).to_string_lossy().into_owned();
            Some(if scenario_option::is_path(&steps) || Path::new(&file).is_file() {
                file
            } else {
                steps
            })
        });
        if let Some(scenario) = scenario_option::get(&self.args).map(str::to_owned).or(of_file) {
            scenario_option::set(&mut self.args, &scenario);
            self.args.faults = vec!["none".to_owned()];
        }
    }

    /// Sets those flags of the description whose argument id is `wanted`, and its options.
    pub(crate) fn apply_flags(&mut self, wanted: impl Fn(&str) -> bool) -> Result<(), Failure> {
        let Some(configuration) = self.system.configuration else { return Ok(()) };
        let file = self.system.argument;
        let parser = overrides_parser();
        let mut words = Vec::new();
        for (name, values) in flags(configuration) {
            if name == scenario_option::FLAG {
                continue;
            }
            if [command_line::DRY_RUN, command_line::DENY_WARNINGS].contains(&name.as_str()) {
                return Err(Failure::Usage(format!(
                    "{file}: [test] {}",
                    super::misplaced_flag(&name)
                )));
            }
            let Some(flag) = parser.get_arguments().find(|flag| flag.get_long() == Some(&name))
            else {
                let flags = parser.get_arguments().filter_map(clap::Arg::get_long);
                let flags = flags.chain([scenario_option::FLAG]);
                let what = suggest::unknown("flag", &name, flags, "tribunal run --help");
                let place = crate::system_file::excerpt(Path::new(file), &name);
                return Err(Failure::Usage(format!("{file}: {place}[test] {what}")));
            };
            if name == "set" {
                // Options are set one by one, and so they are overridden one by one.
                let option = |text: &str| text.split('=').next().map(str::to_owned);
                let set: Vec<_> = self.args.options.iter().map(|text| option(text)).collect();
                let unset = values.into_iter().filter(|value| !set.contains(&option(value)));
                self.args.options.extend(unset);
            } else if wanted(flag.get_id().as_str()) {
                words.extend(values.iter().map(|value| format!("--{name}={value}")));
            }
        }
        // They come first, so that the command line overrides them.
        self.args.options.splice(0..0, check_options(configuration));
        let refuse = |error: clap::Error| {
            Failure::Usage(format!("{file}: {}", error.to_string().trim_end()))
        };
        let matches = parser.try_get_matches_from(words).map_err(refuse)?;
        self.args.update_from_arg_matches(&matches).map_err(refuse)?;
        if let Some(environment) = command_line::environment(&matches) {
            self.environment = environment.rebased(&configuration.folder);
        }
        Ok(())
    }
}

/// The flags of `run` without any default, so that only those that are given change a field.
fn overrides_parser() -> clap::Command {
    let parser = RunArgs::augment_args_for_update(clap::Command::new("tribunal run"));
    command_line::with_all_backends(parser).no_binary_name(true).mut_args(|flag| {
        let flag = flag.default_value(None).env(None);
        match flag.get_action() {
            ArgAction::SetTrue => flag.action(ArgAction::Set),
            _ => flag,
        }
    })
}

/// Every flag that the description sets, by its long name.
fn flags(configuration: &SystemConfig) -> Vec<(String, Vec<String>)> {
    let SystemConfig { folder, description, .. } = configuration;
    let names =
        description.topology(description.system.nodes).labels().into_iter().map(|it| it.name);
    let names: Vec<String> = names.collect();
    let mut system = description.system.clone();
    if description.names_nodes() {
        system.nodes = names.len() as u8;
    }
    let mut flags = crate::system_file::nodes(&Start { services: names, ..system }, folder);
    let mut images =
        description.roles.values().map(|role| &role.image).chain([&description.system.image]);
    if images.any(Option::is_some) && !description.test.contains_key("on") {
        let backend = crate::backends::BACKENDS.iter().find(|backend| backend.uses_images());
        flags.extend(backend.map(|backend| ("on".to_owned(), vec![backend.name().to_owned()])));
    }
    let of_claim = description.flags().into_iter();
    let of_claim = of_claim.map(|(name, value)| (name.to_owned(), vec![value.to_owned()]));
    let (options, of_claim): (Vec<_>, Vec<_>) = of_claim.partition(|(name, _)| name == "set");
    flags.extend(of_claim.into_iter().filter(|(name, _)| !description.test.contains_key(name)));
    let timeout = description.client.timeout.clone();
    flags.extend(timeout.map(|timeout| ("op-timeout".to_owned(), vec![timeout])));
    flags.extend(description.test.iter().map(|(name, value)| (name.clone(), texts(value))));
    // Of two values for one option, the first counts.
    flags.extend(options);
    let operations =
        description.workload.iter().map(|it| format!("{OPERATIONS_OPTION}={}", it.option()));
    flags.extend(operations.map(|option| ("set".to_owned(), vec![option])));
    flags
}

/// The `[checks]` table as options; a list is one option for each of its items.
fn check_options(configuration: &SystemConfig) -> Vec<String> {
    let mut options = Vec::new();
    // The keys are in alphabetical order, so `all` comes before the checks that override it.
    for (key, value) in &configuration.description.checks {
        let items = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
        let values = items.iter().flat_map(texts);
        options.extend(values.map(|value| format!("{}{key}={value}", checks::PREFIX)));
    }
    options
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
    use crate::spec::RunOptions;
    use std::time::Duration;

    const SYSTEM: &str = "[system]\nname = 'raft'\nstart = './kv'\nnodes = 3\n\
                          [client]\nprogram = './client'\n\
                          [test]\ntime = '7s'\nclients = 4\nkeep-data = true\n\
                          on = 'ssh:hosts.toml'\nset = { a = 1, b = 2 }\n";

    #[test]
    fn the_command_line_overrides_the_description_which_overrides_the_defaults() {
        let directory = tempfile::tempdir().unwrap();
        let (file, hosts) = (directory.path().join("kv.toml"), directory.path().join("hosts.toml"));
        std::fs::write(&file, SYSTEM).unwrap();
        std::fs::write(&hosts, "").unwrap();
        let parse = |flags: &'static str| {
            RunOptions::parse([file.to_str().unwrap()].into_iter().chain(flags.split(' '))).unwrap()
        };

        // Ten is the default, and overrides the description all the same.
        let RunOptions { args, environment, system } = parse("--clients 10 --set a=9 --json");
        assert_eq!((args.nodes, args.clients, args.time), (3, 10, Duration::from_secs(7)));
        assert!(args.keep_data && args.json && !args.allow_missing_faults);
        assert_eq!(args.options, ["a=9", "b=2"]);
        assert_eq!(environment.to_string(), format!("ssh:{}", hosts.display()));
        assert!(system.target.system.is_a_program());

        assert_eq!(parse("--on local").environment.to_string(), "local");
        let RunOptions { args, .. } = parse("--resolved");
        assert_eq!((args.nodes, args.options.len(), args.keep_data), (5, 0, false));
    }
}
