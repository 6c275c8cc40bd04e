//! From a history to a verdict: which checkers are asked, and how long they may take.

// Former names, for programs that were written with them.
#[doc(no_inline)]
pub use self::{HistoryVerdict as Sentence, RunClaims as Charge};

use crate::case::{self, TestCase};
use crate::config::checks::Checks;
use crate::exit::Failure;
use crate::store::RunRecord;
use crate::verdict::fault_coverage::{self, FaultCoverage};
use crate::verdict::run_checks;
use checkers::budget::Budget;
use checkers::consistency::{self, Consistency};
use checkers::elections;
use checkers::history::History;
use checkers::invariants::{self, Invariant};
use checkers::linearizable::order::{self, Linearization};
use checkers::linearizable::{self, Object, Semantics};
use checkers::liveness;
use checkers::reason::Reason;
use checkers::stats::{self, Stats};
use checkers::transactions::{self, Kind, Table};
use checkers::vacuity::{self, Expected};
use checkers::verdict::{Judgement, Verdict, decisive};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use targets::catalogue::{self, Interface};
use workloads::catalogue::{Settings, Workload};
use workloads::eventual::{EVENTUAL, questions_left};
use workloads::user_operations::are_used_by;

/// A checker, for `tribunal list checkers`.
#[derive(Clone, Copy, Debug)]
pub struct CheckerInfo {
    /// Its name.
    pub name: &'static str,
    /// What it decides.
    pub about: &'static str,
}

/// Every checker that there is.
pub const CHECKERS: &[CheckerInfo] = &[
    CheckerInfo {
        name: "linearizable",
        about: "the operations on each key have a total order that explains every result and \
                respects real time (Herlihy and Wing 1990)",
    },
    CheckerInfo {
        name: "sequential",
        about: "all operations have a total order that explains every result and respects each \
                client's program order (Lamport 1979)",
    },
    CheckerInfo {
        name: "causal",
        about: "a client that observes an effect also observes its causes (Ahamad et al. 1995; \
                Bouajjani et al. 2017)",
    },
    CheckerInfo {
        name: "pram",
        about: "every client observes each other client's writes in the order they were issued \
                (Lipton and Sandberg 1988)",
    },
    CheckerInfo {
        name: "read-your-writes",
        about: "a client observes its own writes (Terry et al. 1994, as are the next three)",
    },
    CheckerInfo {
        name: "monotonic-reads",
        about: "a client never observes an older state than it has already observed",
    },
    CheckerInfo {
        name: "monotonic-writes",
        about: "a client's writes are observed in the order they were issued",
    },
    CheckerInfo {
        name: "writes-follow-reads",
        about: "a write is ordered after the writes that its client had already observed",
    },
    CheckerInfo {
        name: "convergence",
        about: "after the faults are healed, all nodes that serve reads agree; as a consistency \
                model for registers, they must also agree on a write that no later write has \
                overwritten",
    },
    CheckerInfo {
        name: "agreement",
        about: "nodes converge, although an earlier write may win; used for an eventually \
                consistent kv",
    },
    CheckerInfo {
        name: "transactions",
        about: "the history is free of the anomalies that the claimed consistency models prohibit \
                (Adya 1999; Kingsbury and Alvaro 2020)",
    },
    CheckerInfo {
        name: "invariants",
        about: "the workload's order-independent invariant holds: totals, unique ids, no lost \
                elements (tribunal list models)",
    },
    CheckerInfo {
        name: "exactly-once",
        about: "transactions on a topic are atomic, and its consumer group consumes each record \
                exactly once",
    },
    CheckerInfo {
        name: "effects",
        about: "requests to a service take effect as often as guaranteed, and in order if asked",
    },
    CheckerInfo {
        name: "watch",
        about: "watches deliver each change once and in order; revisions and leases hold",
    },
    CheckerInfo { name: "verify", about: "the commands of `verify` and of `assert` steps succeed" },
    CheckerInfo { name: "exec", about: "the command of `tribunal exec` succeeds" },
    CheckerInfo {
        name: "elections",
        about: "each term has at most one leader, for systems that report their leaders; also \
                measures the time without a leader",
    },
    CheckerInfo {
        name: "liveness",
        about: "a healed cluster elects a leader and responds within a virtual-time bound (only in \
                simulation, where a slow machine cannot be the cause)",
    },
    CheckerInfo {
        name: "assertions",
        about: "no Antithesis SDK assertion fails in a node, and no Maelstrom client check fails",
    },
    CheckerInfo {
        name: "durability",
        about: "every acknowledged write appears in the final reads, regardless of the consistency \
                model",
    },
    CheckerInfo {
        name: "crashes",
        about: "no node crashes without an injected fault, fails to restart, or logs a configured \
                pattern",
    },
    CheckerInfo { name: "integrity", about: "every successful response has a readable value" },
    CheckerInfo {
        name: "progress",
        about: "reads and writes succeed for most of the fault-free time, and recover within the \
                deadline if one is set",
    },
    CheckerInfo {
        name: "recovery",
        about: "reads and writes that succeeded before the faults succeed again after all faults \
                are healed",
    },
    CheckerInfo {
        name: "majority",
        about: "a connected majority serves, if the system claims that",
    },
    CheckerInfo { name: "audit", about: "as many nodes serve after the faults as before them" },
    CheckerInfo {
        name: "vacuity",
        about: "the run was not vacuous: operations were acknowledged, faults took effect and \
                final reads completed; otherwise the verdict is unknown",
    },
];

/// What the checkers have to know besides the history.
#[derive(Clone, Debug)]
pub struct RunClaims<'a> {
    /// The target's name.
    pub target: &'a str,
    /// The consistency model that it claims.
    pub claim: &'a str,
    /// The workload.
    pub workload: &'static Workload,
    /// Whether the run was to end with final reads.
    pub final_reads: bool,
    /// How many faults were planned.
    pub faults_planned: usize,
    /// Within what time a healed cluster must answer, in milliseconds of the history's time;
    /// nothing where a slow machine could be the reason that it does not.
    pub answers_within_ms: Option<u64>,
    /// What the workload was asked for.
    pub settings: &'a Settings,
}

/// The verdict on a history.
#[derive(Clone, Debug)]
pub struct HistoryVerdict {
    /// The greatest of the judgements.
    pub verdict: Verdict,
    /// What every checker said.
    pub judgements: Vec<Judgement>,
    /// Counts of outcomes.
    pub stats: Stats,
}

/// Judges a history. Each checker may spend so much; `cancelled` ends the checking early, as an
/// `unknown`.
pub fn judge(
    history: &History,
    claims: &RunClaims<'_>,
    spend: Spend,
    cancelled: impl Fn() -> bool + Sync,
) -> HistoryVerdict {
    judge_with(history, claims, None, |check| judge_within(spend, &cancelled, check))
}

fn judge_with(
    history: &History,
    claims: &RunClaims<'_>,
    faults: Option<FaultCoverage>,
    give_budget: impl Fn(&dyn Fn(&Budget<'_>) -> Judgement) -> Judgement,
) -> HistoryVerdict {
    let stats = stats::stats(history);
    let interface = claims.workload.interface.name();
    let claim = match claims.workload.interface == Interface::Commands {
        true if are_used_by(claims.workload) => format!("{} passes its own checker", claims.target),
        true if workloads::submissions::are_used_by(claims.workload) => {
            format!("the requests to {} have the expected effects", claims.target)
        }
        true => format!("{} passes its own test commands", claims.target),
        false => format!("{} claims {} {interface}", claims.target, with_article(claims.claim)),
    };
    let mut judgements = judge_model(history, claims, &claim, give_budget);
    if let Some(bound_ms) = claims.answers_within_ms {
        judgements.push(liveness::check(claims.target, history, bound_ms));
    }
    let functions = served_functions(claims);
    if catalogue::target(claims.target).is_some_and(|target| target.elects) {
        let looks = claims.workload.looks;
        let changes: Vec<&str> = functions.iter().copied().filter(|f| !looks.contains(f)).collect();
        let changes = if changes.is_empty() { &functions } else { &changes };
        judgements.extend(elections::check(claims.target, history, changes));
    }
    judgements.extend(checkers::assertions::check(claims.target, history));
    judgements.push(judge_vacuity(history, claims, faults));
    merged(judgements, stats)
}

/// The judgements of the workload's own checkers. `sentence` is the claim in words.
fn judge_model(
    history: &History,
    claims: &RunClaims<'_>,
    sentence: &str,
    give_budget: impl Fn(&dyn Fn(&Budget<'_>) -> Judgement) -> Judgement,
) -> Vec<Judgement> {
    let mut questions = (claims.workload.questions)(claims.settings);
    if claims.claim == EVENTUAL {
        questions = questions_left(questions);
    }
    let judge = |question: &workloads::question::Question| {
        let mut judgement =
            give_budget(&|budget| question.judge(sentence, claims.claim, history, budget));
        if [EVENTUAL, "convergence"].contains(&claims.claim) || !question.holds_of_the_whole() {
            checkers::final_state::excuse_interruption(&mut judgement, history);
        }
        judgement
    };
    questions.iter().map(judge).collect()
}

fn served_functions(claims: &RunClaims<'_>) -> Vec<&'static str> {
    let unserved = &claims.settings.unserved;
    claims.workload.functions.iter().copied().filter(|f| !unserved.contains(f)).collect()
}

/// Without `faults`, nothing says how they were requested, so each one has to take effect.
fn judge_vacuity(
    history: &History,
    claims: &RunClaims<'_>,
    faults: Option<FaultCoverage>,
) -> Judgement {
    let expected = Expected {
        functions: &served_functions(claims),
        final_reads: claims.final_reads
            && workloads::catalogue::has_final_reads(claims.workload, claims.settings, history),
        faults_planned: claims.faults_planned,
    };
    let looks = claims.workload.looks;
    match faults {
        Some(it) if claims.workload.functions.is_empty() => {
            vacuity::check_only_faults(history, (it.requested, it.observed), it.reasons)
        }
        Some(FaultCoverage { requested, observed, reasons, .. }) => {
            vacuity::check_with_faults(history, &expected, looks, (requested, observed), reasons)
        }
        None => vacuity::check_looks(history, &expected, looks),
    }
}

/// Whether a run has exercised its workload, whatever became of its faults.
#[doc(hidden)]
pub fn workload_vacuity(case: &TestCase, history: &History) -> Judgement {
    let settings = case.settings();
    judge_vacuity(history, &claims_of(case, &settings), Some(FaultCoverage::default()))
}

/// For a run whose faults are judged by [`FaultCoverage`].
fn claims_of<'a>(case: &TestCase, settings: &'a Settings) -> RunClaims<'a> {
    RunClaims {
        target: case.target.name,
        claim: case.claim,
        workload: case.workload,
        final_reads: true,
        faults_planned: 0,
        answers_within_ms: case.answers_within_ms(),
        settings,
    }
}

/// `a linearizable`, `an atomic`.
#[doc(hidden)]
pub fn with_article(word: &str) -> String {
    let article = if word.starts_with(['a', 'e', 'i', 'o', 'u']) { "an" } else { "a" };
    format!("{article} {word}")
}

fn merged(judgements: Vec<Judgement>, stats: Stats) -> HistoryVerdict {
    let verdict = decisive(&judgements).expect("there is at least one judgement").verdict.clone();
    HistoryVerdict { verdict, judgements, stats }
}

/// The checks whose evidence does not come from the results of operations.
const CHECKS_WITHOUT_OPERATIONS: [&str; 6] =
    ["assertions", "crashes", "elections", "exec", "vacuity", "verify"];

/// Whether a judgement rests on operations that failed, as opposed to results that are wrong.
fn is_about_availability(judgement: &Judgement) -> bool {
    let reasons = [Reason::TooFewOperations, Reason::FinalReadsMissing, Reason::NodeUnresponsive];
    ["audit", "liveness", "majority", "progress", "recovery"].contains(&judgement.checker.as_str())
        || reasons.into_iter().any(|reason| judgement.has_reason(reason))
}

fn with_more(judged: HistoryVerdict, more: Vec<Judgement>, history: &History) -> HistoryVerdict {
    let has_results = judged.stats.functions.iter().any(|counts| counts.ok > 0);
    let mark = |mut judgement: Judgement| {
        if is_about_availability(&judgement) {
            judgement = checkers::logins::attribute_outage(judgement, history);
        }
        let needs_results = !CHECKS_WITHOUT_OPERATIONS.contains(&judgement.checker.as_str());
        judgement.skipped_if(needs_results && !has_results, "no operation succeeded")
    };
    merged(judged.judgements.into_iter().chain(more).map(mark).collect(), judged.stats)
}

/// What is asked of a history of which nothing else is known.
#[derive(Clone, Debug)]
pub enum Question {
    /// Whether some order of its operations explains them.
    Object(ObjectQuestion),
    /// Which anomalies its transactions have.
    Transactions(TxnQuestion),
    /// Whether something holds whatever the order.
    Invariant(Invariant, invariants::Options),
}

/// What is asked of transactions.
#[derive(Clone, Debug)]
pub struct TxnQuestion {
    /// What they are made of.
    pub kind: Kind,
    /// The promise, in words.
    pub promise: String,
    /// What to look for.
    pub options: transactions::Options,
}

/// What is asked of an object.
#[derive(Clone, Debug)]
pub struct ObjectQuestion {
    /// The object that it is of.
    pub object: Object,
    /// What it promises.
    pub promise: Promise,
    /// What its results mean.
    pub semantics: Semantics,
}

/// What a history is held against.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Promise {
    /// One order that respects real time.
    Linearizable,
    /// Something weaker.
    Weaker(Consistency),
}

impl Promise {
    /// Its name.
    pub fn name(self) -> &'static str {
        match self {
            Self::Linearizable => "linearizable",
            Self::Weaker(consistency) => consistency.name(),
        }
    }
}

/// What the checkers may spend on one history.
#[derive(Clone, Copy, Debug)]
pub struct Spend {
    /// Time on the wall.
    pub time: Duration,
    /// Bytes beside the history itself.
    pub bytes_max: u64,
}

impl Spend {
    /// So long, and the usual memory.
    pub fn time(time: Duration) -> Self {
        Self { time, bytes_max: Budget::default().bytes_max }
    }
}

/// Judges a history by itself, against what was asked and nothing else: a file need not have
/// phases, faults or final reads.
pub fn judge_object(
    name: &str,
    history: &History,
    question: &ObjectQuestion,
    spend: Spend,
) -> HistoryVerdict {
    let ObjectQuestion { object, promise, semantics } = question;
    let claim = format!("{name} claims {} {}", with_article(promise.name()), object.name());
    let check = |budget: &Budget<'_>| match promise {
        Promise::Linearizable => linearizable::check(&claim, history, *object, semantics, budget),
        Promise::Weaker(weaker) => consistency::check(&claim, history, *weaker, semantics, budget),
    };
    let (mut judgement, stats) =
        rayon::join(|| judge_within(spend, &|| false, check), || stats::stats(history));
    if let Some(why) = vacuity::untested(history) {
        judgement.verdict = judgement.verdict.merge(Verdict::Unknown { why });
        judgement = judgement.with_reason(Reason::TooFewOperations);
    }
    merged(vec![judgement], stats)
}

/// Judges a history by an invariant of its workload.
pub fn judge_invariant(
    name: &str,
    history: &History,
    invariant: Invariant,
    options: &invariants::Options,
) -> HistoryVerdict {
    let claim = format!("{name} claims to keep the invariant {}", invariant.name());
    let judgement = invariants::check(&claim, history, invariant, options);
    merged(vec![judgement], stats::stats(history))
}

/// Judges a history by itself, as a run of this workload judges its consistency model.
#[doc(hidden)]
pub fn judge_workload(
    name: &str,
    history: &History,
    (workload, claim): (&'static Workload, &str),
    spend: Spend,
) -> HistoryVerdict {
    let settings = &Settings::default();
    let claims = RunClaims {
        target: name,
        claim,
        workload,
        final_reads: false,
        faults_planned: 0,
        answers_within_ms: None,
        settings,
    };
    let sentence = format!("{name} claims {} {}", with_article(claim), workload.name);
    let mut judgements =
        judge_model(history, &claims, &sentence, |check| judge_within(spend, &|| false, check));
    if let Some(why) = vacuity::untested(history) {
        judgements[0].verdict = judgements[0].verdict.clone().merge(Verdict::Unknown { why });
    }
    merged(judgements, stats::stats(history))
}

/// Judges transactions by what they promise of their isolation.
pub fn judge_transactions(
    name: &str,
    table: &Table,
    question: &TxnQuestion,
    spend: Spend,
) -> HistoryVerdict {
    let TxnQuestion { kind, promise, options } = question;
    let claim = format!("{name} claims {promise} transactions");
    let judgement = judge_within(spend, &|| false, |budget| {
        transactions::check_table(&claim, table, *kind, options, budget)
    });
    let stats = Stats { functions: vec![table.counts()], phases: Vec::new() };
    merged(vec![judgement], stats)
}

/// An order of a history's operations that explains every result, verified; or why there is none to
/// show.
pub fn linearize(
    history: &History,
    question: &ObjectQuestion,
    spend: Spend,
) -> Result<Linearization, String> {
    if question.promise != Promise::Linearizable {
        return Err(format!("{} has no linearization", question.promise.name()));
    }
    let ObjectQuestion { object, semantics, .. } = question;
    let found = within(spend, &|| false, |budget| {
        order::linearize("", history, *object, semantics, budget)
    });
    found.map_err(|judgement| match judgement.verdict {
        Verdict::Unknown { why } => why,
        _ => "it is not linearizable".to_owned(),
    })
}

/// Judges a run against what its record says of it: when it is made, and whenever it is checked.
pub fn judge_run(
    record: &RunRecord,
    history: &History,
    spend: Spend,
    cancelled: impl Fn() -> bool + Sync,
) -> Result<HistoryVerdict, Failure> {
    // The earliest records do not say how the run was asked for.
    let case = match record.arguments[..] {
        [] => None,
        _ => Some(TestCase::of_record(record)?),
    };
    judge_recorded(case.as_ref(), record, history, spend, &cancelled).map(|(judged, _)| judged)
}

/// The same for a caller that has the case of the record, with what became of the faults.
#[doc(hidden)]
pub fn judge_recorded(
    case: Option<&TestCase>,
    record: &RunRecord,
    history: &History,
    spend: Spend,
    cancelled: &(dyn Fn() -> bool + Sync),
) -> Result<(HistoryVerdict, FaultCoverage), Failure> {
    let simulated = case.filter(|_| record.facts.simulated);
    let settings = case.map(TestCase::settings).unwrap_or_default();
    let claims = RunClaims {
        target: &record.facts.target,
        claim: &record.claim,
        workload: match &case {
            Some(case) if case.is_exec() || are_used_by(case.workload) => case.workload,
            _ => case::workload(&record.facts.workload)?,
        },
        final_reads: true,
        faults_planned: record.plan.len(),
        answers_within_ms: simulated.and_then(TestCase::answers_within_ms),
        settings: &settings,
    };
    let faults = case.map(|case| {
        // The records of hunted and shrunk cases list only their planned faults. Runs of version
        // 0.1.0 keep their verdicts.
        let (facts, mut unplanned) = (
            &record.facts,
            fault_coverage::unplanned(&case.spec.faults, &case.faults, &record.plan),
        );
        unplanned.retain(|it| facts.faults.iter().any(|name| name == it.name));
        let targeted = super::injected::by_target(case, history).into_iter();
        let untried = targeted.filter(|(_, ids)| ids.is_empty()).map(|(value, _)| value);
        let unplanned = unplanned.iter().map(|it| it.name.to_owned()).chain(untried);
        let unplanned = Vec::from_iter(unplanned.filter(|_| facts.version != "0.1.0"));
        FaultCoverage::of(&case.spec.faults, &unplanned, &record.plan, history)
            .for_case(case, history)
    });
    let mut judged = judge_with(history, &claims, faults.clone(), |check| {
        judge_within(spend, &cancelled, check)
    });
    if let Some(case) = &case {
        let checks = match record.predates_checks() {
            true => Checks::none(),
            false => case.checks(),
        };
        if case
            .description()
            .and_then(|it| it.description.workload)
            .is_some_and(|it| it.checker.is_missing())
        {
            judged.judgements.retain(|it| it.checker != "custom");
        }
        run_checks::excuse_backlog(&mut judged.judgements, case, &record.plan, &checks, history);
        let script = record.operations.as_deref();
        judged = with_more(
            judged,
            run_checks::judge(case, &record.plan, script, &checks, history),
            history,
        );
    }
    let is_held = case.is_some_and(|case| case.spec.claim.is_some());
    Ok((if is_held { held(judged) } else { judged }, faults.unwrap_or_default()))
}

/// The same in words that do not say that the target makes the promise: somebody else asked for it.
fn held(mut judged: HistoryVerdict) -> HistoryVerdict {
    for judgement in &mut judged.judgements {
        judgement.claim = judgement.claim.replacen(" claims ", " is checked as ", 1);
    }
    judged
}

/// Judges a simulated run that was not stored, within a budget that is counted and not timed: the
/// same on every machine, and without a thread that watches the clock.
#[doc(hidden)]
pub fn judge_in_memory(case: &TestCase, history: &History) -> HistoryVerdict {
    let (settings, faults) =
        (case.settings(), FaultCoverage::of(&case.spec.faults, &[], &case.plan, history));
    let claims = claims_of(case, &settings);
    let judged = judge_with(history, &claims, Some(faults), |check| check(&Budget::default()));
    let script = case.operations.as_deref();
    let more = run_checks::judge(case, &case.plan, script, &case.checks(), history);
    let judged = with_more(judged, more, history);
    if case.spec.claim.is_some() { held(judged) } else { judged }
}

fn judge_within(
    spend: Spend,
    cancelled: &(impl Fn() -> bool + Sync),
    check: impl FnOnce(&Budget<'_>) -> Judgement,
) -> Judgement {
    within(spend, cancelled, |budget| match check(budget) {
        judgement if budget.stopped() => judgement.with_reason(Reason::CheckTimedOut),
        judgement => judgement,
    })
}

/// Runs a checker whose budget is raised as a flag when time is up: checkers have no clock.
fn within<T>(
    spend: Spend,
    cancelled: &(impl Fn() -> bool + Sync),
    work: impl FnOnce(&Budget<'_>) -> T,
) -> T {
    let stop = Arc::new(AtomicBool::new(false));
    let done = AtomicBool::new(false);
    let deadline = Instant::now() + spend.time;
    std::thread::scope(|scope| {
        let (flag, over) = (Arc::clone(&stop), &done);
        let clock = scope.spawn(move || {
            while !over.load(Ordering::Relaxed) {
                let left = deadline.saturating_duration_since(Instant::now());
                if left.is_zero() || cancelled() {
                    flag.store(true, Ordering::Relaxed);
                    return;
                }
                std::thread::park_timeout(left.min(Duration::from_millis(20)));
            }
        });
        let budget =
            Budget { configurations_max: u64::MAX, bytes_max: spend.bytes_max, stop: Some(&stop) };
        let result = work(&budget);
        done.store(true, Ordering::Relaxed);
        clock.thread().unpark();
        result
    })
}
