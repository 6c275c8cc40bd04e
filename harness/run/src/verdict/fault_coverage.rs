//! Whether the faults of a run took effect, so that a pass means something. Pure.
//!
//! | requested as | has to take effect | if the cluster has nothing for it |
//! |---|---|---|
//! | a step of a scenario | every time | `unknown` |
//! | a fault or a class in `--faults` | once | `unknown` |
//! | a class of `mixed` or `all` | once | a warning, if another fault took effect |
//!
//! A single cut that the system has bypassed makes the run `unknown`: the other cuts may have held
//! only because that path was idle.

use checkers_core::client_error::PROGRAM_HAS_EXITED;
use checkers_core::history::model::{Effect, FaultSpan};
use checkers_core::history::{Event, History};
use checkers_core::reason::Reason;
use checkers_core::service::calls::{Calls, NEVER_CONTACTED};
use checkers_core::service::{Attempt, Record};
use harness_case::{TestCase, stands_for};
use harness_config::exit::Failure;
use harness_config::terminal::screen::{harmless, harmless_sentence};
use nemesis::catalogue::{self, Class, Entry};
use nemesis::plan::PlannedFault;
use nemesis::registry::display_name;
use std::collections::{BTreeMap, BTreeSet};

/// So many causes are explained, each with so many kinds of faults.
const CAUSES_MAX: usize = 3;
const KINDS_MAX: usize = 6;

/// The pause before a window that is added to a plan.
const ADDED_AFTER_MS: u64 = 1000;

/// The plan of a run. On real nodes, whose main phase can be extended, every named fault gets a
/// window. A hunt's cases, which record events, name more faults than are meant to fit.
pub fn plan_with_named_faults(
    case: &TestCase,
    offered: &[&'static Entry],
) -> Result<Vec<PlannedFault>, Failure> {
    let mut plan = case.draw_plan(offered)?;
    if case.is_simulated() || case.spec.events {
        return Ok(plan);
    }
    for entry in unplanned(&case.spec.faults, offered, &plan) {
        let drawn = case.draw_random_plan(&[entry], case.spec.time.as_millis() as u64)?;
        let Some(first) = drawn.into_iter().next() else { continue };
        let of_class = plan
            .iter()
            .filter(|it| catalogue::fault(&it.fault).is_some_and(|it| it.class == entry.class));
        let start_ms = of_class.map(|it| it.stop_ms).max().unwrap_or(0) + ADDED_AFTER_MS;
        let (id, stop_ms) = (plan.len() as u32 + 1, start_ms + first.stop_ms - first.start_ms);
        plan.push(PlannedFault { id, start_ms, stop_ms, ..first });
    }
    Ok(plan)
}

/// The faults that `--faults` names, and that the plan has no window for.
pub fn unplanned(
    requested: &[String],
    offered: &[&'static Entry],
    plan: &[PlannedFault],
) -> Vec<&'static Entry> {
    let named = offered.iter().filter(|it| requested.iter().any(|name| name == it.name));
    named.copied().filter(|entry| plan.iter().all(|it| it.fault != entry.name)).collect()
}

/// A client program has died of a failed assertion, which no fault excuses.
#[derive(serde::Serialize, serde::Deserialize)]
pub(crate) struct ClientAssertion {
    pub(crate) line: String,
}

impl Record for ClientAssertion {
    const NAME: &str = "client-assertion";
}

/// What became of the faults of a run.
#[derive(Clone, Debug, Default)]
pub struct FaultCoverage {
    pub(crate) requested: usize,
    pub(crate) observed: usize,
    /// Why the run cannot pass, one sentence for each cause.
    pub(crate) reasons: Vec<(Reason, String)>,
    /// The default classes that could not apply.
    pub(crate) warnings: Vec<(Reason, String)>,
}

/// Why a fault had no effect. Among several attempts of a kind, the greatest cause counts.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Cause {
    OutOfTime,
    Skipped(Reason, String),
    NoLeader,
    MissedLeader,
    LeftOut(Reason, String),
    Unconfirmed(String),
    NoClientTraffic,
    NoTraffic,
    /// A kill or a pause that missed the server, or may have.
    MissedServer(Reason, String),
    Bypassed(String),
}

impl Cause {
    /// Of a fault whose result is that it had no effect.
    fn of(fault: &FaultSpan) -> Self {
        let entry = catalogue::fault(&fault.name);
        let is_script = |entry: &Entry| entry.needs_leader() && !entry.aims_at_leader();
        let is_of_clients =
            entry.is_some_and(|it| matches!(it.class, Class::Answers | Class::Clients));
        let text = harmless_sentence(fault.contradiction.as_ref().unwrap_or(&fault.result));
        match fault.reason.unwrap_or(Reason::Unconfirmed) {
            reason if fault.is_left_out => Self::LeftOut(reason, text),
            Reason::NoTraffic if is_of_clients => Self::NoClientTraffic,
            Reason::NoTraffic => Self::NoTraffic,
            reason @ (Reason::KeptAnswering | Reason::EffectUnverified) => {
                Self::MissedServer(reason, text)
            }
            Reason::CutBypassed => Self::Bypassed(text),
            Reason::MissedLeader => Self::MissedLeader,
            Reason::Unconfirmed => Self::Unconfirmed(text),
            _ if entry.is_some_and(is_script) => Self::NoLeader,
            reason => Self::Skipped(reason, text),
        }
    }

    fn reason(&self) -> Reason {
        match self {
            Self::OutOfTime => Reason::OutOfTime,
            Self::Skipped(reason, _) | Self::LeftOut(reason, _) | Self::MissedServer(reason, _) => {
                *reason
            }
            Self::Bypassed(_) => Reason::CutBypassed,
            Self::NoLeader => Reason::NoLeader,
            Self::MissedLeader => Reason::MissedLeader,
            Self::Unconfirmed(_) => Reason::Unconfirmed,
            Self::NoClientTraffic | Self::NoTraffic => Reason::NoTraffic,
        }
    }

    /// Whether the cluster has nothing for the fault, as opposed to an injection that failed.
    fn cannot_apply(&self) -> bool {
        !matches!(
            self,
            Self::OutOfTime
                | Self::Skipped(..)
                | Self::Unconfirmed(_)
                | Self::MissedServer(..)
                | Self::Bypassed(_)
        )
    }

    /// The sentence about these kinds of faults, with the next step.
    fn explain(&self, kinds: &[String]) -> String {
        let shown = kinds.iter().take(KINDS_MAX).map(|kind| display_name(kind));
        let mut names = Vec::from_iter(shown).join(", ");
        if kinds.len() > KINDS_MAX {
            names += &format!(" and {} more", kinds.len() - KINDS_MAX);
        }
        let was = if kinds.len() == 1 { "was" } else { "were" };
        let leaderless = "use faults that need no leader, such as kill-one";
        let (what, advice) = match self {
            Self::OutOfTime => (
                "did not begin before the run ended".to_owned(),
                "increase --time, or request fewer faults",
            ),
            Self::NoLeader => ("found no leader with enough followers".to_owned(), leaderless),
            Self::MissedLeader => {
                ("only hit random nodes, because no leader was known".to_owned(), leaderless)
            }
            Self::LeftOut(Reason::DamagedNodeDown, why) => {
                (format!("{was} skipped: {why}"), "test it in a run of its own")
            }
            Self::Skipped(_, why) | Self::LeftOut(_, why) => {
                (format!("{was} skipped: {why}"), "change that, or request other faults")
            }
            Self::Unconfirmed(why) => (
                format!("{was} never observed to take effect: {why}"),
                "see the faults in the report, and run `tribunal doctor`",
            ),
            Self::NoClientTraffic => (
                "had no effect, because no client used these links".to_owned(),
                "choose nodes that Tribunal's clients connect to, or a partition between nodes",
            ),
            Self::NoTraffic => (
                "had no effect, because no packet of the system used these links: the nodes do not \
                 talk to each other"
                    .to_owned(),
                "add what they talk to, such as their database, as a role with `clients = false`, \
                 or check which network they use",
            ),
            Self::Bypassed(why) => (format!("did not take effect: {why}"), "no fault reaches that path; let the nodes connect directly, or list the port"),
Self::MissedServer(Reason::EffectUnverified, why) => (
                format!("could not be verified: {why}"),
                "make sure that `runs` names the process or container that listens on that port",
            ),
            Self::MissedServer(_, why) => (
                format!("had no effect: {why}"),
                "make sure that the node is the process or container that serves the clients",
            ),
        };
        format!("{names} {what} ({advice})")
    }
}

/// One injection, planned or not.
struct Injection {
    name: String,
    origin: Origin,
    /// Nothing if it took effect.
    cause: Option<Cause>,
}

enum Origin {
    Plan,
    /// A random fault with a target, or a command, with the text of its step.
    Schedule(String),
    Scenario,
}

/// What has to take effect once.
struct Kind {
    is_optional: bool,
    cause: Option<Cause>,
}

impl FaultCoverage {
    /// `requested` are the values of `--faults`, and `unplanned` those that got no turn.
    pub(crate) fn of(
        requested: &[String],
        unplanned: &[String],
        plan: &[PlannedFault],
        history: &History,
    ) -> Self {
        let mut coverage = Self::default();
        let injections = coverage.read(plan, history);
        coverage.observed = injections.values().filter(|it| it.cause.is_none()).count();
        let mut kinds = kinds(requested, injections);
        for name in unplanned {
            kinds
                .entry(name.clone())
                .or_insert(Kind { is_optional: false, cause: Some(Cause::OutOfTime) });
        }
        let has_effect = kinds.values().any(|kind| kind.cause.is_none());
        let mut groups = BTreeMap::<(bool, Cause), Vec<String>>::new();
        for (name, Kind { is_optional, cause }) in kinds {
            let Some(cause) = cause else { continue };
            let is_warning = is_optional && has_effect && cause.cannot_apply();
            groups.entry((is_warning, cause)).or_default().push(name);
        }
        for ((is_warning, cause), names) in groups {
            let list = if is_warning { &mut coverage.warnings } else { &mut coverage.reasons };
            list.push((cause.reason(), cause.explain(&names)));
        }
        coverage.reasons.truncate(CAUSES_MAX + 1);
        if let Some((_, text)) = coverage.reasons.get_mut(CAUSES_MAX) {
            "the report lists more faults without effect".clone_into(text);
        }
        coverage
    }

    /// Adds the rules for branches, for retries and for `tribunal exec`.
    pub(crate) fn for_case(mut self, case: &TestCase, history: &History) -> Self {
        self.reasons.retain(|it| it.0 != Reason::OutOfTime || !case.drops_faults());
        // A node that has left and cannot join has had its effect, but recovery was not checked.
        if let Some(why) =
            super::recovery::abandoned_removal(history).filter(|_| self.reasons.is_empty())
        {
            self.reasons.push((Reason::CommandFailed, harmless_sentence(why)));
        }
        if !case.retry_limits().is_empty() && !Attempt::has_retry(history) {
            let text = "no request was retried, so `retry` was not tested (use faults that lose \
                replies, such as lost-replies)";
            let list = if self.requested == 0 { &mut self.warnings } else { &mut self.reasons };
            list.push((Reason::NoRetries, text.to_owned()));
        }
        let exited = history.symbols.get(PROGRAM_HAS_EXITED);
        let has_exited = |event: &Event| exited.is_some() && event.error == exited;
        if let Some(first) = exited.and_then(|_| history.events().iter().position(has_exited)) {
            let text = "a client program exited during an operation, which hides what it has seen \
                (see clients.log; it can report a wrong answer with the type `wrong`)";
            // Many programs end when their connection breaks.
            let latest_ns =
                history.events()[first].time_ns + checkers_core::history::notes::NOTE_DELAY_NS;
            let follows_fault =
                history.model().first_fault().is_some_and(|at| at.time_ns <= latest_ns);
            let (list, text) = match ClientAssertion::all_in(history).next() {
                Some((_, it)) => (&mut self.reasons, format!("{text}: {}", harmless(&it.line))),
                None if follows_fault => (&mut self.warnings, text.to_owned()),
                None => (&mut self.reasons, text.to_owned()),
            };
            list.push((Reason::CommandFailed, text));
        }
        // Elsewhere, a command may reach the nodes through ports that are not observed.
        if case.is_exec()
            && case.spec.faults != ["none"]
            && case.environment.backend.uses_local_programs()
            && Calls::all_in(history).any(|(_, it)| !it.has_client_calls())
        {
            self.reasons.push((Reason::CommandFailed, NEVER_CONTACTED.to_owned()));
        }
        // The command decides how long the run is, and whether it uses the links that it cuts.
        if case.is_exec() && self.reasons.len() <= CAUSES_MAX {
            let is_tested = self.observed > 0 || case.spec.faults == ["none"];
            let is_up_to_command = |it: &mut (Reason, String)| {
                is_tested && matches!(it.0, Reason::OutOfTime | Reason::NoTraffic)
            };
            self.warnings.extend(self.reasons.extract_if(.., is_up_to_command));
            for (_, text) in self.reasons.iter_mut().chain(&mut self.warnings) {
                *text = text.replace("increase --time", "lower --fault-interval").replace(
                    "--time was over (change that",
                    "the command had ended (inject it earlier, as with --fault-interval",
                );
            }
        }
        self
    }

    fn read(&mut self, plan: &[PlannedFault], history: &History) -> BTreeMap<u32, Injection> {
        let pending = |name: &str, origin| Injection {
            name: name.to_owned(),
            origin,
            cause: Some(Cause::OutOfTime),
        };
        let mut injections: BTreeMap<u32, Injection> =
            plan.iter().map(|it| (it.id, pending(&it.fault, Origin::Plan))).collect();
        for fault in &history.model().faults {
            let injection = injections.entry(fault.id).or_insert_with(|| {
                let origin = match &fault.request.schedule {
                    Some(step) => Origin::Schedule(harmless(step)),
                    None if fault.request.replaces.is_some() => Origin::Plan,
                    None => Origin::Scenario,
                };
                pending(&fault.name, origin)
            });
            self.requested += usize::from(fault.is_requested);
            if fault.effect != Effect::Unanswered {
                injection.cause = (fault.effect != Effect::Installed).then(|| Cause::of(fault));
            }
        }
        injections
    }
}

fn kinds(requested: &[String], injections: BTreeMap<u32, Injection>) -> BTreeMap<String, Kind> {
    let (mut kinds, mut effective) = (BTreeMap::<String, Kind>::new(), BTreeSet::new());
    for (id, Injection { name, origin, cause }) in injections {
        let entry = catalogue::fault(&name).filter(|_| matches!(origin, Origin::Plan));
        // A kill that has missed the leader is still a kill.
        if matches!(cause, None | Some(Cause::MissedLeader)) {
            effective.extend(entry.map(|entry| entry.class.name()));
        }
        let is_bypassed = matches!(cause, Some(Cause::Bypassed(_)));
        // It stands for itself, like a step, whatever became of the others of its kind.
        let origin = if is_bypassed { Origin::Scenario } else { origin };
        let (label, is_optional) = match (origin, entry) {
            (Origin::Scenario, _) => {
                (format!("fault {id} ({})", harmless(display_name(&name))), false)
            }
            // Random damage has one victim, which earlier damage may have stopped for good.
            (Origin::Schedule(step), _) => {
                (step, matches!(cause, Some(Cause::LeftOut(Reason::DamagedNodeDown, _))))
            }
            (Origin::Plan, Some(entry)) if !requested.contains(&name) => {
                let mut groups = requested.iter().filter(|it| *it != "mixed" && *it != "all");
                (entry.class.name().to_owned(), !groups.any(|group| stands_for(group, entry)))
            }
            (Origin::Plan, _) => (name, false),
        };
        let kind =
            kinds.entry(label).or_insert(Kind { is_optional, cause: Some(Cause::OutOfTime) });
        kind.cause = kind.cause.take().zip(cause).map(|(one, other)| one.max(other));
    }
    for class in effective {
        kinds.entry(class.to_owned()).and_modify(|kind| kind.cause = None);
    }
    kinds
}
