//! `tribunal shrink`: from a failing run to one that a person can read, stored as a run of its own.
//!
//! A run of processes, real or simulated, becomes a scenario like the finding of a hunt.

use super::hunt::default_time;
use super::replay;
use crate::cli::ShrinkArgs;
use harness_case::TestCase;
use harness_case::backends::Selection;
use harness_config::exit::{Ending, Failure};
use harness_config::system_file::SystemUnderTest;
use harness_config::terminal::output::tell;
use harness_config::terminal::progress::Progress;
use harness_config::terminal::screen::{self, say};
use harness_config::terminal::shell;
use harness_run::needs;
use harness_run::runner::interrupt::Interrupts;
use harness_run::trial::simulated::{StoredTrial, keep};
use harness_search::analysis::observation::Observation;
use harness_search::execution::runner::Runner;
use harness_search::findings::finding::{Finding, remove_run};
use harness_search::output::reported::Reported;
use harness_search::shrink::{
    Listener, ShrinkBudget, Shrinker, Shrunk, Standing, shrink_in_memory,
};
use harness_search::state::directory;
use harness_store::{RunDir, RunRecord};
use nemesis::plan::PlannedFault;
use std::time::Instant;

/// Shrinks.
pub(super) fn shrink(args: &ShrinkArgs) -> Result<Ending, Failure> {
    if args.budget.is_some_and(|it| it.is_zero()) {
        return Err(Failure::Usage("--budget 0s is too short: use at least 1s".into()));
    }
    let (run, store) = (RunDir::find(&args.store.store, &args.run)?, &args.store.store);
    worth_it(&run, &run.record()?)?;
    let (record, mut case) = replay::stored(&run)?;
    let time = args.budget.unwrap_or_else(|| default_time(&case));
    let budget = args.runs.map_or(ShrinkBudget::within(time), ShrinkBudget::runs);
    let interrupts = Interrupts::for_command()?;
    let cancelled = || interrupts.interrupted();
    let (mut progress, began) = (Progress::new(args.progress), Instant::now());
    progress.phase("reproducing the failure", 0);
    let mut show = |now: &Standing| progress.line(began.elapsed().as_nanos() as u64, || live(now));
    say(&format!("shrinking {}\n", run.name()));
    if !case.runs_in_memory() || !record.facts.simulated {
        let (hunts, name) = (store.join("hunts"), format!("shrink-{}", run.time()));
        // An earlier result stays where the command in its scenario expects it.
        let path = Some(hunts.join(&name)).filter(|path| !path.exists());
        let path = path.unwrap_or_else(|| directory::first_unused(&hunts, &format!("{name}-")));
        let runner = Runner::new(path, &case.environment, None, &cancelled);
        let text = shrink_to_finding(&case, run, &runner, budget, &mut show);
        progress.finish();
        say(&text?);
        return Ok(Ending::Invalid);
    }
    case.spec.store.clone_from(store);
    RunDir::can_be_made(store, &case.name())?;
    let shrunk = shrink_in_memory(case, None, budget, &cancelled, &mut show);
    progress.finish();
    let shrunk = match shrunk {
        Err(Failure::Nothing(_)) if cancelled() => return Ok(Ending::Interrupted),
        Err(Failure::Nothing(_)) => return Err(not_reproduced(&run, &record)),
        other => other?,
    };
    // The result is small, and worth a moment more of whoever has asked to stop.
    let kept = keep(&shrunk.best.case, store, &format!("shrunk from {}", run.name()), true, None)?;
    say(&closing(&shrunk, &kept));
    Ok(kept.ending)
}

/// Minimizes a run of processes, which stays as it is, and describes the result.
fn shrink_to_finding(
    case: &TestCase,
    run: RunDir,
    runner: &Runner<'_>,
    budget: ShrinkBudget,
    progress: &mut dyn FnMut(&Standing),
) -> Result<String, Failure> {
    // Repetitions read the system's file, which may have moved.
    SystemUnderTest::find(case.system.argument)?;
    needs::check_installed(case.system, &case.environment)?;
    case.install_node_names();
    let nothing = Failure::Nothing(format!("nothing to shrink: {} is not invalid", run.name()));
    let (mut original, path) = (Observation::read(run)?, &runner.directory);
    let mut finding = Finding::new(&mut original, path).ok_or(nothing)?;
    let _lock = directory::lock(path)?;
    // A run of an earlier release does not say whether its nodes are shared.
    let may_be_shared = case.environment.argument().is_some() || case.spec.compose.is_some();
    if original.events.is_exclusive || may_be_shared && original.events.supported_faults.is_empty()
    {
        runner.share_nodes();
    }
    let mut improved = |recipe: &_, observed: Option<&mut _>, rate| {
        finding.improve(recipe, observed, rate, path).iter().for_each(|run| remove_run(path, run));
        // The last write, below, reports what goes wrong.
        let _ = finding.write_scenario(path);
    };
    let listener = Listener { improved: &mut improved, progress };
    let is_minimized =
        Shrinker::new(runner, original, budget, listener).is_some_and(|mut it| it.run());
    finding.is_minimized = is_minimized;
    finding.write_scenario(path)?;
    let finding = Reported::new(&[&finding], case.target.name);
    finding.write(path)?;
    runner.why_halted().iter().for_each(|(_, why)| tell(&format!("tribunal: {why}")));
    Ok(format!("{} runs\n\n{}", runner.repetitions(), finding.text(path)))
}

/// Refuses a run of which there is nothing to shrink.
fn worth_it(run: &RunDir, record: &RunRecord) -> Result<(), Failure> {
    let name = run.name();
    match record.verdict.as_deref() {
        // A run that was never judged is judged by playing it.
        Some("invalid") | None => {}
        Some(verdict) => {
            return Err(Failure::Nothing(format!(
                "nothing to shrink: the verdict on {name} was {verdict}, and only an invalid run \
                 can be shrunk"
            )));
        }
    }
    Ok(())
}

/// Why a run that repeats exactly has not failed again.
fn not_reproduced(run: &RunDir, record: &RunRecord) -> Failure {
    let (name, made) = (run.name(), &record.facts.version);
    let version = harness_store::build_id::VERSION;
    if record.verdict.is_none() {
        return Failure::Nothing(format!(
            "nothing to shrink: {name} was never checked, and its replay violates no claim"
        ));
    }
    if made == version {
        return Failure::Internal(format!("{name} was invalid, but its replay is not"));
    }
    Failure::Nothing(format!(
        "nothing to shrink: {name} was invalid when version {made} recorded it, but its replay by \
         version {version} violates no claim\nshrink it with the version that recorded it"
    ))
}

/// What was before and what is left, and where to go from here.
fn closing(shrunk: &Shrunk, kept: &StoredTrial) -> String {
    let StoredTrial { run, record, simulated, sentence, report, failures, .. } = kept;
    let args = &shrunk.best.case.spec;
    let before = &shrunk.before;
    let row = |what: &str, before: String, after: String| [what.to_owned(), before, after];
    let seconds = |ns: u64| format!("{:.1} s", ns as f64 / 1e9);
    let rows = [
        row("operations", before.operations.to_string(), shrunk.after.operations.to_string()),
        row("faults", before.faults.to_string(), shrunk.after.faults.to_string()),
        row("nodes", before.nodes.to_string(), args.nodes.to_string()),
        row("clients", before.clients.to_string(), args.clients.to_string()),
        row("simulated time", seconds(before.simulated_ns), seconds(shrunk.after.simulated_ns)),
    ];
    let table = screen::listing(["", "before", "after"], &rows);
    let name = run.name();
    let place = shell::store(&args.store);
    let mut next = vec![
        ("report", report.clone()),
        ("replay", format!("tribunal replay {name} --trace{place}")),
        ("check", record.facts.check_command.clone()),
    ];
    if args.branch.is_empty() && exists_for_real(&shrunk.best.case.plan) {
        let command = format!("tribunal replay {name} --on local --rounds 20{place}");
        next.insert(2, ("real run", command));
    }
    next.extend(failures.iter().map(|failure| ("error", failure.to_string())));
    let mut plan: Vec<String> = shrunk.best.case.plan.iter().map(ToString::to_string).collect();
    plan.extend(args.scenario.clone());
    plan.extend(args.branch.iter().map(|branch| format!("--branch {branch}")));
    let plan = if plan.is_empty() { "no faults".to_owned() } else { plan.join("\n") };
    format!(
        "{table}\n\n{} runs were tried; remaining faults:\n{plan}\n\n{}",
        shrunk.after.runs,
        screen::closing_of_run(
            &sentence.verdict,
            &sentence.judgements,
            &sentence.stats,
            &simulated.recorded.history,
            &next
        )
    )
}

/// Whether every fault of a plan is there for real processes, too.
fn exists_for_real(plan: &[PlannedFault]) -> bool {
    let local = Selection::local().capabilities();
    plan.iter().all(|planned| planned.does.missing(&local).is_none())
}

/// The line that says how far a shrink is.
fn live(standing: &Standing) -> String {
    let Standing { runs, operations, faults, nodes, .. } = standing;
    format!("{runs} runs; remaining: {operations} operations, {faults} faults, {nodes} nodes")
}
