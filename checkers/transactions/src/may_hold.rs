//! What still may hold beside what was found: the strongest models that are not refuted when they
//! are asked for. All of them are asked of the same dependencies.

use super::lattice::{self, Model, Models};
use super::options::Options;
use super::promises::{Subject, alone, broken_by};
use super::{consequences, timestamps};
use checkers_core::budget::Budget;
use checkers_core::verdict::{AnomalyEvidence, Evidence, Verdict};

/// The names of these models. Nothing more is asked when time is up.
pub(super) fn strongest(
    evidence: &AnomalyEvidence,
    subject: &mut Subject<'_>,
    options: &Options,
    budget: &Budget<'_>,
) -> Vec<String> {
    let one = |model| Models::default().with(model);
    // Whatever contains a broken model is broken.
    let without = |possible: Models, broken: Models| -> Models {
        let contains = |model: &Model| !lattice::contained(one(*model)).and(broken).is_empty();
        possible.iter().filter(|model| !contains(model)).collect()
    };
    let judged = Model::ALL.iter().copied().filter(|model| lattice::is_judged(*model)).collect();
    let mut possible = without(judged, broken_by(evidence));
    let mut held = Models::default();
    loop {
        let weaker = |model| lattice::contained(one(model)).without(one(model));
        let dominated = possible.iter().fold(Models::default(), |set, one| set.union(weaker(one)));
        let strongest = possible.without(dominated);
        let next = strongest.iter().find(|model| !held.has(*model));
        let Some(next) = next.filter(|_| !budget.stopped()) else {
            return strongest.and(held).iter().map(|model| model.name().to_owned()).collect();
        };
        match refuted(subject, next, options, budget) {
            Some(broken) => possible = without(possible, broken.with(next)),
            None => held = held.with(next),
        }
    }
}

/// The models that are broken for certain if this one is asked for and does not hold.
fn refuted(
    subject: &mut Subject<'_>,
    model: Model,
    options: &Options,
    budget: &Budget<'_>,
) -> Option<Models> {
    let by_time = timestamps::asked(subject.table, subject.kind, &alone(model, options))
        .map(|isolation| timestamps::check(subject.table, isolation, budget).status.into_verdict());
    if by_time == Some(Verdict::Valid) {
        return None;
    }
    let by_values = consequences::refuted(subject, model, options, budget);
    by_values.or_else(|| match by_time {
        Some(Verdict::Invalid { evidence }) => match *evidence {
            Evidence::Anomalies(evidence) => Some(broken_by(&evidence)),
            _ => None,
        },
        _ => None,
    })
}
