//! What a hunt has tested, what it has not, and what would let it test more. Pure.

use super::tally::Tally;
use crate::analysis::observation::Observation;
use crate::space::profile::Profile;
use harness_case::TestCase;
use harness_run::trial::view_coverage::ViewCoverage;
use nemesis::registry;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

pub(crate) const NOT_TESTED_HEADING: &str = "Not tested";

const ONLY_THE_OPENING: &str = "large values, other loads and faults at events, because the hunt \
                                ended while it measured the system; increase --time";

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Scope {
    workloads: BTreeSet<String>,
    /// The checks that ran, and those of them that had evidence and decided in some case.
    checks: BTreeSet<String>,
    decided: BTreeSet<String>,
    /// What to add to the system file.
    additions: Vec<String>,
    #[serde(default)]
    views: ViewCoverage,
}

impl Scope {
    pub(crate) fn add(&mut self, observed: &Observation) {
        if self.workloads.is_empty() {
            self.additions = additions(&observed.case);
        }
        self.views.merge(observed.views.clone());
        self.workloads.insert(observed.case.workload.name.to_owned());
        for judgement in &observed.judgements {
            let check = &judgement.checker;
            if check != "vacuity" && !self.decided.contains(check) {
                self.checks.insert(check.clone());
                if judgement.exemption.is_none() && judgement.verdict.reasons().is_empty() {
                    self.decided.insert(check.clone());
                }
            }
        }
    }

    pub(crate) fn merge(&mut self, other: Self) {
        self.workloads.extend(other.workloads);
        self.checks.extend(other.checks);
        self.decided.extend(other.decided);
        self.additions = other.additions;
        self.views.merge(other.views);
    }

    /// Headings, each with at least one line.
    pub(crate) fn sections(
        &self,
        tally: &Tally,
        profile: Option<&Profile>,
    ) -> Vec<(String, Vec<String>)> {
        let Scope { workloads, checks, decided, additions, views } = self;
        let class =
            |name: &str| class_label(registry::class_of(name.split('@').next().unwrap_or(name)));
        let injected = BTreeSet::from_iter(tally.faults.keys().map(|it| class(it)));
        let allowed =
            BTreeSet::from_iter(profile.iter().flat_map(|it| &it.faults).map(|it| class(it)));
        let others =
            registry::all().iter().filter(|it| !it.is_script).map(|it| class_label(it.class));
        let others = &BTreeSet::from_iter(others) - &(&allowed | &injected);
        let lists = |lists: [(&str, &BTreeSet<String>); 3]| {
            let lists = lists.into_iter().filter(|it| !it.1.is_empty());
            Vec::from_iter(lists.map(|(what, names)| {
                format!("{what}: {}", Vec::from_iter(names.clone()).join(", "))
            }))
        };
        let mut untested = lists([
            ("checks that were off or had no evidence", &(checks - decided)),
            ("faults that need a longer hunt", &(&allowed - &injected)),
            ("other faults (see --faults)", &others),
        ]);
        untested.extend(views.gaps());
        if profile.is_some_and(|it| it.is_estimate) {
            untested.insert(0, ONLY_THE_OPENING.to_owned());
        }
        let sections = [
            (
                "Tested",
                lists([("workloads", workloads), ("checks", decided), ("faults", &injected)]),
            ),
            (NOT_TESTED_HEADING, untested),
            ("To test more, add to the system file", additions.clone()),
        ];
        sections
            .into_iter()
            .filter(|it| !it.1.is_empty())
            .map(|it| (it.0.to_owned(), it.1))
            .collect()
    }
}

/// The current name of a class of faults, explained if it does not read as a fault.
fn class_label(class: &str) -> String {
    match class {
        "clients" => "clients (cut off from nodes)",
        "hold" => "hold (a stall at an event)",
        _ => registry::display_name(class),
    }
    .to_owned()
}

fn additions(case: &TestCase) -> Vec<String> {
    let Some(file) = case.system.configuration.map(|it| &it.description) else { return Vec::new() };
    let is_cluster = case.spec.nodes > 2 && !case.is_service();
    let all = [
        (
            is_cluster && !case.finds_leader(),
            "[leader], so that faults can aim at the leader and at elections",
        ),
        (
            is_cluster && !file.checks.contains_key("majority"),
            "`majority = true` in [checks], if a connected majority has to serve",
        ),
        (is_cluster && file.membership.is_none(), "[membership], so that nodes leave and join"),
        (
            file.vary.is_empty(),
            "[vary] with small limits and timeouts, so that snapshots, compactions and retries occur",
        ),
        (
            file.cluster.verify.is_empty(),
            "`verify` in [cluster], a command that checks the system's own invariants",
        ),
    ];
    all.into_iter().filter(|it| it.0).map(|it| it.1.to_owned()).collect()
}
