//! Sends single calls, and takes views: it repeats reads for as long as [`View::next`] asks for it.

use crate::runner::phase_driver::PhaseDriver;
use crate::runner::scheduler::Batch;
use crate::verdict::recovery::{excused_nodes, expectation_of_service, final_servers};
use checkers_core::client_error::ErrorCode;
use checkers_core::history::{Event, EventType, History, Op, Outcome, Process};
use checkers_core::reason::Reason;
use checkers_core::views::agreement::{Answer, Expected, Knowledge, Progress, Reply, View};
use checkers_core::views::{Difference, Problem, Side, Summary, Transition};
use checkers_core::words::{quoted, seconds};
use harness_case::TestCase;
use std::collections::BTreeMap;
use std::time::Duration;
use targets_clients::user_workload::UserOperation;
use targets_core::links::NodeId;
use targets_core::secrets;
use workloads::user_operations::UserOperations;

const MS: u64 = 1_000_000;

/// The limits of reading every node once.
const TAKE_NS_MAX: u64 = 60_000 * MS;
const TAKE_BYTES_MAX: usize = 16 << 20;

/// The limit of all answers of one view, which its history keeps.
const VIEW_BYTES_MAX: usize = 64 << 20;

/// How long the first view waits for nodes that do not serve yet.
const BASELINE_NS: u64 = 2000 * MS;

/// An operation that has timed out so often, and has never succeeded, is left out of the views.
const TIMEOUTS_MAX: u32 = 4;

const ERROR_CHARS_MAX: usize = 200;

pub(super) enum Stop {
    Problem(Problem),
    /// The run was stopped, or a node has crashed.
    CutShort,
}

fn doubt(reason: Reason, why: String) -> Stop {
    Stop::Problem(Problem::Doubt(reason, why))
}

/// What the reads of one operation have shown.
#[derive(Default)]
struct ReadRecord {
    timeouts: u32,
    has_succeeded: bool,
    changes_by_itself: bool,
    /// Whether it has succeeded since the main phase, and else whether a limit has prevented that.
    has_late_answer: bool,
    exceeded_limit: Option<String>,
}

pub(super) struct Observer<'a> {
    case: &'a TestCase,
    operations: UserOperations,
    known: Knowledge,
    pub(super) summary: Summary,
    /// The nodes that have to serve.
    nodes: Vec<usize>,
    /// A read that all of them have answered.
    control: Option<Op>,
    reads: BTreeMap<&'static str, ReadRecord>,
    /// The first answer to each read, until one has had another.
    first_answers: Option<BTreeMap<String, Answer>>,
    written_ns: u64,
    /// How many nodes had exited by themselves before the views.
    earlier_exits: usize,
}

impl<'a> Observer<'a> {
    pub(super) fn new(case: &'a TestCase, operations: UserOperations) -> Self {
        Self {
            case,
            known: Knowledge::new(operations.declared_exclusions()),
            operations,
            summary: Summary::default(),
            nodes: (0..case.initial_client_nodes().into()).collect(),
            control: None,
            reads: BTreeMap::new(),
            first_answers: Some(BTreeMap::new()),
            written_ns: 0,
            earlier_exits: 0,
        }
    }

    /// The main phase has ended, and its faults are healed.
    pub(super) fn begin(&mut self, driver: &mut impl PhaseDriver) {
        self.written_ns = driver.now_ns();
        self.reads.values_mut().for_each(|it| it.has_late_answer = false);
        let history = driver.parts().1.history();
        let (excused, servers) =
            (excused_nodes(self.case, history), final_servers(self.case, history));
        let servers = servers.into_iter().filter(|(_, name)| !excused.contains(name));
        self.nodes = servers.map(|(node, _)| node.0.into()).collect();
        self.earlier_exits = history.model().exits.len();
    }

    pub(super) fn nodes(&self) -> Vec<NodeId> {
        self.nodes.iter().map(|node| NodeId(*node as u8)).collect()
    }

    pub(super) fn compares_replicas(&self) -> bool {
        let serving = self.nodes.iter().filter(|node| !self.known.is_standby(**node));
        serving.count() > 1 && self.case.checks().enforces("convergence")
    }

    pub(super) fn recovery_ns(&self) -> u64 {
        expectation_of_service(self.case).deadline.as_nanos() as u64
    }

    pub(super) fn ensure_running(&self, driver: &mut impl PhaseDriver) -> Result<(), Stop> {
        let is_stopped = driver.is_stopped();
        let (scheduler, recorder) = driver.parts();
        let has_crashed = recorder.history().model().exits.len() > self.earlier_exits;
        (!is_stopped && !scheduler.is_stopped() && !has_crashed).then_some(()).ok_or(Stop::CutShort)
    }

    /// Gives the invocation and the completion of each call that has begun, in order.
    async fn send_all(
        &self,
        driver: &mut impl PhaseDriver,
        calls: Vec<(NodeId, Op)>,
    ) -> Result<Vec<(usize, Event)>, Stop> {
        let until_ns = driver.now_ns() + TAKE_NS_MAX;
        let (scheduler, recorder) = driver.parts();
        let first = recorder.history().len();
        scheduler.batch = Some(Batch { calls: calls.into(), until_ns });
        driver.operate().await;
        driver.parts().0.batch = None;
        self.ensure_running(driver)?;
        let events = driver.parts().1.history().events().iter().enumerate().skip(first);
        let (mut open, mut completed) = (BTreeMap::new(), BTreeMap::new());
        for (index, event) in events.filter(|(_, it)| it.process != Process::NEMESIS) {
            match open.remove(&event.process) {
                Some(invocation) => _ = completed.insert(invocation, *event),
                None => _ = open.insert(event.process, index),
            }
        }
        Ok(completed.into_iter().collect())
    }

    pub(super) async fn send(
        &mut self,
        driver: &mut impl PhaseDriver,
        node: NodeId,
        op: &Op,
    ) -> Result<Outcome, Stop> {
        let completed = self.send_all(driver, vec![(node, op.clone())]).await?;
        self.written_ns = driver.now_ns();
        let ((_, event), history) =
            (completed.first().ok_or(Stop::CutShort)?, driver.parts().1.history());
        let error = || event.error.map_or_default(|it| history.text(it)).to_owned().into();
        Ok(match event.kind {
            EventType::Ok => Outcome::Ok(history.datum(event.value)),
            EventType::Fail => Outcome::Fail(error()),
            _ => Outcome::Info(error()),
        })
    }

    fn is_blocking(&self, op: &Op) -> bool {
        self.reads.get(op.f).is_some_and(|it| it.timeouts >= TIMEOUTS_MAX && !it.has_succeeded)
    }

    /// Reads every node once, and gives the size of the answers.
    async fn take(
        &mut self,
        driver: &mut impl PhaseDriver,
        view: &mut View,
        reads: &[usize],
    ) -> Result<usize, Stop> {
        let (began_ns, mut bytes) = (driver.now_ns(), 0);
        let timeout_ns = self.case.spec.op_timeout.as_nanos() as u64 * 9 / 10;
        // Small portions let a blocking operation and the limits be noticed early.
        for portion in reads.chunks(self.case.spec.clients as usize * 2) {
            let cells =
                portion.iter().flat_map(|read| view.nodes.iter().map(|node| (*read, *node)));
            let (skipped, cells): (Vec<_>, Vec<_>) =
                cells.partition(|it| self.is_blocking(&view.reads[it.0]));
            let calls =
                cells.iter().map(|&(read, node)| (NodeId(node as u8), view.reads[read].clone()));
            let completed = self.send_all(driver, calls.collect()).await?;
            let (now_ns, history) = (driver.now_ns(), driver.parts().1.history());
            for cell in skipped {
                view.observe(
                    cell,
                    Reply { index: 0, answer: Answer::Timeout },
                    now_ns,
                    &mut self.known,
                );
            }
            for (cell, (index, event)) in cells.into_iter().zip(completed) {
                let read = &view.reads[cell.0];
                let record = self.reads.entry(read.f).or_default();
                let answer = if event.kind == EventType::Ok {
                    (record.has_succeeded, record.has_late_answer) = (true, true);
                    if let checkers_core::history::Value::Interned(text) = event.value {
                        bytes += history.text(text).len();
                    }
                    Answer::Value(history.datum(event.value).to_json())
                } else if event.time_ns - history.events()[index].time_ns >= timeout_ns {
                    record.timeouts += 1;
                    record.exceeded_limit = Some("timeout".to_owned());
                    Answer::Timeout
                } else {
                    let error = event.error.map_or_default(|it| history.text(it));
                    if ErrorCode::of(error) == ErrorCode::TooLong {
                        record.exceeded_limit = Some(secrets::mask_error(error).into_owned());
                    }
                    Answer::Error(error.into())
                };
                if bytes > TAKE_BYTES_MAX || now_ns > began_ns + TAKE_NS_MAX {
                    let why = format!(
                        "a view exceeded {} MiB or {} s at `{}`; use smaller pools, or reads with a limit",
                        TAKE_BYTES_MAX >> 20,
                        TAKE_NS_MAX / (1000 * MS),
                        self.describe(read)
                    );
                    return Err(doubt(Reason::NothingCompared, why));
                }
                view.observe(cell, Reply { index, answer }, now_ns, &mut self.known);
            }
        }
        Ok(bytes)
    }

    /// Reads until the view has a result.
    async fn settle(
        &mut self,
        driver: &mut impl PhaseDriver,
        view: &mut View,
        expected: Expected<'_>,
    ) -> Result<Progress, Stop> {
        let mut bytes = 0;
        loop {
            match view.next(driver.now_ns(), expected, &self.known) {
                Progress::Read { reads, pause_ns } => {
                    // Large answers are repeated less often, so that the wait keeps its length.
                    let share = bytes as f64 / VIEW_BYTES_MAX as f64;
                    let paced_ns = view.began_ns() + (share * view.wait_ns() as f64) as u64;
                    let is_first_take = pause_ns == 0;
                    let pause_ns = pause_ns.max(paced_ns.saturating_sub(driver.now_ns()));
                    if !is_first_take {
                        driver.wait(Duration::from_nanos(pause_ns)).await;
                    }
                    bytes += self.take(driver, view, &reads).await?;
                }
                end => return Ok(end),
            }
        }
    }

    fn new_view(&self, reads: Vec<Op>, now_ns: u64, wait_ns: u64) -> View {
        View::new(reads, self.nodes.clone(), self.written_ns, (now_ns, now_ns + wait_ns))
    }

    pub(super) async fn take_baseline(&mut self, driver: &mut impl PhaseDriver, reads: Vec<Op>) {
        let mut view = self.new_view(reads, driver.now_ns(), BASELINE_NS);
        // Whatever goes wrong here goes wrong again after the main phase, and is reported then.
        if !view.reads.is_empty()
            && self.settle(driver, &mut view, Expected::default()).await.is_ok()
        {
            self.control = view.learn_from_baseline(&mut self.known);
            self.note_answers(&view);
        }
    }

    fn wait_ns(&self) -> u64 {
        self.case.checks().converge_within.as_nanos() as u64
    }

    /// A view in which the replicas agree.
    pub(super) async fn take_view(
        &mut self,
        driver: &mut impl PhaseDriver,
        mut reads: Vec<Op>,
    ) -> Result<View, Stop> {
        reads.retain(|read| Some(read) != self.control.as_ref());
        reads.splice(0..0, self.control.clone());
        if reads.is_empty() {
            return Err(doubt(Reason::NothingCompared, "no read has its saved values".to_owned()));
        }
        let view = self.new_view(reads, driver.now_ns(), self.wait_ns());
        let difference = |(it, _): (Difference, Op)| Stop::Problem(Problem::Difference(it.into()));
        self.complete(driver, view, None).await?.map_err(difference)
    }

    /// The reads of an earlier view again. A difference from that comes with its read.
    pub(super) async fn repeat_view(
        &mut self,
        driver: &mut impl PhaseDriver,
        earlier: &View,
    ) -> Result<Result<View, (Difference, Op)>, Stop> {
        let is_steady = |op: &Op| self.reads.get(op.f).is_none_or(|it| !it.changes_by_itself);
        let steady = (0..earlier.reads.len()).filter(|read| is_steady(&earlier.reads[*read]));
        let earlier = earlier.restricted_to(&Vec::from_iter(steady));
        if earlier.reads.is_empty() {
            return Ok(Ok(earlier));
        }
        let view = self.new_view(earlier.reads.clone(), driver.now_ns(), self.wait_ns());
        match self.complete(driver, view, Some(&earlier)).await? {
            Err((between_nodes, _))
                if between_nodes.sides[0].node != between_nodes.sides[1].node =>
            {
                Err(Stop::Problem(Problem::Difference(between_nodes.into())))
            }
            result => Ok(result),
        }
    }

    /// Whether an answer has changed since an earlier view. It does not wait for that to be undone.
    pub(super) async fn has_changed(
        &mut self,
        driver: &mut impl PhaseDriver,
        earlier: &View,
    ) -> Result<bool, Stop> {
        let mut view = self.new_view(earlier.reads.clone(), driver.now_ns(), 0);
        let expected = Expected { replicas_agree: false, earlier: Some(earlier) };
        let end = self.settle(driver, &mut view, expected).await?;
        Ok(matches!(end, Progress::Different { .. } | Progress::StillChanging { .. }))
    }

    async fn complete(
        &mut self,
        driver: &mut impl PhaseDriver,
        mut view: View,
        earlier: Option<&View>,
    ) -> Result<Result<View, (Difference, Op)>, Stop> {
        let expected =
            Expected { replicas_agree: self.case.checks().enforces("convergence"), earlier };
        let mut end = self.settle(driver, &mut view, expected).await?;
        // A node that does not serve gets the time of a recovery, and then that to catch up.
        if matches!(end, Progress::Silent { .. }) {
            view = self.new_view(view.reads.clone(), view.began_ns(), self.recovery_ns());
            end = self.settle(driver, &mut view, Expected::default()).await?;
            if !matches!(end, Progress::Silent { .. }) {
                view = self.new_view(view.reads, driver.now_ns(), self.wait_ns());
                end = self.settle(driver, &mut view, expected).await?;
            }
        }
        let (waited_ns, names) = (driver.now_ns() - view.began_ns(), self.case.node_names());
        let (call, waited) = (|read: usize| self.describe(&view.reads[read]), seconds(waited_ns));
        Err(match end {
            Progress::Different { read, sides } => {
                let op = view.reads[read].clone();
                return Ok(Err((self.difference(&op, sides, waited_ns), op)));
            }
            Progress::StillChanging { read, node } => {
                let (call, node) = (call(read), &names[node]);
                let why = format!(
                    "the answer of `{call}` on {node} kept changing for {waited} without any write"
                );
                doubt(Reason::NeverQuiet, why)
            }
            Progress::TimedOut { read, node } => {
                let why = format!("`{}` kept timing out on {}", call(read), names[node]);
                doubt(Reason::TooFewOperations, why)
            }
            Progress::Silent { node, last } => {
                let error = match last.map(|it| it.answer) {
                    Some(Answer::Error(error)) => error,
                    _ => "timeout".to_owned(),
                };
                self.outage(
                    driver.parts().1.history(),
                    &format!("{} answers no read", names[node]),
                    &error,
                )
            }
            Progress::Agreed | Progress::Read { .. } => {
                self.summary.views += 1;
                self.summary.replica_comparisons += u32::from(self.compares_replicas());
                self.summary.longest_wait_ms = self.summary.longest_wait_ms.max(waited_ns / MS);
                self.note_answers(&view);
                return Ok(Ok(view));
            }
        })
    }

    fn difference(&self, read: &Op, sides: [(usize, Reply); 2], waited_ns: u64) -> Difference {
        let mismatches = self.known.mismatches(read.f, &sides[0].1.answer, &sides[1].1.answer);
        let (first, names) = (mismatches.first(), self.case.node_names());
        let field = first.and_then(|it| it.names().rfind(|name| !self.operations.may_send(name)));
        let side = |(node, Reply { index, answer }): (usize, Reply)| Side {
            node: names[node].clone(),
            index,
            answer: match answer {
                Answer::Value(value) => {
                    let mut compared = self.known.exclusions.apply(read.f, &value);
                    secrets::mask_value(&mut compared, secrets::Parts::All);
                    Ok(compared)
                }
                Answer::Error(error) => Err(secrets::mask_error(&error).into_owned()),
                Answer::Timeout => Err("timeout".to_owned()),
            },
        };
        Difference {
            call: self.describe(read),
            path: first.map_or_default(|it| masked_pointer(&it.pointer())),
            field: field.map(|name| quoted(&secrets::mask(name), 60)),
            sides: sides.map(side),
            transition: None,
            waited_ms: waited_ns / MS,
        }
    }

    /// Notes whether any read depends on the writes.
    fn note_answers(&mut self, view: &View) {
        let node = self.nodes.iter().find(|node| !self.known.is_standby(**node));
        let (Some(first_answers), Some(node)) = (&mut self.first_answers, node) else { return };
        let has_changed = view.reads.iter().enumerate().any(|(position, read)| {
            view.reply(position, *node).is_some_and(|Reply { answer, .. }| {
                let first = first_answers.entry(format!("{} {}", read.f, read.value));
                !self.known.are_equal(read.f, first.or_insert_with(|| answer.clone()), answer)
            })
        });
        self.first_answers.take_if(|_| has_changed);
    }

    fn describe(&self, op: &Op) -> String {
        let file = self.case.system.configuration.map(|it| &it.description);
        let text = file.map_or_default(|it| it.describe_call(op.f, &op.value.to_json()));
        quoted(&secrets::mask(&text), 1000)
    }

    pub(super) fn outage(&self, history: &History, what: &str, error: &str) -> Stop {
        let last_attempt = history.events().iter().rposition(|it| it.kind == EventType::Invoke);
        let waited = seconds(self.recovery_ns());
        let error = quoted(&secrets::mask_error(error), ERROR_CHARS_MAX);
        let why = format!("{what} for {waited} without any fault: {error}");
        let is_binding = expectation_of_service(self.case).is_binding;
        Stop::Problem(Problem::Outage { why, is_binding, last_attempt })
    }

    pub(super) fn count_transition(&mut self, transition: &Transition) {
        *self.summary.transitions.entry(transition.name().to_owned()).or_default() += 1;
    }

    pub(super) fn leave_out_across_transitions(&mut self, operation: &'static str) {
        self.reads.entry(operation).or_default().changes_by_itself = true;
    }

    fn last_change(&self, history: &History, kind: EventType) -> Option<Op> {
        let changes = self.operations.names().into_iter();
        let changes =
            changes.filter(|f| self.operations.get(f).is_some_and(UserOperation::changes_data));
        let changes =
            BTreeMap::from_iter(changes.filter_map(|f| Some((history.symbols.get(f)?, f))));
        let is_wanted = |it: &&Event| it.kind == kind && it.process != Process::NEMESIS;
        history.events().iter().rev().filter(is_wanted).find_map(|event| {
            Some(Op { f: changes.get(&event.f)?, key: None, value: history.datum(event.value) })
        })
    }

    pub(super) fn has_acknowledged_change(&self, history: &History) -> bool {
        self.last_change(history, EventType::Ok).is_some()
    }

    /// The last call that may still take effect.
    pub(super) fn indeterminate_change(&self, history: &History) -> Option<String> {
        self.last_change(history, EventType::Info).map(|op| self.describe(&op))
    }

    fn stopped_answering(&self) -> impl Iterator<Item = (&&'static str, &ReadRecord)> {
        self.reads.iter().filter(|(_, it)| it.has_succeeded && !it.has_late_answer)
    }

    /// Views that could not have differed must not pass.
    pub(super) fn require_comparisons(&self, history: &History) -> Result<(), Stop> {
        let left_out = Vec::from_iter(self.known.left_out.iter().map(String::as_str)).join(", ");
        let exceeded =
            self.stopped_answering().find_map(|(f, it)| Some((f, it.exceeded_limit.as_ref()?)));
        let (reason, why) = if let Some((f, error)) = exceeded {
            (
                Reason::NothingCompared,
                format!("{f} had an answer before the writes, but none after them: {error}"),
            )
        } else if !self.has_acknowledged_change(history) {
            (Reason::TooFewOperations, "no call that changes data has succeeded".to_owned())
        } else if self.first_answers.is_some() && !left_out.is_empty() {
            (
                Reason::NeverQuiet,
                format!("only what kept changing depends on the writes: {left_out}"),
            )
        } else if self.first_answers.is_some() {
            let why =
                "no read had another answer after the writes than before; they need the same pools";
            (Reason::NothingCompared, why.to_owned())
        } else if self.summary.replica_comparisons == 0
            && self.reads.values().all(|it| it.changes_by_itself)
        {
            let why = "every read also changes by itself; if writes apply late, increase --settle";
            (Reason::NeverQuiet, why.to_owned())
        } else if self.summary.replica_comparisons == 0 && self.summary.transitions.is_empty() {
            let why = "the views had no replica, neutral operation or restart to be compared across; \
                       add one, such as --set across=kill";
            (Reason::NothingCompared, why.to_owned())
        } else {
            return Ok(());
        };
        Err(doubt(reason, why))
    }

    pub(super) fn into_summary(self, problem: Option<Problem>) -> Summary {
        let names = self.case.node_names();
        let standbys = self.nodes.iter().filter(|node| self.known.is_standby(**node));
        let standbys = standbys.map(|node| names[*node].clone()).collect();
        let stopped =
            self.stopped_answering().filter(|_| problem.is_none() && !self.case.has_listed_calls());
        let stopped_answering = stopped.map(|(f, _)| (*f).to_owned()).collect();
        Summary {
            problem,
            standbys,
            stopped_answering,
            left_out: self.known.left_out.iter().map(|it| secrets::mask_quoted(it)).collect(),
            ..self.summary
        }
    }
}

/// A JSON pointer that leads to the same part of an answer after [`secrets::mask_value`].
fn masked_pointer(pointer: &str) -> String {
    let mask_name = |escaped: &str| {
        let masked = secrets::labelled(&escaped.replace("~1", "/").replace("~0", "~"));
        masked.map_or_else(|| escaped.to_owned(), |it| it.replace('~', "~0").replace('/', "~1"))
    };
    Vec::from_iter(pointer.split('/').map(mask_name)).join("/")
}
