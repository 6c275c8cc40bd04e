//! Sends an indeterminate request again after a pause, unchanged and to the next node. Pure.
//!
//! To generators and checkers it stays one operation, and its attempts are notes of the history.

use super::recorder::Recorder;
use checkers_core::client_error::{ClientError, ErrorCode};
use checkers_core::history::{EventType, Op, Outcome};
use checkers_core::service::Attempt;
use harness_case::TestCase;
use std::collections::BTreeMap;
use std::time::Duration;
use targets_core::links::NodeId;
use workloads::generator::ThreadId;

/// Each further pause is four times as long, so that three retries outlast a usual outage.
const FIRST_PAUSE: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_secs(2);
/// A server that asks for a longer pause gets no retry.
const RETRY_AFTER_MAX: Duration = Duration::from_secs(30);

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

    /// The node of the next attempt, and the pause before it. If there is none, `outcome` becomes
    /// that of the operation.
    pub(super) fn next_node(
        &mut self,
        (thread, node): (ThreadId, NodeId),
        outcome: &mut Outcome,
        now_ns: u64,
        recorder: &mut Recorder,
    ) -> Option<(NodeId, Duration)> {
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
        attempt.outcome = kind.as_str().to_owned();
        attempt.error =
            error.as_deref().map(|it| targets_core::secrets::mask_error(it).into_owned());
        // A stop cuts a pause short.
        (attempt.start_ns, attempt.end_ns) = (open.since_ns.min(now_ns), now_ns);
        // A retry that succeeds must not hide a damaged response from the integrity check.
        let is_damaged = error.as_deref().map(ErrorCode::of) == Some(ErrorCode::Unreadable);
        let backoff = FIRST_PAUSE.saturating_mul(4_u32.saturating_pow(open.retried.into()));
        let asked = error
            .as_deref()
            .and_then(|it| ClientError::parse(it).retry_after())
            .unwrap_or_default();
        let pause = backoff.min(PAUSE_MAX).max(asked);
        recorder.record(now_ns, &attempt);
        // Even if this attempt was refused, an earlier one may have taken effect.
        *outcome = Outcome::Info(error?.into());
        (open.retried < open.limit && !is_damaged && pause <= RETRY_AFTER_MAX).then(|| {
            let since_ns = now_ns + pause.as_nanos() as u64;
            self.open.insert(thread, Open { since_ns, retried: open.retried + 1, ..open });
            (NodeId((node.0 + 1) % self.nodes), pause)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use checkers_core::history::Datum;
    use checkers_core::service::Record;

    /// The operation's outcome, and the nodes of the recorded attempts.
    fn play(outcomes: &[Outcome]) -> (Outcome, Vec<String>) {
        let mut retries = Retries { limits: [("pay", 2)].into(), nodes: 2, ..Retries::default() };
        let (mut recorder, mut node) = (Recorder::in_memory(2), Some(NodeId(1)));
        retries.begin(0, &Op { f: "pay", key: None, value: Datum::Nil }, 0, &recorder);
        let mut outcomes = outcomes.to_vec();
        for outcome in &mut outcomes {
            node = retries.next_node((0, node.unwrap()), outcome, 1, &mut recorder).map(|it| it.0);
        }
        assert_eq!(node, None);
        (outcomes.pop().unwrap(), Attempt::all_in(recorder.history()).map(|it| it.1.node).collect())
    }

    #[test]
    fn pauses_grow_and_honour_retry_after() {
        let mut retries = Retries { limits: [("pay", 9)].into(), nodes: 1, ..Retries::default() };
        let mut recorder = Recorder::in_memory(1);
        retries.begin(0, &Op { f: "pay", key: None, value: Datum::Nil }, 0, &recorder);
        let pauses_ms = [None, None, Some(1), None, Some(5), Some(31)].map(|seconds| {
            let mut outcome = Outcome::Info("answered 503".into());
            targets_clients::answer::add_retry_after(&mut outcome, seconds);
            let next = retries.next_node((0, NodeId(0)), &mut outcome, 0, &mut recorder);
            next.map(|(_, pause)| pause.as_millis())
        });
        assert_eq!(pauses_ms, [Some(100), Some(400), Some(1600), Some(2000), Some(5000), None]);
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
