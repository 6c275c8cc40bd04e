//! Who is there, as far as a node has heard.
//!
//! ```text
//!   alive, 3 --silence--> suspect, 3 --more of it--> dead, 3
//!      ^                                                |  the member itself hears of it
//!      '------------------- alive, 4 -------------------'
//! ```
//!
//! Of two rumours about a member the one of the greater incarnation counts, and of the same the
//! worse one. Only the member itself begins another incarnation. So all nodes agree in the end, and
//! a member that lives has the last word.

use serde::{Deserialize, Serialize};
use targets_core::links::NodeId;
use targets_core::vec_map::VecMap;

/// What is thought of a member, from good to bad.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Health {
    /// It was heard.
    Alive,
    /// It was not heard for a while.
    Suspect,
    /// It was not heard for long, and did not object.
    Dead,
}

/// A rumour about a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Member {
    /// Counts how often the member has objected.
    pub incarnation: u64,
    /// What is thought of it.
    pub health: Health,
}

const NEWBORN: Member = Member { incarnation: 0, health: Health::Alive };

/// A member is silent for so many ticks, times the number of nodes, before it is suspected, and for
/// as many again before it is dead. By chance alone it is hardly ever silent for so long.
const PATIENCE_TICKS: u64 = 6;

/// The members as one of them sees them.
#[derive(Clone, Debug)]
pub(super) struct Members {
    me: NodeId,
    rumours: VecMap<NodeId, Member>,
    /// At which tick each was heard, or lost some trust.
    heard: VecMap<NodeId, u64>,
    tick: u64,
}

impl Members {
    pub(super) fn new(me: NodeId, nodes: &[NodeId]) -> Self {
        let rumours = nodes.iter().map(|node| (*node, NEWBORN)).collect();
        Self { me, rumours, heard: VecMap::new(), tick: 0 }
    }

    pub(super) fn describe(&self) -> String {
        let count = |health| self.rumours.values().filter(|member| member.health == health).count();
        let (alive, suspect) = (count(Health::Alive), count(Health::Suspect));
        format!("{alive} alive, {suspect} suspect, {} dead", count(Health::Dead))
    }

    /// What is told with every message.
    pub(super) fn rumours(&self) -> VecMap<NodeId, Member> {
        self.rumours.clone()
    }

    pub(super) fn is_dead(&self, node: NodeId) -> bool {
        self.rumours.get(&node).is_some_and(|member| member.health == Health::Dead)
    }

    /// All but this one and, if wished, the dead.
    pub(super) fn others(&self, with_dead: bool) -> Vec<NodeId> {
        let others = self.rumours.keys().copied().filter(|node| *node != self.me);
        others.filter(|node| with_dead || !self.is_dead(*node)).collect()
    }

    /// Takes in what another node has heard, and says whether there was something to object to.
    /// Whoever is not allowed to object stays what others think of it.
    pub(super) fn hear(
        &mut self,
        from: NodeId,
        rumours: &VecMap<NodeId, Member>,
        may_object: bool,
    ) -> bool {
        self.heard.insert(from, self.tick);
        for (node, rumour) in rumours {
            let Some(known) = self.rumours.get_mut(node) else { continue };
            if *node != self.me && *rumour > *known {
                *known = *rumour;
                self.heard.insert(*node, self.tick);
            }
        }
        let own = self.rumours.entry(self.me).or_insert(NEWBORN);
        let rumour = rumours.get(&self.me).copied().unwrap_or(NEWBORN);
        // A greater incarnation without suspicion is from before a restart.
        let objects = rumour > *own && may_object;
        if objects {
            own.incarnation = rumour.incarnation + 1;
        }
        objects
    }

    /// Time has gone by. Trusts those less who were silent, and says whom and how much.
    pub(super) fn pass(&mut self) -> Vec<Health> {
        self.tick += 1;
        let patience = PATIENCE_TICKS * self.rumours.len() as u64;
        let mut lost = Vec::new();
        for (node, member) in self.rumours.iter_mut() {
            let heard = self.heard.entry(*node).or_insert(self.tick);
            if *node == self.me || self.tick - *heard < patience || member.health == Health::Dead {
                continue;
            }
            let is_suspect = member.health == Health::Suspect;
            member.health = if is_suspect { Health::Dead } else { Health::Suspect };
            *heard = self.tick;
            lost.push(member.health);
        }
        lost
    }
}
