//! A small picture of the cluster at one moment: who leads, who is down, which links are cut, and
//! which clocks are wrong.

use crate::cluster::{Cluster, State};
use std::f64::consts::TAU;

const WIDTH: f64 = 320.0;
const BOX_HEIGHT: f64 = 34.0;
/// With more nodes, their boxes would overlap at the ends of an ellipse.
const ELLIPSE_NODES_MAX: usize = 9;
const NAME_CHARS_MAX: usize = 13;

/// With more nodes, intact links would hide the cut ones.
const FULL_MESH_MAX: usize = 9;

#[derive(Clone, Debug)]
pub(crate) struct NodeBox {
    pub(crate) x: i32,
    pub(crate) y: i32,
    pub(crate) width: i32,
    pub(crate) name: String,
    /// `leader, paused`; empty for a node that is merely up.
    pub(crate) states: String,
    pub(crate) class: &'static str,
    /// Whether the violation shows on this node.
    pub(crate) is_involved: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct Link {
    pub(crate) from: (i32, i32),
    pub(crate) to: (i32, i32),
    /// Empty if it is intact.
    pub(crate) cut: String,
    pub(crate) is_one_way: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct Diagram {
    pub(crate) height: i32,
    pub(crate) nodes: Vec<NodeBox>,
    pub(crate) links: Vec<Link>,
    /// The same in words.
    pub(crate) summary: String,
}

impl Diagram {
    /// Nothing if the history names no node.
    pub(crate) fn at(cluster: &Cluster<'_>, time_ns: u64, involved: &[usize]) -> Option<Self> {
        let count = cluster.nodes.len();
        if count == 0 {
            return None;
        }
        let height = match count {
            1 | 2 => BOX_HEIGHT + 16.0,
            _ => (count as f64 * 24.0 + 60.0).max(140.0),
        };
        let centres = layout(count, height);
        let nodes = cluster.nodes.iter().enumerate().map(|(node, name)| {
            let states = cluster.states_at(node, time_ns);
            let words = states.iter().map(|state| state.word().to_owned());
            let words = Vec::from_iter(words.chain(cluster.clock_offset(node, time_ns))).join(", ");
            let name = crate::text::bounded(name, NAME_CHARS_MAX);
            let characters = name.chars().count().max(words.len()).max(4);
            NodeBox {
                x: centres[node].0,
                y: centres[node].1,
                width: 14 + 7 * characters as i32,
                name,
                states: words,
                class: states.last().unwrap_or(&State::Up).word(),
                is_involved: involved.contains(&node),
            }
        });
        let mut links = Vec::new();
        for (a, b) in (0..count).flat_map(|a| (a + 1..count).map(move |b| (a, b))) {
            let (one, other) = (&cluster.nodes[a], &cluster.nodes[b]);
            let (forth, back) = (cluster.is_cut(a, b, time_ns), cluster.is_cut(b, a, time_ns));
            let cut = match (forth, back) {
                (true, true) => format!("{one} ↔ {other}"),
                (true, false) => format!("{one} → {other}"),
                (false, true) => format!("{other} → {one}"),
                (false, false) if count > FULL_MESH_MAX => continue,
                (false, false) => String::new(),
            };
            links.push(Link { from: centres[a], to: centres[b], cut, is_one_way: forth != back });
        }
        let summary = summary(cluster, time_ns, &links);
        Some(Self { height: height as i32, nodes: nodes.collect(), links, summary })
    }
}

/// Centres on an ellipse, stretched to the full height. More nodes would overlap at its ends, so
/// they stand on two arcs, in rows of equal height.
fn layout(count: usize, height: f64) -> Vec<(i32, i32)> {
    let centre = |x: f64, y: f64| ((WIDTH / 2.0 + x * 105.0) as i32, y as i32);
    match count {
        1 => return vec![centre(0.0, height / 2.0)],
        2 => return vec![centre(-0.9, height / 2.0), centre(0.9, height / 2.0)],
        _ => {}
    }
    let (margin, room) = (BOX_HEIGHT / 2.0 + 4.0, height - BOX_HEIGHT - 8.0);
    if count > ELLIPSE_NODES_MAX {
        let rows = count.div_ceil(2);
        let on_arc = |node: usize| {
            let (side, row) = if node < rows { (1.0, node) } else { (-1.0, 2 * rows - 1 - node) };
            let depth = row as f64 / (rows - 1) as f64;
            centre(side * (0.55 + 0.45 * (depth * TAU / 2.0).sin()), margin + depth * room)
        };
        return (0..count).map(on_arc).collect();
    }
    let angles = (0..count).map(|node| TAU * node as f64 / count as f64);
    let depth = angles.clone().map(|angle| 1.0 - angle.cos()).fold(0.0, f64::max);
    angles.map(|angle| centre(angle.sin(), margin + (1.0 - angle.cos()) / depth * room)).collect()
}

fn summary(cluster: &Cluster<'_>, time_ns: u64, links: &[Link]) -> String {
    let mut parts = Vec::new();
    for state in [State::Leader, State::Paused, State::Down, State::Crashed, State::Outside] {
        let nodes = cluster.nodes.iter().enumerate();
        let nodes = nodes.filter(|(node, _)| cluster.states_at(*node, time_ns).contains(&state));
        let names: Vec<&str> = nodes.map(|(_, name)| name.as_str()).collect();
        match state {
            _ if !names.is_empty() => parts.push(format!("{}: {}", state.word(), names.join(" "))),
            State::Leader if cluster.knows_leaders => parts.push("no leader".to_owned()),
            State::Leader => parts.push("leader unknown".to_owned()),
            _ => {}
        }
    }
    let offsets = cluster.nodes.iter().enumerate().filter_map(|(node, name)| {
        Some(format!("clock of {name}: {}", cluster.clock_offset(node, time_ns)?))
    });
    parts.extend(offsets);
    match links.iter().filter(|link| !link.cut.is_empty()).count() {
        0 => {}
        1 => parts.push("1 link cut".to_owned()),
        count => parts.push(format!("{count} links cut")),
    }
    if cluster.active_at(time_ns).any(|fault| fault.effects.has_unrecorded_steps) {
        parts.push("the steps of a scripted fault are not shown".to_owned());
    }
    parts.join("; ")
}
