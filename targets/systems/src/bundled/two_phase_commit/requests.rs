//! What clients may ask: the interfaces `commit` and `bank`.

use super::Node;
use super::record::Record;
use super::step::Step;
use super::txn::Work;
use targets_core::interfaces::bank::BankRequest;
use targets_core::interfaces::commit::{self, CommitRequest};
use targets_core::interfaces::{Reply, Request, Value};
use targets_core::protocol::RequestId;
use targets_core::service::Serves;

impl Serves for Node {
    fn describe(&self) -> String {
        let (open, held) = (self.open.len(), self.state.held.len());
        format!("time {}, {open} not decided, {held} held", self.time)
    }
}

impl Node {
    pub(super) fn on_request(&mut self, step: &mut Step<'_>, id: RequestId, request: &Request) {
        match *request {
            Request::Bank(BankRequest::Transfer { from, to, amount }) => {
                let exists = |account| (0..self.config.accounts as i64).contains(&account);
                if !exists(from) || !exists(to) || from == to || amount < 0 {
                    step.reply(id, Reply::Refused("there is no such transfer".into()));
                    return;
                }
                self.begin(step, Work::Transfer { from, to, amount }, Some(id));
            }
            Request::Bank(BankRequest::Read) => self.begin_read(step, id),
            Request::Commit(CommitRequest::Vote { txn, yes }) => self.on_told(step, id, txn, yes),
            Request::Commit(CommitRequest::Decide { txn }) => self.on_decide(step, id, txn),
            Request::Commit(CommitRequest::Outcome { txn }) => {
                let known = self.state.names.get(txn);
                let reply = match known.decided {
                    Some(committed) => Reply::Value(commit::decided(txn, committed)),
                    None if known.bound.is_some() => Reply::Refused("not decided yet".into()),
                    None => Reply::Value(Value::Nil),
                };
                step.reply(id, reply);
            }
            _ => step.reply(id, Reply::Refused("this system does not serve that".into())),
        }
    }

    /// A client says how this node is to vote. Only the first word counts, before the vote.
    fn on_told(&mut self, step: &mut Step<'_>, id: RequestId, name: i64, yes: bool) {
        let known = self.state.names.get(name);
        let has_voted =
            known.bound.is_some() || known.decided.is_some() || self.state.names.is_forgotten(name);
        if has_voted || known.told.is_some() {
            step.reply(id, Reply::Refused("this node has made up its mind".into()));
            return;
        }
        self.save(step, Record::Told { name, yes });
        step.reply(id, Reply::Done);
    }

    /// Decides a transaction that a client names, unless somebody has begun already.
    fn on_decide(&mut self, step: &mut Step<'_>, id: RequestId, name: i64) {
        let known = self.state.names.get(name);
        if let Some(committed) = known.decided {
            step.reply(id, Reply::Value(commit::decided(name, committed)));
        } else if self.state.names.is_forgotten(name) {
            step.reply(id, Reply::Refused("forgotten long ago".into()));
        } else {
            self.curious.entry(name).or_default().push(id);
            if known.bound.is_none() {
                self.begin(step, Work::Named(name), None);
            }
        }
    }
}
