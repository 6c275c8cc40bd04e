//! Final states of small histories: what is lost, what has diverged, and what is read again.

use super::{DataModel, FinalState, Requirements, WriteOrder, count_lost_in_table};
use crate::invariants::{self, Invariant, Options};
use checkers_core::history::notes::Phase;
use checkers_core::verdict::Verdict;
use checkers_transactions::{Kind, collect};
use test_support::test_history::Builder;

const DEADLINE_MS: u64 = 10_000;

fn state(run: &Builder, model: DataModel) -> FinalState {
    let nodes = vec!["n1".to_owned(), "n2".to_owned()];
    let requirements = Requirements {
        deadline_ms: DEADLINE_MS,
        timeout_ms: 900,
        nodes,
        ..Requirements::new(model)
    };
    FinalState::of(&run.history, requirements)
}

/// Durability and convergence.
fn verdicts(run: &Builder, model: DataModel) -> [&'static str; 2] {
    let state = state(run, model);
    [state.durability("db", &run.history), state.convergence("db", &run.history)]
        .map(|judgement| judgement.verdict.word())
}

/// Operations on key 0 of n1, as `f argument [result]`; `?` marks a time-out and `|` the heal.
fn run(operations: &str) -> Builder {
    let mut run = Builder::default();
    for operation in operations.split(';').map(str::trim) {
        match operation.split(' ').collect::<Vec<_>>()[..] {
            ["|"] => run.phase(Phase::FinalReads),
            [f, argument, "?"] => run.time_out("n1", f, 0, argument),
            [f, argument, result] => run.ok("n1", f, 0, argument, result),
            [f, argument] => run.ok("n1", f, 0, argument, argument),
            _ => panic!("{operation}"),
        }
    }
    run
}

#[test]
fn lost_writes_are_counted_in_every_data_model() {
    use DataModel as M;
    let bank = r#"read null {"0":9,"1":9}; transfer {"from":0,"to":1,"amount":4}"#;
    let open = r#"transfer {"from":1,"to":0,"amount":7} ?"#;
    let appends = r#"txn [["append",1,1],["append",2,1]]; txn [["append",1,2]]"#;
    for (model, operations, lost) in [
        (M::Register, "write 1; write 2; cas [2,3]; |; read null 3", 0),
        (M::Register, "write 1; write 2; cas [2,3]; |; read null 1", 2),
        (M::Register, "write 1; write 2; |; read null null", 2),
        (M::Register, "write 1 ?; write 2; |; read null 1", 0),
        (M::Register, "write 1 ?; |; read null null", 0),
        (M::GuardedRegister, "write [7,1]; write [8,2]; |; read null 1", 1),
        (M::Decision, "propose 1; propose 2 1; |; learn null 1", 0),
        (M::Decision, "propose 1; |; learn null null", 1),
        (M::Set, "add 1; add 2; add 3 ?; |; read null [2,1]", 0),
        (M::Set, "add 1; add 2; add 3; |; read null [2]", 2),
        (M::Counter, "add 5; add 5; add 5 ?; |; read null 10", 0),
        (M::Counter, "add -5; add -5; add -5; add -5 ?; |; read null -5", 2),
        (M::Counter, "add 5; |; read null 10", 0),
        (M::Log, "append 7 0; append 8 1; |; poll 0 [[0,7]]; poll 1 [[1,8]]; poll 2 []", 0),
        (M::Log, "append 7 0; append 8 1; |; poll 0 [[0,7]]; poll 1 []", 1),
        (M::Log, "append 7 0; append 8 1; |; poll 0 [[0,7]]", 0),
        (M::Queue, "enqueue 1; enqueue 2; dequeue null 1; |; dequeue null null", 1),
        (M::Queue, "enqueue 1; dequeue null ?; |; dequeue null null", 0),
        (M::Queue, "enqueue 1; |; dequeue null null; dequeue null ?", 1),
        (M::Bank, &format!(r#"{bank}; |; read null {{"0":5,"1":13}}"#), 0),
        (M::Bank, &format!(r#"{bank}; |; read null {{"0":9,"1":9}}"#), 1),
        (M::Bank, &format!(r#"{bank}; {open}; |; read null {{"0":12,"1":6}}"#), 0),
        (M::Bank, &format!(r#"{bank}; {open}; |; read null {{"0":9,"1":9}}"#), 1),
        (M::Transactions, &format!(r#"{appends}; |; txn [["r",1,null]] [["r",1,[1]]]"#), 1),
        (M::Transactions, r#"txn [["w",1,1],["w",1,2]]; |; txn [["r",1,null]] [["r",1,2]]"#, 0),
    ] {
        assert_eq!(state(&run(operations), model).lost_writes(), lost, "{operations}");
    }
}

#[test]
fn a_table_of_transactions_gives_the_count_too() {
    let run = run(r#"txn [["append",1,1]]; txn [["r",1,null]] [["r",1,[]]]; txn [["append",1,2]];
           txn [["append",1,3]]; txn [["append",1,4]] ?; txn [["r",1,null]] [["r",1,[1]]]"#);
    assert_eq!(count_lost_in_table(&collect::table(&run.history, Kind::ListAppend).unwrap()), 2);
}

#[test]
fn an_earlier_write_may_win_as_far_as_the_write_order_allows() {
    let lost = |second_node, write_order| {
        let mut run = run("write 1");
        run.ok(second_node, "write", 0, "2", "2");
        run.phase(Phase::FinalReads);
        run.ok("n1", "read", 0, "null", "1");
        let requirements = Requirements { write_order, ..Requirements::new(DataModel::Register) };
        FinalState::of(&run.history, requirements).lost_writes()
    };
    assert_eq!(lost("n2", WriteOrder::RealTime), 1);
    assert_eq!(lost("n2", WriteOrder::PerNode), 0);
    assert_eq!(lost("n1", WriteOrder::PerNode), 1);
    assert_eq!(lost("n1", WriteOrder::PerNodeBefore(usize::MAX)), 1);
    assert_eq!(lost("n1", WriteOrder::PerNodeBefore(2)), 0);
    assert_eq!(lost("n1", WriteOrder::Arbitrary), 0);
}

#[test]
fn a_write_is_only_lost_if_it_is_still_missing_at_the_deadline() {
    let mut run = run("add 1; add 2; |; read null [1]");
    assert_eq!(verdicts(&run, DataModel::Set), ["unknown", "valid"]);
    assert_eq!(state(&run, DataModel::Set).pending_reads(0), [(Some(0), 0), (Some(0), 1)]);
    run.at_ms(DEADLINE_MS);
    run.ok("n1", "read", 0, "null", "[1]");
    let Verdict::Invalid { evidence } =
        state(&run, DataModel::Set).durability("db", &run.history).verdict
    else {
        panic!()
    };
    assert_eq!(
        evidence.sentence(),
        "1 of 2 acknowledged writes are missing from the final reads: 1 acknowledged by n1 at \
         0.000 s"
    );
    run.ok("n1", "read", 0, "null", "[2,1]");
    assert_eq!(verdicts(&run, DataModel::Set), ["valid", "valid"]);
}

#[test]
fn a_write_that_one_node_has_is_divergence_and_no_loss() {
    let mut run = run("add 1; add 2; |");
    for (ms, expected) in [(0, "unknown"), (DEADLINE_MS, "invalid")] {
        run.at_ms(ms);
        run.ok("n1", "read", 0, "null", "[1]");
        run.ok("n2", "read", 0, "null", "[2]");
        assert_eq!(verdicts(&run, DataModel::Set), ["valid", expected]);
        let is_read_again = !state(&run, DataModel::Set).pending_reads(ms * 1_000_000).is_empty();
        assert_eq!(is_read_again, expected == "unknown");
    }
}

#[test]
fn a_deposed_primary_may_be_stale_before_it_refuses() {
    let mut run = run("write 1; write 2; |; read null 1");
    run.ok("n2", "read", 0, "null", "2");
    for _ in 0..3 {
        run.fail("n1", "read", 0, "null");
    }
    assert_eq!(verdicts(&run, DataModel::Register), ["valid", "valid"]);
    assert_eq!(state(&run, DataModel::Register).pending_reads(0), []);
}

#[test]
fn a_node_that_hangs_or_has_stopped_serving_leaves_convergence_unknown() {
    let mut hung = run("write 1; |; read null 1");
    hung.time_out("n2", "read", 0, "null");
    let mut refusing = run("write 1; read null 1");
    refusing.ok("n2", "read", 0, "null", "1");
    refusing.phase(Phase::FinalReads);
    refusing.ok("n1", "read", 0, "null", "1");
    refusing.fail("n2", "read", 0, "null");
    for run in [hung, refusing] {
        assert_eq!(verdicts(&run, DataModel::Register), ["valid", "unknown"]);
        let state = state(&run, DataModel::Register);
        assert_eq!(state.pending_reads(0), [(Some(0), 1)]);
        assert_eq!(state.pending_reads(DEADLINE_MS * 1_000_000), []);
    }
}

/// Adds 40 elements, then reads every 4 s for as long as the state asks for it.
fn drain_backlog(present: impl Fn(u64) -> u64) -> (Builder, u64) {
    let mut run =
        run(&(0..40).map(|n| format!("add {n};")).chain(["|".to_owned()]).collect::<String>());
    let last = (0..100).find(|round| {
        run.at_ms(round * 4000);
        let found = format!("{:?}", Vec::from_iter(0..present(*round).min(40)));
        run.ok("n1", "read", 0, "null", &found);
        state(&run, DataModel::Set).pending_reads(round * 4_000_000_000).is_empty()
    });
    (run, last.unwrap() * 4)
}

#[test]
fn reading_continues_while_the_missing_count_falls() {
    let ending = |present: fn(u64) -> u64| {
        let (run, seconds) = drain_backlog(present);
        (verdicts(&run, DataModel::Set)[0], seconds)
    };
    assert_eq!(ending(|round| round * 4), ("valid", 40));
    assert_eq!(ending(|round| (round * 4).min(39)), ("invalid", 48));
    assert_eq!(ending(|_| 39), ("invalid", 12));
    assert_eq!(ending(|round| 30 + round % 2), ("invalid", 12));
    assert_eq!(ending(|round| round), ("unknown", 100));
}

#[test]
fn a_backlog_excuses_missing_elements_but_no_unexpected_one() {
    let (mut run, _) = drain_backlog(|round| round);
    let excuse = |run: &Builder| {
        let found = invariants::check("", &run.history, Invariant::Set, &Options::default());
        assert_eq!(found.word(), "invalid");
        state(run, DataModel::Set).describe_backlog().filter(|_| super::may_be_lag(&found))
    };
    assert!(excuse(&run).is_some_and(|why| why.contains("converge-within")));
    run.ok("n1", "read", 0, "null", "[99]");
    assert_eq!(excuse(&run), None);
    assert_eq!(excuse(&drain_backlog(|_| 39).0), None);
}
