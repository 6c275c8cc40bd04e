//! The keeper: a process beside the agent that undoes the faults of a service when the agent ends,
//! however that happens.
//!
//! ```text
//!   agent --what is pending, before each fault--> keeper --end of its input--> undoes it
//!     '---> a record on the disk, for the next agent if the keeper fails too
//! ```
//!
//! It holds back the signals with which a login ends. It also sets the service's clock, so that
//! whoever has bent it is there to set it right.

use super::command::{self, run_script, sudo};
use super::discovery::{accepts, is_alive, state_of};
use super::records::{Pending, Records};
use super::selector::Selector;
use super::units;
use super::words::{say, write_line};
use crate::Running;
use nix::errno::Errno;
use nix::sys::signal::{SigSet, Signal, kill};
use nix::unistd::Pid;
use serde::{Deserialize, Serialize};
use std::io::{self, BufRead, BufReader};
use std::os::unix::process::CommandExt;
use std::process::{Child, ChildStdout, Command, Stdio};
use std::time::{Duration, Instant};
use targets_core::environment::Clock;
use targets_linux::clock::{NodeClocks, Which};
use targets_linux::process_stat::signal_in_order;

/// The end of a login kills what has just been started, so an undo is tried again.
const TRIES: u32 = 3;

const STOPS_WITHIN: Duration = Duration::from_secs(30);
const STARTS_WITHIN: Duration = Duration::from_secs(3);
const COMMAND_WITHIN: Duration = Duration::from_secs(60);

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum KeeperOrder {
    Expect { pending: Box<Pending>, records: Records },
    SetClock { pid: i32, clock: Clock },
    ClockAhead { pid: i32 },
}

/// How far the clock is ahead, if that was asked.
type KeeperAnswer = Result<Option<i64>, String>;

/// The agent's end of a keeper. Dropping it waits until everything is undone.
#[derive(Debug)]
pub(super) struct Keeper {
    child: Child,
    answers: BufReader<ChildStdout>,
}

impl Keeper {
    pub(super) fn start(as_root: bool) -> io::Result<Self> {
        let mut command = Command::new("/proc/self/exe");
        if as_root && !sudo().is_empty() {
            command = Command::new("sudo");
            command.arg("-n").arg(std::env::current_exe()?);
        }
        command.args(["host", "--keep"]).stdin(Stdio::piped()).stdout(Stdio::piped());
        // A signal to the agent's group does not reach it.
        let mut child = command.stderr(Stdio::null()).process_group(0).spawn()?;
        let answers = BufReader::new(child.stdout.take().ok_or(io::ErrorKind::BrokenPipe)?);
        Ok(Self { child, answers })
    }

    pub(super) fn ask(&mut self, order: &KeeperOrder) -> KeeperAnswer {
        let mut line = String::new();
        let told = self.child.stdin.as_ref().is_some_and(|input| write_line(input, order).is_ok());
        let _ = told.then(|| self.answers.read_line(&mut line));
        serde_json::from_slice(line.as_bytes())
            .map_err(|_| "the undo helper has exited, or `sudo -n` refused to start it")?
    }
}

impl Drop for Keeper {
    fn drop(&mut self) {
        // Waiting closes its input.
        let _ = self.child.wait();
    }
}

impl Pending {
    /// Undoes it all, and keeps what could not be.
    pub(super) fn undo(&mut self, running: &Running) -> Result<(), String> {
        let selector = Selector::parse(&running.process)?;
        // A service that was told to shut down may still be doing so.
        let began = Instant::now();
        while self.stopping.iter().any(|pid| is_alive(*pid)) && began.elapsed() < STOPS_WITHIN {
            std::thread::sleep(Duration::from_millis(20));
        }
        self.stopping.clear();
        match selector.processes() {
            Ok(pids) if self.is_paused => signal(&pids, Signal::SIGCONT)?,
            Err(error) if self.is_stopped && error.is_down() => {
                restart(&selector, running)
                    .map_err(|why| format!("the restart command has failed: {why}"))?;
                self.await_start(&selector);
            }
            Err(error) if !error.is_down() => return Err(error.to_string()),
            _ => {}
        }
        self.is_paused = false;
        // `restart` may succeed although the service does not start.
        self.is_stopped = self.is_stopped && selector.processes().is_err();
        while let Some((fault, words)) = self.commands.first_key_value() {
            if let Some((program, arguments)) = words.split_first() {
                let (result, _) =
                    command::run(Command::new(program).args(arguments), COMMAND_WITHIN);
                result.map_err(|why| format!("undoing {fault}: {why}"))?;
            }
            self.commands.pop_first();
        }
        units::start(&self.dependents).map_err(|error| error.to_string())?;
        self.dependents.clear();
        Ok(())
    }

    fn await_start(&self, selector: &Selector) {
        let is_up = || self.address.is_none_or(accepts) && selector.processes().is_ok();
        let began = Instant::now();
        while !is_up() && began.elapsed() < STARTS_WITHIN {
            std::thread::sleep(Duration::from_millis(50));
        }
    }
}

pub(super) fn restart(selector: &Selector, running: &Running) -> Result<(), String> {
    let script = selector.restart(&running.restart).ok_or("`restart` is not set")?;
    run_script(&script).map(drop).map_err(|error| error.to_string())
}

/// Signals processes; those of another user through `sudo`.
pub(super) fn signal(pids: &[i32], signal: Signal) -> Result<(), String> {
    let send = |pid: &&i32| match kill(Pid::from_raw(**pid), signal) {
        Ok(()) => Ok(true),
        Err(Errno::ESRCH) => Ok(false),
        Err(Errno::EPERM) => {
            // Rules for sudo name signals as people do.
            let name = signal.as_str().trim_start_matches("SIG");
            match run_script(&format!("sudo -n kill -{name} {pid}")) {
                Err(error) if state_of(**pid).is_some() => Err(error.to_string()),
                sent => Ok(sent.is_ok()),
            }
        }
        Err(errno) => Err(errno.desc().to_owned()),
    };
    signal_in_order(pids, signal, |pid| format!("/proc/{pid}").into(), send)
}

/// Obeys until its input ends, and then undoes what is pending.
pub fn serve() {
    let ending: SigSet = [Signal::SIGTERM, Signal::SIGHUP, Signal::SIGINT].into_iter().collect();
    // It fails only for an invalid argument.
    let _ = ending.thread_block();
    let (clocks, mut skewed, mut expected) = (NodeClocks::default(), None, None);
    for line in io::stdin().lock().lines().map_while(Result::ok) {
        let answer: KeeperAnswer = match serde_json::from_slice(line.as_bytes()) {
            Ok(KeeperOrder::Expect { pending, records }) => {
                // A full disk must not prevent an undo. The agent has recorded each new fault.
                let _ = records.store(&pending);
                expected = Some((pending, records));
                Ok(None)
            }
            Ok(KeeperOrder::SetClock { pid, clock }) => {
                if skewed.replace(pid) != Some(pid) {
                    clocks.begin();
                }
                clocks
                    .set(Which::Wall, &clock, Some(pid))
                    .map(|()| None)
                    .map_err(|it| it.to_string())
            }
            Ok(KeeperOrder::ClockAhead { pid }) => Ok(clocks.ahead_ns(Which::Wall, pid)),
            Err(error) => Err(error.to_string()),
        };
        say(&answer);
    }
    // Nobody is left who could be told of a failure; the record says it to the next agent.
    let _ = clocks.set(Which::Wall, &Clock::default(), skewed);
    if let Some((mut pending, records)) = expected.filter(|(pending, _)| !pending.is_empty()) {
        let running = pending.running();
        for _ in 0..TRIES {
            if pending.undo(&running).is_ok() {
                break;
            }
            std::thread::sleep(Duration::from_millis(500));
        }
        let _ = records.store(&pending);
    }
}
