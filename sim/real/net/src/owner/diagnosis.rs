//! Asks Linux for the user of one socket, which takes microseconds however many others there are. See sock_diag(7).

use super::Ends;
use socket2::{Domain, Protocol, Socket, Type};
use std::io::Read;
use std::net::{IpAddr, SocketAddr};

const AF_NETLINK: i32 = 16;
const NETLINK_SOCK_DIAG: i32 = 4;
const SOCK_DIAG_BY_FAMILY: u16 = 20;
const NLM_F_REQUEST: u16 = 1;
const IPPROTO_TCP: u8 = 6;
/// The lengths of `nlmsghdr` and of `inet_diag_req_v2`.
const REQUEST_BYTES: u32 = 16 + 56;
/// Where a reply has its type, and where `inet_diag_msg` has its two ports, its user and its inode.
const TYPE_AT: usize = 4;
const PORTS_AT: usize = 20;
const UID_AT: usize = 80;
const INODE_AT: usize = 84;

/// The users of the near and the far end. `None` also if a sandbox forbids the question.
pub(super) fn users(ends: Ends) -> Option<[u32; 2]> {
    let kernel = Socket::new(Domain::from(AF_NETLINK), Type::DGRAM, Some(Protocol::from(NETLINK_SOCK_DIAG))).ok()?;
    // The kernel has replied by the time that a request is sent.
    kernel.set_nonblocking(true).ok()?;
    let user = |ends: Ends| {
        let mut reply = [0; 512];
        kernel.send(&request(ends)).ok()?;
        let length = (&kernel).read(&mut reply).ok()?;
        user_in(&reply[..length], ends)
    };
    Some([user(ends)?, user(ends.reversed())?])
}

fn request(ends: Ends) -> Vec<u8> {
    let address = |address: SocketAddr| match address.ip() {
        IpAddr::V4(ip) => [&ip.octets()[..], &[0; 12]].concat(),
        IpAddr::V6(ip) => ip.octets().to_vec(),
    };
    let family = i32::from(Domain::for_address(ends.near)) as u8;
    let header =
        [&REQUEST_BYTES.to_ne_bytes()[..], &SOCK_DIAG_BY_FAMILY.to_ne_bytes(), &NLM_F_REQUEST.to_ne_bytes(), &[0; 8]];
    let (all_states, any_interface, no_cookie) = ([0xff; 4], [0; 4], [0xff; 8]);
    let socket = [&ports(ends)[..], &address(ends.near), &address(ends.far), &any_interface, &no_cookie];
    [&header.concat()[..], &[family, IPPROTO_TCP, 0, 0], &all_states, &socket.concat()].concat()
}

fn ports(ends: Ends) -> Vec<u8> {
    [ends.near, ends.far].map(|address| address.port().to_be_bytes()).concat()
}

/// The user in a reply, if it describes an open socket with these ports. Without one, the kernel describes a listener.
fn user_in(reply: &[u8], ends: Ends) -> Option<u32> {
    let number = |at: usize| Some(u32::from_ne_bytes(*reply.get(at..)?.first_chunk()?));
    let is_socket = reply.get(TYPE_AT..TYPE_AT + 2)? == SOCK_DIAG_BY_FAMILY.to_ne_bytes();
    let is_ours = is_socket && reply.get(PORTS_AT..PORTS_AT + 4)? == ports(ends);
    // A socket that its program has closed has no inode, and may be listed as root's.
    (is_ours && number(INODE_AT)? != 0).then_some(number(UID_AT)?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::{TcpListener, TcpStream};

    #[test]
    fn the_kernel_agrees_with_its_tables_and_a_listener_is_no_connection() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let client = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        let (server, far) = listener.accept().unwrap();
        let ends = Ends { near: server.local_addr().unwrap(), far };
        assert_eq!(users(ends), Some(super::super::sockets::users(ends).unwrap()));
        let other = TcpListener::bind("127.0.0.1:0").unwrap();
        assert_eq!(users(Ends { far: other.local_addr().unwrap(), ..ends }), None);
        drop(client);
        assert_eq!(users(ends), None);
    }
}
