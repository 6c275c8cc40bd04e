//! Many TCP connections to a pod over one `kubectl exec`. Unlike `kubectl port-forward`, it
//! survives a connection that fails, and reaches servers that listen only on the pod's address.
//!
//! A frame is a connection's number (4 bytes), its kind (1), a length (2), and that many bytes.

use parking_lot::{Mutex, MutexGuard};
use std::collections::HashMap;
use std::io::{self, BufReader, Read, Write};
use std::net::{IpAddr, Shutdown, SocketAddr, TcpStream};
use std::os::fd::AsFd;
use std::os::unix::net::UnixStream;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::time::Duration;
use targets_core::threads;

/// Its payload is the port.
const OPEN: u8 = 0;
const DATA: u8 = 1;
const CLOSE: u8 = 2;

const PAYLOAD_BYTES_MAX: usize = 32 << 10;

/// A connection whose reader is so many frames behind is closed, so that it cannot hold up others.
const BACKLOG_FRAMES: usize = 1024;

const CONNECTS_WITHIN: Duration = Duration::from_secs(1);
const OPENS_WITHIN: Duration = Duration::from_secs(5);

/// One end.
pub(super) struct Tunnel {
    out: Mutex<Box<dyn Write + Send>>,
    connections: Mutex<HashMap<u32, SyncSender<Vec<u8>>>>,
    last_id: AtomicU32,
    is_closed: AtomicBool,
}

impl std::fmt::Debug for Tunnel {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Tunnel")
    }
}

/// The end in the pod: connects to ports of this address until its input ends.
pub(super) fn serve(address: &str) -> Result<(), String> {
    let address = address.parse().map_err(|_| format!("{address:?} is not an IP address"))?;
    // Not `Stdout`, which would buffer by lines.
    let out = io::stdout().as_fd().try_clone_to_owned().map_err(|error| error.to_string())?;
    Tunnel::new(std::fs::File::from(out)).receive(io::stdin(), Some(address));
    Ok(())
}

impl Tunnel {
    fn new(out: impl Write + Send + 'static) -> Arc<Self> {
        let (connections, last_id, is_closed) = Default::default();
        Arc::new(Self { out: Mutex::new(Box::new(out)), connections, last_id, is_closed })
    }

    /// The end in the controller.
    pub(super) fn open(wire: UnixStream) -> io::Result<Arc<Self>> {
        let tunnel = Self::new(wire.try_clone()?);
        let receiver = Arc::clone(&tunnel);
        threads::try_spawn("tunnel", move || receiver.receive(wire, None))?;
        Ok(tunnel)
    }

    pub(super) fn is_closed(&self) -> bool {
        self.is_closed.load(Ordering::Relaxed)
    }

    /// Says whether the port accepts a connection, and carries the client's until it ends.
    pub(super) fn forward(self: &Arc<Self>, port: u16, client: Option<TcpStream>) -> bool {
        let id = self.last_id.fetch_add(1, Ordering::Relaxed);
        let frames = self.register(id);
        // An empty frame confirms it.
        let is_open = self.send(id, OPEN, &port.to_be_bytes()).is_ok()
            && !self.is_closed()
            && frames.recv_timeout(OPENS_WITHIN).is_ok();
        match client {
            Some(client) if is_open => self.carry(id, &client, frames),
            _ => self.close(id),
        }
        is_open
    }

    fn register(&self, id: u32) -> Receiver<Vec<u8>> {
        let (sender, frames) = sync_channel(BACKLOG_FRAMES);
        self.connections().insert(id, sender);
        frames
    }

    fn close(&self, id: u32) {
        if self.connections().remove(&id).is_some() {
            let _ = self.send(id, CLOSE, &[]);
        }
    }

    fn send(&self, id: u32, kind: u8, payload: &[u8]) -> io::Result<()> {
        let length = (payload.len() as u16).to_be_bytes();
        let frame = [&id.to_be_bytes()[..], &[kind], &length, payload].concat();
        self.out.lock().write_all(&frame)
    }

    /// Dispatches frames until the input ends. Only the end with an address opens connections.
    fn receive(self: &Arc<Self>, input: impl Read, address: Option<IpAddr>) {
        let (mut input, mut head) = (BufReader::new(input), [0; 7]);
        while input.read_exact(&mut head).is_ok() {
            let [a, b, c, d, kind, high, low] = head;
            let id = u32::from_be_bytes([a, b, c, d]);
            let mut payload = vec![0; u16::from_be_bytes([high, low]).into()];
            if input.read_exact(&mut payload).is_err() {
                break;
            }
            match (kind, address, <[u8; 2]>::try_from(&payload[..])) {
                (OPEN, Some(address), Ok(port)) => {
                    let (tunnel, frames) = (Arc::clone(self), self.register(id));
                    let server = SocketAddr::new(address, u16::from_be_bytes(port));
                    if threads::try_spawn("tunnel", move || tunnel.connect(id, server, frames))
                        .is_err()
                    {
                        self.close(id);
                    }
                }
                (DATA, ..) => {
                    let sent = self.connections().get(&id).map(|it| it.try_send(payload).is_ok());
                    if sent == Some(false) {
                        self.close(id);
                    }
                }
                _ => drop(self.connections().remove(&id)),
            }
        }
        self.is_closed.store(true, Ordering::Relaxed);
        self.connections().clear();
    }

    fn connect(&self, id: u32, server: SocketAddr, frames: Receiver<Vec<u8>>) {
        match TcpStream::connect_timeout(&server, CONNECTS_WITHIN) {
            Ok(server) if self.send(id, DATA, &[]).is_ok() => self.carry(id, &server, frames),
            _ => self.close(id),
        }
    }

    fn carry(&self, id: u32, mut socket: &TcpStream, frames: Receiver<Vec<u8>>) {
        let _ = socket.set_nodelay(true);
        std::thread::scope(|scope| {
            scope.spawn(move || {
                let _ = frames.iter().try_for_each(|payload| socket.write_all(&payload));
                socket.shutdown(Shutdown::Both)
            });
            let mut buffer = vec![0; PAYLOAD_BYTES_MAX];
            while let Ok(length @ 1..) = socket.read(&mut buffer)
                && self.send(id, DATA, &buffer[..length]).is_ok()
            {}
            self.close(id);
        });
    }

    fn connections(&self) -> MutexGuard<'_, HashMap<u32, SyncSender<Vec<u8>>>> {
        self.connections.lock()
    }
}

#[cfg(test)]
mod tests {
    use super::Tunnel;
    use std::io::{Read, Write};
    use std::net::{Ipv4Addr, TcpListener, TcpStream};
    use std::os::unix::net::UnixStream;

    #[test]
    fn a_refused_connection_leaves_the_others_alone() {
        let (near, far) = UnixStream::pair().unwrap();
        let pod = Tunnel::new(far.try_clone().unwrap());
        std::thread::spawn(move || pod.receive(far, Some(Ipv4Addr::LOCALHOST.into())));
        let tunnel = Tunnel::open(near).unwrap();
        let [server, relay] = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
        let port = server.local_addr().unwrap().port();
        let mut client = TcpStream::connect(relay.local_addr().unwrap()).unwrap();
        let (accepted, carrier) = (relay.accept().unwrap().0, tunnel.clone());
        let carried = std::thread::spawn(move || carrier.forward(port, Some(accepted)));
        let mut served = server.accept().unwrap().0;

        assert!(!tunnel.forward(0, None));
        let request: Vec<u8> = (0..100_000_u32).map(|byte| byte as u8).collect();
        client.write_all(&request).unwrap();
        let mut received = vec![0; request.len()];
        served.read_exact(&mut received).unwrap();
        assert_eq!(received, request);
        served.write_all(b"done").unwrap();
        drop(served);
        assert_eq!(std::io::read_to_string(client).unwrap(), "done");
        assert!(carried.join().unwrap());
    }

    proptest::proptest! {
        #[test]
        fn no_input_makes_the_controller_panic_or_connect(
            bytes in proptest::collection::vec(0_u8..4, 0..200),
        ) {
            let tunnel = Tunnel::new(std::io::sink());
            tunnel.receive(&bytes[..], None);
            proptest::prop_assert!(tunnel.is_closed() && tunnel.connections().is_empty());
        }
    }
}
