//! What exactly a fault of the catalogue does: nodes, intensities, seeds of scripts, drawn from a
//! stream (pure).
//!
//! Intensities are chosen so that a fault is felt and survived: around election timeouts of some
//! hundred milliseconds.

use crate::catalogue::{Entry, Kind, Trouble, Who, Whose};
use crate::fault::{Crash, Fault, NodeClock, Scope, Victims};
use crate::shape::{Direction, Shape};
use crate::smaller::may_be_wiped;
use targets_core::environment::{Clock, Disk, Strobe};
use targets_core::links::{Link, NodeId};
use targets_core::seed::Stream;

/// The most packets that a link passes before it is cut; fewer than are sent to see that it is.
const PASSES_MAX: u32 = 12;

impl Entry {
    /// Whether it can be confined to so many nodes of a larger cluster.
    pub(crate) fn check_pool(&self, nodes: usize) -> Result<(), String> {
        let everywhere =
            matches!(self.kind, Kind::Links(_, Whose::All) | Kind::Answers(Whose::All));
        if self.needs_leader() || everywhere || matches!(self.kind, Kind::Members(_)) {
            return Err(format!("{} selects its own target; use a single-node fault", self.name));
        }
        let divides = matches!(self.kind, Kind::Halves | Kind::Third | Kind::Ring | Kind::Bridge);
        match divides && nodes < self.min_nodes.into() {
            true => Err(format!("{} needs a target of {} nodes", self.name, self.min_nodes)),
            false => Ok(()),
        }
    }

    /// Whether it keeps its meaning on one given node.
    pub(crate) fn fits_one_node(&self) -> bool {
        match self.kind {
            Kind::Kill(who) | Kind::Power(who) | Kind::Pause(who) => who == Who::One,
            Kind::ClockRate(whose) | Kind::ClockStep(whose) | Kind::DiskSlow(whose) => {
                whose == Whose::Node
            }
            _ => self.check_pool(1).is_ok(),
        }
    }

    /// Draws the fault among these nodes. A partition leaves `others` on its larger side.
    pub(crate) fn draw_among(
        &self,
        pool: &[NodeId],
        others: &[NodeId],
        stream: &mut Stream,
    ) -> Fault {
        match self.draw(pool, stream) {
            Fault::Partition(Shape::Split { one, other }) => {
                Fault::Partition(Shape::Split { one, other: sorted(&[&other, others].concat()) })
            }
            fault => fault,
        }
    }

    /// Draws the fault's parameters, for a cluster of these nodes.
    pub(crate) fn draw(&self, pool: &[NodeId], stream: &mut Stream) -> Fault {
        let (nodes, mut order) = (pool.len() as u8, pool.to_vec());
        stream.shuffle(&mut order);
        let direction = if stream.below(2) == 0 { Direction::Deaf } else { Direction::Mute };
        match self.kind {
            Kind::Halves => Fault::Partition(split(&order, usize::from(nodes) / 2)),
            Kind::OneNode => Fault::Partition(split(&order, 1)),
            Kind::Third => Fault::Partition(split(&order, third(nodes))),
            Kind::Ring => Fault::Partition(Shape::Ring { order }),
            Kind::Bridge => {
                let (one, rest) = order.split_at((order.len() - 1) / 2);
                let (one, other) = (sorted(one), sorted(&rest[1..]));
                Fault::Partition(Shape::Bridge { one, bridge: rest[0], other })
            }
            Kind::Leader => Fault::Partition(Shape::Leader),
            Kind::LeaderOneWay => Fault::Partition(Shape::LeaderOneWay { direction }),
            Kind::OneWay => Fault::Partition(Shape::OneWay { node: order[0], direction }),
            Kind::ClientsCut => Fault::ClientsCut { node: order[0] },
            Kind::Kill(who) => Fault::Kill { on: victims(who, &order) },
            Kind::Power(who) => {
                let torn = (stream.below(2) == 0).then(|| stream.draw());
                Fault::Power { on: victims(who, &order), torn }
            }
            Kind::Pause(who) => Fault::Pause { on: victims(who, &order) },
            Kind::Links(trouble, whose) => {
                Fault::Links { on: whose.scope(order[0]), link: trouble.draw(whose, stream) }
            }
            Kind::Storm => Fault::ElectionStorm { seed: stream.draw() },
            Kind::Deposed => Fault::DeposedLeaders { seed: stream.draw() },
            Kind::ClockRate(_) | Kind::ClockOffset | Kind::ClockStrobe => {
                Fault::Clocks { clocks: self.kind.draw_clocks(&order, stream) }
            }
            Kind::ClockStep(_) => {
                Fault::WallClocks { clocks: self.kind.draw_clocks(&order, stream) }
            }
            Kind::DiskSlow(_)
            | Kind::DiskErrors
            | Kind::DiskFull
            | Kind::DiskCorrupt
            | Kind::DiskLies => self.kind.draw_disks(&order, stream),
            Kind::Sluggish(whose) => {
                let on = match whose {
                    Whose::Leader => Victims::Leader,
                    Whose::Node | Whose::All => Victims::Nodes(vec![order[0]]),
                };
                Fault::Pace { on, step_us: stream.between(2, 20) as u32 * 1000 }
            }
            Kind::Members(play) => Fault::Members { play, seed: stream.draw() },
            Kind::Answers(whose) => {
                let after = if stream.below(2) == 0 { 0 } else { stream.between(1, 12) as u32 };
                Fault::AnswersLost { on: whose.scope(order[0]), after }
            }
            Kind::Rejoin => Fault::Rejoin { seed: stream.draw() },
            Kind::Wipe if nodes < self.min_nodes => Fault::Wipe { on: vec![order[0]] },
            Kind::Wipe => {
                // Never another node in the same run: a majority that has kept its disks is what
                // the others can learn from.
                let may = |node: &NodeId| may_be_wiped(*node, nodes.into());
                let positions = (0..nodes).map(NodeId).filter(may);
                let minority: Vec<NodeId> = positions.map(|at| pool[usize::from(at.0)]).collect();
                let all = stream.below(3) == 0;
                let one = stream.pick(&minority).copied().into_iter().collect();
                Fault::Wipe { on: if all { minority } else { one } }
            }
        }
    }
}

impl Kind {
    fn draw_clocks(self, order: &[NodeId], stream: &mut Stream) -> Vec<NodeClock> {
        let nodes = match self {
            Self::ClockRate(Whose::All) | Self::ClockStep(Whose::All) => sorted(order),
            _ => vec![order[0]],
        };
        let clock = |node| NodeClock { node, clock: self.draw_clock(stream) };
        nodes.into_iter().map(clock).collect()
    }

    fn draw_clock(self, stream: &mut Stream) -> Clock {
        let right = Clock::default();
        match self {
            Self::ClockOffset => {
                // Around an election timeout half of the time, far beyond it otherwise.
                let (low, high) = if stream.below(2) == 0 { (50, 500) } else { (500, 5000) };
                Clock { offset_ms: stream.between(low, high) as i64, ..right }
            }
            Self::ClockStep(_) => {
                let Clock { offset_ms, .. } = Self::ClockOffset.draw_clock(stream);
                let back = stream.below(2) == 1;
                Clock { offset_ms: if back { -offset_ms } else { offset_ms }, ..right }
            }
            Self::ClockStrobe => {
                // A multiple of four: it is looked at four times in a period.
                let period_ms = stream.between(5, 100) as u32 * 4;
                let ahead_ms = stream.between(10, 400) as u32;
                Clock { strobe: Some(Strobe { period_ms, ahead_ms }), ..right }
            }
            _ => {
                let rate_ppm = stream.between(20, 200) as i32 * 1000;
                Clock { rate_ppm: if stream.below(2) == 0 { rate_ppm } else { -rate_ppm }, ..right }
            }
        }
    }

    fn draw_disks(self, order: &[NodeId], stream: &mut Stream) -> Fault {
        let minority = || sorted(&order[..((order.len() - 1) / 2).max(1)]);
        let works = Disk::default();
        let (on, disk, crash) = match self {
            Self::DiskCorrupt => {
                let corrupt_ppm = stream.between(10, 500) as u32 * 1000;
                (minority(), Disk { corrupt_ppm, ..works }, Crash::First)
            }
            Self::DiskLies => (minority(), Disk { lies: true, ..works }, Crash::Last),
            Self::DiskFull => (vec![order[0]], Disk { is_full: true, ..works }, Crash::Never),
            Self::DiskErrors => {
                let write_error_ppm = stream.between(10, 100) as u32 * 1000;
                (vec![order[0]], Disk { write_error_ppm, ..works }, Crash::Never)
            }
            whose => {
                let all = matches!(whose, Self::DiskSlow(Whose::All));
                let on = if all { sorted(order) } else { vec![order[0]] };
                let sync_delay_us = stream.between(5, 50) as u32 * 1000;
                (on, Disk { sync_delay_us, ..works }, Crash::Never)
            }
        };
        Fault::Disks { on, disk, crash }
    }
}

/// A third of the nodes, at least one, less than half.
fn third(nodes: u8) -> usize {
    usize::from(nodes).div_ceil(3).min((usize::from(nodes) - 1) / 2).max(1)
}

fn sorted(nodes: &[NodeId]) -> Vec<NodeId> {
    let mut nodes = nodes.to_vec();
    nodes.sort_unstable();
    nodes
}

fn split(order: &[NodeId], at: usize) -> Shape {
    let (one, other) = order.split_at(at);
    Shape::Split { one: sorted(one), other: sorted(other) }
}

fn victims(who: Who, order: &[NodeId]) -> Victims {
    let majority = order.len() / 2 + 1;
    let count = match who {
        Who::One => 1,
        Who::Minority => order.len() - majority,
        Who::Majority => majority,
        Who::All => order.len(),
        Who::Leader => return Victims::Leader,
    };
    Victims::Nodes(sorted(&order[..count.max(1)]))
}

impl Whose {
    fn scope(self, node: NodeId) -> Scope {
        match self {
            Self::Node => Scope::Node(node),
            Self::Leader => Scope::Leader,
            Self::All => Scope::Everywhere,
        }
    }
}

impl Trouble {
    /// Draws how bad it is. One node may suffer more than all links together: what is on every
    /// link delays or loses a quorum, not only a member of it.
    fn draw(self, whose: Whose, stream: &mut Stream) -> Link {
        let mut between = |low: u32, high: u32| stream.between(low.into(), high.into()) as u32;
        let clear = Link::default();
        match self {
            Self::Slow => {
                let (low, high) = if whose == Whose::All { (5, 20) } else { (15, 60) };
                let delay_us = between(low, high) * 1000;
                Link { delay_us, jitter_us: between(0, delay_us / 2000) * 1000, ..clear }
            }
            // Overtaking skips the delay, so there must be some.
            Self::Lossy => Link {
                loss_ppm: if whose == Whose::Node {
                    between(100, 250) * 1000
                } else {
                    between(20, 60) * 1000
                },
                duplicate_ppm: between(10, 50) * 1000,
                reorder_ppm: between(20, 100) * 1000,
                delay_us: between(1, 4) * 1000,
                ..clear
            },
            Self::Jam => Link { hold: true, ..clear },
            Self::Countdown => Link { passes: Some(between(1, PASSES_MAX)), ..clear },
            Self::Corrupt => {
                let (low, high) = if whose == Whose::All { (2, 10) } else { (10, 50) };
                Link { corrupt_ppm: between(low, high) * 1000, ..clear }
            }
            Self::Narrow => Link { rate_bytes_per_s: Some(between(8, 64) * 1024), ..clear },
        }
    }
}
