//! The version of the program, as a symbol that the linker resolves.
//!
//! It includes the commit. As a constant of this crate, it would rebuild the whole harness after
//! every commit, and a value set by `main` would be missing in programs that use the library.

// SAFETY: only `define_version!` defines the symbol, as an immutable static of this type.
unsafe extern "Rust" {
    /// The version, with the commit as SemVer build metadata: `0.2.0+1a2b3c4d5e`.
    #[link_name = "tribunal_version"]
    pub safe static VERSION: &'static str;
}

/// Defines [`VERSION`] for a commit. The top crate does so, as do the unit tests of inner crates.
#[macro_export]
macro_rules! define_version {
    ($commit:expr) => {
        #[used]
        #[unsafe(export_name = "tribunal_version")]
        static VERSION: &str = concat!(env!("CARGO_PKG_VERSION"), "+", $commit);
    };
}
