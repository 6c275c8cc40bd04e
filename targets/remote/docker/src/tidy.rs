//! Taking away what a run has made, and giving back what it has borrowed.

use super::engine::{Engine, EngineError};
use super::{CONTROLLER_LABEL, RUN_LABEL, SERVICES_LABEL, compose, image, sandbox, task};
use serde_json::{Value, json};
use targets_core::threads;

/// Removes the containers of a run, and lets services of others go on that it has killed or paused.
/// Says how many were removed.
///
/// The controller goes first, and with it whatever it did to links. The sandbox that says which
/// services the run has borrowed goes last: should this be interrupted, the next one still knows.
///
/// # Errors
/// The first thing that did not work; the others are done.
pub fn end_run(engine: &Engine, tag: &str) -> Result<usize, EngineError> {
    end(engine, tag, false)
}

/// The same by the run's own controller, which goes last.
///
/// # Errors
/// As of [`end_run`]. If all goes well it does not return.
pub fn end_own_run(engine: &Engine, tag: &str) -> Result<usize, EngineError> {
    end(engine, tag, true)
}

fn end(engine: &Engine, tag: &str, controller_last: bool) -> Result<usize, EngineError> {
    let found = engine.containers(&format!("{RUN_LABEL}={tag}"))?;
    let borrowed = |container: &Value| -> Vec<String> {
        let ids = container["Labels"][SERVICES_LABEL].as_str().unwrap_or_default();
        ids.split(',').filter(|id| !id.is_empty()).map(str::to_owned).collect()
    };
    let stage = |container: &Value| match container["Labels"][CONTROLLER_LABEL].is_string() {
        true if controller_last => 2,
        _ if !borrowed(container).is_empty() => 1,
        _ => 0,
    };
    let ids = |wanted: i32| -> Vec<String> {
        let of_stage = found.iter().filter(|container| stage(container) == wanted);
        of_stage.map(|one| one["Id"].as_str().unwrap_or_default().to_owned()).collect()
    };
    let services: Vec<String> = found.iter().flat_map(borrowed).collect();
    let mut controllers = found.iter().filter(|it| it["Labels"][CONTROLLER_LABEL].is_string());
    let may_have_watches = services.len() > 1
        && !controller_last
        && controllers.any(|it| ends_by_force(engine, it["Id"].as_str().unwrap_or_default()));
    let removed = each(&ids(0), |id| engine.remove(id));
    let mut given_back = each(&services, |id| compose::set_right(engine, id));
    if may_have_watches {
        given_back = given_back.and(remove_socket_watches(engine, tag, &services));
    }
    removed?;
    // Otherwise the sandbox is kept, for whoever tries again.
    given_back?;
    each(&ids(1), |id| engine.remove(id))?;
    each(&ids(2), |id| engine.remove(id))?;
    Ok(found.len())
}

/// Whether a controller was killed, or will be by its removal.
fn ends_by_force(engine: &Engine, controller: &str) -> bool {
    let Ok(known) = engine.inspect(controller) else { return false };
    known["State"]["Running"] == true || known["State"]["ExitCode"] == 128 + nix::libc::SIGKILL
}

/// The mounts with which a cut watches shared socket files outlive a controller that is killed.
fn remove_socket_watches(
    engine: &Engine,
    tag: &str,
    services: &[String],
) -> Result<(), EngineError> {
    let mut processes = Vec::new();
    for id in services {
        processes.extend(engine.inspect_if_there(id)?.map(|it| it["State"]["Pid"].to_string()));
    }
    let removal = format!("{}={}", task::REMOVE_SOCKET_WATCHES, processes.join(","));
    let capabilities = ["SYS_ADMIN", "SYS_CHROOT", "SYS_PTRACE", "DAC_OVERRIDE"];
    let mut spec = task::spec(&image::ensure(engine)?, tag, &removal, &capabilities);
    spec["HostConfig"]["SecurityOpt"] = json!(["apparmor=unconfined"]);
    spec["HostConfig"]["AutoRemove"] = true.into();
    let name = format!("tribunal-{}-cleanup", sandbox::short(tag));
    task::run(engine, &name, &spec, "remove the watches of socket files").map(drop)
}

/// Does something to all of them at once; says the first error.
fn each(
    ids: &[String],
    act: impl Fn(&str) -> Result<(), EngineError> + Sync,
) -> Result<(), EngineError> {
    threads::at_once(ids.iter().map(String::as_str).collect(), act).into_iter().collect()
}
