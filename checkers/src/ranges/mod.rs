//! Registers with deletes, scans and batches.
//!
//! A delete writes nil, a scan reads each key of its range, and a batch writes each of its keys. So
//! the checkers of registers decide each key, and a search over all keys decides atomicity.

mod absences;
pub(crate) mod accesses;
mod atomicity;
mod keys;
mod numbering;
mod requests;
mod scanned;
mod scans;
#[cfg(test)]
mod tests;

use accesses::{Access, AccessesByKey};
use checkers_core::budget::Budget;
use checkers_core::evidence_ops::evidence_at;
use checkers_core::history::pairing::Operation;
use checkers_core::history::{Datum, EventType, History};
use checkers_core::ranges::{BATCH, CHECKER, SCAN};
use checkers_core::reason::Reason;
use checkers_core::verdict::{Evidence, Judgement, OrderEvidence, Verdict};
use requests::Requests;
use scanned::Absences;
use std::cell::RefCell;
use std::collections::BTreeMap;

const LINEARIZABLE: &str = "linearizable";
/// The violation of a scan that contradicts the other operations on a key.
pub(crate) const WRONG_SCAN: &str = "wrong-scan";

/// What a store promises.
#[derive(Clone, Copy, Debug)]
pub struct Claims<'a> {
    /// The claim in words.
    pub sentence: &'a str,
    /// The consistency model of each key.
    pub model: &'a str,
    pub has_atomic_scans: bool,
}

impl Claims<'_> {
    /// Whether single reads are constrained. Otherwise, only the final state is.
    fn constrains_reads(&self) -> bool {
        !["eventual", "convergence"].contains(&self.model)
    }

    fn judgement(&self, verdict: Verdict) -> Judgement {
        let (checker, claim) = (CHECKER.to_owned(), self.sentence.to_owned());
        Judgement::new(checker, claim, verdict, Vec::new())
    }
}

struct Violation {
    name: &'static str,
    invocations: Vec<usize>,
    sentence: String,
}

impl Violation {
    fn into_judgement(self, claims: &Claims<'_>, history: &History) -> Judgement {
        let evidence =
            OrderEvidence::of(None, evidence_at(history, self.invocations), self.sentence);
        let verdict = Verdict::Invalid { evidence: Box::new(Evidence::Order(evidence)) };
        Judgement { violated: vec![self.name.to_owned()], ..claims.judgement(verdict) }
    }
}

/// Runs a check with a budget of its own.
pub type WithBudget<'a> = &'a dyn Fn(&dyn Fn(&Budget<'_>) -> Judgement) -> Judgement;

/// Checks each key, if the model constrains reads, and then what concerns several keys.
pub fn check(
    claims: &Claims<'_>,
    history: &History,
    with_budget: WithBudget<'_>,
) -> Vec<Judgement> {
    let requests = match Requests::of(history) {
        Ok(requests) => RefCell::new(requests),
        Err(error) => {
            return vec![claims.judgement(Verdict::unknown(Reason::Undecided, error.to_string()))];
        }
    };
    let prepared = with_budget(&|budget| {
        let Requests { keys, scans, .. } = &mut *requests.borrow_mut();
        let absences =
            match claims.model == LINEARIZABLE && !claims.has_atomic_scans && !has_batches(history)
            {
                true => Absences::Decisive,
                false => Absences::All { bytes_max: budget.bytes_max },
            };
        let error = scanned::add_reads(keys, scans, absences).err();
        claims.judgement(
            error.map_or(Verdict::Valid, |it| Verdict::unknown(Reason::Undecided, it.to_string())),
        )
    });
    if prepared.verdict != Verdict::Valid {
        return vec![prepared];
    }
    let requests = &requests.into_inner();
    let of_keys = claims
        .constrains_reads()
        .then(|| with_budget(&|budget| keys::check(claims, history, requests, budget)));
    let are_valid = of_keys.iter().all(|it| it.verdict == Verdict::Valid);
    let across =
        with_budget(&|budget| check_across_keys(claims, history, requests, are_valid, budget));
    of_keys.into_iter().chain([across]).collect()
}

/// Whether some result depends on a write. Otherwise a store that keeps nothing would pass.
pub fn has_observed_write(history: &History) -> bool {
    let has_found_something = |op: &Operation| {
        let result = op.complete_index().map(|index| history.datum(history.events()[index].value));
        op.outcome(history) == EventType::Ok
            && ["read", SCAN, "cas"].contains(&history.text(op.f()))
            && result.is_some_and(|it| it != Datum::Nil && it.to_json() != serde_json::json!([]))
    };
    if history.operations().iter().any(has_found_something) {
        return true;
    }
    let Ok(Requests { keys, scans, .. }) = Requests::of(history) else { return true };
    let first_write = |accesses: &[Access]| {
        let is_stored = |it: &&Access| it.outcome == EventType::Ok && it.writes.flatten().is_some();
        accesses.iter().find(is_stored).map(Access::start)
    };
    let written =
        BTreeMap::from_iter(keys.iter().filter_map(|(key, all)| Some((*key, first_write(all)?))));
    let is_read_later = |(key, start): (&i64, &usize)| {
        keys[key].iter().any(|it| it.writes.is_none() && it.end() > *start)
    };
    written.iter().any(is_read_later)
        || scans.iter().any(|scan| {
            written.range(scan.covered()).any(|(_, start)| Some(*start) < scan.op.complete_index())
        })
}

/// What each operation does to each key. Nothing for another kind of history, or a huge one.
pub(crate) fn accesses_by_key(history: &History) -> Option<AccessesByKey> {
    let Requests { mut keys, scans, .. } = Requests::of(history).ok()?;
    let all = Absences::All { bytes_max: Budget::default().bytes_max };
    scanned::add_reads(&mut keys, &scans, all).ok().map(|()| keys)
}

fn has_batches(history: &History) -> bool {
    let batch = history.symbols.get(BATCH);
    history.operations().iter().any(|op| Some(op.f()) == batch)
}

/// Atomicity can be decided only if each key is consistent.
fn check_across_keys(
    claims: &Claims<'_>,
    history: &History,
    requests: &Requests,
    are_keys_valid: bool,
    budget: &Budget<'_>,
) -> Judgement {
    let (keys, is_strict) = (&requests.keys, claims.model == LINEARIZABLE);
    let of_weak_models = || {
        scans::unwritten_value(history, requests).or_else(|| scans::wrong_final_scan(history, keys))
    };
    match scans::misplaced_key(requests)
        .or_else(|| (are_keys_valid && !is_strict).then(of_weak_models)?)
    {
        Some(violation) => violation.into_judgement(claims, history),
        None if !are_keys_valid => {
            claims.judgement(Verdict::Valid).skipped_if(true, "some keys are not consistent")
        }
        None => atomicity::check(claims, history, keys, budget),
    }
}
