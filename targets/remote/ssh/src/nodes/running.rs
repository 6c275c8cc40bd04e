//! A service of a host that runs already. It was neither installed nor set up by us, and it runs on
//! when the run is over. The [keeper](super::keeper) hears of each fault before it begins.

use super::discovery::{accepts, is_alive, state_of};
use super::keeper::{self, Keeper, KeeperOrder};
use super::records::{Pending, Records};
use super::selector::Selector;
use super::units;
use super::words::Service;
use nix::sys::signal::Signal;
use std::cell::RefCell;
use std::sync::Arc;
use std::time::{Duration, Instant};
use targets_core::environment::Death;
use targets_core::environment::{Clock, EnvironmentError, NodeEvent, ProcessSeen};
use targets_core::links::NodeId;
use targets_core::threads;
use targets_linux::clock::Which;
use targets_linux::cluster::output::NewsDesk;
use targets_linux::cluster::process::Place;

/// How long a service may take to obey, and to come back.
const OBEYS_WITHIN: Duration = Duration::from_secs(20);
const LOOK_EVERY: Duration = Duration::from_millis(20);

/// How often a service that is down is looked for. That may take a command.
const SEARCH_EVERY: Duration = Duration::from_millis(100);

#[derive(Debug)]
pub(super) struct RunningService {
    id: NodeId,
    service: Service,
    selector: Selector,
    /// Nothing once the run is over.
    keeper: Option<Keeper>,
    /// A keeper with root's rights, from the first clock fault on.
    clock_keeper: RefCell<Option<Keeper>>,
    /// What is asked of all clocks, and of the wall clock alone.
    clocks: [Clock; 2],
    pending: Pending,
    records: Records,
    /// Its processes, as they were last seen; none while it is down.
    pids: Vec<i32>,
    searched: Instant,
    generation: u64,
}

impl RunningService {
    pub(super) fn new(id: NodeId, service: Service, records: Records) -> Result<Self, String> {
        let selector = Selector::parse(&service.running.process)?;
        // A service that is down now was not stopped by this run, and is not started by it.
        let pids = match selector.processes() {
            Err(error) if service.has_rebooted && error.is_down() => Vec::new(),
            found => found.map_err(|error| error.to_string())?,
        };
        let pending = Pending { is_stopped: service.has_rebooted, ..Pending::of(&service) };
        match service.has_rebooted {
            true => records.store(&pending)?,
            false => records.require_healed(&service)?,
        }
        let keeper = Keeper::start(false)
            .map_err(|error| format!("cannot start the service's undo helper: {error}"))?;
        Ok(Self {
            id,
            pending,
            service,
            selector,
            keeper: Some(keeper),
            clock_keeper: RefCell::new(None),
            clocks: Default::default(),
            records,
            pids,
            searched: Instant::now(),
            generation: 0,
        })
    }

    pub(super) fn pids(&self) -> &[i32] {
        &self.pids
    }

    pub(super) fn promise(
        &mut self,
        fault: String,
        undo: Vec<String>,
    ) -> Result<(), EnvironmentError> {
        match undo.is_empty() {
            true => self.expect(|pending| drop(pending.commands.remove(&fault))),
            false => self.record_fault(|pending| drop(pending.commands.insert(fault, undo))),
        }
    }

    fn failed(&self, what: &str, reason: &str) -> EnvironmentError {
        EnvironmentError::Failed { what: format!("{what} {}", self.id), reason: reason.to_owned() }
    }

    /// Precedes a fault. One that cannot be recorded is refused, because `heal` would miss it.
    fn record_fault(&mut self, add: impl FnOnce(&mut Pending)) -> Result<(), EnvironmentError> {
        let mut with_fault = self.pending.clone();
        add(&mut with_fault);
        self.records
            .store(&with_fault)
            .map_err(|error| self.failed("touch", &error.to_string()))?;
        self.expect(|pending| *pending = with_fault)
    }

    /// Changes what has to be done if the agent ends now.
    fn expect(&mut self, change: impl FnOnce(&mut Pending)) -> Result<(), EnvironmentError> {
        change(&mut self.pending);
        let (pending, records) = (self.pending.clone().into(), self.records.clone());
        let order = KeeperOrder::Expect { pending, records };
        let answer =
            self.keeper.as_mut().map_or(Err("the run is over".to_owned()), |it| it.ask(&order));
        answer.map(drop).map_err(|why| self.failed("touch", &why))
    }

    /// Looks for the service's processes again, and gives the first.
    fn discover(&mut self, what: &str) -> Result<i32, EnvironmentError> {
        self.pids =
            self.selector.processes().map_err(|error| self.failed(what, &error.to_string()))?;
        self.pids.first().copied().ok_or_else(|| self.failed(what, "it has exited"))
    }

    fn signal(&self, what: &str, signal: Signal) -> Result<(), EnvironmentError> {
        keeper::signal(&self.pids, signal).map_err(|why| self.failed(what, &why))
    }

    /// Sends a signal that ends it. One that is refused leaves nothing to undo.
    fn stop(&mut self, what: &str, signal: Signal) -> Result<(), EnvironmentError> {
        self.discover(what)?;
        let pids = self.pids.clone();
        let dependents = units::dependents(&self.selector, &pids)
            .map_err(|error| self.failed(what, &error.to_string()))?;
        self.record_fault(|pending| {
            pending.dependents.extend(dependents);
            (pending.is_stopped, pending.stopping) = (true, pids);
        })?;
        let sent = self.signal(what, signal);
        if sent.is_err() && self.pids.iter().all(|pid| is_alive(*pid)) {
            self.expect(|pending| (pending.is_stopped, pending.stopping) = (false, Vec::new()))?;
        }
        sent
    }

    fn wait(&self, what: &str, is_done: impl Fn() -> bool) -> Result<(), EnvironmentError> {
        let deadline = Instant::now() + OBEYS_WITHIN;
        while !is_done() {
            if Instant::now() > deadline {
                return Err(self.failed(what, &format!("timed out after {OBEYS_WITHIN:?}")));
            }
            std::thread::sleep(LOOK_EVERY);
        }
        Ok(())
    }

    /// The service runs, whoever has started it.
    fn adopt(&mut self, desk: &Arc<NewsDesk>) -> Result<ProcessSeen, EnvironmentError> {
        let pid = self.discover("start")?;
        self.expect(|pending| (pending.is_stopped, pending.stopping) = (false, Vec::new()))?;
        if self.clocks != <[Clock; 2]>::default() {
            // Whether it has the clock is observed separately.
            let _ = self.apply_clocks();
        }
        self.generation += 1;
        desk.born(self.id, self.generation);
        let (id, generation, address, desk) =
            (self.id, self.generation, self.service.address, desk.clone());
        threads::spawn("readiness", move || {
            while Arc::strong_count(&desk) > 1 && is_alive(pid) {
                if accepts(address) {
                    return desk.add(id, generation, NodeEvent::Serving);
                }
                std::thread::sleep(LOOK_EVERY);
            }
        });
        // They stay pending: the next kill may come while their start is still queued.
        units::start(&self.pending.dependents).map_err(|error| self.restart_failed(&error))?;
        Ok(ProcessSeen::Started { pid })
    }

    fn restart_failed(&self, error: &dyn std::fmt::Display) -> EnvironmentError {
        EnvironmentError::RestartCommand { node: self.id, reason: error.to_string() }
    }

    fn apply_clocks(&self) -> Result<(), String> {
        let Some(&pid) = self.pids.first() else { return Ok(()) };
        let clock = self.clocks[0].and(&self.clocks[1]);
        self.ask_clock_keeper(&KeeperOrder::SetClock { pid, clock }).map(drop)
    }

    fn ask_clock_keeper(&self, order: &KeeperOrder) -> Result<Option<i64>, String> {
        let mut keeper = self.clock_keeper.borrow_mut();
        match &mut *keeper {
            Some(keeper) => keeper.ask(order),
            None => keeper.insert(Keeper::start(true).map_err(|it| it.to_string())?).ask(order),
        }
    }
}

impl Place for RunningService {
    fn generation(&self) -> u64 {
        self.generation
    }

    fn start(&mut self, desk: &Arc<NewsDesk>) -> Result<ProcessSeen, EnvironmentError> {
        if self.selector.processes().is_err_and(|error| error.is_down()) {
            if !self.pending.is_stopped {
                return Err(self.failed("start", "it is down, but this run did not stop it"));
            }
            keeper::restart(&self.selector, &self.service.running)
                .map_err(|why| self.restart_failed(&why))?;
            self.wait("start", || self.selector.processes().is_ok())?;
        }
        self.adopt(desk)
    }

    fn kill(&mut self) -> Result<ProcessSeen, EnvironmentError> {
        if !self.pids.is_empty() {
            self.stop("kill", Signal::SIGKILL)?;
            self.wait("kill", || self.pids.iter().all(|pid| !is_alive(*pid)))?;
            self.pids.clear();
            self.expect(|pending| (pending.is_paused, pending.stopping) = (false, Vec::new()))?;
        }
        Ok(ProcessSeen::Gone(Death::killed()))
    }

    fn terminate(&mut self) -> Result<(), EnvironmentError> {
        self.stop("stop", Signal::SIGTERM)
    }

    fn wipe(&mut self) -> Result<(), EnvironmentError> {
        Err(self.failed("wipe the disk of", "the run does not own its data"))
    }

    fn pause(&mut self) -> Result<ProcessSeen, EnvironmentError> {
        let pid = self.discover("pause")?;
        self.record_fault(|pending| pending.is_paused = true)?;
        self.signal("pause", Signal::SIGSTOP)?;
        self.wait("pause", || {
            self.pids.iter().all(|pid| !is_alive(*pid) || state_of(*pid) == Some('T'))
        })?;
        Ok(ProcessSeen::Stopped { pid })
    }

    fn resume(&mut self) -> Result<ProcessSeen, EnvironmentError> {
        let pid = self.discover("resume")?;
        let is_running = || self.pids.iter().all(|pid| state_of(*pid) != Some('T'));
        // A pause that was refused needs no signal, which would be refused too.
        if !is_running() {
            self.signal("resume", Signal::SIGCONT)?;
            self.wait("resume", is_running)?;
        }
        self.expect(|pending| pending.is_paused = false)?;
        Ok(ProcessSeen::Started { pid })
    }

    fn death(&mut self) -> Option<Death> {
        if self.pids.is_empty() || self.pids.iter().any(|pid| is_alive(*pid)) {
            return None;
        }
        self.pids.clear();
        let how = if self.pending.is_stopped { "after SIGTERM" } else { "it exited on its own" };
        Some(Death::without_status(how))
    }

    fn look_after(&mut self, desk: &Arc<NewsDesk>) -> bool {
        if !self.pids.is_empty() || self.searched.elapsed() < SEARCH_EVERY {
            return false;
        }
        let is_back = self.selector.processes().is_ok();
        self.searched = Instant::now();
        if is_back {
            desk.add(self.id, self.generation, NodeEvent::RestartedBySupervisor);
        }
        is_back && self.adopt(desk).is_ok()
    }

    /// Only its wall clock is skewed: a monotonic clock could not be set back when the fault ends.
    fn set_clock(&mut self, which: Which, clock: &Clock) -> Result<(), EnvironmentError> {
        if std::mem::replace(&mut self.clocks[which as usize], *clock) == *clock
            && *clock == Clock::default()
        {
            return Ok(());
        }
        self.apply_clocks().map_err(|why| self.failed("set the clock of", &why))
    }

    fn clock_ahead_ns(&self, _: Which) -> Option<i64> {
        self.ask_clock_keeper(&KeeperOrder::ClockAhead { pid: *self.pids.first()? }).ok()?
    }

    fn clock_remark(&self) -> Option<String> {
        Some("wall clock only".to_owned())
    }

    /// The service goes on.
    fn let_go(&mut self) {
        // The end of their input lets the keepers do what is left to be done.
        drop((self.clock_keeper.take(), self.keeper.take()));
        self.records.forget_reboot();
    }
}
