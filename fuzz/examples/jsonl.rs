//! Any bytes, read as our own lines: see `survive.rs` for what must hold.
//!
//! `scripts/fuzz jsonl`

#![no_main]

use checkers_core::history::import::Format;
use libfuzzer_sys::fuzz_target;

fuzz_target!(|bytes: &[u8]| {
    test_support::survive::format(bytes, Format::Jsonl);
});
