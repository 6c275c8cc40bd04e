//! Turns failing runs into findings.

use super::{STORED_MAX, Search};
use crate::analysis::observation::Observation;
use crate::analysis::recipe::Recipe;
use crate::analysis::symptom::Symptom;
use crate::execution::disambiguate::disambiguate;
use crate::execution::triage::{Triage, repeat_with_weaker_faults, triage};
use crate::findings::finding::Finding;
use crate::findings::rate::Rate;
use crate::state::journal::Journal;
use crate::strategies::explore::{WHOLE_CONTROL_RUNS, due_effects, make_control_run};
use harness_case::CaseDraft;
use harness_config::exit::Ending;
use harness_config::terminal::screen::harmless_sentence;

/// A step of an exploration usually fails every time, so a few runs give its rate.
const MEASURED_ATTEMPTS: usize = 3;

impl Search<'_> {
    /// A finding for each symptom of a run. It may repeat the run, so the caller has a slot.
    pub(super) fn examine(&self, observed: &mut Observation) -> Vec<Finding> {
        let mut findings = Finding::all_of(observed, &self.runner.directory);
        findings.iter_mut().for_each(|finding| self.attribute(finding, observed));
        if let [finding] = &findings[..]
            && finding.rate.failed < finding.rate.runs
            && let Some(repetition) = self.repeat_if_effects_vary(observed)
        {
            *observed = repetition;
            return self.examine(observed);
        }
        findings
    }

    /// If an explored test at times has too few effects without a fault as well, repeats the
    /// attempt that seems to have lost one, and expects no number of them.
    fn repeat_if_effects_vary(&self, failed: &Observation) -> Option<Observation> {
        let effects = failed.new_effects().filter(|it| it.is_short() && it.duplicate.is_none())?;
        let mut attempt = CaseDraft { system: failed.case.system, spec: failed.case.spec.clone() };
        let mut control = attempt.clone();
        let baseline = attempt.spec.baseline.as_mut()?;
        make_control_run(&mut control.spec, baseline.has_body, None);
        let control = control.resolve().ok()?;
        let runs = std::iter::repeat_with(|| self.runner.repeat(&control, &|| false));
        let runs = runs.take(WHOLE_CONTROL_RUNS).map_while(Result::ok);
        runs.filter_map(|it| due_effects(&it)).find(|due| *due < effects.expected)?;
        (baseline.effects, baseline.last_line, baseline.effects_until_line) = (0, 0, 0);
        self.runner.repeat_to_the_end(&attempt.resolve().ok()?).ok()
    }

    /// Does the further runs that decide which finding a failure belongs to.
    pub(super) fn attribute(&self, finding: &mut Finding, observed: &Observation) {
        if !self.policy.follows_up_failures() {
            return;
        }
        self.journal().locate_faults(finding);
        let is_accepted = self.journal().entry_of(finding).is_some();
        if observed.case.is_exec() {
            if !is_accepted {
                self.measure_attempt(finding, observed);
            }
            return;
        }
        let decided = (!is_accepted).then(|| self.decide_anomaly(finding, observed)).flatten();
        let observed = decided.as_ref().unwrap_or(observed);
        self.match_released_entries(finding, observed);
        // The scenario of an entry needs no comparison with that entry.
        if finding.known.is_some() || finding.symptom.has_message() {
            return;
        }
        let similar = self.journal().similar_findings(finding);
        finding.awaits_comparison = similar.is_empty();
        if let Some(mut failed) = self.compare(finding, observed, &similar) {
            self.replace_run(finding, &mut failed);
        }
    }

    /// Returns a run that shows whether ambiguous evidence is a stale read or a loss.
    fn decide_anomaly(&self, finding: &mut Finding, observed: &Observation) -> Option<Observation> {
        let decides_verdict = {
            let journal = self.journal();
            !journal.known.is_empty() && journal.new_findings().next().is_none()
        };
        let is_undecided = self.journal().is_undecided(finding);
        let recipe = Recipe { admission: self.hunt.strategy.admission(), ..observed.recipe() };
        let mut decided = (!is_undecided)
            .then(|| disambiguate(self.runner, recipe, &finding.symptom, decides_verdict))
            .flatten();
        decided.iter_mut().for_each(|run| self.replace_run(finding, run));
        decided
    }

    fn replace_run(&self, finding: &mut Finding, failed: &mut Observation) {
        finding.replace_run(failed, &self.runner.directory);
        self.journal().locate_faults(finding);
    }

    /// The attempt that found a bug was selected for failing, so the rate needs further runs.
    fn measure_attempt(&self, finding: &mut Finding, observed: &Observation) {
        let is_measured = |it: &Finding| it.rate.failed > 0 && it.symptom.covers(&finding.symptom);
        let mut rate = Rate::default();
        while rate.needs_more_runs(MEASURED_ATTEMPTS)
            && (rate.failed > 0 || rate.runs < MEASURED_ATTEMPTS)
        {
            if self.journal().new_findings().any(is_measured) {
                return;
            }
            let Ok(mut run) = self.runner.repeat(&observed.case, &|| false) else { return };
            rate = rate + Rate { failed: run.focus_on(&finding.symptom).into(), runs: 1 };
        }
        finding.rate = rate;
    }

    fn match_released_entries(&self, finding: &mut Finding, observed: &Observation) {
        let journal = self.journal();
        if journal.entry_of(finding).is_some() {
            return;
        }
        let (suspects, entry) =
            (journal.suspected_causes(finding), journal.suspected_entry(finding));
        drop(journal);
        let mut weakened = entry.as_ref().and_then(|entry| {
            repeat_with_weaker_faults(
                self.runner,
                (observed, &finding.symptom),
                &entry.strongest_faults(),
            )
        });
        weakened.iter_mut().for_each(|failed| self.replace_run(finding, failed));
        if suspects.is_empty() || finding.is_identified() {
            return;
        }
        let case = (weakened.as_ref().unwrap_or(observed), &finding.symptom);
        match triage(self.runner, case, &suspects) {
            Triage::Attributed => finding.is_attributed = true,
            Triage::Different(mut failed) => self.replace_run(finding, &mut failed),
            Triage::Undecided => {}
        }
    }

    /// Reports a symptom that a repetition has had by chance, unless the hunt knows it.
    pub(super) fn add_if_unseen(&self, observed: &mut Observation, symptom: &Symptom) {
        let mut journal = self.journal();
        let is_unseen = journal.findings.iter().all(|it| !it.symptom.covers(symptom))
            && journal.known.iter().all(|it| !it.entry.has_symptom(symptom));
        if is_unseen && observed.focus_on(symptom) {
            let finding = Finding::new(observed, &self.runner.directory);
            self.add_findings(&mut journal, 0, Vec::from_iter(finding));
        }
    }

    /// Adds the findings of one run.
    pub(super) fn add_findings(
        &self,
        journal: &mut Journal,
        position: u64,
        findings: Vec<Finding>,
    ) {
        let runs = Vec::from_iter(findings.iter().flat_map(Finding::runs).cloned());
        for finding in findings {
            let is_first = journal.new_findings().all(|it| !it.symptom.covers(&finding.symptom));
            let (index, found_after_ms) = (journal.subject.shard.index(position), journal.wall_ms);
            let duplicate = journal.add(Finding { index, found_after_ms, ..finding });
            let Some(new) = journal.findings.last_mut().filter(|_| duplicate.is_none()) else {
                continue;
            };
            if is_first && new.known.is_none() {
                let text = format!("found ({}): {}", new.symptom.check, new.sentence);
                self.announce(harmless_sentence(&text));
            }
            if self.policy.has_run_directories() || new.number <= STORED_MAX {
                self.store_run(new);
                // No minimization follows that would write its file.
                let is_final = !new.test().is_empty();
                self.save(journal);
                if is_final && let Err(failure) = journal.write_report(&self.runner.directory) {
                    self.fail(failure);
                }
            }
        }
        journal.release_runs(&self.runner.directory, &runs);
        if self.hunt.stops_on_violation && journal.new_findings().next().is_some() {
            self.runner.halt(Ending::Invalid, String::new());
        }
    }

    /// Changes a finding, joins it with its duplicates, and removes the files that are left over.
    pub(super) fn update(&self, number: usize, change: impl FnOnce(&mut Finding)) {
        let (mut journal, directory) = (self.journal(), &self.runner.directory);
        let Some(finding) = journal.findings.iter_mut().find(|it| it.number == number) else {
            return;
        };
        let mut runs = Vec::from_iter(finding.runs().cloned());
        change(finding);
        journal.continue_entry_of(number);
        for duplicate in journal.regroup() {
            runs.extend(duplicate.runs().cloned());
            let _ = std::fs::remove_file(directory.join(duplicate.file()));
        }
        self.save(&journal);
        journal.release_runs(directory, &runs);
    }
}
