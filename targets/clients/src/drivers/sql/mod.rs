//! Transactions as SQL, for the PostgreSQL and MySQL clients. Every form of a step means the same,
//! so the history and its checkers do not depend on the forms.

pub(super) mod forms;
pub(super) mod replacements;
#[cfg(any(feature = "mysql", feature = "postgres"))]
pub(super) mod statements;
#[cfg(any(feature = "mysql", feature = "postgres"))]
pub(super) mod transaction;
