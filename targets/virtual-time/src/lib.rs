//! Unmodified programs in virtual time: the tracer (`virtual_time`), and a world of such programs
//! on the links of the simulator (`servers`).

#![allow(missing_docs, reason = "for items that are not public API")]

pub mod servers;
pub mod virtual_time;
