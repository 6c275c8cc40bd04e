//! Learns from two baselines which parts of a call's name vary, such as an id in a path, and which
//! tokens of its requests do not, such as the hash of a script. Pure.

use crate::space::calls::describe;
use checkers_core::service::calls::{Call, Calls};
use serde::{Deserialize, Serialize};
use targets_core::connections::{ANY_PART, is_name_of, name_with_token};

const SEPARATORS: [char; 2] = [' ', '/'];
/// Further fixed tokens of one call are the ids of a loop, and stay repetitions.
pub(super) const TOKENS_OF_CALL_MAX: usize = 5;

/// A token that tells a request from an earlier one which is otherwise the same.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct FixedToken {
    /// The description of its call.
    call: String,
    token: u32,
}

/// One for each repetition in the first run that has a new token which the second run has too.
/// Also returns the descriptions of the calls that have more than the limit.
pub(super) fn fixed_tokens(first: &Calls, second: &Calls) -> (Vec<FixedToken>, Vec<String>) {
    let (mut fixed, mut truncated) = (Vec::new(), Vec::new());
    for call in &first.calls {
        let same = second.calls.iter().find(|it| has_same_ends(it, call) && it.name == call.name);
        let is_fixed =
            |token: &&u32| same.is_some_and(|it| it.distinct_replies_to(**token).is_some());
        let tokens = call.tokens_of_repetitions.iter().filter_map(|it| it.iter().find(is_fixed));
        truncated.extend((tokens.clone().count() > TOKENS_OF_CALL_MAX).then(|| describe(call)));
        let tokens = tokens.take(TOKENS_OF_CALL_MAX);
        fixed.extend(tokens.map(|token| FixedToken { call: describe(call), token: *token }));
    }
    (fixed, truncated)
}

/// Adds a call of its own for each fixed token that this run has sent.
pub(super) fn split_by_tokens(mut calls: Calls, tokens: &[FixedToken]) -> Calls {
    for FixedToken { call, token } in tokens {
        let has_token =
            |it: &&mut Call| describe(it) == *call && it.distinct_replies_to(*token).is_some();
        let Some(whole) = calls.calls.iter_mut().find(has_token) else { continue };
        whole.count = whole.count.saturating_sub(1);
        let part = Call {
            caller: whole.caller.clone(),
            server: whole.server.clone(),
            name: name_with_token(&whole.name, *token),
            count: 1,
            distinct_requests: 1,
            distinct_replies: whole.distinct_replies_to(*token).unwrap_or(0),
            is_read: whole.is_read,
            is_pipelined: whole.is_pipelined,
            longest_pause_ms: whole.longest_pause_ms,
            ..Call::default()
        };
        calls.calls.push(part);
    }
    calls
}

/// Pairs each name that only one run had with the most similar one that only the other had.
pub(super) fn patterns(first: &Calls, second: &Calls) -> Vec<Call> {
    let only = |one: &Calls, other: &Calls| {
        let is_shared = |call: &Call| {
            other.calls.iter().any(|it| has_same_ends(it, call) && it.name == call.name)
        };
        Vec::from_iter(one.calls.iter().filter(|it| !is_shared(it)).cloned())
    };
    let others = only(second, first);
    let pattern = |call: Call| {
        let names = others
            .iter()
            .filter(|it| has_same_ends(it, &call))
            .filter_map(|it| unify(&call.name, &it.name));
        Some(Call { name: names.min_by_key(|it| it.matches(ANY_PART).count())?, ..call })
    };
    only(first, second).into_iter().filter_map(pattern).collect()
}

fn has_same_ends(one: &Call, other: &Call) -> bool {
    (&one.caller, &one.server) == (&other.caller, &other.server)
}

fn unify(one: &str, other: &str) -> Option<String> {
    let pairs = one.split_inclusive(SEPARATORS).zip(other.split_inclusive(SEPARATORS));
    let pattern = String::from_iter(pairs.flat_map(|(part, other)| match part == other {
        true => [part, ""],
        false => [ANY_PART, part.trim_start_matches(|c| !SEPARATORS.contains(&c))],
    }));
    (!pattern.starts_with(ANY_PART) && [one, other].iter().all(|it| is_name_of(&pattern, it)))
        .then_some(pattern)
}

/// Counts the calls that fit one pattern together, as a step with that pattern does.
pub(super) fn generalize(calls: &Calls, patterns: &[Call]) -> Calls {
    let mut merged = Vec::<Call>::new();
    for call in &calls.calls {
        let pattern =
            patterns.iter().find(|it| has_same_ends(it, call) && is_name_of(&it.name, &call.name));
        let name = pattern.unwrap_or(call).name.clone();
        match merged.iter_mut().find(|it| has_same_ends(it, call) && it.name == name) {
            Some(known) => {
                known.distinct_requests += call.distinct_requests;
                known.distinct_replies += call.distinct_replies;
                known.is_read &= call.is_read;
                known.is_pipelined |= call.is_pipelined;
                known.longest_pause_ms = known.longest_pause_ms.max(call.longest_pause_ms);
                known.tokens.extend(&call.tokens);
                known.tokens_of_repetitions.extend_from_slice(&call.tokens_of_repetitions);
            }
            None => merged.push(Call { name, ..call.clone() }),
        }
    }
    Calls { calls: merged }
}

#[cfg(test)]
mod tests {
    use super::{Call, Calls, generalize, patterns};

    #[test]
    fn only_the_parts_that_differ_become_placeholders() {
        let calls = |names: &str| {
            let call =
                |name: &str| Call { name: name.into(), distinct_requests: 1, ..Call::default() };
            Calls { calls: names.split(',').map(call).collect() }
        };
        let first = calls("PUT /a/abc/pay,PUT /a/def/pay,PUT /a/abc/ship,GET /a,LPOP");
        let second = calls("PUT /a/uvw/ship,PUT /a/xyz/pay,GET /a,PING");
        let merged = generalize(&first, &patterns(&first, &second)).calls;
        let names = Vec::from_iter(merged.iter().map(|it| (&*it.name, it.distinct_requests)));
        assert_eq!(names, [("PUT /a/?/pay", 2), ("PUT /a/?/ship", 1), ("GET /a", 1), ("LPOP", 1)]);
    }
}
