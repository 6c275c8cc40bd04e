//! Carries bytes between the channels of a session and sockets of this machine: the agent's lines,
//! and the connections of clients that have no other way to the host.
//!
//! A session can do one thing at a time, so one thread does all of it and never waits for a single
//! channel.

use super::transport::Tunnel;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use socket2::Socket;
use ssh2::{Channel, Session};
use std::io::{self, ErrorKind, Read, Write};
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::net::UnixStream;
use targets_core::threads;

const BUFFER_BYTES: usize = 32 << 10;

/// The session is looked after so often, even if nothing is heard.
const LOOK_EVERY_MS: u16 = 100;

/// A channel and its socket, and what is under way between them.
struct Way {
    channel: Channel,
    socket: Socket,
    to_host: Vec<u8>,
    from_host: Vec<u8>,
    /// Nothing more comes from here, and the host has been told.
    is_closed: bool,
}

pub(super) struct Pump {
    session: Session,
    wire: OwnedFd,
    ways: Vec<Way>,
    tunnel: Option<Tunnel>,
}

impl Pump {
    /// Joins a channel with a socket, until one of them ends; then everything else ends, too.
    pub(super) fn start(
        session: Session,
        wire: OwnedFd,
        agent: Channel,
        lines: UnixStream,
        tunnel: Option<Tunnel>,
    ) -> io::Result<()> {
        // Not before: whoever waits for a slow answer would be woken by it.
        session.set_keepalive(true, 5);
        session.set_blocking(false);
        if let Some(tunnel) = &tunnel {
            tunnel.listener.set_nonblocking(true)?;
        }
        let mut pump = Self { session, wire, ways: Vec::new(), tunnel };
        pump.join(agent, lines.into())?;
        threads::try_spawn("ssh", move || pump.run())
    }

    fn join(&mut self, channel: Channel, socket: Socket) -> io::Result<()> {
        socket.set_nonblocking(true)?;
        let (to_host, from_host) = (Vec::new(), Vec::new());
        self.ways.push(Way { channel, socket, to_host, from_host, is_closed: false });
        Ok(())
    }

    fn run(mut self) {
        loop {
            let mut has_moved = self.accept();
            let mut at = 0;
            while at < self.ways.len() {
                match self.ways[at].turn() {
                    Ok(Some(moved)) => {
                        has_moved |= moved;
                        at += 1;
                    }
                    // The lines of the agent are the first; without them there is nothing to do.
                    Ok(None) | Err(_) if at == 0 => return,
                    Ok(None) | Err(_) => drop(self.ways.swap_remove(at)),
                }
            }
            if !has_moved {
                self.wait();
                // Says now and then that we are here; what cannot be sent now is sent later.
                let _ = self.session.keepalive_send();
            }
        }
    }

    /// Leads a new client to where it wants to go.
    fn accept(&mut self) -> bool {
        let Some(Tunnel { listener, to: (address, port) }) = &self.tunnel else { return false };
        let Ok((client, _)) = listener.accept() else { return false };
        let (address, port) = (address.to_string(), *port);
        self.session.set_blocking(true);
        let channel = self.session.channel_direct_tcpip(&address, port, None);
        self.session.set_blocking(false);
        let _ = client.set_nodelay(true);
        // A client whose node does not listen is hung up on, as a refused one would be.
        if let Ok(channel) = channel {
            let _ = self.join(channel, client.into());
        }
        true
    }

    fn wait(&self) {
        let mut polled = vec![PollFd::new(self.wire.as_fd(), PollFlags::POLLIN)];
        if let Some(tunnel) = &self.tunnel {
            polled.push(PollFd::new(tunnel.listener.as_fd(), PollFlags::POLLIN));
        }
        for way in &self.ways {
            let reads = way.to_host.is_empty() && !way.is_closed;
            let reads = if reads { PollFlags::POLLIN } else { PollFlags::empty() };
            let writes = !way.from_host.is_empty();
            let writes = if writes { PollFlags::POLLOUT } else { PollFlags::empty() };
            // A closed socket is always ready, and a host without power never ends its channel.
            if !(reads | writes).is_empty() {
                polled.push(PollFd::new(way.socket.as_fd(), reads | writes));
            }
        }
        let _ = poll(&mut polled, PollTimeout::from(LOOK_EVERY_MS));
    }
}

impl Way {
    /// Moves what can be moved at once; nothing if the way has ended.
    fn turn(&mut self) -> io::Result<Option<bool>> {
        let mut has_moved = fill(&mut self.from_host, &mut self.channel)?;
        has_moved |= empty(&mut self.from_host, &mut self.socket)?;
        if self.from_host.is_empty() && self.channel.eof() {
            return Ok(None);
        }
        if !self.is_closed {
            has_moved |= fill(&mut self.to_host, &mut self.socket)?;
            if self.to_host.is_empty() && has_ended(&self.socket)? {
                self.is_closed = is_done(self.channel.send_eof())?;
            }
        }
        has_moved |= empty(&mut self.to_host, &mut self.channel)?;
        Ok(Some(has_moved))
    }
}

fn is_done(result: Result<(), ssh2::Error>) -> io::Result<bool> {
    match result.map_err(io::Error::from) {
        Ok(()) => Ok(true),
        Err(error) if error.kind() == ErrorKind::WouldBlock => Ok(false),
        Err(error) => Err(error),
    }
}

/// Whether the other end of a socket has said that nothing more comes.
fn has_ended(socket: &Socket) -> io::Result<bool> {
    match socket.peek(&mut [std::mem::MaybeUninit::uninit()]) {
        Ok(length) => Ok(length == 0),
        Err(error) if error.kind() == ErrorKind::WouldBlock => Ok(false),
        Err(error) => Err(error),
    }
}

/// Reads once if there is room.
fn fill(buffer: &mut Vec<u8>, from: &mut impl Read) -> io::Result<bool> {
    if !buffer.is_empty() {
        return Ok(false);
    }
    buffer.resize(BUFFER_BYTES, 0);
    let read = from.read(buffer);
    buffer.truncate(*read.as_ref().unwrap_or(&0));
    match read {
        Ok(length) => Ok(length > 0),
        Err(error) if error.kind() == ErrorKind::WouldBlock => Ok(false),
        Err(error) => Err(error),
    }
}

/// Writes as much as is taken.
fn empty(buffer: &mut Vec<u8>, to: &mut impl Write) -> io::Result<bool> {
    if buffer.is_empty() {
        return Ok(false);
    }
    match to.write(buffer) {
        Ok(length) => {
            buffer.drain(..length);
            Ok(length > 0)
        }
        Err(error) if error.kind() == ErrorKind::WouldBlock => Ok(false),
        Err(error) => Err(error),
    }
}
