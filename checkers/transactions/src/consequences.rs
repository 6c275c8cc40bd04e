//! What a model requires by its definition although Elle's lattice does not say so.
//!
//! ```text
//!   weaker models    consistent view is broken where parallel snapshot isolation is, ...
//!   forced order     from read committed on, a write follows what its transaction read of the key
//!   kinds of cycles  the smallest cycle of a component may hide one of a prohibited kind
//!   last tries       a session includes the indeterminate transaction that ended it
//!   G-update         a cycle of writing transactions and at most one that only reads
//! ```
//!
//! These checks run only where a model was neither refuted nor proved. They keep a model from
//! passing by itself when a verdict on a stronger one lists it as broken.

use super::assessment::{Assessment, Status};
use super::cycles::Cycle;
use super::lattice::{self, Anomalies, Anomaly, Model, Models};
use super::options::Options;
use super::order::{self, Orders};
use super::promises::{self, Subject, alone, broken_by};
use super::table::{Mop, Table, TxnId};
use super::weak::Rule;
use super::{Kind, explain};
use checkers_core::budget::Budget;
use checkers_core::verdict::AnomalyEvidence;

/// Whatever contains the first model of a pair also requires the second.
const REQUIRES: [(Model, Model); 7] = [
    // Both forbid exactly the cycles with fewer than two anti-dependencies.
    (Model::ConsistentView, Model::ParallelSnapshotIsolation),
    (Model::RepeatableRead, Model::ParallelSnapshotIsolation),
    (Model::MonotonicView, Model::MonotonicAtomicView),
    (Model::MonotonicSnapshotRead, Model::MonotonicView),
    // These have checks of their own that find more than the anomalies do.
    (Model::Causal, Model::Causal),
    (Model::ReadCommitted, Model::ReadCommitted),
    (Model::StrongSessionReadCommitted, Model::StrongSessionReadCommitted),
];

/// The model under which a synonym is checked. Reads are all that a history shows, so the forms of
/// serializability cannot be told apart.
pub(super) fn checked_as(model: Model) -> Model {
    match model {
        Model::ViewSerializable | Model::OneCopySerializable => Model::Serializable,
        Model::SessionSerializable => Model::StrongSessionSerializable,
        other => other,
    }
}

/// Judges transactions by what they read and wrote, with these checks included.
pub(super) fn check(
    subject: &mut Subject<'_>,
    options: &Options,
    budget: &Budget<'_>,
) -> Assessment {
    let asked = options.models;
    let models: Models = asked.iter().map(checked_as).collect();
    let options = &Options { models, ..options.clone() };
    let mut assessment = promises::check(subject, options, budget);
    if !assessment.status.is_broken() {
        let commits = lattice::contained(models).has(Model::ReadCommitted);
        let mut found = commits.then(|| subject.missed_own_write()).flatten();
        for model in models.iter().filter(|_| !assessment.status.is_proved()) {
            found = found.or_else(|| refute(subject, model, options, budget));
        }
        let Some(evidence) = found else { return assessment };
        assessment.status = Status::broken(evidence);
    }
    if let Status::Broken(evidence) = &mut assessment.status {
        let listed = broken_by(evidence);
        let is_listed = |model: &Model| listed.has(checked_as(*model));
        let mut broken: Models = asked.iter().filter(is_listed).collect();
        if !listed.has(Model::ReadCommitted) && subject.misses_own_write() {
            broken = broken.with(Model::ReadCommitted);
        }
        add_broken(evidence, broken);
    }
    assessment
}

/// The models that are broken if this one is requested and does not hold; nothing if it may hold.
pub(super) fn refuted(
    subject: &mut Subject<'_>,
    model: Model,
    options: &Options,
    budget: &Budget<'_>,
) -> Option<Models> {
    let broken = promises::refuted(subject, model, options, budget);
    if broken.is_some() || subject.is_decided_by_order(model) {
        return broken;
    }
    refute(subject, model, options, budget).map(|evidence| broken_by(&evidence))
}

/// Evidence against a model that its own anomalies did not refute.
fn refute(
    subject: &mut Subject<'_>,
    model: Model,
    options: &Options,
    budget: &Budget<'_>,
) -> Option<AnomalyEvidence> {
    if budget.stopped() {
        return None;
    }
    let has_updates = contains(model, Model::UpdateSerializable);
    let mut found = has_updates.then(|| update_cycle(subject, options, budget)).flatten();
    for weaker in required(subject, model).iter() {
        found = found
            .or_else(|| check(subject, &alone(weaker, options), budget).status.into_evidence());
    }
    found = found.or_else(|| with_forced_order(subject, model, options, budget));
    found = found.or_else(|| with_last_tries(subject, model, options, budget));
    if has_updates {
        found = found.or_else(|| unserializable_updates(subject, budget));
    }
    found.map(|mut evidence| {
        add_broken(&mut evidence, Models::default().with(model));
        evidence
    })
}

/// Lists these models, and all that contain one of them, as broken too.
fn add_broken(evidence: &mut AnomalyEvidence, models: Models) {
    let boundary = lattice::boundary_with(Anomalies::default(), broken_by(evidence).union(models));
    let names = |models: Models| models.iter().map(|model| model.name().to_owned()).collect();
    (evidence.not, evidence.also_not) = (names(boundary.not), names(boundary.also_not));
}

/// Whether the first model is at least as strong as the second.
pub(super) fn contains(model: Model, weaker: Model) -> bool {
    lattice::contained(Models::default().with(model)).has(weaker)
}

/// The other models whose checks may refute this one.
fn required(subject: &Subject<'_>, model: Model) -> Models {
    let applies = |&&(stronger, weaker): &&(Model, Model)| {
        let is_sound_and_useful = match stronger {
            // Repeatable read allows phantoms.
            Model::RepeatableRead => !subject.table.has_predicates(),
            Model::ReadCommitted => subject.kind == Kind::RwRegister,
            // For lists, real time has covered the order of each process.
            Model::StrongSessionReadCommitted => {
                subject.kind == Kind::RwRegister || !order::is_known(subject.table)
            }
            _ => true,
        };
        weaker != model && contains(model, stronger) && is_sound_and_useful
    };
    let all: Models = REQUIRES.iter().filter(applies).map(|(_, weaker)| *weaker).collect();
    // Every other check of registers includes that of read committed.
    let is_covered = all.iter().count() > 1 || Rule::within(model).is_some();
    all.iter().filter(|weaker| *weaker != Model::ReadCommitted || !is_covered).collect()
}

/// Searches for cycles again: of registers with the version order that read committed forces, and
/// through every transaction if the model prohibits only some cycles of a class.
fn with_forced_order(
    subject: &mut Subject<'_>,
    model: Model,
    options: &Options,
    budget: &Budget<'_>,
) -> Option<AnomalyEvidence> {
    let by_kind = [Model::CursorStability, Model::MonotonicView, Model::Prefix].contains(&model);
    let options = Options { all_cycles: options.all_cycles || by_kind, ..alone(model, options) };
    let search = |subject: &mut Subject<'_>| {
        promises::by_anomalies(subject, &options, budget).assessment.status.into_evidence()
    };
    let found = by_kind.then(|| search(subject)).flatten();
    // Commit timestamps give the order of versions already.
    let is_open = subject.kind == Kind::RwRegister && subject.table.timestamps.is_empty();
    let needs_order = by_kind || model == Model::ParallelSnapshotIsolation;
    found.or_else(|| (is_open && needs_order).then(|| search(subject.with_forced_order()))?)
}

/// Searches for cycles again, with each process's last, indeterminate transaction in its session.
fn with_last_tries(
    subject: &mut Subject<'_>,
    model: Model,
    options: &Options,
    budget: &Budget<'_>,
) -> Option<AnomalyEvidence> {
    let options = alone(model, options);
    if !Orders::of(&options).leave_out_last_tries()
        || order::tries_after_the_last_ok(subject.table).is_empty()
    {
        return None;
    }
    subject.last_tries = true;
    let found = promises::by_anomalies(subject, &options, budget);
    subject.last_tries = false;
    found.assessment.status.into_evidence()
}

fn is_read_only(table: &Table, txn: TxnId) -> bool {
    !table.mops(txn).iter().any(|mop| matches!(mop, Mop::Write(..) | Mop::Append(..)))
}

/// A G-update among the smallest cycles.
fn update_cycle(
    subject: &mut Subject<'_>,
    options: &Options,
    budget: &Budget<'_>,
) -> Option<AnomalyEvidence> {
    let table = subject.table;
    let options = alone(Model::Serializable, options);
    let (dependencies, source) = subject.dependencies(&options);
    let cycles = dependencies.search(source.reasons(), &options, budget).found.cycles;
    let cycle = cycles.into_iter().find(|cycle| {
        cycle.steps.iter().filter(|step| is_read_only(table, step.from)).count() <= 1
    })?;
    let boundary = lattice::boundary([cycle.anomaly, Anomaly::GUpdate].into_iter().collect());
    let cycles = [Cycle { anomaly: Anomaly::GUpdate, ..cycle }];
    let types = vec![Anomaly::GUpdate.name().to_owned()];
    Some(explain::evidence(table, source.reasons(), &[], &cycles, types, &boundary))
}

/// A G-update that every order of the versions has.
fn unserializable_updates(
    subject: &mut Subject<'_>,
    budget: &Budget<'_>,
) -> Option<AnomalyEvidence> {
    let table = subject.table;
    let refuted = subject.serial()?.refute_updates(budget)?;
    Some(refuted.evidence(table, Models::default().with(Model::UpdateSerializable)))
}
