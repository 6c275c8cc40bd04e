//! Shows the progress of a slow step on a host, such as the copy of this program.

use std::io::{self, Read, Write};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::{Duration, Instant};

const REPORT_EVERY: Duration = Duration::from_secs(5);

/// The input of a script, which counts how much of it has been sent.
pub(super) struct Upload<'a> {
    bytes: &'a [u8],
    sent: AtomicUsize,
}

impl<'a> Upload<'a> {
    pub(super) fn new(bytes: &'a [u8]) -> Self {
        Self { bytes, sent: AtomicUsize::new(0) }
    }

    /// Prints the state on standard error every few seconds, until `step` returns.
    pub(super) fn report_during<T>(&self, host: &str, step: impl FnOnce() -> T) -> T {
        std::thread::scope(|scope| {
            let ((_running, ended), began) = (channel::<()>(), Instant::now());
            scope.spawn(move || {
                while ended.recv_timeout(REPORT_EVERY) == Err(RecvTimeoutError::Timeout) {
                    let seconds = began.elapsed().as_secs();
                    let _ = writeln!(io::stderr(), "{host}: {} ({seconds} s)", self.state());
                }
            });
            step()
        })
    }

    fn state(&self) -> String {
        match (self.sent.load(Ordering::Relaxed) * 100).checked_div(self.bytes.len()) {
            None => "waiting for the host".to_owned(),
            Some(100) => "waiting for the host to unpack and verify the agent".to_owned(),
            Some(percent) => format!("copying the agent: {percent}%"),
        }
    }
}

impl Read for &Upload<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = (&self.bytes[self.sent.load(Ordering::Relaxed)..]).read(buffer)?;
        self.sent.fetch_add(length, Ordering::Relaxed);
        Ok(length)
    }
}

#[cfg(test)]
mod tests {
    use super::Upload;
    use std::io::Read;

    #[test]
    fn the_state_follows_the_bytes_that_were_sent() {
        let mut upload = &Upload::new(b"abcd");
        upload.read_exact(&mut [0]).unwrap();
        assert_eq!(upload.state(), "copying the agent: 25%");
        assert_eq!(std::io::read_to_string(upload).unwrap(), "bcd");
        assert!(upload.state().contains("unpack"));
    }
}
