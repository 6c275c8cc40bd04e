//! Simulated runs as tests of your own, for `cargo test`:
//!
//! ```rust,ignore
//! #[test]
//! fn raft_keeps_what_it_acknowledged() {
//!     harness::testing::assert_valid("raft --faults kill-all --time 30s");
//! }
//! ```
//!
//! What stands behind `tribunal run` is what stands here. The world is simulated, and the seed is 1
//! if none is given: such a test ends alike on every machine. A system of your own is put beside
//! the bundled ones before, once for all tests ([`targets_systems::catalogue::add`]).

use super::trial::simulated::{keep, try_out};
use crate::case::{Case, from_words};
use checkers_core::verdict::Verdict;
use harness_run::panics;
use harness_run::verdict::fault_coverage::unplanned;

/// Plays a run, and panics if its verdict is not `valid`. The message has the reason, the report
/// and the command that plays the run again.
///
/// # Panics
/// If the system broke its claim, if the run could not decide, or if the words mean nothing.
pub fn assert_valid(run: &str) {
    if let Err(why) = check(run) {
        panic!("{why}");
    }
}

/// The same as a result: the verdict `valid`, or why it is another one.
///
/// # Errors
/// Where [`assert_valid`] panics.
pub fn check(run: &str) -> Result<(), String> {
    let mut words: Vec<String> = vec!["tribunal".to_owned(), "run".to_owned()];
    words.extend(run.split_whitespace().map(str::to_owned));
    let says = |flag: &str| run.split_whitespace().any(|word| word.split('=').next() == Some(flag));
    if says("--on") {
        return Err("tests always run in simulation: remove --on".to_owned());
    }
    words.push("--on=sim".to_owned());
    words.extend((!says("--seed")).then(|| "--seed=1".to_owned()));
    let case = from_words(&words).and_then(Case::of).map_err(|failure| failure.to_string())?;
    let again = case.request.repeat_command();
    let played = panics::caught(|| try_out(&case, &|| false));
    let played = played
        .map_err(|panicked| {
            format!("{}: {}\nreproduce: {again}", panicked.place, panicked.message)
        })?
        .map_err(|failure| failure.to_string())?;
    let (_, judged) = played.ok_or("the run was interrupted")?;
    let unplanned = unplanned(&case.request.args.faults, &case.request.faults, &case.plan);
    let why = match judged.verdict {
        Verdict::Valid => match unplanned.first() {
            Some(fault) => format!("unknown: --time has no room for {}", fault.name),
            None => return Ok(()),
        },
        Verdict::Unknown { why } => format!("unknown: {why}"),
        Verdict::Invalid { evidence } => format!("invalid: {}", evidence.sentence()),
    };
    // Only what is worth a look is stored.
    let report = keep(&case, &case.request.args.store.store, "run by a test", false, None);
    let report = report.map_or_else(|failure| failure.to_string(), |stored| stored.report);
    Err(format!("{why}\nreport: {report}\nreproduce: {again}"))
}
