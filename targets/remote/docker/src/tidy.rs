//! Taking away what a run has made, and giving back what it has borrowed.

use super::engine::{Engine, EngineError};
use super::{CONTROLLER_LABEL, RUN_LABEL, SERVICES_LABEL, compose};
use serde_json::Value;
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
    let removed = each(&ids(0), |id| engine.remove(id));
    let services: Vec<String> = found.iter().flat_map(borrowed).collect();
    let given_back = each(&services, |id| compose::set_right(engine, id));
    removed?;
    // Otherwise the sandbox is kept, for whoever tries again.
    given_back?;
    each(&ids(1), |id| engine.remove(id))?;
    each(&ids(2), |id| engine.remove(id))?;
    Ok(found.len())
}

/// Does something to all of them at once; says the first error.
fn each(
    ids: &[String],
    act: impl Fn(&str) -> Result<(), EngineError> + Sync,
) -> Result<(), EngineError> {
    threads::at_once(ids.iter().map(String::as_str).collect(), act).into_iter().collect()
}
