//! The log that people read: a node's recoveries, elections and snapshots.

use crate::protocol::Note;
use std::io::Write;

pub(super) struct EventLog(Box<dyn Write + Send>);

impl EventLog {
    pub(super) fn standard_error() -> Self {
        Self(Box::new(std::io::stderr()))
    }

    /// For nodes that share the standard error of another program.
    pub(super) fn discarded() -> Self {
        Self(Box::new(std::io::sink()))
    }

    pub(super) fn started(&mut self, boot: u64, records: usize) {
        match (boot, records) {
            (1, 0) => self.write("started with an empty data directory"),
            _ => self.write(&format!("recovered from disk: start {boot}, log records: {records}")),
        }
    }

    pub(super) fn note(&mut self, note: &Note) {
        match note {
            Note::Leading { term } => self.write(&format!("became the leader in term {term}")),
            Note::Following { term } => self.write(&format!("stepped down in term {term}")),
            Note::Sometimes { .. } => {}
        }
    }

    pub(super) fn wrote_snapshot(&mut self, bytes: usize) {
        self.write(&format!("replaced its log with a snapshot of {bytes} bytes"));
    }

    /// A single write keeps a kill from tearing the line. A full disk must not crash the node.
    fn write(&mut self, line: &str) {
        let _ = self.0.write_all(format!("{line}\n").as_bytes());
    }
}
