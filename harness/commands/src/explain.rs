//! `tribunal explain`: adds the deciding moments of a simulated failure to its report.

use super::{replay, report};
use crate::cli::explain::ExplainFlags;
use harness_config::exit::{Ending, Failure};
use harness_config::system_file::SystemUnderTest;
use harness_config::terminal::output::{say_json, tell};
use harness_config::terminal::progress::Progress;
use harness_config::terminal::screen::{harmless_lines, listing, say};
use harness_run::runner::interrupt::Interrupts;
use harness_search::analysis::observation::Observation;
use harness_search::execution::runner::Runner;
use harness_search::explain::Explainer;
use harness_search::state::directory;
use harness_store::RunDir;
use nemesis::scenario::seconds;
use reports::explanation::{Explanation, Sample};
use std::time::Instant;

/// By default, for a bundled system and for a program.
const CONTINUATIONS: (u64, u64) = (50, 8);
const BAR_CHARS: usize = 20;

pub(super) fn explain(flags: &ExplainFlags) -> Result<Ending, Failure> {
    let run = RunDir::find(&flags.store.store, &flags.run)?;
    let (original, interrupts) = (load(&run)?, Interrupts::for_command()?);
    let cancelled = || interrupts.interrupted();
    let explanation = measure(flags, &run, original, &cancelled)?;
    let ending = if cancelled() { Ending::Interrupted } else { Ending::Valid };
    if explanation.samples.len() < 2 {
        if cancelled() {
            tell("tribunal: no instant was measured, so the report is unchanged");
            return Ok(ending);
        }
        let text = "--budget was over before the first instant was measured: increase it";
        return Err(Failure::Nothing(text.to_owned()));
    }
    let (document, page) = (serde_json::json!(explanation), run.file("report.html"));
    run.write(harness_store::explanation::FILE, document.to_string().as_bytes())?;
    report::rewrite(&run, &page)??;
    match flags.json {
        true => say_json(&document),
        false => say(&format!("{}\n\nreport  {}", text(&explanation), page.display())),
    }
    Ok(ending)
}

fn load(run: &RunDir) -> Result<Observation, Failure> {
    let (record, case) = replay::stored(run)?;
    let refusals = [
        (record.verdict.as_deref() != Some("invalid"), "it is not invalid"),
        (!record.facts.simulated, "real nodes do not replay; repeat the run with --on sim"),
        (record.facts.interrupted, "it was interrupted; complete it with `tribunal replay`"),
        (case.spec.crash_states.is_some(), "it has --crash-states, and its report names the crash"),
    ];
    if let Some((_, why)) = refusals.iter().find(|it| it.0) {
        return Err(Failure::Nothing(format!("cannot explain {}: {why}", run.name())));
    }
    // Continuations read the system's file, which may have moved.
    SystemUnderTest::find(case.system.argument)?;
    case.install_node_names();
    let mut original = Observation::read(run.clone())?;
    original.case.origin = Some(format!("continued from {}", run.name()));
    Ok(original)
}

fn measure(
    flags: &ExplainFlags,
    run: &RunDir,
    original: Observation,
    cancelled: &(dyn Fn() -> bool + Sync),
) -> Result<Explanation, Failure> {
    let (scratch, began) = (run.file("continuations"), Instant::now());
    let _lock = directory::lock(&scratch)?;
    let mut runner = Runner::new(scratch.clone(), &original.case.environment, None, cancelled);
    (runner.deadline, runner.is_verdict_only) = (began.checked_add(flags.budget), true);
    let usual = if original.case.runs_in_memory() { CONTINUATIONS.0 } else { CONTINUATIONS.1 };
    let continuations = flags.continuations.unwrap_or(usual);
    let explainer =
        Explainer { runner: &runner, original, continuations, keeps_faults: flags.keep_faults };
    let mut progress = Progress::new(flags.progress);
    progress.phase("replaying", 0);
    let explanation = explainer.explain(&mut |at_ms, runs| {
        progress.line(began.elapsed().as_nanos() as u64, || {
            let used = bar(began.elapsed().div_duration_f64(flags.budget));
            format!(
                "[{used:BAR_CHARS$}] of the budget; {runs} continuations, now from {}",
                seconds(at_ms)
            )
        });
    });
    progress.finish();
    // What stays is removed by the next explanation.
    let _ = std::fs::remove_dir_all(scratch);
    explanation
}

fn bar(share: f64) -> String {
    "#".repeat((share.min(1.0) * BAR_CHARS as f64).ceil() as usize)
}

fn text(explanation: &Explanation) -> String {
    let row = |it: &Sample| {
        [format!("{:.3} s", it.time_ns as f64 / 1e9), it.to_string(), bar(it.share())]
    };
    let table = listing(
        ["continued from", "failed", ""],
        &Vec::from_iter(explanation.samples.iter().map(row)),
    );
    let moments = explanation.moments.iter().map(|it| {
        it.faults.iter().fold(it.to_string(), |text, fault| format!("{text}\n  {fault}"))
    });
    let lines = Vec::from_iter(moments.chain(explanation.remarks().map(String::from)));
    format!("{table}\n\n{}", harmless_lines(&lines.join("\n")))
}
