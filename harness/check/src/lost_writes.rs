//! The count of lost writes beside the verdict on a bare history. The verdict stays that of the
//! consistency model: a file does not say whether its system was given time to converge.

use super::model::Model;
use checkers::final_state::{DataModel, FinalState, Requirements};
use checkers::invariants::Invariant;
use checkers_core::history::History;
use checkers_linearizable::Object;
use harness_run::verdict::judge::Question;

/// The acknowledged writes that the marked final reads lack.
pub(super) fn count(model: &Model, history: &History) -> usize {
    let Model::BuiltIn(question) = model else { return 0 };
    let model = match question {
        Question::Object(asked) => match asked.object {
            Object::Register | Object::CasRegister => DataModel::Register,
            Object::Set => DataModel::Set,
            Object::Counter => DataModel::Counter,
            Object::Log => DataModel::Log,
            _ => return 0,
        },
        Question::Invariant(Invariant::Monotonic, _) => DataModel::Register,
        Question::Invariant(Invariant::Counter, _) => DataModel::Counter,
        Question::Invariant(Invariant::Bank, _) => DataModel::Bank,
        // The invariants of sets, queues and logs count their own losses.
        Question::Invariant(..) | Question::Transactions(_) => return 0,
    };
    if !FinalState::is_marked_in(history) {
        return 0;
    }
    FinalState::of(history, Requirements::new(model)).lost_writes()
}

/// Nothing if no write is lost.
pub(super) fn note(lost: usize) -> Option<String> {
    (lost > 0).then(|| {
        format!(
            "{lost} acknowledged writes are missing from the final reads; the verdict covers only \
             the consistency model"
        )
    })
}
