//! Simulated runs of external programs: their logs, what a replay depends on, and whether it is
//! really the same.

use crate::runner::recorder::Recorder;
use crate::runner::simulated::{Inspection, Programs, Simulated, play_with_programs};
use crate::verdict::report_page::StoredContext;
use checkers_core::history::History;
use checkers_core::history::trace::Trace;
use checkers_core::reason::Reason;
use harness_case::TestCase;
use harness_config::exit::Failure;
use harness_config::terminal;
use harness_config::terminal::progress::Progress;
use harness_config::terminal::screen::{harmless_sentence, say};
use harness_store::RunDir;
use procfs::Current;
use reports::Warnings;
use sha2::{Digest, Sha256};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::Read;
use targets_core::links::NodeId;
use targets_core::sim::{ProgramOutput, Simulation};
use targets_system_file::SystemConfig;

/// What a replay depends on beside `run.json`: a value or a hash for each name.
const DEPENDENCIES_FILE: &str = "programs.json";

/// Exists if the run has failed because a node needs something that the simulator lacks.
const UNSUPPORTED_FILE: &str = "unsupported.txt";

/// Whether that is why this run has failed.
pub fn is_unsupported(run: &RunDir) -> bool {
    run.file(UNSUPPORTED_FILE).exists()
}

pub(super) fn store(run: &RunDir, programs: &Programs) -> Result<(), Failure> {
    let unwritten = |error| Failure::ControlLost(format!("cannot write the nodes' logs: {error}"));
    for (node, log) in (0..).map(NodeId).zip(&programs.output.logs) {
        let path = crate::cluster::log_of(run, node);
        path.parent().map(fs::create_dir_all).transpose().map_err(unwritten)?;
        fs::write(path, targets_core::secrets::mask(log).as_bytes()).map_err(unwritten)?;
    }
    if !programs.output.clients_log.is_empty() {
        run.write(
            "clients.log",
            targets_core::secrets::mask(&programs.output.clients_log).as_bytes(),
        )?;
    }
    if let Some(why) = programs.output.failure.as_ref().filter(|_| programs.output.is_unsupported) {
        run.write(UNSUPPORTED_FILE, targets_core::secrets::mask(why).as_bytes())?;
    }
    let origin_us = ProgramOutput::EPOCH_SECONDS * 1_000_000 + programs.start_ns / 1000;
    let context = StoredContext { origin_unix_us: origin_us.cast_signed(), first_key: 0 };
    context.write(run).map_err(unwritten)?;
    let text = serde_json::to_vec_pretty(&dependencies(&programs.output));
    run.write(DEPENDENCIES_FILE, &text.expect("strings can be serialized"))
}

/// Copies each node's data and configuration into its directory.
pub(super) fn store_files(run: &RunDir, world: &mut dyn Simulation) -> Result<(), Failure> {
    let nodes = std::path::absolute(run.file("nodes"));
    let nodes = nodes.map_err(|error| Failure::ControlLost(error.to_string()))?;
    for node in (0..world.nodes()).map(NodeId) {
        world.export_files(node, &nodes.join(node.to_string()));
    }
    Ok(())
}

/// Leaves a node stopped and untraced, until the user interrupts.
pub(super) fn await_debugger(
    run: &RunDir,
    world: &mut dyn Simulation,
    node: NodeId,
    stop: &dyn Fn() -> bool,
) -> Result<(), Failure> {
    let processes = world.detach(node);
    if processes.is_empty() {
        return Err(Failure::Nothing(format!("--debug: {node} is not running at that time")));
    }
    let files = harmless_sentence(&run.file("nodes").display().to_string());
    say(&format!("{node} is stopped; the logs and files of all nodes are in {files}"));
    for (pid, name) in processes {
        say(&format!("  gdb -p {pid}    # {}", harmless_sentence(&name)));
    }
    say("press Ctrl-C when you are done");
    while !stop() {
        std::thread::sleep(std::time::Duration::from_millis(50));
    }
    Ok(())
}

fn dependencies(output: &ProgramOutput) -> BTreeMap<String, String> {
    let read = |path| fs::read_to_string(path).unwrap_or_default();
    let processors = procfs::CpuInfo::current().ok();
    let model = processors.as_ref().and_then(|it| it.model_name(0));
    let machine = [
        ("the kernel".to_owned(), read("/proc/sys/kernel/osrelease").trim().to_owned()),
        ("tribunal".to_owned(), harness_store::build_id::build().unwrap_or_default()),
        ("the CPU".to_owned(), model.unwrap_or_default().to_owned()),
    ];
    let variables = SystemConfig::inherited_variables().into_iter();
    let variables = variables.map(|(name, value)| (format!("${name}"), sha256(value.as_bytes())));
    let own = std::env::current_exe().unwrap_or_default();
    let files =
        output.files.iter().filter(|path| own != **path).map(|path| (path.clone(), hash_of(path)));
    machine.into_iter().chain(variables).chain(files).collect()
}

/// Of a directory, its names count: Python lists its script's, and its heap depends on them.
fn hash_of(path: &str) -> String {
    let Ok(entries) = fs::read_dir(path) else {
        return File::open(path).map_or_else(|error| error.to_string(), sha256);
    };
    let names: BTreeSet<_> = entries.flatten().map(|entry| entry.file_name()).collect();
    sha256(format!("{names:?}").as_bytes())
}

fn sha256(mut input: impl Read) -> String {
    let (mut hasher, mut buffer) = (Sha256::new(), vec![0; 1 << 16]);
    while let Ok(length @ 1..) = input.read(&mut buffer) {
        hasher.update(&buffer[..length]);
    }
    hasher.finalize().iter().map(|byte| format!("{byte:02x}")).collect()
}

/// Why a replay may differ from a stored run; nothing unless that was one of external programs.
pub fn explain_difference(before: &RunDir, replay: &RunDir) -> Option<String> {
    let read = |run: &RunDir| -> Option<BTreeMap<String, String>> {
        serde_json::from_slice(&fs::read(run.file(DEPENDENCIES_FILE)).ok()?).ok()
    };
    let (old, new) = (read(before)?, read(replay)?);
    let changed = old.keys().chain(new.keys()).filter(|name| old.get(*name) != new.get(*name));
    let changed: BTreeSet<&str> = changed.map(String::as_str).collect();
    Some(match changed.is_empty() {
        true => "no recorded file has changed, so the system may not be deterministic".to_owned(),
        false => harmless_sentence(&format!("changed: {}", Vec::from_iter(changed).join(", "))),
    })
}

/// Plays a case of external programs in memory. Nothing if it was stopped.
pub fn play(
    case: &TestCase,
    trace_ns: Option<(u64, u64)>,
    stop: &dyn Fn() -> bool,
) -> Result<Option<(Simulated, Programs)>, Failure> {
    let recorder = Recorder::in_memory(case.spec.nodes);
    let mut silent = Progress::new(terminal::Progress::None);
    let inspection = Inspection { trace_ns, ..Inspection::default() };
    let (simulated, programs) = play_with_programs(case, recorder, &inspection, stop, &mut silent)?;
    Ok(programs.filter(|_| !simulated.recorded.interrupted).map(|it| (simulated, it)))
}

/// Where two runs of one case first differ, if they do.
pub fn first_difference(
    one: (&History, &Programs),
    other: (&History, &Programs),
) -> Option<String> {
    fn position<T: PartialEq>(one: &[T], other: &[T]) -> Option<usize> {
        (0..one.len().max(other.len())).find(|at| one.get(*at) != other.get(*at))
    }
    let [events, others] = [one, other].map(|(history, programs)| {
        let events = history.events().iter().take(programs.history_length);
        Vec::from_iter(events.map(|event| (*event, history.datum(event.value))))
    });
    let in_history =
        position(&events, &others).map(|index| format!("event {index} of the history"));
    let mut logs = (0..).map(NodeId).zip(one.1.output.logs.iter().zip(&other.1.output.logs));
    let in_log = logs.find_map(|(node, (one, other))| {
        // The first run may have logged a token before the login that returned it.
        let [one, other] = [one, other].map(|log| targets_core::secrets::mask(log));
        let (one, other) = (Vec::from_iter(one.lines()), Vec::from_iter(other.lines()));
        let at = position(&one, &other)?;
        let line = one.get(at).or(other.get(at))?;
        Some(format!("line {} of the log of {node}: {}", at + 1, harmless_sentence(line)))
    });
    in_history.into_iter().chain(in_log).reduce(|first, second| format!("{first}, and {second}"))
}

/// Replays a violation once, and says whether it is repeatable. If so, the replay's trace of this
/// window is also that of the run.
pub(super) fn confirm(
    case: &TestCase,
    original: (&History, &Programs),
    window_ns: (u64, u64),
    stop: &dyn Fn() -> bool,
) -> (Warnings, Option<Trace>) {
    let mut said = Warnings::default();
    let why = match play(case, Some(window_ns), stop) {
        Ok(None) => return (said, None),
        Ok(Some((again, left))) => {
            match first_difference(original, (&again.recorded.history, &left)) {
                Some(place) => format!("a replay differs at {place}"),
                None => {
                    let text = "the violation is repeatable: a replay was identical";
                    said.note(Reason::Repeatable, [text.to_owned()]);
                    return (said, again.trace);
                }
            }
        }
        Err(failure) => failure.to_string(),
    };
    said.warn(Reason::NotRepeatable, [format!("the violation may not be repeatable: {why}")]);
    (said, None)
}
