//! Executes and repeats runs, as many at once as the machine allows.

pub(crate) mod capacity;
pub(crate) mod confirm;
pub(crate) mod disambiguate;
pub mod pool;
pub mod runner;
pub(crate) mod scheduler;
pub(crate) mod triage;
pub(crate) mod workers;
