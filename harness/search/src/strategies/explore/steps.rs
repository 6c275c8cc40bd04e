//! The steps of an exploration: each fault for each distinct call of the baseline. Pure.

use checkers_core::service::calls::{CLIENTS, Call, Calls};
use nemesis::registry::{self, FaultSelection};
use nemesis::scenario::Roster;
use nemesis::scenario::step::{Action, Directed, Effect, StepKind, Target, Wording};
use serde::{Deserialize, Serialize};
use targets_core::connections::{ConnectionEffect, ConnectionFault, Replies};
use targets_core::links::NodeId;

const EFFECTS: [ConnectionEffect; 6] = [
    ConnectionEffect::DropRequest,
    ConnectionEffect::DropReply,
    ConnectionEffect::HoldReply,
    ConnectionEffect::RejectRequest,
    ConnectionEffect::ReplaceReply,
    ConnectionEffect::KillCaller,
];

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

/// `INSERT from api to db`.
pub(super) fn describe(call: &Call) -> String {
    let server = if call.server.is_empty() { "the nodes" } else { &call.server };
    format!("{} from {} to {server}", call.name, call.caller)
}

/// The steps that the system file and `--faults` permit, each with the number of its variant.
pub(super) fn of_call(call: &Call, roster: &Roster, faults: &FaultSelection) -> Vec<(u32, String)> {
    let [callers, servers] = [&call.caller, &call.server].map(|role| {
        let nodes = (0..).map(NodeId).zip(&roster.labels);
        Vec::from_iter(nodes.filter(|(_, label)| label.role == *role).map(|(node, _)| node))
    });
    let is_spared = |node| roster.spared.contains(node) && !roster.mocks.contains(node);
    if callers.iter().chain(&servers).any(is_spared) {
        return Vec::new();
    }
    let is_selected = |name: &str| {
        let includes = |value: &String| registry::members(value).any(|it| it.name == name);
        !faults.excludes(name) && (faults.has_default() || faults.requested().iter().any(includes))
    };
    let (is_http, mut steps) = (call.name.contains(" /"), Vec::new());
    for effect in EFFECTS.into_iter().filter(|it| is_http || !it.is_error_response()) {
        let count =
            if effect.hits_requests() { call.distinct_requests } else { call.distinct_replies };
        for number in (1..).take(count) {
            let mut fault = ConnectionFault::new(effect, Replies::Nth(number));
            fault.named = Some(call.name.clone());
            let directed =
                Directed { effect: Effect::Connections(fault), text: Wording::default() };
            let step = StepKind::Inject {
                action: Action::Directed(directed, Some(Target::Nodes(callers.clone()))),
                target: Target::Nodes(servers.clone()),
                length_ms: None,
            };
            // This also keeps a name with quotes or semicolons from becoming further steps.
            if step.is_valid(roster) && step.equivalent_fault(roster).is_some_and(is_selected) {
                steps.push((number, step.print(roster)));
            }
        }
    }
    steps
}
