//! Any bytes, read as what they look like: see `survive.rs` for what must hold.
//!
//! `scripts/fuzz detect`

#![no_main]

use checkers_core::history::import;
use libfuzzer_sys::fuzz_target;

fuzz_target!(|bytes: &[u8]| {
    if let Some(format) = import::detect(bytes) {
        test_support::survive::format(bytes, format);
    }
});
