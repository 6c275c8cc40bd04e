//! The `commands` interface: programs that exercise a system and say by themselves whether it keeps
//! its promises. Their names say when each may run, as in a test template of Antithesis.
//!
//! | operation | argument | answer | silence |
//! |---|---|---|---|
//! | `run` | `TEMPLATE/COMMAND` | `0`, or what was wrong | nobody knows how far it came |
//!
//! Source: <https://antithesis.com/docs/test_templates/test_composer_reference/>

/// The only function.
pub const RUN: &str = "run";

/// When a command may run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum When {
    /// Before everything else, alone; one of them.
    First,
    /// Again and again, beside others of its kind.
    Parallel,
    /// Again and again, and no driver beside it.
    Serial,
    /// Once, and no other driver in the whole run.
    Singleton,
    /// Beside any driver.
    Anytime,
    /// After the faults, alone; nothing comes after it.
    Eventually,
    /// The same, if every command has ended by itself.
    Finally,
}

impl When {
    const PREFIXES: [(&str, Self); 7] = [
        ("first_", Self::First),
        ("parallel_driver_", Self::Parallel),
        ("serial_driver_", Self::Serial),
        ("singleton_driver_", Self::Singleton),
        ("anytime_", Self::Anytime),
        ("eventually_", Self::Eventually),
        ("finally_", Self::Finally),
    ];

    /// What a command's name says of it; nothing if it is no name of a command.
    pub fn of(command: &str) -> Option<Self> {
        let file = command.rsplit('/').next()?;
        let known = Self::PREFIXES.iter().find(|(prefix, _)| file.starts_with(prefix));
        known.map(|(_, when)| *when)
    }

    /// Whether it uses the system while faults come and go.
    pub fn is_driver(self) -> bool {
        matches!(self, Self::Parallel | Self::Serial | Self::Singleton)
    }
}
