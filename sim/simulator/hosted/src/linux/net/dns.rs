//! The name server of a node. Like systemd-resolved, it listens on a loopback address, so only the fault `dns_failure`
//! affects it.

use super::connection::State;
use super::queue::Envelope;
use super::{Changed, Net};
use crate::addresses::{DOCKER_NAME_SERVER, NAME_SERVER};
use crate::linux::IoError;
use crate::linux::ids::SocketId;
use crate::outside::{Outside, Random};
use crate::packet::{Body, Hosts};
use crate::zone::{Containers, Zone};
use contract::Duration;
use simple_dns::rdata::{A, AAAA, PTR, RData};
use simple_dns::{CLASS, Name, OPCODE, Packet, PacketFlag, QTYPE, RCODE, ResourceRecord, TYPE};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

/// The longest answer over UDP, since the server has no EDNS. A client gets the rest over TCP.
const DATAGRAM_BYTES: usize = 512;
/// No client may cache an answer, so each lookup gets a new order.
const TTL: u32 = 0;
/// But Docker allows that, and a client that does so misses a new address.
const DOCKER_TTL: u32 = 600;
/// Each lookup takes some time, because glibc draws a new order only when the time of `/etc/gai.conf` has changed.
const LOOKUP_TIME: Duration = Duration::from_micros(1);

/// How a query has arrived.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Channel {
    Udp,
    /// At an unconnected socket that has yet to read the previous answer, which is how musl asks for both families.
    PairedUdp,
    Tcp,
}

pub(super) struct Answer {
    pub bytes: Vec<u8>,
    failure: Option<IoError>,
}

/// `None` if the bytes are no query.
pub(super) fn answer(zone: &Zone, query: &[u8], channel: Channel, outside: &mut Outside) -> Option<Answer> {
    let query = Packet::parse(query).ok().filter(|it| !it.has_flags(PacketFlag::RESPONSE))?;
    let (mut reply, mut failure) = (Packet::new_reply(query.id()), None);
    reply.set_flags(PacketFlag::AUTHORITATIVE_ANSWER | PacketFlag::RECURSION_AVAILABLE);
    if query.has_flags(PacketFlag::RECURSION_DESIRED) {
        reply.set_flags(PacketFlag::RECURSION_DESIRED);
    }
    *reply.rcode_mut() = match &query.questions[..] {
        _ if query.opcode() != OPCODE::StandardQuery => RCODE::NotImplemented,
        [_] if outside.ask_machine(|machine| machine.fails_lookup().into()) != 0 => {
            failure = Some(IoError::Lookup);
            RCODE::ServerFailure
        }
        [question] => {
            let (name, peers) = (question.qname.to_string(), zone.peers.iter().filter(|peer| peer.is_container));
            let containers = Vec::from_iter(peers.filter_map(|it| Some((it.process, outside.container(it.process)?))));
            let records = records(zone, &name, &containers, channel, Random(outside.random.bits()));
            if records.is_empty() {
                let stopped = zone.named(&name, &containers).first().map(|(peer, _)| peer.process);
                failure = stopped.map(|peer| IoError::Connection { peer, socket: None });
            }
            let is_wanted = |it: &&RData<'_>| [QTYPE::ANY, QTYPE::TYPE(it.type_code())].contains(&question.qtype);
            let ttl = if zone.is_dockers { DOCKER_TTL } else { TTL };
            let record = |it| ResourceRecord::new(question.qname.clone(), CLASS::IN, ttl, it);
            reply.answers.extend(records.iter().filter(is_wanted).cloned().map(record));
            if records.is_empty() { RCODE::NameError } else { RCODE::NoError }
        }
        _ => RCODE::FormatError,
    };
    reply.questions.clone_from(&query.questions);
    let most = if channel == Channel::Tcp { u16::MAX.into() } else { DATAGRAM_BYTES };
    Some(Answer { bytes: encode(reply, most)?, failure })
}

/// All records of a name.
fn records<'z>(zone: &'z Zone, name: &str, containers: &Containers, channel: Channel, order: Random) -> Vec<RData<'z>> {
    if let Some(address) = reversed_address(name) {
        return Vec::from_iter(zone.name_of(address).map(|name| RData::PTR(PTR(Name::new_unchecked(name)))));
    }
    let record = |address| match address {
        IpAddr::V4(address) => RData::A(A::from(address)),
        IpAddr::V6(address) => RData::AAAA(AAAA::from(address)),
    };
    let mut records = Vec::from_iter(zone.addresses(name, containers, || order).into_iter().map(record));
    // musl keeps the order only if all addresses are IPv4. Otherwise it always picks the replica that is numbered most
    // like its own node.
    if channel == Channel::PairedUdp && records.len() > 2 {
        records.retain(|it| it.type_code() == TYPE::A);
    }
    records
}

/// The address that a name below `in-addr.arpa` or `ip6.arpa` stands for.
fn reversed_address(name: &str) -> Option<IpAddr> {
    let name = name.to_ascii_lowercase();
    match &Vec::from_iter(name.rsplit('.'))[..] {
        ["arpa", "in-addr", octets @ ..] => octets.join(".").parse::<Ipv4Addr>().ok().map(IpAddr::from),
        ["arpa", "ip6", digits @ ..] if digits.len() == 32 => {
            u128::from_str_radix(&digits.concat(), 16).ok().map(|bits| Ipv6Addr::from_bits(bits).into())
        }
        _ => None,
    }
}

/// Keeps the first records if all do not fit, for the clients that never ask again over TCP.
fn encode(mut reply: Packet<'_>, most: usize) -> Option<Vec<u8>> {
    loop {
        let bytes = reply.build_bytes_vec_compressed().ok()?;
        if bytes.len() <= most {
            return Some(bytes);
        }
        reply.answers.truncate(reply.answers.len().checked_sub(1)? * most / bytes.len());
        reply.set_flags(PacketFlag::TRUNCATION);
    }
}

impl Net {
    pub fn name_server(&self) -> SocketAddr {
        if self.zone.is_dockers { DOCKER_NAME_SERVER } else { NAME_SERVER }
    }

    /// Answers a datagram without a packet, which keeps a lookup cheap. The sending thread waits for it instead.
    pub(super) fn answer_datagram(
        &mut self,
        id: SocketId,
        local: SocketAddr,
        query: &[u8],
        outside: &mut Outside,
        changed: &mut Changed,
    ) {
        let udp = self.udp(id);
        let channel = if udp.path.is_none() && !udp.input.is_empty() { Channel::PairedUdp } else { Channel::Udp };
        let Some(Answer { bytes, failure }) = answer(&self.zone, query, channel, outside) else { return };
        self.failed_lookup = failure;
        let envelope = Envelope { from: self.name_server(), to: local.ip(), class: 0, arrived: outside.now };
        let hosts = Hosts { from: self.name_server().ip(), to: local.ip() };
        self.deliver(id, envelope, Body::Datagram { hosts, data: bytes.into() }, changed);
        outside.owed = outside.owed.max(LOOKUP_TIME).max(self.lookup_time.draw(outside));
    }

    /// Answers the queries that have arrived on a connection, if it is the name server's. Each follows its length.
    #[inline]
    pub(super) fn serve_names(&mut self, id: SocketId, outside: &mut Outside) {
        if self.name_server() == self.connection(id).path.local {
            self.answer_stream(id, outside);
        }
    }

    #[cold]
    fn answer_stream(&mut self, id: SocketId, outside: &mut Outside) {
        while let Some(query) = self.take_query(id, outside) {
            let Some(Answer { bytes, .. }) = answer(&self.zone, &query, Channel::Tcp, outside) else {
                return self.connection(id).close(true, outside);
            };
            self.connection(id).sender.push([&(bytes.len() as u16).to_be_bytes()[..], &bytes].concat());
        }
        let connection = self.connection(id);
        if connection.is_read_closed() {
            connection.close(false, outside);
        } else {
            connection.transmit(outside);
        }
    }

    fn take_query(&mut self, id: SocketId, outside: &mut Outside) -> Option<Vec<u8>> {
        let connection = self.connection(id);
        if connection.state != State::Established
            || connection.is_orphan
            || connection.sender.room(&connection.tuning) == 0
        {
            return None;
        }
        let input = &connection.receiver.input;
        let len = usize::from(u16::from_be_bytes([input.bytes().next()?, input.bytes().nth(1)?]));
        let query = (input.len() >= 2 + len).then(|| Vec::from_iter(input.bytes().skip(2).take(len)))?;
        connection.consume(2 + len, outside);
        Some(query)
    }
}

/// How long the name lookups of an incarnation take.
#[derive(Clone, Copy, Default)]
pub enum LookupTime {
    #[default]
    Instant,
    /// A quirk: as if no cache had the names.
    Slow,
}

impl LookupTime {
    const MICROS_MAX: usize = 2_000;

    pub fn draw(self, outside: &mut Outside) -> Duration {
        match self {
            LookupTime::Instant => Duration::ZERO,
            LookupTime::Slow => Duration::from_micros(1 + outside.random.below(Self::MICROS_MAX) as u64),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::outside::Tape;
    use crate::zone::Peer;
    use contract::ProcessId;
    use simple_dns::Question;
    use std::assert_matches;

    fn zone(nodes: u32) -> Zone {
        let peer = |nth| Peer { name: format!("web-{nth}"), role: "web", process: ProcessId(nth), is_container: false };
        Zone { peers: (0..nodes).map(peer).collect(), ..Zone::default() }
    }

    fn query(name: &str, kind: TYPE) -> Vec<u8> {
        let mut query = Packet::new_query(7);
        query.questions.push(Question::new(Name::new_unchecked(name), kind.into(), CLASS::IN.into(), false));
        query.build_bytes_vec().unwrap()
    }

    /// The code of the answer, its number of records, and whether it is truncated.
    fn check(nodes: u32, name: &str, kind: TYPE, channel: Channel) -> (RCODE, usize, bool) {
        let outside = &mut Outside::new(0, 1 << 16, Tape::default());
        let bytes = answer(&zone(nodes), &query(name, kind), channel, outside).unwrap().bytes;
        let reply = Packet::parse(&bytes).unwrap();
        (reply.rcode(), reply.answers.len(), reply.has_flags(PacketFlag::TRUNCATION))
    }

    #[test]
    fn names_have_their_records() {
        let v6 = format!("2.{}d.f.ip6.arpa", "0.".repeat(29));
        for (name, kind, code, count) in [
            ("WEB", TYPE::A, RCODE::NoError, 3),
            ("web-1", TYPE::AAAA, RCODE::NoError, 1),
            ("web", TYPE::MX, RCODE::NoError, 0),
            ("web-3", TYPE::A, RCODE::NameError, 0),
            ("web.example.com", TYPE::A, RCODE::NameError, 0),
            ("3.0.0.10.in-addr.arpa", TYPE::PTR, RCODE::NoError, 1),
            ("4.0.0.10.in-addr.arpa", TYPE::PTR, RCODE::NameError, 0),
            (&v6, TYPE::PTR, RCODE::NoError, 1),
        ] {
            assert_eq!(check(3, name, kind, Channel::Udp), (code, count, false), "{name}");
        }
    }

    #[test]
    fn musl_gets_only_the_ipv4_addresses_of_replicas() {
        assert_eq!(check(3, "web", TYPE::AAAA, Channel::PairedUdp), (RCODE::NoError, 0, false));
        assert_eq!(check(3, "web-0", TYPE::AAAA, Channel::PairedUdp), (RCODE::NoError, 1, false));
    }

    #[test]
    fn a_long_answer_is_whole_only_over_tcp() {
        assert_matches!(check(40, "web", TYPE::A, Channel::Udp), (RCODE::NoError, 1..=30, true));
        assert_eq!(check(40, "web", TYPE::A, Channel::Tcp), (RCODE::NoError, 40, false));
    }

    #[test]
    fn damaged_queries_are_answered_or_dropped() {
        let (zone, outside) = (zone(40), &mut Outside::new(0, 1 << 16, Tape::default()));
        let mut answered = 0;
        for name in ["web", "1.0.0.10.in-addr.arpa"].into_iter().cycle().take(5_000) {
            let mut bytes = query(name, TYPE::A);
            for _ in 0..2 {
                let at = outside.random.below(bytes.len());
                bytes[at] = outside.random.bits() as u8;
            }
            let Some(Answer { bytes: reply, .. }) = answer(&zone, &bytes, Channel::Udp, outside) else { continue };
            assert!(reply.len() <= DATAGRAM_BYTES && reply[..2] == bytes[..2]);
            assert!(answer(&zone, &reply, Channel::Udp, outside).is_none(), "an answer is never answered");
            answered += 1;
        }
        assert!((200..5_000).contains(&answered), "{answered}");
    }
}
