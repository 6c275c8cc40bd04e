//! The released description of a prepared environment, whose successor is [`Site`], and the
//! functions that take it.

use crate::backends::Site;
use crate::case::Case;
use crate::cluster::{self, Cluster};
use crate::exit::{Ending, Failure};
use crate::request::Request;
use crate::spec::RunSpec;
use crate::store::RunDir;
use crate::system_file::SystemUnderTest;
use crate::trial;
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
pub fn hold(request: Request, run: &RunDir, environment: Environment) -> Result<Ending, Failure> {
    // Only backends read the description, and the environment is prepared already.
    let system = SystemUnderTest::bundled(request.target);
    let spec = RunSpec { system, environment: request.args.selection(), request };
    trial::run_test(&spec, run, &environment.into_site(), false)
}

/// Holds the trial of a case that comes from elsewhere, which `origin` says in words.
pub fn hold_again(
    case: &Case,
    origin: &str,
    run: &RunDir,
    environment: &Environment,
) -> Result<Ending, Failure> {
    let site = environment.clone().into_site();
    trial::run_again(case, origin, run, &case.request.args.selection(), &site)
}

/// Builds the cluster, starts every node, and waits until all serve and one leads.
pub fn start(
    request: &Request,
    run: &RunDir,
    fabric: Fabric,
    tag: &str,
) -> Result<Cluster, Failure> {
    start_unless(request, run, fabric, tag, &|| false)
}

/// The same, but does not wait any longer once the user has seen enough: a run that is interrupted
/// now has nothing to lose.
pub fn start_unless(
    request: &Request,
    run: &RunDir,
    fabric: Fabric,
    tag: &str,
    interrupted: &dyn Fn() -> bool,
) -> Result<Cluster, Failure> {
    let needs = |need| request.faults.iter().any(|entry| entry.needs.contains(&need));
    cluster::start_with(request, run, &*fabric.deployment(), tag, &needs, interrupted)
        .map(|(cluster, _)| cluster)
}
