//! Which targets there are.

pub use targets_core::interfaces::Interface;
pub use targets_core::system::{Breaks, PlantedBug, Target, TargetOption};

use std::sync::OnceLock;

/// The bundled targets, by name.
pub const TARGETS: &[Target] = crate::bundled::ALL;

/// Systems of somebody's own.
static OWN: OnceLock<&'static [Target]> = OnceLock::new();

/// Puts systems of your own beside the bundled ones, once and before anything asks for them.
///
/// # Panics
/// When it is done twice, or a name is taken.
pub fn add(own: &'static [Target]) {
    let is_taken = |one: &Target| TARGETS.iter().any(|known| known.name == one.name);
    if let Some(taken) = own.iter().find(|one| is_taken(one)) {
        panic!("a bundled system is already named {}; choose another name", taken.name);
    }
    assert!(OWN.set(own).is_ok(), "systems of one's own are added once");
}

/// Every target: the bundled ones, then those that were added.
pub fn all() -> impl Iterator<Item = &'static Target> + Clone {
    TARGETS.iter().chain(OWN.get().copied().unwrap_or_default())
}

/// The target of this name.
pub fn target(name: &str) -> Option<&'static Target> {
    all().find(|target| target.name == name)
}

/// The target that messages take for an example: the one in which most can be planted.
pub fn example() -> &'static Target {
    TARGETS.iter().max_by_key(|target| target.bugs.len()).expect("there are targets")
}
