//! Reads of all balances at one time, without locks.
//!
//! ```text
//!   reader                       each node with accounts
//!     |-- what time is it? ------->|
//!     |<------------- 17 ----------|
//!     |<------------- 42 ----------|       the latest: nothing acknowledged is later
//!     |-- balances at 42? -------->|       what this node votes yes to from now on is later,
//!     |<------- balances ----------|       and what it voted yes to before has to end first
//! ```

use super::message::Message;
use super::step::Step;
use super::txn::Time;
use super::{Bug, MS, Node};
use std::collections::BTreeMap;
use targets_core::interfaces::{Reply, Value};
use targets_core::links::NodeId;
use targets_core::protocol::RequestId;
use targets_core::vec_map::VecMap;

/// A read that a client waits for.
#[derive(Clone, Debug)]
pub(super) struct Read {
    client: RequestId,
    since_ns: u64,
    times: VecMap<NodeId, Time>,
    /// The second round: the time of which the balances are, and what came of them.
    at: Option<Time>,
    balances: VecMap<NodeId, Vec<(i64, i64)>>,
}

impl Node {
    /// Who has accounts.
    fn owners(&self) -> Vec<NodeId> {
        let has_any = |node: &NodeId| u64::from(node.0) < self.config.accounts;
        self.config.all_nodes().filter(has_any).collect()
    }

    pub(super) fn begin_read(&mut self, step: &mut Step<'_>, client: RequestId) {
        let read = self.next_time(step);
        let (times, balances) = (VecMap::new(), VecMap::new());
        let state = Read { client, since_ns: step.now_ns, times, at: None, balances };
        self.reads.insert(read, state);
        for owner in self.owners() {
            step.send(owner, Message::AskTime { read });
        }
    }

    pub(super) fn on_time_is(&mut self, step: &mut Step<'_>, from: NodeId, name: Time, now: Time) {
        let owners = self.owners();
        let Some(read) = self.reads.get_mut(&name).filter(|read| read.at.is_none()) else { return };
        read.times.insert(from, now);
        if read.times.len() == owners.len() {
            let at = read.times.values().copied().max().unwrap_or(now);
            read.at = Some(at);
            for owner in owners {
                step.send(owner, Message::AskBalances { read: name, at });
            }
        }
    }

    pub(super) fn on_ask_balances(
        &mut self,
        step: &mut Step<'_>,
        from: NodeId,
        read: Time,
        at: Time,
    ) {
        self.hear_time(step, at);
        self.delayed.insert((from, read), at);
        self.serve_delayed(step);
    }

    /// Answers the reads for which everything that may have happened before is over.
    pub(super) fn serve_delayed(&mut self, step: &mut Step<'_>) {
        // A later transaction may take effect later than it says, but never earlier.
        let open_from = self.state.held.values().map(|held| held.from).min();
        let open_from = open_from.filter(|_| !self.bug(Bug::ShownBeforeAll));
        self.delayed.retain(|(reader, read), at| {
            if open_from.is_some_and(|from| from <= *at) {
                return true;
            }
            let balances = self.state.accounts.at(*at);
            step.send(*reader, Message::Balances { read: *read, balances });
            false
        });
    }

    pub(super) fn on_balances(
        &mut self,
        step: &mut Step<'_>,
        from: NodeId,
        name: Time,
        balances: Option<Vec<(i64, i64)>>,
    ) {
        let owners = self.owners().len();
        let Some(read) = self.reads.get_mut(&name) else { return };
        let Some(balances) = balances else {
            step.reply(read.client, Reply::Refused("too much has changed meanwhile".into()));
            self.reads.remove(&name);
            return;
        };
        read.balances.insert(from, balances);
        if read.balances.len() == owners {
            let all: BTreeMap<i64, i64> = read.balances.values().flatten().copied().collect();
            let all = all
                .into_iter()
                .map(|(account, balance)| (account.to_string(), Value::Int(balance)));
            step.reply(read.client, Reply::Value(Value::Map(all.collect())));
            self.reads.remove(&name);
        }
    }

    /// Asks those again who have not answered a read, and gives up after a while.
    pub(super) fn remind_readers(&mut self, step: &mut Step<'_>) {
        let owners = self.owners();
        let (tick_ns, timeout_ns) = (self.config.tick_ns(), self.config.vote_timeout_ms * MS);
        self.reads.retain(|name, read| {
            let age_ns = step.now_ns.saturating_sub(read.since_ns);
            if age_ns >= timeout_ns {
                step.reply(read.client, Reply::Refused("not all balances came in time".into()));
                return false;
            }
            for owner in owners.iter().filter(|_| age_ns >= tick_ns) {
                match read.at {
                    None if !read.times.contains_key(owner) => {
                        step.send(*owner, Message::AskTime { read: *name });
                    }
                    Some(at) if !read.balances.contains_key(owner) => {
                        step.send(*owner, Message::AskBalances { read: *name, at });
                    }
                    _ => {}
                }
            }
            true
        });
    }
}
