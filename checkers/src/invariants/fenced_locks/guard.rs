//! What a lock guards: a value that whoever holds it reads and writes.
//!
//! ```text
//!   holder 8    read -> 5 |--|                 |--| write [8 7]      6 is lost: nobody saw it
//!   holder 7                    |--| write [7 6]
//! ```
//!
//! A holder builds on what it saw last: its latest read, or its own latest write. Whatever was
//! written by others between that and its next write is lost. It is said only where the other write
//! lies wholly between the two, so that no order of the operations explains it otherwise.
//!
//! A version, which is a token that is good for no time at all, is good for one write: of two that
//! name the same one, the second wrote over what the first had changed.

use super::{Found, Greatest, Lock, Use};
use checkers_core::history::Process;
use checkers_core::history::pairing::Operation;
use rustc_hash::{FxHashMap, FxHashSet};

impl Lock {
    pub(super) fn stale_writes(&self, found: &mut Found<'_, '_>) {
        let writes: Vec<&Use> = self.writes().collect();
        let mut completed = self.completed_writes();
        let mut newest: Option<&Use> = None;
        for write in writes {
            let invoked = write.op.invoke_index();
            while let Some(earlier) =
                completed.next_if(|earlier| earlier.op.complete_index() < Some(invoked))
            {
                if newest.is_none_or(|known| known.token < earlier.token) {
                    newest = Some(earlier);
                }
            }
            if let Some(newer) = newest.filter(|newer| write.token < newer.token) {
                found.add("stale-write", vec![newer.op, write.op], || {
                    let [old, new] = [write.token, newer.token];
                    format!("a write with token {old} was accepted after one with token {new}")
                });
            }
        }
    }

    /// Only for locks whose holds have lengths: of others it was never asked.
    pub(super) fn lost_updates(&self, found: &mut Found<'_, '_>) {
        if self.grants.iter().all(|grant| grant.length_ns.is_none()) {
            return;
        }
        // When each process was first given each of its tokens: what it saw before does not count.
        let mut since: FxHashMap<(Process, i64), usize> = FxHashMap::default();
        for grant in &self.grants {
            if let (Some(token), Some(given)) = (grant.token, grant.op.complete_index()) {
                since.entry((grant.process, token)).or_insert(given);
            }
        }
        // By process, in the order of its operations: what it looked at, and what it wrote.
        let reads = self.reads.iter().map(|(op, process)| (*op, *process, None));
        let writes = self.writes().map(|write| (write.op, write.process, Some(write)));
        let mut steps: Vec<(Operation, Process, Option<&Use>)> = reads.chain(writes).collect();
        steps.sort_by_key(|(op, ..)| op.invoke_index());
        let mut completed = self.completed_writes();
        // The write of each process that began last, of those that are complete.
        let mut latest: Greatest<Process, &Use> = Greatest::NONE;
        let mut known: FxHashMap<Process, Operation> = FxHashMap::default();
        for (op, process, write) in steps {
            while let Some(earlier) =
                completed.next_if(|earlier| earlier.op.complete_index() < Some(op.invoke_index()))
            {
                latest.meet(earlier.process, earlier.op.invoke_index(), earlier);
            }
            let before = known.insert(process, op);
            let (Some(write), Some(before)) = (write, before) else { continue };
            let granted = since.get(&(process, write.token));
            if granted.is_none_or(|granted| before.invoke_index() < *granted) {
                continue;
            }
            let unseen = latest.of_others(process);
            let unseen = unseen.filter(|(_, began, _)| before.complete_index() < Some(*began));
            if let Some((other, _, lost)) = unseen {
                let [own, others] = [write.token, lost.token];
                found.add("lost-update", vec![before, lost.op, op], || {
                    format!(
                        "process {process} (token {own}) overwrote an update that process {other} \
                         (token {others}) made after its last read"
                    )
                });
            }
        }
    }

    /// Versions that two writes were accepted with.
    pub(super) fn version_conflicts(&self, found: &mut Found<'_, '_>) {
        let versions: FxHashSet<i64> = self
            .grants
            .iter()
            .filter(|grant| grant.length_ns == Some(0))
            .filter_map(|grant| grant.token)
            .collect();
        let mut written: FxHashMap<i64, &Use> = FxHashMap::default();
        for write in self.writes().filter(|write| versions.contains(&write.token)) {
            if let Some(other) = written.insert(write.token, write) {
                found.add("lost-update", vec![other.op, write.op], || {
                    let [one, two] = [other.process, write.process];
                    format!("processes {one} and {two} both changed version {}", write.token)
                });
            }
        }
    }

    fn writes(&self) -> impl Iterator<Item = &Use> {
        self.uses.iter().filter(|used| used.is_write)
    }

    fn completed_writes(&self) -> std::iter::Peekable<std::vec::IntoIter<&Use>> {
        let mut completed: Vec<&Use> = self.writes().collect();
        completed.sort_by_key(|write| write.op.complete_index());
        completed.into_iter().peekable()
    }
}
