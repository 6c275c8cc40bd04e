//! Any bytes, read as the log of a Jepsen test: see `survive.rs` for what must hold.
//!
//! `scripts/fuzz jepsen_log`

#![no_main]

use checkers_core::history::import::Format;
use libfuzzer_sys::fuzz_target;

fuzz_target!(|bytes: &[u8]| {
    test_support::survive::format(bytes, Format::JepsenLog);
});
