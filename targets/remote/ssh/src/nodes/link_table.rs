//! The rules that send the packets of faulty links to the packet helper's queue, in one table for
//! each IP version. They act outside of address translation, so they also see the packets of a
//! container with published ports.

use std::collections::BTreeSet;
use std::net::IpAddr;
use targets_linux::filter::{
    self, IpVersion, KeyType, Side, Table, compare, expression, lookup, meta,
};
use targets_linux::ip_packet::{TCP, octets};
use targets_linux::netlink::{Batch, LOOPBACK_INDEX, NetlinkError};

/// The number of the queue: one that programs hardly take.
pub(super) const QUEUE: u16 = 7077;
const SENDERS: &str = "senders";
const RECEIVERS: &str = "receivers";
/// The addresses of this host that the others know, and the IP version while new ones are watched.
const KNOWN_SOURCES: &str = "known-sources";
const WATCHED: &str = "watched";
/// Before the translation of destinations, and after that of sources.
const FIRST: i32 = -300;
const LAST: i32 = 300;

#[derive(Debug, thiserror::Error)]
pub(super) enum LinkTableError {
    #[error("the packet filter rejected {0}")]
    Rejected(#[from] NetlinkError),
    #[error("the packet filter has no tables for IPv6, but {0} has to be reached by the fault")]
    NoIpv6(IpAddr),
}

/// The tables. They end with this process.
pub(super) struct LinkTable {
    ipv4: Table,
    /// Nothing if the kernel has no IPv6.
    ipv6: Option<Table>,
}

impl LinkTable {
    /// They queue nothing yet, and never the packets of the SSH server.
    pub(super) fn create(ssh_port: u16) -> Result<Self, LinkTableError> {
        let create = |version| {
            create_table(version, ssh_port, queue)
                .or_else(|_| create_table(version, ssh_port, old_queue))
        };
        Ok(Self { ipv4: create(IpVersion::V4)?, ipv6: create(IpVersion::V6).ok() })
    }

    /// Queues what comes from `senders` and what goes to `receivers`. With `known_sources`, it also
    /// queues what this host sends from any other address.
    pub(super) fn fill(
        &self,
        senders: &BTreeSet<IpAddr>,
        receivers: &BTreeSet<IpAddr>,
        known_sources: Option<&BTreeSet<IpAddr>>,
    ) -> Result<(), LinkTableError> {
        for (version, table) in
            [(IpVersion::V4, Some(&self.ipv4)), (IpVersion::V6, self.ipv6.as_ref())]
        {
            let is_of_version = |address: &&IpAddr| IpVersion::of(**address) == version;
            let Some(table) = table else {
                let unfiltered = senders.union(receivers).find(is_of_version);
                let has_ipv6 = std::path::Path::new("/proc/sys/net/ipv6").exists();
                return unfiltered
                    .filter(|_| has_ipv6)
                    .map_or(Ok(()), |it| Err(LinkTableError::NoIpv6(*it)));
            };
            let mut change = table.change();
            let watched = known_sources.map(|_| vec![family(version), 0, 0, 0]);
            change.replace(WATCHED, Vec::from_iter(watched));
            let sources = known_sources.map(|it| (KNOWN_SOURCES, it));
            for (set, addresses) in
                [(SENDERS, senders), (RECEIVERS, receivers)].into_iter().chain(sources)
            {
                change.replace(
                    set,
                    addresses.iter().filter(is_of_version).copied().map(octets).collect(),
                );
            }
            change.commit()?;
        }
        Ok(())
    }
}

fn family(version: IpVersion) -> u8 {
    (if version == IpVersion::V4 { libc::NFPROTO_IPV4 } else { libc::NFPROTO_IPV6 }) as u8
}

fn create_table(
    version: IpVersion,
    ssh_port: u16,
    to_queue: fn(&mut Batch),
) -> Result<Table, NetlinkError> {
    let table = Table::new(family(version))?;
    let mut change = table.change();
    change.table();
    for (name, hook, priority, theirs, ours) in [
        (SENDERS, libc::NF_INET_PRE_ROUTING, FIRST, Side::Source, Side::Destination),
        (RECEIVERS, libc::NF_INET_POST_ROUTING, LAST, Side::Destination, Side::Source),
    ] {
        change.set(name, &[KeyType::Address(version)]);
        change.chain(name, hook as u32, priority);
        change.rule(name, |b| pass_port(b, ours, ssh_port));
        change.rule(name, |b| {
            filter::address(b, version, theirs, libc::NFT_REG32_00);
            lookup(b, name, 0);
            filter::count(b);
            to_queue(b);
        });
    }
    change.set(KNOWN_SOURCES, &[KeyType::Address(version)]);
    change.set(WATCHED, &[KeyType::Protocol]);
    change.chain(KNOWN_SOURCES, libc::NF_INET_LOCAL_OUT as u32, LAST);
    change.rule(KNOWN_SOURCES, |b| pass_port(b, Side::Source, ssh_port));
    change.rule(KNOWN_SOURCES, |b| {
        meta(b, libc::NFT_META_OIF);
        compare(b, libc::NFT_CMP_NEQ, &LOOPBACK_INDEX.to_ne_bytes());
        meta(b, libc::NFT_META_NFPROTO);
        lookup(b, WATCHED, 0);
        filter::address(b, version, Side::Source, libc::NFT_REG32_00);
        lookup(b, KNOWN_SOURCES, libc::NFT_LOOKUP_F_INV);
        to_queue(b);
    });
    change.commit()?;
    Ok(table)
}

fn pass_port(b: &mut Batch, side: Side, port: u16) {
    meta(b, libc::NFT_META_L4PROTO);
    compare(b, libc::NFT_CMP_EQ, &[TCP]);
    filter::port(b, side, libc::NFT_REG_1);
    compare(b, libc::NFT_CMP_EQ, &port.to_be_bytes());
    filter::decide(b, true);
}

/// To the queue, or on its way if nobody listens there.
fn queue(b: &mut Batch) {
    expression(b, "queue", |b| {
        b.attribute(1, &QUEUE.to_be_bytes());
        b.attribute(2, &1_u16.to_be_bytes());
        b.attribute(3, &1_u16.to_be_bytes());
    });
}

/// The same, for kernels that only know it as a target of iptables: `struct xt_NFQ_info_v3`.
fn old_queue(b: &mut Batch) {
    let info = [QUEUE.to_ne_bytes(), 1_u16.to_ne_bytes(), 1_u16.to_ne_bytes(), [0, 0]].concat();
    expression(b, "target", |b| {
        b.attribute(1, b"NFQUEUE\0");
        b.attribute(2, &3_u32.to_be_bytes());
        b.attribute(3, &info);
    });
}
