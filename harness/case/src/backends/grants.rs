//! What the owner of an environment lets a run do to it.

use nemesis::catalogue::Entry;
use targets_core::environment::Capabilities;

/// Says why a fault cannot be had.
type WhyNot = dyn Fn(&Entry) -> Option<String>;

/// What an inventory or a cluster file allows. It is known without a connection.
pub struct Grants {
    pub capabilities: Capabilities,
    /// Why a fault is not allowed although its primitives are.
    pub refusal: Box<WhyNot>,
    /// For each node, why no command may run on it; empty if all may.
    pub without_commands: Vec<Option<String>>,
}

impl Default for Grants {
    fn default() -> Self {
        Self {
            capabilities: Capabilities::ALL,
            refusal: Box::new(|_| None),
            without_commands: Vec::new(),
        }
    }
}
