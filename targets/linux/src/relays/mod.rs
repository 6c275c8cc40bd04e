//! Finds programs outside of the cluster, such as proxies, through which nodes get past a cut.
//!
//! Both sides of a cut may use the same database, and be scraped by the same monitor, so contact
//! with an outsider shows nothing. A relay *calls a node while another node is waiting for it*:
//!
//! ```text
//!   y ---request---> proxy                     y <---answer--- proxy
//!                    proxy ---request---> x
//! ```
//!
//! Either of two things ties these requests together. With [`same_party`], whoever was called is
//! the one who calls, and it may do anything to the data. With [`same_data`], the data arrives as
//! it was sent, and it may take any way. A relay that changes both its address and the data, on
//! machines that are not watched, looks exactly like a database beside a monitor.

mod call_log;
mod exchange;
mod same_data;
mod same_party;
mod watch;

pub use call_log::{Call, Scope, SharedHost};
pub use watch::CallWatch;

use std::net::{IpAddr, SocketAddr};
use targets_core::environment::Crossing;
use targets_core::links::{Endpoint, LinkMatrix};

/// A node, or the clients.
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

/// The way by which the requests of one node have reached another.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Route {
    caller: Endpoint,
    /// The names of the outsiders on the way, as far as they are known.
    through: Vec<String>,
}

impl Parties<'_> {
    /// The cut links whose ends a relay has connected. Answers return along the same way, so a call
    /// crosses both directions of a link.
    pub fn crossings(&self, matrix: &LinkMatrix) -> Vec<Crossing> {
        let by_party = same_party::Search::new(self);
        let by_data = same_data::Search::new(self, matrix);
        let mut crossings = Vec::new();
        for callee in self.members {
            let mut routes = by_party.routes_to(callee);
            routes.extend(by_data.routes_to(callee));
            for Route { caller, through } in routes {
                crossings.extend(cuts_between(matrix, caller, callee.endpoint).map(
                    |(from, to)| Crossing {
                        from,
                        to,
                        path: format!("a relay through {}", through.join(" and ")),
                        relay: through.last().cloned(),
                    },
                ));
            }
        }
        crossings
    }

    fn member_at(&self, address: IpAddr) -> Option<Endpoint> {
        self.members.iter().find(|it| it.addresses.contains(&address)).map(|it| it.endpoint)
    }

    fn outsiders_at(&self, address: IpAddr) -> impl Iterator<Item = &Outsider> {
        self.outsiders.iter().filter(move |it| it.addresses.contains(&address))
    }

    fn name(&self, address: IpAddr) -> String {
        self.outsiders_at(address).next().map_or_else(|| address.to_string(), |it| it.name.clone())
    }

    fn goes_to_published_port(&self, call: &Call) -> bool {
        self.members.iter().any(|it| it.published.contains(&(call.flow.protocol, call.flow.to)))
    }
}

/// The directions between two members that are cut.
fn cuts_between(
    matrix: &LinkMatrix,
    one: Endpoint,
    other: Endpoint,
) -> impl Iterator<Item = (Endpoint, Endpoint)> {
    let directions = [(one, other), (other, one)].into_iter();
    directions.filter(|(from, to)| from != to && matrix.link(*from, *to).drop)
}

/// Whether a relay could matter: some link between two nodes is cut.
pub fn separates_nodes(matrix: &LinkMatrix) -> bool {
    matrix.touched().any(|(from, to, link)| link.drop && ![from, to].contains(&Endpoint::Clients))
}

#[cfg(test)]
mod tests;
