//! What people are told of three-phase commit, and how its options become a configuration.

use super::ThreePhaseNode;
use crate::Of;
use crate::bundled::two_phase_commit::{
    CHECKPOINT_EVERY, Config, PATIENCE, PLACES, Phases, VOTE_TIMEOUT, draw,
};
use targets_core::interfaces::Interface;
use targets_core::system::{
    Breaks, Bundled, Draw, PlantedBug, Setup, SetupError, Target, TargetOption,
};

/// Three-phase commit as a bundled system.
pub const TARGET: Target = Target {
    name: "three-phase-commit",
    about: "Non-blocking atomic commit: participants do not wait for a failed coordinator. By \
            design, it violates its claim under partitions.",
    claims: &[(Interface::Commit, "atomic")],
    options: &[ON_SILENCE, VOTE_TIMEOUT, PATIENCE, CHECKPOINT_EVERY],
    bugs: BUGS,
    places: PLACES,
    breaks_claim: Some("--faults partition,pause --time 60s"),
    elects: false,
    system: &Of::<ThreePhaseNode>::SYSTEM,
};

const ON_SILENCE: TargetOption = TargetOption {
    name: "on-silence",
    takes: "decide | wait",
    default: "decide",
    about: "What participants do when they receive no decision: run the termination protocol, \
            which the third phase enables, or wait for the coordinator.",
};

const BUGS: &[PlantedBug] = &[PlantedBug {
    name: "alone-after-all-died",
    breaks: Breaks::Safety,
    about: "A restarted participant decides from its state before the crash, as if it had never \
            been down.",
    exposed_by: "--set on-silence=wait --faults kill --time 30s",
    seen_in: "Violates the rule for total failures: Bernstein, Hadzilacos and Goodman, Concurrency \
              Control and Recovery in Database Systems, 1987, section 7.5",
}];

impl Bundled for ThreePhaseNode {
    fn configure(setup: &Setup<'_>) -> Result<Config, SetupError> {
        let config = Config::of(setup.nodes).with(setup)?;
        let waits = setup.choice(ON_SILENCE.name, &[("decide", false), ("wait", true)])?;
        Ok(Config { phases: Phases::Three, waits, ..config })
    }

    fn election_ms(config: &Config) -> u64 {
        config.vote_timeout_ms.max(config.patience_ms)
    }

    fn draw(draw: &Draw<'_>) -> Vec<(&'static str, String)> {
        self::draw(draw)
    }
}
