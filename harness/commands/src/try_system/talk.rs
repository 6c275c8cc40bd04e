//! The talk with a system that is tried: every node is asked for something that changes, and for
//! something that shows it.

use super::findings::Findings;
use checkers_core::client_error::{ClientError, ErrorCode};
use checkers_core::history::{Datum, Op, Outcome};
use checkers_core::ranges::{Entry, RangeRequest, SCAN, entries};
use harness_case::TestCase;
use harness_config::exit::Failure;
use harness_config::terminal::screen::{harmless, harmless_sentence, say};
use harness_run::{cluster, greeting};
use harness_store::RunDir;
use std::collections::{BTreeSet, VecDeque};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};
use targets_bundled::catalogue::Interface;
use targets_clients::answer::Heard;
use targets_clients::diagnosis;
use targets_clients::drivers::ClientDriver;
use targets_clients::user_workload::UserOperation;
use targets_core::client::{AnyClient, Client};
use targets_core::interfaces::topic::TopicRequest;
use targets_core::links::NodeId;
use targets_core::remote_client::ClientOptions;
use targets_core::seed::Stream;
use targets_core::system::ClientSeat;
use targets_core::tap::Tap;
use targets_linux::cluster::Deployment;
use targets_system_file::SystemFile;
use workloads::user_operations::UserOperations;

/// How long a cluster may refuse everything: a new one has a leader to elect.
const REFUSES_MAX: Duration = Duration::from_secs(30);

/// The same if it fails in a way that waiting seldom mends.
const FAILS_MAX: Duration = Duration::from_secs(5);

/// How long the others may take to do without a node that is gone.
const FAILOVER_MAX: Duration = Duration::from_secs(40);

/// When a value that is missing is looked for again, to tell a late copy from a wrong answer.
const LOOK_AGAIN_AFTER: Duration = Duration::from_secs(1);

/// The key that is written and read.
const KEY: i64 = 1;

/// A value with which every comparison must fail.
const NEVER_WRITTEN: i64 = 999;

/// The value of the keys that are scanned.
const RANGE_VALUE: i64 = 77;

/// Whether a signal waits. `try` holds them back, and ends in an orderly way.
pub(super) fn is_interrupted() -> bool {
    harness_case::backends::signals::is_pending_within(Duration::ZERO)
}

/// What is asked of every node: something that changes, and something that shows it.
fn questions(interface: Interface, node: NodeId) -> Vec<Op> {
    let value = i64::from(node.0) + 1;
    let (int, pair) = (Datum::Int(value), |text: String| Datum::from_json_text(&text));
    let ops: Vec<(&'static str, Datum)> = match interface {
        Interface::Kv => {
            let (swap, never) =
                (Datum::Pair(value, value + 100), Datum::Pair(NEVER_WRITTEN, value + 200));
            vec![
                ("write", int),
                ("read", Datum::Nil),
                ("cas", swap),
                ("cas", never),
                ("read", Datum::Nil),
            ]
        }
        Interface::Set | Interface::Counter => vec![("add", int), ("read", Datum::Nil)],
        Interface::Queue => vec![("enqueue", int), ("dequeue", Datum::Nil)],
        Interface::Log => vec![("append", int), ("poll", Datum::Int(0))],
        Interface::Ids => vec![("generate", Datum::Nil)],
        Interface::Consensus => vec![("propose", int), ("learn", Datum::Nil)],
        Interface::Txn => vec![("txn", pair(format!("[[\"append\",1,{value}],[\"r\",1,null]]")))],
        Interface::Lock => vec![("acquire", int)],
        Interface::Broadcast => vec![("broadcast", int), ("read", Datum::Nil)],
        Interface::Topic => {
            let txn = TopicRequest::Txn { polls: true, sends: vec![(KEY, value)] };
            return vec![txn.op(), TopicRequest::Read { key: KEY }.op()];
        }
        Interface::Bank => {
            vec![("transfer", pair("{\"from\":0,\"to\":1,\"amount\":1}".to_owned()))]
        }
        Interface::Commit | Interface::Commands => vec![],
    };
    let key = (!matches!(interface, Interface::Txn | Interface::Broadcast | Interface::Bank))
        .then_some(KEY);
    let ops = ops.into_iter().map(|(f, value)| Op { f, key, value });
    ops.chain(greeting::look(interface).filter(|_| interface == Interface::Bank)).collect()
}

/// One client, and what it hears.
pub(super) struct Talk<'a> {
    interface: Interface,
    nodes: u8,
    /// Whether the consistency model forbids stale reads.
    is_strict: bool,
    uses_ranges: bool,
    user_operations: Option<UserOperations>,
    /// The first value, if the workload submits values.
    submission: Option<i64>,
    stream: Stream,
    run: &'a RunDir,
    asks: &'a SystemFile,
    timeout: Duration,
    client: AnyClient,
    tap: Tap,
    runtime: tokio::runtime::Runtime,
    /// What the key has held, oldest first.
    written: Vec<Datum>,
    /// What it may hold: more than one value if nobody knows what became of a write.
    held: Vec<Datum>,
    /// Functions that a node has refused as the file says, and those that one has carried out.
    refused: Vec<(NodeId, &'static str)>,
    done: Vec<&'static str>,
    /// The client program has said nothing for so long that it is not asked again.
    is_mute: bool,
    findings: Findings,
}

impl<'a> Talk<'a> {
    pub(super) fn begin(
        request: &TestCase,
        asks: &'a SystemFile,
        deployment: &dyn Deployment,
        addresses: &Arc<[SocketAddr]>,
        run: &'a RunDir,
    ) -> Result<Self, Failure> {
        let (interface, tap) = (request.workload.interface, Tap::default());
        let timeout = request.spec.op_timeout;
        let options = ClientOptions { op_timeout: timeout, ..Default::default() };
        let log = run.file("clients.log");
        let seat = ClientSeat { interface, addresses, options, log: &log, tap: Some(&tap) };
        let clients = request.target.system.clients(&seat, 1).map_err(Failure::SetUp)?;
        let clients =
            cluster::on_fresh_keys(clients, interface, deployment.may_hold_earlier_data());
        let client = clients.into_iter().next().ok_or(Failure::Internal("no client".into()))?;
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(|error| Failure::SetUp(error.to_string()))?;
        Ok(Self {
            interface,
            nodes: request.initial_client_nodes(),
            is_strict: request.claim == "linearizable",
            uses_ranges: asks.flags().contains(&("workload", checkers_core::ranges::CHECKER)),
            user_operations: UserOperations::of(&request.settings()).ok(),
            submission: super::queries::first_value(request, deployment),
            stream: request.seed.stream("try"),
            run,
            asks,
            timeout,
            client,
            tap,
            runtime,
            written: vec![Datum::Nil],
            held: vec![Datum::Nil],
            refused: Vec::new(),
            done: Vec::new(),
            is_mute: false,
            findings: Findings::default(),
        })
    }

    /// Asks every node, shows what was said, and says what is wrong.
    pub(super) fn all_nodes(mut self) -> Findings {
        let serving = self.await_service();
        if self.interface == Interface::Kv {
            self.look_for_old_data(serving);
        }
        for node in (0..self.nodes).map(NodeId) {
            let mut ops = VecDeque::from(self.questions(node));
            while let Some(op) = ops.pop_front().filter(|_| !self.is_mute) {
                let result = self.ask_and_tell(node, &op);
                ops.extend(result.into_iter().flat_map(|result| self.follow_up(&op, &result)));
            }
        }
        if self.asks.compares_views() {
            self.review_refusals();
        }
        for (node, f) in &self.refused {
            if !self.done.contains(f) {
                let cause = format!(
                    "{f} is rejected by every node: either there is no leader, or a response \
                     listed under fail means something else"
                );
                self.findings.add(*node, cause, None);
            }
        }
        self.findings
    }

    /// A random call is often invalid, so only a system that accepts no read or no write is wrong.
    fn review_refusals(&mut self) {
        let refused = std::mem::take(&mut self.refused).into_iter().map(|(_, f)| f);
        let refused = BTreeSet::from_iter(refused.filter(|f| !self.done.contains(f)));
        if !refused.is_empty() {
            let names = Vec::from_iter(refused).join(", ");
            say(&format!(
                "\nNOTE: these were rejected, and may need other data or arguments: {names}"
            ));
        }
        let done = self.done.iter().filter_map(|f| self.user_operations.as_ref()?.get(f));
        let (reads, writes) =
            (done.clone().any(|it| it.read_only), done.clone().any(UserOperation::changes_data));
        for (_, what) in
            [(reads, "only reads"), (writes, "changes data")].into_iter().filter(|it| !it.0)
        {
            self.findings.add(NodeId(0), format!("no operation that {what} has succeeded"), None);
        }
    }

    /// The operations for a node, of those that the system has.
    fn questions(&mut self, node: NodeId) -> Vec<Op> {
        let mut ops = match &mut self.user_operations {
            Some(operations) => operations.one_of_each(&mut self.stream),
            None => questions(self.interface, node),
        };
        let value = self.submission.map(|first| Datum::Int(first + i64::from(node.0)));
        ops.extend(value.map(|value| Op {
            f: checkers_core::service::effects::SUBMIT,
            key: None,
            value,
        }));
        if self.uses_ranges {
            let write = |key| Op { f: "write", key: Some(key), value: Datum::Int(RANGE_VALUE) };
            let batch = RangeRequest::Batch(vec![(3, Some(RANGE_VALUE)), (4, Some(RANGE_VALUE))]);
            // The second delete finds no key, and has to succeed all the same.
            let others =
                [batch, RangeRequest::Scan(2, 4), RangeRequest::Delete(2), RangeRequest::Delete(2)];
            ops.extend((2..5).map(write).chain(others.iter().map(RangeRequest::op)));
        }
        ops.retain(|op| self.asks.has(op.f));
        ops
    }

    /// The operations that need the result of this one: those with a saved value, or of a lock's
    /// holder.
    fn follow_up(&mut self, op: &Op, result: &Datum) -> Vec<Op> {
        if let Some(operations) = &mut self.user_operations {
            return operations.enabled_by(op, result, &mut self.stream);
        }
        let (Interface::Lock, "acquire", Datum::Pair(token, _)) = (self.interface, op.f, result)
        else {
            return Vec::new();
        };
        let held = [
            ("write", Datum::Pair(*token, 1)),
            ("read", Datum::Nil),
            ("renew", Datum::Int(*token)),
            ("release", Datum::Int(*token)),
        ];
        held.into_iter()
            .filter(|(f, _)| self.asks.has(f))
            .map(|(f, value)| Op { f, key: op.key, value })
            .collect()
    }

    /// A key that nobody has written is read first: what it holds is old, and how the server says
    /// that there is nothing has to stand in the file.
    fn look_for_old_data(&mut self, node: NodeId) {
        let look = Op { f: "read", key: Some(KEY), value: Datum::Nil };
        if let Some(found) = self.ask_and_tell(node, &look)
            && found != Datum::Nil
        {
            let cause = format!(
                "key {KEY} holds {found} before any write: the nodes kept data from an earlier \
                 start; store it in {{data}}, which is new for every run"
            );
            self.findings.add(node, cause, None);
            self.written = vec![found.clone()];
            self.held = vec![found];
        }
    }

    /// Waits while the cluster forms, and gives a node that serves; the first one if none does.
    fn await_service(&mut self) -> NodeId {
        let Some(look) = greeting::look(self.interface) else { return NodeId(0) };
        let begun = Instant::now();
        loop {
            let mut patience = Duration::ZERO;
            for node in (0..self.nodes).map(NodeId) {
                let outcome = self.ask(node, &look);
                let said = self.tap.take();
                let heard = said.last().map(|(_, heard)| heard.as_str());
                let (Outcome::Fail(why) | Outcome::Info(why)) = outcome else { return node };
                patience = patience.max(match heard.map(status) {
                    _ if ErrorCode::of(&why).is_permanent()
                        || ErrorCode::of(&why) == ErrorCode::Unreadable
                        || ErrorCode::of(&why) == ErrorCode::MissingKey =>
                    {
                        Duration::ZERO
                    }
                    Some(Some((..500, _)))
                        if self.asks.client.request(look.f).is_some()
                            && !self.is_listed_as_fail(&look, heard) =>
                    {
                        // Some clusters answer so until they have a leader.
                        if self.nodes > 1 { FAILS_MAX } else { Duration::ZERO }
                    }
                    Some(Some((500, _))) if self.nodes == 1 => FAILS_MAX,
                    Some(_) => REFUSES_MAX,
                    None => FAILS_MAX,
                });
            }
            if begun.elapsed() >= patience || is_interrupted() {
                return NodeId(0);
            }
            std::thread::sleep(Duration::from_millis(50));
        }
    }

    fn is_listed_as_fail(&self, op: &Op, heard: Option<&str>) -> bool {
        let answered = self.asks.client.request(op.f).zip(heard.and_then(status));
        answered.is_some_and(|(request, (status, body))| {
            let heard = Heard { status, body: body.as_bytes() };
            diagnosis::of_answer(self.interface, request, op, heard, None).is_none()
        })
    }

    fn ask(&mut self, node: NodeId, op: &Op) -> Outcome {
        self.runtime.block_on(async {
            tokio::select! {
                biased;
                () = targets_system_file::greeting::until(&is_interrupted) => {
                    Outcome::Info("interrupted".into())
                }
                outcome = self.client.invoke(node, op) => outcome,
            }
        })
    }

    /// Asks, shows what was said, and notes what is wrong with it. Gives the result, if there is
    /// one.
    fn ask_and_tell(&mut self, node: NodeId, op: &Op) -> Option<Datum> {
        self.tap.take();
        let begun = Instant::now();
        let outcome = self.ask(node, op);
        let is_late = begun.elapsed() >= self.timeout;
        let said = self.tap.take();
        for (sent, heard) in &said {
            let shown = |text: &str| harmless(text.trim());
            say(&format!("\n{node}  --> {}\n    <-- {}", shown(sent), shown(heard)));
        }
        let stored = match (self.interface, op.f, &op.value) {
            (Interface::Kv, "write", value) if op.key == Some(KEY) => Some(value.clone()),
            (Interface::Kv, "cas", Datum::Pair(_, to)) => Some(Datum::Int(*to)),
            _ => None,
        };
        if let Some(stored) = stored.filter(|_| !matches!(outcome, Outcome::Fail(_))) {
            self.written.push(stored.clone());
            if matches!(outcome, Outcome::Ok(_)) {
                self.held.clear();
            }
            self.held.push(stored);
        }
        let (word, why) = match &outcome {
            Outcome::Ok(found) => {
                let argument =
                    if op.value == Datum::Nil { String::new() } else { format!(" {}", op.value) };
                say(&format!(
                    "    {}{argument} is ok: {}",
                    op.f,
                    harmless(&targets_core::secrets::mask(&found.to_string()))
                ));
                if op.f == "cas" && matches!(op.value, Datum::Pair(NEVER_WRITTEN, _)) {
                    let cause = "cas succeeds although the key holds another value: its request does \
                                 not compare, or `ok` also matches the response to a failed comparison";
                    self.findings.add(node, cause, None);
                }
                let is_misplaced =
                    |all: Vec<Entry>| all.iter().any(|it| it.0 > 3) || !all.is_sorted();
                if self.uses_ranges && op.f == SCAN && entries(found).is_some_and(is_misplaced) {
                    let cause =
                        "scan has to return its keys in ascending order, without the upper bound";
                    self.findings.add(node, cause, None);
                }
                let has_written =
                    self.done.contains(&"write") && !self.refused.contains(&(node, "write"));
                let is_short = entries(found).is_some_and(|all| all.len() < 2);
                if self.uses_ranges && op.f == SCAN && self.is_strict && has_written && is_short {
                    self.findings.add(
                        node,
                        "scan does not return the keys 2 and 3, which were just written",
                        None,
                    );
                }
                self.done.push(op.f);
                let is_allowed = !self.is_strict && self.written.contains(found);
                let reads = self.interface == Interface::Kv && op.f == "read";
                if reads && !is_allowed && !self.held.contains(found) && self.written.len() > 1 {
                    let cause = self.wrong_value(node, op, found);
                    self.findings.add(node, cause, None);
                }
                return Some(found.clone());
            }
            Outcome::Fail(why) => ("failed", why),
            Outcome::Info(why) => ("has an unknown outcome", why),
        };
        let why = &*targets_core::secrets::mask_error(why);
        say(&format!("    {} {word}: {}", op.f, harmless_sentence(why)));
        let heard = said.last().map(|(_, heard)| heard.as_str());
        let is_refusal = matches!(outcome, Outcome::Fail(_))
            && heard.is_some()
            && ErrorCode::of(why) != ErrorCode::Unreadable
            && !ErrorCode::of(why).is_permanent();
        // The last response of a sequence need not belong to its first request.
        let client = self.asks.whole_client();
        let only_request = client.request(op.f).filter(|_| !client.has_sequence(op.f));
        match (only_request, heard.and_then(status)) {
            _ if let ClientError { code: ErrorCode::NoLogin, details: reason, .. } =
                ClientError::parse(why) =>
            {
                let cause =
                    format!("the client's login is rejected: {}", harmless_sentence(reason));
                self.findings.add(node, cause, None);
            }
            _ if self.asks.compares_views()
                && heard.is_some()
                && !is_late
                && ErrorCode::of(why) != ErrorCode::Unreadable
                && !ErrorCode::of(why).is_permanent() =>
            {
                self.refused.push((node, op.f));
            }
            _ if is_refusal && ErrorCode::of(why) == ErrorCode::Mismatch => {
                self.refused.push((node, op.f));
            }
            (Some(request), Some((status, body))) => {
                let heard = Heard { status, body: body.as_bytes() };
                let wanted = match self.held.last() {
                    Some(Datum::Int(value)) => Some(*value),
                    _ => None,
                };
                match diagnosis::of_answer(self.interface, request, op, heard, wanted) {
                    Some(cause) => {
                        self.findings.add(node, cause, (status >= 400).then(|| self.log_of(node)));
                    }
                    None => self.refused.push((node, op.f)),
                }
            }
            // A replica, or a node of another shard.
            _ if is_refusal && !is_late && self.nodes > 1 => self.refused.push((node, op.f)),
            _ if is_refusal && op.f == "cas" => self.refused.push((node, op.f)),
            // A Maelstrom node that responded was not slow: the error says what its response lacks.
            _ if is_late && (heard.is_none() || self.asks.system.speaks.is_none()) => {
                self.is_mute = self.starts_processes();
                let hint = match self.asks.client.has(targets_clients::drivers::STDIO) {
                    true => "the node has to flush a line with the id of the request; ",
                    false => "",
                };
                let cause = format!(
                    "{} timed out after {:?}: {hint}`timeout` in [client] sets the client timeout",
                    op.f, self.timeout
                );
                self.findings.add(node, cause, Some(self.log_of(node)));
            }
            _ => {
                let cause = format!("{} {word}: {}", op.f, harmless_sentence(why));
                self.findings.add(node, cause, Some(self.log_of(node)));
            }
        }
        None
    }

    /// Where the cause of an answer that is missing or a failure may stand.
    fn log_of(&self, node: NodeId) -> PathBuf {
        match self.starts_processes() {
            true => self.run.file("clients.log"),
            false => cluster::log_of(self.run, node),
        }
    }

    /// Whether the client is a process with a log of its own.
    fn starts_processes(&self) -> bool {
        self.asks.driver().is_ok_and(ClientDriver::starts_processes)
    }

    /// Why a node reads what the key does not hold.
    fn wrong_value(&mut self, node: NodeId, op: &Op, found: &Datum) -> String {
        let wanted = self.held.last().cloned().unwrap_or(Datum::Nil);
        std::thread::sleep(LOOK_AGAIN_AFTER);
        let later = self.ask(node, op);
        match later {
            Outcome::Ok(later) if self.held.contains(&later) => format!(
                "stale read: it returns {found} after {wanted} was written, and {later} a second \
                 later, so it reads from a lagging replica. If that is intended, set `claims` in \
                 [system] to a weaker model (tribunal list consistency)"
            ),
            Outcome::Ok(_) if self.written.contains(found) => format!(
                "it still returns {found} a second after {wanted} was written: reads come from a \
                 cache, or writes go somewhere else"
            ),
            _ => format!(
                "it returns {found} after {wanted} was written: the response is not the value of \
                 the key"
            ),
        }
    }

    /// How long the others take to do without a node that was killed.
    pub(super) fn failover(mut self, victim: NodeId) {
        let begun = Instant::now();
        let mut ops = self.questions(NodeId(0));
        // Any one call with random arguments may be invalid.
        match self.user_operations.as_ref().filter(|_| self.asks.compares_views()) {
            Some(operations) => ops.retain(|op| operations.is_drawn_change(op.f)),
            None => ops.truncate(1),
        }
        let mut turns = ops.iter().cycle();
        while begun.elapsed() < FAILOVER_MAX {
            let Some(op) = turns.next().filter(|_| !is_interrupted()) else { return };
            for node in (0..self.nodes).map(NodeId).filter(|node| *node != victim) {
                if let Outcome::Ok(_) = self.ask(node, op) {
                    let seconds = begun.elapsed().as_secs_f64();
                    let advice = ". Faults should last longer than that (--fault-length)";
                    let advice = if seconds < 0.5 { "" } else { advice };
                    return say(&format!(
                        "\n{victim} was killed; the other nodes recovered after \
                         {seconds:.1} s{advice}"
                    ));
                }
            }
            std::thread::sleep(Duration::from_millis(20));
        }
        say(&format!(
            "\n{victim} was killed; the other nodes made no progress for {} s. That is \
             expected only if the system has no failover",
            FAILOVER_MAX.as_secs()
        ));
    }
}

/// The status and the body of an answer by HTTP, as they were noted.
fn status(heard: &str) -> Option<(u16, &str)> {
    let (status, body) = heard.split_once(' ')?;
    Some((status.parse().ok()?, body))
}
