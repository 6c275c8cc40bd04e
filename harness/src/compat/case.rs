//! A case, as it was released.

use crate::case::ScriptedOp;
use harness_case::compat::request::Request;
use harness_case::compat::system_file::{find, remember};
use harness_case::{CaseDraft, TestCase};
use harness_config::PartialSpec;
use harness_config::exit::Failure;
use harness_run::runner::scheduler::Scheduler;
use harness_store::RunRecord;
use nemesis::plan::PlannedFault;

/// Everything that decides a simulated run.
#[derive(Clone, Debug)]
pub struct Case {
    /// What was asked.
    pub request: Request,
    /// The faults.
    pub plan: Vec<PlannedFault>,
    /// What clients do, if that is given; otherwise the workload's generator says it.
    pub operations: Option<Vec<ScriptedOp>>,
}

impl Case {
    /// The case that a request describes: its faults are drawn from its seed.
    pub fn of(request: Request) -> Result<Self, Failure> {
        let plan = request.plan(&request.faults)?;
        Ok(Self { request, plan, operations: None })
    }

    /// The case of a stored run.
    pub fn stored(record: &RunRecord) -> Result<Self, Failure> {
        let case = TestCase::of_record(record)?;
        remember(case.system);
        Ok(Self::from_case(case))
    }

    /// The same schedule so many times in one run, each round on its own keys.
    pub fn repeated(&self, rounds: u32) -> Self {
        Self::from_case(self.to_case().repeated(rounds))
    }

    /// When the main phase of a scripted run ends; nothing if a generator decides.
    pub fn script_ends_ms(&self) -> Option<u64> {
        self.to_case().script_ends_ms()
    }

    /// The scheduler of its operations.
    pub fn scheduler(&self) -> Result<Scheduler, Failure> {
        Scheduler::for_case(&self.to_case())
    }

    pub(super) fn from_case(mut case: TestCase) -> Self {
        let (plan, operations) = (std::mem::take(&mut case.plan), case.operations.take());
        Self { request: Request::from_case(case), plan, operations }
    }

    pub(super) fn to_case(&self) -> TestCase {
        let (plan, operations) = (self.plan.clone(), self.operations.clone());
        TestCase { plan, operations, ..self.request.to_case() }
    }
}

/// The request of a stored run. A user's system is the one in the record, not in its file.
pub fn of_record(record: &RunRecord) -> Result<Request, Failure> {
    Ok(Case::stored(record)?.request)
}

/// Reads `tribunal run ...` as its words.
pub fn from_words(words: &[String]) -> Result<Request, Failure> {
    let flags = words.get(2..).filter(|_| words[1] == "run");
    let flags = flags.ok_or_else(|| Failure::Usage(format!("not a run: {}", words.join(" "))))?;
    let spec = PartialSpec::parse(flags)?.complete();
    if spec.deny_warnings {
        let advice = "give it on the command line of `tribunal run`";
        return Err(Failure::Usage(format!("--deny-warnings is not supported here: {advice}")));
    }
    CaseDraft { system: find(&spec.target)?, spec }.resolve_unplanned().map(Request::from_case)
}
