//! Tests whether everything works again that worked before the faults. Pure.
//!
//! ```text
//!   heal | settle | final reads, effects, invariants | functions and keys, workers | done
//! ```
//!
//! The probes come last, so that their writes hide no loss.

mod functions;
mod workers;

use super::scheduler::Scheduler;
use crate::verdict::recovery;
use checkers::audit::RollCall;
use checkers::final_state::FinalState;
use checkers::recovery::Probes;
use checkers_core::history::History;
use checkers_core::service::Record;
use checkers_core::verdict::Verdict;
use functions::FunctionProbes;
use harness_case::TestCase;
use workers::WorkerProbe;

/// What a driver has to do.
pub(super) enum ProbeStep {
    /// Run the scheduler until it is done.
    Operate,
    /// The same on a new connection.
    Reconnect,
    /// Run it, and then pass the activity of the workers to [`WorkerProbe::observe`].
    ObserveWorkers,
    RestartWorkers,
}

pub(super) struct Prober {
    functions: FunctionProbes,
    pub(super) workers: WorkerProbe,
    /// Whether the run has already waited for its deadline, and missed it.
    is_decided: bool,
    result: Probes,
}

impl Prober {
    pub(super) fn new(
        case: &TestCase,
        history: &History,
        state: Option<&FinalState>,
    ) -> Option<Self> {
        let expected = recovery::probed_expectation(case, history)?;
        let roll_calls =
            RollCall::all_in(history).find(|(_, it)| it.is_final).zip(RollCall::baseline(history));
        let is_decided = !case.runs_in_memory()
            && (expected.check("", history, state).verdict != Verdict::Valid
                || roll_calls
                    .is_some_and(|((_, last), first)| last.missing_node(&first, &[]).is_some()));
        Some(Self {
            functions: FunctionProbes::new(case, history, &expected),
            workers: WorkerProbe::new(case, expected.deadline),
            is_decided,
            result: Probes::default(),
        })
    }

    pub(super) fn next(&mut self, now_ns: u64, scheduler: &mut Scheduler) -> Option<ProbeStep> {
        let finished = scheduler.sweep.take();
        if self.is_decided || scheduler.is_stopped() {
            return None;
        }
        self.result.requests += finished.as_ref().map_or(0, |it| it.outcomes.len() as u64);
        let step = match self.functions.next(finished, now_ns, scheduler) {
            Ok(None) => self.workers.next(now_ns, scheduler),
            step => step,
        };
        step.unwrap_or_else(|shortfall| {
            self.result.shortfall = Some(*shortfall);
            None
        })
    }

    /// The result, unless the run was stopped first.
    pub(super) fn finish(self, scheduler: &Scheduler) -> Option<Probes> {
        let FunctionProbes { unconfirmed, uncompared, unsteady, .. } = self.functions;
        (!scheduler.is_stopped()).then_some(Probes {
            unconfirmed,
            uncompared,
            unsteady,
            ..self.result
        })
    }
}

/// The next step, nothing at the end, or what has missed its deadline.
type Progress = Result<Option<ProbeStep>, Box<checkers::recovery::Availability>>;
