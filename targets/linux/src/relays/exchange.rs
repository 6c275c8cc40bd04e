//! A request with its answer, and whether one exchange can have caused another.

use serde::{Deserialize, Serialize};
use std::hash::{DefaultHasher, Hash, Hasher};

/// A relay takes no longer to pass on a request or an answer.
const PASSING_TIME_MAX_NS: u64 = 1_000_000_000;
/// Only so many of the latest requests are considered as the cause of another.
const CAUSES_MAX: usize = 64;
/// So many matching requests are not put down to chance.
pub(super) const MATCHES_MIN: usize = 3;

const OPENING_BYTES: usize = 256;
const ENDING_BYTES: usize = 16;

/// One packet with data from a caller. Times are those of the monotonic clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Exchange {
    pub(super) sent_ns: u64,
    /// See [`opening`].
    pub(super) opening: u64,
    /// A hash of its last bytes, which survive a proxy that rewrites headers.
    pub(super) ending: u64,
    /// When the next data came from the callee, or the connection ended.
    pub(super) ended_ns: Option<u64>,
    /// The [`opening`] of that data.
    pub(super) answer: Option<u64>,
}

impl Exchange {
    pub(super) fn new(sent_ns: u64, data: &[u8]) -> Self {
        let ending = hash(&data[data.len().saturating_sub(ENDING_BYTES)..]);
        Self { sent_ns, opening: opening(data), ending, ended_ns: None, answer: None }
    }

    /// Whether its caller was waiting while `inner` took place. A relay passes answers back, so
    /// neither a long poll nor a stream of logs waits for an exchange that was answered.
    fn waits_for(&self, inner: &Self) -> bool {
        let answered_ns = |it: &Self| it.answer.and(it.ended_ns);
        let gets_answer = match (answered_ns(self), answered_ns(inner)) {
            (Some(outer_ns), Some(inner_ns)) => outer_ns <= inner_ns + PASSING_TIME_MAX_NS,
            (None, Some(_)) => false,
            (_, None) => true,
        };
        gets_answer && self.ended_ns.is_none_or(|it| inner.sent_ns <= it)
    }

    /// Those of `candidates`, which are in the order of time, that can have caused this exchange.
    pub(super) fn causes<'a, T>(
        &self,
        candidates: &'a [(&'a Self, T)],
    ) -> impl Iterator<Item = &'a (&'a Self, T)> {
        let earlier = &candidates[..candidates.partition_point(|it| it.0.sent_ns <= self.sent_ns)];
        let latest = earlier.iter().rev().take(CAUSES_MAX);
        latest
            .take_while(|it| self.sent_ns - it.0.sent_ns <= PASSING_TIME_MAX_NS)
            .filter(|it| it.0.waits_for(self))
    }
}

/// A hash of the first bytes. Of HTTP/1, it takes only what a proxy leaves alone: the method and
/// the target of a request, or the status of a response.
pub(super) fn opening(data: &[u8]) -> u64 {
    let start = &data[..data.len().min(OPENING_BYTES)];
    let version = start.array_windows().position(|it| it == b"HTTP/1.");
    hash(match version {
        Some(0) => start.get(9..12).unwrap_or(start),
        Some(position) => &start[..position],
        None => start,
    })
}

/// It is the same on every host, since all of them run this build.
fn hash(bytes: &[u8]) -> u64 {
    let mut hasher = DefaultHasher::new();
    bytes.hash(&mut hasher);
    hasher.finish()
}
