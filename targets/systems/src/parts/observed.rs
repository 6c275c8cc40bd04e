//! How the nodes of a cluster talk to their observer, and what they write down. A protocol says who
//! it is and what it makes of a view; the rest is the same for all.

use super::data::{Data, Saved};
use super::observer::{News, Observer, Report, View, seat};
use super::step::Step;
use serde::{Deserialize, Serialize};
use targets_core::links::NodeId;
use targets_core::protocol::Protocol;

/// What nodes and the observer say to one another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Word {
    /// To the observer: the sender is there.
    Report(Report),
    /// From the observer: this is how it is.
    News(News),
    /// To the observer: this node has everything, and the sender waits for it from now on.
    Join {
        /// In this epoch.
        epoch: u64,
        /// The node.
        node: NodeId,
    },
}

/// What is written to disk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Record {
    /// The latest epoch that the node has obeyed.
    Epoch(u64),
    /// The observer's view.
    View(View),
    /// A part of the data.
    Data(Saved),
}

/// What a node begins with.
#[derive(Debug)]
pub struct Recovered {
    /// The latest epoch that it has obeyed.
    pub epoch: u64,
    /// What it has stored.
    pub data: Data,
    /// If it decides who belongs to the cluster.
    pub observer: Option<Observer>,
    /// Whether it never had a life before.
    pub is_fresh: bool,
}

impl Recovered {
    /// What these records come to, oldest first.
    pub fn new(
        me: NodeId,
        nodes: &[NodeId],
        patience_ns: u64,
        mut data: Data,
        records: Vec<Record>,
    ) -> Self {
        let is_fresh = records.is_empty();
        let (mut epoch, mut view) = (1, View::first(nodes));
        for record in records {
            match record {
                Record::Epoch(latest) => epoch = latest,
                Record::View(latest) => view = latest,
                Record::Data(saved) => data.replay(saved),
            }
        }
        let observer = (seat(nodes) == me).then(|| Observer::new(view, nodes, patience_ns));
        Self { epoch, data, observer, is_fresh }
    }
}

/// A node of a cluster with an observer.
pub trait Observed: Protocol<Record = Record> {
    /// Who it is.
    fn me(&self) -> NodeId;

    /// All nodes, in ascending order.
    fn nodes(&self) -> &[NodeId];

    /// The observer, if it is this node.
    fn observer(&mut self) -> Option<&mut Observer>;

    /// The latest epoch that it has obeyed.
    fn epoch(&self) -> u64;

    /// What it has stored.
    fn data(&mut self) -> &mut Data;

    /// How it stands, for the next report.
    fn status(&self, now_ns: u64) -> Report;

    /// The word as a message.
    fn message(word: Word) -> Self::Message;

    /// Obeys the observer.
    fn on_news(&mut self, step: &mut Step<'_, Self>, news: News);

    /// Replaces the log on disk by the state.
    fn write_checkpoint(&mut self, step: &mut Step<'_, Self>) {
        let mut records = vec![Record::Epoch(self.epoch())];
        records.extend(self.observer().map(|observer| Record::View(observer.view().clone())));
        records.extend(self.data().saved().into_iter().map(Record::Data));
        step.checkpoint(records);
    }

    /// Tells the observer that this node is there.
    fn report(&mut self, step: &mut Step<'_, Self>) {
        let report = self.status(step.now_ns);
        self.tell_observer(step, Word::Report(report));
    }

    /// Tells the observer something, which may be this node.
    fn tell_observer(&mut self, step: &mut Step<'_, Self>, word: Word) {
        let (me, observer) = (self.me(), seat(self.nodes()));
        if observer == me {
            self.hear(step, me, word);
        } else {
            step.send(observer, Self::message(word));
        }
    }

    /// Somebody has said something.
    fn hear(&mut self, step: &mut Step<'_, Self>, from: NodeId, word: Word) {
        let now_ns = step.now_ns;
        match word {
            Word::News(news) => self.on_news(step, news),
            Word::Report(report) => {
                let Some(observer) = self.observer() else { return };
                if let Some(next) = observer.hear(now_ns, from, &report) {
                    self.change(step, next);
                }
                self.tell_news(step, from, Some(report.sent_ns));
            }
            Word::Join { epoch, node } => {
                let Some(observer) = self.observer() else { return };
                if let Some(next) = observer.join(now_ns, epoch, node) {
                    self.change(step, next);
                }
            }
        }
    }

    /// The next view counts from now on.
    fn change(&mut self, step: &mut Step<'_, Self>, view: View) {
        let Some(observer) = self.observer() else { return };
        observer.change(step.now_ns, view.clone());
        step.save(Record::View(view));
        for node in self.nodes().to_vec() {
            self.tell_news(step, node, None);
        }
    }

    /// Tells a node how it is.
    fn tell_news(&mut self, step: &mut Step<'_, Self>, to: NodeId, sent_ns: Option<u64>) {
        let Some(observer) = self.observer() else { return };
        let news = observer.news(step.now_ns, sent_ns);
        if to == self.me() {
            self.on_news(step, news);
        } else {
            step.send(to, Self::message(Word::News(news)));
        }
    }
}
