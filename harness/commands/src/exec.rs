//! `tribunal exec`: a run whose workload is the user's own test command, and `tribunal up`, which
//! has none.

use super::hunt::{self, Settings};
use super::run::run_with;
use crate::cli::exec::{ExecFlags, ExploreFlags, SETTINGS, UpFlags};
use crate::cli::hunt::HuntArgs;
use harness_case::control::UP_COMMAND;
use harness_case::{CaseDraft, settings_of};
use harness_config::exit::{Ending, Failure, conclude};
use harness_config::terminal::Progress;
use harness_config::values::{AttemptMode, StoreArgs};
use harness_config::{CaseSpec, PartialSpec};
use std::process::ExitCode;
use std::time::Duration;

const TIME_LIMIT: Duration = Duration::from_secs(30 * 60);
const TIME_LIMIT_OF_UP: Duration = Duration::from_secs(24 * 60 * 60);
/// Long enough to notice a node that crashes when its faults are healed.
const SETTLE: Duration = Duration::from_millis(500);
/// An exploration also records the calls of background jobs for so long after the command.
const SETTLE_OF_EXPLORATION: Duration = Duration::from_secs(2);
/// In `[test]`, these are meant for the file's own workload.
const NOT_FROM_FILE: [&str; 7] =
    ["time", "faults", "scenario", "opening", "options", "fault_interval", "fault_length"];

pub(super) fn exec(flags: ExecFlags) -> ExitCode {
    if flags.exploration.explore {
        return conclude(explore(flags));
    }
    run_with(&CaseSpec::default(), None, || load(flags, "exec", TIME_LIMIT))
}

pub(super) fn up(UpFlags { given }: UpFlags) -> ExitCode {
    let flags = ExecFlags {
        given,
        words: UP_COMMAND.map(String::from).into(),
        exploration: ExploreFlags::default(),
    };
    run_with(&CaseSpec::default(), None, || load(flags, "up", TIME_LIMIT_OF_UP))
}

/// A hunt whose cases are the attempts of the command.
fn explore(ExecFlags { mut given, words, exploration }: ExecFlags) -> Result<Ending, Failure> {
    // These describe the whole exploration, and not its attempts.
    let (time, faults) = (given.time.take().unwrap_or(TIME_LIMIT), given.faults.take());
    let progress = given.progress.take().unwrap_or(Progress::Auto);
    given.settle.get_or_insert(SETTLE_OF_EXPLORATION);
    let flags = ExecFlags { given: given.clone(), words, exploration: ExploreFlags::default() };
    let mut draft = load(flags, "exec", TIME_LIMIT_OF_UP)?;
    if time.is_zero() {
        return Err(Failure::Usage("--time must be greater than 0s".into()));
    }
    (draft.spec.attempt, draft.spec.op_timeout) = (Some(AttemptMode::Recheck), time);
    let args = HuntArgs {
        target: draft.spec.target.clone(),

        time: Some(time),
        threads: exploration.threads,

        fresh: true,
        json: draft.spec.json,
        progress,

        store: StoreArgs { store: draft.spec.store.clone() },
        ..HuntArgs::default()
    };
    let settings = Settings::of_exploration(draft, PartialSpec { faults, ..given }, &exploration)?;
    hunt::search(&args, &settings)
}

fn load(
    ExecFlags { given, words, exploration: ExploreFlags { attempt, baseline, .. } }: ExecFlags,
    command: &str,
    time_limit: Duration,
) -> Result<CaseDraft, Failure> {
    // In an attempt, this is the time limit of each run of the command.
    let applies = |name| SETTINGS.contains(&name) || name == "op_timeout" && attempt.is_some();
    if let Some(name) = given.names().into_iter().find(|name| !applies(name)) {
        return Err(Failure::Usage(format!(
            "--{} does not apply to tribunal {command}",
            name.replace('_', "-")
        )));
    }
    let system = CaseDraft::system_of(&given.clone().complete())?;
    let of_file = settings_of(system)?;
    let mut names = of_file.names();
    names.retain(|name| SETTINGS.contains(name) && !NOT_FROM_FILE.contains(name));
    let defaults = PartialSpec {
        command: Some(words),
        attempt: Some(attempt),
        baseline: Some(baseline),
        faults: Some(vec!["none".to_owned()]),
        time: Some(time_limit),
        settle: Some(SETTLE),
        ..PartialSpec::default()
    };
    let of_file = PartialSpec::select(of_file.complete(), |name| names.contains(&name));
    let draft = CaseDraft { system, spec: given.over(of_file).over(defaults).complete() };
    match draft.environment()?.is_simulated() {
        true => Err(Failure::Usage(format!("tribunal {command} needs real nodes: use --on local"))),
        false => Ok(draft),
    }
}
