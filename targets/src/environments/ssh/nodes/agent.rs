//! The end of the lines on a host: it has a node of its own, and does with it what a controller
//! does with the nodes of its machine.

use super::links::Helper;
use super::probes::{Probes, now_ns};
use super::running::Service;
use super::words::{Answer, BEATS, Order, Part, Said, Told, ear_of, say};
use crate::environment::{EnvironmentError, NodeEvent};
use crate::environments::cluster::LOG_GAP;
use crate::environments::cluster::output::NewsDesk;
use crate::environments::cluster::process::{self, Node, Place, Program};
use crate::environments::linux::clock::{self, Which};
use crate::environments::linux::nursery::Nursery;
use crate::environments::ssh::{self as hosts, Facts, LEASE, Ready};
use crate::node::parse_status;
use crate::threads;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use std::ffi::OsString;
use std::io::{self, Read, Write};
use std::net::SocketAddr;
use std::os::fd::AsFd;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr as LocalAddress, UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How long nothing may be heard. What is left of the lease is for undoing everything.
const PATIENCE: Duration = LEASE.saturating_sub(Duration::from_secs(1));

/// How often a node is looked after while nobody says anything.
const LOOK_EVERY_MS: u16 = 4;

/// The most of a log that is sent.
const LOG_BYTES_MAX: u64 = 4 << 20;

/// The name under which a run holds a host. It is the kernel's, and goes with the agent.
const LOCK: &[u8] = b"tribunal host";

/// The environment variable that marks processes of a run, as `tribunal heal` looks for it.
const RUN_TAG: &str = "TRIBUNAL_RUN";

/// Obeys a controller until it ends, or is silent for longer than its lease. Then the node ends
/// with this process, and so does what was done to links.
///
/// # Errors
/// Why it cannot begin.
pub fn serve(with_links: bool) -> Result<(), String> {
    let connection = std::env::var("SSH_CONNECTION").ok();
    let _lock = lock(connection.as_deref())?;
    let (helper, lacks_links) = match with_links.then(Helper::start) {
        None => (None, None),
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
    let mut agent = Agent { helper, seat: None };
    say(&ready);
    // A service may take long to start again: the host is heard all the same.
    threads::spawn("beat", || {
        loop {
            std::thread::sleep(LEASE / BEATS);
            say(&Said::Here);
        }
    });
    let mut input = Input::default();
    let mut heard = Instant::now();
    while heard.elapsed() < PATIENCE {
        let Ok(lines) = input.lines() else { break };
        for line in lines {
            // What is no order of ours is no order.
            if let Ok(Told { id, order }) = serde_json::from_slice(&line) {
                let answer = agent.obey(order);
                say(&Said::Answer { id, answer });
            }
            // An order may have taken long, and what came meanwhile has still to be read.
            heard = Instant::now();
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
        wall_ms: hosts::wall_ms(),
        ..Facts::default()
    }
}

/// One run at a time: whoever comes second is told who was first.
fn lock(connection: Option<&str>) -> Result<UnixListener, String> {
    let refuse = |error: io::Error| format!("the host cannot be locked: {error}");
    let address = LocalAddress::from_abstract_name(LOCK).map_err(refuse)?;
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
                    let _ = (&caller).write_all(format!("{text}, for {ago} s").as_bytes());
                }
            });
            Ok(listener)
        }
        Err(error) if error.kind() == io::ErrorKind::AddrInUse => {
            let mut who = String::new();
            let asked = UnixStream::connect_addr(&address);
            let _ = asked.and_then(|stream| stream.take(1000).read_to_string(&mut who));
            Err(format!("another run holds this host: that of {who}"))
        }
        Err(error) => Err(refuse(error)),
    }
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

struct Agent {
    helper: Option<Helper>,
    seat: Option<Seat>,
}

/// A node, and what it takes.
struct Seat {
    part: Part,
    node: Box<dyn Place>,
    desk: Arc<NewsDesk>,
    probes: Probes,
    folder: PathBuf,
}

impl Agent {
    fn obey(&mut self, order: Order) -> Result<Answer, String> {
        match order {
            Order::Now => return Ok(Answer::Now(now_ns())),
            Order::Begin(part) => {
                self.begin(*part)?;
                return Ok(Answer::Done);
            }
            _ => {}
        }
        let seat = self.seat.as_mut().ok_or("the run has not begun here")?;
        let grants = seat.part.grants;
        let granted = |is_granted: bool, what: &str| match is_granted {
            true => Ok(()),
            false => Err(format!("the inventory does not grant {what} here")),
        };
        let failed = |error: EnvironmentError| error.to_string();
        match order {
            Order::Start => seat.node.start(&seat.desk).map(Answer::Process).map_err(failed),
            Order::Kill => {
                // Its own nodes a run may end at any time.
                granted(grants.kill || seat.part.running.is_none(), "\"kill\"")?;
                seat.node.kill().map(Answer::Process).map_err(failed)
            }
            Order::Wipe => {
                granted(grants.kill, "\"kill\"")?;
                seat.node.wipe().map(|()| Answer::Done).map_err(failed)
            }
            Order::Pause => {
                granted(grants.pause, "\"pause\"")?;
                seat.node.pause().map(Answer::Process).map_err(failed)
            }
            Order::Resume => seat.node.resume().map(Answer::Process).map_err(failed),
            Order::SetClock { is_wall, clock } => {
                granted(grants.clock, "\"clock\"")?;
                seat.node.set_clock(which(is_wall), &clock).map(|()| Answer::Done).map_err(failed)
            }
            Order::ClockAhead { is_wall } => {
                Ok(Answer::Ahead(seat.node.clock_ahead_ns(which(is_wall))))
            }
            Order::ClockRemark => Ok(Answer::Remark(seat.node.clock_remark())),
            Order::SetLinks { at_ns, links } => {
                granted(grants.links, "\"links\"")?;
                let helper = self.helper.as_mut().ok_or("links cannot be touched here")?;
                helper.set(at_ns, links).map(|()| Answer::Done)
            }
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
            Order::Log => Ok(Answer::Log(seat.log())),
            Order::End => {
                seat.node.let_go();
                Ok(Answer::Done)
            }
            Order::Now | Order::Begin(_) => unreachable!("they were obeyed above"),
        }
    }

    fn begin(&mut self, part: Part) -> Result<(), String> {
        let failed = |what: String| move |error: io::Error| format!("{what}: {error}");
        // A node's command is filled in from this host's environment.
        crate::secrets::register_named_in(&part.node_file);
        let folder = cache().join("runs").join(part.tag.replace('/', "-"));
        let folder = folder.join(part.node.to_string());
        let here = part.nodes.get(usize::from(part.node.0)).copied();
        let here = here.ok_or("this node is none of the run")?;
        std::fs::create_dir_all(&folder)
            .and_then(|()| std::fs::write(process::node_file(&folder), &part.node_file))
            .map_err(failed(folder.display().to_string()))?;
        let node: Box<dyn Place> = match &part.running {
            Some(running) => Box::new(Service::new(part.node, running.clone(), here.into())?),
            None => Box::new(own_node(&part, &folder).map_err(failed("a node".to_owned()))?),
        };
        let nodes = part.nodes.len() as u8;
        let ear = ear_of(here.0, here.1).ok_or("the next port has to be free for probes")?;
        let probes = Probes::open(ear.port(), part.node.0, nodes)
            .map_err(failed(format!("the port {} for probes", ear.port())))?;
        if let Some(helper) = &mut self.helper {
            helper.guard(&part)?;
        }
        let desk = Arc::new(NewsDesk::new(nodes, parse_status));
        self.seat = Some(Seat { part, node, desk, probes, folder });
        Ok(())
    }

    fn tell_news(&mut self) {
        let Some(seat) = &mut self.seat else { return };
        if let Some(death) = seat.node.death() {
            seat.desk.add(seat.part.node, seat.node.generation(), death);
        }
        for news in seat.desk.take() {
            if let NodeEvent::Died { .. } = news.what {
                say(&Said::Log(seat.log()));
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
    /// The end of the node's log.
    fn log(&self) -> String {
        let path = self.folder.join("stderr.log");
        let read = || -> io::Result<Vec<u8>> {
            let mut file = std::fs::File::open(&path)?;
            let length = file.metadata()?.len();
            io::Seek::seek(&mut file, io::SeekFrom::Start(length.saturating_sub(LOG_BYTES_MAX)))?;
            let mut text = Vec::new();
            if length > LOG_BYTES_MAX {
                text.extend(format!("{LOG_GAP}\n").bytes());
            }
            file.take(LOG_BYTES_MAX).read_to_end(&mut text)?;
            Ok(text)
        };
        String::from_utf8_lossy(&read().unwrap_or_default()).into_owned()
    }
}

impl Drop for Seat {
    fn drop(&mut self) {
        self.node.let_go();
        // Only this program is left on a host.
        let _ = std::fs::remove_dir_all(&self.folder);
        for folder in self.folder.ancestors().skip(1).take(2) {
            let _ = std::fs::remove_dir(folder);
        }
    }
}

fn which(is_wall: bool) -> Which {
    if is_wall { Which::Wall } else { Which::All }
}

/// The folder that this program may fill on a host.
fn cache() -> PathBuf {
    let given = std::env::var_os("XDG_CACHE_HOME").map(PathBuf::from);
    let home = || PathBuf::from(std::env::var_os("HOME").unwrap_or_else(|| "/tmp".into()));
    given.unwrap_or_else(|| home().join(".cache")).join("tribunal")
}
