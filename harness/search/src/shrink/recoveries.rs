//! Simple scenarios in which a node recovers, for a fault at its start-up. Pure.
//!
//! A chain often brings a recovery about by luck. It then rarely fails again, and no removal
//! makes it better.

use crate::search::profile::Profile;
use crate::search::symptom::Cause;
use crate::verdict::injected::TimedStep;
use nemesis::registry::Verb;
use std::collections::BTreeSet;

/// So many of the last faults at start-up are tried. The last few may only have delayed a crash.
const SUSPECTS: usize = 4;

/// The node stays down at least so long, and the others for a moment.
const OUTAGE_MS_MIN: u64 = 3000;
const RESTART_MS: u64 = 100;

/// For the faults that came before a crash, in a cluster of so many equal nodes with a leader.
/// They keep to the faults that a hunt's profile allows.
pub(super) fn simple_recoveries(
    steps: &[TimedStep],
    nodes: usize,
    profile: Option<&Profile>,
) -> Vec<Vec<TimedStep>> {
    let start_ms = steps.first().map_or(0, |it| it.start_ms);
    let outage_ms = steps.iter().filter_map(|it| it.length_ms).fold(OUTAGE_MS_MIN, u64::max);
    let return_ms = start_ms + outage_ms + 2 * RESTART_MS;
    let kill = |target: &str, start_ms, length_ms| TimedStep {
        fault: Verb::KILL.name.to_owned(),
        words: (format!("{} {target}", Verb::KILL.word), String::new()),
        start_ms,
        length_ms: Some(length_ms),
        healed_ms: start_ms + length_ms,
        ..TimedStep::default()
    };
    let [follower, leader] =
        ["a follower", "the leader"].map(|it| kill(it, start_ms, return_ms - start_ms));
    let allows = |fault| profile.is_none_or(|it| it.allows_step(fault));
    if !allows(Verb::KILL.on_one) {
        return Vec::new();
    }
    let mut causes = vec![vec![follower.clone()]];
    causes.extend(allows(Verb::KILL.on_leader).then(|| vec![leader]));
    // The node then catches up from peers that have only what they stored.
    let may_restart_others = profile.and_then(|it| it.allows_on_majority(Verb::KILL.word));
    if may_restart_others.unwrap_or_else(|| has_lost_quorum(steps, nodes)) {
        let others = kill("the others", start_ms + outage_ms, RESTART_MS);
        causes.insert(0, vec![follower, TimedStep { hits_most: true, ..others }]);
    }
    let mut scenarios = Vec::new();
    for cause in causes {
        for suspect in steps.iter().rev().filter(|it| it.is_at_startup()).take(SUSPECTS) {
            let mut suspect =
                TimedStep { start_ms: return_ms, healed_ms: return_ms, ..suspect.clone() };
            suspect.trigger.iter_mut().for_each(|it| it.waited_ms = 0);
            scenarios.push([cause.clone(), vec![suspect]].concat());
        }
    }
    scenarios.retain(|it| it.len() <= steps.len());
    scenarios
}

/// Whether most nodes were down at once. Otherwise the system may not have to survive that.
fn has_lost_quorum(steps: &[TimedStep], nodes: usize) -> bool {
    let crashes =
        steps.iter().filter(|it| Cause::of(it).includes(&Cause::new(Verb::KILL.name, false)));
    crashes.clone().any(|crash| {
        let down =
            crashes.clone().filter(|it| (it.start_ms..=it.healed_ms).contains(&crash.start_ms));
        2 * BTreeSet::from_iter(down.flat_map(|it| &it.victims)).len() > nodes
    })
}

#[cfg(test)]
mod tests {
    use super::{Profile, TimedStep, simple_recoveries};
    use nemesis::engine::FiredTrigger;
    use targets::events::Event;

    #[test]
    fn the_other_nodes_restart_only_if_the_hunt_allows_it_or_the_run_has_lost_its_quorum() {
        let kill = |node: &str, start_ms| TimedStep {
            fault: "kill".to_owned(),
            victims: [node.to_owned()].into(),
            start_ms,
            healed_ms: start_ms + 500,
            ..TimedStep::default()
        };
        let mut trigger = FiredTrigger::new(Event::Transfer, 0, "kill".to_owned());
        trigger.while_starting = true;
        let at_startup = TimedStep { trigger: Some(trigger), ..kill("n2", 2000) };
        for (second_ms, lengths) in [(1600, &[2, 2][..]), (1200, &[3, 2, 2])] {
            let steps = [kill("n1", 1000), kill("n2", second_ms), at_startup.clone()];
            let scenarios = simple_recoveries(&steps, 3, None);
            assert_eq!(Vec::from_iter(scenarios.iter().map(Vec::len)), lengths);
            assert!(scenarios.iter().all(|it| it.last().unwrap().is_at_startup()));
            assert!(simple_recoveries(&steps[..2], 3, None).is_empty());
            for (fault, count) in [("power-all", 0), ("kill-one", 2), ("kill-all", 3)] {
                let profile = Profile { faults: vec![fault.to_owned()], ..Profile::default() };
                assert_eq!(simple_recoveries(&steps, 3, Some(&profile)).len(), count, "{fault}");
            }
        }
    }
}
