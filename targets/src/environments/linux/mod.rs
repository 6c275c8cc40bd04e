//! The Linux mechanisms that the environments share.
//!
//! ```text
//!   enclosure   PID namespace: the controller is process 1, a guardian waits outside
//!   namespace   network namespaces, cables and addresses, over netlink
//!   switch      forwards packets between the cables and applies the link matrix
//!   filter      transactions with the kernel's packet filter
//!   probe       real packets over every link, to observe what it does
//!   clock       clock skew for a process
//!   disk        a file system that loses what was not synced
//!   nursery     the thread that forks nodes; relatives: the processes that they start
//!   refusal     why the machine refuses a mechanism, and how to allow it
//! ```

pub(crate) mod clock;
pub(crate) mod disk;
pub mod enclosure;
pub(crate) mod filter;
pub(crate) mod namespace;
pub(crate) mod netlink;
pub(crate) mod nursery;
pub(crate) mod probe;
pub mod refusal;
pub(crate) mod relatives;
pub(crate) mod switch;
pub(crate) mod sys;

pub use clock::{may_have_missed_syncs, report_syncs};
