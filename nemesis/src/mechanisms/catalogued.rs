//! Applies a released [`Fault`], once its leader is known and other faults leave room for it.

use super::describe::{action_of, effects_of, vanishes};
use super::disks::{CrashingDisks, set_machines};
use super::scripted::Scripted;
use crate::cluster::{
    ActiveFault, Cluster, Effect, Injection, NodeState, Observation, Origin, Skip, Stage, Taken,
    Turn,
};
use crate::fault::{Crash, Fault, NodeClock, Victims};
use crate::ledger::{LedgerError, Undo};
use crate::shape::Shape;
use serde_json::{Value, json};
use targets_core::environment::Reason;
use targets_core::links::{Link, NodeId};
use targets_core::persistence::Survivors;

/// How long a fault that goes for the leader waits for one to be known.
const LEADER_PATIENCE_MS: u64 = 500;

/// The same in a user's system, whose failover may take that long.
pub(crate) const ELECTION_PATIENCE_MS: u64 = 30_000;

/// A fault that had to wait for others is still worth it for so long.
const HOLD_MS_MIN: u64 = 400;

/// A window that lies wholly within that of a fault that leaves no room is moved by so much at
/// most.
const POSTPONE_MS_MAX: u64 = 5_000;

const NO_ROOM: &str = "more nodes would be down than max-down allows";

pub(crate) struct Catalogued {
    does: Fault,
    /// What a power failure keeps.
    pub(crate) survivors: Option<Survivors>,
    /// Why it is only reported, if the plan has given it up.
    pub(crate) refusal: Option<Skip>,
    aim: Aim,
}

/// What a fault waits for. It needs overtime once it waits for others to leave room.
#[derive(Default)]
struct Aim {
    /// How long it waits for a leader to be known.
    leader_until_ms: u64,
    /// When it is applied although others leave no room for it.
    latest_ms: u64,
    /// Who was taken because no leader was known in time.
    lot: Option<NodeId>,
    /// How long it lasts once it has found the leader, if its window began anew then.
    length_ms: Option<u64>,
}

impl ActiveFault for Catalogued {
    fn apply(&mut self, cluster: &mut Cluster, id: u32, mut seen: Value) -> Result<(), Skip> {
        let (does, stop_ms, now_ms) = (&self.does, cluster[id].stop_ms, cluster.now_ms);
        if cluster[id].origin != Origin::Plan {
            // No plan has this fault, so the history says what it is.
            seen["does"] = json!(does);
        }
        let when = seen["trigger"]["when"].as_str().map(|when| format!(" {when}"));
        let text = format!("{does}{}", when.unwrap_or_default());
        cluster.announce(id, &text, &action_of(does, cluster.environment.nodes()), seen);
        if let Some(refusal) = self.refusal.take() {
            return Err(refusal);
        } else if stop_ms <= now_ms {
            return Err(Skip::new(Reason::OutOfTime, "its window was over before it could begin"));
        } else if let Some(why) = does.missing(&cluster.environment.capabilities()) {
            return Err(Skip::new(Reason::Unsupported, why));
        } else if does.counts_packets() && !cluster.environment.counts_packets() {
            return Err(Skip::new(Reason::Unsupported, "packets are not counted here"));
        }
        let left_ms = stop_ms - now_ms;
        self.aim.leader_until_ms = now_ms + LEADER_PATIENCE_MS.min(left_ms / 2);
        // What is left of the window has to be worth it.
        self.aim.latest_ms = stop_ms - HOLD_MS_MIN.min(left_ms / 2);
        if cluster.roster.is_users_system && does.needs_leader() {
            cluster[id].stop_ms = now_ms + ELECTION_PATIENCE_MS;
            (self.aim.leader_until_ms, self.aim.length_ms) = (u64::MAX, Some(left_ms));
        }
        cluster[id].effects = effects_of(does, &cluster.roster.candidates);
        (cluster[id].stage, cluster[id].turn) = (Stage::Waiting, Some(Turn::Aim));
        Ok(())
    }

    fn observe(&mut self, cluster: &mut Cluster, id: u32) -> Result<(), Skip> {
        let Some((mut fault, words)) = self.aim_at_leader(cluster) else { return Ok(()) };
        let (now_ms, is_random) = (cluster.now_ms, cluster[id].origin == Origin::Plan);
        if now_ms < self.aim.latest_ms + POSTPONE_MS_MAX && would_not_be_felt(cluster, &fault) {
            let may_move = is_random && now_ms >= self.aim.latest_ms;
            let Some(other) = may_move.then(|| on_another_clock(cluster, &fault)).flatten() else {
                cluster[id].needs_overtime = true;
                return Ok(());
            };
            fault = other;
        }
        if !cluster.has_room_for(would_stop(cluster, &fault)) {
            // A step of a scenario has to happen.
            let skip = if is_random { Skip::left_out } else { Skip::new };
            return Err(skip(Reason::MaxDown, NO_ROOM));
        }
        if fault != self.does {
            let mut action = action_of(&fault, cluster.environment.nodes());
            action.summary = Some(fault.to_string());
            cluster[id].aimed = Some(action);
            if self.does.needs_leader() && cluster.running_leader().is_none() {
                cluster[id].effects.push(Effect::MissedLeader);
            }
        }
        let active = &mut cluster[id];
        if let Some(length_ms) = self.aim.length_ms {
            active.stop_ms = now_ms + length_ms;
        } else if active.needs_overtime {
            active.stop_ms = active.stop_ms.max(now_ms + HOLD_MS_MIN);
            let sets_clocks = matches!(fault, Fault::Clocks { .. } | Fault::WallClocks { .. });
            active.effects.extend((is_random && sets_clocks).then_some(Effect::LateClocks));
        }
        (active.stage, active.turn, active.needs_overtime) = (Stage::Holding, None, false);
        self.install(cluster, id, &fault, &words)
    }

    fn undo(&mut self, cluster: &mut Cluster, id: u32) -> Result<Option<Observation>, Skip> {
        let (is_random, is_crowded) =
            (cluster[id].origin == Origin::Plan, cluster[id].needs_overtime);
        if cluster[id].stage != Stage::Waiting {
            Ok(None)
        } else if is_random && self.aim.length_ms.is_some() {
            Err(Skip::left_out(Reason::NoLeader, "no leader was known"))
        } else if is_random && is_crowded && cluster.roster.max_down.is_some() {
            Err(Skip::left_out(Reason::MaxDown, NO_ROOM))
        } else if is_crowded {
            Err(Skip::new(Reason::NoTarget, "the run ended before other faults left room for it"))
        } else {
            Err(Skip::new(Reason::NoLeader, "its window was over before a leader was known"))
        }
    }

    fn wake_ms(&self, cluster: &Cluster, id: u32) -> Option<u64> {
        let (active, aim) = (&cluster[id], &self.aim);
        match active.stage {
            Stage::Waiting if active.needs_overtime => {
                let next = [aim.leader_until_ms, aim.latest_ms].into_iter();
                next.filter(|ms| *ms > cluster.now_ms)
                    .min()
                    .or(Some(aim.latest_ms + POSTPONE_MS_MAX))
            }
            Stage::Waiting => Some(aim.leader_until_ms.min(active.stop_ms)),
            _ => None,
        }
    }
}

impl Catalogued {
    pub(crate) fn new(does: Fault) -> Box<Self> {
        Box::new(Self { does, survivors: None, refusal: None, aim: Aim::default() })
    }

    /// The fault with its leader named, and what to say about that; nothing while it is worth
    /// waiting for one.
    fn aim_at_leader(&mut self, cluster: &mut Cluster) -> Option<(Fault, String)> {
        let Self { does: fault, aim, .. } = self;
        if !fault.needs_leader() {
            return Some((fault.clone(), String::new()));
        }
        let (target, words) = match (cluster.running_leader(), aim.lot) {
            (Some((leader, term)), _) => (leader, format!("{leader} leads in term {term}; ")),
            (None, None) if cluster.now_ms < aim.leader_until_ms => return None,
            (None, _) => {
                let node = *aim.lot.get_or_insert_with(|| cluster.by_lot());
                (node, format!("no leader is known, {node} was chosen randomly; "))
            }
        };
        let mut fault = fault.aimed_at(target, cluster.environment.nodes());
        if let Fault::Partition(Shape::Split { other, .. }) = &mut fault {
            other.retain(|node| !cluster.roster.spared.contains(node));
        }
        Some((fault, words))
    }

    fn install(
        &self,
        cluster: &mut Cluster,
        id: u32,
        fault: &Fault,
        words: &str,
    ) -> Result<(), Skip> {
        cluster.note_activity();
        let text = format!("{words}{fault}");
        write_undo(cluster, id, fault, &text[words.len()..])?;
        if let Some(script) = Scripted::of(fault) {
            cluster.hand_over(id, Box::new(script), Value::Null);
            return Ok(());
        }
        let taken = match fault {
            Fault::Kill { on: Victims::Nodes(nodes) } => {
                cluster.announce_kills(nodes, |it, nodes| it.about_to_kill(nodes));
                take_some(cluster, id, nodes, Cluster::take_by_kill)
            }
            Fault::Power { on: Victims::Nodes(nodes), torn } => {
                cluster.announce_kills(nodes, |it, nodes| it.about_to_power_off(nodes));
                take_some(cluster, id, nodes, |cluster, id, node| {
                    cluster.take_dead(id, node, |environment, node| match &self.survivors {
                        Some(survivors) => environment.power_off_keeping(node, survivors),
                        None => environment.power_off(node, *torn),
                    })
                })
            }
            Fault::Pause { on: Victims::Nodes(nodes) } => {
                take_some(cluster, id, nodes, Cluster::take_by_pause)
            }
            Fault::Wipe { on } => {
                on.iter().map(|it| (*it, cluster.take_by_wipe(id, *it))).collect()
            }
            Fault::Disks { crash: crash @ (Crash::First | Crash::Last), .. } => {
                let disks = CrashingDisks::new(fault.machines(), *crash, text);
                cluster.hand_over(id, Box::new(disks), Value::Null);
                return Ok(());
            }
            _ => {
                let Some(layer) = fault.layer(cluster.environment.nodes()) else {
                    return set_machines(cluster, id, &fault.machines(), &text);
                };
                let no_link = || Skip::left_out(Reason::NoTarget, "there is no link between nodes");
                return cluster.install_layer(
                    id,
                    cluster.spare_clients(layer).ok_or_else(no_link)?,
                    &text,
                );
            }
        };
        cluster.report_taken(id, taken, words)
    }
}

/// How many running nodes a fault would stop.
pub(crate) fn would_stop(cluster: &Cluster, fault: &Fault) -> usize {
    match fault {
        Fault::Kill { on: Victims::Nodes(nodes) }
        | Fault::Pause { on: Victims::Nodes(nodes) }
        | Fault::Power { on: Victims::Nodes(nodes), .. }
        | Fault::Wipe { on: nodes } => cluster.would_stop(nodes),
        _ => 0,
    }
}

/// Whether other faults leave nothing for this one now: its nodes are dead or starting, and no
/// other one runs that it could take instead; or every link that it would slow down is cut.
/// They end, and its window may last longer than theirs.
pub(crate) fn would_not_be_felt(cluster: &Cluster, fault: &Fault) -> bool {
    let stops = would_stop(cluster, fault);
    if !cluster.has_room_for(stops) && cluster.roster.max_down.is_some_and(|it| stops <= it.into())
    {
        return true;
    }
    match fault {
        Fault::Kill { on: Victims::Nodes(nodes) }
        | Fault::Power { on: Victims::Nodes(nodes), .. }
        | Fault::Wipe { on: nodes } => {
            !cluster.is_any_up() && !nodes.iter().any(|node| cluster.state(*node).is_alive())
        }
        Fault::Pause { .. } => !cluster.is_any_up(),
        // Only a process that runs can be seen to be slow.
        Fault::Pace { on: Victims::Nodes(nodes), .. } if cluster.environment.is_in_real_time() => {
            nodes.iter().all(|node| cluster.state(*node) != NodeState::Up)
        }
        Fault::Clocks { clocks } | Fault::WallClocks { clocks } => {
            // A program that is being started has clocks that cannot be set yet.
            let starts = |node| matches!(cluster.state(node), NodeState::Starting { .. });
            // Real nodes can take so long to start that the fault before still has the clocks.
            let has_clocks =
                |other: &Injection| other.stage == Stage::Holding && other.has(&Effect::LateClocks);
            clocks.iter().all(|one| cluster.has_no_clock(one.node) || starts(one.node))
                || cluster.environment.is_in_real_time() && cluster.active.iter().any(has_clocks)
        }
        _ => fault.layer(cluster.environment.nodes()).is_some_and(|layer| {
            let others = cluster.effective();
            layer.touched().all(|(from, to, link)| {
                let cut = |link: &Link| link.drop || link.hold;
                !cut(link) && cut(others.link(from, to))
            })
        }),
    }
}

/// The same fault of a clock on a node that runs, by lot; nothing if none does.
fn on_another_clock(cluster: &mut Cluster, fault: &Fault) -> Option<Fault> {
    let (Fault::Clocks { clocks } | Fault::WallClocks { clocks }) = fault else {
        return None;
    };
    if !cluster.is_any_up() {
        return None;
    }
    let clocks = vec![NodeClock { node: cluster.by_lot(), ..*clocks.first()? }];
    Some(match fault {
        Fault::WallClocks { .. } => Fault::WallClocks { clocks },
        _ => Fault::Clocks { clocks },
    })
}

/// Takes these nodes. If not one of them is there to be taken, another is, by lot: a fault that
/// was asked for should be felt, although one of another class came first.
fn take_some<'e>(
    cluster: &mut Cluster<'e>,
    id: u32,
    nodes: &[NodeId],
    take: impl Fn(&mut Cluster<'e>, u32, NodeId) -> Taken,
) -> Vec<(NodeId, Taken)> {
    let mut taken = Vec::new();
    for node in nodes {
        taken.push((*node, take(cluster, id, *node)));
    }
    let skipped = |(_, taken): &(NodeId, Taken)| matches!(taken, Taken::Skipped(_));
    // A step of a scenario means its own target.
    if cluster[id].origin == Origin::Plan && taken.iter().all(skipped) && cluster.is_any_up() {
        let other = cluster.by_lot();
        taken.push((other, take(cluster, id, other)));
    }
    taken
}

/// Everything that a replay needs to know, before anything is done.
fn write_undo(
    cluster: &mut Cluster,
    id: u32,
    fault: &Fault,
    text: &str,
) -> Result<(), LedgerError> {
    let mut vanish = true;
    if let Fault::Pause { .. } = fault {
        // All of them, since the lot may fall on any; to continue one that runs does no harm.
        for node in cluster.all_nodes() {
            if let Some(pid) = cluster.environment.orphan_pid(node) {
                cluster.write_down(id, &format!("pause {node}"), Undo::resume(pid))?;
                vanish = false;
            }
        }
    }
    if vanish { cluster.write_down(id, text, vanishes(fault)) } else { Ok(()) }
}
