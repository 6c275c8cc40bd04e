//! What a node has logged during the run: the output of one that the run has started, or a
//! service's journal, file or command.

use super::command::{self, OUTPUT_BYTES_MAX, sudo};
use super::log_file::{FollowedFile, Gap};
use super::selector::Selector;
use super::units;
use super::words::Service;
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use targets_linux::cluster::{LOG_GAP, LogWatch, log};
use targets_linux::sys::monotonic_ns;

/// Well within the lease, since the agent waits for it.
const COMMAND_WITHIN: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub(super) enum NodeLog {
    /// The output of a node that the agent starts. Its file is masked, and checks need it as it is.
    Output {
        text: Arc<Mutex<Output>>,
        _watch: LogWatch,
    },
    File(FollowedFile),
    Script(String),
    Unknown,
}

/// The end of what a node has printed.
#[derive(Debug, Default)]
pub(super) struct Output {
    bytes: VecDeque<u8>,
    has_gap: bool,
}

impl Output {
    fn add_line(&mut self, line: &[u8]) {
        self.bytes.extend(log::stamp().as_bytes().iter().chain(line).chain(b"\n"));
        let excess = self.bytes.len().saturating_sub(OUTPUT_BYTES_MAX);
        self.bytes.drain(..excess);
        self.has_gap |= excess > 0;
    }

    fn text(&mut self) -> String {
        let marker = if self.has_gap { Gap::TooLarge.marker() } else { String::new() };
        marker + &String::from_utf8_lossy(self.bytes.make_contiguous())
    }
}

/// The path or the script for a service's log: the inventory's, or else that of its unit or
/// container.
pub(super) fn source(service: &Service, pids: &[i32]) -> Option<String> {
    let journal =
        |unit: &str| format!("journalctl -q -o short-iso-precise -u {unit} --since {{start}}");
    service.logs.clone().or_else(|| match Selector::parse(&service.running.process).ok()? {
        Selector::Container(name) => Some(format!("docker logs -t --since {{epoch}} {name}")),
        other => Some(journal(&shlex::try_quote(&units::of_service(&other, pids)?).ok()?)),
    })
}

impl NodeLog {
    /// What a node of the run's own writes to this log from now on.
    pub(super) fn of_own_node(log: &Path) -> Self {
        let text = Arc::new(Mutex::new(Output::default()));
        let shared = Arc::clone(&text);
        let add_line = move |line: &[u8]| shared.lock().add_line(line);
        Self::Output { text, _watch: LogWatch::new(log, add_line) }
    }

    /// What the service logs from now on, or since the boot that followed a power failure.
    pub(super) fn of_service(service: &Service, pids: &[i32]) -> Self {
        let Some(source) = source(service, pids) else { return Self::Unknown };
        let uptime_s = if service.has_rebooted { monotonic_ns() / 1_000_000_000 } else { 0 };
        let now_s = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs();
        let epoch = now_s.saturating_sub(uptime_s);
        if source.starts_with('/') && !source.contains(' ') {
            let mut file = FollowedFile::new(source.into());
            if service.has_rebooted && !pids.is_empty() {
                file.note_missed_start();
            }
            return Self::File(file);
        }
        let script = source.replace("{start}", "@{epoch}").replace("{epoch}", &epoch.to_string());
        Self::Script(match service.logs.is_some() || sudo().is_empty() {
            true => script,
            // Without the right to read it, the journal is merely empty.
            false => format!("{script} 2>/dev/null | grep '' || {}{script}", sudo()),
        })
    }

    /// Saves the new lines of a file before a rotation can remove them.
    pub(super) fn poll(&mut self) {
        if let Self::File(file) = self {
            file.poll();
        }
    }

    /// The end of the log. What is missing is marked, so that no log pattern passes unseen.
    pub(super) fn read(&mut self) -> String {
        let missing = |why: &dyn std::fmt::Display| {
            format!("[tribunal: no log available: {why}]\n{LOG_GAP}\n")
        };
        match self {
            Self::Unknown => missing(&"set `logs` in the inventory"),
            Self::Output { text, .. } => text.lock().text(),
            Self::File(file) => file.read(),
            Self::Script(script) => {
                match command::run(Command::new("sh").args(["-c", script]), COMMAND_WITHIN) {
                    (Err(why), output) => output + "\n" + &missing(&why),
                    (Ok(()), output) if output.len() >= OUTPUT_BYTES_MAX => {
                        format!("{LOG_GAP}\n{output}")
                    }
                    (Ok(()), output) => output,
                }
            }
        }
    }
}
