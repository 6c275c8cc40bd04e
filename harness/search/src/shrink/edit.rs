//! What can be changed about a case. Pure: each takes a case and gives a smaller or simpler one.
//!
//! A scripted case's `time` is no choice: its main phase lasts until its last operation and its
//! last fault are over, and [`fit`] writes that down after every change.

use super::done::Done;
use super::timeline::{Window, set_windows, windows};
use harness_case::{RunPart, ScriptedOp, TestCase};
use harness_config::CaseSpec;
use nemesis::plan::PlannedFault;
use std::collections::BTreeMap;
use std::time::Duration;
use targets_core::environment::Capabilities;
use targets_core::links::NodeId;
use targets_core::seed::Seed;

/// A millisecond in nanoseconds.
pub(super) const MS: u64 = 1_000_000;

/// The same case with another seed.
pub(super) fn set_seed(case: &mut TestCase, seed: Seed) {
    case.seed = seed;
    case.spec.seed = Some(seed.0);
}

/// Makes the main phase of a scripted case as long as it needs to be.
pub(super) fn fit(case: &mut TestCase) {
    // A scenario has its own length.
    let Some(operations) = case.operations.as_ref().filter(|_| case.scenarios().is_empty()) else {
        return;
    };
    let main = operations.iter().filter(|op| op.part == RunPart::Main);
    let last_op_ms = main.map(|op| op.at_ns.div_ceil(MS)).max().unwrap_or(0);
    let last_fault_ms = case.plan.iter().map(|planned| planned.stop_ms).max().unwrap_or(0);
    case.spec.time = Duration::from_millis(last_op_ms.max(last_fault_ms).max(1));
}

/// The case with another command line; nothing if there is no such run.
pub(super) fn with_args(case: &TestCase, change: impl FnOnce(&mut CaseSpec)) -> Option<TestCase> {
    let mut args = case.spec.clone();
    args.seed = Some(case.seed.0);
    change(&mut args);
    let changed = TestCase::validate(
        harness_case::CaseDraft { system: case.system, spec: args },
        &Capabilities::ALL,
    )
    .ok()?;
    Some(TestCase { plan: case.plan.clone(), operations: case.operations.clone(), ..changed })
}

/// The case with these faults, numbered anew.
pub(super) fn with_windows(case: &TestCase, windows: Vec<Window>) -> TestCase {
    let mut case = case.clone();
    set_windows(&mut case, windows);
    fit(&mut case);
    case
}

/// The case with these faults in place of its scenario and its random schedules too.
pub(super) fn with_only(case: &TestCase, windows: Vec<Window>) -> Option<TestCase> {
    let mut case = case.clone();
    case.spec.scenario = None;
    set_windows(&mut case, windows);
    with_args(&case, |args| args.faults = planned_names(&case.plan))
}

/// The case with this script.
pub(super) fn with_operations(case: &TestCase, operations: Vec<ScriptedOp>) -> TestCase {
    let mut case = TestCase { operations: Some(operations), ..case.clone() };
    // Every operation of a script is carried out.
    case.spec.stop_on = None;
    fit(&mut case);
    case
}

/// The case without what begins after this moment of the main phase.
pub(super) fn ends_at(case: &TestCase, end_ms: u64) -> TestCase {
    let mut case = case.clone();
    case.spec.time = Duration::from_millis(end_ms.max(1));
    if let Some(operations) = &mut case.operations {
        operations.retain(|op| op.part == RunPart::FinalReads || op.at_ns <= end_ms * MS);
    }
    let mut windows = windows(&case);
    windows.retain(|it| it.start_ms < end_ms);
    windows.iter_mut().for_each(|it| it.stop_ms = it.stop_ms.min(end_ms));
    with_windows(&case, windows)
}

/// The case in which whatever happens in the main phase after `from_ms` happens so much earlier,
/// but not before it.
pub(super) fn earlier(case: &TestCase, from_ms: u64, by_ms: u64) -> TestCase {
    let moved = |at: u64, unit: u64| {
        if at <= from_ms * unit {
            at
        } else {
            (at - from_ms * unit).saturating_sub(by_ms * unit) + from_ms * unit
        }
    };
    let mut case = case.clone();
    for op in case.operations.iter_mut().flatten().filter(|op| op.part == RunPart::Main) {
        op.at_ns = moved(op.at_ns, MS);
    }
    let mut windows = windows(&case);
    for planned in &mut windows {
        planned.start_ms = moved(planned.start_ms, 1);
        planned.stop_ms = moved(planned.stop_ms, 1);
    }
    windows.retain(|planned| planned.start_ms < planned.stop_ms);
    let time_ms = case.spec.time.as_millis() as u64;
    case.spec.time = Duration::from_millis(moved(time_ms, 1).max(1));
    with_windows(&case, windows)
}

/// The same with only these nodes, in ascending order, which are numbered anew; what the others
/// were asked, they are asked. Nothing if there is no such run.
pub(super) fn on_nodes(case: &TestCase, kept: &[NodeId]) -> Option<TestCase> {
    let left = windows(case).into_iter().filter_map(|it| it.among(kept)).collect();
    let renumbered = |node: NodeId| {
        let place = kept.iter().position(|kept| *kept == node);
        NodeId(place.map_or(node.0 % kept.len() as u8, |place| place as u8))
    };
    let mut case = with_windows(case, left);
    for op in case.operations.iter_mut().flatten() {
        op.node = renumbered(op.node);
    }
    let names = planned_names(&case.plan);
    with_args(&case, |args| {
        args.nodes = kept.len() as u8;
        args.faults = names;
        args.ask = if args.ask.starts_with("weighted") { "mixed".into() } else { args.ask.clone() };
    })
}

/// The same operations on as few clients as can do them at their times.
pub(super) fn on_few_clients(case: &TestCase, done: &[Done]) -> Option<TestCase> {
    let mut free_from: Vec<(RunPart, u64)> = Vec::new();
    let mut operations = case.operations.clone()?;
    let begins = |place: usize| (done[place].op.part, done[place].op.at_ns);
    let mut places: Vec<usize> = (0..done.len()).collect();
    places.sort_by_key(|place| begins(*place));
    for place in places {
        let free = free_from.iter().position(|free| *free < begins(place));
        let thread = free.unwrap_or(free_from.len());
        free_from.resize(free_from.len().max(thread + 1), (RunPart::Main, 0));
        free_from[thread] = (done[place].op.part, done[place].end_ns.unwrap_or(u64::MAX));
        operations[place].thread = thread as u32;
    }
    let case = with_operations(case, operations);
    with_args(&case, |args| args.clients = free_from.len().max(1) as u32)
}

/// The same operations with keys that count from zero and values that count from one on each key,
/// in order of their first use.
pub(super) fn with_plain_values(case: &TestCase) -> Option<TestCase> {
    let mut keys: BTreeMap<i64, i64> = BTreeMap::new();
    let mut values: BTreeMap<(i64, i64), i64> = BTreeMap::new();
    let mut last: BTreeMap<i64, i64> = BTreeMap::new();
    let mut operations = case.operations.clone()?;
    let mut rename = |key: i64, argument: &mut serde_json::Value| {
        let mut plain = |value: &serde_json::Value| {
            let Some(value) = value.as_i64() else { return value.clone() };
            let last = last.entry(key).or_insert(0);
            let plain = values.entry((key, value)).or_insert_with(|| {
                *last += 1;
                *last
            });
            (*plain).into()
        };
        *argument = match &*argument {
            serde_json::Value::Array(values) => values.iter().map(plain).collect(),
            other => plain(other),
        };
        let next = keys.len() as i64;
        *keys.entry(key).or_insert(next)
    };
    for op in &mut operations {
        case.workload.interface.rename_keys(&mut op.key, &mut op.value, &mut rename);
    }
    Some(with_operations(case, operations))
}

/// The same with times that are whole multiples of so many milliseconds.
pub(super) fn with_round_times(case: &TestCase, step_ms: u64) -> TestCase {
    let mut case = case.clone();
    let round = |at: u64, step: u64| (at + step / 2) / step * step;
    for op in case.operations.iter_mut().flatten() {
        op.at_ns = round(op.at_ns, step_ms * MS);
    }
    let mut windows = windows(&case);
    for planned in &mut windows {
        planned.start_ms = round(planned.start_ms, step_ms);
        planned.stop_ms = round(planned.stop_ms, step_ms).max(planned.start_ms + 1);
    }
    with_windows(&case, windows)
}

/// The same without what a script makes pointless: how a generator would draw operations and a plan
/// its faults.
pub(super) fn without_pointless_flags(case: &TestCase) -> Option<TestCase> {
    case.operations.as_ref()?;
    let names = planned_names(&case.plan);
    let default = CaseSpec::default();
    with_args(case, |args| {
        args.faults = names;
        args.rate = default.rate;
        args.keys = default.keys;
        args.ops_per_key = default.ops_per_key;
        args.mix = default.mix;
        args.ask = default.ask;
        args.fault_interval = default.fault_interval;
        args.fault_length = default.fault_length;
    })
}

/// The names of a plan's faults, each once; `none` if there are none.
fn planned_names(plan: &[PlannedFault]) -> Vec<String> {
    let mut names: Vec<String> = plan.iter().map(|planned| planned.fault.clone()).collect();
    names.sort_unstable();
    names.dedup();
    if names.is_empty() { vec!["none".to_owned()] } else { names }
}
