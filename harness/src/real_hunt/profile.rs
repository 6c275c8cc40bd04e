//! What calibration finds out about a system, and the faults that follow from it. Pure.

use super::symptom::Cause;
use crate::case::TestCase;
use crate::exit::Failure;
use crate::run::trial::events::EventsFile;
use nemesis::catalogue::{self, Class, Entry, FAULTS};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use targets::events::Event;

/// In `--faults` of a hunt: what it injects by itself.
pub(crate) const DEFAULT_FAULTS: &str = "default";

/// Faults of hunts that are steps, and have no entry in the catalogue.
pub(crate) const DAMAGE_FAULTS: [&str; 2] = ["flip-bit", "truncate"];

/// No election is assumed to be quicker.
const FAILOVER_MS_MIN: u64 = 500;

/// Calibration waits so long for a new leader.
pub(super) const FAILOVER_MS_MAX: u64 = 45_000;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Profile {
    /// The faults that cases may have.
    pub(crate) faults: Vec<String>,
    /// The faults that each value of `--faults` stands for, except `default`.
    pub(crate) requested: BTreeMap<String, Vec<String>>,
    /// About faults that were left out, because the environment does not support them.
    pub(crate) warnings: Vec<String>,
    /// The nodes that get faults.
    pub(crate) victims: usize,
    pub(crate) has_leader: bool,
    pub(crate) is_exclusive: bool,
    /// How long clients work before the first fault.
    pub(crate) warm_up_ms: u64,
    /// How long a killed node takes to be ready.
    pub(crate) startup_ms: u64,
    /// How long the cluster takes to replace its leader, or to accept writes after a restart.
    pub(crate) failover_ms: u64,
}

impl Profile {
    /// From a run without faults. `asked` are the values of `--faults`.
    pub(crate) fn new(
        request: &TestCase,
        asked: &[String],
        seen: &EventsFile,
        has_leader: bool,
    ) -> Result<Self, Failure> {
        let roster = request.roster();
        let victims = roster.victims().len();
        let is_supported = |name: &str| seen.supported_faults.iter().any(|it| it == name);
        let fits = |entry: &&Entry| {
            usize::from(entry.min_nodes) <= victims
                && (has_leader || !entry.needs_leader())
                && (entry.class != Class::Members || request.target.system.changes_members())
        };
        let is_default = |entry: &&Entry| match seen.is_existing_service {
            true => entry.mixed,
            // Few systems claim to survive a monotonic clock that jumps, or bits that flip behind
            // the checksum of TCP.
            false => {
                !entry.only_by_name
                    && entry.bounded_clocks()
                    && (entry.class != Class::Corrupt || !roster.is_users_system)
            }
        };
        let (mut faults, mut requested) = (Vec::<String>::new(), BTreeMap::new());
        let mut dropped = BTreeMap::<&str, Vec<&str>>::new();
        for name in asked.iter().filter(|name| *name != "none") {
            let entries = match catalogue::fault(name) {
                Some(entry) => vec![entry],
                None if name == DEFAULT_FAULTS => FAULTS.iter().filter(is_default).collect(),
                None => catalogue::members(name),
            };
            let fitting = entries.iter().copied().filter(fits).map(|it| it.name);
            let (mut names, others): (Vec<&str>, Vec<_>) = fitting.partition(|it| is_supported(it));
            // Only containers have a CPU limit, so its absence is no fault of the set-up.
            let is_pace = |it: &str| catalogue::fault(it).is_some_and(|it| it.class == Class::Pace);
            let is_expected = |it: &str| name == DEFAULT_FAULTS && is_pace(it);
            for other in others.into_iter().filter(|it| !is_expected(it)) {
                let reason = seen.unsupported_faults.get(other).map_or("", String::as_str);
                dropped.entry(reason).or_default().push(other);
            }
            if name == DEFAULT_FAULTS && !seen.is_existing_service {
                names.extend(roster.commands.keys().map(String::as_str));
                names.extend(is_supported("restart").then_some("restart"));
                names.extend(
                    (is_supported("upgrade") && !roster.upgradable.is_empty()).then_some("upgrade"),
                );
            } else if DAMAGE_FAULTS.contains(&name.as_str()) {
                // Only a minority's files, and only on disks of the run.
                names.extend((victims >= 3 && is_supported("power-one")).then_some(name.as_str()));
            } else if entries.is_empty() {
                names.push(name);
            }
            if names.is_empty() && !request.spec.allow_missing_faults {
                return Err(Failure::SetUp(format!(
                    "--faults {name}: not supported by this environment, its grants, or a cluster \
                     of {victims} nodes\nsee: tribunal list faults, tribunal doctor"
                )));
            }
            let names: Vec<String> = names.into_iter().map(String::from).collect();
            if name != DEFAULT_FAULTS && !names.is_empty() {
                requested.insert(name.clone(), names.clone());
            }
            faults.extend(names);
        }
        faults.sort();
        faults.dedup();
        let (is_exclusive, failover_ms) = (seen.is_exclusive, 4 * FAILOVER_MS_MIN);
        let warning = |(reason, names): (&str, Vec<&str>)| {
            format!("{reason}\nnot injected for that reason: {}", names.join(", "))
        };
        Ok(Self {
            faults,
            requested,
            warnings: dropped.into_iter().map(warning).collect(),
            victims,
            has_leader,
            is_exclusive,
            warm_up_ms: 1000,
            startup_ms: 1000,
            failover_ms,
        })
    }

    /// The values of `--faults` that none of these faults stands for.
    pub(crate) fn untested(&self, observed: &BTreeMap<String, u64>) -> Vec<&str> {
        // A step has a verb for a name, and counts for its class.
        let counts_for = |seen: &String, name: &String| {
            seen == name
                || catalogue::fault(seen).is_none()
                    && Cause::new(seen, false).class == Cause::new(name, false).class
        };
        let is_tested = |name: &String| observed.keys().any(|seen| counts_for(seen, name));
        let untested = self.requested.iter().filter(|(_, names)| !names.iter().any(is_tested));
        untested.map(|(value, _)| value.as_str()).collect()
    }

    pub(crate) fn allows(&self, name: &str) -> bool {
        self.faults.iter().any(|it| it == name)
    }

    fn allows_class(&self, class: Class) -> bool {
        self.faults.iter().filter_map(|name| catalogue::fault(name)).any(|it| it.class == class)
    }

    /// The steps of the run that measures failover; nothing if no fault can cause one.
    pub(crate) fn failover_steps(&self) -> Option<String> {
        let mut verbs = self.actions().into_iter().filter(|action| !action.ends_with(" all"));
        let verb = verbs.next().filter(|_| self.has_leader && self.victims > 1)?;
        Some(format!(
            "wait {}ms; {verb} the leader; wait for a new leader within {FAILOVER_MS_MAX}ms; \
             heal; wait 2s; end",
            self.warm_up_ms
        ))
    }

    /// The same for start-up.
    pub(crate) fn startup_steps(&self) -> Option<String> {
        // Without a known leader, only a restart of all nodes is sure to cause an election.
        let all = !self.has_leader && self.allows("kill-all");
        let (victim, rest_s) = if all && self.victims > 1 { ("all", 6) } else { ("any", 2) };
        self.allows_class(Class::Kill).then(|| {
            format!("wait {}ms; kill {victim}; heal; wait {rest_s}s; end", self.warm_up_ms)
        })
    }

    pub(crate) fn set_failover_ms(&mut self, measured_ms: u64) {
        self.failover_ms = measured_ms.max(FAILOVER_MS_MIN);
    }

    /// What steps can do to a node or to all.
    pub(crate) fn actions(&self) -> Vec<&'static str> {
        let is_cluster = self.victims > 1;
        let actions = [
            ("kill", self.allows_class(Class::Kill)),
            ("isolate", self.allows_class(Class::Partition)),
            ("pause", is_cluster && self.allows_class(Class::Pause)),
            ("power-off", self.allows_class(Class::Power)),
            ("kill all", is_cluster && self.allows("kill-all")),
            ("power-off all", is_cluster && self.allows("power-all")),
        ];
        actions.into_iter().filter(|(_, is_allowed)| *is_allowed).map(|(name, _)| name).collect()
    }

    /// What can be done at an event.
    pub(crate) fn actions_at(&self, event: &Event, while_starting: bool) -> Vec<&'static str> {
        let mut actions = self.actions();
        // A node that is not ready has no traffic to lose.
        actions.retain(|action| !while_starting || ["kill", "power-off"].contains(action));
        if let Some(pause) = actions.iter_mut().find(|it| **it == "pause" && event.is_of_file()) {
            *pause = "hold";
        }
        actions.extend((event.can_fail() && self.allows("disk-errors")).then_some("fail"));
        actions
    }
}
