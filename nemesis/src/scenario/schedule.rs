//! Random schedules of the faults that a plan cannot hold: those with a target
//! (`kill-one@sentinel`), commands, and those outside the catalogue. Each class becomes a scenario
//! with the rhythm of a plan.

use super::parse::{check, default_target, is_free_name, target};
use super::{Action, Roster, Scenario, Step, StepKind, Target, implicit_target};
use crate::catalogue::Class;
use crate::plan::{MIN_MAIN_PHASE_MS, PlanError, PlanOptions, windows};
use crate::registry::{self, FaultSelection, FaultType, Feature, UPGRADE};
use crate::settings::ClusterSettings;
use crate::smaller::may_be_wiped;
use std::collections::{BTreeMap, BTreeSet};
use targets_core::links::NodeId;
use targets_core::seed::{Seed, Stream};

/// The group of `add-member` and `decommission`. No command has a space in its name.
const RESIZING: &str = "resized cluster";

/// Whether this name after `--faults` is for [`schedule`], and not for a plan.
pub fn is_scheduled_as_scenario(name: &str, roster: &Roster) -> bool {
    name.contains('@')
        || registry::all().iter().any(|fault| fault.entry().is_none() && fault.belongs_to(name))
        || roster.commands.contains_key(name)
}

/// Draws the scenarios for those names that need one.
///
/// # Errors
/// A name, a target or a command of the roster that makes no sense, or a main phase without room.
pub fn schedule(
    names: &[String],
    roster: &Roster,
    main_phase_ms: u64,
    options: PlanOptions,
    seed: Seed,
) -> Result<Vec<Scenario>, String> {
    for name in roster.commands.keys() {
        if !is_free_name(name) {
            return Err(format!("[faults.{name}] has the name of a built-in fault or step"));
        }
        default_target(name, roster)?;
    }
    roster.check_procedures()?;
    if !names.iter().any(|name| is_scheduled_as_scenario(name, roster)) {
        return Ok(Vec::new());
    }
    let selection = roster.select_faults(names).map_err(|error| format!("--faults: {error}"))?;
    let mut scheduler = Scheduler { roster, selection: &selection, seed, damaged: None };
    let mut classes: BTreeMap<String, (Class, Vec<(String, Step)>)> = BTreeMap::new();
    for name in selection.requested().iter().filter(|name| is_scheduled_as_scenario(name, roster)) {
        for step in scheduler.steps(name).map_err(|why| format!("--faults {name}: {why}"))? {
            let fault = step.action().and_then(|(action, _)| action.fault_type());
            let group = match fault {
                // They have the same victim, so they take turns.
                Some(fault) if fault.damages_files() => "damaged files",
                Some(fault) if fault.resizes_cluster() => RESIZING,
                Some(fault) if !fault.is_shutdown() => fault.class,
                _ => name,
            };
            let rhythm = fault.and_then(FaultType::entry).map_or(Class::Kill, |entry| entry.class);
            let (_, turns) = classes.entry(group.to_owned()).or_insert((rhythm, Vec::new()));
            turns.push((name.clone(), step));
        }
    }
    if !classes.is_empty() && main_phase_ms < MIN_MAIN_PHASE_MS {
        return Err(PlanError::TooShort { main_phase_ms, needs_ms: MIN_MAIN_PHASE_MS }.to_string());
    }
    let draw = |(group, (class, mut faults)): (String, (Class, Vec<(String, Step)>))| {
        let mut stream = seed.stream(&format!("scenario {group}"));
        if group == UPGRADE.name {
            let mut requested = selection.requested().iter().filter_map(|it| it.split('@').next());
            let changes_members = requested.any(|name| {
                registry::members(name).any(|it| it.feature == Some(Feature::Membership))
            });
            let steps = gradual_upgrade(roster, main_phase_ms, changes_members, &mut stream);
            return Ok(Scenario { steps, turns: faults, ..Scenario::default() });
        } else if group == RESIZING {
            let steps = spread_over(main_phase_ms, resizing_steps(roster, &faults)?, roster);
            return Ok(Scenario { steps, turns: faults, ..Scenario::default() });
        }
        let mut windows = windows(class, main_phase_ms, options, &mut stream);
        let actions = || faults.iter().filter_map(|(_, step)| Some(step.action()?.0));
        // A node is upgraded only once, so the upgrade has to finish.
        let is_upgrade =
            actions().any(|it| it.uses(Feature::Upgrade) || roster.is_migration(it.name()));
        stream.shuffle(&mut faults);
        let required = put_each_value_first(&mut faults);
        if windows.len() < required {
            windows = split_evenly(&windows, required as u64);
        }
        windows.truncate(if is_upgrade { 1 } else { usize::MAX });
        let (mut steps, mut time_ms, mut required_steps) = (Vec::new(), 0, 0);
        let wait = |ms: u64| Step {
            text: format!("wait {}s", ms as f64 / 1000.0),
            kind: StepKind::Wait { ms },
        };
        for (turn, (start_ms, stop_ms)) in windows.iter().enumerate() {
            let heal = Step { text: "heal".to_owned(), kind: StepKind::Heal };
            steps.extend([wait(start_ms - time_ms), faults[turn % faults.len()].1.clone()]);
            if turn < required {
                required_steps = steps.len();
            }
            steps.extend([wait(stop_ms - start_ms), heal]);
            time_ms = *stop_ms;
        }
        let latest_ms =
            windows.last().map(|(start_ms, stop_ms)| main_phase_ms - (stop_ms - start_ms) / 2);
        let latest_fault_ms = latest_ms.filter(|_| !is_upgrade);
        let scenario =
            Scenario { steps, latest_fault_ms, required_steps, turns: faults, nested: Vec::new() };
        Ok(scenario.with_procedures(roster))
    };
    classes.into_iter().map(draw).collect()
}

/// Takes the nodes to their last version in random order, with some rollbacks.
fn gradual_upgrade(
    roster: &Roster,
    main_phase_ms: u64,
    changes_members: bool,
    stream: &mut Stream,
) -> Vec<Step> {
    let (mut settings, mut steps) = (ClusterSettings::new(roster), Vec::new());
    // A change of members may take away the version that a rollback needs.
    let detours_until = if changes_members { 0 } else { settings.remaining_changes() };
    roster.members.iter().filter(|_| changes_members).for_each(|it| settings.set_member(*it, true));
    while let Some(change) = settings.draw(stream, steps.len() < detours_until) {
        let kind = StepKind::of_change(change, &settings);
        steps.push(Step { text: kind.print(roster), kind });
        settings.apply(change);
    }
    spread_over(main_phase_ms, steps, roster)
}

/// Grows the cluster as far as possible and shrinks it again, or the reverse if it has no spares.
fn resizing_steps(roster: &Roster, turns: &[(String, Step)]) -> Result<Vec<Step>, String> {
    let (mut settings, mut steps) = (ClusterSettings::new(roster), Vec::new());
    let mut turns =
        Vec::from_iter(turns.iter().filter_map(|it| Some((it, it.1.action()?.0.joins()?))));
    turns.sort_by_key(|(_, joins)| *joins == settings.outsiders().is_empty());
    for ((value, step), joins) in turns {
        if settings.movable_nodes(joins).is_empty() {
            let other = Action::resizing(!joins);
            let why = if joins { "has no spare node" } else { "has to keep three members" };
            return Err(format!(
                "--faults {value}: the cluster {why}; add {}, or use more nodes",
                other.name()
            ));
        }
        while let Some(node) = settings.movable_nodes(joins).pop() {
            settings.set_member(node, joins);
            steps.push(step.clone());
            if value.contains('@') {
                break;
            }
        }
    }
    Ok(steps)
}

/// Spreads lasting changes from 10 % to 80 % of the main phase, so that each state gets faults.
fn spread_over(main_phase_ms: u64, changes: Vec<Step>, roster: &Roster) -> Vec<Step> {
    let last = changes.len().saturating_sub(1) as u64;
    let steps = (0..).zip(changes).flat_map(|(turn, change): (u64, _)| {
        let percent = (70 * turn).checked_div(last).map_or(50, |it| 10 + it);
        let kind = StepKind::At { ms: main_phase_ms * percent / 100 };
        [Step { text: kind.print(roster), kind }, change]
    });
    steps.collect()
}

/// Moves one turn of each value to the front, and returns the number of values.
fn put_each_value_first(turns: &mut Vec<(String, Step)>) -> usize {
    let mut values = BTreeSet::new();
    let further = Vec::from_iter(turns.extract_if(.., |(value, _)| !values.insert(value.clone())));
    turns.extend(further);
    values.len()
}

/// So many windows in the time of these, so that each named fault has a turn in a short run.
fn split_evenly(windows: &[(u64, u64)], count: u64) -> Vec<(u64, u64)> {
    let (start_ms, stop_ms) = (windows[0].0, windows[windows.len() - 1].1);
    let edge_ms = |index: u64| start_ms + index * (stop_ms - start_ms) / (2 * count);
    (0..count).map(|turn| (edge_ms(2 * turn), edge_ms(2 * turn + 1))).collect()
}

struct Scheduler<'a> {
    roster: &'a Roster,
    selection: &'a FaultSelection,
    seed: Seed,
    /// The only node whose files may be damaged.
    damaged: Option<NodeId>,
}

impl Scheduler<'_> {
    /// The steps that `FAULT` or `FAULT@TARGET` stands for: those that fit, if it is a group.
    fn steps(&mut self, value: &str) -> Result<Vec<Step>, String> {
        let (name, on) = value.split_once('@').map_or((value, None), |(name, on)| (name, Some(on)));
        if self.roster.commands.contains_key(name) {
            return Ok(vec![self.step(Action::Command(name.to_owned()), on)?]);
        }
        let (selection, is_single) = (self.selection, self.roster.victims().len() == 1);
        let faults = registry::members(name)
            .filter(|it| (on.is_some() || it.entry().is_none()) && !selection.excludes(it.name))
            // The only node is also `all`, the one target that a fault of the leader accepts.
            .filter(|it| {
                it.name == registry::stored_name(name) || !(is_single && it.needs_leader())
            });
        let mut steps: Vec<_> = faults.map(|fault| self.step(Action::named(fault), on)).collect();
        if steps.iter().any(Result::is_ok) {
            steps.retain(Result::is_ok);
        }
        steps.into_iter().collect()
    }

    fn step(&mut self, action: Action, on: Option<&str>) -> Result<Step, String> {
        let (roster, name) = (self.roster, action.name());
        let given = on.map(|on| target(on, roster)).transpose().map_err(|error| error.message)?;
        let takes_one = !action.is(|it| matches!(implicit_target(it, roster), Target::Nodes(_)));
        let target = match (&action, given) {
            (Action::Named(fault, _), given) if fault.damages_files() => {
                Target::OneOf(vec![self.node_to_damage(fault, given)?])
            }
            (_, Some(Target::Nodes(nodes))) if takes_one => Target::OneOf(nodes),
            (_, Some(given)) => given,
            (Action::Named(fault, _), None) => implicit_target(fault, roster),
            (_, None) => default_target(name, roster)?,
        };
        // Without a target, `upgrade` also changes the settings that are not versions.
        if action.setting_argument().is_none() || on.is_some() || roster.settings.is_empty() {
            check(&action, &target, roster)?;
        } else if ClusterSettings::new(roster).remaining_changes() == 0 {
            return Err("the nodes begin with their last version".to_owned());
        }
        let text = match (&target, on) {
            (Target::OneOf(nodes), _) if action.is(FaultType::damages_files) => {
                format!("{name} {}", roster.labels[usize::from(nodes[0].0)].name)
            }
            (Target::OneOf(_), None) if matches!(action, Action::Named(..)) => {
                format!("{name} any")
            }
            (_, None) => name.to_owned(),
            (Target::OneOf(_), Some(on)) if on != "any" => format!("{name} on any {on}"),
            (_, Some(on)) => format!("{name} on {on}"),
        };
        Ok(Step { text, kind: StepKind::Inject { action, target, length_ms: None } })
    }

    /// Damage lasts, so a second victim could leave a majority without its data.
    fn node_to_damage(
        &mut self,
        fault: &FaultType,
        given: Option<Target>,
    ) -> Result<NodeId, String> {
        let victims = self.roster.without_spare_members().victims();
        let mut pool = match given {
            Some(Target::Nodes(nodes) | Target::OneOf(nodes)) => nodes,
            Some(_) => {
                return Err(
                    "random damage stays on one node, so its target must be a node or a role"
                        .into(),
                );
            }
            None if self.roster.candidates.len() < fault.min_nodes.into() => {
                return Err(format!(
                    "random damage needs at least {} replicas; to damage a node anyway, use {}@NODE",
                    fault.min_nodes, fault.name
                ));
            }
            None => {
                self.roster.candidates.iter().copied().filter(|it| victims.contains(it)).collect()
            }
        };
        if self.selection.requested().iter().any(|name| name == Action::Wipe.name()) {
            let position = |node: &NodeId| victims.iter().position(|it| it == node);
            pool.retain(|it| {
                position(it).is_some_and(|at| may_be_wiped(NodeId(at as u8), victims.len()))
            });
        }
        pool.retain(|node| self.damaged.is_none_or(|damaged| damaged == *node));
        self.damaged = self.seed.stream("damaged node").pick(&pool).copied();
        self.damaged.ok_or_else(|| {
            "another fault destroys the data of other nodes; give both the same target".to_owned()
        })
    }
}

#[cfg(test)]
mod tests {
    use super::{PlanOptions, Roster, Seed, schedule};
    use targets_core::node_names::NodeLabel;

    #[test]
    fn a_group_on_the_only_node_needs_no_leader() {
        let roster = Roster::new(vec![NodeLabel::numbered(0)]);
        let scenarios =
            schedule(&["pause@n1".into()], &roster, 600_000, PlanOptions::default(), Seed(1))
                .unwrap();
        assert_eq!(scenarios[0].step_that_needs_leader(), None);
    }
}
