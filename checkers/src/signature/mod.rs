//! Signatures: what kind of evidence a violation has, without its keys, values, times and nodes.
//! They decide whether two failures are one finding, and what a known finding excuses.
//!
//! A signature is derived from a judgement and its history, so stored runs of any release have one.

mod checks;
#[cfg(test)]
mod tests;
mod values;

pub use checkers_core::check_table::Anomaly;
pub use checks::{Violation, violations};

use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Signature {
    pub anomaly: Anomaly,
    /// The class of a cycle, the name of an invariant, or the message of a crash.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// Of the node that answered a stale read, or that crashed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<String>,
    /// How a process ended. Nothing if it lived on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exit: Option<String>,
    /// The top of the stack of a crash.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub frames: Vec<String>,
    /// Without frames, the unusual lines that the process logged before its exit.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub lines: Vec<String>,
    /// Whether the node could not be started again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stays_down: bool,
    /// Whether the write that a stale read missed was overwritten before anything showed it again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub may_be_lost: bool,
    /// Whether that write had been read but never acknowledged, and a crash followed. It changes
    /// only the title, because a bug that loses acknowledged writes has this symptom too.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub was_undone: bool,
}

impl Signature {
    pub fn new(anomaly: Anomaly, name: Option<&str>) -> Self {
        Self { anomaly, name: name.map(String::from), ..Self::default() }
    }

    /// Whether a bug with this signature accounts for the other one, which is then no worse.
    pub fn covers(&self, other: &Self) -> bool {
        self.is_of_same_kind(other)
            && self.lines.iter().all(|line| other.lines.contains(line))
            && self.stays_down >= other.stays_down
            && self.may_be_lost >= other.may_be_lost
    }

    /// Whether two crashes share most of their lines. Other threads log too, so that is enough
    /// between runs of one scenario.
    pub fn has_similar_lines(&self, other: &Self) -> bool {
        let shared = self.lines.iter().filter(|line| other.lines.contains(line)).count();
        self.is_of_same_kind(other) && 2 * shared > self.lines.len().min(other.lines.len())
    }

    fn is_of_same_kind(&self, other: &Self) -> bool {
        let exit = |it: &Self| it.exit.as_deref().map(checkers_core::history::format_1::parse_exit);
        (self.anomaly, &self.role, &self.frames) == (other.anomaly, &other.role, &other.frames)
            && exit(self) == exit(other)
            && self.name == other.name
    }

    /// Sorts the worst first.
    pub fn severity(&self) -> impl Ord + use<> {
        (self.anomaly, !self.stays_down)
    }

    /// What broke, as the start of a title. The caller bounds and masks it.
    pub fn describe(&self) -> String {
        let name = self.name.as_ref().or(self.exit.as_ref());
        let name = name.map_or_default(|it| format!(" ({it})"));
        let what = match self.anomaly {
            Anomaly::NeverWritten => "Read of a value that was never written",
            Anomaly::Lost => "Acknowledged write lost",
            Anomaly::Unreadable => "Unreadable value",
            Anomaly::Duplicated => "Write applied twice",
            Anomaly::FailedWriteApplied => "Rejected write applied",
            Anomaly::Changed => "Answer changes",
            Anomaly::Diverged => "Replicas diverge",
            Anomaly::Crash if self.stays_down => "Node cannot start again",
            Anomaly::Crash if self.exit.is_none() => "Node logs a failure",
            Anomaly::Crash => "Node crashes",
            Anomaly::Invariant => "Invariant violated",
            Anomaly::Isolation => "Isolation anomaly",
            Anomaly::Stale if self.was_undone => {
                return "Read of a write that a crash undid".to_owned();
            }
            Anomaly::Stale if self.may_be_lost => "Lost write or stale read",
            Anomaly::Stale => "Stale read",
            Anomaly::Inconsistent => "Consistency violated",
            Anomaly::Assertion => "Assertion fails",
            Anomaly::TwoLeaders => "Two leaders in one term",
            Anomaly::Outage => "System stops serving",
        };
        match (&self.role, self.anomaly) {
            (Some(role), Anomaly::Stale) => format!("{what} from a {role}"),
            (Some(role), _) => format!("{what} in role {role}{name}"),
            (None, _) => format!("{what}{name}"),
        }
    }
}
