//! The faults that a run has injected, read back from its history: those of scenarios stand in no
//! plan, and those of a plan may have been moved or have taken other nodes.

use crate::case::TestCase;
use checkers::history::History;
use checkers::history::fault_action::FaultAction;
use checkers::history::notes::{FaultNote, FaultStep, Note, Phase};
use checkers::service::AuditStep;
use checkers::service::Record;
use checkers::service::verify::Evaluation;
use checkers::sorting::SharedSort;
use nemesis::engine::FiredTrigger;
use nemesis::fault::{Fault, Victims};
use nemesis::plan::PlannedFault;
use nemesis::registry::{self, FaultType, Verb};
use nemesis::scenario::describe;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use targets::links::NodeId;

/// The faults of scenarios, without their windows.
pub fn unplanned(history: &History) -> Vec<PlannedFault> {
    let planned = |note| {
        let Note::Fault(FaultNote { id, fault, seen, .. }) = note else { return None };
        Some(PlannedFault {
            id,
            start_ms: 0,
            stop_ms: 0,
            fault,
            does: Fault::deserialize(&seen["does"]).ok()?,
        })
    };
    history.events().iter().filter_map(|event| planned(Note::from_event(history, event)?)).collect()
}

/// Each `FAULT@TARGET` of a case, with the ids of the faults that were attempted for it.
pub fn by_target(case: &TestCase, history: &History) -> BTreeMap<String, Vec<u32>> {
    let targeted = case.spec.faults.iter().filter(|value| value.contains('@'));
    let mut attempts = BTreeMap::from_iter(targeted.map(|value| (value.clone(), Vec::new())));
    if attempts.is_empty() {
        return attempts;
    }
    let asked = |event| match Note::from_event(history, event)? {
        Note::Fault(note) if note.step == FaultStep::Asked => Some(note),
        _ => None,
    };
    let scenarios = case.scenarios();
    for note in history.events().iter().filter_map(asked) {
        let turns = scenarios.iter().flat_map(nemesis::scenario::Scenario::turns);
        for (value, _) in turns.filter(|(_, step)| note.seen["schedule"] == *step) {
            attempts.entry(value.to_owned()).and_modify(|ids| ids.push(note.id));
        }
    }
    attempts
}

/// What the history says of one fault. Times count from the start of the main phase.
struct Injected {
    asked: FaultNote,
    start_ms: u64,
    effect: Option<FaultNote>,
    end_ms: Option<u64>,
    /// How long it lasted until its undo began, if the history says so.
    held_ms: Option<u64>,
    leader: Option<String>,
}

/// A fault of a run, as the step that injects it again. Times count from the start of the main
/// phase.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[doc(hidden)]
pub struct TimedStep {
    /// The name of its fault.
    pub fault: String,
    pub start_ms: u64,
    /// When it was seen to be healed.
    pub healed_ms: u64,
    /// Nothing if the step takes no length.
    pub length_ms: Option<u64>,
    /// Its text before and after the length; unused if it has a trigger.
    pub words: (String, String),
    pub trigger: Option<FiredTrigger>,
    /// Whether it stopped most nodes at once.
    pub hits_most: bool,
    /// The names of its nodes; of a partition, those of the first side.
    pub victims: BTreeSet<String>,
    /// The leader when it began, unless that had crashed.
    pub leader: Option<String>,
}

/// A step waits for its event at least so long.
const EVENT_WITHIN_MS_MIN: u64 = 10_000;

/// A duration as steps write it.
pub fn seconds(ms: u64) -> String {
    format!("{}s", ms as f64 / 1e3)
}

/// Splits the action of a step before the words that say what survives it.
pub fn split_survivors(action: &str) -> (&str, &str) {
    action.split_at(action.find(" keeping ").unwrap_or(action.len()))
}

fn takes_length(fault: &str) -> bool {
    fault != Verb::HOLD.name && !registry::find(fault).is_some_and(FaultType::is_rolling)
}

impl TimedStep {
    /// Whether it waited for an event of a node that was starting.
    pub fn is_at_startup(&self) -> bool {
        self.trigger.as_ref().is_some_and(|it| it.while_starting)
    }

    /// When it began to wait for its event, or else to act.
    pub fn armed_ms(&self) -> u64 {
        self.start_ms.saturating_sub(self.trigger.as_ref().map_or(0, |it| it.waited_ms))
    }

    /// How long it waits for its event at most.
    pub fn within_ms(&self) -> u64 {
        let within_ms = (2 * self.start_ms).max(EVENT_WITHIN_MS_MIN).next_multiple_of(1000);
        self.trigger.as_ref().map_or(0, |_| within_ms)
    }

    pub fn text(&self) -> String {
        let length_ms = self.length_ms.filter(|_| takes_length(&self.fault));
        let length = length_ms.map(|ms| format!(" for {}", seconds(ms))).unwrap_or_default();
        let Some(FiredTrigger { when, hold_ms, action, .. }) = &self.trigger else {
            return format!("{}{length}{}", self.words.0, self.words.1);
        };
        let reaction = match (action.as_str(), *hold_ms) {
            ("hold", ms) => format!("hold {}", seconds(ms)),
            (_, 0) => format!("{action}{length}"),
            (_, ms) => format!("hold {ms}ms then {action}{length}"),
        };
        format!("{when} within {}: {reaction}", seconds(self.within_ms()))
    }
}

/// The steps that inject the faults of a run again, at the same times. `names` are its nodes.
pub fn as_steps(history: &History, plan: &[PlannedFault], names: &[String]) -> Vec<String> {
    let line = |step: &TimedStep| format!("at {}; {}", seconds(step.armed_ms()), step.text());
    timed_steps(history, plan, names).iter().map(line).collect()
}

/// The faults that a run has injected, in order.
pub fn timed_steps(history: &History, plan: &[PlannedFault], names: &[String]) -> Vec<TimedStep> {
    let (mut faults, mut main_ns) = (BTreeMap::<u32, Injected>::new(), 0);
    let mut leader = None;
    for event in history.events() {
        let time_ms = event.time_ns.saturating_sub(main_ns) / 1_000_000;
        match Note::from_event(history, event) {
            Some(Note::Phase(Phase::Main)) => main_ns = event.time_ns,
            Some(Note::Leader { node, .. }) => leader = Some(node),
            Some(Note::Fault(note)) => match (note.step, faults.get_mut(&note.id)) {
                (FaultStep::Asked, _) => {
                    let is_crash =
                        registry::implies(registry::class_of(&note.fault), Verb::KILL.name);
                    let crashed =
                        leader.take_if(|it: &mut String| is_crash && victims(&note).contains(it));
                    faults.insert(
                        note.id,
                        Injected {
                            asked: note,
                            start_ms: time_ms,
                            effect: None,
                            end_ms: None,
                            held_ms: None,
                            leader: crashed.or_else(|| leader.clone()),
                        },
                    );
                }
                (FaultStep::Installed | FaultStep::Indeterminate, Some(fault)) => {
                    fault.effect = Some(note);
                }
                (FaultStep::Healed | FaultStep::HealFailed, Some(fault)) => {
                    fault.end_ms = Some(time_ms);
                    fault.held_ms = fault.held_ms.or(note.seen["held_ms"].as_u64());
                }
                _ => {}
            },
            _ => {}
        }
    }
    let mut faults: Vec<Injected> = faults.into_values().filter(|it| it.effect.is_some()).collect();
    faults.shared_sort_by_key(|fault| fault.start_ms);
    let mut steps = Vec::from_iter(faults.iter().filter_map(|fault| step(fault, plan, names)));
    // A repetition can only fail an `assert` that it has.
    steps.extend(Evaluation::all_in(history).filter_map(|(_, it)| {
        let (start_ms, words) =
            (it.time_ns.saturating_sub(main_ns) / 1_000_000, (it.step?, String::new()));
        Some(TimedStep {
            fault: "assert".to_owned(),
            start_ms,
            healed_ms: start_ms,
            words,
            ..TimedStep::default()
        })
    }));
    steps.extend(AuditStep::all_in(history).filter(|(_, it)| it.failure.is_none()).map(
        |(_, it)| TimedStep {
            fault: AuditStep::NAME.to_owned(),
            start_ms: it.start_ms,
            healed_ms: it.end_ms,
            words: (it.step, String::new()),
            ..TimedStep::default()
        },
    ));
    steps.shared_sort_by_key(|step| step.start_ms);
    steps
}

/// See [`TimedStep::victims`].
pub fn victims(note: &FaultNote) -> BTreeSet<String> {
    let FaultAction { sides, nodes, .. } = note.action().unwrap_or_default();
    sides.map_or(nodes, |[first, _]| first).into_iter().collect()
}

fn step(fault: &Injected, plan: &[PlannedFault], names: &[String]) -> Option<TimedStep> {
    let FaultNote { id, fault: name, seen, .. } = &fault.asked;
    let planned = plan.iter().find(|planned| planned.id == *id);
    let lasted_ms = fault.end_ms.map(|end_ms| end_ms.saturating_sub(fault.start_ms));
    let length_ms = planned.map(|it| it.stop_ms - it.start_ms).or(seen["length_ms"].as_u64());
    let length_ms = length_ms.into_iter().chain(fault.held_ms).min();
    let length_ms = length_ms.or(lasted_ms).unwrap_or(1000).max(1);
    let mut step = TimedStep {
        fault: name.clone(),
        start_ms: fault.start_ms,
        healed_ms: fault.end_ms.unwrap_or(fault.start_ms + length_ms),
        length_ms: takes_length(name).then_some(length_ms),
        trigger: FiredTrigger::deserialize(&seen["trigger"]).ok(),
        victims: victims(&fault.asked),
        leader: fault.leader.clone(),
        ..TimedStep::default()
    };
    if let Some(trigger) = &step.trigger {
        step.hits_most = trigger.victim == "all";
        return Some(step);
    }
    let are_most = |nodes: &[NodeId]| nodes.len() > 1 && 2 * nodes.len() > names.len();
    if let Some(text) = seen["step"].as_str() {
        step.words.0 = text.to_owned();
        if let Ok(Fault::Kill { on } | Fault::Pause { on } | Fault::Power { on, .. }) =
            Fault::deserialize(&seen["does"])
            && let Victims::Nodes(nodes) = on
        {
            step.hits_most = are_most(&nodes);
        }
        return Some(step);
    }
    let mut does =
        planned.map(|it| it.does.clone()).or_else(|| Fault::deserialize(&seen["does"]).ok())?;
    if let Fault::Kill { on } | Fault::Pause { on } | Fault::Power { on, .. } = &mut does
        && let Victims::Nodes(nodes) = on
    {
        // A victim that another fault had was replaced.
        let effect = &fault.effect.as_ref()?.seen;
        let was_taken = |(_, name): &(NodeId, &String)| effect[name.as_str()]["seen"].is_string();
        let taken: Vec<NodeId> =
            (0..).map(NodeId).zip(names).filter(was_taken).map(|it| it.0).collect();
        if !taken.is_empty() {
            *nodes = taken;
        }
        step.hits_most = are_most(nodes);
    }
    let text = describe(name, &does, length_ms);
    let (before, after) = text.split_once(&format!(" for {}", seconds(length_ms)))?;
    step.words = (before.to_owned(), after.to_owned());
    Some(step)
}
