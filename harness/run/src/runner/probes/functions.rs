//! Probes one function or key after the other, each until it works on enough nodes. A node serves a
//! function once it has passed a [`Window`], or after one success if there is no baseline for that.

use super::{ProbeStep, Progress};
use crate::runner::scheduler::{Scheduler, Sweep};
use checkers::recovery::{
    Availability, Baseline, Capability, Expectation, LASTING_FAILURE_NS, Window,
};
use checkers_core::client_error::ErrorCode;
use checkers_core::history::notes::Phase;
use checkers_core::history::{Datum, History, Op, Outcome};
use harness_case::TestCase;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;
use targets_core::links::NodeId;
use workloads::repetition::Repeater;

/// The pause grows by this much after each round of failures, for ten rounds.
const PAUSE_NS: u64 = 100_000_000;

/// One failure may be a stale connection, so each node gets several attempts even after the
/// deadline. An operation of a generator may also fail by design, like a transfer without funds.
const REPEATED_ATTEMPTS_MIN: u64 = 3;
const GENERATED_ATTEMPTS_MIN: u64 = 20;

/// A function that the generator does not choose in the time of so many operations, or in a second,
/// is left out. One that has failed is awaited for much longer.
const MISSES_MAX: u64 = 50;
const PATIENCE_AFTER_FAILURE: u64 = 20;

/// A rare function is awaited for so many of its usual intervals, and a minute at most.
const INTERVALS_MAX: u64 = 15;
const INTERVAL_NS_MAX: u64 = 4_000_000_000;

/// A compare-and-set takes three requests, and the writes have tested the other keys.
const PREPARED_KEYS_MAX: usize = 2;

/// The first windows of a node last for this share of the main phase, up to a limit. A burst of
/// requests would miss a node that fails periodically.
const MAIN_PHASES_PER_SPAN: u64 = 20;
const SPAN_NS_MAX: u64 = 2_000_000_000;

/// After lasting failures, a node may be up and down in long cycles. Its next window then lasts for
/// a share of the deadline.
const LONG_SPANS_PER_DEADLINE: u64 = 3;

/// A client meets each unsupported SQL form once. This bounds an imitation of that error.
const UNSUPPORTED_FORMS_MAX: u32 = 8;

/// One capability, and the operations that test it in turn. Without any, the workload resumes.
struct Subject {
    availability: Availability,
    function: String,
    is_read: bool,
    accepts_refusals: bool,
    examples: Vec<Op>,
    attempts_per_success: u64,
    interval_ns: u64,
    /// What a node is compared with.
    baseline: Option<Baseline>,
    /// By node: its failed windows in which some attempts succeeded.
    partial_failures: BTreeMap<usize, u32>,
    /// The time over which a window is spread.
    span_ns: u64,
    /// Whether each attempt opens a connection, since one lucky connection would serve them all.
    reconnects: bool,
}

pub(super) struct FunctionProbes {
    subjects: VecDeque<Subject>,
    repeater: Repeater,
    nodes: Vec<(NodeId, String)>,
    deadline: Duration,
    /// The node that is being asked, and the remaining operations of that attempt.
    node: usize,
    attempt: VecDeque<Op>,
    window: Option<Window>,
    /// Whether the preparation of a compare-and-set has written a value, and then read another.
    has_read_other_value: bool,
    has_preparation_failed: bool,
    /// The attempts in a row that ended with an SQL form that the server lacks.
    unsupported_forms: u32,
    missed_since_ns: Option<u64>,
    patience_ns: u64,
    op_timeout_ns: u64,
    /// Whether latencies and long windows count. Bundled systems have the check of liveness.
    is_users_system: bool,
    pub(super) unconfirmed: Vec<Availability>,
    pub(super) uncompared: BTreeSet<String>,
    pub(super) unsteady: BTreeSet<String>,
}

impl FunctionProbes {
    pub(super) fn new(case: &TestCase, history: &History, expected: &Expectation) -> Self {
        let (mut repeater, mut subjects) = (Repeater::new(case.workload, history), VecDeque::new());
        let most = if case.checks().enforces("convergence") { expected.nodes } else { 1 };
        let operation = |index: &usize| case.workload.operation(history, &history.events()[*index]);
        let mut uncompared = BTreeSet::new();
        for served in expected.served_functions(history) {
            let f = history.events()[served.example].f;
            let (function, is_read) = (history.text(f), served.is_read);
            // A client that reports a taken lock as such means something else by other refusals.
            let mut errors =
                history.events().iter().filter(|it| it.f == f).filter_map(|it| it.error);
            let accepts_refusals = expected.accepts_refusals
                && !is_read
                && !errors.any(|it| ErrorCode::of(history.text(it)) == ErrorCode::Held);
            let subject = |capability, required: usize, examples| Subject {
                availability: Availability {
                    is_presumed: served.is_presumed,
                    ..Availability::new(capability, required.min(most))
                },
                attempts_per_success: served.attempts_per_success,
                interval_ns: served.interval_ns.min(INTERVAL_NS_MAX),
                function: function.to_owned(),
                is_read,
                accepts_refusals,
                examples,
                baseline: None,
                partial_failures: BTreeMap::new(),
                span_ns: 0,
                reconnects: false,
            };
            let example = operation(&served.example);
            let length =
                example.as_ref().and_then(|op| repeater.repeat(op, is_read)).map(|it| it.len());
            let keys_max =
                length.map_or(0, |it| if it > 1 { PREPARED_KEYS_MAX } else { usize::MAX });
            let keys = Vec::from_iter(served.unconfirmed_keys.iter().filter_map(operation));
            let examples = example.into_iter().chain(keys.clone()).filter(|_| length.is_some());
            let mut whole = subject(
                Capability::Function(function.to_owned()),
                served.nodes,
                examples.collect(),
            );
            if length.is_some() || !case.workload.has_varying_refusals {
                whole.baseline = Some(served.baseline).filter(|it| it.is_comparable());
                uncompared.extend(whole.baseline.is_none().then(|| function.to_owned()));
            }
            subjects.push_back(whole);
            for op in keys.into_iter().take(keys_max) {
                let key = op.key.map_or_else(|| op.value.to_string(), |key| format!("key {key}"));
                subjects.push_back(subject(
                    Capability::Key(function.to_owned(), key),
                    served.nodes_per_key,
                    vec![op],
                ));
            }
        }
        if let Some(file) = case.system.configuration.map(|it| &it.description) {
            let start_ns = |phase| history.model().phase_start(phase).map_or(0, |at| at.time_ns);
            let main_ns = start_ns(Phase::Heal).saturating_sub(start_ns(Phase::Main));
            // What concerns a whole node is tested with one read and one write only.
            for is_read in [true, false] {
                let mut compared = subjects.iter_mut().filter(|it| it.baseline.is_some());
                if let Some(first) = compared.find(|it| it.is_read == is_read) {
                    first.span_ns = SPAN_NS_MAX.min(main_ns / MAIN_PHASES_PER_SPAN);
                }
            }
            // The baseline does not show how long a client program takes to start.
            if let Some(first) = subjects.iter_mut().find(|it| it.baseline.is_some()) {
                first.reconnects = !first.examples.is_empty()
                    && file.driver().is_ok_and(|driver| !driver.starts_processes());
            }
        }
        let nodes = crate::verdict::recovery::final_servers(case, history);
        Self {
            subjects,
            repeater,
            nodes,
            deadline: expected.deadline,
            node: 0,
            attempt: VecDeque::new(),
            window: None,
            has_read_other_value: false,
            has_preparation_failed: false,
            unsupported_forms: 0,
            missed_since_ns: None,
            unconfirmed: Vec::new(),
            uncompared,
            unsteady: BTreeSet::new(),
            is_users_system: case.system.configuration.is_some(),
            op_timeout_ns: case.spec.op_timeout.as_nanos() as u64,
            patience_ns: 1_000_000_000
                * MISSES_MAX.checked_div(case.rate_per_s().into()).unwrap_or(0).max(1),
        }
    }

    pub(super) fn next(
        &mut self,
        finished: Option<Sweep>,
        now_ns: u64,
        scheduler: &mut Scheduler,
    ) -> Progress {
        let is_exhausted = finished.as_ref().is_some_and(|sweep| sweep.outcomes.is_empty());
        let is_repeated = finished.as_ref().is_some_and(|it| self.discard_unsupported_form(it));
        let has_failed = finished.filter(|_| !is_repeated).is_some_and(|sweep| {
            let latency_ns = now_ns.saturating_sub(sweep.start_ns);
            let mut has_connected = false;
            // A login that is slow on a busy machine is not a node that drops connections.
            if let Some(subject) = self.subjects.front_mut() {
                has_connected = subject.reconnects;
                subject.reconnects &= latency_ns < self.op_timeout_ns / 4;
            }
            if self.attempt.is_empty() {
                let is_timed = self.is_users_system && !has_connected && sweep.probe.is_some();
                return self.observe(&sweep, is_timed.then_some(latency_ns));
            }
            self.observe_preparation(&sweep);
            false
        });
        while let Some(subject) = self.subjects.front() {
            let Subject { availability, function, is_read, examples, .. } = subject;
            let is_generated = examples.is_empty();
            let factor = if availability.failures > 1 { PATIENCE_AFTER_FAILURE } else { 1 };
            let patience_ns = (factor * self.patience_ns).max(INTERVALS_MAX * subject.interval_ns);
            let is_rare =
                self.missed_since_ns.is_some_and(|ns| now_ns.saturating_sub(ns) > patience_ns);
            if availability.is_restored()
                || is_generated
                    && (is_rare || is_exhausted || !scheduler.resume_main(self.deadline))
            {
                let left = self.subjects.pop_front().map(|it| it.availability);
                self.unconfirmed.extend(left.filter(|it| is_rare && !it.is_restored()));
                self.missed_since_ns = None;
                self.window = None;
                continue;
            }
            let others = (self.nodes.len() - availability.serving.len()) as u64;
            let rounds = availability.failures / others;
            let rounds_min = if is_generated && subject.baseline.is_none() {
                GENERATED_ATTEMPTS_MIN
                    * subject.attempts_per_success.div_ceil(self.nodes.len() as u64)
            } else {
                REPEATED_ATTEMPTS_MIN
            };
            if rounds >= rounds_min
                && self.window.is_none()
                && Duration::from_nanos(availability.failed_for_ns()) >= self.deadline
            {
                return Err(availability.clone().into());
            }
            while availability.serving.contains(&self.nodes[self.node].1) {
                self.node = (self.node + 1) % self.nodes.len();
            }
            let begins_attempt = self.attempt.is_empty();
            if begins_attempt && !is_generated {
                let example = &examples[rounds as usize % examples.len()];
                self.attempt.extend(self.repeater.repeat(example, *is_read).into_iter().flatten());
            }
            let has_ended_round = has_failed && availability.failures % others == 0;
            let pause_ns = PAUSE_NS
                * (rounds + 1).saturating_sub(rounds_min).min(10)
                * u64::from(has_ended_round);
            // Repeated windows last twice as long, however many attempts they have.
            let mut span_ns = subject.span_ns * (1 + u64::from(availability.failures > 0));
            if self.is_users_system && availability.failed_for_ns() >= LASTING_FAILURE_NS {
                span_ns = span_ns.max(self.deadline.as_nanos() as u64 / LONG_SPANS_PER_DEADLINE);
            }
            let spacing_ns =
                self.window.filter(|_| begins_attempt).map_or(0, |it| span_ns / it.attempts());
            scheduler.sweep = Some(Sweep {
                probe: self.attempt.pop_front(),
                function: Some(function.clone()),
                start_ns: now_ns + pause_ns + spacing_ns,
                nodes: vec![self.nodes[self.node].0],
                ..Sweep::default()
            });
            let reconnects = subject.reconnects && begins_attempt && !is_repeated;
            return Ok(Some(if reconnects { ProbeStep::Reconnect } else { ProbeStep::Operate }));
        }
        Ok(None)
    }

    /// Discards an attempt that used an SQL form that the server lacks, and returns whether it did.
    /// The same clients have to repeat it: new ones would not know, and choose that form again.
    fn discard_unsupported_form(&mut self, sweep: &Sweep) -> bool {
        let is_unsupported = matches!(
            sweep.outcomes.first(),
            Some(Outcome::Fail(error)) if ErrorCode::of(error) == ErrorCode::UnsupportedSql
        );
        if !is_unsupported || self.unsupported_forms == UNSUPPORTED_FORMS_MAX {
            self.unsupported_forms = 0;
            return false;
        }
        self.unsupported_forms += 1;
        self.attempt.clear();
        (self.has_read_other_value, self.has_preparation_failed) = (false, false);
        true
    }

    fn observe_preparation(&mut self, sweep: &Sweep) {
        match (sweep.outcomes.first(), self.attempt.front().map(|next| &next.value)) {
            (Some(Outcome::Ok(read)), Some(Datum::Pair(expected, _))) => {
                self.has_read_other_value = *read != Datum::Int(*expected);
            }
            (Some(Outcome::Ok(_)), _) => {}
            _ => self.has_preparation_failed = true,
        }
    }

    /// Returns whether the current node has failed its attempt or its window.
    fn observe(&mut self, sweep: &Sweep, latency_ns: Option<u64>) -> bool {
        let has_preparation_failed = std::mem::take(&mut self.has_preparation_failed);
        let is_read_stale =
            std::mem::take(&mut self.has_read_other_value) && !has_preparation_failed;
        let Some(subject) = self.subjects.front_mut() else { return false };
        let Some(outcome) = sweep.outcomes.first().filter(|_| !sweep.has_missed) else {
            self.missed_since_ns.get_or_insert(sweep.start_ns);
            return false;
        };
        self.missed_since_ns = None;
        // A compare-and-set has to succeed if its value was just written and read back.
        let is_prepared =
            sweep.probe.as_ref().is_some_and(|op| matches!(op.value, Datum::Pair(..)));
        let may_differ = !is_prepared || is_read_stale;
        let is_answer = |error| {
            subject.accepts_refusals
                || ErrorCode::of(error) == ErrorCode::Held
                || may_differ
                    && (ErrorCode::of(error) == ErrorCode::MissingKey
                        || ErrorCode::of(error) == ErrorCode::Mismatch)
        };
        let mut error = match outcome {
            // A list or a set has grown since the baseline, and takes longer to read.
            Outcome::Ok(Datum::Nil | Datum::Int(_) | Datum::Pair(..)) => {
                let (baseline, timeout_ns) = (subject.baseline, self.op_timeout_ns);
                let slow =
                    baseline.zip(latency_ns).filter(|(it, ns)| it.is_too_slow(*ns, timeout_ns));
                slow.map(|(baseline, ns)| {
                    let [now, before] = [ns, baseline.latency_ns].map(|ns| ns.div_ceil(1_000_000));
                    format!("it took {now} ms, against {before} ms before")
                })
            }
            Outcome::Ok(_) => None,
            Outcome::Fail(error) if is_answer(error) => None,
            Outcome::Fail(error) | Outcome::Info(error) => {
                Some(targets_core::secrets::mask_error(error).into_owned())
            }
        };
        let node = &self.nodes[self.node].1;
        if let Some(baseline) = subject.baseline {
            let partial_failures = subject.partial_failures.entry(self.node).or_default();
            let doubts =
                u32::from(subject.availability.errors.contains_key(node)) + *partial_failures;
            let window = self.window.get_or_insert_with(|| baseline.window(doubts));
            if window.add_attempt(error.is_none()).is_none() {
                return false;
            }
            *partial_failures += u32::from(window.has_successes());
            // The attempt that decides a window has its result.
            error = error.map(|error| window.describe_failure(&error));
            self.window = None;
        }
        let has_failed_for_long = subject.availability.errors.contains_key(node)
            && subject.availability.failed_for_ns() >= LASTING_FAILURE_NS;
        self.unsteady.extend((error.is_none() && has_failed_for_long).then(|| node.clone()));
        subject.availability.add_attempt(node, sweep.start_ns, error.as_deref());
        self.node = (self.node + usize::from(error.is_some())) % self.nodes.len();
        error.is_some()
    }
}
