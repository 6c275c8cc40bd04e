//! What a hunt may try, and what it has tried.

pub(crate) mod admission;
#[cfg(test)]
mod admission_tests;
pub(crate) mod baseline;
pub(crate) mod calls;
pub(crate) mod coverage;
pub(crate) mod event_relations;
pub(crate) mod fault_admission;
pub mod profile;
