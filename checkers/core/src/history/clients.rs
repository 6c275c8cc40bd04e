//! The clients of operations with a start and an end. A process ends with its indeterminate
//! operation, but its client goes on, and stays the identity for owners and sessions.

use super::{EventType, History, Process};
use rustc_hash::FxHashMap;

#[doc(hidden)]
impl History {
    /// The client that the file names for the operations of this process.
    #[inline]
    pub fn client_of(&self, process: Process) -> Process {
        if self.clients.is_empty() {
            return process;
        }
        self.clients.get(&process).copied().unwrap_or(process)
    }

    /// Whether some client has several processes.
    pub fn has_split_clients(&self) -> bool {
        !self.clients.is_empty()
    }

    /// Gives each client one process for all operations that it has completed one after the other.
    /// The others get a process each, since an indeterminate one may take effect at any later time.
    pub fn join_sessions_of_clients(&mut self) {
        let highest = self.events.iter().filter_map(|event| event.process.number()).max();
        let mut unused = (highest.unwrap_or(0) + 1..=i32::MAX.unsigned_abs()).map(Process::client);
        let (mut busy_until, mut clients) = (FxHashMap::default(), FxHashMap::default());
        let mut renumbered = Vec::new();
        for &op in self.operations() {
            let client = self.client_of(self.events[op.invoke_index()].process);
            let is_free = busy_until.get(&client).is_none_or(|end| *end < op.invoke_index());
            match op.complete_index().filter(|_| is_free && op.outcome != EventType::Info) {
                Some(end) => {
                    busy_until.insert(client, end);
                    renumbered.push((op, client));
                }
                None => {
                    let Some(process) = unused.next() else { return };
                    clients.insert(process, client);
                    renumbered.push((op, process));
                }
            }
        }
        for (op, process) in renumbered {
            self.edit_operation(op, |event| event.process = process);
        }
        self.clients = clients;
    }
}
