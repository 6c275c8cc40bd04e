//! Undoing faults: at the end of their windows, and all of them at the end of the run.
//!
//! The links of a fault are cleared and observed at once. Nodes take a while: a started node must
//! say that it serves. Nothing is given up at the first failure: a start is tried until the
//! deadline, and a fault that could not be undone is tried once more by the heal.

use super::{
    Cluster, Effect, Happened, Injection, NodeState, Observation, RETRY_MS, Remains, Stage, Step,
};
use crate::shape::list;
use serde_json::json;
use std::time::Duration;
use targets_core::environment::Death;
use targets_core::environment::FaultFacts;
use targets_core::links::NodeId;

/// A node that keeps using its files is waited for so long.
const RECOVERY_MAX: Duration = Duration::from_secs(300);

/// How far the heal is.
#[derive(Clone, Copy, Debug)]
pub(super) enum Healing {
    /// The next poll begins it.
    Asked,
    /// Nodes are being brought back.
    Going { retry_ms: u64, deadline_ms: u64 },
    /// Everything is undone, or was given up.
    Over,
}

/// How far the undo of one fault is.
#[derive(Default)]
pub(super) struct Undoing {
    /// What was seen of the fault's own undo, and of its links.
    own: Option<Observation>,
    links: Option<Observation>,
    /// The nodes that it had.
    nodes: Vec<NodeId>,
    pub(super) retry_ms: u64,
    pub(super) deadline_ms: u64,
}

impl Cluster<'_> {
    pub(crate) fn begin_heal(&mut self) {
        self.healing = Some(Healing::Asked);
    }

    pub(crate) fn forget_heal(&mut self) {
        self.healing = None;
    }

    pub(crate) fn is_healed(&self) -> bool {
        matches!(self.healing, Some(Healing::Over))
    }

    pub(crate) fn is_heal_due(&self) -> bool {
        matches!(self.healing, Some(Healing::Asked))
    }

    pub(crate) fn is_in_main_phase(&self) -> bool {
        self.healing.is_none()
    }

    pub(crate) fn heal_wake_ms(&self) -> Option<u64> {
        let Healing::Going { retry_ms, deadline_ms } = self.healing? else { return None };
        Some(retry_ms.min(deadline_ms + 1))
    }

    pub(crate) fn heal(&mut self) {
        self.outbox.is_stirred = true;
        self.end_counting_calls();
        // Disks first: whoever is started should be able to read its records.
        let has_disks = |active: &Injection| {
            active.effects.iter().any(|it| matches!(it, Effect::FaultyDisk(_)))
        };
        // A procedure takes its remaining steps first.
        let undo = |cluster: &mut Self, id: u32| {
            if !cluster.is_in_procedure(&cluster[id]) {
                cluster.begin_undo(id);
            }
        };
        self.for_each_fault(has_disks, undo);
        self.for_each_fault(|it| !has_disks(it), undo);
        // Even if no fault is left that has links: it costs nothing. A fault whose links could not
        // be cleared has said so.
        let _ = self.apply_links();
        self.bring_back_the_dead();
        let deadline_ms = self.now_ms + self.options.serving_deadline.as_millis() as u64;
        self.healing = Some(Healing::Going { retry_ms: self.now_ms + RETRY_MS, deadline_ms });
    }

    /// Brings back nodes that belong to no fault, and says when there is nothing left to wait for.
    pub(crate) fn progress_heal(&mut self, follows_steps: bool) {
        let Some(Healing::Going { retry_ms, deadline_ms }) = self.healing else {
            return;
        };
        let busy = follows_steps
            || self.active.iter().any(|it| matches!(it.stage, Stage::Holding | Stage::Undoing));
        let mut strays = self.strays();
        strays.retain(|node| self.keeps_crashing(*node) || !self.is_hopeless(*node));
        // Every fault that is being undone has a deadline of its own.
        if !busy
            && (strays.iter().all(|node| self.keeps_crashing(*node)) || self.now_ms > deadline_ms)
        {
            self.healing = Some(Healing::Over);
            for node in strays {
                self.report(Happened::Died { node, death: Death::not_restarted() });
            }
        } else if self.now_ms >= retry_ms {
            self.bring_back_the_dead();
            self.healing = Some(Healing::Going { retry_ms: self.now_ms + RETRY_MS, deadline_ms });
        }
    }

    /// Nodes that died by themselves and do not serve yet.
    pub(super) fn strays(&self) -> Vec<NodeId> {
        let stray = |state| {
            matches!(state, NodeState::Dead { by: None } | NodeState::Starting { by: None })
        };
        let is_ours = !self.roster.is_existing_service;
        let repairable = self.all_nodes().filter(|node| !self.is_beyond_repair(*node));
        repairable.filter(|node| is_ours && stray(self.state(*node))).collect()
    }

    fn bring_back_the_dead(&mut self) {
        let mut dead = self.strays();
        dead.retain(|node| self.state(*node).is_dead());
        if !dead.is_empty() {
            // Tried again until the deadline, and then reported.
            let _ = self.start(&dead);
        }
    }

    pub(crate) fn stop_due(&mut self) {
        let now_ms = self.now_ms;
        let is_due = |active: &Injection| match active.stage {
            Stage::Waiting => active.stop_ms <= now_ms && !active.needs_overtime,
            Stage::Holding => active.due_ms() <= now_ms,
            Stage::SelfPaced | Stage::Undoing | Stage::Failed => false,
        };
        self.for_each_fault(is_due, Self::begin_undo);
    }

    /// Lets a fault undo itself, clears its layers and begins to bring back its nodes.
    fn begin_undo(&mut self, id: u32) {
        let is_in_use = |node| self.has_effect(&Effect::OfflineCommand(node));
        if self[id].stage == Stage::SelfPaced || self.owned_by(id).into_iter().any(is_in_use) {
            return self.end_fault(id);
        }
        let Some(own) = self.call(id, |fault, cluster| fault.undo(cluster, id)) else { return };
        self.note_activity();
        self.say_what_was_seen(id);
        self.refute_if_missed(id);
        self[id].links.looks = 0;
        self.undo_machines(id);
        let links = self.undo_links(id);
        let nodes = self.owned_by(id);
        // Failures are tried again, and reported when it is too late.
        let _ = self.bring_back(&nodes);
        let patience = match self[id].has(&Effect::FewerVoters) {
            true => self.options.members_deadline,
            false => self.options.serving_deadline,
        };
        let deadline_ms = self.now_ms + patience.as_millis() as u64;
        self[id].undoing =
            Undoing { own, links, nodes, retry_ms: self.now_ms + RETRY_MS, deadline_ms };
        self[id].stage = Stage::Undoing;
    }

    fn bring_back(&mut self, nodes: &[NodeId]) -> Vec<String> {
        let mut failures = Vec::new();
        let mut dead = Vec::new();
        for node in nodes.iter().copied() {
            match self.state(node) {
                NodeState::Paused { .. } => failures.extend(self.resume(node).err()),
                NodeState::Dead { .. } => dead.push(node),
                NodeState::Up | NodeState::Starting { .. } | NodeState::Outside => {}
            }
        }
        if !dead.is_empty() {
            failures.extend(self.start(&dead));
        }
        failures
    }

    pub(crate) fn progress_undos(&mut self) {
        self.for_each_fault(|it| it.stage == Stage::Undoing, Self::progress_undo);
    }

    fn progress_undo(&mut self, id: u32) {
        self[id].undoing.deadline_ms = self.extended_deadline_ms(id);
        let is_late = self.now_ms >= self[id].undoing.deadline_ms;
        let mut reasons = Vec::new();
        if is_late || self.now_ms >= self[id].undoing.retry_ms {
            self.outbox.is_stirred = true;
            self[id].undoing.retry_ms = self.now_ms + RETRY_MS;
            reasons.extend(self.set_machines_again(id));
            reasons.extend(self.bring_back(&self.owned_by(id)));
            if is_late || !self.defers_probes() {
                self.look_again(id);
            }
        }
        let remains =
            self.call(id, |fault, cluster| Ok(fault.observe_undo(cluster, id))).unwrap_or_default();
        let left = self.owned_by(id);
        if is_late
            || left.iter().all(|node| self.is_hopeless(*node))
                && self.is_set_right(id)
                && remains.left.is_empty()
        {
            self.finish_undo(id, &left, reasons, remains);
        }
    }

    fn is_set_right(&self, id: u32) -> bool {
        let Undoing { own, links, .. } = &self[id].undoing;
        own.iter().chain(links).all(|it| it.confirmed) && self.machines_are_right(id)
    }

    /// A node that still works through its files is slow, and has not crashed. One that is
    /// restarted again and again gets no more time. The boot of its machine does not count.
    fn extended_deadline_ms(&self, id: u32) -> u64 {
        let deadline_ms = self[id].undoing.deadline_ms;
        if self.is_any_booting() {
            return deadline_ms.max(self.now_ms + self.options.serving_deadline.as_millis() as u64);
        }
        let Some(hub) = self.environment.events().filter(|_| self.now_ms >= deadline_ms) else {
            return deadline_ms;
        };
        let plausible = self.options.serving_deadline / 2..RECOVERY_MAX;
        let is_recovering =
            |node| hub.recovery_time(node).is_some_and(|it| plausible.contains(&it));
        if self.owned_by(id).into_iter().any(is_recovering) {
            self.now_ms + 1000
        } else {
            deadline_ms
        }
    }

    /// Links that did not look clear may only have been busy: with what was queued on them, or
    /// because the machine was.
    fn look_again(&mut self, id: u32) {
        if self[id].undoing.own.as_ref().is_some_and(|it| !it.confirmed) {
            self[id].undoing.own = self
                .call(id, |fault, cluster| Ok(fault.undo(cluster, id).ok().flatten()))
                .flatten();
        }
        if self[id].undoing.links.as_ref().is_some_and(|it| !it.confirmed) {
            self[id].undoing.links = self.undo_links(id);
        }
    }

    fn finish_undo(&mut self, id: u32, left: &[NodeId], reasons: Vec<String>, remains: Remains) {
        let right = self.is_set_right(id);
        let clear = right && remains.left.is_empty();
        let Undoing { own, links, nodes, .. } = std::mem::take(&mut self[id].undoing);
        let summary = self.call(id, |fault, cluster| Ok(fault.conclude(cluster, id))).flatten();
        let mut words: Vec<String> = summary.into_iter().collect();
        words.extend(own.iter().chain(&links).map(|it| it.text.clone()));
        words.extend(reasons.into_iter().chain(remains.reason));
        words.extend(left.iter().map(|node| format!("{node} does not serve")));
        words.extend(remains.left);
        let (back, others): (Vec<NodeId>, Vec<NodeId>) =
            nodes.iter().partition(|node| self.state(**node) == NodeState::Up);
        if left.is_empty() && !back.is_empty() {
            words.push(format!("back: {}", list(&back)));
        }
        let elsewhere = others.iter().filter(|node| !left.contains(node));
        words.extend(elsewhere.map(|node| match self.is_beyond_repair(*node) {
            true => super::refusal(*node),
            false => format!("{node} belongs to another fault now"),
        }));
        if clear && !self[id].machines.wishes.is_empty() {
            words.push("set right".to_owned());
        }
        if words.is_empty() {
            words.push("nothing of it was left to undo".to_owned());
        }
        let links = own.or(links).map(|it| it.seen);
        let is_to_blame = |node: &&NodeId| self.keeps_crashing(**node) || !self.is_hopeless(**node);
        let names: Vec<String> = left.iter().filter(is_to_blame).map(ToString::to_string).collect();
        // Who is only not known to vote hinders nobody: it is the system that has to say so.
        let hinders = !right || !left.is_empty();
        // Without the time that its nodes took to start, or to fail to.
        let held_ms = self[id].stop_ms.min(self.now_ms).saturating_sub(self[id].start_ms);
        let facts = FaultFacts {
            not_serving: Some(names),
            hinders: Some(hinders),
            keeps_crashing: self.restarts_crashed()
                && left.iter().any(|node| self.keeps_crashing(*node)),
            restart_command_failed: (!left.is_empty())
                .then(|| left.iter().any(|node| self[*node].has_restart_command_failed)),
            held_ms: self.restarts_crashed().then_some(held_ms),
            ..FaultFacts::default()
        };
        let mut seen = json!({ "links": links });
        facts.add_to(&mut seen);
        if clear && left.is_empty() {
            self.finish(id, Step::Healed, words.join("; "), seen);
        } else {
            self[id].stage = Stage::Failed;
            self.report_step(id, Step::HealFailed, words.join("; "), seen);
        }
    }
}
