//! Finds the number that identifies an operation, and recognizes it in log lines.

use checkers_core::history::{EventType, History};
use checkers_core::service::effects;
use checkers_core::verdict::{Evidence, EvidenceOp};
use serde_json::Value;

/// So many operations of a violation are followed.
pub(crate) const OPERATIONS_MAX: usize = 4;

/// A number that only one operation has sent.
#[derive(Clone, Debug)]
pub(crate) struct UniqueValue {
    pub(crate) digits: String,
    since_ns: i64,
}

impl UniqueValue {
    /// Those of the operations of a violation, if the user has defined what they do.
    pub(crate) fn all_of(checker: &str, evidence: &Evidence, history: &History) -> Vec<Self> {
        let ops = evidence.ops().iter().filter(|_| [effects::CHECKER, "custom"].contains(&checker));
        ops.take(OPERATIONS_MAX).filter_map(|op| Self::of(op, history)).collect()
    }

    fn of(op: &EvidenceOp, history: &History) -> Option<Self> {
        let own = history.events().get(op.invoke_index)?;
        let mut candidates = numbers(&history.datum(own.value).to_json());
        for other in history
            .events()
            .iter()
            .filter(|it| it.kind == EventType::Invoke && it.f == own.f && *it != own)
        {
            let theirs = numbers(&history.datum(other.value).to_json());
            for (candidate, number) in candidates.iter_mut().zip(theirs) {
                candidate.take_if(|it| Some(*it) == number);
            }
        }
        Some(Self {
            digits: candidates.into_iter().flatten().max()?.to_string(),
            since_ns: op.invoke_ns.try_into().ok()?,
        })
    }

    /// Whether a line has it, and not as part of a word, a time or an address.
    pub(crate) fn is_in(&self, line: &str, time_ns: Option<i64>) -> bool {
        fn continues(mut rest: impl Iterator<Item = char>) -> bool {
            match rest.next() {
                Some('.' | ':') => rest.next().is_some_and(|it| it.is_ascii_digit()),
                next => next.is_some_and(|it| it.is_ascii_alphanumeric()),
            }
        }
        time_ns.is_none_or(|ns| ns >= self.since_ns)
            && line.match_indices(&self.digits).any(|(at, digits)| {
                !continues(line[..at].chars().rev())
                    && !continues(line[at + digits.len()..].chars())
            })
    }
}

/// The leaves of an argument, each with its value if it is an integer.
fn numbers(argument: &Value) -> Vec<Option<i64>> {
    match argument {
        Value::Array(items) => items.iter().flat_map(numbers).collect(),
        Value::Object(fields) => fields.values().flat_map(numbers).collect(),
        leaf => vec![leaf.as_i64()],
    }
}
