//! `tribunal check`: the verdict on history files, on a store's folders, and on stored runs.
//!
//! ```text
//!   flags --model--> what is asked
//!                         |
//!   a name --input--> a file, through the pipeline; or a stored run --+
//!          --stream-> objects, judged while they are read ------------+--> Answer --print-->
//! ```
//!
//! Of a file nothing is known but what the flags say of it. Many inputs are judged at once; one
//! that cannot be read does not keep the others from being judged.

#![allow(missing_docs, missing_debug_implementations, reason = "for items that are not public API")]
#![warn(clippy::print_stdout, clippy::print_stderr)]

mod answer;
pub mod args;
mod conventions;
mod drawings;
mod fields;
mod functions;
mod independent;
mod initial;
mod initial_flag;
mod input;
mod invariants;
mod keys;
mod lost_writes;
mod meanings;
mod model;
mod needs;
mod nil_reads;
mod objects;
mod pipeline;
mod print;
mod program;
mod question;
mod reinterpret;
mod store_text;
pub mod stored;
mod stream;
mod task;
mod transactions;
mod unused;
mod workloads;

pub use question::known_models;

use crate::args::CheckArgs;
use answer::Answer;
use checkers_core::history::History;
use checkers_core::verdict::Judgement;
use checkers_linearizable::Semantics;

use harness_config::exit::{Ending, Failure};
use harness_config::terminal::output::tell;
use model::Model;
use program::Programs;
use rayon::prelude::*;
use task::Request;

/// Judges everything that was named, even when some of it cannot be read.
pub fn check(args: &CheckArgs) -> Result<Ending, Failure> {
    let args = &input::with_model_of_runs(args);
    let model = &Model::of(args, Semantics::default())?;
    let command = &Vec::from_iter(
        ["tribunal".to_owned()]
            .into_iter()
            .chain(std::env::args_os().skip(1).map(|word| word.to_string_lossy().into_owned())),
    );
    let request = Request { args, model, command, keeps_history: false };
    if let (true, Model::BuiltIn(question)) = (args.stream, model) {
        let question = question::of_a_stream(args, question)?;
        // What is said of a stream is said at once, and not only when all of them have ended.
        let judge = |input: &String| {
            let answer = stream::judge(request, question, input)?;
            print::one_stream(args, &answer);
            Ok(answer)
        };
        return end(args.inputs.iter().map(judge).collect());
    }
    if let Some(folder) = &args.elle.directory {
        drawings::prepare(folder)?;
    }
    // A thread that took up another file while it waits would start another model.
    let inputs_per_job = match model {
        Model::Program(_) => args.inputs.len().div_ceil(rayon::current_num_threads()).max(1),
        _ => 1,
    };
    let results = args.inputs.par_chunks(inputs_per_job).flat_map_iter(|inputs| {
        let mut programs = Programs::default();
        inputs.iter().map(move |input| input::judge(request, input, &mut programs))
    });
    let results: Vec<Result<Answer, Failure>> = results.collect();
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

    let model = &Model::of(args, Semantics::default())?;
    let request = Request { args, model, command: &[], keeps_history: true };
    let answer = input::judge(request, &args.inputs[0], &mut Programs::default())?;
    let history = answer.history.unwrap_or_default();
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
