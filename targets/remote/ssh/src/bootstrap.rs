//! From a name to an agent that answers: choose a transport, copy this program to the host under
//! its hash unless it is there, and start it.

use super::client::Known;
use super::command_transport::CommandTransport;
use super::session::{LoginError, SessionTransport};
use super::transport::{Transport, Tunnel};
use super::{Host, HostSettings, POLICY_FLAG, ReachError, Wanted, greeting};
use flate2::Compression;
use flate2::write::GzEncoder;
use sha2::{Digest, Sha256};
use std::fmt::Write as _;
use std::io::{self, Write};
use std::net::{Ipv4Addr, TcpListener};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU8, Ordering};

/// Where this program is kept on a host, and whether it is there. Only the program is left behind.
const LOOK: &str = "d=${XDG_CACHE_HOME:-$HOME/.cache}/tribunal; f=PROGRAM; uname -m; \
                    echo \"$SSH_CONNECTION\"; echo \"$f\"; \
                    [ \"$(sha256sum 2>/dev/null <\"$f\" | cut -c1-64)\" != HASH ] || echo there";

/// Copies it: beside its place first, so that half a program is never started. Other versions go.
/// Hosts may share their home, so nobody touches what another one is copying.
const COPY: &str = "d=${XDG_CACHE_HOME:-$HOME/.cache}/tribunal; f=$d/HASH; umask 077; \
                    mkdir -p \"$d\" && gzip -dc >\"$f.$$\" && \
                    [ \"$(sha256sum <\"$f.$$\" | cut -c1-64)\" = HASH ] && chmod 700 \"$f.$$\" && \
                    { [ \"$(sha256sum 2>/dev/null <\"$f\" | cut -c1-64)\" = HASH ] || rm -f \"$f\"; } && \
                    { ln \"$f.$$\" \"$f\" 2>/dev/null; rm -f \"$f.$$\"; } && \
                    find \"$d\" -maxdepth 1 -type f ! -name HASH \\( ! -name '*.*' -o -mmin +60 \\) -delete";

/// Lines around what a command prints. Before it the user's shell may greet, or warn of a locale.
const BEGUN: &str = "tribunal-begun";
const SUCCEEDED: &str = "tribunal-succeeded";

/// This program, as it is copied.
struct Program {
    hash: String,
    bytes: Vec<u8>,
    packed: OnceLock<Vec<u8>>,
}

pub(super) fn reach(wanted: &Wanted, settings: &HostSettings) -> Result<Host, ReachError> {
    let (transport, is_direct) = choose_transport(&wanted.name, settings)?;
    let program = program()?;
    let installed = settings.agent.as_ref().map(|(agent, _)| quote(agent));
    let look = LOOK.replace("HASH", &program.hash);
    let look = look.replace("PROGRAM", &installed.unwrap_or(format!("$d/{}", program.hash)));
    let look = run(&*transport, &look, &[])?;
    let mut lines = look.lines();
    let mut line = || lines.next().unwrap_or_default().to_owned();
    let (machine, connection, path, there) = (line(), line(), line(), line());
    if machine != std::env::consts::ARCH {
        let ours = std::env::consts::ARCH;
        return Err(format!(
            "the host is {machine}, but this binary is for {ours}; build one for the host"
        )
        .into());
    }
    let command = match &settings.agent {
        Some(_) if there != "there" => {
            return Err(format!(
                "{path} is missing or is a different build; install a copy of this binary"
            )
            .into());
        }
        Some((agent, policy)) => {
            let sudo = "$([ \"$(id -u)\" = 0 ] || echo sudo -n)";
            format!("{sudo} {} {POLICY_FLAG} {}", quote(agent), quote(policy))
        }
        None => {
            if there != "there" {
                run(&*transport, &COPY.replace("HASH", &program.hash), program.packed())
                    .map_err(|error| format!("cannot copy this binary to the host: {error}"))?;
            }
            format!("{} host{}", quote(&path), if wanted.grants.links { " --links" } else { "" })
        }
    };
    // Whoever has to pass another host comes by the session, and so do the clients.
    let server = connection.split(' ').nth(2).and_then(|ip| ip.parse().ok());
    let address: Option<Ipv4Addr> = wanted.address.or(server);
    let tunnel = match address.filter(|_| !is_direct) {
        None => None,
        Some(address) => {
            let listener = tunnel_listener(wanted.port);
            let listener =
                listener.map_err(|error| format!("cannot open a port for its clients: {error}"))?;
            Some(Tunnel { listener, to: (address, wanted.port) })
        }
    };
    let near = tunnel.as_ref().and_then(|tunnel| tunnel.listener.local_addr().ok());
    // A greeting of the shell may lack the end of its line.
    let wire = transport.start(&format!("echo; exec {command} 2>&1"), tunnel);
    let wire = wire.map_err(|error| error.to_string())?;
    let ready = greeting(&wire).map_err(|error| match error {
        ReachError::Failed(why)
            if why.contains("Permission denied") && settings.agent.is_none() =>
        {
            let why = "its home directory is mounted noexec: install this binary on the host, and \
                       set `agent` in the inventory";
            ReachError::Failed(why.to_owned())
        }
        error => error,
    })?;
    let mut host = Host::greeted(&Wanted { address, ..wanted.clone() }, wire, near, ready)?;
    // sudo does not pass the variable on.
    host.ready.connection = Some(connection).filter(|it| !it.is_empty());
    host.settings = settings.clone();
    Ok(host)
}

/// Also says whether clients can connect to the host without it.
fn choose_transport(
    name: &str,
    settings: &HostSettings,
) -> Result<(Box<dyn Transport>, bool), String> {
    if let Some(words) = &settings.transport {
        return Ok((Box::new(CommandTransport::new(words, name)), true));
    }
    let known = Known::with_options(name, &settings.ssh_options)?;
    let is_direct = known.known.jump.is_none() && known.known.command.is_none();
    let ssh = || Box::new(CommandTransport::ssh(name, &settings.ssh_options));
    if known.needs_ssh {
        return Ok((ssh(), is_direct));
    }
    match SessionTransport::log_in(name, &known.known) {
        Ok(session) => Ok((Box::new(session), is_direct)),
        Err(LoginError::Final(why)) => Err(why),
        // Certificates, hardware keys and newer algorithms show only in a failed attempt.
        Err(LoginError::Unsupported(why)) => match run(&*ssh(), "true", &[]) {
            Ok(_) => Ok((ssh(), is_direct)),
            Err(_) => Err(why),
        },
    }
}

fn quote(word: &str) -> String {
    shlex::try_quote(word).unwrap_or_default().into_owned()
}

/// The near end of a tunnel to this port. It has a loopback address of its own, so that a client
/// never reaches a server on 127.0.0.1 in the host's place. It has the host's port, which
/// descriptions often spell out, unless that is not free.
fn tunnel_listener(port: u16) -> io::Result<TcpListener> {
    static TUNNELS: AtomicU8 = AtomicU8::new(1);
    let [.., high, low] = std::process::id().to_be_bytes();
    let address = Ipv4Addr::new(127, high | 1, low, TUNNELS.fetch_add(1, Ordering::Relaxed));
    TcpListener::bind((address, port)).or_else(|_| TcpListener::bind((address, 0)))
}

/// This program, read once for all hosts.
fn program() -> Result<&'static Program, String> {
    static PROGRAM: OnceLock<Result<Program, String>> = OnceLock::new();
    let read = || {
        if !cfg!(target_feature = "crt-static") {
            return Err("this binary is dynamically linked and would not run on other hosts; \
                        `tribunal doctor` shows how to get a static one"
                .to_owned());
        }
        let failed = |error: io::Error| format!("cannot read this binary: {error}");
        let bytes = std::fs::read("/proc/self/exe").map_err(failed)?;
        let mut hash = String::new();
        for byte in Sha256::digest(&bytes) {
            write!(hash, "{byte:02x}").expect("text takes everything");
        }
        Ok(Program { hash, bytes, packed: OnceLock::new() })
    };
    PROGRAM.get_or_init(read).as_ref().map_err(Clone::clone)
}

impl Program {
    fn packed(&self) -> &[u8] {
        self.packed.get_or_init(|| {
            let mut packer = GzEncoder::new(Vec::new(), Compression::fast());
            packer
                .write_all(&self.bytes)
                .and_then(|()| packer.finish())
                .expect("memory takes everything")
        })
    }
}

/// Runs a script, and gives what it printed.
fn run(transport: &dyn Transport, script: &str, input: &[u8]) -> Result<String, String> {
    let script = format!("echo {BEGUN}; echo {BEGUN} >&2; {script} && echo {SUCCEEDED}");
    let (said, complaint) = transport.run(&script, input).map_err(|error| error.to_string())?;
    let (said, complaint) = (after_greeting(&said), after_greeting(&complaint));
    match said.strip_suffix(SUCCEEDED) {
        Some(said) => Ok(said.to_owned()),
        None if !complaint.is_empty() => Err(complaint.to_owned()),
        None => Err(format!("a remote shell command failed with output {said:?}")),
    }
}

/// All of the text if the command has not begun.
fn after_greeting(text: &str) -> &str {
    text.rsplit_once(BEGUN).map_or(text, |(_, own)| own).trim()
}
