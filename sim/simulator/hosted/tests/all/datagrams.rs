//! Multicast, broadcast, the calls of QUIC, and socket options.

#![allow(unsafe_code, clippy::wildcard_imports, reason = "the programs make system calls themselves")]

use crate::conformance::{Notes, conform};
use crate::disk::number;
use crate::harness::{alone, said, say};
use libc::*;
use std::mem::zeroed;
use std::net::{Ipv4Addr, TcpListener, TcpStream, UdpSocket};
use std::os::fd::AsRawFd;
use std::path::Path;
use std::time::Duration;

conform!(segments_and_control_messages, options_keep_their_values, memberships);

const GROUP: Ipv4Addr = Ipv4Addr::new(239, 1, 2, 3);

fn set(socket: &impl AsRawFd, level: i32, name: i32, value: i32) -> i32 {
    // SAFETY: the value has four bytes.
    unsafe { setsockopt(socket.as_raw_fd(), level, name, (&raw const value).cast(), 4) }
}

fn get(socket: &impl AsRawFd, level: i32, name: i32) -> i32 {
    let mut value = 0;
    // SAFETY: the value has four bytes.
    assert_eq!(unsafe { getsockopt(socket.as_raw_fd(), level, name, (&raw mut value).cast(), &mut 4) }, 0);
    value
}

fn header(part: &mut iovec, control: &mut [i32]) -> mmsghdr {
    // SAFETY: zero is a valid `msghdr`.
    let empty: msghdr = unsafe { zeroed() };
    let msg_hdr = msghdr {
        msg_iov: part,
        msg_iovlen: 1,
        msg_controllen: size_of_val(control),
        msg_control: control.as_mut_ptr().cast(),
        ..empty
    };
    mmsghdr { msg_hdr, msg_len: 0 }
}

fn segments_and_control_messages(_: &Path, notes: &mut Notes) {
    for (address, level, class, options) in [
        ("127.0.0.1:0", IPPROTO_IP, IP_TOS, [IP_PKTINFO, IP_RECVTOS]),
        ("[::1]:0", IPPROTO_IPV6, IPV6_TCLASS, [IPV6_RECVPKTINFO, IPV6_RECVTCLASS]),
    ] {
        let [sender, receiver] = [address; 2].map(|address| UdpSocket::bind(address).unwrap());
        sender.connect(receiver.local_addr().unwrap()).unwrap();
        notes.value("options", options.map(|name| set(&receiver, level, name, 1)));
        let mut bytes = [7_u8; 200];
        let mut part = iovec { iov_base: bytes.as_mut_ptr().cast(), iov_len: bytes.len() };
        let mut asked = [20, 0, level, class, 2, 0, 18, 0, SOL_UDP, UDP_SEGMENT, 100, 0];
        let mut outgoing = [header(&mut part, &mut asked); 2];
        let mut controls = [32, 9, 5, 0, 32].map(|words| vec![0; words]);
        let mut incoming = controls.each_mut().map(|control| header(&mut part, control));
        // SAFETY: the headers point to local variables of the given lengths.
        unsafe {
            notes.value("sent", (sendmmsg(sender.as_raw_fd(), outgoing.as_mut_ptr(), 2, 0), outgoing[1].msg_len));
            std::thread::sleep(Duration::from_millis(50));
            notes.value(
                "received",
                recvmmsg(receiver.as_raw_fd(), incoming.as_mut_ptr(), 5, MSG_WAITFORONE, std::ptr::null_mut()),
            );
            for bad in [3, 999] {
                asked[0] = bad;
                notes.value(
                    "bad length",
                    (sendmsg(sender.as_raw_fd(), &header(&mut part, &mut asked).msg_hdr, 0), *__errno_location()),
                );
            }
        }
        notes.value("headers", incoming.map(|it| (it.msg_len, it.msg_hdr.msg_controllen, it.msg_hdr.msg_flags)));
        notes.value("controls", controls);
    }
}

fn options_keep_their_values(_: &Path, notes: &mut Notes) {
    let udp = UdpSocket::bind("127.0.0.1:0").unwrap();
    for (level, name, value) in [
        (SOL_UDP, UDP_GRO, 1),
        (SOL_UDP, UDP_SEGMENT, 1_500),
        (IPPROTO_IP, IP_MTU_DISCOVER, 3),
        (IPPROTO_IP, IP_MULTICAST_TTL, 300),
        (IPPROTO_IP, IP_MULTICAST_LOOP, 0),
        (SOL_SOCKET, SO_TIMESTAMPNS, 1),
    ] {
        notes.value("UDP", [name, get(&udp, level, name), set(&udp, level, name, value), get(&udp, level, name)]);
    }
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let stream = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
    notes.value("states", [get(&listener, IPPROTO_TCP, TCP_INFO), get(&stream, IPPROTO_TCP, TCP_INFO)]);
    for (name, value) in [(TCP_FASTOPEN, 5), (TCP_NOTSENT_LOWAT, 999), (TCP_CONGESTION, i32::from_ne_bytes(*b"reno"))] {
        notes.value("TCP", [set(&listener, IPPROTO_TCP, name, value), get(&listener, IPPROTO_TCP, name)]);
    }
}

fn memberships(_: &Path, notes: &mut Notes) {
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    for group in [GROUP, GROUP, Ipv4Addr::LOCALHOST] {
        notes.result("join", socket.join_multicast_v4(&group, &Ipv4Addr::LOCALHOST));
    }
    for _ in 0..2 {
        notes.result("leave", socket.leave_multicast_v4(&GROUP, &Ipv4Addr::LOCALHOST));
    }
}

#[test]
fn multicast_reaches_members_and_broadcast_all_nodes() {
    fn server() -> hosted::Result {
        let socket = UdpSocket::bind("[::]:9")?;
        match &*hosted::node() {
            "peer-0" | "peer-1" => socket.join_multicast_v4(&GROUP, &Ipv4Addr::UNSPECIFIED)?,
            _ => socket.join_multicast_v6(&"ff02::77".parse()?, 0)?,
        }
        loop {
            socket.send_to(&hosted::node().as_bytes()[5..], socket.recv_from(&mut [0])?.1)?;
        }
    }
    fn client() -> hosted::Result {
        std::thread::sleep(Duration::from_secs(1));
        let socket = UdpSocket::bind("[::]:0")?;
        assert_eq!(number(socket.send_to(b"x", "255.255.255.255:9")), EACCES);
        socket.set_broadcast(true)?;
        socket.set_nonblocking(true)?;
        for group in ["239.1.2.3:9", "[ff02::77]:9", "239.9.9.9:9", "255.255.255.255:9", "10.255.255.255:9"] {
            socket.send_to(b"x", group)?;
            std::thread::sleep(Duration::from_secs(1));
            let mut digit = [0];
            let mut answers: Vec<u8> =
                std::iter::from_fn(|| socket.recv(&mut digit).ok().map(|_| digit[0] - b'0')).collect();
            answers.sort_unstable();
            say(answers);
        }
        Ok(())
    }
    assert_eq!(said(&alone(client).servers("peer", 3, server), 0), ["[0, 1]", "[2]", "[]", "[0, 1, 2]", "[0, 1, 2]"]);
}
