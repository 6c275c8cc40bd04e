//! Runs the user's `kubectl`, always with an explicit context and namespace.

use nix::sys::prctl;
use nix::sys::signal::{SigSet, Signal};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::io::{self, Read, Write};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};
use std::sync::mpsc::{Sender, channel};
use std::time::{Duration, Instant};
use targets_core::threads;
use targets_linux::sys;

/// The context that stands for the service account of the pod in which Tribunal runs.
pub const IN_CLUSTER: &str = "in-cluster";

const COMMAND_WITHIN: Duration = Duration::from_secs(30);
const OUTPUT_BYTES_MAX: u64 = 64 << 20;
const MESSAGE_CHARS_MAX: usize = 600;

/// What went wrong with a cluster, and what to do next.
#[derive(Clone, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum KubernetesError {
    /// `kubectl` cannot be started.
    #[error("cannot run kubectl: {0}\ninstall it, and put it on the PATH")]
    NoKubectl(String),
    /// The configuration has no such context.
    #[error("{0}\nlist the contexts with: kubectl config get-contexts")]
    Context(String),
    /// The API server does not respond, or does not accept the login.
    #[error(
        "cannot reach the API server: {0}\ncheck the connection and the login with: kubectl get pods"
    )]
    Unreachable(String),
    /// A right is missing.
    #[error("{0}\n`tribunal doctor` with the same --on prints the Role that has this right")]
    Forbidden(String),
    /// Pod Security, OpenShift or a webhook has refused a pod or a container.
    #[error("{0}\nan administrator can exempt the namespace; see docs/guides/kubernetes.md")]
    Admission(String),
    /// There is no such object.
    #[error("{0}")]
    NotFound(String),
    /// The object exists already, or has changed meanwhile.
    #[error("{0}")]
    Conflict(String),
    /// A node cannot pull the image of the agent.
    #[error(
        "cannot pull the agent image {image}: {reason}\npush it to a registry that the cluster can read, and set `agent-image`"
    )]
    Image {
        /// The image.
        image: String,
        /// What the kubelet says.
        reason: String,
    },
    /// Anything else; the text says what to do.
    #[error("{0}")]
    Other(String),
    /// A disruption budget does not allow an eviction.
    #[error("{0}")]
    Budget(String),
}

impl KubernetesError {
    fn of_stderr(stderr: &str) -> Self {
        // Log lines of the client library, such as `E0102 ...`, repeat the last line.
        let last = stderr.lines().rev().find(|line| !line.trim().is_empty());
        let message: String = last.unwrap_or("no output").chars().take(MESSAGE_CHARS_MAX).collect();
        let has = |parts: &[&str]| parts.iter().any(|part| stderr.contains(part));
        if has(&[
            "violates PodSecurity",
            "admission webhook",
            "ValidatingAdmissionPolicy",
            "security context constraint",
        ]) {
            Self::Admission(message)
        } else if has(&["disruption budget", "PodDisruptionBudget"]) {
            Self::Budget(message)
        } else if has(&["context"]) && has(&["does not exist", "context was not found"]) {
            Self::Context(message)
        } else if has(&["(Forbidden)", "is forbidden"]) {
            Self::Forbidden(message)
        } else if has(&["(NotFound)"]) {
            Self::NotFound(message)
        } else if has(&["(AlreadyExists)", "(Conflict)"]) {
            Self::Conflict(message)
        } else if has(&["refused", "Unable to connect", "dial tcp", "logged in", "Unavailable"]) {
            Self::Unreachable(message)
        } else {
            Self::Other(format!("kubectl: {message}"))
        }
    }

    /// The first line, without the advice.
    pub fn reason(&self) -> String {
        self.to_string().lines().next().unwrap_or_default().to_owned()
    }
}

/// One namespace of one cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Kubectl {
    context: String,
    namespace: String,
}

/// A `kubectl` that keeps running. It is killed when this is dropped, or when the controller dies.
#[derive(Debug)]
pub(super) struct Process {
    _alive: Sender<()>,
}

impl Kubectl {
    /// Nothing is contacted yet.
    pub fn new(context: &str, namespace: &str) -> Self {
        Self { context: context.to_owned(), namespace: namespace.to_owned() }
    }

    /// Its namespace.
    pub fn namespace(&self) -> &str {
        &self.namespace
    }

    /// Whether the addresses of pods can be reached directly.
    pub(super) fn is_in_cluster(&self) -> bool {
        self.context == IN_CLUSTER
    }

    pub(super) fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new("kubectl");
        match self.is_in_cluster() {
            // Without any configuration, kubectl uses the pod's service account.
            true => command.env("KUBECONFIG", "/dev/null"),
            false => command.arg(format!("--context={}", self.context)),
        };
        // Ctrl-C must not reach it: the run still has to heal.
        command.arg(format!("--namespace={}", self.namespace)).args(arguments).process_group(0);
        sys::between_fork_and_exec(&mut command, || {
            SigSet::empty().thread_set_mask()?;
            Ok(prctl::set_pdeathsig(Signal::SIGKILL)?)
        });
        command
    }

    /// Runs a command with this input, and gives its output.
    pub(super) fn run(&self, arguments: &[&str], input: &str) -> Result<Vec<u8>, KubernetesError> {
        let mut command = self.command(arguments);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().map_err(cannot_start)?;
        let (stdin, input) = (child.stdin.take(), input.to_owned());
        threads::spawn("kubectl", move || stdin.map(|mut it| it.write_all(input.as_bytes())));
        // Not scoped threads: a login plugin that hangs would keep the pipes open.
        let (stdout, stderr) = (read_all(child.stdout.take()), read_all(child.stderr.take()));
        let stdout = stdout.recv_timeout(COMMAND_WITHIN);
        let both = stdout.and_then(|stdout| Ok((stdout, stderr.recv_timeout(COMMAND_WITHIN)?)));
        let Ok((stdout, stderr)) = both else {
            let _ = child.kill().and_then(|()| child.wait());
            return Err(KubernetesError::Unreachable(format!("no response in {COMMAND_WITHIN:?}")));
        };
        match child.wait().map_err(cannot_start)?.success() {
            true => Ok(stdout),
            false => Err(KubernetesError::of_stderr(&String::from_utf8_lossy(&stderr))),
        }
    }

    pub(super) fn json(&self, arguments: &[&str], input: &str) -> Result<Value, KubernetesError> {
        serde_json::from_slice(&self.run(arguments, input)?).map_err(|error| {
            KubernetesError::Other(format!("kubectl printed invalid JSON: {error}"))
        })
    }

    /// `kubectl get ... -o json`.
    pub(super) fn get(&self, arguments: &[&str]) -> Result<Value, KubernetesError> {
        self.json(&[&["get", "-o", "json"], arguments].concat(), "")
    }

    /// The items of such a list.
    pub(super) fn list(&self, arguments: &[&str]) -> Result<Vec<Value>, KubernetesError> {
        match self.get(arguments)?["items"].take() {
            Value::Array(items) => Ok(items),
            _ => Ok(Vec::new()),
        }
    }

    /// Sends an object to a path of the API: `create` is a POST, and `replace` a PUT.
    pub(super) fn send(
        &self,
        verb: &str,
        path: &str,
        body: &Value,
    ) -> Result<Value, KubernetesError> {
        self.json(&[verb, "--raw", path, "-f", "-"], &body.to_string())
    }

    /// The path of a resource of this namespace; `group` is empty for the core group.
    pub(super) fn path(&self, group: &str, resource: &str) -> String {
        let api = if group.is_empty() { "/api".to_owned() } else { format!("/apis/{group}") };
        format!("{api}/v1/namespaces/{}/{resource}", self.namespace)
    }

    /// Starts a command whose input and output are the socket. `with_errors` adds its stderr.
    pub(super) fn stream(
        &self,
        arguments: &[&str],
        with_errors: bool,
    ) -> Result<(UnixStream, Process), KubernetesError> {
        let (near, far) = UnixStream::pair().map_err(cannot_start)?;
        let end = || far.try_clone().map(OwnedFd::from).map(Stdio::from).map_err(cannot_start);
        let mut command = self.command(arguments);
        command.stdin(end()?).stdout(end()?).stderr(if with_errors {
            end()?
        } else {
            Stdio::null()
        });
        let ((alive, dropped), (report, started)) = (channel::<()>(), channel());
        // The signal on the parent's death follows the thread that has started the child.
        let keep = move || {
            let child = command.spawn();
            drop(command);
            let Ok(mut child) = child.map_err(|error| report.send(Err(error))) else { return };
            let _ = report.send(Ok(()));
            let _ = dropped.recv();
            let _ = child.kill().and_then(|()| child.wait());
        };
        threads::try_spawn("kubectl", keep).map_err(cannot_start)?;
        started.recv().unwrap_or(Ok(())).map_err(cannot_start)?;
        Ok((near, Process { _alive: alive }))
    }
}

impl std::fmt::Display for Kubectl {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}/{}", self.context, self.namespace)
    }
}

#[expect(clippy::needless_pass_by_value, reason = "it is given to `map_err`")]
fn cannot_start(error: io::Error) -> KubernetesError {
    KubernetesError::NoKubectl(error.to_string())
}

fn read_all(stream: Option<impl Read + Send + 'static>) -> std::sync::mpsc::Receiver<Vec<u8>> {
    let (sender, bytes) = channel();
    threads::spawn("kubectl", move || {
        let mut bytes = Vec::new();
        let _ = stream.map(|stream| stream.take(OUTPUT_BYTES_MAX).read_to_end(&mut bytes));
        sender.send(bytes)
    });
    bytes
}

/// Polls until `check` has a result, for so long at most.
pub(super) fn wait_for<T>(patience: Duration, mut check: impl FnMut() -> Option<T>) -> Option<T> {
    let began = Instant::now();
    loop {
        match check() {
            None if began.elapsed() < patience => std::thread::sleep(Duration::from_millis(25)),
            result => return result,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::KubernetesError;

    #[test]
    fn errors_of_kubectl_get_their_next_step() {
        for (stderr, advice) in [
            ("error: context \"prod\" does not exist", "get-contexts"),
            (
                "Error in configuration: context was not found for specified context: x",
                "get-contexts",
            ),
            (
                "pods is forbidden: unable to validate against any security context constraint",
                "exempt",
            ),
            ("E01 log\nThe connection to the server a:6443 was refused - did you", "API server"),
            ("Error from server (Forbidden): pods is forbidden: User \"u\" cannot", "the Role"),
            (
                "Error from server (Forbidden): pods \"a\" is forbidden: violates PodSecurity",
                "exempt",
            ),
        ] {
            let error = KubernetesError::of_stderr(stderr).to_string();
            assert!(
                error.contains(advice) && error.contains(stderr.lines().last().unwrap()),
                "{error}"
            );
        }
    }
}
