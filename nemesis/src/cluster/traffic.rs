//! A fault of links has had no effect if the system did not use them, or if it got past a cut,
//! whatever the probes showed.
//!
//! Agents count only the packets that meet a fault, so there it is confirmed by the first of them.
//! A switch counts all packets, so there the confirmation is withdrawn at the fault's end.

use super::observe::Observation;
use super::{Cluster, Stage, Step};
use serde_json::json;
use targets_core::environment::FaultFacts;
use targets_core::environment::SystemPackets;
use targets_core::environment::{Crossing, Reason};
use targets_core::links::{Endpoint, LinkMatrix};

impl Cluster<'_> {
    /// Only probes of readiness and leadership pass between the clients and a node without clients.
    pub(crate) fn may_carry_traffic(&self, from: Endpoint, to: Endpoint) -> bool {
        match (from, to) {
            (Endpoint::Clients, Endpoint::Node(node))
            | (Endpoint::Node(node), Endpoint::Clients) => {
                self.roster.client_nodes.is_none_or(|count| node.0 < count)
            }
            _ => true,
        }
    }

    /// The system's packets on the links of a layer so far; nothing if they are not counted.
    fn traffic(&self, layer: &LinkMatrix) -> Option<u64> {
        let used = layer.touched().filter(|(from, to, _)| self.may_carry_traffic(*from, *to));
        used.map(|(from, to, _)| self.environment.link_traffic(from, to)).sum()
    }

    /// The count of packets that the links of a new fault have to exceed by its end. Nodes may talk
    /// only now and then, so for them all earlier packets count, too.
    pub(super) fn traffic_baseline(&self, layer: &LinkMatrix) -> Option<u64> {
        if !self.roster.is_users_system {
            return None;
        }
        if is_of_clients(layer) {
            return self.traffic(layer);
        }
        (!self.roster.has_single_channel).then_some(0)
    }

    /// Probes prove nothing about a system that uses another network or other ports, so a fault of
    /// links counts only once packets of the system have met it.
    pub(super) fn require_service_packets(&self, layer: &LinkMatrix, seen: &mut Observation) {
        let is_between_nodes = |from, to| from != Endpoint::Clients && to != Endpoint::Clients;
        let counts = layer.touched().map(|(from, to, _)| {
            (is_between_nodes(from, to), self.environment.service_packets(from, to))
        });
        let counts: Vec<(bool, u64)> =
            counts.filter_map(|(is_inner, count)| Some((is_inner, count?))).collect();
        if !self.roster.is_users_system || counts.is_empty() || !seen.confirmed {
            return;
        }
        let packets: u64 = counts.iter().map(|(_, count)| count).sum();
        let between_nodes: u64 =
            counts.iter().filter(|(is_inner, _)| *is_inner).map(|(_, count)| count).sum();
        seen.confirmed = packets > 0;
        seen.text = match packets {
            0 if self.roster.spares_clients => format!(
                "these pods sent each other no packet (add the pods that they talk to as a role \
                 with `clients = false`); {}",
                seen.text
            ),
            0 => format!(
                "no packet of the system used these links (does `ports` list those of its peers?); {}",
                seen.text
            ),
            _ => format!("{}; {packets} packets of the system met it", seen.text),
        };
        let system_packets =
            Some(SystemPackets { all: packets, between_nodes: Some(between_nodes) });
        FaultFacts { system_packets, ..FaultFacts::default() }.add_to(&mut seen.seen);
    }

    /// Gives the faults that cut links the evidence against them. To be called before a cut ends.
    pub(super) fn collect_crossings(&mut self) {
        if !self.roster.is_users_system || self.effective().touched().all(|(.., link)| !link.drop) {
            return;
        }
        let mut crossings = self.environment.take_crossings();
        crossings
            .retain(|it| it.relay.as_ref().is_none_or(|name| !self.roster.monitors.contains(name)));
        for links in self.active.iter_mut().map(|active| &mut active.links) {
            let is_cut = |it: &&Crossing| {
                links.layer.as_ref().is_some_and(|layer| layer.link(it.from, it.to).drop)
            };
            links.crossing =
                links.crossing.take().or_else(|| crossings.iter().find(is_cut).cloned());
        }
    }

    /// Withdraws the confirmation of a fault that ends without having reached the system.
    pub(super) fn refute_if_missed(&mut self, id: u32) {
        if self[id].links.layer.is_some() {
            self.collect_crossings();
        }
        let Some(Crossing { from, to, path, .. }) = self[id].links.crossing.take() else {
            return self.refute_if_idle(id);
        };
        let text = format!("{from} still reached {to}, by {path}");
        let mut seen = json!({ "from": from, "to": to, "path": path });
        FaultFacts::refutation(Reason::CutBypassed).add_to(&mut seen);
        self.report_step(id, Step::Indeterminate, text, seen);
    }
    fn refute_if_idle(&mut self, id: u32) {
        let active = &self[id];
        let (Stage::Holding, Some(Step::Installed), Some(layer), Some(baseline)) =
            (&active.stage, active.outcome, &active.links.layer, active.links.traffic_baseline)
        else {
            return;
        };
        if self.traffic(layer) != Some(baseline) {
            return;
        }
        let text = match is_of_clients(layer) {
            true => "no client used these links",
            false => "these nodes sent each other no packet",
        };
        let system_packets = Some(SystemPackets::default());
        let seen = FaultFacts { system_packets, ..FaultFacts::refutation(Reason::NoTraffic) }
            .to_evidence();
        self.report_step(id, Step::Indeterminate, text.to_owned(), seen);
    }
}

fn is_of_clients(layer: &LinkMatrix) -> bool {
    layer.touched().all(|(from, to, _)| from == Endpoint::Clients || to == Endpoint::Clients)
}
