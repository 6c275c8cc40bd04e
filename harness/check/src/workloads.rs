//! A history of one of Tribunal's workloads, for the models that only its own checkers decide.

use super::answer::Answer;
use super::question;
use checkers::invariants::DeliveryClaim;
use checkers_core::history::History;
use harness_case::cli::check::CheckArgs;
use harness_config::claim;
use harness_config::exit::Failure;
use harness_run::verdict::judge::judge_workload;
use harness_store::{RunDir, history_file};
use std::path::{Path, PathBuf};
use workloads::catalogue::Workload;
use workloads::eventual::EVENTUAL;

/// The workload that the flags ask for, if they ask for no general model.
pub(super) fn named_by(args: &CheckArgs) -> Option<&'static Workload> {
    let name = args.model.as_deref()?;
    let is_of_workloads =
        |claim: &str| claim == EVENTUAL || DeliveryClaim::from_name(claim).is_some();
    match matches!(&args.consistency[..], [claim] if is_of_workloads(claim)) {
        true => {
            workloads::catalogue::workload(if name == "cas-register" { "register" } else { name })
        }
        false => question::workloads_without_a_model().find(|it| it.name == name),
    }
}

/// The history file of a stored run, or of a path.
pub(super) fn history_of(args: &CheckArgs, input: &str) -> Result<PathBuf, Failure> {
    match RunDir::find(&args.store.store, input) {
        Ok(run) if !Path::new(input).is_file() && input != history_file::STANDARD_INPUT => {
            run.history()
        }
        _ => history_file::locate(Path::new(input)),
    }
}

pub(super) fn judge(
    args: &CheckArgs,
    workload: &'static Workload,
    input: &str,
) -> Result<(Answer, History), Failure> {
    super::unused::refuse(args, None)?;
    if args.stream || args.consistency.len() > 1 {
        return Err(Failure::Usage(format!(
            "--model {} supports one consistency model, and no --stream",
            workload.name
        )));
    }
    let model = claim::known(workload.interface, args.consistency.first().map(String::as_str))
        .map_err(Failure::Usage)?;
    if workload.properties().has_scans && [EVENTUAL, "convergence"].contains(&model) {
        let problem = "needs the final state of a stored run: check the run without flags";
        return Err(Failure::Usage(format!("--consistency {model} {problem}")));
    }
    let file = history_of(args, input)?;
    let loaded = history_file::load_within(&file, question::read_as(args), args.mem)?;
    let mut history = loaded.reading.history;
    history.take_unsaid_for_nil();
    let judged =
        judge_workload(input, &history, (workload, model), question::spend(args, history.len()));
    Ok((Answer::new(input, Some(loaded.format), loaded.notes, judged), history))
}
