//! Settings as command-line flags: parsed into a [`PartialSpec`], and printed in commands.

use super::checks::CheckSetting;
use super::spec::{CaseSpec, DEFAULT_STORE, PartialSpec};
use super::values::{AttemptMode, service_names};
use crate::exit::Failure;
use crate::terminal::preferences;
use clap::error::ErrorKind;
use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Args, Command, FromArgMatches, ValueEnum};
use std::time::Duration;

impl Args for PartialSpec {
    fn augment_args(command: Command) -> Command {
        let help = "How the target serves reads; shorthand for --set reads=...";
        let reads = Arg::new("reads").long("reads").value_name("index|lease").help(help);
        CaseSpec::augment_args(command).arg(reads.help_heading("Cluster"))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for PartialSpec {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let is_given = |name: &str| {
            matches.ids().any(|id| id == name)
                && matches.value_source(name) == Some(ValueSource::CommandLine)
        };
        let mut given = Self::select(CaseSpec::from_arg_matches(matches)?, is_given);
        let nodes = given.nodes.and_then(|_| matches.get_raw("nodes")?.next_back()?.to_str());
        given.services = nodes.map(service_names);
        if let Some(reads) = matches.get_one::<String>("reads") {
            given.options.get_or_insert_default().insert(0, format!("reads={reads}"));
        }
        given.with_typed_options().map_err(|error| clap::Error::raw(ErrorKind::InvalidValue, error))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?.over(self.clone());
        Ok(())
    }
}

/// The released argument types have no field for these, and carry them as `--set NAME=VALUE`.
pub const NEWER_FLAGS: [&str; 5] =
    ["branch", "idle-rate", "value-size", "disk-model", "crash-states"];

impl PartialSpec {
    /// The parser of what follows `tribunal run`.
    pub fn parser() -> Command {
        Self::augment_args(Command::new("tribunal run")).no_binary_name(true)
    }

    /// Parses what follows `tribunal run`.
    pub fn parse(words: impl IntoIterator<Item = impl AsRef<str>>) -> Result<Self, Failure> {
        let mut words: Vec<_> = words.into_iter().map(|word| word.as_ref().into()).collect();
        if words.iter().any(|word| word == "--dry-run") {
            let advice = "give it on the command line of `tribunal run`";
            return Err(Failure::Usage(format!("--dry-run is not supported here: {advice}")));
        }
        super::jepsen_values::translate(&mut words, true);
        let matches = Self::parser().try_get_matches_from(words);
        let parsed = matches.and_then(|matches| Self::from_arg_matches(&matches));
        parsed.map_err(|error| Failure::Usage(error.to_string().trim_end().to_owned()))
    }

    /// The same for a stored command line, which may end with [`CaseSpec::command_words`].
    pub fn parse_with_command(words: &[String]) -> Result<Self, Failure> {
        let mut parts = words.splitn(2, |word| word == "--");
        let (Some(flags), Some(command @ [_, ..])) = (parts.next(), parts.next()) else {
            return Self::parse(words);
        };
        let (flags, attempt) = match flags {
            [flags @ .., flag, mode] if flag == "--attempt" => {
                (flags, Some(AttemptMode::from_str(mode, false).map_err(Failure::Usage)?))
            }
            _ => (flags, None),
        };
        let (flags, baseline) = match flags {
            [flags @ .., flag, text] if flag == "--baseline" => {
                (flags, Some(Some(text.parse().map_err(Failure::Usage)?)))
            }
            _ => (flags, None),
        };
        let (command, attempt) = (Some(command.to_vec()), Some(attempt));
        Ok(Self { command, attempt, baseline, ..Self::parse(flags)? })
    }

    /// Moves the values of `--set` that are no options of a target or a workload to their settings.
    pub fn with_typed_options(mut self) -> Result<Self, Failure> {
        let mut typed = Self::default();
        for option in self.options.take().into_iter().flatten() {
            let varied = option.strip_prefix("vary.").and_then(|it| it.split_once('='));
            if let Some((name, value)) = varied {
                typed.vary.get_or_insert_default().insert(name.to_owned(), value.to_owned());
            } else if let Some(setting) = option.strip_prefix("check.") {
                let refuse = |error| Failure::Usage(format!("--set {option}: {error}"));
                let setting = setting.parse::<CheckSetting>().map_err(refuse)?;
                typed.checks.get_or_insert_default().push(setting);
            } else if option.split_once('=').is_some_and(|(name, _)| NEWER_FLAGS.contains(&name)) {
                typed = Self::parse([format!("--{option}")])?.over(typed);
            } else if let Some(steps) = option.strip_prefix("scenario=") {
                typed.scenario = Some(Some(steps.to_owned()));
            } else if option == "events=on" {
                typed.events = Some(true);
            } else if option == "mark-values=on" {
                typed.mark_values = Some(true);
            } else if option == "opening=on" {
                typed.opening = Some(true);
            } else if option == "coverage=on" {
                typed.coverage = Some(true);
            } else if option == "restart-crashed=on" {
                typed.restart_crashed = Some(true);
            } else {
                typed.options.get_or_insert_default().push(option);
            }
        }
        // A complete case has "no scenario" and "no events" as values, which must not win.
        self.scenario.take_if(|steps| steps.is_none());
        self.branch.take_if(|branches| branches.is_empty());
        self.idle_rate.take_if(|rate| rate.is_none());
        self.value_size.take_if(|sizes| sizes.is_none());
        self.disk_model.take_if(|model| model.is_none());
        self.crash_states.take_if(|count| count.is_none());
        self.events.take_if(|records| !*records);
        self.mark_values.take_if(|marks| !*marks);
        self.running_project.take_if(|uses| !*uses);
        self.safe.take_if(|is_safe| !*is_safe);
        self.opening.take_if(|opens| !*opens);
        self.coverage.take_if(|records| !*records);
        self.restart_crashed.take_if(|restarts| !*restarts);
        Ok(self.over(typed))
    }

    /// Its flags, without the target.
    pub fn words(&self) -> Vec<String> {
        CaseSpec { store: DEFAULT_STORE.into(), ..self.clone().complete() }.words(&self.names())
    }
}

impl CaseSpec {
    /// The arguments with which another process of this program runs exactly this case.
    pub fn child_arguments(&self) -> Result<Vec<String>, Failure> {
        // A controller in a container does not inherit the variables of the preferences.
        let settings = Self { progress: preferences::progress(self.progress), ..self.clone() };
        let json =
            serde_json::to_string(&settings).map_err(|error| Failure::Usage(error.to_string()))?;
        let color = match anstream::ColorChoice::global() {
            anstream::ColorChoice::Auto => "auto",
            anstream::ColorChoice::Never => "never",
            _ => "always",
        };
        let mut words =
            vec!["run".to_owned(), format!("--color={color}"), format!("--case={json}")];
        words.extend(preferences::is_verbose().then(|| "--verbose".to_owned()));
        Ok(words)
    }

    /// The flags of the settings that are named in `always` or differ from their defaults.
    pub fn words(&self, always: &[&str]) -> Vec<String> {
        let defaults = Self::default().portable().flags();
        let flags = self.flags().into_iter().zip(defaults);
        let mut words = Vec::new();
        for ((name, values), (_, default)) in flags {
            if values == default && !always.contains(&name.replace('-', "_").as_str()) {
                continue;
            }
            for value in values {
                words.push(format!("--{name}"));
                words.extend((!value.is_empty()).then_some(value));
            }
        }
        words
    }

    /// The end of a command line of `tribunal exec`.
    pub fn command_words(&self) -> Vec<String> {
        let mode = self.attempt.and_then(|it| it.to_possible_value());
        let flags = mode.iter().flat_map(|it| ["--attempt", it.get_name()]).chain(["--"]);
        let baseline = self.baseline.iter().flat_map(|it| ["--baseline".into(), it.to_string()]);
        baseline.chain(flags.map(String::from)).chain(self.command.iter().cloned()).collect()
    }

    /// Each flag with a value for each time that it is given; a switch has an empty one.
    pub fn flags(&self) -> Vec<(&'static str, Vec<String>)> {
        fn each(values: impl IntoIterator<Item = impl ToString>) -> Vec<String> {
            values.into_iter().map(|value| value.to_string()).collect()
        }
        fn choice(value: Option<impl ValueEnum>) -> Vec<String> {
            each(value.and_then(|it| Some(it.to_possible_value()?.get_name().to_owned())))
        }
        let switch = |is_on: bool| each(is_on.then_some(""));
        let millis = |time: Option<Duration>| each(time.map(|it| format!("{}ms", it.as_millis())));
        let micros = |(low, high)| vec![format!("{low}us..{high}us")];
        let names = (!self.services.is_empty()).then(|| self.services.join(","));
        vec![
            ("workload", each([&self.workload])),
            ("on", each([&self.on])),
            ("faults", vec![self.faults.join(",")]),
            ("scenario", each(&self.scenario)),
            ("opening", switch(self.opening)),
            ("disk-model", each(self.disk_model)),
            ("crash-states", each(self.crash_states)),
            ("seed", each(self.seed)),
            ("time", millis(Some(self.time))),
            ("compose", each(self.compose.iter().map(|file| file.display()))),
            ("running-project", switch(self.running_project)),
            ("safe", switch(self.safe)),
            ("nodes", vec![names.unwrap_or_else(|| self.nodes.to_string())]),
            ("clients", each([self.clients])),
            ("clients-per-node", switch(self.clients_per_node)),
            ("rate", each(self.rate)),
            ("idle-rate", each(self.idle_rate)),
            ("keys", each(self.keys)),
            ("ops-per-key", vec![format!("{}..{}", self.ops_per_key.0, self.ops_per_key.1)]),
            ("mix", vec![format!("{},{},{}", self.mix.0, self.mix.1, self.mix.2)]),
            ("value-size", each(self.value_size.map(|(min, max)| format!("{min}..{max}")))),
            ("bug", each(&self.bug)),
            ("claim", each(&self.claim)),
            ("set", each(&self.options)),
            ("set", each(self.vary.iter().map(|(name, value)| format!("vary.{name}={value}")))),
            ("check", each(&self.checks)),
            ("ask", each([&self.ask])),
            ("op-timeout", millis(Some(self.op_timeout))),
            ("fault-interval", millis(self.fault_interval)),
            ("fault-length", millis(self.fault_length)),
            ("settle", millis(Some(self.settle))),
            ("link-delay", micros(self.link_delay)),
            ("sync-delay", micros(self.sync_delay)),
            ("branch", each(&self.branch)),
            ("stop-on", choice(self.stop_on)),
            ("restart-crashed", switch(self.restart_crashed)),
            ("fabric", choice(Some(self.fabric))),
            ("store", each([self.store.display()])),
            ("allow-missing-faults", switch(self.allow_missing_faults)),
            ("events", switch(self.events)),
            ("antithesis", switch(self.antithesis)),
            ("check-budget", millis(Some(self.check_budget))),
            ("deny-warnings", switch(self.deny_warnings)),
            ("accept-warnings", each(self.accept_warnings.iter().map(|it| it.code()))),
            ("coverage", switch(self.coverage)),
            ("mark-values", switch(self.mark_values)),
            ("keep-data", switch(self.keep_data)),
            ("progress", choice(Some(self.progress))),
            ("json", switch(self.json)),
        ]
    }
}
