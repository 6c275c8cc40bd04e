//! What one run shows: its symptoms, and the steps that led to them.

pub(crate) mod call_list;
pub(crate) mod causes;
pub(crate) mod crash_site;
pub(crate) mod crash_violations;
pub mod observation;
pub(crate) mod ordinary_lines;
pub(crate) mod recipe;
mod recorded_calls;
pub(crate) mod relative_targets;
pub(crate) mod suspicious;
pub(crate) mod symptom;
pub(crate) mod violations;
