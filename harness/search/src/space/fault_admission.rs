//! Which steps a hunt may take: the faults of `--faults`, within the limits of a quorum. Pure.

use super::profile::Profile;
use nemesis::fault::Need;
use nemesis::registry::{self, FaultType, Feature, Verb};
use nemesis::scenario::step::{Action, EventStep, Relative, StepKind, Target};
use nemesis::scenario::{Audit, Roster};
use nemesis::settings::ClusterSettings;
use std::collections::BTreeSet;
use targets_core::events::{Context, Event};

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Refusal {
    NotAllowed,
    /// It must not overlap with an earlier step.
    UntilHealed,
}

/// Admits the steps of one scenario in turn.
pub(crate) struct FaultAdmission<'a> {
    profile: &'a Profile,
    /// Since the last heal, the classes whose faults would add up, as two skewed clocks do.
    active_classes: BTreeSet<String>,
    /// Whether a node is away, of a cluster that need not survive the loss of two.
    is_at_quorum_limit: bool,
    pub(crate) settings: ClusterSettings,
    /// Whether a change of members or a procedure may be under way. An operator does one at a time.
    is_in_maintenance: bool,
    has_migrated: bool,
    /// The only node that may lose data.
    damaged: Option<Target>,
}

pub(crate) fn destroys_data(action: &Action) -> bool {
    *action == Action::Wipe || action.is(FaultType::damages_files)
}

/// Whether it hits each kind of request, system call or thread in turn.
pub(crate) fn intercepts(fault: &FaultType) -> bool {
    matches!(fault.feature, Some(Feature::Connections | Feature::Threads | Feature::Code))
}

fn is_one_node(target: &Target) -> bool {
    match target {
        Target::Nodes(nodes) => nodes.len() == 1,
        Target::Relative(relative) => matches!(relative, Relative::Another | Relative::OldLeader),
        Target::Leader | Target::Follower | Target::OneOf(_) => true,
    }
}

impl Profile {
    /// Whether `--faults` allows this step by itself.
    pub(crate) fn permits(&self, step: &StepKind, roster: &Roster) -> bool {
        let Some(((action, _), fault)) = step.action().zip(step.equivalent_fault(roster)) else {
            return true;
        };
        let stalls = step.event_step().is_some_and(EventStep::stalls);
        let is_allowed = match action.as_verb() {
            Some(verb) if verb.on_all == Some(fault) && roster.victims().len() > 1 => {
                self.allows(fault)
            }
            Some(verb) if *verb != Verb::FAIL => self.allows_step(fault),
            _ => self.allows(fault),
        };
        is_allowed && (!stalls || self.allows_step(Verb::HOLD.on_one))
    }

    /// The same for each step of a scenario, none of which may add to an earlier one beyond the
    /// limits of a quorum.
    pub(crate) fn permits_in_turn(&self, steps: &[StepKind], roster: &Roster) -> bool {
        let mut admission = FaultAdmission::new(self, roster);
        steps.iter().all(|step| {
            if *step == StepKind::Heal {
                admission.heal();
            }
            self.permits(step, roster) && admission.admit(step, roster) != Err(Refusal::UntilHealed)
        })
    }
}

impl<'a> FaultAdmission<'a> {
    pub(crate) fn new(profile: &'a Profile, roster: &Roster) -> Self {
        Self {
            profile,
            active_classes: BTreeSet::new(),
            is_at_quorum_limit: false,
            settings: ClusterSettings::new(roster),
            is_in_maintenance: false,
            has_migrated: false,
            damaged: None,
        }
    }

    /// Says whether a node has to catch up before the next fault.
    pub(crate) fn heal(&mut self) -> bool {
        self.active_classes.clear();
        self.is_in_maintenance = false;
        std::mem::take(&mut self.is_at_quorum_limit)
    }

    pub(crate) fn admit(&mut self, step: &StepKind, roster: &Roster) -> Result<(), Refusal> {
        let require = |holds: bool| holds.then_some(()).ok_or(Refusal::NotAllowed);
        let profile = self.profile;
        if let StepKind::Audit { audit, .. } = step {
            // A damaged node may stay down, which leaves no quorum if another is away.
            let lacks_quorum = matches!(audit, Audit::Quorum { .. }) && self.damaged.is_some();
            require(!profile.is_exclusive && !lacks_quorum)?;
        }
        let Some((action, target)) = step.action() else { return Ok(()) };
        require(profile.permits(step, roster) && self.respects_leader(step, action, target))?;
        // A case may have fewer nodes than the calibration had.
        let min_nodes =
            action.fault_type().filter(|_| action.as_verb().is_none()).map_or(0, |it| it.min_nodes);
        let outsiders = self.settings.outsiders().len();
        require(usize::from(min_nodes) + outsiders <= roster.victims().len())?;
        let is_upgrade = action.uses(Feature::Upgrade);
        let settings = self.settings_after(step, action, target).ok_or(Refusal::NotAllowed)?;
        let is_migration = roster.is_migration(action.name());
        require(!(self.has_migrated && (is_upgrade || is_migration)))?;
        let is_procedure = roster.procedures.contains_key(action.name());
        let is_maintenance = is_procedure || action.uses(Feature::Membership);
        if destroys_data(action) {
            let is_named = matches!(target, Target::Nodes(nodes) if nodes.len() == 1);
            require(is_named && self.damaged.as_ref().is_none_or(|it| it == target))?;
        }

        let class = action.fault_type().map_or(action.name(), |it| it.class);
        let adds_up = matches!(action, Action::Command(_) | Action::Wipe)
            || action.is(|it| {
                it.is_script || it.needs != [Need::Links] && registry::verb(class).is_none()
            });
        let like = if is_procedure { Verb::KILL.word } else { action.name() };
        // Nodes that others use get one fault at a time.
        let is_limited = profile.is_exclusive
            || roster.victims().len() > 1 && profile.allows_on_majority(like) == Some(false);
        let at_event = step.event_step();
        if let Some(step) = at_event.filter(|it| it.is_in_background) {
            // It could fire during any other fault, unless it hits the one node that is away.
            let starts_alone =
                step.while_starting && profile.allows_on_majority(Verb::KILL.word) == Some(false);
            return require(!adds_up && (!is_limited || starts_alone));
        }
        // The registry or the user has chosen the nodes of these.
        let chooses_nodes = action.is(|it| !it.fits_one_node())
            || is_upgrade
            || matches!(action, Action::Command(_));
        let hits_one = at_event.map_or(is_one_node(target), |it| !it.hits_all);
        let is_interception = action.is(intercepts);
        require(
            hits_one
                || chooses_nodes
                || !is_limited
                    && (!adds_up || is_interception || action.is(FaultType::is_shutdown)),
        )?;
        if is_limited && self.is_at_quorum_limit
            || (is_upgrade || is_maintenance) && self.is_in_maintenance
            || adds_up && !self.active_classes.insert(class.to_owned())
        {
            return Err(Refusal::UntilHealed);
        }
        self.is_at_quorum_limit |= is_limited;
        self.is_in_maintenance |= is_maintenance;
        self.has_migrated |= is_migration;
        self.settings = settings;
        if destroys_data(action) {
            self.damaged = Some(target.clone());
        }
        Ok(())
    }

    /// Nothing if the versions or the members rule this step out.
    fn settings_after(
        &self,
        step: &StepKind,
        action: &Action,
        target: &Target,
    ) -> Option<ClusterSettings> {
        let settings = &self.settings;
        let named = if let Target::Nodes(nodes) = target { Some(nodes) } else { None };
        // Later changes can keep to the rules only if the nodes of this one are known.
        let known = named.filter(|_| step.event_step().is_none());
        if let Some(argument) = action.setting_argument() {
            return settings.after(known?, argument).ok();
        } else if let Some(joins) = action.joins() {
            return settings.after_moving(known?, joins).ok();
        }
        let is_outside = named
            .is_some_and(|it| matches!(it[..], [node] if settings.outsiders().contains(&node)));
        let needs_all = action.uses(Feature::Membership)
            && (settings.has_last_old_node() || !settings.may_lose_member());
        (!is_outside && !needs_all).then(|| settings.clone())
    }

    /// Whether the leader is known if the step needs it, and spared if its fault is excluded.
    fn respects_leader(&self, step: &StepKind, action: &Action, target: &Target) -> bool {
        let profile = self.profile;
        if !profile.has_leader {
            let awaits_election = step.event_step().is_some_and(|it| {
                it.event == Event::Election || it.context == Some(Context::Election)
            });
            return !target.needs_leader() && !awaits_election;
        }
        let class = action.as_verb().map(|it| it.on_one).or(action.fault_type().map(|it| it.name));
        let mut faults = class.map(registry::class_of).into_iter().flat_map(registry::members);
        profile.victims == 1
            || action.is_cluster_wide()
            || !faults.any(|it| it.needs_leader() && profile.selection.excludes(it.name))
            || matches!(
                target,
                Target::Follower | Target::Relative(Relative::Followers | Relative::Minority)
            )
    }
}
