//! The end of the lines on a host: it has a node of its own, and does with it what a controller
//! does with the nodes of its machine.

use super::container::Container;
use super::links::Helper;
use super::listener::Listeners;
use super::logs::NodeLog;
use super::policy::Policy;
use super::probes::Probes;
use super::records::Records;
use super::running::RunningService;
use super::shared_directory;
use super::words::{
    Answer, BEATS, Order, PATIENCE, Part, PodPart, Said, Service, Told, ear_of, say,
};
use super::{command, discovery, survey, unsynced_marker};
use crate::{Facts, LEASE, Ready};
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use std::collections::BTreeSet;
use std::ffi::OsString;
use std::io::{self, Read, Write};
use std::net::SocketAddr;
use std::os::fd::AsFd;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr as LocalAddress, UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use targets_core::environment::{EnvironmentError, NodeEvent};
use targets_core::node::parse_status;
use targets_core::threads;
use targets_linux::child_watch::ChildWatch;
use targets_linux::clock::{self, Which};
use targets_linux::cluster::output::NewsDesk;
use targets_linux::cluster::port_probe::reacts_to_close;
use targets_linux::cluster::process::{self, Node, Place, Program};
use targets_linux::cluster::shell::{NodeCommand, PortCheck};
use targets_linux::interfaces::own_addresses;
use targets_linux::nursery::Nursery;
use targets_linux::sys::monotonic_ns;

/// Longer than any order may take.
const STUCK_AFTER: Duration = Duration::from_secs(70);

/// How often a node is looked after while nobody says anything.
const LOOK_EVERY_MS: u16 = 4;

/// The name under which a run holds a host. It is the kernel's, and goes with the agent.
const LOCK: &[u8] = b"tribunal host";
const CONTAINER_LOCK: &[u8] = b"tribunal container";
const LOCK_WITHIN: Duration = Duration::from_secs(2);

/// A run waits for this holder of the lock, so that `heal` cannot fail the next test of a suite.
const HEALER: &str = "tribunal heal";
const HEALED_WITHIN: Duration = Duration::from_secs(60);
static IS_HEALING: AtomicBool = AtomicBool::new(false);

/// The environment variable that marks processes of a run, as `tribunal heal` looks for it.
const RUN_TAG: &str = "TRIBUNAL_RUN";

/// Obeys a controller until it ends, or is silent for longer than its lease. Then the node ends
/// with this process, and so does what was done to links.
///
/// # Errors
/// Why it cannot begin.
pub fn serve(with_links: bool) -> Result<(), String> {
    serve_within(LOCK, with_links, None)
}

/// The same as root, within the policy of this file.
///
/// # Errors
/// Why it cannot begin.
pub fn serve_with_policy(path: &Path) -> Result<(), String> {
    let policy = Policy::read(path).map_err(|error| error.to_string())?;
    serve_within(LOCK, policy.grants().links, Some(policy))
}

/// The same for the processes of a container, beside the agent for its pod's network.
pub fn serve_container() -> Result<(), String> {
    serve_within(CONTAINER_LOCK, false, None)
}

/// Whether the agent for a container's processes, or else the other one, is serving a run here.
pub fn is_agent_running(of_container: bool) -> bool {
    let address =
        LocalAddress::from_abstract_name(if of_container { CONTAINER_LOCK } else { LOCK });
    address.and_then(|address| UnixStream::connect_addr(&address)).is_ok()
}

fn serve_within(lock_name: &[u8], with_links: bool, policy: Option<Policy>) -> Result<(), String> {
    let connection = std::env::var("SSH_CONNECTION").ok();
    let _lock = lock(lock_name, connection.as_deref())?;
    let (helper, lacks_links) = match with_links.then(Helper::start) {
        None => {
            (None, policy.as_ref().map(|_| "the host's policy does not allow \"links\"".to_owned()))
        }
        Some(Ok(helper)) => (Some(helper), None),
        Some(Err(why)) => (None, Some(why)),
    };
    let ready = Ready {
        ready: env!("CARGO_PKG_VERSION").to_owned(),
        connection,
        lacks_links,
        lacks_clocks: clock::missing(),
        facts: facts(),
    };
    let mut agent = Agent { helper, policy, seat: None };
    say(&ready);
    // A service may take long to start again: the host is heard all the same.
    threads::spawn("beat", || {
        loop {
            std::thread::sleep(LEASE / BEATS);
            say(&Said::Here);
        }
    });
    let (turn, turns) = std::sync::mpsc::channel();
    threads::spawn("watchdog", move || {
        // An agent that hangs would keep its faults for ever. Its end undoes them.
        let error =
            std::iter::repeat_with(|| turns.recv_timeout(STUCK_AFTER)).find_map(Result::err);
        if error == Some(std::sync::mpsc::RecvTimeoutError::Timeout) {
            targets_linux::sys::exit_now(1);
        }
    });
    let mut input = Input::default();
    let mut heard = Instant::now();
    while let Ok(lines) = input.lines() {
        let _ = turn.send(());
        for line in lines {
            // What is no order of ours is no order.
            if let Ok(Told { id, order }) = serde_json::from_slice(&line)
                && let Some(answer) = agent.obey(id, order).transpose()
            {
                say(&Said::Answer { id, answer });
            }
            // An order may have taken long, and what came meanwhile has still to be read.
            heard = Instant::now();
        }
        // Only after reading: news may take long, and that is no silence of the controller's.
        if heard.elapsed() > PATIENCE {
            break;
        }
        agent.tell_news();
    }
    Ok(())
}

fn facts() -> Facts {
    let folder = std::env::var_os("HOME").map_or_else(|| PathBuf::from("/"), PathBuf::from);
    let disk = nix::sys::statvfs::statvfs(&folder);
    let user = nix::unistd::User::from_uid(nix::unistd::geteuid()).ok().flatten();
    let kernel = std::fs::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default();
    Facts {
        user: user.map_or_else(|| "an unknown user".to_owned(), |user| user.name),
        kernel: kernel.trim().to_owned(),
        free_bytes: disk.map_or(0, |disk| disk.blocks_available() * disk.fragment_size()),
        wall_ms: crate::wall_ms(),
        ..Facts::default()
    }
}

/// One run at a time: whoever comes second is told who was first.
fn lock(name: &[u8], connection: Option<&str>) -> Result<UnixListener, String> {
    let refuse = |error: io::Error| format!("cannot lock the host: {error}");
    let address = LocalAddress::from_abstract_name(name).map_err(refuse)?;
    // The agent of the run before ends a moment after its controller.
    let began = Instant::now();
    let patience = |holder: &str| if holder == HEALER { HEALED_WITHIN } else { LOCK_WITHIN };
    while lock_holder(&address).is_some_and(|holder| began.elapsed() < patience(&holder)) {
        say(&Said::Here);
        std::thread::sleep(Duration::from_millis(50));
    }
    match UnixListener::bind_addr(&address) {
        Ok(listener) => {
            let user = std::env::var("USER").unwrap_or_else(|_| "somebody".to_owned());
            let from = connection.and_then(|c| c.split(' ').next()).unwrap_or("this host");
            let since = std::time::SystemTime::now();
            let text = format!("{user}, from {from}");
            let ear = listener.try_clone().map_err(refuse)?;
            threads::spawn("claim", move || {
                for caller in ear.incoming().flatten() {
                    let ago = since.elapsed().unwrap_or_default().as_secs();
                    let holder = match IS_HEALING.load(Ordering::Relaxed) {
                        true => HEALER.to_owned(),
                        false => format!("{text}, for {ago} s"),
                    };
                    let _ = (&caller).write_all(holder.as_bytes());
                }
            });
            Ok(listener)
        }
        Err(error) if error.kind() == io::ErrorKind::AddrInUse => {
            let who = lock_holder(&address).unwrap_or_default();
            say(&crate::Refusal::InUse);
            Err(format!("{}: started by {who}", crate::HOST_IN_USE))
        }
        Err(error) => Err(refuse(error)),
    }
}

fn lock_holder(address: &LocalAddress) -> Option<String> {
    let (stream, mut holder) = (UnixStream::connect_addr(address).ok()?, String::new());
    // An agent that does not respond still holds the lock.
    let _ = stream.set_read_timeout(Some(LOCK_WITHIN));
    let _ = stream.take(1000).read_to_string(&mut holder);
    Some(holder)
}

/// Lines as they come, without waiting for long.
#[derive(Default)]
struct Input {
    begun: Vec<u8>,
}

impl Input {
    /// Whole lines; an error when there will be no more.
    fn lines(&mut self) -> io::Result<Vec<Vec<u8>>> {
        let input = io::stdin();
        let mut fds = [PollFd::new(input.as_fd(), PollFlags::POLLIN)];
        if poll(&mut fds, PollTimeout::from(LOOK_EVERY_MS)).unwrap_or(0) == 0 {
            return Ok(Vec::new());
        }
        let mut buffer = [0; 64 << 10];
        let length = nix::unistd::read(input.as_fd(), &mut buffer)?;
        if length == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        self.begun.extend(&buffer[..length]);
        let mut lines = Vec::new();
        while let Some(end) = self.begun.iter().position(|byte| *byte == b'\n') {
            let rest = self.begun.split_off(end + 1);
            lines.push(std::mem::replace(&mut self.begun, rest));
        }
        Ok(lines)
    }
}

const NOT_BEGUN: &str = "the run has not started on this host";

const NO_LINK_FAULTS: &str = "link faults are not available on this host";

struct Agent {
    helper: Option<Helper>,
    policy: Option<Policy>,
    seat: Option<Seat>,
}

/// A node, and what it takes.
struct Seat {
    part: Part,
    node: Occupant,
    desk: Arc<NewsDesk>,
    probes: Probes,
    log: NodeLog,
    closed_by_kill: BTreeSet<u16>,
    children: ChildWatch,
    /// The start of the node whose children are observed.
    followed_generation: Option<u64>,
}

enum Occupant {
    Own(Box<Node>),
    Service(Box<RunningService>),
    Container(Box<Container>),
}

impl Occupant {
    fn place(&mut self) -> &mut dyn Place {
        match self {
            Self::Own(node) => &mut **node,
            Self::Service(service) => &mut **service,
            Self::Container(container) => &mut **container,
        }
    }

    fn pids(&self) -> Vec<i32> {
        match self {
            Self::Own(node) => {
                node.child().map_or_default(|pid| discovery::with_descendants(&[pid.as_raw()]))
            }
            Self::Service(service) => service.pids().to_vec(),
            Self::Container(container) => container.pids(),
        }
    }
}

impl Agent {
    /// Nothing if the answer comes later.
    fn obey(&mut self, id: u64, order: Order) -> Result<Option<Answer>, String> {
        if let (Order::CheckPort(port, _), Some(policy)) = (&order, &self.policy) {
            policy.check_ports([*port]).map_err(|error| error.to_string())?;
        }
        Ok(Some(match order {
            Order::Now => Answer::Now(monotonic_ns()),
            Order::OverwriteMarker => {
                unsynced_marker::overwrite_in(&state_of_runs()).map_err(|it| it.to_string())?;
                Answer::Done
            }
            Order::ResetMarker => {
                let directory = state_of_runs();
                Answer::Confirmed(unsynced_marker::reset_in(&directory).map_err(|error| {
                    format!(
                        "`power-off` has shut it down instead of cutting its power, or {} is not \
                         on a persistent disk ({error})",
                        directory.display()
                    )
                })?)
            }
            Order::Begin(part) => Answer::Begun(self.begin(*part)?),
            Order::Survey(service) => {
                let service = self.restricted(*service)?;
                Answer::Survey(survey::survey(&service, |pids| match &mut self.helper {
                    Some(helper) => helper.ports(pids),
                    None => Ok(discovery::listening_ports(pids).into_iter().collect()),
                })?)
            }
            Order::Recover(service) => {
                survey::recover(&self.restricted(*service)?, &records())?;
                Answer::Done
            }
            Order::ListLeftovers => {
                IS_HEALING.store(true, Ordering::Relaxed);
                Answer::Leftovers(records().leftovers()?)
            }
            Order::RemoveFilesOfRuns => {
                remove_state_of_runs();
                if records().pending()?.is_none() {
                    records().forget_reboot();
                }
                Answer::Done
            }
            Order::RecordPeerPower { peer, is_off } => {
                records().set_peer_power(peer, is_off)?;
                Answer::Done
            }
            Order::Run { words, environment, timeout } => {
                let seat = self.seat.as_mut().ok_or(NOT_BEGUN)?;
                seat.run(id, NodeCommand { words, environment, timeout, directory: home() })?;
                return Ok(None);
            }
            Order::CheckPort(port, PortCheck::Unresponsive) => {
                self.seat.as_ref().ok_or(NOT_BEGUN)?.check_unresponsive(id, port)?;
                return Ok(None);
            }
            order => self.obey_in_run(order)?,
        }))
    }

    fn restricted(&self, mut service: Service) -> Result<Service, String> {
        let restricted = self.policy.iter().try_for_each(|it| it.restrict_service(&mut service));
        restricted.map(|()| service).map_err(|error| error.to_string())
    }

    fn obey_in_run(&mut self, order: Order) -> Result<Answer, String> {
        let seat = self.seat.as_mut().ok_or(NOT_BEGUN)?;
        let grants = seat.part.grants;
        let granted = |is_granted: bool, what: &str| match is_granted {
            true => Ok(()),
            false => Err(format!("the inventory does not grant {what} here")),
        };
        let failed = |error: EnvironmentError| error.to_string();
        match order {
            Order::Start => match seat.node.place().start(&seat.desk) {
                Err(EnvironmentError::RestartCommand { reason, .. }) => {
                    Ok(Answer::RestartCommandFailed(reason))
                }
                started => started.map(Answer::Process).map_err(failed),
            },
            Order::ImportShared(_) | Order::ExportShared => {
                granted(matches!(seat.node, Occupant::Own(_)), "{shared}")?;
                let directory =
                    state_of_runs().join(targets_linux::cluster::shell::SHARED_DIRECTORY);
                let answer = match order {
                    Order::ImportShared(it) => {
                        shared_directory::import(&directory, &it).map(|()| Answer::Done)
                    }
                    _ => shared_directory::export(&directory).map(Answer::Archive),
                };
                answer.map_err(|error| format!("cannot copy {{shared}}: {error}"))
            }
            Order::Kill => {
                // Its own nodes a run may end at any time.
                granted(grants.kill || matches!(seat.node, Occupant::Own(_)), "\"kill\"")?;
                let before = Listeners::now();
                seat.children.forget(seat.part.node);
                // They are followed again if the kill fails.
                seat.followed_generation = None;
                let seen = seat.node.place().kill().map_err(failed)?;
                seat.closed_by_kill.extend(before.closed_ports());
                Ok(Answer::Process(seen))
            }
            Order::CheckPort(port, PortCheck::Owned) => {
                let pids = seat.node.pids();
                // The helper is root, and so sees the sockets of other users.
                let as_root = |it: &mut Helper| it.ports(&pids).is_ok_and(|it| it.contains(&port));
                Ok(Answer::Confirmed(
                    seat.closed_by_kill.contains(&port)
                        || discovery::listening_ports(&pids).contains(&port)
                        || self.helper.as_mut().is_some_and(as_root),
                ))
            }
            Order::Terminate => {
                granted(grants.kill, "\"kill\"")?;
                seat.node.place().terminate().map(|()| Answer::Done).map_err(failed)
            }
            Order::ChangeSetting { name, value } => seat
                .node
                .place()
                .change_setting(&name, &value)
                .map(|()| Answer::Done)
                .map_err(failed),
            Order::Promise { fault, undo } => {
                seat.check_commands()?;
                match &mut seat.node {
                    Occupant::Service(service) => service.promise(fault, undo).map_err(failed)?,
                    // It ends with the agent.
                    Occupant::Own(_) | Occupant::Container(_) => {}
                }
                Ok(Answer::Done)
            }
            Order::Wipe => {
                granted(grants.kill, "\"kill\"")?;
                seat.node.place().wipe().map(|()| Answer::Done).map_err(failed)
            }
            Order::Sync if seat.part.running.is_some() => Ok(Answer::Done),
            Order::Sync => {
                let directory = std::fs::File::open(state_of_runs());
                let synced = directory.and_then(|it| Ok(nix::unistd::syncfs(it)?));
                synced.map(|()| Answer::Done).map_err(|error| error.to_string())
            }
            Order::Pause => {
                granted(grants.pause, "\"pause\"")?;
                seat.node.place().pause().map(Answer::Process).map_err(failed)
            }
            Order::Resume => {
                granted(grants.pause, "\"pause\"")?;
                seat.node.place().resume().map(Answer::Process).map_err(failed)
            }
            Order::SetClock { is_wall, clock } => {
                granted(grants.clock, "\"clock\"")?;
                seat.node
                    .place()
                    .set_clock(which(is_wall), &clock)
                    .map(|()| Answer::Done)
                    .map_err(failed)
            }
            Order::ClockAhead { is_wall } => {
                Ok(Answer::Ahead(seat.node.place().clock_ahead_ns(which(is_wall))))
            }
            Order::ClockRemark => Ok(Answer::Remark(seat.node.place().clock_remark())),
            Order::SetLinks { at_ns, links } => {
                granted(grants.links, "\"links\"")?;
                let helper = self.helper.as_mut().ok_or(NO_LINK_FAULTS)?;
                let corrupts =
                    links.from.iter().chain([&links.to_clients]).any(|it| it.corrupt_ppm > 0);
                granted(
                    !corrupts || seat.part.running.as_ref().is_none_or(|it| it.may_corrupt),
                    "\"corrupt\"",
                )?;
                for (node, addresses) in seat.part.nodes.iter_mut().zip(&links.addresses) {
                    node.0 = addresses.first().copied().unwrap_or(node.0);
                }
                helper.set(at_ns, links, seat.node.pids()).map(|()| Answer::Done)
            }
            Order::ListAddresses => own_addresses()
                .map(Answer::Addresses)
                .map_err(|error| format!("cannot list the addresses of the host: {error}")),
            Order::TakePassedFlows => {
                self.helper.as_mut().ok_or(NO_LINK_FAULTS)?.take_passed_flows().map(Answer::Flows)
            }
            Order::TakeCalls => {
                self.helper.as_mut().ok_or(NO_LINK_FAULTS)?.take_calls().map(Answer::Calls)
            }
            Order::FindOwners(ports) => self
                .helper
                .as_mut()
                .ok_or(NO_LINK_FAULTS)?
                .owners(ports, seat.node.pids())
                .map(Answer::Owners),
            Order::CountLinks => match &mut self.helper {
                Some(helper) => helper.count().map(Answer::Counters),
                None => Ok(Answer::Counters(Vec::new())),
            },
            Order::Probe { round, count } => {
                let mut to: Vec<Option<SocketAddr>> = seat.part.ears().collect();
                to[usize::from(seat.part.node.0)] = None;
                to.push(seat.part.clients.and_then(|_| seat.probes.clients()));
                Ok(Answer::Sent(seat.probes.send(round, count, &to)))
            }
            Order::Heard { round } => Ok(Answer::Heard(seat.probes.heard(round))),
            Order::Log => Ok(Answer::Log(seat.log.read())),
            Order::End => {
                seat.node.place().let_go();
                Ok(Answer::Done)
            }
            Order::Now
            | Order::OverwriteMarker
            | Order::ResetMarker
            | Order::Begin(_)
            | Order::Survey(_)
            | Order::Recover(_)
            | Order::ListLeftovers
            | Order::RemoveFilesOfRuns
            | Order::RecordPeerPower { .. }
            | Order::CheckPort(_, PortCheck::Unresponsive)
            | Order::Run { .. } => {
                unreachable!("they need no seat, or answer later")
            }
        }
    }

    /// Gives the node's data directory.
    fn begin(&mut self, mut part: Part) -> Result<String, String> {
        let failed = |what: String| move |error: io::Error| format!("{what}: {error}");
        if self.seat.is_some() {
            return Err("the run has already started".to_owned());
        }
        self.policy
            .iter()
            .try_for_each(|it| it.restrict(&mut part))
            .map_err(|it| it.to_string())?;
        let here = part.nodes.get(usize::from(part.node.0)).copied();
        let here = here.ok_or("this node is not part of the run")?;
        let directory = state_of_runs();
        if !part.has_rebooted {
            // What an agent has left that was killed, or whose host went down.
            remove_state_of_runs();
            records().forget_peers();
        }
        if part.may_lose_power && !part.has_rebooted {
            unsynced_marker::create_in(&directory)
                .map_err(failed(directory.display().to_string()))?;
        }
        let folder = directory.join(part.node.to_string());
        let (node, log) = if let Some(pod) = &part.pod {
            let container = match pod {
                PodPart::Container(id) => Container::find(id).map_err(|it| it.to_string())?,
                PodPart::Network => Container::default(),
            };
            (Occupant::Container(Box::new(container)), NodeLog::Unknown)
        } else if let Some(service) = &part.running {
            let running = RunningService::new(part.node, service.clone(), records())?;
            if part.may_lose_power {
                records().expect_reboot(service)?;
            }
            let log = NodeLog::of_service(service, running.pids());
            (Occupant::Service(Box::new(running)), log)
        } else {
            // A node's command is filled in from this host's environment.
            say(&Said::Secrets(targets_core::secrets::register_named_in(&part.node_file)));
            if !part.has_rebooted {
                std::fs::create_dir_all(folder.join("data"))
                    .and_then(|()| std::fs::write(process::node_file(&folder), &part.node_file))
                    .map_err(failed(folder.display().to_string()))?;
            }
            let node = own_node(&part, &folder).map_err(failed("a node".to_owned()))?;
            (Occupant::Own(Box::new(node)), NodeLog::of_own_node(&folder.join("stderr.log")))
        };
        let nodes = part.nodes.len() as u8;
        let ear = ear_of(here.0, here.1).ok_or("the next port must be free for probes")?;
        // Both agents of a pod share its ports.
        let port = if matches!(part.pod, Some(PodPart::Container(_))) { 0 } else { ear.port() };
        let probes = Probes::open(port, part.node.0, nodes)
            .map_err(failed(format!("the probe port {}", ear.port())))?;
        if let Some(helper) = &mut self.helper {
            helper.guard(&part)?;
        }
        let desk = Arc::new(NewsDesk::new(nodes, parse_status));
        let children = ChildWatch::start().map_err(failed("/proc".to_owned()))?;
        self.seat = Some(Seat {
            part,
            node,
            desk,
            probes,
            log,
            closed_by_kill: BTreeSet::new(),
            children,
            followed_generation: None,
        });
        Ok(folder.join("data").to_string_lossy().into_owned())
    }

    fn tell_news(&mut self) {
        let Some(seat) = &mut self.seat else { return };
        if let Some(death) = seat.node.place().death() {
            seat.desk.add(seat.part.node, seat.node.place().generation(), NodeEvent::Died(death));
        }
        seat.node.place().look_after(&seat.desk);
        let generation = seat.node.place().generation();
        if seat.followed_generation.replace(generation) != Some(generation)
            && !matches!(seat.part.pod, Some(PodPart::Network))
        {
            seat.children.follow(seat.part.node, &seat.node.pids());
        }
        for (_, exit) in seat.children.take_exits().iter() {
            say(&Said::ChildExit(exit.clone()));
        }
        seat.log.poll();
        for news in seat.desk.take() {
            if let NodeEvent::Died(_) = news.what {
                say(&Said::Log(seat.log.read()));
            } else if news.what == NodeEvent::Serving {
                seat.children.node_serves(seat.part.node);
            }
            say(&Said::News(news.what));
        }
    }
}

/// A node that is started by the run.
fn own_node(part: &Part, folder: &Path) -> io::Result<Node> {
    let program = Program {
        // Whatever has become of its file: this program.
        path: "/proc/self/exe".into(),
        args: vec!["node".into()],
        environment: vec![(RUN_TAG.into(), OsString::from(&part.tag))],
    };
    let nursery = Arc::new(Nursery::open()?);
    let mut node = Node::new(part.node, folder.to_owned(), None, Arc::new(program), nursery);
    if part.follows_clocks && part.grants.clock {
        node.follow_clocks();
    }
    Ok(node)
}

impl Seat {
    fn check_commands(&self) -> Result<(), &'static str> {
        match self.part.running.as_ref().is_none_or(|service| service.may_run_commands) {
            true => Ok(()),
            false => {
                Err("commands need the grant \"commands\", and an installed agent never runs them")
            }
        }
    }

    /// Answers the order with this id later, because only a timeout confirms it.
    fn check_unresponsive(&self, id: u64, port: u16) -> Result<(), String> {
        let of_service = self.part.running.as_ref().map(|it| (it.address.ip(), port).into());
        let address = Listeners::now().address_of(port).or(of_service);
        threads::try_spawn("port check", move || {
            let error = address.and_then(|it| reacts_to_close(it).err());
            let is_ignored = error.is_some_and(|it| it.kind() == io::ErrorKind::WouldBlock);
            say(&Said::Answer { id, answer: Ok(Answer::Confirmed(is_ignored)) });
        })
        .map_err(|error| error.to_string())
    }

    /// Starts a command, which answers the order with this id when it ends.
    fn run(&mut self, id: u64, wanted: NodeCommand) -> Result<(), String> {
        self.check_commands()?;
        let (program, arguments) = wanted.words.split_first().ok_or("no command given")?;
        let mut command = std::process::Command::new(program);
        command.args(arguments).envs(wanted.environment).current_dir(wanted.directory);
        threads::try_spawn("command", move || {
            let (result, output) = command::run(&mut command, wanted.timeout);
            say(&Said::Answer { id, answer: Ok(Answer::Ran(result, output)) });
        })
        .map_err(|error| error.to_string())
    }
}

impl Drop for Seat {
    fn drop(&mut self) {
        self.node.place().let_go();
        remove_state_of_runs();
    }
}

/// Only this program is left on a host.
fn remove_state_of_runs() {
    let _ = std::fs::remove_dir_all(state_of_runs());
    let _ = std::fs::remove_dir(cache().join("runs"));
}

/// Where a node of the run's own has its files. Hosts may share their home directory.
fn state_of_runs() -> PathBuf {
    cache().join("runs").join(host_name())
}

/// Where the faults of a service are recorded until they are undone.
fn records() -> Records {
    Records(cache().join("pending").join(host_name()))
}

fn host_name() -> String {
    let name = nix::unistd::gethostname().unwrap_or_default();
    format!("host-{}", name.to_string_lossy().replace('/', "-"))
}

fn home() -> PathBuf {
    std::env::var_os("HOME")
        .map(PathBuf::from)
        .filter(|it| it.is_dir())
        .unwrap_or_else(|| "/tmp".into())
}

fn which(is_wall: bool) -> Which {
    if is_wall { Which::Wall } else { Which::All }
}

/// The folder that this program may fill on a host.
fn cache() -> PathBuf {
    let given = std::env::var_os("XDG_CACHE_HOME").map(PathBuf::from);
    given.unwrap_or_else(|| home().join(".cache")).join("tribunal")
}
