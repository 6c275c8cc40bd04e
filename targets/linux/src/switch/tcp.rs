//! Reads the TCP header of a packet, and makes packets that end its connection (RFC 9293).

use super::packet::{self, ACK, FIN, IP_START, PSH, RST, SYN, VNET_HEADER_BYTES};
use crate::ip_packet::{TCP, octets};
use targets_core::connections::TcpSegment;

/// Of IPv4 and of TCP, without options.
const HEADER_BYTES: usize = 20;

pub(super) struct TcpPacket<'a> {
    pub(super) segment: TcpSegment<'a>,
    ethernet: &'a [u8],
    header: &'a [u8],
}

impl<'a> TcpPacket<'a> {
    pub(super) fn parse(packet: &'a [u8]) -> Option<Self> {
        let ip = packet::ip(packet).filter(|it| it.protocol == TCP)?;
        let (flow, header) = (ip.flow()?, ip.transport.get(..HEADER_BYTES)?);
        let flags = header[13];
        let segment = TcpSegment {
            from: flow.from,
            to: flow.to,
            opens: flags & (SYN | ACK) == SYN,
            finishes: flags & FIN != 0,
            resets: flags & RST != 0,
            sequence: Some(u32::from_be_bytes([4, 5, 6, 7].map(|at| header[at]))),
            acknowledgment: (flags & ACK != 0)
                .then(|| u32::from_be_bytes([8, 9, 10, 11].map(|at| header[at]))),
            payload: ip.payload()?,
        };
        Some(Self { segment, ethernet: &packet[VNET_HEADER_BYTES..IP_START], header })
    }

    /// A reset for its receiver or its sender, with the sequence number that this end expects.
    pub(super) fn reset(&self, is_for_sender: bool) -> Vec<u8> {
        self.forge(is_for_sender, RST, &[])
    }

    /// The last data for one of its ends. It acknowledges this packet only if it is for its sender.
    pub(super) fn last_data(&self, is_for_sender: bool, data: &[u8]) -> Vec<u8> {
        self.forge(is_for_sender, PSH | ACK | FIN, data)
    }

    fn forge(&self, is_for_sender: bool, flags: u8, data: &[u8]) -> Vec<u8> {
        let TcpSegment { from, to, payload, .. } = self.segment;
        let (from, to) = if is_for_sender { (to, from) } else { (from, to) };
        let mut ethernet = self.ethernet.to_vec();
        ethernet[..12].rotate_left(if is_for_sender { 6 } else { 0 });
        let number = |at: usize| u32::from_be_bytes([0, 1, 2, 3].map(|it| self.header[at + it]));
        let numbers = match is_for_sender {
            true => [number(8), number(4).wrapping_add(payload.len() as u32)],
            false => [number(4), number(8)],
        };

        let hosts = [octets(from.ip()), octets(to.ip())].concat();
        let tcp_bytes = (HEADER_BYTES + data.len()) as u16;
        let ip = if from.is_ipv4() {
            ipv4_header(&hosts, tcp_bytes)
        } else {
            ipv6_header(&hosts, tcp_bytes)
        };

        let ports = [from.port().to_be_bytes(), to.port().to_be_bytes()].concat();
        let numbers = numbers.map(u32::to_be_bytes).concat();
        let mut tcp = [&ports[..], &numbers, &[0x50, flags, 0xff, 0xff], &[0; 4], data].concat();
        // The pseudo-headers of both versions have the same sum. The last byte pads an odd length,
        // and is ignored otherwise.
        let sum = checksum(&[&hosts[..], &[0, TCP], &tcp_bytes.to_be_bytes(), &tcp, &[0]].concat());
        tcp[16..18].copy_from_slice(&sum);
        [vec![0; VNET_HEADER_BYTES], ethernet, ip, tcp].concat()
    }
}

/// `hosts` are the source and the destination.
fn ipv4_header(hosts: &[u8], tcp_bytes: u16) -> Vec<u8> {
    let [high, low] = (HEADER_BYTES as u16 + tcp_bytes).to_be_bytes();
    // No fragments, 64 hops.
    let mut header = [&[0x45, 0, high, low, 0, 0, 0x40, 0, 64, TCP, 0, 0], hosts].concat();
    let sum = checksum(&header);
    header[10..12].copy_from_slice(&sum);
    header
}

fn ipv6_header(hosts: &[u8], tcp_bytes: u16) -> Vec<u8> {
    let [high, low] = tcp_bytes.to_be_bytes();
    [&[0x60, 0, 0, 0, high, low, TCP, 64], hosts].concat()
}

/// RFC 1071.
fn checksum(bytes: &[u8]) -> [u8; 2] {
    let sum = bytes.as_chunks::<2>().0.iter().fold(0_u16, |sum, word| {
        let (sum, carry) = sum.overflowing_add(u16::from_be_bytes(*word));
        sum + u16::from(carry)
    });
    (!sum).to_be_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn any_packet_is_refused_or_has_a_valid_reset(
            mut packet in prop::collection::vec(any::<u8>(), 34..160), is_ipv4: bool,
        ) {
            packet[IP_START - 2..IP_START].copy_from_slice(&[8, 0]);
            let header = match is_ipv4 {
                true => [0x45, 0, 0, 0, 0, 0, 0, 0, 0, TCP],
                false => [0x60, 0, 0, 0, 0, 0, TCP, 0, 0, 0],
            };
            packet[IP_START..][..header.len()].copy_from_slice(&header);
            if let Some(parsed) = TcpPacket::parse(&packet) {
                let reset = parsed.reset(true);
                let back = TcpPacket::parse(&reset).unwrap().segment;
                prop_assert!(back.resets && back.to == parsed.segment.from);
                prop_assert!(!is_ipv4 || checksum(&reset[IP_START..][..HEADER_BYTES]) == [0, 0]);
            }
        }
    }
}
