//! The kernel's reports of forks and exits: the process connector of `linux/cn_proc.h`.
//!
//! Only a process in the machine's initial namespaces can subscribe, and before Linux 6.6 only with
//! `CAP_NET_ADMIN`. Its ids are therefore those of the machine's `/proc`.

use nix::sched::{CloneFlags, setns};
use nix::sys::socket::{NetlinkAddr, bind, setsockopt, sockopt};
use parking_lot::Mutex;
use socket2::{Domain, Socket, Type};
use std::io::{self, Read};
use std::os::fd::AsRawFd;
use std::os::unix::fs::MetadataExt;

/// The inode of the initial pid namespace, `PROC_PID_INIT_INO`.
const INITIAL_NAMESPACE: u64 = 0xEFFF_FFFC;

/// Holds several thousand events while the reader waits for a processor.
const BUFFER_BYTES: usize = 4 << 20;

/// The headers of netlink and of the connector, in words of 32 bits.
const HEADER_WORDS: usize = 9;

static RESERVED: Mutex<Option<ProcessEvents>> = Mutex::new(None);

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum ProcessEvent {
    Fork {
        parent: i32,
        child: i32,
    },
    Exec {
        process: i32,
    },
    /// Of its main thread, with a status of wait(2).
    Exit {
        process: i32,
        status: i32,
    },
    /// A process has started another thread.
    Thread {
        process: i32,
    },
    /// The kernel has dropped some events, because they were not read in time.
    Overflow,
}

#[derive(Debug)]
pub(crate) struct ProcessEvents(Socket);

/// Whether this process gets the events, and so sees every exit of a node's children.
pub fn receives_process_events() -> bool {
    ProcessEvents::open().is_some()
}

impl ProcessEvents {
    /// Subscribes for a later [`Self::open`], before this process leaves its namespaces.
    pub(crate) fn reserve() {
        *RESERVED.lock() = Self::subscribe().ok();
    }

    /// Nothing if this process may not subscribe.
    pub(crate) fn open() -> Option<Self> {
        let reserved = RESERVED.lock().take();
        let events =
            reserved.or_else(|| Self::subscribe().ok()).or_else(Self::subscribe_from_container)?;
        // The second call needs no privilege, and the kernel limits it.
        let _ = setsockopt(&events.0, sockopt::RcvBufForce, &BUFFER_BYTES)
            .or_else(|_| setsockopt(&events.0, sockopt::RcvBuf, &BUFFER_BYTES));
        events.is_confirmed().then_some(events)
    }

    /// The kernel silently ignores some subscribers, so this one has to hear of a thread of ours.
    fn is_confirmed(&self) -> bool {
        let own_id = std::fs::read_link("/proc/self").ok().and_then(|it| it.to_str()?.parse().ok());
        let Some(process) = own_id else { return false };
        // A reserved socket may be full by now.
        while self.receive().is_some() {}
        let has_started =
            std::thread::Builder::new().spawn(|| ()).is_ok_and(|it| it.join().is_ok());
        let mut events = std::iter::from_fn(|| self.receive());
        has_started && events.any(|event| event == ProcessEvent::Thread { process })
    }

    /// The controller of `--on docker` shares the processes of its host, but not the network.
    fn subscribe_from_container() -> Option<Self> {
        let network = std::fs::File::open("/proc/1/ns/net").ok()?;
        let subscribe = move || {
            setns(network, CloneFlags::CLONE_NEWNET).ok()?;
            Self::subscribe().ok()
        };
        std::thread::Builder::new().spawn(subscribe).ok()?.join().ok()?
    }

    fn subscribe() -> io::Result<Self> {
        // Elsewhere, the socket would get the events of other subscribers, with foreign ids.
        if std::fs::metadata("/proc/self/ns/pid")?.ino() != INITIAL_NAMESPACE {
            return Err(io::ErrorKind::Unsupported.into());
        }
        let protocol = Some(libc::NETLINK_CONNECTOR.into());
        let domain = Domain::from(libc::AF_NETLINK);
        let socket = Socket::new(domain, Type::DGRAM.nonblocking(), protocol)?;
        bind(socket.as_raw_fd(), &NetlinkAddr::new(0, libc::CN_IDX_PROC))?;
        // Fields of 16 bits are paired as on little-endian machines, the only supported ones.
        let netlink = [4 * (HEADER_WORDS as u32 + 1), libc::NLMSG_DONE as u32, 0, 0];
        let connector = [libc::CN_IDX_PROC, libc::CN_VAL_PROC, 0, 0, 4, libc::PROC_CN_MCAST_LISTEN];
        let words = netlink.into_iter().chain(connector);
        socket.send(&Vec::from_iter(words.flat_map(u32::to_le_bytes)))?;
        Ok(Self(socket))
    }

    /// The next event that has arrived.
    pub(crate) fn receive(&self) -> Option<ProcessEvent> {
        loop {
            let mut message = [0; 128];
            let length = match (&self.0).read(&mut message) {
                Err(error) if error.raw_os_error() == Some(libc::ENOBUFS) => {
                    return Some(ProcessEvent::Overflow);
                }
                result => result.ok()?,
            };
            if let Some(event) = decode(&message[..length]) {
                return Some(event);
            }
        }
    }
}

/// Nothing for other events, and for the exits of further threads.
fn decode(message: &[u8]) -> Option<ProcessEvent> {
    let words = message.as_chunks().0.get(HEADER_WORDS..)?.first_chunk::<8>()?;
    let [kind, _cpu, _, _, data @ ..] = words.map(i32::from_ne_bytes);
    match (kind.cast_unsigned(), data) {
        (libc::PROC_EVENT_FORK, [_, parent, thread, child]) if thread == child => {
            Some(ProcessEvent::Fork { parent, child })
        }
        (libc::PROC_EVENT_FORK, [.., process]) => Some(ProcessEvent::Thread { process }),
        (libc::PROC_EVENT_EXEC, [_, process, ..]) => Some(ProcessEvent::Exec { process }),
        (libc::PROC_EVENT_EXIT, [thread, process, status, _]) if thread == process => {
            Some(ProcessEvent::Exit { process, status })
        }
        _ => None,
    }
}
