//! Asks running nodes for their versions: as `[cluster] version` says, or else in the protocol of a
//! built-in client.

use super::operator::Operator;
use super::steps::{Step, Timeout};
use checkers_core::history::{Datum, Op, Outcome};
use serde_json::Value;
use std::time::Duration;
use targets_clients::drivers::VERSION;
use targets_core::client::{AnyClient, Client};
use targets_core::links::NodeId;
use targets_core::secrets::{mask, mask_error};

const CHARS_MAX: usize = 200;

/// A request that the user did not ask for must not delay the run for long.
const BUILT_IN_TIMEOUT: Duration = Duration::from_secs(2);

impl Operator {
    /// A node's version on one line, or why it gave none; nothing if there is no way to ask it.
    /// Must run in the clients' network.
    pub fn version_of(
        &self,
        node: NodeId,
        new_client: &dyn Fn() -> Result<AnyClient, String>,
        interrupted: &dyn Fn() -> bool,
    ) -> Option<Result<String, String>> {
        (!self.outsiders().contains(&node)).then_some(())?;
        let mut steps = self.config.description.cluster.version.iter();
        let answer = match steps.find(|it| self.topology.select(it.on.as_deref()).contains(&node)) {
            Some(step) => {
                let result = self.run(step, node, Timeout::or_default(step.timeout), interrupted);
                self.logged(step, node, result).map_err(|error| error.why)
            }
            None => self.ask_server(node, new_client)?,
        };
        Some(match answer.map(|text| one_line(&text)) {
            Ok(line) if line.is_empty() => Err("the answer was empty".to_owned()),
            answer => answer.map_err(|why| one_line(&why)),
        })
    }

    fn ask_server(
        &self,
        node: NodeId,
        new_client: &dyn Fn() -> Result<AnyClient, String>,
    ) -> Option<Result<String, String>> {
        let file = &self.config.description;
        // A proxy would answer with the version of another node.
        if node.0 >= self.topology.client_nodes()
            || self.topology.nodes()[usize::from(node.0)].is_proxy
        {
            return None;
        }
        // The key `etcd` expands to the requests of etcd's API.
        if file.client.requests().any(|(_, request)| request.send == "POST /v3/kv/range") {
            return Some(self.ask_etcd(node));
        }
        file.driver().ok()?.finds_version().then(|| ask_client(new_client()?, node))
    }

    fn ask_etcd(&self, node: NodeId) -> Result<String, String> {
        let step = Step { request: Some("GET /version".to_owned()), ..Step::default() };
        let body = self.run(&step, node, BUILT_IN_TIMEOUT, &|| false).map_err(|error| error.why)?;
        let document: Value = serde_json::from_str(&body).unwrap_or_default();
        Ok(format!("etcd {}", document["etcdserver"].as_str().ok_or("/version names none")?))
    }
}

fn ask_client(mut client: AnyClient, node: NodeId) -> Result<String, String> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let op = Op { f: VERSION, key: None, value: Datum::Nil };
    let request = async move { client.invoke(node, &op).await };
    match runtime.map_err(|error| error.to_string())?.block_on(request) {
        Outcome::Ok(Datum::Json(text)) => Ok(text.as_str().unwrap_or_default().to_owned()),
        Outcome::Ok(_) => Err("the answer was not text".to_owned()),
        Outcome::Fail(why) | Outcome::Info(why) => Err(mask_error(&why).into_owned()),
    }
}

/// Secrets are masked first, because a truncated one would no longer match.
fn one_line(text: &str) -> String {
    let text = mask(text);
    let words = Vec::from_iter(text.split_whitespace().take(CHARS_MAX));
    format!("{:.CHARS_MAX$}", words.join(" "))
}
