//! When a simulated failure became inevitable: the result of `tribunal explain`.

use crate::text;
use serde::{Deserialize, Serialize};
use std::fmt;

/// How many continuations of a run fail, by the instant at which they leave it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Explanation {
    /// By time. The last is the run itself.
    pub samples: Vec<Sample>,
    /// Where the share of failures jumps, by time.
    pub moments: Vec<Moment>,
    /// Whether continuations have the later faults of the run.
    pub keeps_faults: bool,
    /// False if it was interrupted, or its budget was over.
    pub is_complete: bool,
}

/// The continuations from one instant.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Sample {
    /// In nanoseconds since the run began.
    pub time_ns: u64,
    /// How many have failed like the run.
    pub failed: usize,
    /// How many there were.
    pub runs: usize,
}

/// A span in which the failure became possible, or much more likely.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Moment {
    /// At its beginning.
    pub before: Sample,
    /// At its end.
    pub after: Sample,
    /// A phrase for each of its faults, the latest first.
    pub faults: Vec<String>,
    /// The first lines of its trace.
    pub trace: Vec<String>,
}

impl Explanation {
    /// What a reader has to know beside the moments.
    pub fn remarks(&self) -> impl Iterator<Item = &'static str> {
        let fails_anyway = self.samples.first().is_some_and(|it| it.failed > 0);
        let remarks = [
            (
                fails_anyway && self.keeps_faults,
                "These faults also cause the failure with other timing.",
            ),
            (fails_anyway && !self.keeps_faults, "The failure also occurs without any fault."),
            (
                !self.is_complete,
                "The search ended early; a larger --budget may narrow the moments.",
            ),
        ];
        remarks.into_iter().filter_map(|(applies, text)| applies.then_some(text))
    }
}

impl Sample {
    /// The part of its runs that have failed, from 0 to 1.
    pub fn share(&self) -> f64 {
        self.failed as f64 / self.runs.max(1) as f64
    }
}

impl fmt::Display for Sample {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {}", self.failed, self.runs)
    }
}

impl fmt::Display for Moment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { before, after, .. } = self;
        let [from, to] = [before, after].map(|it| text::moment(it.time_ns));
        write!(f, "Between {from} and {to}, failures rise from {before} to {after}")
    }
}
