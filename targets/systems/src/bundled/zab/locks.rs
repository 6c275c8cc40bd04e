//! Locks from ephemeral nodes, after the recipe in ZooKeeper's documentation.
//!
//! ```text
//!   acquire --> leader --log--> number 11     8 holds the lock: the client is let wait
//!           <--[11, 1000 ms]--                8 is gone, and 11 is the least
//! ```
//!
//! A number belongs to a session, and the leader takes it away when it has not heard of the session
//! for too long. It waits half as long again as clients may rely on, since its clock may be fast. A
//! new leader gives every session its whole time anew.
//!
//! Who waits is told when its turn comes, as by a *watch*. For whoever has to wait too long, its
//! node takes the number away and says that somebody else has the lock.

use super::{Bug, MS, Role, Surroundings, Told, Zab};
use std::collections::BTreeSet;
use targets_core::interfaces::lock::LockRequest;
use targets_core::interfaces::{Reply, Request, Value};
use targets_core::protocol::RequestId;
use targets_core::vec_map::VecMap;

/// A number, with its lock before it.
type Place = (i64, i64);

/// What a leader knows of those who want locks.
#[derive(Clone, Debug, Default)]
pub(super) struct Sessions {
    /// When each was heard of last.
    heard: VecMap<Place, u64>,
    /// Who waits for its turn, and since when.
    watches: VecMap<Place, (RequestId, u64)>,
    /// Whose number is about to be taken away. A client that asks once more for the same owner may
    /// still find it, and must not get the lock.
    ending: BTreeSet<Place>,
}

impl Zab {
    fn session_ns(&self) -> u64 {
        self.config.session_ms * MS
    }

    /// A client has asked. Its session lives on from now, and not when the request is done: what is
    /// proposed in between must not end it.
    pub(super) fn hear_session(&mut self, now_ns: u64, request: &Request) {
        let place = match *request {
            Request::Lock(LockRequest::Acquire { lock, owner }) => {
                self.data.store().locks().number_of(lock, owner).map(|number| (lock, number))
            }
            Request::Lock(LockRequest::Renew { lock, token }) => Some((lock, token)),
            _ => None,
        };
        if let (Some(place), Role::Leading(leading)) = (place, &mut self.role) {
            leading.sessions.heard.insert(place, now_ns);
        }
    }

    /// A request is done, and its client can be answered, if it has not to wait.
    pub(super) fn on_lock_done(
        &mut self,
        step: &mut Surroundings<'_>,
        request: LockRequest,
        reply: Reply,
        client: Option<RequestId>,
    ) {
        let done = self.data.done();
        let Role::Leading(leading) = &mut self.role else { return };
        let Sessions { heard, watches, .. } = &mut leading.sessions;
        let (lock, mut next) = match (request, &reply) {
            (LockRequest::Acquire { lock, .. }, Reply::Value(Value::Int(number))) => {
                let place = (lock, *number);
                heard.insert(place, step.now_ns);
                let watch = client.map(|client| (client, step.now_ns));
                // The client has lost its connection, and comes back.
                if let Some((former, _)) = watch.and_then(|watch| watches.insert(place, watch)) {
                    step.reply(former, Told::Reply(done, Reply::Unknown));
                }
                (lock, None)
            }
            (LockRequest::Release { lock, token }, _) => {
                heard.remove(&(lock, token));
                if let Some((waiting, _)) = watches.remove(&(lock, token)) {
                    step.reply(waiting, Told::Reply(done, Reply::Refused("held".into())));
                }
                (lock, watches.keys().copied().find(|place| *place >= (lock, token)))
            }
            _ => {
                if let Some(client) = client {
                    step.reply(client, Told::Reply(done, reply));
                }
                return;
            }
        };
        if let (LockRequest::Release { .. }, Some(client)) = (request, client) {
            step.reply(client, Told::Reply(done, reply));
        }
        // A number that is gone need not have held the lock: its owner may have given up.
        if !self.has(Bug::WatchIsAGrant) || next.is_none_or(|(of, _)| of != lock) {
            next = self.data.store().locks().holder(lock).map(|number| (lock, number));
        }
        self.grant(step, next);
    }

    /// The lock belongs to this number. Its client hears of it if it waits.
    fn grant(&mut self, step: &mut Surroundings<'_>, place: Option<Place>) {
        let (done, session_ms) = (self.data.done(), self.config.session_ms);
        let (Some(place), Role::Leading(leading)) = (place, &mut self.role) else { return };
        if leading.sessions.ending.contains(&place) {
            return;
        }
        if let Some((client, _)) = leading.sessions.watches.remove(&place) {
            leading.sessions.heard.insert(place, step.now_ns);
            let told = [place.1, session_ms as i64].map(Value::Int);
            step.reply(client, Told::Reply(done, Reply::Value(Value::List(told.to_vec()))));
        }
    }

    /// Takes away the numbers of sessions that are over, and of clients that have waited too long.
    pub(super) fn end_sessions(&mut self, step: &mut Surroundings<'_>) {
        let (now_ns, session_ns) = (step.now_ns, self.session_ns());
        let places: Vec<Place> = self.data.store().locks().numbers().collect();
        let (done, leaves_number) = (self.data.done(), self.has(Bug::WaiterLeavesNumber));
        let Role::Leading(leading) = &mut self.role else { return };
        let Sessions { heard, watches, ending } = &mut leading.sessions;
        heard.retain(|place, _| places.binary_search(place).is_ok());
        ending.retain(|place| places.binary_search(place).is_ok());
        let mut over = Vec::new();
        for place in places {
            let heard_ns = heard.entry(place).or_insert(now_ns);
            match watches.get(&place).copied() {
                // Most of the time that the client may rely on has to be left when its turn comes.
                Some((_, since_ns)) if now_ns < since_ns + session_ns / 5 => continue,
                Some((client, _)) => {
                    watches.remove(&place);
                    step.reply(client, Told::Reply(done, Reply::Refused("held".into())));
                    if leaves_number {
                        // The session is that of a whole process, which lives on.
                        *heard_ns = u64::MAX;
                        continue;
                    }
                }
                None if now_ns < heard_ns.saturating_add(session_ns + session_ns / 2) => continue,
                None => {}
            }
            if ending.insert(place) {
                over.push(place);
            }
        }
        for (lock, token) in over {
            let last = self.data.history().last();
            self.append(step, last, Request::Lock(LockRequest::Release { lock, token }));
        }
    }

    /// This node leads no more: nobody knows who gets which lock.
    pub(super) fn leave_waiting(&self, step: &mut Surroundings<'_>, sessions: Sessions) {
        for (client, _) in sessions.watches.into_values() {
            step.reply(client, Told::Reply(self.data.done(), Reply::Unknown));
        }
    }
}
