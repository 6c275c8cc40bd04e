//! Assertions that failed while a run went on: in a node, or in a client that checks responses.
//!
//! They are `info` events of the nemesis process at the end of the history:
//!
//! ```text
//!   f = "assertion"   value = {"source":"n2","message":"the log has no gaps","certain":true}
//! ```

use crate::history::{Datum, Event, EventType, History, Process, Symbols};
use crate::reason::Reason;
use crate::verdict::{Evidence, EvidenceOp, Judgement, OrderEvidence, Verdict};
use serde::{Deserialize, Serialize};

const FUNCTION: &str = "assertion";

/// The longest message that is kept, in characters.
const MESSAGE_CHARS_MAX: usize = 300;

/// How many findings the evidence shows.
const SHOWN_MAX: usize = 10;

/// An assertion that failed, or that could not be checked.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    source: String,
    message: String,
    certain: bool,
}

impl Finding {
    /// An assertion that failed in `source`, such as a node or a service.
    pub fn failed(source: &str, message: &str) -> Self {
        let printable = |one: char| if crate::words::is_control(one) { ' ' } else { one };
        let message = message.chars().take(MESSAGE_CHARS_MAX).map(printable).collect();
        Self { source: source.to_owned(), message, certain: true }
    }

    /// A reason why the assertions of `source` may have failed unseen.
    pub fn unchecked(source: &str, why: &str) -> Self {
        Self { certain: false, ..Self::failed(source, why) }
    }

    /// The assertion's message, if it certainly failed.
    pub fn failure(&self) -> Option<&str> {
        self.certain.then_some(&self.message)
    }

    /// The event that records it.
    pub fn to_event(&self, time_ns: u64, symbols: &mut Symbols) -> Event {
        let value = serde_json::to_value(self).expect("a finding holds nothing but data");
        Event {
            time_ns,
            value: symbols.compact(&Datum::from_json(value)),
            process: Process::NEMESIS,
            f: symbols.intern(FUNCTION),
            key: None,
            node: None,
            error: None,
            kind: EventType::Info,
        }
    }

    fn from_event(history: &History, event: &Event) -> Option<Self> {
        let is_one = history.text(event.f) == FUNCTION;
        is_one.then(|| serde_json::from_value(history.datum(event.value).to_json()).ok())?
    }

    fn text(&self) -> String {
        format!("{}: {}", self.source, self.message)
    }
}

fn findings(history: &History) -> impl Iterator<Item = (usize, &Event, Finding)> {
    history.notes().iter().filter_map(|&index| {
        let event = &history.events()[index as usize];
        Some((index as usize, event, Finding::from_event(history, event)?))
    })
}

fn evidence(failed: &[(usize, &Event, Finding)]) -> Option<OrderEvidence> {
    let ops = failed.iter().take(SHOWN_MAX).map(|(index, event, finding)| EvidenceOp {
        invoke_index: *index,
        complete_index: Some(*index),
        process: event.process.to_string(),
        node: None,
        f: FUNCTION.to_owned(),
        text: format!("assertion in {}", finding.text()),
        outcome: "info".to_owned(),
        invoke_ns: event.time_ns,
        complete_ns: Some(event.time_ns),
        note: None,
    });
    let sentence = format!("an assertion failed in {}", failed.first()?.2.text());
    Some(OrderEvidence::of(None, ops.collect(), sentence))
}

/// Evidence for each failed assertion, with its message.
pub fn by_message(history: &History) -> Vec<(String, OrderEvidence)> {
    findings(history)
        .filter_map(|it| Some((it.2.failure()?.to_owned(), evidence(&[it])?)))
        .collect()
}

/// Judges the findings of a history; nothing if it has none.
pub fn check(target: &str, history: &History) -> Option<Judgement> {
    let (failed, unchecked): (Vec<_>, Vec<_>) = findings(history).partition(|it| it.2.certain);
    let verdict = match evidence(&failed) {
        Some(evidence) => Verdict::Invalid { evidence: Box::new(Evidence::Order(evidence)) },
        None => Verdict::unknown(Reason::Undecided, unchecked.first()?.2.text()),
    };
    Some(Judgement::new(
        "assertions",
        format!("no assertion of {target} fails"),
        verdict,
        vec![("failed assertions".to_owned(), failed.len().to_string())],
    ))
}

#[cfg(test)]
mod tests {
    use super::{Finding, check};
    use crate::history::History;
    use crate::reason::Reason;
    use crate::verdict::Verdict;

    #[test]
    fn a_failed_assertion_is_a_violation_and_an_unchecked_one_is_unknown() {
        let mut history = History::new();
        assert!(check("shop", &history).is_none());
        let mut verdict_after = |finding: Finding| {
            let event = finding.to_event(0, &mut history.symbols);
            history.push(event);
            check("shop", &history).unwrap().verdict
        };
        let why = "n1: a record is torn".to_owned();
        let unchecked = Finding::unchecked("n1", "a record is torn");
        assert_eq!(verdict_after(unchecked), Verdict::unknown(Reason::Undecided, why));
        let Verdict::Invalid { evidence } = verdict_after(Finding::failed("n2", "no\ngaps")) else {
            panic!("an assertion failed")
        };
        assert_eq!(evidence.sentence(), "an assertion failed in n2: no gaps");
    }
}
