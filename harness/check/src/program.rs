//! A history against the model program that `--model` names.

use super::answer::{Answer, doubt_of_reading};
use super::model::Model;
use super::needs;
use super::task::Task;
use checkers_core::history::History;
use checkers_core::history::jsonl::Reading;
use checkers_core::stats::stats;
use checkers_linearizable::program::{Declarations, ProgramModel, warning};
use harness_case::TestCase;
use harness_config::exit::Failure;
use harness_run::model_processes::ModelProcesses;
use harness_run::verdict::judge::{judge_within, merged_with_doubt};
use harness_store::RunDir;
use std::path::Path;

/// The model of one thread. It is kept from one file to the next, with its processes and its cache.
#[derive(Default)]
pub(super) struct Programs {
    /// With the stored run whose declarations it has, if any.
    kept: Option<(Option<String>, ProgramModel)>,
}

impl Programs {
    /// Whether the model is a program that gets the other fields of this history.
    pub(super) fn takes_fields(&mut self, task: &Task<'_>, history: &History) -> bool {
        !history.assumptions.other_fields.is_empty()
            && self.model(task).is_some_and(|model| model.takes_fields())
    }

    pub(super) fn judge(&mut self, task: &Task<'_>, reading: &Reading) -> Result<Answer, Failure> {
        needs::invocations(Some(needs::LINEARIZABILITY), task.file, reading)?;
        let (history, model) = (&reading.history, self.model(task).expect("it is a program"));
        let claim = format!("{} claims to be linearizable with respect to its model", task.input);
        let judgement = judge_within(task.spend(history.len()), &|| false, |budget| {
            model.check(&claim, history, budget)
        });
        // The cache of a model that has misbehaved cannot be trusted.
        self.kept.take_if(|_| !judgement.verdict.reasons().is_empty());
        let last_note = warning(&judgement);
        let judged = merged_with_doubt(vec![judgement], doubt_of_reading(history), stats(history));
        let answer = Answer::new(task.input, Vec::new(), judged);
        Ok(Answer { last_note, may_lack_fields: false, ..answer })
    }

    fn model(&mut self, task: &Task<'_>) -> Option<&mut ProgramModel> {
        let (Model::Program(words), args) = (task.request.model, task.request.args) else {
            return None;
        };
        let of_run = declarations_of_run(task);
        let run = of_run.as_ref().map(|_| task.input.to_owned());
        self.kept.take_if(|(kept_for, _)| *kept_for != run);
        let (_, model) = self.kept.get_or_insert_with(|| {
            let mut declared = of_run.unwrap_or_default();
            declared.order = task.request.args.functions.order.clone().or(declared.order);
            declared.has_independent_keys =
                args.independent || !task.request.args.functions.key_field.is_empty();
            let processes = ModelProcesses::new(words.clone(), Path::new("."), args.budget);
            (run, ProgramModel::new(Box::new(processes), declared))
        });
        Some(model)
    }
}

/// What the system file of a stored run says of its operations. Its own model is never executed.
fn declarations_of_run(task: &Task<'_>) -> Option<Declarations> {
    if Path::new(task.input).is_file() {
        return None;
    }
    let run = RunDir::find(&task.request.args.store.store, task.input).ok()?;
    let (record, spec) = run.record_and_case().ok()?;
    Some(harness_run::verdict::user_model::declarations(&TestCase::of_stored(&record, spec).ok()?))
}
