//! The released description of a prepared environment, whose successor is [`Site`], and the
//! functions that take it.

// Former names, for programs that were written with them.
#[doc(no_inline)]
pub use self::{Environment as Place, EnvironmentKind as Kind};

use super::case::Case;
use harness_case::TestCase;
use harness_case::backends::Site;
use harness_case::compat::request::Request;
use harness_config::exit::{Ending, Failure};
use harness_run::trial;
use harness_store::RunDir;
use targets::local::Fabric;

/// Where a trial takes place: on this machine, or in a simulated world.
#[derive(Clone, Debug)]
pub struct Environment {
    /// `local (network namespaces, ordinary user)`.
    pub name: String,
    /// What the reader must know about it.
    pub warning: Option<String>,
    /// What the trial needs to run there.
    pub kind: EnvironmentKind,
}

/// What the trial needs to run in an environment.
#[derive(Clone, Debug)]
pub enum EnvironmentKind {
    /// Processes of this machine.
    Local {
        /// How nodes are connected.
        fabric: Fabric,
        /// What marks its processes as ours.
        tag: String,
    },
    /// A world in this process.
    Simulated,
}

impl Environment {
    /// The simulated world.
    pub fn simulated() -> Self {
        Self { name: Site::simulated().name, warning: None, kind: EnvironmentKind::Simulated }
    }

    fn into_site(self) -> Site {
        let Self { name, warning, kind } = self;
        match kind {
            EnvironmentKind::Local { fabric, tag } => {
                Site { warning, ..Site::real(name, fabric.deployment(), &tag) }
            }
            EnvironmentKind::Simulated => Site { name, warning, ..Site::simulated() },
        }
    }
}

/// Holds a trial of what was asked, in this process.
#[expect(clippy::needless_pass_by_value, reason = "the signature is released")]
pub fn hold(request: Request, run: &RunDir, environment: Environment) -> Result<Ending, Failure> {
    trial::run_test(&request.to_case(), run, &environment.into_site())
}

/// Holds the trial of a case that comes from elsewhere, which `origin` says in words.
pub fn hold_again(
    case: &Case,
    origin: &str,
    run: &RunDir,
    environment: &Environment,
) -> Result<Ending, Failure> {
    let site = environment.clone().into_site();
    trial::run_test(&TestCase { origin: Some(origin.to_owned()), ..case.to_case() }, run, &site)
}

pub mod simulated {
    //! Simulated runs.

    pub use harness_run::trial::simulated::{StoredTrial, StoredTrial as Kept};

    use super::{Case, Failure, trial};
    use harness_run::runner::interrupt::Interrupts;
    use harness_run::runner::simulated::Simulated;
    use harness_run::verdict::judge::HistoryVerdict;
    use std::path::Path;

    /// Simulates and checks a case in memory. Returns nothing if `stop` ended it early.
    pub fn try_out(
        case: &Case,
        stop: &dyn Fn() -> bool,
    ) -> Result<Option<(Simulated, HistoryVerdict)>, Failure> {
        trial::simulated::try_out(&case.to_case(), stop)
    }

    /// Simulates and checks a case, and stores it as a run. `origin` says where it comes from.
    pub fn keep(
        case: &Case,
        store_dir: &Path,
        origin: &str,
        traced: bool,
        interrupts: Option<&Interrupts>,
    ) -> Result<StoredTrial, Failure> {
        trial::simulated::keep(&case.to_case(), store_dir, origin, traced, interrupts)
    }
}
