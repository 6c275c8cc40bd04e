//! The typed model of a run: its phases, faults, processes and leaders.
//!
//! ```text
//!   notes of the history --build--> RunModel --> checks, findings and reports
//! ```
//!
//! It is built on first use, and then grows with its history. It states facts and excuses nothing.

mod build;
mod clock;
mod fault;

mod process;

pub use super::node_facts::{Death, Exit};
pub use clock::ClockJump;
pub use fault::{Effect, FaultSpan, Request, Undo};
pub use process::ProcessExit;

use super::format_1;
use super::notes::Phase;
use super::{History, Process};
pub use build::{EVERY_NODE_NOTE, LOG_GAP_NOTE, LOG_MATCH_NOTE, victims};
use std::collections::BTreeMap;

/// The position of an event in its history.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Moment {
    pub index: usize,
    pub time_ns: u64,
}

/// A node has reported that it leads.
#[derive(Clone, Debug)]
pub struct Leader {
    pub at: Moment,
    pub node: String,
    pub term: u64,
}

/// Every list is in the order of the history.
#[derive(Clone, Debug, Default)]
pub struct RunModel {
    pub phases: Vec<(Moment, Phase)>,
    pub faults: Vec<FaultSpan>,
    pub exits: Vec<ProcessExit>,
    pub leaders: Vec<Leader>,
    /// Releases before 0.4.0 recorded none.
    pub clock_jumps: Vec<ClockJump>,
    /// Each change of a resizable cluster: the node, and whether it is a member from then on.
    pub memberships: Vec<(Moment, String, bool)>,
    /// A node for each restart by a supervisor outside the run.
    pub external_restarts: Vec<String>,
    /// The lines that match a log pattern of the user, each with its node.
    pub log_matches: Vec<(Moment, String, String)>,
    /// The nodes whose logs could not be searched completely.
    pub log_gaps: Vec<String>,
    /// The indices of the records that a check has its own type for.
    pub records: Vec<usize>,
    /// The indices of the notes that cannot be read, such as those of another tool.
    pub unknown_notes: Vec<usize>,
    /// The position of each fault in `faults`, by its id.
    positions: BTreeMap<u32, usize>,
    pending_marks: format_1::PendingMarks,
}

impl RunModel {
    pub fn phase_start(&self, phase: Phase) -> Option<Moment> {
        self.phases.iter().find(|(_, it)| *it == phase).map(|(at, _)| *at)
    }

    /// The phase of the event with this index; nothing before the main phase.
    pub fn phase_at(&self, index: usize) -> Option<Phase> {
        self.phases.iter().rfind(|(at, _)| at.index <= index).map(|(_, phase)| *phase)
    }

    /// The nodes that are not members at the event with this index.
    pub fn outsiders_at(&self, index: usize) -> Vec<&String> {
        let changes = self.memberships.iter().take_while(|it| it.0.index <= index);
        let latest = BTreeMap::from_iter(changes.map(|(_, node, is_member)| (node, *is_member)));
        latest.into_iter().filter(|it| !it.1).map(|it| it.0).collect()
    }

    /// The same at the end of the history.
    pub fn outsiders(&self) -> Vec<&String> {
        self.outsiders_at(usize::MAX)
    }

    /// The last jump of a node's clock until this time.
    pub fn last_clock_jump(&self, node: &str, time_ns: u64) -> Option<&ClockJump> {
        self.clock_jumps.iter().rfind(|it| it.node == node && it.time_ns <= time_ns)
    }

    pub fn fault(&self, id: u32) -> Option<&FaultSpan> {
        self.positions.get(&id).map(|position| &self.faults[*position])
    }

    pub fn faults_by_id(&self) -> impl Iterator<Item = &FaultSpan> {
        self.positions.values().map(|position| &self.faults[*position])
    }

    pub fn first_fault(&self) -> Option<Moment> {
        self.faults.first().map(|fault| fault.began)
    }

    pub fn observed_faults(&self) -> impl Iterator<Item = &FaultSpan> {
        self.faults.iter().filter(|fault| fault.effect == Effect::Installed)
    }
}

#[doc(hidden)]
impl History {
    /// What the notes say about the run. The operations need not be well-formed.
    pub fn model(&self) -> &RunModel {
        self.model.get_or_init(|| {
            let mut model = Box::<RunModel>::default();
            let add = |index| model.add_note(self, index);
            // A reader has already found the notes, which saves a pass over a long history.
            if self.paired.get().is_some() {
                self.notes().iter().map(|index| *index as usize).for_each(add);
            } else {
                let is_note = |index: &usize| self.events[*index].process == Process::NEMESIS;
                (0..self.len()).filter(is_note).for_each(add);
            }
            model
        })
    }

    pub(super) fn add_last_note_to_model(&mut self) {
        if let Some(mut model) = self.model.take() {
            model.add_note(self, self.len() - 1);
            self.model = model.into();
        }
    }

    /// The index of the last operation that a node has acknowledged.
    pub fn last_success_on(&self, node: &str) -> Option<usize> {
        let node = Some(self.symbols.get(node)?);
        self.events.iter().rposition(|it| it.kind == super::EventType::Ok && it.node == node)
    }
}
