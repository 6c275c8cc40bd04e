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

use harness_case::compat::cli;
pub use harness_case::compat::{raft_options, request, services, system_file};

pub mod antithesis {
    //! A test directory that was made for Antithesis.

    pub use crate::backends::docker::antithesis::Project;

    use crate::backends::docker::antithesis::load;
    use crate::exit::Failure;

    /// The description of the system in such a directory.
    pub fn describe(given: &std::path::Path) -> Result<targets::own::Configuration, Failure> {
        super::system_file::released(given, &load(given)?)
    }
}

pub mod cli_values {
    //! Values that several commands take.

    pub use crate::cli::{Fabric, On, Progress, StopOn, StoreArgs};
}

pub mod greeting {
    //! Whether a system answers before a run begins.

    pub use crate::run::greeting::look;

    use super::request::Request;
    use crate::exit::Failure;
    use std::net::SocketAddr;
    use std::path::Path;
    use std::sync::Arc;

    /// Waits until the nodes answer a client.
    pub fn greet(
        request: &Request,
        addresses: &Arc<[SocketAddr]>,
        log: &Path,
    ) -> Result<(), Failure> {
        crate::run::greeting::greet(&request.to_case(), addresses, log)
    }
}

pub mod needs {
    //! Programs that a user's system needs on this machine.

    pub use crate::run::needs::{Finding, of_suite};

    use crate::exit::Failure;
    use crate::run::needs::check_installed;

    /// Refuses a run whose system lacks a program, and says how to install it.
    pub fn check(args: &super::cli::RunArgs) -> Result<(), Failure> {
        let system = super::system_file::known(&args.target);
        system.map_or(Ok(()), |system| check_installed(system, &args.on.selection()))
    }
}
