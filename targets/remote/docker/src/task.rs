//! Short tasks that need some of a controller's privileges, each in a container of its own.

use super::engine::{Engine, EngineError, copy_streams};
use super::{bridge, image, sandbox};
use serde_json::{Value, json};
use targets_linux::{clock, disk, remove_socket_watches};

/// Is followed by `=` and the ids of processes, with commas between them.
pub(super) const REMOVE_SOCKET_WATCHES: &str = "remove-socket-watches";

/// A container for a task of [`perform`], which sees the machine's network and processes.
pub(super) fn spec(image: &str, tag: &str, task: &str, capabilities: &[&str]) -> Value {
    let mut spec = sandbox::sandbox(image, tag, "host");
    spec["Entrypoint"] = json!([image::PROGRAM, "attempt", task]);
    spec["HostConfig"]["PidMode"] = "host".into();
    spec["HostConfig"]["CapAdd"] = json!(capabilities);
    spec
}

/// Runs such a container to its end, and returns its output. An error names `purpose`.
pub(super) fn run(
    engine: &Engine,
    name: &str,
    spec: &Value,
    purpose: &str,
) -> Result<String, EngineError> {
    let id = engine.create(name, spec)?;
    let path = format!("/containers/{id}/attach?stream=1&stdout=1&stderr=1");
    let attached = engine.send("forward the output", "POST", &path, "text/plain", &[])?;
    let exit = engine.wait_for_next_exit(&id)?;
    engine.act(&id, "start")?;
    let mut output = Vec::new();
    // What was written before the connection broke will do.
    let _ = copy_streams(attached.body, &mut output, std::io::sink());
    let output = String::from_utf8_lossy(&output).trim().to_owned();
    match exit.exit_code() {
        0 => Ok(output),
        _ => Err(EngineError::Refused { what: purpose.to_owned(), complaint: output }),
    }
}

/// Performs a task inside of its container, in a process that ends then. Says what has worked.
///
/// # Errors
/// What is missing.
pub fn perform(task: &str) -> Result<&'static str, String> {
    match task.split_once('=').unwrap_or((task, "")) {
        ("bridge", _) => bridge::try_out().map(|()| "nftables supports bridge tables"),
        ("clock", _) => clock::try_out().map(|()| "the clock of a process was set"),
        ("disk", _) => disk::try_out().map(|()| "a disk was mounted"),
        (REMOVE_SOCKET_WATCHES, processes) => {
            let mut processes = processes.split(',').filter_map(|it| it.parse().ok());
            processes.try_for_each(remove_socket_watches).map_err(|error| error.to_string())?;
            Ok("no socket file is watched")
        }
        _ => Err(format!("unknown task {task:?}")),
    }
}
