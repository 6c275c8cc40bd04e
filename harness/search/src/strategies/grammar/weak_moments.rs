//! Aims crashes at the moments at which an acknowledged write had the fewest synced copies. Pure.

use super::dimensions::{Effect, Span, Victim};
use super::rows::at_once;
use super::writer::Writer;
use checkers_core::value_path::WeakMoment;
use checkers_core::value_path::trace::{FileChange, Loss};
use nemesis::scenario::step::{Action, EventStep, StepKind, Target};
use targets_core::events::{Event, FileOperation, mask_path};

/// Mostly writes, so that the system also compacts its files.
pub(super) const MIX: (u32, u32, u32) = (1, 8, 1);

/// So many that a later write seldom hides a loss.
pub(super) const KEYS: u32 = 1000;

const MOMENTS_PER_CASE: usize = 4;

/// The length of the recording, in which each event came.
const WITHIN_MS: u64 = 3000;

/// Lets the acknowledgements that do not wait for the operation reach their clients.
const HOLD_MS: u64 = 5;
const DOWN_MS: u64 = 20;
const LOAD_MS: u64 = 200;

impl Writer<'_> {
    /// Takes the weakest moment, and others that are the likelier the weaker they are.
    pub(super) fn crash_at_weak_moments(&mut self) -> Option<()> {
        let (mut moments, mut position) = (Vec::from_iter(&self.profile.weak_moments), 0);
        for _ in 0..MOMENTS_PER_CASE.min(moments.len()) {
            self.crash_at(moments.remove(position));
            position = self.picker.stream.spread(1, moments.len().max(1) as u64) as usize - 1;
        }
        self.steps.first()?;
        // A case in which no event comes would test nothing.
        self.fill_slots(&[at_once(&[Effect::Crash], &[Victim::Any], &[Span::Instant])]);
        self.heal(true);
        self.wait(LOAD_MS);
        Some(())
    }

    fn crash_at(&mut self, moment: &WeakMoment) -> Option<()> {
        let operation = match moment.change {
            FileChange::Synced => FileOperation::Fsync,
            FileChange::Lost(Loss::Truncated) => FileOperation::Truncate,
            FileChange::Lost(Loss::Unlinked) => FileOperation::Unlink,
            FileChange::Lost(Loss::Replaced) => FileOperation::Rename,
            _ => FileOperation::Write,
        };
        let is_after = matches!(moment.change, FileChange::Lost(_));
        let event = Event::File { is_after, operation, path: mask_path(&moment.path) };
        let mut nodes = self.roster.victims();
        let is_cluster = nodes.len() > 1;
        nodes.retain(|node| moment.nodes.contains(&node.0.into()));
        let step = |(action, hits_all)| {
            StepKind::AtEvent(EventStep {
                within_ms: WITHIN_MS.min(self.longest_ms),
                is_in_background: false,
                hold_ms: HOLD_MS,
                hits_all,
                length_ms: Some(DOWN_MS),
                ..EventStep::new(event.clone(), Target::OneOf(nodes.clone()), action)
            })
        };
        let power_off = Action::PowerOff(None);
        let steps = [(power_off.clone(), is_cluster), (power_off, false), (Action::Kill, false)];
        // A power failure would undo the removal of a copy.
        let mut steps = steps.map(step).into_iter().skip(if is_after { 2 } else { 0 });
        let step = steps.find(|step| self.admit(step).is_some())?;
        self.wait(LOAD_MS);
        self.append_fault(step);
        self.now_ms += self.profile.startup_ms;
        self.heal(is_cluster);
        Some(())
    }
}
