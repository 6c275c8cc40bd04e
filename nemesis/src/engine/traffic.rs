//! A fault of links that the system did not use has had no effect, whatever the probes showed.

use super::{Engine, Stage, Step};
use serde_json::json;
use targets::environment::Environment;
use targets::links::{Endpoint, LinkMatrix};

impl<E: Environment> Engine<E> {
    /// Only probes of readiness and leadership pass between the clients and a node without clients.
    pub(super) fn may_carry_traffic(&self, from: Endpoint, to: Endpoint) -> bool {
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

    /// Withdraws the confirmation of a fault that ends without having met any traffic.
    pub(super) fn refute_if_idle(&mut self, index: usize) {
        let active = &self.active[index];
        let (Stage::Holding, true, Some(layer), Some(baseline)) =
            (&active.stage, active.is_confirmed, &active.layer, active.traffic_baseline)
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
        let seen = json!({ "refuted": true, "system_packets": { "all": 0 } });
        self.report_step(&active.planned.clone(), Step::Indeterminate, text.to_owned(), seen);
    }
}

fn is_of_clients(layer: &LinkMatrix) -> bool {
    layer.touched().all(|(from, to, _)| from == Endpoint::Clients || to == Endpoint::Clients)
}
