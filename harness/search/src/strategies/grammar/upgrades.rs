//! Draws the order, the pauses and the rollbacks of upgrades. Pure.

use super::dimensions::{Effect, Span, Victim};
use super::rows::at_once;
use super::writer::Writer;
use nemesis::scenario::Audit;
use nemesis::scenario::step::StepKind;

/// The range of the one long pause of an upgrade. Nodes that do not understand each other may
/// notice that only when a timeout of their failure detector expires.
const LONG_PAUSE_MS: (u64, u64) = (5000, 45_000);

impl Writer<'_> {
    pub(super) fn draw_change(&mut self) -> Option<StepKind> {
        let settings = &self.admission.settings;
        settings
            .draw(&mut self.picker.stream, true)
            .map(|change| StepKind::of_change(change, settings))
    }

    pub(super) fn change_one_node(&mut self) -> Option<()> {
        let step = self.draw_change()?;
        self.admit(&step)?;
        self.wait(0);
        self.append_fault(step);
        self.now_ms += self.profile.startup_ms;
        self.heal(true);
        Some(())
    }

    /// Half the cases of other rows begin with a part of an upgrade.
    pub(super) fn mix_versions(&mut self) {
        let changes = self.admission.settings.remaining_changes() as u64;
        if changes > 0 && self.picker.one_in(2) {
            for _ in 0..self.picker.stream.spread(1, changes.max(2) - 1) {
                self.change_one_node();
            }
        }
    }

    /// A part of an upgrade or all of it, with faults between its steps.
    pub(super) fn write_upgrade(&mut self) -> Option<()> {
        let whole = self.admission.settings.remaining_changes().max(1) as u64;
        // Changes beyond the last version are rollbacks, if the file allows them.
        let changes = self.picker.stream.between(1, 2 * whole);
        let long_pause = self.picker.stream.below(2 * changes.min(whole));
        let has_faults = !self.picker.one_in(3);
        self.change_one_node()?;
        for turn in 0..changes {
            if turn > 0 && self.change_one_node().is_none() {
                break;
            }
            let pause_ms = match turn == long_pause {
                true => self.picker.stream.between(LONG_PAUSE_MS.0, LONG_PAUSE_MS.1),
                false => self.draw_ms(Span::Partial),
            };
            self.wait(pause_ms.min(self.longest_ms));
            if has_faults && self.picker.one_in(2) {
                // Only a second start reads what the new version has written.
                let restart = at_once(&[Effect::Crash], &[Victim::Same], &[Span::Brief]);
                let slot = if self.picker.one_in(2) { restart } else { at_once(&[], &[], &[]) };
                self.fill_slots(&[slot]);
                self.heal(true);
            }
        }
        self.wait(200);
        if has_faults {
            self.audit(Audit::Restart);
        }
        Some(())
    }
}
