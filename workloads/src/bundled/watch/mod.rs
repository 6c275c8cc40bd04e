//! The `watch` workload: some clients change a fixed set of keys, and the others watch them.
//!
//! Watchers never write. A write that times out ends its process, which would move the watcher
//! away from a node just when that node is in trouble.

mod catch_up;
mod cursors;
mod traffic;

use crate::question::Question;
use crate::workload::{Phases, Settings, SettingsError, Workload, WorkloadOption};
use checkers_core::watch::{CHECKER, FUNCTIONS, READS, check};
use targets_bundled::catalogue::Interface;
use targets_core::seed::Seed;

const DELETES: WorkloadOption = frequency("deletes", "How often keys are deleted.");
const COMPACTIONS: WorkloadOption = frequency("compactions", "How often history is discarded.");
const RESTARTS: WorkloadOption =
    frequency("restarts", "How often a watch jumps to another revision.");

/// Its description and its checker.
pub const WORKLOAD: Workload = Workload {
    about: "changes and watches keys with revisions; then every watch has to catch up",
    functions: FUNCTIONS,
    looks: READS,
    checkers: &[CHECKER],
    options: &[WorkloadOption::KEYS, WorkloadOption::DISTRIBUTION, DELETES, COMPACTIONS, RESTARTS],
    questions: |_| vec![Question::OfClaim(question)],
    data_model: None,
    why_not_rewindable: Some("revisions and leases differ after a rewind"),
    has_subscriptions: true,
    has_sessions: true,
    has_varying_refusals: true,
    ..Workload::new("watch", Interface::Kv, build)
};

const fn frequency(name: &'static str, about: &'static str) -> WorkloadOption {
    WorkloadOption { name, takes: WorkloadOption::FREQUENCIES, default: "some", about }
}

fn question(model: &str) -> Question {
    match model {
        "linearizable" => Question::Own(|claim, history, _| check(claim, history, true)),
        _ => Question::Own(|claim, history, _| check(claim, history, false)),
    }
}

fn build(settings: &Settings, seed: Seed) -> Result<Phases, SettingsError> {
    settings.validate()?;
    let traffic = traffic::Traffic::new(settings, seed.stream("workload watch"))?;
    Ok(settings.phases(traffic, catch_up::CatchUp::default(), seed))
}
