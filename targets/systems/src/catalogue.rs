//! Which targets there are.

pub use targets_core::interfaces::Interface;
pub use targets_core::system::{Breaks, PlantedBug, Target, TargetOption};

use targets_core::growing_list::GrowingList;

/// The bundled targets, by name.
pub const TARGETS: &[Target] = crate::bundled::ALL;

/// Systems of somebody's own.
static OWN: GrowingList<&Target> = GrowingList::new(&[]);

/// Puts systems of your own beside the bundled ones, before anything asks for them.
///
/// # Panics
/// When a name is taken.
pub fn add(own: &'static [Target]) {
    let is_taken = |one: &Target| TARGETS.iter().any(|known| known.name == one.name);
    if let Some(taken) = own.iter().find(|one| is_taken(one)) {
        panic!("a bundled system is already named {}; choose another name", taken.name);
    }
    for one in own {
        assert!(target(one.name).is_none(), "the system {} was added twice", one.name);
        OWN.push(one);
    }
}

/// Every target: the bundled ones, then those that were added.
pub fn all() -> impl Iterator<Item = &'static Target> + Clone {
    TARGETS.iter().chain(OWN.items().iter().copied())
}

/// The target of this name.
pub fn target(name: &str) -> Option<&'static Target> {
    all().find(|target| target.name == name)
}

/// The target that messages take for an example: the one in which most can be planted.
pub fn example() -> &'static Target {
    TARGETS.iter().max_by_key(|target| target.bugs.len()).expect("there are targets")
}
