//! A history against the model program that `--model` names.

use super::answer::Answer;
use super::{functions, needs, question, unused, workloads};
use checkers_core::history::History;
use checkers_core::history::fields::FieldPolicy;
use checkers_core::history::import::Format;
use checkers_core::stats::stats;
use checkers_linearizable::program::{Declarations, ProgramModel, warning};
use harness_case::TestCase;
use harness_case::cli::check::CheckArgs;
use harness_case::cli::functions::FunctionArgs;
use harness_config::exit::Failure;
use harness_run::model_processes::ModelProcesses;
use harness_run::verdict::judge::{judge_within, merged};
use harness_store::RunDir;
use harness_store::history_file::Loaded;
use rayon::prelude::*;
use std::path::Path;

/// A command has a space or a slash, and the name of a built-in model has neither.
pub(super) fn named_by(args: &CheckArgs) -> Option<&str> {
    args.model.as_deref().filter(|model| model.contains([' ', '/']))
}

/// Each thread keeps its model from one file to the next, with its processes and its cache.
pub(super) fn judge_all(
    args: &CheckArgs,
    flags: &FunctionArgs,
    command: &str,
) -> Vec<Result<Answer, Failure>> {
    let chunks =
        args.inputs.par_chunks(args.inputs.len().div_ceil(rayon::current_num_threads()).max(1));
    let answers = chunks.flat_map_iter(|inputs| {
        let mut kept = None;
        inputs.iter().map(move |input| judge(args, flags, command, input, &mut kept).map(|it| it.0))
    });
    answers.collect()
}

pub(super) fn judge(
    args: &CheckArgs,
    flags: &FunctionArgs,
    command: &str,
    input: &str,
    kept: &mut Option<ProgramModel>,
) -> Result<(Answer, History), Failure> {
    unused::refuse(args, None)?;
    if args.stream || args.consistency.iter().any(|it| it != question::LINEARIZABLE) {
        return Err(Failure::Usage(
            "a model program supports only linearizable, and no --stream".into(),
        ));
    }
    let words = shlex::split(command)
        .ok_or(Failure::Usage("--model: a quotation mark is missing".into()))?;
    let file = workloads::history_of(args, input)?;
    let policy = FieldPolicy {
        ignored: flags.ignore_field.clone(),
        is_verbatim: true,
        distrusts_echoes: false,
    };
    let Loaded { reading, mut notes, format } = question::load(args, &file, &policy)?;
    needs::invocations(Some(needs::LINEARIZABILITY), &reading.remarks, &file, reading.line(0))?;
    let mut history = reading.history;
    notes.extend(functions::rename(flags, &[], &mut history));
    if args.independent && format == Format::Jsonl {
        history.take_declared_keys_out_of_values();
    }
    let of_run = declarations_of_run(args, input);
    let is_file = of_run.is_none();
    let mut model = kept.take().filter(|_| is_file).unwrap_or_else(|| {
        let mut declared = of_run.unwrap_or_default();
        declared.order = flags.order.clone().or(declared.order);
        ProgramModel::new(
            Box::new(ModelProcesses::new(words, Path::new("."), args.budget)),
            declared,
        )
    });
    let claim = format!("{input} claims to be linearizable with respect to its model");
    let judgement = judge_within(question::spend(args, history.len()), &|| false, |budget| {
        model.check(&claim, &history, budget)
    });
    // The cache of a model that has misbehaved cannot be trusted.
    *kept = (is_file && judgement.reasons().is_empty()).then_some(model);
    let last_note = warning(&judgement);
    let answer = Answer::new(input, Some(format), notes, merged(vec![judgement], stats(&history)));
    Ok((Answer { last_note, ..answer }, history))
}

/// What the system file of a stored run says of its operations. Its own model is never executed.
fn declarations_of_run(args: &CheckArgs, input: &str) -> Option<Declarations> {
    let run =
        RunDir::find(&args.store.store, input).ok().filter(|_| !Path::new(input).is_file())?;
    let (record, spec) = run.record_and_case().ok()?;
    Some(harness_run::verdict::user_model::declarations(&TestCase::of_stored(&record, spec).ok()?))
}
