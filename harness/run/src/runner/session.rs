//! The main phase of `tribunal exec`: serves the [control socket](harness_case::control) until the
//! command has ended. It runs in the clients' network.

use super::driver::RunClock;
use super::interrupt::Interrupts;
use super::nemesis_thread::NemesisThread;
use super::test_command::TestCommand;
use super::test_turns::TestTurns;
use checkers_core::service::test_command::{CommandEnd, NamedTest, TestRun};
use futures_util::stream::{FuturesUnordered, StreamExt};
use harness_case::TestCase;
use harness_case::backends::Site;
use harness_case::control::supervisor::Supervisor;
use harness_case::control::{
    Announcement, Connection, Node, Reply, Request, Socket, StepError, UP_COMMAND,
};
use harness_config::terminal::screen::harmless_sentence;
use harness_store::RunDir;
use nemesis::engine::ClusterStatus;
use nemesis::scenario::{Roster, Scenario};
use serde_json::{Value, json};
use std::cell::{Cell, RefCell};
use std::io::{self, Write};
use std::time::Duration;
use targets_core::address_book::AddressBook;
use targets_core::secrets::mask;
use targets_linux::cluster::{ClientsNetwork, stamped_log};
use tokio::io::{AsyncReadExt, BufReader};
use tokio::sync::{mpsc, oneshot};
use tokio::time::{sleep, timeout};

/// Of further tests, only the failures are recorded, up to twice this number.
const TESTS_MAX: usize = 10_000;
const SUPERVISOR_WITHIN: Duration = Duration::from_secs(60);
/// Ctrl-C reaches the command and the controller at about the same time.
const SIGNAL_DELAY: Duration = Duration::from_millis(200);
const TURN_POLL: Duration = Duration::from_millis(10);

pub struct Session<'a> {
    pub(crate) case: &'a TestCase,
    pub(crate) site: &'a Site,
    pub(crate) run: &'a RunDir,
    pub(crate) book: AddressBook,
    pub(crate) network: &'a ClientsNetwork,
}

struct Server<'a> {
    session: &'a Session<'a>,
    nemesis: &'a NemesisThread,
    clock: RunClock,
    roster: Roster,
    /// As the command reaches them; empty until the supervisor has connected.
    nodes: RefCell<Vec<Node>>,
    result: RefCell<TestRun>,
    /// The requests of `tribunal do` that have no reply yet.
    unfinished: Cell<usize>,
    turns: RefCell<TestTurns>,
    /// Takes the supervisor's connection.
    connected: Cell<Option<oneshot::Sender<Connection>>>,
    announced: mpsc::UnboundedSender<(Announcement, Connection)>,
}

impl Session<'_> {
    /// Serves the socket while `drive` runs the command.
    pub(super) async fn serve(
        self,
        nemesis: &NemesisThread,
        clock: RunClock,
        interrupts: &Interrupts,
        drive: impl AsyncFnOnce(&mut TestCommand<'_>) -> io::Result<CommandEnd>,
    ) -> TestRun {
        let (roster, (nodes, result, unfinished, turns)) = (self.case.roster(), Default::default());
        let (sender, connection) = oneshot::channel();
        let connected = Cell::new(Some(sender));
        let (announced, announcements) = mpsc::unbounded_channel();
        let server = Server {
            session: &self,
            nemesis,
            clock,
            roster,
            nodes,
            result,
            unfinished,
            turns,
            connected,
            announced,
        };
        let (time, mut stop, mut supervisor) = (self.case.spec.time, interrupts.stop(), None);
        let not_run = |error| CommandEnd::NotRun(format!("lost control of the command: {error}"));
        let timed_out = format!("did not end within the --time of {time:?}");
        let end = tokio::select! {
            biased;
            _ = stop.wait_for(|stop| *stop) => CommandEnd::Interrupted,
            () = interrupts.expect_signal(), if self.case.spec.command == UP_COMMAND => {
                CommandEnd::Succeeded
            }
            Err(error) = server.run(&mut supervisor) => not_run(error),
            end = server.follow_supervisor(connection, announcements, drive) => {
                end.unwrap_or_else(not_run)
            }
            () = sleep(time) => CommandEnd::Failed(timed_out),
        };
        // Healing need not wait for a command that takes its time to end.
        tokio::task::spawn_blocking(|| drop(supervisor));
        let mut result = server.result.into_inner();
        result.tests.iter_mut().for_each(|test| test.end_ns = test.end_ns.min(clock.now_ns()));
        if server.unfinished.get() > 0 {
            result.failed_step.get_or_insert("the command ended before `do` returned".to_owned());
        }
        result.end = end;
        result
    }

    fn start_supervisor(&self) -> io::Result<Option<Supervisor>> {
        let (network, spec, run) = (self.network, &self.case.spec, self.run.path());
        let start =
            || network.enter_for_program().and_then(|()| Supervisor::start(spec, run, false));
        // The mounts of the command are not for this thread.
        std::thread::scope(|scope| scope.spawn(start).join())
            .unwrap_or_else(|it| std::panic::resume_unwind(it))
    }
}

impl Server<'_> {
    async fn run(&self, supervisor: &mut Option<Supervisor>) -> io::Result<!> {
        let listener = Socket::in_run(self.session.run.path())?.listen()?;
        *supervisor = self.session.start_supervisor()?;
        let mut connections = FuturesUnordered::new();
        loop {
            tokio::select! {
                accepted = listener.accept() => {
                    connections.push(self.handle(Connection(BufReader::new(accepted?.0))));
                }
                Some(_) = connections.next() => {}
            }
        }
    }

    async fn handle(&self, mut connection: Connection) -> Option<()> {
        match connection.receive().await.ok()? {
            Request::Supervise => self.connected.take()?.send(connection).ok()?,
            Request::Announce(news) => self.announced.send((news, connection)).ok()?,
            Request::Output => {
                let (mut log, mut buffer) =
                    (stamped_log(&self.session.run.file("exec.log")), vec![0; 8192]);
                while let Ok(length @ 1..) = connection.0.read(&mut buffer).await {
                    log.write_all(&buffer[..length]).ok()?;
                }
            }
            Request::Forward(index) => {
                let node = self.locate(index)?;
                // Meanwhile, its address may belong to another container.
                let (_, status) = self.nemesis.take_steps(Scenario::default()).await;
                status.states.get(index).filter(|state| **state != "down")?;
                connection.forward_to((node.host, node.port?).into()).await.ok()?;
            }
            Request::Do { steps, test, result, sequential_caller } => {
                let begin = |name| {
                    self.turns.borrow_mut().begin(name, sequential_caller, self.clock.now_ns())
                };
                while result.is_none() && test.as_deref().is_some_and(|name| !begin(name)) {
                    sleep(TURN_POLL).await;
                }
                test.iter().for_each(|name| self.note_test(name, result.clone()));
                let reply = self.take_steps(&steps).await;
                result.and(test).iter().for_each(|name| self.end_turn(name));
                connection.send(&reply).await.ok()?;
            }
        }
        Some(())
    }

    fn end_turn(&self, name: &str) {
        let mut result = self.result.borrow_mut();
        if !self.turns.borrow_mut().end(name) && result.has_fault_steps {
            let why = format!("another test began during {name}; run long tests one at a time");
            result.failed_step.get_or_insert(harmless_sentence(&mask(&why)));
        }
    }

    async fn follow_supervisor(
        &self,
        connection: oneshot::Receiver<Connection>,
        announcements: mpsc::UnboundedReceiver<(Announcement, Connection)>,
        drive: impl AsyncFnOnce(&mut TestCommand<'_>) -> io::Result<CommandEnd>,
    ) -> io::Result<CommandEnd> {
        let Ok(Ok(mut connection)) = timeout(SUPERVISOR_WITHIN, connection).await else {
            return Err(io::Error::other("nothing connected to the control socket"));
        };
        connection
            .send(&Vec::from_iter((0..self.roster.labels.len()).filter_map(|it| self.locate(it))))
            .await?;
        self.nodes.replace(connection.receive().await?);
        let end = drive(&mut TestCommand::new(connection, announcements, &self.turns)).await?;
        if end != CommandEnd::Succeeded {
            sleep(SIGNAL_DELAY).await;
        }
        Ok(end)
    }

    /// Where a node is now.
    fn locate(&self, index: usize) -> Option<Node> {
        let addresses = self.session.book.all();
        let (label, address) = (self.roster.labels.get(index)?.clone(), addresses.get(index)?);
        let config = self.session.case.system.configuration;
        let port = config.map_or(Some(address.port()), |it| it.service_port(index, &addresses));
        let role = config.and_then(|it| it.description.roles.get(&label.role));
        let earlier = self.roster.labels[..index].iter().filter(|it| it.role == label.role);
        let publish = role.and_then(|it| it.publish?.checked_add(earlier.count() as u16));
        Some(Node { name: label.name, role: label.role, host: address.ip(), port, publish })
    }

    fn note_test(&self, name: &str, result: Option<String>) {
        let (tests, now_ns) = (&mut self.result.borrow_mut().tests, self.clock.now_ns());
        let mut test = NamedTest::default();
        (test.name, test.result) = (harmless_sentence(&mask(name)), result);
        (test.start_ns, test.end_ns) =
            (now_ns, if test.result.is_some() { now_ns } else { u64::MAX });
        let is_its_start = |it: &&mut NamedTest| it.result.is_none() && it.name == test.name;
        if test.result.is_some()
            && let Some(begun) = tests.iter_mut().rfind(is_its_start)
        {
            (begun.end_ns, begun.result) = (now_ns, test.result);
        } else if tests.len() < TESTS_MAX * if test.has_failed() { 2 } else { 1 } {
            tests.last_mut().into_iter().for_each(|last| last.end_ns = last.end_ns.min(now_ns));
            tests.push(test);
        }
    }

    async fn take_steps(&self, text: &str) -> Reply {
        let parsed = self.session.case.parse_requested_steps(text, &self.roster, self.session.site);
        let steps = parsed.clone().unwrap_or_default();
        self.result.borrow_mut().has_fault_steps |= !steps.fault_names().is_empty();
        self.unfinished.update(|count| count + 1);
        let (taken, status) = self.nemesis.take_steps(steps).await;
        self.unfinished.update(|count| count - 1);
        let error = parsed.err().map(StepError::Invalid).or(taken.err().map(StepError::Failed));
        if let Some(error) = &error {
            self.result
                .borrow_mut()
                .failed_step
                .get_or_insert_with(|| harmless_sentence(&mask(&error.to_string())));
        }
        Reply { error, status: self.describe(&status) }
    }

    fn describe(&self, status: &ClusterStatus) -> Value {
        let node = |(node, state): (&Node, &&str)| {
            let mut described = node.describe();
            described["state"] = (*state).into();
            described
        };
        let nodes = Vec::from_iter(self.nodes.borrow().iter().zip(&status.states).map(node));
        let faults = status
            .faults
            .iter()
            .map(|(id, (name, text))| json!({ "id": id, "name": name, "text": text }));
        let leader = status.leader.map(|node| node.to_string());
        json!({ "nodes": nodes, "leader": leader, "faults": Vec::from_iter(faults) })
    }
}
