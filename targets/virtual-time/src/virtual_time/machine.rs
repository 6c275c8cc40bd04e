//! The simulator's end of a machine.

use super::wire::{self, FileEvent, MachineError, Reply, Report, Step};
use std::io::BufReader;
use std::os::unix::process::CommandExt;
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};

pub(super) const FLAG: &str = "--sim-machine";

/// Dropping it ends every process in it.
#[derive(Debug)]
pub(crate) struct Machine {
    process: Child,
    orders: Option<ChildStdin>,
    reports: BufReader<ChildStdout>,
}

impl Machine {
    /// It dies with the calling thread.
    pub(crate) fn start() -> Result<Self, MachineError> {
        let mut command = Command::new("/proc/self/exe");
        // Ctrl-C is for the run, which still has to store its history.
        command.arg0("tribunal").arg(FLAG).env_clear().process_group(0);
        let mut process = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
        let reports = BufReader::new(process.stdout.take().expect("it is piped"));
        Ok(Self { orders: process.stdin.take(), process, reports })
    }

    /// `is_held` is asked about each event, if the step watches files.
    pub(crate) fn step(
        &mut self,
        step: &Step,
        mut is_held: impl FnMut(FileEvent) -> bool,
    ) -> Result<Report, MachineError> {
        self.send(step);
        loop {
            match wire::receive(&mut self.reports)? {
                Reply::Event(event) => self.send(&is_held(event)),
                Reply::Done(report) => return Ok(*report),
                Reply::Failed(error) => return Err(error),
            }
        }
    }

    fn send(&mut self, message: &impl serde::Serialize) {
        // A machine that could not start has said why, and closed its input.
        let _ = self.orders.as_mut().map(|orders| wire::send(orders, message));
    }

    /// The ids and names of the node's processes, as they are seen from outside.
    pub(crate) fn processes(&self) -> Vec<(u32, String)> {
        let read = |path: String| std::fs::read_to_string(path).unwrap_or_default();
        let children = |pid: u32| {
            let ids = read(format!("/proc/{pid}/task/{pid}/children"));
            Vec::from_iter(ids.split_whitespace().filter_map(|id| id.parse::<u32>().ok()))
        };
        // The only child is the tracer.
        let mut all: Vec<u32> =
            children(self.process.id()).into_iter().flat_map(children).collect();
        let mut visited = 0;
        while let Some(pid) = all.get(visited) {
            all.extend(children(*pid));
            visited += 1;
        }
        let named = |pid| (pid, read(format!("/proc/{pid}/comm")).trim_end().to_owned());
        all.into_iter().map(named).collect()
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        drop(self.orders.take());
        let _ = self.process.wait();
    }
}
