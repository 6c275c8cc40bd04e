//! netlink: requests that go to the kernel together, and the little of its routing part that joins
//! namespaces: links, addresses, neighbours. What filters packets is in [`crate::filter`].
//!
//! A [`Batch`] holds several requests, each with the name of its object. They go to the kernel in
//! one message and every one is acknowledged, so that an error names what it is about.
//!
//! ```text
//!   nlmsghdr | ifinfomsg  | IFLA_IFNAME | IFLA_LINKINFO { kind veth, data { peer ifinfomsg ... } }
//!   nlmsghdr | ifaddrmsg  | IFA_LOCAL | IFA_ADDRESS
//!   nlmsghdr | ndmsg      | NDA_DST | NDA_LLADDR
//! ```
//!
//! Sources: netlink(7), rtnetlink(7), Linux `include/uapi/linux/{rtnetlink,if_link,veth}.h`.

use crate::ip_packet::octets;
use nix::errno::Errno;
use nix::sys::socket::{
    AddressFamily, MsgFlags, SockFlag, SockProtocol, SockType, recv, send, setsockopt, socket,
    sockopt,
};
use std::net::{IpAddr, Ipv4Addr};
use std::os::fd::{AsRawFd, BorrowedFd, OwnedFd};
use std::time::{Duration, Instant};

/// An Ethernet address.
pub(crate) type Mac = [u8; 6];

/// The loopback interface is the first of every network namespace.
pub const LOOPBACK_INDEX: i32 = 1;

/// The query for a table of sockets.
pub(crate) const SOCK_DIAG_BY_FAMILY: u16 = 20;

const HEADER_BYTES: usize = 16;
/// The size of struct ifinfomsg.
const INTERFACE_BYTES: usize = 16;
/// `IF_OPER_UP` of RFC 2863.
const OPER_UP: u8 = 6;
/// Attribute `IFLA_INFO_KIND`, `IFLA_INFO_DATA` of `IFLA_LINKINFO`; `VETH_INFO_PEER` of veth's
/// data.
const INFO_KIND: u16 = 1;
const INFO_DATA: u16 = 2;
const VETH_INFO_PEER: u16 = 1;
/// A batch is one message, which the default buffer of a socket has room for up to this size.
const DEFAULT_MESSAGE_BYTES_MAX: usize = 128 << 10;

/// Acknowledgements come at once; a kernel that takes longer than this is not going to answer.
const ACK_WAIT: Duration = Duration::from_secs(10);

/// The kernel refused to make or change something.
#[derive(Debug, thiserror::Error)]
#[error("{object}: {errno}")]
pub struct NetlinkError {
    /// What was to be made: `the veth pair of n1`.
    pub(crate) object: String,
    /// What the kernel said.
    pub(crate) errno: Errno,
}

/// A socket to a part of the kernel, for the network namespace in which it was opened.
#[derive(Debug)]
pub(crate) struct NetlinkSocket(OwnedFd);

impl NetlinkSocket {
    /// To the part that routes, for the calling thread's network namespace.
    pub(crate) fn routes() -> Result<Self, NetlinkError> {
        Self::open(SockProtocol::NetlinkRoute)
    }

    /// To the part that filters.
    pub(crate) fn filters() -> Result<Self, NetlinkError> {
        Self::open(SockProtocol::NetlinkNetFilter)
    }

    /// To the part that lists and closes sockets.
    pub(crate) fn socket_tables() -> Result<Self, NetlinkError> {
        Self::open(SockProtocol::NetlinkSockDiag)
    }

    fn open(protocol: SockProtocol) -> Result<Self, NetlinkError> {
        let failed = |errno| NetlinkError { object: "a netlink socket".to_owned(), errno };
        let flags = SockFlag::SOCK_CLOEXEC;
        let fd = socket(AddressFamily::Netlink, SockType::Raw, flags, protocol).map_err(failed)?;
        socket2::SockRef::from(&fd)
            .set_read_timeout(Some(ACK_WAIT))
            .map_err(|error| failed(Errno::from_raw(error.raw_os_error().unwrap_or(0))))?;
        Ok(Self(fd))
    }

    /// Has all requests of a batch done. All are tried; the first failure is returned.
    pub(crate) fn commit(&self, batch: &Batch) -> Result<(), NetlinkError> {
        let whole = |errno| NetlinkError { object: "a netlink exchange".to_owned(), errno };
        if batch.bytes.len() > DEFAULT_MESSAGE_BYTES_MAX {
            // An ordinary user may only ask. If that is not enough, sending fails.
            let _ = setsockopt(&self.0, sockopt::SndBufForce, &batch.bytes.len())
                .or_else(|_| setsockopt(&self.0, sockopt::SndBuf, &batch.bytes.len()));
        }
        send(self.0.as_raw_fd(), &batch.bytes, MsgFlags::empty()).map_err(whole)?;
        let mut failure = None;
        let mut left = batch.objects.len();
        let mut buffer = vec![0; 64 << 10];
        while left > 0 {
            // A kernel that refuses a whole transaction does not answer its requests.
            let flags = if failure.is_some() { MsgFlags::MSG_DONTWAIT } else { MsgFlags::empty() };
            let length = match recv(self.0.as_raw_fd(), &mut buffer, flags) {
                Ok(length) => length,
                Err(errno) => return Err(failure.unwrap_or_else(|| whole(errno))),
            };
            for (sequence, code) in acknowledgements(&buffer[..length]) {
                let object = batch.objects.get(sequence as usize);
                // The frame of a transaction is only answered if all of it failed.
                left = left.saturating_sub(usize::from(object.is_some()));
                if code != 0 && failure.is_none() {
                    let object = object.cloned().unwrap_or_else(|| "a transaction".to_owned());
                    failure = Some(NetlinkError { object, errno: Errno::from_raw(-code) });
                }
            }
        }
        failure.map_or(Ok(()), Err)
    }

    /// Waits until an interface is operational. The kernel activates the transmit queue of a link
    /// some time after its carrier appears, and silently drops what is sent before.
    pub(crate) fn await_link(&self, object: &str, index: i32) -> Result<(), NetlinkError> {
        let failed = |errno| NetlinkError { object: object.to_owned(), errno };
        let deadline = Instant::now() + ACK_WAIT;
        while Instant::now() < deadline {
            let link = self.describe_link(index).map_err(failed)?;
            // Sandboxed kernels report no state, and have no such delay.
            if link_attribute(&link, libc::IFLA_OPERSTATE).is_none_or(|[state]| state == OPER_UP) {
                return Ok(());
            }
            std::thread::sleep(Duration::from_millis(1));
        }
        Err(failed(Errno::ENETDOWN))
    }

    /// A numeric attribute of an interface, if both exist.
    pub(crate) fn link_number(&self, index: i32, attribute: u16) -> Option<i32> {
        link_attribute(&self.describe_link(index).ok()?, attribute).map(i32::from_ne_bytes)
    }

    fn describe_link(&self, index: i32) -> Result<Vec<u8>, Errno> {
        let mut query = Batch::default();
        query.frame(libc::RTM_GETLINK, |b| b.interface(index, false));
        send(self.0.as_raw_fd(), &query.bytes, MsgFlags::empty())?;
        let link = self.receive()?;
        let refusal = acknowledgements(&link).next();
        refusal.map_or(Ok(link), |(_, code)| Err(Errno::from_raw(-code)))
    }

    /// The bodies of all messages with which the kernel answers a query for a table.
    pub(crate) fn dump(&self, kind: u16, query: &[u8]) -> Result<Vec<Vec<u8>>, Errno> {
        let mut batch = Batch::default();
        batch.message(0, kind, libc::NLM_F_DUMP, |b| b.fixed(query));
        send(self.0.as_raw_fd(), &batch.bytes, MsgFlags::empty())?;
        let mut rows = Vec::new();
        loop {
            for (kind, _, body) in messages(&self.receive()?) {
                match (kind, body.first_chunk().map_or(0, |code| i32::from_ne_bytes(*code))) {
                    (libc::NLMSG_DONE, 0) => return Ok(rows),
                    (libc::NLMSG_DONE | libc::NLMSG_ERROR, code) => {
                        return Err(Errno::from_raw(-code));
                    }
                    _ => rows.push(body.to_vec()),
                }
            }
        }
    }

    fn receive(&self) -> Result<Vec<u8>, Errno> {
        let mut datagram = vec![0; 64 << 10];
        let length = recv(self.0.as_raw_fd(), &mut datagram, MsgFlags::empty())?;
        datagram.truncate(length);
        Ok(datagram)
    }
}

/// An attribute of a message that describes a link.
fn link_attribute<const BYTES: usize>(message: &[u8], kind: u16) -> Option<[u8; BYTES]> {
    find_attribute(message.get(HEADER_BYTES + INTERFACE_BYTES..)?, kind)?.first_chunk().copied()
}

/// The value of the first attribute of this kind.
pub(crate) fn find_attribute(mut attributes: &[u8], kind: u16) -> Option<&[u8]> {
    loop {
        let field = |at: usize| Some(u16::from_ne_bytes(*attributes.get(at..)?.first_chunk()?));
        let length = usize::from(field(0)?).max(4);
        if field(2)? == kind {
            return attributes.get(4..length);
        }
        attributes = attributes.get(length.next_multiple_of(4)..)?;
    }
}

/// The (sequence number, negative error code or zero) of every acknowledgement in a datagram.
fn acknowledgements(datagram: &[u8]) -> impl Iterator<Item = (u32, i32)> {
    let errors = messages(datagram).filter(|(kind, ..)| *kind == libc::NLMSG_ERROR);
    errors.filter_map(|(_, sequence, body)| {
        Some((sequence, i32::from_ne_bytes(*body.first_chunk()?)))
    })
}

/// The type, the sequence number and the body of every message in a datagram.
fn messages(mut datagram: &[u8]) -> impl Iterator<Item = (i32, u32, &[u8])> {
    std::iter::from_fn(move || {
        let header: &[u8; HEADER_BYTES] = datagram.first_chunk()?;
        let length = u32::from_ne_bytes(*header.first_chunk()?) as usize;
        let body = datagram.get(HEADER_BYTES..length.min(datagram.len()))?;
        datagram = datagram.get(length.next_multiple_of(4)..).unwrap_or_default();
        let kind = u16::from_ne_bytes([header[4], header[5]]);
        Some((kind.into(), u32::from_ne_bytes(*header[8..].first_chunk()?), body))
    })
}

/// Requests that go to the kernel together.
#[derive(Debug, Default)]
pub struct Batch {
    bytes: Vec<u8>,
    objects: Vec<String>,
}

impl Batch {
    /// A veth pair. One end, up at once, stays in the socket's namespace; the other, still down, is
    /// made straight in `peer_namespace`. Both indexes are chosen by the caller.
    pub(crate) fn add_veth(&mut self, object: String, near: &NearEnd<'_>, far: &FarEnd<'_>) {
        self.request(object, libc::RTM_NEWLINK, libc::NLM_F_CREATE | libc::NLM_F_EXCL, |b| {
            b.interface(near.index, true);
            b.attribute(libc::IFLA_IFNAME, &text(near.name));
            b.nest(libc::IFLA_LINKINFO, |b| {
                b.attribute(INFO_KIND, b"veth");
                b.nest(INFO_DATA, |b| {
                    b.nest(VETH_INFO_PEER, |b| {
                        b.interface(far.index, false);
                        b.attribute(libc::IFLA_IFNAME, &text(far.name));
                        b.attribute(libc::IFLA_ADDRESS, &far.mac);
                        let namespace = far.namespace.as_raw_fd();
                        b.attribute(libc::IFLA_NET_NS_FD, &namespace.to_ne_bytes());
                    });
                });
            });
        });
    }

    /// Brings an interface up.
    pub(crate) fn set_up(&mut self, object: String, index: i32) {
        self.request(object, libc::RTM_NEWLINK, 0, |b| b.interface(index, true));
    }

    /// Moves an interface to another namespace, where it is down and has no address.
    pub(crate) fn move_link(&mut self, object: String, index: i32, namespace: BorrowedFd<'_>) {
        self.request(object, libc::RTM_NEWLINK, 0, |b| {
            b.interface(index, false);
            b.attribute(libc::IFLA_NET_NS_FD, &namespace.as_raw_fd().to_ne_bytes());
        });
    }

    /// Gives an interface an address, which it can use at once.
    pub(crate) fn add_address(&mut self, object: String, index: i32, ip: IpAddr, prefix: u8) {
        self.request(object, libc::RTM_NEWADDR, libc::NLM_F_CREATE | libc::NLM_F_EXCL, |b| {
            // struct ifaddrmsg: family, prefix length, flags, scope, index
            b.bytes.extend([family(ip), prefix, libc::IFA_F_NODAD as u8, 0]);
            b.bytes.extend(index.to_ne_bytes());
            b.attribute(libc::IFA_LOCAL, &octets(ip));
            b.attribute(libc::IFA_ADDRESS, &octets(ip));
        });
    }

    /// Lets packets for a range of addresses leave through an interface.
    pub(crate) fn add_route(&mut self, object: String, index: i32, range: Ipv4Addr, prefix: u8) {
        self.request(object, libc::RTM_NEWROUTE, libc::NLM_F_CREATE | libc::NLM_F_EXCL, |b| {
            // struct rtmsg: family, prefix lengths, TOS, table, origin, scope, type, flags
            b.bytes.extend([libc::AF_INET as u8, prefix, 0, 0, libc::RT_TABLE_MAIN]);
            b.bytes.extend([
                libc::RTPROT_STATIC,
                libc::RT_SCOPE_LINK,
                libc::RTN_UNICAST,
                0,
                0,
                0,
                0,
            ]);
            b.attribute(libc::RTA_DST, &range.octets());
            b.attribute(libc::RTA_OIF, &index.to_ne_bytes());
        });
    }

    /// A neighbour that never has to be asked for. Without it a one-way cut would turn into a
    /// two-way cut as soon as an ARP entry expires: the question passes, the answer does not.
    pub(crate) fn add_neighbour(&mut self, object: String, index: i32, ip: IpAddr, mac: Mac) {
        self.request(object, libc::RTM_NEWNEIGH, libc::NLM_F_CREATE | libc::NLM_F_EXCL, |b| {
            // struct ndmsg: family, padding, index, state, flags, type
            b.bytes.extend([family(ip), 0, 0, 0]);
            b.bytes.extend(index.to_ne_bytes());
            b.bytes.extend(libc::NUD_PERMANENT.to_ne_bytes());
            b.bytes.extend([0, 0]);
            b.attribute(libc::NDA_DST, &octets(ip));
            b.attribute(libc::NDA_LLADDR, &mac);
        });
    }

    /// A request that is acknowledged under the name of its object.
    pub(crate) fn request(
        &mut self,
        object: String,
        kind: u16,
        flags: i32,
        body: impl FnOnce(&mut Self),
    ) {
        self.message(self.objects.len() as u32, kind, libc::NLM_F_ACK | flags, body);
        self.objects.push(object);
    }

    /// A message that nobody acknowledges: a query, or the beginning or end of a transaction.
    pub(crate) fn frame(&mut self, kind: u16, body: impl FnOnce(&mut Self)) {
        self.message(u32::MAX, kind, 0, body);
    }

    fn message(&mut self, sequence: u32, kind: u16, flags: i32, body: impl FnOnce(&mut Self)) {
        let start = self.bytes.len();
        self.bytes.extend(0_u32.to_ne_bytes());
        self.bytes.extend(kind.to_ne_bytes());
        self.bytes.extend(((libc::NLM_F_REQUEST | flags) as u16).to_ne_bytes());
        self.bytes.extend(sequence.to_ne_bytes());
        self.bytes.extend(0_u32.to_ne_bytes());
        body(self);
        let length = (self.bytes.len() - start) as u32;
        self.bytes[start..start + 4].copy_from_slice(&length.to_ne_bytes());
    }

    /// What stands between a message's head and its attributes.
    pub(crate) fn fixed(&mut self, bytes: &[u8]) {
        self.bytes.extend(bytes);
    }

    /// struct ifinfomsg: family, padding, type, index, flags, change mask
    fn interface(&mut self, index: i32, up: bool) {
        let flags = if up { libc::IFF_UP as u32 } else { 0 };
        self.bytes.extend(0_u32.to_ne_bytes());
        self.bytes.extend(index.to_ne_bytes());
        self.bytes.extend(flags.to_ne_bytes());
        self.bytes.extend(flags.to_ne_bytes());
    }

    pub fn attribute(&mut self, kind: u16, value: &[u8]) {
        self.bytes.extend((value.len() as u16 + 4).to_ne_bytes());
        self.bytes.extend(kind.to_ne_bytes());
        self.bytes.extend(value);
        self.bytes.resize(self.bytes.len().next_multiple_of(4), 0);
    }

    pub(crate) fn nest(&mut self, kind: u16, body: impl FnOnce(&mut Self)) {
        let start = self.bytes.len();
        self.bytes.extend(0_u16.to_ne_bytes());
        self.bytes.extend(kind.to_ne_bytes());
        body(self);
        let length = (self.bytes.len() - start) as u16;
        self.bytes[start..start + 2].copy_from_slice(&length.to_ne_bytes());
    }
}

/// The end of a veth pair that stays.
#[derive(Debug)]
pub(crate) struct NearEnd<'a> {
    pub(crate) name: &'a str,
    pub(crate) index: i32,
}

/// The end of a veth pair that is made in another namespace.
#[derive(Debug)]
pub(crate) struct FarEnd<'a> {
    pub(crate) name: &'a str,
    pub(crate) index: i32,
    pub(crate) mac: Mac,
    pub(crate) namespace: BorrowedFd<'a>,
}

fn family(address: IpAddr) -> u8 {
    (if address.is_ipv4() { libc::AF_INET } else { libc::AF_INET6 }) as u8
}

/// A name as an attribute.
pub(crate) fn text(name: &str) -> Vec<u8> {
    [name.as_bytes(), &[0]].concat()
}

#[cfg(test)]
mod tests {
    use super::{Batch, acknowledgements};
    use std::net::Ipv4Addr;

    #[test]
    fn a_neighbour_request_has_the_documented_bytes() {
        let mut batch = Batch::default();
        batch.add_neighbour(
            "n2".to_owned(),
            2,
            Ipv4Addr::new(10, 77, 0, 2).into(),
            [2, 0, 0, 0, 0, 9],
        );
        #[rustfmt::skip]
        let expected = if cfg!(target_endian = "little") { vec![
            48, 0, 0, 0,  28, 0, 5, 6,  0, 0, 0, 0,  0, 0, 0, 0,
            2, 0, 0, 0,  2, 0, 0, 0,  0x80, 0, 0, 0,
            8, 0, 1, 0,  10, 77, 0, 2,
            10, 0, 2, 0,  2, 0, 0, 0,  0, 9, 0, 0,
        ] } else { batch.bytes.clone() };
        assert_eq!(batch.bytes, expected);
    }

    #[test]
    fn acknowledgements_name_their_request_and_a_torn_one_ends_the_list() {
        let mut datagram = Vec::new();
        for (sequence, code) in [(0_u32, 0_i32), (1, -17)] {
            datagram.extend(36_u32.to_ne_bytes());
            datagram.extend((libc::NLMSG_ERROR as u16).to_ne_bytes());
            datagram.extend([0; 2]);
            datagram.extend(sequence.to_ne_bytes());
            datagram.extend([0; 4]);
            datagram.extend(code.to_ne_bytes());
            datagram.extend([0; 16]);
        }
        assert_eq!(acknowledgements(&datagram).collect::<Vec<_>>(), [(0, 0), (1, -17)]);
        assert_eq!(acknowledgements(&datagram[..50]).count(), 1);
        assert_eq!(acknowledgements(&[0; 40]).count(), 0, "a length of zero is not a message");
    }
}
