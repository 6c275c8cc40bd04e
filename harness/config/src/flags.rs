//! Settings as command-line flags: parsed into a [`PartialSpec`], and printed in commands.

use super::spec::{CaseSpec, DEFAULT_STORE, PartialSpec};
use super::values::{AttemptMode, service_names};
use crate::checks::REMOVED_CHECK;
use crate::exit::Failure;
use crate::terminal::preferences;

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
        Ok(given.with_varied_settings())
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?.over(self.clone());
        Ok(())
    }
}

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
    pub fn parse_stored(words: &[String]) -> Result<Self, Failure> {
        let words = &without_removed_check(words);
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

    /// Moves the values of `--set vary.NAME=VALUE` from the options to their own setting.
    #[must_use]
    pub fn with_varied_settings(mut self) -> Self {
        for option in self.options.take().into_iter().flatten() {
            match option.strip_prefix("vary.").and_then(|it| it.split_once('=')) {
                Some((name, value)) => {
                    self.vary.get_or_insert_default().insert(name.to_owned(), value.to_owned());
                }
                None => self.options.get_or_insert_default().push(option),
            }
        }
        self
    }

    /// Its flags, without the target.
    pub fn words(&self) -> Vec<String> {
        CaseSpec { store: DEFAULT_STORE.into(), ..self.clone().complete() }.words(&self.names())
    }
}

/// Command lines that were stored up to 0.4.0 may have this setting, which had no effect.
fn without_removed_check(words: &[String]) -> Vec<String> {
    let is_removed = |value: &str| value.split_once('=').is_some_and(|it| it.0 == REMOVED_CHECK);
    let mut kept: Vec<String> = Vec::new();
    for word in words {
        if is_removed(word) && kept.last().is_some_and(|it| it == "--check") {
            kept.pop();
        } else if !word.strip_prefix("--check=").is_some_and(is_removed) {
            kept.push(word.clone());
        }
    }
    kept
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
