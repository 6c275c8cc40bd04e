//! Observes how the descendants of nodes end, without privileges and without tracing them.
//!
//! Process ids are handed out in order, so new processes are found without a search of `/proc`. A
//! pidfd then signals the end of each. Before Linux 6.15, its status can be read only until its
//! parent has waited for it. Where the kernel's process events are available, they supply that
//! status, and the processes that end between two scans. Otherwise, the counters of the parent show
//! that such a process has existed.

use super::clock::open_process;
use super::process_events::{ProcessEvent, ProcessEvents};
use super::process_sockets::Sockets;
use super::process_stat::ProcessStat;
use super::sys;
use checkers_core::history::model::Exit;
use nix::poll::{PollFd, PollFlags, poll};
use nix::sys::resource::{Resource, getrlimit};
use parking_lot::{Mutex, MutexGuard};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::fs::FileExt;
use std::sync::Arc;
use targets_core::child_exits::{
    ChildExit, ChildExits, CommandHash, PermanentChildren, SocketUse, decode_wait_status,
};
use targets_core::links::NodeId;

/// Without process events, the status of a process that lives for less than this may be lost.
const SCAN_INTERVAL_MS: u8 = 5;

/// The counters of a process are read once in so many scans.
const SCANS_PER_COUNT: u64 = 10;

/// One scan tries so many new ids at most. That also bounds it when the ids wrap around.
const NEW_IDS_MAX: i32 = 4096;

/// A new process usually executes another program soon. Its name is read in so many scans, and
/// later once in as many.
const SCANS_OF_NEW_PROCESS: u64 = 200;

/// Sockets are costly to read, so a process is inspected only in about its first minute.
const SCANS_WITH_SOCKETS: u64 = 12_000;

/// The zombies of other users show a status of 0, so their parent gets so many scans to wait for
/// them. The first process of a container may never do that.
const SCANS_OF_ZOMBIE: u64 = 200;

/// A handle of the observing thread, which ends with the last one.
#[derive(Clone, Debug)]
pub struct ChildWatch(Arc<Mutex<State>>);

#[derive(Debug)]
struct State {
    /// By their ids in `/proc`, which may be of an outer namespace.
    processes: BTreeMap<i32, Watched>,
    /// Leaves most file descriptors to the run.
    descriptors_max: usize,
    events: Option<ProcessEvents>,
    load_average: File,
    /// The last id at each of the previous two scans. Each id is tried twice, because it exists a
    /// moment before its process.
    scanned: [i32; 2],
    /// Start scripts run many brief commands, whose results the script itself acts on.
    serving: BTreeSet<NodeId>,
    exits: ChildExits,
    permanent: BTreeMap<NodeId, PermanentChildren>,
}

#[derive(Debug)]
struct Watched {
    node: NodeId,
    /// Without one, scans look for its end in `/proc`.
    descriptor: Option<Arc<OwnedFd>>,
    is_child: bool,
    program: String,
    command: Option<CommandHash>,
    sockets: SocketUse,
    /// It identifies a server whose command line differs at each start, and a worker that its
    /// server has forked.
    listening_port: Option<u16>,
    /// Since it was found, or since it ended.
    scans: u64,
    end_unix_us: Option<i64>,
    /// From an event, or from its zombie.
    status: Option<i32>,
    /// The last reading of [`ProcessStat::children_page_faults`] while its node was serving.
    children_page_faults: Option<u64>,
    /// Its children that scans have found, and whether each was gone at that reading.
    known_children: BTreeMap<i32, bool>,
}

impl ChildWatch {
    /// Starts the thread.
    pub fn start() -> io::Result<Self> {
        let mut state = State {
            processes: BTreeMap::new(),
            events: ProcessEvents::open(),
            descriptors_max: (getrlimit(Resource::RLIMIT_NOFILE)?.0 / 4) as usize,
            load_average: File::open("/proc/loadavg")?,
            scanned: [0; 2],
            serving: BTreeSet::new(),
            exits: ChildExits::default(),
            permanent: BTreeMap::new(),
        };
        state.scanned = [state.last_id().ok_or(io::ErrorKind::InvalidData)?; 2];
        let state = Arc::new(Mutex::new(state));
        let weak = Arc::downgrade(&state);
        targets_core::threads::try_spawn("children", move || {
            while let Some(state) = weak.upgrade() {
                Self(state).observe_once();
            }
        })?;
        Ok(Self(state))
    }

    /// Observes the present and future descendants of these processes of a node.
    pub fn follow(&self, node: NodeId, pids: &[i32]) {
        let mut state = self.lock();
        state.serving.remove(&node);
        // A child may be listed before its parent.
        for &pid in pids.iter().chain(pids) {
            state.adopt(pid, Some(node));
        }
        // In a namespace of the run's own, they are among the ids since then.
        let last = state.last_id().unwrap_or(0);
        let first = pids.iter().min().map_or(last, |first| (last - NEW_IDS_MAX).max(*first));
        let is_own_proc =
            || fs::read_link("/proc/self").is_ok_and(|it| *it == *std::process::id().to_string());
        let listed =
            fs::read_dir("/proc").into_iter().filter(|_| is_own_proc()).flatten().flatten();
        let listed = listed.filter_map(|entry| entry.file_name().to_str()?.parse().ok());
        listed.chain(first..=last).for_each(|pid| state.adopt(pid, None));
    }

    /// From now on, a child that ends before any scan has found it counts as a lost status.
    pub fn node_serves(&self, node: NodeId) {
        let State { serving, processes, permanent, .. } = &mut *self.lock();
        serving.insert(node);
        let permanent = permanent.entry(node).or_default();
        for (id, process) in processes.iter_mut().filter(|(_, it)| it.node == node && it.is_child) {
            process.identify(*id);
            for identity in process.identities() {
                permanent.add_running(identity);
                permanent.add_socket_use(identity, process.sockets);
            }
        }
        permanent.node_serves();
    }

    /// To be called before a node is killed, which ends its processes in no particular way.
    pub fn forget(&self, node: NodeId) {
        self.lock().processes.retain(|_, process| process.node != node);
    }

    /// Adds an exit that was observed on another host.
    pub(crate) fn add_exit(&self, node: NodeId, exit: ChildExit) {
        self.lock().exits.add(node, exit);
    }

    /// The exits since the last call.
    pub fn take_exits(&self) -> ChildExits {
        std::mem::take(&mut self.lock().exits)
    }

    /// See [`ChildExits::take_permanent_errors`].
    pub fn take_permanent_errors(&self) -> Vec<(NodeId, ChildExit)> {
        self.lock().exits.take_permanent_errors()
    }

    fn observe_once(&self) {
        let living = self.lock().living_processes();
        let mut polled =
            Vec::from_iter(living.iter().map(|(_, it)| PollFd::new(it.as_fd(), PollFlags::POLLIN)));
        // An interrupted wait only makes this scan early.
        let _ = poll(&mut polled, SCAN_INTERVAL_MS);
        let mut state = self.lock();
        for ((id, _), _) in living.iter().zip(&polled).filter(|(_, it)| it.any() == Some(true)) {
            if let Some(process) = state.processes.get_mut(id) {
                process.note_end();
            }
        }
        state.receive_events();
        state.collect_exits();
        state.adopt_new_processes();
        state.report_missed_children();
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock()
    }
}

impl State {
    fn living_processes(&self) -> Vec<(i32, Arc<OwnedFd>)> {
        let living = self.processes.iter().filter(|(_, it)| it.end_unix_us.is_none());
        living.filter_map(|(id, it)| Some((*id, it.descriptor.clone()?))).collect()
    }

    fn collect_exits(&mut self) {
        let (has_events, mut ended) = (self.events.is_some(), Vec::new());
        for (id, process) in &mut self.processes {
            ended.extend(process.update(*id, has_events).map(|exit| (*id, exit)));
        }
        for (id, mut exit) in ended {
            let Some(process) = self.processes.remove(&id).filter(|it| it.is_child) else {
                continue;
            };
            let permanent = self.permanent.entry(process.node).or_default();
            for identity in process.identities() {
                permanent.add_socket_use(identity, process.sockets);
                let known = permanent.add_exit(Some(identity), exit.exit);
                exit.permanent_command = exit.permanent_command.or(known);
            }
            let others_have_sockets = || {
                let mut others = self.processes.iter().filter(|(_, it)| it.node == process.node);
                // The loop may have started the same command again.
                others.any(|(id, _)| {
                    command_hash(*id) != process.command && Sockets::opened_by(*id).is_some()
                })
            };
            exit.is_helper = exit
                .permanent_command
                .is_some_and(|command| permanent.is_helper(command, others_have_sockets));
            self.exits.add(process.node, exit);
        }
    }

    fn receive_events(&mut self) {
        while let Some(event) = self.events.as_ref().and_then(ProcessEvents::receive) {
            match event {
                ProcessEvent::Fork { parent, child } => {
                    let Some(parent) = self.processes.get(&parent) else { continue };
                    let new = Watched::new(parent.node, true, parent.program.clone());
                    self.processes.entry(child).or_insert(new);
                }
                ProcessEvent::Exec { process } => {
                    let Some(it) = self.processes.get_mut(&process) else { continue };
                    let by_origin = || format!("started by {}", it.program);
                    (it.program, it.status) =
                        (program_name(process).unwrap_or_else(by_origin), None);
                    (it.command, it.listening_port) = (command_hash(process), None);
                    it.sockets = SocketUse::None;
                }
                ProcessEvent::Exit { process, status } => {
                    self.processes.entry(process).and_modify(|it| it.status = Some(status));
                }
                ProcessEvent::Overflow => self.report_dropped_events(),
                ProcessEvent::Thread { .. } => {}
            }
        }
    }

    /// The events may have been those of any node's children.
    fn report_dropped_events(&mut self) {
        let unix_us = jiff::Timestamp::now().as_microsecond();
        for node in BTreeSet::from_iter(self.processes.values().map(|process| process.node)) {
            let program = "any that ended while process events were dropped".to_owned();
            self.exits.add(node, lost_exit(program, unix_us));
        }
    }

    fn report_missed_children(&mut self) {
        for (id, process) in self.processes.iter_mut().filter(|_| self.events.is_none()) {
            if process.scans.is_multiple_of(SCANS_PER_COUNT)
                && process.has_missed_child(*id, self.serving.contains(&process.node))
            {
                // A node's first process was found before it became the user's program.
                let parent = program_name(*id).unwrap_or_else(|| process.program.clone());
                let program = format!("started by {parent}");
                let unix_us = jiff::Timestamp::now().as_microsecond();
                self.exits.add(process.node, lost_exit(program, unix_us));
            }
        }
    }

    /// The id that our namespace has handed out last (proc_loadavg(5)).
    fn last_id(&self) -> Option<i32> {
        let mut bytes = [0; 128];
        let length = self.load_average.read_at(&mut bytes, 0).ok()?;
        str::from_utf8(&bytes[..length]).ok()?.split_whitespace().last()?.parse().ok()
    }

    fn adopt_new_processes(&mut self) {
        let Some(last) = self.last_id() else { return };
        let [earlier, previous] = self.scanned;
        self.scanned = [previous, last];
        let scanned = if earlier > last { 0 } else { earlier };
        if !self.processes.is_empty() {
            (scanned.max(last - NEW_IDS_MAX) + 1..=last).for_each(|pid| self.adopt(pid, None));
        }
    }

    /// Without a node, a process is adopted only if its parent or its session's leader is known.
    fn adopt(&mut self, pid: i32, node: Option<NodeId>) {
        // This fails for the id of a thread.
        let Ok((descriptor, id)) = open_process(pid) else { return };
        if node.is_none() && self.processes.get(&id).is_some_and(|it| it.descriptor.is_some()) {
            return;
        }
        let Some(stat) = ProcessStat::of(id) else { return };
        let ancestors = [stat.parent, stat.session].into_iter().filter(|it| *it != id);
        let of_ancestor =
            ancestors.filter_map(|it| self.processes.get(&it)).map(|it| it.node).next();
        let Some(node) = node.or(of_ancestor) else { return };
        if let (Some(parent), None) = (self.processes.get_mut(&stat.parent), &self.events) {
            parent.known_children.insert(id, false);
        }
        let has_room = self.processes.len() < self.descriptors_max;
        let create = || Watched::new(node, false, program_name(id).unwrap_or(stat.name));
        let process = self.processes.entry(id).or_insert_with(create);
        process.is_child |= of_ancestor.is_some();
        process.descriptor = has_room.then(|| Arc::new(descriptor));
    }
}

impl Watched {
    fn new(node: NodeId, is_child: bool, program: String) -> Self {
        Self {
            node,
            descriptor: None,
            is_child,
            program,
            command: None,
            sockets: SocketUse::None,
            listening_port: None,
            scans: 0,
            end_unix_us: None,
            status: None,
            children_page_faults: None,
            known_children: BTreeMap::new(),
        }
    }

    /// Whether it has waited for a child since the last call, although no known one has ended.
    fn has_missed_child(&mut self, id: i32, is_serving: bool) -> bool {
        let count = ProcessStat::of(id).filter(|_| is_serving).map(|it| it.children_page_faults);
        let previous = std::mem::replace(&mut self.children_page_faults, count);
        let mut is_explained = false;
        // A child that ends just after the reading explains the next one.
        self.known_children.retain(|child, was_gone| {
            let is_gone = ProcessStat::of(child).is_none_or(|it| it.state == 'X');
            is_explained |= is_gone;
            !std::mem::replace(was_gone, is_gone)
        });
        previous.is_some() && count > previous && !is_explained
    }

    fn identify(&mut self, id: i32) {
        let had_command = self.command.is_some();
        self.command = command_hash(id).or(self.command);
        // Until it executed a program, any child of a server looked like a worker.
        if self.command.is_some() && !had_command {
            (self.sockets, self.listening_port) = (SocketUse::None, None);
        }
        if self.sockets > SocketUse::Connects || self.scans >= SCANS_WITH_SOCKETS {
            return;
        }
        if self.command.is_none() {
            // A worker has its server's listener from the start, so later scans need not look.
            let inherited = (self.scans < SCANS_OF_NEW_PROCESS).then(|| Sockets::inherited_by(id));
            self.listening_port = inherited.flatten().and_then(|it| it.listening_port());
            self.sockets =
                self.listening_port.map_or(SocketUse::None, |_| SocketUse::SharesListener);
        } else if let Some(sockets) = Sockets::opened_by(id) {
            self.listening_port = sockets.listening_port();
            let listens = self.listening_port.is_some() || sockets.has_unix_listener();
            self.sockets = if listens { SocketUse::Listens } else { SocketUse::Connects };
        }
    }

    /// What stays the same when it is started again.
    fn identities(&self) -> impl Iterator<Item = CommandHash> {
        // A worker's successful exit says nothing about its server.
        let of_worker = CommandHash::from(self.command.is_none()) << u16::BITS;
        let port = self.listening_port.map(|port| CommandHash::from(port) | of_worker);
        self.command.into_iter().chain(port)
    }

    fn note_end(&mut self) {
        (self.end_unix_us, self.scans) = (Some(jiff::Timestamp::now().as_microsecond()), 0);
    }

    /// Returns its exit, once no more can be learned about that.
    fn update(&mut self, id: i32, has_events: bool) -> Option<ChildExit> {
        self.scans += 1;
        let Some(unix_us) = self.end_unix_us else {
            let is_due = self.scans < SCANS_OF_NEW_PROCESS
                || self.scans.is_multiple_of(SCANS_OF_NEW_PROCESS)
                || self.status.is_some();
            if is_due
                && self.is_child
                && let Some(program) = program_name(id)
            {
                self.program = program;
            }
            // Servers such as Redis and nginx rewrite their command line once they have started.
            if self.is_child
                && (self.scans.is_power_of_two() || self.scans.is_multiple_of(SCANS_OF_NEW_PROCESS))
            {
                self.identify(id);
            }
            if is_due
                && self.descriptor.is_none()
                && ProcessStat::of(id).is_none_or(|it| it.is_dead())
            {
                self.note_end();
            }
            return None;
        };
        let zombie = ProcessStat::of(id).filter(ProcessStat::is_dead).map(|it| it.wait_status);
        let kept = self.descriptor.as_ref().and_then(|it| sys::wait_status_of(it.as_fd()));
        self.status = kept.or(self.status.max(zombie));
        // The event of an exit comes a moment after the parent was woken.
        let may_learn_more = self.status.map_or(has_events, |it| it == 0 && zombie.is_some());
        if may_learn_more && self.scans < SCANS_OF_ZOMBIE {
            return None;
        }
        let exit = self.status.map_or(Exit::Unknown, decode_wait_status);
        Some(ChildExit { exit, ..lost_exit(std::mem::take(&mut self.program), unix_us) })
    }
}

fn lost_exit(program: String, unix_us: i64) -> ChildExit {
    ChildExit { program, exit: Exit::Unknown, unix_us, permanent_command: None, is_helper: false }
}

/// Nothing for a process that has only forked, such as the handler of a connection: it has the
/// command line of its parent.
pub fn command_hash(id: i32) -> Option<CommandHash> {
    ProcessStat::of(id).filter(|stat| stat.has_executed)?;
    let line = fs::read(format!("/proc/{id}/cmdline")).ok().filter(|line| !line.is_empty())?;
    let mut hasher = DefaultHasher::new();
    line.hash(&mut hasher);
    Some(hasher.finish())
}

/// The file name of the executable of the process with this id in `/proc`.
pub fn program_name(id: i32) -> Option<String> {
    match fs::read_link(format!("/proc/{id}/exe")) {
        Ok(path) => Some(path.file_name()?.to_string_lossy().into_owned()),
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {
            ProcessStat::of(id).map(|stat| stat.name)
        }
        Err(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::{ChildWatch, Exit, NodeId};
    use std::process::{Command, Stdio};
    use std::time::Duration;
    use test_support::prerequisite::{Prerequisite, require_command};

    #[test]
    fn only_the_children_of_a_followed_process_are_reported() {
        // Nothing waits for the child, so every kernel keeps its status.
        let [mut stranger, mut node] = ["BUS", "SEGV"].map(|signal| {
            let script = format!("ulimit -c 0; sh -c 'sleep 0.1; kill -{signal} $$' & exec cat");
            Command::new("sh").args(["-c", &script]).stdin(Stdio::piped()).spawn().unwrap()
        });
        let watch = ChildWatch::start().unwrap();
        watch.follow(NodeId(2), &[node.id().cast_signed()]);
        let crashes = (0..100).find_map(|_| {
            std::thread::sleep(Duration::from_millis(200));
            let mut exits =
                Vec::from_iter(watch.take_exits().iter().map(|(node, it)| (node, it.exit)));
            exits.retain(|(_, exit)| *exit != Exit::Unknown);
            (!exits.is_empty()).then_some(exits)
        });
        assert!(stranger.wait().unwrap().success() && node.wait().unwrap().success());
        assert_eq!(crashes.unwrap(), [(NodeId(2), Exit::Signal(11))]);
    }

    #[test]
    fn a_child_that_no_scan_has_found_is_noticed_once_its_node_serves() {
        use std::io::{Read, Write};
        let mut command = Command::new("sh");
        command.args(["-c", "while read _; do sh -c :; echo; done"]);
        let mut node = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let id = node.id().cast_signed();
        let mut process = super::Watched::new(NodeId(0), false, String::new());
        let mut is_missed = |children, is_known: bool, is_serving| {
            for _ in 0..children {
                node.stdin.as_mut().unwrap().write_all(b"\n").unwrap();
                node.stdout.as_mut().unwrap().read_exact(&mut [0]).unwrap();
            }
            process.known_children.extend(is_known.then_some((i32::MAX, false)));
            process.has_missed_child(id, is_serving)
        };
        assert!(!is_missed(1, false, false) && !is_missed(1, false, true), "it was starting");
        assert!(!is_missed(1, true, true) && !is_missed(0, false, true));
        assert!(is_missed(1, false, true) && !is_missed(0, false, true));
        node.wait().unwrap();
    }

    #[test]
    fn events_report_every_short_lived_child_without_a_pidfd() {
        let probe = "grep -q cn_proc /proc/net/connector && [ $(id -u) = 0 ] && \
            [ $(stat -Lc %i /proc/self/ns/pid) = 4026531836 ]";
        if !require_command(Prerequisite::ProcessEvents, &["sh", "-c", probe]) {
            return;
        }
        let watch = ChildWatch::start().unwrap();
        watch.lock().descriptors_max = 0;
        let script = "ulimit -c 0; read _; for _ in 1 2 3 4 5; do sh -c 'kill -SEGV $$'; done; :";
        let mut node =
            Command::new("sh").args(["-c", script]).stdin(Stdio::piped()).spawn().unwrap();
        watch.follow(NodeId(0), &[node.id().cast_signed()]);
        assert!(node.wait().unwrap().success());
        let mut exits = Vec::new();
        for _ in 0..400 {
            exits.extend(watch.take_exits().iter().map(|(_, it)| it.exit));
            if exits.len() < 5 {
                std::thread::sleep(Duration::from_millis(50));
            }
        }
        assert_eq!(exits, [Exit::Signal(11); 5]);
    }
}
