//! How a run has failed, and which kinds of faults it had: what findings are grouped by. Pure.

use crate::verdict::injected::TimedStep;
use checkers::verdict::{Evidence, Judgement, Verdict};
use nemesis::registry;
use serde::{Deserialize, Serialize};
use targets::events::{Event, mask_line};

const CRASHES: &str = "crashes";

/// The checks that say most about a cause, in that order.
const TELLING_CHECKS: [&str; 4] = [CRASHES, "integrity", "durability", checkers::recovery::CHECKER];

/// Words of the line in which a program says why it ends.
const FATAL_WORDS: [&str; 10] = [
    "panic",
    "fatal",
    "assert",
    "abort",
    "exception",
    "corrupt",
    "error",
    "unable",
    "cannot",
    "failed",
];

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Symptom {
    /// The check that failed.
    pub(crate) check: String,
    /// For a crash, its message with numbers masked.
    pub(crate) crash: Option<String>,
}

impl Symptom {
    /// That of an invalid run, with its evidence.
    pub(crate) fn of(judgements: &[Judgement]) -> Option<(Self, &Evidence)> {
        let failed = judgements.iter().filter_map(|judgement| match &judgement.verdict {
            Verdict::Invalid { evidence } => Some((judgement.checker.as_str(), &**evidence)),
            _ => None,
        });
        let rank = |check| TELLING_CHECKS.iter().position(|it| *it == check).unwrap_or(usize::MAX);
        let (check, evidence) = failed.min_by_key(|(check, _)| rank(*check))?;
        let crash = evidence.ops().first().filter(|_| check == CRASHES).map(|death| {
            let lines = || death.note.as_deref().unwrap_or(&death.text).split(" | ");
            let with = |word| lines().find(|line| line.to_ascii_lowercase().contains(word));
            mask_line(FATAL_WORDS.into_iter().find_map(with).unwrap_or(&death.text))
        });
        Some((Self { check: check.to_owned(), crash }, evidence))
    }

    pub(crate) fn is_of_lost_writes(&self) -> bool {
        self.check == "durability"
    }

    /// Whether a node that is only slow could cause it, if the run waits less than it should.
    pub(crate) fn may_be_lag(&self) -> bool {
        !self.is_of_lost_writes() && self.check != "linearizable"
    }

    /// One lost write fails one check or another, depending on when it is read, so only crashes are
    /// told apart by their symptom.
    pub(crate) fn is_like(&self, other: &Self) -> bool {
        self.crash == other.crash
    }
}

/// A fault without its node, its time and its length.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Cause {
    /// Its event, and whether the node was starting.
    pub(crate) event: Option<(Event, bool)>,
    /// `kill`, `power`, `partition`.
    pub(crate) class: String,
    pub(crate) hits_most: bool,
}

impl Cause {
    /// Of a fault of the registry, or of the word of a step.
    pub(crate) fn new(fault: &str, hits_most: bool) -> Self {
        Self { event: None, class: registry::class_of(fault).to_owned(), hits_most }
    }

    pub(crate) fn of(step: &TimedStep) -> Self {
        let event = step.trigger.as_ref().map(|it| (it.event.clone(), it.while_starting));
        Self { event, ..Self::new(&step.fault, step.hits_most) }
    }

    /// Whether this fault does at least what a finding `needs`. At one event, all actions are
    /// taken to expose the same bug.
    pub(crate) fn includes(&self, needs: &Self) -> bool {
        match &needs.event {
            Some(_) => self.event == needs.event,
            None => {
                registry::implies(&self.class, &needs.class) && self.hits_most >= needs.hits_most
            }
        }
    }
}
