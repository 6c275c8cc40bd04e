//! What the entries of earlier releases suppress. They name classes of faults instead of effects.

use super::{Finding, KnownFinding, ListedCause};
use crate::analysis::symptom::{Cause, NO_FAULT, can_trigger};

impl KnownFinding {
    /// The faults whose stronger forms it does not excuse.
    pub(crate) fn strongest_faults(&self) -> Vec<Cause> {
        let listed = self.causes.iter().chain(&self.also_under).map(ListedCause::to_cause);
        listed.chain(self.causes.is_empty().then(|| Cause::new(NO_FAULT, false))).collect()
    }

    /// Whether a finding has its signature, and faults that can have triggered it.
    pub(crate) fn may_explain(&self, finding: &Finding) -> bool {
        self.is_released()
            && !self.has_expired()
            && self.has_symptom(&finding.symptom)
            && (finding.test().is_empty() || self.scenario == finding.scenario)
            && can_trigger(&self.causes(), &finding.symptom, &finding.causes)
    }

    /// Whether, in addition, no stronger or other fault of the finding can be its cause.
    pub(super) fn excuses_by_faults(&self, finding: &Finding) -> bool {
        let accepted = self.strongest_faults();
        let is_harmless = |fault: &Cause| match finding.is_identified() {
            true => fault.exceeds(&accepted).is_none(),
            false => accepted.iter().any(|it| fault.is_within(it)),
        };
        self.may_explain(finding) && finding.causes.iter().all(is_harmless)
    }
}
