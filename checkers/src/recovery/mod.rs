//! Recovery: once all faults are healed, everything works on as many nodes as before them.
//!
//! ```text
//!   faults     [--kill--]
//!   writes   ok x x x x x x x x x x x x x x x x x | final reads | probes
//!                        '------- stalled -------'
//! ```
//!
//! An outage of the workload or a node without final reads can already miss the deadline, and they
//! are all the evidence that earlier releases stored. Otherwise the probes decide.

mod probes;
mod relapses;
mod service;
mod window;

pub use {
    probes::{Availability, Capability, Probes},
    relapses::LASTING_FAILURE_NS,
    service::ServedFunction,
    window::{Baseline, Window},
};

use crate::final_state::FinalState;
use crate::progress::has_write_step;
use crate::roll_call::RollCall;
use checkers_core::evidence_ops::evidence_at;
use checkers_core::history::notes::Phase;
use checkers_core::history::{Event, EventType, History, Process, Symbol};
use checkers_core::reason::Reason;
use checkers_core::service::{Record, record_evidence};
use checkers_core::timeline::Timeline;
use checkers_core::verdict::{Evidence, EvidenceOp, Judgement, OrderEvidence, Verdict};
use checkers_core::words::{quoted, seconds, shortened};
use std::collections::BTreeSet;
use std::time::Duration;

/// The name of this check.
pub const CHECKER: &str = "recovery";

/// So many failures in a row are no coincidence, even where most nodes refuse by design.
pub(crate) const FAILURES_MIN: u64 = 20;

const ERROR_CHARS_MAX: usize = 200;

const MAY_BE_SLOW: &str =
    "it may only be slow: to wait longer and then fail, use --check recover-within=90s";
const IS_TOO_RARE: &str = "the workload chose it too rarely to decide: increase --rate";
const LACKS_BASELINE: &str =
    "to learn which nodes serve without faults, begin the scenario with `wait 1s`";
const MAY_HAVE_LOST_SETUP: &str = "with durability = false, a crash may have erased its schema: \
    create that at every start, or require recovery with --check recover-within=90s";

/// What a system is expected to do after its faults.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Expectation {
    /// The functions that change nothing.
    pub reads: &'static [&'static str],
    /// Whether a definite failure is a proper answer, as for a lock that is taken.
    pub accepts_refusals: bool,
    /// How many nodes clients can connect to.
    pub nodes: usize,
    /// How long it may take to serve again.
    pub deadline: Duration,
    /// Whether a missed deadline is a violation. Otherwise the machine may be slow.
    pub is_binding: bool,
    /// Whether a crash may by design have erased what was set up once, such as a schema.
    pub may_have_lost_setup: bool,
}

/// Reads or writes that have succeeded before, and fail at the end of the history.
#[derive(Clone, Debug, Default)]
pub struct Outage {
    is_of_reads: bool,
    failures: u64,
    /// The invocations of the first and the last attempt.
    attempts: Option<[usize; 2]>,
    last_error: Option<Symbol>,
    nodes: BTreeSet<Symbol>,
    length_ns: u64,
    fault_free_ns: u64,
    /// How long it has lasted since the last fault was healed; nothing if one is in force.
    stalled_ns: Option<u64>,
}

impl Outage {
    /// Whether reads fail, and not writes.
    pub fn is_of_reads(&self) -> bool {
        self.is_of_reads
    }

    /// The index of the last failed invocation.
    pub fn last_attempt(&self) -> Option<usize> {
        self.attempts.map(|[_, last]| last)
    }

    /// The time from its first attempt to its last.
    pub fn length(&self) -> Duration {
        Duration::from_nanos(self.length_ns)
    }

    /// How much of that was without any fault.
    pub fn fault_free_time(&self) -> Duration {
        Duration::from_nanos(self.fault_free_ns)
    }

    /// Whether all faults are healed, and it is too early to say that it misses the deadline.
    pub fn is_undecided(&self, deadline: Duration) -> bool {
        self.stalled_ns.is_some() && !self.exceeds(deadline)
    }

    fn exceeds(&self, deadline: Duration) -> bool {
        self.failures >= FAILURES_MIN
            && self.stalled_ns.is_some_and(|ns| Duration::from_nanos(ns) >= deadline)
    }
}

impl Expectation {
    /// The outages that a history with faults ends in: of reads, of writes, or of both.
    pub fn outages(&self, history: &History) -> Vec<Outage> {
        let ongoing = [true, false].map(|of_reads| self.trailing_failures(history, of_reads));
        let mut outages: Vec<Outage> = ongoing.into_iter().flatten().collect();
        if outages.is_empty() {
            return outages;
        }
        let timeline = Timeline::of(history);
        outages.retain_mut(|outage| {
            let Some(attempts) = outage.attempts else { return false };
            let [from_ns, until_ns] = attempts.map(|index| history.events()[index].time_ns);
            outage.length_ns = until_ns.saturating_sub(from_ns);
            outage.fault_free_ns = timeline.fault_free_ns((from_ns, until_ns));
            outage.stalled_ns =
                timeline.healed_ns.map(|healed_ns| until_ns.saturating_sub(healed_ns.max(from_ns)));
            timeline.first_fault_ns <= until_ns
        });
        outages
    }

    /// Whether the operation of this event changes nothing.
    pub fn is_read(&self, history: &History, event: &Event) -> bool {
        let f = history.text(event.f);
        self.reads.contains(&f) && !(f == "txn" && has_write_step(history, event.value))
    }

    /// Whether this event shows that the system serves.
    pub fn is_answer(&self, event: &Event) -> bool {
        event.kind == EventType::Ok || event.kind == EventType::Fail && self.accepts_refusals
    }

    /// Goes back to the last success of reads, or of writes.
    fn trailing_failures(&self, history: &History, is_of_reads: bool) -> Option<Outage> {
        let settled = history.model().phase_start(Phase::Settle).map(|at| at.index);
        let mut outage = Outage { is_of_reads, ..Outage::default() };
        for (index, event) in history.events().iter().enumerate().rev() {
            if event.process == Process::NEMESIS || self.is_read(history, event) != is_of_reads {
                continue;
            }
            if event.kind == EventType::Invoke {
                outage.attempts.get_or_insert([index; 2])[0] = index;
            } else if self.is_answer(event) {
                // Final reads are repeated only where they fail, which is no outage.
                let is_final = settled.is_some_and(|settled| index > settled);
                return (outage.failures > 0 && !is_final).then_some(outage);
            } else {
                outage.failures += 1;
                outage.last_error = outage.last_error.or(event.error);
                outage.nodes.extend(event.node);
            }
        }
        let has_served = || RollCall::baseline(history).is_some_and(|it| !it.serving.is_empty());
        (is_of_reads && outage.failures > 0 && has_served()).then_some(outage)
    }

    /// Judges whether the system served again in time; with a final state, also each node.
    pub fn check(&self, target: &str, history: &History, state: Option<&FinalState>) -> Judgement {
        let outages = self.outages(history).into_iter();
        let missed = outages.filter(|outage| outage.exceeds(self.deadline));
        let of_system = missed.map(|outage| self.judge_outage(target, history, &outage));
        let of_node = state.and_then(|state| self.judge_absent_node(history, state));
        let probes = Probes::all_in(history).next();
        let of_probes = probes
            .as_ref()
            .and_then(|(index, it)| Some(self.judge_shortfall(*index, it.shortfall.as_ref()?)));
        let unconfirmed = probes.iter().flat_map(|(_, it)| &it.unconfirmed);
        let of_rare = unconfirmed
            .filter(|it| it.serving.is_empty() && it.failures > self.nodes as u64)
            .map(|it| self.verdict(it.describe(), Vec::new(), Some(IS_TOO_RARE)));
        let requests =
            probes.as_ref().map(|(_, it)| ("probes".to_owned(), it.requests.to_string()));
        let allowed = ("s allowed".to_owned(), self.deadline.as_secs().to_string());
        let judgement = Judgement::new(
            CHECKER,
            format!("{target} serves again after its faults are healed"),
            of_system
                .chain(of_node)
                .chain(of_probes)
                .chain(of_rare)
                .fold(Verdict::Valid, Verdict::merge),
            [allowed].into_iter().chain(requests).collect(),
        );
        let has_phase = |phase| history.model().phase_start(phase).is_some();
        let healed_ns = Timeline::of(history).last_heal_ns();
        let last_success = history.events().iter().rfind(|event| event.kind == EventType::Ok);
        judgement
            .skipped_if(healed_ns.is_none(), "the run has no faults, or did not heal them all")
            .skipped_if(
                probes.is_none() && last_success.map(|event| event.time_ns) < healed_ns,
                "no operation succeeded after the last fault",
            )
            .skipped_if(
                probes.is_none() && has_phase(Phase::FinalReads) && !has_phase(Phase::Done),
                "the run ended before its probes",
            )
    }

    fn judge_shortfall(&self, index: usize, shortfall: &Availability) -> Verdict {
        let span = shortfall.failed_ns.unwrap_or_default();
        let attempts = shortfall.errors.iter().map(|(node, error)| EvidenceOp {
            node: Some(quoted(node, ERROR_CHARS_MAX)),
            ..record_evidence::<Probes>(index, span, quoted(error, ERROR_CHARS_MAX))
        });
        let doubt =
            (shortfall.is_presumed && !shortfall.serving.is_empty()).then_some(LACKS_BASELINE);
        self.verdict(shortfall.describe(), attempts.collect(), doubt)
    }

    fn judge_outage(&self, target: &str, history: &History, outage: &Outage) -> Verdict {
        let sentence = format!(
            "{target} served {} before, but none succeeded for {} after all faults were healed; {}",
            if outage.is_of_reads { "reads" } else { "writes" },
            seconds(outage.stalled_ns.unwrap_or(0)),
            describe_error(history, outage.last_error)
        );
        let doubt = (outage.nodes.len() < self.nodes)
            .then_some("the clients did not try every node: use --ask random");
        self.verdict(
            sentence,
            evidence_at(history, outage.attempts.into_iter().flatten().collect()),
            doubt,
        )
    }

    fn judge_absent_node(&self, history: &History, state: &FinalState) -> Option<Verdict> {
        let node = state.absent_node().filter(|_| Timeline::of(history).healed_ns.is_some())?;
        let sentence = format!(
            "{} answered no read for {} after all faults were healed, while other nodes did; {}",
            quoted(node.name, ERROR_CHARS_MAX),
            seconds(node.silent_ns),
            describe_error(history, node.last_error)
        );
        let doubt = match node.has_dropped_out {
            true => (Duration::from_nanos(node.silent_ns) < self.deadline).then_some(MAY_BE_SLOW),
            false => Some("if it is a standby that blocks reads, use --check convergence=false"),
        };
        Some(self.verdict(sentence, evidence_at(history, node.attempts.into()), doubt))
    }

    /// Why a missed deadline is only unknown.
    pub(crate) fn reason(&self) -> Reason {
        if self.may_have_lost_setup { Reason::SetupMayBeLost } else { Reason::NotRecovered }
    }

    /// The verdict on a missed deadline.
    pub(crate) fn verdict(
        &self,
        sentence: String,
        attempts: Vec<EvidenceOp>,
        doubt: Option<&str>,
    ) -> Verdict {
        let doubt = self.may_have_lost_setup.then_some(MAY_HAVE_LOST_SETUP).or(doubt);
        if let Some(advice) = doubt.or((!self.is_binding).then_some(MAY_BE_SLOW)) {
            return Verdict::unknown(self.reason(), format!("{sentence} ({advice})"));
        }
        let evidence = OrderEvidence::of(None, attempts, sentence);
        Verdict::Invalid { evidence: Box::new(Evidence::Order(evidence)) }
    }
}

pub(crate) fn describe_error(history: &History, error: Option<Symbol>) -> String {
    let error = error.map_or("no response", |error| history.text(error));
    format!("the last error is \"{}\"", shortened(error, ERROR_CHARS_MAX))
}

#[cfg(test)]
mod tests {
    use super::{Availability, Capability, Duration, Expectation, Phase, Probes, Record};
    use checkers_core::history::notes::{FaultStep, Note};
    use std::ops::Range;
    use test_support::test_history::Builder;

    fn strict() -> Expectation {
        let deadline = Duration::from_secs(30);
        Expectation { reads: &["read"], nodes: 1, deadline, is_binding: true, ..Default::default() }
    }

    /// A run of 60 s in which reads always succeed. Times are in seconds.
    fn verdict(expected: &Expectation, fault: Range<u64>, outage: Range<u64>) -> &'static str {
        let mut run = Builder::default();
        for second in 0..60 {
            run.at_ms(second * 1000);
            if second == fault.start {
                run.fault(1, FaultStep::Asked);
            } else if second == fault.end {
                run.fault(1, FaultStep::Healed);
            }
            run.ok("n1", "read", 0, "null", "1");
            match outage.contains(&second) {
                true => run.fail("n1", "write", 0, "1"),
                false => run.ok("n1", "write", 0, "1", "1"),
            }
        }
        expected.check("db", &run.history, None).verdict.word()
    }

    #[test]
    fn a_system_that_stays_read_only_is_broken_unless_something_else_may_explain_it() {
        assert_eq!(verdict(&strict(), 5..10, 5..99), "invalid");
        let real = Expectation { is_binding: false, ..strict() };
        assert_eq!(verdict(&real, 5..10, 5..99), "unknown");
        assert_eq!(verdict(&Expectation { nodes: 2, ..strict() }, 5..10, 5..99), "unknown");
        let lock = Expectation { accepts_refusals: true, ..strict() };
        assert_eq!(verdict(&lock, 5..10, 5..99), "valid");
    }

    #[test]
    fn probes_that_were_interrupted_or_only_failed_do_not_confirm_a_recovery() {
        let mut run = Builder::default();
        run.fault(1, FaultStep::Asked);
        run.fault(1, FaultStep::Healed);
        run.note(&Note::Phase(Phase::FinalReads));
        run.ok("n1", "read", 0, "null", "1");
        let result = strict().check("db", &run.history, None);
        assert_eq!(result.why_skipped(), Some("the run ended before its probes"));

        let mut rare = Availability::new(Capability::Function("cas".to_owned()), 1);
        (0..2).for_each(|_| rare.add_attempt("n1", 0, Some("refused")));
        let probes = Probes { unconfirmed: vec![rare], ..Probes::default() };
        let event = probes.to_event(1_000_000_000, &mut run.history.symbols);
        run.history.push(event);
        assert_eq!(strict().check("db", &run.history, None).verdict.word(), "unknown");
    }

    #[test]
    fn other_outages_are_left_to_the_progress_check() {
        for (fault, outage, what) in [
            (5..10, 5..55, "it recovers late"),
            (5..40, 5..99, "the deadline has not passed"),
            (5..99, 5..99, "the fault is not healed"),
            (5..10, 0..99, "it never served"),
            (98..99, 5..99, "there is no fault"),
        ] {
            assert_eq!(verdict(&strict(), fault, outage), "valid", "{what}");
        }
    }
}
