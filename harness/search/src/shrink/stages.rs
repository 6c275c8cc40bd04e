//! The one loop of a shrink, and its lists of passes.

use super::passes::{FAULTS_GOAL, OPERATIONS_GOAL, Size};
use super::search::Shrinker;
use super::timeline::windows;

/// How hard candidates that run in memory are tried in the end, compared to the beginning.
const EFFORT_MAX: u64 = 64;

/// A pass offers simpler cases to the oracle, which adopts the first one that fails.
type Pass<'a> = fn(&mut Shrinker<'a>);

impl<'a> Shrinker<'a> {
    /// Runs the passes that the case allows, and says whether they have all finished.
    pub fn run(&mut self) -> bool {
        for (rounds_max, passes) in self.stages() {
            for round in 1..=rounds_max {
                let changes = self.changes.len();
                for pass in &passes {
                    let before = Size::of(&self.best);
                    pass(self);
                    self.changes.extend(before.compared_with(&Size::of(&self.best)));
                }
                if round == rounds_max
                    || self.is_over()
                    || self.changes.len() == changes && !self.try_harder()
                {
                    break;
                }
            }
        }
        !self.is_over() && !self.needs_more_time
    }

    /// Each stage is repeated until it changes nothing, but at most so often. A run of processes
    /// takes seconds, so it gets only the passes that remove most, and each of them once.
    fn stages(&self) -> Vec<(usize, Vec<Pass<'a>>)> {
        let case = &self.best.case;
        if case.runs_in_memory() {
            let generated_rounds = if case.operations.is_none() { 2 } else { 0 };
            return vec![
                (1, vec![Self::fix_fault_times]),
                (
                    generated_rounds,
                    vec![Self::shorten, Self::faults, Self::options, Self::nodes, Self::load],
                ),
                (1, vec![Self::script]),
                (
                    16,
                    vec![
                        Self::operations,
                        Self::faults,
                        Self::nodes,
                        Self::count_less_if_large,
                        Self::simpler_faults,
                        Self::windows,
                        Self::gaps,
                        Self::calm,
                        Self::clients,
                    ],
                ),
                (1, vec![Self::plain]),
            ];
        }
        let passes: Vec<Pass<'a>> = match (self.recipe.is_rewound(), case.is_simulated()) {
            (true, _) => vec![
                Self::turn_into_steps,
                Self::weaken_steps,
                Self::measure_rate,
                Self::extend_measurement,
            ],
            (false, true) => vec![
                Self::keep_prefix,
                Self::reproduce,
                Self::remove_steps,
                Self::simplify_steps,
                Self::weaken_steps,
                Self::remove_functions,
                Self::measure_rate,
                Self::extend_measurement,
                Self::reduce_requests,
            ],
            (false, false) => vec![
                Self::reproduce,
                Self::remove_all_steps,
                Self::make_reliable_first,
                Self::remove_steps,
                Self::simplify_steps,
                Self::weaken_steps,
                Self::remove_functions,
                Self::measure_rate,
                Self::make_reliable,
                Self::lengthen_run_without_faults,
                Self::return_to_reliable,
                Self::extend_measurement,
            ],
        };
        vec![(1, passes)]
    }

    /// Gives each candidate more tries while a script is too long to read, and says whether it has.
    fn try_harder(&mut self) -> bool {
        let is_readable = self.best.done.len() <= OPERATIONS_GOAL
            && windows(&self.best.case).len() <= FAULTS_GOAL;
        let is_useful = self.best.case.operations.is_some()
            && self.effort < if is_readable { 2 } else { EFFORT_MAX };
        self.effort *= if is_useful { 2 } else { 1 };
        is_useful
    }
}
