//! The settings of the checks that every run gets: `--check KEY=VALUE`, or `[checks]` in a
//! system's file.

use super::values::duration;
use crate::terminal::suggest;
use regex::bytes::{Regex, RegexBuilder};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;
use std::time::Duration;

pub(super) const HELP: &str = "Configure a built-in check; may be repeated

durability, convergence, crashes, integrity, progress, recovery, all
    with false, findings are reported but do not fail the run
converge-within=DURATION
    how long nodes may lag after the faults are healed [default: 30s]
duplicates-within=DURATION
    how long a complete listing of [effects] is watched [default: converge-within]
recover-within=DURATION
    fail if an outage lasts longer than this while no fault is active
first-start=false
    leave out the crash states before the first response
log-pattern=REGEX
    fail if a line of a node's output matches";

/// The fact of a stored run that lists its checks. Runs of earlier releases have none.
pub(crate) const FACT: &str = "checks";

/// The checks that can be turned off.
const NAMES: [&str; 6] =
    ["durability", "convergence", "crashes", "integrity", "progress", "recovery"];

const OTHER_KEYS: [&str; 6] =
    ["all", FIRST_START, "duplicates-within", "converge-within", "recover-within", LOG_PATTERN];

/// Whether a system has to recover from a crash during its first start.
pub(crate) const FIRST_START: &str = "first-start";

/// The only key whose values add up.
const LOG_PATTERN: &str = "log-pattern";

/// Long enough for gossip that runs every few seconds, and for a replica to catch up.
const CONVERGE_WITHIN: Duration = Duration::from_secs(30);

/// The most memory that one compiled pattern may take.
const PATTERN_BYTES_MAX: usize = 1 << 20;

/// A setting that cannot be followed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ChecksError {
    #[error("expected KEY=VALUE, such as durability=false")]
    Syntax,
    #[error("{0}")]
    Value(String),
    #[error("--check {key}: it has no effect because the {check} check is disabled")]
    Disabled { key: &'static str, check: &'static str },
}

/// One value of `--check`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum CheckSetting {
    /// The name of a check, or `all`.
    Enable(String),
    Disable(String),
    ConvergeWithin(Duration),
    DuplicatesWithin(Duration),
    RecoverWithin(Duration),
    LogPattern(String),
}

impl FromStr for CheckSetting {
    type Err = ChecksError;

    fn from_str(text: &str) -> Result<Self, ChecksError> {
        let setting = match text.split_once('=').ok_or(ChecksError::Syntax)? {
            ("converge-within", value) => duration(value).map(Self::ConvergeWithin),
            ("duplicates-within", value) => duration(value).map(Self::DuplicatesWithin),
            ("recover-within", value) => duration(value).map(Self::RecoverWithin),
            (LOG_PATTERN, value) => compile(value).map(|_| Self::LogPattern(value.to_owned())),
            (key, _) if !["all", FIRST_START].contains(&key) && !NAMES.contains(&key) => {
                let known = NAMES.into_iter().chain(OTHER_KEYS);
                Err(suggest::unknown("key", key, known, "tribunal run --help"))
            }
            (key, "true") => Ok(Self::Enable(key.to_owned())),
            (key, "false") => Ok(Self::Disable(key.to_owned())),
            _ => Err("expected true or false".to_owned()),
        };
        setting.map_err(ChecksError::Value)
    }
}

impl fmt::Display for CheckSetting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Enable(check) => write!(f, "{check}=true"),
            Self::Disable(check) => write!(f, "{check}=false"),
            Self::ConvergeWithin(time) => write!(f, "converge-within={}s", time.as_secs_f64()),
            Self::DuplicatesWithin(time) => write!(f, "duplicates-within={}s", time.as_secs_f64()),
            Self::RecoverWithin(time) => write!(f, "recover-within={}s", time.as_secs_f64()),
            Self::LogPattern(pattern) => write!(f, "{LOG_PATTERN}={pattern}"),
        }
    }
}

/// What a run is checked for besides its consistency model.
#[derive(Clone, Debug)]
pub(crate) struct Checks {
    /// The checks whose findings are shown and do not change the verdict.
    relaxed: Vec<&'static str>,
    pub(crate) converge_within: Duration,
    pub(crate) duplicates_within: Option<Duration>,
    pub(crate) recover_within: Option<Duration>,
    pub(crate) log_patterns: Vec<Regex>,
}

impl Default for Checks {
    fn default() -> Self {
        let (relaxed, log_patterns) = (Vec::new(), Vec::new());
        Self {
            relaxed,
            converge_within: CONVERGE_WITHIN,
            duplicates_within: None,
            recover_within: None,
            log_patterns,
        }
    }
}

impl Checks {
    /// Of two settings of one check, the later one counts.
    pub(crate) fn new(
        settings: &[CheckSetting],
        promises_durability: bool,
    ) -> Result<Self, ChecksError> {
        let mut checks = Self::default();
        checks.relaxed.extend((!promises_durability).then_some("durability"));
        settings.iter().try_for_each(|setting| checks.apply(setting))?;
        for (key, is_set, check) in [
            (LOG_PATTERN, !checks.log_patterns.is_empty(), "crashes"),
            ("recover-within", checks.recover_within.is_some(), "progress"),
        ] {
            if is_set && !checks.enforces(check) {
                return Err(ChecksError::Disabled { key, check });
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

    fn apply(&mut self, setting: &CheckSetting) -> Result<(), ChecksError> {
        match setting {
            CheckSetting::ConvergeWithin(time) => self.converge_within = *time,
            CheckSetting::DuplicatesWithin(time) => self.duplicates_within = Some(*time),
            CheckSetting::RecoverWithin(time) => self.recover_within = Some(*time),
            CheckSetting::LogPattern(pattern) => {
                self.log_patterns.push(compile(pattern).map_err(ChecksError::Value)?);
            }
            CheckSetting::Enable(key) | CheckSetting::Disable(key) => {
                let (key, is_on) = (key.as_str(), matches!(setting, CheckSetting::Enable(_)));
                // A system that need not make progress need not recover either.
                let is_meant = |name: &&str| {
                    key == "all" || key == *name || (key, *name) == ("progress", "recovery")
                };
                for name in NAMES.into_iter().chain([FIRST_START]).filter(is_meant) {
                    self.relaxed.retain(|relaxed| *relaxed != name);
                    self.relaxed.extend((!is_on).then_some(name));
                }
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
    use crate::case::CaseDraft;

    fn parse(flags: &str) -> Result<Checks, String> {
        let options = CaseDraft::parse(["raft"].into_iter().chain(flags.split(' ')));
        let spec = options.and_then(CaseDraft::resolve).map_err(|failure| failure.to_string())?;
        // What a child process or a stored run gets must mean the same.
        let words = spec.portable_words();
        let again = CaseDraft::parse(words[2..].iter().map(String::as_str)).unwrap();
        Ok(again.resolve().unwrap().checks())
    }

    #[test]
    fn the_later_setting_counts_and_patterns_add_up() {
        let checks = parse(
            "--check all=false --check crashes=true --check log-pattern=a=b \
             --check log-pattern=c --check converge-within=1250ms",
        );
        let checks = checks.unwrap();
        assert_eq!((checks.describe().as_str(), checks.log_patterns.len()), ("crashes", 2));
        assert_eq!(checks.converge_within.as_millis(), 1250);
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
