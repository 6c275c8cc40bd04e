//! The bundled locks with and without their planted bugs, in short simulated runs: each bug is
//! found within a few seeds, and the same runs without it accuse nobody.

use harness_run::executor::outcome::CaseOutcome;
use harness_search::analysis::observation::Observation;
use targets_bundled::catalogue::{Interface, TARGETS};

/// Seeds that are tried at most.
pub(super) const SEEDS: u64 = 30;

/// What the runs are given beside their seeds: what makes each mistake show soon.
const GIVEN: &[(&str, &str)] = &[
    (
        "granted-after-expiry",
        "--faults answers --fault-interval 500ms --fault-length 200ms --keys 8 --clients 40",
    ),
    (
        "own-ghost",
        "--faults answers --fault-interval 500ms --fault-length 200ms --keys 8 --clients 40",
    ),
    ("holder-not-told", "--faults none"),
    ("no-lock-delay", "--faults clock-rate-all --keys 4"),
    ("sequencer-ignored", "--faults none"),
    ("half-released", "--faults none"),
    ("releases-anyones", "--set mode=redlock --faults none"),
    (
        "expiry-in-second-command",
        "--set mode=redlock --faults kill,partition --fault-interval 500ms",
    ),
    ("all-take-the-expired", "--set mode=redlock --faults none --clients 30"),
    ("watchdog-dies", "--set mode=redlock --faults partition"),
    (
        "restart-forgets",
        "--set mode=redlock --faults kill-majority --fault-interval 700ms --fault-length 200ms",
    ),
    (
        "late-answer",
        "--set mode=redlock --set expiry=300 --faults pause,slow --fault-interval 500ms",
    ),
    ("compared-at-proposal", "--faults none --keys 1"),
    (
        "versions-start-again",
        "--set snapshot-every=20 --faults kill-all --fault-interval 1s --fault-length 200ms",
    ),
];

/// Whether a run of this seed breaks the claim.
pub(super) fn is_accused(target: &str, bug: Option<&str>, given: &str, seed: u64) -> bool {
    let bug = bug.map_or(String::new(), |bug| format!("--bug {bug}"));
    let words = format!("{target} --on sim --time 12s --rate 150 --seed {seed} {given} {bug}");
    let observed = Observation::simulate(crate::support::cases::case_of(&words), &|| false);
    let tried = &observed.expect("it can be run").expect("nobody ends it").tried;
    assert!(!matches!(tried.outcome, CaseOutcome::Panicked(_)), "{words:?}: {:?}", tried.outcome);
    matches!(tried.outcome, CaseOutcome::Violation(_))
}

#[test]
fn planted_bugs_of_locks_are_found_and_their_absence_is_not() {
    let serves =
        |target: &&targets_bundled::catalogue::Target| target.claims[0].0 == Interface::Lock;
    for target in TARGETS.iter().filter(serves) {
        for bug in target.bugs {
            let given = GIVEN.iter().find(|(name, _)| *name == bug.name);
            let (_, given) = given.unwrap_or_else(|| panic!("nothing shows {} soon", bug.name));
            let found =
                (1..=SEEDS).find(|seed| is_accused(target.name, Some(bug.name), given, *seed));
            let seed = found.unwrap_or_else(|| panic!("{} {} is not found", target.name, bug.name));
            assert!(!is_accused(target.name, None, given, seed), "{}: {given}", target.name);
        }
    }
}

#[test]
fn a_lock_that_is_not_replicated_in_time_is_given_away_twice() {
    let given = "--faults partition-leader";
    assert!((1..=SEEDS).any(|seed| is_accused("setnx-lock", None, given, seed)));
}
