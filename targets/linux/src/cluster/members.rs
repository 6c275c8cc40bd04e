//! Changes of members, asked of real nodes.
//!
//! ```text
//!   change ---> a thread of its own, in the network of the node that is asked ---> the node
//!                 ^                                                                  |
//!                 '---------------- "ask that one" ----------------------------------+
//!   news   <----------------------- made, refused, or nobody knows ------------------'
//! ```
//!
//! The node is asked from its own network, so that no fault of a link comes between. Otherwise it
//! is as in the simulated world (`sim::callers`): hints are followed, and patience ends.

use super::output::NewsDesk;
use checkers_core::history::Outcome;
use nix::sched::{CloneFlags, setns};
use std::io;
use std::net::SocketAddr;
use std::os::fd::OwnedFd;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use targets_core::environment::{MemberChange, NodeEvent};
use targets_core::interfaces::Answer;
use targets_core::links::NodeId;
use targets_core::node::call::{CallError, Connection};
use targets_core::system::System;
use targets_core::threads;
use tokio::time::Instant;

/// Hints that a change follows.
const REDIRECTS_MAX: u32 = 8;
/// How long a change is waited for.
const PATIENCE: Duration = Duration::from_secs(2);
/// Changes under way.
const CHANGES_MAX: usize = 64;

/// Whoever asks for changes.
#[derive(Clone, Debug)]
pub(crate) struct Asker {
    /// The system, whose members can be changed.
    pub(crate) system: &'static dyn System,
    pub(crate) addresses: Arc<[SocketAddr]>,
    /// The network of every node, if it has one of its own.
    pub(crate) networks: Arc<[Option<Arc<OwnedFd>>]>,
    pub(crate) desk: Arc<NewsDesk>,
    pub(crate) under_way: Arc<AtomicUsize>,
}

impl Asker {
    /// Begins to ask. The answer is news of the node that the change is about.
    pub(crate) fn ask(&self, via: NodeId, change: MemberChange) -> io::Result<()> {
        if self.under_way.fetch_add(1, Ordering::Relaxed) >= CHANGES_MAX {
            self.under_way.fetch_sub(1, Ordering::Relaxed);
            return Err(io::Error::other(format!("{CHANGES_MAX} changes are already in progress")));
        }
        let asker = self.clone();
        let ask = move || {
            let result = match asker.settle(via, change) {
                Ok(Outcome::Ok(_)) => Ok(()),
                Ok(Outcome::Fail(why) | Outcome::Info(why)) => Err(why.into_owned()),
                Err(error) => Err(error.to_string()),
            };
            asker.under_way.fetch_sub(1, Ordering::Relaxed);
            let (MemberChange::Add(node) | MemberChange::Remove(node)) = change;
            asker.desk.tell(node, NodeEvent::Members { change, result });
        };
        let begun = threads::try_spawn("members", ask);
        if begun.is_err() {
            self.under_way.fetch_sub(1, Ordering::Relaxed);
        }
        begun
    }

    /// Asks, and follows hints.
    fn settle(&self, mut node: NodeId, change: MemberChange) -> io::Result<Outcome> {
        let fail = |why: &'static str| Ok(Outcome::Fail(why.into()));
        let Some(request) = self.system.ask_members(change) else {
            return fail("this system does not support membership changes");
        };
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let deadline = Instant::now() + PATIENCE;
        for _ in 0..=REDIRECTS_MAX {
            let at = usize::from(node.0);
            let Some(address) = self.addresses.get(at) else {
                return fail("sent to a node that does not exist");
            };
            if let Some(Some(network)) = self.networks.get(at) {
                setns(network, CloneFlags::CLONE_NEWNET)?;
            }
            let exchange = async {
                let mut connection = Connection::open(*address, PATIENCE).await?;
                connection.exchange(&request, deadline).await
            };
            match runtime.block_on(exchange).map(|answer| self.system.hear_members(&answer)) {
                Ok(Some(Answer::Settled(outcome))) => return Ok(outcome),
                Ok(Some(Answer::Elsewhere(other))) => node = other,
                Ok(None) => return Ok(Outcome::Info("bad answer".into())),
                Err(CallError::NotSent(why)) => return fail(why),
                Err(CallError::Open(why)) => return Ok(Outcome::Info(why.into())),
            }
        }
        fail("too many redirects")
    }
}
