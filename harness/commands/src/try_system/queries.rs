//! Tries the listing and the invariants of a service, after one submission to each node.

use checkers_core::service::listing::Listing;
use checkers_core::service::output_excerpt;
use harness_case::TestCase;
use harness_case::backends::signals::is_pending_within;
use harness_config::exit::Failure;
use harness_config::terminal::screen::say;
use harness_run::test_data::FIRST_KEY;
use std::sync::mpsc::RecvTimeoutError;
use std::time::{Duration, Instant};
use targets_core::inspection::{CommandResult, Evaluation, Query, StartQuery};
use targets_linux::cluster::Deployment;
use workloads::submissions;

const PATIENCE: Duration = Duration::from_secs(10);
const PAUSE: Duration = Duration::from_millis(250);

/// The value that is submitted to the first node, if the workload submits values.
pub(super) fn first_value(case: &TestCase, deployment: &dyn Deployment) -> Option<i64> {
    let usual = submissions::first_value(&case.settings(), case.seed).ok()?;
    case.workload
        .submits_values
        .then(|| if deployment.may_hold_earlier_data() { *FIRST_KEY } else { usual })
}

pub(super) fn try_queries(
    case: &TestCase,
    deployment: &dyn Deployment,
    start: &StartQuery,
) -> Result<(), Failure> {
    if let Some(first) = first_value(case, deployment) {
        let values = first..first + i64::from(case.initial_client_nodes());
        repeat("[effects]", start, &Query::Effects, |results| {
            let (mut listing, output) = (
                Listing::default(),
                Vec::from_iter(results.iter().map(|it| &*it.output)).join("\n"),
            );
            listing.add_output(&output, |value| values.contains(&value));
            let lacks =
                || format!("{first} is not listed in the output \"{}\"", output_excerpt(&output));
            listing.error.clone().or_else(|| (listing.count() == 0).then(lacks))
        })?;
        let effects = case.system.configuration.and_then(|it| it.description.effects.as_ref());
        if effects.is_some_and(targets_system_file::Effects::has_pending) {
            repeat("pending", start, &Query::Pending, |_| None)?;
        }
    }
    if case.description().is_some_and(|it| !it.description.cluster.verify.is_empty()) {
        repeat("verify", start, &Query::Invariant { name: None, nodes: None }, |_| None)?;
    }
    Ok(())
}

/// Repeats a query until it succeeds, and `objection` has nothing against its results.
fn repeat(
    name: &str,
    start: &StartQuery,
    query: &Query,
    objection: impl Fn(&[CommandResult]) -> Option<String>,
) -> Result<(), Failure> {
    let began = Instant::now();
    loop {
        let running = start(query.clone());
        let results = loop {
            match running.recv_timeout(PAUSE) {
                Err(RecvTimeoutError::Timeout) if !is_pending_within(Duration::ZERO) => {}
                Err(RecvTimeoutError::Timeout) => return Ok(()),
                ended => break ended.unwrap_or_default(),
            }
        };
        let Some(why) = Evaluation::new(None, 0, &results).failure.or_else(|| objection(&results))
        else {
            say(&format!("\n{name} works"));
            return Ok(());
        };
        if began.elapsed() > PATIENCE || is_pending_within(PAUSE) {
            return Err(Failure::SetUp(format!("{name}: {why}\nsee docs/reference/services.md")));
        }
    }
}
