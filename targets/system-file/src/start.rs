//! A node of somebody's own system: its command, started where a bundled node would be.
//!
//! ```text
//!   controller --start--> tribunal node FILE --exec--> ./kv --id=1 ...    the same process
//!                              '--fork--> waits until the node is ready, says so, and ends
//! ```
//!
//! The command takes the place of this process, so that whatever is done to the node is done to it.
//! What it prints goes into the node's log, since the controller reads standard output.

use super::SystemConfig;
use super::file::SystemFile;
use super::steps::RequestLine;
use super::supervisor::supervise;
use nix::errno::Errno;
use nix::sys::signal::{SigSet, Signal, kill};
use nix::unistd::{Pid, getpid};
use std::ffi::{OsStr, OsString};
use std::io::{self, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};
use targets_clients::description::Ready;
use targets_clients::drivers::{ClientDriver, HttpProbe, STDIO, start_relay};
use targets_clients::launch::{command, data_folder, write_files};
use targets_clients::roles::{Role, Topology, TopologyNode};
use targets_clients::seat::Seat;
use targets_core::links::NodeId;
use targets_core::node::{NodeConfig, NodeError, Status};
use targets_core::node_settings::NodeSettings;
use targets_linux::cluster::NODE_PORT;
use targets_linux::socket_tables::{TcpState, tcp_sockets};
use targets_linux::sys::{exit_now, leave_behind};

/// How often it is asked whether a node is ready.
const ASK_EVERY: Duration = Duration::from_millis(20);

/// When the node's log is told why it may not be ready.
const HINT_AFTER: Duration = Duration::from_secs(5);

/// How long one such question may take.
const ASK_MAX: Duration = Duration::from_secs(1);

/// Becomes the node that is described. Comes back only if that fails.
pub(super) fn become_node(
    file: &Path,
    node: &NodeConfig,
    configuration: &SystemConfig,
    settings: &NodeSettings,
) -> NodeError {
    let refuse = |reason: String| NodeError::Config { path: file.to_owned(), reason };
    let SystemConfig { folder, description, ready_headers, files, .. } = configuration;
    let begin = || -> Result<Vec<(String, Command)>, String> {
        let data = data_folder(node)?;
        let topology = description.topology(node.nodes.len() as u8);
        let (me, labels) = (usize::from(node.me.0), topology.labels());
        let non_members = &description.non_members_at_start(&topology, settings);
        let seat = Seat { data: &data, labels: &labels, non_members, ..Seat::new(me, &node.nodes) };
        write_files(files, seat)?;
        let own = &topology.nodes()[me];
        let (mut commands, mut asked) = (Vec::new(), Vec::new());
        for (name, role) in description.roles_on(own) {
            let start = description.start_of(role, settings);
            commands.push((name.clone(), command(&start, role, folder, seat)?));
            asked.extend(question(description, role, seat)?);
        }
        let http = HttpProbe::new(folder, &description.client, ready_headers);
        let http = http.map_err(|error| error.to_string())?;
        // The controller holds back these signals, and a graceful stop needs them.
        SigSet::all().thread_unblock().map_err(|errno| errno.to_string())?;
        // No child of the node, which may be a program that waits for its children.
        let pid = getpid();
        leave_behind(|| watch(pid, asked, &http))
            .map_err(|errno| format!("cannot fork: {errno}"))?;
        // After that fork, so that only the node has the ends of its pipes.
        if description.uses_stdio(&own.role) {
            start_relay(&mut commands[0].1, node.nodes[me].ip())
                .map_err(|error| format!("cannot connect its standard input: {error}"))?;
        }
        Ok(commands)
    };
    match begin().map(<[_; 1]>::try_from) {
        Ok(Ok([(_, mut command)])) => {
            let program = command.get_program().to_string_lossy().into_owned();
            let error = command.exec();
            refuse(format!("cannot start {program}: {error}"))
        }
        Ok(Err(several)) => supervise(several).map_or_else(refuse, |code| exit_now(code)),
        Err(reason) => refuse(reason),
    }
}

/// The argument with which the simulator starts a `stdio` node, followed by the node's command.
pub const STDIO_NODE_FLAG: &str = "--sim-stdio-node";

/// Becomes that command. Comes back only if that fails.
pub fn become_stdio_node(program: &OsStr, arguments: &[OsString]) -> io::Error {
    let mut command = Command::new(program);
    let started = start_relay(command.args(arguments), Ipv4Addr::UNSPECIFIED.into());
    started.err().unwrap_or_else(|| command.exec())
}

impl SystemFile {
    /// Whether the nodes of this role get their requests on standard input.
    pub(super) fn uses_stdio(&self, role: &Role) -> bool {
        self.client.has(STDIO) && role.serves_clients()
    }

    /// The role of each process on a node, with its name.
    pub(super) fn roles_on<'a>(
        &'a self,
        node: &'a TopologyNode,
    ) -> impl Iterator<Item = (&'a String, &'a Role)> {
        let beside = self.roles.iter().filter(|(_, it)| it.with.as_ref() == Some(&node.label.role));
        [(&node.label.role, &node.role)].into_iter().chain(beside)
    }
}

/// Asks a node from outside, until it is ready or no longer awaited.
pub(super) fn await_ready(
    config: &SystemConfig,
    nodes: &[SocketAddr],
    node: NodeId,
    is_awaited: &dyn Fn() -> bool,
) -> Result<(), String> {
    let (file, me) = (&config.description, usize::from(node.0));
    let http = HttpProbe::new(&config.folder, &file.client, &config.ready_headers);
    let http = http.map_err(|error| error.to_string())?;
    for (_, role) in file.roles_on(&file.topology(nodes.len() as u8).nodes()[me]) {
        let Some(question) = question(file, role, Seat::new(me, nodes))? else { continue };
        while is_awaited() && !is_ready(&question, &http) {
            std::thread::sleep(ASK_EVERY);
        }
    }
    Ok(())
}

/// What shows that a node is ready.
#[derive(Clone, Debug)]
struct Question {
    address: SocketAddr,
    /// The path of a request, if an open port is not enough.
    path: Option<String>,
    /// Who decides, if the description does not say how: a database listens before it serves.
    driver: Option<&'static dyn ClientDriver>,
}

/// The port that shows whether a node is ready, if the description says one.
pub(super) fn port(description: &SystemFile) -> Option<u16> {
    let anywhere = [SocketAddr::from((Ipv4Addr::UNSPECIFIED, NODE_PORT))];
    let asked = question(description, &Role::default(), Seat::new(0, &anywhere));
    asked.ok().flatten().map(|question| question.address.port())
}

/// The same for each node; 0 if it has none.
pub(super) fn ready_ports(description: &SystemFile, topology: &Topology) -> Vec<u16> {
    let labels = topology.labels();
    let anywhere = vec![SocketAddr::from((Ipv4Addr::UNSPECIFIED, NODE_PORT)); labels.len()];
    let port = |(me, node): (usize, &TopologyNode)| {
        let seat = Seat { labels: &labels, ..Seat::new(me, &anywhere) };
        question(description, &node.role, seat).ok().flatten().map_or(0, |it| it.address.port())
    };
    topology.nodes().iter().enumerate().map(port).collect()
}

/// The port that clients use, if the nodes' own is [`NODE_PORT`].
pub(super) fn client_port(description: &SystemFile) -> Option<u16> {
    let anywhere = [SocketAddr::from((Ipv4Addr::UNSPECIFIED, NODE_PORT))];
    targets_clients::drivers::port(
        &description.system,
        &description.direct_client(),
        Seat::new(0, &anywhere),
    )
    .ok()
}

/// See [`SystemConfig::service_port`].
pub(super) fn service_port(file: &SystemFile, seat: Seat<'_>) -> Option<u16> {
    let role = file.topology(seat.nodes.len() as u8).nodes().get(seat.me)?.role.clone();
    let of_clients = targets_clients::drivers::port(&file.system, &file.direct_client(), seat).ok();
    // A client program's arguments need not name a port.
    let is_named = |port: &u16| role.serves_clients() && *port != seat.port();
    of_clients
        .filter(is_named)
        .or(role.port)
        .or_else(|| Some(question(file, &role, seat).ok()??.address.port()))
}

/// By default a process is ready when it listens where clients ask it. One that has neither clients
/// nor a port is ready at once.
fn question(
    description: &SystemFile,
    role: &Role,
    seat: Seat<'_>,
) -> Result<Option<Question>, String> {
    let port =
        targets_clients::drivers::port(&description.system, &description.direct_client(), seat);
    let port = port.map_err(|error| error.to_string())?;
    let start = role.over(&description.system, false);
    // Without a client, nothing else says that the process listens.
    let has_port = description.require_client().is_ok()
        || role.port.is_some()
        || serde_json::json!(start).to_string().contains("{port}");
    let ready = start.ready;
    let own_port = role.port.filter(|_| !role.serves_clients());
    let (given_port, path) = match &ready {
        Some(Ready::Port(port)) => (Some(*port), None),
        Some(Ready::Request(request)) => {
            let line = RequestLine::parse(request).filter(|line| line.method == "GET");
            let hint = "expected a port, or a request such as GET /health";
            let line = line.ok_or(format!("ready = {request:?}: {hint}"))?;
            (line.port, Some(line.path.to_owned()))
        }
        None if !has_port || !role.serves_clients() && own_port.is_none() => return Ok(None),
        None => (None, None),
    };
    let address =
        SocketAddr::new(seat.nodes[seat.me].ip(), given_port.or(own_port).unwrap_or(port));
    let driver = match role.serves_clients() && description.require_client().is_ok() {
        _ if ready.is_some() => None,
        true => description.driver().ok(),
        false => role.port.and_then(targets_clients::drivers::of_well_known_port),
    };
    Ok(Some(Question { address, path, driver }))
}

/// Asks until the node is ready, says so, and ends; it ends, too, when the node does.
fn watch(node: Pid, mut questions: Vec<Question>, http: &HttpProbe) {
    let begun = Instant::now();
    let mut hinted = false;
    // Who has become another user may not be sent anything, and is there all the same.
    while kill(node, None::<Signal>) != Err(Errno::ESRCH) {
        questions.retain(|question| !is_ready(question, http));
        let Some(question) = questions.first() else {
            let serving = Status::Serving { pid: getpid().as_raw().unsigned_abs(), boot: 0 };
            let mut line = serde_json::to_vec(&serving).unwrap_or_default();
            line.push(b'\n');
            let _ = io::stdout().write_all(&line).and_then(|()| io::stdout().flush());
            break;
        };
        if !hinted && begun.elapsed() > HINT_AFTER {
            hinted = true;
            eprintln!("{}", hint(question));
        }
        // A small server is ready within a few milliseconds.
        std::thread::sleep(begun.elapsed().clamp(ASK_EVERY / 10, ASK_EVERY));
    }
}

/// Why a node may not be ready, for its log.
fn hint(question: &Question) -> String {
    let Question { address, path, driver } = question;
    if driver.is_some_and(|it| it.name() == STDIO) {
        return "tribunal: the node has not begun to read its standard input".to_owned();
    }
    let listeners = tcp_sockets("self").into_iter().filter(|it| it.state == TcpState::Listen);
    let open = Vec::from_iter(listeners.map(|it| it.local_address));
    let listens = open.iter().any(|one| {
        one.port() == address.port() && (one.ip().is_unspecified() || one.ip() == address.ip())
    });
    let elsewhere: Vec<String> = open.iter().map(SocketAddr::to_string).collect();
    match (path, listens) {
        (Some(path), true) => format!("tribunal: GET {path} on {address} does not return 2xx"),
        (None, true) => format!("tribunal: {address} is open but unreachable"),
        (_, false) if elsewhere.is_empty() => {
            format!("tribunal: nothing is listening on {address} or on any other port")
        }
        (_, false) => {
            format!(
                "tribunal: nothing is listening on {address}; the node listens on {}",
                elsewhere.join(", ")
            )
        }
    }
}

fn is_ready(question: &Question, http: &HttpProbe) -> bool {
    let Question { address, path, driver } = question;
    if let Some(path) = path {
        return http.is_ready(*address, path, ASK_MAX);
    }
    let asked = || -> io::Result<bool> {
        let stream = TcpStream::connect_timeout(address, ASK_MAX)?;
        stream.set_read_timeout(Some(ASK_MAX))?;
        driver.map_or(Ok(true), |driver| driver.is_ready(stream))
    };
    asked().unwrap_or(false)
}

#[cfg(test)]
mod tests {
    use super::{Question, Role, Seat, question};
    use serde_json::json;
    use std::net::SocketAddr;

    fn nodes() -> Vec<SocketAddr> {
        ["10.0.0.1:7000", "10.0.0.2:7000", "10.0.0.3:7000"].map(|a| a.parse().unwrap()).into()
    }

    #[test]
    fn a_node_is_ready_where_clients_ask_it_unless_something_else_is_said() {
        let asked = |ready: serde_json::Value, client: serde_json::Value| {
            let system = json!({"name": "kv", "start": "./kv", "ready": ready});
            let description = json!({"system": system, "client": client});
            let description = serde_json::from_value(description).unwrap();
            let nodes = nodes();
            let Question { address, path, .. } =
                question(&description, &Role::default(), Seat::new(0, &nodes)).unwrap().unwrap();
            (address.port(), path)
        };
        let http = || json!({"http": "http://{ip}:8080/v1"});
        assert_eq!(asked(json!(null), http()), (8080, None));
        assert_eq!(asked(json!(9000), http()), (9000, None));
        assert_eq!(asked(json!("GET /health"), http()), (8080, Some("/health".to_owned())));
        let program = json!({"program": ["python3", "client.py", "{ip}:6379"]});
        assert_eq!(asked(json!(null), program), (6379, None));
        let postgres = |url: &str| json!({"postgres": url});
        assert_eq!(asked(json!(null), postgres("postgres://a:b@{ip}:6432/c")), (6432, None));
        assert_eq!(asked(json!(null), postgres("postgres://a@{ip}")), (5432, None));
    }

    #[test]
    fn a_database_behind_a_service_has_to_accept_logins() {
        let file = json!({"system": {"name": "shop"}, "client": {"http": "http://{ip}:8080"}});
        let file = serde_json::from_value(file).unwrap();
        for (ready, driver) in [(None, Some("postgres")), (Some(5432), None)] {
            let role = json!({"port": 5432, "clients": false, "ready": ready});
            let role = serde_json::from_value(role).unwrap();
            let asked = question(&file, &role, Seat::new(0, &nodes())).unwrap().unwrap();
            assert_eq!(asked.driver.map(targets_clients::drivers::ClientDriver::name), driver);
        }
    }

    #[test]
    fn a_role_is_ready_on_its_port_unless_the_client_has_another() {
        for (address, port) in [("redis://{ip}", 6379), ("{ip}:8080", 8080)] {
            let file = json!({
                "system": {"name": "kv"},
                "roles": {"db": {"start": "./kv", "port": 6379}},
                "client": {"program": ["./client", address]},
            });
            let file: super::SystemFile = serde_json::from_value(file).unwrap();
            assert_eq!(super::ready_ports(&file, &file.topology(1)), [port]);
        }
    }
}
