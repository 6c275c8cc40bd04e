//! What runs in the containers: an echo that says when it heard something, and whoever asks it.
//! Containers of one machine share its monotonic clock, so each direction can be timed by itself.

use std::io;
use std::net::{IpAddr, Ipv4Addr, TcpListener, UdpSocket};
use std::time::Duration;

const PORT: u16 = 7001;
const EVERY: Duration = Duration::from_millis(2);
const WAIT: Duration = Duration::from_millis(400);

/// What a node has seen of its way to another one.
#[derive(Debug)]
pub(crate) struct Seen {
    /// Datagrams that the other one has heard since it was started.
    pub(crate) heard: u32,
    /// Answers to those that were sent now.
    pub(crate) answered: u32,
    /// The shortest time of the way there and of the way back: a busy machine adds to the others.
    pub(crate) there_us: u32,
    pub(crate) back_us: u32,
}

/// Answers each datagram with its own words, when it was heard, and how many came from there.
pub(crate) fn serve() -> io::Result<()> {
    // A service takes connections on some port. Nobody says anything there.
    let _serves = TcpListener::bind((Ipv4Addr::UNSPECIFIED, 7000))?;
    let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, PORT))?;
    let mut heard = std::collections::BTreeMap::<IpAddr, u32>::new();
    let mut bytes = [0; 64];
    loop {
        let (length, from) = socket.recv_from(&mut bytes)?;
        let now = now_us();
        // Somebody at home asks what came from elsewhere.
        let from_whom =
            std::str::from_utf8(&bytes[..length]).ok().and_then(|text| text.parse().ok());
        if let (true, Some(whom)) = (from.ip().is_loopback(), from_whom) {
            let count: u32 = heard.get(&whom).copied().unwrap_or_default();
            socket.send_to(count.to_string().as_bytes(), from)?;
            continue;
        }
        *heard.entry(from.ip()).or_default() += 1;
        bytes[8..16].copy_from_slice(&now.to_le_bytes());
        socket.send_to(&bytes[..16], from)?;
    }
}

/// Sends datagrams to another node, and prints what came of it.
pub(crate) fn ask(whom: &str, count: u32) -> io::Result<()> {
    let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0))?;
    socket.set_nonblocking(true)?;
    let (mut there, mut back) = (Vec::new(), Vec::new());
    let mut take = |socket: &UdpSocket| {
        let mut bytes = [0; 16];
        while let Ok(16) = socket.recv(&mut bytes) {
            let at = |from: usize| u64::from_le_bytes(bytes[from..from + 8].try_into().unwrap());
            there.push((at(8) - at(0)) as u32);
            back.push((now_us() - at(8)) as u32);
        }
    };
    for _ in 0..count {
        let words = [now_us().to_le_bytes(), [0; 8]].concat();
        socket.send_to(&words, (whom, PORT))?;
        std::thread::sleep(EVERY);
        take(&socket);
    }
    for _ in 0..WAIT.as_millis() / EVERY.as_millis() {
        std::thread::sleep(EVERY);
        take(&socket);
    }
    let shortest = |times: &[u32]| times.iter().min().copied().unwrap_or_default();
    println!("{} {} {}", there.len(), shortest(&there), shortest(&back));
    Ok(())
}

/// Prints how many datagrams have come from there.
pub(crate) fn heard(from: &str) -> io::Result<()> {
    let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0))?;
    socket.set_read_timeout(Some(Duration::from_secs(5)))?;
    socket.send_to(from.as_bytes(), (Ipv4Addr::LOCALHOST, PORT))?;
    let mut bytes = [0; 16];
    let length = socket.recv(&mut bytes)?;
    println!("{}", String::from_utf8_lossy(&bytes[..length]));
    Ok(())
}

fn now_us() -> u64 {
    let now = nix::time::clock_gettime(nix::time::ClockId::CLOCK_MONOTONIC).unwrap();
    now.tv_sec() as u64 * 1_000_000 + now.tv_nsec() as u64 / 1000
}
