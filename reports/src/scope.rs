//! What a run tested and what it did not: a valid verdict says nothing about the rest.

use crate::cluster::{Cluster, Injected};
use crate::effects::{Kind, STANDARD_KINDS, plural};
use crate::happenings::Effect;
use crate::operations::Operations;
use crate::{RunFacts, text};
use checkers_core::verdict::{Exemption, Judgement, Verdict};
use std::collections::BTreeMap;

const CHECKS_MAX: usize = 20;
const LIMITS_MAX: usize = 40;

/// The label of the only figure of a check that the user has relaxed.

#[derive(Debug, Default)]
pub(crate) struct Scope {
    pub(crate) tested: Vec<String>,
    pub(crate) untested: Vec<String>,
}

impl Scope {
    pub(crate) fn of(
        facts: &RunFacts,
        operations: &Operations<'_>,
        cluster: &Cluster<'_>,
        judgements: &[Judgement],
    ) -> Self {
        let mut scope = Self::default();
        scope.tested.push(format!(
            "{} successful operations of the {} workload in {}",
            text::count(operations.tally.ok),
            text::bounded(&facts.workload, 60),
            text::duration(operations.end_ns)
        ));
        let limits = facts
            .statements_of(crate::StatementKind::NotTested)
            .filter(|it| it.code != checkers_core::reason::Reason::CrashState);
        scope.untested.extend(
            limits.take(LIMITS_MAX).map(|limit| text::plain_long(&limit.text.replace('\n', "; "))),
        );
        if facts.is_of_a_run() {
            scope.add_faults(facts, cluster);
        }
        for judgement in judgements.iter().take(CHECKS_MAX) {
            let (check, claim) = (text::plain(&judgement.checker), text::plain(&judgement.claim));
            let check = if check == "vacuity" {
                checkers_core::verdict::ENOUGH_TESTED.to_owned()
            } else {
                check
            };
            match (&judgement.verdict, &judgement.exemption) {
                (_, Some(Exemption::NotEnforced { finding })) => {
                    scope.untested.push(format!(
                        "{check} (does not affect the verdict): {}",
                        text::plain(finding)
                    ));
                }
                (_, Some(Exemption::Skipped { why })) => {
                    scope.untested.push(format!("{check} (skipped): {}", text::plain(why)));
                }
                (Verdict::Valid, None) => scope.tested.push(format!("{check}: {claim}")),
                (Verdict::Unknown { why, .. }, None) => {
                    scope.untested.push(format!("{check} (unknown): {}", text::plain(why)));
                }
                (Verdict::Invalid { .. }, None) => {}
            }
        }
        scope.untested.push(
            "Other workloads, schedules and longer runs: a test can find a bug, but cannot prove \
             that there is none"
                .to_owned(),
        );
        scope
    }

    fn add_faults(&mut self, facts: &RunFacts, cluster: &Cluster<'_>) {
        let observed = || cluster.faults.iter().filter(|it| it.fault.effect == Effect::Installed);
        let mut kinds: BTreeMap<Kind, usize> = BTreeMap::new();
        observed().for_each(|it| *kinds.entry(it.effects.kind).or_default() += 1);
        let counted = kinds.iter().map(|(kind, count)| format!("{} ({count})", plural(*kind)));
        self.tested.extend(listed("Faults that took effect", counted));
        let missing = STANDARD_KINDS.iter().filter(|kind| !kinds.contains_key(kind));
        self.untested.extend(listed("Kinds of faults", missing.map(|it| plural(*it).to_owned())));
        let is_missing = |name: &&str| !observed().any(|it| it.fault.name == *name);
        let selected =
            facts.faults.iter().map(|name| checkers_core::fault_names::display_name(name));
        let selected = selected.filter(is_missing).map(|it| text::bounded(it, 60));
        self.untested.extend(listed("Selected faults that never took effect", selected.take(60)));
        if observed().any(|it| it.effects.has_unrecorded_steps) || kinds.is_empty() {
            return;
        }
        let is_hit = |node, it: &Injected<'_>| it.effects.targets.contains(&node);
        let nodes = cluster.nodes.iter().enumerate();
        let spared = nodes.filter(|(node, _)| !observed().any(|it| is_hit(*node, it)));
        self.untested.extend(listed("Nodes that no fault hit", spared.map(|(_, it)| it.clone())));
    }
}

fn listed(title: &str, items: impl Iterator<Item = String>) -> Option<String> {
    let items: Vec<String> = items.collect();
    (!items.is_empty()).then(|| format!("{title}: {}", items.join(", ")))
}

/// `kill ×2, partition-halves`: the faults that were injected, which may be fewer than selected.
pub(crate) fn injected_faults(cluster: &Cluster<'_>) -> String {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    cluster.faults.iter().for_each(|it| *counts.entry(&it.fault.name).or_default() += 1);
    let names = counts.into_iter().map(|(name, count)| match count {
        1 => name.to_owned(),
        _ => format!("{name} ×{count}"),
    });
    let names = names.collect::<Vec<_>>().join(", ");
    if names.is_empty() { "none".to_owned() } else { text::plain_long(&names) }
}
