//! The faults of a run in memory as steps at fixed times, so that the same passes shrink a plan, a
//! random schedule and a scenario.
//!
//! A case stores the steps that a plan can hold as its plan, and the others as `at TIME; STEP`.

use checkers_core::history::History;
use harness_case::TestCase;
use harness_run::verdict::injected::{TimedStep, timed_steps};
use nemesis::catalogue;
use nemesis::fault::Fault;
use nemesis::plan::PlannedFault;
use nemesis::scenario::Scenario;
use nemesis::scenario::step::{Action, StepKind, Target};
use serde::Deserialize;
use std::time::Duration;
use targets_core::links::NodeId;

#[derive(Clone)]
pub(super) struct Window {
    pub(super) start_ms: u64,
    /// It overrides the length of the step. A step that has none gets a millisecond.
    pub(super) stop_ms: u64,
    step: StepKind,
}

impl Window {
    fn new(start_ms: u64, step: StepKind) -> Self {
        Self { start_ms, stop_ms: start_ms + step.length_ms().unwrap_or(1), step }
    }

    fn exact(start_ms: u64, stop_ms: u64, name: &str, does: Fault) -> Self {
        let (action, target) = (Action::Exact(name.to_owned(), does), Target::Nodes(Vec::new()));
        Self { start_ms, stop_ms, step: StepKind::Inject { action, target, length_ms: None } }
    }

    /// See [`Fault::simpler`].
    pub(super) fn simpler(&self) -> Vec<Self> {
        let Some((Action::Exact(name, does), _)) = self.step.action() else { return Vec::new() };
        let with = |does| Self::exact(self.start_ms, self.stop_ms, name, does);
        does.simpler().into_iter().map(with).collect()
    }

    /// See [`Fault::among`].
    pub(super) fn among(mut self, kept: &[NodeId]) -> Option<Self> {
        match &mut self.step {
            StepKind::Inject { action: Action::Exact(_, does), .. } => *does = does.among(kept)?,
            StepKind::Inject { target: Target::Nodes(nodes), .. } if !nodes.is_empty() => {
                let left = (0..).map(NodeId).zip(kept).filter(|(_, old)| nodes.contains(old));
                *nodes = left.map(|(new, _)| new).collect();
                nodes.first()?;
            }
            _ => {}
        }
        Some(self)
    }
}

/// The faults of a case whose times are fixed.
pub(super) fn windows(case: &TestCase) -> Vec<Window> {
    let of_plan =
        |it: &PlannedFault| Window::exact(it.start_ms, it.stop_ms, &it.fault, it.does.clone());
    case.plan.iter().map(of_plan).chain(windows_of_scenario(case).unwrap_or_default()).collect()
}

/// Nothing unless each step of the scenario has its own time.
fn windows_of_scenario(case: &TestCase) -> Option<Vec<Window>> {
    let text = case.spec.scenario.as_ref().filter(|_| case.runs_in_memory())?;
    let steps = Vec::from_iter(Scenario::parse(text, &case.roster()).ok()?.into_steps());
    let window = |pair: &[StepKind]| match pair {
        // It would move into the plan, which has other rules.
        [_, StepKind::Inject { action: Action::Exact(..), .. }] => None,
        [
            StepKind::At { ms },
            step @ (StepKind::Inject { .. } | StepKind::AtEvent(_) | StepKind::Audit { .. }),
        ] => Some(Window::new(*ms, step.clone())),
        _ => None,
    };
    steps.chunks(2).map(window).collect()
}

/// Replaces the [`windows`] of a case.
pub(super) fn set_windows(case: &mut TestCase, mut windows: Vec<Window>) {
    windows.sort_by_key(|it| it.start_ms);
    if windows_of_scenario(case).is_some() {
        case.spec.scenario = None;
    }
    case.plan.clear();
    let mut steps = Vec::new();
    for Window { start_ms, stop_ms, mut step } in windows {
        if let StepKind::Inject { action: Action::Exact(fault, does), .. } = step {
            let id = case.plan.len() as u32 + 1;
            case.plan.push(PlannedFault { id, start_ms, stop_ms, fault, does });
            continue;
        }
        if step.length_ms().is_some() {
            step.set_length_ms(stop_ms - start_ms);
        }
        // A scenario that outlasts its run is refused.
        case.spec.time = case.spec.time.max(Duration::from_millis(start_ms + 1));
        steps.extend([StepKind::At { ms: start_ms }, step]);
    }
    if !steps.is_empty() {
        let roster = case.roster();
        case.spec.scenario =
            Some(Vec::from_iter(steps.iter().map(|it| it.print(&roster))).join("; "));
    }
}

/// The faults that a run has injected, whatever asked for them.
pub(super) fn injected(case: &TestCase, history: &History) -> Vec<Window> {
    let roster = case.roster();
    let mut spans = Vec::from_iter(
        history
            .model()
            .faults
            .iter()
            .filter(|it| it.applied.is_some() && it.request.part_of.is_none()),
    );
    let window = |step: TimedStep| {
        let span = spans.extract_if(.., |it| it.name == step.fault).next();
        let window = Window::new(step.armed_ms(), step.kind);
        let exact = span.filter(|_| window.step.event_step().is_none()).and_then(|span| {
            let (name, does) = match case.plan.iter().find(|it| it.id == span.id) {
                Some(planned) => (planned.fault.as_str(), planned.does.clone()),
                None => (
                    catalogue::fault(window.step.equivalent_fault(&roster)?)?.name,
                    Fault::deserialize(&span.request.does).ok()?,
                ),
            };
            Some(Window::exact(window.start_ms, window.stop_ms, name, does))
        });
        exact.unwrap_or(window)
    };
    timed_steps(history, &case.plan, &roster).into_iter().map(window).collect()
}
