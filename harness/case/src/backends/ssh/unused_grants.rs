//! The kinds of faults that an inventory grants and a run has not injected. A grant only permits a
//! fault, but a reader easily takes it for a part of the test.

use checkers_core::history::fault_action::FaultKind;
use checkers_core::history::model::{Effect, FaultSpan};
use nemesis::catalogue::Class;
use nemesis::fault::Need;
use nemesis::registry::{self, FaultType};
use targets_ssh::{Host, Hosts};

/// `commands` are the names of the faults in the system's file.
pub(super) fn describe(hosts: &Hosts, faults: &[FaultSpan], commands: &[&str]) -> Option<String> {
    let is_injected =
        |it: &&FaultSpan| matches!(it.effect, Effect::Installed | Effect::Indeterminate);
    let injected = || faults.iter().filter(is_injected);
    // A verb such as `isolate` has only a kind, and a fault of several steps has several needs.
    let used = |kinds: &[FaultKind], is_match: &dyn Fn(&FaultType) -> bool| {
        injected().any(|fault| {
            fault.action.as_ref().is_some_and(|action| kinds.contains(&action.kind))
                || registry::find(&fault.name).is_some_and(is_match)
        })
    };
    let needed = |kinds: &[FaultKind], need: Need| used(kinds, &|it| it.needs.contains(&need));
    let corrupts = |it: &FaultType| it.entry().is_some_and(|entry| entry.class == Class::Corrupt);
    let (grants, settings) = (hosts.grants(), || hosts.hosts.iter().map(Host::settings));
    let granted_and_used = [
        ("kill", grants.kill, needed(&[FaultKind::Crash, FaultKind::Power], Need::Process)),
        ("pause", grants.pause, needed(&[FaultKind::Pause], Need::Pause)),
        ("clock", grants.clock, needed(&[FaultKind::Clock], Need::Clock)),
        ("links", grants.links, needed(&[FaultKind::Partition, FaultKind::Network], Need::Links)),
        ("corrupt", settings().all(|it| it.may_corrupt), used(&[], &corrupts)),
        (
            "power",
            settings().all(|it| it.power.is_some()),
            used(&[FaultKind::Power], &FaultType::is_power_failure),
        ),
        (
            "commands",
            !commands.is_empty() && settings().all(|it| it.may_run_commands),
            injected().any(|fault| commands.contains(&fault.name.as_str())),
        ),
    ];
    let unused =
        granted_and_used.into_iter().filter(|(_, is_granted, is_used)| *is_granted && !is_used);
    let names = Vec::from_iter(unused.map(|(name, ..)| name)).join(", ");
    (!names.is_empty())
        .then(|| format!("faults that the inventory grants, but this run did not inject: {names}"))
}
