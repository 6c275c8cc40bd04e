//! A failing run as a scenario that can be made smaller, or more likely to fail. Pure.

use super::admission::Admission;
use super::relative_targets::relative_words;
use crate::case::{CaseDraft, TestCase};
use crate::config::values::StopOn;
use crate::exit::Failure;
use crate::verdict::injected::{TimedStep, seconds};
use std::time::Duration;

/// In a compact scenario, the longest wait before a fault. Clients also go on so long at the end.
const REST_MS: u64 = 1000;

/// `--time` leaves so much for nodes to return, since `end` stops the run earlier.
const SPARE_MS: u64 = 60_000;

const RATE_MAX: u32 = 3000;

/// The least rate of a steady load that replaces bursts.
const STEADY_RATE_MIN: u32 = 200;

#[derive(Clone, Debug)]
#[doc(hidden)]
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
    /// The names of all nodes, if steps refer to them by their relations instead.
    pub(crate) equal_nodes: Option<Vec<String>>,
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
            steps: steps.to_vec(),
            rounds: 1,
            is_compact: false,
            ends_at_once: false,
            main_ms,
            warm_up_ms: 0,
            shift_ms: 0,
            skips_missing_events: false,
            equal_nodes: is_relative.then(|| case.node_names()),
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

    /// Replaces bursts by a steady load, and says whether it had bursts.
    pub(crate) fn use_steady_load(&mut self) -> bool {
        let spec = &mut self.options.spec;
        if spec.idle_rate.is_some() {
            spec.rate = spec.rate.map(|rate| rate.max(STEADY_RATE_MIN));
        }
        spec.idle_rate.take().is_some()
    }

    /// The same with longer faults under more load.
    pub(crate) fn stronger(mut self) -> Self {
        let args = &mut self.options.spec;
        args.clients = args.clients.max(10);
        args.idle_rate = None;
        args.rate = args.rate.map(|rate| rate.max(RATE_MAX.min(rate.saturating_mul(3))));
        for step in &mut self.steps {
            step.length_ms = step.length_ms.map(|ms| 2 * ms);
            if let Some(trigger) = step.trigger.as_mut().filter(|it| it.event.is_of_file()) {
                trigger.hold_ms = (2 * trigger.hold_ms).max(50);
            }
        }
        self
    }

    /// The lines of its scenario.
    pub(crate) fn lines(&self) -> Vec<String> {
        self.script().lines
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

    fn text_of(&self, position: usize) -> String {
        let (mut step, earlier) = (self.steps[position].clone(), &self.steps[..position]);
        if let Some(words) =
            self.equal_nodes.as_ref().and_then(|it| relative_words(&step, earlier, it))
        {
            step.words.0 = words;
        }
        // It may now follow another fault than the one that it referred to.
        let previous = self
            .armed_after(position)
            .or_else(|| earlier.iter().rposition(|it| !it.is_at_startup()));
        if let Some(trigger) = &mut step.trigger
            && previous.is_none_or(|at| earlier[at].victims.is_disjoint(&step.victims))
        {
            trigger.when = trigger.when.replace(" on the same nodes", "");
        }

        let within = format!(" within {}", seconds(step.within_ms()));
        match step.text() {
            text if step.is_at_startup() => format!("meanwhile {}", text.replace(&within, "")),
            text if self.skips_missing_events => {
                text.replace(&within, &format!("{within} or skip"))
            }
            text => text,
        }
    }

    fn script(&self) -> Script {
        if self.is_rewound() {
            let longest_ms = self.options.spec.time.as_millis() as u64;
            let steps =
                self.options.spec.scenario.clone().unwrap_or(format!("wait {longest_ms}ms; end"));
            return Script { lines: steps.split("; ").map(String::from).collect(), longest_ms };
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
                    ended_ms = ended_ms.max(fired_ms + step.length_ms.unwrap_or(0));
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
                script.lines.push(self.text_of(position));
                let armed =
                    (0..self.steps.len()).filter(|it| self.armed_after(*it) == Some(position));
                script.lines.extend(armed.map(|it| self.text_of(it)));
                script.longest_ms +=
                    step.within_ms() + step.healed_ms.saturating_sub(step.start_ms);
                began_ms = step.start_ms;
                ended_ms = ended_ms.max(began_ms + step.length_ms.unwrap_or(0));
                healed_ms = healed_ms.max(step.healed_ms);
            }
            if !self.steps.is_empty() {
                script.heal_after(ended_ms - began_ms);
            }
        }
        let last_ms = self.steps.iter().map(|step| step.healed_ms).max();
        script.lines.pop_if(|last| self.ends_at_once && last == "heal");
        script.wait(match (last_ms, self.is_compact) {
            (Some(_), _) if self.ends_at_once => 0,
            (None, true) => self.warm_up_ms + 3 * REST_MS,
            (None, false) => self.main_ms,
            (Some(_), true) => REST_MS,
            (Some(ms), false) => self.main_ms.saturating_sub(ms).clamp(REST_MS, 5 * REST_MS),
        });
        script.lines.push("end".to_owned());
        script
    }

    /// A run of it, with a new seed unless it is simulated.
    pub(crate) fn spec(&self) -> Result<TestCase, Failure> {
        let (mut options, script) = (self.options.clone(), self.script());
        options.spec.time = Duration::from_secs((script.longest_ms + SPARE_MS).div_ceil(1000));
        options.spec.scenario = Some(script.lines.join("\n"));
        self.admission.limit_load(&mut options.spec);
        options.resolve()
    }

    /// The command that runs it, without `--scenario` and a seed that was drawn.
    pub(crate) fn command(&self) -> Result<Vec<String>, Failure> {
        let mut words = self.spec()?.portable_words();
        for flag in ["--scenario"].into_iter().chain((!self.is_simulated()).then_some("--seed")) {
            if let Some(at) = words.iter().position(|word| word == flag) {
                words.drain(at..at + 2);
            }
        }
        Ok(words)
    }
}

#[derive(Default)]
struct Script {
    lines: Vec<String>,
    longest_ms: u64,
}

impl Script {
    fn wait(&mut self, ms: u64) {
        self.longest_ms += ms;
        self.lines.extend((ms > 0).then(|| format!("wait {}", seconds(ms))));
    }

    fn heal_after(&mut self, ms: u64) {
        self.wait(ms);
        self.lines.push("heal".to_owned());
    }
}

#[cfg(test)]
mod tests {
    use super::{CaseDraft, Recipe, TimedStep};
    use nemesis::engine::FiredTrigger;
    use targets::events::Event;

    #[test]
    fn a_compact_scenario_keeps_overlaps_and_shortens_the_rest() {
        let step = |text: &str, start_ms, length_ms| TimedStep {
            words: (text.to_owned(), String::new()),
            start_ms,
            length_ms: Some(length_ms),
            healed_ms: start_ms + length_ms + 100,
            ..TimedStep::default()
        };
        let steps = [
            step("isolate n1", 5000, 3000),
            step("kill n2", 6000, 500),
            step("kill n3", 20_000, 200),
        ];
        let case = CaseDraft::parse(["raft"]).unwrap().resolve().unwrap();
        let recipe = Recipe { is_compact: true, ..Recipe::new(&case, &steps, 30_000) };
        assert_eq!(
            recipe.lines().join("; "),
            "wait 1s; isolate n1 for 3s; wait 1s; kill n2 for 0.5s; wait 2s; heal; wait 1s; \
             kill n3 for 0.2s; wait 0.2s; heal; wait 1s; end"
        );
        assert!(!recipe.command().unwrap().contains(&"--seed".to_owned()));
    }

    #[test]
    fn an_event_counts_on_any_node_once_the_previous_fault_has_other_victims() {
        let kill = |node: &str| TimedStep {
            words: (format!("kill {node}"), String::new()),
            victims: [node.to_owned()].into(),
            ..TimedStep::default()
        };
        let mut trigger = FiredTrigger::new(Event::Transfer, 0, "kill".to_owned());
        trigger.when += " on the same nodes";
        let at_event = TimedStep { trigger: Some(trigger), ..kill("n1") };
        let case = CaseDraft::parse(["raft"]).unwrap().resolve().unwrap();
        for (previous, is_kept) in [("n1", true), ("n2", false)] {
            let steps =
                Recipe::new(&case, &[kill(previous), at_event.clone()], 0).lines().join("; ");
            assert_eq!(steps.contains("on the same nodes"), is_kept, "{steps}");
        }
    }

    #[test]
    fn a_step_at_startup_is_armed_before_its_node_starts_inside_an_overlap() {
        let step = |text: &str, start_ms, length_ms, healed_ms| TimedStep {
            words: (text.to_owned(), String::new()),
            start_ms,
            length_ms: Some(length_ms),
            healed_ms,
            ..TimedStep::default()
        };
        let mut trigger = FiredTrigger::new(Event::Transfer, 0, "kill".to_owned());
        (trigger.while_starting, trigger.waited_ms) = (true, 1500);
        trigger.when += " while starting";
        let at_startup = TimedStep { trigger: Some(trigger), ..step("", 1500, 50, 1900) };
        let steps = [
            step("kill n1", 1000, 100, 1500),
            step("pause n2", 1400, 900, 2300),
            at_startup,
            step("kill n3", 1800, 100, 2000),
        ];
        let case = CaseDraft::parse(["raft"]).unwrap().resolve().unwrap();
        assert_eq!(
            Recipe::new(&case, &steps, 3000).lines().join("; "),
            "wait 1s; kill n1 for 0.1s; meanwhile after transfer while starting: kill for 0.05s; \
             wait 0.4s; pause n2 for 0.9s; wait 0.4s; kill n3 for 0.1s; wait 0.5s; heal; wait 1s; \
             end"
        );
    }
}
