//! UDP. A program's socket is a Unix datagram socket, which only queues what has arrived and makes
//! polls work. The tracer sends and receives in its place.

use super::connections::{addresses_in, socket_name};
use super::descriptors::{Message, may_block};
use super::sockets::{Address, IPV6, read_address, write_address};
use super::state::{Call, CallError, CallResult, Handled, Next, Program};
use crate::virtual_time::wire::{Content, Segment};
use nix::errno::Errno;
use nix::poll::PollFlags;
use nix::sys::socket::{MsgFlags, recv};
use socket2::{Domain, Socket, Type};
use std::io;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::os::fd::AsRawFd;
use syscalls::Sysno;

const DATAGRAM_BYTES_MAX: usize = 65_507;

/// A queued datagram begins with its sender's address and port.
const HEADER_BYTES: usize = 6;

/// Queues a datagram, and says whether a socket has taken it.
pub(super) fn deliver(from: SocketAddrV4, to: SocketAddrV4, bytes: &[u8]) -> io::Result<bool> {
    // A socket of its own, since queued datagrams count against their sender's buffer.
    let sender = Socket::new(Domain::UNIX, Type::DGRAM.nonblocking(), None)?;
    let queued = [&from.ip().octets()[..], &from.port().to_be_bytes(), bytes].concat();
    let any = SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, to.port());
    let names = [socket_name(&[to])?, socket_name(&[any])?];
    Ok(names.iter().any(|name| sender.send_to(&queued, name).is_ok()))
}

impl Program {
    /// The address that a socket sends from. It gets a port if it has none.
    fn bind_for(
        &mut self,
        socket: &Socket,
        remote: &mut SocketAddrV4,
    ) -> Result<SocketAddrV4, CallError> {
        let local = self.route_from(socket, remote)?;
        if addresses_in(socket.local_addr()).is_empty() {
            socket
                .bind(&socket_name(&[SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, local.port())])?)?;
        }
        Ok(local)
    }

    pub(super) fn connect_datagrams(
        &mut self,
        call: &Call,
        socket: &Socket,
        inode: u64,
    ) -> CallResult {
        let ends = match read_address(call, [call.arguments[1], call.arguments[2]])? {
            Address::Internet(mut remote) => Some((self.bind_for(socket, &mut remote)?, remote)),
            Address::Ipv6 => return self.refuse(IPV6, Errno::EADDRNOTAVAIL),
            _ => None,
        };
        self.udp_sockets.insert(inode, ends);
        Ok(Handled::returns(0))
    }

    /// `sendmmsg` and `recvmmsg`, as a series of `single` calls.
    pub(super) fn transfer_datagrams(&mut self, call: &Call, single: Sysno) -> CallResult {
        let [descriptor, headers, count, flags, timeout, _] = call.arguments;
        let inode = self.udp_inode(&self.socket_of(call)?)?;
        let Some(inode) = inode.filter(|_| single == Sysno::sendmsg || timeout == 0) else {
            return self
                .refuse("sendmmsg and recvmmsg without UDP, or with a timeout", Errno::ENOSYS);
        };
        let mut done = self.thread(call.thread).transferred;
        while done < u64::from(count as u32).min(libc::UIO_MAXIOV as u64) {
            let header = headers + done * size_of::<libc::mmsghdr>() as u64;
            let has_enough = done > 0 && flags as i32 & libc::MSG_WAITFORONE != 0;
            let flags = if has_enough { flags | libc::MSG_DONTWAIT as u64 } else { flags };
            let (one, socket) = (
                Call { arguments: [descriptor, header, flags, 0, 0, 0], ..*call },
                self.socket_of(call)?,
            );
            let result = match single {
                Sysno::sendmsg => self.send_datagram(&one, single, &socket, inode),
                _ => self.receive_datagram(&one, single, socket, inode),
            };
            match result {
                Ok(Handled::Now(Next::Return(length))) => call.memory.write(
                    header + size_of::<libc::msghdr>() as u64,
                    &(length as u32).to_le_bytes(),
                )?,
                Err(CallError::Errno(_)) if done > 0 => break,
                other => return other,
            }
            done += 1;
            self.thread(call.thread).transferred = done;
        }
        Ok(Handled::returns(done))
    }

    pub(super) fn send_datagram(
        &mut self,
        call: &Call,
        name: Sysno,
        socket: &Socket,
        inode: u64,
    ) -> CallResult {
        let (message, peer) = (Message::of(call, name)?, self.udp_sockets[&inode]);
        let mut to = match message.address {
            [0, _] => peer.ok_or(Errno::EDESTADDRREQ)?.1,
            address => match read_address(call, address)? {
                Address::Internet(remote) => remote,
                _ => return Err(Errno::EAFNOSUPPORT.into()),
            },
        };
        let (from, mut bytes) = (self.bind_for(socket, &mut to)?, Vec::new());
        for [address, length] in message.buffers {
            if bytes.len().saturating_add(length as usize) > DATAGRAM_BYTES_MAX {
                return Err(Errno::EMSGSIZE.into());
            }
            bytes.extend(call.memory.read(address, length as usize)?);
        }
        let length = bytes.len() as u64;
        if !self.connections.is_local(*to.ip()) {
            self.report.segments.push(Segment { from, to, content: Content::Datagram(bytes) });
        } else if !deliver(from, to, &bytes)? && peer.is_some() {
            // Otherwise every lookup would wait for a resolver on the loopback address.
            return Err(Errno::ECONNREFUSED.into());
        }
        Ok(Handled::returns(length))
    }

    pub(super) fn receive_datagram(
        &mut self,
        call: &Call,
        name: Sysno,
        socket: Socket,
        inode: u64,
    ) -> CallResult {
        let (message, peer) = (Message::of(call, name)?, self.udp_sockets[&inode]);
        let mut queued = vec![0; HEADER_BYTES + DATAGRAM_BYTES_MAX];
        let flags =
            MsgFlags::from_bits_truncate(message.flags & libc::MSG_PEEK) | MsgFlags::MSG_DONTWAIT;
        let (from, bytes) = loop {
            let length = match recv(socket.as_raw_fd(), &mut queued, flags) {
                Err(Errno::EAGAIN) if may_block(call, name, &socket)? => {
                    let wait = self.until_ready(call, vec![(socket.into(), PollFlags::POLLIN)]);
                    return wait.ok_or(Errno::EAGAIN.into());
                }
                result => result?,
            };
            // Nothing at all is read from a socket that was shut down.
            let Some((&[a, b, c, d, high, low], bytes)) = queued[..length].split_first_chunk()
            else {
                return Ok(Handled::returns(0));
            };
            let from = SocketAddrV4::new([a, b, c, d].into(), u16::from_be_bytes([high, low]));
            if peer.is_none_or(|(_, remote)| remote == from) {
                break (from, bytes);
            } else if flags.contains(MsgFlags::MSG_PEEK) {
                recv(socket.as_raw_fd(), &mut [], MsgFlags::MSG_DONTWAIT)?;
            }
        };
        self.thread(call.thread).busy_calls = 0;
        let mut rest = bytes;
        for [address, length] in message.buffers {
            let (part, after) = rest.split_at(rest.len().min(length as usize));
            call.memory.write(address, part)?;
            rest = after;
        }
        write_address(call, message.address, from, self.sockets.is_ipv6(&socket))?;
        if name == Sysno::recvmsg {
            // The length of the control data, and the flags.
            let flags = if rest.is_empty() { 0 } else { libc::MSG_TRUNC as u64 };
            call.memory.write_words(call.arguments[1] + 40, &[0, flags])?;
        }
        let unread = if message.flags & libc::MSG_TRUNC == 0 { rest.len() } else { 0 };
        Ok(Handled::returns((bytes.len() - unread) as u64))
    }
}
