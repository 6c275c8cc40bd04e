//! A connected majority serves while the other members are away.
//!
//! ```text
//!   faults   [------ pause n3 ------------------------]
//!                 [- slow-all -]
//!   judged   '---'              '---------------------'
//! ```

use crate::evidence_ops::evidence_at;
use crate::history::fault_action::FaultKind;
use crate::history::notes::{FaultNote, FaultStep, Note};
use crate::history::{EventType, History, Process, Symbol};
use crate::recovery::{Expectation, FAILURES_MIN, describe_error};
use crate::verdict::{Judgement, Verdict};
use crate::words::{quoted, seconds};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

/// The name of this check.
pub const CHECKER: &str = "majority";

/// Events during which the same minority was away, and nothing else was wrong.
struct Period {
    events: Range<usize>,
    away: BTreeSet<String>,
}

/// Consecutive failures of reads, or of writes.
#[derive(Default)]
struct Failures {
    count: u64,
    first: Option<usize>,
    nodes: BTreeSet<Symbol>,
}

/// `members` form the quorum, and `nodes` are all nodes, beginning with those that serve clients.
pub fn check(
    target: &str,
    history: &History,
    (members, nodes): (&[String], &[String]),
    expected: &Expectation,
) -> Judgement {
    let periods = periods(history, members);
    let has_success = |period: &&Period| {
        history.events()[period.events.clone()].iter().any(|it| it.kind == EventType::Ok)
    };
    let served = periods.iter().filter(has_success).count();
    let outage = periods.iter().find_map(|period| judge_period(history, period, nodes, expected));
    let noun = if served == 1 { "period" } else { "periods" };
    let label = format!("{noun} in which the majority served while a minority was away");
    let judgement = Judgement {
        checker: CHECKER.to_owned(),
        claim: format!("a connected majority of {target} serves"),
        verdict: outage.unwrap_or(Verdict::Valid),
        figures: vec![(label, served.to_string())],
    };
    judgement
        .with_reason(expected.reason())
        .skipped_if(served == 0, "no minority stayed away for long enough")
}

fn periods(history: &History, members: &[String]) -> Vec<Period> {
    // A fault that does anything but take nodes away has no list.
    let mut faults = BTreeMap::<u32, Option<Vec<String>>>::new();
    let (mut periods, mut current) = (Vec::new(), None::<Period>);
    for index in history.notes().iter().map(|index| *index as usize) {
        match Note::from_event(history, &history.events()[index]) {
            Some(Note::Fault(note)) => match note.step {
                FaultStep::Healed | FaultStep::Skipped => _ = faults.remove(&note.id),
                FaultStep::Asked | FaultStep::Installed => {
                    let asked = faults.remove(&note.id).flatten();
                    faults.insert(note.id, nodes_taken_away(&note, members).or(asked));
                }
                FaultStep::Indeterminate | FaultStep::HealFailed => {
                    faults.insert(note.id, None);
                }
            },
            // The history does not say when a crashed node is back.
            Some(Note::Died { .. }) => _ = faults.insert(u32::MAX, None),
            _ => continue,
        }
        let lists: Option<Vec<_>> = faults.values().cloned().collect();
        let away = BTreeSet::from_iter(lists.into_iter().flatten().flatten());
        if let Some(mut ended) = current.take_if(|period| period.away != away) {
            ended.events.end = index;
            periods.push(ended);
        }
        let is_minority =
            2 * away.len() < members.len() && away.iter().all(|it| members.contains(it));
        if is_minority && !away.is_empty() {
            current.get_or_insert(Period { events: index..history.len(), away });
        }
    }
    periods.extend(current);
    periods
}

fn nodes_taken_away(note: &FaultNote, members: &[String]) -> Option<Vec<String>> {
    let action = note.action().filter(|it| !it.has_unrecorded_steps)?;
    let nodes = match (action.kind, action.sides) {
        (FaultKind::Crash | FaultKind::Pause | FaultKind::Power, _) => action.nodes,
        // A member that reaches both sides can keep a correct protocol from electing a leader.
        (FaultKind::Partition, Some(sides))
            if members.iter().all(|it| sides.iter().any(|side| side.contains(it))) =>
        {
            sides.into_iter().min_by_key(Vec::len)?
        }
        _ => return None,
    };
    (!nodes.is_empty()).then_some(nodes)
}

/// The verdict on an outage that outlasts the deadline, on every node that should serve.
fn judge_period(
    history: &History,
    period: &Period,
    nodes: &[String],
    expected: &Expectation,
) -> Option<Verdict> {
    let events = history.events();
    let is_late = |from: usize, until: usize| {
        Duration::from_nanos(events[until].time_ns.saturating_sub(events[from].time_ns))
            >= expected.deadline
    };
    if !is_late(period.events.start, period.events.end - 1) {
        return None;
    }
    let present = || nodes.iter().take(expected.nodes).filter(|it| !period.away.contains(*it));
    present().next()?;
    let (mut classes, mut open) = (<[Failures; 2]>::default(), BTreeMap::new());
    for index in period.events.clone().filter(|it| events[*it].process != Process::NEMESIS) {
        let event = &events[index];
        let is_read = expected.is_read(history, event);
        let failures = &mut classes[usize::from(is_read)];
        if event.kind == EventType::Invoke {
            open.insert(event.process, index);
        } else if expected.is_answer(event) {
            *failures = Failures::default();
        } else if let Some(invoked) = open.remove(&event.process) {
            failures.count += 1;
            failures.nodes.extend(event.node);
            let first = *failures.first.get_or_insert(invoked);
            let was_tried = |node: &String| {
                history.symbols.get(node).is_some_and(|it| failures.nodes.contains(&it))
            };
            if failures.count >= FAILURES_MIN && is_late(first, invoked) && present().all(was_tried)
            {
                let sentence = format!(
                    "no {} succeeded for {} from {}, although a majority was connected and only \
                     lacked {}; {}",
                    if is_read { "reads" } else { "writes" },
                    seconds(events[invoked].time_ns - events[first].time_ns),
                    seconds(events[first].time_ns),
                    quoted(&Vec::from_iter(period.away.iter().cloned()).join(", "), 200),
                    describe_error(history, event.error)
                );
                return Some(expected.verdict(
                    sentence,
                    evidence_at(history, vec![first, invoked]),
                    None,
                ));
            }
        }
    }
    None
}
