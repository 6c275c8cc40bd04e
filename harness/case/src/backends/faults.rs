//! Which backends support a fault.

use super::{Backend, all_backends};
use nemesis::fault::Need;
use nemesis::registry::{FaultType, Feature, display_name};
use targets_core::environment::Capabilities;
use targets_linux::cluster::Deployment;

/// Why a backend never supports a fault for a user's program, or else for a bundled system.
pub(crate) fn why_never(
    backend: &dyn Backend,
    fault: &FaultType,
    is_program: bool,
) -> Option<String> {
    let why = match fault.feature {
        Some(Feature::Upgrade) if !is_program => Some("a bundled system has no second version"),
        Some(Feature::Membership) if !is_program => Some("for a bundled system, use `members`"),
        Some(Feature::Connections) if !backend.intercepts_connections(is_program) => {
            Some("it needs local or Docker nodes, or simulated programs; try `cut A to B`")
        }
        Some(Feature::Threads) if !is_program || !backend.schedules_threads() => {
            Some("it needs your own programs, with --on sim")
        }
        Some(Feature::Code) if !is_program || !backend.traces_code() => {
            Some("it needs your own native programs, with --on local")
        }
        Some(Feature::Deletion) if !is_program || !backend.deletes_nodes() => {
            Some("it needs existing pods, with --on k8s; see docs/guides/kubernetes.md")
        }
        _ if is_program && fault.needs.contains(&Need::Members) => {
            Some("only bundled systems support it; for your own, use remove-member")
        }
        _ => backend.refuses(fault, is_program),
    };
    fault.missing(&with_alternatives(backend.capabilities())).or(why.map(String::from))
}

/// The names of the backends that support a fault, for any of these values of `is_program`.
pub fn supporting(fault: &FaultType, programs: &[bool]) -> Vec<&'static str> {
    let supports = |backend: &&&dyn Backend| {
        programs.iter().any(|it| why_never(**backend, fault, *it).is_none())
    };
    all_backends().filter(supports).map(|backend| backend.name()).collect()
}

/// Why these nodes lack the feature that a fault needs.
pub fn missing_feature(deployment: &dyn Deployment, fault: &FaultType) -> Option<String> {
    match fault.feature? {
        Feature::Deletion => Some(format!("cannot delete pods: {}", deployment.lacks_deletion()?)),
        Feature::Upgrade if !deployment.upgrades_nodes() => {
            Some("only nodes that have `start` or `image` can be upgraded".to_owned())
        }
        Feature::Membership if !deployment.upgrades_nodes() => {
            Some("only nodes that have `start` or `image` can be removed".to_owned())
        }
        Feature::GracefulStop if !deployment.runs_commands() => {
            Some("these nodes cannot be stopped gracefully".to_owned())
        }
        _ => None,
    }
}

/// The warning about faults that were left out.
pub fn not_injected(reason: &str, names: &[&str]) -> String {
    let names = Vec::from_iter(names.iter().map(|name| display_name(name)));
    format!("{reason}\nnot injected for that reason: {}", names.join(", "))
}

/// What a fault needs of the machine.
pub fn requirements(fault: &FaultType) -> Vec<&'static str> {
    let of_need = |need| all_backends().filter_map(move |backend| backend.requirement(need));
    fault.needs.iter().copied().flat_map(of_need).collect()
}

/// A backend's capabilities, where each reason also names the backends that have the primitive.
pub(super) fn with_alternatives(mut capabilities: Capabilities) -> Capabilities {
    for (position, primitive) in primitives(&mut capabilities).into_iter().enumerate() {
        let Err(reason) = primitive else { continue };
        let has_it =
            |other: &&&dyn Backend| primitives(&mut other.capabilities())[position].is_ok();
        let others = all_backends().filter(has_it).map(|other| format!("--on {}", other.name()));
        *reason =
            format!("{reason}\nit is supported with {}", others.collect::<Vec<_>>().join(", "));
    }
    capabilities
}

fn primitives(capabilities: &mut Capabilities) -> [&mut Result<(), String>; 7] {
    let Capabilities { process, pause, links, clock, disk, pace, members, .. } = capabilities;
    [process, pause, links, clock, disk, pace, members]
}
