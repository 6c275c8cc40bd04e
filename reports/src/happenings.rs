//! The model of a run as pages show it: with bounded, printable text, and in order of time.

use crate::text;
use checkers_core::history::History;
use checkers_core::history::fault_action::FaultAction;
use checkers_core::history::model::{ClockJump, FaultSpan};
use checkers_core::history::notes::Phase;
use checkers_core::service::Record;
use checkers_core::service::test_command::{NamedTest, TestRun};
use checkers_core::sorting::SharedSort;

pub(crate) use checkers_core::history::model::Effect;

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
    /// Its texts are not yet printable.
    span: FaultSpan,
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
    fn new(span: &FaultSpan) -> Self {
        let names = |nodes: &[String]| nodes.iter().map(|node| text::bounded(node, 40)).collect();
        let hits = span.heal().into_iter().flat_map(|undo| &undo.hits);
        Self {
            id: span.id,
            name: text::bounded(checkers_core::fault_names::display_name(&span.name), 60),
            asked: text::plain(&span.request.text),
            observed: text::plain(&span.result),
            seen: text::plain(&text::of_json(&span.evidence)),
            span: span.clone(),
            killed: names(&span.killed),
            paused: names(&span.paused),
            hits: hits.map(|(time_ns, how)| (*time_ns, text::plain(how))).collect(),
            effect: span.effect,
            undo: match span.undos.last() {
                None => Undo::Never,
                Some(undo) if undo.is_healed => Undo::Healed(text::plain(&undo.text)),
                Some(undo) => Undo::Failed(text::plain(&undo.text)),
            },
            start_ns: span.applied.filter(|_| !span.is_gradual()).unwrap_or(span.began).time_ns,
            end_ns: span.ended.map(|at| at.time_ns),
        }
    }

    pub(crate) fn action(&self, nodes: &[String]) -> FaultAction {
        printable_action(self.span.described_action(nodes))
    }

    /// Nothing if the history has only its description. Its texts are not yet printable.
    pub(crate) fn recorded_action(&self) -> Option<&FaultAction> {
        self.span.action.as_ref()
    }

    /// The nodes of both sides; nothing if it has none: a ring, a bridge, a single direction.
    pub(crate) fn sides(&self) -> Option<[Vec<String>; 2]> {
        let printable = |side: Vec<String>| side.iter().map(|it| text::bounded(it, 40)).collect();
        self.span.sides().map(|sides| sides.map(printable))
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

fn printable_action(mut action: FaultAction) -> FaultAction {
    action.summary = action.summary.as_deref().map(text::plain);
    let sides = action.sides.iter_mut().flatten().flatten();
    for name in sides.chain(action.cuts.iter_mut().flatten()).chain(&mut action.nodes) {
        *name = text::bounded(name, 40);
    }
    action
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
    /// When the node was ready again, if the run has recorded that.
    pub(crate) back_ns: Option<u64>,
}

/// Everything in the history that is no operation, in order of time.
#[derive(Clone, Debug, Default)]
pub(crate) struct Happenings {
    pub(crate) phases: Vec<(u64, Phase)>,
    pub(crate) faults: Vec<Fault>,
    pub(crate) leaders: Vec<Leader>,
    pub(crate) deaths: Vec<Death>,
    pub(crate) clock_jumps: Vec<ClockJump>,
    pub(crate) tests: Vec<NamedTest>,
}

impl Happenings {
    pub(crate) fn of(history: &History) -> Self {
        let model = history.model();
        let leaders = model.leaders.iter().map(|it| Leader {
            time_ns: it.at.time_ns,
            node: text::bounded(&it.node, 40),
            term: it.term,
        });
        let deaths = model.exits.iter().map(|it| Death {
            time_ns: it.at.time_ns,
            node: text::bounded(&it.node, 40),
            how: text::plain(&[&[it.death.to_string()], &it.death.log[..]].concat().join("\n")),
            back_ns: it.back.map(|at| at.time_ns),
        });
        let jumps = model.clock_jumps.iter();
        let jumps = jumps.map(|it| ClockJump { node: text::bounded(&it.node, 40), ..it.clone() });
        let mut faults = Vec::from_iter(model.faults.iter().map(Fault::new));
        // A clock fault is confirmed some time after it has set the clocks.
        let first_jumps = model.clock_jumps.iter().rev().map(|it| (it.fault, it.time_ns));
        let first_jumps = std::collections::BTreeMap::from_iter(first_jumps);
        for fault in &mut faults {
            fault.start_ns = fault.start_ns.min(*first_jumps.get(&fault.id).unwrap_or(&u64::MAX));
        }
        faults.shared_sort_by_key(|fault| (fault.start_ns, fault.id));
        Self {
            phases: model.phases.iter().map(|(at, phase)| (at.time_ns, *phase)).collect(),
            faults,
            leaders: leaders.collect(),
            deaths: deaths.collect(),
            clock_jumps: jumps.collect(),
            tests: TestRun::all_in(history).flat_map(|(_, run)| run.tests).collect(),
        }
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
