//! The interface that a system serves: the one that `serves` names, or one that its operations fit.

use super::error::ConfigError;
use crate::description::Start;
use targets_core::interfaces::Interface;

/// What the functions say of the interface; the first that fits.
const SERVED: &[(&[&str], Interface)] = &[
    (&["read", "write"], Interface::Kv),
    (&["txn", "poll"], Interface::Topic),
    (&["txn"], Interface::Txn),
    (&["acquire", "release"], Interface::Lock),
    (&["enqueue", "dequeue"], Interface::Queue),
    (&["append", "poll"], Interface::Log),
    (&["add", "read"], Interface::Set),
    (&["generate"], Interface::Ids),
    (&["propose", "learn"], Interface::Consensus),
    (&["transfer", "read"], Interface::Bank),
    (&["broadcast", "read"], Interface::Broadcast),
];

/// The interface that `serves` selects among those that a driver offers; the first by default.
///
/// # Errors
/// It names another one.
pub fn database_interface(system: &Start, offered: &[Interface]) -> Result<Interface, ConfigError> {
    let serves = system.serves.as_deref();
    let found = offered.iter().find(|one| serves.is_none_or(|name| one.name() == name));
    found.copied().ok_or_else(|| ConfigError::UnknownInterface {
        name: serves.unwrap_or_default().to_owned(),
        known: offered.iter().map(|one| one.name()).collect(),
    })
}

/// The interface of a client whose operations the user defines.
pub(super) fn by_operations(
    system: &Start,
    has: impl Fn(&str) -> bool,
) -> Result<Interface, ConfigError> {
    if system.serves.is_some() {
        return database_interface(system, &Interface::ALL);
    }
    let fits = |(functions, _): &&(&[&str], Interface)| functions.iter().all(|f| has(f));
    SERVED.iter().find(fits).map(|(_, interface)| *interface).ok_or_else(|| {
        "the operations match no workload: a register needs read and write, a set add and read, a \
         queue enqueue and dequeue, a log append and poll"
            .into()
    })
}
