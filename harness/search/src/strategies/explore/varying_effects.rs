//! Two baselines can have the same number of effects by chance, if a test draws its data at random.
//! Further runs without a fault tell that from an intermittent loss. Pure.

use super::summary;
use crate::analysis::observation::Observation;
use crate::space::baseline::case_without_fault;
use harness_case::{CaseDraft, TestCase};
use harness_run::executor::outcome::CaseOutcome;

/// The run without a fault that a lost effect is compared with.
pub(crate) struct LossControl {
    pub(crate) case: TestCase,
    expected_effects: u64,
}

impl LossControl {
    /// Enough to notice, nine times in ten, a test that has fewer effects in one run of nine.
    pub(crate) const RUNS_MAX: usize = 20;

    /// Nothing unless the attempt has lost an effect, and duplicated none.
    pub(crate) fn of(failed: &Observation) -> Option<Self> {
        let effects = failed.new_effects().filter(|it| it.is_short() && it.duplicate.is_none())?;
        let case = case_without_fault(CaseDraft {
            system: failed.case.system,
            spec: failed.case.spec.clone(),
        })?;
        Some(Self { case, expected_effects: effects.expected })
    }

    /// Whether a run of its case has too few effects as well.
    pub(crate) fn lacks_effects(&self, run: &Observation) -> bool {
        run.new_effects().is_some_and(|it| it.count < self.expected_effects)
    }

    /// Makes the attempt unknown, after which the exploration no longer counts the effects.
    pub(crate) fn withdraw_loss(failed: &mut Observation) {
        failed.tried.outcome = CaseOutcome::Unknown(summary::VARYING_EFFECTS.to_owned());
    }
}
