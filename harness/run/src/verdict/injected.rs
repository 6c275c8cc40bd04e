//! The faults that a run has injected, read back from its history: those of scenarios stand in no
//! plan, and those of a plan may have been moved or have taken other nodes.

use checkers_core::history::History;
use checkers_core::history::fault_action::FaultAction;
use checkers_core::history::model::{FaultSpan, Moment};
use checkers_core::history::notes::Phase;
use checkers_core::service::verify::Evaluation;
use checkers_core::service::{AuditStep, Record};
use checkers_core::sorting::SharedSort;
use harness_case::TestCase;
use nemesis::engine::FiredTrigger;
use nemesis::fault::{Fault, Victims};
use nemesis::plan::PlannedFault;
use nemesis::registry::{self, Verb};
use nemesis::scenario::step::{Action, StepKind, Target};
use nemesis::scenario::{Roster, describe};
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use targets_core::links::NodeId;

/// The faults of scenarios, without their windows.
pub fn unplanned(history: &History) -> Vec<PlannedFault> {
    let planned = |it: &FaultSpan| {
        let does = Option::deserialize(&it.request.does).ok()??;
        Some(PlannedFault { id: it.id, start_ms: 0, stop_ms: 0, fault: it.name.clone(), does })
    };
    history.model().faults.iter().filter_map(planned).collect()
}

/// Each `FAULT@TARGET` of a case, with the ids of the faults that were attempted for it.
pub fn by_target(case: &TestCase, history: &History) -> BTreeMap<String, Vec<u32>> {
    let targeted = case.spec.faults.iter().filter(|value| value.contains('@'));
    let mut attempts = BTreeMap::from_iter(targeted.map(|value| (value.clone(), Vec::new())));
    if attempts.is_empty() {
        return attempts;
    }
    let scenarios = case.scenarios();
    for fault in history.model().faults.iter().filter(|fault| fault.is_requested) {
        let turns = scenarios.iter().flat_map(nemesis::scenario::Scenario::turns);
        for (value, _) in turns.filter(|(_, step)| fault.request.schedule.as_deref() == Some(step))
        {
            attempts.entry(value.to_owned()).and_modify(|ids| ids.push(fault.id));
        }
    }
    attempts
}

/// A fault of a run, as the step that injects it again. Times count from the start of the main
/// phase.
#[derive(Clone, Debug, PartialEq)]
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
    let model = history.model();
    let main_ns = model.phase_start(Phase::Main).map_or(0, |at| at.time_ns);
    let (mut steps, mut elections, mut leader) =
        (Vec::new(), model.leaders.iter().peekable(), None);
    // Later faults belong to the comparison of views, which a repetition has anyway.
    let is_of_views = |it: &FaultSpan| model.phase_at(it.began.index) == Some(Phase::FinalReads);
    for fault in model.faults.iter().filter(|fault| fault.is_requested && !is_of_views(fault)) {
        while let Some(elected) = elections.next_if(|it| it.at < fault.began) {
            leader = Some(&elected.node);
        }
        // The step that a part belongs to injects it again.
        if fault.applied.is_some() && fault.request.part_of.is_none() {
            steps.extend(step(fault, main_ns, leader, plan, roster));
        }
        let is_crash = registry::implies(registry::class_of(&fault.name), Verb::KILL.name);
        leader.take_if(|it| is_crash && victims(fault).contains(*it));
    }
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
fn victims(fault: &FaultSpan) -> BTreeSet<String> {
    let FaultAction { sides, nodes, .. } = fault.request.action.clone().unwrap_or_default();
    sides.map_or(nodes, |[first, _]| first).into_iter().collect()
}

fn step(
    fault: &FaultSpan,
    main_ns: u64,
    leader: Option<&String>,
    plan: &[PlannedFault],
    roster: &Roster,
) -> Option<TimedStep> {
    let FaultSpan { id, name, request, undos, .. } = fault;
    let time_ms = |at: Moment| at.time_ns.saturating_sub(main_ns) / 1_000_000;
    let (start_ms, end_ms) = (time_ms(fault.began), undos.last().map(|it| time_ms(it.at)));
    let planned = plan.iter().find(|planned| planned.id == *id);
    let lasted_ms = end_ms.map(|end_ms| end_ms.saturating_sub(start_ms));
    let length_ms = planned.map(|it| it.stop_ms - it.start_ms).or(request.length_ms);
    let length_ms = length_ms.into_iter().chain(undos.iter().find_map(|it| it.held_ms)).min();
    let length_ms = length_ms.or(lasted_ms).unwrap_or(1000).max(1);
    let named = |is_meant: &dyn Fn(&String) -> bool| {
        let nodes = (0..).map(NodeId).zip(&roster.labels);
        Vec::from_iter(nodes.filter(|it| is_meant(&it.1.name)).map(|it| it.0))
    };
    let mut does =
        Fault::deserialize(&request.does).ok().or_else(|| planned.map(|it| it.does.clone()));
    let mut hits_most = false;
    if let Some(Fault::Kill { on } | Fault::Pause { on } | Fault::Power { on, .. }) = &mut does
        && let Victims::Nodes(nodes) = on
    {
        // A victim that another fault had was replaced.
        let taken = named(&|name| fault.killed.contains(name) || fault.paused.contains(name));
        if !taken.is_empty() && request.step.is_none() {
            *nodes = taken;
        }
        hits_most = nodes.len() > 1 && 2 * nodes.len() > roster.labels.len();
    }
    // Histories store a step in its printed form.
    let trigger = FiredTrigger::deserialize(&request.trigger).ok();
    let text = match (&trigger, request.step.as_deref()) {
        (Some(FiredTrigger { when, hold_ms, action, .. }), _) => {
            let within_s = (2 * start_ms).max(EVENT_WITHIN_MS_MIN).div_ceil(1000);
            let action = if action == Verb::HOLD.word { "" } else { action };
            format!("{when} within {within_s}s: hold {hold_ms}ms {action}")
        }
        (None, Some(text)) => text.to_owned(),
        (None, None) => describe(name, &does?, length_ms),
    };
    let hit = victims(fault);
    // A fault that cannot be injected again still counts among the causes of a finding.
    let mut kind = StepKind::parse(&text, roster).unwrap_or_else(|| StepKind::Inject {
        action: Action::Command(name.clone()),
        target: Target::OneOf(roster.victims()),
        length_ms: None,
    });
    if let (StepKind::Inject { action, .. }, Some([function]), Some(delay_ms)) =
        (&mut kind, undos.last().map(|it| &it.slowed_functions[..]), request.delay_ms)
    {
        *action = Action::Slow { function: function.clone(), delay_ms };
    }
    kind.set_length_ms(length_ms);
    let healed_ms = end_ms.unwrap_or(start_ms + length_ms);
    Some(TimedStep {
        waited_ms: trigger.as_ref().map_or(0, |it| it.waited_ms),
        hits_most: trigger.map_or(hits_most, |it| it.victim == "all"),
        victims: named(&|name| hit.contains(name)).into_iter().collect(),
        leader: named(&|name| leader == Some(name)).pop(),
        ..TimedStep::new(name, kind, start_ms, healed_ms)
    })
}
