//! Operations name their function with a `&'static str`, also if it comes from a user's file.

use parking_lot::Mutex;
use std::collections::BTreeSet;

static NAMES: Mutex<BTreeSet<&str>> = Mutex::new(BTreeSet::new());

/// Each name is stored once, however many cases of a hunt ask for it.
pub fn static_name(name: &str) -> &'static str {
    let mut names = NAMES.lock();
    names.get(name).copied().unwrap_or_else(|| {
        let stored = &*name.to_owned().leak();
        names.insert(stored);
        stored
    })
}
