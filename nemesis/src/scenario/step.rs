//! The steps of a scenario as values, which hunts generate and shrink. Not public API.

pub use super::directed::{Directed, Effect, Wording};

use super::Roster;
use crate::fault::{Fault, Need};
use crate::registry::{self, DefaultTarget, FaultType, Feature, Verb};
use crate::settings::{Change, ClusterSettings};
use targets_core::events::{Context, Event};
use targets_core::links::NodeId;
use targets_core::persistence::Survivors;

#[derive(Clone, Debug, PartialEq)]
pub enum StepKind {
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
    /// Waits until a new read and a new write have succeeded.
    AwaitRecovery {
        within_ms: u64,
        is_optional: bool,
    },
    Heal,
    HealOnly(FaultSelector),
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

/// Some of the active faults.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FaultSelector {
    /// The one with this number in the history.
    Number(u32),
    /// Those of the earlier steps that have named any of these nodes.
    Nodes(Vec<NodeId>),
}

/// A step that collects evidence. Each ends when the clients are served.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Audit {
    /// A quorum serves while the other members stay away.
    Quorum { is_optional: bool },
    /// No faults and no requests, so that timers fire.
    Quiet { ms: u64 },
    /// Every node starts again from its disk.
    Restart,
}

/// A fault that waits for an event, and hits the node on which that occurs.
#[derive(Clone, Debug, PartialEq)]
pub struct EventStep {
    pub event: Event,
    /// The event with its ordinal, its target and its phase, as they are written.
    pub when: Wording,
    /// How many such events pass first.
    pub skipped: u32,
    pub target: Target,
    pub context: Option<Context>,
    /// The file operation from which each node's events count, in place of a context.
    pub anchor: Option<Event>,
    pub while_starting: bool,
    pub within_ms: u64,
    /// Whether the scenario goes on if the event does not come.
    pub is_optional: bool,
    /// Whether the next step begins while this one waits.
    pub is_in_background: bool,
    /// How long after the event the action comes. A file operation is held meanwhile.
    pub hold_ms: u64,
    pub action: Action,
    pub hits_all: bool,
    pub length_ms: Option<u64>,
}

/// What is done to a target.
#[derive(Clone, Debug, PartialEq)]
pub enum Action {
    /// Cuts it off from these nodes; by default from all others.
    Isolate(Option<Target>),
    Kill,
    Pause,
    /// By default, nothing that was not synced survives.
    PowerOff(Option<Survivors>),
    Wipe,
    /// A fault of the registry, drawn as if the target were the whole cluster. If it damages a
    /// file, the pattern says which ones it may choose. See also [`Self::setting_argument`].
    Named(&'static FaultType, String),
    Command(String),
    /// A fault with all its parameters, which needs no target.
    Exact(String, Fault),
    /// Returns an error for the file operation that is held. The node runs until the fault ends.
    FailOperation,
    /// Only holds a file operation.
    Hold,
    /// A fault of what the target sends to the receivers; by default to everyone.
    Directed(Directed, Option<Target>),
    /// Delays each call of a function.
    Slow {
        function: String,
        delay_ms: u64,
    },
}

/// Which nodes a step is about.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Target {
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
pub enum Relative {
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
    pub const ALL: [Self; 7] = [
        Self::Same,
        Self::Others,
        Self::Another,
        Self::OldLeader,
        Self::Followers,
        Self::Minority,
        Self::LeadersMinority,
    ];

    pub fn words(self) -> &'static str {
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
    pub fn symbolic(&self) -> Option<&'static str> {
        match self {
            Self::Leader => Some("the leader"),
            Self::Follower => Some("a follower"),
            Self::Relative(relative) => Some(relative.words()),
            Self::OneOf(_) | Self::Nodes(_) => None,
        }
    }

    pub fn needs_leader(&self) -> bool {
        use Relative::{Followers, LeadersMinority, OldLeader};
        matches!(
            self,
            Self::Leader | Self::Follower | Self::Relative(OldLeader | Followers | LeadersMinority)
        )
    }
}

impl Action {
    /// Whether the process of its node ends.
    pub fn stops_node(&self) -> bool {
        registry::implies(registry::class_of(self.name()), Verb::KILL.name)
            || self.is(|it| it.is_shutdown() || it.damages_files())
    }

    pub fn named(fault: &'static FaultType) -> Self {
        Self::Named(fault, String::new())
    }

    /// If it changes a setting: `NAME VALUE`, or nothing for the next version.
    pub fn setting_argument(&self) -> Option<&str> {
        match self {
            Self::Named(fault, argument) if **fault == registry::UPGRADE => Some(argument),
            _ => None,
        }
    }

    /// Whether it takes its nodes one at a time.
    pub(crate) fn takes_nodes_in_turn(&self) -> bool {
        self.is(|it| it.is_shutdown() || it.resizes_cluster()) || matches!(self, Self::Command(_))
    }

    /// If it resizes the cluster: whether its nodes join, or else leave.
    pub fn joins(&self) -> Option<bool> {
        self.is(FaultType::resizes_cluster).then(|| self.is(|it| *it == registry::ADD_MEMBER))
    }

    /// The inverse of [`Self::joins`].
    pub fn resizing(joins: bool) -> Self {
        Self::named(if joins { &registry::ADD_MEMBER } else { &registry::DECOMMISSION })
    }

    /// Whether it is a command for stopped nodes.
    pub(crate) fn is_offline(&self, roster: &Roster) -> bool {
        matches!(self, Self::Command(name) if roster.offline_commands.contains(name))
    }

    pub fn as_verb(&self) -> Option<&'static Verb> {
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
    pub fn name(&self) -> &str {
        match self {
            Self::Named(fault, _) => fault.name,
            Self::Directed(directed, _) => directed.name(),
            Self::Slow { .. } => registry::SLOW_CODE.name,
            Self::Command(name) | Self::Exact(name, _) => name,
            _ => self.as_verb().map_or("wipe", |verb| verb.name),
        }
    }

    /// The word of its step.
    pub fn verb(&self) -> &str {
        self.as_verb().map_or_else(|| self.name(), |verb| verb.word)
    }

    /// The words of its step that precede the target.
    pub fn leading_words(&self) -> String {
        match self {
            Self::Slow { function, delay_ms } => format!("slow \"{function}\" by {delay_ms}ms"),
            _ if self.setting_argument().is_some_and(|it| !it.is_empty()) => "restart".to_owned(),
            _ => self.verb().to_owned(),
        }
    }

    /// The words of its step that follow the target.
    pub fn keeping(&self) -> String {
        match self {
            Self::PowerOff(Some(survivors)) => format!(" keeping {survivors}"),
            Self::Named(fault, path) if fault.damages_files() && !path.is_empty() => {
                format!(" in {path}")
            }
            Self::Named(_, setting) if !setting.is_empty() => format!(" with {setting}"),
            _ => String::new(),
        }
    }

    /// Whether it is a fault of the registry with this property.
    pub fn is(&self, property: impl Fn(&FaultType) -> bool) -> bool {
        match self {
            Self::Named(fault, _) => property(fault),
            Self::Slow { .. } => property(&registry::SLOW_CODE),
            _ => false,
        }
    }

    pub fn uses(&self, feature: Feature) -> bool {
        self.is(|fault| fault.feature == Some(feature))
    }

    /// Whether it chooses its own nodes, even at an event.
    pub fn is_cluster_wide(&self) -> bool {
        self.is(|fault| fault.entry().is_some_and(|entry| !entry.fits_one_node()))
            || self.joins() == Some(true)
    }

    /// The entry of the registry that says what it needs.
    pub fn fault_type(&self) -> Option<&'static FaultType> {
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

    pub(super) fn needs(&self) -> &'static [Need] {
        match self {
            Self::Hold => &[Need::Disk],
            Self::Exact(_, fault) => fault.needs(),
            _ => self.fault_type().map_or(&[], |fault| fault.needs),
        }
    }
}

/// The target of a fault of the registry that is given none.
pub fn implicit_target(fault: &FaultType, roster: &Roster) -> Target {
    match (fault.default_target)(roster) {
        _ if fault.feature == Some(Feature::Upgrade) => Target::Nodes(roster.upgradable.clone()),
        DefaultTarget::All(nodes) => Target::Nodes(nodes),
        DefaultTarget::OneOf(nodes) => Target::OneOf(nodes),
    }
}

impl StepKind {
    /// The step that makes a change to a cluster with these settings.
    pub fn of_change(change: Change, settings: &ClusterSettings) -> Self {
        let action = Action::Named(&registry::UPGRADE, settings.argument(change));
        Self::Inject { action, target: Target::Nodes(vec![change.node]), length_ms: None }
    }

    /// An audit that may stand anywhere in a scenario.
    pub fn audit(audit: Audit, roster: &Roster) -> Self {
        let restart = (Action::Kill, Target::Nodes(roster.victims()));
        Self::Audit { audit, fault: (audit == Audit::Restart).then_some(restart) }
    }

    /// Its fault. For a step at an event, the target is where the event counts.
    pub fn action(&self) -> Option<(&Action, &Target)> {
        match self {
            Self::Inject { action, target, .. }
            | Self::AtEvent(EventStep { action, target, .. })
            | Self::Audit { fault: Some((action, target)), .. } => Some((action, target)),
            _ => None,
        }
    }

    pub fn event_step(&self) -> Option<&EventStep> {
        if let Self::AtEvent(step) = self { Some(step) } else { None }
    }

    /// How long its fault goes on after the step.
    pub fn length_ms(&self) -> Option<u64> {
        match self {
            Self::Inject { length_ms, .. } | Self::AtEvent(EventStep { length_ms, .. }) => {
                *length_ms
            }
            _ => None,
        }
    }

    /// Has no effect on a step that takes no length.
    pub fn set_length_ms(&mut self, ms: u64) {
        if let Self::Inject { action, length_ms, .. }
        | Self::AtEvent(EventStep { action, length_ms, .. }) = self
            && *action != Action::Hold
            && !action.is(FaultType::is_rolling)
        {
            *length_ms = Some(ms);
        }
    }

    /// The value of `--faults` that does the same.
    pub fn equivalent_fault(&self, roster: &Roster) -> Option<&str> {
        let (action, target) = self.action()?;
        if let Action::Directed(directed, _) = action {
            return Some(directed.equivalent_fault());
        }
        let Some(verb) = action.as_verb() else { return Some(action.name()) };
        let hits_all = match self {
            Self::AtEvent(step) => step.hits_all,
            _ => *target == Target::Nodes(roster.victims()),
        };
        let hits_leader =
            matches!(target, Target::Leader | Target::Relative(Relative::LeadersMinority));
        let on_some = if hits_leader { verb.on_leader } else { verb.on_one };
        Some(verb.on_all.filter(|_| hits_all).unwrap_or(on_some))
    }
}

/// A shorter hold before an action only widens a race window.
const STALL_MS: u64 = 500;

impl EventStep {
    /// Whether its hold is a fault of its own. The checks have to know why the node was silent.
    pub fn stalls(&self) -> bool {
        self.action == Action::Hold || self.event.can_be_held() && self.hold_ms > STALL_MS
    }

    /// `since create *.log`, if it has an anchor.
    pub fn anchor_words(&self) -> Option<String> {
        let anchor = self.anchor.as_ref()?.to_string();
        Some(format!("since {}", anchor.split_once(' ')?.1))
    }

    /// The step that waits in the background for the next such event of a ready node.
    pub fn new(event: Event, target: Target, action: Action) -> Self {
        Self {
            event,
            when: Wording::default(),
            skipped: 0,
            target,
            context: None,
            anchor: None,
            while_starting: false,
            within_ms: u64::MAX,
            is_optional: true,
            is_in_background: true,
            hold_ms: 0,
            action,
            hits_all: false,
            length_ms: None,
        }
    }
}
