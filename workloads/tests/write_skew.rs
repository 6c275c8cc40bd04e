//! The workload `write-skew` against a system that forgets who ran beside a long transaction.

use crate::bundled::history;
use checkers_core::budget::Budget;
use checkers_core::history::{Datum, Op, Outcome};
use checkers_core::verdict::{Evidence, Verdict};
use std::time::Duration;
use targets_bundled::machine::Store;
use targets_core::interfaces::txn::{Micro, TxnRequest};
use targets_core::interfaces::{Answer, Interface, Request, Value};
use targets_core::seed::Seed;
use workloads::catalogue::{Settings, workload};
use workloads::simulate::{World, simulate};

/// How long a step of a transaction takes.
const STEP: Duration = Duration::from_micros(300);

/// One copy of the data, where a transaction of many steps reads a snapshot and writes at its end.
struct Snapshots {
    store: Store,
    /// A write skew is refused if its transaction has at most so many steps, and forgotten
    /// otherwise.
    sees_up_to: usize,
    /// What a long transaction writes. Whoever reads that key without writing comes after it.
    written: Option<Micro>,
}

impl Snapshots {
    fn answer(&mut self, op: &Op) -> (Duration, Outcome) {
        let request = Interface::Txn.request(op).expect("it is a transaction");
        let Request::Txn(TxnRequest(steps)) = &request else { unreachable!("it is one") };
        let time = STEP * u32::try_from(steps.len()).expect("a transaction is short enough");
        let outcome = match steps.split_last() {
            Some((write, reads)) if reads.len() > 3 => self.long(op, *write, reads),
            _ => {
                let sees = |write: &mut Micro| steps.contains(&Micro::Read(write.key()));
                if request.only_looks()
                    && let Some(write) = self.written.take_if(sees)
                {
                    self.apply(op, vec![write]);
                }
                self.apply(op, steps.clone())
            }
        };
        (time, outcome)
    }

    fn apply(&mut self, op: &Op, steps: Vec<Micro>) -> Outcome {
        let request = Request::Txn(TxnRequest(steps));
        match request.answer(op, self.store.apply(&request)) {
            Answer::Settled(outcome) => outcome,
            Answer::Elsewhere(_) => unreachable!("one copy sends nobody elsewhere"),
        }
    }

    fn long(&mut self, op: &Op, write: Micro, reads: &[Micro]) -> Outcome {
        if reads.len() < self.sees_up_to {
            return Outcome::Fail("write skew".into());
        }
        let Outcome::Ok(seen) = self.apply(op, reads.to_vec()) else {
            unreachable!("it never fails")
        };
        let mut done = seen.to_json();
        done.as_array_mut().expect("its steps").push(write.done(Value::Nil).into());
        self.written = Some(write);
        Outcome::Ok(Datum::from_json(done))
    }
}

/// What is said of such a system that claims to be serializable.
fn verdict(sees_up_to: usize) -> Verdict {
    let options = vec![("between", "200".to_owned())];
    let settings = Settings { main_phase_ms: 5_000, options, ..Settings::default() };
    let workload = workload("write-skew").expect("it is bundled");
    let mut phases = (workload.build)(&settings, Seed(7)).expect("sound settings");
    let mut snapshots = Snapshots { store: Store::default(), sees_up_to, written: None };
    let mut play = |phases: &mut _| {
        let answer = Box::new(|_, op: &Op| snapshots.answer(op));
        let time_max = Duration::from_secs(3600);
        simulate(phases, World { threads: 10, ops_max: usize::MAX, time_max, answer })
    };
    let main = play(&mut phases);
    phases.begin_final_reads();
    let history = history([&main, &play(&mut phases)]);
    let question = (workload.questions)(&settings).remove(0);
    question.judge("it holds", "serializable", &history, &Budget::default()).verdict
}

#[test]
fn a_system_that_forgets_a_long_transaction_s_neighbours_is_found_out() {
    // 200 others of one step, nine at a time, end in the time of about 22 steps.
    let Verdict::Invalid { evidence } = verdict(20) else { panic!("a write skew was let through") };
    let Evidence::Anomalies(evidence) = *evidence else { panic!("it is one of transactions") };
    let first = &evidence.found[0];
    assert_eq!((first.name.as_str(), first.ops.len()), ("G2-item", 2), "{first:?}");
}

#[test]
fn a_system_that_remembers_them_all_is_not_accused() {
    assert_eq!(verdict(usize::MAX), Verdict::Valid);
}
