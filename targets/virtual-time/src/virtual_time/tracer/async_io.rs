//! Linux's asynchronous I/O. `io_submit` performs each request before it returns, as Linux does for
//! buffered files, so the disk model sees ordinary writes and syncs.

use super::descriptors::buffers;
use super::state::{
    Awaited, Call, CallError, CallResult, FileProgress, Handled, NEVER, Next, Program, Wait,
};
use super::vdso;
use nix::errno::Errno;
use std::collections::VecDeque;
use std::fs::File;
use std::os::unix::fs::FileExt;
use syscalls::Sysno;

const IOCB_FLAG_RESFD: u64 = 1;

impl Program {
    pub(super) fn create_io_context(&mut self, call: &Call) -> CallResult {
        // libaio takes the id for the address of a ring, and makes a call if it finds none there.
        let id =
            vdso::ZEROES.step_by(8).find(|id| !self.io_contexts.contains_key(&(call.pid, *id)));
        let Some(id) = id else {
            return self.refuse("further contexts of io_setup", Errno::EAGAIN);
        };
        call.memory.write_words(call.arguments[1], &[id])?;
        self.io_contexts.insert((call.pid, id), VecDeque::new());
        Ok(Handled::returns(0))
    }

    pub(super) fn destroy_io_context(&mut self, call: &Call) -> CallResult {
        self.io_contexts.remove(&(call.pid, call.arguments[0])).ok_or(Errno::EINVAL)?;
        self.wake_io_waiters();
        Ok(Handled::returns(0))
    }

    fn completions(&mut self, call: &Call) -> Result<&mut VecDeque<[u64; 4]>, Errno> {
        self.io_contexts.get_mut(&(call.pid, call.arguments[0])).ok_or(Errno::EINVAL)
    }

    fn wake_io_waiters(&mut self) {
        for thread in self.threads.values_mut() {
            thread.wait.take_if(|it| matches!(it.on, Awaited::Completions));
        }
    }

    pub(super) fn submit_io(&mut self, call: &Call) -> CallResult {
        let [_, count, requests, ..] = call.arguments;
        self.completions(call)?;
        while let done = self.thread(call.thread).transferred
            && done < count
        {
            match self.submit_request(call, call.memory.word(requests + 8 * done)?) {
                Ok(None) => {}
                Ok(Some(wait)) => return Ok(Handled::Later(wait, Next::Call)),
                Err(CallError::Errno(_)) if done > 0 => return Ok(Handled::returns(done)),
                Err(error) => return Err(error),
            }
        }
        Ok(Handled::returns(count))
    }

    /// Returns what the thread has to wait for before it continues.
    fn submit_request(&mut self, call: &Call, address: u64) -> Result<Option<Wait>, CallError> {
        let [data, flags, command, buffer, length, offset, _, notification] =
            call.memory.words(address, 8)?[..]
        else {
            unreachable!("eight words were read")
        };
        let (flags, descriptor) = ((flags >> 32) as i32, command >> 32);
        let request = Call { arguments: [descriptor, buffer, length, offset, 0, 0], ..*call };
        let file = File::from(self.copy(call, descriptor)?);
        if flags & libc::RWF_NOWAIT != 0 {
            return Err(Errno::EOPNOTSUPP.into());
        }
        let handled = match command as u16 {
            _ if nix::sys::stat::fstat(&file)?.st_dev != self.device => Ok(Handled::NATIVELY),
            0 => self.read_at(&request, Sysno::pread64, &file),
            1 => self.write(&request, Sysno::pwrite64, flags),
            2 | 3 => self.sync_file(&request),
            7 => self.read_at(&request, Sysno::preadv, &file),
            8 => self.write(&request, Sysno::pwritev, flags),
            _ => Ok(Handled::NATIVELY),
        };
        let (result, wait) = match handled {
            Ok(Handled::Now(Next::Return(result))) => (result, None),
            Ok(Handled::Later(wait, Next::Return(result))) => (result, Some(wait)),
            Ok(Handled::Later(wait, _)) => return Ok(Some(wait)),
            Ok(Handled::Now(_)) if length == 0 && command as u16 <= 1 => (0, None),
            Ok(Handled::Now(_)) => {
                return self.refuse("io_submit, except on data files", Errno::EINVAL);
            }
            Err(CallError::Errno(errno)) => (-(errno as i64), None),
            Err(error) => return Err(error),
        };
        if notification & IOCB_FLAG_RESFD != 0 {
            nix::unistd::write(self.copy(call, notification >> 32)?, &1_u64.to_le_bytes())?;
        }
        self.completions(call)?.push_back([data, address, result.cast_unsigned(), 0]);
        self.wake_io_waiters();
        let thread = self.thread(call.thread);
        (thread.transferred, thread.file_progress) = (thread.transferred + 1, FileProgress::Begun);
        Ok(wait)
    }

    fn read_at(&self, request: &Call, name: Sysno, file: &File) -> CallResult {
        let mut position = request.arguments[3];
        for [address, length] in buffers(request, name)? {
            let length = length.min(file.metadata()?.len().saturating_sub(position));
            self.check_readable(file.try_clone()?.into(), Some(position), length)?;
            let mut bytes = vec![0; length as usize];
            file.read_exact_at(&mut bytes, position)?;
            request.memory.write(address, &bytes)?;
            position += length;
        }
        Ok(Handled::returns(position - request.arguments[3]))
    }

    pub(super) fn await_io(&mut self, call: &Call) -> CallResult {
        let ([_, least, most, events, timeout, _], now_ns) = (call.arguments, self.now_ns);
        let deadline_ns =
            call.memory.time_ns(timeout, 1)?.map_or(NEVER, |ns| now_ns.saturating_add(ns));
        let until_ns = *self.thread(call.thread).deadline_ns.get_or_insert(deadline_ns);
        let completions = self.completions(call)?;
        if completions.len() < least as usize && until_ns > now_ns {
            self.thread(call.thread).busy_calls = 0;
            return Ok(Handled::Later(Wait { on: Awaited::Completions, until_ns }, Next::Call));
        }
        let taken = Vec::from_iter(completions.drain(..completions.len().min(most as usize)));
        call.memory.write_words(events, taken.as_flattened())?;
        Ok(Handled::returns(taken.len() as u64))
    }
}
