//! Reads every key from every node, in rounds, until the final state can be judged. Pure.
//!
//! ```text
//!   heal | settle                  | final reads
//!        | pause, [rounds ...]     | the workload's own | note | all keys | pending | pending ...
//! ```
//!
//! The rounds of the settle phase are for models that promise nothing until the system is quiet:
//! their checkers take every final read for the last word, so the waiting has to come first.

use super::round::Round;
use super::scheduler::Scheduler;
use crate::verdict::run_checks;
use checkers::final_state::{FinalState, Requirements};
use checkers_core::history::History;
use checkers_core::verdict::Verdict;
use harness_case::TestCase;
use std::collections::VecDeque;
use workloads::eventual::EVENTUAL;
use workloads::read_back::ReadBack;

const MS: u64 = 1_000_000;

/// The pause between rounds doubles from the first of these up to the second.
const PAUSES_NS: (u64, u64) = (50 * MS, 1600 * MS);

/// Rounds after the deadline, for reads that fail then.
const LATE_ROUNDS_MAX: u32 = 4;

/// A round may take as long as the main phase, and this much more.
const ROUND_EXTRA_NS: u64 = 10_000 * MS;

/// The rounds of one run.
#[derive(Debug)]
pub(super) struct EveryNode {
    requirements: Option<Requirements>,
    state: Option<FinalState>,
    waits_while_settling: bool,
    round_ns_max: u64,
    /// Of this phase; nothing before its first round.
    read_back: Option<ReadBack>,
    pause_ns: u64,
    late_rounds: u32,
    /// A loss is confirmed by one more round, but only once.
    may_confirm_loss: bool,
}

impl EveryNode {
    pub(super) fn new(case: &TestCase, history: &History) -> Self {
        let requirements =
            run_checks::requirements_after(case, &case.plan, &case.checks(), history)
                .filter(|required| required.awaits_durability || required.awaits_convergence);
        Self {
            requirements,
            state: None,
            waits_while_settling: [EVENTUAL, "convergence"].contains(&case.claim),
            round_ns_max: case.spec.time.as_nanos() as u64 + ROUND_EXTRA_NS,
            read_back: None,
            pause_ns: 0,
            late_rounds: 0,
            may_confirm_loss: true,
        }
    }

    pub(super) fn state(&self) -> Option<&FinalState> {
        self.state.as_ref()
    }

    /// Whether there are rounds in the settle phase too.
    pub(super) fn waits_while_settling(&self) -> bool {
        self.waits_while_settling
    }

    /// Whether the current phase has had exactly one round.
    pub(super) fn is_in_first_round(&self) -> bool {
        self.pause_ns == PAUSES_NS.0
    }

    /// Gives the scheduler the next round. If there is none, the next call begins another phase.
    pub(super) fn begin_round(
        &mut self,
        history: &History,
        now_ns: u64,
        scheduler: &mut Scheduler,
    ) -> bool {
        let round = if scheduler.is_stopped() { None } else { self.next_round(history, now_ns) };
        if round.is_none() {
            (self.read_back, self.pause_ns, self.late_rounds) = (None, 0, 0);
        }
        scheduler.set_round(round)
    }

    fn next_round(&mut self, history: &History, now_ns: u64) -> Option<Round> {
        let requirements = self.requirements.as_ref()?;
        let state = self.state.get_or_insert_with(|| FinalState::of(history, requirements.clone()));
        let deadline_ns = state.deadline_ns();
        state.update(history);
        if state.deadline_ns() != deadline_ns || state.awaits_rejoin() {
            // Writes that arrive move the deadline, and a node has its own for rejoining.
            self.late_rounds = 0;
        }
        let is_first = self.read_back.is_none();
        let mut reads = match is_first && requirements.awaits_convergence {
            true => state.all_reads(),
            false => state.pending_reads(now_ns),
        };
        // Current reads settle a loss at once. But if nodes had to catch up after the first round,
        // its reads may only have been stale.
        if reads.is_empty()
            && requirements.reads_are_current
            && requirements.awaits_durability
            && self.pause_ns > PAUSES_NS.0
            && std::mem::take(&mut self.may_confirm_loss)
            && matches!(state.durability("", history).verdict, Verdict::Invalid { .. })
        {
            reads = state.all_reads();
        }
        let begin_ns = now_ns + self.pause_ns;
        self.pause_ns = (2 * self.pause_ns).clamp(PAUSES_NS.0, PAUSES_NS.1);
        self.late_rounds += u32::from(state.deadline_ns().is_some_and(|ns| begin_ns >= ns));
        let read_back =
            self.read_back.get_or_insert_with(|| ReadBack::new(requirements.model, history));
        let mut queues = vec![VecDeque::new(); requirements.nodes.len()];
        let outsiders = history.model().outsiders();
        reads.retain(|(_, node)| !outsiders.contains(&&requirements.nodes[*node]));
        for (key, node) in reads {
            let ops = &mut queues[node];
            // Neighbouring keys may share one read.
            ops.extend(read_back.read(key).filter(|op| ops.back() != Some(op)));
        }
        let is_wanted = queues.iter().any(|queue| !queue.is_empty());
        let (time_ns, timeout_ns) =
            (begin_ns..begin_ns + self.round_ns_max, requirements.timeout_ms * MS);
        let mut round = Round::new(queues, time_ns, timeout_ns);
        round.drains = !requirements.reads_are_current;
        (is_wanted && self.late_rounds <= LATE_ROUNDS_MAX).then_some(round)
    }
}

#[cfg(test)]
mod tests {
    use super::EveryNode;
    use checkers_core::history::notes::Phase;
    use harness_case::CaseDraft;
    use test_support::test_history::Builder;

    #[test]
    fn a_loss_is_read_once_more_if_nodes_were_still_catching_up() {
        let case =
            CaseDraft::parse(["raft", "--nodes=2", "--faults=none"]).unwrap().resolve().unwrap();
        for (is_lagging, value, expected) in [(false, "null", 1), (true, "1", 2), (true, "null", 3)]
        {
            let mut run = Builder::default();
            (0..2).for_each(|key| run.ok("n1", "write", key, "1", "1"));
            run.phase(Phase::FinalReads);
            let (mut reader, mut rounds) = (EveryNode::new(&case, &run.history), 0);
            while reader.next_round(&run.history, 0).is_some() {
                for (node, is_behind) in [("n1", is_lagging && rounds == 0), ("n2", false)] {
                    run.ok(node, "read", 0, "null", value);
                    run.ok(node, "read", 1, "null", if is_behind { "null" } else { "1" });
                }
                rounds += 1;
            }
            assert_eq!(rounds, expected, "{is_lagging} {value}");
        }
    }
}
