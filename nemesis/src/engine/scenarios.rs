//! Following scenarios: each takes its next step when the one before is done.
//!
//! A step that cannot be finished is reported as a skipped fault called `scenario`, which makes the
//! run `unknown`. The scenario's faults are then undone, and it ends.

use super::action::begin_action;
use super::at_event::{Outcome, Waiting, arm};
use super::invariants::begin_assertion;
use super::relative::{
    EarlierVictims, choose, choose_other_side, choose_victims, remember_victims, resolve,
};
use super::{CommandRunner, Engine, ServiceReport, Step as FaultStep};
use crate::cluster::{Cluster, NodeState, Origin, Stage};
use crate::fault::Victims;
use crate::registry::{self, FaultType, Hunted};
use crate::scenario::step::FaultSelector;
use crate::scenario::{Action, EventStep, Roster, Scenario, Step, StepKind, Target};
use serde_json::{Value, json};
use targets_core::environment::Environment;
use targets_core::links::NodeId;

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
    pub(super) service: Option<ServiceReport>,
    /// The fault whose steps these are.
    pub(super) procedure: Option<u32>,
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
            Some(StepKind::Wait { ms } | StepKind::AwaitRecovery { within_ms: ms, .. }) => {
                self.since_ms.saturating_add(*ms)
            }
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
        let planned = self.timetable.waiting.iter().filter_map(|it| registry::find(&it.fault));
        let scripted = scenarios.iter().flat_map(Scenario::faults).map(|(_, fault)| fault);
        let destroys_data = |it: &FaultType| it.may_need_repair && it.hunted == Hunted::Never;
        self.cluster.membership.needs_all_replicas = planned.chain(scripted).any(destroys_data);
        self.scenarios = scenarios.into_iter().map(|it| Progress::new(it, 0)).collect();
        self.cluster_mut().set_roster(roster);
        self.cluster.runner = runner.map(std::panic::AssertUnwindSafe);
    }

    /// Whether a fault is imminent, or has just begun or ended, or a leader was just elected.
    pub fn is_near_fault(&self) -> bool {
        let soon_ms = self.cluster.now_ms + BURST_BEFORE_MS;
        let is_imminent = |progress: &Progress| {
            let mut steps = progress.scenario.steps[progress.position..].iter().map(|it| &it.kind);
            let due_ms = match steps.next() {
                Some(StepKind::Wait { ms }) => progress.since_ms + ms,
                Some(StepKind::At { ms }) => *ms,
                Some(StepKind::AwaitRecovery { .. }) => return true,
                // Events come with load, and a hold is meant to let requests overtake it.
                _ => return progress.waiting.is_some() || !progress.audit.is_empty(),
            };
            due_ms <= soon_ms
                && matches!(steps.next(), Some(StepKind::Inject { .. } | StepKind::AtEvent(_)))
        };
        self.cluster.now_ms < self.cluster.outbox.last_change_ms + BURST_AFTER_MS
            || self.timetable.waiting.front().is_some_and(|planned| planned.start_ms <= soon_ms)
            || self.scenarios.iter().any(is_imminent)
    }

    /// Whether `--faults` has nodes left to upgrade, add or decommission, which other faults delay.
    pub fn has_unfinished_upgrade(&self) -> bool {
        let drawn = self.scenarios.iter().filter(|it| !it.scenario.turns.is_empty());
        let steps = drawn.flat_map(|it| &it.scenario.steps[it.position..]);
        let mut actions = steps.filter_map(|it| Some(it.kind.action()?.0));
        actions.any(|it| it.setting_argument().is_some() || it.joins().is_some())
    }

    /// A violation or the user has ended the main phase, and not its time limit.
    pub fn note_stop(&mut self) {
        self.was_stopped = true;
    }
}

impl Progress {
    /// `heal` also undoes the faults that those of the scenario have begun.
    pub(super) fn adopt_parts(&mut self, cluster: &Cluster) {
        for active in &cluster.active {
            if let Origin::PartOf(whole) = active.origin
                && self.injected.contains(&whole)
                && !self.injected.contains(&active.id)
            {
                self.injected.push(active.id);
            }
        }
    }

    /// The main phase is over: no further step is taken.
    pub(super) fn end(&mut self, cluster: &mut Cluster, was_stopped: bool) {
        let is_begun = self.queue.as_ref().is_some_and(Vec::is_empty);
        let next = self.position + usize::from(is_begun);
        let mut rest = self.scenario.steps[next..].iter();
        let matters = |step: &Step| {
            matches!(
                step.kind,
                StepKind::Inject { .. }
                    | StepKind::Assert { .. }
                    | StepKind::Audit { .. }
                    | StepKind::AwaitLeader { is_optional: false, .. }
                    | StepKind::AwaitRecovery { is_optional: false, .. }
                    | StepKind::AtEvent(EventStep { is_optional: false, .. })
            )
        };
        let is_required = self.scenario.latest_fault_ms.is_none()
            || !self.has_injected
            || next < self.scenario.required_steps;
        if is_required && rest.any(matters) {
            self.give_up(
                cluster,
                if was_stopped { "the run was stopped" } else { "--time was over" },
            );
        } else {
            self.require_an_event(cluster);
        }
        self.disarm(cluster);
    }

    pub(super) fn progress_background(&mut self, cluster: &mut Cluster) {
        self.background.retain_mut(|waiting| match waiting.progress_event(cluster) {
            Outcome::Pending => true,
            Outcome::Missed => false,
            Outcome::Injected(id) => {
                self.injected.push(id);
                self.has_injected = true;
                false
            }
        });
    }

    /// Takes the steps that can be taken now, and says whether any are left.
    pub(super) fn advance(&mut self, cluster: &mut Cluster) -> bool {
        self.adopt_parts(cluster);
        self.progress_background(cluster);
        while let Some(kind) = self.scenario.steps.get(self.position).map(|it| it.kind.clone()) {
            let is_late = self.scenario.latest_fault_ms.is_some_and(|ms| cluster.now_ms > ms);
            let is_fault = matches!(kind, StepKind::Inject { .. });
            if is_late
                && is_fault
                && self.has_injected
                && self.queue.is_none()
                && self.position >= self.scenario.required_steps
            {
                return false;
            }
            let is_drawn = !self.scenario.turns.is_empty();
            if is_drawn && is_fault && self.queue.is_none() && cluster.awaits_calm() {
                self.since_ms = cluster.now_ms;
                return true;
            }
            match self.take_step(cluster, &kind) {
                Ok(false) => return true,
                Ok(true) => self.finish_step(cluster.now_ms),
                Err(why) => {
                    self.give_up(cluster, &why);
                    return false;
                }
            }
        }
        if self.background.is_empty() {
            self.require_an_event(cluster);
        }
        !self.background.is_empty()
    }

    /// Each optional event may fail to come, but a scenario without any fault has tested nothing.
    fn require_an_event(&mut self, cluster: &mut Cluster) {
        let is_event = |step: &Step| matches!(step.kind, StepKind::AtEvent(_));
        let first = self.scenario.steps.iter().position(is_event);
        if let Some(position) = first.filter(|_| !self.has_injected) {
            self.position = position;
            self.give_up(cluster, "none of the scenario's events came");
        }
    }

    /// Leaves a scenario only its waits, heals and assertions.
    pub(super) fn drop_faults(&mut self, cluster: &mut Cluster) {
        self.disarm(cluster);
        // A step that has begun goes on, but to no further node.
        self.queue.iter_mut().for_each(Vec::clear);
        let (next, mut has_dropped) =
            (self.position + usize::from(self.awaited.is_some() || !self.audit.is_empty()), false);
        for step in &mut self.scenario.steps[next..] {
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

    pub(super) fn disarm(&mut self, cluster: &mut Cluster) {
        for mut waiting in self.background.drain(..).chain(self.waiting.take()) {
            waiting.end_hold(cluster);
        }
    }

    fn await_event(&mut self, cluster: &mut Cluster, step: &EventStep) -> Result<bool, String> {
        let mut waiting = match (self.waiting.take(), &step.target) {
            (Some(waiting), _) => waiting,
            (None, Target::Relative(relative)) => {
                let nodes = resolve(cluster, *relative, &self.victims).unwrap_or_default();
                arm(cluster, &EventStep { target: Target::Nodes(nodes), ..step.clone() })?
            }
            (None, _) => arm(cluster, step)?,
        };
        if step.is_in_background {
            self.background.push(waiting);
            return Ok(true);
        }
        let leader = cluster.running_leader().map(|(leader, _)| leader);
        match waiting.progress_event(cluster) {
            Outcome::Pending => {
                self.waiting = Some(waiting);
                return Ok(false);
            }
            Outcome::Missed if step.is_optional => {}
            Outcome::Missed => {
                return Err(format!("no such event within {} s", step.within_ms as f64 / 1000.0));
            }
            Outcome::Injected(id) => {
                self.injected.push(id);
                self.has_injected = true;
                remember_victims(cluster, &mut self.victims, id, waiting.victim().as_slice());
                self.last_leader = leader.or(self.last_leader);
            }
        }
        Ok(true)
    }

    fn give_up(&mut self, cluster: &mut Cluster, why: &str) {
        self.disarm(cluster);
        cluster.outbox.is_ended |= self.scenario.has_end();
        let (id, step) = (cluster.next_id(), &self.scenario.steps[self.position].text);
        let text = format!("step {} ({step})", self.position + 1);
        cluster.report_note(id, "scenario", FaultStep::Asked, text.clone(), Value::Null);
        cluster.report_note(
            id,
            "scenario",
            FaultStep::Skipped,
            format!("{text}: {why}"),
            Value::Null,
        );
        for id in std::mem::take(&mut self.injected) {
            cluster.end_fault(id);
        }
    }

    /// Works on a step, and says whether it is done.
    pub(super) fn take_step(
        &mut self,
        cluster: &mut Cluster,
        step: &StepKind,
    ) -> Result<bool, String> {
        let waited_ms = cluster.now_ms - self.since_ms;
        match step {
            StepKind::Wait { ms } => Ok(waited_ms >= *ms),
            StepKind::At { ms } => Ok(cluster.now_ms >= *ms),
            StepKind::AwaitLeader { is_new, within_ms, is_optional } => {
                match cluster.running_leader() {
                    Some((leader, _)) if !is_new || Some(leader) != self.last_leader => Ok(true),
                    _ if *is_optional => Ok(waited_ms > *within_ms),
                    _ if waited_ms > *within_ms => {
                        Err(format!("none within {} s", *within_ms as f64 / 1000.0))
                    }
                    _ => Ok(false),
                }
            }
            StepKind::AwaitRecovery { within_ms, is_optional } => match self.service {
                Some(report) if report.served_ms > self.since_ms => Ok(true),
                _ if waited_ms < *within_ms => Ok(false),
                _ if *is_optional => Ok(true),
                _ => Err(format!("not served within {} s", *within_ms as f64 / 1000.0)),
            },
            StepKind::Heal => {
                for id in &self.injected {
                    cluster.end_fault(*id);
                }
                self.injected.retain(|id| cluster.is_in_force(*id));
                Ok(self.injected.is_empty())
            }
            StepKind::HealOnly(selector) => {
                let ids = self.select_faults(cluster, selector);
                ids.iter().for_each(|id| cluster.end_fault(*id));
                Ok(ids.is_empty())
            }
            StepKind::Inject { action, target, length_ms } => {
                self.inject(cluster, action, target, *length_ms)
            }
            StepKind::AtEvent(step) => self.await_event(cluster, step),
            StepKind::Assert { name, target } => {
                if self.assertion.is_none() {
                    let nodes = match target.as_ref().map(|it| choose(cluster, it, &self.victims)) {
                        Some(None) if waited_ms > TARGET_WITHIN_MS => {
                            return Err("its target is unknown or down".to_owned());
                        }
                        Some(None) => return Ok(false),
                        nodes => nodes.flatten(),
                    };
                    self.assertion = Some(begin_assertion(cluster, name.clone(), nodes)?);
                }
                let text = &self.scenario.steps[self.position].text;
                Ok(self.assertion.take_if(|it| it.finish_assertion(cluster, text)).is_some())
            }
            StepKind::Audit { audit, fault } => self.take_audit(cluster, *audit, fault.as_ref()),
            StepKind::End => {
                self.disarm(cluster);
                cluster.outbox.is_ended = true;
                Ok(true)
            }
        }
    }

    /// Only those that are in force.
    pub(super) fn select_faults(&self, cluster: &Cluster, selector: &FaultSelector) -> Vec<u32> {
        let mut ids = match selector {
            FaultSelector::Number(id) => vec![*id],
            FaultSelector::Nodes(nodes) => {
                let involves = |id: &u32| {
                    cluster
                        .find(*id)
                        .is_some_and(|it| it.involved.iter().any(|it| nodes.contains(it)))
                };
                self.injected.iter().copied().filter(involves).collect()
            }
        };
        ids.retain(|id| cluster.is_in_force(*id));
        ids
    }

    fn inject(
        &mut self,
        cluster: &mut Cluster,
        action: &Action,
        target: &Target,
        length_ms: Option<u64>,
    ) -> Result<bool, String> {
        let is_rolling = action.is(FaultType::is_rolling);
        let has_begun = self.awaited.is_some();
        if let Some(id) = self.awaited {
            let has_failed = cluster.find(id).is_some_and(|it| it.stage == Stage::Failed);
            // No step of a procedure may overtake one that could still fail.
            let is_open = self.procedure.is_some()
                && cluster
                    .find(id)
                    .is_some_and(|it| it.stage == Stage::SelfPaced && it.outcome.is_none());
            match is_rolling {
                _ if is_open => return Ok(false),
                true if has_failed => return Err("a node did not come back".to_owned()),
                true if cluster.is_in_force(id) => return Ok(false),
                false if cluster.is_being_applied(id) => return Ok(false),
                _ => (self.awaited, self.since_ms) = (None, cluster.now_ms),
            }
        }
        // The clients are a target without nodes.
        let is_new = matches!(action, Action::Directed(..)) && !has_begun;
        if self.queue.is_none() {
            self.queue = choose_victims(cluster, action, target, &self.victims)
                .map_err(|it| it.to_string())?;
            self.chosen = self.queue.clone().unwrap_or_default();
            self.last_leader =
                cluster.running_leader().map(|(leader, _)| leader).or(self.last_leader);
        }
        let is_one_by_one = action.takes_nodes_in_turn();
        let nodes = match &self.queue {
            Some(queue) if queue.is_empty() && !is_new && !matches!(action, Action::Exact(..)) => {
                return Ok(true);
            }
            Some(queue) => Some(&queue[..if is_one_by_one { 1 } else { queue.len() }]),
            None => None,
        };
        // A node that is on its way back is worth waiting for.
        let is_starting =
            |node: &NodeId| matches!(cluster.state(*node), NodeState::Starting { .. });
        let is_away = |node: &NodeId| is_one_by_one && cluster.state(*node) != NodeState::Up;
        let takes_processes = !matches!(action, Action::Isolate(_) | Action::Directed(..))
            && action.joins().is_none()
            && !action.is_offline(&cluster.roster);
        let lacks_room = |node: &NodeId| is_rolling && !cluster.has_room_to_stop(*node);
        let is_ready = |nodes: &&[NodeId]| {
            !takes_processes
                || action.setting_argument().is_some() && cluster.is_stopped_gracefully(nodes[0])
                || !nodes.iter().any(|it| is_starting(it) || is_away(it) || lacks_room(it))
        };
        let nodes = nodes.filter(is_ready).map(<[NodeId]>::to_vec);
        let aimed = nodes
            .and_then(|it| Some((choose_other_side(cluster, action, &it, &self.victims)?, it)));
        let Some((aimed, nodes)) = aimed else {
            let patience_ms =
                TARGET_WITHIN_MS.max(cluster.options.serving_deadline.as_millis() as u64);
            if cluster.is_any_booting() {
                self.since_ms = cluster.now_ms;
            }
            let is_over = cluster.now_ms - self.since_ms > patience_ms;
            return if is_over {
                Err("its target is unknown or down".to_owned())
            } else {
                Ok(false)
            };
        };
        self.queue.iter_mut().for_each(|queue| drop(queue.drain(..nodes.len())));
        let origin = self.scenario.latest_fault_ms.map_or(Origin::Step, |_| Origin::DrawnStep);
        let origin = self.procedure.map_or(origin, Origin::Procedure);
        let injection = cluster.new_injection(action.name(), origin, length_ms);
        let mut seen = json!({ "length_ms": length_ms });
        if let Some(text) = symbolic_step(action, target) {
            seen["step"] = text.into();
        } else if let Action::PowerOff(Some(_)) = action {
            seen["step"] =
                format!("power-off {}{}", Victims::Nodes(nodes.clone()), action.keeping()).into();
        }
        let first_report = cluster.outbox.happened.len();
        let id = begin_action(cluster, injection, &aimed, nodes, seen);
        remember_victims(cluster, &mut self.victims, id, &self.chosen);
        if let Some(super::Happened::Fault { seen, .. }) =
            cluster.outbox.happened.get_mut(first_report)
        {
            // A step of a random schedule has to take effect only once.
            if self.scenario.latest_fault_ms.is_some()
                || action.joins().is_some() && !self.scenario.turns.is_empty()
            {
                seen["schedule"] = self.scenario.steps[self.position].text.as_str().into();
            }
            self.procedure.into_iter().for_each(|id| seen["part_of"] = id.into());
        }
        self.injected.push(id);
        self.has_injected = true;
        // A fault with a length lets the next step overlap it at once.
        let is_done =
            !is_one_by_one && (length_ms.is_some() || matches!(action, Action::Exact(..)));
        self.awaited = (!is_done).then_some(id);
        Ok(is_done)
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
