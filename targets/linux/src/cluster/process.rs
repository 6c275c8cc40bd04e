//! Nodes as child processes: start, kill, pause, resume, and what they say.
//!
//! ```text
//!   controller --start--> nursery thread --fork, exec--> node     (in its network namespace)
//!        ^                                                |  |
//!        +--- news <--- status lines <--- stdout pipe ----+  +--- stderr pipe ---> stderr.log
//! ```
//!
//! Every node is a session of its own, so that a terminal's Ctrl-C does not reach it, and asks for
//! SIGKILL when its parent dies. The kernel counts the *thread* that forked as the parent: nodes
//! are therefore forked by one thread that lives as long as they do, never by a short-lived caller.
//!
//! What a node prints is hostile: lines and logs are bounded, see [`super::output`] and
//! [`super::log`].

use super::log::Copying;
use super::output::{NewsDesk, read_status};
use super::shared_memory::SharedMemory;
use super::shell::{LocalShell, NodeShell};
use crate::clock::{NodeClocks, SyncTarget, Which, follow};
use crate::disk::NodeDisk;
use crate::nursery::Nursery;
use crate::{relatives, sys};
use nix::errno::Errno;
use nix::sched::{CloneFlags, setns, unshare};
use nix::sys::prctl;
use nix::sys::signal::{Signal, kill};
use nix::sys::wait::{Id, WaitPidFlag, WaitStatus, waitid};
use nix::unistd::{Pid, getpid, getppid, sethostname, setsid};
use std::ffi::OsString;
use std::io;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};
use targets_core::child_exits::ChildExit;
use targets_core::environment::Death;
use targets_core::environment::{Clock, Disk, EnvironmentError, ProcessSeen};
use targets_core::links::NodeId;
use targets_core::node::LOSES_POWER;
use targets_core::node_settings::{NodeSettings, SETTINGS_VARIABLE, settings_variable};
use targets_core::persistence::Survivors;
use targets_core::{shortage, threads};

/// How long the kernel may take to stop, continue or bury a process: a thread that waits for a slow
/// disk cannot be stopped before the disk has answered.
const SIGNAL_WAIT: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_micros(200);

/// How a node's program is called: `program args... FILE`.
#[derive(Clone, Debug)]
pub struct Program {
    pub path: PathBuf,
    pub args: Vec<OsString>,
    pub environment: Vec<(OsString, OsString)>,
}

/// Why a node cannot be slowed down.
pub const NO_PACE: &str = "only local nodes and containers that the run starts can be slowed down";

/// Why a node cannot be deleted.
pub(crate) const NO_DELETION: &str = "only existing Kubernetes pods can be deleted";

/// Why a node has no disk that can fail.
pub const NO_DISKS: &str = "the node writes to this machine's disk";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Never,
    Running(Pid),
    Paused(Pid),
    Gone,
}

/// Where a node runs, if it does: the process of a [`Node`], or a container.
pub trait Place: std::fmt::Debug + Send {
    /// How often it has been started.
    fn generation(&self) -> u64;

    /// Starts the node, whose news go to the desk.
    fn start(&mut self, desk: &Arc<NewsDesk>) -> Result<ProcessSeen, EnvironmentError>;

    /// Kills the node and waits until it is gone.
    fn kill(&mut self) -> Result<ProcessSeen, EnvironmentError>;

    /// Asks the node to shut down, without waiting. [`Place::death`] reports its end.
    fn terminate(&mut self) -> Result<(), EnvironmentError> {
        let reason = "only local processes and containers support it".to_owned();
        Err(EnvironmentError::Unsupported { what: "stopping a node gracefully", reason })
    }

    /// Asks for the node to be replaced, without waiting. [`Place::death`] reports its end.
    fn delete(&mut self) -> Result<(), EnvironmentError> {
        Err(EnvironmentError::Unsupported { what: "deleting a node", reason: NO_DELETION.into() })
    }

    /// Why the last [`Place::delete`] will not happen, once.
    fn take_delete_refusal(&mut self) -> Option<String> {
        None
    }

    /// Whether an orchestrator counts the node as unavailable.
    fn is_unready(&self) -> bool {
        false
    }

    /// The unavailable replicas that are not nodes. Every node gives the whole cluster's count.
    fn other_replicas_down(&self) -> usize {
        0
    }

    /// The container that process faults hit, if the node can have several.
    fn container_name(&self) -> Option<String> {
        None
    }

    /// Lets the node start with this value of a setting from now on.
    fn change_setting(&mut self, _name: &str, _value: &str) -> Result<(), EnvironmentError> {
        let reason = "the run does not control how this node starts".to_owned();
        Err(EnvironmentError::Unsupported { what: "changing how a node starts", reason })
    }

    /// What runs commands on the node, if anything can.
    fn shell(&self) -> Option<Arc<dyn NodeShell>> {
        None
    }

    /// Lets a node that has never run take settings, commands and faults of its links.
    fn set_up(&mut self) -> Result<(), EnvironmentError> {
        Ok(())
    }

    /// See [`targets_core::environment::Environment::release_files`].
    fn release_files(&mut self) -> Result<(), EnvironmentError> {
        self.sync_real_disk()
    }

    /// Takes away everything that the node has written into folders of its own. Its configuration
    /// and its logs stay.
    fn wipe(&mut self) -> Result<(), EnvironmentError>;

    /// Stops all threads of the node.
    fn pause(&mut self) -> Result<ProcessSeen, EnvironmentError>;

    /// Lets the node go on.
    fn resume(&mut self) -> Result<ProcessSeen, EnvironmentError>;

    /// Whether the node has died by itself since this was last asked, and how.
    fn death(&mut self) -> Option<Death>;

    /// Lets the node's clocks go like this, also when it is started again.
    fn set_clock(&mut self, which: Which, clock: &Clock) -> Result<(), EnvironmentError>;

    /// How far the node's clocks are ahead of the true ones; nothing if nobody can see it.
    fn clock_ahead_ns(&self, which: Which) -> Option<i64>;

    /// What there is to be said about how the node reads its clocks.
    fn clock_remark(&self) -> Option<String> {
        None
    }

    /// Lets every program of the node have the node's clocks from its first instruction on. To be
    /// called before the first start.
    fn follow_clocks(&mut self) {}

    /// Gives the node a disk that can fail, from its first start on.
    fn add_disk(&mut self) -> Result<(), EnvironmentError> {
        Err(EnvironmentError::Unsupported { what: "making a disk fail", reason: NO_DISKS.into() })
    }

    /// The disks that [`Place::add_disk`] has given it.
    fn node_disks(&mut self) -> Vec<&mut NodeDisk> {
        Vec::new()
    }

    /// Lets the node's disk do this.
    fn set_disk(&mut self, disk: &Disk) -> Result<(), EnvironmentError> {
        let _ = disk;
        self.add_disk()
    }

    /// Begins a [`Place::power_off`] that takes long, so that several can run at once.
    fn about_to_power_off(&mut self) {}

    /// Whether its machine has yet to return from a power failure.
    fn is_booting(&self) -> bool {
        false
    }

    /// Makes the node's files durable, if they are on a real disk that can lose power.
    fn sync_real_disk(&mut self) -> Result<(), EnvironmentError> {
        Ok(())
    }

    /// Kills the node and takes the power from its disk.
    fn power_off(&mut self, survivors: &Survivors) -> Result<ProcessSeen, EnvironmentError> {
        let _ = survivors;
        self.add_disk()?;
        self.kill()
    }

    /// Others may have started or ended the node: sees to it that it does what the run wants, and
    /// tells the desk what they did. Says whether it is another process now.
    fn look_after(&mut self, desk: &Arc<NewsDesk>) -> bool {
        let _ = desk;
        false
    }

    /// The run is over.
    fn let_go(&mut self) {
        // A node that cannot be killed dies with the nursery, or with the process namespace.
        let _ = self.kill();
    }

    /// Its first process, if that runs on this machine.
    fn local_process(&self) -> Option<i32> {
        self.child().map(Pid::as_raw)
    }

    /// What an agent has seen of its children since the last call, if it runs on another machine.
    fn take_child_exits(&mut self) -> Vec<ChildExit> {
        Vec::new()
    }

    /// The process, if it is a child of ours.
    fn child(&self) -> Option<Pid> {
        None
    }
}

/// One node's place: its folder, its network, and its process if it has one.
#[derive(Debug)]
pub struct Node {
    id: NodeId,
    folder: PathBuf,
    network: Option<Arc<OwnedFd>>,
    program: Arc<Program>,
    nursery: Arc<Nursery>,
    clocks: Arc<NodeClocks>,
    follows_clocks: bool,
    settings: NodeSettings,
    disk: Option<NodeDisk>,
    /// Present with the disk, because only then can the node lose power.
    memory: Option<Arc<SharedMemory>>,
    state: State,
    death: Death,
    /// Counts starts, so that the last words of one process are not taken for its successor's.
    generation: u64,
    log: Option<Copying>,
}

impl Node {
    /// A node that has never run; its folder holds `node_file`.
    pub fn new(
        id: NodeId,
        folder: PathBuf,
        network: Option<Arc<OwnedFd>>,
        program: Arc<Program>,
        nursery: Arc<Nursery>,
    ) -> Self {
        let (state, death) = (State::Never, Death::without_status("never started"));
        Self {
            id,
            folder,
            network,
            program,
            nursery,
            clocks: Arc::default(),
            follows_clocks: false,
            settings: NodeSettings::new(),
            disk: None,
            memory: None,
            state,
            death,
            generation: 0,
            log: None,
        }
    }

    /// The process, if there is one.
    fn pid(&self) -> Option<Pid> {
        match self.state {
            State::Running(pid) | State::Paused(pid) => Some(pid),
            State::Never | State::Gone => None,
        }
    }

    fn sync_target(&self) -> Option<SyncTarget> {
        self.disk.as_ref().map(|disk| disk.sync_target(&self.folder))
    }

    fn signal(
        &self,
        what: &str,
        signal: Signal,
        awaited: WaitPidFlag,
    ) -> Result<Pid, EnvironmentError> {
        let pid = self.pid().ok_or_else(|| self.failed(what, "it is not running"))?;
        let _ = kill(pid, signal);
        // The state is looked at, not consumed: a death is left for `death` to find.
        let flags = awaited | WaitPidFlag::WEXITED | WaitPidFlag::WNOWAIT;
        match self.await_status(what, pid, flags)? {
            WaitStatus::Stopped(..) | WaitStatus::Continued(_) => Ok(pid),
            _ => Err(self.failed(what, "it has exited in the meantime")),
        }
    }

    fn await_status(
        &self,
        what: &str,
        pid: Pid,
        flags: WaitPidFlag,
    ) -> Result<WaitStatus, EnvironmentError> {
        let deadline = Instant::now() + SIGNAL_WAIT;
        loop {
            match waitid(Id::Pid(pid), flags | WaitPidFlag::WNOHANG) {
                Ok(WaitStatus::StillAlive) | Err(Errno::EINTR) => {}
                Ok(status) => return Ok(status),
                Err(errno) => return Err(self.failed(what, errno.desc())),
            }
            if Instant::now() > deadline {
                let waited = SIGNAL_WAIT.as_secs();
                let reason =
                    format!("process {pid} did not respond to the signal within {waited} s");
                return Err(self.failed(what, &reason));
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    /// Lets everything that the node has started feel what was done to the node.
    fn with_relatives(&self, what: &str, pid: Pid, signal: Signal) -> Result<(), EnvironmentError> {
        // Process 1 inherits all orphans, so without a child it need not search /proc.
        let flags = WaitPidFlag::WEXITED | WaitPidFlag::WNOHANG | WaitPidFlag::WNOWAIT;
        if getpid().as_raw() == 1 && waitid(Id::All, flags) == Err(Errno::ECHILD) {
            return Ok(());
        }
        let (network, proc) = (self.network.as_deref(), self.nursery.process_directory());
        match relatives::signal_all(&proc, pid, network, signal, SIGNAL_WAIT) {
            true => Ok(()),
            false => {
                Err(self.failed(what, "one of its child processes did not respond to the signal"))
            }
        }
    }

    fn bury(&mut self, status: WaitStatus) -> Death {
        self.death = match status {
            WaitStatus::Exited(_, code) => Death::with_code(code),
            WaitStatus::Signaled(_, signal, _) => Death::by_signal(signal as i32),
            other => Death::without_status(format!("{other:?}")),
        };
        self.state = State::Gone;
        self.death.clone()
    }

    fn drain_log(&mut self) {
        if let Some(log) = self.log.take() {
            log.drain();
        }
    }

    fn failed(&self, what: &str, reason: &str) -> EnvironmentError {
        EnvironmentError::Failed { what: format!("{what} {}", self.id), reason: reason.to_owned() }
    }

    /// The same for an error of one of our own system calls.
    fn call_failed(&self, what: &str, error: &io::Error) -> EnvironmentError {
        shortage::note(error, "starting a node or cutting its power");
        self.failed(what, &error.to_string())
    }
}

impl Place for Node {
    fn set_clock(&mut self, which: Which, clock: &Clock) -> Result<(), EnvironmentError> {
        let set = self.clocks.set(which, clock, self.pid().map(Pid::as_raw));
        set.map_err(|error| self.failed("set the clock of", &error.to_string()))
    }

    fn clock_ahead_ns(&self, which: Which) -> Option<i64> {
        self.clocks.ahead_ns(which, self.pid()?.as_raw())
    }

    fn clock_remark(&self) -> Option<String> {
        self.clocks.remark()
    }

    fn follow_clocks(&mut self) {
        self.follows_clocks = true;
    }

    fn add_disk(&mut self) -> Result<(), EnvironmentError> {
        let disk = NodeDisk::new(&self.folder).map(NodeDisk::with_data_directory);
        self.disk =
            Some(disk.map_err(|error| self.failed("create a disk for", &error.to_string()))?);
        let memory = SharedMemory::for_node(&self.nursery, &self.folder);
        self.memory =
            Some(memory.map_err(|error| self.call_failed("create shared memory for", &error))?);
        Ok(())
    }

    fn node_disks(&mut self) -> Vec<&mut NodeDisk> {
        self.disk.iter_mut().collect()
    }

    fn set_disk(&mut self, disk: &Disk) -> Result<(), EnvironmentError> {
        match &mut self.disk {
            Some(own) => own.set(disk),
            None => return Err(self.failed("configure the disk of", NO_DISKS)),
        }
        Ok(())
    }

    fn power_off(&mut self, survivors: &Survivors) -> Result<ProcessSeen, EnvironmentError> {
        let seen = self.kill()?;
        let lost = match &mut self.disk {
            Some(disk) => disk.lose(survivors).and_then(|()| disk.unmount(&self.nursery)),
            None => return Err(self.failed("power off", NO_DISKS)),
        };
        let lost =
            lost.and_then(|()| self.memory.iter().try_for_each(|it| it.clear(&self.nursery)));
        lost.map_err(|error| self.call_failed("power off", &error))?;
        Ok(seen)
    }

    fn generation(&self) -> u64 {
        self.generation
    }

    fn child(&self) -> Option<Pid> {
        self.pid()
    }

    fn start(&mut self, desk: &Arc<NewsDesk>) -> Result<ProcessSeen, EnvironmentError> {
        let program = &self.program;
        if let Some(pid) = self.pid() {
            return Err(self.failed("start", &format!("it is already running as process {pid}")));
        }
        if let Some(disk) = &mut self.disk {
            let mounted = disk.mount(&self.nursery);
            mounted.map_err(|error| self.call_failed("mount the disk of", &error))?;
        }
        let mut command = Command::new(&program.path);
        command.args(&program.args).arg(node_file(&self.folder)).current_dir(&self.folder);
        command.envs(program.environment.iter().map(|(name, value)| (name, value)));
        if self.disk.is_some() {
            command.env(LOSES_POWER, "1");
        }
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        command.envs(settings_variable(&self.settings).map(|it| (SETTINGS_VARIABLE, it)));
        let shared = self.memory.iter().try_for_each(|it| it.share_with(&mut command));
        shared.map_err(|error| self.call_failed("start", &error))?;
        let label = targets_core::node_names::installed().get(usize::from(self.id.0));
        prepare_child(&mut command, self.network.clone(), label.map(|label| label.name.as_str()));
        self.clocks.begin();
        let clocks = self.follows_clocks.then(|| Arc::clone(&self.clocks));
        let followed = follow(&mut command, clocks, self.sync_target());
        followed.map_err(|error| self.call_failed("intercept the calls of", &error))?;
        // Last, since the other steps before exec may need descriptors above that limit.
        crate::descriptor_limit::restore_for(&mut command);
        let mut child = self.nursery.run(move || command.spawn()).flatten().map_err(|error| {
            shortage::note(&error, "starting a node");
            self.failed("start", &format!("{}: {error}", program.path.display()))
        })?;
        let pid = Pid::from_raw(child.id().cast_signed());
        self.disk.iter_mut().for_each(|disk| disk.set_main_process(pid.as_raw()));
        self.state = State::Running(pid);
        self.generation += 1;
        desk.born(self.id, self.generation);
        let (stdout, stderr) = (child.stdout.take(), child.stderr.take());
        let streams = stdout.zip(stderr).ok_or_else(|| self.failed("start", "it has no pipes"))?;
        let log = self.folder.join("stderr.log");
        let (id, generation, desk) = (self.id, self.generation, Arc::clone(desk));
        let status = move || read_status(streams.0, id, generation, &desk);
        let readers = threads::try_spawn(&format!("{id} status"), status)
            .and_then(|()| Copying::stream(&format!("{id} stderr"), streams.1, &log))
            .map(|copying| self.log = Some(copying));
        if let Err(error) = readers {
            // A node that nobody listens to would block on its full pipe.
            self.kill()?;
            return Err(
                self.failed("start", &format!("cannot start a thread for its output: {error}"))
            );
        }
        if !self.follows_clocks {
            let applied = self.clocks.apply(pid.as_raw());
            applied.map_err(|error| self.failed("set the clock of", &error.to_string()))?;
        }
        Ok(ProcessSeen::Started { pid: pid.as_raw() })
    }

    fn kill(&mut self) -> Result<ProcessSeen, EnvironmentError> {
        let Some(pid) = self.pid() else {
            return match self.state {
                State::Never => Err(self.failed("kill", "it has never been started")),
                _ => Ok(ProcessSeen::Gone(self.death.clone())),
            };
        };
        // ESRCH cannot be: the process is ours and has not been waited for.
        let _ = kill(pid, Signal::SIGKILL);
        let status = self.await_status("kill", pid, WaitPidFlag::WEXITED)?;
        self.with_relatives("kill", pid, Signal::SIGKILL)?;
        Ok(ProcessSeen::Gone(self.bury(status)))
    }

    fn terminate(&mut self) -> Result<(), EnvironmentError> {
        let pid = self.pid().ok_or_else(|| self.failed("stop", "it is not running"))?;
        kill(pid, Signal::SIGTERM).map_err(|errno| self.failed("stop", errno.desc()))
    }

    fn change_setting(&mut self, name: &str, value: &str) -> Result<(), EnvironmentError> {
        self.settings.insert(name.to_owned(), value.to_owned());
        Ok(())
    }

    fn shell(&self) -> Option<Arc<dyn NodeShell>> {
        Some(Arc::new(LocalShell {
            directory: self.folder.clone(),
            network: self.network.clone(),
            disk: self.sync_target(),
            memory: self.memory.clone(),
            nursery: Arc::downgrade(&self.nursery),
            environment: self.program.environment.clone(),
        }))
    }

    fn wipe(&mut self) -> Result<(), EnvironmentError> {
        if self.pid().is_some() {
            return Err(self.failed("wipe the disk of", "it is running"));
        }
        empty(&self.folder).map_err(|error| self.failed("wipe the disk of", &error.to_string()))?;
        self.release_files()
    }

    fn release_files(&mut self) -> Result<(), EnvironmentError> {
        let forget = |disk: &mut NodeDisk| disk.forget().and_then(|()| disk.unmount(&self.nursery));
        let released = self.disk.as_mut().map_or(Ok(()), forget);
        released.map_err(|error| self.failed("unmount the disk of", &error.to_string()))
    }

    fn pause(&mut self) -> Result<ProcessSeen, EnvironmentError> {
        match self.state {
            State::Paused(pid) => return Ok(ProcessSeen::Stopped { pid: pid.as_raw() }),
            State::Never | State::Gone => return Err(self.failed("pause", "it is not running")),
            State::Running(_) => {}
        }
        let pid = self.signal("pause", Signal::SIGSTOP, WaitPidFlag::WSTOPPED)?;
        self.with_relatives("pause", pid, Signal::SIGSTOP)?;
        self.state = State::Paused(pid);
        Ok(ProcessSeen::Stopped { pid: pid.as_raw() })
    }

    fn resume(&mut self) -> Result<ProcessSeen, EnvironmentError> {
        let pid = match self.state {
            State::Running(pid) => return Ok(ProcessSeen::Started { pid: pid.as_raw() }),
            State::Never | State::Gone => return Err(self.failed("resume", "it is not running")),
            State::Paused(pid) => pid,
        };
        // A script must not find its server stopped.
        let relatives = self.with_relatives("resume", pid, Signal::SIGCONT);
        self.signal("resume", Signal::SIGCONT, WaitPidFlag::WCONTINUED)?;
        relatives?;
        self.state = State::Running(pid);
        Ok(ProcessSeen::Started { pid: pid.as_raw() })
    }

    fn death(&mut self) -> Option<Death> {
        let pid = self.pid()?;
        let flags = WaitPidFlag::WEXITED | WaitPidFlag::WNOHANG;
        let status = waitid(Id::Pid(pid), flags).ok()?;
        if status == WaitStatus::StillAlive {
            return None;
        }
        // What it leaves behind would be in its successor's way.
        let _ = self.with_relatives("bury", pid, Signal::SIGKILL);
        self.drain_log();
        Some(self.bury(status))
    }

    fn let_go(&mut self) {
        // A node that cannot be killed dies with the nursery, or with the process namespace.
        let _ = self.kill();
        self.drain_log();
    }
}

/// Takes away the folders in a node's folder; files stay.
pub fn empty(folder: &Path) -> io::Result<()> {
    for entry in std::fs::read_dir(folder)? {
        let entry = entry?;
        // Not followed: a link would lead out of what is ours.
        if entry.file_type()?.is_dir() {
            std::fs::remove_dir_all(entry.path())?;
        }
    }
    Ok(())
}

/// The file that tells a node who it is.
pub const NODE_FILE: &str = crate::disk::NODE_FILE;

/// The path of that file.
pub fn node_file(folder: &Path) -> PathBuf {
    folder.join(NODE_FILE)
}

/// What happens in a child between fork and exec: system calls only.
fn prepare_child(
    command: &mut Command,
    network: Option<Arc<OwnedFd>>,
    host_name: Option<&'static str>,
) {
    let parent = getpid();
    sys::between_fork_and_exec(command, move || {
        if let Some(namespace) = &network {
            setns(namespace, CloneFlags::CLONE_NEWNET)?;
            // Mounts of its own show which socket files it uses. Otherwise access times have to do.
            let _ = unshare(CloneFlags::CLONE_NEWNS);
            // Never without a namespace of its own: that would rename the machine.
            if let Some(name) = host_name.filter(|_| unshare(CloneFlags::CLONE_NEWUTS).is_ok()) {
                sethostname(name)?;
            }
        }
        setsid()?;
        sys::drop_capabilities();
        prctl::set_no_new_privs()?;
        prctl::set_pdeathsig(Signal::SIGKILL)?;
        // A parent that died before the last line has left us to another.
        if getppid() == parent { Ok(()) } else { Err(io::Error::from(Errno::ECHILD)) }
    });
}

/// Buries orphans: process 1 inherits the children of nodes that died. Its own children share its
/// session and are left to whoever started them; nodes and their children are sessions of their
/// own.
pub(crate) fn bury_orphans(nodes: &[Box<dyn Place>]) {
    let flags = WaitPidFlag::WEXITED | WaitPidFlag::WNOHANG;
    while let Ok(status) = waitid(Id::All, flags | WaitPidFlag::WNOWAIT) {
        let Some(pid) = status.pid() else { return };
        let is_node = nodes.iter().any(|node| node.child() == Some(pid));
        let is_ours = sys::session_of(pid) == sys::session_of(getpid());
        if is_node || is_ours || waitid(Id::Pid(pid), flags).is_err() {
            return;
        }
    }
}
