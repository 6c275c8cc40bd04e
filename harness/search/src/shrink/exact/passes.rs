//! The passes of a shrink, each of which takes one kind of thing away.
//!
//! ```text
//!   while a generator draws the operations     shorten, faults, options, nodes, load
//!   once they are written down                 operations, faults, nodes, clients, windows, gaps,
//!                                              calm, again and again until nothing changes
//!   in the end                                 plain values, round times, no pointless flags
//! ```
//!
//! A generator comes first because it adapts: with another seed another node leads, and it asks
//! that one. A script asks whom it asks. So the run is made short and quiet while operations are
//! still drawn, and only what is left is written down and taken apart.

use super::ExactShrinker;
use crate::analysis::observation::Observation;
use crate::shrink::ddmin::{Removals, minimize};
use crate::shrink::edit::{self, MS};
use crate::shrink::found::{Found, evidence_ends_ns};
use crate::shrink::timeline::{self, Window, windows};
use harness_case::{RunPart, ScriptedOp, TestCase};
use nemesis::scenario::Scenario;
use std::time::Duration;
use targets_core::links::NodeId;
use targets_core::system::TargetOption;
use workloads::eventual::EVENTUAL;

/// Undisturbed time that is left before the first fault, in milliseconds, the least first.
const LEADS_MS: [u64; 3] = [100, 500, 1000];

/// Idle time below this is not worth a run, in milliseconds.
const GAP_MS: u64 = 20;

/// A window below this is short enough, in milliseconds.
const WINDOW_MS: u64 = 100;

/// Rates, numbers of clients and counts that are tried, the least first.
const RATES_PER_S: [u32; 6] = [2, 5, 10, 20, 40, 80];
const CLIENTS: [u32; 5] = [1, 2, 3, 5, 8];
const COUNTS: [u32; 6] = [2, 3, 5, 8, 12, 20];

/// The units of options that count operations until something happens: the fewer that takes, the
/// fewer a run needs.
const COUNTING_UNITS: [&str; 2] = ["entries", "records"];

/// Settling times that are tried, in milliseconds, the least first.
const SETTLES_MS: [u64; 3] = [0, 200, 1000];

/// What everything together should come down to: more than this a person does not want to read.
pub(super) const OPERATIONS_GOAL: usize = 10;
/// Faults likewise.
pub(super) const FAULTS_GOAL: usize = 3;

impl ExactShrinker<'_> {
    /// Fewer operations and clients for a simulated program, or else a lighter load.
    pub(in crate::shrink) fn reduce_requests(&mut self) {
        if can_be_scripted(&self.best().case, &self.best().judgement.checker) {
            self.script();
        }
        if self.best().case.operations.is_none() {
            self.effort = 3;
            return self.load();
        }
        self.operations();
        self.clients();
    }

    pub(super) fn count_less_if_large(&mut self) {
        if self.best().done.len() > OPERATIONS_GOAL {
            self.count_less(|_| true);
        }
    }

    /// A shorter main phase, and one that begins later.
    pub(super) fn shorten(&mut self) {
        while let Some(end_ns) = evidence_ends_ns(self.best()) {
            let end_ms = end_ns.div_ceil(MS) + 1;
            if end_ms >= time_ms(&self.best().case) {
                break;
            }
            let case = edit::ends_at(&self.best().case, end_ms);
            if self.first_of(&[case]).is_none() {
                break;
            }
        }
        loop {
            let case = &self.best().case;
            let first_ms = windows(case).iter().map(|planned| planned.start_ms).min().unwrap_or(0);
            let leads = LEADS_MS.iter().filter(|lead| **lead < first_ms);
            let mut cases: Vec<TestCase> =
                leads.map(|lead| edit::earlier(case, 0, first_ms - lead)).collect();
            let time_ms = time_ms(case);
            let parts = [time_ms / 4, time_ms / 2, time_ms * 3 / 4];
            let parts = parts.into_iter().filter(|part| *part > 1000);
            for part_ms in parts {
                cases.push(edit::ends_at(case, part_ms));
                cases.push(edit::earlier(case, 0, time_ms - part_ms));
            }
            if cases.is_empty() || self.first_of(&cases).is_none() {
                return;
            }
        }
    }

    /// Gives the faults of scenarios the times and the nodes that they had, so that other passes
    /// can edit them. A case that does not fail like that keeps its scenarios.
    pub(super) fn fix_fault_times(&mut self, original: &Observation) {
        let mut case = self.best().case.clone();
        // A branch repeats only after exactly the same run.
        if let Some(history) = &original.history
            && case.spec.branch.is_empty()
            && !case.scenarios().is_empty()
        {
            if case.scenarios().iter().any(Scenario::has_end) {
                case.spec.time = Duration::from_millis(original.main_ms.max(1));
            }
            edit::with_only(&case, timeline::injected(&case, history))
                .and_then(|it| self.first_of(&[it]));
        }
    }

    /// Fewer faults.
    pub(super) fn faults(&mut self) {
        minimize(&windows(&self.best().case), |removals: &Removals<'_, Window>| {
            self.first(removals.count(), |best, number| {
                Some(edit::with_windows(&best.case, removals.without(number)))
            })
        });
    }

    /// No options but those that are needed, and those that count as low as possible.
    pub(super) fn options(&mut self) {
        // Times depend on each other: a correct system may fail if its heartbeats come less often
        // than its elections time out.
        let (times, others): (Vec<&TargetOption>, Vec<_>) =
            self.best().case.target.options.iter().partition(|it| it.takes == "milliseconds");
        for group in std::iter::once(&times[..]).chain(others.chunks(1)) {
            let of_group = |option: &String| group.iter().any(|it| sets(option, it.name));
            if self.best().case.spec.options.iter().any(of_group) {
                let case = edit::with_args(&self.best().case, |args| {
                    args.options.retain(|option| !of_group(option));
                });
                case.and_then(|case| self.first_of(&[case]));
            }
        }
        let needed = self.best().case.spec.options.clone();
        self.count_less(|name| needed.iter().any(|option| sets(option, name)));
    }

    /// Lower counts until something happens, for the options with these names.
    fn count_less(&mut self, is_wanted: impl Fn(&str) -> bool) {
        let options = self.best().case.target.options.iter();
        let options = options.filter(|it| COUNTING_UNITS.contains(&it.takes) && is_wanted(it.name));
        for name in options.map(|it| it.name) {
            let now = self.best().case.options.iter().rfind(|it| it.0 == name);
            let now = now.and_then(|(_, value)| value.parse().ok()).unwrap_or(u32::MAX);
            self.with_each(COUNTS.into_iter().filter(|count| *count < now), |args, count| {
                args.options.retain(|option| !sets(option, name));
                args.options.push(format!("{name}={count}"));
            });
        }
    }

    /// Fewer nodes, of which any may stay.
    pub(super) fn nodes(&mut self) {
        for fewer in 1..self.best().case.spec.nodes {
            let subsets = subsets(self.best().case.spec.nodes, fewer);
            let tried = self
                .first(subsets.len(), |best, number| edit::on_nodes(&best.case, &subsets[number]));
            if tried.is_some() {
                return;
            }
        }
    }

    /// Fewer operations a second, on fewer keys, by fewer clients.
    pub(super) fn load(&mut self) {
        let rate = self.best().case.rate_per_s();
        let rates = RATES_PER_S.into_iter().filter(|lower| *lower < rate || rate == 0);
        self.with_each(rates, |args, rate| args.rate = Some(rate));
        if self.best().case.spec.keys != Some(1) {
            self.with_each([1], |args, keys| args.keys = Some(keys));
        }
        let clients = self.best().case.spec.clients;
        let fewer = CLIENTS.into_iter().filter(|fewer| *fewer < clients);
        self.with_each(fewer, |args, clients| args.clients = clients);
    }

    fn with_each(
        &mut self,
        values: impl IntoIterator<Item = u32>,
        set: impl Fn(&mut harness_config::CaseSpec, u32),
    ) {
        let with = |value| edit::with_args(&self.best().case, |args| set(args, value));
        let cases: Vec<TestCase> = values.into_iter().filter_map(with).collect();
        if !cases.is_empty() {
            self.first_of(&cases);
        }
    }

    /// What was drawn is written down.
    pub(super) fn script(&mut self) {
        let case = edit::with_operations(&self.best().case, self.best().operations());
        self.first_of(&[case]);
    }

    /// Fewer operations: those of the evidence alone, or of its keys; then one after the other,
    /// those of the evidence last.
    pub(super) fn operations(&mut self) {
        if self.best().case.operations.is_none() {
            return;
        }
        let done = &self.best().done;
        let interface = self.best().case.workload.interface;
        let keys_of = |op: &ScriptedOp| interface.keys(op.key, &op.value);
        let keys: Vec<Vec<i64>> =
            done.iter().filter(|done| done.evidence).map(|done| keys_of(&done.op)).collect();
        // Operations that name no key are about the same thing.
        let is_related = |op: &ScriptedOp| {
            let own = keys_of(op);
            let share = |keys: &Vec<i64>| *keys == own || keys.iter().any(|key| own.contains(key));
            keys.iter().any(share)
        };
        let evidence = |part: Option<RunPart>| -> Vec<ScriptedOp> {
            let wanted = done.iter().filter(|done| {
                done.evidence || (part != Some(done.op.part) && is_related(&done.op))
            });
            wanted.map(|done| done.op.clone()).collect()
        };
        let alone: Vec<ScriptedOp> =
            done.iter().filter(|done| done.evidence).map(|done| done.op.clone()).collect();
        let fewer = [
            alone,
            evidence(Some(RunPart::FinalReads)),
            evidence(Some(RunPart::Main)),
            evidence(None),
        ];
        // A user's checker may take a missing final read for lost data.
        let keeps_reads = self.best().case.workload.has_user_operations;
        let is_fixed = |op: &ScriptedOp| keeps_reads && op.part == RunPart::FinalReads;
        let cases: Vec<TestCase> = fewer
            .into_iter()
            .filter(|operations| operations.len() < done.len() && !keeps_reads)
            .map(|operations| edit::with_operations(&self.best().case, operations))
            .collect();
        if !cases.is_empty() {
            self.first_of(&cases);
        }
        // An operation is told by its place in the script as it is now.
        let mut places: Vec<usize> = (0..self.best().done.len()).collect();
        let mut now = places.clone();
        let fixed: Vec<usize> =
            places.extract_if(.., |place| is_fixed(&self.best().done[*place].op)).collect();
        places.sort_by_key(|place| self.best().done[*place].evidence);
        minimize(&places, |removals: &Removals<'_, usize>| {
            let number = self.first(removals.count(), |best, number| {
                let kept = [removals.without(number), fixed.clone()].concat();
                let left = best.done.iter().zip(&now).filter(|(_, place)| kept.contains(place));
                let left = left.map(|(done, _)| done.op.clone()).collect();
                Some(edit::with_operations(&best.case, left))
            })?;
            let kept = [removals.without(number), fixed.clone()].concat();
            now.retain(|place| kept.contains(place));
            assert_eq!(now.len(), self.best().done.len(), "all of a script is done");
            Some(number)
        });
    }

    /// As few clients as can do what is left.
    pub(super) fn clients(&mut self) {
        if self.best().case.operations.is_none() {
            return;
        }
        let clients = self.best().case.spec.clients;
        let fewer = edit::on_few_clients(&self.best().case, &self.best().done);
        if let Some(fewer) = fewer.filter(|case| case.spec.clients < clients) {
            self.first_of(&[fewer]);
        }
    }

    /// Faults that do less.
    pub(super) fn simpler_faults(&mut self) {
        self.replace_each_fault(Window::simpler);
    }

    /// Faults that begin later or end earlier.
    pub(super) fn windows(&mut self) {
        self.replace_each_fault(|window| {
            let length_ms = window.stop_ms - window.start_ms;
            let part = |(from, to): (u64, u64)| {
                let mut part = window.clone();
                part.start_ms = window.start_ms + length_ms * from / 4;
                part.stop_ms = window.start_ms + length_ms * to / 4;
                part
            };
            let quarters = [(0, 1), (0, 2), (2, 4), (0, 3)].into_iter();
            quarters.filter(|_| length_ms >= WINDOW_MS).map(part).collect()
        });
    }

    /// Replaces each fault by one of its variants, for as long as the case still fails.
    fn replace_each_fault(&mut self, variants: impl Fn(&Window) -> Vec<Window>) {
        let mut place = 0;
        while let all = windows(&self.best().case)
            && place < all.len()
        {
            let with = |variant| {
                let mut all = all.clone();
                all[place] = variant;
                edit::with_windows(&self.best().case, all)
            };
            let cases = Vec::from_iter(variants(&all[place]).into_iter().map(with));
            if cases.is_empty() || self.first_of(&cases).is_none() {
                place += 1;
            }
        }
    }

    /// Less time in which nothing begins or ends.
    pub(super) fn gaps(&mut self) {
        let mut place = 0;
        let mut moments = moments(&self.best().case);
        while let Some(pair) = moments.get(place..place + 2) {
            let (from_ms, gap_ms) = (pair[0], pair[1] - pair[0]);
            let shorter = [gap_ms, gap_ms * 3 / 4, gap_ms / 2, gap_ms / 4]
                .map(|by_ms| edit::earlier(&self.best().case, from_ms, by_ms));
            if gap_ms < GAP_MS || self.first_of(&shorter).is_none() {
                place += 1;
                continue;
            }
            let now = self::moments(&self.best().case);
            // An operation whose thread is not free any earlier stays where it is.
            if now.last() >= moments.last() {
                place += 1;
            }
            moments = now;
        }
    }

    /// No waiting before the final reads, and links and disks that always take as long. Nodes that
    /// only have to agree in the end keep the time that they have for it.
    pub(super) fn calm(&mut self) {
        let case = &self.best().case;
        let (settle, has_to_wait) = (case.spec.settle, case.claim == EVENTUAL);
        let settles = SETTLES_MS.map(Duration::from_millis).into_iter();
        let shorter = settles.filter(|shorter| *shorter < settle && !has_to_wait);
        let with = |settle| edit::with_args(&self.best().case, |args| args.settle = settle);
        let shorter: Vec<TestCase> = shorter.filter_map(with).collect();
        if !shorter.is_empty() {
            self.first_of(&shorter);
        }
        let constant = |(low, high): (u32, u32)| {
            let middle = low + (high - low) / 2;
            (middle, middle)
        };
        let args = &self.best().case.spec;
        let (link, sync) = (args.link_delay, args.sync_delay);
        let choices =
            [(constant(link), constant(sync)), (constant(link), sync), (link, constant(sync))];
        let choices = choices.into_iter().filter(|choice| *choice != (link, sync));
        let with = |(link, sync)| {
            edit::with_args(&self.best().case, |args| {
                args.link_delay = link;
                args.sync_delay = sync;
            })
        };
        let calmer: Vec<TestCase> = choices.filter_map(with).collect();
        if !calmer.is_empty() {
            self.first_of(&calmer);
        }
    }

    /// Numbers that are easy to read.
    pub(super) fn plain(&mut self) {
        self.oracle.release_reserve();
        for step_ms in [100, 50, 10, 1] {
            let case = edit::with_round_times(&self.best().case, step_ms);
            if self.first_of(&[case]).is_some() {
                break;
            }
        }
        if let Some(case) = edit::with_plain_values(&self.best().case) {
            self.first_of(&[case]);
        }
        if let Some(case) = edit::without_pointless_flags(&self.best().case) {
            self.first_of(&[case]);
        }
    }
}

fn time_ms(case: &TestCase) -> u64 {
    case.spec.time.as_millis() as u64
}

/// When something begins or ends in the main phase, in milliseconds, in order; first, its own
/// beginning.
fn moments(case: &TestCase) -> Vec<u64> {
    let main = case.operations.iter().flatten().filter(|op| op.part == RunPart::Main);
    let mut moments: Vec<u64> = main.map(|op| op.at_ns / MS).collect();
    moments.extend(windows(case).iter().flat_map(|one| [one.start_ms, one.stop_ms]));
    moments.push(0);
    moments.sort_unstable();
    moments
}

/// Whether a `NAME=VALUE` sets the option of this name.
fn sets(option: &str, name: &str) -> bool {
    option.split_once('=').is_some_and(|(set, _)| set == name)
}

/// Choices of so many of the nodes, in order. A large cluster has too many, so only those of
/// consecutive nodes are listed, with the first node following the last.
fn subsets(nodes: u8, size: u8) -> Vec<Vec<NodeId>> {
    const EXHAUSTIVE_NODES_MAX: u8 = 9;
    if nodes > EXHAUSTIVE_NODES_MAX {
        let beginning_at = |first: u8| {
            let is_member = |node: &u8| (node + nodes - first) % nodes < size;
            (0..nodes).filter(is_member).map(NodeId).collect()
        };
        return (0..nodes).map(beginning_at).collect();
    }
    let masks = (0..1_u32 << nodes).filter(|mask| mask.count_ones() == u32::from(size));
    let members = |mask: u32| (0..nodes).filter(move |node| mask & (1 << node) != 0).map(NodeId);
    masks.map(|mask| members(mask).collect()).collect()
}

/// What a person sees of a case.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Size {
    operations: usize,
    faults: usize,
    nodes: u8,
    clients: u32,
    main_ms: u64,
}

impl Size {
    pub(super) fn of(found: &Found) -> Self {
        let args = &found.case.spec;
        Self {
            operations: found.done.len(),
            faults: windows(&found.case).len(),
            nodes: args.nodes,
            clients: args.clients,
            main_ms: time_ms(&found.case),
        }
    }

    /// What has become less, in words.
    pub(super) fn compared_with(&self, after: &Self) -> Option<String> {
        let changes = [
            ("operations", self.operations as u64, after.operations as u64),
            ("faults", self.faults as u64, after.faults as u64),
            ("nodes", self.nodes.into(), after.nodes.into()),
            ("clients", self.clients.into(), after.clients.into()),
            ("main phase in ms", self.main_ms, after.main_ms),
        ];
        let changed = changes.into_iter().filter(|(_, before, after)| before != after);
        let words: Vec<String> =
            changed.map(|(what, before, after)| format!("{what} {before} -> {after}")).collect();
        (!words.is_empty()).then(|| words.join(", "))
    }
}

/// Whether a script may replace the generated operations of a program that fails this check.
fn can_be_scripted(case: &TestCase, check: &str) -> bool {
    // A script has no preparation, without which a correct system could fail.
    let is_prepared = case.phases().is_ok_and(|phases| phases.are_prepared());
    // Without a steady load, an outage seems longer than it is.
    let needs_load = [checkers::recovery::CHECKER, "progress"].contains(&check);
    !is_prepared && !needs_load
}

#[cfg(test)]
mod tests {
    use super::can_be_scripted;
    use harness_case::{CaseDraft, workload};

    #[test]
    fn operations_stay_generated_after_a_preparation_and_for_an_outage() {
        let mut case = CaseDraft::parse(["raft"]).unwrap().resolve().unwrap();
        let checks = ["linearizable", "progress", "recovery"];
        assert_eq!(checks.map(|check| can_be_scripted(&case, check)), [true, false, false]);
        case.workload = workload("commands").unwrap();
        for (command, is_scripted) in [("first_setup", false), ("anytime_check", true)] {
            let commands = format!(r#"["main/parallel_driver_a", "main/{command}"]"#);
            case.workload_options = vec![("commands", commands)];
            assert_eq!(can_be_scripted(&case, "assertions"), is_scripted, "{command}");
        }
    }
}
