//! A loopback address for each node, which stays the same when its pod is replaced.
//!
//! A port listens only while the pod accepts connections. Otherwise a write to a node that is down
//! would be indeterminate, although it was certainly never sent.

use super::kubectl::{Kubectl, KubernetesError, Process};
use super::tunnel::Tunnel;
use nix::poll::{PollFd, PollFlags, poll};
use parking_lot::Mutex;
use std::io::{self, BufRead, BufReader};
use std::net::{IpAddr, Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::os::fd::AsFd;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU8, Ordering};
use std::time::Duration;
use targets_core::threads;

const RETRY_EVERY: Duration = Duration::from_millis(100);
const CONNECTS_WITHIN: Duration = Duration::from_secs(1);

/// A way to the ports of one pod.
#[derive(Debug)]
pub(super) enum Route {
    /// From inside the cluster.
    Direct(IpAddr),
    /// Through the agent.
    Tunnel { tunnel: Arc<Tunnel>, _process: Process },
    /// Without an agent.
    PortForward(PortForward),
}

impl Route {
    /// Says whether the port accepts a connection, and carries the client's until it ends.
    pub(super) fn forward(&self, port: u16, client: Option<TcpStream>) -> bool {
        let address = match self {
            Self::Tunnel { tunnel, .. } => return tunnel.forward(port, client),
            Self::Direct(address) => Some((*address, port).into()),
            Self::PortForward(forward) => forward.local_address(port),
        };
        let server = address.and_then(|it| TcpStream::connect_timeout(&it, CONNECTS_WITHIN).ok());
        if let (Some(server), Some(client)) = (&server, &client) {
            std::thread::scope(|scope| {
                scope.spawn(|| copy(client, server));
                copy(server, client);
            });
        }
        server.is_some()
    }

    pub(super) fn is_broken(&self) -> bool {
        matches!(self, Self::Tunnel { tunnel, .. } if tunnel.is_closed())
    }
}

fn copy(mut from: &TcpStream, mut to: &TcpStream) {
    let _ = to.set_nodelay(true);
    let _ = io::copy(&mut from, &mut to);
    let _ = to.shutdown(Shutdown::Both);
}

/// `kubectl port-forward` for each port, started again whenever a failed connection has ended it.
#[derive(Debug)]
pub(super) struct PortForward {
    kubectl: Kubectl,
    pod: String,
    running: Mutex<Vec<Forwarding>>,
}

#[derive(Debug)]
struct Forwarding {
    port: u16,
    local: SocketAddr,
    has_ended: Arc<AtomicBool>,
    _process: Process,
}

impl PortForward {
    pub(super) fn new(kubectl: &Kubectl, pod: &str) -> Self {
        Self { kubectl: kubectl.clone(), pod: pod.to_owned(), running: Mutex::default() }
    }

    fn local_address(&self, port: u16) -> Option<SocketAddr> {
        let mut running = self.running.lock();
        running.retain(|it| !it.has_ended.load(Ordering::Relaxed));
        if !running.iter().any(|it| it.port == port) {
            running.push(self.start(port)?);
        }
        running.iter().find(|it| it.port == port).map(|it| it.local)
    }

    fn start(&self, port: u16) -> Option<Forwarding> {
        let arguments = ["port-forward", "--address=127.0.0.1", &self.pod, &format!(":{port}")];
        let (output, process) = self.kubectl.stream(&arguments, false).ok()?;
        output.set_read_timeout(Some(10 * CONNECTS_WITHIN)).ok()?;
        let (mut output, mut line) = (BufReader::new(output), String::new());
        // Forwarding from 127.0.0.1:40123 -> 2379
        output.read_line(&mut line).ok()?;
        let local = line.split(' ').find_map(|word| word.parse().ok())?;
        output.get_ref().set_read_timeout(None).ok()?;
        let has_ended = Arc::new(AtomicBool::new(false));
        let ended = Arc::clone(&has_ended);
        threads::spawn("port-forward", move || {
            let _ = io::copy(&mut output, &mut io::sink());
            ended.store(true, Ordering::Relaxed);
        });
        Some(Forwarding { port, local, has_ended, _process: process })
    }
}

/// Chooses the route and the pod's port for a new connection to a local port.
pub(super) type Router = dyn Fn(u16) -> Option<(Arc<Route>, u16)> + Send + Sync;

/// Serves until it is dropped.
pub(super) struct Relay {
    pub(super) address: Ipv4Addr,
    ports: Vec<(u16, Arc<AtomicBool>)>,
    _router: Arc<Router>,
}

impl std::fmt::Debug for Relay {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Relay({})", self.address)
    }
}

impl Relay {
    /// It has the pod's port numbers, which system files spell out.
    pub(super) fn start(ports: &[u16], router: Arc<Router>) -> Result<Self, KubernetesError> {
        static LAST: AtomicU8 = AtomicU8::new(1);
        let [.., high, low] = std::process::id().to_be_bytes();
        let address = Ipv4Addr::new(127, high | 1, low, LAST.fetch_add(1, Ordering::Relaxed));
        let start = |port: &u16| {
            // Otherwise clients could reach a server of this machine in place of the pod.
            TcpListener::bind((address, *port)).map_err(|error| {
                KubernetesError::Other(format!(
                    "cannot open port {port} on {address} for the clients: {error}\nports below 1024 \
                     need root, and a local server on that port must listen on 127.0.0.1 only"
                ))
            })?;
            let (local, is_open) = (SocketAddr::from((address, *port)), Arc::default());
            let (router, shared) = (Arc::downgrade(&router), Arc::clone(&is_open));
            threads::spawn("relay", move || {
                while let Some(route) = router.upgrade().map(|router| router(local.port())) {
                    if route.is_some_and(|(route, port)| route.forward(port, None)) {
                        let _ = accept_until_refused(local, &router, &shared);
                    }
                    shared.store(false, Ordering::Relaxed);
                    std::thread::sleep(RETRY_EVERY);
                }
            });
            Ok((*port, is_open))
        };
        Ok(Self {
            address,
            ports: ports.iter().map(start).collect::<Result<_, _>>()?,
            _router: router,
        })
    }

    /// Whether clients can connect to this port now.
    pub(super) fn is_open(&self, port: u16) -> bool {
        self.ports.iter().any(|(it, is_open)| *it == port && is_open.load(Ordering::Relaxed))
    }

    /// Refuses clients until the pod accepts connections again.
    pub(super) fn close(&self) {
        self.ports.iter().for_each(|(_, is_open)| is_open.store(false, Ordering::Relaxed));
    }
}

fn accept_until_refused(
    local: SocketAddr,
    router: &std::sync::Weak<Router>,
    is_open: &Arc<AtomicBool>,
) -> io::Result<()> {
    let listener = TcpListener::bind(local)?;
    listener.set_nonblocking(true)?;
    is_open.store(true, Ordering::Relaxed);
    while let Some(router) = router.upgrade().filter(|_| is_open.load(Ordering::Relaxed)) {
        let Ok((client, _)) = listener.accept() else {
            let _ = poll(&mut [PollFd::new(listener.as_fd(), PollFlags::POLLIN)], 20_u16);
            continue;
        };
        let Some((route, port)) = router(local.port()) else { break };
        let is_open = Arc::clone(is_open);
        threads::try_spawn("relay", move || {
            is_open.fetch_and(route.forward(port, Some(client)), Ordering::Relaxed);
        })?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::{Relay, Route};
    use crate::kubectl::wait_for;
    use std::io::Write;
    use std::net::{Ipv4Addr, TcpListener, TcpStream};
    use std::sync::Arc;
    use std::time::Duration;

    #[test]
    fn clients_are_refused_while_the_pod_is_down_and_reach_it_when_it_is_back() {
        let server = TcpListener::bind("127.0.0.1:0").unwrap();
        let pod = server.local_addr().unwrap();
        let route = Arc::new(Route::Direct(Ipv4Addr::LOCALHOST.into()));
        let relay = Relay::start(&[pod.port()], Arc::new(move |port| Some((route.clone(), port))));
        let (relay, patience) = (relay.unwrap(), Duration::from_secs(60));
        let connect = || TcpStream::connect((relay.address, pod.port()));
        wait_for(patience, || relay.is_open(pod.port()).then_some(())).expect("it opens");

        drop(server);
        wait_for(patience, || connect().err()).expect("it refuses");
        let server = TcpListener::bind(pod).unwrap();
        std::thread::spawn(move || {
            server.incoming().flatten().for_each(|mut it| _ = it.write(b"up"));
        });
        let client = wait_for(patience, || connect().ok()).expect("it opens again");
        assert_eq!(std::io::read_to_string(client).unwrap(), "up");
    }
}
