//! One input from its name to its answer: what it is, which file it means, and who judges it.

use super::answer::Answer;
use super::fields::FieldCheck;
use super::{conventions, invariants, lost_writes, objects, question, store_text, transactions};
use crate::stored::{self, StoredRun};
use checkers_core::verdict::Verdict;
use checkers_linearizable::Semantics;
use harness_case::cli::check::CheckArgs;
use harness_case::cli::functions::FunctionArgs;
use harness_config::exit::Failure;
use harness_run::verdict::judge::Question;
use harness_store::RunDir;
use harness_store::history_file::{self, STANDARD_INPUT};
use std::path::Path;

/// Judges a file, the history in a folder, or a stored run.
pub(super) fn judge(
    args: &CheckArgs,
    names: &FunctionArgs,
    question: &Question,
    input: &str,
) -> Result<Answer, Failure> {
    let path = Path::new(input);
    let stored = || {
        RunDir::find(&args.store.store, input).map_err(|failure| match path.exists() {
            true => failure,
            false => {
                Failure::Usage(format!("there is no file or directory {input:?}, and {failure}"))
            }
        })
    };
    let is_run = path.join("run.json").is_file() || !path.exists() && input != STANDARD_INPUT;
    let is_as_recorded = is_run && !question::asks_something(args);
    if !names.rules().is_empty()
        && (is_as_recorded || matches!(question, Question::Transactions(_)))
    {
        let problem = "--map-function and --ignore-function need an object or an invariant";
        return Err(Failure::Usage(format!("{input}: {problem} as --model")));
    }
    let (file, question) = match is_run {
        true if is_as_recorded => return as_recorded(args, input, &stored()?),
        true => {
            let question = question::question(args, Semantics::STRICT)?;
            (stored()?.history()?, question)
        }
        false => (history_file::locate(path)?, question.clone()),
    };
    let mut answer = judge_file(args, names, &question, input, &file, None);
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
        let mut answer = judge_file(args, names, &question, input, &text.file, text.final_from)?;
        answer.notes.insert(0, format!("{edn} {damage}, so {txt} was checked instead"));
        return Ok(Answer { replacement: Some(text.file), ..answer });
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
        let has_own_checker = question::workloads_without_a_model()
            .any(|it| it.name == workload && it.properties().has_scans);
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

/// Judges a file. `final_from` is where its final reads begin, if another file marks that.
fn judge_file(
    args: &CheckArgs,
    names: &FunctionArgs,
    question: &Question,
    input: &str,
    file: &Path,
    final_from: Option<usize>,
) -> Result<Answer, Failure> {
    let fields = &FieldCheck::new(names, question);
    // Transactions may be read without a history.
    if let Question::Transactions(question) = question {
        return transactions::judge(args, question, fields, input, file);
    }
    let mut loaded = question::load(args, file, &fields.policy)?;
    loaded.reading.history.restore_nil_reads_of_a_run();
    if let Some(index) = final_from {
        loaded.reading.history.mark_final_reads_from(index);
    }
    conventions::translate(args, names, question, &mut loaded);
    let lost = lost_writes::count(question, &loaded.reading.history);
    let mut answer = match question {
        Question::Transactions(_) => unreachable!("they were judged above"),
        Question::Object(question) => objects::judge(args, question, fields, input, file, loaded),
        Question::Invariant(invariant, options) => {
            invariants::judge(*invariant, options, fields, input, file, loaded)
        }
    }?;
    answer.notes.extend(lost_writes::report(lost, &mut answer.verdict));
    Ok(answer)
}

/// Judges a stored run as when it was made: against its target's claim, and with the vacuity gate.
fn as_recorded(args: &CheckArgs, input: &str, run: &RunDir) -> Result<Answer, Failure> {
    let StoredRun { damage, judged, not_checked, .. } =
        stored::load(run, |events| question::spend(args, events))?;
    Ok(Answer::new(input, None, damage.into_iter().chain(not_checked).collect(), judged))
}
