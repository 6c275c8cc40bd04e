//! What stands in the history besides operations: phases, faults, leaders, deaths.
//!
//! They are `info` events of the nemesis process. The recorder writes them through [`Note`], and
//! the model of a run reads them through it, so that the shape of each is said once.
//!
//! ```text
//!   f = "phase"    value = "main"
//!   f = "fault"    value = {"id":3,"fault":"partition","step":"asked","text":"cut n1","seen":null}
//!   f = "leader"   value = 7 (the term)              node = "n3"
//!   f = "died"     value = {"exit":{"code":1},"how":"exit code 1"}   node = "n3"
//!   f = "status"   value = "ready-again"             node = "n3"
//!   f = "reached"  value = "snapshot-taken"          node = "n3"
//! ```

use super::fault_action::FaultAction;
use super::fault_facts::FaultFacts;
use super::format_1;
use super::node_facts::Death;
pub use super::node_facts::NodeStatus;
use super::{Datum, Event, EventType, History, Process, Symbols, Value};
use crate::reason::Reason;
use serde::{Deserialize, Serialize};

/// A fault may take effect this long before its note reaches the history.
pub const NOTE_DELAY_NS: u64 = 1_000_000_000;

/// The parts of a run, in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Phase {
    /// Clients and faults.
    Main,
    /// Every fault is undone.
    Heal,
    /// The cluster is left to recover.
    Settle,
    /// Every key is read once more.
    FinalReads,
    /// Nothing happens any more.
    Done,
}

/// How far a fault is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FaultStep {
    /// It was asked for.
    Asked,
    /// It took effect, and was seen to.
    Installed,
    /// It was not tried, for the reason in the text.
    Skipped,
    /// It was tried, and nobody saw whether it took effect.
    Indeterminate,
    /// It is undone, and was seen to be.
    Healed,
    /// It could not be undone.
    HealFailed,
}

/// One step of one fault.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FaultNote {
    /// Numbers the faults of a run.
    pub id: u32,
    /// The fault's name: `partition-halves`.
    pub fault: String,
    /// How far it is.
    pub step: FaultStep,
    /// What was asked or seen, in words: `cut n1 | n2 n3`.
    pub text: String,
    /// The evidence.
    pub seen: serde_json::Value,
}

impl FaultNote {
    /// What the fault does, if this note says so.
    pub fn action(&self) -> Option<FaultAction> {
        FaultAction::deserialize(self.seen.get(FaultAction::KEY)?).ok()
    }

    pub fn facts(&self) -> FaultFacts {
        FaultFacts::of(&self.seen)
    }

    /// Why the fault had no effect, if this note says that it had none.
    pub fn reason(&self) -> Option<Reason> {
        if !matches!(self.step, FaultStep::Skipped | FaultStep::Indeterminate) {
            return None;
        }
        let facts = self.facts();
        Some(match facts.reason {
            Some(reason) => reason,
            None if self.step == FaultStep::Skipped => Reason::NotInjected,
            None if facts.had_no_traffic() => Reason::NoTraffic,
            None if facts.refuted => Reason::KeptAnswering,
            None if facts.missed_leader => Reason::MissedLeader,
            None => Reason::Unconfirmed,
        })
    }

    fn from_value(history: &History, value: Value) -> Option<Self> {
        let Value::Interned(symbol) = value else { return None };
        let text = history.text(symbol);
        // The slower way, over a tree, also accepts a field that is given twice.
        let by_tree = || serde_json::from_value(serde_json::from_str(text).ok()?).ok();
        serde_json::from_str(text).ok().or_else(by_tree)
    }
}

/// An event that is no operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Note {
    /// A part of the run begins.
    Phase(Phase),
    /// A fault moves on.
    Fault(FaultNote),
    /// A node says that it leads.
    Leader {
        /// `n3`.
        node: String,
        /// The term or ballot.
        term: u64,
    },
    /// A node died although nobody killed it.
    Died {
        /// `n3`.
        node: String,
        /// How it ended.
        death: Death,
    },
    /// A node has changed its status.
    Status {
        /// `n3`.
        node: String,
        /// The new one.
        status: NodeStatus,
    },
    /// A node reached a place in its protocol that a good test reaches at least once.
    Reached {
        /// `n3`.
        node: String,
        /// The place's name: `snapshot-installed`.
        place: String,
    },
}

impl Note {
    /// The event that records this note.
    pub fn to_event(&self, time_ns: u64, symbols: &mut Symbols) -> Event {
        let json = |value: Result<serde_json::Value, _>| {
            Datum::from_json(value.expect("notes hold nothing that JSON cannot say"))
        };
        let (f, datum, node) = match self {
            Self::Phase(phase) => ("phase", json(serde_json::to_value(phase)), None),
            Self::Fault(note) => ("fault", json(serde_json::to_value(note)), None),
            Self::Leader { node, term } => ("leader", Datum::Int(*term as i64), Some(node)),
            Self::Died { node, death } => ("died", json(serde_json::to_value(death)), Some(node)),
            Self::Status { node, status } => {
                ("status", json(serde_json::to_value(status)), Some(node))
            }
            Self::Reached { node, place } => {
                // As a text, such a place of a user's protocol would be read as a change of status.
                let value = match format_1::status_of_place(place).is_some() {
                    true => serde_json::json!({ "place": place }),
                    false => place.as_str().into(),
                };
                ("reached", Datum::Json(Box::new(value)), Some(node))
            }
        };
        Event {
            time_ns,
            value: symbols.compact(&datum),
            process: Process::NEMESIS,
            f: symbols.intern(f),
            key: None,
            node: node.map(|node| symbols.intern(node)),
            error: None,
            kind: EventType::Info,
        }
    }

    /// The note that this event records; nothing for operations and for what others wrote.
    pub fn from_event(history: &History, event: &Event) -> Option<Self> {
        if event.process != Process::NEMESIS {
            return None;
        }
        let datum = || history.datum(event.value);
        let node = || event.node.map(|node| history.text(node).to_owned());
        match history.text(event.f) {
            "phase" => serde_json::from_value(datum().to_json()).ok().map(Self::Phase),
            "fault" => FaultNote::from_value(history, event.value).map(Self::Fault),
            "leader" => match datum() {
                Datum::Int(term) => Some(Self::Leader { node: node()?, term: term as u64 }),
                _ => None,
            },
            "died" => {
                let death = match datum().to_json() {
                    serde_json::Value::String(text) => format_1::parse_death(&text),
                    fields => serde_json::from_value(fields).ok()?,
                };
                Some(Self::Died { node: node()?, death })
            }
            "status" => {
                let status = serde_json::from_value(datum().to_json()).ok()?;
                Some(Self::Status { node: node()?, status })
            }
            "reached" => match datum().to_json() {
                serde_json::Value::String(place) => Some(match format_1::status_of_place(&place) {
                    Some(status) => Self::Status { node: node()?, status },
                    None => Self::Reached { node: node()?, place },
                }),
                fields => Some(Self::Reached {
                    node: node()?,
                    place: fields["place"].as_str()?.to_owned(),
                }),
            },
            _ => None,
        }
    }
}

/// The event of a note that [`Note`] has no variant for, with a node and a text about it, if any.
pub fn text_note(
    f: &str,
    about: Option<(&str, &str)>,
    time_ns: u64,
    symbols: &mut Symbols,
) -> Event {
    let text = about.map_or(Datum::Nil, |(_, text)| Datum::Json(Box::new(text.into())));
    Event {
        time_ns,
        value: symbols.compact(&text),
        process: Process::NEMESIS,
        f: symbols.intern(f),
        key: None,
        node: about.map(|(node, _)| symbols.intern(node)),
        error: None,
        kind: EventType::Info,
    }
}

#[cfg(test)]
mod tests {
    use super::{Event, FaultNote, FaultStep, History, Note, Value};

    #[test]
    fn a_fault_is_read_back_and_a_repeated_field_counts_as_its_last_value() {
        let seen = serde_json::json!({"links": [1, 2]});
        let (fault, text) = ("partition".to_owned(), "cut n1".to_owned());
        let note = Note::Fault(FaultNote { id: 3, fault, step: FaultStep::Asked, text, seen });
        let mut history = History::new();
        let event = note.to_event(0, &mut history.symbols);
        assert_eq!(Note::from_event(&history, &event).as_ref(), Some(&note));
        let repeated =
            history.datum(event.value).to_json().to_string().replacen('{', r#"{"id":1,"#, 1);
        let event = Event { value: Value::Interned(history.symbols.intern(&repeated)), ..event };
        assert_eq!(Note::from_event(&history, &event), Some(note));
    }
}
