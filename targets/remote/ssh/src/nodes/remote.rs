//! A node on another host, as a place like any other.

use super::line::Line;
use super::power::{NO_POWER, PowerError};
use super::reboot::HostPower;
use super::words::{Answer, Order, Part};
use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use std::thread::JoinHandle;
use std::time::Duration;
use targets_core::child_exits::ChildExit;
use targets_core::environment::Death;
use targets_core::environment::{Clock, EnvironmentError, ProcessSeen};
use targets_core::links::NodeId;
use targets_core::persistence::Survivors;
use targets_linux::clock::Which;
use targets_linux::cluster::CommandError;
use targets_linux::cluster::output::NewsDesk;
use targets_linux::cluster::process::Place;
use targets_linux::cluster::shell::{NodeCommand, NodeShell, PortCheck};

#[derive(Debug)]
pub(crate) struct Remote {
    id: NodeId,
    line: Arc<Line>,
    part: Part,
    power: Option<Arc<HostPower>>,
    /// The result of a power failure that has begun together with others.
    early_cut: Option<Result<(), PowerError>>,
    /// The thread that waits for the host, while the run goes on.
    boot: Option<JoinHandle<()>>,
    generation: u64,
    /// Whether it has been said that the host is lost.
    is_given_up: bool,
    shell: Arc<RemoteShell>,
}

#[derive(Debug)]
struct RemoteShell {
    line: Arc<Line>,
    addresses: Vec<SocketAddr>,
    data: OnceLock<String>,
}

impl NodeShell for RemoteShell {
    fn run(
        &self,
        command: &NodeCommand,
        cancelled: &dyn Fn() -> bool,
    ) -> (Result<(), CommandError>, String) {
        let NodeCommand { words, environment, timeout, .. } = command.clone();
        // The host ends the command in time, and says so.
        let patient = NodeCommand { timeout: timeout + Duration::from_secs(5), ..command.clone() };
        let mut output = String::new();
        let result = self
            .line
            .tell(Order::Run { words, environment, timeout })
            .map_err(CommandError::NotRun)
            .and_then(|answering| {
                patient.await_result(cancelled, || match answering.poll()? {
                    Ok(Answer::Ran(result, printed)) => {
                        output = printed;
                        Some(result)
                    }
                    other => Some(other.map(drop).map_err(CommandError::NotRun)),
                })?
            });
        (result, output)
    }

    fn confirms(&self, port: u16, check: PortCheck) -> bool {
        matches!(self.line.ask(Order::CheckPort(port, check)), Ok(Answer::Confirmed(true)))
    }

    fn data_directory(&self) -> String {
        self.data.get().cloned().unwrap_or_default()
    }

    fn import_shared(&self, archive: &str) -> Result<(), String> {
        self.line.ask(Order::ImportShared(archive.to_owned())).map(drop)
    }

    fn export_shared(&self) -> Result<String, String> {
        match self.line.ask(Order::ExportShared)? {
            Answer::Archive(archive) => Ok(archive),
            _ => Err("the agent has sent no archive".to_owned()),
        }
    }

    fn addresses(&self) -> Option<Vec<SocketAddr>> {
        Some(self.addresses.clone())
    }

    fn promise_undo(&self, fault: &str, undo: Vec<String>) -> Result<(), String> {
        self.line.ask(Order::Promise { fault: fault.to_owned(), undo }).map(drop)
    }
}

impl Remote {
    /// A node that has never run.
    pub(crate) fn new(line: Arc<Line>, part: Part, power: Option<HostPower>) -> Self {
        let (id, power) = (part.node, power.map(Arc::new));
        let part = Part { may_lose_power: power.is_some(), ..part };
        let addresses = part.nodes.iter().map(|node| SocketAddr::from(*node)).collect();
        let shell =
            Arc::new(RemoteShell { line: Arc::clone(&line), addresses, data: OnceLock::new() });
        Self {
            id,
            line,
            part,
            power,
            early_cut: None,
            boot: None,
            generation: 0,
            is_given_up: false,
            shell,
        }
    }

    fn failure(&self, what: &str, reason: &dyn ToString) -> EnvironmentError {
        EnvironmentError::Failed { what: format!("{what} {}", self.id), reason: reason.to_string() }
    }

    fn ask(&self, what: &str, order: Order) -> Result<Answer, EnvironmentError> {
        self.line.ask(order).map_err(|why| self.failure(what, &why))
    }

    fn seen(&self, what: &str, order: Order) -> Result<ProcessSeen, EnvironmentError> {
        match self.ask(what, order)? {
            Answer::Process(seen) => Ok(seen),
            Answer::RestartCommandFailed(reason) => {
                Err(EnvironmentError::RestartCommand { node: self.id, reason })
            }
            other => Err(EnvironmentError::Failed {
                what: format!("{what} {}", self.id),
                reason: format!("unexpected response from {}: {other:?}", self.line.name),
            }),
        }
    }
}

impl Place for Remote {
    fn generation(&self) -> u64 {
        self.generation
    }

    fn set_up(&mut self) -> Result<(), EnvironmentError> {
        if self.generation == 0
            && self.shell.data.get().is_none()
            && let Answer::Begun(data) =
                self.ask("set up", Order::Begin(self.part.clone().into()))?
        {
            let _ = self.shell.data.set(data);
            self.sync_real_disk()?;
        }
        Ok(())
    }

    fn start(&mut self, desk: &Arc<NewsDesk>) -> Result<ProcessSeen, EnvironmentError> {
        self.set_up()?;
        self.line.expect_stop(false);
        self.generation += 1;
        desk.born(self.id, self.generation);
        let is_off = self.line.is_suspended() && self.line.lost().is_none() && !self.is_booting();
        let Some(power) = self.power.clone().filter(|_| is_off) else {
            return self.seen("start", Order::Start);
        };
        let part = self.part.clone();
        let boot =
            std::thread::Builder::new().name("boot".into()).spawn(move || power.restore(part));
        self.boot = Some(boot.map_err(|error| self.failure("start", &error))?);
        Ok(ProcessSeen::Started { pid: 0 })
    }

    fn about_to_power_off(&mut self) {
        // The node may serve just before that thread has removed the record of the last failure.
        let _ = self.boot.take().map(JoinHandle::join);
        self.early_cut = self.early_cut.take().or_else(|| Some(self.power.as_ref()?.cut()));
    }

    fn power_off(&mut self, _: &Survivors) -> Result<ProcessSeen, EnvironmentError> {
        self.about_to_power_off();
        match self.early_cut.take() {
            Some(Ok(())) => Ok(ProcessSeen::Gone(Death::without_status("its host lost power"))),
            Some(Err(error)) => Err(self.failure("power off", &error)),
            None => Err(self.failure("power off", &NO_POWER)),
        }
    }

    fn is_booting(&self) -> bool {
        self.boot.as_ref().is_some_and(|it| !it.is_finished())
    }

    fn sync_real_disk(&mut self) -> Result<(), EnvironmentError> {
        self.power.iter().try_for_each(|_| self.ask("sync the disk of", Order::Sync).map(drop))
    }

    fn kill(&mut self) -> Result<ProcessSeen, EnvironmentError> {
        self.seen("kill", Order::Kill)
    }

    fn terminate(&mut self) -> Result<(), EnvironmentError> {
        self.line.expect_stop(true);
        self.ask("stop", Order::Terminate).map(drop).inspect_err(|_| self.line.expect_stop(false))
    }

    fn change_setting(&mut self, name: &str, value: &str) -> Result<(), EnvironmentError> {
        let (name, value) = (name.to_owned(), value.to_owned());
        self.ask("reconfigure", Order::ChangeSetting { name, value }).map(drop)
    }

    fn shell(&self) -> Option<Arc<dyn NodeShell>> {
        Some(self.shell.clone())
    }

    fn wipe(&mut self) -> Result<(), EnvironmentError> {
        self.ask("wipe the disk of", Order::Wipe)?;
        self.sync_real_disk()
    }

    fn pause(&mut self) -> Result<ProcessSeen, EnvironmentError> {
        self.seen("pause", Order::Pause)
    }

    fn resume(&mut self) -> Result<ProcessSeen, EnvironmentError> {
        self.seen("resume", Order::Resume)
    }

    /// The agent tells the desk of every death that it sees. That of a host is noticed here.
    fn death(&mut self) -> Option<Death> {
        if let Some(death) = self.line.take_stop() {
            return Some(death);
        }
        let why = self.line.lost().filter(|_| !self.is_given_up)?;
        self.is_given_up = true;
        Some(Death::contact_lost(why))
    }

    fn set_clock(&mut self, which: Which, clock: &Clock) -> Result<(), EnvironmentError> {
        let order = Order::SetClock { is_wall: which == Which::Wall, clock: *clock };
        self.ask("set the clock of", order).map(drop)
    }

    fn clock_ahead_ns(&self, which: Which) -> Option<i64> {
        match self.line.ask(Order::ClockAhead { is_wall: which == Which::Wall }) {
            Ok(Answer::Ahead(ahead_ns)) => ahead_ns,
            _ => None,
        }
    }

    fn clock_remark(&self) -> Option<String> {
        match self.line.ask(Order::ClockRemark) {
            Ok(Answer::Remark(remark)) => remark,
            _ => None,
        }
    }

    fn follow_clocks(&mut self) {
        self.part.follows_clocks = true;
    }

    fn take_child_exits(&mut self) -> Vec<ChildExit> {
        self.line.take_child_exits()
    }

    fn let_go(&mut self) {
        // A host that does not hear it undoes everything by itself.
        let _ = self.line.ask(Order::End);
        self.line.fetch_log();
    }
}
