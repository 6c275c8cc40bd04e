//! The `rw-register` workload: transactions that write registers and read them.

use crate::question::Question;
use crate::txns;
use crate::workload::{Workload, WorkloadOption};
use checkers_transactions::Kind;
use targets_bundled::catalogue::Interface;
use targets_core::interfaces::txn::Micro;

/// What people are told of it, and who judges it.
pub const WORKLOAD: Workload = Workload {
    about: "transactions that write and read registers; then a final read of every register",
    functions: &["txn"],
    looks: &["txn"],
    checkers: &["transactions"],
    options: &[WorkloadOption::KEYS, WorkloadOption::OPS_PER_KEY, WorkloadOption::DISTRIBUTION],
    questions: |_| vec![Question::Transactions(Kind::RwRegister)],
    ..Workload::new("rw-register", Interface::Txn, |settings, seed| {
        txns::phases(settings, seed, Micro::Write)
    })
};
