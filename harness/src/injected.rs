//! The faults that a run has injected, read back from its history: those of scenarios stand in no
//! plan, and those of a plan may have been moved or have taken other nodes.

use checkers::history::History;
use checkers::history::notes::{FaultNote, FaultStep, Note, Phase};
use nemesis::fault::{Fault, Victims};
use nemesis::plan::PlannedFault;
use nemesis::scenario::describe;
use serde::Deserialize;
use std::collections::BTreeMap;
use targets::links::NodeId;

/// The faults of scenarios, without their windows.
pub(crate) fn unplanned(history: &History) -> Vec<PlannedFault> {
    let planned = |note| {
        let Note::Fault(FaultNote { id, fault, seen, .. }) = note else { return None };
        Some(PlannedFault {
            id,
            start_ms: 0,
            stop_ms: 0,
            fault,
            does: Fault::deserialize(&seen["does"]).ok()?,
        })
    };
    history.events().iter().filter_map(|event| planned(Note::from_event(history, event)?)).collect()
}

/// What the history says of one fault. Times count from the start of the main phase.
struct Injected {
    asked: FaultNote,
    start_ms: u64,
    effect: Option<FaultNote>,
    end_ms: Option<u64>,
}

/// The steps that inject the faults of a run again, at the same times. `names` are its nodes.
pub(crate) fn as_steps(history: &History, plan: &[PlannedFault], names: &[String]) -> Vec<String> {
    let (mut faults, mut main_ns) = (BTreeMap::<u32, Injected>::new(), 0);
    for event in history.events() {
        let time_ms = event.time_ns.saturating_sub(main_ns) / 1_000_000;
        match Note::from_event(history, event) {
            Some(Note::Phase(Phase::Main)) => main_ns = event.time_ns,
            Some(Note::Fault(note)) => match (note.step, faults.get_mut(&note.id)) {
                (FaultStep::Asked, _) => {
                    faults.insert(
                        note.id,
                        Injected { asked: note, start_ms: time_ms, effect: None, end_ms: None },
                    );
                }
                (FaultStep::Installed | FaultStep::Indeterminate, Some(fault)) => {
                    fault.effect = Some(note);
                }
                (FaultStep::Healed | FaultStep::HealFailed, Some(fault)) => {
                    fault.end_ms = Some(time_ms);
                }
                _ => {}
            },
            _ => {}
        }
    }
    let mut faults: Vec<Injected> = faults.into_values().filter(|it| it.effect.is_some()).collect();
    faults.sort_by_key(|fault| fault.start_ms);
    let line = |fault: &Injected| {
        Some(format!("at {}s; {}", fault.start_ms as f64 / 1e3, step(fault, plan, names)?))
    };
    faults.iter().filter_map(line).collect()
}

fn step(fault: &Injected, plan: &[PlannedFault], names: &[String]) -> Option<String> {
    let FaultNote { id, fault: name, seen, .. } = &fault.asked;
    let planned = plan.iter().find(|planned| planned.id == *id);
    let lasted_ms = fault.end_ms.map(|end_ms| end_ms.saturating_sub(fault.start_ms));
    let length_ms = planned.map(|it| it.stop_ms - it.start_ms).or(lasted_ms).unwrap_or(1000).max(1);
    if let Some(step) = seen["step"].as_str() {
        let is_rolling = ["restart", "upgrade"].contains(&name.as_str());
        return Some(if is_rolling {
            step.to_owned()
        } else {
            format!("{step} for {}s", length_ms as f64 / 1e3)
        });
    }
    let mut does =
        planned.map(|it| it.does.clone()).or_else(|| Fault::deserialize(&seen["does"]).ok())?;
    if let Fault::Kill { on } | Fault::Pause { on } | Fault::Power { on, .. } = &mut does
        && let Victims::Nodes(nodes) = on
    {
        // A victim that another fault had was replaced.
        let effect = &fault.effect.as_ref()?.seen;
        let was_taken = |(_, name): &(NodeId, &String)| effect[name.as_str()]["seen"].is_string();
        let taken: Vec<NodeId> =
            (0..).map(NodeId).zip(names).filter(was_taken).map(|it| it.0).collect();
        if !taken.is_empty() {
            *nodes = taken;
        }
    }
    Some(describe(name, &does, length_ms))
}
