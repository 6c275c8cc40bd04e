//! Interfaces of earlier releases, as thin adapters that are exported at their released paths. See
//! `docs/reference/compatibility.md`.

pub(crate) mod case;
pub mod cluster;
pub(crate) mod commands;
pub mod hunt;
pub mod judge;
pub mod runner;
pub mod shrink;
pub mod testing;
pub mod trial;

pub mod antithesis {
    //! A test directory that was made for Antithesis.

    use harness_case::backends::docker::antithesis::load;
    use harness_config::exit::Failure;

    /// The description of the system in such a directory.
    pub fn describe(given: &std::path::Path) -> Result<targets::own::Configuration, Failure> {
        harness_case::compat::system_file::released(given, &load(given)?)
    }
}

pub mod cli_values {
    //! Values that several commands take.

    pub use harness_case::cli::{Fabric, On, Progress, StopOn, StoreArgs};
}

pub mod greeting {
    //! Whether a system answers before a run begins.

    pub use harness_run::greeting::look;

    use harness_case::compat::request::Request;
    use harness_config::exit::Failure;
    use std::net::SocketAddr;
    use std::path::Path;
    use std::sync::Arc;

    /// Waits until the nodes answer a client.
    pub fn greet(
        request: &Request,
        addresses: &Arc<[SocketAddr]>,
        log: &Path,
    ) -> Result<(), Failure> {
        harness_run::greeting::greet(&request.to_case(), addresses, log, &|| false)
    }
}

pub mod needs {
    //! Programs that a user's system needs on this machine.

    pub use harness_run::needs::{Finding, of_suite};

    use harness_config::exit::Failure;
    use harness_run::needs::check_installed;

    /// Refuses a run whose system lacks a program, and says how to install it.
    pub fn check(args: &harness_case::compat::cli::RunArgs) -> Result<(), Failure> {
        let system = harness_case::compat::system_file::known(&args.target);
        system.map_or(Ok(()), |system| check_installed(system, &args.on.selection()))
    }
}
