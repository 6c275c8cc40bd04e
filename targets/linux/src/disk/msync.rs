//! The bytes that a call of `msync` covers. FUSE passes it on as an `fdatasync` without a range, so
//! the range is read from the calling thread's directory in `/proc`.

use nix::libc;
use nix::sys::stat::makedev;
use std::ops::Range;
use std::path::Path;
use std::time::{Duration, Instant};
use std::{fs, io};

const POLL: Duration = Duration::from_micros(50);

/// The call in which a thread waits for a sync.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum PendingCall {
    /// With its addresses.
    Msync(Range<u64>),
    Other,
    Unreadable,
}

/// The call may have been an `msync` of any part of the file.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct UnknownRange;

/// A thread shows its call only once it sleeps, which may be after its request has arrived.
pub(super) fn pending_call(thread: &Path, timeout: Duration) -> PendingCall {
    let (path, began) = (thread.join("syscall"), Instant::now());
    loop {
        match fs::read_to_string(&path) {
            Ok(call) if !call.starts_with("running") => {
                return parse_call(&call).map_or(PendingCall::Other, PendingCall::Msync);
            }
            Ok(_) if began.elapsed() < timeout => std::thread::sleep(POLL.max(began.elapsed() / 4)),
            _ => return PendingCall::Unreadable,
        }
    }
}

fn parse_call(call: &str) -> Option<Range<u64>> {
    let mut fields = call.split(' ');
    fields.next().filter(|number| number.parse() == Ok(libc::SYS_msync))?;
    let mut argument = || u64::from_str_radix(fields.next()?.strip_prefix("0x")?, 16).ok();
    let (address, length) = (argument()?, argument()?);
    Some(address..address.saturating_add(length))
}

/// The smallest range that holds all bytes of a file that a call covers; nothing for all of it.
pub(super) fn covered_bytes(
    thread: &Path,
    call: PendingCall,
    inode: u64,
) -> Result<Option<Range<u64>>, UnknownRange> {
    let mapped_bytes = |addresses| {
        let ranges = shared_file_ranges(thread, addresses).map_err(|_| UnknownRange)?.into_iter();
        let ranges = ranges.filter_map(|(_, mapped, bytes)| (mapped == inode).then_some(bytes));
        Ok(ranges.reduce(|one, other| one.start.min(other.start)..one.end.max(other.end)))
    };
    match call {
        PendingCall::Msync(addresses) => mapped_bytes(addresses)?.map(Some).ok_or(UnknownRange),
        // Yama hides the call, but not the mappings.
        PendingCall::Unreadable if mapped_bytes(0..u64::MAX)?.is_some() => Err(UnknownRange),
        PendingCall::Unreadable | PendingCall::Other => Ok(None),
    }
}

/// The device, the inode and the bytes of each shared mapping at these addresses.
pub fn shared_file_ranges(
    thread: &Path,
    addresses: Range<u64>,
) -> io::Result<Vec<(u64, u64, Range<u64>)>> {
    let maps = fs::read(thread.join("maps"))?;
    let maps = String::from_utf8_lossy(&maps);
    Ok(maps.lines().filter_map(|line| shared_bytes(line, addresses.clone())).collect())
}

fn shared_bytes(line: &str, addresses: Range<u64>) -> Option<(u64, u64, Range<u64>)> {
    let mut fields = line.split([' ', '-', ':']).filter(|field| !field.is_empty());
    let hex = |field: Option<&str>| u64::from_str_radix(field?, 16).ok();
    let (start, end) = (hex(fields.next())?, hex(fields.next())?);
    let overlap =
        Some(addresses.start.max(start)..addresses.end.min(end)).filter(|it| !it.is_empty())?;
    fields.find(|rights| rights.ends_with(['s', 'p'])).filter(|rights| rights.ends_with('s'))?;
    let (offset, device) = (hex(fields.next())?, makedev(hex(fields.next())?, hex(fields.next())?));
    Some((
        device,
        fields.next()?.parse().ok()?,
        overlap.start - start + offset..overlap.end - start + offset,
    ))
}

#[cfg(test)]
mod tests {
    use super::{Duration, UnknownRange, covered_bytes, fs, libc, pending_call};

    #[test]
    fn an_unreadable_call_has_an_unknown_range_only_if_its_file_may_be_mapped() {
        let msync = format!("{} 0x5000 0x1000 0x4", libc::SYS_msync);
        let fdatasync = format!("{} 0x3 0x0 0x0", libc::SYS_fdatasync);
        let shared = "4000-8000 rw-s 00002000 00:2f 7 /data/file";
        let private = "4000-8000 rw-p 00002000 00:2f 7 /data/file";
        for (call, maps, expected) in [
            (Some(&*msync), Some(shared), Ok(Some(0x3000..0x4000))),
            (Some(&*msync), None, Err(UnknownRange)),
            (Some(&*fdatasync), Some(shared), Ok(None)),
            (Some("running"), Some(shared), Err(UnknownRange)),
            (None, Some(shared), Err(UnknownRange)),
            (None, Some(private), Ok(None)),
            (None, None, Err(UnknownRange)),
        ] {
            let thread = tempfile::tempdir().unwrap();
            for (name, text) in [("syscall", call), ("maps", maps)] {
                text.inspect(|text| fs::write(thread.path().join(name), text).unwrap());
            }
            let pending = pending_call(thread.path(), Duration::ZERO);
            assert_eq!(covered_bytes(thread.path(), pending, 7), expected, "{call:?}, {maps:?}");
        }
    }
}
