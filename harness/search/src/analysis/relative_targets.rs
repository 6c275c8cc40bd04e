//! Names the nodes of a recorded fault by their relation to the leader and to earlier faults. Pure.
//!
//! Each real run elects another leader, so `kill the leader; kill n2` is a different chain in each.

use harness_run::verdict::injected::TimedStep;
use nemesis::registry::{FaultType, Feature};
use nemesis::scenario::Roster;
use nemesis::scenario::step::{Action, Relative, StepKind, Target};
use std::collections::BTreeSet;

/// For a step that follows these others, among equal nodes; nothing if it keeps its own target.
pub(crate) fn with_relative_target(
    step: &TimedStep,
    earlier: &[TimedStep],
    roster: &Roster,
) -> Option<StepKind> {
    let StepKind::Inject { action, target, length_ms } = &step.kind else { return None };
    let action = match (action, target) {
        (Action::Isolate(Some(Target::Nodes(other))), Target::Nodes(one))
            if one.len() + other.len() == roster.labels.len() =>
        {
            Action::Isolate(None)
        }
        (Action::Isolate(Some(_)), _) => return None,
        // Nodes with different versions are not equal: `a follower` could be one node twice.
        _ if action.setting_argument().is_some() => return None,
        (_, Target::Nodes(_) | Target::Follower)
            if action.as_verb().is_some()
                || action.is(FaultType::is_shutdown)
                || action.uses(Feature::Code) =>
        {
            action.clone()
        }
        _ => return None,
    };
    Some(StepKind::Inject {
        action,
        target: relative_target(step, earlier, roster)?,
        length_ms: *length_ms,
    })
}

fn relative_target(step: &TimedStep, earlier: &[TimedStep], roster: &Roster) -> Option<Target> {
    let nodes = roster.labels.len();
    // These are the faults that the steps of a scenario can refer to.
    let earlier =
        earlier.iter().filter(|it| !it.is_at_startup() && (1..nodes).contains(&it.victims.len()));
    let previous = earlier.clone().next_back();
    let active = earlier.filter(|it| it.healed_ms > step.start_ms);
    let affected = BTreeSet::from_iter(active.chain(previous).flat_map(|it| &it.victims));
    let are_new = previous.is_some() && step.victims.iter().all(|it| !affected.contains(it));
    let has_leader = step.leader.as_ref().map(|it| step.victims.contains(it));
    Some(match (step.victims.len(), has_leader) {
        (0, _) => return None,
        (count, _) if count == nodes => Target::Nodes(roster.victims()),
        (1, Some(true)) => Target::Leader,
        _ if previous.is_some_and(|it| it.victims == step.victims) => {
            Target::Relative(Relative::Same)
        }
        // If earlier faults end sooner in a repetition, `the others` would be more nodes.
        (1, _) if are_new && 1 + affected.len() == nodes => Target::Relative(Relative::Another),
        (count, _) if are_new && count + affected.len() == nodes => {
            Target::Relative(Relative::Others)
        }
        (1, Some(false)) => Target::Follower,
        (1, None) if are_new => Target::Relative(Relative::Another),
        (count, Some(false)) if count + 1 == nodes => Target::Relative(Relative::Followers),
        _ => return None,
    })
}
