//! The released interface of hunts, in which a case is a command line.

pub mod journal;
pub mod screen;
pub mod swarm;

// Former names, for programs that were written with them.
#[doc(no_inline)]
pub use self::{EndReason as Why, HuntNews as News, HuntProgress as Reach, HuntResult as Ended};
pub use harness_config::shard::Shard;

/// The detection matrix.
pub mod matrix {
    pub use harness_search::output::matrix::{
        Caught, Closing, Hunted, MatrixRow, Row, Smaller, closing, markdown, on_page, table,
    };
}

/// What a hunt keeps of its cases: counters.
pub mod tally {
    pub use harness_search::state::tally::{Reached, Tally};
}

use attempt::TriedCase;
use harness_config::exit::Failure;
use harness_search::execution::pool::Pool;
use harness_search::findings::finding;
use harness_search::{Capacity, Purpose};
use serde::{Deserialize, Serialize};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use swarm::Pinned;
use tally::Tally;
use targets_systems::catalogue::{PlantedBug, Target};

/// So many findings are kept; further ones are only counted.
pub const FINDINGS_MAX: usize = 1000;

/// What to hunt for, and for how long.
#[derive(Clone, Debug)]
pub struct HuntSpec {
    /// The target.
    pub target: &'static Target,
    /// The planted bug.
    pub bug: Option<&'static PlantedBug>,
    /// The seed that case seeds are drawn from.
    pub base_seed: u64,
    /// Which part of the cases.
    pub shard: Shard,
    /// What is the same in every case.
    pub pinned: Pinned,
    /// Only cases with a number below this.
    pub cases_max: Option<u64>,
    /// How long on the wall.
    pub wall: Option<Duration>,
    /// Cases tried at once.
    pub threads: usize,
    /// Whether to go on after the first finding.
    pub keep_going: bool,
}

/// Something that was found.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    /// The number of the case.
    pub index: u64,
    /// Its seed.
    pub seed: u64,
    /// Who says so: a checker, or `panic`.
    pub checker: String,
    /// What was claimed.
    pub claim: String,
    /// One sentence of the evidence, or what the panic said.
    pub sentence: String,
    /// How many operations the evidence has.
    pub evidence_ops: usize,
    /// Whether the harness panicked, and not the target.
    pub harness_panicked: bool,
    /// The command line of the case, word by word.
    pub words: Vec<String>,
}

impl Finding {
    fn of(current: finding::Finding) -> Self {
        let finding::Finding { index, seed, evidence_ops, harness_panicked, .. } = current;
        let finding::Finding { checker, claim, sentence, words, .. } = current;
        Self { index, seed, checker, claim, sentence, evidence_ops, harness_panicked, words }
    }
}

/// Where a hunt is: what was counted so far, and which position of the shard comes next.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HuntProgress {
    /// All cases of the shard below this position are counted.
    pub position: u64,
    /// What they came to.
    pub tally: Tally,
}

/// What a hunt tells while it goes on, in order of case numbers.
#[derive(Debug)]
pub enum HuntNews<'a> {
    /// Something was found.
    Found(&'a Finding, &'a HuntProgress),
    /// More cases are counted.
    Advanced(&'a HuntProgress),
}

/// Why a hunt ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum EndReason {
    /// Something was found.
    Found,
    /// All cases were tried.
    Cases,
    /// Time was up.
    Time,
    /// The user ended it.
    Cancelled,
    /// It had found something and then could not go on: a full disk, say.
    Broken,
}

/// What a hunt came to.
#[derive(Clone, Debug)]
pub struct HuntResult {
    /// How far it came.
    pub reach: HuntProgress,
    /// What was found, the first [`FINDINGS_MAX`] of it.
    pub findings: Vec<Finding>,
    /// Why it ended.
    pub why: EndReason,
    /// How long it took.
    pub wall: Duration,
}

pub mod attempt {
    //! One case of a hunt: from its words to what came of it.

    pub use harness_run::executor::outcome::{CaseOutcome, TriedCase, Violation};
    // Former names, for programs that were written with them.
    #[doc(no_inline)]
    pub use self::{CaseOutcome as Outcome, TriedCase as Tried};

    use crate::case::{Case, from_words};
    use harness_config::exit::Failure;
    use harness_search::analysis::observation::Observation;

    /// Tries a case. Nothing comes back if `stop` ended it early.
    pub fn attempt(
        words: &[String],
        stop: &dyn Fn() -> bool,
    ) -> Result<Option<TriedCase>, Failure> {
        let observed = Observation::simulate(Case::of(from_words(words)?)?.to_case(), stop)?;
        Ok(observed.map(|it| it.tried.clone()))
    }
}

/// Tries the case of some words. Nothing comes back if it was stopped.
pub type Attempt<'a> =
    dyn Fn(&[String], &dyn Fn() -> bool) -> Result<Option<TriedCase>, Failure> + Sync + 'a;

/// Hunts from where an earlier hunt got, and lets `attempt` try each case.
pub fn hunt(
    spec: &HuntSpec,
    from: HuntProgress,
    attempt: &Attempt<'_>,
    observe: &mut dyn FnMut(HuntNews<'_>) -> Result<(), Failure>,
    cancelled: &(dyn Fn() -> bool + Sync),
) -> Result<HuntResult, Failure> {
    let (began, has_failed) = (Instant::now(), AtomicBool::new(false));
    let positions = spec.cases_max.map_or(u64::MAX, |cases| spec.shard.share(cases));
    let is_stopped = || {
        cancelled()
            || has_failed.load(Ordering::Relaxed)
            || spec.wall.is_some_and(|it| began.elapsed() >= it)
    };
    let work = |position, is_obsolete: &dyn Fn() -> bool| {
        let index = spec.shard.index(position);
        let seed = swarm::case_seed(spec.base_seed, index);
        let words = swarm::words(spec.target, spec.bug, &spec.pinned, seed);
        let tried = attempt(&words, &|| is_obsolete() || is_stopped()).transpose()?;
        let found =
            tried.iter().find_map(|it| finding::Finding::of_outcome(&it.outcome, spec.target.name));
        let found = found.map(|it| Finding { index, seed, words, ..Finding::of(it) });
        Some((tried, found))
    };
    let pool = Pool {
        capacity: &Capacity::new(Some(spec.threads.max(1))),
        purpose: Purpose::Case,
        jobs: from.position..positions,
        is_ordered: true,
        is_last: &|(_, found): &(_, Option<Finding>)| found.is_some() && !spec.keep_going,
        is_stopped: &is_stopped,
    };
    let (mut reach, mut findings) = (from, Vec::new());
    let (sender, results) = std::sync::mpsc::sync_channel(spec.threads);
    std::thread::scope(|scope| {
        // `observe` has to be called on this thread.
        scope.spawn(move || {
            let send = |position, result| drop(sender.send((position, result)));
            pool.run(work, send).into_iter().for_each(|(position, result)| send(position, result));
        });
        let collected = results.into_iter().try_for_each(|(position, (tried, found))| {
            if position == reach.position {
                reach.tally.add(&tried?);
                reach.position += 1;
            }
            found.iter().try_for_each(|finding| observe(HuntNews::Found(finding, &reach)))?;
            findings.extend(found.filter(|_| findings.len() < FINDINGS_MAX));
            observe(HuntNews::Advanced(&reach))
        });
        has_failed.store(collected.is_err(), Ordering::Relaxed);
        collected
    })?;
    let why = if !findings.is_empty() && !spec.keep_going {
        EndReason::Found
    } else if reach.position >= positions {
        EndReason::Cases
    } else if cancelled() {
        EndReason::Cancelled
    } else {
        EndReason::Time
    };
    Ok(HuntResult { reach, findings, why, wall: began.elapsed() })
}

#[cfg(test)]
mod tests;
