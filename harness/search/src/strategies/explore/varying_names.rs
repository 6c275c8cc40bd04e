//! Learns from two baselines which parts of a call's name vary, such as an id in a path. Pure.

use checkers_core::service::calls::{Call, Calls};
use targets_core::connections::{ANY_PART, is_name_of};

const SEPARATORS: [char; 2] = [' ', '/'];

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
