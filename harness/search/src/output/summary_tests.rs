//! Tests of the rule by which a hunt without findings passes.

use crate::analysis::observation::Observation;
use crate::space::profile::Profile;
use crate::state::journal::{Journal, Subject};
use crate::state::scope::NOT_TESTED_HEADING;
use checkers_core::reason::Reason;
use checkers_core::verdict::{Judgement, Verdict};
use harness_case::CaseDraft;
use harness_config::exit::Ending;
use harness_config::shard::Shard;
use harness_run::executor::outcome::outcome;
use std::path::Path;

fn hunt(valid: u64, cases: u64) -> Journal {
    let (system, flags) = Default::default();
    let subject = Subject { system, flags, checksum: 0, shard: Shard::ALL, build: None };
    let mut journal = Journal::new(subject, 1);
    (journal.position, journal.tally.cases, journal.tally.valid) = (cases, cases, valid);
    journal
}

#[test]
fn only_a_very_short_hunt_passes_without_a_majority() {
    for (valid, cases) in [(1, 1), (1, 2), (1, 4), (3, 6), (51, 100)] {
        assert_eq!(hunt(valid, cases).ending(), Ending::Valid, "{valid} of {cases}");
    }
    for (valid, cases) in [(0, 0), (0, 1), (0, 3), (1, 5), (4, 8), (50, 100), (1, 100)] {
        assert_eq!(hunt(valid, cases).ending(), Ending::Unknown, "{valid} of {cases}");
    }
    assert!(hunt(1, 100).headline().starts_with("only 1 of 100 cases were valid or invalid"));
}

#[test]
fn no_majority_outvotes_a_case_in_which_a_node_stayed_down() {
    for (reason, ending) in [
        (Reason::NodeUnresponsive, Ending::Unknown),
        (Reason::SetupMayBeLost, Ending::Unknown),
        (Reason::CredentialsRejected, Ending::Unknown),
        (Reason::TooFewOperations, Ending::Valid),
    ] {
        let judgement = Judgement::new("", "", Verdict::unknown(reason, ""), Vec::new());
        let judgements = vec![judgement];
        let case = CaseDraft::parse(["raft", "--on", "sim"]).unwrap().resolve().unwrap();
        let mut observed = Observation::without_history(case, outcome(&judgements));
        observed.judgements = judgements;
        let mut journal = hunt(99, 99);
        journal.count_case(&mut observed, Path::new(""));
        assert_eq!(journal.ending(), ending, "{reason:?}");
    }
}

#[test]
fn a_hunt_that_ends_during_its_calibration_lists_what_it_has_left_out() {
    for is_estimate in [true, false] {
        let mut journal = hunt(3, 3);
        journal.knowledge.profile = Some(Profile { is_estimate, ..Profile::default() });
        let sections = journal.scope_sections(1);
        let (_, untested) = sections.iter().find(|it| it.0 == NOT_TESTED_HEADING).unwrap();
        assert_eq!(untested[0].starts_with("large values"), is_estimate, "{untested:?}");
    }
}
