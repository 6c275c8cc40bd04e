//! The records that transactions have sent to one partition, and which of them consumers may see.
//!
//! ```text
//!   offset   0          1        2          3      4
//!            committed  aborted  committed  open   committed
//!                                           ^ the last stable offset: consumers stop here
//! ```

use super::Bug;
use super::command::{Applied, TxnId};
use std::collections::BTreeMap;
use targets_core::interfaces::log::POLL_MAX;
use targets_core::interfaces::topic::TopicRecord;
use targets_core::vec_map::VecMap;

/// The transactional records of a partition. Every copy comes to the same.
#[derive(Clone, Debug, Default)]
pub(super) struct Records {
    /// By offset; nothing where the transaction was aborted.
    all: Vec<Option<TopicRecord>>,
    /// The offsets of each key.
    by_key: BTreeMap<i64, Vec<i64>>,
    /// The offsets that wait for a marker, in ascending order.
    open: Vec<(TxnId, u64)>,
    /// The latest epoch of each producer that has a marker.
    ended: VecMap<u64, u64>,
}

impl Records {
    pub(super) fn send(&mut self, txn: TxnId, key: i64, value: i64, bug: Option<Bug>) -> Applied {
        // No second marker would come for a record behind the first one.
        let is_late = self.ended.get(&txn.producer).is_some_and(|ended| txn.epoch <= *ended);
        if is_late && bug != Some(Bug::HangingTransaction) {
            return Applied::TimedOut;
        }
        let offset = self.end();
        self.all.push(Some(TopicRecord { key, offset, value }));
        self.by_key.entry(key).or_default().push(offset as i64);
        self.open.push((txn, offset));
        Applied::Sent(offset)
    }

    /// Ends a transaction. Its marker may come late, and more than once.
    pub(super) fn mark(&mut self, txn: TxnId, commits: bool, bug: Option<Bug>) {
        let ended = self.ended.entry(txn.producer).or_default();
        *ended = txn.epoch.max(*ended);
        self.open.retain(|(open, offset)| {
            let is_late_commit = bug == Some(Bug::LateCommit) && open.producer == txn.producer;
            let ends = *open == txn || is_late_commit;
            if ends && !commits {
                self.all[*offset as usize] = None;
            }
            !ends
        });
    }

    pub(super) fn consume(&self, from: u64, bug: Option<Bug>) -> Applied {
        let next = self.stable(bug).clamp(from, from + POLL_MAX as u64);
        let records = self.all.get(from as usize..next as usize).unwrap_or_default();
        Applied::Records(records.iter().flatten().copied().collect(), next)
    }

    pub(super) fn read(&self, key: i64, until: Option<u64>, bug: Option<Bug>) -> Applied {
        let (until, stable) = (until.unwrap_or(self.end()), self.stable(bug));
        if stable < until {
            return Applied::Unstable(until);
        }
        let offsets = self.by_key.get(&key).map_or(&[][..], Vec::as_slice);
        let records = offsets.iter().filter_map(|offset| self.all[*offset as usize]);
        Applied::Records(records.filter(|record| record.offset < stable).collect(), stable)
    }

    fn end(&self) -> u64 {
        self.all.len() as u64
    }

    /// The last stable offset: every transaction before it is over.
    fn stable(&self, bug: Option<Bug>) -> u64 {
        let first_open = self.open.first().filter(|_| bug != Some(Bug::ReadsPastStable));
        first_open.map_or(self.end(), |(_, offset)| *offset)
    }
}
