//! Faults of single links, and what the faults of connections and threads have in common.
//!
//! A fault of connections is installed once it is armed, because its traffic may come only with the
//! next step. If it ends without a hit, that is withdrawn.

use super::describe::PACKET_SWITCH;
use crate::cluster::{ActiveFault, Cluster, Effect, Observation, Skip, Step, action_on};
use crate::ledger::Undo;
use serde_json::{Value, json};
use targets_core::environment::FaultFacts;
use targets_core::environment::{EnvironmentError, FaultKind, Reason};
use targets_core::links::{Endpoint, Link, LinkMatrix, NodeId};

/// The traffic that a step is about. No nodes stand for the clients.
pub(crate) struct Route {
    pub(crate) text: String,
    pub(crate) senders: Vec<NodeId>,
    /// By default, everyone that gets faults.
    pub(crate) receivers: Option<Vec<NodeId>>,
}

impl Route {
    /// Announces a fault of this traffic, and gives its links.
    pub(crate) fn open(
        &self,
        cluster: &mut Cluster,
        id: u32,
        is_cut: bool,
        seen: Value,
    ) -> Result<Vec<(Endpoint, Endpoint)>, Skip> {
        let (links, mut action) =
            (self.links(cluster), action_on(FaultKind::Network, &self.senders));
        if is_cut {
            action.kind = FaultKind::Partition;
            action.cuts =
                links.iter().map(|(from, to)| [from.to_string(), to.to_string()]).collect();
        }
        cluster.announce_step(id, &self.text, &action, seen);
        if links.is_empty() {
            return Err(Skip::new(Reason::NoTarget, "faults cannot reach these links"));
        }
        write_undo(cluster, id, &self.text)?;
        Ok(links)
    }

    fn links(&self, cluster: &Cluster) -> Vec<(Endpoint, Endpoint)> {
        let endpoints = |nodes: &[NodeId]| match nodes {
            [] => Vec::from_iter((!cluster.roster.spares_clients).then_some(Endpoint::Clients)),
            _ => nodes.iter().copied().map(Endpoint::Node).collect(),
        };
        let everyone = || [endpoints(&cluster.roster.callees()), endpoints(&[])].concat();
        let receivers = self.receivers.as_deref().map_or_else(everyone, endpoints);
        let pairs = endpoints(&self.senders)
            .into_iter()
            .flat_map(|from| receivers.iter().map(move |to| (from, *to)));
        pairs.filter(|(from, to)| from != to).collect()
    }
}

pub(crate) struct DirectedLinks(pub(crate) Route, pub(crate) Link);

impl ActiveFault for DirectedLinks {
    fn apply(&mut self, cluster: &mut Cluster, id: u32, seen: Value) -> Result<(), Skip> {
        let Self(route, link) = self;
        let mut layer = LinkMatrix::clear(cluster.environment.nodes());
        for (from, to) in route.open(cluster, id, link.drop, seen)? {
            *layer.link_mut(from, to) = *link;
        }
        cluster.install_layer(id, layer, &route.text)
    }
}

pub(crate) fn write_undo(cluster: &mut Cluster, id: u32, text: &str) -> Result<(), Skip> {
    Ok(cluster.write_down(id, text, Undo::Vanishes { with: PACKET_SWITCH.to_owned() })?)
}

pub(crate) fn report_armed(
    cluster: &mut Cluster,
    id: u32,
    text: &str,
    armed: Result<(), EnvironmentError>,
) -> Result<(), Skip> {
    if let Err(error @ EnvironmentError::Unsupported { .. }) = armed {
        return Err(Skip::new(Reason::Unsupported, error.to_string()));
    }
    cluster[id].effects.push(Effect::Interception);
    cluster
        .report_result(id, armed.map(|()| format!("{text}; armed")).map_err(|it| it.to_string()));
    Ok(())
}

/// `hint` follows the report that it has hit nothing.
pub(crate) fn end_interception(cluster: &mut Cluster, id: u32, hint: &str) -> Observation {
    // Stored runs have a clock that is confirmed in this poll before the notes of this fault.
    cluster.look_at_clocks();
    let hits = match cluster.environment.end_interception(id) {
        Ok(hits) => hits,
        Err(error) => return Observation::unconfirmed(error.to_string()),
    };
    if hits.count == 0 && cluster[id].outcome == Some(Step::Installed) {
        let seen = FaultFacts::refutation(Reason::Unconfirmed).to_evidence();
        cluster.report_step(id, Step::Indeterminate, format!("it hit nothing{hint}"), seen);
    }
    let text = format!("hits: {}", hits.count);
    let mut seen = json!({ "hits": hits.first });
    if !hits.frequent_functions.is_empty() {
        seen["frequent_functions"] = json!(hits.frequent_functions);
        seen["slowed_functions"] = json!(hits.slowed_functions);
    }
    Observation { confirmed: true, text, seen }
}
