//! Puts the parts of a test into the registries, where runs find them by name.

use super::{Test, check};
use harness_config::exit::Failure;
use harness_run::verdict::judge::CHECKERS;
use nemesis::registry;
use parking_lot::Mutex;
use std::any::TypeId;
use std::collections::BTreeMap;
use std::sync::Arc;
use targets_bundled::catalogue as systems;
use workloads::added;
use workloads::catalogue::Workload;

/// The type of each added fault. The lock also makes parallel tests register in turn.
static FAULT_TYPES: Mutex<BTreeMap<&str, TypeId>> = Mutex::new(BTreeMap::new());

/// The values of `--workload` and `--faults` that are no names.
const KEYWORDS: [&str; 4] = ["all", "auto", "default", "none"];

/// Does nothing for what is registered already. A name never gets a second meaning.
pub(super) fn register(test: &Test, is_default: bool) -> Result<(), Failure> {
    let mut fault_types = FAULT_TYPES.lock();
    for &system in &test.systems {
        let known = systems::target(system.name);
        if !known.is_some_and(|known| std::ptr::eq(known, system)) {
            check_name("system", system.name, known.is_some())?;
            systems::add(std::slice::from_ref(system));
        }
    }
    for (type_id, fault) in &test.faults {
        if fault_types.get(fault.name) != Some(type_id) {
            check_name("fault", fault.name, registry::names().any(|it| it == fault.name))?;
            registry::add(&[*fault]);
            fault_types.insert(fault.name, *type_id);
        }
    }
    let new = describe_workload(test, is_default)?;
    if !added::find(test.name).is_some_and(|known| is_same(known, &new)) {
        check_name("test", test.name, workloads::catalogue::workload(test.name).is_some())?;
        added::add(new);
    }
    Ok(())
}

fn describe_workload(test: &Test, is_default: bool) -> Result<Workload, Failure> {
    if added::find(test.workload).is_some() {
        return Err(Failure::Usage(format!("{} is a test, not a bundled workload", test.workload)));
    }
    let mut workload = Workload { name: test.name, ..*harness_case::workload(test.workload)? };
    if let Some((functions, create)) = &test.generator {
        workload.functions = functions;
        workload.own_generator = Some(Box::leak(Box::new(Arc::clone(create))));
    }
    if test.model.is_some() {
        workload.checkers = &[check::MODEL];
        workload.questions = |_| Vec::new();
        workload.has_scans = false;
    }
    let mut names = workload.checkers.to_vec();
    for (name, _) in &test.checks {
        check_name(
            "check",
            name,
            names.contains(name) || CHECKERS.iter().any(|it| it.name == *name),
        )?;
        names.push(name);
    }
    let checks = test.model.iter().chain(test.checks.iter().map(|it| &it.1));
    Ok(Workload {
        checkers: names.leak(),
        own_checks: Vec::from_iter(checks.cloned()).leak(),
        default_faults: Vec::from_iter(test.faults.iter().map(|(_, fault)| fault.name)).leak(),
        is_default,
        ..workload
    })
}

/// Closures can be compared only by their identity.
fn is_same(one: &Workload, other: &Workload) -> bool {
    let parts = |it: &Workload| {
        let generator = it.own_generator.map(|it| Arc::as_ptr(it).addr());
        let checkers = Vec::from_iter(it.own_checks.iter().map(|it| Arc::as_ptr(it).addr()));
        (it.about, generator, checkers, it.default_faults, it.is_default)
    };
    parts(one) == parts(other)
}

/// Names appear in directories, lists of flags and scenarios.
fn check_name(kind: &str, name: &str, is_taken: bool) -> Result<(), Failure> {
    let is_plain = name.starts_with(|c: char| c.is_ascii_lowercase())
        && name.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || "-_".contains(c));
    let problem = if !is_plain {
        "must begin with a lowercase letter, and have only those, digits, '-' and '_'"
    } else if is_taken || KEYWORDS.contains(&name) {
        "is taken; choose another one, or share the value that has it"
    } else {
        return Ok(());
    };
    Err(Failure::Usage(format!("the name {name:?} of a {kind} {problem}")))
}
