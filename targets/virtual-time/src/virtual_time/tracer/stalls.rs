//! Decides at which system calls a thread is held back while the others run. Pure.
//!
//! A race needs one thread to stand still at the right place for as long as another request takes,
//! which short slices alone almost never bring about. rr's chaos mode has the same reason.

use std::collections::BTreeMap;
use targets_core::seed::{Seed, Stream};

/// Each fault draws one as its longest stall: short ones try more places, long ones cause timeouts.
const LONGEST_MS: [u64; 5] = [30, 100, 100, 300, 3000];
const SLICE_CALLS_MAX: [u64; 4] = [1, 4, 48, 500];

/// The number of a call, and its stack pointer within a page. Threads that run the same code agree
/// in that, and different callers of one library function mostly do not.
pub(super) type Site = (u64, u64);

#[derive(Debug)]
pub(super) struct Stalls {
    pub(super) slice_calls_max: u64,
    /// It triples the stops, so only half of the faults do.
    pub(super) stops_native_calls: bool,
    stream: Stream,
    longest_ms: u64,
    /// One thread stalls at a time, and the node gets some time to catch up.
    next_ns: u64,
    counts: BTreeMap<Site, u64>,
}

impl Stalls {
    pub(super) fn new(seed: u64) -> Self {
        let mut stream = Seed(seed).stream("stalls");
        let [longest_ms, slice_calls_max] = [&LONGEST_MS[..], &SLICE_CALLS_MAX]
            .map(|it| it[stream.below(it.len() as u64) as usize]);
        let stops_native_calls = stream.below(2) == 0;
        Self {
            slice_calls_max,
            stops_native_calls,
            stream,
            longest_ms,
            next_ns: 0,
            counts: BTreeMap::new(),
        }
    }

    pub(super) fn reseed(&mut self, seed: Seed) {
        self.stream = seed.stream("stalls");
    }

    /// How long a thread stalls before this call, if at all. Sites that have had their turn get
    /// fewer, so that frequent calls leave time for rare ones.
    pub(super) fn draw_ms(&mut self, site: Site, now_ns: u64) -> Option<u64> {
        let count = (now_ns >= self.next_ns).then(|| self.counts.entry(site).or_default())?;
        (self.stream.below(2 + count.pow(2)) == 0).then(|| {
            let length_ms = self.stream.between(self.longest_ms / 10, self.longest_ms);
            (*count, self.next_ns) = (*count + 1, now_ns + length_ms * 1_250_000);
            length_ms
        })
    }
}
