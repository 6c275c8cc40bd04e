//! A failing run as a scenario that can be made smaller, or more likely to fail. Pure.

use super::call_list::CallList;
use super::relative_targets::with_relative_target;
use super::symptom::Cause;
use crate::space::admission::Admission;
use checkers_core::sorting::SharedSort;
use harness_case::{CaseDraft, TestCase};
use harness_config::exit::Failure;
use harness_config::values::StopOn;
use harness_run::verdict::injected::TimedStep;
use nemesis::scenario::step::{Action, Relative, StepKind, Target};
use nemesis::scenario::{Roster, Scenario};
use std::time::Duration;
use workloads::call_list::Entry;

/// In a compact scenario, the longest wait before a fault. Clients also go on so long at the end.
const REST_MS: u64 = 1000;

/// `--time` leaves so much for nodes to return, since `end` stops the run earlier.
const SPARE_MS: u64 = 60_000;

/// Each further try of a simulated run is so much later: a prime, to fall between periodic events.
const SHIFT_MS: u64 = 37;

/// What tells candidates apart: their steps, their rates, their clients and their keys.
pub(crate) type Identity = (Vec<String>, [Option<u32>; 2], u32, (u32, u32), Vec<String>);

#[derive(Clone, Debug)]
pub struct Recipe {
    /// The run without its faults.
    pub(crate) options: CaseDraft,
    pub(crate) admission: Admission,
    pub(crate) steps: Vec<TimedStep>,
    /// How often the steps are taken.
    pub(crate) rounds: usize,
    /// Whether the waits between faults are cut short.
    pub(crate) is_compact: bool,
    /// Whether clients stop with the last fault, so that nothing overwrites what it has lost.
    pub(crate) ends_at_once: bool,
    /// The length of the original main phase.
    pub(crate) main_ms: u64,
    /// How long the system takes to acknowledge its first write.
    pub(crate) warm_up_ms: u64,
    /// Delays all steps, which gives a simulated run with the same seed another chance to fail.
    pub(crate) shift_ms: u64,
    /// Whether the later steps are taken even if an event does not come.
    pub(crate) skips_missing_events: bool,
    /// Whether steps refer to nodes by their relations, and not by their names.
    pub(crate) is_relative: bool,
    /// How long it has run for each failure, if it has no faults and was made longer.
    pub(crate) running_ms_per_failure: Option<u64>,
    /// The events of its steps without which it has not failed.
    pub(crate) needed_events: Vec<String>,
    /// What `options` has as `--set calls`. There are no steps then.
    pub(crate) calls: Option<CallList>,
    /// Whether none of those can be removed.
    pub(crate) has_minimal_calls: bool,
    pub(crate) roster: Roster,
}

impl Recipe {
    pub(crate) fn new(case: &TestCase, steps: &[TimedStep], main_ms: u64) -> Self {
        let mut args = case.spec.clone();
        args.seed = args.seed.filter(|_| case.is_simulated());
        (args.fault_interval, args.fault_length) = (None, None);
        args.faults = vec!["none".to_owned()];
        args.branch.clear();
        args.stop_on = Some(StopOn::Violation);
        let options = CaseDraft { system: case.system, spec: args };
        let roster = case.roster();
        let is_relative = !case.is_simulated()
            && case.scenarios().iter().any(|it| it.step_that_needs_leader().is_some())
            && roster.spared.is_empty()
            && roster.candidates.len() == roster.labels.len()
            && roster.labels.len() > 1;
        Self {
            options,
            admission: Admission::default(),
            steps: with_overlapping_holds(steps),
            rounds: 1,
            is_compact: false,
            ends_at_once: false,
            main_ms,
            warm_up_ms: 0,
            shift_ms: 0,
            skips_missing_events: false,
            running_ms_per_failure: None,
            needed_events: Vec::new(),
            calls: CallList::of_case(case),
            has_minimal_calls: false,
            is_relative,
            roster,
        }
    }

    pub(crate) fn is_simulated(&self) -> bool {
        self.options.environment().is_ok_and(|it| it.is_simulated())
    }

    /// Whether its steps are only what `--crash-states` has found, and would find again.
    pub(crate) fn is_rewound(&self) -> bool {
        self.options.spec.crash_states.is_some()
    }

    pub(crate) fn faults(&self) -> usize {
        self.steps.len() * self.rounds
    }

    /// The order in which shrinking proceeds: a simpler recipe has a smaller key.
    pub(crate) fn complexity(&self) -> impl Ord + use<> {
        let events = self.steps.iter().filter_map(|it| it.kind.event_step()).count();
        let length_ms: u64 = self.steps.iter().filter_map(|it| it.kind.length_ms()).sum();
        let strength: u8 = self.steps.iter().map(strength_of).fold(0, u8::saturating_add);
        let victims: usize = self.steps.iter().map(|it| it.victims.len()).sum();
        (
            self.steps.len(),
            strength,
            victims,
            events,
            !self.is_compact,
            length_ms,
            !self.ends_at_once,
        )
    }

    pub(crate) fn with_steps(&self, steps: &[TimedStep]) -> Self {
        Self { steps: steps.to_vec(), ..self.clone() }
    }

    /// The same with these calls in place of its workload and its faults.
    pub(crate) fn with_calls(&self, calls: CallList, case: &TestCase) -> Self {
        let mut options = self.options.clone();
        calls.apply(&mut options, case);
        Self { options, calls: Some(calls), rounds: 1, ..self.with_steps(&[]) }
    }

    /// The faults of its steps, or those among its calls.
    pub(crate) fn causes(&self) -> Vec<Cause> {
        let listed = self.calls.iter().flat_map(CallList::all).filter_map(|entry| match entry {
            Entry::Step(text) => {
                Cause::expected_of(&StepKind::parse(text, &self.roster)?, &self.roster)
            }
            _ => None,
        });
        self.steps.iter().map(Cause::of).chain(listed).collect()
    }

    /// A run stops right at its violation, which leaves a fault just long enough for those very
    /// requests. In another run they come at other times.
    pub(crate) fn uninterrupted_steps(&self, evidence_ms: Option<&u64>) -> Vec<TimedStep> {
        let mut steps = self.steps.clone();
        for step in steps
            .iter_mut()
            .filter(|it| Some(&it.start_ms) <= evidence_ms && it.healed_ms >= self.main_ms)
        {
            let least_ms = if self.is_simulated() { 5000 } else { 1000 };
            if let Some(length_ms) = step.kind.length_ms().filter(|ms| *ms < least_ms) {
                step.kind.set_length_ms(least_ms);
                step.healed_ms += least_ms - length_ms;
            }
        }
        steps
    }

    /// The recipe in the try of this number. A simulated one would otherwise be the same each time.
    pub(crate) fn in_try(&self, number: usize) -> Self {
        let later_ms = if self.is_simulated() { number as u64 * SHIFT_MS } else { 0 };
        Self { shift_ms: self.shift_ms + later_ms, ..self.clone() }
    }

    /// The same under a steady and heavier load, which depends less on timing.
    pub(crate) fn with_more_load(mut self) -> Self {
        let spec = &mut self.options.spec;
        (spec.clients, spec.idle_rate) = (spec.clients.max(10), None);
        spec.rate = spec.rate.map(|rate| rate.saturating_mul(2).clamp(200, 2000).max(rate));
        self
    }

    /// The lines of its scenario.
    pub(crate) fn lines(&self) -> Vec<String> {
        self.script().lines(&self.roster)
    }

    pub(crate) fn identity(&self) -> Identity {
        let spec = &self.options.spec;
        (
            self.lines(),
            [spec.rate, spec.idle_rate],
            spec.clients,
            spec.ops_per_key,
            spec.options.clone(),
        )
    }

    /// Whether the hunt allows its steps, and the ways in which they overlap.
    pub(crate) fn is_permitted(&self) -> bool {
        self.admission.permits(&self.script().steps, &self.roster)
    }

    /// For a step at start-up, the step after which it is armed, before its node starts. That
    /// is the first one that was still in force when it fired, but none before it was armed.
    fn armed_after(&self, position: usize) -> Option<usize> {
        let step = Some(&self.steps[position]).filter(|it| it.is_at_startup())?;
        let earlier = || (0..position).filter(|at| !self.steps[*at].is_at_startup());
        let in_force = earlier().find(|at| self.steps[*at].healed_ms >= step.start_ms);
        let before_arming = earlier().rfind(|at| self.steps[*at].start_ms <= step.armed_ms());
        match in_force {
            Some(_) => in_force.max(before_arming),
            None => earlier().next_back(),
        }
    }

    /// The step of this position, adapted to the steps that are left before it.
    fn step_at(&self, position: usize) -> StepKind {
        let (step, earlier) = (&self.steps[position], &self.steps[..position]);
        let relative =
            self.is_relative.then(|| with_relative_target(step, earlier, &self.roster)).flatten();
        let mut kind = relative
            .filter(|it| self.admission.permits(std::slice::from_ref(it), &self.roster))
            .unwrap_or_else(|| step.kind.clone());
        if let StepKind::AtEvent(at_event) = &mut kind {
            // It may now follow another fault than the one that it referred to.
            let previous = self
                .armed_after(position)
                .or_else(|| earlier.iter().rposition(|it| !it.is_at_startup()));
            if at_event.target == Target::Relative(Relative::Same)
                && previous.is_none_or(|at| earlier[at].victims.is_disjoint(&step.victims))
            {
                at_event.target = Target::OneOf(self.roster.victims());
            }
            at_event.is_in_background |= at_event.while_starting;
            at_event.is_optional = at_event.is_in_background || self.skips_missing_events;
            if at_event.is_in_background {
                at_event.within_ms = u64::MAX;
            }
        }
        kind
    }

    fn script(&self) -> Script {
        if self.is_rewound() {
            let (spec, ms) = (&self.options.spec, self.options.spec.time.as_millis() as u64);
            let written =
                spec.scenario.as_ref().and_then(|it| Scenario::parse(it, &self.roster).ok());
            let steps = written
                .map_or(vec![StepKind::Wait { ms }, StepKind::End], |it| it.into_steps().collect());
            return Script { steps, longest_ms: ms };
        }
        if self.calls.is_some() && self.steps.is_empty() {
            return Script { steps: vec![StepKind::End], longest_ms: 0 };
        }
        let mut script = Script::default();
        let limit = |ms: u64| if self.is_compact { ms.min(REST_MS) } else { ms };
        for _ in 0..self.rounds {
            // Of the faults so far: when the last began, the last ended, and all were healed.
            let (mut began_ms, mut ended_ms, mut healed_ms) = (0, 0, 0);
            for (position, step) in self.steps.iter().enumerate() {
                if self.armed_after(position).is_some() {
                    // Its own time says little once earlier steps have been removed.
                    let fired_ms = step.start_ms.min(healed_ms);
                    ended_ms = ended_ms.max(fired_ms + time_after_step_ms(&step.kind));
                    healed_ms =
                        healed_ms.max(fired_ms + step.healed_ms.saturating_sub(step.start_ms));
                    continue;
                }
                let armed_ms = step.armed_ms().max(began_ms);
                if position == 0 {
                    let warm_up_ms = step.armed_ms().min(self.warm_up_ms + REST_MS);
                    script.wait(
                        limit(step.armed_ms()).max(warm_up_ms).max(REST_MS / 2) + self.shift_ms,
                    );
                } else if armed_ms < healed_ms {
                    script.wait(armed_ms - began_ms);
                } else {
                    script.heal_after(ended_ms - began_ms);
                    script.wait(limit(armed_ms - healed_ms));
                }
                script.steps.push(self.step_at(position));
                let armed =
                    (0..self.steps.len()).filter(|it| self.armed_after(*it) == Some(position));
                script.steps.extend(armed.map(|it| self.step_at(it)));
                script.longest_ms +=
                    step.kind.event_step().map_or(0, |it| it.within_ms + it.hold_ms)
                        + step.healed_ms.saturating_sub(step.start_ms);
                began_ms = step.start_ms;
                ended_ms = ended_ms.max(began_ms + time_after_step_ms(&step.kind));
                healed_ms = healed_ms.max(step.healed_ms);
            }
            if !self.steps.is_empty() {
                script.heal_after(ended_ms - began_ms);
            }
        }
        let last_ms = self.steps.iter().map(|step| step.healed_ms).max();
        script.steps.pop_if(|last| self.ends_at_once && *last == StepKind::Heal);
        // A version outlasts its heal, so the time after that is a part of the fault.
        let mut actions = self.steps.iter().filter_map(|step| step.kind.action());
        let is_lasting = actions.any(|(action, _)| action.setting_argument().is_some());
        let longest_ms = if is_lasting { u64::MAX } else { 5 * REST_MS };
        script.wait(match (last_ms, self.is_compact) {
            (Some(_), _) if self.ends_at_once => 0,
            (None, true) => self.warm_up_ms + 3 * REST_MS,
            (None, false) => self.main_ms,
            (Some(_), true) => REST_MS,
            (Some(ms), false) => self.main_ms.saturating_sub(ms).clamp(REST_MS, longest_ms),
        });
        script.steps.push(StepKind::End);
        script
    }

    /// A run of it, with a new seed unless it is simulated.
    pub(crate) fn spec(&self) -> Result<TestCase, Failure> {
        let (mut options, script) = (self.options.clone(), self.script());
        options.spec.time = Duration::from_secs((script.longest_ms + SPARE_MS).div_ceil(1000));
        options.spec.scenario = Some(script.lines(&self.roster).join("\n"));
        self.admission.limit_load(&mut options.spec);
        options.resolve()
    }

    /// The command that runs it, without `--scenario` and a seed that was drawn.
    pub(crate) fn command(&self) -> Result<Vec<String>, Failure> {
        let flags = ["--scenario"].into_iter().chain((!self.is_simulated()).then_some("--seed"));
        Ok(without_flags(self.spec()?.portable_words(), flags))
    }
}

/// 0 for a fault that only interrupts nodes or links, 1 for a restart, and 2 for any other.
pub(crate) fn strength_of(step: &TimedStep) -> u8 {
    let fault = Cause::of(step);
    if fault.is_interruption() { u8::from(fault.ends_process()) } else { 2 }
}

/// Removes the first occurrence of each flag, with its value.
pub(crate) fn without_flags<'a>(
    mut words: Vec<String>,
    flags: impl IntoIterator<Item = &'a str>,
) -> Vec<String> {
    for flag in flags {
        if let Some(at) = words.iter().position(|word| word == flag) {
            words.drain(at..at + 2);
        }
    }
    words
}

/// How long a fault goes on after the scenario has taken its step.
fn time_after_step_ms(step: &StepKind) -> u64 {
    let in_background = step.event_step().filter(|it| it.is_in_background);
    in_background.map_or(0, |it| it.hold_ms) + step.length_ms().unwrap_or(0)
}

/// A scenario waits while a step holds its operation. So a step during whose hold another one began
/// moves to the background, and to the beginning of its hold.
fn with_overlapping_holds(recorded: &[TimedStep]) -> Vec<TimedStep> {
    let mut steps = recorded.to_vec();
    for TimedStep { kind, start_ms, waited_ms, .. } in &mut steps {
        let StepKind::AtEvent(step) = kind else { continue };
        let earlier_ms = if step.action == Action::Hold { 0 } else { step.hold_ms.min(*start_ms) };
        let held_ms = *start_ms - earlier_ms;
        if step.stalls()
            && recorded
                .iter()
                .any(|it| (held_ms + 1..held_ms + step.hold_ms).contains(&it.start_ms))
        {
            (step.is_in_background, *start_ms, *waited_ms) = (true, held_ms, 0);
        }
    }
    steps.shared_sort_by_key(|it| it.start_ms);
    steps
}

#[derive(Default)]
struct Script {
    steps: Vec<StepKind>,
    longest_ms: u64,
}

impl Script {
    fn lines(&self, roster: &Roster) -> Vec<String> {
        self.steps.iter().map(|it| it.print(roster)).collect()
    }

    fn wait(&mut self, ms: u64) {
        self.longest_ms += ms;
        self.steps.extend((ms > 0).then_some(StepKind::Wait { ms }));
    }

    fn heal_after(&mut self, ms: u64) {
        self.wait(ms);
        self.steps.push(StepKind::Heal);
    }
}

#[cfg(test)]
mod tests {
    use super::{CaseDraft, Recipe, StepKind, TimedStep};
    use targets_core::links::NodeId;

    /// Each step has its start, its heal and its victims. The leader is n1.
    fn recipe(steps: &[(&str, u64, u64, &[u8])]) -> Recipe {
        let case = CaseDraft::parse(["raft", "--nodes=3"]).unwrap().resolve().unwrap();
        let steps = steps.iter().map(|&(text, start_ms, healed_ms, victims)| {
            let kind = StepKind::parse(text, &case.roster()).unwrap();
            TimedStep {
                victims: victims.iter().map(|it| NodeId(it - 1)).collect(),
                leader: Some(NodeId(0)),
                waited_ms: kind.event_step().map_or(0, |_| start_ms),
                ..TimedStep::new("", kind, start_ms, healed_ms)
            }
        });
        Recipe::new(&case, &Vec::from_iter(steps), 3000)
    }

    #[test]
    fn a_compact_scenario_keeps_overlaps_and_shortens_the_rest() {
        let mut recipe = recipe(&[
            ("isolate n1 for 3s", 5000, 8100, &[]),
            ("kill n2 for 0.5s", 6000, 6600, &[]),
            ("kill n3 for 0.2s", 20_000, 20_300, &[]),
        ]);
        recipe.is_compact = true;
        assert_eq!(
            recipe.lines().join("; "),
            "wait 1s; isolate n1 for 3s; wait 1s; kill n2 for 0.5s; wait 2s; heal; wait 1s; \
             kill n3 for 0.2s; wait 0.2s; heal; wait 1s; end"
        );
        assert!(!recipe.command().unwrap().contains(&"--seed".to_owned()));
    }

    #[test]
    fn the_time_after_an_upgrade_is_kept() {
        let mut recipe = recipe(&[("restart n1", 1000, 2000, &[1])]);
        (recipe.main_ms, recipe.roster.upgradable) = (30_000, recipe.roster.victims());
        assert!(recipe.lines().join("; ").ends_with("wait 5s; end"));
        recipe.steps[0].kind = StepKind::parse("upgrade n1", &recipe.roster).unwrap();
        assert!(recipe.lines().join("; ").ends_with("wait 28s; end"));
    }

    #[test]
    fn an_event_counts_on_any_node_once_the_previous_fault_has_other_victims() {
        for (previous, is_kept) in [(1, true), (2, false)] {
            let at_event = "after transfer on the same nodes: kill";
            let steps = recipe(&[("kill any", 0, 0, &[previous]), (at_event, 0, 0, &[1])]).lines();
            assert_eq!(steps.concat().contains("on the same nodes"), is_kept, "{steps:?}");
        }
    }

    #[test]
    fn a_step_at_startup_is_armed_before_its_node_starts_inside_an_overlap() {
        let recipe = recipe(&[
            ("kill n1 for 0.1s", 1000, 1500, &[]),
            ("pause n2 for 0.9s", 1400, 2300, &[]),
            ("after transfer while starting: kill for 50ms", 1500, 1900, &[]),
            ("kill n3 for 0.1s", 1800, 2000, &[]),
        ]);
        assert_eq!(
            recipe.lines().join("; "),
            "wait 1s; kill n1 for 0.1s; meanwhile after transfer while starting: kill for 0.05s; \
             wait 0.4s; pause n2 for 0.9s; wait 0.4s; kill n3 for 0.1s; wait 0.5s; heal; wait 1s; \
             end"
        );
    }

    #[test]
    fn a_fault_that_began_during_a_hold_does_so_again() {
        let held = "before fsync: hold 2s then fail for 1s";
        assert_eq!(
            recipe(&[("kill n1 for 1s", 1500, 2600, &[]), (held, 3000, 4100, &[])])
                .lines()
                .join("; "),
            "wait 1s; meanwhile before fsync: hold 2000ms then fail for 1s; wait 0.5s; \
             kill n1 for 1s; wait 2.5s; heal; wait 1s; end"
        );
    }

    #[test]
    fn a_target_depends_on_the_faults_that_are_left_before_it() {
        for (text, victims, after, alone) in [
            ("kill n3", &[3][..], "kill the same nodes", "kill a follower"),
            ("power-off n1 n2", &[1, 2], "power-off the others", "power-off n1 n2"),
            ("cut n1 from n2 n3", &[1], "isolate the leader", "isolate the leader"),
            ("kill n1 n3", &[1, 2, 3], "kill all", "kill all"),
            ("cut n1 from n2", &[1], "cut n1 from n2", "cut n1 from n2"),
            ("wipe n3", &[3], "wipe n3", "wipe n3"),
        ] {
            let steps = [("pause a follower", 0, 0, &[3][..]), (text, 0, 0, victims)];
            for (steps, expected) in [(&steps[..], after), (&steps[1..], alone)] {
                let lines = Recipe { is_relative: true, ..recipe(steps) }.lines();
                assert!(lines.iter().any(|it| it == expected), "{lines:?}");
            }
        }
    }
}
