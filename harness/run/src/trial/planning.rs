//! Decides which faults a trial injects, and says which it leaves out.

use super::warnings::{by_reason, planned_names};
use super::{Trial, warnings};
use checkers_core::reason::Reason;
use harness_case::backends::{Nodes, Site};
use harness_case::gate::Availability;
use harness_case::{TestCase, leader_faults};
use harness_config::exit::{Ending, Failure};
use harness_store::RunDir;
use nemesis::catalogue::{Entry, fault};

/// Runs a test in this process, without the faults that the site does not support.
pub fn run_test(case: &TestCase, run: &RunDir, site: &Site) -> Result<Ending, Failure> {
    let mut case = case.clone();
    if matches!(&site.nodes, Nodes::Real { deployment, .. } if deployment.may_hold_earlier_data()) {
        crate::test_data::use_fresh_values(&mut case);
    }
    if case.origin.is_some() {
        return Trial::of_plan(&case, run, site).run();
    }
    let of_leaders = leader_faults::leave_out(&mut case)?;
    let case = &case;
    let is_supported = |entry: &Entry| site.why_not(entry).is_none();
    let Availability { offered, missing } = case.available_faults(&|entry| site.why_not(entry))?;
    let mut plan = crate::verdict::fault_coverage::plan_with_named_faults(case, &offered)?;
    let unsupported =
        plan.extract_if(.., |it| fault(&it.fault).is_some_and(|it| !is_supported(it)));
    let of_opening = by_reason(unsupported.filter_map(|it| fault(&it.fault)), site);
    let case = TestCase { plan, ..case.clone() };
    let mut warnings = warnings::of_site(site, &missing);
    warnings.append(of_leaders);
    for (why, mut names) in of_opening {
        names.dedup();
        warnings
            .not_tested(Reason::Unsupported, [harness_case::backends::not_injected(&why, &names)]);
    }
    let without_opening = "the faults of the opening, because --time is too short for them";
    warnings.not_tested(
        Reason::NotInjected,
        case.is_too_short_for_opening().then(|| without_opening.to_owned()),
    );
    warnings::add_ignored_settings(&mut warnings, &case);
    warnings::add_planned_lengths(&mut warnings, &case);
    let trial = Trial {
        case: &case,
        run,
        site,
        warnings,
        faults: offered.iter().map(|entry| entry.name.to_owned()).collect(),
    };
    trial.run()
}

impl<'a> Trial<'a> {
    /// The run of a case whose plan is given.
    pub(super) fn of_plan(case: &'a TestCase, run: &'a RunDir, site: &'a Site) -> Self {
        let faults = planned_names(case);
        let entries: Vec<&Entry> = faults.iter().filter_map(|name| fault(name)).collect();
        Self { case, run, site, warnings: warnings::of_site(site, &entries), faults }
    }
}
