//! Whatever a strategy draws, the user's settings hold.

use crate::analysis::observation::Observation;
use crate::analysis::recipe::Recipe;
use crate::space::profile::Profile;
use crate::strategies::{self, Knowledge};
use harness_case::{CaseDraft, TestCase};
use harness_config::PartialSpec;
use harness_config::system_file::SystemUnderTest;
use harness_run::executor::outcome::CaseOutcome;
use targets_core::seed::Seed;

const SYSTEM: &str = include_str!("../../../../suites/crashes/tribunal.toml");

/// Cases of each strategy, and for each the heaviest one that minimization may make of it.
fn cases(test_table: &str, flags: &str) -> Vec<[TestCase; 2]> {
    let file = tempfile::Builder::new().suffix(".toml").tempfile().unwrap();
    std::fs::write(&file, format!("{SYSTEM}[test]\n{test_table}")).unwrap();
    let system = SystemUnderTest::find_unambiguous(file.path().to_str().unwrap()).unwrap();
    let given = PartialSpec::parse(flags.split_whitespace()).unwrap();
    let base = CaseDraft::merge(
        system,
        PartialSpec { faults: Some(vec!["none".into()]), ..given.clone() },
    )
    .unwrap();
    let profile = Profile {
        faults: ["kill-one", "power-one"].map(String::from).into(),
        victims: 1,
        warm_up_ms: 1000,
        failover_ms: 500,
        slowest_operation_ms: Some(1),
        ..Profile::default()
    };
    let mut cases = Vec::new();
    for name in ["mixed,-corpus", "guided", "events"] {
        let strategy =
            strategies::create(Some(name), &base, &base.clone().resolve().unwrap(), &given)
                .unwrap();
        let mut knowledge = Knowledge { profile: Some(profile.clone()), ..Knowledge::default() };
        for seed in 0..20 {
            let case = strategy.propose(Seed(seed), &mut knowledge, &[]).unwrap().case;
            let recipe =
                Recipe { admission: strategy.admission(), ..Recipe::new(&case, &[], 1000) };
            cases.push([case, recipe.with_more_load().spec().unwrap()]);
        }
    }
    cases
}

#[test]
fn a_setting_holds_however_it_is_given() {
    let flags = "--set keys=3 --rate 70 --mix 5,1,2 --op-timeout 900ms";
    for TestCase { spec, .. } in cases("clients = 2\nsettle = '3s'", flags).concat() {
        assert_eq!((spec.keys, spec.rate, spec.idle_rate), (Some(3), Some(70), None));
        assert_eq!((spec.clients, spec.mix), (2, (5, 1, 2)));
        assert_eq!([spec.op_timeout, spec.settle].map(|it| it.as_millis()), [900, 3000]);
    }
}

#[test]
fn the_rate_of_a_system_file_is_a_ceiling() {
    let cases = cases("rate = 150", "").concat();
    assert_eq!(cases.iter().map(|it| it.spec.rate.unwrap()).max(), Some(150));
    assert!(cases.iter().any(|it| it.spec.rate < Some(150) && it.spec.idle_rate.is_some()));
}

#[test]
fn only_a_scenario_without_faults_passes_without_them() {
    for (flag, is_valid) in [
        ("--scenario=wait 1s; end", true),
        ("--scenario=kill n1; end", false),
        ("--faults=none", false),
    ] {
        let case = CaseDraft::parse(["raft", flag]).unwrap().resolve().unwrap();
        let mut observed = Observation::without_history(case, CaseOutcome::Valid);
        observed.require_faults();
        assert_eq!(observed.tried.outcome == CaseOutcome::Valid, is_valid, "{flag}");
    }
}
