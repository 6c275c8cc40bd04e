//! A test with its own generator, model and fault. `run raft --bug no-fsync --on sim` is invalid.

use tribunal::generator::from_fn;
use tribunal::{
    Answer, Call, CustomFault, Datum, FaultContext, FaultResult, Misfit, Model, Need, NodeId, Op,
    Test,
};

/// Each key holds the last value that was written to it.
struct Register;

impl Model for Register {
    /// The function, and the value that it wrote or read.
    type Op = (&'static str, Datum);
    type State = Datum;

    fn read(&self, call: &Call<'_>) -> Result<Option<Self::Op>, Misfit> {
        match (call.f, &call.answer) {
            ("write", Answer::Ok(_) | Answer::Unknown) => {
                Ok(Some(("write", call.argument.clone())))
            }
            ("read", Answer::Ok(value)) => Ok(Some(("read", value.clone()))),
            ("read" | "write", _) => Ok(None),
            _ => Err(Misfit::Function("read or write")),
        }
    }

    fn initial(&self) -> Datum {
        Datum::Nil
    }

    fn step(&self, state: &Datum, (f, value): &Self::Op, next: &mut Vec<Datum>) {
        next.extend((*f == "write" || value == state).then(|| value.clone()));
    }
}

/// Kills every node. They are restarted when the fault ends.
#[derive(Default)]
struct Blackout;

impl CustomFault for Blackout {
    fn apply(&mut self, cluster: &mut FaultContext<'_>) -> FaultResult {
        (0..cluster.environment().nodes()).try_for_each(|node| cluster.kill(NodeId(node)))
    }

    fn observe(&mut self, _: &mut FaultContext<'_>) -> FaultResult<bool> {
        Ok(true) // `kill` has seen each process end.
    }
}

pub(crate) fn main() -> std::process::ExitCode {
    let operations = |random| {
        let mut count = 0;
        from_fn(random, move |random| {
            count += 1;
            let key = Some(count / 20);
            Some(match random.below(2) {
                0 => Op { f: "read", key, value: Datum::Nil },
                _ => Op { f: "write", key, value: Datum::Int(count) },
            })
        })
    };
    Test::new("blackouts", "register")
        .generator(&["read", "write"], operations)
        .model(Register)
        .fault::<Blackout>("blackout", &[Need::Process])
        .main()
}
