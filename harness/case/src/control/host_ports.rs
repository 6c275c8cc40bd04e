//! Lets a command in the clients' network reach the servers on its host's loopback interface, such
//! as a mock or the published port of a container.
//!
//! A relay process stays in the host's network, and reports which ports are open there. The
//! supervisor listens on the same ones, so a closed port still refuses connections.

use super::{Connection, Socket, forwarding};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, BufRead};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};
use tokio::io::BufReader;
use tokio::net::{TcpListener, UnixListener};
use tokio::task::JoinHandle;
use tokio::time::sleep;

/// The argument with which this executable is the relay.
pub const FLAG: &str = "--relay-host-ports";
const POLL: Duration = Duration::from_millis(10);
/// One socket may have opened while another closed, which leaves their number unchanged.
const SCAN_EVERY: Duration = Duration::from_secs(1);
/// Reading the table of sockets takes milliseconds, so a pause of this many times as long follows.
const PAUSE_FACTOR: u32 = 10;
const LISTEN_STATE: &str = "0A";

#[derive(Clone, Serialize, Deserialize)]
enum RelayRequest {
    /// Answered with the open ports, again and again.
    Watch,
    /// The rest of the connection goes to this address.
    Connect(SocketAddr),
}

fn socket_beside(control: &Socket) -> Socket {
    Socket(control.directory().join("host"))
}

/// Starts the relay of a run in this network. It ends when its standard input is closed.
pub fn start_relay(run: &Path) -> io::Result<Child> {
    let listener = socket_beside(&Socket::in_run(run)?).bind()?;
    let mut command = Command::new(std::env::current_exe()?);
    // In its own process group, it still serves a command that cleans up after Ctrl-C.
    command.arg(FLAG).process_group(0).stdin(Stdio::piped()).stdout(OwnedFd::from(listener)).spawn()
}

/// The whole life of a relay, whose standard output is its listening socket.
pub fn relay() -> io::Result<()> {
    targets_core::threads::spawn("input", || {
        let _ = io::copy(&mut io::stdin(), &mut io::sink());
        std::process::exit(0)
    });
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
        let listener = UnixListener::from_std(io::stdout().as_fd().try_clone_to_owned()?.into())?;
        loop {
            match listener.accept().await {
                Ok((stream, _)) => drop(tokio::spawn(serve(Connection(BufReader::new(stream))))),
                Err(_) => sleep(POLL).await,
            }
        }
    })
}

async fn serve(mut connection: Connection) -> io::Result<()> {
    if let RelayRequest::Connect(address) = connection.receive().await? {
        return connection.forward_to(address).await;
    }
    loop {
        let (counts, scanned) = (socket_counts(), Instant::now());
        connection.send(&open_ports()).await?;
        sleep((scanned.elapsed() * PAUSE_FACTOR).min(SCAN_EVERY)).await;
        while socket_counts() == counts && scanned.elapsed() < SCAN_EVERY {
            sleep(POLL).await;
        }
    }
}

fn socket_counts() -> [Option<String>; 2] {
    ["/proc/net/sockstat", "/proc/net/sockstat6"].map(|path| {
        let text = fs::read_to_string(path).ok()?;
        Some(text.split_once("TCP")?.1.split_whitespace().nth(2)?.to_owned())
    })
}

fn open_ports() -> BTreeSet<SocketAddr> {
    let tables = ["/proc/net/tcp", "/proc/net/tcp6"].into_iter().flat_map(File::open);
    // The kernel lists the listening sockets first.
    let listeners = tables.flat_map(|table| {
        io::BufReader::new(table).lines().skip(1).map_while(|line| parse_listener(&line.ok()?))
    });
    listeners.flat_map(loopback_addresses).collect()
}

/// An address is printed as 32-bit words in the machine's byte order.
fn parse_listener(line: &str) -> Option<SocketAddr> {
    let mut fields = line.split_whitespace();
    let (host, port) = fields.nth(1)?.split_once(':')?;
    fields.nth(1).filter(|state| *state == LISTEN_STATE)?;
    let words = (0..4).map_while(|at| u32::from_str_radix(host.get(8 * at..8 * at + 8)?, 16).ok());
    let bytes = Vec::from_iter(words.flat_map(u32::to_ne_bytes));
    let host = match <[u8; 16]>::try_from(bytes) {
        Ok(bytes) => IpAddr::from(bytes),
        Err(bytes) => IpAddr::from(*bytes.first_chunk::<4>()?),
    };
    Some(SocketAddr::new(host.to_canonical(), u16::from_str_radix(port, 16).ok()?))
}

fn loopback_addresses(listener: SocketAddr) -> impl Iterator<Item = SocketAddr> {
    let hosts = match listener.ip() {
        IpAddr::V4(Ipv4Addr::UNSPECIFIED) => vec![Ipv4Addr::LOCALHOST.into()],
        IpAddr::V6(Ipv6Addr::UNSPECIFIED) => {
            vec![Ipv4Addr::LOCALHOST.into(), Ipv6Addr::LOCALHOST.into()]
        }
        host => Vec::from_iter(host.is_loopback().then_some(host)),
    };
    hosts.into_iter().map(move |host| SocketAddr::new(host, listener.port()))
}

/// Forwards the host's ports from now on, except the `published` ones, which lead to nodes. A run
/// without a relay is in the host's network already.
pub(super) async fn mirror(control: &Socket, published: BTreeSet<u16>) -> io::Result<()> {
    let socket = socket_beside(control);
    let Ok(mut relay) = socket.open(&RelayRequest::Watch).await else { return Ok(()) };
    let mut mirror = Mirror { socket, published, forwarders: BTreeMap::new() };
    mirror.update(relay.receive().await?).await;
    tokio::spawn(async move {
        while let Ok(open) = relay.receive().await {
            mirror.update(open).await;
        }
    });
    Ok(())
}

struct Mirror {
    socket: Socket,
    published: BTreeSet<u16>,
    forwarders: BTreeMap<SocketAddr, JoinHandle<()>>,
}

impl Mirror {
    async fn update(&mut self, mut open: BTreeSet<SocketAddr>) {
        let closed = self.forwarders.extract_if(.., |address, _| !open.remove(address));
        closed.for_each(|(_, forwarder)| forwarder.abort());
        for address in open.into_iter().filter(|it| !self.published.contains(&it.port())) {
            // The command may listen there itself.
            let Ok(listener) = TcpListener::bind(address).await else { continue };
            let request = RelayRequest::Connect(address);
            let forwarder = forwarding::forward(listener, self.socket.clone(), request);
            self.forwarders.insert(address, tokio::spawn(forwarder));
        }
    }
}
