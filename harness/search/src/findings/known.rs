//! A finding as users commit it, and which failures it suppresses once they have accepted it.

mod released_rule;

use super::finding::Finding;
use super::rate::{PASSES_MIN, Rate};
use crate::analysis::causes::Causes;
use crate::analysis::observation::Observation;
use crate::analysis::symptom::{Cause, Symptom};
use checkers::signature::{Anomaly, Signature};
use harness_case::CaseDraft;
use harness_config::exit::Failure;
use harness_config::system_file::SystemUnderTest;
use harness_config::{CaseSpec, PartialSpec};
use harness_run::executor::outcome::CaseOutcome;
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize};
use targets_core::events::Event;
use workloads::call_list;

/// The hunt decides what is tested and where, and an entry only how.
const HUNT_SETTINGS: [&str; 17] = [
    "target",
    "antithesis",
    "on",
    "compose",
    "services",
    "fabric",
    "link_delay",
    "sync_delay",
    "bug",
    "faults",
    "store",
    "progress",
    "json",
    "events",
    "stop_on",
    "restart_crashed",
    "opening",
];

/// These choose the build or its configuration, as a fix may, or affect only the output.
const SETTINGS_THAT_KEEP_A_RATE: [&str; 11] = [
    "target",
    "bug",
    "vary",
    "seed",
    "store",
    "progress",
    "json",
    "keep_data",
    "deny_warnings",
    "accept_warnings",
    "check_budget",
];

pub(crate) const UNIDENTIFIED: &str = "its crash left no stack and no unusual log line, so it cannot \
    be told from other crashes; to accept all of those, add `accept-unidentified = true` to its file";

/// A `[[finding]]` of a file.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct KnownFinding {
    pub name: String,
    pub title: Option<String>,
    /// The name of the system, and how the command line named it.
    pub(crate) system: Option<String>,
    pub target: Option<String>,
    pub(crate) check: String,
    /// What earlier releases had in place of a signature.
    pub(crate) message: Option<String>,
    pub(crate) signature: Option<Signature>,
    /// Whether it was not minimized to the end. Its causes are then all that its run had.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) unfinished: bool,
    #[serde(alias = "suspected-causes")]
    pub(crate) caused_by: Option<Causes>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) needs_events: Vec<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) needs_operation: Option<String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) any_fault: bool,
    #[serde(default, deserialize_with = "read_date")]
    pub(crate) until: Option<String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    accept_unidentified: bool,
    /// Whether passing runs have logged all lines of its signature too.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) unidentified: bool,
    /// The faults of its scenario, which hunts avoid. Earlier releases also matched by them.
    #[serde(default, alias = "faults")]
    pub(crate) causes: Vec<ListedCause>,
    /// In their entries, stronger forms of those faults under which it is accepted too.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) also_under: Vec<ListedCause>,
    /// The milder findings of the same build, which a fix of this one need not remove.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) found_with: Vec<Signature>,
    #[serde(default)]
    pub(crate) flags: Flags,
    #[serde(default)]
    pub(crate) scenario: Vec<String>,
    /// The lines of `--set calls`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) calls: Vec<String>,
    #[serde(default)]
    pub rate: Rate,
    /// See [`Self::fingerprint`].
    measured_with: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(untagged, expecting = "expected a list of strings")]
pub(crate) enum Flags {
    Words(Vec<String>),
    /// Earlier releases wrote a line for a shell.
    Line(String),
}

impl Default for Flags {
    fn default() -> Self {
        Self::Line(String::new())
    }
}

/// A date of TOML or a string, as `YYYY-MM-DD`, which sorts like the date.
fn read_date<'de, D: Deserializer<'de>>(input: D) -> Result<Option<String>, D::Error> {
    let Some(value) = Option::<toml::Value>::deserialize(input)? else { return Ok(None) };
    let text = value.as_datetime().map(ToString::to_string).or(value.as_str().map(String::from));
    let date = text.and_then(|it| it.parse::<jiff::civil::Date>().ok());
    date.map(|it| Some(it.to_string()))
        .ok_or_else(|| Error::custom("expected a date such as 2027-03-31"))
}

/// The flags of `new` that differ from `old`, if they can change how often a scenario fails.
pub fn changed_settings(old: &CaseSpec, new: &CaseSpec) -> Vec<String> {
    let [old, new] = [old, new].map(|spec| {
        let is_relevant = |name: &str| !SETTINGS_THAT_KEEP_A_RATE.contains(&name);
        PartialSpec::select(spec.clone(), is_relevant).complete().flags()
    });
    // The values of a system's file are added to those of a finding, which has them already.
    let is_kept = |(name, values): &(&str, Vec<String>)| {
        old.iter().any(|it| it.0 == *name && last_occurrences(&it.1) == last_occurrences(values))
    };
    let changed = new.into_iter().filter(|flag| !is_kept(flag));
    changed.map(|(name, values)| format!("--{name} {}", values.join(" "))).collect()
}

fn last_occurrences(values: &[String]) -> Vec<&String> {
    let mut seen = std::collections::BTreeSet::new();
    values.iter().rev().filter(|it| seen.insert(*it)).collect()
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(crate) struct ListedCause {
    pub(crate) fault: String,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    most_nodes: bool,
    event: Option<Event>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    while_starting: bool,
}

impl ListedCause {
    fn of(cause: &Cause) -> Self {
        let (event, while_starting) = cause.event.clone().unzip();
        Self {
            fault: cause.class.clone(),
            most_nodes: cause.hits_most,
            event,
            while_starting: while_starting == Some(true),
        }
    }

    fn to_cause(&self) -> Cause {
        Cause {
            event: self.event.clone().map(|event| (event, self.while_starting)),
            ..Cause::new(&self.fault, self.most_nodes)
        }
    }
}

/// An entry, and what the runs of its scenario have shown in this hunt.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Listed {
    pub(crate) entry: KnownFinding,
    /// The entry as the user has accepted it, if a hunt has since continued its minimization.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) accepted: Option<Box<KnownFinding>>,
    pub(crate) runs: usize,
    /// The runs that were conclusive, and did not have its symptom.
    pub(crate) passes: usize,
    /// Whether those runs cannot show a fix: they had other settings, or one did not start.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_rate_void: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum KnownStatus {
    Occurs,
    NoLongerOccurs,
    NotSeen,
}

impl Listed {
    pub(crate) fn new(entry: KnownFinding) -> Self {
        Self { entry, accepted: None, runs: 0, passes: 0, is_rate_void: false }
    }

    /// The entry that the user's file has.
    pub(crate) fn as_accepted(&self) -> &KnownFinding {
        self.accepted.as_deref().unwrap_or(&self.entry)
    }

    /// The same without the counts of this hunt.
    pub(crate) fn for_next_hunt(&self) -> Self {
        Self { accepted: self.accepted.clone(), ..Self::new(self.entry.clone()) }
    }

    /// Takes the scenario and the causes that minimization has reached for an unfinished entry.
    pub(crate) fn continue_with(&mut self, finding: &Finding, system: &str) {
        let old = self.accepted.get_or_insert_with(|| self.entry.clone().into()).as_ref().clone();
        self.entry = KnownFinding {
            name: old.name,
            target: old.target,
            check: old.check,
            message: old.message,
            signature: old.signature,
            until: old.until,
            accept_unidentified: old.accept_unidentified,
            unidentified: old.unidentified,
            found_with: old.found_with,
            ..KnownFinding::of(finding, system)
        };
    }

    pub(crate) fn passes_needed(&self) -> Option<usize> {
        self.entry.rate.passes_needed().filter(|_| !self.is_rate_void)
    }

    pub(crate) fn has_passed_enough(&self) -> bool {
        self.passes_needed().is_some_and(|needed| self.passes >= needed)
    }

    /// It gives up once runs that do not pass are the majority, beyond the first few.
    pub(crate) fn needs_another_run(&self) -> bool {
        self.passes < self.passes_needed().unwrap_or(PASSES_MIN)
            && self.runs < 2 * self.passes + PASSES_MIN / 2
    }
}

impl KnownFinding {
    /// The entry that accepts this finding of a system.
    pub(crate) fn of(finding: &Finding, system: &str) -> Self {
        let Symptom { check, crash, signature } = finding.symptom.clone();
        let words = if finding.scenario.is_empty() { &finding.words } else { &finding.command };
        let causes = Vec::from_iter(finding.causes.iter().map(ListedCause::of));
        let mut lines = [finding.symptom.signature().lines, finding.needed_events.clone()].concat();
        lines.extend(finding.needed_operation.clone());
        let (flags, calls) = split_off_calls(words.get(3..).unwrap_or_default());
        let trigger = match (finding.test(), &finding.caused_by) {
            ([], Some(caused_by)) => short_hash(&(caused_by, lines)),
            ([], None) => short_hash(&causes),
            _ => short_hash(&finding.scenario),
        };
        let mut entry = Self {
            name: format!("{}-{trigger}", finding.identifier(system)),
            title: Some(finding.title()),
            system: Some(system.to_owned()),
            target: words.get(2).cloned(),
            check,
            message: crash.filter(|_| signature.is_none()),
            signature,
            unfinished: finding.is_unfinished(),
            caused_by: finding.caused_by.clone(),
            needs_events: finding.needed_events.clone(),
            needs_operation: finding.needed_operation.clone(),
            any_fault: false,
            until: None,
            accept_unidentified: false,
            unidentified: false,
            causes,
            also_under: Vec::new(),
            found_with: Vec::new(),
            flags: Flags::Words(flags),
            calls,
            scenario: finding.scenario.clone(),
            rate: finding.rate,
            measured_with: None,
        };
        entry.measured_with = Some(entry.fingerprint(&[]));
        if entry.is_released() {
            let accepted = entry.strongest_faults();
            let stronger =
                finding.faults_of_cases.iter().filter(|it| it.exceeds(&accepted).is_some());
            entry.also_under.extend(stronger.map(ListedCause::of));
        }
        entry
    }

    /// Whether it is a further case of the other entry's finding, without a rate of its own.
    pub fn is_unmeasured_case_of(&self, other: &Self) -> bool {
        self.rate.failed == 0 && other.rate.failed > 0 && other.symptom().covers(&self.symptom())
    }

    pub(crate) fn symptom(&self) -> Symptom {
        let of_crash = self.signature.as_ref().and_then(|it| it.exit.clone());
        Symptom {
            check: self.check.clone(),
            crash: self.message.clone().or(of_crash),
            signature: self.signature.clone(),
        }
    }

    pub(crate) fn causes(&self) -> Vec<Cause> {
        self.causes.iter().map(ListedCause::to_cause).collect()
    }

    /// Whether it has the form of earlier releases, which keeps its meaning.
    pub(crate) fn is_released(&self) -> bool {
        self.caused_by.is_none() && !self.any_fault
    }

    /// Whether a hunt has to find out which of its causes it needs.
    pub(crate) fn awaits_minimization(&self) -> bool {
        self.unfinished && !self.any_fault && !self.is_released()
    }

    /// It holds through the day of `until`, in UTC.
    pub(crate) fn has_expired(&self) -> bool {
        self.until
            .as_ref()
            .is_some_and(|it| *it < jiff::Timestamp::now().strftime("%F").to_string())
    }

    pub(crate) fn has_symptom(&self, symptom: &Symptom) -> bool {
        let own = self.symptom();
        own.covers(symptom) || self.caused_by.is_none() && own.covers(&symptom.in_released_form())
    }

    /// Why it suppresses nothing, if that is so.
    pub(crate) fn why_inactive(&self) -> Option<String> {
        let is_unidentified =
            self.unidentified || !self.is_released() && self.symptom().is_unidentified_crash();
        match &self.until {
            Some(date) if self.has_expired() => Some(format!("it has expired, after {date}")),
            _ if is_unidentified && !self.accept_unidentified => Some(UNIDENTIFIED.to_owned()),
            _ => None,
        }
    }

    /// Whether a failure is this finding, even if the entry is inactive.
    pub(crate) fn matches(&self, failure: &Finding) -> bool {
        match (self.any_fault, self.is_released()) {
            (true, _) => self.has_symptom(&failure.symptom),
            (_, true) => self.excuses_by_faults(failure),
            _ => self.to_finding().accounts_for(failure),
        }
    }

    pub(crate) fn excuses(&self, failure: &Finding) -> bool {
        self.matches(failure) && self.why_inactive().is_none()
    }

    /// The part of its finding that identifies it.
    pub(crate) fn to_finding(&self) -> Finding {
        Finding {
            symptom: self.symptom(),
            caused_by: self.caused_by.clone(),
            needed_events: self.needs_events.clone(),
            needed_operation: self.needs_operation.clone(),
            causes: self.causes(),
            scenario: self.scenario.clone(),
            ..Finding::default()
        }
    }

    /// Identifies its flags and scenario, with the settings that a command has changed.
    pub fn fingerprint(&self, changes: &[String]) -> String {
        short_hash(&(&self.flags, [&self.scenario[..], &self.calls].concat(), changes))
    }

    /// The settings from which changes count. A later addition to the system's file is a change
    /// too, except for entries whose flags may be incomplete.
    pub fn baseline(&self, system: SystemUnderTest) -> Option<CaseSpec> {
        let own = self.all_settings().ok()??;
        let has_all_flags = matches!(self.flags, Flags::Words(_)) && self.test().is_empty();
        let merged = CaseDraft::merge(system, own.clone()).ok().filter(|_| !has_all_flags);
        Some(merged.map_or_else(|| own.complete(), |it| it.spec))
    }

    /// Whether its rate was measured with these changes of its settings, and no others.
    pub fn has_rate_for(&self, changes: &[String]) -> bool {
        self.measured_with
            .as_ref()
            .map_or(changes.is_empty(), |it| *it == self.fingerprint(changes))
    }

    /// Whether a run has this bug, even if an edit has moved its line or another node has shown it.
    pub(crate) fn occurs_in(&self, observed: &Observation) -> Option<Symptom> {
        let blur = |mut symptom: Symptom| {
            if let Some(signature) = &mut symptom.signature {
                signature.role = None;
                signature.frames.iter_mut().for_each(|it| it.retain(|c| !c.is_ascii_digit()));
            }
            symptom
        };
        let own = blur(self.symptom());
        let of_panic = || {
            Some(Finding::of_outcome(&observed.tried.outcome, "")?.symptom)
                .filter(|it| it.signature.is_some())
        };
        observed.symptoms().into_iter().chain(of_panic()).find(|it| {
            own.is_like(&blur(it.clone()))
                || self.caused_by.is_none() && own.is_like(&blur(it.in_released_form()))
        })
    }

    /// Whether a run of its scenario could have shown it, and has not.
    pub(crate) fn has_passed_in(&self, observed: &Observation) -> bool {
        self.why_inconclusive(observed).is_none() && self.occurs_in(observed).is_none()
    }

    /// A run says nothing unless the faults took effect, and the check had evidence.
    pub(crate) fn why_inconclusive(&self, observed: &Observation) -> Option<String> {
        let has_all_faults = match observed.case.spec.crash_states {
            Some(_) => !observed.tried.faults.is_empty() && observed.crash_states.doubt.is_none(),
            // A case that was not minimized has random faults, which get in each other's way.
            None if self.scenario.is_empty()
                || self.rate.failed == 0 && !observed.case.is_exec() =>
            {
                true
            }
            None => {
                (observed.steps.len() >= self.causes.len() || !self.calls.is_empty())
                    && observed.missed_faults.is_none()
            }
        };
        // A wrong read ends the faults, but the audit still finds damage.
        let is_audited = self.symptom().anomaly().is_damage()
            && observed.violations.iter().all(|it| it.symptom.anomaly() > Anomaly::Crash);
        match &observed.tried.outcome {
            CaseOutcome::Vacuous(why) | CaseOutcome::Unknown(why) => Some(why.clone()),
            CaseOutcome::Panicked(it) => Some(format!("panicked at {}: {}", it.place, it.message)),
            CaseOutcome::Violation(it) if !observed.has_otherwise_passed() && !is_audited => {
                Some(format!("another finding ended the run: {}", it.sentence))
            }
            _ if has_all_faults => observed.why_unchecked(&self.symptom()),
            _ => {
                observed.missed_faults.clone().or(Some("not all of its faults took effect".into()))
            }
        }
    }

    /// The settings of a run that shows it, if it has any.
    pub fn all_settings(&self) -> Result<Option<PartialSpec>, Failure> {
        let unquoted = || Failure::Usage("`flags` has an unclosed quote".to_owned());
        let mut flags = PartialSpec::parse_stored(&match &self.flags {
            Flags::Words(words) => words.clone(),
            Flags::Line(line) => shlex::split(line).ok_or_else(unquoted)?,
        })?;
        if let Flags::Words(_) = self.flags {
            // No flag says that a case had a steady load, which the system's file would override.
            flags.idle_rate.get_or_insert(None);
        }
        if !self.calls.is_empty() {
            let option = format!("{}={}", call_list::OPTION, self.calls.join("\n"));
            flags.options.get_or_insert_default().push(option);
        }
        if !self.scenario.is_empty() {
            flags.scenario = Some(Some(self.scenario.join("\n") + "\n"));
            flags.faults.get_or_insert_with(|| vec!["none".to_owned()]);
        }
        Ok(flags.faults.is_some().then_some(flags))
    }

    /// The test command, if it is a finding of an exploration. It excuses nothing in other tests.
    pub fn test(&self) -> Vec<String> {
        self.all_settings().ok().flatten().and_then(|it| it.command).unwrap_or_default()
    }

    /// The same without what a hunt decides, if it has a scenario.
    pub fn settings(&self) -> Result<Option<PartialSpec>, Failure> {
        Ok(self.all_settings()?.filter(|_| !self.scenario.is_empty()).map(|given| {
            let names = given.names();
            PartialSpec::select(given.complete(), |it| {
                names.contains(&it) && !HUNT_SETTINGS.contains(&it)
            })
        }))
    }
}

impl Symptom {
    /// `lost-3fa2c1`, which is the same in every hunt of the system.
    pub(crate) fn identifier(&self, system: &str) -> String {
        let signature = Signature { lines: Vec::new(), was_undone: false, ..self.signature() };
        let anomaly = serde_json::json!(signature.anomaly);
        format!("{}-{}", anomaly.as_str().unwrap_or_default(), short_hash(&(system, signature)))
    }
}

/// The flags without `--set calls`, and the lines of that.
fn split_off_calls(words: &[String]) -> (Vec<String>, Vec<String>) {
    let (mut flags, prefix) = (words.to_vec(), format!("{}=", call_list::OPTION));
    let is_list = |pair: &[String]| pair[0] == "--set" && pair[1].starts_with(&prefix);
    let list =
        flags.windows(2).position(is_list).and_then(|at| flags.drain(at..at + 2).next_back());
    let lines = list.iter().flat_map(|it| it[prefix.len()..].lines()).map(String::from).collect();
    (flags, lines)
}

fn short_hash(value: &impl Serialize) -> String {
    format!("{:06x}", crc32fast::hash(&serde_json::to_vec(value).unwrap_or_default()) >> 8)
}
