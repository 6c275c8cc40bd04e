//! Calls on streams that block until all their bytes have moved: writes, `sendfile`, and reads with
//! `MSG_WAITALL`. The tracer moves the bytes, and handles the call again whenever more can move.

use super::descriptors::{Message, may_block, without_blocking};
use super::state::{Call, CallError, CallResult, Handled, Program};
use nix::errno::Errno;
use nix::poll::PollFlags;
use nix::sys::stat::fstat;
use nix::unistd::{read, write};
use socket2::{SockRef, Type};
use std::fs::File;
use std::io::{Seek, SeekFrom};
use std::os::fd::OwnedFd;
use std::os::unix::fs::FileExt;
use syscalls::Sysno;

const CHUNK_BYTES: u64 = 64 << 10;

fn is_stream(copy: &OwnedFd) -> bool {
    fstat(copy).is_ok_and(|it| it.st_mode & libc::S_IFMT == libc::S_IFIFO)
        || SockRef::from(copy).r#type().is_ok_and(|it| it == Type::STREAM)
}

/// The address and the length of the chunk that follows so many bytes.
fn next_chunk(buffers: &[[u64; 2]], mut done: u64) -> Option<(u64, usize)> {
    buffers.iter().find_map(|[address, length]| {
        let skipped = done.min(*length);
        done -= skipped;
        (skipped < *length)
            .then(|| (address + skipped, (length - skipped).min(CHUNK_BYTES) as usize))
    })
}

impl Program {
    /// Nothing if the kernel writes it in one piece, or has to see its control data.
    pub(super) fn write_whole(
        &mut self,
        call: &Call,
        name: Sysno,
        copy: &OwnedFd,
    ) -> Option<CallResult> {
        let Message { buffers, has_control, .. } = Message::of(call, name).ok()?;
        let is_positioned = matches!(name, Sysno::pwrite64 | Sysno::pwritev);
        next_chunk(&buffers, libc::PIPE_BUF as u64)
            .filter(|_| !has_control && !is_positioned && is_stream(copy))?;
        Some(self.transfer(call, name, (copy, PollFlags::POLLOUT), |done| {
            let Some((address, length)) = next_chunk(&buffers, done) else { return Ok(0) };
            Ok(write(copy, &call.memory.read(address, length)?)?)
        }))
    }

    /// Nothing unless the call waits for all its bytes.
    pub(super) fn read_whole(
        &mut self,
        call: &Call,
        name: Sysno,
        copy: &OwnedFd,
    ) -> Option<CallResult> {
        let Message { buffers, flags, has_control, address } = Message::of(call, name).ok()?;
        if flags & (libc::MSG_WAITALL | libc::MSG_PEEK) != libc::MSG_WAITALL
            || has_control
            || !is_stream(copy)
        {
            return None;
        }
        if address[0] != 0 {
            call.memory.write(address[1], &[0; 4]).ok()?;
        }
        Some(self.transfer(call, name, (copy, PollFlags::POLLIN), |done| {
            let Some((address, length)) = next_chunk(&buffers, done) else { return Ok(0) };
            let mut bytes = vec![0; length];
            let length = read(copy, &mut bytes)?;
            Ok(call.memory.write(address, &bytes[..length]).map(|()| length)?)
        }))
    }

    pub(super) fn send_file(&mut self, call: &Call) -> CallResult {
        let [output, input, offset, count, ..] = call.arguments;
        let (output, mut input) = (self.copy(call, output)?, File::from(self.copy(call, input)?));
        if !is_stream(&output)
            || self.standard_output(&fstat(&output)?).is_some()
            || !input.metadata()?.is_file()
        {
            return self.refuse("sendfile, except from a file to a stream", Errno::ENOSYS);
        }
        let mut position =
            if offset == 0 { input.stream_position()? } else { call.memory.word(offset)? };
        let left = count - self.thread(call.thread).transferred;
        self.check_readable(input.try_clone()?.into(), Some(position), left)?;
        self.transfer(call, Sysno::sendfile, (&output, PollFlags::POLLOUT), |done| {
            let mut bytes = vec![0; (count - done).min(CHUNK_BYTES) as usize];
            let length = input.read_at(&mut bytes, position)?;
            let written = write(&output, &bytes[..length])?;
            position += written as u64;
            if offset == 0 {
                input.seek(SeekFrom::Start(position))?;
            }
            Ok(call.memory.write_words(offset, &[position]).map(|()| written)?)
        })
    }

    /// `move_chunk` gets the number of bytes that have moved, and returns 0 at the end.
    fn transfer(
        &mut self,
        call: &Call,
        name: Sysno,
        (copy, direction): (&OwnedFd, PollFlags),
        mut move_chunk: impl FnMut(u64) -> Result<usize, CallError>,
    ) -> CallResult {
        let thread = self.thread(call.thread);
        let ended = without_blocking(copy, || {
            while let length @ 1.. = move_chunk(thread.transferred)? {
                thread.transferred += length as u64;
            }
            Ok(())
        });
        thread.busy_calls = 0;
        let done = thread.transferred;
        if matches!(ended, Err(CallError::Errno(Errno::EAGAIN)))
            && may_block(call, name, copy)?
            && let Some(wait) = self.until_ready(call, vec![(copy.try_clone()?, direction)])
        {
            return Ok(wait);
        }
        match ended {
            // The kernel also sends `SIGPIPE`.
            Err(CallError::Errno(Errno::EPIPE)) if done == 0 => Ok(Handled::NATIVELY),
            Err(CallError::Errno(_)) if done > 0 => Ok(Handled::returns(done)),
            ended => ended.map(|()| Handled::returns(done)),
        }
    }
}
