//! The observer, and how its views are obeyed.

use super::message::Message;
use super::writes::Below;
use super::{Chain, Place, Record, Surroundings};
use crate::parts::data::Data;
use crate::parts::history::Entry;
use crate::parts::observed::{Observed, Word};
use crate::parts::observer::{News, Observer, Report, View};
use targets_core::interfaces::Reply;
use targets_core::links::NodeId;
use targets_core::protocol::Note;

impl Observed for Chain {
    fn me(&self) -> NodeId {
        self.me
    }

    fn nodes(&self) -> &[NodeId] {
        &self.config.nodes
    }

    fn observer(&mut self) -> Option<&mut Observer> {
        self.observer.as_mut()
    }

    fn epoch(&self) -> u64 {
        self.epoch
    }

    fn data(&mut self) -> &mut Data {
        &mut self.data
    }

    fn status(&self, sent_ns: u64) -> Report {
        let (last, idle) = (self.data.history().last(), self.view.is_none());
        Report { epoch: self.epoch, last, idle, sent_ns }
    }

    fn message(word: Word) -> Message {
        Message::Watch(word)
    }

    fn on_news(&mut self, step: &mut Surroundings<'_>, news: News) {
        let News { view, alive, sent_ns } = news;
        // Whoever has no view may have forgotten what it did in its epoch. If it is a member, it
        // gets another one.
        let may_begin = self.view.is_none() && !view.members.contains(&self.me);
        if view.epoch > self.epoch || (view.epoch == self.epoch && may_begin) {
            if view.epoch > self.epoch {
                self.epoch = view.epoch;
                step.save(Record::Epoch(view.epoch));
            }
            self.obey(step, view);
        } else if view.epoch < self.epoch || self.view.is_none() {
            return;
        }
        self.reported_ns = self.reported_ns.max(sent_ns);
        self.choose_newcomer(&alive);
    }
}

impl Chain {
    /// Takes out whoever is silent.
    pub(super) fn supervise(&mut self, step: &mut Surroundings<'_>) {
        let Some(observer) = &self.observer else { return };
        if let Some(next) = observer.without_the_silent(step.now_ns) {
            self.change(step, next);
        }
    }

    /// Takes the place in a view that begins.
    pub(super) fn obey(&mut self, step: &mut Surroundings<'_>, view: View) {
        let (was_head, was_tail) = (self.is_head(), self.is_tail());
        if was_tail && self.newcomer.is_some_and(|newcomer| newcomer.joins(&view)) {
            step.reached(Place::NodeJoined);
        }
        self.view = Some(view);
        self.agreed = None;
        self.below = Below::default();
        self.newcomer = None;
        if self.is_tail() && !was_tail && self.epoch > 1 {
            step.reached(Place::TailReplaced);
        }
        if self.is_head() && !was_head {
            step.note(Note::Leading { term: self.epoch });
            if self.epoch > 1 {
                step.reached(Place::HeadReplaced);
            }
            // Nodes that return must not keep what only they and former heads had: from here on
            // this history goes another way.
            let begins = Entry { epoch: self.epoch, request: None };
            step.save(Record::Data(self.data.append(begins)));
        }
        if was_head && !self.is_head() {
            step.note(Note::Following { term: self.epoch });
            if !self.writes.is_empty() {
                step.reached(Place::WriteLeftUnknown);
            }
            for (_, id) in std::mem::take(&mut self.writes) {
                // Whoever is head now may have it.
                step.reply(id, Reply::Unknown);
            }
        }
        self.speak_down(step);
        self.commit(step);
        self.begin_reads_again(step);
    }
}
