//! A state machine together with its place in the log: it is driven by committed entries alone.

use super::message::{Index, LogCommand, LogEntry};
use super::replicated::{Logged, Replicated};
use targets_core::interfaces::kv::KvResponse;

/// A state machine after some entry of the log.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Applied<M: Replicated> {
    applied: Index,
    /// The latest time that an applied entry names.
    time_ns: u64,
    state: M,
    /// Only the planted bug [`super::Bug::SnapshotForgetsLast`] asks for it.
    behind: Option<Behind<M>>,
}

/// The state before the last entry, and the command that is missing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Behind<M: Replicated> {
    state: M,
    missing: Option<M::Command>,
}

impl<M: Replicated> Applied<M> {
    /// The state before the first entry.
    pub(super) fn new(config: &M::Config) -> Self {
        Self { applied: 0, time_ns: 0, state: M::new(config), behind: None }
    }

    /// The last entry whose effect the state holds.
    pub fn applied(&self) -> Index {
        self.applied
    }

    /// The latest time of the log that an entry so far was proposed at, in nanoseconds.
    pub fn time_ns(&self) -> u64 {
        self.time_ns
    }

    /// The data.
    pub fn state(&self) -> &M {
        &self.state
    }

    /// Replaces the data by that after `applied` entries.
    pub(super) fn restore(&mut self, applied: Index, state: M::State) {
        self.applied = applied;
        self.overwrite(state);
    }

    /// Takes over other data as if they held everything applied so far. Alone, it is the planted
    /// bug [`super::Bug::SnapshotOverwritesNewer`].
    pub(super) fn overwrite(&mut self, state: M::State) {
        self.time_ns = self.time_ns.max(self.state.restore(state));
        if self.behind.is_some() {
            self.remember_last();
        }
    }

    /// From here on the state before the last entry is kept, too.
    pub(super) fn remember_last(&mut self) {
        self.behind = Some(Behind { state: self.state.clone(), missing: None });
    }

    /// Applies the next entry and says what its client is answered.
    pub(super) fn apply(&mut self, entry: &LogEntry<M::Command>) -> M::Response {
        assert_eq!(entry.index, self.applied + 1, "entries are applied once, in order");
        self.applied = entry.index;
        let command = match &entry.command {
            LogCommand::Kv(command) => Some(command),
            LogCommand::Noop | LogCommand::Config(_) => None,
        };
        if let Some(Behind { state, missing }) = &mut self.behind
            && let Some(last) = std::mem::replace(missing, command.cloned())
        {
            state.apply(self.time_ns, &last);
        }
        let Some(command) = command else { return KvResponse::Done.into() };
        self.time_ns = self.time_ns.max(command.time_ns());
        self.state.apply(self.time_ns, command)
    }

    /// The data as a snapshot holds them.
    pub(super) fn dump(&self) -> M::State {
        let state = self.behind.as_ref().map_or(&self.state, |behind| &behind.state);
        state.dump(self.time_ns)
    }
}
