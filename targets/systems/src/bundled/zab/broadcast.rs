//! The work of an epoch: the leader gives changes their places, and a majority stores them.

use super::locks::Sessions;
use super::message::{Body, Past, Record};
use super::{Asked, Bug, Place, Reads, Role, Surroundings, Told, Zab};
use crate::parts::history::{Entry, Position};
use crate::parts::quorum;
use targets_core::interfaces::{Reply, Request};
use targets_core::links::NodeId;
use targets_core::protocol::RequestId;
use targets_core::vec_map::VecMap;

/// The most requests that wait; more are refused.
const WAITING_MAX: usize = 10_000;

/// What only a leader knows.
#[derive(Clone, Debug)]
pub(super) struct Leading {
    /// Whether it has chosen the number of its epoch.
    pub(super) has_epoch: bool,
    /// Whether a majority obeys nobody of an earlier epoch.
    pub(super) is_synchronising: bool,
    /// Whether a majority has its history: clients are served.
    pub(super) is_established: bool,
    pub(super) followers: VecMap<NodeId, Follower>,
    /// Who waits for which place, with what the client has seen.
    pub(super) waiting: VecMap<u64, (RequestId, Position)>,
    pub(super) sessions: Sessions,
    since_ns: u64,
}

/// What a leader knows of a follower.
#[derive(Clone, Debug)]
pub(super) struct Follower {
    /// The latest epoch that it had accepted.
    pub(super) accepted: u64,
    /// Whether it obeys nobody of an earlier epoch than the leader's.
    pub(super) has_promised: bool,
    /// What it can build on, until it is sent the rest.
    pub(super) past: Option<Past>,
    /// Whether it is sent what is proposed.
    pub(super) is_told: bool,
    /// Up to here it has the leader's history on its disk.
    pub(super) confirmed: Option<u64>,
    /// When it was last heard.
    pub(super) at_ns: u64,
}

impl Leading {
    pub(super) fn new(now_ns: u64) -> Self {
        let (followers, waiting) = (VecMap::new(), VecMap::new());
        let (has_epoch, is_synchronising, is_established) = (false, false, false);
        let (sessions, since_ns) = (Sessions::default(), now_ns);
        Self { has_epoch, is_synchronising, is_established, followers, waiting, sessions, since_ns }
    }
}

impl Follower {
    pub(super) fn new(now_ns: u64) -> Self {
        let (accepted, has_promised, past) = (0, false, None);
        Self { accepted, has_promised, past, is_told: false, confirmed: None, at_ns: now_ns }
    }
}

impl Zab {
    pub(super) fn on_request(&mut self, step: &mut Surroundings<'_>, id: RequestId, asked: Asked) {
        let Asked { seen, request } = asked;
        if !matches!(request, Request::Kv(_) | Request::Lock(_)) {
            let refused = Reply::Refused("this system serves registers and locks".into());
            step.reply(id, Told::Reply(seen, refused));
            return;
        }
        let is_here = self.data.done().index >= seen.index;
        // What a lock guards is read by whoever may be about to change it.
        let may_be_old = self.config.reads == Reads::Local && matches!(request, Request::Kv(_));
        let reads_here = request.only_looks() && may_be_old;
        let relies_on_itself = request.only_looks() && self.has(Bug::SyncWithoutQuorum);
        let last = self.data.history().last();
        self.hear_session(step.now_ns, &request);
        let reply = match &mut self.role {
            Role::Leading(leading) if leading.is_established => {
                if (reads_here || relies_on_itself) && is_here {
                    step.reply(id, Told::Reply(self.data.done(), self.data.look(&request)));
                } else if leading.waiting.len() >= WAITING_MAX {
                    let refused = Reply::Refused("too many requests wait".into());
                    step.reply(id, Told::Reply(seen, refused));
                } else {
                    leading.waiting.insert(last.index + 1, (id, seen));
                    self.append(step, last, request);
                }
                return;
            }
            Role::Following(following) if following.is_active => {
                if reads_here && is_here {
                    step.reply(id, Told::Reply(self.data.done(), self.data.look(&request)));
                    return;
                }
                if reads_here {
                    step.reached(Place::SessionAhead);
                }
                Reply::Elsewhere(following.leader)
            }
            Role::Looking(_) | Role::Following(_) | Role::Leading(_) => Reply::not_leader(None),
        };
        step.reply(id, Told::Reply(seen, reply));
    }

    pub(super) fn append(
        &mut self,
        step: &mut Surroundings<'_>,
        after: Position,
        request: Request,
    ) {
        let entry = Entry { epoch: self.accepted, request: Some(request) };
        step.save(Record::Data(self.data.append(entry.clone())));
        let Role::Leading(leading) = &self.role else { return };
        let told = leading.followers.iter().filter(|(_, follower)| follower.is_told);
        for node in told.map(|(node, _)| *node).collect::<Vec<_>>() {
            self.send(step, node, Body::Propose { after, entry: entry.clone() });
        }
        self.commit(step);
    }

    /// Does what a majority has, and answers whoever waits for it.
    pub(super) fn commit(&mut self, step: &mut Surroundings<'_>) {
        let nodes = self.config.nodes.len();
        let last = self.data.history().last().index;
        let Role::Leading(leading) = &self.role else { return };
        let confirmed = leading.followers.values().map(|one| one.confirmed.unwrap_or_default());
        let silent = std::iter::repeat_n(0, nodes - 1 - leading.followers.len());
        let index = quorum::reached(last, confirmed.chain(silent));
        if index <= self.data.done().index {
            return;
        }
        while self.data.done().index < index {
            let reply = self.data.do_next();
            let done = self.data.done();
            let Role::Leading(leading) = &mut self.role else { return };
            let client = leading.waiting.remove(&done.index).map(|(id, _)| id);
            if let Some(Some(Request::Lock(request))) = self.data.history().get(done.index) {
                self.on_lock_done(step, *request, reply, client);
            } else if let Some(id) = client {
                step.reply(id, Told::Reply(done, reply));
            }
        }
        self.tell_committed(step);
    }

    pub(super) fn tell_committed(&self, step: &mut Surroundings<'_>) {
        let Role::Leading(leading) = &self.role else { return };
        let index = self.data.done().index;
        for (node, follower) in &leading.followers {
            if follower.is_told {
                self.send(step, *node, Body::Commit { index });
            }
        }
    }

    pub(super) fn watch_followers(&mut self, step: &mut Surroundings<'_>) {
        let (nodes, patience_ns) = (self.config.nodes.len(), self.patience_ns());
        let Role::Leading(leading) = &self.role else { return };
        let heard = leading.followers.values().map(|follower| follower.at_ns);
        let silent = std::iter::repeat_n(leading.since_ns, nodes - 1 - leading.followers.len());
        if step.now_ns >= quorum::reached(step.now_ns, heard.chain(silent)) + patience_ns {
            step.reached(Place::MajorityWasSilent);
            self.look(step);
        } else if !leading.is_synchronising && step.now_ns >= leading.since_ns + 10 * patience_ns {
            // A follower that has restarted cannot repeat its promise, so only a new epoch helps.
            self.look(step);
        } else if leading.is_established {
            let (committed, last) = (self.data.done().index, self.data.history().last());
            for (node, follower) in &leading.followers {
                if follower.is_told {
                    self.send(step, *node, Body::Ping { committed, last });
                }
            }
            self.end_sessions(step);
        }
    }
}
