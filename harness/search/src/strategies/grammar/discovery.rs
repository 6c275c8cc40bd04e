//! Chooses the configurations of the runs that look for more kinds of event. Pure.

use super::dimensions::{Data, Load};
use super::witness::{Configuration, Extreme, Witness};
use super::work_list::WorkList;
use targets_core::seed::Stream;

const EXTREMES: [Extreme; 3] = [
    Extreme::SmallLimitsAndLargeValues,
    Extreme::SmallLimitsAndManyWrites,
    Extreme::LargeLimitsAndLargeValues,
];

const LENGTH_MS: u64 = 4000;

/// Of the later runs, one in so many repeats a known configuration for so many times as long.
const AGING: u64 = 3;

/// After so many runs without a new event, discovery gets only a small share of the time.
const FRUITLESS_MAX: usize = 3;

impl WorkList {
    pub(super) fn is_discovering(&self) -> bool {
        self.fruitless_discoveries < FRUITLESS_MAX
    }

    /// Further runs wait for the results of these, which may make them needless.
    pub(super) fn has_room_for_discovery(&self) -> bool {
        self.assignments.values().filter(|it| it.is_discovery).count() < EXTREMES.len()
    }

    /// The configuration of the next run without faults, and its length.
    pub(super) fn next_discovery(
        &self,
        drawn: Configuration,
        stream: &mut Stream,
    ) -> (Configuration, u64) {
        if let Some(&extreme) = EXTREMES.get(self.discoveries) {
            let load = if extreme.has_large_values() { Load::Steady } else { Load::Heavy };
            let (data, extreme) = (Data::Growing, Some(extreme));
            return (Configuration { load, data, extreme, ..drawn }, LENGTH_MS);
        }
        let known = self.draw_witness(stream).filter(|_| stream.below(AGING) == 0);
        known
            .and_then(|it| it.configuration)
            .map_or((drawn, LENGTH_MS), |it| (it, AGING * LENGTH_MS))
    }

    /// That of a random file operation that needs no fault, so richer configurations are likelier.
    pub(super) fn draw_witness(&self, stream: &mut Stream) -> Option<&Witness> {
        let is_wanted = |it: &&Witness| {
            it.event.is_of_file() && it.interval_ms().and(it.configuration).is_some()
        };
        stream.pick(&Vec::from_iter(self.witnesses.values().filter(is_wanted))).copied()
    }
}

impl Extreme {
    pub(super) fn has_large_values(self) -> bool {
        self != Self::SmallLimitsAndManyWrites
    }

    /// Values that are not all numbers take turns, beginning with the last.
    pub(super) fn choose(self, values: &[String]) -> Option<&String> {
        let numbers = values.iter().map(|it| Some((it.parse::<f64>().ok()?, it)));
        let Some(numbers) = numbers.collect::<Option<Vec<_>>>() else {
            return values.iter().rev().cycle().nth(self as usize);
        };
        let sign = if self == Self::LargeLimitsAndLargeValues { -1.0 } else { 1.0 };
        numbers.into_iter().min_by(|a, b| (sign * a.0).total_cmp(&(sign * b.0))).map(|it| it.1)
    }
}
