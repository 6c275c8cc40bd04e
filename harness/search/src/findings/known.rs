//! A finding as users commit it, and which failures it excuses once they have accepted it. Pure.

use super::finding::Finding;
use super::rate::{PASSES_MIN, Rate};
use crate::analysis::observation::Observation;
use crate::analysis::symptom::{Cause, NO_FAULT, Symptom, can_trigger};
use checkers::signature::Signature;
use harness_config::PartialSpec;
use harness_config::exit::Failure;
use harness_config::terminal::shell;
use harness_run::executor::outcome::CaseOutcome;
use serde::{Deserialize, Serialize};
use targets_core::events::Event;

/// The hunt decides what is tested and where, and an entry only how.
const HUNT_SETTINGS: [&str; 16] = [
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
];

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
    pub(crate) causes: Vec<ListedCause>,
    /// Stronger forms of its causes under which it is accepted too.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) also_under: Vec<ListedCause>,
    #[serde(default)]
    pub(crate) flags: String,
    #[serde(default)]
    pub(crate) scenario: Vec<String>,
    #[serde(default)]
    pub rate: Rate,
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
    pub(crate) runs: usize,
    /// The runs that were conclusive, and did not have its symptom.
    pub(crate) passes: usize,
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
        Self { entry, runs: 0, passes: 0 }
    }

    pub(crate) fn has_passed_enough(&self) -> bool {
        self.entry.rate.passes_needed().is_some_and(|needed| self.passes >= needed)
    }

    /// It gives up once runs that do not pass are the majority, beyond the first few.
    pub(crate) fn needs_another_run(&self) -> bool {
        self.passes < self.entry.rate.passes_needed().unwrap_or(PASSES_MIN)
            && self.runs < 2 * self.passes + PASSES_MIN / 2
    }
}

impl KnownFinding {
    /// The entry that accepts this finding of a system.
    pub(crate) fn of(finding: &Finding, system: &str) -> Self {
        let Symptom { check, crash, signature } = finding.symptom.clone();
        let words = if finding.scenario.is_empty() { &finding.words } else { &finding.command };
        let causes = Vec::from_iter(finding.causes.iter().map(ListedCause::of));
        let trigger = match finding.test() {
            [] => short_hash(&causes),
            _ => short_hash(&finding.scenario),
        };
        let mut entry = Self {
            name: format!("{}-{trigger}", finding.identifier(system)),
            title: Some(finding.title()),
            system: Some(system.to_owned()),
            target: words.get(2).cloned(),
            check,
            message: crash.filter(|_| signature.is_none()),
            signature: signature.map(|it| Signature { may_be_lost: false, ..it }),
            causes,
            also_under: Vec::new(),
            flags: shell::command(words.get(3..).unwrap_or_default()),
            scenario: finding.scenario.clone(),
            rate: finding.rate,
        };
        let accepted = entry.strongest_faults();
        let stronger = finding.faults_of_cases.iter().filter(|it| it.exceeds(&accepted).is_some());
        entry.also_under.extend(stronger.map(ListedCause::of));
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

    /// The faults whose stronger forms it does not excuse.
    pub(crate) fn strongest_faults(&self) -> Vec<Cause> {
        let listed = self.causes.iter().chain(&self.also_under).map(ListedCause::to_cause);
        listed.chain(self.causes.is_empty().then(|| Cause::new(NO_FAULT, false))).collect()
    }

    /// Whether a finding has its signature, and faults that can have triggered it.
    pub(crate) fn may_explain(&self, finding: &Finding) -> bool {
        self.symptom().covers(&finding.symptom)
            && (finding.test().is_empty() || self.scenario == finding.scenario)
            && can_trigger(&self.causes(), &finding.symptom, &finding.causes)
    }

    /// Whether, in addition, no stronger or other fault of the finding can be its cause.
    pub(crate) fn excuses(&self, finding: &Finding) -> bool {
        let accepted = self.strongest_faults();
        let is_harmless = |fault: &Cause| match finding.is_identified() {
            true => fault.exceeds(&accepted).is_none(),
            false => accepted.iter().any(|it| fault.is_within(it)),
        };
        self.may_explain(finding) && finding.causes.iter().all(is_harmless)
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
        observed.symptoms().into_iter().chain(of_panic()).find(|it| own.is_like(&blur(it.clone())))
    }

    /// Whether a run of its scenario had all of its faults, and was checked to its end without it.
    pub(crate) fn has_passed_in(&self, observed: &Observation) -> bool {
        (observed.tried.outcome == CaseOutcome::Valid || observed.has_otherwise_passed())
            && match observed.case.spec.crash_states {
                Some(_) => {
                    !observed.tried.faults.is_empty() && observed.crash_states.doubt.is_none()
                }
                // A case that was not minimized has random faults, which get in each other's way.
                None if self.scenario.is_empty() || self.rate.failed == 0 => true,
                None => {
                    observed.steps.len() >= self.causes.len() && observed.missed_faults.is_none()
                }
            }
            && self.occurs_in(observed).is_none()
    }

    /// The settings of a run that shows it, if it has any.
    pub fn all_settings(&self) -> Result<Option<PartialSpec>, Failure> {
        let unquoted = || Failure::Usage("`flags` has an unclosed quote".to_owned());
        let mut flags =
            PartialSpec::parse_with_command(&shlex::split(&self.flags).ok_or_else(unquoted)?)?;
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
        let signature = Signature { may_be_lost: false, ..self.signature() };
        let anomaly = serde_json::json!(signature.anomaly);
        format!("{}-{}", anomaly.as_str().unwrap_or_default(), short_hash(&(system, signature)))
    }
}

fn short_hash(value: &impl Serialize) -> String {
    format!("{:06x}", crc32fast::hash(&serde_json::to_vec(value).unwrap_or_default()) >> 8)
}
