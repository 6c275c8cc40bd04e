//! The model program of `[workload]`. Its verdict becomes a record of the history, so that opening
//! a stored run executes nothing.

use super::judge::{Spend, judge_within};
use super::records::ModelResult;
use crate::model_processes::ModelProcesses;
use checkers_core::history::History;
use checkers_core::verdict::Verdict;
use checkers_linearizable::program::{Declarations, ProgramModel};
use harness_case::TestCase;

pub fn declarations(case: &TestCase) -> Declarations {
    let declared = case.system.configuration.and_then(|it| it.description.workload.as_ref());
    let operations = declared.iter().flat_map(|it| &it.operations);
    let read_only = operations.filter(|(_, it)| it.read_only).map(|(f, _)| f.clone()).collect();
    let order = declared.and_then(|it| it.order.clone());
    Declarations { read_only, order, has_independent_keys: false }
}

/// Why the model of a case does not start, if it has one.
pub fn failure_to_start(case: &TestCase) -> Option<String> {
    match UserModel::of(case)?.program.try_start()?.verdict {
        Verdict::Unknown { why, .. } => Some(why),
        _ => None,
    }
}

pub(crate) struct UserModel {
    program: ProgramModel,
    claim: String,
    spend: Spend,
}

impl UserModel {
    pub(crate) fn of(case: &TestCase) -> Option<Self> {
        let (workload, time) = (case.modelled_workload()?, case.spec.check_budget);
        let words = workload.model.words().unwrap_or_default();
        let processes = ModelProcesses::new(words, &case.description()?.folder, time);
        Some(Self {
            program: ProgramModel::new(Box::new(processes), declarations(case)),
            claim: format!("{} is linearizable with respect to its model", case.target.name),
            spend: Spend::time(time),
        })
    }

    pub(crate) fn check(
        &mut self,
        history: &History,
        cancelled: &(dyn Fn() -> bool + Sync),
    ) -> ModelResult {
        let Self { program, claim, spend } = self;
        let judgement =
            judge_within(*spend, &cancelled, |budget| program.check(claim, history, budget));
        ModelResult(super::quotations::mask_judgement(judgement, history))
    }
}
