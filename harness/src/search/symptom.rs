//! How a run has failed, and which kinds of faults it had: what findings are grouped by. Pure.

use crate::verdict::injected::TimedStep;
use checkers::verdict::{Evidence, EvidenceOp, Judgement, Verdict};
use checkers::watch;
use nemesis::registry;
use regex::Regex;
use serde::{Deserialize, Serialize};
use std::sync::LazyLock;
use targets::events::{Event, mask_line};

pub(super) const CRASHES: &str = "crashes";
pub(super) const ASSERTIONS: &str = "assertions";
pub(super) const INTEGRITY: &str = "integrity";
const CONVERGENCE: &str = "convergence";

/// The directories of a source file with a line number. Masking would drop its name with them.
static SOURCE_DIRECTORIES: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"(^| )/\S*/([\w-]+\.\w+:\d)").expect("the pattern is valid"));

/// The checks that say most about a cause, in that order.
const TELLING_CHECKS: [&str; 4] = [CRASHES, INTEGRITY, "durability", checkers::recovery::CHECKER];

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
    /// For a crash or a failed assertion, its message with numbers masked. For a watch, the kind
    /// of anomaly.
    pub(crate) crash: Option<String>,
}

/// The checks that failed, with their evidence. Those that say most about a cause come first.
pub(super) fn failed_checks(judgements: &[Judgement]) -> Vec<(&str, &Evidence)> {
    let mut failed =
        Vec::from_iter(judgements.iter().filter_map(|judgement| match &judgement.verdict {
            Verdict::Invalid { evidence } => Some((judgement.checker.as_str(), &**evidence)),
            _ => None,
        }));
    failed.sort_by_key(|(check, _)| {
        TELLING_CHECKS.iter().position(|it| it == check).unwrap_or(usize::MAX)
    });
    failed
}

/// What tells a crash from others: the lines that say why, or else its exit status.
pub(super) fn crash_message(death: &EvidenceOp) -> String {
    let status = death.text.strip_prefix("died at ").and_then(|it| it.split_once(": "));
    let unexplained = || status.map_or_else(|| mask_line(&death.text), |it| it.1.to_owned());
    death.note.as_deref().and_then(fatal_message).unwrap_or_else(unexplained)
}

fn fatal_message(log: &str) -> Option<String> {
    let lines = Vec::from_iter(log.split(" | "));
    let with = |word| lines.iter().position(|line| line.to_ascii_lowercase().contains(word));
    let (first, rest) = lines[FATAL_WORDS.into_iter().find_map(with)?..].split_first()?;
    // Rust prints the message after the place, and Python after the statement.
    let continues =
        first.ends_with(':') || first.starts_with("assert ") || first.starts_with("raise ");
    let mask = |line: &&str| mask_line(&SOURCE_DIRECTORIES.replace_all(line, "$1$2"));
    let second = rest.iter().map(mask).find(|it| continues && !it.is_empty());
    Some(Vec::from_iter([mask(first)].into_iter().chain(second)).join(": "))
}

impl Symptom {
    pub(super) fn new(check: &str, evidence: &Evidence) -> Self {
        let crash = evidence.ops().first().filter(|_| check == CRASHES).map(crash_message);
        let crash = crash.or_else(|| {
            (check == watch::CHECKER).then(|| watch::kind_of(evidence.sentence()).to_owned())
        });
        Self { check: check.to_owned(), crash }
    }

    /// That of an invalid run, with its evidence.
    pub(crate) fn of(judgements: &[Judgement]) -> Option<(Self, &Evidence)> {
        let (check, evidence) = *failed_checks(judgements).first()?;
        Some((Self::new(check, evidence), evidence))
    }

    /// One lost write fails one check or another, depending on when it is read, so these checks are
    /// not told apart.
    fn kind(&self) -> &str {
        match self.check.as_str() {
            "progress" | "liveness" => checkers::recovery::CHECKER,
            own @ (CRASHES
            | ASSERTIONS
            | INTEGRITY
            | CONVERGENCE
            | checkers::recovery::CHECKER
            | "elections"
            | "commands"
            | watch::CHECKER) => own,
            _ => "consistency",
        }
    }

    /// Whether it has a message that tells it from other bugs, unlike an exit status or a hang.
    pub(super) fn has_message(&self) -> bool {
        let generic = ["exit code ", "signal ", "did not become ready"];
        self.crash.as_ref().is_some_and(|it| !generic.iter().any(|start| it.starts_with(start)))
    }

    pub(super) fn is_outage(&self) -> bool {
        self.kind() == checkers::recovery::CHECKER
    }

    /// Whether any wrong or missing value could cause it.
    pub(super) fn is_of_data(&self) -> bool {
        ["consistency", CONVERGENCE].contains(&self.kind())
    }

    pub(crate) fn is_of_lost_writes(&self) -> bool {
        self.check == "durability"
    }

    /// Whether a node that is only slow could cause it, if the run waits less than it should.
    pub(crate) fn may_be_lag(&self) -> bool {
        !self.is_of_lost_writes() && self.check != "linearizable"
    }

    pub(crate) fn is_like(&self, other: &Self) -> bool {
        self.crash == other.crash && self.kind() == other.kind()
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

    pub(crate) fn includes_any(&self, causes: &[Self]) -> bool {
        causes.iter().any(|it| self.includes(it))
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

/// Whether the faults of a run include each needed cause, as often as it is needed.
pub(super) fn includes_all(faults: &[Cause], needed: &[Cause]) -> bool {
    let count = |among: &[Cause], cause| among.iter().filter(|it| it.includes(cause)).count();
    needed.iter().all(|cause| count(faults, cause) >= count(needed, cause))
}

/// The cause that the fewest cases have.
pub(super) fn rarest(causes: &[Cause]) -> Option<&Cause> {
    causes.iter().max_by_key(|it| (it.event.is_some(), it.hits_most))
}

#[cfg(test)]
mod tests {
    use super::fatal_message;

    #[test]
    fn a_crash_is_identified_by_its_file_and_its_whole_message() {
        for (log, message) in [
            ("panicked at /ci/src/log.rs:7:1: | no term 5 | note", "panicked at log.rs: no term"),
            ("raise OSError(why) | ^^^ | OSError: gap", "raise OSError(why: OSError: gap"),
            ("panic: cannot open /run/x/db now | main.go:7", "panic: cannot open * now"),
        ] {
            assert_eq!(fatal_message(log).as_deref(), Some(message));
        }
    }
}
