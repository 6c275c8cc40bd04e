//! What the simulator does to a machine: starts, kills, disk faults and commands.

use super::calls::rewound;
use super::state::{Awaited, Next, Program, Streams};
use super::{isolation, sys};
use crate::virtual_time::wire::{Action, DATA_DIRECTORY, Launch, MachineError, ProcessSpec};
use nix::errno::Errno;
use nix::fcntl::{FcntlArg, OFlag, SealFlag, fcntl};
use nix::sys::memfd::{MFdFlags, memfd_create};
use nix::sys::signal::{Signal, kill};
use nix::sys::stat::fstat;
use nix::unistd::{Pid, getpid, pipe2};
use std::fs::{self, File};
use std::io::{self, Seek};
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::fs::FileExt;
use std::path::Path;
use targets_core::seed::Seed;
use targets_linux::disk::{Damaged, copy_directory};

/// A command can write so much, and this much of the end is reported.
const OUTPUT_BYTES_MAX: u64 = 16 << 20;
const OUTPUT_TAIL_BYTES: u64 = targets_core::inspection::OUTPUT_BYTES_MAX as u64;

impl Program {
    pub(super) fn act(&mut self, action: Action) -> Result<(), MachineError> {
        let data = Path::new(DATA_DIRECTORY);
        match action {
            Action::Launch(launch) => self.launch(&launch)?,
            Action::Reseed(seed) => {
                self.draw_from(Seed(seed));
                self.stalls.iter_mut().for_each(|it| it.reseed(Seed(seed)));
            }
            Action::Kill => self.kill_everything()?,
            Action::PowerOff(survivors) => {
                self.kill_everything()?;
                self.disk.log.lose_power(&survivors)?;
            }
            Action::AskDisk(request) => {
                self.report.disk_reply = Some(self.disk.log.answer(request)?);
            }
            Action::Terminate => {
                self.is_terminating = true;
                self.send_signal(self.node_pids.clone(), Signal::SIGTERM)?;
            }
            Action::Wipe => {
                self.kill_everything()?;
                self.disk.log.write_back();
                // Its configuration goes too, as servers may have rewritten it.
                data.parent().filter(|it| it.exists()).map(fs::remove_dir_all).transpose()?;
            }
            Action::SetDisk(json) => {
                self.disk.set(&serde_json::from_str(&json).map_err(io::Error::other)?);
            }
            Action::Damage { damage, pattern, seed } => {
                self.disk.log.write_back();
                let mut stream = Seed(seed).stream("damage");
                self.damaged = Damaged::apply(&self.disk.log, damage, &pattern, &mut stream)?;
                self.report.damaged = self.damaged.as_ref().map(|it| (it.name.clone(), it.offset));
            }
            Action::Restore => {
                self.disk.log.write_back();
                self.damaged.take().map(Damaged::restore).transpose()?;
            }
            Action::Release { must_fail } => {
                if let Some(scope) = self.held_sync.take().filter(|_| must_fail) {
                    self.disk.log.fail_sync(scope)?;
                }
                for thread in self.threads.values_mut() {
                    let was_held = thread.wait.take_if(|it| matches!(it.on, Awaited::Release));
                    if was_held.is_some() && must_fail {
                        thread.next = Next::Return(-i64::from(libc::EIO));
                    }
                }
            }
            Action::Stall(seed) => {
                self.stalls = seed.map(super::stalls::Stalls::new);
                for thread in self.threads.values_mut() {
                    thread.wait.take_if(|it| matches!(it.on, Awaited::Stall));
                }
            }
            Action::Run { id, process } => self.start_command(id, &process)?,
            Action::Cancel { id } => {
                let command = self.commands.iter().find(|(_, (known, _))| *known == id);
                self.send_signal(command.map(|(pid, _)| -pid), Signal::SIGKILL)?;
            }
            Action::Export(directory) => {
                let files = data.parent().filter(|it| it.exists());
                files
                    .map(|files| copy_directory(files, Path::new(&directory), u64::MAX))
                    .transpose()?;
            }
            Action::Detach => self.detach()?,
        }
        Ok(())
    }

    pub(super) fn kill_everything(&mut self) -> io::Result<()> {
        // Anywhere else, the signal would reach all processes of the user.
        assert_eq!(getpid().as_raw(), 1, "a machine is process 1 of its own namespace");
        let _ = kill(Pid::from_raw(-1), Signal::SIGKILL);
        while matches!(sys::wait_for_any(), Ok(_) | Err(Errno::EINTR)) {}
        self.udp_sockets.clear();
        self.process_cpu_ns.clear();
        self.children.clear();
        self.socket_use.clear();
        self.signal_descriptors.clear();
        self.in_process.stops.clear();
        (self.sockets, self.timers, self.io_contexts) = Default::default();
        for pid in Vec::from_iter(self.commands.keys().copied()) {
            // The wait status of a process that was killed, as it is with its node.
            self.end_command(pid, libc::SIGKILL);
        }
        (self.threads, self.processes, self.unclaimed, self.alarms) = Default::default();
        (self.node_pids, self.is_terminating, self.open_files, self.streams) = Default::default();
        self.held_sync = None;
        self.disk.log.end_mappings()
    }

    fn draw_from(&mut self, seed: Seed) {
        (self.schedule, self.randomness) = (seed.stream("threads"), seed.stream("randomness"));
    }

    fn launch(&mut self, launch: &Launch) -> Result<(), MachineError> {
        self.kill_everything()?;
        self.disk.log.evict_dropped_pages()?;
        isolation::prepare_files(launch, self.file_time())?;
        self.assume_identity(launch)?;
        self.connections.configure(launch);
        self.sync_us = launch.sync_us;
        self.draw_from(Seed(launch.seed));
        let [stdin, stdout, stderr] = [(); 3].map(|()| pipe2(OFlag::O_CLOEXEC));
        let (stdin, stdout, stderr) = (stdin?, stdout?, stderr?);
        fcntl(&stdin.1, FcntlArg::F_SETFL(OFlag::O_NONBLOCK))?;
        fcntl(&stderr.0, FcntlArg::F_SETFL(OFlag::O_NONBLOCK))?;
        let nothing = File::open("/dev/null")?;
        let stdio = match launch.logs_stdout {
            true => [nothing.as_fd(), stderr.1.as_fd(), stderr.1.as_fd()],
            false => [stdin.0.as_fd(), stdout.1.as_fd(), stderr.1.as_fd()],
        };
        for process in &launch.processes {
            self.directory.clone_from(&process.directory);
            let pid = self.start_process(process, stdio)?;
            self.node_pids.push(pid);
        }
        let outputs = [(stdout.0, fstat(stdout.1)?.st_ino), (stderr.0, fstat(stderr.1)?.st_ino)];
        let (stdin_inode, stdin) = (fstat(&stdin.1)?.st_ino, stdin.1.into());
        self.streams = Some(Streams { stdin, stdin_inode, pending: [].into(), outputs });
        Ok(())
    }

    fn start_process(
        &mut self,
        process: &ProcessSpec,
        stdio: [BorrowedFd<'_>; 3],
    ) -> Result<i32, MachineError> {
        let pid = isolation::fork_program(process, stdio)?;
        self.adopt(pid, pid)?;
        sys::trace_everything(pid).map_err(MachineError::refused("ptrace"))?;
        Ok(pid)
    }

    fn start_command(&mut self, id: u64, process: &ProcessSpec) -> Result<(), MachineError> {
        let flags = MFdFlags::MFD_CLOEXEC | MFdFlags::MFD_ALLOW_SEALING;
        let (output, nothing) =
            (File::from(memfd_create("output", flags)?), File::open("/dev/null")?);
        output.set_len(OUTPUT_BYTES_MAX)?;
        fcntl(&output, FcntlArg::F_ADD_SEALS(SealFlag::F_SEAL_GROW))?;
        let pid = self.start_process(process, [nothing.as_fd(), output.as_fd(), output.as_fd()])?;
        self.commands.insert(pid, (id, output));
        Ok(())
    }

    /// Reports the end of a process, if it is a command.
    pub(super) fn end_command(&mut self, pid: i32, status: i32) {
        let Some((id, mut output)) = self.commands.remove(&pid) else { return };
        let length = output.stream_position().unwrap_or(0);
        let mut tail = vec![0; length.min(OUTPUT_TAIL_BYTES) as usize];
        let _ = output.read_exact_at(&mut tail, length.saturating_sub(OUTPUT_TAIL_BYTES));
        self.report.commands.push((id, status, String::from_utf8_lossy(&tail).into()));
    }

    /// Leaves every thread stopped where it is, for a debugger.
    fn detach(&mut self) -> Result<(), MachineError> {
        for (id, thread) in std::mem::take(&mut self.threads) {
            // The call at which it stands must not be executed after all.
            if !matches!(thread.next, Next::Resume(_)) {
                sys::set_registers(id, &rewound(&thread.registers))?;
            }
            sys::detach_stopped(thread.pid, id)?;
        }
        Ok(())
    }
}
