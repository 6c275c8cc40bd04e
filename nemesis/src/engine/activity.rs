//! Records when supervised nodes send packets. This distinguishes a worker that was blocked from a
//! fault until its exit from one that resumed its work, or waited for work, and crashed later.

use super::{Engine, Happened};
use std::collections::VecDeque;
use targets::connections::{ConnectionEffect, ConnectionFault, OBSERVER_ID, Replies};
use targets::environment::{EXITS_WITHIN_S, Environment, SILENCE_BEFORE_EXIT};
use targets::links::{Endpoint, NodeId};

/// The recent traffic of one process.
#[derive(Clone, Debug, Default)]
pub(super) struct Activity {
    packets: u64,
    sampled_s: u64,
    /// The last seconds in which it sent packets, after the second in which it started.
    active_s: VecDeque<u64>,
}

impl Activity {
    fn sample(&mut self, packets: u64, now_s: u64) {
        // A simulation may skip seconds, in each of which a packet may have been sent.
        let seconds = packets.saturating_sub(self.packets).min(now_s - self.sampled_s);
        self.active_s.extend(now_s - seconds..now_s);
        self.active_s.drain(..self.active_s.len().saturating_sub(EXITS_WITHIN_S as usize));
        (self.packets, self.sampled_s) = (packets, now_s);
    }

    pub(super) fn restart(&mut self, now_ms: u64) {
        self.active_s = [now_ms / 1000].into();
    }

    fn silent_s(&self, now_s: u64) -> u64 {
        now_s.saturating_sub(self.active_s.front().unwrap_or(&0) + EXITS_WITHIN_S)
    }
}

impl<E: Environment> Engine<E> {
    /// Nothing unless the node is supervised, and all of its packets are counted.
    fn packets_to_other_nodes(&self, node: NodeId) -> Option<u64> {
        (self.roster.counts_calls && self.roster.supervised.contains(&node)).then_some(())?;
        let sent = |to| self.environment.link_traffic(Endpoint::Node(node), Endpoint::Node(to));
        self.all_nodes().map(sent).sum()
    }

    pub(super) fn sample_activity(&mut self) {
        let now_s = self.now_ms / 1000;
        for node in &self.roster.supervised {
            let index = usize::from(node.0);
            if self.activity[index].sampled_s < now_s
                && let Some(packets) = self.packets_to_other_nodes(*node)
            {
                self.activity[index].sample(packets, now_s);
            }
        }
    }

    /// Unlike the count of calls, this lasts beyond the main phase.
    pub(super) fn observe_blocking_calls(&mut self, node: NodeId) {
        let mut observer = ConnectionFault::new(ConnectionEffect::Observe, Replies::All);
        let servers = self.all_nodes().filter(|it| *it != node);
        observer.links.extend(servers.map(|it| (Endpoint::Node(it), Endpoint::Node(node))));
        let _ = self.environment.begin_connection_fault(observer_of(node), &observer);
    }

    pub(super) fn report_silence_before_exit(&mut self, node: NodeId) {
        // A node that has never called another cannot have been waiting for one.
        if self.packets_to_other_nodes(node).is_none_or(|it| it == 0) {
            return;
        }
        let mut seconds = self.activity[usize::from(node.0)].silent_s(self.now_ms / 1000);
        // A blocking call that was answered shows that the node was idle, and had recovered from
        // every fault that ended before that call began.
        for call in self.environment.end_interception(observer_of(node)).unwrap_or_default().first {
            seconds = seconds.min((call.age_us / 1_000_000).saturating_sub(EXITS_WITHIN_S));
        }
        self.observe_blocking_calls(node);
        if seconds > 0 {
            let place = format!("{SILENCE_BEFORE_EXIT}{seconds}");
            self.report(Happened::Reached { node, place });
        }
    }
}

fn observer_of(node: NodeId) -> u32 {
    OBSERVER_ID - 1 - u32::from(node.0)
}
