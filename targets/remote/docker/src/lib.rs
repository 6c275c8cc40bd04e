//! Docker: what the environment needs of the engine on this machine, and nothing more.
//!
//! ```text
//!   tribunal run --on docker          the outer process: an ordinary user who may talk to the engine
//!     |-- sandbox n1, n2, ...         containers that hold a network namespace each, and do nothing
//!     '-- controller                  the same program in a container; the cluster is built in there
//!           |-- cables into the sandboxes, the packet switch, clients, faults
//!           '-- node n1, n2, ...      containers in the network of their sandboxes: they die and return
//! ```
//!
//! Services of somebody's compose file have their own network. The controller then lives in the
//! machine's network, where their bridge is, and only the clients have a sandbox: in their network.
//!
//! A sandbox outlives its node, so the node's links and their faults survive its kills and
//! restarts. Everything carries the label [`RUN_LABEL`] with the run's tag; the outer process
//! removes what has it when the controller ends, however that ends. When the outer process dies,
//! the controller's standard input ends, and it gives up and removes its nodes and the sandboxes.
//!
//! `engine` talks to the engine's socket, `image` makes the image of this program, `compose` finds
//! services, `commands` runs programs in them, `logs` keeps their output, `outer` is what happens
//! outside, `tidy` takes it away again. `context` chooses the engine, `host_paths` translates paths
//! if the outer process is in a container, `project`, `addresses`, `copies` and `gate` are for
//! Compose projects that a run starts, and `shell` runs the commands of a system's file.

#![allow(missing_docs, reason = "for items that are not public API")]

pub mod addresses;
pub mod bridge;
pub mod commands;
pub mod compose;
pub(crate) mod container;
mod context;
pub mod copies;
mod deployment;
pub mod doctor;
pub mod engine;
pub mod gate;
mod host_paths;
mod image;
pub mod inside;
mod logs;
pub mod outer;
pub mod project;
mod recipe;
mod relay_watch;
mod sandbox;
mod shell;
pub mod task;
mod tidy;

pub use host_paths::HostPaths;
pub use shell::undo_in_container;
pub use tidy::{end_own_run, end_run};

use compose::Services;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::path::{Path, PathBuf};

/// The label of everything that belongs to a run; its value is the run's tag.
pub const RUN_LABEL: &str = "tribunal.run";
/// The label of the controller.
const CONTROLLER_LABEL: &str = "tribunal.controller";
/// The label of the sandbox that stands for services of somebody else: their containers' ids.
const SERVICES_LABEL: &str = "tribunal.services";

/// Where the controller finds the engine.
const SOCKET_INSIDE: &str = "/var/run/docker.sock";
/// Where the controller finds the network namespaces of the sandboxes.
const NAMESPACES_INSIDE: &str = "/netns";
/// The environment variable that tells a program that it is the controller in a container.
const INSIDE: &str = "TRIBUNAL_DOCKER";

/// What the outer process has prepared for the controller.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Prepared {
    /// The image of this program.
    pub image: String,
    /// The run's tag.
    pub tag: String,
    /// The run's folder; it has the same path inside and outside.
    pub run: PathBuf,
    /// Whose files the run makes: a user and a group.
    pub owner: (u32, u32),
    /// For each node its sandbox: the container's id, and the name of its network namespace.
    pub sandboxes: Vec<(String, String)>,
    /// The nodes, if they are services of somebody's compose file. There are no sandboxes then.
    #[serde(default)]
    pub services: Option<Services>,
    /// What containers need for a system of somebody's own.
    #[serde(default)]
    pub own: Option<Own>,
    /// The credentials of the services, which the controller masks in their output.
    #[serde(default)]
    pub secrets: Vec<String>,
}

/// What the containers of somebody's own system have beside this program: its nodes, and the
/// clients that are programs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Own {
    /// The image that they are made from; this program's own if there is none.
    pub image: Option<String>,
    /// This program, outside.
    pub program: PathBuf,
    /// The folder of the description. Everybody may read it, under the same path.
    pub folder: PathBuf,
    /// The environment variables that they are given. Their values are nobody's business.
    pub variables: Vec<String>,
}

impl Own {
    /// Adds all that to the description of a container.
    pub(crate) fn furnish(&self, spec: &mut Value) {
        let mut mounts = vec![mount(&self.folder, &self.folder, true)];
        if let Some(image) = &self.image {
            spec["Image"] = image.as_str().into();
            mounts.push(mount(&self.program, Path::new(image::PROGRAM), true));
        }
        let value = |name: &String| Some(format!("{name}={}", std::env::var(name).ok()?).into());
        extend(&mut spec["Env"], self.variables.iter().filter_map(value));
        extend(&mut spec["HostConfig"]["Mounts"], mounts);
    }
}

/// Adds to a list that may not be there yet.
pub(crate) fn extend(list: &mut Value, more: impl IntoIterator<Item = Value>) {
    if list.is_null() {
        *list = Value::Array(Vec::new());
    }
    list.as_array_mut().expect("it is a list").extend(more);
}

/// A folder or a file of the machine, as a container sees it.
fn mount(from: &Path, to: &Path, read_only: bool) -> Value {
    mount_of_host(&HostPaths::current().on_host(from), to, read_only)
}

/// The same for a path that the engine has named.
fn mount_of_host(from: &Path, to: &Path, read_only: bool) -> Value {
    json!({ "Type": "bind", "Source": from, "Target": to, "ReadOnly": read_only })
}

impl Prepared {
    /// What was prepared for this process, if it is a controller in a container.
    pub fn for_us() -> Option<Self> {
        serde_json::from_str(&std::env::var(INSIDE).ok()?).ok()
    }

    /// The network namespace of a node's sandbox.
    pub fn namespace(&self, node: usize) -> PathBuf {
        PathBuf::from(NAMESPACES_INSIDE).join(&self.sandboxes[node].1)
    }
}
