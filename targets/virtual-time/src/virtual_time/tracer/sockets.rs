//! The system calls that create and name sockets. A program that asks for TCP or UDP
//! gets a Unix socket, and is told the addresses that it expects.

use super::connections::addresses_in;
use super::descriptors::readiness;
use super::socket_table::InternetSocket;
use super::state::{Call, CallError, CallResult, Handled, Program, unsupported};
use super::sys::Registers;
use nix::errno::Errno;
use nix::poll::PollFlags;
use nix::sys::stat::fstat;
use socket2::{Socket, Type};
use std::net::Ipv6Addr;
use std::net::{Ipv4Addr, SocketAddrV4};
use targets_core::child_exits::SocketUse;

const SOCKET_TYPE_MASK: u64 = 0xf;

/// A node is like a host with IPv6 disabled: such sockets work, but only over IPv4.
pub(super) const IPV6: &str = "IPv6 addresses";

/// A `sockaddr` that a program has passed.
pub(super) enum Address {
    Internet(SocketAddrV4),
    /// One that is neither `::` nor a mapped IPv4 address.
    Ipv6,
    /// A path, or an abstract name.
    Unix(Vec<u8>),
    Other,
}

impl Program {
    pub(super) fn socket_of(&self, call: &Call) -> Result<Socket, CallError> {
        Ok(self.copy(call, call.arguments[0])?.into())
    }

    pub(super) fn create_socket(&mut self, call: &Call) -> CallResult {
        let [family, kind, protocol, ..] = call.arguments;
        match (family as i32, (kind & SOCKET_TYPE_MASK) as i32, protocol as i32) {
            (libc::AF_UNIX, ..) => Ok(Handled::NATIVELY),
            _ if self.connections.address.is_none() => Err(unsupported("a network socket")),
            (libc::AF_INET | libc::AF_INET6, kind @ libc::SOCK_STREAM, 0 | libc::IPPROTO_TCP)
            | (libc::AF_INET | libc::AF_INET6, kind @ libc::SOCK_DGRAM, 0 | libc::IPPROTO_UDP) => {
                let rdi = libc::AF_UNIX as u64;
                let result =
                    self.execute_changed(call.thread, |it| Registers { rdi, rdx: 0, ..it })?;
                if let Some(descriptor @ 0..) = result {
                    let status = fstat(self.copy(call, descriptor.cast_unsigned())?)?;
                    self.sockets.add(status.st_ino, InternetSocket::new(family as i32));
                    if kind == libc::SOCK_DGRAM {
                        self.udp_sockets.insert(status.st_ino, None);
                    }
                }
                Ok(Handled::NATIVELY)
            }
            // The kernel knows the node's interfaces.
            (libc::AF_NETLINK, _, libc::NETLINK_ROUTE) => Ok(Handled::NATIVELY),
            (libc::AF_INET | libc::AF_INET6, ..) => {
                self.refuse("IP protocols other than TCP and UDP", Errno::EPROTONOSUPPORT)
            }
            (family, ..) => {
                self.refuse(&format!("sockets of family {family}"), Errno::EAFNOSUPPORT)
            }
        }
    }

    pub(super) fn bind(&mut self, call: &Call) -> CallResult {
        let socket = self.socket_of(call)?;
        let mut address = match read_address(call, second_and_third(call))? {
            Address::Internet(address) => address,
            Address::Unix(name) => {
                let path = String::from_utf8_lossy(&name).into_owned();
                self.unix_names.insert(name);
                self.note_socket_use(call.pid, SocketUse::Listens);
                return self.create_name(call, libc::AT_FDCWD, path.as_ref());
            }
            Address::Ipv6 => return self.refuse(IPV6, Errno::EADDRNOTAVAIL),
            Address::Other => return Ok(Handled::NATIVELY),
        };
        if !address.ip().is_unspecified() && !self.connections.is_local(*address.ip()) {
            return Err(Errno::EADDRNOTAVAIL.into());
        }
        if address.port() == 0 {
            address.set_port(self.connections.next_port());
        } else {
            self.note_socket_use(call.pid, SocketUse::Listens);
        }
        let is_set =
            |level, option| self.sockets.get(&socket).is_some_and(|it| it.is_set(level, option));
        let shares_port =
            is_set(libc::SOL_SOCKET, libc::SO_REUSEPORT) && socket.r#type()? == Type::STREAM;
        self.connections.bind(
            &socket,
            address,
            shares_port,
            is_set(libc::IPPROTO_IPV6, libc::IPV6_V6ONLY),
        )?;
        Ok(Handled::returns(0))
    }

    pub(super) fn connect(&mut self, call: &Call) -> CallResult {
        self.note_socket_use(call.pid, SocketUse::Connects);
        let socket = self.socket_of(call)?;
        if let Some(inode) = self.udp_inode(&socket)? {
            return self.connect_datagrams(call, &socket, inode);
        }
        let mut remote = match read_address(call, second_and_third(call))? {
            Address::Internet(address) => address,
            Address::Unix(name) if self.unix_names.contains(&name) => return Ok(Handled::NATIVELY),
            // Services of the real machine are not deterministic.
            Address::Unix(_) => return Err(Errno::ENOENT.into()),
            Address::Ipv6 => return self.refuse(IPV6, Errno::EADDRNOTAVAIL),
            Address::Other => return Err(Errno::ENETUNREACH.into()),
        };
        let has_waited = self.thread(call.thread).deadline_ns.is_some();
        let pending = match addresses_in(socket.peer_addr())[..] {
            [local, remote] => match self.connections.is_established((local, remote)) {
                Some(false) => Errno::EALREADY,
                None if socket.take_error()?.is_some() => return Err(Errno::ECONNREFUSED.into()),
                _ if has_waited => return Ok(Handled::returns(0)),
                _ => return Err(Errno::EISCONN.into()),
            },
            _ => {
                let local = self.route_from(&socket, &mut remote)?;
                self.connections.connect(&socket, (local, remote))?;
                if let Some(own) = self.sockets.get(&socket) {
                    self.connections.apply_options(&socket, own);
                }
                Errno::EINPROGRESS
            }
        };
        if socket.nonblocking()? {
            return Err(pending.into());
        }
        self.until_ready(call, vec![(socket.into(), PollFlags::POLLOUT)])
            .ok_or(Errno::EINPROGRESS.into())
    }

    pub(super) fn udp_inode(&self, socket: &Socket) -> Result<Option<u64>, Errno> {
        Ok(Some(fstat(socket)?.st_ino).filter(|inode| self.udp_sockets.contains_key(inode)))
    }

    /// The address from which a socket reaches `remote`.
    pub(super) fn route_from(
        &mut self,
        socket: &Socket,
        remote: &mut SocketAddrV4,
    ) -> Result<SocketAddrV4, Errno> {
        if remote.ip().is_unspecified() {
            remote.set_ip(Ipv4Addr::LOCALHOST);
        }
        let bound = addresses_in(socket.local_addr()).pop();
        let own = self.connections.address.filter(|_| !remote.ip().is_loopback());
        let ip = bound.map(|it| *it.ip()).filter(|ip| !ip.is_unspecified()).or(own);
        let port = bound.map_or_else(|| self.connections.next_port(), |it| it.port());
        let ip = ip.unwrap_or(Ipv4Addr::LOCALHOST);
        self.connections
            .can_reach(ip, *remote.ip())
            .then(|| SocketAddrV4::new(ip, port))
            .ok_or(Errno::ENETUNREACH)
    }

    pub(super) fn accept(&mut self, call: &Call) -> CallResult {
        let listener = self.socket_of(call)?;
        let (is_tcp, may_block) =
            (!addresses_in(listener.local_addr()).is_empty(), !listener.nonblocking()?);
        let copies = [(listener.into(), PollFlags::POLLIN)];
        if readiness(copies.iter())?[0].is_empty() {
            let wait = may_block.then(|| self.until_ready(call, copies.into())).flatten();
            return wait.ok_or(Errno::EAGAIN.into());
        }
        if !is_tcp {
            return Ok(Handled::NATIVELY);
        }
        let result = self.execute_changed(call.thread, |it| Registers { rsi: 0, rdx: 0, ..it })?;
        if let Some(descriptor @ 0..) = result {
            let accepted = Socket::from(self.copy(call, descriptor.cast_unsigned())?);
            if let Some(inherited) = self.sockets.get(&copies[0].0).cloned() {
                self.connections.apply_options(&accepted, &inherited);
                self.sockets.add(fstat(&accepted)?.st_ino, inherited);
            }
            if let [_, remote] = addresses_in(accepted.peer_addr())[..] {
                // The call is over, so a bad pointer can no longer fail it.
                let _ = write_address(
                    call,
                    second_and_third(call),
                    remote,
                    self.sockets.is_ipv6(&accepted),
                );
            }
        }
        Ok(Handled::NATIVELY)
    }

    /// `getsockname` and `getpeername`.
    pub(super) fn tell_address(&mut self, call: &Call, is_of_peer: bool) -> CallResult {
        let socket = self.socket_of(call)?;
        let udp = self.udp_inode(&socket)?.map(|inode| self.udp_sockets[&inode]);
        let address = match addresses_in(socket.peer_addr())[..] {
            _ if let Some(Some((local, remote))) = udp => {
                if is_of_peer {
                    remote
                } else {
                    local
                }
            }
            [local, _] if !is_of_peer => local,
            [local, remote] => match self.connections.is_established((local, remote)) {
                Some(true) => remote,
                _ => return Err(Errno::ENOTCONN.into()),
            },
            _ => match addresses_in(socket.local_addr())[..] {
                [local] if !is_of_peer => local,
                _ if self.sockets.get(&socket).is_some() && !is_of_peer => {
                    SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, 0)
                }
                _ => return Ok(Handled::NATIVELY),
            },
        };
        write_address(call, second_and_third(call), address, self.sockets.is_ipv6(&socket))?;
        Ok(Handled::returns(0))
    }
}

fn second_and_third(call: &Call) -> [u64; 2] {
    [call.arguments[1], call.arguments[2]]
}

pub(super) fn read_address(call: &Call, [buffer, length]: [u64; 2]) -> Result<Address, Errno> {
    let bytes =
        call.memory.read(buffer, (length as u32 as usize).min(size_of::<libc::sockaddr_un>()))?;
    let (family, rest) = bytes.split_first_chunk().ok_or(Errno::EINVAL)?;
    Ok(match (i32::from(u16::from_le_bytes(*family)), rest) {
        (libc::AF_INET, &[high, low, a, b, c, d, ..]) => Address::Internet(SocketAddrV4::new(
            [a, b, c, d].into(),
            u16::from_be_bytes([high, low]),
        )),
        (libc::AF_INET6, [high, low, _, _, _, _, rest @ ..]) => {
            let ip = Ipv6Addr::from(*rest.first_chunk::<16>().ok_or(Errno::EINVAL)?);
            let ip = ip.to_ipv4_mapped().or(ip.is_unspecified().then_some(Ipv4Addr::UNSPECIFIED));
            ip.map_or(Address::Ipv6, |ip| {
                Address::Internet(SocketAddrV4::new(ip, u16::from_be_bytes([*high, *low])))
            })
        }
        (libc::AF_UNIX, [0, ..]) => Address::Unix(rest.to_vec()),
        (libc::AF_UNIX, _) => {
            Address::Unix(rest.iter().copied().take_while(|it| *it != 0).collect())
        }
        _ => Address::Other,
    })
}

/// `length` is the address of the buffer's length.
pub(super) fn write_address(
    call: &Call,
    [buffer, length]: [u64; 2],
    address: SocketAddrV4,
    is_ipv6: bool,
) -> Result<(), Errno> {
    if buffer == 0 {
        return Ok(());
    }
    let (ip, port) = (address.ip(), address.port().to_be_bytes());
    let mapped = if ip.is_unspecified() { Ipv6Addr::UNSPECIFIED } else { ip.to_ipv6_mapped() };
    let bytes = match is_ipv6 {
        true => {
            [&[libc::AF_INET6 as u8, 0][..], &port, &[0; 4], &mapped.octets(), &[0; 4]].concat()
        }
        false => [&[libc::AF_INET as u8, 0][..], &port, &ip.octets(), &[0; 8]].concat(),
    };
    call.memory.write(buffer, &bytes[..bytes.len().min(call.memory.word32(length)? as usize)])?;
    call.memory.write(length, &(bytes.len() as u32).to_le_bytes())
}
