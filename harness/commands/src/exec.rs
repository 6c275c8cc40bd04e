//! `tribunal exec`: a run whose workload is the user's own test command, and `tribunal up`, which
//! has none.

use super::run::run_with;
use crate::case::{CaseDraft, settings_of};
use crate::cli::exec::{ExecFlags, SETTINGS, UpFlags};
use crate::config::{CaseSpec, PartialSpec};
use crate::control::UP_COMMAND;
use crate::exit::Failure;
use crate::terminal::Progress;
use std::process::ExitCode;
use std::time::Duration;

const TIME_LIMIT: Duration = Duration::from_secs(30 * 60);
const TIME_LIMIT_OF_UP: Duration = Duration::from_secs(24 * 60 * 60);
/// Long enough to notice a node that crashes when its faults are healed.
const SETTLE: Duration = Duration::from_millis(500);
/// In `[test]`, these are meant for the file's own workload.
const NOT_FROM_FILE: [&str; 6] =
    ["time", "faults", "scenario", "options", "fault_interval", "fault_length"];

pub(super) fn exec(flags: ExecFlags) -> ExitCode {
    run_with(&CaseSpec::default(), None, || load(flags, "exec", TIME_LIMIT))
}

pub(super) fn up(UpFlags { given }: UpFlags) -> ExitCode {
    let flags = ExecFlags { given, words: UP_COMMAND.map(String::from).into() };
    run_with(&CaseSpec::default(), None, || load(flags, "up", TIME_LIMIT_OF_UP))
}

fn load(
    ExecFlags { given, words }: ExecFlags,
    command: &str,
    time_limit: Duration,
) -> Result<CaseDraft, Failure> {
    if let Some(name) = given.names().into_iter().find(|name| !SETTINGS.contains(name)) {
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
        faults: Some(vec!["none".to_owned()]),
        time: Some(time_limit),
        settle: Some(SETTLE),
        progress: Some(Progress::None),
        ..PartialSpec::default()
    };
    let of_file = PartialSpec::select(of_file.complete(), |name| names.contains(&name));
    let draft = CaseDraft { system, spec: given.over(of_file).over(defaults).complete() };
    match draft.environment()?.is_simulated() {
        true => Err(Failure::Usage(format!("tribunal {command} needs real nodes: use --on local"))),
        false => Ok(draft),
    }
}
