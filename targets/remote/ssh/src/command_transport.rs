//! A host behind a command's standard input and output: the system's `ssh`, or one of the user's,
//! such as `docker exec -i HOST`.

use super::control_socket::ControlSocket;
use super::progress::Upload;
use super::transport::{Transport, Tunnel};
use std::io::{self, Read};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use targets_core::threads;

/// So much is read of what a script prints.
const OUTPUT_BYTES_MAX: u64 = 1 << 20;

/// No prompt, no unknown host key, and none of the forwardings that the configuration has for
/// people.
const SSH_OPTIONS: [&str; 9] = [
    "-T",
    "-oBatchMode=yes",
    "-oStrictHostKeyChecking=yes",
    "-oConnectTimeout=10",
    "-oServerAliveInterval=5",
    "-oRemoteCommand=none",
    "-oForwardAgent=no",
    "-oForwardX11=no",
    "-oClearAllForwardings=yes",
];

pub(super) struct CommandTransport {
    words: Vec<String>,
    directory: Option<PathBuf>,
}

impl CommandTransport {
    /// `{host}` in the words stands for the host's name.
    pub(super) fn new(words: &[String], name: &str, directory: Option<PathBuf>) -> Self {
        Self { words: words.iter().map(|word| word.replace("{host}", name)).collect(), directory }
    }

    pub(super) fn ssh(name: &str, options: &[String]) -> Self {
        let ours = ["ssh"].into_iter().chain(SSH_OPTIONS);
        let words = ours.chain(options.iter().map(String::as_str)).chain(["--", name]);
        Self { words: words.map(str::to_owned).collect(), directory: None }
    }

    fn command(&self, options: &[String], script: &str) -> io::Result<Command> {
        let (program, arguments) = self.words.split_first().ok_or(io::ErrorKind::InvalidInput)?;
        let mut command = Command::new(program);
        if let Some(directory) = &self.directory {
            // Without it, a relative path must not select a file of the current directory.
            command.current_dir(if directory.is_dir() { directory } else { Path::new("/") });
        }
        // Ctrl-C must not reach it: the run still has to heal.
        command.args(options).args(arguments).args(["sh", "-c"]).process_group(0);
        // ssh hands its arguments to the user's shell as one text.
        match Path::new(program).ends_with("ssh") {
            true => command.arg(&*shlex::try_quote(script).map_err(io::Error::other)?),
            false => command.arg(script),
        };
        Ok(command)
    }

    fn cannot_start(&self, error: &io::Error) -> io::Error {
        io::Error::other(format!("{} cannot be started: {error}", self.words[0]))
    }
}

impl Transport for CommandTransport {
    fn run(&self, script: &str, mut input: &Upload<'_>) -> io::Result<(String, String)> {
        let mut command = self.command(&[], script)?;
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().map_err(|error| self.cannot_start(&error))?;
        let (stdin, stdout, stderr) =
            (child.stdin.take(), child.stdout.take(), child.stderr.take());
        let printed = std::thread::scope(|scope| {
            // A script that ends early says why on standard error.
            scope.spawn(move || stdin.map(|mut stdin| io::copy(&mut input, &mut stdin)));
            let complaint = scope.spawn(move || read_text(stderr));
            (read_text(stdout), complaint.join().unwrap_or_default())
        });
        child.wait()?;
        Ok(printed)
    }

    fn start(self: Box<Self>, script: &str, tunnel: Option<Tunnel>) -> io::Result<UnixStream> {
        let control = tunnel.as_ref().map(|_| ControlSocket::create()).transpose()?;
        let options = control.as_ref().map_or_default(ControlSocket::master_options);
        let (near, far) = UnixStream::pair()?;
        let mut command = self.command(&options, script)?;
        command.stdin(OwnedFd::from(far.try_clone()?)).stdout(OwnedFd::from(far.try_clone()?));
        let child = command.stderr(OwnedFd::from(far)).spawn();
        let mut child = child.map_err(|error| self.cannot_start(&error))?;
        if let Some((control, tunnel)) = control.zip(tunnel)
            && let Err(error) = control.forward(&self.words[0], &mut child, tunnel)
        {
            let _ = child.kill().and_then(|()| child.wait());
            return Err(error);
        }
        threads::try_spawn("transport", move || drop(child.wait()))?;
        Ok(near)
    }
}

fn read_text(stream: Option<impl Read>) -> String {
    let mut bytes = Vec::new();
    // What came before an error is still worth showing.
    let _ = stream.map(|stream| stream.take(OUTPUT_BYTES_MAX).read_to_end(&mut bytes));
    String::from_utf8_lossy(&bytes).into_owned()
}
