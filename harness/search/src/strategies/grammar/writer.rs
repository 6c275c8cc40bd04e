//! Fills the holes of a row, and writes the result as the steps of a scenario. Pure.

use super::actions::{Actions, slow_function, torn_crash};
use super::dimensions::{Aftermath, Effect, Ending, Picker, Span, Trigger, Victim};
use super::rows::{Slot, at_once};
use crate::analysis::symptom::Cause;
use crate::space::coverage::Coverage;
use crate::space::fault_admission::{FaultAdmission, Refusal, destroys_data};
use crate::space::profile::{FAILOVER_MS_MAX, Profile};
use harness_case::TestCase;
use nemesis::registry::{FaultType, Feature};
use nemesis::scenario::step::{Action, Relative, StepKind, Target, implicit_target};
use nemesis::scenario::{Audit, QUIET_MS, Roster};
use targets_core::links::NodeId;

/// A slot stays empty if so many draws are refused.
const DRAWS_MAX: usize = 16;
/// A rest ends once the load has had time for so many operations.
const REST_OPERATIONS: u64 = 20;
/// A rest allows twice for the part of an election that is longer than this.
const USUAL_ELECTION_MS: u64 = 3000;
const SHORTEST_FAULT_MS: u64 = 20;
/// This keeps a scenario within the size of a scenario file.
pub(super) const STEPS_MAX: usize = 800;

/// One value of each dimension of a fault.
#[derive(Clone, Copy, Debug)]
pub(super) struct Choice {
    pub(super) trigger: Trigger,
    pub(super) delay: Span,
    pub(super) effect: Effect,
    pub(super) victim: Victim,
    pub(super) length: Span,
}

impl Choice {
    fn awaits_event(self) -> bool {
        self.trigger >= Trigger::FrequentEvent
    }
}

pub(super) struct Writer<'a> {
    pub(super) picker: Picker,
    pub(super) profile: &'a Profile,
    pub(super) coverage: &'a mut Coverage,
    pub(super) avoided: &'a [Cause],
    /// The case without its faults.
    pub(super) case: &'a TestCase,
    pub(super) roster: Roster,
    pub(super) actions: Actions,
    pub(super) admission: FaultAdmission<'a>,
    marked: Vec<NodeId>,
    pub(super) failover_ms: u64,
    /// No length or delay exceeds it.
    pub(super) longest_ms: u64,
    pub(super) uses_events: bool,
    /// Unless it is empty, the names of the events that faults may wait for.
    pub(super) only_events: &'a [String],
    pub(super) steps: Vec<StepKind>,
    pub(super) choices: Vec<Choice>,
    /// The expected times of the next step, of the previous fault's end, and of all faults' end.
    pub(super) now_ms: u64,
    previous_end_ms: u64,
    last_end_ms: u64,
    /// How long clients work before the next step that is not in the background.
    rest_ms: u64,
    /// The position and the start of each step that lasts until the next heal.
    open_ended: Vec<(usize, u64)>,
}

impl<'a> Writer<'a> {
    pub(super) fn new(
        mut picker: Picker,
        case: &'a TestCase,
        (profile, coverage): (&'a Profile, &'a mut Coverage),
        avoided: &'a [Cause],
    ) -> Self {
        let roster = case.roster();
        let mut replicas = roster.without_spare_members().victims();
        replicas.retain(|it| roster.candidates.contains(it));
        // A system has other timeouts than that of its elections.
        let percent = if picker.one_in(10) { picker.stream.spread(150, 400) } else { 100 };
        Self {
            actions: Actions::new(&mut picker.stream, profile, avoided),
            admission: FaultAdmission::new(profile, &roster),
            marked: Vec::from_iter(picker.stream.pick(&replicas).copied()),
            failover_ms: profile.measured_failover_ms() * percent / 100,
            rest_ms: profile.first_write_ms() + picker.stream.spread(150, 600),
            longest_ms: u64::MAX,
            uses_events: true,
            only_events: &[],
            steps: Vec::new(),
            choices: Vec::new(),
            now_ms: 0,
            previous_end_ms: 0,
            last_end_ms: 0,
            open_ended: Vec::new(),
            picker,
            profile,
            coverage,
            avoided,
            case,
            roster,
        }
    }

    /// Repeats a group of faults for about so long. Nothing if the group does not suit the system.
    pub(super) fn write(
        &mut self,
        group: &[Slot],
        length_ms: u64,
        aftermath: Aftermath,
        ending: Ending,
    ) -> Option<()> {
        self.fill_slots(group)?;
        // A case in which no event comes would test nothing.
        if self.choices.iter().all(|it| it.awaits_event()) {
            let effects = [group.first()?.effect, &[Effect::Outage], &[Effect::Named]];
            self.heal(true);
            effects.into_iter().find_map(|effect| self.fill_slot(&at_once(effect, &[], &[])))?;
        }
        loop {
            let sequel = match aftermath {
                Aftermath::LeaderFails => {
                    Some(at_once(&[Effect::Outage], &[Victim::Leader], &[Span::Failover]))
                }
                Aftermath::VictimRestarts => {
                    Some(at_once(&[Effect::Crash], &[Victim::Same], &[Span::Brief]))
                }
                _ => None,
            };
            if let Some(slot) = sequel {
                self.heal(true);
                self.fill_slot(&slot);
            }
            if self.now_ms.max(self.last_end_ms) >= length_ms || self.steps.len() >= STEPS_MAX {
                break;
            }
            self.heal(aftermath != Aftermath::NoRest);
            self.fill_slots(group);
            self.wait(0);
        }
        if ending == Ending::QuorumAudit {
            self.audit_quorum();
        }
        self.await_faults();
        if aftermath != Aftermath::ClientsStop {
            self.heal(true);
            self.wait(length_ms.saturating_sub(self.now_ms).max(200));
        }
        match ending {
            Ending::RestartAudit => _ = self.audit(Audit::Restart),
            Ending::QuietAudit if self.longest_ms >= QUIET_MS => {
                self.audit(Audit::Quiet { ms: QUIET_MS })?;
            }
            _ => {}
        }
        Some(())
    }

    /// Nothing if a slot that needs a fault has got none.
    pub(super) fn fill_slots(&mut self, slots: &[Slot]) -> Option<()> {
        let mut is_complete = true;
        for slot in slots {
            let count = self.picker.stream.between(slot.count.0, slot.count.1);
            is_complete &=
                (0..count).map_while(|_| self.fill_slot(slot)).count() as u64 >= slot.count.0;
        }
        is_complete.then_some(())
    }

    fn fill_slot(&mut self, slot: &Slot) -> Option<()> {
        (0..DRAWS_MAX).find_map(|_| {
            let mut choice = Choice {
                trigger: self.picker.fill(slot.trigger),
                delay: self.picker.fill(slot.delay),
                effect: self.picker.fill(slot.effect),
                victim: self.picker.fill(slot.victim),
                length: self.picker.fill(slot.length),
            };
            // They add up over the groups, and a case with very many faults is hard to minimize.
            let waiting =
                self.choices.iter().filter(|it| it.trigger == Trigger::BackgroundEvent).count();
            (choice.trigger != Trigger::BackgroundEvent || (waiting as u64) < slot.count.1.max(8))
                .then_some(())?;
            let action = self.actions.draw(
                choice.effect,
                &mut self.picker,
                (self.profile, self.coverage),
                &self.roster,
            )?;
            // A crash has its effect at once, whereas other faults need time.
            if slot.length.is_empty()
                && action.stops_node()
                && (self.profile.victims == 1 || self.picker.one_in(3))
            {
                choice.length = Span::Brief;
            }
            self.append_action(choice, action)
        })
    }

    /// Nothing if it is not admitted.
    pub(super) fn append_action(&mut self, choice: Choice, action: Action) -> Option<()> {
        let step = self.step_of(choice, action)?;
        self.admit(&step)?;
        self.append(choice, step);
        Some(())
    }

    pub(super) fn has_files(&self) -> bool {
        !self.case.runs_in_memory()
    }

    fn step_of(&mut self, choice: Choice, mut action: Action) -> Option<StepKind> {
        if action.setting_argument().is_some() {
            return self.draw_change().filter(|_| !choice.awaits_event());
        } else if let Some(joins) = action.joins() {
            return self.draw_resizing(joins).filter(|_| !choice.awaits_event());
        }
        let has_files = self.has_files();
        (has_files || choice.effect != Effect::TornCrash).then_some(())?;
        if has_files && action == Action::PowerOff(None) && self.picker.one_in(2) {
            action = torn_crash(&mut self.picker.stream);
        }
        if action.uses(Feature::Code) {
            action =
                slow_function(choice.effect, &mut self.picker.stream, self.profile, self.coverage)
                    .unwrap_or(action);
        }
        let span = if action.is(|it| it.is_script) { Span::Seconds } else { choice.length };
        // A reply is late only once its caller has given up.
        let timeout_ms = if choice.effect == Effect::Interception {
            self.case.spec.op_timeout.as_millis() as u64
        } else {
            0
        };
        let length_ms =
            (self.draw_ms(span) + timeout_ms).min(self.longest_ms).max(SHORTEST_FAULT_MS);
        let target = self.target_of(choice, &action)?;
        let mut step = match choice.awaits_event() {
            true if !self.uses_events => return None,
            true => StepKind::AtEvent(self.step_at_event(choice, action, target)?),
            false => StepKind::Inject { action, target, length_ms: None },
        };
        step.set_length_ms(length_ms);
        Some(step)
    }

    /// The nearest target that the cluster and the action have.
    fn target_of(&self, choice: Choice, action: &Action) -> Option<Target> {
        let (roster, victims) = (&self.roster, self.roster.victims());
        let has_own_target = |it: &FaultType| {
            !it.fits_one_node()
                || it.feature == Some(Feature::Connections) && !roster.mocks.is_empty()
                || it.feature == Some(Feature::Membership) && roster.members != victims
        };
        match action {
            _ if destroys_data(action) => return Some(Target::Nodes(self.marked.clone())),
            Action::Isolate(_) if choice.victim == Victim::All => return None,
            Action::Command(name) => return roster.target_of_command(name),
            Action::Named(fault, _) if has_own_target(fault) => {
                return Some(implicit_target(fault, roster));
            }
            // The nodes of other roles run other programs.
            Action::Slow { function, .. } => {
                let role = self.profile.functions.get(function)?;
                let mut nodes = victims.clone();
                nodes.retain(|it| roster.labels[usize::from(it.0)].role == *role);
                if nodes != victims || nodes.len() == 1 {
                    return Some(Target::OneOf(nodes));
                }
            }
            _ if victims.len() == 1 => return Some(Target::OneOf(victims)),
            _ => {}
        }
        let has_leader = self.profile.has_leader && roster.candidates.len() > 1;
        Some(Target::Relative(match choice.victim {
            Victim::Any => return Some(Target::OneOf(victims)),
            Victim::All => return Some(Target::Nodes(victims)),
            Victim::Marked => return Some(Target::Nodes(self.marked.clone())),
            Victim::Leader if has_leader => return Some(Target::Leader),
            Victim::Follower if has_leader => return Some(Target::Follower),
            Victim::OldLeader if has_leader => Relative::OldLeader,
            Victim::LeadersMinority if has_leader => Relative::LeadersMinority,
            Victim::Followers if has_leader => Relative::Followers,
            Victim::Leader | Victim::Follower | Victim::OldLeader | Victim::Another => {
                Relative::Another
            }
            Victim::Minority | Victim::LeadersMinority => Relative::Minority,
            Victim::Followers | Victim::Others => Relative::Others,
            Victim::Same => Relative::Same,
        }))
    }

    pub(super) fn draw_ms(&mut self, span: Span) -> u64 {
        let (failover_ms, stream) = (self.failover_ms, &mut self.picker.stream);
        let recovery_ms = self.profile.startup_ms + 2 * failover_ms;
        let mut percent = |low, high| stream.spread(low, high) * failover_ms / 100;
        let ms = match span {
            Span::Instant => 0,
            Span::Brief => percent(1, 30),
            Span::Partial | Span::Throughout => percent(30, 110),
            Span::Failover => percent(120, 230),
            Span::Long => percent(200, 390),
            Span::Seconds => recovery_ms + stream.spread(1000, 3900),
            Span::Timeout => recovery_ms + stream.spread(3000, 20_000),
            Span::Outlasting => recovery_ms + self.last_end_ms.saturating_sub(self.now_ms),
        };
        ms.min(self.longest_ms)
    }

    pub(super) fn remaining_of_previous_ms(&self) -> u64 {
        self.previous_end_ms.saturating_sub(self.now_ms)
    }

    pub(super) fn is_avoided(&self, step: &StepKind) -> bool {
        Cause::expected_of(step, &self.roster).is_some_and(|it| it.includes_any(self.avoided))
    }

    /// Nothing if the step may not follow. It heals first if the step is allowed only then.
    pub(super) fn admit(&mut self, step: &StepKind) -> Option<()> {
        (!self.is_avoided(step) && step.is_valid(&self.roster)).then_some(())?;
        match self.admission.admit(step, &self.roster) {
            Err(Refusal::UntilHealed) => {
                self.heal(true);
                self.admission.admit(step, &self.roster).ok()
            }
            result => result.ok(),
        }
    }

    fn append(&mut self, choice: Choice, step: StepKind) {
        self.choices.push(choice);
        if let Some(at_event) = step.event_step() {
            self.coverage.count_armed(at_event);
            // It is armed before the rest, since some events come only with the first requests.
            if at_event.is_in_background {
                self.note_open_ended(choice);
                return self.steps.push(step);
            }
        }
        let (delay_ms, remaining_ms) =
            (self.draw_ms(choice.delay), self.remaining_of_previous_ms());
        let wait_ms = match choice.trigger {
            Trigger::FrequentEvent => self.picker.stream.between(0, remaining_ms / 2),
            Trigger::RareEvent => 0,
            _ if self.last_end_ms <= self.now_ms => delay_ms.saturating_sub(self.rest_ms),
            Trigger::Handover => remaining_ms.saturating_sub(delay_ms),
            Trigger::Recovery => remaining_ms + delay_ms,
            Trigger::NewLeader => {
                self.await_leader(true, remaining_ms.max(self.failover_ms)) + delay_ms
            }
            _ => delay_ms,
        };
        self.wait(wait_ms);
        self.note_open_ended(choice);
        self.append_fault(step);
    }

    /// The length of the next step may be known only at the next heal.
    fn note_open_ended(&mut self, choice: Choice) {
        if choice.length == Span::Throughout {
            self.open_ended.push((self.steps.len(), self.now_ms));
        }
    }

    pub(super) fn append_fault(&mut self, step: StepKind) {
        self.now_ms += step.event_step().map_or(0, |it| it.hold_ms);
        self.previous_end_ms = self.now_ms + step.length_ms().unwrap_or(0);
        self.last_end_ms = self.last_end_ms.max(self.previous_end_ms);
        self.steps.push(step);
    }

    /// Waits for so long, and for the rest that is due.
    pub(super) fn wait(&mut self, ms: u64) {
        let ms = ms + std::mem::take(&mut self.rest_ms);
        self.steps.extend((ms > 0).then_some(StepKind::Wait { ms }));
        self.now_ms += ms;
    }

    /// Returns how long to wait instead, if the leader cannot be known.
    fn await_leader(&mut self, is_new: bool, within_ms: u64) -> u64 {
        if !self.profile.has_leader {
            return if self.profile.victims > 1 { self.failover_ms } else { 0 };
        }
        self.steps.push(StepKind::AwaitLeader { is_new, within_ms, is_optional: true });
        self.now_ms += if is_new { self.failover_ms } else { 0 };
        0
    }

    fn await_faults(&mut self) {
        self.wait(self.last_end_ms.saturating_sub(self.now_ms));
        for (position, start_ms) in self.open_ended.drain(..) {
            self.steps[position].set_length_ms((self.now_ms - start_ms).max(SHORTEST_FAULT_MS));
        }
    }

    /// Without a rest in which the cluster serves, the next fault often tests nothing.
    pub(super) fn heal(&mut self, rests: bool) {
        self.await_faults();
        self.steps.push(StepKind::Heal);
        self.now_ms += self.profile.startup_ms / 2;
        let must_catch_up = self.admission.heal();
        if !rests && !must_catch_up {
            return;
        }
        let election_ms = self.await_leader(false, 10 * self.failover_ms);
        let longest_ms = 80 + self.failover_ms;
        let slow_election_ms = self.profile.failover_ms.saturating_sub(USUAL_ELECTION_MS);
        // Clients cannot tell whether a replica has caught up, and shared nodes are not hurried.
        self.rest_ms = if must_catch_up || self.profile.is_exclusive {
            let catch_up_ms = if must_catch_up { self.failover_ms } else { 0 };
            election_ms + self.picker.stream.spread(80, longest_ms) + catch_up_ms + slow_election_ms
        } else {
            // Other faults would keep a cluster with slow elections from ever serving.
            let within_ms = election_ms + longest_ms + slow_election_ms;
            self.now_ms += within_ms / 4;
            let within_ms = if self.profile.is_estimate { FAILOVER_MS_MAX } else { within_ms };
            self.steps.push(StepKind::AwaitRecovery { within_ms, is_optional: true });
            let work_ms = (1000 * REST_OPERATIONS).checked_div(self.case.rate_per_s().into());
            self.picker.stream.spread(10, work_ms.unwrap_or(0).clamp(10, longest_ms / 2))
        };
    }

    pub(super) fn audit(&mut self, audit: Audit) -> Option<()> {
        let step = StepKind::audit(audit, &self.roster);
        self.case.lacks_for(audit).is_none().then(|| self.admit(&step))??;
        self.steps.push(step);
        Some(())
    }

    /// First with the nodes that the last faults have left away, and then without the leader.
    fn audit_quorum(&mut self) -> Option<()> {
        self.audit(Audit::Quorum { is_optional: true })?;
        self.last_end_ms = self.now_ms;
        self.open_ended.clear();
        self.heal(true);
        self.fill_slot(&at_once(
            &[Effect::Outage],
            &[Victim::LeadersMinority, Victim::Leader],
            &[Span::Instant],
        ))?;
        if let Some(StepKind::Inject { length_ms, .. }) = self.steps.last_mut() {
            *length_ms = None;
        }
        self.audit(Audit::Quorum { is_optional: true })
    }
}
