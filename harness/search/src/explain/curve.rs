//! Chooses the instants to continue from, and finds the jumps in their failure rates. Pure.

use crate::findings::rate::Rate;
use checkers_core::sorting::SharedSort;
use std::collections::BTreeMap;

/// A smaller rise is taken for noise.
const JUMP_MIN: f64 = 0.3;

/// A jump is not narrowed further, unless a fault begins in it.
const RESOLUTION_MS: u64 = 20;

/// Once the jumps are located, no undecided gap stays longer than this part of the run.
const PARTS: u64 = 8;

/// An instant, and how many of its continuations have failed.
pub(super) type Point = (u64, Rate);

#[derive(Debug, Default)]
pub(super) struct Curve(pub(super) BTreeMap<u64, Rate>);

fn rise([from, to]: &[Point; 2]) -> f64 {
    let share = |rate: Rate| rate.failed as f64 / rate.runs as f64;
    share(to.1) - share(from.1)
}

fn width_ms([from, to]: &[Point; 2]) -> u64 {
    to.0 - from.0
}

impl Curve {
    pub(super) fn points(&self) -> Vec<Point> {
        self.0.iter().map(|(ms, rate)| (*ms, *rate)).collect()
    }

    /// The instant that tells most; nothing if the curve is complete. Faults begin at `starts_ms`.
    pub(super) fn next_instant(&self, starts_ms: &[u64]) -> Option<u64> {
        let points = self.points();
        if points.first()?.0 > 0 {
            return Some(0);
        }
        let at_fault = |[from, to]: &[Point; 2]| {
            let edges = starts_ms.iter().flat_map(|ms| [*ms, ms + 1]);
            let edges = Vec::from_iter(edges.filter(|ms| (from.0 + 1..to.0).contains(ms)));
            edges.get(edges.len() / 2).copied()
        };
        let middle =
            |gap: &[Point; 2]| (width_ms(gap) > RESOLUTION_MS).then(|| gap[0].0.midpoint(gap[1].0));
        let mut gaps = Vec::from_iter(points.windows(2).map(|it| [it[0], it[1]]));
        gaps.shared_sort_by(|one, other| rise(other).total_cmp(&rise(one)));
        let (mut steep, end_ms) = (gaps.iter().filter(|it| rise(it) >= JUMP_MIN), points.last()?.0);
        let undecided = gaps.iter().filter(|gap| gap.iter().any(|it| it.1.failed < it.1.runs));
        let widest =
            undecided.max_by_key(|it| width_ms(it)).filter(|it| width_ms(it) > end_ms / PARTS + 1);
        steep
            .clone()
            .chain(&self.onset())
            .find_map(at_fault)
            .or_else(|| steep.find_map(middle))
            .or_else(|| middle(widest?))
    }

    /// Where the first continuation fails.
    fn onset(&self) -> Option<[Point; 2]> {
        let points = self.points();
        let first = points.iter().position(|it| it.1.failed > 0)?;
        Some([points[first.checked_sub(1)?], points[first]])
    }

    /// Where the failure becomes possible, and where it becomes much more likely, by time.
    pub(super) fn jumps(&self) -> Vec<[Point; 2]> {
        let mut jumps = jumps_in(&self.points());
        let onset =
            self.onset().filter(|it| jumps.first().is_none_or(|first| it[1].0 <= first[0].0));
        jumps.splice(0..0, onset);
        jumps
    }
}

/// The shortest span with a jump, and those before and after it. A jump has to exceed every
/// earlier rate, which a rate that only fluctuates does not.
fn jumps_in(points: &[Point]) -> Vec<[Point; 2]> {
    let spans = (0..points.len()).flat_map(|to| (0..to).map(move |from| (from, to)));
    let steep = spans.filter(|&(from, to)| {
        points[..=from].iter().all(|it| rise(&[*it, points[to]]) >= JUMP_MIN)
    });
    let Some((from, to)) = steep.min_by_key(|&(from, to)| points[to].0 - points[from].0) else {
        return Vec::new();
    };
    [jumps_in(&points[..=from]), vec![[points[from], points[to]]], jumps_in(&points[to..])].concat()
}

#[cfg(test)]
mod tests {
    use super::{Curve, RESOLUTION_MS, Rate};

    #[test]
    fn a_fault_that_allows_a_failure_and_the_moment_that_decides_it_are_both_located() {
        let starts_ms = Vec::from_iter((1..50).map(|it| it * 1000));
        let failed = |ms| usize::from(ms > 7000) + 9 * usize::from(ms > 31_337);
        let mut curve = Curve([(60_000, Rate { failed: 1, runs: 1 })].into());
        while let Some(ms) = curve.next_instant(&starts_ms) {
            assert!(
                curve.0.insert(ms, Rate { failed: failed(ms), runs: 10 }).is_none()
                    && curve.0.len() < 30
            );
        }
        let spans = Vec::from_iter(curve.jumps().iter().map(|it| it.map(|point| point.0)));
        let [[7000, 7001], [from, to]] = spans[..] else { panic!("{spans:?}") };
        assert!((from..to).contains(&31_337) && to - from <= RESOLUTION_MS);
    }
}
