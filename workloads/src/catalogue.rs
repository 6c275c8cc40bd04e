//! Which workloads there are.

pub use crate::workload::{
    Checker, CreateGenerator, Phases, Settings, SettingsError, Weights, Workload, WorkloadOption,
};

use crate::added;
use crate::user_operations::UserOperations;
use crate::{bundled, templates};
use checkers_core::history::History;
use checkers_core::ranges;
use targets_bundled::catalogue::{Interface, Target};

/// All workloads, in the order in which they are listed.
pub const WORKLOADS: &[Workload] = &bundled::ALL;

/// The bundled workloads, and those that this program has added.
pub fn all() -> impl Iterator<Item = &'static Workload> + Clone {
    WORKLOADS.iter().chain(added::all())
}

/// The workload of this name.
pub fn workload(name: &str) -> Option<&'static Workload> {
    all().find(|workload| workload.name == name)
}

/// The workloads that a target can be asked, the one that shows most first.
pub fn that_fit(target: &Target) -> Vec<&'static Workload> {
    let candidates = added::default().map_or(WORKLOADS, std::slice::from_ref);
    let of = |interface| {
        let serves = move |workload: &&Workload| workload.interface == interface;
        candidates.iter().filter(serves).filter(|workload| lacks(target, workload).is_none())
    };
    target.claims.iter().flat_map(|(interface, _)| of(*interface)).collect()
}

/// Whether the run with this history had anything to do after its faults. A template of test
/// commands need not have.
pub fn has_final_reads(workload: &Workload, settings: &Settings, history: &History) -> bool {
    if workload.has_user_operations {
        return UserOperations::of(settings).is_ok_and(|operations| operations.has_final());
    }
    workload.interface != Interface::Commands
        || !workload.looks.is_empty() && templates::has_last_command(settings, history)
}

/// The function that a workload cannot do without and the target does not serve, if there is one.
pub fn lacks(target: &Target, workload: &Workload) -> Option<&'static str> {
    let has_ranges =
        || target.system.is_a_program() && ranges::FUNCTIONS.iter().any(|f| target.system.has(f));
    if workload.has_scans && !has_ranges() {
        return Some("delete, scan or batch");
    }
    let mut functions = workload.functions.iter().copied();
    // A bundled system claims every function of an interface, but has no revisions.
    let has =
        |f| target.system.has(f) && (target.system.is_a_program() || !workload.has_subscriptions);
    functions.find(|f| !has(*f) && !workload.does_without(f))
}
