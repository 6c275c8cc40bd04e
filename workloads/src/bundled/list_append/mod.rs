//! The `list-append` workload: transactions that append to lists and read them whole. A list shows
//! in which order its appends took effect, so it shows most of all transactions.

use crate::question::Question;
use crate::txns;
use crate::workload::{Workload, WorkloadOption};
use checkers_transactions::Kind;
use targets_bundled::catalogue::Interface;
use targets_core::interfaces::txn::Micro;

/// What people are told of it, and who judges it.
pub const WORKLOAD: Workload = Workload {
    about: "transactions that append to and read lists; then a final read of every list",
    functions: &["txn"],
    looks: &["txn"],
    checkers: &["transactions"],
    options: &[WorkloadOption::KEYS, WorkloadOption::OPS_PER_KEY, WorkloadOption::DISTRIBUTION],
    questions: |_| vec![Question::Transactions(Kind::ListAppend)],
    ..Workload::new("list-append", Interface::Txn, |settings, seed| {
        txns::phases(settings, seed, Micro::Append)
    })
};
