//! What external programs leave of a simulated run, beside its history.

use std::collections::BTreeSet;
use std::time::Duration;

/// Only the end of a longer log is kept: between half of this and all of it.
const LOG_BYTES_MAX: usize = 16 << 20;

/// The line that stands in a log where output is missing.
pub const LOG_GAP: &str = "[tribunal: output was left out here]";

const TAIL_LINES: usize = 8;
const TAIL_BYTES: usize = 2000;

/// The logs and files of the programs in a simulated world.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ProgramOutput {
    /// Why a program could not be simulated, and what to do.
    pub failure: Option<String>,
    /// The standard error of each node. A line begins with its virtual time.
    pub logs: Vec<String>,
    /// The output of client programs and of commands, if the nodes are servers.
    pub clients_log: String,
    /// The executables that ran, and the files of the system's directory that they opened.
    pub files: BTreeSet<String>,
    /// The system calls, options and files that were refused or had no effect.
    pub refusals: BTreeSet<String>,
    /// Whether the failure is that a node needs something that the simulator lacks.
    pub is_unsupported: bool,
    /// The assertion records of each node, and last those of the clients.
    pub assertions: Vec<Vec<u8>>,
    /// How the child processes of the nodes have ended.
    pub child_exits: crate::child_exits::ChildExits,
}

impl ProgramOutput {
    /// The date that the logs show at this time of the world.
    pub fn unix_us(world_ns: u64) -> i64 {
        (Self::EPOCH_SECONDS * 1_000_000 + world_ns / 1000).cast_signed()
    }

    /// The Unix time at which every world begins: 2030-01-01.
    pub const EPOCH_SECONDS: u64 = 1_893_456_000;

    pub fn new(nodes: usize) -> Self {
        Self {
            logs: vec![String::new(); nodes],
            assertions: vec![Vec::new(); nodes],
            ..Self::default()
        }
    }

    pub fn log(&mut self, node: usize, world_ns: u64, bytes: &[u8]) {
        if bytes.is_empty() {
            return;
        }
        let time = Duration::from_secs(Self::EPOCH_SECONDS) + Duration::from_nanos(world_ns);
        let stamp = (jiff::Timestamp::UNIX_EPOCH + time).strftime("%Y-%m-%dT%H:%M:%S%.6fZ ");
        let (log, stamp) = (&mut self.logs[node], stamp.to_string());
        for line in String::from_utf8_lossy(bytes).split_inclusive('\n') {
            if log.is_empty() || log.ends_with('\n') {
                log.push_str(&stamp);
            }
            log.push_str(line);
            if log.len() > LOG_BYTES_MAX {
                let from = log.floor_char_boundary(log.len() - LOG_BYTES_MAX / 2);
                // The rest of a line might begin within a secret.
                let from = log[from..].find('\n').map_or(from, |end| from + end + 1);
                log.replace_range(..from, &format!("{LOG_GAP}\n"));
            }
        }
    }

    /// The last lines of a node's log without their times, each after a line break.
    pub fn log_tail(&self, node: usize) -> String {
        let log = &self.logs[node];
        let end = &log[log.floor_char_boundary(log.len().saturating_sub(TAIL_BYTES))..];
        let end = crate::secrets::mask(end);
        let lines = end.lines().map(|line| line.split_once("Z ").map_or(line, |(_, text)| text));
        let lines: Vec<&str> = lines.collect();
        lines[lines.len().saturating_sub(TAIL_LINES)..]
            .iter()
            .flat_map(|it| ["\n", it])
            .collect::<String>()
            .replace('\t', "  ")
    }
}

#[cfg(test)]
mod tests {
    use super::{LOG_BYTES_MAX, ProgramOutput};

    #[test]
    fn a_line_gets_the_time_of_its_beginning_and_a_log_is_bounded() {
        let mut output = ProgramOutput::new(1);
        output.log(0, 1_500_000, b"one\nt");
        output.log(0, 2_000_000, b"wo\n");
        let stamp = "2030-01-01T00:00:00.001500Z";
        assert_eq!(output.logs[0], format!("{stamp} one\n{stamp} two\n"));
        assert_eq!(output.log_tail(0), "\none\ntwo");
        output.log(0, 0, ("é".repeat(LOG_BYTES_MAX) + "\nlast\n").as_bytes());
        assert!(output.logs[0].len() < LOG_BYTES_MAX && output.log_tail(0).ends_with("\nlast"));
    }
}
