//! Chooses the event at which a fault is injected. Pure.

use super::dimensions::{Effect, Trigger, Victim};
use super::writer::{Choice, Writer};
use crate::analysis::symptom::Cause;
use crate::space::coverage::{EventStats, action_label};
use crate::strategies::swarm::weighted;
use nemesis::scenario::step::{Action, EventStep, StepKind, Target};
use std::collections::BTreeMap;
use targets_core::events::{Context, Event, FileOperation};

/// Each kind of operation gets the same share, however many files it has. Log lines and the like
/// get less, because they are seen too late to hit a narrow window. So do the operations that store
/// no data, which count as one kind.
fn kind_of(event: &Event) -> (u64, Option<FileOperation>) {
    match event {
        Event::File { operation, .. } if FileOperation::ONLY_BEFORE.contains(operation) => {
            (1, Some(FileOperation::Read))
        }
        Event::File { operation, .. } => (3, Some(*operation)),
        Event::Log { .. } => (2, None),
        _ => (1, None),
    }
}

impl Writer<'_> {
    pub(super) fn step_at_event(
        &mut self,
        choice: Choice,
        action: Action,
        target: Target,
    ) -> Option<EventStep> {
        let hits_all = choice.victim == Victim::All
            && self.roster.victims().len() > 1
            && action.as_verb().is_some_and(|it| it.on_all.is_some());
        let stats = self.least_tried_event(choice, &action, hits_all)?;
        // A pause cannot take effect while a thread waits for its file operation.
        let action =
            if action == Action::Pause && stats.event.is_of_file() { Action::Hold } else { action };
        let mut step = EventStep::new(stats.event.clone(), target, action);
        (step.hits_all, step.while_starting) = (hits_all, stats.while_starting);
        step.hold_ms = self
            .draw_ms(if step.action == Action::Hold { choice.length } else { choice.delay })
            .max(5);
        // The second occurrence of a rare event may never come.
        if stats.times > 3 * stats.cases {
            step.skipped = weighted(&mut self.picker.stream, &[(6, 0), (2, 1), (1, 2), (1, 4)]);
        }
        if choice.effect == Effect::TornCrash {
            // A kill and a plain power failure already leave the first two states.
            let state = 3 + stats.armed.get(&action_label(&step.action, hits_all)).unwrap_or(&0);
            step.action = Action::PowerOff(
                format!("state {}", self.picker.stream.between(3, state)).parse().ok(),
            );
        }
        let remaining_ms = self.remaining_of_previous_ms();
        let within_ms = match choice.trigger {
            Trigger::FrequentEvent => {
                let away_ms = if choice.victim == Victim::Same { remaining_ms } else { 0 };
                away_ms + self.failover_ms / 2 + 2 * self.coverage.short_interval_ms(&stats)?
            }
            Trigger::RareEvent => remaining_ms + self.profile.startup_ms + self.failover_ms / 2,
            Trigger::EventInContext => {
                step.context = Context::ALL.get(self.picker.stream.below(4) as usize).copied();
                return Some(step);
            }
            _ => return Some(step),
        };
        Some(EventStep { within_ms, is_in_background: false, ..step })
    }

    fn least_tried_event(
        &mut self,
        choice: Choice,
        action: &Action,
        hits_all: bool,
    ) -> Option<EventStats> {
        let wants_frequent =
            matches!(choice.trigger, Trigger::FrequentEvent | Trigger::EventInContext);
        let may_be_starting = matches!(choice.victim, Victim::Any | Victim::Same | Victim::Marked)
            || self.profile.victims == 1;
        let armed = Vec::from_iter(
            self.steps.iter().filter_map(StepKind::event_step).filter(|it| it.is_in_background),
        );
        let (label, mut kinds) = (action_label(action, hits_all), BTreeMap::<_, Vec<_>>::new());
        for (name, stats) in &self.coverage.events {
            let EventStats { event, while_starting, .. } = stats;
            let is_avoided = |it: &Cause| {
                it.event.as_ref().is_some_and(|it| (&it.0, &it.1) == (event, while_starting))
            };
            if self.coverage.short_interval_ms(stats).is_some() == wants_frequent
                && (may_be_starting || !while_starting)
                && (event.is_of_file() || choice.trigger != Trigger::EventInContext)
                && self.profile.supports_at(event, *while_starting, action, hits_all)
                && (self.only_events.is_empty() || self.only_events.contains(name))
                && (wants_frequent
                    || armed
                        .iter()
                        .all(|it| (&it.event, &it.while_starting) != (event, while_starting)))
                && !self.avoided.iter().any(is_avoided)
            {
                let rank = (stats.effort(&label), self.picker.stream.draw());
                kinds.entry(kind_of(event)).or_default().push((rank, stats));
            }
        }
        let choices = Vec::from_iter(kinds.iter().map(|(kind, events)| (kind.0, events)));
        let events = (!choices.is_empty()).then(|| weighted(&mut self.picker.stream, &choices))?;
        events.iter().min_by_key(|it| it.0).map(|it| it.1.clone())
    }
}
