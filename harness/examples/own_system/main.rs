//! A system of your own under every command of Tribunal:
//!
//! ```sh
//! cargo run --release -p tribunal --example own_system -- run majority-set
//! cargo run --release -p tribunal --example own_system -- hunt majority-set --bug reads-from-one
//! ```
//!
//! `majority_set.rs` is the system: a protocol, and what people are told of it. This line puts it
//! beside the bundled ones; simulated worlds, real processes, faults, reports and the matrix
//! follow.

mod majority_set;

use std::process::ExitCode;

fn main() -> ExitCode {
    tribunal::main_with(&[majority_set::TARGET])
}
