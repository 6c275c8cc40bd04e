//! Reads the facts that runs of format 1, up to release 0.4.0, recorded only in their wording.
//! Nothing writes these texts for a reader any more, and no other module knows them.

pub(crate) mod fault_text;

use super::node_facts::{Death, Exit, NodeStatus};
use crate::reason::Reason;

const CONTACT_LOST: &str = "contact lost: ";
const KILLED_AGAIN: &str = "others had started it";
const KILLED_BY_PROBE: &str = "killed after its liveness probe failed";
const PROBE_FAILED: &str = ", after its liveness probe had failed for up to ";
const NOT_RESTARTED: &str = "could not be started again";

/// The places that a node "reached" just before the death that they describe.
const TRACER_SUSPECTED: &str = "the tracer may have caused an exit";
const OUTSIDE_CLUSTER: &str = "outside the cluster";

/// The first line has the status and its cause, and the others are from the node's log.
pub fn parse_death(text: &str) -> Death {
    let mut lines = text.lines();
    let first = lines.next().unwrap_or_default();
    let (how, cause) = first.split_once(": ").unzip();
    let probe_failed_for_s =
        first.split_once(PROBE_FAILED).and_then(|(_, rest)| rest.split(' ').next()?.parse().ok());
    Death {
        cause: cause.map(String::from),
        log: lines.map(String::from).collect(),
        probe_failed_for_s,
        ..Death::new(parse_exit(first), how.unwrap_or(first))
    }
}

/// Signatures of findings store an exit in the same words.
pub fn parse_exit(text: &str) -> Exit {
    let number_after = |prefix| {
        text.strip_prefix(prefix)?.split(|c: char| !c.is_ascii_digit()).next()?.parse().ok()
    };
    match text {
        _ if let Some(code) = number_after("exit code ") => Exit::from_code(code),
        _ if let Some(signal) = number_after("signal ") => Exit::Signal(signal),
        _ if text.starts_with(CONTACT_LOST) => Exit::Lost,
        _ if text.starts_with(KILLED_AGAIN) || text.starts_with(KILLED_BY_PROBE) => Exit::Replaced,
        _ if text.starts_with(NOT_RESTARTED) => Exit::NotRestarted,
        _ => Exit::Unknown,
    }
}

/// Changes of a node's status were recorded as places that it had reached.
pub(super) fn status_of_place(place: &str) -> Option<NodeStatus> {
    match place {
        "ready again" => Some(NodeStatus::ReadyAgain),
        "restarted by its supervisor" => Some(NodeStatus::RestartedBySupervisor),
        "not a member" => Some(NodeStatus::LeftCluster),
        "a member" => Some(NodeStatus::JoinedCluster),
        _ => None,
    }
}

/// The notes that describe the next death of their node.
#[derive(Clone, Debug, Default)]
pub(super) struct PendingMarks(Vec<(String, String)>);

impl PendingMarks {
    /// Keeps a place that is such a note, and says whether it is one.
    pub(super) fn keep(&mut self, node: &str, place: &str) -> bool {
        let is_mark = [TRACER_SUSPECTED, OUTSIDE_CLUSTER].contains(&place);
        self.0.extend(is_mark.then(|| (node.to_owned(), place.to_owned())));
        is_mark
    }

    pub(super) fn apply(&mut self, node: &str, death: &mut Death) {
        for (_, place) in self.0.extract_if(.., |(marked, _)| marked == node) {
            death.is_tracer_suspected |= place == TRACER_SUSPECTED;
            death.is_outside_cluster |= place == OUTSIDE_CLUSTER;
        }
    }
}

/// Whether the text of a failed heal blames the operator's command.
pub(super) fn names_failed_restart(text: &str) -> bool {
    text.contains("the restart command has failed")
}

/// How many further micro-operations a transaction of evidence has, from its text.
pub(crate) fn omitted_mops(text: &str) -> Option<usize> {
    text.strip_suffix(" more)")?.rsplit_once(" (and ")?.1.parse().ok()
}

/// The reason of a warning that was stored without a code.
pub fn reason_of_warning(text: &str) -> Reason {
    const PREFIXES: [(&str, Reason); 5] = [
        (CONTACT_LOST, Reason::ContactLost),
        (KILLED_AGAIN, Reason::SupervisorRestart),
        (KILLED_BY_PROBE, Reason::SupervisorRestart),
        ("the run was stopped early", Reason::StoppedEarly),
        ("the violation is repeatable", Reason::Repeatable),
    ];
    match PREFIXES.iter().find(|(prefix, _)| text.starts_with(prefix)) {
        Some((_, reason)) => *reason,
        None if names_failed_restart(text) => Reason::RestartFailed,
        None => Reason::Other,
    }
}

/// For the logged failures of earlier releases, which have no kind.
pub fn is_logged_assertion(line: &str) -> bool {
    line.contains("ssertion") || line.contains("Sanitizer")
}

/// Those releases also recorded an assertion that was caught, which has no headline.
pub fn was_handled(lines: &[String]) -> bool {
    matches!(lines, [line] if line.trim_start_matches("java.lang.").starts_with("AssertionError"))
}

#[cfg(test)]
mod tests {
    use super::{Death, Exit, PendingMarks, parse_death};

    #[test]
    fn a_death_is_read_from_its_text_and_the_notes_before_it() {
        let mut marks = PendingMarks::default();
        assert!(marks.keep("n1", "outside the cluster") && !marks.keep("n1", "snapshot-taken"));
        let mut death = parse_death("exit code 134: disk full\npanic");
        marks.apply("n1", &mut death);
        let expected = Death::with_code(134).because("disk full");
        assert_eq!(
            death,
            Death { log: vec!["panic".into()], is_outside_cluster: true, ..expected }
        );
        assert_eq!(death.exit, Exit::Signal(6));

        assert_eq!(parse_death("contact lost: timed out"), Death::contact_lost("timed out"));
        let probed = parse_death("signal 9, after its liveness probe had failed for up to 10 s");
        assert_eq!((probed.exit, probed.probe_failed_for_s), (Exit::Signal(9), Some(10)));
    }
}
