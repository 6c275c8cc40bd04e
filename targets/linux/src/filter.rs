//! Transactions with the kernel's packet filter: a table of ours, its sets, chains and rules.
//!
//! The kernel removes such a table with the socket that made it, so no rule outlives this process,
//! however it ends. Nobody else's rules are read or changed, and nobody else can change these.
//!
//! Sources: Linux `include/uapi/linux/netfilter/{nfnetlink,nf_tables}.h`, nft(8).

use super::netlink::{Batch, NetlinkError, NetlinkSocket, text};
use libc::c_int;
use std::net::IpAddr;

/// `NFT_TABLE_F_OWNER`: Linux 5.12.
const OWNED: u32 = 2;
pub(crate) const NESTED: u16 = 0x8000;
/// The entries of a set are sent in parts, because an attribute holds at most 64 KiB.
const ENTRIES_PER_REQUEST: usize = 512;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IpVersion {
    V4,
    V6,
}

impl IpVersion {
    pub const BOTH: [Self; 2] = [Self::V4, Self::V6];

    pub fn of(address: IpAddr) -> Self {
        if address.is_ipv4() { Self::V4 } else { Self::V6 }
    }

    fn address_bytes(self) -> u32 {
        if self == Self::V4 { 4 } else { 16 }
    }
}

/// One end of a packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Side {
    Source,
    Destination,
}

/// A part of the keys of a set.
#[derive(Clone, Copy, Debug)]
pub enum KeyType {
    Interface,
    Address(IpVersion),
    Protocol,
    Port,
}

impl KeyType {
    /// The number by which `nft` knows it. It only matters to who lists the table.
    fn code(self) -> u32 {
        match self {
            Self::Address(IpVersion::V4) => 7,
            Self::Address(IpVersion::V6) => 8,
            Self::Protocol => 12,
            Self::Port => 13,
            Self::Interface => 20,
        }
    }

    /// Its length, in whole registers.
    fn bytes(self) -> u32 {
        match self {
            Self::Address(version) => version.address_bytes(),
            _ => 4,
        }
    }
}

/// A table. Dropped, it is gone.
#[derive(Debug)]
pub struct Table {
    socket: NetlinkSocket,
    name: String,
    family: u8,
}

/// A transaction: all of it happens, or nothing.
pub struct Change<'a> {
    table: &'a Table,
    batch: Batch,
}

impl Table {
    /// A table of this process in the network namespace of the calling thread, which exists with
    /// the first [`Change`] that makes it.
    pub fn new(family: u8) -> Result<Self, NetlinkError> {
        let name = format!("tribunal-{}", std::process::id());
        Ok(Self { socket: NetlinkSocket::filters()?, name, family })
    }

    pub fn change(&self) -> Change<'_> {
        let mut batch = Batch::default();
        batch.frame(libc::NFNL_MSG_BATCH_BEGIN as u16, frame_of_filters);
        Change { table: self, batch }
    }
}

impl Change<'_> {
    /// Makes the table.
    pub fn table(&mut self) {
        let name = text(&self.table.name);
        self.request("the table", libc::NFT_MSG_NEWTABLE, libc::NLM_F_CREATE, |b| {
            b.attribute(1, &name);
            b.attribute(2, &OWNED.to_be_bytes());
        });
    }

    /// Makes a set whose keys consist of these parts.
    pub fn set(&mut self, name: &str, key: &[KeyType]) {
        let table = text(&self.table.name);
        let code = key.iter().fold(0, |code, part| code << 6 | part.code());
        let bytes: u32 = key.iter().map(|part| part.bytes()).sum();
        self.request("a set", libc::NFT_MSG_NEWSET, libc::NLM_F_CREATE, |b| {
            b.attribute(1, &table);
            b.attribute(2, &text(name));
            b.attribute(3, &0_u32.to_be_bytes());
            b.attribute(4, &code.to_be_bytes());
            b.attribute(5, &bytes.to_be_bytes());
            number(b, 10, 0);
        });
    }

    /// Makes a map from keys of this length to the indexes of interfaces.
    pub(crate) fn map_to_interfaces(&mut self, name: &str, key_bytes: u32) {
        let table = text(&self.table.name);
        self.request("a map", libc::NFT_MSG_NEWSET, libc::NLM_F_CREATE, |b| {
            b.attribute(1, &table);
            b.attribute(2, &text(name));
            number(b, 3, libc::NFT_SET_MAP);
            b.attribute(5, &key_bytes.to_be_bytes());
            b.attribute(6, &KeyType::Interface.code().to_be_bytes());
            number(b, 7, size_of::<c_int>() as c_int);
            number(b, 10, 0);
        });
    }

    /// Makes a chain that packets pass at this hook.
    pub fn chain(&mut self, name: &str, hook: u32, priority: i32) {
        self.chain_at(name, |b| {
            b.attribute(1, &hook.to_be_bytes());
            b.attribute(2, &priority.to_be_bytes());
        });
    }

    /// Makes a chain for the packets that arrive at these interfaces.
    pub(crate) fn ingress_chain(&mut self, name: &str, interfaces: impl Iterator<Item = String>) {
        self.chain_at(name, |b| {
            number(b, 1, libc::NF_NETDEV_INGRESS);
            number(b, 2, 0);
            b.nest(4 | NESTED, |b| interfaces.for_each(|it| b.attribute(1, &text(&it))));
        });
    }

    fn chain_at(&mut self, name: &str, hook: impl FnOnce(&mut Batch)) {
        let table = text(&self.table.name);
        self.request("the chain", libc::NFT_MSG_NEWCHAIN, libc::NLM_F_CREATE, |b| {
            b.attribute(1, &table);
            b.attribute(3, &text(name));
            b.nest(4 | NESTED, hook);
            b.attribute(7, &text("filter"));
        });
    }

    /// Adds a rule at the end of a chain.
    pub fn rule(&mut self, chain: &str, expressions: impl FnOnce(&mut Batch)) {
        let table = text(&self.table.name);
        let flags = libc::NLM_F_CREATE | libc::NLM_F_APPEND;
        self.request("a rule", libc::NFT_MSG_NEWRULE, flags, |b| {
            b.attribute(1, &table);
            b.attribute(2, &text(chain));
            b.nest(4 | NESTED, expressions);
        });
    }

    /// Replaces what a set holds.
    pub fn replace(&mut self, set: &str, keys: Vec<Vec<u8>>) {
        self.replace_entries(set, &Vec::from_iter(keys.into_iter().map(|key| (key, None))));
    }

    /// The same for a map, in which each key has a value.
    pub(crate) fn replace_entries(&mut self, set: &str, entries: &[(Vec<u8>, Option<c_int>)]) {
        let table = text(&self.table.name);
        self.request("an empty set", libc::NFT_MSG_DELSETELEM, 0, |b| {
            b.attribute(1, &table);
            b.attribute(2, &text(set));
        });
        for part in entries.chunks(ENTRIES_PER_REQUEST) {
            self.request("elements", libc::NFT_MSG_NEWSETELEM, libc::NLM_F_CREATE, |b| {
                b.attribute(1, &table);
                b.attribute(2, &text(set));
                b.nest(3 | NESTED, |b| {
                    for (key, value) in part {
                        b.nest(1 | NESTED, |b| {
                            b.nest(1 | NESTED, |b| b.attribute(1, key));
                            if let Some(value) = value {
                                b.nest(2 | NESTED, |b| b.attribute(1, &value.to_ne_bytes()));
                            }
                        });
                    }
                });
            });
        }
    }

    pub fn commit(mut self) -> Result<(), NetlinkError> {
        self.batch.frame(libc::NFNL_MSG_BATCH_END as u16, frame_of_filters);
        self.table.socket.commit(&self.batch)
    }

    fn request(&mut self, object: &str, kind: c_int, flags: c_int, body: impl FnOnce(&mut Batch)) {
        let kind = (libc::NFNL_SUBSYS_NFTABLES << 8 | kind) as u16;
        let object = format!("{object} of the packet filter");
        let family = self.table.family;
        self.batch.request(object, kind, flags, |b| {
            // struct nfgenmsg: family, version, resource
            b.fixed(&[family, 0, 0, 0]);
            body(b);
        });
    }
}

fn frame_of_filters(b: &mut Batch) {
    // Its resource, in the network's byte order, is the part of the kernel that it is for.
    b.fixed(&[0, 0, 0, libc::NFNL_SUBSYS_NFTABLES as u8]);
}

pub fn expression(b: &mut Batch, name: &str, data: impl FnOnce(&mut Batch)) {
    b.nest(1 | NESTED, |b| {
        b.attribute(1, &text(name));
        b.nest(2 | NESTED, data);
    });
}

fn number(b: &mut Batch, kind: u16, value: c_int) {
    b.attribute(kind, &(value as u32).to_be_bytes());
}

pub fn meta(b: &mut Batch, key: c_int) {
    meta_to(b, key, libc::NFT_REG_1);
}

pub(crate) fn meta_to(b: &mut Batch, key: c_int, register: c_int) {
    expression(b, "meta", |b| {
        number(b, 1, register);
        number(b, 2, key);
    });
}

pub fn compare(b: &mut Batch, operator: c_int, value: &[u8]) {
    expression(b, "cmp", |b| {
        number(b, 1, libc::NFT_REG_1);
        number(b, 2, operator);
        b.nest(3 | NESTED, |b| b.attribute(1, value));
    });
}

/// Loads bytes of a header (`NFT_PAYLOAD_NETWORK_HEADER` or another one) into a register.
pub fn load(b: &mut Batch, header: c_int, offset: u32, length: u32, register: c_int) {
    expression(b, "payload", |b| {
        number(b, 1, register);
        number(b, 2, header);
        b.attribute(3, &offset.to_be_bytes());
        b.attribute(4, &length.to_be_bytes());
    });
}

/// Loads an address into the registers from `register` on, and returns the first free one.
pub fn address(b: &mut Batch, version: IpVersion, side: Side, register: c_int) -> c_int {
    let length = version.address_bytes();
    let source_offset = if version == IpVersion::V4 { 12 } else { 8 };
    let offset = if side == Side::Source { source_offset } else { source_offset + length };
    load(b, libc::NFT_PAYLOAD_NETWORK_HEADER, offset, length, register);
    register + (length / 4).cast_signed()
}

/// Loads a port of TCP or UDP.
pub fn port(b: &mut Batch, side: Side, register: c_int) {
    let offset = if side == Side::Source { 0 } else { 2 };
    load(b, libc::NFT_PAYLOAD_TRANSPORT_HEADER, offset, 2, register);
}

pub fn lookup(b: &mut Batch, set: &str, flags: c_int) {
    expression(b, "lookup", |b| {
        b.attribute(1, &text(set));
        number(b, 2, libc::NFT_REG32_00);
        number(b, 5, flags);
    });
}

/// Keeps only these bits of the byte in the first register.
pub(crate) fn mask_byte(b: &mut Batch, bits: u8) {
    expression(b, "bitwise", |b| {
        number(b, 1, libc::NFT_REG_1);
        number(b, 2, libc::NFT_REG_1);
        number(b, 3, 1);
        b.nest(4 | NESTED, |b| b.attribute(1, &[bits]));
        b.nest(5 | NESTED, |b| b.attribute(1, &[0]));
    });
}

/// If the map has the key in the registers, sends the packet through the interface of that key.
pub(crate) fn forward_by_map(b: &mut Batch, map: &str) {
    expression(b, "lookup", |b| {
        b.attribute(1, &text(map));
        number(b, 2, libc::NFT_REG_1);
        number(b, 3, libc::NFT_REG_1);
    });
    expression(b, "fwd", |b| number(b, 1, libc::NFT_REG_1));
}

pub fn count(b: &mut Batch) {
    expression(b, "counter", |b| b.attribute(1, &0_u64.to_be_bytes()));
}

/// Lets a packet pass, or drops it.
pub fn decide(b: &mut Batch, passes: bool) {
    expression(b, "immediate", |b| {
        b.attribute(1, &(libc::NFT_REG_VERDICT as u32).to_be_bytes());
        let verdict = |b: &mut Batch| b.attribute(1, &u32::from(passes).to_be_bytes());
        b.nest(2 | NESTED, |b| b.nest(2 | NESTED, verdict));
    });
}
