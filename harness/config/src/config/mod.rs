//! Configuration as data: the settings of a case, partial settings, and system files.

pub mod branch;
pub mod checks;
pub mod claim;
mod flags;
pub mod jepsen_values;
mod spec;
pub mod system_file;
pub mod toml_error;
pub mod values;

pub use flags::NEWER_FLAGS;
pub use spec::{CaseSpec, PartialSpec};
