//! Changes of members: asked of the cluster, answered in news, and taken back at the end.
//!
//! Whoever a fault has ever asked to remove may be out, whatever was answered: an answer can get
//! lost. So at the end every one of them is added again, one after the other, until the cluster
//! says that it votes. That begins when what was asked before has been answered or is surely over:
//! a removal that is still under way could be made after the addition.

use crate::cluster::{Answer, Cluster, Stage};
use serde_json::json;
use targets_core::environment::MemberChange;
use targets_core::links::NodeId;

/// An answer that has not come by then never comes: environments give up earlier.
const ANSWER_WITHIN_MS: u64 = 3000;

/// When an addition that was refused is asked for again.
const ASK_AGAIN_MS: u64 = 100;

/// A change that is not answered yet.
#[derive(Clone, Copy, Debug)]
struct Open {
    change: MemberChange,
    since_ms: u64,
    /// Whether it was asked for at the end, to take back all others.
    at_end: bool,
}

/// What a fault has asked of the cluster.
#[derive(Debug, Default)]
pub(super) struct Changes {
    /// Who may not vote because of it.
    pub(super) away: Vec<NodeId>,
    /// What is not answered yet, oldest first.
    open: Vec<Open>,
    /// Answers that the script has not seen yet.
    pub(super) answers: Vec<(MemberChange, bool)>,
    asked: u32,
    made: u32,
    refused: u32,
    /// When the next addition may be asked for.
    again_ms: u64,
    /// The last refusal, in the cluster's words.
    why_not: String,
}

impl Changes {
    /// Whether nothing was asked for yet.
    pub(super) fn is_idle(&self) -> bool {
        self.asked == 0
    }

    /// Whether it is open yet whether the cluster reacts at all.
    pub(super) fn awaits_first_answer(&self) -> bool {
        self.made + self.refused == 0 && !self.open.is_empty()
    }

    /// When there is something to do about the additions at the end, without news.
    pub(super) fn wake_ms(&self) -> Option<u64> {
        match self.open.first() {
            Some(open) => Some(open.since_ms + ANSWER_WITHIN_MS),
            None => (!self.away.is_empty()).then_some(self.again_ms),
        }
    }

    /// Asks a node for a change, for a fault. Says what is wrong if it cannot even be asked.
    pub(super) fn ask(
        &mut self,
        cluster: &mut Cluster,
        id: u32,
        via: NodeId,
        change: MemberChange,
    ) -> Result<(), String> {
        cluster.outbox.is_stirred = true;
        if let MemberChange::Remove(node) = change
            && !self.away.contains(&node)
        {
            self.away.push(node);
        }
        self.asked += 1;
        cluster.environment.change_members(via, change).map_err(|error| error.to_string())?;
        let (since_ms, at_end) = (cluster.now_ms, cluster[id].stage == Stage::Undoing);
        self.open.push(Open { change, since_ms, at_end });
        Ok(())
    }

    /// Takes in what the cluster has answered, and says whether this fault had asked for it.
    pub(super) fn answered(&mut self, cluster: &mut Cluster, id: u32, answer: &Answer) -> bool {
        let ((change, result), now_ms) = (answer.clone(), cluster.now_ms);
        let Some(place) = self.open.iter().position(|open| open.change == change) else {
            return false;
        };
        let at_end = self.open.remove(place).at_end;
        let told = match &result {
            Ok(()) => "made".to_owned(),
            Err(why) => why.clone(),
        };
        self.answers.push((change, result.is_ok()));
        match (result, change) {
            (Ok(()), MemberChange::Add(node)) if at_end => {
                self.made += 1;
                self.away.retain(|away| *away != node);
                self.again_ms = now_ms;
            }
            (Ok(()), _) => self.made += 1,
            (Err(why), _) => {
                self.refused += 1;
                self.why_not = why;
                self.again_ms = now_ms + ASK_AGAIN_MS;
                if at_end && !self.away.is_empty() {
                    // One that cannot be added now must not keep the others waiting.
                    self.away.rotate_left(1);
                }
            }
        }
        if cluster[id].outcome.is_none() && cluster[id].stage == Stage::Holding {
            let seen = json!({ "change": change.to_string(), "answer": told });
            cluster.report_effect(id, true, format!("{change}: {told}"), seen);
        }
        true
    }

    /// Asks for the next node of a fault that is being undone to vote again. Says why it does not
    /// yet.
    pub(super) fn add_again(&mut self, cluster: &mut Cluster, id: u32) -> Option<String> {
        let now_ms = cluster.now_ms;
        let leader = cluster.running_leader().map(|(leader, _)| leader);
        self.open.retain(|open| open.since_ms + ANSWER_WITHIN_MS > now_ms);
        let node = *self.away.first()?;
        if self.open.is_empty() && now_ms >= self.again_ms {
            self.again_ms = now_ms + ASK_AGAIN_MS;
            // Without a leader that is known, anybody may know one.
            let via = leader.unwrap_or_else(|| cluster.by_lot());
            if let Err(error) = self.ask(cluster, id, via, MemberChange::Add(node)) {
                return Some(error);
            }
        }
        let why_not = &self.why_not;
        (!why_not.is_empty()).then(|| format!("the last refusal: {why_not}"))
    }

    /// A fault whose changes nobody has answered while it held may have been answered since.
    pub(super) fn report_late(&self, cluster: &mut Cluster, id: u32) {
        let Self { asked, made, refused, .. } = *self;
        if cluster[id].outcome.is_none() && asked > 0 {
            let text = format!("{asked} changes asked for, {made} made, {refused} refused");
            let seen = json!({ "asked": asked, "made": made, "refused": refused });
            cluster.report_effect(id, made + refused > 0, text, seen);
        }
    }
}
