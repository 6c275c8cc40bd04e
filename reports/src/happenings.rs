//! What happened besides operations: phases, faults with their windows, leaders, deaths.
//!
//! A fault's notes are joined by its number:
//!
//! ```text
//!   asked ----> installed | indeterminate ----> healed | heal-failed
//!          \--> skipped
//!               ^ start_ns                      ^ end_ns
//! ```

use crate::text;
use checkers::history::History;
use checkers::history::fault_action::FaultAction;
use checkers::history::notes::{FaultNote, FaultStep, Note, Phase};
use checkers::service::Record;
use checkers::service::test_command::{NamedTest, TestRun};
use checkers::sorting::SharedSort;
use std::collections::BTreeMap;

/// Whether a fault took effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Effect {
    /// Asked for, and nothing more was heard of it.
    Unanswered,
    Installed,
    Skipped,
    Indeterminate,
}

impl Effect {
    pub(crate) fn word(self) -> &'static str {
        match self {
            Self::Unanswered => "no result",
            Self::Installed => "observed",
            Self::Skipped => "skipped",
            Self::Indeterminate => "not observed",
        }
    }
}

/// Whether a fault was undone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Undo {
    Never,
    Healed(String),
    Failed(String),
}

/// A fault from its request to its undoing.
#[derive(Clone, Debug)]
pub(crate) struct Fault {
    pub(crate) id: u32,
    pub(crate) name: String,
    pub(crate) asked: String,
    pub(crate) observed: String,
    pub(crate) seen: String,
    /// Nothing if a release before 0.2.0 recorded it.
    pub(crate) action: Option<FaultAction>,
    /// The nodes that it was seen to kill, and to pause.
    pub(crate) killed: Vec<String>,
    pub(crate) paused: Vec<String>,
    /// When it hit a connection or a thread, and how.
    pub(crate) hits: Vec<(u64, String)>,
    pub(crate) effect: Effect,
    pub(crate) undo: Undo,
    pub(crate) start_ns: u64,
    /// When it was undone; a failed undo leaves it in force.
    pub(crate) end_ns: Option<u64>,
}

impl Fault {
    fn new(note: &FaultNote, time_ns: u64) -> Self {
        Self {
            id: note.id,
            name: text::bounded(checkers::fault_names::display_name(&note.fault), 60),
            asked: String::new(),
            observed: String::new(),
            seen: String::new(),
            action: None,
            killed: Vec::new(),
            paused: Vec::new(),
            hits: Vec::new(),
            effect: Effect::Unanswered,
            undo: Undo::Never,
            start_ns: time_ns,
            end_ns: None,
        }
    }

    fn step(&mut self, note: &FaultNote, time_ns: u64) {
        let said = text::plain(&note.text);
        self.action = recorded_action(note).or(self.action.take());
        match note.step {
            FaultStep::Asked => self.asked = said,
            _ if note.is_refuted() => {
                (self.effect, self.observed) = (Effect::Indeterminate, said);
                (self.killed, self.paused) = (Vec::new(), Vec::new());
            }
            FaultStep::Installed | FaultStep::Indeterminate => {
                self.effect = match note.step {
                    FaultStep::Installed => Effect::Installed,
                    _ => Effect::Indeterminate,
                };
                let by_text = || crate::compat::is_gradual(&self.name, &self.asked, &said);
                if !self.action.as_ref().map_or_else(by_text, |action| action.is_gradual) {
                    self.start_ns = time_ns;
                }
                self.killed = nodes_seen(note, "gone");
                self.paused = nodes_seen(note, "stopped");
                self.observed = said;
                self.seen = evidence(&note.seen);
            }
            FaultStep::Skipped => {
                self.effect = Effect::Skipped;
                self.observed = said;
                self.seen = evidence(&note.seen);
                self.end_ns = Some(time_ns);
            }
            FaultStep::Healed => {
                self.undo = Undo::Healed(said);
                let hits = note.seen["links"]["hits"].as_array().into_iter().flatten();
                self.hits.extend(hits.filter_map(|hit| {
                    let age_ns = hit["age_us"].as_u64()?.saturating_mul(1000);
                    Some((time_ns.saturating_sub(age_ns), text::plain(hit["text"].as_str()?)))
                }));
                self.end_ns = Some(time_ns);
            }
            FaultStep::HealFailed => self.undo = Undo::Failed(said),
        }
    }

    /// The time in which it was (or may have been) in force; nothing if it never was.
    pub(crate) fn window(&self, run_end_ns: u64) -> Option<(u64, u64)> {
        match self.effect {
            Effect::Installed | Effect::Indeterminate => {
                let end_ns = self.end_ns.unwrap_or(run_end_ns).max(self.start_ns);
                Some((self.start_ns, end_ns))
            }
            Effect::Skipped | Effect::Unanswered => None,
        }
    }
}

/// The nodes whose processes the note shows in this state.
fn nodes_seen(note: &FaultNote, state: &str) -> Vec<String> {
    let seen = if note.missed_leader() { &note.seen["effect"] } else { &note.seen };
    let nodes = seen.as_object().into_iter().flatten().filter(|(_, it)| it["seen"] == state);
    nodes.map(|(node, _)| text::bounded(node, 40)).collect()
}

fn recorded_action(note: &FaultNote) -> Option<FaultAction> {
    let mut action = note.action()?;
    action.summary = action.summary.as_deref().map(text::plain);
    let sides = action.sides.iter_mut().flatten().flatten();
    for name in sides.chain(action.cuts.iter_mut().flatten()).chain(&mut action.nodes) {
        *name = text::bounded(name, 40);
    }
    Some(action)
}

fn evidence(seen: &serde_json::Value) -> String {
    let mut seen = seen.clone();
    if let Some(fields) = seen.as_object_mut() {
        fields.remove(FaultAction::KEY);
    }
    text::plain(&text::of_json(&seen))
}

/// A node says that it leads.
#[derive(Clone, Debug)]
pub(crate) struct Leader {
    pub(crate) time_ns: u64,
    pub(crate) node: String,
    pub(crate) term: u64,
}

/// A node died although nobody killed it.
#[derive(Clone, Debug)]
pub(crate) struct Death {
    pub(crate) time_ns: u64,
    pub(crate) node: String,
    pub(crate) how: String,
}

/// Everything in the history that is no operation, in order of time.
#[derive(Clone, Debug, Default)]
pub(crate) struct Happenings {
    pub(crate) phases: Vec<(u64, Phase)>,
    pub(crate) faults: Vec<Fault>,
    pub(crate) leaders: Vec<Leader>,
    pub(crate) deaths: Vec<Death>,
    pub(crate) tests: Vec<NamedTest>,
}

impl Happenings {
    pub(crate) fn of(history: &History) -> Self {
        let mut all = Self::default();
        let mut faults: BTreeMap<u32, Fault> = BTreeMap::new();
        for event in history.events() {
            let time_ns = event.time_ns;
            match Note::from_event(history, event) {
                Some(Note::Phase(phase)) => all.phases.push((time_ns, phase)),
                Some(Note::Fault(note)) => faults
                    .entry(note.id)
                    .or_insert_with(|| Fault::new(&note, time_ns))
                    .step(&note, time_ns),
                Some(Note::Leader { node, term }) => {
                    all.leaders.push(Leader { time_ns, node: text::bounded(&node, 40), term });
                }
                Some(Note::Died { node, how }) => all.deaths.push(Death {
                    time_ns,
                    node: text::bounded(&node, 40),
                    how: text::plain(&how),
                }),
                // Coverage of the protocol's places is not shown yet.
                Some(Note::Reached { .. }) | None => {}
            }
        }
        all.tests.extend(TestRun::all_in(history).flat_map(|(_, run)| run.tests));
        all.faults = faults.into_values().collect();
        all.faults.shared_sort_by_key(|fault| (fault.start_ns, fault.id));
        all
    }

    pub(crate) fn phase_start(&self, phase: Phase) -> Option<u64> {
        self.phases.iter().find(|(_, it)| *it == phase).map(|(time_ns, _)| *time_ns)
    }

    /// How often the leadership moved or was renewed, after the first leader; nothing if the system
    /// reported no leader.
    pub(crate) fn leader_changes(&self) -> Option<u64> {
        (self.leaders.len() as u64).checked_sub(1)
    }
}

/// The word for a phase.
pub(crate) fn phase_word(phase: Phase) -> &'static str {
    match phase {
        Phase::Main => "main",
        Phase::Heal => "heal",
        Phase::Settle => "settle",
        Phase::FinalReads => "final reads",
        Phase::Done => "done",
    }
}
