//! Decides from the test's announcement and its calls how it has ended. Pure.

use super::test_command::FAILED_ITS_TEST;
use checkers_core::service::exploration::{TestEnd, TestOutcome};
use checkers_core::service::test_command::CommandEnd;
use checkers_core::words::quoted;
use harness_case::control::BodyFailure;
use targets_core::connections::{Call, REQUEST_TIMES_MAX};
use targets_core::links::Endpoint;
use targets_core::secrets::mask;

const MESSAGE_CHARS_MAX: usize = 120;
const FRAME_CHARS_MAX: usize = 200;
const FRAMES_MAX: usize = 80;

/// `hit_ns` is the time at which the fault met its call.
pub(super) fn test_outcome(
    end: &CommandEnd,
    (failure, stack): (&BodyFailure, &[String]),
    calls: &[Call],
    hit_ns: Option<u64>,
) -> TestOutcome {
    let how = match end {
        CommandEnd::Failed(how) => how,
        CommandEnd::Succeeded => return TestOutcome { end: TestEnd::Passed, ..<_>::default() },
        CommandEnd::Interrupted => {
            return TestOutcome { end: TestEnd::Hung, stack: shown_stack(stack), ..<_>::default() };
        }
        _ => return TestOutcome::default(),
    };
    // Whatever follows the first exception after the fault is only the test's clean-up.
    let first = failure.exceptions.iter().find(|it| Some(it.raised_ns) >= hit_ns);
    let is_assertion = first.map(|it| it.is_assertion).or(failure.is_assertion);
    let is_from_later_statement = first.is_some_and(|it| Some(it.began_ns) > hit_ns);
    let decided_ns = first.map_or(u64::MAX, |it| it.decided_ns);
    let has_broken_connection =
        own_calls(calls).any(|it| it.hits.keys().any(|effect| !effect.is_error_response()));
    // On a broken connection, a further call may fail before anything is sent.
    let has_further_call = own_calls(calls)
        .any(|it| it.answered_after_hit_ns.is_some_and(|sent| sent < decided_ns))
        || has_broken_connection && first.is_some_and(|it| Some(it.last_attempt_ns) > hit_ns);
    let is_about_other_state = first.is_some_and(|it| {
        let is_hit =
            |(began, ended): &(u64, u64)| hit_ns.is_some_and(|it| (*began..=*ended).contains(&it));
        !it.sources_ns.is_empty() && !it.sources_ns.iter().any(is_hit)
    });
    let has_unknown_sources = first.is_some_and(|it| it.sources_ns.is_empty());
    let went_on = match is_assertion {
        Some(false) => {
            let may_be_check = is_about_other_state || has_unknown_sources;
            is_from_later_statement && (has_further_call || has_broken_connection && may_be_check)
        }
        Some(true) => has_further_call || is_from_later_statement && is_about_other_state,
        None => has_further_call,
    };
    let end = match is_assertion {
        Some(true) => TestEnd::Assertion,
        Some(false) if !went_on => TestEnd::Error,
        _ => TestEnd::Failed,
    };
    let is_exit = is_assertion.is_none() && how != FAILED_ITS_TEST;
    let message = quoted(&mask(if is_exit { how } else { &failure.message }), MESSAGE_CHARS_MAX);
    let earlier_lines = failure.lines_reached_ns.iter().filter(|it| Some(it.1) <= hit_ns);
    let hit_line = earlier_lines.max_by_key(|it| it.1).map(|it| it.0);
    let hit_line = hit_line.filter(|_| has_broken_connection);
    let last_line = failure.last_line;
    TestOutcome { end, message, went_on, hit_line, last_line, ..<_>::default() }
}

/// When the test has sent its first requests, in ascending order.
pub(super) fn request_times(calls: &[Call]) -> Vec<u64> {
    let mut times_ns =
        Vec::from_iter(own_calls(calls).flat_map(|it| &it.request_times_ns).copied());
    times_ns.sort_unstable();
    times_ns.truncate(REQUEST_TIMES_MAX);
    times_ns
}

pub(super) fn shown_stack(stack: &[String]) -> Vec<String> {
    stack.iter().take(FRAMES_MAX).map(|it| quoted(&mask(it), FRAME_CHARS_MAX)).collect()
}

/// Whether the failure of a repetition may be due to what a server has answered. Any earlier answer
/// can fail an assertion, unless the line that the fault had hit no longer reaches a server.
/// Another error has to come from the statement that got the answer.
pub(super) fn follows_answer(failure: &BodyFailure, calls: &[Call], hit_line: Option<u32>) -> bool {
    let of_error = failure.exceptions.first().filter(|it| !it.is_assertion).map(|it| it.began_ns);
    let of_hit_line = failure.lines_reached_ns.iter().find(|it| Some(it.0) == hit_line);
    let since_ns = of_error.max(of_hit_line.map(|it| it.1)).unwrap_or(0);
    own_calls(calls).any(|it| it.last_answered_ns > Some(since_ns))
}

pub(super) fn own_calls(calls: &[Call]) -> impl Iterator<Item = &Call> {
    calls.iter().filter(|it| it.caller == Endpoint::Clients)
}
