//! The systemd units that stop when a service dies. Starting the service does not start them again.

use super::command::{ScriptError, run_script, sudo};
use super::discovery::control_group;
use super::selector::Selector;
use std::collections::BTreeSet;

/// The properties that name the units which stop when a unit dies; see systemd.unit(5).
const STOPPED_BY_DEATH: &str = "BoundBy,PropagatesStopTo";

/// The same when systemd stops a unit.
const STOPPED_BY_JOB: &str = "BoundBy,PropagatesStopTo,RequiredBy,RequisiteOf,ConsistsOf";

/// The unit that `runs` names, or else the one in which the service's processes are.
pub(super) fn of_service(selector: &Selector, pids: &[i32]) -> Option<String> {
    if let Selector::Unit(unit) = selector {
        return Some(unit.clone());
    }
    let group = control_group(*pids.first()?)?;
    group
        .strip_prefix("/system.slice/")?
        .split('/')
        .find(|it| it.ends_with(".service"))
        .map(str::to_owned)
}

/// The active units that would stop with the service.
pub(super) fn dependents(
    selector: &Selector,
    pids: &[i32],
) -> Result<BTreeSet<String>, ScriptError> {
    let Some(unit) = of_service(selector, pids) else { return Ok(BTreeSet::new()) };
    match find_dependents(&unit, show) {
        // A container may see the control groups of its host, but not its systemd.
        Err(_) if !matches!(selector, Selector::Unit(_)) => Ok(BTreeSet::new()),
        found => found,
    }
}

fn find_dependents(
    service: &str,
    show: impl Fn(&str, &str) -> Result<String, ScriptError>,
) -> Result<BTreeSet<String>, ScriptError> {
    let (mut found, mut queue) = (BTreeSet::new(), vec![(service.to_owned(), STOPPED_BY_DEATH)]);
    while let Some((unit, properties)) = queue.pop() {
        // Names with a backslash are printed in quotes.
        for other in shlex::Shlex::new(&show(&unit, properties)?) {
            if other != service
                && !found.contains(&other)
                && is_active(&show(&other, "ActiveState")?)
            {
                found.insert(other.clone());
                queue.push((other, STOPPED_BY_JOB));
            }
        }
    }
    Ok(found)
}

/// Starts units, and returns the first failure. One that looks active may have a stop job queued,
/// which the start replaces.
pub(super) fn start(units: &BTreeSet<String>) -> Result<(), ScriptError> {
    let mut result = Ok(());
    for unit in units {
        let (sudo, name) = (sudo(), shlex::try_quote(unit).unwrap_or_default());
        let started = run_script(&format!(
            "{sudo}systemctl reset-failed -- {name}; {sudo}systemctl start --no-block -- {name}"
        ));
        if started.is_err() && !show(unit, "ActiveState").is_ok_and(|state| is_active(&state)) {
            result = result.and(started.map(drop));
        }
    }
    result
}

fn show(unit: &str, properties: &str) -> Result<String, ScriptError> {
    let unit = shlex::try_quote(unit).unwrap_or_default();
    run_script(&format!("systemctl show --value -p {properties} -- {unit}"))
}

fn is_active(state: &str) -> bool {
    ["active", "activating", "reloading"].contains(&state.trim())
}

#[cfg(test)]
mod tests {
    use super::find_dependents;

    #[test]
    fn only_active_units_that_a_death_stops_are_dependents() {
        let property = |unit: &str, name: &str| match (unit, name) {
            ("db", "BoundBy") => "exporter backup",
            ("db", "RequiredBy") => "app",
            ("exporter", "RequiredBy") => r#"db "a\\x2db""#,
            ("backup", "ActiveState") => "inactive",
            (_, "ActiveState") => "active",
            _ => "",
        };
        let show = |unit: &str, names: &str| {
            Ok(names.split(',').flat_map(|name| [property(unit, name), "\n"]).collect())
        };
        assert_eq!(Vec::from_iter(find_dependents("db", show).unwrap()), [r"a\x2db", "exporter"]);
        assert!(find_dependents("app", show).unwrap().is_empty());
    }
}
