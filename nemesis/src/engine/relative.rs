//! Resolves targets, which may depend on the leader or on the earlier faults of a scenario.

use crate::cluster::{Cluster, NodeState};
use crate::scenario::{Action, Relative, Target};
use crate::settings::ChangeError;
use targets_core::links::NodeId;

/// The nodes of a scenario's faults, with the id of each fault. The last is the previous fault.
pub(super) type EarlierVictims = Vec<(u32, Vec<NodeId>)>;

/// The nodes of a target; nothing while they are not known.
pub(super) fn choose(
    cluster: &mut Cluster,
    target: &Target,
    earlier: &EarlierVictims,
) -> Option<Vec<NodeId>> {
    let leader = cluster.running_leader().map(|(leader, _)| leader);
    let mut pool = match target {
        Target::Nodes(nodes) => return Some(nodes.clone()),
        Target::Leader => return Some(vec![leader?]),
        Target::Relative(relative) => return resolve(cluster, *relative, earlier),
        Target::OneOf(nodes) => nodes.clone(),
        Target::Follower => {
            let leader = leader?;
            cluster.roster.candidates.iter().copied().filter(|node| *node != leader).collect()
        }
    };
    // Waiting would not bring these back, and the step reports why it is skipped.
    if !pool.iter().all(|node| cluster.is_beyond_repair(*node)) {
        pool.retain(|node| cluster.state(*node) == NodeState::Up);
    }
    Some(vec![*cluster.stream.pick(&pool)?])
}

/// As [`choose`], for the nodes of a fault. Those outside the cluster count only where that makes
/// sense.
pub(super) fn choose_victims(
    cluster: &mut Cluster,
    action: &Action,
    target: &Target,
    earlier: &EarlierVictims,
) -> Result<Option<Vec<NodeId>>, ChangeError> {
    let (joins, is_offline) = (action.joins() == Some(true), action.is_offline(&cluster.roster));
    if let (Target::OneOf(pool), true) = (target, joins || is_offline) {
        let is_free = |node: NodeId| cluster.active.iter().all(|it| it.involved != [node]);
        let mut pool = pool.clone();
        pool.retain(|it| cluster.state(*it).is_dead() && cluster.is_outside(*it) == joins);
        pool.sort_by_key(|it| !is_free(*it));
        return Ok(pool.first().map(|it| vec![*it]));
    }
    let Some(nodes) = choose(cluster, target, earlier) else { return Ok(None) };
    // A migration has to cover the data with which a removed node will return.
    let migrates = is_offline || action.setting_argument().is_some();
    let has_data = |it: NodeId| migrates && cluster.keeps_data_to_migrate(it);
    let members = Vec::from_iter(
        nodes.iter().copied().filter(|it| !cluster.is_outside(*it) || has_data(*it)),
    );
    Ok(Some(match target {
        // The others get the members' version when they join.
        _ if action.setting_argument() == Some("")
            && members.len() >= cluster.roster.victims().len() =>
        {
            members
        }
        _ if joins || action.setting_argument().is_some() || nodes.is_empty() => nodes,
        _ if !members.is_empty() => members,
        _ if is_offline => nodes,
        Target::Relative(_) => vec![cluster.by_lot()],
        _ => return Err(ChangeError::NotMember(nodes[0])),
    }))
}

/// The action, with the nodes after `from` if it is a cut; nothing while they are not known.
pub(super) fn choose_other_side(
    cluster: &mut Cluster,
    action: &Action,
    nodes: &[NodeId],
    earlier: &EarlierVictims,
) -> Option<Action> {
    match action {
        Action::Isolate(Some(from)) if !matches!(from, Target::Nodes(_)) => {
            let mut other = choose(cluster, from, earlier)?;
            other.retain(|node| !nodes.contains(node));
            (!other.is_empty()).then_some(Action::Isolate(Some(Target::Nodes(other))))
        }
        Action::Directed(directed, Some(to)) => {
            let mut receivers = choose(cluster, to, earlier)?;
            let are_clients = *to == Target::Nodes(Vec::new());
            receivers.retain(|node| nodes != [*node]);
            (are_clients || !receivers.is_empty())
                .then(|| Action::Directed(directed.clone(), Some(Target::Nodes(receivers))))
        }
        _ => Some(action.clone()),
    }
}

/// A fault of the whole cluster singles out no node, so later steps do not refer to it.
pub(super) fn remember_victims(
    cluster: &Cluster,
    earlier: &mut EarlierVictims,
    id: u32,
    nodes: &[NodeId],
) {
    if !nodes.is_empty() && nodes.len() < cluster.roster.victims().len() {
        earlier.retain(|(id, _)| cluster.is_in_force(*id));
        earlier.push((id, nodes.to_vec()));
    }
}

/// Nothing while the target has no node.
pub(super) fn resolve(
    cluster: &mut Cluster,
    target: Relative,
    earlier: &EarlierVictims,
) -> Option<Vec<NodeId>> {
    let leader = cluster.running_leader().map(|(leader, _)| leader);
    let previous = earlier.last().map_or_else(|| vec![cluster.by_lot()], |it| it.1.clone());
    let is_affected = |node: &NodeId| {
        previous.contains(node)
            || earlier.iter().any(|(id, nodes)| nodes.contains(node) && cluster.is_in_force(*id))
    };
    let mut others = cluster.roster.victims();
    others.retain(|node| !is_affected(node));
    let mut followers = cluster.roster.candidates.clone();
    let minority = (followers.len().saturating_sub(1) / 2).max(1);
    followers.retain(|node| Some(*node) != leader && !cluster.roster.spared.contains(node));
    let mut nodes = match target {
        Relative::Same => previous,
        Relative::Others => others,
        Relative::Another => some_running(cluster, others, 1)?,
        Relative::OldLeader => {
            let mut recent = cluster.leaders.recent.into_iter().flatten();
            vec![recent.find(|node| Some(*node) != leader).or(leader)?]
        }
        Relative::Followers => leader.map(|_| followers)?,
        Relative::Minority => some_running(cluster, followers, minority)?,
        Relative::LeadersMinority => {
            [vec![leader?], some_running(cluster, followers, minority - 1)?].concat()
        }
    };
    nodes.sort_unstable();
    (!nodes.is_empty()).then_some(nodes)
}

fn some_running(cluster: &mut Cluster, mut pool: Vec<NodeId>, count: usize) -> Option<Vec<NodeId>> {
    pool.retain(|node| cluster.state(*node) == NodeState::Up);
    cluster.stream.shuffle(&mut pool);
    pool.get(..count).map(<[NodeId]>::to_vec)
}
