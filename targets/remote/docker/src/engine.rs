//! The Engine's API over its socket, as far as it is needed.
//!
//! Requests are of HTTP/1.0: answers then end with the connection and are never sent in chunks.
//!
//! Source: <https://docs.docker.com/reference/api/engine/version/v1.40/>; 1.40 is Docker 19.03.

use serde_json::{Value, json};
use std::io::{self, BufRead, BufReader, Read, Write};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use targets_core::threads;

/// The minor version of the API that is used if the engine has it: Docker 29.0 accepts none below.
const MINOR_VERSION: u32 = 44;
/// The oldest one that has all that is needed.
const MINOR_VERSION_MIN: u32 = 40;
pub(super) const NOT_FOUND: u16 = 404;
pub(super) const CONFLICT: u16 = 409;
/// The longest answer that is read; a list of some thousand containers.
const ANSWER_BYTES_MAX: u64 = 16 << 20;
/// The most that is quoted of an engine's complaint, in characters.
const COMPLAINT_CHARS_MAX: usize = 300;

/// How long a request that faults depend on may take. The engine can block on a paused container.
const RESPONSE_WITHIN: Duration = Duration::from_secs(20);

/// Why the engine did not do its work.
#[derive(Debug, thiserror::Error)]
pub enum EngineError {
    /// Nobody answers at the socket.
    #[error("{}: {error}; {hint}", .socket.display())]
    Unreachable {
        /// Where it was looked for.
        socket: PathBuf,
        /// What the system said.
        error: io::Error,
        /// What helps.
        hint: &'static str,
    },
    /// A container has the name that another one was to get.
    #[error(
        "the container {name} already exists: if another run is using it, wait for that run to \
         end; otherwise remove leftovers with `tribunal heal`"
    )]
    Taken {
        /// The name.
        name: String,
    },
    /// It answered, and refused.
    #[error("the Docker engine refused to {what}: {complaint}")]
    Refused {
        /// What was asked.
        what: String,
        /// What it said.
        complaint: String,
    },
}

/// An engine on this machine.
#[derive(Clone, Debug)]
pub struct Engine {
    socket: PathBuf,
    /// Agreed on with the first request.
    minor_version: Arc<OnceLock<u32>>,
    /// How long the head of a response may take.
    timeout: Option<Duration>,
}

/// An answer whose body is still to come.
#[derive(Debug)]
pub(crate) struct Answer {
    /// The connection, behind the answer's head.
    pub(crate) body: BufReader<UnixStream>,
    status: u16,
}

impl Answer {
    /// Whether the engine does what was asked.
    pub(crate) fn is_fine(&self) -> bool {
        (200..400).contains(&self.status)
    }
}

impl Engine {
    /// The engine that `docker` would use: that of `DOCKER_HOST`, of the current context, or the
    /// machine's own.
    ///
    /// # Errors
    /// That engine is not on this machine, or the context does not exist.
    pub fn find() -> Result<Self, EngineError> {
        let variable = |name: &str| std::env::var(name).ok().filter(|value| !value.is_empty());
        let socket = super::context::socket(&variable);
        let socket = socket.map_err(|error| refused("accept a connection", &error.to_string()))?;
        Ok(Self { socket, minor_version: Arc::default(), timeout: None })
    }

    /// The same engine, for a request that must not wait for ever.
    pub(super) fn bounded(&self) -> Self {
        Self { timeout: Some(RESPONSE_WITHIN), ..self.clone() }
    }

    /// The newest version that both sides have.
    fn minor_version(&self) -> io::Result<u32> {
        if let Some(known) = self.minor_version.get() {
            return Ok(*known);
        }
        let mut stream = UnixStream::connect(&self.socket)?;
        stream.write_all(b"GET /_ping HTTP/1.0\r\nHost: docker\r\n\r\n")?;
        let lines = BufReader::new(stream.take(ANSWER_BYTES_MAX)).lines().map_while(Result::ok);
        let offered = lines.take_while(|line| !line.is_empty()).find_map(|line| {
            line.to_ascii_lowercase().strip_prefix("api-version: 1.")?.trim().parse::<u32>().ok()
        });
        let agreed = offered.unwrap_or(0).clamp(MINOR_VERSION_MIN, MINOR_VERSION);
        Ok(*self.minor_version.get_or_init(|| agreed))
    }

    /// Its socket.
    pub(crate) fn socket(&self) -> &Path {
        &self.socket
    }

    /// Asks for something with a JSON answer; `what` says what, after "refused to".
    pub(crate) fn call(
        &self,
        what: &str,
        method: &str,
        path: &str,
        body: &Value,
    ) -> Result<Value, EngineError> {
        self.exchange(what, method, path, body)?.1
    }

    /// As [`Self::call`]; nothing if the engine answers with one of these statuses.
    pub(super) fn call_unless(
        &self,
        statuses: &[u16],
        what: &str,
        method: &str,
        path: &str,
    ) -> Result<Option<Value>, EngineError> {
        let (status, result) = self.exchange(what, method, path, &Value::Null)?;
        if statuses.contains(&status) { Ok(None) } else { result.map(Some) }
    }

    fn exchange(
        &self,
        what: &str,
        method: &str,
        path: &str,
        body: &Value,
    ) -> Result<(u16, Result<Value, EngineError>), EngineError> {
        let text = if body.is_null() { String::new() } else { body.to_string() };
        let mut answer = self.send(what, method, path, "application/json", text.as_bytes())?;
        let mut bytes = Vec::new();
        let read = answer.body.by_ref().take(ANSWER_BYTES_MAX).read_to_end(&mut bytes);
        read.map_err(|error| self.unreachable(error))?;
        let value: Value = serde_json::from_slice(&bytes).unwrap_or(Value::Null);
        if answer.is_fine() {
            return Ok((answer.status, Ok(value)));
        }
        let complaint = value["message"]
            .as_str()
            .map_or_else(|| String::from_utf8_lossy(&bytes).into_owned(), str::to_owned);
        Ok((answer.status, Err(refused(what, &complaint))))
    }

    /// Sends a request and reads the head of its answer.
    pub(crate) fn send(
        &self,
        what: &str,
        method: &str,
        path: &str,
        kind: &str,
        body: &[u8],
    ) -> Result<Answer, EngineError> {
        let exchange = || -> io::Result<Answer> {
            let minor = self.minor_version()?;
            let mut stream = UnixStream::connect(&self.socket)?;
            stream.set_read_timeout(self.timeout)?;
            let length = body.len();
            write!(
                stream,
                "{method} /v1.{minor}{path} HTTP/1.0\r\nHost: docker\r\nContent-Type: {kind}\r\n\
                 Content-Length: {length}\r\n\r\n"
            )?;
            stream.write_all(body)?;
            let mut body = BufReader::new(stream);
            let mut line = String::new();
            body.read_line(&mut line)?;
            let status = line.split(' ').nth(1).and_then(|code| code.parse().ok());
            let status = status.ok_or_else(|| io::Error::other("the response is not HTTP"))?;
            while line.trim_end() != "" {
                line.clear();
                if body.read_line(&mut line)? == 0 {
                    break;
                }
            }
            body.get_ref().set_read_timeout(None)?;
            Ok(Answer { body, status })
        };
        let answer = exchange().map_err(|error| match (error.kind(), self.timeout) {
            (io::ErrorKind::WouldBlock, Some(timeout)) => {
                refused(what, &format!("no response within {} s", timeout.as_secs()))
            }
            _ => self.unreachable(error),
        })?;
        match answer.status {
            404 if path.contains("/attach") => Err(refused(what, "there is no such container")),
            _ => Ok(answer),
        }
    }

    /// Makes a container that does not run yet; says its id.
    pub(crate) fn create(&self, name: &str, spec: &Value) -> Result<String, EngineError> {
        let path = format!("/containers/create?name={}", encoded(name));
        let made =
            match self.exchange(&format!("create the container {name}"), "POST", &path, spec)? {
                (CONFLICT, _) => return Err(EngineError::Taken { name: name.to_owned() }),
                (_, made) => made?,
            };
        let id = made["Id"].as_str().map(str::to_owned);
        id.ok_or_else(|| refused("create a container", "the response has no container id"))
    }

    /// Does something to a container: `start`, `kill`, `pause`, `unpause`.
    pub(crate) fn act(&self, id: &str, action: &str) -> Result<(), EngineError> {
        let short = id.get(..12).unwrap_or(id);
        let what = format!("{action} the container {short}");
        self.call(&what, "POST", &format!("/containers/{id}/{action}"), &Value::Null).map(drop)
    }

    /// Begins to wait for the next end of a container that may not even run yet.
    pub(crate) fn wait_for_next_exit(&self, id: &str) -> Result<Exit, EngineError> {
        let path = format!("/containers/{id}/wait?condition=next-exit");
        let answer = self.send("wait for a container", "POST", &path, "text/plain", &[])?;
        Ok(Exit(answer))
    }

    /// What the engine knows of a container.
    pub fn inspect(&self, id: &str) -> Result<Value, EngineError> {
        self.call("inspect a container", "GET", &format!("/containers/{id}/json"), &Value::Null)
    }

    /// What the engine knows of a container, if there is one.
    pub(crate) fn inspect_if_there(&self, id: &str) -> Result<Option<Value>, EngineError> {
        self.call_unless(
            &[NOT_FOUND],
            "inspect a container",
            "GET",
            &format!("/containers/{id}/json"),
        )
    }

    /// Whether the engine has an image.
    ///
    /// # Errors
    /// The engine does not answer.
    pub fn has_image(&self, name: &str) -> Result<bool, EngineError> {
        let path = format!("/images/{}/json", encoded(name));
        Ok(self.call_unless(&[NOT_FOUND], "inspect an image", "GET", &path)?.is_some())
    }

    /// Whether a container exists and runs.
    ///
    /// # Errors
    /// The engine does not answer.
    pub fn is_running(&self, id: &str) -> Result<bool, EngineError> {
        Ok(self.inspect_if_there(id)?.is_some_and(|known| known["State"]["Running"] == true))
    }

    /// What the engine knows of a network, with the containers that are in it.
    pub(crate) fn network(&self, id: &str) -> Result<Value, EngineError> {
        self.bounded().call("inspect a network", "GET", &format!("/networks/{id}"), &Value::Null)
    }

    /// Begins to hear of events, a line of JSON each.
    pub(crate) fn watch(&self, filters: &Value) -> Result<Answer, EngineError> {
        let path = format!("/events?filters={}", encoded(&filters.to_string()));
        self.send("stream events", "GET", &path, "text/plain", &[])
    }

    /// The containers with this label, running or not.
    pub(crate) fn containers(&self, label: &str) -> Result<Vec<Value>, EngineError> {
        let filters = encoded(&json!({ "label": [label] }).to_string());
        let path = format!("/containers/json?all=1&filters={filters}");
        let list = self.call("list containers", "GET", &path, &Value::Null)?;
        Ok(list.as_array().cloned().unwrap_or_default())
    }

    /// The volumes, networks or images with this label. `kind` is their path in the API.
    pub(crate) fn list(&self, kind: &str, label: &str) -> Result<Vec<Value>, EngineError> {
        let path = format!("/{kind}?filters={}", encoded(&json!({ "label": [label] }).to_string()));
        let listed = self.call(&format!("list {kind}"), "GET", &path, &Value::Null)?;
        Ok(listed.as_array().or(listed["Volumes"].as_array()).cloned().unwrap_or_default())
    }

    /// The containers with this label, as (id, value of the label).
    pub fn labelled(&self, label: &str) -> Result<Vec<(String, String)>, EngineError> {
        let list = self.containers(label)?;
        let name = label.split('=').next().unwrap_or(label);
        let one = |container: &Value| {
            let value = container["Labels"][name].as_str().unwrap_or_default();
            Some((container["Id"].as_str()?.to_owned(), value.to_owned()))
        };
        Ok(list.iter().filter_map(one).collect())
    }

    /// Removes a container, running or not, with its volumes. One that is gone already is fine.
    pub fn remove(&self, id: &str) -> Result<(), EngineError> {
        let path = format!("/containers/{id}?force=1&v=1");
        // With `force`, the only conflict is a removal that is under way.
        self.call_unless(&[NOT_FOUND, CONFLICT], "remove a container", "DELETE", &path).map(drop)
    }

    /// Removes every container with this label and value.
    ///
    /// # Errors
    /// The first one that could not be removed; the others are.
    pub fn remove_all(&self, label: &str) -> Result<usize, EngineError> {
        let found = self.labelled(label)?;
        for removed in threads::at_once(found.iter().collect(), |(id, _)| self.remove(id)) {
            removed?;
        }
        Ok(found.len())
    }

    /// It has ended while it was to answer.
    pub(super) fn lost(&self) -> EngineError {
        self.unreachable(io::ErrorKind::ConnectionRefused.into())
    }

    fn unreachable(&self, error: io::Error) -> EngineError {
        let hint = match error.kind() {
            io::ErrorKind::NotFound => "install Docker, or start it: systemctl start docker",
            io::ErrorKind::PermissionDenied => {
                "join the group `docker` (equivalent to root access), or run as root"
            }
            io::ErrorKind::ConnectionRefused => "start the engine: systemctl start docker",
            _ => "check that this is a Docker engine socket",
        };
        EngineError::Unreachable { socket: self.socket.clone(), error, hint }
    }
}

/// The end of a container, which is still to come.
#[derive(Debug)]
pub(crate) struct Exit(Answer);

impl Exit {
    /// Waits for it, and says the exit code. An engine that goes away took the container along.
    pub(crate) fn exit_code(mut self) -> i64 {
        let mut text = String::new();
        let _ = self.0.body.by_ref().take(ANSWER_BYTES_MAX).read_to_string(&mut text);
        let ended: Value = serde_json::from_str(&text).unwrap_or(Value::Null);
        ended["StatusCode"].as_i64().unwrap_or(137)
    }
}

fn refused(what: &str, complaint: &str) -> EngineError {
    let complaint = complaint.trim().chars().take(COMPLAINT_CHARS_MAX).collect();
    EngineError::Refused { what: what.to_owned(), complaint }
}

/// Text as a part of an address.
pub(super) fn encoded(text: &str) -> String {
    let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~".contains(&byte);
    let one = |byte: u8| match plain(byte) {
        true => char::from(byte).to_string(),
        false => format!("%{byte:02X}"),
    };
    text.bytes().map(one).collect()
}

/// Copies the output of a container without a terminal: frames with a head of eight bytes, of which
/// the first says which stream the rest belongs to. Ends with the connection.
///
/// # Errors
/// The connection broke within a frame, or nobody takes the output.
pub(crate) fn copy_streams(
    mut from: impl Read,
    mut stdout: impl Write,
    mut stderr: impl Write,
) -> io::Result<()> {
    loop {
        let mut head = [0; 8];
        match from.read_exact(&mut head) {
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => return Ok(()),
            read => read?,
        }
        let length = u32::from_be_bytes([head[4], head[5], head[6], head[7]]);
        let mut frame = from.by_ref().take(length.into());
        if head[0] == 2 {
            io::copy(&mut frame, &mut stderr)?;
            stderr.flush()?;
        } else {
            io::copy(&mut frame, &mut stdout)?;
            stdout.flush()?;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Engine, Value, copy_streams, encoded};
    use std::io::{BufRead, BufReader, Write};

    #[test]
    fn the_version_of_the_api_is_one_that_the_engine_has() {
        for (offered, used) in [("1.52", "/v1.44/"), ("1.41", "/v1.41/")] {
            let directory = tempfile::tempdir().unwrap();
            let socket = directory.path().join("docker.sock");
            let listener = std::os::unix::net::UnixListener::bind(&socket).unwrap();
            let server = std::thread::spawn(move || {
                let answer = |stream: std::io::Result<_>| {
                    let mut stream: std::os::unix::net::UnixStream = stream.unwrap();
                    let head = BufReader::new(&stream).lines().map(Result::unwrap);
                    let head: Vec<String> = head.take_while(|line| !line.is_empty()).collect();
                    write!(stream, "HTTP/1.0 404 -\r\nApi-Version: {offered}\r\n\r\nno such")
                        .unwrap();
                    head[0].clone()
                };
                listener.incoming().take(2).map(answer).last().unwrap()
            });
            let engine = Engine { socket, timeout: None, minor_version: std::sync::Arc::default() };
            assert_eq!(engine.inspect_if_there("a").unwrap(), None::<Value>);
            assert!(server.join().unwrap().contains(used));
        }
    }

    #[test]
    fn an_address_keeps_nothing_that_has_a_meaning_there() {
        assert_eq!(encoded("a-b.c{\"x/y\"}&?"), "a-b.c%7B%22x%2Fy%22%7D%26%3F");
    }

    #[test]
    fn the_two_streams_of_a_container_are_told_apart() {
        let frame = |stream: u8, text: &str| {
            let head = [stream, 0, 0, 0, 0, 0, 0, text.len() as u8];
            [&head[..], text.as_bytes()].concat()
        };
        let input = [frame(1, "one "), frame(2, "log"), frame(1, "two")].concat();
        let (mut stdout, mut stderr) = (Vec::new(), Vec::new());
        copy_streams(&input[..], &mut stdout, &mut stderr).unwrap();
        assert_eq!((stdout, stderr), (b"one two".to_vec(), b"log".to_vec()));
    }
}
