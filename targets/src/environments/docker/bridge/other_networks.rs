//! The further networks that nodes share, such as one for peers beside one for clients. The switch
//! carries only one of them, so a link that is cut there is cut on the others too.

use super::table::{Contents, Table};
use crate::environments::linux::netlink::NetlinkError;
use crate::links::{Endpoint, LinkMatrix, NodeId};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

#[derive(Debug, Default)]
pub(crate) struct OtherNetworks {
    /// Of each running node, its address by the id of the network.
    addresses: BTreeMap<NodeId, BTreeMap<String, Ipv4Addr>>,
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
        self.apply()
    }

    /// A node that is down has no addresses, which other containers may get meanwhile.
    pub(crate) fn set_addresses(
        &mut self,
        node: NodeId,
        addresses: BTreeMap<String, Ipv4Addr>,
    ) -> Result<(), NetlinkError> {
        self.addresses.insert(node, addresses);
        self.apply()
    }

    pub(crate) fn are_used(&self) -> bool {
        self.addresses.values().any(|networks| !networks.is_empty())
    }

    fn apply(&mut self) -> Result<(), NetlinkError> {
        let mut contents = Contents::default();
        for (from, to) in &self.cuts {
            let (Some(from), Some(to)) = (self.addresses.get(from), self.addresses.get(to)) else {
                continue;
            };
            let pairs = from.iter().filter_map(|(network, it)| Some((*it, *to.get(network)?)));
            contents.taken.extend(pairs);
        }
        if self.table.is_none() && !contents.taken.is_empty() {
            self.table = Some(Table::create_for_other_bridges()?);
        }
        self.table.iter().try_for_each(|table| table.fill(&contents))
    }
}
