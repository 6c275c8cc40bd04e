//! Records the calls that were seen between nodes as calls between roles. Pure.

use super::recorder::Recorder;
use checkers_core::service::calls::{CLIENTS, Call, Calls};
use harness_case::TestCase;
use std::collections::{BTreeMap, BTreeSet};
use targets_core::links::Endpoint;
use targets_core::secrets::with_placeholders;

pub(super) fn record(
    case: &TestCase,
    seen: Option<Vec<targets_core::connections::Call>>,
    now_ns: u64,
    recorder: &mut Recorder,
) {
    let Some(seen) = seen.filter(|it| case.is_exec() || !it.is_empty()) else { return };
    let labels = case.roster().labels;
    let role = |endpoint| match endpoint {
        Endpoint::Node(node) => labels[usize::from(node.0)].role.clone(),
        Endpoint::Clients => CLIENTS.to_owned(),
    };
    let mut kinds = BTreeMap::new();
    let mut fingerprints = BTreeMap::<_, [BTreeSet<u64>; 2]>::new();
    for call in seen {
        let key = (role(call.caller), role(call.server), with_placeholders(&call.name));
        let (caller, server, name) = key.clone();
        let [requests, replies] = fingerprints.entry(key.clone()).or_default();
        requests.extend(call.requests);
        replies.extend(call.replies);
        let new = Call { caller, server, name, is_read: true, ..Call::default() };
        let kind = kinds.entry(key).or_insert(new);
        kind.is_read &= !call.may_write;
        if case.spec.attempt.is_some() {
            kind.tokens.extend(call.tokens.iter().map(|(token, replies)| (*token, replies.len())));
            kind.tokens_of_repetitions.extend(call.tokens_of_repetitions);
            kind.is_pipelined |= call.is_pipelined;
            kind.longest_pause_ms = kind.longest_pause_ms.max(Some(call.longest_pause_ms));
        }
        kind.count += call.count;
        kind.unreadable_age_ms =
            kind.unreadable_age_ms.into_iter().chain(call.unreadable_age_ms).min();
        (kind.distinct_requests, kind.distinct_replies) = (requests.len(), replies.len());
        for (effect, hits) in &call.hits {
            let fault = nemesis::registry::name_of_connection_fault(*effect);
            *kind.faults.entry(fault.to_owned()).or_default() += hits;
        }
    }
    let calls = Calls { calls: kinds.into_values().collect() };
    recorder.record(now_ns, &calls);
    case.supervised(&calls).iter().for_each(|it| recorder.record(now_ns, it));
}
