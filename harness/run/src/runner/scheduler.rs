//! The scheduler: which thread does what, under which process number, on which node. Pure.
//!
//! ```text
//!   generator          +-----------+   NextStep::Invoke{thread, process, node, op}
//!   and node choice -->| Scheduler |-----------------------------------------> driver
//!   or a script        +-----------+ <----------------------------------------
//!                                       complete(thread, outcome)
//! ```
//!
//! What is done comes from the workload's generator, or is written down in a script: the driver
//! cannot tell. A script is not limited in time by itself; its main part is done when all of it was
//! done.
//!
//! It holds no clock and does no I/O: a driver tells it the time and carries its steps out. The
//! driver of this crate is [`super::driver`]; a simulator steps the same scheduler in virtual time.
//!
//! A thread runs one operation at a time. When nobody knows what became of an operation (`info`),
//! its process never acts again: the thread goes on as process + number of threads, as in Jepsen.

use super::member_routing::MemberRouting;
use super::refusals::Refusals;
use super::round::{Round, RoundStep};
use super::script::{Cue, Script};
use checkers_core::history::{Op, Outcome, Process};
use harness_case::TestCase;
use harness_config::exit::Failure;
use std::collections::{BTreeMap, VecDeque};
use targets_bundled::catalogue::Interface;
use targets_core::links::NodeId;
use workloads::catalogue::Phases;
use workloads::choice::NodeChoice;
use workloads::generator::{Context, Generator, Next, ThreadId, Update};

/// What the driver has to do next.
#[derive(Debug, PartialEq, Eq)]
pub enum NextStep {
    /// Let this thread do this now.
    Invoke {
        /// Which thread.
        thread: ThreadId,
        /// The process number that it acts under.
        process: Process,
        /// The node to ask.
        node: NodeId,
        /// What to do.
        op: Op,
    },
    /// Nothing now: come back when something completes, or at this time if one is given.
    Wait {
        /// Nanoseconds since the run began.
        until_ns: Option<u64>,
    },
    /// The generator is exhausted and every thread is idle.
    Done,
}

/// What says what is done.
#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "a run has one")]
enum Source {
    Generated { phases: Phases, choice: NodeChoice },
    Scripted(Script),
}

/// One request to each of some nodes, one after the other.
#[derive(Debug, Default)]
pub(super) struct Sweep {
    /// The request. Without one, the workload generates them.
    pub(super) probe: Option<Op>,
    /// If only one function is wanted, the workload chooses the node for any other.
    pub(super) function: Option<String>,
    pub(super) has_missed: bool,
    /// Whether the requests are part of the history.
    pub(super) is_recorded: bool,
    pub(super) start_ns: u64,
    pub(super) nodes: Vec<NodeId>,
    pub(super) outcomes: Vec<Outcome>,
}

impl Sweep {
    fn next_node(&self) -> Option<NodeId> {
        self.nodes.get(self.outcomes.len()).copied()
    }

    fn node_for(&mut self, op: &Op) -> Option<NodeId> {
        self.has_missed = self.function.as_ref().is_some_and(|f| f != op.f);
        self.next_node().filter(|_| !self.has_missed)
    }
}

/// Operations for given nodes, which begin in their order as threads become free.
#[derive(Debug)]
pub(super) struct Batch {
    pub(super) calls: VecDeque<(NodeId, Op)>,
    /// No call begins after this time.
    pub(super) until_ns: u64,
}

/// Sends the repeated final reads of each key to one node after the other.
#[derive(Debug, Default)]
struct FinalRotation {
    nodes: i64,
    has_begun: bool,
    reads_by_key: BTreeMap<i64, i64>,
}

impl FinalRotation {
    /// The checkers of these interfaces compare the nodes themselves, so they get no [`Round`].
    fn of(case: &TestCase) -> Option<Self> {
        let is_needed = matches!(case.workload.interface, Interface::Commit | Interface::Topic)
            && case.checks().enforces(checkers::audit::CHECKER);
        is_needed.then(|| Self { nodes: case.client_nodes().into(), ..Self::default() })
    }

    fn node_for(&mut self, op: &Op) -> Option<NodeId> {
        let key = op.key.filter(|_| self.has_begun)?;
        let reads = self.reads_by_key.entry(key).or_default();
        *reads += 1;
        Some(NodeId((key + *reads).rem_euclid(self.nodes) as u8))
    }
}

/// Sends the first operations of each function to one node after the other, so that it is not left
/// to chance whether the run knows who served it before the faults.
#[derive(Debug, Default)]
struct FirstTurns {
    nodes: u8,
    asked: BTreeMap<&'static str, u8>,
}

impl FirstTurns {
    /// Clients with a session keep their node.
    fn of(case: &TestCase) -> Self {
        let is_free = case.checks().enforces(checkers::audit::CHECKER)
            && ["mixed", "random"].contains(&case.spec.ask.as_str())
            && !crate::verdict::run_checks::may_rely_on_sessions(case.claim)
            && !case.workload.has_sessions;
        Self { nodes: if is_free { case.client_nodes() } else { 0 }, asked: BTreeMap::new() }
    }

    fn node_for(&mut self, op: &Op) -> Option<NodeId> {
        let asked = (self.nodes > 1).then(|| self.asked.entry(op.f).or_default())?;
        (*asked < self.nodes).then(|| NodeId(std::mem::replace(asked, *asked + 1)))
    }
}

/// Threads, the processes that they act under, and what says what they do.
#[derive(Debug)]
pub struct Scheduler {
    source: Source,
    /// Reads of every node, which take the source's place while they last.
    round: Option<Round>,
    pub(super) sweep: Option<Sweep>,
    pub(super) batch: Option<Batch>,
    rotation: Option<FinalRotation>,
    first_turns: FirstTurns,
    refusals: Refusals,
    pub(super) routing: MemberRouting,
    threads: Vec<ThreadId>,
    free: Vec<ThreadId>,
    /// By thread: the number of the process that it acts under.
    processes: Vec<u32>,
    stopped: bool,
    /// Nothing begins before this time.
    resume_ns: u64,
    /// The least time between generated operations, and when the last one began.
    gap_ns: u64,
    generated_ns: u64,
}

impl Scheduler {
    /// The scheduler of a case's script, or else of its workload.
    pub fn for_case(case: &TestCase) -> Result<Self, Failure> {
        let (clients, nodes) = (case.spec.clients, case.spec.nodes);
        // Listed calls are sent in batches, and nothing else may change the data.
        let script =
            if case.has_listed_calls() { Some(&[][..]) } else { case.operations.as_deref() };
        // A script meets the same refusals as its run, and so has the same processes.
        let (refusals, routing) = (Refusals::of(case), MemberRouting::of(case));
        let Some(operations) = script else {
            let (rotation, first_turns) = (FinalRotation::of(case), FirstTurns::of(case));
            return Ok(Self {
                rotation,
                first_turns,
                refusals,
                routing,
                ..Self::new(case.phases()?, case.choice()?, clients)
            });
        };
        let script = Script::new(operations, case.workload.functions, clients, nodes);
        let script = script.map_err(|error| Failure::Usage(error.to_string()))?;
        Ok(Self { refusals, routing, ..Self::scripted(script, clients) })
    }

    /// Every thread idle, at the start of the main phase of a workload.
    pub fn new(phases: Phases, choice: NodeChoice, threads: u32) -> Self {
        Self::with(Source::Generated { phases, choice }, threads)
    }

    /// Every thread idle, at the start of a script.
    pub fn scripted(script: Script, threads: u32) -> Self {
        Self::with(Source::Scripted(script), threads)
    }

    fn with(source: Source, threads: u32) -> Self {
        let threads: Vec<ThreadId> = (0..threads).collect();
        let processes = threads.clone();
        Self {
            source,
            round: None,
            sweep: None,
            batch: None,
            rotation: None,
            first_turns: FirstTurns::default(),
            refusals: Refusals::default(),
            routing: MemberRouting::default(),
            free: threads.clone(),
            threads,
            processes,
            stopped: false,
            resume_ns: 0,
            gap_ns: 0,
            generated_ns: 0,
        }
    }

    /// Whether something is to be done before faults may come. A script has no such part.
    pub fn is_prepared(&self) -> bool {
        matches!(&self.source, Source::Generated { phases, .. } if phases.are_prepared())
    }

    /// The preparation is over: go on with the main phase.
    pub fn begin_main(&mut self) {
        if let Source::Generated { phases, .. } = &mut self.source {
            phases.begin_main();
        }
    }

    /// Lets the workload go on from this time, and says whether it can. A script cannot.
    pub(super) fn extend_main(&mut self, from_ns: u64, length: std::time::Duration) -> bool {
        let Source::Generated { phases, .. } = &mut self.source else { return false };
        self.resume_ns = from_ns;
        phases.extend_main(length)
    }

    /// The same after the final reads.
    pub(super) fn resume_main(&mut self, length: std::time::Duration) -> bool {
        let Source::Generated { phases, .. } = &mut self.source else { return false };
        phases.resume_main(length)
    }

    /// Begins no operation for a moment. A quiet period calls this for as long as it lasts.
    pub(super) fn pause(&mut self, now_ns: u64) {
        self.resume_ns = now_ns + 50_000_000;
    }

    /// Limits the operations per second below the workload's rate, or lifts the limit.
    pub(super) fn throttle(&mut self, rate: Option<u32>) {
        self.gap_ns = rate.map_or(0, |rate| 1_000_000_000 / u64::from(rate.max(1)));
    }

    /// The main phase is over: go on with the final reads.
    pub fn begin_final_reads(&mut self) {
        assert!(self.idle(), "a phase ends with every thread idle");
        self.rotation.iter_mut().for_each(|rotation| rotation.has_begun = true);
        match &mut self.source {
            Source::Generated { phases, .. } => phases.begin_final_reads(),
            Source::Scripted(script) => script.begin_final_reads(),
        }
    }

    /// What to do at this time.
    pub fn next(&mut self, now_ns: u64) -> NextStep {
        if self.stopped {
            return self.done();
        }
        if now_ns < self.resume_ns {
            return NextStep::Wait { until_ns: Some(self.resume_ns) };
        }
        if let Some(batch) = &mut self.batch {
            let thread = self.free.first().copied().filter(|_| now_ns < batch.until_ns);
            return match thread.and_then(|thread| Some((thread, batch.calls.pop_front()?))) {
                Some((thread, (node, op))) => self.invoke(thread, node, op),
                None => self.done(),
            };
        }
        if let Some(sweep) = &self.sweep {
            let Some(node) = sweep.next_node().filter(|_| self.idle()) else { return self.done() };
            if now_ns < sweep.start_ns {
                return NextStep::Wait { until_ns: Some(sweep.start_ns) };
            }
            if let Some(probe) = sweep.probe.clone() {
                // The first threads may hold subscriptions, which a timeout would end.
                return self.invoke(self.threads.len() as ThreadId - 1, node, probe);
            }
        }
        if let Some(round) = &mut self.round {
            return match round.next(now_ns, &self.free) {
                RoundStep::Read { thread, node, op, is_new_session } => {
                    if is_new_session {
                        self.processes[thread as usize] += self.threads.len() as u32;
                    }
                    self.invoke(thread, node, op)
                }
                RoundStep::WaitUntil(at_ns) => NextStep::Wait { until_ns: Some(at_ns) },
                RoundStep::Idle => self.done(),
            };
        }
        match &mut self.source {
            Source::Generated { .. }
                if self.gap_ns > 0 && now_ns < self.generated_ns + self.gap_ns =>
            {
                NextStep::Wait { until_ns: Some(self.generated_ns + self.gap_ns) }
            }
            Source::Generated { phases, .. } => {
                let context = Context { now_ns, free: &self.free, threads: &self.threads };
                match phases.next(&context) {
                    Next::Op { thread, op } => self.generated(now_ns, thread, op),
                    Next::WaitUntil { at_ns } => NextStep::Wait { until_ns: Some(at_ns) },
                    Next::Pending => self.pending(),
                    Next::Done => self.done(),
                }
            }
            Source::Scripted(script) => match script.next(now_ns, &self.free) {
                Cue::Op(thread, node, op) => self.invoke(thread, node, op),
                Cue::WaitUntil(at_ns) => NextStep::Wait { until_ns: Some(at_ns) },
                Cue::Pending => self.pending(),
                Cue::Done => self.done(),
            },
        }
    }

    /// A thread is back: gives the process under which it acted.
    pub fn complete(
        &mut self,
        now_ns: u64,
        thread: ThreadId,
        op: &Op,
        outcome: &Outcome,
    ) -> Process {
        let process = self.process(thread);
        let Err(place) = self.free.binary_search(&thread) else {
            panic!("thread {thread} completed an operation that it had not begun")
        };
        self.free.insert(place, thread);
        self.sweep.iter_mut().for_each(|sweep| sweep.outcomes.push(outcome.clone()));
        if matches!(outcome, Outcome::Info(_)) && !self.is_probing() {
            self.processes[thread as usize] += self.threads.len() as u32;
        }
        if self.batch.is_some() || self.sweep.as_ref().is_some_and(|sweep| sweep.probe.is_some()) {
            return process;
        }
        if let Some(round) = &mut self.round {
            round.complete(now_ns, thread, op, outcome);
            return process;
        }
        if self.refusals.needs_new_process(thread, op, outcome) {
            self.processes[thread as usize] += self.threads.len() as u32;
        }
        if let Source::Generated { phases, choice } = &mut self.source {
            choice.completed(thread);
            let context = Context { now_ns, free: &self.free, threads: &self.threads };
            phases.update(&context, &Update::Completed { thread, op, outcome });
        }
        process
    }

    /// Probes and the calls of a batch are sent only once.
    pub(super) fn may_retry(&self) -> bool {
        self.sweep.is_none() && self.batch.is_none()
    }

    /// Whether the current operation stays out of the history.
    pub(super) fn is_probing(&self) -> bool {
        self.sweep.as_ref().is_some_and(|sweep| !sweep.is_recorded)
    }

    /// Begin nothing more; what is under way may complete.
    pub fn stop(&mut self) {
        self.stopped = true;
    }

    pub(super) fn set_stopped(&mut self, is_stopped: bool) {
        self.stopped = is_stopped;
    }

    pub(super) fn is_stopped(&self) -> bool {
        self.stopped
    }

    /// Begins a round of reads, or returns to the source; says whether there is a round.
    pub(super) fn set_round(&mut self, round: Option<Round>) -> bool {
        assert!(self.idle(), "a round begins and ends with every thread idle");
        self.round = round;
        self.round.is_some()
    }

    /// Tells the node choice who is believed to lead. A script has made its choice.
    pub fn set_leader(&mut self, leader: Option<NodeId>) {
        if let Source::Generated { choice, .. } = &mut self.source {
            choice.set_leader(leader);
        }
    }

    /// Whether no operation is under way.
    pub fn idle(&self) -> bool {
        self.free.len() == self.threads.len()
    }

    fn pending(&self) -> NextStep {
        assert!(!self.idle(), "a generator that waits for nothing would wait for ever");
        NextStep::Wait { until_ns: None }
    }

    /// What to do when nothing more is begun.
    pub(super) fn done(&self) -> NextStep {
        if self.idle() { NextStep::Done } else { NextStep::Wait { until_ns: None } }
    }

    fn generated(&mut self, now_ns: u64, thread: ThreadId, op: Op) -> NextStep {
        self.generated_ns = now_ns;
        self.take(thread);
        let Source::Generated { phases, choice } = &mut self.source else {
            unreachable!("a generator has chosen this operation")
        };
        let context = Context { now_ns, free: &self.free, threads: &self.threads };
        phases.update(&context, &Update::Invoked { thread, op: &op });
        let node = choice.choose_for(thread, self.processes[thread as usize], &op);
        let node = self.rotation.as_mut().and_then(|it| it.node_for(&op)).unwrap_or(node);
        let node = self.first_turns.node_for(&op).unwrap_or(node);
        let node = self.sweep.as_mut().and_then(|it| it.node_for(&op)).unwrap_or(node);
        let node = self.routing.route(thread, node);
        NextStep::Invoke { thread, process: self.process(thread), node, op }
    }

    fn invoke(&mut self, thread: ThreadId, node: NodeId, op: Op) -> NextStep {
        self.take(thread);
        let node = self.routing.route(thread, node);
        NextStep::Invoke { thread, process: self.process(thread), node, op }
    }

    fn take(&mut self, thread: ThreadId) {
        let Ok(place) = self.free.binary_search(&thread) else {
            panic!("thread {thread} was chosen, which is not free")
        };
        self.free.remove(place);
        if self.routing.begins_session(thread) {
            self.processes[thread as usize] += self.threads.len() as u32;
        }
    }

    fn process(&self, thread: ThreadId) -> Process {
        Process::client(self.processes[thread as usize])
    }
}

#[cfg(test)]
mod tests {
    use super::{NextStep, NodeId, Outcome, Scheduler};
    use harness_case::CaseDraft;

    /// Three clients whose requests only n1 would serve, and which are on n2 and n3. Gives their
    /// processes in the end, and how many of their last requests were served.
    fn run_on_standbys(claim: &str) -> (Vec<u32>, u32) {
        let flags = ["raft", "--nodes=3", "--clients=3", "--faults=none", "--seed=1", "--rate=0"];
        let flags = flags.into_iter().chain(["--claim", claim]);
        let case = CaseDraft::parse(flags).unwrap().resolve().unwrap();
        let mut scheduler = Scheduler::for_case(&case).unwrap();
        scheduler.set_leader(Some(NodeId(0)));
        // Even processes keep their nodes, which are n2 and n3 for these.
        scheduler.processes = vec![2, 4, 8];
        let mut served_late = 0;
        for now_ns in 0..300 {
            let invoked = [(); 3].map(|()| match scheduler.next(now_ns) {
                NextStep::Invoke { thread, node, op, .. } => (thread, node, op),
                other => panic!("{other:?}"),
            });
            for (thread, node, op) in invoked {
                let outcome = match node {
                    NodeId(0) => Outcome::Ok(op.value.clone()),
                    _ => Outcome::Fail("read-only".into()),
                };
                served_late += u32::from(node == NodeId(0) && now_ns >= 200);
                scheduler.complete(now_ns, thread, &op, &outcome);
            }
        }
        (scheduler.processes, served_late)
    }

    #[test]
    fn clients_that_only_standbys_answer_reach_the_leader_again() {
        assert!(run_on_standbys("linearizable").1 > 0);
    }

    #[test]
    fn sessions_span_an_outage_while_one_client_looks_for_the_leader() {
        for claim in ["sequential", "causal", "read-your-writes"] {
            let (processes, served_late) = run_on_standbys(claim);
            assert_eq!(processes[..2], [2, 4], "{claim}");
            assert!(served_late > 0, "{claim}");
        }
    }
}
