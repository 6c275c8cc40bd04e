//! `tribunal check`: the verdict on history files, on a store's folders, and on stored runs.
//!
//! ```text
//!   flags --question--> what is asked
//!                            |
//!   a name --input--> objects, transactions, an invariant, a stored run --+
//!          --stream-> objects, judged while they are read ----------------+--> Answer --print-->
//! ```
//!
//! Of a file nothing is known but what the flags say of it. Many inputs are judged at once; one
//! that cannot be read does not keep the others from being judged.

#![allow(missing_docs, missing_debug_implementations, reason = "for items that are not public API")]
#![warn(clippy::print_stdout, clippy::print_stderr)]

mod answer;
mod conventions;
mod drawings;
mod fields;
mod functions;
mod input;
mod invariants;
mod keys;
mod lost_writes;
mod needs;
mod nil_reads;
mod objects;
mod print;
mod program;
mod question;
mod store_text;
pub mod stored;
mod stream;
mod transactions;
mod unused;
mod workloads;

pub use question::known_models;

use answer::Answer;
use checkers_core::history::History;
use checkers_core::verdict::Judgement;
use checkers_linearizable::Semantics;
use harness_case::cli::check::CheckArgs;
use harness_case::cli::functions::FunctionArgs;
use harness_config::exit::{Ending, Failure};
use harness_config::terminal::output::tell;
use harness_store::history_file;
use rayon::prelude::*;
use std::path::Path;

/// Judges everything that was named, even when some of it cannot be read.
pub fn check(args: &CheckArgs, names: &FunctionArgs) -> Result<Ending, Failure> {
    let args = &input::with_model_of_runs(args);
    if let Some(command) = program::named_by(args) {
        let results = program::judge_all(args, names, command);
        print::all(args, &results)?;
        return end(results);
    }
    if names.order.is_some() {
        return Err(Failure::Usage("--order applies only to a model program".to_owned()));
    }
    if let Some(workload) = workloads::named_by(args) {
        if !names.rules().is_empty() {
            return Err(Failure::Usage(format!(
                "--model {} cannot map or ignore functions",
                workload.name
            )));
        }
        let judge =
            |input: &String| workloads::judge(args, workload, input).map(|(answer, _)| answer);
        let results = Vec::from_iter(args.inputs.iter().map(judge));
        print::all(args, &results)?;
        return end(results);
    }
    let question = question::question(args, Semantics::default())?;
    unused::refuse(args, Some(&question))?;
    if args.stream {
        let fields = &fields::FieldCheck::new(names, &question);
        let question = question::of_a_stream(args, &question)?;
        // What is said of a stream is said at once, and not only when all of them have ended.
        let judge = |input: &String| {
            let answer = stream::judge(args, question, fields, input)?;
            print::one_stream(args, &answer);
            Ok(answer)
        };
        return end(args.inputs.iter().map(judge).collect());
    }
    if let Some(folder) = &args.elle.directory {
        drawings::prepare(folder)?;
    }
    let results: Vec<Result<Answer, Failure>> =
        args.inputs.par_iter().map(|input| input::judge(args, names, &question, input)).collect();
    print::all(args, &results)?;
    end(results)
}

/// A file that was judged, with what it holds.
pub struct Checked {
    pub history: History,
    pub judgements: Vec<Judgement>,
    /// What the file lacks, and how what it left open was understood.
    pub notes: Vec<String>,
}

/// Judges the only input, and gives its history as the checkers saw it.
pub fn one(args: &CheckArgs) -> Result<Checked, Failure> {
    let args = &input::with_model_of_runs(args);
    let (names, input) = (&FunctionArgs::default(), &args.inputs[0]);
    let by_program =
        program::named_by(args).map(|it| program::judge(args, names, it, input, &mut None));
    let by_workload = || workloads::named_by(args).map(|it| workloads::judge(args, it, input));
    if let Some((answer, history)) = by_program.or_else(by_workload).transpose()? {
        return Ok(Checked { history, judgements: answer.verdict.judgements, notes: answer.notes });
    }
    let question = question::question(args, Semantics::default())?;
    unused::refuse(args, Some(&question))?;
    let answer = input::judge(args, names, &question, &args.inputs[0])?;
    // Transactions are judged without a history, so it is read by itself.
    let file = match answer.replacement {
        Some(file) => file,
        None => history_file::locate(Path::new(&args.inputs[0]))?,
    };
    let mut loaded = history_file::load_within(&file, question::read_as(args), args.mem)?;
    conventions::translate(args, names, &question, &mut loaded);
    let history = loaded.reading.history;
    Ok(Checked { history, judgements: answer.verdict.judgements, notes: answer.notes })
}

/// How the command ends. The last failure is its end, unless a violation dominates it; the others
/// are told before.
fn end(results: Vec<Result<Answer, Failure>>) -> Result<Ending, Failure> {
    let verdicts = results.iter().flatten().map(|answer| Ending::of(&answer.verdict.verdict));
    let ending = verdicts.fold(Ending::Valid, Ending::merge);
    let mut failures: Vec<Failure> = results.into_iter().filter_map(Result::err).collect();
    let last = if ending == Ending::Invalid { None } else { failures.pop() };
    for failure in &failures {
        tell(&format!("tribunal: {failure}"));
    }
    last.map_or(Ok(ending), Err)
}

#[cfg(test)]
harness_config::define_version!("test");
