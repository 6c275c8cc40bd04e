//! The observer, and how its views are obeyed.
//!
//! ```text
//!   every node    Report ------> observer ------> News: the view
//!   primary       Join   ------>                  a backup has caught up, and is waited for again
//!   primary    <-- HandOver ---- observer         the first node could take over
//!                 HandedOver -->                  it does, in the next view
//! ```
//!
//! A primary that was asked to hand over takes requests again only in another epoch. Whether the
//! switch took place is not for it to say.

use super::message::Message;
use super::primary::Leading;
use super::{Bug, Place, PrimaryBackup, Record, Replication, Role, Surroundings};
use crate::parts::data::Data;
use crate::parts::observed::{Observed, Word};
use crate::parts::observer::{News, Observer, Report, View};
use targets_core::links::NodeId;
use targets_core::protocol::Note;

/// For how many times its patience the observer leaves a view alone before it asks the primary to
/// hand over.
const CALM_PATIENCES: u64 = 2;

impl Observed for PrimaryBackup {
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
        let (last, idle) = (self.data.history().last(), matches!(self.role, Role::Idle));
        Report { epoch: self.epoch, last, idle, sent_ns }
    }

    fn message(word: Word) -> Message {
        Message::Watch(word)
    }

    fn on_news(&mut self, step: &mut Surroundings<'_>, news: News) {
        let News { view, alive, sent_ns } = news;
        // Whoever is idle may have forgotten what it did in its epoch. If it is a member, it gets
        // another one.
        let may_begin = matches!(self.role, Role::Idle) && !view.members.contains(&self.me);
        if view.epoch > self.epoch || (view.epoch == self.epoch && may_begin) {
            self.raise(step, view.epoch);
            self.obey(step, &view);
        }
        if view.epoch == self.epoch
            && let Role::Primary(leading) = &mut self.role
        {
            leading.hear_observer(alive, sent_ns);
        }
    }
}

impl PrimaryBackup {
    /// Looks whether somebody is silent, or could take over.
    pub(super) fn supervise(&mut self, step: &mut Surroundings<'_>) {
        let Some(observer) = &self.observer else { return };
        let now_ns = step.now_ns;
        let in_sync = || observer.without_the_silent(now_ns);
        let next = match self.config.replication {
            Replication::Sync if self.has(Bug::LastFailoverWins) => {
                observer.the_longest_first(now_ns).or_else(in_sync)
            }
            Replication::Sync => in_sync(),
            Replication::Async | Replication::SemiSync => observer.the_longest_first(now_ns),
        };
        match next {
            Some(view) => self.change(step, view),
            None if self.config.replication == Replication::Sync => self.plan_switch(step),
            None => {}
        }
    }

    /// Sees to it that the first node is the primary if it can be.
    fn plan_switch(&mut self, step: &mut Surroundings<'_>) {
        let Some(observer) = &self.observer else { return };
        let (view, patience_ns) = (observer.view(), self.config.failover_ns());
        let (first, primary) = (self.config.nodes[0], view.primary());
        if primary == first || !view.members.contains(&first) {
            return;
        }
        let asked = self.switching.filter(|(epoch, _)| *epoch == view.epoch);
        match asked {
            None if observer.unchanged_ns(step.now_ns) < CALM_PATIENCES * patience_ns => return,
            None => self.switching = Some((view.epoch, step.now_ns)),
            Some((_, asked_ns)) if step.now_ns.saturating_sub(asked_ns) >= patience_ns => {
                step.reached(Place::SwitchCalledOff);
                let next = view.next(view.members.clone());
                self.change(step, next);
                return;
            }
            Some(_) => {}
        }
        let message = Message::HandOver { epoch: view.epoch };
        if primary == self.me {
            self.on_message(step, primary, message);
        } else {
            step.send(primary, message);
        }
    }

    pub(super) fn on_handed_over(&mut self, step: &mut Surroundings<'_>, epoch: u64) {
        let Some(observer) = &self.observer else { return };
        let is_asked = self.switching.is_some_and(|(asked, _)| asked == epoch);
        if !is_asked || observer.view().epoch != epoch {
            return;
        }
        step.reached(Place::HandedOver);
        let first = self.config.nodes[0];
        let mut members = observer.view().members.clone();
        members.sort_by_key(|node| *node != first);
        let next = observer.view().next(members);
        self.change(step, next);
    }

    /// Takes the place in a view that begins.
    pub(super) fn obey(&mut self, step: &mut Surroundings<'_>, view: &View) {
        if view.primary() == self.me {
            self.lead(step, view);
        } else {
            self.step_down(step);
            self.role = Role::Backup(view.primary());
        }
    }

    /// Obeys nobody of an earlier epoch from now on.
    pub(super) fn raise(&mut self, step: &mut Surroundings<'_>, epoch: u64) {
        if epoch > self.epoch {
            self.epoch = epoch;
            step.save(Record::Epoch(epoch));
        }
    }

    pub(super) fn on_outdated(&mut self, step: &mut Surroundings<'_>, epoch: u64) {
        if epoch > self.epoch && matches!(self.role, Role::Primary(_)) {
            step.reached(Place::PrimaryOutdated);
            self.step_down(step);
        }
    }

    /// Stops being the primary, if it is one, and answers whoever waits.
    pub(super) fn step_down(&mut self, step: &mut Surroundings<'_>) {
        if !matches!(self.role, Role::Primary(_)) {
            return;
        }
        let Role::Primary(leading) = std::mem::replace(&mut self.role, Role::Idle) else { return };
        let leading: Leading = *leading;
        step.note(Note::Following { term: self.epoch });
        leading.give_up(step);
    }
}
