//! What somebody writes to put a system of his own on trial: how it starts, and how it is asked.
//!
//! ```text
//!   [system]  start = "./kv --id={id} ..."          a process for each node
//!   [client]  http = "http://{ip}:8080"             and a table for each operation, or
//!             program = ["python3", "client.py"]    a program that is given each operation, or
//!             postgres = "postgres://..."           nothing more: its language is known, as that
//!             redis = "redis://{ip}:6379"           of Redis, ZooKeeper and etcd
//!   [test]    time = "60s"                          flags of `tribunal run`
//! ```
//!
//! The two questions are independent. This module has the parts of the file; the keys of `[client]`
//! belong to the drivers in [`clients`](crate::drivers).

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;

/// How a system starts.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Start {
    /// What it is called in reports.
    pub name: String,
    /// How many nodes it has.
    #[serde(default = "three", deserialize_with = "super::node_counts::default_count")]
    #[schemars(with = "OneOrSeveral<u8>")]
    pub nodes: u8,
    /// The command of a node, as one text or word by word. It has to stay in the foreground.
    #[serde(default, skip_serializing_if = "Command::is_missing")]
    pub start: Command,
    /// The image in which the command runs if nodes are containers. Without one they hold nothing
    /// but the folder of the description.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image: Option<String>,
    /// The compose file that has started the system, instead of a command.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub compose: Option<String>,
    /// Which of its services are the nodes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub services: Vec<String>,
    /// The names or addresses of outsiders that call nodes only on their own behalf.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub monitors: Vec<String>,
    /// Its processes on SSH hosts or its Kubernetes pods, if it runs already, instead of a command.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub runs: Option<String>,
    /// The command that starts such a service again on its host.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restart: Option<String>,
    /// The protocol that its nodes speak, if it is one that says how they are asked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub speaks: Option<Speaks>,
    /// What a node answers when it is ready: `GET /health`, or a port that it listens on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ready: Option<Ready>,
    /// The consistency model that it promises.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub claims: Option<String>,
    /// What clients can ask of it, if the operations below leave that open.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub serves: Option<String>,
    /// Environment variables of a node.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub environment: BTreeMap<String, String>,
    /// Programs that have to be installed where its nodes are processes of this machine.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub needs: BTreeMap<String, Need>,
}

/// The schema of a key that has one value or a list of them.
#[derive(Debug, JsonSchema)]
#[serde(untagged)]
#[schemars(description = "")]
pub enum OneOrSeveral<T> {
    One(T),
    Several(Vec<T>),
}

fn three() -> u8 {
    3
}

/// A program with its arguments.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged, expecting = "expected a command as a string or a list of arguments")]
pub enum Command {
    /// As in a shell, without anything that only a shell does.
    Text(String),
    /// Word by word.
    Words(Vec<String>),
}

impl Default for Command {
    fn default() -> Self {
        Self::Words(Vec::new())
    }
}

impl Command {
    /// Whether there is none.
    pub fn is_missing(&self) -> bool {
        matches!(self, Self::Words(words) if words.is_empty())
    }

    /// Its words, places not filled in.
    ///
    /// # Errors
    /// There is none, or a quotation mark is missing.
    pub fn words(&self) -> Result<Vec<String>, String> {
        let words = match self {
            Self::Words(words) => Some(words.clone()),
            Self::Text(text) => shlex::split(text),
        };
        match words {
            Some(words) if !words.is_empty() => Ok(words),
            Some(_) => Err("expected a command".to_owned()),
            None => Err("the command has an unmatched quote".to_owned()),
        }
    }
}

/// A protocol of nodes that read and write messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Speaks {
    /// Maelstrom's: a line of JSON for each message, on standard input and output.
    Maelstrom,
}

/// What is to be done where a program is missing.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(untagged, expecting = "expected an install command, or `version` and `install`")]
pub enum Need {
    /// The command that installs it.
    Any(String),
    /// The same, for one version.
    #[serde(rename_all = "kebab-case")]
    Version {
        /// Its beginning, as `--version` says it.
        version: String,
        /// The command that installs it.
        install: String,
    },
}

impl Need {
    /// The command that installs the program.
    pub fn install(&self) -> &str {
        match self {
            Self::Any(install) | Self::Version { install, .. } => install,
        }
    }

    /// The version that is wanted, if it matters.
    pub fn version(&self) -> Option<&str> {
        match self {
            Self::Any(_) => None,
            Self::Version { version, .. } => Some(version),
        }
    }
}

/// How a node shows that it is ready.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged, expecting = "expected a port such as 8080, or a request such as `GET /health`")]
pub enum Ready {
    /// It listens on this port.
    Port(u16),
    /// `GET /health` is answered with a status from 200 to 299.
    Request(String),
}

/// The operations that can have a table in `[client]`.
pub(super) const OPERATIONS: &[&str] = &[
    "read",
    "write",
    "cas",
    "add",
    "enqueue",
    "dequeue",
    "append",
    "poll",
    "generate",
    "acquire",
    "renew",
    "release",
    "propose",
    "learn",
    "txn",
    "transfer",
    "broadcast",
    "submit",
    "delete",
    "scan",
    "batch",
];

/// How much transactions may see of each other, in the words of the SQL standard.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Isolation {
    /// Each statement sees what was committed before it began.
    ReadCommitted,
    /// Each transaction sees what was committed before it began.
    RepeatableRead,
    /// As if one transaction ran after the other.
    #[default]
    Serializable,
}

impl Isolation {
    /// The consistency model that PostgreSQL promises for it.
    ///
    /// Source: <https://www.postgresql.org/docs/current/transaction-iso.html>
    pub fn promise(self) -> &'static str {
        match self {
            Self::ReadCommitted => "read-committed",
            Self::RepeatableRead => "snapshot-isolation",
            Self::Serializable => "serializable",
        }
    }
}

/// An operation as a request by HTTP, and what its answers mean.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Request {
    /// `PUT /kv/{key}`.
    pub send: String,
    /// What is sent with it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub body: Option<String>,
    /// Answers after which the operation took place, with its result where it has one.
    #[serde(default)]
    pub ok: Meanings,
    /// Answers after which it certainly did not and will not.
    #[serde(default)]
    pub fail: Meanings,
}

/// Answers, and what they say.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(
    untagged,
    expecting = "expected a status, a list of statuses, or a table that maps statuses to results"
)]
pub enum Meanings {
    /// One status.
    One(u16),
    /// Statuses, or statuses with a condition: `200 /succeeded=false`.
    Many(Vec<Value>),
    /// The same with results: `{ 200 = "{body}", 404 = "nil" }`.
    Results(BTreeMap<String, String>),
}

impl Default for Meanings {
    fn default() -> Self {
        Self::Many(Vec::new())
    }
}

/// What the places of a node's command stand for.
pub const NODE_PLACES: &[&str] =
    &["id", "name", "ip", "port", "data", "peers:PATTERN", "nodes:PATTERN", "env:NAME"];

impl Start {
    pub fn check_name(&self) -> Result<(), String> {
        let plain = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
        if self.name.is_empty() || !self.name.chars().all(plain) || self.name.starts_with('.') {
            return Err(format!(
                "name = {:?}: expected letters, digits, '-', '_' and '.'; it is used in directory \
                 names",
                self.name
            ));
        }
        Ok(())
    }

    /// Looks for mistakes that can be seen without starting anything.
    pub fn check(&self) -> Result<(), String> {
        self.check_name()?;
        self.has_one_beginning()
    }

    /// A system is started by a command, or runs already.
    fn has_one_beginning(&self) -> Result<(), String> {
        match (&self.runs, &self.restart) {
            (None, None) => {}
            (Some(_), _) if self.start.is_missing() && self.compose.is_none() => return Ok(()),
            (Some(_), _) => {
                return Err("[system] cannot combine runs with start or compose".into());
            }
            (None, Some(_)) => {
                return Err("restart applies only to a service selected by `runs`".into());
            }
        }
        let wrong = match (&self.compose, self.start.is_missing()) {
            (None, true) if self.image.is_some() && self.services.is_empty() => return Ok(()),
            (None, true) => {
                "[system] needs a way to start nodes: start = \"./kv --id={id}\", [roles.NAME], or \
                 compose = \"compose.yml\" with services = [\"a\", \"b\", \"c\"]"
            }
            (None, false) if !self.services.is_empty() => {
                "services needs a Compose file: set compose = \"compose.yml\""
            }
            (None, false) => return Ok(()),
            (Some(_), false) => "[system] cannot have both start and compose",
            (Some(_), true) if self.services.is_empty() => {
                "list the Compose services that are nodes: services = [\"a\", \"b\"]"
            }
            (Some(_), true) if self.speaks.is_some() => {
                "nodes that speak a protocol on stdin must be started with start"
            }
            (Some(_), true) if !self.environment.is_empty() => {
                "set the environment of services in the Compose file"
            }
            (Some(_), true) => return Ok(()),
        };
        Err(wrong.to_owned())
    }
}

/// The address of a database without the password in it, unless that is a variable.
pub fn without_password(address: &str) -> String {
    let parts = address.split_once("://").and_then(|(scheme, rest)| {
        let (login, place) = rest.rsplit_once('@')?;
        // The user may be a variable, too.
        let user_end = if login.starts_with("{env:") || login.starts_with("{saved:") {
            login.find('}')?
        } else {
            0
        };
        let colon = user_end + login[user_end..].find(':')?;
        let (user, password) = (&login[..colon], &login[colon + 1..]);
        let is_named = ["{env:", "{saved:"].iter().any(|it| password.starts_with(it))
            && password.ends_with('}');
        (!is_named).then(|| format!("{scheme}://{user}@{place}"))
    });
    parts.unwrap_or_else(|| address.to_owned())
}

impl Request {
    /// The method and the path.
    ///
    /// # Errors
    /// It has another form.
    pub fn parts(&self) -> Result<(&str, &str), String> {
        split_request_line(&self.send)
    }
}

/// The method and the path of a `send`.
pub(crate) fn split_request_line(send: &str) -> Result<(&str, &str), String> {
    let parts = send.split_once(' ').map(|(method, path)| (method, path.trim()));
    parts
        .filter(|(method, path)| {
            !method.is_empty()
                && method.chars().all(|c| c.is_ascii_uppercase())
                && path.starts_with('/')
        })
        .ok_or_else(|| {
            format!("send = {send:?}: expected a method and a path, such as GET /kv/{{key}}")
        })
}

/// An answer to be recognised, and the result that it gives.
#[derive(Clone, Debug, PartialEq)]
pub struct Rule {
    /// Its status, or any from 200 to 299.
    pub status: Option<u16>,
    /// What has to stand at this place of its JSON; the whole body if the place is empty.
    pub holds: Option<(String, String)>,
    /// The result as a text with places, if one is given.
    pub result: Option<String>,
}

impl Meanings {
    /// One rule for each answer.
    ///
    /// # Errors
    /// A status that is none.
    pub fn rules(&self) -> Result<Vec<Rule>, String> {
        match self {
            Self::One(status) => Ok(vec![rule(&status.to_string(), None)?]),
            Self::Many(answers) => answers
                .iter()
                .map(|answer| match answer {
                    Value::String(text) => rule(text, None),
                    other => rule(&other.to_string(), None),
                })
                .collect(),
            Self::Results(results) => {
                results.iter().map(|(answer, result)| rule(answer, Some(result))).collect()
            }
        }
    }
}

/// Reads `200`, `2xx` or `200 /succeeded=false`.
fn rule(text: &str, result: Option<&String>) -> Result<Rule, String> {
    let (status, condition) = text.split_once(' ').map_or((text, None), |(s, c)| (s, Some(c)));
    let status =
        match status {
            "2xx" => None,
            other => Some(other.parse().ok().filter(|code| (100..600).contains(code)).ok_or_else(
                || format!("{text:?}: expected a status such as 200, 2xx or \"200 /done=true\""),
            )?),
        };
    let holds = condition.map(|condition| {
        let parts = condition.trim().split_once('=');
        let parts = parts.map(|(place, value)| (place.to_owned(), value.to_owned()));
        parts.ok_or_else(|| {
            format!("{text:?}: expected a JSON Pointer and a value, such as /done=true")
        })
    });
    Ok(Rule { status, holds: holds.transpose()?, result: result.cloned() })
}
