//! Steps that arrive during a run, from `tribunal do`.
//!
//! Together they act as one scenario: `heal` undoes the faults of all earlier requests. Unlike in a
//! scenario, a step is done only when its fault is confirmed, and fails if it is not.

use super::scenarios::Progress;
use super::{Engine, Happened, Step};
use crate::cluster::{Cluster, Effect, NodeState};
use crate::scenario::{Scenario, StepKind};
use std::collections::BTreeMap;
use targets_core::connections::InterceptionState;
use targets_core::environment::Environment;
use targets_core::links::NodeId;

/// How long a fault that was applied may take to be confirmed.
const CONFIRMED_WITHIN_MS: u64 = 20_000;

/// The cluster as the engine knows it.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct ClusterStatus {
    /// For each node: `up`, `paused`, `down` or `starting`.
    pub states: Vec<&'static str>,
    /// The leader, if one is known and runs.
    pub leader: Option<NodeId>,
    /// The name and the description of each active fault, by its number.
    pub faults: BTreeMap<u32, (String, String)>,
    /// Of the active faults of connections, by their numbers.
    pub interceptions: BTreeMap<u32, InterceptionState>,
}

#[derive(Debug)]
struct Request {
    number: u64,
    progress: Progress,
    /// The faults that the current step has begun or ended.
    faults: Vec<u32>,
    /// When the current step was taken, if it only waits for confirmation.
    taken_ms: Option<u64>,
}

#[derive(Debug, Default)]
pub(super) struct Requests {
    is_open: bool,
    running: Vec<Request>,
    finished: Vec<(u64, Result<(), String>)>,
    /// What earlier steps have left for later ones.
    pub(super) shared: Progress,
    active: BTreeMap<u32, (String, String)>,
    /// The first result of each fault.
    installations: BTreeMap<u32, Result<(), String>>,
    heal_failures: BTreeMap<u32, String>,
}

impl Requests {
    pub(super) fn is_waiting(&self) -> bool {
        !self.running.is_empty() || self.shared.idle_until_ms() == 0
    }

    pub(super) fn progress_mut(&mut self) -> impl Iterator<Item = &mut Progress> {
        self.running.iter_mut().map(|it| &mut it.progress)
    }

    /// Takes in the reports of this poll so far. Seeing them again changes nothing.
    pub(super) fn observe(&mut self, reports: &[Happened]) {
        if !self.is_open {
            return;
        }
        for happened in reports {
            let Happened::Fault { id, name, step, text, .. } = happened else { continue };
            match step {
                Step::Asked => drop(self.active.insert(*id, (name.clone(), text.clone()))),
                Step::HealFailed => drop(self.heal_failures.insert(*id, text.clone())),
                Step::Installed => _ = self.installations.entry(*id).or_insert(Ok(())),
                _ => _ = self.installations.entry(*id).or_insert_with(|| Err(text.clone())),
            }
            if matches!(step, Step::Skipped | Step::Healed) {
                self.active.remove(id);
            }
        }
    }
}

impl<E: Environment> Engine<E> {
    /// Enables [`Engine::request`] until the final heal. To be called before the first poll.
    pub fn accept_requests(&mut self) {
        self.requests.is_open = true;
    }

    /// Enables [`Engine::request`] again after a heal, until the next one.
    pub fn resume_requests(&mut self) {
        self.cluster_mut().forget_heal();
        self.accept_requests();
    }

    /// Follows these steps. [`Engine::take_finished_requests`] gives the result under this number.
    pub fn request(&mut self, number: u64, steps: Scenario) {
        let progress = Progress::new(steps, u64::MAX);
        self.requests.running.push(Request {
            number,
            progress,
            faults: Vec::new(),
            taken_ms: None,
        });
        if !self.requests.is_open {
            self.requests.end(&mut self.cluster);
        }
    }

    /// The requests that have ended since the last call.
    pub fn take_finished_requests(&mut self) -> Vec<(u64, Result<(), String>)> {
        std::mem::take(&mut self.requests.finished)
    }

    /// It has the faults only of an engine that accepts requests.
    pub fn status(&self) -> ClusterStatus {
        let cluster = self.cluster();
        let word = |node| match cluster.state(node) {
            NodeState::Up => "up",
            NodeState::Paused { .. } => "paused",
            NodeState::Dead { .. } | NodeState::Outside => "down",
            NodeState::Starting { .. } => "starting",
        };
        let intercepting =
            cluster.active.iter().filter(|it| it.has(&Effect::Interception)).map(|it| it.id);
        ClusterStatus {
            states: cluster.all_nodes().map(word).collect(),
            leader: cluster.running_leader().map(|(leader, _)| leader),
            faults: self.requests.active.clone(),
            interceptions: intercepting
                .map(|id| (id, cluster.environment.interception_state(id)))
                .collect(),
        }
    }
}

impl Requests {
    pub(super) fn advance(&mut self, cluster: &mut Cluster) {
        if !self.is_open {
            return;
        }
        let mut shared = std::mem::take(&mut self.shared);
        shared.progress_background(cluster);
        for mut request in std::mem::take(&mut self.running) {
            request.progress.swap_history(&mut shared);
            let result = self.advance_request(cluster, &mut request);
            request.progress.swap_history(&mut shared);
            match result {
                Ok(false) => self.running.push(request),
                ended => self.finished.push((request.number, ended.map(drop))),
            }
        }
        self.shared = shared;
    }

    pub(super) fn end(&mut self, cluster: &mut Cluster) {
        let Requests { running, mut shared, mut finished, .. } = std::mem::take(self);
        shared.disarm(cluster);
        for mut request in running {
            request.progress.disarm(cluster);
            finished.push((request.number, Err("the run has ended".to_owned())));
        }
        self.finished = finished;
    }

    /// Says whether all its steps are done.
    fn advance_request(
        &mut self,
        cluster: &mut Cluster,
        request: &mut Request,
    ) -> Result<bool, String> {
        // The engine knows the time only during a poll, so a new request begins here.
        request.progress.since_ms = request.progress.since_ms.min(cluster.now_ms);
        while let Some(step) = request.progress.step().cloned() {
            if !self
                .take_confirmed_step(cluster, request, &step.kind)
                .map_err(|why| format!("`{}`: {why}", step.text))?
            {
                return Ok(false);
            }
            request.progress.finish_step(cluster.now_ms);
            (request.faults, request.taken_ms) = (Vec::new(), None);
        }
        Ok(true)
    }

    fn take_confirmed_step(
        &mut self,
        cluster: &mut Cluster,
        request: &mut Request,
        step: &StepKind,
    ) -> Result<bool, String> {
        let (Request { progress, faults, taken_ms, .. }, is_heal) =
            (request, matches!(step, StepKind::Heal));
        if taken_ms.is_none() {
            if is_heal {
                // A step that still waits for its event must not hit the next test.
                progress.disarm(cluster);
            }
            if let (StepKind::HealOnly(selector), true) = (step, faults.is_empty()) {
                *faults = progress.select_faults(cluster, selector);
            }
            let before = progress.injected.clone();
            *taken_ms = progress.take_step(cluster, step)?.then_some(cluster.now_ms);
            let (more, fewer) =
                if is_heal { (&before, &progress.injected) } else { (&progress.injected, &before) };
            faults.extend(more.iter().filter(|id| !fewer.contains(id)));
        }
        let Some(taken_ms) = *taken_ms else { return Ok(false) };
        self.observe(&cluster.outbox.happened);
        let failure = match step {
            StepKind::Heal | StepKind::HealOnly(_) => {
                faults.iter().find_map(|id| self.heal_failures.get(id))
            }
            StepKind::Assert { .. } => {
                cluster.outbox.evaluations.last().and_then(|it| it.failure.as_ref())
            }
            _ => {
                return faults.iter().try_fold(true, |all, id| {
                    Ok(self.is_confirmed(cluster, *id, taken_ms)? && all)
                });
            }
        };
        failure.cloned().map_or(Ok(true), Err)
    }

    fn is_confirmed(
        &mut self,
        cluster: &mut Cluster,
        id: u32,
        taken_ms: u64,
    ) -> Result<bool, String> {
        let result = self.installations.get(&id).cloned();
        let is_late =
            cluster.now_ms > taken_ms + CONFIRMED_WITHIN_MS && !cluster.is_being_applied(id);
        // Its end also makes a fault report what was seen instead of its effect.
        if result.as_ref().map_or(is_late, Result::is_err) {
            cluster.end_fault(id);
        }
        Ok(result.transpose()?.is_some())
    }
}
