//! Cases that are recorded once, and recovered from many of their crash states. Pure.

use super::writer::Writer;
use crate::analysis::observation::Observation;
use harness_case::TestCase;
use harness_config::CaseSpec;
use harness_config::checks::{CheckSetting, FIRST_START};
use harness_store::crash_states::StateCounts;
use nemesis::scenario::step::{Action, StepKind, Target};
use serde::{Deserialize, Serialize};
use std::time::Duration;
use targets_core::persistence::DiskModel;

/// A case checks states for about so long, because the next recording may reach other code.
const REWINDING_MS: u64 = 10_000;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct CrashKnowledge {
    pub(crate) model: DiskModel,
    #[serde(flatten)]
    pub(crate) counts: StateCounts,
    states_per_case: Option<u32>,
    /// Whether the last recording had no file operation, or its states had no verdict.
    is_rewinding_useless: bool,
    /// Every recording has the first start, so a failure there would hide all others.
    has_failed_first_start: bool,
}

/// How many states a case gets, if so many take so long.
fn affordable_states(states: u64, wall_ms: u64) -> u32 {
    (states * REWINDING_MS / wall_ms.max(1)).clamp(10, 5000) as u32
}

impl CrashKnowledge {
    pub(super) fn add(&mut self, seen: &Observation) {
        let (spec, file) = (&seen.case.spec, &seen.crash_states);
        self.model = spec.disk_model.unwrap_or_default();
        self.counts += file.counts;
        self.has_failed_first_start |= file.is_of_first_start;
        if spec.crash_states.is_some() && !seen.has_failed() && seen.run.is_some() {
            let StateCounts { tried, known, inconclusive } = file.counts;
            self.states_per_case = Some(affordable_states(tried, file.wall_ms));
            self.is_rewinding_useless = known <= 2 || 2 * inconclusive > tried;
        }
    }

    /// Turns a case into a recording, unless that would test nothing or is not allowed. Of a
    /// cluster, only the first start is rewound.
    pub(super) fn record(
        &self,
        case: &TestCase,
        writer: &mut Writer<'_>,
        spec: &mut CaseSpec,
    ) -> Option<()> {
        let has_first_start = !self.has_failed_first_start && case.checks().enforces(FIRST_START);
        let has_states = !self.is_rewinding_useless && (spec.nodes == 1 || has_first_start);
        (has_states && case.why_not_rewound().is_none()).then_some(())?;
        let nodes = writer.roster.victims();
        let target = if spec.nodes == 1 { Target::OneOf(nodes) } else { Target::Nodes(nodes) };
        writer.admit(&StepKind::Inject {
            action: Action::PowerOff(None),
            target,
            length_ms: None,
        })?;
        let estimate = affordable_states(1, writer.profile.startup_ms + 300);
        (spec.crash_states, spec.events) = (self.states_per_case.or(Some(estimate)), false);
        if spec.nodes == 1 {
            spec.settle = Duration::ZERO;
        }
        spec.checks.extend(
            self.has_failed_first_start.then(|| CheckSetting::Disable(FIRST_START.to_owned())),
        );
        Some(())
    }
}
