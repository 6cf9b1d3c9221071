//! Feeds arbitrary packets to sockets in every state, for the fuzz target and the property test.

use super::connection::State;
use super::options::Options;
use super::udp::Udp;
use super::{Kind, Net, Socket, dns, rtnetlink};
use crate::linux::ids::SocketId;
use crate::outside::{Outside, Tape};
use crate::packet::{Body, HEADER_BYTES, Names, Packet, Segment};
use contract::{Duration, ProcessId, codec};
use std::net::SocketAddr;

const PEER: ProcessId = ProcessId(1);
/// Small, so that short inputs reach the listener, the ends of windows and the limit of segments in flight.
const PORT: u16 = 1;
const MESSAGE_BYTES: usize = HEADER_BYTES + 4;

/// Decodes packets from `bytes` and delivers them, while a program reads, writes and closes. Netlink and the name
/// server get the same bytes. Returns the number of bytes that the program has read from connections.
///
/// # Panics
/// If an invariant breaks, or a packet changes when it is encoded and decoded again.
pub fn fuzz_packets(mut bytes: &[u8]) -> usize {
    let mut outside = Outside::new(bytes.len() as u64, MESSAGE_BYTES, Tape::default());
    let mut net = sockets(&mut outside);
    answer_netlink(bytes, &net);
    dns::answer(&net.zone, bytes, dns::Channel::Udp, &mut outside);
    let mut read = 0;
    while let Ok((mut packet, used)) = codec::decode_front::<Packet>(bytes) {
        bytes = &bytes[used..];
        let encoded = codec::encode(&packet).expect("a decoded packet can be encoded");
        assert_eq!(codec::decode::<Packet>(&encoded).and_then(|it| codec::encode(&it)), Ok(encoded));
        assert!(!format!("{packet:?} {net:?}").contains('\n'), "data is escaped");
        if let Body::Segment(Segment { names, .. }) | Body::SynAck { names, .. } | Body::Reset(names) = &mut packet.body
        {
            aim(names, &net);
        }
        net.receive(PEER, packet, &mut outside, &mut Vec::new());
        read += act(&mut net, &mut outside);
        let longest = if outside.random.one_in(32) { 200_000 } else { 100 };
        outside.now = outside.now + Duration::from_millis(outside.random.below(longest) as u64);
        net.expire(&mut outside, &mut Vec::new());
        assert!(net.due().is_none_or(|due| due > outside.now), "every timer that was due has been served");
    }
    read
}

/// Takes the bytes for a datagram of netlink requests. Returns the number of replies.
fn answer_netlink(bytes: &[u8], net: &Net) -> usize {
    let replies = Vec::from_iter(rtnetlink::requests(bytes).filter_map(|it| it.answer(&net.interfaces(), 1)).flatten());
    assert!(replies.iter().all(|reply| !reply.is_empty() && reply.len().is_multiple_of(4)), "replies are aligned");
    replies.len()
}

/// A listener, a UDP socket, and two sockets that connect.
fn sockets(outside: &mut Outside) -> Net {
    let mut net = Net::of(ProcessId(0), 2, outside);
    let kinds = [Kind::Unconnected, Kind::Udp(Udp::default()), Kind::Unconnected, Kind::Unconnected];
    let [listener, udp, first, second] =
        kinds.map(|kind| net.insert(libc::AF_INET6, Options::default(), kind).expect("there is room"));
    for id in [listener, udp] {
        net.bind(id, SocketAddr::from(([0; 16], PORT)), &mut outside.random).expect("the port is free");
    }
    net.listen(listener, 1, &mut outside.random).expect("it is bound");
    for id in [first, second] {
        net.connect(id, (crate::addresses::v4(PEER, 0), PORT).into(), outside).expect("the peer exists");
    }
    net.connection(second).tuning.receive_bytes = 8;
    net
}

/// No input guesses a random name, so the index of a socket stands for its names.
fn aim(names: &mut Names, net: &Net) {
    if let Some(Some(Socket { kind: Kind::Connection(connection), .. })) = net.sockets.get(names.to as usize) {
        let from = if connection.has_connected() { connection.names.to } else { names.from };
        *names = Names { from, to: connection.names.from };
    }
}

/// Does something with one of the connections, and returns what it has read.
fn act(net: &mut Net, outside: &mut Outside) -> usize {
    let id = SocketId(outside.random.below(net.sockets.len()));
    let Some(Socket { kind: Kind::Connection(connection), .. }) = &mut net.sockets[id.0] else { return 0 };
    if connection.state != State::Established || connection.is_orphan {
        return 0;
    }
    let read = connection.receiver.input.len();
    connection.consume(read, outside);
    match outside.random.below(16) {
        // One that a listener has queued is not the program's to close.
        0 if connection.is_unreported => connection.close(false, outside),
        1 => connection.sender.shut(),
        2..8 if !connection.is_write_closed() => connection.sender.push(vec![0; 300 - outside.random.below(300)]),
        _ => {}
    }
    connection.transmit(outside);
    net.settle(id);
    read
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::outside::Random;
    use crate::packet::{Content, Flag, Hosts, Ports};

    /// Mostly a small number, which has a chance to fit the state of a connection.
    fn number(random: &mut Random, bound: usize) -> u64 {
        if random.one_in(16) { u64::MAX >> random.below(64) } else { random.below(bound) as u64 }
    }

    fn packet(random: &mut Random) -> Packet {
        let names = Names { from: number(random, 3), to: number(random, 7) };
        let hosts = Hosts { from: [10, 0, 0, 2].into(), to: [10, 0, 0, 1].into() };
        let (seq, ack, limit) = (number(random, 8), number(random, 9), number(random, 600));
        let data = vec![b'\n'; random.below(5)].into();
        let flag = [Flag::Plain, Flag::Prompt, Flag::Gap][random.below(3)];
        let segment = |content| Body::Segment(Segment { names, seq, ack, limit, flag, content });
        let body = match random.below(32) {
            0 => Body::Reset(names),
            1 => Body::Unreachable(hosts),
            2 if seq > 3 => Body::Classed { hosts: Hosts { to: [255; 4].into(), ..hosts }, data, class: ack as u8 },
            2 => Body::Datagram { hosts, data },
            3..6 => Body::Syn { hosts, name: names.from, limit },
            6..10 => Body::SynAck { names, limit },
            10..12 => segment(Content::Fin),
            12..18 => segment(Content::Nothing),
            _ => segment(Content::Data(data)),
        };
        Packet { ports: Ports { from: PORT, to: random.below(2) as u16 }, body }
    }

    #[test]
    fn arbitrary_packets_and_bytes_break_no_invariant() {
        let mut read = 0;
        for seed in 0..2_000 {
            let random = &mut Random(seed);
            let mut bytes: Vec<u8> = (0..200).flat_map(|_| codec::encode(&packet(random)).unwrap()).collect();
            read += fuzz_packets(&bytes);
            let at = random.below(bytes.len());
            for byte in bytes[at..].iter_mut().step_by(1 + random.below(9)) {
                *byte = random.bits() as u8;
            }
            fuzz_packets(&bytes);
        }
        assert!(read > 2_000, "the packets reach established connections: {read} bytes were read");
    }

    #[test]
    fn a_refusal_is_never_answered() {
        let random = &mut Random(0);
        let refusals: Vec<Packet> = (0..1_000).filter_map(|_| packet(random).refusal()).collect();
        assert!(refusals.len() > 500);
        assert!(refusals.into_iter().all(|refusal| refusal.refusal().is_none()));
    }

    #[test]
    fn the_longest_headers_fit_their_allowance() {
        let (most, data) = (u64::MAX, contract::Blob::from(vec![0; 65_535]));
        let (names, hosts) = (Names { from: most, to: most }, Hosts { from: [255; 16].into(), to: [255; 16].into() });
        let content = Content::Data(data.clone());
        let segment = Segment { names, seq: most, ack: most, limit: most, flag: Flag::Gap, content };
        let len = |body| codec::encode(&Packet { ports: Ports { from: u16::MAX, to: u16::MAX }, body }).unwrap().len();
        assert!(len(Body::Segment(segment)) <= 65_535 + HEADER_BYTES);
        assert!(len(Body::Classed { hosts, data, class: u8::MAX }) <= 65_535 + HEADER_BYTES);
        assert!(len(Body::Syn { hosts, name: most, limit: most }) <= HEADER_BYTES);
    }

    #[test]
    fn damaged_netlink_requests_are_answered_or_dropped() {
        let mut outside = Outside::new(0, MESSAGE_BYTES, Tape::default());
        let net = sockets(&mut outside);
        let link_by_name = [&[40, 0, 0, 0, 18, 0, 1, 0][..], &[0; 24], b"\x07\0\x03\0lo\0\0"].concat();
        let mut answered = 0;
        for _ in 0..5_000 {
            let mut bytes = link_by_name.clone();
            for _ in 0..3 {
                bytes[outside.random.below(40)] = outside.random.below(48) as u8;
            }
            answered += answer_netlink(&bytes, &net).min(1);
        }
        assert!((1_000..5_000).contains(&answered), "{answered}");
    }

    #[test]
    fn packets_and_sockets_read_well() {
        let shown = |content| {
            let segment =
                Segment { names: Names { from: 1, to: 2 }, seq: 0, ack: 5, limit: 9, flag: Flag::Plain, content };
            format!("{:?}", Packet { ports: Ports { from: 40_000, to: 80 }, body: Body::Segment(segment) })
        };
        assert_eq!(shown(Content::Data(b"GET /\r\n"[..].into())), r#"TCP 40000 > 80 "GET /\r\n""#);
        assert!(shown(Content::Data(vec![b'a'; 500].into())).ends_with("aaa\"... (500 bytes)"));
        assert_eq!([shown(Content::Nothing), shown(Content::Fin)], ["TCP 40000 > 80 ACK 5", "TCP 40000 > 80 FIN"]);
        let net = format!("{:?}", sockets(&mut Outside::new(0, MESSAGE_BYTES, Tape::default())));
        assert!(net.starts_with("[TCP [::]:1 listening, UDP [::]:1, TCP 10.0.0.1:"), "{net}");
        assert!(net.ends_with(" with 10.0.0.2:1 connecting]"), "{net}");
    }
}
