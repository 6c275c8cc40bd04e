//! The assertions of Compose services, read through the file systems of their containers.
//!
//! A project that was started for the run has one directory for each container below
//! [`MOUNT_POINT`]. Any other project has to set the variables itself, and its files are only read.

use serde_json::Value;
use std::collections::BTreeSet;
use std::fs::File;
use std::io;
use std::os::fd::AsRawFd;
use std::path::Path;
use std::time::{Duration, Instant};
use targets_clients::assertions::output::{FALLBACK_FILE, OUTPUT_DIRECTORY, OUTPUT_FILE};
use targets_clients::assertions::records::Findings;
use targets_clients::assertions::spool::{Collector, Source};
use targets_clients::assertions::tail::Tail;
use targets_docker::compose;
use targets_docker::engine::Engine;
use targets_docker::inside::ContainerView;

/// Where every service of a project that is started for a run mounts the same directory.
pub const MOUNT_POINT: &str = "/tribunal-assertions";

/// How often the engine is asked for a container that does not run.
const LOOK_AGAIN_AFTER: Duration = Duration::from_millis(200);

/// The running services of a Compose file whose assertions cannot be collected.
///
/// # Errors
/// The engine does not answer.
pub fn services_without_output(file: &Path) -> io::Result<Vec<String>> {
    let (_, services) = services(file)?;
    let silent = services.into_iter().filter(|service| service.files.is_empty());
    Ok(Vec::from_iter(BTreeSet::from_iter(silent.map(|service| service.name))))
}

pub(super) fn collect(file: &Path) -> io::Result<Vec<Collector>> {
    let (engine, services) = services(file)?;
    let is_mounted = |service: &&Service| {
        service.files.iter().any(|file| Path::new(file).starts_with(MOUNT_POINT))
    };
    let mounted: Vec<&Service> = services.iter().filter(is_mounted).collect();
    if !mounted.is_empty() {
        // One container shows them all, including services that have exited.
        let open = |service: &&Service| {
            ContainerView::of(&engine, &service.container)?.open_directory(MOUNT_POINT)
        };
        let root = mounted.iter().map(open).reduce(Result::or).expect("there is one")?;
        return collect_mounted(&root, &mounted);
    }
    let followed = services.into_iter().filter(|service| !service.files.is_empty());
    let follow = |Service { name, container, files }| {
        let files = Vec::into_iter(files).map(|path| (path, Tail::default())).collect();
        let (engine, looked) = (engine.clone(), Instant::now());
        let view = Some(ContainerView::of(&engine, &container)?);
        Collector::start(&name, move || {
            Ok(vec![Followed { engine, container, view, looked, files }])
        })
    };
    followed.map(follow).collect()
}

fn collect_mounted(root: &File, running: &[&Service]) -> io::Result<Vec<Collector>> {
    let root = Path::new("/proc/self/fd").join(root.as_raw_fd().to_string());
    let sees_directory = |service: &Service| {
        let files =
            service.files.iter().filter_map(|it| Path::new(it).strip_prefix(MOUNT_POINT).ok());
        files.filter_map(Path::parent).all(|directory| root.join(directory).is_dir())
    };
    if let Some(service) = running.iter().find(|service| !sees_directory(service)) {
        return Err(io::Error::other(format!(
            "the service {} cannot see its directory; the store must have the same path on the \
             Docker host",
            service.name
        )));
    }
    let mut collectors = Vec::new();
    for entry in std::fs::read_dir(root)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            let service = entry.file_name().to_string_lossy().into_owned();
            collectors.push(Collector::in_directory(&service, File::open(entry.path())?)?);
        }
    }
    Ok(collectors)
}

struct Service {
    name: String,
    container: String,
    /// Where its programs write assertions.
    files: Vec<String>,
}

fn services(file: &Path) -> io::Result<(Engine, Vec<Service>)> {
    let engine = Engine::find().map_err(io::Error::other)?;
    let running = compose::running_replicas(&engine, file).map_err(io::Error::other)?;
    let service = |(name, container): (String, String)| {
        let known = engine.inspect(&container).map_err(io::Error::other)?;
        Ok(Service { name, container, files: output_files(&known["Config"]) })
    };
    let services = running.into_iter().map(service).collect::<io::Result<_>>()?;
    Ok((engine, services))
}

/// The files that the environment of a container names, without streams such as `/dev/stdout`.
fn output_files(config: &Value) -> Vec<String> {
    let variables = config["Env"].as_array().into_iter().flatten().filter_map(Value::as_str);
    let named = variables.filter_map(|variable| match variable.split_once('=')? {
        (_, "") => None,
        (OUTPUT_FILE, file) => Some(file.to_owned()),
        (OUTPUT_DIRECTORY, directory) => Some(format!("{directory}/{FALLBACK_FILE}")),
        _ => None,
    });
    let base = Path::new("/").join(config["WorkingDir"].as_str().unwrap_or_default());
    let is_stream = |path: &Path| {
        path.starts_with("/proc") || (path.starts_with("/dev") && !path.starts_with("/dev/shm"))
    };
    let files = named.map(|file| base.join(file)).filter(|path| !is_stream(path));
    files.map(|path| path.to_string_lossy().into_owned()).collect()
}

/// The files that a service chose itself. None is held open, so that its container can stop.
struct Followed {
    engine: Engine,
    container: String,
    view: Option<ContainerView>,
    looked: Instant,
    files: Vec<(String, Tail)>,
}

impl Followed {
    fn look_again(&mut self) {
        self.view = ContainerView::of(&self.engine, &self.container).ok();
        self.looked = Instant::now();
    }

    fn read_files(&mut self, findings: &mut Findings) {
        let Some(view) = &self.view else { return };
        for (path, tail) in &mut self.files {
            match view.open_file(path) {
                Ok(file) => tail.read(&file, findings),
                // Nothing was asserted yet, or the container is stopping.
                Err(error) if error.kind() == io::ErrorKind::NotFound || !view.runs() => {}
                Err(error) => findings.note_unchecked(&format!("{path}: {error}")),
            }
        }
    }
}

impl Source for Followed {
    fn read(&mut self, findings: &mut Findings) {
        let runs = self.view.as_ref().is_some_and(ContainerView::runs);
        if !runs && self.looked.elapsed() > LOOK_AGAIN_AFTER {
            self.look_again();
        }
        self.read_files(findings);
    }

    fn finish(&mut self, findings: &mut Findings) {
        self.look_again();
        self.read_files(findings);
        for (_, tail) in &mut self.files {
            tail.finish(findings);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::output_files;
    use serde_json::json;

    #[test]
    fn the_environment_of_a_container_names_its_files() {
        let files =
            |variable: &str| output_files(&json!({ "Env": [variable], "WorkingDir": "/app" }));
        assert_eq!(files("ANTITHESIS_SDK_LOCAL_OUTPUT=out.json"), ["/app/out.json"]);
        assert_eq!(files("ANTITHESIS_OUTPUT_DIR=/out"), ["/out/sdk.jsonl"]);
        assert!(files("ANTITHESIS_SDK_LOCAL_OUTPUT=/dev/stdout").is_empty());
        assert!(files("PATH=/bin").is_empty());
    }
}
