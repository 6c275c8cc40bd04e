//! Configuration as data: the settings of a case, partial settings, and system files.

pub(crate) mod branch;
pub(crate) mod checks;
pub(crate) mod claim;
mod flags;
pub(crate) mod jepsen_values;
mod spec;
pub(crate) mod system_file;
pub(crate) mod toml_error;
pub(crate) mod values;

pub(crate) use flags::NEWER_FLAGS;
pub(crate) use spec::{CaseSpec, PartialSpec};
