//! Draws changes of the members and users' procedures, with faults in the middle of them. Pure.

use super::dimensions::{Effect, Span};
use super::rows::{CRASH_AT_RARE_EVENT, at_once};
use super::writer::Writer;
use nemesis::scenario::Audit;
use nemesis::scenario::step::{Action, StepKind, Target};

impl Writer<'_> {
    pub(super) fn draw_resizing(&mut self, joins: bool) -> Option<StepKind> {
        let node = *self.picker.stream.pick(&self.admission.settings.movable_nodes(joins))?;
        let target = Target::Nodes(vec![node]);
        Some(StepKind::Inject { action: Action::resizing(joins), target, length_ms: None })
    }

    /// Takes the other direction if this one is not possible. Returns the one that it took.
    fn resize(&mut self, joins: bool) -> Option<bool> {
        [joins, !joins].into_iter().find_map(|joins| {
            let step = self.draw_resizing(joins)?;
            self.admit(&step)?;
            self.wait(0);
            self.append_fault(step);
            self.now_ms += self.profile.startup_ms;
            self.heal(true);
            Some(joins)
        })
    }

    /// Gives some cases of other rows other versions and members. Returns how long that takes.
    pub(super) fn mix_cluster(&mut self) -> u64 {
        self.mix_versions();
        if self.roster.spare_members.is_some() && self.picker.one_in(3) {
            for _ in 0..self.picker.stream.between(1, 2) {
                let joins = self.picker.one_in(2);
                self.resize(joins);
            }
        }
        self.now_ms
    }

    /// Mostly keeps its direction, so that the cluster reaches its largest and its smallest size.
    pub(super) fn write_resizing(&mut self) -> Option<()> {
        self.mix_versions();
        let mut joins = self.picker.one_in(2);
        for turn in 0..self.picker.stream.between(2, self.roster.members.len().max(2) as u64) {
            // The next step waits for a change, so its faults have to begin before it.
            let outage = at_once(&[Effect::Outage], &[], &[Span::Failover, Span::Seconds]);
            let faults = [outage, at_once(&[], &[], &[]), CRASH_AT_RARE_EVENT.times(0, 4)];
            let slot = *self.picker.stream.pick(&faults)?;
            self.fill_slots(&[slot]);
            joins ^= self.picker.one_in(4);
            match self.resize(joins) {
                Some(taken) => joins = taken,
                None if turn == 0 => return None,
                None => break,
            }
            if self.picker.one_in(3) {
                self.change_one_node();
            }
        }
        self.end_with_restart();
        Some(())
    }

    pub(super) fn write_procedure(&mut self) -> Option<()> {
        let names =
            Vec::from_iter(self.roster.procedures.keys().filter(|it| self.profile.allows(it)));
        let name = (*self.picker.stream.pick(&names)?).clone();
        let (target, length_ms) =
            (self.roster.target_of_command(&name)?, self.draw_ms(Span::Seconds));
        let step =
            StepKind::Inject { action: Action::Command(name), target, length_ms: Some(length_ms) };
        self.mix_cluster();
        self.admit(&step)?;
        let pauses_ms = [0; 2].map(|_| self.picker.stream.below(length_ms.max(1)));
        self.wait(pauses_ms[0]);
        self.append_fault(step);
        self.wait(pauses_ms[1]);
        self.fill_slots(&[at_once(&[], &[], &[]).times(0, 2)]);
        self.heal(true);
        self.end_with_restart();
        Some(())
    }

    /// Only a restart shows what the nodes have stored of a change.
    fn end_with_restart(&mut self) {
        self.wait(200);
        self.audit(Audit::Restart);
    }
}
