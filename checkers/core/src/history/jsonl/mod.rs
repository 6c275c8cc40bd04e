//! The history as a file: one event per line, as JSON.
//!
//! ```text
//!   {"index":12,"time":123456,"process":3,"type":"invoke","f":"write","key":7,"value":1}
//! ```
//!
//! `index` is the position, `time` is in nanoseconds since the run began, `process` is a number or
//! `"nemesis"`. What does not apply is left out, a nil `value` too. The order of the fields is free
//! when reading, and unknown fields are ignored.
//!
//! ```text
//!   fast    a line in its plainest spelling, in one pass   \
//!   ahead   the same on other threads, before it is asked   >  the same events, or the same words
//!   read    every line, strictly                           /   about what is wrong
//! ```
//!
//! A run that is killed leaves a file that can still be read: what the kill tore off at the end is
//! dropped and reported as [`Torn`], and an operation without completion is open.

pub(super) mod ahead;
pub(super) mod fast;
pub(super) mod known;
pub(super) mod order;
mod read;
mod recent;
mod scan;
mod write;

pub use read::{Events, Raw, ReadError, Reading, Torn, read};
pub use read::{parse_i64, parse_pair};
pub use write::Writer;

/// The longest line that is read, in bytes. A line longer than this is no event, and must not fill
/// the memory before somebody says so.
pub const LINE_BYTES_MAX: usize = 64 << 20;
