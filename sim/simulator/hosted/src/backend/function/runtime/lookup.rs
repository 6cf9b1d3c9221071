//! Name lookup in the zone that the node's name server answers from.

use super::{call, handle, wrappers};
use crate::abi::library::LOOK_UP;
use crate::addresses;
use crate::outside::Random;
use crate::zone::LOCALHOST;
use libc::{addrinfo, c_char};
use std::ffi::CStr;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

/// One result, with the address that it points to.
#[repr(C)]
struct Found {
    info: addrinfo,
    address: Vec<u8>,
}

fn resolve(name: Option<&str>, flags: i32) -> Vec<IpAddr> {
    let loopback = vec![Ipv4Addr::LOCALHOST.into(), Ipv6Addr::LOCALHOST.into()];
    let Some(name) = name else {
        let any = vec![Ipv4Addr::UNSPECIFIED.into(), Ipv6Addr::UNSPECIFIED.into()];
        return if flags & libc::AI_PASSIVE != 0 { any } else { loopback };
    };
    if let Ok(address) = name.parse() {
        return vec![address];
    }
    if flags & libc::AI_NUMERICHOST != 0 {
        return Vec::new();
    }
    handle::zone().addresses(name, &[], || Random(handle::random()))
}

/// Takes the time of a query, and returns whether it was answered. A node knows its own names without one.
fn query(name: &str) -> bool {
    let name = name.trim_suffix('.');
    if name.parse::<IpAddr>().is_ok()
        || name.eq_ignore_ascii_case(LOCALHOST)
        || name.eq_ignore_ascii_case(&handle::node())
    {
        return true;
    }
    // SAFETY: only a copy gets here, and neither call takes a pointer.
    unsafe {
        let micros = call(LOOK_UP, []);
        if micros > 0 {
            wrappers::usleep(micros as u32);
        }
        micros >= 0
    }
}

pub(super) unsafe extern "C" fn getaddrinfo(
    name: *const c_char,
    service: *const c_char,
    hints: *const addrinfo,
    result: *mut *mut addrinfo,
) -> i32 {
    // SAFETY: the caller passes null or a C string for both texts, and null or valid hints. Zero is a valid `addrinfo`.
    let (name, service, hints) = unsafe {
        let text = |text: *const c_char| (!text.is_null()).then(|| CStr::from_ptr(text).to_string_lossy());
        (text(name), text(service), hints.as_ref().copied().unwrap_or(std::mem::zeroed()))
    };
    let Ok(port) = service.map_or(Ok(0), |service| service.parse()) else { return libc::EAI_SERVICE };
    if hints.ai_flags & libc::AI_NUMERICHOST == 0 && !name.as_deref().is_none_or(query) {
        return libc::EAI_AGAIN;
    }
    let mut first: *mut addrinfo = std::ptr::null_mut();
    for ip in resolve(name.as_deref(), hints.ai_flags).into_iter().rev() {
        let ai_family = if ip.is_ipv4() { libc::AF_INET } else { libc::AF_INET6 };
        if ![libc::AF_UNSPEC, ai_family].contains(&hints.ai_family) {
            continue;
        }
        let mut address = addresses::encode(SocketAddr::new(ip, port));
        let info = addrinfo {
            ai_family,
            ai_socktype: if hints.ai_socktype == 0 { libc::SOCK_STREAM } else { hints.ai_socktype },
            ai_addrlen: address.len() as u32,
            ai_addr: address.as_mut_ptr().cast(),
            ai_canonname: std::ptr::null_mut(),
            ai_next: first,
            ..hints
        };
        first = Box::into_raw(Box::new(Found { info, address })).cast();
    }
    // SAFETY: the caller passes a writable place for the head of the list.
    unsafe { *result = first };
    if first.is_null() { libc::EAI_NONAME } else { 0 }
}

pub(super) unsafe extern "C" fn freeaddrinfo(mut next: *mut addrinfo) {
    while !next.is_null() {
        // SAFETY: each entry is the first field of a `Found` that `getaddrinfo` has boxed, and a list is freed once.
        next = unsafe { Box::from_raw(next.cast::<Found>()) }.info.ai_next;
    }
}

fn host_name(ip: IpAddr, flags: i32) -> Result<String, i32> {
    match handle::zone().name_of(ip).filter(|_| flags & libc::NI_NUMERICHOST == 0) {
        Some(name) if query(name) => Ok(name.to_owned()),
        Some(_) => Err(libc::EAI_AGAIN),
        None if flags & libc::NI_NAMEREQD != 0 => Err(libc::EAI_NONAME),
        None => Ok(ip.to_string()),
    }
}

/// Services have no names.
pub(super) unsafe extern "C" fn getnameinfo(
    address: *const u8,
    len: u32,
    host: *mut u8,
    host_room: u32,
    service: *mut u8,
    service_room: u32,
    flags: i32,
) -> i32 {
    // SAFETY: the caller's address has `len` bytes.
    let bytes = if address.is_null() { &[] } else { unsafe { std::slice::from_raw_parts(address, len as usize) } };
    let Some(address) = addresses::decode(bytes) else { return libc::EAI_FAMILY };
    let store = |into: *mut u8, room: u32, find: &dyn Fn() -> Result<String, i32>| {
        if into.is_null() || room == 0 {
            return Ok(());
        }
        let text = find()? + "\0";
        if text.len() > room as usize {
            return Err(libc::EAI_OVERFLOW);
        }
        // SAFETY: the caller's buffer has `room` bytes, and the text has no more.
        unsafe { into.copy_from_nonoverlapping(text.as_ptr(), text.len()) };
        Ok(())
    };
    let stored = store(host, host_room, &|| host_name(address.ip(), flags));
    stored.and_then(|()| store(service, service_room, &|| Ok(address.port().to_string()))).err().unwrap_or(0)
}
