//! `tribunal shrink`: from a failing run to one that a person can read, stored as a run of its own.
//!
//! A run on real nodes is never the same twice, so it is shrunk with retries, into a scenario.

use super::replay;
use crate::backends::Selection;
use crate::case::TestCase;
use crate::cli::ShrinkArgs;
use crate::exit::{Ending, Failure};
use crate::run::runner::interrupt::Interrupts;
use crate::run::trial::simulated::{StoredTrial, keep, try_out};
use crate::search::shrink::{ShrinkBudget, Shrunk, Standing, shrink_observed};
use crate::store::{RunDir, RunRecord};
use crate::terminal::progress::Progress;
use crate::terminal::screen::{self, say};
use crate::terminal::shell;
use checkers::verdict::Verdict;
use nemesis::plan::PlannedFault;
use std::time::Instant;

/// Shrinks.
pub(super) fn shrink(args: &ShrinkArgs, has_budget: bool) -> Result<Ending, Failure> {
    if args.budget.is_zero() {
        return Err(Failure::Usage("--budget 0s is too short: use at least 1s".into()));
    }
    let run = RunDir::find(&args.store.store, &args.run)?;
    let record = run.record()?;
    worth_it(&run, &record)?;
    if !record.facts.simulated || record.system.is_some() {
        let budget = if has_budget { args.budget } else { super::real_hunt::TIME_DEFAULT };
        replay::mention_other_build(&run, &record);
        return super::real_hunt::shrink(args, run, budget);
    }
    let (record, mut case) = replay::stored(&run)?;
    case.spec.store.clone_from(&args.store.store);
    let interrupts = Interrupts::listen()
        .map_err(|error| Failure::SetUp(format!("cannot install signal handlers: {error}")))?;
    let cancelled = || interrupts.interrupted();
    RunDir::can_be_made(&args.store.store, &case.name())?;
    let checker = match broken(&run, &record, &case, &cancelled) {
        Err(_) if interrupts.interrupted() => return Ok(Ending::Interrupted),
        other => other?,
    };
    let budget = match args.runs {
        Some(runs) => ShrinkBudget::runs(runs),
        None => ShrinkBudget::within(args.budget),
    };
    say(&format!("shrinking {}: {checker} is invalid\n", run.name()));
    let (mut progress, began) = (Progress::new(args.progress), Instant::now());
    let shrunk = shrink_observed(&case, &checker, &budget, &cancelled, &mut |standing| {
        progress.line(began.elapsed().as_nanos() as u64, || live(standing));
    });
    progress.finish();
    let shrunk = match shrunk {
        Err(Failure::Nothing(_)) if interrupts.interrupted() => return Ok(Ending::Interrupted),
        other => other?,
    };
    // The result is small, and worth a moment more of whoever has asked to stop.
    let origin = format!("shrunk from {}", run.name());
    let kept = keep(&shrunk.case, &args.store.store, &origin, true, None)?;
    say(&closing(&shrunk, &kept));
    Ok(kept.ending)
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

/// The checker whose claim the run breaks when it is played again.
fn broken(
    run: &RunDir,
    record: &RunRecord,
    case: &TestCase,
    cancelled: &dyn Fn() -> bool,
) -> Result<String, Failure> {
    let Some((_, sentence)) = try_out(case, cancelled)? else {
        return Err(Failure::Nothing("interrupted before the violation was reproduced".to_owned()));
    };
    let invalid = |verdict: &Verdict| matches!(verdict, Verdict::Invalid { .. });
    let broken = sentence.judgements.into_iter().find(|judged| invalid(&judged.verdict));
    if let Some(judgement) = broken {
        return Ok(judgement.checker);
    }
    let (name, made) = (run.name(), &record.facts.version);
    let version = crate::store::build_id::VERSION;
    if record.verdict.is_none() {
        return Err(Failure::Nothing(format!(
            "nothing to shrink: {name} was never checked, and its replay violates no claim"
        )));
    }
    if made == version {
        return Err(Failure::Internal(format!("{name} was invalid, but its replay is not")));
    }
    Err(Failure::Nothing(format!(
        "nothing to shrink: {name} was invalid when version {made} recorded it, but its replay by \
         version {version} violates no claim\nshrink it with the version that recorded it"
    )))
}

/// What was before and what is left, and where to go from here.
fn closing(shrunk: &Shrunk, kept: &StoredTrial) -> String {
    let StoredTrial { run, record, simulated, sentence, report, failures, .. } = kept;
    let args = &shrunk.case.spec;
    let before = &shrunk.before;
    let row = |what: &str, before: String, after: String| [what.to_owned(), before, after];
    let seconds = |ns: u64| format!("{:.1} s", ns as f64 / 1e9);
    let rows = [
        row("operations", before.operations.to_string(), shrunk.operations.to_string()),
        row("faults", before.faults.to_string(), shrunk.faults.to_string()),
        row("nodes", before.nodes.to_string(), args.nodes.to_string()),
        row("clients", before.clients.to_string(), args.clients.to_string()),
        row("simulated time", seconds(before.simulated_ns), seconds(shrunk.simulated_ns)),
    ];
    let table = screen::listing(["", "before", "after"], &rows);
    let name = run.name();
    let place = shell::store(&args.store);
    let mut next = vec![
        ("report", report.clone()),
        ("replay", format!("tribunal replay {name} --trace{place}")),
        ("check", record.facts.check_command.clone()),
    ];
    if exists_for_real(&shrunk.case.plan) {
        let command = format!("tribunal replay {name} --on local --rounds 20{place}");
        next.insert(2, ("real run", command));
    }
    next.extend(failures.iter().map(|failure| ("error", failure.to_string())));
    let plan: Vec<String> = shrunk.case.plan.iter().map(ToString::to_string).collect();
    let plan = if plan.is_empty() { "no faults".to_owned() } else { plan.join("\n") };
    format!(
        "{table}\n\n{} runs were tried; remaining faults:\n{plan}\n\n{}",
        shrunk.runs,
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
    let Standing { runs, operations, faults, nodes, simulated_ns, .. } = standing;
    let seconds = *simulated_ns as f64 / 1e9;
    format!(
        "{runs} runs; remaining: {operations} operations, {faults} faults, {nodes} nodes, \
         {seconds:.1} s"
    )
}
