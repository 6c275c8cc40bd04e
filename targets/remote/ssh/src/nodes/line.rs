//! The controller's end of a host's lines: orders go out, answers come back to whoever waits, and
//! news go to the desk.

use super::command::OUTPUT_BYTES_MAX;
use super::words::{Answer, BEATS, Order, PATIENCE, Part, Said, Told, write_line};
use crate::LEASE;
use parking_lot::{Mutex, MutexGuard};
use std::collections::{BTreeMap, HashMap};
use std::io::{BufRead, BufReader, Read};
use std::net::Shutdown;
use std::os::unix::net::UnixStream;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::sync::{Arc, OnceLock, Weak};
use std::time::{Duration, Instant};
use targets_core::child_exits::ChildExit;
use targets_core::environment::Death;
use targets_core::environment::NodeEvent;
use targets_core::links::NodeId;
use targets_core::threads;
use targets_linux::cluster::log;
use targets_linux::cluster::output::NewsDesk;

/// The longest line of a host: the end of a log in it is shorter.
const LINE_BYTES_MAX: u64 = 64 << 20;

/// How long an order may take. Services start again more slowly than nodes of our own.
const ANSWER_MAX: Duration = Duration::from_secs(60);

type Asked = SyncSender<Result<Answer, String>>;

#[derive(Debug)]
pub(crate) struct Line {
    /// What the user calls the host.
    pub(super) name: String,
    out: Mutex<UnixStream>,
    state: Mutex<State>,
    next: AtomicU64,
    answer_within: Duration,
    /// The node that the host has in the run, who gets its news, and where its log is kept.
    node: OnceLock<(NodeId, Arc<NewsDesk>, PathBuf)>,
}

#[derive(Debug)]
struct State {
    asked: HashMap<u64, Asked>,
    heard: Instant,
    lost: Option<String>,
    /// While the node shuts down as it was told: its death, once that has come.
    stopping: Option<Vec<Death>>,
    child_exits: Vec<ChildExit>,
    /// The last copy of the node's log, unmasked.
    log: Arc<str>,
    power: PowerState,
}

/// What it takes to continue with another agent after a power failure.
#[derive(Debug, Default)]
struct PowerState {
    /// Counts the connections. The threads of an earlier one must not affect a later one.
    connection: u64,
    /// While the power is being cut, a connection that ends is no loss.
    is_cutting: bool,
    is_off: bool,
    has_rebooted: bool,
    /// The last order about each subject that outlasts a reboot.
    lasting: BTreeMap<String, Order>,
    /// What the node has logged before the last power failure.
    earlier_log: String,
}

/// An order whose answer is under way.
#[derive(Debug)]
pub(super) struct Answering<'a> {
    line: &'a Line,
    answer: Receiver<Result<Answer, String>>,
}

impl Line {
    /// Speaks over this socket with a host.
    pub(crate) fn open(name: String, wire: UnixStream) -> std::io::Result<Arc<Self>> {
        Self::open_with(name, wire, ANSWER_MAX)
    }

    /// The same, with another limit on how long an order may take.
    pub(super) fn open_with(
        name: String,
        wire: UnixStream,
        answer_within: Duration,
    ) -> std::io::Result<Arc<Self>> {
        let state = State {
            asked: HashMap::new(),
            heard: Instant::now(),
            lost: None,
            stopping: None,
            child_exits: Vec::new(),
            log: Arc::default(),
            power: PowerState::default(),
        };
        let (out, state, next) = (Mutex::new(wire), Mutex::new(state), AtomicU64::new(0));
        let line = Arc::new(Self { name, out, state, next, answer_within, node: OnceLock::new() });
        line.start_threads()?;
        Ok(line)
    }

    fn start_threads(self: &Arc<Self>) -> std::io::Result<()> {
        let ear = BufReader::new(self.output().try_clone()?);
        let (listener, beater) = (Arc::downgrade(self), Arc::downgrade(self));
        let connection = self.lock().power.connection;
        threads::try_spawn("line", move || listen(ear, &listener, connection))?;
        threads::try_spawn("beat", move || beat(&beater, connection))
    }

    /// If the power failure does not happen, a death in the meantime is reported after all.
    pub(super) fn expect_power_failure(&self, is_expected: bool) {
        let death = self.take_stop();
        self.expect_stop(is_expected);
        self.lock().power.is_cutting = is_expected;
        death.into_iter().for_each(|it| self.hear(NodeEvent::Died(it)));
    }

    /// The host is off. Until [`Self::resume`], orders fail or are kept for its next agent.
    pub(super) fn suspend(&self) {
        self.close();
        let State { asked, power, .. } = &mut *self.lock();
        asked.clear();
        (power.is_cutting, power.is_off, power.connection) = (false, true, power.connection + 1);
    }

    /// The log of the next boot is appended to this one.
    pub(super) fn keep_earlier_log(&self, log: &str) {
        self.lock().power.earlier_log = match log.len().checked_sub(OUTPUT_BYTES_MAX) {
            Some(excess) => format!("{}\n{}", log::LOG_GAP, &log[log.ceil_char_boundary(excess)..]),
            None => log.to_owned(),
        };
    }

    /// Connects a new agent. The host still counts as off.
    pub(super) fn reconnect(self: &Arc<Self>, wire: UnixStream) -> std::io::Result<()> {
        *self.output() = wire;
        self.lock().heard = Instant::now();
        self.start_threads()
    }

    /// Gives that agent the host's part of the run, and the faults that are in force.
    pub(super) fn resume(&self, part: Part) -> Result<(), String> {
        self.tell_even_if_off(Order::Begin(part.into()))?.wait()?;
        // No newer order may overtake these.
        let output = self.output();
        let lasting = {
            let power = &mut self.lock().power;
            (power.is_off, power.has_rebooted) = (false, true);
            power.lasting.clone()
        };
        let answers = Vec::from_iter(lasting.into_values().map(|order| match order {
            Order::SetLinks { links, .. } => {
                self.send(&output, Order::SetLinks { at_ns: 0, links })
            }
            order => self.send(&output, order),
        }));
        drop(output);
        // A grant that is missing was refused the first time too, and links are probed anyway.
        answers.into_iter().try_for_each(|it| it.map(|answer| drop(answer.wait())))
    }

    pub(super) fn is_suspended(&self) -> bool {
        self.lock().power.is_off
    }

    /// Whether the host's monotonic clock has begun anew since the last call.
    pub(super) fn take_reboot(&self) -> bool {
        std::mem::take(&mut self.lock().power.has_rebooted)
    }

    pub(super) fn give_up(&self, why: String) {
        self.lock().lost = Some(why);
        self.close();
    }

    /// Updates the stored log of the node, and returns it unmasked.
    pub(super) fn fetch_log(&self) -> Arc<str> {
        if let Ok(Answer::Log(text)) = self.ask(Order::Log) {
            return self.store_log_since_boot(&text);
        }
        let earlier = Arc::clone(&self.lock().log);
        let why = "[tribunal: the host did not send the rest of the log]";
        self.store_log(format!("{earlier}\n{why}\n{}\n", log::LOG_GAP).into())
    }

    fn store_log_since_boot(&self, since_boot: &str) -> Arc<str> {
        let text = self.lock().power.earlier_log.clone() + since_boot;
        self.store_log(text.into())
    }

    fn store_log(&self, text: Arc<str>) -> Arc<str> {
        self.node.get().into_iter().for_each(|(.., path)| log::replace(path, &text));
        self.lock().log = Arc::clone(&text);
        text
    }

    /// Makes the host a node, whose log is kept in this file. False if it is one already.
    pub(crate) fn attach(&self, node: NodeId, desk: Arc<NewsDesk>, log: PathBuf) -> bool {
        self.node.set((node, desk, log)).is_ok()
    }

    /// Ends the agent's input.
    pub(crate) fn close(&self) {
        let _ = self.output().shutdown(Shutdown::Write);
    }

    /// Keeps the node's next death from the desk, for [`Self::take_stop`].
    pub(super) fn expect_stop(&self, is_expected: bool) {
        self.lock().stopping = is_expected.then(Vec::new);
    }

    pub(super) fn take_stop(&self) -> Option<Death> {
        self.lock().stopping.take_if(|deaths| !deaths.is_empty())?.pop()
    }

    pub(super) fn take_child_exits(&self) -> Vec<ChildExit> {
        std::mem::take(&mut self.lock().child_exits)
    }

    pub(super) fn hear(&self, event: NodeEvent) {
        match (&event, &mut self.lock().stopping, self.node.get()) {
            (NodeEvent::Died(death), Some(deaths), _) => deaths.push(death.clone()),
            (_, _, Some((node, desk, _))) => desk.tell(*node, event),
            _ => {}
        }
    }

    /// Gives an order and waits for the answer.
    pub(super) fn ask(&self, order: Order) -> Result<Answer, String> {
        self.tell(order)?.wait()
    }

    /// Gives an order.
    pub(super) fn tell(&self, order: Order) -> Result<Answering<'_>, String> {
        let (output, subject) = (self.output(), order.lasting_subject());
        let mut state = self.lock();
        state.power.lasting.extend(subject.clone().map(|it| (it, order.clone())));
        if !state.power.is_off {
            drop(state);
            return self.send(&output, order);
        } else if subject.is_none() {
            return Err(state
                .lost
                .clone()
                .unwrap_or_else(|| format!("{} has no power", self.name)));
        }
        let (asked, answer) = sync_channel(1);
        let _ = asked.send(Ok(Answer::Done));
        Ok(Answering { line: self, answer })
    }

    pub(super) fn tell_even_if_off(&self, order: Order) -> Result<Answering<'_>, String> {
        self.send(&self.output(), order)
    }

    fn send(&self, output: &UnixStream, order: Order) -> Result<Answering<'_>, String> {
        let id = self.next.fetch_add(1, Ordering::Relaxed);
        let (asked, answer) = sync_channel(1);
        {
            let mut state = self.lock();
            if let Some(why) = &state.lost {
                return Err(why.clone());
            }
            state.asked.insert(id, asked);
        }
        let sent = write_line(output, &Told { id, order });
        sent.map_err(|error| self.lose(&error.to_string()))?;
        Ok(Answering { line: self, answer })
    }

    /// Why nothing is heard of the host any more, if that is so.
    pub(crate) fn lost(&self) -> Option<String> {
        self.lock().lost.clone()
    }

    /// Nothing more will be heard. Whoever waits is told.
    fn lose(&self, why: &str) -> String {
        let mut state = self.lock();
        if state.power.is_cutting || state.power.is_off {
            state.asked.clear();
            return format!("{} has no power", self.name);
        }
        let (name, lease) = (&self.name, LEASE.as_secs());
        let told = || {
            format!("lost the connection to {name} ({why}); it undoes all faults within {lease} s")
        };
        let why = state.lost.get_or_insert_with(told).clone();
        state.asked.clear();
        why
    }

    fn output(&self) -> MutexGuard<'_, UnixStream> {
        self.out.lock()
    }

    fn uses(&self, connection: u64) -> bool {
        self.lock().power.connection == connection
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }
}

impl Drop for Line {
    fn drop(&mut self) {
        // The listening thread has a handle of the socket too.
        self.close();
    }
}

impl Answering<'_> {
    /// The answer, if it has come.
    pub(super) fn poll(&self) -> Option<Result<Answer, String>> {
        match self.answer.try_recv() {
            Err(std::sync::mpsc::TryRecvError::Empty) => None,
            answer => Some(answer.unwrap_or_else(|_| Err(self.line.lose("it is not responding")))),
        }
    }

    pub(super) fn arrives_within(self, limit: Duration) -> bool {
        self.answer.recv_timeout(limit).is_ok()
    }

    pub(super) fn wait(self) -> Result<Answer, String> {
        let limit = self.line.answer_within;
        match self.answer.recv_timeout(limit) {
            Ok(answer) => answer.map_err(|why| format!("{}: {why}", self.line.name)),
            Err(RecvTimeoutError::Disconnected) => Err(self.line.lose("it is not responding")),
            Err(RecvTimeoutError::Timeout) => {
                Err(format!("{} did not respond within {limit:?}", self.line.name))
            }
        }
    }
}

/// Hears what the host says, until nobody is interested or nothing comes.
fn listen(mut ear: BufReader<UnixStream>, line: &Weak<Line>, connection: u64) {
    let mut text = Vec::new();
    loop {
        text.clear();
        let read = ear.by_ref().take(LINE_BYTES_MAX).read_until(b'\n', &mut text);
        let Some(line) = line.upgrade().filter(|it| it.uses(connection)) else { return };
        if !matches!(read, Ok(1..)) {
            line.lose("the connection was closed");
            return;
        }
        line.lock().heard = Instant::now();
        // What is no line of ours is something that a program there has printed.
        match serde_json::from_slice(&text) {
            Ok(Said::Answer { id, answer }) => {
                let asked = line.lock().asked.remove(&id);
                if let Some(asked) = asked {
                    let _ = asked.send(answer);
                }
            }
            Ok(Said::News(event)) => line.hear(event),
            Ok(Said::ChildExit(exit)) => line.lock().child_exits.push(exit),
            Ok(Said::Log(text)) => drop(line.store_log_since_boot(&text)),
            Ok(Said::Secrets(values)) => targets_core::secrets::register_literals(values),
            Ok(Said::Here) | Err(_) => {}
        }
    }
}

/// Says that we are here, and notices when the host is silent.
fn beat(line: &Weak<Line>, connection: u64) {
    loop {
        std::thread::sleep(LEASE / BEATS);
        let Some(line) = line.upgrade().filter(|it| it.uses(connection)) else { return };
        if line.lock().heard.elapsed() > PATIENCE {
            line.lose("its heartbeat timed out");
            line.close();
        }
        // The answer is the sign of life of the other side.
        if line.tell_even_if_off(Order::Now).is_err() && line.lost().is_some() {
            return;
        }
    }
}
