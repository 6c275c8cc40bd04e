//! The search for processes, real or simulated: every case is a row with its holes filled. Pure.
//!
//! ```text
//!   scheduler --row--> settings --> writer --steps--> admission --> case
//!       ^                             ^                               |
//!       '--------- CPU time ----------'--------- events --------------'
//! ```

mod actions;
mod broad_points;
mod calibration;
mod dimensions;
mod discovery;
mod events;
mod maintenance;
mod points;
mod recording;
mod rows;
mod settings;
mod shares;
mod sweep;
#[cfg(test)]
mod tests;
mod upgrades;
mod views;
mod weak_moments;
mod witness;
mod work_list;
mod writer;

pub(crate) use recording::CrashKnowledge;
pub(crate) use rows::DISCOVERY;
pub(crate) use views::KnownDifference;
pub(crate) use work_list::{Progress, WorkList};

use super::{CountRun, Knowledge, Measure, Proposal, Strategy};
use crate::analysis::observation::Observation;
use crate::analysis::symptom::Cause;
use crate::space::admission::Admission;
use crate::space::profile::{DEFAULT_FAULTS, Profile, is_damage, validate_faults};
use crate::strategies::corpus::Entry;
use broad_points::LoadPair;
use dimensions::{Data, Load, Picker};
use harness_case::{CaseDraft, TestCase, settings_of};
use harness_config::checks::{CheckSetting, FIRST_START, SPARE_SETUP};
use harness_config::exit::Failure;
use harness_config::values::StopOn;
use harness_config::{CaseSpec, PartialSpec};
use harness_run::verdict::run_checks;
use nemesis::registry::{self, Verb};
use nemesis::scenario::Roster;
use nemesis::scenario::step::StepKind;
use points::{Place, Point, Stage};
use rows::{Form, PLAN, ROWS, Row};
use std::time::Duration;
use targets_bundled::catalogue::Interface;
use targets_core::seed::Seed;
use witness::{Configuration, Witness};
use work_list::Assignment;
use workloads::user_operations::rounds::ROUNDS;
use writer::Writer;

/// What `--time` leaves beyond the steps. It ends a case whose steps wait for a leader in vain.
const SPARE_MS: u64 = 15_000;
/// A row loses its turn if so many draws give no case.
const DRAWS_MAX: usize = 3;

pub(super) struct Grammar {
    /// The value of `--strategy`, which selects the rows.
    name: &'static str,
    rows: Vec<&'static Row>,
    uses_bursts: bool,
    uses_events: bool,
    /// It costs a run of the calibration, and no measurement has shown a gain.
    finds_weak_moments: bool,
    /// What all cases have in common.
    base: CaseDraft,
    roster: Roster,
    has_replicas: bool,
    compares_views: bool,
    is_simulated: bool,
    admission: Admission,
    /// The user's `--faults`, `--run-time` and `--crash-states`.
    faults: Vec<String>,
    run_time_ms: Option<u64>,
    crash_states: Option<u32>,
    /// `--settle` after a scenario, which ends with a cluster that has healed.
    settle_after_steps: Duration,
}

impl Grammar {
    pub(super) fn new(
        name: &'static str,
        base: &CaseDraft,
        case: &TestCase,
        given: &PartialSpec,
    ) -> Result<Self, Failure> {
        let mut faults = given.faults.clone().map_or_else(|| default_faults(base), Ok)?;
        if name != "crash-states" && may_lose_unsynced_writes(case, &faults) {
            faults.push(format!("-{}", Verb::POWER_OFF.name));
        }
        validate_faults(case, &faults)?;
        let is_selected =
            |row: &&Row| match (name, ["recording", "power-failures"].contains(&row.name)) {
                ("crash-states", is_of_crash_states) => is_of_crash_states,
                ("guided", is_of_crash_states) => !is_of_crash_states,
                ("events", _) => [DISCOVERY, "work-list", "volume", "plan"].contains(&row.name),
                _ => true,
            };
        let suits_system = |row: &&Row| {
            !(row.needs_files() && case.runs_in_memory())
                && (row.form != Form::Upgrade || !case.roster().upgradable.is_empty())
                && (row.form != Form::Resizing || case.roster().spare_members.is_some())
                && (row.form != Form::Procedure || !case.roster().procedures.is_empty())
                && (row.form != Form::Views || case.compares_views())
                && (row.form != Form::Contention || case.workload.interface == Interface::Txn)
        };
        // Final reads that are repeated until the nodes agree need no fixed wait before them.
        let awaits_nodes = run_checks::requirements(case, &[], &case.checks())
            .is_some_and(|it| it.awaits_convergence && it.awaits_durability);
        let spec = CaseSpec {
            crash_states: None,
            events: true,
            stop_on: Some(StopOn::Violation),
            ..base.spec.clone()
        };
        Ok(Self {
            name,
            rows: ROWS.iter().filter(is_selected).filter(suits_system).collect(),
            uses_bursts: true,
            uses_events: true,
            finds_weak_moments: false,
            roster: case.roster(),
            has_replicas: shares::has_replicas(case),
            compares_views: case.compares_views(),
            is_simulated: case.is_simulated(),
            admission: Admission::new(base, case, given)?,
            faults,
            run_time_ms: given.time.map(|time| time.as_millis() as u64),
            crash_states: case.spec.crash_states,
            settle_after_steps: if awaits_nodes { Duration::from_millis(500) } else { spec.settle },
            base: CaseDraft { system: base.system, spec },
        })
    }

    fn has_form(&self, form: Form) -> bool {
        self.rows.iter().any(|row| row.form == form)
    }

    fn shorten_views(&self, spec: &mut CaseSpec) {
        if self.compares_views {
            settings::set_unless_given(spec, ROUNDS, views::ROUNDS_AFTER_FAULTS);
        }
    }

    fn set_steps(
        &self,
        spec: &mut CaseSpec,
        steps: &[StepKind],
        roster: &Roster,
        expected_ms: u64,
    ) {
        let lines = steps.iter().chain([&StepKind::End]).map(|it| it.print(roster));
        spec.scenario = Some(Vec::from_iter(lines).join("; "));
        // Nothing says how long a user's commands take.
        let actions = steps.iter().filter_map(|it| Some(it.action()?.0));
        let open_ended =
            actions.filter(|it| it.joins().is_some() || roster.procedures.contains_key(it.name()));
        spec.time =
            Duration::from_millis(2 * expected_ms + SPARE_MS * (1 + open_ended.count() as u64));
        spec.settle = spec.settle.min(self.settle_after_steps);
    }

    /// Nothing if this draw does not suit the system, or the faults that are allowed.
    fn draw(
        &self,
        row: &Row,
        seed: Seed,
        knowledge: &mut Knowledge,
        mut avoided: &[Cause],
    ) -> Option<Result<TestCase, Failure>> {
        let Knowledge {
            profile,
            coverage,
            crash_states,
            corpus,
            rows,
            free_bytes,
            work_list,
            differences,
            ..
        } = knowledge;
        let profile = profile.as_ref().expect("calibration comes first");
        let mut picker = Picker::new(seed.stream("grammar"), row.form == Form::UniformSteps);
        let (load, data) = (picker.fill(row.load), picker.fill(row.data));
        let load = if load == Load::Bursts && !self.uses_bursts { Load::Steady } else { load };
        let parent = match row.form {
            Form::Mutation => Some(picker.stream.pick(&corpus.entries)?),
            _ => None,
        };
        let drawn = Configuration {
            seed: parent.map_or(seed.0, |it| it.seed),
            load,
            data,
            extreme: None,
            shape: None,
        };
        let (mut configuration, mut points, mut load_ms) = (Some(drawn), Vec::new(), None);
        match row.form {
            Form::Discovery => {
                (self.uses_events && !profile.is_exclusive && !profile.faults.is_empty())
                    .then_some(())?;
                (configuration, load_ms) =
                    Some(work_list.next_discovery(drawn, &mut picker.stream)).unzip();
            }
            Form::Sweep => {
                points = work_list.next_points(profile, avoided, &mut picker.stream);
                let first: &Point = points.first()?;
                // A point may behave differently under other settings, if its event occurs there.
                let witness = first.witness().filter(|it| {
                    !first.is_repeated || !coverage.is_in_most_cases(&it.event, it.while_starting)
                });
                configuration = match first.place {
                    Place::Call(.., of_call) => of_call,
                    // The user's own settings, as in a run.
                    Place::Opening(_) => None,
                    Place::Load(pair) => Some(pair.configuration(seed.0)),
                    _ => witness.map_or(configuration, |it| it.configuration),
                };
                if first.stage() == Stage::Opening {
                    avoided = &[];
                }
                if witness.is_none() {
                    points.retain(|it| {
                        it.witness().is_none_or(|it| {
                            coverage.is_in_most_cases(&it.event, it.while_starting)
                        })
                    });
                }
            }
            // The moments are known to occur under the settings of the calibration.
            Form::WeakMoments => configuration = None,
            // Every other recording takes the next pair.
            Form::Recording if work_list.recordings % 2 == 1 => {
                let mut pairs = LoadPair::all(profile).into_iter().rev().cycle();
                configuration = Some(pairs.nth(work_list.recordings / 2)?.configuration(seed.0));
            }
            Form::Recording if !picker.one_in(3) => {
                let witness = work_list.draw_witness(&mut picker.stream);
                configuration = witness.map_or(configuration, |it| it.configuration);
                load_ms = witness.and_then(Witness::interval_ms).map(|ms| (2 * ms).min(SPARE_MS));
            }
            _ => {}
        }
        // Nodes that others use are not loaded on purpose.
        let is_heavy = |it: Configuration| {
            it.load == Load::Heavy || matches!(it.data, Data::Bulk | Data::Growing)
        };
        (!profile.is_exclusive || !configuration.is_some_and(is_heavy)).then_some(())?;
        let of_calibration = || self.admission.admit(self.calibration_draft(&[]));
        let mut assignment = Assignment {
            configuration,
            points: Vec::new(),
            is_discovery: row.form == Form::Discovery,
        };
        let case =
            match configuration.map_or_else(of_calibration, |it| self.draw_settings(it, profile)) {
                Ok(case) => case,
                failure => return Some(failure),
            };
        let (mut draft, mut writer) =
            (case.draft(), Writer::new(picker, &case, (profile, coverage), avoided));
        let limits = self
            .run_time_ms
            .into_iter()
            .chain(profile.is_exclusive.then_some(3 * profile.failover_ms));
        (writer.longest_ms, writer.uses_events) =
            (limits.min().unwrap_or(u64::MAX), self.uses_events);
        let drawn_ms = writer.picker.stream.spread(1800, 6000);
        let length_ms = self
            .run_time_ms
            .unwrap_or(profile.first_write_ms() + drawn_ms.max(3 * writer.failover_ms));
        // The first try of a point needs the conditions under which its event was seen.
        let may_mix = matches!(row.form, Form::Steps | Form::UniformSteps | Form::Contention)
            || points
                .first()
                .is_some_and(|it| it.is_repeated && it.stage() != Stage::ClusterChanges);
        let length_ms = length_ms + if may_mix { writer.mix_cluster() } else { 0 };
        match row.form {
            Form::Upgrade => writer.write_upgrade()?,
            Form::Resizing => writer.write_resizing()?,
            Form::Procedure => writer.write_procedure()?,
            Form::Steps | Form::UniformSteps => {
                let (aftermath, ending) = (writer.picker.fill(&[]), writer.picker.fill(row.ending));
                writer.write(row.faults, length_ms, aftermath, ending)?;
                #[cfg(test)]
                tests::note_drawn(&writer.choices, (load, data, aftermath, ending));
            }
            Form::Discovery => writer.wait(self.run_time_ms.or(load_ms)?),
            Form::Sweep => {
                let usual_ms = if rows.has_verdict() { 2 * length_ms } else { length_ms / 2 };
                let length_ms = match points.first()?.stage() {
                    // The opening takes three cases at most, however short the others are.
                    Stage::Opening => u64::MAX,
                    _ => self.run_time_ms.unwrap_or(usual_ms),
                };
                assignment
                    .points
                    .extend(writer.sweep(&points, work_list, length_ms)?.into_iter().cloned());
            }
            Form::WeakMoments => {
                writer.crash_at_weak_moments()?;
                if case.workload.has("mix") {
                    (draft.spec.mix, draft.spec.keys) =
                        (weak_moments::MIX, Some(weak_moments::KEYS));
                }
            }
            Form::Mutation => mutate(&mut writer, parent?, row)?,
            Form::Views => writer.write_views(&case, &mut draft.spec)?,
            Form::Contention => {
                // A short hunt must not consist of cases without faults.
                rows.has_begun().then_some(())?;
                writer.wait(self.run_time_ms.unwrap_or(drawn_ms));
            }
            Form::Recording => {
                crash_states.record(&case, &mut writer, &mut draft.spec)?;
                draft.spec.crash_states = self.crash_states.or(draft.spec.crash_states);
                writer.wait(self.run_time_ms.or(load_ms).unwrap_or(drawn_ms / 5));
            }
            Form::Plan => self.plan(&mut writer, &mut draft.spec),
        }
        if row.form != Form::Recording {
            writer.add_transition(&case, &mut draft.spec);
        }
        if row.form != Form::Plan {
            // Any fault may restart a node, and any event may come as late as it can.
            let longest_wait_ms = |step: &StepKind| match step {
                StepKind::AtEvent(it) if it.is_in_background => it.hold_ms,
                StepKind::AtEvent(it) => it.within_ms,
                StepKind::AwaitRecovery { within_ms, .. } => *within_ms,
                _ => 0,
            };
            let waits_ms: u64 = writer.steps.iter().map(longest_wait_ms).sum();
            let faults = (writer.choices.len() + assignment.points.len()) as u64;
            let expected_ms = writer.now_ms + waits_ms + faults * profile.startup_ms;
            self.set_steps(&mut draft.spec, &writer.steps, &writer.roster, expected_ms);
        }
        if row.form != Form::Recording && !self.is_simulated {
            spare_setup(&mut draft.spec, &case);
        }
        draft.spec.seed = Some(seed.0);
        self.shorten_views(&mut draft.spec);
        // The other operations may need one that is avoided. A few cases avoid nothing.
        let (mut avoiding, stream) = (draft.clone(), &mut seed.stream("differences"));
        let avoids = !differences.is_empty() && stream.below(10) > 0;
        let avoiding = avoids.then(|| {
            views::avoid(differences, &mut avoiding.spec, stream);
            self.admission.admit_within(avoiding, *free_bytes).ok()
        });
        let case =
            avoiding.flatten().map_or_else(|| self.admission.admit_within(draft, *free_bytes), Ok);
        work_list.discoveries += usize::from(assignment.is_discovery);
        work_list.recordings += usize::from(row.form == Form::Recording);
        match &case {
            Ok(_) => _ = work_list.assignments.insert(seed.0, assignment),
            Err(_) => assignment.points.iter().for_each(|it| work_list.count_miss(&it.name)),
        }
        Some(case)
    }

    fn plan(&self, writer: &mut Writer<'_>, spec: &mut CaseSpec) {
        let Writer { picker: Picker { stream, .. }, profile, coverage, actions, roster, .. } =
            writer;
        let overdue = profile.needing_a_plan().find(|it| !coverage.planned_values.contains(it.0));
        coverage.planned_values.extend(overdue.map(|it| it.0.clone()));
        let fits = |name: &str| {
            !is_damage(name)
                && registry::find(name).is_none_or(|it| {
                    usize::from(it.min_nodes) <= roster.victims().len() && !it.resizes_cluster()
                })
        };
        let mut faults = overdue.map_or_else(
            || actions.take_turns(stream, (profile, coverage), fits),
            |it| it.1.clone(),
        );
        let Profile { failover_ms, startup_ms, .. } = **profile;
        let has_script = faults.iter().filter_map(|it| registry::find(it)).any(|it| it.is_script);
        let fault_ms =
            stream.spread(failover_ms, 3 * failover_ms).max(if has_script { 6000 } else { 0 });
        let interval_ms = startup_ms + stream.spread(failover_ms, 2 * failover_ms + 1000);
        // A group with a target is expanded only by the run.
        if faults.iter().any(|name| name.contains('@')) {
            faults.extend(profile.selection.exclusions());
        }
        spec.faults = if faults.is_empty() { vec!["none".to_owned()] } else { faults };
        spec.fault_length = Some(Duration::from_millis(fault_ms));
        spec.fault_interval = Some(Duration::from_millis(interval_ms));
        spec.time = Duration::from_millis(
            self.run_time_ms.unwrap_or((3 * (fault_ms + interval_ms)).max(10_000)),
        );
    }
}

/// Every case has a first start, so a file that it leaves unsynced would fail at each power failure
/// and hide all other bugs. Crash states test the first start instead.
fn spare_setup(spec: &mut CaseSpec, case: &TestCase) {
    let is_chosen = |it: &CheckSetting| {
        it.switch(SPARE_SETUP).is_some() || it.switch(FIRST_START) == Some(true)
    };
    if !case.has_durable_setup() && !spec.checks.iter().any(is_chosen) {
        spec.checks.push(CheckSetting::Enable(SPARE_SETUP.to_owned()));
    }
}

/// Whether the user has disclaimed durability, and has not asked for power failures. The writes
/// that those lose would contradict the consistency model.
fn may_lose_unsynced_writes(case: &TestCase, faults: &[String]) -> bool {
    let has_power = |value: &String| {
        let name = value.split('@').next().unwrap_or(value);
        registry::members(name).any(registry::FaultType::is_power_failure)
    };
    let (defaults, requested): (Vec<_>, Vec<_>) =
        faults.iter().partition(|it| *it == DEFAULT_FAULTS);
    case.roster().is_users_system
        && case.spec.checks.iter().rev().find_map(|it| it.switch("durability")) == Some(false)
        && !defaults.is_empty()
        && !requested.into_iter().any(has_power)
}

/// The faults that a system's file names are only those of `run`, but those that it excludes are
/// faults that the system need not survive.
fn default_faults(base: &CaseDraft) -> Result<Vec<String>, Failure> {
    let is_own =
        base.system.configuration.is_some_and(|it| it.description.test.contains_key("faults"));
    let of_file = settings_of(base.system)?.faults.into_iter().flatten();
    let exclusions = of_file.filter(|it| is_own && it.starts_with('-'));
    Ok([DEFAULT_FAULTS.to_owned()].into_iter().chain(exclusions).collect())
}

/// Repeats the timed faults of a stored scenario, with new faults at the events that it has caused.
fn mutate<'a>(writer: &mut Writer<'a>, parent: &'a Entry, row: &Row) -> Option<()> {
    writer.only_events = &parent.events;
    writer.fill_slots(row.faults);
    writer.replay(&parent.steps, false);
    writer.heal(true);
    writer.wait(0);
    writer.steps.iter().any(|it| matches!(it, StepKind::Inject { .. })).then_some(())
}

impl Strategy for Grammar {
    fn calibrate(
        &self,
        measure: &Measure<'_>,
        count_run: &CountRun<'_>,
        on_estimate: &dyn Fn(&Profile),
    ) -> Result<Option<Profile>, Failure> {
        self.measure_profile(measure, count_run, on_estimate)
    }

    fn propose(
        &self,
        seed: Seed,
        knowledge: &mut Knowledge,
        known: &[Cause],
    ) -> Result<Proposal, Failure> {
        let profile = knowledge.profile.as_ref().expect("calibration comes first");
        let needs_plan =
            profile.needing_a_plan().any(|it| !knowledge.coverage.planned_values.contains(it.0));
        let stage = knowledge.work_list.waiting_stage(profile, known);
        let shares = self
            .rows
            .iter()
            .filter(|it| !needs_plan && (it.form != Form::Mutation || knowledge.uses_corpus))
            .filter(|it| stage != Some(Stage::Opening) || it.form == Form::Sweep);
        let shares = shares.map(|row| (row.name, self.share_of(row, profile, knowledge), *row));
        let mut stream = seed.stream("draws");
        // A cause may also trigger another bug, so a few cases do not avoid it.
        let avoided = if stream.below(10) == 0 { &[] } else { known };
        for row in knowledge.rows.most_due_first(shares) {
            let case = (0..DRAWS_MAX).find_map(|_| {
                let case = self.draw(row, Seed(stream.draw() >> 11), knowledge, avoided)?.ok()?;
                (case.spec.scenario.is_some() || case.spec.faults != ["none"]).then_some(case)
            });
            knowledge.rows.take_turn(row.name, case.is_some());
            if let Some(case) = case {
                let boost = self.boost_of(row, knowledge, stage);
                knowledge.rows.boost_turn(row.name, boost);
                return Ok(Proposal { case, row: Some(row.name) });
            }
        }
        knowledge.rows.take_turn(PLAN.name, true);
        let case = self.draw(&PLAN, seed, knowledge, &[]).expect("a plan suits every system")?;
        Ok(Proposal { case, row: Some(PLAN.name) })
    }

    fn observe(&self, seen: &Observation, knowledge: &mut Knowledge) {
        knowledge.crash_states.add(seen);
        knowledge.work_list.observe(seen, self.uses_events);
        if seen.tried.events > 0 && seen.case.spec.events {
            knowledge.coverage.add(&seen.events.events, &seen.steps, seen.main_ms);
        }
        // Mutations of a failing case would mostly find its bug again.
        if knowledge.uses_corpus && !seen.has_failed() && !seen.has_stayed_down() {
            knowledge.corpus.add(seen);
        }
    }

    fn keeps_corpus(&self) -> bool {
        ["mixed", "guided"].contains(&self.name)
    }

    fn disable(&mut self, part: &str) -> bool {
        self.rows.retain(|row| !row.belongs_to(part));
        self.uses_bursts &= part != "bursts";
        self.uses_events &= part != "events";
        ["bursts", "events"].contains(&part) || ROWS.iter().any(|it| it.belongs_to(part))
    }

    fn enable(&mut self, part: &str) -> bool {
        let is_known = ROWS.iter().any(|it| it.form == Form::WeakMoments && it.name == part);
        self.finds_weak_moments |= is_known;
        is_known
    }

    fn admission(&self) -> Admission {
        self.admission.clone()
    }

    fn overridden_settings(&self) -> &'static [&'static str] {
        let all: &[&str] = &["crash_states", "fault_interval", "fault_length"];
        &all[usize::from(self.has_form(Form::Recording))..]
    }
}
