//! Parts that several protocols are made of. They are pure, as the protocols are.
//!
//! ```text
//!   data       one copy of it: a history, and the state that it comes to
//!   history    the requests that were done, one after the other, and places in them
//!   lease      how much of a granted time may be relied on
//!   lives      how often nodes have begun again without their disks
//!   observed   how nodes talk to the observer
//!   observer   who belongs to the cluster and comes first, decided in one place
//!   quorum     majorities
//!   rejoining  a node that is to be a member again
//!   session    clients that remember what they have seen
//!   step       the effects of one step, in the order that makes them safe
//! ```

#[cfg(test)]
pub(crate) mod by_hand;
pub mod data;
pub mod lease;
pub mod lives;
pub mod observed;
pub mod observer;
pub mod quorum;
pub mod rejoining;
pub mod session;
pub mod step;

#[doc(inline)]
pub use targets_core::replica_history as history;
