//! View changes: how the next primary comes to lead, with everything that was committed.
//!
//! ```text
//!   n3, n4, n5   miss the primary    --StartViewChange 7--> all
//!                a majority asks     view 7 is on disk: nobody of view 6 is obeyed any more
//!                                    --DoViewChange 7, log ends at 6.18--> n3
//!   n3           a majority has said so: it fetches the log that ends latest, and begins view 7
//! ```
//!
//! To ask for a view binds nobody. So a node that is cut off from the others does not move on
//! alone, and disturbs nobody when it comes back. In the paper it does.

use super::message::{Body, Record};
use super::{Bug, MS, Place, Role, Surroundings, Viewstamped};
use crate::parts::history::Position;
use targets_core::links::NodeId;
use targets_core::vec_map::VecMap;

/// Where the logs of those end who wait for a view to begin.
pub(super) type Votes = VecMap<NodeId, Position>;

impl Viewstamped {
    fn primary_of(&self, view: u64) -> NodeId {
        let nodes = &self.config.nodes;
        nodes[(view % nodes.len() as u64) as usize]
    }

    /// The primary of the view that this node is in.
    pub(super) fn primary(&self) -> NodeId {
        self.primary_of(self.view)
    }

    /// Whom clients had better ask.
    pub(super) fn known_primary(&self) -> Option<NodeId> {
        let is_known = self.wanted.is_none() && self.view > 0;
        is_known.then(|| self.primary()).filter(|primary| *primary != self.me)
    }

    /// Goes on after a restart, in the view that is on disk.
    pub(super) fn go_on(&mut self, step: &mut Surroundings<'_>) {
        self.wait_for_primary(step);
        if !self.is_member() {
            return;
        }
        let has_begun = self.view > 0 && self.data.history().last().epoch == self.view;
        if has_begun && self.primary() == self.me {
            self.lead(step);
        } else if !has_begun {
            self.want(step, self.view.max(1));
        }
    }

    fn wait_for_primary(&mut self, step: &Surroundings<'_>) {
        self.deadline_ns = step.now_ns + self.config.election_timeout_ms * MS;
    }

    /// The primary is there.
    pub(super) fn hear_primary(&mut self, step: &Surroundings<'_>) {
        self.wait_for_primary(step);
        self.wanted = None;
        self.asked.clear();
    }

    pub(super) fn watch_primary(&mut self, step: &mut Surroundings<'_>) {
        if step.now_ns >= self.deadline_ns {
            self.miss_primary(step);
        } else if let Some(wanted) = self.wanted {
            self.want(step, wanted);
        }
    }

    /// Asks for the next view, or for a later one if others do.
    pub(super) fn miss_primary(&mut self, step: &mut Surroundings<'_>) {
        if self.wanted == Some(self.view) {
            step.reached(Place::ViewSkipped);
        }
        self.wait_for_primary(step);
        let latest = self.asked.values().copied().max().unwrap_or_default();
        self.want(step, latest.max(self.view + 1));
    }

    /// Asks for a view, or waits for it to begin if this node is in it already.
    pub(super) fn want(&mut self, step: &mut Surroundings<'_>, wanted: u64) {
        self.wanted = Some(wanted);
        for node in self.others() {
            self.send(step, node, Body::StartViewChange { wanted });
        }
        if wanted == self.view {
            self.vote(step);
        } else {
            self.enter_if_all_want(step);
        }
    }

    pub(super) fn on_start_view_change(
        &mut self,
        step: &mut Surroundings<'_>,
        from: NodeId,
        wanted: u64,
    ) {
        self.asked.insert(from, wanted);
        // Whoever hears the primary has no reason to change it.
        if self.may_vote() && self.wanted.is_some() {
            self.wanted = self.wanted.max(Some(wanted));
            self.enter_if_all_want(step);
        }
    }

    fn enter_if_all_want(&mut self, step: &mut Surroundings<'_>) {
        let Some(wanted) = self.wanted.filter(|wanted| *wanted > self.view) else { return };
        let others = self.asked.values().filter(|asked| **asked >= wanted).count();
        if others + 1 >= self.majority() {
            self.enter(step, wanted);
            self.vote(step);
        }
    }

    /// Obeys nobody of an earlier view from here on.
    pub(super) fn enter(&mut self, step: &mut Surroundings<'_>, view: u64) {
        self.resign(step);
        self.view = view;
        if !self.has(Bug::WorksBeforeTheViewIsSaved) {
            step.save(Record::View(view));
        }
        self.wait_for_primary(step);
        self.role = Role::Backup;
    }

    /// Tells the next primary, which may be this node, where its log ends.
    fn vote(&mut self, step: &mut Surroundings<'_>) {
        if self.primary() != self.me {
            let last = self.data.history().last();
            self.send(step, self.primary(), Body::DoViewChange { last });
            return;
        }
        if matches!(self.role, Role::Backup) {
            self.role = Role::Starting(Votes::new());
        }
        self.begin_if_ready(step);
    }

    /// Somebody is in a later view. So a majority wanted it, and it is best that all come along.
    pub(super) fn follow(
        &mut self,
        step: &mut Surroundings<'_>,
        from: NodeId,
        view: u64,
        body: &Body,
    ) {
        self.enter(step, view);
        if self.has(Bug::CutsBeforeItAsks) {
            self.data.cut(self.data.done().index);
        }
        let has_begun = matches!(body, Body::Prepare { .. }) && from == self.primary();
        if !has_begun && self.may_vote() {
            self.want(step, view);
        }
    }

    pub(super) fn on_do_view_change(
        &mut self,
        step: &mut Surroundings<'_>,
        from: NodeId,
        last: Position,
    ) {
        if let Role::Starting(votes) = &mut self.role {
            votes.insert(from, last);
            self.begin_if_ready(step);
        }
    }

    /// Whom this node takes entries from: a backup from the primary, and the next primary from
    /// whoever has the log that ends latest.
    pub(super) fn source(&self) -> Option<NodeId> {
        match &self.role {
            Role::Backup => Some(self.primary()),
            Role::Starting(votes) => latest(votes).map(|(node, _)| node),
            Role::Primary(_) => None,
        }
    }

    /// Begins the view if a majority waits for it, and this node has what they have.
    pub(super) fn begin_if_ready(&mut self, step: &mut Surroundings<'_>) {
        let Role::Starting(votes) = &self.role else { return };
        if votes.len() + 1 < self.majority() {
            return;
        }
        let own = self.data.history().last();
        match latest(votes).filter(|(_, last)| *last > own) {
            Some((node, _)) => {
                step.reached(Place::LogTakenOver);
                self.fetch(step, node, vec![own, self.data.done()]);
            }
            None => self.lead(step),
        }
    }

    /// Takes away what was written in views that the disk does not know of. There is nothing of
    /// the kind unless a mistake is planted: the number of a view is saved before its entries.
    pub(super) fn ignore_later_views(&mut self) {
        let (mut last, done) = (self.data.history().last(), self.data.done());
        while last.epoch > self.view && last.index > done.index {
            self.data.cut(last.index - 1);
            last = self.data.history().last();
        }
    }
}

fn latest(votes: &Votes) -> Option<(NodeId, Position)> {
    votes.iter().map(|(node, last)| (*node, *last)).max_by_key(|(_, last)| *last)
}
