//! Restarts nodes that crash, if the roster says so, and gives up on those that keep crashing.

use super::nodes::NodeState;
use super::{Cluster, Effect, Happened, Injection, Stage};
use crate::catalogue::{self, Class};
use targets_core::environment::Death;
use targets_core::links::NodeId;

/// A node that exits so often in a row is not started again.
const EXITS_MAX: u8 = 3;

/// Exits after a disk error are no violation, whereas staying down is one, so it gets more tries.
const EXITS_AFTER_DISK_ERROR_MAX: u8 = 10;

/// A node that has served for so long has recovered from its earlier exits.
const STABLE_MS: u64 = 1000;

/// Lets the last output of a process be read before the next one adds to its log.
const RESTART_DELAY_MS: u64 = 100;

/// The longest pause before a supervised node is restarted. A life as long resets the pause.
const BACKOFF_MS_MAX: u64 = 2000;

/// How long a node may take to shut down before it is killed.
pub(crate) const STOP_WITHIN_MS: u64 = 30_000;

/// After so many exits, a damaged node is not started again.
const EXITS_AFTER_DAMAGE_MAX: u8 = 3;

pub(crate) fn refusal(node: NodeId) -> String {
    format!("{node} refuses to run with its damaged files")
}

/// The recent exits of one node.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Exits {
    in_a_row: u8,
    /// Those before it last served. They count again only if it soon exits without a fault.
    before_serving: u8,
    is_given_up: bool,
    /// It was given up after the heal, which reports the other nodes that stay down.
    needs_report: bool,
    state_since_ms: u64,
    restart_ms: u64,
    backoff_ms: u64,
    /// When it is killed, if it was asked to shut down so that it can be started again.
    stop_deadline_ms: Option<u64>,
}

impl Exits {
    pub(super) fn leave_state(&mut self, state: NodeState, now_ms: u64) {
        self.before_serving = 0;
        if state == NodeState::Up {
            if now_ms < self.state_since_ms + STABLE_MS {
                self.before_serving = self.in_a_row;
            }
            (self.in_a_row, self.is_given_up) = (0, false);
        }
        self.state_since_ms = now_ms;
    }

    /// A supervisor never gives up. It is for the checks to say whether an exit was a crash.
    fn back_off(&mut self, now_ms: u64) {
        let was_stable = now_ms > self.restart_ms + BACKOFF_MS_MAX;
        let doubled_ms = if was_stable { 0 } else { 2 * self.backoff_ms };
        self.backoff_ms = doubled_ms.clamp(RESTART_DELAY_MS, BACKOFF_MS_MAX);
        (self.in_a_row, self.restart_ms) = (1, now_ms + self.backoff_ms);
    }

    fn count(&mut self, follows_disk_error: bool) {
        let (earlier, limit) = match follows_disk_error {
            true => (self.in_a_row, EXITS_AFTER_DISK_ERROR_MAX),
            false => (self.in_a_row.max(self.before_serving), EXITS_MAX),
        };
        self.in_a_row = earlier.saturating_add(1);
        self.is_given_up = self.in_a_row >= limit;
    }
}

impl Cluster<'_> {
    pub(crate) fn restarts_crashed(&self) -> bool {
        self.roster.restarts_crashed && self.owns_nodes()
    }

    fn is_supervised(&self, node: NodeId) -> bool {
        self.roster.supervised.contains(&node) && self.owns_nodes()
    }

    fn owns_nodes(&self) -> bool {
        !self.roster.is_existing_service && self.lost.is_none()
    }

    pub(crate) fn replace_workers(&mut self) {
        for node in self.roster.victims() {
            // Many workers take a second signal as the order to abandon their jobs.
            let index = usize::from(node.0);
            if self.state(node) == NodeState::Up
                && self.nodes[index].exits.stop_deadline_ms.is_none()
                && self.is_supervised(node)
                && self.environment.begin_stop(node).is_ok()
            {
                self.nodes[index].exits.stop_deadline_ms = Some(self.now_ms + STOP_WITHIN_MS);
            }
        }
    }

    pub(crate) fn is_replacing_workers(&self) -> bool {
        self.nodes.iter().any(|it| it.exits.stop_deadline_ms.is_some())
    }

    /// Counts an exit, unless the node's disk is failing or has lost its data.
    pub(super) fn count_exit(&mut self, node: NodeId) {
        let explains = |active: &Injection| {
            active.has(&Effect::Wiped(node))
                || active.has(&Effect::FaultyDisk(node)) && active.stage == Stage::Holding
        };
        let index = usize::from(node.0);
        let skews_clocks = |active: &Injection| {
            catalogue::fault(&active.name).is_some_and(|it| it.class == Class::Clock)
        };
        if self.is_supervised(node)
            || self.roster.stops_on_skew && self.active.iter().any(skews_clocks)
        {
            return self.nodes[index].exits.back_off(self.now_ms);
        }
        if !self.restarts_crashed()
            || self.nodes[index].exits_after_damage.is_some()
            || self.active.iter().any(explains)
        {
            return;
        }
        let follows_disk_error = self.deadly_disk(node).is_some();
        let is_healed = self.is_healed();
        let exits = &mut self.nodes[index].exits;
        exits.count(follows_disk_error);
        exits.needs_report = is_healed && exits.is_given_up;
        exits.restart_ms = self.now_ms + RESTART_DELAY_MS;
        // The next steps would only wait for it.
        self.outbox.is_ended |= exits.is_given_up;
    }

    pub(super) fn keeps_crashing(&self, node: NodeId) -> bool {
        self[node].exits.is_given_up
    }

    /// Whether waiting for a node is futile. It may need one that keeps crashing to become ready.
    pub(super) fn is_hopeless(&self, node: NodeId) -> bool {
        let is_starting = matches!(self.state(node), NodeState::Starting { .. });
        self.keeps_crashing(node) || is_starting && self.nodes.iter().any(|it| it.exits.is_given_up)
    }

    pub(super) fn may_start(&self, node: NodeId) -> bool {
        let exits = self[node].exits;
        !exits.is_given_up && self.now_ms >= exits.restart_ms && !self.is_outside(node)
    }

    /// When a crashed node that belongs to no fault is started again.
    pub(crate) fn restart_ms(&self, node: NodeId) -> Option<u64> {
        let exits = self[node].exits;
        let is_waiting = exits.in_a_row > 0
            && !exits.is_given_up
            && self.state(node) == (NodeState::Dead { by: None });
        (is_waiting && (self.restarts_crashed() || self.is_supervised(node)))
            .then_some(exits.restart_ms)
    }

    pub(crate) fn is_beyond_repair(&self, node: NodeId) -> bool {
        self[node].exits_after_damage >= Some(EXITS_AFTER_DAMAGE_MAX)
    }

    pub(super) fn repair_after_exit(&mut self, node: NodeId) {
        let has_other_cause = self.deadly_disk(node).is_some();
        if let Some(exits) = &mut self[node].exits_after_damage {
            *exits = exits.saturating_add(u8::from(!has_other_cause));
            self.environment.restore_file(node);
        }
    }

    /// A node may find the damage only after it has begun to serve, which ended its fault.
    pub(crate) fn restart_damaged(&mut self) {
        for node in self.all_nodes() {
            if matches!(self[node].exits_after_damage, Some(1..EXITS_AFTER_DAMAGE_MAX))
                && self.state(node) == (NodeState::Dead { by: None })
                && self.healing.is_none()
            {
                // The heal reports a node that cannot be started.
                let _ = self.start(&[node]);
            }
        }
    }

    pub(crate) fn restart_crashed(&mut self) {
        for node in self.all_nodes() {
            let index = usize::from(node.0);
            if let Some(deadline_ms) = self.nodes[index].exits.stop_deadline_ms
                && (self.environment.has_stopped(node).is_some()
                    || self.now_ms > deadline_ms && self.environment.kill(node).is_ok())
            {
                self.nodes[index].exits.stop_deadline_ms = None;
                self.gone(node, None);
                self.count_exit(node);
            }
            let is_due = self.restart_ms(node).is_some_and(|ms| ms <= self.now_ms);
            if is_due && !self.start(&[node]).is_empty() {
                self.count_exit(node);
            }
            if std::mem::take(&mut self.nodes[index].exits.needs_report) {
                self.report(Happened::Died { node, death: Death::not_restarted() });
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Exits, NodeState};

    #[test]
    fn a_node_that_serves_briefly_is_given_up_only_if_no_fault_stops_it() {
        let (dead, starting) = (NodeState::Dead { by: None }, NodeState::Starting { by: None });
        let exits_by_itself = [dead, starting, NodeState::Up];
        let fails_once_after_a_kill = [dead, starting, NodeState::Up, dead, starting];
        for (states, follows_disk_error, is_given_up) in [
            (&exits_by_itself[..], false, true),
            (&exits_by_itself, true, false),
            (&fails_once_after_a_kill, false, false),
            (&[dead, starting], true, true),
        ] {
            let mut exits = Exits::default();
            for now_ms in 0..20 {
                states.iter().for_each(|state| exits.leave_state(*state, now_ms));
                exits.count(follows_disk_error);
            }
            assert_eq!(exits.is_given_up, is_given_up, "{states:?}");
        }
    }
}
