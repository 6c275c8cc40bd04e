//! Checks the crash states of a finished run, without running the workload again.
//!
//! ```text
//!   recorded run   ---o---o---o---o---o---|      o: a file operation
//!                             '-- rewind the disk, start, read, write, read --o--o--|
//!                                                                          '-- and once more
//! ```
//!
//! Each branch is a history of its own: the run up to that instant, a power failure, and what the
//! node answered afterwards. The usual checks judge it; the first that fails replaces the run's.
//!
//! A cluster is rewound only to its first start, which no fault can reach. One node gets each of
//! its states, and the others stop at the same instant.

mod branch;
mod node;
mod probes;

pub(crate) use node::{NodeDriver, RealNodes, SimulatedNodes};

use crate::value_paths::collect_trace;
use branch::{Branch, Outcome};
use checkers_core::history::History;
use checkers_core::sorting::SharedSort;
use checkers_core::value_path::trace::Trace;
use harness_case::TestCase;
use harness_config::checks::FIRST_START;
use harness_config::exit::Failure;
use harness_config::terminal::progress::Progress;
use harness_store::RunDir;
use harness_store::crash_states::{STALLED, StateCounts, image_path};
use probes::Probes;
use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};
use targets_core::environment::{Disk, EnvironmentError};
use targets_core::events::Event;
use targets_core::links::NodeId;
use targets_core::persistence::{CrashReport, CrashState, DiskReply, DiskRequest, Rewinder};
use targets_core::seed::Stream;

/// One recovery is crashed again in at most so many ways that are new.
const SECOND_CRASHES_MAX: usize = 3;

/// One in so many other recoveries is crashed again too.
const SECOND_CRASH_ODDS: u64 = 8;

/// After so many states without a verdict, if they are the majority, the rest would be no better.
const INCONCLUSIVE_MAX: u64 = 10;

const STALLED_AFTER: Duration = Duration::from_secs(2);

/// What the exploration of one run has shown.
#[derive(Debug, Default)]
pub(crate) struct Exploration {
    pub(crate) counts: StateCounts,
    /// Why the first state without a verdict has none.
    pub(crate) doubt: Option<String>,
    /// Whether a recording was too large to keep whole.
    pub(crate) is_truncated: bool,
    /// The history of the branch that has failed.
    pub(crate) history: Option<History>,
    /// Its markers, with `--mark-values`.
    pub(crate) trace: Option<Trace>,
    /// Whether that branch begins before the first response.
    pub(crate) is_of_first_start: bool,
    /// Its power failures, each with when it came.
    pub(crate) crashes: Vec<(NodeId, String, CrashReport)>,
}

/// Checks as many states as `--crash-states` says, unless the run has failed by itself. The data
/// of a failing state is copied into the run's directory.
pub(crate) fn explore(
    case: &TestCase,
    history: &History,
    driver: &mut dyn NodeDriver,
    run: Option<&RunDir>,
    stop: &dyn Fn() -> bool,
    progress: &mut Progress,
) -> Result<Exploration, Failure> {
    let probes = &Probes::of(case, history)?;
    if branch::judge(probes, history) == Outcome::Violated {
        return Ok(Exploration::default());
    }
    let (tried_classes, result) = Default::default();
    let rewinders = driver.nodes().iter().map(|_| Rewinder::default()).collect();
    let stream = case.seed.stream("crash states");
    let mut explorer = Explorer {
        probes,
        driver,
        run,
        stop,
        stream,
        rewinders,
        can_rewind: true,
        first_crash_ns: 0,
        tried_classes,
        result,
    };
    let explored = explorer.explore(history, progress);
    progress.finish();
    explored.map_err(|error| Failure::ControlLost(format!("--crash-states: {error}")))?;
    Ok(explorer.result)
}

/// The node and the level of the recording that a state belongs to.
type Source = (NodeId, usize);

/// One recovery from one state.
struct Attempt<'a> {
    branch: Branch<'a>,
    outcome: Outcome,
    crash: (NodeId, String, CrashReport),
    /// Only of a violation.
    trace: Option<Trace>,
}

struct Explorer<'a> {
    probes: &'a Probes<'a>,
    driver: &'a mut dyn NodeDriver,
    run: Option<&'a RunDir>,
    stop: &'a dyn Fn() -> bool,
    stream: Stream,
    /// By node.
    rewinders: Vec<Rewinder>,
    /// A recovery that writes too much cannot be undone.
    can_rewind: bool,
    /// When the current branch leaves the run. Later packets may be those of other branches.
    first_crash_ns: u64,
    /// The classes of second crashes, with that of the first crash where it matters.
    tried_classes: BTreeSet<(u64, Option<u64>)>,
    result: Exploration,
}

impl<'a> Explorer<'a> {
    fn explore(
        &mut self,
        history: &History,
        progress: &mut Progress,
    ) -> Result<(), EnvironmentError> {
        self.end_recording()?;
        for node in self.driver.nodes() {
            self.driver.environment().set_disk(node, &Disk::default())?;
        }
        let states = self.first_crashes();
        self.result.counts.known = states.len() as u64;
        let began = Instant::now();
        'states: for (round, (node, state)) in rarest_first(states, &mut self.stream) {
            let Some(recovery) = self.check((node, 0), &state, history, 0)? else { break };
            if recovery.has_served() && (round == 0 || self.stream.below(SECOND_CRASH_ODDS) == 0) {
                for second in self.second_crashes(&state, &recovery) {
                    if self
                        .check((node, 1), &second, recovery.history(), recovery.next_write)?
                        .is_none()
                    {
                        break 'states;
                    }
                }
            }
            progress.line(began.elapsed().as_nanos() as u64, || self.result.counts.to_string());
        }
        // Teardown steps need a node.
        if self.probes.has_teardown && !(self.stop)() {
            self.driver.start_all()?;
            self.driver.await_ready(self.stop);
        }
        Ok(())
    }

    fn first_crashes(&mut self) -> Vec<(NodeId, CrashState)> {
        let started_ns = self.driver.origin_ns();
        let serving_ns = self.probes.first_response_ns.saturating_add(started_ns);
        let mut recordings = self.rewinders.iter().map(|rewinder| rewinder.recording(0));
        // An operator would repeat an interrupted `initdb`, which start scripts do not.
        let skips_start = !self.probes.case.checks().enforces(FIRST_START)
            || recordings.any(|it| it.has_helper_before(started_ns) || it.is_truncated());
        if skips_start {
            self.rewinders.iter_mut().for_each(|rewinder| rewinder.skip_until(serving_ns));
        }
        let is_wanted =
            |state: &CrashState| self.rewinders.len() == 1 || state.until_ns <= serving_ns;
        let of_node = |(node, rewinder): (u8, &Rewinder)| {
            rewinder
                .recording(0)
                .states(&mut self.stream)
                .into_iter()
                .filter(is_wanted)
                .map(move |it| (NodeId(node), it))
        };
        (0..).zip(&self.rewinders).flat_map(of_node).collect()
    }

    /// Kills the nodes, and says whether all that they did since the last rewind can be undone.
    fn end_recording(&mut self) -> Result<bool, EnvironmentError> {
        let (environment, mut is_whole) = (self.driver.environment(), true);
        for (node, rewinder) in (0..).map(NodeId).zip(&mut self.rewinders) {
            environment.kill(node)?;
            let reply = environment.ask_disks(node, DiskRequest::TakeRecording)?.pop();
            let Some(DiskReply::Recording(recording)) = reply else {
                unreachable!("the run has checked that each node has one disk");
            };
            is_whole &= !recording.is_truncated();
            rewinder.push(*recording);
        }
        environment.news();
        self.result.is_truncated |= !is_whole;
        Ok(is_whole)
    }

    /// Leaves one disk in this state, and the others as they were at that instant.
    fn rewind(
        &mut self,
        (victim, level): Source,
        state: &CrashState,
    ) -> Result<(CrashReport, Option<Event>), EnvironmentError> {
        let mut crashes = Vec::new();
        for (node, rewinder) in (0..).map(NodeId).zip(&mut self.rewinders) {
            let stopped = rewinder.recording(level).state_at(state.until_ns);
            let (rewrite, report, event) =
                rewinder.rewind(level, if node == victim { state } else { &stopped });
            self.driver.environment().ask_disks(node, DiskRequest::Rewrite(rewrite))?;
            crashes.push((report, event));
        }
        Ok(crashes.swap_remove(victim.0.into()))
    }

    /// Recovers from a state of the recording that belongs to `history`. Nothing if that ends the
    /// exploration.
    fn check(
        &mut self,
        source: Source,
        state: &CrashState,
        history: &History,
        next_write: usize,
    ) -> Result<Option<Branch<'a>>, EnvironmentError> {
        let StateCounts { tried, inconclusive, .. } = self.result.counts;
        let is_hopeless = inconclusive >= INCONCLUSIVE_MAX && 2 * inconclusive > tried;
        if tried >= self.probes.case.spec.crash_states.unwrap_or(0).into()
            || is_hopeless
            || (self.stop)()
        {
            return Ok(None);
        }
        let mut attempt = self.recover(source, state, history, next_write)?;
        if (self.stop)() {
            return Ok(None);
        }
        self.result.counts.tried += 1;
        self.result.crashes.truncate(source.1);
        if let Outcome::Inconclusive(why) = &attempt.outcome {
            self.result.counts.inconclusive += 1;
            self.result.doubt.get_or_insert_with(|| why.clone());
        }
        if matches!(attempt.outcome, Outcome::Passed | Outcome::Inconclusive(_)) {
            self.result.crashes.push(attempt.crash);
            return Ok(self.can_rewind.then_some(attempt.branch));
        }
        // A finding should blame a torn write only if a plain loss is harmless.
        let mut failing = state.clone();
        for simpler in state.simpler() {
            if attempt.outcome == Outcome::Violated
                && self.can_rewind
                && let other = self.recover(source, &simpler, history, next_write)?
                && other.outcome == Outcome::Violated
                && !(self.stop)()
            {
                (attempt, failing) = (other, simpler);
                break;
            }
        }
        self.result.is_of_first_start = attempt.branch.is_before_service;
        self.result.trace = attempt.trace;
        self.result.history = Some(attempt.branch.history().clone());
        self.result.crashes.push(attempt.crash);
        // The violation stands without its images.
        if let Some(images) = image_path(self.run, "")
            .filter(|_| self.can_rewind && self.rewind(source, &failing).is_ok())
        {
            for node in self.driver.nodes() {
                let export = DiskRequest::Export(images.join(node.to_string()).into());
                let _ = self.driver.environment().ask_disks(node, export);
            }
        }
        Ok(None)
    }

    fn recover(
        &mut self,
        (node, level): Source,
        state: &CrashState,
        history: &History,
        next_write: usize,
    ) -> Result<Attempt<'a>, EnvironmentError> {
        let (report, event) = self.rewind((node, level), state)?;
        if level == 0 {
            let end_ns = history.events().last().map_or(0, |it| it.time_ns);
            self.first_crash_ns = state.until_ns.min(end_ns + self.driver.origin_ns());
        }
        let until_ns = state.until_ns.saturating_sub(self.driver.origin_ns());
        let mut branch = Branch::new(self.probes, history, until_ns, next_write);
        let when = branch.note_power_failure((level as u32 + 1, node), event, &report.survivors);
        self.driver.replace_client();
        self.driver.start_all()?;
        let (began, marker) = (Instant::now(), OnceCell::new());
        let outcome = branch.recover(self.driver, &|| {
            if let Some(run) = self.run.filter(|_| began.elapsed() > STALLED_AFTER) {
                marker.get_or_init(|| run.write(STALLED, b"").map(|()| run.file(STALLED)));
            }
            (self.stop)()
        });
        if let (Some(Ok(marker)), Outcome::Passed | Outcome::Inconclusive(_)) =
            (marker.get(), &outcome)
        {
            let _ = std::fs::remove_file(marker);
        }
        self.can_rewind = self.end_recording()?;
        let (case, origin_ns) = (self.probes.case, self.driver.origin_ns());
        let trace = (outcome == Outcome::Violated)
            .then(|| collect_trace(case, self.driver.environment(), origin_ns, self.first_crash_ns))
            .flatten();
        Ok(Attempt { branch, outcome, crash: (node, when, report), trace })
    }

    /// Crashes during the recovery that has just ended, and after its writes.
    fn second_crashes(&mut self, first: &CrashState, recovery: &Branch<'_>) -> Vec<CrashState> {
        let mut states = self.rewinders[0].recording(1).states(&mut self.stream);
        let is_last = |state: &CrashState| state.until_ns == u64::MAX;
        // Crashes in the middle of its writes are like those of the run itself.
        let writes_ns = recovery.writes_began_ns.saturating_add(self.driver.origin_ns());
        states.retain(|it| is_last(it) || !it.is_initial && it.since_ns < writes_ns);
        self.result.counts.known += states.len() as u64;
        self.stream.shuffle(&mut states);
        let mut chosen = Vec::new();
        // Whether writes after a recovery are safe depends on what it has recovered from.
        let mut is_new = |state: &&CrashState| {
            self.tried_classes.insert(if is_last(state) {
                (0, Some(first.class))
            } else {
                (state.class, None)
            })
        };
        chosen.extend(states.iter().find(|it| is_last(it)).filter(&mut is_new));
        chosen.extend(states.iter().filter(is_new).take(SECOND_CRASHES_MAX - chosen.len()));
        chosen.extend(states.first().filter(|_| chosen.is_empty()));
        chosen.into_iter().cloned().collect()
    }
}

/// One state of each class in each round, so that a rename among a million appends comes early.
fn rarest_first(
    mut states: Vec<(NodeId, CrashState)>,
    stream: &mut Stream,
) -> Vec<(usize, (NodeId, CrashState))> {
    stream.shuffle(&mut states);
    let mut counts = BTreeMap::new();
    let mut round_of = |class| *counts.entry(class).and_modify(|count| *count += 1).or_insert(0);
    let mut states =
        Vec::from_iter(states.into_iter().map(|state| (round_of(state.1.class), state)));
    stream.shuffle(&mut states);
    states.shared_sort_by_key(|(round, _)| *round);
    states
}
