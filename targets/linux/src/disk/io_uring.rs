//! Syncs that come from `io_uring`. They can have a range, which FUSE does not pass on.

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::Path;

/// `IORING_OFF_SQES`, as `/proc/PID/maps` prints it.
const ENTRIES_OFFSET: &str = " 10000000 ";
const ENTRY_BYTES: usize = 64;
const RING_BYTES_MAX: u64 = 4 << 20;
const OP_FSYNC: u8 = 3;

/// Whether this directory of `/proc` is that of a thread in which the kernel serves a ring.
pub(super) fn is_worker(thread: &Path) -> bool {
    fs::read(thread.join("comm")).is_ok_and(|name| name.starts_with(b"iou-"))
}

/// Whether the process has recently submitted a sync with a range, or has a ring that cannot be
/// read. Entries stay in their ring until they are overwritten, but nothing says which one is being
/// served.
pub(super) fn may_have_ranged_sync(thread: &Path) -> bool {
    let maps = fs::read(thread.join("maps")).unwrap_or_default();
    let maps = String::from_utf8_lossy(&maps);
    let rings = maps.lines().filter(|it| it.ends_with("[io_uring]") && it.contains(ENTRIES_OFFSET));
    let read = |line: &str| {
        let mut bounds = line.split([' ', '-']).map(|it| u64::from_str_radix(it, 16).ok());
        let (start, end) = (bounds.next()??, bounds.next()??);
        let mut entries = vec![0; end.checked_sub(start)?.min(RING_BYTES_MAX) as usize];
        File::open(thread.join("mem")).ok()?.read_exact_at(&mut entries, start).ok()?;
        Some(entries)
    };
    // The offset is at byte 8 of an entry, and the length at byte 24.
    let is_ranged =
        |it: &[u8; ENTRY_BYTES]| it[0] == OP_FSYNC && (it[8..16] != [0; 8] || it[24..28] != [0; 4]);
    rings.map(read).any(|ring| ring.is_none_or(|it| it.as_chunks().0.iter().any(is_ranged)))
}
