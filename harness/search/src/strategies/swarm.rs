//! Random configurations: from one seed every flag of a run.
//!
//! Swarm testing (Groce et al., ISSTA 2012): a run that enables everything finds less than many
//! runs that each enable a random subset, because features hide one another. A cluster whose leader
//! is killed every second never fills a log; one that is never killed never recovers one. So every
//! knob is drawn, each from a stream of its own, and what the user pins stays pinned without
//! changing what the other knobs draw.
//!
//! ```text
//!   case seed --+-- "swarm nodes"  --> 5
//!               +-- "swarm faults" --> how many classes, which, which names of each
//!               +-- ...            --> tribunal run raft --on sim --seed S --nodes 5 ...
//! ```
//!
//! Left out on purpose: faults that no protocol survives (they are in no group), faults for which
//! there are too few nodes, and clocks without bounds where reads rely on clocks.
//!
//! Pure: the same seed and pins give the same words on every machine; no floating point.

use super::{Knowledge, Measure, Proposal, Strategy};
use crate::analysis::symptom::Cause;
use crate::space::profile::Profile;
use harness_case::backends::Selection;
use harness_case::{CaseDraft, TestCase};
use harness_config::exit::Failure;
use harness_config::system_file::SystemUnderTest;
use harness_config::{CaseSpec, PartialSpec};
use nemesis::catalogue::{Class, Entry, FAULTS};
use nemesis::registry::{self, FaultSelection, Hunted};
use std::time::Duration;
use targets_bundled::catalogue::{Interface, PlantedBug, Target};
use targets_core::environment::Capabilities;
use targets_core::seed::{Seed, Stream};
use targets_core::system::Draw;
use workloads::catalogue::{that_fit, workload};

/// So many cases are validated before the first one runs.
const CHECKED_FIRST: u64 = 64;

struct Swarm {
    system: SystemUnderTest,
    given: PartialSpec,
}

pub(super) fn create(base: &CaseDraft, given: &PartialSpec) -> Result<Box<dyn Strategy>, Failure> {
    // One case is not enough: whether there is time for faults matters only to one that has some.
    (0..CHECKED_FIRST).try_for_each(|seed| draw_case(base.system, given, seed).map(drop))?;
    Ok(Box::new(Swarm { system: base.system, given: given.clone() }))
}

impl Strategy for Swarm {
    fn calibrate(
        &self,
        _: &Measure<'_>,
        _: &super::CountRun<'_>,
        _: &dyn Fn(&Profile),
    ) -> Result<Option<Profile>, Failure> {
        let Some(values) = &self.given.faults else { return Ok(None) };
        // Nothing is measured, but each fault that was asked for has to take effect in some case.
        let mut profile = Profile::default();
        for value in FaultSelection::parse(values, &[]).iter().flat_map(FaultSelection::requested) {
            let mut names = Vec::from_iter(registry::members(value).map(|it| it.name.to_owned()));
            names.extend(value.contains('@').then(|| value.clone()));
            if !names.is_empty() {
                profile.requested.insert(value.clone(), names);
            }
        }
        Ok(Some(profile))
    }

    fn propose(&self, seed: Seed, _: &mut Knowledge, _: &[Cause]) -> Result<Proposal, Failure> {
        Ok(Proposal { case: draw_case(self.system, &self.given, seed.0)?, row: None })
    }
}

/// The given settings, with the options that tell the bug from a design that breaks its claim.
fn with_settings_of(target: &Target, bug: Option<&PlantedBug>, given: &PartialSpec) -> PartialSpec {
    let mut pinned = given.clone();
    if let (Some(_), Some(bug)) = (target.breaks_claim, bug) {
        let words: Vec<&str> = bug.exposed_by.split_whitespace().collect();
        let settings = words.windows(2).filter(|pair| pair[0] == "--set");
        pinned.options.get_or_insert_default().splice(0..0, settings.map(|it| it[1].to_owned()));
    }
    pinned
}

/// The seed of the case at this index: any shard and any order gives the same cases. It fits into
/// 53 bits, so that every reader of JSON keeps it.
pub fn case_seed(base: u64, index: u64) -> u64 {
    Seed(base).stream(&format!("case {index}")).draw() >> 11
}

/// The simulated run that a case's seed stands for.
pub fn draw_case(
    system: SystemUnderTest,
    given: &PartialSpec,
    case_seed: u64,
) -> Result<TestCase, Failure> {
    let bug = given.bug.iter().flatten().next().map(|name| harness_case::bug(system.target, name));
    let drawn = draw(system.target, bug.transpose()?, given, case_seed);
    // The draw has combined these with its own.
    let others = PartialSpec { faults: None, options: None, seed: None, ..given.clone() };
    CaseDraft { system, spec: others.over(drawn.into()).complete() }.resolve()
}

/// Whether the workload of a hunt has this option. An unknown workload is refused later.
fn has_option(target: &Target, pinned: &PartialSpec, option: &str) -> bool {
    let asked = pinned.workload.as_deref().and_then(workload);
    asked.or_else(|| that_fit(target).first().copied()).is_some_and(|asked| asked.has(option))
}

/// Every flag that decides a case.
pub(crate) fn draw(
    target: &Target,
    bug: Option<&PlantedBug>,
    pinned: &PartialSpec,
    case_seed: u64,
) -> CaseSpec {
    let pinned = &with_settings_of(target, bug, pinned);
    let selection = pinned.faults.as_ref().and_then(|it| FaultSelection::parse(it, &[]).ok());
    let knobs = Knobs { seed: Seed(case_seed), target, pinned, selection };
    let options = knobs.options();
    let mut args = CaseSpec { on: Selection::simulator().to_string(), ..CaseSpec::default() };
    args.seed = Some(case_seed);
    args.bug = bug.map(|bug| bug.name.to_owned());
    args.workload = pinned.workload.clone().unwrap_or(args.workload);
    args.nodes = knobs.nodes();
    args.clients = knobs.clients();
    args.rate = Some(knobs.rate());
    if has_option(target, pinned, "keys") {
        args.keys = Some(knobs.stream("keys").spread(1, 8) as u32);
    }
    if has_option(target, pinned, "ops-per-key") {
        args.ops_per_key = knobs.ops_per_key();
    }
    if has_option(target, pinned, "mix") {
        args.mix = knobs.mix();
    }
    args.ask = knobs.ask(args.nodes);
    args.time = Duration::from_millis(knobs.time_ms());
    args.op_timeout = Duration::from_millis(knobs.stream("op-timeout").spread(200, 2000));
    // Beyond 5 ms a clear link can no longer be told from one that a fault still slows down.
    args.link_delay = micros(&mut knobs.stream("link-delay"), (50, 1200), 4);
    args.sync_delay = micros(&mut knobs.stream("sync-delay"), (50, 4000), 8);
    let drawn = options.iter().map(|(name, value)| format!("{name}={value}"));
    args.options = drawn.chain(pinned.options.iter().flatten().cloned()).collect();
    let asked = pinned.workload.as_deref().and_then(workload);
    let interface = asked.map_or(target.claims[0].0, |workload| workload.interface);
    args.faults = knobs.faults(args.nodes, knobs.rely_on_clocks(interface, &options));
    args.fault_interval = knobs.rhythm_ms("fault-interval").map(Duration::from_millis);
    args.fault_length = knobs.rhythm_ms("fault-length").map(Duration::from_millis);
    args
}

/// A range of microseconds whose low end is spread over `low` and whose high end is up to
/// `times` as much.
fn micros(stream: &mut Stream, low: (u64, u64), times: u64) -> (u32, u32) {
    let low = stream.spread(low.0, low.1);
    (low as u32, stream.between(low, low * times) as u32)
}

/// One of the values, by weight.
pub(crate) fn weighted<T: Copy>(stream: &mut Stream, choices: &[(u64, T)]) -> T {
    let mut point = stream.below(choices.iter().map(|(weight, _)| weight).sum());
    for (weight, value) in choices {
        if point < *weight {
            return *value;
        }
        point -= weight;
    }
    unreachable!("the point lies below the sum of the weights")
}

struct Knobs<'a> {
    seed: Seed,
    target: &'a Target,
    pinned: &'a PartialSpec,
    /// Nothing if no faults are pinned, or invalid ones.
    selection: Option<FaultSelection>,
}

impl Knobs<'_> {
    fn stream(&self, knob: &str) -> Stream {
        self.seed.stream(&format!("swarm {knob}"))
    }

    fn pinned_options(&self) -> Vec<(String, String)> {
        let named = self.pinned.options.iter().flatten().filter_map(|it| it.split_once('='));
        named.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
    }

    fn nodes(&self) -> u8 {
        let all = [(30, 3), (50, 5), (10, 7), (5, 4), (3, 2), (2, 1)];
        // Faults that are pinned may ask for more nodes than some clusters have.
        let fits = |nodes: u8| {
            self.selection.as_ref().is_none_or(|selection| {
                // Faults that no plan holds get five nodes, so that their targets exist.
                let is_planned = |name: &String| {
                    name == registry::DEFAULT
                        || registry::members(name).any(|it| it.entry().is_some())
                };
                selection.requested().iter().all(is_planned)
                    && selection.planned(nodes, &Capabilities::ALL).is_ok()
            })
        };
        let choices: Vec<(u64, u8)> = all.into_iter().filter(|(_, nodes)| fits(*nodes)).collect();
        let drawn = || match choices[..] {
            // Whoever checks the words says what is wrong with the faults.
            [] => 5,
            _ => weighted(&mut self.stream("nodes"), &choices),
        };
        self.pinned.nodes.unwrap_or_else(drawn)
    }

    fn clients(&self) -> u32 {
        let drawn = || self.stream("clients").spread(2, 20) as u32;
        self.pinned.clients.unwrap_or_else(drawn)
    }

    fn rate(&self) -> u32 {
        let drawn = || self.stream("rate").spread(20, 400) as u32;
        self.pinned.rate.flatten().unwrap_or_else(drawn)
    }

    /// Many operations on few keys, or fewer on more; not so few that the final reads, one a key,
    /// take longer than they may.
    fn ops_per_key(&self) -> (u32, u32) {
        let mut stream = self.stream("ops-per-key");
        let low = stream.spread(30, 250);
        (low as u32, stream.between(low, low * 2) as u32)
    }

    fn mix(&self) -> (u32, u32, u32) {
        let mut stream = self.stream("mix");
        [0; 3].map(|_| stream.spread(1, 8) as u32).into()
    }

    fn ask(&self, nodes: u8) -> String {
        let mut stream = self.stream("ask");
        let choices = [
            (40, "mixed"),
            (25, "random"),
            (10, "round-robin"),
            (10, "fixed"),
            (10, "leader"),
            (5, "weighted"),
        ];
        match weighted(&mut stream, &choices) {
            "weighted" => {
                // One node at least has a weight.
                let mut weights: Vec<u64> = (1..nodes).map(|_| stream.below(4)).collect();
                weights.push(1);
                let weights: Vec<String> = weights.iter().map(u64::to_string).collect();
                format!("weighted:{}", weights.join(","))
            }
            other => other.to_owned(),
        }
    }

    fn time_ms(&self) -> u64 {
        let drawn = || self.stream("time").spread(5_000, 60_000);
        self.pinned.time.map_or_else(drawn, |time| time.as_millis() as u64)
    }

    /// Mean pause between faults, or mean length of one: now and then the class's own.
    fn rhythm_ms(&self, name: &str) -> Option<u64> {
        let mut stream = self.stream(name);
        (stream.below(3) > 0).then(|| stream.spread(150, 6_000))
    }

    /// What is drawn for the target's options.
    fn options(&self) -> Vec<(&'static str, String)> {
        let planned = self.selection.iter().flat_map(|it| it.planned(u8::MAX, &Capabilities::ALL));
        let clocks_jump = planned.flatten().any(|fault| !fault.bounded_clocks());
        let pinned = self.pinned_options();
        self.target.system.draw(&Draw { seed: self.seed, pinned: &pinned, clocks_jump })
    }

    /// Whether the cluster relies on clocks, with what is pinned and what was drawn.
    fn rely_on_clocks(&self, interface: Interface, drawn: &[(&'static str, String)]) -> bool {
        let pinned = self.pinned_options();
        self.target.system.interface_relies_on_clocks(interface, &|name| {
            let pinned = pinned.iter().rfind(|(option, _)| option == name).map(|(_, value)| value);
            let drawn = || drawn.iter().find(|(option, _)| *option == name).map(|(_, value)| value);
            pinned.or_else(drawn).cloned()
        })
    }

    /// The pinned faults, in which `default` stands for the random ones.
    fn faults(&self, nodes: u8, lease: bool) -> Vec<String> {
        let drawn = [self.common_faults(nodes, lease), self.rare_faults(nodes)].concat();
        let leaves_some = |selection: &FaultSelection| {
            let mut usual = registry::all()
                .iter()
                .filter(|it| it.entry().is_some() && it.hunted > Hunted::Never);
            selection.requested().len() > 1 || usual.any(|fault| !selection.excludes(fault.name))
        };
        match (&self.selection, &self.pinned.faults) {
            (Some(it), _) if it.has_default() && leaves_some(it) => it.values_with_default(&drawn),
            // Validation reports what is wrong with them.
            (_, Some(values)) if !values.is_empty() => values.clone(),
            (_, None) if !drawn.is_empty() => drawn,
            _ => vec!["none".to_owned()],
        }
    }

    /// One fault of each rare class, now and then.
    fn rare_faults(&self, nodes: u8) -> Vec<String> {
        let fits = |entry: &&&Entry| {
            let makes_sense = match entry.class {
                Class::Rejoin => self.target.elects,
                Class::Wipe => self.target.system.survives().contains(&entry.name),
                _ => true,
            };
            makes_sense && entry.min_nodes <= nodes
        };
        let drawn = RARE.iter().filter_map(|class| {
            let mut stream = self.stream(&format!("fault class {}", class.name()));
            let of_class = FAULTS.iter().filter(|entry| entry.class == *class);
            let of_class: Vec<&Entry> = of_class.filter(|entry| fits(&entry)).collect();
            let comes = stream.below(once_in(*class)) == 0;
            stream.pick(&of_class).filter(|_| comes).map(|entry| entry.name.to_owned())
        });
        drawn.collect()
    }

    /// Which classes, and which names of each. Some come more often than they would by their
    /// number: scripts, which look for one mistake each, and, where reads rely on clocks, what a
    /// lease has to fear: another leader, and clocks at different rates.
    fn common_faults(&self, nodes: u8, lease: bool) -> Vec<String> {
        let mut stream = self.stream("faults");
        let offered: Vec<&Entry> = offered(self.target, nodes, lease);
        let mut classes: Vec<Class> = offered.iter().map(|entry| entry.class).collect();
        classes.sort_unstable();
        classes.dedup();
        let count = match stream.below(100) {
            0..3 => 0,
            3..8 => classes.len(),
            _ => stream.between(1, 6) as usize,
        };
        stream.shuffle(&mut classes);
        let scripted = stream.below(6) == 0;
        let contested = stream.below(2) == 0 && lease;
        let chosen = |class: &Class| match class {
            Class::Script if scripted => true,
            Class::Partition | Class::Clock if contested => true,
            _ if contested => false,
            class => classes.iter().take(count).any(|one| one == class),
        };
        let mut names = Vec::new();
        for class in classes.iter().filter(|class| chosen(class)) {
            let of_class = offered.iter().filter(|entry| entry.class == *class);
            let mut of_class: Vec<&str> = of_class.map(|entry| entry.name).collect();
            stream.shuffle(&mut of_class);
            let several = stream.below(2) == 0;
            let count = if several { stream.between(1, of_class.len() as u64) } else { 1 };
            names.extend(of_class.into_iter().take(count as usize));
        }
        let feared = offered.iter().filter(|entry| contested && FEARED.contains(&entry.name));
        names.extend(feared.map(|entry| entry.name));
        FAULTS
            .iter()
            .filter(|entry| names.contains(&entry.name))
            .map(|entry| entry.name.to_owned())
            .collect()
    }
}

/// A rare class comes into one run of so many. Only a node that is wiped shows what a system makes
/// of a node without its data, and few systems are given that fault at all.
fn once_in(class: Class) -> u64 {
    if class == Class::Wipe { 2 } else { 6 }
}

/// What breaks a lease that is kept wrongly: a leader that is cut off, and whose clock was set.
const FEARED: [&str; 2] = ["partition-leader", "clock-step-all"];

/// Classes that each come into a few runs by a draw of their own.
const RARE: &[Class] = &[Class::Answers, Class::Countdown, Class::Rejoin, Class::Wipe];

/// What a correct protocol has to survive on so many nodes, but for the rare classes.
fn offered(target: &Target, nodes: u8, lease: bool) -> Vec<&'static Entry> {
    let changes_members = target.system.changes_members();
    let fits = |entry: &&Entry| {
        let makes_sense = match entry.class {
            Class::Members => changes_members,
            Class::Script => target.elects,
            class => !RARE.contains(&class),
        };
        makes_sense
            && !entry.only_by_name
            && entry.min_nodes <= nodes
            && (!lease || entry.bounded_clocks())
    };
    FAULTS.iter().filter(fits).collect()
}

#[cfg(test)]
#[path = "swarm_tests.rs"]
mod tests;
