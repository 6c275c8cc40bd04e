//! Progress: whether reads and writes kept succeeding, and how long they did not.
//!
//! ```text
//!   faults     [--kill--]      [--partition--]
//!   writes   ok ok x x x x x ok ok x x x x x x x x x x ok
//!                  '-outage-'      '------outage------'
//!                                             '--------' recovery: fault-free time in an outage
//! ```
//!
//! A history without successful operations satisfies every consistency model, so a run that did
//! too little work is `unknown`. Only a deadline from the user makes an outage a violation: a slow
//! machine can cause one too.

use checkers_core::client_error::ErrorCode;
use checkers_core::evidence_ops::evidence_at;
use checkers_core::history::{Event, EventType, History, Symbol, Value};
use checkers_core::reason::Reason;
use checkers_core::timeline::{Span, Timeline, length, overlap};
use checkers_core::verdict::{Evidence, Judgement, OrderEvidence, Verdict};
use checkers_core::words::{seconds, shortened};
use std::collections::BTreeMap;

const SECOND_NS: u64 = 1_000_000_000;

/// So many failures in a row are no coincidence, even where most nodes refuse by design.
const FAILURES_MIN: u64 = 20;

/// An attempt that fails after this long counts as [`SLOW_FAILURE_WEIGHT`] failures: clients that
/// wait for time-outs make few attempts.
const SLOW_FAILURE_NS: u64 = SECOND_NS / 2;
const SLOW_FAILURE_WEIGHT: u64 = 5;

/// An outage that begins so close to a fault is its consequence, even if a brief stall has come
/// first. A later one may last as long.
const AFTERMATH_NS: u64 = 3 * SECOND_NS;

/// The fault-free time that a system may take to recover from a fault.
const RECOVERY_NS: u64 = 30 * SECOND_NS;

/// Faults may leave no work between them if they span less than this, as in a hunt's short case.
const LONG_SERIES_NS: u64 = 8 * SECOND_NS;

/// Fewer successes test almost nothing, unless few operations were planned.
const ACKNOWLEDGED_MIN: u64 = 20;

/// The most that is quoted of an error, in characters.
const ERROR_CHARS_MAX: usize = 80;

/// Judges progress. `reads` are the functions that change nothing, and `planned` is how many
/// operations the main phase was to have. With `recovery_ms`, an outage that goes on for longer
/// without any fault in force is a violation.
pub fn check(
    target: &str,
    history: &History,
    reads: &[&str],
    planned: u64,
    recovery_ms: Option<u64>,
) -> Judgement {
    check_with(target, history, reads, planned, recovery_ms, |_| false)
}

/// The same for operations of a user's own domain, which a healthy system may refuse: a seat that
/// is taken stays taken. After a first success, a conflict counts as one.
pub fn check_with_conflicts(
    target: &str,
    history: &History,
    reads: &[&str],
    planned: u64,
    recovery_ms: Option<u64>,
) -> Judgement {
    let is_conflict = |error: &str| ErrorCode::of(error) == ErrorCode::Conflict;
    check_with(target, history, reads, planned, recovery_ms, is_conflict)
}

fn check_with(
    target: &str,
    history: &History,
    reads: &[&str],
    planned: u64,
    recovery_ms: Option<u64>,
    is_conflict: fn(&str) -> bool,
) -> Judgement {
    let timeline = Timeline::of(history);
    let classes = classify(history, reads, &timeline, is_conflict);
    let mut figures = Vec::new();
    for class in classes.iter().filter(|class| class.attempts > 0) {
        let longest = class.outages.iter().map(|outage| outage.span).max_by_key(|s| length(*s));
        let text = longest.map_or_else(
            || "none".to_owned(),
            |span| {
                format!(
                    "{:.1} s, starting at {:.1} s",
                    length(span) as f64 / 1e9,
                    span.0 as f64 / 1e9
                )
            },
        );
        figures.push((format!("longest {} outage", class.name.trim_end_matches('s')), text));
    }
    figures.push(("fault-free time".to_owned(), seconds(timeline.fault_free_ns(timeline.main))));
    let bound_ns = recovery_ms.map(|ms| ms.saturating_mul(1_000_000));
    let late = bound_ns.and_then(|bound_ns| {
        classes.iter().find_map(|class| class.late_recovery(history, &timeline, bound_ns))
    });
    let mut reasons: Vec<String> =
        classes.iter().filter_map(|class| class.insufficient(history, &timeline)).collect();
    // Operations that succeed after a long wait make no outage, and yet leave little to check.
    let acknowledged: u64 = classes.iter().map(|class| class.acknowledged).sum();
    if reasons.is_empty() && acknowledged < ACKNOWLEDGED_MIN.min(planned / 10) {
        reasons.push(format!("only {acknowledged} of {planned} planned operations succeeded"));
    }
    let verdict = match late {
        Some(evidence) => Verdict::Invalid { evidence: Box::new(Evidence::Order(evidence)) },
        None if reasons.is_empty() => Verdict::Valid,
        None => Verdict::unknown(
            Reason::TooFewOperations,
            format!("too little progress: {}", reasons.join("; ")),
        ),
    };
    let claim = match bound_ns {
        Some(bound_ns) => format!("{target} recovers within {}", seconds(bound_ns)),
        None => format!("{target} keeps serving reads and writes"),
    };
    Judgement::new("progress", claim, verdict, figures)
}

/// Whether the argument of a transaction has a step that writes.
pub(crate) fn has_write_step(history: &History, argument: Value) -> bool {
    let Value::Interned(steps) = argument else { return false };
    let steps = history.text(steps);
    steps.contains("\"append\"") || steps.contains("\"w\"")
}

/// A time in which every attempt failed.
struct Outage {
    span: Span,
    weight: u64,
    /// The invocations of the first and the last attempt.
    attempts: [usize; 2],
    last_completion: usize,
    /// Whether every attempt found a lock held.
    is_contention: bool,
}

impl Outage {
    fn is_significant(&self) -> bool {
        self.weight >= FAILURES_MIN && length(self.span) >= SECOND_NS
    }

    /// How much of its fault-free time is explained.
    fn allowance_ns(&self, timeline: &Timeline) -> u64 {
        // Holders stall and vanish on purpose, and a lock recovers from that as from a fault.
        if self.span.1 < timeline.first_fault_ns {
            return if self.is_contention { AFTERMATH_NS } else { 0 };
        }
        let beginning = (self.span.0.saturating_sub(AFTERMATH_NS), self.span.0 + AFTERMATH_NS);
        let is_near_fault = timeline.fault_free_ns(beginning) < length(beginning);
        if is_near_fault { RECOVERY_NS } else { AFTERMATH_NS }
    }

    fn last_error(&self, history: &History) -> String {
        let error = history.events()[self.last_completion].error;
        shortened(error.map_or("no response", |error| history.text(error)), ERROR_CHARS_MAX)
    }
}

/// The reads, or the writes, of the main phase.
#[derive(Default)]
struct Class {
    name: &'static str,
    attempts: u64,
    acknowledged: u64,
    /// The answers and the attempts since the first fault, or of a whole run without faults. A
    /// request to a node that a fault has stopped is no attempt.
    work: (u64, u64),
    last_ok_ns: u64,
    outages: Vec<Outage>,
    ongoing: Option<Outage>,
    /// The outage that the final reads began with.
    after_heal: Option<Outage>,
}

/// Goes through the operations in the order of their completions.
fn classify(
    history: &History,
    reads: &[&str],
    timeline: &Timeline,
    is_conflict: fn(&str) -> bool,
) -> [Class; 2] {
    let events = history.events();
    let mut invocations = vec![None; events.len()];
    for operation in history.operations() {
        if let Some(index) = operation.complete_index() {
            invocations[index] = u32::try_from(operation.invoke_index()).ok();
        }
    }
    let reads: Vec<_> = reads.iter().filter_map(|f| history.symbols.get(f)).collect();
    let txn = history.symbols.get("txn");
    let work_begins_ns = work_begins_ns(timeline);
    let downtimes = Downtimes::of(history);
    let named = |name| Class { name, ..Class::default() };
    let (mut classes, mut final_reads) = ([named("reads"), named("writes")], Class::default());
    for (complete, invoke) in invocations.into_iter().enumerate() {
        let Some(invoke) = invoke.map(|index| index as usize) else { continue };
        let event = &events[invoke];
        let is_read = reads.contains(&event.f)
            && !(Some(event.f) == txn && has_write_step(history, event.value));
        if event.time_ns > timeline.main.1 {
            if is_read && final_reads.acknowledged == 0 {
                final_reads.record(history, invoke, complete, is_conflict);
            }
        } else if event.time_ns >= timeline.main.0 {
            let class = &mut classes[usize::from(!is_read)];
            let is_answer = class.record(history, invoke, complete, is_conflict);
            if event.time_ns >= work_begins_ns && (is_answer || !downtimes.covers(event)) {
                class.work.0 += u64::from(is_answer);
                class.work.1 += 1;
            }
        }
    }
    classes[0].after_heal = final_reads.outages.pop().or(final_reads.ongoing);
    for class in &mut classes {
        class.outages.extend(class.ongoing.take());
    }
    classes
}

fn work_begins_ns(timeline: &Timeline) -> u64 {
    if timeline.first_fault_ns < timeline.main.1 {
        timeline.first_fault_ns
    } else {
        timeline.main.0
    }
}

/// When faults had killed or paused each node, in order and without overlaps.
struct Downtimes(BTreeMap<Symbol, Vec<Span>>);

impl Downtimes {
    fn of(history: &History) -> Self {
        let mut all = BTreeMap::<_, Vec<Span>>::new();
        for fault in &history.model().faults {
            let span = (fault.began.time_ns, fault.ended.map_or(u64::MAX, |at| at.time_ns));
            let nodes = fault.killed.iter().chain(&fault.paused);
            for node in nodes.filter_map(|node| history.symbols.get(node)) {
                let spans = all.entry(node).or_default();
                match spans.last_mut().filter(|last| last.1 >= span.0) {
                    Some(last) => last.1 = last.1.max(span.1),
                    None => spans.push(span),
                }
            }
        }
        Self(all)
    }

    fn covers(&self, invocation: &Event) -> bool {
        let Some(spans) = invocation.node.and_then(|node| self.0.get(&node)) else { return false };
        let next = spans.partition_point(|span| span.1 < invocation.time_ns);
        spans.get(next).is_some_and(|span| span.0 <= invocation.time_ns)
    }
}

impl Class {
    /// Returns whether the system has answered: under contention, most attempts find a lock held.
    fn record(
        &mut self,
        history: &History,
        invoke: usize,
        complete: usize,
        is_conflict: fn(&str) -> bool,
    ) -> bool {
        let events = history.events();
        let (began_ns, now_ns) = (events[invoke].time_ns, events[complete].time_ns);
        let Event { kind, error, .. } = events[complete];
        let is_contended = self.acknowledged > 0
            && kind == EventType::Fail
            && error.is_some_and(|it| ErrorCode::of(history.text(it)) == ErrorCode::Held);
        self.attempts += 1;
        let is_conflict =
            kind == EventType::Fail && error.is_some_and(|it| is_conflict(history.text(it)));
        if kind == EventType::Ok || is_conflict && self.acknowledged > 0 {
            self.acknowledged += 1;
            self.last_ok_ns = now_ns;
            // The odd refusal between two successes is not worth a figure.
            let is_outage = |outage: &Outage| outage.weight >= SLOW_FAILURE_WEIGHT;
            self.outages.extend(self.ongoing.take().filter(is_outage));
            return true;
        }
        let from_ns = began_ns.max(self.last_ok_ns);
        let outage = self.ongoing.get_or_insert(Outage {
            span: (from_ns, now_ns),
            weight: 0,
            attempts: [invoke; 2],
            last_completion: complete,
            is_contention: true,
        });
        outage.is_contention &= is_contended;
        outage.span = (outage.span.0.min(from_ns), now_ns);
        outage.weight += match length((began_ns, now_ns)) >= SLOW_FAILURE_NS {
            true => SLOW_FAILURE_WEIGHT,
            false => 1,
        };
        (outage.attempts[1], outage.last_completion) = (outage.attempts[1].max(invoke), complete);
        is_contended
    }

    /// Why too few operations of this class succeeded for a pass to mean much, if that is so.
    fn insufficient(&self, history: &History, timeline: &Timeline) -> Option<String> {
        let Self { name, work: (answers, attempts), .. } = *self;
        let outages = || self.outages.iter().filter(|outage| outage.is_significant());
        let span = |outage: &Outage| overlap(outage.span, timeline.main);
        let longest = outages().max_by_key(|outage| length(span(outage)));
        let unexplained = outages().map(|outage| {
            timeline.fault_free_ns(span(outage)).saturating_sub(outage.allowance_ns(timeline))
        });
        let unexplained_ns: u64 = unexplained.sum();
        let fault_free_ns = timeline.fault_free_ns(timeline.main);
        let working = (work_begins_ns(timeline), timeline.main.1);
        let had_time = length(working) > LONG_SERIES_NS.max(length(timeline.main) / 2)
            && timeline.fault_free_ns(working) >= SECOND_NS;
        let reason = if unexplained_ns > fault_free_ns / 2 {
            let (down, all) = (seconds(unexplained_ns), seconds(fault_free_ns));
            format!("no {name} succeeded for {down} of the {all} without faults")
        } else if had_time && answers < ACKNOWLEDGED_MIN.min(attempts / 10) {
            format!("only {answers} of {attempts} {name} succeeded in {}", seconds(length(working)))
        } else {
            return None;
        };
        let detail = longest.map(|outage| {
            let (from, lasted) = (seconds(outage.span.0), seconds(length(outage.span)));
            format!(
                "; longest outage: {lasted}, starting at {from}, with \"{}\"",
                outage.last_error(history)
            )
        });
        Some(reason + &detail.unwrap_or_default())
    }

    /// An outage in which an attempt failed that began later than the bound after the last fault.
    fn late_recovery(
        &self,
        history: &History,
        timeline: &Timeline,
        bound_ns: u64,
    ) -> Option<OrderEvidence> {
        // Nothing is attempted while the system settles, and it may recover meanwhile.
        let healed_ns = timeline.fault_free.last().map_or(u64::MAX, |free| free.0);
        let during = self.outages.iter().map(|outage| (outage, outage.span.0));
        let after = self.after_heal.iter().map(|outage| (outage, healed_ns.max(timeline.main.1)));
        during.chain(after).filter(|(o, _)| o.weight >= FAILURES_MIN).find_map(
            |(outage, from_ns)| {
                let last_attempt_ns = history.events()[outage.attempts[1]].time_ns;
                let mut periods = timeline.fault_free_within((from_ns, last_attempt_ns));
                let period = periods.find(|period| length(*period) > bound_ns)?;
                let sentence = format!(
                    "no {} succeeded for {} from {} although no fault was active; the recovery \
                     deadline is {}, and the last error is \"{}\"",
                    self.name,
                    seconds(length(period)),
                    seconds(period.0),
                    seconds(bound_ns),
                    outage.last_error(history)
                );
                Some(OrderEvidence::of(
                    None,
                    evidence_at(history, outage.attempts.to_vec()),
                    sentence,
                ))
            },
        )
    }
}

#[cfg(test)]
mod tests {
    use super::check;
    use checkers_core::history::notes::{FaultStep, Phase};
    use checkers_core::verdict::{Judgement, Verdict};
    use std::ops::Range;
    use test_support::test_history::Builder;

    /// A run of 30 s with a read and a write every 20 ms, under faults during these seconds.
    fn judge(
        faults: &[Range<u64>],
        write_succeeds: impl Fn(u64) -> bool,
        recovery_ms: Option<u64>,
    ) -> Judgement {
        let mut run = Builder::default();
        run.phase(Phase::Main);
        for ms in (0..30_000).step_by(20) {
            run.at_ms(ms);
            for (id, window) in (1..).zip(faults) {
                if ms == window.start * 1000 {
                    run.fault(id, FaultStep::Asked);
                } else if ms == window.end * 1000 {
                    run.fault(id, FaultStep::Healed);
                }
            }
            run.ok("n1", "read", 0, "null", "1");
            match write_succeeds(ms) {
                true => run.ok("n1", "write", 0, "1", "1"),
                false => run.fail("n1", "write", 0, "1"),
            }
        }
        run.phase(Phase::Heal);
        check("db", &run.history, &["read"], 3000, recovery_ms)
    }

    fn why(judgement: Judgement) -> String {
        let Verdict::Unknown { why, .. } = judgement.verdict else { panic!("{judgement:?}") };
        why
    }

    #[test]
    fn a_stall_just_before_a_fault_does_not_make_its_outage_unexplained() {
        for (stalls_at_ms, expected) in [(3500, "valid"), (1500, "unknown")] {
            let is_up = |ms| !(stalls_at_ms..28_000).contains(&ms);
            assert_eq!(judge(&[5..6, 29..30], is_up, None).verdict.word(), expected);
        }
    }

    #[test]
    fn outages_during_faults_and_elections_pass_and_are_shown() {
        let is_up = |ms| !(5000..12_000).contains(&ms) && !(15_000..22_000).contains(&ms);
        let judgement = judge(&[5..10, 15..20], is_up, None);
        assert_eq!(judgement.verdict, Verdict::Valid);
        assert_eq!(judgement.figures[0].1, "none");
        assert_eq!(judgement.figures[1].1, "7.0 s, starting at 15.0 s");
    }

    #[test]
    fn replicas_that_refuse_most_writes_are_no_outage() {
        assert_eq!(judge(&[], |ms| ms % 200 == 0, None).verdict, Verdict::Valid);
    }

    #[test]
    fn writes_that_stop_without_a_fault_leave_the_run_unknown() {
        let why = why(judge(&[], |ms| ms < 10_000, None));
        assert!(why.contains("no writes succeeded for 19.980 s of the 29.980 s"), "{why}");
    }

    #[test]
    fn an_outage_across_many_faults_leaves_the_run_unknown() {
        let why = why(judge(&[6..13, 14..21, 22..29], |ms| ms < 6000, None));
        assert!(why.contains("only 0 of 1200 writes succeeded in 23.980 s"), "{why}");
    }

    #[test]
    fn almost_no_work_between_the_faults_leaves_the_run_unknown() {
        let why = why(judge(&[1..14, 16..29], |ms| ms < 1100, None));
        assert!(why.contains("only 5 of 1450 writes"), "{why}");
    }

    #[test]
    fn a_slow_system_passes_if_it_works_between_its_faults() {
        let is_up = |ms| ms < 1000 || (14_500..15_000).contains(&ms) || ms >= 29_500;
        assert_eq!(judge(&[1..3, 15..17], is_up, None).verdict, Verdict::Valid);
    }

    #[test]
    fn a_system_that_keeps_dropping_out_long_after_a_fault_leaves_the_run_unknown() {
        let why = why(judge(&[1..2, 2..3], |ms| ms < 7000 || ms == 18_000, None));
        assert!(why.contains("without faults"), "{why}");
    }

    #[test]
    fn a_contended_lock_makes_progress_and_a_stuck_one_does_not() {
        let verdict = |error: &str, granted_every_ms: u64| {
            let mut run = Builder::default();
            for ms in (0..30_000).step_by(2) {
                run.at_ms(ms);
                match ms % granted_every_ms {
                    0 => run.ok("n1", "acquire", 0, "null", "1"),
                    _ => run.refuse("n1", "acquire", error),
                }
            }
            check("db", &run.history, &[], 0, None).verdict.word()
        };
        assert_eq!([verdict("held", 2000), verdict("overloaded", 2000)], ["valid", "unknown"]);
        assert_eq!([verdict("held", 3000), verdict("held", 30_000)], ["valid", "unknown"]);
    }

    #[test]
    fn a_few_slow_successes_leave_the_run_unknown_unless_few_were_planned() {
        let mut run = Builder::default();
        run.ok("n1", "write", 0, "1", "1");
        run.ok("n1", "read", 0, "null", "1");
        let verdict = |planned| check("db", &run.history, &["read"], planned, None).verdict.word();
        assert_eq!([verdict(10), verdict(1000)], ["valid", "unknown"]);
    }

    #[test]
    fn only_fault_free_time_counts_against_the_recovery_deadline() {
        let judge = |ms| judge(&[1..2, 5..10], |ms| !(5000..14_000).contains(&ms), Some(ms));
        assert_eq!(judge(5000).verdict, Verdict::Valid);
        let Verdict::Invalid { evidence } = judge(3000).verdict else { panic!() };
        assert!(evidence.sentence().starts_with("no writes succeeded for 3.980 s from 10.000 s"));
    }
}
