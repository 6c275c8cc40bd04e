//! `tribunal verify`: loads findings, repeats each, and says whether it is fixed.

use super::hunt::{own_faults, read_known};
use crate::cli::verify::VerifyFlags;
use harness_case::{CaseDraft, TestCase};
use harness_config::PartialSpec;
use harness_config::exit::{Ending, Failure, conclude};
use harness_config::system_file::{FILE_NAME, SystemUnderTest};
use harness_config::terminal::output::{say, say_json, tell};
use harness_config::terminal::progress::Progress;
use harness_config::terminal::screen::{harmless, harmless_sentence};
use harness_config::terminal::shell;
use harness_run::needs;
use harness_run::runner::interrupt::Interrupts;
use harness_search::execution::runner::Runner;
use harness_search::findings::known::{KnownFinding, changed_settings};
use harness_search::findings::known_file::{FindingFile, write_rate};
use harness_search::findings::verify::{Answer, Verification, Verifier};
use harness_search::output::summary::span;
use harness_search::state::directory;
use harness_store::artifacts::find_all_below_current_directory;
use std::collections::btree_map::{BTreeMap, Entry};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::rc::Rc;
use std::time::{Duration, Instant};

/// The directories of verifications in a store, before their numbers, and the file of the results.
pub(super) const DIRECTORY: &str = "verify-";
pub(super) const RESULTS: &str = "results.json";

const BISECT_SKIP: u8 = 125;
/// The exit code that stops `git bisect run`.
pub const BISECT_ABORT: u8 = 128;

/// An entry that can run.
pub(super) struct Task {
    file: PathBuf,
    position: usize,
    entry: KnownFinding,
    is_further_case: bool,
    known: Rc<[KnownFinding]>,
    changes: Vec<String>,
    pub(super) draft: CaseDraft,
}

pub(super) fn verify(flags: &VerifyFlags) -> ExitCode {
    let result = read_files(flags).and_then(|files| run_tasks(flags, &tasks(flags, &files)?));
    let of_bisection = match &result {
        // The next commits would be tested on a damaged cluster.
        _ if harness_config::exit::may_faults_remain() => Some(BISECT_ABORT),
        Ok(Ending::Valid | Ending::Invalid) => None,
        // A commit may have no valid system file, or a system that does not start.
        Ok(Ending::Unknown) | Err(Failure::SetUp(_)) => Some(BISECT_SKIP),
        _ => Some(BISECT_ABORT),
    };
    let code = conclude(result);
    of_bisection.filter(|_| flags.bisect).map_or(code, ExitCode::from)
}

/// Also refuses the flags that are wrong with any system.
pub(super) fn read_files(flags: &VerifyFlags) -> Result<Vec<FindingFile>, Failure> {
    if PartialSpec::parse(&flags.run_flags)?.seed.is_some() {
        return Err(Failure::Usage("--seed: `verify` gives each run its own seed".to_owned()));
    }
    flags.known.as_deref().map(FindingFile::read_all).transpose()?;
    let mut files = Vec::new();
    for given in &flags.findings {
        let found = FindingFile::read_all(&locate(given)?)?;
        if found.iter().all(|it| it.entries.is_empty()) {
            return Err(Failure::Nothing(format!("{} has no finding", shell::path(given))));
        }
        files.extend(found);
    }
    Ok(files)
}

fn locate(given: &Path) -> Result<PathBuf, Failure> {
    if given.exists() || given.extension().is_some() || given.iter().count() > 1 {
        return Ok(given.to_owned());
    }
    let file = given.with_extension("toml");
    let mut found = find_all_below_current_directory(&file);
    let newest = found.pop().ok_or_else(|| {
        Failure::Usage(format!(
            "there is no {} below this directory\nunpack the hunt's results here, or give the path of the finding's file",
            shell::path(&file)
        ))
    })?;
    let contents = std::fs::read(&newest).ok();
    found.retain(|other| std::fs::read(other).ok() != contents);
    if !found.is_empty() {
        let others = String::from_iter(found.iter().map(|it| format!("\n  {}", shell::path(it))));
        tell(&format!(
            "WARNING: different files have this name. Using the newest, {}. To verify another, \
             give its path:{others}",
            shell::path(&newest)
        ));
    }
    Ok(newest)
}

/// Validates all entries before anything starts.
pub(super) fn tasks(flags: &VerifyFlags, files: &[FindingFile]) -> Result<Vec<Task>, Failure> {
    let (overrides, mut tasks) = (PartialSpec::parse(&flags.run_flags)?, Vec::new());
    let mut systems = BTreeMap::new();
    for file in files {
        for (position, entry) in file.entries.iter().enumerate() {
            let in_entry = |why: &dyn std::fmt::Display| {
                Failure::Usage(format!(
                    "{}: finding {}: {why}",
                    shell::path(&file.path),
                    harmless(&entry.name)
                ))
            };
            let target = flags.target.as_deref().or(entry.target.as_deref()).unwrap_or(FILE_NAME);
            let (system, known) = match systems.entry(target) {
                Entry::Occupied(found) => found.into_mut(),
                Entry::Vacant(place) => {
                    let system = SystemUnderTest::find_unambiguous(target).map_err(|why| {
                        let failure = in_entry(&format!(
                            "{why}\nif the system file is elsewhere, name it with --target"
                        ));
                        if flags.bisect { Failure::SetUp(failure.to_string()) } else { failure }
                    })?;
                    place.insert((system, Rc::from(read_known(flags.known.as_deref(), system)?)))
                }
            };
            let (system, known) = (*system, Rc::clone(known));
            file.validate(position, system.target.name, &own_faults(system))?;
            let own =
                entry.all_settings()?.ok_or_else(|| in_entry(&"it has no scenario to repeat"))?;
            let seed = own.seed.or(Some(None));
            let original = entry.baseline(system).unwrap_or_default();
            let draft =
                CaseDraft::merge(system, PartialSpec { seed, ..overrides.clone().over(own) });
            let draft = draft
                .and_then(|it| it.clone().resolve().map(|_| it))
                .map_err(|why| in_entry(&why))?;
            tasks.push(Task {
                file: file.path.clone(),
                position,
                entry: entry.clone(),
                is_further_case: file.entries.iter().any(|it| entry.is_unmeasured_case_of(it)),
                known,
                changes: changed_settings(&original, &draft.spec),
                draft,
            });
        }
    }
    Ok(tasks)
}

fn run_tasks(flags: &VerifyFlags, tasks: &[Task]) -> Result<Ending, Failure> {
    let path = directory::first_unused(&flags.store.store, DIRECTORY);
    let (_lock, interrupts) = (directory::lock(&path)?, Interrupts::for_command()?);
    let cancelled = || interrupts.interrupted();
    let (mut results, mut ending, mut failure) = (Vec::new(), Ending::Valid, None);
    for (number, task) in tasks.iter().enumerate().take_while(|_| !cancelled()) {
        let (runs, threads) = (path.join((number + 1).to_string()), flags.threads.map(usize::from));
        let mut runner = Runner::new(runs, &task.draft.environment()?, threads, &cancelled);
        runner.deadline = Instant::now().checked_add(flags.time);
        match run_task(flags, task, &runner) {
            Ok(result) => results.push(result),
            Err(error) => failure = Some(error),
        }
        if let Some((halt, why)) = runner.why_halted() {
            tell(&format!("tribunal: {why}"));
            ending = *halt;
        }
        if failure.is_some() || ending != Ending::Valid {
            break;
        }
    }
    let document = serde_json::json!({ "findings": results });
    let failure = failure.or(harness_store::write_whole(
        &path.join(RESULTS),
        document.to_string().as_bytes(),
    )
    .err());
    if flags.json {
        say_json(&document);
    } else if tasks.len() > 1 {
        say(&conclusion(&results, tasks.len()));
    }
    ending = ending.merge(match results.iter().map(|it| it.answer).max() {
        Some(Answer::StillOccurs) => Ending::Invalid,
        _ if cancelled() => Ending::Interrupted,
        Some(Answer::Fixed) => Ending::Valid,
        _ => Ending::Unknown,
    });
    match failure {
        Some(failure) if ending != Ending::Invalid => return Err(failure),
        failure => failure.iter().for_each(|it| tell(&format!("tribunal: {it}"))),
    }
    Ok(ending)
}

/// One line for all entries. Those that did not run are undecided.
fn conclusion(results: &[Verification], total: usize) -> String {
    let count = |answer| results.iter().filter(|it| it.answer == answer).count();
    let (failed, passed) = (count(Answer::StillOccurs), count(Answer::Fixed));
    let open = total - failed - passed;
    let answer = match (failed, open) {
        (0, 0) => Answer::Fixed,
        (0, _) => Answer::Undecided,
        _ => Answer::StillOccurs,
    };
    let counts = format!("{failed} failed, {passed} passed, and {open} had no answer");
    format!("\noverall: {} (of {total} scenarios, {counts})", answer.words())
}

fn estimate(case: &TestCase, runs: usize) -> String {
    if case.is_simulated() || case.is_exec() || case.spec.crash_states.is_some() {
        return format!("  it takes up to {runs} runs; the progress line estimates their time");
    }
    let scenario_ms = case.scenarios().iter().map(nemesis::scenario::Scenario::shortest_ms).max();
    let each = scenario_ms.map_or(case.spec.time, Duration::from_millis) + case.spec.settle;
    let total = span((each.as_nanos() as u64).saturating_mul(runs as u64));
    format!(
        "  it takes up to {runs} runs: about {total} one at a time, plus the start of each cluster"
    )
}

fn run_task(
    flags: &VerifyFlags,
    task: &Task,
    runner: &Runner<'_>,
) -> Result<Verification, Failure> {
    let announce = |text: String| (!flags.json).then_some(text).iter().for_each(|it| say(it));
    let (case, file) = (task.draft.clone().resolve()?, shell::path(&task.file));
    needs::check_installed(case.system, &case.environment)?;
    case.install_node_names();
    announce(format!(
        "verifying {} from {file}, on {}",
        harmless(&task.entry.name),
        case.environment
    ));
    if case.is_exec() {
        announce(harmless_sentence(&format!("running {}", shell::command(&case.spec.command))));
    }
    let verifier = Verifier {
        runner,
        is_further_case: task.is_further_case,
        known: &task.known,
        measured_runs: flags.measure.map(usize::from),
        changes: &task.changes,
    };
    announce(estimate(&case, verifier.planned_runs(&task.entry)));
    if flags.measure.is_none() && (1..3).contains(&task.entry.rate.failed) {
        announce(
            "  its rate rests on few failures; --measure 100 on the unfixed system shortens this"
                .into(),
        );
    }
    let (mut progress, began) = (Progress::new(flags.progress), Instant::now());
    progress.phase("waiting for the first run", 0);
    let result = verifier.verify(&task.entry, &task.draft, &mut |runs, planned| {
        let elapsed_ns = began.elapsed().as_nanos() as u64;
        let left_ns =
            (elapsed_ns / runs as u64).saturating_mul(planned.saturating_sub(runs) as u64);
        progress
            .line(elapsed_ns, || format!("{runs} of about {planned} runs, {} left", span(left_ns)));
    });
    progress.finish();
    let result = result?;
    announce(format!("{}: {}\n  {}", result.answer.words(), result.title, result.why));
    announce(format!("  runs    {}", result.runs));
    result.report.iter().for_each(|it| announce(format!("  report  {it}")));
    result.command.iter().for_each(|it| announce(format!("  run it  {it}")));
    if !matches!(result.answer, Answer::Fixed | Answer::StillOccurs) {
        announce("  manual  docs/guides/verify-a-fix.md".to_owned());
    }
    // The runs of a fixed system must not erase the rate.
    if flags.measure.is_some() && result.rate.failed > 0 {
        write_rate(
            &task.file,
            task.position,
            result.runs.rate(),
            &task.entry.fingerprint(&task.changes),
        )?;
        announce(format!("  the rate was written to {file}"));
    }
    Ok(result)
}
