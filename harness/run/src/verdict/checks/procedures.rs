//! What a run cannot conclude if a procedure or an upgrade has stayed incomplete.

use super::{Finding, Run, doubt};
use crate::verdict::recovery::interrupted_procedure;
use checkers_core::reason::Reason;
use harness_config::terminal::screen::harmless_sentence;

pub(super) fn procedures(run: &Run<'_>) -> Option<Finding> {
    let fault = interrupted_procedure(run.case?, run.history).filter(|it| it.applied.is_some())?;
    let why = harmless_sentence(&format!(
        "{} did not finish, so later violations do not count: {}",
        fault.name, fault.result
    ));
    let why = why + " (see commands.log; with `retry = true`, a command is repeated)";
    Some(doubt("procedures", Reason::CommandFailed, why))
}

/// An upgrade of a spare node tests nothing until that node joins.
pub(super) fn upgrades(run: &Run<'_>) -> Option<Finding> {
    let model = run.history.model();
    let upgrades = model.observed_faults().filter(|it| it.name == "upgrade");
    let are_unused = upgrades.map(|upgrade| {
        let mut outside = model.outsiders_at(upgrade.began.index);
        outside.retain(|node| {
            !model.memberships.iter().any(|it| it.0 > upgrade.began && it.1 == **node)
        });
        upgrade.action.iter().flat_map(|it| &it.nodes).any(|it| outside.contains(&it))
    });
    let why = "only nodes outside the cluster were upgraded, and none of them joined".to_owned();
    are_unused.min()?.then(|| doubt("upgrades", Reason::NotInjected, why))
}
