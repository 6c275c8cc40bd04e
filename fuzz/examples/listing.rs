//! Any text, read as the output of an `[effects]` command.
//!
//! `scripts/fuzz listing`

#![no_main]

use checkers_core::service::listing::Listing;
use libfuzzer_sys::fuzz_target;

fuzz_target!(|text: &str| {
    let mut listing = Listing::default();
    listing.add_output(text, |value| value % 2 == 0);
    assert!(listing.values.iter().flatten().all(|value| value % 2 == 0));
    assert!(listing.count() + listing.foreign_values <= text.len());
});
