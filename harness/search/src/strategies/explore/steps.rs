//! The steps of an exploration: each fault for each distinct call of the baseline. Pure.

use crate::space::calls::{effects_on, step_at};
use checkers_core::service::calls::{CLIENTS, Call, Calls};
use nemesis::registry::{self, FaultSelection};
use nemesis::scenario::Roster;
use serde::{Deserialize, Serialize};
use targets_core::connections::Replies;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Caller {
    Test,
    /// A role that the test calls, directly or through others.
    Service,
    /// Any other role. The test need not wait for what it does.
    Worker,
}

impl Caller {
    pub(super) fn of(call: &Call, all: &Calls) -> Self {
        match call.caller.as_str() {
            CLIENTS => Self::Test,
            role if all.dependencies_of(CLIENTS).contains(role) => Self::Service,
            _ => Self::Worker,
        }
    }
}

/// The steps that the system file and `--faults` permit, each with the number of its variant.
pub(super) fn of_call(call: &Call, roster: &Roster, faults: &FaultSelection) -> Vec<(u32, String)> {
    let is_selected = |name: &str| {
        let includes = |value: &String| registry::members(value).any(|it| it.name == name);
        !faults.excludes(name) && (faults.has_default() || faults.requested().iter().any(includes))
    };
    let mut steps = Vec::new();
    for effect in effects_on(call) {
        let count =
            if effect.hits_requests() { call.distinct_requests } else { call.distinct_replies };
        for number in (1..).take(count) {
            if let Some(step) = step_at(call, effect, Replies::Nth(number), roster)
                && step.equivalent_fault(roster).is_some_and(is_selected)
            {
                steps.push((number, step.print(roster)));
            }
        }
    }
    steps
}
