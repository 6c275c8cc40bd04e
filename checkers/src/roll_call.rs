//! Which nodes served when a run asked them all.

use crate::progress::has_write_step;
use checkers_core::history::{EventType, History, Process};
use checkers_core::service::Record;
use checkers_core::words::{quoted, seconds};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

pub(crate) const TEXT_CHARS_MAX: usize = 80;

/// The result of asking every node that clients connect to.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct RollCall {
    /// Whether it came after the faults. Otherwise it is the baseline.
    #[serde(rename = "final")]
    pub is_final: bool,
    pub serving: BTreeSet<String>,
    /// The last error of each other node.
    pub errors: BTreeMap<String, String>,
    /// How long the nodes were given.
    pub waited_ns: u64,
    /// The function of its requests, unless they were any operations of the workload.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub probe: Option<String>,
}

impl Record for RollCall {
    const NAME: &str = "roll-call";
}

impl RollCall {
    /// The nodes that served before the first fault.
    pub fn baseline(history: &History) -> Option<Self> {
        let (index, mut baseline) = Self::all_in(history).find(|(_, it)| !it.is_final)?;
        if !baseline.errors.is_empty() && !baseline.serving.is_empty() {
            baseline.add_late_starters(history, index);
        }
        Some(baseline)
    }

    /// A node that is still starting refuses like a standby. It is none if it then serves beside
    /// all the others until the first fault, which a standby that takes over does not.
    fn add_late_starters(&mut self, history: &History, from: usize) {
        let until = history.model().first_fault().map_or(usize::MAX, |at| at.index);
        let mut together = BTreeSet::new();
        for event in history.events().iter().take(until).skip(from) {
            let is_like_probe = event.process != Process::NEMESIS
                && self.probe.as_ref().is_none_or(|f| f == history.text(event.f))
                && !has_write_step(history, event.value);
            let Some(node) = event.node.filter(|_| is_like_probe) else { continue };
            match (event.kind, history.text(node)) {
                (EventType::Invoke, _) => {}
                (EventType::Ok, node) => {
                    let is_late_starter = together.insert(node) && !self.serving.contains(node);
                    if is_late_starter {
                        together.retain(|it| !self.serving.contains(*it));
                    }
                }
                (_, node) if self.serving.contains(node) || together.contains(node) => {
                    together.clear();
                }
                _ => {}
            }
        }
        if self.serving.iter().all(|node| together.contains(node.as_str())) {
            self.errors.retain(|node, _| !together.contains(node.as_str()));
            self.serving.extend(together.into_iter().map(String::from));
        }
    }

    /// A node of the baseline that neither serves nor has been replaced, as a primary is by its
    /// standby.
    pub fn missing_node<'a>(&self, baseline: &'a Self, excused: &[String]) -> Option<&'a String> {
        let present = BTreeSet::from_iter(self.serving.iter().chain(excused));
        let absent = baseline.serving.iter().find(|node| !present.contains(node));
        absent.filter(|_| present.len() < baseline.serving.len())
    }

    pub(crate) fn describe_failure(&self, node: &str, when: &str) -> String {
        format!(
            "{} did not serve within {} {when}; the last error is \"{}\"",
            quoted(node, TEXT_CHARS_MAX),
            seconds(self.waited_ns),
            quoted(self.errors.get(node).map_or("no response", String::as_str), TEXT_CHARS_MAX)
        )
    }
}

#[cfg(test)]
mod tests {
    use super::{Record, RollCall};
    use test_support::test_history::Builder;

    #[test]
    fn a_late_starter_joins_the_baseline_but_a_standby_that_takes_over_does_not() {
        for (readers, serving) in [(["n2", "n1"], 2), (["n1", "n2"], 1)] {
            let mut run = Builder::default();
            let baseline = RollCall {
                serving: ["n1".to_owned()].into(),
                errors: [("n2".to_owned(), "loading".to_owned())].into(),
                ..RollCall::default()
            };
            let event = baseline.to_event(0, &mut run.history.symbols);
            run.history.push(event);
            for node in readers {
                run.ok(node, "read", 0, "null", "1");
            }
            assert_eq!(RollCall::baseline(&run.history).unwrap().serving.len(), serving);
        }
    }
}
