//! The Linux mechanisms that the environments share.
//!
//! ```text
//!   cluster     real nodes, wherever they run; local: the environment of local processes
//!   enclosure   PID namespace: the controller is process 1, a guardian waits outside
//!   namespace   network namespaces, cables and addresses, over netlink
//!   switch      forwards packets between the cables and applies the link matrix
//!   filter      transactions with the kernel's packet filter
//!   ip_packet   the headers of a packet; interfaces: the addresses of a namespace
//!   probe       real packets over every link, to observe what it does
//!   relays      outsiders through which nodes get past a cut
//!   clock       clock skew for a process
//!   disk        a file system that loses what was not synced
//!   nursery     the thread that forks nodes; relatives: the processes that they start
//!   child_watch how those processes end
//!   unix_sockets   the Unix sockets of a process, and who uses their files
//!   refusal     why the machine refuses a mechanism, and how to allow it
//! ```

#![allow(missing_docs, missing_debug_implementations, reason = "for items that are not public API")]

pub mod child_watch;
pub mod clock;
pub mod cluster;
pub mod descriptor_limit;
pub mod disk;
pub mod enclosure;
pub mod filter;
pub mod interfaces;
pub mod ip_packet;
pub mod local;
pub mod namespace;
pub mod netlink;
pub mod nursery;
pub mod probe;
mod process_events;
mod process_sockets;
pub mod process_stat;
pub mod refusal;
pub(crate) mod relatives;
pub mod relays;
pub mod socket_tables;
pub mod switch;
pub mod sys;
mod tcp_sockets;
mod unix_sockets;

pub use clock::may_have_missed_syncs;
pub use process_events::receives_process_events;
pub use process_sockets::{connected_socket_files, socket_inodes};
pub use unix_sockets::remove_socket_watches;
