//! Maelstrom's workloads, by which nodes that speak its protocol say what they serve.
//!
//! Source: <https://github.com/jepsen-io/maelstrom/blob/main/doc/workloads.md>

use targets_core::interfaces::Interface;

/// A workload of Maelstrom's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Workload {
    /// `lin-kv`.
    Kv,
    /// `txn-list-append` and `txn-rw-register`.
    Txn,
    /// `unique-ids`.
    Ids,
    /// `echo`: whoever is asked for an id gives one back.
    Echo,
    /// `broadcast`.
    Broadcast,
    /// `g-set`.
    Set,
    /// `g-counter`, which nothing is taken from.
    GrowingCounter,
    /// `pn-counter`.
    Counter,
    /// `kafka`.
    Kafka,
}

impl Workload {
    /// Maelstrom's names, and the interface that each is here. The first of an interface is meant
    /// where only that is said.
    pub const ALL: [(&str, Self, Interface); 10] = [
        ("lin-kv", Self::Kv, Interface::Kv),
        ("txn-list-append", Self::Txn, Interface::Txn),
        ("txn-rw-register", Self::Txn, Interface::Txn),
        ("unique-ids", Self::Ids, Interface::Ids),
        ("echo", Self::Echo, Interface::Ids),
        ("g-set", Self::Set, Interface::Set),
        ("broadcast", Self::Broadcast, Interface::Set),
        ("pn-counter", Self::Counter, Interface::Counter),
        ("g-counter", Self::GrowingCounter, Interface::Counter),
        ("kafka", Self::Kafka, Interface::Log),
    ];

    /// The workload that `serves` names, by Maelstrom's name or by that of an interface.
    pub fn named(serves: Option<&str>) -> Option<(Self, Interface)> {
        let Some(name) = serves else { return Some((Self::Kv, Interface::Kv)) };
        let found = Self::ALL
            .iter()
            .find(|(own, _, _)| *own == name)
            .or_else(|| Self::ALL.iter().find(|(_, _, interface)| interface.name() == name));
        found.map(|(_, workload, interface)| (*workload, *interface))
    }

    /// Whether its nodes only promise to agree in the end.
    pub fn is_eventual(self) -> bool {
        matches!(
            self,
            Self::Broadcast | Self::Set | Self::GrowingCounter | Self::Counter | Self::Kafka
        )
    }
}
