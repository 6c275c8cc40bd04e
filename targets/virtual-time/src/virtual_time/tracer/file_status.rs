//! `stat` and its relatives, corrected for the files of the node's disk.

use super::state::{Call, CallResult, Handled, Program};
use nix::sys::stat::{fstat, minor};

/// The kernel numbers a file system in memory by how many others the machine has at the moment.
/// Programs see this minor number instead. The major number is 0 for all of them.
const DISK_MINOR: u32 = 0xf_ffff;

/// Of the link count, in both layouts.
const LINK_COUNT_OFFSET: u64 = 16;

/// The address at which a call stores its result.
#[derive(Clone, Copy)]
pub(super) enum StatusBuffer {
    Stat(u64),
    Statx(u64),
}

impl StatusBuffer {
    /// Its start, and the addresses of the device and of the inode number.
    fn addresses(self) -> [u64; 3] {
        match self {
            Self::Stat(start) => [start, start, start + 8],
            Self::Statx(start) => [start, start + 136, start + 32],
        }
    }

    fn encode_device(self, minor: u32) -> u64 {
        match self {
            Self::Stat(_) => libc::makedev(0, minor),
            Self::Statx(_) => u64::from(minor) << 32,
        }
    }
}

impl Program {
    /// Without a path, the call is about the descriptor in its first argument.
    pub(super) fn tell_status(
        &mut self,
        call: &Call,
        path: u64,
        buffer: StatusBuffer,
    ) -> CallResult {
        let is_of_descriptor = path == 0 || call.memory.read(path, 1)? == [0];
        // Most descriptors are elsewhere, and need no second stop.
        let is_elsewhere = is_of_descriptor
            && self
                .copy(call, call.arguments[0])
                .is_ok_and(|copy| fstat(&copy).is_ok_and(|it| it.st_dev != self.device));
        if is_elsewhere || self.execute_call(call.thread)? != Some(0) {
            return Ok(Handled::NATIVELY);
        }
        let (memory, [start, device, inode]) = (call.memory, buffer.addresses());
        if memory.word(device)? == buffer.encode_device(minor(self.device) as u32) {
            memory.write_words(device, &[buffer.encode_device(DISK_MINOR)])?;
            // A hidden link keeps a removed file for a power failure.
            if is_of_descriptor && self.disk.log.is_removed(memory.word(inode)?) {
                memory.write(start + LINK_COUNT_OFFSET, &[0; 4])?;
            }
        }
        Ok(Handled::NATIVELY)
    }
}
