//! Gathers the facts about each exit and logged failure of a run, and looks up its ruling.

use super::rules::{
    DISK_GRACE_NS, Facts, FailureKind, PROBE_GRACE_S, RULES, Ruling, SUPERVISED_GRACE_NS,
};
use super::{DiskEffect, DiskFault, LoggedPanic, StopsOnSkew};
use crate::history::fault_action::FaultKind;
use crate::history::format_1;
use crate::history::model::{Effect, Exit, FaultSpan, ProcessExit, RunModel};
use crate::history::notes::NOTE_DELAY_NS;
use crate::history::{EventType, History};
use crate::service::Record;
use crate::service::supervision::Supervised;
use std::collections::{BTreeMap, BTreeSet};

/// A process may take this long to end after it has logged why, or to fail again after a restart.
const EXIT_DELAY_NS: u64 = 5_000_000_000;

/// The longest that a restarted process is watched for its next failure.
const WATCH_NS_MAX: u64 = 30_000_000_000;

/// How long a worker may keep failing while its system has not come back from a fault.
const OUTAGE_NS_MAX: u64 = 30_000_000_000;

/// An exit, or a failure in the log of a process that lived on.
#[derive(Debug)]
pub struct Incident<'a> {
    pub index: usize,
    /// Nothing if it is from a log without times.
    pub time_ns: Option<u64>,
    pub node: String,
    pub exit: Option<&'a ProcessExit>,
    /// The lines that say what happened.
    pub log: Vec<String>,
    pub ruling: Ruling,
    pub has_faulty_disk: bool,
    /// Whether a child process has exited with an error, and not the node's own.
    pub is_child_exit: bool,
}

/// The exits in order, and then the logged failures.
pub fn incidents<'a>(history: &'a History, disk_faults: &[DiskFault]) -> Vec<Incident<'a>> {
    let supervised = Supervised::all_in(history).last().map_or_default(|(_, it)| it);
    let stops_on_skew = StopsOnSkew::all_in(history).next().is_some();
    let context = Context { model: history.model(), disk_faults, supervised, stops_on_skew };
    let mut all = context.exits(history);
    let mut child_errors = ErrorCounts::default();
    for (index, LoggedPanic { node, time_ns, lines, kind }) in LoggedPanic::all_in(history) {
        if kind.is_none() && format_1::was_handled(&lines) {
            continue;
        }
        let is_assertion = || lines.iter().any(|line| format_1::is_logged_assertion(line));
        let kind = kind.or_else(|| is_assertion().then_some(FailureKind::Assertion));
        let is_child_exit =
            matches!(kind, Some(FailureKind::ChildFailed | FailureKind::HelperFailed));
        let disks = context.disk_faults_of(&node);
        let disks =
            Vec::from_iter(disks.filter(|(it, span)| is_near(span, time_ns, it.grace_ns())));
        let errors_since_heal = match time_ns.filter(|_| is_child_exit) {
            Some(ns) => child_errors.add(context.model, format!("{node} {lines:?}"), ns),
            None => 0,
        };
        let facts = Facts {
            logged: kind.or(Some(FailureKind::Uncaught)),
            has_damaged_data: disks.iter().any(|(it, _)| it.is_lasting()),
            has_io_errors: !disks.is_empty(),
            reports_hang_up: super::reports_hang_up(&lines),
            errors_since_heal,
            ..context.facts(&node, time_ns)
        };
        let (ruling, has_faulty_disk) = (look_up(&facts), !disks.is_empty());
        // A report and the exit that follows it are one incident, unless the report is worse.
        let distance =
            |it: &Incident<'_>| time_ns.zip(it.time_ns).map(|(one, other)| one.abs_diff(other));
        let covers =
            |it: &Incident<'_>| it.ruling >= ruling || matches!(it.ruling, Ruling::Doubt(_));
        let mut exits = all.iter().filter(|it| it.exit.is_some() && it.node == node);
        if !exits.any(|it| distance(it) <= Some(EXIT_DELAY_NS) && covers(it)) {
            all.push(Incident {
                index,
                time_ns,
                node,
                exit: None,
                log: lines,
                ruling,
                has_faulty_disk,
                is_child_exit,
            });
        }
    }
    all
}

/// Until when a run has to go on, to see whether a process that was restarted is in a crash loop.
pub fn watched_until_ns(history: &History) -> u64 {
    let model = history.model();
    if model.faults.iter().any(|fault| fault.ended.is_none()) {
        return 0;
    }
    let mut errors_by_node = BTreeMap::<String, Vec<(u64, bool)>>::new();
    for incident in incidents(history, &[]) {
        let is_error = incident.is_child_exit
            || incident
                .exit
                .is_some_and(|it| it.death.exit != Exit::Code(0) && !it.death.is_outside_cluster);
        // The loop of a helper is decided by its warning, and would be watched for ever.
        let is_decided = incident.is_child_exit && incident.ruling == Ruling::Warning;
        if let Some(time_ns) = incident.time_ns.filter(|_| is_error) {
            errors_by_node
                .entry(incident.node)
                .or_default()
                .push((time_ns, is_decided || incident.ruling > Ruling::Warning));
        }
    }
    let until_ns = |(node, errors): (&String, &Vec<(u64, bool)>)| {
        let (failed_ns, _) = errors.iter().max().filter(|(_, is_decided)| !is_decided)?;
        let kills = model.faults.iter().filter(|fault| fault.killed.contains(node));
        let restarts = kills.filter_map(|fault| Some(fault.ended?.time_ns));
        let starts = restarts.chain(errors.iter().map(|(time_ns, _)| *time_ns));
        // How long the first process has lived says nothing about a restarted one.
        let started_ns = starts.clone().filter(|ns| ns < failed_ns).max();
        let Some(life_ns) = started_ns.map(|ns| failed_ns - ns) else {
            return Some(failed_ns + EXIT_DELAY_NS);
        };
        Some(starts.max()? + (life_ns + life_ns / 2).clamp(EXIT_DELAY_NS, WATCH_NS_MAX))
    };
    errors_by_node.iter().filter_map(until_ns).max().unwrap_or(0)
}

/// Counts the error exits of each process that no fault explains. A new fault restarts the count.
#[derive(Default)]
struct ErrorCounts(BTreeMap<(String, usize), usize>);

impl ErrorCounts {
    fn add(&mut self, model: &RunModel, process: String, time_ns: u64) -> usize {
        let earlier_faults = model.faults.partition_point(|it| it.began.time_ns <= time_ns);
        let is_explained =
            model.faults.iter().any(|it| is_near(it, Some(time_ns), SUPERVISED_GRACE_NS));
        let count = self.0.entry((process, earlier_faults)).or_default();
        *count += usize::from(!is_explained);
        *count
    }
}

/// Whether a node without clients has exited while no operation has succeeded since the last fault.
fn is_worker_in_outage(history: &History, exit: &ProcessExit) -> bool {
    let ends = history.model().faults.iter().filter_map(|it| it.ended);
    let Some(healed) = ends.filter(|at| *at < exit.at).max() else { return false };
    let since_heal = history.events().get(healed.index..exit.at.index).unwrap_or_default();
    exit.at.time_ns.saturating_sub(healed.time_ns) <= OUTAGE_NS_MAX
        && since_heal.iter().any(|it| it.kind == EventType::Invoke)
        && since_heal.iter().all(|it| it.kind != EventType::Ok)
        && history.last_success_on(&exit.node).is_none()
}

fn look_up(facts: &Facts) -> Ruling {
    RULES.iter().find(|rule| (rule.applies)(facts)).map_or(Ruling::Warning, |rule| rule.ruling)
}

/// Whether a fault was active at this time, or had ended at most so long before.
fn is_near(fault: &FaultSpan, time_ns: Option<u64>, grace_ns: u64) -> bool {
    let until_ns = fault.ended.map_or(u64::MAX, |at| at.time_ns.saturating_add(grace_ns));
    let span = fault.began.time_ns.saturating_sub(NOTE_DELAY_NS)..=until_ns;
    fault.effect != Effect::Skipped && time_ns.is_none_or(|ns| span.contains(&ns))
}

struct Context<'a, 'b> {
    model: &'a RunModel,
    disk_faults: &'b [DiskFault],
    supervised: Supervised,
    stops_on_skew: bool,
}

impl<'a> Context<'a, '_> {
    fn exits(&self, history: &History) -> Vec<Incident<'a>> {
        let faults = &self.model.faults;
        let (mut lost, mut late_stops, mut errors) =
            (BTreeSet::new(), BTreeSet::new(), ErrorCounts::default());
        let judge = |exit: &'a ProcessExit| {
            let (node, time_ns) = (&exit.node, Some(exit.at.time_ns));
            lost.extend((exit.death.exit == Exit::Lost).then_some(node));
            let mut disks = self
                .disk_faults_of(node)
                .filter(|(it, span)| span.began < exit.at && is_near(span, time_ns, it.grace_ns()));
            let is_active = |(it, span): (&DiskFault, &FaultSpan)| {
                it.is_lasting() || span.ended.is_none_or(|at| at > exit.at)
            };
            let has_damaged_data = disks.clone().any(|(it, _)| it.is_lasting());
            // Only the process that saw the error may stop after its disk is healed.
            let has_faulty_disk = disks.clone().any(is_active)
                || disks.any(|(it, _)| late_stops.insert((it.id, node)));
            let awaits_system = is_worker_in_outage(history, exit);
            let errors_since_heal = match exit.death.exit {
                Exit::Code(0) => 0,
                _ if awaits_system => 0,
                _ => errors.add(self.model, node.clone(), exit.at.time_ns),
            };
            let common = self.facts(node, time_ns);
            let ruling = look_up(&Facts {
                is_hindered_by_fault: common.is_hindered_by_fault || awaits_system,
                exit: Some(exit.death.exit),
                is_unreachable: lost.contains(node)
                    || super::failed_restarts(self.model)
                        .any(|it| it.at < exit.at && it.not_serving.contains(node)),
                is_tracer_suspected: exit.death.is_tracer_suspected
                    && !super::log_text::reports_program_error(&exit.death.log),
                is_outside_cluster: exit.death.is_outside_cluster,
                // The faults of all nodes count, since a probe may need a quorum.
                has_failed_probe_near_fault: exit.death.probe_failed_for_s.is_some_and(|seconds| {
                    let grace_s = seconds.saturating_add(PROBE_GRACE_S);
                    let grace_ns = grace_s.saturating_mul(1_000_000_000);
                    faults.iter().any(|it| is_near(it, time_ns, grace_ns))
                }),
                has_damaged_data,
                has_io_errors: has_faulty_disk,
                errors_since_heal,
                ..common
            });
            let (index, node, log) = (exit.at.index, node.clone(), exit.death.log.clone());
            let exit = Some(exit);
            Incident {
                index,
                time_ns,
                node,
                exit,
                log,
                ruling,
                has_faulty_disk,
                is_child_exit: false,
            }
        };
        self.model.exits.iter().map(judge).collect()
    }

    /// What exits and logged failures have in common.
    fn facts(&self, node: &String, time_ns: Option<u64>) -> Facts {
        let faults_within =
            |grace_ns| self.model.faults.iter().filter(move |it| is_near(it, time_ns, grace_ns));
        let skews_clocks =
            |it: &FaultSpan| it.action.as_ref().is_some_and(|it| it.kind == FaultKind::Clock);
        Facts {
            may_stop_for_skew: self.stops_on_skew
                && faults_within(SUPERVISED_GRACE_NS).any(skews_clocks),
            is_supervised: self.supervised.nodes.contains(node),
            follows_any_fault: faults_within(u64::MAX).next().is_some(),
            is_hindered_by_fault: faults_within(SUPERVISED_GRACE_NS)
                .any(|it| self.supervised.may_hinder(it, node)),
            ..Facts::default()
        }
    }

    /// The faults of its disk that a node may answer by stopping.
    fn disk_faults_of(&self, node: &str) -> impl Iterator<Item = (&DiskFault, &FaultSpan)> + Clone {
        let failing = self.disk_faults.iter().filter(|it| it.effect != DiskEffect::Delay);
        failing.filter_map(move |it| Some((it, it.span_on(node, self.model)?)))
    }
}

impl DiskFault {
    fn grace_ns(&self) -> u64 {
        if self.is_lasting() { u64::MAX } else { DISK_GRACE_NS }
    }
}
