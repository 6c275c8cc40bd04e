//! Undoing faults: at the end of their windows, and all of them at the end of the run.
//!
//! The links of a fault are cleared and observed at once. Nodes take a while: a started node must
//! say that it serves. Nothing is given up at the first failure: a start is tried until the
//! deadline, and a fault that could not be undone is tried once more by the heal.

use super::nodes::NodeState;
use super::observe::{Observation, When};
use super::{Active, Engine, Happened, Healing, Stage, Step};
use crate::fault::Fault;
use crate::script::Script;
use crate::shape::list;
use serde_json::{Value, json};
use std::time::Duration;
use targets::environment::{Environment, ProcessSeen, Reason};
use targets::links::{Endpoint, LinkMatrix, NodeId};

/// A node that keeps using its files is waited for so long.
const RECOVERY_MAX: Duration = Duration::from_secs(300);

/// When a start that failed is tried again.
const RETRY_MS: u64 = 100;

/// What the kernel said, in words.
pub(super) fn describe(seen: &ProcessSeen) -> String {
    match seen {
        ProcessSeen::Serving { pid } => format!("serves as process {pid}"),
        ProcessSeen::Started { pid } => format!("runs as process {pid}"),
        ProcessSeen::Stopped { pid } => format!("is stopped (process {pid})"),
        ProcessSeen::Gone { how } => format!("is gone: {how}"),
    }
}

impl<E: Environment> Engine<E> {
    /// Undoes everything, whatever happened, and verifies it. Planned faults that have not begun
    /// never will. The next polls do the work, until [`Engine::is_healed`]. What could not be
    /// undone can be tried once more by another heal.
    pub fn begin_heal(&mut self) {
        self.healing = Some(Healing::Asked);
    }

    /// Whether the heal is over: everything is undone, or was given up at the deadline and
    /// reported.
    pub fn is_healed(&self) -> bool {
        matches!(self.healing, Some(Healing::Over))
    }

    pub(super) fn heal(&mut self) {
        self.stirred = true;
        self.waiting.clear();
        self.drop_queued();
        self.end_scenarios();
        self.end_requests();
        self.end_counting_calls();
        // Disks first: whoever is started should be able to read its records.
        let disks = |active: &&Active| matches!(active.planned.does, Fault::Disks { .. });
        let (first, then): (Vec<&Active>, Vec<&Active>) = self.active.iter().partition(disks);
        let ids: Vec<u32> = first.iter().chain(&then).map(|active| active.planned.id).collect();
        for id in ids {
            self.begin_undo(id);
        }
        // Even if no fault is left that has links: it costs nothing. A fault whose links could not
        // be cleared has said so.
        let _ = self.apply_links();
        self.bring_back_the_dead();
        let deadline_ms = self.now_ms + self.options.serving_deadline.as_millis() as u64;
        self.healing = Some(Healing::Going { retry_ms: self.now_ms + RETRY_MS, deadline_ms });
    }

    /// Brings back nodes that belong to no fault, and says when there is nothing left to wait for.
    pub(super) fn progress_heal(&mut self) {
        let Some(Healing::Going { retry_ms, deadline_ms }) = self.healing else {
            return;
        };
        let undoing = |stage: &Stage| matches!(stage, Stage::Undoing { .. });
        let is_due = |active: &Active| matches!(active.stage, Stage::Holding);
        let busy = self.follows_steps()
            || self.active.iter().any(is_due)
            || self.active.iter().any(|active| undoing(&active.stage));
        let mut strays = self.strays();
        strays.retain(|node| self.keeps_crashing(*node) || !self.is_hopeless(*node));
        // Every fault that is being undone has a deadline of its own.
        if !busy
            && (strays.iter().all(|node| self.keeps_crashing(*node)) || self.now_ms > deadline_ms)
        {
            self.healing = Some(Healing::Over);
            for node in strays {
                let how = super::NOT_RESTARTED.to_owned();
                self.report(Happened::Died { node, how });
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

    pub(super) fn stop_due(&mut self) {
        let now_ms = self.now_ms;
        let due = self.active.iter().filter(|active| match active.stage {
            Stage::Aiming(aim) => active.planned.stop_ms <= now_ms && !aim.crowded,
            Stage::Holding => active.due_ms() <= now_ms,
            Stage::Undoing { .. } | Stage::Failed => false,
        });
        let due: Vec<u32> = due.map(|active| active.planned.id).collect();
        for id in due {
            self.begin_undo(id);
        }
    }

    /// Clears the links of a fault and begins to bring back its nodes.
    fn begin_undo(&mut self, id: u32) {
        let Some(index) = self.index_of(id) else {
            return;
        };
        let active = &self.active[index];
        if let Stage::Aiming(aim) = active.stage {
            // A step of a scenario has to happen.
            if aim.length_ms.is_some() && self.is_random(id) {
                return self.leave_out(id, Reason::NoLeader, "no leader was known".to_owned());
            }
            if aim.crowded && self.roster.max_down.is_some() && self.is_random(id) {
                return self.leave_out(
                    id,
                    Reason::MaxDown,
                    "more nodes would be down than max-down allows".to_owned(),
                );
            }
            let (reason, text) = match aim.crowded {
                true => (Reason::NoTarget, "the run ended before other faults left room for it"),
                false => (Reason::NoLeader, "its window was over before a leader was known"),
            };
            self.skip(id, reason, text.to_owned());
            return;
        }
        let idle = active.script.as_ref().is_some_and(|script| script.summary().is_none());
        if idle && self.owned_by(id).is_empty() {
            self.skip(id, Reason::NoLeader, "no leader with enough followers".to_owned());
            return;
        }
        self.note_activity();
        self.say_what_was_seen(index);
        self.refute_if_idle(index);
        self.active[index].looks = 0;
        self.undo_machines(index);
        let links = self.undo_links(index);
        let nodes = self.owned_by(id);
        // Failures are tried again by `progress`, and reported when it is too late.
        let _ = self.bring_back(&nodes);
        let patience = match self.active[index].changes.away.is_empty() {
            true => self.options.serving_deadline,
            false => self.options.members_deadline,
        };
        let deadline_ms = self.now_ms + patience.as_millis() as u64;
        let active = &mut self.active[index];
        active.retry_ms = self.now_ms + RETRY_MS;
        active.stage = Stage::Undoing { links, nodes, deadline_ms };
    }

    fn undo_links(&mut self, index: usize) -> Option<Observation> {
        if self.active[index].intercepts {
            return Some(self.end_interception(index));
        }
        self.active[index].layer = None;
        let touched: LinkMatrix = self.active[index].touched.clone()?;
        let looks = self.active[index].looks;
        self.active[index].looks += 1;
        if let Some(hub) = self.environment.events().filter(|_| looks == 0) {
            for (_, receiver, _) in touched.touched() {
                if let Endpoint::Node(node) = receiver {
                    hub.node_reconnects(node);
                }
            }
        }
        match self.apply_links() {
            Ok(()) => Some(self.observe(&touched, When::Undone, looks)),
            Err(error) => {
                let (text, seen) = (error.to_string(), Value::Null);
                Some(Observation { confirmed: false, text, seen })
            }
        }
    }

    fn bring_back(&mut self, nodes: &[NodeId]) -> Vec<String> {
        let mut failures = Vec::new();
        let mut dead = Vec::new();
        for node in nodes.iter().copied() {
            match self.state(node) {
                NodeState::Paused { .. } => failures.extend(self.resume(node).err()),
                NodeState::Dead { .. } => dead.push(node),
                NodeState::Up | NodeState::Starting { .. } => {}
            }
        }
        if !dead.is_empty() {
            failures.extend(self.start(&dead));
        }
        failures
    }

    /// Follows the faults that are being undone.
    pub(super) fn progress(&mut self) {
        let undoing = self.active.iter().filter_map(|active| match active.stage {
            Stage::Undoing { deadline_ms, .. } => Some((active.planned.id, deadline_ms)),
            _ => None,
        });
        for (id, deadline_ms) in undoing.collect::<Vec<_>>() {
            let Some(index) = self.index_of(id) else {
                continue;
            };
            let deadline_ms = self.extend_for_recovery(index, deadline_ms);
            let mut reasons = Vec::new();
            if self.now_ms >= self.active[index].retry_ms || self.now_ms >= deadline_ms {
                self.stirred = true;
                self.active[index].retry_ms = self.now_ms + RETRY_MS;
                reasons.extend(self.set_machines_again(index));
                let nodes = self.owned_by(id);
                reasons.extend(self.bring_back(&nodes));
                if !self.defers_probes() || self.now_ms >= deadline_ms {
                    self.look_again(index);
                }
            }
            reasons.extend(self.add_again(index));
            let left = self.owned_by(id);
            let undone = left.iter().all(|node| self.is_hopeless(*node))
                && self.active[index].stage.links_are_clear()
                && self.machines_are_right(index)
                && self.active[index].changes.away.is_empty();
            if undone || self.now_ms >= deadline_ms {
                self.finish_undo(index, &left, reasons);
            }
        }
    }

    /// A node that still works through its files is slow, and has not crashed. One that is
    /// restarted again and again gets no more time. The boot of its machine does not count.
    fn extend_for_recovery(&mut self, index: usize, mut deadline_ms: u64) -> u64 {
        if self.is_any_booting()
            && let Stage::Undoing { deadline_ms: stored, .. } = &mut self.active[index].stage
        {
            *stored =
                deadline_ms.max(self.now_ms + self.options.serving_deadline.as_millis() as u64);
            return *stored;
        }
        let Some(hub) = self.environment.events().filter(|_| self.now_ms >= deadline_ms) else {
            return deadline_ms;
        };
        let plausible = self.options.serving_deadline / 2..RECOVERY_MAX;
        let is_recovering =
            |node| hub.recovery_time(node).is_some_and(|it| plausible.contains(&it));
        if self.owned_by(self.active[index].planned.id).into_iter().any(is_recovering)
            && let Stage::Undoing { deadline_ms: stored, .. } = &mut self.active[index].stage
        {
            deadline_ms = self.now_ms + 1000;
            *stored = deadline_ms;
        }
        deadline_ms
    }

    /// Links that did not look clear may only have been busy: with what was queued on them, or
    /// because the machine was.
    fn look_again(&mut self, index: usize) {
        if self.active[index].stage.links_are_clear() {
            return;
        }
        let seen_now = self.undo_links(index);
        if let Stage::Undoing { links, .. } = &mut self.active[index].stage {
            *links = seen_now;
        }
    }

    fn finish_undo(&mut self, index: usize, left: &[NodeId], reasons: Vec<String>) {
        let Stage::Undoing { links, nodes, .. } =
            std::mem::replace(&mut self.active[index].stage, Stage::Failed)
        else {
            return;
        };
        let right =
            links.as_ref().is_none_or(|links| links.confirmed) && self.machines_are_right(index);
        let clear = right && self.active[index].changes.away.is_empty();
        self.report_members_late(index);
        let planned = self.active[index].planned.clone();
        let summary = self.active[index].script.as_ref().and_then(Script::summary);
        let mut words: Vec<String> = summary.into_iter().collect();
        words.extend(links.as_ref().map(|links| links.text.clone()));
        words.extend(reasons);
        words.extend(left.iter().map(|node| format!("{node} does not serve")));
        let away = &self.active[index].changes.away;
        words.extend(away.iter().map(|node| format!("{node} is not known to vote")));
        let (back, others): (Vec<NodeId>, Vec<NodeId>) =
            nodes.iter().partition(|node| self.state(**node) == NodeState::Up);
        if left.is_empty() && !back.is_empty() {
            words.push(format!("back: {}", list(&back)));
        }
        let elsewhere = others.iter().filter(|node| !left.contains(node));
        words.extend(elsewhere.map(|node| match self.is_beyond_repair(*node) {
            true => super::damage::refusal(*node),
            false => format!("{node} belongs to another fault now"),
        }));
        if clear && !self.active[index].touched_machines.is_empty() {
            words.push("set right".to_owned());
        }
        if words.is_empty() {
            words.push("nothing of it was left to undo".to_owned());
        }
        let links = links.map(|links| links.seen);
        let is_to_blame = |node: &&NodeId| self.keeps_crashing(**node) || !self.is_hopeless(**node);
        let names: Vec<String> = left.iter().filter(is_to_blame).map(ToString::to_string).collect();
        // Who is only not known to vote hinders nobody: it is the system that has to say so.
        let hinders = !right || !left.is_empty();
        let mut seen = json!({ "links": links, "not_serving": names, "hinders": hinders });
        if self.restarts_crashed() {
            seen["keeps_crashing"] = left.iter().any(|node| self.keeps_crashing(*node)).into();
            // Without the time that its nodes took to start, or to fail to.
            seen["held_ms"] =
                planned.stop_ms.min(self.now_ms).saturating_sub(planned.start_ms).into();
        }
        if clear && left.is_empty() {
            self.close(index);
            self.report_step(&planned, Step::Healed, words.join("; "), seen);
        } else {
            self.report_step(&planned, Step::HealFailed, words.join("; "), seen);
        }
    }
}
