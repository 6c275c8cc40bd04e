//! The TCP connections of a machine. A program's socket is really a Unix socket, and the tracer
//! holds its other end.
//!
//! ```text
//!   program's socket <--bytes--> Connection <--Segment--> the simulator, or this machine again
//! ```
//!
//! Addresses are kept in the sockets' abstract names, so the kernel forgets them when a program
//! closes its socket: `ip LOCAL` for a bound socket, and `ip LOCAL REMOTE` for the tracer's end.
//! Stream and datagram sockets have separate names.

use super::keepalive::Keepalive;
use super::socket_table::InternetSocket;
use crate::virtual_time::wire::{Content, Launch, Segment};
use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, PollTimeout};
use socket2::{Domain, SockAddr, Socket, Type};
use std::collections::{BTreeMap, VecDeque};
use std::io::{self, ErrorKind, Read};
use std::mem::MaybeUninit;
use std::net::{Ipv4Addr, Shutdown, SocketAddrV4};
use std::os::fd::AsFd;

/// So many bytes may be on their way to a receiver that does not read.
const WINDOW_BYTES: usize = 256 << 10;
const SEGMENT_BYTES_MAX: usize = 64 << 10;

/// The kernel doubles it. It is set because the default differs between machines.
const SEND_BUFFER_BYTES: usize = 104 << 10;

/// A socket must not be writable until it is connected, so that much is put into it meanwhile.
static FILLER: [u8; SEGMENT_BYTES_MAX] = [0; SEGMENT_BYTES_MAX];

const EPHEMERAL_PORTS: std::ops::Range<u16> = 32768..61000;

/// The local and the remote address.
pub(super) type Ends = (SocketAddrV4, SocketAddrV4);

#[derive(Debug)]
struct Connection {
    socket: Socket,
    is_established: bool,
    /// How much more may be sent.
    window: usize,
    has_sent_finish: bool,
    /// What has arrived and does not fit into the socket yet.
    undelivered: VecDeque<u8>,
    /// Delivered bytes that the sender has not been told of.
    unannounced: usize,
    has_received_finish: bool,
    keepalive: Option<Keepalive>,
    /// `SO_LINGER` with a time of zero.
    resets_on_close: bool,
}

#[derive(Debug, Default)]
pub(super) struct Connections {
    pub(super) address: Option<Ipv4Addr>,
    hosts: Vec<Ipv4Addr>,
    open: BTreeMap<Ends, Connection>,
    ports_used: usize,
    /// Broken connections whose error the program has not read yet.
    reset: BTreeMap<Ends, Errno>,
    /// When their timers were last looked at.
    pub(super) now_ns: u64,
    /// The most listeners that have joined another on its port.
    extra_listeners: usize,
    sent: VecDeque<Segment>,
    buffer: Vec<u8>,
}

pub(super) fn socket_name(addresses: &[SocketAddrV4]) -> io::Result<SockAddr> {
    SockAddr::unix(addresses.iter().fold("\0ip".to_owned(), |name, it| format!("{name} {it}")))
}

/// The name of one of several sockets with the same address.
fn listener_name(address: SocketAddrV4, number: usize) -> io::Result<SockAddr> {
    if number == 0 {
        socket_name(&[address])
    } else {
        SockAddr::unix(format!("\0ip {address} {number}"))
    }
}

/// The addresses in such a name; none if it is another name.
pub(super) fn addresses_in(name: io::Result<SockAddr>) -> Vec<SocketAddrV4> {
    let name = name.ok();
    let text = name.as_ref().and_then(|it| it.as_abstract_namespace()?.strip_prefix(b"ip "));
    let text = String::from_utf8_lossy(text.unwrap_or_default());
    text.split(' ').filter_map(|address| address.parse().ok()).collect()
}

impl Connections {
    pub(super) fn configure(&mut self, launch: &Launch) {
        self.address = launch.address;
        self.reset.clear();
        self.hosts = launch.hosts.iter().map(|(address, _)| *address).collect();
        self.buffer.resize(SEGMENT_BYTES_MAX, 0);
    }

    pub(super) fn is_local(&self, ip: Ipv4Addr) -> bool {
        ip.is_loopback() || Some(ip) == self.address
    }

    pub(super) fn can_reach(&self, from: Ipv4Addr, to: Ipv4Addr) -> bool {
        self.is_local(to) || self.hosts.contains(&to) && !from.is_loopback()
    }

    /// Nothing if the connection is closed.
    pub(super) fn is_established(&self, ends: Ends) -> Option<bool> {
        self.open.get(&ends).map(|connection| connection.is_established)
    }

    pub(super) fn next_port(&mut self) -> u16 {
        loop {
            let port = EPHEMERAL_PORTS.start + (self.ports_used % EPHEMERAL_PORTS.len()) as u16;
            self.ports_used += 1;
            if self.open.keys().all(|(local, _)| local.port() != port) {
                return port;
            }
        }
    }

    /// Binds a socket, with `SO_REUSEPORT` beside others. Nothing reaches one for IPv6 alone.
    pub(super) fn bind(
        &mut self,
        socket: &Socket,
        address: SocketAddrV4,
        shares_port: bool,
        is_only_ipv6: bool,
    ) -> io::Result<()> {
        let mut number = if is_only_ipv6 { usize::MAX / 2 } else { 0 };
        while let Err(error) = socket.bind(&listener_name(address, number)?) {
            if !shares_port || error.kind() != ErrorKind::AddrInUse {
                return Err(error);
            }
            number += 1;
        }
        if !is_only_ipv6 {
            self.extra_listeners = self.extra_listeners.max(number);
        }
        Ok(())
    }

    pub(super) fn has_unread_error(&self) -> bool {
        !self.reset.is_empty()
    }

    /// The error that a read of this socket has reached, which is reported once.
    pub(super) fn take_error(&mut self, socket: &Socket) -> Option<Errno> {
        let peek = || {
            socket
                .recv_with_flags(&mut [MaybeUninit::uninit()], libc::MSG_PEEK | libc::MSG_DONTWAIT)
        };
        self.reset.remove(&self.broken_ends(socket).filter(|_| !matches!(peek(), Ok(1)))?)
    }

    /// Those of this socket, if it has an error to report.
    pub(super) fn broken_ends(&self, socket: &Socket) -> Option<Ends> {
        if self.reset.is_empty() {
            return None;
        }
        let [local, remote] = addresses_in(socket.peer_addr())[..] else { return None };
        Some((local, remote)).filter(|ends| self.reset.contains_key(ends))
    }

    /// Applies the options of a socket to its connection, if it has one.
    pub(super) fn apply_options(&mut self, socket: &Socket, own: &InternetSocket) {
        if let [local, remote] = addresses_in(socket.peer_addr())[..]
            && let Some(connection) = self.open.get_mut(&(local, remote))
        {
            connection.keepalive = Keepalive::of(own, self.now_ns);
            let linger = (libc::SOL_SOCKET, libc::SO_LINGER);
            connection.resets_on_close =
                own.is_set(linger.0, linger.1) && own.options[&linger].ends_with(&[0; 4]);
        }
    }

    pub(super) fn next_probe_ns(&self) -> Option<u64> {
        self.open.values().filter_map(Connection::probe_ns).min()
    }

    /// Sends the keepalive probes that are due, and says whether any timer was.
    pub(super) fn send_probes(&mut self, now_ns: u64) -> bool {
        self.now_ns = now_ns;
        let is_due = |it: &Connection| it.probe_ns().is_some_and(|ns| ns <= now_ns);
        let due = self.open.iter_mut().filter(|(_, it)| is_due(it));
        let probed = Vec::from_iter(
            due.filter_map(|(ends, it)| Some((*ends, it.keepalive.as_mut()?.probe(now_ns)))),
        );
        for &(ends, is_alive) in &probed {
            if is_alive {
                self.sent.push_back(segment(ends, Content::Probe));
            } else {
                self.reset.insert(ends, Errno::ETIMEDOUT);
                self.close(ends, false);
            }
        }
        !probed.is_empty()
    }

    /// Begins to connect a program's socket.
    pub(super) fn connect(&mut self, program: &Socket, ends: Ends) -> io::Result<()> {
        let listener = new_socket()?;
        listener.bind(&socket_name(&[ends.0, ends.1])?)?;
        listener.listen(1)?;
        program.set_send_buffer_size(SEND_BUFFER_BYTES)?;
        program.connect(&listener.local_addr()?)?;
        program.send_with_flags(&FILLER, libc::MSG_DONTWAIT)?;
        let socket = listener.accept()?.0;
        socket.set_nonblocking(true)?;
        self.reset.remove(&ends);
        self.open.insert(ends, Connection::new(socket, false)?);
        self.sent.push_back(segment(ends, Content::Open));
        Ok(())
    }

    pub(super) fn receive(&mut self, arrived: Segment) -> io::Result<()> {
        let ends = (arrived.to, arrived.from);
        let Some(connection) = self.open.get_mut(&ends) else {
            let reply = match arrived.content {
                Content::Open if self.accept(ends)? => Content::Accepted,
                Content::Open | Content::Accepted | Content::Data(_) | Content::Probe => {
                    Content::Reset
                }
                _ => return Ok(()),
            };
            self.sent.push_back(segment(ends, reply));
            return Ok(());
        };
        connection.keepalive.iter_mut().for_each(|it| it.restart(self.now_ns));
        match arrived.content {
            Content::Probe => self.sent.push_back(segment(ends, Content::Window(0))),
            Content::Accepted if !connection.is_established => {
                (&connection.socket).read_exact(&mut self.buffer[..FILLER.len()])?;
                connection.is_established = true;
            }
            Content::Data(bytes) => connection.undelivered.extend(bytes),
            Content::Window(bytes) => connection.window += bytes,
            Content::Finish => connection.has_received_finish = true,
            // With the filler unread, the kernel gives the program an error.
            Content::Reset => {
                self.reset.extend(
                    (connection.is_established && !connection.has_received_finish)
                        .then_some((ends, Errno::ECONNRESET)),
                );
                self.open.remove(&ends);
                return Ok(());
            }
            Content::Open | Content::Accepted | Content::Datagram(_) | Content::Line(_) => {
                self.close(ends, false);
                return Ok(());
            }
        }
        let is_usable = connection.deliver(ends, &mut self.sent);
        self.close(ends, is_usable);
        Ok(())
    }

    /// Says whether a program listens there.
    fn accept(&mut self, ends: Ends) -> io::Result<bool> {
        let socket = new_socket()?;
        socket.bind(&socket_name(&[ends.0, ends.1])?)?;
        let any = SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, ends.0.port());
        let count = self.extra_listeners + 1;
        let numbers = (0..count).map(|it| (it + usize::from(ends.1.port())) % count);
        let mut names = [ends.0, any]
            .into_iter()
            .flat_map(|address| numbers.clone().flat_map(move |it| listener_name(address, it)));
        if !names.any(|name| socket.connect(&name).is_ok()) {
            return Ok(false);
        }
        self.reset.remove(&ends);
        self.open.insert(ends, Connection::new(socket, true)?);
        Ok(true)
    }

    /// Removes a connection that is broken, or finished in both directions.
    fn close(&mut self, ends: Ends, is_usable: bool) {
        let it = &self.open[&ends];
        if !is_usable || it.has_sent_finish && it.has_received_finish && it.undelivered.is_empty() {
            self.open.remove(&ends);
            self.sent.extend((!is_usable).then(|| segment(ends, Content::Reset)));
        }
    }

    /// Moves all bytes that can move, and adds what leaves this machine to `out`. Says whether a
    /// thread may have become ready.
    pub(super) fn exchange(&mut self, out: &mut Vec<Segment>) -> io::Result<bool> {
        let mut has_moved = false;
        loop {
            for ends in self.ready()? {
                let connection = self.open.get_mut(&ends).expect("it was just polled");
                let is_usable = connection.is_established
                    && connection.collect(ends, &mut self.buffer, &mut self.sent)
                    && connection.deliver(ends, &mut self.sent);
                self.close(ends, is_usable);
                has_moved = true;
            }
            let mut has_new_room = false;
            while let Some(sent) = self.sent.pop_front() {
                if self.is_local(*sent.to.ip()) {
                    has_moved = true;
                    has_new_room |= matches!(sent.content, Content::Window(_) | Content::Accepted);
                    self.receive(sent)?;
                } else {
                    out.push(sent);
                }
            }
            if !has_new_room {
                return Ok(has_moved);
            }
        }
    }

    /// In the order of their addresses: the kernel closes a dying process's sockets in any order.
    fn ready(&self) -> io::Result<Vec<Ends>> {
        let polled = self.open.iter().filter_map(|(ends, it)| {
            let mut wanted = PollFlags::empty();
            wanted.set(PollFlags::POLLIN, it.is_established && it.may_send());
            wanted.set(PollFlags::POLLOUT, !it.undelivered.is_empty());
            let is_polled = !wanted.is_empty() || !it.is_established;
            is_polled.then(|| (*ends, PollFd::new(it.socket.as_fd(), wanted)))
        });
        let (ends, mut polled): (Vec<Ends>, Vec<PollFd<'_>>) = polled.unzip();
        while !polled.is_empty() {
            match nix::poll::poll(&mut polled, PollTimeout::ZERO) {
                Err(Errno::EINTR) => {}
                Err(errno) => return Err(errno.into()),
                Ok(_) => break,
            }
        }
        let ready = ends.into_iter().zip(polled).filter(|(_, it)| it.any() != Some(false));
        Ok(ready.map(|(ends, _)| ends).collect())
    }
}

impl Connection {
    fn new(socket: Socket, is_established: bool) -> io::Result<Self> {
        socket.set_send_buffer_size(SEND_BUFFER_BYTES)?;
        let (has_sent_finish, undelivered, unannounced, has_received_finish) = Default::default();
        Ok(Self {
            socket,
            is_established,
            window: WINDOW_BYTES,
            keepalive: None,
            resets_on_close: false,
            has_sent_finish,
            undelivered,
            unannounced,
            has_received_finish,
        })
    }

    fn probe_ns(&self) -> Option<u64> {
        Some(
            self.keepalive
                .filter(|_| {
                    self.is_established && !self.has_received_finish && !self.has_sent_finish
                })?
                .due_ns,
        )
    }

    fn may_send(&self) -> bool {
        self.window > 0 && !self.has_sent_finish
    }

    /// Sends what the program has written. Says whether the connection is still usable.
    fn collect(&mut self, ends: Ends, buffer: &mut [u8], sent: &mut VecDeque<Segment>) -> bool {
        while self.may_send() {
            match (&self.socket).read(&mut buffer[..self.window.min(SEGMENT_BYTES_MAX)]) {
                // After `shutdown`, unlike `close`, the program could still receive.
                Ok(0)
                    if self.resets_on_close
                        && self.socket.send_with_flags(&[], libc::MSG_NOSIGNAL).is_err() =>
                {
                    return false;
                }
                Ok(0) => {
                    self.has_sent_finish = true;
                    sent.push_back(segment(ends, Content::Finish));
                }
                Ok(length) => {
                    self.window -= length;
                    sent.push_back(segment(ends, Content::Data(buffer[..length].to_vec())));
                }
                Err(error) => return error.kind() == ErrorKind::WouldBlock,
            }
        }
        true
    }

    /// Gives the program what has arrived. Says whether the connection is still usable.
    fn deliver(&mut self, ends: Ends, sent: &mut VecDeque<Segment>) -> bool {
        while !self.undelivered.is_empty() {
            match self.socket.send_with_flags(self.undelivered.as_slices().0, libc::MSG_NOSIGNAL) {
                Ok(length) => {
                    self.undelivered.drain(..length);
                    self.unannounced += length;
                }
                Err(error) if error.kind() == ErrorKind::WouldBlock => break,
                Err(_) => return false,
            }
        }
        if self.unannounced >= SEGMENT_BYTES_MAX {
            sent.push_back(segment(ends, Content::Window(std::mem::take(&mut self.unannounced))));
        }
        if self.has_received_finish && self.undelivered.is_empty() {
            let _ = self.socket.shutdown(Shutdown::Write);
        }
        true
    }
}

fn new_socket() -> io::Result<Socket> {
    Socket::new(Domain::UNIX, Type::STREAM.nonblocking(), None)
}

fn segment((from, to): Ends, content: Content) -> Segment {
    Segment { from, to, content }
}

#[cfg(test)]
mod tests {
    use super::{Connections, Content, Launch, WINDOW_BYTES, new_socket, segment};
    use std::net::SocketAddrV4;

    #[test]
    fn a_socket_is_writable_only_when_connected_and_sends_only_what_the_receiver_has_room_for() {
        // Abstract names are shared by all processes outside a machine.
        let local = SocketAddrV4::new(std::process::id().into(), 1);
        let (remote, program) = ("10.0.0.2:2".parse().unwrap(), new_socket().unwrap());
        let mut connections = Connections::default();
        connections.configure(&Launch::default());
        connections.connect(&program, (local, remote)).unwrap();
        let is_writable = || {
            let wanted = nix::poll::PollFlags::POLLOUT;
            let mut polled = [nix::poll::PollFd::new(std::os::fd::AsFd::as_fd(&program), wanted)];
            nix::poll::poll(&mut polled, 0_u8) == Ok(1)
        };
        assert!(!is_writable());
        let mut send_after = |content| {
            let mut out = Vec::new();
            connections.receive(segment((remote, local), content)).unwrap();
            let was_writable = is_writable();
            for _ in 0..100 {
                let _ = program.send(&[7; 30_000]);
                connections.exchange(&mut out).unwrap();
            }
            let bytes = Vec::from_iter(out.iter().flat_map(|it| it.content.payload()).copied());
            assert!(bytes.iter().all(|byte| *byte == 7));
            (was_writable, bytes.len())
        };
        assert_eq!(send_after(Content::Accepted), (true, WINDOW_BYTES));
        assert_eq!(send_after(Content::Window(1000)), (false, 1000));
    }
}
