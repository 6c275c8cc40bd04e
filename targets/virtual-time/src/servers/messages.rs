//! What a world of servers and its clients' process tell each other, as lines of JSON.

use checkers_core::history::{Datum, Outcome};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::path::PathBuf;
use targets_core::inspection::{CommandResult, Query};
use targets_core::links::NodeId;
use targets_core::protocol::Note;

/// From the world to the clients.
#[derive(Debug, Serialize, Deserialize)]
pub enum Order {
    /// Says which start of a node to wait for; none if it is down.
    AwaitReady {
        node: NodeId,
        start: Option<i32>,
    },
    /// All nodes are ready for the first time.
    SetUp {
        follows_leader: bool,
    },
    ReplaceClients {
        first: u32,
    },
    Invoke {
        client: u32,
        node: NodeId,
        f: String,
        key: Option<i64>,
        value: Value,
    },
    RunFault {
        id: u64,
        name: String,
        node: NodeId,
        is_undo: bool,
    },
    Query {
        id: u64,
        query: Query,
    },
    /// The end of a [`Notice::Run`].
    CommandEnded {
        id: u64,
        status: i32,
        output: String,
    },
    /// A line of this node's log says that it leads.
    LoggedLeading(NodeId),
}

/// From the clients to the world.
#[derive(Debug, Serialize, Deserialize)]
pub enum Notice {
    Ready {
        node: NodeId,
        start: i32,
    },
    SetUp(Result<(), String>),
    Completed {
        client: u32,
        outcome: SentOutcome,
    },
    FaultEnded {
        id: u64,
        result: Result<String, String>,
    },
    QueryEnded {
        id: u64,
        results: Vec<CommandResult>,
    },
    Announce {
        node: NodeId,
        note: Note,
    },
    /// A login has returned this secret.
    Token(String),
    /// A step has saved this secret.
    SavedValue(String),
    /// Asks for a command on a node.
    Run {
        id: u64,
        node: NodeId,
        words: Vec<String>,
        environment: Vec<(String, String)>,
        directory: PathBuf,
    },
    Cancel {
        id: u64,
        node: NodeId,
    },
}

#[derive(Debug, Serialize, Deserialize)]
pub enum SentOutcome {
    Ok(Value),
    Fail(String),
    Info(String),
}

impl From<Outcome> for SentOutcome {
    fn from(outcome: Outcome) -> Self {
        match outcome {
            Outcome::Ok(value) => Self::Ok(value.to_json()),
            Outcome::Fail(why) => Self::Fail(why.into()),
            Outcome::Info(why) => Self::Info(why.into()),
        }
    }
}

impl From<SentOutcome> for Outcome {
    fn from(outcome: SentOutcome) -> Self {
        match outcome {
            SentOutcome::Ok(value) => Self::Ok(Datum::from_json(value)),
            SentOutcome::Fail(why) => Self::Fail(why.into()),
            SentOutcome::Info(why) => Self::Info(why.into()),
        }
    }
}

pub fn json_line(message: &impl Serialize) -> Vec<u8> {
    let mut line = serde_json::to_vec(message).expect("it holds nothing but data");
    line.push(b'\n');
    line
}
