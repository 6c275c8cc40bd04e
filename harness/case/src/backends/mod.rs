//! Where a run takes place: one backend for each value of `--on`.
//!
//! A backend parses its `--on` value, validates the flags that only it understands, prepares the
//! environment, diagnoses it, cleans up after crashed runs, and says which faults it supports and
//! why not the others. To add one, write a module and add its line to [`BACKENDS`].

pub mod docker;
mod faults;
mod grants;
pub mod guard;
mod health;
mod kubernetes;
mod local;
pub mod on;
pub mod registry;
mod selection;
pub mod signals;
mod sim;
pub mod ssh;

pub use docker::kept_projects::KeptProjects;
pub(crate) use faults::why_never;
pub use faults::{missing_feature, not_injected, requirements, supporting};
pub use grants::Grants;
pub use selection::Selection;
pub(crate) use selection::SelectionError;

use harness_config::CaseSpec;
use harness_config::exit::{Ending, Failure};
use harness_config::system_file::SystemUnderTest;
use harness_store::RunDir;
use nemesis::fault::Need;
use nemesis::ledger::Mode;
use nemesis::registry::FaultType;
use std::net::SocketAddr;
use std::path::Path;
use std::process::ExitCode;
use std::sync::{Arc, OnceLock};
use targets_core::environment::Capabilities;
use targets_linux::cluster::Deployment;

/// Every backend, in the order in which lists show them.
const BACKENDS: &[&dyn Backend] =
    &[&sim::Simulator, &local::Local, &docker::Docker, &ssh::Ssh, &kubernetes::Kubernetes];

/// One more line of the table. Only tests set it, from a crate that `cfg(test)` here cannot see.
pub static TEST_BACKEND: OnceLock<&dyn Backend> = OnceLock::new();

/// The lines of [`BACKENDS`].
pub fn all_backends() -> impl Iterator<Item = &'static &'static dyn Backend> + Clone {
    BACKENDS.iter().chain(TEST_BACKEND.get())
}

/// One environment. `argument` is always what follows the colon in `--on NAME:ARGUMENT`.
pub trait Backend: Sync {
    /// Its name after `--on`.
    fn name(&self) -> &'static str;

    /// One line for `--help`.
    fn about(&self) -> &'static str;

    /// The primitives that it supports at best, and the reason for each one that it never does.
    /// [`Site::capabilities`] narrows this to one machine.
    fn capabilities(&self) -> Capabilities;

    /// Why this argument rules out the power failures that it supports at best. They are then left
    /// out of groups of faults without a warning.
    fn lacks_power(&self, _argument: Option<&str>) -> Option<&'static str> {
        None
    }

    /// Makes the environment ready for one run.
    fn prepare(&self, launch: &Launch<'_>) -> Result<Preparation, Failure>;

    /// `tribunal doctor`: tries what the environment needs and prints the findings.
    fn diagnose(&self, argument: Option<&str>) -> Result<Ending, Failure>;

    /// Whether `--on NAME:ARGUMENT` is accepted.
    fn takes_argument(&self) -> bool {
        false
    }

    /// The argument as seen from the current directory, if it came from a file in `directory`.
    fn rebase_argument(&self, argument: &str, _directory: &Path) -> String {
        argument.to_owned()
    }

    /// `doctor --suite`: what a run needs here, each with its state or with what is wrong.
    fn requirements(
        &self,
        _system: SystemUnderTest,
        _spec: &CaseSpec,
    ) -> Vec<(String, Result<String, String>)> {
        Vec::new()
    }

    /// Whether nodes are made from images.
    fn uses_images(&self) -> bool {
        false
    }

    /// The environment-specific flags of `tribunal run` that it understands.
    fn flags(&self) -> &'static [&'static str] {
        &[]
    }

    /// Whether these flags select it in place of the default backend.
    fn is_implied_by(&self, _spec: &CaseSpec) -> bool {
        false
    }

    /// Whether [`Backend::configure`] finds out what the nodes are called.
    fn names_nodes(&self) -> bool {
        false
    }

    /// Whether runs take place in virtual time, inside this process.
    fn is_simulated(&self) -> bool {
        false
    }

    /// Whether nodes run the programs that are installed on this machine.
    fn uses_local_programs(&self) -> bool {
        false
    }

    /// Why it never injects a fault whose primitives it has.
    fn refuses(&self, _fault: &FaultType, _is_program: bool) -> Option<&'static str> {
        None
    }

    /// Whether it can set breakpoints in the programs of its nodes.
    fn traces_code(&self) -> bool {
        false
    }

    /// Whether it decides when each thread of a program runs.
    fn schedules_threads(&self) -> bool {
        false
    }

    /// Whether it can reset or stall single TCP connections.
    fn intercepts_connections(&self, _is_program: bool) -> bool {
        false
    }

    /// Whether a controller replaces a deleted node of a user's system.
    fn deletes_nodes(&self) -> bool {
        false
    }

    /// What a primitive needs of the machine, for `tribunal list faults`.
    fn requirement(&self, _need: Need) -> Option<&'static str> {
        None
    }

    /// Fills in what a system's file leaves to the environment, such as the size of a role.
    fn complete_system(
        &self,
        _argument: Option<&str>,
        system: SystemUnderTest,
    ) -> Result<SystemUnderTest, Failure> {
        Ok(system)
    }

    /// Refuses a system that cannot run here, and sets what the environment decides, such as the
    /// number of nodes. It starts nothing.
    fn configure(
        &self,
        _argument: Option<&str>,
        system: SystemUnderTest,
        _spec: &mut CaseSpec,
    ) -> Result<(), Failure> {
        ssh::refuse_running_service(system)
    }

    /// What the user's files allow here. It connects to nothing.
    fn grants(&self, _argument: Option<&str>, _system: SystemUnderTest) -> Result<Grants, Failure> {
        Ok(Grants::default())
    }

    /// The host of each node, if the argument names hosts. It connects to none.
    fn host_names(
        &self,
        _argument: Option<&str>,
        _system: SystemUnderTest,
    ) -> Result<Vec<String>, Failure> {
        Ok(Vec::new())
    }

    /// `run --dry-run`: what a run would touch that exists already.
    fn preview(
        &self,
        _argument: Option<&str>,
        _system: SystemUnderTest,
    ) -> Result<Preview, Failure> {
        Ok(Preview::default())
    }

    /// The same for services that the flags name. It refuses those that a run would refuse.
    fn preview_services(
        &self,
        _system: SystemUnderTest,
        _spec: &CaseSpec,
        _warnings: &mut reports::Warnings,
    ) -> Result<Option<String>, Failure> {
        Ok(None)
    }

    /// The run's directory, if this process is a controller that the backend started for a run.
    fn inherited_run(&self) -> Option<RunDir> {
        None
    }

    /// `tribunal heal`: removes, or only lists, what runs that are gone have left behind.
    fn clean_up(&self, _mode: Mode) -> Vec<LeftOver> {
        Vec::new()
    }

    /// `tribunal heal`: the same for what one stored run has recorded.
    fn recover(&self, _run: &RunDir, _mode: Mode) -> Vec<guard::Finding> {
        Vec::new()
    }

    /// The file that [`Backend::recover`] reads, which a run removes once it has healed its nodes.
    fn recovery_file(&self) -> Option<&'static str> {
        None
    }

    /// `tribunal heal --on`: the same for what the environment itself has recorded.
    fn heal(&self, _argument: Option<&str>, _mode: Mode) -> Result<Vec<guard::Finding>, Failure> {
        Err(Failure::Usage(format!(
            "runs on {} are healed without --on: tribunal heal",
            self.name()
        )))
    }

    /// The main form of its argument, for `-h`.
    fn argument_name(&self) -> Option<&'static str> {
        None
    }
}

/// An argument that may be the path of a file in `directory`.
fn rebase_file(argument: &str, directory: &Path) -> String {
    let file = directory.join(argument);
    if file.is_file() { file.display().to_string() } else { argument.to_owned() }
}

/// What a dry run learns about an environment.
#[derive(Debug, Default)]
pub struct Preview {
    /// What a run would touch.
    pub text: Option<String>,
    /// The most nodes that may be stopped or paused at once.
    pub max_down: Option<u8>,
    /// Where clients reach an existing service, until this process ends.
    pub service_addresses: Option<Arc<[SocketAddr]>>,
}

/// What a backend prepares for.
pub struct Launch<'a> {
    pub argument: Option<&'a str>,
    pub system: SystemUnderTest,
    pub spec: &'a CaseSpec,
    pub run: &'a RunDir,
    /// Marks everything that belongs to the run.
    pub tag: &'a str,
    /// Whether a fault of the run needs disks that can fail.
    pub needs_disks: bool,
    /// Whether clocks can go wrong.
    pub needs_clocks: bool,
}

/// The result of preparing an environment.
pub enum Preparation {
    /// This process is the controller. `finish` is called when the run has ended.
    Here { site: Box<Site>, finish: Option<Box<dyn FnOnce()>> },
    /// Another process was the controller, and has ended like this.
    Delegated(ExitCode),
}

impl From<Site> for Preparation {
    fn from(site: Site) -> Self {
        Self::Here { site: Box::new(site), finish: None }
    }
}

/// An environment that is ready for a run.
#[derive(Clone, Debug)]
pub struct Site {
    /// For people: `local (network namespaces, ordinary user)`.
    pub name: String,
    /// What the reader must know about it.
    pub warning: Option<String>,
    /// The primitives that work here, and the reason for each one that does not.
    pub capabilities: Capabilities,
    pub nodes: Nodes,
    /// The guard rails of an environment that others use.
    pub guard: Option<Arc<dyn guard::Guard>>,
}

/// What the nodes of a site are.
#[derive(Clone, Debug)]
pub enum Nodes {
    /// Real processes, marked with the tag.
    Real { deployment: Arc<dyn Deployment>, tag: String },
    /// State machines in this process.
    Simulated,
}

impl Site {
    pub fn real(name: String, deployment: Arc<dyn Deployment>, tag: &str) -> Self {
        let capabilities = deployment.capabilities();
        let nodes = Nodes::Real { deployment, tag: tag.to_owned() };
        Self { name, warning: None, capabilities, nodes, guard: None }
    }

    /// Why a fault is not supported or not allowed here; nothing if it is.
    pub fn why_not(&self, fault: &nemesis::catalogue::Entry) -> Option<String> {
        fault.missing(&self.capabilities).or_else(|| self.guard.as_ref()?.why_not(fault))
    }

    pub fn simulated() -> Self {
        Self {
            name: "sim (deterministic simulation)".to_owned(),
            warning: None,
            capabilities: Capabilities::ALL,
            nodes: Nodes::Simulated,
            guard: None,
        }
    }
}

/// Something that a run has left behind.
pub struct LeftOver {
    /// The run's tag.
    pub run: String,
    pub what: &'static str,
    /// `Err` says why it is still there.
    pub removed: Result<(), String>,
}
