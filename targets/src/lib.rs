//! Systems under test, and where they run.
//!
//! The code is in the crates of this directory, which `docs/design/code-map.md` lists. This package
//! has the tests that need several of them.
