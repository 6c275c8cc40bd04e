//! Nodes on hosts of somebody's own: ordinary processes behind the hosts' real networks.
//!
//! ```text
//!   controller                                    host
//!     remote   a place, as others are              agent     starts and ends the node, with the
//!     network  all links: set, probed, counted               same code as a node of this machine
//!     line     --- orders, answers, news --->      links     a process with the rights for it:
//!                  words, a line of JSON each                table of ours, and a packet queue
//!                                                  running   the same for a service that is there
//!                                                  keeper    undoes its faults if the agent ends
//!              <== probes ==>                      probes    the same at both ends
//! ```
//!
//! A host undoes everything when its controller is silent for longer than [`LEASE`]: the agent ends
//! itself, and the node ends with the agent. Table and queue go with the process that made them,
//! and packets pass as before. All of that is the kernel's doing, so it also happens when the agent
//! is killed.
//!
//! [`LEASE`]: crate::LEASE

pub(crate) mod agent;
pub(super) mod command;
mod container;
mod crossings;
mod discovery;
pub(crate) mod keeper;
mod line;
mod link_table;
pub(crate) mod links;
mod listener;
mod log_file;
mod logs;
pub(crate) mod network;
pub(crate) mod pod;
pub(crate) mod policy;
pub(crate) mod port_owner;
pub(crate) mod power;
mod probes;
pub(crate) mod reboot;
mod records;
pub(crate) mod remote;
mod running;
pub(crate) mod selector;
pub(crate) mod shared_directory;
mod survey;
mod units;
mod unsynced_marker;
pub(super) mod words;

pub(crate) use line::Line;
pub use network::Network;
pub(crate) use remote::Remote;
