//! Looks for leads once a run has a verdict: the paths of marked values, and a contrast.

use super::contrast;
use crate::shortcuts::Shortcuts;
use crate::verdict::judge::HistoryVerdict;
use crate::verdict::report_page::StoredContext;
use checkers::value_path::TracedRun;
use checkers_core::history::History;
use checkers_core::reason::Reason;
use checkers_core::value_path::ValuePaths;
use checkers_core::value_path::trace::Trace;
use checkers_core::words::seconds;
use harness_case::TestCase;
use harness_store::{RunDir, value_paths};
use reports::Warnings;
use targets_system_file::SystemConfig;

const NOT_MARKED: &str = "this client or workload cannot mark its values, so --mark-values has \
    recorded only file operations and connections";

const NO_FILES: &str = "--mark-values has recorded no file operations or stacks, because the \
    nodes had no disks that Tribunal can watch; those need access to /dev/fuse";

/// Stores the result, and gives notes on what it lacks.
pub(super) fn analyze(
    case: &TestCase,
    run: &RunDir,
    history: &History,
    judged: &HistoryVerdict,
    trace: Option<&Trace>,
) -> Warnings {
    let mut notes = Warnings::default();
    let judged = (history, &judged.judgements[..]);
    let Some(trace) = trace else {
        let is_wanted = !Shortcuts::of_this_process().is_verdict_only;
        if let contrast @ Some(_) =
            is_wanted.then(|| contrast::find(case, run, judged, None)).flatten()
        {
            let written =
                value_paths::write(run, &ValuePaths { contrast, ..ValuePaths::default() });
            notes.note(Reason::NotSaved, written.err().map(|it| it.to_string()));
        }
        return notes;
    };
    let first_key = case
        .system
        .configuration
        .is_some_and(SystemConfig::marks_values)
        .then(|| StoredContext::read(run).map_or(0, |it| it.first_key));
    let traced = TracedRun { history, trace, nodes: &case.node_names(), first_key };
    let (mut paths, decisive) = traced.analyze(judged.1);
    paths.contrast = contrast::find(case, run, judged, Some((traced, &decisive)));
    notes.note(Reason::SettingIgnored, first_key.is_none().then(|| NOT_MARKED.to_owned()));
    notes.note(Reason::EnvironmentLimit, trace.lacks_files.then(|| NO_FILES.to_owned()));
    let of_limit =
        |ns| format!("markers were recorded only until {}; use a shorter run", seconds(ns));
    notes.not_tested(Reason::EnvironmentLimit, trace.truncated_ns.map(of_limit));
    notes.note(Reason::NotSaved, value_paths::write(run, &paths).err().map(|it| it.to_string()));
    notes
}
