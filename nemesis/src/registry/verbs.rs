//! The words of steps that stand for different faults, depending on their target.

/// A word such as `kill` in `kill the leader`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Verb {
    /// As a step has it.
    pub word: &'static str,
    /// As the history has it.
    pub name: &'static str,
    /// The fault that it is on one node.
    pub on_one: &'static str,
    /// The fault that it is on the leader.
    pub on_leader: &'static str,
    /// The fault that it is on every node, if there is one.
    pub on_all: Option<&'static str>,
    /// Whether the process ends.
    pub crashes: bool,
    /// Whether it acts on a file operation, and so only at an event.
    pub needs_file_event: bool,
}

impl Verb {
    const fn new([word, name, on_one, on_leader]: [&'static str; 4]) -> Self {
        Self {
            word,
            name,
            on_one,
            on_leader,
            on_all: None,
            crashes: false,
            needs_file_event: false,
        }
    }

    /// Kills nodes.
    pub const KILL: Self = Self {
        on_all: Some("kill-all"),
        crashes: true,
        ..Self::new(["kill", "kill", "kill-one", "kill-leader"])
    };
    /// Partitions nodes from the others.
    pub const ISOLATE: Self =
        Self::new(["isolate", "partition", "partition-node", "partition-leader"]);
    /// Pauses nodes.
    pub const PAUSE: Self = Self::new(["pause", "pause", "pause-one", "pause-leader"]);
    /// Kills nodes, and discards what they have not synced.
    pub const POWER_OFF: Self = Self {
        on_all: Some("power-all"),
        crashes: true,
        ..Self::new(["power-off", "power", "power-one", "power-leader"])
    };
    /// Pauses only the thread that performs a file operation.
    pub const HOLD: Self =
        Self { word: "hold", name: "hold", needs_file_event: true, ..Self::PAUSE };
    /// Fails a file operation.
    pub const FAIL: Self = Self {
        crashes: true,
        needs_file_event: true,
        ..Self::new(["fail", "fail", "disk-errors", "disk-errors"])
    };
}

/// Every verb. Seeded hunts depend on the order.
pub const VERBS: &[Verb] =
    &[Verb::KILL, Verb::ISOLATE, Verb::PAUSE, Verb::POWER_OFF, Verb::HOLD, Verb::FAIL];

/// The verb with which a step begins, or that has this name in the history.
pub fn verb(step: &str) -> Option<&'static Verb> {
    let word = step.split(' ').next()?;
    VERBS.iter().find(|verb| verb.word == word || verb.name == word)
}
