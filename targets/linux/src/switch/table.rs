//! The table of ours in the kernel's packet filter, which takes links away from bridges.
//!
//! ```text
//!   table bridge tribunal-4711 {                         # its owner is our socket
//!     chain forward {
//!       ARP and neighbour discovery accept
//!       iif . oif @taken drop                            # every frame between two ports
//!       iif != @known oif @guarded drop                  # while a node is away
//!       oif != @known iif @guarded drop
//!     }
//!     chain prerouting {                                 # before any address is translated
//!       frames that the switch has carried accept
//!       iif . daddr . l4proto . dport @requests drop     # to a published port, for IPv4 and IPv6
//!     }
//!     chain output { oif . saddr . l4proto . sport @replies drop }
//!   }
//! ```
//!
//! It ends with this process, as [`crate::filter`] says.

use super::packet::{ARP, IPV4, IPV6};
use crate::filter::{self, Change, IpVersion, KeyType, Side, compare, load, lookup, meta};
use crate::ip_packet::{ICMPV6, NEIGHBOUR_DISCOVERY, octets};
use crate::namespace::mac;
use crate::netlink::{Batch, NetlinkError};
use libc::{
    NFT_CMP_EQ, NFT_LOOKUP_F_INV, NFT_META_IIF, NFT_META_L4PROTO, NFT_META_OIF, NFT_META_PROTOCOL,
    NFT_PAYLOAD_LL_HEADER, NFT_PAYLOAD_TRANSPORT_HEADER, NFT_REG_1, NFT_REG32_00, NFT_REG32_01,
    c_int,
};
use std::net::SocketAddr;

/// Before everybody else's rules.
const PRIORITY: i32 = -300;

const FORWARD: &str = "forward";
const PREROUTING: &str = "prerouting";
const OUTPUT: &str = "output";
const TAKEN: &str = "taken";
const GUARDED: &str = "guarded";
const KNOWN: &str = "known";
const REQUESTS: &str = "requests";
const REPLIES: &str = "replies";

/// A bridge port, and the IP protocol and the address of a published port.
pub(super) type PublishedPath = (i32, u8, SocketAddr);

/// What the table holds. Bridge ports are given by their interface indexes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Contents {
    /// The ports from and to which the bridge must carry nothing.
    pub(super) taken: Vec<(i32, i32)>,
    /// What must not go from a bridge port to a published port.
    pub(super) requests: Vec<PublishedPath>,
    /// The same in the other direction.
    pub(super) replies: Vec<PublishedPath>,
    /// The ports that only the known ones may reach.
    pub(super) guarded: Vec<i32>,
    pub(super) known: Vec<i32>,
}

/// The table. Dropped, it is gone.
#[derive(Debug)]
pub struct Table(filter::Table);

impl Table {
    /// Makes it in the network namespace of the calling thread. It drops nothing yet.
    pub fn create() -> Result<Self, NetlinkError> {
        let table = filter::Table::new(libc::NFPROTO_BRIDGE as u8)?;
        let mut change = table.change();
        change.table();
        add_forward_chain(&mut change);
        change.chain(PREROUTING, libc::NF_BR_PRE_ROUTING as u32, PRIORITY);
        change.rule(PREROUTING, |b| {
            load(b, NFT_PAYLOAD_LL_HEADER, 6, 5, NFT_REG_1);
            compare(b, NFT_CMP_EQ, &mac(0)[..5]);
            filter::decide(b, true);
        });
        change.chain(OUTPUT, libc::NF_BR_LOCAL_OUT as u32, PRIORITY);
        for version in IpVersion::BOTH {
            let to_port = (NFT_META_IIF, Side::Destination);
            drop_published(&mut change, PREROUTING, REQUESTS, version, to_port);
            drop_published(&mut change, OUTPUT, REPLIES, version, (NFT_META_OIF, Side::Source));
        }
        change.commit()?;
        Ok(Self(table))
    }

    /// Replaces what it holds, all at once.
    pub(super) fn fill(&self, contents: &Contents) -> Result<(), NetlinkError> {
        let port = |index: &i32| index.to_ne_bytes().to_vec();
        let pair = |(from, to): &(i32, i32)| [port(from), port(to)].concat();
        // Each part of a key is padded to a register of four bytes.
        let path = |(index, protocol, address): &PublishedPath| {
            let [high, low] = address.port().to_be_bytes();
            [port(index), octets(address.ip()), vec![*protocol, 0, 0, 0, high, low, 0, 0]].concat()
        };
        let mut change = self.0.change();
        change.replace(TAKEN, contents.taken.iter().map(pair).collect());
        change.replace(GUARDED, contents.guarded.iter().map(port).collect());
        change.replace(KNOWN, contents.known.iter().map(port).collect());
        for version in IpVersion::BOTH {
            for (set, paths) in [(REQUESTS, &contents.requests), (REPLIES, &contents.replies)] {
                let paths = paths.iter().filter(|it| IpVersion::of(it.2.ip()) == version);
                change.replace(&set_name(set, version), paths.map(path).collect());
            }
        }
        change.commit()
    }
}

fn set_name(set: &str, version: IpVersion) -> String {
    format!("{set}-{version:?}")
}

fn add_forward_chain(change: &mut Change<'_>) {
    change.set(TAKEN, &[KeyType::Interface; 2]);
    change.set(GUARDED, &[KeyType::Interface]);
    change.set(KNOWN, &[KeyType::Interface]);
    change.chain(FORWARD, libc::NF_BR_FORWARD as u32, PRIORITY);
    change.rule(FORWARD, |b| {
        require(b, NFT_META_PROTOCOL, &ARP);
        filter::decide(b, true);
    });
    for message_type in NEIGHBOUR_DISCOVERY {
        change.rule(FORWARD, |b| {
            require(b, NFT_META_L4PROTO, &[ICMPV6]);
            load(b, NFT_PAYLOAD_TRANSPORT_HEADER, 0, 1, NFT_REG_1);
            compare(b, NFT_CMP_EQ, &[message_type]);
            filter::decide(b, true);
        });
    }
    change.rule(FORWARD, |b| {
        filter::meta_to(b, NFT_META_IIF, NFT_REG32_00);
        filter::meta_to(b, NFT_META_OIF, NFT_REG32_01);
        drop_if_in(b, TAKEN);
    });
    for (stranger, node) in [(NFT_META_IIF, NFT_META_OIF), (NFT_META_OIF, NFT_META_IIF)] {
        change.rule(FORWARD, |b| {
            meta(b, stranger);
            lookup(b, KNOWN, NFT_LOOKUP_F_INV);
            meta(b, node);
            drop_if_in(b, GUARDED);
        });
    }
}

/// `interface` is the bridge port of a packet, and `side` its end that is the published port.
fn drop_published(
    change: &mut Change<'_>,
    chain: &str,
    set: &str,
    version: IpVersion,
    (interface, side): (c_int, Side),
) {
    let set = set_name(set, version);
    let key = [KeyType::Interface, KeyType::Address(version), KeyType::Protocol, KeyType::Port];
    change.set(&set, &key);
    change.rule(chain, |b| {
        require(b, NFT_META_PROTOCOL, if version == IpVersion::V4 { &IPV4 } else { &IPV6 });
        filter::meta_to(b, interface, NFT_REG32_00);
        let next_register = filter::address(b, version, side, NFT_REG32_01);
        filter::meta_to(b, NFT_META_L4PROTO, next_register);
        filter::port(b, side, next_register + 1);
        drop_if_in(b, &set);
    });
}

fn require(b: &mut Batch, key: c_int, value: &[u8]) {
    meta(b, key);
    compare(b, NFT_CMP_EQ, value);
}

fn drop_if_in(b: &mut Batch, set: &str) {
    lookup(b, set, 0);
    filter::count(b);
    filter::decide(b, false);
}
