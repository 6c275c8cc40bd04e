//! Finds the steps that can never begin, because of those before them.

use super::step::FaultSelector;
use super::{Action, Roster, Scenario, Step, StepKind, Target};
use crate::registry::STOP;
use crate::settings::ClusterSettings;
use std::collections::BTreeMap;
use targets_core::links::NodeId;

impl Scenario {
    /// The first such step, with the reason. Only the run can tell for targets that it chooses.
    #[doc(hidden)]
    pub fn impossible_step(&self, roster: &Roster) -> Option<(&str, String)> {
        let mut settings = Some(ClusterSettings::new(roster));
        // The step that keeps each node away until a heal.
        let mut holders = BTreeMap::<NodeId, (&str, &Action)>::new();
        for Step { text, kind } in &self.steps {
            let argument = kind.action().and_then(|it| it.0.setting_argument());
            let StepKind::Inject { action, target: Target::Nodes(nodes), length_ms } = kind else {
                match kind {
                    StepKind::HealOnly(FaultSelector::Nodes(nodes)) => {
                        let healed =
                            Vec::from_iter(nodes.iter().filter_map(|it| holders.remove(it)));
                        holders.retain(|_, holder| !healed.contains(holder));
                    }
                    StepKind::Heal | StepKind::HealOnly(_) | StepKind::Audit { .. } => {
                        holders.clear();
                    }
                    _ => settings = settings.filter(|_| argument.is_none()),
                }
                continue;
            };
            let is_stop = |action: &Action| action.is(|it| *it == STOP);
            for node in nodes.iter().filter(|_| action.needs_running_node()) {
                if let Some((holder, by)) = holders.get(node)
                    && !(argument.is_some() && is_stop(by))
                {
                    let name = &roster.labels[usize::from(node.0)].name;
                    let why =
                        format!("it needs {name} to run, but `{holder}` lasts until a `heal`");
                    return Some((text, why));
                }
            }
            if let Some((argument, known)) = argument.zip(settings.as_mut()) {
                match known.after(nodes, argument) {
                    Ok(next) => *known = next,
                    Err(error) => return Some((text, error.to_string())),
                }
            }
            let takes_nodes = matches!(action, Action::Kill | Action::Pause | Action::PowerOff(_));
            if length_ms.is_none() && (takes_nodes || is_stop(action)) {
                holders.extend(nodes.iter().map(|node| (*node, (text.as_str(), action))));
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::{Roster, Scenario};
    use crate::plan::PlanOptions;
    use crate::scenario::schedule;
    use targets_core::node_names::NodeLabel;
    use targets_core::node_settings::{PerNodeSetting, Rollback};
    use targets_core::seed::Seed;

    fn roster(rollback: Rollback) -> Roster {
        let mut roster = Roster::new((0..3).map(NodeLabel::numbered).collect());
        let settings =
            [("v", Some(rollback)), ("cache", None)].map(|(name, path)| PerNodeSetting {
                name: name.to_owned(),
                values: ["1", "2", "3"].map(String::from).into(),
                initial: 0,
                path,
                nodes: roster.victims(),
            });
        (roster.upgradable, roster.settings) = (roster.victims(), settings.into());
        roster
    }

    #[test]
    fn a_step_that_can_never_begin_is_refused_with_its_reason() {
        use Rollback::{Always, Never, WhileMixed};
        for (rollback, text, reason) in [
            (Never, "upgrade all; upgrade all; upgrade n1; restart n1 with cache 3", None),
            (Never, "restart n1 with v 3", Some("n1 has 1, which is not next to 3")),
            (Never, "upgrade n1; heal; upgrade n1", Some("n2 has 1")),
            (Never, "upgrade n1; restart n1 with v 1", Some("allows no rollback")),
            (WhileMixed, "upgrade n1 n2; restart n1 n2 with v 1", None),
            (WhileMixed, "upgrade all; restart n1 with v 1", Some("no node has 1 any more")),
            (Always, "upgrade all; restart all with v 1", None),
            (Never, "upgrade n1 n2; upgrade any; restart n1 with v 3", None),
            (Never, "after log \"x\": restart with cache 2", None),
            (Never, "stop all; upgrade all; heal; restart n1", None),
            (Never, "kill n1 for 1s; kill n2 n3; heal n2; upgrade all", None),
            (Never, "kill n1; upgrade all", Some("needs n1 to run, but `kill n1` lasts")),
            (Never, "stop n1; stop n2; heal n2; restart n1", Some("`stop n1` lasts")),
        ] {
            let roster = roster(rollback);
            let scenario = Scenario::parse(text, &roster).unwrap();
            match (scenario.impossible_step(&roster), reason) {
                (Some((_, why)), Some(reason)) => assert!(why.contains(reason), "{text}: {why}"),
                (found, _) => assert_eq!((found, reason), (None, None), "{text}"),
            }
            assert!(scenario.into_steps().all(|step| step.is_valid(&roster)), "{text}");
        }
    }

    #[test]
    fn random_upgrades_reach_the_last_version_on_allowed_paths() {
        for rollback in [Rollback::Never, Rollback::WhileMixed, Rollback::Always] {
            let (roster, mut has_rolled_back) = (roster(rollback), false);
            for seed in (0..50).map(Seed) {
                let drawn =
                    schedule(&["upgrade".into()], &roster, 60_000, PlanOptions::default(), seed);
                let text = drawn.unwrap()[0].lines().join("; ");
                assert_eq!(Scenario::parse(&text, &roster).unwrap().impossible_step(&roster), None);
                let rollbacks = text.matches("with v ").count();
                assert_eq!(text.matches("upgrade ").count() - rollbacks, 6, "{text}");
                has_rolled_back |= rollbacks > 0;
            }
            assert_eq!(has_rolled_back, rollback != Rollback::Never);
        }
    }
}
