//! `tribunal run`: checks what was asked, prepares the environment, and runs the test.
//!
//! A backend may fork or start another controller, so whatever is wrong with the command line is
//! found first.

use super::{dry_run, run_all};
use crate::cli::invocation::RunFlags;
use harness_case::backends::docker::antithesis::Project;
use harness_case::control::UP_COMMAND;
use harness_case::control::supervisor::Supervisor;
use harness_case::{CaseDraft, TestCase};
use harness_config::CaseSpec;
use harness_config::exit::{Failure, conclude};
use harness_run::runner::interrupt::Interrupts;
use harness_run::{needs, trial};
use harness_store::RunDir;
use std::path::Path;
use std::process::ExitCode;

/// Runs the test of a command line.
pub(super) fn run(flags: RunFlags) -> ExitCode {
    let RunFlags { given, dry_run, case, script } = flags;
    if dry_run {
        let case = CaseDraft::load(given).and_then(CaseDraft::resolve_unplanned);
        return conclude(case.and_then(dry_run::dry_run));
    }
    match case.map(|json| serde_json::from_str::<CaseSpec>(&json)) {
        None => run_with(&given.clone().complete(), None, || CaseDraft::load(given)),
        Some(Ok(spec)) => {
            // If the process that has started this run is killed, the run heals and ends.
            let _ = nix::sys::prctl::set_pdeathsig(nix::sys::signal::Signal::SIGTERM);
            let load =
                || Ok(CaseDraft { system: CaseDraft::system_of(&spec)?, spec: spec.clone() });
            run_with(&spec, script.as_deref(), load)
        }
        Some(Err(error)) => conclude(Err(Failure::Usage(format!("--case: {error}")))),
    }
}

/// Runs the case of `load`. An Antithesis project has to run before it can be loaded.
pub fn run_with(
    given: &CaseSpec,
    script: Option<&Path>,
    load: impl FnOnce() -> Result<CaseDraft, Failure>,
) -> ExitCode {
    Interrupts::hold_back();
    let ended = Project::start_for(given).and_then(|_project| {
        let draft = load()?;
        if draft.spec.workload == run_all::ALL {
            return Ok(conclude(run_all::run_all(&draft)));
        }
        let (case, run) = prepare(draft, script)?;
        // The controller may leave the host's network, where `up` has to listen.
        let is_up = case.spec.command == UP_COMMAND;
        let supervisor = is_up.then(|| Supervisor::start(&case.spec, run.path(), true)).transpose();
        let _supervisor = supervisor
            .map_err(|error| Failure::SetUp(format!("cannot forward the ports: {error}")))?;
        Ok(case.launch(&run, |site| trial::run_test(&case, &run, site)))
    });
    ended.unwrap_or_else(|failure| conclude(Err(failure)))
}

fn prepare(draft: CaseDraft, script: Option<&Path>) -> Result<(TestCase, RunDir), Failure> {
    let mut case = draft.resolve_unplanned()?;
    if let Some(path) = script {
        let parsed = std::fs::read(path).and_then(|json| Ok(serde_json::from_slice(&json)?));
        (case.origin, case.plan, case.operations) =
            parsed.map_err(|error| Failure::Usage(format!("{}: {error}", path.display())))?;
    }
    needs::check_installed(case.system, &case.environment)?;
    needs::check_later_programs(&case)?;
    if let Some(claim) = case.missing_claims(|_| true).first() {
        return Err(Failure::Usage(format!(
            "--faults {claim} has no effect on a cluster of {} nodes: increase --nodes",
            case.spec.nodes
        )));
    }
    let run = case.run_dir()?;
    Ok((case, run))
}
