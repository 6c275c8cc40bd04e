//! Writes the steps that try several points of the work list in one run, whose data keeps aging.
//! Pure.

use super::actions::{action_of, torn_crash};
use super::dimensions::{Aftermath, Effect, Ending, Span, Trigger, Victim};
use super::points::{BRIEF_ERROR_MS, Place, Point, is_brief_error};
use super::rows::at_once;
use super::witness::{Provocation, Shape, Witness};
use super::work_list::WorkList;
use super::writer::{Choice, STEPS_MAX, Writer};
use crate::space::calls;
use crate::space::fault_admission::intercepts;
use crate::space::profile::FAILOVER_MS_MAX;
use checkers_core::service::calls::Call;
use nemesis::registry::Feature;
use nemesis::scenario::Audit;
use nemesis::scenario::step::{Action, EventStep, StepKind, Target};
use targets_core::connections::{ConnectionEffect, Replies};

/// A case with more faults is slow to minimize.
const POINTS_MAX: usize = 12;

/// Each of these crashes lets the next start get one event further.
const POINTS_PER_RESTART: usize = 3;

/// Each fault changes what the remaining steps of a stored scenario produce.
const POINTS_PER_SCENARIO: usize = 4;

/// A node that survives an I/O error may handle it only after a back-off.
const ERROR_HANDLING_MS: u64 = 1500;

/// An outage of the opening goes on for so long once the other nodes have taken over.
const AFTER_FAILOVER_MS: u64 = 1500;

/// The length of its other outages.
const OPENING_OUTAGE_MS: u64 = 5000;

/// Clients work for so long before and after each of its faults, which need writes to lose.
const OPENING_WORK_MS: u64 = 1000;

/// How long the load of a pair runs.
const LOAD_MS: u64 = 3000;

/// A stored scenario is cut after so long.
const REPLAY_MS_MAX: u64 = 30_000;

impl Writer<'_> {
    /// Returns the points that it has written steps for. All have to suit one case.
    pub(super) fn sweep<'p>(
        &mut self,
        points: &'p [Point],
        list: &mut WorkList,
        length_ms: u64,
    ) -> Option<Vec<&'p Point>> {
        let provocation = points.first()?.witness().map(|it| &it.provocation);
        let (size, points_max) = match provocation {
            Some(Provocation::Restart) => (POINTS_PER_RESTART, POINTS_MAX),
            Some(Provocation::Steps { .. }) => (POINTS_PER_SCENARIO, POINTS_PER_SCENARIO),
            _ => (1, POINTS_MAX),
        };
        // Another fault in the same start would cut the handling of an error short.
        let may_share_round = |one: &Point, next: &Point| {
            provocation != Some(&Provocation::Restart) || !one.is_error() && !next.is_error()
        };
        let groups = points[..points_max.min(points.len())].chunk_by(may_share_round);
        let mut written = Vec::new();
        for round in groups.flat_map(|it| it.chunks(size)) {
            let before = written.len();
            for point in round {
                match self.append_point(point) {
                    Some(()) => written.push(point),
                    None if self.avoided.is_empty() => list.count_miss(&point.name),
                    None => {}
                }
            }
            match provocation {
                _ if written.len() == before => continue,
                Some(Provocation::Restart) => {
                    self.wait(self.longest_ms.min(if before == 0 { 500 } else { 100 }));
                    self.fill_slots(&[at_once(&[Effect::Crash], &[Victim::Any], &[Span::Instant])]);
                }
                Some(Provocation::Steps { case, .. }) => {
                    self.replay(list.scenarios.get(case).map_or(&[], Vec::as_slice), true);
                }
                _ => {}
            }
            self.heal(true);
            if self.now_ms >= length_ms {
                break;
            }
        }
        written.first()?;
        // A crash leaves operations without a result, which are slow to check on a single key.
        let stores_data =
            matches!(points[0].place, Place::Load(it) if it.shape != Shape::ContendedKey);
        // The last crash shows what the nodes have stored, and is a fault even if no event comes.
        let is_ended = (provocation.is_some() || stores_data)
            && [&[Effect::Crash], &[Effect::Outage], &[Effect::Named]].into_iter().any(|effect| {
                self.write(&[at_once(effect, &[], &[])], 0, Aftermath::Rest, Ending::Plain)
                    .is_some()
            });
        self.wait(match points[0].place {
            Place::Opening(_) => OPENING_WORK_MS.min(self.longest_ms),
            _ if is_ended => 0,
            _ => 200,
        });
        Some(written)
    }

    fn append_point(&mut self, point: &Point) -> Option<()> {
        match &point.place {
            Place::Opening(step) => self.append_opening(step),
            Place::ClusterChange(fault) => self.append_cluster_change(fault),
            Place::Load(_) => {
                self.wait(LOAD_MS.min(self.longest_ms));
                Some(())
            }
            Place::Anywhere => self.append_alone(&action_of(&point.name, &self.roster)?),
            Place::Call(call, effect, _) => self.append_at_call(call, *effect, point.is_repeated),
            Place::Event(witness, step) => {
                let step = self.with_timing((**step).clone(), witness, point.is_repeated);
                self.append_at_event(&step, witness)
            }
        }
    }

    /// It needs no measured times, since it begins before the calibration has ended.
    fn append_opening(&mut self, text: &str) -> Option<()> {
        let mut step = StepKind::parse(text, &self.roster)?;
        let (action, target) = step.action()?;
        let awaits_successor = *target == Target::Leader && self.longest_ms >= FAILOVER_MS_MAX;
        // Nothing can happen while all nodes are off.
        let length_ms = if action.stops_node() { 0 } else { OPENING_OUTAGE_MS };
        if !awaits_successor {
            step.set_length_ms(length_ms.min(self.longest_ms).max(20));
        }
        self.admit(&step)?;
        self.wait(OPENING_WORK_MS.min(self.longest_ms));
        self.append_fault(step);
        if awaits_successor {
            let within_ms = if self.profile.is_estimate {
                FAILOVER_MS_MAX
            } else {
                3 * self.profile.failover_ms
            };
            self.steps.push(StepKind::AwaitLeader { is_new: true, within_ms, is_optional: true });
            // The case's time limit follows from this.
            self.now_ms += within_ms;
            self.wait(AFTER_FAILOVER_MS);
        }
        Some(())
    }

    /// An upgrade goes on until every node has had it. Only a restart shows what they have stored.
    fn append_cluster_change(&mut self, fault: &str) -> Option<()> {
        let action = action_of(fault, &self.roster)?;
        let changes = self.admission.settings.remaining_changes();
        self.append_alone(&action)?;
        self.heal(true);
        if action.uses(Feature::Upgrade) {
            (1..changes).map_while(|_| self.change_one_node()).for_each(drop);
        }
        self.wait(200);
        if self.audit(Audit::Restart).is_none() {
            self.fill_slots(&[at_once(&[Effect::Crash], &[Victim::Any], &[Span::Instant])]);
        }
        Some(())
    }

    fn append_alone(&mut self, action: &Action) -> Option<()> {
        let (effect, victim, length) = match action.is(intercepts) {
            true => (Effect::Interception, Victim::All, Span::Seconds),
            false => (Effect::Named, Victim::Leader, Span::Failover),
        };
        [victim, Victim::Any, Victim::Follower].into_iter().find_map(|victim| {
            let (trigger, delay) = (Trigger::Overlap, Span::Instant);
            self.append_action(Choice { trigger, delay, effect, victim, length }, action.clone())
        })
    }

    fn append_at_call(
        &mut self,
        call: &Call,
        effect: ConnectionEffect,
        is_repeated: bool,
    ) -> Option<()> {
        // Statements of one name may play different parts in a request.
        let count = if is_repeated { self.picker.stream.spread(1, 32) as u32 } else { 4 };
        let mut step = calls::step_at(call, effect, Replies::First(count), &self.roster)?;
        // A reply is late only once its caller has given up.
        let timeout_ms = self.case.spec.op_timeout.as_millis() as u64;
        let late_ms = if effect == ConnectionEffect::HoldReply { timeout_ms } else { 0 };
        step.set_length_ms((ERROR_HANDLING_MS + late_ms).min(self.longest_ms));
        self.admit(&step)?;
        self.wait(0);
        self.append_fault(step);
        Some(())
    }

    fn append_at_event(&mut self, step: &EventStep, witness: &Witness) -> Option<()> {
        // A leader's operations decide what is acknowledged.
        let prefers_leader =
            self.profile.victims > 1 && !step.is_in_background && self.picker.one_in(2);
        let targets = [Target::Leader, Target::OneOf(self.roster.victims()), Target::Follower];
        let targets = targets.into_iter().skip(usize::from(!prefers_leader));
        let mut variants =
            targets.map(|target| StepKind::AtEvent(EventStep { target, ..step.clone() }));
        let admitted = variants.find(|it| self.admit(it).is_some())?;
        self.coverage.count_armed(step);
        if let Some(interval_ms) = witness.interval_ms() {
            self.wait(0);
            self.now_ms += interval_ms / 2;
            self.append_fault(admitted);
        } else {
            self.steps.push(admitted);
        }
        Some(())
    }

    fn with_timing(
        &mut self,
        mut step: EventStep,
        witness: &Witness,
        is_repeated: bool,
    ) -> EventStep {
        let is_hold = step.action == Action::Hold;
        step.hold_ms = self.draw_ms(if is_hold { Span::Failover } else { Span::Brief }).max(5);
        let length_ms = match &step.action {
            _ if is_brief_error(&step) => self.picker.stream.spread(10, BRIEF_ERROR_MS),
            // A node that ignores the error has to finish its start, and serve some requests.
            Action::FailOperation if step.while_starting => self.profile.startup_ms + 200,
            Action::FailOperation if is_repeated => {
                self.picker.stream.spread(2 * BRIEF_ERROR_MS, 4 * ERROR_HANDLING_MS)
            }
            // Some handlers wait for a timeout, which is too long to allow for at every point.
            Action::FailOperation if self.picker.one_in(3) => 3 * ERROR_HANDLING_MS,
            Action::FailOperation => ERROR_HANDLING_MS,
            action if action.stops_node() && (self.profile.victims == 1 || step.while_starting) => {
                20
            }
            _ => self.draw_ms(Span::Failover),
        };
        step.length_ms = (!is_hold).then_some(length_ms.min(self.longest_ms));
        if is_repeated && step.action == Action::PowerOff(None) && self.has_files() {
            step.action = torn_crash(&mut self.picker.stream);
        }
        if let Some(interval_ms) = witness.interval_ms() {
            // A restart empties the buffers whose overflow causes the event.
            step.within_ms = (3 * interval_ms + self.failover_ms).min(self.longest_ms);
            step.is_in_background = false;
        }
        step
    }

    /// Repeats the stored steps that this hunt allows.
    pub(super) fn replay(&mut self, steps: &[String], includes_events: bool) {
        let (roster, longest_ms) = (self.roster.clone(), self.longest_ms.min(REPLAY_MS_MAX));
        for step in steps.iter().take(STEPS_MAX).filter_map(|it| StepKind::parse(it, &roster)) {
            let variants = match step {
                _ if self.now_ms > longest_ms => break,
                StepKind::Wait { ms } => {
                    self.wait(ms.min(longest_ms));
                    continue;
                }
                StepKind::Heal => {
                    self.heal(true);
                    continue;
                }
                // The name of a fault with parameters is only a label, which cannot be trusted.
                _ if matches!(step.action(), Some((Action::Exact(..), _))) => continue,
                StepKind::Inject { action, target, length_ms } => {
                    let length_ms = length_ms.map(|ms| ms.min(longest_ms));
                    Vec::from([target, Target::OneOf(roster.victims())].map(|target| {
                        StepKind::Inject { action: action.clone(), target, length_ms }
                    }))
                }
                StepKind::AtEvent(mut step) if includes_events => {
                    step.within_ms = step.within_ms.min(longest_ms);
                    step.hold_ms = step.hold_ms.min(longest_ms);
                    step.length_ms = step.length_ms.map(|ms| ms.min(longest_ms));
                    vec![StepKind::AtEvent(step)]
                }
                _ => continue,
            };
            if let Some(step) = variants.into_iter().find(|it| self.admit(it).is_some()) {
                step.event_step().into_iter().for_each(|it| self.coverage.count_armed(it));
                self.wait(0);
                self.append_fault(step);
            }
        }
    }
}
