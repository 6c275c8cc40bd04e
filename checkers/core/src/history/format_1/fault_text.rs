//! Releases before 0.2.0 recorded faults only as text, which is parsed here. Text that is not
//! recognised only marks the nodes that it names.

use crate::history::fault_action::{FaultAction, FaultKind};

/// What a fault did, from the texts of its request and its effect.
pub(crate) fn action(asked: &str, observed: &str, nodes: &[String]) -> FaultAction {
    let mut action = FaultAction::default();
    let is_damage = observed.contains(" is damaged at byte ");
    action.kind = if is_damage { FaultKind::Disk } else { kind(asked) };
    action.stops_nodes = is_damage || observed.contains(" has shut down");
    action.has_unrecorded_steps = ["election storm", "deposed leaders", "restart a follower"]
        .iter()
        .any(|script| asked.starts_with(script));

    // The effect begins with the leader, if the fault was aimed at one, and the action follows.
    let parts = observed.split("; ");
    let aim = parts.clone().next().filter(|_| asked.contains("the leader"));
    let applied = parts.chain([asked]).find_map(|part| Some((part, cuts(part, nodes)?)));
    let (text, cuts) = applied.unwrap_or((asked, Vec::new()));
    let summary = match aim.and_then(|part| named_in(part, nodes).first().copied()) {
        Some(aim) if !action.has_unrecorded_steps => text.replace("the leader", &nodes[aim]),
        _ => text.to_owned(),
    };
    let name = |at: usize| nodes[at].clone();
    action.cuts = cuts.into_iter().map(|(from, to)| [name(from), name(to)]).collect();
    action.nodes = match summary.starts_with("every ") {
        true => nodes.to_vec(),
        false => named_in(&summary, nodes).into_iter().map(name).collect(),
    };
    action.summary = Some(summary);
    action
}

/// See [`FaultAction::is_gradual`].
pub(crate) fn is_gradual(name: &str, asked: &str, observed: &str) -> bool {
    asked.starts_with(&format!("{name} on ")) || observed.contains(" has shut down")
}

/// See [`FaultAction::sides`].
pub(crate) fn sides(asked: &str) -> Option<[Vec<String>; 2]> {
    let (one, other) = asked.strip_prefix("cut ")?.split_once(" | ")?;
    let nodes = |side: &str| side.split(' ').map(str::to_owned).collect::<Vec<_>>();
    let is_of_name = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
    let is_node = |name: &String| !name.is_empty() && name.chars().all(is_of_name);
    let both = [nodes(one), nodes(other)];
    both.iter().flatten().all(is_node).then_some(both)
}

fn kind(request: &str) -> FaultKind {
    let starts = |prefixes: &[&str]| prefixes.iter().any(|it| request.starts_with(it));
    let has = |parts: &[&str]| parts.iter().any(|it| request.contains(it));
    if starts(&["the power of "]) {
        FaultKind::Power
    } else if starts(&["I/O error ", "hold "]) || has(&["disks of ", "their disks"]) {
        FaultKind::Disk
    } else if starts(&["kill ", "restart a follower", "election storm"]) {
        FaultKind::Crash
    } else if starts(&["pause "]) {
        FaultKind::Pause
    } else if starts(&["cut the clients", "links of ", "every ", "answers of "]) {
        FaultKind::Network
    } else if starts(&["cut ", "ring ", "deposed leaders"]) || has(&["other node"]) {
        FaultKind::Partition
    } else if starts(&["clocks: ", "wall clocks "]) {
        FaultKind::Clock
    } else {
        FaultKind::Other
    }
}

/// The nodes that a text names, in its order.
fn named_in(text: &str, nodes: &[String]) -> Vec<usize> {
    let words = text.split([' ', ',', ':', ';']);
    let mut named = Vec::new();
    for at in words.filter_map(|word| nodes.iter().position(|node| node == word)) {
        if !named.contains(&at) {
            named.push(at);
        }
    }
    named
}

/// The directed links that an action cuts; nothing if it is not a partition of named nodes.
fn cuts(action: &str, nodes: &[String]) -> Option<Vec<(usize, usize)>> {
    let pairs = (0..nodes.len()).flat_map(|from| (0..nodes.len()).map(move |to| (from, to)));
    let select = |is_cut: &dyn Fn(usize, usize) -> bool| {
        Some(pairs.clone().filter(|(from, to)| from != to && is_cut(*from, *to)).collect())
    };
    let first = named_in(action, nodes).first().copied()?;
    if let Some((one, other)) = action.strip_prefix("cut ").and_then(|it| it.split_once(" | ")) {
        let other = other.split(", joined by").next().unwrap_or(other);
        let (one, other) = (named_in(one, nodes), named_in(other, nodes));
        let crosses = |from, to| one.contains(&from) && other.contains(&to);
        select(&|from, to| crosses(from, to) || crosses(to, from))
    } else if action.starts_with("ring ") {
        let ring = named_in(action, nodes);
        let reach = (ring.len() / 2).div_ceil(2);
        let place = |node| ring.iter().position(|other| *other == node);
        select(&|from, to| match place(from).zip(place(to)).map(|(a, b)| a.abs_diff(b)) {
            // Three nodes form a line, whose ends lose each other.
            Some(apart) if ring.len() == 3 => apart == 2,
            Some(apart) => apart.min(ring.len() - apart) > reach,
            None => false,
        })
    } else if action.contains(" hears no other node") {
        select(&|_, to| to == first)
    } else if action.starts_with("no other node hears ") {
        select(&|from, _| from == first)
    } else {
        None
    }
}
