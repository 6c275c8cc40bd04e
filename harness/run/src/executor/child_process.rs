//! Runs as child processes of this program, because an enclosure belongs to a process.

use super::outcome::{TriedCase, outcome};
use super::{Cost, Execution, ExecutionError, Output};
use crate::shortcuts::Shortcuts;
use harness_case::TestCase;
use harness_case::backends::registry;
use harness_config::CaseSpec;
use harness_config::exit::{Ending, note_remaining_faults};
use harness_config::terminal::Progress;
use harness_config::terminal::preferences::{PROGRESS_VARIABLE, VERBOSE_VARIABLE};
use harness_store::RunDir;
use nix::errno::Errno;
use nix::sys::prctl::set_pdeathsig;
use nix::sys::signal::{Signal, kill};
use nix::sys::wait::{Id, WaitPidFlag, waitid};
use nix::unistd::Pid;
use std::fs::{self, File};
use std::io::{Read, Seek, SeekFrom};
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::{Duration, Instant};
use targets_linux::sys::between_fork_and_exec;

/// How often the caller is asked whether a run should end.
const POLL: Duration = Duration::from_millis(100);

/// So much of the end of a run's log may say why it failed.
const LAST_BYTES_MAX: u64 = 4096;
const LAST_LINES_MAX: usize = 16;

/// Executes a run until it ends or `stop` returns true.
pub fn execute(
    case: &TestCase,
    output: Output<'_>,
    stop: &dyn Fn() -> bool,
) -> Result<Execution, ExecutionError> {
    let store = match output {
        Output::Logged { store, .. } | Output::Searched { store, .. } => store,
        Output::Terminal => &case.spec.store,
    };
    let is_search = matches!(output, Output::Searched { .. });
    pass_on_remaining_faults(store, is_search, || match output {
        Output::Logged { log, .. } => run_logged(case, store, log, &Shortcuts::default(), stop),
        Output::Searched { log, shortcuts, .. } => run_logged(case, store, log, shortcuts, stop),
        Output::Terminal => await_ending(command(case, &case.spec)?, None, stop),
    })
}

/// Gives this process exit code 12 if a child may have left faults. Its store also shows that
/// after a violation or a signal, which hide the code.
fn pass_on_remaining_faults(
    store: &Path,
    is_search: bool,
    child: impl FnOnce() -> Result<Execution, ExecutionError>,
) -> Result<Execution, ExecutionError> {
    let unhealed = || registry::runs_below(store).into_iter().filter(registry::is_unhealed);
    let before = Vec::from_iter(unhealed());
    let result = child();
    // A search judges failed undos itself: they do no harm in a cluster that is then removed.
    let is_reported = result.as_ref().is_ok_and(|it| {
        it.ending == Ending::FaultsRemain
            && !(is_search && it.run.as_ref().is_some_and(has_failed_undo))
    });
    if is_reported || unhealed().any(|run| !before.contains(&run) && !registry::is_active(&run)) {
        note_remaining_faults(store);
    }
    result
}

/// If the removal of the cluster has failed instead, the run has recorded another exit code.
fn has_failed_undo(run: &RunDir) -> bool {
    run.record().is_ok_and(|it| it.exit_code == Some(Ending::FaultsRemain.code()))
}

fn run_logged(
    case: &TestCase,
    store: &Path,
    log: &str,
    shortcuts: &Shortcuts,
    stop: &dyn Fn() -> bool,
) -> Result<Execution, ExecutionError> {
    // The caller reads the warnings, and decides what they mean.
    let (progress, json, deny_warnings) = (Progress::None, false, false);
    let settings =
        CaseSpec { store: store.to_owned(), progress, json, deny_warnings, ..case.spec.clone() };
    let mut command = command(case, &settings)?;
    shortcuts.pass_to(&mut command);
    let before = RunDir::all(store);
    let execution = await_logged(command, store, log, stop)?;
    let is_new = |run: &RunDir| before.iter().all(|old| old.path() != run.path());
    let run = RunDir::all(store).into_iter().rfind(is_new);
    Ok(Execution { tried: run.as_ref().and_then(stored_outcome), run, ..execution })
}

/// Executes another command of this program, whose output goes to a file in `store`.
pub fn execute_words(
    words: &[String],
    store: &Path,
    log: &str,
    stop: &dyn Fn() -> bool,
) -> Result<Execution, ExecutionError> {
    let mut command = Command::new(std::env::current_exe().map_err(ExecutionError::Spawn)?);
    command.args(words);
    // A hunt must not go on injecting faults after its suite was killed.
    between_fork_and_exec(&mut command, || Ok(set_pdeathsig(Signal::SIGTERM)?));
    pass_on_remaining_faults(store, false, || await_logged(command, store, log, stop))
}

fn await_logged(
    mut command: Command,
    store: &Path,
    log: &str,
    stop: &dyn Fn() -> bool,
) -> Result<Execution, ExecutionError> {
    let log = store.join(log);
    let open = || {
        fs::create_dir_all(store)?;
        let file = File::create(&log)?;
        Ok((file.try_clone()?, file))
    };
    let (stdout, stderr) =
        open().map_err(|error| ExecutionError::Log { path: log.clone(), error })?;
    // A log is read afterwards, for its details.
    command.env(VERBOSE_VARIABLE, "1").env(PROGRESS_VARIABLE, "none");
    command.stdin(Stdio::null()).stdout(stdout).stderr(stderr);
    await_ending(command, Some(&log), stop)
}

/// This program, running the case with these settings.
fn command(case: &TestCase, settings: &CaseSpec) -> Result<Command, ExecutionError> {
    let mut command = Command::new(std::env::current_exe().map_err(ExecutionError::Spawn)?);
    command.args(settings.child_arguments()?);
    if let Some(origin) = &case.origin {
        // Operations can exceed the size of an argument.
        let path = settings.store.join("script.json");
        let script = serde_json::json!([origin, case.plan, case.operations]).to_string();
        let written = fs::create_dir_all(&settings.store).and_then(|()| fs::write(&path, script));
        command.arg(format!("--script={}", path.display()));
        written.map_err(|error| ExecutionError::Log { path, error })?;
    }
    Ok(command)
}

fn await_ending(
    mut command: Command,
    log: Option<&Path>,
    stop: &dyn Fn() -> bool,
) -> Result<Execution, ExecutionError> {
    let (status, cost) =
        command.spawn().and_then(|child| end_of(child, stop)).map_err(ExecutionError::Spawn)?;
    let code = status.code();
    let last_lines = log.and_then(|log| last_lines(log).ok()).unwrap_or_default();
    match code.and_then(Ending::of_code) {
        Some(ending) => Ok(Execution { ending, tried: None, run: None, last_lines, cost }),
        None => Err(ExecutionError::Exited { code, last_lines }),
    }
}

/// Waits for a run. Who ends this program ends the run too, which a signal to this process alone
/// would not do.
fn end_of(mut run: Child, cancelled: &dyn Fn() -> bool) -> std::io::Result<(ExitStatus, Cost)> {
    let began = Instant::now();
    let (pid, (running, ended)) = (Pid::from_raw(run.id().cast_signed()), channel::<()>());
    // The thread does not reap the process, so the id stays its own.
    std::thread::Builder::new().name("run".into()).spawn(move || {
        let flags = WaitPidFlag::WEXITED | WaitPidFlag::WNOWAIT;
        while waitid(Id::Pid(pid), flags) == Err(Errno::EINTR) {}
        drop(running);
    })?;
    while ended.recv_timeout(POLL) == Err(RecvTimeoutError::Timeout) {
        if cancelled() {
            kill(pid, Signal::SIGTERM)?;
            break;
        }
    }
    let _ = ended.recv();
    let cost = Cost::of_process(pid, began.elapsed()).unwrap_or_default();
    Ok((run.wait()?, cost))
}

fn stored_outcome(run: &RunDir) -> Option<TriedCase> {
    Some(TriedCase { outcome: outcome(&run.judgements()?), ..TriedCase::default() })
}

/// The last lines of a log that are not empty.
fn last_lines(path: &Path) -> std::io::Result<Vec<String>> {
    let mut file = File::open(path)?;
    let length = file.metadata()?.len();
    file.seek(SeekFrom::Start(length.saturating_sub(LAST_BYTES_MAX)))?;
    let mut bytes = Vec::new();
    file.take(LAST_BYTES_MAX).read_to_end(&mut bytes)?;
    let text = String::from_utf8_lossy(&bytes);
    let lines = text.lines().filter(|line| !line.trim().is_empty());
    let mut lines: Vec<String> = lines.map(str::to_owned).collect();
    Ok(lines.split_off(lines.len().saturating_sub(LAST_LINES_MAX)))
}

#[cfg(test)]
mod tests {
    use super::last_lines;

    #[test]
    fn of_a_refused_run_the_last_lines_are_told() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("stderr.txt");
        let long = "x".repeat(9000);
        std::fs::write(&path, format!("{long}\ntribunal: no namespaces\n\nsee: doctor\n"))
            .expect("written");
        let told = last_lines(&path).expect("lines");
        assert_eq!(told[1..], ["tribunal: no namespaces", "see: doctor"]);
        assert!(told[0].len() < 5000, "{} bytes", told[0].len());
    }
}
