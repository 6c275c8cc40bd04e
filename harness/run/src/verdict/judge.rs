//! From a history to a verdict: which checkers are asked, and how long they may take.

pub use super::checks::CHECKERS;
pub use super::claims::with_article;
pub use super::claims::{CheckerInfo, RunClaims};

use super::checks::{Run, judge_model, judge_vacuity};
use crate::verdict::fault_coverage::{self, FaultCoverage};
use checkers::consistency::{self, Consistency};
use checkers::invariants::{self, Invariant};
use checkers_core::budget::Budget;
use checkers_core::history::History;
use checkers_core::reason::Reason;
use checkers_core::stats::{self, Stats};
use checkers_core::vacuity;
use checkers_core::verdict::{Judgement, Verdict, decisive};
use checkers_linearizable::order::{self, Linearization};
use checkers_linearizable::{Object, Semantics};
use checkers_transactions::{Kind, Table};
use harness_case::TestCase;
use harness_config::checks::Checks;
use harness_config::exit::Failure;
use harness_store::RunRecord;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use workloads::catalogue::{Settings, Workload};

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
    let run = Run::new(history, claims, None, Checks::default());
    merged(run.judge(&|check| judge_within(spend, &cancelled, check)), stats::stats(history))
}

/// Whether a run has exercised its workload, whatever became of its faults.
pub fn has_exercised_workload(case: &TestCase, history: &History) -> bool {
    let settings = case.settings();
    judge_vacuity(history, &claims_of(case, &settings), Some(FaultCoverage::default())).verdict
        == Verdict::Valid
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

/// The verdict of at least one judgement.
pub fn merged(judgements: Vec<Judgement>, stats: Stats) -> HistoryVerdict {
    let verdict = decisive(&judgements).expect("there is at least one judgement").verdict.clone();
    HistoryVerdict { verdict, judgements, stats }
}

/// The verdict on a history from a file. `doubt` is what the file itself allows at best. It is a
/// result of its own, and only matters if the model has no objection.
pub fn merged_with_doubt(of_model: Vec<Judgement>, doubt: Verdict, stats: Stats) -> HistoryVerdict {
    let is_consistent = of_model.iter().all(|it| it.verdict == Verdict::Valid);
    let of_file = judge_file(&of_model[0].claim, doubt).filter(|_| is_consistent);
    merged(of_file.into_iter().chain(of_model).collect(), stats)
}

/// The result of a doubt about whether a file can show that a claim holds.
fn judge_file(claim: &str, doubt: Verdict) -> Option<Judgement> {
    let checker = if doubt.is_vacuous() { "vacuity" } else { "evidence" };
    (doubt != Verdict::Valid).then(|| Judgement::new(checker, claim, doubt, Vec::new()))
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
    pub options: checkers_transactions::Options,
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
    doubt: Verdict,
    spend: Spend,
) -> HistoryVerdict {
    let ObjectQuestion { object, promise, semantics } = question;
    let claim = format!("{name} claims {} {}", with_article(promise.name()), object.name());
    let check = |budget: &Budget<'_>| match promise {
        Promise::Linearizable => {
            checkers_linearizable::check(&claim, history, *object, semantics, budget)
        }
        Promise::Weaker(weaker) => consistency::check(&claim, history, *weaker, semantics, budget),
    };
    let (found, stats) =
        rayon::join(|| judge_within(spend, &|| false, check), || stats::stats(history));
    // That a history tests nothing also explains why the model cannot decide it.
    let is_violated = matches!(found.verdict, Verdict::Invalid { .. });
    let vacuity = judge_file(&claim, vacuity_of_history(history)).filter(|_| !is_violated);
    merged_with_doubt(vec![vacuity.unwrap_or(found)], doubt, stats)
}

/// Judges a history by an invariant of its workload.
pub fn judge_invariant(
    name: &str,
    history: &History,
    invariant: Invariant,
    options: &invariants::Options,
    doubt: Verdict,
) -> HistoryVerdict {
    let claim = format!("{name} claims to keep the invariant {}", invariant.name());
    let judgement = invariants::check(&claim, history, invariant, options);
    merged_with_doubt(vec![judgement], doubt, stats::stats(history))
}

/// Judges a history by itself, as a run of this workload judges its consistency model.
pub fn judge_workload(
    name: &str,
    history: &History,
    (workload, claim): (&'static Workload, &str),
    doubt: Verdict,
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
    let judgements = judge_model(history, &claims, &sentence, None, &|check| {
        judge_within(spend, &|| false, check)
    });
    merged_with_doubt(judgements, vacuity_of_history(history).merge(doubt), stats::stats(history))
}

/// Judges transactions by what they promise of their isolation.
pub fn judge_transactions(
    name: &str,
    table: &Table,
    question: &TxnQuestion,
    spend: Spend,
) -> Judgement {
    let TxnQuestion { kind, promise, options } = question;
    let claim = format!("{name} claims {promise} transactions");
    judge_within(spend, &|| false, |budget| {
        checkers_transactions::check_table(&claim, table, *kind, options, budget)
    })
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
    let found = judge_within(spend, &|| false, |budget| {
        order::linearize(history, *object, semantics, budget)
    });
    found.map_err(|verdict| match verdict {
        Verdict::Unknown { why, .. } => why,
        _ => "it is not linearizable".to_owned(),
    })
}

/// Judges a run against what its record says of it, and returns what became of its faults.
pub fn judge_recorded(
    case: Option<&TestCase>,
    record: &RunRecord,
    history: &History,
    spend: Spend,
    cancelled: &(dyn Fn() -> bool + Sync),
) -> Result<(HistoryVerdict, FaultCoverage), Failure> {
    let simulated = case.filter(|_| record.facts.simulated);
    let settings = case.map_or_default(TestCase::settings);
    let claims = RunClaims {
        target: &record.facts.target,
        claim: &record.claim,
        workload: match &case {
            Some(case) => case.workload,
            None => harness_case::workload(&record.facts.workload)?,
        },
        final_reads: true,
        faults_planned: record.plan.len(),
        answers_within_ms: simulated.and_then(TestCase::answers_within_ms),
        settings: &settings,
    };
    let faults = case.map(|case| {
        // The records of hunted and shrunk cases list only their planned faults.
        let (facts, mut unplanned) = (
            &record.facts,
            fault_coverage::unplanned(&case.spec.faults, &case.faults, &record.plan),
        );
        unplanned.retain(|it| facts.faults.iter().any(|name| name == it.name));
        let targeted = super::injected::by_target(case, history).into_iter();
        let untried = targeted.filter(|(_, ids)| ids.is_empty()).map(|(value, _)| value);
        let unplanned = unplanned.iter().map(|it| it.name.to_owned()).chain(untried);
        let unplanned = Vec::from_iter(unplanned);
        FaultCoverage::of(&case.spec.faults, &unplanned, &record.plan, history)
            .for_case(case, history)
    });
    let checks = case.map_or_else(Checks::none, TestCase::checks);
    let mut run = Run::new(history, &claims, case, checks);
    (run.faults, run.is_stored) = (faults, true);

    run.defects.extend(case.into_iter().flat_map(|it| super::records::defects(it, history)));
    let results = run.judge(&|check| judge_within(spend, &cancelled, check));
    Ok((merged(results, stats::stats(history)), run.faults.unwrap_or_default()))
}

/// Judges a simulated run that was not stored, within a budget that is counted and not timed: the
/// same on every machine, and without a thread that watches the clock.
pub fn judge_in_memory(case: &TestCase, history: &History) -> HistoryVerdict {
    let (settings, faults) =
        (case.settings(), FaultCoverage::of(&case.spec.faults, &[], &case.plan, history));
    let claims = claims_of(case, &settings);
    let mut run = Run::new(history, &claims, Some(case), case.checks());
    run.faults = Some(faults);
    merged(run.judge(&|check| check(&Budget::default())), stats::stats(history))
}

/// Unknown if a history without phases tests nothing.
pub fn vacuity_of_history(history: &History) -> Verdict {
    Verdict::unless(vacuity::untested(history).map(|why| (Reason::TooFewOperations, why)))
}

/// Runs a checker whose budget is raised as a flag when time is up: checkers have no clock.
pub fn judge_within<T>(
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
