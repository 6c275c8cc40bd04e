//! Cases in which the system did not recover. Confirming one can take minutes, so they wait in a
//! queue while the search goes on.

use super::Search;
use crate::analysis::observation::Observation;
use crate::analysis::symptom::{CRASHES, Cause, Symptom, includes_all};
use crate::execution::capacity::Purpose;
use crate::execution::confirm::{Confirmation, confirm};
use crate::execution::runner::AttemptError;
use checkers_core::reason::Reason;
use harness_case::TestCase;
use harness_config::exit::Ending;
use harness_store::RunDir;
use std::path::Path;
use std::sync::mpsc::{SyncSender, TrySendError, sync_channel};
use std::time::Duration;

/// The queue is finished even after the deadline, so a further case is confirmed in its own slot.
const QUEUED_MAX: usize = 1;

/// Takes a case with its position.
pub(super) type OutageQueue = SyncSender<(u64, Observation)>;

impl Search<'_> {
    /// Returns when the search has ended, and the cases that it has queued are recorded.
    pub(super) fn with_outage_queue<T>(&self, search: impl FnOnce(&OutageQueue) -> T) -> T {
        std::thread::scope(|scope| {
            let (queue, cases) = sync_channel(QUEUED_MAX);
            scope.spawn(move || {
                for (position, observed) in cases {
                    let is_aborted = || self.runner.is_aborted();
                    let _slot = self.runner.capacity.acquire(Purpose::Repetition, &is_aborted);
                    self.follow_up_and_record(Some(position), observed);
                }
            });
            search(&queue)
        })
    }

    /// Nothing if the queue has taken the case.
    pub(super) fn follow_up_or_queue(
        &self,
        position: u64,
        observed: Observation,
        queue: &OutageQueue,
    ) -> Option<Observation> {
        if !self.has_unconfirmed_outage(&observed) || self.runner.has_shared_nodes() {
            return Some(self.follow_up(observed));
        }
        let (TrySendError::Full((_, observed)) | TrySendError::Disconnected((_, observed))) =
            queue.try_send((position, observed)).err()?;
        Some(self.follow_up(observed))
    }

    /// Without this, a resumed hunt could pass although its only outage was cut short.
    pub(super) fn repeat_interrupted(&self, case: &TestCase, downtime: Duration, store: &Path) {
        self.announce("a case was interrupted after an outage had begun; repeating it".into());
        let is_reproduced = match self.runner.repeat_to_the_end(case) {
            Ok(observed) => {
                let is_as_long = observed.has_unexplained_outage()
                    || observed.has_outage_violation()
                    || Duration::from_millis(observed.longest_recovery_ms) >= downtime;
                self.follow_up_and_record(None, observed);
                is_as_long
            }
            Err(AttemptError::Interrupted) => return,
            Err(_) => false,
        };
        if is_reproduced {
            let _ = std::fs::remove_dir_all(store);
            return;
        }
        // Its history and logs are the only evidence of the outage.
        let run = RunDir::all(store).pop();
        let path = run.as_ref().map_or(store, RunDir::path);
        let run = path.strip_prefix(&self.runner.directory).unwrap_or(path).display().to_string();
        let text = format!(
            "an interrupted case had been down for {} s, which its repetition did not reproduce; \
             its logs are in {run} in the hunt's directory, and --fresh starts a new hunt",
            downtime.as_secs()
        );
        let mut journal = self.journal();
        journal.unrecovered += 1;
        journal.add_warning(Reason::NotRecovered, &text);
        journal.examples.insert(text, run);
        self.save(&journal);
    }

    pub(super) fn follow_up_and_record(&self, position: Option<u64>, observed: Observation) {
        let mut observed = self.follow_up(observed);
        self.record(position, self.examine(&mut observed), &mut observed);
    }

    /// An exploration confirms an outage in a later round.
    fn has_unconfirmed_outage(&self, observed: &Observation) -> bool {
        self.policy.follows_up_failures()
            && observed.attempt.is_none()
            && observed.has_unexplained_outage()
    }

    /// Decides what it means if the system did not recover. A failing repetition replaces the case.
    pub(super) fn follow_up(&self, mut observed: Observation) -> Observation {
        if observed.has_stayed_down() && self.runner.has_shared_nodes() {
            let why = "the service has not recovered from its faults, so it gets no more";
            self.runner.halt(Ending::Unknown, why.to_owned());
        }
        if !self.has_unconfirmed_outage(&observed) {
            return observed;
        }
        let known = self.journal().known.clone();
        let faults = Vec::from_iter(observed.steps.iter().map(Cause::of));
        let entries = known.iter().map(|it| &it.entry).filter(|it| !it.has_expired());
        let mut outages = entries.filter(|it| it.symptom().is_outage());
        let may_be_known = outages.any(|it| it.any_fault || includes_all(&faults, &it.causes()));
        let is_new = |symptom: &Symptom| known.iter().all(|it| !it.entry.has_symptom(symptom));
        let is_found = || self.journal().new_findings().any(|it| it.symptom.is_outage());
        // A new crash is the likeliest cause, and has to be fixed or accepted first.
        let has_new_crash = observed.symptoms().iter().any(|it| it.check == CRASHES && is_new(it));
        // After the deadline, it goes on only while it decides the verdict.
        let stop = || {
            self.runner.is_aborted()
                || is_found()
                || self.runner.is_stopped() && self.journal().new_findings().next().is_some()
        };
        if !self.runner.has_shared_nodes() && !is_found() && !has_new_crash {
            self.announce(
                "the system did not recover in one case; repeating it with a longer wait".into(),
            );
            match confirm(self.runner, &observed, &is_new, &stop) {
                Confirmation::Violation(mut repetition) => {
                    repetition.row = observed.row;
                    let findings = self.examine(&mut observed);
                    self.add_findings(&mut self.journal(), 0, findings);
                    return *repetition;
                }
                Confirmation::SlowRecovery => {
                    let text = "the system recovers very slowly; give its deadline with \
                                --check recover-within=DURATION";
                    self.journal().add_warning(Reason::SlowRecovery, text);
                    return observed;
                }
                Confirmation::NotReproduced if may_be_known => return observed,
                Confirmation::NotReproduced => {}
            }
        }
        self.journal().unrecovered += 1;
        observed
    }
}
