//! What a case has shown, as features without node identities. Pure.
//!
//! All of it can be seen of any binary. The coverage points of bundled systems are left out, so
//! that results on those carry over to other systems.

use crate::run::trial::events::EventsFile;
use crate::verdict::injected::victims;
use checkers::history::fault_action::FaultAction;
use checkers::history::notes::{FaultStep, Note};
use checkers::history::{History, Process};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use targets::events::{Event, mask_line};

/// Each source has so many bits of features, so random text in one cannot crowd out the others.
const HASH_BITS: u32 = 12;

#[derive(Clone, Copy)]
enum Source {
    Logs,
    OtherEvents,
    Messages,
    Leaders,
    ClientErrors,
    Assertions,
}

/// A source and a hash. Corpora store it, so it is the same in every build.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Feature(u16);

impl Feature {
    fn new(source: Source, hash: u32) -> Self {
        Self((source as u16) << HASH_BITS | (hash % (1 << HASH_BITS)) as u16)
    }

    fn of_text(source: Source, text: &str) -> Self {
        Self::new(source, crc32fast::hash(text.as_bytes()))
    }

    pub(super) fn source(self) -> u16 {
        self.0 >> HASH_BITS
    }
}

pub(super) fn of_events(seen: &EventsFile) -> impl Iterator<Item = Feature> {
    let events = seen.events.iter().map(|count| {
        let source = if matches!(count.event, Event::Log { .. }) {
            Source::Logs
        } else {
            Source::OtherEvents
        };
        Feature::of_text(source, &count.event.in_step(count.while_starting))
    });
    let messages =
        seen.message_sequences.iter().map(|it| Feature::new(Source::Messages, (*it).into()));
    let assertions =
        seen.satisfied_assertions.iter().map(|it| Feature::new(Source::Assertions, *it));
    events.chain(messages).chain(assertions)
}

/// The errors of clients, and for each election what had happened to the old and the new leader.
pub(super) fn of_history(history: &History) -> BTreeSet<Feature> {
    let (mut features, mut errors) = (BTreeSet::new(), BTreeSet::new());
    // By node, the kind of its last fault and the number of elections before that.
    let mut last_faults = BTreeMap::<String, (String, usize)>::new();
    let mut leaders = Vec::<String>::new();
    for event in history.events() {
        if event.process != Process::NEMESIS {
            errors.extend(event.error);
            continue;
        }
        match Note::from_event(history, event) {
            Some(Note::Fault(note))
                if matches!(note.step, FaultStep::Asked | FaultStep::Installed) =>
            {
                let kind = note.seen[FaultAction::KEY]["kind"].to_string();
                for node in victims(&note) {
                    last_faults.insert(node, (kind.clone(), leaders.len()));
                }
            }
            Some(Note::Leader { node, .. }) => {
                let recent_fault = |node: Option<&String>| {
                    let fault = last_faults.get(node?).filter(|it| it.1 + 1 >= leaders.len())?;
                    Some((&fault.0, leaders.len() - fault.1))
                };
                let led_before = leaders.iter().rev().take(2).position(|it| *it == node);
                let change = (recent_fault(leaders.last()), recent_fault(Some(&node)), led_before);
                let feature =
                    Feature::of_text(Source::Leaders, &serde_json::json!(change).to_string());
                features.insert(feature);
                leaders.push(node);
            }
            _ => {}
        }
    }
    let errors = errors.into_iter().map(|error| mask_line(history.text(error)));
    features.extend(errors.map(|text| Feature::of_text(Source::ClientErrors, &text)));
    features
}
