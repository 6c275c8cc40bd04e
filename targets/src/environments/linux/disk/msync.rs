//! The bytes that a call of `msync` covers. FUSE passes it on as an `fdatasync` without a range, so
//! the range is read from the calling thread's directory in `/proc`.

use nix::libc;
use nix::sys::stat::makedev;
use std::ops::Range;
use std::path::Path;
use std::time::{Duration, Instant};
use std::{fs, io};

/// A thread shows its call only once it sleeps, which may be after its request has arrived.
const ASLEEP_WITHIN: Duration = Duration::from_millis(100);
const POLL: Duration = Duration::from_micros(50);

/// The addresses of the `msync` in which a thread is blocked; nothing for another call.
pub(super) fn pending_addresses(thread: &Path) -> io::Result<Option<Range<u64>>> {
    let (path, began) = (thread.join("syscall"), Instant::now());
    while began.elapsed() < ASLEEP_WITHIN {
        match fs::read_to_string(&path)? {
            call if call.starts_with("running") => std::thread::sleep(POLL),
            call => return Ok(parse_call(&call)),
        }
    }
    Err(io::ErrorKind::TimedOut.into())
}

fn parse_call(call: &str) -> Option<Range<u64>> {
    let mut fields = call.split(' ');
    fields.next().filter(|number| number.parse() == Ok(libc::SYS_msync))?;
    let mut argument = || u64::from_str_radix(fields.next()?.strip_prefix("0x")?, 16).ok();
    let (address, length) = (argument()?, argument()?);
    Some(address..address.saturating_add(length))
}

/// The smallest range that holds all bytes of a file that a thread maps at these addresses.
pub(super) fn covered_bytes(
    thread: &Path,
    addresses: Range<u64>,
    inode: u64,
) -> Option<Range<u64>> {
    let ranges = shared_file_ranges(thread, addresses).ok()?.into_iter();
    let ranges = ranges.filter_map(|(_, mapped, bytes)| (mapped == inode).then_some(bytes));
    ranges.reduce(|one, other| one.start.min(other.start)..one.end.max(other.end))
}

/// The device, the inode and the bytes of each shared mapping at these addresses.
pub(crate) fn shared_file_ranges(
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
