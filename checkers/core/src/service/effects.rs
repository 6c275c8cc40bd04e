//! Compares the values that clients submitted with those that took effect.
//!
//! An acknowledged submission must take effect, a rejected one must not, and an indeterminate one
//! may. A duplicate is a violation at any time; a loss only once the listing has stopped growing.

use super::listing::{Guarantee, Listing};
use super::{Attempt, Record, record_evidence, violation};
use crate::budget::Budget;
use crate::evidence_ops::evidence_at;
use crate::history::{Datum, EventType, History};
use crate::reason::Reason;
use crate::verdict::{EvidenceOp, Judgement, OrderEvidence, Verdict};
use std::collections::{BTreeMap, BTreeSet};

/// The name of this check.
pub const CHECKER: &str = "effects";
/// The only operation.
pub const SUBMIT: &str = "submit";
const MISSING_SHOWN_MAX: usize = 10;

/// All operations that have submitted one value.
#[derive(Clone, Copy, Debug)]
struct Submission {
    invoked: usize,
    /// The index of the first `ok`.
    acknowledged: Option<usize>,
    is_rejected: bool,
}

/// The submissions of a history, by value.
#[derive(Clone, Debug)]
pub struct Submissions(BTreeMap<i64, Submission>);

/// How a listing differs from the submissions.
#[derive(Debug, Default)]
pub struct Comparison {
    /// Acknowledged, and neither listed nor held by a broker.
    missing: Vec<i64>,
    /// Each value with its count.
    duplicated: Vec<(i64, usize)>,
    rejected: Vec<i64>,
    /// A value, and one that overtook it; only if order is guaranteed.
    reordered: Option<(i64, i64)>,
    unrequested: Option<String>,
    /// Acknowledged and not listed, but still held by a broker.
    pending: Vec<i64>,
    /// Whether the last acknowledged value is listed.
    has_latest: bool,
    allows_loss: bool,
    allows_duplicates: bool,
}

impl Comparison {
    /// Whether every acknowledged value is listed.
    pub fn is_complete(&self) -> bool {
        self.missing.is_empty() && self.pending.is_empty()
    }

    /// Whether values are missing, and a broker still holds all of them.
    pub fn awaits_redelivery(&self) -> bool {
        self.missing.is_empty() && !self.pending.is_empty()
    }

    /// Whether the workers have passed those values over, and have not just stopped working.
    pub fn has_skipped_values(&self) -> bool {
        self.awaits_redelivery() && self.has_latest
    }

    fn unlisted(&self) -> impl Iterator<Item = &i64> {
        self.missing.iter().chain(&self.pending)
    }

    /// Whether it has a violation that further effects cannot mend.
    pub fn has_final_violation(&self) -> bool {
        self.final_violations().next().is_some()
    }

    /// The first of each kind.
    fn final_violations(&self) -> impl Iterator<Item = WrongEffect> {
        let duplicate = self.duplicated.first().filter(|_| !self.allows_duplicates);
        let duplicated = duplicate.map(|(value, count)| {
            let all = self.duplicated.len();
            let sentence = format!("{value} took effect {count} times (duplicated values: {all})");
            ("duplicated", vec![*value], sentence)
        });
        let rejected = self.rejected.first().map(|value| {
            let sentence = format!("{value} took effect, although its submission was rejected");
            ("rejected", vec![*value], sentence)
        });
        let reordered = self.reordered.map(|(first, second)| {
            let sentence = format!(
                "{second} took effect before {first}, which was acknowledged \
                before {second} was submitted"
            );
            ("reordered", vec![first, second], sentence)
        });
        let unrequested = self.unrequested.as_ref().map(|value| {
            let sentence = format!(
                "{value} took effect during the run, although no client submitted it (if that is \
                expected, set other-values = true in [effects])"
            );
            ("phantom", Vec::new(), sentence)
        });
        [duplicated, rejected, reordered, unrequested].into_iter().flatten()
    }
}

/// A kind of violation, its values and its sentence.
type WrongEffect = (&'static str, Vec<i64>, String);

impl Submissions {
    /// Those of a history.
    pub fn of(history: &History) -> Self {
        let mut submissions = BTreeMap::<i64, Submission>::new();
        for operation in history.operations() {
            let (invoked, outcome) = (operation.invoke_index(), operation.outcome(history));
            let Datum::Int(value) = history.datum(history.events()[invoked].value) else {
                continue;
            };
            let first = Submission { invoked, acknowledged: None, is_rejected: true };
            let submission = submissions.entry(value).or_insert(first);
            let acknowledged = operation.complete_index().filter(|_| outcome == EventType::Ok);
            submission.acknowledged = submission.acknowledged.into_iter().chain(acknowledged).min();
            submission.is_rejected &= outcome == EventType::Fail;
        }
        Self(submissions)
    }

    /// Whether this value was submitted, whatever the outcome.
    pub fn contains(&self, value: i64) -> bool {
        self.0.contains_key(&value)
    }

    /// Compares them with what took effect.
    pub fn compare(&self, listing: &Listing) -> Comparison {
        let mut counts = BTreeMap::<i64, usize>::new();
        listing.values.iter().flatten().for_each(|value| *counts.entry(*value).or_default() += 1);
        let mut comparison = Comparison {
            allows_loss: Guarantee::AtMostOnce.is_sole_count(&listing.expect),
            allows_duplicates: Guarantee::AtLeastOnce.is_sole_count(&listing.expect),
            ..Comparison::default()
        };
        for (value, submission) in &self.0 {
            match counts.get(value) {
                None if submission.acknowledged.is_some() => comparison.missing.push(*value),
                Some(_) if submission.is_rejected => comparison.rejected.push(*value),
                Some(count @ 2..) => comparison.duplicated.push((*value, *count)),
                _ => {}
            }
        }
        let is_pending = |value: &mut i64| listing.pending.contains(value);
        comparison.pending = comparison.missing.extract_if(.., is_pending).collect();
        let acknowledged = self.0.iter().filter(|(_, it)| it.acknowledged.is_some());
        let latest = acknowledged.max_by_key(|(_, it)| it.invoked);
        comparison.has_latest = latest.is_some_and(|(value, _)| counts.contains_key(value));
        // A listing without any submitted value more likely shows another column.
        let is_certain = !listing.lacks_baseline && listing.count() > 0;
        comparison.unrequested = listing.unrequested.first().filter(|_| is_certain).cloned();
        if listing.expect.contains(&Guarantee::InOrder) {
            comparison.reordered = listing.values.iter().find_map(|it| self.first_inversion(it));
        }
        comparison
    }

    fn first_inversion(&self, values: &[i64]) -> Option<(i64, i64)> {
        let (mut seen, mut latest) = (BTreeSet::new(), (0, 0));
        values.iter().filter(|value| seen.insert(**value)).find_map(|value| {
            let submission = self.0.get(value)?;
            latest = latest.max((submission.invoked, *value));
            (submission.acknowledged? < latest.0).then_some((*value, latest.1))
        })
    }
}

/// Judges the recorded listing.
pub fn check(claim: &str, history: &History, _: &Budget<'_>) -> Judgement {
    let judgement = |verdict, figures| Judgement::new(CHECKER, claim, verdict, figures);
    let unknown = |reason, why: String| judgement(Verdict::unknown(reason, why), Vec::new());
    let Some((index, listing)) = Listing::all_in(history).last() else {
        return unknown(
            Reason::IncompleteRun,
            "the run ended before its effects were listed".to_owned(),
        );
    };
    if let Some(error) = &listing.error {
        return unknown(Reason::CommandFailed, format!("the effects could not be listed: {error}"));
    }
    let submissions = Submissions::of(history);
    let comparison = submissions.compare(&listing);
    if comparison.has_final_violation()
        && listing.as_shared().is_some_and(|it| !submissions.compare(&it).has_final_violation())
    {
        let why = "several nodes list the same values: if they share a database, name only one in \
                   `on` of [effects]; otherwise set separate = true";
        return unknown(Reason::CommandFailed, why.to_owned());
    }
    let found = comparison
        .final_violations()
        .next()
        .map_or_else(|| loss(&listing, &comparison), |it| Ok(Some(it)));
    let verdict = match found {
        Err((reason, why)) => return unknown(reason, why),
        Ok(None) if let Some(value) = listing.unrequested.first() => {
            let why = format!(
                "no client submitted the listed value {value}, and it is not known whether it was \
                there before the workload (make the listing work on a fresh cluster, declare \
                no-data = true under [mounts], or set other-values = true in [effects])"
            );
            return unknown(Reason::CommandFailed, why);
        }
        Ok(None) => Verdict::Valid,
        Ok(Some((kind, values, mut sentence))) => {
            if kind == "duplicated" && listing.values.len() > 1 {
                sentence += "; the listings of the nodes are added, so name only one in `on` of \
                             [effects] if they are replicas of one store";
            }
            violation(evidence_of(history, &values, index), sentence)
        }
    };
    let figures = [
        ("submitted", submissions.0.len()),
        ("retried", Attempt::by_operation(history).len()),
        ("effects", listing.count()),
        ("missing", comparison.unlisted().count()),
        ("duplicated", comparison.duplicated.len()),
        ("other values", listing.foreign_values),
    ];
    let mut figures = Vec::from(figures.map(|(name, count)| (name.to_owned(), count.to_string())));
    if !comparison.is_complete() {
        let first = comparison.unlisted().take(MISSING_SHOWN_MAX).map(i64::to_string);
        figures.push(("(first missing values)".to_owned(), Vec::from_iter(first).join(", ")));
    }
    judgement(verdict, figures)
}

/// Evidence for each kind of violation, of which [`check`] reports the first.
pub fn by_kind(history: &History) -> Vec<(String, OrderEvidence)> {
    let Some((index, listing)) = Listing::all_in(history).last() else { return Vec::new() };
    let submissions = Submissions::of(history);
    let comparison = submissions.compare(&listing);
    let evidence = |(kind, values, sentence): WrongEffect| {
        let ops = evidence_of(history, &values, index);
        (kind.to_owned(), OrderEvidence::of(None, ops, sentence))
    };
    let lost = loss(&listing, &comparison).ok().flatten();
    comparison.final_violations().chain(lost).map(evidence).collect()
}

/// The submissions of these values, or else the listing at this index.
fn evidence_of(history: &History, values: &[i64], index: usize) -> Vec<EvidenceOp> {
    if values.is_empty() {
        let time_ns = history.events()[index].time_ns;
        let text = "the listing of effects".to_owned();
        return vec![record_evidence::<Listing>(index, (time_ns, time_ns), text)];
    }
    let invocations = history.operations().iter().map(|operation| operation.invoke_index());
    let is_of_values = |index: &usize| {
        let value = history.datum(history.events()[*index].value);
        matches!(value, Datum::Int(it) if values.contains(&it))
    };
    evidence_at(history, invocations.filter(is_of_values).collect())
}

/// Why a listing decides nothing.
type Doubt = (Reason, String);

/// A lost value with its sentence, if there is one.
fn loss(listing: &Listing, comparison: &Comparison) -> Result<Option<WrongEffect>, Doubt> {
    let Some(value) = comparison.unlisted().next() else { return Ok(None) };
    let missing = comparison.unlisted().count();
    if let Some(text) = &listing.other_text {
        return Err((
            Reason::CommandFailed,
            format!(
                "the listing lacks {missing} of the \
            acknowledged values, but may be incomplete: it printed \"{text}\" (make it print only \
            values)"
            ),
        ));
    }
    if listing.count() == 0 && (listing.foreign_values > 0 || comparison.allows_loss) {
        let why = "the listing has none of the submitted values (check the command of [effects])";
        return Err((Reason::CommandFailed, why.to_owned()));
    }
    if comparison.awaits_redelivery() && !comparison.allows_loss {
        let why = format!(
            "the broker still holds {missing} of the acknowledged values, such as {value} (shorten \
            its redelivery timeout, or raise --check converge-within)"
        );
        return Err((Reason::ReplicationLag, why));
    }
    let Some(stalled_ms) = listing.stalled_ms else {
        return Err((
            Reason::ReplicationLag,
            format!(
                "the backlog of {missing} was still shrinking \
            (lower --rate, or raise --check converge-within)"
            ),
        ));
    };
    let sentence = format!(
        "{value} was acknowledged, but its effect is missing (missing values: \
        {}; no new effect for {} s, see --check converge-within)",
        comparison.missing.len(),
        stalled_ms / 1000
    );
    Ok((!comparison.allows_loss).then(|| ("lost", vec![*value], sentence)))
}
