//! The disks of a run: their configuration before it, and what their power failures left after it.

use super::Recorded;
use super::crash_states::{self, NodeDriver};
use crate::verdict::records::Doubt;
use checkers_core::history::jsonl::Writer;
use checkers_core::reason::Reason;
use checkers_core::value_path::trace::Trace;
use checkers_core::verdict::Verdict;
use harness_case::TestCase;
use harness_config::exit::Failure;
use harness_config::terminal::progress::Progress;
use harness_config::terminal::screen::harmless_sentence;
use harness_store::RunDir;
use harness_store::crash_states::{CrashStatesFile, IMAGES, UNKNOWN_SYNC_RANGE, image_path};
use nemesis::scenario::Scenario;
use reports::Warnings;
use std::time::Instant;
use targets_core::environment::{Disk, Environment, EnvironmentError};
use targets_core::links::NodeId;
use targets_core::persistence::{CrashReport, DiskOptions, DiskReply, DiskRequest, PowerFailures};
use targets_core::secrets::mask;

/// A scenario with at most so many faults, such as a minimized finding, keeps its crash images.
const IMAGED_FAULTS_MAX: usize = 6;

/// A recorded sync takes this long, so that other requests overlap it as they do on a real disk.
const RECORDED_SYNC_US: u32 = 500;

const FIRST_START_HINT: &str =
    "  nothing was acknowledged yet; to leave such states out: --check first-start=false";
const WRITTEN_BACK: &str = "a disk reached its limit of 256 MiB of unsynced updates or 512 MiB of \
    removed files, and made the older ones durable";
const TRUNCATED: &str = "a recording reached its limit of 256 MiB of updates or 512 MiB of removed \
    files, so some crash states are not known; use a shorter run or smaller values";

/// To be called before the first start. Without a run, no image is kept.
pub(crate) fn configure(
    case: &TestCase,
    run: Option<&RunDir>,
    environment: &mut dyn Environment,
) -> Result<(), Failure> {
    let faults = case.scenarios().iter().flat_map(Scenario::fault_names).count();
    let run = run.filter(|_| case.plan.is_empty() && faults <= IMAGED_FAULTS_MAX);
    let mut options = DiskOptions::default();
    options.model = case.spec.disk_model.unwrap_or_default();
    options.records = case.spec.crash_states.is_some();
    options.traces_markers = case.spec.mark_values;
    options.records_stacks =
        options.traces_markers && !crate::shortcuts::Shortcuts::of_this_process().skips_stacks;
    // A run with faults keeps its timing, so that a finding reproduces.
    let counts_syncs = options.traces_markers && case.plan.is_empty() && faults == 0;
    for node in (0..environment.nodes()).map(NodeId) {
        options.image_prefix = image_path(run, &node.to_string()).map(Into::into);
        let disks = environment.ask_disks(node, DiskRequest::Configure(options.clone()));
        let disks = disks.map_err(|error| Failure::SetUp(error.to_string()))?;
        if options.records && disks.len() != 1 {
            let why = environment
                .capabilities()
                .disk
                .err()
                .unwrap_or("it needs exactly one volume".into());
            return Err(Failure::SetUp(format!(
                "--crash-states is not supported for {node}: {why}"
            )));
        }
        if (options.records || counts_syncs && !disks.is_empty()) && !case.is_simulated() {
            let slow = Disk { sync_delay_us: RECORDED_SYNC_US, ..Disk::default() };
            environment.set_disk(node, &slow).map_err(|error| Failure::SetUp(error.to_string()))?;
        }
    }
    Ok(())
}

/// Makes everything durable that the nodes have written so far.
pub(super) fn sync_all(environment: &mut dyn Environment) -> Result<(), EnvironmentError> {
    let mut nodes = (0..environment.nodes()).map(NodeId);
    nodes.try_for_each(|node| environment.ask_disks(node, DiskRequest::Sync).map(drop))
}

/// Stores what the power failures of a run have left, if it had any.
pub(crate) fn store_power_failures(
    case: &TestCase,
    run: &RunDir,
    environment: &mut dyn Environment,
) -> Result<(), Failure> {
    let mut file =
        CrashStatesFile { model: case.spec.disk_model.unwrap_or_default(), ..Default::default() };
    for (node, failures) in power_failures(environment) {
        file.counts.tried += failures.states_tried;
        file.counts.known += failures.states_known;
        file.has_unknown_sync_range |= failures.has_unknown_sync_range;
        if failures.has_reached_limit {
            file.limits = vec![WRITTEN_BACK.to_owned()];
        }
        for (number, report) in &failures.reports {
            let title = format!("crash {number} of {node}");
            file.explanation.extend(explain(&title, report, run, &format!("{node}-{number}")));
        }
    }
    if file.explanation.is_empty() { Ok(()) } else { file.write(run) }
}

/// Those of each disk, with its node.
fn power_failures(environment: &mut dyn Environment) -> Vec<(NodeId, PowerFailures)> {
    let mut all = Vec::new();
    for node in (0..environment.nodes()).map(NodeId) {
        for reply in
            environment.ask_disks(node, DiskRequest::ListPowerFailures).into_iter().flatten()
        {
            if let DiskReply::PowerFailures(failures) = reply {
                all.push((node, failures));
            }
        }
    }
    all
}

/// Checks the crash states of a run with `--crash-states`. A history that fails replaces the run's,
/// and so does its trace of markers.
pub(crate) fn check_crash_states(
    case: &TestCase,
    run: Option<&RunDir>,
    recorded: &mut Recorded,
    trace: &mut Option<Trace>,
    driver: &mut dyn NodeDriver,
    stop: &dyn Fn() -> bool,
    progress: &mut Progress,
) -> Result<(), Failure> {
    let began = Instant::now();
    let found = crash_states::explore(case, &recorded.history, driver, run, stop, progress)?;
    recorded.interrupted |= stop();
    let has_failed = found.history.map(|history| recorded.history = history).is_some();
    if has_failed {
        *trace = found.trace;
    }
    let Some(run) = run else { return Ok(()) };
    let mut explanation = Vec::new();
    if has_failed {
        let masked = crate::masking::HistoryMask::of(case).history(&recorded.history);
        let stored = masked.as_ref().unwrap_or(&recorded.history);
        let (mut writer, mut events) =
            (Writer::new(Vec::new()), stored.events().iter().enumerate());
        recorded.file = events
            .try_for_each(|(index, event)| writer.event(index, event, &stored.symbols))
            .and_then(|()| writer.flush())
            .and_then(|()| {
                run.write("history.jsonl", writer.get_mut()).map_err(std::io::Error::other)
            });
        for (position, (node, when, report)) in found.crashes.iter().enumerate() {
            let image = if position + 1 == found.crashes.len() { &node.to_string() } else { "" };
            explanation.extend(explain(&format!("{node} lost power {when}"), report, run, image));
        }
    }
    explanation.extend(found.is_of_first_start.then(|| FIRST_START_HINT.to_owned()));
    let limits = Vec::from_iter(found.is_truncated.then(|| TRUNCATED.to_owned()));
    let has_unknown_sync_range =
        power_failures(driver.environment()).iter().any(|it| it.1.has_unknown_sync_range);
    let file = CrashStatesFile {
        model: case.spec.disk_model.unwrap_or_default(),
        counts: found.counts,
        is_of_first_start: found.is_of_first_start,
        wall_ms: began.elapsed().as_millis() as u64,
        doubt: found.doubt.as_deref().map(harmless_sentence),
        limits,
        has_unknown_sync_range,
        explanation,
    };
    file.write(run)
}

fn explain(title: &str, report: &CrashReport, run: &RunDir, image: &str) -> Vec<String> {
    let CrashReport { updates, survivors, model, assumption, .. } = report;
    let mut lines = vec![match updates[..] {
        [] => format!("{title}: everything was synced"),
        _ => format!("{title}, keeping {survivors} of these unsynced updates:"),
    }];
    lines.extend_from_slice(updates);
    lines.push(format!("  this can happen if {assumption} (--disk-model {model})"));
    if !image.is_empty() && run.file(IMAGES).join(image).exists() {
        lines.push(format!("  its data: {IMAGES}/{image} in the run's directory"));
    }
    lines.iter().map(|line| harmless_sentence(&mask(line))).collect()
}

/// Adds what a judged run says about its disks.
pub(crate) fn conclude(case: &TestCase, run: &RunDir, verdict: &Verdict, warnings: &mut Warnings) {
    let Some(file) = CrashStatesFile::read(run) else { return };
    let inconclusive = describe_inconclusive(&file);
    let CrashStatesFile { model, counts, limits, explanation, .. } = file;
    let tried = if counts.tried > 0 || explanation.is_empty() {
        counts.to_string()
    } else {
        "power failures were simulated".to_owned()
    };
    warnings.note(Reason::CrashStates, [format!("{tried} under --disk-model {model}")]);
    warnings.not_tested(Reason::DiskLimit, limits);
    if *verdict != Verdict::Valid {
        // Which of many random faults matters is for the shrinker to find out.
        let is_scripted = case.plan.is_empty() && !explanation.is_empty();
        warnings.note(Reason::CrashState, is_scripted.then(|| explanation.join("\n")));
        return;
    }
    let _ = std::fs::remove_dir_all(run.file(IMAGES));
    warnings.warn(Reason::CrashStates, inconclusive);
}

fn describe_inconclusive(file: &CrashStatesFile) -> Option<String> {
    let (count, first) = (file.counts.inconclusive, file.doubt.as_ref()?);
    Some(format!("{count} crash states have no verdict; the first: {first}"))
}

/// Why the power failures of a run have tested too little for it to pass.
pub(crate) fn doubt(case: &TestCase, run: &RunDir) -> Option<Doubt> {
    doubt_about(&CrashStatesFile::read(run)?, case.spec.crash_states.is_some())
}

fn doubt_about(file: &CrashStatesFile, expects_states: bool) -> Option<Doubt> {
    // A single `DiskLimit` makes a whole hunt unknown, whereas the others count only for a case.
    let (reason, why) = if file.has_unknown_sync_range {
        (Reason::DiskLimit, UNKNOWN_SYNC_RANGE.to_owned())
    } else if expects_states && file.counts.tried == 0 {
        let why = "no crash state was checked; see docs/guides/crash-consistency.md";
        (Reason::TooFewOperations, why.to_owned())
    } else if 2 * file.counts.inconclusive > file.counts.tried {
        (Reason::Undecided, describe_inconclusive(file)?)
    } else {
        return None;
    };
    Some(Doubt { reason, why })
}

#[cfg(test)]
mod tests {
    use super::{CrashStatesFile, Reason, doubt_about};

    #[test]
    fn only_a_hidden_range_is_a_limit_of_the_disk() {
        for (has_unknown_sync_range, tried, inconclusive, expected) in [
            (true, 4, 0, Some(Reason::DiskLimit)),
            (false, 0, 0, Some(Reason::TooFewOperations)),
            (false, 4, 3, Some(Reason::Undecided)),
            (false, 4, 2, None),
        ] {
            let doubt = Some("a read timed out".to_owned());
            let mut file = CrashStatesFile { has_unknown_sync_range, doubt, ..Default::default() };
            (file.counts.tried, file.counts.inconclusive) = (tried, inconclusive);
            assert_eq!(doubt_about(&file, true).map(|it| it.reason), expected);
        }
    }
}
