//! What the engine of this machine grants, tried out and not guessed.

use super::engine::{Engine, EngineError};
use super::{end_run, image, outer, sandbox, task};
use serde_json::Value;

/// One piece of what runs in containers need.
#[derive(Debug)]
pub struct Finding {
    /// What it is.
    pub piece: &'static str,
    /// What needs it.
    pub needed_for: &'static str,
    /// What was seen, or why it cannot be had.
    pub state: Result<String, String>,
}

/// Tries everything, and removes what it made. What stands behind a piece that is missing is not
/// tried. The tag marks the containers as the caller's.
pub fn examine(tag: &str) -> Vec<Finding> {
    let mut findings = Vec::new();
    let mut add = |piece, needed_for, state: Result<String, EngineError>| {
        let state = state.map_err(|error| error.to_string());
        let works = state.is_ok();
        findings.push(Finding { piece, needed_for, state });
        works
    };
    let engine = match Engine::find() {
        Ok(engine) => engine,
        Err(error) => {
            add("engine", "everything", Err(error));
            return findings;
        }
    };
    let version = engine.call("report its version", "GET", "/version", &Value::Null);
    let version = version.map(|known| {
        let word = |name: &str| known[name].as_str().unwrap_or("unknown").to_owned();
        format!("Docker {}, API {}, {}", word("Version"), word("ApiVersion"), word("Os"))
    });
    if !add("engine", "everything", version) {
        return findings;
    }
    let image = image::ensure(&engine);
    let name = image.as_ref().map_or_default(Clone::clone);
    if !add("image", "the controller and every node", image) {
        return findings;
    }
    let made = sandbox(&engine, &name, tag);
    let id = made.as_ref().map_or_default(Clone::clone);
    let namespace = made.and_then(|id| {
        let known = engine.inspect(&id)?;
        Ok(known["NetworkSettings"]["SandboxKey"].as_str().unwrap_or("not reported").to_owned())
    });
    if add("network sandbox", "link faults", namespace) {
        let paused = engine.act(&id, "pause").and_then(|()| engine.act(&id, "unpause"));
        add("pause", "pause faults", paused.map(|()| "pause and resume work".to_owned()));
    }
    let bridge = try_out(&engine, &name, tag, "bridge", &["NET_ADMIN", "NET_RAW"]);
    add("bridge links", "Compose services", bridge);
    let clock = try_out(&engine, &name, tag, "clock", &["SYS_PTRACE"]);
    add("clocks", "clock faults", clock);
    let disk = try_out(&engine, &name, tag, "disk", &["SYS_ADMIN"]);
    add("disks", "disk faults and power failures", disk);
    let removed = end_run(&engine, tag);
    add("removal", "cleanup after a run", removed.map(|count| format!("{count} containers")));
    findings
}

/// Has a container with rights of a controller try whether it could do something.
fn try_out(
    engine: &Engine,
    image: &str,
    tag: &str,
    what: &str,
    rights: &[&str],
) -> Result<String, EngineError> {
    let mut spec = task::spec(image, tag, what, rights);
    // A run with somebody's services gets no disks, nor the rights that they take.
    if what != "bridge" {
        outer::let_mount_disks(engine, &mut spec);
    }
    let name = format!("tribunal-{}-{what}", sandbox::short(tag));
    task::run(engine, &name, &spec, &format!("grant the required privileges ({what})"))
}

fn sandbox(engine: &Engine, image: &str, tag: &str) -> Result<String, EngineError> {
    let spec = sandbox::sandbox(image, tag, "none");
    let id = engine.create(&format!("tribunal-{}", sandbox::short(tag)), &spec)?;
    engine.act(&id, "start")?;
    Ok(id)
}
