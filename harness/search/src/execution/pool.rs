//! Runs numbered jobs in parallel, as far as the capacity allows.

use super::capacity::{Capacity, Purpose};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::time::Duration;

/// How far ordered jobs may run ahead of the slowest, which bounds the results that wait.
const AHEAD_MAX: u64 = 256;

pub struct Pool<'a, T> {
    pub capacity: &'a Capacity,
    pub purpose: Purpose,
    pub jobs: Range<u64>,
    /// Whether results are recorded by number, so that they do not depend on the threads.
    pub is_ordered: bool,
    /// Whether this result makes the jobs with higher numbers obsolete.
    pub is_last: &'a (dyn Fn(&T) -> bool + Sync),
    /// Whether no further job may begin.
    pub is_stopped: &'a (dyn Fn() -> bool + Sync),
}

impl<T: Send> Pool<'_, T> {
    /// `work` gets a job's number and a function that says whether the job has become obsolete. It
    /// returns nothing if it was stopped, or has handed its result on. Ordered results behind such
    /// a job are returned.
    pub fn run(
        &self,
        work: impl Fn(u64, &dyn Fn() -> bool) -> Option<T> + Sync,
        record: impl FnMut(u64, T) + Send,
    ) -> BTreeMap<u64, T> {
        let Range { start, end } = self.jobs;
        let [next, due, limit] = [start, start, end].map(AtomicU64::new);
        let state = Mutex::new((BTreeMap::new(), record));
        // No ordered result can be recorded behind a job that has none.
        let is_closed = AtomicBool::new(false);
        let is_over = || {
            is_closed.load(Relaxed)
                || (self.is_stopped)()
                || next.load(Relaxed) >= limit.load(Relaxed)
        };
        let worker = || {
            while let Some(_slot) = self.capacity.acquire(self.purpose, &is_over) {
                if self.is_ordered && next.load(Relaxed) >= due.load(Relaxed) + AHEAD_MAX {
                    std::thread::sleep(Duration::from_millis(1));
                    continue;
                }
                let job = next.fetch_add(1, Relaxed);
                let is_obsolete = || job >= limit.load(Relaxed);
                let result = if is_obsolete() { None } else { work(job, &is_obsolete) };
                let Some(result) = result else {
                    is_closed.fetch_or(self.is_ordered, Relaxed);
                    continue;
                };
                if (self.is_last)(&result) {
                    limit.fetch_min(job + 1, Relaxed);
                }
                let (waiting, record) = &mut *state.lock();
                if !self.is_ordered {
                    record(job, result);
                    continue;
                }
                waiting.insert(job, result);
                while due.load(Relaxed) < limit.load(Relaxed)
                    && let Some(result) = waiting.remove(&due.load(Relaxed))
                {
                    record(due.fetch_add(1, Relaxed), result);
                }
            }
        };
        self.capacity.workers.run((start..end).take(self.capacity.limit()).count(), &|| {
            if let Err(panic) = catch_unwind(AssertUnwindSafe(worker)) {
                is_closed.store(true, Relaxed);
                resume_unwind(panic);
            }
        });
        let (mut waiting, _) = state.into_inner();
        waiting.retain(|job, _| *job < limit.load(Relaxed));
        waiting
    }
}

#[cfg(test)]
mod tests {
    use super::{AtomicBool, Capacity, Duration, Pool, Purpose, Relaxed};

    /// The jobs that were recorded, and those that were returned. A result of true is a finding.
    fn run(threads: usize, work: impl Fn(u64) -> Option<bool> + Sync) -> (Vec<u64>, Vec<u64>) {
        let pool = Pool {
            capacity: &Capacity::new(Some(threads)),
            purpose: Purpose::Case,
            jobs: 0..100,
            is_ordered: true,
            is_last: &|has_found| *has_found,
            is_stopped: &|| false,
        };
        let mut recorded = Vec::new();
        let returned = pool.run(|job, _| work(job), |job, _| recorded.push(job));
        (recorded, returned.into_keys().collect())
    }

    #[test]
    fn the_first_finding_is_the_one_with_the_lowest_number_on_any_number_of_threads() {
        for threads in [1, 2, 5] {
            let results = run(threads, |job| {
                std::thread::sleep(Duration::from_micros(if job == 40 { 4000 } else { 100 }));
                Some([40, 41, 55].contains(&job))
            });
            assert_eq!(results, (Vec::from_iter(0..=40), Vec::new()), "{threads} threads");
        }
    }

    #[test]
    fn what_is_found_behind_a_stopped_job_is_not_lost() {
        let is_second_done = AtomicBool::new(false);
        let results = run(2, |job| {
            while job == 0 && !is_second_done.load(Relaxed) {
                std::thread::yield_now();
            }
            is_second_done.store(true, Relaxed);
            (job > 0).then_some(true)
        });
        assert_eq!(results, (Vec::new(), vec![1]));
    }
}
