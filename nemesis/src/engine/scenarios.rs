//! Following scenarios: each takes its next step when the one before is done.
//!
//! A step that cannot be finished is reported as a skipped fault called `scenario`, which makes the
//! run `unknown`. The scenario's faults are then undone, and it ends.

use super::at_event::{Outcome, Waiting};
use super::nodes::NodeState;
use super::relative::EarlierVictims;
use super::{CommandRunner, Engine, Stage, Step as FaultStep};
use crate::fault::{Fault, Victims};
use crate::plan::PlannedFault;
use crate::registry::{FaultType, Mechanism};
use crate::scenario::step::FaultSelector;
use crate::scenario::{Action, EventStep, Roster, Scenario, Step, StepKind, Target};
use crate::shape::Shape;
use serde_json::{Value, json};
use targets::environment::Environment;
use targets::links::NodeId;

/// The end of a fault that lasts until it is healed.
const UNTIL_HEALED_MS: u64 = u64::MAX / 4;

/// How long a step waits for its target.
const TARGET_WITHIN_MS: u64 = 60_000;

/// A burst of load begins so long before a fault, and lasts so long after a change.
const BURST_BEFORE_MS: u64 = 80;
const BURST_AFTER_MS: u64 = 120;

/// How far a scenario is.
#[derive(Debug, Default)]
pub(super) struct Progress {
    scenario: Scenario,
    position: usize,
    /// When the current step began.
    pub(super) since_ms: u64,
    /// Once the step has its target: the nodes whose turn is still to come.
    queue: Option<Vec<NodeId>>,
    /// The fault that the step waits for.
    awaited: Option<u32>,
    /// The faults that `heal` undoes.
    pub(super) injected: Vec<u32>,
    has_injected: bool,
    victims: EarlierVictims,
    /// The nodes of the current step.
    chosen: Vec<NodeId>,
    /// Who led when the last fault began.
    last_leader: Option<NodeId>,
    /// The current step, if it waits for an event.
    waiting: Option<Waiting>,
    /// Earlier steps that still wait for theirs.
    background: Vec<Waiting>,
    /// The current step, if it is an `assert` whose commands run.
    assertion: Option<super::invariants::Running>,
    /// What is left of the current step, if it is an `audit`.
    pub(super) audit: std::collections::VecDeque<AuditPart>,
}

/// A part of an `audit` step.
#[derive(Clone, Debug)]
pub(super) enum AuditPart {
    Step(Box<StepKind>),
    /// Prolongs the faults that keep a minority away, and ends all others.
    KeepMinorityAway {
        is_optional: bool,
    },
    /// Waits for the clients, while these faults keep these nodes away.
    AwaitService {
        kept: Vec<u32>,
        away: Vec<NodeId>,
    },
    Quiet {
        ms: u64,
    },
}

impl Progress {
    pub(super) fn new(scenario: Scenario, since_ms: u64) -> Self {
        Self { scenario, since_ms, ..Self::default() }
    }

    pub(super) fn step(&self) -> Option<&Step> {
        self.scenario.steps.get(self.position)
    }

    pub(super) fn finish_step(&mut self, now_ms: u64) {
        self.position += 1;
        self.begin_again(now_ms);
    }

    /// Forgets the time and the target of the current step, for its next part.
    pub(super) fn begin_again(&mut self, now_ms: u64) {
        (self.since_ms, self.queue) = (now_ms, None);
    }

    /// Exchanges what earlier steps have left for later ones.
    pub(super) fn swap_history(&mut self, other: &mut Self) {
        std::mem::swap(&mut self.injected, &mut other.injected);
        std::mem::swap(&mut self.victims, &mut other.victims);
        std::mem::swap(&mut self.last_leader, &mut other.last_leader);
        std::mem::swap(&mut self.background, &mut other.background);
    }

    /// See [`Engine::idle_until`].
    pub(super) fn idle_until_ms(&self) -> u64 {
        let step_ms = match self.step().map(|step| &step.kind) {
            Some(StepKind::Wait { ms }) => self.since_ms.saturating_add(*ms),
            Some(StepKind::At { ms }) => *ms,
            _ => u64::MAX,
        };
        self.waiting.iter().chain(&self.background).map(Waiting::due_ms).fold(step_ms, u64::min)
    }
}

impl<E: Environment> Engine<E> {
    /// Follows these scenarios beside the plan. Random choices, also those of the plan, then leave
    /// out the nodes that the roster spares.
    pub fn follow(
        &mut self,
        scenarios: Vec<Scenario>,
        roster: Roster,
        runner: Option<Box<dyn CommandRunner>>,
    ) {
        self.removals.note_other_faults(&self.waiting, &scenarios);
        self.scenarios = scenarios.into_iter().map(|it| Progress::new(it, 0)).collect();
        (self.roster, self.runner) = (roster, runner.map(std::panic::AssertUnwindSafe));
    }

    /// Whether a fault is imminent, or has just begun or ended, or a leader was just elected.
    pub fn is_near_fault(&self) -> bool {
        let soon_ms = self.now_ms + BURST_BEFORE_MS;
        let is_imminent = |progress: &Progress| {
            let mut steps = progress.scenario.steps[progress.position..].iter().map(|it| &it.kind);
            let due_ms = match steps.next() {
                Some(StepKind::Wait { ms }) => progress.since_ms + ms,
                Some(StepKind::At { ms }) => *ms,
                // Events come with load, and a hold is meant to let requests overtake it.
                _ => return progress.waiting.is_some() || !progress.audit.is_empty(),
            };
            due_ms <= soon_ms
                && matches!(steps.next(), Some(StepKind::Inject { .. } | StepKind::AtEvent(_)))
        };
        self.now_ms < self.last_change_ms + BURST_AFTER_MS
            || self.waiting.front().is_some_and(|planned| planned.start_ms <= soon_ms)
            || self.scenarios.iter().any(is_imminent)
    }

    /// Whether a scenario, a command or a graceful stop is under way.
    pub(super) fn follows_steps(&self) -> bool {
        !(self.scenarios.is_empty()
            && self.commands.is_empty()
            && self.caller_kills.is_empty()
            && self.stopping.is_empty()
            && self.removals.is_empty())
    }

    /// Whether this fault was drawn for `--faults`, and is not a step that the user wrote.
    pub(super) fn is_drawn_step(&self, id: u32) -> bool {
        let mut drawn = self.scenarios.iter().filter(|it| it.scenario.latest_fault_ms.is_some());
        drawn.any(|it| it.awaited == Some(id))
    }

    pub(super) fn progress_scenarios(&mut self) {
        if !self.follows_steps() {
            return;
        }
        self.progress_stops();
        self.kill_callers();
        self.progress_commands();
        self.progress_removals();
        let mut scenarios = std::mem::take(&mut self.scenarios);
        scenarios.retain_mut(|progress| self.advance(progress));
        self.scenarios = scenarios;
    }

    /// A violation or the user has ended the main phase, and not its time limit.
    #[doc(hidden)]
    pub fn note_stop(&mut self) {
        self.was_stopped = true;
    }

    /// The main phase is over: no further step is taken, and commands are undone.
    pub(super) fn end_scenarios(&mut self) {
        for mut progress in std::mem::take(&mut self.scenarios) {
            let is_begun = progress.queue.as_ref().is_some_and(Vec::is_empty);
            let next = progress.position + usize::from(is_begun);
            let mut rest = progress.scenario.steps[next..].iter();
            let matters = |step: &Step| {
                matches!(
                    step.kind,
                    StepKind::Inject { .. }
                        | StepKind::Assert { .. }
                        | StepKind::Audit { .. }
                        | StepKind::AwaitLeader { is_optional: false, .. }
                        | StepKind::AtEvent(EventStep { is_optional: false, .. })
                )
            };
            let is_required = progress.scenario.latest_fault_ms.is_none()
                || !progress.has_injected
                || next < progress.scenario.required_steps;
            if is_required && rest.any(matters) {
                self.give_up(
                    &mut progress,
                    if self.was_stopped { "the run was stopped" } else { "--time was over" },
                );
            } else {
                self.require_an_event(&mut progress);
            }
            self.disarm(&mut progress);
        }
        let ids = self
            .commands
            .iter()
            .map(|it| it.id)
            .chain(self.stopping.iter().map(|it| it.planned.id));
        for id in ids.collect::<Vec<_>>() {
            self.end_fault(id);
        }
    }

    pub(super) fn progress_background(&mut self, progress: &mut Progress) {
        progress.background.retain_mut(|waiting| match self.progress_event(waiting) {
            Outcome::Pending => true,
            Outcome::Missed => false,
            Outcome::Injected(id) => {
                progress.injected.push(id);
                progress.has_injected = true;
                false
            }
        });
    }

    /// Takes the steps that can be taken now, and says whether any are left.
    fn advance(&mut self, progress: &mut Progress) -> bool {
        self.progress_background(progress);
        while let Some(kind) =
            progress.scenario.steps.get(progress.position).map(|it| it.kind.clone())
        {
            let is_late = progress.scenario.latest_fault_ms.is_some_and(|ms| self.now_ms > ms);
            let is_fault = matches!(kind, StepKind::Inject { .. });
            if is_late
                && is_fault
                && progress.has_injected
                && progress.queue.is_none()
                && progress.position >= progress.scenario.required_steps
            {
                return false;
            }
            match self.take_step(progress, &kind) {
                Ok(false) => return true,
                Ok(true) => progress.finish_step(self.now_ms),
                Err(why) => {
                    self.give_up(progress, &why);
                    return false;
                }
            }
        }
        if progress.background.is_empty() {
            self.require_an_event(progress);
        }
        !progress.background.is_empty()
    }

    /// Each optional event may fail to come, but a scenario without any fault has tested nothing.
    fn require_an_event(&mut self, progress: &mut Progress) {
        let is_event = |step: &Step| matches!(step.kind, StepKind::AtEvent(_));
        let first = progress.scenario.steps.iter().position(is_event);
        if let Some(position) = first.filter(|_| !progress.has_injected) {
            progress.position = position;
            self.give_up(progress, "none of the scenario's events came");
        }
    }

    /// Leaves a scenario only its waits, heals and assertions.
    pub(super) fn drop_faults_of(&mut self, progress: &mut Progress) {
        self.disarm(progress);
        // A step that has begun goes on, but to no further node.
        progress.queue.iter_mut().for_each(Vec::clear);
        let (next, mut has_dropped) = (
            progress.position
                + usize::from(progress.awaited.is_some() || !progress.audit.is_empty()),
            false,
        );
        for step in &mut progress.scenario.steps[next..] {
            match &mut step.kind {
                StepKind::Inject { .. }
                | StepKind::AtEvent(_)
                | StepKind::Audit { fault: Some(_), .. } => {
                    (step.kind, has_dropped) = (StepKind::Wait { ms: 0 }, true);
                }
                StepKind::AwaitLeader { is_new, .. } if has_dropped => *is_new = false,
                _ => {}
            }
        }
    }

    pub(super) fn disarm(&mut self, progress: &mut Progress) {
        for mut waiting in progress.background.drain(..).chain(progress.waiting.take()) {
            self.end_hold(&mut waiting);
        }
    }

    fn await_event(&mut self, progress: &mut Progress, step: &EventStep) -> Result<bool, String> {
        let mut waiting = match (progress.waiting.take(), &step.target) {
            (Some(waiting), _) => waiting,
            (None, Target::Relative(relative)) => {
                let nodes = self.resolve(*relative, &progress.victims).unwrap_or_default();
                self.arm(&EventStep { target: Target::Nodes(nodes), ..step.clone() })?
            }
            (None, _) => self.arm(step)?,
        };
        if step.is_in_background {
            progress.background.push(waiting);
            return Ok(true);
        }
        let leader = self.running_leader().map(|(leader, _)| leader);
        match self.progress_event(&mut waiting) {
            Outcome::Pending => {
                progress.waiting = Some(waiting);
                return Ok(false);
            }
            Outcome::Missed if step.is_optional => {}
            Outcome::Missed => {
                return Err(format!("no such event within {} s", step.within_ms as f64 / 1000.0));
            }
            Outcome::Injected(id) => {
                progress.injected.push(id);
                progress.has_injected = true;
                self.remember_victims(&mut progress.victims, id, waiting.victim().as_slice());
                progress.last_leader = leader.or(progress.last_leader);
            }
        }
        Ok(true)
    }

    fn give_up(&mut self, progress: &mut Progress, why: &str) {
        self.disarm(progress);
        self.is_ended |= progress.scenario.has_end();
        let (id, step) = (self.next_id(), &progress.scenario.steps[progress.position].text);
        let text = format!("step {} ({step})", progress.position + 1);
        self.report_command(id, "scenario", FaultStep::Asked, text.clone(), Value::Null);
        self.report_command(
            id,
            "scenario",
            FaultStep::Skipped,
            format!("{text}: {why}"),
            Value::Null,
        );
        for id in std::mem::take(&mut progress.injected) {
            self.end_fault(id);
        }
    }

    /// Works on a step, and says whether it is done.
    pub(super) fn take_step(
        &mut self,
        progress: &mut Progress,
        step: &StepKind,
    ) -> Result<bool, String> {
        let waited_ms = self.now_ms - progress.since_ms;
        match step {
            StepKind::Wait { ms } => Ok(waited_ms >= *ms),
            StepKind::At { ms } => Ok(self.now_ms >= *ms),
            StepKind::AwaitLeader { is_new, within_ms, is_optional } => match self.running_leader()
            {
                Some((leader, _)) if !is_new || Some(leader) != progress.last_leader => Ok(true),
                _ if *is_optional => Ok(waited_ms > *within_ms),
                _ if waited_ms > *within_ms => {
                    Err(format!("none within {} s", *within_ms as f64 / 1000.0))
                }
                _ => Ok(false),
            },
            StepKind::Heal => {
                for id in &progress.injected {
                    self.end_fault(*id);
                }
                progress.injected.retain(|id| self.is_in_force(*id));
                Ok(progress.injected.is_empty())
            }
            StepKind::HealOnly(selector) => {
                let ids = self.select_faults(selector, progress);
                ids.iter().for_each(|id| self.end_fault(*id));
                Ok(ids.is_empty())
            }
            StepKind::Inject { action, target, length_ms } => {
                self.inject(progress, action, target, *length_ms)
            }
            StepKind::AtEvent(step) => self.await_event(progress, step),
            StepKind::Assert { name, target } => {
                if progress.assertion.is_none() {
                    let nodes = match target.as_ref().map(|it| self.choose(it, &progress.victims)) {
                        Some(None) if waited_ms > TARGET_WITHIN_MS => {
                            return Err("its target is unknown or down".to_owned());
                        }
                        Some(None) => return Ok(false),
                        nodes => nodes.flatten(),
                    };
                    progress.assertion = Some(self.begin_assertion(name.clone(), nodes)?);
                }
                let text = &progress.scenario.steps[progress.position].text;
                Ok(progress.assertion.take_if(|it| self.finish_assertion(it, text)).is_some())
            }
            StepKind::Audit { audit, fault } => self.take_audit(progress, *audit, fault.as_ref()),
            StepKind::End => {
                self.disarm(progress);
                self.is_ended = true;
                Ok(true)
            }
        }
    }

    /// Only those that are in force.
    pub(super) fn select_faults(&self, selector: &FaultSelector, progress: &Progress) -> Vec<u32> {
        let mut ids = match selector {
            FaultSelector::Number(id) => vec![*id],
            FaultSelector::Nodes(nodes) => {
                let involves =
                    |id: &u32| nodes.iter().any(|it| self.involved.contains(&(*id, *it)));
                progress.injected.iter().copied().filter(involves).collect()
            }
        };
        ids.retain(|id| self.is_in_force(*id));
        ids
    }

    fn inject(
        &mut self,
        progress: &mut Progress,
        action: &Action,
        target: &Target,
        length_ms: Option<u64>,
    ) -> Result<bool, String> {
        let is_rolling = action.is(FaultType::is_rolling);
        let has_begun = progress.awaited.is_some();
        if let Some(id) = progress.awaited {
            let has_failed =
                self.index_of(id).is_some_and(|at| matches!(self.active[at].stage, Stage::Failed));
            match is_rolling {
                true if has_failed => return Err("a node did not come back".to_owned()),
                true if self.is_in_force(id) => return Ok(false),
                false if self.is_being_applied(id) => return Ok(false),
                _ => (progress.awaited, progress.since_ms) = (None, self.now_ms),
            }
        }
        // The clients are a target without nodes.
        let is_new = matches!(action, Action::Directed(..)) && !has_begun;
        if progress.queue.is_none() {
            progress.queue = self.choose(target, &progress.victims);
            progress.chosen = progress.queue.clone().unwrap_or_default();
            progress.last_leader =
                self.running_leader().map(|(leader, _)| leader).or(progress.last_leader);
        }
        let is_one_by_one =
            action.is(FaultType::is_shutdown) || matches!(action, Action::Command(_));
        let nodes = match &progress.queue {
            Some(queue) if queue.is_empty() && !is_new && !matches!(action, Action::Exact(..)) => {
                return Ok(true);
            }
            Some(queue) => Some(&queue[..if is_one_by_one { 1 } else { queue.len() }]),
            None => None,
        };
        // A node that is on its way back is worth waiting for.
        let is_starting = |node: &NodeId| matches!(self.state(*node), NodeState::Starting { .. });
        let is_away = |node: &NodeId| is_one_by_one && self.state(*node) != NodeState::Up;
        let takes_processes = !matches!(action, Action::Isolate(_) | Action::Directed(..));
        let lacks_room = |node: &NodeId| is_rolling && !self.has_room_to_stop(*node);
        let is_ready = |nodes: &&[NodeId]| {
            !takes_processes
                || !nodes.iter().any(|it| is_starting(it) || is_away(it) || lacks_room(it))
        };
        let nodes = nodes.filter(is_ready).map(<[NodeId]>::to_vec);
        let aimed = nodes
            .and_then(|it| Some((self.choose_other_side(action, &it, &progress.victims)?, it)));
        let Some((aimed, nodes)) = aimed else {
            let patience_ms =
                TARGET_WITHIN_MS.max(self.options.serving_deadline.as_millis() as u64);
            if self.is_any_booting() {
                progress.since_ms = self.now_ms;
            }
            let is_over = self.now_ms - progress.since_ms > patience_ms;
            return if is_over {
                Err("its target is unknown or down".to_owned())
            } else {
                Ok(false)
            };
        };
        progress.queue.iter_mut().for_each(|queue| drop(queue.drain(..nodes.len())));
        let id = self.next_id();
        let stop_ms = self.stop_after(length_ms);
        let mut seen = json!({ "length_ms": length_ms });
        if let Some(text) = symbolic_step(action, target) {
            seen["step"] = text.into();
        } else if let Action::PowerOff(Some(_)) = action {
            seen["step"] =
                format!("power-off {}{}", Victims::Nodes(nodes.clone()), action.keeping()).into();
        }
        let first_report = self.happened.len();
        self.begin_action(id, &aimed, nodes, stop_ms, seen);
        self.remember_victims(&mut progress.victims, id, &progress.chosen);
        // A step of a random schedule has to take effect only once.
        if progress.scenario.latest_fault_ms.is_some()
            && let Some(super::Happened::Fault { seen, .. }) = self.happened.get_mut(first_report)
        {
            seen["schedule"] = progress.scenario.steps[progress.position].text.as_str().into();
        }
        progress.injected.push(id);
        progress.has_injected = true;
        // A fault with a length lets the next step overlap it at once.
        let is_done =
            !is_one_by_one && (length_ms.is_some() || matches!(action, Action::Exact(..)));
        progress.awaited = (!is_done).then_some(id);
        Ok(is_done)
    }

    /// The action, with the nodes after `from` if it is a cut; nothing while they are not known.
    fn choose_other_side(
        &mut self,
        action: &Action,
        nodes: &[NodeId],
        earlier: &EarlierVictims,
    ) -> Option<Action> {
        match action {
            Action::Isolate(Some(from)) if !matches!(from, Target::Nodes(_)) => {
                let mut other = self.choose(from, earlier)?;
                other.retain(|node| !nodes.contains(node));
                (!other.is_empty()).then_some(Action::Isolate(Some(Target::Nodes(other))))
            }
            Action::Directed(directed, Some(to)) => {
                let mut receivers = self.choose(to, earlier)?;
                let are_clients = *to == Target::Nodes(Vec::new());
                receivers.retain(|node| nodes != [*node]);
                (are_clients || !receivers.is_empty())
                    .then(|| Action::Directed(directed.clone(), Some(Target::Nodes(receivers))))
            }
            _ => Some(action.clone()),
        }
    }

    /// The nodes of a target; nothing while they are not known.
    fn choose(&mut self, target: &Target, earlier: &EarlierVictims) -> Option<Vec<NodeId>> {
        let leader = self.running_leader().map(|(leader, _)| leader);
        let mut pool = match target {
            Target::Nodes(nodes) => return Some(nodes.clone()),
            Target::Leader => return Some(vec![leader?]),
            Target::Relative(relative) => return self.resolve(*relative, earlier),
            Target::OneOf(nodes) => nodes.clone(),
            Target::Follower => {
                let leader = leader?;
                self.roster.candidates.iter().copied().filter(|node| *node != leader).collect()
            }
        };
        // Waiting would not bring these back, and the step reports why it is skipped.
        if !pool.iter().all(|node| self.is_beyond_repair(*node)) {
            pool.retain(|node| self.state(*node) == NodeState::Up);
        }
        Some(vec![*self.stream.pick(&pool)?])
    }

    /// The end of a fault that begins now.
    pub(super) fn stop_after(&self, length_ms: Option<u64>) -> u64 {
        length_ms.map_or(UNTIL_HEALED_MS, |ms| self.now_ms + ms.max(1))
    }

    /// `seen` is what the history says about the step.
    pub(super) fn begin_action(
        &mut self,
        id: u32,
        action: &Action,
        nodes: Vec<NodeId>,
        stop_ms: u64,
        mut seen: Value,
    ) {
        let other_side = match action {
            Action::Isolate(Some(Target::Nodes(other)))
            | Action::Directed(_, Some(Target::Nodes(other))) => other.clone(),
            Action::Exact(_, fault) => fault.named_nodes(),
            _ => Vec::new(),
        };
        self.involved.extend(nodes.iter().chain(&other_side).map(|node| (id, *node)));
        let mut others = self.roster.victims();
        others.retain(|node| !nodes.contains(node));
        let does = match action {
            Action::Command(name) => {
                return self.begin_command((id, stop_ms), name, nodes[0], seen);
            }
            Action::Named(fault, pattern) => match fault.mechanism {
                Mechanism::Planned(entry) => entry.draw_among(&nodes, &others, &mut self.stream),
                Mechanism::Drawn(draw) => draw(&nodes, &mut self.stream),
                Mechanism::Shutdown { is_rolling } => {
                    let stop_ms = if is_rolling { 0 } else { stop_ms };
                    return self.begin_stop((id, stop_ms), fault, nodes[0], seen);
                }
                Mechanism::SlowCode => {
                    return self.begin_slowdown((id, stop_ms), action, &nodes, seen);
                }
                Mechanism::Stalls => {
                    return self.begin_stalls((id, stop_ms), fault.name, &nodes, seen);
                }
                Mechanism::Connections(effect) => {
                    let directed = self.sweep(fault.name, effect, &nodes);
                    return self.begin_directed((id, stop_ms), &directed, (&nodes, None), seen);
                }
                Mechanism::Removal => {
                    return self.begin_removal((id, stop_ms), fault.name, &nodes, seen);
                }
                Mechanism::Damage(damage) => {
                    return self.begin_damage(
                        (id, stop_ms),
                        fault.name,
                        nodes[0],
                        (damage, pattern),
                        seen,
                    );
                }
            },
            Action::Directed(directed, to) => {
                let to = if let Some(Target::Nodes(to)) = to { Some(&to[..]) } else { None };
                return self.begin_directed((id, stop_ms), directed, (&nodes, to), seen);
            }
            Action::Slow { .. } => return self.begin_slowdown((id, stop_ms), action, &nodes, seen),
            Action::FailOperation | Action::Hold => unreachable!("these follow only an event"),
            Action::Isolate(from) => {
                let mut other =
                    if let Some(Target::Nodes(from)) = from { from.clone() } else { others };
                other.retain(|node| !nodes.contains(node));
                Fault::Partition(Shape::Split { one: nodes, other })
            }
            Action::Kill => Fault::Kill { on: Victims::Nodes(nodes) },
            Action::Pause => Fault::Pause { on: Victims::Nodes(nodes) },
            Action::PowerOff(survivors) => {
                self.survivors.extend(survivors.clone().map(|survivors| (id, survivors)));
                Fault::Power { on: Victims::Nodes(nodes), torn: None }
            }
            Action::Wipe => Fault::Wipe { on: nodes },
            Action::Exact(_, fault) => fault.clone(),
        };
        // No plan has this fault, so the history says what it is.
        seen["does"] = json!(does);
        self.begin(
            PlannedFault {
                id,
                start_ms: self.now_ms,
                stop_ms,
                fault: action.name().to_owned(),
                does,
            },
            seen,
        );
    }

    pub(super) fn next_id(&mut self) -> u32 {
        self.last_id += 1;
        self.last_id
    }

    /// Lets a fault end now.
    pub(super) fn end_fault(&mut self, id: u32) {
        self.removals.end(id);
        let now_ms = self.now_ms;
        let planned = self.active.iter_mut().map(|it| &mut it.planned);
        let planned = planned.chain(self.stopping.iter_mut().map(|it| &mut it.planned));
        let commands = self.commands.iter_mut().filter(|it| it.id == id).map(|it| &mut it.stop_ms);
        for stop_ms in planned.filter(|it| it.id == id).map(|it| &mut it.stop_ms).chain(commands) {
            *stop_ms = now_ms.min(*stop_ms);
        }
    }

    /// Whether it is still worth waiting for its effect to be seen.
    pub(super) fn is_being_applied(&self, id: u32) -> bool {
        let is_unseen = |at: usize| {
            let active = &self.active[at];
            matches!(active.stage, Stage::Aiming(_))
                || !active.reported && self.now_ms < active.planned.start_ms + super::SEEN_WITHIN_MS
        };
        self.index_of(id).is_some_and(is_unseen)
            || self.stopping.iter().any(|it| it.planned.id == id)
            || self.commands.iter().any(|it| it.id == id && it.is_running())
            || self.removals.is_leaving(id, self.now_ms)
    }

    /// Whether it is neither healed nor given up.
    pub(super) fn is_in_force(&self, id: u32) -> bool {
        self.index_of(id).is_some_and(|at| !matches!(self.active[at].stage, Stage::Failed))
            || self.stopping.iter().any(|it| it.planned.id == id)
            || self.commands.iter().any(|it| it.id == id)
            || self.awaits_rejoin(id)
    }
}

/// Another run has another leader, so a repetition needs the target of a step and not its nodes.
fn symbolic_step(action: &Action, target: &Target) -> Option<String> {
    let whom = target.symbolic()?;
    match action {
        Action::Isolate(Some(from)) => Some(format!("cut {whom} from {}", from.symbolic()?)),
        Action::Isolate(None) | Action::Kill | Action::Pause | Action::PowerOff(_) => {
            Some(format!("{} {whom}{}", action.verb(), action.keeping()))
        }
        Action::Named(fault, _)
            if matches!(target, Target::Relative(_)) && fault.entry().is_some() =>
        {
            Some(format!("{} on {whom}", fault.name))
        }
        _ => None,
    }
}
