//! How a node takes part in several logs: each has its own messages, timers and records, and all of
//! them share the node's disk.

use super::command::{Command, Outcome};
use super::message::{Message, Record};
use super::shard::{Shard, ShardConfig};
use super::{Config, MS, Place, ShardedKv, Slot, Surroundings, Timer};
use crate::bundled::raft::{RaftConfig, Replica};
use targets_core::interfaces::Reply;
use targets_core::links::NodeId;
use targets_core::protocol::{Context, Effect, Input, Protocol, RequestId};
use targets_core::vec_map::VecMap;

type Log = Replica<Shard>;

/// How often leaders tell everybody what they lead.
const TELL_NS: u64 = 100 * MS;

/// A node's part in a group.
#[derive(Clone, Debug)]
pub(super) struct Member {
    log: Log,
    /// What the disk holds of it, to be written again when another log of the node is compacted.
    disk: Vec<<Log as Protocol>::Record>,
}

/// Who waits for something that was given to a log.
#[derive(Clone, Copy, Debug)]
pub(super) enum Origin {
    /// A client.
    Client(RequestId),
    /// A node, under this number.
    Node(NodeId, u64),
}

impl Member {
    pub(super) fn leads(&self) -> bool {
        self.log.is_leader()
    }

    pub(super) fn leader(&self) -> Option<NodeId> {
        self.log.leader()
    }

    pub(super) fn shard(&self) -> &Shard {
        self.log.machine().state()
    }

    pub(super) fn describe(&self, group: u8) -> String {
        let role = if self.leads() { "leads" } else { "follows" };
        let slots = self.shard().slots().iter().filter(|slot| slot.group == group).count();
        format!("{role} group {group} of {slots} slots, log {}", self.log.last().index)
    }
}

/// The groups of a node, with what its disk holds.
pub(super) fn recover(me: NodeId, config: &Config, records: Vec<Record>) -> VecMap<u8, Member> {
    let mut disks: VecMap<u8, Vec<_>> = VecMap::new();
    for Record { group, record } in records {
        disks.entry(group).or_default().push(record);
    }
    let groups = (0..config.groups).filter(|group| config.members(*group).contains(&me));
    let member = |group: u8| {
        let log = RaftConfig {
            election_timeout_ms: config.election_timeout_ms,
            heartbeat_ms: config.heartbeat_ms,
            snapshot_every_entries: config.snapshot_every,
            ..RaftConfig::of(config.members(group))
        };
        let slots = config.first_slots();
        let disk = disks.remove(&group).unwrap_or_default();
        let shard = ShardConfig { log, group, slots, bug: config.bug };
        (group, Member { log: Log::recover(me, shard, disk.clone()), disk })
    };
    groups.map(member).collect()
}

impl ShardedKv {
    /// Steps the log of a group, and lets its effects be those of the node.
    pub(super) fn drive(&mut self, step: &mut Surroundings<'_>, group: u8, input: Input<Log>) {
        let Some(member) = self.members.get_mut(&group) else { return };
        // Logs of one node must not draw the same numbers.
        let entropy = step.entropy.rotate_left(7 * u32::from(group));
        let mut effects = Vec::new();
        member.log.step(Context { now_ns: step.now_ns, entropy }, input, &mut effects);
        for effect in effects {
            match effect {
                Effect::Send { to, message } => {
                    step.send_early(to, Message::Log { group, message: Box::new(message) });
                }
                Effect::Reply { id, response } => self.settle(step, group, id, response),
                Effect::Persist { records, .. } => {
                    if let Some(member) = self.members.get_mut(&group) {
                        member.disk.extend(records.iter().cloned());
                    }
                    for record in records {
                        step.save(Record { group, record });
                    }
                    step.flush();
                }
                Effect::Checkpoint(records) => {
                    if let Some(member) = self.members.get_mut(&group) {
                        member.disk = records;
                    }
                    let all = self.members.iter().flat_map(|(group, member)| {
                        let records = member.disk.iter().cloned();
                        records.map(|record| Record { group: *group, record })
                    });
                    step.checkpoint(all.collect());
                }
                Effect::SetTimer { timer, after_ns } => {
                    step.set_timer(Timer::Log(group, timer), after_ns);
                }
                Effect::CancelTimer(timer) => step.cancel_timer(Timer::Log(group, timer)),
                // Every group has a leader of its own, so nobody leads the cluster.
                Effect::Note(_) => {}
            }
        }
    }

    /// Gives a command to the log of a group, if this node leads it.
    pub(super) fn propose(
        &mut self,
        step: &mut Surroundings<'_>,
        group: u8,
        command: Command,
        origin: Origin,
    ) {
        let number = self.next_number();
        self.origins.insert(number, origin);
        if self.members.contains_key(&group) {
            let input = Input::Request { id: RequestId(number), request: command };
            self.drive(step, group, input);
        } else {
            let outcome = Outcome::Reply(self.elsewhere(group));
            self.settle(step, group, RequestId(number), outcome);
        }
    }

    /// A log has answered.
    fn settle(&mut self, step: &mut Surroundings<'_>, group: u8, id: RequestId, outcome: Outcome) {
        let client = match self.origins.remove(&id.0) {
            Some(Origin::Client(client)) => client,
            Some(Origin::Node(node, number)) => {
                self.send(step, node, Message::Told { number, outcome });
                return;
            }
            None => return,
        };
        let reply = match outcome {
            Outcome::Reply(reply) => reply,
            Outcome::Moved(slot, news) => {
                step.reached(Place::KeyHasMoved);
                self.learn(usize::from(slot), news);
                if news.group == group {
                    Reply::not_leader(None)
                } else {
                    self.elsewhere(news.group)
                }
            }
            Outcome::Decided(_) => Reply::Unknown,
        };
        step.reply(client, reply);
    }

    /// Tells all nodes which groups this one leads, and where their slots are.
    pub(super) fn tell_everybody(&mut self, step: &mut Surroundings<'_>) {
        let groups = self.led();
        if groups.is_empty() || step.now_ns < self.told_ns + TELL_NS {
            return;
        }
        self.told_ns = step.now_ns;
        for group in &groups {
            for (slot, news) in self.members[group].shard().slots().to_vec().into_iter().enumerate()
            {
                self.learn(slot, news);
            }
        }
        let slots: Vec<(u8, Slot)> = (0..).zip(self.slots.iter().copied()).collect();
        for node in (0..self.config.nodes).map(NodeId) {
            let known = Message::Known { groups: groups.clone(), slots: slots.clone() };
            self.send(step, node, known);
        }
    }
}
