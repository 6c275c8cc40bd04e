//! Released constructors, which have to be in the crate of their type.

use crate::runner::scheduler::Scheduler;
use crate::verdict::watch::Watch;
use harness_case::compat::request::Request;
use harness_case::{ScriptedOp, TestCase};
use harness_config::exit::Failure;

impl Scheduler {
    /// The scheduler of the script if there is one, or else of the workload's generator.
    pub fn of(request: &Request, operations: Option<&[ScriptedOp]>) -> Result<Self, Failure> {
        Self::for_case(&TestCase { operations: operations.map(<[_]>::to_vec), ..request.to_case() })
    }
}

impl Watch {
    /// Checks the run while it is recorded, if it is to end at the first violation.
    pub fn of(request: &Request) -> Option<Self> {
        Self::for_case(&request.to_case())
    }
}
