//! Any bytes, read as maps in JSON: see `survive.rs` for what must hold.
//!
//! `scripts/fuzz json`

#![no_main]

use checkers_core::history::import::Format;
use libfuzzer_sys::fuzz_target;

fuzz_target!(|bytes: &[u8]| {
    test_support::survive::format(bytes, Format::Json);
});
