//! The settings of the checks that every run gets: `--check KEY=VALUE`, or `[checks]` in a
//! system's file.
//!
//! They travel among the options of `--set`, under [`PREFIX`], because the released types that
//! describe a run cannot grow.

use crate::cli::RunArgs;
use crate::{cli_values, suggest};
use regex::bytes::{Regex, RegexBuilder};
use std::time::Duration;

/// Begins the name of an option that is a setting of a check.
pub(crate) const PREFIX: &str = "check.";

/// The option with which a run behaves as it did before these checks existed.
pub(crate) const ALL_OFF: &str = "check.all=false";

/// The same for the recovery check, which came with version 0.2.0.
pub(crate) const RECOVERY_OFF: &str = "check.recovery=false";

/// The fact of a stored run that lists its checks. Runs of earlier releases have none.
pub(crate) const FACT: &str = "checks";

/// The checks that can be turned off.
const NAMES: [&str; 6] =
    ["durability", "convergence", "crashes", "integrity", "progress", "recovery"];

const OTHER_KEYS: [&str; 4] = ["all", "converge-within", "recover-within", LOG_PATTERN];

/// The only key whose values add up.
const LOG_PATTERN: &str = "log-pattern";

/// Long enough for gossip that runs every few seconds, and for a replica to catch up.
const CONVERGE_WITHIN: Duration = Duration::from_secs(30);

/// The most memory that one compiled pattern may take.
const PATTERN_BYTES_MAX: usize = 1 << 20;

/// A setting that cannot be followed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ChecksError {
    #[error("--check {0}: expected KEY=VALUE, such as durability=false")]
    Syntax(String),
    #[error("--check: {0}")]
    UnknownKey(String),
    #[error("--check {setting}: {why}")]
    Value { setting: String, why: String },
}

/// What a run is checked for besides its consistency model.
#[derive(Clone, Debug)]
pub(crate) struct Checks {
    /// The checks whose findings are shown and do not change the verdict.
    relaxed: Vec<&'static str>,
    pub(crate) converge_within: Duration,
    pub(crate) recover_within: Option<Duration>,
    pub(crate) log_patterns: Vec<Regex>,
}

impl Default for Checks {
    fn default() -> Self {
        let (relaxed, log_patterns) = (Vec::new(), Vec::new());
        Self { relaxed, converge_within: CONVERGE_WITHIN, recover_within: None, log_patterns }
    }
}

/// The settings among the options of a run, as `KEY=VALUE`.
pub(crate) fn settings(args: &RunArgs) -> impl Iterator<Item = &str> {
    args.options.iter().filter_map(|option| option.strip_prefix(PREFIX))
}

impl Checks {
    /// Of two settings of one check, the later one counts.
    pub(crate) fn parse(args: &RunArgs, promises_durability: bool) -> Result<Self, ChecksError> {
        let mut checks = Self::default();
        checks.relaxed.extend((!promises_durability).then_some("durability"));
        settings(args).try_for_each(|setting| checks.apply(setting))?;
        for (key, is_set, check) in [
            (LOG_PATTERN, !checks.log_patterns.is_empty(), "crashes"),
            ("recover-within", checks.recover_within.is_some(), "progress"),
        ] {
            if is_set && !checks.enforces(check) {
                let why = format!("it has no effect because the {check} check is disabled");
                return Err(ChecksError::Value { setting: key.to_owned(), why });
            }
        }
        Ok(checks)
    }

    /// Every check relaxed.
    pub(crate) fn none() -> Self {
        Self { relaxed: NAMES.to_vec(), converge_within: Duration::ZERO, ..Self::default() }
    }

    pub(crate) fn enforces(&self, check: &str) -> bool {
        !self.relaxed.contains(&check)
    }

    /// The names of the enforced checks, for a run's facts.
    pub(crate) fn describe(&self) -> String {
        let enforced: Vec<&str> = NAMES.into_iter().filter(|name| self.enforces(name)).collect();
        if enforced.is_empty() { "none".to_owned() } else { enforced.join(", ") }
    }

    fn apply(&mut self, setting: &str) -> Result<(), ChecksError> {
        let (key, value) =
            setting.split_once('=').ok_or_else(|| ChecksError::Syntax(setting.to_owned()))?;
        let bad = |why: String| ChecksError::Value { setting: setting.to_owned(), why };
        match key {
            "converge-within" => self.converge_within = cli_values::duration(value).map_err(bad)?,
            "recover-within" => {
                self.recover_within = Some(cli_values::duration(value).map_err(bad)?);
            }
            LOG_PATTERN => self.log_patterns.push(compile(value).map_err(bad)?),
            _ if key == "all" || NAMES.contains(&key) => {
                let is_on: bool =
                    value.parse().map_err(|_| bad("expected true or false".into()))?;
                // A system that need not make progress need not recover either.
                let is_meant = |name: &&str| {
                    key == "all" || key == *name || (key, *name) == ("progress", "recovery")
                };
                for name in NAMES.into_iter().filter(is_meant) {
                    self.relaxed.retain(|relaxed| *relaxed != name);
                    self.relaxed.extend((!is_on).then_some(name));
                }
            }
            _ => {
                let known = NAMES.into_iter().chain(OTHER_KEYS);
                let text = suggest::unknown("key", key, known, "tribunal run --help");
                return Err(ChecksError::UnknownKey(text));
            }
        }
        Ok(())
    }
}

fn compile(pattern: &str) -> Result<Regex, String> {
    let regex = RegexBuilder::new(pattern).size_limit(PATTERN_BYTES_MAX).build();
    let regex = regex.map_err(|error| error.to_string())?;
    match regex.is_match(b"") && regex.is_match(b"x") {
        true => Err("this pattern matches every line".to_owned()),
        false => Ok(regex),
    }
}

#[cfg(test)]
mod tests {
    use super::Checks;
    use crate::spec::RunOptions;

    fn parse(flags: &str) -> Result<Checks, String> {
        let options = RunOptions::parse(["raft"].into_iter().chain(flags.split(' '))).unwrap();
        let spec = options.resolve().map_err(|failure| failure.to_string())?;
        // What a child process or a stored run gets must mean the same.
        let words = spec.portable_words();
        let again = RunOptions::parse(words[2..].iter().map(String::as_str)).unwrap();
        Ok(again.resolve().unwrap().request.checks())
    }

    #[test]
    fn the_later_setting_counts_and_patterns_add_up() {
        let checks = parse(
            "--check all=false --check crashes=true --check log-pattern=a=b --check log-pattern=c",
        );
        let checks = checks.unwrap();
        assert_eq!((checks.describe().as_str(), checks.log_patterns.len()), ("crashes", 2));
        assert_eq!(checks.log_patterns[0].as_str(), "a=b");
    }

    #[test]
    fn a_bad_setting_is_refused_with_its_cause() {
        for (flags, cause) in [
            ("--check durabilty=false", "did you mean \"durability\""),
            ("--check durability", "expected KEY=VALUE"),
            ("--check crashes=maybe", "expected true or false"),
            ("--check recover-within=10", "expected a duration"),
            ("--check log-pattern=(", "unclosed group"),
            ("--check log-pattern=panic|", "matches every line"),
            ("--check log-pattern=panic --check crashes=false", "no effect"),
            ("--check log-pattern=panic --on sim", "not searched"),
        ] {
            let refusal = parse(flags).unwrap_err();
            assert!(refusal.contains(cause), "{flags}: {refusal}");
        }
    }
}
