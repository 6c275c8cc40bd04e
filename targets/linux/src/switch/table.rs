//! The table of ours in the kernel's packet filter, which takes links away from a bridge.
//!
//! ```text
//!   table bridge tribunal-4711 {                              # its owner is our socket
//!     set taken   { ipv4_addr . ipv4_addr }                   # links that the switch carries
//!     set guarded { ipv4_addr }                               # nodes, while one of them is away
//!     set known   { ipv4_addr }                               # who may talk to them meanwhile
//!     chain links { hook prerouting priority -300
//!       ip saddr . ip daddr @taken drop
//!       ip saddr in SUBNET, not @known, ip daddr @guarded drop
//!       ip daddr in SUBNET, not @known, ip saddr @guarded drop
//!   } }
//! ```
//!
//! It ends with this process, as [`crate::filter`] says.

use crate::filter::{
    self, Change, DESTINATION, IPV4_ADDRESS, SOURCE, address, compare, lookup, meta,
};
use crate::netlink::{Batch, NetlinkError};
use std::net::Ipv4Addr;

/// `NFPROTO_BRIDGE`, `NF_BR_PRE_ROUTING`, and a place before everybody else's rules.
const FAMILY: u8 = 7;
const PREROUTING: u32 = 0;
const FIRST: i32 = -300;
const TYPE_BITS: u32 = 6;

const TAKEN: &str = "taken";
const GUARDED: &str = "guarded";
const KNOWN: &str = "known";
const CHAIN: &str = "links";

/// What the table holds.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Contents {
    /// Links that the bridge must not carry, from one address to another.
    pub taken: Vec<(Ipv4Addr, Ipv4Addr)>,
    /// Addresses that only known ones may reach; none if everybody is known.
    pub(crate) guarded: Vec<Ipv4Addr>,
    /// The known ones.
    pub(crate) known: Vec<Ipv4Addr>,
}

/// The table. Dropped, it is gone.
#[derive(Debug)]
pub struct Table(filter::Table);

impl Table {
    /// Makes it in the network namespace of the calling thread, for a subnet from its first to its
    /// last address. It drops nothing yet.
    pub fn create(subnet: (Ipv4Addr, Ipv4Addr)) -> Result<Self, NetlinkError> {
        Self::fill_in(filter::Table::new(FAMILY)?, subnet)
    }

    /// A second table, for links of other bridges. It guards no subnet.
    pub fn create_for_other_bridges() -> Result<Self, NetlinkError> {
        let nowhere = (Ipv4Addr::UNSPECIFIED, Ipv4Addr::UNSPECIFIED);
        Self::fill_in(filter::Table::with_suffix(FAMILY, "-others")?, nowhere)
    }

    fn fill_in(table: filter::Table, subnet: (Ipv4Addr, Ipv4Addr)) -> Result<Self, NetlinkError> {
        let mut change = table.change();
        change.table();
        let pair = IPV4_ADDRESS << TYPE_BITS | IPV4_ADDRESS;
        change.set(TAKEN, 1, pair, 8);
        change.set(GUARDED, 2, IPV4_ADDRESS, 4);
        change.set(KNOWN, 3, IPV4_ADDRESS, 4);
        change.chain(CHAIN, PREROUTING, FIRST);
        drop_if(&mut change, &[Match::Pair]);
        for (stranger, node) in [(SOURCE, DESTINATION), (DESTINATION, SOURCE)] {
            let matches = [
                Match::Within(stranger, subnet),
                Match::Not(stranger, KNOWN),
                Match::In(node, GUARDED),
            ];
            drop_if(&mut change, &matches);
        }
        change.commit()?;
        Ok(Self(table))
    }

    /// Replaces what it holds, all at once.
    pub fn fill(&self, contents: &Contents) -> Result<(), NetlinkError> {
        let one = |address: &Ipv4Addr| address.octets().to_vec();
        let pair = |(from, to): &(Ipv4Addr, Ipv4Addr)| [from.octets(), to.octets()].concat();
        let mut change = self.0.change();
        change.replace(TAKEN, contents.taken.iter().map(pair).collect());
        change.replace(GUARDED, contents.guarded.iter().map(one).collect());
        change.replace(KNOWN, contents.known.iter().map(one).collect());
        change.commit()
    }
}

/// What a packet must be to be dropped.
enum Match {
    /// Its link is taken.
    Pair,
    /// This address is in a set.
    In(u32, &'static str),
    /// This address is not in a set.
    Not(u32, &'static str),
    /// This address lies in a subnet.
    Within(u32, (Ipv4Addr, Ipv4Addr)),
}

/// Packets that match all of this are counted and dropped.
fn drop_if(change: &mut Change<'_>, matches: &[Match]) {
    change.rule(CHAIN, |b| {
        meta(b, libc::NFT_META_PROTOCOL);
        compare(b, libc::NFT_CMP_EQ, &[0x08, 0x00]);
        matches.iter().for_each(|one| one.write(b));
        filter::count(b);
        filter::decide(b, false);
    });
}

impl Match {
    fn write(&self, b: &mut Batch) {
        let (first, second) = (libc::NFT_REG32_00, libc::NFT_REG32_01);
        match *self {
            Self::Pair => {
                // Two registers side by side are the key of two addresses.
                address(b, SOURCE, first);
                address(b, DESTINATION, second);
                lookup(b, TAKEN, 0);
            }
            Self::In(which, set) => {
                address(b, which, first);
                lookup(b, set, 0);
            }
            Self::Not(which, set) => {
                address(b, which, first);
                lookup(b, set, libc::NFT_LOOKUP_F_INV);
            }
            Self::Within(which, (lowest, highest)) => {
                address(b, which, libc::NFT_REG_1);
                compare(b, libc::NFT_CMP_GTE, &lowest.octets());
                compare(b, libc::NFT_CMP_LTE, &highest.octets());
            }
        }
    }
}
