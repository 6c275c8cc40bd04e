//! Reads the headers of an IPv4 or IPv6 packet. Packets come from systems under test, so every
//! offset is checked.

use std::fmt;
use std::net::{IpAddr, SocketAddr};

pub const ICMP: u8 = 1;
pub const TCP: u8 = 6;
pub const UDP: u8 = 17;
pub const ICMPV6: u8 = 58;

/// The extension headers of IPv6 that may precede the transport header (RFC 8200).
const HOP_BY_HOP: u8 = 0;
const ROUTING: u8 = 43;
const FRAGMENT: u8 = 44;
const DESTINATION_OPTIONS: u8 = 60;

/// The types of a neighbour solicitation and a neighbour advertisement (RFC 4861).
pub const NEIGHBOUR_DISCOVERY: [u8; 2] = [135, 136];

#[derive(Clone, Copy, Debug)]
pub struct IpPacket<'a> {
    pub source: IpAddr,
    pub destination: IpAddr,
    pub protocol: u8,
    /// The transport header and its payload. It is empty in all but the first fragment.
    pub transport: &'a [u8],
}

/// The two ends of a packet. Only TCP and UDP have ports; those of other protocols are 0.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize,
)]
pub struct Flow {
    pub protocol: u8,
    pub from: SocketAddr,
    pub to: SocketAddr,
}

impl fmt::Display for Flow {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { protocol, from, to } = self;
        match *protocol {
            TCP => write!(f, "TCP from {from} to {to}"),
            UDP => write!(f, "UDP from {from} to {to}"),
            _ => write!(f, "IP protocol {protocol} from {} to {}", from.ip(), to.ip()),
        }
    }
}

impl<'a> IpPacket<'a> {
    #[inline]
    pub fn parse(bytes: &'a [u8]) -> Option<Self> {
        match bytes.first()? >> 4 {
            4 => Self::parse_ipv4(bytes),
            6 => Self::parse_ipv6(bytes),
            _ => None,
        }
    }

    fn parse_ipv4(bytes: &'a [u8]) -> Option<Self> {
        let header: &[u8; 20] = bytes.first_chunk()?;
        let transport = bytes.get((usize::from(header[0] & 0x0f) * 4).max(header.len())..)?;
        let is_first_fragment = u16::from_be_bytes([header[6], header[7]]) & 0x1fff == 0;
        Some(Self {
            source: IpAddr::from(*header[12..].first_chunk::<4>()?),
            destination: IpAddr::from(*header[16..].first_chunk::<4>()?),
            protocol: header[9],
            transport: if is_first_fragment { transport } else { &[] },
        })
    }

    fn parse_ipv6(bytes: &'a [u8]) -> Option<Self> {
        let (header, mut transport) = bytes.split_first_chunk::<40>()?;
        let mut protocol = header[6];
        while matches!(protocol, HOP_BY_HOP | ROUTING | FRAGMENT | DESTINATION_OPTIONS) {
            let [next, length, high, low] = *transport.first_chunk()?;
            transport = match protocol {
                FRAGMENT if u16::from_be_bytes([high, low]) >> 3 != 0 => &[],
                FRAGMENT => transport.get(8..)?,
                _ => transport.get((usize::from(length) + 1) * 8..)?,
            };
            protocol = next;
        }
        Some(Self {
            source: IpAddr::from(*header[8..].first_chunk::<16>()?),
            destination: IpAddr::from(*header[24..].first_chunk::<16>()?),
            protocol,
            transport,
        })
    }

    /// Nothing unless it is TCP or UDP.
    pub fn flow(&self) -> Option<Flow> {
        let ports =
            self.transport.first_chunk::<4>().filter(|_| matches!(self.protocol, TCP | UDP))?;
        Some(Flow {
            protocol: self.protocol,
            from: SocketAddr::new(self.source, u16::from_be_bytes([ports[0], ports[1]])),
            to: SocketAddr::new(self.destination, u16::from_be_bytes([ports[2], ports[3]])),
        })
    }

    /// The data of TCP or UDP, which ends where the packet does.
    pub fn payload(&self) -> Option<&'a [u8]> {
        let header_bytes = match self.protocol {
            TCP => (usize::from(self.transport.get(12)? >> 4) * 4).max(20),
            UDP => 8,
            _ => return None,
        };
        self.transport.get(header_bytes..)
    }

    /// Faults spare these packets, as they spare ARP. Otherwise a one-way cut would cut both ways
    /// once a neighbour's entry has expired, and would outlast its healing.
    pub fn is_neighbour_discovery(&self) -> bool {
        let has_type = self.transport.first().is_some_and(|it| NEIGHBOUR_DISCOVERY.contains(it));
        self.protocol == ICMPV6 && has_type
    }

    /// Its flow, whatever its protocol.
    pub fn ends(&self) -> Flow {
        let (from, to) = ((self.source, 0).into(), (self.destination, 0).into());
        self.flow().unwrap_or(Flow { protocol: self.protocol, from, to })
    }
}

/// An address as a header has it.
pub fn octets(address: IpAddr) -> Vec<u8> {
    match address {
        IpAddr::V4(address) => address.octets().to_vec(),
        IpAddr::V6(address) => address.octets().to_vec(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const DATAGRAM: [u8; 9] = [0, 1, 0, 2, 0, 9, 0, 0, b'x'];

    fn ipv6(next: u8, extensions: &[u8]) -> Vec<u8> {
        let mut header = [0; 40];
        (header[0], header[6], header[23], header[39]) = (0x60, next, 1, 2);
        [&header, extensions, &DATAGRAM].concat()
    }

    #[test]
    fn ports_are_found_behind_extension_headers_and_only_in_the_first_fragment() {
        let flow = |bytes: &[u8]| IpPacket::parse(bytes)?.flow().map(|it| it.to_string());
        let expected = Some("UDP from [::1]:1 to [::2]:2".to_owned());
        assert_eq!(flow(&ipv6(UDP, &[])), expected);
        assert_eq!(flow(&ipv6(HOP_BY_HOP, &[UDP, 0, 0, 0, 0, 0, 0, 0])), expected);
        assert_eq!(flow(&ipv6(FRAGMENT, &[UDP, 0, 0, 1, 0, 0, 0, 0])), expected);
        assert_eq!(flow(&ipv6(FRAGMENT, &[UDP, 0, 0, 8, 0, 0, 0, 0])), None);

        let mut ipv4 = [&[0; 20][..], &DATAGRAM].concat();
        (ipv4[0], ipv4[9]) = (0x45, UDP);
        assert_eq!(IpPacket::parse(&ipv4).unwrap().payload(), Some(&b"x"[..]));
        ipv4[7] = 1;
        assert_eq!(flow(&ipv4), None);
    }

    proptest! {
        #[test]
        fn a_payload_is_the_end_of_any_packet(
            version in prop::sample::select(vec![0x45_u8, 0x4f, 0x40, 0x60]),
            rest in prop::collection::vec(
                prop_oneof![any::<u8>(), Just(0), Just(TCP), Just(FRAGMENT)],
                0..120,
            ),
        ) {
            let bytes = [&[version], &rest[..]].concat();
            if let Some(packet) = IpPacket::parse(&bytes) {
                prop_assert!(!packet.ends().to_string().is_empty());
                prop_assert!(bytes.ends_with(packet.payload().unwrap_or_default()));
            }
        }
    }
}
