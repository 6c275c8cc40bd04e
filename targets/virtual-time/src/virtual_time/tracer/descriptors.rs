//! Reads, writes and polls. Files, pipes and epoll stay the kernel's: the tracer polls a copy of
//! the descriptor, and lets a call through only when it will not block.

use super::state::{
    Awaited, Call, CallError, CallResult, Handled, NEVER, Next, Program, RANDOM_BYTES_MAX, Wait,
    unsupported,
};
use super::sys;
use crate::virtual_time::wire::{MachineError, OUTPUT_BYTES_MAX};
use nix::errno::Errno;
use nix::fcntl::{FcntlArg, OFlag, fcntl};
use nix::poll::PollFlags;
use nix::sys::stat::{fstat, makedev};
use socket2::SockRef;
use std::os::fd::{AsFd, AsRawFd, OwnedFd};
use syscalls::Sysno;
use targets_core::events::FileOperation;
use targets_linux::disk::handle_path;

const DESCRIPTORS_MAX: u64 = 4096;

/// After so many calls without any I/O, a poll that would return at once waits instead. Otherwise
/// a busy loop would take thousands of stops for each virtual millisecond.
const BUSY_CALLS_MAX: u64 = 8;
const BUSY_WAIT_NS_MAX: u64 = 2_000_000;

type Copies = Vec<(OwnedFd, PollFlags)>;

/// What each descriptor is ready for.
pub(super) fn readiness<'a>(
    copies: impl Iterator<Item = &'a (OwnedFd, PollFlags)>,
) -> Result<Vec<PollFlags>, Errno> {
    let mut polled: Vec<_> = copies
        .map(|(it, wanted)| libc::pollfd { fd: it.as_raw_fd(), events: wanted.bits(), revents: 0 })
        .collect();
    while !polled.is_empty() {
        match sys::poll_now(&mut polled) {
            Err(Errno::EINTR) => {}
            Err(errno) => return Err(errno),
            Ok(_) => break,
        }
    }
    Ok(polled.iter().map(|it| PollFlags::from_bits_retain(it.revents)).collect())
}

impl Program {
    pub(super) fn copy(&self, call: &Call, descriptor: u64) -> Result<OwnedFd, CallError> {
        match sys::copy_descriptor(&self.processes[&call.pid], descriptor as i32) {
            Err(Errno::EBADF) => Err(Errno::EBADF.into()),
            copy => Ok(copy.map_err(MachineError::refused("pidfd_getfd"))?),
        }
    }

    /// 0 for the standard output of the node, and 1 for its standard error.
    pub(super) fn standard_output(&self, status: &libc::stat) -> Option<usize> {
        let is_pipe = status.st_mode & libc::S_IFMT == libc::S_IFIFO;
        let mut outputs = self.streams.iter().flat_map(|streams| &streams.outputs);
        outputs.position(|it| is_pipe && it.1 == status.st_ino)
    }

    fn is_udp(&self, status: &libc::stat) -> bool {
        status.st_mode & libc::S_IFMT == libc::S_IFSOCK
            && self.udp_sockets.contains_key(&status.st_ino)
    }

    pub(super) fn read(&mut self, call: &Call, name: Sysno) -> CallResult {
        let [descriptor, buffer, length, ..] = call.arguments;
        let copy = match self.copy(call, descriptor) {
            Err(CallError::Errno(errno)) if self.thread(call.thread).deadline_ns.is_some() => {
                return self.refuse("a read that outlives its descriptor", errno);
            }
            copy => copy?,
        };
        let status = fstat(&copy)?;
        if self.is_udp(&status) {
            return self.receive_datagram(call, name, copy.into(), status.st_ino);
        }
        if status.st_mode & libc::S_IFMT == libc::S_IFSOCK
            && self.signal_descriptors.contains_key(&status.st_ino)
        {
            return match name {
                Sysno::read => self.read_signal(call, copy.into(), status.st_ino),
                _ => Err(unsupported(format!("{name} of a signalfd"))),
            };
        }
        let is_device = status.st_mode & libc::S_IFMT == libc::S_IFCHR;
        if is_device && [makedev(1, 8), makedev(1, 9)].contains(&status.st_rdev) {
            if name != Sysno::read {
                return Err(unsupported(format!("{name} of /dev/urandom")));
            }
            let length = length.min(RANDOM_BYTES_MAX);
            call.memory.write(buffer, &self.random_bytes(length as usize))?;
            return Ok(Handled::returns(length));
        }
        if status.st_mode & libc::S_IFMT == libc::S_IFREG {
            self.thread(call.thread).busy_calls = 0;
            if status.st_dev == self.device
                && let Some(held) = self.hold_before(call, FileOperation::Read, || {
                    std::fs::read_link(handle_path(&copy))
                })?
            {
                return Ok(held);
            }
            if self.disk.does.corrupt_ppm > 0 {
                let length =
                    buffers(call, name)?.iter().fold(0, |sum, it| it[1].saturating_add(sum));
                self.check_readable(copy, offset(call, name), length)?;
            }
            return Ok(Handled::NATIVELY);
        }
        if status.st_mode & libc::S_IFMT == libc::S_IFSOCK
            && self.thread(call.thread).transferred == 0
            && let Some(errno) = self.connections.take_error(&SockRef::from(&copy))
        {
            return Err(errno.into());
        }
        if name == Sysno::read && length == 0 || !may_block(call, name, &copy)? {
            return self.read_natively(call, name, &copy);
        }
        self.thread(call.thread).busy_calls = 0;
        if let Some(result) = self.read_whole(call, name, &copy) {
            return result;
        }
        let copies = vec![(copy, PollFlags::POLLIN)];
        let is_stdin = status.st_mode & libc::S_IFMT == libc::S_IFIFO
            && self.streams.as_ref().is_some_and(|streams| streams.stdin_inode == status.st_ino);
        let events = readiness(copies.iter())?[0];
        match events.is_empty() {
            true if is_stdin && name == Sysno::read => {
                let on = Awaited::Input { address: buffer, length: length as usize };
                Ok(Handled::Later(Wait { on, until_ns: NEVER }, Next::Call))
            }
            true => self.until_ready(call, copies).ok_or(Errno::EAGAIN.into()),
            false if self.is_unconnected(&copies[0].0, events) => Err(Errno::ENOTCONN.into()),
            false => self.read_natively(call, name, &copies[0].0),
        }
    }

    /// TCP tells no sender's address, unlike the Unix socket that stands in for it.
    fn read_natively(&mut self, call: &Call, name: Sysno, copy: &OwnedFd) -> CallResult {
        if matches!(name, Sysno::recvfrom | Sysno::recvmsg)
            && let [1..=u64::MAX, length] = Message::of(call, name)?.address
            && self.sockets.get(copy).is_some()
        {
            self.execute_call(call.thread)?;
            // The kernel has reported a bad pointer already.
            let _ = call.memory.write(length, &[0; 4]);
        }
        Ok(Handled::NATIVELY)
    }

    fn is_unconnected(&self, copy: &OwnedFd, events: PollFlags) -> bool {
        events.contains(PollFlags::POLLHUP)
            && self.sockets.get(copy).is_some()
            && SockRef::from(copy).peer_addr().is_err()
    }

    /// `preadv2` and `pwritev2`, whose offset -1 stands for the position of the file.
    pub(super) fn transfer_with_flags(&mut self, call: &Call, name: Sysno) -> CallResult {
        let (has_offset, flags) = (call.arguments[3] != u64::MAX, call.arguments[5] as i32);
        // Any file may refuse it, and the caller then tries without.
        if flags & libc::RWF_NOWAIT != 0 {
            return Err(Errno::EOPNOTSUPP.into());
        }
        match name {
            Sysno::preadv2 => {
                self.read(call, if has_offset { Sysno::preadv } else { Sysno::readv })
            }
            _ => self.write(call, if has_offset { Sysno::pwritev } else { Sysno::writev }, flags),
        }
    }

    /// `flags` are those of `pwritev2`.
    pub(super) fn write(&mut self, call: &Call, name: Sysno, flags: i32) -> CallResult {
        let copy = self.copy(call, call.arguments[0])?;
        let status = fstat(&copy)?;
        self.thread(call.thread).busy_calls = 0;
        if self.is_udp(&status) {
            return self.send_datagram(call, name, &copy.into(), status.st_ino);
        }
        if let (Some(output), Sysno::write | Sysno::writev) = (self.standard_output(&status), name)
        {
            let out = if output == 0 { &mut self.report.stdout } else { &mut self.report.stderr };
            return gather(call, name, out).map(Handled::returns);
        }
        let is_socket_call = matches!(name, Sysno::sendto | Sysno::sendmsg);
        if self.assertion_files.contains(&(status.st_dev, status.st_ino)) && !is_socket_call {
            return gather(call, name, &mut self.report.assertions).map(Handled::returns);
        }
        if status.st_dev == self.device
            && status.st_mode & libc::S_IFMT == libc::S_IFREG
            && !is_socket_call
        {
            let mut bytes = Vec::new();
            gather(call, name, &mut bytes)?;
            return self.write_file(call, (copy, status.st_ino), &bytes, offset(call, name), flags);
        }
        if status.st_mode & libc::S_IFMT == libc::S_IFREG || !may_block(call, name, &copy)? {
            return Ok(Handled::NATIVELY);
        }
        if let Some(result) = self.write_whole(call, name, &copy) {
            return result;
        }
        let copies = vec![(copy, PollFlags::POLLOUT)];
        let events = readiness(copies.iter())?[0];
        if events.is_empty() {
            return self.until_ready(call, copies).ok_or(Errno::EAGAIN.into());
        }
        if self.is_unconnected(&copies[0].0, events) {
            return Err(Errno::EPIPE.into());
        }
        if matches!(name, Sysno::write | Sysno::sendto)
            && call.arguments[2] <= libc::PIPE_BUF as u64
        {
            return Ok(Handled::NATIVELY);
        }
        // There may be room for only a part, and the kernel would wait for the rest.
        without_blocking(&copies[0].0, || Ok(self.execute_call(call.thread)?))?;
        Ok(Handled::NATIVELY)
    }

    /// Blocks a call on one descriptor; nothing once the socket's own timeout is over.
    pub(super) fn until_ready(&mut self, call: &Call, copies: Copies) -> Option<Handled> {
        let socket = SockRef::from(&copies[0].0);
        let timeout = match copies[0].1 {
            PollFlags::POLLIN => socket.read_timeout(),
            _ => socket.write_timeout(),
        };
        let timeout_ns = timeout.ok().flatten().map(|it| it.as_nanos().try_into().unwrap_or(NEVER));
        let deadline_ns = timeout_ns.map_or(NEVER, |ns| self.now_ns.saturating_add(ns));
        let until_ns = *self.thread(call.thread).deadline_ns.get_or_insert(deadline_ns);
        let on = Awaited::Descriptors { copies, is_restarted: timeout_ns.is_none() };
        (until_ns > self.now_ns).then_some(Handled::Later(Wait { on, until_ns }, Next::Call))
    }

    pub(super) fn epoll_wait(&mut self, call: &Call) -> CallResult {
        if call.arguments[2] as i32 <= 0 {
            return Err(Errno::EINVAL.into());
        }
        let copies = vec![(self.copy(call, call.arguments[0])?, PollFlags::POLLIN)];
        if !readiness(copies.iter())?[0].is_empty() {
            if self.connections.has_unread_error() {
                self.note_refusal("EPOLLERR after a reset");
            }
            return Ok(Handled::NATIVELY);
        }
        let timeout_ns = milliseconds(call.arguments[3]);
        Ok(self.until_timeout(call, copies, timeout_ns).unwrap_or(Handled::returns(0)))
    }

    pub(super) fn poll(&mut self, call: &Call, name: Sysno) -> CallResult {
        let [address, count, timeout, ..] = call.arguments;
        let timeout_ns = match name {
            Sysno::poll => milliseconds(timeout),
            _ => call.memory.time_ns(timeout, 1)?,
        };
        if count > DESCRIPTORS_MAX {
            return Err(Errno::EINVAL.into());
        }
        // A `pollfd` is a descriptor (4 bytes), the wanted events (2), and the result (2).
        let mut entries = call.memory.words(address, count as usize)?;
        let (mut copies, mut positions) = (Copies::new(), Vec::new());
        for (position, entry) in entries.iter_mut().enumerate() {
            *entry &= u64::MAX >> 16;
            let wanted = PollFlags::from_bits_retain((*entry >> 32) as i16);
            match self.copy(call, *entry) {
                Ok(copy) => {
                    copies.push((copy, wanted));
                    positions.push(position);
                }
                Err(CallError::Errno(_)) if (*entry as i32) < 0 => {}
                Err(CallError::Errno(_)) => *entry |= (libc::POLLNVAL as u64) << 48,
                Err(error) => return Err(error),
            }
        }
        for ((position, mut ready), (copy, _)) in
            positions.into_iter().zip(readiness(copies.iter())?).zip(&copies)
        {
            if ready.contains(PollFlags::POLLHUP)
                && self.connections.broken_ends(&SockRef::from(copy)).is_some()
            {
                ready |= PollFlags::POLLERR;
            }
            entries[position] |= u64::from(ready.bits().cast_unsigned()) << 48;
        }
        let ready = entries.iter().filter(|entry| **entry >> 48 != 0).count();
        if let Some(wait) =
            (ready == 0).then(|| self.until_timeout(call, copies, timeout_ns)).flatten()
        {
            return Ok(wait);
        }
        call.memory.write_words(address, &entries)?;
        Ok(Handled::returns(ready as u64))
    }

    pub(super) fn select(&mut self, call: &Call, unit_ns: u64) -> CallResult {
        let [count, reads, writes, errors, timeout, _] = call.arguments;
        let count = u64::try_from(count as i32).or(Err(Errno::EINVAL))?.min(DESCRIPTORS_MAX);
        let (words, timeout_ns) =
            (count.div_ceil(64) as usize, call.memory.time_ns(timeout, unit_ns)?);
        let sets = [
            (reads, PollFlags::POLLIN),
            (writes, PollFlags::POLLOUT),
            (errors, PollFlags::POLLPRI),
        ];
        let (mut copies, mut bits) = (Copies::new(), Vec::new());
        for (set, (address, wanted)) in sets.into_iter().enumerate().filter(|(_, it)| it.0 != 0) {
            let asked = call.memory.words(address, words)?;
            for descriptor in (0..count).filter(|it| asked[*it as usize / 64] >> (it % 64) & 1 == 1)
            {
                copies.push((self.copy(call, descriptor)?, wanted));
                bits.push((set, descriptor as usize));
            }
        }
        let (mut results, mut ready) = ([(); 3].map(|()| vec![0; words]), 0);
        for ((set, descriptor), events) in bits.into_iter().zip(readiness(copies.iter())?) {
            let failures = [PollFlags::POLLHUP | PollFlags::POLLERR, PollFlags::POLLERR];
            if events.intersects(sets[set].1 | *failures.get(set).unwrap_or(&PollFlags::empty())) {
                results[set][descriptor / 64] |= 1 << (descriptor % 64);
                ready += 1;
            }
        }
        if let Some(wait) =
            (ready == 0).then(|| self.until_timeout(call, copies, timeout_ns)).flatten()
        {
            let thread = self.thread(call.thread);
            thread.remainder = thread.deadline_ns.map(|ns| (timeout, ns, unit_ns));
            return Ok(wait);
        }
        for ((address, _), result) in sets.iter().zip(&results) {
            call.memory.write_words(*address, result)?;
        }
        if let (Some(deadline_ns), Some(ns)) = (self.thread(call.thread).deadline_ns, timeout_ns) {
            let left_ns = deadline_ns.saturating_sub(self.now_ns).min(ns);
            let _ = call.memory.write_time(timeout, left_ns, unit_ns);
        }
        Ok(Handled::returns(ready))
    }

    /// Waits for descriptors of which none is ready; nothing once the call's time is over.
    fn until_timeout(
        &mut self,
        call: &Call,
        copies: Copies,
        timeout_ns: Option<u64>,
    ) -> Option<Handled> {
        let (now_ns, thread) = (self.now_ns, self.thread(call.thread));
        let least_ns =
            (thread.busy_calls.saturating_sub(BUSY_CALLS_MAX).pow(2) * 1000).min(BUSY_WAIT_NS_MAX);
        let deadline_ns = timeout_ns.map_or(NEVER, |ns| now_ns.saturating_add(ns.max(least_ns)));
        let until_ns = *thread.deadline_ns.get_or_insert(deadline_ns);
        let on = Awaited::Descriptors { copies, is_restarted: false };
        if timeout_ns != Some(0) {
            thread.busy_calls = 0;
        }
        (until_ns > now_ns).then_some(Handled::Later(Wait { on, until_ns }, Next::Call))
    }
}

/// A negative timeout is none.
fn milliseconds(argument: u64) -> Option<u64> {
    u64::try_from(argument as i32).ok().map(|ms| ms * 1_000_000)
}

fn flags_of(descriptor: &impl AsFd) -> Result<OFlag, Errno> {
    fcntl(descriptor, FcntlArg::F_GETFL).map(OFlag::from_bits_retain)
}

pub(super) fn is_writable(descriptor: &impl AsFd) -> Result<bool, Errno> {
    Ok(flags_of(descriptor)? & OFlag::O_ACCMODE != OFlag::O_RDONLY)
}

pub(super) fn may_block(call: &Call, name: Sysno, descriptor: &impl AsFd) -> Result<bool, Errno> {
    let flags = match name {
        Sysno::recvfrom | Sysno::sendto => call.arguments[3],
        Sysno::recvmsg | Sysno::sendmsg => call.arguments[2],
        _ => 0,
    };
    let mode = flags_of(descriptor)?;
    let is_wrong_end = matches!(
        (name, mode & OFlag::O_ACCMODE),
        (Sysno::read | Sysno::readv, OFlag::O_WRONLY)
            | (Sysno::write | Sysno::writev, OFlag::O_RDONLY)
    );
    Ok(flags as i32 & libc::MSG_DONTWAIT == 0 && !mode.contains(OFlag::O_NONBLOCK) && !is_wrong_end)
}

/// The address and the length of each buffer of a read or a write.
pub(super) fn buffers(call: &Call, name: Sysno) -> Result<Vec<[u64; 2]>, Errno> {
    let [_, address, length, ..] = call.arguments;
    match name {
        Sysno::read | Sysno::write | Sysno::pread64 | Sysno::pwrite64 => {
            Ok(vec![[address, length]])
        }
        _ if length > libc::UIO_MAXIOV as u64 => Err(Errno::EINVAL),
        _ => Ok(call.memory.words(address, 2 * length as usize)?.as_chunks().0.to_vec()),
    }
}

fn offset(call: &Call, name: Sysno) -> Option<u64> {
    matches!(name, Sysno::pread64 | Sysno::preadv | Sysno::pwrite64 | Sysno::pwritev)
        .then_some(call.arguments[3])
}

/// Appends what a call writes, and gives its length.
fn gather(call: &Call, name: Sysno, out: &mut Vec<u8>) -> Result<u64, CallError> {
    let before = out.len();
    for [address, length] in buffers(call, name)? {
        if out.len().saturating_add(length as usize) > OUTPUT_BYTES_MAX {
            return Err(unsupported("more than 64 MiB of output at one moment"));
        }
        out.extend(call.memory.read(address, length as usize)?);
    }
    Ok((out.len() - before) as u64)
}

/// The arguments of any call that sends or receives.
pub(super) struct Message {
    pub(super) buffers: Vec<[u64; 2]>,
    pub(super) flags: i32,
    /// Where the other side's address is, and its length or where that is.
    pub(super) address: [u64; 2],
    pub(super) has_control: bool,
}

impl Message {
    pub(super) fn of(call: &Call, name: Sysno) -> Result<Self, Errno> {
        let [descriptor, b, c, d, e, f] = call.arguments;
        Ok(match name {
            Sysno::sendto | Sysno::recvfrom => {
                Self { buffers: vec![[b, c]], flags: d as i32, address: [e, f], has_control: false }
            }
            Sysno::sendmsg | Sysno::recvmsg => {
                // A `msghdr` begins with the address, its length, the buffers and their number.
                let header = call.memory.words(b, 6)?;
                let vector =
                    Call { arguments: [descriptor, header[2], header[3], 0, 0, 0], ..*call };
                let length =
                    if name == Sysno::sendmsg { u64::from(header[1] as u32) } else { b + 8 };
                Self {
                    buffers: buffers(&vector, Sysno::readv)?,
                    flags: c as i32,
                    address: [header[0], length],
                    has_control: header[5] != 0,
                }
            }
            _ => Self {
                buffers: buffers(call, name)?,
                flags: 0,
                address: [0, 0],
                has_control: false,
            },
        })
    }
}

/// The flag is shared with the program, which does not run meanwhile.
pub(super) fn without_blocking<T>(
    copy: &OwnedFd,
    work: impl FnOnce() -> Result<T, CallError>,
) -> Result<T, CallError> {
    let flags = flags_of(copy)?;
    fcntl(copy, FcntlArg::F_SETFL(flags | OFlag::O_NONBLOCK))?;
    let result = work();
    fcntl(copy, FcntlArg::F_SETFL(flags)).map_err(MachineError::from)?;
    result
}
