//! The steps of an exploration: each fault for each distinct call of the baseline. Pure.

use crate::space::calls::{describe, effects_on, is_http, step_at};
use checkers_core::service::calls::{CLIENTS, Call, Calls};
use nemesis::registry::{self, FaultSelection};
use nemesis::scenario::Roster;
use serde::{Deserialize, Serialize};
use targets_core::connections::{ConnectionEffect, Replies};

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

pub(super) struct Step {
    pub(super) effect: ConnectionEffect,
    /// The number of the call's variant that it hits.
    pub(super) variant: u32,
    pub(super) text: String,
}

/// The steps that the system file and `--faults` permit.
pub(super) fn of_call(call: &Call, roster: &Roster, faults: &FaultSelection) -> Vec<Step> {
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
                steps.push(Step { effect, variant: number, text: step.print(roster) });
            }
        }
    }
    // A read fails alike in every way. A lost reply would also show that it writes after all.
    let effects = || steps.iter().map(|it| it.effect);
    let preferred = effects().find(|it| *it == ConnectionEffect::DropReply).or(effects().next());
    steps.retain(|it| !call.is_read || Some(it.effect) == preferred);
    steps
}

/// The calls that are taken to share a timeout. It is a setting of a database's client, but often
/// one of each HTTP request.
pub(super) fn timeout_scope(call: &Call) -> String {
    match is_http(call) {
        true => describe(call),
        false => format!("the calls from {} to {}", call.caller, call.server),
    }
}
