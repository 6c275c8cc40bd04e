//! The default transport: a session of libssh2, whose host key is checked, and in which the user
//! logs in with a key.

use super::client::Known;
use super::progress::Upload;
use super::pump::Pump;
use super::transport::{Transport, Tunnel};
use base64::Engine as _;
use socket2::{SockRef, TcpKeepalive};
use ssh2::{CheckResult, ExtendedData, KnownHostFileKind, MethodType, Session};
use std::io::{self, Read};
use std::net::{SocketAddr, TcpStream, ToSocketAddrs};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

/// How long a host may take for the next step.
const STEP_MAX: Duration = Duration::from_secs(20);

/// How long a script may neither read nor print, as while a busy host unpacks and hashes this
/// program. Keepalives detect a dead host sooner.
const SCRIPT_SILENCE_MAX: Duration = Duration::from_secs(300);
const KEEPALIVE_EVERY: Duration = Duration::from_secs(5);

pub(super) enum LoginError {
    /// `ssh` would fail too.
    Final(String),
    /// `ssh` may have what libssh2 lacks.
    Unsupported(String),
}

pub(super) struct SessionTransport {
    session: Session,
    /// Another handle of what the session goes over, to wait for.
    socket: OwnedFd,
}

impl SessionTransport {
    pub(super) fn log_in(name: &str, known: &Known) -> Result<Self, LoginError> {
        let unsupported = |error: ssh2::Error| LoginError::Unsupported(error.to_string());
        let mut session = Session::new().map_err(unsupported)?;
        session.set_timeout(STEP_MAX.as_millis() as u32);
        let socket = connect(known, &mut session).map_err(LoginError::Final)?;
        let types = known.key_types().join(",");
        if !types.is_empty() {
            session.method_pref(MethodType::HostKey, &types).map_err(unsupported)?;
        }
        let at = format!("{}:{}", known.host, known.port);
        session.handshake().map_err(|error| {
            LoginError::Unsupported(format!("SSH handshake with {at} failed: {error}"))
        })?;
        check_key(name, known, &session)?;
        let tried = authenticate(known, &session);
        if !session.authenticated() {
            return Err(LoginError::Unsupported(format!(
                "login as {} was refused; tried {tried}. Login must work without a password: ssh \
                 -o BatchMode=yes {name} true",
                known.user
            )));
        }
        Ok(Self { session, socket })
    }

    fn exec(&self, script: &str) -> io::Result<ssh2::Channel> {
        let mut channel = self.session.channel_session()?;
        // The user's own shell may be any.
        channel.exec(&format!("sh -c {}", shlex::try_quote(script).map_err(io::Error::other)?))?;
        Ok(channel)
    }
}

impl Transport for SessionTransport {
    fn run(&self, script: &str, input: &Upload<'_>) -> io::Result<(String, String)> {
        self.session.set_timeout(SCRIPT_SILENCE_MAX.as_millis() as u32);
        let mut channel = self.exec(script)?;
        // Large writes keep several packets in flight.
        let mut input = io::BufReader::with_capacity(256 << 10, input);
        // A script that ends before its input does says why on standard error.
        if let Err(error) = io::copy(&mut input, &mut channel)
            && error.kind() == io::ErrorKind::TimedOut
        {
            return Err(error);
        }
        channel.send_eof()?;
        let (mut said, mut complaint) = (String::new(), String::new());
        channel.read_to_string(&mut said)?;
        channel.stderr().read_to_string(&mut complaint)?;
        channel.wait_close()?;
        Ok((said, complaint))
    }

    fn start(self: Box<Self>, script: &str, tunnel: Option<Tunnel>) -> io::Result<UnixStream> {
        let (mut agent, (wire, far)) = (self.exec(script)?, UnixStream::pair()?);
        // A channel does not end while something that the login has printed is unread.
        agent.handle_extended_data(ExtendedData::Ignore)?;
        self.session.set_timeout(STEP_MAX.as_millis() as u32);
        Pump::start(self.session, self.socket, agent, far, tunnel)?;
        Ok(wire)
    }
}

fn connect(known: &Known, session: &mut Session) -> Result<OwnedFd, String> {
    let Some(jump) = &known.jump else {
        let refused = |error| format!("{}:{}: {error}", known.host, known.port);
        let stream = connect_to_any_address(known).map_err(refused)?;
        stream.set_nodelay(true).map_err(refused)?;
        let keepalive =
            TcpKeepalive::new().with_time(KEEPALIVE_EVERY).with_interval(KEEPALIVE_EVERY);
        SockRef::from(&stream).set_tcp_keepalive(&keepalive).map_err(refused)?;
        let socket = stream.try_clone().map_err(refused)?;
        session.set_tcp_stream(stream);
        return Ok(socket.into());
    };
    // The last host on the way forwards the connection; ssh finds the way there.
    let (before, last) = jump.rsplit_once(',').map_or((None, jump.as_str()), |(b, l)| (Some(b), l));
    let mut far = Command::new("ssh");
    far.args(["-o", "BatchMode=yes"]).args(before.into_iter().flat_map(|before| ["-J", before]));
    // Only as a URI may a destination have a port.
    let last = format!("ssh://{}", last.trim_start_matches("ssh://"));
    far.args(["-W", &format!("[{}]:{}", known.host, known.port), "--", &last]).process_group(0);
    let (near, child) = over(far)
        .map_err(|error| format!("cannot reach {} through its jump host: {error}", known.host))?;
    // It ends with the connection; nobody waits for it, as it ends with this process, too.
    drop(child);
    let socket = near.try_clone().map_err(|error| error.to_string())?;
    session.set_tcp_stream(near);
    Ok(socket.into())
}

/// The server may listen on only one of the addresses of its name. Those of IPv4 come first,
/// because the address of the login is also that of the node.
fn connect_to_any_address(known: &Known) -> io::Result<TcpStream> {
    let mut addresses = Vec::from_iter((known.host.as_str(), known.port).to_socket_addrs()?);
    addresses.sort_by_key(SocketAddr::is_ipv6);
    let mut first_error = None;
    for address in addresses {
        match TcpStream::connect_timeout(&address, STEP_MAX / 2) {
            Ok(stream) => return Ok(stream),
            Err(error) => first_error = first_error.or(Some(error)),
        }
    }
    Err(first_error.unwrap_or_else(|| io::Error::other("the name has no address")))
}

/// A program whose input and output are the connection.
fn over(mut command: Command) -> io::Result<(UnixStream, Child)> {
    let (near, far) = UnixStream::pair()?;
    let input = OwnedFd::from(far.try_clone()?);
    let child = command.stdin(Stdio::from(input)).stdout(Stdio::from(OwnedFd::from(far)));
    let child = child.stderr(Stdio::null()).spawn()?;
    Ok((near, child))
}

fn check_key(name: &str, known: &Known, session: &Session) -> Result<(), LoginError> {
    let unsupported = |why: &str| LoginError::Unsupported(why.to_owned());
    let (key, _) = session.host_key().ok_or_else(|| unsupported("it has no host key"))?;
    // libssh2 does not know this mark.
    let encoded = base64::engine::general_purpose::STANDARD.encode(key);
    let revokes = |line: &str| {
        let mut words = line.split_whitespace();
        words.next() == Some("@revoked") && words.any(|word| word == encoded)
    };
    for file in &known.known_hosts {
        if String::from_utf8_lossy(&std::fs::read(file).unwrap_or_default()).lines().any(revokes) {
            return Err(LoginError::Final(format!(
                "its host key is REVOKED in {}",
                file.display()
            )));
        }
    }
    let mut hosts = session.known_hosts().map_err(|error| unsupported(&error.to_string()))?;
    for file in known.known_hosts.iter().filter(|file| file.exists()) {
        // Lines that it does not understand are passed over, as ssh does.
        let _ = hosts.read_file(file, KnownHostFileKind::OpenSSH);
    }
    let check = match &known.key_alias {
        Some(alias) => hosts.check(alias, key),
        None => hosts.check_port(&known.host, known.port, key),
    };
    let refused = match check {
        CheckResult::Match => return Ok(()),
        CheckResult::NotFound => {
            Err(format!("its host key is unknown: {}", known.how_to_learn_key(name)))
        }
        CheckResult::Mismatch => Err(format!(
            "its host key does NOT match the known key for {}: this may be a man-in-the-middle \
             attack. If the host was reinstalled, remove the old key with ssh-keygen -R '{}'",
            known.host,
            known.key_name()
        )),
        CheckResult::Failure => Err("cannot read the known_hosts files".to_owned()),
    };
    // The host may have a certificate, which ssh checks.
    refused.map_err(LoginError::Unsupported)
}

/// Tries the keys of the agent, then those of the files; says what was tried.
fn authenticate(known: &Known, session: &Session) -> String {
    let mut tried = Vec::new();
    let by_agent = || -> Result<usize, ssh2::Error> {
        let mut agent = session.agent()?;
        agent.connect()?;
        agent.list_identities()?;
        let keys = agent.identities()?;
        let _ = keys.iter().any(|key| agent.userauth(&known.user, key).is_ok());
        Ok(keys.len())
    };
    if let Ok(keys @ 1..) = by_agent() {
        tried.push(format!("{keys} keys from the SSH agent"));
    }
    for key in known.keys.iter().filter(|key| key.exists()) {
        if session.authenticated() {
            break;
        }
        let _ = session.userauth_pubkey_file(&known.user, None, key, None);
        tried.push(key.display().to_string());
    }
    if tried.is_empty() { "no key (none found)".to_owned() } else { tried.join(", ") }
}
