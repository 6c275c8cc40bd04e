//! `tribunal try --on sim`: whether two simulated runs of a user's system are the same.

use checkers_core::history::EventType;
use checkers_core::reason::Reason;
use checkers_core::verdict::Verdict;
use harness_case::backends::Selection;
use harness_case::{CaseDraft, TestCase, settings_of};
use harness_config::exit::{Ending, Failure};
use harness_config::system_file::SystemUnderTest;
use harness_config::terminal::screen::{harmless_sentence, say};
use harness_run::runner::interrupt::Interrupts;
use harness_run::trial::programs::{first_difference, play};
use harness_run::trial::simulated::try_out;
use std::time::{Duration, Instant};

const RUN_TIME: Duration = Duration::from_secs(10);

pub(super) fn compare_two_runs(
    system: SystemUnderTest,
    seed: Option<u64>,
) -> Result<Ending, Failure> {
    let mut spec = settings_of(system)?.complete();
    (spec.on, spec.time, spec.scenario) = (Selection::simulator().to_string(), RUN_TIME, None);
    spec.seed = seed.or(spec.seed);
    let mut case = CaseDraft { system, spec }.resolve_unplanned()?;
    case.faults.retain(|fault| !fault.needs_leader());
    case.install_node_names();
    let case = case.planned()?;
    let interrupts = Interrupts::for_command()?;
    let began = Instant::now();
    say(&format!("simulating {} twice, with seed {}", case.target.name, case.seed.0));
    let stop = || interrupts.interrupted();
    let (Some(one), Some(other)) = (play(&case, None, &stop)?, play(&case, None, &stop)?) else {
        return Ok(Ending::Interrupted);
    };
    let history = &one.0.recorded.history;
    let succeeded = history.events().iter().filter(|event| event.kind == EventType::Ok).count();
    let speed = 2e-9 * one.0.simulated_ns as f64 / began.elapsed().as_secs_f64();
    say(&format!("{succeeded} operations succeeded, at {speed:.1} times the speed of real time"));
    say(&one.1.differences());
    if let Some(why) = failure_without_faults(&case, &stop)? {
        say(&format!(
            "requests fail without any fault: {}\nto compare: tribunal try --on local",
            harmless_sentence(&why)
        ));
        return Ok(Ending::Unknown);
    }
    if stop() {
        return Ok(Ending::Interrupted);
    }
    match first_difference((history, &one.1), (&other.0.recorded.history, &other.1)) {
        Some(place) => {
            say(&format!(
                "NOT DETERMINISTIC: the runs differ at {place}\nfindings may not replay; for the \
                 usual causes, see docs/guides/simulate-your-program.md"
            ));
            Ok(Ending::Unknown)
        }
        None if succeeded == 0 => {
            say("the runs are identical, but show nothing: check the nodes with `tribunal try`");
            Ok(Ending::Unknown)
        }
        None => {
            say("DETERMINISTIC: the histories and logs of both runs are identical");
            Ok(Ending::Valid)
        }
    }
}

/// Two runs in which the same requests fail are identical too.
fn failure_without_faults(
    case: &TestCase,
    stop: &dyn Fn() -> bool,
) -> Result<Option<String>, Failure> {
    const REASONS: [Reason; 4] = [
        Reason::TooFewOperations,
        Reason::FinalReadsMissing,
        Reason::NodeUnresponsive,
        Reason::NotRecovered,
    ];
    let mut draft = case.draft();
    (draft.spec.faults, draft.spec.seed) = (vec!["none".to_owned()], Some(case.seed.0));
    let judgements =
        try_out(&draft.resolve()?, stop)?.into_iter().flat_map(|(_, it)| it.judgements);
    Ok(judgements.into_iter().find_map(|it| match &it.verdict {
        Verdict::Unknown { why, .. } if REASONS.iter().any(|reason| it.has_reason(*reason)) => {
            Some(why.clone())
        }
        _ => None,
    }))
}
