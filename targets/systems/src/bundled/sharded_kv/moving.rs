//! How slots move: a group gives some away from time to time, and sends them until they have come.

use super::command::Command;
use super::errands::Purpose;
use super::shard::Leaving;
use super::{Bug, MS, Place, SLOTS, ShardedKv, Surroundings};

impl ShardedKv {
    /// Lets every group that this node leads give some slots away, if it is time, and sends those
    /// that are under way.
    pub(super) fn give_away(&mut self, step: &mut Surroundings<'_>) {
        let is_time = step.now_ns >= self.moved_ns + self.config.move_every_ms * MS;
        for group in self.led() {
            let shard = self.members[&group].shard();
            let leaving = shard.leaving().to_vec();
            if is_time && leaving.is_empty() {
                self.plan_move(step, group);
            }
            for Leaving { to, slots, data } in leaving {
                let is_this = |purpose: &Purpose| match purpose {
                    Purpose::Take(from, moving) => *from == group && *moving == slots,
                    _ => false,
                };
                if !self.is_under_way(is_this) {
                    let take = Command::Take { slots: slots.clone(), data };
                    self.send_out(step, to, take, Purpose::Take(group, slots));
                } else if self.has(Bug::OwnerReturns) {
                    self.call_back(is_this);
                    let back = Command::Given { slots, back: true };
                    self.send_out(step, group, back, Purpose::Nothing);
                } else {
                    step.reached(Place::SlotsSentAgain);
                }
            }
        }
        if is_time {
            self.moved_ns = step.now_ns;
        }
    }

    /// Chooses a run of slots, and another group.
    fn plan_move(&mut self, step: &mut Surroundings<'_>, group: u8) {
        let shard = self.members[&group].shard();
        let mut dice = step.entropy.rotate_left(u32::from(group) + 17);
        let mut roll = |sides: usize| {
            let rolled = dice % sides as u64;
            dice /= sides as u64;
            rolled as usize
        };
        let (first, length) = (roll(SLOTS), 1 + roll(4));
        let run = (first..SLOTS.min(first + length)).map(|slot| slot as u8);
        let is_here = |slot: &u8| shard.slots()[usize::from(*slot)].group == group;
        let slots: Vec<u8> = run.take_while(is_here).collect();
        let others = usize::from(self.config.groups) - 1;
        let to = if self.has(Bug::MovesIntoItself) {
            roll(others + 1) as u8
        } else if others == 0 {
            return;
        } else {
            (group + 1 + roll(others) as u8) % self.config.groups
        };
        if slots.is_empty() {
            return;
        }
        let copied = self.has(Bug::WindowLost).then(|| shard.copy(&slots));
        let give = Command::Give { slots, to, copied };
        if self.has(Bug::WindowLost) {
            self.send_out_later(step.now_ns, group, give);
        } else {
            self.send_out(step, group, give, Purpose::Nothing);
        }
    }

    /// The other group has the slots.
    pub(super) fn on_taken(
        &mut self,
        step: &mut Surroundings<'_>,
        group: u8,
        slots: Vec<(u8, u64)>,
    ) {
        step.reached(Place::SlotsMoved);
        self.send_out(step, group, Command::Given { slots, back: false }, Purpose::Nothing);
    }
}
