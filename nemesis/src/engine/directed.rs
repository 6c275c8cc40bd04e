//! Faults of single links, connections and threads, which no planned fault can express.
//!
//! A fault of connections is installed once it is armed, because its traffic may come only with the
//! next step. If it ends without a hit, that is withdrawn.

use super::observe::Observation;
use super::{Engine, Stage, Step, action, vanishes};
use crate::fault::{Fault, Scope};
use crate::plan::PlannedFault;
use crate::registry;
use crate::scenario::Action;
use crate::scenario::directed::{Directed, Effect, Wording};
use crate::shape::list;
use serde_json::{Value, json};
use targets::connections::{ConnectionEffect, ConnectionFault, Replies};
use targets::environment::{
    Environment, EnvironmentError, FaultAction, FaultKind, Reason, Slowdown,
};
use targets::links::{Endpoint, Link, LinkMatrix, NodeId};

impl<E: Environment> Engine<E> {
    /// A fault of the registry on these nodes.
    pub(super) fn sweep(
        &mut self,
        name: &str,
        effect: ConnectionEffect,
        nodes: &[NodeId],
    ) -> Directed {
        let seed = self.stream.draw();
        let is_early = effect.is_error_response() && seed.is_multiple_of(2);
        let effect = if is_early { ConnectionEffect::RejectRequest } else { effect };
        let fault = ConnectionFault::new(effect, Replies::EachKind(seed));
        Directed {
            effect: Effect::Connections(fault),
            text: Wording(format!("{name} on {}", list(nodes))),
        }
    }

    pub(super) fn begin_directed(
        &mut self,
        (id, stop_ms): (u32, u64),
        directed: &Directed,
        (senders, receivers): (&[NodeId], Option<&[NodeId]>),
        mut seen: Value,
    ) {
        let (links, text) = (self.links_between(senders, receivers), &directed.text.0);
        action::record(&describe(&directed.effect, senders, &links), &mut seen);
        let Some(index) =
            self.open_fault((id, stop_ms), (directed.name(), text), !links.is_empty(), seen)
        else {
            return;
        };
        match directed.effect.clone() {
            Effect::Link(link) => {
                let mut layer = LinkMatrix::clear(self.environment.nodes());
                for (from, to) in links {
                    *layer.link_mut(from, to) = link;
                }
                self.install_layer(index, Some(layer), text);
            }
            Effect::Connections(mut fault) => {
                fault.links = links;
                self.caller_kills
                    .extend((fault.effect == ConnectionEffect::KillCaller).then_some(id));
                let armed = self.environment.begin_connection_fault(id, &fault);
                self.report_armed(index, text, armed);
            }
        }
    }

    /// Kills the callers whose replies are held for that purpose, and starts them again at once.
    pub(super) fn kill_callers(&mut self) {
        for id in std::mem::take(&mut self.caller_kills) {
            match self.environment.interception_state(id).first_caller {
                Some(Endpoint::Node(caller)) => {
                    let (kill, stop_ms) = (self.next_id(), self.stop_after(Some(0)));
                    let seen = json!({ "part_of": id });
                    self.begin_action(kill, &Action::Kill, vec![caller], stop_ms, seen);
                    for steps in self.scenarios.iter_mut().chain([&mut self.requests.shared]) {
                        steps.injected.extend(steps.injected.contains(&id).then_some(kill));
                    }
                    self.end_fault(id);
                }
                _ if self.is_in_force(id) => self.caller_kills.push(id),
                _ => {}
            }
        }
    }

    pub(super) fn begin_stalls(
        &mut self,
        (id, stop_ms): (u32, u64),
        name: &str,
        nodes: &[NodeId],
        mut seen: Value,
    ) {
        let (text, mut action) = (format!("{name} on {}", list(nodes)), FaultAction::default());
        action.nodes = nodes.iter().map(ToString::to_string).collect();
        action::record(&action, &mut seen);
        if let Some(index) = self.open_fault((id, stop_ms), (name, &text), true, seen) {
            let armed = self.environment.stall_threads(id, nodes, self.stream.draw());
            self.report_armed(index, &text, armed);
        }
    }

    pub(super) fn begin_slowdown(
        &mut self,
        (id, stop_ms): (u32, u64),
        action: &Action,
        nodes: &[NodeId],
        mut seen: Value,
    ) {
        let (function, delay_ms) = match action {
            Action::Slow { function, delay_ms } => (Some(function.clone()), *delay_ms),
            _ => (None, registry::draw_call_delay_ms(&mut self.stream)),
        };
        let mut described = FaultAction::default();
        described.nodes = nodes.iter().map(ToString::to_string).collect();
        action::record(&described, &mut seen);
        seen["delay_ms"] = delay_ms.into();
        let text = format!("{} on {}", action.leading_words(), list(nodes));
        if let Some(index) = self.open_fault((id, stop_ms), (action.name(), &text), true, seen) {
            let slowdown = Slowdown { function, delay_ms, seed: self.stream.draw() };
            let armed = self.environment.slow_function(id, nodes, &slowdown);
            self.report_armed(index, &text, armed);
        }
    }

    /// Reports a fault and writes it to the ledger. Returns its index, unless it is skipped.
    fn open_fault(
        &mut self,
        (id, stop_ms): (u32, u64),
        (name, text): (&str, &str),
        has_target: bool,
        mut seen: Value,
    ) -> Option<usize> {
        seen["step"] = text.into();
        self.report_command(id, name, Step::Asked, text.to_owned(), seen);
        // The released `Fault` cannot get more variants, so one without any effect stands in.
        let does = Fault::Links { on: Scope::Everywhere, link: Link::default() };
        let (undo, fault) = (vanishes(&does), name.to_owned());
        self.activate(
            PlannedFault { id, start_ms: self.now_ms, stop_ms, fault, does },
            Stage::Holding,
        );
        let index = self.index_of(id).expect("it was just activated");
        if !has_target {
            self.skip(id, Reason::NoTarget, "faults cannot reach these links".to_owned());
        } else if let Err(error) = self.write_down(index, text, undo) {
            self.skip(id, Reason::NotInjected, format!("not tried: {error}"));
        } else {
            return Some(index);
        }
        None
    }

    fn report_armed(&mut self, index: usize, text: &str, armed: Result<(), EnvironmentError>) {
        let id = self.active[index].planned.id;
        self.active[index].intercepts = true;
        match armed {
            Ok(()) => self.report_effect(id, true, format!("{text}; armed"), Value::Null),
            Err(error @ EnvironmentError::Unsupported { .. }) => {
                self.skip(id, Reason::Unsupported, error.to_string());
            }
            Err(error) => self.report_effect(id, false, error.to_string(), Value::Null),
        }
    }

    /// No nodes stand for the clients, and no receivers for everyone that gets faults.
    fn links_between(
        &self,
        senders: &[NodeId],
        receivers: Option<&[NodeId]>,
    ) -> Vec<(Endpoint, Endpoint)> {
        let endpoints = |nodes: &[NodeId]| match nodes {
            [] => Vec::from_iter((!self.roster.spares_clients).then_some(Endpoint::Clients)),
            _ => nodes.iter().copied().map(Endpoint::Node).collect(),
        };
        let everyone = || [endpoints(&self.roster.callees()), endpoints(&[])].concat();
        let receivers = receivers.map_or_else(everyone, endpoints);
        let pairs = endpoints(senders)
            .into_iter()
            .flat_map(|from| receivers.iter().map(move |to| (from, *to)));
        pairs.filter(|(from, to)| from != to).collect()
    }

    pub(super) fn end_interception(&mut self, index: usize) -> Observation {
        let planned = self.active[index].planned.clone();
        let hits = match self.environment.end_interception(planned.id) {
            Ok(hits) => hits,
            Err(error) => {
                return Observation {
                    confirmed: false,
                    text: error.to_string(),
                    seen: Value::Null,
                };
            }
        };
        self.active[index].intercepts = false;
        if hits.count == 0 && self.active[index].is_confirmed {
            let seen = json!({ "refuted": true, "reason": Reason::Unconfirmed });
            let text = match registry::find(&planned.fault) {
                Some(fault) if fault.responds_with_errors() => {
                    "it hit nothing; it cannot read encrypted traffic"
                }
                _ => "it hit nothing",
            };
            self.report_step(&planned, Step::Indeterminate, text.to_owned(), seen);
        }
        let text = format!("hits: {}", hits.count);
        let mut seen = json!({ "hits": hits.first });
        if !hits.frequent_functions.is_empty() {
            seen["frequent_functions"] = json!(hits.frequent_functions);
            seen["slowed_functions"] = json!(hits.slowed_functions);
        }
        Observation { confirmed: true, text, seen }
    }
}

fn describe(effect: &Effect, senders: &[NodeId], links: &[(Endpoint, Endpoint)]) -> FaultAction {
    let mut action = FaultAction::default();
    (action.kind, action.nodes) =
        (FaultKind::Network, senders.iter().map(ToString::to_string).collect());
    if matches!(effect, Effect::Link(link) if link.drop) {
        action.kind = FaultKind::Partition;
        action.cuts = links.iter().map(|(from, to)| [from.to_string(), to.to_string()]).collect();
    }
    action
}
