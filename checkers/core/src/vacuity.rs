//! No vacuous pass: a run that tested nothing is `unknown`.
//!
//! ```text
//!   main phase     something acknowledged, and each function of the workload at least once
//!   faults         every fault that was asked for was seen to take effect
//!   final reads    there are some, and at least one was answered
//!   the end        the run got there
//! ```
//!
//! Every reason is listed, not the first only: whoever repairs the run wants all of them at once.

use crate::history::model::{Effect, FaultSpan, RunModel};
use crate::history::notes::Phase;
use crate::history::{EventType, History, Symbol};
use crate::reason::Reason;
use crate::stats::{self, Counts, Stats};
use crate::verdict::{Judgement, Verdict};
use crate::words;
use std::collections::BTreeMap;

/// So many faults are named; the others are counted.
const FAULTS_NAMED_MAX: usize = 10;

/// The most that is quoted of a fault's text, in characters.
const TEXT_CHARS_MAX: usize = 80;

const WORKLOAD_ADVICE: &str =
    " (see the errors in the report: a slow system may need a longer --op-timeout or --settle)";

/// What a run set out to do.
#[derive(Clone, Copy, Debug)]
pub struct Expected<'a> {
    /// The functions of the workload, each of which has to be acknowledged in the main phase.
    pub functions: &'a [&'a str],
    /// Whether the workload ends with final reads of every key.
    pub final_reads: bool,
    /// How many faults were planned.
    pub faults_planned: usize,
}

/// Judges whether the run tested what it set out to test, if `read` shows what became of a key.
pub fn check(history: &History, expected: &Expected<'_>) -> Judgement {
    check_looks(history, expected, &["read"])
}

/// Judges whether the run tested what it set out to test; these functions show what became of a
/// key.
pub fn check_looks(history: &History, expected: &Expected<'_>, looks: &[&str]) -> Judgement {
    let stats = stats::stats(history);
    let (faults, mut reasons) =
        (&history.model().faults, workload_reasons(history, &stats, expected, looks));
    if faults.len() < expected.faults_planned {
        reasons.push((
            Reason::OutOfTime,
            format!(
                "{} of {} planned faults were never asked for",
                expected.faults_planned - faults.len(),
                expected.faults_planned
            ),
        ));
    }
    unseen_faults(history.model(), &mut reasons);
    let seen = history.model().observed_faults().count();
    judgement(&stats, (faults.len(), seen), &reasons)
}

/// As [`check_looks`], for a caller that knows how the faults were requested and has judged them:
/// how many were requested and observed, and why that is not enough.
pub fn check_with_faults(
    history: &History,
    expected: &Expected<'_>,
    looks: &[&str],
    counts: (usize, usize),
    of_faults: Vec<(Reason, String)>,
) -> Judgement {
    let stats = stats::stats(history);
    let mut reasons = workload_reasons(history, &stats, expected, looks);
    if stats::interrupted(history).is_none() {
        if let Some((_, last)) = reasons.last_mut() {
            last.push_str(WORKLOAD_ADVICE);
        }
        reasons.extend(of_faults);
    }
    judgement(&stats, counts, &reasons)
}

/// As [`check_with_faults`], for a run whose requests come from a command and are not recorded.
pub fn check_only_faults(
    history: &History,
    counts: (usize, usize),
    of_faults: Vec<(Reason, String)>,
) -> Judgement {
    let reasons =
        stats::interrupted(history).map_or(of_faults, |why| vec![(Reason::IncompleteRun, why)]);
    let mut judgement = judgement(&stats::stats(history), counts, &reasons);
    judgement.figures.retain(|(name, _)| !name.starts_with("acknowledged"));
    judgement
}

fn workload_reasons(
    history: &History,
    stats: &Stats,
    expected: &Expected<'_>,
    looks: &[&str],
) -> Vec<(Reason, String)> {
    let mut reasons = Vec::new();
    reasons.extend(stats::interrupted(history).map(|why| (Reason::IncompleteRun, why)));
    main_phase(stats, expected, &mut reasons);
    if expected.final_reads {
        let unread = final_reads(stats).into_iter().chain(keys_not_read(history, looks));
        reasons.extend(unread.map(|why| (Reason::FinalReadsMissing, why)));
    }
    reasons
}

fn judgement(
    stats: &Stats,
    (requested, seen): (usize, usize),
    reasons: &[(Reason, String)],
) -> Judgement {
    let figures = [
        ("acknowledged in the main phase", sum_ok(stats.phase(Phase::Main))),
        ("acknowledged final reads", sum_ok(stats.phase(Phase::FinalReads))),
        ("faults asked for", requested as u64),
        ("faults observed", seen as u64),
    ];
    let verdict = match Verdict::unless(reasons.iter().cloned()) {
        Verdict::Unknown { reasons, why } => {
            Verdict::Unknown { reasons, why: format!("vacuous: {why}") }
        }
        verdict => verdict,
    };
    Judgement::new(
        "vacuity",
        "the run exercised its workload and faults",
        verdict,
        figures.map(|(name, figure)| (name.to_owned(), figure.to_string())).to_vec(),
    )
}

/// What is said of a bare history in which nobody got an answer that anything could contradict.
pub const UNTESTED: &str = crate::history::activity::NO_ANSWER;

/// Why a bare history tests nothing, if it does.
pub fn untested(history: &History) -> Option<String> {
    let mut activity = crate::history::activity::Activity::default();
    for event in history.events() {
        activity.observe(event, &history.symbols);
        if activity.is_settled() {
            break;
        }
    }
    activity.why_vacuous().map(str::to_owned)
}

fn sum_ok(functions: &[Counts]) -> u64 {
    functions.iter().map(|counts| counts.ok).sum()
}

fn main_phase(stats: &Stats, expected: &Expected<'_>, reasons: &mut Vec<(Reason, String)>) {
    let main = stats.phase(Phase::Main);
    if sum_ok(main) == 0 {
        let why = "nothing was acknowledged during the main phase".to_owned();
        reasons.push((Reason::TooFewOperations, why));
        return;
    }
    for f in expected.functions {
        let counts = main.iter().find(|counts| counts.f == *f).cloned().unwrap_or_default();
        let Counts { ok: 0, fail, info, .. } = counts else { continue };
        let why = format!(
            "no {f} was acknowledged during the main phase ({fail} failed, {info} indeterminate)"
        );
        reasons.push((Reason::TooFewOperations, why));
    }
}

fn final_reads(stats: &Stats) -> Option<String> {
    let reads = stats.phase(Phase::FinalReads);
    if reads.is_empty() {
        return Some("the final reads are missing".to_owned());
    }
    let asked: u64 = reads.iter().map(|counts| counts.ok + counts.fail + counts.info).sum();
    (sum_ok(reads) == 0).then(|| format!("none of {asked} final reads succeeded"))
}

/// A write that was acknowledged and then lost shows to nobody on a key that is not read again.
fn keys_not_read(history: &History, looks: &[&str]) -> Option<String> {
    let model = history.model();
    let mut unread: BTreeMap<Symbol, bool> = BTreeMap::new();
    for (index, event) in history.events().iter().enumerate() {
        let Some(key) = event.key.filter(|_| event.kind != EventType::Invoke) else { continue };
        let final_reads = model.phase_at(index) == Some(Phase::FinalReads);
        let is_look = looks.contains(&history.text(event.f));
        match event.kind {
            EventType::Ok if is_look && final_reads => _ = unread.insert(key, false),
            // What belongs to the last look, such as giving a lock back, needs no further one.
            EventType::Ok | EventType::Info if !is_look && !final_reads => {
                unread.insert(key, true);
            }
            _ => {}
        }
    }
    let left = unread.values().filter(|unread| **unread).count();
    (left > 0).then(|| format!("{left} of {} keys have no final read", unread.len()))
}

fn unseen_faults(model: &RunModel, reasons: &mut Vec<(Reason, String)>) {
    let mut unseen =
        Vec::from_iter(model.faults_by_id().filter(|it| it.effect != Effect::Installed));
    // Other faults cause elections, during which a leader fault finds no leader. It is not counted
    // as observed, but the run has tested something.
    if model.observed_faults().next().is_some() {
        unseen.retain(|fault| !fault.has_missed_leader && !fault.is_left_out);
    }
    // Links may be idle. That is no doubt about the network once the system was seen to use it.
    if model.observed_faults().any(|fault| fault.packets_between_nodes > Some(0)) {
        unseen.retain(|fault| fault.packets != Some(0));
    }
    for fault in unseen.iter().take(FAULTS_NAMED_MAX) {
        let FaultSpan { id, name, effect, .. } = fault;
        let name = crate::fault_names::display_name(name);
        let text = if *effect == Effect::Unanswered { &fault.request.text } else { &fault.result };
        let text = words::quoted(text, TEXT_CHARS_MAX);
        let what = if *effect == Effect::Skipped {
            "was skipped"
        } else {
            "was never observed to take effect"
        };
        let reason = fault.reason.unwrap_or(Reason::Unconfirmed);
        reasons.push((reason, format!("fault {id} ({name}) {what}: {text}")));
    }
    if let Some(more) = unseen.len().checked_sub(FAULTS_NAMED_MAX).filter(|more| *more > 0) {
        let why = format!("and {more} more faults that were skipped or never observed");
        reasons.push((Reason::Unconfirmed, why));
    }
}
