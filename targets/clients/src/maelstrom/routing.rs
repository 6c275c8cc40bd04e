//! Where a line of a node's output goes, on real nodes and in the simulator. Pure.

use super::names::Names;
use super::services;
use crate::description::Start;
use crate::workload::Workload;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// Who sends the first message.
const CONTROLLER: &str = "c0";

/// The error code for a destination that does not exist.
const NODE_NOT_FOUND: i64 = 1;

/// Of how many unexpected destinations the node's log tells.
const DESTINATIONS_LOGGED_MAX: usize = 20;

/// What the Antithesis SDK for Python prints to standard output when it is given a file.
const SDK_NOTICE: &str = "Assertion output will be sent to:";

#[derive(Debug)]
pub(super) enum Route {
    Nowhere,
    /// The node gets this line.
    Back(String),
    /// It is initialized.
    Serving,
    /// To the node with this index.
    Peer(usize),
    Client(String),
    Service(Value),
}

#[derive(Debug)]
pub(super) struct Router {
    me: usize,
    naming: Names,
    is_broadcast: bool,
    logged: BTreeSet<String>,
}

impl Router {
    pub(super) fn new(system: &Start, me: usize, nodes: usize) -> Self {
        let workload = Workload::named(system.serves.as_deref());
        let is_broadcast = matches!(workload, Some((Workload::Broadcast, _)));
        Self { me, naming: Names::of(system, nodes), is_broadcast, logged: BTreeSet::new() }
    }

    /// The node's name in messages.
    pub(super) fn name(&self) -> String {
        self.naming.name(self.me)
    }

    /// The first line that the node gets.
    pub(super) fn init(&self) -> String {
        let (name, names) = (self.name(), self.naming.all());
        let body = json!({"type": "init", "msg_id": 1, "node_id": name, "node_ids": names});
        json!({"src": CONTROLLER, "dest": name, "body": body}).to_string()
    }

    /// `log` gets remarks for the node's log. An error ends the node.
    pub(super) fn route(
        &mut self,
        line: &str,
        log: &mut dyn FnMut(String),
    ) -> Result<Route, String> {
        if line.trim().is_empty() || line.starts_with(SDK_NOTICE) {
            return Ok(Route::Nowhere);
        }
        let message: Value = serde_json::from_str(line)
            .map_err(|_| format!("its program wrote an invalid message: {line:.200}"))?;
        let to = message["dest"].as_str().ok_or_else(|| {
            format!("its program wrote a message without a destination: {line:.200}")
        })?;
        Ok(match (to, message["body"]["type"].as_str()) {
            (CONTROLLER, Some("init_ok")) if self.is_broadcast => {
                let names = self.naming.all();
                let body = json!({"type": "topology", "msg_id": 2, "topology": grid(&names)});
                Route::Back(
                    json!({"src": CONTROLLER, "dest": self.name(), "body": body}).to_string(),
                )
            }
            (CONTROLLER, Some("init_ok" | "topology_ok")) => Route::Serving,
            (CONTROLLER, _) => {
                log(format!("unexpected message: {line:.200}"));
                Route::Nowhere
            }
            _ if to.starts_with('c') => Route::Client(to.to_owned()),
            _ if services::NAMES.contains(&to) => Route::Service(message),
            _ => match self.naming.node(to) {
                None => {
                    self.log_once(to, "it is not delivered", log);
                    node_not_found(&message)
                        .map_or(Route::Nowhere, |it| Route::Back(it.to_string()))
                }
                Some(peer) => {
                    if to != self.naming.name(peer) {
                        let remark =
                            "it goes to n0; to number from n1, put {name} in `environment`";
                        self.log_once(to, remark, log);
                    }
                    if peer == self.me { Route::Back(line.to_owned()) } else { Route::Peer(peer) }
                }
            },
        })
    }

    fn log_once(&mut self, to: &str, remark: &str, log: &mut dyn FnMut(String)) {
        if self.logged.len() < DESTINATIONS_LOGGED_MAX && self.logged.insert(to.to_owned()) {
            let names = self.naming.all().join(", ");
            log(format!("a message to {to:.40}, but the nodes are {names}: {remark}"));
        }
    }
}

/// The response to a request whose destination does not exist; nothing for other messages.
fn node_not_found(message: &Value) -> Option<Value> {
    let (body, to) = (&message["body"], &message["dest"]);
    let id = body.get("msg_id").filter(|_| body.get("in_reply_to").is_none())?;
    let text = format!("there is no node {to}");
    let body = json!({"type": "error", "code": NODE_NOT_FOUND, "text": text, "in_reply_to": id});
    Some(json!({"src": to, "dest": message["src"], "body": body}))
}

/// Who tells whom in a broadcast: the nodes stand in rows, and each knows those beside it.
fn grid(names: &[String]) -> BTreeMap<&str, Vec<&str>> {
    let width = (1..).find(|width| width * width >= names.len()).unwrap_or(1);
    let is_beside =
        |a: usize, b: usize| (a / width).abs_diff(b / width) + (a % width).abs_diff(b % width) == 1;
    let beside = |a: usize| -> Vec<&str> {
        let all = names.iter().enumerate();
        all.filter(|(b, _)| is_beside(a, *b)).map(|(_, name)| name.as_str()).collect()
    };
    names.iter().enumerate().map(|(at, name)| (name.as_str(), beside(at))).collect()
}
