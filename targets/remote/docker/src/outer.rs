//! What happens outside: sandboxes and a controller are made, its words are passed on, and
//! everything is taken away again.

use super::compose::Services;
use super::engine::{self, Engine, EngineError};
use super::sandbox::{STOP_SIGNAL, sandbox, short};
use super::{
    CONTROLLER_LABEL, HostPaths, INSIDE, NAMESPACES_INSIDE, Own, Prepared, RUN_LABEL,
    SERVICES_LABEL, SOCKET_INSIDE, end_run, image, mount, mount_of_host, project,
};
use serde_json::{Value, json};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::mpsc::channel;
use std::sync::{Arc, OnceLock};
use targets_core::links::NodeId;
use targets_core::threads;

/// The commit and the job, which the controller's report names.
const CI_VARIABLES: [&str; 6] =
    ["GITHUB_SHA", "CI_COMMIT_SHA", "GIT_COMMIT", "GITHUB_JOB", "CI_JOB_NAME", "JOB_NAME"];

/// What the controller may do beside what every container may: enter namespaces, lay cables, hear
/// packets, write into the folder of whoever runs it, give the files to him, set the clocks of
/// nodes or find the networks of services by their processes, mount disks where nodes see them, and
/// kill test commands that time out.
const CAPABILITIES: [&str; 9] = [
    "SYS_ADMIN",
    "NET_ADMIN",
    "NET_RAW",
    "DAC_OVERRIDE",
    "CHOWN",
    "FOWNER",
    "SYS_PTRACE",
    "SYS_CHROOT",
    "KILL",
];

/// What the kernel asks for the disks of nodes through.
const DISKS: &str = "/dev/fuse";

/// What is to be run.
#[derive(Clone, Debug)]
pub struct Errand {
    /// The number of nodes.
    pub nodes: u8,
    /// The nodes, if they are services of somebody's compose file.
    pub services: Option<Services>,
    /// What its containers need, if the system is somebody's own.
    pub own: Option<Own>,
    /// The run's tag.
    pub tag: String,
    /// The run's folder, an absolute path.
    pub run: PathBuf,
    /// The folder that holds stored runs, an absolute path.
    pub store: PathBuf,
    /// Whose files the run makes: a user and a group.
    pub owner: (u32, u32),
    /// The command line, without the program.
    pub words: Vec<String>,
    /// See [`Prepared::secrets`].
    pub secrets: Vec<String>,
}

/// A controller that runs in its container. Dropped, it takes everything along that the run made.
#[derive(Debug)]
pub struct Controller {
    engine: Engine,
    id: String,
    tag: String,
    /// Containers without which the run cannot go on.
    sandboxes: Vec<String>,
    /// Set when its output has ended: why some of it is missing, if any is.
    output: Arc<OnceLock<Option<io::Error>>>,
}

/// What has ended a run, as seen from outside.
#[derive(Debug)]
pub enum Ended {
    /// The controller, with this exit code.
    Exited(u8),
    /// Somebody has ended the container that holds a network of the run.
    NetworkLost,
    /// The engine does not answer any more.
    EngineLost(EngineError),
}

impl Controller {
    /// Makes the sandboxes and starts the controller. Its output goes to ours, until it ends.
    ///
    /// # Errors
    /// What the engine refused; nothing is left behind.
    pub fn start(engine: &Engine, errand: &Errand) -> Result<Self, EngineError> {
        let image = image::ensure(engine)?;
        let (tag, engine) = (errand.tag.clone(), engine.clone());
        // From here on whatever exists is removed again.
        let mut controller =
            Self { engine, id: String::new(), tag, sandboxes: Vec::new(), output: Arc::default() };
        let (sandboxes, services) = match &errand.services {
            None => (controller.sandboxes(&image, errand)?, None),
            Some(services) => (Vec::new(), Some(controller.clients(&image, services)?)),
        };
        let clients = services.iter().map(|services: &Services| services.clients.clone());
        controller.sandboxes = sandboxes.iter().map(|(id, _)| id.clone()).chain(clients).collect();
        let (tag, run, owner) = (errand.tag.clone(), errand.run.clone(), errand.owner);
        let (own, secrets) = (errand.own.clone(), errand.secrets.clone());
        let prepared = Prepared { image, tag, run, owner, sandboxes, services, own, secrets };
        let name = format!("tribunal-{}-controller", short(&errand.tag));
        controller.id = controller.engine.create(&name, &controller.spec(errand, &prepared)?)?;
        let path =
            format!("/containers/{}/attach?stream=1&stdin=1&stdout=1&stderr=1", controller.id);
        let output =
            controller.engine.send("forward the output", "POST", &path, "text/plain", &[])?;
        controller.engine.act(&controller.id, "start")?;
        let forwarded = Arc::clone(&controller.output);
        threads::spawn("output", move || {
            let (mut stdout, stderr) = (Tolerant(io::stdout(), None), Tolerant(io::stderr(), None));
            // Its end is noticed by whoever waits for the container.
            let _ = engine::copy_streams(output.body, &mut stdout, stderr);
            let _ = forwarded.set(stdout.1.filter(|it| it.kind() != io::ErrorKind::BrokenPipe));
        });
        Ok(controller)
    }

    /// Sends it a signal, such as `SIGINT`.
    pub fn signal(&self, signal: &str) -> Result<(), EngineError> {
        self.engine.act(&self.id, &format!("kill?signal={signal}"))
    }

    /// Waits until the run is over, or cannot go on.
    pub fn wait(&self) -> Ended {
        let (sender, first) = channel();
        for id in std::iter::once(&self.id).chain(&self.sandboxes) {
            let (engine, sender, is_controller) =
                (self.engine.clone(), sender.clone(), *id == self.id);
            let path = format!("/containers/{id}/wait");
            threads::spawn("exit", move || {
                let ended = engine.call("wait for a container", "POST", &path, &Value::Null);
                let code = |ended: &Value| u8::try_from(ended["StatusCode"].as_u64()?).ok();
                // Only the first one matters.
                let _ = sender.send(match ended {
                    // An engine that ends has said nothing of the container.
                    Ok(Value::Null) => Ended::EngineLost(engine.lost()),
                    Err(error) => Ended::EngineLost(error),
                    Ok(ended) if is_controller => Ended::Exited(code(&ended).unwrap_or(70)),
                    Ok(_) => Ended::NetworkLost,
                });
            });
        }
        first.recv().expect("somebody waits for the controller")
    }

    /// Waits for the last output of a controller that has exited. Says why standard output lacks
    /// some, unless its reader has merely seen enough.
    pub fn lost_output(&self) -> Option<&io::Error> {
        self.output.wait().as_ref()
    }

    /// Removes every container of the run, and gives back what it has borrowed.
    pub fn clean_up(&self) -> Result<usize, EngineError> {
        end_run(&self.engine, &self.tag)
    }

    /// Makes the sandbox of clients who are to live in the network of these services. Its name is
    /// the project's, so that two runs cannot have the same services.
    fn clients(&self, image: &str, services: &Services) -> Result<Services, EngineError> {
        let name = format!("tribunal-{}-clients", services.project);
        let mut spec = sandbox(image, &self.tag, &services.network);
        spec["Labels"][SERVICES_LABEL] = services.nodes.join(",").into();
        let clients = self.engine.create(&name, &spec)?;
        self.engine.act(&clients, "start")?;
        Ok(Services { clients, ..services.clone() })
    }

    fn sandboxes(
        &self,
        image: &str,
        errand: &Errand,
    ) -> Result<Vec<(String, String)>, EngineError> {
        let one = |node: NodeId| {
            let name = format!("tribunal-{}-{node}-network", short(&errand.tag));
            let mut spec = sandbox(image, &errand.tag, "none");
            // A node has the host name of the container whose network it shares.
            spec["Hostname"] = node.to_string().into();
            // Some engines disable IPv6 in a container that has no network with it.
            if Path::new("/proc/sys/net/ipv6").exists() {
                spec["HostConfig"]["Sysctls"] = json!({ "net.ipv6.conf.all.disable_ipv6": "0" });
            }
            let id = self.engine.create(&name, &spec)?;
            self.engine.act(&id, "start")?;
            let known = self.engine.inspect(&id)?;
            let key = known["NetworkSettings"]["SandboxKey"].as_str().unwrap_or_default();
            Ok((id, key.to_owned()))
        };
        threads::at_once((0..errand.nodes).map(NodeId).collect(), one).into_iter().collect()
    }

    fn spec(&self, errand: &Errand, prepared: &Prepared) -> Result<Value, EngineError> {
        let key = prepared.sandboxes.first().map(|(_, key)| Path::new(key));
        let namespaces = key.and_then(Path::parent).unwrap_or(Path::new("/var/run/docker/netns"));
        let mut inside = prepared.clone();
        for (_, key) in &mut inside.sandboxes {
            *key = key.rsplit('/').next().unwrap_or_default().to_owned();
        }
        let inside = serde_json::to_string(&inside).expect("it holds nothing but data");
        let refuse = |error: io::Error| EngineError::Refused {
            what: "use the current directory".to_owned(),
            complaint: error.to_string(),
        };
        let folder = std::env::current_dir().map_err(refuse)?;
        let mut mounts = vec![
            mount(&errand.store, &errand.store, false),
            mount(self.engine.socket(), Path::new(SOCKET_INSIDE), false),
        ];
        let network = match &errand.services {
            None => {
                mounts.push(mount_of_host(namespaces, Path::new(NAMESPACES_INSIDE), true));
                "none"
            }
            // Their bridge is in the machine's own network.
            Some(services) => {
                mounts.extend(self.volume_mounts(services)?);
                "host"
            }
        };
        let entrypoint: Vec<&str> = std::iter::once(image::PROGRAM)
            .chain(errand.words.iter().map(String::as_str))
            .collect();
        let mut variables = vec![format!("{INSIDE}={inside}"), HostPaths::current().variable()];
        variables.extend(
            CI_VARIABLES.iter().filter_map(|it| Some(format!("{it}={}", std::env::var(it).ok()?))),
        );
        let mut spec = json!({
            "Image": prepared.image,
            "Entrypoint": entrypoint,
            "Env": variables,
            // Whatever the user's image says.
            "User": "0:0",
            "WorkingDir": folder,
            "Labels": { RUN_LABEL: errand.tag, CONTROLLER_LABEL: "" },
            "StopSignal": STOP_SIGNAL,
            "AttachStdin": true,
            "AttachStdout": true,
            "AttachStderr": true,
            "OpenStdin": true,
            "StdinOnce": true,
            "HostConfig": {
                "NetworkMode": network,
                "PidMode": "host",
                "CapDrop": ["ALL"],
                "CapAdd": CAPABILITIES,
                "Mounts": mounts,
            },
        });
        if let Some(own) = &errand.own {
            own.furnish(&mut spec);
        }
        let_mount_disks(&self.engine, &mut spec);
        // Clients get the names of nodes through a mount, too.
        spec["HostConfig"]["SecurityOpt"] = json!(["apparmor=unconfined"]);
        Ok(spec)
    }

    /// The directories around the volumes of a project that the run has started. A disk keeps its
    /// undo log beside its directory.
    fn volume_mounts(&self, services: &Services) -> Result<Vec<Value>, EngineError> {
        if !services.is_temporary() {
            return Ok(Vec::new());
        }
        let containers = project::containers(&self.engine, &services.project)?;
        let volumes = services
            .nodes
            .iter()
            .flat_map(|id| project::own_volumes(&self.engine, &containers, id));
        Ok(volumes
            .filter_map(|it| it.source.parent().map(|it| mount_of_host(it, it, false)))
            .collect())
    }
}

impl Drop for Controller {
    fn drop(&mut self) {
        // Whoever wants to know how it went calls `clean_up` before.
        let _ = self.clean_up();
    }
}

/// A writer that only keeps its first error. The connection that carries the controller's output
/// also holds its input open, so the run would end with it.
struct Tolerant<W>(W, Option<io::Error>);

impl<W: io::Write> io::Write for Tolerant<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = self.0.write_all(bytes).and_then(|()| self.0.flush());
        self.1 = self.1.take().or(written.err());
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Lets a container mount disks that fail, where the engine's machine has them. The engine's own
/// profile forbids every mount.
pub(super) fn let_mount_disks(engine: &Engine, spec: &mut Value) {
    let devices =
        json!([{ "PathOnHost": DISKS, "PathInContainer": DISKS, "CgroupPermissions": "rwm" }]);
    // This process may be in a container without the device, so only a start can tell.
    let starts_with_device = || {
        let tag = spec["Labels"][RUN_LABEL].as_str().unwrap_or_default();
        let mut trial = sandbox(spec["Image"].as_str().unwrap_or_default(), tag, "none");
        trial["HostConfig"]["Devices"] = devices.clone();
        let id = engine.create(&format!("tribunal-{}-fuse", short(tag)), &trial)?;
        engine.act(&id, "start").and(engine.remove(&id))
    };
    if Path::new(DISKS).exists() || starts_with_device().is_ok() {
        spec["HostConfig"]["Devices"] = devices;
        spec["HostConfig"]["SecurityOpt"] = json!(["apparmor=unconfined"]);
    }
}
