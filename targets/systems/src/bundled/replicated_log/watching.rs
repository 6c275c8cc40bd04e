//! The controller: who is in sync in each partition, and who leads it.

use super::command::Number;
use super::message::{Message, Record};
use super::{ReplicatedLog, Round};
use crate::parts::observer::{Report, View, copies};
use targets_core::links::NodeId;

/// The view that a partition begins with: everybody who has the data, each partition led by another
/// node.
pub(super) fn first_view(nodes: &[NodeId], partition: Number) -> View {
    let mut view = View::first(nodes);
    let count = copies(nodes).len();
    view.members.rotate_left(usize::from(partition) % count);
    view
}

impl ReplicatedLog {
    pub(super) fn on_reports(&mut self, round: &mut Round<'_, '_>, from: NodeId, all: &[Report]) {
        let now_ns = round.step.now_ns;
        for (at, report) in all.iter().enumerate().take(self.observers.len()) {
            if let Some(next) = self.observers[at].hear(now_ns, from, report) {
                self.change(round, at, next);
            }
        }
        let news = self.observers.iter().map(|observer| observer.news(now_ns, None));
        let news: Vec<_> = (0..).zip(news).collect();
        if !news.is_empty() {
            round.send(from, Message::News(news));
        }
    }

    pub(super) fn on_join(
        &mut self,
        round: &mut Round<'_, '_>,
        at: usize,
        epoch: u64,
        node: NodeId,
    ) {
        let observer = self.observers.get(at);
        if let Some(next) = observer.and_then(|o| o.join(round.step.now_ns, epoch, node)) {
            self.change(round, at, next);
        }
    }

    /// Takes silent nodes out.
    pub(super) fn supervise(&mut self, round: &mut Round<'_, '_>) {
        for at in 0..self.observers.len() {
            if let Some(next) = self.observers[at].without_the_silent(round.step.now_ns) {
                self.change(round, at, next);
            }
        }
    }

    /// The next view of a partition counts from now on.
    fn change(&mut self, round: &mut Round<'_, '_>, at: usize, view: View) {
        let (number, now_ns) = (at as Number, round.step.now_ns);
        self.observers[at].change(now_ns, view.clone());
        round.step.save(Record::View(number, view));
        for node in self.config.nodes.clone() {
            let news = self.observers[at].news(now_ns, None);
            round.send(node, Message::News(vec![(number, news)]));
        }
    }
}
