//! The network interfaces of a node: `lo` and `eth0`.

use super::{handle, with_errno};
use crate::addresses::{self, ETHERNET, LOOPBACK};
use libc::{c_char, ifaddrs};
use std::ffi::CStr;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::ptr::null_mut;

/// An entry of the list, with the address, the mask and the broadcast address that it points to.
#[repr(C)]
struct Listed {
    entry: ifaddrs,
    addresses: [Vec<u8>; 3],
}

pub(super) unsafe extern "C" fn getifaddrs(result: *mut *mut ifaddrs) -> i32 {
    let node = handle::node();
    let me = handle::zone().peers.iter().find(|peer| peer.name == node).map(|peer| peer.process);
    let mut all: Vec<IpAddr> = vec![Ipv4Addr::LOCALHOST.into()];
    all.extend(me.map(|me| IpAddr::V4(addresses::v4(me, 0))));
    all.push(Ipv6Addr::LOCALHOST.into());
    all.extend(me.map(|me| IpAddr::V6(addresses::v6(me))));
    let mut first = null_mut();
    for ip in all.into_iter().rev() {
        let mask: IpAddr = match ip {
            IpAddr::V4(_) => [255, 0, 0, 0].into(),
            IpAddr::V6(_) => Ipv6Addr::from_bits(u128::MAX << if ip.is_loopback() { 0 } else { 64 }).into(),
        };
        let mut addresses = [ip, mask, addresses::BROADCAST.into()].map(|ip| addresses::encode((ip, 0).into()));
        let [ifa_addr, ifa_netmask, broadcast] = addresses.each_mut().map(|bytes| bytes.as_mut_ptr().cast());
        let kind = if ip.is_loopback() { libc::IFF_LOOPBACK } else { libc::IFF_BROADCAST | libc::IFF_MULTICAST };
        let entry = ifaddrs {
            ifa_next: first,
            ifa_name: if ip.is_loopback() { LOOPBACK } else { ETHERNET }.as_ptr().cast_mut(),
            ifa_flags: (kind | libc::IFF_UP | libc::IFF_RUNNING | libc::IFF_LOWER_UP) as u32,
            ifa_addr,
            ifa_netmask,
            ifa_ifu: if ip.is_ipv4() && !ip.is_loopback() { broadcast } else { null_mut() },
            ifa_data: null_mut(),
        };
        first = Box::into_raw(Box::new(Listed { entry, addresses })).cast();
    }
    // SAFETY: the caller passes a writable place for the head of the list.
    unsafe { *result = first };
    0
}

pub(super) unsafe extern "C" fn freeifaddrs(mut next: *mut ifaddrs) {
    while !next.is_null() {
        // SAFETY: each entry is the first field of a `Listed` that `getifaddrs` has boxed, and a list is freed once.
        next = unsafe { Box::from_raw(next.cast::<Listed>()) }.entry.ifa_next;
    }
}

pub(super) unsafe extern "C" fn if_nametoindex(name: *const c_char) -> u32 {
    // SAFETY: the caller passes a C string.
    addresses::interface_index(unsafe { CStr::from_ptr(name) }.to_bytes()).unwrap_or_else(|| {
        with_errno(-libc::ENODEV as isize);
        0
    })
}

pub(super) unsafe extern "C" fn if_indextoname(index: u32, into: *mut c_char) -> *mut c_char {
    let Some(name) = addresses::interface_name(index) else {
        with_errno(-libc::ENXIO as isize);
        return null_mut();
    };
    // SAFETY: the caller's buffer has `IF_NAMESIZE` bytes, and the names are shorter.
    unsafe { libc::strcpy(into, name.as_ptr()) }
}
