//! The `consensus` workload: clients who want different things propose them for the same key at
//! once, others ask what was decided; in the end everybody's keys are looked at once more.
//!
//! * **A key is used for a short time.** Only its first moments are a race, so fresh keys come
//!   often. Some last longer: what was decided must also hold after a fault.
//! * **Every proposed value is unique on its key**: a counter. So an answer says whose proposal was
//!   decided.

use crate::final_reads::{FinalReads, FinalReadsOptions};
use crate::generator::{Context, Generator, Next, Rotation, Update};
use crate::keys::{KeyUse, Keys};
use crate::question::Question;
use crate::workload::{Phases, Settings, SettingsError, Workload, WorkloadOption};
use checkers_core::history::{Datum, Op};
use checkers_linearizable::Object;
use targets_bundled::catalogue::Interface;
use targets_core::seed::{Seed, Stream};

/// What people are told of it, and who judges it.
pub const WORKLOAD: Workload = Workload {
    about: "clients concurrently propose different values for a key, others learn the decision; \
            then a final learn of every key",
    functions: &[PROPOSE, LEARN],
    looks: &[LEARN],
    checkers: &["linearizable"],
    options: &[WorkloadOption::KEYS],
    questions: |_| vec![Question::Linearizable(Object::Consensus)],
    ..Workload::new("consensus", Interface::Consensus, build)
};

/// The function that lets something be decided.
const PROPOSE: &str = "propose";
/// The function that asks what was decided.
const LEARN: &str = "learn";

/// The fewest and the most operations on a key.
const OPS_PER_KEY: (u32, u32) = (5, 60);

fn build(settings: &Settings, seed: Seed) -> Result<Phases, SettingsError> {
    settings.validate()?;
    let (ops_min, ops_max) = OPS_PER_KEY;
    let usage = KeyUse { ops_min, ops_max, ..KeyUse::of(settings) };
    let mut stream = seed.stream("workload consensus");
    let keys = Keys::new(usage, &mut stream);
    let operations = Race { keys, stream, turn: Rotation::default() };
    let learns = FinalReads::new(FinalReadsOptions::default()).looking(learn);
    Ok(settings.phases(operations, learns, seed))
}

fn learn(key: i64) -> Op {
    Op { f: LEARN, key: Some(key), value: Datum::Nil }
}

/// The generator of the main phase. Never done: limit it.
#[derive(Clone, Debug)]
struct Race {
    /// How many values were proposed for each key.
    keys: Keys<i64>,
    stream: Stream,
    turn: Rotation,
}

impl Generator for Race {
    fn next(&mut self, context: &Context<'_>) -> Next {
        let Some(thread) = self.turn.take(context.free) else { return Next::Pending };
        let op = self.keys.with_any(&mut self.stream, |key, proposed, stream| {
            if stream.below(2) == 0 {
                return learn(key);
            }
            *proposed += 1;
            Op { f: PROPOSE, key: Some(key), value: Datum::Int(*proposed) }
        });
        Next::Op { thread, op }
    }

    fn update(&mut self, _: &Context<'_>, _: &Update<'_>) {}
}

#[cfg(test)]
mod tests {
    use super::{LEARN, PROPOSE, WORKLOAD};
    use crate::simulate::{World, simulate};
    use crate::workload::Settings;
    use checkers_core::history::{Datum, Op, Outcome};
    use std::collections::{BTreeMap, BTreeSet};
    use std::time::Duration;
    use targets_core::seed::Seed;

    #[test]
    fn clients_race_with_different_values_and_every_key_is_learned_in_the_end() {
        let settings = Settings { main_phase_ms: 2_000, ..Settings::default() };
        let mut phases = (WORKLOAD.build)(&settings, Seed(3)).expect("the settings are the usual");
        let answer = |_, op: &Op| (Duration::from_millis(5), Outcome::Ok(op.value.clone()));
        let world = || World {
            threads: settings.threads,
            ops_max: 100_000,
            time_max: Duration::from_secs(60),
            answer: Box::new(answer),
        };
        let main = simulate(&mut phases, world());
        let mut open: BTreeMap<i64, usize> = BTreeMap::new();
        let (mut races, mut proposed) = (0, BTreeSet::new());
        for step in &main.steps {
            let key = step.op.key.expect("every operation has a key");
            let proposes = step.op.f == PROPOSE;
            let open = open.entry(key).or_default();
            match &step.outcome {
                None if proposes => {
                    races += usize::from(*open > 0);
                    *open += 1;
                    let Datum::Int(value) = step.op.value else { panic!("{step:?}") };
                    assert!(proposed.insert((key, value)), "{step:?}");
                }
                Some(_) if proposes => *open -= 1,
                _ => {}
            }
        }
        assert!(races > 100, "{races} proposals met another one");
        phases.begin_final_reads();
        let last = simulate(&mut phases, world());
        let learned = last.steps.iter().filter(|step| step.outcome.is_none());
        let learned: BTreeSet<_> = learned.map(|step| (step.op.f, step.op.key)).collect();
        let keys = proposed.iter().map(|(key, _)| (LEARN, Some(*key)));
        assert!(keys.into_iter().all(|key| learned.contains(&key)), "{learned:?}");
    }
}
