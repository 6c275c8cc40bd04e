//! Turns failing runs into findings, and minimizes those beside the search.

use super::{POLL, STORED_MAX, Search};
use crate::analysis::observation::Observation;
use crate::analysis::recipe::Recipe;
use crate::analysis::symptom::Symptom;
use crate::execution::disambiguate::disambiguate;
use crate::execution::triage::{Triage, repeat_with_weaker_faults, triage};
use crate::findings::finding::Finding;
use crate::findings::rate::Rate;
use crate::shrink::{Listener, ShrinkBudget, Shrinker};
use crate::state::journal::Journal;
use harness_config::exit::Ending;
use harness_config::terminal::screen::harmless_sentence;
use harness_store::RunDir;
use std::collections::BTreeSet;
use std::sync::mpsc;
use std::thread::ScopedJoinHandle;
use std::time::Instant;

/// One finding gets so many runs of the shrinker, which leaves time for the others.
const SHRINK_RUNS_MAX: u64 = 400;

/// So many findings are minimized at once, so that a stubborn one does not hold up the others.
const SHRINKERS_MAX: usize = 3;

/// A step of an exploration usually fails every time, so a few runs give its rate.
const MEASURED_ATTEMPTS: usize = 3;

impl Search<'_> {
    /// A finding for each symptom of a run. It may repeat the run, so the caller has a slot.
    pub(super) fn examine(&self, observed: &mut Observation) -> Vec<Finding> {
        let mut findings = Finding::all_of(observed, &self.runner.directory);
        findings.iter_mut().for_each(|finding| self.attribute(finding, observed));
        findings
    }

    /// Does the further runs that decide which finding a failure belongs to.
    pub(super) fn attribute(&self, finding: &mut Finding, observed: &Observation) {
        if !self.policy.follows_up_failures() || self.journal().entry_of(finding).is_some() {
            return;
        } else if observed.case.is_exec() {
            return self.measure_attempt(finding, observed);
        }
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
        self.match_released_entries(finding, decided.as_ref().unwrap_or(observed));
    }

    fn replace_run(&self, finding: &mut Finding, failed: &mut Observation) {
        let directory = &self.runner.directory;
        let original = finding.improve(&failed.recipe(), Some(failed), Rate::default(), directory);
        finding.similar_runs.extend(original);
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

    /// Minimizes findings, the worst first, for as long as more may come. Those of one kind take
    /// turns, since the first may explain the others.
    pub(super) fn minimize_findings(&self, is_searching: &dyn Fn() -> bool) {
        std::thread::scope(|scope| {
            let mut running: Vec<(Symptom, ScopedJoinHandle<'_, ()>)> = Vec::new();
            let mut begun = BTreeSet::new();
            while !self.runner.is_stopped() {
                let may_come = is_searching();
                running.retain(|(_, thread)| !thread.is_finished());
                self.runner.capacity.suspend_cases(!running.is_empty() && self.is_in_last_third());
                let is_due = |finding: &&Finding| {
                    finding.is_pending()
                        && !begun.contains(&finding.number)
                        && running.len() < SHRINKERS_MAX
                        && running.iter().all(|(symptom, _)| !symptom.is_like(&finding.symptom))
                };
                let journal = self.journal();
                let due =
                    journal.findings.iter().filter(is_due).filter(|it| !journal.is_undecided(it));
                let next = due
                    .min_by_key(|it| (it.symptom.signature().severity(), it.specificity()))
                    .cloned();
                drop(journal);
                match next {
                    Some(finding) => {
                        begun.insert(finding.number);
                        running.push((
                            finding.symptom.clone(),
                            scope.spawn(move || self.minimize_finding(&finding)),
                        ));
                    }
                    None if may_come || !running.is_empty() => std::thread::sleep(POLL),
                    None => return,
                }
            }
        });
    }

    fn is_in_last_third(&self) -> bool {
        let left = self.runner.deadline.map(|it| it.saturating_duration_since(Instant::now()));
        left.is_some_and(|left| left < self.began.elapsed() / 2)
    }

    fn read_run(&self, finding: &Finding) -> Option<Observation> {
        let mut observed =
            Observation::read(RunDir::at(finding.run_path(&self.runner.directory)?)).ok()?;
        observed.focus_on(&finding.symptom);
        Some(observed)
    }

    /// Changes a finding, joins it with its duplicates, and removes the files that are left over.
    pub(super) fn update(&self, number: usize, change: impl FnOnce(&mut Finding)) {
        let (mut journal, directory) = (self.journal(), &self.runner.directory);
        let Some(finding) = journal.findings.iter_mut().find(|it| it.number == number) else {
            return;
        };
        let mut runs = Vec::from_iter(finding.runs().cloned());
        change(finding);
        for duplicate in journal.regroup() {
            runs.extend(duplicate.runs().cloned());
            let _ = std::fs::remove_file(directory.join(duplicate.file()));
        }
        self.save(&journal);
        journal.release_runs(directory, &runs);
    }

    fn minimize_finding(&self, finding: &Finding) {
        let (directory, number) = (&self.runner.directory, finding.number);
        if self.journal().new_findings().all(|it| it.number != number) {
            return;
        }
        // A finding whose run was deleted stays as it is.
        if !self.read_run(finding).and_then(|it| self.shrink(number, it)).unwrap_or(true) {
            return;
        }
        self.update(number, |it| it.is_minimized = true);
        let journal = self.journal();
        if let Err(failure) = journal.write_report(directory) {
            self.fail(failure);
        }
        if let Some(finding) =
            journal.new_findings().find(|it| it.number == number && !it.wants_another_case())
        {
            self.announce(format!("minimized: {}", finding.title()));
        }
    }

    /// Says whether more time would not remove any further fault.
    fn shrink(&self, number: usize, original: Observation) -> Option<bool> {
        let (sender, recipes) = mpsc::channel();
        let symptom = original.violation.clone()?.0;
        let can_mark =
            original.case.target.system.is_a_program() && !original.events.is_existing_service;
        std::thread::scope(|scope| {
            if can_mark {
                scope.spawn(move || self.repeat_with_markers(number, &symptom, &recipes));
            }
            self.run_shrinker(number, original, sender)
        })
    }

    /// Each better scenario is also sent to `recipes`.
    fn run_shrinker(
        &self,
        number: usize,
        original: Observation,
        recipes: mpsc::Sender<(Recipe, Rate)>,
    ) -> Option<bool> {
        let directory = &self.runner.directory;
        let mut improved = move |recipe: &Recipe, observed: Option<&mut _>, rate| {
            let _ = recipes.send((recipe.clone(), rate));
            self.update(number, |it| _ = it.improve(recipe, observed, rate, directory));
        };
        let add_if_unseen = |observed: &mut Observation, symptom: &Symptom| {
            let mut journal = self.journal();
            let is_unseen = journal.findings.iter().all(|it| !it.symptom.covers(symptom))
                && journal.known.iter().all(|it| !it.entry.has_symptom(symptom));
            if is_unseen && observed.focus_on(symptom) {
                self.add_findings(
                    &mut journal,
                    0,
                    Vec::from_iter(Finding::new(observed, directory)),
                );
            }
        };
        let listener = Listener { improved: &mut improved, progress: &mut |_| {} };
        let budget = ShrinkBudget::runs(SHRINK_RUNS_MAX);
        let mut shrinker = Shrinker::new(self.runner, original, budget, listener)?;
        shrinker.on_other_symptom = &add_if_unseen;
        shrinker.recipe.admission = self.hunt.strategy.admission();
        shrinker.recipe.admission.profile.clone_from(&self.journal().knowledge.profile);
        shrinker.run();
        Some(!self.runner.is_aborted() && !shrinker.needs_more_time)
    }
}
