//! How a run has failed, and which kinds of faults it had: what findings are grouped by. Pure.

use checkers::signature::{Anomaly, Signature};
use harness_run::verdict::injected::TimedStep;
use harness_run::verdict::judge::with_article;
use nemesis::fault::Need;
use nemesis::registry::{self, FaultType, Feature, Verb};
use nemesis::scenario::Roster;
use nemesis::scenario::step::{Relative, StepKind, Target};
use serde::{Deserialize, Serialize};
use targets_core::events::Event;

pub(crate) const CRASHES: &str = "crashes";
pub(crate) const ASSERTIONS: &str = "assertions";

/// The check of a case in which a bundled system or the harness panicked.
pub const PANIC: &str = "panic";

/// The class of the cause of a bug that needs no fault. Every fault is a stronger form of it.
pub(crate) const NO_FAULT: &str = "none";

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Symptom {
    /// The check that failed.
    pub check: String,
    /// The masked message of a crash or an assertion, or the kind of a watch's anomaly.
    pub(crate) crash: Option<String>,
    /// Journals and known findings of earlier releases have only the two fields above.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) signature: Option<Signature>,
}

impl Symptom {
    /// Its signature, or else as much of one as its check and its message name.
    pub(crate) fn signature(&self) -> Signature {
        self.signature.clone().unwrap_or_else(|| {
            let anomaly = Anomaly::of_check(&self.check);
            let check = matches!(anomaly, Anomaly::Inconsistent | Anomaly::Invariant)
                .then_some(&self.check);
            Signature::new(anomaly, self.crash.as_ref().or(check).map(String::as_str))
        })
    }

    pub(crate) fn anomaly(&self) -> Anomaly {
        self.signature.as_ref().map_or(Anomaly::of_check(&self.check), |it| it.anomaly)
    }

    /// Whether a message of the system tells it from other bugs, unlike an exit status or a hang.
    pub(crate) fn has_message(&self) -> bool {
        matches!(self.anomaly(), Anomaly::Crash | Anomaly::Assertion)
            && self.signature.as_ref().is_some_and(|it| it.name.is_some())
    }

    /// Whether it is a crash that left nothing to tell it from other crashes.
    pub(crate) fn is_unidentified_crash(&self) -> bool {
        let Signature { anomaly, name, frames, lines, .. } = self.signature();
        anomaly == Anomaly::Crash && name.is_none() && frames.is_empty() && lines.is_empty()
    }

    /// The stale read and the loss that its evidence fits, if it is ambiguous.
    pub(crate) fn interpretations(&self) -> Option<[Self; 2]> {
        let own = self.signature.clone().filter(|it| it.may_be_lost)?;
        let both = [Signature { may_be_lost: false, ..own }, Signature::new(Anomaly::Lost, None)];
        Some(both.map(|it| Self { signature: Some(it), ..self.clone() }))
    }

    pub(crate) fn is_ambiguous(&self) -> bool {
        self.signature.as_ref().is_some_and(|it| it.may_be_lost)
    }

    /// Whether another run of its scenario shows the same bug, in a form that is no milder.
    pub(crate) fn is_repeated_by(&self, other: &Self) -> bool {
        let (own, new) = (self.signature(), other.signature());
        other.covers(self)
            || self.interpretations().iter().flatten().any(|it| other.covers(it))
            || self.signature.is_none() && self.covers(other)
            || own.has_similar_lines(&new) && new.stays_down >= own.stays_down
    }

    /// As earlier releases recorded it: with one line of a crash, and without any ambiguity.
    pub(crate) fn in_released_form(&self) -> Self {
        let mut released = self.clone();
        if let Some(signature) = &mut released.signature {
            signature.may_be_lost = false;
            signature.lines.clear();
            if signature.anomaly == Anomaly::Crash {
                signature.name =
                    self.crash.clone().filter(|it| Some(it) != signature.exit.as_ref());
            }
        }
        released
    }

    pub(crate) fn is_outage(&self) -> bool {
        self.anomaly() == Anomaly::Outage
    }

    pub(crate) fn is_of_lost_writes(&self) -> bool {
        self.check == "durability"
    }

    /// Whether a bug with this symptom accounts for the other one, which is then no worse.
    pub(crate) fn covers(&self, other: &Self) -> bool {
        let name = checkers_core::check_table::current_name;
        let is_named = (name(&self.check), &self.crash) == (name(&other.check), &other.crash);
        match (&self.signature, &other.signature) {
            // A process may be killed between a report and its exit.
            (Some(own), Some(new)) if new.exit.is_none() && !own.frames.is_empty() => {
                Signature { exit: None, ..own.clone() }.covers(new)
            }
            (Some(own), Some(new)) => own.covers(new),
            (own, None) => own.is_none() && is_named,
            // A check and a message name no damage, unless that is all that the check finds.
            (None, Some(other)) => {
                let is_grave =
                    other.anomaly.is_damage() || other.stays_down && other.exit.is_some();
                is_named && !is_grave || self.signature().covers(other)
            }
        }
    }

    pub(crate) fn is_like(&self, other: &Self) -> bool {
        self.covers(other)
            || other.covers(self)
            || self.signature().has_similar_lines(&other.signature())
    }
}

/// The first occurrence of a symptom in a run.
#[derive(Clone, Debug)]
pub(crate) struct Violation {
    pub(crate) symptom: Symptom,
    pub(crate) sentence: String,
    /// When the operations of its evidence ended.
    pub(crate) times_ns: Vec<u64>,
    pub(crate) caused_by: super::causes::Causes,
}

/// A fault without its node, its time and its length.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cause {
    /// Its event, and whether the node was starting.
    pub(crate) event: Option<(Event, bool)>,
    /// `kill`, `power`, `partition`.
    pub(crate) class: String,
    pub(crate) hits_most: bool,
}

impl Cause {
    /// Of a fault of the registry, or of the word of a step.
    pub(crate) fn new(fault: &str, hits_most: bool) -> Self {
        Self { event: None, class: registry::class_of(fault).to_owned(), hits_most }
    }

    pub(crate) fn of(step: &TimedStep) -> Self {
        let event = step.kind.event_step().map(|it| (it.event.clone(), it.while_starting));
        Self { event, ..Self::new(&step.fault, step.hits_most) }
    }

    /// Its event as a step names it.
    pub(crate) fn event_name(&self) -> Option<String> {
        self.event.as_ref().map(|(event, while_starting)| event.in_step(*while_starting))
    }

    /// Of a step that has not been taken yet.
    pub(crate) fn expected_of(step: &StepKind, roster: &Roster) -> Option<Self> {
        let ((action, target), at_event) = (step.action()?, step.event_step());
        let hits_most = at_event.map_or_else(
            || match target {
                _ if action.as_verb().is_none() => {
                    ["-all", "-majority"].iter().any(|it| action.name().ends_with(it))
                }
                Target::Nodes(nodes) => nodes.len() > 1 && 2 * nodes.len() > roster.labels.len(),
                _ => matches!(target, Target::Relative(Relative::Followers | Relative::Others)),
            },
            |it| it.hits_all,
        );
        let event = at_event.map(|it| (it.event.clone(), it.while_starting));
        Some(Self { event, ..Self::new(action.name(), hits_most) })
    }

    /// Whether this fault does all that the other does, at whatever moment.
    fn is_as_strong_as(&self, other: &Self) -> bool {
        let is_restart = registry::members(&other.class).any(FaultType::is_shutdown);
        let implies = |class| registry::implies(&self.class, class);
        (other.class == NO_FAULT || implies(&other.class) || is_restart && implies(Verb::KILL.name))
            && self.hits_most >= other.hits_most
    }

    /// The accepted fault of which this one is a stronger form, unless it is accepted itself.
    pub(crate) fn exceeds<'a>(&self, accepted: &'a [Self]) -> Option<&'a Self> {
        let is_accepted = accepted.iter().any(|it| it.is_as_strong_as(self));
        // Any action at an event counts as its cause, and a crash is the strongest of them.
        let crashes = |it: &Self| registry::implies(&it.class, Verb::KILL.name);
        let is_weaker = |it: &&Self| {
            self.is_as_strong_as(it) || it.event.is_some() && crashes(self) && !crashes(it)
        };
        accepted.iter().find(is_weaker).filter(|_| !is_accepted)
    }

    /// The faults of the registry that it may stand for; none for a user's command.
    fn fault_types(&self) -> impl Iterator<Item = &'static FaultType> {
        let name = registry::verb(&self.class).map_or(&*self.class, |verb| verb.on_one);
        registry::all().iter().filter(move |it| [it.name, it.class].contains(&name))
    }

    /// Whether it only interrupts nodes or links, as almost any other fault can. It leaves data,
    /// clocks, versions and members as they are.
    pub(crate) fn is_interruption(&self) -> bool {
        let changes_state = |it: &FaultType| {
            it.may_need_repair
                || matches!(it.feature, Some(Feature::Upgrade | Feature::Membership))
                || it.needs.iter().any(|it| matches!(it, Need::Disk | Need::Clock | Need::Members))
        };
        self.fault_types().map(changes_state).max() == Some(false)
    }

    pub(crate) fn ends_process(&self) -> bool {
        registry::implies(&self.class, Verb::KILL.name)
            || self.fault_types().any(FaultType::is_shutdown)
    }

    /// Whether it is this fault or a weaker form of it.
    pub(crate) fn is_within(&self, accepted: &Self) -> bool {
        accepted.is_as_strong_as(self) && (accepted.event.is_none() || accepted.event == self.event)
    }

    /// `a power failure of a majority`.
    pub(crate) fn describe(&self) -> String {
        let fault = match self.class.as_str() {
            "power" => "a power failure".to_owned(),
            class @ ("kill" | "pause" | "partition" | "restart" | "upgrade" | "wipe") => {
                with_article(class)
            }
            "slow-code" => "a slow function".to_owned(),
            "lost-requests" => "a lost request".to_owned(),
            "lost-replies" => "a lost reply".to_owned(),
            "late-replies" => "a late reply".to_owned(),
            "error-responses" => "an error response".to_owned(),
            "killed-caller" => "a kill of the caller".to_owned(),
            "fail" => "an I/O error".to_owned(),
            "hold" => "a stall".to_owned(),
            class @ ("assert" | "audit") => format!("an {class} step"),
            class => with_article(&format!("{} fault", registry::display_name(class))),
        };
        let event = self
            .event
            .as_ref()
            .map(|(event, is_starting)| format!(" ({})", event.in_step(*is_starting)));
        format!(
            "{fault}{}{}",
            if self.hits_most { " of a majority" } else { "" },
            event.unwrap_or_default()
        )
    }

    pub(crate) fn includes_any(&self, causes: &[Self]) -> bool {
        causes.iter().any(|it| self.includes(it))
    }

    /// Whether this fault does at least what a finding `needs`. At one event, all actions are
    /// taken to expose the same bug.
    pub(crate) fn includes(&self, needs: &Self) -> bool {
        match &needs.event {
            Some(_) => self.event == needs.event,
            None => {
                registry::implies(&self.class, &needs.class) && self.hits_most >= needs.hits_most
            }
        }
    }
}

/// Whether the faults of a run include each needed cause, as often as it is needed.
pub(crate) fn includes_all(faults: &[Cause], needed: &[Cause]) -> bool {
    let count = |among: &[Cause], cause| among.iter().filter(|it| it.includes(cause)).count();
    needed.iter().all(|cause| count(faults, cause) >= count(needed, cause))
}

/// The cause that the fewest cases have.
pub(crate) fn rarest(causes: &[Cause]) -> Option<&Cause> {
    causes.iter().max_by_key(|it| (it.event.is_some(), it.hits_most))
}

/// Whether a bug that needs these causes can have given this symptom under these faults.
pub(crate) fn can_trigger(needed: &[Cause], symptom: &Symptom, faults: &[Cause]) -> bool {
    // The message identifies the bug, and almost any fault can make a node restart or fail over.
    let is_identified = symptom.has_message()
        && needed.iter().all(|cause| {
            faults.iter().any(|it| cause.is_interruption() || it.class == cause.class)
        });
    // Damage under a weaker fault is a worse bug. So is a checksum error if the disk is intact.
    let has_weaker_forms = !symptom.anomaly().is_damage()
        && !needed.iter().flat_map(Cause::fault_types).any(|it| it.may_need_repair)
        && needed.iter().all(|cause| faults.iter().any(|it| it.is_within(cause)));
    is_identified || has_weaker_forms || includes_all(faults, needed)
}
