//! The control socket of `tribunal exec` and `tribunal up`, and the processes that use it.
//!
//! ```text
//!   controller <--socket-- supervisor --starts--> the user's command --> tribunal do --.
//!        ^-----------------------------------------socket------------------------------'
//! ```
//!
//! A connection begins with one [`Request`] as a line of JSON. The supervisor is a process of its
//! own, so that it can end the command after `kill -9` of the controller, and can run on the host
//! while the controller is in a container.

mod descendants;
mod forwarding;
mod holding;
pub mod host_ports;
pub mod supervisor;
mod tunnel;
mod variables;

use nix::unistd::chown;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fs::{self, DirBuilder, File, Permissions};
use std::io;
use std::net::IpAddr;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::UnixStream;

/// The environment variable with the path of the socket.
pub const VARIABLE: &str = "TRIBUNAL_CONTROL";
/// The command of a run that only holds its cluster. The supervisor does that itself.
pub const UP_COMMAND: [&str; 2] = ["tribunal", "up"];
const MESSAGE_BYTES_MAX: u64 = 1 << 20;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Request {
    /// The controller sends the nodes, and the supervisor sends them back as the command reaches
    /// them. [`CommandOrder`]s follow. Closing the connection stops the command.
    Supervise,
    /// The rest of the connection is output of the command.
    Output,
    /// The rest of the connection goes to the port of this node.
    Forward(usize),
    /// Answered with a [`Reply`].
    Do {
        steps: String,
        test: Option<String>,
        result: Option<String>,
        /// The process that has run `do`, if it has only one thread. Its tests cannot overlap.
        sequential_caller: Option<u32>,
    },
    /// Answered with a [`Reply`] that holds a [`BodyOrder`], for which the test waits.
    Announce(Announcement),
}

/// What a test tells an exploration about its body.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Announcement {
    Begins {
        can_repeat: bool,
        /// Whether it knows [`BodyOrder::Watch`] and [`BodyOrder::FindSites`]. The plugin of 0.3.0
        /// does not, and a project may have kept a copy of it.
        #[serde(default)]
        can_trace: bool,
        has_invariant: bool,
        follows_failed_teardown: bool,
    },
    Ended {
        has_passed: bool,
        #[serde(flatten)]
        failure: BodyFailure,
    },
    /// Sent by another thread after [`BodyOrder::Watch`]. It waits for no order.
    Hangs {
        stack: Vec<String>,
    },
    FoundSites {
        sites: BTreeSet<u32>,
    },
    Checked {
        error: Option<String>,
        is_violation: bool,
    },
}

/// What a test knows about the failure of its body.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct BodyFailure {
    /// Whether it was an assertion or another error, if that is known.
    pub is_assertion: Option<bool>,
    pub message: String,
    /// The line of the test's file at which an exception ended it.
    pub failed_line: Option<u32>,
    /// That exception, its contexts and the members of its groups, in the order of their times.
    pub exceptions: Vec<RaisedException>,
    /// When it first reached each line of the test function.
    pub lines_reached_ns: Vec<(u32, u64)>,
    /// The last line of the test function that it has reached.
    pub last_line: Option<u32>,
}

/// An exception that has reached the test's file. Times are on the machine's monotonic clock.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RaisedException {
    pub is_assertion: bool,
    /// When the statement began that raised it, or during which another thread or task did.
    pub began_ns: u64,
    pub raised_ns: u64,
    /// From this time on, no call could have prevented it. That is earlier than `raised_ns` if the
    /// test has only checked local variables with immutable values since then.
    pub decided_ns: u64,
    /// When the test last entered one of the `calling_sites` before `decided_ns`, or 0.
    pub last_attempt_ns: u64,
    /// When that statement ran, and those that have assigned the variables on which it depends.
    /// Empty if that is not known.
    #[serde(default)]
    pub sources_ns: Vec<(u64, u64)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum BodyOrder<'a> {
    Continue,
    /// Run the body, and announce its stack if it still runs after this time. With a last line,
    /// the body passes as soon as it gets beyond that.
    Watch {
        milliseconds: u64,
        last_line: Option<u32>,
        /// The call sites that have sent requests in the baselines.
        calling_sites: &'a BTreeSet<u32>,
    },
    /// Announce the call sites that were running at these sorted times. A site is a line of the
    /// test's code with the function that it calls, and has the same id in every process.
    FindSites(&'a [u64]),
    /// Run only the body again, with all its fixtures.
    RepeatBody,
    /// Evaluate the test's invariant.
    Check,
    /// Run the test again, and keep the fixtures that outlive it.
    Repeat,
    RepeatWithNewFixtures,
    /// As `Repeat`, and raise an exception at this line.
    AbortAt(u32),
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub enum CommandOrder {
    /// Answered with how the command has ended.
    Start,
    /// Has no effect on a command that has ended meanwhile.
    Stop,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Node {
    pub name: String,
    pub role: String,
    pub host: IpAddr,
    pub port: Option<u16>,
    /// The port on the loopback interface that has to lead to it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub publish: Option<u16>,
}

impl Node {
    /// As `do --json` and `up --json` print it.
    pub fn describe(&self) -> serde_json::Value {
        let mut described = serde_json::json!(self);
        described["address"] = self.address().into();
        described
    }

    pub fn address(&self) -> String {
        self.port.map_or(self.host.to_string(), |port| {
            std::net::SocketAddr::new(self.host, port).to_string()
        })
    }
}

#[derive(Clone, Debug, Serialize, Deserialize, thiserror::Error)]
pub enum StepError {
    /// Nothing was done.
    #[error("{0}")]
    Invalid(String),
    #[error("{0}")]
    Failed(String),
}

#[derive(Debug, Serialize, Deserialize)]
pub struct Reply {
    pub error: Option<StepError>,
    /// The document of `tribunal do --json`.
    pub status: serde_json::Value,
}

#[derive(Debug)]
pub struct Connection(pub BufReader<UnixStream>);

impl Connection {
    pub async fn send(&mut self, message: &impl Serialize) -> io::Result<()> {
        self.0.write_all((serde_json::to_string(message)? + "\n").as_bytes()).await
    }

    pub async fn receive<T: DeserializeOwned>(&mut self) -> io::Result<T> {
        let mut line = Vec::new();
        match (&mut self.0).take(MESSAGE_BYTES_MAX).read_until(b'\n', &mut line).await? {
            0 => Err(io::Error::other("the connection was closed")),
            _ => Ok(serde_json::from_slice(&line)?),
        }
    }
}

/// The path of a socket, in a directory that only its user can enter.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Socket(pub PathBuf);

impl Socket {
    /// Creates its directory in that of a run, which a controller in a container has too.
    pub fn in_run(run: &Path) -> io::Result<Self> {
        let directory = std::path::absolute(run)?.join("control");
        DirBuilder::new().recursive(true).mode(0o700).create(&directory)?;
        Ok(Self(directory.join("socket")))
    }

    fn directory(&self) -> &Path {
        self.0.parent().unwrap_or(&self.0)
    }

    /// A file that tells the cluster of `tribunal up` from one that belongs to a test command.
    fn marker_of_up(&self) -> PathBuf {
        self.directory().join("up")
    }

    /// Those of the clusters that `tribunal up` holds, among the runs in this store.
    pub fn of_held_clusters(store: &Path) -> Vec<Self> {
        let entries = |path: &Path| fs::read_dir(path).into_iter().flatten().flatten();
        let tests = entries(store).filter(|it| it.file_type().is_ok_and(|kind| kind.is_dir()));
        let runs = tests.flat_map(|test| entries(&test.path()));
        let runs = runs.filter(|it| it.file_type().is_ok_and(|kind| kind.is_dir()));
        let sockets = runs.map(|run| Self(run.path().join("control/socket")));
        // A run that was killed leaves its files behind.
        let is_served = |socket: &Self| {
            let connect = |(_directory, path)| std::os::unix::net::UnixStream::connect(path);
            socket.short_path().and_then(connect).is_ok()
        };
        sockets.filter(|it| it.marker_of_up().exists() && is_served(it)).collect()
    }

    /// An address holds only 107 bytes, so it names the directory by a descriptor.
    fn short_path(&self) -> io::Result<(File, PathBuf)> {
        let directory = File::open(self.directory())?;
        let path = PathBuf::from(format!("/proc/self/fd/{}", directory.as_raw_fd()));
        Ok((directory, path.join(self.0.file_name().unwrap_or_default())))
    }

    pub fn listen(&self) -> io::Result<tokio::net::UnixListener> {
        tokio::net::UnixListener::from_std(self.bind()?)
    }

    fn bind(&self) -> io::Result<std::os::unix::net::UnixListener> {
        let (directory, path) = self.short_path()?;
        let listener = std::os::unix::net::UnixListener::bind(path)?;
        listener.set_nonblocking(true)?;
        fs::set_permissions(&self.0, Permissions::from_mode(0o600))?;
        // In a container, the controller is root.
        chown(&self.0, Some(directory.metadata()?.uid().into()), None)?;
        Ok(listener)
    }

    pub async fn open(&self, request: &impl Serialize) -> io::Result<Connection> {
        let (_directory, path) = self.short_path()?;
        let mut connection = Connection(BufReader::new(UnixStream::connect(path).await?));
        connection.send(request).await.map(|()| connection)
    }
}
