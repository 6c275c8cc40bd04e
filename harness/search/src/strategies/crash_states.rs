//! The strategy that tries the states that a power failure can leave, alone or in turns with the
//! `guided` strategy.
//!
//! A single node is recorded once and recovered many times (`--crash-states`). A cluster gets that
//! only for its first start. Its other cases cut the power at file events, and take the next state
//! of each.

use super::draw::Focus;
use super::guided::Guided;
use super::{Calibration, Knowledge, Measure, Strategy};
use crate::case::{CaseDraft, TestCase};
use crate::config::PartialSpec;
use crate::config::checks::{CheckSetting, FIRST_START};
use crate::exit::Failure;
use crate::run::executor::outcome::CaseOutcome;
use crate::search::admission::Admission;
use crate::search::observation::Observation;
use crate::search::profile::Profile;
use crate::search::symptom::Cause;
use crate::store::crash_states::StateCounts;
use nemesis::registry::Verb;
use serde::{Deserialize, Serialize};
use std::time::Duration;
use targets::persistence::DiskModel;
use targets::seed::Seed;

/// Calibration takes the first of these that the system accepts as the largest value.
const VALUE_BYTES: [u32; 2] = [16 << 10, 1 << 10];

/// A case checks states for about so long, because the next recording may reach other code.
const REWINDING_MS: u64 = 10_000;

/// Until a case has measured it, a state is assumed to take this much longer than a start.
const STATE_MS: u64 = 300;

/// One in so many cases of a cluster is about its first start.
const FIRST_START_EVERY: usize = 40;

/// The same for power failures at file events. Such a case costs as much as several guided ones.
const LIVE_EVERY: usize = 20;

/// Such a case mostly waits for restarts, and needs load only at its events.
const CLUSTER_IDLE_RATE: u32 = 40;
const CLUSTER_RATE_MAX: u32 = 400;

/// A recording is dense, since only its operations matter and not its length.
const RECORDED_RATE: u32 = 1000;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct CrashKnowledge {
    pub(crate) model: DiskModel,
    #[serde(flatten)]
    pub(crate) counts: StateCounts,
    turns: usize,
    states_per_case: Option<u32>,
    /// Whether the last recording had no file operation, or its states had no verdict.
    is_rewinding_useless: bool,
    /// Every recording has the first start, so a failure there would hide all others.
    has_failed_first_start: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Turn {
    Rewound,
    Live(Focus),
    OtherFaults,
}

struct CrashStates {
    guided: Guided,
    is_alone: bool,
    can_rewind: bool,
    can_pad: bool,
    /// The user's `--crash-states`.
    states_per_case: Option<u32>,
}

pub(super) fn create<const IS_ALONE: bool>(
    base: &CaseDraft,
    case: &TestCase,
    given: &PartialSpec,
) -> Result<Option<Box<dyn Strategy>>, Failure> {
    let guided = (!case.runs_in_memory()).then(|| Guided::new(base, case, given)).transpose()?;
    Ok(guided.map(|guided| {
        let has_states = case.spec.nodes == 1 || case.checks().enforces(FIRST_START);
        let can_pad = case.supports_value_size() && case.spec.value_size.is_none();
        let (can_rewind, states_per_case) =
            (case.why_not_rewound().is_none() && has_states, case.spec.crash_states);
        Box::new(CrashStates { guided, is_alone: IS_ALONE, can_rewind, can_pad, states_per_case })
            as _
    }))
}

fn can_cut_power(profile: &Profile) -> bool {
    profile.allows_step(Verb::POWER_OFF.on_one)
}

/// How many states a case gets, if so many take so long.
fn affordable_states(states: u64, wall_ms: u64) -> u32 {
    (states * REWINDING_MS / wall_ms.max(1)).clamp(10, 5000) as u32
}

impl CrashStates {
    fn is_cluster(&self) -> bool {
        self.guided.events.template.options.spec.nodes > 1
    }

    fn next_turn(&self, knowledge: &mut Knowledge) -> Turn {
        use Turn::{Live, OtherFaults, Rewound};
        let has_files = knowledge.coverage.events.values().any(|stats| stats.event.is_of_file());
        let crashes = &mut knowledge.crash_states;
        let (is_cluster, can_rewind) =
            (self.is_cluster(), self.can_rewind && !crashes.is_rewinding_useless);
        let stops_all = knowledge.profile.as_ref().is_some_and(|it| it.allows("power-all"));
        let turns: &[Turn] = match (can_rewind && !is_cluster, self.is_alone) {
            (true, true) => &[Rewound],
            (true, false) => {
                &[Rewound, Live(Focus::FailedSyncs), OtherFaults, Rewound, OtherFaults]
            }
            (false, true) => &[Live(Focus::CrashStates)],
            (false, false) if crashes.turns % LIVE_EVERY == 1 => &[Live(Focus::CrashStates)],
            (false, false) => &[OtherFaults],
        };
        crashes.turns += 1;
        match turns[(crashes.turns - 1) % turns.len()] {
            _ if is_cluster
                && can_rewind
                && stops_all
                && !crashes.has_failed_first_start
                && crashes.turns % FIRST_START_EVERY == 3 =>
            {
                Rewound
            }
            Live(_) if !has_files && !self.is_alone => OtherFaults,
            turn => turn,
        }
    }

    fn recording(&self, seed: Seed, profile: &Profile, states: u32) -> CaseDraft {
        let (template, mut stream) = (&self.guided.events.template, seed.stream("recording"));
        let mut draft = template.draw_load(seed, Focus::CrashStates);
        let drawn_ms = match self.is_cluster() {
            true => profile.warm_up_ms,
            false => profile.first_write_ms() + stream.between(300, 2500),
        };
        let length_ms = template.run_time.map_or(drawn_ms, |time| time.as_millis() as u64);
        template.set_steps(&mut draft, &format!("wait {length_ms}ms; end"), length_ms + 1000);
        let spec = &mut draft.spec;
        (spec.crash_states, spec.events) = (Some(states), false);
        if !self.is_cluster() {
            (spec.rate, spec.settle) = (Some(RECORDED_RATE), Duration::ZERO);
        }
        if draft.clone().resolve().is_err() {
            let base = &template.options.spec;
            (draft.spec.workload, draft.spec.keys) = (base.workload.clone(), base.keys);
        }
        // Only writes lead to compactions and new files.
        let mut writing = draft.clone();
        writing.spec.mix = (1, 3, 1);
        if writing.clone().resolve().is_ok() {
            return writing;
        }
        draft
    }

    fn accepts_values(&self, bytes: u32, profile: &Profile, measure: &Measure<'_>) -> Option<bool> {
        let steps = format!("wait {}ms; end", profile.warm_up_ms);
        let mut draft = self.guided.events.template.with_steps(&steps).ok()?.draft();
        draft.spec.value_size = Some((bytes, bytes));
        let observed = measure(&draft.resolve().ok()?, Calibration::Tentative).ok()??;
        Some(observed.tried.outcome == CaseOutcome::Valid)
    }
}

impl Strategy for CrashStates {
    fn calibrate(&self, measure: &Measure<'_>) -> Result<Option<Profile>, Failure> {
        let Some(mut profile) = self.guided.calibrate(measure)? else { return Ok(None) };
        if self.is_alone && !can_cut_power(&profile) {
            let why = "--faults excludes them, or the environment lacks them (tribunal doctor)";
            return Err(Failure::SetUp(format!(
                "--strategy crash-states needs power failures: {why}"
            )));
        }
        if self.can_pad && can_cut_power(&profile) && !profile.is_exclusive {
            let is_accepted =
                |bytes: &u32| self.accepts_values(*bytes, &profile, measure) == Some(true);
            profile.value_bytes_max = VALUE_BYTES.into_iter().find(is_accepted);
        }
        Ok(Some(profile))
    }

    fn propose(
        &self,
        seed: Seed,
        knowledge: &mut Knowledge,
        known: &[Cause],
    ) -> Result<TestCase, Failure> {
        let (turn, mut stream) = (self.next_turn(knowledge), seed.stream("crash states"));
        let profile = knowledge.profile.as_ref().expect("calibration comes first");
        let any_power_failure = Cause::new(Verb::POWER_OFF.word, false);
        let is_avoided = !self.is_alone && any_power_failure.includes_any(known);
        if turn == Turn::OtherFaults || is_avoided || !can_cut_power(profile) {
            return self.guided.propose(seed, knowledge, known);
        }
        let states = self.states_per_case.or(knowledge.crash_states.states_per_case);
        let template = &self.guided.events.template;
        let case = match turn {
            Turn::Live(focus) => {
                let mut draft =
                    template.draw(seed, profile, &mut knowledge.coverage, known, focus)?.draft();
                if self.is_cluster() {
                    draft.spec.idle_rate.get_or_insert(CLUSTER_IDLE_RATE);
                    draft.spec.rate =
                        draft.spec.rate.map(|rate| rate.clamp(CLUSTER_IDLE_RATE, CLUSTER_RATE_MAX));
                }
                template.admission.admit(draft)?
            }
            _ => {
                let states = states.unwrap_or(affordable_states(1, profile.startup_ms + STATE_MS));
                let mut draft = self.recording(seed, profile, states);
                if knowledge.crash_states.has_failed_first_start {
                    draft.spec.checks.push(CheckSetting::Disable(FIRST_START.to_owned()));
                }
                template.admission.admit(draft)?
            }
        };
        let is_padded = case.supports_value_size() && stream.below(2) == 0;
        let Some(sizes) = profile.draw_value_sizes(&mut stream).filter(|_| is_padded) else {
            return Ok(case);
        };
        let mut draft = case.draft();
        draft.spec.value_size = Some(sizes);
        draft.resolve()
    }

    fn observe(&self, seen: &Observation, knowledge: &mut Knowledge) {
        let (crashes, file) = (&mut knowledge.crash_states, &seen.crash_states);
        crashes.model = seen.case.spec.disk_model.unwrap_or_default();
        crashes.counts += file.counts;
        crashes.has_failed_first_start |= file.is_of_first_start;
        if seen.case.spec.crash_states.is_none() {
            return self.guided.observe(seen, knowledge);
        }
        let StateCounts { tried, known, inconclusive } = file.counts;
        if !seen.has_failed() && seen.run.is_some() {
            crashes.states_per_case = Some(affordable_states(tried, file.wall_ms));
            crashes.is_rewinding_useless = known <= 2 || 2 * inconclusive > tried;
        }
    }

    fn keeps_corpus(&self) -> bool {
        !self.is_alone
    }

    fn disable(&mut self, part: &str) -> bool {
        !self.is_alone && self.guided.disable(part)
    }

    fn admission(&self) -> Admission {
        self.guided.admission()
    }

    fn overridden_settings(&self) -> &'static [&'static str] {
        &["fault_interval", "fault_length"]
    }
}
