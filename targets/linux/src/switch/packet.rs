//! The little that the switch reads of a frame: where it goes, and where its payload begins.
//!
//! ```text
//!   virtio_net_hdr 10 | Ethernet 14 | IPv4 or IPv6 | TCP or UDP | payload
//! ```

use crate::ip_packet::{IpPacket, TCP};
use crate::namespace::mac;
use crate::netlink::Mac;
use crate::probe::Probe;

/// `struct virtio_net_hdr`, which the kernel puts before every packet of such a socket.
pub(crate) const VNET_HEADER_BYTES: usize = 10;
pub(super) const IP_START: usize = VNET_HEADER_BYTES + 14;
/// The types of Ethernet frames.
pub(super) const IPV4: [u8; 2] = [0x08, 0x00];
pub(super) const IPV6: [u8; 2] = [0x86, 0xdd];
pub(super) const ARP: [u8; 2] = [0x08, 0x06];
/// The flags of TCP.
pub(super) const FIN: u8 = 0x01;
pub(super) const SYN: u8 = 0x02;
pub(super) const RST: u8 = 0x04;
pub(super) const PSH: u8 = 0x08;
pub(super) const ACK: u8 = 0x10;
/// Where a frame has the positions of its ends: in the last bytes of their Ethernet addresses.
pub(super) const DESTINATION_OFFSET: usize = 5;
pub(super) const SOURCE_OFFSET: usize = 11;

#[derive(Clone, Copy, Debug)]
pub(super) struct Ethernet {
    pub(super) destination: Mac,
    pub(super) source: Mac,
    pub(super) kind: [u8; 2],
}

impl Ethernet {
    pub(super) fn of(packet: &[u8]) -> Option<Self> {
        let (destination, rest) = packet.get(VNET_HEADER_BYTES..)?.split_first_chunk()?;
        let (source, rest) = rest.split_first_chunk()?;
        Some(Self { destination: *destination, source: *source, kind: *rest.first_chunk()? })
    }

    /// A broadcast is one too.
    pub(super) fn is_multicast(&self) -> bool {
        self.destination[0] & 1 == 1
    }
}

/// The position that has this Ethernet address, if it is one of `ports`.
pub(super) fn position(address: Mac, ports: usize) -> Option<usize> {
    let position = usize::from(address[5]);
    (position < ports && address == mac(position)).then_some(position)
}

pub(super) fn ip(packet: &[u8]) -> Option<IpPacket<'_>> {
    let kind = Ethernet::of(packet)?.kind;
    IpPacket::parse(&packet[IP_START..]).filter(|_| kind == IPV4 || kind == IPV6)
}

/// The data of a TCP segment or a UDP datagram.
pub(super) fn payload(packet: &[u8]) -> Option<&[u8]> {
    ip(packet)?.payload()
}

/// The destination port of a packet that opens a TCP connection.
pub(super) fn opened_port(packet: &[u8]) -> Option<u16> {
    let ip = ip(packet).filter(|it| it.protocol == TCP)?;
    let opens = ip.transport.get(13)? & (SYN | ACK) == SYN;
    ip.flow().filter(|_| opens).map(|it| it.to.port())
}

/// Flips one bit of the payload, chosen by `entropy`; says whether there was one.
///
/// The checksum is left as it is. Between namespaces it is never computed: the sender leaves it to
/// the (virtual) hardware, and the header before the packet tells the receiver to take it for good.
/// So the bit gets past TCP, as one that is flipped in a faulty card's memory does.
pub(super) fn flip_payload_bit(packet: &mut [u8], entropy: u64) -> bool {
    let Some(length @ 1..) = payload(packet).map(<[u8]>::len) else { return false };
    let bit = entropy % (length as u64 * 8);
    packet[packet.len() - length + (bit / 8) as usize] ^= 1 << (bit % 8);
    true
}

/// Whether a packet is TCP or UDP, and no probe.
pub(super) fn is_traffic(packet: &[u8]) -> bool {
    payload(packet).is_some_and(|payload| Probe::decode(payload).is_none())
}

#[cfg(test)]
mod tests {
    use super::{VNET_HEADER_BYTES, flip_payload_bit};
    use crate::namespace::mac;
    use proptest::prelude::*;

    fn packet(to: usize, protocol: u8, payload: &[u8]) -> Vec<u8> {
        let mut bytes = vec![0; VNET_HEADER_BYTES];
        bytes.extend(mac(to));
        bytes.extend(mac(9));
        bytes.extend([0x08, 0x00]);
        let mut ip = [0; 20];
        ip[0] = 0x45;
        ip[9] = protocol;
        bytes.extend(ip);
        let mut transport = vec![0; if protocol == 6 { 20 } else { 8 }];
        if protocol == 6 {
            transport[12] = 0x50;
        }
        bytes.extend(transport);
        bytes.extend(payload);
        bytes
    }

    proptest! {
        #[test]
        fn exactly_one_bit_flips_and_it_is_in_the_payload(
            tcp: bool, payload in prop::collection::vec(any::<u8>(), 0..40), entropy: u64,
        ) {
            let before = packet(1, if tcp { 6 } else { 17 }, &payload);
            let mut after = before.clone();
            prop_assert_eq!(flip_payload_bit(&mut after, entropy), !payload.is_empty());
            let differing = |range: std::ops::Range<usize>| -> u32 {
                let pairs = before[range.clone()].iter().zip(&after[range]);
                pairs.map(|(a, b)| (a ^ b).count_ones()).sum()
            };
            let start = before.len() - payload.len();
            prop_assert_eq!(differing(0..start), 0);
            prop_assert_eq!(differing(start..before.len()), u32::from(!payload.is_empty()));
        }

        #[test]
        fn hostile_bytes_are_never_read_beyond_their_end(
            mut bytes in prop::collection::vec(any::<u8>(), 0..80), entropy: u64,
        ) {
            super::is_traffic(&bytes);
            super::opened_port(&bytes);
            flip_payload_bit(&mut bytes, entropy);
        }
    }
}
