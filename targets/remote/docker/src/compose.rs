//! Services of somebody's compose file: found by the labels that Compose gives its containers, and
//! given back as they were.
//!
//! ```text
//!   com.docker.compose.service               a
//!   com.docker.compose.project               shop        in names: shop_a_1, later shop-a-1
//!   com.docker.compose.project.working_dir   /home/me/shop
//!   com.docker.compose.project.config_files  compose.yml, later /home/me/shop/compose.yml
//!   com.docker.compose.container-number      1
//! ```
//!
//! The file itself is not read: what runs is what counts. No service, image or network is changed.
//! What a run does to services (they are killed and paused) is undone by [`set_right`], which asks
//! only whether they run. Who they are stands in a label of the run's own sandbox, so that whoever
//! removes what a dead run has left knows what to set right.

use super::engine::{Engine, EngineError};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Component, Path, PathBuf};
use std::sync::OnceLock;

/// The label that names the service of a container.
pub const SERVICE: &str = "com.docker.compose.service";
pub(super) const PROJECT: &str = "com.docker.compose.project";
const FOLDER: &str = "com.docker.compose.project.working_dir";
const FILES: &str = "com.docker.compose.project.config_files";
const NUMBER: &str = "com.docker.compose.container-number";
/// In a project that a run has started, each replica is a service of its own. These labels have the
/// service and the number that it has in the user's file.
pub const REPLICA_LABELS: [&str; 2] = ["tribunal.service", "tribunal.replica"];
const ONE_OFF: &str = "com.docker.compose.oneoff";
/// The environment variable with which Compose, too, is told which project is meant.
const PROJECT_WANTED: &str = "COMPOSE_PROJECT_NAME";

/// Begins the name of a project that a run has started.
pub(super) const TEMPORARY_PREFIX: &str = "tribunal-run-";

static SELECTED: OnceLock<String> = OnceLock::new();

/// From now on, this process means this project by its file. Other runs may have started the same
/// file.
pub fn select_project(name: &str) {
    let _ = SELECTED.set(name.to_owned());
}

/// Whether [`select_project`] has been called.
pub fn has_selected_project() -> bool {
    SELECTED.get().is_some()
}

/// The service of a container, and its number among the replicas.
pub fn service_of(container: &Value) -> (&str, &str) {
    let [service, number] = match label(container, REPLICA_LABELS[0]) {
        "" => [SERVICE, NUMBER],
        _ => REPLICA_LABELS,
    };
    (label(container, service), label(container, number))
}

/// The service of a container that belongs to this project. `container` has the `Labels`.
pub(super) fn service_in<'a>(project: &str, container: &'a Value) -> Option<&'a str> {
    (label(container, PROJECT) == project).then(|| service_of(container).0)
}

impl Services {
    /// Whether the project was started for this run, and is removed with it.
    pub fn is_temporary(&self) -> bool {
        self.project.starts_with(TEMPORARY_PREFIX)
    }
}

/// The nodes of a run that are services of somebody else, and the network that joins them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Services {
    /// The project that they belong to.
    pub project: String,
    /// The container of each node.
    pub nodes: Vec<String>,
    /// The network's id.
    pub network: String,
    /// The interface of its bridge.
    pub bridge: String,

    /// The port that shows whether a node serves, if it is not that of the bundled systems; 0 if
    /// it is enough that its container runs.
    #[serde(default)]
    pub port: Option<u16>,
    /// The container in whose network the clients are; empty until it is made.
    pub clients: String,
}

/// Why services cannot be put on trial.
#[derive(Debug, thiserror::Error)]
pub enum ComposeError {
    /// The engine did not answer, or refused.
    #[error(transparent)]
    Engine(#[from] EngineError),
    /// The file cannot be found.
    #[error("{}: {error}", .file.display())]
    File {
        /// Which.
        file: PathBuf,
        /// Why.
        error: std::io::Error,
    },
    /// Nothing of the file has a container.
    #[error(
        "no service of {0} is running; start them with: docker compose -f {0} up -d",
        .file.display()
    )]
    NotUp {
        /// Which.
        file: PathBuf,
    },
    /// The file runs several times.
    #[error(
        "{} is running as several projects ({projects}); select one with {PROJECT_WANTED}=NAME",
        .file.display()
    )]
    Projects {
        /// Which.
        file: PathBuf,
        /// As what.
        projects: String,
    },
    /// There is no such service.
    #[error("{}: no service {name:?} has a container; available: {known}", .file.display())]
    Unknown {
        /// Which file.
        file: PathBuf,
        /// What was asked for.
        name: String,
        /// What there is.
        known: String,
    },
    /// A service is named twice.
    #[error("the service {name} is listed twice; each node needs its own container")]
    Twice {
        /// Which.
        name: String,
    },
    /// A service does not run.
    #[error("the service {name} is {state}: docker compose -f {} up -d {name}", .file.display())]
    Down {
        /// Which file.
        file: PathBuf,
        /// Which service.
        name: String,
        /// What it does instead.
        state: String,
    },
    /// No network joins them.
    #[error("{names} do not share a bridge network; attach them to one")]
    Apart {
        /// Who.
        names: String,
    },
}

/// A container of the file.
struct Found<'a> {
    container: &'a Value,
    service: &'a str,
    number: &'a str,
}

/// Finds the containers of these services. A service with several containers stands for the one
/// that is named: `db-2`.
pub fn find(engine: &Engine, file: &Path, names: &[String]) -> Result<Services, ComposeError> {
    let whole = resolve(file)?;
    let list = engine.containers(SERVICE)?;
    let (project, found) = of_file(&list, file, &whole)?;
    let chosen: Vec<&Found<'_>> =
        names.iter().map(|name| choose(&found, file, name)).collect::<Result<_, _>>()?;
    let id = |one: &Found<'_>| one.container["Id"].as_str().unwrap_or_default().to_owned();
    let nodes: Vec<String> = chosen.iter().map(|one| id(one)).collect();
    for (position, name) in names.iter().enumerate() {
        if nodes[..position].contains(&nodes[position]) {
            return Err(ComposeError::Twice { name: name.clone() });
        }
    }
    let networks = chosen.iter().map(|one| networks(one.container));
    let shared = networks.reduce(|a, b| &a & &b).unwrap_or_default();
    for network in shared {
        if let Some(bridge) = bridge(&engine.network(&network)?) {
            let (port, clients) = (None, String::new());
            return Ok(Services { project, nodes, network, bridge, port, clients });
        }
    }
    Err(ComposeError::Apart { names: names.join(", ") })
}

/// The running container of each service of a file. Of several, the first one stands for them.
pub fn running(engine: &Engine, file: &Path) -> Result<BTreeMap<String, String>, ComposeError> {
    let mut first = BTreeMap::new();
    for (service, container) in running_replicas(engine, file)? {
        first.entry(service).or_insert(container);
    }
    Ok(first)
}

/// Every running container of a file with its service, in the order of their numbers.
pub fn running_replicas(
    engine: &Engine,
    file: &Path,
) -> Result<Vec<(String, String)>, ComposeError> {
    let whole = resolve(file)?;
    let list = engine.containers(SERVICE)?;
    let (_, mut found) = of_file(&list, file, &whole)?;
    found.retain(|one| one.container["State"] == "running");
    found.sort_by_key(|one| one.number.parse::<u32>().unwrap_or(u32::MAX));
    let id = |one: &Found<'_>| one.container["Id"].as_str().unwrap_or_default().to_owned();
    Ok(found.iter().map(|one| (one.service.to_owned(), id(one))).collect())
}

/// The real path of a Compose file. A controller knows its project by name, and may not see the
/// file.
fn resolve(file: &Path) -> Result<PathBuf, ComposeError> {
    match real_path(file) {
        Err(_) if SELECTED.get().is_some() => Ok(file.to_owned()),
        whole => whole.map_err(|error| ComposeError::File { file: file.to_owned(), error }),
    }
}

/// Resolves symbolic links, except one to a file in another directory: directories that share a
/// Compose file in this way are separate projects.
fn real_path(file: &Path) -> std::io::Result<PathBuf> {
    let (target, given) = (file.canonicalize()?, std::path::absolute(file)?);
    let (Some(directory), Some(name)) = (given.parent(), given.file_name()) else {
        return Ok(target);
    };
    let directory = directory.canonicalize()?;
    Ok(if target.parent() == Some(&directory) { target } else { directory.join(name) })
}

/// The containers of the project that are not nodes, as (`service-number`, id).
pub(super) fn others(
    engine: &Engine,
    services: &Services,
    with_stopped: bool,
) -> Result<Vec<(String, String)>, EngineError> {
    let list = engine.containers(&format!("{PROJECT}={}", services.project))?;
    let other = |container: &Value| {
        let id = container["Id"].as_str()?.to_owned();
        // A container that is merely made from an image of the project has no number.
        let (service, number) = service_of(container);
        let number: u32 = number.parse().ok()?;
        let is_other =
            (with_stopped || container["State"] == "running") && !services.nodes.contains(&id);
        is_other.then(|| (format!("{service}-{number}"), id))
    };
    Ok(list.iter().filter_map(other).collect())
}

/// Whether a container of a file has a health check that has said nothing yet.
pub fn is_starting(engine: &Engine, file: &Path) -> Result<bool, ComposeError> {
    let whole = resolve(file)?;
    let list = engine.containers(SERVICE)?;
    let (_, found) = of_file(&list, file, &whole)?;
    let status = |one: &Found<'_>| one.container["Status"].as_str().map(str::to_owned);
    Ok(found.iter().filter_map(status).any(|status| status.contains("health: starting")))
}

fn label<'a>(container: &'a Value, name: &str) -> &'a str {
    container["Labels"][name].as_str().unwrap_or_default()
}

/// The containers of a file, and their project.
fn of_file<'a>(
    list: &'a [Value],
    file: &Path,
    whole: &Path,
) -> Result<(String, Vec<Found<'a>>), ComposeError> {
    let wanted = std::env::var(PROJECT_WANTED).ok().filter(|name| !name.is_empty());
    let wanted = SELECTED.get().cloned().or(wanted);
    let mut projects: BTreeMap<&str, Vec<Found<'a>>> = BTreeMap::new();
    // The controller may not see the path under which Compose knows the file.
    let is_selected = |container: &Value| {
        SELECTED.get().is_some()
            && label(container, ONE_OFF) != "True"
            && !label(container, NUMBER).is_empty()
    };
    for container in list.iter().filter(|it| is_selected(it) || is_of(it, whole)) {
        let project = label(container, PROJECT);
        if wanted.as_ref().map_or(!project.starts_with(TEMPORARY_PREFIX), |it| it == project) {
            let (service, number) = service_of(container);
            projects.entry(project).or_default().push(Found { container, service, number });
        }
    }
    let file = file.to_owned();
    if projects.len() > 1 {
        let projects = projects.into_keys().collect::<Vec<_>>().join(", ");
        return Err(ComposeError::Projects { file, projects });
    }
    let only = projects.pop_first();
    only.map(|(name, found)| (name.to_owned(), found)).ok_or(ComposeError::NotUp { file })
}

/// Whether Compose made a container from this file, and not for a single command.
fn is_of(container: &Value, file: &Path) -> bool {
    let directory = Path::new(label(container, FOLDER));
    let files: Vec<&Path> = label(container, FILES).split(',').map(Path::new).collect();
    let mut paths = files.iter().filter_map(|given| locate(given, files[0], directory));
    // Compose keeps symbolic links in these paths.
    paths.any(|path| path == file || real_path(&path).is_ok_and(|it| it == file))
        && label(container, ONE_OFF) != "True"
}

/// The absolute path of one of a project's files, if its labels determine it.
///
/// Compose 1 records paths as they were given, but not the directory in which it ran. That follows
/// from the project's `directory`, which by default contains the `first` file.
fn locate(given: &Path, first: &Path, directory: &Path) -> Option<PathBuf> {
    if given.is_absolute() {
        return Some(given.to_owned());
    }
    let prefix = first.parent().filter(|_| first.is_relative() && directory.is_absolute())?;
    let descent: PathBuf =
        prefix.components().filter(|it| matches!(it, Component::Normal(_))).collect();
    if !directory.ends_with(&descent) {
        // The project was started with `--project-directory`.
        return Some(directory.join(given));
    }
    match given.strip_prefix(prefix) {
        Ok(rest) => Some(directory.join(rest)),
        Err(_) if descent == prefix => {
            Some(directory.ancestors().nth(descent.components().count())?.join(given))
        }
        Err(_) => None,
    }
}

fn choose<'a, 'b>(
    found: &'b [Found<'a>],
    file: &Path,
    name: &str,
) -> Result<&'b Found<'a>, ComposeError> {
    let whole = found.iter().filter(|one| one.service == name).collect::<Vec<_>>();
    let one = match whole[..] {
        [one] => Some(one),
        _ => name.rsplit_once('-').and_then(|(service, number)| {
            found.iter().find(|one| one.service == service && one.number == number)
        }),
    };
    let Some(one) = one else {
        let several = |service| found.iter().filter(|one| one.service == service).count() > 1;
        let names = found.iter().map(|one| match several(one.service) {
            true => format!("{}-{}", one.service, one.number),
            false => one.service.to_owned(),
        });
        let known = names.collect::<BTreeSet<_>>().into_iter().collect::<Vec<_>>().join(", ");
        return Err(ComposeError::Unknown { file: file.to_owned(), name: name.to_owned(), known });
    };
    match one.container["State"].as_str().unwrap_or("unknown") {
        "running" => Ok(one),
        state => Err(ComposeError::Down {
            file: file.to_owned(),
            name: name.to_owned(),
            state: state.to_owned(),
        }),
    }
}

/// The ids of a container's networks.
fn networks(container: &Value) -> BTreeSet<String> {
    let all = container["NetworkSettings"]["Networks"].as_object();
    let ids = all.into_iter().flatten().filter_map(|(_, network)| network["NetworkID"].as_str());
    ids.map(str::to_owned).collect()
}

/// The interface of a network's bridge; nothing if it has none.
fn bridge(network: &Value) -> Option<String> {
    if network["Driver"].as_str()? != "bridge" {
        return None;
    }
    let given = network["Options"]["com.docker.network.bridge.name"].as_str().map(str::to_owned);
    given.or_else(|| Some(format!("br-{}", network["Id"].as_str()?.get(..12)?)))
}

/// Lets a container run that a run has killed or paused. One that is gone is none of its business.
pub fn set_right(engine: &Engine, container: &str) -> Result<(), EngineError> {
    let Some(known) = engine.inspect_if_there(container)? else { return Ok(()) };
    let state = |name: &str| known["State"][name].as_bool().unwrap_or(false);
    if state("Paused") {
        engine.act(container, "unpause")
    } else if !state("Running") && !state("Restarting") {
        engine.act(container, "start")
    } else {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::{FILES, FOLDER, bridge, is_of, real_path};
    use serde_json::json;

    use std::path::Path;

    #[test]
    fn containers_of_every_version_of_compose_are_found_by_their_file() {
        let container = |folder: &str, files: &str| {
            json!({ "Labels": {
                "com.docker.compose.project.working_dir": folder,
                "com.docker.compose.project.config_files": files,
                "com.docker.compose.oneoff": "False",
            }})
        };
        let file = Path::new("/home/me/shop/compose.yml");
        assert!(is_of(&container("/home/me/shop", "compose.yml"), file), "version 1");
        assert!(is_of(&container("/home/me/shop", "shop/compose.yml"), file), "from elsewhere");
        let both = "/home/me/shop/base.yml,/home/me/shop/compose.yml";
        assert!(is_of(&container("/home/me/shop", both), file), "version 2");
        assert!(!is_of(&container("/home/me/other", "compose.yml"), file));
        let directory = tempfile::tempdir().unwrap();
        let (real, link) = (directory.path().join("compose.yml"), directory.path().join("link"));
        std::fs::write(&real, "").unwrap();
        std::os::unix::fs::symlink(directory.path(), &link).unwrap();
        let linked = container(link.to_str().unwrap(), "compose.yml");
        assert!(is_of(&linked, &real.canonicalize().unwrap()), "through a link");
        let mut command = container("/home/me/shop", "compose.yml");
        command["Labels"]["com.docker.compose.oneoff"] = "True".into();
        assert!(!is_of(&command, file), "docker compose run");
    }

    #[test]
    fn only_a_bridge_has_an_interface() {
        let network = |driver: &str| json!({ "Id": "0123456789abcdef", "Driver": driver });
        assert_eq!(bridge(&network("bridge")).as_deref(), Some("br-0123456789ab"));
        assert_eq!(bridge(&network("macvlan")), None);
    }

    #[test]
    fn a_file_of_the_same_name_belongs_to_another_project() {
        for (directory, files, is_ours) in [
            ("/me/shop", "/me/shop/base.yml,/me/shop/shared/compose.yml", false),
            ("/me/shop", "/elsewhere/compose.yml", false),
            ("/me/shop", "base.yml,shared/compose.yml", false),
            ("/me/shop", "shared/compose.yml", false),
            ("/me/shop", "shop/base.yml,compose.yml", false),
            ("/me/shop", "../base.yml,compose.yml", false),
            ("/me/shop", "/me/shop/base.yml,compose.yml", false),
            ("/me/shop", "shop/base.yml,shop/compose.yml", true),
            ("/me/shop", "../shop/compose.yml", true),
            ("/me/shop", "./compose.yml", true),
            ("/me/shop/base", "base/base.yml,compose.yml", true),
        ] {
            let container = json!({ "Labels": { FOLDER: directory, FILES: files } });
            assert_eq!(is_of(&container, Path::new("/me/shop/compose.yml")), is_ours, "{files}");
        }
    }

    #[test]
    fn directories_that_link_to_one_file_are_separate_projects() {
        let directories = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let [real, link] = directories.each_ref().map(|it| it.path().join("compose.yml"));
        std::fs::write(&real, "").unwrap();
        std::os::unix::fs::symlink(&real, &link).unwrap();
        for (started, other) in [(&real, &link), (&link, &real)] {
            let container = json!({ "Labels": { FOLDER: started.parent(), FILES: started } });
            assert!(is_of(&container, &real_path(started).unwrap()));
            assert!(!is_of(&container, &real_path(other).unwrap()));
        }
    }
}
