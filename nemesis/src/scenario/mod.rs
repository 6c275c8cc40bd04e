//! Scenarios: faults as a list of steps that a person writes, such as `isolate the leader; wait for
//! a new leader; kill n2; heal`. Pure; the [engine](crate::engine) follows them.
//!
//! ```text
//!   parse      from text to steps            schedule   steps for `--faults kill-one@sentinel`
//!   describe   from a fault to a step         directed   faults from one service to another
//! ```
//!
//! A plan is complete before the run begins. A step can wait for the cluster, and its target is
//! chosen when its turn comes.

mod describe;
pub(crate) mod directed;
mod parameters;
mod parse;
mod schedule;

pub use describe::describe;
pub use parse::ScenarioError;
pub use schedule::{is_scheduled_as_scenario, schedule};

use crate::fault::{Fault, Need};
use crate::registry::{self, FaultSelection, FaultType, Feature, Mechanism, SelectionError, Verb};
use std::collections::BTreeMap;
use targets::environment::Capabilities;
use targets::events::Event;
use targets::links::NodeId;
use targets::node_names::NodeLabel;
use targets::persistence::Survivors;

/// What the names in a scenario can refer to.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Roster {
    /// Every node.
    pub labels: Vec<NodeLabel>,
    /// The nodes that can lead or follow.
    pub candidates: Vec<NodeId>,
    /// The nodes that only a step that names them may touch.
    pub spared: Vec<NodeId>,
    /// The nodes that have a second version.
    pub upgradable: Vec<NodeId>,
    /// The nodes that the commands of `[membership]` can remove and add.
    pub members: Vec<NodeId>,
    /// Whether a removed member keeps its data.
    pub members_keep_data: bool,
    /// Whether the system is a user's. A fault of the leader then waits for an election, and the
    /// packets of clients are not corrupted.
    pub is_users_system: bool,
    /// Whether the nodes are a service that was running before. One that goes down by itself is
    /// then not started, and is a [breach](crate::engine::Engine::breach).
    pub is_existing_service: bool,
    /// Whether a node that crashes is restarted at once. One that keeps crashing stays down, and
    /// ends the main phase.
    pub restarts_crashed: bool,
    /// Whether faults cannot reach the links between clients and nodes, and leave them alone.
    pub spares_clients: bool,
    /// How many of the first nodes the clients connect to, if not all.
    pub client_nodes: Option<u8>,
    /// Whether nodes have no way to talk but the links, as with Maelstrom. A partition then counts
    /// even if they never do.
    pub has_single_channel: bool,
    /// Whether a random schedule is rearranged so that each value of `--faults` gets a turn. Stored
    /// simulations replay only if theirs is not.
    pub fits_every_value: bool,
    /// The most nodes that may be stopped or paused at once, by faults or by themselves.
    pub max_down: Option<u8>,
    /// The faults that are commands, each with its default target if it has one.
    pub commands: BTreeMap<String, Option<String>>,
    /// The invariants that `assert` can name; the empty name stands for `verify`.
    pub invariants: Vec<String>,
}

impl Roster {
    /// Nodes that are all alike.
    pub fn new(labels: Vec<NodeLabel>) -> Self {
        let candidates = (0..labels.len() as u8).map(NodeId).collect();
        Self { labels, candidates, ..Self::default() }
    }

    /// Parses the values of `--faults` for this cluster.
    ///
    /// # Errors
    /// As of [`FaultSelection::parse`].
    pub fn select_faults(&self, values: &[String]) -> Result<FaultSelection, SelectionError> {
        FaultSelection::parse(values, &Vec::from_iter(self.commands.keys().map(String::as_str)))
    }

    /// The nodes that faults may choose.
    pub fn victims(&self) -> Vec<NodeId> {
        (0..self.labels.len() as u8).map(NodeId).filter(|it| !self.spared.contains(it)).collect()
    }
}

/// Steps that are taken one after the other.
#[derive(Clone, Debug, Default)]
pub struct Scenario {
    pub(crate) steps: Vec<Step>,
    /// For a random schedule, the last moment at which a fault may begin. Its later steps are
    /// dropped, whereas a user's scenario has to finish.
    pub(crate) latest_fault_ms: Option<u64>,
    /// So many of its first steps are never dropped.
    pub(crate) required_steps: usize,
    /// The faults that take turns in a random schedule, each with its value of `--faults`.
    pub(crate) turns: Vec<(String, Step)>,
}

#[derive(Clone, Debug)]
pub(crate) struct Step {
    /// As it is written.
    pub(crate) text: String,
    pub(crate) kind: StepKind,
}

#[derive(Clone, Debug)]
pub(crate) enum StepKind {
    /// Without a length, the fault lasts until the next `heal`.
    Inject {
        action: Action,
        target: Target,
        length_ms: Option<u64>,
    },
    Wait {
        ms: u64,
    },
    /// Waits until so long after the main phase began.
    At {
        ms: u64,
    },
    /// A new leader is another one than at the last fault.
    AwaitLeader {
        is_new: bool,
        within_ms: u64,
        is_optional: bool,
    },
    Heal,
    /// Ends the main phase before `--time` does.
    End,
    AtEvent(EventStep),
    /// Evaluates an invariant, by default on its own nodes.
    Assert {
        name: Option<String>,
        target: Option<Target>,
    },
    Audit {
        audit: Audit,
        /// The fault that it injects itself.
        fault: Option<(Action, Target)>,
    },
}

/// A step that collects evidence. Each ends when the clients are served.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub enum Audit {
    /// A quorum serves while the other members stay away.
    Quorum { is_optional: bool },
    /// No faults and no requests, so that timers fire.
    Quiet { ms: u64 },
    /// Every node starts again from its disk.
    Restart,
}

/// A fault that waits for an event, and hits the node on which that occurs.
#[derive(Clone, Debug)]
pub(crate) struct EventStep {
    pub(crate) event: Event,
    /// The event with its ordinal, its target and its phase, as they are written.
    pub(crate) when: String,
    /// How many such events pass first.
    pub(crate) skipped: u32,
    pub(crate) target: Target,
    pub(crate) while_starting: bool,
    pub(crate) within_ms: u64,
    /// Whether the scenario goes on if the event does not come.
    pub(crate) is_optional: bool,
    /// Whether the next step begins while this one waits.
    pub(crate) is_in_background: bool,
    /// How long after the event the action comes. A file operation is held meanwhile.
    pub(crate) hold_ms: u64,
    pub(crate) action: Action,
    pub(crate) hits_all: bool,
    pub(crate) length_ms: Option<u64>,
}

/// What is done to a target.
#[derive(Clone, Debug)]
pub(crate) enum Action {
    /// Cuts it off from these nodes; by default from all others.
    Isolate(Option<Target>),
    Kill,
    Pause,
    /// By default, nothing that was not synced survives.
    PowerOff(Option<Survivors>),
    Wipe,
    /// A fault of the registry, drawn as if the target were the whole cluster. If it damages a
    /// file, the pattern says which ones it may choose.
    Named(&'static FaultType, String),
    Command(String),
    /// A fault with all its parameters, which needs no target.
    Exact(String, Fault),
    /// Returns an error for the file operation that is held, and restarts the node at the end.
    FailOperation,
    /// Only holds a file operation.
    Hold,
    /// A fault of what the target sends to the receivers; by default to everyone.
    Directed(directed::Directed, Option<Target>),
}

/// Which nodes a step is about.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Target {
    Leader,
    /// A random one that runs.
    Follower,
    /// A random one of these that runs.
    OneOf(Vec<NodeId>),
    Nodes(Vec<NodeId>),
    Relative(Relative),
}

/// Nodes that are known by their relation to the leader, or to the scenario's previous fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Relative {
    Same,
    /// Those that neither the previous fault nor another active one has hit.
    Others,
    /// A random one of the others.
    Another,
    OldLeader,
    Followers,
    /// The largest minority, without the leader.
    Minority,
    LeadersMinority,
}

impl Relative {
    const ALL: [Self; 7] = [
        Self::Same,
        Self::Others,
        Self::Another,
        Self::OldLeader,
        Self::Followers,
        Self::Minority,
        Self::LeadersMinority,
    ];

    fn words(self) -> &'static str {
        match self {
            Self::Same => "the same nodes",
            Self::Others => "the others",
            Self::Another => "another node",
            Self::OldLeader => "the old leader",
            Self::Followers => "the followers",
            Self::Minority => "a minority",
            Self::LeadersMinority => "the leader's minority",
        }
    }
}

impl Target {
    /// Its text, if it stands for other nodes in another run.
    pub(crate) fn symbolic(&self) -> Option<&'static str> {
        match self {
            Self::Leader => Some("the leader"),
            Self::Follower => Some("a follower"),
            Self::Relative(relative) => Some(relative.words()),
            Self::OneOf(_) | Self::Nodes(_) => None,
        }
    }

    fn needs_leader(&self) -> bool {
        use Relative::{Followers, LeadersMinority, OldLeader};
        matches!(
            self,
            Self::Leader | Self::Follower | Self::Relative(OldLeader | Followers | LeadersMinority)
        )
    }
}

impl Action {
    pub(crate) fn named(fault: &'static FaultType) -> Self {
        Self::Named(fault, String::new())
    }

    fn as_verb(&self) -> Option<&'static Verb> {
        match self {
            Self::Isolate(_) => Some(&Verb::ISOLATE),
            Self::Kill => Some(&Verb::KILL),
            Self::Pause => Some(&Verb::PAUSE),
            Self::PowerOff(_) => Some(&Verb::POWER_OFF),
            Self::FailOperation => Some(&Verb::FAIL),
            Self::Hold => Some(&Verb::HOLD),
            _ => None,
        }
    }

    /// The name of its fault in the history.
    pub(crate) fn name(&self) -> &str {
        match self {
            Self::Named(fault, _) => fault.name,
            Self::Directed(directed, _) => directed.name(),
            Self::Command(name) | Self::Exact(name, _) => name,
            _ => self.as_verb().map_or("wipe", |verb| verb.name),
        }
    }

    /// The word of its step.
    pub(crate) fn verb(&self) -> &str {
        self.as_verb().map_or_else(|| self.name(), |verb| verb.word)
    }

    /// The words of its step that follow the target.
    pub(crate) fn keeping(&self) -> String {
        match self {
            Self::PowerOff(Some(survivors)) => format!(" keeping {survivors}"),
            _ => String::new(),
        }
    }

    /// Whether it is a fault of the registry with this property.
    pub(crate) fn is(&self, property: impl Fn(&FaultType) -> bool) -> bool {
        matches!(self, Self::Named(fault, _) if property(fault))
    }

    pub(crate) fn uses(&self, feature: Feature) -> bool {
        self.is(|fault| fault.feature == Some(feature))
    }

    /// Whether it chooses its own nodes, even at an event.
    pub(crate) fn is_cluster_wide(&self) -> bool {
        self.is(|fault| fault.entry().is_some_and(|entry| !entry.fits_one_node()))
    }

    /// The entry of the registry that says what it needs.
    fn fault_type(&self) -> Option<&'static FaultType> {
        registry::find(match self {
            Self::Command(_) | Self::Hold => return None,
            Self::Directed(directed, _) => directed.equivalent_fault(),
            // Its name is only a label, so guard rails have to go by its parameters.
            Self::Exact(name, fault) => match fault {
                Fault::Wipe { .. } => "wipe",
                Fault::Links { link, .. } if link.corrupt_ppm > 0 => "corrupt-node",
                Fault::ClientsCut { .. } => "clients-cut",
                Fault::AnswersLost { .. } => "answers-node",
                Fault::Rejoin { .. } => "rejoin",
                Fault::ElectionStorm { .. } => "election-storm",
                Fault::DeposedLeaders { .. } => "deposed-leaders",
                _ => name,
            },
            _ => self.as_verb().map_or_else(|| self.name(), |verb| verb.on_one),
        })
    }

    fn needs(&self) -> &'static [Need] {
        match self {
            Self::Hold => &[Need::Disk],
            Self::Exact(_, fault) => fault.needs(),
            _ => self.fault_type().map_or(&[], |fault| fault.needs),
        }
    }
}

/// The target of a fault of the registry that is given none.
fn implicit_target(fault: &FaultType, roster: &Roster) -> Target {
    match fault.mechanism {
        Mechanism::Planned(_) | Mechanism::Stalls => Target::Nodes(roster.victims()),
        Mechanism::Connections(effect)
            if effect != targets::connections::ConnectionEffect::Reset =>
        {
            Target::Nodes(roster.victims())
        }
        Mechanism::Removal => Target::OneOf(roster.members.clone()),
        _ if fault.feature == Some(Feature::Upgrade) => Target::Nodes(roster.upgradable.clone()),
        _ => Target::OneOf(roster.victims()),
    }
}

impl Step {
    fn action(&self) -> Option<(&Action, &Target)> {
        match &self.kind {
            StepKind::Inject { action, target, .. }
            | StepKind::AtEvent(EventStep { action, target, .. }) => Some((action, target)),
            StepKind::Audit { fault: Some((action, target)), .. } => Some((action, target)),
            _ => None,
        }
    }

    fn needs(&self) -> impl Iterator<Item = Need> {
        let watches_files = matches!(&self.kind, StepKind::AtEvent(it) if it.event.is_of_file());
        let of_action = self.action().into_iter().flat_map(|(action, _)| action.needs());
        of_action.copied().chain(watches_files.then_some(Need::Disk))
    }

    /// The value of `--faults` that does the same.
    fn equivalent_fault(&self, roster: &Roster) -> Option<&str> {
        let (action, target) = self.action()?;
        if let Action::Directed(directed, _) = action {
            return Some(directed.equivalent_fault());
        }
        let Some(verb) = action.as_verb() else { return Some(action.name()) };
        let hits_all = match &self.kind {
            StepKind::AtEvent(step) => step.hits_all,
            _ => *target == Target::Nodes(roster.victims()),
        };
        let hits_leader =
            matches!(target, Target::Leader | Target::Relative(Relative::LeadersMinority));
        let on_some = if hits_leader { verb.on_leader } else { verb.on_one };
        Some(verb.on_all.filter(|_| hits_all).unwrap_or(on_some))
    }
}

impl Scenario {
    fn actions(&self) -> impl Iterator<Item = &Action> {
        self.steps.iter().filter_map(|step| Some(step.action()?.0))
    }

    /// The faults that take turns in a random schedule, in order, even those that it has no time
    /// for: the value of `--faults`, and the step.
    pub fn turns(&self) -> impl Iterator<Item = (&str, &str)> {
        self.turns.iter().map(|(value, step)| (value.as_str(), step.text.as_str()))
    }

    /// Its steps that inject a fault of the registry, each with that fault.
    pub fn faults(&self) -> impl Iterator<Item = (&str, &'static FaultType)> {
        self.steps.iter().filter_map(|it| Some((it.text.as_str(), it.action()?.0.fault_type()?)))
    }

    /// The first step whose fault is excluded.
    pub fn excluded_step(&self, selection: &FaultSelection, roster: &Roster) -> Option<&str> {
        self.equivalent_faults(roster).find(|(_, fault)| selection.excludes(fault)).map(|it| it.0)
    }

    /// The text of each step that injects a fault, with the value of `--faults` that does the same.
    pub fn equivalent_faults(&self, roster: &Roster) -> impl Iterator<Item = (&str, &str)> {
        self.steps.iter().filter_map(|it| Some((it.text.as_str(), it.equivalent_fault(roster)?)))
    }

    /// The first step that needs a missing primitive, and why that is missing.
    pub fn unsupported_step(&self, capabilities: &Capabilities) -> Option<(&str, String)> {
        self.steps.iter().find_map(|step| {
            let why = crate::fault::missing(&Vec::from_iter(step.needs()), capabilities)?;
            Some((step.text.as_str(), why))
        })
    }

    /// Its steps that state what survives a power failure.
    pub fn survivors(&self) -> impl Iterator<Item = (&str, &Survivors)> {
        self.steps.iter().filter_map(|step| match step.action()?.0 {
            Action::PowerOff(survivors) => Some((step.text.as_str(), survivors.as_ref()?)),
            _ => None,
        })
    }

    /// Its audit steps, each with its text.
    #[doc(hidden)]
    pub fn audits(&self) -> impl Iterator<Item = (&str, Audit)> {
        self.steps.iter().filter_map(|step| match step.kind {
            StepKind::Audit { audit, .. } => Some((step.text.as_str(), audit)),
            _ => None,
        })
    }

    /// Whether a step waits for an event.
    pub fn has_events(&self) -> bool {
        self.steps.iter().any(|step| matches!(step.kind, StepKind::AtEvent(_)))
    }

    /// Whether a step ends the main phase.
    pub fn has_end(&self) -> bool {
        self.steps.iter().any(|step| matches!(step.kind, StepKind::End))
    }

    /// Its steps as they are written.
    pub fn lines(&self) -> Vec<&str> {
        self.steps.iter().map(|step| step.text.as_str()).collect()
    }

    /// The names of its faults, as the history has them.
    pub fn fault_names(&self) -> Vec<&str> {
        self.actions().map(Action::name).collect()
    }

    /// Whether it needs this primitive of the environment.
    pub fn needs(&self, need: Need) -> bool {
        self.steps.iter().flat_map(Step::needs).any(|one| one == need)
    }

    /// Why an environment cannot follow it; nothing if it can.
    pub fn missing(&self, capabilities: &Capabilities) -> Option<String> {
        self.unsupported_step(capabilities).map(|(_, why)| why)
    }

    /// Whether it stops nodes gracefully.
    pub fn stops_gracefully(&self) -> bool {
        self.actions().any(|it| it.uses(Feature::GracefulStop) || it.uses(Feature::Upgrade))
    }

    /// Whether it deletes pods.
    pub fn deletes(&self) -> bool {
        self.actions().any(|action| action.uses(Feature::Deletion))
    }

    /// Whether it upgrades nodes.
    pub fn upgrades(&self) -> bool {
        self.actions().any(|action| action.uses(Feature::Upgrade))
    }

    /// The first step that has to know the leader.
    pub fn step_that_needs_leader(&self) -> Option<&str> {
        let needs_leader = |step: &&Step| match &step.kind {
            _ if step.action().is_some_and(|(_, target)| target.needs_leader()) => true,
            StepKind::Inject {
                action: Action::Isolate(Some(from)) | Action::Directed(_, Some(from)),
                ..
            }
            | StepKind::Assert { target: Some(from), .. } => from.needs_leader(),
            StepKind::AtEvent(EventStep { event: Event::Election, .. })
            | StepKind::AwaitLeader { .. } => true,
            StepKind::Inject { action: Action::Exact(_, fault), .. } => fault.needs_leader(),
            _ => step.action().is_some_and(|(action, _)| action.is(FaultType::needs_leader)),
        };
        self.steps.iter().find(needs_leader).map(|step| step.text.as_str())
    }

    /// How long its fixed waits take together; 0 for a random schedule, which fits any length.
    pub fn shortest_ms(&self) -> u64 {
        let steps = self.steps.iter().filter(|_| self.latest_fault_ms.is_none());
        steps.fold(0, |time_ms, step| match step.kind {
            StepKind::Wait { ms } => time_ms + ms,
            StepKind::At { ms } => time_ms.max(ms),
            _ => time_ms,
        })
    }
}
