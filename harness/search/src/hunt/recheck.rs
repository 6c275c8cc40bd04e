//! Runs the scenarios of known findings, and of those of earlier hunts. A search that does not find
//! them again cannot tell whether they still occur.

use super::Search;
use crate::execution::capacity::Purpose;
use crate::execution::runner::AttemptError;
use crate::findings::finding::Finding;
use crate::findings::known::Listed;
use crate::space::coverage::add_counts;
use harness_case::{CaseDraft, TestCase};

impl Search<'_> {
    /// The entries take turns, until each has occurred or has passed often enough.
    pub(super) fn recheck_known(&self) {
        let mut due = Vec::from_iter(self.hunt.known_cases);
        // Nodes that others use are not broken on purpose.
        while !due.is_empty() && !self.runner.has_shared_nodes() {
            due.retain(|(position, draft)| self.recheck(*position, draft.clone()).is_some());
        }
    }

    /// Runs an entry's scenario once. Returns nothing if it gets no further run.
    fn recheck(&self, position: usize, mut draft: CaseDraft) -> Option<()> {
        let listed =
            Some(self.journal().rechecked(position).clone()).filter(Listed::needs_another_run)?;
        // Another build may need another seed.
        draft.spec.seed.take_if(|_| listed.runs > 0);
        let case = self.continuing(draft.resolve().ok().filter(|case| self.is_allowed(case))?);
        let stop = || self.runner.is_stopped() || self.journal().has_recurred(position, &listed);
        let _slot = self.runner.capacity.acquire(Purpose::Repetition, &stop)?;
        let result = self.runner.repeat(&case, &|| false);
        if matches!(result, Err(AttemptError::Interrupted)) {
            return None;
        }
        self.journal().rechecked(position).runs += 1;
        self.journal().void_rate_if(position, result.is_err());
        let Ok(observed) = result else { return Some(()) };
        let (mut observed, entry) = (self.follow_up(observed), listed.entry);
        let mut findings = Finding::all_of(&mut observed, &self.runner.directory);
        for finding in &mut findings {
            if entry.matches(finding) || entry.unfinished && entry.has_symptom(&finding.symptom) {
                // Earlier releases marked no entry as unfinished, but those lack a rate.
                finding.is_minimized = entry.rate.failed > 0 && !entry.unfinished;
                (finding.rate, finding.needed_events) = (entry.rate, entry.needs_events.clone());
                finding.needed_operation.clone_from(&entry.needs_operation);
                finding.caused_by = entry.caused_by.clone().or(finding.caused_by.take());
                (finding.scenario, finding.known) =
                    (entry.scenario.clone(), Some(entry.name.clone()));
                if listed.is_rate_void {
                    finding.rate = Default::default();
                }
            }
            self.attribute(finding, &observed);
        }
        let journal = &mut *self.journal();
        journal.rechecked(position).passes += usize::from(entry.has_passed_in(&observed));
        // No case may get a requested fault that is avoided.
        add_counts(&mut journal.tally.faults, observed.tried.faults.clone());
        self.add_findings(journal, 0, findings);
        Some(())
    }

    /// Whether `--faults` permits every step.
    fn is_allowed(&self, case: &TestCase) -> bool {
        let Some(profile) = self.journal().knowledge.profile.clone() else { return false };
        let mut steps =
            case.scenarios().into_iter().flat_map(nemesis::scenario::Scenario::into_steps);
        steps.all(|step| profile.permits(&step, &case.roster()))
            && (case.spec.crash_states.is_none()
                || profile.allows_step(nemesis::registry::Verb::POWER_OFF.on_one))
    }
}
