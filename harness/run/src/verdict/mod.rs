//! From a recorded history to a verdict and its report.

pub(crate) mod checks;
mod claims;
pub mod crash_reports;
pub mod describe;
pub mod fault_coverage;
pub mod injected;
pub mod judge;
pub(crate) mod log_search;
pub mod node_logs;
pub(crate) mod quotations;
pub mod records;
pub mod recovery;
pub mod report_page;
pub mod run_checks;
pub mod user_model;
pub mod watch;
