//! Simulated cases that run in the test's own process.

use harness_case::{CaseDraft, TestCase};
use harness_config::PartialSpec;
use harness_config::terminal::{self, progress::Progress};
use harness_run::runner::recorder::Recorder;
use harness_run::runner::simulated::{Simulated, play};

/// The case of these arguments of `tribunal run`.
pub(crate) fn case_of(arguments: &str) -> TestCase {
    let given = PartialSpec::parse(arguments.split_whitespace()).expect("they are valid");
    CaseDraft::load(given).and_then(CaseDraft::resolve).expect("they describe a case")
}

pub(crate) fn played(case: &TestCase) -> Simulated {
    let mut silent = Progress::new(terminal::Progress::None);
    let recorder = Recorder::in_memory(case.spec.nodes);
    play(case, recorder, None, &|| false, &mut silent).expect("it can be played")
}
