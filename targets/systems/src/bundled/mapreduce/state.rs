//! Everything that the coordinator must not forget, changed by records alone: the input, the job
//! that is under way with the files that it has, and what was counted.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The most records that wait for a job; more are refused.
pub(super) const WAITING_MAX: usize = 100_000;

/// A key, and what is to be added to it.
pub type Pair = (i64, i64);

/// Names a file of a job: the reducer's number, and an attempt if it matters.
pub type FileName = (u64, u64);

/// A job that is under way.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Job {
    /// Counts the jobs from one.
    pub number: u64,
    /// What it is to count.
    input: Vec<Pair>,
    /// The outputs that are there.
    files: BTreeMap<FileName, Vec<Pair>>,
}

impl Job {
    /// The records of a split, if there is one of this number.
    pub(super) fn split(&self, number: u64, size: u64) -> Option<&[Pair]> {
        self.input.chunks(size as usize).nth(number as usize)
    }

    /// How many splits there are.
    pub(super) fn splits(&self, size: u64) -> u64 {
        (self.input.len() as u64).div_ceil(size)
    }

    /// Whether a reducer has an output.
    pub(super) fn has_output(&self, reducer: u64) -> bool {
        self.files.range((reducer, 0)..=(reducer, u64::MAX)).next().is_some()
    }

    /// How many files there are.
    pub(super) fn files(&self) -> usize {
        self.files.len()
    }
}

/// What is written down.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Record {
    /// A client has given this.
    Input(Pair),
    /// A job begins, with all input that waits.
    Begin,
    /// The job has another file, which replaces any of the same name.
    File(FileName, Vec<Pair>),
    /// The job is over: what its files say is counted.
    Over,
    /// Everything so far.
    All(Box<State>),
}

/// The state of a coordinator.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct State {
    waiting: Vec<Pair>,
    job: Option<Job>,
    jobs: u64,
    counted: BTreeMap<i64, i64>,
}

impl State {
    pub(super) fn take(&mut self, record: Record) {
        match record {
            Record::Input(pair) => self.waiting.push(pair),
            Record::Begin => {
                self.jobs += 1;
                let input = std::mem::take(&mut self.waiting);
                self.job = Some(Job { number: self.jobs, input, files: BTreeMap::new() });
            }
            Record::File(name, pairs) => {
                if let Some(job) = &mut self.job {
                    job.files.insert(name, pairs);
                }
            }
            Record::Over => {
                let files = self.job.take().into_iter().flat_map(|job| job.files.into_values());
                for (key, by) in files.flatten() {
                    let sum = self.counted.entry(key).or_default();
                    *sum = sum.saturating_add(by);
                }
            }
            Record::All(state) => *self = *state,
        }
    }

    /// The job that is under way.
    pub(super) fn job(&self) -> Option<&Job> {
        self.job.as_ref()
    }

    /// How many records wait for the next job.
    pub(super) fn waiting(&self) -> usize {
        self.waiting.len()
    }

    /// What the finished jobs have counted.
    pub(super) fn counted(&self, key: i64) -> i64 {
        self.counted.get(&key).copied().unwrap_or_default()
    }

    /// How much a checkpoint writes.
    pub(super) fn size(&self) -> u64 {
        let job = self.job.as_ref().map_or(0, |job| job.input.len());
        (self.waiting.len() + self.counted.len() + job) as u64
    }
}
