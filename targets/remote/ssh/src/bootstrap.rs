//! From a name to an agent that answers: choose a transport, copy this program to the host under
//! its hash unless it is there, and start it.

use super::client::Known;
use super::command_transport::CommandTransport;
use super::nodes::power::BOOT_ID;
use super::program::Program;
use super::progress::Upload;
use super::session::{LoginError, SessionTransport};
use super::transport::{Transport, Tunnel};
use super::{
    Host, HostSettings, HostSpec, POLICY_FLAG, ReachError, Ready, RestartedAgent, greeting,
};
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener};
use std::os::unix::net::UnixStream;
use std::sync::atomic::{AtomicU8, Ordering};

/// Where this program is kept on a host, and whether it is there. Only the program is left behind.
const LOOK: &str = "d=${XDG_CACHE_HOME:-$HOME/.cache}/tribunal; f=PROGRAM; uname -m; \
                    echo \"$(cat BOOT_ID)\"; echo \"$SSH_CONNECTION\"; echo \"$f\"; \
                    [ \"$(sha256sum 2>/dev/null <\"$f\" | cut -c1-64)\" != HASH ] || echo there";

/// Copies it: beside its place first, so that half a program is never started. Older versions go.
/// Hosts may share their home, so nobody touches what another one is copying.
const COPY: &str = "d=${XDG_CACHE_HOME:-$HOME/.cache}/tribunal; f=$d/HASH; umask 077; \
                    mkdir -p \"$d\" && gzip -dc >\"$f.$$\" && \
                    [ \"$(sha256sum <\"$f.$$\" | cut -c1-64)\" = HASH ] && chmod 700 \"$f.$$\" && \
                    { [ \"$(sha256sum 2>/dev/null <\"$f\" | cut -c1-64)\" = HASH ] || rm -f \"$f\"; } && \
                    { ln \"$f.$$\" \"$f\" 2>/dev/null; rm -f \"$f.$$\"; } && \
                    { find \"$d\" -maxdepth 1 -type f ! -name HASH -mmin +60 -exec rm -f {} + || true; }";

/// Lines around what a command prints. Before it the user's shell may greet, or warn of a locale.
const BEGUN: &str = "tribunal-begun";
const SUCCEEDED: &str = "tribunal-succeeded";

/// An agent that has greeted.
struct Login {
    wire: UnixStream,
    ready: Ready,
    address: Option<IpAddr>,
    tunnel: Option<SocketAddr>,
    connection: String,
    boot_id: String,
}

pub(super) fn reach(wanted: &HostSpec) -> Result<Host, ReachError> {
    let Login { wire, ready, address, tunnel, connection, boot_id } = start_agent(wanted, None)?;
    let mut host = Host::greeted(&HostSpec { address, ..wanted.clone() }, wire, tunnel, ready)?;
    // sudo does not pass the variable on.
    host.ready.connection = Some(connection).filter(|it| !it.is_empty());
    host.boot_id = boot_id;
    Ok(host)
}

pub(super) fn restart_agent(host: &Host) -> Result<RestartedAgent, String> {
    let (name, address, never) = (host.name.clone(), Some(host.address), host.never.clone());
    let settings = host.settings.clone();
    let wanted = HostSpec { name, address, port: host.port, grants: host.grants, never, settings };
    let login = start_agent(&wanted, Some(host)).map_err(|it| it.to_string())?;
    Ok(RestartedAgent { wire: login.wire, boot_id: login.boot_id })
}

/// After a reboot, `earlier` has the tunnel that the clients know.
fn start_agent(wanted: &HostSpec, earlier: Option<&Host>) -> Result<Login, ReachError> {
    let settings = &wanted.settings;
    let (transport, is_direct) = choose_transport(&wanted.name, settings)?;
    let look_for = |program: &Program| -> Result<[String; 5], String> {
        let installed = settings.agent.as_ref().map(|(agent, _)| quote(agent));
        let look = LOOK.replace("HASH", &program.hash).replace("BOOT_ID", BOOT_ID);
        let look = look.replace("PROGRAM", &installed.unwrap_or(format!("$d/{}", program.hash)));
        let look = run(&wanted.name, &*transport, &look, &[])?;
        let mut lines = look.lines();
        Ok(std::array::from_fn(|_| lines.next().unwrap_or_default().to_owned()))
    };
    let mut program = Program::own().map_err(|it| it.to_string())?;
    let mut found = look_for(&program)?;
    let is_foreign = found[0] != std::env::consts::ARCH;
    if is_foreign {
        let path = settings.other_binary.as_ref().map(|(path, _)| path.as_path());
        program = Program::for_machine(&found[0], path).map_err(|it| it.to_string())?;
        found = look_for(&program)?;
    }
    let [_, boot_id, connection, path, there] = found;
    let is_ours = std::fs::read_to_string(BOOT_ID).is_ok_and(|it| it.trim() == boot_id);
    if settings.power.is_some() && is_ours {
        let why = "it shares its kernel with this machine, so it cannot have the grant \"power\"";
        return Err(why.to_owned().into());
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
                run(
                    &wanted.name,
                    &*transport,
                    &COPY.replace("HASH", &program.hash),
                    program.packed(),
                )
                .map_err(|error| format!("cannot copy this binary to the host: {error}"))?;
            }
            let flags = if wanted.grants.links { " --links" } else { "" };
            format!("{} host{flags}", quote(&path))
        }
    };
    // A hash cannot show that both ends speak the same protocol.
    if let Some((_, version)) = settings.other_binary.as_ref().filter(|_| is_foreign) {
        let printed = run(&wanted.name, &*transport, &format!("{} --version", quote(&path)), &[])?;
        if !printed.split_whitespace().any(|it| it == version) {
            let printed = printed.trim();
            return Err(format!("`other-binary` is {printed:.80}, but this is {version}").into());
        }
    }
    // Whoever has to pass another host comes by the session, and so do the clients.
    let server = connection.split(' ').nth(2).and_then(|ip| ip.parse().ok());
    let address: Option<IpAddr> = wanted.address.or(server);
    let tunnel = match address.filter(|_| !is_direct) {
        None => None,
        Some(address) => {
            let known = earlier.and_then(|host| host.tunnel);
            let listener = known.map_or_else(|| tunnel_listener(wanted.port), TcpListener::bind);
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
    Ok(Login { wire, ready, address, tunnel: near, connection, boot_id })
}

/// Also says whether clients can connect to the host without it.
fn choose_transport(
    name: &str,
    settings: &HostSettings,
) -> Result<(Box<dyn Transport>, bool), String> {
    if let Some(words) = &settings.transport {
        let directory = settings.transport_directory.clone();
        return Ok((Box::new(CommandTransport::new(words, name, directory)), true));
    }
    let known = Known::with_options(name, &settings.ssh_options)?;
    let is_direct = known.known.jump.is_none() && known.known.command.is_none();
    let ssh = || Box::new(CommandTransport::ssh(name, &settings.ssh_options));
    if known.needs_ssh {
        // The error of `ssh` would not say why it never learns the key.
        if known.known.discards_host_keys
            && let Err(why) = run(name, &*ssh(), "true", &[])
        {
            return Err(format!("{why}; {}", known.known.how_to_learn_key(name)));
        }
        return Ok((ssh(), is_direct));
    }
    match SessionTransport::log_in(name, &known.known) {
        Ok(session) => Ok((Box::new(session), is_direct)),
        Err(LoginError::Final(why)) => Err(why),
        // Certificates, hardware keys and newer algorithms show only in a failed attempt.
        Err(LoginError::Unsupported(why)) => match run(name, &*ssh(), "true", &[]) {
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

/// Runs a script, and gives what it printed.
fn run(
    host: &str,
    transport: &dyn Transport,
    script: &str,
    input: &[u8],
) -> Result<String, String> {
    let script = format!("echo {BEGUN}; echo {BEGUN} >&2; {script} && echo {SUCCEEDED}");
    let input = Upload::new(input);
    let printed = input.report_during(host, || transport.run(&script, &input));
    let (said, complaint) = printed.map_err(|error| error.to_string())?;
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
