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
//!   child_watch how those processes end
//!   refusal     why the machine refuses a mechanism, and how to allow it
//! ```

#[doc(hidden)]
pub mod child_watch;
#[doc(hidden)]
pub mod clock;
#[doc(hidden)]
pub mod disk;
pub mod enclosure;
#[doc(hidden)]
pub mod filter;
#[doc(hidden)]
pub mod namespace;
#[doc(hidden)]
pub mod netlink;
#[doc(hidden)]
pub mod nursery;
#[doc(hidden)]
pub mod probe;
#[doc(hidden)]
pub mod process_stat;
pub mod refusal;
pub(crate) mod relatives;
#[doc(hidden)]
pub mod switch;
#[doc(hidden)]
pub mod sys;

pub use clock::{may_have_missed_syncs, report_syncs};
