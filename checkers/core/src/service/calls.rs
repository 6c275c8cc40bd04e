//! The kinds of call between the roles of a service, and the faults that each has had.

use super::Record;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The caller that is no role: the workload, or the command of `tribunal exec`.
pub const CLIENTS: &str = "clients";

pub const NEVER_CONTACTED: &str = "the command never contacted the cluster over TCP (give it the \
    addresses in the TRIBUNAL_ variables, or set `publish` in a role)";

/// The calls of one role to another that have the same command, or the same method and path.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Call {
    pub caller: String,
    pub server: String,
    pub name: String,
    /// In the main phase. It is zero for a handshake, and for a call that was only made earlier.
    pub count: u64,
    /// How many of its requests and of its replies were no repetitions of earlier ones.
    #[serde(default)]
    pub distinct_requests: usize,
    #[serde(default)]
    pub distinct_replies: usize,
    /// Whether each of its requests is known to be a read.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_read: bool,
    /// In an exploration: whether one of its requests has continued a pipeline.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_pipelined: bool,
    /// In an exploration: the longest time between a reply and one of its requests on the same
    /// connection.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub longest_pause_ms: Option<u64>,
    /// In an exploration: the digests of the words in its requests that mix letters and digits,
    /// each with the number of distinct replies to those requests.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tokens: Vec<(u32, usize)>,
    /// For each repetition of a request that had new tokens, those tokens.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tokens_of_repetitions: Vec<Vec<u32>>,
    /// How long before the end of the main phase it last had a request that could not be read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unreadable_age_ms: Option<u64>,
    /// How often each fault has hit it.
    pub faults: BTreeMap<String, u64>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Calls {
    pub calls: Vec<Call>,
}

impl Call {
    /// Nothing if no request had this token.
    pub fn distinct_replies_to(&self, token: u32) -> Option<usize> {
        self.tokens.iter().filter(|it| it.0 == token).map(|it| it.1).max()
    }
}

impl Record for Calls {
    const NAME: &str = "calls";
}

impl Calls {
    pub fn has_client_calls(&self) -> bool {
        self.calls.iter().any(|call| call.caller == CLIENTS)
    }

    /// The roles that this one calls, directly or through others.
    pub fn dependencies_of<'a>(&'a self, role: &'a str) -> BTreeSet<&'a str> {
        let (mut found, mut callers) = (BTreeSet::new(), vec![role]);
        while let Some(caller) = callers.pop() {
            let calls = self.calls.iter().filter(|call| call.caller == caller);
            callers.extend(calls.map(|call| call.server.as_str()).filter(|it| found.insert(*it)));
        }
        found
    }
}
