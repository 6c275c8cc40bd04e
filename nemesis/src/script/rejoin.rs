//! A follower restarts, and as it joins, the leader is taken away: whoever comes back with less
//! than it had, and is asked for its vote at once, gives away what a majority had.
//!
//! ```text
//!   rest -> kill and start a follower -> it serves -> kill the leader -> a while -> start it -> rest
//! ```
//!
//! Among real mistakes this is the most frequent way to lose what was acknowledged: the restarted
//! node has not yet been told what it missed, or has not yet written what it was told.

use super::{Action, View};
use targets_core::links::NodeId;
use targets_core::seed::{Seed, Stream};

/// How long the follower may take to serve.
const RESTART_MS: u64 = 500;

#[derive(Clone, Copy, Debug)]
enum Stage {
    Rest { until_ms: u64 },
    Joining { follower: NodeId, until_ms: u64 },
    Leaderless { old: NodeId, until_ms: u64 },
}

/// The script's state.
#[derive(Debug)]
pub(crate) struct Rejoin {
    stage: Stage,
    stream: Stream,
    followers: u32,
    leaders: u32,
}

impl Rejoin {
    pub(crate) fn new(seed: u64) -> Self {
        let stream = Seed(seed).stream("rejoin");
        Self { stage: Stage::Rest { until_ms: 0 }, stream, followers: 0, leaders: 0 }
    }

    pub(crate) fn wake_ms(&self) -> u64 {
        match self.stage {
            Stage::Rest { until_ms }
            | Stage::Joining { until_ms, .. }
            | Stage::Leaderless { until_ms, .. } => until_ms,
        }
    }

    pub(crate) fn summary(&self) -> Option<String> {
        let (followers, leaders) = (self.followers, self.leaders);
        (followers > 0).then(|| {
            format!("{followers} followers restarted, {leaders} leaders killed as they joined")
        })
    }

    pub(crate) fn step(&mut self, view: &View<'_>) -> Vec<Action> {
        let now_ms = view.now_ms;
        match self.stage {
            Stage::Rest { until_ms } if now_ms >= until_ms => self.restart(view),
            Stage::Joining { follower, until_ms } => {
                let leader = view.leader.filter(|(leader, _)| *leader != follower);
                match leader {
                    Some((old, _)) if view.is_up(follower) && view.is_up(old) => {
                        self.leaders += 1;
                        let until_ms = now_ms + self.stream.between(300, 1200);
                        self.stage = Stage::Leaderless { old, until_ms };
                        vec![Action::Kill(old)]
                    }
                    _ if now_ms >= until_ms => self.rest(now_ms),
                    _ => Vec::new(),
                }
            }
            Stage::Leaderless { old, until_ms } if now_ms >= until_ms => {
                let mut actions = self.rest(now_ms);
                actions.push(Action::Start(old));
                actions
            }
            Stage::Rest { .. } | Stage::Leaderless { .. } => Vec::new(),
        }
    }

    fn rest(&mut self, now_ms: u64) -> Vec<Action> {
        self.stage = Stage::Rest { until_ms: now_ms + self.stream.between(50, 600) };
        Vec::new()
    }

    fn restart(&mut self, view: &View<'_>) -> Vec<Action> {
        let Some((leader, _)) = view.leader.filter(|(leader, _)| view.is_up(*leader)) else {
            return Vec::new();
        };
        let others = view.others(leader);
        // Without the leader and with the follower there must be a majority.
        if others.len() < view.quorum() {
            return Vec::new();
        }
        let Some(follower) = self.stream.pick(&others).copied() else { return Vec::new() };
        self.followers += 1;
        self.stage = Stage::Joining { follower, until_ms: view.now_ms + RESTART_MS };
        vec![Action::Kill(follower), Action::Start(follower)]
    }
}

#[cfg(test)]
mod tests {
    use super::Rejoin;
    use crate::script::{Action, View};
    use targets_core::links::NodeId;

    #[test]
    fn the_leader_goes_when_the_follower_is_back_and_not_before() {
        let mut script = Rejoin::new(7);
        let view = |now_ms, up| View {
            now_ms,
            leader: Some((NodeId(0), 3)),
            elected: &[],
            answers: &[],
            up,
        };
        let actions = script.step(&view(0, &[true; 5]));
        let [Action::Kill(follower), Action::Start(started)] = actions[..] else {
            panic!("{actions:?}")
        };
        assert!(follower == started && follower != NodeId(0));
        let mut up = [true; 5];
        up[usize::from(follower.0)] = false;
        assert_eq!(script.step(&view(10, &up)), []);
        assert_eq!(script.step(&view(20, &[true; 5])), [Action::Kill(NodeId(0))]);
        let mut up = [true; 5];
        up[0] = false;
        assert_eq!(script.step(&view(30, &up)), []);
        assert_eq!(script.step(&view(1500, &up)), [Action::Start(NodeId(0))]);
        assert!(script.summary().is_some());
    }
}
