//! Hears the packets of a network namespace, without delaying any.

use super::call_log::{Call, CallLog, Scope};
use crate::ip_packet::IpPacket;
use crate::sys::{self, monotonic_ns};
use crate::tcp_sockets;
use nix::sys::socket::{ControlMessageOwned, LinkAddr, MsgFlags, recvmsg};
use nix::sys::time::{TimeSpec, TimeValLike};
use nix::time::ClockId;
use parking_lot::Mutex;
use std::io::{self, IoSliceMut};
use std::ops::RangeInclusive;
use std::os::fd::{AsRawFd, OwnedFd};
use std::sync::Arc;
use std::time::Duration;
use targets_core::threads;

/// The longest IP packet, which the kernel may be yet to segment.
const PACKET_BYTES: usize = 1 << 16;
/// The kernel stamps each packet, so they can wait in the socket's buffer.
const READ_EVERY: Duration = Duration::from_millis(10);

/// Records calls until it is dropped.
#[derive(Debug)]
pub struct CallWatch(Arc<Mutex<Recorder>>);

#[derive(Debug)]
struct Recorder {
    socket: OwnedFd,
    log: CallLog,
}

impl CallWatch {
    /// Watches the namespace of the calling thread.
    pub fn start(scope: Scope) -> io::Result<Self> {
        // It is opened first, and so hears a listener that the list misses accept a connection.
        let socket = sys::stamping_packet_socket()?;
        let log = CallLog::new(tcp_sockets::listening_ports()?, ephemeral_ports()?, scope);
        let recorder = Arc::new(Mutex::new(Recorder { socket, log }));
        let shared = Arc::clone(&recorder);
        // This thread ends last, because closing a packet socket takes tens of milliseconds.
        threads::try_spawn("calls", move || {
            while Arc::strong_count(&shared) > 1 {
                shared.lock().read_packets();
                std::thread::sleep(READ_EVERY);
            }
        })?;
        Ok(Self(recorder))
    }

    /// The calls since this was last asked, by the monotonic clock.
    pub fn take(&self) -> Vec<Call> {
        let mut recorder = self.0.lock();
        recorder.read_packets();
        recorder.log.take()
    }
}

impl Recorder {
    /// Reads up to the present, so that it also ends under a flood.
    fn read_packets(&mut self) {
        let Ok(wall_now) = ClockId::CLOCK_REALTIME.now() else { return };
        let now_ns = monotonic_ns();
        let mut bytes = vec![0; PACKET_BYTES];
        while let Some((length, source, stamp)) = self.receive(&mut bytes) {
            let at_ns = now_ns.saturating_add_signed((stamp - wall_now).num_nanoseconds());
            let is_incoming = source.pkttype() != libc::PACKET_OUTGOING;
            let is_heard = source.pkttype() != libc::PACKET_OTHERHOST
                && [libc::ETH_P_IP, libc::ETH_P_IPV6]
                    .contains(&u16::from_be(source.protocol()).into());
            if let Some(packet) = IpPacket::parse(unpadded(&bytes[..length])).filter(|_| is_heard) {
                self.log.record(&packet, is_incoming, at_ns);
            }
            if at_ns > now_ns {
                return;
            }
        }
    }

    fn receive(&self, bytes: &mut [u8]) -> Option<(usize, LinkAddr, TimeSpec)> {
        let mut control = nix::cmsg_space!(TimeSpec);
        let mut buffers = [IoSliceMut::new(bytes)];
        let (socket, flags) = (self.socket.as_raw_fd(), MsgFlags::MSG_DONTWAIT);
        let message = recvmsg::<LinkAddr>(socket, &mut buffers, Some(&mut control), flags).ok()?;
        let ControlMessageOwned::ScmTimestampns(stamp) = message.cmsgs().ok()?.next()? else {
            return None;
        };
        Some((message.bytes, message.address?, stamp))
    }
}

/// Ethernet pads a short IPv4 packet, which would make an acknowledgement look like data. The
/// length is 0 in a packet that is yet to be segmented.
fn unpadded(packet: &[u8]) -> &[u8] {
    match *packet {
        [0x40..=0x4f, _, high, low, ..] if [high, low] != [0, 0] => {
            packet.get(..u16::from_be_bytes([high, low]).into()).unwrap_or(packet)
        }
        _ => packet,
    }
}

fn ephemeral_ports() -> io::Result<RangeInclusive<u16>> {
    let text = std::fs::read_to_string("/proc/sys/net/ipv4/ip_local_port_range")?;
    match Vec::from_iter(text.split_whitespace().map(str::parse))[..] {
        [Ok(first), Ok(last)] => Ok(first..=last),
        _ => Err(io::ErrorKind::InvalidData.into()),
    }
}
