//! Unmodified programs in virtual time: the tracer (`virtual_time`), and a world of such programs
//! on the links of the simulator (`servers`).

pub mod servers;
pub mod virtual_time;

// What the modules of this crate import through `crate::`.
use crate as environments;
use targets_core as core;
use targets_core::{
    connections, environment, events, inspection, links, persistence, protocol, secrets, seed, sim,
    system, traffic,
};
use targets_linux::{cluster, linux};
