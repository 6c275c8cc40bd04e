//! Finds an outsider that calls a node while another node is waiting for that very outsider,
//! directly or through others that are watched.

use super::exchange::{Exchange, MATCHES_MIN};
use super::{Call, Member, Parties, Route};
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use targets_core::links::Endpoint;

/// The requests that an outsider has got over one IP protocol, by the address of their caller.
type Requests<'a> = BTreeMap<IpAddr, Vec<(&'a Exchange, ())>>;

pub(super) struct Search<'a> {
    parties: &'a Parties<'a>,
    /// By each address of an outsider, and by IP protocol.
    requests: BTreeMap<(IpAddr, u8), Requests<'a>>,
}

/// Requests that an outsider has sent to a node for one purpose, as far as that can be told.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Group {
    Port(IpAddr, u16),
    Connection(SocketAddr),
    Opening(IpAddr, u64),
}

#[derive(Default)]
struct Tally {
    requests: usize,
    /// Those for which some node was waiting.
    awaited: usize,
    routes: BTreeSet<Route>,
}

impl Tally {
    /// A monitor's request may coincide with a wait, but most of them do not. A stream with many
    /// requests under way is often answered before the latest has arrived, so less is asked of it.
    fn shows_relay(&self, group: &Group) -> bool {
        let is_mostly_awaited =
            matches!(group, Group::Port(..)) && self.awaited * 2 > self.requests;
        is_mostly_awaited || self.awaited >= MATCHES_MIN && self.awaited * 4 > self.requests
    }
}

impl<'a> Search<'a> {
    pub(super) fn new(parties: &'a Parties<'a>) -> Self {
        let mut search = Self { parties, requests: BTreeMap::new() };
        let of_members = parties.members.iter().flat_map(|it| &it.calls);
        let of_outsiders = parties.outsiders.iter().flat_map(|it| it.calls.iter().flatten());
        for call in of_members.chain(of_outsiders.clone()).filter(|it| !it.is_incoming) {
            let is_watched = parties.outsiders_at(call.flow.to.ip()).any(|it| it.calls.is_some());
            if !is_watched && !parties.goes_to_published_port(call) {
                search.add(call);
            }
        }
        // Only the receiver of a datagram knows whether it is a request or an answer.
        of_outsiders.filter(|it| it.is_incoming).for_each(|it| search.add(it));
        for requests in search.requests.values_mut().flat_map(BTreeMap::values_mut) {
            requests.sort_by_key(|it| it.0.sent_ns);
        }
        search
    }

    fn add(&mut self, call: &'a Call) {
        let called = call.flow.to.ip();
        let others = self.parties.outsiders_at(called).flat_map(|it| it.addresses.iter().copied());
        for address in BTreeSet::from_iter(others.chain([called])) {
            let callers = self.requests.entry((address, call.flow.protocol)).or_default();
            let requests = callers.entry(call.flow.from.ip()).or_default();
            requests.extend(call.exchanges.iter().map(|it| (it, ())));
        }
    }

    pub(super) fn routes_to(&self, callee: &Member) -> Vec<Route> {
        let mut tallies = BTreeMap::<_, Tally>::new();
        for call in callee.calls.iter().filter(|it| it.is_incoming) {
            let sender = call.flow.from.ip();
            // The address of a member stands for all programs of its machine.
            if sender.is_loopback() || self.parties.member_at(sender).is_some() {
                continue;
            }
            for exchange in &call.exchanges {
                let routes = self.routes_of(exchange, sender, call.flow.protocol);
                for group in [
                    Group::Port(sender, call.flow.to.port()),
                    Group::Connection(call.flow.from),
                    Group::Opening(sender, exchange.opening),
                ] {
                    let tally = tallies.entry(group).or_default();
                    tally.requests += 1;
                    tally.awaited += usize::from(!routes.is_empty());
                    tally.routes.extend(routes.iter().cloned());
                }
            }
        }
        let relayed = tallies.into_iter().filter(|(group, tally)| tally.shows_relay(group));
        Vec::from_iter(BTreeSet::from_iter(relayed.flat_map(|(_, tally)| tally.routes)))
    }

    /// The nodes that were waiting for the sender of a request.
    fn routes_of(&self, exchange: &'a Exchange, sender: IpAddr, protocol: u8) -> Vec<Route> {
        let mut routes = Vec::new();
        let mut visited = BTreeSet::from([sender]);
        let mut pending = vec![(exchange, vec![sender])];
        while let Some((exchange, chain)) = pending.pop() {
            // Nodes send what they receive, but a tunnel between outsiders may use either protocol.
            for (&(_, used), callers) in self.requests.range((chain[0], 0)..=(chain[0], u8::MAX)) {
                for (&caller, requests) in callers {
                    let Some((cause, ())) = exchange.causes(requests).next() else { continue };
                    match self.parties.member_at(caller) {
                        Some(node @ Endpoint::Node(_)) if used == protocol => {
                            let through = chain.iter().map(|it| self.parties.name(*it)).collect();
                            routes.push(Route { caller: node, through });
                        }
                        None if visited.insert(caller) => {
                            pending.push((cause, [&[caller], &chain[..]].concat()));
                        }
                        _ => {}
                    }
                }
            }
        }
        routes
    }
}
