//! The further networks that nodes share, such as one for peers beside one for clients. The switch
//! carries only one of them, so a link that is cut there is cut on the others too.
//!
//! Their packets are not counted. Two nodes have talked if one has the other in its ARP table.

use super::table::{Contents, Table};
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use targets_core::links::{Endpoint, LinkMatrix, NodeId};
use targets_linux::netlink::NetlinkError;

/// A running node.
#[derive(Debug)]
pub(crate) struct Member {
    pub(super) pid: i64,
    /// By the id of the network.
    pub(super) addresses: BTreeMap<String, Ipv4Addr>,
}

#[derive(Debug, Default)]
pub(crate) struct OtherNetworks {
    members: BTreeMap<NodeId, Member>,
    /// Who has resolved whose address. A node's own table ends with it.
    neighbours: BTreeSet<(NodeId, NodeId)>,
    cuts: Vec<(NodeId, NodeId)>,
    /// Made when it is first needed.
    table: Option<Table>,
}

impl OtherNetworks {
    pub(crate) fn set_links(&mut self, matrix: &LinkMatrix) -> Result<(), NetlinkError> {
        let cut = matrix.touched().filter(|(.., link)| link.drop || link.hold);
        let between_nodes = cut.filter_map(|(from, to, _)| match (from, to) {
            (Endpoint::Node(from), Endpoint::Node(to)) => Some((from, to)),
            _ => None,
        });
        self.cuts = between_nodes.collect();
        self.remember_neighbours();
        self.apply()
    }

    /// A node that is down has no addresses, which other containers may get meanwhile.
    pub(crate) fn set_member(
        &mut self,
        node: NodeId,
        member: Option<Member>,
    ) -> Result<(), NetlinkError> {
        self.remember_neighbours();
        self.members.remove(&node);
        self.members.extend(member.filter(|it| !it.addresses.is_empty()).map(|it| (node, it)));
        self.apply()
    }

    /// Whether this link is cut here, between nodes that have talked here.
    pub(crate) fn cuts_traffic(&self, from: Endpoint, to: Endpoint) -> bool {
        let (Endpoint::Node(from), Endpoint::Node(to)) = (from, to) else { return false };
        let knows = |one, other| {
            self.neighbours.contains(&(one, other)) || self.neighbours_of(one).contains(&other)
        };
        self.cuts.contains(&(from, to)) && (knows(from, to) || knows(to, from))
    }

    fn remember_neighbours(&mut self) {
        for node in self.members.keys().copied() {
            let found = self.neighbours_of(node);
            self.neighbours.extend(found.into_iter().map(|other| (node, other)));
        }
    }

    fn neighbours_of(&self, node: NodeId) -> Vec<NodeId> {
        let Some(Member { pid, .. }) = self.members.get(&node) else { return Vec::new() };
        // A node that has just died has no table.
        let table = std::fs::read_to_string(format!("/proc/{pid}/net/arp")).unwrap_or_default();
        let known: Vec<Ipv4Addr> =
            table.lines().filter_map(|line| line.split(' ').next()?.parse().ok()).collect();
        let is_known = |other: &Member| other.addresses.values().any(|it| known.contains(it));
        self.members.iter().filter(|(_, other)| is_known(other)).map(|(id, _)| *id).collect()
    }

    fn apply(&mut self) -> Result<(), NetlinkError> {
        let mut contents = Contents::default();
        for (from, to) in &self.cuts {
            let (Some(from), Some(to)) = (self.members.get(from), self.members.get(to)) else {
                continue;
            };
            let pairs = from
                .addresses
                .iter()
                .filter_map(|(network, it)| Some((*it, *to.addresses.get(network)?)));
            contents.taken.extend(pairs);
        }
        if self.table.is_none() && !contents.taken.is_empty() {
            self.table = Some(Table::create_for_other_bridges()?);
        }
        self.table.iter().try_for_each(|table| table.fill(&contents))
    }
}
