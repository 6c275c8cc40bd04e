//! `signalfd`. The kernel's is readable only for the receiver of the signal, so the tracer could
//! not poll it. A datagram socket stands in, and gets a message when a signal is pending.

use super::descriptors::may_block;
use super::signals::Signals;
use super::state::{Call, CallResult, Handled, Program};
use super::sys::Registers;
use super::vdso::ZEROES;
use nix::errno::Errno;
use nix::poll::PollFlags;
use nix::sys::stat::fstat;
use socket2::{Domain, SockAddr, Socket, Type};
use std::io;
use syscalls::Sysno;

const INFO_BYTES: usize = size_of::<libc::signalfd_siginfo>();

fn name_of(inode: u64) -> io::Result<SockAddr> {
    SockAddr::unix(format!("\0signals {inode}"))
}

/// Returns false if it was closed.
fn make_readable(inode: u64) -> bool {
    let sent = Socket::new(Domain::UNIX, Type::DGRAM.nonblocking(), None)
        .and_then(|it| it.send_to(&[0], &name_of(inode)?));
    !sent.is_err_and(|error| error.kind() == io::ErrorKind::ConnectionRefused)
}

impl Program {
    pub(super) fn set_signal_descriptor(&mut self, call: &Call, flags: u64) -> CallResult {
        let (descriptor, mask) = (call.arguments[0], call.memory.word(call.arguments[1])?);
        if flags as i32 & !(libc::SFD_CLOEXEC | libc::SFD_NONBLOCK) != 0 {
            return Err(Errno::EINVAL.into());
        }
        let handled = if descriptor as i32 == -1 {
            let (orig_rax, rdi, rsi) =
                (libc::SYS_socket as u64, libc::AF_UNIX as u64, flags | libc::SOCK_DGRAM as u64);
            if let Some(new @ 0..) = self.execute_changed(call.thread, |it| Registers {
                orig_rax,
                rdi,
                rsi,
                rdx: 0,
                ..it
            })? {
                let socket = Socket::from(self.copy(call, new.cast_unsigned())?);
                let inode = fstat(&socket)?.st_ino;
                socket.bind(&name_of(inode)?)?;
                self.signal_descriptors.insert(inode, (call.pid, mask));
            }
            Handled::NATIVELY
        } else {
            let inode = fstat(self.copy(call, descriptor)?)?.st_ino;
            *self.signal_descriptors.get_mut(&inode).ok_or(Errno::EINVAL)? = (call.pid, mask);
            Handled::returns(descriptor)
        };
        self.announce_signals(call.pid, Signals::of(call.thread).pending);
        Ok(handled)
    }

    /// One whose owner has ended may have been inherited by any process.
    pub(super) fn announce_signals(&mut self, pid: i32, pending: u64) {
        self.signal_descriptors.retain(|inode, (owner, mask)| {
            let is_meant =
                *mask & pending != 0 && (*owner == pid || !self.processes.contains_key(owner));
            !is_meant || make_readable(*inode)
        });
    }

    /// Takes one signal.
    pub(super) fn read_signal(&mut self, call: &Call, socket: Socket, inode: u64) -> CallResult {
        let ([_, buffer, length, ..], mask) = (call.arguments, self.signal_descriptors[&inode].1);
        if length < INFO_BYTES as u64 {
            return Err(Errno::EINVAL.into());
        }
        self.signal_descriptors.insert(inode, (call.pid, mask));
        while socket.recv_with_flags(&mut [], libc::MSG_DONTWAIT).is_ok() {}
        if Signals::of(call.thread).pending & mask == 0 {
            let blocks = may_block(call, Sysno::read, &socket)?;
            let wait = self.until_ready(call, vec![(socket.into(), PollFlags::POLLIN)]);
            return wait.filter(|_| blocks).ok_or(Errno::EAGAIN.into());
        }
        call.memory.write_words(buffer, &[mask])?;
        let orig_rax = libc::SYS_rt_sigtimedwait as u64;
        self.execute_changed(call.thread, |it| Registers {
            orig_rax,
            rdi: buffer,
            rdx: ZEROES.start,
            r10: 8,
            ..it
        })?;
        let (taken, mut info) = (call.memory.read(buffer, 32)?, [0; INFO_BYTES]);
        // The number and the code; the sender; a child's status; the value, in two widths.
        for (to, from) in [(0, 0..12), (12, 16..24), (40, 24..28), (44, 24..28), (48, 24..32)] {
            info[to..][..from.len()].copy_from_slice(&taken[from]);
        }
        call.memory.write(buffer, &info)?;
        self.announce_signals(call.pid, Signals::of(call.thread).pending);
        Ok(Handled::returns(INFO_BYTES as u64))
    }
}
