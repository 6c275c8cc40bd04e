//! One input from its name to its answer: what it is, which file it means, and who judges it.

use super::answer::Answer;
use super::model::Model;
use super::program::Programs;
use super::task::{Request, Task};
use super::{pipeline, question, store_text};
use crate::args::CheckArgs;
use crate::stored::{self, StoredRun};
use checkers_core::verdict::Verdict;
use checkers_linearizable::Semantics;
use harness_config::exit::Failure;
use harness_run::verdict::judge::Question;
use harness_store::RunDir;
use harness_store::history_file::{self, STANDARD_INPUT};
use std::path::Path;
use std::time::Instant;

/// Judges a file, the history in a folder, or a stored run.
pub(super) fn judge(
    request: Request<'_>,
    input: &str,
    programs: &mut Programs,
) -> Result<Answer, Failure> {
    let (Request { args, .. }, path) = (request, Path::new(input));
    let stored = || {
        RunDir::find(&args.store.store, input).map_err(|failure| match path.exists() {
            true => failure,
            false => {
                Failure::Usage(format!("there is no file or directory {input:?}, and {failure}"))
            }
        })
    };
    let is_run = path.join("run.json").is_file() || !path.exists() && input != STANDARD_INPUT;
    // No other question can be asked of masked values either.
    let run = match path.ends_with("history.jsonl") {
        true => path.parent().map(|directory| RunDir::at(directory.to_owned())),
        false => is_run.then(stored).and_then(Result::ok),
    };
    if let Some(run) = run.filter(|it| it.record().is_ok_and(|it| it.has_masked_values)) {
        return as_recorded(args, input, &run);
    }
    let is_as_recorded = is_run && !question::asks_something(args);
    if !args.functions.rules().is_empty()
        && (is_as_recorded || matches!(request.model, Model::BuiltIn(Question::Transactions(_))))
    {
        let problem = "--map-function and --ignore-function need an object or an invariant";
        return Err(Failure::Usage(format!("{input}: {problem} as --model")));
    }
    let (file, model) = match is_run {
        true if is_as_recorded => return as_recorded(args, input, &stored()?),
        true => (stored()?.history()?, Model::of(args, Semantics::STRICT)?),
        false => (history_file::locate(path)?, request.model.clone()),
    };
    let request = Request { model: &model, ..request };
    let task = Task { request, input, file: &file, began: Instant::now() };
    let mut answer = pipeline::judge(&task, None, programs);
    if let Ok(answer) = &mut answer {
        answer.notes.extend(history_file::note_on_fallback(path, &file));
    }
    let is_clean =
        |answer: &Answer| answer.verdict.verdict == Verdict::Valid && answer.last_note.is_none();
    if answer.as_ref().is_ok_and(is_clean) {
        return answer;
    }
    let Some(text) = store_text::beside(&file, question::read_as(args), args.mem) else {
        return answer;
    };
    let (edn, txt, damage) = (file.display(), text.file.display(), &text.damage);
    if path.is_dir() && args.format.is_none() {
        let mut answer =
            pipeline::judge(&Task { file: &text.file, ..task }, text.final_from, programs)?;
        answer.notes.insert(0, format!("{edn} {damage}, so {txt} was checked instead"));
        return Ok(answer);
    }
    let hint = format!("{txt} is intact: check that file, or its directory");
    let mut answer = answer.map_err(|failure| Failure::Usage(format!("{failure}\n{hint}")))?;
    answer.notes.push(format!("{edn} {damage}; {hint}"));
    Ok(answer)
}

/// Without `--model`, `--consistency` is about the transactions or ranges of the named runs.
pub(super) fn with_model_of_runs(args: &CheckArgs) -> CheckArgs {
    let model_of = |input: &String| {
        let workload = RunDir::find(&args.store.store, input).ok()?.record().ok()?.facts.workload;
        let has_own_checker =
            question::workloads_without_a_model().any(|it| it.name == workload && it.has_scans);
        (has_own_checker || checkers_transactions::Kind::from_name(&workload).is_some())
            .then_some(workload)
    };
    let mut completed = args.clone();
    if args.model.is_none() && !args.consistency.is_empty() {
        let mut models: Vec<_> = args.inputs.iter().map(model_of).collect();
        models.dedup();
        if let [model] = &models[..] {
            completed.model.clone_from(model);
        }
    }
    completed
}

/// Judges a stored run as when it was made: against its target's claim, and with the vacuity gate.
fn as_recorded(args: &CheckArgs, input: &str, run: &RunDir) -> Result<Answer, Failure> {
    let StoredRun { damage, judged, not_checked, .. } =
        stored::load(run, |events| question::spend(args, events))?;
    Ok(Answer::new(input, damage.into_iter().chain(not_checked).collect(), judged))
}
