//! The keepalive timer of a TCP connection. Pure.

use super::memory::SECOND_NS;
use super::socket_table::InternetSocket;

/// The options with their defaults: the idle time, the interval, and the number of probes.
pub(super) const OPTIONS: [(i32, i32); 3] =
    [(libc::TCP_KEEPIDLE, 7200), (libc::TCP_KEEPINTVL, 75), (libc::TCP_KEEPCNT, 9)];

#[derive(Clone, Copy, Debug)]
pub(super) struct Keepalive {
    idle_ns: u64,
    interval_ns: u64,
    probes_max: u64,
    probes: u64,
    pub(super) due_ns: u64,
}

impl Keepalive {
    /// Nothing if the socket does not use it.
    pub(super) fn of(socket: &InternetSocket, now_ns: u64) -> Option<Self> {
        let [idle, interval, probes_max] = OPTIONS.map(|(option, default)| {
            let value =
                socket.options.get(&(libc::IPPROTO_TCP, option)).and_then(|it| it.first_chunk());
            value.map_or(default, |it| i32::from_le_bytes(*it)) as u64
        });
        let (idle_ns, interval_ns) = (idle * SECOND_NS, interval * SECOND_NS);
        let timer = Self { idle_ns, interval_ns, probes_max, probes: 0, due_ns: now_ns + idle_ns };
        socket.is_set(libc::SOL_SOCKET, libc::SO_KEEPALIVE).then_some(timer)
    }

    /// Something has arrived from the peer.
    pub(super) fn restart(&mut self, now_ns: u64) {
        (self.probes, self.due_ns) = (0, now_ns + self.idle_ns);
    }

    /// Counts a probe. Returns false if the connection has timed out instead.
    pub(super) fn probe(&mut self, now_ns: u64) -> bool {
        (self.probes, self.due_ns) = (self.probes + 1, now_ns + self.interval_ns);
        self.probes <= self.probes_max
    }
}
