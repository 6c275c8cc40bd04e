//! Takes in what nodes say and do by themselves.

use super::{Cluster, Happened, NodeState};
use targets_core::environment::Exit;
use targets_core::environment::NodeStatus;
use targets_core::environment::{NodeEvent, NodeNews};
use targets_core::links::NodeId;
use targets_core::protocol::Note;

#[derive(Default)]
pub(crate) struct Leaders {
    pub(crate) current: Option<(NodeId, u64)>,
    /// The last two different nodes that have led, the later one first.
    pub(crate) recent: [Option<NodeId>; 2],
    /// Who has said that it leads, between the last two turns of the scripts.
    pub(crate) elected: Vec<(NodeId, u64)>,
    /// Who has said so since.
    unpublished: Vec<(NodeId, u64)>,
}

impl Leaders {
    /// All scripts see the same elections, even if news arrive during their turn.
    pub(crate) fn publish_elections(&mut self) {
        self.elected = std::mem::take(&mut self.unpublished);
    }
}

impl Cluster<'_> {
    pub(crate) fn hear(&mut self, news: Vec<NodeNews>) {
        for news in news {
            let node = news.node;
            let Some(state) = self.nodes.get(usize::from(node.0)).map(|it| it.state) else {
                continue;
            };
            let what = match news.what {
                NodeEvent::Serving => {
                    // Whoever died by itself may also have come back by itself.
                    if let NodeState::Starting { .. } | NodeState::Dead { by: None } = state {
                        self.set_state(node, NodeState::Up);
                    }
                    continue;
                }
                NodeEvent::Note(Note::Leading { term }) => {
                    self.leaders.unpublished.push((node, term));
                    let later = self.leaders.current.is_none_or(|(_, known)| term >= known);
                    if later && !state.is_dead() {
                        let is_new =
                            self.leaders.current.replace((node, term)) != Some((node, term));
                        if is_new {
                            self.outbox.last_change_ms = self.now_ms;
                        }
                        if self.leaders.recent[0] != Some(node) {
                            self.leaders.recent = [Some(node), self.leaders.recent[0]];
                        }
                        if let Some(hub) = self.environment.events().filter(|_| is_new) {
                            hub.observe(node, &targets_core::events::Event::Election);
                        }
                    }
                    Happened::Leader { node, term }
                }
                NodeEvent::Note(Note::Following { term }) => {
                    if self.leaders.current.is_some_and(|(who, known)| who == node && term >= known)
                    {
                        self.leaders.current = None;
                    }
                    continue;
                }
                NodeEvent::Note(Note::Sometimes { place }) => {
                    Happened::Reached { node, place: place.into_owned() }
                }
                NodeEvent::Members { change, result } => {
                    self.outbox.is_stirred = true;
                    let (answer, mut is_heard) = ((change, result), false);
                    self.for_each_fault(
                        |_| true,
                        |cluster, id| {
                            is_heard = is_heard
                                || cluster.call(id, |it, cluster| {
                                    Ok(it.hear_answer(cluster, id, &answer))
                                }) == Some(true);
                        },
                    );
                    continue;
                }
                NodeEvent::RestartedBySupervisor => {
                    self.restarted_by_supervisor(node);
                    Happened::Status { node, status: NodeStatus::RestartedBySupervisor }
                }
                NodeEvent::Died(mut death) => {
                    if death.exit == Exit::Lost {
                        self.lose_contact(node, death.cause.as_deref().unwrap_or_default());
                    } else {
                        death.is_outside_cluster = self.leave_to_removal(node);
                    }
                    if !death.is_outside_cluster {
                        self.died(node, state);
                    }
                    self[node].has_exited = true;
                    Happened::Died { node, death }
                }
            };
            self.report(what);
        }
    }

    pub(crate) fn collect_news(&mut self) {
        let news = self.environment.news();
        self.hear(news);
    }

    /// The leader, if it runs.
    pub(crate) fn running_leader(&self) -> Option<(NodeId, u64)> {
        self.leaders.current.filter(|(node, _)| self.state(*node) == NodeState::Up)
    }
}
