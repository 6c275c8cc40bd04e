//! What the `commit` and `bank` workloads ask for, and that nobody escapes their final looks.

use crate::common::invocations;
use checkers_core::history::{Datum, Op, Outcome};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use targets_core::seed::Seed;
use workloads::catalogue::{Phases, Settings, workload};
use workloads::simulate::{End, Schedule, World, simulate};

fn phases(name: &str, seed: u64) -> Phases {
    let settings = Settings { main_phase_ms: 2_000, ..Settings::default() };
    let build = workload(name).expect("the workload").build;
    build(&settings, Seed(seed)).expect("sound settings")
}

/// The main phase and the final looks, in a world that answers everything in this way.
fn both(name: &str, answer: fn(&Op) -> Datum) -> (Schedule, Schedule) {
    let world = || World {
        threads: Settings::default().threads,
        ops_max: usize::MAX,
        time_max: Duration::from_secs(60),
        answer: Box::new(move |_, op| (Duration::from_millis(3), Outcome::Ok(answer(op)))),
    };
    let mut phases = phases(name, 1);
    let main = simulate(&mut phases, world());
    phases.begin_final_reads();
    let looks = simulate(&mut phases, world());
    assert_eq!(looks.end, End::Done);
    (main, looks)
}

#[test]
fn each_transaction_is_voted_on_then_decided_and_in_the_end_everybody_is_asked() {
    let (main, looks) = both("commit", |op| op.value.clone());
    let mut functions: BTreeMap<i64, Vec<&str>> = BTreeMap::new();
    let mut refusals = 0;
    for step in invocations(&main) {
        let txn = step.op.key.expect("the transaction is the key");
        functions.entry(txn).or_default().push(step.op.f);
        refusals += u32::from(step.op.value == Datum::from_json(json!([txn, "no"])));
    }
    assert!(functions.len() > 100 && refusals > 20, "{} {refusals}", functions.len());
    for asked in functions.values() {
        let expected = ["vote", "vote", "decide"];
        assert!(asked.iter().zip(expected).all(|(f, expected)| *f == expected), "{asked:?}");
        assert!(asked.iter().skip(3).all(|f| *f != "vote"), "{asked:?}");
    }
    let mut askers: BTreeMap<i64, BTreeSet<u32>> = BTreeMap::new();
    for step in invocations(&looks) {
        assert_eq!(step.op.f, "decide");
        askers.entry(step.op.key.expect("a key")).or_default().insert(step.thread);
    }
    assert!(functions.keys().all(|txn| askers[txn].len() == 10), "{askers:?}");
}

#[test]
fn money_moves_between_accounts_that_were_read_and_is_counted_in_the_end() {
    let (main, looks) = both("bank", |_| Datum::from_json(json!({"3": 50, "5": 50, "12": 50})));
    let mut pairs = BTreeSet::new();
    for step in invocations(&main).filter(|step| step.op.f == "transfer") {
        let value = step.op.value.to_json();
        let number = |name: &str| value[name].as_i64().expect("a number");
        assert!(number("amount") > 0);
        pairs.insert((number("from"), number("to")));
    }
    let expected = [(3, 5), (3, 12), (5, 3), (5, 12), (12, 3), (12, 5)];
    assert_eq!(pairs, expected.into());
    let readers: BTreeSet<u32> = invocations(&looks).map(|step| step.thread).collect();
    assert!(invocations(&looks).all(|step| step.op.f == "read"));
    assert_eq!(readers.len(), 10);
}
