//! What the views of a run, or of all cases of a hunt, have not tested. Pure.

use checkers_core::history::{EventType, History};
use checkers_core::reason::Reason;
use checkers_core::views::Summary;
use harness_case::TestCase;
use harness_config::terminal::screen::harmless_sentence;
use reports::Warnings;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use workloads::user_operations::UserOperations;

/// So many items of a list are named.
const NAMED_MAX: usize = 40;

/// So many are kept, since the names of fields come from the system.
const KEPT_MAX: usize = 1000;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ViewCoverage {
    operations: BTreeSet<String>,
    successful: BTreeSet<String>,
    /// The reads that failed in all views of some run, and those that did not in another.
    stopped_answering: BTreeSet<String>,
    kept_answering: BTreeSet<String>,
    /// The faults across which the system claims durability, and those that views have spanned.
    claimed_faults: BTreeSet<String>,
    spanned_faults: BTreeSet<String>,
    left_out: BTreeSet<String>,
    dismissed: BTreeSet<String>,
    standbys: BTreeSet<String>,
}

impl ViewCoverage {
    pub fn add(&mut self, case: &TestCase, history: &History) {
        let Some(summary) = case.compares_views().then(|| Summary::of(history)).flatten() else {
            return;
        };
        let is_random = !case.has_listed_calls();
        let operations = UserOperations::of(&case.settings()).map(|it| it.names());
        let successes = history.events().iter().filter(|event| event.kind == EventType::Ok);
        let successful = BTreeSet::from_iter(successes.map(|event| event.f));
        let successful =
            BTreeSet::from_iter(successful.into_iter().map(|f| history.text(f).to_owned()));
        let upgrade = (!case.roster().upgradable.is_empty()).then_some("upgrade");
        let expects_faults =
            is_random && summary.problem.is_none() && case.checks().enforces("durability");
        let claimed = ["kill", "power-off"].into_iter().chain(upgrade).filter(|_| expects_faults);
        let spanned = summary.transitions.keys().filter_map(|it| Some(it.split_once(' ')?.0));
        self.merge(Self {
            operations: operations
                .into_iter()
                .flatten()
                .filter(|_| is_random)
                .map(String::from)
                .collect(),
            kept_answering: &successful - &summary.stopped_answering,
            stopped_answering: summary.stopped_answering,
            successful,
            claimed_faults: claimed.map(String::from).collect(),
            spanned_faults: spanned.map(String::from).collect(),
            left_out: summary.left_out,
            dismissed: summary.dismissed,
            standbys: summary.standbys.into_iter().collect(),
        });
    }

    pub fn merge(&mut self, other: Self) {
        self.operations.extend(other.operations);
        self.successful.extend(other.successful);
        self.claimed_faults.extend(other.claimed_faults);
        self.spanned_faults.extend(other.spanned_faults);
        self.stopped_answering.extend(other.stopped_answering);
        self.kept_answering.extend(other.kept_answering);
        self.standbys.extend(other.standbys);
        for (all, more) in
            [(&mut self.left_out, other.left_out), (&mut self.dismissed, other.dismissed)]
        {
            all.extend(more.into_iter().take(KEPT_MAX.saturating_sub(all.len())));
        }
    }

    /// The lines under "Not tested".
    pub fn gaps(&self) -> Vec<String> {
        let lists = [
            ("the parts of answers that vary by themselves", &self.left_out),
            ("the changes that a repetition did not confirm", &self.dismissed),
            ("the views of nodes that answered no read", &self.standbys),
            (
                "the reads that failed in every view after the writes",
                &(&self.stopped_answering - &self.kept_answering),
            ),
            ("the operations that never succeeded", &(&self.operations - &self.successful)),
            (
                "views across these faults (see --set across)",
                &(&self.claimed_faults - &self.spanned_faults),
            ),
        ];
        let line = |(what, items): (&str, &BTreeSet<String>)| {
            let mut named =
                Vec::from_iter(items.iter().take(NAMED_MAX).map(|it| harmless_sentence(it)));
            named.extend(
                (items.len() > NAMED_MAX).then(|| format!("and {} more", items.len() - NAMED_MAX)),
            );
            format!("{what}: {}", named.join(", "))
        };
        lists.into_iter().filter(|it| !it.1.is_empty()).map(line).collect()
    }
}

pub(super) fn of_history(case: &TestCase, history: &History) -> Warnings {
    let (mut coverage, mut found) = (ViewCoverage::default(), Warnings::default());
    coverage.add(case, history);
    for gap in coverage.gaps() {
        found.not_tested(Reason::NothingCompared, Some(gap));
    }
    found
}
