//! The system is its own model: when it is quiet, a read has the same answer on every replica, and
//! before and after anything that should change nothing.
//!
//! ```text
//!   answers     which parts of two answers are compared, and where they differ
//!   agreement   one view: which reads to repeat, until the answers agree or time is up
//! ```
//!
//! A view needs further reads that depend on its answers, so it is decided while the run goes on.
//! The run records a [`Summary`], and the check only words it.

pub mod agreement;
pub mod answers;
#[cfg(test)]
mod tests;

use crate::evidence_ops::evidence_at;
use crate::history::History;
use crate::reason::Reason;
use crate::service::Record;
use crate::verdict::{Evidence, Judgement, OrderEvidence, Verdict};
use crate::words::{quoted, seconds};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

pub const CHECKER: &str = "views";

/// The most that a sentence quotes of a call or of an answer, in characters.
const QUOTED_CHARS_MAX: usize = 160;

/// What the views of a run have shown.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Summary {
    pub views: u32,
    /// How often the replicas were compared, and how often across each transition, by its name.
    pub replica_comparisons: u32,
    pub transitions: BTreeMap<String, u32>,
    /// The longest time that a view took until its answers agreed.
    pub longest_wait_ms: u64,
    /// What varied by itself.
    pub left_out: BTreeSet<String>,
    /// The operations that had an answer before the writes, but in no view after them.
    pub stopped_answering: BTreeSet<String>,
    /// The nodes that answered no read, although others did.
    pub standbys: Vec<String>,
    /// The faults between the views, each with the length of the history before it.
    pub steps: Vec<(usize, String)>,
    /// The changes that a repetition did not confirm.
    pub dismissed: BTreeSet<String>,
    pub problem: Option<Problem>,
}

impl Record for Summary {
    const NAME: &str = CHECKER;
}

/// Why the views of a run have ended early, or show nothing.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Problem {
    Difference(Box<Difference>),
    /// The system did not serve. It is a violation if the user has set a deadline.
    Outage {
        why: String,
        is_binding: bool,
        last_attempt: Option<usize>,
    },
    Doubt(Reason, String),
}

/// Two answers to one read that should have been equal.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Difference {
    /// The read, as its user would write it.
    pub call: String,
    /// Two replicas, or one node before and after the transition.
    pub sides: [Side; 2],
    /// A JSON pointer to the first part that differs.
    pub path: String,
    /// The last name on that path that is the system's own, and not data of the workload.
    pub field: Option<String>,
    pub transition: Option<Transition>,
    pub waited_ms: u64,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Side {
    pub node: String,
    /// The invocation of the read.
    pub index: usize,
    /// Without the parts that are not compared, or else its error.
    pub answer: Result<Value, String>,
}

/// Something between two views that should change no answer.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Transition {
    /// A neutral operation, with the length of the history before it.
    Operation(String, usize),
    /// The step of a fault, with the same.
    Step(String, usize),
}

impl Transition {
    pub fn name(&self) -> &str {
        let (Self::Operation(name, _) | Self::Step(name, _)) = self;
        name
    }

    pub fn index(&self) -> usize {
        let (Self::Operation(_, index) | Self::Step(_, index)) = self;
        *index
    }
}

impl Summary {
    pub fn of(history: &History) -> Option<Self> {
        Self::all_in(history).last().map(|(_, it)| it)
    }

    pub fn into_difference(self) -> Option<Difference> {
        match self.problem? {
            Problem::Difference(difference) => Some(*difference),
            _ => None,
        }
    }
}

impl Difference {
    /// What tells it from other differences, whichever read has shown it.
    pub fn kind(&self) -> Option<String> {
        let operation = match &self.transition {
            Some(Transition::Operation(name, _)) => Some(format!("across {name}")),
            _ => None,
        };
        operation.into_iter().chain(self.field.clone()).reduce(|one, other| one + ", " + &other)
    }

    /// The field of a [`Self::kind`], if it has one.
    pub fn field_of(kind: &str) -> Option<&str> {
        if kind.starts_with("across ") { Some(kind.split_once(", ")?.1) } else { Some(kind) }
    }

    /// The same kind if the answers differ as a whole.
    pub fn without_field(kind: &str) -> Option<&str> {
        kind.split(", ").next().filter(|it| it.starts_with("across "))
    }

    pub fn sentence(&self) -> String {
        let part = |side: &Side| match side.answer.as_ref().map(|it| it.pointer(&self.path)) {
            Ok(Some(part)) => part.to_string(),
            Ok(None) => "nothing".to_owned(),
            Err(error) => format!("the error \"{error}\""),
        };
        let (parts, [first, second]) = (self.sides.each_ref().map(part), &self.sides);
        // Long answers are quoted from a little before the place where they differ.
        let equal = parts[0].chars().zip(parts[1].chars()).take_while(|(a, b)| a == b).count();
        let skipped = equal.saturating_sub(QUOTED_CHARS_MAX / 2);
        let [one, other] = parts.map(|part| {
            let rest = quoted(&String::from_iter(part.chars().skip(skipped)), QUOTED_CHARS_MAX);
            if skipped > 0 { format!("...{rest}") } else { rest }
        });
        let (call, waited) = (quoted(&self.call, QUOTED_CHARS_MAX), self.waited_ms * 1_000_000);
        let place = match self.path.as_str() {
            "" => String::new(),
            path => format!(" at {}", quoted(path, QUOTED_CHARS_MAX)),
        };
        match &self.transition {
            None => format!(
                "`{call}` answers {one}{place} on {}, but {other} on {}, even {} after the last write",
                first.node,
                second.node,
                seconds(waited)
            ),
            Some(transition) => format!(
                "`{call}` answered {one}{place} on {} before `{}`, but {other} for {} after it",
                first.node,
                transition.name(),
                seconds(waited)
            ),
        }
    }
}

pub fn check(target: &str, history: &History) -> Judgement {
    let summary = Summary::of(history).unwrap_or_else(|| {
        let why = "the run ended before its views were compared".to_owned();
        Summary { problem: Some(Problem::Doubt(Reason::IncompleteRun, why)), ..Summary::default() }
    });
    let violation = |invocations: Vec<usize>, sentence| {
        let evidence = OrderEvidence::of(None, evidence_at(history, invocations), sentence);
        Verdict::Invalid { evidence: Box::new(Evidence::Order(evidence)) }
    };
    let verdict = match summary.problem {
        None => Verdict::Valid,
        Some(Problem::Difference(it)) => {
            violation(it.sides.iter().map(|it| it.index).collect(), it.sentence())
        }
        Some(Problem::Outage { why, is_binding: true, last_attempt }) => {
            violation(Vec::from_iter(last_attempt), why)
        }
        Some(Problem::Outage { why, .. }) => Verdict::unknown(Reason::NotRecovered, why),
        Some(Problem::Doubt(reason, why)) => Verdict::unknown(reason, why),
    };
    let transitions = summary.transitions.iter();
    let figures = [("views".to_owned(), summary.views)]
        .into_iter()
        .chain([("comparisons of replicas".to_owned(), summary.replica_comparisons)])
        .chain(transitions.map(|(name, count)| (format!("across {name}"), *count)))
        .filter(|(_, count)| *count > 0);
    Judgement::new(
        CHECKER,
        format!("the answers of {target} depend only on the calls that change its data"),
        verdict,
        figures.map(|(name, count)| (name, count.to_string())).collect(),
    )
}
