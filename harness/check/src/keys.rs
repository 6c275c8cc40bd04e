//! Keys that stand in the values: found without `--independent`, and said.

use super::fields::is_transaction;
use super::model::Model;
use crate::args::CheckArgs;
use checkers::invariants::Invariant;
use checkers_core::history::import::Format;
use checkers_core::history::{EventType, History};
use checkers_linearizable::Object;
use harness_run::verdict::judge::Question;

/// What is said of a history whose keys stood in its values.
const FOUND: &str =
    "every value is a [key, value] pair, so the history was read as with --independent";

/// Whether a pair that is asked for with nil in it can be something else than a key's.
fn pairs_have_a_meaning(question: &Question) -> bool {
    match question {
        Question::Object(question) => question.object == Object::Leader,
        Question::Transactions(_) => true,
        Question::Invariant(invariant, _) => matches!(
            invariant,
            Invariant::Bank
                | Invariant::LongFork
                | Invariant::Kafka
                | Invariant::AtomicCommit
                | Invariant::FencedLocks
        ),
    }
}

/// Takes the keys out of the values if they stand there; gives what has to be said then.
pub(super) fn take_out(
    args: &CheckArgs,
    model: &Model,
    format: Format,
    history: &mut History,
) -> Option<String> {
    // The readers of the other formats have applied the flag already.
    if args.independent && format == Format::Jsonl && history.take_declared_keys_out_of_values() {
        return None;
    }
    let found = match model {
        Model::BuiltIn(Question::Transactions(_)) => {
            has_keys_beside_transactions(history) && history.take_declared_keys_out_of_values()
        }
        Model::BuiltIn(question) => {
            !pairs_have_a_meaning(question) && history.take_keys_out_of_values()
        }
        Model::Workload(..) | Model::Program(_) => false,
    };
    found.then(|| FOUND.to_owned())
}

/// Whether every operation is invoked with a key and a transaction.
fn has_keys_beside_transactions(history: &History) -> bool {
    let mut invocations = history
        .events()
        .iter()
        .filter(|it| it.kind == EventType::Invoke && it.process.number().is_some());
    !history.operations().is_empty()
        && invocations.all(|event| {
            let value = history.datum(event.value).to_json();
            !is_transaction(&value) && is_transaction(&value[1])
        })
}
