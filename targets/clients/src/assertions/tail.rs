//! Reads a file of assertions as it grows, and again from its start if a writer replaced its text.

use super::records::{Findings, Lines};
use std::fs::File;
use std::os::unix::fs::FileExt;

/// How many of the last bytes are compared to notice that the text was replaced.
const COMPARED_BYTES: usize = 4096;

/// The most that is read at a time, so that a writer that never stops cannot hold up a run.
const READ_BYTES_MAX: u64 = 1 << 30;

#[derive(Debug, Default)]
pub struct Tail {
    offset: u64,
    /// The bytes before `offset`.
    last: Vec<u8>,
    lines: Lines,
}

impl Tail {
    pub fn read(&mut self, file: &File, findings: &mut Findings) {
        let mut buffer = [0; COMPARED_BYTES];
        let known = &mut buffer[..self.last.len()];
        let reread = file.read_exact_at(known, self.offset - self.last.len() as u64);
        if reread.is_err() || *known != *self.last {
            self.finish(findings);
        }
        let end = self.offset + READ_BYTES_MAX;
        while self.offset < end {
            let bytes = match file.read_at(&mut buffer, self.offset) {
                Ok(0) => return,
                Ok(length) => &buffer[..length],
                Err(error) => {
                    return findings.note_unchecked(&format!("assertions cannot be read: {error}"));
                }
            };
            self.lines.push(bytes, |line| _ = findings.read_line(line));
            self.offset += bytes.len() as u64;
            self.last.extend_from_slice(bytes);
            self.last.drain(..self.last.len().saturating_sub(COMPARED_BYTES));
        }
        findings.note_unchecked("assertions are written faster than they can be read");
    }

    /// Reads a last line without a newline, and starts over.
    pub fn finish(&mut self, findings: &mut Findings) {
        self.lines.flush(|line| _ = findings.read_line(line));
        *self = Self::default();
    }
}
