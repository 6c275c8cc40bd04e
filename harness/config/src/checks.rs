//! The settings of the checks that every run gets: `--check KEY=VALUE`, or `[checks]` in a
//! system's file.

use super::values::duration;
use crate::terminal::suggest;
use checkers_core::ranges::ATOMIC_SCANS;
use regex::bytes::{Regex, RegexBuilder};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;
use std::time::Duration;

pub(super) fn help() -> String {
    let checks = Vec::from_iter(checkers_core::check_table::switches()).join(", ");
    format!("Configure a built-in check; may be repeated\n\n{checks}, all{HELP}")
}

const HELP: &str = "
    with false, findings are reported but do not fail the run
converge-within=DURATION
    how long nodes may lag after the faults are healed [default: 30s]
duplicates-within=DURATION
    how long a complete listing of [effects] is watched [default: converge-within]
recover-within=DURATION
    fail if an outage lasts longer than this while no fault is active
majority=true
    a connected majority has to serve while the other nodes are away
atomic-scans=true
    a scan has to read all of its keys at one instant
stops-on-skew=true
    a node may exit on purpose while clocks are skewed, and is then restarted
audit=false
    send no requests that only collect evidence, such as the baseline
first-start=false
    leave out the crash states before the first response
spare-setup=true
    power failures spare what the nodes wrote before the workload began
fixture-recovery=false
    an explored test may need new fixtures after a fault
ignore-panic=REGEX
    accept a logged panic or uncaught exception that matches
log-pattern=REGEX
    fail if a line of a node's output matches";

/// The checks that can be turned off.
fn switches() -> impl Iterator<Item = &'static str> + Clone {
    checkers_core::check_table::switches().chain([checkers::audit::CHECKER])
}

const OTHER_KEYS: [&str; 12] = [
    "all",
    STOPS_ON_SKEW,
    ATOMIC_SCANS,
    MAJORITY,
    FIRST_START,
    SPARE_SETUP,
    FIXTURE_RECOVERY,
    "duplicates-within",
    "converge-within",
    "recover-within",
    LOG_PATTERN,
    IGNORE_PANIC,
];

/// Whether a system has to recover from a crash during its first start.
pub const FIRST_START: &str = "first-start";

/// Whether power failures spare what the nodes wrote before the workload began.
pub const SPARE_SETUP: &str = "spare-setup";

/// Whether a node exits on purpose when it finds the clocks too far apart.
const STOPS_ON_SKEW: &str = "stops-on-skew";

/// A key without effect, which only what was stored up to 0.4.0 may have.
pub const REMOVED_CHECK: &str = "child-exits";

/// Whether an explored test has to pass again with the fixtures of its first run.
pub const FIXTURE_RECOVERY: &str = "fixture-recovery";

/// A claim that few systems make, so `all` does not enable it.
const MAJORITY: &str = checkers::majority::CHECKER;

/// The keys whose values add up.
const LOG_PATTERN: &str = "log-pattern";
const IGNORE_PANIC: &str = "ignore-panic";

/// Long enough for gossip that runs every few seconds, and for a replica to catch up.
const CONVERGE_WITHIN: Duration = Duration::from_secs(30);

/// The most memory that one compiled pattern may take.
const PATTERN_BYTES_MAX: usize = 1 << 20;

/// A setting that cannot be followed.
#[derive(Debug, thiserror::Error)]
pub enum ChecksError {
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
pub enum CheckSetting {
    /// The name of a check, or `all`.
    Enable(String),
    Disable(String),
    ConvergeWithin(Duration),
    DuplicatesWithin(Duration),
    RecoverWithin(Duration),
    LogPattern(String),
    IgnorePanic(String),
}

impl CheckSetting {
    /// The value that it gives to this key, if it names it.
    pub fn switch(&self, name: &str) -> Option<bool> {
        match self {
            Self::Enable(key) if key == name => Some(true),
            Self::Disable(key) if key == name => Some(false),
            _ => None,
        }
    }
}

impl FromStr for CheckSetting {
    type Err = ChecksError;

    fn from_str(text: &str) -> Result<Self, ChecksError> {
        let setting = match text.split_once('=').ok_or(ChecksError::Syntax)? {
            ("converge-within", value) => duration(value).map(Self::ConvergeWithin),
            ("duplicates-within", value) => duration(value).map(Self::DuplicatesWithin),
            ("recover-within", value) => duration(value).map(Self::RecoverWithin),
            (LOG_PATTERN, value) => compile(value).map(|_| Self::LogPattern(value.to_owned())),
            (IGNORE_PANIC, value) => compile(value).map(|_| Self::IgnorePanic(value.to_owned())),
            (key, _) if !OTHER_KEYS.contains(&key) && switches().all(|it| it != key) => {
                let known = switches().chain(OTHER_KEYS);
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
            Self::IgnorePanic(pattern) => write!(f, "{IGNORE_PANIC}={pattern}"),
            Self::LogPattern(pattern) => write!(f, "{LOG_PATTERN}={pattern}"),
        }
    }
}

/// What a run is checked for besides its consistency model.
#[derive(Clone, Debug)]
pub struct Checks {
    /// The checks whose findings are shown and do not change the verdict.
    relaxed: Vec<&'static str>,
    /// Nothing leaves it to the system.
    pub claims_majority: Option<bool>,
    pub claims_atomic_scans: bool,
    pub stops_on_skew: bool,
    pub converge_within: Duration,
    pub duplicates_within: Option<Duration>,
    pub recover_within: Option<Duration>,
    pub log_patterns: Vec<Regex>,
    pub ignored_panics: Vec<Regex>,
}

impl Default for Checks {
    fn default() -> Self {
        let (relaxed, log_patterns) = (Vec::new(), Vec::new());
        Self {
            relaxed,
            claims_majority: None,
            claims_atomic_scans: false,
            stops_on_skew: false,
            converge_within: CONVERGE_WITHIN,
            duplicates_within: None,
            recover_within: None,
            log_patterns,
            ignored_panics: Vec::new(),
        }
    }
}

impl Checks {
    /// A setting that names a check wins over one that only implies it. Of two equally specific
    /// settings, the later one counts.
    pub fn new(settings: &[CheckSetting], promises_durability: bool) -> Result<Self, ChecksError> {
        let mut checks = Self::default();
        checks.relaxed.extend((!promises_durability).then_some("durability"));
        let mut settings = Vec::from_iter(settings);
        settings.sort_by_key(|setting| match setting {
            CheckSetting::Enable(key) | CheckSetting::Disable(key) if key == "all" => 0,
            CheckSetting::Enable(key) | CheckSetting::Disable(key) if key == "progress" => 1,
            _ => 2,
        });
        settings.into_iter().try_for_each(|setting| checks.apply(setting))?;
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
    pub fn none() -> Self {
        Self { relaxed: switches().collect(), converge_within: Duration::ZERO, ..Self::default() }
    }

    /// Whether `ignore-panic` accepts the report with these lines.
    pub fn ignores_report(&self, lines: &[String]) -> bool {
        lines.iter().any(|line| self.ignored_panics.iter().any(|it| it.is_match(line.as_bytes())))
    }

    pub fn enforces(&self, check: &str) -> bool {
        !self.relaxed.contains(&check)
    }

    /// Those that can be turned off, and are not.
    pub fn enforced(&self) -> Vec<String> {
        switches().filter(|name| self.enforces(name)).map(str::to_owned).collect()
    }

    fn apply(&mut self, setting: &CheckSetting) -> Result<(), ChecksError> {
        match setting {
            CheckSetting::ConvergeWithin(time) => self.converge_within = *time,
            CheckSetting::DuplicatesWithin(time) => self.duplicates_within = Some(*time),
            CheckSetting::RecoverWithin(time) => self.recover_within = Some(*time),
            CheckSetting::LogPattern(pattern) => {
                self.log_patterns.push(compile(pattern).map_err(ChecksError::Value)?);
            }
            CheckSetting::IgnorePanic(pattern) => {
                self.ignored_panics.push(compile(pattern).map_err(ChecksError::Value)?);
            }
            CheckSetting::Enable(key) | CheckSetting::Disable(key) => {
                let (key, is_on) = (key.as_str(), matches!(setting, CheckSetting::Enable(_)));
                if key == MAJORITY || !is_on && ["all", "progress"].contains(&key) {
                    self.claims_majority = Some(is_on);
                }
                if key == ATOMIC_SCANS {
                    self.claims_atomic_scans = is_on;
                }
                if key == STOPS_ON_SKEW {
                    self.stops_on_skew = is_on;
                }
                // A system that need not make progress need not recover either.
                let is_meant = |name: &&str| {
                    key == "all" || key == *name || (key, *name) == ("progress", "recovery")
                };
                for name in switches().chain([FIRST_START, FIXTURE_RECOVERY]).filter(is_meant) {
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
    use super::{CheckSetting, Checks, MAJORITY, switches};

    #[test]
    fn an_explicit_switch_holds_under_every_order_and_combination_of_the_others() {
        let keys = || switches().chain([MAJORITY, "all"]);
        let settings = Vec::from_iter(keys().flat_map(|key| [(key, true), (key, false)]));
        let parse = |(key, is_on): (&str, bool)| format!("{key}={is_on}").parse::<CheckSetting>();
        for &(key, is_on) in settings.iter().filter(|it| it.0 != "all") {
            let others = || settings.iter().copied().filter(move |it| it.0 != key);
            for (first, second) in others().flat_map(|one| others().map(move |it| (one, it))) {
                for position in 0..3 {
                    let mut all = vec![first, second];
                    all.insert(position, (key, is_on));
                    let parsed = Vec::from_iter(all.iter().map(|it| parse(*it).unwrap()));
                    let checks = Checks::new(&parsed, true).unwrap();
                    let result = match key {
                        MAJORITY => checks.claims_majority,
                        _ => Some(checks.enforces(key)),
                    };
                    assert_eq!(result, Some(is_on), "{key} in {all:?}");
                }
            }
        }
    }
}
