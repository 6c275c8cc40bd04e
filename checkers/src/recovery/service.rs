//! Which node served which function and key, before the first fault and after the final heal.

use super::{Baseline, Expectation};
use crate::roll_call::RollCall;
use checkers_core::client_error::ErrorCode;
use checkers_core::history::notes::Phase;
use checkers_core::history::{EventType, History, Symbol, Value};
use checkers_core::sorting::SharedSort;
use rustc_hash::FxHashMap;
use std::collections::{BTreeMap, BTreeSet};

/// So many keys of each function are probed.
const KEYS_MAX: usize = 16;

/// A function that needs more attempts for a success has never worked.
const ATTEMPTS_PER_SUCCESS_MAX: u64 = 20;

/// Fewer changes of the node that serves a key may be failovers.
const HANDOVERS_MIN: u64 = 20;

/// A function that has succeeded in a run. Transactions that only read are one of their own.
#[derive(Debug)]
pub struct ServedFunction {
    pub is_read: bool,
    /// The index of a successful invocation.
    pub example: usize,
    /// How many nodes served it before the faults: in all, and for one key.
    pub nodes: usize,
    pub nodes_per_key: usize,
    /// See [`super::Availability::is_presumed`].
    pub is_presumed: bool,
    pub attempts_per_success: u64,
    /// The mean time between its invocations.
    pub interval_ns: u64,
    pub baseline: Baseline,
    /// An invocation for some of the keys that have not been served again.
    pub unconfirmed_keys: Vec<usize>,
}

#[derive(Default)]
struct Usage {
    /// By node: its successes and its attempts before the faults.
    before: BTreeMap<Symbol, (u64, u64)>,
    /// The same with contention counted as a success, since the node has answered.
    answers_before: BTreeMap<Symbol, (u64, u64)>,
    /// The number of successes before the faults, and the time that they took.
    latencies_before: (u64, u64),
    keys: FxHashMap<(Option<Symbol>, usize), KeyUsage>,
    /// The successes and the attempts until the final heal, and the time that they span.
    total: (u64, u64),
    span_ns: Option<(u64, u64)>,
    /// How often a key was served by another node than the time before.
    handovers: u64,
}

#[derive(Default)]
struct KeyUsage {
    example: Option<usize>,
    /// The nodes that have served it.
    before: BTreeSet<Symbol>,
    after: BTreeSet<Symbol>,
    has_failed_last: bool,
    first_attempt: Option<usize>,
    last_server: Option<Symbol>,
}

impl Expectation {
    /// What has to work again after the faults of a history.
    pub fn served_functions(&self, history: &History) -> Vec<ServedFunction> {
        let readers = RollCall::baseline(history).map_or(0, |it| it.serving.len());
        let first_fault = history.model().first_fault().map(|at| at.index);
        let summarize = |((f, is_read), usage): (_, Usage)| {
            let Usage { mut before, answers_before, keys, total, span_ns, handovers, .. } = usage;
            let latency_ns = usage.latencies_before.1 / usage.latencies_before.0.max(1);
            let early = before.values().fold((0, 0), |sum, it| (sum.0 + it.0, sum.1 + it.1));
            let ratios =
                [early, total].map(|(successes, attempts)| attempts.checked_div(successes));
            let attempts_per_success = ratios.into_iter().flatten().min().unwrap_or(1);
            let is_side_by_side = handovers >= HANDOVERS_MIN.max(total.0 / 8);
            let is_main_read = is_read && self.reads.first() == Some(&history.text(f));
            let is_presumed = !is_main_read && before.is_empty() && is_side_by_side;

            // A shard refuses the keys of the others, and a standby serves only after a failover.
            let serves = |(successes, attempts): &(u64, u64)| 4 * successes >= 3 * attempts;
            before.retain(|_, counts| serves(counts));
            let of_servers = answers_before.iter().filter(|it| before.contains_key(it.0));
            let baseline = of_servers.fold(Baseline::default(), |sum, (_, counts)| Baseline {
                successes: sum.successes + counts.0,
                attempts: sum.attempts + counts.1,
                latency_ns,
            });
            let least = if is_main_read || is_presumed { readers.max(1) } else { 1 };
            let nodes_per_key = keys
                .iter()
                .map(|((key, _), usage)| {
                    before
                        .keys()
                        .filter(|node| key.is_none() || usage.before.contains(node))
                        .count()
                })
                .fold(least, usize::max);
            let unconfirmed = keys.iter().filter(|(_, it)| it.after.len() < nodes_per_key);
            let mut unconfirmed = Vec::from_iter(unconfirmed.filter_map(|((key, _), it)| {
                // A store may have lost the ability to create keys.
                let of_new_key =
                    key.and(it.first_attempt).filter(|at| !is_read && Some(*at) > first_fault);
                Some((it.example.or(of_new_key)?, it.has_failed_last))
            }));
            // Scattered, since every second key could be the same shard.
            unconfirmed.shared_sort_by_key(|(index, has_failed)| {
                (!has_failed, (*index as u32).wrapping_mul(0x9e37_79b9))
            });
            Some(ServedFunction {
                is_read,
                example: keys.values().filter_map(|it| it.example).min()?,
                nodes: before.len().max(least),
                nodes_per_key,
                is_presumed,
                attempts_per_success,
                interval_ns: span_ns.map_or(0, checkers_core::timeline::length) / total.1.max(1),
                baseline,
                unconfirmed_keys: unconfirmed.iter().take(KEYS_MAX).map(|it| it.0).collect(),
            })
        };
        let all = self.usage(history).into_iter().filter_map(summarize);
        all.filter(|it| it.attempts_per_success <= ATTEMPTS_PER_SUCCESS_MAX).collect()
    }

    fn usage(&self, history: &History) -> BTreeMap<(Symbol, bool), Usage> {
        let (model, events) = (history.model(), history.events());
        let [first_fault, healed] = [model.first_fault(), model.phase_start(Phase::Heal)]
            .map(|at| at.map_or(usize::MAX, |at| at.index));
        // Two leaders in turn are not two nodes that serve.
        let failover = model
            .leaders
            .windows(2)
            .rfind(|it| it[0].node != it[1].node && it[1].at.index < first_fault);
        let baseline = failover.map_or(0, |it| it[1].at.index)..first_fault;
        let mut functions = BTreeMap::<_, Usage>::new();
        for (number, operation) in history.operations().iter().enumerate() {
            let (invoked, Some(completed)) = (operation.invoke_index(), operation.complete_index())
            else {
                continue;
            };
            let (invoke, complete) = (&events[invoked], &events[completed]);
            let is_contended =
                complete.error.is_some_and(|it| ErrorCode::of(history.text(it)).is_refusal());
            let Some(node) = complete.node else { continue };
            let (is_read, is_ok) = (self.is_read(history, invoke), complete.kind == EventType::Ok);
            let usage = functions.entry((invoke.f, is_read)).or_default();
            let is_in_baseline = baseline.contains(&invoked) && baseline.contains(&completed);
            if is_in_baseline {
                let (answers, attempts) = usage.answers_before.entry(node).or_default();
                *answers += u64::from(is_ok || is_contended);
                *attempts += 1;
            }
            if is_contended {
                continue;
            }
            // A transaction has its keys in its argument, so parts of the run stand in for them.
            let is_update_of_many =
                !is_read && invoke.key.is_none() && matches!(invoke.value, Value::Interned(_));
            let part =
                if is_update_of_many { number * KEYS_MAX / history.operations().len() } else { 0 };
            let key = usage.keys.entry((invoke.key, part)).or_default();
            (key.example, key.has_failed_last) = (key.example.or(is_ok.then_some(invoked)), !is_ok);
            key.first_attempt.get_or_insert(invoked);
            if invoked < healed {
                usage.total = (usage.total.0 + u64::from(is_ok), usage.total.1 + 1);
                usage.span_ns.get_or_insert((invoke.time_ns, 0)).1 = invoke.time_ns;
                usage.handovers +=
                    u64::from(is_ok && key.last_server.replace(node).is_some_and(|it| it != node));
            }
            if is_in_baseline {
                let (successes, attempts) = usage.before.entry(node).or_default();
                (*successes, *attempts) = (*successes + u64::from(is_ok), *attempts + 1);
                key.before.extend(is_ok.then_some(node));
                if is_ok {
                    usage.latencies_before.0 += 1;
                    usage.latencies_before.1 += complete.time_ns.saturating_sub(invoke.time_ns);
                }
            } else if is_ok && invoked > healed {
                key.after.insert(node);
            }
        }
        functions
    }
}

#[cfg(test)]
mod tests {
    use super::Expectation;
    use checkers_core::history::notes::FaultStep;
    use test_support::test_history::Builder;

    /// On how many nodes writes have to work, in all and for each key. `accepts` gets a node, a key
    /// and a round.
    fn required(accepts: fn(i64, i64, i64) -> bool) -> (usize, usize) {
        let mut run = Builder::default();
        for (node, key, round) in (0..108).map(|it| (it % 3, it / 3 % 3, it / 9)) {
            match accepts(node, key, round) {
                true => run.ok(&format!("n{node}"), "write", key, "1", "1"),
                false => run.fail(&format!("n{node}"), "write", key, "1"),
            }
        }
        run.fault(1, FaultStep::Asked);
        run.ok("n2", "write", 0, "1", "1");
        let write = Expectation::default().served_functions(&run.history).remove(0);
        (write.nodes, write.nodes_per_key)
    }

    #[test]
    fn only_nodes_that_served_side_by_side_are_required() {
        assert_eq!(required(|_, _, round| round != 5), (3, 3), "a short outage");
        assert_eq!(required(|node, _, _| node == 0), (1, 1), "standbys");
        assert_eq!(required(|node, _, round| node == round / 6), (1, 1), "a failover");
        assert_eq!(required(|node, key, _| node == key), (1, 1), "shards");
    }

    #[test]
    fn a_function_that_hardly_ever_succeeded_is_not_required() {
        let mut run = Builder::default();
        (0..30).for_each(|_| run.fail("n1", "write", 0, "1"));
        run.fault(1, FaultStep::Asked);
        run.ok("n1", "write", 0, "1", "1");
        assert!(Expectation::default().served_functions(&run.history).is_empty());
    }

    #[test]
    fn a_key_that_could_not_be_created_after_a_fault_is_probed_first() {
        let mut run = Builder::default();
        run.ok("n1", "write", 0, "1", "1");
        run.fail("n1", "write", 1, "1");
        run.fault(1, FaultStep::Asked);
        run.fail("n1", "write", 2, "1");
        let write = Expectation::default().served_functions(&run.history).remove(0);
        let key = |at: &usize| run.history.text(run.history.events()[*at].key.unwrap());
        assert_eq!(Vec::from_iter(write.unconfirmed_keys.iter().map(key)), ["2", "0"]);
    }
}
