//! Draws how the requests of a case reach a user's system: key skew, key lifetime, SQL forms. Pure.

use super::swarm::weighted;
use crate::case::CaseDraft;
use crate::config::CaseSpec;
use targets::catalogue::Interface;
use targets::external::clients::SqlForms;
use targets::seed::Seed;
use workloads::catalogue::WorkloadOption;

pub(super) fn vary_workload(mut draft: CaseDraft, seed: Seed) -> CaseDraft {
    if draft.system.configuration.is_none() {
        return draft;
    }
    let Ok(case) = draft.clone().resolve() else { return draft };
    let (mut stream, spec) = (seed.stream("variety"), &mut draft.spec);
    let distribution = WorkloadOption::DISTRIBUTION.name;
    if case.workload.has(distribution) && stream.below(3) == 0 {
        set_unless_given(spec, distribution, weighted(&mut stream, &[(2, "zipf"), (1, "hotspot")]));
    }
    for option in case.workload.options.iter().filter(|it| it.takes == WorkloadOption::FREQUENCIES)
    {
        set_unless_given(
            spec,
            option.name,
            weighted(&mut stream, &[(1, "few"), (1, "some"), (1, "many")]),
        );
    }
    // Only the first transactions on a key race to insert its row.
    let lifetime = WorkloadOption::OPS_PER_KEY.name;
    if case.workload.interface == Interface::Txn
        && case.workload.has(lifetime)
        && stream.below(2) == 0
    {
        let shortest = stream.spread(4, 32) as u32;
        spec.ops_per_key = (shortest, 2 * shortest);
    }
    draft
}

/// Some forms create tables, which an existing service gets only on request.
pub(super) fn vary_sql(mut draft: CaseDraft, seed: Seed) -> CaseDraft {
    let (system, name) = (draft.system, SqlForms::OPTION.name);
    let is_fresh = system.configuration.is_some_and(|it| !it.description.runs_already());
    if is_fresh && system.target.options.iter().any(|it| it.name == name) {
        set_unless_given(&mut draft.spec, name, &SqlForms::draw(&mut seed.stream(name)));
    }
    draft
}

fn set_unless_given(spec: &mut CaseSpec, name: &str, value: &str) {
    if spec.options.iter().all(|it| it.split('=').next() != Some(name)) {
        spec.options.push(format!("{name}={value}"));
    }
}
