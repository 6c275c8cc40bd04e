//! Which faults and neutral operations come between the views of a run, and in which round. Pure.

use crate::verdict::injected::timed_steps;
use checkers_core::history::History;
use harness_case::TestCase;
use nemesis::registry::{self, Verb};
use nemesis::scenario::step::{Action, StepKind, Target};

/// So many different crashes of the main phase are repeated.
const STEPS_MAX: usize = 4;

/// Those of `--set across`, or else the crashes and restarts of the main phase: the run has shown
/// that those are possible and allowed.
pub(super) fn steps_of(case: &TestCase, history: &History) -> Vec<String> {
    if let Some(requested) = case.requested_transitions() {
        return requested;
    }
    let (roster, mut steps) = (case.roster(), Vec::new());
    let injected = timed_steps(history, &case.plan, &roster).into_iter();
    for step in injected.filter(|it| !it.victims.is_empty() && case.checks().enforces("durability"))
    {
        let action = match registry::class_of(&step.fault) {
            class if class == Verb::KILL.name => Action::Kill,
            class if class == Verb::POWER_OFF.name => Action::PowerOff(None),
            _ if step.fault == registry::RESTART.name => Action::named(&registry::RESTART),
            _ => continue,
        };
        let nodes = Vec::from_iter(step.victims.iter().copied());
        let outsiders = history.model().outsiders();
        if nodes.iter().all(|it| !outsiders.contains(&&roster.labels[usize::from(it.0)].name)) {
            let order = (nodes.len(), action == Action::PowerOff(None));
            let kind = StepKind::Inject { action, target: Target::Nodes(nodes), length_ms: None };
            steps.push((order, kind.print(&roster)));
        }
    }
    // The strongest come first, since a replica may repair what a single node has lost.
    let distinct = std::collections::BTreeSet::from_iter(steps).into_iter().rev();
    distinct.take(STEPS_MAX).map(|(_, text)| text).collect()
}

/// An upgrade cannot be undone.
pub(super) fn can_be_repeated(step: &str) -> bool {
    step.split(' ').next() != Some(registry::UPGRADE.name)
}

/// What one of so many turns gets: each gets something, and each item has a turn.
pub(super) fn share_of<T: Clone>(items: &[T], (turn, turns): (usize, usize)) -> Vec<T> {
    let positions = (turn..items.len().max(turns)).step_by(turns);
    positions.filter_map(|at| items.get(at.checked_rem(items.len())?).cloned()).collect()
}

/// The same for steps. The last turn has the number 0, and gets those that cannot be repeated.
pub(super) fn share_of_steps(steps: &[String], turn: (usize, usize)) -> Vec<String> {
    let (repeatable, last): (Vec<_>, Vec<_>) =
        steps.iter().cloned().partition(|it| can_be_repeated(it));
    [share_of(&repeatable, turn), if turn.0 == 0 { last } else { Vec::new() }].concat()
}

#[cfg(test)]
mod tests {
    use super::share_of_steps;

    #[test]
    fn every_step_has_a_turn_and_an_upgrade_only_the_last() {
        let shares = |steps: &str, turns| {
            let steps = Vec::from_iter(steps.split_terminator(',').map(String::from));
            Vec::from_iter((0..turns).map(|turn| share_of_steps(&steps, (turn, turns)).join(",")))
        };
        assert_eq!(shares("a,b,c", 2), ["a,c", "b"]);
        assert_eq!(shares("upgrade all,a", 3), ["a,upgrade all", "a", "a"]);
        assert_eq!(shares("", 2), ["", ""]);
    }
}
