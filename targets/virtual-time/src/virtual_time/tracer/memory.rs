//! The memory of a traced thread. A bad address is `EFAULT`, as the kernel would answer.

use nix::errno::Errno;
use nix::sys::uio::{RemoteIoVec, process_vm_readv, process_vm_writev};
use nix::unistd::Pid;
use std::ffi::OsStr;
use std::io::{IoSlice, IoSliceMut};
use std::os::unix::ffi::OsStrExt;
use std::path::PathBuf;

pub(super) const SECOND_NS: u64 = 1_000_000_000;

#[derive(Clone, Copy, Debug)]
pub(super) struct Memory(pub(super) i32);

impl Memory {
    /// Fewer bytes if the mapping ends before.
    pub(super) fn read_up_to(self, address: u64, length: usize) -> Result<Vec<u8>, Errno> {
        let (mut bytes, remote) =
            (vec![0; length], RemoteIoVec { base: address as _, len: length });
        let read =
            process_vm_readv(Pid::from_raw(self.0), &mut [IoSliceMut::new(&mut bytes)], &[remote])?;
        bytes.truncate(read);
        Ok(bytes)
    }

    pub(super) fn read(self, address: u64, length: usize) -> Result<Vec<u8>, Errno> {
        Some(self.read_up_to(address, length)?).filter(|it| it.len() == length).ok_or(Errno::EFAULT)
    }

    pub(super) fn words(self, address: u64, count: usize) -> Result<Vec<u64>, Errno> {
        let bytes = self.read(address, count * 8)?;
        Ok(bytes.as_chunks().0.iter().map(|word| u64::from_le_bytes(*word)).collect())
    }

    pub(super) fn word(self, address: u64) -> Result<u64, Errno> {
        Ok(self.words(address, 1)?[0])
    }

    pub(super) fn word32(self, address: u64) -> Result<u32, Errno> {
        Ok(u32::from_le_bytes(self.read(address, 4)?.as_chunks().0[0]))
    }

    pub(super) fn path(self, address: u64) -> Result<PathBuf, Errno> {
        let bytes = self.read_up_to(address, 256)?;
        let bytes = if bytes.contains(&0) { bytes } else { self.read_up_to(address, 4096)? };
        let path = bytes.split(|byte| *byte == 0).next().unwrap_or_default();
        Ok(OsStr::from_bytes(path).into())
    }

    /// A `timespec`, or a `timeval` if the unit is 1000; nothing for a null pointer.
    pub(super) fn time_ns(self, address: u64, unit_ns: u64) -> Result<Option<u64>, Errno> {
        if address == 0 {
            return Ok(None);
        }
        let time = self.words(address, 2)?;
        if time.iter().any(|part| part.cast_signed() < 0) || unit_ns == 1 && time[1] >= SECOND_NS {
            return Err(Errno::EINVAL);
        }
        let seconds_ns = time[0].saturating_mul(SECOND_NS);
        Ok(Some(seconds_ns.saturating_add(time[1].saturating_mul(unit_ns))))
    }

    /// A null pointer means that the caller does not want the value.
    pub(super) fn write(self, address: u64, bytes: &[u8]) -> Result<(), Errno> {
        if address == 0 {
            return Ok(());
        }
        let remote = RemoteIoVec { base: address as _, len: bytes.len() };
        match process_vm_writev(Pid::from_raw(self.0), &[IoSlice::new(bytes)], &[remote])? {
            written if written == bytes.len() => Ok(()),
            _ => Err(Errno::EFAULT),
        }
    }

    pub(super) fn write_words(self, address: u64, words: &[u64]) -> Result<(), Errno> {
        self.write(address, &Vec::from_iter(words.iter().flat_map(|word| word.to_le_bytes())))
    }

    /// An `itimerspec`, or an `itimerval` if the unit is 1000.
    pub(super) fn write_interval(
        self,
        address: u64,
        (left_ns, interval_ns): (u64, u64),
        unit_ns: u64,
    ) -> Result<(), Errno> {
        let times = [interval_ns, left_ns].map(|ns| [ns / SECOND_NS, ns % SECOND_NS / unit_ns]);
        self.write_words(address, times.as_flattened())
    }

    pub(super) fn write_time(self, address: u64, ns: u64, unit_ns: u64) -> Result<(), Errno> {
        self.write_words(address, &[ns / SECOND_NS, ns % SECOND_NS / unit_ns])
    }
}
