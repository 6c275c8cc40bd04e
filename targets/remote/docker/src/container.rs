//! Nodes as containers: the same program in an image of its own, in the network of its sandbox.
//!
//! A container is made once and started as often as its node is. Its folder is the node's folder of
//! the run, so data survive the node as they do on a machine.
//!
//! Services of somebody's compose file are *borrowed*: they run before the run and after it, and
//! others can start and end them, too: Docker itself, because of `restart: always`, or whoever
//! watches over their health. [`Place::look_after`] finds out. What a fault holds down is put down
//! again, and what has come back by itself is taken up again. Both are news.

use crate::engine::{Engine, EngineError, encoded};
use crate::inside::ContainerView;
use crate::logs::Output;
use crate::project::Volume;
use crate::recipe::{FOLDER_INSIDE, Recipe};
use crate::shell::ContainerShell;
use crate::{compose, gate};
use serde_json::Value;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, TryRecvError, channel};
use std::time::{Duration, Instant};
use targets_core::environment::Death;
use targets_core::environment::Exit;
use targets_core::environment::{Clock, Disk, EnvironmentError, NodeEvent, ProcessSeen};
use targets_core::links::NodeId;
use targets_core::persistence::Survivors;
use targets_core::protocol::Note;
use targets_core::threads;
use targets_linux::clock::{NodeClocks, Which, accept_calls};
use targets_linux::cluster::log::Copying;
use targets_linux::cluster::output::{NewsDesk, read_status};
use targets_linux::cluster::process::{NO_DISKS, Place, empty};
use targets_linux::cluster::shell::NodeShell;
use targets_linux::disk::NodeDisk;

/// How long the engine may take to report a death that was ordered.
const DEATH_WAIT: Duration = Duration::from_secs(20);

/// How long a pause waits for a command that is starting in its container, and how often it looks.
const EXEC_STARTS_WITHIN: Duration = Duration::from_secs(3);
const EXEC_POLL: Duration = Duration::from_millis(10);

/// Why the disks and clocks of services are left alone.
pub(crate) const PROJECT_OUTLIVES_RUN: &str = "the Compose project was already running, so the \
     damage would outlive the run; stop it, and the run will start its own project";

/// How long a service may take to shut down before it gets its disks.
const STOP_WITHIN_S: u32 = 10;

/// One node's container.
#[derive(Debug)]
pub(crate) struct Container {
    id: NodeId,
    engine: Engine,
    container: String,
    folder: PathBuf,
    /// The exit code of the running node will come from here; nothing if it does not run.
    exit: Option<Receiver<i64>>,
    death: Death,
    generation: u64,
    wanted: Wanted,
    origin: Origin,
    /// Its first process when it was started last.
    pid: i32,
    clocks: Arc<NodeClocks>,
    follows_clocks: bool,
    /// Each with the directory that it is mounted on.
    disks: Vec<(String, NodeDisk)>,
    log: Option<Copying>,
}

/// Whose a container is.
#[derive(Debug)]
enum Origin {
    /// The run has created it.
    Own(Box<Recipe>),
    /// It is a service of a project that was started for the run.
    TemporaryService(Vec<Volume>),
    /// It is a service that outlives the run.
    Service,
}

/// What the run wants a container to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Wanted {
    Run,
    Stand,
    /// It was asked to shut down.
    Stop,
    BeDead,
}

/// What the engine says of a container.
#[derive(Clone, Copy, Debug)]
struct State {
    runs: bool,
    stands: bool,
    pid: i32,
}

impl Container {
    /// A node that has never run; its folder holds its file.
    pub(super) fn new(id: NodeId, folder: PathBuf, recipe: Recipe) -> Result<Self, EngineError> {
        let engine = Engine::find()?;
        let container = recipe.create(&engine)?;
        Ok(Self::of(id, engine, container, folder, Origin::Own(Box::new(recipe))))
    }

    /// A service that runs already. Its log goes to the folder. It has `volumes` if its project was
    /// started for the run.
    pub(super) fn borrowed(
        id: NodeId,
        engine: Engine,
        container: &str,
        folder: PathBuf,
        volumes: Option<Vec<Volume>>,
    ) -> Self {
        let origin = volumes.map_or(Origin::Service, Origin::TemporaryService);
        Self::of(id, engine, container.to_owned(), folder, origin)
    }

    fn of(id: NodeId, engine: Engine, container: String, folder: PathBuf, origin: Origin) -> Self {
        Self {
            id,
            engine,
            container,
            folder,
            exit: None,
            death: Death::without_status("never started"),
            generation: 0,
            wanted: Wanted::BeDead,
            origin,
            pid: 0,
            clocks: Arc::default(),
            follows_clocks: false,
            disks: Vec::new(),
            log: None,
        }
    }

    fn is_service(&self) -> bool {
        !matches!(self.origin, Origin::Own(_))
    }

    /// Replaces a container of the run's own: its environment and image cannot be changed.
    fn recreate(
        &mut self,
        what: &'static str,
        change: impl FnOnce(&mut Recipe),
    ) -> Result<(), EnvironmentError> {
        let Origin::Own(recipe) = &mut self.origin else {
            let reason = "the Compose file defines how its services start".to_owned();
            return Err(EnvironmentError::Unsupported { what, reason });
        };
        change(recipe);
        let made = self.engine.remove(&self.container).and_then(|()| recipe.create(&self.engine));
        self.container = made.map_err(|error| self.failed(what, &error))?;
        Ok(())
    }

    /// Its disks, of which a fault needs one at least.
    fn disks(
        &mut self,
        what: &str,
    ) -> Result<impl Iterator<Item = &mut NodeDisk> + use<'_>, EnvironmentError> {
        if self.disks.is_empty() {
            let reason = if self.is_service() { "it has no dedicated volume" } else { NO_DISKS };
            return Err(self.failed(what, &reason));
        }
        Ok(self.disks.iter_mut().map(|(_, disk)| disk))
    }

    /// Stops a service, so that it finds its disks when it starts again.
    fn close_gate(&self) -> std::io::Result<()> {
        gate::close(&ContainerView::of(&self.engine, &self.container)?)?;
        self.engine
            .act(&self.container, &format!("stop?t={STOP_WITHIN_S}"))
            .map_err(std::io::Error::other)
    }

    fn drain_log(&mut self) {
        if let Some(log) = self.log.take() {
            log.drain();
        }
    }

    fn act(&self, what: &str, action: &str) -> Result<(), EnvironmentError> {
        self.engine
            .bounded()
            .act(&self.container, action)
            .map_err(|error| self.failed(what, &error))
    }

    fn failed(&self, what: &str, reason: &dyn std::fmt::Display) -> EnvironmentError {
        let (what, reason) = (format!("{what} {}", self.id), reason.to_string());
        EnvironmentError::Failed { what, reason }
    }

    fn state(&self) -> State {
        let known = self.engine.bounded().inspect(&self.container).unwrap_or(Value::Null);
        let state = &known["State"];
        let is = |name: &str| state[name].as_bool().unwrap_or(false);
        let pid = state["Pid"].as_i64().and_then(|pid| i32::try_from(pid).ok()).unwrap_or(0);
        State { runs: is("Running") && !is("Restarting"), stands: is("Paused"), pid }
    }

    /// Whether the engine is starting a command in it, such as a health check.
    fn has_starting_exec(&self) -> bool {
        let engine = self.engine.bounded();
        let known = engine.inspect(&self.container).unwrap_or(Value::Null);
        known["ExecIDs"].as_array().into_iter().flatten().filter_map(Value::as_str).any(|id| {
            let exec =
                engine.call("inspect a command", "GET", &format!("/exec/{id}/json"), &Value::Null);
            exec.is_ok_and(|exec| exec["Running"] == true && exec["Pid"] == 0)
        })
    }

    fn bury(&mut self, code: i64) -> Death {
        self.exit = None;
        self.death = match code {
            // As shells say it of a process that a signal has ended.
            129..=192 => Death::by_signal(code as i32 - 128),
            code => Death::with_code(code as i32),
        };
        self.death.clone()
    }
}

impl Place for Container {
    fn generation(&self) -> u64 {
        self.generation
    }

    fn start(&mut self, desk: &Arc<NewsDesk>) -> Result<ProcessSeen, EnvironmentError> {
        if self.exit.is_some() {
            return Err(self.failed("start", &"it is already running"));
        }
        let runs = self.is_service() && self.state().runs;
        let output = Output::attach(&self.engine.bounded(), &self.container);
        let mut output = output.map_err(|error| self.failed("start", &error))?;
        if runs && self.generation == 0 {
            output.recall_earlier(&self.engine, &self.container);
        }
        if matches!(self.origin, Origin::TemporaryService(_)) && self.generation == 0 {
            output.recall_start_up(&self.engine, &self.container);
        }
        // Asked before the start, so that no death is missed.
        let (engine, container) = (self.engine.bounded(), self.container.clone());
        let (sender, exit) = channel();
        let waiting = engine.wait_for_next_exit(&container);
        let waiting = waiting.map_err(|error| self.failed("start", &error))?;
        if !runs {
            self.act("start", "start")?;
        }
        self.wanted = Wanted::Run;
        self.generation += 1;
        desk.born(self.id, self.generation);
        let (status, stdout) = std::io::pipe().map_err(|error| self.failed("start", &error))?;
        let (id, generation, desk) = (self.id, self.generation, Arc::clone(desk));
        threads::spawn("status", move || read_status(status, id, generation, &desk));
        let copying = output.copy(&self.folder.join("stderr.log"), self.is_service(), stdout);
        self.log = Some(copying.map_err(|error| self.failed("start", &error))?);
        // Nobody listens any more only if the cluster is being taken down.
        threads::spawn("exit", move || sender.send(waiting.exit_code()));
        self.exit = Some(exit);
        self.pid = self.state().pid;
        // While it still waits for us, so that the warden is not needed at the same time.
        self.clocks.begin();
        let applied = self.clocks.apply(self.pid);
        applied.map_err(|error| self.failed("set the clock of", &error))?;
        accept_calls(
            self.pid,
            self.follows_clocks.then(|| Arc::clone(&self.clocks)),
            self.disks.iter().map(|(at, disk)| disk.sync_target(at.as_ref())).collect(),
        );
        // The node waits for them.
        let mounted = self.disks.iter_mut().try_for_each(|(at, disk)| disk.mount_in(self.pid, at));
        mounted.map_err(|error| self.failed("mount the disk of", &error))?;
        Ok(ProcessSeen::Started { pid: self.pid })
    }

    fn kill(&mut self) -> Result<ProcessSeen, EnvironmentError> {
        let Some(exit) = self.exit.take() else {
            return match self.generation {
                0 => Err(self.failed("kill", &"it has never been started")),
                _ => Ok(ProcessSeen::Gone(self.death.clone())),
            };
        };
        self.wanted = Wanted::BeDead;
        let killed = self.act("kill", "kill");
        match exit.recv_timeout(DEATH_WAIT) {
            Ok(code) => Ok(ProcessSeen::Gone(self.bury(code))),
            Err(RecvTimeoutError::Disconnected) => Ok(ProcessSeen::Gone(self.bury(137))),
            Err(RecvTimeoutError::Timeout) => {
                self.exit = Some(exit);
                killed?;
                Err(self.failed("kill", &"the engine has not reported its exit"))
            }
        }
    }

    fn terminate(&mut self) -> Result<(), EnvironmentError> {
        let signal = match &self.origin {
            Origin::Own(recipe) => recipe.stop_signal(&self.engine),
            _ => self
                .engine
                .inspect(&self.container)
                .ok()
                .and_then(|it| it["Config"]["StopSignal"].as_str().map(String::from)),
        };
        self.act(
            "stop",
            &format!("kill?signal={}", encoded(signal.as_deref().unwrap_or("SIGTERM"))),
        )?;
        self.wanted = Wanted::Stop;
        Ok(())
    }

    fn change_setting(&mut self, name: &str, value: &str) -> Result<(), EnvironmentError> {
        self.recreate("reconfigure", |recipe| {
            recipe.settings.insert(name.to_owned(), value.to_owned());
        })
    }

    fn shell(&self) -> Option<Arc<dyn NodeShell>> {
        let (container, data_directory) = match &self.origin {
            Origin::Own(recipe) => (recipe.name(), Some(format!("{FOLDER_INSIDE}/data"))),
            _ => (self.container.clone(), None),
        };
        let (engine, outlives_run) = (self.engine.clone(), matches!(self.origin, Origin::Service));
        Some(Arc::new(ContainerShell { engine, container, data_directory, outlives_run }))
    }

    fn wipe(&mut self) -> Result<(), EnvironmentError> {
        let what = "wipe the disk of";
        let emptied = match &self.origin {
            _ if self.exit.is_some() => return Err(self.failed(what, &"it is running")),
            Origin::Own(_) => empty(&self.folder),
            Origin::TemporaryService(volumes) if !volumes.is_empty() => {
                volumes.iter().try_for_each(Volume::empty)
            }
            Origin::TemporaryService(_) => {
                return Err(self.failed(what, &"it has no dedicated volume"));
            }
            Origin::Service => return Err(self.failed(what, &PROJECT_OUTLIVES_RUN)),
        };
        let emptied =
            emptied.and_then(|()| self.disks.iter_mut().try_for_each(|(_, disk)| disk.forget()));
        emptied.map_err(|error| self.failed(what, &error))
    }

    fn release_files(&mut self) -> Result<(), EnvironmentError> {
        let released = self.disks.iter_mut().try_for_each(|(_, disk)| disk.forget());
        released.map_err(|error| self.failed("release the disk of", &error))
    }

    fn add_disk(&mut self) -> Result<(), EnvironmentError> {
        let what = "create a disk for";
        let directories = match &self.origin {
            Origin::TemporaryService(volumes) if volumes.is_empty() => return Ok(()),
            Origin::TemporaryService(volumes) => {
                self.close_gate().map_err(|error| self.failed(what, &error))?;
                volumes
                    .iter()
                    .map(|volume| (volume.target.clone(), volume.source.clone()))
                    .collect()
            }
            _ => {
                self.recreate(what, |recipe| recipe.has_disk = true)?;
                vec![(FOLDER_INSIDE.to_owned(), self.folder.clone())]
            }
        };
        let is_volume = self.is_service();
        let disks = directories.into_iter().map(|(at, source)| {
            let disk = NodeDisk::new(&source)?;
            Ok((at, if is_volume { disk } else { disk.with_data_directory() }))
        });
        self.disks =
            disks.collect::<std::io::Result<_>>().map_err(|error| self.failed(what, &error))?;
        Ok(())
    }

    fn node_disks(&mut self) -> Vec<&mut NodeDisk> {
        self.disks.iter_mut().map(|(_, disk)| disk).collect()
    }

    fn set_disk(&mut self, disk: &Disk) -> Result<(), EnvironmentError> {
        for own in self.disks("configure the disk of")? {
            own.set(disk);
        }
        Ok(())
    }

    fn power_off(&mut self, survivors: &Survivors) -> Result<ProcessSeen, EnvironmentError> {
        let what = "power off";
        // A node without a disk stays up, since nobody would know to start it again.
        drop(self.disks(what)?);
        let seen = self.kill()?;
        // Where it was mounted is gone with the container's process.
        let lost = self.disks(what)?.try_for_each(|disk| disk.lose(survivors));
        lost.map_err(|error| self.failed(what, &error))?;
        Ok(seen)
    }

    fn pause(&mut self) -> Result<ProcessSeen, EnvironmentError> {
        // If a pause freezes a health check as it starts, the engine does not resume the container
        // until that check times out, by default after 30 s.
        let deadline = Instant::now() + EXEC_STARTS_WITHIN;
        while self.has_starting_exec() && Instant::now() < deadline {
            std::thread::sleep(EXEC_POLL);
        }
        self.clocks.without_held_waits(self.pid, || self.act("pause", "pause"))?;
        self.wanted = Wanted::Stand;
        Ok(ProcessSeen::Stopped { pid: self.pid })
    }

    fn resume(&mut self) -> Result<ProcessSeen, EnvironmentError> {
        self.wanted = Wanted::Run;
        // An earlier request may have timed out, and still have worked.
        if let Err(error) = self.act("resume", "unpause")
            && !matches!(self.state(), State { runs: true, stands: false, .. })
        {
            return Err(error);
        }
        Ok(ProcessSeen::Started { pid: self.pid })
    }

    fn set_clock(&mut self, which: Which, clock: &Clock) -> Result<(), EnvironmentError> {
        if let Origin::Service = self.origin {
            let reason = PROJECT_OUTLIVES_RUN.to_owned();
            return Err(EnvironmentError::Unsupported { what: "setting a clock", reason });
        }
        let set = self.clocks.set(which, clock, self.exit.as_ref().map(|_| self.pid));
        if *clock != Clock::default() {
            self.clocks.note_missing_warden();
        }
        set.map_err(|error| self.failed("set the clock of", &error))
    }

    fn follow_clocks(&mut self) {
        // If this fails, the container sends no filter, and the run lists that as not tested.
        self.follows_clocks = match self.origin {
            Origin::Own(_) => {
                self.recreate("follow the clocks of", |it| it.has_clock_faults = true).is_ok()
            }
            Origin::TemporaryService(_) => ContainerView::of(&self.engine, &self.container)
                .and_then(|container| gate::announce_clock_faults(&container))
                .is_ok(),
            Origin::Service => false,
        };
    }

    fn clock_ahead_ns(&self, which: Which) -> Option<i64> {
        self.exit.as_ref()?;
        self.clocks.ahead_ns(which, self.pid)
    }

    fn clock_remark(&self) -> Option<String> {
        self.clocks.remark()
    }

    fn death(&mut self) -> Option<Death> {
        let code = match self.exit.as_ref()?.try_recv() {
            Ok(code) => code,
            Err(TryRecvError::Empty) => return None,
            Err(TryRecvError::Disconnected) => 137,
        };
        self.drain_log();
        Some(self.bury(code))
    }

    fn look_after(&mut self, desk: &Arc<NewsDesk>) -> bool {
        let state = self.state();
        if !self.is_service() || !state.runs {
            return false;
        }
        match self.wanted {
            Wanted::Stop if state.pid == self.pid => false,
            Wanted::BeDead | Wanted::Stop => {
                let cause = self.act("kill", "kill").err().map(|error| error.to_string());
                let how = "others had started it while a fault held it down";
                let died = NodeEvent::Died(Death { cause, ..Death::new(Exit::Replaced, how) });
                desk.add(self.id, self.generation, died);
                false
            }
            Wanted::Stand if !state.stands => {
                // The end of the fault says so if this does not work.
                let _ = self.act("pause", "pause");
                let place = "paused-again-after-others-resumed-it".into();
                desk.add(self.id, self.generation, NodeEvent::Note(Note::Sometimes { place }));
                false
            }
            Wanted::Run | Wanted::Stand if state.pid != self.pid => {
                if let Some(exit) = self.exit.take() {
                    let code = exit.recv_timeout(DEATH_WAIT).unwrap_or(137);
                    self.drain_log();
                    let died = NodeEvent::Died(self.bury(code));
                    desk.add(self.id, self.generation, died);
                }
                // What cannot be taken up now is looked at again when it does anything else.
                self.start(desk).is_ok()
            }
            Wanted::Run | Wanted::Stand => false,
        }
    }

    fn local_process(&self) -> Option<i32> {
        Some(self.pid).filter(|pid| *pid > 0 && self.exit.is_some())
    }

    fn let_go(&mut self) {
        // Whoever started this process looks after it, too, and says what could not be done.
        let _ = match self.origin {
            Origin::Service => compose::set_right(&self.engine, &self.container).map_err(|_| ()),
            _ => self.kill().map(|_| self.drain_log()).map_err(|_| ()),
        };
    }
}
