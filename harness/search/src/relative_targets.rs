//! Names the nodes of a recorded fault by their relation to the leader and to earlier faults. Pure.
//!
//! Each real run elects another leader, so `kill the leader; kill n2` is a different chain in each.

use crate::verdict::injected::{TimedStep, split_survivors};
use nemesis::registry::{self, Verb};
use std::collections::BTreeSet;

/// The words of a step that follows these others, among equal `nodes`; nothing to keep its own.
pub(super) fn relative_words(
    step: &TimedStep,
    earlier: &[TimedStep],
    nodes: &[String],
) -> Option<String> {
    let (action, keeping) = split_survivors(&step.words.0);
    let (verb, target) = action.split_once(' ').filter(|_| step.trigger.is_none())?;
    let names = target.split([' ', ',']).filter(|word| nodes.iter().any(|it| it == word)).count();
    let verb = match verb {
        "cut" if names == nodes.len() => Verb::ISOLATE.word,
        _ if names == 0 && target != "a follower" => return None,
        _ if registry::verb(verb).is_some() || registry::find(verb)?.is_shutdown() => verb,
        _ => return None,
    };
    Some(format!("{verb} {}{keeping}", relative_target(step, earlier, nodes.len())?))
}

fn relative_target(step: &TimedStep, earlier: &[TimedStep], nodes: usize) -> Option<&'static str> {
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
        (count, _) if count == nodes => "all",
        (1, Some(true)) => "the leader",
        _ if previous.is_some_and(|it| it.victims == step.victims) => "the same nodes",
        // If earlier faults end sooner in a repetition, `the others` would be more nodes.
        (1, _) if are_new && 1 + affected.len() == nodes => "another node",
        (count, _) if are_new && count + affected.len() == nodes => "the others",
        (1, Some(false)) => "a follower",
        (1, None) if are_new => "another node",
        (count, Some(false)) if count + 1 == nodes => "the followers",
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::{TimedStep, relative_words};

    #[test]
    fn a_target_depends_on_the_faults_that_are_left_before_it() {
        let nodes = ["n1", "n2", "n3"].map(String::from);
        let step = |words: &str, victims: &str| TimedStep {
            words: (words.to_owned(), String::new()),
            victims: victims.split(' ').map(String::from).collect(),
            leader: Some("n1".to_owned()),
            ..TimedStep::default()
        };
        let earlier = [step("pause a follower", "n3")];
        for (words, victims, after, alone) in [
            ("kill n3", "n3", Some("kill the same nodes"), Some("kill a follower")),
            (
                "power-off n1 n2 keeping all",
                "n1 n2",
                Some("power-off the others keeping all"),
                None,
            ),
            ("cut n1 from n2 n3", "n1", Some("isolate the leader"), Some("isolate the leader")),
            ("kill n1 n3", "n1 n2 n3", Some("kill all"), Some("kill all")),
            ("cut n1 from n2", "n1", None, None),
            ("wipe n3", "n3", None, None),
        ] {
            let step = step(words, victims);
            assert_eq!(relative_words(&step, &earlier, &nodes).as_deref(), after);
            assert_eq!(relative_words(&step, &[], &nodes).as_deref(), alone);
        }
    }
}
