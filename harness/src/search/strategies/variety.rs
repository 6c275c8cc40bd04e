//! Draws how the requests of a case reach a user's system: key skew, key lifetime, SQL forms. Pure.

use super::swarm::weighted;
use crate::case::CaseDraft;
use std::collections::BTreeSet;
use targets::catalogue::Interface;
use targets::external::clients::SqlForms;
use targets::seed::Seed;
use workloads::catalogue::WorkloadOption;

pub(super) fn vary_requests(
    mut draft: CaseDraft,
    seed: Seed,
    pinned: &BTreeSet<String>,
) -> CaseDraft {
    let Some(config) = draft.system.configuration else { return draft };
    let Ok(case) = draft.clone().resolve() else { return draft };
    let (mut stream, spec) = (seed.stream("variety"), &mut draft.spec);
    let mut set_unless_given = |name: &str, value: &str| {
        if spec.options.iter().all(|it| it.split('=').next() != Some(name)) {
            spec.options.push(format!("{name}={value}"));
        }
    };
    let distribution = WorkloadOption::DISTRIBUTION.name;
    if case.workload.has(distribution) && stream.below(3) == 0 {
        set_unless_given(distribution, weighted(&mut stream, &[(2, "zipf"), (1, "hotspot")]));
    }
    for option in case.workload.options.iter().filter(|it| it.takes == WorkloadOption::FREQUENCIES)
    {
        set_unless_given(
            option.name,
            weighted(&mut stream, &[(1, "few"), (1, "some"), (1, "many")]),
        );
    }
    // Some forms create tables, which an existing service gets only on request.
    let sql = SqlForms::OPTION.name;
    if case.target.options.iter().any(|it| it.name == sql) && !config.description.runs_already() {
        set_unless_given(sql, &SqlForms::draw(&mut stream));
    }
    // Only the first transactions on a key race to insert its row.
    let lifetime = WorkloadOption::OPS_PER_KEY.name;
    if case.workload.interface == Interface::Txn
        && case.workload.has(lifetime)
        && !pinned.contains(lifetime)
        && stream.below(2) == 0
    {
        let shortest = stream.spread(4, 32) as u32;
        spec.ops_per_key = (shortest, 2 * shortest);
    }
    draft
}
