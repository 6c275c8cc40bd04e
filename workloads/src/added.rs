//! The workloads that a program adds: bundled ones with another name, and some parts replaced.

use crate::bundled;
use crate::workload::Workload;
use targets_core::growing_list::GrowingList;

static ADDED: GrowingList<&Workload> = GrowingList::new(&[]);

/// The caller makes sure that its name is free.
pub fn add(workload: Workload) {
    ADDED.push(Box::leak(Box::new(workload)));
}

/// In the order in which they were added.
pub fn all() -> impl Iterator<Item = &'static Workload> + Clone {
    ADDED.items().iter().copied()
}

/// The one of this name.
pub fn find(name: &str) -> Option<&'static Workload> {
    all().find(|it| it.name == name)
}

/// The one that runs use unless they name another.
pub fn default() -> Option<&'static Workload> {
    all().find(|it| it.is_default)
}

/// Whether every build checks a workload of this name in this way. A program may also have replaced
/// the field of a bundled workload. The table is a `static`, so copies keep its addresses.
pub fn has_bundled_checkers(workload: &Workload) -> bool {
    let bundled = bundled::ALL.iter().find(|it| it.name == workload.name);
    bundled.is_some_and(|it| std::ptr::fn_addr_eq(it.questions, workload.questions))
}
