//! A connected majority serves while the other members are away.
//!
//! ```text
//!   faults   [------ pause n3 ------------------------]
//!                 [- slow-all -]
//!   judged   '---'              '---------------------'
//! ```

use crate::recovery::{Expectation, FAILURES_MIN, describe_error};
use checkers_core::evidence_ops::evidence_at;
use checkers_core::history::fault_action::{FaultAction, FaultKind};
use checkers_core::history::model::Effect;
use checkers_core::history::{Event, EventType, History, Process, Symbol};
use checkers_core::service::Record;
use checkers_core::service::supervision::Supervised;
use checkers_core::verdict::{Judgement, Verdict};
use checkers_core::words::{quoted, seconds};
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
    let periods = periods(history, members, &nodes[..expected.nodes.min(nodes.len())]);
    let has_success = |period: &&Period| {
        history.events()[period.events.clone()].iter().any(|it| it.kind == EventType::Ok)
    };
    let served = periods.iter().filter(has_success).count();
    let outage = periods.iter().find_map(|period| judge_period(history, period, nodes, expected));
    let noun = if served == 1 { "period" } else { "periods" };
    let label = format!("{noun} in which the majority served while a minority was away");
    let judgement = Judgement::new(
        CHECKER,
        format!("a connected majority of {target} serves"),
        outage.unwrap_or(Verdict::Valid),
        vec![(label, served.to_string())],
    );
    judgement.skipped_if(served == 0, "no minority stayed away for long enough")
}

/// By index: when a fault or an exit begins to hinder the system, changes, or ends. Each has the
/// index of its first event, and the nodes that it takes away unless it does anything else.
fn changes(
    history: &History,
    members: &[String],
    servers: &[String],
) -> BTreeSet<(usize, usize, Option<Vec<String>>)> {
    let (model, mut changes) = (history.model(), BTreeSet::new());
    for fault in &model.faults {
        // A node that joins during a partition reaches both sides.
        let end = fault.ended.map_or(usize::MAX, |at| at.index);
        let during = fault.began.index..end;
        let is_resized = model.memberships.iter().any(|it| during.contains(&it.0.index));
        let members = &members_at(history, members, fault.began.index);
        let away = |action: &Option<FaultAction>| {
            nodes_taken_away(action.clone().filter(|_| !is_resized)?, members)
        };
        let requested = away(&fault.request.action);
        let applied =
            away(&fault.action).or(requested.clone()).filter(|_| fault.effect == Effect::Installed);
        let failed_undo = fault.undos.first().filter(|it| !it.is_healed).map(|it| it.at);
        let steps = [
            (fault.is_requested.then_some(fault.began), requested),
            (fault.applied, applied),
            (failed_undo, None),
            (fault.ended, Some(Vec::new())),
        ];
        changes.extend(
            steps.into_iter().filter_map(|(at, away)| Some((at?.index, fault.began.index, away))),
        );
    }
    let mut bystanders = Supervised::all_in(history).last().map_or_default(|it| it.1.nodes);
    bystanders.retain(|node| !members.contains(node) && !servers.contains(node));
    for exit in model.exits.iter().filter(|exit| !bystanders.contains(&exit.node)) {
        let (from, node) = (exit.at.index, history.symbols.get(&exit.node));
        let serves = |it: &Event| it.kind == EventType::Ok && it.node == node;
        let back = exit
            .back
            .map(|at| at.index)
            .or_else(|| Some(from + history.events()[from..].iter().position(serves)?));
        let leaving = model.memberships.iter().find(|it| it.0.index > from && it.1 == exit.node);
        let back = back.into_iter().chain(leaving.map(|it| it.0.index)).min();
        changes.insert((from, from, None));
        changes.extend(back.map(|index| (index, from, Some(Vec::new()))));
    }
    changes
}

fn periods(history: &History, members: &[String], servers: &[String]) -> Vec<Period> {
    let (mut faults, mut periods, mut current) = (BTreeMap::new(), Vec::new(), None::<Period>);
    for (index, cause, away) in changes(history, members, servers) {
        faults.insert(cause, away);
        faults.retain(|_, away| away.as_ref().is_none_or(|nodes| !nodes.is_empty()));
        let lists: Option<Vec<_>> = faults.values().cloned().collect();
        let away = BTreeSet::from_iter(lists.into_iter().flatten().flatten());
        if let Some(mut ended) = current.take_if(|period| period.away != away) {
            ended.events.end = index;
            periods.push(ended);
        }
        let members = members_at(history, members, index);
        let is_minority =
            2 * away.len() < members.len() && away.iter().all(|it| members.contains(it));
        if is_minority && !away.is_empty() {
            current.get_or_insert(Period { events: index..history.len(), away });
        }
    }
    periods.extend(current);
    periods
}

fn members_at(history: &History, nodes: &[String], index: usize) -> Vec<String> {
    let outsiders = history.model().outsiders_at(index);
    nodes.iter().filter(|it| !outsiders.contains(it)).cloned().collect()
}

fn nodes_taken_away(action: FaultAction, members: &[String]) -> Option<Vec<String>> {
    let nodes = match (action.kind, action.sides) {
        _ if action.has_unrecorded_steps => return None,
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
    let servers =
        members_at(history, &nodes[..expected.nodes.min(nodes.len())], period.events.start);
    let present = || servers.iter().filter(|it| !period.away.contains(*it));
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
