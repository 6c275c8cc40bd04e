//! The workloads that a program adds. The released [`Workload`] cannot hold their closures.

use crate::bundled;
use crate::generator::BoxGenerator;
use crate::workload::{Phases, Settings, SettingsError, Workload};
use checkers_core::budget::Budget;
use checkers_core::history::History;
use checkers_core::verdict::Judgement;
use std::sync::Arc;
use targets_core::growing_list::GrowingList;
use targets_core::seed::{Seed, Stream};

static ADDED: GrowingList<&AddedWorkload> = GrowingList::new(&[]);

pub type CreateGenerator = Arc<dyn Fn(Stream) -> BoxGenerator + Send + Sync>;

pub type Checker = Arc<dyn Fn(&History, &Budget<'_>) -> Judgement + Send + Sync>;

/// A bundled workload with another name, and with some parts replaced.
#[doc(hidden)]
#[expect(missing_debug_implementations, reason = "it consists of closures")]
pub struct AddedWorkload {
    pub workload: Workload,
    pub generator: Option<CreateGenerator>,
    /// They precede the questions of `workload`.
    pub checkers: Vec<Checker>,
    /// What a run injects if it names no faults.
    pub faults: Vec<String>,
    /// Whether every run of this program uses it, unless it names another workload.
    pub is_default: bool,
}

/// The caller makes sure that its name is free.
pub fn add(added: AddedWorkload) {
    ADDED.push(Box::leak(Box::new(added)));
}

pub fn all() -> impl Iterator<Item = &'static AddedWorkload> + Clone {
    ADDED.items().iter().copied()
}

pub fn find(name: &str) -> Option<&'static AddedWorkload> {
    all().find(|it| it.workload.name == name)
}

pub fn default() -> Option<&'static Workload> {
    all().find(|it| it.is_default).map(|it| &it.workload)
}

/// Whether every build checks a workload of this name in this way. A program may also have replaced
/// the field of a bundled workload. The table is a `static`, so copies keep its addresses.
pub fn has_bundled_checkers(workload: &Workload) -> bool {
    let bundled = bundled::ALL.iter().find(|it| it.name == workload.name);
    bundled.is_some_and(|it| std::ptr::fn_addr_eq(it.questions, workload.questions))
}

/// The generators of any workload.
pub fn build(
    workload: &Workload,
    settings: &Settings,
    seed: Seed,
) -> Result<Phases, SettingsError> {
    let phases = (workload.build)(settings, seed)?;
    Ok(match find(workload.name).and_then(|it| it.generator.as_ref()) {
        Some(create) => phases.with_main(create(seed.stream("own generator")), settings, seed),
        None => phases,
    })
}
