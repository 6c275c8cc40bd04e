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
use nemesis::registry::{self, Verb};
use nemesis::scenario::step::{Action, StepKind, Target};
use nemesis::scenario::{Roster, describe};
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
    /// The function that a slowdown has chosen, if all of its nodes chose the same.
    function: Option<String>,
    leader: Option<String>,
}

/// A fault of a run, as the step that injects it again. Times count from the start of the main
/// phase.
#[derive(Clone, Debug, PartialEq)]
#[doc(hidden)]
pub struct TimedStep {
    pub kind: StepKind,
    /// The name of its fault.
    pub fault: String,
    pub start_ms: u64,
    /// How long it had waited for its event by then.
    pub waited_ms: u64,
    /// When it was seen to be healed.
    pub healed_ms: u64,
    /// Whether it stopped most nodes at once.
    pub hits_most: bool,
    /// Its nodes; of a partition, those of the first side.
    pub victims: BTreeSet<NodeId>,
    /// The leader when it began, unless that had crashed.
    pub leader: Option<NodeId>,
}

/// A step waits for its event at least so long.
pub const EVENT_WITHIN_MS_MIN: u64 = 10_000;

impl TimedStep {
    pub fn new(fault: &str, kind: StepKind, start_ms: u64, healed_ms: u64) -> Self {
        let (fault, victims) = (fault.to_owned(), BTreeSet::new());
        Self {
            kind,
            fault,
            start_ms,
            waited_ms: 0,
            healed_ms,
            hits_most: false,
            victims,
            leader: None,
        }
    }

    /// Whether it waited for an event of a node that was starting.
    pub fn is_at_startup(&self) -> bool {
        self.kind.event_step().is_some_and(|it| it.while_starting)
    }

    /// When it began to wait for its event, or else to act.
    pub fn armed_ms(&self) -> u64 {
        self.start_ms.saturating_sub(self.waited_ms)
    }
}

/// The steps that inject the faults of a run again, at the same times.
pub fn as_steps(history: &History, plan: &[PlannedFault], roster: &Roster) -> Vec<String> {
    let line = |step: TimedStep| {
        [StepKind::At { ms: step.armed_ms() }, step.kind].map(|it| it.print(roster)).join("; ")
    };
    timed_steps(history, plan, roster).into_iter().map(line).collect()
}

/// The faults that a run has injected, in order.
pub fn timed_steps(history: &History, plan: &[PlannedFault], roster: &Roster) -> Vec<TimedStep> {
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
                            function: None,
                            leader: crashed.or_else(|| leader.clone()),
                        },
                    );
                }
                (FaultStep::Installed | FaultStep::Indeterminate, Some(fault)) => {
                    fault.effect = Some(note);
                }
                (FaultStep::Healed | FaultStep::HealFailed, Some(fault)) => {
                    fault.end_ms = Some(time_ms);
                    let slowed =
                        <[String; 1]>::deserialize(&note.seen["links"]["slowed_functions"]);
                    fault.function = slowed.ok().map(|[function]| function);
                    fault.held_ms = fault.held_ms.or(note.seen["held_ms"].as_u64());
                }
                _ => {}
            },
            _ => {}
        }
    }
    let mut faults: Vec<Injected> = faults.into_values().filter(|it| it.effect.is_some()).collect();
    // The step that such a fault belongs to injects it again.
    faults.retain(|fault| fault.asked.seen["part_of"].is_null());
    faults.shared_sort_by_key(|fault| fault.start_ms);
    let mut steps = Vec::from_iter(faults.iter().filter_map(|fault| step(fault, plan, roster)));
    // A repetition can only fail an `assert` that it has.
    steps.extend(Evaluation::all_in(history).filter_map(|(_, it)| {
        let start_ms = it.time_ns.saturating_sub(main_ns) / 1_000_000;
        Some(TimedStep::new("assert", StepKind::parse(&it.step?, roster)?, start_ms, start_ms))
    }));
    steps.extend(AuditStep::all_in(history).filter_map(|(_, it)| {
        let kind = StepKind::parse(&it.step, roster).filter(|_| it.failure.is_none())?;
        Some(TimedStep::new(AuditStep::NAME, kind, it.start_ms, it.end_ms))
    }));
    steps.shared_sort_by_key(|step| step.start_ms);
    steps
}

/// See [`TimedStep::victims`].
fn victims(note: &FaultNote) -> BTreeSet<String> {
    let FaultAction { sides, nodes, .. } = note.action().unwrap_or_default();
    sides.map_or(nodes, |[first, _]| first).into_iter().collect()
}

fn step(fault: &Injected, plan: &[PlannedFault], roster: &Roster) -> Option<TimedStep> {
    let FaultNote { id, fault: name, seen, .. } = &fault.asked;
    let planned = plan.iter().find(|planned| planned.id == *id);
    let lasted_ms = fault.end_ms.map(|end_ms| end_ms.saturating_sub(fault.start_ms));
    let length_ms = planned.map(|it| it.stop_ms - it.start_ms).or(seen["length_ms"].as_u64());
    let length_ms = length_ms.into_iter().chain(fault.held_ms).min();
    let length_ms = length_ms.or(lasted_ms).unwrap_or(1000).max(1);
    let named = |is_meant: &dyn Fn(&String) -> bool| {
        let nodes = (0..).map(NodeId).zip(&roster.labels);
        Vec::from_iter(nodes.filter(|it| is_meant(&it.1.name)).map(|it| it.0))
    };
    let mut does =
        planned.map(|it| it.does.clone()).or_else(|| Fault::deserialize(&seen["does"]).ok());
    let mut hits_most = false;
    if let Some(Fault::Kill { on } | Fault::Pause { on } | Fault::Power { on, .. }) = &mut does
        && let Victims::Nodes(nodes) = on
    {
        // A victim that another fault had was replaced.
        let effect = &fault.effect.as_ref()?.seen;
        let taken = named(&|name| effect[name]["seen"].is_string());
        if !taken.is_empty() && seen["step"].is_null() {
            *nodes = taken;
        }
        hits_most = nodes.len() > 1 && 2 * nodes.len() > roster.labels.len();
    }
    // Histories store a step in its printed form.
    let trigger = FiredTrigger::deserialize(&seen["trigger"]).ok();
    let text = match (&trigger, seen["step"].as_str()) {
        (Some(FiredTrigger { when, hold_ms, action, .. }), _) => {
            let within_s = (2 * fault.start_ms).max(EVENT_WITHIN_MS_MIN).div_ceil(1000);
            let action = if action == Verb::HOLD.word { "" } else { action };
            format!("{when} within {within_s}s: hold {hold_ms}ms {action}")
        }
        (None, Some(text)) => text.to_owned(),
        (None, None) => describe(name, &does?, length_ms),
    };
    let hit = victims(&fault.asked);
    // A fault that cannot be injected again still counts among the causes of a finding.
    let mut kind = StepKind::parse(&text, roster).unwrap_or_else(|| StepKind::Inject {
        action: Action::Command(name.clone()),
        target: Target::OneOf(roster.victims()),
        length_ms: None,
    });
    if let (StepKind::Inject { action, .. }, Some(function), Some(delay_ms)) =
        (&mut kind, fault.function.clone(), seen["delay_ms"].as_u64())
    {
        *action = Action::Slow { function, delay_ms };
    }
    kind.set_length_ms(length_ms);
    let healed_ms = fault.end_ms.unwrap_or(fault.start_ms + length_ms);
    Some(TimedStep {
        waited_ms: trigger.as_ref().map_or(0, |it| it.waited_ms),
        hits_most: trigger.map_or(hits_most, |it| it.victim == "all"),
        victims: named(&|name| hit.contains(name)).into_iter().collect(),
        leader: named(&|name| fault.leader.as_ref() == Some(name)).pop(),
        ..TimedStep::new(name, kind, fault.start_ms, healed_ms)
    })
}
