//! Finds programs outside of the cluster, such as proxies, through which nodes get past a cut.
//!
//! Both sides of a cut may use the same database, and be scraped by the same monitor, so contact
//! with an outsider shows nothing. A relay is an outsider that *calls a node while another node is
//! waiting for its answer*, directly or through further outsiders:
//!
//! ```text
//!   y ---request---> proxy                     y <---answer--- proxy
//!                    proxy ---request---> x
//! ```
//!
//! Only headers and times are used, so it does not matter what a relay does to the data.

mod call_log;
mod periods;
mod watch;

pub use call_log::Call;
pub use watch::CallWatch;

use periods::Periods;
use std::collections::{BTreeMap, VecDeque};
use std::net::{IpAddr, SocketAddr};
use targets_core::environment::Crossing;
use targets_core::links::{Endpoint, LinkMatrix};

/// The nodes or the clients.
#[derive(Debug)]
pub struct Member {
    pub endpoint: Endpoint,
    pub addresses: Vec<IpAddr>,
    /// Ports of another machine that lead to it, each with its IP protocol. They obey its links.
    pub published: Vec<(u8, SocketAddr)>,
    pub calls: Vec<Call>,
}

/// An outsider of which more is known than one address.
#[derive(Clone, Debug)]
pub struct Outsider {
    pub name: String,
    pub addresses: Vec<IpAddr>,
    /// Nothing if its network was not watched.
    pub calls: Option<Vec<Call>>,
}

/// Everybody who is known, with the calls that they made and took during a cut.
#[derive(Debug)]
pub struct Parties<'a> {
    pub members: &'a [Member],
    pub outsiders: &'a [Outsider],
}

/// Who has made a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Caller {
    Member(Endpoint),
    Outsider(IpAddr),
}

impl Parties<'_> {
    /// The cut links whose ends a relay has connected. Answers return along the same way, so a call
    /// crosses both directions of a link.
    pub fn crossings(&self, matrix: &LinkMatrix) -> Vec<Crossing> {
        let mut crossings = Vec::new();
        for callee in self.members {
            for (relay, requests) in self.requests_of_outsiders(callee) {
                for (caller, chain) in self.members_waiting_for(relay, requests) {
                    let names = Vec::from_iter(chain.iter().rev().map(|it| self.name(*it)));
                    let directions = [(caller, callee.endpoint), (callee.endpoint, caller)];
                    let cut = directions.into_iter().filter(|it| matrix.link(it.0, it.1).drop);
                    crossings.extend(cut.map(|(from, to)| Crossing {
                        from,
                        to,
                        path: format!("a relay through {}", names.join(" and ")),
                        relay: Some(self.name(relay)),
                    }));
                }
            }
        }
        crossings
    }

    /// When each outsider has sent requests to a member.
    fn requests_of_outsiders(&self, callee: &Member) -> BTreeMap<IpAddr, Periods> {
        let mut requests = BTreeMap::<_, Vec<_>>::new();
        for call in callee.calls.iter().filter(|it| it.is_incoming) {
            if let Caller::Outsider(address) = self.caller_at(call.flow.from.ip()) {
                requests.entry(address).or_default().push(&call.requests);
            }
        }
        requests.into_iter().map(|(address, all)| (address, Periods::union(all))).collect()
    }

    /// The members that were waiting for an outsider at one of these times, each with the outsiders
    /// in between, from that one backwards.
    fn members_waiting_for(
        &self,
        relay: IpAddr,
        times: Periods,
    ) -> BTreeMap<Endpoint, Vec<IpAddr>> {
        let mut waiting = BTreeMap::new();
        let mut explored = BTreeMap::from([(relay, times.clone())]);
        let mut chains = VecDeque::from([(vec![relay], times)]);
        while let Some((chain, times)) = chains.pop_front() {
            for (caller, waits) in self.waits_for(chain[chain.len() - 1]) {
                let times = times.intersection(&Periods::union(waits));
                match caller {
                    _ if times.is_empty() => {}
                    Caller::Member(Endpoint::Clients) => {}
                    Caller::Member(node) => {
                        waiting.entry(node).or_insert_with(|| chain.clone());
                    }
                    Caller::Outsider(address) => {
                        let known = explored.entry(address).or_default();
                        if times.intersection(known) != times {
                            *known = Periods::union(vec![known, &times]);
                            chains.push_back(([&chain[..], &[address]].concat(), times));
                        }
                    }
                }
            }
        }
        waiting
    }

    /// When each caller was waiting for the outsider at this address.
    fn waits_for(&self, address: IpAddr) -> BTreeMap<Caller, Vec<&Periods>> {
        let mut waits = BTreeMap::<_, Vec<_>>::new();
        // Only the receiver of a datagram knows whether it is a request or an answer.
        if let Some(calls) = self.outsiders_at(address).find_map(|it| it.calls.as_ref()) {
            for call in calls.iter().filter(|it| it.is_incoming) {
                waits.entry(self.caller_at(call.flow.from.ip())).or_default().push(&call.waits);
            }
            return waits;
        }
        let other_addresses = self.outsiders_at(address).flat_map(|it| &it.addresses);
        let addresses = Vec::from_iter(other_addresses.copied().chain([address]));
        let of_members = self.members.iter().flat_map(|it| &it.calls);
        let of_outsiders = self.outsiders.iter().flat_map(|it| it.calls.iter().flatten());
        for call in of_members.chain(of_outsiders).filter(|it| !it.is_incoming) {
            let port = (call.flow.protocol, call.flow.to);
            if addresses.contains(&call.flow.to.ip())
                && !self.members.iter().any(|it| it.published.contains(&port))
            {
                waits.entry(self.caller_at(call.flow.from.ip())).or_default().push(&call.waits);
            }
        }
        waits
    }

    fn caller_at(&self, address: IpAddr) -> Caller {
        let member = self.members.iter().find(|it| it.addresses.contains(&address));
        member.map_or(Caller::Outsider(address), |it| Caller::Member(it.endpoint))
    }

    fn outsiders_at(&self, address: IpAddr) -> impl Iterator<Item = &Outsider> {
        self.outsiders.iter().filter(move |it| it.addresses.contains(&address))
    }

    fn name(&self, address: IpAddr) -> String {
        self.outsiders_at(address).next().map_or_else(|| address.to_string(), |it| it.name.clone())
    }
}

/// Whether a relay could matter: some link between two nodes is cut.
pub fn separates_nodes(matrix: &LinkMatrix) -> bool {
    matrix.touched().any(|(from, to, link)| link.drop && ![from, to].contains(&Endpoint::Clients))
}

#[cfg(test)]
mod tests;
