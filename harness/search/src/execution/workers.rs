//! Threads that are reused from one batch of jobs to the next.

use parking_lot::Mutex;
use rayon::{ThreadPool, ThreadPoolBuilder};

/// The idle threads. Each is a rayon pool of its own, because the checkers share work within their
/// pool: with one for all, workers waited for pieces of each other's cases a quarter of the time.
#[derive(Debug, Default)]
pub(crate) struct Workers(Mutex<Vec<ThreadPool>>);

impl Workers {
    /// Calls `work` on `count` threads at once, and waits for all. A panic reaches the caller.
    pub(crate) fn run(&self, count: usize, work: &(dyn Fn() + Sync)) {
        if count == 0 {
            return;
        }
        let idle = || self.0.lock();
        let start = || ThreadPoolBuilder::new().num_threads(1).build().expect("a thread can start");
        let thread = idle().pop().unwrap_or_else(start);
        thread.in_place_scope(|scope| {
            scope.spawn(|_| work());
            self.run(count - 1, work);
        });
        idle().push(thread);
    }
}

#[cfg(test)]
mod tests {
    use super::Workers;
    use parking_lot::Mutex;
    use std::collections::HashSet;
    use std::sync::Barrier;

    #[test]
    fn batches_run_in_parallel_on_the_same_threads() {
        let (workers, threads) = (Workers::default(), Mutex::new(HashSet::new()));
        for count in [2, 3, 1, 3] {
            let all = Barrier::new(count);
            workers.run(count, &|| {
                threads.lock().insert(std::thread::current().id());
                all.wait();
            });
        }
        assert_eq!(threads.into_inner().len(), 3);
    }
}
