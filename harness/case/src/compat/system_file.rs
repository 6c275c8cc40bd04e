//! The released functions that find a user's system by name, in a registry of this process. The
//! program itself passes a [`SystemUnderTest`] instead, and never reads the registry.

pub use harness_config::system_file::FILE_NAME;

use super::cli::RunArgs;
use crate::backends::{docker, ssh};
use crate::cli::invocation::{Action, Invocation};
use crate::{CaseDraft, settings_of};
use harness_config::exit::Failure;
use harness_config::system_file::{SystemUnderTest, is_path, load};
use harness_config::{CaseSpec, PartialSpec};
use std::path::Path;
use std::sync::{Mutex, PoisonError};
use targets::external::SystemConfig;
use targets::own::Configuration;
use targets::own::description::Start;
use targets_docker::Own;
use targets_ssh::Running;
use targets_systems::catalogue::{self, Target};

static KNOWN: Mutex<Vec<SystemUnderTest>> = Mutex::new(Vec::new());

pub fn known(name: &str) -> Option<SystemUnderTest> {
    let known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
    known.iter().rfind(|system| system.argument == name).copied()
}

pub fn remember(system: SystemUnderTest) -> SystemUnderTest {
    if system.configuration.is_some() {
        KNOWN.lock().unwrap_or_else(PoisonError::into_inner).push(system);
    }
    system
}

/// The bundled system of this name, the one that was provided under it, or the one in that file.
pub fn find(name: &str) -> Result<SystemUnderTest, Failure> {
    match known(name) {
        Some(system) if catalogue::target(name).is_none() => Ok(system),
        _ => SystemUnderTest::find(name).map(remember),
    }
}

/// The target that a name stands for if it is the path of a description; nothing if it is none.
pub fn target(name: &str) -> Option<Result<&'static Target, Failure>> {
    match known(name) {
        Some(known) => Some(Ok(known.target)),
        None => is_path(name).then(|| register(name, load(Path::new(name))?)),
    }
}

/// Lets a name stand for a description, whatever file there is. A description that breaks a rule
/// is refused.
pub fn provide(name: &str, configuration: Configuration) -> Result<&'static Target, Failure> {
    register(name, configuration.into())
}

fn register(name: &str, config: SystemConfig) -> Result<&'static Target, Failure> {
    Ok(remember(SystemUnderTest::described(name, config)?).target)
}

/// Reads a description, or the one in a folder. It may have released keys only.
pub fn read(path: &Path) -> Result<Configuration, Failure> {
    released(path, &load(path)?)
}

pub fn released(path: &Path, config: &SystemConfig) -> Result<Configuration, Failure> {
    Configuration::try_from(config)
        .map_err(|error| Failure::Usage(format!("{}: {error}", path.display())))
}

/// What containers need for the system that a name stands for; nothing if it is a bundled one.
pub fn in_containers(name: &str) -> Result<Option<Own>, Failure> {
    known(name).map_or(Ok(None), docker::container_needs)
}

/// The port that shows whether a node of such a system serves, if its description says one.
pub fn port(name: &str) -> Option<u16> {
    known(name)?.port()
}

/// How such a system starts; nothing for a bundled one.
pub fn start(name: &str) -> Option<&'static Start> {
    known(name)?.start()
}

/// What such a system is on hosts where it runs already.
pub fn running(name: &str) -> Option<Running> {
    ssh::running_service(known(name)?)
}

/// The same run with what its description says of it, where the command line says nothing.
pub fn with_its_flags(args: RunArgs) -> Result<RunArgs, Failure> {
    let system = match args.antithesis {
        true => remember(CaseDraft::system_of(&args.clone().into_spec())?),
        false => match find(&args.target) {
            Ok(system) => system,
            // It is refused later, with everything else that is wrong.
            Err(_) => return Ok(args),
        },
    };
    Ok(RunArgs::from_spec(merge_with_file(system, args.into_spec())?.spec))
}

/// Released types do not say which flags were given; the arguments of this process may.
pub fn merge_with_file(system: SystemUnderTest, spec: CaseSpec) -> Result<CaseDraft, Failure> {
    let Ok(Action::Run(flags)) = Invocation::parse_words(std::env::args_os()).map(|it| it.command)
    else {
        return Ok(CaseDraft { system, spec });
    };
    let (given, mut of_file) = (flags.given.names(), settings_of(system)?.names());
    of_file.retain(|name| !["options", "checks", "vary"].contains(name));
    of_file.extend((spec.scenario.is_some() || of_file.contains(&"scenario")).then_some("faults"));
    let is_given = |name: &str| given.contains(&name) || !of_file.contains(&name);
    CaseDraft::merge(system, PartialSpec::select(spec, is_given))
}

/// The flags that say which nodes there are.
pub fn nodes(system: &Start, folder: &Path) -> Vec<(String, Vec<String>)> {
    let flag = |name: &str, value: String| (name.to_owned(), vec![value]);
    match &system.compose {
        None => vec![flag("nodes", system.nodes.to_string())],
        Some(file) => vec![
            flag("compose", folder.join(file).to_string_lossy().into_owned()),
            flag("nodes", system.services.join(",")),
        ],
    }
}
