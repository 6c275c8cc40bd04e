//! Finds the steps that can never begin, because of those before them.

use super::step::FaultSelector;
use super::{Action, Roster, Scenario, Step, StepKind, Target};
use crate::registry::{Feature, STOP};
use crate::settings::{ChangeError, ClusterSettings};
use std::collections::{BTreeMap, BTreeSet};
use targets_core::links::NodeId;

impl Scenario {
    /// The first such step, with the reason. Only the run can tell for targets that it chooses.
    pub fn impossible_step(&self, roster: &Roster) -> Option<(&str, String)> {
        // Other random schedules change the cluster beside this one.
        self.impossible_from(roster, self.turns.is_empty().then(|| ClusterSettings::new(roster)))
    }

    pub(super) fn impossible_from(
        &self,
        roster: &Roster,
        settings: Option<ClusterSettings>,
    ) -> Option<(&str, String)> {
        let mut known = KnownState { settings, ..KnownState::default() };
        self.steps.iter().find_map(|step| Some((&*step.text, known.take(step, roster).err()?)))
    }
}

/// What the earlier steps say about the cluster.
#[derive(Default)]
struct KnownState<'a> {
    settings: Option<ClusterSettings>,
    /// The step that keeps each node away until a heal.
    holders: BTreeMap<NodeId, (&'a str, &'a Action)>,
    /// The held nodes that have yet to start their present version.
    upgraded_offline: BTreeSet<NodeId>,
    /// Whether nodes without a holder may be stopped too.
    may_have_stopped_others: bool,
}

impl<'a> KnownState<'a> {
    fn take(&mut self, Step { text, kind }: &'a Step, roster: &Roster) -> Result<(), String> {
        match kind {
            StepKind::HealOnly(FaultSelector::Nodes(nodes)) => {
                let healed = Vec::from_iter(nodes.iter().filter_map(|it| self.holders.remove(it)));
                self.holders.retain(|_, holder| !healed.contains(holder));
                self.may_have_stopped_others = true;
            }
            StepKind::Heal | StepKind::HealOnly(_) | StepKind::Audit { .. } => {
                self.holders.clear();
                self.may_have_stopped_others = matches!(kind, StepKind::HealOnly(_));
            }
            StepKind::Inject { action, target: Target::Nodes(nodes), length_ms } => {
                nodes.iter().try_for_each(|node| self.check_process(*node, action, roster))?;
                self.change_settings(nodes, action, roster)?;
                let holds = matches!(action, Action::Kill | Action::Pause | Action::PowerOff(_));
                if length_ms.is_none() && (holds || is_stop(action)) {
                    self.holders.extend(nodes.iter().map(|node| (*node, (&**text, action))));
                } else {
                    self.may_have_stopped_others |= action.stops_node();
                }
            }
            _ => {
                let Some((action, _)) = kind.action() else { return Ok(()) };
                if action.is_offline(roster)
                    && self.holders.is_empty()
                    && !self.may_have_stopped_others
                {
                    return Err("it needs a stopped node, and no earlier step stops one".to_owned());
                }
                self.may_have_stopped_others |= action.stops_node();
                self.settings
                    .take_if(|_| action.uses(Feature::Upgrade) || action.joins().is_some());
            }
        }
        // A removal may complete an upgrade, and a procedure may change anything.
        let is_opaque = |it: &Action| {
            it.uses(Feature::Membership) && it.joins().is_none()
                || roster.procedures.contains_key(it.name())
        };
        self.settings.take_if(|_| kind.action().is_some_and(|it| is_opaque(it.0)));
        self.upgraded_offline.retain(|it| self.holders.contains_key(it));
        Ok(())
    }

    fn check_process(&self, node: NodeId, action: &Action, roster: &Roster) -> Result<(), String> {
        let (name, holder) = (&roster.labels[usize::from(node.0)].name, self.holders.get(&node));
        let may_be_outside = roster.spare_members.is_some()
            && self.settings.as_ref().is_none_or(|it| it.outsiders().contains(&node));
        match holder {
            _ if may_be_outside && (action.is_offline(roster) || action.joins().is_some()) => {
                Ok(())
            }
            _ if action.is_offline(roster) => {
                let is_stopped =
                    self.may_have_stopped_others || holder.is_some_and(|it| it.1.stops_node());
                is_stopped.then_some(()).ok_or(format!("it needs {name} to be stopped first"))
            }
            Some((_, by)) if action.setting_argument().is_some() && is_stop(by) => Ok(()),
            Some((holder, _)) if action.takes_nodes_in_turn() => {
                Err(format!("it needs {name} to run, but `{holder}` lasts until a `heal`"))
            }
            _ => Ok(()),
        }
    }

    fn change_settings(
        &mut self,
        nodes: &[NodeId],
        action: &Action,
        roster: &Roster,
    ) -> Result<(), String> {
        let Some(known) = &mut self.settings else { return Ok(()) };
        let are_outside =
            !nodes.is_empty() && nodes.iter().all(|it| known.outsiders().contains(it));
        let next = match (action.setting_argument(), action.joins()) {
            (Some(argument), _) => known.after(nodes, argument),
            (_, Some(joins)) => known.after_moving(nodes, joins),
            _ if are_outside && !action.is_offline(roster) => Err(ChangeError::NotMember(nodes[0])),
            _ => return Ok(()),
        };
        let next = next.map_err(|error| error.to_string())?;
        let mut changed = nodes.iter().filter(|it| next.has_other_version(known, **it));
        if let Some(node) = changed.find(|it| !self.upgraded_offline.insert(**it)) {
            return Err(format!("{node} has not started its present version yet"));
        }
        *known = next;
        Ok(())
    }
}

fn is_stop(action: &Action) -> bool {
    action.is(|it| *it == STOP)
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
            (Never, "stop all; upgrade all; upgrade all", Some("n1 has not started")),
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
    fn steps_follow_the_members_and_the_stopped_nodes() {
        let mut roster = roster(Rollback::WhileMixed);
        roster.members = roster.victims();
        roster.spare_members = Some(roster.members[2..].to_vec());
        roster.commands.insert("load".to_owned(), None);
        roster.offline_commands.push("load".to_owned());
        for (text, reason) in [
            ("kill all; heal; load n3; upgrade n3; add-member n3; decommission n1", ""),
            ("upgrade n1 n2; add-member n3; upgrade n1", ""),
            ("stop the leader; load n1; heal; kill n2; load", ""),
            ("upgrade n1 n2; restart n1 with v 1", "no node has 1 any more"),
            ("kill n3", "n3 is not a member"),
            ("add-member n3; heal; add-member n3", "n3 is not a spare"),
            ("decommission n1", "at least 3 members"),
            ("stop n1; load n2", "n2 to be stopped"),
            ("stop n1; heal; load", "needs a stopped node"),
        ] {
            let scenario = Scenario::parse(text, &roster).unwrap();
            let (_, why) = scenario.impossible_step(&roster).unwrap_or_default();
            assert!(why.contains(reason) && why.is_empty() == reason.is_empty(), "{text}: {why}");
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
