//! Every fault by name, with the properties that commands, scenarios and hunts need.
//!
//! ```text
//!   planned     the faults of the released catalogue     selection   the parser of `--faults`
//!   shutdown    graceful stops and deletions             verbs       `kill TARGET` and its like
//!   damage      damaged files                            removal     membership changes
//!   connections resets, and lost or late replies         threads     stalled or slow threads
//!   custom      faults that a program implements itself
//! ```
//!
//! To add a fault, write a [`FaultType`] in a file of this directory, and list it in `TABLE`.

mod connections;
mod custom;
mod damage;
mod planned;
mod removal;
mod selection;
mod shutdown;
mod threads;
mod verbs;

pub(crate) use connections::Connections;
pub use connections::{name_of_connection_fault, service_faults};
pub use custom::{CustomFault, FaultContext, FaultResult};
pub(crate) use removal::{ADD_MEMBER, DECOMMISSION};
pub use selection::{DEFAULT, FaultSelection, SelectionError, expand_default};
pub(crate) use shutdown::STOP;
pub use shutdown::{RESTART, UPGRADE};
pub(crate) use threads::slow_function;
pub use threads::{CALL_DELAY_MS_MAX, SLOW_CODE, draw_call_delay_ms};
pub use verbs::{VERBS, Verb, verb};

use crate::catalogue::{self, Entry};
use crate::cluster::{ActiveFault, Cluster, Skip};
use crate::fault::{self, Fault, Need};
use crate::mechanisms::catalogued::Catalogued;
use crate::roster::Roster;
use std::sync::LazyLock;
use targets_core::environment::Capabilities;
use targets_core::fault_names;
use targets_core::growing_list::GrowingList;
use targets_core::links::NodeId;
use targets_core::seed::Stream;

/// The faults that follow those of the catalogue, which is frozen.
const TABLE: &[FaultType] = &[
    STOP,
    RESTART,
    UPGRADE,
    shutdown::DELETE,
    damage::FLIP_BIT,
    damage::TRUNCATE,
    damage::LOST_WRITE,
    damage::MISDIRECTED_WRITE,
    removal::REMOVE_MEMBER,
    connections::LOST_REPLIES,
    connections::LATE_REPLIES,
    connections::RESET_CONNECTIONS,
    threads::STALL_THREADS,
    connections::ERROR_RESPONSES,
    SLOW_CODE,
    ADD_MEMBER,
    DECOMMISSION,
];

static REGISTRY: LazyLock<GrowingList<FaultType>> =
    LazyLock::new(|| GrowingList::new(Vec::from_iter(built_in()).leak()));

/// Draws the parameters of a fault for the nodes of its target.
pub type DrawFault = fn(&[NodeId], &mut Stream) -> Fault;

/// A fault that can be requested by name.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct FaultType {
    /// Its name in histories, plans and JSON, which never changes. See [`display_name`].
    pub name: &'static str,
    /// Random faults of one class take turns.
    pub class: &'static str,
    /// What it does, in a sentence.
    pub about: &'static str,
    /// How its effect is verified.
    pub observed_by: &'static str,
    /// How it ends.
    pub undone_by: &'static str,
    /// The primitives that it needs.
    pub needs: &'static [Need],
    /// What else it needs of the environment.
    pub feature: Option<Feature>,
    /// The smallest cluster in which it can be a random fault.
    pub min_nodes: u8,
    /// The faults that it injects as part of itself. Excluding one of them excludes it too.
    pub includes: &'static [&'static str],
    /// Which hunts inject it unless they are told otherwise.
    pub hunted: Hunted,
    /// How often a hunt draws its class, relative to the others.
    pub weight: u64,
    /// Whether it has several steps, and so needs some seconds.
    pub is_script: bool,
    /// Whether a correct system may refuse service after it, until an operator repairs it.
    pub may_need_repair: bool,
    mechanism: Mechanism,
    /// Its target in a step that gives it none.
    pub(crate) default_target: fn(&Roster) -> DefaultTarget,
}

/// An ability of an environment that the released [`Need`] cannot express.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Feature {
    /// Asking a node to shut down.
    GracefulStop,
    /// Starting a node with another version or setting.
    Upgrade,
    /// Deleting a node, which a controller replaces.
    Deletion,
    /// Changing the files of a node.
    Files,
    /// Removing a node and adding it again, with the commands of `[membership]`.
    Membership,
    /// Intercepting single TCP connections.
    Connections,
    /// Scheduling single threads.
    Threads,
    /// Setting breakpoints in a native program.
    Code,
}

/// The systems whose hunts inject a fault by default. Each value includes those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Hunted {
    /// None: it has to be named.
    Never,
    /// Bundled systems.
    Bundled,
    /// Systems that the run starts.
    Disposable,
    /// Existing services too.
    Always,
}

/// Where the active fault of a type comes from.
#[derive(Clone, Copy, Debug)]
enum Mechanism {
    /// A plan can hold it. The others are scheduled as scenarios.
    Planned(&'static Entry),
    Drawn(DrawFault),
    BuiltIn(Create),
    Custom(fn() -> Box<dyn CustomFault>),
}

type Create = fn(Request<'_>) -> Box<dyn ActiveFault>;

/// What a step asks of a type of fault.
struct Request<'a> {
    fault: &'static FaultType,
    nodes: Vec<NodeId>,
    /// The files that it may choose, or the setting that it changes.
    pattern: &'a str,
    roster: &'a Roster,
    stream: &'a mut Stream,
}

pub(crate) enum DefaultTarget {
    All(Vec<NodeId>),
    OneOf(Vec<NodeId>),
}

/// Names are unique in the registry.
impl PartialEq for FaultType {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name
    }
}

impl FaultType {
    /// A fault made of the engine's primitives, in a class of its own.
    pub const fn new(
        name: &'static str,
        about: &'static str,
        needs: &'static [Need],
        draw: DrawFault,
    ) -> Self {
        Self { needs, ..Self::with_mechanism(name, about, Mechanism::Drawn(draw)) }
    }

    const fn with_mechanism(name: &'static str, about: &'static str, mechanism: Mechanism) -> Self {
        Self {
            name,
            class: name,
            about,
            observed_by: "the probes or the process states of its primitives",
            undone_by: "its links and nodes are restored",
            needs: &[],
            feature: None,
            min_nodes: 1,
            includes: &[],
            hunted: Hunted::Disposable,
            weight: 3,
            is_script: false,
            may_need_repair: false,
            mechanism,
            default_target: |roster| DefaultTarget::OneOf(roster.victims()),
        }
    }

    /// Draws a fault of this type for these nodes.
    pub(crate) fn create(
        &'static self,
        cluster: &mut Cluster,
        nodes: Vec<NodeId>,
        pattern: &str,
    ) -> Box<dyn ActiveFault> {
        let is_too_small = cluster.is_resizable()
            && self
                .entry()
                .is_some_and(|it| !it.fits_one_node() && nodes.len() < it.min_nodes.into());
        let (roster, stream) = (&cluster.roster, &mut cluster.stream);
        match self.mechanism {
            Mechanism::Planned(_) if is_too_small => {
                let mut fault =
                    Catalogued::new(Fault::Kill { on: fault::Victims::Nodes(Vec::new()) });
                fault.refusal = Some(Skip::without_reason("the cluster has too few members"));
                fault
            }
            Mechanism::Planned(entry) => {
                let mut others = roster.victims();
                others.retain(|node| !nodes.contains(node));
                Catalogued::new(entry.draw_among(&nodes, &others, stream))
            }
            Mechanism::Drawn(draw) => Catalogued::new(draw(&nodes, stream)),
            Mechanism::BuiltIn(create) => {
                create(Request { fault: self, nodes, pattern, roster, stream })
            }
            Mechanism::Custom(create) => custom::Guarded::new(create, nodes),
        }
    }

    /// A program's own fault may need a feature without being the fault that it was made for.
    fn built_in_feature(&self) -> Option<Feature> {
        self.feature.filter(|_| matches!(self.mechanism, Mechanism::BuiltIn(_)))
    }

    /// Its entry in the released catalogue, if it has one.
    pub fn entry(&self) -> Option<&'static Entry> {
        if let Mechanism::Planned(entry) = self.mechanism { Some(entry) } else { None }
    }

    /// The first of its primitives that is missing, with the reason.
    pub fn missing(&self, capabilities: &Capabilities) -> Option<String> {
        fault::missing(self.needs, &capabilities.for_fault(self.is_power_failure()))
    }

    pub fn is_power_failure(&self) -> bool {
        self.class == Verb::POWER_OFF.name
    }

    /// Whether the leader has to be known.
    pub fn needs_leader(&self) -> bool {
        self.entry().is_some_and(Entry::needs_leader)
    }

    /// Whether it keeps its meaning if a step gives it one node as its target.
    pub fn fits_one_node(&self) -> bool {
        self.entry().is_none_or(|entry| entry.fits_one_node() && entry.min_nodes < 3)
    }

    /// Whether it damages files. Random damage must always hit the same node of a run.
    pub fn damages_files(&self) -> bool {
        self.built_in_feature() == Some(Feature::Files)
    }

    /// Whether it lets nodes shut down by themselves.
    pub fn is_shutdown(&self) -> bool {
        matches!(
            self.built_in_feature(),
            Some(Feature::GracefulStop | Feature::Upgrade | Feature::Deletion)
        )
    }

    /// Whether it ends when its nodes are back, and so takes no length.
    pub fn is_rolling(&self) -> bool {
        self.is_shutdown() && *self != STOP || self.resizes_cluster()
    }

    /// Whether it adds or removes a member for good.
    pub fn resizes_cluster(&self) -> bool {
        self.built_in_feature().is_some() && [ADD_MEMBER, DECOMMISSION].contains(self)
    }

    /// Whether this stored name is its own, or that of a group with it.
    pub fn belongs_to(&self, name: &str) -> bool {
        self.name == name
            || self.entry().map_or(self.class == name, |it| catalogue::is_member(it, name))
    }
}

/// Every fault.
pub fn all() -> &'static [FaultType] {
    REGISTRY.items()
}

fn built_in() -> impl Iterator<Item = FaultType> {
    catalogue::FAULTS.iter().map(planned::fault_type).chain(TABLE.iter().copied())
}

/// Adds a program's own faults. Call it at the start of `main`.
///
/// # Panics
/// If a name is taken.
pub fn add(own: &[FaultType]) {
    for fault in own {
        assert!(names().all(|it| it != fault.name), "the name {} is taken", fault.name);
        REGISTRY.push(*fault);
    }
}

/// The name that histories and JSON have for a fault or a group, given any of its names.
pub fn stored_name(name: &str) -> &str {
    let mut aliases = fault_names::RENAMED.iter().chain(planned::ALIASES);
    aliases.find(|(alias, _)| *alias == name).map_or(name, |(_, stored)| stored)
}

/// The name that lists and the manual have for a stored name.
pub fn display_name(name: &str) -> &str {
    fault_names::display_name(name)
}

/// The fault with this name or alias.
pub fn find(name: &str) -> Option<&'static FaultType> {
    let name = stored_name(name);
    all().iter().find(|fault| fault.name == name)
}

/// The faults that the name or alias of a fault or a group stands for.
pub fn members(name: &str) -> impl Iterator<Item = &'static FaultType> {
    let name = stored_name(name);
    all().iter().filter(move |fault| fault.belongs_to(name))
}

/// Every name and alias of a fault or a group.
pub fn names<'a>() -> impl Iterator<Item = &'a str> {
    let aliases = fault_names::RENAMED.iter().chain(planned::ALIASES).map(|(alias, _)| *alias);
    let groups = catalogue::GROUPS.iter().map(|group| group.name);
    all().iter().map(|fault| fault.name).chain(groups).chain(aliases)
}

/// The class of a fault or a verb. A user's command is its own class.
pub fn class_of(name: &str) -> &str {
    verb(name).map(|verb| verb.name).or_else(|| Some(find(name)?.class)).unwrap_or(name)
}

/// Whether a fault that a history calls `observed` is sure to be one of `wanted`, which are values
/// of `--faults`. A history has the same name for `kill any` and `kill all`, so such a step counts
/// only as the former, and only if `allowed` does not permit the latter alone.
pub fn counts_for(observed: &str, wanted: &[String], allowed: &[String]) -> bool {
    let has = |names: &[String], name: &str| names.iter().any(|it| it == name);
    match verb(observed) {
        Some(verb) if !has(wanted, observed) => {
            *verb != Verb::HOLD
                && has(wanted, verb.on_one)
                && verb.on_all.is_none_or(|all| has(wanted, all) || !has(allowed, all))
        }
        _ => wanted.iter().any(|name| {
            name == observed || find(observed).is_some_and(|fault| fault.belongs_to(name))
        }),
    }
}

/// Whether every fault of `class` is also one of `other`, as a power failure is a kill.
pub fn implies(class: &str, other: &str) -> bool {
    let includes = |fault: &FaultType| {
        !fault.is_script && fault.includes.iter().any(|it| class_of(it) == other)
    };
    let mut faults = members(verb(class).map_or(class, |verb| verb.on_one)).peekable();
    class == other || faults.peek().is_some() && faults.all(includes)
}
