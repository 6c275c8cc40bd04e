//! One round of reads that each go to a given node: which thread does which. Pure.

use checkers_core::history::{Datum, Op, Outcome};
use std::collections::VecDeque;
use std::ops::Range;
use targets_core::links::NodeId;
use workloads::generator::ThreadId;
use workloads::read_back;

/// After so many time-outs in a row a node is left alone for the rest of a round.
const TIMEOUTS_MAX: u8 = 2;

#[derive(Debug)]
struct NodeQueue {
    ops: VecDeque<Op>,
    timeouts: u8,
}

/// The reads of one round that are yet to be done.
#[derive(Debug)]
pub(super) struct Round {
    /// By node.
    queues: Vec<NodeQueue>,
    time_ns: Range<u64>,
    timeout_ns: u64,
    /// By thread: the node of its last read, and when that began.
    threads: Vec<Option<(NodeId, u64)>>,
    /// The reads that are under way. Two of one key never overlap: some clients read a queue by
    /// taking its messages and putting them back.
    running: Vec<Op>,
    /// Whether a dequeue is repeated until its queue is empty, for messages that come back late.
    pub(super) drains: bool,
}

/// What a round wants next.
#[derive(Debug)]
pub(super) enum RoundStep {
    /// A thread that turns to another node must do so as a new process: consistency models that
    /// promise order within a session assume that it stays with its node.
    Read {
        thread: ThreadId,
        node: NodeId,
        op: Op,
        is_new_session: bool,
    },
    WaitUntil(u64),
    /// Nothing until a thread becomes free, and nothing at all if every thread is.
    Idle,
}

impl Round {
    /// These reads, by node, within this time. One that fails after `timeout_ns` has timed out.
    pub(super) fn new(reads: Vec<VecDeque<Op>>, time_ns: Range<u64>, timeout_ns: u64) -> Self {
        let queues = reads.into_iter().map(|ops| NodeQueue { ops, timeouts: 0 }).collect();
        Self {
            queues,
            time_ns,
            timeout_ns,
            threads: Vec::new(),
            running: Vec::new(),
            drains: false,
        }
    }

    pub(super) fn next(&mut self, now_ns: u64, free: &[ThreadId]) -> RoundStep {
        if now_ns < self.time_ns.start {
            return RoundStep::WaitUntil(self.time_ns.start);
        }
        let Some(&thread) = free.first().filter(|_| now_ns < self.time_ns.end) else {
            return RoundStep::Idle;
        };
        let place = thread as usize;
        if self.threads.len() <= place {
            self.threads.resize(place + 1, None);
        }
        let last = self.threads[place].map(|(node, _)| usize::from(node.0));
        let nodes = self.queues.len();
        let mut candidates = (0..nodes).map(|step| (last.unwrap_or(place) + step) % nodes);
        let is_free = |op: &Op| !self.running.iter().any(|other| have_same_key(op, other));
        let found = candidates.find_map(|node| {
            let ops = &mut self.queues[node].ops;
            Some((node, ops.remove(ops.iter().position(is_free)?)?))
        });
        let Some((position, op)) = found else { return RoundStep::Idle };
        let node = NodeId(position as u8);
        self.running.push(op.clone());
        self.threads[place] = Some((node, now_ns));
        RoundStep::Read { thread, node, op, is_new_session: last != Some(position) }
    }

    pub(super) fn complete(&mut self, now_ns: u64, thread: ThreadId, op: &Op, outcome: &Outcome) {
        let Some(&Some((node, began_ns))) = self.threads.get(thread as usize) else { return };
        self.running.retain(|other| other != op);
        let queue = &mut self.queues[usize::from(node.0)];
        let result: Option<&Datum> = match outcome {
            Outcome::Ok(result) => Some(result),
            Outcome::Fail(_) | Outcome::Info(_) => None,
        };
        if let Some(next) = result.and_then(|result| read_back::continuation(op, result)) {
            queue.ops.push_front(next);
        } else if self.drains && op.f == "dequeue" && result.is_some_and(|it| *it != Datum::Nil) {
            queue.ops.push_front(op.clone());
        }
        let has_timed_out = result.is_none() && now_ns - began_ns >= self.timeout_ns;
        queue.timeouts = if has_timed_out { queue.timeouts.saturating_add(1) } else { 0 };
        if queue.timeouts >= TIMEOUTS_MAX {
            queue.ops.clear();
        }
    }
}

fn have_same_key(one: &Op, other: &Op) -> bool {
    one == other || one.key.is_some() && one.key == other.key
}

#[cfg(test)]
mod tests {
    use super::{Round, RoundStep};
    use checkers_core::history::{Datum, Op, Outcome};
    use std::collections::VecDeque;

    #[test]
    fn a_key_is_read_on_one_node_at_a_time() {
        let read = Op { f: "read", key: Some(3), value: Datum::Nil };
        let mut round = Round::new(vec![VecDeque::from([read.clone()]); 2], 0..100, 10);
        assert!(matches!(round.next(0, &[0, 1]), RoundStep::Read { thread: 0, .. }));
        assert!(matches!(round.next(0, &[1]), RoundStep::Idle));
        round.complete(1, 0, &read, &Outcome::Ok(Datum::Nil));
        let next = round.next(1, &[0, 1]);
        assert!(matches!(next, RoundStep::Read { node, is_new_session: true, .. } if node.0 == 1));
    }
}
