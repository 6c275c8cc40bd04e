//! Adapts a random plan to real nodes, whose speed and state no plan can foresee.
//!
//! A fault begins when it can take effect, and then keeps its planned length. `pace` decides when,
//! and `target` whether it needs other nodes or another fault of its class. A replacement has a new
//! id, and its first report says what it does and which planned fault it `replaces`.
//!
//! A *kind* is a fault that the user has named, or else a class. Until a kind has taken effect, its
//! faults have priority, are never dropped, and are tried again.

mod pace;
mod rest;
mod target;

use super::timetable::{begin_planned, is_replaceable};
use super::{Engine, Happened, ServiceReport, Step};
use crate::catalogue::{self, Class, Entry};
use crate::cluster::{Cluster, Skip, Speed, Stage};
use crate::fault::Fault;
use crate::plan::PlannedFault;
use crate::shape::Shape;
use rest::Rest;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use target::Obstacle;
use targets_core::environment::Environment;
use targets_core::environment::FaultFacts;
use targets_core::links::{Endpoint, NodeId};
use targets_core::vec_map::VecMap;

/// After so many attempts without effect, a kind loses its priority.
const ATTEMPTS_MAX: u32 = 3;

/// The pause before a fault without effect is tried again.
const RETRY_AFTER_MS: u64 = 200;

/// The opening isolates the leader until another has led for a moment, but no longer than this.
const FAILOVER_MS_MAX: u64 = 30_000;
const AFTER_FAILOVER_MS: u64 = 1000;

/// What the engine may change of its plan.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Adaptation {
    /// The faults that may replace another of their class.
    pub offered: Vec<&'static Entry>,
    /// The values of `--faults`. A fault that is named here is only replaced by the same fault.
    pub requested: Vec<String>,
    /// The planned length of the main phase.
    pub main_phase_ms: u64,
    /// Whether the user has set the interval or the length of faults.
    pub has_fixed_rhythm: bool,
    /// How many operations have to succeed before the first fault, and after the end of each.
    pub work_between_faults: Option<u64>,
    /// The faults that are planned to begin before this time run one at a time, in their order.
    pub opening_ms: u64,
}

/// A random fault that has not begun.
#[derive(Clone, Debug)]
struct Queued {
    planned: PlannedFault,
    entry: &'static Entry,
    /// The planned pause after the previous fault of its class.
    pause_ms: u64,
    /// Whether it repeats a fault that had no effect, whose id it has.
    is_retry: bool,
    is_opening: bool,
    /// What keeps it from beginning, and since when.
    obstacle: Option<(Obstacle, u64)>,
}

impl Queued {
    fn length_ms(&self) -> u64 {
        self.planned.stop_ms - self.planned.start_ms
    }
}

/// A random fault that has begun and is not healed yet.
#[derive(Debug)]
struct Attempt {
    fault: Queued,
    /// Whether it is part of the opening, or its kind had not taken effect before.
    is_first: bool,
    /// The leader that it isolates until another one has taken over.
    isolated_leader: Option<NodeId>,
}

/// The plan as it has become, and what was learned about the cluster.
#[derive(Debug, Default)]
pub(super) struct Schedule {
    settings: Adaptation,
    queue: Vec<Queued>,
    attempts: BTreeMap<u32, Attempt>,
    /// The faults that took effect, by id.
    effective: BTreeMap<u32, &'static Entry>,
    /// By kind, the attempts without effect.
    misses: BTreeMap<&'static str, u32>,
    /// By class: when its last fault was healed, and how long healing took.
    healed: VecMap<Class, (u64, u64)>,
    /// Links on which a fault met no traffic.
    idle_links: BTreeSet<(Endpoint, Endpoint)>,
    has_seen_leader: bool,

    rest: Rest,
    /// By how much the remaining plan has moved, because its next fault had to wait.
    delay_ms: u64,
    /// For how long hosts have been booting.
    boot_ms: u64,
}

impl Schedule {
    fn is_named(&self, entry: &Entry) -> bool {
        self.settings.requested.iter().any(|name| name == entry.name)
    }

    fn kind(&self, entry: &Entry) -> &'static str {
        if self.is_named(entry) { entry.name } else { entry.class.name() }
    }

    /// Whether the kind of this fault has yet to take effect, and is still worth trying.
    fn is_outstanding(&self, entry: &Entry) -> bool {
        let kind = self.kind(entry);
        self.misses.get(kind).is_none_or(|misses| *misses < ATTEMPTS_MAX)
            && !self.effective.values().any(|it| it.name == kind || it.class.name() == kind)
    }

    pub(super) fn has_queued_faults(&self) -> bool {
        !self.queue.is_empty()
    }

    fn finish_attempt(&mut self, id: u32, now_ms: u64) {
        let Some(Attempt { mut fault, .. }) = self.attempts.remove(&id) else { return };
        let (entry, kind) = (fault.entry, self.kind(fault.entry));
        if self.effective.contains_key(&id) {
            let healing_ms = now_ms.saturating_sub(fault.planned.stop_ms);
            self.healed.insert(entry.class, (now_ms, healing_ms));
            return;
        }
        *self.misses.entry(kind).or_default() += 1;
        let comes_again = self.queue.iter().any(|it| self.kind(it.entry) == kind);
        if self.is_outstanding(entry) && !comes_again && is_replaceable(entry) {
            let start_ms = (now_ms + RETRY_AFTER_MS).saturating_sub(self.delay_ms);
            let length_ms = fault.length_ms();
            (fault.planned.start_ms, fault.planned.stop_ms) = (start_ms, start_ms + length_ms);
            self.queue.insert(0, Queued { is_retry: true, obstacle: None, ..fault });
        }
    }
}

impl<E: Environment> Engine<E> {
    /// Lets the plan adapt to the cluster: a fault that would be late, hidden or pointless is
    /// moved, retargeted or replaced. For real time only, with a poll every few milliseconds: the
    /// gaps between polls are taken as the time that the environment needs.
    pub fn adapt(&mut self, settings: Adaptation) {
        let rest = Rest::new(settings.work_between_faults, settings.main_phase_ms);
        let mut schedule = Schedule { settings, rest, ..Schedule::default() };
        let mut stops_ms = BTreeMap::new();
        self.timetable.waiting.retain(|planned| {
            let Some(entry) = catalogue::fault(&planned.fault) else { return true };
            let previous_ms = stops_ms.insert(entry.class, planned.stop_ms);
            schedule.queue.push(Queued {
                planned: planned.clone(),
                entry,
                pause_ms: previous_ms.map_or(0, |ms| planned.start_ms.saturating_sub(ms)),
                is_retry: false,
                is_opening: planned.start_ms < schedule.settings.opening_ms,
                obstacle: None,
            });
            false
        });
        (self.schedule, self.cluster.speed) = (Some(schedule), Some(Speed::default()));
    }

    /// Whether a kind of fault of an adaptive plan has not had its turn, so that the main phase
    /// should go on.
    pub fn needs_more_time(&self) -> bool {
        let Some(schedule) = &self.schedule else { return false };
        if schedule.rest.is_hopeless(self.cluster.now_ms, schedule.settings.main_phase_ms) {
            return false;
        }
        let is_unfinished = |(id, attempt): (&u32, &Attempt)| {
            let holds = self.cluster().find(*id).is_some_and(|it| it.stage == Stage::Holding);
            attempt.is_first && (holds || !schedule.effective.contains_key(id))
        };
        schedule.attempts.iter().any(is_unfinished)
            || schedule.queue.iter().any(|it| schedule.is_owed(it))
    }

    /// Whether the main phase should go on, because the boots of hosts do not count as its time.
    pub fn makes_up_for_boots(&self) -> bool {
        let is_due = |it: &Schedule| self.cluster.now_ms < it.settings.main_phase_ms + it.boot_ms;
        self.schedule.as_ref().is_some_and(|it| it.boot_ms > 0 && is_due(it))
    }
}

impl Schedule {
    pub(super) fn begin_poll(&mut self, cluster: &mut Cluster, now_ms: u64) {
        let gap_ms = now_ms.saturating_sub(cluster.now_ms);
        cluster.speed.iter_mut().for_each(|speed| speed.begin_poll(gap_ms));
        self.boot_ms += if cluster.is_any_booting() { gap_ms } else { 0 };
        self.rest.expire(now_ms);
        self.await_failover(cluster, now_ms);
        // Otherwise the faults that have become due meanwhile would all begin at once.
        let is_due = |it: &Queued| it.planned.start_ms + self.delay_ms < now_ms;
        if self.is_holding_back() && self.queue.iter().any(is_due) {
            self.delay_ms += gap_ms;
        }
    }

    /// An isolation that ends before the failure detector fires shows nothing about a failover.
    fn await_failover(&self, cluster: &mut Cluster, now_ms: u64) {
        let limit_ms = FAILOVER_MS_MAX.min(self.settings.main_phase_ms / 2);
        for (id, Attempt { fault, isolated_leader, .. }) in &self.attempts {
            let has_same_leader = |old| cluster.leaders.current.is_none_or(|(it, _)| it == old);
            if isolated_leader.is_some_and(has_same_leader)
                && cluster.find(*id).is_some_and(|it| it.stage == Stage::Holding)
            {
                let stop_ms = (now_ms + AFTER_FAILOVER_MS).min(fault.planned.start_ms + limit_ms);
                cluster[*id].stop_ms = stop_ms.max(fault.planned.stop_ms);
            }
        }
    }

    /// Whether the main phase is extended for it. An opening may have one kind for each node.
    fn is_owed(&self, fault: &Queued) -> bool {
        fault.is_opening || self.is_outstanding(fault.entry)
    }

    pub(super) fn awaits_work(&self) -> bool {
        self.has_queued_faults() && self.rest.needs_reports()
    }

    pub(super) fn observe_service(&mut self, report: ServiceReport) {
        self.rest.observe(report);
    }

    /// Begins at most one fault: the environment may block, which makes this poll's time stale.
    pub(super) fn start_queued(&mut self, cluster: &mut Cluster) {
        if cluster.awaits_calm() {
            return;
        }
        for position in self.due_faults(cluster) {
            if self.try_to_begin(cluster, position) {
                break;
            }
        }
    }

    /// Begins a queued fault or its replacement, or gives it up. False if it keeps waiting.
    fn try_to_begin(&mut self, cluster: &mut Cluster, position: usize) -> bool {
        let mut fault = self.queue[position].clone();
        let mut is_replaced = fault.is_retry;
        if let Some(obstacle) = self.obstacle(cluster, fault.entry, &fault.planned.does) {
            let since_ms = fault.obstacle.map_or(cluster.now_ms, |(_, since_ms)| since_ms);
            self.queue[position].obstacle = Some((obstacle, since_ms));
            let (waited_ms, patience) = (cluster.now_ms - since_ms, obstacle.patience(self));
            if waited_ms < patience.before_replacing_ms {
                return false;
            }
            match self.replacement(cluster, fault.entry) {
                Some((entry, does)) => {
                    (fault.entry, fault.planned.does, is_replaced) = (entry, does, true);
                    entry.name.clone_into(&mut fault.planned.fault);
                }
                // Traffic may only be sparse.
                None if obstacle == Obstacle::NoTraffic => {}
                None if waited_ms < patience.before_giving_up_ms => return false,
                None => {
                    self.queue.remove(position);
                    self.misses.insert(self.kind(fault.entry), ATTEMPTS_MAX);
                    give_up_queued(cluster, fault, obstacle);
                    return true;
                }
            }
        }
        self.queue.remove(position);
        let (is_first, length_ms) = (self.is_owed(&fault), fault.length_ms());
        let planned = &mut fault.planned;
        (planned.start_ms, planned.stop_ms) = (cluster.now_ms, cluster.now_ms + length_ms);
        let mut seen = Value::Null;
        if is_replaced {
            (seen["does"], seen["length_ms"]) = (json!(planned.does), length_ms.into());
            seen["replaces"] = std::mem::replace(&mut planned.id, cluster.next_id()).into();
        }
        let awaits_failover = fault.is_opening && planned.does == Fault::Partition(Shape::Leader);
        let isolated_leader = cluster.running_leader().filter(|_| awaits_failover).map(|it| it.0);
        begin_planned(cluster, planned.clone(), seen, None);
        self.attempts.insert(fault.planned.id, Attempt { fault, is_first, isolated_leader });
        true
    }

    /// The main phase is over: reports the faults that were waiting for something.
    pub(super) fn drop_queued(&mut self, cluster: &mut Cluster) {
        for fault in std::mem::take(&mut self.queue) {
            if let Some((obstacle, _)) = fault.obstacle {
                give_up_queued(cluster, fault, obstacle);
            }
        }
    }

    /// Learns from the reports of this poll.
    pub(super) fn learn(&mut self, cluster: &Cluster) {
        self.has_seen_leader |= cluster.leaders.current.is_some();
        for happened in &cluster.outbox.happened {
            let Happened::Fault { id, step, seen, .. } = happened else { continue };
            if matches!(step, Step::Healed | Step::HealFailed) && self.attempts.contains_key(id) {
                self.rest.begin(cluster.now_ms);
            }
            let Some(Attempt { fault, .. }) = self.attempts.get(id) else { continue };
            match step {
                Step::Asked => {}
                Step::Installed => _ = self.effective.insert(*id, fault.entry),
                Step::Indeterminate => {
                    self.effective.remove(id);
                    let layer = fault.planned.does.layer(cluster.environment.nodes());
                    let idle = layer.iter().filter(|_| FaultFacts::of(seen).had_no_traffic());
                    let links = idle.flat_map(targets_core::links::LinkMatrix::touched);
                    self.idle_links.extend(links.map(|(from, to, _)| (from, to)));
                }
                Step::Skipped | Step::Healed | Step::HealFailed => {
                    self.finish_attempt(*id, cluster.now_ms);
                }
            }
        }
        if !cluster.is_in_main_phase() {
            self.queue.clear();
        }
    }
}

fn give_up_queued(cluster: &mut Cluster, fault: Queued, obstacle: Obstacle) {
    // The history has the outcome of the first attempt.
    if !fault.is_retry {
        let left_out = obstacle != Obstacle::Hidden;
        let seen = FaultFacts { left_out, ..FaultFacts::omission(obstacle.reason()) }.to_evidence();
        let refusal = Skip { text: obstacle.to_string(), seen };
        begin_planned(cluster, fault.planned, Value::Null, Some(refusal));
    }
}
