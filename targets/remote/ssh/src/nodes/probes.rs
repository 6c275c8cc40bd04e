//! Probes between hosts: datagrams that say when they were sent. Each end counts what comes.

use super::words::Arrival;
use parking_lot::{Mutex, MutexGuard};
use socket2::{Domain, Socket, Type};
use std::collections::BTreeSet;
use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::sync::Arc;
use std::time::Duration;
use targets_core::threads;
use targets_linux::probe::{PROBE_BYTES, Probe};
use targets_linux::sys::monotonic_ns;

/// More probes a round are not counted.
const ARRIVALS_MAX: usize = 100_000;

/// One end.
#[derive(Debug)]
pub(super) struct Probes {
    socket: UdpSocket,
    me: u8,
    clients: u8,
    heard: Arc<Mutex<Heard>>,
}

#[derive(Debug, Default)]
struct Heard {
    round: u64,
    arrivals: Vec<Arrival>,
    known: BTreeSet<(u8, u32)>,
    /// From where the clients' probes come.
    clients: Option<SocketAddr>,
}

impl Probes {
    /// An end at this port; `clients` is the position of those whose address is not known before
    /// they are heard.
    pub(super) fn open(port: u16, me: u8, clients: u8) -> io::Result<Self> {
        let socket = bind(port)?;
        let heard: Arc<Mutex<Heard>> = Arc::default();
        let (ear, weak) = (socket.try_clone()?, Arc::downgrade(&heard));
        ear.set_read_timeout(Some(Duration::from_millis(200)))?;
        let listen = move || {
            let mut buffer = [0; PROBE_BYTES + 1];
            loop {
                let came = ear.recv_from(&mut buffer);
                let Some(heard) = weak.upgrade() else { return };
                let Ok((length, sender)) = came else { continue };
                let now_ns = monotonic_ns();
                let probe = Probe::decode(&buffer[..length]).filter(|probe| probe.to == me);
                let Some(probe) = probe else { continue };
                let mut heard = lock(&heard);
                if probe.from == clients && probe.number == 0 {
                    heard.clients = Some((sender.ip().to_canonical(), sender.port()).into());
                }
                heard.take(&probe, now_ns);
            }
        };
        threads::try_spawn("probes", listen)?;
        Ok(Self { socket, me, clients, heard })
    }

    /// Sends so many probes to each of these, by position; gives how many were sent.
    pub(super) fn send(&self, round: u64, count: u32, to: &[Option<SocketAddr>]) -> Vec<u32> {
        let mut sent = vec![0; to.len()];
        // A probe that a jammed link holds still counts against the buffer of its socket. So each
        // link has a new one, and no send waits: the agent could not clear the link meanwhile.
        let fresh: Vec<_> = to.iter().map(|_| bind(0).ok()).collect();
        for number in 0..count {
            for (position, address) in to.iter().enumerate() {
                let Some(address) = address else { continue };
                let (to, sent_ns) = (position as u8, monotonic_ns());
                let probe = Probe { round, from: self.me, to, number, sent_ns };
                // The port tells a host where the clients listen, and the filter what goes to them.
                let needs_port = to == self.clients || self.me == self.clients && number == 0;
                let socket =
                    fresh[position].as_ref().filter(|_| !needs_port).unwrap_or(&self.socket);
                let (socket, bytes) = (socket2::SockRef::from(socket), probe.encode());
                let result =
                    socket.send_to_with_flags(&bytes, &(*address).into(), libc::MSG_DONTWAIT);
                sent[position] += u32::from(result.is_ok());
            }
        }
        sent
    }

    /// What has come of this round so far.
    pub(super) fn heard(&self, round: u64) -> Vec<Arrival> {
        let heard = lock(&self.heard);
        if heard.round == round { heard.arrivals.clone() } else { Vec::new() }
    }

    /// From where the clients' probes come, if any has come.
    pub(super) fn clients(&self) -> Option<SocketAddr> {
        lock(&self.heard).clients
    }
}

impl Heard {
    fn take(&mut self, probe: &Probe, now_ns: u64) {
        if probe.round > self.round {
            *self = Self { round: probe.round, clients: self.clients, ..Self::default() };
        }
        let is_new = probe.round == self.round
            && self.arrivals.len() < ARRIVALS_MAX
            && self.known.insert((probe.from, probe.number));
        if is_new {
            let took_ns = now_ns.wrapping_sub(probe.sent_ns).cast_signed();
            self.arrivals.push(Arrival { from: probe.from, number: probe.number, took_ns });
        }
    }
}

/// A socket for both IP versions, or for IPv4 if the kernel has no other.
fn bind(port: u16) -> io::Result<UdpSocket> {
    let Ok(socket) = Socket::new(Domain::IPV6, Type::DGRAM, None) else {
        return UdpSocket::bind((Ipv4Addr::UNSPECIFIED, port));
    };
    socket.set_only_v6(false)?;
    socket.bind(&SocketAddr::from((Ipv6Addr::UNSPECIFIED, port)).into())?;
    Ok(socket.into())
}

fn lock(heard: &Mutex<Heard>) -> MutexGuard<'_, Heard> {
    heard.lock()
}
