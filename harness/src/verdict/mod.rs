//! From a recorded history to a verdict and its report.

pub(crate) mod describe;
pub(crate) mod fault_coverage;
pub(crate) mod injected;
pub(crate) mod judge;
pub(crate) mod node_logs;
pub(crate) mod recovery;
pub(crate) mod report_page;
pub(crate) mod run_checks;
pub mod watch;
