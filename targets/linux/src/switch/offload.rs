//! Lets the kernel forward the links that have no fault, which saves a wake-up of the switch and
//! two copies for each packet.
//!
//! ```text
//!   port --> ingress rule: is the link in the map? --yes--> the receiver's port
//!                          '--no--> packet socket --> switch
//! ```
//!
//! A packet takes exactly one of these paths, and the map changes atomically. Probes use the same
//! map as the system's packets, so they would show a link that the kernel wrongly kept. The switch
//! still gets SYN and RST, which are events and prove that a link is in use. It also gets UDP,
//! because a link that changes its path can reorder packets, and only TCP hides that.

use super::packet::{self, Ethernet, RST, SYN, VNET_HEADER_BYTES};
use crate::filter::{self, Change, Table};
use crate::ip_packet::{TCP, UDP};
use crate::namespace::{PROBE_PORT, mac, port_index, port_name};
use crate::netlink::{Batch, NetlinkError};
use crate::sys;
use libc::{NFT_CMP_EQ, NFT_PAYLOAD_LL_HEADER, NFT_PAYLOAD_TRANSPORT_HEADER, NFT_REG_1};
use nix::sched::{CloneFlags, setns};
use socket2::{SockFilter, SockRef};
use std::io;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use targets_core::links::LinkMatrix;

/// A transfer consists of larger frames. Heartbeats and acknowledgements must not wake the switch.
const SMALL_FRAME_BYTES_MAX: usize = 320;

const MAP: &str = "clear";
const CHAIN: &str = "forward";
/// The index of the sender's port, and the receiver's Ethernet address with its padding.
const KEY_BYTES: u32 = 12;
const TCP_FLAGS_OFFSET: u32 = 13;

#[derive(Debug, thiserror::Error)]
pub(super) enum OffloadError {
    #[error(transparent)]
    Filter(#[from] NetlinkError),
    #[error(transparent)]
    System(#[from] io::Error),
}

/// The rules in the hub's namespace. They vanish with this value.
#[derive(Debug)]
pub(super) struct Offload {
    table: Table,
    /// The links in the map, by positions and in order.
    links: Vec<(usize, usize)>,
    /// Receives a copy of each large packet between two nodes, whichever path it takes.
    tap: Option<OwnedFd>,
}

impl Offload {
    /// Moves the calling thread into the hub. No link is forwarded yet.
    pub(super) fn install(
        hub: BorrowedFd<'_>,
        ports: usize,
        watches_transfers: bool,
    ) -> Result<Self, OffloadError> {
        setns(hub, CloneFlags::CLONE_NEWNET).map_err(io::Error::from)?;
        let table = Table::new(libc::NFPROTO_NETDEV as u8)?;
        let mut change = table.change();
        change.table();
        change.map_to_interfaces(MAP, KEY_BYTES);
        change.ingress_chain(CHAIN, (0..ports).map(port_name));
        forward_if(&mut change, TCP, |b| {
            filter::load(b, NFT_PAYLOAD_TRANSPORT_HEADER, TCP_FLAGS_OFFSET, 1, NFT_REG_1);
            filter::mask_byte(b, SYN | RST);
            filter::compare(b, NFT_CMP_EQ, &[0]);
        });
        forward_if(&mut change, UDP, |b| {
            filter::load(b, NFT_PAYLOAD_TRANSPORT_HEADER, 0, 4, NFT_REG_1);
            filter::compare(b, NFT_CMP_EQ, &PROBE_PORT.to_be_bytes().repeat(2));
        });
        change.commit()?;
        let tap = watches_transfers.then(|| open_tap(ports - 1)).transpose()?;
        Ok(Self { table, links: Vec::new(), tap })
    }

    /// Returns the links that are not clear to the switch.
    pub(super) fn withdraw(&mut self, matrix: &LinkMatrix) -> Result<(), NetlinkError> {
        let mut links = clear_links(matrix);
        links.retain(|link| self.links.binary_search(link).is_ok());
        self.replace(links)
    }

    /// Forwards all clear links, once the switch has delivered what was waiting on them.
    pub(super) fn extend(&mut self, matrix: &LinkMatrix) -> Result<(), NetlinkError> {
        self.replace(clear_links(matrix))
    }

    fn replace(&mut self, links: Vec<(usize, usize)>) -> Result<(), NetlinkError> {
        if links == self.links {
            return Ok(());
        }
        let entries = links.iter().map(|&(from, to)| {
            let key = [&port_index(from).to_ne_bytes()[..], &mac(to), &[0, 0]].concat();
            (key, Some(port_index(to)))
        });
        let mut change = self.table.change();
        change.replace_entries(MAP, &Vec::from_iter(entries));
        change.commit()?;
        self.links = links;
        Ok(())
    }

    pub(super) fn tap(&self) -> Option<BorrowedFd<'_>> {
        self.tap.as_ref().map(AsFd::as_fd)
    }

    /// Whether the tap reports such a packet too, if it is between two nodes.
    pub(super) fn is_tapped(&self, packet: &[u8]) -> bool {
        self.tap.is_some()
            && packet.len() > VNET_HEADER_BYTES + SMALL_FRAME_BYTES_MAX
            && Ethernet::of(packet).is_some_and(|it| !it.is_multicast())
    }
}

fn clear_links(matrix: &LinkMatrix) -> Vec<(usize, usize)> {
    let pairs = matrix.endpoints().flat_map(|from| matrix.endpoints().map(move |to| (from, to)));
    let clear = pairs.filter(|(from, to)| from != to && matrix.link(*from, *to).is_clear());
    clear.map(|(from, to)| (matrix.position(from), matrix.position(to))).collect()
}

fn forward_if(change: &mut Change<'_>, protocol: u8, condition: impl FnOnce(&mut Batch)) {
    change.rule(CHAIN, |b| {
        filter::meta(b, libc::NFT_META_L4PROTO);
        filter::compare(b, NFT_CMP_EQ, &[protocol]);
        condition(b);
        filter::meta(b, libc::NFT_META_IIF);
        filter::load(b, NFT_PAYLOAD_LL_HEADER, 0, 6, libc::NFT_REG32_01);
        filter::forward_by_map(b, MAP);
    });
}

/// A socket on all ports, with a classic BPF filter. `clients` is the position of the clients.
fn open_tap(clients: usize) -> io::Result<OwnedFd> {
    use libc::{BPF_ABS, BPF_B, BPF_JEQ, BPF_JGT, BPF_JMP, BPF_LD, BPF_LEN, BPF_RET};
    // Each has its code, its operand, and how many it skips if it is true and if it is false.
    let instructions = [
        (BPF_LD | BPF_LEN, 0, 0, 0),
        (BPF_JMP | BPF_JGT, SMALL_FRAME_BYTES_MAX, 0, 5),
        (BPF_LD | BPF_B | BPF_ABS, packet::DESTINATION_OFFSET, 0, 0),
        (BPF_JMP | BPF_JEQ, clients, 3, 0),
        (BPF_LD | BPF_B | BPF_ABS, packet::SOURCE_OFFSET, 0, 0),
        (BPF_JMP | BPF_JEQ, clients, 1, 0),
        (BPF_RET, super::PACKET_BYTES_MAX, 0, 0),
        (BPF_RET, 0, 0, 0),
    ];
    let tap = sys::packet_socket(0).map_err(|(_, errno)| errno)?;
    SockRef::from(&tap).attach_filter(&instructions.map(
        |(code, operand, if_true, if_false)| {
            SockFilter::new(code as u16, if_true, if_false, operand as u32)
        },
    ))?;
    Ok(tap)
}
