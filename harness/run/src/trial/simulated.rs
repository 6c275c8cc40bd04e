//! A trial in the simulated world.

use super::conclusion::{Stored, store};
use super::record::note_what_was_recorded;
use super::secret_guard::SecretGuard;
use super::{Trial, create_history, programs};
use crate::masking::{self, HistoryMask};
use crate::panics;
use crate::runner::interrupt::Interrupts;
use crate::runner::recorder::Recorder;
use crate::runner::scheduler::Scheduler;
use crate::runner::simulated::{Inspection, Programs, Simulated, play_with_programs};
use crate::verdict::judge::{self, HistoryVerdict, Spend};
use crate::verdict::log_search::LogSearch;
use checkers_core::history::History;
use checkers_core::verdict::Verdict;
use harness_case::TestCase;
use harness_case::backends::{Selection, Site};
use harness_config::exit::{Ending, Failure};
use harness_config::terminal::progress::Progress;
use harness_config::terminal::{self, shell};
use harness_store::{RunDir, RunRecord};
use std::cell::OnceCell;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use targets_core::events::EventHub;
use targets_core::links::NodeId;
use targets_core::sim::Simulation;

/// Where a replay of external programs stops, and the node that is left for a debugger there.
#[derive(Clone, Copy, Debug)]
pub struct Halt {
    pub at: Duration,
    pub debugged: Option<NodeId>,
}

/// Plays a case and records it into the file.
pub(super) fn execute(
    case: &TestCase,
    run: &RunDir,
    halt: Option<Halt>,
    events: Option<&OnceCell<Arc<EventHub>>>,
    stop: &dyn Fn() -> bool,
    progress: &mut Progress,
) -> Result<(Simulated, Option<Programs>), Failure> {
    let recorder =
        Recorder::new(create_history(run)?, case.spec.nodes).masked(HistoryMask::of(case));
    let last_look = |world: &mut dyn Simulation, programs: &Programs| {
        programs::store(run, programs)?;
        let halt = halt.filter(|_| programs.output.failure.is_none());
        if halt.is_some() {
            programs::store_files(run, world)?;
        } else if programs.output.failure.is_none() {
            super::kept_data::export(case, run, world);
        }
        halt.filter(|_| programs.has_halted)
            .and_then(|it| it.debugged)
            .map_or(Ok(()), |node| programs::await_debugger(run, world, node, stop))
    };
    let until_ns = halt.map(|it| u64::try_from(it.at.as_nanos()).unwrap_or(u64::MAX));
    let inspection = Inspection {
        trace_ns: None,
        until_ns,
        run: Some(run),
        events,
        last_look: Some(&last_look),
    };
    let (mut simulated, programs) = play_caught(case, recorder, &inspection, stop, progress)?;
    if let Some(programs) = &programs {
        super::assertions::record_simulated(&programs.output, run, &mut simulated.recorded);
        let recorded = &mut simulated.recorded;
        let search = LogSearch::start(run.file("nodes"), case.spec.nodes, &case.checks());
        search.read_outputs(&programs.output.logs);
        super::late_notes::append_from_logs(search, &programs.output.child_exits, run, recorded);
        super::user_checker::record(case, run, recorded, &|| false);
        super::late_notes::complete_evidence(case, run, recorded);
    }
    Ok((simulated, programs))
}

/// Plays; a protocol that panics ends the run and not the program. What it recorded is in its file.
fn play_caught(
    case: &TestCase,
    recorder: Recorder,
    inspection: &Inspection<'_>,
    stop: &dyn Fn() -> bool,
    progress: &mut Progress,
) -> Result<(Simulated, Option<Programs>), Failure> {
    let target = case.target.name;
    let play = || play_with_programs(case, recorder, inspection, stop, progress);
    panics::caught(play).unwrap_or_else(|panicked| {
        let panics::Panicked { message, place } = &panicked;
        let words = format!("panicked at {place}: {message}");
        if panicked.is_of(target) {
            let store = shell::store(&case.spec.store);
            return Err(Failure::ControlLost(format!(
                "{target} {words}\nan assertion in its own code failed; to check the history \
                 recorded so far: tribunal check latest{store}"
            )));
        }
        Err(Failure::Internal(words))
    })
}

/// Plays a case in memory and judges it within a counted budget: what thousands of cases are tried
/// with. Nothing comes back if `stop` ended it early; a panic is the caller's.
pub fn try_out(
    case: &TestCase,
    stop: &dyn Fn() -> bool,
) -> Result<Option<(Simulated, HistoryVerdict)>, Failure> {
    try_out_with(case, &Inspection::default(), stop)
}

pub fn try_out_with(
    case: &TestCase,
    inspection: &Inspection<'_>,
    stop: &dyn Fn() -> bool,
) -> Result<Option<(Simulated, HistoryVerdict)>, Failure> {
    let recorder = Recorder::in_memory(case.spec.nodes);
    let mut silent = Progress::new(terminal::Progress::None);
    let (mut simulated, _) = play_with_programs(case, recorder, inspection, stop, &mut silent)?;
    if simulated.recorded.interrupted {
        return Ok(None);
    }
    let judged = judge::judge_in_memory(case, &simulated.recorded.history);
    let (judged, _) = masking::conceal(case, &mut simulated.recorded.history, judged);
    Ok(Some((simulated, judged)))
}

/// A run that was played, judged and stored.
#[derive(Debug)]
pub struct StoredTrial {
    /// Where it is.
    pub run: RunDir,
    /// What was asked and found.
    pub record: RunRecord,
    /// What was played.
    pub simulated: Simulated,
    /// What was decided.
    pub sentence: HistoryVerdict,
    /// What that means for the exit code.
    pub ending: Ending,
    /// Where its page is, or why there is none.
    pub report: String,
    /// What could not be stored.
    pub failures: Vec<Failure>,
}

/// How long before the first operation of the evidence a trace begins, and how long it goes on
/// after the last.
const TRACE_MARGIN_NS: u64 = 100_000_000;

/// The longest window that a trace is kept of; of a longer one, the end.
const TRACE_WINDOW_NS_MAX: u64 = 10_000_000_000;

/// Plays a case, judges it and stores it as a run of its own, without a word on the screen.
/// `origin` says where the case comes from. With a trace it is played twice: where to look is known
/// only when it is judged. Who interrupts it once ends the playing, twice the judging.
pub fn keep(
    case: &TestCase,
    store_dir: &Path,
    origin: &str,
    traced: bool,
    interrupts: Option<&Interrupts>,
) -> Result<StoredTrial, Failure> {
    keep_until(case, store_dir, origin, (traced, None), interrupts).map(|(kept, _)| kept)
}

/// As [`keep`], for a run that may be halted. Says whether it has reached that time.
pub fn keep_until(
    case: &TestCase,
    store_dir: &Path,
    origin: &str,
    (traced, halt): (bool, Option<Halt>),
    interrupts: Option<&Interrupts>,
) -> Result<(StoredTrial, bool), Failure> {
    let stop = || interrupts.is_some_and(Interrupts::interrupted);
    let impatient = || interrupts.is_some_and(Interrupts::impatient);
    // What cannot be played leaves no folder behind.
    Scheduler::for_case(case)?;
    let run = RunDir::create(store_dir, &case.name())?;
    let mut case = TestCase { origin: Some(origin.to_owned()), ..case.clone() };
    case.move_to(Selection::simulator())?;
    let case = &case;
    let site = &Site::simulated();
    let mut record =
        Trial::of_plan(case, &run, site).record(&super::warnings::of_setup(case, site));
    run.write_record_with_case(&record, Some(&case.stored_spec()))?;
    let nodes = case.spec.nodes;
    let mut progress = Progress::new(terminal::Progress::None);
    let secrets = SecretGuard::start(case, &run, halt.is_some());
    let (mut simulated, programs) = execute(case, &run, halt, None, &stop, &mut progress)?;
    let has_halted = programs.as_ref().is_some_and(|it| it.has_halted);
    note_what_was_recorded(&mut record, &simulated.recorded);
    let spend = Spend::time(case.spec.check_budget);
    let (judged, _) =
        judge::judge_recorded(Some(case), &record, &simulated.recorded.history, spend, &impatient)?;
    let (sentence, true_history) = masking::conceal(case, &mut simulated.recorded.history, judged);
    record.has_masked_values = true_history.is_some();
    let markers = programs.and_then(|it| it.markers);
    let mut notes = super::markers::analyze(
        case,
        &run,
        &simulated.recorded.history,
        &sentence,
        markers.as_ref(),
    );
    notes.append(secrets.finish());
    record.facts.statements.extend_from_slice(notes.all());
    if traced {
        let trace_ns = Some(window(&sentence, &simulated.recorded.history));
        let until_ns = halt.map(|it| it.at.as_nanos() as u64);
        let inspection = Inspection { trace_ns, until_ns, ..Inspection::default() };
        let again =
            play_caught(case, Recorder::in_memory(nodes), &inspection, &stop, &mut progress)?;
        simulated.trace = again.0.trace;
    }
    let trace = simulated.trace.as_ref();
    let Stored { report, failures, ending } =
        store(&run, &mut record, &simulated.recorded, &sentence, trace, false);
    Ok((StoredTrial { run, record, simulated, sentence, ending, report, failures }, has_halted))
}

/// The part of a run that is worth a look from inside: around the evidence, or else its end.
pub(super) fn window(judged: &HistoryVerdict, history: &History) -> (u64, u64) {
    let evidence = judged.judgements.iter().find_map(|judgement| match &judgement.verdict {
        Verdict::Invalid { evidence } => evidence.span_ns(),
        _ => None,
    });
    let end_ns = history.events().last().map_or(0, |event| event.time_ns);
    let (from_ns, to_ns) = evidence.unwrap_or((end_ns.saturating_sub(TRACE_WINDOW_NS_MAX), end_ns));
    let to_ns = to_ns + TRACE_MARGIN_NS;
    (from_ns.saturating_sub(TRACE_MARGIN_NS).max(to_ns.saturating_sub(TRACE_WINDOW_NS_MAX)), to_ns)
}
