//! Draws the cases of the `events` strategy: load, settings, and faults. Pure.
//!
//! A case has either a random plan of a few classes of faults, or a scenario. A scenario takes the
//! least-tried pairs of event and action. It waits for frequent events one after the other, and for
//! rare ones meanwhile, while plain faults provoke them. Some scenarios begin with a long outage of
//! one node under heavy load, which provokes the events of catching up.

use super::at_event::{EventStep, cause, least_tried_pair};
use super::variety::{vary_sql, vary_workload};
use crate::case::{CaseDraft, TestCase};
use crate::config::PartialSpec;
use crate::exit::Failure;
use crate::search::admission::Admission;
use crate::search::coverage::{Coverage, EventStats, LONG_OUTAGE_MS};
use crate::search::profile::{Profile, is_damage};
use crate::search::strategies::swarm::{self, weighted};
use crate::search::symptom::Cause;
use nemesis::registry::{self, Verb};
use std::collections::BTreeMap;
use std::time::Duration;
use targets::events::{Event, FileOperation};
use targets::seed::{Seed, Stream};
use workloads::catalogue::that_fit;

/// About so long the faults of a scenario go on, unless failover is slow.
const SCENARIO_MS: u64 = 10_000;

/// The steps of a scenario that wait from its beginning, for start-up and for rare events.
const STARTUP_STEPS: usize = 3;
const RARE_STEPS: usize = 4;

/// The load under which a node falls behind.
const HEAVY_RATE: u32 = 2000;
const HEAVY_CLIENTS: u32 = 16;

const SIMULATED_RATE_DIVISOR: u32 = 8;

/// What `--time` leaves for nodes to return, since `end` stops the run earlier.
const SPARE_MS: u64 = 120_000;

/// Among the actions that were armed at an event, this counts its crash states.
const CRASH_STATE: &str = "crash state";

/// A kill and a plain power failure already leave the first two states.
const FIRST_NEW_STATE: u64 = 3;

/// A node is restarted so soon after a failed sync, before it overwrites what that has lost.
const FAILED_SYNC_MS: u64 = 10;
const FAILED_SYNCS: usize = 8;

/// The simulator delays the start of a node that exits more often than this.
const SIMULATED_UPTIME_MS: u64 = 4200;

/// Which faults a case is drawn from.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Focus {
    AllFaults,
    /// The same, but half of the cases begin with a long outage.
    LongOutages,
    /// Power failures at file events, each with the event's next state, and syncs that fail.
    CrashStates,
    /// Only syncs that fail, which a recording cannot show.
    FailedSyncs,
}

impl Focus {
    fn includes(self, action: &str, event: Option<&Event>) -> bool {
        let verb = registry::verb(action);
        let is_sync = matches!(event, Some(Event::File { operation: FileOperation::Fsync, .. }));
        self == Self::AllFaults
            || self == Self::CrashStates
                && verb == Some(&Verb::POWER_OFF)
                && event.is_none_or(Event::is_of_file)
            || verb == Some(&Verb::FAIL) && is_sync
    }
}

/// What all cases have in common.
#[derive(Clone, Debug)]
pub(crate) struct CaseTemplate {
    pub(crate) options: CaseDraft,
    pub(crate) admission: Admission,
    pub(crate) run_time: Option<Duration>,
    /// `--settle` after a scenario, which ends with a cluster that has healed.
    pub(crate) settle_after_steps: Duration,
}

impl CaseTemplate {
    /// The run with these steps under a moderate load.
    pub(crate) fn with_steps(&self, steps: &str) -> Result<TestCase, Failure> {
        let mut options = self.options.clone();
        options.spec.rate = options.spec.rate.or(Some(self.scaled(200)));
        self.set_steps(&mut options, steps, SPARE_MS);
        self.admission.admit(options)
    }

    /// `known` are causes of findings, which most cases avoid so that they can find something else.
    pub(crate) fn draw(
        &self,
        seed: Seed,
        profile: &Profile,
        coverage: &mut Coverage,
        known: &[Cause],
        focus: Focus,
    ) -> Result<TestCase, Failure> {
        let wants_outage = focus == Focus::LongOutages;
        let focus = if wants_outage { Focus::AllFaults } else { focus };
        let mut options = self.draw_load(seed, focus);
        let mut stream = seed.stream("faults");
        let avoided = if stream.below(10) == 0 { &[] } else { known };
        let names = options.clone().resolve()?.roster();
        let damaged = stream.pick(&names.candidates).map(ToString::to_string).unwrap_or_default();
        let mut draw = Draw { stream, profile, coverage, avoided, damaged, focus };
        let length_ms = self.run_time.map(|time| time.as_millis() as u64);
        if let Some(faults) = draw.overdue_faults() {
            draw.plan(&mut options, faults, length_ms);
            return self.admission.admit(options);
        }
        let rest_ms = if self.simulates_programs() { SIMULATED_UPTIME_MS } else { 500 };
        if focus == Focus::FailedSyncs
            && let Some(steps) = draw.failed_syncs(rest_ms)
        {
            self.set_steps(
                &mut options,
                &steps,
                FAILED_SYNCS as u64 * (rest_ms + profile.startup_ms) + SPARE_MS,
            );
            return self.admission.admit(options);
        }
        let kind = draw.stream.below(10);
        let may_lag = profile.victims > 2 && !profile.is_exclusive && length_ms.is_none();
        let outage = ((kind == 0 || wants_outage && kind < 5) && may_lag)
            .then(|| draw.long_outage())
            .flatten();
        if outage.is_some() {
            (options.spec.rate, options.spec.clients) =
                (Some(self.scaled(HEAVY_RATE)), HEAVY_CLIENTS);
        }
        let needs_steps =
            focus != Focus::AllFaults || profile.faults.iter().all(|name| is_damage(name));
        let steps = (kind < 7 || needs_steps).then(|| draw.scenario(length_ms, outage)).flatten();
        match steps {
            Some((steps, longest_ms)) => {
                self.set_steps(&mut options, &steps, longest_ms + SPARE_MS);
            }
            None => {
                let faults = draw.swarm(&options);
                draw.plan(&mut options, faults, length_ms);
            }
        }
        self.admission.admit(options)
    }

    fn simulates_programs(&self) -> bool {
        self.options.system.configuration.is_some()
            && self.options.environment().is_ok_and(|it| it.is_simulated())
    }

    /// A simulation skips only idle time, so it tries more faults under a lighter load.
    pub(super) fn scaled(&self, rate: u32) -> u32 {
        if self.simulates_programs() { rate / SIMULATED_RATE_DIVISOR } else { rate }
    }

    pub(super) fn draw_load(&self, seed: Seed, focus: Focus) -> CaseDraft {
        let (mut options, mut stream) = (self.options.clone(), seed.stream("load"));
        let (system, args) = (options.system, &mut options.spec);
        args.seed = Some(seed.0);
        args.rate = Some(self.scaled(stream.spread(100, 800) as u32));
        args.clients = stream.between(3, 10) as u32;
        for (name, values) in system.configuration.iter().flat_map(|it| it.description.settings()) {
            if let Some(value) = stream.pick(&values) {
                args.vary.entry(name).or_insert_with(|| value.clone());
            }
        }
        if system.configuration.is_none() {
            let pinned =
                PartialSpec { options: Some(args.options.clone()), ..PartialSpec::default() };
            let bug = args.bug.as_ref().and_then(|it| crate::case::bug(system.target, it).ok());
            args.options = swarm::draw(system.target, bug, &pinned, seed.0).options;
            args.nodes = [3, 3, 5][stream.below(3) as usize];
        }
        options = self.admission.apply(options);
        // Another workload may not take the flags of the first, which shows most.
        let mut other = options.clone();
        let mut workloads = that_fit(system.target);
        workloads.retain(|it| it.name != options.spec.workload);
        let workload = stream.pick(&workloads).filter(|_| stream.below(3) == 0);
        other.spec.workload = workload.map_or(other.spec.workload.clone(), |it| it.name.to_owned());
        other = self.admission.apply(other);
        options = if other.clone().resolve().is_ok() { other } else { options };
        // Few keys make clients contend; among many, a lost write is seldom overwritten.
        let (mut spread, needs_many) = (options.clone(), focus == Focus::FailedSyncs);
        spread.spec.keys = Some(stream.spread(if needs_many { 48 } else { 8 }, 64) as u32);
        let has_many_keys = needs_many || stream.below(2) == 0;
        let options =
            if has_many_keys && spread.clone().resolve().is_ok() { spread } else { options };
        // Crash states need long-lived keys, each of which is seldom overwritten.
        let options =
            if focus == Focus::AllFaults { vary_workload(options, seed) } else { options };
        self.admission.apply(vary_sql(options, seed))
    }

    pub(super) fn set_steps(&self, options: &mut CaseDraft, steps: &str, time_ms: u64) {
        let args = &mut options.spec;
        args.scenario = Some(steps.to_owned());
        args.time = Duration::from_millis(time_ms);
        args.settle = self.settle_after_steps;
    }
}

struct Draw<'a> {
    stream: Stream,
    profile: &'a Profile,
    coverage: &'a mut Coverage,
    avoided: &'a [Cause],
    /// The only node whose files may be damaged.
    damaged: String,
    focus: Focus,
}

/// When an event can be waited for.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Timing {
    Frequent,
    Rare,
    Startup,
    CatchUp,
}

impl Draw<'_> {
    /// A requested fault that most cases cannot test gets one of the first cases for itself.
    fn overdue_faults(&mut self) -> Option<Vec<String>> {
        let drawn = &mut self.coverage.drawn_faults;
        let (value, faults) =
            self.profile.needing_a_plan().find(|(it, _)| !drawn.contains_key(*it))?;
        drawn.insert(value.clone(), 1);
        Some(faults.clone())
    }

    /// Swarm testing: a few classes at a time, since faults hide each other.
    fn swarm(&mut self, options: &CaseDraft) -> Vec<String> {
        let mut classes = BTreeMap::<&str, (u64, Vec<&str>)>::new();
        for name in self.profile.faults.iter().filter(|it| !is_damage(it)) {
            let entry = registry::find(name);
            let victims = options.system.configuration.map_or(options.spec.nodes, |_| u8::MAX);
            if cause(name, None).includes_any(self.avoided)
                || entry.is_some_and(|it| it.min_nodes > victims)
            {
                continue;
            }
            let (class, weight) = entry.map_or((name.as_str(), 3), |it| (it.class, it.weight));
            classes.entry(class).or_insert((weight, Vec::new())).1.push(name);
        }
        let mut faults = Vec::new();
        for _ in 0..self.stream.between(1, 3).min(classes.len() as u64) {
            let choices: Vec<_> = classes.iter().map(|(class, it)| (it.0, *class)).collect();
            let (_, mut names) =
                classes.remove(weighted(&mut self.stream, &choices)).unwrap_or_default();
            self.stream.shuffle(&mut names);
            names.truncate(self.stream.between(1, 3) as usize);
            faults.extend(names.into_iter().map(String::from));
        }
        faults
    }

    fn plan(&mut self, options: &mut CaseDraft, mut faults: Vec<String>, length_ms: Option<u64>) {
        // A group with a target is expanded only by the run.
        if faults.iter().any(|name| name.contains('@')) {
            faults.extend(self.profile.selection.exclusions());
        }
        let Profile { failover_ms, startup_ms, .. } = *self.profile;
        let has_script = faults.iter().filter_map(|it| registry::find(it)).any(|it| it.is_script);
        let fault_ms = self.stream.spread(failover_ms / 2, 3 * failover_ms).max(if has_script {
            6000
        } else {
            0
        });
        let interval_ms = startup_ms + self.stream.spread(failover_ms, 2 * failover_ms + 1000);
        let args = &mut options.spec;
        args.faults = if faults.is_empty() { vec!["none".to_owned()] } else { faults };
        args.fault_length = Some(Duration::from_millis(fault_ms));
        args.fault_interval = Some(Duration::from_millis(interval_ms));
        let usual_ms = (3 * (fault_ms + interval_ms)).max(SCENARIO_MS);
        args.time = Duration::from_millis(length_ms.unwrap_or(usual_ms));
    }

    /// Steps that let a node fall far behind, with faults while it catches up, and their length.
    fn long_outage(&mut self) -> Option<(String, u64)> {
        let mut verbs = vec![Verb::KILL, Verb::ISOLATE];
        verbs.retain(|it| {
            self.profile.allows_step(it.on_one) && !cause(it.word, None).includes_any(self.avoided)
        });
        let verb = self.stream.pick(&verbs)?.word;
        let victim = if self.profile.has_leader { "a follower" } else { "any" };
        let length_ms = self.stream.between(LONG_OUTAGE_MS, 4 * LONG_OUTAGE_MS / 3);
        let catch_up_ms = self.profile.startup_ms + 3000;
        let mut steps =
            vec![format!("{verb} {victim} for {length_ms}ms; wait {}ms", length_ms - 100)];
        steps.extend((0..RARE_STEPS).filter_map(|_| Some(self.step_at(Timing::CatchUp)?.0)));
        steps.push(format!("wait {catch_up_ms}ms; heal; wait {catch_up_ms}ms"));
        Some((steps.join("; "), length_ms + 2 * catch_up_ms))
    }

    /// The steps, and how long they may wait; nothing if no fault is left for them.
    fn scenario(
        &mut self,
        length_ms: Option<u64>,
        outage: Option<(String, u64)>,
    ) -> Option<(String, u64)> {
        let Profile { failover_ms, startup_ms, has_leader, .. } = *self.profile;
        let (mut faults, mut planned_ms, mut turns) = (Vec::new(), 0, 0);
        let usual_ms = if outage.is_some() { 1 } else { SCENARIO_MS.max(5 * failover_ms) };
        while planned_ms < length_ms.unwrap_or(usual_ms) {
            // Every third fault is a plain one, so a case has one even if no event comes.
            let at_event = (turns % 3 != 1).then(|| self.step_at(Timing::Frequent)).flatten();
            turns += 1;
            let step =
                at_event.or_else(|| self.plain_step()).or_else(|| self.step_at(Timing::Frequent));
            let (step, fault_ms) = step?;
            // Clients need a cluster that serves, or the next fault tests nothing.
            let election_ms = if has_leader || self.profile.victims == 1 { 0 } else { failover_ms };
            let rest_ms = election_ms + self.stream.spread(300, 500 + failover_ms);
            let leader = if has_leader { "; wait for a leader within 30s" } else { "" };
            // A rare event gets as many turns as the frequent ones.
            faults.extend(self.step_at(Timing::Rare).map(|(step, _)| step));
            faults.push(format!("{step}; wait {fault_ms}ms; heal{leader}; wait {rest_ms}ms"));
            planned_ms += fault_ms + startup_ms + rest_ms;
        }
        // Half of the cases let nodes recover in peace.
        let startup_steps = self.stream.below(2) as usize * STARTUP_STEPS;
        let timings =
            [vec![Timing::Startup; startup_steps], vec![Timing::Rare; RARE_STEPS]].concat();
        let background = timings.into_iter().filter_map(|timing| self.step_at(timing));
        let (has_outage, (outage, outage_ms)) = (outage.is_some(), outage.unzip());
        let mut steps = Vec::from_iter(outage.into_iter().chain(background.map(|(step, _)| step)));
        // Some files are written only for the first requests, so their steps cannot wait.
        let arms_early = self.focus == Focus::CrashStates && !has_outage;
        steps.insert(
            if arms_early { steps.len() } else { 0 },
            format!("wait {}ms", self.profile.warm_up_ms),
        );
        steps.extend(faults);
        Some((
            format!("{}; wait 500ms; end", steps.join("; ")),
            3 * planned_ms + outage_ms.unwrap_or(0),
        ))
    }

    /// Steps that fail frequent syncs in turn, and meanwhile a rare one and one during a recovery.
    fn failed_syncs(&mut self, rest_ms: u64) -> Option<String> {
        let mut steps = vec![format!("wait {}ms", self.profile.warm_up_ms)];
        for _ in 0..FAILED_SYNCS {
            let (step, length_ms) = self.step_at(Timing::Frequent)?;
            steps.push(format!("{step}; wait {length_ms}ms; heal; wait {rest_ms}ms"));
        }
        let background =
            [Timing::Rare, Timing::Startup].into_iter().filter_map(|it| Some(self.step_at(it)?.0));
        steps.splice(1..1, background);
        Some(steps.join("; ") + "; end")
    }

    /// A crash may be short; whatever else is meant to outlast a failover.
    fn length_ms(&mut self, action: &str) -> u64 {
        let stops = registry::verb(action).is_none_or(|verb| verb.crashes);
        let is_whole_cluster = self.profile.victims == 1 || action.ends_with(" all");
        match stops && (is_whole_cluster || self.stream.below(2) == 0) {
            true => self.stream.spread(50, 300),
            false => self.stream.spread(self.profile.failover_ms, 5 * self.profile.failover_ms / 2),
        }
    }

    /// The least-drawn fault that waits for no event, and its length.
    fn plain_step(&mut self) -> Option<(String, u64)> {
        let has_roles = self.profile.has_leader && self.profile.victims > 1;
        let mut steps = Vec::new();
        for verb in self.profile.verbs() {
            let targets =
                [("the leader", verb.on_leader), ("a follower", verb.on_one), ("any", verb.on_one)];
            for (victim, fault) in &targets[if has_roles { 0 } else { 2 }..] {
                steps.extend(
                    self.profile.allows_step(fault).then(|| format!("{} {victim}", verb.word)),
                );
            }
        }
        steps.extend(self.profile.actions_on_all());
        steps.extend(self.profile.faults.iter().filter(|name| is_damage(name)).cloned());
        steps.retain(|step| {
            self.focus.includes(step, None) && !cause(step, None).includes_any(self.avoided)
        });
        self.stream.shuffle(&mut steps);
        let drawn = &mut self.coverage.drawn_faults;
        // Damage has many files and offsets to try.
        let share = |step: &str| if is_damage(step) { 8 } else { 1 };
        let mut step =
            steps.into_iter().min_by_key(|it| drawn.get(it).map(|times| times / share(it)))?;
        *drawn.entry(step.clone()).or_default() += 1;
        if is_damage(&step) {
            step = format!("{step} {}", self.damaged);
        }
        let length_ms = self.length_ms(&step);
        if self.focus == Focus::CrashStates {
            step += &format!(" keeping random {}", self.stream.below(1_000_000));
        }
        Some((format!("{step} for {length_ms}ms"), length_ms))
    }

    /// A step at an event, and the length of its fault.
    fn step_at(&mut self, timing: Timing) -> Option<(String, u64)> {
        let timing_of = |stats: &EventStats| match self.coverage.short_interval_ms(stats) {
            Some(_) => Timing::Frequent,
            None if stats.needs_long_outage => Timing::CatchUp,
            None if stats.while_starting => Timing::Startup,
            None => Timing::Rare,
        };
        let (name, action) = least_tried_pair(
            &mut self.stream,
            (self.profile, self.coverage),
            |_, stats| timing_of(stats) == timing,
            |action, stats| {
                self.focus.includes(action, Some(&stats.event))
                    && !cause(action, Some(stats)).includes_any(self.avoided)
            },
        )?;
        let action = action.as_str();
        let stats = self.coverage.events.get_mut(&name)?;
        *stats.armed.entry(action.to_owned()).or_default() += 1;
        let keeping = (self.focus == Focus::CrashStates && action != "fail").then(|| {
            let state = stats.armed.entry(CRASH_STATE.to_owned()).and_modify(|it| *it += 1);
            format!(" keeping state {}", state.or_insert(FIRST_NEW_STATE))
        });
        let stats = stats.clone();
        // Recovery repeats operations, and a later one may matter.
        let repeats = timing == Timing::Startup && self.coverage.repeats_in_startup(&stats);
        let skipped = if repeats { self.stream.below(4).saturating_sub(1) as u8 } else { 0 };
        let awaited = self.coverage.short_interval_ms(&stats).map(|interval_ms| {
            let has_roles = self.profile.has_leader && self.profile.victims > 1;
            let spares_leader = registry::verb(action)
                .is_some_and(|it| self.profile.selection.excludes(it.on_leader));
            let targets = [if spares_leader { "" } else { "the leader" }, "a follower", ""];
            (
                targets[if has_roles { self.stream.below(3) as usize } else { 2 }],
                1000 + 3 * interval_ms,
            )
        });
        let length_ms = if action == "fail" && self.focus != Focus::AllFaults {
            FAILED_SYNC_MS
        } else {
            self.length_ms(action)
        };
        let (survivors, hold_ms) = (&keeping.unwrap_or_default(), self.stream.spread(10, 150));
        let (nodes, within_ms) = awaited.map_or(("", None), |(nodes, ms)| (nodes, Some(ms)));
        let step = EventStep {
            stats: &stats,
            skipped,
            nodes,
            within_ms,
            action,
            survivors,
            hold_ms,
            length_ms,
        };
        Some((step.text(), if action == "hold" { 0 } else { length_ms }))
    }
}

#[cfg(test)]
mod tests {
    use super::{CaseDraft, CaseTemplate, Cause, Coverage, Focus, Profile, Seed};
    use serde_json::json;
    use std::collections::BTreeSet;

    /// The scenarios of 200 cases of a system with a million appends and one rename.
    fn scenarios(known: &[Cause]) -> Vec<String> {
        let profile = profile("kill-one,partition-node,power-all,flip-bit");
        cases(&profile, known).into_iter().filter_map(|spec| spec.scenario).collect()
    }

    fn profile(faults: &str) -> Profile {
        let case = CaseDraft::parse(["raft"]).unwrap().resolve().unwrap();
        let mut seen = crate::run::trial::events::EventsFile::default();
        let supported = nemesis::registry::all().iter().filter(|it| case.why_never(it).is_none());
        seen.supported_faults = supported.map(|fault| fault.name.to_owned()).collect();
        let asked: Vec<String> = faults.split(',').map(String::from).collect();
        Profile {
            failover_ms: 500,
            startup_ms: 0,
            ..Profile::new(&case, &asked, &seen, true).unwrap()
        }
    }

    #[test]
    fn no_case_and_no_calibration_has_an_excluded_fault() {
        for (faults, absent) in [
            ("default,-power", &["power"][..]),
            ("-kill", &["kill", "power", "election-storm", "rejoin", "fail", "disk-corrupt"]),
            ("-kill-leader,-kill-all", &["kill the leader", "kill-leader", "kill all", "off all"]),
            (
                "-partition,-pause,-restart",
                &["isolate", "partition", "deposed", "pause", "restart"],
            ),
        ] {
            let text = |profile: Profile| {
                let cases = cases(&profile, &[]).into_iter().map(|it| (it.faults, it.scenario));
                format!(
                    "{:?}",
                    (Vec::from_iter(cases), profile.failover_steps(), profile.startup_steps())
                )
            };
            let (usual, rest) = (text(profile("default")), text(profile(faults)));
            assert!(usual.contains(absent[0]), "{faults}");
            assert_eq!(absent.iter().find(|word| rest.contains(**word)), None, "{faults}");
        }
    }

    #[test]
    fn a_step_counts_only_for_the_fault_that_it_is() {
        for (faults, observed, untested) in [
            ("kill-leader", "kill", &["kill-leader"][..]),
            ("kill-leader", "kill-leader", &[]),
            ("kill", "kill", &[]),
            ("kill-one,kill-all", "kill", &["kill-all", "kill-one"]),
            ("partition-ring,partition-node", "partition", &["partition-ring"]),
            ("pause@n1", "pause-one", &["pause@n1"]),
            ("pause@n1,pause@n2", "pause@n1", &["pause@n2"]),
        ] {
            assert_eq!(profile(faults).untested(&[(observed.to_owned(), 1)].into()), untested);
        }
        assert_eq!(cases(&profile("pause,kill-leader"), &[])[0].faults, ["kill-leader"]);
        assert_eq!(cases(&profile("default,kill@n1"), &[])[0].faults, ["kill@n1"]);
    }

    #[test]
    fn a_cluster_gets_the_crash_states_of_each_event_in_order() {
        let cases = cases_of(&profile("power,pause"), &[], Focus::CrashStates);
        let steps =
            Vec::from_iter(cases.iter().flat_map(|it| it.scenario.as_ref().unwrap().split("; ")));
        let state =
            |step: &&str| step.split_once("keeping state ")?.1.split(' ').next()?.parse().ok();
        let states: BTreeSet<u64> =
            steps.iter().filter(|it| it.contains("rename snap")).filter_map(state).collect();
        assert!(states.into_iter().take(50).eq(3..53));
        assert!(steps.iter().any(|it| it.contains("power-off all keeping")));
        assert!(!steps.iter().any(|it| it.contains("pause")));
    }

    fn cases(profile: &Profile, known: &[Cause]) -> Vec<crate::config::CaseSpec> {
        cases_of(profile, known, Focus::AllFaults)
    }

    fn cases_of(profile: &Profile, known: &[Cause], focus: Focus) -> Vec<crate::config::CaseSpec> {
        let file = |operation, path, times| {
            let event =
                json!({"kind": "file", "is_after": false, "operation": operation, "path": path});
            json!({"event": event, "while_starting": false, "times": times, "bursts": times})
        };
        let seen = json!([
            file("write", "wal", 1_000_000),
            file("rename", "snap", 1),
            file("unlink", "wal", 1)
        ]);
        let mut coverage = Coverage::default();
        coverage.add(&serde_json::from_value::<Vec<_>>(seen).unwrap(), &[], 10_000);
        let options = CaseDraft::parse(["raft", "--faults", "none"]).unwrap();
        let template = CaseTemplate {
            options,
            admission: Default::default(),
            run_time: None,
            settle_after_steps: Default::default(),
        };
        (0..200)
            .map(|seed| {
                template.draw(Seed(seed), profile, &mut coverage, known, focus).unwrap().spec
            })
            .collect()
    }

    #[test]
    fn a_rare_event_is_tried_with_every_action_and_known_causes_are_mostly_avoided() {
        let all = scenarios(&[]);
        let at_rename: Vec<&str> = all
            .iter()
            .flat_map(|steps| steps.split("; "))
            .filter(|it| it.contains("rename snap"))
            .collect();
        for action in ["kill for", "isolate for", "power-off for", "power-off all for"] {
            let times = at_rename.iter().filter(|step| step.contains(action)).count();
            assert!(times > 30, "{action}: {times}");
        }
        let lagging =
            all.iter().filter(|it| it.split("; ").nth(1).unwrap().contains("follower for 1"));
        assert!(lagging.count() > 5);
        let rest = scenarios(&[Cause::new("isolate", false)]);
        let isolating = |cases: &[String]| cases.iter().filter(|it| it.contains("isolate")).count();
        assert!(4 * isolating(&rest) < isolating(&all));
    }
}
