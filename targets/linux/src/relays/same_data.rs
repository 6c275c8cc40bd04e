//! Finds requests that reach a node from outside as another node has sent them. That needs no
//! knowledge of the way, which may lead through a load balancer, the controller, or proxies on the
//! nodes' own hosts.

use super::exchange::{Exchange, MATCHES_MIN};
use super::{Call, Member, Parties, Route, cuts_between};
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use targets_core::links::{Endpoint, LinkMatrix};

/// The part of a request by which it is recognized.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Fingerprint {
    Opening(u64),
    Ending(u64),
}

fn fingerprints(exchange: &Exchange) -> [Fingerprint; 2] {
    [Fingerprint::Opening(exchange.opening), Fingerprint::Ending(exchange.ending)]
}

/// The requests with one fingerprint that the nodes have sent to outsiders.
#[derive(Default)]
struct Sent<'a> {
    /// In the order of time.
    requests: Vec<(&'a Exchange, (Endpoint, &'a Call))>,
    destinations: BTreeSet<(Endpoint, SocketAddr)>,
}

/// The requests with one fingerprint that a node has got from one address.
#[derive(Default)]
struct Tally {
    requests: usize,
    /// Those that some node had sent, and was waiting for.
    awaited: usize,
    /// How many of them can only have come across a cut, by their sender and whom it had called.
    crossed: BTreeMap<(Endpoint, IpAddr), usize>,
}

pub(super) struct Search<'a> {
    parties: &'a Parties<'a>,
    matrix: &'a LinkMatrix,
    sent: BTreeMap<Fingerprint, Sent<'a>>,
}

impl<'a> Search<'a> {
    pub(super) fn new(parties: &'a Parties<'a>, matrix: &'a LinkMatrix) -> Self {
        let mut sent = BTreeMap::<_, Sent<'_>>::new();
        for member in parties.members {
            for call in member.calls.iter().filter(|it| !it.is_incoming) {
                for exchange in &call.exchanges {
                    for fingerprint in fingerprints(exchange) {
                        let sent = sent.entry(fingerprint).or_default();
                        sent.requests.push((exchange, (member.endpoint, call)));
                        sent.destinations.insert((member.endpoint, call.flow.to));
                    }
                }
            }
        }
        sent.values_mut().for_each(|it| it.requests.sort_by_key(|it| it.0.sent_ns));
        Self { parties, matrix, sent }
    }

    pub(super) fn routes_to(&self, callee: &Member) -> Vec<Route> {
        let mut matches = BTreeMap::<_, [usize; 2]>::new();
        for ((sender, fingerprint), tally) in self.tally_requests(callee) {
            // A client may happen to send what a node sends, but not most of the time.
            if tally.awaited * 2 <= tally.requests {
                continue;
            }
            for ((caller, called), count) in tally.crossed {
                let [openings, endings] = matches.entry((caller, called, sender)).or_default();
                match fingerprint {
                    Fingerprint::Opening(_) => *openings += count,
                    // All requests of a library may end alike, so only different endings count.
                    Fingerprint::Ending(_) => *endings += 1,
                }
            }
        }
        matches.retain(|_, counts| counts.iter().any(|it| *it >= MATCHES_MIN));
        let route = |(caller, called, sender)| {
            let mut through = vec![self.parties.name(called), self.parties.name(sender)];
            through.dedup();
            Route { caller, through }
        };
        matches.into_keys().map(route).collect()
    }

    fn tally_requests(&self, callee: &Member) -> BTreeMap<(IpAddr, Fingerprint), Tally> {
        let mut tallies = BTreeMap::<_, Tally>::new();
        for call in callee.calls.iter().filter(|it| it.is_incoming) {
            let sender = call.flow.from.ip();
            // A node that the caller can reach may pass on whatever it likes.
            let on_the_way = self.parties.member_at(sender).filter(|it| *it != Endpoint::Clients);
            let is_cut = |caller| {
                let mut ends = on_the_way.into_iter().chain([callee.endpoint]);
                ends.all(|end| cuts_between(self.matrix, caller, end).next().is_some())
            };
            for exchange in &call.exchanges {
                for fingerprint in fingerprints(exchange) {
                    let Some(sent) = self.sent.get(&fingerprint) else { continue };
                    // Where the callee itself sends the same, both use a shared service.
                    let causes = exchange.causes(&sent.requests).filter(|(cause, (_, call))| {
                        cause.answer == exchange.answer
                            && !sent.destinations.contains(&(callee.endpoint, call.flow.to))
                    });
                    let causes = Vec::from_iter(causes.map(|(_, origin)| *origin));
                    let tally = tallies.entry((sender, fingerprint)).or_default();
                    tally.requests += 1;
                    tally.awaited += usize::from(!causes.is_empty());
                    if causes.iter().all(|(caller, _)| is_cut(*caller))
                        && let Some((caller, call)) = causes.first()
                        && !self.parties.goes_to_published_port(call)
                    {
                        *tally.crossed.entry((*caller, call.flow.to.ip())).or_default() += 1;
                    }
                }
            }
        }
        tallies
    }
}
