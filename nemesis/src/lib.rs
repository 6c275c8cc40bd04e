//! What goes wrong: faults, their undo, their schedule, and the ledger that survives us.
//!
//! ```
//! use nemesis::fault::{Fault, Need, Victims};
//! use nemesis::registry::{self, FaultType};
//!
//! registry::add(&[FaultType::new("nap", "A node pauses.", &[Need::Pause], |nodes, _| {
//!     Fault::Pause { on: Victims::Nodes(nodes.to_vec()) }
//! })]);
//! assert!(registry::find("nap").is_some());
//! ```
//!
//! That names a variant of a built-in fault. A [`registry::CustomFault`] has its own steps and
//! undo, and `tribunal::Test` runs it. [`scenario`] has the language of `--scenario`.
//!
//! ```text
//!   fault      what can go wrong, as data: targets, intensities
//!   machine    what is wrong with a node's clock, disk and pace
//!   shape      partitions as sets of directed links
//!   registry   every fault by name, and the parser of `--faults`
//!   catalogue  the released faults that a plan can hold, and their groups
//!   draw       how their parameters are drawn (pure)
//!   smaller    faults of which less is left, for shrinking
//!   plan       which faults, when: drawn from the seed before the run begins (pure)
//!   scenario   faults as steps that a person writes (pure)
//!   engine     follows the plan and the scenarios: decides when a fault begins
//!   cluster    the one list of active faults, what they share, and their undo
//!   mechanisms the active faults of the catalogue, and of steps without an entry in the registry
//!   roster     the nodes of a run, and their limits
//!   settings   the versions and settings of the nodes, and their allowed changes (pure)
//!   script     faults in several steps that react to who leads (pure)
//!   ledger     undo records, synced to disk before a fault is applied
//!   agent      the watchdog that replays the ledger when the controller is gone
//!   sweep      finds left-over processes by their tag when not even a ledger is left
//! ```

#![allow(missing_docs, missing_debug_implementations, reason = "for items that are not public API")]

pub mod agent;
pub mod catalogue;
mod cluster;
mod draw;
pub mod engine;
pub mod fault;
pub mod ledger;
pub mod machine;
mod mechanisms;
pub mod plan;
pub mod registry;
mod roster;
pub mod scenario;
mod script;
pub mod settings;
pub mod shape;
mod smaller;
pub mod sweep;
mod sys;
