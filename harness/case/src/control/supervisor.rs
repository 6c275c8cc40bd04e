//! Runs the command of `tribunal exec`, or stands in for one under `tribunal up`, and ends it with
//! the run.

use super::{
    CommandOrder, Node, Request, Socket, UP_COMMAND, VARIABLE, descendants, forwarding, holding,
    host_ports, variables,
};
use checkers_core::service::test_command::CommandEnd;
use harness_config::CaseSpec;
use nix::sys::signal::{SigSet, Signal, kill};
use nix::unistd::{Pid, getppid};
use serde::{Deserialize, Serialize};
use std::io::{self, IsTerminal, Read, Write};
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::mpsc::{Sender, channel};
use std::time::Duration;
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::{sleep, timeout};

/// The first argument with which this executable is a supervisor.
pub const FLAG: &str = "--supervise";
/// A command gets so long to react to the terminal's Ctrl-C, and again to `SIGTERM`.
const GRACE: Duration = Duration::from_secs(2);
/// The longest wait for the last output, which a slow reader may hold up.
const DRAINED_WITHIN: Duration = Duration::from_secs(5);

#[derive(Debug, Serialize, Deserialize)]
struct Settings {
    socket: Socket,
    forwards: bool,
    parent: u32,
    as_json: bool,
}

/// Dropping it waits until the command is gone, so its connection has to be closed first.
#[derive(Debug)]
pub struct Supervisor {
    process: Child,
    socket: Socket,
}

impl Supervisor {
    /// With `forwards`, the command reaches the nodes through ports on the loopback interface.
    /// Returns nothing if the run has a supervisor: the first process that can starts it, because
    /// only that one is sure to be in the host's network.
    pub fn start(spec: &CaseSpec, run: &Path, forwards: bool) -> io::Result<Option<Self>> {
        let (socket, parent) = (Socket::in_run(run)?, std::process::id());
        let settings = Settings { socket, forwards, parent, as_json: spec.json };
        let program = std::env::current_exe()?;
        match std::os::unix::fs::symlink(&program, settings.socket.directory().join("tribunal")) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => return Ok(None),
            linked => linked?,
        }
        let mut command = Command::new(program);
        command.arg(FLAG).arg(serde_json::to_string(&settings)?);
        command.args(spec.command.iter().map(|it| targets_core::secrets::fill_placeholders(it)));
        if spec.json && spec.command != UP_COMMAND {
            command.stdout(io::stderr());
        }
        targets_linux::descriptor_limit::restore_for(&mut command);
        command.envs(spec.baseline.as_ref().map(|_| ("TRIBUNAL_EXPLORING", "1")));
        // An exploration stores what its runs print, and only `exec.log` has its secrets masked.
        if spec.attempt.is_some() {
            command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        }
        Ok(Some(Self { process: command.spawn()?, socket: settings.socket }))
    }
}

impl Drop for Supervisor {
    fn drop(&mut self) {
        // This also tells one that has not connected yet to give up.
        let _ = std::fs::remove_dir_all(self.socket.directory());
        let _ = self.process.wait();
    }
}

/// The whole life of a supervisor.
pub fn main(settings: &str, words: &[std::ffi::OsString]) -> io::Result<()> {
    let settings: Settings = serde_json::from_str(settings)?;
    nix::sys::prctl::set_child_subreaper(true)?;
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
        // The controller decides what they mean. Unlike a mask, handlers are not inherited.
        let _ignored =
            [SignalKind::interrupt(), SignalKind::terminate(), SignalKind::hangup()].map(signal);
        SigSet::all().thread_unblock()?;
        supervise(&settings, words).await
    })
}

async fn supervise(
    Settings { socket, forwards, parent, as_json }: &Settings,
    words: &[std::ffi::OsString],
) -> io::Result<()> {
    let mut controller = loop {
        match socket.open(&Request::Supervise).await {
            Ok(connection) => break connection,
            Err(_)
                if getppid().as_raw().unsigned_abs() != *parent || !socket.directory().exists() =>
            {
                return Ok(());
            }
            Err(_) => sleep(Duration::from_millis(20)).await,
        }
    };
    let mut nodes: Vec<Node> = controller.receive().await?;
    let forwarded = forwarding::start(&mut nodes, socket, *forwards).await;
    host_ports::mirror(socket, nodes.iter().filter_map(|it| it.publish).collect()).await?;
    controller.send(&nodes).await?;

    while let Ok(order) = controller.receive().await {
        let CommandOrder::Start = order else { continue };
        let (copying, copied) = channel();
        let end = match &forwarded {
            Err(error) => CommandEnd::NotRun(error.to_string()),
            Ok(()) if words == UP_COMMAND => tokio::select! {
                end = holding::hold_cluster(socket, &nodes, *as_json) => end?,
                _ = controller.receive::<CommandOrder>() => CommandEnd::Interrupted,
            },
            Ok(()) => match start_command(words, socket, &nodes, copying.clone()).await {
                Ok(mut child) => tokio::select! {
                    status = child.wait() => describe(status?),
                    _ = controller.receive::<CommandOrder>() => stop(&mut child).await,
                },
                Err(error) => {
                    CommandEnd::NotRun(format!("cannot start {}: {error}", words[0].display()))
                }
            },
        };
        drop(copying);
        descendants::kill_all();
        let _ = copied.recv_timeout(DRAINED_WITHIN);
        // A controller that has ended the run no longer listens.
        let _ = controller.send(&end).await;
    }
    Ok(())
}

async fn start_command(
    words: &[std::ffi::OsString],
    socket: &Socket,
    nodes: &[Node],
    copying: Sender<()>,
) -> io::Result<tokio::process::Child> {
    let mut command = tokio::process::Command::new(&words[0]);
    command.args(&words[1..]).envs(variables::of_nodes(nodes)).env(VARIABLE, &socket.0);
    // `tribunal do` has to be this very version.
    let inherited = std::env::var_os("PATH").unwrap_or_else(|| "/usr/bin:/bin".into());
    let directories =
        [socket.directory().to_owned()].into_iter().chain(std::env::split_paths(&inherited));
    command.env("PATH", std::env::join_paths(directories).as_ref().unwrap_or(&inherited));
    command.stdout(tee(io::stdout(), socket, copying.clone()).await?);
    command.stderr(tee(io::stderr(), socket, copying).await?);
    command.spawn()
}

/// Copies output to the run's log too. A terminal is left to the command, for colors and debuggers.
async fn tee(
    mut output: impl Write + IsTerminal + Send + 'static,
    socket: &Socket,
    copying: Sender<()>,
) -> io::Result<Stdio> {
    if output.is_terminal() {
        return Ok(Stdio::inherit());
    }
    let mut log = socket.open(&Request::Output).await?.0.into_inner().into_std()?;
    log.set_nonblocking(false)?;
    let (mut reader, writer) = io::pipe()?;
    targets_core::threads::spawn("output", move || {
        let mut buffer = [0; 8192];
        while let Ok(length @ 1..) = reader.read(&mut buffer) {
            let _ = output.write_all(&buffer[..length]).and_then(|()| output.flush());
            let _ = log.write_all(&buffer[..length]);
        }
        // The controller closes its end once it has stored everything.
        let _ = log.shutdown(std::net::Shutdown::Write).and_then(|()| log.read(&mut buffer));
        drop(copying);
    });
    Ok(writer.into())
}

async fn stop(child: &mut tokio::process::Child) -> CommandEnd {
    for signal in [Signal::SIGTERM, Signal::SIGKILL] {
        let _ = timeout(GRACE, child.wait()).await;
        let _ = child.id().map(|id| kill(Pid::from_raw(id.cast_signed()), signal));
    }
    CommandEnd::Interrupted
}

fn describe(status: ExitStatus) -> CommandEnd {
    match status.code() {
        Some(0) => CommandEnd::Succeeded,
        Some(code) => CommandEnd::Failed(format!("exited with code {code}")),
        None => {
            CommandEnd::Failed(format!("was killed by signal {}", status.signal().unwrap_or(0)))
        }
    }
}
