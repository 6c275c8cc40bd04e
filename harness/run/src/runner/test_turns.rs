//! Makes the named tests of one cluster wait for each other, since each heals all faults when it
//! ends. Pure.
//!
//! A test need not report its end, so the wait has a limit. A later end shows the overlap.

use std::collections::BTreeSet;

/// The limit until some test has reported its end. After it, tests are taken to report none.
const FIRST_TURN_NS: u64 = 30_000_000_000;
const TURN_NS: u64 = 300_000_000_000;
const OVERTAKEN_MAX: usize = 1000;

#[derive(Debug, Default)]
pub(super) struct TestTurns {
    current: Option<Turn>,
    has_results: bool,
    /// The tests that had not ended when their time was up.
    overtaken: BTreeSet<String>,
}

#[derive(Debug)]
struct Turn {
    name: String,
    sequential_caller: Option<u32>,
    start_ns: u64,
}

impl TestTurns {
    /// Returns whether this test may begin now.
    pub(super) fn begin(
        &mut self,
        name: &str,
        sequential_caller: Option<u32>,
        now_ns: u64,
    ) -> bool {
        if let Some(turn) = &self.current {
            // A subtest, or a further step of the same test.
            if name.strip_prefix(&turn.name).is_some_and(|it| it.is_empty() || it.starts_with('/'))
            {
                return true;
            }
            if sequential_caller.is_none() || sequential_caller != turn.sequential_caller {
                if now_ns - turn.start_ns < self.limit_ns() {
                    return false;
                }
                let has_room = self.overtaken.len() < OVERTAKEN_MAX;
                self.overtaken.extend(has_room.then(|| turn.name.clone()));
            }
        }
        self.current = Some(Turn { name: name.to_owned(), sequential_caller, start_ns: now_ns });
        true
    }

    /// Returns whether this test had the cluster to itself.
    pub(super) fn end(&mut self, name: &str) -> bool {
        self.has_results = true;
        self.current.take_if(|turn| turn.name == name).is_some() || !self.overtaken.contains(name)
    }

    fn limit_ns(&self) -> u64 {
        match (self.has_results, self.overtaken.is_empty()) {
            (true, _) => TURN_NS,
            (false, true) => FIRST_TURN_NS,
            (false, false) => 0,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{FIRST_TURN_NS, TestTurns};

    #[test]
    fn tests_without_results_wait_at_most_once_and_a_late_result_shows_the_overlap() {
        let mut turns = TestTurns::default();
        assert!(turns.begin("a", Some(1), 0) && turns.begin("b", Some(1), 0));
        assert!(turns.begin("b/part", None, 0) && !turns.begin("bc", None, 1));
        assert!(turns.begin("c", None, FIRST_TURN_NS) && turns.begin("d", None, FIRST_TURN_NS));
        assert!(!turns.end("b") && !turns.begin("e", None, 3 * FIRST_TURN_NS) && turns.end("d"));
    }
}
