//! Sends an indeterminate request again, unchanged and to the next node. Pure.
//!
//! To generators and checkers it stays one operation, and its attempts are notes of the history.

use super::recorder::Recorder;
use crate::case::TestCase;
use checkers::history::{EventType, Op, Outcome};
use checkers::service::Attempt;
use std::collections::BTreeMap;
use targets::links::NodeId;
use workloads::generator::ThreadId;

#[derive(Debug)]
struct Open {
    /// The index of its invocation.
    operation: usize,
    since_ns: u64,
    retried: u8,
    limit: u8,
}

#[derive(Debug, Default)]
pub(super) struct Retries {
    limits: BTreeMap<&'static str, u8>,
    nodes: u8,
    open: BTreeMap<ThreadId, Open>,
}

impl Retries {
    pub(super) fn of(case: &TestCase) -> Self {
        let limits = case.retry_limits();
        if limits.is_empty() {
            return Self::default();
        }
        Self { limits, nodes: case.client_nodes(), open: BTreeMap::new() }
    }

    /// To be called right before the invocation is recorded.
    pub(super) fn begin(&mut self, thread: ThreadId, op: &Op, now_ns: u64, recorder: &Recorder) {
        if let Some(&limit) = self.limits.get(op.f) {
            let operation = recorder.history().len();
            self.open.insert(thread, Open { operation, since_ns: now_ns, retried: 0, limit });
        }
    }

    /// The node of the next attempt. If there is none, `outcome` becomes that of the operation.
    pub(super) fn next_node(
        &mut self,
        (thread, node): (ThreadId, NodeId),
        outcome: &mut Outcome,
        now_ns: u64,
        recorder: &mut Recorder,
    ) -> Option<NodeId> {
        let open = self
            .open
            .remove(&thread)
            .filter(|it| it.retried > 0 || matches!(outcome, Outcome::Info(_)))?;
        let (kind, error) = match &outcome {
            Outcome::Ok(_) => (EventType::Ok, None),
            Outcome::Fail(error) => (EventType::Fail, Some(error.to_string())),
            Outcome::Info(error) => (EventType::Info, Some(error.to_string())),
        };
        let mut attempt = Attempt::default();
        (attempt.operation, attempt.node) = (open.operation, node.to_string());
        (attempt.outcome, attempt.error) = (kind.as_str().to_owned(), error);
        (attempt.start_ns, attempt.end_ns) = (open.since_ns, now_ns);
        // A retry that succeeds must not hide a damaged response from the integrity check.
        let is_damaged = attempt.error.as_deref().is_some_and(checkers::integrity::is_unreadable);
        recorder.record(now_ns, &attempt);
        // Even if this attempt was refused, an earlier one may have taken effect.
        *outcome = Outcome::Info(attempt.error?.into());
        (open.retried < open.limit && !is_damaged).then(|| {
            self.open.insert(thread, Open { since_ns: now_ns, retried: open.retried + 1, ..open });
            NodeId((node.0 + 1) % self.nodes)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use checkers::history::Datum;
    use checkers::service::Record;

    /// The operation's outcome, and the nodes of the recorded attempts.
    fn play(outcomes: &[Outcome]) -> (Outcome, Vec<String>) {
        let mut retries = Retries { limits: [("pay", 2)].into(), nodes: 2, ..Retries::default() };
        let (mut recorder, mut node) = (Recorder::in_memory(2), Some(NodeId(1)));
        retries.begin(0, &Op { f: "pay", key: None, value: Datum::Nil }, 0, &recorder);
        let mut outcomes = outcomes.to_vec();
        for outcome in &mut outcomes {
            node = retries.next_node((0, node.unwrap()), outcome, 1, &mut recorder);
        }
        assert_eq!(node, None);
        (outcomes.pop().unwrap(), Attempt::all_in(recorder.history()).map(|it| it.1.node).collect())
    }

    #[test]
    fn an_operation_never_fails_after_an_indeterminate_attempt() {
        let (info, fail) = (|| Outcome::Info("x".into()), || Outcome::Fail("x".into()));
        assert_eq!(play(&[fail()]), (fail(), vec![]));
        assert_eq!(
            play(&[info(), fail(), fail()]),
            (info(), ["n2", "n1", "n2"].map(String::from).into())
        );
        assert_eq!(play(&[info(), Outcome::Ok(Datum::Nil)]).0, Outcome::Ok(Datum::Nil));
    }
}
