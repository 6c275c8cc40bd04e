//! A system of your own as a pure state machine.
//!
//! Implement [`Protocol`], and either [`Serves`] for the requests of an interface or [`Service`]
//! for your own. [`Bundled`] then makes it a [`Target`](crate::Target) for
//! [`Test::system`](crate::Test::system). `harness/examples/own_system/` has such a system.

/// Messages, records and settings are serialized. To derive that without a dependency of your own,
/// add `#[serde(crate = "tribunal::protocol::serde")]`.
pub use serde;
pub use targets_bundled::Of;
pub use targets_core::interfaces::{Interface, Reply, Request, Value};
pub use targets_core::protocol::{Context, Effect, Input, Note, Protocol, RequestId};
pub use targets_core::service::{Answer, Serves, Service};
pub use targets_core::system::{
    Breaks, Bundled, Draw, PlantedBug, Setup, SetupError, TargetOption,
};

/// The `bank` interface: accounts that money is moved between.
pub mod bank {
    pub use targets_core::interfaces::bank::{BankRequest, request};
}

/// The `broadcast` interface: a message that one node is given reaches all nodes.
pub mod broadcast {
    pub use targets_core::interfaces::broadcast::request;
}

/// The `commit` interface: transactions that every node takes part in.
pub mod commit {
    pub use targets_core::interfaces::commit::{CommitRequest, decided, request};
}

/// The `consensus` interface: one value is decided for each key, once and for all.
pub mod consensus {
    pub use targets_core::interfaces::consensus::{ConsensusRequest, request};
}

/// The `counter` interface: numbers that are added to, one for each key.
pub mod counter {
    pub use targets_core::interfaces::counter::{CounterRequest, request};
}

/// The `ids` interface: numbers that nobody else is given.
pub mod ids {
    pub use targets_core::interfaces::ids::{IdsRequest, request};
}

/// The `kv` interface: a register per key, with read, write and compare-and-set.
pub mod kv {
    pub use targets_core::interfaces::kv::{KvRequest, KvResponse, answer, open, outcome, request};
}

/// The `lock` interface.
pub mod lock {
    pub use targets_core::interfaces::lock::{LockRequest, request};
}

/// The `log` interface: append-only logs, one for each key.
pub mod log {
    pub use targets_core::interfaces::log::{LogRequest, POLL_MAX, request};
}

/// The `queue` interface: queues, one for each key.
pub mod queue {
    pub use targets_core::interfaces::queue::{QueueRequest, request};
}

/// The `set` interface: sets that elements are added to, one for each key.
pub mod set {
    pub use targets_core::interfaces::set::{SetRequest, request};
}

/// The `topic` interface.
pub mod topic {
    pub use targets_core::interfaces::topic::{
        TopicRecord, TopicRequest, committed, read, request,
    };
}

/// The `txn` interface.
pub mod txn {
    pub use targets_core::interfaces::txn::{Micro, TxnRequest, op, request};
}
