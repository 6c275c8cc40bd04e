//! Maelstrom's protocol for the simulator, which carries its lines. Pure.

use super::routing::{Route, Router};
use super::services::Services;
use super::words::{Words, unmatched};
use crate::answer::{silence, unreadable};
use crate::description::Start;
use crate::exact_json;
use crate::workload::Workload;
use checkers_core::history::{Op, Outcome};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use targets_core::interfaces::Interface;
use targets_core::links::NodeId;
use targets_core::system::SimulationSpec;
use targets_virtual_time::servers::{Destination, LineProtocol, Lines};

#[derive(Debug)]
struct Maelstrom {
    interface: Interface,
    words: Words,
    services: Services,
    routers: Vec<Router>,
    last_id: u64,
    /// By client.
    open: BTreeMap<u32, OpenRequest>,
}

#[derive(Debug)]
struct OpenRequest {
    id: u64,
    op: Op,
    body: Map<String, Value>,
    /// What was wrong with a response that may have been meant for it.
    unmatched: Option<&'static str>,
}

pub fn simulated_lines(system: &Start, workload: Workload, spec: &SimulationSpec) -> Lines {
    let nodes = usize::from(spec.nodes);
    let protocol = Maelstrom {
        interface: spec.interface,
        words: Words::new(workload, spec.interface),
        services: Services::new(spec.seed),
        routers: (0..nodes).map(|me| Router::new(system, me, nodes)).collect(),
        last_id: 0,
        open: BTreeMap::new(),
    };
    Lines::new(Box::new(protocol), spec.op_timeout)
}

impl LineProtocol for Maelstrom {
    fn greeting(&mut self, node: NodeId) -> String {
        self.routers[usize::from(node.0)].init()
    }

    fn route(
        &mut self,
        node: NodeId,
        line: &str,
        log: &mut dyn FnMut(String),
    ) -> Result<Destination, String> {
        Ok(match self.routers[usize::from(node.0)].route(line, log)? {
            Route::Nowhere => Destination::Nowhere,
            Route::Back(line) => Destination::Back(line),
            Route::Serving => Destination::Ready,
            Route::Peer(peer) => Destination::Peer(NodeId(peer as u8)),
            Route::Client(_) => Destination::Clients,
            Route::Service(message) => {
                Destination::Service(self.services.respond_to(&message).to_string())
            }
        })
    }

    fn request(&mut self, client: u32, node: NodeId, op: &Op) -> Result<String, &'static str> {
        self.last_id += 1;
        let (id, name) = (self.last_id, format!("c{}", client + 1));
        let body = self.words.body(op, &format!("{name} {id}"));
        let body = body.ok_or("the protocol has no such message")?;
        let dest = self.routers[usize::from(node.0)].name();
        let mut message = json!({"src": name, "dest": dest, "body": body});
        message["body"]["msg_id"] = id.into();
        self.open.insert(client, OpenRequest { id, op: op.clone(), body, unmatched: None });
        Ok(message.to_string())
    }

    fn response(&mut self, line: &str) -> Option<(u32, Outcome)> {
        let message = exact_json::parse(line).ok()?;
        let number: u32 = message["dest"].as_str()?.strip_prefix('c')?.parse().ok()?;
        let (client, body) = (number.checked_sub(1)?, &message["body"]);
        let request = self.open.get_mut(&client)?;
        if body["in_reply_to"] != request.id {
            request.unmatched = unmatched(body, self.last_id).or(request.unmatched);
            return None;
        }
        let OpenRequest { op, body: asked, .. } = self.open.remove(&client)?;
        let outcome = match self.words.violation(&op, &asked, body) {
            Some(wrong) => unreadable(self.interface, &op, &wrong),
            None => self.words.outcome(&op, &asked, body),
        };
        Some((client, outcome))
    }

    fn give_up(&mut self, client: u32, why: &'static str) -> Option<Outcome> {
        let OpenRequest { op, unmatched, .. } = self.open.remove(&client)?;
        let why = unmatched.map_or_else(|| why.to_owned(), |problem| format!("{why}: {problem}"));
        Some(silence(self.interface, &op, why))
    }
}
