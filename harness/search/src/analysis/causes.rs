//! What the faults of a run did to its system, whichever faults they were. Pure.

use checkers_core::history::fault_action::FaultKind;
use checkers_core::history::model::FaultSpan;
use checkers_core::history::{Event, EventType, History};
use harness_case::TestCase;
use nemesis::fault::{Fault, Need};
use nemesis::registry::{self, Feature, Verb};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeSet, HashSet};

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Effect {
    Unreachable,
    Restart,
    MajorityRestart,
    UnsyncedLoss,
    MajorityUnsyncedLoss,
    DiskError,
    DamagedData,
    CorruptPackets,
    ClockSkew,
    MembershipChange,
    Upgrade,
    /// Only its author knows what a user's fault does.
    Custom(String),
}

impl Effect {
    /// The weaker effects that always come with it.
    fn implied(&self) -> &'static [Self] {
        use Effect::{MajorityRestart, Restart, Unreachable, UnsyncedLoss};
        match self {
            Unreachable | Self::ClockSkew | Self::Custom(_) => &[],
            Restart | Self::DiskError | Self::CorruptPackets | Self::MembershipChange => {
                &[Unreachable]
            }
            MajorityRestart | UnsyncedLoss | Self::DamagedData | Self::Upgrade => {
                &[Restart, Unreachable]
            }
            Self::MajorityUnsyncedLoss => &[MajorityRestart, UnsyncedLoss, Restart, Unreachable],
        }
    }

    fn describe(&self) -> String {
        String::from(match self {
            Self::Unreachable => "a node was unreachable or slow",
            Self::Restart => "a node restarted",
            Self::MajorityRestart => "a majority restarted at once",
            Self::UnsyncedLoss => "unsynced data was lost",
            Self::MajorityUnsyncedLoss => "a majority lost unsynced data at once",
            Self::DiskError => "a disk returned errors",
            Self::DamagedData => "stored data was damaged",
            Self::CorruptPackets => "packets were corrupted",
            Self::ClockSkew => "a clock was skewed",
            Self::MembershipChange => "the membership changed",
            Self::Upgrade => "a node's version or settings changed",
            Self::Custom(name) => return format!("the fault {name} was applied"),
        })
    }

    /// The strongest effect of a fault that was applied.
    fn of(fault: &FaultSpan, case: &TestCase) -> Self {
        let action = fault.action.clone().unwrap_or_default();
        let victims = if fault.killed.is_empty() { action.nodes.len() } else { fault.killed.len() };
        let is_majority = victims > 1 && 2 * victims > usize::from(case.spec.nodes);
        let registered = registry::find(&fault.name);
        let needs = |need| registered.is_some_and(|it| it.needs.contains(&need));
        match (action.kind, registered.and_then(|it| it.feature)) {
            (_, Some(Feature::Upgrade)) => Self::Upgrade,
            (_, Some(Feature::Files)) => Self::DamagedData,
            (_, Some(Feature::Membership)) => Self::MembershipChange,
            _ if needs(Need::Members) => Self::MembershipChange,
            (FaultKind::Power, _) if is_majority => Self::MajorityUnsyncedLoss,
            (FaultKind::Power, _) => Self::UnsyncedLoss,
            (FaultKind::Crash, _) if is_majority => Self::MajorityRestart,
            (FaultKind::Crash, _) => Self::Restart,
            (FaultKind::Clock, _) => Self::ClockSkew,
            (FaultKind::Disk, _) => Self::of_disk_fault(fault, case),
            _ if action.stops_nodes || !fault.killed.is_empty() => Self::Restart,
            (FaultKind::Network, _) if registered.is_some_and(|it| it.may_need_repair) => {
                Self::CorruptPackets
            }
            (FaultKind::Other, None) if !needs(Need::Pace) => Self::Custom(fault.name.clone()),
            _ => Self::Unreachable,
        }
    }

    fn of_disk_fault(fault: &FaultSpan, case: &TestCase) -> Self {
        let planned = case.plan.iter().find(|it| it.id == fault.id).map(|it| it.does.clone());
        match planned.or_else(|| Fault::deserialize(&fault.request.does).ok()) {
            _ if fault.name == Verb::HOLD.name => Self::Unreachable,
            _ if fault.name == Verb::FAIL.name => Self::DiskError,
            Some(Fault::Wipe { .. }) => Self::DamagedData,
            Some(Fault::Disks { disk, .. }) if disk.lies || disk.corrupt_ppm > 0 => {
                Self::DamagedData
            }
            Some(Fault::Disks { disk, .. }) if disk.write_error_ppm == 0 && !disk.is_full => {
                Self::Unreachable
            }
            _ => Self::DiskError,
        }
    }
}

/// The effects that a failure needs, or that its run had.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Causes(BTreeSet<Effect>);

impl Causes {
    /// A node's own exit counts as a restart if it came before this time.
    pub(crate) fn observed(history: &History, case: &TestCase, exits_until_ns: u64) -> Self {
        let model = history.model();
        // A busy machine makes nodes slow without any fault. A crash explains its own lost replies.
        let was_slow = exits_until_ns == u64::MAX
            && has_unanswered_request(history.events(), |it| {
                // A read with random arguments may be invalid.
                !case.compares_views() && case.workload.looks.contains(&history.text(it.f))
            });
        let applied = model.faults.iter().filter(|it| it.applied.is_some() && !it.is_refuted);
        let has_exit = model.exits.iter().any(|it| it.at.time_ns < exits_until_ns);
        let unplanned =
            [has_exit.then_some(Effect::Restart), was_slow.then_some(Effect::Unreachable)];
        applied.map(|it| Effect::of(it, case)).chain(unplanned.into_iter().flatten()).collect()
    }

    pub(crate) fn contains(&self, effect: &Effect) -> bool {
        self.0.iter().any(|it| it == effect || it.implied().contains(effect))
    }

    /// A run without faults may have had a slow node, but no experiment can show that it needs one.
    pub(crate) fn forget_slowness(&mut self) {
        self.0.remove(&Effect::Unreachable);
    }

    pub(crate) fn includes(&self, needed: &Self) -> bool {
        needed.0.iter().all(|it| self.contains(it))
    }

    /// It is greater than that of any other set that this one includes.
    pub(crate) fn strength(&self) -> usize {
        BTreeSet::from_iter(self.0.iter().flat_map(|it| it.implied().iter().chain([it]))).len()
    }

    pub(crate) fn describe(&self) -> String {
        let parts = self.0.iter().map(Effect::describe);
        parts.reduce(|all, next| format!("{all}, and {next}")).unwrap_or_else(|| "none".to_owned())
    }
}

/// Only functions that a node has also served count, since a standby refuses others by design.
fn has_unanswered_request(events: &[Event], is_read: impl Fn(&Event) -> bool) -> bool {
    let successes = events.iter().filter(|it| it.kind == EventType::Ok);
    let served: HashSet<_> = successes.map(|it| (it.node, it.f)).collect();
    let is_unanswered =
        |it: &&Event| it.kind == EventType::Info || it.kind == EventType::Fail && is_read(it);
    events.iter().filter(is_unanswered).any(|it| served.contains(&(it.node, it.f)))
}

/// Omits the effects that others imply.
impl FromIterator<Effect> for Causes {
    fn from_iter<I: IntoIterator<Item = Effect>>(effects: I) -> Self {
        let mut all = BTreeSet::from_iter(effects);
        let implied = Vec::from_iter(all.iter().flat_map(Effect::implied));
        all.retain(|it| !implied.contains(&it));
        Self(all)
    }
}

#[cfg(test)]
mod tests {
    use super::{Causes, Effect};
    use harness_case::CaseDraft;
    use harness_run::trial::simulated::try_out_with;

    #[test]
    fn different_faults_have_the_same_effect() {
        for (steps, expected) in [
            ("pause n1; isolate n2; disk-slow; slow-all", Effect::Unreachable),
            ("kill n1; stop n2; pause n3", Effect::Restart),
            ("kill n1 n2 n3", Effect::MajorityRestart),
            ("power-off n1; kill n2", Effect::UnsyncedLoss),
            ("power-off all", Effect::MajorityUnsyncedLoss),
            ("disk-full", Effect::DiskError),
            ("wipe n1", Effect::DamagedData),
            ("corrupt-all", Effect::CorruptPackets),
            ("clock-step", Effect::ClockSkew),
        ] {
            let scenario = format!("--scenario=wait 1s; {steps}; wait 1s; heal; end");
            let draft = CaseDraft::parse(["raft", "--on=sim", "--seed=1", "--rate=20", &scenario]);
            let case = draft.unwrap().resolve().unwrap();
            let (run, _) = try_out_with(&case, &Default::default(), &|| false).unwrap().unwrap();
            let observed = Causes::observed(&run.recorded.history, &case, 0);
            assert_eq!(observed, Causes::from_iter([expected]), "{steps}");
        }
    }

    #[test]
    fn a_timeout_shows_a_slow_node_without_any_fault() {
        for (timeout, expected) in [("5s", None), ("8ms", Some(Effect::Unreachable))] {
            let flags = "raft --on=sim --seed=1 --nodes=1 --rate=20 --faults=none --time=3s \
                         --sync-delay=5ms..9ms --op-timeout";
            let case =
                CaseDraft::parse(flags.split(' ').chain([timeout])).unwrap().resolve().unwrap();
            let (run, _) = try_out_with(&case, &Default::default(), &|| false).unwrap().unwrap();
            let observed = Causes::observed(&run.recorded.history, &case, u64::MAX);
            assert_eq!(observed, Causes::from_iter(expected), "{timeout}");
            let mut of_standby = run.recorded.history.events().to_vec();
            of_standby.retain(|it| it.kind != super::EventType::Ok);
            assert!(!super::has_unanswered_request(&of_standby, |_| true));
        }
    }
}
