//! The IP addresses of nodes. Process `n` of a plan has `10.0.0.0` and `fd00::`, each plus `n + 1`.
//!
//! A container counts its recreations in the second byte of its IPv4 address.

use contract::ProcessId;
use std::ffi::CStr;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, SocketAddrV6};

const V4: u32 = Ipv4Addr::new(10, 0, 0, 1).to_bits();
const V6: u128 = Ipv6Addr::new(0xfd00, 0, 0, 0, 0, 0, 0, 1).to_bits();

/// All nodes share the network `10.0.0.0/8`.
pub const BROADCAST: Ipv4Addr = Ipv4Addr::new(10, 255, 255, 255);
/// Where a node's name server listens.
pub const NAME_SERVER: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::new(127, 0, 0, 53)), 53);
/// Where it does in a container.
pub const DOCKER_NAME_SERVER: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::new(127, 0, 0, 11)), 53);
/// The addresses that a container takes in turn lie this far apart, and there are this many.
const GENERATIONS: (u32, u32) = (1 << 16, 255);
/// The indices of a node's two interfaces.
pub const LOOPBACK_INDEX: u32 = 1;
pub const ETHERNET_INDEX: u32 = 2;
pub const LOOPBACK: &CStr = c"lo";
pub const ETHERNET: &CStr = c"eth0";
const INTERFACES: [(u32, &CStr); 2] = [(LOOPBACK_INDEX, LOOPBACK), (ETHERNET_INDEX, ETHERNET)];

/// Whether it is an address for multicast or broadcast.
pub fn is_group(address: IpAddr) -> bool {
    address.is_multicast() || address == Ipv4Addr::BROADCAST || address == BROADCAST
}

pub fn v4(process: ProcessId, generation: u32) -> Ipv4Addr {
    Ipv4Addr::from_bits(V4 + process.0 + GENERATIONS.0 * (generation % GENERATIONS.1))
}

pub fn v6(process: ProcessId) -> Ipv6Addr {
    Ipv6Addr::from_bits(V6 + u128::from(process.0))
}

/// The process that has or had this address, in a plan of `processes`. Only containers have more than one.
pub fn owner(address: IpAddr, processes: u32, is_container: impl FnOnce(ProcessId) -> bool) -> Option<ProcessId> {
    let number = match address.to_canonical() {
        IpAddr::V4(address) => {
            let number = address.to_bits().checked_sub(V4).filter(|it| *it < GENERATIONS.0 * GENERATIONS.1)?;
            let first = number % GENERATIONS.0;
            if first != number && is_container(ProcessId(first)) { first } else { number }
        }
        IpAddr::V6(address) => u32::try_from(address.to_bits().checked_sub(V6)?).ok()?,
    };
    (number < processes).then_some(ProcessId(number))
}

/// The bytes of a `sockaddr_in` or `sockaddr_in6`.
pub fn encode(address: SocketAddr) -> Vec<u8> {
    let port = address.port().to_be_bytes();
    match address.ip() {
        IpAddr::V4(ip) => [&(libc::AF_INET as u16).to_ne_bytes()[..], &port, &ip.octets(), &[0; 8]].concat(),
        IpAddr::V6(ip) => [&(libc::AF_INET6 as u16).to_ne_bytes()[..], &port, &[0; 4], &ip.octets(), &[0; 4]].concat(),
    }
}

/// Reads a `sockaddr_in` or `sockaddr_in6`; `None` if the bytes are too few or of another family.
pub fn decode(bytes: &[u8]) -> Option<SocketAddr> {
    let (family, rest) = bytes.split_first_chunk()?;
    let (port, rest) = rest.split_first_chunk()?;
    let port = u16::from_be_bytes(*port);
    match i32::from(u16::from_ne_bytes(*family)) {
        libc::AF_INET if rest.len() >= 12 => Some(SocketAddr::from((*rest.first_chunk::<4>()?, port))),
        libc::AF_INET6 => Some(SocketAddrV6::new((*rest.get(4..)?.first_chunk::<16>()?).into(), port, 0, 0).into()),
        _ => None,
    }
}

pub fn interface_index(name: &[u8]) -> Option<u32> {
    INTERFACES.into_iter().find_map(|(index, known)| (known.to_bytes() == name).then_some(index))
}

pub fn interface_name(index: u32) -> Option<&'static CStr> {
    INTERFACES.into_iter().find_map(|(known, name)| (known == index).then_some(name))
}
