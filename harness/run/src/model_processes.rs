//! The processes of a model program: one for each thread that searches.

use checkers_linearizable::program::Transport;
use nix::errno::Errno;
use nix::fcntl::{FcntlArg, OFlag, fcntl};
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use parking_lot::{Mutex, MutexGuard};
use std::io::{self, BufRead, BufReader, Read, Write};
use std::os::fd::{AsFd, BorrowedFd};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStderr, ChildStdin, ChildStdout, Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};
use targets_linux::process_stat::ProcessStat;
use tempfile::TempDir;

/// A command such as `go run` compiles the program before its first answer.
const FIRST_ANSWER_WITHIN: Duration = Duration::from_secs(60);
const ANSWER_WITHIN: Duration = Duration::from_secs(10);
const ANSWER_BYTES_MAX: usize = 4 << 20;
/// Much more is kept than is shown, so that a secret is still whole when it is masked.
const ERROR_BYTES_KEPT: usize = 16 << 10;
const ERROR_CHARS_SHOWN: usize = 300;

#[derive(Debug, thiserror::Error)]
enum ProcessError {
    #[error("cannot be started: {0}: {1}")]
    Start(String, io::Error),
    #[error("cannot be reached: {0}")]
    Io(#[from] io::Error),
    #[error("ended with {0}")]
    Exited(ExitStatus),
    #[error("did not answer within {0:?}")]
    Timeout(Duration),
    #[error("printed a line of more than 4 MiB")]
    TooLong,
    #[error("printed several lines for one request, beginning with {0:?}")]
    SeveralLines(String),
}

pub struct ModelProcesses {
    words: Vec<String>,
    directory: PathBuf,
    /// No answer is awaited for longer than the whole check may take.
    time_limit: Duration,
    idle: Mutex<Vec<ModelProcess>>,
    /// Of the first process that has failed.
    error_output: Mutex<Option<Vec<u8>>>,
    /// It holds `tribunal_model.py`, since the model's Python need not have the wheel.
    python_path: Option<TempDir>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock()
}

impl ModelProcesses {
    pub fn new(words: Vec<String>, directory: &Path, time_limit: Duration) -> Self {
        let module = include_str!("../../python/tribunal_model.py");
        let python_path = TempDir::with_prefix("tribunal-model-").ok();
        Self {
            words,
            directory: directory.to_owned(),
            time_limit,
            idle: Mutex::default(),
            error_output: Mutex::default(),
            python_path: python_path
                .filter(|it| std::fs::write(it.path().join("tribunal_model.py"), module).is_ok()),
        }
    }

    fn start(&self) -> io::Result<ModelProcess> {
        let mut command = command_in(&self.directory, &self.words)?;
        let inherited = std::env::var_os("PYTHONPATH");
        let paths = inherited.iter().flat_map(std::env::split_paths);
        let paths = paths.chain(self.python_path.iter().map(|it| it.path().to_owned()));
        command.env("PYTHONPATH", std::env::join_paths(paths).map_err(io::Error::other)?);
        // Otherwise, each process would list the elements of a set in another order.
        command.env("PYTHONHASHSEED", "0");
        // A program that also serves earlier releases must not offer them optional requests.
        command.env("TRIBUNAL_MODEL_CALLS", "init step steps describe");
        let mut child =
            command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
        let process = ModelProcess {
            input: child.stdin.take().expect("it is piped"),
            output: BufReader::new(child.stdout.take().expect("it is piped")),
            errors: ErrorOutput { pipe: child.stderr.take(), tail: Vec::new() },
            child,
        };
        fcntl(&process.input, FcntlArg::F_SETFL(OFlag::O_NONBLOCK))?;
        Ok(process)
    }
}

/// A command whose program and arguments are relative to a directory.
pub(crate) fn command_in(directory: &Path, words: &[String]) -> io::Result<Command> {
    let (program, arguments) = words.split_first().ok_or(io::ErrorKind::NotFound)?;
    let mut command =
        Command::new(if program.contains('/') { directory.join(program) } else { program.into() });
    command.args(arguments).current_dir(directory);
    targets_linux::descriptor_limit::restore_for(&mut command);
    Ok(command)
}

impl Transport for ModelProcesses {
    fn call(&self, request: &str) -> Result<String, Box<dyn std::error::Error + Send + Sync>> {
        let idle = lock(&self.idle).pop();
        let patience = if idle.is_some() { ANSWER_WITHIN } else { FIRST_ANSWER_WITHIN };
        let mut process = idle.map_or_else(|| self.start(), Ok).map_err(|error| {
            ProcessError::Start(self.words.first().cloned().unwrap_or_default(), error)
        })?;
        let answer = process.exchange(request, patience.min(self.time_limit));
        match answer {
            Ok(_) => lock(&self.idle).push(process),
            Err(_) => _ = lock(&self.error_output).get_or_insert(process.errors.tail.clone()),
        }
        Ok(answer?)
    }

    fn error_output(&self) -> String {
        let of_last = || Some(lock(&self.idle).last()?.errors.tail.clone());
        let bytes = lock(&self.error_output).take().or_else(of_last).unwrap_or_default();
        let masked = targets_core::secrets::mask_quoted(&String::from_utf8_lossy(&bytes));
        let text = Vec::from_iter(masked.split_whitespace()).join(" ");
        text.chars().skip(text.chars().count().saturating_sub(ERROR_CHARS_SHOWN)).collect()
    }
}

struct ModelProcess {
    child: Child,
    input: ChildStdin,
    output: BufReader<ChildStdout>,
    errors: ErrorOutput,
}

struct ErrorOutput {
    /// Nothing once it has ended.
    pipe: Option<ChildStderr>,
    tail: Vec<u8>,
}

impl ErrorOutput {
    /// Reads it until another pipe is ready, and returns false if the deadline comes first.
    fn read_until_ready(
        &mut self,
        other: BorrowedFd<'_>,
        flags: PollFlags,
        deadline: Instant,
    ) -> io::Result<bool> {
        while let Some(left) = deadline.checked_duration_since(Instant::now()) {
            let mut pipes = vec![PollFd::new(other, flags)];
            pipes.extend(self.pipe.iter().map(|it| PollFd::new(it.as_fd(), PollFlags::POLLIN)));
            match poll(&mut pipes, PollTimeout::try_from(left).unwrap_or(PollTimeout::MAX)) {
                Ok(0) | Err(Errno::EINTR) => continue,
                result => result?,
            };
            let has_output = pipes.get(1).and_then(PollFd::any) == Some(true);
            let Some(pipe) = self.pipe.as_mut().filter(|_| has_output) else { return Ok(true) };
            let mut buffer = [0; 4096];
            match pipe.read(&mut buffer)? {
                0 => self.pipe = None,
                length => self.tail.extend(&buffer[..length]),
            }
            self.tail.drain(..self.tail.len().saturating_sub(ERROR_BYTES_KEPT));
        }
        Ok(false)
    }
}

impl ModelProcess {
    fn exchange(&mut self, request: &str, patience: Duration) -> Result<String, ProcessError> {
        let (deadline, line) = (Instant::now() + patience, format!("{request}\n"));
        let (mut unsent, mut answer) = (line.as_bytes(), Vec::new());
        while !unsent.is_empty() {
            match self.input.write(unsent) {
                Ok(length) => unsent = &unsent[length..],
                Err(error)
                    if error.kind() == io::ErrorKind::WouldBlock
                        && self.errors.read_until_ready(
                            self.input.as_fd(),
                            PollFlags::POLLOUT,
                            deadline,
                        )? => {}
                // Reading tells whether it has exited or hangs.
                Err(_) => break,
            }
        }
        while self.errors.read_until_ready(
            self.output.get_ref().as_fd(),
            PollFlags::POLLIN,
            deadline,
        )? {
            let bytes = self.output.fill_buf()?;
            let (length, end) = (bytes.len(), bytes.iter().position(|it| *it == b'\n'));
            answer.extend(&bytes[..end.unwrap_or(length)]);
            self.output.consume(length);
            let text = || String::from_utf8_lossy(&answer).into_owned();
            match end {
                _ if answer.len() > ANSWER_BYTES_MAX => return Err(ProcessError::TooLong),
                Some(end) if end + 1 == length => return Ok(text()),
                Some(_) => return Err(ProcessError::SeveralLines(format!("{:.80}", text()))),
                None if length > 0 => {}
                None => match self.child.try_wait()? {
                    Some(status) => {
                        let pipe = self.output.get_ref().as_fd();
                        self.errors.read_until_ready(pipe, PollFlags::POLLIN, deadline)?;
                        return Err(ProcessError::Exited(status));
                    }
                    None => std::thread::sleep(Duration::from_millis(1)),
                },
            }
        }
        kill_descendants(self.child.id());
        Err(ProcessError::Timeout(patience))
    }
}

impl Drop for ModelProcess {
    fn drop(&mut self) {
        let _ = self.child.kill().and_then(|()| self.child.wait());
    }
}

/// A model that hangs behind a wrapper would not notice the end of its input. It has no process
/// group of its own, so that Ctrl-C reaches it.
fn kill_descendants(parent: u32) {
    // Otherwise `/proc` has the ids of an outer namespace, and the end of this one kills them.
    if std::fs::read_link("/proc/self").ok() != Some(std::process::id().to_string().into()) {
        return;
    }
    for entry in std::fs::read_dir("/proc").into_iter().flatten().flatten() {
        if let Ok(pid) = entry.file_name().to_string_lossy().parse::<u32>()
            && ProcessStat::read(&entry.path())
                .is_some_and(|it| i64::from(it.parent) == i64::from(parent))
        {
            kill_descendants(pid);
            let _ = kill(Pid::from_raw(pid.cast_signed()), Signal::SIGKILL);
        }
    }
}
