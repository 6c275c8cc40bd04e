//! The interfaces and the addresses of the calling thread's network namespace.

use crate::netlink::Mac;
use nix::ifaddrs::getifaddrs;
use nix::net::if_::InterfaceFlags;
use nix::sys::socket::SockaddrStorage;
use std::collections::BTreeMap;
use std::net::IpAddr;

/// An interface other than the loopback.
#[derive(Debug, Default)]
pub struct Interface {
    pub(crate) index: i32,
    pub(crate) mac: Mac,
    pub addresses: Vec<IpAddr>,
    pub broadcast_addresses: Vec<IpAddr>,
}

pub fn interfaces() -> nix::Result<Vec<Interface>> {
    let mut by_name = BTreeMap::<String, Interface>::new();
    for entry in getifaddrs()? {
        let address = entry.address.and_then(ip_address).filter(|it| !it.is_loopback());
        // Some routed networks give the loopback interface the address of the host.
        if entry.flags.contains(InterfaceFlags::IFF_LOOPBACK) && address.is_none() {
            continue;
        }
        // An IPv4 address may have a label, as in `eth0:1`.
        let name = entry.interface_name.split(':').next().unwrap_or_default();
        let interface = by_name.entry(name.to_owned()).or_default();
        if let Some(link) = entry.address.as_ref().and_then(SockaddrStorage::as_link_addr) {
            interface.index = link.ifindex() as i32;
            interface.mac = link.addr().unwrap_or_default();
        }
        interface.addresses.extend(address);
        // The last address of a subnet is a broadcast address even if none is configured.
        if let (Some(IpAddr::V4(own)), Some(IpAddr::V4(mask))) =
            (address, entry.netmask.and_then(ip_address))
        {
            interface.broadcast_addresses.push((own | !mask).into());
        }
        interface.broadcast_addresses.extend(entry.broadcast.and_then(ip_address));
    }
    Ok(by_name.into_values().collect())
}

/// The addresses at which other machines may reach this one.
pub fn own_addresses() -> nix::Result<Vec<IpAddr>> {
    Ok(interfaces()?.into_iter().flat_map(|it| it.addresses).collect())
}

fn ip_address(address: SockaddrStorage) -> Option<IpAddr> {
    let ipv4 = address.as_sockaddr_in().map(|it| it.ip().into());
    ipv4.or_else(|| address.as_sockaddr_in6().map(|it| it.ip().into()))
}
